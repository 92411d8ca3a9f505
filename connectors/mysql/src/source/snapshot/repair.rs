//! Reads individual rows again while the binlog is being streamed.
//!
//! The keys form one snapshot chunk, so a repaired row never overwrites a newer change.

use std::collections::HashSet;

use bytes::Bytes;
use hermod_connectors_sql::cascade::CascadeMark;
use hermod_sdk::{ConnectorError, ErrorKind, Message, Operation, RowMetadata};
use serde_json::{Map, Value};
use tokio::{
    sync::{OwnedSemaphorePermit, watch},
    task::JoinSet,
};

use super::{
    chunk::{BinlogCoordinates, ChunkKeyRange, ChunkReadError, TableChunkReader, binlog_end},
    connect, is_missing_object, wait_for_prepared,
    xa::XaListing,
};
use crate::{
    client::MysqlSession,
    source::{
        catalog::{self, TableName, scope::MysqlTableFilter},
        codec::{
            binlog::BinlogParseError,
            change::{MessageIds, RowMessageBuilder},
            table::MysqlCapturedTable,
            table_map::MappedColumn,
            value::charset::MysqlCharsets,
        },
        config::MysqlCdcConfig,
    },
};

/// Maximum number of keys in one request.
pub(crate) const MAX_REPAIR_KEYS: usize = 1000;
/// Maximum number of queued requests, separately for commands and for rollbacks.
pub(crate) const MAX_QUEUED_REPAIRS: usize = 100;

/// Rows to read again.
pub(crate) struct RepairRequest {
    pub(crate) table: TableName,
    /// Each with the key's columns as they appear in a payload.
    pub(crate) keys: Vec<Map<String, Value>>,
    /// Whether keys without a row are deleted at the sinks.
    pub(crate) deletes_missing: bool,
    /// A command's place in the queue, or `None` if the source made the request itself.
    pub(crate) permit: Option<OwnedSemaphorePermit>,
}

impl RepairRequest {
    /// Returns whether sinks may have wrong rows, through no fault of their own, until the request
    /// is done. Such a request must outlive a restart.
    pub(crate) fn is_mandatory(&self) -> bool {
        self.permit.is_none()
    }
}

/// The result of a read.
pub(crate) struct RepairedRows {
    /// Deletes for the keys that have no row, followed by the rows. `None` if the table cannot be
    /// read by these keys.
    pub(crate) messages: Option<Vec<Message>>,
    /// The deleted keys that contain text. A sink that ignores case, accents or trailing spaces
    /// may take them for the keys of live rows.
    pub(crate) ambiguous_keys: Vec<Map<String, Value>>,
    /// End of the binlog at the time the read finished.
    pub(crate) until: BinlogCoordinates,
}

/// Everything that a read needs.
pub(crate) struct RepairRead {
    pub(crate) config: MysqlCdcConfig,
    pub(crate) scope: MysqlTableFilter,
    pub(crate) charsets: MysqlCharsets,
    pub(crate) table: TableName,
    pub(crate) keys: Vec<Map<String, Value>>,
    pub(crate) deletes_missing: bool,
    pub(crate) id_prefix: String,
}

/// A request that is being read or is waiting for the stream to catch up.
pub(crate) struct ActiveRepair {
    /// Number of its deduplication window.
    pub(crate) window: u64,
    /// Identifies the repair in positions.
    pub(crate) id: u64,
    pub(crate) rows: Option<RepairedRows>,
    /// XA transactions that the stream has seen prepared but not yet committed or rolled back.
    prepared: watch::Sender<Vec<u32>>,
    /// Aborted when the repair is dropped.
    read: JoinSet<Result<RepairedRows, ConnectorError>>,
}

impl ActiveRepair {
    pub(crate) fn start(request: RepairRead, window: u64, id: u64, uncommitted: Vec<u32>) -> Self {
        let (prepared, still_prepared) = watch::channel(uncommitted.clone());
        let mut read = JoinSet::new();
        read.spawn(async move {
            wait_for_prepared(&uncommitted, still_prepared).await;
            request.run().await
        });
        Self {
            window,
            id,
            rows: None,
            prepared,
            read,
        }
    }

    pub(crate) fn set_prepared(&self, prepared: &[u32]) {
        if *self.prepared.borrow() != prepared {
            self.prepared.send_replace(prepared.to_vec());
        }
    }

    /// Waits for the read to finish, or forever if it already has.
    ///
    /// # Cancel safety
    /// This method is cancel safe.
    pub(crate) async fn wait(&mut self) -> Result<(), ConnectorError> {
        let Some(result) = self.read.join_next().await else {
            return std::future::pending().await;
        };
        let rows = result.map_err(|error| {
            let message = "cannot read the rows to repair: the reader task failed";
            ConnectorError::new(ErrorKind::Internal, message).with_source(error)
        })?;
        self.rows = Some(rows?);
        Ok(())
    }
}

impl RepairRead {
    async fn run(self) -> Result<RepairedRows, ConnectorError> {
        let mut session = connect(&self.config).await?;
        match self.read(&mut session).await {
            Ok(Some(rows)) => return Ok(rows),
            Ok(None) => {}
            Err(ChunkReadError::Query(error)) if is_missing_object(&error) => {}
            Err(error) => return Err(error.into()),
        }
        // If DDL is the cause, the stream finds it before this position and restarts the repair.
        Ok(RepairedRows {
            messages: None,
            ambiguous_keys: Vec::new(),
            until: binlog_end(&mut session).await?,
        })
    }

    async fn read(
        &self,
        session: &mut MysqlSession,
    ) -> Result<Option<RepairedRows>, ChunkReadError> {
        let table = catalog::find_table(session, &self.scope, &self.charsets, &self.table).await?;
        let Some(reader) = table.and_then(|table| TableChunkReader::try_new(table).ok()) else {
            return Ok(None);
        };
        let keys: Option<Vec<_>> = self.keys.iter().map(|key| reader.key_texts(key)).collect();
        let Some(keys) = keys.filter(|keys| !keys.is_empty()) else {
            return Ok(None);
        };
        let range = ChunkKeyRange {
            keys: keys.iter().map(|key| reader.literals(key)).collect(),
            ..ChunkKeyRange::default()
        };
        let chunk = reader
            .read_with_retry(session, &range, &self.id_prefix, XaListing::Optional)
            .await?;
        let rows: Vec<Message> = chunk.rows.into_iter().map(|(row, _)| row).collect();
        // Keys are compared exactly. If the server's collation matched another spelling, the
        // requested one is deleted before that row is written.
        let mut seen: HashSet<Option<Bytes>> = rows.iter().map(|row| row.key.clone()).collect();
        let mut columns = reader.definition.columns.iter();
        let has_text = columns.any(|column| column.is_key() && !column.charset.is_empty());
        let (mut messages, mut ambiguous_keys) = (Vec::new(), Vec::new());
        let deletes = deletes(&reader, &keys, &self.id_prefix)?;
        for (delete, key) in deletes.into_iter().zip(&self.keys) {
            if self.deletes_missing && seen.insert(delete.key.clone()) {
                messages.push(delete);
                ambiguous_keys.extend(has_text.then(|| key.clone()));
            }
        }
        messages.extend(rows);
        Ok(Some(RepairedRows {
            messages: Some(messages),
            ambiguous_keys,
            until: chunk.until,
        }))
    }
}

/// Builds a delete for each key. It is encoded like a row, so that equal keys have equal bytes.
fn deletes(
    reader: &TableChunkReader,
    keys: &[Vec<Vec<u8>>],
    id_prefix: &str,
) -> Result<Vec<Message>, BinlogParseError> {
    let definition = &reader.definition;
    let mut columns = definition.columns.clone();
    columns.retain(MappedColumn::is_key);
    // Keys are in index order, and payloads in table order.
    let order: Vec<usize> = columns
        .iter()
        .filter_map(|column| definition.key.iter().position(|name| *name == column.name))
        .collect();
    let table = MysqlCapturedTable::new(&definition.database, &definition.name, columns);
    let (mut builder, mut index) = (RowMessageBuilder::default(), 0);
    let id_prefix = format!("{id_prefix}-deleted");
    for key in keys {
        let fields = order.iter().map(|part| key.get(*part).map(Vec::as_slice));
        builder.push_text_row(&table, fields, &mut MessageIds::new(&id_prefix, &mut index))?;
    }
    let absent = definition.columns.iter().enumerate();
    let absent = absent.filter_map(|(index, column)| (!column.is_key()).then_some(index as u16));
    let row = RowMetadata::new(reader.table.row_schema.clone()).with_unchanged(absent);
    let messages = builder.finish(&table, None).map(|mut message| {
        message.operation = Operation::Delete;
        CascadeMark::Skipped.set(&mut message);
        message.before = Some(message.payload.bytes());
        message.set_row(Some(row.clone()));
        message
    });
    Ok(messages.collect())
}
