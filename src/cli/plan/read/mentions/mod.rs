//! Finds where a document that is not checked speaks of Kafka's retention, cleanup policy or segments.
//!
//! Each find has a fingerprint of its place and value, so that two versions can be compared. The value itself is
//! not kept: it may be a secret.
use tidemark_core::text::shortened;
use tidemark_resource::manifest::document::{Node, Value, fingerprint};
use tidemark_resource::manifest::skipped::CHECK_DEFAULTS;

use crate::plan::defaults::is_guarded_default;

use self::keys::{KeyContext, words};

pub(crate) mod keys;

/// The most mentions that are kept of one document; further ones count as a part of the last.
const MAX_MENTIONS: usize = 1_000;
/// Fields whose text is for people, or a copy of the resource.
const PROSE: [&str; 7] = [
    "description",
    "expr",
    "kubectl.kubernetes.io/last-applied-configuration",
    "message",
    "runbook",
    "summary",
    "title",
];
/// Programs that change topics, each with the words of which one makes it do so.
const TOOLS: [(&str, &[&str]); 8] = [
    ("confluent", &["topic delete", "topic update"]),
    // The module of Ansible.
    ("kafka_topic", &["state absent"]),
    (
        "kubectl",
        &[
            "delete kafkatopic",
            "delete KafkaTopic",
            "delete kt ",
            "delete topic",
        ],
    ),
    (
        "kafka-configs",
        &["--alter", "--add-config", "--delete-config", "$"],
    ),
    ("kafka-topics", &["--delete"]),
    ("kafka-delete-records", &[""]),
    ("kafkactl", &["delete topic", "alter topic", "delete records"]),
    ("rpk", &["topic delete", "topic alter-config", "topic trim"]),
];

/// The program by which a command deletes a topic or records.
pub(super) fn deleting_tool(command: &str) -> Option<&'static str> {
    let deletes = |how: &&str| match *how {
        "--delete-config" => false,
        how => (how.is_empty() || how.contains("delete") || how.contains("trim")) && command.contains(how),
    };
    let mut tools = TOOLS.iter();
    let (tool, _) = tools.find(|(tool, how)| command.contains(tool) && how.iter().any(deletes))?;
    Some(tool)
}

/// A key or a command that may decide what a topic keeps.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mention {
    /// 0 where it is not known.
    pub line: usize,
    /// The setting or the program, in our own words.
    pub name: &'static str,
    /// The key of a map as it is written.
    pub key: Option<String>,
    pub fingerprint: u64,
}

impl Mention {
    /// Whether its key is a default of brokers that a plan can check.
    pub fn is_about_defaults(&self) -> bool {
        let key = self.key.as_deref().unwrap_or(self.name);
        !self.is_tool() && is_guarded_default(&key.to_lowercase().replace('_', "."))
    }

    fn is_tool(&self) -> bool {
        TOOLS.iter().any(|(tool, _)| *tool == self.name)
    }

    /// Why its document is not checked, as a clause.
    pub fn reason(&self) -> String {
        if self.is_tool() {
            return format!("it runs {}, which can change or delete topics", self.name);
        }
        let key = self.key.as_deref().unwrap_or(self.name);
        let reason = format!("it has {key}, which may decide what a Kafka topic keeps");
        match self.is_about_defaults() {
            true => format!("{reason}; {CHECK_DEFAULTS}"),
            false => reason,
        }
    }
}

/// The mentions in a document. `names` has the names of its file, its kind and the document itself.
pub(crate) fn in_document(names: &str, document: &Node) -> Vec<Mention> {
    let mut text = String::new();
    flatten(document, &mut text);
    let mut search = MentionSearch::new(document.fingerprint());
    let place = Place::top(KeyContext::for_document(names, &text));
    search.node(document, &place, 0);
    search.tools(&text, document.line);
    search.found
}

/// The mentions in a script, a template or any other text.
pub fn in_text(names: &str, text: &str) -> Vec<Mention> {
    let code: Vec<&str> = code_lines(text).map(|(_, line)| line).collect();
    let code = code.join(" ");
    let mut search = MentionSearch::new(fingerprint(&code));
    search.text(text, 1, &Place::top(KeyContext::for_document(names, &code)), 0);
    search.tools(&code, 0);
    search.found
}

/// The lines that are no comments, counted from 0.
fn code_lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let lines = text.lines().map(str::trim);
    lines
        .enumerate()
        .filter(|(_, line)| !line.is_empty() && !line.starts_with('#') && !line.starts_with("//"))
}

pub(super) fn is_prose(name: &str, node: &Node) -> bool {
    PROSE.contains(&name) && node.as_text().is_some()
}

fn flatten(node: &Node, text: &mut String) {
    if let Value::Scalar { text: scalar, .. } = &node.value {
        code_lines(scalar).for_each(|(_, line)| text.extend([line, " "]));
    }
    for field in node.fields() {
        if !is_prose(&field.name, &field.node) {
            text.extend([field.name.as_str(), " "]);
            flatten(&field.node, text);
        }
    }
    node.items().iter().for_each(|item| flatten(item, text));
}

/// Terraform lists every attribute of a schema, also those that are not set.
fn is_unset(node: &Node) -> bool {
    match &node.value {
        Value::Scalar { text, .. } => text.is_empty() || node.is_null(),
        Value::List(items) => items.is_empty(),
        Value::Map(fields) => fields.is_empty(),
    }
}

/// Where a value stands in its document.
struct Place {
    context: KeyContext,
    /// A hash of the keys and names that lead to the value.
    path: u64,
    /// The words of the last two keys.
    above: [String; 2],
}

impl Place {
    fn top(context: KeyContext) -> Self {
        Self {
            context,
            path: 0,
            above: Default::default(),
        }
    }

    fn below(&self, context: KeyContext, key: &str) -> Self {
        let words = words(&shortened(key));
        Self {
            context: context.below(&words),
            path: fingerprint((self.path, key)),
            above: [self.above[1].clone(), words],
        }
    }
}

struct MentionSearch {
    /// The fingerprint of the document, which stands for a value that is set elsewhere in it.
    whole: u64,
    found: Vec<Mention>,
}

impl MentionSearch {
    fn new(whole: u64) -> Self {
        Self {
            whole,
            found: Vec::new(),
        }
    }

    fn add(&mut self, line: usize, name: &'static str, key: Option<&str>, fingerprint_of_it: u64) {
        if let Some(last) = self.found.get_mut(MAX_MENTIONS - 1) {
            last.fingerprint = fingerprint((last.fingerprint, fingerprint_of_it));
            return;
        }
        self.found.push(Mention {
            line,
            name,
            key: key.map(shortened),
            fingerprint: fingerprint_of_it,
        });
    }

    /// `beside` is the fingerprint of what may be the value of a key that this one is: the field `value` beside it,
    /// or the next argument. The nesting of a document is bounded, and so is this.
    fn node(&mut self, node: &Node, place: &Place, beside: u64) {
        match &node.value {
            Value::Scalar { text, .. } => self.text(text, node.line, place, beside),
            Value::List(items) => {
                for (index, item) in items.iter().enumerate() {
                    let name = item.text("name");
                    let inner = Place {
                        context: name.map_or(place.context, |name| place.context.below(&words(name))),
                        path: fingerprint((place.path, name.ok_or(index))),
                        above: Default::default(),
                    };
                    let next = items.get(index + 1).filter(|_| item.as_text().is_some());
                    self.node(item, &inner, next.map_or(0, Node::fingerprint));
                }
            }
            Value::Map(_) => self.map(node, place),
        }
    }

    fn map(&mut self, node: &Node, place: &Place) {
        let context = match node.field("partitions") {
            Some(_) => place.context.beside_partitions(),
            None => place.context,
        };
        let value = node.field("value").or(node.field("valueFrom"));
        // A variable of the environment, a parameter, or an operation of a JSON patch.
        if let Some((key, value)) = node.text("name").or(node.text("path")).zip(value)
            && let Some(name) = context.setting("", key).or_else(|| context.likeness(key))
        {
            let found = fingerprint((place.path, key, self.value(&value.node)));
            return self.add(value.line, name, None, found);
        }
        let beside = value.map_or(0, |value| value.node.fingerprint());
        let above = format!("{}{}", place.above[0].trim_end_matches('.'), place.above[1]);
        for field in node.fields() {
            if is_prose(&field.name, &field.node) || is_unset(&field.node) {
                continue;
            }
            let inner = place.below(context, &field.name);
            let name = context.setting(&above, &field.name);
            match name.or_else(|| context.likeness(&field.name)) {
                Some(name) => {
                    let found = fingerprint((inner.path, self.value(&field.node)));
                    self.add(field.line, name, Some(&field.name), found);
                }
                None => self.node(&field.node, &inner, beside),
            }
        }
    }

    fn value(&self, node: &Node) -> u64 {
        match &node.value {
            Value::Scalar { text, .. } if is_indirect(text) => self.whole,
            // Quotes around a number change nothing.
            Value::Scalar { text, .. } => fingerprint(text),
            _ => node.fingerprint(),
        }
    }

    fn text(&mut self, text: &str, first_line: usize, place: &Place, beside: u64) {
        let is_in_key = |character: char| character.is_ascii_alphanumeric() || "._-".contains(character);
        let mut lines = code_lines(text).peekable();
        let mut count = 0;
        while let Some((number, line)) = lines.next() {
            let mut rest = line;
            let mut of_line = None;
            while let Some(start) = rest.find(is_in_key) {
                let from_key = rest.split_at(start).1;
                let end = from_key.find(|character| !is_in_key(character));
                let (key, after) = from_key.split_at(end.unwrap_or(from_key.len()));
                rest = after;
                let value = after.trim_start_matches(['"', '\'', '\\', ' ']);
                let is_assigned = value.starts_with(['=', ':']);
                let name = place.context.setting("", key);
                let Some(name) = name.or_else(|| is_assigned.then(|| place.context.likeness(key))?) else {
                    continue;
                };
                let of_line = *of_line.get_or_insert_with(|| match is_indirect(line) {
                    true => self.whole,
                    false => fingerprint(line),
                });
                // Its value follows on the next line, or in the next argument.
                let is_open = value.trim_start_matches(['=', ':', ',', '\\', ' ']).is_empty();
                let next = is_open.then(|| (lines.peek().map(|(_, next)| *next), beside));
                let found = fingerprint((place.path, count, of_line, fingerprint(next)));
                count += 1;
                let line = if first_line == 0 { 0 } else { first_line + number };
                self.add(line, name, None, found);
            }
        }
    }

    /// Any change of what runs such a program counts: its arguments can come from anywhere in it.
    fn tools(&mut self, text: &str, line: usize) {
        let mut tools = TOOLS.iter();
        let runs =
            |(tool, how): &&(&str, &[&str])| text.contains(tool) && how.iter().any(|how| text.contains(how));
        if let Some((tool, _)) = tools.find(runs) {
            self.found.clear();
            self.add(line, tool, None, self.whole);
        }
    }
}

/// Whether a text takes a part from a variable or a template.
fn is_indirect(text: &str) -> bool {
    text.contains('$') || text.contains("{{")
}

#[cfg(test)]
mod tests {
    use tidemark_resource::manifest::document::documents;

    use super::*;

    /// Whether the 7 in a document becoming a 1 is found.
    fn is_found(names: &str, yaml: &str) -> bool {
        let [before, after] = [yaml.to_owned(), yaml.replace('7', "1")]
            .map(|yaml| in_document(names, documents(&yaml)[0].as_ref().unwrap()));
        before != after
    }

    #[test]
    fn a_setting_of_kafka_is_found_in_any_spelling() {
        for (names, yaml) in [
            (
                "",
                "spec: {readOnlyConfig: \"auto.create=false\\nlog.retention.hours=7\"}",
            ),
            ("", "spec: {config: {segment.ms: 7}}"),
            ("", "env: [{name: KAFKA_CFG_LOG_RETENTION_HOURS, value: '7'}]"),
            ("", "kafka: {log: {retention: {hours: 7}}}"),
            ("kafka/values.yaml", "logRetentionHours: 7"),
            ("", "retentionMs: 7"),
            ("", "topics: {logs: {retention: 7d}}"),
            ("", "orders: {partitions: 3, retentionDays: 7}"),
            ("", "topics: [{name: a7, partitions: 3}]"),
            ("", "{args: [create, --retention-ms, '7']}"),
            ("", "{run: 'set retention.ms=$MS', env: {MS: 7}}"),
            ("", "{args: [kafka-topics.sh, --delete, --topic, a7]}"),
            ("", "{run: kubectl -n kafka delete kafkatopic a7}"),
            ("", "{run: confluent kafka topic delete a7}"),
            ("", "{kafka_topic: {name: a7, state: absent}}"),
            ("", "[{op: replace, path: /spec/config/retention.ms, value: 7}]"),
        ] {
            assert!(is_found(names, yaml), "{yaml}");
        }
    }

    #[test]
    fn the_retention_of_anything_else_is_not() {
        for (names, yaml) in [
            ("", "loki: {limits: {retention_period: 7d}}"),
            (
                "",
                "{kafka: {replicas: 3}, prometheus: {retention: 7d, retentionBytes: 7}}",
            ),
            ("kafka/backup.yaml", "spec: {retentionPolicy: 7d}"),
            (
                "Deployment kafka-ui",
                "env: [{name: LOG_RETENTION_DAYS, value: '7'}]",
            ),
            ("", "{KAFKA_BROKERS: a, AUDIT_LOG_RETENTION_HOURS: 7}"),
            (
                "",
                "{annotations: {runbook: 'raise retention.ms of {{ $a }}'}, for: 7m}",
            ),
            ("CephCluster", "spec: {cleanupPolicy: {iterations: 7}}"),
            (
                "aws_cloudwatch_log_group",
                "{name: /msk/kafka, retention_in_days: 7}",
            ),
            (
                "",
                "pubsub: {topics: [{name: a, message_retention_duration: 7s}]}",
            ),
            ("", "annotations: {description: Raise retention.ms to 7 days}"),
            ("", "{config: {retention.ms: 5}, replicas: 7}"),
            (
                "",
                "properties: \"# log.retention.hours=7\\nretention.ms=5\\nthreads=7\"",
            ),
        ] {
            assert!(!is_found(names, yaml), "{yaml}");
        }
    }
}
