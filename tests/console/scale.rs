//! 10,000 topics, one of 1,000 partitions and one of many segments: the size and the cost of pages.
//!
//! With `TIDEMARK_LONG=1` there are 100,000 segments instead of 2,000.
use std::path::Path;
use std::time::Duration;

use tidemark_protocol::client::{Client, ClientRecord, encode_batch};

use crate::scene::{assert_shows, console_of};
use crate::support::temp::TempDir;
use crate::support::tidemark::{Tidemark, request};
use crate::support::wait::until;

const MOST_PAGE_BYTES: usize = 200_000;
const REPEATS: u32 = 5;

/// Writes a Kafka log directory, which is much quicker than creating the topics one by one.
fn lay_out(logs: &Path, segments: i64) {
    let small = (2..10_000).map(|number| format!("t{number:04}-0"));
    let wide = (0..1_000).map(|partition| format!("wide-{partition}"));
    for name in small.chain(wide).chain(["long-0".to_owned()]) {
        std::fs::create_dir_all(logs.join(name)).unwrap();
    }
    let first_ms = jiff::Timestamp::now().as_millisecond() - segments * 5_000;
    for offset in 0..segments {
        let mut batch = encode_batch(&[ClientRecord::new(first_ms + offset * 5_000, "x")])
            .unwrap()
            .to_vec();
        batch[..8].copy_from_slice(&offset.to_be_bytes());
        std::fs::write(logs.join(format!("long-0/{offset:020}.log")), batch).unwrap();
    }
}

/// CPU time of the threads of a process that serve requests.
fn cpu(pid: u32) -> Duration {
    let threads = std::fs::read_dir(format!("/proc/{pid}/task")).unwrap().flatten();
    let times = threads.filter_map(|thread| {
        let read = |file| std::fs::read_to_string(thread.path().join(file)).ok();
        read("comm").filter(|name| name.trim() != "housekeeping")?;
        read("schedstat")?.split(' ').next()?.parse::<u64>().ok()
    });
    Duration::from_nanos(times.sum())
}

#[test]
#[ignore = "long: takes minutes"]
fn pages_stay_small_however_much_there_is() {
    let segments = if std::env::var_os("TIDEMARK_LONG").is_some() {
        100_000
    } else {
        2_000
    };
    let home = TempDir::new("console-scale");
    lay_out(&home.join("data/logs"), segments);
    let mut engine = Tidemark::engine_unready(home.path(), &[]);
    until("the engine to load", Duration::from_secs(1_200), || {
        engine.process().must_run().unwrap();
        request(engine.control(), "GET", "/readyz", None, None).is_ok_and(|reply| reply.status == 200)
    });
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let mut client = Client::connect(engine.bootstrap(), "test").await.unwrap();
        for number in 0..120 {
            client
                .commit(&format!("g{number}"), "long", 0, 777 + number * 10)
                .await
                .unwrap();
        }
        client.commit("g0", "wide", 999, 0).await.unwrap();
    });
    let (console, address) = console_of(engine.control(), home.path());
    let pids = [console.pid(), engine.process().pid()];
    println!("10,000 topics, 1,000 partitions, {segments} segments; CPU a page in this build:");
    for (path, status, texts) in [
        (
            "/",
            200,
            &["<strong>10000</strong>", "Page 1 of 100", "/topics/long"][..],
        ),
        ("/?sort=name&page=99", 200, &["t9999", "1000 partitions"]),
        ("/topics/wide/999?retention.ms=1h", 200, &["g0 (0)"]),
        (
            "/topics/long?retention.ms=1h",
            200,
            &["is blocked", "<td>777 to 777</td>", "Page 1 of 2"],
        ),
        ("/readers?page=1", 200, &["Page 2 of 2", "g119"]),
        ("/events", 200, &[]),
        ("/topics/wid", 404, &["/topics/wide"]),
    ] {
        let before = pids.map(cpu);
        let sizes = (0..REPEATS).map(|_| assert_shows(&address, path, status, texts).len());
        let bytes = sizes.max().unwrap();
        let [console, engine] = [0, 1].map(|index| cpu(pids[index]).saturating_sub(before[index]) / REPEATS);
        println!("{path:36} {bytes:6} bytes, console {console:7.1?}, engine {engine:7.1?}");
        assert!(bytes <= MOST_PAGE_BYTES, "{path}");
    }
    engine.kill();
}
