//! Decodes binlog events into messages.

mod announce;
mod cascade;
mod ddl;
mod error;
mod long_event;
mod query;
mod rollback;
mod status;
mod transaction;

use std::collections::{HashMap, VecDeque};

use bytes::Bytes;
use hermod_sdk::{
    ConnectorError, Operation, RowMetadata, SchemaChangePolicy, TableNotice,
    internal::MessageSizeLimit,
};

use crate::source::{
    catalog::{TableName, foreign_keys::CascadingKey, scope::MysqlTableFilter},
    codec::{
        binlog::{
            BinlogParseError,
            bytes::BinlogCursor,
            decompress,
            event::{self, BinlogEvent, RotateEvent, RowsEvent, kind},
            gtid::GtidSet,
        },
        change::{MessageIds, RowMessageBuilder},
        column_type::MysqlCdcType,
        table::MysqlCapturedTable,
        table_map::{MappedColumn, TableMap},
        value::charset::MysqlCharsets,
    },
    output::BinlogOutput,
    position::{MysqlCdcPosition, MysqlSnapshotRequest, MysqlSnapshotWatermark},
    schema::tracker::SchemaTracker,
    snapshot::{repair::RepairRequest, window::SnapshotWindows, xa::InDoubtTransactions},
    unverified::UnverifiedTables,
};
use cascade::CascadeWatch;
use error::BinlogStreamError;
use rollback::RevocableRows;
use transaction::{BinlogTransaction, TransactionGtid, parse_prepared_xid};

/// Catalog types of columns that the binlog records as plain binary, by table and column.
pub(crate) type BinaryBackedColumns = HashMap<(String, String), HashMap<String, MysqlCdcType>>;

/// How the decoder reacts to statements.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct DecoderSettings {
    pub(crate) policy: SchemaChangePolicy,
    pub(crate) is_mariadb: bool,
    /// Whether a table may be snapshotted to follow a change. Otherwise it diverges.
    pub(crate) snapshots_automatically: bool,
    /// Whether schema change events carry the table's definition.
    pub(crate) copies_definitions: bool,
    pub(crate) size_limit: MessageSizeLimit,
}

#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct BinlogDecoder {
    pub(crate) output: BinlogOutput,
    /// Deduplication windows of the snapshot chunks in flight.
    pub(crate) windows: SnapshotWindows,
    /// Requests to read rows again, of which the first is in progress.
    pub(crate) repairs: VecDeque<RepairRequest>,
    /// The deduplication window of that request.
    pub(crate) repair_windows: SnapshotWindows,
    pub(crate) schemas: SchemaTracker,
    /// Notices that have not been published yet.
    pub(crate) notices: Vec<TableNotice>,
    pub(crate) unverified: UnverifiedTables,
    cascading_keys: Vec<CascadingKey>,
    /// Whether they must be read again before the next statement that changes rows.
    pub(crate) are_cascading_keys_stale: bool,
    settings: DecoderSettings,
    scope: MysqlTableFilter,
    charsets: MysqlCharsets,
    catalog_types: BinaryBackedColumns,
    /// The latest table map for each table ID.
    tables: HashMap<u64, TableMapCacheEntry>,
    builder: RowMessageBuilder,
    /// End of the last complete transaction.
    position: MysqlCdcPosition,
    gtids: GtidSet,
    /// Offset of the next event.
    next_offset: u64,
    has_checksum: bool,
    transaction: Option<BinlogTransaction>,
    /// Part of the next transaction that was already emitted: complete row events, and messages of
    /// the event after them.
    resume_after: (u64, u64),
    /// The unread remainder of a compressed transaction.
    compressed: Option<decompress::CompressedTransaction>,
    /// Timestamp of the latest event, in seconds since the Unix epoch.
    pub(crate) last_event_seconds: u32,
    /// A warning to show to the user.
    pub(crate) warning: Option<String>,
    /// Prepared transactions that may have been lost.
    in_doubt: Option<InDoubtTransactions>,
    /// The rows of prepared transactions, by XID hash.
    prepared_rows: HashMap<u32, Vec<RevocableRows>>,
    /// Whether a captured table has had DDL that the catalog may not reflect yet.
    pub(crate) has_seen_ddl: bool,
    /// Whether the position has changed in a way that must be stored even if the binlog is idle,
    /// such as by a snapshot request, and no position outside a transaction has been emitted since.
    pub(crate) has_unsaved_request: bool,
}

/// A cached table map event and the table parsed from it.
struct TableMapCacheEntry {
    body: Bytes,
    /// `None` if the table is not captured.
    table: Option<MysqlCapturedTable>,
    cascades: Vec<CascadeWatch>,
}

impl BinlogDecoder {
    pub(crate) fn new(
        output: BinlogOutput,
        scope: MysqlTableFilter,
        charsets: MysqlCharsets,
        position: MysqlCdcPosition,
        settings: DecoderSettings,
    ) -> Self {
        let gtids = position.gtids.parse().ok();
        Self {
            output,
            windows: SnapshotWindows::default(),
            repairs: VecDeque::new(),
            repair_windows: SnapshotWindows::default(),
            schemas: SchemaTracker::default(),
            notices: Vec::new(),
            unverified: UnverifiedTables::default(),
            cascading_keys: Vec::new(),
            are_cascading_keys_stale: false,
            settings,
            scope,
            charsets,
            catalog_types: BinaryBackedColumns::new(),
            tables: HashMap::new(),
            builder: RowMessageBuilder::default(),
            gtids: gtids
                .filter(|gtids: &GtidSet| !gtids.is_empty())
                .unwrap_or_else(|| GtidSet::empty(settings.is_mariadb)),
            next_offset: position.at,
            has_checksum: false,
            transaction: None,
            resume_after: (position.events, position.rows),
            compressed: None,
            last_event_seconds: 0,
            warning: None,
            in_doubt: None,
            prepared_rows: HashMap::new(),
            has_seen_ddl: false,
            has_unsaved_request: false,
            position,
        }
    }

    /// Returns whether a transaction is in progress. This includes one that was partly emitted
    /// before a restart: a newly captured table may have rows in that part, so its snapshot must
    /// come after the transaction.
    pub(crate) fn in_transaction(&self) -> bool {
        self.transaction.is_some() || self.compressed.is_some() || self.resume_after != (0, 0)
    }

    /// Returns the position at the end of the last complete transaction.
    pub(crate) fn position(&self) -> MysqlCdcPosition {
        MysqlCdcPosition {
            gtids: self.gtids.to_string(),
            events: self.resume_after.0,
            rows: self.resume_after.1,
            ..self.position.clone()
        }
    }

    pub(crate) fn position_mut(&mut self) -> &mut MysqlCdcPosition {
        &mut self.position
    }

    /// Returns whether the output has reported the end of the last complete transaction.
    pub(crate) fn is_position_reported(&self) -> bool {
        self.output.is_at(&self.position)
    }

    /// Returns the XID hashes of the transactions that were emitted but are only prepared.
    pub(crate) fn prepared(&self) -> &[u32] {
        &self.position.prepared
    }

    /// Queues a snapshot. The request is stored with the next position, even if the binlog has not
    /// advanced.
    pub(crate) fn request_snapshot(&mut self, request: MysqlSnapshotRequest) {
        self.position.queue_snapshot(request);
        self.has_unsaved_request = true;
    }

    /// Returns whether part of the current transaction was emitted, in which case its start is not
    /// a valid position.
    pub(crate) fn is_partly_emitted(&self) -> bool {
        self.transaction
            .as_ref()
            .is_some_and(|transaction| transaction.emitted > 0)
    }

    /// Returns whether a queued snapshot can start.
    pub(crate) fn has_queued_snapshot(&self) -> bool {
        !self.position.again.is_empty() && self.position.ahead.is_none()
    }

    /// Returns whether the binlog has been read up to the given position and no transaction is in
    /// progress.
    pub(crate) fn has_reached(&self, file: &str, offset: u64) -> bool {
        !self.in_transaction() && self.position.compare(file, offset) != std::cmp::Ordering::Less
    }

    /// Returns the captured table that a table map event describes, unless that definition is
    /// already cached.
    pub(crate) fn uncached_table(&self, bytes: &Bytes) -> Option<(String, String)> {
        if event::kind_of(bytes) != Some(kind::TABLE_MAP) {
            return None;
        }
        let event = BinlogEvent::parse(bytes.clone(), self.has_checksum).ok()?;
        let (id, database, name) = TableMap::read_identity(&event.body).ok()?;
        let entry = self.tables.get(&id);
        let is_cached = entry.is_some_and(|entry| entry.body == event.body);
        (!is_cached && self.scope.contains(&database, &name)).then_some((database, name))
    }

    /// Stores the catalog types of columns that the binlog records as plain binary.
    pub(crate) fn set_catalog_types(
        &mut self,
        table: (String, String),
        columns: HashMap<String, MysqlCdcType>,
    ) {
        self.catalog_types.insert(table, columns);
    }

    /// Decodes a raw event from the server.
    pub(crate) fn decode(&mut self, bytes: Bytes) -> Result<(), ConnectorError> {
        let start = self.next_offset;
        self.decode_event(bytes).map_err(|error| {
            let position = format!("{}:{start}", self.position.file);
            error.at_position(&position)
        })
    }

    /// Decodes the next event of a compressed transaction, which may not fit in memory as a whole.
    /// Returns `false` if none is in progress.
    pub(crate) fn decode_compressed(&mut self) -> Result<bool, ConnectorError> {
        let Some(compressed) = &mut self.compressed else {
            return Ok(false);
        };
        let event =
            long_event::next_compressed_event(compressed, &self.tables, self.settings.size_limit);
        self.handle_compressed(event).map_err(|error| {
            let position = format!("{}:{}", self.position.file, self.position.at);
            error.at_position(&position)
        })?;
        Ok(true)
    }

    fn handle_compressed(
        &mut self,
        event: Result<Option<BinlogEvent>, BinlogParseError>,
    ) -> Result<(), BinlogStreamError> {
        if let Some(event) = event? {
            return self.handle(&event);
        }
        self.compressed = None;
        self.advance_position();
        Ok(())
    }

    /// Advances the position if no transaction is in progress, since streaming can then resume
    /// after any event.
    fn advance_position(&mut self) {
        if !self.in_transaction() {
            self.position.at = self.next_offset;
            self.catch_up();
        }
    }

    /// Returns whether a table's changes are emitted at the current position.
    fn should_emit(&self, database: &str, table: &str) -> bool {
        let is_ahead = |watermark: &MysqlSnapshotWatermark| {
            watermark.database == database && watermark.table == table
        };
        self.scope.contains(database, table) && !self.position.ahead.as_ref().is_some_and(is_ahead)
    }

    /// Skips a table's changes up to a position, because an emitted snapshot already includes them.
    pub(crate) fn skip_table_until(&mut self, watermark: MysqlSnapshotWatermark) {
        let table = (watermark.database.clone(), watermark.table.clone());
        // Sinks now have the schema of the snapshot.
        self.schemas.entry(&table).schema = None;
        self.position.ahead = Some(watermark);
        // The set of emitted tables has changed. Table maps are logged again before each use.
        self.tables.clear();
        self.catch_up();
    }

    /// Checks whether the stream has reached the position at which a table was snapshotted.
    fn catch_up(&mut self) {
        self.resolve_in_doubt();
        let position = &self.position;
        let is_reached = |watermark: &MysqlSnapshotWatermark| {
            position.compare(&watermark.file, watermark.at) != std::cmp::Ordering::Less
        };
        if !position.ahead.as_ref().is_some_and(is_reached) {
            return;
        }
        self.tables.clear();
        if let Some(watermark) = self
            .position
            .ahead
            .take()
            .filter(|watermark| !watermark.prepared.is_empty())
        {
            // The snapshot could not see uncommitted XA rows that were already in the binlog.
            let table = (watermark.database, watermark.table);
            let request = MysqlSnapshotRequest::following(table, true);
            self.position.queue_snapshot(request);
        }
    }

    fn decode_event(&mut self, bytes: Bytes) -> Result<(), BinlogStreamError> {
        let has_checksum = match event::kind_of(&bytes) {
            Some(kind::FORMAT_DESCRIPTION) => {
                self.has_checksum = event::describes_checksum(&bytes)?;
                self.has_checksum
            }
            // A rotate event arrives before the format description, and between files whose
            // checksum settings may differ.
            Some(kind::ROTATE) => event::has_valid_checksum(&bytes),
            _ => self.has_checksum,
        };
        self.handle(&BinlogEvent::parse(bytes, has_checksum)?)
    }

    fn handle(&mut self, event: &BinlogEvent) -> Result<(), BinlogStreamError> {
        self.last_event_seconds = event.seconds.max(self.last_event_seconds);
        let previous_end = self.next_offset;
        let mut start = previous_end;
        if let Some(end) = event.end {
            // Offsets in event headers are 32 bits wide, but files can be larger.
            let high_bits = self.next_offset & !u64::from(u32::MAX);
            let next = high_bits | u64::from(end);
            self.next_offset = if next < self.next_offset {
                next + (1 << 32)
            } else {
                next
            };
            // When streaming by GTID, the server may skip ahead in the file.
            start = self.next_offset.saturating_sub(event.size.into());
        }
        match event.kind {
            kind::TABLE_MAP => self.handle_table_map(event)?,
            kind::QUERY | kind::MARIADB_QUERY_COMPRESSED => self.handle_query(event, start)?,
            kind::XID => self.commit(),
            kind::GTID | kind::ANONYMOUS_GTID | kind::TAGGED_GTID | kind::MARIADB_GTID => {
                let id_prefix = format!("{}:{start}", self.position.file);
                self.transaction = Some(BinlogTransaction::read(event, id_prefix)?);
            }
            kind::TRANSACTION_PAYLOAD => {
                self.compressed = Some(decompress::CompressedTransaction::read(&event.body)?);
            }
            kind::ROTATE => {
                let rotate = RotateEvent::parse(&event.body)?;
                if rotate.file != self.position.file {
                    self.position.file = rotate.file;
                    self.position.born = 0;
                }
                self.next_offset = rotate.offset;
                self.schemas.is_streaming = true;
                self.tables.clear();
            }
            kind::FORMAT_DESCRIPTION => {
                if self.position.born != 0 && self.position.born != event.seconds {
                    return Err(BinlogStreamError::FileReplaced);
                }
                self.position.born = event.seconds;
            }
            kind::XA_PREPARE => {
                if let Some(id) = parse_prepared_xid(&event.body)? {
                    self.record_prepared(&id);
                }
                self.commit();
            }
            kind::INCIDENT => return Err(BinlogStreamError::Incident),
            // After a failover, only heartbeats show that the server has skipped transactions. One
            // that repeats an offset comes from the end of the binlog, not from inside of one.
            kind::HEARTBEAT if event.end.is_some() && self.next_offset == previous_end => {}
            kind::HEARTBEAT | kind::HEARTBEAT_V2 => return Ok(()),
            other if RowsEvent::classify(other).is_some() => self.handle_rows(event, start)?,
            other if kind::IGNORED.contains(&other) || event.is_ignorable => {}
            kind::PARTIAL_UPDATE if !self.is_captured(&event.body) => {}
            // I6: an unknown event might change rows.
            other => return Err(BinlogStreamError::UnknownEvent(other)),
        }
        self.advance_position();
        Ok(())
    }

    /// Handles a table map event. The server repeats it before each statement, usually unchanged.
    fn handle_table_map(&mut self, event: &BinlogEvent) -> Result<(), BinlogStreamError> {
        let (id, database, name) = TableMap::read_identity(&event.body)?;
        let cached = self.tables.get(&id);
        if cached.is_some_and(|cached| cached.body == event.body) {
            return Ok(());
        }
        let table = (database, name);
        let cascades = self.cascade_watches(&table, &event.body);
        let table = if self.should_emit(&table.0, &table.1) {
            let columns = self.read_columns(&table, &event.body)?;
            if self.settings.is_mariadb && is_sequence(&columns) {
                None
            } else {
                self.apply_table_map(&table, &columns);
                Some(MysqlCapturedTable::new(&table.0, &table.1, columns))
            }
        } else {
            None
        };
        // Copy the body so that it does not pin the whole receive buffer.
        let body = Bytes::copy_from_slice(&event.body);
        self.tables.insert(
            id,
            TableMapCacheEntry {
                body,
                table,
                cascades,
            },
        );
        Ok(())
    }

    /// Reads the columns of a table map event, and marks those that are not captured.
    fn read_columns(
        &self,
        table: &TableName,
        body: &[u8],
    ) -> Result<Vec<MappedColumn>, BinlogStreamError> {
        let catalog_types = self.catalog_types.get(table);
        let catalog_type = |column: &str| catalog_types?.get(column).cloned();
        let mut columns = TableMap::read_columns(body, &self.charsets, &catalog_type)?;
        let (database, name) = table;
        let checked = self.scope.check_key(database, name, &columns);
        checked.map_err(BinlogStreamError::Rejected)?;
        for column in &mut columns {
            // MariaDB implements a unique index on a long value with a column that no query sees.
            let is_hidden = self.settings.is_mariadb && column.name.starts_with("DB_ROW_HASH_");
            column.is_captured = column.is_key()
                || !is_hidden && self.scope.contains_column(database, name, &column.name);
        }
        Ok(columns)
    }

    /// Returns the transaction's start position if it still has to be reported: either nothing was
    /// emitted from the transaction and the position is new, or a snapshot request is unsaved.
    fn unreported_position(&self) -> Option<MysqlCdcPosition> {
        let is_new = !self.is_partly_emitted() && !self.output.is_at(&self.position);
        (is_new || self.has_unsaved_request).then(|| self.position())
    }

    /// Returns whether a row event belongs to a captured table.
    fn is_captured(&self, body: &Bytes) -> bool {
        let id = BinlogCursor::new(body, "a row event").uint_le(6).ok();
        let entry = id.and_then(|id| self.tables.get(&id));
        entry.is_none_or(|entry| entry.table.is_some())
    }

    fn handle_rows(&mut self, event: &BinlogEvent, start: u64) -> Result<(), BinlogStreamError> {
        let Some(rows) = RowsEvent::parse(event.kind, &event.body)? else {
            return Ok(());
        };
        // An event that only marks the end of a statement refers to no table.
        if rows.images.is_empty() {
            return Ok(());
        }
        let entry = self
            .tables
            .get(&rows.table_id)
            .ok_or(BinlogStreamError::MissingTableMap)?;
        let file = &self.position.file;
        let transaction = self
            .transaction
            .get_or_insert_with(|| BinlogTransaction::new(format!("{file}:{start}")));
        let event_index = transaction.events;
        transaction.events += 1;
        for watch in &entry.cascades {
            watch.observe(&rows, &self.unverified);
        }
        if entry.table.is_none() {
            return Ok(());
        }
        self.emit_rows(event, &rows, event_index)
    }

    /// Emits the rows of a captured table's event, which has this index in its transaction.
    fn emit_rows(
        &mut self,
        event: &BinlogEvent,
        rows: &RowsEvent<'_>,
        event_index: u64,
    ) -> Result<(), BinlogStreamError> {
        let mut transaction_start = self.unreported_position();
        let table = self.tables.get(&rows.table_id);
        let table = table.and_then(|entry| entry.table.as_ref());
        let (Some(table), Some(transaction)) = (table, &mut self.transaction) else {
            return Ok(());
        };
        if rows.columns != table.columns.len() {
            return Err(BinlogStreamError::MissingTableMap);
        }
        let decompressed;
        let images = if rows.is_compressed {
            decompressed = long_event::decompress_rows(table, rows, self.settings.size_limit)?;
            &decompressed[..]
        } else {
            rows.images
        };
        let mut ids = MessageIds::new(&transaction.id_prefix, &mut transaction.index);
        self.builder.push_event(table, rows, images, &mut ids)?;
        let time = transaction
            .time_ms
            .unwrap_or(i64::from(event.seconds) * 1000);
        let is_withheld =
            table.key.is_empty() && self.position.awaits_snapshot(&table.database, &table.name);
        let mut window = self.windows.get_mut(&table.database, &table.name);
        let mut repair_window = self.repair_windows.get_mut(&table.database, &table.name);
        for (row_number, message) in (1..).zip(self.builder.finish(table, Some(time))) {
            // Changes skipped on resume are also newer than the snapshot.
            if let Some(window) = &mut window {
                window.record_change(&message);
            }
            if let Some(window) = &mut repair_window {
                window.record_change(&message);
            }
            if let Some(revocable) = &mut transaction.revocable {
                RevocableRows::record(revocable, table, &message);
            }
            if is_withheld || (event_index, row_number) <= self.resume_after {
                continue;
            }
            let is_partial = |row: &RowMetadata| !row.unchanged().is_empty();
            if message.operation == Operation::Create && message.row().is_some_and(is_partial) {
                let name = format!("{}.{}", table.database, table.name);
                return Err(BinlogStreamError::PartialRow(name));
            }
            self.output
                .push(message, event_index, row_number, transaction_start.take());
            transaction.emitted += 1;
            transaction.progress = (event_index, row_number);
        }
        Ok(())
    }

    /// Ends the current transaction. Streaming can resume after it.
    fn commit(&mut self) {
        self.position.at = self.next_offset;
        self.resume_after = (0, 0);
        let Some(transaction) = self.transaction.take() else {
            return;
        };
        self.catch_up();
        match transaction.gtid {
            Some(TransactionGtid::Mysql(server, number)) => self.gtids.add_mysql(&server, number),
            Some(TransactionGtid::MariaDb(domain, server, number)) => {
                self.gtids.add_mariadb(domain, server, number);
            }
            None => {}
        }
        if transaction.emitted > 0 {
            let position = self.position();
            self.output.end_transaction(position);
            self.has_unsaved_request = false;
        }
    }
}

/// Returns whether these are the columns of a MariaDB sequence, which is logged like a table.
fn is_sequence(columns: &[MappedColumn]) -> bool {
    const NAMES: [&str; 8] = [
        "next_not_cached_value",
        "minimum_value",
        "maximum_value",
        "start_value",
        "increment",
        "cache_size",
        "cycle_option",
        "cycle_count",
    ];
    columns.iter().map(|column| &*column.name).eq(NAMES)
}

#[cfg(test)]
mod tests;
