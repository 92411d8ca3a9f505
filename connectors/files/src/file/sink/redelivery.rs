//! Recognizes the messages that the sink had already written when its process was killed.
//!
//! Before each append, the sink logs an intent: which line of which record goes to which offset of
//! which file. It confirms the intent when the write has returned. After a restart, a record is skipped
//! only if its intent is confirmed and the file has that line at that offset. An equal line is not
//! enough, because another message or another writer may have produced it.
//!
//! A kill during the write leaves no confirmation. The file's modification time then stands in for it,
//! if the file was last changed at the moment of the intent.

use std::{
    collections::HashMap,
    fs::{self, File, Metadata},
    io::{self, BufReader, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
    sync::Arc,
    time::SystemTime,
};

use hermod_connectors_kit::disk;
use hermod_sdk::internal::IntentLog;

use super::intent::{
    AppendIntent, AppendTarget, CONFIRMATION, FileId, LineLabel, digest, path_digest, unix_ns,
};

/// The longest tick of Linux's clock for file times, with `CONFIG_HZ=100`.
const FILE_CLOCK_TICK_NS: u64 = 10_000_000;

/// Logs a sink's appends, and knows which lines earlier runs have written.
pub(super) struct RedeliveryFilter {
    log: Arc<dyn IntentLog>,
    path: u64,
    /// The lines of earlier runs that are on disk, in the order of delivery.
    written: Vec<LineLabel>,
}

impl RedeliveryFilter {
    /// Checks the logged intents against the file at `path`, which must be locked and repaired.
    /// `unrepaired` is its state before the repair.
    pub(super) fn recover(log: Arc<dyn IntentLog>, path: &Path, unrepaired: &Metadata) -> Self {
        let mut filter = Self {
            log,
            path: path_digest(path),
            written: Vec::new(),
        };

        if let Err(error) = filter.add_logged(path, unrepaired) {
            tracing::warn!(
                file = %path.display(), %error,
                "cannot check the lines from before the restart; they may be written again"
            );
            filter.log.clear();
            filter.written.clear();
        }
        filter
    }

    /// Returns how many of the leading lines are in the file already.
    ///
    /// I4: nothing is skipped after a line that is written, or the file would end with older
    /// messages than it has.
    pub(super) fn count_written(&self, lines: &[LineLabel]) -> usize {
        lines
            .iter()
            .take_while(|line| self.is_written(line))
            .count()
    }

    /// Logs that lines are about to be appended at an offset.
    pub(super) fn begin_append(&self, file: FileId, offset: u64, lines: &[LineLabel]) {
        let target = AppendTarget {
            path: self.path,
            file,
            offset,
            time_ns: unix_ns(SystemTime::now()),
        };
        if let Some(last) = lines.last() {
            self.log
                .append(last.record.seq, &AppendIntent::encode(target, lines));
        }
    }

    /// Logs that the lines of the last intent have been written.
    pub(super) fn confirm_append(&self, lines: &[LineLabel]) {
        if let Some(last) = lines.last() {
            self.log.append(last.record.seq, CONFIRMATION);
        }
    }

    /// Records that lines have been skipped. Each line in the file stands for one delivery only.
    pub(super) fn end_skip(&mut self, lines: &[LineLabel]) {
        if let Some(last) = lines.last() {
            let skipped = self
                .written
                .partition_point(|line| line.record.order() <= last.record.order());
            self.written.drain(..skipped);
        }
    }

    /// Records the outcome of the append.
    pub(super) fn end_append(&mut self, is_synced: bool) {
        if is_synced {
            self.written = Vec::new();
        } else {
            // I3: whatever gets to that offset later is not this append.
            self.log.clear();
        }
    }

    fn add_logged(&mut self, path: &Path, unrepaired: &Metadata) -> io::Result<()> {
        let mut files = HashMap::new();
        let mut entries = self.log.read().into_iter().peekable();
        while let Some(bytes) = entries.next() {
            let is_confirmed = entries.next_if(|next| next == CONFIRMATION).is_some();
            let Some(intent) =
                AppendIntent::decode(&bytes).filter(|intent| intent.target.path == self.path)
            else {
                // It may have overridden any of the earlier ones.
                self.written.clear();
                continue;
            };
            self.forget_overridden(&intent);

            let target = intent.target;
            let Some(file) = files
                .entry(target.file)
                .or_insert_with(|| find_file(path, target.file))
            else {
                continue;
            };
            if !is_confirmed && !is_last_change(target, file, unrepaired)? {
                continue;
            }

            let present = present_lines(&intent, file)?;
            self.written.extend_from_slice(present);
            if !is_confirmed && entries.peek().is_none() {
                // The next append changes the file's time.
                self.begin_append(target.file, target.offset, present);
                self.confirm_append(present);
            }
        }
        Ok(())
    }

    /// An append overrides the earlier intents from its first record on. They were either not carried
    /// out, or their lines now have to be repeated to restore the order (I4).
    fn forget_overridden(&mut self, intent: &AppendIntent) {
        if let Some(first) = intent.lines.first() {
            let kept = self
                .written
                .partition_point(|line| line.record.order() < first.record.order());
            self.written.truncate(kept);
        }
    }

    fn is_written(&self, line: &LineLabel) -> bool {
        let record = line.record;
        let Ok(index) = self
            .written
            .binary_search_by_key(&record.order(), |written| written.record.order())
        else {
            return false;
        };

        // A step may give another result the second time, such as a list in another order. So a line
        // that has changed is skipped only if its whole message was delivered (I3).
        let written = &self.written[index];
        written.record == record
            && (written.digest == line.digest || self.count_lines(record.seq) == record.parts)
    }

    fn count_lines(&self, seq: u64) -> u32 {
        let start = self.written.partition_point(|line| line.record.seq < seq);
        let end = self.written.partition_point(|line| line.record.seq <= seq);
        (end - start) as u32
    }
}

/// Returns whether a file was last changed at the time of an append.
fn is_last_change(append: AppendTarget, file: &File, unrepaired: &Metadata) -> io::Result<bool> {
    let modified = if FileId::of(unrepaired) == append.file {
        unrepaired.modified()?
    } else {
        file.metadata()?.modified()?
    };
    Ok(unix_ns(modified).abs_diff(append.time_ns) <= FILE_CLOCK_TICK_NS)
}

/// Returns the lines of an intent, up to the first one that the file lacks.
fn present_lines<'a>(intent: &'a AppendIntent, file: &File) -> io::Result<&'a [LineLabel]> {
    // I1: the process may have been killed between the write and its sync.
    file.sync_data()?;

    let mut reader = BufReader::new(file);
    reader.seek(SeekFrom::Start(intent.target.offset))?;
    let mut text = Vec::new();
    for (index, line) in intent.lines.iter().enumerate() {
        text.clear();
        (&mut reader)
            .take(line.bytes.into())
            .read_to_end(&mut text)?;
        if digest(&text) != line.digest {
            return Ok(&intent.lines[..index]);
        }
    }
    Ok(&intent.lines)
}

/// Opens the file that was at `path`. A rotation may have renamed it within its directory.
fn find_file(path: &Path, id: FileId) -> Option<File> {
    // The name is checked first, because opening a pipe would block.
    let open = |path: PathBuf| {
        fs::metadata(&path)
            .ok()
            .filter(|metadata| metadata.is_file() && FileId::of(metadata) == id)?;
        let file = disk::open(&path).ok()?;
        (FileId::of(&file.metadata().ok()?) == id).then_some(file)
    };

    open(path.to_owned()).or_else(|| {
        let entries = fs::read_dir(disk::parent(path)).ok()?;
        entries.flatten().map(|entry| entry.path()).find_map(open)
    })
}
