//! Asks a Kafka cluster about the topics of a plan of Terraform.
use std::collections::BTreeSet;
use std::sync::Arc;

use tidemark_core::contract::{TopicPolicy, Verdict};
use tidemark_kafka::TopicRecord;
use tidemark_kafka::planned::{Applier, KnownSpec, TopicPlanner};
use tidemark_kafka_client::ClusterClient;

use crate::plan::declared::{Declared, Resets, TerraformFacts, TopicPresence};

/// The verdict on a topic that is created or updated.
pub async fn declared<C: ClusterClient>(
    planner: &TopicPlanner<'_, C>,
    declared: &Declared,
    facts: &TerraformFacts,
) -> anyhow::Result<Verdict> {
    let owned_keys = match &facts.resets {
        Resets::Keys(keys) => keys.clone(),
        Resets::Others => BTreeSet::new(),
    };
    let record = TopicRecord::new(declared.desired.owner.clone(), TopicPolicy::default(), owned_keys);
    let known = KnownSpec {
        has_policies: false,
        applier: Applier::Other,
        removes_others: facts.resets == Resets::Others,
        ..KnownSpec::of(&record)
    };
    let topic = Arc::from(declared.topic.topic_name());
    Ok(planner.plan(&topic, known, &declared.desired).await?)
}

/// The verdict on a topic that is deleted.
pub async fn deleted<C: ClusterClient>(
    planner: &TopicPlanner<'_, C>,
    deleted: &Declared,
    facts: &TerraformFacts,
) -> anyhow::Result<Verdict> {
    let topic = Arc::from(deleted.topic.topic_name());
    let mut verdict = planner.deletion(&topic, &deleted.desired.readers).await?;
    if facts.presence == TopicPresence::Possible {
        verdict
            .add_not_checked("whether this is its cluster; a plan does not say that of a removed resource");
    }
    Ok(verdict)
}
