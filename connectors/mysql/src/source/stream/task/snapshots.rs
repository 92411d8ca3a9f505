//! Interleaves snapshot rows with the binlog stream at the position where they were read.

use std::time::{Duration, Instant};

use hermod_sdk::{ConnectorError, ErrorKind, Message, TableEvent};
use tokio::time::sleep;

use super::{BinlogTask, BinlogTaskState};
use crate::{
    client::MysqlSession,
    source::{
        catalog::{self, MysqlCatalogTable, scope::MysqlTableFilter},
        output::BinlogOutput,
        position::{
            MysqlCdcPosition, MysqlSnapshotProgress, MysqlSnapshotRequest, MysqlSnapshotWatermark,
            timestamp_after,
        },
        snapshot::{
            ChunkedSnapshot, ReadySnapshotChunk,
            chunk::{BinlogCoordinates, TableChunkReader},
            keyless::{self, BinlogTaskExit},
            partial_row,
            window::SnapshotRowAction,
        },
        stream::{decoder::BinlogDecoder, replica},
    },
};

/// One in this many snapshot rows carries its position.
const ROWS_PER_POSITION: usize = 100;
/// How long to keep trying to open a consistent view of the tables.
const CONSISTENT_VIEW_TIMEOUT: Duration = Duration::from_secs(20);
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Delay between such attempts while streaming, which must not be blocked.
const STREAMING_RETRY_DELAY: Duration = Duration::from_secs(1);

impl BinlogTask {
    /// Snapshots all tables that cannot be chunked by key, and starts the binlog stream at the
    /// matching position.
    pub(crate) async fn snapshot_keyless_tables(
        &mut self,
        output: &mut BinlogOutput,
    ) -> Result<(), BinlogTaskExit> {
        self.report
            .send_modify(|report| report.phase = "snapshotting tables without a key".into());
        (self.position.events, self.position.rows) = (0, 0);
        let tables = self.list_tables(&self.scope).await?;
        let unmatched = self
            .scope
            .unmatched(&tables)
            .into_iter()
            .map(|(text, _)| text);
        let unmatched: Vec<String> = unmatched.collect();
        if !unmatched.is_empty() {
            let warning = format!(
                "{}; existing rows are not included in the snapshot",
                unmatched.join("; ")
            );
            tracing::warn!("{warning}");
            self.warning = Some(warning);
        }
        let keyless: Vec<MysqlCatalogTable> = tables
            .into_iter()
            .filter_map(|located| {
                TableChunkReader::try_new(located)
                    .err()
                    .map(|located| *located)
            })
            .collect();
        if !keyless.is_empty() {
            keyless.iter().try_for_each(keyless::check_engine)?;
            let (session, coordinates) = self.open_consistent_view(&keyless).await?;
            let mut helper_session = self.connect().await?;
            let located = replica::position_at(&mut helper_session, coordinates).await?;
            drop(helper_session);
            self.truncate_interrupted_snapshot(&keyless, output);
            let completed =
                keyless::emit_tables(&self.config, session, &keyless, output, &mut self.position)
                    .await?;
            for table in &keyless[completed..] {
                self.position.queue_snapshot(MysqlSnapshotRequest {
                    database: table.database.clone(),
                    table: table.name.clone(),
                    replaces: true,
                });
            }
            self.position = MysqlCdcPosition {
                server: located.server,
                file: located.file,
                born: located.born,
                at: located.at,
                gtids: located.gtids,
                ..self.position.clone()
            };
        }
        // Without keyless tables, the start is not tied to a point in time: chunks are read while
        // the binlog is streamed.
        if let Some(progress) = &mut self.position.copy {
            progress.keyless = true;
            let names = keyless
                .iter()
                .map(|located| (&*located.database, &*located.name));
            progress.whole = self.scope.fingerprint_tables(names).map(Into::into);
        }
        if !keyless.is_empty() {
            output.send_position(self.position.clone()).await?;
        }
        Ok(())
    }

    /// Truncates tables in the sinks if an earlier attempt emitted some of their rows. Streaming
    /// starts at the new snapshot's position, so nothing else would remove rows deleted in between.
    fn truncate_interrupted_snapshot(
        &mut self,
        tables: &[MysqlCatalogTable],
        output: &mut BinlogOutput,
    ) {
        let Some(progress) = self
            .position
            .copy
            .as_mut()
            .filter(|progress| progress.rows > 0)
        else {
            return;
        };
        // Use new IDs, so that a deduplicating sink does not mistake these rows for the ones it
        // just removed.
        progress.began = format!(
            "{}:{}:{}",
            self.position.file, self.position.at, self.opened_ms
        );
        let mut progress = progress.clone();
        for table in tables {
            let request = MysqlSnapshotRequest {
                database: table.database.clone(),
                table: table.name.clone(),
                replaces: true,
            };
            progress.rows += 1;
            self.position.copy = Some(progress.clone());
            output.push_at(
                truncate_message(&request, &progress),
                self.position.clone(),
                true,
            );
        }
    }

    /// Opens a consistent view of the tables, retrying until no logged transaction is invisible to
    /// it.
    async fn open_consistent_view(
        &self,
        tables: &[MysqlCatalogTable],
    ) -> Result<(MysqlSession, BinlogCoordinates), ConnectorError> {
        let started = Instant::now();
        while started.elapsed() < CONSISTENT_VIEW_TIMEOUT {
            if let Some(view) = keyless::try_consistent_view(&self.config, tables).await? {
                return Ok(view);
            }
            sleep(RETRY_DELAY).await;
        }
        let message = format!(
            "cannot take a consistent snapshot of tables without a primary key on `{}` without \
             locking them: XA transactions are prepared (see `XA RECOVER`), or commits to those \
             tables never pause; add a primary key, or wait for the retry",
            self.connect_options
        );
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
    }

    async fn list_tables(
        &self,
        scope: &MysqlTableFilter,
    ) -> Result<Vec<MysqlCatalogTable>, ConnectorError> {
        let mut session = self.connect().await?;
        Ok(catalog::list_tables(&mut session, scope, &self.charsets).await?)
    }

    /// Resumes a snapshot. A table that has lost its key in the meantime is queued for its own
    /// snapshot from the start.
    pub(crate) async fn resume_snapshot(
        &self,
        progress: MysqlSnapshotProgress,
        decoder: &mut BinlogDecoder,
    ) -> Result<ChunkedSnapshot, ConnectorError> {
        let (scope, charsets) = (&self.scope, &self.charsets);
        let mut snapshot =
            ChunkedSnapshot::resume(&self.config, scope, charsets, progress, self.connections)
                .await?;
        for (database, table) in snapshot.take_unchunkable() {
            tracing::info!(
                database,
                table,
                "table no longer has a usable key; it will be snapshotted in a single pass"
            );
            decoder.position_mut().queue_snapshot(MysqlSnapshotRequest {
                database,
                table,
                replaces: true,
            });
        }
        Ok(snapshot)
    }

    /// Reloads the table definitions and resumes after the last emitted row.
    pub(crate) async fn reload_snapshot(
        &self,
        state: &mut BinlogTaskState,
        decoder: &mut BinlogDecoder,
    ) -> Result<(), BinlogTaskExit> {
        if let Some(snapshot) = state.snapshot.take() {
            decoder.windows.clear();
            state.snapshot = Some(
                self.resume_snapshot(snapshot.progress().clone(), decoder)
                    .await?,
            );
        }
        Ok(())
    }

    /// Emits the chunks that are ready and starts reading more.
    pub(crate) async fn advance_snapshot(
        &self,
        state: &mut BinlogTaskState,
        decoder: &mut BinlogDecoder,
    ) -> Result<(), BinlogTaskExit> {
        loop {
            if state.snapshot.is_none() {
                self.start_queued_snapshot(state, decoder).await?;
            }
            let Some(snapshot) = &mut state.snapshot else {
                return Ok(());
            };
            while let Some(ready) = snapshot
                .pop_ready(|coordinates| decoder.has_reached(&coordinates.file, coordinates.offset))
            {
                emit_chunk(ready, snapshot, decoder).await?;
            }
            if !snapshot.is_done() {
                let position = decoder.position();
                if !snapshot.advance(&mut decoder.windows, &position).await? {
                    self.reload_snapshot(state, decoder).await?;
                    continue;
                }
                // `advance` may have found that nothing is left.
                if !snapshot.is_done() {
                    return Ok(());
                }
            }
            decoder.position_mut().copy = None;
            state.snapshot = None;
            let position = decoder.position();
            decoder.output.send(false).await?;
            decoder.output.send_position(position).await?;
        }
    }

    /// Starts the snapshot of the first queued table.
    async fn start_queued_snapshot(
        &self,
        state: &mut BinlogTaskState,
        decoder: &mut BinlogDecoder,
    ) -> Result<(), BinlogTaskExit> {
        while state.is_snapshot_due(decoder) {
            let Some(request) = decoder.position_mut().again.first().cloned() else {
                return Ok(());
            };
            let position = decoder.position_mut();
            position.copies = timestamp_after(position.copies);
            let progress = MysqlSnapshotProgress {
                began: format!("{}:{}:{}", position.file, position.at, position.copies),
                opened: self.opened_ms,
                keyless: true,
                only: Some((request.database.clone(), request.table.clone())),
                ..MysqlSnapshotProgress::default()
            };
            let definition = self
                .list_tables(&self.scope.only(&request.database, &request.table))
                .await?;
            let Some(definition) = definition.into_iter().next() else {
                // The table is gone, and the binlog will show why.
                decoder.position_mut().again.remove(0);
                continue;
            };
            state.started_ms = timestamp_after(0) as i64;
            (state.total_rows, state.total_tables) = (definition.rows, 1);
            if let Err(definition) = TableChunkReader::try_new(definition) {
                let started = Instant::now();
                if !self
                    .snapshot_ahead(&[*definition], &request, progress, decoder)
                    .await?
                {
                    // Leave most of the time for streaming, no matter how long the lock wait took.
                    state.next_snapshot_at =
                        Instant::now() + STREAMING_RETRY_DELAY.max(10 * started.elapsed());
                    decoder.position_mut().again.rotate_left(1);
                }
                continue;
            }
            let position = decoder.position_mut();
            position.again.remove(0);
            position.copy = Some(progress.clone());
            let position = decoder.position();
            if request.replaces {
                decoder
                    .output
                    .push_at(truncate_message(&request, &progress), position, true);
            } else {
                decoder.output.send(false).await?;
                decoder.output.send_position(position).await?;
            }
            state.snapshot = Some(self.resume_snapshot(progress, decoder).await?);
            return Ok(());
        }
        Ok(())
    }

    /// Snapshots a table that cannot be chunked, in a single pass. The snapshot is ahead of the
    /// stream, so the table's changes are skipped up to its position. The table stays queued until
    /// it is fully emitted, so an interruption restarts it. Returns `false` if the snapshot cannot
    /// be taken right now.
    async fn snapshot_ahead(
        &self,
        tables: &[MysqlCatalogTable],
        request: &MysqlSnapshotRequest,
        mut progress: MysqlSnapshotProgress,
        decoder: &mut BinlogDecoder,
    ) -> Result<bool, BinlogTaskExit> {
        if !decoder.position_mut().prepared.is_empty() {
            return Ok(false);
        }
        if let Err(error) = tables.iter().try_for_each(keyless::check_engine) {
            decoder.warning = Some(error.report());
            return Ok(false);
        }
        let Some((session, coordinates)) =
            keyless::try_consistent_view(&self.config, tables).await?
        else {
            tracing::info!(
                table = request.table,
                "cannot take a consistent snapshot of a table without a primary key right now; will retry"
            );
            return Ok(false);
        };
        progress.keyless = false;
        let mut base = MysqlCdcPosition {
            copy: Some(progress.clone()),
            ..decoder.position()
        };
        if request.replaces {
            let message = truncate_message(request, &progress);
            decoder.output.push_at(message, base.clone(), true);
        }
        if keyless::emit_tables(
            &self.config,
            session,
            tables,
            &mut decoder.output,
            &mut base,
        )
        .await?
            < tables.len()
        {
            // Some of its rows were already emitted.
            decoder.position_mut().queue_snapshot(MysqlSnapshotRequest {
                replaces: true,
                ..request.clone()
            });
            return Ok(false);
        }
        decoder.position_mut().again.remove(0);
        decoder.skip_table_until(MysqlSnapshotWatermark {
            database: request.database.clone(),
            table: request.table.clone(),
            file: coordinates.file,
            at: coordinates.offset,
            prepared: Vec::new(),
        });
        let position = decoder.position();
        decoder.output.send_position(position).await?;
        Ok(true)
    }
}

/// Builds the truncate message that precedes a table's full contents.
fn truncate_message(request: &MysqlSnapshotRequest, progress: &MysqlSnapshotProgress) -> Message {
    let id = format!("{}:{}.{}", progress.began, request.database, request.table);
    let mut message = Message::of_table(id, TableEvent::truncate(false, false));
    message.database = request.database.as_str().into();
    message.table = request.table.as_str().into();
    message
}

/// Waits for a chunk read to finish.
pub(crate) async fn wait_for_chunk(
    snapshot: &mut Option<ChunkedSnapshot>,
) -> Result<bool, ConnectorError> {
    match snapshot {
        Some(snapshot) => snapshot.wait().await,
        None => std::future::pending().await,
    }
}

/// Emits a chunk, omitting rows that the binlog has superseded since the read started.
async fn emit_chunk(
    ready: ReadySnapshotChunk,
    snapshot: &mut ChunkedSnapshot,
    decoder: &mut BinlogDecoder,
) -> Result<(), BinlogTaskExit> {
    let ReadySnapshotChunk {
        number,
        table,
        chunk,
        is_last,
    } = ready;
    let count = chunk.rows.len();
    let base = decoder.position();
    for (index, (message, key)) in chunk.rows.into_iter().enumerate() {
        snapshot.record_row(&table, key);
        if index + 1 == count && is_last {
            snapshot.finish_table(&table);
        }
        let message = match decoder.windows.action_for(number, message.key.as_ref()) {
            SnapshotRowAction::Emit => message,
            SnapshotRowAction::EmitColumns(columns) => {
                partial_row::retain_columns(message, &columns)
            }
            SnapshotRowAction::Skip => continue,
        };
        let position = MysqlCdcPosition {
            copy: Some(snapshot.progress().clone()),
            ..base.clone()
        };
        let attach_position = index % ROWS_PER_POSITION == 0 || index + 1 == count;
        decoder.output.push_at(message, position, attach_position);
        if decoder.output.is_full() {
            decoder.output.send(false).await?;
        }
    }
    if is_last {
        snapshot.finish_table(&table);
    }
    decoder.windows.end(number);
    decoder.position_mut().copy = Some(snapshot.progress().clone());
    Ok(())
}
