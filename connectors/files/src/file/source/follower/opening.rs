//! Decides which file a follower continues with, and at which offset.

use std::{
    io,
    path::{Path, PathBuf},
    time::Instant,
};

use hermod_connectors_kit::disk;
use hermod_formats::records::detected::{Compression, DetectedFormat};
use hermod_sdk::{ConnectorError, Text};

use super::{
    super::{
        ReadMode,
        checkpoints::{FileCheckpoint, ReadPrefix},
        detect::detect_file_format,
        identity::{SourceFileIdentity, now_ns},
        open_file::{OpenSourceFile, Truncation},
    },
    FileFollower, FileReadContext, SavedProgress, append_series, earliest_rotation_ns,
    log_reading_copy, log_restored, log_truncated,
};

impl FileFollower {
    /// Opens the file to read first. Returns `false` if there is none.
    pub(super) fn open_from_saved(
        &mut self,
        context: &FileReadContext,
    ) -> Result<bool, ConnectorError> {
        match self.saved.clone() {
            SavedProgress::Checkpoint(checkpoint) => self.open_at_checkpoint(context, &checkpoint),
            SavedProgress::Extent(extent) => self.open_after_extent(context, extent),
            SavedProgress::Unread => match self.file_at_own_path(context)? {
                Some(_) => self.open(context, &context.directory.path(&self.name)),
                None => Ok(false),
            },
        }
    }

    /// Opens the file that a checkpoint refers to, or its successor.
    fn open_at_checkpoint(
        &mut self,
        context: &FileReadContext,
        checkpoint: &FileCheckpoint,
    ) -> Result<bool, ConnectorError> {
        if let Some(path) = context.directory.find(checkpoint)? {
            return self.resume(context, &path, checkpoint);
        }
        if let Some(path) = self.restored_path(context, checkpoint)? {
            log_restored(&path, checkpoint);
            return self.resume(context, &path, checkpoint);
        }
        if let Some(path) = context.directory.find_copy(checkpoint)? {
            return self.resume_in_copy(context, &path, checkpoint);
        }
        if let Some((path, relocated)) = context.directory.find_compressed_copy(checkpoint)? {
            log_reading_copy(&path, checkpoint);
            return self.resume(context, &path, &relocated);
        }
        if self.is_copy_in_progress(context, checkpoint)? {
            return Ok(false);
        }
        let Some(path) = self.successor_of_lost(context, checkpoint)? else {
            return Ok(false);
        };
        let (file, offset, next) = (
            &*checkpoint.position.file,
            checkpoint.position.offset,
            path.display(),
        );
        if self.ended {
            tracing::info!(file, %next, "a new file replaced one that was fully read");
        } else {
            // I6: data loss is always reported.
            tracing::warn!(
                file, offset, %next,
                "file was removed, truncated or rewritten; any unread records after the offset \
                 are lost to this source"
            );
        }
        self.past = append_series(&self.past, [checkpoint.position.series]);
        self.open(context, &path)
    }

    /// Resumes after `extent` in the file that has this name or had it before a rotation. Starts
    /// over if the contents differ.
    fn open_after_extent(
        &mut self,
        context: &FileReadContext,
        extent: ReadPrefix,
    ) -> Result<bool, ConnectorError> {
        let original_path = context.directory.path(&self.name);
        if !self.is_detached_from_path
            && let Some(checkpoint) =
                checkpoint_from_extent(&self.name, &original_path, extent, context)?
        {
            return self.resume(context, &original_path, &checkpoint);
        }
        if extent.checksum.is_some() && extent.bytes > 0 {
            for path in context.directory.rotated(&self.name)? {
                if let Some(checkpoint) =
                    checkpoint_from_extent(&self.name, &path, extent, context)?
                {
                    return self.resume(context, &path, &checkpoint);
                }
            }
        }
        if self.is_detached_from_path || !self.open(context, &original_path)? {
            return Ok(false);
        }
        log_truncated(&original_path, extent.bytes);
        // Its records count as new, even if they are identical to earlier ones.
        if let Some(current) = &mut self.current {
            self.past = append_series(&self.past, [current.initial_series()?]);
            current.past = self.past.clone();
        }
        Ok(true)
    }

    /// Returns the file to continue with when the checkpoint's file cannot be found.
    fn successor_of_lost(
        &self,
        context: &FileReadContext,
        checkpoint: &FileCheckpoint,
    ) -> Result<Option<PathBuf>, ConnectorError> {
        let position = &checkpoint.position;
        let identity = self.file_at_own_path(context)?;
        // If the file was truncated in place, its earlier copies have newer creation times but were
        // already read.
        let was_truncated = identity.is_some_and(|identity| identity.matches_position(position));
        if !was_truncated && position.born_ns != 0 {
            let lost = SourceFileIdentity {
                device: position.device,
                inode: position.inode,
                created_ns: position.born_ns,
                modified_ns: earliest_rotation_ns(checkpoint.changed_ns.into(), &context.config),
                ctime_ns: 0,
                bytes: 0,
            };
            let past = append_series(&self.past, [position.series]);
            if let Some(path) = context
                .directory
                .rotated_after(&position.file, &lost, &past)?
            {
                return Ok(Some(path));
            }
        }
        Ok(identity.map(|_| context.directory.path(&self.name)))
    }

    /// Returns the file currently under this name, unless another follower tracks it.
    pub(super) fn file_at_own_path(
        &self,
        context: &FileReadContext,
    ) -> Result<Option<SourceFileIdentity>, ConnectorError> {
        if self.is_detached_from_path {
            return Ok(None);
        }
        context.directory.identity(&self.name)
    }

    /// Returns whether the file under this name may be a copy in progress: it starts like the file
    /// that was read, is shorter, and was just modified.
    pub(super) fn is_copy_in_progress(
        &self,
        context: &FileReadContext,
        checkpoint: &FileCheckpoint,
    ) -> Result<bool, ConnectorError> {
        let wait_ns = i128::from(context.config.rotate_wait_ms) * 1_000_000;
        let is_recent = |identity: SourceFileIdentity| now_ns() - identity.modified_ns < wait_ns;
        let should_wait = context.config.mode == ReadMode::Follow
            && self.file_at_own_path(context)?.is_some_and(is_recent);
        Ok(should_wait
            && context
                .directory
                .may_be_partial_copy(&self.name, checkpoint)?)
    }

    /// Returns the path of the file under this name if it contains everything read so far, which
    /// means that it was restored from a copy.
    pub(super) fn restored_path(
        &self,
        context: &FileReadContext,
        checkpoint: &FileCheckpoint,
    ) -> Result<Option<PathBuf>, ConnectorError> {
        if self.is_detached_from_path
            || checkpoint.position.offset == 0
            || !context
                .directory
                .matches_checkpoint(&self.name, checkpoint)?
        {
            return Ok(None);
        }
        Ok(Some(context.directory.path(&self.name)))
    }

    /// Continues in a copy of the file. If the original was truncated rather than removed, its
    /// writer may have been in the middle of a line.
    pub(super) fn resume_in_copy(
        &mut self,
        context: &FileReadContext,
        path: &Path,
        checkpoint: &FileCheckpoint,
    ) -> Result<bool, ConnectorError> {
        log_reading_copy(path, checkpoint);
        let was_truncated = self
            .file_at_own_path(context)?
            .is_some_and(|identity| identity.matches_position(&checkpoint.position));

        let opened = self.resume(context, path, checkpoint)?;
        if opened
            && was_truncated
            && let Some(current) = &mut self.current
        {
            current.truncation = Some(Truncation::Copied);
        }
        Ok(opened)
    }

    pub(super) fn resume(
        &mut self,
        context: &FileReadContext,
        path: &Path,
        checkpoint: &FileCheckpoint,
    ) -> Result<bool, ConnectorError> {
        let opened = OpenSourceFile::resume(path, checkpoint, &context.config);
        let opened = self.set_current(opened, path)?;
        // The consumed bytes were just verified in order to resume.
        self.verified_at = Some(Instant::now());
        Ok(opened)
    }

    pub(super) fn open(
        &mut self,
        context: &FileReadContext,
        path: &Path,
    ) -> Result<bool, ConnectorError> {
        let opened = OpenSourceFile::open(
            &self.name,
            path.to_path_buf(),
            self.past.clone(),
            &context.config,
        );
        self.set_current(opened, path)
    }

    fn set_current(
        &mut self,
        opened: io::Result<OpenSourceFile>,
        path: &Path,
    ) -> Result<bool, ConnectorError> {
        match opened {
            Ok(current) => {
                self.current = Some(Box::new(current));
                self.idle_since = None;
                (self.verified_stamp, self.verified_at) = (0, None);
                self.ended = false;
                Ok(true)
            }
            // The file has just disappeared. The next poll picks up the new state.
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(source) => Err(disk::error("read", path, source)),
        }
    }
}

/// Returns a checkpoint at the end of the prefix already read, if the file at `path` still starts with that prefix.
pub(super) fn checkpoint_from_extent(
    name: &Text,
    path: &Path,
    extent: ReadPrefix,
    context: &FileReadContext,
) -> Result<Option<FileCheckpoint>, ConnectorError> {
    let read_error = |source| disk::error("read", path, source);
    let file = match disk::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        file => file.map_err(read_error)?,
    };
    let format = match extent.format {
        Some(format) => format,
        None if context.config.skips_detection => DetectedFormat::default(),
        None => detect_file_format(path, &file, &context.config, true)?.unwrap_or_default(),
    };
    // The decompressed offset at which the appended data starts is unknown.
    if extent.format.is_none() && format.compression != Compression::None {
        return Ok(None);
    }
    FileCheckpoint::from_read_prefix(name, &file, extent, format).map_err(read_error)
}
