//! Every next step of a verdict, with its sentence. The rules say when each is offered.
use super::acceptances::ACCEPT_LOSS_ANNOTATION;
use super::reader_total::OpenTransaction;
use super::sentences::sentences;
use super::verdict::{ReaderKind, SafeLimit};
use crate::keys::shown;
use crate::text;
use crate::units::show_duration_ms;

sentences! {
    /// What a user can do about a change that is blocked.
    Remedy,
    /// What a next step is about. Unlike its sentence, this does not change between releases.
    RemedyKind:

    // Readers that are gone, or that are not meant.
    IgnoreGoneReader { kind: ReaderKind, name: String } => format!(
        "The {} is gone and still counts: if it will not return, list it under spec.readers.ignored",
        kind.named(&name)
    );
    IgnoreGoneReaders { count: usize } => format!(
        "{count} readers are gone and still count, and `tidemark readers` without --kafka shows them; list those that \
         will not return under spec.readers.ignored, which takes patterns with *"
    );
    RemoveIgnoredEntry =>
        "Tidemark forgets a gone reader that the topic's resource ignores, so you can remove that entry once the change \
         is applied";
    CorrectName { list: &'static str, name: String, nearest: String } => format!(
        "The {list} name {} matches no reader; the nearest name is {}",
        text::name(&name),
        text::name(&nearest)
    );
    RequireGroup { group: String } => format!(
        "The group {group} has a throw-away name, so unless it is seen to stop and run again, it counts only until its \
         offsets expire; if it is a real reader, list it under spec.readers.required"
    );
    AwaitFetcher { name: String } => format!(
        "Ignored or not, {} counts until ten minutes after its last fetch or the engine's start",
        text::name(&name)
    );
    AllowWithoutReaders => "If you know that nothing needs these records, say so with spec.readers.whenNone: Allow";
    IgnoreLastReader => "If you ignore the last reader, also set spec.readers.whenNone: Allow";
    IgnoreIdleReader { is_one_reader: bool, is_last: bool } => format!(
        "If {} will not return, list it under spec.readers.ignored{}",
        if is_one_reader { "the reader" } else { "one of the readers" },
        if is_last { ", and set spec.readers.whenNone: Allow" } else { "" }
    );

    // Readers that are behind, or do not advance.
    AwaitReader { is_one_reader: bool, limits: Option<String> } =>
        format!("Let {} catch up{}", whom(is_one_reader), or_choose(limits));
    RunStoppedReader { is_one_reader: bool, limits: Option<String> } =>
        format!("Let {} run and commit{}", whom(is_one_reader), or_choose(limits));
    StartAbsentGroup { limits: Option<String> } => format!("Start it and keep it running{}", or_choose(limits));
    CoverJob { limits: Option<String> } => format!(
        "Choose {}, because nothing shows when it runs next",
        limits.as_deref().unwrap_or("higher limits")
    );
    ShortenMargin => "To give a stopped reader less time, set a shorter safety margin with spec.readers.headroom";
    CoverDeclaredReader { limits: Option<String> } => format!(
        "Choose {}, because all that has arrived within its behindAtMost counts as unread",
        limits.as_deref().unwrap_or("higher limits")
    );
    RaiseForReader { limits: Vec<SafeLimit>, can_be_ignored: bool } => format!(
        "To cover what the reader has needed, choose {}{}",
        Vec::from_iter(limits.iter().map(SafeLimit::shown)).join(" and "),
        if can_be_ignored { "; ignore that reader only if it may lose records" } else { "" }
    );
    EndTransaction { open: OpenTransaction, topic: String, partition: i32, kind: ReaderKind, name: String } =>
        format!("The {}: {}", open.finding(kind, &name, partition), open.next_step(&topic, partition));

    // Offsets that are gone or in doubt.
    CommitAgain { group: String } => format!(
        "Some offsets of group {} are gone and still count until it commits there again",
        text::name(&group)
    );
    RestoreOffsets { is_one_reader: bool } => format!(
        "Restore {} offsets before you start it, or it may skip to the end",
        if is_one_reader { "its" } else { "a group's" }
    );
    AwaitFirstCommit { group: String } => format!(
        "The group {} has never committed, so it counts until it commits, or for offsets.retention.minutes after it \
         was last seen; deleting it does not help, because Kafka also drops such a group by itself",
        text::name(&group)
    );
    // The command names its partitions, because on one without a commit it would skip to the end.
    CommitWithoutEpoch { group: String, topic: String, partitions: Vec<i32> } => format!(
        "If there was no unclean election, stop the group and commit its offsets without an epoch: \
         `kafka-consumer-groups.sh --bootstrap-server HOST:PORT --group {} --topic {topic}:{} --reset-offsets \
         --to-current --execute`",
        text::shell_word(&group),
        Vec::from_iter(partitions.iter().map(i32::to_string)).join(",")
    );

    // Other settings.
    RaiseToMinAge { key: &'static str, min_age_ms: i64 } => format!(
        "Choose a {key} of at least {min_age_ms} ({}), or lower minAge; accepting the loss is not enough",
        show_duration_ms(min_age_ms)
    );
    AwaitMinAge => "Wait until they are that old, or lower minAge; accepting the loss is not enough";
    KeepCompacted => "To keep every key, leave cleanup.policy at compact alone, without trim";
    KeepRaise { settings: Vec<(String, String)> } => format!(
        "The raise stays for now; to keep it, write {} under spec.config",
        Vec::from_iter(settings.iter().map(|(key, value)| format!("`{key}: {}`", shown(key, value)))).join(" and ")
    );
    ChangePolicyFirst =>
        "Remove delete from cleanup.policy first, and change the limit in a later edit: a retention pass that is under \
         way can apply the new limit under the former policy";

    // The loss is accepted.
    AllowLoss => "Only an accepted loss applies it, as with spec.readers.onLoss: Allow";
    AcceptLossOnce { resource: &'static str, value: String, may_be_bound: bool, running: Option<String> } => format!(
        "To accept the loss once, annotate the {resource} with {ACCEPT_LOSS_ANNOTATION}=\"{value}\"{}{}",
        if may_be_bound { ", unless its KafkaCluster has spec.bindReaders" } else { "" },
        running.map_or_else(String::new, |group| {
            format!("; first stop group {}, or it may skip all that it has not read", text::name(&group))
        })
    );
    AcceptLossInFile { topic: String, change: String } => format!(
        "To accept the loss, add this to the file of --readers: - {{topics: [\"{topic}\"], acceptLoss: \"{change}\"}}"
    );
}

impl RemedyKind {
    /// The step of this kind, if it is one that offers higher limits.
    pub(crate) fn with_limits(self, is_one_reader: bool, limits: Option<String>) -> Option<Remedy> {
        Some(match self {
            Self::AwaitReader => Remedy::AwaitReader {
                is_one_reader,
                limits,
            },
            Self::RunStoppedReader => Remedy::RunStoppedReader {
                is_one_reader,
                limits,
            },
            Self::StartAbsentGroup => Remedy::StartAbsentGroup { limits },
            Self::CoverJob => Remedy::CoverJob { limits },
            Self::CoverDeclaredReader => Remedy::CoverDeclaredReader { limits },
            _ => return None,
        })
    }

    /// The steps that give something up, or are for later. Where a verdict has another step, only its whole message has
    /// these.
    pub const OTHER_WAYS_OUT: &[Self] = &[
        Self::RemoveIgnoredEntry,
        Self::IgnoreIdleReader,
        Self::ShortenMargin,
        Self::AcceptLossOnce,
        Self::AcceptLossInFile,
    ];
}

fn whom(is_one_reader: bool) -> &'static str {
    if is_one_reader { "it" } else { "them" }
}

fn or_choose(limits: Option<String>) -> String {
    limits.map_or_default(|limits| format!(", or choose {limits}"))
}
