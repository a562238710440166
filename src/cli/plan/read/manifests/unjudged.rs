//! What a file has beside the manifests of topics, as far as a change of it may cost records.
use std::path::Path;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use tidemark_core::text::shortened;
use tidemark_net::text::decode;
use tidemark_operator::source::directory::scan;
use tidemark_resource::cluster_manifest::ClusterManifest;
use tidemark_resource::manifest::document::{self, Node, Value, fingerprint};
use tidemark_resource::manifest::skipped::Subject;

use super::unchecked::{self, Relevance, SkippedManifest, THE_DOCUMENT, THE_FILE};
use crate::plan::read::containers::Container;
use crate::plan::read::defaults::StrimziKafka;
use crate::plan::read::kafka_clusters::WrittenCluster;
use crate::plan::read::limits::WrittenLimits;
use crate::plan::read::mentions::{self, Mention};

/// Documentation speaks of settings without setting them.
const DOCUMENTATION: [&str; 6] = ["adoc", "html", "md", "mdx", "rst", "svg"];
/// Characters of the hash that kustomize appends to the name of what it generates.
const HASH_LENGTH: usize = 10;

/// What is compared with the base, and not checked.
#[derive(Debug, Default)]
pub struct Unjudged {
    pub skipped: Vec<SkippedManifest>,
    pub containers: Vec<Container>,
    pub kafkas: Vec<StrimziKafka>,
    pub clusters: Vec<WrittenCluster>,
    pub limits: Vec<WrittenLimits>,
}

/// A file as messages name it, and as it is named on both sides of a change.
#[derive(Debug, Clone, Copy)]
pub struct FileNames<'a> {
    pub shown: &'a str,
    /// Its path within the one on the command line.
    pub within: &'a str,
}

impl Unjudged {
    /// Whether it has a Kafka or a KafkaCluster.
    pub(crate) fn has_cluster(&self) -> bool {
        !self.kafkas.is_empty() || !self.clusters.is_empty()
    }

    pub fn extend(&mut self, other: Self) {
        self.skipped.extend(other.skipped);
        self.containers.extend(other.containers);
        self.kafkas.extend(other.kafkas);
        self.clusters.extend(other.clusters);
        self.limits.extend(other.limits);
    }

    /// The note on a file that is skipped as a whole, and the limits in its text. `within` is its path within the one
    /// on the command line.
    pub(crate) fn search_skipped_file(
        skipped: SkippedManifest,
        path: &Path,
        within: &str,
        text: &str,
    ) -> Self {
        let limits = match skipped.relevance {
            _ if unchecked::is_of_terraform(path) => WrittenLimits::in_terraform(&skipped.file, within, text),
            // An output of Terraform sets nothing.
            Relevance::WithoutTerraformPlan => None,
            Relevance::IfChanged | Relevance::IfTopicsChange => {
                WrittenLimits::in_text(&skipped.file, within, text)
            }
        };
        Self {
            limits: Vec::from_iter(limits),
            skipped: vec![skipped],
            ..Self::default()
        }
    }

    /// Searches a file of YAML or JSON. What cannot be parsed as a manifest is searched as text.
    pub(crate) fn of_documents(file: FileNames<'_>, text: &str) -> Self {
        let documents = document::documents(text);
        let mut found = Self::default();
        if documents.iter().any(Result::is_err) && document::is_well_formed(text) {
            found = Self::of_text(file, text);
        }
        for document in documents.iter().flatten() {
            match document
                .at(&["items"])
                .filter(|_| document.field("kind").is_some())
            {
                Some(items) => items.items().iter().for_each(|item| found.add(file, item)),
                None => found.add(file, document),
            }
        }
        found
    }

    pub(crate) fn of_text(file: FileNames<'_>, text: &str) -> Self {
        let mut found = Self::default();
        found.note(file, &THE_FILE, file.within, mentions::in_text(file.within, text));
        found
            .limits
            .extend(WrittenLimits::in_text(file.shown, file.within, text));
        found
    }

    /// Searches a file that is no manifest by its name: a script, or properties.
    pub(crate) fn of_other(file: FileNames<'_>, path: &Path) -> Self {
        let extension = path.extension().unwrap_or_default();
        if DOCUMENTATION.iter().any(|known| extension == *known) || !scan::is_text(path) {
            return Self::default();
        }
        let text = scan::read(path).ok().flatten();
        Self::of_text(file, &text.unwrap_or_default())
    }

    fn add(&mut self, file: FileNames<'_>, resource: &Node) {
        self.containers.extend(Container::from_resource(resource));
        self.kafkas.extend(StrimziKafka::read(file.shown, resource));
        self.clusters
            .extend(ClusterManifest::read(resource).map(|manifest| WrittenCluster {
                file: file.shown.to_owned(),
                manifest,
            }));
        self.limits.extend(limits_of(file, resource));
        if let Some(deployer) = unchecked::deployer(file.shown, resource) {
            return self.skipped.push(deployer);
        }
        let Some(kind) = resource.text("kind") else {
            let found = mentions::in_document(file.within, resource);
            let subject = if resource.line > 1 { THE_DOCUMENT } else { THE_FILE };
            return self.note(file, &subject, file.within, found);
        };
        let version = resource.text("apiVersion").unwrap_or_default();
        // These have a verdict or a note of their own, or only describe settings.
        if kind.to_lowercase().contains("topic")
            || kind == "CustomResourceDefinition"
            || version.starts_with("tidemark.dev/")
            || (kind == "Kafka" && version.starts_with("kafka.strimzi.io/"))
        {
            return;
        }
        let subject = format!("{kind} {}", without_hash(kind, resource.metadata("name")));
        let names = format!("{version} {subject}");
        let found = match kind {
            "Secret" => mentions::in_document(&names, &decoded(resource)),
            _ => mentions::in_document(&names, resource),
        };
        let identity = format!("{subject} {}", resource.metadata("namespace"));
        self.note(
            file,
            &Subject::Named(shortened(subject.trim_end())),
            &identity,
            found,
        );
    }

    fn note(&mut self, file: FileNames<'_>, subject: &Subject, identity: &str, found: Vec<Mention>) {
        let identity = fingerprint(identity);
        self.skipped.extend(found.iter().map(|mention| {
            let fingerprint = fingerprint((identity, mention.fingerprint));
            SkippedManifest {
                is_about_defaults: mention.is_about_defaults(),
                ..SkippedManifest::new(
                    file.shown,
                    mention.line,
                    subject.clone(),
                    &mention.reason(),
                    fingerprint,
                )
            }
        }));
    }
}

/// The limits in a document, unless a plan can check them.
fn limits_of(file: FileNames<'_>, resource: &Node) -> Option<WrittenLimits> {
    let Some(kind) = resource.text("kind") else {
        return WrittenLimits::in_document(file.shown, file.within, resource);
    };
    let version = resource.text("apiVersion").unwrap_or_default();
    let is_of_strimzi = version.starts_with("kafka.strimzi.io/") && matches!(kind, "Kafka" | "KafkaTopic");
    if is_of_strimzi || version.starts_with("tidemark.dev/") || kind == "CustomResourceDefinition" {
        return None;
    }
    let (name, namespace) = (resource.metadata("name"), resource.metadata("namespace"));
    let group = version.split('/').next().unwrap_or_default();
    let names = format!("{group} {kind} {} {namespace}", without_hash(kind, name));
    match kind {
        "Secret" => WrittenLimits::in_document(file.shown, &names, &decoded(resource)),
        _ => WrittenLimits::in_document(file.shown, &names, resource),
    }
}

/// Any edit of a generated resource changes its hash.
fn without_hash<'a>(kind: &str, name: &'a str) -> &'a str {
    let is_hash = |hash: &str| hash.len() == HASH_LENGTH && !hash.contains(['a', 'e', 'i', 'o', 'u']);
    match name.rsplit_once('-') {
        Some((name, hash)) if matches!(kind, "ConfigMap" | "Secret") && is_hash(hash) => name,
        _ => name,
    }
}

/// A Secret with its `data` as text.
fn decoded(secret: &Node) -> Node {
    let mut secret = secret.clone();
    let Value::Map(fields) = &mut secret.value else {
        return secret;
    };
    for data in fields.iter_mut().filter(|field| field.name == "data") {
        let Value::Map(entries) = &mut data.node.value else {
            continue;
        };
        for entry in entries {
            if let Value::Scalar { text, .. } = &mut entry.node.value
                && let Ok(bytes) = BASE64_STANDARD.decode(text.replace(char::is_whitespace, ""))
            {
                *text = decode(&bytes).into_owned();
                entry.node.line = 0;
            }
        }
    }
    secret
}
