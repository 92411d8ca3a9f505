//! Objects stored with a `Content-Encoding` that the record parsers do not detect themselves.

use std::io::{self, BufReader, Read, Seek as _, Write as _};

use flate2::bufread::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use hermod_connectors_kit::connection::content_encoding::DEFLATE_TRAILER_BYTES_MAX;
use tempfile::{SpooledTempFile, spooled_tempfile};

/// A larger object is spooled to disk.
const MEMORY_BYTES: usize = 16 << 20;
/// How much is decompressed at a time (I9).
const CHUNK_BYTES: u64 = 1 << 20;
/// Maximum ratio for data that is spooled again after decompression. Parquet is compact already.
const SPOOLED_RATIO_MAX: u64 = 1000;

#[derive(Clone, Copy)]
enum ContentCoding {
    Brotli,
    Deflate,
    Gzip,
    Zstd,
}

/// Collects an object and then decompresses it chunk by chunk.
pub(super) struct EncodedObject {
    coding: ContentCoding,
    spool: Option<SpooledTempFile>,
    decoder: Option<Box<dyn Read + Send + Sync>>,
    /// How many more bytes may be produced.
    budget: u64,
}

impl EncodedObject {
    /// Returns `None` if an object of `size` bytes that begins with `start` can be parsed as it is.
    /// Uploaders put all kinds of values into the header, so unknown ones are ignored.
    pub(super) fn detect(
        encoding: &str,
        start: &[u8],
        size: u64,
        is_parquet: bool,
    ) -> Option<Self> {
        let coding =
            encoding
                .split(',')
                .find_map(|name| match &*name.trim().to_ascii_lowercase() {
                    "br" => Some(ContentCoding::Brotli),
                    "deflate" => Some(ContentCoding::Deflate),
                    "gzip" | "x-gzip" if is_parquet && start.starts_with(&[0x1f, 0x8b]) => {
                        Some(ContentCoding::Gzip)
                    }
                    "zstd" if is_parquet && start.starts_with(&[0x28, 0xb5]) => {
                        Some(ContentCoding::Zstd)
                    }
                    _ => None,
                })?;
        Some(Self {
            coding,
            spool: Some(spooled_tempfile(MEMORY_BYTES)),
            decoder: None,
            budget: if is_parquet {
                size.saturating_mul(SPOOLED_RATIO_MAX)
            } else {
                u64::MAX
            },
        })
    }

    pub(super) fn push(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.spool
            .as_mut()
            .map_or(Ok(()), |spool| spool.write_all(bytes))
    }

    /// Returns the next decompressed bytes, which are empty at the end. Call it only after the whole
    /// object was pushed.
    pub(super) fn next_chunk(&mut self) -> io::Result<Vec<u8>> {
        if let Some(mut spool) = self.spool.take() {
            spool.rewind()?;
            let mut input = BufReader::new(spool);
            // The standard asks for a zlib header, which some tools omit.
            let has_zlib_header = matches!(io::BufRead::fill_buf(&mut input)?,
                [first, second, ..] if first & 0x0f == 8 && u16::from_be_bytes([*first, *second]).is_multiple_of(31));
            self.decoder = Some(match self.coding {
                ContentCoding::Brotli => Box::new(brotli::Decompressor::new(input, 64 << 10)),
                ContentCoding::Deflate if has_zlib_header => {
                    Box::new(SingleStream(ZlibDecoder::new(input), ZlibDecoder::get_mut))
                }
                ContentCoding::Deflate => Box::new(SingleStream(
                    DeflateDecoder::new(input),
                    DeflateDecoder::get_mut,
                )),
                ContentCoding::Gzip => Box::new(MultiGzDecoder::new(input)),
                ContentCoding::Zstd => Box::new(zstd::Decoder::with_buffer(input)?),
            });
        }
        let mut chunk = Vec::new();
        if let Some(decoder) = &mut self.decoder {
            decoder.take(CHUNK_BYTES).read_to_end(&mut chunk)?;
        }
        let remaining = self.budget.checked_sub(chunk.len() as u64);
        self.budget = remaining.ok_or_else(|| {
            io::Error::other(format!("it expands more than {SPOOLED_RATIO_MAX} times"))
        })?;
        Ok(chunk)
    }
}

/// A deflate decoder and the accessor of its input. Fails if data follows the stream, because the
/// decoder would ignore it.
struct SingleStream<D>(D, fn(&mut D) -> &mut BufReader<SpooledTempFile>);

impl<D: Read> Read for SingleStream<D> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read(buffer)?;
        if count == 0 && !buffer.is_empty() {
            let limit = DEFLATE_TRAILER_BYTES_MAX as u64;
            if io::copy(&mut self.1(&mut self.0).take(limit + 1), &mut io::sink())? > limit {
                return Err(io::Error::other(
                    "data follows the end of the deflate stream",
                ));
            }
        }
        Ok(count)
    }
}
