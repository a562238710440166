//! A partition whose directory was removed, and is made again, gives no offset twice.
use tidemark_protocol::client::{Client, ClientRecord};

use crate::scene::{T, run};
use crate::support::temp::TempDir;
use crate::support::tidemark::Tidemark;

fn produce(engine: &Tidemark, count: usize) -> i64 {
    run(async {
        let mut client = Client::connect(engine.bootstrap(), "producer").await.unwrap();
        let records = vec![ClientRecord::new(T, "v"); count];
        client.produce("t", 0, &records).await.unwrap()
    })
}

/// An engine with 3,000 records, of which a group has read 40.
fn filled(home: &TempDir) -> Tidemark {
    let engine = Tidemark::engine(home.path(), &[]);
    let body = r#"{"partitions": 1, "config": {"retention.ms": "-1"}}"#;
    engine.http("PUT", "/v1/topics/t", Some(body)).json(200);
    assert_eq!(produce(&engine, 3_000), 0);
    run(async {
        let mut client = Client::connect(engine.bootstrap(), "reader").await.unwrap();
        client.commit("billing", "t", 0, 40).await.unwrap();
    });
    engine
}

fn start_with_new_directory(engine: &mut Tidemark) {
    std::fs::create_dir(engine.partition("t", 0)).unwrap();
    engine.start_again();
}

/// The offset of the next record, which a reader at 40 gets, also after a kill.
fn next_offset(engine: &mut Tidemark) -> i64 {
    let next = produce(engine, 1);
    for _ in 0..2 {
        run(async {
            let mut client = Client::connect(engine.bootstrap(), "reader").await.unwrap();
            assert_eq!(client.fetch("t", 0, 40, 0).await.unwrap()[0].offset, next);
        });
        engine.kill();
        engine.start_again();
    }
    assert_eq!(produce(engine, 1), next + 1);
    next
}

#[test]
fn the_new_log_goes_on_above_the_former_end() {
    for (is_killed, runs_without_it) in [(false, false), (false, true), (true, false), (true, true)] {
        let home = TempDir::new("lost-directory");
        let mut engine = filled(&home);
        match is_killed {
            true => engine.kill(),
            false => _ = engine.stop(),
        }
        std::fs::remove_dir_all(engine.partition("t", 0)).unwrap();
        if runs_without_it {
            engine.start_again();
            assert_eq!(engine.get("/v1/topics/t")["health"]["reason"], "Corrupt");
            engine.stop();
        }
        start_with_new_directory(&mut engine);
        if !is_killed {
            let events = engine.get("/v1/events/history").to_string();
            assert!(
                events.contains("at least the records at offsets 0-2999,"),
                "{events}"
            );
        }
        let next = next_offset(&mut engine);
        assert!(next >= 3_000, "{next}, {is_killed}, {runs_without_it}");
    }
}

#[test]
fn the_former_end_may_be_further_than_a_segment_has_offsets() {
    const END: i64 = 10_000_000_000;
    let home = TempDir::new("lost-long-log");
    let mut engine = filled(&home);
    engine.stop();
    std::fs::remove_dir_all(engine.partition("t", 0)).unwrap();
    let checkpoint = engine.data().join("logs/recovery-point-offset-checkpoint");
    std::fs::write(checkpoint, format!("0\n1\nt 0 {END}\n")).unwrap();
    start_with_new_directory(&mut engine);
    assert!(next_offset(&mut engine) >= END);
}
