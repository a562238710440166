//! Versions newer than the newest one that the protocol crate has. Their bodies are rewritten as that one's,
//! and vice versa.
use uuid::Uuid;

use super::{INT8, INT16, INT32, INT64, Kind, STRING, Schema, SchemaField, TOPIC, Walker, requests};
use crate::byte_reader::{ByteReader, MalformedRequest};

/// The schemas of an API's request and response, as far as their newest versions differ from those of the
/// protocol crate in more than the number.
pub const fn schemas(key: i16) -> (Schema, Schema) {
    match key {
        8 => (requests::OFFSET_COMMIT, OFFSET_COMMIT),
        9 => (requests::OFFSET_FETCH, OFFSET_FETCH),
        35 => (&[], DESCRIBE_LOG_DIRS),
        42 => (&[], DELETE_GROUPS),
        _ => (&[], &[]),
    }
}

schemas! {
    /// The response of `OffsetCommit` 9 and 10.
    OFFSET_COMMIT {
        throttle_time_ms: INT32,
        topics: [{
            name: TOPIC,
            partitions: [{ partition_index: INT32, error_code: INT16 }],
        }],
    }
    /// The response of `OffsetFetch` 9 and 10.
    OFFSET_FETCH {
        throttle_time_ms: INT32,
        groups: [{
            group_id: STRING,
            topics: [{
                name: TOPIC,
                partitions: [{
                    partition_index: INT32, committed_offset: INT64, committed_leader_epoch: INT32,
                    metadata: STRING, error_code: INT16,
                }],
            }],
            error_code: INT16,
        }],
    }
    /// The response of `DescribeLogDirs` 4 and 5.
    DESCRIBE_LOG_DIRS {
        throttle_time_ms: INT32, error_code: INT16,
        results: [{
            error_code: INT16, log_dir: STRING,
            topics: [{
                name: STRING,
                partitions: [{
                    partition_index: INT32, partition_size: INT64, offset_lag: INT64,
                    is_future_key: INT8,
                }],
            }],
            total_bytes: INT64, usable_bytes: INT64, is_cordoned since 5: INT8,
        }],
    }
    /// The response of `DeleteGroups` 2 and 3.
    DELETE_GROUPS {
        throttle_time_ms: INT32,
        results: [{ group_id: STRING, error_code: INT16, error_message since 3: STRING }],
    }
}

/// The length of an id as text, as the compact form writes it.
const ID_TEXT: u8 = 37;

/// Rewrites the body of one flexible version as that of another, and copies whatever is behind it. Fields
/// that only `to` has are zero or null. Where one version names a topic by id, the other gets the id as text
/// for a name. With an empty schema the versions do not differ.
pub fn translate(schema: Schema, from: i16, to: i16, body: &[u8]) -> Result<Vec<u8>, MalformedRequest> {
    let mut out = Vec::with_capacity(body.len());
    let mut walker = Walker {
        reader: ByteReader::limited(body, true, usize::MAX),
        version: from,
    };
    if !schema.is_empty() {
        walker.translate(schema, to, &mut out)?;
    }
    out.extend_from_slice(walker.reader.rest());
    Ok(out)
}

impl Walker<'_> {
    fn translate(&mut self, schema: Schema, to: i16, out: &mut Vec<u8>) -> Result<(), MalformedRequest> {
        for field in schema {
            match (field.is_in(self.version), field.is_in(to), field.kind) {
                (true, true, _) => self.translate_field(field, to, out)?,
                (true, false, _) => self.field(field)?,
                (false, true, Kind::Fixed(size)) => out.resize(out.len().saturating_add(size), 0),
                (false, true, _) => out.push(0),
                (false, false, _) => {}
            }
        }
        let start = self.reader.position();
        self.reader.skip_tagged_fields()?;
        out.extend_from_slice(self.reader.read_since(start));
        Ok(())
    }

    fn translate_field(
        &mut self,
        field: &SchemaField,
        to: i16,
        out: &mut Vec<u8>,
    ) -> Result<(), MalformedRequest> {
        let start = self.reader.position();
        match field.kind {
            Kind::Structures(schema) => {
                let count = self.reader.array_length()?;
                out.extend_from_slice(self.reader.read_since(start));
                (0..count).try_for_each(|_| self.translate(schema, to, out))?;
            }
            Kind::Topic(since) if self.version < since && since <= to => {
                let text = self.reader.nullable_text()?.unwrap_or_default();
                out.extend_from_slice(Uuid::try_parse_ascii(text).unwrap_or_default().as_bytes());
            }
            Kind::Topic(since) if to < since && since <= self.version => {
                let id = self.reader.uuid()?;
                out.push(ID_TEXT);
                out.extend_from_slice(id.hyphenated().encode_lower(&mut [0; 36]).as_bytes());
            }
            _ => {
                self.field(field)?;
                out.extend_from_slice(self.reader.read_since(start));
            }
        }
        Ok(())
    }
}
