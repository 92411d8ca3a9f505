//! Decodes the replication stream into messages.

mod deferrable;
mod generated;
mod incremental;
mod long_change;
mod overlap;
mod schema;

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use hermod_sdk::{ConnectorError, Message, Operation, TableEvent, Text};
use tokio::{
    sync::mpsc::error::TryRecvError,
    time::{Instant, sleep_until},
};

use super::history_check::is_row_change;
use super::receiver::{BackendFrameIter, FrameChunkResult, stream_ended};
use crate::source::{
    catalog::{PgCatalog, visibility::InvisibleXids},
    client::{code_page::CodePage, connection::StreamChunk, error::PgErrorResponse},
    codec::{
        encoder::{
            FetchedValues, RowChangeContext, RowMessageEncoder, changes_key, key_values,
            omitted_columns, table_event_message,
        },
        pgoutput::{
            BeginBody, CommitBody, OldTuple, PgoutputEvent, ReplicationMessage, TruncateBody,
            TupleData, parse_event, parse_replication_message,
        },
        relation::{PgTableSchema, StreamedRelation},
    },
    error::{gap, parse_error, publication_too_new, stream_error, while_streaming},
    output::{CdcStopReason, PgCdcOutput},
    position::{
        PgCdcOffset, PostgresResnapshotState, history::HistoryMark, lsn::Lsn,
        pending::PendingSnapshotTables,
    },
    queue::ByteQueueReceiver,
    schema::SchemaTracker,
    snapshot::{
        incremental::{ChunkAttempt, PgChunkReaderHandle},
        repair::RowRepair,
        window::{PgWatermarkTracker, WatermarkEvent},
    },
};
use deferrable::AssignedKeys;
use generated::{ComputedTable, RowChange};

/// In large transactions, one in this many messages carries a position, so that a restart does not
/// replay the whole transaction.
const POSITION_INTERVAL: u64 = 10_000;
/// Microseconds from the Unix epoch to the PostgreSQL epoch (2000-01-01).
const EPOCH_US: i64 = 946_684_800_000_000;

/// The transaction being decoded.
struct DecodedTransaction {
    commit: Lsn,
    /// The commit LSN as text, which prefixes message IDs.
    id_prefix: String,
    time_ms: i64,
    id: u32,
    mark: HistoryMark,
    /// Number of messages so far.
    message_count: u64,
    /// Number of messages that were already stored before a restart.
    skip_count: u64,
    /// Whether the output has received any of its messages.
    has_output: bool,
    assigned_keys: AssignedKeys,
}

/// Turns frames into messages.
pub(crate) struct PgoutputDecoder {
    catalog: PgCatalog,
    output: PgCdcOutput,
    encoder: RowMessageEncoder,
    tables: HashMap<u32, Arc<PgTableSchema>>,
    /// The stream's last description of each table.
    relations: HashMap<u32, StreamedRelation>,
    /// The tables with generated columns that the stream omits.
    computed: HashMap<u32, ComputedTable>,
    transaction: Option<DecodedTransaction>,
    last_change: HistoryMark,
    /// Commit LSN and stored message count of a partially stored transaction, until the server
    /// resends it.
    resume_from: Option<(Lsn, u64)>,
    /// An LSN with no transaction in progress that has not been emitted yet.
    idle_lsn: Option<Lsn>,
    idle_interval: Duration,
    /// When to emit it.
    idle_deadline: Instant,
    /// The last offset with no transaction in progress, whether emitted or not.
    last_idle_offset: PgCdcOffset,
    watermarks: PgWatermarkTracker,
    chunk_reader: PgChunkReaderHandle,
    /// Tables whose incremental snapshot is queued or running.
    unfinished: PendingSnapshotTables,
    /// The repair being read, and its progress. It is not part of the position.
    repair: Option<(Arc<RowRepair>, PostgresResnapshotState)>,
    /// The keyless table that was read in the open window, and the transactions that the read missed.
    keyless_read: Option<(u32, InvisibleXids)>,
    schemas: SchemaTracker,
    /// The name and row schema that each table's last messages had; see [`schema::announcement`].
    announced: HashMap<u32, u64>,
    /// Published tables that were renamed to a name that is not captured.
    departed: HashSet<u32>,
    /// The partitioned table that the previous `Relation` message described.
    described_root: Option<u32>,
    /// The LSN of the last barrier, after which the catalog must be read.
    barrier: Option<Lsn>,
    /// Whether to reopen the source after the current transaction.
    must_reopen: bool,
    /// Whether `snapshot` is `when_needed`.
    pub(crate) resyncs: bool,
    /// Set if the stream is not in UTF-8.
    pub(crate) code_page: Option<CodePage>,
}

impl PgoutputDecoder {
    pub(crate) fn new(
        catalog: PgCatalog,
        output: PgCdcOutput,
        idle_interval: Duration,
        chunk_reader: PgChunkReaderHandle,
        schemas: SchemaTracker,
    ) -> Self {
        let (position, last_idle_offset) = (output.base(), output.base().offset());
        Self {
            resume_from: (position.done > 0).then_some((position.lsn, position.done)),
            unfinished: position.unfinished(),
            last_change: position.history().unwrap_or_default(),
            repair: None,
            keyless_read: None,
            schemas,
            announced: HashMap::new(),
            departed: HashSet::new(),
            described_root: None,
            barrier: None,
            must_reopen: false,
            catalog,
            output,
            encoder: RowMessageEncoder::default(),
            tables: HashMap::new(),
            relations: HashMap::new(),
            computed: HashMap::new(),
            transaction: None,
            idle_lsn: None,
            idle_interval,
            idle_deadline: Instant::now() + idle_interval,
            last_idle_offset,
            watermarks: PgWatermarkTracker::new(chunk_reader.run_id.clone()),
            chunk_reader,
            resyncs: false,
            code_page: None,
        }
    }

    /// Decodes until the stream ends or the output is closed.
    pub(crate) async fn run(mut self, mut frames: ByteQueueReceiver<FrameChunkResult>) {
        if let Err(CdcStopReason::Error(error)) = self.decode(&mut frames).await {
            // Messages decoded before the error are valid, so send them first.
            let in_transaction = self.transaction.is_some();
            let error = while_streaming(error, self.resyncs);
            if self.output.send(in_transaction).await.is_ok() {
                self.output.fail(error).await;
            }
        }
    }

    async fn decode(
        &mut self,
        frames: &mut ByteQueueReceiver<FrameChunkResult>,
    ) -> Result<(), CdcStopReason> {
        self.request_next_chunk(ChunkAttempt::First);
        loop {
            if let Ok(tables) = self.chunk_reader.commands.try_recv() {
                self.accept_snapshot_request(tables).await?;
            }
            let is_reader_idle = self.repair.is_none() && self.output.base().again.is_empty();
            if is_reader_idle && let Ok(repair) = self.chunk_reader.repairs.try_recv() {
                self.start_repair(repair);
                continue;
            }
            let chunk = match frames.try_recv() {
                Ok(chunk) => chunk?,
                Err(TryRecvError::Disconnected) => return Err(stream_ended().into()),
                Err(TryRecvError::Empty) => {
                    self.output.send(self.transaction.is_some()).await?;
                    tokio::select! {
                        chunk = frames.recv() => chunk.ok_or_else(stream_ended)??,
                        () = sleep_until(self.idle_deadline), if self.idle_lsn.is_some() => {
                            self.emit_idle_position().await?;
                            continue;
                        }
                        Some(repair) = self.chunk_reader.repairs.recv(), if is_reader_idle => {
                            self.start_repair(repair);
                            continue;
                        }
                        Some(tables) = self.chunk_reader.commands.recv() => {
                            self.accept_snapshot_request(tables).await?;
                            continue;
                        }
                    }
                }
            };
            match chunk {
                StreamChunk::Frames(chunk) => self.handle_frames(&chunk).await?,
                StreamChunk::LongFrame { body_bytes } => {
                    Box::pin(self.handle_long_frame(frames, body_bytes)).await?;
                }
                StreamChunk::LongFramePart(_) => return Err(stream_ended().into()),
            }
        }
    }

    async fn handle_frames(&mut self, frames: &[u8]) -> Result<(), CdcStopReason> {
        let mut later = BackendFrameIter(frames);
        while let Some((tag, body)) = later.next() {
            match tag {
                b'd' => self.handle_frame(body, later.0).await?,
                b'E' => return Err(stream_error(&PgErrorResponse::parse(body)).into()),
                b'N' if skips_publication(body) => {
                    return Err(publication_too_new(&PgErrorResponse::parse(body)).into());
                }
                b'N' | b'S' => {}
                _ => return Err(stream_ended().into()),
            }
        }
        Ok(())
    }

    /// Emits an idle position, so that the server can release WAL that holds only changes to other
    /// tables.
    async fn emit_idle_position(&mut self) -> Result<(), CdcStopReason> {
        if let Some(end) = self.idle_lsn.take() {
            self.forget_overlap(end);
            let offset = self.offset(end, 0);
            self.output.send_position(offset).await?;
            self.idle_deadline = Instant::now() + self.idle_interval;
        }
        Ok(())
    }

    /// Handles a frame. `later` holds the rest of its chunk.
    async fn handle_frame(&mut self, body: &[u8], later: &[u8]) -> Result<(), CdcStopReason> {
        match parse_replication_message(body).map_err(parse_error)? {
            ReplicationMessage::Keepalive { end, .. } => {
                // A keepalive inside a transaction does not indicate that transaction's progress.
                if self.transaction.is_none() && self.resume_from.is_none() {
                    self.mark_idle(end);
                }
            }
            ReplicationMessage::XLogData(change) => {
                if let Some(transaction) = &self.transaction
                    && is_row_change(change)
                {
                    self.last_change = transaction.mark;
                }

                // A truncated message is reported by the parser below.
                let decoded = self.code_page.and_then(|page| page.decode_change(change));
                let event =
                    parse_event(decoded.as_deref().unwrap_or(change)).map_err(parse_error)?;
                if !self.computed.is_empty()
                    && let Some(change) = RowChange::of(event)
                    && self.computed.contains_key(&change.relation)
                {
                    self.handle_computed(change, later).await?;
                } else if !self.try_fast_path(event)? {
                    self.handle_with_lookups(event).await?;
                }
                if self.must_reopen && self.transaction.is_none() {
                    return self.reopen().await;
                }
                if self.output.is_full() {
                    self.output.send(self.transaction.is_some()).await?;
                }
            }
        }
        Ok(())
    }

    #[inline]
    fn offset(&self, lsn: Lsn, done: u64) -> PgCdcOffset {
        PgCdcOffset::Stream(lsn, done, self.last_change)
    }

    /// Records that no transaction is in progress at `end`.
    fn mark_idle(&mut self, end: Lsn) {
        self.last_idle_offset = self.last_idle_offset.max(self.offset(end, 0));
        if end > self.output.base().lsn {
            self.idle_lsn = Some(end);
        }
    }

    /// Handles events that need no catalog query. Returns false for all others.
    #[inline]
    fn try_fast_path(&mut self, event: PgoutputEvent<'_>) -> Result<bool, ConnectorError> {
        match event {
            PgoutputEvent::Insert { relation, new } => {
                self.emit_row(
                    relation,
                    Operation::Create,
                    new,
                    None,
                    &FetchedValues::new(),
                )?;
            }
            PgoutputEvent::Update { relation, old, new } => {
                if old.is_some() {
                    let table = self.table(relation)?;
                    if changes_key(&table, new, old) {
                        return Ok(false);
                    }
                }
                self.emit_row(relation, Operation::Update, new, old, &FetchedValues::new())?;
            }
            PgoutputEvent::Delete { relation, old } => {
                if self.table(relation)?.has_deferrable_key {
                    return Ok(false);
                }
                self.emit_delete(relation, old)?;
            }
            PgoutputEvent::Begin(begin) => self.begin(begin)?,
            PgoutputEvent::Commit(commit) => self.commit(commit)?,
            PgoutputEvent::Other => {}
            PgoutputEvent::Relation(_) | PgoutputEvent::Truncate(_) | PgoutputEvent::Message(_) => {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn handle_with_lookups(&mut self, event: PgoutputEvent<'_>) -> Result<(), CdcStopReason> {
        match event {
            PgoutputEvent::Relation(relation) => self.handle_relation(relation).await?,
            PgoutputEvent::Truncate(truncate) => self.truncate(truncate)?,
            PgoutputEvent::Update {
                relation,
                old: Some(old),
                new,
            } => self.handle_key_change(relation, old, new).await?,
            PgoutputEvent::Delete { relation, old } => self.release_key(relation, old).await?,
            PgoutputEvent::Message(logical_message) => {
                if self.handle_catalog_message(logical_message.content).await? {
                    return Ok(());
                }
                match self.watermarks.handle_message(logical_message) {
                    Some(WatermarkEvent::Opened) => self.open_window().await?,
                    Some(WatermarkEvent::Closed(window)) => self.close_window(window).await?,
                    None => {}
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn begin(&mut self, begin: BeginBody) -> Result<(), ConnectorError> {
        let skip_count = match self.resume_from.take() {
            Some((lsn, stored_count)) if lsn == begin.commit => stored_count,
            // Continuing would skip the rest of that transaction.
            Some((lsn, _)) => {
                return Err(gap(format!(
                    "the transaction at `{lsn}` is only partially stored, and PostgreSQL did not resend it"
                )));
            }
            None => 0,
        };
        self.transaction = Some(DecodedTransaction {
            commit: begin.commit,
            id_prefix: begin.commit.to_string(),
            time_ms: (begin.time.saturating_add(EPOCH_US)).div_euclid(1000),
            id: begin.transaction,
            mark: self
                .last_change
                .of_transaction(begin.commit, begin.transaction, begin.time),
            message_count: 0,
            skip_count,
            has_output: false,
            assigned_keys: AssignedKeys::default(),
        });
        self.idle_lsn = None;
        Ok(())
    }

    fn commit(&mut self, commit: CommitBody) -> Result<(), ConnectorError> {
        let Some(transaction) = self.transaction.take() else {
            return Err(out_of_order());
        };
        self.watermarks.commit(transaction.id);
        // Use the commit's end LSN: resuming from its start would replay the transaction.
        let end = self.offset(commit.end, 0);
        self.last_idle_offset = end;
        if transaction.has_output {
            // The transaction's last message was held back for this.
            self.output.mark_boundary(end);
        } else {
            self.mark_idle(commit.end);
        }
        Ok(())
    }

    fn table(&self, relation: u32) -> Result<Arc<PgTableSchema>, ConnectorError> {
        // I6: a change to an unknown table must not be skipped.
        self.tables.get(&relation).cloned().ok_or_else(out_of_order)
    }

    /// Counts a message. Returns false if it is already stored.
    #[inline]
    fn count_message(&mut self) -> Result<bool, ConnectorError> {
        let transaction = self.transaction.as_mut().ok_or_else(out_of_order)?;
        transaction.message_count += 1;
        Ok(transaction.message_count > transaction.skip_count)
    }

    #[inline]
    fn push(&mut self, table: &PgTableSchema, message: Message) {
        let Some(transaction) = &self.transaction else {
            return;
        };
        self.watermarks.touch(table.id, &message);
        let offset = self.offset(transaction.commit, transaction.message_count);
        let is_boundary = transaction.message_count.is_multiple_of(POSITION_INTERVAL);
        self.push_at(message, offset);
        if is_boundary {
            self.output.try_mark_boundary(offset, offset);
        }
    }

    #[inline]
    fn push_at(&mut self, message: Message, offset: PgCdcOffset) {
        if let Some(transaction) = &mut self.transaction {
            transaction.has_output = true;
        }
        self.output.push(message, offset);
    }

    /// Returns whether a table's changes in the current transaction are left out. Without a key,
    /// a change that a coming snapshot includes would duplicate its row, or not find it.
    #[inline]
    fn is_withheld(&self, table: &PgTableSchema) -> bool {
        let follows_read = || {
            let read = self.keyless_read.as_ref().zip(self.transaction.as_ref());
            read.is_some_and(|((id, invisible), it)| *id == table.id && invisible.contains(it.id))
        };
        table.is_ignored
            || table.key.is_empty() && self.unfinished.contains_key(&table.id) && !follows_read()
    }

    #[inline]
    fn emit_row(
        &mut self,
        relation: u32,
        operation: Operation,
        new: TupleData<'_>,
        old: Option<OldTuple<'_>>,
        fetched: &FetchedValues,
    ) -> Result<(), ConnectorError> {
        let (is_new, table) = (self.count_message()?, self.table(relation)?);
        if operation == Operation::Update {
            self.reload_if_row_was_missed(&table);
        }
        let is_new = is_new && !self.is_withheld(&table);
        let transaction = self.transaction.as_mut().ok_or_else(out_of_order)?;
        if operation == Operation::Create {
            transaction.assigned_keys.record(&table, new);
        }
        if is_new {
            let context = change_context(&table, transaction);
            let message = self
                .encoder
                .encode_row(context, operation, new, old, fetched);
            self.push(&table, message);
        }
        Ok(())
    }

    fn emit_delete(&mut self, relation: u32, old: OldTuple<'_>) -> Result<(), ConnectorError> {
        let table = self.table(relation)?;
        self.reload_if_row_was_missed(&table);
        if self.count_message()? && !self.is_withheld(&table) {
            let Some(transaction) = &self.transaction else {
                return Err(out_of_order());
            };
            let message = self
                .encoder
                .encode_delete(change_context(&table, transaction), old);
            self.push(&table, message);
        }
        Ok(())
    }

    /// Handles a key change as a delete followed by an insert. Values omitted from the new row are
    /// fetched, because no sink has them under the new key.
    async fn handle_key_change(
        &mut self,
        relation: u32,
        old: OldTuple<'_>,
        new: TupleData<'_>,
    ) -> Result<(), CdcStopReason> {
        let table = self.table(relation)?;
        let columns = omitted_columns(&table, new, Some(old));
        let mut fetched = FetchedValues::new();
        if let Some(transaction) = &self.transaction
            && !columns.is_empty()
        {
            let (key, id) = (key_values(&table, new, Some(old)), transaction.id);
            // If the row has since changed or been deleted, later events in the stream correct it.
            fetched = self.catalog.fetch_row(&table, &key, &columns, id).await?;
        }
        self.release_key(relation, old).await?;
        self.emit_row(relation, Operation::Create, new, Some(old), &fetched)?;
        Ok(())
    }

    fn truncate(&mut self, truncate: TruncateBody<'_>) -> Result<(), ConnectorError> {
        self.described_root = None;
        for relation in truncate.relations() {
            if let Some(known) = self.schemas.known.get_mut(&relation) {
                known.truncated_by = self.transaction.as_ref().map(|it| it.id);
            }
            let table = self.table(relation)?;
            if !self.count_message()? || table.is_ignored {
                continue;
            }
            let event = TableEvent::truncate(truncate.cascade, truncate.restart_identity);
            self.watermarks.invalidate(table.id);
            let Some(transaction) = &self.transaction else {
                return Err(out_of_order());
            };
            let id = self
                .encoder
                .id(&transaction.id_prefix, transaction.message_count);
            self.push_event(&table, id, event);
        }
        Ok(())
    }

    fn push_event(&mut self, table: &PgTableSchema, id: Text, event: TableEvent) {
        let Some(transaction) = &self.transaction else {
            return;
        };
        let mut message = table_event_message(table, id, event);
        message.event_time_ms = Some(transaction.time_ms);
        self.push(table, message);
    }
}

fn change_context<'a>(
    table: &'a PgTableSchema,
    transaction: &'a DecodedTransaction,
) -> RowChangeContext<'a> {
    RowChangeContext {
        table,
        id_prefix: &transaction.id_prefix,
        number: transaction.message_count,
        time_ms: Some(transaction.time_ms),
    }
}

fn out_of_order() -> ConnectorError {
    gap("PostgreSQL sent a change for an unknown table or outside a transaction")
}

/// I6: returns whether a notice reports changes skipped because the publication did not exist yet.
/// PostgreSQL 18 only warns about this. The notice is identified by the routine that raises it,
/// since its text may be translated.
fn skips_publication(notice: &[u8]) -> bool {
    let mut fields = notice.split(|byte| *byte == 0);
    fields.any(|field| field == b"RLoadPublications")
}
