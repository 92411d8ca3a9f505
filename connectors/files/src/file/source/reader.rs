//! The top-level reader, which turns the existing files into messages with positions.

use hermod_sdk::{
    ConnectorError, ErrorKind, ErrorPolicy, Position, ReadLimit, SourceBatch, SourceGauge,
    SourceReport,
};

use super::{
    LocalFilesConfig, ReadMode, batch::FileReadBatch, checkpoints::FileCheckpoints,
    discovery::SourceDirectory, follower::FileReadContext, scheduler::FileScheduler,
};

/// With more files than this, only the last message of a read gets a position, because a position
/// lists every file.
const PER_MESSAGE_POSITION_FILES_MAX: usize = 16;

/// What the messages of a poll are. The last one always has a position.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PollUnit {
    /// Records, each with its position.
    PositionedRecords,
    Records,
    /// Blocks of cells for plain CSV rows, and records for all others.
    Cells,
}

/// The result of one poll.
pub(super) enum PollOutcome {
    /// At least one message.
    Batch(SourceBatch),
    /// No data yet.
    Wait,
    /// No more data.
    End,
}

/// Reads files; those discovered in the same scan are read in name order. All methods block.
pub(super) struct BlockingFileReader {
    context: FileReadContext,
    generation: u64,
    scheduler: FileScheduler,
    // Whether anything was read before the source was opened, and since.
    read_before_open: bool,
    read_since_open: bool,
    // Whether the missing file has already been logged.
    logged_missing: bool,
}

impl BlockingFileReader {
    pub(super) fn new(
        config: LocalFilesConfig,
        start: Option<FileCheckpoints>,
        generation: u64,
    ) -> Self {
        Self {
            context: FileReadContext {
                directory: SourceDirectory::new(&config),
                config,
            },
            generation,
            read_before_open: start.is_some(),
            read_since_open: false,
            scheduler: FileScheduler::new(start),
            logged_missing: false,
        }
    }

    /// Returns the next available messages.
    pub(super) fn poll(
        &mut self,
        limit: ReadLimit,
        unit: PollUnit,
    ) -> Result<PollOutcome, ConnectorError> {
        let mut batch = FileReadBatch::new(limit, unit == PollUnit::Cells);
        if unit == PollUnit::PositionedRecords
            && self.scheduler.len() <= PER_MESSAGE_POSITION_FILES_MAX
        {
            loop {
                let before = batch.messages.len();
                batch.stop_after(before + 1);
                self.fill_batch(&mut batch)?;
                if batch.messages.len() == before {
                    break;
                }
                let position = self.position()?;
                if let Some(last) = batch.messages.last_mut() {
                    last.position = Some(position);
                }
            }
        } else {
            self.fill_batch(&mut batch)?;
            batch.finish_block();
        }
        let Some(last) = batch.messages.last_mut() else {
            return self.on_empty_poll();
        };
        let position = match &last.position {
            Some(position) => position.clone(),
            None => self.position()?,
        };
        last.position = Some(position.clone());
        let messages = batch.messages;
        self.read_since_open = true;
        self.logged_missing = false;
        Ok(PollOutcome::Batch(SourceBatch { messages, position }))
    }

    /// Reports how far a poll got in its last file, unless files are followed and have no end.
    pub(super) fn progress(&self, outcome: &PollOutcome) -> Option<SourceReport> {
        let (PollOutcome::Batch(batch), ReadMode::Once) = (outcome, self.context.config.mode)
        else {
            return None;
        };
        let name = &batch.messages.last()?.table;
        let checkpoints = batch.position.decode::<FileCheckpoints>().ok()?;
        let file = checkpoints
            .files
            .iter()
            .find(|file| file.position.file == *name)?;
        let size = self.context.directory.path(name).metadata().ok()?.len();

        let mut report = SourceReport::default();
        report.phase = format!("reading {name}").into();
        report.gauges = vec![
            SourceGauge::new("file_read_bytes", file.position.offset as f64),
            SourceGauge::new("file_size_bytes", size as f64),
        ];
        Some(report)
    }

    /// Reads until the batch is full or no file has new data.
    fn fill_batch(&mut self, batch: &mut FileReadBatch) -> Result<(), ConnectorError> {
        let mut failure = None;
        while !batch.is_full() {
            let before = batch.messages.len();
            self.scheduler.scan(&self.context)?;
            if self.scheduler.is_idle() {
                break;
            }
            while !batch.is_full() && !self.scheduler.is_idle() {
                match self.scheduler.read(&self.context, batch) {
                    Ok(()) => {}
                    // A file that is currently unreadable must not block the others.
                    Err(error) if error.kind().policy() == ErrorPolicy::Pause => {
                        if self.context.config.mode == ReadMode::Follow
                            && self.scheduler.has_healthy_file()
                        {
                            tracing::warn!(
                                error = %error.report(),
                                "skipping file; it is retried when it changes, and once a minute"
                            );
                        } else {
                            failure = Some(error);
                        }
                    }
                    Err(error) if batch.messages.is_empty() => return Err(error),
                    // Deliver the messages read so far first; the next poll hits the error again.
                    Err(_) => batch.close(),
                }
            }
            let is_waiting = self.context.config.mode == ReadMode::Follow || failure.is_some();
            if batch.messages.len() == before && is_waiting {
                break;
            }
        }
        match failure {
            Some(error) if batch.messages.is_empty() => Err(error),
            _ => Ok(()),
        }
    }

    fn position(&mut self) -> Result<Position, ConnectorError> {
        let checkpoints = self.scheduler.checkpoints()?;
        Ok(Position::encode(self.generation, &checkpoints))
    }

    /// Handles a poll that produced no messages.
    fn on_empty_poll(&mut self) -> Result<PollOutcome, ConnectorError> {
        let display_path = self.context.directory.display_path();
        let is_missing = self.scheduler.is_missing();
        if self.context.config.mode == ReadMode::Follow {
            if is_missing && !self.logged_missing {
                self.logged_missing = true;
                if self.read_before_open || self.read_since_open {
                    tracing::warn!(
                        file = display_path,
                        "file was removed; waiting for a new one"
                    );
                } else {
                    tracing::warn!(
                        file = display_path,
                        "file not found; waiting for it to appear"
                    );
                }
            }
            return Ok(PollOutcome::Wait);
        }
        if is_missing && !self.read_before_open && !self.read_since_open {
            let message = match self.context.directory.single_name() {
                Some(name) if self.context.directory.path(name).is_dir() => {
                    format!(
                        "`{display_path}` is a directory. Set `pattern` to select the files to read"
                    )
                }
                Some(_) => format!("`{display_path}` does not exist or is not a regular file"),
                None => format!("no file matches `{display_path}`"),
            };
            let error = ConnectorError::new(ErrorKind::Corrupt, message);
            return Err(self.context.directory.with_wildcard_remedy(error));
        }
        if self.read_before_open && !self.read_since_open {
            tracing::info!(file = display_path, "no new data since the last run");
        }
        Ok(PollOutcome::End)
    }
}
