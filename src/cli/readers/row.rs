//! A reader on a partition, as `readers` prints it.
use serde::Serialize;
use tidemark_core::contract::{OpenTransaction, ReaderKind};
use tidemark_core::survey::{PositionSurvey, ReaderSurvey, Survey};

/// One reader on one partition.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ReaderRow {
    /// The KafkaCluster of the topic, where rows of several sources are shown together.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// Group id, or client id and address.
    pub reader: String,
    /// The next offset it will read; `None` where that is not known.
    pub position: Option<i64>,
    /// Records that it has not read and can still get; `None` where that is not known.
    pub lag: Option<i64>,
    /// Age of the next record, ms; absent with nothing unread, or where that has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub behind_ms: Option<i64>,
    /// Whether that age is only an upper bound, and the headroom a lower one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_age_bound: bool,
    /// How long it may stop before either limit deletes a record that it has not read, ms; absent where none
    /// will.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub headroom_ms: Option<i64>,
    /// How many bytes may arrive before it loses a record; absent where the size rule takes none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub headroom_bytes: Option<i64>,
    /// Whether a pass now, or the pending change, would take a record that it has not read.
    pub at_risk: bool,
    /// State and members of the group, or why it does not count.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state: Option<String>,
    /// Whether the group has members, or commits that keep advancing; absent for a reader that is no group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub live: Option<bool>,
    /// Whether the topic's resource leaves it out.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub ignored: bool,
    /// Offsets that were deleted before it had read them: from its position to the log start.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost: Option<i64>,
    /// Whether some of those offsets may have been transaction markers or aborted records.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_loss_bound: bool,
    /// With `spec.trim`: bytes of one replica that are older than `olderThan` and kept for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kept_bytes: Option<i64>,
    /// Whether the topic is compacted: `lag` and `lost` count offsets, and are upper bounds of records.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub compacted: bool,
    /// `offsets.retention.minutes` in ms, for a stopped group whose offsets will expire with unread records.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_after_ms: Option<i64>,
    /// Whether it has dropped out of view, and counts where it was last seen.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub gone: bool,
    /// Whether it is a MirrorMaker 2.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub mirror: bool,
    /// The transaction that is open at its next record.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open_transaction: Option<OpenTransaction>,
    /// Why figures are absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unknown: Option<String>,
    /// Whether it may have less headroom than is shown.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub headroom_unknown: bool,
    /// Whether it has less headroom than `--below` names.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub below: bool,
}

impl ReaderRow {
    /// Whether it may have less headroom than `below_ms` although it is not known to. A group that runs and has no
    /// commit does not, because that is how one looks that has got no record yet.
    pub(crate) fn may_be_below(&self, below_ms: i64) -> bool {
        let has_stopped_unplaced = self.position.is_none() && self.live == Some(false) && self.lag != Some(0);
        let is_bound_below = self.headroom_ms.is_some_and(|headroom_ms| headroom_ms < below_ms);
        !self.ignored && (self.headroom_unknown || (has_stopped_unplaced && is_bound_below))
    }
}

/// The rows of one poll.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PolledRows {
    /// Every reader on every partition.
    pub rows: Vec<ReaderRow>,
    /// What could not be read, so that a reader or its headroom may be missing.
    pub problems: Vec<String>,
    /// Whether one of them keeps `--below` from being checked.
    pub is_inconclusive: bool,
}

impl PolledRows {
    /// The rows of a survey, by topic and reader.
    pub(crate) fn from_survey(survey: &Survey) -> Self {
        let mut rows = Vec::new();
        for topic in &survey.topics {
            for reader in &topic.readers {
                let state = state(reader);
                rows.extend(reader.positions.iter().map(|position| ReaderRow {
                    state: state.clone(),
                    compacted: topic.compacted,
                    ..row(&topic.name, reader, position)
                }));
            }
        }
        Self {
            rows,
            problems: survey.all_problems(),
            is_inconclusive: !survey.is_conclusive(),
        }
    }
}

fn row(topic: &str, reader: &ReaderSurvey, position: &PositionSurvey) -> ReaderRow {
    let causes = position.causes();
    ReaderRow {
        topic: topic.to_owned(),
        partition: position.partition,
        reader: reader.name.clone(),
        position: position.position,
        lag: position.lag,
        behind_ms: position.behind_ms,
        is_age_bound: position.is_age_bound,
        headroom_ms: position.shown_headroom_ms(),
        headroom_bytes: position.headroom_bytes,
        at_risk: reader.is_at_risk_on(position),
        kept_bytes: position.kept_bytes,
        open_transaction: position.open_transaction,
        live: reader.live,
        expires_after_ms: reader.expires_after_ms,
        gone: position.is_gone,
        mirror: reader.kind == ReaderKind::Mirror,
        ignored: reader.ignored.is_some(),
        lost: (position.lost > 0).then_some(position.lost),
        is_loss_bound: position.is_loss_bound,
        unknown: (!causes.is_empty()).then(|| causes.join("; ")),
        headroom_unknown: position.is_headroom_unknown(),
        ..ReaderRow::default()
    }
}

fn state(reader: &ReaderSurvey) -> Option<String> {
    Some(match (&reader.ignored, &reader.state, reader.members) {
        (Some(why), ..) if why.is_empty() => "ignored".to_owned(),
        (Some(why), ..) => format!("ignored: {why}"),
        (None, Some(state), 0) => state.clone(),
        (None, Some(state), 1) => format!("{state}, 1 member"),
        (None, Some(state), members) => format!("{state}, {members} members"),
        (None, None, _) => match reader.kind {
            ReaderKind::Group => return None,
            ReaderKind::Fetcher => "without a group".to_owned(),
            kind => kind.noun().to_owned(),
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stopped_group_without_a_commit_may_be_below_its_bound() {
        let row = |live, headroom_ms| ReaderRow {
            live: Some(live),
            lag: Some(3),
            headroom_ms: Some(headroom_ms),
            ..ReaderRow::default()
        };
        assert!(row(false, 9).may_be_below(10));
        assert!(!row(false, 10).may_be_below(10) && !row(true, 9).may_be_below(10));
    }

    #[test]
    fn a_reader_is_not_at_risk_where_it_has_read_everything() {
        let mut reader = ReaderSurvey::new(ReaderKind::Group, "billing", Vec::new());
        reader.at_risk = true;
        for (lag, at_risk) in [(Some(0), false), (Some(1), true), (None, true)] {
            let position = PositionSurvey {
                lag,
                ..PositionSurvey::default()
            };
            assert_eq!(row("orders", &reader, &position).at_risk, at_risk, "{lag:?}");
        }
    }
}
