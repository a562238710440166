//! Fetch (1): records from segment files to the socket.
//!
//! The response is encoded by hand and its records are not copied: each partition contributes a range of a
//! segment file that the connection sends from the page cache. Rules: the batch that contains the offset
//! comes first even if it starts below; the first batch of the first partition with data is sent even beyond
//! the limits (KIP-74); an error is answered at once, and so are records of a closed segment, which no
//! append can add to (Kafka's `DelayedFetch`); otherwise a request waits for `min_bytes`, and checks
//! again whenever one of its partitions changes. Each response starts with another partition, and a large
//! backlog comes in several.
//!
//! As in Kafka, a fetch does not verify the checksums of what it sends. Only a client that verifies them
//! notices a byte that has changed on the disk.
pub(crate) mod fetch_request;
pub(crate) mod fetch_session;
mod response;
mod response_size;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::messages;
use kafka_protocol::protocol::HeaderVersion;
use parking_lot::Mutex;
use tidemark_core::access::Operation;
use tidemark_log::error::LogError;
use tidemark_log::partition::PartitionLog;
use tidemark_log::phase::Phase;
use tidemark_log::read::request::{ByteLimit, Isolation, ReadError};
use tidemark_protocol::byte_reader::MAX_ELEMENTS;
use tidemark_protocol::error_code::ErrorCode;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::api_error;
use crate::broker::{Broker, ServedTopic};
use crate::connection::close_reason::CloseReason;
use crate::connection::response_writer::{EncodedResponse, FileRange};
use crate::fetch::fetch_request::{
    FetchRequest, RequestedPartition, TopicReference, WITH_SESSIONS, WITH_TOPIC_IDS,
};
use crate::fetch::fetch_session::{FetchContext, LastResponse, Session};
use crate::fetch::response_size::FetchPace;
use crate::group_coordinator::{FetchPosition, GroupCoordinator as _};
use crate::limits::{Charge, ELEMENT_BYTES, FREE_FRAME_BYTES};
use crate::partition::Partition;
use crate::registry::{ApiEntry, ApiHandler, Call};
use crate::server::Server;

/// The oldest version served.
const MIN: i16 = 4;
/// The newest version served.
const MAX: i16 = 18;

pub(crate) fn entry<S>() -> ApiEntry<S> {
    ApiEntry {
        key: 1,
        name: "Fetch",
        min: MIN,
        max: MAX,
        shown_from: MIN,
        request_header: messages::FetchRequest::header_version,
        schema: &[],
        decodes: |version, body| Ok(fetch_request::read(version, body).map(|_| 0)?),
        handler: ApiHandler::Fetch,
    }
}

/// State of a connection between fetches.
#[derive(Debug, Default)]
pub(crate) struct FetchState {
    waiter: Option<Arc<Notify>>,
    pace: FetchPace,
}

impl FetchState {
    /// The response to the last fetch is written.
    pub(crate) fn answered(&mut self) {
        self.pace.answered(Instant::now());
    }
}

/// One partition of a request, with its topic.
#[derive(Debug)]
struct FetchTarget {
    key: TopicReference,
    position: RequestedPartition,
    topic: Option<Arc<ServedTopic>>,
    /// The last response for it; only within a session.
    last_response: Option<LastResponse>,
    /// Answered even if nothing is new.
    always: bool,
    /// The client may not read it; `topic` is `None` then.
    is_denied: bool,
}

impl FetchTarget {
    fn partition(&self) -> Option<&Arc<Partition>> {
        self.topic.as_ref()?.partition(self.position.partition)
    }
}

/// The response for one partition.
#[derive(Debug)]
pub(crate) struct FetchedPartition {
    error: Option<ErrorCode>,
    /// The cause of `error`, if that is in the files.
    storage_error: Option<Box<LogError>>,
    high_watermark: i64,
    last_stable_offset: i64,
    log_start: i64,
    /// The largest epoch at or below the client's, and its end, where that is below the offset asked for.
    diverging: Option<(i32, i64)>,
    /// Aborted transactions in the range: producer id and first offset. `None` for read_uncommitted.
    aborted: Option<Vec<(i64, i64)>>,
    records: Option<FileRange>,
    /// Takes the place of `records`. See [`PartitionLog::marker_before`].
    marker: Option<Vec<u8>>,
}

impl FetchedPartition {
    fn failed(error: impl Into<Option<ErrorCode>>) -> Self {
        Self {
            error: error.into(),
            storage_error: None,
            high_watermark: -1,
            last_stable_offset: -1,
            log_start: -1,
            diverging: None,
            aborted: None,
            records: None,
            marker: None,
        }
    }

    /// The client's log diverges from this one at the end of an epoch.
    fn diverging(divergence: (i32, i64), log: &PartitionLog, read_committed: bool) -> Self {
        let bounds = log.bounds();
        Self {
            high_watermark: bounds.high_watermark,
            last_stable_offset: bounds.last_stable_offset,
            log_start: bounds.log_start,
            diverging: Some(divergence),
            aborted: read_committed.then(Vec::new),
            ..Self::failed(None)
        }
    }

    fn bytes(&self) -> usize {
        let marker = self.marker.as_ref().map_or(0, Vec::len);
        self.records.as_ref().map_or(marker, |records| records.length)
    }
}

/// The responses for all partitions.
#[derive(Debug)]
struct FetchResult {
    partitions: Vec<FetchedPartition>,
    bytes: usize,
    /// The response must not wait: it has an error, a diverging epoch, or records of a closed segment.
    at_once: bool,
}

impl FetchResult {
    fn is_enough(&self, min_bytes: i32) -> bool {
        self.at_once || i64::try_from(self.bytes).unwrap_or(i64::MAX) >= i64::from(min_bytes)
    }
}

/// Answers a request; may take up to its `max_wait_ms`.
pub(crate) async fn respond<S: Broker>(
    server: &Arc<Server<S>>,
    state: &mut FetchState,
    call: &Call,
    body: Bytes,
    frame: Charge,
) -> Result<EncodedResponse, CloseReason> {
    let aim = state.pace.asked(Instant::now());
    // Charged for the most elements the bytes could hold, until they are read.
    let most = (body.len() / fetch_request::SMALLEST_ELEMENT).min(MAX_ELEMENTS);
    let mut charge = server.budget.charge_elements(most).await;
    let request = fetch_request::read(call.version, &body)?;
    // The request may wait for long: it holds neither its frame nor a charge that others wait for.
    drop((body, frame));
    if request.elements.saturating_mul(ELEMENT_BYTES) <= FREE_FRAME_BYTES {
        charge = Charge::none();
    }
    let by_id = call.version >= WITH_TOPIC_IDS;
    let scope = if call.version >= WITH_SESSIONS {
        server
            .sessions
            .enter(&request, by_id, server.service.clock().monotonic())
    } else {
        FetchContext::Sessionless
    };
    let (mut targets, session) = match scope {
        FetchContext::Rejected(code) => return response::rejected(call, code).map_err(CloseReason::from),
        FetchContext::Sessionless => (targets_of_request(&*server.service, &request), None),
        FetchContext::Session { session, full } => {
            let targets = targets_of_session(&*server.service, &session.lock(), full);
            (targets, Some(session))
        }
    };
    authorize(call, &request, &mut targets);
    if request.replica_id < 0 {
        report(&*server.service, call, &targets);
    }
    let mut found = find_or_wait(server, state, &request, &targets, charge).await;
    // The client chooses how long it waits, and its access may have been revoked meanwhile.
    if authorize(call, &request, &mut targets) {
        found = find(&request, &targets, server.limits.max_fetch_bytes).partitions;
    }
    let ranges = found.iter_mut().filter_map(|found| found.records.as_mut());
    response_size::shorten(ranges, aim, request.min_bytes);
    let session_id = session.as_ref().map_or(0, |session| session.lock().id);
    if let Some(session) = &session {
        remember(session, &targets, &found);
    }
    count(server, call, &targets, &found);
    response::write(call, session_id, &targets, found).map_err(CloseReason::from)
}

/// Marks the targets that the client may not read; returns whether it marked any. Only super users may fetch
/// as a replica, whose position the guard does not count.
fn authorize(call: &Call, request: &FetchRequest, targets: &mut [FetchTarget]) -> bool {
    let permissions = &call.permissions;
    if !permissions.is_restricted() {
        return false;
    }
    let is_denied = |target: &FetchTarget| match (&target.key, &target.topic) {
        _ if request.replica_id >= 0 => permissions.check_cluster(Operation::Read).is_err(),
        (TopicReference::Name(name), _) => permissions.check_topic(Operation::Read, name).is_err(),
        (_, Some(topic)) => permissions.check_topic(Operation::Read, &topic.name).is_err(),
        (_, None) => false,
    };
    let mut has_marked = false;
    for of_topic in targets.chunk_by_mut(|one, next| one.key == next.key) {
        if of_topic
            .first()
            .is_some_and(|first| !first.is_denied && is_denied(first))
        {
            has_marked = true;
            for target in of_topic {
                (target.topic, target.is_denied) = (None, true);
            }
        }
    }
    has_marked
}

fn targets_of_request<S: Broker>(broker: &S, request: &FetchRequest) -> Vec<FetchTarget> {
    let mut targets = Vec::new();
    for topic in &request.topics {
        let known = resolve(broker, &topic.key);
        targets.extend(topic.partitions.iter().map(|position| FetchTarget {
            key: topic.key.clone(),
            position: *position,
            topic: known.clone(),
            last_response: None,
            always: true,
            is_denied: false,
        }));
    }
    targets
}

fn targets_of_session<S: Broker>(broker: &S, session: &Session, full: bool) -> Vec<FetchTarget> {
    let count = session.partitions.len();
    let order = (session.first..count).chain(0..session.first.min(count));
    let mut last: Option<(TopicReference, Option<Arc<ServedTopic>>)> = None;
    let mut targets = Vec::with_capacity(count);
    for index in order {
        let Some(((key, _), followed)) = session.partitions.get_index(index) else {
            continue;
        };
        let topic = match &last {
            Some((known, topic)) if known == key => topic.clone(),
            _ => resolve(broker, key),
        };
        last = Some((key.clone(), topic.clone()));
        targets.push(FetchTarget {
            key: key.clone(),
            position: followed.position,
            topic,
            last_response: followed.last_response,
            always: full || followed.last_response.is_none(),
            is_denied: false,
        });
    }
    targets
}

fn resolve<S: Broker>(broker: &S, key: &TopicReference) -> Option<Arc<ServedTopic>> {
    match key {
        TopicReference::Name(name) => broker.topic(name),
        TopicReference::Id(id) => broker.topic_by_id(*id),
    }
}

/// Reports the positions to the group coordinator.
fn report<S: Broker>(broker: &S, call: &Call, targets: &[FetchTarget]) {
    let positions: Vec<FetchPosition> = targets
        .iter()
        .filter_map(|target| {
            Some(FetchPosition {
                topic_id: target.topic.as_ref()?.id,
                partition: target.partition()?.index(),
                offset: target.position.fetch_offset,
                log_start: target.partition()?.log().map_or(0, |log| log.log_start()),
            })
        })
        .collect();
    if !positions.is_empty() {
        broker.groups().fetched(&call.client, &positions);
    }
}

async fn find_or_wait<S: Broker>(
    server: &Server<S>,
    state: &mut FetchState,
    request: &FetchRequest,
    targets: &[FetchTarget],
    charge: Charge,
) -> Vec<FetchedPartition> {
    let limit = server.limits.max_fetch_bytes;
    let result = find(request, targets, limit);
    let wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));
    if result.is_enough(request.min_bytes) || wait.is_zero() || targets.is_empty() {
        return result.partitions;
    }
    let Some(_permit) = server.budget.park(targets.len().saturating_mul(ELEMENT_BYTES)) else {
        return result.partitions;
    };
    drop(charge);
    let waiter = state.waiter.get_or_insert_default();
    // Registered before the partitions are read again, so that no change is missed.
    let _registrations: Vec<_> = targets
        .iter()
        .filter_map(|target| target.partition().and_then(|partition| partition.log()))
        .map(|log| log.wake_on_change(waiter))
        .collect();
    let deadline = Instant::now() + wait;
    loop {
        let result = find(request, targets, limit);
        if result.is_enough(request.min_bytes) {
            return result.partitions;
        }
        tokio::select! {
            biased;
            () = server.stop.cancelled() => return result.partitions,
            () = waiter.notified() => {}
            () = tokio::time::sleep_until(deadline) => return result.partitions,
        }
    }
}

fn find(request: &FetchRequest, targets: &[FetchTarget], limit: i32) -> FetchResult {
    let mut result = FetchResult {
        partitions: Vec::with_capacity(targets.len()),
        bytes: 0,
        at_once: false,
    };
    let mut left = request.max_bytes.min(limit).max(0);
    for target in targets {
        let found = find_one(request, target, left, result.bytes == 0);
        let bytes = found.bytes();
        result.bytes = result.bytes.saturating_add(bytes);
        left = left
            .saturating_sub(i32::try_from(bytes).unwrap_or(i32::MAX))
            .max(0);
        result.at_once |= found.error.is_some() || found.diverging.is_some();
        result.partitions.push(found);
    }
    if !result.is_enough(request.min_bytes) {
        let mut found = targets.iter().zip(&result.partitions);
        result.at_once =
            found.any(|(target, found)| found.bytes() > 0 && is_in_closed_segment(request, target));
    }
    result
}

fn is_in_closed_segment(request: &FetchRequest, target: &FetchTarget) -> bool {
    let log = target.partition().and_then(|partition| partition.log());
    log.is_some_and(|log| log.is_in_closed_segment(target.position.fetch_offset, isolation(request)))
}

fn isolation(request: &FetchRequest) -> Isolation {
    if request.read_committed && request.replica_id < 0 {
        Isolation::ReadCommitted
    } else {
        Isolation::ReadUncommitted
    }
}

fn find_one(request: &FetchRequest, target: &FetchTarget, left: i32, first: bool) -> FetchedPartition {
    let position = &target.position;
    let Some(partition) = target.partition() else {
        let code = match target.key {
            _ if target.is_denied => ErrorCode::TopicAuthorizationFailed,
            TopicReference::Id(_) if target.topic.is_none() => ErrorCode::UnknownTopicId,
            _ => ErrorCode::UnknownTopicOrPartition,
        };
        return FetchedPartition::failed(code);
    };
    if let Err(code) = partition.check_leader_epoch(position.current_leader_epoch) {
        return FetchedPartition::failed(code);
    }
    let Some(log) = partition.log() else {
        return FetchedPartition::failed(ErrorCode::KafkaStorageError);
    };
    // Before the offset is looked up: a client that read an end which was lost asks for an offset beyond the
    // new end.
    match diverging(log, position, partition.leader_epoch()) {
        Ok(None) => {}
        Ok(Some(divergence)) => return FetchedPartition::diverging(divergence, log, request.read_committed),
        Err(code) => return failed_read(code, log),
    }
    let limit = ByteLimit {
        max_bytes: i64::from(position.max_bytes.min(left).max(0)),
        at_least_one: first,
    };
    let mut offset = position.fetch_offset;
    let mut read = log.read(offset, limit, isolation(request));
    // A pass may delete further markers between two reads.
    while matches!(read, Err(ReadError::OffsetOutOfRange { .. })) {
        let log_start = log.skip_deleted_markers(offset);
        if log_start == offset {
            break;
        }
        offset = log_start;
        read = log.read(offset, limit, isolation(request));
    }
    let slice = match read {
        Ok(slice) => slice,
        Err(error) => {
            let mut found = failed_read(failure(&error, log), log);
            if let (Some(ErrorCode::KafkaStorageError), ReadError::Storage(error)) = (found.error, error) {
                found.storage_error = Some(Box::new(error));
            }
            return found;
        }
    };
    let marker = (offset > position.fetch_offset && slice.len == 0).then(|| log.marker_before(offset));
    let fits =
        |marker: &Vec<u8>| first || i64::try_from(marker.len()).is_ok_and(|len| len <= limit.max_bytes);
    let aborted = slice.aborted.iter();
    let aborted = aborted.map(|aborted| (aborted.producer_id, aborted.first_offset));
    FetchedPartition {
        error: None,
        storage_error: None,
        high_watermark: slice.bounds.high_watermark,
        last_stable_offset: slice.bounds.last_stable_offset,
        log_start: slice.bounds.log_start,
        aborted: request.read_committed.then(|| aborted.collect()),
        records: slice.file.filter(|_| slice.len > 0).map(|file| FileRange {
            file,
            position: slice.position,
            length: slice.len,
        }),
        marker: marker.filter(fits),
        diverging: None,
    }
}

/// The response to a failed read. Unlike Kafka's, it has the log start offset where the offset is out of
/// range: it shows how many records the client missed.
fn failed_read(code: ErrorCode, log: &PartitionLog) -> FetchedPartition {
    let mut found = FetchedPartition::failed(code);
    if code == ErrorCode::OffsetOutOfRange {
        found.log_start = log.log_start();
    }
    found
}

fn failure(error: &ReadError, log: &PartitionLog) -> ErrorCode {
    match log.phase() {
        // Deleted while the fetch waited; the topic existed when it came.
        Phase::Deleted => ErrorCode::UnknownTopicOrPartition,
        _ => api_error::read_code(error),
    }
}

/// Where the client's last record's epoch ended, if that is below the offset it goes on from (KIP-595). An
/// epoch of which nothing is known is an offset out of range, as in Kafka.
fn diverging(
    log: &PartitionLog,
    position: &RequestedPartition,
    leader_epoch: i32,
) -> Result<Option<(i32, i64)>, ErrorCode> {
    if position.last_fetched_epoch < 0 {
        return Ok(None);
    }
    let (epoch, end) = log.end_offset_for_epoch(position.last_fetched_epoch, leader_epoch);
    if epoch < 0 || end < 0 || log.skip_deleted_markers(position.fetch_offset) < log.log_start() {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    let divergence = epoch < position.last_fetched_epoch || end < position.fetch_offset;
    Ok(divergence.then_some((epoch, end)))
}

/// Whether a response within a session includes this partition.
fn is_included(target: &FetchTarget, found: &FetchedPartition) -> bool {
    target.always
        || found.bytes() > 0
        || found.error.is_some()
        || found.diverging.is_some()
        || target.last_response != Some(last_response(found))
}

fn last_response(found: &FetchedPartition) -> LastResponse {
    LastResponse {
        high_watermark: found.high_watermark,
        log_start: found.log_start,
        failed: found.error.is_some(),
    }
}

fn remember(session: &Mutex<Session>, targets: &[FetchTarget], found: &[FetchedPartition]) {
    let mut session = session.lock();
    let mut first = None;
    for (target, found) in targets.iter().zip(found) {
        let key = (target.key.clone(), target.position.partition);
        if let Some((index, _, followed)) = session.partitions.get_full_mut(&key) {
            followed.last_response = Some(last_response(found));
            if found.bytes() > 0 {
                first = Some(index.saturating_add(1));
            }
        }
    }
    if let Some(first) = first {
        let is_within = first < session.partitions.len();
        session.first = if is_within { first } else { 0 };
    }
}

fn count<S: Broker>(server: &Server<S>, call: &Call, targets: &[FetchTarget], found: &[FetchedPartition]) {
    let metrics = server.service.metrics();
    let bytes: usize = found.iter().map(FetchedPartition::bytes).sum();
    metrics.bytes_out.inc_by(bytes as u64);
    for (target, found) in targets.iter().zip(found) {
        if let Some(error) = &found.storage_error {
            server.log_storage_error("Fetch", error);
        }
        if found.error == Some(ErrorCode::OffsetOutOfRange)
            && let Some(log) = target.partition().and_then(|partition| partition.log())
            && target.position.fetch_offset < log.log_start()
        {
            metrics.fetched_below_log_start(log.topic(), &call.client.id);
        }
    }
}

#[cfg(test)]
mod tests;
