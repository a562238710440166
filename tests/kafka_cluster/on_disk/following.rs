//! Random traffic, mostly in Kafka's default segments, and a user who follows all advice until there is none.
use super::site::{MIB, Site, commands};
use super::{DAY, HOUR, SMALL_SEGMENTS};
use crate::support::random::{Random, rounds, seed};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Traffic {
    Even,
    /// Quiet weeks of small records, and then most bytes within an hour.
    Bursty,
    /// The last write was days ago.
    Ended,
}

struct Topic<'a> {
    site: &'a Site,
    name: String,
    partitions: i32,
    traffic: Traffic,
    unread: i64,
}

impl<'a> Topic<'a> {
    fn random(site: &'a Site, number: u64) -> Self {
        let mut random = Random::seeded(seed(80) + number);
        let traffic = [Traffic::Even, Traffic::Bursty, Traffic::Ended][number as usize % 3];
        let segments = if number.is_multiple_of(4) {
            random.pick(&[SMALL_SEGMENTS, "segment.ms=86400000"])
        } else {
            ""
        };
        let (limit_ms, oldest_ms) =
            random.pick(&[(7 * DAY, 5 * DAY), (30 * DAY, 20 * DAY), (30 * DAY, 28 * DAY)]);
        let (name, partitions) = (
            format!("{traffic:?}-{number}").to_lowercase(),
            random.between(1, 2) as i32,
        );
        site.create(
            &name,
            partitions,
            &format!("{segments} retention.ms={limit_ms} file.delete.delay.ms=100"),
        );
        // The larger size is more than Tidemark reads whole.
        let (bytes, half) = (
            random.pick(&[4 * MIB, 20 * MIB]) / i64::from(partitions),
            random.between(30, 50),
        );
        let spread = |count: i64, from_ms: i64, to_ms: i64| {
            (0..count).map(move |place| from_ms - (from_ms - to_ms) * place / (count - 1))
        };
        let position = random.pick(&[None, Some(half), Some(2 * half), Some(2 * half)]);
        for partition in 0..partitions {
            match traffic {
                Traffic::Even => {
                    site.produce(&name, partition, bytes / half / 2, spread(2 * half, oldest_ms, 0))
                }
                Traffic::Ended => site.produce(
                    &name,
                    partition,
                    bytes / half / 2,
                    spread(2 * half, oldest_ms, 4 * DAY),
                ),
                Traffic::Bursty => {
                    site.produce(
                        &name,
                        partition,
                        bytes / half / 10,
                        spread(half, oldest_ms, 2 * HOUR),
                    );
                    site.produce(&name, partition, bytes / half, spread(half, HOUR / 2, 0));
                }
            }
            position.inspect(|offset| site.commit(&name, partition, *offset));
        }
        let unread = position.map_or(0, |offset| (2 * half - offset) * i64::from(partitions));
        Self {
            site,
            name,
            partitions,
            traffic,
            unread,
        }
    }

    fn records(&self) -> i64 {
        self.site.records(&self.name, self.partitions)
    }

    fn follow_the_overview(&self, prefers_trim: bool) {
        let Self {
            site,
            name,
            partitions,
            ..
        } = self;
        let printed = site.shell.run(&format!("tidemark topics {name} {}", site.flags));
        assert_eq!(commands(&printed), [""; 0]);
        let topic = &site.json(&format!("topics {name}"))["topics"][0];
        let trim = &topic["proposedTrim"];
        let (promised, setting) = match prefers_trim {
            true => (
                &trim["estimatedSavingBytes"],
                format!("trim.olderThan={}ms --headroom 10s", trim["olderThanMs"]),
            ),
            false => (
                &topic["advisedSavingBytes"],
                format!("retention.ms={}", topic["advisedRetentionMs"]),
            ),
        };
        if let Some(promised @ 1..) = promised.as_i64() {
            let before = site.bytes_on_disk(name, *partitions);
            site.shell.run(&format!(
                "tidemark apply {} --topic {name} --set {setting} --yes",
                site.flags
            ));
            site.until_shrunk_to(name, *partitions, before - promised);
        }
        assert!(self.traffic == Traffic::Ended || self.records() > 0, "{printed}");
    }

    /// Returns the number of commands.
    fn follow_the_commands(&self) -> usize {
        let Self {
            site,
            name,
            partitions,
            ..
        } = self;
        let (mut at_most, mut count) = (site.bytes_on_disk(name, *partitions), 0);
        let mut next = site.proposal(name);
        while let Some(proposal) = next {
            println!("{proposal:?}");
            assert!(proposal.step.frees_bytes > 0 && count < 10, "{proposal:?}");
            site.shell.run(&format!("{} --yes", proposal.command));
            (at_most, count) = (at_most - proposal.step.frees_bytes, count + 1);
            next = site.proposal(name).or_else(|| {
                site.until_shrunk_to(name, *partitions, at_most);
                at_most = site.bytes_on_disk(name, *partitions);
                site.proposal(name)
            });
            assert!(
                self.records() >= self.unread.max((!proposal.step.deletes_all).into()),
                "{proposal:?}"
            );
        }
        count
    }
}

pub fn frees_at_least_what_is_promised(site: &Site) {
    let follow = |number: u64| {
        let topic = Topic::random(site, number);
        if number % 4 != 3 {
            topic.follow_the_overview(number % 4 == 1);
        }
        topic.follow_the_commands()
    };
    // Each trim watches its readers for a while.
    for numbers in Vec::from_iter(rounds(9, 45)).chunks(9) {
        let commands: usize = std::thread::scope(|scope| {
            let threads = Vec::from_iter(numbers.iter().map(|number| scope.spawn(|| follow(*number))));
            threads.into_iter().map(|thread| thread.join().unwrap()).sum()
        });
        assert!(commands > 0);
    }
}
