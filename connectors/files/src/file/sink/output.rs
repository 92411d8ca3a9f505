//! The sink's output file: locking, repair, appending and rotation.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Seek, Write},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};

use hermod_connectors_kit::{
    disk,
    text::{csv_records, timestamp},
};
use hermod_formats::records::csv::CsvScanner;
use hermod_sdk::{ConnectorError, ErrorKind, access::FileAccess, internal::IntentLog};
use rustix::fs::{FlockOperation, flock};

use super::{
    FileFormat, FileSinkSettings,
    intent::{FileId, LineLabel},
    last_row::{self, RowFraming},
    redelivery::RedeliveryFilter,
};

/// Maximum length of a header line read from an existing file.
const HEADER_BYTES_MAX: usize = 1 << 20;
/// Maximum open attempts, in case another process moves the file between opening and locking it.
const OPEN_ATTEMPTS_MAX: usize = 10;

/// The path that a sink appends to, across rotations and failures.
pub(super) struct OutputFile {
    path: PathBuf,
    framing: RowFraming,
    rotate_bytes: u64,
    rotate_keep: usize,
    /// Timestamp in the name of the last rotated file. Old files are deleted in name order, so
    /// names must sort by age even if several rotations happen in one millisecond or the clock goes
    /// back.
    last_rotated_at: SystemTime,
    // `None` after a failure that leaves the end of the file in an unknown state. The next write
    // reopens it.
    locked: Option<LockedOutputFile>,
    /// `None` without an intent log.
    redelivery: Option<RedeliveryFilter>,
}

/// An open file with an exclusive lock.
struct LockedOutputFile {
    file: File,
    id: FileId,
    /// Its state when it was opened.
    opened: fs::Metadata,
}

impl OutputFile {
    pub(super) fn new(config: &FileSinkSettings) -> Self {
        let framing = match config.format {
            FileFormat::Payload | FileFormat::Json => RowFraming::Lines,
            FileFormat::Csv => RowFraming::Csv {
                delimiter: config.delimiter_byte(),
            },
        };
        Self {
            path: PathBuf::from(&config.filename),
            framing,
            rotate_bytes: config.rotate_bytes,
            rotate_keep: config.rotate_keep,
            last_rotated_at: SystemTime::UNIX_EPOCH,
            locked: None,
            redelivery: None,
        }
    }

    /// Opens the file and returns its first CSV record, including the line break, if there is one.
    /// That record must match `header` unless `header` is empty.
    pub(super) fn open(&mut self, header: &[u8]) -> Result<Option<Vec<u8>>, ConnectorError> {
        disk::create_directories(disk::parent(&self.path))?;
        let locked = LockedOutputFile::open(&self.path)?;
        locked.reject_other_encodings(&self.path)?;
        last_row::repair(&locked.file, &self.path, &self.framing, header)?;
        // The file may have just been created.
        disk::sync_directory(disk::parent(&self.path))?;
        let first_record = match self.framing {
            RowFraming::Lines => None,
            RowFraming::Csv { delimiter } => {
                let first_record = locked.first_record(delimiter);
                let first_record =
                    first_record.map_err(|source| disk::error("read", &self.path, source))?;
                if let Some(first_record) = &first_record
                    && !header.is_empty()
                    && !csv_records::same_columns(first_record, header, delimiter)
                {
                    let message = format!(
                        "`{}` already has a CSV header with different columns",
                        self.path.display()
                    );
                    return Err(ConnectorError::new(ErrorKind::Unavailable, message));
                }
                first_record
            }
        };
        self.locked = Some(locked);
        Ok(first_record)
    }

    /// Finds the lines that earlier runs have written, and logs all further appends. The file must
    /// be open.
    pub(super) fn recover(&mut self, intents: Arc<dyn IntentLog>) {
        self.redelivery = self
            .locked
            .as_ref()
            .map(|locked| RedeliveryFilter::recover(intents, &self.path, &locked.opened));
    }

    /// Closes the file and releases its lock.
    pub(super) fn close(&mut self) {
        self.locked = None;
    }

    /// Checks that the file is writable, without creating or modifying it.
    pub(super) fn probe(&self) -> Result<(), ConnectorError> {
        disk::check_access(&self.path, FileAccess::Write)?;
        match OpenOptions::new().append(true).open(&self.path) {
            Ok(file) => LockedOutputFile::require_regular_file(&file, &self.path).map(drop),
            Err(source) if source.kind() == io::ErrorKind::NotFound => self.probe_directory(),
            Err(source) => Err(disk::error("write to", &self.path, source)),
        }
    }

    /// Checks that the nearest existing ancestor directory is writable.
    fn probe_directory(&self) -> Result<(), ConnectorError> {
        let parent = disk::parent(&self.path);
        let existing = parent.ancestors().find(|path| path.exists());
        let directory = existing.unwrap_or(Path::new("."));
        rustix::fs::access(directory, rustix::fs::Access::WRITE_OK)
            .map_err(|error| disk::error("create files in", directory, error.into()))?;
        if directory.is_dir() {
            return Ok(());
        }
        let source = io::ErrorKind::NotADirectory.into();
        Err(disk::error("create files in", directory, source))
    }

    /// Appends `text`, preceded by `header` if the file is empty, and syncs it. `lines` are the
    /// labels of its lines. Those that an earlier run has written are left out.
    ///
    /// # Durability
    /// The text is on stable storage when this returns. After an error, either none of it remains
    /// in the file, or the file is reopened and its end is repaired before the next write.
    pub(super) fn append(
        &mut self,
        header: &[u8],
        text: &[u8],
        lines: &[LineLabel],
    ) -> Result<(), ConnectorError> {
        let (skipped, lines) = lines.split_at(self.count_written(lines));
        if lines.is_empty() {
            if let Some(redelivery) = &mut self.redelivery {
                redelivery.end_skip(skipped);
            }
            return Ok(());
        }
        let skipped_bytes: usize = skipped.iter().map(|line| line.bytes as usize).sum();
        let text = &text[skipped_bytes..];

        let locked = match self.locked.take() {
            // The file may have been renamed or removed, for example by logrotate.
            Some(locked) if locked.is_at(&self.path) => locked,
            _ => self.reopen(header)?,
        };
        let length = locked.length(&self.path)?;
        let new_length = length.saturating_add(text.len() as u64);
        let (locked, length) =
            if self.rotate_bytes > 0 && length > 0 && new_length > self.rotate_bytes {
                (self.rotate(locked)?, 0)
            } else {
                (locked, length)
            };

        let header = if length == 0 { header } else { &[] };
        if let Some(redelivery) = &self.redelivery {
            redelivery.begin_append(locked.id, length + header.len() as u64, lines);
        }
        let result = self.write(locked, length, header, text, lines);
        if let Some(redelivery) = &mut self.redelivery {
            redelivery.end_append(result.is_ok());
        }
        result
    }

    fn count_written(&self, lines: &[LineLabel]) -> usize {
        let count = self
            .redelivery
            .as_ref()
            .map_or(0, |redelivery| redelivery.count_written(lines));
        if count > 0 {
            tracing::info!(
                file = %self.path.display(), lines = count,
                "skipped lines that were written before the restart"
            );
        }
        count
    }

    fn reopen(&mut self, header: &[u8]) -> Result<LockedOutputFile, ConnectorError> {
        self.open(header)?;
        self.locked.take().ok_or_else(|| {
            ConnectorError::new(ErrorKind::Internal, "no file handle after opening the file")
        })
    }

    fn write(
        &mut self,
        locked: LockedOutputFile,
        length: u64,
        header: &[u8],
        text: &[u8],
        lines: &[LineLabel],
    ) -> Result<(), ConnectorError> {
        let mut file = &locked.file;
        let written = if header.is_empty() {
            file.write_all(text)
        } else {
            file.write_all(&[header, text].concat())
        };
        if let Err(source) = written {
            // Part of the batch may have been written and must not be read as valid lines later.
            if file.set_len(length).is_ok() {
                self.locked = Some(locked);
            }
            return Err(disk::error("write to", &self.path, source));
        }
        if let Some(redelivery) = &self.redelivery {
            // Another program may have appended since the length was read.
            let expected_end = length + (header.len() + text.len()) as u64;
            if let Ok(end) = file.stream_position()
                && end > expected_end
            {
                redelivery.begin_append(locked.id, end - text.len() as u64, lines);
            }
            redelivery.confirm_append(lines);
        }

        // I1: confirmed only after `fdatasync`.
        if let Err(source) = file.sync_data() {
            // I7: retrying the sync cannot recover pages that the kernel has dropped. Truncate the
            // batch and reopen the file.
            let truncated = file.set_len(length);
            tracing::error!(
                file = %self.path.display(),
                cut_back = truncated.is_ok(),
                "cannot sync the file: {source}"
            );
            return Err(disk::error("sync", &self.path, source));
        }
        self.locked = Some(locked);
        Ok(())
    }

    /// Renames the current file and starts a new one.
    fn rotate(&mut self, locked: LockedOutputFile) -> Result<LockedOutputFile, ConnectorError> {
        let rotated = self.next_rotated_name();
        fs::rename(&self.path, &rotated)
            .map_err(|source| disk::error("rotate", &self.path, source))?;
        let next = LockedOutputFile::open(&self.path)?;
        // Keep the old file locked until the rename is durable.
        disk::sync_directory(disk::parent(&self.path))?;
        drop(locked);
        tracing::info!(file = %self.path.display(), moved_to = %rotated.display(), "rotated the file");
        self.delete_oldest();
        Ok(next)
    }

    /// Returns an unused name for the rotated file.
    fn next_rotated_name(&mut self) -> PathBuf {
        let step = Duration::from_millis(1);
        self.last_rotated_at = SystemTime::now().max(self.last_rotated_at + step);
        loop {
            let suffix = format!(".{}", timestamp::utc_basic(self.last_rotated_at));
            let name = disk::with_suffix(&self.path, &suffix);
            if !name.exists() {
                return name;
            }
            self.last_rotated_at += step;
        }
    }

    /// Deletes rotated files beyond the retention count. Failures are logged and retried at the
    /// next rotation.
    fn delete_oldest(&self) {
        if self.rotate_keep == 0 {
            return;
        }
        let mut rotated = match rotated_files(&self.path) {
            Ok(rotated) => rotated,
            Err(error) => {
                tracing::warn!(file = %self.path.display(), "cannot list rotated files: {error}");
                return;
            }
        };
        rotated.sort();
        let excess = rotated.len().saturating_sub(self.rotate_keep);
        for path in &rotated[..excess] {
            match fs::remove_file(path) {
                Ok(()) => tracing::info!(file = %path.display(), "deleted an old rotated file"),
                Err(error) => {
                    tracing::warn!(file = %path.display(), "cannot delete an old rotated file: {error}");
                }
            }
        }
    }
}

impl Drop for LockedOutputFile {
    fn drop(&mut self) {
        // Unlock explicitly, because a child process that is being spawned holds a copy of the
        // descriptor and would keep the lock a little longer.
        if let Err(error) = flock(&self.file, FlockOperation::Unlock) {
            tracing::debug!(%error, "cannot unlock the file; the lock is released on close");
        }
    }
}

impl LockedOutputFile {
    fn open(path: &Path) -> Result<Self, ConnectorError> {
        disk::check_access(path, FileAccess::Write)?;
        for _ in 0..OPEN_ATTEMPTS_MAX {
            let file = OpenOptions::new()
                .read(true)
                .append(true)
                .create(true)
                .open(path)
                .map_err(|source| disk::error("open", path, source))?;
            let metadata = Self::require_regular_file(&file, path)?;
            match flock(&file, FlockOperation::NonBlockingLockExclusive) {
                Ok(()) => {}
                Err(rustix::io::Errno::WOULDBLOCK) => {
                    let message =
                        format!("`{}` is locked by another process or sink", path.display());
                    return Err(ConnectorError::new(ErrorKind::Unavailable, message));
                }
                Err(error) => return Err(disk::error("lock", path, error.into())),
            }
            let locked = Self {
                file,
                id: FileId::of(&metadata),
                opened: metadata,
            };
            // The previous lock holder may have rotated the file between our open and our lock.
            if locked.is_at(path) {
                return Ok(locked);
            }
        }
        let message = format!(
            "cannot lock `{}` because it keeps being replaced",
            path.display()
        );
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    fn require_regular_file(file: &File, path: &Path) -> Result<fs::Metadata, ConnectorError> {
        let metadata = file
            .metadata()
            .map_err(|source| disk::error("open", path, source))?;
        if metadata.is_file() {
            return Ok(metadata);
        }
        let message = format!("`{}` is not a regular file", path.display());
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    /// Rejects a file whose encoding or compression would make appended UTF-8 lines unreadable.
    fn reject_other_encodings(&self, path: &Path) -> Result<(), ConnectorError> {
        let mut head = [0; 4];
        let size = self.file.read_at(&mut head, 0);
        let size = size.map_err(|source| disk::error("read", path, source))?;
        let encoding = match &head[..size] {
            [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => "UTF-16",
            [0x1f, 0x8b, ..] => "gzip",
            [0x28, 0xb5, 0x2f, 0xfd] => "zstd",
            _ => return Ok(()),
        };
        let message = format!(
            "cannot append plain UTF-8 to `{}`, which is a {encoding} file. Choose another file",
            path.display()
        );
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    fn is_at(&self, path: &Path) -> bool {
        fs::metadata(path).is_ok_and(|metadata| FileId::of(&metadata).is_same_inode(self.id))
    }

    fn length(&self, path: &Path) -> Result<u64, ConnectorError> {
        let metadata = self.file.metadata();
        metadata
            .map(|metadata| metadata.len())
            .map_err(|source| disk::error("read", path, source))
    }

    fn first_record(&self, delimiter: u8) -> io::Result<Option<Vec<u8>>> {
        let mut record = Vec::new();
        let mut scanner = CsvScanner::new(delimiter);
        while record.len() < HEADER_BYTES_MAX {
            let mut chunk = [0; 4096];
            let size = self.file.read_at(&mut chunk, record.len() as u64)?;
            if size == 0 {
                return Ok(None);
            }
            let end = scanner.end(&chunk[..size]);
            record.extend_from_slice(&chunk[..end.unwrap_or(size)]);
            if end.is_some() {
                return Ok(Some(record));
            }
        }
        Ok(Some(record))
    }
}

/// Returns the rotated files of `path`.
pub(super) fn rotated_files(path: &Path) -> io::Result<Vec<PathBuf>> {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let mut rotated = Vec::new();
    for entry in fs::read_dir(disk::parent(path))? {
        let entry = entry?;
        let entry_name = entry.file_name();
        let time = entry_name
            .to_str()
            .and_then(|entry_name| entry_name.strip_prefix(&*name)?.strip_prefix('.'));
        if time.is_some_and(timestamp::is_utc_basic) {
            rotated.push(entry.path());
        }
    }
    Ok(rotated)
}
