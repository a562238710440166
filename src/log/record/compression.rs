//! The four codecs of record batches.
//!
//! The log carries compressed records as they came and decompresses them only for a check or a lookup. The
//! output of a decompressor is bounded by a hard cap: a few bytes from the network must not become gigabytes.
use std::cell::Cell;
use std::io::{self, Read, Write};

use zstd::zstd_safe::{DCtx, DParameter, InBuffer, OutBuffer, ResetDirective};

/// Most bytes that one batch may decompress to, unless the caller sets its own cap.
pub const DEFAULT_CAP: usize = 256 * 1024 * 1024;

/// A codec of `compression.type`, with its number in a batch's attributes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[repr(i16)]
pub enum Codec {
    None,
    Gzip,
    /// Snappy in the framing of snappy-java (xerial), or raw.
    Snappy,
    /// LZ4 frames.
    Lz4,
    Zstd,
}

impl Codec {
    pub const ALL: [Self; 5] = [Self::None, Self::Gzip, Self::Snappy, Self::Lz4, Self::Zstd];

    /// The codec of an attribute's low three bits.
    ///
    /// # Errors
    /// The number itself if it names no codec.
    pub fn from_id(id: i16) -> Result<Self, i16> {
        Self::ALL.into_iter().find(|codec| codec.id() == id).ok_or(id)
    }

    /// The number in a batch's attributes.
    pub const fn id(self) -> i16 {
        self as i16
    }

    /// The name in `compression.type` (`uncompressed` for none).
    pub const fn name(self) -> &'static str {
        match self {
            Self::None => "uncompressed",
            Self::Gzip => "gzip",
            Self::Snappy => "snappy",
            Self::Lz4 => "lz4",
            Self::Zstd => "zstd",
        }
    }
}

/// Why compressed records could not be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CompressionError {
    /// The bytes are not what the codec writes.
    #[error("{codec}: {what}", codec = codec.name())]
    Damaged { codec: Codec, what: String },
    /// More comes out than the cap allows.
    #[error("{codec}: decompresses to more than {cap} bytes", codec = codec.name())]
    TooLarge {
        codec: Codec,
        /// The cap in bytes.
        cap: usize,
    },
}

/// Decompresses `input`; no more than `cap` bytes are ever produced or allocated for the output.
pub fn decompress(codec: Codec, input: &[u8], cap: usize) -> Result<Vec<u8>, CompressionError> {
    match codec {
        Codec::None if input.len() > cap => Err(CompressionError::TooLarge { codec, cap }),
        Codec::None => Ok(input.to_vec()),
        Codec::Gzip => read_capped(codec, flate2::read::MultiGzDecoder::new(input), cap),
        Codec::Snappy => unsnap(input, cap),
        Codec::Lz4 => read_capped(codec, lz4_flex::frame::FrameDecoder::new(input), cap),
        Codec::Zstd => {
            let decoder = ZstdReader::new(input).map_err(|error| damaged(codec, error))?;
            read_capped(codec, decoder, cap)
        }
    }
}

/// The plain form of `input` as a stream, as strict as the strictest consumer: a frame that is followed by
/// other bytes, or LZ4 blocks that depend on each other, are errors. No more than one block is buffered, and
/// none of more than `cap` bytes; how much comes out in all is for the caller to bound.
///
/// # Errors
/// [`CompressionError::Damaged`] if the stream does not even begin; later errors come from the reader.
pub fn reader(codec: Codec, input: &[u8], cap: usize) -> Result<Box<dyn Read + '_>, CompressionError> {
    Ok(match codec {
        Codec::None => Box::new(input),
        Codec::Gzip => Box::new(flate2::bufread::MultiGzDecoder::new(input)),
        Codec::Snappy => Box::new(SnappyReader {
            blocks: SnappyBlocks::new(input)?,
            block: Vec::new(),
            at: 0,
            cap,
        }),
        Codec::Lz4 => {
            const INDEPENDENT_BLOCKS: u8 = 1 << 5;
            if input.get(4).is_some_and(|flags| flags & INDEPENDENT_BLOCKS == 0) {
                return Err(damaged(codec, "the blocks of the frame depend on each other"));
            }
            Box::new(Lz4Reader {
                decoder: lz4_flex::frame::FrameDecoder::new(input.chain(LZ4_END)),
                ended: false,
            })
        }
        Codec::Zstd => Box::new(ZstdReader::new(input).map_err(|error| damaged(codec, error))?),
    })
}

thread_local! {
    /// A decoder to use again: to make one takes as long as a small batch.
    static ZSTD_DECODER: Cell<Option<DCtx<'static>>> = const { Cell::new(None) };
}

/// The largest decoder that is kept for the next batch.
const KEPT_ZSTD_DECODER: usize = 4 << 20;

struct ZstdReader<'a> {
    /// Taken out when it is dropped.
    decoder: Option<DCtx<'static>>,
    input: InBuffer<'a>,
    in_frame: bool,
}

impl<'a> ZstdReader<'a> {
    fn new(input: &'a [u8]) -> io::Result<Self> {
        let mut decoder = match ZSTD_DECODER.take() {
            Some(decoder) => decoder,
            None => DCtx::try_create().ok_or(io::ErrorKind::OutOfMemory)?,
        };
        let window = DParameter::WindowLogMax(ZSTD_WINDOW_LOG_MAX);
        decoder.set_parameter(window).map_err(zstd_error)?;
        Ok(Self {
            decoder: Some(decoder),
            input: InBuffer::around(input),
            in_frame: true,
        })
    }
}

impl Read for ZstdReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if buffer.is_empty() {
            return Ok(0);
        }
        let mut output = OutBuffer::around(buffer);
        let Some(decoder) = &mut self.decoder else {
            return Ok(0);
        };
        while output.pos() == 0 && (self.in_frame || self.input.pos() < self.input.src.len()) {
            let before = self.input.pos();
            let wanted = decoder.decompress_stream(&mut output, &mut self.input);
            self.in_frame = wanted.map_err(zstd_error)? != 0;
            if self.in_frame && output.pos() == 0 && self.input.pos() == before {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        Ok(output.pos())
    }
}

impl Drop for ZstdReader<'_> {
    fn drop(&mut self) {
        if let Some(mut decoder) = self.decoder.take()
            && decoder.sizeof() <= KEPT_ZSTD_DECODER
            && decoder.reset(ResetDirective::SessionOnly).is_ok()
        {
            ZSTD_DECODER.set(Some(decoder));
        }
    }
}

fn zstd_error(code: usize) -> io::Error {
    io::Error::other(zstd::zstd_safe::get_error_name(code))
}

/// What ends an LZ4 frame.
const LZ4_END: &[u8] = &[0; 4];

/// The decoder stops at the end of a frame whatever follows, and takes the end of its input for one;
/// consumers complain about both. Behind the input lies a second end: a frame that reaches for it has none of
/// its own.
struct Lz4Reader<'a> {
    decoder: lz4_flex::frame::FrameDecoder<io::Chain<&'a [u8], &'static [u8]>>,
    ended: bool,
}

impl Read for Lz4Reader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.ended || buffer.is_empty() {
            return Ok(0);
        }
        let read = self.decoder.read(buffer)?;
        let (rest, end) = self.decoder.get_ref().get_ref();
        self.ended = read == 0;
        if self.ended && !(rest.is_empty() && *end == LZ4_END) {
            return Err(io::Error::other("the frame does not end where its bytes do"));
        }
        Ok(read)
    }
}

/// As [`decompress`] for the LZ4 frames inside magic 0 messages, whose header checksum old clients computed
/// over the wrong bytes: it is put right before the frame is decoded. Magic 1 frames, which are right, pass
/// unchanged.
pub fn decompress_legacy_lz4(input: &[u8], cap: usize) -> Result<Vec<u8>, CompressionError> {
    let plain = decompress(Codec::Lz4, input, cap);
    if !matches!(plain, Err(CompressionError::Damaged { .. })) {
        return plain;
    }
    // Magic number (4), descriptor (2), optional content size (8), checksum (1): the second byte of xxHash32
    // over the descriptor. Only 256 values are possible, and the frame decoder knows the right one.
    let at = match input.get(4) {
        Some(flags) if flags & 0b1000 != 0 => 14,
        _ => 6,
    };
    let mut fixed = input.to_vec();
    for checksum in 0..=u8::MAX {
        match fixed.get_mut(at) {
            Some(byte) => *byte = checksum,
            None => return plain,
        }
        // A wrong header checksum fails before any block is read.
        match decompress(Codec::Lz4, &fixed, cap) {
            Err(CompressionError::Damaged { .. }) => {}
            decompressed => return decompressed,
        }
    }
    plain
}

/// Largest window a zstd frame may ask for: 2^27 bytes, the format's own recommended bound.
const ZSTD_WINDOW_LOG_MAX: u32 = 27;

/// Compresses `input` at the codec's default level, or at `level` where the codec has one.
pub fn compress(codec: Codec, mut input: &[u8], level: Option<i32>) -> io::Result<Vec<u8>> {
    let mut output = Vec::new();
    compress_into(codec, &mut input, level, &mut output)?;
    Ok(output)
}

/// As [`compress`], from a stream to a stream: neither form is buffered as a whole.
pub fn compress_into(
    codec: Codec,
    input: &mut dyn Read,
    level: Option<i32>,
    output: &mut dyn Write,
) -> io::Result<()> {
    match codec {
        Codec::None => io::copy(input, output).map(drop),
        Codec::Gzip => {
            let level = level
                .and_then(|level| u32::try_from(level).ok())
                .filter(|&level| level <= 9);
            let level = level.map_or_else(flate2::Compression::default, flate2::Compression::new);
            let mut encoder = flate2::write::GzEncoder::new(output, level);
            io::copy(input, &mut encoder)?;
            encoder.finish().map(drop)
        }
        Codec::Snappy => snap_xerial(input, output),
        Codec::Lz4 => {
            let info = lz4_flex::frame::FrameInfo::new()
                .block_mode(lz4_flex::frame::BlockMode::Independent)
                .block_size(lz4_flex::frame::BlockSize::Max64KB);
            let mut encoder = lz4_flex::frame::FrameEncoder::with_frame_info(info, output);
            io::copy(input, &mut encoder)?;
            encoder.finish().map(drop).map_err(io::Error::other)
        }
        Codec::Zstd => {
            zstd::stream::copy_encode(input, output, level.unwrap_or(zstd::DEFAULT_COMPRESSION_LEVEL))
        }
    }
}

fn read_capped(codec: Codec, reader: impl Read, cap: usize) -> Result<Vec<u8>, CompressionError> {
    let mut output = Vec::new();
    // One byte more than the cap distinguishes "exactly full" from "too large".
    let limit = (cap as u64).saturating_add(1);
    reader
        .take(limit)
        .read_to_end(&mut output)
        .map_err(|error| damaged(codec, error))?;
    if output.len() > cap {
        return Err(CompressionError::TooLarge { codec, cap });
    }
    Ok(output)
}

/// What an error of [`reader`]'s stream means.
pub fn stream_error(codec: Codec, error: io::Error) -> CompressionError {
    error.downcast().unwrap_or_else(|error| damaged(codec, error))
}

fn damaged(codec: Codec, error: impl std::fmt::Display) -> CompressionError {
    CompressionError::Damaged {
        codec,
        what: error.to_string(),
    }
}

/// How snappy-java begins a stream; two version numbers follow, then blocks of (big-endian length, raw
/// snappy).
const XERIAL_MAGIC: [u8; 8] = [0x82, b'S', b'N', b'A', b'P', b'P', b'Y', 0];
const XERIAL_HEADER_LEN: usize = 16;
/// Bytes of plain data per block, as snappy-java cuts them by default.
const XERIAL_BLOCK: usize = 32 * 1024;

fn unsnap(input: &[u8], cap: usize) -> Result<Vec<u8>, CompressionError> {
    let mut output = Vec::new();
    for block in SnappyBlocks::new(input)? {
        unsnap_block(block?, cap, &mut output)?;
    }
    Ok(output)
}

/// The raw blocks of a snappy stream; without xerial framing all of it is one.
struct SnappyBlocks<'a> {
    rest: &'a [u8],
    framed: bool,
}

impl<'a> SnappyBlocks<'a> {
    fn new(input: &'a [u8]) -> Result<Self, CompressionError> {
        let framed = input.starts_with(&XERIAL_MAGIC);
        let rest = if framed {
            input.get(XERIAL_HEADER_LEN..).ok_or_else(cut_off)?
        } else {
            input
        };
        Ok(Self { rest, framed })
    }

    fn take(&mut self) -> Result<&'a [u8], CompressionError> {
        if !self.framed {
            return Ok(std::mem::take(&mut self.rest));
        }
        let (length, after) = self.rest.split_first_chunk::<4>().ok_or_else(cut_off)?;
        let length = u32::from_be_bytes(*length) as usize;
        let (block, rest) = after.split_at_checked(length).ok_or_else(cut_off)?;
        self.rest = rest;
        Ok(block)
    }
}

impl<'a> Iterator for SnappyBlocks<'a> {
    type Item = Result<&'a [u8], CompressionError>;

    fn next(&mut self) -> Option<Self::Item> {
        // Streams glued together repeat the header.
        while self.framed && self.rest.starts_with(&XERIAL_MAGIC) {
            match self.rest.get(XERIAL_HEADER_LEN..) {
                Some(rest) => self.rest = rest,
                None => return Some(Err(cut_off())),
            }
        }
        (!self.rest.is_empty()).then(|| self.take())
    }
}

fn cut_off() -> CompressionError {
    damaged(Codec::Snappy, "the stream ends inside a block")
}

/// Holds one plain block at a time.
struct SnappyReader<'a> {
    blocks: SnappyBlocks<'a>,
    block: Vec<u8>,
    at: usize,
    cap: usize,
}

impl Read for SnappyReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.at == self.block.len() {
            let Some(block) = self.blocks.next() else {
                return Ok(0);
            };
            self.block.clear();
            self.at = 0;
            let plain = block.and_then(|block| unsnap_block(block, self.cap, &mut self.block));
            plain.map_err(io::Error::other)?;
        }
        let read = self.block.get(self.at..).unwrap_or_default().read(buffer)?;
        self.at += read;
        Ok(read)
    }
}

fn unsnap_block(block: &[u8], cap: usize, output: &mut Vec<u8>) -> Result<(), CompressionError> {
    let length = snap::raw::decompress_len(block).map_err(|error| damaged(Codec::Snappy, error))?;
    let start = output.len();
    // Snappy packs at most 64 bytes into three, so a longer claim cannot be met: do not allocate for it.
    let reachable = block.len().saturating_mul(32);
    if length > reachable {
        return Err(damaged(
            Codec::Snappy,
            "the block claims more than its bytes can hold",
        ));
    }
    if start.saturating_add(length) > cap {
        let codec = Codec::Snappy;
        return Err(CompressionError::TooLarge { codec, cap });
    }
    output.resize(start + length, 0);
    let target = output.get_mut(start..).unwrap_or(&mut []);
    snap::raw::Decoder::new()
        .decompress(block, target)
        .map_err(|error| damaged(Codec::Snappy, error))?;
    Ok(())
}

fn snap_xerial(input: &mut dyn Read, output: &mut dyn Write) -> io::Result<()> {
    output.write_all(&XERIAL_MAGIC)?;
    output.write_all(&1_i32.to_be_bytes())?;
    output.write_all(&1_i32.to_be_bytes())?;
    let mut encoder = snap::raw::Encoder::new();
    let mut block = Vec::with_capacity(XERIAL_BLOCK);
    loop {
        block.clear();
        if Read::take(&mut *input, XERIAL_BLOCK as u64).read_to_end(&mut block)? == 0 {
            return Ok(());
        }
        let packed = encoder.compress_vec(&block)?;
        let length = u32::try_from(packed.len()).map_err(io::Error::other)?;
        output.write_all(&length.to_be_bytes())?;
        output.write_all(&packed)?;
    }
}

#[cfg(test)]
mod tests;
