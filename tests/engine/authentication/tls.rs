//! TLS on the Kafka listeners.
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{FetchRequest, ProduceRequest};
use kafka_protocol::records::RecordBatchDecoder;
use tidemark_broker::apis::topic_name;
use tidemark_core::contract::ObservedTopic;
use tidemark_protocol::client::{Client, ClientRecord, encode_batch};
use tokio::io::AsyncWriteExt;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;

use super::peer::*;
use crate::support::authority::{Authority, Signed};
use crate::support::secured::{Secured, mount};

async fn admits(secured: &Secured, shown: Option<&Signed>) -> bool {
    is_served(&mut Client::new(
        encrypt(&secured.ssl, &secured.authority, shown).await,
        "peer",
    ))
    .await
}

#[tokio::test]
async fn a_client_certificate_names_the_principal() {
    for (field, mode, principal) in [
        ("cn", "requested", "User:billing"),
        ("dn", "required", "User:CN=billing,O=Example"),
        ("san-uri", "required", "User:spiffe://example/billing"),
    ] {
        let mut secured = Secured::start(&[
            "--tls-principal",
            field,
            "--tls-client-auth",
            mode,
            "--log",
            "debug",
        ]);
        let (authority, uris) = (
            &secured.authority,
            ["spiffe://example/billing", "spiffe://example/admin"],
        );
        for (shown, expected) in [
            (authority.sign("billing", &uris[..1], 2100), true),
            (authority.sign("expired", &uris[..1], 2020), false),
            (Authority::new().sign("foreign", &uris[..1], 2100), false),
            (authority.sign("ambiguous", &uris, 2100), field != "san-uri"),
        ] {
            assert_eq!(admits(&secured, Some(&shown)).await, expected, "{field}");
        }
        assert_eq!(admits(&secured, None).await, mode == "requested");
        assert!(
            secured
                .engine
                .process()
                .log()
                .contains(&format!("principal=\"{principal}\""))
        );
    }
}

#[tokio::test]
async fn a_renewed_certificate_is_shown_and_a_broken_pair_is_not() {
    const HEALTHY: &str = "tidemark_credentials_healthy{source=\"tls\"}";
    let mut secured = Secured::start(&[]);
    create(&mut connect(secured.engine.bootstrap()).await, "t").await;
    let shows = async |pem: &str| {
        let stream = encrypt(&secured.sasl_ssl, &secured.authority, None).await;
        stream.get_ref().1.peer_certificates().unwrap()[0]
            == CertificateDer::from_pem_slice(pem.as_bytes()).unwrap()
    };
    let renewed = secured.renew(2101);
    assert!(shows(&renewed).await);
    let [one, other] = [(); 2].map(|()| secured.authority.sign("broker", &[], 2102));
    mount(
        &secured.home,
        "tls",
        &[("tls.crt", &one.certificate), ("tls.key", &other.key)],
    );
    secured.await_metric(HEALTHY, |found| found == 0);
    assert!(shows(&renewed).await);
    let topic: ObservedTopic = serde_json::from_value(secured.engine.get("/v1/topics/t")).unwrap();
    assert!(topic.health.is_healthy());
    assert!(
        topic.warnings().contains("is not a key of tls/tls.crt"),
        "{topic:?}"
    );
    assert!(shows(&secured.renew(2103)).await);
    secured.await_metric(HEALTHY, |found| found == 1);
    assert_eq!(
        secured
            .engine
            .process()
            .log()
            .matches("cannot load credentials")
            .count(),
        1
    );
}

/// All requests are written at once, so that TLS records and frames end at different places.
#[tokio::test]
async fn frames_of_any_size_pass_through_unchanged() {
    let secured = Secured::start(&["--tls-client-auth", "none"]);
    create(&mut connect(secured.engine.bootstrap()).await, "t").await;
    let mut random = fastrand::Rng::with_seed(1);
    let (mut requests, mut values) = (std::io::Cursor::new(Vec::new()), Vec::new());
    for bits in (1..20).cycle().take(150) {
        let mut value = vec![0; random.usize(1..1 << bits)];
        random.fill(&mut value);
        let batch = encode_batch(&[ClientRecord::new(
            jiff::Timestamp::now().as_millisecond(),
            value.clone(),
        )]);
        let partition = PartitionProduceData::default().with_records(batch.ok());
        let topic = TopicProduceData::default()
            .with_name(topic_name("t"))
            .with_partition_data(vec![partition]);
        let request = ProduceRequest::default().with_topic_data(vec![topic]);
        Client::new(&mut requests, "peer")
            .send(9, &request)
            .await
            .unwrap();
        values.push(value);
    }
    let mut stream = encrypt(&secured.ssl, &secured.authority, None).await;
    stream.write_all(requests.get_ref()).await.unwrap();
    stream.get_mut().1.refresh_traffic_keys().unwrap();
    let mut client = Client::new(&mut stream, "peer");
    let partition = FetchPartition::default().with_partition_max_bytes(i32::MAX);
    let topic = FetchTopic::default()
        .with_topic(topic_name("t"))
        .with_partitions(vec![partition]);
    let mut response = client
        .call(12, &FetchRequest::default().with_topics(vec![topic]))
        .await
        .unwrap();
    let batches =
        RecordBatchDecoder::decode_all(response.responses[0].partitions[0].records.as_mut().unwrap());
    let fetched = batches.unwrap().into_iter().flat_map(|batch| batch.records);
    assert!(fetched.map(|record| record.value.unwrap()).eq(values));

    // A fetch that waits ends with its connection, although the notification of that end is more input.
    let waiting = client.fetch("t", 0, 150, 3_600_000);
    assert!(futures::FutureExt::now_or_never(tokio::task::unconstrained(waiting)).is_none());
    stream.shutdown().await.unwrap();
    assert_eq!(rest(&mut stream).await, b"");
}

mod needs_peers {
    use std::io::Write;

    use super::*;
    use crate::support::process::Start;

    #[tokio::test]
    #[ignore = "needs openssl"]
    async fn downgrade_and_renegotiation_are_refused() {
        let secured = Secured::start(&["--tls-client-auth", "none"]);
        let openssl = |options: &str| {
            let command = format!(
                "exec timeout 240 openssl s_client -connect {} {options} 2>&1",
                secured.ssl
            );
            Start::new("openssl", "sh").args(["-c", &command])
        };
        for (options, is_accepted) in [
            ("-tls1_3", true),
            ("-tls1_2", true),
            ("-tls1_1 -cipher ALL@SECLEVEL=0", false),
            ("-tls1 -cipher ALL@SECLEVEL=0", false),
            ("-tls1_2 -cipher eNULL:SHA1@SECLEVEL=0", false),
        ] {
            assert_eq!(
                openssl(options).output_with(b"").status.success(),
                is_accepted,
                "{options}"
            );
        }
        assert!(!is_served(&mut connect(&secured.ssl).await).await, "plaintext");
        secured.await_metric(&format!("{FAILURES}{{mechanism=\"TLS\"}}"), |found| found == 4);

        let mut client = openssl("-tls1_2").piped();
        let mut commands = client.stdin.take().unwrap();
        commands.write_all(b"R\n").unwrap();
        let output = String::from_utf8(client.wait_with_output().unwrap().stdout).unwrap();
        assert!(output.contains("no renegotiation"), "{output}");
    }
}
