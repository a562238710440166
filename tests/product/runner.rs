//! `tests/run` leaves nothing behind, however it ends, and with `.ci/run` reports what it did.
//!
//! The scripts run as they are, in the outline of a clone.
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitStatus;

use rustix::process::{Pid, Signal, kill_process_group};

use crate::support::peers;
use crate::support::process::{ProcessGuard, Start};
use crate::support::temp::TempDir;
use crate::support::wait::{TIMEOUT, until};

/// An installer that behaves as badly as a test can: it starts processes that leave its process group,
/// mounts, makes a network interface, and does not end.
const HANGING: &str = r#"#!/usr/bin/env bash
set -m
# In the namespace of the run, where the machine allows one.
if grep -qz "^CLONE=$CLONE$" /proc/1/environ; then
    mkdir -p "$TIDEMARK_TEST_DIR/mounted"
    mount -t tmpfs none "$TIDEMARK_TEST_DIR/mounted"
    setsid unshare --net sh -c 'ip link add tidemark-tests type bridge; exec sleep 7777' &
    setsid sleep 7777 &
fi 2>/dev/null
sleep 7777 &
echo "a file of a test" >"$TIDEMARK_TEST_DIR/file"
touch "$CLONE/hanging"
# It still forks when it is interrupted.
for _ in {1..200}; do sleep 7777 & done
exec sleep 7777
"#;

struct Clone {
    home: TempDir,
}

impl Clone {
    fn new(installer: &str) -> Self {
        let clone = Self {
            home: TempDir::new("clone"),
        };
        std::fs::create_dir(clone.home.join("tmp")).unwrap();
        for file in ["tests/run", ".ci/run", ".config/nextest.toml"] {
            clone.write(file, &std::fs::read_to_string(peers::source(file)).unwrap());
        }
        clone.write("tests/peers/install", installer);
        clone.write("tests/retention/main.rs", "");
        clone
    }

    fn write(&self, file: &str, text: &str) {
        let path = self.home.join(file);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        // By another process: a file that a fork of this one has open for writing cannot be executed.
        Start::new("tee", "tee").arg(&path).run_with(text.as_bytes());
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755)).unwrap();
    }

    fn start(&self, line: &str) -> Start {
        let path = std::env::var("PATH").unwrap();
        // A process that starts these tests in the background may have left the signals ignored, and a shell
        // cannot take that back.
        Start::new("run", "env")
            .arg("--default-signal=INT,HUP,TERM")
            .args(line.split(' '))
            .directory(self.home.path())
            .env("PATH", format!("{}:{path}", self.home.join("bin").display()))
            .env("CLONE", self.home.path())
            .env("TMPDIR", self.home.join("tmp"))
            .env("CARGO_TARGET_DIR", self.home.join("target"))
            .env("TIDEMARK_TEST_DIR", "")
            .env("TIDEMARK_TESTS_INSIDE", "")
    }

    /// The script in the middle of a step that does not end.
    fn hanging(&self) -> ProcessGuard {
        let mut running = self.start("tests/run unit").spawn(self.home.path());
        until("the installer to hang", TIMEOUT, || {
            running.must_run().unwrap();
            self.home.join("hanging").exists()
        });
        running
    }

    /// Processes that were started for this clone, by a variable that all of them inherit.
    fn processes(&self) -> Vec<PathBuf> {
        let ours = format!("CLONE={}\0", self.home.path().display());
        let mut found = Vec::new();
        for entry in std::fs::read_dir("/proc").unwrap().flatten() {
            let environment = std::fs::read(entry.path().join("environ")).unwrap_or_default();
            if String::from_utf8_lossy(&environment).contains(&ours) {
                found.push(entry.path());
            }
        }
        found
    }

    #[track_caller]
    fn has_nothing_left(&self) {
        until("its processes to be gone", TIMEOUT, || {
            self.processes().is_empty()
        });
        let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap();
        let home = self.home.path().display().to_string();
        assert!(!mounts.contains(&home), "{mounts}");
        assert!(!Path::new("/sys/class/net/tidemark-tests").exists());
    }

    fn temporary(&self) -> Vec<PathBuf> {
        let entries = std::fs::read_dir(self.home.join("tmp")).unwrap();
        entries.map(|entry| entry.unwrap().path()).collect()
    }
}

#[track_caller]
fn interrupted(interrupt: impl Fn(&ProcessGuard)) -> (Clone, ExitStatus) {
    let clone = Clone::new(HANGING);
    let mut running = clone.hanging();
    assert!(clone.processes().len() >= 4);
    interrupt(&running);
    let ended = running.wait(TIMEOUT);
    clone.has_nothing_left();
    (clone, ended)
}

/// Ctrl-C as a terminal sends it: to everything in the foreground at once.
fn press_ctrl_c(running: &ProcessGuard) {
    let group = Pid::from_raw(i32::try_from(running.pid()).unwrap()).unwrap();
    kill_process_group(group, Signal::INT).unwrap();
}

mod needs_root {
    use super::*;

    #[test]
    #[ignore = "needs root, for namespaces"]
    fn ctrl_c_leaves_nothing() {
        let (clone, ended) = interrupted(press_ctrl_c);
        assert_eq!(ended.code(), Some(130));
        assert_eq!(clone.temporary(), Vec::<PathBuf>::new());
    }

    #[test]
    #[ignore = "needs root, for namespaces"]
    fn termination_leaves_nothing() {
        for signal in [Signal::TERM, Signal::HUP] {
            let (clone, ended) = interrupted(|running| running.signal(signal));
            assert_eq!(ended.code(), Some(143));
            assert_eq!(clone.temporary(), Vec::<PathBuf>::new());
        }
    }

    #[test]
    #[ignore = "needs root, for namespaces"]
    fn what_a_killed_run_could_not_remove_the_next_one_does() {
        let (clone, ended) = interrupted(|running| running.signal(Signal::KILL));
        assert_eq!(ended.code(), None);
        assert_eq!(clone.temporary().len(), 1, "nobody was left to remove the folder");
        clone.write("tests/peers/install", "#!/bin/sh\n");
        clone.write("tests/lint", "#!/bin/sh\n");
        clone.start("tests/run lint").run();
        assert_eq!(clone.temporary(), Vec::<PathBuf>::new());
    }
}

mod needs_peers {
    use super::*;

    /// Each test that runs adds its name to the file `ran`, and fails if `$FAIL` names it.
    const TESTS: &str = r#"
        macro_rules! test {
            ($(#[$ignore:meta])* $name:ident) => {
                #[test] $(#[$ignore])*
                fn $name() {
                    use std::io::Write;
                    let mut ran = std::fs::File::options().create(true).append(true).open("ran").unwrap();
                    ran.write_all(concat!(stringify!($name), "\n").as_bytes()).unwrap();
                    assert_ne!(std::env::var("FAIL").as_deref(), Ok(stringify!($name)));
                }
            };
        }"#;

    /// A package with a test of every kind, for the real cargo and nextest.
    fn package() -> Clone {
        let nextest = peers::folder("cargo-nextest");
        let clone = Clone::new(&format!(
            "#!/bin/sh\n[ \"$1\" != where ] || echo {}\n",
            nextest.display()
        ));
        let mut manifest = "[workspace]\n[package]\nname = \"outline\"\nedition = \"2024\"\n".to_owned();
        for tier in [
            "clients",
            "compatibility",
            "console",
            "kafka_cluster",
            "node",
            "operator",
            "tools",
        ] {
            manifest.push_str(&format!("\n[[test]]\nname = \"{tier}\"\ntest = false\n"));
            clone.write(&format!("tests/{tier}/main.rs"), "");
        }
        clone.write("Cargo.toml", &manifest);
        for (file, tests) in [
            ("src/lib.rs", "test!(unit);"),
            ("tests/compatibility/main.rs", "test!(broker);"),
            ("tests/tools/main.rs", "test!(#[ignore] tool);"),
            (
                "tests/retention/main.rs",
                "test!(plain); test!(#[ignore] long); mod needs_peers { test!(#[ignore] peer); }",
            ),
        ] {
            clone.write(file, &format!("{TESTS}{tests}"));
        }
        clone.write(
            "tests/lint",
            "#!/bin/sh\n[ \"$FAIL\" = lint ] && echo failed lint >>$1 || echo passed lint >>$1\n",
        );
        // Beside other tests, a build with the least priority would starve, and all that wait for its lock.
        clone.write(
            "bin/nice",
            "#!/bin/sh\n[ \"$1\" != -n ] || shift 2\nexec \"$@\"\n",
        );
        clone.start("cargo generate-lockfile --offline").run();
        clone
    }

    /// Exit code, last line, and the tests that ran.
    fn outcome(clone: &Clone, line: &str) -> String {
        clone.write("ran", "");
        let output = clone.start(line).output();
        let printed = String::from_utf8_lossy(&output.stdout);
        println!("{printed}{}", String::from_utf8_lossy(&output.stderr));
        assert_eq!(clone.temporary(), Vec::<PathBuf>::new());
        let ran = std::fs::read_to_string(clone.home.join("ran")).unwrap();
        let mut ran: Vec<&str> = ran.lines().collect();
        ran.sort_unstable();
        let (code, last) = (output.status.code().unwrap(), printed.lines().last().unwrap());
        format!("{code}: {last}: {}", ran.join(" "))
    }

    #[test]
    #[ignore = "needs nextest"]
    fn ci_runs_each_test_once_and_fails_with_any_of_them() {
        let clone = package();
        let ran = "1 skipped: broker peer plain tool unit";
        assert_eq!(
            outcome(&clone, ".ci/run"),
            format!("0: 6 passed, 0 failed, {ran}")
        );
        for failing in ["unit", "broker", "lint"] {
            assert_eq!(
                outcome(&clone, &format!("FAIL={failing} .ci/run")),
                format!("1: 5 passed, 1 failed, {ran}")
            );
        }
        clone.write("src/lib.rs", "no Rust");
        assert_eq!(outcome(&clone, ".ci/run"), "1: 1 passed, 2 failed: ");
    }

    #[test]
    #[ignore = "needs nextest"]
    fn tiers_names_and_long_select_tests() {
        let clone = package();
        for (arguments, expected) in [
            ("retention", "0: 2 passed, 0 failed, 1 skipped: peer plain"),
            ("--long retention", "0: 3 passed, 0 failed: long peer plain"),
            (
                "retention compatibility -- broker",
                "0: 1 passed, 0 failed: broker",
            ),
            ("compatibility -- misspelt", "1: 0 passed, 1 failed: "),
        ] {
            assert_eq!(outcome(&clone, &format!("tests/run {arguments}")), expected);
        }
    }

    #[test]
    #[ignore = "needs bash"]
    fn an_unknown_tier_or_option_is_reported_with_the_valid_ones() {
        let clone = Clone::new(HANGING);
        for (argument, wanted) in [
            ("units", "the tiers are: lint unit retention"),
            ("--fast", "see tests/run --help"),
        ] {
            let output = clone.start("tests/run").arg(argument).output();
            let reported = String::from_utf8_lossy(&output.stderr).into_owned();
            assert_eq!(output.status.code(), Some(2), "{reported}");
            assert!(
                reported.contains(argument) && reported.contains(wanted),
                "{reported}"
            );
        }
        assert_eq!(clone.start("tests/run --list").run(), "lint\nunit\nretention\n");
    }

    /// Where namespaces are not allowed, as for an ordinary user in many containers.
    #[test]
    #[ignore = "needs pkill"]
    fn ctrl_c_leaves_nothing_without_namespaces() {
        let clone = Clone::new(HANGING);
        clone.write("bin/unshare", "#!/bin/sh\nexit 1\n");
        let mut running = clone.hanging();
        press_ctrl_c(&running);
        assert_eq!(running.wait(TIMEOUT).code(), Some(130));
        clone.has_nothing_left();
        assert_eq!(clone.temporary(), Vec::<PathBuf>::new());
    }
}
