//! The types that a `rust_paths.rs` writes as `_`. They have no public path, but a program can use their fields and
//! methods on a value that it gets from the library.
#![allow(deprecated, reason = "programs of a release still call these")]
use tidemark::{ControlClient, Storage as _};

#[test]
fn the_demand_on_a_volume_keeps_its_fields_and_methods() {
    // It sends no request, so it knows no demand.
    let storage = ControlClient::new("127.0.0.1:1", None).unwrap();
    let empty = storage.volume_demand().unwrap_or_default();
    let of = |limit: i64| empty.with_partition(Some(limit), 10);
    let unlimited = of(90).with_partition(None, 10);
    assert_eq!(
        (unlimited.worst_case_bytes, unlimited.segment_bytes),
        (100_i64, 10_i64)
    );
    assert_eq!(unlimited.unlimited_partitions, 1_u32);

    // From 0.7.0 on.
    assert!(!of(95).outdates(of(90), 1_000));
    assert!(of(95).outdates(of(90), 100));
    assert!(of(110).outdates(of(90), 1_000) && of(70).outdates(of(90), 1_000));
    assert!(unlimited.outdates(of(90), 1_000));
    // From 0.7.1 on.
    assert_eq!(of(95).exceeds(100), (true, false));
}
