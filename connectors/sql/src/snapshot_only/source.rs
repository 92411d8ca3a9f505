//! The `Source` implementation of a one-off copy.

use std::{collections::HashMap, time::Duration};

use async_trait::async_trait;
use hermod_connectors_kit::{block, connection::message_queue::PositionedMessages};
use hermod_sdk::{
    ConnectorError, ErrorKind, Position, ReadLimit, ReadOutcome, SnapshotProgress, Source,
    SourceBatch, SourceCommand, SourceReport, TablePhase, TableReport,
};
use tokio::{
    sync::{
        mpsc::{Receiver, channel},
        watch,
    },
    task::JoinSet,
    time::{Instant, sleep_until},
};

use super::{
    position::{RowCursor, SnapshotOnlyPosition, SnapshotStart},
    reader::{SnapshotListing, SnapshotReader, SnapshotTable},
    task::{SnapshotBatch, SnapshotTask},
};

/// I9: number of chunks that are read ahead.
const QUEUE_CHUNKS: usize = 4;

/// How long the first rows wait for the acknowledgment of the position that precedes them. A
/// consumer need not acknowledge anything.
const FIRST_ACKNOWLEDGMENT_TIMEOUT: Duration = Duration::from_secs(5);

/// Copies tables once, and then ends.
pub struct SnapshotOnlySource {
    batches: Receiver<Result<SnapshotBatch, ConnectorError>>,
    ready: PositionedMessages<RowCursor>,
    /// The position after the last read.
    position: SnapshotOnlyPosition,
    encode: Box<dyn Fn(SnapshotOnlyPosition) -> Position + Send + Sync>,
    position_per_message: bool,
    allows_blocks: watch::Sender<bool>,
    /// Set until the first position has been acknowledged. A sink that commits positions recognizes
    /// its rows after a crash only if the copy's identity was stored before them.
    held_until: Option<Instant>,
    listing: SnapshotListing,
    /// The row counts of the tables that were read since the source was opened.
    rows_read: HashMap<(String, String), u64>,
    /// Aborted when the source is dropped.
    task: JoinSet<()>,
}

impl SnapshotOnlySource {
    /// Starts or resumes a copy. `connected` is the result of connecting to the database, which a
    /// finished copy no longer needs. `encode` wraps a position in that of the connector.
    pub fn open(
        connected: Result<(impl SnapshotReader, SnapshotListing), ConnectorError>,
        start: SnapshotStart,
        encode: impl Fn(SnapshotOnlyPosition) -> Position + Send + Sync + 'static,
    ) -> Result<Self, ConnectorError> {
        let (output, batches) = channel(QUEUE_CHUNKS);
        let allows_blocks = watch::Sender::new(false);
        let mut task = JoinSet::new();

        let (position, listing) = match start {
            SnapshotStart::Resume(position) if position.is_finished() => {
                let listing =
                    connected.map_or_default(|(_, listing)| finished_listing(&position, listing));
                (*position, listing)
            }
            start => {
                let (reader, listing) = connected?;
                let position = starting_position(start, &listing.tables);
                let copy = SnapshotTask {
                    reader,
                    tables: listing.tables.clone(),
                    position: position.clone(),
                    allows_blocks: allows_blocks.subscribe(),
                    output,
                };
                task.spawn(copy.run());
                (position, listing)
            }
        };
        for warning in &listing.warnings {
            tracing::warn!("{warning}");
        }

        Ok(Self {
            batches,
            ready: PositionedMessages::default(),
            position,
            encode: Box::new(encode),
            position_per_message: false,
            allows_blocks,
            held_until: None,
            listing,
            rows_read: HashMap::new(),
            task,
        })
    }

    fn table_report(&self, table: &SnapshotTable) -> TableReport {
        let phase = if self.position.has_passed(table) {
            TablePhase::Copied
        } else if table.name == self.position.table {
            TablePhase::Snapshotting
        } else {
            TablePhase::Pending
        };

        let mut report = TableReport::new(table.qualified_name.clone(), phase);
        report.rows_copied = self.rows_read.get(&table.name).copied().unwrap_or(0);
        report.rows_estimated = table.rows_estimated;
        report
    }

    fn progress(&self) -> SnapshotProgress {
        let mut progress = SnapshotProgress::default();
        progress.began_ms = self.position.began as i64;
        progress.tables = self.listing.tables.len() as u64;

        for table in &self.listing.tables {
            let estimate = table.rows_estimated.unwrap_or(0);
            let rows_read = self.rows_read.get(&table.name).copied();
            if self.position.has_passed(table) {
                progress.tables_done += 1;
                progress.rows_done += rows_read.unwrap_or(estimate);
                progress.rows += rows_read.unwrap_or(estimate);
            } else {
                progress.rows_done += rows_read.unwrap_or(0);
                progress.rows += rows_read.unwrap_or(0).max(estimate);
            }
        }
        progress
    }
}

#[async_trait]
impl Source for SnapshotOnlySource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        if self.position.is_finished() {
            return Ok(ReadOutcome::End);
        }
        if let Some(deadline) = self.held_until {
            sleep_until(deadline).await;
            self.held_until = None;
        }
        if self.ready.is_empty() {
            // I6: a task that has died must not be mistaken for the end of the tables.
            let batch = self.batches.recv().await.ok_or_else(|| {
                ConnectorError::new(ErrorKind::Internal, "the snapshot task has stopped")
            })??;
            self.position = batch.end;
            self.ready = batch.messages;
        }

        let (mut messages, cursors) = self.ready.take(limit);
        for (message, cursor) in messages.iter_mut().zip(cursors) {
            self.position.cursor = cursor;
            if self.position_per_message {
                message.position = Some((self.encode)(self.position.clone()));
            }
        }
        if let [message] = &messages[..]
            && let Some(carried) = message.block()
            && !(*self.allows_blocks.borrow() && block::is_worthwhile(carried))
        {
            messages = block::expand(message)?;
        }
        self.rows_read
            .insert(self.position.table.clone(), self.position.cursor.rows);

        let precedes_tables = self.position.table.1.is_empty();
        if precedes_tables && self.position_per_message {
            self.held_until = Some(Instant::now() + FIRST_ACKNOWLEDGMENT_TIMEOUT);
        }
        let position = (self.encode)(self.position.clone());
        Ok(ReadOutcome::Batch(SourceBatch { messages, position }))
    }

    fn mark_each(&mut self, enabled: bool) {
        self.position_per_message = enabled;
    }

    fn allow_blocks(&mut self, is_allowed: bool) {
        self.allows_blocks
            .send_replace(is_allowed && !self.position_per_message);
    }

    async fn acknowledge(&mut self, _position: &Position) -> Result<(), ConnectorError> {
        self.held_until = None;
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.task.shutdown().await;
        Ok(())
    }

    fn report(&self) -> SourceReport {
        let mut report = SourceReport::default();
        if self.position.is_finished() {
            report.phase = "snapshot complete".into();
        } else {
            report.phase = "snapshotting".into();
            report.snapshot = Some(self.progress());
        }

        let SnapshotListing {
            tables,
            omitted,
            warnings,
        } = &self.listing;
        report.warning = (!warnings.is_empty()).then(|| warnings.join("; "));
        report.tables = tables
            .iter()
            .map(|table| self.table_report(table))
            .collect();
        report.tables.extend_from_slice(omitted);
        report.tables.sort_by(|a, b| a.name.cmp(&b.name));
        report
    }

    async fn command(&mut self, command: SourceCommand) -> Result<(), ConnectorError> {
        let name = command.name();
        let message =
            format!("a source with `snapshot: only` does not support the `{name}` command");
        Err(ConnectorError::new(ErrorKind::Invalid, message))
    }
}

fn starting_position(start: SnapshotStart, tables: &[SnapshotTable]) -> SnapshotOnlyPosition {
    match start {
        SnapshotStart::First => SnapshotOnlyPosition::begin(None),
        SnapshotStart::Replace => {
            SnapshotOnlyPosition::begin(tables.last().map(|table| table.name.clone()))
        }
        SnapshotStart::Resume(position) if position.follows(tables) => *position,
        // I12: resuming would skip a new table whose name precedes the current one.
        SnapshotStart::Resume(position) => {
            tracing::warn!(
                "the selected tables changed while the snapshot was interrupted; it starts over"
            );
            SnapshotOnlyPosition::begin(Some(position.table).max(position.replaces_through))
        }
    }
}

/// Returns the listing if the finished copy has exactly its tables, and otherwise only a warning.
fn finished_listing(position: &SnapshotOnlyPosition, listing: SnapshotListing) -> SnapshotListing {
    let tables = &listing.tables;
    if position.follows(tables) && tables.iter().all(|table| position.has_passed(table)) {
        return listing;
    }

    let warning = "the selected tables have changed since the snapshot finished, and new ones are \
                   not copied. Copy them with a new workflow";
    SnapshotListing {
        warnings: vec![warning.to_owned()],
        ..SnapshotListing::default()
    }
}
