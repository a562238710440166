use proptest::prelude::*;

use super::*;

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn one() -> ProducerStates {
    let batch = ProducedBatch {
        last_sequence: 4,
        last_offset: 104,
        offset_delta: 4,
        timestamp: 1000,
    };
    let mut states = ProducerStates::default();
    states.restore(9, ProducerEntry::restored(0, -1, 1000, None, Some(batch)));
    states
}

#[test]
fn golden_snapshots() {
    assert_eq!(hex(&encode(&ProducerStates::default())), "000148674bc700000000");
    let bytes = encode(&one());
    assert_eq!(
        hex(&bytes),
        "0001da15b88100000001000000000000000900000000000400000000000000680000000400000000000003e8ffffffffffffffffffffffff"
    );
    let mut read = ProducerStates::default();
    for (producer_id, entry) in decode(&bytes).unwrap() {
        read.restore(producer_id, entry);
    }
    assert_eq!(read, one());
}

#[test]
fn damage_is_reported() {
    let good = encode(&one());
    for cut in 1..=good.len() {
        assert!(decode(&good[..good.len() - cut]).is_err(), "{cut} bytes cut");
    }
    for at in 0..good.len() {
        let mut bytes = good.clone();
        bytes[at] ^= 1;
        assert!(decode(&bytes).is_err(), "byte {at} flipped");
    }
    // A count that promises two billion entries, with a right checksum.
    let mut bytes = good[..10].to_vec();
    bytes[6..10].copy_from_slice(&i32::MAX.to_be_bytes());
    let crc = crc_fast::crc32_iscsi(&bytes[6..]);
    bytes[2..6].copy_from_slice(&crc.to_be_bytes());
    assert!(decode(&bytes).unwrap_err().contains("do not fit"));
}

#[test]
fn snapshots_without_a_segment_go() {
    assert_eq!(strays(&[1, 2, 3, 4], &[0, 1, 2]), [3]);
    assert_eq!(strays(&[1, 2], &[0, 1, 2]), Vec::<i64>::new());
    assert_eq!(strays(&[1, 3, 5], &[0, 5]), [1, 3]);
    assert_eq!(strays(&[1, 3], &[0, 5]), [1, 3]);
    assert_eq!(strays(&[7], &[]), Vec::<i64>::new());
}

fn entry() -> impl Strategy<Value = ProducerEntry> {
    let batch = (0..i32::MAX, 0..i64::MAX, any::<i32>());
    (
        0_i16..i16::MAX,
        any::<i32>(),
        any::<i64>(),
        proptest::option::of(0..i64::MAX),
        proptest::option::of(batch),
    )
        .prop_map(|(epoch, coordinator_epoch, timestamp, open_txn_from, batch)| {
            let batch = batch.map(|(last_sequence, last_offset, offset_delta)| ProducedBatch {
                last_sequence,
                last_offset,
                offset_delta,
                timestamp,
            });
            ProducerEntry::restored(epoch, coordinator_epoch, timestamp, open_txn_from, batch)
        })
}

proptest! {
    #[test]
    fn snapshots_survive(producers in proptest::collection::btree_map(0..i64::MAX, entry(), 0..20)) {
        let mut states = ProducerStates::default();
        for (producer_id, entry) in &producers {
            states.restore(*producer_id, entry.clone());
        }
        let read = decode(&encode(&states)).unwrap();
        prop_assert_eq!(read, producers.into_iter().collect::<Vec<_>>());
    }

    #[test]
    fn any_bytes_are_refused(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        prop_assert!(decode(&bytes).is_err());
    }
}
