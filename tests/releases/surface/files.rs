//! The files of a checkout that users name. What they render to is in `tests/tools/releases.rs`.
use std::path::Path;

use serde_json::Value;

use crate::support::releases::{Build, Facts, leaves};

/// Folders of `deploy/` whose files no manifest or pipeline of a user names.
const INTERNAL: [&str; 3] = ["helm", "image", "release"];

/// A page of the reference.
pub fn reference(build: &Build, name: &str) -> String {
    std::fs::read_to_string(build.checkout.join("docs/reference").join(name)).unwrap()
}

pub fn deploy(build: &Build) -> Facts {
    let mut facts = Facts::new();
    for folder in ["crds", "deploy"] {
        paths(&build.checkout, folder, &mut facts);
    }
    let values = yaml(&build.checkout.join("deploy/helm/tidemark/values.yaml"));
    facts.extend(
        leaves("", &values)
            .iter()
            .map(|(path, value)| format!("chart value {path} = {value}")),
    );
    facts
}

fn paths(checkout: &Path, folder: &str, facts: &mut Facts) {
    for entry in std::fs::read_dir(checkout.join(folder)).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        let path = format!("{folder}/{name}");
        if name == "kustomization.yaml" {
            let kind = yaml(&checkout.join(&path))["kind"].take();
            facts.insert(format!("{folder} is a {}", kind.as_str().unwrap()));
        } else if checkout.join(&path).is_file() {
            facts.insert(format!("{path} is a file"));
        } else if !INTERNAL.contains(&name.as_str()) {
            paths(checkout, &path, facts);
        }
    }
}

fn yaml(file: &Path) -> Value {
    serde_saphyr::from_str(&std::fs::read_to_string(file).unwrap()).unwrap()
}
