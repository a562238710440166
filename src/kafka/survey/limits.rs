//! The limits by which brokers delete records of each topic.
use std::sync::Arc;

use tidemark_core::keys::{
    CLEANUP_POLICY, FILE_DELETE_DELAY_MS, LOCAL_RETENTION_MS, REMOTE_STORAGE_ENABLE, RETENTION_BYTES,
    RETENTION_MS, SEGMENT_BYTES, SEGMENT_MS,
};
use tidemark_core::settings::{CleanupPolicy, SettingValues};
use tidemark_core::survey::{DiskSettings, RemoteStorage, RetentionLimits};
use tidemark_core::units::DAY_MS;
use tidemark_kafka_client::{Answers, ClusterError};
use tidemark_protocol::error_code::ErrorCode;

use crate::observe::settings::{ClusterSettings, FOREIGN_TIERING, SettingsByBroker, SettingsOnBroker};
use crate::observe::state::answer;

/// The settings of a topic that a survey needs: the tightest of any broker that holds a replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EffectiveRetention {
    pub limits: RetentionLimits,
    pub compacted: bool,
    pub tiered: bool,
    /// `local.retention.ms` of a tiered topic: a broker rejects a `retention.ms` below it.
    pub local_age_ms: i64,
    pub disk: DiskSettings,
    /// The largest segments that the topic or its brokers allow. A lower override splits no segment that exists.
    pub largest_segment: SegmentLimits,
    /// The guard's default headroom, ms.
    pub headroom_ms: i64,
}

impl EffectiveRetention {
    /// A limit that a broker does not return is unknown.
    fn from_settings(settings: &SettingsByBroker) -> Result<Self, ClusterError> {
        let mut found = Self {
            limits: RetentionLimits::default(),
            compacted: false,
            tiered: false,
            local_age_ms: 0,
            disk: disk_settings(settings),
            largest_segment: SegmentLimits {
                bytes: largest(settings, SEGMENT_BYTES, 1 << 30),
                ms: largest(settings, SEGMENT_MS, 7 * DAY_MS),
            },
            headroom_ms: settings.headroom_ms(),
        };
        for broker in &settings.brokers {
            let limit = |key: &str| -> Result<i64, ClusterError> {
                broker
                    .required(key)?
                    .parse()
                    .map_err(|_| ErrorCode::InvalidConfig.into())
            };
            let policy = broker.required(CLEANUP_POLICY)?;
            found.limits = found.limits.or_tighter(RetentionLimits::from_settings(
                policy,
                limit(RETENTION_MS)?,
                limit(RETENTION_BYTES)?,
            ));
            found.disk.deletes |= CleanupPolicy::parse(policy).delete;
            found.compacted |= CleanupPolicy::parse(policy).compact;
            if broker.is_on(REMOTE_STORAGE_ENABLE) {
                found.tiered = true;
                found.local_age_ms = found
                    .local_age_ms
                    .max(broker.number(LOCAL_RETENTION_MS).unwrap_or(0));
            }
        }
        Ok(found)
    }
}

/// `segment.bytes` and `segment.ms`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SegmentLimits {
    pub bytes: i64,
    pub ms: i64,
}

/// The largest override or default of a setting; `usual` stands in for a default that is not reported.
fn largest(settings: &SettingsByBroker, key: &str, usual: i64) -> i64 {
    let values = settings.brokers.iter().map(|one| {
        let default = one.broker.defaults.number(key);
        one.number(key).unwrap_or(0).max(default.unwrap_or(usual))
    });
    values.max().unwrap_or(usual)
}

/// All but whether the topic deletes.
fn disk_settings(settings: &SettingsByBroker) -> DiskSettings {
    let brokers = || settings.brokers.iter();
    let least = |key: &str| {
        brokers()
            .filter_map(|one| one.number(key))
            .min()
            .unwrap_or(i64::MAX)
    };
    let passes = brokers().map(|one| {
        let delay_ms = one.number(FILE_DELETE_DELAY_MS)?;
        Some(one.broker.check_interval_ms?.saturating_add(delay_ms))
    });
    let overrides = settings.overrides();
    let inherited = DiskSettings::KEYS
        .into_iter()
        .filter(|key| !overrides.contains_key(*key));
    DiskSettings {
        segment_bytes: least(SEGMENT_BYTES),
        segment_ms: least(SEGMENT_MS),
        pass_within_ms: passes
            .collect::<Option<Vec<i64>>>()
            .and_then(|all| all.into_iter().max()),
        remote: brokers().find_map(remote_storage),
        inherited: inherited.map(str::to_owned).collect(),
        ..DiskSettings::default()
    }
}

fn remote_storage(broker: &SettingsOnBroker) -> Option<RemoteStorage> {
    /// The `local.retention.ms` that stands for `retention.ms`.
    const AS_RETENTION: i64 = -2;
    if let Some((_, local_key)) = FOREIGN_TIERING.into_iter().find(|(key, _)| broker.is_on(key)) {
        let local_key = local_key.to_owned();
        return Some(RemoteStorage::Foreign { local_key });
    }
    let local_ms = broker.number(LOCAL_RETENTION_MS).filter(|ms| *ms != AS_RETENTION);
    broker
        .is_on(REMOTE_STORAGE_ENABLE)
        .then(|| RemoteStorage::Tiered {
            local_age_ms: local_ms.or(broker.number(RETENTION_MS)).filter(|ms| *ms >= 0),
            is_copy_disabled: broker.is_on("remote.log.copy.disable"),
        })
}

/// The limits of the topics of one survey.
#[derive(Debug)]
pub struct TopicLimits {
    topics: Answers<Arc<str>, EffectiveRetention>,
    /// Why the limits of a topic or the defaults of a broker could not be read: the first error.
    pub failure: Option<ClusterError>,
}

impl TopicLimits {
    pub fn from_settings(settings: &ClusterSettings, topics: &[Arc<str>]) -> Self {
        let of = |topic: &str| EffectiveRetention::from_settings(settings.for_topic(topic)?);
        let topics = Answers::from_iter(topics.iter().map(|topic| (Arc::clone(topic), of(topic))));
        let of_topic = topics.values().find_map(|limits| limits.as_ref().err());
        Self {
            failure: settings.failure().or(of_topic).cloned(),
            topics,
        }
    }

    /// The limits of one topic that has these settings.
    pub(crate) fn of_one(topic: &Arc<str>, settings: &SettingsByBroker) -> Self {
        Self {
            topics: [(Arc::clone(topic), EffectiveRetention::from_settings(settings))].into(),
            failure: None,
        }
    }

    /// The settings of a topic, or why they are unknown.
    pub fn get(&self, topic: &str) -> Result<&EffectiveRetention, ClusterError> {
        answer(&self.topics, topic)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tightest_default_of_a_replica_applies_unless_the_topic_has_its_own() {
        let of = |own, defaults| {
            let settings = SettingsByBroker::of_words(own, defaults);
            let limits = EffectiveRetention::from_settings(&settings).unwrap().limits;
            (limits.age_ms, limits.size_bytes)
        };
        let both: &[&str] = &["", "retention.ms=86400000"];
        assert_eq!(of("", both), (Some(DAY_MS), None));
        assert_eq!(of("retention.ms=172800000", both), (Some(2 * DAY_MS), None));
        assert_eq!(
            of("retention.ms=-1 retention.bytes=1000", both),
            (None, Some(1_000))
        );
        assert_eq!(
            of("cleanup.policy=compact retention.bytes=1000", both),
            (None, None)
        );
        assert_eq!(of("", &[""]), (Some(7 * DAY_MS), None));
    }

    #[test]
    fn a_limit_that_is_not_returned_is_unknown() {
        let mut settings = SettingsByBroker::of_words("", &[""]);
        Arc::make_mut(&mut settings.brokers[0].broker)
            .defaults
            .remove(RETENTION_MS);
        let error = EffectiveRetention::from_settings(&settings).unwrap_err();
        assert!(
            error.to_string().contains("does not return retention.ms"),
            "{error}"
        );
    }
}
