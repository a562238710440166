//! KafkaClusters that log in to a real broker with Java's stores, OAuth and MSK IAM, and what the operator lends them.
use serde_json::{Value, json};

use crate::running::{NAMESPACE, Operator, TIMEOUT, condition, install, kubectl};
use crate::stub::Stub;
use crate::support::kube::KubeApi;
use crate::support::logins::{AWS_SECRET, CLIENT_SECRET, LoginBroker};
use crate::support::wait::eventually;

/// Credentials come from a Secret: the operator looks none up, and reaches only servers on loopback.
#[test]
#[ignore = "long: takes minutes"]
fn a_kafka_cluster_has_the_logins_of_a_properties_file() {
    let kube = &KubeApi::start();
    install(kube);
    let broker = LoginBroker::start();
    broker.run("openssl pkcs12 -export -in client.pem -inkey client.key -passout pass:store-s3cret -out keystore.p12");
    broker.run("keytool -importcert -noprompt -file ca.pem -storepass store-s3cret -storetype PKCS12 -keystore ca.p12");
    broker.run("openssl pkcs8 -topk8 -in client.key -passout pass:store-s3cret -out tls.key");
    let files = [
        "keystore.p12",
        "ca.p12",
        "tls.key",
        "tls.crt=client.pem",
        "ca.crt=ca.pem",
    ];
    let literals = [
        ("password", "store-s3cret\n"),
        ("wrong", "wrong-s3cret"),
        ("clientSecret", CLIENT_SECRET),
        ("AWS_ACCESS_KEY_ID", "MADEUPKEYID"),
        ("AWS_SECRET_ACCESS_KEY", AWS_SECRET),
    ];
    kubectl(kube, ["create", "secret", "generic", "role"])
        .arg("--from-literal=AWS_ACCESS_KEY_ID=ROLEKEYID")
        .arg("--from-literal=AWS_SECRET_ACCESS_KEY=role-s3cret")
        .run();
    kubectl(kube, ["create", "secret", "generic", "login"])
        .args(files.map(|file| format!("--from-file={file}")))
        .args(literals.map(|(key, value)| format!("--from-literal={key}={value}")))
        .directory(broker.certificates.file(""))
        .run();
    let login = json!({"name": "login"});
    let stores = |password: &str| {
        json!({"tls": {"caSecretRef": {"name": "login", "key": "ca.p12"}, "caPasswordSecretRef": login,
            "keystoreSecretRef": login, "keystorePasswordSecretRef": {"name": "login", "key": password}}})
    };
    let encrypted =
        json!({"tls": {"caSecretRef": login, "clientSecretRef": login, "keyPasswordSecretRef": login}});
    let oauth = |has_tls| {
        json!({"sasl": {"mechanism": "OAUTHBEARER", "extensions": {"logicalCluster": "lkc-1"}, "oauth": {
            "tokenEndpoint": broker.token_server(has_tls), "clientId": "app", "clientSecretRef": login,
            "scope": "kafka", "caSecretRef": login}}})
    };
    let iam = json!({"sasl": {"mechanism": "AWS_MSK_IAM", "aws": {"region": "eu-west-1", "credentialsSecretRef": login}}});
    let mut audience = oauth(true);
    audience["sasl"]["oauth"]["scope"] = Value::Null;
    audience["sasl"]["oauth"]["audience"] = json!("brokers");
    let role = json!({"sasl": {"mechanism": "AWS_MSK_IAM", "aws": {"region": "eu-west-1", "credentialsSecretRef": {"name": "role"},
        "roleArn": "reader", "roleExternalId": "ext-1", "roleSessionName": "guard", "stsRegion": "us-east-2"}}});
    let cases = [
        ("audience", "SASL", audience, "True/Healthy", ""),
        ("role", "SASL", role, "True/Healthy", ""),
        ("stores", "MUTUAL", stores("password"), "True/Healthy", ""),
        ("encrypted", "MUTUAL", encrypted, "True/Healthy", ""),
        ("oauth", "SASL", oauth(true), "True/Healthy", ""),
        ("iam", "SASL", iam, "True/Healthy", ""),
        (
            "locked",
            "MUTUAL",
            stores("wrong"),
            "False/Invalid",
            "check spec.tls.keystorePasswordSecretRef",
        ),
        (
            "clear",
            "SASL",
            oauth(false),
            "False/Invalid",
            "https://HOST/PATH",
        ),
    ];
    for (name, listener, spec, ..) in &cases {
        let mut spec = spec.clone();
        spec["bootstrapServers"] = json!([format!("{listener}://{}", broker.address(listener))]);
        declare(kube, NAMESPACE, name, &spec);
    }
    for namespace in ["shop", "platform"] {
        kube.kubectl(["create", "namespace", namespace]).run();
        kube.kubectl(["-n", namespace, "create", "rolebinding", "tidemark"])
            .args([
                "--clusterrole=tidemark-operator",
                "--serviceaccount=tidemark:tidemark",
            ])
            .run();
    }
    let stub = Stub::start();
    let flags = ["--namespace=shop,platform", "--trusted-namespace=platform"];
    let _operator =
        Operator::start_with_env(kube, &stub.control(), &flags, "AWS_ENDPOINT_URL_STS", &broker.sts);
    for (name, _, _, ready, message) in cases {
        until_ready_is(kube, (NAMESPACE, name), ready, message);
    }
    only_trusted_namespaces_borrow(kube, &broker.address("SASL"));
}

/// What a trusted KafkaCluster borrows is not there, so it fails one step later.
fn only_trusted_namespaces_borrow(kube: &KubeApi, address: &str) {
    let with_sasl = |sasl: Value| json!({"bootstrapServers": [address], "sasl": sasl});
    let token =
        with_sasl(json!({"mechanism": "OAUTHBEARER", "tokenFile": "/var/run/secrets/tidemark/made-up"}));
    let identity = with_sasl(json!({"mechanism": "AWS_MSK_IAM"}));
    let secret = json!({"strimzi": {"kafka": "prod", "namespace": "kafka", "user": "tidemark"}});
    for (name, spec, ready, message) in [
        (
            "token",
            token,
            "False/NotAuthorized",
            "cannot read /var/run/secrets/tidemark/made-up",
        ),
        ("identity", identity, "False/Invalid", "only for brokers of MSK"),
        ("secret", secret, "False/NotAuthorized", "may not get Kafka prod"),
    ] {
        for namespace in ["shop", "platform", NAMESPACE] {
            declare(kube, namespace, name, &spec);
        }
        let cure =
            "have shop added to the operator's --trusted-namespace (chart: operator.trustedNamespaces)";
        until_ready_is(kube, ("shop", name), "False/NotAuthorized", cure);
        until_ready_is(kube, ("platform", name), ready, message);
        until_ready_is(kube, (NAMESPACE, name), ready, message);
    }
}

fn declare(kube: &KubeApi, namespace: &str, name: &str, spec: &Value) {
    let metadata = json!({"name": name, "namespace": namespace});
    let cluster = json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "KafkaCluster", "metadata": metadata, "spec": spec});
    kube.apply(&cluster.to_string());
}

#[track_caller]
fn until_ready_is(kube: &KubeApi, (namespace, name): (&str, &str), ready: &str, message: &str) {
    let get = kube.kubectl(["-n", namespace, "get", "kafkacluster", name, "-o", "json"]);
    let status = eventually(
        &format!("KafkaCluster {namespace}/{name} to be {ready}"),
        TIMEOUT,
        || {
            let cluster: Value =
                serde_json::from_slice(&get.output().stdout).map_err(|error| error.to_string())?;
            let status = cluster["status"].to_string();
            if condition(&cluster, "Ready") == ready {
                Ok(status)
            } else {
                Err(status)
            }
        },
    );
    assert!(status.contains(message) && !status.contains("s3cret"), "{status}");
}
