//! The Fetch response, written by hand around ranges of segment files.
use bytes::{BufMut, BytesMut};
use tidemark_protocol::codec::CallError;
use tidemark_protocol::error_code::ErrorCode;
use tidemark_protocol::{encode, error_code, frame};

use crate::connection::response_writer::{COPY_UP_TO, EncodedResponse, FileRange, Part};
use crate::fetch::fetch_request::{FLEXIBLE_FROM, TopicReference, WITH_SESSIONS};
use crate::fetch::{FetchTarget, FetchedPartition, is_included};
use crate::registry::Call;

/// The first version with the log start offset.
const WITH_LOG_START: i16 = 5;
/// The first version with a preferred replica.
const WITH_PREFERRED_REPLICA: i16 = 11;

/// Bytes of a partition without its records.
const PARTITION_BYTES: usize = 64;

pub(crate) fn rejected(call: &Call, code: ErrorCode) -> Result<EncodedResponse, CallError> {
    let mut out = BytesMut::with_capacity(32);
    let start = begin(&mut out, call, Some(code), 0);
    let flexible = call.version >= FLEXIBLE_FROM;
    encode::array_length(&mut out, 0, flexible);
    encode::no_tagged_fields(&mut out, flexible);
    frame::finish_response(&mut out, start, 0)?;
    let mut reply = EncodedResponse::whole(out);
    reply.failed = true;
    Ok(reply)
}

/// The response for `targets`; `found` is in the same order.
pub(crate) fn write(
    call: &Call,
    session_id: i32,
    targets: &[FetchTarget],
    found: Vec<FetchedPartition>,
) -> Result<EncodedResponse, CallError> {
    let flexible = call.version >= FLEXIBLE_FROM;
    let mut included: Vec<(&FetchTarget, FetchedPartition)> = targets
        .iter()
        .zip(found)
        .filter(|(target, found)| is_included(target, found))
        .collect();
    let failed = included.iter().any(|(_, found)| found.error.is_some());
    let mut body = Body {
        out: BytesMut::with_capacity(64 + included.len() * PARTITION_BYTES),
        ranges: Vec::new(),
    };
    let start = begin(&mut body.out, call, None, session_id);
    encode::array_length(&mut body.out, included.chunk_by(same_topic).count(), flexible);
    let mut index = 0;
    while let Some(rest) = included.get_mut(index..).filter(|rest| !rest.is_empty()) {
        let run = rest.chunk_by(same_topic).next().map_or(rest.len(), <[_]>::len);
        let (topic, _) = rest.split_at_mut(run);
        if let Some((target, _)) = topic.first() {
            match &target.key {
                TopicReference::Name(name) => encode::string(&mut body.out, name, flexible),
                TopicReference::Id(id) => body.out.put_slice(id.as_bytes()),
            }
        }
        encode::array_length(&mut body.out, run, flexible);
        for (target, found) in topic {
            body.partition(call.version, target, found);
        }
        encode::no_tagged_fields(&mut body.out, flexible);
        index += run;
    }
    encode::no_tagged_fields(&mut body.out, flexible);
    body.finish(start, failed)
}

fn same_topic(one: &(&FetchTarget, FetchedPartition), other: &(&FetchTarget, FetchedPartition)) -> bool {
    one.0.key == other.0.key
}

fn begin(out: &mut BytesMut, call: &Call, error: Option<ErrorCode>, session_id: i32) -> usize {
    let start = frame::start_response(out, call.correlation_id, i16::from(call.version >= FLEXIBLE_FROM));
    out.put_i32(0);
    if call.version >= WITH_SESSIONS {
        out.put_i16(error_code::number(error));
        out.put_i32(session_id);
    }
    start
}

/// Bytes in memory, and the positions in them where ranges of files belong.
struct Body {
    out: BytesMut,
    ranges: Vec<(usize, FileRange)>,
}

impl Body {
    fn partition(&mut self, version: i16, target: &FetchTarget, found: &mut FetchedPartition) {
        let flexible = version >= FLEXIBLE_FROM;
        let before = self.out.len();
        self.partition_head(version, target, found);
        if let Some(marker) = found.marker.take() {
            encode::bytes_length(&mut self.out, marker.len(), flexible);
            self.out.put_slice(&marker);
            return self.partition_tail(flexible, found, false);
        }
        let Some(range) = found.records.take() else {
            return self.partition_tail(flexible, found, true);
        };
        encode::bytes_length(&mut self.out, range.length, flexible);
        if range.length > COPY_UP_TO {
            self.ranges.push((self.out.len(), range));
        } else if !self.copy(&range) {
            self.out.truncate(before);
            let mut unreadable = FetchedPartition::failed(ErrorCode::KafkaStorageError);
            self.partition_head(version, target, &unreadable);
            return self.partition_tail(flexible, &mut unreadable, true);
        }
        self.partition_tail(flexible, found, false);
    }

    fn partition_head(&mut self, version: i16, target: &FetchTarget, found: &FetchedPartition) {
        let flexible = version >= FLEXIBLE_FROM;
        let out = &mut self.out;
        out.put_i32(target.position.partition);
        out.put_i16(error_code::number(found.error));
        out.put_i64(found.high_watermark);
        out.put_i64(found.last_stable_offset);
        if version >= WITH_LOG_START {
            out.put_i64(found.log_start);
        }
        match &found.aborted {
            Some(aborted) => {
                encode::array_length(out, aborted.len(), flexible);
                for (producer_id, first_offset) in aborted {
                    out.put_i64(*producer_id);
                    out.put_i64(*first_offset);
                    encode::no_tagged_fields(out, flexible);
                }
            }
            None => encode::null_array(out, flexible),
        }
        if version >= WITH_PREFERRED_REPLICA {
            out.put_i32(-1);
        }
    }

    fn partition_tail(&mut self, flexible: bool, found: &mut FetchedPartition, is_empty: bool) {
        if is_empty {
            encode::bytes_length(&mut self.out, 0, flexible);
        }
        match found.diverging.take() {
            // Tag 0: epoch and end offset, as a structure of twelve bytes and no tags of its own.
            Some((epoch, end)) if flexible => {
                self.out.put_slice(&[1, 0, 13]);
                self.out.put_i32(epoch);
                self.out.put_i64(end);
                self.out.put_u8(0);
            }
            _ => encode::no_tagged_fields(&mut self.out, flexible),
        }
    }

    /// Copies a short range into the response; the connection then needs one call instead of two.
    fn copy(&mut self, range: &FileRange) -> bool {
        let at = self.out.len();
        self.out.resize(at + range.length, 0);
        let Some(copy) = self.out.get_mut(at..) else {
            return false;
        };
        matches!(range.file.read_full_at(copy, range.position), Ok(read) if read == range.length)
    }

    fn finish(mut self, start: usize, failed: bool) -> Result<EncodedResponse, CallError> {
        let beyond = self
            .ranges
            .iter()
            .fold(0_usize, |sum, (_, range)| sum.saturating_add(range.length));
        frame::finish_response(&mut self.out, start, beyond)?;
        let mut parts = Vec::with_capacity(self.ranges.len() * 2 + 1);
        let mut written = 0;
        for (at, range) in self.ranges {
            parts.push(Part::Bytes(self.out.split_to(at - written).freeze()));
            parts.push(Part::File(range));
            written = at;
        }
        if !self.out.is_empty() {
            parts.push(Part::Bytes(self.out.freeze()));
        }
        Ok(EncodedResponse { parts, failed })
    }
}
