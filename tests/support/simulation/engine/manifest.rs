//! The manifest of a history's Topic, and its random edits.
use std::collections::BTreeMap;

use serde_json::{Value, json};
use tidemark_core::access::Operation;
use tidemark_core::contract::{
    DeclaredReader, DeletionPolicy, IgnoredReader, OnLoss, ReadersPolicy, WhenNone,
};
use tidemark_core::random::Random;
use tidemark_core::settings::Overrides;

use super::limits::{Config, HARMLESS_KEY, SMALL_SEGMENT_BYTES};
use super::{GROUPS, HOUR_MS, MAX_PARTITIONS, MINUTE_MS, TOPIC};
use crate::log::{
    CLEANUP_POLICY, DAY_MS, DELETE_RETENTION_MS, MAX_COMPACTION_LAG_MS, MIN_COMPACTION_LAG_MS,
    RETENTION_BYTES, RETENTION_MS, SEGMENT_BYTES, SEGMENT_MS,
};

pub(super) const RETENTIONS_MS: [i64; 6] = [HOUR_MS, 12 * HOUR_MS, 3 * DAY_MS, 7 * DAY_MS, 30 * DAY_MS, -1];
/// The three settings of the main job, each as often as it is drawn.
pub(super) const LIMIT_KEYS: [&str; 5] = [
    RETENTION_MS,
    RETENTION_MS,
    RETENTION_BYTES,
    RETENTION_BYTES,
    SEGMENT_MS,
];

/// A Topic as people write it. Only a typo makes it invalid.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Manifest {
    /// Whether a resource that is created from it has another name than its topic.
    pub is_renamed: bool,
    pub adopt: Option<bool>,
    pub partitions: usize,
    pub replicas: Option<i16>,
    pub config: Config,
    pub readers: ReadersPolicy,
    pub older_than_ms: Option<i64>,
    pub read_for_ms: Option<i64>,
    pub max_age_ms: Option<i64>,
    /// The operation that its access rule allows.
    pub access: Option<Operation>,
    pub deletion_policy: DeletionPolicy,
    pub deletion_delay_ms: Option<i64>,
    pub is_paused: bool,
    pub has_typo: bool,
}

/// The part of a manifest that an edit draws anew.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Edit {
    Limit,
    SegmentBytes,
    Compaction,
    HarmlessSetting,
    Partitions,
    OnLoss,
    WhenNone,
    Headroom,
    Required,
    Ignored,
    Declared,
    CommitLastRead,
    MinAge,
    MaxAge,
    Trim,
    Access,
    Deletion,
    Ownership,
    Pause,
    Typo,
}

impl Edit {
    /// The edits that only some histories have.
    pub const OPTIONAL: [Self; 20] = {
        use Edit::*;
        [
            SegmentBytes,
            Compaction,
            HarmlessSetting,
            Partitions,
            OnLoss,
            OnLoss,
            WhenNone,
            Headroom,
            Required,
            Ignored,
            Declared,
            CommitLastRead,
            MinAge,
            MaxAge,
            Trim,
            Access,
            Deletion,
            Ownership,
            Pause,
            Typo,
        ]
    };
}

pub(super) fn draw_value(random: &mut Random, key: &str) -> String {
    let values: &[i64] = match key {
        CLEANUP_POLICY => return random.pick(&["compact", "compact,delete", "delete"]).to_owned(),
        RETENTION_MS => &RETENTIONS_MS,
        RETENTION_BYTES => &[0, 200, 320, 640, 1_000, 1 << 20, -1],
        SEGMENT_MS => &[MINUTE_MS, HOUR_MS, DAY_MS, 30 * DAY_MS],
        SMALL_SEGMENT_BYTES => &[160, 400, 1_000],
        MIN_COMPACTION_LAG_MS | DELETE_RETENTION_MS => &[0, HOUR_MS, 3 * DAY_MS],
        MAX_COMPACTION_LAG_MS => &[4 * DAY_MS],
        _ => &[1 << 20, 1 << 21],
    };
    random.pick(values).to_string()
}

impl Manifest {
    /// A topic that keeps 30 days in daily segments.
    pub fn new(partitions: usize) -> Self {
        let limits = [(RETENTION_MS, 30 * DAY_MS), (SEGMENT_MS, DAY_MS)];
        let topic = limits.map(|(key, ms)| (key.to_owned(), ms.to_string()));
        Self {
            partitions,
            config: Config {
                topic: Overrides::from(topic),
                partitions: BTreeMap::new(),
            },
            ..Self::default()
        }
    }

    /// With `per_partition`, most settings that it draws are those of one partition.
    pub(super) fn edit(&mut self, random: &mut Random, edit: Edit, per_partition: bool) {
        let group = random.pick(&GROUPS).to_owned();
        let is_set = !random.one_in(3);
        let age_ms = is_set.then_some(random.pick(&[30 * MINUTE_MS, 6 * HOUR_MS, 2 * DAY_MS, 5 * DAY_MS]));
        let partition = random.index(self.partitions);
        let partition = (per_partition && !random.one_in(3)).then_some(partition);
        let mut draw_setting = |keys: &[&str]| {
            let key = random.pick(keys);
            let value = draw_value(random, key);
            self.config
                .set(partition, key, (!random.one_in(6)).then_some(value));
        };
        let readers = &mut self.readers;
        match edit {
            Edit::Limit => draw_setting(&LIMIT_KEYS),
            Edit::SegmentBytes => draw_setting(&[SMALL_SEGMENT_BYTES, SMALL_SEGMENT_BYTES, SEGMENT_BYTES]),
            Edit::Compaction => {
                draw_setting(&[CLEANUP_POLICY]);
                draw_setting(&[
                    MIN_COMPACTION_LAG_MS,
                    MIN_COMPACTION_LAG_MS,
                    MAX_COMPACTION_LAG_MS,
                    DELETE_RETENTION_MS,
                ]);
            }
            Edit::HarmlessSetting => draw_setting(&[HARMLESS_KEY]),
            Edit::Partitions => {
                self.partitions = MAX_PARTITIONS.min(self.partitions + 1);
                self.replicas = random.pick(&[None, Some(1), Some(3)]);
            }
            Edit::OnLoss => {
                readers.on_loss = random.pick(&[OnLoss::Refuse, OnLoss::Clamp, OnLoss::Clamp, OnLoss::Allow])
            }
            Edit::WhenNone => readers.when_none = if is_set { WhenNone::Refuse } else { WhenNone::Allow },
            Edit::Headroom => {
                readers.headroom_ms = random.pick(&[None, Some(0), Some(MINUTE_MS), Some(2 * HOUR_MS)])
            }
            Edit::Required => readers.required = Vec::from_iter(is_set.then_some(group)),
            Edit::Ignored => {
                let group = random.pick(&[&group, &group, "a*", "job@*", "*"]).to_owned();
                let reason = "it is retired".to_owned();
                readers.ignored = Vec::from_iter(is_set.then_some(IgnoredReader { group, reason }));
            }
            Edit::Declared => {
                readers.declared = Vec::from_iter(age_ms.map(|ms| DeclaredReader {
                    name: "spark".to_owned(),
                    behind_at_most_ms: random.pick(&[ms, ms, ms, DeclaredReader::FROM_START]),
                }));
            }
            Edit::CommitLastRead => readers.commit_last_read = Vec::from_iter(is_set.then_some(group)),
            Edit::MinAge => readers.min_age_ms = age_ms,
            Edit::MaxAge => self.max_age_ms = random.pick(&[None, Some(10 * DAY_MS), Some(40 * DAY_MS)]),
            Edit::Trim => {
                self.older_than_ms = age_ms;
                self.read_for_ms = random.pick(&[None, None, Some(0), Some(20 * MINUTE_MS)]);
            }
            Edit::Access => self.access = is_set.then(|| random.pick(&Operation::ALL)),
            Edit::Deletion if is_set => {
                self.deletion_policy = DeletionPolicy::Delete;
                self.deletion_delay_ms = random.pick(&[None, None, Some(HOUR_MS), Some(2 * DAY_MS)]);
            }
            Edit::Deletion => (self.deletion_policy, self.deletion_delay_ms) = (DeletionPolicy::Retain, None),
            Edit::Ownership => {
                (self.is_renamed, self.adopt) =
                    (is_set, random.pick(&[None, Some(false), Some(true), Some(true)]));
            }
            Edit::Pause => self.is_paused = true,
            Edit::Typo => self.has_typo = true,
        }
        self.fit_trim();
    }

    /// Shortens or removes a trim that the rest of the spec would make invalid.
    fn fit_trim(&mut self) {
        let fits = |ms: &i64| {
            let mut limits = self.config.limits_of_layers();
            Some(*ms) >= self.readers.min_age_ms
                && limits.all(|one| *ms < one.retention_ms && !one.compacts())
        };
        self.older_than_ms = self
            .older_than_ms
            .and_then(|ms| [ms, 30 * MINUTE_MS].into_iter().find(fits));
    }

    /// The `spec` of the resource.
    pub fn spec(&self) -> Value {
        let readers = &self.readers;
        let mut config = self.config.topic.clone();
        config.extend(
            self.has_typo
                .then(|| (RETENTION_MS.to_owned(), "5 dayz".to_owned())),
        );
        let partitions = self.config.partitions.iter();
        let partitions = partitions.map(|(partition, own)| json!({"partition": partition, "config": own}));
        let declared = readers.declared.iter();
        let declared = declared.map(|one| json!({"name": one.name, "behindAtMost": one.behind_at_most_ms}));
        let access = self.access.map(|operation| {
            json!([{"principal": "User:billing", "allow": [operation], "groups": ["billing"], "transactionalIds": ["billing-*"]}])
        });
        json!({
            "topicName": TOPIC,
            "adopt": self.adopt,
            "partitions": self.partitions,
            "replicas": self.replicas,
            "config": config,
            "partitionConfig": Vec::from_iter(partitions),
            "minAge": readers.min_age_ms,
            "maxAge": self.max_age_ms,
            "trim": self.older_than_ms.map(|ms| json!({"olderThan": ms, "readFor": self.read_for_ms})),
            "access": access,
            "deletionPolicy": self.deletion_policy,
            "deletionDelay": self.deletion_delay_ms,
            "readers": {
                "onLoss": readers.on_loss,
                "whenNone": readers.when_none,
                "headroom": readers.headroom_ms,
                "required": readers.required,
                "ignored": readers.ignored,
                "declared": Vec::from_iter(declared),
                "commitLastRead": readers.commit_last_read,
            },
        })
    }
}
