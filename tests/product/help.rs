//! The help of every command, whole.
use std::path::Path;
use std::process::Command;

use crate::snapshot::redacted;
use crate::support::temp::TempDir;
use crate::support::tidemark::binary;

/// The commands that users do not type, and so are not listed.
pub const HIDDEN: [&str; 3] = ["man", "probe", "release-topics"];

/// Without an environment, since help shows the values of variables.
pub fn help(program: &Path, command: &[&str]) -> String {
    let mut help = Command::new(program);
    let output = help.args(command).arg("--help").env_clear().output().unwrap();
    assert!(output.status.success(), "{command:?}: {output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    redacted(&text)
        .lines()
        .map(str::trim_end)
        .collect::<Vec<_>>()
        .join("\n")
}

/// The commands that a help lists.
pub fn commands_in(help: &str) -> Vec<String> {
    let Some((_, commands)) = help.split_once("\nCommands:\n") else {
        return Vec::new();
    };
    let lines = commands.lines().take_while(|line| !line.is_empty());
    // A description that is wrapped goes on further to the right.
    let names = lines.filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
    names
        .filter(|name| !["", "help"].contains(name))
        .map(str::to_owned)
        .collect()
}

/// A snapshot for this command and for each below it.
fn assert_snapshots(program: &Path, command: &[&str]) {
    let text = help(program, command);
    let name = [&[program.file_name().unwrap().to_str().unwrap()], command].concat();
    insta::assert_snapshot!(name.join("_"), text, &format!("{} --help", name.join(" ")));
    for below in commands_in(&text) {
        assert_snapshots(program, &[command, &[&below]].concat());
    }
}

#[test]
fn help_of_every_command() {
    assert_snapshots(Path::new(binary()), &[]);
    for command in HIDDEN {
        assert_snapshots(Path::new(binary()), &[command]);
    }
}

#[test]
fn help_of_every_command_of_the_kubectl_plugin() {
    let home = TempDir::new("plugin-help");
    let plugin = home.join("kubectl-tidemark");
    std::os::unix::fs::symlink(binary(), &plugin).unwrap();
    assert_snapshots(&plugin, &[]);
}

#[test]
fn the_summary_of_every_command_fits_a_screen() {
    let commands = commands_in(&help(Path::new(binary()), &[]));
    for command in commands
        .iter()
        .map(|command| Some(command.as_str()))
        .chain([None])
    {
        let mut summary = Command::new(binary());
        let output = summary
            .args(command)
            .arg("-h")
            .env_clear()
            .env("COLUMNS", "80")
            .output()
            .unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        let fits = text.lines().count() <= 30 && text.lines().all(|line| line.chars().count() <= 80);
        assert!(
            output.status.success() && text.contains("Usage:") && fits,
            "{text}"
        );
    }
}
