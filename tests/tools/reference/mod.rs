//! The generated files are what the code gives. With `TIDEMARK_UPDATE=1` these tests write them.
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt::Write as _;

use kube::CustomResourceExt as _;
use serde_json::Value;
use tidemark_cli::help;
use tidemark_core::keys::{TOPIC_KEYS, TopicKey, spec_range};
use tidemark_core::reason::{Progress, Reason};
use tidemark_resource::crd;
use tidemark_resource::schema::units_of;
use tidemark_resource::topic::Topic;

use crate::support::peers;

mod control_api;

#[track_caller]
pub fn is_current(path: &str, text: &str) {
    if std::env::var_os("TIDEMARK_UPDATE").is_some() {
        std::fs::write(peers::source(path), text).unwrap();
    }
    let written = std::fs::read_to_string(peers::source(path)).unwrap();
    let difference = written.lines().zip(text.lines()).find(|(old, new)| old != new);
    assert!(
        written == text,
        "{path} is out of date; run this test with TIDEMARK_UPDATE=1: {difference:?}"
    );
}

#[track_caller]
fn page_is_current(name: &str, text: &str) {
    let text = format!("<!-- Generated from the code; .github/CONTRIBUTING.md has the command. -->\n{text}");
    is_current(&format!("docs/reference/{name}.md"), &text);
}

/// A line of a table. Outside of code, nothing in a cell becomes markup.
fn row(cells: &[&str]) -> String {
    let escaped = |(index, part): (usize, &str)| match index % 2 {
        0 => part.replace('<', "&lt;").replace('*', "\\*"),
        _ => part.to_owned(),
    };
    let cell = |text: &&str| {
        let parts: Vec<String> = text.split('`').enumerate().map(escaped).collect();
        parts.join("`").replace('|', "\\|").replace('\n', " ")
    };
    format!("| {} |\n", cells.iter().map(cell).collect::<Vec<_>>().join(" | "))
}

fn head(names: &[&str]) -> String {
    format!("\n{}{}|\n", row(names), "|---".repeat(names.len()))
}

/// `a`, `b`.
fn code<T: std::fmt::Display>(words: impl IntoIterator<Item = T>) -> String {
    let words: Vec<String> = words.into_iter().map(|word| format!("`{word}`")).collect();
    words.join(", ")
}

const COMMAND_LINE_INTRODUCTION: &str = "\
# Command line

`tidemark COMMAND --help` has examples. A flag overrides its environment variable. Every command takes these:
";

const ENGINE_PART: &str =
    "\n## Engine only\n\nIf your topics are on a Kafka cluster, you need nothing below.\n";

#[test]
fn command_line() {
    let mut cli = help::command::<tidemark_cli::Cli>().disable_help_subcommand(true);
    cli.build();
    let mut text = COMMAND_LINE_INTRODUCTION.to_owned();
    text += &table(flags(&cli, true).map(|(_, row)| row));
    // By row, the command that has it first.
    let mut described: BTreeMap<String, &str> = BTreeMap::new();
    let shown = cli.get_subcommands().filter(|command| !command.is_hide_set());
    let (engine, general): (Vec<_>, Vec<_>) = shown.partition(|command| command.get_name() == "engine");
    for command in general.into_iter().chain(engine) {
        let (name, about) = (command.get_name(), command.get_about().unwrap());
        let (mut own, mut shared) = (Vec::new(), BTreeMap::<&str, Vec<String>>::new());
        for (flag, row) in flags(command, false) {
            match *described.entry(row.clone()).or_insert(name) {
                first if first == name => own.push(row),
                first => shared.entry(first).or_default().push(flag),
            }
        }
        let level = if name == "engine" {
            text += ENGINE_PART;
            "###"
        } else {
            "##"
        };
        write!(
            text,
            "\n{level} tidemark {name}\n\n{about}.\n{}",
            table(own.into_iter())
        )
        .unwrap();
        if command.get_arguments().any(is_engine_only) {
            text += "\nWithout `--kafka`, it also takes the flags of [the engine](#tidemark-engine).\n";
        }
        if !shared.is_empty() {
            text.push('\n');
        }
        for (first, flags) in shared {
            let flags = code(flags);
            writeln!(text, "Like [`{first}`](#tidemark-{first}), it takes {flags}.").unwrap();
        }
        let after = command.get_after_help().unwrap().to_string();
        // Examples are indented.
        let notes: Vec<&str> = after
            .split("\n\n")
            .filter(|part| !part.contains("\n  "))
            .collect();
        if !notes.is_empty() {
            writeln!(text, "\n```text\n{}\n```", notes.join("\n\n")).unwrap();
        }
    }
    page_is_current("command-line", &text);
}

fn table(rows: impl Iterator<Item = String>) -> String {
    match rows.collect::<String>() {
        rows if rows.is_empty() => rows,
        rows => head(&["argument", "meaning", "default", "variable"]) + &rows,
    }
}

fn is_engine_only(flag: &clap::Arg) -> bool {
    flag.get_help_heading()
        .is_some_and(|heading| heading.starts_with(help::ENGINE_ONLY))
}

/// The name and the row of each flag, without those that the engine's part has.
fn flags(command: &clap::Command, global: bool) -> impl Iterator<Item = (String, String)> {
    let is_listed = move |flag: &&clap::Arg| {
        flag.is_global_set() == global
            && !flag.is_hide_set()
            && !is_engine_only(flag)
            && !["help", "version"].contains(&flag.get_id().as_str())
    };
    let line = |flag: &clap::Arg| {
        let names = flag
            .get_short()
            .map(|short| format!("-{short}"))
            .into_iter()
            .chain([flag.to_string()]);
        let mut help = flag.get_help().unwrap().to_string();
        let values = flag.get_possible_values();
        if !values.is_empty() {
            write!(help, ": {}", code(values.iter().map(|value| value.get_name()))).unwrap();
        }
        let default = code(flag.get_default_values().iter().map(|value| value.display()));
        row(&[
            &code(names),
            &help,
            &default,
            &code(flag.get_env().map(|name| name.display())),
        ])
    };
    let name = |flag: &clap::Arg| {
        flag.get_long()
            .map_or_else(|| flag.to_string(), |long| format!("--{long}"))
    };
    let listed = command.get_arguments().filter(is_listed);
    listed.map(move |flag| (name(flag), line(flag)))
}

const RESOURCES_INTRODUCTION: &str = "\
# Resources

`kubectl explain` prints the same, and also the fields inside those of `status`. The keys of `config` are the [topic settings](settings.md).
";

#[test]
fn resources() {
    let mut text = RESOURCES_INTRODUCTION.to_owned();
    let mut described = BTreeMap::new();
    let yaml = crd::yaml().unwrap();
    let mut documents = yaml.split("---\n");
    for definition in crd::definitions() {
        let file = format!("crds/{}.yaml", definition.metadata.name.as_ref().unwrap());
        is_current(&file, documents.next().unwrap());
        let (spec, version) = (&definition.spec, &definition.spec.versions[0]);
        writeln!(
            text,
            "\n## {}\n\n`apiVersion: {}/{}`",
            spec.names.kind, spec.group, version.name
        )
        .unwrap();
        text += &head(&["field", "type", "meaning"]);
        let schema = serde_json::to_value(&version.schema).unwrap();
        text += &fields(&spec.names.kind, "", &schema["openAPIV3Schema"], &mut described);
    }
    page_is_current("resources", &text);
}

/// The rows of a resource. `described` has the first place of each set of fields, so that a type is listed once.
fn fields(resource: &str, prefix: &str, schema: &Value, described: &mut BTreeMap<String, String>) -> String {
    let mut rows = String::new();
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let path = format!("{prefix}{name}");
        let mut kind = match field["enum"].as_array() {
            Some(values) => code(values.iter().filter_map(Value::as_str)),
            None if field["x-kubernetes-int-or-string"] == true => "integer or string".to_owned(),
            None => field["type"].as_str().unwrap_or("any").to_owned(),
        };
        if schema["required"]
            .as_array()
            .is_some_and(|names| names.contains(&name.as_str().into()))
        {
            kind += ", required";
        }
        let mut meaning = field["description"].as_str().unwrap_or_default().to_owned();
        let (inner, prefix) = match field.get("items") {
            Some(items) => (items, format!("{path}[].")),
            None => (field, format!("{path}.")),
        };
        let mut below = String::new();
        if inner["properties"].is_object() && name != "config" && !path.starts_with("status.") {
            match described.entry(inner["properties"].to_string()) {
                Entry::Occupied(first) => write!(meaning, " It has the fields of {}.", first.get()).unwrap(),
                Entry::Vacant(first) => {
                    first.insert(format!("a {resource}'s `{path}`"));
                    below = fields(resource, &prefix, inner, described);
                }
            }
        }
        rows += &(row(&[&code([&path]), &kind, &meaning]) + &below);
    }
    rows
}

const SETTINGS_INTRODUCTION: &str = "\
# Topic settings

The keys of `spec.config` and of `--default`. Times and sizes take [units](../how-to/topics.md#values). The defaults are those of the
engine. On an Apache Kafka cluster the brokers act on the settings of both tables, and have their own defaults.
";

#[test]
fn settings() {
    let mut text = SETTINGS_INTRODUCTION.to_owned();
    for (acted_on, title) in [
        (true, "Settings that the engine acts on"),
        (false, "Settings that it only validates and stores"),
    ] {
        write!(
            text,
            "\n## {title}\n{}",
            head(&["key", "default", "values", "meaning"])
        )
        .unwrap();
        for key in TOPIC_KEYS.iter().filter(|key| key.acted_on == acted_on) {
            let default = key
                .default
                .filter(|value| !value.is_empty())
                .map(|value| key.display(value));
            text += &row(&[&code([key.name]), &code(default), &values(key), key.doc]);
        }
    }
    page_is_current("settings", &text);
}

/// The values that a manifest may have, which for some keys are fewer than Kafka's.
fn values(key: &TopicKey) -> String {
    let kind = key.kind.name().to_lowercase();
    match key.name {
        "cleanup.policy" => "`delete`, `compact`, `compact,delete` or empty".to_owned(),
        "compression.gzip.level" => "int, -1 or 1 to 9".to_owned(),
        "remote.storage.enable" => code([false]),
        _ if !key.allowed.is_empty() => code(key.allowed),
        _ => match key.range().map(|_| spec_range(key)).or(key.min.zip(key.max)) {
            Some((min, i64::MAX)) => format!("{kind}, at least {min}"),
            Some((min, max)) => format!("{kind}, {min} to {max}"),
            None => kind,
        },
    }
}

/// The reasons that no Topic on a Kafka cluster gets.
const ENGINE_REASONS: [Reason; 14] = [
    Reason::AccessNotEnforced,
    Reason::Corrupt,
    Reason::DiskFull,
    Reason::EngineUnreachable,
    Reason::Fits,
    Reason::InUse,
    Reason::LockUnsupported,
    Reason::NewerRelease,
    Reason::PermissionDenied,
    Reason::ReadOnly,
    Reason::Recovering,
    Reason::StateMissing,
    Reason::Unauthenticated,
    Reason::WorstCaseExceedsVolume,
];

#[test]
fn reasons() {
    let introduction = "# Reasons\n\nEach condition has a reason, which is one word. `tidemark explain REASON` prints its page.\n";
    let mut text = String::new();
    for (heading, is_engine_only) in [(introduction, false), (ENGINE_PART, true)] {
        text += heading;
        text += &head(&["reason", "conditions", "a Topic that is not ready needs"]);
        for reason in Reason::ALL
            .iter()
            .filter(|reason| ENGINE_REASONS.contains(reason) == is_engine_only)
        {
            let needs = match reason.progress() {
                Progress::Settled => "",
                Progress::Reconciling => "time",
                Progress::Stalled => "your action, or a reader's",
            };
            let conditions = reason.page().split("\n\n").nth(1).unwrap();
            text += &row(&[&format!("[{reason}](../reasons/{reason}.md)"), conditions, needs]);
        }
    }
    page_is_current("reasons", &text);
}

/// A default that the engine refuses would stop it at an upgrade, so the chart refuses it first.
#[test]
fn defaults_of_the_chart() {
    const PATH: &str = "deploy/helm/tidemark/values.schema.json";
    const BEGIN: &str = "up to num.partitions.\",\n          \"properties\": {\n";
    let written = std::fs::read_to_string(peers::source(PATH)).unwrap();
    let mut text = written[..written.find(BEGIN).unwrap() + BEGIN.len()].to_owned();
    let topic = serde_json::to_value(&Topic::crd().spec.versions[0].schema).unwrap();
    // Only the engine has settings of partitions; `spec.config` also takes those of a Kafka cluster.
    let partitions = &topic["openAPIV3Schema"]["properties"]["spec"]["properties"]["partitionConfig"];
    let declared = &partitions["items"]["properties"]["config"]["properties"];
    for key in TOPIC_KEYS {
        let mut schema = declared[key.name].as_object().unwrap().clone();
        let is_number = schema.contains_key("x-kubernetes-validations");
        schema.retain(|name, _| ["type", "enum", "minimum", "maximum"].contains(&name.as_str()));
        if is_number {
            let units = units_of(key.unit).iter().map(|(unit, _)| format!("|{unit}"));
            schema.insert("type".into(), ["integer", "string"].into());
            schema.insert(
                "pattern".into(),
                format!("^(-[12]|(0|[1-9][0-9]*)({}))$", units.collect::<String>()).into(),
            );
        }
        writeln!(text, "            \"{}\": {},", key.name, Value::Object(schema)).unwrap();
    }
    text += &written[written.find("            \"num.partitions\"").unwrap()..];
    is_current(PATH, &text);
}

#[test]
fn kube_state_metrics_reads_fields_that_a_status_has() {
    let topic = serde_json::to_value(&Topic::crd().spec.versions[0].schema).unwrap();
    let fields = &topic["openAPIV3Schema"]["properties"]["status"]["properties"];
    let config = std::fs::read_to_string(peers::source("deploy/monitoring/kube-state-metrics.yaml")).unwrap();
    let read: Vec<&str> = config
        .split("[status, ")
        .skip(1)
        .flat_map(|rest| rest.split(']').next())
        .collect();
    assert!(
        !read.is_empty() && read.iter().all(|field| fields[field].is_object()),
        "{read:?}"
    );
}
