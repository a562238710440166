//! A worked case for each rule of the filter and of the groups.
use tidemark_log::index::txn_index;
use tidemark_log::record::batch::Checksum;
use tidemark_log::record::compression;
use tidemark_log::record::compression::Codec;
use tidemark_log::record::records::RecordWriter;

use super::*;

#[test]
fn the_last_record_of_each_key_stays_at_its_offset() {
    let mut log = CompactedLog::new(&[]);
    log.segment(&["a=1 b=1 c=1", "a=2"]).segment(&["c=2 a=3"]);
    log.append(&keyed("b=2", NOW).build()).unwrap();
    let outcome = log.clean_within(CleaningLimits::NONE);
    // What is in the active segment supersedes nothing yet.
    assert_eq!(log.shown(), ["0..2 b=1@1", "4..5 c=2@4 a=3@5", "6..6 b=2@6"]);
    assert_eq!((outcome.removed_records, log.checkpoint), (3, Some(6)));
    assert_eq!(log.shape(), (0, vec![0, 6]));
    log.roll();
    assert_eq!(log.clean(), ["4..5 c=2@4 a=3@5", "6..6 b=2@6"]);
    assert_eq!(log.restart().log_start(), 0);
}

#[test]
fn records_without_a_key_go_and_an_empty_key_is_a_key() {
    let mut log = CompactedLog::new(&[("cleanup.policy", "delete")]);
    let empty_key = |value: &[u8]| Maker::default().record(NOW, Some(b""), Some(value)).build();
    log.append(&empty_key(b"1")).unwrap();
    log.append(&empty_key(b"2")).unwrap();
    log.segment(&["=x a=1 =y"]);
    log.set("cleanup.policy", "compact");
    assert_eq!(log.clean(), ["1..1 =2@1", "2..4 a=1@3"]);
}

#[test]
fn a_tombstone_gets_a_horizon_and_goes_at_it() {
    let mut log = CompactedLog::new(&[]);
    log.segment(&["a=1 b=1", "a=- c=1"]);
    log.clock.advance_ms(5);
    let stamped = ["0..1 b=1@1", "2..3 a=-@2 c=1@3 horizon+105"];
    assert_eq!(log.clean(), stamped);
    assert!(
        committed(log.log(), 1)
            .iter()
            .all(|record| record.timestamp == NOW)
    );
    // Neither a later cleaning nor the setting moves it.
    log.set("delete.retention.ms", "0");
    log.clock.advance_ms(RETENTION - 1);
    assert_eq!(log.clean(), stamped);
    log.set("delete.retention.ms", "100000");
    log.clock.advance_ms(1);
    assert!(
        !log.log()
            .cleanable(log.now(), log.checkpoint, i64::MAX)
            .unwrap()
            .due
    );
    assert_eq!(log.clean(), ["0..1 b=1@1", "2..3 c=1@3 horizon+105"]);
}

#[test]
fn a_tombstone_survives_its_first_cleaning_whatever_the_setting() {
    for (retention_ms, first, second) in [
        (0, "0..0 a=-@0 horizon+0", "0..0 empty"),
        (i64::MAX, "0..0 a=-@0", "0..0 a=-@0"),
    ] {
        let mut log = CompactedLog::new(&[("delete.retention.ms", &retention_ms.to_string())]);
        log.segment(&["a=-"]);
        assert_eq!(log.clean(), [first]);
        assert_eq!(log.clean(), [second]);
    }
}

#[test]
fn tombstones_and_markers_stay_until_they_are_read() {
    let mut log = CompactedLog::new(&[]);
    log.segment(&["a=- b=-"]);
    log.end(7, 0, false);
    log.log().expire_producers(i64::MAX);
    log.segment(&["c=1"]);
    log.clean();
    log.clock.advance_ms(RETENTION);
    for (read_until, unread, shown) in [
        (
            0,
            (3, Some(2)),
            &[
                "0..1 a=-@0 b=-@1 horizon+100",
                "2..2 commit horizon+100",
                "3..3 c=1@3",
            ][..],
        ),
        (
            1,
            (2, Some(2)),
            &["0..1 b=-@1 horizon+100", "2..2 commit horizon+100", "3..3 c=1@3"],
        ),
        (2, (1, Some(2)), &["2..2 commit horizon+100", "3..3 c=1@3"]),
        (3, (0, None), &["3..3 c=1@3"]),
    ] {
        let outcome = log.clean_within(CleaningLimits {
            read_until,
            ..CleaningLimits::NONE
        });
        assert_eq!((outcome.unread_tombstones, outcome.last_unread_tombstone), unread);
        assert_eq!(log.shown(), shown);
    }
}

#[test]
fn aborted_records_go_and_supersede_nothing_and_markers_follow_them() {
    let mut log = CompactedLog::new(&[]);
    log.transact(1, "a=1");
    log.transact(2, "a=2 b=2");
    log.end(1, 0, false);
    // The marker, and so the index entry, is in a later segment than the records.
    log.roll();
    log.end(2, 0, true);
    log.segment(&["c=1"]);
    log.log().expire_producers(i64::MAX);
    let index = log.file("00000000000000000000.txnindex");
    let aborted = || txn_index::load(&DiskFiles, &index, 0).unwrap().len();
    assert_eq!(
        log.clean(),
        ["0..0 a=1@0", "3..3 commit", "4..4 abort", "5..5 c=1@5"]
    );
    assert_eq!(aborted(), 1);
    assert_eq!(
        log.clean(),
        [
            "0..0 a=1@0",
            "3..3 commit",
            "4..4 abort horizon+100",
            "5..5 c=1@5"
        ]
    );
    assert_eq!(aborted(), 0);
    log.clock.advance_ms(RETENTION);
    log.segment(&["a=3"]);
    assert_eq!(log.clean(), ["3..3 commit", "5..5 c=1@5", "6..6 a=3@6"]);
    assert_eq!(
        log.clean(),
        ["3..3 commit horizon+200", "5..5 c=1@5", "6..6 a=3@6"]
    );
    log.clock.advance_ms(RETENTION);
    assert_eq!(log.clean(), ["5..5 c=1@5", "6..6 a=3@6"]);
}

#[test]
fn a_transaction_that_is_aborted_in_the_active_segment_is_cleaned_as_aborted() {
    let mut log = CompactedLog::new(&[]);
    log.segment(&["a=1"]);
    log.transact(1, "a=2");
    log.roll();
    log.end(1, 0, true);
    assert_eq!(log.clean(), ["0..0 a=1@0", "1..1 empty", "2..2 abort"]);
}

#[test]
fn a_recovery_from_an_old_point_finds_no_transaction_open_whose_marker_was_removed() {
    let mut log = CompactedLog::new(&[]);
    log.segment(&["x=1"]);
    log.transact(1, "a=1");
    log.roll();
    log.end(1, 0, true);
    log.segment(&["y=1"]);
    log.log().expire_producers(i64::MAX);
    log.set("internal.segment.bytes", "1");
    for _ in 0..3 {
        log.clean();
        log.clock.advance_ms(RETENTION);
    }
    assert_eq!(log.shown().len(), 2);
    log.open(false, 2).unwrap();
    assert_eq!(log.log().bounds().last_stable_offset, 4);
}

#[test]
fn the_last_batch_of_a_producer_stays_as_a_header_while_the_log_remembers_it() {
    let mut log = CompactedLog::new(&[]);
    let maker = Maker {
        codec: Codec::Gzip,
        ..keyed("a=1 b=1", NOW - 7)
    };
    log.produce(7, maker.clone());
    log.produce(7, maker.clone());
    log.segment(&["a=2 b=2"]);
    let before = stored(log.log())[1].header;
    assert_eq!(log.clean(), ["2..3 empty", "4..5 a=2@4 b=2@5"]);
    let after = stored(log.log())[0].header;
    let expected = BatchHeader {
        size: 61,
        crc: after.crc,
        attributes: 0,
        base_timestamp: -1,
        record_count: 0,
        ..before
    };
    assert_eq!(after, expected);
    // A recovery from the start knows the producer by that header alone.
    let retry = log.crash().append(&maker.producer(7, 0, 2).build(), 0).unwrap();
    assert_eq!((retry.duplicate, retry.base_offset), (true, 2));
    log.log().expire_producers(i64::MAX);
    assert_eq!(log.clean(), ["4..5 a=2@4 b=2@5"]);
}

#[test]
fn the_marker_of_a_producer_without_data_stays_as_a_header_in_its_current_epoch() {
    let mut log = CompactedLog::new(&[]);
    log.end(7, 0, true);
    log.end(7, 1, true);
    log.segment(&["a=1"]).clock.advance_ms(1);
    log.clean();
    log.clock.advance_ms(RETENTION);
    assert_eq!(log.clean(), ["1..1 empty", "2..2 a=1@2"]);
    assert!(stored(log.log())[0].header.is_control());
    assert_eq!(log.clean_within(CleaningLimits::NONE).written_bytes, 0);
}

#[test]
fn the_last_batch_before_the_uncleanable_range_stays_as_a_header() {
    let mut log = CompactedLog::new(&[]);
    log.segment(&["a=1", "a=-"]);
    log.clean();
    log.clock.advance_ms(RETENTION);
    assert_eq!(log.clean(), ["1..1 empty"]);
    log.segment(&["b=1"]);
    assert_eq!(log.clean(), ["2..2 b=1@2"]);
}

#[test]
fn a_rewritten_batch_keeps_its_identity_and_its_records_their_bytes() {
    for codec in Codec::ALL {
        for timestamp_type in ["CreateTime", "LogAppendTime"] {
            let mut log = CompactedLog::new(&[("message.timestamp.type", timestamp_type)]);
            let headers = b"\x02h\x02v";
            let mut writer = RecordWriter::default();
            for (delta, key) in [(0, b"a"), (-300, b"b"), (-20, b"c"), (0, b"d")] {
                writer.push(delta, Some(key), Some(b"1"), 1, headers);
            }
            let template = Maker {
                codec,
                ..keyed("a=1 b=1 c=1 d=1", NOW - 1).producer(7, 3, 0)
            };
            let records = compression::compress(codec, &writer.into_bytes(), None).unwrap();
            let sent = batch::encode(&BatchHeader::parse(&template.build()).unwrap(), &records);
            log.log().append(&sent, 5).unwrap();
            log.segment(&["a=2 d=2"]);
            let before = stored(log.log()).remove(0);
            assert_eq!(log.clean()[0], "0..3 b=1@1 c=1@2");
            let after = stored(log.log()).remove(0);
            assert_eq!(after.records, before.records[1..3]);
            let expected = BatchHeader {
                size: after.header.size,
                crc: after.header.crc,
                base_timestamp: before.records[1].timestamp,
                max_timestamp: before.records[2].timestamp,
                record_count: 2,
                ..before.header
            };
            assert_eq!(after.header, expected, "{codec:?} {timestamp_type}");
            let bytes = std::fs::read(log.file("00000000000000000000.log")).unwrap();
            let first = batch::batches(&bytes).next().unwrap().unwrap();
            let open = OpenBatch::open(&first, usize::MAX).unwrap();
            assert!(
                open.records()
                    .all(|record| record.unwrap().raw_headers == headers)
            );
        }
    }
}

#[test]
fn keys_and_values_of_megabytes_pass_through_every_codec() {
    let (key, value) = ("k".repeat(1_500_000), "v".repeat(3_000_000));
    for codec in Codec::ALL {
        let mut log = CompactedLog::new(&[
            ("internal.segment.bytes", "20000000"),
            ("max.message.bytes", "9000000"),
        ]);
        log.segment(&[&format!("{key}=old")]);
        log.clean();
        let maker = Maker {
            codec,
            ..keyed(&format!("a=1 {key}={value} a=2"), NOW)
        };
        log.append(&maker.build()).unwrap();
        log.roll();
        assert_eq!(log.clean_within(CleaningLimits::NONE).removed_records, 2);
        let records = committed(log.log(), 1);
        assert_eq!(
            records.iter().map(|record| record.offset).collect::<Vec<_>>(),
            [2, 3]
        );
        assert!(
            records[0].key == key && records[0].value.as_ref() == Some(&value),
            "{codec:?}"
        );
    }
}

#[test]
fn a_full_map_ends_the_cleaning_and_everything_after_it_stays() {
    let mut log = CompactedLog::new(&[]);
    // Three keys.
    log.map_bytes = 80;
    log.segment(&["a=1 b=1 a=2", "c=1 b=2 d=- c=2 d=-", "a=3 a=-"]);
    assert_eq!(
        log.clean(),
        [
            "0..2 a=2@2",
            "3..7 c=1@3 b=2@4 d=-@5 c=2@6 d=-@7",
            "8..9 a=3@8 a=-@9"
        ]
    );
    assert_eq!(log.checkpoint, Some(5));
    assert_eq!(
        log.clean(),
        ["3..7 b=2@4 c=2@6 d=-@7 horizon+100", "8..9 a=-@9 horizon+100"]
    );
    assert_eq!(log.checkpoint, Some(10));
}

#[test]
fn neighbours_are_merged_while_their_sizes_before_cleaning_fit() {
    let mut log = CompactedLog::new(&[]);
    for key in ["a", "b", "c", "d", "e"] {
        log.segment(&[&format!("{key}=1")]).clock.advance_ms(1_000);
    }
    let segments = log.log().segments();
    let shown = log.shown();
    log.set(
        "internal.segment.bytes",
        &(2 * segments[0].size_bytes).to_string(),
    );
    assert_eq!(log.clean(), shown);
    assert_eq!(log.bases(), [0, 2, 4, 5]);
    let merged = log.log().segments();
    assert_eq!(merged[0].modified_ms, segments[1].modified_ms);
    assert_eq!(merged[0].largest_timestamp, segments[1].largest_timestamp);
    assert_eq!(log.restart().segments()[..2], merged[..2]);
    // Each time index has one entry of 12 bytes.
    log.set("internal.segment.bytes", "100000");
    log.set("segment.index.bytes", "24");
    log.clean();
    assert_eq!(log.bases(), [0, 4, 5]);
}

#[test]
fn offsets_that_are_too_far_apart_share_no_segment_and_no_map() {
    let mut log = CompactedLog::unopened(&[]);
    let far = 1_i64 << 33;
    for (base_offset, records) in [(0, "a=1 b=1"), (far, "a=2")] {
        let maker = Maker {
            base_offset,
            ..keyed(records, NOW)
        };
        log.put_log(base_offset, &[maker.build()]);
    }
    log.put_log(far + 1, &[]);
    log.open(false, 0).unwrap();
    log.clean();
    assert_eq!(log.checkpoint, Some(far));
    assert_eq!(
        log.clean(),
        ["0..1 b=1@1".to_owned(), format!("{far}..{far} a=2@{far}")]
    );
    assert_eq!(log.bases(), [0, far, far + 1]);
}

#[test]
fn a_segment_without_a_change_is_not_written_again() {
    let mut log = CompactedLog::new(&[("index.interval.bytes", "1")]);
    log.segment(&["a=1", "b=1", "c=1"])
        .segment(&["d=1", "e=1", "f=1"])
        .segment(&["f=2"]);
    log.set("internal.segment.bytes", "1");
    let outcome = log.clean_within(CleaningLimits::NONE);
    assert_eq!(outcome.written_bytes as i64, log.log().segments()[1].size_bytes);
    assert_eq!(log.shown()[3..], ["3..3 d=1@3", "4..4 e=1@4", "6..6 f=2@6"]);
    assert!(
        log.exists("00000000000000000003.log.deleted") && !log.exists("00000000000000000000.log.deleted")
    );
    log.clock.advance_ms(60_000);
    assert_eq!(log.log().unlink_due(), 3);
}

/// A message of magic 1.
fn message(offset: i64, codec: Codec, key: Option<&[u8]>, value: Option<&[u8]>) -> Vec<u8> {
    let mut body = [&[1, codec.id() as u8][..], &NOW.to_be_bytes()].concat();
    for field in [key, value] {
        body.extend(field.map_or(-1, |field| field.len() as i32).to_be_bytes());
        body.extend(field.unwrap_or_default());
    }
    let mut checksum = Checksum::new(1);
    checksum.update(&body);
    let length = body.len() as i32 + 4;
    [
        &offset.to_be_bytes()[..],
        &length.to_be_bytes(),
        &checksum.finish().to_be_bytes(),
        &body,
    ]
    .concat()
}

#[test]
fn messages_of_old_formats_are_cleaned_and_upgraded() {
    let mut log = CompactedLog::unopened(&[]);
    let plain = |offset, key: &[u8], value| message(offset, Codec::None, Some(key), value);
    let inner = [
        plain(0, b"a", Some(b"2")),
        plain(1, b"c", None),
        plain(2, b"d", Some(b"1")),
    ]
    .concat();
    let wrapped = compression::compress(Codec::Gzip, &inner, None).unwrap();
    let messages = [
        plain(0, b"a", Some(b"1")),
        plain(1, b"b", Some(b"1")),
        message(4, Codec::Gzip, None, Some(&wrapped)),
    ];
    log.put_log(0, &messages);
    log.open(false, 0).unwrap();
    log.segment(&["d=2"]);
    assert_eq!(
        log.clean(),
        ["1..1 b=1@1", "2..4 a=2@2 c=-@3 horizon+100", "5..5 d=2@5"]
    );
    let batches = stored(log.log());
    assert!(batches.iter().all(|batch| batch.header.magic == 2));
    assert_eq!(batches[1].header.codec(), Ok(Codec::Gzip));
    assert!(
        committed(log.log(), 1)
            .iter()
            .all(|record| record.timestamp == NOW)
    );
}
