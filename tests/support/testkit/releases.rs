//! The records in `tests/releases/`: what the docs show, a fact a line, and what each release stored.
//!
//! The code that compares this build with the records also writes them, when `tests/releases/record` points
//! it at the binary and the checkout of a release.
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use kafka_protocol::messages::{DeleteGroupsRequest, GroupId};
use regex::Regex;
use serde_json::Value;
use tidemark_core::telemetry::clock::{Clock as _, SystemClock};
use tidemark_kafka_client::{Connector, KafkaClient};
use tidemark_protocol::client::{Client, ClientRecord};

use super::many_topics::{commit_all, create_topics, produce};
use super::peers::{checkout, source};
use super::process::Start;
use super::temp::TempDir;

/// Statements that a build has to make.
pub type Facts = BTreeSet<String>;

/// Fields whose values programs branch on. Of all others only the type is a fact.
pub const DISCRIMINANTS: [&str; 6] = ["apiVersion", "code", "kind", "reason", "type", "verdict"];

/// The file of `--readers` in a recorded directory.
pub const RULES_FILE: &str = "readers.yaml";

/// What a release itself found in a recorded directory.
const FACTS_FILE: &str = "facts.txt";

/// The time at which a directory was recorded, in ms since 1970.
pub const CLOCK_FILE: &str = "clock";

/// The groups and partitions of a topic that has too many positions to store each by itself.
pub const WIDE_GROUPS: usize = 41;
pub const WIDE_PARTITIONS: i32 = 25;

/// A binary, and the checkout that it was built from.
#[derive(Debug, Clone)]
pub struct Build {
    pub binary: PathBuf,
    pub checkout: PathBuf,
}

impl Build {
    /// The one under test.
    pub fn current() -> Self {
        Self {
            binary: super::tidemark::binary().into(),
            checkout: checkout().to_owned(),
        }
    }

    /// `tidemark ARGS`, without colours and without a console on its default port.
    pub fn tidemark<A: Into<OsString>>(&self, args: impl IntoIterator<Item = A>) -> Start {
        Start::new("tidemark", &self.binary)
            .env("NO_COLOR", "1")
            .env("TIDEMARK_CONSOLE", "off")
            .args(args)
    }
}

/// The release that is being recorded, and the folder of its records.
pub fn recording() -> Option<(Build, PathBuf)> {
    let variable = |name| std::env::var_os(name).map(PathBuf::from);
    let build = Build {
        binary: variable("RECORD_BINARY")?,
        checkout: variable("RECORD_CHECKOUT")?,
    };
    Some((build, variable("RECORD_INTO")?))
}

/// The file of this name of each release that has one; there is at least one.
#[track_caller]
pub fn records(name: &str) -> Vec<PathBuf> {
    let releases = fs::read_dir(source("tests/releases")).expect("a folder of the source tree");
    let files = releases.map(|release| release.expect("an entry").path().join(name));
    let mut files: Vec<PathBuf> = files.filter(|file| file.exists()).collect();
    assert!(!files.is_empty(), "no release has a record {name}");
    files.sort();
    files
}

/// Fails unless this build has every fact in the file `name` of `tests/releases/documented`. While a release is
/// being recorded, writes that file instead.
#[track_caller]
pub fn hold(name: &str, facts_of: impl FnOnce(&Build) -> Facts) {
    let record = source("tests/releases/documented").join(name);
    if let Some((build, _)) = recording() {
        return write_facts(&record, &facts_of(&build));
    }
    assert_holds(&record, &record, &facts_of(&Build::current()));
}

/// Fails unless this build finds all that the release found in `archive`, which is unpacked in `home`.
#[track_caller]
pub fn assert_finds(archive: &Path, home: &Path, facts: &Facts) {
    assert_holds(archive, &home.join(FACTS_FILE), facts);
}

/// The same without the recorded lines that are `left_out`.
#[track_caller]
pub fn assert_finds_but(archive: &Path, home: &Path, facts: &Facts, left_out: fn(&str) -> bool) {
    let recorded = fs::read_to_string(home.join(FACTS_FILE)).expect("a record");
    let kept = recorded.lines().filter(|line| !left_out(line));
    write_facts(&home.join(FACTS_FILE), &kept.map(str::to_owned).collect());
    assert_finds(archive, home, facts);
}

/// Adds what the release has found in a directory to its archive.
#[track_caller]
pub fn add_facts(archive: &Path, facts: &Facts) {
    let home = TempDir::new("archive");
    unpack(archive, home.path());
    write_facts(&home.join(FACTS_FILE), facts);
    pack(home.path(), archive);
}

#[track_caller]
fn write_facts(record: &Path, facts: &Facts) {
    assert!(!facts.is_empty(), "nothing to record in {}", record.display());
    let lines: String = facts.iter().flat_map(|fact| [fact, "\n"]).collect();
    fs::write(record, lines).expect("a file of the source tree");
}

/// Fails unless each line of `record` is among the facts.
#[track_caller]
fn assert_holds(origin: &Path, record: &Path, facts: &Facts) {
    let recorded = fs::read_to_string(record).expect("a record");
    let broken = broken(&recorded, facts);
    assert!(
        broken.is_empty(),
        "this build breaks {}:\n{}",
        origin.display(),
        broken.join("\n")
    );
}

/// The recorded lines that do not hold, each with the new facts that differ from it in the last word only.
pub fn broken(recorded: &str, facts: &Facts) -> Vec<String> {
    let recorded: BTreeSet<&str> = recorded.lines().collect();
    let subject = |fact: &str| fact.rsplit_once(' ').map(|(subject, _)| subject.to_owned());
    let mut lines = Vec::new();
    for gone in recorded.iter().filter(|fact| !facts.contains(**fact)) {
        let mut successors = facts
            .iter()
            .filter(|fact| subject(fact) == subject(gone))
            .peekable();
        if successors.peek().is_some() && successors.all(|fact| accepts_as_much(fact, gone)) {
            continue;
        }
        lines.push(format!("- {gone}"));
        let added = facts.iter().filter(|fact| !recorded.contains(fact.as_str()));
        let instead = added.filter(|fact| subject(fact) == subject(gone));
        lines.extend(instead.map(|fact| format!("+ {fact}")));
    }
    lines
}

/// Whether a fact on the bounds or the required fields of a schema accepts all that the recorded one does.
fn accepts_as_much(fact: &str, recorded: &str) -> bool {
    fn listed<'a>(fact: &'a str, kind: &str) -> Option<Vec<&'a str>> {
        let list = fact.rsplit_once(kind)?.1.strip_suffix(']')?;
        Some(list.split(',').filter(|item| !item.is_empty()).collect())
    }
    let is_no_tighter = |now: &str, before: &str| {
        let ((name, now), (name_before, before)) = (now.split_once('=')?, before.split_once('=')?);
        let (now, before): (f64, f64) = (now.parse().ok()?, before.parse().ok()?);
        let is_wider =
            (name.starts_with("min") && now <= before) || (name.starts_with("max") && now >= before);
        Some(name == name_before && is_wider)
    };
    [" bounds [", " requires ["].into_iter().any(|kind| {
        listed(fact, kind)
            .zip(listed(recorded, kind))
            .is_some_and(|(now, before)| {
                let is_implied = |now: &&str| {
                    before
                        .iter()
                        .any(|before| before == now || is_no_tighter(now, before) == Some(true))
                };
                now.iter().all(is_implied)
            })
    })
}

/// Each scalar and each empty list or object in a document, with its path after `prefix`.
pub fn leaves<'a>(prefix: &str, value: &'a Value) -> Vec<(String, &'a Value)> {
    match value {
        Value::Object(fields) if !fields.is_empty() => fields
            .iter()
            .flat_map(|(name, field)| leaves(&format!("{prefix}.{name}"), field))
            .collect(),
        Value::Array(items) if !items.is_empty() => items
            .iter()
            .enumerate()
            .flat_map(|(index, item)| leaves(&format!("{prefix}[{index}]"), item))
            .collect(),
        _ => vec![(prefix.to_owned(), value)],
    }
}

/// `PATH = VALUE` for each leaf of a document.
pub fn values(prefix: &str, value: &Value) -> Facts {
    let leaves = leaves(prefix, value).into_iter();
    leaves.map(|(path, leaf)| format!("{path} = {leaf}")).collect()
}

/// The type at each path of a document, with `[]` for every item of a list.
pub fn shape(subject: &str, document: &Value) -> Facts {
    let index = Regex::new(r"\[\d+\]").expect("a pattern");
    let fact = |(path, leaf): (String, &Value)| {
        let path = index.replace_all(&path, "[]");
        let is_discriminant = DISCRIMINANTS.contains(&path.rsplit('.').next()?);
        let kind = match leaf {
            Value::String(_) if is_discriminant => return Some(format!("{subject}: {path} = {leaf}")),
            Value::String(_) => "string",
            Value::Number(_) => "number",
            Value::Bool(_) => "boolean",
            Value::Null | Value::Array(_) | Value::Object(_) => return None,
        };
        Some(format!("{subject}: {path} is a {kind}"))
    };
    leaves("", document).into_iter().filter_map(fact).collect()
}

/// The documents of a YAML stream, without the empty ones.
#[track_caller]
pub fn documents(yaml: &str) -> Vec<Value> {
    let parse = |text: &str| serde_saphyr::from_str::<Value>(text).expect("YAML");
    yaml.split("\n---\n")
        .map(parse)
        .filter(Value::is_object)
        .collect()
}

/// Whether a recorded directory has rules, `minAge` and a pending deletion, as those from 0.4.0 on do.
pub fn has_lifetimes(home: &Path) -> bool {
    home.join(RULES_FILE).exists()
}

/// Whether a recorded directory of `run --kafka` has positions that are stored as bounds, as those from 0.5.0 on do.
pub fn has_bounds(home: &Path) -> bool {
    home.join("topics/wide.yaml").exists()
}

/// Whether a recorded directory has readers that are gone, as those from 0.6.0 on do.
pub fn has_gone_readers(home: &Path) -> bool {
    home.join("topics/expired.yaml").exists()
}

/// Lets the group `monthly` commit the offset 1 of a topic on Kafka with one partition.
pub async fn commit_as_monthly(bootstrap: &str, topic: &str) {
    let client = KafkaClient::new(Connector::new([bootstrap]));
    commit_all(&client, "monthly", &[topic.to_owned()], 1, 1).await;
}

/// Deletes that group. While no Tidemark runs, this looks like the expiry of its offsets.
pub async fn delete_monthly(bootstrap: &str) {
    let request = DeleteGroupsRequest::default().with_groups_names(vec![GroupId("monthly".into())]);
    let mut client = Client::connect(bootstrap, "admin").await.expect("a broker");
    let response = client.call(1, &request).await.expect("a response");
    assert_eq!(response.results[0].error_code, 0);
}

/// Creates a topic on Kafka with [`WIDE_PARTITIONS`], each with ten records that are two days old. The first
/// `groups` of `worker-0`, `worker-1` and so on have read three to five of them.
pub async fn create_wide(bootstrap: &str, name: &str, groups: usize) {
    let (client, names) = (KafkaClient::new(Connector::new([bootstrap])), [name.to_owned()]);
    create_topics(bootstrap, &names, WIDE_PARTITIONS).await;
    let records = vec![ClientRecord::new(SystemClock::new().wall_ms() - 48 * 3_600_000, "unread"); 10];
    let partitions = (0..WIDE_PARTITIONS).map(|partition| (name, partition));
    produce(&client, partitions.collect(), &records).await;
    for (group, offset) in (0..groups).zip((3..=5).cycle()) {
        commit_all(
            &client,
            &format!("worker-{group}"),
            &names,
            WIDE_PARTITIONS,
            offset,
        )
        .await;
    }
}

/// Writes `data`, `topics`, and the rules, the clock and the facts of `home` to a `.tar.zst`, with the times of the files.
#[track_caller]
pub fn pack(home: &Path, archive: &Path) {
    let write = || {
        let mut tar = tar::Builder::new(zstd::Encoder::new(File::create(archive)?, 19)?);
        for folder in ["data", "topics"] {
            tar.append_dir_all(folder, home.join(folder))?;
        }
        for file in [RULES_FILE, CLOCK_FILE, FACTS_FILE] {
            if home.join(file).exists() {
                tar.append_path_with_name(home.join(file), file)?;
            }
        }
        tar.into_inner()?.finish()
    };
    write().unwrap_or_else(|e| panic!("cannot write {}: {e}", archive.display()));
}

#[track_caller]
pub fn unpack(archive: &Path, home: &Path) {
    let read = || tar::Archive::new(zstd::Decoder::new(File::open(archive)?)?).unpack(home);
    read().unwrap_or_else(|e| panic!("cannot unpack {}: {e}", archive.display()));
}

/// The file with the Topics and KafkaClusters that a release stored, as compressed JSON.
pub const RESOURCES: &str = "resources.json.zst";

#[track_caller]
pub fn read_resources(file: &Path) -> String {
    let read = || std::io::read_to_string(zstd::Decoder::new(File::open(file)?)?);
    read().unwrap_or_else(|e| panic!("cannot read {}: {e}", file.display()))
}

#[track_caller]
pub fn write_resources(file: &Path, resources: &Value) {
    let text = format!("{resources:#}\n");
    let write = || zstd::stream::copy_encode(text.as_bytes(), File::create(file)?, 19);
    write().unwrap_or_else(|e| panic!("cannot write {}: {e}", file.display()));
}

/// The types, labels and buckets on a page of metrics, by the names that queries use.
pub fn metrics(page: &str) -> Facts {
    let label = Regex::new(r#"(\w+)="((?:[^"\\]|\\.)*)""#).expect("a pattern");
    let (mut facts, mut kind) = (Facts::new(), "");
    for line in page.lines() {
        if let Some(family) = line.strip_prefix("# TYPE ") {
            // OpenMetrics has a type for what is a gauge in the text format, and spells bounds otherwise.
            kind = match family.rsplit(' ').next().unwrap_or_default() {
                "info" => "gauge",
                kind => kind,
            };
        } else if let Some((name, rest)) = line.split_once(['{', ' ']).filter(|(name, _)| *name != "#") {
            facts.insert(format!("{name} is a {kind}"));
            facts.extend(label.captures_iter(rest).map(|found| match &found[1] {
                "le" => format!("{name} has bucket {}", found[2].parse::<f64>().expect("a bound")),
                label => format!("{name} has label {label}"),
            }));
        }
    }
    facts
}

const LAST_RELEASE: &str = "00abdb22";

/// The source tree of the last release, with its binary in `bin`. It is kept in `folder` for the next run.
pub fn build_last_release(folder: &Path) -> PathBuf {
    let tree = folder.join(LAST_RELEASE);
    let lines = format!(
        "mkdir -p \"$0/bin\" && git archive {LAST_RELEASE} | tar -x -C \"$0\" && cd \"$0\" && \
         cargo build --locked --bin tidemark --target-dir built && mv built/debug/tidemark bin/ && rm -r built"
    );
    if !tree.join("bin/tidemark").exists() {
        let mut build = std::process::Command::new("bash");
        build
            .args(["-euo", "pipefail", "-c", &lines])
            .arg(&tree)
            .current_dir(crate::peers::checkout());
        assert!(build.status().expect("bash").success(), "{lines}");
    }
    tree
}
