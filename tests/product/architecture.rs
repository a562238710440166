//! The rules of the source tree that Cargo does not hold.
use std::fs;
use std::path::{Path, PathBuf};

use tidemark_core::reason::Reason;

/// The same words with another meaning: outcomes of verdicts, a condition type, a phrase of HTTP and a reason
/// of the Kubernetes API.
const NOT_A_REASON: [(&str, &str); 5] = [
    ("core/contract/verdict.rs", "Applied"),
    ("core/contract/verdict.rs", "Clamped"),
    ("operator/resource/conditions.rs", "Paused"),
    ("core/contract/problem.rs", "Conflict"),
    ("operator/source/writes.rs", "Conflict"),
];

/// Lines that a source or test file may have at most.
const LONGEST_FILE: usize = 600;

fn rust_files(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let entries =
        fs::read_dir(directory).unwrap_or_else(|error| panic!("read {}: {error}", directory.display()));
    for entry in entries {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(rust_files(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
    files
}

fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

/// Source files below `src` with their text, without tests.
fn shipped() -> Vec<(String, String)> {
    let root = root().join("src");
    let name = |file: &Path| file.strip_prefix(&root).unwrap().display().to_string();
    let sources = rust_files(&root).into_iter().map(|file| {
        let source = fs::read_to_string(&file).unwrap();
        let code = source.split("#[cfg(test)]\nmod tests {").next().unwrap();
        (name(&file), code.to_owned())
    });
    let is_test = |name: &str| {
        ["tests.rs", "/tests/", "testkit/", "simulation/"]
            .iter()
            .any(|part| name.contains(part))
    };
    sources.filter(|(name, _)| !is_test(name)).collect()
}

#[test]
fn the_operator_reaches_kafka_only_in_its_backend() {
    let allowed = [
        "operator/backend/kafka/",
        "operator/source/kafka_clusters/",
        "operator/strimzi/live_topics.rs",
    ];
    let below_the_trait =
        regex::Regex::new(r"(?m)^[^/\n]*\btidemark_(kafka|kafka_client|log|protocol)::").unwrap();
    // The check of a format version and the permissions serve every file of a data directory.
    let of_every_file = regex::Regex::new(r"tidemark_log::(store::format|fs::private)").unwrap();
    let reaches = |code: &str| below_the_trait.is_match(&of_every_file.replace_all(code, ""));
    let mut files = shipped();
    files.retain(|(file, code)| file.starts_with("operator/") && reaches(code));
    assert!(!files.is_empty(), "the backend was not found");
    for (file, _) in files {
        let is_allowed = allowed.iter().any(|folder| file.starts_with(folder));
        assert!(is_allowed, "{file} reaches past the storage trait");
    }
}

/// `fsync` itself does not reach the disk on macOS; `File::sync_all` does.
#[test]
fn only_the_platform_knows_the_system() {
    let calls = r#"(?m)^[^/\n]*(?:"/proc/|"/sys/|target_os = "linux"|\blibc::|\bf(?:data)?sync\()"#;
    let calls = regex::Regex::new(calls).unwrap();
    let mut files = shipped();
    files.retain(|(file, code)| !file.starts_with("platform/") && calls.is_match(code));
    let names: Vec<&String> = files.iter().map(|(file, _)| file).collect();
    assert!(names.is_empty(), "these belong in src/platform: {names:?}");
}

#[test]
fn no_component_uses_the_whole_engine() {
    let wiring = ["lib.rs", "start.rs", "wiring.rs", "stop.rs"];
    let unrelated = regex::Regex::new(r"(?m)^\s*//.*|\b(?:Table|base64|StorageKind)::Engine\b").unwrap();
    let engine = regex::Regex::new(r"\bEngine\b").unwrap();
    let mut found = Vec::new();
    for (file, code) in shipped() {
        let is_component = file
            .strip_prefix("engine/")
            .is_some_and(|name| !wiring.contains(&name));
        if is_component && engine.is_match(&unrelated.replace_all(&code, "")) {
            found.push(file);
        }
    }
    assert!(found.is_empty(), "these use `Engine`: {found:?}");
}

#[test]
fn a_reason_is_written_only_in_its_enum() {
    let mut found = Vec::new();
    for (file, code) in shipped() {
        for reason in Reason::ALL {
            let reason = reason.as_str();
            let allowed = |(place, word): &(&str, &str)| file.starts_with(place) && *word == reason;
            if code.contains(&format!("\"{reason}\"")) && !NOT_A_REASON.iter().any(allowed) {
                found.push(format!("{file}: \"{reason}\""));
            }
        }
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn no_file_outgrows_its_reader() {
    let mut long = Vec::new();
    for directory in ["src", "tests"] {
        for file in rust_files(&root().join(directory)) {
            let lines = fs::read_to_string(&file).unwrap().lines().count();
            // A release's paths are recorded by a program.
            if lines > LONGEST_FILE {
                long.push(format!("{lines} lines: {}", file.display()));
            }
        }
    }
    assert!(long.is_empty(), "{}", long.join("\n"));
}

#[test]
fn the_top_level_holds_what_was_agreed() {
    let agreed = [
        "Cargo.toml",
        "Cargo.lock",
        "LICENSE",
        "README.md",
        "benches",
        "crds",
        "deploy",
        "docs",
        "fuzz",
        "src",
        "tests",
    ];
    let made_by_use = ["target", "data", "topics"];
    for entry in fs::read_dir(root()).unwrap() {
        let name = entry.unwrap().file_name().to_string_lossy().into_owned();
        let known =
            name.starts_with('.') || agreed.contains(&name.as_str()) || made_by_use.contains(&name.as_str());
        assert!(known, "{name} is not among what the top level holds");
    }
}
