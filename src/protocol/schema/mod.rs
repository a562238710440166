//! The fields of every message, checked before the message is decoded.
//!
//! The protocol crate allocates memory for as many elements as an array *claims* to hold, so eight hostile
//! bytes could ask for gigabytes and abort the process. [`walk`] goes over the bytes first and allocates
//! nothing: every claimed element must be there, and their number is limited. A body that passes is decoded
//! with memory in proportion to its size. Invariant, checked by tests and a fuzz target: the decoder reads
//! such a body to the same byte.
//!
//! The schemas are those of Apache Kafka's message definitions (KIP-482 for the compact forms and tagged
//! fields).

/// Constants of these names, written like Kafka's message definitions:
/// `name since VERSION until VERSION: KIND`.
macro_rules! schemas {
    ($($(#[$doc:meta])* $name:ident { $($fields:tt)* })*) => {
        $($(#[$doc])* pub const $name: $crate::schema::Schema = fields!($($fields)*);)*
    };
}

macro_rules! fields {
    ($($name:ident $(since $since:literal)? $(until $until:literal)?: $kind:tt),* $(,)?) => {
        &[$(kind!($kind)$(.since($since))?$(.until($until))?),*]
    };
}

/// A constant of this module, an array of it or of structures (either may be null), a structure, and one that
/// may be absent.
macro_rules! kind {
    ($constant:ident) => { $constant };
    ([$value:ident]) => { $crate::schema::always($crate::schema::Kind::Values(&$value)) };
    ([{ $($fields:tt)* }]) => {
        $crate::schema::always($crate::schema::Kind::Structures(fields!($($fields)*)))
    };
    ({ $($fields:tt)* }) => {
        $crate::schema::always($crate::schema::Kind::Structure(fields!($($fields)*)))
    };
    (({ $($fields:tt)* })) => {
        $crate::schema::always($crate::schema::Kind::Optional(fields!($($fields)*)))
    };
}

pub mod requests;
pub mod responses;
#[cfg(any(test, feature = "test-support"))]
pub mod sample;

use crate::byte_reader::{ByteReader, MalformedRequest, RepeatedNames};

/// The first version of OffsetCommit and of OffsetFetch that names topics by id.
pub const TOPIC_IDS_SINCE: i16 = 10;

/// The fields of one structure, in wire order.
pub type Schema = &'static [SchemaField];

/// One field and the versions that have it.
#[derive(Debug, Clone, Copy)]
pub struct SchemaField {
    since: i16,
    until: i16,
    kind: Kind,
}

#[derive(Debug, Clone, Copy)]
enum Kind {
    /// A value of so many bytes.
    Fixed(usize),
    /// A length-prefixed string; -1 is null.
    Text,
    /// Length-prefixed bytes; -1 is null.
    Blob,
    /// An array of structures; -1 is null.
    Structures(Schema),
    /// An array of single values.
    Values(&'static SchemaField),
    /// A structure behind a presence byte.
    Optional(Schema),
    Structure(Schema),
}

const fn always(kind: Kind) -> SchemaField {
    SchemaField {
        since: 0,
        until: i16::MAX,
        kind,
    }
}

/// One byte: int8 or boolean.
pub(crate) const INT8: SchemaField = always(Kind::Fixed(1));
/// Two bytes.
pub(crate) const INT16: SchemaField = always(Kind::Fixed(2));
/// Four bytes.
pub(crate) const INT32: SchemaField = always(Kind::Fixed(4));
/// Eight bytes: int64 or float64.
pub(crate) const INT64: SchemaField = always(Kind::Fixed(8));
/// Sixteen bytes.
pub(crate) const UUID: SchemaField = always(Kind::Fixed(16));
/// A nullable string.
pub(crate) const STRING: SchemaField = always(Kind::Text);
/// Nullable bytes.
pub(crate) const BYTES: SchemaField = always(Kind::Blob);

impl SchemaField {
    const fn since(mut self, version: i16) -> Self {
        self.since = version;
        self
    }

    const fn until(mut self, version: i16) -> Self {
        self.until = version;
        self
    }

    const fn is_in(&self, version: i16) -> bool {
        self.since <= version && version <= self.until
    }
}

/// What a walk found.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RequestShape {
    /// Bytes of the body the fields take; anything behind is ignored, as Kafka does.
    pub length: usize,
    /// Array elements and tagged fields; each costs the decoder some memory.
    pub elements: usize,
    pub names: RepeatedNames,
}

/// Goes over `body` as `schema` at `version` and checks that all it claims is there.
///
/// `flexible` selects the compact forms with tagged fields; at most `limit` elements are allowed in all.
pub fn walk(
    schema: Schema,
    version: i16,
    flexible: bool,
    body: &[u8],
    limit: usize,
) -> Result<RequestShape, MalformedRequest> {
    let mut walker = Walker {
        reader: ByteReader::limited(body, flexible, limit),
        version,
    };
    walker.structure(schema)?;
    Ok(RequestShape {
        length: walker.reader.position(),
        elements: walker.reader.elements(),
        names: walker.reader.names(),
    })
}

struct Walker<'a> {
    reader: ByteReader<'a>,
    version: i16,
}

impl Walker<'_> {
    fn structure(&mut self, schema: Schema) -> Result<(), MalformedRequest> {
        for field in schema {
            if field.is_in(self.version) {
                self.field(field)?;
            }
        }
        self.reader.end_structure()
    }

    fn field(&mut self, field: &SchemaField) -> Result<(), MalformedRequest> {
        match field.kind {
            Kind::Fixed(size) => self.reader.take(size).map(|_| ()),
            Kind::Text => self.reader.nullable_text().map(|_| ()),
            Kind::Blob => self.reader.nullable_bytes_range().map(|_| ()),
            Kind::Structures(schema) => {
                (0..self.reader.array_length()?).try_for_each(|_| self.structure(schema))
            }
            Kind::Values(value) => (0..self.reader.array_length()?).try_for_each(|_| self.field(value)),
            Kind::Optional(schema) => match self.reader.int8()? {
                1 => self.structure(schema),
                _ => Ok(()),
            },
            Kind::Structure(schema) => self.structure(schema),
        }
    }
}

#[cfg(test)]
mod tests;
