//! Follows one file as it grows and is renamed, truncated, rewritten, replaced or restored.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use hermod_formats::records::RecordFormat;
use hermod_sdk::{ConnectorError, Message, Text};

use super::{
    LocalFilesConfig, ReadMode,
    batch::FileReadBatch,
    checkpoints::{FileCheckpoint, ReadPrefix},
    discovery::SourceDirectory,
    identity::{SourceFileIdentity, TIMESTAMP_GRANULARITY, now_ns, position_file_key},
    open_file::{OpenSourceFile, Truncation, is_json_object},
    position::PAST_MAX,
    window::FillOutcome,
};
use opening::checkpoint_from_extent;

mod opening;

/// Delay between verifications of the consumed bytes, per byte beyond the first 64 KiB. This limits
/// verification to about 1% of the time.
const VERIFY_DELAY_PER_BYTE: Duration = Duration::from_nanos(100);
const VERIFY_DELAY_FREE_BYTES: u64 = 64 << 10;

/// The source's configuration and directory.
pub(super) struct FileReadContext {
    pub(super) config: LocalFilesConfig,
    pub(super) directory: SourceDirectory,
}

/// Result of one read from a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileReadOutcome {
    /// Messages were read, or the next one did not fit in the batch.
    Messages,
    /// No new data for now.
    Idle,
    /// The file does not exist.
    Missing,
}

/// The saved progress of a file that is not open.
#[derive(Clone, Debug)]
enum SavedProgress {
    Unread,
    Checkpoint(FileCheckpoint),
    Extent(ReadPrefix),
}

/// What to read after reaching the end of a file.
enum FileSuccessor {
    /// The same file, which may still grow.
    SameFile,
    /// The file at this path, which contains everything read so far.
    Restored(PathBuf),
    /// A different file.
    Other(PathBuf),
    /// Nothing, because the file is no longer in the directory.
    Gone,
}

/// Follows a file and the files that replace it.
pub(super) struct FileFollower {
    /// The file name being followed.
    pub(super) name: Text,
    saved: SavedProgress,
    current: Option<Box<OpenSourceFile>>,
    past: Arc<[u64]>,
    // When this file went idle while a successor exists.
    idle_since: Option<Instant>,
    // The file's stamp at the last successful verification, and the time of that verification.
    verified_stamp: u32,
    verified_at: Option<Instant>,
    // The file's stamp when it had been read to the end, or 0 if there may be more.
    caught_up_stamp: u32,
    // Whether the name is missing or belongs to a file that another follower tracks.
    is_detached_from_path: bool,
    // Whether the file was fully read before it disappeared.
    ended: bool,
    // Whether a last line without a line break counts as a record.
    is_complete: bool,
    // The truncation that cut the previous record short, if any.
    previous_cut: Option<Truncation>,
}

impl FileFollower {
    /// Creates a follower for a file that has not been read.
    pub(super) fn new(name: Text) -> Self {
        Self::with_progress(name, SavedProgress::Unread, 0)
    }

    /// Creates a follower that resumes from a checkpoint.
    pub(super) fn from_checkpoint(checkpoint: FileCheckpoint) -> Self {
        let past = checkpoint.position.past.clone();
        let stamp = checkpoint.stamp;
        Self {
            past,
            ..Self::with_progress(
                checkpoint.position.file.clone(),
                SavedProgress::Checkpoint(checkpoint),
                stamp,
            )
        }
    }

    /// Creates a follower that resumes after `extent`.
    pub(super) fn from_read_prefix(name: Text, extent: ReadPrefix) -> Self {
        Self::with_progress(name, SavedProgress::Extent(extent), extent.stamp)
    }

    fn with_progress(name: Text, saved: SavedProgress, caught_up_stamp: u32) -> Self {
        Self {
            name,
            saved,
            current: None,
            past: Arc::from([]),
            idle_since: None,
            verified_stamp: 0,
            verified_at: None,
            caught_up_stamp,
            is_detached_from_path: false,
            ended: false,
            is_complete: false,
            previous_cut: None,
        }
    }

    /// Returns the file's unique key, if known.
    pub(super) fn unique_key(&self) -> Option<(u64, u64)> {
        match (&self.current, &self.saved) {
            (Some(current), _) => Some(current.identity.unique_key()),
            (None, SavedProgress::Checkpoint(checkpoint)) => {
                Some(position_file_key(&checkpoint.position))
            }
            (None, _) => None,
        }
    }

    /// Returns whether the given file has been read to the end and is unchanged since.
    pub(super) fn is_caught_up(&self, identity: &SourceFileIdentity) -> bool {
        self.caught_up_stamp == identity.stamp()
    }

    /// Records whether the name currently refers to a file that belongs to this follower.
    pub(super) fn set_owns_name(&mut self, owns: bool) {
        self.is_detached_from_path = !owns;
    }

    /// Treats a last line without a line break as a record.
    pub(super) fn mark_complete(&mut self) {
        self.is_complete = true;
    }

    /// Returns whether the follower is about to switch to the next file.
    pub(super) fn is_rotating(&self) -> bool {
        self.idle_since.is_some()
    }

    /// Returns the number of bytes consumed.
    pub(super) fn offset(&self) -> u64 {
        match (&self.current, &self.saved) {
            (Some(current), _) => current.offset(),
            (None, SavedProgress::Checkpoint(checkpoint)) => checkpoint.position.offset,
            (None, SavedProgress::Extent(extent)) => extent.bytes,
            (None, SavedProgress::Unread) => 0,
        }
    }

    /// Returns the series of the earlier files that this follower read to the end.
    pub(super) fn past(&self) -> &[u64] {
        &self.past
    }

    /// Returns whether the file currently under this name contains everything read so far.
    pub(super) fn is_intact(&mut self, context: &FileReadContext) -> Result<bool, ConnectorError> {
        let path = context.directory.path(&self.name);
        match self.extent()? {
            Some(extent) => {
                Ok(checkpoint_from_extent(&self.name, &path, extent, context)?.is_some())
            }
            None => Ok(true),
        }
    }

    /// Continues under a new name.
    pub(super) fn rename(&mut self, name: &Text) {
        self.name = name.clone();
        // The rest of a partly read file keeps the name under which reading started.
        if self.caught_up_stamp != 0 {
            if let SavedProgress::Checkpoint(checkpoint) = &mut self.saved {
                checkpoint.position.file = name.clone();
            }
            if let Some(current) = &mut self.current {
                current.name = name.clone();
            }
        }
    }

    /// Returns the checkpoint, including the file's fingerprint, or `None` if only an extent is
    /// known.
    pub(super) fn checkpoint(&mut self) -> Result<Option<FileCheckpoint>, ConnectorError> {
        let Some(current) = &mut self.current else {
            return Ok(match &self.saved {
                SavedProgress::Checkpoint(checkpoint) => Some(checkpoint.clone()),
                _ => None,
            });
        };
        if current.offset() == 0 && self.past.is_empty() {
            return Ok(None);
        }
        let stamp = self.caught_up_stamp;
        Ok(Some(FileCheckpoint {
            stamp,
            ..current.checkpoint()?
        }))
    }

    /// Returns how much of the file has been read, or `None` if nothing has.
    pub(super) fn extent(&mut self) -> Result<Option<ReadPrefix>, ConnectorError> {
        if let (None, SavedProgress::Extent(extent)) = (&self.current, &self.saved) {
            return Ok(Some(*extent));
        }
        let checkpoint = self.checkpoint()?;
        Ok(checkpoint.map(|checkpoint| ReadPrefix {
            bytes: checkpoint.position.offset,
            checksum: checkpoint.checksum,
            stamp: checkpoint.stamp,
            format: Some(checkpoint.format),
        }))
    }

    /// Closes the file until it has new data.
    pub(super) fn close(&mut self) -> Result<(), ConnectorError> {
        if let Some(mut checkpoint) = self.checkpoint()? {
            if self.caught_up_stamp != 0 {
                checkpoint.position.file = self.name.clone();
            }
            self.saved = SavedProgress::Checkpoint(checkpoint);
        }
        self.current = None;
        Ok(())
    }

    /// Reads the available records into `batch`.
    pub(super) fn read(
        &mut self,
        context: &FileReadContext,
        batch: &mut FileReadBatch,
    ) -> Result<FileReadOutcome, ConnectorError> {
        loop {
            if self.current.is_none() && !self.open_from_saved(context)? {
                return Ok(FileReadOutcome::Missing);
            }
            if self.drain_buffered(context, batch)? {
                self.caught_up_stamp = 0;
                return Ok(FileReadOutcome::Messages);
            }
            if self.is_rewritten()? {
                if !self.handle_rewrite(context)? {
                    return Ok(FileReadOutcome::Idle);
                }
                continue;
            }
            let Some(current) = &mut self.current else {
                continue;
            };
            match current.fill()? {
                FillOutcome::More => {
                    current.is_complete = false;
                    self.idle_since = None;
                    self.caught_up_stamp = 0;
                }
                FillOutcome::Rewritten => {
                    if !self.handle_rewrite(context)? {
                        return Ok(FileReadOutcome::Idle);
                    }
                }
                FillOutcome::End => {
                    if let Some(outcome) = self.at_end(context)? {
                        return Ok(outcome);
                    }
                }
            }
        }
    }

    /// Moves buffered records into the batch. Returns `true` if any were added or the batch is
    /// full.
    fn drain_buffered(
        &mut self,
        context: &FileReadContext,
        batch: &mut FileReadBatch,
    ) -> Result<bool, ConnectorError> {
        let Some(current) = &mut self.current else {
            return Ok(false);
        };
        let before = batch.messages.len();
        while !batch.is_full() {
            if batch.takes_cells && self.previous_cut.is_none() {
                current.read_cells(&context.config, batch);
                if batch.is_full() {
                    break;
                }
            }

            let pending = match current.peek(&context.config) {
                Ok(Some(pending)) => pending,
                Ok(None) => break,
                Err(error) => {
                    // Close a rejected file, because it may be replaced with a valid one or
                    // removed.
                    if current.offset() == 0 {
                        self.current = None;
                    }
                    if batch.messages.is_empty() {
                        return Err(error);
                    }
                    // Deliver the preceding records first. The next poll hits the same error again.
                    batch.close();
                    break;
                }
            };
            if pending
                .message
                .as_ref()
                .is_none_or(|message| batch.try_reserve(message))
            {
                let previous_cut = std::mem::replace(&mut self.previous_cut, pending.cut_by);
                let message = current.consume(pending);
                batch.messages.extend(
                    message.map(|message| {
                        reject_remainder(message, previous_cut, context.config.format)
                    }),
                );
            }
        }
        Ok(batch.is_full() || batch.messages.len() > before)
    }

    /// Returns whether the consumed part of the file has changed. Verifies only if the file's stamp
    /// has changed.
    fn is_rewritten(&mut self) -> Result<bool, ConnectorError> {
        let Some(current) = &mut self.current else {
            return Ok(false);
        };
        let identity = current.refresh_identity()?;
        if identity.stamp() == self.verified_stamp {
            return Ok(false);
        }
        let bytes = current.offset().saturating_sub(VERIFY_DELAY_FREE_BYTES);
        let delay = VERIFY_DELAY_PER_BYTE.saturating_mul(u32::try_from(bytes).unwrap_or(u32::MAX));
        if self
            .verified_at
            .is_some_and(|verified_at| verified_at.elapsed() < delay)
        {
            return Ok(false);
        }
        if !current.is_prefix_unchanged()? {
            return Ok(true);
        }
        self.verified_at = Some(Instant::now());
        self.verified_stamp = if changed_just_now(&identity) {
            0
        } else {
            identity.stamp()
        };
        Ok(false)
    }

    /// Handles a file that no longer contains the bytes already read. Returns whether there is
    /// something to continue with.
    fn handle_rewrite(&mut self, context: &FileReadContext) -> Result<bool, ConnectorError> {
        let Some(current) = &mut self.current else {
            return Ok(true);
        };
        let checkpoint = current.checkpoint()?;
        if self.is_copy_in_progress(context, &checkpoint)? {
            return Ok(false);
        }
        let Some(current) = &mut self.current else {
            return Ok(true);
        };
        if let Some(path) = context.directory.find_copy(&checkpoint)? {
            self.resume_in_copy(context, &path, &checkpoint)?;
            return Ok(true);
        }
        if let Some((path, relocated)) = context.directory.find_compressed_copy(&checkpoint)? {
            log_reading_copy(&path, &checkpoint);
            self.resume(context, &path, &relocated)?;
            return Ok(true);
        }
        if current.has_partial_record() && !current.is_complete && current.is_uncompressed() {
            // I6: a partial line whose end is lost becomes a dead letter.
            current.truncation = Some(Truncation::InPlace);
            current.is_complete = true;
            return Ok(true);
        }
        let offset = checkpoint.position.offset;
        let was_fully_read =
            self.caught_up_stamp != 0 && current.refresh_identity()?.bytes >= offset;
        let file = current.path.display();
        if was_fully_read {
            tracing::info!(%file, "file was rewritten; reading it from the start");
        } else {
            log_truncated(&current.path, offset);
        }
        let path = context.directory.path(&self.name);
        self.past = append_series(&self.past, [checkpoint.position.series]);
        self.saved = SavedProgress::Checkpoint(checkpoint);
        self.current = None;
        self.caught_up_stamp = 0;
        self.open(context, &path)?;
        Ok(true)
    }

    /// Handles the end of the file. Returns `None` if there is more to read right away.
    fn at_end(
        &mut self,
        context: &FileReadContext,
    ) -> Result<Option<FileReadOutcome>, ConnectorError> {
        let successor = self.successor(context)?;
        let Some(current) = &mut self.current else {
            return Ok(None);
        };
        if let FileSuccessor::Restored(path) = &successor {
            let checkpoint = current.checkpoint()?;
            log_restored(path, &checkpoint);
            self.resume(context, path, &checkpoint)?;
            return Ok(None);
        }
        let is_once = context.config.mode == ReadMode::Once;
        if !is_once && !self.is_complete {
            if matches!(successor, FileSuccessor::SameFile) {
                self.idle_since = None;
                self.caught_up_stamp = self.verified_stamp;
                return Ok(Some(FileReadOutcome::Idle));
            }
            let idle_since = *self.idle_since.get_or_insert_with(Instant::now);
            if idle_since.elapsed() < Duration::from_millis(context.config.rotate_wait_ms) {
                return Ok(Some(FileReadOutcome::Idle));
            }
        }
        if current.has_partial_record() && !current.is_complete {
            current.is_complete = true;
            return Ok(None);
        }
        self.is_complete = false;
        match successor {
            FileSuccessor::SameFile | FileSuccessor::Restored(_) => {
                self.caught_up_stamp = self.verified_stamp;
                Ok(Some(FileReadOutcome::Idle))
            }
            FileSuccessor::Gone => {
                tracing::info!(file = %current.path.display(), "file was removed after it was fully read");
                self.close()?;
                self.ended = true;
                Ok(Some(FileReadOutcome::Missing))
            }
            FileSuccessor::Other(path) => {
                tracing::info!(
                    file = %current.path.display(),
                    bytes = current.offset(),
                    next = %path.display(),
                    "finished reading the file"
                );
                self.finish_file()?;
                // If the next file has just disappeared, the successor of the closed file is looked
                // up again.
                self.open(context, &path)?;
                Ok(None)
            }
        }
    }

    /// Determines what to read after the current file.
    fn successor(&mut self, context: &FileReadContext) -> Result<FileSuccessor, ConnectorError> {
        let under_name = self.file_at_own_path(context)?;
        let Some(current) = &mut self.current else {
            return Ok(FileSuccessor::SameFile);
        };
        if under_name.is_some_and(|under_name| under_name.is_same_file(&current.identity)) {
            return Ok(FileSuccessor::SameFile);
        }
        let mut current_series = vec![current.initial_series()?];
        if current.offset() > 0 {
            current_series.push(current.series()?);
        }
        let past = append_series(&self.past, current_series);
        let previous = SourceFileIdentity {
            modified_ns: earliest_rotation_ns(current.identity.modified_ns, &context.config),
            ..current.identity
        };
        let is_copy =
            !current.is_uncompressed() && current.path != context.directory.path(&self.name);
        let rotated = if is_copy {
            let (compressed, decompresses) = (&current.identity, !context.config.skips_detection);
            context.directory.rotated_after_compressed(
                &self.name,
                compressed,
                &past,
                decompresses,
            )?
        } else {
            context
                .directory
                .rotated_after(&self.name, &previous, &past)?
        };
        if let Some(path) = rotated {
            return Ok(FileSuccessor::Other(path));
        }
        if under_name.is_some() {
            let (checkpoint, identity) = (current.checkpoint()?, current.identity);
            if let Some(path) = self.restored_path(context, &checkpoint)? {
                return Ok(FileSuccessor::Restored(path));
            }
            let is_gone = !context.directory.contains(&self.name, &identity)?;
            if is_gone && self.is_copy_in_progress(context, &checkpoint)? {
                return Ok(FileSuccessor::SameFile);
            }
            return Ok(FileSuccessor::Other(context.directory.path(&self.name)));
        }
        let still_exists = context.directory.contains(&self.name, &current.identity)?;
        Ok(if still_exists {
            FileSuccessor::SameFile
        } else {
            FileSuccessor::Gone
        })
    }

    /// Closes the current file and records it as read.
    fn finish_file(&mut self) -> Result<(), ConnectorError> {
        let Some(mut current) = self.current.take() else {
            return Ok(());
        };
        let initial = current.initial_series()?;
        let series = current.series()?;
        self.past = append_series(&self.past, [initial, series]);
        // This checkpoint is the resume point until the next file is open.
        let mut checkpoint = current.checkpoint()?;
        checkpoint.position.past = self.past.clone();
        self.saved = SavedProgress::Checkpoint(checkpoint);
        self.caught_up_stamp = 0;
        Ok(())
    }
}

/// Turns the first line after a truncation into a dead letter if it is likely to be the second half
/// of the line that the truncation cut (I12).
fn reject_remainder(message: Message, cut: Option<Truncation>, format: RecordFormat) -> Message {
    // Without a copy, the file may just as well have been overwritten with whole lines.
    let is_suspect =
        cut.is_some_and(|cut| cut == Truncation::Copied || format == RecordFormat::Ndjson);
    if !is_suspect || is_json_object(&message.payload.bytes()) {
        return message;
    }
    message
        .with_unreadable("the file was truncated in the middle of a line, and this may be its end")
}

fn log_restored(path: &Path, checkpoint: &FileCheckpoint) {
    tracing::info!(
        file = %path.display(),
        offset = checkpoint.position.offset,
        "file was replaced by one that contains the data already read; resuming at the same offset"
    );
}

fn log_reading_copy(path: &Path, checkpoint: &FileCheckpoint) {
    tracing::info!(
        file = &*checkpoint.position.file,
        copy = %path.display(),
        offset = checkpoint.position.offset,
        "file was truncated or removed; reading the remainder from a copy"
    );
}

/// I6: data loss is always reported.
fn log_truncated(path: &Path, offset: u64) {
    tracing::warn!(
        file = %path.display(),
        offset,
        "file was truncated or rewritten; reading it from the start. Any unread records after \
         the offset are lost to this source"
    );
}

/// Estimates the earliest time at which a file was rotated, since applications keep writing to it
/// briefly afterward.
fn earliest_rotation_ns(changed_ns: i128, config: &LocalFilesConfig) -> i128 {
    changed_ns - i128::from(config.rotate_wait_ms) * 5_000_000
}

fn changed_just_now(identity: &SourceFileIdentity) -> bool {
    now_ns().abs_diff(identity.modified_ns) < TIMESTAMP_GRANULARITY.as_nanos()
}

/// Appends series to `past` without duplicates, dropping the oldest beyond the limit.
fn append_series(past: &Arc<[u64]>, added: impl IntoIterator<Item = u64>) -> Arc<[u64]> {
    let mut merged: Vec<u64> = past.to_vec();
    for series in added {
        merged.retain(|&existing| existing != series);
        merged.push(series);
    }
    let excess = merged.len().saturating_sub(PAST_MAX);
    merged.drain(..excess);
    merged.into()
}
