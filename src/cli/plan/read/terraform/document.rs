//! The document that `terraform show -json PLAN` and `tofu show -json PLAN` print.
//!
//! It holds secrets in clear text, so no error here quotes it, and none passes on a message of the parser.
use std::collections::{BTreeMap, HashMap};

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::Value;
use serde_json::error::Category;
use serde_json::value::RawValue;
use tidemark_core::text;
use tidemark_resource::manifest::document::Node;

use super::error::{DocumentError, JsonFlaw};
use crate::plan::read::mentions;

/// The largest plan that is read, bytes. A topic takes about 1.5 KiB.
pub(crate) const MAX_BYTES: u64 = 256 << 20;
/// The most JSON that is parsed of one resource, bytes.
pub(crate) const MAX_RESOURCE_BYTES: usize = 4 << 20;
/// The longest address of a resource, bytes.
const MAX_ADDRESS: usize = 4_096;
/// The command that makes the document and checks it.
pub(crate) const COMMAND: &str =
    "tofu plan -out plan.bin && tofu show -json plan.bin | tidemark plan --kafka HOST:PORT -f -";

/// A saved plan is a ZIP archive.
const ARCHIVE: &str = "PK\u{3}\u{4}";

/// Whether a text begins as something that Terraform prints or saves: a plan, or what is mistaken for one.
pub(crate) fn is_output(text: &str) -> bool {
    let text = text.trim_start();
    if text.starts_with(ARCHIVE) {
        return text.contains("tfplan");
    }
    let Some(fields) = text
        .strip_prefix('[')
        .map_or(text, str::trim_start)
        .strip_prefix('{')
    else {
        // A wrapper has printed its own lines first.
        return text.contains("\n{\"format_version\":");
    };
    let is_first = |key: &&str| fields.trim_start().starts_with(&format!("\"{key}\""));
    let has = |key: &&str| fields.contains(&format!("\"{key}\""));
    !["apiVersion", "kind", "metadata", "items", "spec", "data"]
        .iter()
        .any(is_first)
        && ["format_version", "terraform_version", "provider_config", "@level"]
            .iter()
            .any(has)
}

/// Whether a text has a plan somewhere, in whatever shape. `deploy/ci/plan` looks for the same words.
pub(crate) fn has_plan(text: &str) -> bool {
    text.contains("format_version")
        && ["resource_changes", "planned_values", "terraform_version"]
            .iter()
            .any(|field| text.contains(field))
}

#[derive(Debug, Deserialize)]
pub struct PlanDocument<'a> {
    format_version: Option<String>,
    planned_values: Option<IgnoredAny>,
    #[serde(borrow)]
    resource_changes: Option<Vec<ResourceChange<'a>>>,
    /// Changes that a later plan will have.
    #[serde(default)]
    pub deferred_changes: Vec<IgnoredAny>,
    #[serde(default)]
    errored: bool,
    #[serde(default)]
    configuration: TerraformConfiguration,
}

#[derive(Debug, Deserialize)]
pub struct ResourceChange<'a> {
    pub address: String,
    mode: String,
    #[serde(rename = "type")]
    pub kind: String,
    #[serde(default)]
    provider_name: String,
    #[serde(borrow)]
    pub change: ObjectChange<'a>,
}

/// Values stay unparsed: most resources are no topics.
#[derive(Debug, Deserialize)]
pub struct ObjectChange<'a> {
    pub actions: Vec<String>,
    #[serde(borrow)]
    pub before: Option<&'a RawValue>,
    #[serde(borrow)]
    pub after: Option<&'a RawValue>,
    /// `after` with `true` for each value that is known only after the apply.
    #[serde(borrow)]
    pub after_unknown: Option<&'a RawValue>,
    /// `before` and `after` with `true` for each value that is marked as sensitive.
    #[serde(borrow)]
    pub before_sensitive: Option<&'a RawValue>,
    #[serde(borrow)]
    pub after_sensitive: Option<&'a RawValue>,
}

impl ResourceChange<'_> {
    /// Bytes of its values.
    pub fn size(&self) -> usize {
        let change = &self.change;
        let parts = [
            change.before,
            change.after,
            change.after_unknown,
            change.before_sensitive,
            change.after_sensitive,
        ];
        parts.into_iter().flatten().map(|raw| raw.get().len()).sum()
    }

    /// Whether any of its values may be marked as sensitive.
    pub(crate) fn is_sensitive(&self) -> bool {
        let marks = [self.change.before_sensitive, self.change.after_sensitive];
        marks.into_iter().flatten().any(|raw| raw.get().contains("true"))
    }
}

/// A value of a change; null if it is absent or cannot be parsed.
pub(super) fn parsed(raw: Option<&RawValue>) -> Value {
    raw.and_then(|raw| serde_json::from_str(raw.get()).ok())
        .unwrap_or_default()
}

/// Whether some part of `after_unknown` or of the marks of sensitive values is set.
pub(crate) fn has_true(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(has_true),
        Value::Object(fields) => fields.values().any(has_true),
        other => other.as_bool() == Some(true),
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct TerraformConfiguration {
    provider_config: BTreeMap<String, ProviderConfig>,
    root_module: ModuleConfig,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct ProviderConfig {
    full_name: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct ModuleConfig {
    resources: Vec<ResourceConfig>,
    module_calls: BTreeMap<String, ModuleCall>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct ModuleCall {
    module: ModuleConfig,
}

#[derive(Debug, Deserialize)]
struct ResourceConfig {
    address: String,
    provider_config_key: Option<String>,
    provisioners: Option<Box<RawValue>>,
}

impl<'a> PlanDocument<'a> {
    /// Gives each plan of a text to `take`: Terragrunt prints one a line, and `jq --slurp` makes a list of them.
    ///
    /// # Errors
    /// What the text is instead of plans, and what to do.
    pub(crate) fn read_each(text: &'a str, mut take: impl FnMut(Self)) -> Result<(), DocumentError> {
        if text.trim().is_empty() {
            return Err(DocumentError::Empty);
        }
        if text.starts_with(ARCHIVE) {
            return Err(DocumentError::SavedPlan);
        }
        if text.trim_start().starts_with("{\"@") {
            return Err(DocumentError::Log);
        }
        if text
            .trim_start()
            .strip_prefix('[')
            .is_some_and(|items| items.trim_start().starts_with('{'))
        {
            let plans: Vec<&RawValue> =
                serde_json::from_str(text).map_err(|error| malformed(text, &error))?;
            return plans
                .into_iter()
                .try_for_each(|plan| Self::read_lines(plan.get(), &mut take));
        }
        Self::read_lines(text, &mut take)
    }

    fn read_lines(text: &'a str, take: &mut impl FnMut(Self)) -> Result<(), DocumentError> {
        if !text.trim_start().starts_with('{') {
            return Err(DocumentError::Wrapped);
        }
        for (index, document) in serde_json::Deserializer::from_str(text)
            .into_iter::<Self>()
            .enumerate()
        {
            let document = document.map_err(|error| malformed(text, &error))?;
            document.validate().map_err(|why| match index {
                0 => why,
                _ => DocumentError::Later {
                    number: index + 1,
                    why: Box::new(why),
                },
            })?;
            take(document);
        }
        Ok(())
    }

    fn validate(&self) -> Result<(), DocumentError> {
        if self.planned_values.is_none() && self.resource_changes.is_none() {
            return Err(DocumentError::State);
        }
        let major = self
            .format_version
            .as_deref()
            .and_then(|version| version.split('.').next());
        if !matches!(major, Some("0" | "1")) {
            return Err(DocumentError::UnknownVersion);
        }
        if self.errored {
            return Err(DocumentError::Failed);
        }
        if self.changes().any(|change| change.address.len() > MAX_ADDRESS) {
            return Err(DocumentError::LongAddress {
                most_bytes: MAX_ADDRESS,
            });
        }
        Ok(())
    }

    /// The changes of resources; a data source changes nothing.
    pub fn changes(&self) -> impl Iterator<Item = &ResourceChange<'a>> {
        let changes = self.resource_changes.iter().flatten();
        changes.filter(|change| change.mode != "data")
    }

    pub(crate) fn configuration(&self) -> ConfigurationIndex<'_> {
        let mut by_provider: HashMap<&str, Vec<&str>> = HashMap::new();
        for (key, provider) in &self.configuration.provider_config {
            by_provider
                .entry(provider.full_name.as_str())
                .or_default()
                .push(key.as_str());
        }
        ConfigurationIndex {
            root: ModuleIndex::new(&self.configuration.root_module),
            by_provider,
        }
    }
}

fn malformed(text: &str, error: &serde_json::Error) -> DocumentError {
    let line = text
        .lines()
        .nth(error.line().saturating_sub(1))
        .unwrap_or_default();
    let at = line
        .as_bytes()
        .get(error.column().saturating_sub(1)..)
        .unwrap_or_default();
    let flaw = match error.classify() {
        Category::Eof => JsonFlaw::Truncated,
        Category::Data => JsonFlaw::Shape,
        _ if at.starts_with("\u{a0}".as_bytes()) => JsonFlaw::NoBreakSpace,
        Category::Syntax | Category::Io => JsonFlaw::Syntax,
    };
    DocumentError::Malformed {
        flaw,
        line: error.line(),
        column: error.column(),
    }
}

/// What the configuration says of a resource.
#[derive(Debug, Clone, Default)]
pub struct ResourceFacts {
    /// Which configuration of a provider applies it: `kafka`, `kafka.staging`. `None` for a resource that has left
    /// the configuration, if its provider has several.
    pub provider: Option<String>,
    /// Why a command that runs with its creation or deletion may cost records, as a clause.
    pub provisioner: Option<String>,
}

/// A tree, so that the name of a module is not copied for each of its resources.
#[derive(Debug)]
struct ModuleIndex<'a> {
    resources: HashMap<&'a str, ResourceFacts>,
    modules: HashMap<&'a str, Self>,
}

impl<'a> ModuleIndex<'a> {
    /// The parser bounds the nesting.
    fn new(module: &'a ModuleConfig) -> Self {
        let facts = |resource: &ResourceConfig| {
            let raw = resource
                .provisioners
                .as_ref()
                .filter(|raw| raw.get().len() <= MAX_RESOURCE_BYTES);
            let provisioners = raw.and_then(|raw| serde_json::from_str::<Value>(raw.get()).ok());
            let found = provisioners.and_then(|all| mentions::in_document("", &Node::from_json(&all)).pop());
            ResourceFacts {
                provider: resource.provider_config_key.as_deref().map(text::name),
                provisioner: found.map(|mention| format!("in a provisioner, {}", mention.reason())),
            }
        };
        let (resources, calls) = (module.resources.iter(), module.module_calls.iter());
        Self {
            resources: resources.map(|one| (one.address.as_str(), facts(one))).collect(),
            modules: calls
                .map(|(name, call)| (name.as_str(), Self::new(&call.module)))
                .collect(),
        }
    }

    /// By an address without instance keys.
    fn find(&self, address: &str) -> Option<&ResourceFacts> {
        match address
            .strip_prefix("module.")
            .and_then(|rest| rest.split_once('.'))
        {
            Some((name, rest)) => self.modules.get(name)?.find(rest),
            None => self.resources.get(address),
        }
    }
}

#[derive(Debug)]
pub struct ConfigurationIndex<'a> {
    root: ModuleIndex<'a>,
    by_provider: HashMap<&'a str, Vec<&'a str>>,
}

impl ConfigurationIndex<'_> {
    pub fn facts(&self, change: &ResourceChange<'_>) -> ResourceFacts {
        let found = self.root.find(&without_instance_keys(&change.address));
        let mut facts = found.cloned().unwrap_or_default();
        if facts.provider.is_none() {
            let keys = self.by_provider.get(change.provider_name.as_str());
            facts.provider = match keys.map(Vec::as_slice) {
                None => change.provider_name.rsplit('/').next().map(text::name),
                Some([only]) => Some(text::name(only)),
                Some(_) => None,
            };
        }
        facts
    }
}

/// `module.a.kafka_topic.b` for `module.a["x]"].kafka_topic.b[0]`.
fn without_instance_keys(address: &str) -> String {
    let mut plain = String::new();
    let mut is_in_key = false;
    let mut is_quoted = false;
    let mut characters = address.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' if is_quoted => _ = characters.next(),
            '"' => is_quoted = !is_quoted,
            '[' | ']' if !is_quoted => is_in_key = character == '[',
            _ if !is_in_key => plain.push(character),
            _ => {}
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_instance_key_may_hold_any_text() {
        let address = r#"module.a["x\"].y["].kafka_topic.b[0]"#;
        assert_eq!(without_instance_keys(address), "module.a.kafka_topic.b");
    }
}
