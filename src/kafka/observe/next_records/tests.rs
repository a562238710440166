use std::sync::atomic::Ordering;

use super::*;
use crate::fake_client::{FakeClient, orders};

fn from(offset: i64) -> UnreadFrom {
    UnreadFrom {
        partition: orders(),
        offset,
        high_watermark: 10,
    }
}

fn stamped(ms: i64, gaps: i64) -> Option<NextRecord> {
    let at = NextTimestamps {
        record_ms: ms,
        batch_ms: ms,
    };
    Some(NextRecord::Stamped {
        at,
        gaps,
        undecided: None,
    })
}

async fn fetch(known: &mut NextRecords, client: &FakeClient, wanted: &[UnreadFrom], most: usize) {
    let (limit, progress) = (FetchLimit::patient(client), SurveyProgress::default());
    known
        .fetch(&limit, &["orders"].into(), wanted, most, &progress)
        .await;
}

#[tokio::test]
async fn a_position_is_fetched_from_once() {
    let client = FakeClient::new((0..10).collect(), Vec::new());
    let mut known = NextRecords::default();
    fetch(&mut known, &client, &[from(2), from(5), from(5)], 10).await;
    assert_eq!(
        client.fetches.swap(0, Ordering::SeqCst),
        1,
        "one response has both"
    );
    assert_eq!(known.get(&from(5)), stamped(5, 0));
    fetch(&mut known, &client, &[from(2), from(5)], 10).await;
    assert_eq!(client.fetches.load(Ordering::SeqCst), 0);
    assert_eq!(known.get(&from(1)), None);
}

#[tokio::test]
async fn a_record_that_the_cleaner_can_have_removed_is_fetched_again() {
    let mut client = FakeClient::new((0..10).collect(), Vec::new());
    let mut known = NextRecords::default();
    for (compacted, now_ms, expected, fetches) in [
        (None, 0, stamped(2, 0), 1),
        (None, 60_000, stamped(2, 0), 1),
        (Some("orders"), 70_000, stamped(2, 0), 1),
        (None, 130_000, stamped(8, 6), 2),
        (None, 140_000, stamped(8, 6), 2),
    ] {
        known.follow_compaction(compacted, now_ms);
        fetch(&mut known, &client, &[from(2)], 10).await;
        assert_eq!(
            (known.get(&from(2)), client.fetches.load(Ordering::SeqCst)),
            (expected, fetches),
            "at {now_ms}"
        );
        client.timestamps[..8].fill(-1);
    }
}

#[tokio::test]
async fn an_earlier_record_stands_for_one_that_was_not_fetched() {
    let client = FakeClient::new((0..10).collect(), Vec::new());
    let mut known = NextRecords::default();
    fetch(&mut known, &client, &[from(2), from(5)], 10).await;
    fetch(&mut known, &client, &[from(3), from(7)], 1).await;
    assert_eq!(known.get(&from(3)), stamped(3, 0), "the oldest first");
    assert_eq!(known.get(&from(7)), stamped(5, 0));
}

#[tokio::test]
async fn markers_are_read_again_once_the_log_has_grown() {
    let mut client = FakeClient::new(vec![-1; 10], Vec::new());
    let mut known = NextRecords::default();
    fetch(&mut known, &client, &[from(9)], 1).await;
    assert_eq!(known.get(&from(9)), Some(NextRecord::NothingBelow(10)));
    client.timestamps.push(-1);
    let grown = UnreadFrom {
        high_watermark: 11,
        ..from(9)
    };
    fetch(&mut known, &client, &[grown], 1).await;
    assert_eq!(client.fetches.load(Ordering::SeqCst), 2);
}

#[tokio::test]
async fn a_transaction_that_ends_after_the_poll_may_be_aborted() {
    for (ends_later, is_undecided) in [(true, true), (false, false)] {
        let mut client = FakeClient::new(vec![1; 10], Vec::new());
        client.is_transactional = true;
        client.timestamps.extend(ends_later.then_some(-1));
        let mut known = NextRecords::default();
        fetch(&mut known, &client, &[from(5)], 1).await;
        assert_eq!(known.undecided(&from(5)).is_some(), is_undecided);
    }
}

#[tokio::test]
async fn markers_between_records_are_gaps() {
    let client = FakeClient::new(vec![0, 1, -1, 3, 4, -1, 6, 7, 8, -1], Vec::new());
    let mut known = NextRecords::default();
    fetch(&mut known, &client, &[from(2)], 1).await;
    assert_eq!(known.get(&from(2)), stamped(3, 3));
}
