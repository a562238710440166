//! Reads request bytes field by field: headers, Produce and Fetch, and the check before a request is decoded.
//!
//! It borrows what it reads and allocates nothing; every length is checked against the bytes that are left.
use std::ops::Range;

use thiserror::Error;
use uuid::Uuid;

/// Elements one request may carry; each costs the decoder at most a few hundred bytes.
pub const MAX_ELEMENTS: usize = 250_000;

/// The longest string in either form, bytes, as in Kafka.
const MAX_STRING_BYTES: usize = i16::MAX as usize;
/// The part of a name that the cost of an element includes, bytes; every topic name fits.
const ORDINARY_NAME_BYTES: usize = 256;
/// The most [`RepeatedNames`] of a request, bytes.
const MAX_REPEATED_BYTES: usize = 1 << 20;

/// What long names cost. Handlers hash or copy the group and the topic for each partition: the first string
/// of a request, and the one before an array. Only bytes beyond an ordinary name count.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RepeatedNames {
    first: Option<usize>,
    last: usize,
    bytes: usize,
}

impl RepeatedNames {
    fn add_string(&mut self, length: usize) {
        self.last = length.saturating_sub(ORDINARY_NAME_BYTES);
        self.first.get_or_insert(self.last);
    }

    fn add_array(&mut self, elements: usize) {
        let name = self.first.map_or(0, |first| first.max(self.last));
        self.bytes = self.bytes.saturating_add(name.saturating_mul(elements));
    }

    /// For requests only: a response holds names that other clients chose.
    pub fn check(self) -> Result<(), MalformedRequest> {
        (self.bytes <= MAX_REPEATED_BYTES)
            .then_some(())
            .ok_or(MalformedRequest::LongNames)
    }
}

/// Why a request is rejected before it is decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum MalformedRequest {
    /// The request ends before the field does.
    #[error("the message ends {missing} bytes early")]
    Truncated { missing: usize },
    /// A length below -1, -1 where the field is not nullable, or that of too long a string.
    #[error("invalid length {0}")]
    Length(i64),
    /// A string that is not UTF-8.
    #[error("a string is not UTF-8")]
    Text,
    /// A variable-length integer of more than five bytes.
    #[error("a variable-length integer is not terminated")]
    VarInt,
    /// More elements than one request may carry.
    #[error("the message holds more than {limit} elements")]
    TooMany { limit: usize },
    #[error("names of more than {ORDINARY_NAME_BYTES} bytes are used with too many partitions")]
    LongNames,
}

/// Reads one request's fields in order; `flexible` selects the compact forms (KIP-482).
#[derive(Debug, Clone)]
pub struct ByteReader<'a> {
    bytes: &'a [u8],
    position: usize,
    flexible: bool,
    elements: usize,
    limit: usize,
    names: RepeatedNames,
}

impl<'a> ByteReader<'a> {
    /// Reads from the first byte on.
    pub fn new(bytes: &'a [u8], flexible: bool) -> Self {
        Self::limited(bytes, flexible, MAX_ELEMENTS)
    }

    /// A reader with another limit of elements.
    pub fn limited(bytes: &'a [u8], flexible: bool, limit: usize) -> Self {
        Self {
            bytes,
            position: 0,
            flexible,
            elements: 0,
            names: RepeatedNames::default(),
            limit,
        }
    }

    pub fn names(&self) -> RepeatedNames {
        self.names
    }

    /// How many bytes were read.
    pub fn position(&self) -> usize {
        self.position
    }

    /// How many array elements and tagged fields the request has claimed so far.
    pub fn elements(&self) -> usize {
        self.elements
    }

    /// How many bytes are left.
    pub fn remaining(&self) -> usize {
        self.bytes.len().saturating_sub(self.position)
    }

    /// The bytes read since `start`.
    pub fn read_since(&self, start: usize) -> &'a [u8] {
        self.bytes.get(start..self.position).unwrap_or_default()
    }

    /// The bytes that are left.
    pub fn rest(&self) -> &'a [u8] {
        self.bytes.get(self.position..).unwrap_or_default()
    }

    /// The next `size` bytes.
    pub fn take(&mut self, size: usize) -> Result<&'a [u8], MalformedRequest> {
        let taken = self.rest().get(..size).ok_or(MalformedRequest::Truncated {
            missing: size.saturating_sub(self.remaining()),
        })?;
        self.position += size;
        Ok(taken)
    }

    /// The next `N` bytes.
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], MalformedRequest> {
        let taken = self.take(N)?.first_chunk::<N>().copied();
        taken.ok_or(MalformedRequest::Truncated { missing: N })
    }

    /// One byte.
    pub fn int8(&mut self) -> Result<i8, MalformedRequest> {
        self.array().map(i8::from_be_bytes)
    }

    /// Two bytes.
    pub fn int16(&mut self) -> Result<i16, MalformedRequest> {
        self.array().map(i16::from_be_bytes)
    }

    /// Four bytes.
    pub fn int32(&mut self) -> Result<i32, MalformedRequest> {
        self.array().map(i32::from_be_bytes)
    }

    /// Eight bytes.
    pub fn int64(&mut self) -> Result<i64, MalformedRequest> {
        self.array().map(i64::from_be_bytes)
    }

    /// Sixteen bytes.
    pub fn uuid(&mut self) -> Result<Uuid, MalformedRequest> {
        self.array().map(Uuid::from_bytes)
    }

    /// A variable-length unsigned integer of at most 32 bits.
    pub fn unsigned_varint(&mut self) -> Result<u32, MalformedRequest> {
        let mut value = 0_u32;
        for shift in [0, 7, 14, 21, 28] {
            let [byte] = self.array()?;
            value |= u32::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(MalformedRequest::VarInt)
    }

    /// The length of an array, with null as none; never more than the bytes left, as no element is empty.
    pub fn array_length(&mut self) -> Result<usize, MalformedRequest> {
        let length = self.length()?.unwrap_or(0);
        self.names.add_array(length);
        self.count(length)?;
        Ok(length)
    }

    /// Counts claimed elements against the limit before one of them is read.
    fn count(&mut self, elements: usize) -> Result<(), MalformedRequest> {
        if elements > self.remaining() {
            return Err(MalformedRequest::Truncated {
                missing: elements - self.remaining(),
            });
        }
        self.elements = self.elements.saturating_add(elements);
        if self.elements > self.limit {
            return Err(MalformedRequest::TooMany { limit: self.limit });
        }
        Ok(())
    }

    /// The length of an array or of bytes; `None` for null.
    fn length(&mut self) -> Result<Option<usize>, MalformedRequest> {
        if self.flexible {
            self.compact_length()
        } else {
            let length = self.int32()?;
            size(length.into())
        }
    }

    fn compact_length(&mut self) -> Result<Option<usize>, MalformedRequest> {
        size(i64::from(self.unsigned_varint()?) - 1)
    }

    /// The bytes of a nullable string, whatever they are.
    pub(crate) fn nullable_text(&mut self) -> Result<Option<&'a [u8]>, MalformedRequest> {
        let length = if self.flexible {
            self.compact_length()?
        } else {
            let length = self.int16()?;
            size(length.into())?
        };
        let text = length.map(|length| self.take(length)).transpose()?;
        let length = text.map_or(0, <[u8]>::len);
        if length > MAX_STRING_BYTES {
            return Err(MalformedRequest::Length(length as i64));
        }
        self.names.add_string(length);
        Ok(text)
    }

    pub fn nullable_string(&mut self) -> Result<Option<&'a str>, MalformedRequest> {
        let text = self.nullable_text()?.map(std::str::from_utf8);
        text.transpose().map_err(|_| MalformedRequest::Text)
    }

    /// A nullable string with an int16 length, whatever the version.
    pub fn nullable_string16(&mut self) -> Result<Option<&'a str>, MalformedRequest> {
        let flexible = std::mem::replace(&mut self.flexible, false);
        let text = self.nullable_string();
        self.flexible = flexible;
        text
    }

    pub fn string(&mut self) -> Result<&'a str, MalformedRequest> {
        self.nullable_string()?.ok_or(MalformedRequest::Length(-1))
    }

    /// Where nullable bytes lie, counted from the first byte; `None` for null.
    pub fn nullable_bytes_range(&mut self) -> Result<Option<Range<usize>>, MalformedRequest> {
        let Some(length) = self.length()? else {
            return Ok(None);
        };
        let start = self.position;
        self.take(length)?;
        Ok(Some(start..self.position))
    }

    /// Skips the tagged fields at the end of a structure; there are none in plain versions.
    pub fn end_structure(&mut self) -> Result<(), MalformedRequest> {
        self.names.last = 0;
        if self.flexible {
            self.skip_tagged_fields()
        } else {
            Ok(())
        }
    }

    pub fn skip_tagged_fields(&mut self) -> Result<(), MalformedRequest> {
        let count = self.unsigned_varint()? as usize;
        self.count(count)?;
        for _ in 0..count {
            self.unsigned_varint()?;
            let size = self.unsigned_varint()? as usize;
            self.take(size)?;
        }
        Ok(())
    }
}

/// A length as encoded in a request; `None` for the -1 of null.
fn size(length: i64) -> Result<Option<usize>, MalformedRequest> {
    match length {
        -1 => Ok(None),
        _ => usize::try_from(length)
            .map(Some)
            .map_err(|_| MalformedRequest::Length(length)),
    }
}
