//! An engine with access rules, and a Kafka broker with the ACLs that mean the same.
use std::collections::HashMap;

use kafka_protocol::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use kafka_protocol::messages::create_acls_request::AclCreation;
use kafka_protocol::messages::*;
use serde_json::json;
use tidemark_broker::apis::{text, topic_name};
use tidemark_core::access::Operation;
use tidemark_net::tls::client::tls_connector;
use tidemark_protocol::client::Client;
use tokio::net::TcpStream;
use uuid::Uuid;

use crate::support::kafka::Kafka;
use crate::support::peer::{self, Stream, becomes};
use crate::support::ports::free_port;
use crate::support::secured::{PASSWORD, Secured, mount};

pub const ADMIN: &str = "admin";
pub const ANONYMOUS: &str = "ANONYMOUS";
const SCRAM: &str = "SCRAM-SHA-256";

pub type Connection = Client<Box<dyn Stream>>;

/// It has rights on the topic `t-NAME`, and with `has_groups` on the groups `g-NAME.*` and the transactional
/// ids `x-NAME.*`.
pub struct User {
    pub name: String,
    pub allow: Vec<Operation>,
    pub has_groups: bool,
}

#[derive(Clone)]
pub struct NamedTopic {
    pub name: TopicName,
    pub id: Uuid,
}

/// One of the two brokers.
pub struct Side {
    plaintext: String,
    sasl_ssl: String,
    authority: String,
    ids: HashMap<TopicName, Uuid>,
}

impl Side {
    fn new(secured: &Secured, plaintext: &str, sasl_ssl: &str) -> Self {
        Self {
            plaintext: plaintext.to_owned(),
            sasl_ssl: sasl_ssl.to_owned(),
            authority: secured.authority.pem(),
            ids: HashMap::new(),
        }
    }

    pub fn topic(&self, owner: &str) -> NamedTopic {
        let name = topic_name(&format!("t-{owner}"));
        let id = self.ids.get(&name).copied().unwrap_or(Uuid::from_u128(77));
        NamedTopic { name, id }
    }

    pub async fn encrypt(&self) -> Box<dyn Stream> {
        let connector = tls_connector(Some(self.authority.as_bytes()), None, true).unwrap();
        let socket = TcpStream::connect(&self.sasl_ssl).await.unwrap();
        socket.set_nodelay(true).unwrap();
        Box::new(
            connector
                .connect("localhost".try_into().unwrap(), socket)
                .await
                .unwrap(),
        )
    }

    pub async fn log_in(&self, user: &str) -> Connection {
        if user == ANONYMOUS {
            return Client::new(Box::new(TcpStream::connect(&self.plaintext).await.unwrap()), user);
        }
        let mut client = Client::new(self.encrypt().await, user);
        // Kafka knows it before there is a SCRAM user.
        let mechanism = if user == ADMIN { "PLAIN" } else { SCRAM };
        assert_eq!(
            peer::log_in(&mut client, mechanism, user, PASSWORD)
                .await
                .error_code,
            0,
            "{user}"
        );
        client
    }

    /// Waits until all topics are served, and gives each a group.
    async fn fill(mut self, users: &[User]) -> Self {
        let mut admin = self.log_in(ADMIN).await;
        let init = InitProducerIdRequest::default().with_transactional_id(None);
        becomes(0, async || admin.call(5, &init).await.unwrap().error_code).await;
        let find = FindCoordinatorRequest::default().with_key(text("any"));
        becomes(0, async || admin.call(3, &find).await.unwrap().error_code).await;
        let find = find.with_key_type(1);
        becomes(0, async || admin.call(3, &find).await.unwrap().error_code).await;
        let init = init
            .with_transactional_id(Some(TransactionalId(text("any"))))
            .with_transaction_timeout_ms(1000);
        becomes(0, async || admin.call(5, &init).await.unwrap().error_code).await;
        for owner in owners(users) {
            let (group, topic) = (format!("g-{owner}.1"), format!("t-{owner}"));
            becomes(true, async || {
                admin.fetch(&topic, 0, 0, 0).await.is_ok() && admin.commit(&group, &topic, 0, 0).await.is_ok()
            })
            .await;
        }
        let all = admin
            .call(12, &MetadataRequest::default().with_topics(None))
            .await
            .unwrap();
        self.ids = all
            .topics
            .into_iter()
            .map(|topic| (topic.name.unwrap(), topic.topic_id))
            .collect();
        self
    }
}

fn owners(users: &[User]) -> impl Iterator<Item = &str> {
    users.iter().map(|user| &*user.name).chain(["foreign"])
}

pub async fn engine(users: &[User]) -> (Secured, Side) {
    let mut secured = Secured::start(&["--authorization=declared", "--super-user=User:admin"]);
    let declare = |owner: &str, access| {
        let body = json!({"access": access}).to_string();
        secured
            .engine
            .http("PUT", &format!("/v1/topics/t-{owner}"), Some(&body))
            .json(200);
    };
    owners(users).for_each(|owner| declare(owner, json!([])));
    for User {
        name,
        allow,
        has_groups,
    } in users.iter().filter(|user| !user.allow.is_empty())
    {
        let groups = Vec::from_iter(has_groups.then(|| format!("g-{name}.*")));
        let ids = Vec::from_iter(has_groups.then(|| format!("x-{name}.*")));
        declare(
            name,
            json!([{"principal": format!("User:{name}"), "allow": allow, "groups": groups, "transactionalIds": ids}]),
        );
    }
    let names = owners(users).filter(|name| *name != ANONYMOUS).chain(["alice"]);
    mount(
        &secured.home,
        "users",
        &names.map(|name| (name, PASSWORD)).collect::<Vec<_>>(),
    );
    // The rules come from the state store from here on.
    secured.engine.stop();
    secured.engine.start_again();
    let side = Side::new(&secured, secured.engine.bootstrap(), &secured.sasl_ssl);
    (secured, side.fill(users).await)
}

pub async fn kafka(secured: &Secured, users: &[User]) -> (Kafka, Side) {
    let (address, keys) = (
        format!("127.0.0.1:{}", free_port()),
        secured.home.join("kafka.pem"),
    );
    let signed = secured.authority.sign("kafka", &[], 2100);
    std::fs::write(&keys, signed.certificate + &signed.key).unwrap();
    let scram = "org.apache.kafka.common.security.scram.ScramLoginModule required;";
    let plain = "org.apache.kafka.common.security.plain.PlainLoginModule required";
    let plain = format!(r#"{plain} username="admin" password="{PASSWORD}" user_admin="{PASSWORD}";"#);
    let kafka = Kafka::start(&[
        (
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        ),
        ("super.users", "User:admin"),
        (
            "listeners",
            &format!(",SASL_SSL://{address},INTERNAL://127.0.0.1:{}", free_port()),
        ),
        // The broker verifies and completes transactions by requests to itself, which need its rights.
        ("inter.broker.listener.name", "INTERNAL"),
        ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
        ("listener.name.internal.plain.sasl.jaas.config", &plain),
        (
            "listener.security.protocol.map",
            "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,INTERNAL:SASL_PLAINTEXT",
        ),
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.location", keys.to_str().unwrap()),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.mechanism.controller.protocol", "PLAIN"),
        ("connection.failed.authentication.delay.ms", "0"),
        ("listener.name.controller.plain.sasl.jaas.config", &plain),
        (
            "listener.name.sasl_ssl.sasl.enabled.mechanisms",
            &format!("PLAIN,{SCRAM}"),
        ),
        ("listener.name.sasl_ssl.plain.sasl.jaas.config", &plain),
        ("listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config", scram),
    ]);
    let side = Side::new(secured, kafka.bootstrap(), &address);
    let mut admin = side.log_in(ADMIN).await;
    let request =
        AlterUserScramCredentialsRequest::default().with_upsertions(users.iter().map(credential).collect());
    assert!(
        admin
            .call(0, &request)
            .await
            .unwrap()
            .results
            .iter()
            .all(|result| result.error_code == 0)
    );
    let request = CreateAclsRequest::default().with_creations(users.iter().flat_map(acls).collect());
    assert!(
        admin
            .call(3, &request)
            .await
            .unwrap()
            .results
            .iter()
            .all(|result| result.error_code == 0)
    );
    // Last: a broker that serves the topics has read what stands before them in the metadata log.
    for owner in owners(users) {
        peer::create(&mut admin, &format!("t-{owner}")).await;
    }
    (kafka, side.fill(users).await)
}

fn credential(user: &User) -> ScramCredentialUpsertion {
    let mut salted = vec![0; 32];
    ring::pbkdf2::derive(
        ring::pbkdf2::PBKDF2_HMAC_SHA256,
        4096.try_into().unwrap(),
        b"salt",
        PASSWORD.as_bytes(),
        &mut salted,
    );
    ScramCredentialUpsertion::default()
        .with_name(text(&user.name))
        .with_mechanism(1)
        .with_iterations(4096)
        .with_salt("salt".into())
        .with_salted_password(salted.into())
}

/// An ACL that allows the operation on the topic of a user.
pub fn acl(user: &str, operation: Operation) -> AclCreation {
    const TOPIC: i8 = 2;
    const LITERAL: i8 = 3;
    const ALLOW: i8 = 3;
    AclCreation::default()
        .with_resource_type(TOPIC)
        .with_resource_name(text(format!("t-{user}")))
        .with_resource_pattern_type(LITERAL)
        .with_principal(text(format!("User:{user}")))
        .with_host(text("*"))
        .with_operation(operation as i8)
        .with_permission_type(ALLOW)
}

fn acls(user: &User) -> Vec<AclCreation> {
    const GROUP: i8 = 3;
    const TRANSACTIONAL_ID: i8 = 5;
    const PREFIXED: i8 = 4;
    let of_groups = [Operation::Read, Operation::Delete]
        .into_iter()
        .filter(|operation| user.allow.contains(operation));
    let of_groups = of_groups
        .chain([Operation::Describe])
        .filter(|_| user.has_groups)
        .map(|operation| {
            acl(&user.name, operation)
                .with_resource_type(GROUP)
                .with_resource_name(text(format!("g-{}.", user.name)))
                .with_resource_pattern_type(PREFIXED)
        });
    let of_ids = Operation::OF_TRANSACTIONAL_IDS
        .into_iter()
        .filter(|operation| {
            user.has_groups && (*operation == Operation::Describe || user.allow.contains(operation))
        })
        .map(|operation| {
            acl(&user.name, operation)
                .with_resource_type(TRANSACTIONAL_ID)
                .with_resource_name(text(format!("x-{}.", user.name)))
                .with_resource_pattern_type(PREFIXED)
        });
    user.allow
        .iter()
        .map(|operation| acl(&user.name, *operation))
        .chain(of_groups)
        .chain(of_ids)
        .collect()
}
