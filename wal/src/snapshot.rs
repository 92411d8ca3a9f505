//! Pins the files of an open log so that they can be copied consistently.

use std::sync::Arc;

use crate::Log;
use crate::format::file_name::LogFileName;
use crate::segment::SegmentPin;

/// A file in a log snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LogSnapshotFile {
    /// The file name within the log directory.
    pub name: String,
    /// Number of bytes to copy from the start of the file.
    pub bytes: u64,
    /// The file's full length. Everything after the copied bytes is zeros.
    pub length: u64,
}

/// The files of a log at one point in time. A copy of them opens as the log would after a power
/// loss at that point.
///
/// While the snapshot exists, none of its files is recycled or deleted, so the log needs more disk
/// space.
#[derive(Debug)]
pub struct LogSnapshot {
    files: Vec<LogSnapshotFile>,
    _pins: Vec<Arc<SegmentPin>>,
    _defers_erasure: Arc<()>,
}

impl LogSnapshot {
    /// Returns the files.
    pub fn files(&self) -> &[LogSnapshotFile] {
        &self.files
    }
}

impl Log {
    /// Pins the files that contain all currently durable data.
    pub fn snapshot(&self) -> LogSnapshot {
        let state = self.shared().state();
        let active = state.active.as_ref();
        let newest = active.map(|active| (active.header.number, u64::from(active.end)));
        let files = state.live.iter().map(|(number, pin)| {
            let written = newest.filter(|(newest, _)| newest == number);
            let path = LogFileName::Live(*number).path(std::path::Path::new(""));
            LogSnapshotFile {
                name: path.display().to_string(),
                bytes: written.map_or(pin.bytes, |(_, end)| end),
                length: pin.bytes,
            }
        });
        LogSnapshot {
            files: files.collect(),
            _defers_erasure: Arc::clone(&self.shared().erasure.snapshots),
            _pins: state.live.values().cloned().collect(),
        }
    }
}
