//! Scans a segment's frames, distinguishing intact frames from damaged regions.

use std::io;

use crate::disk::{DiskFile, read_skipping_bad_pages};
use crate::format::frame::{FRAME_BYTES, FrameHeader, is_frame};
use crate::format::{ChecksumSeed, PAGE_BYTES};

const WINDOW_BYTES: usize = 512 << 10;

/// A buffered window into a file.
#[derive(Debug)]
struct ScanWindow<'a> {
    file: &'a dyn DiskFile,
    start: u64,
    buffer: Vec<u8>,
    end: u64,
    /// Start and end offsets of the pages with media errors, in order.
    unreadable: Vec<(u64, u64)>,
}

impl ScanWindow<'_> {
    /// Returns the data at `from`: at least `bytes` bytes, unless the file ends first.
    fn bytes(&mut self, from: u64, bytes: usize) -> io::Result<&[u8]> {
        let needed_end = from.saturating_add(bytes as u64).min(self.end);
        let buffered_end = self.start + self.buffer.len() as u64;
        if from < self.start || needed_end > buffered_end {
            let keep = if (self.start..buffered_end).contains(&from) {
                self.buffer.drain(..(from - self.start) as usize);
                self.buffer.len()
            } else {
                self.buffer.clear();
                0
            };
            self.start = from;
            let load = bytes
                .max(WINDOW_BYTES)
                .min(self.end.saturating_sub(from) as usize);
            self.buffer.resize(load.max(keep), 0);
            let known = self.unreadable.last().map_or(0, |(_, end)| *end);
            let record_unreadable = |at, end| {
                if at >= known {
                    self.unreadable.push((at, end));
                }
            };
            let read = read_skipping_bad_pages(
                self.file,
                &mut self.buffer[keep..],
                from + keep as u64,
                record_unreadable,
            )?;
            self.buffer.truncate(keep + read);
            if (keep + read) < load {
                self.end = from + (keep + read) as u64;
            }
        }
        let at = ((from - self.start) as usize).min(self.buffer.len());
        Ok(&self.buffer[at..])
    }

    /// Returns whether the range contains pages with media errors.
    fn is_unreadable(&self, at: u32, end: u32) -> bool {
        let (at, end) = (u64::from(at), u64::from(end));
        self.unreadable
            .iter()
            .any(|(from, to)| *from < end && at < *to)
    }
}

/// The next item found in a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SegmentScanEvent {
    /// An intact frame.
    Intact { at: u32, frame: FrameHeader },
    /// Bytes that are not a valid frame, and that either are followed by an intact frame or the
    /// segment's known end, or include unreadable pages.
    Invalid { at: u32, end: u32, unreadable: bool },
    /// No valid frames follow. Frames with a valid header but an invalid body extend to
    /// `dirty_end`.
    End { at: u32, dirty_end: u32 },
}

/// Scans the frames of a segment.
#[derive(Debug)]
pub(crate) struct SegmentScanner<'a> {
    window: ScanWindow<'a>,
    seed: ChecksumSeed,
    offset: u32,
    /// The segment's end, if the next segment records it.
    known_end: Option<u32>,
    /// The required number of the next frame. After damage, it is a lower bound.
    expected: u64,
    dirty_end: u32,
    /// The most recently decompressed frame.
    decompressed: Vec<u8>,
}

impl<'a> SegmentScanner<'a> {
    /// Creates a scanner that starts at `at`, where frame number `expected` begins.
    pub(crate) fn new(
        file: &'a dyn DiskFile,
        seed: ChecksumSeed,
        at: u32,
        expected: u64,
        (capacity, known_end): (u32, Option<u32>),
    ) -> Self {
        let end = u64::from(known_end.unwrap_or(capacity));
        let window = ScanWindow {
            file,
            start: 0,
            buffer: Vec::new(),
            end,
            unreadable: Vec::new(),
        };
        Self {
            window,
            seed,
            offset: at,
            known_end,
            expected,
            dirty_end: 0,
            decompressed: Vec::new(),
        }
    }

    /// Returns the required number of the next frame.
    pub(crate) fn expected(&self) -> u64 {
        self.expected
    }

    /// Returns the bytes of the most recently returned intact frame, decompressed.
    pub(crate) fn frame(&mut self, at: u32, frame: &FrameHeader) -> io::Result<&[u8]> {
        if frame.uncompressed_bytes > 0 {
            Ok(&self.decompressed)
        } else {
            self.bytes(at, at + frame.bytes)
        }
    }

    /// Returns the bytes of the most recently returned region.
    pub(crate) fn bytes(&mut self, at: u32, end: u32) -> io::Result<&[u8]> {
        let length = (end - at) as usize;
        let bytes = self.window.bytes(u64::from(at), length)?;
        Ok(&bytes[..length.min(bytes.len())])
    }

    pub(crate) fn next(&mut self) -> io::Result<SegmentScanEvent> {
        let at = self.offset;
        if let Some(frame) = self.intact_frame_at(at, self.expected, self.expected)? {
            return Ok(self.accept_frame(at, frame));
        }
        if self.known_end == Some(at) {
            return Ok(SegmentScanEvent::End { at, dirty_end: at });
        }
        // Each group starts on a new page, after zero padding.
        let page = at.next_multiple_of(PAGE_BYTES);
        if page != at
            && let Some(frame) = self.intact_frame_at(page, self.expected, self.expected)?
        {
            return Ok(self.accept_frame(page, frame));
        }
        let (end, found) = self.search(at)?;
        let unreadable_end = self.window.unreadable.last().map(|(_, end)| *end as u32);
        let invalid_end = match (found, self.known_end) {
            (Some(_), _) => Some(end),
            (None, Some(invalid_end)) => Some(invalid_end),
            // The contents are unknown, so do not truncate them as a torn tail.
            (None, None) => unreadable_end.filter(|end| *end > at),
        };
        let Some(end) = invalid_end else {
            let dirty_end = self.dirty_end.max(at);
            return Ok(SegmentScanEvent::End { at, dirty_end });
        };
        self.offset = end;
        // The frame after the damage is known to be intact; the next call returns it.
        self.expected = found.unwrap_or(self.expected);
        let unreadable = self.window.is_unreadable(at, end);
        Ok(SegmentScanEvent::Invalid {
            at,
            end,
            unreadable,
        })
    }

    fn accept_frame(&mut self, at: u32, frame: FrameHeader) -> SegmentScanEvent {
        self.offset = at + frame.bytes;
        self.expected = frame.number + 1;
        SegmentScanEvent::Intact { at, frame }
    }

    /// Returns the frame at `at` if it is intact and its number is within the given bounds.
    fn intact_frame_at(
        &mut self,
        at: u32,
        min_number: u64,
        max_number: u64,
    ) -> io::Result<Option<FrameHeader>> {
        let end = self.window.end;
        let seed = self.seed;
        let bytes = self.window.bytes(u64::from(at), FRAME_BYTES)?;
        let Some(frame) = FrameHeader::decode(seed, bytes) else {
            return Ok(None);
        };
        let frame_end = u64::from(at) + u64::from(frame.bytes);
        if frame_end > end {
            return Ok(None);
        }
        self.dirty_end = self.dirty_end.max(frame_end as u32);
        if !(min_number..=max_number).contains(&frame.number) {
            return Ok(None);
        }
        let bytes = self.window.bytes(u64::from(at), frame.bytes as usize)?;
        let Some(bytes) = bytes.get(..frame.bytes as usize) else {
            return Ok(None);
        };
        let is_intact = if frame.uncompressed_bytes > 0 {
            let decompressed = frame.decompress(seed, bytes);
            decompressed
                .map(|decompressed| self.decompressed = decompressed)
                .is_some()
        } else {
            frame.is_intact(seed, bytes)
        };
        Ok(is_intact.then_some(frame))
    }

    /// Searches for the next intact frame after `at`. Returns the offset where the search ended,
    /// and the frame's number if one was found.
    fn search(&mut self, at: u32) -> io::Result<(u32, Option<u64>)> {
        let mut at = u64::from(at) + 8;
        loop {
            let bytes = self.window.bytes(at, FRAME_BYTES)?;
            if bytes.len() < FRAME_BYTES {
                return Ok((at as u32, None));
            }
            // Most of the searched range is zeros, payload or stale frames, so scan the buffered
            // bytes for the magic first.
            let Some(hit) = bytes.chunks_exact(8).position(is_frame) else {
                at += (bytes.len() / 8 * 8) as u64;
                continue;
            };
            at += hit as u64 * 8;
            if let Some(frame) = self.intact_frame_at(at as u32, self.expected, u64::MAX)? {
                return Ok((at as u32, Some(frame.number)));
            }
            at += 8;
        }
    }
}

#[cfg(test)]
mod tests;
