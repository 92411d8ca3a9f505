//! Tables as a sink would hold them.

use std::collections::{BTreeMap, HashMap};

use hermod_sdk::{ColumnChange, Message, Operation, TableEvent};
use serde_json::{Map, Value, json};

use super::TestServer;

type Fields = Map<String, Value>;

#[derive(Default)]
struct ReplicaTable {
    by_key: HashMap<String, Fields>,
    /// Keyless rows, with the number of copies of each.
    keyless_counts: BTreeMap<String, i64>,
}

#[derive(Default)]
pub(super) struct DatabaseReplica(HashMap<String, ReplicaTable>);

fn fields(json: &[u8]) -> Fields {
    serde_json::from_slice(json).expect("a row is an object")
}

/// Formats a row for comparison. NULLs are dropped, because a column added later is NULL in older
/// rows.
fn canonical(fields: Fields) -> String {
    let non_null = fields.into_iter().filter(|(_, value)| !value.is_null());
    // Sorted so that column order does not matter.
    let sorted: BTreeMap<_, _> = non_null.collect();
    json!(sorted).to_string()
}

fn alter_row(row: &mut Fields, changes: &[ColumnChange]) {
    for change in changes {
        match change {
            ColumnChange::Added { column, value } => {
                row.insert(column.to_string(), value.clone());
            }
            ColumnChange::Renamed { from, to } => {
                if let Some(value) = row.remove(&**from) {
                    row.insert(to.to_string(), value);
                }
            }
            ColumnChange::Dropped { column } => {
                row.remove(&**column);
            }
            other => panic!("unknown change: {other:?}"),
        }
    }
}

impl ReplicaTable {
    fn alter(&mut self, changes: &[ColumnChange]) {
        for row in self.by_key.values_mut() {
            alter_row(row, changes);
        }
        for (row, count) in std::mem::take(&mut self.keyless_counts) {
            let mut row = fields(row.as_bytes());
            alter_row(&mut row, changes);
            *self.keyless_counts.entry(canonical(row)).or_default() += count;
        }
    }
}

impl DatabaseReplica {
    pub(super) fn apply(&mut self, messages: &[Message]) {
        for message in messages {
            let table = self.0.entry(message.table.to_string()).or_default();
            if let Some(event) = message.table_event() {
                match event {
                    TableEvent::SchemaChange { changes, .. } => table.alter(changes),
                    _ => *table = ReplicaTable::default(),
                }
                continue;
            }
            let payload = message.payload.bytes();
            let Some(key) = &message.key else {
                if let Some(before) = &message.before {
                    let count = table.keyless_counts.entry(canonical(fields(before)));
                    let count = count.or_default();
                    // A sink would reject the change.
                    assert!(*count > 0, "no row matches {message:?}");
                    *count -= 1;
                }
                if message.operation != Operation::Delete {
                    *table
                        .keyless_counts
                        .entry(canonical(fields(&payload)))
                        .or_default() += 1;
                }
                continue;
            };
            let key = String::from_utf8_lossy(key).into_owned();
            let is_partial = message.row().is_some_and(|row| !row.unchanged().is_empty());
            match message.operation {
                Operation::Delete => {
                    table.by_key.remove(&key);
                }
                _ if is_partial => table
                    .by_key
                    .entry(key)
                    .or_default()
                    .extend(fields(&payload)),
                _ => {
                    table.by_key.insert(key, fields(&payload));
                }
            }
        }
    }

    pub(super) fn has(&self, table: &str, key: &str) -> bool {
        let table = self.0.get(table);
        table.is_some_and(|table| table.by_key.contains_key(key))
    }

    /// Compares a table with the server's, column by column, and returns the differences.
    pub(super) fn diff(&self, server: &dyn TestServer, database: &str, name: &str) -> Vec<String> {
        let columns = server.run(&format!(
            "SELECT COLUMN_NAME FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = '{database}' AND TABLE_NAME = '{name}'"
        ));
        let columns: Vec<_> = columns.lines().collect();
        let pairs: Vec<_> = columns
            .iter()
            .map(|name| format!("'{name}', {name}"))
            .collect();
        let rows = server.run(&format!(
            "SELECT JSON_OBJECT({}) FROM {database}.{name}",
            pairs.join(", ")
        ));
        let mut balance: BTreeMap<String, i64> = BTreeMap::new();
        for row in rows.lines() {
            *balance
                .entry(canonical(fields(row.as_bytes())))
                .or_default() += 1;
        }
        let Some(table) = self.0.get(name) else {
            return balance.into_keys().collect();
        };
        for row in table.by_key.values() {
            *balance.entry(canonical(row.clone())).or_default() -= 1;
        }
        for (row, count) in &table.keyless_counts {
            *balance.entry(row.clone()).or_default() -= count;
        }
        balance.retain(|_, count| *count != 0);
        let describe = |(row, count): (String, i64)| {
            let kind = if count > 0 { "missing" } else { "too many" };
            format!("{kind}: {}", row.chars().take(90).collect::<String>())
        };
        balance.into_iter().map(describe).collect()
    }
}
