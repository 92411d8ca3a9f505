//! A buffered window over an open file, holding the bytes that were read but not yet consumed.

use std::{fs::File, io};

use crc32fast::Hasher;

use super::identity::{HEAD_BYTES, TAIL_BYTES, bytes_at, is_verifiable, prefix_checksum};

/// Size of one read.
const CHUNK_BYTES: u64 = 512 * 1024;

/// The bytes of a file around the read position.
pub(super) struct FileWindow {
    pub(super) file: File,
    buffer: Vec<u8>,
    // The file offset of the buffer, and the read position within the buffer.
    buffer_start: u64,
    read_index: usize,
    // The first consumed bytes of the file.
    head: Vec<u8>,
    // The last poll found no new data, so the file may have been rewritten since.
    idle: bool,
    // CRC-32 of the file up to `summed` in the buffer, if known.
    hasher: Option<Hasher>,
    hashed_len: usize,
}

/// The result of trying to read more bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FillOutcome {
    /// More bytes were read.
    More,
    /// The end of the file was reached.
    End,
    /// The file no longer contains the bytes that were read before.
    Rewritten,
}

impl FileWindow {
    /// Opens a window at an offset.
    pub(super) fn new(file: File, offset: u64) -> io::Result<Self> {
        let tail_len = offset.min(TAIL_BYTES);
        let buffer = bytes_at(&file, offset - tail_len, tail_len)?;
        let head = bytes_at(&file, 0, offset.min(HEAD_BYTES))?;
        Ok(Self {
            read_index: buffer.len(),
            buffer_start: offset - tail_len,
            file,
            head,
            idle: false,
            hasher: (offset == 0).then(Hasher::new),
            hashed_len: buffer.len(),
            buffer,
        })
    }

    /// Returns the file offset of the read position.
    pub(super) fn offset(&self) -> u64 {
        self.buffer_start + self.read_index as u64
    }

    /// Returns the offset after the last byte that was read.
    pub(super) fn end(&self) -> u64 {
        self.buffer_start + self.buffer.len() as u64
    }

    /// Returns the bytes that are buffered but not yet consumed.
    pub(super) fn unread(&self) -> &[u8] {
        &self.buffer[self.read_index..]
    }

    /// Advances the read position by `count` bytes.
    pub(super) fn consume(&mut self, count: usize) {
        let end = (self.read_index + count).min(self.buffer.len());
        let missing = HEAD_BYTES as usize - self.head.len();
        if missing > 0 {
            let consumed = &self.buffer[self.read_index..end];
            self.head
                .extend_from_slice(&consumed[..consumed.len().min(missing)]);
        }
        self.read_index = end;
    }

    /// Returns the first consumed bytes of the file, up to the length used for fingerprinting.
    pub(super) fn head(&self) -> &[u8] {
        &self.head
    }

    /// Returns whether the last poll found no new data.
    pub(super) fn is_idle(&self) -> bool {
        self.idle
    }

    /// Returns the last bytes before the read position.
    pub(super) fn tail(&self) -> &[u8] {
        &self.buffer[self.read_index.saturating_sub(TAIL_BYTES as usize)..self.read_index]
    }

    /// Sets the CRC-32 of the file up to the read position.
    pub(super) fn set_checksum(&mut self, checksum: u32) {
        self.hasher = Some(Hasher::new_with_initial(checksum));
        self.hashed_len = self.read_index;
    }

    /// Returns the CRC-32 of the file up to the read position, or `None` if computing it would
    /// require rereading too much.
    pub(super) fn checksum(&mut self) -> io::Result<Option<u32>> {
        if self.hasher.is_none() && is_verifiable(self.offset()) {
            let checksum = prefix_checksum(&self.file, self.offset())?;
            self.set_checksum(checksum.unwrap_or_default());
        }
        Ok(self.update_checksum())
    }

    fn update_checksum(&mut self) -> Option<u32> {
        let hasher = self.hasher.as_mut()?;
        hasher.update(&self.buffer[self.hashed_len..self.read_index]);
        self.hashed_len = self.read_index;
        Some(hasher.clone().finalize())
    }

    /// Reads more data into the buffer.
    ///
    /// The last buffered bytes are reread in the same call as the new ones, and must be unchanged
    /// for this to count as the same file. This detects a file that was truncated and has since
    /// grown past the read position.
    pub(super) fn fill(&mut self) -> io::Result<FillOutcome> {
        if self.idle && self.reread_preallocated()? {
            self.idle = false;
            return Ok(FillOutcome::More);
        }
        self.update_checksum();
        let discarded = self.read_index.saturating_sub(TAIL_BYTES as usize);
        self.buffer.drain(..discarded);
        self.buffer_start += discarded as u64;
        self.read_index -= discarded;
        self.hashed_len = self.read_index;
        let overlap = self.buffer.len().min(TAIL_BYTES as usize);
        let start = self.end() - overlap as u64;
        // Polling an idle file must not allocate a chunk each time.
        let is_still_idle = self.idle && bytes_at(&self.file, self.end(), 1)?.is_empty();
        let ahead = if is_still_idle { 0 } else { CHUNK_BYTES };
        let bytes = bytes_at(&self.file, start, overlap as u64 + ahead)?;
        let expected = &self.buffer[self.buffer.len() - overlap..];
        // `get` returns `None` if the file has shrunk below the buffered range.
        if bytes.get(..overlap) != Some(expected) {
            return Ok(FillOutcome::Rewritten);
        }
        let has_more = bytes.len() > overlap;
        if has_more && self.idle && bytes_at(&self.file, 0, self.head.len() as u64)? != self.head {
            return Ok(FillOutcome::Rewritten);
        }
        self.idle = !has_more;
        if self.idle {
            self.buffer.shrink_to_fit();
        }
        self.buffer.extend_from_slice(&bytes[overlap..]);
        Ok(if has_more {
            FillOutcome::More
        } else {
            FillOutcome::End
        })
    }

    /// Rereads trailing zeros in the buffer, because some applications preallocate space and fill
    /// it in later.
    fn reread_preallocated(&mut self) -> io::Result<bool> {
        let unread = self.unread();
        if unread.last() != Some(&0) {
            return Ok(false);
        }
        let written = unread
            .iter()
            .rposition(|&byte| byte != 0)
            .map_or(0, |last| last + 1);
        let start = self.offset() + written as u64;
        let new_bytes = bytes_at(&self.file, start, (unread.len() - written) as u64)?;
        let is_written = new_bytes.iter().any(|&byte| byte != 0);
        if is_written {
            self.buffer.truncate(self.read_index + written);
            self.buffer.extend_from_slice(&new_bytes);
        }
        Ok(is_written)
    }
}
