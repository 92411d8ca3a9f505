//! `snapshot: only`: reads the tables in one read-only transaction, as
//! `mysqldump --single-transaction` does.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_connectors_sql::{
    filter::CopiedDefinition,
    snapshot_only::{
        BlocksOthers, CHUNK_BYTES, CHUNK_ROWS, OpenedTable, SnapshotListing, SnapshotOnlySource,
        SnapshotReader, SnapshotRow, SnapshotStart, SnapshotTable,
    },
};
use hermod_sdk::{ConnectorError, ErrorKind, Text};

use super::{
    READ_TIMEOUT,
    chunk::{ChunkKeyRange, ChunkReadError, TableChunkReader},
    connect, keyless,
    lock_probe::LockProbe,
};
use crate::{
    client::{MysqlSession, MysqlTextRow},
    error::MysqlSessionError,
    source::{
        catalog::{self, MysqlCatalogTable, definition, scope::MysqlTableFilter},
        codec::{
            change::{MessageIds, RowMessageBuilder},
            table::MysqlCapturedTable,
            value::charset::MysqlCharsets,
        },
        config::MysqlCdcConfig,
        coverage,
        position::{MysqlCdcPosition, pages::PositionPager},
    },
};

/// The server sorts a table first if it cannot read it in key order, as with a key on a prefix.
const FIRST_ROW_TIMEOUT: Duration = Duration::from_hours(1);
/// The error for a table that was rebuilt after the transaction began.
const TABLE_DEFINITION_CHANGED: u16 = 1412;

/// Starts or resumes the copy.
pub(crate) fn open(
    connected: Result<(MysqlCopyReader, SnapshotListing), ConnectorError>,
    stored: Option<MysqlCdcPosition>,
    generation: u64,
) -> Result<SnapshotOnlySource, ConnectorError> {
    let start = match stored {
        None => SnapshotStart::First,
        Some(stored) => stored
            .once
            .map_or(SnapshotStart::Replace, SnapshotStart::Resume),
    };
    SnapshotOnlySource::open(connected, start, move |once| {
        let position = MysqlCdcPosition {
            once: Some(Box::new(once)),
            ..MysqlCdcPosition::default()
        };
        PositionPager::new(generation, None).encode(position)
    })
}

pub(crate) struct MysqlCopyReader {
    copied: Vec<CopiedDefinition>,
    session: MysqlSession,
    lock_probe: LockProbe,
    scope: MysqlTableFilter,
    charsets: MysqlCharsets,
    tables: Vec<MysqlCatalogTable>,
    /// The open table, until its last row has been read.
    scan: Option<TableScan>,
}

impl MysqlCopyReader {
    /// Lists the tables and starts the transaction. Fails if the copy would be incomplete or include
    /// a column that was meant to be excluded, since it cannot be corrected once it has finished.
    pub(crate) async fn connect(
        config: &MysqlCdcConfig,
        scope: MysqlTableFilter,
    ) -> Result<(Self, SnapshotListing), ConnectorError> {
        let mut session = connect(config).await?;
        let charsets = MysqlCharsets::load(&mut session).await?;
        let tables = catalog::list_tables(&mut session, &scope, &charsets).await?;
        if let Some((message, _)) = scope.unmatched(&tables).into_iter().next() {
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
        }

        let mut listing = SnapshotListing {
            warnings: coverage::unmatched_exclusions(&scope, &tables),
            ..SnapshotListing::default()
        };
        let reads: Vec<_> = tables.iter().map(read_probe).collect();
        let reads = session.rows_of_each(&reads).await?;
        let stars: Vec<_> = tables.iter().map(coverage::hidden_columns_probe).collect();
        let stars = session.rows_of_each(&stars).await?;
        for ((table, read), star) in tables.iter().zip(reads).zip(stars) {
            check_table(&mut session, &scope, table).await?;
            read.map_err(read_error)?;
            if coverage::has_hidden_columns(star)? {
                coverage::require_omission(&scope, table)?;
                listing.warnings.push(format!(
                    "the account may read only some columns of {}; the others are not copied",
                    table.quoted_name()
                ));
            }
            listing
                .tables
                .push(SnapshotTable::new(table.table_name(), Some(table.rows)));
        }

        let begin = "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY";
        session.rows_of(&[begin, "SAVEPOINT unlocked"]).await?;
        let reader = Self {
            copied: config.copy.clone(),
            session,
            lock_probe: LockProbe::new(config),
            scope,
            charsets,
            tables,
            scan: None,
        };
        Ok((reader, listing))
    }
}

#[async_trait]
impl SnapshotReader for MysqlCopyReader {
    async fn open_table(&mut self, index: usize) -> Result<OpenedTable, ConnectorError> {
        // The metadata lock keeps the definition from changing once it has been read again.
        let listed = &self.tables[index];
        let lock = format!("SELECT 1 FROM {} LIMIT 0", listed.quoted_name());
        let scope = self.scope.only(&listed.database, &listed.name);
        let table =
            catalog::list_tables_after(&mut self.session, Some(&lock), &scope, &self.charsets)
                .await
                .map_err(read_error)?
                .into_iter()
                .next()
                .ok_or_else(table_changed)?;

        check_table(&mut self.session, &self.scope, &table).await?;
        let probe = read_probe(&table);
        if probe != read_probe(listed) {
            self.session.run(&probe).await.map_err(read_error)?;
        }

        let definition = definition::read(&mut self.session, &table, &self.copied).await?;
        let scan = self.scan.insert(TableScan::new(table));
        Ok(OpenedTable {
            database: scan.encoder.database.clone(),
            schema: Text::new(),
            row_schema: Arc::clone(&scan.encoder.row_schema),
            order: scan.by_key.as_ref().map(|it| it.key_hash().to_owned()),
            definition,
        })
    }

    fn watch_locks(&self) -> BlocksOthers {
        let probe = self.lock_probe.clone();
        let table = self.scan.as_ref().map(|scan| scan.table.clone());
        Box::pin(async move {
            match table {
                Some(table) => probe.until_ddl_waits(&table).await,
                None => std::future::pending().await,
            }
        })
    }

    async fn start(&mut self, after: &[String]) -> Result<(), ConnectorError> {
        if let Some(scan) = &mut self.scan {
            scan.remaining.after = after.to_vec();
        }
        Ok(())
    }

    async fn next_rows(
        &mut self,
        id_prefix: &str,
        first_number: u64,
    ) -> Result<Vec<SnapshotRow>, ConnectorError> {
        let Some(scan) = &mut self.scan else {
            return Ok(Vec::new());
        };
        let rows = scan
            .read_chunk(&mut self.session)
            .await
            .map_err(read_error)?;
        let rows = scan.encode(&rows, id_prefix, first_number)?;

        if scan.stage == ScanStage::Done {
            self.scan = None;
            // This releases the metadata lock and keeps the snapshot.
            self.session.run("ROLLBACK TO SAVEPOINT unlocked").await?;
        }
        Ok(rows)
    }
}

/// The read of one table.
struct TableScan {
    table: MysqlCatalogTable,
    encoder: MysqlCapturedTable,
    /// Set if the table can be read in key order.
    by_key: Option<TableChunkReader>,
    remaining: ChunkKeyRange,
    stage: ScanStage,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ScanStage {
    BeforeStatement,
    InResult,
    Done,
}

impl TableScan {
    fn new(table: MysqlCatalogTable) -> Self {
        Self {
            encoder: table.snapshot_encoder(),
            by_key: TableChunkReader::try_new(table.clone()).ok(),
            remaining: ChunkKeyRange::default(),
            stage: ScanStage::BeforeStatement,
            table,
        }
    }

    /// I11: if a read blocks the table's writers, each chunk is the whole result of a statement, so
    /// that they never wait for a sink. Any other table is read by a single statement.
    async fn read_chunk(
        &mut self,
        session: &mut MysqlSession,
    ) -> Result<Vec<MysqlTextRow>, MysqlSessionError> {
        let blocks_writers = self.table.reads_block_writers();
        let mut timeout = READ_TIMEOUT;
        if self.stage == ScanStage::BeforeStatement {
            timeout = FIRST_ROW_TIMEOUT;
            session
                .query_with_timeout(&self.statement(), timeout)
                .await?;
            self.stage = ScanStage::InResult;
        }

        let mut rows = Vec::new();
        let mut bytes = 0;
        while let Some(row) = session.next_limited_row(&self.encoder.key, timeout).await? {
            bytes += row.byte_len();
            rows.push(row);
            if !blocks_writers && (rows.len() >= CHUNK_ROWS || bytes >= CHUNK_BYTES) {
                return Ok(rows);
            }
        }

        self.stage = ScanStage::Done;
        if blocks_writers && let Some((by_key, last)) = self.by_key.as_ref().zip(rows.last()) {
            self.remaining.after = by_key.key_literals(last);
            self.stage = ScanStage::BeforeStatement;
        }
        Ok(rows)
    }

    fn statement(&self) -> String {
        match &self.by_key {
            Some(by_key) if self.table.reads_block_writers() => {
                format!(
                    "{} LIMIT {}",
                    by_key.select(&self.remaining),
                    by_key.rows_per_chunk()
                )
            }
            Some(by_key) => by_key.select(&self.remaining),
            None => self.table.select_all(),
        }
    }

    fn encode(
        &self,
        rows: &[MysqlTextRow],
        id_prefix: &str,
        mut number: u64,
    ) -> Result<Vec<SnapshotRow>, ChunkReadError> {
        let mut builder = RowMessageBuilder::default();
        let mut ids = MessageIds::new(id_prefix, &mut number);
        for row in rows {
            builder.push_result_row(&self.encoder, row, &mut ids)?;
        }

        let messages = builder.finish(&self.encoder, None);
        Ok(messages
            .zip(rows)
            .map(|(message, row)| SnapshotRow {
                message,
                key: self
                    .by_key
                    .as_ref()
                    .map_or_default(|it| it.key_literals(row)),
            })
            .collect())
    }
}

async fn check_table(
    session: &mut MysqlSession,
    scope: &MysqlTableFilter,
    table: &MysqlCatalogTable,
) -> Result<(), ConnectorError> {
    if let Some((column, native)) = table.unsupported_columns.first() {
        let message = format!(
            "column `{column}` of {} has unsupported type `{native}`",
            table.quoted_name()
        );
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
            .with_remedy("list it in `exclude_columns`"));
    }
    if let Some(message) = coverage::misspelled_exclusion(session, scope, table).await? {
        return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message));
    }
    scope.check_key(&table.database, &table.name, &table.columns)?;
    if TableChunkReader::try_new(table.clone()).is_err() {
        keyless::check_engine(table)?;
    }
    Ok(())
}

/// Returns a query that fails if the account may not read the table's captured columns.
fn read_probe(table: &MysqlCatalogTable) -> String {
    format!("{} LIMIT 0", table.select_all())
}

fn read_error(error: MysqlSessionError) -> ConnectorError {
    if error.code() == Some(TABLE_DEFINITION_CHANGED) {
        return table_changed();
    }
    error.into()
}

fn table_changed() -> ConnectorError {
    ConnectorError::reopen("a table was altered after the snapshot began; resuming with a new one")
}
