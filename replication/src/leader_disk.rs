//! The disk on which a leader opens its group's log. Changes to segments become Raft entries, and
//! reach the local files only when those are applied.
//!
//! Spare files exist only in memory. Indexes and quarantined copies are ordinary local files.

use std::{
    collections::HashMap,
    fmt, io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, OnceLock},
};

use bytes::Bytes;
use hermod_wal::disk::{
    Disk, DiskCapacity, DiskDirEntry, DiskFile, DiskLockGuard, FileAccessMode, GroupWrite,
    OverlappingFile,
};
use tokio_util::sync::CancellationToken;

use crate::{
    files::{QUARANTINE_PREFIX, ReplicaFiles, SessionLock, segment_name, segment_number},
    proposal::{MAX_ENTRY_BYTES, ProposalQueue, deposed},
    sync::lock,
    type_config::{PaddedBytes, SegmentOp},
};

/// One group commit is replicated while the next is assembled and synced. With more, each would be
/// smaller, and cost as much.
const GROUPS_IN_FLIGHT: usize = 2;

/// Returns the free space that a quorum has, given the local free space.
pub(crate) type QuorumSpace = Box<dyn Fn(u64) -> u64 + Send + Sync>;

/// The disk of one session. Once the session has ended, every operation fails.
#[derive(Clone)]
pub(crate) struct LeaderDisk(Arc<LeaderDiskState>);

struct LeaderDiskState {
    files: Arc<ReplicaFiles>,
    ended: CancellationToken,
    quorum_space: QuorumSpace,
    /// Changes since the last sync. Held while they are committed, which keeps them in order.
    pending: Mutex<ProposalQueue>,
    spares: Mutex<HashMap<PathBuf, Arc<LeaderFileState>>>,
}

impl fmt::Debug for LeaderDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("LeaderDisk")
            .field(&self.0.files.dir)
            .finish()
    }
}

impl LeaderDisk {
    pub(crate) fn new(
        files: Arc<ReplicaFiles>,
        pending: ProposalQueue,
        ended: CancellationToken,
        quorum_space: QuorumSpace,
    ) -> Self {
        Self(Arc::new(LeaderDiskState {
            files,
            ended,
            quorum_space,
            pending: Mutex::new(pending),
            spares: Mutex::default(),
        }))
    }

    /// Returns the local disk, unless the session has ended and another leader may own the files.
    fn local(&self) -> io::Result<&dyn Disk> {
        if self.0.ended.is_cancelled() {
            return Err(deposed());
        }
        Ok(&*self.0.files.disk)
    }

    fn push(&self, op: SegmentOp) {
        lock(&self.0.pending).push(op);
    }

    /// Blocks until all pending changes are durable on a majority and applied locally (I1).
    fn commit(&self) -> io::Result<()> {
        let mut pending = lock(&self.0.pending);
        self.local()?;
        pending.commit()
    }

    fn file(&self, state: Arc<LeaderFileState>) -> Arc<dyn DiskFile> {
        Arc::new(LeaderFile {
            disk: self.clone(),
            state,
        })
    }

    fn create_spare(&self, path: &Path) -> Arc<dyn DiskFile> {
        let spare: Arc<LeaderFileState> = Arc::default();
        lock(&self.0.spares).insert(path.to_owned(), spare.clone());
        self.file(spare)
    }

    /// Turns a spare file, to which the header and table have been written, into a segment.
    fn activate(&self, spare: &LeaderFileState, segment: u64) {
        let contents = std::mem::take(&mut *lock(&spare.contents));
        spare.segment.get_or_init(|| segment);
        self.push(SegmentOp::Create {
            segment,
            capacity: contents.capacity,
            preamble: contents.preamble,
        });
    }
}

fn is_spare(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str());
    name.is_some_and(|name| name.starts_with("spare-") || name.starts_with("filling-"))
}

impl Disk for LeaderDisk {
    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        self.local()?.create_dir(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DiskDirEntry>> {
        // The directory may also hold segments that have been removed but not yet deleted.
        let mut entries = self.local()?.list(dir)?;
        entries.retain(|entry| segment_number(Path::new(&entry.name)).is_none());
        // The log reports no further damage in a segment that it knows to be quarantined.
        entries.retain(|entry| !entry.name.starts_with(QUARANTINE_PREFIX));
        let segments = self.0.files.state().segments.into_iter();
        entries.extend(segments.map(|(segment, bytes)| DiskDirEntry {
            name: segment_name(segment),
            bytes,
        }));
        Ok(entries)
    }

    fn lock(&self, _path: &Path) -> io::Result<Option<Box<dyn DiskLockGuard>>> {
        Ok(Some(Box::new(SessionLock)))
    }

    fn open(&self, path: &Path, access: FileAccessMode) -> io::Result<Arc<dyn DiskFile>> {
        let local = self.local()?;
        if let Some(segment) = segment_number(path) {
            return Ok(self.file(Arc::new(LeaderFileState {
                segment: segment.into(),
                local: local.open(path, FileAccessMode::Read)?.into(),
                contents: Mutex::default(),
            })));
        }
        if !is_spare(path) {
            return local.open(path, access);
        }
        if access == FileAccessMode::Fill {
            if self.space(&self.0.files.dir)?.available_bytes == 0 {
                return Err(io::ErrorKind::StorageFull.into());
            }
            return Ok(self.create_spare(path));
        }
        let spare = lock(&self.0.spares).get(path).cloned();
        Ok(self.file(spare.ok_or(io::ErrorKind::NotFound)?))
    }

    /// I8: without it, a new leader on a full disk could not store the cursors that free space.
    /// It comes out of the headroom, for as long as any is left.
    fn open_initial_reserve(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        if self.local()?.space(&self.0.files.dir)?.available_bytes == 0 {
            return Err(io::ErrorKind::StorageFull.into());
        }
        Ok(self.create_spare(path))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let local = self.local()?;
        if segment_number(from).is_some() {
            if is_spare(to) {
                // Segment files are not recycled; the log removes the file instead.
                return Err(io::ErrorKind::Unsupported.into());
            }
            return local.link(from, to).and_then(|()| self.remove(from));
        }
        if !is_spare(from) {
            return local.rename(from, to);
        }
        let spare = lock(&self.0.spares).remove(from);
        let spare = spare.ok_or(io::ErrorKind::NotFound)?;
        match segment_number(to) {
            Some(segment) => self.activate(&spare, segment),
            None => drop(lock(&self.0.spares).insert(to.to_owned(), spare)),
        }
        Ok(())
    }

    /// The log links a segment only to quarantine it, before it acts on the damage.
    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        let local = self.local()?;
        if segment_number(from).is_some_and(|segment| self.0.files.damage.report(segment)) {
            // I6: nothing may be skipped or recorded as lost while another replica may have it.
            self.0.ended.cancel();
            // To the log, this means that there is nothing to quarantine or to count.
            return Err(io::ErrorKind::NotFound.into());
        }
        local.link(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let local = self.local()?;
        match segment_number(path) {
            Some(segment) => self.push(SegmentOp::Remove { segment }),
            None if is_spare(path) => drop(lock(&self.0.spares).remove(path)),
            None => local.remove(path)?,
        }
        Ok(())
    }

    fn sync_dir(&self, _dir: &Path) -> io::Result<()> {
        self.commit()
    }

    /// Returns the space that the log may still use, here and on a quorum of the replicas.
    fn space(&self, _dir: &Path) -> io::Result<DiskCapacity> {
        self.local()?;
        let local = self.0.files.usable_space()?;
        let on_quorum = (self.0.quorum_space)(local.available_bytes);
        Ok(DiskCapacity {
            available_bytes: on_quorum.min(local.available_bytes),
            ..local
        })
    }

    fn neighbor_bytes(&self, dir: &Path) -> u64 {
        self.0.files.disk.neighbor_bytes(dir)
    }

    fn preferred_file_bytes(&self, dir: &Path) -> Option<u64> {
        self.0.files.disk.preferred_file_bytes(dir)
    }

    fn entropy(&self) -> u64 {
        self.0.files.disk.entropy()
    }
}

/// A segment, or a spare file that may become one.
#[derive(Debug, Default)]
struct LeaderFileState {
    segment: OnceLock<u64>,
    /// The segment's local file, opened for reading.
    local: OnceLock<Arc<dyn DiskFile>>,
    contents: Mutex<SpareContents>,
}

#[derive(Debug, Default)]
struct SpareContents {
    capacity: u64,
    preamble: PaddedBytes,
}

#[derive(Debug)]
struct LeaderFile {
    disk: LeaderDisk,
    state: Arc<LeaderFileState>,
}

impl LeaderFile {
    fn local_file(&self) -> io::Result<&Arc<dyn DiskFile>> {
        let local = self.disk.local()?;
        if let Some(file) = self.state.local.get() {
            return Ok(file);
        }
        let segment = self.state.segment.get().ok_or(io::ErrorKind::Unsupported)?;
        let path = self.disk.0.files.segment_path(*segment);
        let file = local.open(&path, FileAccessMode::Read)?;
        Ok(self.state.local.get_or_init(|| file))
    }
}

impl DiskFile for LeaderFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.local_file()?.read_at(buffer, offset)
    }

    fn read_into(&self, buffer: &mut Vec<u8>, bytes: usize, offset: u64) -> io::Result<()> {
        self.local_file()?.read_into(buffer, bytes, offset)
    }

    fn allocate(&self, bytes: u64) -> io::Result<()> {
        lock(&self.state.contents).capacity = bytes;
        Ok(())
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.disk.local()?;
        if let Some(&segment) = self.state.segment.get() {
            let offsets = (offset..).step_by(MAX_ENTRY_BYTES);
            for (part, offset) in bytes.chunks(MAX_ENTRY_BYTES).zip(offsets) {
                self.disk.push(SegmentOp::Write {
                    segment,
                    offset,
                    data: PaddedBytes::new(part),
                });
            }
            // I6: the log never syncs the marker after its last batch. Without it, a successor
            // would discard that batch as a torn write if it were damaged.
            return self.disk.commit();
        }
        // A spare file is filled with zeros, and then receives its preamble in one write.
        let data = PaddedBytes::new(bytes);
        let mut contents = lock(&self.state.contents);
        contents.capacity = contents.capacity.max(offset + data.padded_len());
        match (data.bytes.is_empty(), offset) {
            (true, _) => {}
            (false, 0) => contents.preamble = data,
            (false, _) => return Err(io::ErrorKind::Unsupported.into()),
        }
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        match self.state.segment.get() {
            Some(_) => self.disk.commit(),
            None => Ok(()),
        }
    }

    fn overlapping(&self) -> Option<&dyn OverlappingFile> {
        Some(self)
    }

    fn bytes(&self) -> io::Result<u64> {
        match self.state.segment.get() {
            Some(_) => self.local_file()?.bytes(),
            None => Ok(lock(&self.state.contents).capacity),
        }
    }
}

impl OverlappingFile for LeaderFile {
    fn groups_max(&self) -> usize {
        GROUPS_IN_FLIGHT
    }

    fn start(&self, write: GroupWrite) {
        // The log writes no group to a spare file.
        let Some(&segment) = self.state.segment.get() else {
            return;
        };

        let mut queue = lock(&self.disk.0.pending);
        let mut frames = Bytes::from(write.frames);
        let mut offset = write.offset;
        while !frames.is_empty() {
            let bytes = frames.split_to(frames.len().min(MAX_ENTRY_BYTES));
            let zeros = if frames.is_empty() { write.padding } else { 0 };
            let data = PaddedBytes {
                bytes,
                zeros: zeros as u64,
            };
            let end = offset + data.padded_len();
            queue.push(SegmentOp::Write {
                segment,
                offset,
                data,
            });
            offset = end;
        }
        queue.start(write.completion);
    }
}
