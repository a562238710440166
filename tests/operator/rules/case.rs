//! One cell of the table on a topic of its own, as each path declares it.
use serde_json::{Value, json};
use tidemark_core::decision::Rule;
use tidemark_core::settings::Overrides;

use super::table::{Action, Cell, DAY, Scene, row};
use crate::support::operator::strimzi::kafka_topic;

#[derive(Debug, Clone)]
pub struct Case {
    pub topic: String,
    pub rule: Rule,
    pub action: Action,
    pub scene: Scene,
    pub blocks: bool,
    pub words: &'static str,
}

/// The cells that apply, on topics whose names begin with `path`.
pub fn cases(path: &str) -> Vec<Case> {
    let mut cases = Vec::new();
    let rows = Rule::ALL.iter().map(|rule| (*rule, row(*rule)));
    for (rule, (scene, cells)) in rows.chain([(Rule::Readers, super::table::absent_reader())]) {
        for (action, cell) in [Action::Alter, Action::Trim, Action::Delete]
            .into_iter()
            .zip(cells)
        {
            let (blocks, words) = match cell {
                Cell::Blocks(words) => (true, words),
                Cell::Warns(words) => (false, words),
                Cell::NotApplicable(why) => {
                    assert!(!why.is_empty());
                    continue;
                }
                Cell::ShownBy(test) => {
                    assert!(crate::support::peers::source(test).exists(), "{test}");
                    continue;
                }
            };
            cases.push(Case {
                topic: format!("{path}-{rule:?}-{action:?}{}", scene.suffix).to_lowercase(),
                scene: scene.clone(),
                rule,
                action,
                blocks,
                words,
            });
        }
    }
    cases
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

impl Case {
    /// Whether the action is declared. What is deleted has its readers and its `minAge` before.
    fn has_policy(&self, is_after: bool) -> bool {
        is_after || self.action == Action::Delete
    }

    pub fn config(&self, is_after: bool) -> Overrides {
        let edits = (is_after && self.action == Action::Alter).then_some(&self.scene.edits);
        let month = json!({"retention.ms": 30 * DAY});
        let layers = [&month, &self.scene.config].into_iter().chain(edits);
        let settings = layers.flat_map(|layer| layer.as_object().unwrap());
        settings.map(|(key, value)| (key.clone(), text(value))).collect()
    }

    fn min_age(&self, is_after: bool) -> Option<String> {
        let scene = &self.scene;
        let ms = if self.has_policy(is_after) {
            scene.min_age_ms
        } else {
            scene.former_min_age_ms
        };
        ms.map(|ms| format!("{ms}ms"))
    }

    fn older_than(&self, is_after: bool) -> Option<String> {
        (is_after && self.action == Action::Trim).then(|| format!("{}ms", self.scene.older_than_ms))
    }

    fn readers(&self, is_after: bool) -> Value {
        let mut readers = if self.has_policy(is_after) {
            self.scene.readers.clone()
        } else {
            json!({})
        };
        readers["headroom"] = json!("1s");
        readers
    }

    /// Its Topic, before or after the change.
    pub fn manifest(&self, is_after: bool, cluster: Option<&str>) -> Value {
        let mut spec = json!({
            "partitions": 1,
            "deletionPolicy": "Delete",
            "clusterRef": cluster.map(|name| json!({"name": name})),
            "config": self.config(is_after),
            "minAge": self.min_age(is_after),
            "trim": self.older_than(is_after).map(|age| json!({"olderThan": age})),
            "readers": self.readers(is_after),
        });
        spec.as_object_mut().unwrap().retain(|_, value| !value.is_null());
        json!({"apiVersion": "tidemark.dev/v1alpha1", "kind": "Topic", "metadata": {"name": self.topic}, "spec": spec})
    }

    pub fn kafka_topic(&self, is_after: bool) -> Value {
        let mut annotations = json!({
            "tidemark.dev/readers": self.readers(is_after).to_string(),
            "tidemark.dev/min-age": self.min_age(is_after),
            "tidemark.dev/trim-older-than": self.older_than(is_after),
        });
        annotations
            .as_object_mut()
            .unwrap()
            .retain(|_, value| !value.is_null());
        kafka_topic(&self.topic, &json!(self.config(is_after)), &annotations)
    }

    /// The values of `--set`.
    pub fn settings(&self) -> Vec<String> {
        let edits = self.scene.edits.as_object().unwrap().iter();
        match self.older_than(true) {
            Some(age) => vec![format!("trim.olderThan={age}")],
            None => edits
                .map(|(key, value)| format!("{key}={}", text(value)))
                .collect(),
        }
    }

    /// Its entry in the file of `--readers`.
    pub fn rule_entry(&self) -> Value {
        let mut entry =
            json!({"topics": [self.topic], "readers": self.readers(true), "minAge": self.min_age(true)});
        entry.as_object_mut().unwrap().retain(|_, value| !value.is_null());
        entry
    }
}
