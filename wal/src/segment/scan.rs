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
            let retained = if (self.start..buffered_end).contains(&from) {
                self.buffer.drain(..(from - self.start) as usize);
                self.buffer.len()
            } else {
                self.buffer.clear();
                0
            };
            self.start = from;
            let load_len = bytes
                .max(WINDOW_BYTES)
                .min(self.end.saturating_sub(from) as usize);
            self.buffer.resize(load_len.max(retained), 0);
            let recorded_end = self.unreadable.last().map_or(0, |(_, end)| *end);
            let record_unreadable = |position, end| {
                if position >= recorded_end {
                    self.unreadable.push((position, end));
                }
            };
            let read = read_skipping_bad_pages(
                self.file,
                &mut self.buffer[retained..],
                from + retained as u64,
                record_unreadable,
            )?;
            self.buffer.truncate(retained + read);
            if (retained + read) < load_len {
                self.end = from + (retained + read) as u64;
            }
        }
        let position = ((from - self.start) as usize).min(self.buffer.len());
        Ok(&self.buffer[position..])
    }

    /// Returns whether the range contains pages with media errors.
    fn is_unreadable(&self, start: u32, end: u32) -> bool {
        let (start, end) = (u64::from(start), u64::from(end));
        self.unreadable
            .iter()
            .any(|(from, to)| *from < end && start < *to)
    }
}

/// The next item found in a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SegmentScanEvent {
    /// An intact frame.
    Intact { offset: u32, frame: FrameHeader },
    /// Bytes that are not a valid frame, and that either are followed by an intact frame or the
    /// segment's known end, or include unreadable pages.
    Invalid {
        offset: u32,
        end: u32,
        unreadable: bool,
    },
    /// No valid frames follow. Frames with a valid header but an invalid body extend to
    /// `dirty_end`.
    End { offset: u32, dirty_end: u32 },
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
    expected_frame: u64,
    dirty_end: u32,
    /// The most recently decompressed frame.
    decompressed: Vec<u8>,
}

impl<'a> SegmentScanner<'a> {
    /// Creates a scanner that starts at the given offset, where it expects the given frame number.
    pub(crate) fn new(
        file: &'a dyn DiskFile,
        seed: ChecksumSeed,
        offset: u32,
        expected_frame: u64,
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
            offset,
            known_end,
            expected_frame,
            dirty_end: 0,
            decompressed: Vec::new(),
        }
    }

    /// Returns the required number of the next frame.
    pub(crate) fn expected(&self) -> u64 {
        self.expected_frame
    }

    /// Returns the bytes of the most recently returned intact frame, decompressed.
    pub(crate) fn frame(&mut self, offset: u32, frame: &FrameHeader) -> io::Result<&[u8]> {
        if frame.uncompressed_bytes > 0 {
            Ok(&self.decompressed)
        } else {
            self.bytes(offset, offset + frame.bytes)
        }
    }

    /// Returns the bytes of the most recently returned region.
    pub(crate) fn bytes(&mut self, offset: u32, end: u32) -> io::Result<&[u8]> {
        let length = (end - offset) as usize;
        let bytes = self.window.bytes(u64::from(offset), length)?;
        Ok(&bytes[..length.min(bytes.len())])
    }

    pub(crate) fn next(&mut self) -> io::Result<SegmentScanEvent> {
        let offset = self.offset;
        if let Some(frame) =
            self.intact_frame_at(offset, self.expected_frame, self.expected_frame)?
        {
            return Ok(self.accept_frame(offset, frame));
        }
        if self.known_end == Some(offset) {
            return Ok(SegmentScanEvent::End {
                offset,
                dirty_end: offset,
            });
        }
        // Each group starts on a new page, after zero padding.
        let page = offset.next_multiple_of(PAGE_BYTES);
        if page != offset
            && let Some(frame) =
                self.intact_frame_at(page, self.expected_frame, self.expected_frame)?
        {
            return Ok(self.accept_frame(page, frame));
        }
        let (end, next_frame) = self.search(offset)?;
        let unreadable_end = self.window.unreadable.last().map(|(_, end)| *end as u32);
        let invalid_end = match (next_frame, self.known_end) {
            (Some(_), _) => Some(end),
            (None, Some(invalid_end)) => Some(invalid_end),
            // The contents are unknown, so do not truncate them as a torn tail.
            (None, None) => unreadable_end.filter(|end| *end > offset),
        };
        let Some(end) = invalid_end else {
            let dirty_end = self.dirty_end.max(offset);
            return Ok(SegmentScanEvent::End { offset, dirty_end });
        };
        self.offset = end;
        // The frame after the damage is known to be intact; the next call returns it.
        self.expected_frame = next_frame.unwrap_or(self.expected_frame);
        let unreadable = self.window.is_unreadable(offset, end);
        Ok(SegmentScanEvent::Invalid {
            offset,
            end,
            unreadable,
        })
    }

    fn accept_frame(&mut self, offset: u32, frame: FrameHeader) -> SegmentScanEvent {
        self.offset = offset + frame.bytes;
        self.expected_frame = frame.number + 1;
        SegmentScanEvent::Intact { offset, frame }
    }

    /// Returns the frame at the given offset if it is intact and its number is within the given
    /// bounds.
    fn intact_frame_at(
        &mut self,
        offset: u32,
        min_number: u64,
        max_number: u64,
    ) -> io::Result<Option<FrameHeader>> {
        let end = self.window.end;
        let seed = self.seed;
        let bytes = self.window.bytes(u64::from(offset), FRAME_BYTES)?;
        let Some(frame) = FrameHeader::decode(seed, bytes) else {
            return Ok(None);
        };
        let frame_end = u64::from(offset) + u64::from(frame.bytes);
        if frame_end > end {
            return Ok(None);
        }
        self.dirty_end = self.dirty_end.max(frame_end as u32);
        if !(min_number..=max_number).contains(&frame.number) {
            return Ok(None);
        }
        let bytes = self.window.bytes(u64::from(offset), frame.bytes as usize)?;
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

    /// Searches for the next intact frame after the given offset. Returns the offset where the
    /// search ended, and the frame's number if one was found.
    fn search(&mut self, offset: u32) -> io::Result<(u32, Option<u64>)> {
        let mut offset = u64::from(offset) + 8;
        loop {
            let bytes = self.window.bytes(offset, FRAME_BYTES)?;
            if bytes.len() < FRAME_BYTES {
                return Ok((offset as u32, None));
            }
            // Most of the searched range is zeros, payload or stale frames, so scan the buffered
            // bytes for the magic first.
            let (words, _) = bytes.as_chunks::<8>();
            let Some(hit) = words.iter().position(|word| is_frame(word)) else {
                offset += (bytes.len() / 8 * 8) as u64;
                continue;
            };
            offset += hit as u64 * 8;
            if let Some(frame) =
                self.intact_frame_at(offset as u32, self.expected_frame, u64::MAX)?
            {
                return Ok((offset as u32, Some(frame.number)));
            }
            offset += 8;
        }
    }
}

#[cfg(test)]
mod tests;
