//! Merges incremental snapshot chunks into the change stream.

use hermod_sdk::{ConnectorError, Operation, TableEvent};
use tokio::time::Instant;

use super::{PgoutputDecoder, change_context, out_of_order};
use crate::source::{
    codec::{copy_row::PgCopyRow, encoder::FetchedValues, relation::PgTableSchema},
    output::CdcStopReason,
    position::{
        PgCdcOffset, PostgresResnapshotState,
        pending::{self, PendingSnapshotTables},
    },
    snapshot::{
        incremental::PgChunkRequest,
        window::{ChunkRowDisposition, PgChunkWindow},
    },
};

impl PgoutputDecoder {
    /// Emits the columns of a snapshot row that the stream has not superseded.
    fn emit_snapshot_row(
        &mut self,
        table: &PgTableSchema,
        copy_row: &PgCopyRow,
        window: &PgChunkWindow,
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
        match message.key.as_ref().map(|key| window.disposition(key)) {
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
        let offset = PgCdcOffset::Stream(transaction.commit, context.number);
        self.count_message()?;
        self.output.push(message, offset);
        Ok(())
    }

    /// Accepts a snapshot request and emits a position that includes it. The caller relies on that
    /// position, and the stream may stay idle for a long time.
    pub(crate) async fn accept_snapshot_request(
        &mut self,
        mut tables: PendingSnapshotTables,
    ) -> Result<(), CdcStopReason> {
        while let Ok(more) = self.chunk_reader.commands.try_recv() {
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
        let is_idle = base.again.is_empty();
        self.output.set_base(base);
        if is_idle {
            self.request_next_chunk(false);
        }
    }

    /// Requests the next chunk of the current table. A chunk that was invalidated is retried with
    /// fewer rows.
    pub(crate) fn request_next_chunk(&mut self, is_retry: bool) {
        if self.output.base().again.is_empty() {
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
            self.output.set_base(base);
        }
        if let Some(state) = self.output.base().again.first() {
            let state = state.clone();
            let number = self.chunk_reader.next_number();
            self.watermarks.expect(number, state.table);
            let request = PgChunkRequest {
                number,
                state,
                is_retry,
            };
            // The reader task outlives this call: both tasks stop together.
            self.chunk_reader.requests.send(request).ok();
        }
    }

    /// Emits a truncate event if the table is being replaced. Rows streamed from this point on are
    /// kept.
    pub(crate) async fn open_window(&mut self) -> Result<(), CdcStopReason> {
        let table = self.chunk_reader.table().await;
        let state = self.output.base().again.first();
        let replaces = state.is_some_and(|state| state.replaces && state.after.is_empty());
        if let Some(table) = table.filter(|_| replaces)
            && self.count_message()?
        {
            let Some(transaction) = &self.transaction else {
                return Err(out_of_order().into());
            };
            let id = self
                .encoder
                .id(&transaction.id_prefix, transaction.message_count);
            self.push_event(&table, id, TableEvent::truncate(false, false));
        }
        Ok(())
    }

    /// Emits the chunk's rows at the current stream position, except those that the stream has
    /// superseded.
    pub(crate) async fn close_window(
        &mut self,
        window: PgChunkWindow,
    ) -> Result<(), CdcStopReason> {
        let mut base = self.output.base().clone();
        let chunk = self.chunk_reader.chunk().await;
        let (Some(mut chunk), Some(state)) = (chunk, base.again.first_mut()) else {
            // The table no longer exists.
            base.again = base.again.split_off(base.again.len().min(1));
            self.output.set_base(base);
            self.request_next_chunk(false);
            return Ok(());
        };
        if !window.is_consistent(&chunk.invisible) {
            self.request_next_chunk(true);
            return Ok(());
        }
        for copy_row in chunk.rows.drain(..) {
            self.emit_snapshot_row(&chunk.table, &copy_row, &window)?;
            if self.output.is_full() {
                self.output.send(true).await?;
            }
        }
        // Flush first: the chunk counts as complete only from its last row onward.
        self.output.send(true).await?;
        if chunk.last_key.is_empty() {
            base.again.remove(0);
        } else {
            state.after = chunk.last_key;
        }
        self.output.set_base(base);
        // There may be no row to carry the table's progress.
        self.idle_deadline = Instant::now();
        self.request_next_chunk(false);
        Ok(())
    }
}
