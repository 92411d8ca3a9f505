//! Replays segments to rebuild the table, find damage and locate a torn tail.

use std::collections::VecDeque;
use std::io;

use crate::disk::DiskFile;
use crate::format::SegmentHeader;
use crate::format::frame::{FRAME_BYTES, FrameHeader, FrameOpKind, ops};
use crate::format::salvage::{SalvagedOp, salvage};
use crate::format::table::{SegmentTable, StreamRecordGap};
use crate::recover::damage::{DamagedSegmentPart, LogDamage, LostRecordRange};
use crate::segment::index::{FrameLocation, SegmentIndex};
use crate::segment::scan::{SegmentScanEvent, SegmentScanner};

/// Replays segments in order.
#[derive(Debug)]
pub(crate) struct LogReplay {
    pub(crate) table: SegmentTable,
    pub(crate) damage: Vec<LogDamage>,
    pub(crate) next_frame: u64,
}

/// The result of replaying one segment.
#[derive(Debug)]
pub(crate) struct SegmentReplayResult {
    pub(crate) end: u32,
    /// End of the frames in the torn tail.
    pub(crate) dirty_end: u32,
    /// Offset from which frames are not known to be synced.
    pub(crate) unsynced: u32,
    pub(crate) closed: bool,
    pub(crate) torn_bytes: u64,
    pub(crate) index: SegmentIndex,
    pub(crate) frames: u64,
    pub(crate) records: u64,
}

/// The state of replaying one segment.
struct SegmentReplayer<'a> {
    replay: &'a mut LogReplay,
    header: &'a SegmentHeader,
    is_newest: bool,
    result: SegmentReplayResult,
    /// Number and offset of each frame that is not known to be synced.
    unsynced: VecDeque<(u64, u32)>,
    checkpoint: Option<TornTailCheckpoint>,
    /// Whether part of the segment is currently unreadable, in which case nothing is truncated.
    has_unreadable_pages: bool,
}

/// The state to roll back to if the data that follows turns out to be a torn tail.
struct TornTailCheckpoint {
    table: SegmentTable,
    index: SegmentIndex,
    damage_count: usize,
    offset: u32,
    expected_frame: u64,
    closed: bool,
    unsynced: u32,
    counts: (u64, u64),
}

impl LogReplay {
    /// Creates a replay with an empty table.
    pub(crate) fn new() -> Self {
        Self {
            table: SegmentTable::default(),
            damage: Vec::new(),
            next_frame: 1,
        }
    }

    pub(crate) fn record_damage(
        &mut self,
        segment: u64,
        (offset, bytes): (u64, u64),
        part: DamagedSegmentPart,
        lost: Vec<LostRecordRange>,
    ) {
        self.damage.push(LogDamage {
            segment,
            offset,
            bytes,
            part,
            lost,
        });
    }

    /// Applies a segment to the table. In the newest segment, invalid bytes may be a torn tail.
    pub(crate) fn replay_segment(
        &mut self,
        file: &dyn DiskFile,
        header: &SegmentHeader,
        known_end: Option<u32>,
        is_newest: bool,
    ) -> io::Result<SegmentReplayResult> {
        let from = header.frames_offset();
        let limits = (header.capacity, known_end);
        let mut scanner =
            SegmentScanner::new(file, header.seed(), from, header.first_frame, limits);
        let mut replayer = SegmentReplayer::new(self, header, is_newest);
        loop {
            let expected_frame = scanner.expected();
            match scanner.next()? {
                SegmentScanEvent::Intact { offset, frame } => {
                    let bytes = scanner.frame(offset, &frame)?;
                    replayer.on_valid_frame(bytes, &frame, offset);
                }
                SegmentScanEvent::Invalid {
                    offset,
                    end,
                    unreadable,
                } => {
                    let region = scanner.bytes(offset, end)?;
                    replayer.on_invalid_region(region, offset, expected_frame);
                    replayer.has_unreadable_pages |= unreadable;
                }
                SegmentScanEvent::End { offset, dirty_end } => {
                    return replayer.finish(file, offset, dirty_end);
                }
            }
        }
    }

    /// Reports the newest segment as damaged if its file was cut short before a close marker. A
    /// segment has its full size before it is used, so no crash leaves it shorter (I6).
    pub(crate) fn check_size(
        &mut self,
        header: &SegmentHeader,
        file_bytes: u64,
        replayed: &SegmentReplayResult,
    ) {
        let missing = u64::from(header.capacity).saturating_sub(file_bytes);
        if missing > 0 && !(replayed.closed && replayed.torn_bytes == 0) {
            let part = DamagedSegmentPart::Frames;
            self.record_damage(header.number, (file_bytes, missing), part, Vec::new());
        }
    }

    /// Attributes lost records to the damage that caused the loss.
    pub(crate) fn record_lost(&mut self, gaps: &[StreamRecordGap], segment: u64, offset: u32) {
        for gap in gaps {
            let name = self
                .table
                .streams
                .get(&gap.stream)
                .map(|entry| entry.name.to_string());
            let lost = LostRecordRange {
                stream: gap.stream,
                name: name.unwrap_or_default(),
                from: gap.from,
                to: gap.to,
            };
            let mut damage = self.damage.iter_mut();
            match damage.rfind(|damage| damage.segment == segment) {
                Some(damage) => damage.lost.push(lost),
                None => self.record_damage(
                    segment,
                    (u64::from(offset), 0),
                    DamagedSegmentPart::Frames,
                    vec![lost],
                ),
            }
        }
    }
}

impl<'a> SegmentReplayer<'a> {
    fn new(replay: &'a mut LogReplay, header: &'a SegmentHeader, is_newest: bool) -> Self {
        let from = header.frames_offset();
        let result = SegmentReplayResult {
            end: from,
            dirty_end: from,
            unsynced: from,
            closed: false,
            torn_bytes: 0,
            index: SegmentIndex::default(),
            frames: 0,
            records: 0,
        };
        Self {
            replay,
            header,
            is_newest,
            result,
            unsynced: VecDeque::new(),
            checkpoint: None,
            has_unreadable_pages: false,
        }
    }

    fn on_valid_frame(&mut self, bytes: &[u8], frame: &FrameHeader, offset: u32) {
        // Every frame below `durable` was synced before this one was written, so invalid bytes
        // there are damage.
        if self
            .checkpoint
            .as_ref()
            .is_some_and(|checkpoint| frame.durable > checkpoint.expected_frame)
        {
            self.checkpoint = None;
        }
        while self
            .unsynced
            .front()
            .is_some_and(|(number, _)| *number < frame.durable)
        {
            self.unsynced.pop_front();
        }
        self.unsynced.push_back((frame.number, offset));
        let result = &mut self.result;
        result.closed = false;
        result.frames += 1;
        let mut gaps = Vec::new();
        for op in ops(bytes, FRAME_BYTES, bytes.len()) {
            result.records += u64::from(op.kind == FrameOpKind::Append);
            result.closed |= op.kind == FrameOpKind::Close;
            gaps.extend(self.replay.table.apply(op, bytes, self.header.number));
        }
        result
            .index
            .add_frame(bytes, &FrameLocation::new(frame, offset));
        result.end = offset + frame.bytes;
        self.replay.next_frame = frame.number + 1;
        self.replay.record_lost(&gaps, self.header.number, offset);
    }

    /// Salvages the intact operations from an invalid region.
    fn on_invalid_region(&mut self, region: &[u8], offset: u32, expected_frame: u64) {
        let result = &mut self.result;
        if self.is_newest && self.checkpoint.is_none() {
            self.checkpoint = Some(TornTailCheckpoint {
                table: self.replay.table.clone(),
                index: std::mem::take(&mut result.index),
                damage_count: self.replay.damage.len(),
                offset,
                expected_frame,
                closed: result.closed,
                unsynced: self.unsynced.front().map_or(offset, |(_, offset)| *offset),
                counts: (result.frames, result.records),
            });
        }
        result.closed = false;
        result.end = offset + region.len() as u32;
        let number = self.header.number;
        let extent = (u64::from(offset), region.len() as u64);
        self.replay
            .record_damage(number, extent, DamagedSegmentPart::Frames, Vec::new());
        let mut gaps: Vec<StreamRecordGap> = Vec::new();
        for SalvagedOp {
            op,
            valid,
            alternative,
        } in salvage(self.header.seed(), region)
        {
            let table = &mut self.replay.table;
            if valid {
                gaps.extend(table.apply(op, region, number));
            } else {
                gaps.extend(
                    table
                        .skip_damaged(op)
                        .or_else(|| table.skip_damaged(alternative?)),
                );
            }
        }
        self.replay.record_lost(&gaps, number, offset);
    }

    fn finish(
        mut self,
        file: &dyn DiskFile,
        offset: u32,
        dirty_end: u32,
    ) -> io::Result<SegmentReplayResult> {
        self.result.unsynced = self.unsynced.front().map_or(offset, |(_, offset)| *offset);
        self.result.dirty_end = dirty_end;
        match self
            .checkpoint
            .take()
            .filter(|_| !self.has_unreadable_pages)
        {
            Some(checkpoint) => self.roll_back(checkpoint),
            // The index up to the damage was moved into the checkpoint, so rebuild it, including
            // the damage.
            None if self.is_newest && !self.replay.damage.is_empty() => {
                self.result.index = SegmentIndex::build(file, self.header, Some(self.result.end))?;
            }
            None => {}
        }
        let mut result = self.result;
        if self.is_newest {
            result.torn_bytes = u64::from(result.dirty_end.saturating_sub(result.end));
        }
        Ok(result)
    }

    /// Treats the invalid region as a torn tail, discarding everything replayed from that point on.
    fn roll_back(&mut self, checkpoint: TornTailCheckpoint) {
        let result = &mut self.result;
        result.dirty_end = result.dirty_end.max(result.end);
        result.index = checkpoint.index;
        result.end = checkpoint.offset;
        result.closed = checkpoint.closed;
        result.unsynced = checkpoint.unsynced;
        (result.frames, result.records) = checkpoint.counts;
        self.replay.table = checkpoint.table;
        self.replay.damage.truncate(checkpoint.damage_count);
        self.replay.next_frame = checkpoint.expected_frame;
    }
}
