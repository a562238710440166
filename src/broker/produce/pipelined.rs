//! Produce requests that arrived together: their batches are appended with one write for each partition.
//!
//! Only plain requests are appended ahead, those whose every batch the log accepts at little cost. The first
//! other request ends the run, and is handled in its turn like one that came alone. So are the answers: each
//! request waits for its own records to be durable, and for no later ones.
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Instant;

use tidemark_core::access::Operation;
use tidemark_log::append::DiskWait;
use tidemark_log::pipelined::CheckedBatch;
use tidemark_protocol::byte_reader::ByteReader;
use tidemark_protocol::frame;

use super::produce_budget::{TIME_SLICE, checked_at_once};
use super::{Attempt, FLEXIBLE_FROM, MAX, MIN, check_request, read};
use crate::authorization::Permissions;
use crate::broker::Broker;
use crate::limits::FREE_ELEMENTS;
use crate::partition::Partition;

/// The most batches of a run; their outcomes are held without a charge.
const MOST_BATCHES: usize = 2 * FREE_ELEMENTS;

/// The outcomes of the batches whose requests have not had their turn yet, in the order in which they were sent.
/// A batch has none if it, or an earlier one of its partition, has to wait for the disk.
pub(crate) type Ahead = VecDeque<Option<Attempt>>;

type Checked<'a> = (Arc<Partition>, CheckedBatch<'a>);

/// Appends the batches of the plain requests at the front of `frames`, which are Produce requests.
pub(crate) fn append_ahead<'a, S: Broker>(
    service: &S,
    permissions: &Permissions,
    frames: impl Iterator<Item = &'a [u8]>,
) -> Ahead {
    if service.accepts_produce().is_err() {
        return Ahead::new();
    }
    let began = Instant::now();
    let mut checked = Vec::new();
    for frame in frames {
        let whole = checked.len();
        if check(service, permissions, frame, began, &mut checked).is_none() {
            checked.truncate(whole);
            break;
        }
    }
    append(checked)
}

/// Adds the batches of a request to `checked`; `None` if it is not plain, or the run is long enough.
fn check<'a, S: Broker>(
    service: &S,
    permissions: &Permissions,
    frame: &'a [u8],
    began: Instant,
    checked: &mut Vec<Checked<'a>>,
) -> Option<()> {
    let (version, body) = version_and_body(frame)?;
    let envelope = read(version, body).ok()?;
    let is_plain = envelope.transactional_id.is_none()
        && (-1..=1).contains(&envelope.acks)
        && !envelope.partitions.is_empty()
        && checked.len() + envelope.partitions.len() <= MOST_BATCHES;
    is_plain.then_some(())?;
    for sent in &envelope.topics {
        let topic = sent.key.find(service);
        let topic =
            topic.filter(|topic| !topic.internal && permissions.may_topic(Operation::Write, &topic.name))?;
        for sent in envelope.partitions.get(sent.partitions.clone())? {
            (began.elapsed() < TIME_SLICE).then_some(())?;
            let records = body.get(sent.records.clone()?)?;
            check_request(version, records).ok()?;
            let partition = topic.partition(sent.index)?;
            let batch = partition.log()?.check(records, checked_at_once(records)).ok()?;
            (!batch.is_transactional()).then_some(())?;
            checked.push((Arc::clone(partition), batch));
        }
    }
    Some(())
}

fn version_and_body(frame: &[u8]) -> Option<(i16, &[u8])> {
    let mut header = ByteReader::new(frame, false);
    let version = frame::request_prefix(&mut header).ok()?.version;
    header.nullable_string16().ok()?;
    if version >= FLEXIBLE_FROM {
        header.skip_tagged_fields().ok()?;
    }
    (MIN..=MAX)
        .contains(&version)
        .then_some((version, frame.get(header.position()..)?))
}

fn append(checked: Vec<Checked<'_>>) -> Ahead {
    let mut outcomes = Ahead::from_iter(checked.iter().map(|_| None));
    let mut by_partition: Vec<(Arc<Partition>, Vec<usize>, Vec<CheckedBatch<'_>>)> = Vec::new();
    for (place, (partition, batch)) in checked.into_iter().enumerate() {
        match by_partition
            .iter_mut()
            .find(|(known, ..)| Arc::ptr_eq(known, &partition))
        {
            Some((_, places, batches)) => {
                places.push(place);
                batches.push(batch);
            }
            None => by_partition.push((partition, vec![place], vec![batch])),
        }
    }
    for (partition, places, batches) in by_partition {
        let appended = partition
            .log()
            .into_iter()
            .flat_map(|log| log.append_all(&batches, partition.leader_epoch(), DiskWait::Refused));
        for (place, outcome) in places.into_iter().zip(appended) {
            outcomes[place] = Some((Arc::clone(&partition), outcome));
        }
    }
    outcomes
}
