//! What a `kustomization.yaml` does to the manifests beside it, as far as that is known without rendering it.
use super::document::{self, Node};
use tidemark_core::text::shortened;

/// The names of its file.
pub const FILE_NAMES: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// Fields that change no Topic, or whose effect is followed.
const HARMLESS: [&str; 16] = [
    "apiVersion",
    "bases",
    "buildMetadata",
    "configMapGenerator",
    "configurations",
    "crds",
    "generatorOptions",
    "images",
    "kind",
    "metadata",
    "namespace",
    "openapi",
    "replicas",
    "resources",
    "secretGenerator",
    "sortOptions",
];

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Kustomization {
    /// Files, folders and URLs, as written.
    pub resources: Vec<String>,
    /// The namespace that it gives them.
    pub namespace: Option<String>,
    /// The first field that may change or add a Topic, with its line.
    pub transformation: Option<(String, usize)>,
}

impl Kustomization {
    /// `None` unless the text is one valid document.
    pub fn read(text: &str) -> Option<Self> {
        let documents = document::documents(text);
        let [Ok(node)] = documents.as_slice() else {
            return None;
        };
        if node.repeated().is_some() || node.fields().is_empty() {
            return None;
        }
        let listed = ["resources", "bases"]
            .into_iter()
            .filter_map(|field| node.at(&[field]));
        let transformation = node.fields().iter().find(|field| match field.name.as_str() {
            name if HARMLESS.contains(&name) || field.node.is_null() => false,
            "commonAnnotations" | "commonLabels" | "labels" => {
                let text = field.node.json().to_string();
                text.contains("strimzi.io/") || text.contains("tidemark.dev/")
            }
            "patches" | "patchesJson6902" => field.node.items().iter().any(may_patch_topics),
            _ => field.node.json().as_array().is_none_or(|items| !items.is_empty()),
        });
        Some(Self {
            resources: listed
                .flat_map(Node::items)
                .filter_map(Node::as_text)
                .map(str::to_owned)
                .collect(),
            namespace: node.text("namespace").map(str::to_owned),
            transformation: transformation.map(|field| (shortened(&field.name), field.line)),
        })
    }
}

fn may_patch_topics(patch: &Node) -> bool {
    match patch.at(&["target"]) {
        // The kind of a target is a regular expression.
        Some(target) => target.text("kind").is_none_or(|kind| {
            kind.is_empty()
                || kind.contains("Topic")
                || !kind.bytes().all(|byte| byte.is_ascii_alphanumeric())
        }),
        None => patch.text("patch").is_none_or(|text| text.contains("Topic")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_may_reach_a_topic_is_a_transformation() {
        for (more, transforms) in [
            (
                "namespace: shop\nlabels: [{pairs: {team: shop}}]\ncomponents: []",
                false,
            ),
            (
                "patches: [{target: {kind: Deployment}, path: a.yaml}, {patch: 'kind: Service'}]",
                false,
            ),
            ("patches: [{target: {kind: Kafka.*}, path: a.yaml}]", true),
            ("patches: [{target: {name: orders}, path: a.yaml}]", true),
            ("patches: [{path: a.yaml}]", true),
            (
                "commonAnnotations: {strimzi.io/pause-reconciliation: 'true'}",
                true,
            ),
            ("namePrefix: dev-", true),
            ("aFieldOfTheFuture: [1]", true),
        ] {
            let read = Kustomization::read(&format!("resources: [a.yaml]\n{more}\n")).unwrap();
            assert_eq!(read.transformation.is_some(), transforms, "{more}");
        }
    }
}
