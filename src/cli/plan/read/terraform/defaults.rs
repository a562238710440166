//! Resources of Terraform that hold the defaults of brokers.
use std::collections::BTreeMap;

use serde_json::Value;
use tidemark_core::text;
use tidemark_resource::manifest::document::Node;
use tidemark_resource::strimzi::kafka_topic::CLUSTER_LABEL;

use super::change::TerraformAction;
use super::document::{ResourceChange, has_true};
use super::others::values;
use crate::plan::defaults::{DefaultsChange, EditedIn};
use crate::plan::read::defaults::{BrokerConfig, ClusterDefaults, StrimziKafka, broker_config};
use crate::plan::read::selector::ADDRESS;

/// `None` unless the plan changes defaults in it, and has their values, which are not sensitive.
pub(crate) fn changed(file: &str, entry: &ResourceChange<'_>) -> Option<ClusterDefaults> {
    use TerraformAction::{Create, Replace, Update};
    let (pointer, edited_in) = match (entry.kind.as_str(), TerraformAction::parse(&entry.change.actions)) {
        ("aws_msk_configuration", Update | Replace) => ("/server_properties", EditedIn::File),
        ("confluent_kafka_cluster_config", Create | Update) => ("/config", EditedIn::Cluster),
        ("aiven_kafka", Update) => ("/kafka_user_config/0/kafka/0", EditedIn::Cluster),
        ("kubernetes_manifest", Update) => ("/manifest", EditedIn::Strimzi),
        _ => return None,
    };
    let [before, after, unknown] = values(entry)?;
    let marks = [entry.change.before_sensitive, entry.change.after_sensitive]
        .into_iter()
        .flatten();
    let mut marks = marks
        .map(|raw| serde_json::from_str(raw.get()).unwrap_or(Value::Bool(true)))
        .chain([unknown]);
    if marks.any(|marks| is_marked(&marks, pointer)) {
        return None;
    }
    let [was, is] = [&before, &after].map(|attributes| attributes.pointer(pointer).unwrap_or(&Value::Null));
    let mut labels = BTreeMap::from([(ADDRESS.to_owned(), entry.address.clone())]);
    let [was, is] = if edited_in == EditedIn::Strimzi {
        let [was, is] = [was, is].map(|manifest| StrimziKafka::read(file, &Node::from_json(manifest)));
        labels.insert(CLUSTER_LABEL.to_owned(), is.as_ref()?.name.clone());
        [was?.config, is?.config]
    } else {
        [was, is].map(config)
    };
    let named = [
        ("project", "/project"),
        ("cluster", "/service_name"),
        ("cluster", "/kafka_cluster/0/id"),
    ];
    labels.extend(
        named
            .iter()
            .filter_map(|(label, at)| Some(((*label).to_owned(), after.pointer(at)?.as_str()?.to_owned()))),
    );
    let (edits, unchecked) = DefaultsChange::edits_between(&was, &is);
    (!edits.is_empty() || !unchecked.is_empty()).then(|| ClusterDefaults {
        name: text::name(&entry.address),
        labels,
        change: DefaultsChange {
            edits,
            edited_in,
            file: file.to_owned(),
            line: 0,
        },
        unchecked,
    })
}

/// Whether `marks` has `true` on the way to the value at `pointer`, or anywhere in it.
fn is_marked(marks: &Value, pointer: &str) -> bool {
    let mut above = pointer
        .match_indices('/')
        .filter_map(|(end, _)| marks.pointer(&pointer[..end]));
    above.any(|mark| *mark == true) || marks.pointer(pointer).is_some_and(has_true)
}

/// Reads a broker's settings from a map, whose names Aiven writes with underscores, or from the text of a
/// properties file.
fn config(settings: &Value) -> BrokerConfig {
    let of_map = settings.as_object().into_iter().flatten();
    let of_map = of_map.map(|(name, value)| (name.replace('_', "."), value.clone()));
    let lines = settings
        .as_str()
        .into_iter()
        .flat_map(str::lines)
        .filter_map(|line| {
            let line = line.trim_start_matches('\u{feff}').trim();
            let (name, value) = line.split_once(['=', ':', ' ', '\t'])?;
            let value = value.trim_start().trim_start_matches(['=', ':']).trim();
            Some((name.to_owned(), value.into()))
        });
    broker_config(of_map.filter(|(_, value)| value != "").chain(lines))
}
