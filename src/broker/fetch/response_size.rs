//! How much of a large backlog one Fetch response holds.
//!
//! A client copies a response into one buffer before it reads a record. With tens of MiB, which the limits of a
//! request allow, that buffer is fresh memory and outgrows the processor's cache: librdkafka then needs twice the
//! time for each byte. But every response costs a round trip, so a distant client gets large ones.
//!
//! Invariants: a partition that would get a whole batch still gets one, so none starves, in whatever order a
//! client asks. A response of up to [`NEAR_BYTES`] stays as Kafka gives it: the guard of a cluster fetches less
//! than that, and takes a short answer for the end of a segment.
use std::time::Duration;

use tidemark_log::segment::batch_file;
use tokio::time::Instant;

use crate::connection::response_writer::FileRange;

/// What a response aims at for a client nearby.
const NEAR_BYTES: usize = 4 << 20;

/// What it aims at for each millisecond between a response and the next request, where that is more.
const BYTES_PER_MS: usize = 1 << 20;

/// No partition is shortened below this.
const LEAST_SHARE: usize = 256 << 10;

/// Batches whose headers are read to end a range on a border. Where they are smaller, little is sent in vain.
const MOST_HEADERS: usize = 16;

/// How soon the client of a connection fetches again.
#[derive(Debug, Default)]
pub(crate) struct FetchPace {
    answered: Option<Instant>,
    /// The pause includes a round trip, also through a proxy.
    shortest_pause: Option<Duration>,
}

impl FetchPace {
    /// The last byte of a response was written.
    pub(crate) fn answered(&mut self, now: Instant) {
        self.answered = Some(now);
    }

    /// A request arrived; returns how many bytes of records its response should aim at.
    pub(crate) fn asked(&mut self, now: Instant) -> usize {
        let pause = self.answered.take().map(|answered| now - answered);
        self.shortest_pause = self.shortest_pause.into_iter().chain(pause).min();
        let pause_ms = self.shortest_pause.unwrap_or_default().as_millis();
        let pause_ms = usize::try_from(pause_ms).unwrap_or(usize::MAX);
        pause_ms.saturating_mul(BYTES_PER_MS).max(NEAR_BYTES)
    }
}

/// Shortens the long ranges to equal shares of about `aim` bytes. None ends up below `min_bytes`.
pub(crate) fn shorten<'a>(ranges: impl Iterator<Item = &'a mut FileRange>, aim: usize, min_bytes: i32) {
    let least = usize::try_from(min_bytes).unwrap_or(0).max(LEAST_SHARE);
    let long: Vec<_> = ranges.filter(|range| range.length > least).collect();
    if long.iter().map(|range| range.length).sum::<usize>() <= aim {
        return;
    }
    let share = (aim / long.len()).max(least);
    for range in long.into_iter().filter(|range| range.length > share) {
        range.length = length_for(range, share);
    }
}

/// At least `share` bytes of a longer range, and at least its first batch.
fn length_for(range: &FileRange, share: usize) -> usize {
    let bytes = range.position..range.position.saturating_add(range.length as u64);
    let mut batches = batch_file::batches_in(range.file.as_ref(), bytes).map_while(Result::ok);
    let mut length = 0;
    for _ in 0..MOST_HEADERS {
        let Some(batch) = batches.next() else {
            return range.length;
        };
        length += batch.header.size as usize;
        if length >= share {
            return length;
        }
    }
    share
}

#[cfg(test)]
mod tests {
    use tidemark_protocol::client::Client;

    use super::*;
    use crate::limits::Limits;
    use crate::test_broker::TestBroker;
    use crate::test_requests::{Ask, batch, produce, sizes};

    #[test]
    fn the_aim_follows_the_shortest_pause() {
        let (mut pace, mut now) = (FetchPace::default(), Instant::now());
        assert_eq!(pace.asked(now), NEAR_BYTES);
        for (pause_ms, mebibytes) in [(70, 70), (5_000, 70), (9, 9), (1, 4), (70, 4)] {
            now += Duration::from_secs(1);
            pace.answered(now);
            now += Duration::from_millis(pause_ms);
            assert_eq!(pace.asked(now), mebibytes << 20, "after {pause_ms} ms");
        }
    }

    #[tokio::test]
    async fn every_partition_gets_its_share_unless_the_client_wants_more_or_is_far() {
        let broker = TestBroker::new();
        let topic = broker.add("events", 6);
        let (address, _stop) = broker.serve(Limits::default()).await;
        let mut producer = Client::connect(address, "producer").await.unwrap();
        let (small, medium, large) = (batch(1, 10_000), batch(1, 300_000), batch(1, 1_000_000));
        let logs = [
            (&medium, 8),
            (&medium, 8),
            (&small, 200),
            (&large, 3),
            (&large, 3),
            (&small, 1),
        ];
        for (partition, (batch, count)) in (0..).zip(logs) {
            for _ in 0..count {
                produce(&mut producer, &topic, 9, vec![(partition, batch.clone())]).await;
            }
        }
        let mut ask = Ask::new(12, (0..6).map(|partition| (&*topic, partition, 0)).collect());
        ask.max_bytes = 50 << 20;
        let lengths = async |ask: &Ask<'_>, client: &mut Client| -> Vec<usize> {
            let sizes = sizes(&ask.send(client).await);
            sizes.into_iter().map(|(.., length)| length).collect()
        };
        let everything = logs.map(|(batch, count)| batch.len() * count);

        let mut client = Client::connect(address, "consumer").await.unwrap();
        let (three, one) = (medium.len() * 3, large.len());
        let shares = [three, three, NEAR_BYTES / 5, one, one, small.len()];
        assert_eq!(lengths(&ask, &mut client).await, shares);
        // The broker shares this thread, so it has noted its answer before the pause begins.
        tokio::time::sleep(Duration::from_millis(50)).await;
        assert_eq!(lengths(&ask, &mut client).await, everything);

        ask.min_bytes = 10 << 20;
        assert_eq!(lengths(&ask, &mut producer).await, everything);
    }
}
