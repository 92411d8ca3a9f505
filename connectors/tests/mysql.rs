//! Tests the `mysql` sink against a real MariaDB server.

mod contract;
mod interruptions;
mod rejections;
mod round_trips;
mod snapshots;
mod tables;

use std::sync::Arc;

use hermod_sdk::{
    Column, ColumnKind, Message, Operation, RowMetadata, RowSchema, Sink, SinkFactory,
};
use hermod_testkit::{MariaDbTestServer, ScopedTestDatabase};
use serde_json::{Value, json};

use super::postgres::{batch, context, outcome_codes, write};

pub(super) fn config(url: &str, mut overrides: Value) -> Value {
    overrides["connection_string"] = url.into();
    overrides["sslmode"] = "disable".into();
    overrides
}

fn factory(config: &Value) -> Arc<dyn SinkFactory> {
    hermod_connectors::sink("mysql")
        .expect("`mysql` is registered")
        .configure(config)
        .unwrap_or_else(|problems| panic!("{problems}"))
}

async fn open(
    database: &ScopedTestDatabase<'_, MariaDbTestServer>,
    overrides: Value,
) -> Box<dyn Sink> {
    let sink = factory(&config(&database.url(), overrides))
        .open(context(1))
        .await;
    sink.unwrap_or_else(|error| panic!("{}", error.report()))
}

/// Builds a row schema column as a CDC source would report it.
fn column(name: &str, kind: ColumnKind, native: &str, size: Option<u32>) -> Column {
    let mut column = Column::new(name.to_owned(), kind);
    (column.native, column.size) = (native.to_owned().into(), size);
    column
}

fn key(name: &str) -> Column {
    let mut key = column(name, ColumnKind::Integer, "bigint", Some(64));
    (key.key, key.nullable) = (true, false);
    key
}

fn notes_schema() -> Arc<RowSchema> {
    let note = column("note", ColumnKind::Text, "text", None);
    RowSchema::new(vec![key("id"), note])
}

/// Builds a change event as a CDC source would emit it.
fn change(table: &str, operation: Operation, schema: &Arc<RowSchema>, row: &Value) -> Message {
    Message::new(table.to_owned(), row.to_string())
        .with_operation(operation)
        .with_table(table.to_owned())
        .with_row(RowMetadata::new(schema.clone()))
}

/// Builds a change event for a table with the columns `id` and `note`.
fn note_change(table: &str, operation: Operation, id: u64, note: &str) -> Message {
    change(
        table,
        operation,
        &notes_schema(),
        &json!({"id": id, "note": note}),
    )
}

/// Runs a query and returns its rows on one line, with values separated by `|`.
pub(super) fn rows(database: &ScopedTestDatabase<'_, MariaDbTestServer>, sql: &str) -> String {
    database.sql(sql).replace('\t', "|").replace('\n', " ")
}
