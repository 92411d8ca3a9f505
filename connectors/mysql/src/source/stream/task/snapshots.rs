//! Interleaves snapshot rows with the binlog stream at the position where they were read.

use std::time::{Duration, Instant};

use hermod_sdk::{ConnectorError, ErrorKind, Message, TableEvent, internal::SnapshotEnds};
use tokio::time::sleep;

use super::{BinlogTask, BinlogTaskState};
use crate::{
    client::{MysqlSession, quote_identifier},
    source::{
        catalog::{self, MysqlCatalogTable, TableName, qualified_name},
        codec::{change::table_event_message, table_map::row_schema},
        output::BinlogOutput,
        position::{
            MysqlCdcPosition, MysqlSnapshotProgress, MysqlSnapshotRequest, MysqlSnapshotWatermark,
            timestamp_after,
        },
        snapshot::{
            ChunkedSnapshot, ReadySnapshotChunk,
            chunk::{BinlogCoordinates, TableChunkReader},
            describe_damage,
            keyless::{self, BinlogTaskExit},
            partial_row,
            window::SnapshotRowAction,
            xa::XaListing,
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
const RESET_REASON: &str = "the table is being snapshotted again";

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
        let mut session = self.connect().await?;
        let tables = catalog::list_tables(&mut session, &self.scope, &self.charsets).await?;
        drop(session);
        for table in &tables {
            self.scope
                .check_key(&table.database, &table.name, &table.columns)?;
        }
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
            self.emit_keyless_tables(&keyless, output).await?;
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

    /// Emits the tables as of one point in time, and moves the position there.
    async fn emit_keyless_tables(
        &mut self,
        tables: &[MysqlCatalogTable],
        output: &mut BinlogOutput,
    ) -> Result<(), BinlogTaskExit> {
        tables.iter().try_for_each(keyless::check_engine)?;
        let (session, coordinates) = self.open_consistent_view(tables).await?;
        if !self.are_unchanged(tables).await? {
            let message = "a table without a key was altered while its snapshot was starting";
            return Err(ConnectorError::new(ErrorKind::Unavailable, message).into());
        }
        let mut helper_session = self.connect().await?;
        let located = replica::position_at(&mut helper_session, coordinates).await?;
        drop(helper_session);
        self.truncate_interrupted_snapshot(tables, output);
        let counts =
            keyless::emit_tables(&self.config, session, tables, output, &mut self.position).await?;
        for (index, table) in tables.iter().enumerate() {
            let name = table.table_name();
            let Some(rows) = counts.get(index).copied() else {
                self.position
                    .queue_snapshot(MysqlSnapshotRequest::replacing_stale(name));
                continue;
            };
            let progress = self.position.copy.as_ref();
            if let Some(id) =
                progress.and_then(|progress| self.description_id(progress, &name, rows == 0))
            {
                self.position.describe_later(&name, &id);
            }
            self.rows_copied.push((name, rows));
        }
        self.position = MysqlCdcPosition {
            server: located.server,
            file: located.file,
            born: located.born,
            at: located.at,
            gtids: located.gtids,
            ..self.position.clone()
        };
        Ok(())
    }

    /// Returns an ID for the schema change event that follows a table's snapshot, if one is needed:
    /// to create an empty table at the sinks, or to copy its definition after its rows are loaded.
    fn description_id(
        &self,
        progress: &MysqlSnapshotProgress,
        table: &TableName,
        is_empty: bool,
    ) -> Option<String> {
        let is_needed = is_empty || !self.config.copy.is_empty();
        is_needed.then(|| format!("{}:definition:{}", progress.began, qualified_name(table)))
    }

    /// Returns whether the tables still have these definitions. The stream does not follow DDL from
    /// before the position of a single-pass snapshot, so they must be current at that position.
    async fn are_unchanged(&self, tables: &[MysqlCatalogTable]) -> Result<bool, ConnectorError> {
        let mut session = self.connect().await?;
        for table in tables {
            let name = table.table_name();
            let current =
                catalog::find_table(&mut session, &self.scope, &self.charsets, &name).await?;
            if current
                .is_none_or(|current| row_schema(&current.columns) != row_schema(&table.columns))
            {
                return Ok(false);
            }
        }
        Ok(true)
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
            let request = MysqlSnapshotRequest::replacing(table.table_name());
            progress.rows += 1;
            self.position.copy = Some(progress.clone());
            output.push_at(
                truncate_message(&request, &progress, &SnapshotEnds::default()),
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
            if let Some(view) =
                keyless::try_consistent_view(&self.config, tables, XaListing::Required).await?
            {
                return Ok(view);
            }
            sleep(RETRY_DELAY).await;
        }
        let message = format!(
            "cannot take a consistent snapshot of tables without a primary key on `{}` without \
             locking them: XA transactions are prepared (see `XA RECOVER`), or commits to those \
             tables never pause. Add a primary key, or wait for the retry",
            self.connect_options
        );
        Err(ConnectorError::new(ErrorKind::Unavailable, message))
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
            let request = MysqlSnapshotRequest::following((database, table), true);
            decoder.position_mut().queue_snapshot(request);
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
            while let Some(ready) = snapshot.pop_ready(|table, until| {
                decoder.has_reached(&until.file, until.offset) && !decoder.is_awaiting_schema(table)
            }) {
                self.record_chunk(&ready, snapshot.progress(), decoder);
                emit_chunk(ready, snapshot, decoder).await?;
            }
            if !snapshot.is_done() {
                let position = decoder.position();
                let is_current = snapshot.advance(&mut decoder.windows, &position).await?;
                for (table, reason) in snapshot.take_unreadable() {
                    decoder.diverge(&table, reason);
                }
                if !is_current {
                    self.reload_snapshot(state, decoder).await?;
                    continue;
                }
                // `advance` may have found that nothing is left.
                if !snapshot.is_done() {
                    return Ok(());
                }
            }
            decoder.position_mut().copy = None;
            mark_snapshot_end(snapshot.progress(), decoder);
            state.snapshot = None;
            let position = decoder.position();
            decoder.output.send(false).await?;
            decoder.output.send_position(position).await?;
        }
    }

    /// Counts the rows of a chunk that is about to be emitted, and describes its table after the
    /// last one.
    fn record_chunk(
        &self,
        ready: &ReadySnapshotChunk,
        progress: &MysqlSnapshotProgress,
        decoder: &mut BinlogDecoder,
    ) {
        let (name, rows) = (ready.table.definition.table_name(), ready.chunk.rows.len());
        let is_first = progress.table.as_ref() != Some(&name);
        let tracked = decoder.schemas.entry(&name);
        if is_first {
            tracked.rows_copied = 0;
        }
        tracked.rows_copied += rows as u64;
        if ready.is_last
            && let Some(id) = self.description_id(progress, &name, is_first && rows == 0)
        {
            decoder.describe_later(&name, &id);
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
            let Some(definition) = self.find_queued_table(&request, state, decoder).await? else {
                decoder.position_mut().again.remove(0);
                decoder.has_unsaved_request = true;
                continue;
            };
            let position = decoder.position_mut();
            position.copies = timestamp_after(position.copies);
            let progress = MysqlSnapshotProgress {
                began: format!("{}:{}:{}", position.file, position.at, position.copies),
                opened: self.opened_ms,
                keyless: true,
                only: Some(request.table_name()),
                automatic: request.automatic,
                replaces: request.replaces || request.is_needed(),
                ..MysqlSnapshotProgress::default()
            };
            state.started_ms = timestamp_after(0) as i64;
            (state.total_rows, state.total_tables) = (definition.rows, 1);
            if let Err(definition) = TableChunkReader::try_new(definition) {
                let started = Instant::now();
                if !self
                    .snapshot_ahead(&[*definition], &request, progress, state, decoder)
                    .await?
                {
                    // Leave most of the time for streaming, no matter how long the lock wait took.
                    state.next_snapshot_at =
                        Instant::now() + STREAMING_RETRY_DELAY.max(10 * started.elapsed());
                    decoder.position_mut().again.rotate_left(1);
                }
                continue;
            }
            if request.replaces {
                decoder.reset(&request.table_name(), RESET_REASON);
            }
            self.report_snapshot_start(&request.table_name(), state, decoder);
            let position = decoder.position_mut();
            position.again.remove(0);
            position.copy = Some(progress.clone());
            let position = decoder.position();
            if request.replaces {
                let message = truncate_message(&request, &progress, &decoder.output.snapshot_ends);
                decoder.output.push_at(message, position, true);
            } else {
                decoder.output.send(false).await?;
                decoder.output.send_position(position).await?;
            }
            state.snapshot = Some(self.resume_snapshot(progress, decoder).await?);
            return Ok(());
        }
        Ok(())
    }

    /// Returns a queued table's definition. If the table is gone, the binlog will show why. If it
    /// is hidden from the account or damaged, it diverges.
    async fn find_queued_table(
        &self,
        request: &MysqlSnapshotRequest,
        state: &mut BinlogTaskState,
        decoder: &mut BinlogDecoder,
    ) -> Result<Option<MysqlCatalogTable>, ConnectorError> {
        const ACCESS_DENIED: [u16; 2] = [1044, 1142];
        let (name, session) = (request.table_name(), self.catalog_session(state).await?);
        if let Some(table) =
            catalog::find_table(session, &self.scope, &self.charsets, &name).await?
        {
            self.scope.check_key(&name.0, &name.1, &table.columns)?;
            decoder.schemas.record_catalog_table(&table);
            if let Some(reason) = find_damage(session, &table).await? {
                decoder.diverge(&name, reason);
                return Ok(None);
            }
            return Ok(Some(table));
        }
        let (database, table) = (quote_identifier(&name.0), quote_identifier(&name.1));
        let result = session
            .run(&format!("SHOW COLUMNS FROM {database}.{table}"))
            .await;
        let code = result.err().and_then(|error| error.code());
        if code.is_some_and(|code| ACCESS_DENIED.contains(&code)) {
            let reason = "it needs a snapshot, but the account lacks the SELECT privilege on it";
            decoder.diverge(&name, reason.to_owned());
        }
        Ok(None)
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
        state: &mut BinlogTaskState,
        decoder: &mut BinlogDecoder,
    ) -> Result<bool, BinlogTaskExit> {
        let Some((session, coordinates)) = self.try_view_ahead(tables, request, decoder).await?
        else {
            return Ok(false);
        };
        let name = request.table_name();
        // Only a newly captured table has no rows at the sinks, unless it diverged while it waited.
        let has_diverged = decoder.position_mut().has_diverged(&name.0, &name.1);
        let truncates = request.replaces || request.automatic || has_diverged;
        if truncates {
            decoder.reset(&name, RESET_REASON);
        }
        // After an interruption, they have some rows of this pass.
        let retry = MysqlSnapshotRequest::following(name.clone(), true);
        decoder.position_mut().queue_snapshot(retry);
        self.report_snapshot_start(&name, state, decoder);
        progress.keyless = false;
        let mut base = MysqlCdcPosition {
            copy: Some(progress.clone()),
            ..decoder.position()
        };
        if truncates {
            let message = truncate_message(request, &progress, &decoder.output.snapshot_ends);
            decoder.output.push_at(message, base.clone(), true);
        }
        let output = &mut decoder.output;
        let counts = keyless::emit_tables(&self.config, session, tables, output, &mut base).await?;
        let Some(rows) = counts.first().copied() else {
            return Ok(false);
        };
        decoder.position_mut().again.remove(0);
        decoder.schemas.entry(&name).rows_copied = rows;
        if let Some(id) = self.description_id(&progress, &name, rows == 0) {
            decoder.describe_later(&name, &id);
        }
        decoder.skip_table_until(MysqlSnapshotWatermark {
            database: name.0,
            table: name.1,
            file: coordinates.file,
            at: coordinates.offset,
            prepared: Vec::new(),
        });
        if mark_snapshot_end(&progress, decoder) {
            decoder.output.send(false).await?;
        }
        let position = decoder.position();
        decoder.output.send_position(position).await?;
        Ok(true)
    }

    /// Opens a consistent view for [`snapshot_ahead`](Self::snapshot_ahead), if that is possible
    /// right now.
    async fn try_view_ahead(
        &self,
        tables: &[MysqlCatalogTable],
        request: &MysqlSnapshotRequest,
        decoder: &mut BinlogDecoder,
    ) -> Result<Option<(MysqlSession, BinlogCoordinates)>, ConnectorError> {
        let name = request.table_name();
        if !decoder.prepared().is_empty() || decoder.is_awaiting_schema(&name) {
            return Ok(None);
        }
        if let Err(error) = tables.iter().try_for_each(keyless::check_engine) {
            if request.is_needed() {
                decoder.diverge(&name, error.to_string());
            }
            decoder.warning = Some(error.report());
            return Ok(None);
        }
        let listing = XaListing::for_snapshot(request.automatic);
        let Some(view) = keyless::try_consistent_view(&self.config, tables, listing).await? else {
            tracing::info!(
                table = request.table,
                "cannot take a consistent snapshot of a table without a primary key right now; will retry"
            );
            return Ok(None);
        };
        Ok(self.are_unchanged(tables).await?.then_some(view))
    }
}

/// Returns why the server cannot read a table, before its copies are truncated for a snapshot.
async fn find_damage(
    session: &mut MysqlSession,
    table: &MysqlCatalogTable,
) -> Result<Option<String>, ConnectorError> {
    session
        .run("SET @lock_wait = @@lock_wait_timeout, lock_wait_timeout = 1")
        .await?;
    let probe = format!("SELECT 1 FROM {} LIMIT 1", table.quoted_name());
    let result = session.run(&probe).await;
    session.run("SET lock_wait_timeout = @lock_wait").await?;
    // The snapshot itself deals with any other error.
    Ok(result.err().and_then(|error| describe_damage(error).ok()))
}

/// Builds the truncate message that precedes a table's full contents.
fn truncate_message(
    request: &MysqlSnapshotRequest,
    progress: &MysqlSnapshotProgress,
    snapshot_ends: &SnapshotEnds,
) -> Message {
    let name = request.table_name();
    let event = if request.automatic {
        TableEvent::truncate_before_snapshot()
    } else {
        TableEvent::truncate_for_reread()
    };
    let id = format!("{}:{}", progress.began, qualified_name(&name));
    table_event_message(id, &name, snapshot_ends.promise(event))
}

/// Marks the end of a queued snapshot, unless the table is queued again: the truncate of that
/// snapshot may have been sent already. Returns whether it has added a message.
fn mark_snapshot_end(progress: &MysqlSnapshotProgress, decoder: &mut BinlogDecoder) -> bool {
    let Some(name) = &progress.only else {
        return false;
    };
    let position = decoder.position();
    let is_queued = position.again.iter().any(|it| it.is_for(&name.0, &name.1));
    if is_queued || !decoder.output.snapshot_ends.are_marked() {
        return false;
    }

    let id = format!("{}:end:{}", progress.began, qualified_name(name));
    let message = table_event_message(id, name, TableEvent::SnapshotEnd);
    decoder.output.push_at(message, position, true);
    true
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
    // Rows are not delivered until a position follows them, and the binlog may stay idle.
    let last_emitted = chunk.rows.iter().rposition(|(message, _)| {
        decoder.windows.action_for(number, message.key.as_ref()) != SnapshotRowAction::Skip
    });
    let mut has_emitted = false;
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
        let attach_position = index % ROWS_PER_POSITION == 0 || Some(index) == last_emitted;
        if has_emitted && !attach_position {
            decoder.output.push_next_row(message, snapshot.progress());
        } else {
            let position = MysqlCdcPosition {
                copy: Some(snapshot.progress().clone()),
                ..base.clone()
            };
            decoder.output.push_at(message, position, attach_position);
        }
        has_emitted = true;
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
