//! Merges incremental snapshot chunks into the change stream.

use std::sync::Arc;

use hermod_sdk::{ConnectorError, Operation, TableEvent, TableNoticeKind};
use tokio::time::Instant;

use super::{PgoutputDecoder, change_context, out_of_order};
use crate::source::{
    catalog::tables::PublishedProjection,
    codec::{
        copy_row::PgCopyRow, encoder::FetchedValues, pgoutput::OldTuple, relation::PgTableSchema,
    },
    output::CdcStopReason,
    position::{
        PgCdcOffset, PostgresCdcPosition, PostgresResnapshotState,
        pending::{self, PendingSnapshotTables},
    },
    snapshot::{
        incremental::{ChunkAttempt, PgChunkRequest, PgSnapshotChunk},
        keyless::KeylessReader,
        repair::RowRepair,
        window::{ChunkRowDisposition, PgChunkWindow},
    },
};

impl PgoutputDecoder {
    /// Emits the columns of a snapshot row that the stream has not superseded.
    fn emit_snapshot_row(
        &mut self,
        table: &PgTableSchema,
        copy_row: &PgCopyRow,
        window: Option<&PgChunkWindow>,
    ) -> Result<(), ConnectorError> {
        let Some(transaction) = &self.transaction else {
            return Err(out_of_order());
        };
        let mut context = change_context(table, transaction);
        // Tentatively take the next number. A skipped row must not consume one, because the last
        // number marks the end of the transaction.
        context.number += 1;
        // Snapshot rows have no event time.
        context.time_ms = None;
        let no_fetched_values = FetchedValues::new();
        let mut message = self.encoder.encode_row(
            context,
            Operation::Snapshot,
            copy_row.tuple(),
            None,
            &no_fetched_values,
        );
        let disposition = window.map_or(Some(ChunkRowDisposition::Whole), |window| {
            message.key.as_ref().map(|key| window.disposition(key))
        });
        match disposition {
            Some(ChunkRowDisposition::Whole) => {}
            Some(ChunkRowDisposition::Columns(columns)) => {
                let is_omitted =
                    |index| !table.key.contains(&index) && !columns.contains(&(index as u16));
                let partial = copy_row.without(is_omitted);
                message = self.encoder.encode_row(
                    context,
                    Operation::Update,
                    partial.tuple(),
                    None,
                    &no_fetched_values,
                );
            }
            Some(ChunkRowDisposition::Nothing) | None => return Ok(()),
        }
        let offset = PgCdcOffset::Stream(transaction.commit, context.number, self.last_change);
        self.count_message()?;
        self.push_at(message, offset);
        Ok(())
    }

    /// Accepts a snapshot request and emits a position that includes it. The caller relies on that
    /// position, and the stream may stay idle for a long time.
    pub(crate) async fn accept_snapshot_request(
        &mut self,
        mut tables: PendingSnapshotTables,
    ) -> Result<(), CdcStopReason> {
        self.output.accepted_requests += 1;
        while let Ok(more) = self.chunk_reader.commands.try_recv() {
            self.output.accepted_requests += 1;
            pending::add(&mut tables, &more);
        }
        self.enqueue_tables(&tables);
        if self.transaction.is_some() {
            // The next message carries the request, or else the idle position after the last one
            // does.
            self.idle_deadline = Instant::now();
            return Ok(());
        }
        self.output.send(false).await?;
        self.output.send_position(self.last_idle_offset).await?;
        self.idle_lsn = None;
        Ok(())
    }

    /// Adds tables to the incremental snapshot queue.
    fn enqueue_tables(&mut self, tables: &PendingSnapshotTables) {
        let mut base = self.output.base().clone();
        let mut pending = pending::decode(&base.waiting);
        for (table, replaces) in tables {
            let mut in_progress = base.again.iter();
            if !in_progress.any(|state| state.table == *table && state.replaces >= *replaces) {
                *pending.entry(*table).or_default() |= *replaces;
            }
        }
        base.waiting = pending::encode(&pending);
        self.update_queue(base);
    }

    /// Sets a position whose queue has changed, and starts the next chunk if none is being read.
    pub(super) fn update_queue(&mut self, base: PostgresCdcPosition) {
        let must_start = base.again.is_empty() && self.repair.is_none();
        self.set_queue(base);
        if must_start {
            self.request_next_chunk(ChunkAttempt::First);
        }
    }

    fn set_queue(&mut self, base: PostgresCdcPosition) {
        self.unfinished = base.unfinished();
        self.output.set_base(base);
    }

    /// Starts a repair while no chunk is being read.
    pub(super) fn start_repair(&mut self, repair: RowRepair) {
        self.accept_repair(repair);
        self.request_next_chunk(ChunkAttempt::First);
    }

    fn accept_repair(&mut self, repair: RowRepair) {
        let state = PostgresResnapshotState {
            table: repair.table.id,
            after: Vec::new(),
            replaces: false,
        };
        self.repair = Some((Arc::new(repair), state));
    }

    /// Requests the next chunk of a repair, or else of the current table.
    pub(crate) fn request_next_chunk(&mut self, attempt: ChunkAttempt) {
        self.keyless_read = None;
        if self.repair.is_none()
            && let Ok(repair) = self.chunk_reader.repairs.try_recv()
        {
            self.accept_repair(repair);
        }
        if self.repair.is_none() && self.output.base().again.is_empty() {
            let mut base = self.output.base().clone();
            let mut pending = pending::decode(&base.waiting);
            let Some((table, replaces)) = pending.pop_first() else {
                return;
            };
            base.again.push(PostgresResnapshotState {
                table,
                after: Vec::new(),
                replaces,
            });
            base.waiting = pending::encode(&pending);
            self.set_queue(base);
        }
        let (repair, state) = self.repair.clone().unzip();
        if let Some(state) = state.or_else(|| self.output.base().again.first().cloned()) {
            let (number, table) = (
                self.chunk_reader.next_number(),
                self.schemas.root_of(state.table),
            );
            self.watermarks.expect(number, table);
            let request = PgChunkRequest {
                number,
                state,
                table,
                repair,
                attempt,
            };
            // The reader task outlives this call: both tasks stop together.
            self.chunk_reader.requests.send(request).ok();
        }
    }

    /// I12: requests the chunk again if it has a schema that the targets have not been told about.
    fn postpone_if_early(&mut self, table: &PgTableSchema) -> bool {
        let is_early = self.schemas.outdated(table).is_some();
        if is_early {
            self.schemas.channel.request();
            self.request_next_chunk(ChunkAttempt::Early);
        }
        is_early
    }

    /// Emits a truncate event if the table is being replaced. Rows streamed from this point on are
    /// kept.
    pub(crate) async fn open_window(&mut self) -> Result<(), CdcStopReason> {
        let Some(projection) = self.chunk_reader.table().await else {
            return Ok(());
        };
        if self.postpone_if_early(&projection.table) || self.repair.is_some() {
            return Ok(());
        }
        self.refresh_if_renamed(projection.table.id).await?;
        if projection.table.key.is_empty() {
            return self.copy_keyless(projection).await;
        }
        let state = self.output.base().again.first();
        if state.is_some_and(|state| state.replaces && state.after.is_empty()) {
            self.truncate_target(&projection.table)?;
        }
        Ok(())
    }

    fn truncate_target(&mut self, table: &PgTableSchema) -> Result<(), ConnectorError> {
        let base = self.output.base();
        let is_requested = !pending::contains(&base.altered, table.id)
            && base.again.first().is_some_and(|state| state.replaces);
        // It may have been reported as diverged before a restart.
        let name = format!("{}.{}", table.schema, table.name).into();
        let statuses = &self.schemas.statuses;
        statuses.notify(
            name,
            TableNoticeKind::Reset,
            "the table is snapshotted again",
        );
        self.announced
            .insert(table.id, super::schema::announcement(table));
        let mut event = if is_requested {
            TableEvent::truncate_for_reread()
        } else {
            self.push_uncounted(table, None, TableEvent::schema_change(&table.row_schema));
            TableEvent::truncate_before_snapshot()
        };
        if !table.key.is_empty() {
            event = self.output.snapshot_ends.promise(event);
        }
        self.push_counted(table, event)
    }

    /// Marks the end of a snapshot that replaces a table, unless another one is waiting. The truncate
    /// of that one may have been sent already.
    fn mark_snapshot_end(&mut self, table: &PgTableSchema) -> Result<(), ConnectorError> {
        let base = self.output.base();
        let is_end = self.output.snapshot_ends.are_marked()
            && self.repair.is_none()
            && base.again.first().is_some_and(|state| state.replaces)
            && pending::decode(&base.waiting).get(&table.id) != Some(&true);
        if is_end {
            self.push_counted(table, TableEvent::SnapshotEnd)?;
        }
        Ok(())
    }

    fn push_counted(
        &mut self,
        table: &PgTableSchema,
        event: TableEvent,
    ) -> Result<(), ConnectorError> {
        self.count_message()?;
        let transaction = self.transaction.as_ref().ok_or_else(out_of_order)?;
        let id = self
            .encoder
            .id(&transaction.id_prefix, transaction.message_count);
        self.push_event(table, id, event);
        Ok(())
    }

    /// Replaces all rows of a table without a key, while the stream waits. Until the high watermark,
    /// only the changes that the read did not see are emitted.
    async fn copy_keyless(&mut self, projection: PublishedProjection) -> Result<(), CdcStopReason> {
        let table = Arc::clone(&projection.table);
        let mut reader = match KeylessReader::open(self.catalog.endpoint(), projection).await {
            Ok(reader) if self.watermarks.is_consistent(&reader.invisible) => reader,
            result => {
                let failure = result
                    .err()
                    .map(|error| ChunkAttempt::Failed(error.report()));
                self.request_next_chunk(failure.unwrap_or(ChunkAttempt::Early));
                return Ok(());
            }
        };
        let high_watermark = self.chunk_reader.high_watermark();
        self.catalog.query(&high_watermark).await?;
        let mut is_first = true;
        loop {
            let rows = match reader.next_rows().await {
                Ok(rows) => rows,
                // I13: the other tables keep streaming.
                Err(error) => {
                    self.request_next_chunk(ChunkAttempt::Failed(error.report()));
                    return Ok(());
                }
            };
            if is_first {
                self.truncate_target(&table)?;
            }
            let Some(rows) = rows else { break };
            self.schemas
                .statuses
                .count_rows(table.id, rows.len(), is_first);
            is_first = false;
            for row in rows {
                self.emit_snapshot_row(&table, &row, None)?;
                if self.output.is_full() {
                    self.output.send(true).await?;
                }
            }
        }
        self.keyless_read = Some((table.id, reader.invisible));
        Ok(())
    }

    /// Emits a delete for each key of a repair that neither the table nor the window has.
    fn emit_missing(
        &mut self,
        chunk: &PgSnapshotChunk,
        window: &PgChunkWindow,
    ) -> Result<(), ConnectorError> {
        if chunk.missing.is_empty() {
            return Ok(());
        }
        let mut table = PgTableSchema::clone(&chunk.table);
        for (index, encoding) in table.columns.iter_mut().enumerate() {
            encoding.is_identity = chunk.table.key.contains(&index);
        }
        for key in &chunk.missing {
            let transaction = self.transaction.as_ref().ok_or_else(out_of_order)?;
            let mut context = change_context(&table, transaction);
            context.number += 1;
            let offset = PgCdcOffset::Stream(transaction.commit, context.number, self.last_change);
            let message = self
                .encoder
                .encode_delete(context, OldTuple::Key(key.tuple()));
            let key = message.key.as_ref();
            if key.is_some_and(|key| window.disposition(key) == ChunkRowDisposition::Whole) {
                self.count_message()?;
                self.push_at(message, offset);
            }
        }
        Ok(())
    }

    /// Emits the chunk's rows at the current stream position, except those that the stream has
    /// superseded.
    pub(crate) async fn close_window(
        &mut self,
        window: PgChunkWindow,
    ) -> Result<(), CdcStopReason> {
        if let Some((_, invisible)) = self.keyless_read.take() {
            if window.is_consistent(&invisible) {
                return self.complete_chunk(Vec::new()).await;
            }
            self.request_next_chunk(ChunkAttempt::Early);
            return Ok(());
        }
        let Some(mut chunk) = self.chunk_reader.chunk().await else {
            // The table no longer exists.
            return self.complete_chunk(Vec::new()).await;
        };
        if self.postpone_if_early(&chunk.table) {
            return Ok(());
        }
        if !window.is_consistent(&chunk.invisible) {
            self.request_next_chunk(ChunkAttempt::Invalidated);
            return Ok(());
        }
        if self.repair.is_none() {
            let state = self.output.base().again.first();
            let is_first = state.is_some_and(|state| state.after.is_empty());
            self.schemas
                .statuses
                .count_rows(chunk.table.id, chunk.rows.len(), is_first);
        }
        self.emit_missing(&chunk, &window)?;
        // A target may regard a deleted key as equal to that of a row that has just been streamed,
        // like `ANNA` and `anna` in a `citext` column.
        if let Some((repair, _)) = self
            .repair
            .take_if(|_| !chunk.missing.is_empty() && window.has_changes())
        {
            self.start_repair(repair.without_deletes());
            return Ok(());
        }
        for copy_row in chunk.rows.drain(..) {
            self.emit_snapshot_row(&chunk.table, &copy_row, Some(&window))?;
            if self.output.is_full() {
                self.output.send(true).await?;
            }
        }
        if chunk.last_key.is_empty() {
            self.mark_snapshot_end(&chunk.table)?;
        }
        self.complete_chunk(chunk.last_key).await
    }

    /// Returns `false` if the last message belongs to an earlier transaction than the open one. It must
    /// then be sent with the base that it was decoded under.
    pub(super) fn may_await_commit(&self) -> bool {
        self.transaction
            .as_ref()
            .is_none_or(|transaction| transaction.has_output)
    }

    /// Records the progress after a chunk, whose last key is empty at the end of the table.
    async fn complete_chunk(
        &mut self,
        last_key: Vec<hermod_sdk::Text>,
    ) -> Result<(), CdcStopReason> {
        // Flush first: the chunk counts as complete only from its last row onward.
        self.output.send(self.may_await_commit()).await?;
        let mut base = self.output.base().clone();
        if let Some((repair, mut state)) = self.repair.take() {
            state.after = last_key;
            self.repair = (!state.after.is_empty()).then_some((repair, state));
        } else if let Some(state) = base.again.first_mut() {
            base.altered = pending::without(&base.altered, state.table);
            if !last_key.is_empty() {
                state.after = last_key;
            } else if let PostgresResnapshotState {
                table,
                replaces: true,
                ..
            } = base.again.remove(0)
            {
                base.diverged = pending::without(&base.diverged, table);
            }
            self.set_queue(base);
        }
        // There may be no row to carry the table's progress.
        self.idle_deadline = Instant::now();
        self.request_next_chunk(ChunkAttempt::First);
        Ok(())
    }
}
