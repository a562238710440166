//! The comparisons that need no more than a broker with its defaults. They take turns on one.
use crate::support::kafka::Kafka;
use crate::{deleted_topic, poison, versions};

#[test]
fn versions_poison_and_deleted_topics_are_answered_as_by_kafka() {
    let kafka = Kafka::start(&[]);
    versions::versions_are_kafkas(&kafka);
    deleted_topic::a_member_is_notified_of_the_end_of_its_topic_as_by_kafka(&kafka);
    poison::poison_is_refused_as_by_kafka(&kafka);
}
