//! Decompression of MariaDB row and query events, MariaDB columns, and MySQL transaction payloads.

use std::io::{BufRead, BufReader, Cursor, Read};

use bytes::{Bytes, BytesMut};
use flate2::read::{DeflateDecoder, ZlibDecoder};

use super::{BinlogParseError, bytes::BinlogCursor, event::BinlogEvent};
use crate::long_input::{LongInput, PartSource};

const TRANSACTION: &str = "a compressed transaction";
const EVENT: &str = "a compressed event";
/// The size from which an event is decompressed in parts, like that of a frame of the protocol.
const LONG_BYTES: u64 = 16 << 20;
const PART_BYTES: u64 = 256 << 10;
/// Maximum decompressed size in bytes, equal to the server's maximum packet size.
const MAX_DECOMPRESSED_BYTES: u64 = 1 << 30;

/// Decompresses the rows or statement text of a MariaDB event.
pub(crate) fn event(compressed: &[u8]) -> Result<Vec<u8>, BinlogParseError> {
    let (reader, length) = open_event(compressed)?;
    read_exact_length(reader, length, EVENT)
}

/// Like [`event`], but passes long contents to `abridge` instead of holding them.
pub(crate) fn abridged_event(
    compressed: &[u8],
    abridge: impl FnOnce(LongInput<Decompressed<'_>>) -> Result<Vec<u8>, BinlogParseError>,
) -> Result<Vec<u8>, BinlogParseError> {
    let (mut reader, length) = open_event(compressed)?;
    if length < LONG_BYTES {
        return read_exact_length(reader, length, EVENT);
    }

    let abridged = abridge(Decompressed::input(&mut reader, length, EVENT))?;
    // Reaching the end verifies zlib's checksum.
    read_exact_length(reader, 0, EVENT)?;
    Ok(abridged)
}

/// Returns the contents of a MariaDB event, and their size.
///
/// Source: MariaDB, `sql/log_event.cc`, "Compressed Record". The header byte has its high bit set,
/// the algorithm (0 = zlib) in the next three bits, and the size of the length field in the low
/// three. The big-endian length and the compressed data follow.
fn open_event(compressed: &[u8]) -> Result<(impl Read, u64), BinlogParseError> {
    let mut compressed = BinlogCursor::new(compressed, EVENT);
    let header = compressed.u8()?;
    if header & 0xf0 != 0x80 {
        return Err(BinlogParseError::Decompression(EVENT));
    }
    let length = compressed.uint_be(usize::from(header & 7))?;
    Ok((ZlibDecoder::new(compressed.rest), length))
}

/// A known number of bytes from a decompressor. It never waits.
pub(crate) struct Decompressed<'a> {
    reader: &'a mut dyn Read,
    bytes_left: u64,
    context: &'static str,
}

impl<'a> Decompressed<'a> {
    fn input(reader: &'a mut dyn Read, bytes: u64, context: &'static str) -> LongInput<Self> {
        LongInput::new(Self {
            reader,
            bytes_left: bytes,
            context,
        })
    }
}

impl PartSource for Decompressed<'_> {
    type Error = BinlogParseError;

    async fn receive_more(&mut self, unread: &mut BytesMut) -> Result<bool, BinlogParseError> {
        let bytes = self.bytes_left.min(PART_BYTES);
        let start = unread.len();
        unread.resize(start + bytes as usize, 0);
        self.reader
            .read_exact(&mut unread[start..])
            .map_err(|_| BinlogParseError::Decompression(self.context))?;
        self.bytes_left -= bytes;
        Ok(bytes > 0)
    }

    fn truncated(&self) -> BinlogParseError {
        BinlogParseError::Truncated(self.context)
    }
}

/// Decompresses the value of a MariaDB compressed column. Values too short to compress start with a
/// zero byte.
///
/// Source: MariaDB, `sql/field_comp.cc`. The header byte holds the algorithm (8 = zlib) in its high
/// four bits, then a flag for raw deflate without the zlib wrapper, then the size of the big-endian
/// length field.
pub(crate) fn column(compressed: &[u8]) -> Result<Option<Vec<u8>>, BinlogParseError> {
    const CONTEXT: &str = "a compressed column";
    let mut compressed = BinlogCursor::new(compressed, CONTEXT);
    let Ok(header) = compressed.u8() else {
        // An empty value has no header byte.
        return Ok(None);
    };
    if header == 0 {
        return Ok(None);
    }
    if header & 0xf0 != 0x80 {
        return Err(BinlogParseError::Decompression(CONTEXT));
    }
    let length = compressed.uint_be(usize::from(header & 7))?;
    if header & 8 == 0 {
        return read_exact_length(ZlibDecoder::new(compressed.rest), length, CONTEXT).map(Some);
    }
    read_exact_length(DeflateDecoder::new(compressed.rest), length, CONTEXT).map(Some)
}

fn read_exact_length(
    reader: impl Read,
    length: u64,
    context: &'static str,
) -> Result<Vec<u8>, BinlogParseError> {
    if length > MAX_DECOMPRESSED_BYTES {
        return Err(BinlogParseError::Decompression(context));
    }
    let mut bytes = Vec::with_capacity(length as usize);
    let read = reader.take(length + 1).read_to_end(&mut bytes);
    match read {
        Ok(read) if read as u64 == length => Ok(bytes),
        _ => Err(BinlogParseError::Decompression(context)),
    }
}

/// Maximum size of an event in a compressed transaction, equal to the server's limit.
const MAX_EVENT_BYTES: usize = 1 << 30;

/// A transaction that MySQL logged as a single payload event. It is decompressed one event at a
/// time because it may not fit in memory.
pub(crate) struct CompressedTransaction {
    events: Box<dyn BufRead + Send>,
}

impl CompressedTransaction {
    /// Parses the payload header and sets up decompression.
    ///
    /// Source: MySQL, `Transaction_payload_event`. Type-length-value fields, terminated by type 0,
    /// precede the compressed data. Type 1 is the compressed size, 2 the algorithm (0 = zstd, 255 =
    /// none), and 3 the uncompressed size.
    pub(crate) fn read(body: &Bytes) -> Result<Self, BinlogParseError> {
        let mut header = BinlogCursor::new(body, TRANSACTION);
        let (mut length, mut method) = (None, 0);
        loop {
            let field = header.length()?;
            if field == 0 {
                break;
            }
            let size = header.length()?;
            let mut value = BinlogCursor::new(header.take(size)?, TRANSACTION);
            match field {
                1 => length = Some(value.length()?),
                2 => method = value.length()?,
                _ => {}
            }
        }
        let compressed = header.take(length.unwrap_or(header.rest.len()))?;
        let compressed = Cursor::new(body.slice_ref(compressed));
        let events: Box<dyn BufRead + Send> = match method {
            0 => {
                let decoder = zstd::stream::read::Decoder::with_buffer(compressed);
                let decoder = decoder.map_err(|_| BinlogParseError::Decompression(TRANSACTION))?;
                Box::new(BufReader::new(decoder))
            }
            255 => Box::new(compressed),
            _ => return Err(BinlogParseError::Decompression(TRANSACTION)),
        };
        Ok(Self { events })
    }

    /// Decompresses the next event, or returns `None` after the last one. These events have no
    /// checksum or binlog position. A long one is passed to `abridge`.
    pub(crate) fn next_event(
        &mut self,
        abridge: impl FnOnce(LongInput<Decompressed<'_>>) -> Result<Bytes, BinlogParseError>,
    ) -> Result<Option<BinlogEvent>, BinlogParseError> {
        const HEADER_LEN: usize = 19;
        let corrupt = |_| BinlogParseError::Decompression(TRANSACTION);
        if self.events.fill_buf().map_err(corrupt)?.is_empty() {
            return Ok(None);
        }
        let mut event = vec![0; HEADER_LEN];
        self.events.read_exact(&mut event).map_err(corrupt)?;
        let size = u32::from_le_bytes([event[9], event[10], event[11], event[12]]) as usize;
        let rest = size
            .checked_sub(HEADER_LEN)
            .filter(|_| size <= MAX_EVENT_BYTES);
        let rest = rest.ok_or(BinlogParseError::Truncated(
            "an event in a compressed transaction",
        ))?;

        let bytes = if size as u64 >= LONG_BYTES {
            let mut whole = event.as_slice().chain(&mut self.events);
            abridge(Decompressed::input(&mut whole, size as u64, TRANSACTION))?
        } else {
            // Do not preallocate: the length may be corrupt.
            let read = (&mut self.events).take(rest as u64).read_to_end(&mut event);
            if read.map_err(corrupt)? < rest {
                return Err(BinlogParseError::Truncated(
                    "an event in a compressed transaction",
                ));
            }
            Bytes::from(event)
        };
        let mut event = BinlogEvent::parse_without_checksum(&bytes)?;
        event.end = None;
        Ok(Some(event))
    }
}
