//! Incremental snapshots: rereads a table in chunks while changes keep streaming.
//!
//! Each chunk is read between two watermarks written to the WAL; see [`window`](super::window). No
//! signal table is required, and chunks are short, so that nothing is blocked for long.

use std::{sync::Arc, time::Duration};

use hermod_sdk::{BlockEncoding, ConnectorError, ErrorKind, Text};
use tokio::{
    sync::{
        mpsc::{Receiver, UnboundedReceiver, UnboundedSender, unbounded_channel},
        watch,
    },
    time::sleep,
};

use super::{
    copy_reader::CopyReader,
    repair::RowRepair,
    window::{PREFIX, PgWatermarkKind, watermark_content},
};
use crate::{
    quote::{literal, table},
    source::{
        catalog::{
            PgCatalog,
            current_schema::{CurrentColumnName, CurrentTableNames, after_key},
            tables::{PublishedProjection, find_by_oid, load_projection},
            visibility::{self, InvisibleXids},
        },
        client::{
            auth::PgSessionMode,
            connect::PgCdcEndpoint,
            connection::{LONG_READ_TIMEOUT, PgWireConnection, READ_TIMEOUT},
            error::PgWireError,
        },
        codec::{copy_row::PgCopyRow, pgoutput::TupleValue, relation::PgTableSchema},
        position::{PostgresResnapshotState, pending::PendingSnapshotTables},
    },
};

/// Number of rows in a table's first chunk.
const CHUNK_ROWS_INITIAL: usize = 1_000;
/// Maximum number of rows per chunk.
const CHUNK_ROWS_MAX: usize = 50_000;
/// Target size of a chunk.
const CHUNK_BYTES_TARGET: usize = 8 << 20;
/// Size at which a chunk is cut short. Row sizes are not known until the rows arrive.
const CHUNK_BYTES_MAX: usize = 4 * CHUNK_BYTES_TARGET;

/// Delay before retrying a chunk.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// Delay before retrying a chunk that was ahead of the stream.
const CATCH_UP_DELAY: Duration = Duration::from_millis(250);

/// A request to read a chunk.
#[derive(Clone, Debug)]
pub(crate) struct PgChunkRequest {
    pub(crate) number: u64,
    pub(crate) state: PostgresResnapshotState,
    /// The published table. It differs from the state's if only one partition is read.
    pub(crate) table: u32,
    /// Restricts the chunk to these rows.
    pub(crate) repair: Option<Arc<RowRepair>>,
    pub(crate) attempt: ChunkAttempt,
}

/// What became of the previous read of a chunk.
#[derive(Clone, Debug)]
pub(crate) enum ChunkAttempt {
    First,
    /// The stream invalidated it.
    Invalidated,
    /// The table had a schema that the stream has yet to reach.
    Early,
    /// It failed with this error.
    Failed(String),
}

/// Channels for requesting incremental snapshots and reporting their errors.
pub(crate) struct ResnapshotChannels {
    /// Tables to re-snapshot.
    pub(crate) tables: UnboundedReceiver<PendingSnapshotTables>,
    pub(crate) repairs: Receiver<RowRepair>,
    /// The error that is blocking the snapshot, if any.
    pub(crate) last_error: watch::Sender<Option<String>>,
}

/// A chunk that has been read.
pub(crate) struct PgSnapshotChunk {
    number: u64,
    pub(crate) table: Arc<PgTableSchema>,
    pub(crate) rows: Vec<PgCopyRow>,
    /// Transactions whose changes the chunk does not include.
    pub(crate) invisible: InvisibleXids,
    /// Key of the last row; empty at the end of the table.
    pub(crate) last_key: Vec<Text>,
    /// The keys of a repair that no row has.
    pub(crate) missing: Vec<PgCopyRow>,
}

/// The reader's progress on a request. A retried request is reported again.
enum PgChunkEvent {
    /// The table's schema, if it can be read. Sent before the low watermark.
    Started(u64, Option<PublishedProjection>),
    /// The chunk. Sent before the high watermark.
    Read(Box<PgSnapshotChunk>),
}

/// The decoder's handle for requesting and receiving chunks.
pub(crate) struct PgChunkReaderHandle {
    pub(crate) run_id: String,
    /// Tables that users have requested to re-snapshot.
    pub(crate) commands: UnboundedReceiver<PendingSnapshotTables>,
    pub(crate) repairs: Receiver<RowRepair>,
    pub(crate) requests: UnboundedSender<PgChunkRequest>,
    /// Bounded in practice: each request yields a few events, and only one request is active at a
    /// time.
    events: UnboundedReceiver<PgChunkEvent>,
    current_chunk: u64,
    has_table: bool,
}

impl PgChunkReaderHandle {
    pub(crate) fn next_number(&mut self) -> u64 {
        self.current_chunk += 1;
        self.current_chunk
    }

    /// Returns the statement that writes the high watermark of the current chunk.
    pub(crate) fn high_watermark(&self) -> String {
        watermark_statement(&self.run_id, self.current_chunk, PgWatermarkKind::High)
    }

    /// Returns the table of the chunk being read.
    pub(crate) async fn table(&mut self) -> Option<PublishedProjection> {
        loop {
            if let PgChunkEvent::Started(number, table) = self.events.recv().await?
                && number == self.current_chunk
            {
                self.has_table = table.is_some();
                return table;
            }
        }
    }

    /// Returns the chunk that was read before the high watermark was written, or `None` if the
    /// table does not exist.
    pub(crate) async fn chunk(&mut self) -> Option<PgSnapshotChunk> {
        while self.has_table {
            if let PgChunkEvent::Read(chunk) = self.events.recv().await?
                && chunk.number == self.current_chunk
            {
                return Some(*chunk);
            }
        }
        None
    }
}

/// Reads chunks in a dedicated session.
pub(crate) struct PgChunkReader {
    endpoint: PgCdcEndpoint,
    catalog: PgCatalog,
    publication: String,
    run_id: String,
    requests: UnboundedReceiver<PgChunkRequest>,
    events: UnboundedSender<PgChunkEvent>,
    last_error: watch::Sender<Option<String>>,
    chunk_rows: usize,
}

/// Creates a chunk reader and its handle. The run ID distinguishes this run's watermarks from all
/// others.
pub(crate) fn chunk_reader(
    run_id: String,
    requests: ResnapshotChannels,
    endpoint: PgCdcEndpoint,
    catalog: PgCatalog,
    publication: String,
) -> (PgChunkReaderHandle, PgChunkReader) {
    let (requests_tx, requests_rx) = unbounded_channel();
    let (events_tx, events) = unbounded_channel();
    let handle = PgChunkReaderHandle {
        run_id: run_id.clone(),
        commands: requests.tables,
        repairs: requests.repairs,
        requests: requests_tx,
        events,
        current_chunk: 0,
        has_table: false,
    };
    let reader = PgChunkReader {
        endpoint,
        catalog,
        publication,
        run_id,
        requests: requests_rx,
        events: events_tx,
        last_error: requests.last_error,
        chunk_rows: CHUNK_ROWS_INITIAL,
    };
    (handle, reader)
}

impl PgChunkReader {
    /// Serves requests until the handle is dropped.
    pub(crate) async fn run(mut self) {
        let mut session: Option<PgWireConnection> = None;
        while let Some(request) = self.requests.recv().await {
            match &request.attempt {
                ChunkAttempt::First => {}
                ChunkAttempt::Invalidated => self.chunk_rows = (self.chunk_rows / 2).max(1),
                ChunkAttempt::Early => sleep(CATCH_UP_DELAY).await,
                ChunkAttempt::Failed(error) => self.back_off(request.table, error).await,
            }
            // A newer request replaces this one, which may no longer fit its table.
            while self.requests.is_empty() {
                match self.read(&mut session, &request).await {
                    Ok(()) => break,
                    Err(error) => self.back_off(request.table, &error.report()).await,
                }
            }
            let had_error = |last_error: &mut Option<String>| last_error.take().is_some();
            self.last_error.send_if_modified(had_error);
        }
    }

    async fn back_off(&mut self, table: u32, error: &str) {
        let warning = format!(
            "incremental snapshot of table {table} failed and is retried every few seconds: {error}"
        );
        self.last_error.send_replace(Some(warning));
        tracing::warn!(
            table,
            error,
            "cannot read an incremental snapshot chunk; retrying"
        );
        sleep(RETRY_DELAY).await;
    }

    async fn read(
        &mut self,
        session: &mut Option<PgWireConnection>,
        request: &PgChunkRequest,
    ) -> Result<(), ConnectorError> {
        let mut connection = match session.take() {
            Some(connection) => connection,
            None => self.endpoint.connect(PgSessionMode::Sql).await?,
        };
        let (id, publication) = (request.table, Some(&*self.publication));
        let published = find_by_oid(&mut self.catalog, id).await?;
        let table = match &published {
            Some(published) => {
                Some(load_projection(&mut self.catalog, published, publication).await?)
            }
            None => None,
        };
        let is_whole = request.repair.is_none() && request.state.table == id;
        let has_rows = find_by_oid(&mut self.catalog, request.state.table)
            .await?
            .is_some();
        let table = table.filter(|projection| {
            let table = &projection.table;
            has_rows
                && !table.columns.is_empty()
                && (is_whole || !table.key.is_empty())
                && request.repair.as_ref().is_none_or(|it| it.fits(table))
        });
        // The decoder outlives this call: both tasks stop together.
        self.events
            .send(PgChunkEvent::Started(request.number, table.clone()))
            .ok();
        self.write_watermark(&mut connection, request.number, PgWatermarkKind::Low)
            .await?;
        if let Some(projection) = &table {
            if projection.table.key.is_empty() {
                // The decoder reads a table without a key, and writes the high watermark.
                *session = Some(connection);
                return Ok(());
            }
            let chunk = self
                .read_chunk(&mut connection, request, projection)
                .await?;
            self.events.send(PgChunkEvent::Read(Box::new(chunk))).ok();
        }
        self.write_watermark(&mut connection, request.number, PgWatermarkKind::High)
            .await?;
        *session = Some(connection);
        Ok(())
    }

    async fn write_watermark(
        &self,
        connection: &mut PgWireConnection,
        number: u64,
        kind: PgWatermarkKind,
    ) -> Result<(), PgWireError> {
        let sql = watermark_statement(&self.run_id, number, kind);
        connection.query(&sql).await.map(|_| ())
    }

    async fn read_chunk(
        &mut self,
        connection: &mut PgWireConnection,
        request: &PgChunkRequest,
        projection: &PublishedProjection,
    ) -> Result<PgSnapshotChunk, ConnectorError> {
        let table_schema = &projection.table;
        let limit = self.chunk_rows;
        // Lock before taking the snapshot: a table rewritten in between would appear empty. Source:
        // PostgreSQL manual, LOCK, and "Caveats" of concurrency control.
        let table_name = table(&table_schema.schema, &table_schema.name);
        let lock = format!(
            "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL lock_timeout = '2s'; LOCK TABLE {table_name} IN ACCESS SHARE MODE"
        );
        let lock_result = connection.query(&lock).await;
        lock_result.map_err(ConnectorError::from)?;
        let rows = connection
            .query(visibility::QUERY)
            .await
            .map_err(ConnectorError::from)?;
        let invisible = InvisibleXids::parse(rows).ok_or_else(|| {
            let message = "PostgreSQL returned an invalid transaction snapshot";
            ConnectorError::new(ErrorKind::Internal, message)
        })?;
        let (statement, missing) = self.prepare(connection, request, projection).await?;
        if projection.filter.is_some() {
            connection.read_timeout = LONG_READ_TIMEOUT;
        }
        connection
            .copy_out(&statement)
            .await
            .map_err(ConnectorError::from)?;
        let (mut copy_rows, mut bytes, mut is_truncated) = (Vec::new(), 0, false);
        let reader = CopyReader {
            table: table_schema,
            encoding: BlockEncoding::PostgresText,
            has_location: false,
        };
        while let Some(row) = reader.next_row(connection).await? {
            bytes += row.data.len();
            let mut copy_row = PgCopyRow::default();
            copy_row.parse_abridged(&row.data, row.oversized_bytes);
            copy_rows.push(copy_row);
            is_truncated = bytes > CHUNK_BYTES_MAX;
            if is_truncated {
                break;
            }
        }
        connection.read_timeout = READ_TIMEOUT;
        if is_truncated {
            // Discard the remaining rows by closing the session.
            *connection = self.endpoint.connect(PgSessionMode::Sql).await?;
        } else {
            let commit_result = connection.query("COMMIT").await;
            commit_result.map_err(ConnectorError::from)?;
        }
        let last_key = copy_rows
            .last()
            .filter(|_| is_truncated || copy_rows.len() == limit);
        let last_key = last_key.map_or_default(|copy_row| row_key(table_schema, copy_row));
        let row_bytes = bytes / copy_rows.len().max(1) + 1;
        self.chunk_rows = (CHUNK_BYTES_TARGET / row_bytes).clamp(1, CHUNK_ROWS_MAX);
        Ok(PgSnapshotChunk {
            number: request.number,
            table: Arc::clone(table_schema),
            rows: copy_rows,
            invisible,
            last_key,
            missing,
        })
    }

    /// Returns the statement that reads a chunk, and the keys of a repair that no row has.
    async fn prepare(
        &mut self,
        connection: &mut PgWireConnection,
        request: &PgChunkRequest,
        projection: &PublishedProjection,
    ) -> Result<(String, Vec<PgCopyRow>), ConnectorError> {
        let altered = || {
            let message = "the table was altered while it was being read";
            ConnectorError::new(ErrorKind::Unavailable, message)
        };
        let current = CurrentTableNames::load(&mut self.catalog, request.table).await?;
        let current = current.ok_or_else(altered)?;
        let mut from = current.own_rows();
        if request.state.table != request.table {
            let partition = CurrentTableNames::load(&mut self.catalog, request.state.table).await?;
            from = partition.ok_or_else(altered)?.own_rows();
        }
        let filter = projection.filter.iter();
        let mut conditions: Vec<_> = filter.map(|it| format!("({it})")).collect();
        let mut missing = Vec::new();
        if let Some(repair) = &request.repair {
            // Deletes precede all rows, since a target may regard their keys as equal.
            if repair.has_deletes && request.state.after.is_empty() {
                let keys = repair.conditions(&current, true).ok_or_else(altered)?;
                let filter = conditions.first().map_or("true", String::as_str);
                let exists =
                    |key: &String| format!("EXISTS (SELECT FROM {from} WHERE {key} AND {filter})");
                let checks: Vec<_> = keys.iter().map(exists).collect();
                let sql = format!("SELECT unnest(ARRAY[{}])", checks.join(", "));
                let found = connection.query(&sql).await?.into_iter().flatten();
                let absent = found
                    .enumerate()
                    .filter(|(_, it)| it.as_deref() == Some("f"));
                missing.extend(
                    absent.filter_map(|(index, _)| repair.key_row(index, &projection.table)),
                );
            }
            let keys = repair.conditions(&current, false).ok_or_else(altered)?;
            conditions.push(format!("({})", keys.join(" OR ")));
        }
        let after = &request.state.after;
        let statement = statement(
            projection,
            (&current, &from),
            conditions,
            after,
            self.chunk_rows,
        );
        Ok((statement.ok_or_else(altered)?, missing))
    }
}

fn watermark_statement(run_id: &str, number: u64, kind: PgWatermarkKind) -> String {
    let text = literal(&watermark_content(run_id, number, kind));
    format!("SELECT pg_logical_emit_message(true, '{PREFIX}', {text})")
}

fn row_key(table: &PgTableSchema, copy_row: &PgCopyRow) -> Vec<Text> {
    let text = |index: &usize| match copy_row.tuple().values().nth(*index) {
        Some(TupleValue::Text(text)) => String::from_utf8_lossy(text).into_owned().into(),
        _ => Text::new(),
    };
    table.key.iter().map(text).collect()
}

/// Builds the statement that selects the rows after a key, in the server's sort order, which may
/// differ from text order. Returns `None` if a column was dropped or its type no longer matches its
/// encoding.
fn statement(
    projection: &PublishedProjection,
    (current, from): (&CurrentTableNames, &str),
    mut conditions: Vec<String>,
    after: &[Text],
    limit: usize,
) -> Option<String> {
    let table_schema = &projection.table;
    let has_same_type = |encoding| {
        let column = current.column(encoding);
        column.is_some_and(|column| column.type_id == encoding.type_id)
    };
    if !table_schema.columns.iter().all(has_same_type) {
        return None;
    }
    let key = table_schema
        .key
        .iter()
        .map(|index| current.column(&table_schema.columns[*index]));
    let key: Vec<&CurrentColumnName> = key.collect::<Option<_>>()?;
    if !after.is_empty() {
        let after: Vec<_> = after.iter().map(|value| &**value).collect();
        conditions.push(after_key(&key, &after));
    }
    let condition = match &*conditions {
        [] => String::new(),
        clauses => format!(" WHERE {}", clauses.join(" AND ")),
    };
    let order_by: Vec<_> = key.iter().map(|column| &*column.name).collect();
    Some(format!(
        "COPY (SELECT {} FROM {from}{condition} ORDER BY {} LIMIT {limit}) TO STDOUT",
        projection.columns,
        order_by.join(", ")
    ))
}
