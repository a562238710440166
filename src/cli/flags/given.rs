//! Which flags were typed on the command line, as opposed to set by a variable or a default.
//!
//! A variable often serves several commands, so only a typed flag is reported as having no effect, and a typed
//! flag wins over a variable that selects another mode.
use std::collections::BTreeSet;

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, Id};
use tidemark_core::text::flag_with;

use crate::output;

/// The flags on the command line, by the names of their fields. Flatten it as the first field: the parser
/// removes a flag from its matches when it fills that flag's field.
#[derive(Debug, Clone, Default)]
pub struct GivenFlags(BTreeSet<String>);

impl GivenFlags {
    fn read(matches: &ArgMatches) -> Self {
        let is_typed = |id: &&Id| matches.value_source(id.as_str()) == Some(ValueSource::CommandLine);
        Self(matches.ids().filter(is_typed).map(ToString::to_string).collect())
    }

    /// Whether the flag of this field was typed.
    pub fn has(&self, field: &str) -> bool {
        self.0.contains(field)
    }

    /// The typed flags of `T` as `--name`, without those of the fields in `except`.
    pub fn among<T: Args>(&self, except: &[&str]) -> Vec<String> {
        let command = T::augment_args(Command::new("flags"));
        let typed = command.get_arguments().filter(|flag| {
            let field = flag.get_id().as_str();
            self.has(field) && !except.contains(&field)
        });
        typed
            .filter_map(|flag| Some(format!("--{}", flag.get_long()?)))
            .collect()
    }

    /// Notes the typed flags of `T`, except some, as having no effect `when`: "with --kafka".
    pub(crate) fn note_ignored<T: Args>(&self, except: &[&str], when: &str) {
        note(&self.among::<T>(except), when);
    }

    /// Notes the typed flags of single fields, which have the fields' names, as having no effect `when`.
    pub(crate) fn note_ignored_fields(&self, fields: &[&str], when: &str) {
        let typed = fields.iter().filter(|field| self.has(field));
        let flags: Vec<String> = typed
            .map(|field| format!("--{}", field.replace('_', "-")))
            .collect();
        note(&flags, when);
    }
}

fn note(flags: &[String], when: &str) {
    match flags {
        [] => {}
        [flag] => output::note(&format!("{flag} has no effect {when}")),
        [others @ .., last] => {
            output::note(&format!("{} and {last} have no effect {when}", others.join(", ")))
        }
    }
}

/// Lets a type be flattened into a command, to which it adds no flag: its `read` gets the matches of the others.
macro_rules! from_other_flags {
    ($type:ty) => {
        impl clap::FromArgMatches for $type {
            fn from_arg_matches(matches: &clap::ArgMatches) -> Result<Self, clap::Error> {
                Ok(Self::read(matches))
            }

            fn update_from_arg_matches(&mut self, matches: &clap::ArgMatches) -> Result<(), clap::Error> {
                *self = Self::read(matches);
                Ok(())
            }
        }

        impl clap::Args for $type {
            fn augment_args(command: clap::Command) -> clap::Command {
                command
            }

            fn augment_args_for_update(command: clap::Command) -> clap::Command {
                command
            }
        }
    };
}
pub(super) use from_other_flags;

from_other_flags!(GivenFlags);
from_other_flags!(PlanWords);

/// The typed flags that `tidemark plan` needs to ask the same backend about the same readers, as shell words.
/// Flatten it before those flags, as [`GivenFlags`].
#[derive(Debug)]
pub struct PlanWords {
    pub words: String,
    /// The flags among `words` that are about readers.
    pub reader_words: String,
    /// All flags but those of the control API, which `run --kafka` serves itself.
    pub of_cluster: String,
}

impl PlanWords {
    fn read(matches: &ArgMatches) -> Self {
        const READER_FIELDS: [&str; 3] = ["ignore_group", "commit_last_read", "readers_file"];
        let ids = [
            "kafka",
            "command_config",
            "control",
            "control_token_file",
            "control_ca",
        ];
        let given = GivenFlags::read(matches);
        let (mut words, mut reader_words) = (Vec::new(), Vec::new());
        for id in ids.into_iter().chain(READER_FIELDS).filter(|id| given.has(id)) {
            for value in matches
                .get_raw(id)
                .into_iter()
                .flatten()
                .map(|value| value.to_string_lossy())
            {
                // A URL can hold a password.
                let value = if id == "control" && value.contains('@') {
                    "URL"
                } else {
                    &value
                };
                let flag = id.replace("readers_file", "readers").replace('_', "-");
                words.push(flag_with(&flag, value));
                if READER_FIELDS.contains(&id) {
                    reader_words.push(flag_with(&flag, value));
                }
            }
        }
        if given.has("ignore_published") {
            words.push("--ignore-published".to_owned());
            reader_words.push("--ignore-published".to_owned());
        }
        let of_cluster = words.iter().filter(|word| !word.starts_with("--control"));
        Self {
            words: words.join(" "),
            reader_words: reader_words.join(" "),
            of_cluster: Vec::from_iter(of_cluster.cloned()).join(" "),
        }
    }
}
