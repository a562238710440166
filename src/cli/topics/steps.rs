//! The end of `--by broker`: the commands that free space, and last those by which readers lose records.
use tidemark_core::survey::{CommandLines, NextStep, TopicOnDisk};
use tidemark_core::text;
use tidemark_operator::freeing_steps::{self, StepList};

use crate::output::wrapped;

fn paragraph(lead: &str, words: &str, width: usize) -> String {
    format!("\n{}\n", wrapped(lead, &text::escaped(words), width))
}

/// What a step does, and below it the command and its undo, which stay in one piece.
fn entry(effect: &str, next: &NextStep, width: usize) -> String {
    match &next.command {
        Some(command) => {
            let undo = next
                .undo
                .as_ref()
                .map_or_default(|undo| format!("  undo: {undo}\n"));
            format!("{}  {command}\n{undo}", paragraph("  ", effect, width))
        }
        None => paragraph("  ", &format!("{effect} To do so, {}.", next.words), width),
    }
}

fn listed(list: &StepList, width: usize) -> String {
    let mut page = paragraph("", list.lead, width);
    page.extend(list.steps.iter().map(|(effect, next)| entry(effect, next, width)));
    page.extend(list.notes.iter().map(|note| paragraph("", note, width)));
    page
}

pub(super) fn lossless(topics: &[&TopicOnDisk], lines: CommandLines<'_>, width: usize) -> String {
    freeing_steps::lossless(topics, lines).map_or_default(|list| listed(&list, width))
}

pub(super) fn lossy(topics: &[&TopicOnDisk], lines: CommandLines<'_>, width: usize) -> String {
    freeing_steps::lossy(topics, lines).map_or_default(|list| listed(&list, width))
}

#[cfg(test)]
mod tests {
    use tidemark_core::contract::ReaderKind;
    use tidemark_core::survey::{
        DeclaredSpec, DeclaringTopic, ExpectedLoss, FreeingStep, LossyStep, ManagedBy, ResourceKind,
    };
    use tidemark_core::units::HOUR_MS;

    use super::*;

    /// A topic with a lossless trim after two hours, and a loss under one.
    fn orders(spec: Option<DeclaredSpec>, can_be_ignored: bool) -> TopicOnDisk {
        let resource = ManagedBy {
            kind: ResourceKind::Topic,
            namespace: "shop".to_owned(),
            name: "orders".to_owned(),
            directory: None,
            paused: false,
        };
        TopicOnDisk {
            name: "orders".to_owned(),
            edited_in: spec.map(|spec| DeclaringTopic {
                resource,
                spec,
                trim_older_than_ms: None,
            }),
            step: Some(FreeingStep {
                settings: vec!["trim.olderThan=2h".to_owned()],
                trim_older_than_ms: Some(2 * HOUR_MS),
                ..FreeingStep::default()
            }),
            lossy_step: Some(LossyStep {
                retention_ms: HOUR_MS,
                frees_bytes: 1 << 20,
                losses: vec![ExpectedLoss {
                    kind: ReaderKind::Group,
                    name: "billing".to_owned(),
                    records: 7,
                    records_if_it_skips: Some(9),
                    can_be_ignored,
                }],
                ..LossyStep::default()
            }),
            ..TopicOnDisk::default()
        }
    }

    fn last(topic: &TopicOnDisk) -> String {
        lossy(&[topic, topic], "".into(), usize::MAX)
    }

    #[test]
    fn the_edit_that_accepts_a_loss_is_valid_after_the_trim_and_after_an_earlier_loss() {
        let spec = DeclaredSpec {
            config: [("segment.ms".to_owned(), "600000".to_owned())].into(),
            spent_acceptances: vec!["retention.ms=3600000 segment.ms=600000".to_owned()],
            ..DeclaredSpec::default()
        };
        let page = last(&orders(Some(spec), true));
        for part in [
            "this frees 2.0 MiB more; group billing would lose up to 7 records, or all 9 unread ones if",
            "stop it first",
            r#"undo: kubectl --namespace shop patch"#,
            "retention.ms=3600000 segment.ms=600000",
            "again=2",
            r#""trim":null"#,
        ] {
            assert!(page.contains(part), "{part}: {page}");
        }
    }

    #[test]
    fn no_command_accepts_more_than_the_loss_that_is_listed() {
        let spec = DeclaredSpec {
            blocked_keys: vec!["retention.bytes".to_owned()],
            ..DeclaredSpec::default()
        };
        let page = last(&orders(Some(spec), true));
        assert!(
            page.contains("blocked change of retention.bytes") && !page.contains("kubectl"),
            "{page}"
        );
        assert!(last(&orders(None, true)).contains("--set retention.ms=1h --ignore-group billing"));
        assert!(!last(&orders(None, false)).contains("tidemark apply"));
    }

    #[test]
    fn each_note_is_for_its_kind_of_step() {
        let notes = |spec| {
            let page = lossless(&[&orders(spec, true)], "".into(), usize::MAX);
            ["Not checked", "instead of six minutes", "until you undo it"].map(|note| page.contains(note))
        };
        assert_eq!(notes(None), [true, true, false]);
        assert_eq!(notes(Some(DeclaredSpec::default())), [false, true, true]);
        assert_eq!(lossless(&[], "".into(), usize::MAX), "");
    }

    #[test]
    fn the_loss_of_a_topic_that_is_kept_for_months_comes_last_with_a_caution() {
        let consents = TopicOnDisk {
            name: "consents".to_owned(),
            is_kept_long: true,
            ..orders(None, true)
        };
        let page = lossy(
            &[&consents, &consents, &orders(None, true)],
            "".into(),
            usize::MAX,
        );
        let (first, last) = page.split_once("consents: ").unwrap();
        assert!(
            first.contains("--topic orders") && !first.contains("on purpose"),
            "{page}"
        );
        assert!(
            last.contains("--topic consents") && last.contains("may be on purpose"),
            "{page}"
        );
    }

    #[test]
    fn a_trim_is_removed_only_if_it_is_declared_or_advised_and_the_words_say_which() {
        let page = |kind, declared_ms, is_advised: bool| {
            let mut topic = orders(Some(DeclaredSpec::default()), true);
            topic.step = topic.step.filter(|_| is_advised);
            let declared = topic.edited_in.as_mut().unwrap();
            (declared.resource.kind, declared.trim_older_than_ms) = (kind, declared_ms);
            last(&topic)
        };
        for kind in [ResourceKind::Manifest, ResourceKind::Topic] {
            let advised = page(kind, None, true);
            assert_eq!(
                advised
                    .matches("the trim of the step above, if you have set it")
                    .count(),
                1,
                "{advised}"
            );
            assert!(!page(kind, None, false).contains("trim"));
            assert!(!page(kind, Some(3 * HOUR_MS), true).contains("step above"));
        }
        assert!(page(ResourceKind::Manifest, Some(3 * HOUR_MS), true).contains("and remove the trim and"));
    }
}
