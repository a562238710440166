//! The same history of a reader gets the same verdict on the engine and on a Kafka cluster, and one edit ends each block.
mod engine;
mod kafka;
mod table;

use tidemark_core::contract::{EngineEvent, EventKind};
use tidemark_resource::topic::Topic;
use tidemark_simulation::log::DAY_MS;
use tidemark_simulation::{Membership, Spec};

use self::table::{Change, End, History, Kind, Unread, histories};

/// The group that reads everything at once.
const HEALTHY: &str = "billing";
/// The age of every record when it is produced.
const AGE_DAYS: i64 = 20;
const BATCH: i64 = 4;
/// `behindAtMost` of a reader that is not behind by the timestamps of the records.
const SHORT_DELAY_MS: i64 = 2 * DAY_MS;
const FIRST: Spec = Spec {
    needs_reader: true,
    ..Spec::days(100)
};

/// A back end with the topic `orders`.
trait BackEnd {
    async fn produce(&mut self, partition: usize);
    async fn join(&mut self, group: &'static str, membership: Membership);
    async fn leave(&mut self, group: &'static str);
    /// The member commits if the group has one, and otherwise a tool does.
    async fn commit(&mut self, group: &'static str, offset: i64);
    /// The healthy group commits the end of the second partition.
    async fn read_second_partition(&mut self);
    async fn fetch(&mut self, client_id: &str, offset: i64);
    async fn delete_group(&mut self, group: &'static str);
    async fn declare(&mut self, spec: Spec);
    async fn delete_resource(&mut self);
    async fn restart(&mut self);
    /// Waits for a poll or a pass.
    async fn glance(&mut self);
    /// Waits for so many sevenths of `offsets.retention.minutes`, after which `group` may have expired.
    async fn wait_days(&mut self, days: i64, group: &'static str);
    /// Waits until what is allowed is done.
    async fn settle(&mut self, change: Change);
    fn topic(&self) -> Option<Topic>;
    fn events(&self) -> Vec<EngineEvent>;
}

impl History {
    fn first_spec(self) -> Spec {
        let partitions = if self.unread == Unread::OnAddedPartition {
            1
        } else {
            2
        };
        Spec { partitions, ..FIRST }
    }
}

struct Play<'a, B> {
    back_end: &'a mut B,
    history: History,
    spec: Spec,
    log_end: i64,
}

impl<B: BackEnd> Play<'_, B> {
    async fn run(back_end: &mut B, history: History, expected: Option<&str>) {
        let required = (history.kind == Kind::Required).then_some(history.kind.name());
        let behind_at_most_ms = match history.kind {
            Kind::Declared => Some(2 * AGE_DAYS * DAY_MS),
            Kind::DeclaredBeforeReplay => Some(SHORT_DELAY_MS),
            _ => None,
        };
        let mut play = Play {
            back_end,
            history,
            spec: Spec {
                required,
                behind_at_most_ms,
                ..history.first_spec()
            },
            log_end: 0,
        };
        play.back_end.declare(play.spec).await;
        if matches!(
            history.kind,
            Kind::DeclaredBeforeReplay | Kind::DeclaredWithChange
        ) {
            play.back_end.glance().await;
        }
        play.read().await;
        if history.unread == Unread::Blocking {
            play.change().await;
        }
        play.back_end.glance().await;
        play.end().await;
        if history.restarts {
            play.back_end.restart().await;
        }
        match history.unread {
            Unread::Later => play.produce().await,
            Unread::OnAddedPartition | Unread::OnOtherPartition => play.fill_second_partition().await,
            Unread::None | Unread::Left | Unread::Blocking => {}
        }
        if history.unread != Unread::Blocking {
            play.change().await;
        }
        play.back_end.settle(history.change).await;
        let block = play.block();
        assert_eq!(
            block.as_ref().map(|(reason, _)| &**reason),
            expected,
            "{history:?}: {block:?}"
        );
        if history.kind == Kind::DeclaredWithChange && block.is_none() {
            let applied = play.messages(EventKind::Applied).pop().unwrap();
            assert!(applied.contains("earlier arrivals are unknown"), "{applied}");
        }
        if let Some((reason, message)) = block {
            play.follow_advice(&reason, &message).await;
            assert_eq!(play.block(), None, "{history:?}: {message}");
        }
        // Only the loss of a real group that somebody has deleted is news.
        if !(history.kind.is_lasting() && matches!(history.end, End::IsDeleted | End::IsDeletedLate)) {
            assert_eq!(play.messages(EventKind::RecordsLost), [""; 0], "{history:?}");
        }
    }

    async fn produce(&mut self) {
        self.back_end.produce(0).await;
        self.log_end += BATCH;
        self.keep_up().await;
    }

    async fn fill_second_partition(&mut self) {
        self.spec.partitions = 2;
        self.back_end.declare(self.spec).await;
        self.back_end.produce(1).await;
        if self.history.change != Change::Deletion {
            self.back_end.read_second_partition().await;
        }
        if self.history.restarts {
            self.back_end.glance().await;
            self.back_end.restart().await;
        }
    }

    async fn keep_up(&mut self) {
        if self.history.change != Change::Deletion {
            self.back_end.commit(HEALTHY, self.log_end).await;
        }
    }

    async fn read(&mut self) {
        let History { kind, unread, .. } = self.history;
        self.produce().await;
        self.back_end.glance().await;
        let offset = if matches!(unread, Unread::Left | Unread::Blocking) {
            2
        } else {
            BATCH
        };
        self.back_end.join(kind.name(), kind.membership()).await;
        match kind.name().split_once('@') {
            Some((client_id, _)) => self.back_end.fetch(client_id, offset).await,
            None if kind.commits() => self.back_end.commit(kind.name(), offset).await,
            None => {}
        }
    }

    async fn wait_days(&mut self, days: i64) {
        self.keep_up().await;
        self.back_end.wait_days(days, self.history.kind.name()).await;
    }

    /// The healthy group commits half way.
    async fn wait_for_expiry(&mut self) {
        self.wait_days(4).await;
        self.wait_days(4).await;
    }

    async fn end(&mut self) {
        let (name, end) = (self.history.kind.name(), self.history.end);
        if end != End::Runs {
            self.back_end.leave(name).await;
        }
        match end {
            End::Runs => {}
            End::Stops => self.wait_days(1).await,
            End::IsDeleted | End::IsDeletedLate => {
                self.wait_days(if end == End::IsDeleted { 0 } else { 5 }).await;
                self.back_end.delete_group(name).await;
            }
            End::IsResetAndExpires => {
                self.wait_days(6).await;
                self.back_end.commit(name, 1).await;
                // A classic group on Kafka expires after this day, and every other a week later.
                self.wait_days(1).await;
                self.wait_for_expiry().await;
            }
            End::Expires | End::IsIgnoredForAWhile => self.wait_for_expiry().await,
            End::ExpiresTwice => {
                self.wait_for_expiry().await;
                self.back_end.join(name, self.history.kind.membership()).await;
                self.back_end.glance().await;
                self.back_end.leave(name).await;
                self.wait_for_expiry().await;
            }
        }
        self.back_end.glance().await;
        if end == End::IsIgnoredForAWhile {
            self.back_end
                .declare(Spec {
                    ignored: Some(name),
                    ..self.spec
                })
                .await;
            self.back_end.glance().await;
            self.back_end.declare(self.spec).await;
            self.assert_released_once();
        }
    }

    async fn change(&mut self) {
        if self.history.kind == Kind::DeclaredWithChange {
            self.spec.behind_at_most_ms = Some(SHORT_DELAY_MS);
        }
        match self.history.change {
            Change::Lowering => self.spec.retention_days = 3,
            Change::Trim => self.spec.older_than_days = Some(3),
            Change::Deletion => return self.back_end.delete_resource().await,
        }
        self.back_end.declare(self.spec).await;
    }

    /// The reason and the message, unless the change is made.
    fn block(&self) -> Option<(String, String)> {
        let kind = if self.history.change == Change::Trim {
            "TrimActive"
        } else {
            "Ready"
        };
        let condition = self
            .back_end
            .topic()?
            .status
            .unwrap()
            .condition(kind)
            .unwrap()
            .clone();
        (!["Applied", "Trimming"].contains(&&*condition.reason))
            .then_some((condition.reason, condition.message))
    }

    /// Makes the one edit that the message names. For a reader that may catch up, the page of the reason has it.
    async fn follow_advice(&mut self, reason: &str, message: &str) {
        let (name, is_gone) = (self.history.kind.name(), message.contains("is gone"));
        let advice = match is_gone || reason == "NoReadersKnown" {
            true => message.to_owned(),
            false => std::fs::read_to_string(format!("docs/reasons/{reason}.md")).unwrap(),
        };
        if advice.contains("spec.readers.declared") && message.contains("declared reader") {
            self.spec.behind_at_most_ms = None;
        } else if advice.contains("readers.ignored") && message.contains(name) {
            (self.spec.required, self.spec.ignored) = (None, Some(name));
        }
        self.spec.needs_reader = !advice.contains("whenNone: Allow");
        self.back_end.declare(self.spec).await;
        self.back_end.settle(self.history.change).await;
        if is_gone && self.history.change != Change::Deletion {
            self.assert_released_once();
        }
    }

    fn messages(&self, kind: EventKind) -> Vec<String> {
        let events = self.back_end.events().into_iter();
        events
            .filter(|event| event.kind == kind)
            .map(|event| event.message)
            .collect()
    }

    fn assert_released_once(&self) {
        let (history, events) = (self.history, self.messages(EventKind::Released));
        let says = format!("{} is gone and ignored", history.kind.name());
        assert!(
            matches!(&events[..], [only] if only.contains(&says) && (only.contains(" orders,0,") || !history.kind.commits())),
            "{history:?}: {events:?}"
        );
    }
}

fn play_on_both(change: Change) {
    for history in histories(change) {
        engine::play(history, history.block(history.counts()));
        kafka::play(
            history,
            history.block(history.counts() != history.difference_on_kafka().is_some()),
        );
    }
}

#[test]
fn a_lowering_beside_a_healthy_group() {
    play_on_both(Change::Lowering);
}

#[test]
fn a_trim_beside_a_healthy_group() {
    play_on_both(Change::Trim);
}

#[test]
fn the_deletion_of_a_topic_with_one_reader() {
    play_on_both(Change::Deletion);
}

#[test]
fn the_manual_has_the_reason_for_each_difference() {
    let page = include_str!("../../../docs/reference/limits.md");
    for reason in histories(Change::Lowering)
        .into_iter()
        .filter_map(History::difference_on_kafka)
    {
        assert!(page.contains(reason), "{reason}");
    }
}
