//! What a file in a tree of manifests means, by its name and its place as well as its text.
use std::path::Path;

use tidemark_core::text;
use tidemark_resource::manifest::contents::{self, ManifestEntry, Meaning, ReadOptions};
use tidemark_resource::manifest::kustomization::{self, Kustomization};
use tidemark_resource::manifest::skipped::{self, Mentions, Skipped, SkippedKind, Subject};

use super::scan;

/// Documentation shows manifests without declaring them.
const DOCUMENTATION: [&str; 5] = ["adoc", "html", "md", "mdx", "rst"];

/// The entries of a manifest with this text.
pub fn entries(path: &Path, text: &str, options: ReadOptions<'_>) -> Vec<ManifestEntry> {
    if is_kustomization(path)
        && let Some(kustomization) = Kustomization::read(text)
    {
        return vec![ManifestEntry::of_file(
            text,
            Meaning::Kustomization(kustomization),
        )];
    }
    if let Some(chart) = chart_of_template(path, text) {
        let chart = text::escaped(&chart.to_string_lossy());
        let skipped = Skipped {
            subject: Subject::The("file"),
            reason: format!("it is a template of the Helm chart {chart}"),
            mentions: if skipped::has_topic(text) {
                Mentions::Any
            } else {
                Mentions::none()
            },
            kind: SkippedKind::Other,
        };
        return vec![ManifestEntry::of_file(text, Meaning::Skipped(skipped))];
    }
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let configures_chart = name == "Chart.yaml" || name.starts_with("values");
    if configures_chart && !skipped::has_topic(text) && path.with_file_name("Chart.yaml").is_file() {
        return vec![ManifestEntry::of_file(text, Meaning::Unrelated)];
    }
    contents::read(text, options)
}

fn is_kustomization(path: &Path) -> bool {
    path.file_name()
        .is_some_and(|name| kustomization::FILE_NAMES.iter().any(|known| name == *known))
}

/// The folder of the Helm chart of which the file is a template. One without `{{` is a manifest as it is.
pub fn chart_of_template<'a>(path: &'a Path, text: &str) -> Option<&'a Path> {
    if !skipped::is_template(text) {
        return None;
    }
    let templates = path.ancestors().filter(|folder| folder.ends_with("templates"));
    let chart = templates
        .filter_map(Path::parent)
        .find(|chart| chart.join("Chart.yaml").is_file())?;
    Some(if chart.as_os_str().is_empty() {
        Path::new(".")
    } else {
        chart
    })
}

/// The entry for a file that is no manifest by its name, if it looks like one inside: `orders.yaml.bak`.
pub fn unread(path: &Path) -> Option<ManifestEntry> {
    if path
        .extension()
        .is_some_and(|extension| DOCUMENTATION.iter().any(|known| extension == *known))
        || !scan::is_text(path)
    {
        return None;
    }
    let text = scan::read(path).ok()??;
    if is_kustomization(path) {
        return Some(ManifestEntry::of_file(
            &text,
            Meaning::Kustomization(Kustomization::read(&text)?),
        ));
    }
    let reason = "only files that end in .yaml, .yml or .json and do not begin with a dot are read";
    (text.contains("metadata") && skipped::has_topic(&text)).then(|| skipped::file(&text, reason))
}
