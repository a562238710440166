//! A module imports only from modules below it, and stays small enough to find one's way in.
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use tidemark::resource::reason::Reason;

/// The modules of the crate, from top to bottom.
const MODULES: [&str; 12] = [
    "commands",
    "console",
    "operator",
    "engine",
    "cluster",
    "groups",
    "wire",
    "store",
    "log",
    "retention",
    "resource",
    "telemetry",
];

/// Files and directories of a module, from top to bottom. Its `mod.rs` is above them.
const FILES: [(&str, &[&str]); 5] = [
    (
        "engine/guard",
        &[
            "pending_runner",
            "declare",
            "checker",
            "decide",
            "spec_changes",
            "planned",
            "pending",
            "movers",
            "evaluation",
            "layers",
            "accepted_losses",
        ],
    ),
    (
        "engine",
        &[
            "start",
            "wiring",
            "stop",
            "control",
            "bound_listeners",
            "kafka_broker",
            "offline",
            "housekeeping",
            "scrape",
            "observer",
            "overviews",
            "segment_list",
            "reader_summaries",
            "retention_passes",
            "guard",
            "readers",
            "topics",
            "state_check",
            "resources",
            "credential_store",
            "error",
            "threads",
            "findings",
            "removals",
            "log_starts",
            "events",
            "event_file",
            "clock_guard",
            "config",
            "authentication_config",
            "listener_config",
            "refusal",
            "health",
            "producer_ids",
            "data_directory",
        ],
    ),
    (
        "log",
        &[
            "partition",
            "inspect",
            "log_loader",
            "retention_pass",
            "data_search",
            "timestamp_lookup",
            "log_writer",
            "log_reader",
            "local_log",
            "read",
            "log_state",
            "flush_state",
            "producer_loader",
            "log_segments",
            "segment_loader",
            "load_report",
            "snapshot",
            "segment_view",
            "leftovers",
            "producer_state",
            "validate",
            "deleted_files",
            "active_segment",
            "scan",
            "records",
            "partition_directory",
            "damage",
            "leader_epochs",
            "time_index",
            "index",
            "open_log",
            "txn_index",
            "below",
            "checkpoints",
            "index_file",
            "handles",
            "batch_file",
            "stamped_batch",
            "delete",
            "phase",
            "files",
            "record_stream",
            "error",
            "legacy",
            "batch",
            "record",
            "waiters",
            "recovery_progress",
            "arrival_rate",
            "append",
            "retain",
            "names",
            "compression",
            "producer_count",
        ],
    ),
    (
        "groups",
        &[
            "standalone",
            "fetchers",
            "fetcher_memory",
            "runtime",
            "position_writer",
            "pending_responses",
            "codec",
            "coordinator",
            "group",
            "classic",
            "consumer",
            "deadlines",
            "memory_budget",
            "member_protocol",
            "offsets",
            "step",
            "record",
            "topics",
            "config",
            "commit_lock",
            "ports",
        ],
    ),
    (
        "wire",
        &[
            "client",
            "listener",
            "accept",
            "http",
            "connection",
            "apis",
            "fetch",
            "produce",
            "produce_budget",
            "server",
            "sasl",
            "http_client",
            "tls",
            "reload_status",
            "secret",
            "authentication_log",
            "request_buffer",
            "response_writer",
            "transport",
            "tls_session",
            "close_reason",
            "authentication_error",
            "fetch_session",
            "fetch_request",
            "registry",
            "frame",
            "codec",
            "schema",
            "encode",
            "byte_reader",
            "broker",
            "group_coordinator",
            "authorization",
            "partition",
            "api_error",
            "creator",
            "principal",
            "connection_limit",
            "limits",
            "web",
            "not_served",
            "error_code",
        ],
    ),
];

/// The same words with another meaning: outcomes of verdicts, a condition type, a phrase of HTTP and a reason
/// of the Kubernetes API.
const NOT_A_REASON: [(&str, &str); 5] = [
    ("resource/contract/verdict.rs", "Applied"),
    ("resource/contract/verdict.rs", "Clamped"),
    ("resource/conditions.rs", "Paused"),
    ("resource/contract/problem.rs", "Conflict"),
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

/// The modules that `source` names in paths such as `crate::log::…` or `crate::{log::…, wire::…}`.
fn modules_named(source: &str) -> Vec<&'static str> {
    let code = source
        .lines()
        .filter(|line| !line.trim_start().starts_with("//"))
        .collect::<Vec<_>>()
        .join("\n");
    MODULES
        .into_iter()
        .filter(|module| code.contains(&format!("crate::{module}::")))
        .collect()
}

#[test]
fn a_module_imports_only_from_modules_below_it() {
    let mut faults = Vec::new();
    let mut files_read = 0;
    for (position, module) in MODULES.iter().enumerate() {
        for file in rust_files(&root().join("src").join(module)) {
            files_read += 1;
            let source = fs::read_to_string(&file).unwrap();
            assert!(
                !source.contains("use crate::{"),
                "{}: one `use` a module, please",
                file.display()
            );
            for named in modules_named(&source) {
                if MODULES.iter().position(|other| *other == named).unwrap() < position {
                    faults.push(format!(
                        "{} imports from `{named}`, which lies above `{module}`",
                        file.display()
                    ));
                }
            }
        }
    }
    assert!(files_read > MODULES.len(), "the modules were not found");
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

/// Whether the code names `path`, and not only a longer name that starts with it.
fn names(source: &str, path: &str) -> bool {
    let code = source.lines().filter(|line| !line.trim_start().starts_with("//"));
    let mut rests = code.flat_map(|line| line.split(path).skip(1));
    rests.any(|rest| !rest.starts_with(|next: char| next.is_alphanumeric() || next == '_'))
}

/// The source with `a::{b, c}` written as `a::b, a::c`.
fn ungrouped(source: &str) -> String {
    let group = regex::Regex::new(r"([\w:]+)\{([^{}]*)\}").unwrap();
    let expand = |found: &regex::Captures<'_>| {
        let paths = found[2]
            .split(',')
            .map(|name| format!("{}{}", &found[1], name.trim()));
        paths.collect::<Vec<_>>().join(", ")
    };
    group.replace_all(source, expand).into_owned()
}

#[test]
fn a_file_imports_only_from_files_of_its_module_below_it() {
    let is_test = |name: &str| name.contains("test") || name == "harness";
    let mut faults = Vec::new();
    for (module, order) in FILES {
        let directory = root().join("src").join(module);
        for file in rust_files(&directory) {
            let inner = file.strip_prefix(&directory).unwrap().with_extension("");
            let name = inner.iter().next().unwrap().to_str().unwrap();
            if name == "mod" || is_test(inner.file_name().unwrap().to_str().unwrap()) {
                continue;
            }
            let Some(position) = order.iter().position(|known| *known == name) else {
                faults.push(format!("{} has no place in the order", file.display()));
                continue;
            };
            let source = ungrouped(&fs::read_to_string(&file).unwrap());
            let module = module.replace('/', "::");
            // In a file of the module itself `super` is the module.
            let is_top_level = inner.iter().count() == 1;
            for above in &order[..position] {
                if names(&source, &format!("crate::{module}::{above}"))
                    || (is_top_level && names(&source, &format!("super::{above}")))
                {
                    faults.push(format!(
                        "{} imports from `{above}`, which lies above it",
                        file.display()
                    ));
                }
            }
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

#[test]
fn the_operator_knows_no_engine() {
    let files = rust_files(&root().join("src/operator")).into_iter();
    // Those that give a Kafka cluster the form of a storage, and connect to it.
    let of_clusters = |file: &PathBuf| {
        let path = file.to_string_lossy();
        path.contains("cluster_storage") || path.contains("kafka_clusters")
    };
    for file in files.filter(|file| !of_clusters(file)) {
        let source = fs::read_to_string(&file).unwrap();
        // These serve any listener, whatever its protocol.
        let source = ["accept", "http", "web"].iter().fold(source, |source, shared| {
            source.replace(&format!("crate::wire::{shared}"), shared)
        });
        for module in modules_named(&source) {
            let allowed = ["operator", "resource", "telemetry"].contains(&module);
            assert!(
                allowed,
                "{} reaches past the storage trait into `{module}`",
                file.display()
            );
        }
    }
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
    sources.filter(|(name, _)| !name.ends_with("_tests.rs")).collect()
}

#[test]
fn no_component_uses_the_whole_engine() {
    let wiring = ["mod.rs", "start.rs", "wiring.rs", "stop.rs"];
    let unrelated = regex::Regex::new(r"(?m)^\s*//.*|\b(?:Table|base64)::Engine\b").unwrap();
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
fn no_two_types_have_one_name() {
    let declaration = regex::Regex::new(
        r#"(?m)(?:^(?: *pub(?:\([^)]+\))? )?(?:struct|enum|trait|type) |^ +kind = ")(\w+)"#,
    )
    .unwrap();
    let mut files: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (file, code) in shipped().into_iter().filter(|(file, _)| {
        !["test", "harness", "fake_"]
            .iter()
            .any(|part| file.contains(part))
    }) {
        for declared in declaration.captures_iter(&code) {
            files
                .entry(declared[1].to_owned())
                .or_default()
                .push(file.clone());
        }
    }
    files.retain(|_, files| files.len() > 1);
    assert!(files.is_empty(), "{files:#?}");
}

#[test]
fn no_file_outgrows_its_reader() {
    let mut long = Vec::new();
    for directory in ["src", "tests"] {
        for file in rust_files(&root().join(directory)) {
            let lines = fs::read_to_string(&file).unwrap().lines().count();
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
