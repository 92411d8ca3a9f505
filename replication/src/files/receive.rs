//! Receives the segment files of a snapshot.
//!
//! Files are written in place, and only those that this replica lacks are sent. A copy may be newer
//! than its snapshot but never older than what this replica has applied, so an interrupted transfer
//! does no harm, and the next one resumes after the last complete segment.
//!
//! The exception is this replica's newest segment, if the group has sealed it. Its copy may have zeros
//! for records that are still live here, so it is *staged* until the snapshot is installed.

use std::{collections::BTreeMap, io};

use hermod_wal::disk::FileAccessMode;
use serde::{Deserialize, Serialize};

use super::{CurrentFiles, ReplicaFiles};
use crate::{state::GroupState, sync::lock, type_config::PaddedBytes};

const STAGED_FILE: &str = "received.tmp";

/// Part of a segment file. The chunks of a segment are sent in order.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct SegmentChunk {
    /// The index after the snapshot's last entry.
    pub(crate) snapshot: u64,
    pub(crate) segment: u64,
    pub(crate) capacity: u64,
    /// The offset at which the last chunk ends. The rest of the segment is zeros.
    pub(crate) end: u64,
    /// Whether the segment is sealed, so that the copy also serves every later snapshot.
    pub(crate) is_sealed: bool,
    pub(crate) offset: u64,
    pub(crate) data: PaddedBytes,
}

impl SegmentChunk {
    pub(crate) fn new(snapshot: &GroupState, segment: u64, offset: u64, data: PaddedBytes) -> Self {
        Self {
            snapshot: snapshot.next_index(),
            segment,
            capacity: snapshot.segments.get(&segment).copied().unwrap_or(0),
            end: snapshot.written_bytes(segment),
            is_sealed: snapshot.is_sealed(segment),
            offset,
            data,
        }
    }
}

/// The progress of incoming transfers.
#[derive(Default)]
pub(super) struct IncomingSegments {
    /// For each complete copy, the newest snapshot that it serves.
    complete: BTreeMap<u64, u64>,
    expected: Option<ChunkPosition>,
    staged: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct ChunkPosition {
    snapshot: u64,
    segment: u64,
    offset: u64,
}

impl IncomingSegments {
    /// Forgets the copy of a segment, because older bytes may be written over it.
    pub(super) fn invalidate(&mut self, segment: u64) {
        self.complete.remove(&segment);
        self.staged.take_if(|staged| *staged == segment);
        self.expected.take_if(|chunk| chunk.segment == segment);
    }
}

impl CurrentFiles {
    fn missing_segments(&self, snapshot: &GroupState) -> Vec<u64> {
        if self.state.next_index() >= snapshot.next_index() {
            return Vec::new();
        }
        let is_missing = |segment: &u64| {
            let served = self.incoming.complete.get(segment);
            !self.state.is_sealed(*segment)
                && served.is_none_or(|served| *served < snapshot.next_index())
        };
        snapshot
            .segments
            .keys()
            .copied()
            .filter(is_missing)
            .collect()
    }
}

impl ReplicaFiles {
    /// Returns the segments that must be copied before a snapshot can be installed.
    pub(crate) fn missing_segments(&self, snapshot: &GroupState) -> Vec<u64> {
        lock(&self.current).missing_segments(snapshot)
    }

    /// Makes room for a snapshot's segments, and returns those that must be copied.
    pub(crate) fn prepare_transfer(&self, snapshot: &GroupState) -> io::Result<Vec<u64>> {
        let missing = self.missing_segments(snapshot);
        let Some(&oldest) = snapshot.segments.keys().next() else {
            return Ok(missing);
        };
        self.modify(|current| {
            // I9: earlier transfers may have left segments that the group has removed since.
            let newest = current.state.segments.keys().next_back();
            let leftovers = newest.map_or(0, |newest| newest + 1)..oldest;
            (current.incoming.complete).retain(|segment, _| !leftovers.contains(segment));
            (current.incoming.expected).take_if(|chunk| leftovers.contains(&chunk.segment));
            (current.dirty).retain(|segment, _| !leftovers.contains(segment));
            self.delete_segments(&leftovers)
        })?;
        let needed_bytes: u64 = missing
            .iter()
            .filter_map(|segment| snapshot.segments.get(segment))
            .sum();
        if needed_bytes > self.usable_space()?.available_bytes {
            // I8: otherwise a replica that has filled its disk could never catch up.
            self.release_before(oldest)?;
        }
        Ok(missing)
    }

    /// Writes a chunk. Fails if it is out of order or outdated, which leaves the files usable.
    pub(crate) fn receive(&self, chunk: &SegmentChunk) -> io::Result<()> {
        let position = ChunkPosition {
            snapshot: chunk.snapshot,
            segment: chunk.segment,
            offset: chunk.offset,
        };
        let is_written = self.modify(|current| {
            let is_expected = chunk.offset == 0 || current.incoming.expected == Some(position);
            // A deposed leader's copy could erase bytes that this replica has applied since.
            if !is_expected || chunk.snapshot <= current.state.next_index() {
                return Ok(false);
            }
            if chunk.offset == 0 {
                current.incoming.invalidate(chunk.segment);
            }
            if chunk.is_sealed && current.state.segments.keys().next_back() == Some(&chunk.segment)
            {
                self.write_staged(chunk)?;
                current.incoming.staged = Some(chunk.segment);
            } else {
                if chunk.offset == 0 {
                    self.create_segment(chunk.segment, chunk.capacity)?;
                }
                self.write_segment(current, chunk.segment, chunk.offset, &chunk.data)?;
            }

            let offset = chunk.offset + chunk.data.padded_len();
            current.incoming.expected = Some(ChunkPosition { offset, ..position });
            if offset >= chunk.end {
                // Syncing each file bounds the dirty pages and open files of a large transfer (I9).
                if let Some(file) = current.dirty.get(&chunk.segment) {
                    file.sync_data()?;
                }
                current.dirty.remove(&chunk.segment);
                let served = if chunk.is_sealed {
                    u64::MAX
                } else {
                    chunk.snapshot
                };
                current.incoming.complete.insert(chunk.segment, served);
            }
            Ok(true)
        })?;
        let ignored = || io::Error::other("the chunk is outdated or out of order");
        is_written.then_some(()).ok_or_else(ignored)
    }

    fn write_staged(&self, chunk: &SegmentChunk) -> io::Result<()> {
        let path = self.dir.join(STAGED_FILE);
        if chunk.offset == 0 {
            self.remove_if_present(&path)?;
            self.disk
                .open(&path, FileAccessMode::Fill)?
                .write_at(&[0], chunk.capacity - 1)?;
        }

        let file = self.disk.open(&path, FileAccessMode::Write)?;
        file.write_at(&chunk.data.bytes, chunk.offset)?;
        if chunk.offset + chunk.data.padded_len() >= chunk.end {
            file.sync_data()?;
        }
        Ok(())
    }

    /// Deletes a staged copy that no snapshot will use (I15).
    pub(super) fn discard_abandoned_copy(&self) -> io::Result<()> {
        self.modify(|current| match current.incoming.staged {
            Some(_) => Ok(()),
            None => self.remove_if_present(&self.dir.join(STAGED_FILE)),
        })
    }

    /// Adopts the state of a snapshot whose segments have all been received, and makes it durable.
    pub(crate) fn install(&self, snapshot: &GroupState) -> io::Result<()> {
        self.modify(|current| {
            if !current.missing_segments(snapshot).is_empty() {
                return Err(io::Error::other("a segment of the snapshot is incomplete"));
            }
            if let Some(segment) = current.incoming.staged
                && current.incoming.complete.contains_key(&segment)
            {
                self.disk
                    .rename(&self.dir.join(STAGED_FILE), &self.segment_path(segment))?;
                current.dirty.remove(&segment);
            }

            current.state = snapshot.clone();
            current.incoming = IncomingSegments::default();
            Ok(())
        })?;
        self.write_checkpoint(snapshot)
    }
}
