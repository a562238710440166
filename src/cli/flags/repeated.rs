//! Commands of `tidemark apply` that repeat the flags of this one, as they are pasted into a shell.
use std::collections::{BTreeMap, BTreeSet};

use clap::ArgMatches;
use clap::parser::ValueSource;
use tidemark_core::keys;
use tidemark_core::settings::Overrides;
use tidemark_core::text::{self, flag_with};
use tidemark_resource::target::Target;

use super::given::from_other_flags;
use crate::flags::backend::without_user;

/// The value that removes an override.
pub const DEFAULT: &str = "default";
const OF_KAFKA: [&str; 3] = ["kafka", "command_config", "assume_apache_kafka"];
const OF_ENGINE: [&str; 3] = ["control", "control_token_file", "control_ca"];
const OF_READERS: [&str; 7] = [
    "readers_file",
    "ignore_group",
    "require_group",
    "commit_last_read",
    "headroom",
    "when_none",
    "ignore_published",
];

/// The flags that say where the topics are and who reads them, as shell words by their fields. Those of variables are
/// among them, because another shell may not have these. Flatten it before those flags.
#[derive(Debug, Default)]
pub(crate) struct RepeatedFlags(BTreeMap<&'static str, Vec<String>>);

impl RepeatedFlags {
    /// # Errors
    /// `--headroom` is a small number without a unit, which would be no watch at all.
    pub(crate) fn check_headroom(&self) -> anyhow::Result<()> {
        let given = self.0.get("headroom").and_then(|words| words.last());
        match given.and_then(|word| word.rsplit([' ', '=']).next()?.parse::<u32>().ok()) {
            Some(ms @ 1..1_000) => {
                anyhow::bail!("--headroom {ms} is {ms} milliseconds; give it a unit, as in {ms}s")
            }
            _ => Ok(()),
        }
    }

    /// The `apply` of these settings to these topics.
    pub fn command(&self, target: Target, topics: &[&str], settings: &[String]) -> String {
        let fields = if target == Target::Kafka {
            OF_KAFKA
        } else {
            OF_ENGINE
        };
        let given = |field: &&str| self.0.get(*field).cloned().unwrap_or_default();
        let words: Vec<String> = (fields.iter().flat_map(given))
            .chain(topics.iter().map(|topic| flag_with("topic", topic)))
            .chain(settings.iter().map(|setting| format!("--set {setting}")))
            .chain(OF_READERS.iter().flat_map(given))
            .collect();
        format!("tidemark apply {} --yes", words.join(" "))
    }
}

/// The values of `--set` that turn the overrides `from` into `to`, as shell words: `retention.ms=30d`.
pub(crate) fn assignments(target: Target, from: &Overrides, to: &Overrides) -> Vec<String> {
    let keys: BTreeSet<&String> = from.keys().chain(to.keys()).collect();
    let changed = keys.into_iter().filter(|key| from.get(*key) != to.get(*key));
    let assignment = |key: &String| {
        let value = to.get(key).map_or_else(
            || DEFAULT.to_owned(),
            |value| {
                let shown = keys::shown(key, value);
                let is_exact = target.setting(key, &shown).as_ref() == Ok(value);
                if is_exact { shown } else { value.clone() }
            },
        );
        format!("{}={}", text::shell_word(key), text::shell_word(&value))
    };
    changed.map(assignment).collect()
}

from_other_flags!(RepeatedFlags);

impl RepeatedFlags {
    fn read(matches: &ArgMatches) -> Self {
        let is_given = |field: &&str| {
            matches.ids().any(|id| id == field)
                && matches
                    .value_source(field)
                    .is_some_and(|source| source != ValueSource::DefaultValue)
        };
        let fields = OF_KAFKA.into_iter().chain(OF_ENGINE).chain(OF_READERS);
        let words = |field: &'static str| {
            let flag = field.replace("readers_file", "readers").replace('_', "-");
            let values = matches.get_raw(field).into_iter().flatten();
            let values = values
                .map(|value| value.to_string_lossy())
                .filter(|value| !value.is_empty());
            let words = values.filter_map(|value| match field {
                "assume_apache_kafka" | "ignore_published" => {
                    matches.get_flag(field).then(|| format!("--{flag}"))
                }
                // A URL can hold a password.
                "control" => Some(flag_with(&flag, &without_user(&value))),
                _ => Some(flag_with(&flag, &value)),
            });
            (field, words.collect())
        };
        Self(fields.filter(is_given).map(words).collect())
    }
}
