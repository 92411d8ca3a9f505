//! A replica's directory: the segment files that entries are applied to, and their checkpoint.
//!
//! Applying an entry writes fixed bytes at fixed offsets, so it can be repeated, and a file may
//! contain committed bytes from later entries without harm. That is why the files need no fsync
//! between checkpoints, and why they can be copied while they are being written.
//!
//! The files are *open* until a write fails or the replica stops. They are then *closed* for good (I7).
//! An entry is written to its segment, then recorded by the [`CommitMarker`], and only then
//! acknowledged. A checkpoint syncs the segments before it stores the state that describes them. After
//! a crash, the replica therefore starts at its checkpoint, and applies the later entries again.
//!
//! All methods block on disk I/O.

mod applied_writes;
mod backup;
mod checkpoint;
mod commit_marker;
mod damage;
mod erase;
mod receive;
mod replace;
mod reset;
mod verify;
mod write_back;

use std::{
    borrow::Cow,
    collections::BTreeMap,
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
};

use hermod_wal::{
    SegmentEraser,
    disk::{Disk, DiskCapacity, DiskFile, DiskLockGuard, FileAccessMode},
};
use tokio::sync::{Notify, watch};
use tokio_util::task::TaskTracker;

use crate::{
    state::GroupState,
    sync::lock,
    type_config::{CommandOutcome, GroupEntry, PaddedBytes, SegmentOp},
};
use applied_writes::AppliedWrites;
pub(crate) use applied_writes::OnApplied;
pub(crate) use backup::BackupPin;
use commit_marker::CommitMarker;
use damage::DamageReports;
pub(crate) use receive::SegmentChunk;
pub(crate) use reset::ignore_missing;

const SEGMENT_PREFIX: &str = "segment-";
const INDEX_PREFIX: &str = "index-";
/// Starts the name under which a log preserves a damaged segment.
pub(crate) const QUARANTINE_PREFIX: &str = "damaged-";

/// Free space below which no further segment is started, unless an eighth of the file system is
/// less. It is kept for the segments already handed out, the Raft logs and the metadata store (I8).
const HEADROOM_BYTES: u64 = 1 << 30;

/// Returns the file name of a segment, as in `docs/formats/log.md`.
pub(crate) fn segment_name(segment: u64) -> String {
    format!("{SEGMENT_PREFIX}{segment:016x}.wal")
}

/// Returns the number of the segment at a path, or `None` if it is another kind of file.
pub(crate) fn segment_number(path: &Path) -> Option<u64> {
    file_number(path.file_name()?.to_str()?, SEGMENT_PREFIX)
}

fn file_number(name: &str, prefix: &str) -> Option<u64> {
    let digits = name.strip_prefix(prefix)?.strip_suffix(".wal")?;
    u64::from_str_radix(digits, 16).ok()
}

/// Sessions exclude each other, and the node locks its data directory.
#[derive(Debug)]
pub(crate) struct SessionLock;

impl DiskLockGuard for SessionLock {}

/// The files of one replica.
pub(crate) struct ReplicaFiles {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: PathBuf,
    current: Mutex<CurrentFiles>,
    /// The latest durable state.
    checkpoint: watch::Sender<GroupState>,
    /// Held while a checkpoint is written.
    checkpoint_lock: Mutex<()>,
    /// Held while segments are erased.
    eraser: Mutex<SegmentEraser>,
    /// Whether a range was read since the last erasure began. All ranges of a copy must come from one file.
    is_being_read: Mutex<bool>,
    pub(crate) commit_marker: CommitMarker,
    /// The bytes written since the files were opened, and that number at the last checkpoint.
    written_bytes: AtomicU64,
    checkpointed_bytes: AtomicU64,
    portion_applied: Notify,
    pub(crate) applied_writes: AppliedWrites,
    pub(crate) damage: DamageReports,
    /// Number of backups in progress. While there are any, no segment is deleted and the Raft log is
    /// not purged.
    backups: AtomicUsize,
    /// The transfers of these files to other replicas.
    pub(crate) transfers: TaskTracker,
}

/// The state that changes with every entry.
struct CurrentFiles {
    state: GroupState,
    /// Segments that have been written since the last checkpoint.
    dirty: BTreeMap<u64, Arc<dyn DiskFile>>,
    /// Bytes applied since the last request to write them back.
    portion_bytes: usize,
    /// Segments that were copied from another replica since the last erasure.
    repaired: Vec<u64>,
    incoming: receive::IncomingSegments,
    /// Why the files are closed: a write or sync has failed, or the replica has stopped. They then
    /// do not match `state`, or belong to a newer instance, and must not be written or synced again
    /// (I7).
    closed: Option<Cow<'static, str>>,
}

impl ReplicaFiles {
    /// Opens or creates the directory, at its latest checkpoint.
    ///
    /// # Errors
    /// `InvalidData` if the checkpoint is damaged or a segment is missing.
    pub(crate) fn open(disk: Arc<dyn Disk>, dir: PathBuf) -> io::Result<Self> {
        disk.create_dir(&dir)?;
        // A crash may have left the checkpoint visible but not durable.
        disk.sync_dir(&dir)?;
        let state = checkpoint::read(&*disk, &dir)?;
        Ok(Self::with_state(disk, dir, state))
    }

    fn with_state(disk: Arc<dyn Disk>, dir: PathBuf, state: GroupState) -> Self {
        Self {
            commit_marker: CommitMarker::new(disk.clone(), dir.clone()),
            disk,
            dir,
            current: Mutex::new(CurrentFiles {
                state: state.clone(),
                dirty: BTreeMap::new(),
                portion_bytes: 0,
                repaired: Vec::new(),
                incoming: receive::IncomingSegments::default(),
                closed: None,
            }),
            checkpoint: watch::Sender::new(state),
            checkpoint_lock: Mutex::new(()),
            eraser: Mutex::default(),
            is_being_read: Mutex::default(),
            written_bytes: AtomicU64::new(0),
            checkpointed_bytes: AtomicU64::new(0),
            portion_applied: Notify::new(),
            applied_writes: AppliedWrites::default(),
            damage: DamageReports::default(),
            backups: AtomicUsize::new(0),
            transfers: TaskTracker::new(),
        }
    }

    /// Returns the state after the last applied entry.
    pub(crate) fn state(&self) -> GroupState {
        lock(&self.current).state.clone()
    }

    /// Subscribes to the latest checkpoint. Does not block.
    pub(crate) fn checkpoints(&self) -> watch::Receiver<GroupState> {
        self.checkpoint.subscribe()
    }

    /// Returns the bytes written since the last checkpoint. Does not block.
    pub(crate) fn bytes_since_checkpoint(&self) -> u64 {
        let checkpointed = self.checkpointed_bytes.load(Ordering::Relaxed);
        self.written_bytes().saturating_sub(checkpointed)
    }

    /// Returns the bytes written since the files were opened. Does not block.
    pub(crate) fn written_bytes(&self) -> u64 {
        self.written_bytes.load(Ordering::Relaxed)
    }

    /// Applies committed entries.
    pub(crate) fn apply(&self, entries: Vec<GroupEntry>) -> io::Result<Vec<CommandOutcome>> {
        let mut writers = Vec::new();
        let outcomes = self.modify(|current| {
            let mut outcomes = Vec::with_capacity(entries.len());
            for entry in entries {
                let (outcome, ops) = current.state.apply(entry);
                for op in &ops {
                    current.incoming.invalidate(op.segment());
                    self.apply_op(current, op)?;
                    self.add_to_portion(current, op.encoded_bytes());
                }
                if !ops.is_empty() {
                    writers.extend(current.state.session_id());
                }
                outcomes.push(outcome);
            }

            if let Some(applied) = current.state.applied {
                self.commit_marker.mark(applied);
            }
            Ok(outcomes)
        })?;

        // I1: the entries are committed, readable and covered by the commit marker.
        for session in writers {
            self.applied_writes.signal(session);
        }
        Ok(outcomes)
    }

    /// Fails if an earlier write has failed.
    pub(crate) fn ensure_open(&self) -> io::Result<()> {
        self.modify(|_| Ok(()))
    }

    /// Waits for writes in progress, and rejects all later ones.
    pub(crate) fn close(&self) {
        let checkpoint = lock(&self.checkpoint_lock);
        let stopped = "the replica has stopped".into();
        lock(&self.current).closed.get_or_insert(stopped);
        drop(checkpoint);

        // An erasure ends after its current segment.
        drop(lock(&self.eraser));
    }

    /// Runs an operation that writes to the files, and closes them if it fails.
    fn modify<T>(&self, write: impl FnOnce(&mut CurrentFiles) -> io::Result<T>) -> io::Result<T> {
        let mut current = lock(&self.current);
        if let Some(reason) = &current.closed {
            return Err(io::Error::other(reason.to_string()));
        }
        current.closed = Some("an earlier write panicked".into());
        let result = write(&mut current);
        current.closed = result.as_ref().err().map(|error| error.to_string().into());
        result
    }

    fn apply_op(&self, current: &mut CurrentFiles, op: &SegmentOp) -> io::Result<()> {
        match op {
            SegmentOp::Create {
                segment,
                capacity,
                preamble,
            } => {
                self.create_segment(*segment, *capacity)?;
                self.write_segment(current, *segment, 0, preamble)
            }
            SegmentOp::Write {
                segment,
                offset,
                data,
            } => self.write_segment(current, *segment, *offset, data),
            // The file is deleted once no checkpoint refers to it.
            SegmentOp::Remove { .. } => Ok(()),
        }
    }

    /// Ensures that a segment's file exists at its full size. Existing contents are kept.
    fn create_segment(&self, segment: u64, capacity: u64) -> io::Result<()> {
        let path = self.segment_path(segment);
        let file = match self.disk.open(&path, FileAccessMode::Write) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let file = self.disk.open(&path, FileAccessMode::Fill)?;
                match file.allocate(capacity) {
                    Err(error) if error.kind() != io::ErrorKind::Unsupported => {
                        // A partial file would hold on to scarce space, and not be allocated again.
                        drop(self.disk.remove(&path));
                        return Err(error);
                    }
                    _ => file,
                }
            }
            opened => opened?,
        };
        if file.bytes()? < capacity {
            file.write_at(&[0], capacity - 1)?;
        }
        Ok(())
    }

    fn write_segment(
        &self,
        current: &mut CurrentFiles,
        segment: u64,
        offset: u64,
        data: &PaddedBytes,
    ) -> io::Result<()> {
        static ZEROS: [u8; 256 << 10] = [0; 256 << 10];
        let file = if let Some(file) = current.dirty.get(&segment) {
            file
        } else {
            let path = self.segment_path(segment);
            let file = self.disk.open(&path, FileAccessMode::Write)?;
            current.dirty.entry(segment).or_insert(file)
        };
        file.write_at(&data.bytes, offset)?;
        let end = offset + data.padded_len();
        for start in (end - data.zeros..end).step_by(ZEROS.len()) {
            file.write_at(&ZEROS[..ZEROS.len().min((end - start) as usize)], start)?;
        }
        self.written_bytes
            .fetch_add(data.padded_len(), Ordering::Relaxed);
        Ok(())
    }

    pub(crate) fn segment_path(&self, segment: u64) -> PathBuf {
        self.dir.join(segment_name(segment))
    }

    fn index_path(&self, segment: u64) -> PathBuf {
        self.dir.join(format!("{INDEX_PREFIX}{segment:016x}.wal"))
    }

    /// Reads part of a segment.
    pub(crate) fn read(&self, segment: u64, offset: u64, bytes: usize) -> io::Result<Vec<u8>> {
        *lock(&self.is_being_read) = true;
        let file = self
            .disk
            .open(&self.segment_path(segment), FileAccessMode::Read)?;
        read_exact(&*file, offset, bytes)
    }

    /// Returns the disk's capacity, with the headroom deducted from its free space.
    pub(crate) fn usable_space(&self) -> io::Result<DiskCapacity> {
        let space = self.disk.space(&self.dir)?;
        let headroom = HEADROOM_BYTES.min(space.total_bytes / 8);
        Ok(DiskCapacity {
            available_bytes: space.available_bytes.saturating_sub(headroom),
            ..space
        })
    }

    /// Deletes the segments that precede the latest checkpoint's, and their indexes.
    pub(crate) fn delete_obsolete(&self) -> io::Result<()> {
        let oldest = self.checkpoint.borrow().segments.keys().next().copied();
        oldest.map_or(Ok(()), |oldest| self.delete_segments(&(0..oldest)))
    }

    fn delete_segments(&self, segments: &Range<u64>) -> io::Result<()> {
        if self.is_being_backed_up() {
            return Ok(());
        }
        for file in self.disk.list(&self.dir)? {
            let number = file_number(&file.name, SEGMENT_PREFIX)
                .or_else(|| file_number(&file.name, INDEX_PREFIX));
            if number.is_some_and(|number| segments.contains(&number)) {
                self.remove_if_present(&self.dir.join(&file.name))?;
            }
        }
        Ok(())
    }
}

/// Reads a range that must lie within the file.
pub(crate) fn read_exact(file: &dyn DiskFile, offset: u64, bytes: usize) -> io::Result<Vec<u8>> {
    let mut buffer = Vec::new();
    file.read_into(&mut buffer, bytes, offset)?;
    if buffer.len() < bytes {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(buffer)
}

#[cfg(test)]
mod tests;
