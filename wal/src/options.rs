//! Log options.

use std::path::PathBuf;
use std::time::Duration;

use crate::disk::Disk;
use crate::format;

const MIB: u32 = 1 << 20;

/// When a batch counts as durable.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum SyncPolicy {
    /// After the fdatasync of its group. This is the only policy that survives a power loss.
    #[default]
    Always,
    /// After its write; the file is synced at this interval. A power loss loses everything
    /// acknowledged since the last sync; a process crash loses nothing.
    Interval(Duration),
    /// After its write; the operating system decides when to sync, and segments are synced when
    /// full.
    Os,
}

/// Whether batches are compressed on disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum BatchCompression {
    /// No compression.
    #[default]
    Off,
    /// LZ4 per batch, used only where it saves at least an eighth. Attempts back off while data is
    /// incompressible. No record can be salvaged from a damaged compressed batch.
    Lz4,
}

/// The I/O backend that writes groups.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum LogIoBackend {
    /// The fastest backend known to work everywhere, currently `Std`.
    #[default]
    Auto,
    /// Uses pwrite and fdatasync.
    Std,
    /// Uses io_uring to write and sync in one call. Opening the log fails if the kernel or
    /// container does not allow io_uring.
    Uring,
}

/// Options for a log. [`LogOptions::new`] returns the defaults.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogOptions {
    /// The log's directory. It is created if missing, and only one open log can use it at a time.
    pub dir: PathBuf,
    /// Segment size. Defaults to 64 MiB. It is capped at 1/32 of the file system (but not below 1
    /// MiB) and at 1/8 of the quota, rounded down to 4 KiB, and never less than 64 KiB.
    pub segment_bytes: u32,
    /// Maximum bytes per write and sync, unless a single batch is larger. Defaults to 512 KiB;
    /// larger groups would only delay other users of the disk.
    pub group_bytes_max: usize,
    /// Maximum bytes appended but not yet durable, beyond which appends return `Busy`. Defaults to
    /// 16 MiB.
    pub pending_bytes_max: usize,
    /// Bytes of durable records cached in memory for readers close behind the writer. Defaults to 2
    /// MiB, which fits in the CPU cache.
    pub tail_bytes_max: usize,
    /// Maximum total size of the log's files, beyond which the log is full. With `None`, only the
    /// disk limits it.
    pub quota_bytes: Option<u64>,
    /// Space that only [`reserved`](crate::Batch::reserved) batches may use, held as preallocated
    /// files. Defaults to 16 MiB. It is rounded up to whole segments, but capped at 1/16 of the
    /// file system and of the quota.
    pub reserve_bytes: u64,
    /// When a batch counts as durable.
    pub sync: SyncPolicy,
    /// Whether batches are compressed on disk.
    pub compression: BatchCompression,
    /// Maximum number of recycled files kept ready as segments; any more are deleted. Defaults
    /// to 4.
    pub spare_segments: usize,
    /// The I/O backend. Ignored by [`Log::open_on`](crate::Log::open_on), which is given a disk.
    pub backend: LogIoBackend,
}

impl LogOptions {
    /// Returns the default options for a log in `dir`.
    pub fn new(dir: impl Into<PathBuf>) -> Self {
        Self {
            dir: dir.into(),
            segment_bytes: 64 * MIB,
            group_bytes_max: MIB as usize / 2,
            pending_bytes_max: 16 * MIB as usize,
            tail_bytes_max: 2 * MIB as usize,
            quota_bytes: None,
            reserve_bytes: 16 * u64::from(MIB),
            sync: SyncPolicy::Always,
            compression: BatchCompression::Off,
            spare_segments: 4,
            backend: LogIoBackend::Auto,
        }
    }

    /// Returns the options for another log of messages on the same node, such as a replicated one.
    ///
    /// It has this log's compression. It does not share the quota, and it always syncs, because
    /// its copies on other nodes are made by syncing.
    #[must_use]
    pub fn for_sibling(&self, dir: impl Into<PathBuf>) -> Self {
        Self {
            compression: self.compression,
            spare_segments: 1,
            ..Self::new(dir)
        }
    }

    /// Returns the segment size to use on this disk.
    pub(crate) fn effective_segment_bytes(&self, disk: &dyn Disk) -> u32 {
        let disk_limit = match disk.space(&self.dir) {
            Ok(space) => u32::try_from(space.total_bytes / 32)
                .unwrap_or(u32::MAX)
                .max(MIB),
            Err(_) => u32::MAX,
        };
        // The quota must fit several segments: the active one, one waiting to be reclaimed, and the
        // reserve.
        let quota_limit = self.quota_bytes.map_or(u32::MAX, |quota| {
            u32::try_from(quota / 8).unwrap_or(u32::MAX)
        });
        let bytes = self.segment_bytes.min(disk_limit).min(quota_limit);
        let bytes = bytes.clamp(64 << 10, 1 << 31);
        bytes - bytes % format::PAGE_BYTES
    }

    /// Returns the size of a segment's file, unless its batches need a larger one.
    pub(crate) fn usual_file_bytes(&self, disk: &dyn Disk, segment_bytes: u32) -> u32 {
        let preferred = disk.preferred_file_bytes(&self.dir).unwrap_or(u64::MAX);
        // The table takes up to 1/8 of a full segment, and must leave space for batches.
        let bytes = preferred.clamp(u64::from(segment_bytes / 4), u64::from(segment_bytes));
        (bytes as u32).next_multiple_of(format::PAGE_BYTES)
    }

    /// Returns the size and number of the reserve files. They are segment files, but no larger than
    /// needed. Together they take at most 1/16 of the file system and of the quota, unless one
    /// segment is larger than that.
    pub(crate) fn reserve_files(&self, disk: &dyn Disk, segment_bytes: u32) -> (u32, usize) {
        let cap = disk
            .space(&self.dir)
            .map_or(u64::MAX, |space| space.total_bytes / 16)
            .min(self.quota_bytes.map_or(u64::MAX, |quota| quota / 16));
        let bytes = self.reserve_bytes.min(cap.max(u64::from(segment_bytes)));
        // The table, which takes at most 1/8 of a segment, must fit with space to spare.
        let min_bytes = u64::from(segment_bytes / 4);
        let file_bytes = bytes.clamp(min_bytes, u64::from(segment_bytes)) as u32;
        let file_bytes = file_bytes
            .next_multiple_of(format::PAGE_BYTES)
            .min(segment_bytes);
        (file_bytes, bytes.div_ceil(u64::from(file_bytes)) as usize)
    }
}
