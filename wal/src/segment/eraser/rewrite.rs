//! Copies a sealed segment with zeros for its trimmed records, and for anything after its end.
//!
//! Offsets and lengths stay and checksums are recomputed, so the copy is an ordinary segment, and the
//! original's index still applies. I1: the original is not written, because a disk can lose a page
//! that it is writing.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use crate::disk::DiskFile;
use crate::error::ErasureError;
use crate::format::SegmentHeader;
use crate::format::frame::{FRAME_BYTES, FrameHeader, FrameOp, FrameOpKind, ops, reseal};
use crate::format::table::SegmentTable;
use crate::segment::scan::{SegmentScanEvent, SegmentScanner};
use crate::{Seq, StreamId};

pub(crate) const CHUNK_BYTES: usize = 256 << 10;

/// For each stream, the lowest and highest record whose contents a segment has.
#[derive(Debug, Default)]
pub(super) struct UnerasedRecords(BTreeMap<StreamId, (Seq, Seq)>);

impl UnerasedRecords {
    pub(super) fn are_live(&self, table: &SegmentTable) -> bool {
        self.0.iter().all(|(stream, (low, high))| {
            is_live(table, *stream, *low) && is_live(table, *stream, *high)
        })
    }

    fn add(&mut self, op: FrameOp) {
        let (low, high) = self.0.entry(op.stream).or_insert((op.seq, op.seq));
        *low = op.seq.min(*low);
        *high = op.seq.max(*high);
    }
}

/// The old copy of a relocated record counts as live too, because a reader may be about to read it.
fn is_live(table: &SegmentTable, stream: StreamId, seq: Seq) -> bool {
    table
        .streams
        .get(&stream)
        .is_some_and(|entry| (entry.contents.first..entry.contents.next).contains(&seq))
}

pub(super) struct SealedFile {
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) header: SegmentHeader,
    pub(super) end: u32,
}

impl SealedFile {
    /// Returns the segment's records, or `None` if it has anything to erase.
    pub(super) fn records_if_erased(
        &self,
        table: &SegmentTable,
    ) -> Result<Option<UnerasedRecords>, ErasureError> {
        if has_data(self.file.as_ref(), self.end..self.header.capacity)? {
            return Ok(None);
        }

        let mut records = UnerasedRecords::default();
        let mut scanner = self.scanner();
        while let Some((offset, frame)) = self.next_frame(&mut scanner)? {
            for op in records_in(scanner.frame(offset, &frame)?) {
                if !is_live(table, op.stream, op.seq) {
                    return Ok(None);
                }
                records.add(op);
            }
        }
        Ok(Some(records))
    }

    /// Writes and syncs the copy, and returns the records that remain in it.
    pub(super) fn write_erased(
        &self,
        table: &SegmentTable,
        copy: &dyn DiskFile,
    ) -> Result<UnerasedRecords, ErasureError> {
        let capacity = u64::from(self.header.capacity);
        match copy.allocate(capacity) {
            Err(error) if error.kind() == io::ErrorKind::Unsupported => {
                copy.write_at(&[0], capacity - 1)?;
            }
            result => result?,
        }

        let mut chunk = Vec::new();
        let mut chunk_offset = 0;
        self.file
            .read_into(&mut chunk, self.header.frames_offset() as usize, 0)?;

        let mut records = UnerasedRecords::default();
        let mut scanner = self.scanner();
        while let Some((offset, frame)) = self.next_frame(&mut scanner)? {
            chunk.resize((offset - chunk_offset) as usize, 0);
            if chunk.len() >= CHUNK_BYTES {
                copy.write_at(&chunk, chunk_offset.into())?;
                chunk.clear();
                chunk_offset = offset;
            }

            match self.erase_frame(&frame, scanner.frame(offset, &frame)?, table, &mut records) {
                Some(erased) => chunk.extend(erased),
                None => chunk.extend(scanner.bytes(offset, offset + frame.bytes)?),
            }
        }

        copy.write_and_sync(&chunk, chunk_offset.into())?;
        Ok(records)
    }

    /// Returns a frame's new stored form, or `None` if it stays as it is.
    fn erase_frame(
        &self,
        frame: &FrameHeader,
        bytes: &[u8],
        table: &SegmentTable,
        remaining: &mut UnerasedRecords,
    ) -> Option<Vec<u8>> {
        let mut erased = None;
        for op in records_in(bytes) {
            if is_live(table, op.stream, op.seq) {
                remaining.add(op);
            } else {
                erased.get_or_insert_with(|| bytes.to_vec())[op.payload_offset()..op.end()].fill(0);
            }
        }

        let sealed = reseal(self.header.seed(), frame, erased?);
        if sealed.is_none() {
            records_in(bytes).for_each(|op| remaining.add(op));
        }
        sealed
    }

    fn scanner(&self) -> SegmentScanner<'_> {
        let header = &self.header;
        SegmentScanner::new(
            self.file.as_ref(),
            header.seed(),
            header.frames_offset(),
            header.first_frame,
            (header.capacity, Some(self.end)),
        )
    }

    fn next_frame(
        &self,
        scanner: &mut SegmentScanner<'_>,
    ) -> Result<Option<(u32, FrameHeader)>, ErasureError> {
        match scanner.next()? {
            SegmentScanEvent::Intact { offset, frame } => Ok(Some((offset, frame))),
            SegmentScanEvent::End { .. } => Ok(None),
            SegmentScanEvent::Invalid { .. } => Err(ErasureError::Damaged(self.header.number)),
        }
    }
}

/// Returns the records of a decompressed frame that have contents.
fn records_in(frame: &[u8]) -> impl Iterator<Item = FrameOp> {
    ops(frame, FRAME_BYTES, frame.len()).filter(|op| {
        matches!(op.kind, FrameOpKind::Append | FrameOpKind::Move) && !is_zero(op.payload(frame))
    })
}

/// Returns whether a range of a file has anything but zeros.
pub(crate) fn has_data(file: &dyn DiskFile, range: Range<u32>) -> io::Result<bool> {
    let mut chunk = Vec::new();
    for offset in range.clone().step_by(CHUNK_BYTES) {
        file.read_into(
            &mut chunk,
            CHUNK_BYTES.min((range.end - offset) as usize),
            offset.into(),
        )?;
        if !is_zero(&chunk) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn is_zero(bytes: &[u8]) -> bool {
    static ZEROS: [u8; 4096] = [0; 4096];
    bytes
        .chunks(ZEROS.len())
        .all(|chunk| ZEROS.starts_with(chunk))
}
