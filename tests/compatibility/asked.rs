//! What is answered only where it is asked for, and what a creation leaves to the broker: the same as
//! Kafka's.
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::describe_topic_partitions_request::TopicRequest;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::*;
use kafka_protocol::protocol::StrBytes;
use tidemark_protocol::client::Client;

use crate::support::kafka::Kafka;
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;
use crate::support::wait::TIMEOUT;

const BROKER: i8 = 4;

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

fn named(name: &str) -> MetadataRequestTopic {
    MetadataRequestTopic::default().with_name(Some(TopicName(text(name))))
}

/// Error and number of partitions of a topic that Metadata was asked about.
async fn count(client: &mut Client, name: &str) -> (i16, usize) {
    let request = MetadataRequest::default()
        .with_topics(Some(vec![named(name)]))
        .with_allow_auto_topic_creation(true);
    let answer = client.call(9, &request).await.unwrap();
    (answer.topics[0].error_code, answer.topics[0].partitions.len())
}

/// Every operation that a client may do, as each API that can report it reports it.
async fn operations(client: &mut Client) -> Vec<String> {
    let mut said = Vec::new();
    for asked in [false, true] {
        for version in [8, 10, 11, 13] {
            let request = MetadataRequest::default()
                .with_topics(Some(vec![named("made"), named("missing")]))
                .with_allow_auto_topic_creation(false)
                .with_include_cluster_authorized_operations(asked && version <= 10)
                .with_include_topic_authorized_operations(asked);
            let answer = client.call(version, &request).await.unwrap();
            let mut topics: Vec<_> = answer
                .topics
                .iter()
                .map(|topic| (topic.error_code, topic.topic_authorized_operations))
                .collect();
            topics.sort_unstable();
            let cluster = answer.cluster_authorized_operations;
            said.push(format!("Metadata {version} {asked}: {cluster} {topics:?}"));
        }
        let request = DescribeClusterRequest::default().with_include_cluster_authorized_operations(asked);
        let answer = client.call(1, &request).await.unwrap();
        said.push(format!(
            "DescribeCluster {asked}: {}",
            answer.cluster_authorized_operations
        ));
        for version in [5, 6] {
            let groups = ["committed", "unknown"].map(|group| GroupId(text(group)));
            let request = DescribeGroupsRequest::default()
                .with_groups(groups.to_vec())
                .with_include_authorized_operations(asked);
            let answer = client.call(version, &request).await.unwrap();
            let groups = answer.groups.iter();
            let groups: Vec<_> = groups
                .map(|group| (group.error_code, group.authorized_operations))
                .collect();
            said.push(format!("DescribeGroups {version} {asked}: {groups:?}"));
        }
        let request = ConsumerGroupDescribeRequest::default()
            .with_group_ids(vec![GroupId(text("newer")), GroupId(text("unknown"))])
            .with_include_authorized_operations(asked);
        let answer = client.call(1, &request).await.unwrap();
        let groups = answer.groups.iter();
        let groups: Vec<_> = groups
            .map(|group| (group.error_code, group.authorized_operations))
            .collect();
        said.push(format!("ConsumerGroupDescribe {asked}: {groups:?}"));
    }
    let topics = ["made", "missing"].map(|name| TopicRequest::default().with_name(TopicName(text(name))));
    let request = DescribeTopicPartitionsRequest::default()
        .with_topics(topics.to_vec())
        .with_response_partition_limit(100);
    let answer = client.call(0, &request).await.unwrap();
    let topics = answer.topics.iter();
    let topics: Vec<_> = topics
        .map(|topic| (topic.error_code, topic.topic_authorized_operations))
        .collect();
    said.push(format!("DescribeTopicPartitions: {topics:?}"));
    said
}

/// Name, type, value, and whether there is documentation, of each of the broker's settings.
async fn settings(client: &mut Client, documentation: bool) -> Vec<(String, i8, String, bool)> {
    let broker = DescribeConfigsResource::default()
        .with_resource_type(BROKER)
        .with_resource_name(text("1"))
        .with_configuration_keys(None);
    let request = DescribeConfigsRequest::default()
        .with_resources(vec![broker])
        .with_include_documentation(documentation);
    let answer = client.call(4, &request).await.unwrap();
    let configs = answer.results[0].configs.iter();
    configs
        .map(|config| {
            let documented = config.documentation.as_ref().is_some_and(|text| !text.is_empty());
            let value = config.value.as_deref().unwrap_or_default().to_owned();
            (config.name.to_string(), config.config_type, value, documented)
        })
        .collect()
}

/// A topic whose creator leaves the number of partitions to the broker, one that comes by being asked for,
/// and two groups.
async fn fill(client: &mut Client) -> (i32, usize) {
    let topic = CreatableTopic::default()
        .with_name(TopicName(text("made")))
        .with_num_partitions(-1)
        .with_replication_factor(-1);
    let request = CreateTopicsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(30_000);
    let made = client.call(7, &request).await.unwrap().topics[0].num_partitions;
    let deadline = std::time::Instant::now() + TIMEOUT;
    let asked_for = loop {
        if let (0, partitions) = count(client, "asked-for").await {
            break partitions;
        }
        assert!(std::time::Instant::now() < deadline, "the topic is not created");
    };
    // The offsets topic may have to be made first.
    while client.commit("committed", "made", 0, 1).await.is_err() {
        let find = FindCoordinatorRequest::default().with_coordinator_keys(vec![text("committed")]);
        let _ = client.call(4, &find).await.unwrap();
        assert!(std::time::Instant::now() < deadline, "the commit is refused");
    }
    let member = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text("newer")))
        .with_member_id(text("member"))
        .with_rebalance_timeout_ms(300_000)
        .with_subscribed_topic_names(Some(vec![TopicName(text("made"))]))
        .with_topic_partitions(Some(Vec::new()));
    assert_eq!(client.call(1, &member).await.unwrap().error_code, 0);
    (made, asked_for)
}

#[test]
fn what_is_asked_for_is_answered_as_kafka_does() {
    let kafka = Kafka::start(&[("num.partitions", "3"), ("auto.create.topics.enable", "true")]);
    let home = TempDir::new("asked");
    let flags = ["--default", "num.partitions=3", "--auto-create-topics"];
    let engine = Tidemark::engine(home.path(), &flags);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let mut theirs = Client::connect(kafka.bootstrap(), "asked").await.unwrap();
        let mut ours = Client::connect(engine.bootstrap(), "asked").await.unwrap();
        assert_eq!(fill(&mut theirs).await, (3, 3));
        assert_eq!(fill(&mut ours).await, (3, 3));
        assert_eq!(operations(&mut ours).await, operations(&mut theirs).await);
        for asked in [false, true] {
            let known = settings(&mut theirs, asked).await;
            let own = settings(&mut ours, asked).await;
            for (name, kind, _, documented) in &own {
                let theirs = known.iter().find(|(known, ..)| known == name);
                let theirs = theirs.map(|(_, kind, _, documented)| (*kind, *documented));
                assert_eq!(theirs, Some((*kind, *documented)), "{name}");
                assert_eq!(*documented, asked, "{name}");
            }
            for name in ["listeners", "advertised.listeners"] {
                let found = own.iter().find(|(known, ..)| known == name);
                let value = found.map(|(_, _, value, _)| value.as_str());
                assert_eq!(value, Some(&*format!("PLAINTEXT://{}", engine.bootstrap())));
            }
        }
    });
}
