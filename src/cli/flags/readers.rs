//! Flags that say which readers count.
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use tidemark_core::contract::{IgnoredReader, ReadersPolicy, WhenNone};
use tidemark_core::names::matches;
use tidemark_core::text;
use tidemark_core::units;
use tidemark_kafka::register::{Register, RegisterUse};

use crate::output::note;

/// Consumer groups that do not count as readers.
#[derive(Debug, Clone, Default, Args)]
pub struct IgnoredGroups {
    /// Leave out consumer groups of this name, in which * stands for any characters; repeatable
    #[arg(long, value_name = "PATTERN", value_parser = NonEmptyStringValueParser::new())]
    ignore_group: Vec<String>,
}

impl IgnoredGroups {
    /// The patterns as `spec.readers.ignored` has them.
    pub fn ignored(&self) -> Vec<IgnoredReader> {
        let ignored = |pattern: &String| IgnoredReader {
            group: pattern.clone(),
            reason: "--ignore-group".to_owned(),
        };
        self.ignore_group.iter().map(ignored).collect()
    }

    /// The default policy, with these groups left out.
    pub fn policy(&self) -> ReadersPolicy {
        ReadersPolicy {
            ignored: self.ignored(),
            ..ReadersPolicy::default()
        }
    }

    /// Names each pattern that matches none of these readers, because it may be misspelt.
    pub(crate) fn note_unmatched<'a>(&self, readers: impl Iterator<Item = &'a str> + Clone) {
        for pattern in &self.ignore_group {
            if !readers.clone().any(|name| matches(pattern, name)) {
                note(&format!(
                    "--ignore-group {} leaves out no reader of these topics",
                    text::shell_word(pattern)
                ));
            }
        }
    }

    /// Whether a group is left out.
    pub fn matches(&self, group: &str) -> bool {
        let mut patterns = self.ignore_group.iter();
        patterns.any(|pattern| matches(pattern, group))
    }
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum WithoutReaders {
    /// The lowering applies
    Allow,
    /// The change is blocked
    Refuse,
}

/// The fields of `spec.readers` that a plan takes as flags.
#[derive(Debug, Clone, Default, Args)]
pub struct ReaderFlags {
    #[command(flatten)]
    pub ignored: IgnoredGroups,
    /// A consumer group that must have a position on every partition with data; repeatable
    #[arg(long, value_name = "GROUP", value_parser = NonEmptyStringValueParser::new())]
    require_group: Vec<String>,
    /// Groups that commit the last record they have read, not the next one; * stands for any characters;
    /// repeatable
    #[arg(long, value_name = "PATTERN", value_parser = NonEmptyStringValueParser::new())]
    commit_last_read: Vec<String>,
    /// How long unread records must survive after the change, unless the manifest sets readers.headroom; without either, 23 hours for a stopped reader
    #[arg(long, value_name = "DURATION", value_parser = headroom_ms)]
    headroom: Option<i64>,
    /// Whether retention may be lowered when no reader is known, unless the manifest sets readers.whenNone;
    /// allow on an engine and refuse on a Kafka cluster when left out
    #[arg(long, value_enum, ignore_case = true, value_name = "POLICY")]
    when_none: Option<WithoutReaders>,
    #[command(flatten)]
    pub published: PublishedFlag,
}

/// Whether the register of a Kafka cluster counts.
#[derive(Debug, Clone, Copy, Default, Args)]
pub struct PublishedFlag {
    /// With --kafka: leave out who manages a topic, its minAge and its readers, as managers have published them
    #[arg(long)]
    ignore_published: bool,
}

impl PublishedFlag {
    /// How the register is read by a process that would otherwise read it in the `usual` way.
    pub fn instead_of(self, usual: RegisterUse) -> RegisterUse {
        if self.ignore_published {
            RegisterUse::Overridden
        } else {
            usual
        }
    }

    /// The register of a command.
    pub fn register(self) -> Register {
        Register::new(self.instead_of(RegisterUse::Command))
    }
}

fn headroom_ms(text: &str) -> anyhow::Result<i64> {
    let ms = units::parse_duration_ms(text)?;
    anyhow::ensure!(ms >= 0, "a duration that is not negative, such as 10m");
    Ok(ms)
}

impl ReaderFlags {
    /// Whether no field is given.
    pub fn is_empty(&self) -> bool {
        self.ignored.ignore_group.is_empty()
            && self.require_group.is_empty()
            && self.commit_last_read.is_empty()
            && self.headroom.is_none()
            && self.when_none.is_none()
    }

    /// `policy` with the groups added, and with the single values replaced by those that are given.
    pub fn over(&self, mut policy: ReadersPolicy) -> ReadersPolicy {
        policy.ignored.extend(self.ignored.ignored());
        policy.commit_last_read.extend_from_slice(&self.commit_last_read);
        for group in &self.require_group {
            if !policy.required.contains(group) {
                policy.required.push(group.clone());
            }
        }
        policy.headroom_ms = self.headroom.or(policy.headroom_ms);
        policy.when_none = self.when_none().unwrap_or(policy.when_none);
        policy
    }

    /// The value of `--when-none`.
    pub(crate) fn when_none(&self) -> Option<WhenNone> {
        self.when_none.map(|policy| match policy {
            WithoutReaders::Allow => WhenNone::Allow,
            WithoutReaders::Refuse => WhenNone::Refuse,
        })
    }
}
