//! Corrects rows that were emitted and then rolled back (I12).
//!
//! The binlog has the rows of an XA transaction as soon as it is prepared. They are emitted at that
//! point, because holding them back would take unbounded memory. After a rollback, the affected
//! rows are read again, or their tables if the keys are unknown.

use std::{collections::HashSet, sync::Arc};

use bytes::Bytes;
use hermod_sdk::{Column, ColumnKind, Message, RowSchema};
use serde_json::{Map, Value};

use super::BinlogDecoder;
use crate::source::{
    catalog::TableName,
    codec::table::MysqlCapturedTable,
    snapshot::{
        repair::{MAX_QUEUED_REPAIRS, MAX_REPAIR_KEYS, RepairRequest},
        xa::{InDoubtTransactions, hash_xid},
    },
};

/// Maximum number of prepared transactions whose keys are kept.
const MAX_TRACKED_TRANSACTIONS: usize = 1000;
const REASON: &str = "a transaction was rolled back after its rows were emitted";

/// The rows of one table that a transaction may still roll back.
#[derive(Clone)]
pub(super) struct RevocableRows {
    table: TableName,
    schema: Arc<RowSchema>,
    /// `None` if there are too many rows, or they have no key.
    keys: Option<HashSet<Bytes>>,
}

impl RevocableRows {
    /// Adds a change to a transaction's list.
    pub(super) fn record(list: &mut Vec<Self>, table: &MysqlCapturedTable, message: &Message) {
        let is_same = |rows: &Self| table.name == rows.table.1 && table.database == rows.table.0;
        let index = list.iter().position(is_same).unwrap_or_else(|| {
            list.push(Self {
                table: (table.database.to_string(), table.name.to_string()),
                schema: Arc::clone(&table.row_schema),
                keys: Some(HashSet::new()),
            });
            list.len() - 1
        });
        let rows = &mut list[index];
        let keys = rows.keys.take().filter(|keys| keys.len() < MAX_REPAIR_KEYS);
        if let (Some(mut keys), Some(key)) = (keys, &message.key) {
            // Copy the key so that it does not pin the whole event's buffer.
            keys.insert(Bytes::copy_from_slice(key));
            rows.keys = Some(keys);
        }
    }

    /// Converts the message keys back to column values.
    fn key_values(&self) -> Option<Vec<Map<String, Value>>> {
        let columns: Vec<&Column> = self.schema.key().collect();
        let parse = |key: &Bytes| {
            let values: Vec<Value> = match columns[..] {
                [only] if !is_number(only) => {
                    vec![String::from_utf8_lossy(key).into_owned().into()]
                }
                [_] => vec![serde_json::from_slice(key).ok()?],
                _ => serde_json::from_slice(key).ok()?,
            };
            let names = columns.iter().map(|column| column.name.to_string());
            Some(names.zip(values).collect::<Map<String, Value>>())
        };
        self.keys.as_ref()?.iter().map(parse).collect()
    }
}

fn is_number(column: &Column) -> bool {
    matches!(
        column.kind,
        ColumnKind::Integer | ColumnKind::Unsigned | ColumnKind::Decimal
    )
}

impl BinlogDecoder {
    /// Queues the rows to be read again.
    pub(super) fn undo(&mut self, revocable: Vec<RevocableRows>) {
        for rows in revocable {
            let queued = self.repairs.iter().filter(|queued| queued.is_mandatory());
            let has_room = queued.count() < MAX_QUEUED_REPAIRS;
            let Some(keys) = rows.key_values().filter(|_| has_room) else {
                self.resnapshot(&rows.table, REASON);
                continue;
            };
            self.record_repairing(&rows.table);
            self.repairs.push_back(RepairRequest {
                table: rows.table,
                keys,
                deletes_missing: true,
                permit: None,
            });
        }
    }

    /// Reads these keys again after the current repair has deleted them. In a case-insensitive sink,
    /// deleting `ABC` removes the live row `abc`, and the repair omits that row if the binlog has
    /// changed or created it in the meantime.
    pub(crate) fn restore_after_repair(&mut self, keys: Vec<Map<String, Value>>) {
        let Some(current) = self.repairs.front().filter(|_| !keys.is_empty()) else {
            return;
        };
        let table = current.table.clone();
        self.record_repairing(&table);
        let request = RepairRequest {
            table,
            keys,
            deletes_missing: false,
            permit: None,
        };
        self.repairs.insert(1, request);
    }

    fn record_repairing(&mut self, table: &TableName) {
        if !self.position.repairing.contains(table) {
            self.position.repairing.push(table.clone());
        }
        self.has_unsaved_request = true;
    }

    /// Removes the first repair request. `was_read` is `false` if its rows could not be read.
    pub(crate) fn finish_repair(&mut self, was_read: bool) {
        let Some(request) = self.repairs.pop_front() else {
            return;
        };
        let table = &request.table;
        self.has_unsaved_request = true;
        if !request.is_mandatory() {
            if !was_read {
                let (database, name) = table;
                let warning = format!(
                    "cannot repair rows of `{database}.{name}`: the table or its key has changed"
                );
                self.warn(self.position.at, &warning);
            }
            return;
        }
        if !was_read {
            self.resnapshot(
                table,
                "rows that must be corrected cannot be read by their keys",
            );
        }
        let mut queued = self.repairs.iter();
        if !queued.any(|queued| queued.is_mandatory() && queued.table == *table) {
            self.position.repairing.retain(|other| other != table);
        }
    }

    /// Replaces the repairs that a restart has interrupted with snapshots.
    pub(crate) fn resume_repairs(&mut self) {
        for table in std::mem::take(&mut self.position.repairing) {
            self.resnapshot(&table, "the source stopped while it was correcting rows");
        }
    }

    /// Records a prepared XA transaction. Its changes have been emitted but may still be rolled
    /// back.
    pub(super) fn record_prepared(&mut self, id: &str) {
        let id = hash_xid(id);
        self.end_prepared(id, false);
        let Some(transaction) = &mut self.transaction else {
            return;
        };
        if transaction.events > 0
            && let Some(watermark) = &mut self.position.ahead
        {
            watermark.prepared.push(id);
        }
        if transaction.index == 0 {
            return;
        }
        self.position.prepared.push(id);
        let Some(revocable) = transaction.revocable.take() else {
            return;
        };
        for rows in &revocable {
            if !self.position.prepared_tables.contains(&rows.table) {
                self.position.prepared_tables.push(rows.table.clone());
            }
        }
        if self.prepared_rows.len() < MAX_TRACKED_TRANSACTIONS {
            self.prepared_rows.insert(id, revocable);
        }
    }

    /// Handles the commit or rollback of the prepared transaction with this XID hash.
    pub(super) fn end_prepared(&mut self, id: u32, is_rolled_back: bool) {
        let was_emitted = self.position.prepared.contains(&id);
        self.position.prepared.retain(|other| *other != id);
        if let Some(watermark) = &mut self.position.ahead {
            watermark.prepared.retain(|other| *other != id);
        }
        let revocable = self.prepared_rows.remove(&id);
        if was_emitted && is_rolled_back {
            match revocable {
                Some(revocable) => self.undo(revocable),
                None => self.undo_unknown_rows(),
            }
        }
        if self.position.prepared.is_empty() {
            self.position.prepared_tables.clear();
        }
    }

    /// Undoes a transaction that was prepared before the source was opened.
    fn undo_unknown_rows(&mut self) {
        let mut tables = self.position.prepared_tables.clone();
        // Earlier versions did not record the tables.
        if tables.is_empty() {
            tables.extend(self.schemas.tables.keys().cloned());
        }
        tables.retain(|(database, table)| self.scope.contains(database, table));
        for table in &tables {
            self.resnapshot(table, REASON);
        }
    }

    /// Records prepared transactions that the server no longer lists.
    pub(crate) fn set_in_doubt(&mut self, in_doubt: InDoubtTransactions) {
        self.in_doubt = Some(in_doubt).filter(|in_doubt| !in_doubt.ids.is_empty());
        self.catch_up();
    }

    /// Undoes the in-doubt transactions once it is clear that the binlog has no commit or rollback
    /// for them, which means that they were lost in a server crash.
    pub(super) fn resolve_in_doubt(&mut self) {
        let position = &self.position;
        let is_reached = |in_doubt: &mut InDoubtTransactions| {
            let until = &in_doubt.until;
            position.compare(&until.file, until.offset).is_ge()
        };
        let Some(in_doubt) = self.in_doubt.take_if(is_reached) else {
            return;
        };
        for id in in_doubt.ids {
            self.end_prepared(id, true);
        }
    }
}
