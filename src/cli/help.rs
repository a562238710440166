//! The help of the commands: `--help` has every flag under the heading of its mode, and `-h` fits a screen.
use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Command, Parser};

/// Flags by their long names.
type Flags = &'static [&'static str];

/// How the heading of flags begins that concern only Tidemark's own engine.
pub const ENGINE_ONLY: &str = "Engine only";

const KAFKA: Flags = &["kafka", "command-config"];
const CONTROL: Flags = &["control", "control-token-file", "control-ca"];
const ASKED: [(&str, Flags); 2] = [("Asking a Kafka cluster", KAFKA), ("Asking an engine", CONTROL)];
const CONTROL_API: (&str, Flags) = (
    "Control API",
    &[
        "control",
        "control-token-file",
        "control-plaintext",
        "create-control-token",
    ],
);
const READERS: (&str, Flags) = (
    "Readers",
    &[
        "readers",
        "ignore-group",
        "require-group",
        "commit-last-read",
        "headroom",
        "when-none",
    ],
);
const LISTENERS: Flags = &[
    "listen",
    "advertise",
    "listener",
    "auto-create-topics",
    "offsets-retention",
    "max-transaction-timeout",
];
const STORAGE: Flags = &[
    "check-interval",
    "default",
    "cleaner-backoff",
    "max-expanded-batch",
    "kafka-exact",
    "durability",
    "identity",
    "adopt-identity",
    "memory",
];
const AUTHENTICATION: Flags = &[
    "tls-client-ca",
    "tls-client-auth",
    "tls-principal",
    "users",
    "oauth-jwks",
    "oauth-jwks-ca",
    "oauth-jwks-token-file",
    "oauth-issuer",
    "oauth-audience",
    "oauth-principal-claim",
    "sasl-max-reauth",
];
const AUTHORIZATION: Flags = &["authorization", "super-user", "anonymous"];

/// The headings of a command, in their order. They follow those that its other flags name themselves.
fn headings(command: &str) -> &'static [(&'static str, Flags)] {
    match command {
        "run" => &[
            (
                "With a Kafka cluster",
                &["kafka", "command-config", "mode", "assume-apache-kafka"],
            ),
            CONTROL_API,
            ("Engine only, clients", LISTENERS),
            ("Engine only, authentication", AUTHENTICATION),
            ("Engine only, authorization", AUTHORIZATION),
            ("Engine only, storage", STORAGE),
        ],
        "engine" => &[("Clients", LISTENERS), ("Storage", STORAGE), CONTROL_API],
        "plan" => &[
            ("Without a manifest", &["topic", "set"]),
            READERS,
            ("Asking a Kafka cluster", KAFKA),
            ("Asking an engine", CONTROL),
            ("Reading an engine's data directory", &["data", "check-interval"]),
        ],
        "apply" => &[
            (
                "With manifests",
                &[
                    "file",
                    "recursive",
                    "base",
                    "selector",
                    "namespace",
                    "ignore-missing",
                    "strict-limits",
                    "load-restrictor",
                ],
            ),
            READERS,
            (
                "Changing a Kafka cluster",
                &["kafka", "command-config", "assume-apache-kafka"],
            ),
            ("Changing an engine", CONTROL),
        ],
        "topics" | "readers" | "import" | "console" => &ASKED,
        _ => &[],
    }
}

/// The flags that `-h` shows.
fn essential(command: &str) -> Flags {
    match command {
        "run" => &["topics", "data", "listen", "kafka", "mode"],
        "engine" => &["data", "listen", "control", "check-interval"],
        "operator" => &["control", "namespace", "all-namespaces", "selector"],
        "plan" => &["file", "topic", "set", "kafka", "verbose"],
        "apply" => &["file", "topic", "set", "kafka", "yes", "skip-blocked"],
        "topics" => &["kafka", "by", "sort", "outage", "all"],
        "readers" => &["kafka", "group", "below", "output"],
        "import" => &["kafka", "out", "cluster-ref"],
        "exporter" => &["kafka", "listen", "poll"],
        "console" => &["kafka", "control", "console", "port"],
        "inspect" => &["verify", "plan", "set", "output"],
        "status" | "events" => &["kind", "output", "watch", "control"],
        "withdraw" => &["topic", "resource", "unreadable", "kafka", "yes"],
        "demo" => &["console"],
        _ => &["control"],
    }
}

/// The command line of `T`, with its headings.
pub fn command<T: Parser>() -> Command {
    T::command().mut_subcommands(|command| {
        let headings = headings(command.get_name());
        headings.iter().fold(command, |command, (heading, flags)| {
            under(command, heading, flags)
        })
    })
}

/// Moves these flags to the end of the command, under a heading.
fn under(command: Command, heading: &'static str, flags: Flags) -> Command {
    let named = command.get_arguments().filter(|flag| is_among(flag, flags));
    let ids: Vec<clap::Id> = named.map(|flag| flag.get_id().clone()).collect();
    ids.iter().fold(command, |command, id| {
        command.mut_arg(id, |flag| flag.help_heading(heading))
    })
}

/// Parses the arguments. The error is the help, where they ask for it.
pub fn parse<T: Parser>(arguments: &[OsString]) -> Result<T, clap::Error> {
    let mut whole = command::<T>();
    match whole.try_get_matches_from_mut(arguments) {
        Ok(mut matches) => T::from_arg_matches_mut(&mut matches).map_err(|error| error.format(&mut whole)),
        Err(help) if help.kind() == ErrorKind::DisplayHelp && arguments.iter().any(|word| word == "-h") => {
            // The list of commands fills the screen without `help`.
            let is_of_help = arguments.iter().any(|word| word == "help");
            let summary = T::command().disable_help_subcommand(!is_of_help);
            let summary = summarised(summary).mut_subcommands(summarised);
            Err(summary.try_get_matches_from(arguments).err().unwrap_or(help))
        }
        Err(error) => Err(with_kafka_tip(error, arguments)),
    }
}

/// `status` and `events` lack the `--kafka` of most commands, and the parser would advise passing it as a topic's name.
fn with_kafka_tip(mut error: clap::Error, arguments: &[OsString]) -> clap::Error {
    let kafka = ContextValue::String("--kafka".to_owned());
    if error.get(ContextKind::InvalidArg) == Some(&kafka)
        && arguments.iter().any(|word| word == "status" || word == "events")
    {
        let tip = "this command asks Tidemark, not the brokers, so leave out --kafka";
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
}

fn summarised(command: Command) -> Command {
    let essential = essential(command.get_name());
    let summarised = command.mut_args(|flag| {
        let is_shown = flag.is_positional() || is_among(&flag, essential);
        flag.hide(!is_shown).hide_env(true).help_heading(None)
    });
    summarised.after_help("--help has all options, and examples.")
}

fn is_among(flag: &Arg, flags: Flags) -> bool {
    flag.get_long().is_some_and(|long| flags.contains(&long))
}
