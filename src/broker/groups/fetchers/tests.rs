use super::*;

const TOPIC: Uuid = Uuid::from_u128(1);

fn client(name: &str, connection: u64) -> ClientIdentity {
    ClientIdentity {
        id: name.into(),
        host: "/192.0.2.1".into(),
        connection,
        principal: tidemark_net::principal::Principal::anonymous(),
    }
}

fn charged(fetchers: &Fetchers) -> usize {
    let of_shard = |shard: &Mutex<Shard>| {
        shard
            .lock()
            .sources
            .values()
            .map(|source| source.charge.bytes)
            .sum::<usize>()
    };
    fetchers.shards.iter().map(of_shard).sum()
}

fn at(ms: i64) -> Now {
    Now {
        monotonic_ms: ms,
        wall_ms: 1_000_000 + ms,
    }
}

fn fetch(fetchers: &Fetchers, client: &ClientIdentity, partition: i32, offset: i64, ms: i64) -> usize {
    let position = FetchPosition {
        topic_id: TOPIC,
        partition,
        offset,
        log_start: 0,
    };
    let moved = fetchers.fetched(client, &[position], at(ms));
    moved.map_or(0, |(_, moved)| moved.len())
}

/// Name of a fetcher and, by partition, its offsets.
type Shown = (String, Vec<(i32, Vec<i64>)>);

fn offsets(fetchers: &Fetchers, ms: i64) -> Vec<Shown> {
    let found = fetchers.on("t", TOPIC, ms);
    found
        .into_iter()
        .map(|fetcher| {
            let positions = fetcher.positions.into_iter().map(|(partition, connections)| {
                (
                    partition,
                    connections.into_iter().map(|(offset, _)| offset.0).collect(),
                )
            });
            (fetcher.name.to_string(), positions.collect())
        })
        .collect()
}

#[test]
fn the_last_fetch_counts_for_ten_minutes() {
    let fetchers = Fetchers::limited(usize::MAX / 8);
    let kcat = client("kcat", 1);
    assert_eq!(fetch(&fetchers, &kcat, 0, 5, 0), 1);
    assert_eq!(fetch(&fetchers, &kcat, 0, 5, 10), 0, "it did not move");
    assert_eq!(fetch(&fetchers, &kcat, 0, 9, 20), 1);
    assert_eq!(fetch(&fetchers, &kcat, 0, 2, 30), 1, "backwards is a move too");
    let expected = vec![("kcat@192.0.2.1".to_owned(), vec![(0, vec![2])])];
    assert_eq!(offsets(&fetchers, RETENTION_MS + 29), expected);
    assert_eq!(offsets(&fetchers, RETENTION_MS + 30), []);
    assert!(fetchers.sweep(RETENTION_MS + 29).is_empty());
    let gone = fetchers.sweep(RETENTION_MS + 30);
    assert_eq!(
        gone.into_iter().collect::<Vec<_>>(),
        [(TOPIC, "kcat@192.0.2.1".into())]
    );
    assert_eq!(charged(&fetchers), 0);
}

#[test]
fn two_consumers_of_one_name_do_not_hide_each_other() {
    let fetchers = Fetchers::limited(usize::MAX / 8);
    fetch(&fetchers, &client("kcat", 1), 0, 900, 0);
    fetch(&fetchers, &client("kcat", 2), 0, 250, 0);
    fetch(&fetchers, &client("kcat", 1), 0, 950, 1);
    let expected = vec![("kcat@192.0.2.1".to_owned(), vec![(0, vec![250, 950])])];
    assert_eq!(offsets(&fetchers, 2), expected);
}

#[test]
fn a_closed_connection_gives_way_to_the_next_that_is_no_further_back() {
    let fetchers = Fetchers::limited(usize::MAX / 8);
    let (first, second) = (client("kcat", 1), client("kcat", 2));
    fetch(&fetchers, &first, 0, 100, 0);
    fetch(&fetchers, &first, 1, 100, 0);
    fetchers.disconnected(&first);
    // It still counts: its owner may come back.
    let expected = vec![("kcat@192.0.2.1".to_owned(), vec![(0, vec![100]), (1, vec![100])])];
    assert_eq!(offsets(&fetchers, 1), expected);
    fetch(&fetchers, &second, 0, 100, 2);
    fetch(&fetchers, &second, 1, 99, 2);
    let expected = vec![(
        "kcat@192.0.2.1".to_owned(),
        vec![(0, vec![100]), (1, vec![99, 100])],
    )];
    assert_eq!(offsets(&fetchers, 3), expected);
    fetch(&fetchers, &second, 1, 100, 4);
    let expected = vec![("kcat@192.0.2.1".to_owned(), vec![(0, vec![100]), (1, vec![100])])];
    assert_eq!(offsets(&fetchers, 5), expected);
    let held = charged(&fetchers);
    fetchers.sweep(0);
    assert!(held >= charged(&fetchers));
    // An open connection never gives way.
    fetch(&fetchers, &client("kcat", 3), 0, 500, 6);
    assert_eq!(offsets(&fetchers, 7)[0].1[0].1, [100, 500]);
}

#[test]
fn who_speaks_for_a_group_is_known_by_topic() {
    let fetchers = Fetchers::limited(usize::MAX / 8);
    let kcat = client("kcat", 1);
    fetch(&fetchers, &kcat, 0, 100, 0);
    let member = (Arc::from("g"), Arc::from("m"));
    fetchers.attribute(&kcat, &member, ["t"], 0);
    fetchers.attribute(&kcat, &(Arc::from("h"), Arc::from("m")), ["other"], 0);
    let members = |ms| fetchers.on("t", TOPIC, ms)[0].members.clone();
    assert_eq!(members(1), BTreeSet::from([member]));
    fetch(&fetchers, &kcat, 0, 101, RETENTION_MS - 1);
    assert_eq!(members(RETENTION_MS), BTreeSet::new());
}

#[test]
fn names_without_end_are_not_all_remembered() {
    let most = 64 << 10;
    let fetchers = Fetchers::limited(most);
    let known = client("known", 0);
    assert_eq!(fetch(&fetchers, &known, 0, 1, 0), 1);
    assert!(!fetchers.memory.has_overflowed(TOPIC));
    for number in 0..2_000 {
        let other = client(&format!("{number}-{}", "x".repeat(500)), number);
        fetch(&fetchers, &other, 0, 1, 0);
        let member = (Arc::from("g".repeat(500)), Arc::from(""));
        fetchers.attribute(&other, &member, [number.to_string().as_str()], 0);
    }
    let held = charged(&fetchers);
    assert!((most / 2..=most).contains(&held), "{held}");
    // Other addresses and other topics are not affected.
    let mut elsewhere = client(&"y".repeat(2_000), 0);
    elsewhere.host = "/192.0.2.2".into();
    assert_eq!(fetch(&fetchers, &elsewhere, 0, 1, 0), 1);
    assert!(!fetchers.memory.has_overflowed(Uuid::from_u128(2)));
    // Who was there before is still followed.
    assert_eq!(fetch(&fetchers, &known, 0, 7, 1), 1);
    let of_known = |fetchers: &Fetchers| {
        let all = offsets(fetchers, 1);
        all.into_iter().find(|(name, _)| name.starts_with("known@"))
    };
    assert_eq!(of_known(&fetchers).unwrap().1, [(0, vec![7])]);
    // That a consumer is missing is known for as long as it would have been remembered.
    fetchers.sweep(RETENTION_MS - 1);
    assert!(fetchers.memory.has_overflowed(TOPIC));
    fetchers.sweep(RETENTION_MS);
    assert!(!fetchers.memory.has_overflowed(TOPIC));
    assert_eq!(fetch(&fetchers, &client("later", 1), 0, 1, RETENTION_MS), 1);
}

#[test]
fn who_comes_or_goes_back_is_news() {
    let fetchers = Fetchers::limited(usize::MAX / 8);
    let kcat = client("kcat", 1);
    let mut changed = |offset| {
        fetch(&fetchers, &kcat, 0, offset, 0);
        fetchers.take_changed()
    };
    assert_eq!(
        [5, 5, 9, 2, 3].map(&mut changed),
        [true, false, false, true, false]
    );
}

#[test]
fn the_last_fetch_of_a_member_that_dies_stays_with_its_group() {
    let (fetchers, member) = (Fetchers::limited(1 << 20), client("app", 1));
    fetchers.attribute(&member, &("billing".into(), "m".into()), ["t"], 0);
    fetch(&fetchers, &member, 0, 7, 5_000);
    fetchers.sweep(RETENTION_MS + 1_000);
    assert_eq!(fetchers.on("t", TOPIC, RETENTION_MS + 1_000)[0].members.len(), 1);
}
