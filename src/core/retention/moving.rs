//! Groups that commit without members, as a job of Flink does. Only their commits show that they run.
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// The longest pause between two commits of a group that is live.
pub const MAX_PAUSE_MS: i64 = 600_000;
const MAX_PAUSE: Duration = Duration::from_millis(MAX_PAUSE_MS.unsigned_abs());

/// When the commits of groups without members have advanced, by topic and group.
#[derive(Debug, Default)]
pub struct CommitMoves(HashMap<Arc<str>, HashMap<Arc<str>, Moves>>);

#[derive(Debug, Clone, Copy)]
struct Moves {
    /// The sum of its offsets.
    offsets: i64,
    last: Option<Duration>,
    /// Whether another move came shortly before the last. One alone may be a reset by a tool.
    is_steady: bool,
}

impl CommitMoves {
    /// Notes all groups without members on a topic, each with its committed offsets. `now` is monotonic.
    pub fn observe<O: IntoIterator<Item = i64>>(
        &mut self,
        topic: &str,
        groups: impl IntoIterator<Item = (Arc<str>, O)>,
        now: Duration,
    ) {
        let (topic, before) = self
            .0
            .remove_entry(topic)
            .unwrap_or_else(|| (topic.into(), HashMap::new()));
        let moves = groups.into_iter().map(|(group, offsets)| {
            let offsets = offsets.into_iter().fold(0, i64::saturating_add);
            let moves = match before.get(&group) {
                Some(before) if offsets > before.offsets => Moves {
                    offsets,
                    last: Some(now),
                    is_steady: before.is_recent(now),
                },
                Some(before) => Moves { offsets, ..*before },
                None => Moves {
                    offsets,
                    last: None,
                    is_steady: false,
                },
            };
            (group, moves)
        });
        let moves: HashMap<_, _> = moves.collect();
        if !moves.is_empty() {
            self.0.insert(topic, moves);
        }
    }

    /// Whether the commits of a group on a topic keep advancing.
    pub fn is_moving(&self, topic: &str, group: &str, now: Duration) -> bool {
        let moves = self.0.get(topic).and_then(|groups| groups.get(group));
        moves.is_some_and(|moves| moves.is_steady && moves.is_recent(now))
    }

    /// Forgets all other topics.
    pub fn retain(&mut self, is_known: impl Fn(&str) -> bool) {
        self.0.retain(|topic, _| is_known(topic));
    }
}

impl Moves {
    fn is_recent(&self, now: Duration) -> bool {
        self.last
            .is_some_and(|last| now.saturating_sub(last) <= MAX_PAUSE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_is_live_from_its_second_move_until_it_pauses_for_long() {
        let mut moves = CommitMoves::default();
        for (minute, offset, is_live) in [
            (0, 5, false),
            (1, 9, false),
            (2, 12, true),
            (12, 12, true),
            (13, 12, false),
            (14, 50, false),
            (15, 3, false),
        ] {
            let now = Duration::from_secs(60 * minute);
            moves.observe("orders", [(Arc::from("flink"), [offset])], now);
            assert_eq!(moves.is_moving("orders", "flink", now), is_live, "{minute}");
        }
    }
}
