//! The checkpoint file: the state up to which a replica's segment files are durable.

use std::{collections::HashMap, io, path::Path, sync::atomic::Ordering};

use hermod_wal::disk::{Disk, FileAccessMode};

use super::{ReplicaFiles, segment_name};
use crate::{codec, state::GroupState, sync::lock};

pub(super) const FILE: &str = "checkpoint";
const TEMP_FILE: &str = "checkpoint.tmp";

fn damaged(reason: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

/// Reads the checkpoint and checks that its segments exist. A new directory has the empty state.
pub(super) fn read(disk: &dyn Disk, dir: &Path) -> io::Result<GroupState> {
    let state = read_unchecked(disk, dir)?;
    match incomplete_segments(disk, dir, &state)?.first() {
        None => Ok(state),
        Some(segment) => Err(damaged(format!(
            "`{}` is missing or truncated",
            segment_name(*segment)
        ))),
    }
}

pub(super) fn read_unchecked(disk: &dyn Disk, dir: &Path) -> io::Result<GroupState> {
    let file = match disk.open(&dir.join(FILE), FileAccessMode::Read) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(GroupState::default()),
        opened => opened?,
    };
    let mut bytes = Vec::new();
    file.read_into(&mut bytes, file.bytes()? as usize, 0)?;
    match bytes.split_first_chunk::<4>() {
        Some((checksum, body)) if *checksum == crc32fast::hash(body).to_le_bytes() => {
            codec::decode(body)
        }
        _ => Err(damaged("the checkpoint has a wrong checksum".to_owned())),
    }
}

/// Returns the segments of a state whose files are missing or truncated.
pub(super) fn incomplete_segments(
    disk: &dyn Disk,
    dir: &Path,
    state: &GroupState,
) -> io::Result<Vec<u64>> {
    let files = disk.list(dir)?;
    let sizes: HashMap<_, _> = files.iter().map(|file| (&*file.name, file.bytes)).collect();
    let segments = state.segments.iter();
    let incomplete = segments
        .filter(|(segment, capacity)| sizes.get(&*segment_name(**segment)) < Some(capacity));
    Ok(incomplete.map(|(segment, _)| *segment).collect())
}

fn write(disk: &dyn Disk, dir: &Path, state: &GroupState) -> io::Result<()> {
    let body = codec::encode(state)?;
    let temp_path = dir.join(TEMP_FILE);
    // It exists only after a crash.
    drop(disk.remove(&temp_path));
    let file = disk.open(&temp_path, FileAccessMode::Fill)?;
    let checksum = crc32fast::hash(&body).to_le_bytes();
    file.write_and_sync(&[&checksum[..], &body].concat(), 0)?;
    // The segments' directory entries must be durable before a checkpoint that refers to them.
    disk.sync_dir(dir)?;
    disk.rename(&temp_path, &dir.join(FILE))?;
    disk.sync_dir(dir)
}

impl ReplicaFiles {
    /// Syncs the segment files and records that they contain `state`, which must already have been
    /// applied. Entries can be applied in the meantime.
    pub(crate) fn write_checkpoint(&self, state: &GroupState) -> io::Result<()> {
        let _checkpoint = lock(&self.checkpoint_lock);
        if state.next_index() <= self.checkpoint.borrow().next_index() {
            return Ok(());
        }
        let mut state = state.clone();
        if let Some(oldest) = self.checkpoint.borrow().segments.keys().next() {
            // Segments may have been released since the state was captured.
            state.segments = state.segments.split_off(oldest);
        }
        let dirty = self.modify(|current| Ok(std::mem::take(&mut current.dirty)))?;
        self.checkpointed_bytes
            .store(self.written_bytes(), Ordering::Relaxed);
        // Removed segments are deleted next, so messages that are delivered quickly need never
        // reach the disk a second time.
        let oldest = state.segments.keys().next().copied().unwrap_or(0);
        let synced = (dirty.range(oldest..)).try_for_each(|(_, file)| file.sync_data());
        if let Err(error) = synced.and_then(|()| write(&*self.disk, &self.dir, &state)) {
            // I7: a second sync could succeed without writing anything. The replica restarts from
            // the previous checkpoint instead, which writes the same bytes again.
            lock(&self.current).closed = Some(error.to_string().into());
            return Err(error);
        }
        self.checkpoint.send_replace(state);
        Ok(())
    }

    /// Deletes the segments before `oldest`, which the group has removed, without waiting for the
    /// entries that say so. The newest is kept, because entries may still be applied to it.
    pub(super) fn release_before(&self, oldest: u64) -> io::Result<()> {
        let _checkpoint = lock(&self.checkpoint_lock);
        let mut state = self.checkpoint.borrow().clone();
        let newest = state.segments.keys().next_back().copied();
        let oldest = oldest.min(newest.unwrap_or(0));
        if state.segments.range(..oldest).next().is_none() {
            return Ok(());
        }
        state.segments = state.segments.split_off(&oldest);
        self.modify(|current| {
            write(&*self.disk, &self.dir, &state)?;
            current.state.segments = current.state.segments.split_off(&oldest);
            current.dirty = current.dirty.split_off(&oldest);
            Ok(())
        })?;
        self.checkpoint.send_replace(state);
        self.delete_obsolete()
    }
}
