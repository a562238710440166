//! A Produce request between its appends and its response. It holds nothing of its frame.
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{BufMut, BytesMut};
use tidemark_log::append::Appended;
use tidemark_log::error::{AppendError, RecordError};
use tidemark_log::flush::Flush;
use tidemark_protocol::codec::CallError;
use tidemark_protocol::error_code::ErrorCode;
use tidemark_protocol::{encode, error_code, frame};

use super::{FLEXIBLE_FROM, NameOrId};
use crate::api_error::ApiError;
use crate::connection::close_reason::CloseReason;
use crate::connection::response_writer::EncodedResponse;
use crate::limits::{AnswerBudget, Charge, ELEMENT_BYTES};

const WITH_LOG_START: i16 = 5;
const WITH_RECORD_ERRORS: i16 = 8;

/// Unflushed records are in the page cache and not in this process, but that is limited too. So many of their
/// bytes count as one.
const RECORD_BYTES_PER_BYTE: usize = 16;

/// Why one partition's records were rejected.
#[derive(Debug)]
pub(super) struct Rejected {
    pub error: ApiError,
    pub records: Vec<RecordError>,
    /// Log start offset; -1 where Kafka does not return it.
    pub log_start: i64,
}

impl Rejected {
    /// Without its messages, once the response has used up its budget.
    pub fn within(mut self, answer: &AnswerBudget) -> Self {
        if !answer.take(self.message_bytes()) {
            (self.error.message, self.records) = (String::new(), Vec::new());
        }
        self
    }

    fn message_bytes(&self) -> usize {
        let records = self.records.iter();
        let records = records.map(|record| size_of_val(record) + record.message.len());
        self.error.message.len() + records.sum::<usize>()
    }
}

impl From<ApiError> for Rejected {
    fn from(error: ApiError) -> Self {
        Self {
            error,
            records: Vec::new(),
            log_start: -1,
        }
    }
}

impl From<AppendError> for Rejected {
    fn from(error: AppendError) -> Self {
        let response = ApiError::from(&error);
        let records = match error {
            AppendError::InvalidRecord { records, .. } | AppendError::InvalidTimestamp { records, .. } => {
                records
            }
            _ => Vec::new(),
        };
        Self {
            error: response,
            records,
            log_start: -1,
        }
    }
}

/// What became of the records for one partition.
#[derive(Debug)]
pub(super) struct ProducedPartition {
    pub index: i32,
    pub outcome: Result<Appended, Rejected>,
    /// The flush that the response still waits for.
    pub flush: Option<Flush>,
}

#[derive(Debug)]
pub(crate) struct Produced {
    pub(super) version: i16,
    pub(super) correlation_id: i32,
    pub(super) acks: i16,
    /// Each topic, with the number of its partitions.
    pub(super) topics: Vec<(NameOrId<Box<str>>, usize)>,
    pub(super) partitions: Vec<ProducedPartition>,
    /// The partitions before this one wait for nothing.
    pub(super) settled: usize,
    pub record_bytes: usize,
    pub(super) answer: AnswerBudget,
    /// The charge for its memory.
    pub charge: Charge,
}

impl Produced {
    /// The bytes that it is charged for while it waits.
    pub fn weight(&self) -> usize {
        let names = self.topics.iter().map(|(key, _)| match key {
            NameOrId::Name(name) => name.len(),
            NameOrId::Id(_) => 0,
        });
        let rejections = self
            .partitions
            .iter()
            .filter_map(|partition| partition.outcome.as_ref().err());
        (1 + self.topics.len() + self.partitions.len()) * ELEMENT_BYTES
            + names
                .chain(rejections.map(Rejected::message_bytes))
                .sum::<usize>()
            + self.record_bytes / RECORD_BYTES_PER_BYTE
    }

    /// Ready once every flush has ended. One that failed is the error of its partition alone.
    pub fn poll_flushed(&mut self, context: &mut Context<'_>) -> Poll<()> {
        while let Some(partition) = self.partitions.get_mut(self.settled) {
            if let Some(flush) = &mut partition.flush
                && let Err(error) = ready!(Pin::new(flush).poll(context))
            {
                let error = ApiError::new(ErrorCode::KafkaStorageError, error.to_string());
                partition.outcome = Err(Rejected::from(error).within(&self.answer));
            }
            self.settled += 1;
        }
        Poll::Ready(())
    }

    pub fn has_failed(&self) -> bool {
        self.partitions.iter().any(|partition| partition.outcome.is_err())
    }

    /// The response, once it is [flushed](Self::poll_flushed).
    pub fn response(&self) -> Result<EncodedResponse, CloseReason> {
        match self.acks {
            // No response was requested; the closed connection shows the producer that it failed.
            0 if self.has_failed() => Err(CloseReason::NoAnswer),
            0 => Ok(EncodedResponse::none()),
            _ => Ok(EncodedResponse::whole(self.encode()?)),
        }
    }

    fn encode(&self) -> Result<BytesMut, CallError> {
        let flexible = self.version >= FLEXIBLE_FROM;
        let mut out = BytesMut::with_capacity(64 + self.topics.len() * 32 + self.partitions.len() * 48);
        let start = frame::start_response(&mut out, self.correlation_id, i16::from(flexible));
        encode::array_length(&mut out, self.topics.len(), flexible);
        let mut partitions = self.partitions.iter();
        for (key, count) in &self.topics {
            match key {
                NameOrId::Name(name) => encode::string(&mut out, name, flexible),
                NameOrId::Id(id) => out.put_slice(id.as_bytes()),
            }
            encode::array_length(&mut out, *count, flexible);
            for partition in partitions.by_ref().take(*count) {
                write_partition(&mut out, self.version, partition.index, &partition.outcome);
            }
            encode::no_tagged_fields(&mut out, flexible);
        }
        out.put_i32(0);
        encode::no_tagged_fields(&mut out, flexible);
        frame::finish_response(&mut out, start, 0)?;
        Ok(out)
    }
}

fn write_partition(out: &mut BytesMut, version: i16, index: i32, outcome: &Result<Appended, Rejected>) {
    let flexible = version >= FLEXIBLE_FROM;
    let (code, base_offset, time, log_start) = match outcome {
        Ok(done) => (
            None,
            done.base_offset,
            done.log_append_time_ms,
            done.log_start_offset,
        ),
        Err(rejected) => (Some(rejected.error.code), -1, -1, rejected.log_start),
    };
    out.put_i32(index);
    out.put_i16(error_code::number(code));
    out.put_i64(base_offset);
    out.put_i64(time);
    if version >= WITH_LOG_START {
        out.put_i64(log_start);
    }
    if version >= WITH_RECORD_ERRORS {
        let (records, message) = match outcome {
            Ok(_) => (&[][..], None),
            Err(rejected) => (rejected.records.as_slice(), Some(rejected.error.message.as_str())),
        };
        encode::array_length(out, records.len(), flexible);
        for record in records {
            out.put_i32(record.index);
            encode::nullable_string(out, Some(&record.message), flexible);
            encode::no_tagged_fields(out, flexible);
        }
        encode::nullable_string(out, message, flexible);
    }
    encode::no_tagged_fields(out, flexible);
}
