//! Who may read the console.
use std::io::{Read as _, Write as _};
use std::net::TcpStream;

use crate::scene::{Scene, assert_shows, console_of};
use crate::support::shell::ends_with;
use crate::support::temp::TempDir;
use crate::support::tidemark::{request, tidemark};
use crate::support::wait::{TIMEOUT, until};

/// A request as it stands; answers the whole response.
fn ask(address: &str, head: &str, body: &str) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    let length = body.len();
    write!(
        stream,
        "{head}\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}"
    )
    .unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    answer
}

#[test]
fn a_token_is_asked_for_and_other_sites_are_refused() {
    let home = TempDir::new("console-token");
    let token = home.path().join("token");
    std::fs::write(&token, "secret\n").unwrap();
    let scene = Scene::open(&["--console-token-file", token.to_str().unwrap()]);
    let address = &scene.console;
    let status = |answer: &str| answer.split(' ').nth(1).unwrap().to_owned();

    let refused = request(address, "GET", "/", None, None).unwrap();
    assert_eq!(refused.status, 401);
    assert!(refused.body.contains("Sign in") && !refused.body.contains("Slowest reader"));
    assert_eq!(
        request(address, "GET", "/", Some("secret"), None).unwrap().status,
        200
    );
    let form = format!(
        "POST /sign-in HTTP/1.1\r\nhost: {address}\r\ncontent-type: application/x-www-form-urlencoded"
    );
    assert_eq!(status(&ask(address, &form, "token=wrong")), "401");
    let signed_in = ask(address, &form, "token=secret");
    assert_eq!(status(&signed_in), "303");
    let cookie = signed_in
        .lines()
        .find_map(|line| line.strip_prefix("set-cookie: "))
        .unwrap();
    assert!(cookie.contains("HttpOnly; SameSite=Lax") && !cookie.contains("secret"));
    let with = |more: &str| {
        let session = cookie.split(';').next().unwrap();
        status(&ask(
            address,
            &format!("GET / HTTP/1.1\r\ncookie: {session}\r\n{more}"),
            "",
        ))
    };
    assert_eq!(with(&format!("host: {address}")), "200");
    assert_eq!(with("host: evil.example"), "403");
    assert_eq!(
        with(&format!("host: {address}\r\norigin: http://evil.example")),
        "403"
    );
    assert_eq!(
        with(&format!("host: {address}\r\nsec-fetch-site: cross-site")),
        "403"
    );

    for path in ["/topics/orders", "/readers", "/events", "/live", "/nowhere"] {
        assert_shows(address, path, 401, &["Sign in"]);
    }
    let click = form.replace("/sign-in", "/sandbox") + "\r\nauthorization: Bearer secret";
    assert_eq!(status(&ask(address, &click, "button=Run+a+pass")), "404");
    // Signing out ends one session, also for a copy of its cookie.
    let other = ask(address, &form, "token=secret");
    let other = other
        .split_once("set-cookie: ")
        .unwrap()
        .1
        .split(';')
        .next()
        .unwrap();
    let as_other = |line: &str| {
        status(&ask(
            address,
            &format!("{line} HTTP/1.1\r\nhost: {address}\r\ncookie: {other}"),
            "",
        ))
    };
    assert_eq!(
        ["GET /", "POST /sign-out", "GET /"].map(as_other),
        ["200", "303", "401"]
    );
    assert_eq!(with(&format!("host: {address}")), "200");
    std::fs::write(&token, "rotated").unwrap();
    assert_eq!(with(&format!("host: {address}")), "401");
    assert_eq!(
        request(address, "GET", "/", Some("rotated"), None)
            .unwrap()
            .status,
        200
    );
}

/// The statuses of a page and of the API, for a request with this token.
fn statuses(address: &str, token: Option<&str>) -> [u16; 2] {
    ["/", "/api/v1/topics"].map(|path| request(address, "GET", path, token, None).unwrap().status)
}

#[test]
fn without_a_token_of_its_own_it_asks_for_the_control_token() {
    let home = TempDir::new("control-token");
    let [control, own] = ["control", "own"].map(|token| {
        std::fs::write(home.join(token), token).unwrap();
        home.join(token).display().to_string()
    });
    let scene = Scene::open(&["--control-token-file", &control]);
    assert_eq!(statuses(&scene.console, None), [401; 2]);
    assert_eq!(statuses(&scene.console, Some("wrong")), [401; 2]);
    assert_eq!(statuses(&scene.console, Some("control")), [200; 2]);
    assert_shows(&scene.console, "/", 401, &["Sign in", "--control-token-file"]);
    let form = "POST /sign-in HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/x-www-form-urlencoded";
    assert!(ask(&scene.console, form, "token=control").contains("set-cookie: "));

    let scene = Scene::open(&["--control-token-file", &control, "--console-token-file", &own]);
    assert_eq!(statuses(&scene.console, Some("control")), [401; 2]);
    assert_eq!(statuses(&scene.console, Some("own")), [200; 2]);
}

#[test]
fn every_console_of_an_engine_with_access_rules_asks_for_the_token_of_that_engine() {
    let mut scene = Scene::open(&["--authorization=declared"]);
    let token = scene.tidemark.token();
    let (_console, apart) = console_of(scene.tidemark.control(), scene.home.path());
    for address in [&apart, &scene.console] {
        assert_eq!(statuses(address, None), [401; 2]);
        assert_eq!(statuses(address, token.as_deref()), [200; 2]);
    }
    // The console still has the pages that it has shown.
    scene.tidemark.stop();
    assert_eq!(statuses(&apart, None), [401; 2]);
}

#[test]
fn the_api_tells_a_program_which_token_it_needs() {
    let home = TempDir::new("api-token");
    let [own, wrong] = ["own", "wrong"].map(|token| {
        std::fs::write(home.join(token), token).unwrap();
        home.join(token).display().to_string()
    });
    for (flags, needed) in [
        (&[][..], "the control token"),
        (&["--console-token-file", own.as_str()], "the console's token"),
    ] {
        let scene = Scene::open(&[flags, &["--authorization=declared"]].concat());
        let refused = request(&scene.console, "GET", "/api/v1/topics", None, None).unwrap();
        assert_eq!(refused.json(401)["code"], "unauthorized");
        assert!(
            refused.head.contains("application/problem+json"),
            "{}",
            refused.head
        );
        let foreign = ask(
            &scene.console,
            "GET /api/v1/topics HTTP/1.1\r\nhost: other.example",
            "",
        );
        assert!(foreign.contains(r#""code":"policy""#), "{foreign}");

        let api = format!("http://{}/api", scene.console);
        let topics = || tidemark(["topics", "--control", &api]);
        let with = |file: &str| topics().args(["--control-token-file", file]);
        for (command, words) in [
            (topics(), "--control-token-file"),
            (with(&wrong), "wrong is refused"),
        ] {
            let said = ends_with(&command, 1, words).unwrap();
            assert!(
                said.contains(needed) && !said.contains("unreachable") && !said.contains("--kafka"),
                "{said}"
            );
        }
        let control = scene.tidemark.data().join("control-token");
        with(flags.last().copied().or(control.to_str()).unwrap()).run();
    }
}

#[test]
fn a_trusted_header_counts_from_the_proxy_only() {
    for (proxy, expected) in [("10.0.0.0/8,127.0.0.0/30", 200), ("127.0.0.2", 401)] {
        let scene = Scene::open(&[
            "--console-trusted-header=X-User",
            "--console-trusted-from",
            proxy,
            "--console-host=console.example",
        ]);
        let status = |headers: &str| {
            let head =
                format!("GET / HTTP/1.1\r\nhost: console.example\r\nx-forwarded-for: 127.0.0.2\r\n{headers}");
            ask(&scene.console, &head, "")
                .split(' ')
                .nth(1)
                .unwrap()
                .parse::<u16>()
                .unwrap()
        };
        assert_eq!(
            ["x-user: ada", "x-user:", "x-other: ada"].map(status),
            [expected, 401, 401]
        );
        assert_eq!(status("x-user: ada\r\norigin: http://evil.example"), 403);
    }
    let alone = tidemark(["console", "--console-trusted-header=X-User"]).output();
    assert!(
        !alone.status.success() && String::from_utf8_lossy(&alone.stderr).contains("--console-trusted-from")
    );
}

#[test]
fn an_address_that_others_reach_needs_a_token() {
    let ended = tidemark(["console", "--console", "0.0.0.0:0"]).output();
    assert_eq!(ended.status.code(), Some(1));
    let said = String::from_utf8_lossy(&ended.stderr);
    assert!(said.contains("--console-token-file"), "{said}");
}

#[test]
fn streams_of_events_leave_the_engine_its_connections() {
    let scene = Scene::open(&[]);
    let address = &scene.console;
    let listen = || {
        let mut stream = TcpStream::connect(address).unwrap();
        write!(stream, "GET /api/v1/events HTTP/1.1\r\nhost: {address}\r\n\r\n").unwrap();
        let mut status = [0; 12];
        stream.read_exact(&mut status).unwrap();
        status.ends_with(b"200").then_some(stream)
    };
    let streams: Vec<_> = (0..200).filter_map(|_| listen()).collect();
    assert_eq!(streams.len(), 24);
    drop(streams);
    until("a stream to be served again", TIMEOUT, || listen().is_some());
}
