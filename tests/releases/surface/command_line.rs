//! What `--help` and `explain` list.
use regex::Regex;

use crate::support::releases::{Build, Facts};
use crate::support::temp::TempDir;

/// Commands that manifests and packagers call, and that the help does not list.
const HIDDEN: [&str; 3] = ["man", "probe", "release-topics"];

pub fn commands(build: &Build) -> Facts {
    let folder = TempDir::new("plugin");
    let plugin = Build {
        binary: folder.join("kubectl-tidemark"),
        ..build.clone()
    };
    std::os::unix::fs::symlink(&build.binary, &plugin.binary).unwrap();
    let mut facts = Facts::new();
    for (program, build, hidden) in [
        ("tidemark", build, &HIDDEN[..]),
        ("kubectl tidemark", &plugin, &[]),
    ] {
        // So wide that no description is wrapped.
        let help = |words: &[&str]| build.tidemark(words).arg("--help").env("COLUMNS", "10000").run();
        let overview = help(&[]);
        facts.extend(arguments(program, &overview));
        for command in subcommands(&overview).chain(hidden.iter().copied()) {
            facts.extend(arguments(&format!("{program} {command}"), &help(&[command])));
        }
    }
    facts
}

fn subcommands(help: &str) -> impl Iterator<Item = &str> {
    let listed = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    let names = listed.map_while(|line| line.split_whitespace().next());
    names.filter(|name| *name != "help")
}

/// The facts in the help of one command.
fn arguments(command: &str, help: &str) -> Facts {
    let flag = Regex::new(r"^ {2,6}(?:(-\w), )?(--[\w-]+)( <\S+>(\.\.\.)?)?").unwrap();
    let positional = Regex::new(r"^  [<\[][A-Z_]+[>\]](\.\.\.)?").unwrap();
    let attribute = Regex::new(r"\[(env|default|possible values): ([^\]]*)\]|^ +- ([\w-]+)").unwrap();
    let usage = help.lines().find(|line| line.starts_with("Usage:")).unwrap();
    let mut facts = Facts::from([command.to_owned()]);
    if !usage.contains('<') {
        facts.insert(format!("{command} needs no argument"));
    }
    let (mut subject, mut positionals) = (None, 0);
    for line in help.lines().take_while(|line| !line.starts_with("Example")) {
        if let Some(found) = flag.captures(line) {
            let name = format!("{command} {}", &found[2]);
            let takes = match (found.get(3), found.get(4)) {
                (None, _) => "needs no value",
                (Some(_), None) => "takes a value",
                (Some(_), Some(_)) => "takes values",
            };
            facts.insert(format!("{name} {takes}"));
            facts.extend(
                found
                    .get(1)
                    .map(|short| format!("{name} is also {}", short.as_str())),
            );
            subject = Some(name);
        } else if let Some(found) = positional.captures(line) {
            positionals += 1;
            let name = format!("{command} argument {positionals}");
            facts.extend(found.get(1).map(|_| format!("{name} may be repeated")));
            facts.insert(name.clone());
            subject = Some(name);
        }
        let Some(subject) = &subject else { continue };
        for found in attribute.captures_iter(line) {
            let value = found.get(2).or(found.get(3)).unwrap().as_str();
            match found.get(1).map(|kind| kind.as_str()) {
                Some("env") => {
                    facts.insert(format!("{subject} variable {}", value.split('=').next().unwrap()));
                }
                Some("default") => {
                    facts.insert(format!("{subject} default {value}"));
                }
                _ => facts.extend(
                    value
                        .split(", ")
                        .map(|value| format!("{subject} accepts {value}")),
                ),
            }
        }
    }
    facts
}

pub fn reasons(build: &Build) -> Facts {
    let listed = build.tidemark(["explain"]).run();
    let name = Regex::new(r"(?m)^ *([A-Z][a-z]\w+)(?:  |$)").unwrap();
    let names = name.captures_iter(&listed).map(|found| found[1].to_owned());
    names
        .filter(|name| build.tidemark(["explain", name]).output().status.success())
        .collect()
}
