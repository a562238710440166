//! The rules by which the API server refuses a key of `config` that is not a topic setting.
//!
//! The API server drops a key that the schema does not name, and a limit that is dropped in silence is how
//! records get lost; a Kafka cluster can also have settings of its own. So `config` keeps unknown keys
//! (`x-kubernetes-preserve-unknown-fields`), and rules refuse them. A rule sees only the keys that the schema
//! names, and the number of all keys: the common mistakes are therefore properties, refused by name, and any
//! other key is found by counting.
//!
//! Each rule accepts what the stored object has, so that such a Topic can still get a status and be deleted.
//! The API server's own ratcheting does not cover the status before Kubernetes 1.33. Keys are looked up as
//! `[?'KEY']`, the one form that works both on `self` and on an optional `oldSelf`, whose field names are not
//! escaped.
use kube::core::{Message, Reason, Rule};
use tidemark_core::keys::{self, MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS, TOPIC_KEYS, WrongName};

/// Wrong on the engine, but topic settings of Apache Kafka 3.9 or of Redpanda.
const OF_OTHER_BROKERS: [&str; 4] = [
    "message.downconversion.enable",
    "message.format.version",
    MESSAGE_TIMESTAMP_DIFFERENCE_MAX_MS,
    "replication.factor",
];

/// The message for a key that is not among the [`mistakes`].
const UNKNOWN: &str = "has a key that is not a topic setting: `tidemark plan -f FILE` names it, and \
                       `kubectl explain topics.tidemark.dev.spec.config` lists the settings";

/// The mistakes that are refused by name, on the engine and on a Kafka cluster.
pub(super) fn mistakes() -> impl Iterator<Item = &'static WrongName> {
    let all = keys::wrong_names().iter();
    all.filter(|wrong| !OF_OTHER_BROKERS.contains(&wrong.name.as_str()))
}

/// For `spec.config`: it gains none of the [`mistakes`].
pub(super) fn of_topic() -> Vec<Rule> {
    let refuse = |WrongName { name, hint }: &WrongName| {
        let (new, old) = (has("dyn(self)", name), has("dyn(oldSelf.value())", name));
        forbidding(format!("!{new} || oldSelf.hasValue() && {old}"))
            .message(format!("is not a topic setting: {hint}").as_str())
            .field_path(format!("['{name}']"))
    };
    mistakes().map(refuse).collect()
}

/// For `spec`: the settings of a topic of the engine gain no other unknown key either.
pub(super) fn of_engine() -> Rule {
    let known: Vec<&str> = settings()
        .chain(mistakes().map(|wrong| wrong.name.as_str()))
        .collect();
    let stored = "oldSelf.hasValue() && has(oldSelf.value().config)";
    let rule = gains_none_but(&known, "self.config", stored, "oldSelf.value().config");
    forbidding(format!("has(self.clusterRef) || !has(self.config) || {rule}"))
        .message(UNKNOWN)
        .field_path(".config")
}

/// For the settings of a partition, which only the engine has: they gain no unknown key. It is one rule
/// because it runs for up to a thousand partitions; its message is computed only when it fails.
pub(super) fn of_partition() -> Rule {
    let known: Vec<&str> = settings().collect();
    let named = mistakes().map(|WrongName { name, hint }| {
        format!(
            "{} ? \"{name} is not a topic setting: {hint}\"",
            has("dyn(self)", name)
        )
    });
    let messages: Vec<String> = named.chain([format!("\"{UNKNOWN}\"")]).collect();
    forbidding(gains_none_but(
        &known,
        "self",
        "oldSelf.hasValue()",
        "oldSelf.value()",
    ))
    .message(Message::Expression(messages.join(" : ")))
}

fn settings<'a>() -> impl Iterator<Item = &'a str> {
    TOPIC_KEYS.iter().map(|key| key.name)
}

fn has(object: &str, key: &str) -> String {
    format!("{object}[?'{key}'].hasValue()")
}

/// The rule that `new` has no more keys besides the `known` ones than `old`, which is there if `stored`.
fn gains_none_but(known: &[&str], new: &str, stored: &str, old: &str) -> String {
    let present: Vec<String> = known
        .iter()
        .map(|key| format!("({} ? 1 : 0)", has("c", key)))
        .collect();
    let others = |object| format!("[dyn({object})].map(c, size(c) - {})", present.join(" - "));
    format!(
        "{}.all(n, n == 0 || {stored} && n <= {}[0])",
        others(new),
        others(old)
    )
}

fn forbidding(rule: String) -> Rule {
    Rule::new(rule)
        .reason(Reason::FieldValueForbidden)
        .optional_old_self(true)
}
