//! `snapshot: only`: reads each table with one `COPY`, all in one read-only transaction.

pub(crate) mod listing;
mod table;

use std::sync::Arc;

use async_trait::async_trait;
use hermod_connectors_sql::snapshot_only::{
    BlocksOthers, CHUNK_BYTES, CHUNK_ROWS, OpenedTable, SnapshotListing, SnapshotOnlySource,
    SnapshotReader, SnapshotRow, SnapshotStart,
};
use hermod_sdk::{ConnectorError, ErrorKind, Operation, Position};
use tokio::{sync::watch, task::JoinSet};

use super::lock_waits;
use crate::source::{
    PostgresCdcConfig, PostgresCdcPosition,
    catalog::PgCatalog,
    client::{
        auth::PgSessionMode,
        connect::PgCdcEndpoint,
        connection::{LONG_READ_TIMEOUT, PgWireConnection},
    },
    codec::{
        copy_row::PgCopyRow,
        encoder::{FetchedValues, RowChangeContext, RowMessageEncoder},
    },
    scope::CaptureScope,
};
use listing::PgCopyListing;
use table::LockedTable;

/// A table without a key must be read in the same order every time. I11: one with a key is read
/// through its index, because sorting it could fill the server's disk.
const BEGIN: &str = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL synchronize_seqscans = off; \
    SET LOCAL max_parallel_workers_per_gather = 0; SET LOCAL enable_sort = off; SET LOCAL jit = off; \
    SELECT current_database(); SAVEPOINT unlocked";

/// Starts or resumes the copy.
pub(crate) async fn open(
    config: &PostgresCdcConfig,
    stored: Option<PostgresCdcPosition>,
    generation: u64,
) -> Result<SnapshotOnlySource, ConnectorError> {
    let start = match stored {
        None => SnapshotStart::First,
        Some(PostgresCdcPosition {
            once: Some(position),
            anew: false,
            ..
        }) => SnapshotStart::Resume(position),
        Some(_) => SnapshotStart::Replace,
    };
    SnapshotOnlySource::open(PgCopyReader::connect(config).await, start, move |once| {
        let position = PostgresCdcPosition {
            once: Some(Box::new(once)),
            ..PostgresCdcPosition::default()
        };
        Position::encode(generation, &position)
    })
}

struct PgCopyReader {
    connection: PgWireConnection,
    catalog: PgCatalog,
    /// The OIDs of the listed tables.
    tables: Vec<u32>,
    /// The open table, until its last row has been read.
    table: Option<LockedTable>,
    copy_row: PgCopyRow,
    encoder: RowMessageEncoder,
    /// PIDs of the backends that block other sessions.
    blockers: watch::Receiver<Vec<u32>>,
    _lock_watcher: JoinSet<()>,
}

impl PgCopyReader {
    async fn connect(
        config: &PostgresCdcConfig,
    ) -> Result<(Self, SnapshotListing), ConnectorError> {
        let endpoint = PgCdcEndpoint::from_config(config)?;
        let mut connection = endpoint.connect(PgSessionMode::Sql).await?;
        let database: String = connection
            .query(BEGIN)
            .await?
            .into_iter()
            .flatten()
            .flatten()
            .collect();
        connection.read_timeout = LONG_READ_TIMEOUT;

        let scope = Arc::new(CaptureScope::from_config(config)?);
        let mut catalog = PgCatalog::new(endpoint, database.into()).with_scope(&scope);
        let PgCopyListing { ids, listing } =
            PgCopyListing::read(&mut catalog, &config.tables).await?;

        let (sender, blockers) = watch::channel(Vec::new());
        let mut lock_watcher = JoinSet::new();
        lock_watcher.spawn(lock_waits::watch(catalog.with_new_session(), sender));

        let reader = Self {
            connection,
            catalog,
            tables: ids,
            table: None,
            copy_row: PgCopyRow::default(),
            encoder: RowMessageEncoder::default(),
            blockers,
            _lock_watcher: lock_watcher,
        };
        Ok((reader, listing))
    }
}

#[async_trait]
impl SnapshotReader for PgCopyReader {
    async fn open_table(&mut self, index: usize) -> Result<OpenedTable, ConnectorError> {
        let table =
            LockedTable::lock(&mut self.connection, &mut self.catalog, self.tables[index]).await?;
        self.table.insert(table).describe(&mut self.catalog).await
    }

    fn watch_locks(&self) -> BlocksOthers {
        let mut blockers = self.blockers.clone();
        let pid = self.connection.backend_pid();
        Box::pin(async move {
            lock_waits::until_blocking(&mut blockers, pid).await;
        })
    }

    async fn start(&mut self, after: &[String]) -> Result<(), ConnectorError> {
        let Some(table) = &self.table else {
            return Err(ConnectorError::new(ErrorKind::Internal, "no table is open"));
        };
        Ok(self
            .connection
            .copy_out(&table.copy_statement(after))
            .await?)
    }

    async fn next_rows(
        &mut self,
        id_prefix: &str,
        first_number: u64,
    ) -> Result<Vec<SnapshotRow>, ConnectorError> {
        let mut rows = Vec::new();
        let mut bytes = 0;
        while let Some(table) = &self.table
            && rows.len() < CHUNK_ROWS
            && bytes < CHUNK_BYTES
        {
            let Some(line) = self.connection.next_copy_row().await? else {
                // This releases the lock and keeps the snapshot.
                self.connection.query("ROLLBACK TO unlocked").await?;
                self.table = None;
                break;
            };
            bytes += line.len();
            self.copy_row.parse_line(&line);

            let tuple = self.copy_row.tuple();
            let context = RowChangeContext {
                table: table.schema(),
                id_prefix,
                number: first_number + rows.len() as u64,
                time_ms: None,
            };
            rows.push(SnapshotRow {
                key: table.key_of(tuple),
                message: self.encoder.encode_row(
                    context,
                    Operation::Snapshot,
                    tuple,
                    None,
                    &FetchedValues::new(),
                ),
            });
        }
        Ok(rows)
    }
}
