//! ApiVersions (18): the table as clients see it.
//!
//! The first request of every connection. A client newer than this server gets a version 0 answer that names
//! the versions of ApiVersions there are, and asks again (KIP-511). Client names are checked as in Kafka.
use bytes::{BufMut, BytesMut};
use tidemark_protocol::byte_reader::{ByteReader, MalformedRequest};
use tidemark_protocol::error_code::ErrorCode;
use tidemark_protocol::{encode, error_code, frame};

use crate::broker::Broker;
use crate::registry::{ApiEntry, ApiHandler, ApiTable, Call, ResponseFrame};
use crate::transactions;

/// The API's key.
pub const KEY: i16 = 18;
const MAX: i16 = 5;
/// The first version that names the client's software, and the first flexible one.
const WITH_SOFTWARE: i16 = 3;
/// The first version that names the broker the client takes this one for (KIP-1242).
const WITH_BROKER: i16 = 5;
/// The longest name and version of software that are remembered, bytes.
const LONGEST_SOFTWARE: usize = 100;

pub(crate) fn entry<S>() -> ApiEntry<S> {
    ApiEntry {
        key: KEY,
        name: "ApiVersions",
        min: 0,
        max: MAX,
        shown_from: 0,
        request_header: |version| if version >= WITH_SOFTWARE { 2 } else { 1 },
        schema: &[],
        decodes: |version, body| Ok(read(version, body).map(|_| 0)?),
        handler: ApiHandler::ApiVersions,
    }
}

/// What a client reports of itself, and which broker it means to reach.
#[derive(Debug, Default)]
struct Introduction<'a> {
    software: Option<(&'a str, &'a str)>,
    cluster_id: Option<&'a str>,
    node_id: Option<i32>,
}

fn read(version: i16, body: &[u8]) -> Result<Introduction<'_>, MalformedRequest> {
    let mut reader = ByteReader::new(body, true);
    let mut read = Introduction::default();
    if version >= WITH_SOFTWARE {
        read.software = Some((reader.string()?, reader.string()?));
    }
    if version >= WITH_BROKER {
        read.cluster_id = reader.nullable_string()?;
        read.node_id = Some(reader.int32()?).filter(|id| *id != -1);
    }
    Ok(read)
}

/// The client's software as `name/version`, if it names one that Kafka would accept.
pub(crate) fn software(version: i16, body: &[u8]) -> Option<String> {
    let (name, release) = read(version, body).ok()?.software?;
    let fits = name.len().saturating_add(release.len()) < LONGEST_SOFTWARE;
    (fits && is_software_word(name) && is_software_word(release)).then(|| format!("{name}/{release}"))
}

/// Answers a version that is served. As in Kafka an error comes without versions.
pub fn answer<S: Broker>(broker: &S, table: &ApiTable<S>, call: &Call, body: &[u8]) -> ResponseFrame {
    let Introduction {
        software,
        cluster_id,
        node_id,
    } = read(call.version, body)?;
    let is_valid = software.is_none_or(|(name, release)| is_software_word(name) && is_software_word(release))
        && cluster_id.is_some() == node_id.is_some();
    let is_meant = cluster_id.is_none_or(|id| id == broker.cluster_id())
        && node_id.is_none_or(|id| id == broker.node_id());
    let (entries, error) = match (is_valid, is_meant) {
        (false, _) => (&[][..], Some(ErrorCode::InvalidRequest)),
        // The client's address book is out of date: it starts again from its bootstrap servers.
        (true, false) => (&[][..], Some(ErrorCode::RebootstrapRequired)),
        (true, true) => (table.entries(), None),
    };
    let has_features = error.is_none() && broker.transactions().is_some();
    write(entries, call.version, call.correlation_id, error, has_features)
}

/// Answers a version that is not served: in version 0, with the versions of this API that are.
pub(crate) fn unsupported<S>(table: &ApiTable<S>, correlation_id: i32) -> ResponseFrame {
    let own = table.entries().iter().filter(|entry| entry.key == KEY);
    write(own, 0, correlation_id, Some(ErrorCode::UnsupportedVersion), false)
}

/// Letters and digits, with dots and dashes inside (`ApiVersionsRequest`).
fn is_software_word(word: &str) -> bool {
    let bytes = word.as_bytes();
    let inner = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'.' || *byte == b'-';
    match (bytes.first(), bytes.last()) {
        (Some(first), Some(last)) => {
            first.is_ascii_alphanumeric() && last.is_ascii_alphanumeric() && bytes.iter().all(inner)
        }
        _ => false,
    }
}

fn write<'a, S: 'a>(
    entries: impl IntoIterator<Item = &'a ApiEntry<S>>,
    version: i16,
    correlation_id: i32,
    error: Option<ErrorCode>,
    has_features: bool,
) -> ResponseFrame {
    let entries: Vec<&ApiEntry<S>> = entries.into_iter().collect();
    let flexible = version >= WITH_SOFTWARE;
    let mut out = BytesMut::with_capacity(32 + entries.len() * 8);
    let start = frame::start_response(&mut out, correlation_id, 0);
    out.put_i16(error_code::number(error));
    encode::array_length(&mut out, entries.len(), flexible);
    for entry in entries {
        out.put_i16(entry.key);
        out.put_i16(entry.shown_from);
        out.put_i16(entry.max);
        encode::no_tagged_fields(&mut out, flexible);
    }
    if version >= 1 {
        out.put_i32(0);
    }
    if flexible && has_features {
        write_features(&mut out);
    } else {
        encode::no_tagged_fields(&mut out, flexible);
    }
    frame::finish_response(&mut out, start, 0)?;
    Ok(out)
}

/// The tagged fields `SupportedFeatures`, `FinalizedFeaturesEpoch` and `FinalizedFeatures` (KIP-584), with the one
/// feature there is. Its level never changes.
fn write_features(out: &mut BytesMut) {
    let mut feature = BytesMut::new();
    encode::array_length(&mut feature, 1, true);
    encode::string(&mut feature, "transaction.version", true);
    feature.put_i16(transactions::VERSION);
    feature.put_i16(transactions::VERSION);
    encode::no_tagged_fields(&mut feature, true);
    let fields: [&[u8]; 3] = [&feature, &0_i64.to_be_bytes(), &feature];
    encode::unsigned_varint(out, fields.len() as u32);
    for (tag, field) in (0..).zip(fields) {
        encode::unsigned_varint(out, tag);
        encode::unsigned_varint(out, field.len() as u32);
        out.put_slice(field);
    }
}
