//! Creates thousands of topics on Kafka, fifty in a request.
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::{CreateTopicsRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use tidemark_protocol::client::Client;

/// Each has one replica. The brokers may still be making their directories when this returns.
pub async fn create_topics(bootstrap: &str, names: &[String], partitions: i32) {
    let mut wire = Client::connect(bootstrap, "test").await.expect("a connection");
    for names in names.chunks(50) {
        let topic = |name: &String| {
            CreatableTopic::default()
                .with_name(TopicName(StrBytes::from_string(name.clone())))
                .with_num_partitions(partitions)
                .with_replication_factor(1)
        };
        let request = CreateTopicsRequest::default().with_topics(names.iter().map(topic).collect());
        let response = wire
            .call(5, &request.with_timeout_ms(600_000))
            .await
            .expect("a response");
        assert!(
            response.topics.iter().all(|topic| topic.error_code == 0),
            "{response:?}"
        );
    }
}
