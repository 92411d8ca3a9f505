//! Limits the memory used to decompress the pages of a Parquet file (I9).
//!
//! The library allocates whatever size a page header claims, up to 2 GiB per column, and inflates
//! gzip without a limit. It reads every page header through `ChunkReader::get_read` and every page
//! through `get_bytes`, so both are checked here first.

use std::{
    io::{self, Read as _},
    sync::{Mutex, PoisonError},
};

use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use parquet::{
    basic::Compression,
    errors::{ParquetError, Result},
    file::{
        metadata::ParquetMetaDataReader,
        reader::{ChunkReader, FileReader, Length},
        serialized_reader::SerializedFileReader,
    },
};

/// Maximum combined size of the largest page of each column, since the reader holds one page per
/// column.
const MAX_PAGES_BYTES: u64 = 512 << 20;
/// Maximum expansion ratio of deflate.
const MAX_GZIP_RATIO: u64 = 1032;
/// Two Thrift fields of type `i32`.
const HEADER_PREFIX_BYTES: u64 = 12;

/// The byte range of one column in one row group.
struct ColumnChunk {
    start: u64,
    end: u64,
    column: usize,
    is_gzip: bool,
    is_brotli: bool,
}

struct BoundedPages<R> {
    file: R,
    /// Ordered by offset.
    chunks: Vec<ColumnChunk>,
    /// Size of the largest page seen so far, per column.
    largest: Mutex<Vec<u64>>,
}

/// Opens a Parquet file with page size limits enforced.
pub(super) fn open<R: ChunkReader + 'static>(file: R) -> Result<Box<dyn FileReader>> {
    let metadata = ParquetMetaDataReader::new().parse_and_finish(&file)?;
    let mut chunks = Vec::new();
    for group in metadata.row_groups() {
        for (column, chunk) in group.columns().iter().enumerate() {
            let (start, length) = chunk.byte_range();
            let is_gzip = matches!(chunk.compression(), Compression::GZIP(_));
            chunks.push(ColumnChunk {
                start,
                end: start + length,
                column,
                is_gzip,
                is_brotli: matches!(chunk.compression(), Compression::BROTLI(_)),
            });
        }
    }
    chunks.retain(|chunk| chunk.start < chunk.end);
    chunks.sort_by_key(|chunk| chunk.start);
    let overlaps = chunks.windows(2).any(|pair| pair[0].start == pair[1].start);
    if overlaps || chunks.iter().any(|chunk| chunk.end > file.len()) {
        return Err(ParquetError::General(
            "its column chunks overlap or extend beyond the file".to_owned(),
        ));
    }
    let columns = metadata.file_metadata().schema_descr().num_columns();
    let largest = Mutex::new(vec![0; columns]);
    let pages = BoundedPages {
        file,
        chunks,
        largest,
    };
    Ok(Box::new(SerializedFileReader::new(pages)?))
}

impl<R> BoundedPages<R> {
    fn chunk_at(&self, offset: u64) -> Option<&ColumnChunk> {
        let after = self.chunks.partition_point(|chunk| chunk.start <= offset);
        self.chunks[..after]
            .last()
            .filter(|chunk| offset < chunk.end)
    }

    fn reserve(&self, column: usize, bytes: u64) -> Result<()> {
        let mut largest = self.largest.lock().unwrap_or_else(PoisonError::into_inner);
        match largest.get_mut(column) {
            Some(size) if *size < bytes => *size = bytes,
            _ => return Ok(()),
        }
        if largest.iter().sum::<u64>() > MAX_PAGES_BYTES {
            let limit = MAX_PAGES_BYTES >> 20;
            return Err(ParquetError::General(format!(
                "its pages decompress to more than {limit} MiB. Write it with smaller pages or row groups"
            )));
        }
        Ok(())
    }
}

impl<R: ChunkReader> Length for BoundedPages<R> {
    fn len(&self) -> u64 {
        self.file.len()
    }
}

impl<R: ChunkReader> ChunkReader for BoundedPages<R> {
    type T = R::T;

    fn get_read(&self, start: u64) -> Result<Self::T> {
        if let Some(chunk) = self.chunk_at(start) {
            let mut prefix = Vec::new();
            self.file
                .get_read(start)?
                .take(HEADER_PREFIX_BYTES)
                .read_to_end(&mut prefix)?;
            let bytes = uncompressed_size(&prefix);
            let bytes = bytes.ok_or_else(|| {
                ParquetError::General("a page header is corrupt or encrypted".to_owned())
            })?;
            self.reserve(chunk.column, bytes)?;
        }
        self.file.get_read(start)
    }

    fn get_bytes(&self, start: u64, length: usize) -> Result<Bytes> {
        let page = self.file.get_bytes(start, length)?;
        // The header may understate the size. Levels can precede the compressed data.
        if let Some(chunk) = self.chunk_at(start).filter(|chunk| chunk.is_gzip)
            && length as u64 * MAX_GZIP_RATIO > MAX_PAGES_BYTES / 8
            && let Some(gzip_start) = memchr::memmem::find(&page, &[0x1f, 0x8b, 8])
        {
            let mut inflated = MultiGzDecoder::new(&page[gzip_start..]).take(MAX_PAGES_BYTES + 1);
            // The library reports corrupt data itself.
            io::copy(&mut inflated, &mut io::sink()).ok();
            self.reserve(chunk.column, MAX_PAGES_BYTES + 1 - inflated.limit())?;
        }
        // Brotli has no magic bytes, so this covers pages without separate levels.
        if let Some(chunk) = self.chunk_at(start).filter(|chunk| chunk.is_brotli) {
            let mut inflated = brotli::Decompressor::new(&page[..], 4096).take(MAX_PAGES_BYTES + 1);
            io::copy(&mut inflated, &mut io::sink()).ok();
            self.reserve(chunk.column, MAX_PAGES_BYTES + 1 - inflated.limit())?;
        }
        Ok(page)
    }
}

/// Reads `uncompressed_page_size`, the second field of a `PageHeader` in Thrift's compact protocol.
fn uncompressed_size(mut header: &[u8]) -> Option<u64> {
    const NEXT_FIELD_I32: u8 = 0x15;
    let mut read_field = || {
        header
            .split_off_first()
            .filter(|tag| **tag == NEXT_FIELD_I32)?;
        let last = header.iter().take(5).position(|byte| byte & 0x80 == 0)?;
        let digits = header.split_off(..=last)?.iter().rev();
        // A varint in zigzag encoding: the lowest bit is the sign.
        Some(digits.fold(0, |number, byte| number << 7 | u64::from(byte & 0x7f)) >> 1)
    };
    read_field()?;
    read_field()
}
