//! What is known about each captured table at the stream's position.

use std::collections::{BTreeMap, HashSet, VecDeque};

use hermod_sdk::TableDefinition;

use super::{alteration::PendingSchemaChange, compare::TableSchema};
use crate::source::{
    catalog::{MysqlCatalogTable, TableName},
    snapshot::chunk::BinlogCoordinates,
};

#[derive(Default)]
pub(crate) struct SchemaTracker {
    pub(crate) tables: BTreeMap<TableName, TrackedTable>,
    /// Readings that the stream has yet to reach, oldest first.
    readings: VecDeque<CatalogReading>,
    /// Tables that have such a reading, or that the catalog does not show.
    described: HashSet<TableName>,
    /// Whether the server has named the binlog file. After a failover, the position refers to
    /// another server's file until then.
    pub(crate) is_streaming: bool,
}

#[derive(Default)]
pub(crate) struct TrackedTable {
    /// The schema of the rows that sinks have, if it is known. It is not stored in the position,
    /// which every transaction carries.
    pub(crate) schema: Option<TableSchema>,
    /// Whether the catalog last showed a declared primary key. It is only a hint, because a
    /// statement that adds or drops the key is followed in any case.
    pub(crate) has_primary_key: bool,
    /// The generated columns that the catalog last showed, with their expressions.
    pub(crate) generated: Vec<(String, String)>,
    pub(crate) rows_estimated: Option<u64>,
    /// Number of rows that its latest snapshot has read since the source was opened.
    pub(crate) rows_copied: u64,
}

/// A table as the catalog showed it before the binlog reached `until`. If the stream gets there
/// without DDL for the table, the reading describes the table at the stream's position.
pub(crate) struct CatalogReading {
    pub(crate) name: TableName,
    /// `None` if the table does not exist or the account has no privileges on it.
    pub(crate) table: Option<MysqlCatalogTable>,
    pub(crate) definition: Option<TableDefinition>,
    pub(crate) until: BinlogCoordinates,
}

impl SchemaTracker {
    /// Returns a table's entry, creating it if necessary.
    pub(crate) fn entry(&mut self, name: &TableName) -> &mut TrackedTable {
        self.tables.entry(name.clone()).or_default()
    }

    /// Records a table that the catalog shows, whenever that was.
    pub(crate) fn record_catalog_table(&mut self, table: &MysqlCatalogTable) {
        let entry = self.entry(&table.table_name());
        entry.has_primary_key = table.has_primary_key;
        entry.generated.clone_from(&table.generated);
        entry.rows_estimated = Some(table.rows);
    }

    pub(crate) fn add_reading(&mut self, reading: CatalogReading) {
        if let Some(table) = &reading.table {
            self.record_catalog_table(table);
        }
        self.described.insert(reading.name.clone());
        self.readings.push_back(reading);
    }

    /// Discards a table's reading, because it may predate a DDL statement.
    pub(crate) fn discard_reading(&mut self, name: &TableName) {
        if self.described.remove(name) {
            self.readings.retain(|reading| reading.name != *name);
        }
    }

    /// Returns the position at which the oldest reading applies.
    pub(crate) fn next_reading(&self) -> Option<&BinlogCoordinates> {
        let reading = self.readings.front().filter(|_| self.is_streaming);
        reading.map(|reading| &reading.until)
    }

    /// Removes the oldest reading.
    pub(crate) fn take_reading(&mut self) -> Option<CatalogReading> {
        let reading = self.readings.pop_front()?;
        if reading.table.is_some() {
            self.described.remove(&reading.name);
        }
        Some(reading)
    }

    /// Returns the tables whose pending change needs a reading.
    pub(crate) fn undescribed(&self, pending: &[PendingSchemaChange]) -> Vec<TableName> {
        let names = pending.iter().map(|change| &change.table);
        let names = names.filter(|name| !self.described.contains(*name));
        names.cloned().collect()
    }

    pub(crate) fn has_schema(&self, name: &TableName) -> bool {
        let table = self.tables.get(name);
        table.is_some_and(|table| table.schema.is_some())
    }

    pub(crate) fn has_primary_key(&self, name: &TableName) -> bool {
        let table = self.tables.get(name);
        table.is_some_and(|table| table.has_primary_key)
    }

    /// Forgets a table's schema, but keeps listing the table.
    pub(crate) fn forget_schema(&mut self, name: &TableName) {
        self.discard_reading(name);
        self.entry(name).schema = None;
    }

    pub(crate) fn remove(&mut self, name: &TableName) {
        self.discard_reading(name);
        self.tables.remove(name);
    }
}
