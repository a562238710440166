//! The rules of the source tree that Cargo does not hold.
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use regex::Regex;
use tidemark_core::reason::Reason;

/// The same words with another meaning: outcomes of verdicts, a condition type, a phrase of HTTP and a reason
/// of the Kubernetes API.
const NOT_A_REASON: [(&str, &str); 5] = [
    ("core/contract/verdict.rs", "Applied"),
    ("core/contract/verdict.rs", "Clamped"),
    ("resource/conditions.rs", "Paused"),
    ("core/contract/problem.rs", "Conflict"),
    ("operator/api_server/writes.rs", "Conflict"),
];

/// Lines that a source or test file may have at most.
const LONGEST_FILE: usize = 1_000;

/// The crates whose top-level modules may use each other in a cycle.
const MAY_HAVE_CYCLES: [&str; 3] = ["broker", "log", "resource"];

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
    let is_test = |name: &str| ["tests.rs", "/tests/"].iter().any(|part| name.contains(part));
    sources.filter(|(name, _)| !is_test(name)).collect()
}

#[test]
fn the_operator_reaches_kafka_only_in_its_backend() {
    let allowed = [
        "operator/backend/kafka/",
        "operator/cluster/",
        "operator/strimzi/live_topics.rs",
    ];
    let below_the_trait = Regex::new(r"(?m)^[^/\n]*\btidemark_(kafka|kafka_client|log|protocol)::").unwrap();
    // The check of a format version and the permissions serve every file of a data directory.
    let of_every_file = Regex::new(r"tidemark_log::(store::format|fs::private)").unwrap();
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
    let calls = Regex::new(calls).unwrap();
    let mut files = shipped();
    files.retain(|(file, code)| !file.starts_with("platform/") && calls.is_match(code));
    let names: Vec<&String> = files.iter().map(|(file, _)| file).collect();
    assert!(names.is_empty(), "these belong in src/platform: {names:?}");
}

#[test]
fn no_component_uses_the_whole_engine() {
    let wiring = ["lib.rs", "start.rs", "wiring.rs", "stop.rs"];
    let unrelated = Regex::new(r"(?m)^\s*//.*|\b(?:Table|base64|StorageKind)::Engine\b").unwrap();
    let engine = Regex::new(r"\bEngine\b").unwrap();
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

/// `cli/plan/mod.rs` is `cli/plan`, and `cli/lib.rs` is `cli`.
fn module_of(file: &str) -> &str {
    let ends = ["/mod.rs", "/lib.rs", ".rs"];
    ends.iter().find_map(|end| file.strip_suffix(end)).unwrap()
}

/// The code of each module of the product, without comments and without the modules that only tests compile.
fn modules() -> BTreeMap<String, String> {
    let comment = Regex::new(r"(?m)^\s*//.*").unwrap();
    let test_module = Regex::new(r"#\[cfg\(test\)\]\n(?:pub\S* )?mod (\w+);").unwrap();
    let mut modules = BTreeMap::new();
    let mut of_tests = Vec::new();
    for (file, code) in shipped() {
        let module = module_of(&file);
        for found in test_module.captures_iter(&code) {
            of_tests.push(format!("{module}/{}", &found[1]));
        }
        modules.insert(module.to_owned(), comment.replace_all(&code, "").into_owned());
    }
    modules.retain(|module, _| !of_tests.iter().any(|test| Path::new(module).starts_with(test)));
    modules
}

/// The first segment of the path that `text` begins with, or of each path in the group that it begins with.
fn first_segments(text: &str) -> Vec<&str> {
    fn segment(path: &str) -> &str {
        let mut words = path
            .trim_start()
            .split(|c: char| !c.is_alphanumeric() && c != '_');
        words.next().unwrap()
    }
    let mut segments = vec![segment(text)];
    let mut depth = 0;
    for (at, character) in text.char_indices() {
        depth += i32::from(character == '{') - i32::from(character == '}');
        if depth <= 0 {
            break;
        }
        if depth == 1 && matches!(character, '{' | ',') {
            segments.push(segment(&text[at + 1..]));
        }
    }
    segments
}

/// For each top-level module of a crate, the others that it uses, each with a module in which it does.
type Arrows<'a> = BTreeMap<&'a str, BTreeMap<&'a str, &'a str>>;

fn arrows_of<'a>(krate: &str, modules: &'a BTreeMap<String, String>) -> Arrows<'a> {
    let inside = |module: &'a str| module.strip_prefix(krate)?.strip_prefix('/');
    let top = |module: &'a str| module.split('/').next().unwrap();
    let tops = modules.keys().filter_map(|module| inside(module)).map(top);
    let mut homes: BTreeMap<&str, &str> = tops.map(|name| (name, name)).collect();
    // A name that the crate's root imports belongs to the module that it comes from.
    let import = Regex::new(r"(?m)^(?:pub\S* )?use (?:self::|crate::)?(\w+)::([^;]+);").unwrap();
    let last_segment = Regex::new(r"(\w+)\s*(?:[,}]|$)").unwrap();
    for found in import.captures_iter(&modules[krate]) {
        let (_, [home, names]) = found.extract();
        if homes.get(home) == Some(&home) {
            for name in last_segment.captures_iter(names) {
                homes.entry(name.get(1).unwrap().as_str()).or_insert(home);
            }
        }
    }
    let upwards = Regex::new(r"\bcrate::|\b(?:super::)+").unwrap();
    let mut arrows = Arrows::new();
    for (module, code) in modules {
        let Some(module) = inside(module) else { continue };
        let from = top(module);
        for path in upwards.find_iter(code) {
            let levels = path.as_str().matches("super").count();
            if levels != 0 && levels != module.split('/').count() {
                continue;
            }
            for name in first_segments(&code[path.end()..]) {
                if let Some(&to) = homes.get(name).filter(|to| **to != from) {
                    arrows.entry(from).or_default().entry(to).or_insert(module);
                }
            }
        }
    }
    arrows
}

fn leads_to(arrows: &Arrows<'_>, start: &str, end: &str) -> bool {
    let mut seen = BTreeSet::new();
    let mut next = vec![start];
    while let Some(module) = next.pop() {
        if let Some(used) = arrows.get(module).filter(|_| seen.insert(module)) {
            next.extend(used.keys().copied());
        }
        if module == end {
            return true;
        }
    }
    false
}

fn arrows_in_cycles(krate: &str, modules: &BTreeMap<String, String>) -> Vec<String> {
    let arrows = arrows_of(krate, modules);
    let mut found = Vec::new();
    for (from, used) in &arrows {
        for (to, place) in used.iter().filter(|(to, _)| leads_to(&arrows, to, from)) {
            found.push(format!("{from} -> {to}, in {place}"));
        }
    }
    found
}

#[test]
fn the_modules_of_a_crate_form_no_cycle() {
    let modules = modules();
    let crates: BTreeSet<&str> = modules
        .keys()
        .filter_map(|name| Some(name.split_once('/')?.0))
        .collect();
    assert!(crates.contains("core"), "the crates were not found");
    for krate in crates.into_iter().filter(|name| !MAY_HAVE_CYCLES.contains(name)) {
        let arrows = arrows_in_cycles(krate, &modules).join("\n");
        assert!(arrows.is_empty(), "modules of {krate} form a cycle:\n{arrows}");
    }
}

#[test]
fn a_cycle_is_found_through_groups_parents_and_the_root() {
    let modules = [
        ("x", "pub use a::inner::{Error, Other};"),
        ("x/a", ""),
        ("x/a/inner", "use super::d; use crate::{b::{d, One}, leaf};"),
        ("x/b/deep", "fn f() { super::super::c::g() }"),
        ("x/c", "use crate::Error;"),
        ("x/d", "use super::a;"),
        ("x/leaf", ""),
    ];
    let modules = BTreeMap::from(modules.map(|(name, code)| (name.to_owned(), code.to_owned())));
    assert_eq!(
        arrows_in_cycles("x", &modules),
        ["a -> b, in a/inner", "b -> c, in b/deep", "c -> a, in c"]
    );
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
