//! Decodes the replication stream into messages.

mod deferrable;
mod incremental;

use std::{collections::HashMap, sync::Arc, time::Duration};

use hermod_sdk::{ConnectorError, Message, Operation, TableEvent, Text};
use tokio::{
    sync::mpsc::error::TryRecvError,
    time::{Instant, sleep_until},
};

use super::receiver::{BackendFrameIter, FrameChunkResult, stream_ended};
use crate::source::{
    catalog::PgCatalog,
    client::{code_page::CodePage, error::PgErrorResponse},
    codec::{
        encoder::{
            FetchedValues, RowChangeContext, RowMessageEncoder, changes_key, key_values,
            omitted_columns, table_event_message,
        },
        pgoutput::{
            BeginBody, CommitBody, OldTuple, PgoutputEvent, RelationBody, ReplicationMessage,
            TruncateBody, TupleData, parse_event, parse_replication_message,
        },
        relation::PgTableSchema,
    },
    error::{gap, parse_error, with_drop_slot_hint},
    output::{CdcStopReason, PgCdcOutput},
    position::{PgCdcOffset, lsn::Lsn},
    queue::ByteQueueReceiver,
    snapshot::{
        incremental::PgChunkReaderHandle,
        window::{PgWatermarkTracker, WatermarkEvent},
    },
};
use deferrable::AssignedKeys;

/// In large transactions, one in this many messages carries a position, so that a restart does not
/// replay the whole transaction.
const POSITION_INTERVAL: u64 = 10_000;
/// Microseconds from the Unix epoch to the PostgreSQL epoch (2000-01-01).
const EPOCH_US: i64 = 946_684_800_000_000;

/// SQLSTATE `undefined_object`.
const UNDEFINED_OBJECT: &str = "42704";

/// The transaction being decoded.
struct DecodedTransaction {
    commit: Lsn,
    /// The commit LSN as text, which prefixes message IDs.
    id_prefix: String,
    time_ms: i64,
    id: u32,
    /// Number of messages so far.
    message_count: u64,
    /// Number of messages that were already stored before a restart.
    skip_count: u64,
    assigned_keys: AssignedKeys,
}

/// Turns frames into messages.
pub(crate) struct PgoutputDecoder {
    catalog: PgCatalog,
    output: PgCdcOutput,
    encoder: RowMessageEncoder,
    tables: HashMap<u32, Arc<PgTableSchema>>,
    transaction: Option<DecodedTransaction>,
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
    /// Set if the stream is not in UTF-8.
    pub(crate) code_page: Option<CodePage>,
}

impl PgoutputDecoder {
    pub(crate) fn new(
        catalog: PgCatalog,
        output: PgCdcOutput,
        idle_interval: Duration,
        chunk_reader: PgChunkReaderHandle,
    ) -> Self {
        let (position, last_idle_offset) = (output.base(), output.base().offset());
        Self {
            resume_from: (position.done > 0).then_some((position.lsn, position.done)),
            catalog,
            output,
            encoder: RowMessageEncoder::default(),
            tables: HashMap::new(),
            transaction: None,
            idle_lsn: None,
            idle_interval,
            idle_deadline: Instant::now() + idle_interval,
            last_idle_offset,
            watermarks: PgWatermarkTracker::new(chunk_reader.run_id.clone()),
            chunk_reader,
            code_page: None,
        }
    }

    /// Decodes until the stream ends or the output is closed.
    pub(crate) async fn run(mut self, mut frames: ByteQueueReceiver<FrameChunkResult>) {
        if let Err(CdcStopReason::Error(error)) = self.decode(&mut frames).await {
            // Messages decoded before the error are valid, so send them first.
            let in_transaction = self.transaction.is_some();
            let error = with_drop_slot_hint(error, &self.output.base().slot.slot);
            if self.output.send(in_transaction).await.is_ok() {
                self.output.fail(error).await;
            }
        }
    }

    async fn decode(
        &mut self,
        frames: &mut ByteQueueReceiver<FrameChunkResult>,
    ) -> Result<(), CdcStopReason> {
        self.request_next_chunk(false);
        loop {
            if let Ok(tables) = self.chunk_reader.commands.try_recv() {
                self.accept_snapshot_request(tables).await?;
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
                        Some(tables) = self.chunk_reader.commands.recv() => {
                            self.accept_snapshot_request(tables).await?;
                            continue;
                        }
                    }
                }
            };
            for (tag, body) in BackendFrameIter(&chunk) {
                match tag {
                    b'd' => self.handle_frame(body).await?,
                    b'E' => return Err(stream_error(&PgErrorResponse::parse(body)).into()),
                    b'N' if skips_publication(body) => {
                        return Err(publication_too_new(&PgErrorResponse::parse(body)).into());
                    }
                    b'N' | b'S' => {}
                    _ => return Err(stream_ended().into()),
                }
            }
        }
    }

    /// Emits an idle position, so that the server can release WAL that holds only changes to other
    /// tables.
    async fn emit_idle_position(&mut self) -> Result<(), CdcStopReason> {
        if let Some(end) = self.idle_lsn.take() {
            self.output
                .send_position(PgCdcOffset::Stream(end, 0))
                .await?;
            self.idle_deadline = Instant::now() + self.idle_interval;
        }
        Ok(())
    }

    async fn handle_frame(&mut self, body: &[u8]) -> Result<(), CdcStopReason> {
        match parse_replication_message(body).map_err(parse_error)? {
            ReplicationMessage::Keepalive { end, .. } => {
                // A keepalive inside a transaction does not indicate that transaction's progress.
                if self.transaction.is_none() && self.resume_from.is_none() {
                    self.mark_idle(end);
                }
            }
            ReplicationMessage::XLogData(change) => {
                // A truncated message is reported by the parser below.
                let decoded = self.code_page.and_then(|page| page.decode_change(change));
                let event =
                    parse_event(decoded.as_deref().unwrap_or(change)).map_err(parse_error)?;
                if !self.try_fast_path(event)? {
                    self.handle_with_lookups(event).await?;
                }
                if self.output.is_full() {
                    self.output.send(self.transaction.is_some()).await?;
                }
            }
        }
        Ok(())
    }

    /// Records that no transaction is in progress at `end`.
    fn mark_idle(&mut self, end: Lsn) {
        self.last_idle_offset = self.last_idle_offset.max(PgCdcOffset::Stream(end, 0));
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
            message_count: 0,
            skip_count,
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
        let last = PgCdcOffset::Stream(transaction.commit, transaction.message_count);
        // Use the commit's end LSN: resuming from its start would replay the transaction.
        let end = PgCdcOffset::Stream(commit.end, 0);
        self.last_idle_offset = end;
        if transaction.message_count == 0 || !self.output.try_mark_boundary(last, end) {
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
        let offset = PgCdcOffset::Stream(transaction.commit, transaction.message_count);
        self.output.push(message, offset);
        if transaction.message_count.is_multiple_of(POSITION_INTERVAL) {
            self.output.try_mark_boundary(offset, offset);
        }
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
        if self.count_message()? {
            let table = self.table(relation)?;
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
            let (key, id) = (key_values(&table, new), transaction.id);
            // If the row has since changed or been deleted, later events in the stream correct it.
            fetched = self.catalog.fetch_row(&table, &key, &columns, id).await?;
        }
        self.release_key(relation, old).await?;
        self.emit_row(relation, Operation::Create, new, Some(old), &fetched)?;
        Ok(())
    }

    fn truncate(&mut self, truncate: TruncateBody<'_>) -> Result<(), ConnectorError> {
        for relation in truncate.relations() {
            if !self.count_message()? {
                continue;
            }
            let table = self.table(relation)?;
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

    /// Handles a `Relation` message, which precedes the first row with the new schema.
    async fn handle_relation(&mut self, relation: RelationBody<'_>) -> Result<(), CdcStopReason> {
        let table = Arc::new(self.catalog.table(&relation).await?);
        let previous = self.tables.insert(relation.id, Arc::clone(&table));
        if let Some(previous) = previous
            && previous.row_schema != table.row_schema
        {
            self.watermarks.invalidate(table.id);
            let Some(transaction) = &self.transaction else {
                return Err(out_of_order().into());
            };
            // The event is not counted. After a restart the previous schema is unknown, so counting
            // it would change the numbering.
            if transaction.message_count >= transaction.skip_count {
                let id = format!(
                    "{}:{}/{}",
                    transaction.id_prefix, transaction.message_count, table.id
                );
                self.push_event(
                    &table,
                    id.into(),
                    TableEvent::schema_change(&table.row_schema),
                );
            }
        }
        Ok(())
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

/// Converts the error that ended the stream into an actionable one.
fn stream_error(response: &PgErrorResponse) -> ConnectorError {
    // The server decodes WAL with a historic catalog, in which a publication created later does not
    // exist.
    if response.code == UNDEFINED_OBJECT {
        return publication_too_new(response);
    }
    crate::source::client::error::PgWireError::Server(response.clone()).into()
}

/// I6: returns whether a notice reports changes skipped because the publication did not exist yet.
/// PostgreSQL 18 only warns about this. The notice is identified by the routine that raises it,
/// since its text may be translated.
fn skips_publication(notice: &[u8]) -> bool {
    let mut fields = notice.split(|byte| *byte == 0);
    fields.any(|field| field == b"RLoadPublications")
}

fn publication_too_new(response: &PgErrorResponse) -> ConnectorError {
    gap(format!(
        "the publication was created after the changes that the replication slot holds, so they \
         cannot be decoded ({response}); if another consumer uses this slot, choose another \
         `slot_name`"
    ))
}
