//! In random histories no record's file outlives the worst case that `maxAge` is checked against.
use tidemark_core::max_age::AgeSettings;
use tidemark_core::retention::Rules;
use tidemark_core::settings::TopicSettings;

use super::world::{delete, view};
use crate::partition::{Partition, Record};
use crate::support::random::{Random, rounds};

/// The settings of a history, and the longest time from the writing of a record to the unlinking of its file.
fn history(seed: u64) -> (AgeSettings, i64) {
    let mut random = Random::seeded(seed);
    let settings = TopicSettings {
        retention_ms: random.between(0, 40),
        segment_ms: random.between(1, 40),
        message_timestamp_after_max_ms: random.between(0, 20),
        file_delete_delay_ms: random.between(0, 10),
        segment_bytes: random.pick(&[30, 1_000]),
        ..TopicSettings::default()
    };
    let ages = AgeSettings::new(&settings, random.between(1, 20));
    let (rules, rolls_when_idle) = (Rules::from(&settings), random.one_in(2));
    let mut now = 1_000_000;
    let mut log = Partition::new(now);
    let (mut written, mut longest) = (Vec::new(), 0);
    let (mut next_pass, last_append) = (now + random.between(0, ages.check_interval_ms), now + 100);
    let mut next_append = now;
    while now <= last_append || log.start < log.end {
        now = if next_append <= last_append {
            next_append.min(next_pass)
        } else {
            next_pass
        };
        if now == next_append {
            let timestamp = match random.below(8) {
                0 => now - random.between(0, 100),
                1 => -1,
                2..5 => now + ages.ahead_ms,
                _ => now + random.between(0, ages.ahead_ms + 1),
            };
            let record = Record {
                offset: log.end,
                timestamp,
                size: 10,
            };
            log.append(record, now, &rules);
            written.push(now);
            next_append += random.between(1, 15);
        }
        if now == next_pass {
            next_pass += ages.check_interval_ms;
            let is_idle = log
                .active_since()
                .is_some_and(|since| now - since > rules.segment_ms);
            if rolls_when_idle && is_idle {
                log.roll(now);
            }
            let plan = view(&log, now).plan(&rules);
            if plan.rolls_active {
                log.roll(now);
            }
            if !plan.is_empty() {
                let first = written[usize::try_from(log.start).unwrap()];
                longest = longest.max(now + ages.file_delete_delay_ms - first);
                delete(&mut log, plan.deleted());
            }
        }
    }
    (ages, longest)
}

#[test]
fn no_file_outlives_the_worst_case_and_each_of_its_terms_is_needed() {
    let mut is_needed = [false; 5];
    for seed in rounds(20_000, 1_000_000) {
        let (settings, longest) = history(seed);
        let worst = settings.longest_stay().ms().unwrap();
        assert!(longest <= worst, "seed {seed}: {longest} ms under {settings:?}");
        for (needed, (_, ms)) in is_needed.iter_mut().zip(settings.terms()) {
            *needed |= longest > worst - ms;
        }
    }
    assert_eq!(is_needed, [true; 5]);
}
