//! The acceptance of a resource, which covers one change.
//!
//! Storage remembers each one that is spent by its canonical text. So an annotation that stays or comes back does
//! nothing, and the same values are accepted a second time only with a further word, `again=2`.
use kube::ResourceExt as _;
use ring::digest::{SHA256, digest};
use tidemark_core::contract::{DesiredTopic, MAX_ACCEPTANCE_BYTES, PartitionConfig};
use tidemark_core::keys::effects::deciding_overrides;
use tidemark_core::settings::Overrides;

use super::{ACCEPT_LOSS_ANNOTATION, AcceptedLoss};
use crate::target::Target;
use crate::topic::Topic;

pub(super) const AGAIN: &str = "again=";

impl AcceptedLoss {
    /// For the change to this state.
    pub fn of_declared(desired: &DesiredTopic) -> Self {
        Self::of_layers(&desired.config, &desired.partition_config)
    }

    /// For the change to these settings. Those of single partitions can be many, so a digest stands for them.
    pub fn of_layers(config: &Overrides, partitions: &[PartitionConfig]) -> Self {
        let (settings, partitions) = (Self::of_settings(config), partitions.iter());
        let overrides = deciding_overrides(partitions.map(|own| (&own.partition, &own.config)));
        if overrides.is_empty() {
            return settings;
        }
        let lines = overrides
            .iter()
            .map(|(partition, key, value)| format!("{partition}:{key}={value}"));
        let hash = digest(&SHA256, Vec::from_iter(lines).join("\n").as_bytes());
        let start = hash.as_ref().first_chunk().copied().map_or(0, u32::from_be_bytes);
        settings.with_word(format!("partitionConfig={start:08x}"))
    }

    /// What the annotation of a Topic says, with numbers in the place of units.
    pub fn written_on(topic: &Topic) -> Option<Self> {
        let text = topic.annotations().get(ACCEPT_LOSS_ANNOTATION)?;
        let words = text.split_whitespace().take(MAX_ACCEPTANCE_BYTES);
        let written = Self(words.map(str::to_owned).collect()).canonical_for(topic);
        Some(written).filter(|written| (1..=MAX_ACCEPTANCE_BYTES).contains(&written.to_string().len()))
    }

    /// This acceptance with the values as the storage of a Topic has them.
    pub(super) fn canonical_for(&self, topic: &Topic) -> Self {
        let target = Target::for_topic(topic);
        let canonical = |word: &str| {
            let (key, value) = word.split_once('=')?;
            Some(format!(
                "{key}={}",
                target.value(key, value).ok()?.replace(' ', "")
            ))
        };
        let words = self.0.iter();
        let mut words = Vec::from_iter(words.map(|word| canonical(word).unwrap_or_else(|| word.clone())));
        words.sort();
        Self(words)
    }

    /// The text by which storage knows the annotation of a Topic, if that names this change.
    pub(crate) fn text_on(&self, topic: &Topic) -> Option<String> {
        let written = Self::written_on(topic)?;
        let named = written.0.iter().filter(|word| !word.starts_with(AGAIN));
        named
            .eq(&self.canonical_for(topic).0)
            .then(|| written.to_string())
    }

    /// Whether the annotation of a Topic names this change, and is none of those that are `spent`.
    pub fn is_open_on(&self, topic: &Topic, spent: &[String]) -> bool {
        self.text_on(topic).is_some_and(|text| !spent.contains(&text))
    }

    /// The acceptance of the same change that is none of those that are `spent`.
    #[must_use]
    pub fn unspent(&self, spent: &[String]) -> Self {
        let (mut candidate, mut round) = (self.clone(), 1_usize);
        while spent.contains(&candidate.to_string()) {
            round += 1;
            candidate = self.clone().with_word(format!("{AGAIN}{round}"));
        }
        candidate
    }

    fn with_word(mut self, word: String) -> Self {
        self.0.push(word);
        self.0.sort();
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::desired::desired;
    use crate::owner;

    fn declared(written: &str, spec: &str) -> DesiredTopic {
        let mut topic = Topic::new("orders", serde_saphyr::from_str(spec).unwrap());
        let annotations = topic.annotations_mut();
        annotations.insert(ACCEPT_LOSS_ANNOTATION.to_owned(), written.to_owned());
        desired(&topic, owner(&topic)).unwrap()
    }

    #[test]
    fn every_spelling_of_an_acceptance_has_one_text() {
        let spec = "config: {retention.ms: 1d, segment.bytes: 1Mi, compression.type: lz4}";
        let text = |written: &str| declared(written, spec).accept_loss;
        let canonical = "retention.ms=86400000 segment.bytes=1048576";
        for written in [canonical, " segment.bytes=1Mi\nretention.ms=24h"] {
            assert_eq!(text(written).as_deref(), Some(canonical));
        }
        assert_eq!(
            text(&format!("{canonical} again=2")),
            Some(format!("again=2 {canonical}"))
        );
        let too_long = format!("{canonical} again={}", "2".repeat(MAX_ACCEPTANCE_BYTES));
        for other in [
            "retention.ms=1d",
            "retention.ms=1h segment.bytes=1Mi",
            "deletion",
            "",
            &too_long,
        ] {
            assert_eq!(text(other), None, "{other}");
        }
    }

    #[test]
    fn the_settings_of_a_partition_are_part_of_the_change() {
        let spec =
            |age: &str| format!("partitionConfig: [{{partition: 0, config: {{retention.ms: {age}}}}}]");
        let offered = AcceptedLoss::of_declared(&declared("", &spec("1d"))).to_string();
        assert_eq!(declared(&offered, &spec("1d")).accept_loss, Some(offered.clone()));
        assert_eq!(declared(&offered, &spec("1h")).accept_loss, None);
        assert_eq!(declared("defaults", &spec("1d")).accept_loss, None);
    }

    #[test]
    fn what_is_offered_is_never_spent() {
        let mut spent = Vec::new();
        for expected in ["deletion", "again=2 deletion", "again=3 deletion"] {
            spent.push(AcceptedLoss::of_deletion().unspent(&spent).to_string());
            assert_eq!(spent.last().unwrap(), expected);
        }
    }
}
