//! Every warning of a verdict, with its sentence. The rules say when each is given.
use super::acceptances::ACCEPT_LOSS_ANNOTATION;
use super::reader_total::{ReaderTotal, list_readers, totals_in_words};
use super::sentences::sentences;
use super::verdict::ReaderKind;
use crate::keys::RETENTION_BYTES;
use crate::text;
use crate::units::{
    DAY_MS, about_bytes, about_duration_ms, scaled, show_bytes, show_duration_ms, show_limit_ms,
};

sentences! {
    /// What is risky about a change, whatever becomes of it.
    Warning,
    /// What a warning is about. Unlike its sentence, this does not change between releases.
    WarningKind:

    // Readers.
    IgnoredLoss { readers: Vec<ReaderTotal> } => totals_in_words(&readers, readers.len(), "ignored ");
    MaySkipToEnd { group: String, unread: i64, more: usize } => format!(
        "with auto.offset.reset=latest, group {} then skips to the end, and misses up to {} and all that arrive until \
         then{}; to prevent that, stop it until the records are gone, and reset it with the command that `tidemark \
         topics` then shows",
        text::name(&group),
        text::plural(unread, "unread record"),
        if more > 0 { format!(", as {more} more may") } else { String::new() }
    );
    CommitAtMarker { group: String, lines: String } => format!(
        "if group {} has stopped, it may skip later records, because the change deletes the transaction's marker at its \
         commit; move its offsets past the markers, each a line of a file for kafka-consumer-groups.sh --group {} \
         --reset-offsets --execute --from-file:{lines}",
        text::name(&group),
        text::shell_word(&group)
    );
    UnfitAcceptance { why: String } => format!("the annotation {ACCEPT_LOSS_ANNOTATION} {why}");
    PartitionWithoutReader { partition: i32, more: usize } => format!(
        "no reader of partition {partition}{} is known, so records that nobody has read may be deleted there; a group \
         under readers.required counts on every partition",
        if more > 0 { format!(" and {more} more") } else { String::new() }
    );
    AllReadersGone => "all lasting readers of the topic are gone, so only their last positions were checked";
    ThrowawayMargin { kind: ReaderKind, name: String } => format!(
        "{} is named like a throw-away group, so it has the safety margin of a running reader even if it has stopped; \
         if it has to come back to its records, list it under readers.required",
        kind.named(&name)
    );
    ForgetsGoneReaders { readers: Vec<(ReaderKind, String)>, more: usize } => format!(
        "ignoring forgets the last positions of gone readers, and a revert does not bring them back; it forgets {}{}",
        list_readers(readers.iter().map(|(kind, name)| (*kind, name.as_str()))),
        if more > 0 { format!(", and {more} more") } else { String::new() }
    );
    OffsetsExpire { group: String, after_ms: i64 } => format!(
        "group {} no longer counts once its offsets expire, {} after it has stopped; to keep it, list it under \
         spec.readers.required",
        text::name(&group),
        show_duration_ms(after_ms)
    );
    UnknownArrivals { reader: String, behind_at_most_ms: i64 } => format!(
        "earlier arrivals are unknown, so declared reader {} can lose records that came within the last {} with older \
         timestamps; only a Tidemark that has polled the topic for that long knows them",
        text::name(&reader),
        show_duration_ms(behind_at_most_ms)
    );
    UnprovenMirror { alias: String, partition: i32 } => format!(
        "the earlier syncs of mirror {} on partition {partition} were compacted, so it is unknown whether its target \
         has refused a record; check that its tasks run",
        text::name(&alias)
    );

    // Limits by age and size.
    ShortStop { partition: i32, ms: i64, limit: &'static str, bytes_per_second: i64 } => format!(
        "a consumer of partition {partition} that stops for {} loses records ({limit}{}); that is shorter than the \
         safety margin",
        about_duration_ms(ms),
        if limit == RETENTION_BYTES { format!(" at {}/s", about_bytes(bytes_per_second)) } else { String::new() }
    );
    SteepLowering { from_ms: Option<i64>, to_ms: i64 } => format!(
        "retention.ms {} is {}, so a reader that stops for longer loses records",
        show_limit_ms(to_ms),
        from_ms.map_or("the first limit by age".to_owned(), |ms| format!("under a tenth of {}", show_limit_ms(ms)))
    );
    ThousandthOfRetention => "the new retention.ms is 1/1000 of the old one; it is in milliseconds, not in seconds";
    MeantInSeconds { field: &'static str, ms: i64, meant_ms: i64 } => format!(
        "{field} {ms} is {}; did you mean seconds? That would be {meant_ms} ({})",
        about_duration_ms(ms),
        show_duration_ms(meant_ms)
    );
    BriefRetention { ms: i64 } => format!(
        "retention.ms is only {}, so a reader that stops for longer loses records: a number without a unit is \
         milliseconds",
        show_duration_ms(ms)
    );
    UnreadOverSizeLimit { kind: ReaderKind, name: String, partition: i32, bytes: i64 } => format!(
        "{} has about {} unread on partition {partition}, which is more than retention.bytes; the next records that \
         are written can make it lose them",
        kind.named(&name),
        about_bytes(bytes)
    );
    UnreadNearSizeLimit { kind: ReaderKind, name: String, partition: i32 } => format!(
        "{} has more than half of that retention.bytes unread on partition {partition}",
        kind.named(&name)
    );
    SizeLimitNotClamped =>
        "retention.bytes stays as it is until the declared value is safe, because a clamp on a Kafka cluster lowers \
         only retention.ms";
    NoEffect { key: &'static str, needs: &'static str } =>
        format!("{key} has no effect, because cleanup.policy does not contain {needs}");
    KeptInSegments { bytes: i64, freed_bytes: i64 } => format!(
        "it probably frees {} for now, because brokers remove only whole segments, and those keep about {}; a \
         lower segment.ms closes the active one at the next write",
        if freed_bytes == 0 { "nothing".to_owned() } else { format!("only about {}", about_bytes(freed_bytes)) },
        about_bytes(bytes.saturating_sub(freed_bytes))
    );

    // `minAge`, `maxAge` and trim.
    MinAgeLowered { from_ms: i64, to_ms: i64 } => format!(
        "minAge is lowered from {} to {}, so it no longer protects older records",
        show_duration_ms(from_ms),
        show_duration_ms(to_ms)
    );
    MinAgeRemoved { from_ms: i64 } =>
        format!("minAge {} is removed, so only readers protect the records", show_duration_ms(from_ms));
    BriefMinAge { ms: i64 } =>
        format!("minAge is only {}: a number without a unit is milliseconds, and m is minutes", show_duration_ms(ms));
    SizeLimitCutsMinAge { limit: i64, min_age_ms: i64 } => format!(
        "retention.bytes {} can cut into minAge {} once a partition gets more than {} a day",
        show_bytes(limit),
        show_duration_ms(min_age_ms),
        about_bytes(scaled(limit, DAY_MS, min_age_ms))
    );
    BelowMinAge { finding: String } => finding;
    MaxAgeExceeded { finding: String } => finding;
    FirstTrim { finding: String } => finding;
    LateConsumer { older_than_ms: i64 } =>
        format!("a consumer that starts later may find only the last {}", show_duration_ms(older_than_ms));
    UnboundedTrim =>
        "retention.bytes is unlimited, so a reader that stops lets the topic grow until retention.ms; set \
         retention.bytes to bound the disk";

    // Compaction, and topics that hold state.
    KeylessRecords => "compaction also deletes every record without a key, and producers can no longer write one";
    RestoresTable => looks_like_state("an application restores a table from it");
    LooksLikeState { why: &'static str } => looks_like_state(why);
    UnmetRequirement { topic_of: &'static str, needs: Vec<String> } =>
        format!("it is named like {topic_of}, which needs {} to keep its state", needs.join(" and "));

    // Partitions and replicas.
    KeysMove =>
        "more partitions move keys to other partitions, and compaction never removes the old value of a key that has \
         moved; this cannot be undone, so copy the records to a new topic if readers need one value for each key";
    StopsStreams { groups: Vec<String> } => format!(
        "more partitions stop a Kafka Streams application whose internal topics then no longer match, until it is \
         reset; this concerns {}",
        list_readers(groups.iter().map(|group| (ReaderKind::Group, group.as_str())))
    );
    SingleCopy { replicas: i16 } =>
        format!("spec.replicas is {replicas}, but the engine keeps one copy of each record");
}

/// What events and `readers` say of a stopped group that is not required and has unread records.
pub fn offsets_expire(group: &str, after_ms: i64) -> String {
    format!(
        "group {} has stopped, and its offsets expire {} after that (offsets.retention.minutes); on a Kafka cluster its consumers then \
         fall back to auto.offset.reset",
        text::name(group),
        show_duration_ms(after_ms)
    )
}

fn looks_like_state(why: &str) -> String {
    format!("the topic looks like state ({why}), so records that every reader has read may be needed again")
}
