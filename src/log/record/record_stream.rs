//! The records of a compressed batch as they come out of its codec, for checks that need no keys and values.
//!
//! As Kafka's `DefaultRecordBatch.skipKeyValueIterator`: every length is followed to the last byte, and
//! nothing is buffered but a window of the plain form. Nothing is allocated per record.
use std::io::{self, Read};
use std::ops::ControlFlow;

use crate::record::batch::{BatchError, BatchHeader};
use crate::record::compression;
use crate::record::compression::Codec;
use crate::record::fields::FieldReader;

/// Bytes of the plain form in memory.
const WINDOW: usize = 32 << 10;
/// Fewest bytes that hold all fields before a record's key: length, attributes, two deltas, key length.
const HEAD: usize = 5 + 1 + 10 + 5 + 5;
/// Most bytes of a varint.
const VARINT: usize = 5;

/// What the stream shows of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordFacts {
    /// Place in the batch, from 0.
    pub index: i32,
    /// Its offset, counted from the batch's first.
    pub offset_delta: i32,
    /// Its timestamp in ms, counted from the batch's first.
    pub timestamp_delta: i64,
    pub has_key: bool,
}

/// Gives the facts of each record to `each` in order, until that breaks off. `records` is what follows the
/// header of a magic 2 batch.
///
/// # Errors
/// [`BatchError::BadCompression`] if the records do not decompress, or to more than `cap` bytes;
/// [`BatchError::BadRecord`] if there are not exactly as many as the header declares, or one of them breaks
/// the format.
pub fn walk(
    header: &BatchHeader,
    codec: Codec,
    records: &[u8],
    cap: usize,
    mut each: impl FnMut(RecordFacts) -> ControlFlow<()>,
) -> Result<(), BatchError> {
    let mut stream = RecordStream {
        source: compression::reader(codec, records, cap)?,
        codec,
        cap,
        window: vec![0; WINDOW],
        start: 0,
        end: 0,
        taken: 0,
        index: 0,
    };
    for index in 0..header.record_count {
        stream.index = index;
        if each(stream.record()?).is_break() {
            return Ok(());
        }
    }
    if stream.fill(1)? {
        return Err(stream.bad("more bytes follow the last record"));
    }
    Ok(())
}

struct RecordStream<'a> {
    source: Box<dyn Read + 'a>,
    codec: Codec,
    cap: usize,
    window: Vec<u8>,
    /// Where the unread part of the window begins and ends.
    start: usize,
    end: usize,
    /// Bytes that came out of the codec so far.
    taken: usize,
    index: i32,
}

impl RecordStream<'_> {
    fn record(&mut self) -> Result<RecordFacts, BatchError> {
        let length = self.varint()?;
        let length = usize::try_from(length).map_err(|_| self.bad("its length is negative"))?;
        let end = self.position().saturating_add(length);
        if end > self.cap {
            let (codec, cap) = (self.codec, self.cap);
            return Err(compression::CompressionError::TooLarge { codec, cap }.into());
        }
        let (timestamp_delta, offset_delta, key) = self.field(HEAD, |body| {
            body.take(1)?;
            Some((body.varlong()?, body.varint()?, body.varint()?))
        })?;
        self.skip(key)?;
        let value = self.varint()?;
        self.skip(value)?;
        let headers = self.varint()?;
        if headers < 0 || headers as usize > end.saturating_sub(self.position()) {
            return Err(self.bad("its header count does not fit its length"));
        }
        for _ in 0..headers {
            let key = self.varint()?;
            if key < 0 {
                return Err(self.bad("a header has no key"));
            }
            self.skip(key)?;
            let value = self.varint()?;
            self.skip(value)?;
        }
        if self.position() != end {
            return Err(self.bad("its fields do not fill its declared length exactly"));
        }
        Ok(RecordFacts {
            index: self.index,
            offset_delta,
            timestamp_delta,
            has_key: key >= 0,
        })
    }

    /// Where the next unread byte lies in the plain form.
    fn position(&self) -> usize {
        self.taken - (self.end - self.start)
    }

    fn varint(&mut self) -> Result<i32, BatchError> {
        self.field(VARINT, |fields| fields.varint())
    }

    /// Reads what takes at most `most` bytes.
    fn field<T>(
        &mut self,
        most: usize,
        read: impl FnOnce(&mut FieldReader<'_>) -> Option<T>,
    ) -> Result<T, BatchError> {
        if self.end - self.start < most {
            self.fill(most)?;
        }
        let unread = self.window.get(self.start..self.end).unwrap_or_default();
        let mut reader = FieldReader(unread);
        let field = read(&mut reader);
        self.start += unread.len() - reader.0.len();
        field.ok_or_else(|| self.bad("a field is cut off"))
    }

    /// Passes over `length` bytes; a negative length is null.
    fn skip(&mut self, length: i32) -> Result<(), BatchError> {
        let mut left = usize::try_from(length).unwrap_or(0);
        loop {
            let here = left.min(self.end - self.start);
            self.start += here;
            left -= here;
            if left == 0 {
                return Ok(());
            }
            if !self.fill(1)? {
                return Err(self.bad("its key, value or headers are cut off"));
            }
        }
    }

    /// Reads on until `wanted` bytes are there, if there are so many.
    fn fill(&mut self, wanted: usize) -> Result<bool, BatchError> {
        self.window.copy_within(self.start..self.end, 0);
        self.end -= self.start;
        self.start = 0;
        while self.end < wanted {
            let free = self.window.get_mut(self.end..).unwrap_or_default();
            match self.source.read(free) {
                Ok(0) => return Ok(false),
                Ok(read) => {
                    self.end += read;
                    self.taken = self.taken.saturating_add(read);
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(compression::stream_error(self.codec, error).into()),
            }
            if self.taken > self.cap {
                let (codec, cap) = (self.codec, self.cap);
                return Err(compression::CompressionError::TooLarge { codec, cap }.into());
            }
        }
        Ok(true)
    }

    fn bad(&self, what: &str) -> BatchError {
        BatchError::BadRecord {
            index: self.index,
            what: what.to_owned(),
        }
    }
}
