//! What the other users of a machine can do with a data directory and the control API.
use std::fs::{self, Permissions};
use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

use crate::support::ports::free_port;
use crate::support::process::Start;
use crate::support::shell::{Shell, ends_with};
use crate::support::temp::{TempDir, open_to_others};
use crate::support::tidemark::{Tidemark, request, tidemark};
use crate::support::wait::{TIMEOUT, eventually};

const DECLARED: &str = "--authorization=declared";
const MANIFEST: &str = "apiVersion: tidemark.dev/v1alpha1\nkind: Topic\nmetadata: {name: orders}\nspec: {}\n";

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().mode() & 0o7777
}

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
}

/// `tidemark topics`, in a directory that is not the engine's.
fn topics(control: &str) -> Start {
    tidemark(["topics", "--control", control]).directory("/")
}

#[test]
fn nothing_in_a_new_data_directory_is_open_to_others_and_files_elsewhere_keep_the_umask() {
    let shell = Shell::new("private");
    fs::write(shell.join("orders.yaml"), MANIFEST).unwrap();
    let mut run = shell.serve_engine(&format!("umask 0\ntidemark run --topics orders.yaml {DECLARED}"));
    shell.until("tidemark status", "Applied");
    shell.run("umask 022\ntidemark import --out imported\ntidemark plan -f orders.yaml -o json=plan.json");
    assert!(run.stop().success());
    assert_eq!(open_to_others(&shell.join("data")), "");
    for (path, expected) in [
        ("data", 0o770),
        ("data/state.redb", 0o660),
        ("data/logs/orders-0", 0o770),
        ("data/logs/orders-0/00000000000000000000.log", 0o660),
        ("data/status/default/orders.yaml", 0o660),
        ("data/control-token", 0o640),
        ("imported", 0o755),
        ("imported/orders.yaml", 0o644),
        ("plan.json", 0o644),
    ] {
        assert_eq!(mode(&shell.join(path)), expected, "{path}");
    }
}

#[test]
fn a_start_closes_the_top_of_an_existing_data_directory() {
    let home = TempDir::new("existing");
    fs::create_dir(home.join("data")).unwrap();
    set_mode(&home.join("data"), 0o775);
    let engine = Tidemark::engine(home.path(), &[]);
    assert_eq!(mode(&engine.data()), 0o770);
    // Its Kafka clients may do everything, so a token would protect nothing.
    assert_eq!(engine.token(), None);
    assert_eq!(engine.http("GET", "/v1/topics", None).status, 200);
}

#[test]
fn under_access_rules_the_control_api_needs_a_token_that_commands_find() {
    let home = TempDir::new("own-token");
    let mut engine = Tidemark::engine(home.path(), &[DECLARED]);
    engine.http("PUT", "/v1/topics/orders", Some("{}")).json(200);
    for (method, path) in [("DELETE", "/v1/topics/orders?policy=Delete"), ("GET", "/metrics")] {
        let problem = request(engine.control(), method, path, None, None)
            .unwrap()
            .json(401);
        let detail = problem["detail"].as_str().unwrap();
        assert!(detail.contains("data/control-token"), "{detail}");
    }
    for control in [
        engine.control(),
        &engine.control().replace("127.0.0.1", "localhost"),
    ] {
        ends_with(&topics(control), 0, "orders").unwrap();
    }

    let first = engine.token();
    engine.kill();
    engine.start_again();
    assert_eq!(engine.token(), first);

    // Others may have read this one.
    engine.stop();
    set_mode(&engine.data().join("control-token"), 0o644);
    engine.start_again();
    assert_ne!(engine.token(), first);
    let refused = request(engine.control(), "GET", "/v1/topics", first.as_deref(), None);
    assert_eq!(refused.unwrap().status, 401);
    ends_with(&topics(engine.control()), 0, "orders").unwrap();
}

#[test]
fn a_given_token_takes_the_place_of_the_engines_own() {
    let home = TempDir::new("given-token");
    fs::write(home.join("token"), "given").unwrap();
    let engine = Tidemark::engine(home.path(), &[DECLARED, "--control-token-file=token"]);
    assert_eq!(engine.token(), None);
    let command = topics(engine.control());
    ends_with(&command, 1, "--control-token-file").unwrap();
    command.arg("--control-token-file").arg(home.join("token")).run();
}

#[test]
fn a_refused_or_unreadable_token_file_is_named() {
    for (flags, right) in [
        (&[DECLARED][..], "data/control-token"),
        (&["--control-token-file=token"], "the server was given"),
    ] {
        let home = TempDir::new("wrong-token");
        fs::write(home.join("token"), "given").unwrap();
        fs::write(home.join("wrong"), "other").unwrap();
        fs::write(home.join("orders.yaml"), MANIFEST).unwrap();
        let engine = Tidemark::engine(home.path(), flags);
        for command in [
            "topics",
            "status",
            "events",
            "events --watch",
            "plan -f orders.yaml",
        ] {
            for (file, cause, place) in [
                ("wrong", "the token in wrong is refused", right),
                ("missing", "--control-token-file: cannot read", "missing"),
            ] {
                let line = format!(
                    "{command} --control {} --control-token-file {file}",
                    engine.control()
                );
                let said = ends_with(&tidemark(line.split(' ')).directory(home.path()), 1, cause).unwrap();
                assert!(said.contains(place), "{said}");
                for misleading in ["unreachable", "--kafka", "name a copy"] {
                    assert!(!said.contains(misleading), "{said}");
                }
            }
        }
    }
}

#[test]
fn logins_on_every_listener_close_the_control_api_too() {
    let shell = Shell::new("logins");
    let _engine = shell.serve_engine(&format!(
        "mkdir users; echo secret > users/alice; unset TIDEMARK_LISTEN
        tidemark engine --users users --listener a=SASL_PLAINTEXT://{}",
        shell.kafka
    ));
    let refused = request(&shell.control, "GET", "/v1/topics", None, None);
    assert_eq!(refused.unwrap().status, 401);
    shell.run("tidemark topics");
}

/// The requests that `tidemark topics` sends to a server at `address` whose 401 names the directory `data`.
fn sent_to_stand_in(address: &str, data: &Path) -> String {
    let listener = TcpListener::bind(address).unwrap();
    let response = format!(
        "HTTP/1.1 401 Unauthorized\r\ntidemark-data-directory: {}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n",
        data.display()
    );
    let (sender, heads) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut head = [0; 4096];
            let length = stream.read(&mut head).unwrap();
            let _ = sender.send(String::from_utf8_lossy(&head[..length]).into_owned());
            let _ = stream.write_all(response.as_bytes());
        }
    });
    assert!(!topics(address).output().status.success());
    heads.try_iter().collect()
}

#[test]
fn the_token_goes_only_to_the_address_of_its_engine_and_only_while_that_runs() {
    let home = TempDir::new("elsewhere");
    let mut engine = Tidemark::engine(home.path(), &[DECLARED]);
    let elsewhere = sent_to_stand_in(&format!("127.0.0.1:{}", free_port()), &engine.data());
    engine.kill();
    let afterwards = sent_to_stand_in(engine.control(), &engine.data());
    for sent in [elsewhere, afterwards] {
        assert!(sent.contains("/v1/") && !sent.contains("Bearer"), "{sent}");
    }
}

mod needs_root {
    use super::*;
    use crate::support::tidemark::binary;
    use crate::support::volume::Volume;

    const OWNER: u32 = 61_001;
    const OTHER: u32 = 61_002;

    /// A folder with the binary that every user can reach, which the build directory may not be.
    struct Machine(tempfile::TempDir);

    impl Machine {
        fn new() -> Self {
            let home = tempfile::tempdir_in("/tmp").unwrap();
            set_mode(home.path(), 0o755);
            let copy = home.path().join("tidemark");
            // A child that another test forks during a copy in this process would keep the file busy.
            if fs::hard_link(binary(), &copy).is_err() {
                Start::new("cp", "cp").arg(binary()).arg(&copy).run();
            }
            Self(home)
        }

        fn command(&self, (user, group): (u32, u32), line: &str) -> Start {
            let ids = format!("--reuid={user} --regid={group} --clear-groups --pdeathsig=KILL {line}");
            let command = Start::new("tidemark", "setpriv").args(ids.split(' '));
            command.env("TIDEMARK_CONSOLE", "off").directory(self.0.path())
        }

        /// `tidemark run` as [`OWNER`] on an existing data directory, with the topic `orders`.
        fn run(&self, data_owner: u32, data_mode: u32) -> Tidemark {
            let (home, data) = (self.0.path(), self.0.path().join("data"));
            fs::write(home.join("orders.yaml"), MANIFEST).unwrap();
            set_mode(&home.join("orders.yaml"), 0o644);
            fs::create_dir_all(data.join("logs")).unwrap();
            for (path, owner, mode) in [(data.join("logs"), OWNER, 0o755), (data, data_owner, data_mode)] {
                std::os::unix::fs::chown(&path, Some(owner), Some(OWNER)).unwrap();
                set_mode(&path, mode);
            }
            let program = self.command((OWNER, OWNER), "./tidemark run --topics orders.yaml");
            let run = Tidemark::engine_by(program, home, &[DECLARED]);
            let status = self.command((OWNER, OWNER), "./tidemark status");
            eventually("the Topic", TIMEOUT, || ends_with(&status, 0, "Applied"));
            run
        }

        fn assert_only_the_group_gets_in(&self, run: &Tidemark) {
            let topics = format!("./tidemark topics --control {}", run.control());
            for (line, refusal) in [
                (
                    "cat data/logs/orders-0/00000000000000000000.log",
                    "Permission denied",
                ),
                ("cat data/state.redb", "Permission denied"),
                ("cat data/control-token", "Permission denied"),
                ("./tidemark status", "the engine's group"),
                (&topics, "as a user who can read that file"),
            ] {
                ends_with(&self.command((OTHER, OTHER), line), 1, refusal).unwrap();
                assert!(
                    self.command((OTHER, OWNER), line).output().status.success(),
                    "{line}"
                );
            }
        }
    }

    #[test]
    #[ignore = "needs root and setpriv"]
    fn another_user_gets_neither_records_nor_the_control_api() {
        let machine = Machine::new();
        let run = machine.run(OWNER, 0o755);
        machine.assert_only_the_group_gets_in(&run);
    }

    #[test]
    #[ignore = "needs root and setpriv"]
    fn status_names_the_engines_group_whichever_file_is_closed() {
        let machine = Machine::new();
        let mut run = machine.run(OWNER, 0o755);
        run.stop();
        let status = machine.command((OTHER, OWNER), "./tidemark status");
        for file in ["logs/.lock", "status/default/orders.yaml"] {
            let file = run.data().join(file);
            std::os::unix::fs::chown(&file, None, Some(0)).unwrap();
            ends_with(&status, 1, "the engine's group").unwrap();
            std::os::unix::fs::chown(&file, None, Some(OWNER)).unwrap();
            ends_with(&status, 0, "orders").unwrap();
        }
    }

    /// The directory is as `fsGroup` leaves the top of a volume.
    #[test]
    #[ignore = "needs root and setpriv"]
    fn an_engine_starts_in_a_directory_of_root_and_closes_its_own_entries() {
        let machine = Machine::new();
        let mut run = machine.run(0, 0o2775);
        assert_eq!(mode(&run.data()), 0o2775);
        assert!(!run.process().log().contains("cannot close"));
        machine.assert_only_the_group_gets_in(&run);
    }

    #[test]
    #[ignore = "needs root, to mount a small volume"]
    fn the_first_token_is_made_on_a_full_volume() {
        for has_reserve in [true, false] {
            let volume = Volume::new("full-token", 64);
            let home = TempDir::new("full-token");
            std::os::unix::fs::symlink(volume.path(), home.join("data")).unwrap();
            let mut engine = Tidemark::engine(home.path(), &[]);
            engine.http("PUT", "/v1/topics/orders", Some("{}")).json(200);
            engine.kill();
            if !has_reserve {
                fs::remove_file(engine.data().join("state.redb.reserve")).unwrap();
            }
            let filler = volume.fill();
            engine.change(tidemark(["engine"]), &[DECLARED]);
            engine.start_again();
            let refused = request(engine.control(), "GET", "/v1/topics", None, None);
            assert_eq!(refused.unwrap().status, 401);
            let command = topics(engine.control());
            if !has_reserve {
                assert!(engine.process().log().contains("cannot store the control token"));
                fs::remove_file(filler).unwrap();
                eventually("the token to be stored", TIMEOUT, || {
                    ends_with(&command, 0, "orders")
                });
            }
            ends_with(&command, 0, "orders").unwrap();
            engine.kill();
        }
    }
}
