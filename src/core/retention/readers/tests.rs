use super::*;
use crate::contract::IgnoredReader;

#[test]
fn patterns_match_whole_names_with_stars_for_any_run() {
    for (pattern, name, expected) in [
        ("old", "old", true),
        ("old", "older", false),
        ("old*", "older", true),
        ("*old", "very-old", true),
        ("*old", "older", false),
        ("scratch-*", "scratch-", true),
        ("scratch-*", "scratch", false),
        ("a*b*c", "a-b-b-c", true),
        ("a*b*c", "a-c-b", false),
        ("a*a", "a", false),
        ("*", "", true),
        ("", "", true),
        ("", "a", false),
        ("**", "x", true),
        ("é*", "éa", true),
        ("a.b", "axb", false),
    ] {
        assert_eq!(matches(pattern, name), expected, "{pattern:?} against {name:?}");
    }
}

#[test]
fn a_position_that_cannot_be_one_on_this_log_is_unknown() {
    let of = |known| CountedPosition::of(known, false, 5);
    assert_eq!(
        of(PositionState::At(5)),
        Some(CountedPosition::At(5)),
        "the log end itself is caught up"
    );
    assert_eq!(
        of(PositionState::At(6)),
        Some(CountedPosition::Unknown(Unknown::BeyondEnd(6)))
    );
    assert_eq!(
        of(PositionState::At(-1)),
        Some(CountedPosition::Unknown(Unknown::Negative(-1)))
    );
    assert_eq!(
        of(PositionState::EarlierTopic(3)),
        Some(CountedPosition::Unknown(Unknown::EarlierTopic(3)))
    );
    assert_eq!(of(PositionState::Assigned), Some(CountedPosition::FromStart));
    assert_eq!(
        (of(PositionState::Absent), of(PositionState::Expired(Some(3)))),
        (None, None)
    );
}

#[test]
fn a_required_group_counts_wherever_nothing_is_known_of_it() {
    let of = |known| CountedPosition::of(known, true, 5);
    assert_eq!(
        of(PositionState::Absent),
        Some(CountedPosition::Unknown(Unknown::NeverCommitted))
    );
    assert_eq!(
        of(PositionState::Assigned),
        Some(CountedPosition::FromStart),
        "it is alive and reads from the start"
    );
    assert_eq!(
        of(PositionState::Expired(Some(3))),
        Some(CountedPosition::Unknown(Unknown::Expired(Some(3))))
    );
    assert_eq!(of(PositionState::At(3)), Some(CountedPosition::At(3)));
}

#[test]
fn groups_are_ignored_by_name_fetchers_never_and_required_groups_stay() {
    let readers = [
        Reader::group("old", [PositionState::At(1)]),
        Reader::group("batch", [PositionState::At(2)]),
        Reader::fetcher("old", [PositionState::At(3)]),
    ];
    let policy = ReadersPolicy {
        required: vec!["batch".into(), "absent".into(), "absent".into()],
        ignored: vec![
            IgnoredReader {
                group: "x*".into(),
                reason: String::new(),
            },
            IgnoredReader {
                group: "*".into(),
                reason: "all".into(),
            },
        ],
        ..ReadersPolicy::default()
    };
    let counted = Counted::select(&readers, &policy);
    let all: Vec<_> = counted
        .all()
        .map(|(reader, required)| (reader.kind, &*reader.name, required))
        .collect();
    assert_eq!(
        all,
        [
            (ReaderKind::Group, "batch", true),
            (ReaderKind::Fetcher, "old", false),
            (ReaderKind::Required, "absent", true)
        ]
    );
    assert_eq!(counted.ignored, [(&readers[0], 1)]);
}
