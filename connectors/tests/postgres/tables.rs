//! Routing messages to tables and mapping fields to columns by name.

mod blocks;
mod columns;
mod privileges;
mod round_trips;
mod small_batches;
mod yugabyte;

use std::sync::Arc;

use hermod_sdk::{
    Column, ColumnKind, ErrorKind, IndexDefinition, Message, Operation, RowMetadata, RowSchema,
    SinkWriteResult, TableDefinition, TableEvent, TableNoticeKind,
};
use serde_json::{Value, json};

use super::{
    batch, config, context, create_schema, factory, open, open_as, outcome_codes, shared, write,
};

/// Builds a row schema column as a CDC source would report it.
fn column(name: &str, kind: ColumnKind, native: &str) -> Column {
    let mut column = Column::new(name.to_owned(), kind);
    column.native = native.to_owned().into();
    column
}

fn key(name: &str) -> Column {
    let mut key = column(name, ColumnKind::Integer, "bigint");
    (key.key, key.nullable, key.size) = (true, false, Some(64));
    key
}

fn note(size: Option<u32>) -> Column {
    let mut note = column("note", ColumnKind::Text, "text");
    note.size = size;
    note
}

fn notes_schema() -> Arc<RowSchema> {
    RowSchema::new(vec![key("id"), note(None)])
}

/// Builds a change event as a CDC source would emit it.
fn change(
    schema: &str,
    table: &str,
    operation: Operation,
    row_schema: &Arc<RowSchema>,
    row: &Value,
) -> Message {
    let mut message = Message::new(format!("{schema}.{table}"), row.to_string())
        .with_operation(operation)
        .with_table(table.to_owned())
        .with_row(RowMetadata::new(row_schema.clone()));
    message.schema = schema.to_owned().into();
    message
}

/// Builds a change event for a table with the columns `id` and `note`.
fn note_change(schema: &str, table: &str, operation: Operation, id: u64, note: &str) -> Message {
    let row = json!({"id": id, "note": note});
    change(schema, table, operation, &notes_schema(), &row)
}

/// Builds the event that a CDC source emits for a `TRUNCATE`.
fn truncate_event(schema: &str, table: &'static str) -> Message {
    let event = TableEvent::truncate(false, false);
    let mut message = Message::of_table("t", event).with_table(table);
    message.schema = schema.to_owned().into();
    message
}

fn select(sql: &str) -> String {
    shared().psql(sql).replace('\n', " ")
}

/// Builds a minimal sink configuration. It names a schema only so that tests do not share an offset
/// table.
fn minimal_config(schema: &str, overrides: Value) -> Value {
    config(shared(), &format!("{schema}.{{table}}"), overrides)
}

#[tokio::test]
async fn mirrors_source_table_names_by_default() {
    let server = shared().database();
    let config = json!({"connection_string": server.url(), "sslmode": "disable"});
    let mut sink = open(&config).await;
    let (create, update, delete) = (Operation::Create, Operation::Update, Operation::Delete);
    let order = |operation, id, note| note_change("shop", "Orders", operation, id, note);
    let line = |operation| note_change("public", "lines", operation, 1, "x");
    let first = [
        order(Operation::Snapshot, 1, "a"),
        line(create),
        order(create, 2, "b"),
        order(update, 1, "c"),
        line(delete),
    ];
    let first = batch(1, first);
    assert_eq!(sink.write(&first).await.unwrap(), SinkWriteResult::All);
    assert_eq!(
        server.sql("SELECT * FROM shop.\"Orders\" ORDER BY id"),
        "1|c\n2|b"
    );
    assert_eq!(server.sql("SELECT count(*) FROM public.lines"), "0");
    // Replayed changes are not applied twice, and new ones are applied on top.
    let second = [
        order(update, 1, "c"),
        line(delete),
        order(delete, 2, "b"),
        order(create, 2, "new"),
        order(delete, 1, "c"),
    ];
    let second = batch(4, second);
    assert_eq!(sink.write(&second).await.unwrap(), SinkWriteResult::All);
    assert_eq!(server.sql("SELECT * FROM shop.\"Orders\""), "2|new");
    let offset_query = "SELECT sequence FROM public.hermod_tokens WHERE stream <> ''";
    assert_eq!(server.sql(offset_query), "8");
    sink.close().await.unwrap();
}

#[tokio::test]
async fn copied_index_does_not_take_over_a_users_index_of_the_same_name() {
    let schema = create_schema();
    shared().psql(&format!(
        "CREATE TABLE {schema}.t (id bigint PRIMARY KEY, note text); \
         CREATE INDEX by_note ON {schema}.t (note, id)"
    ));
    let mut sink = open(&minimal_config(&schema, json!({}))).await;
    let unique = IndexDefinition::new("by_note", vec!["note".into()], true);
    let indexes = format!(
        "SELECT count(*), count(*) FILTER (WHERE indexname = 'by_note') FROM pg_indexes \
         WHERE schemaname = '{schema}' AND tablename = 't'"
    );

    for (seq, wanted, expected) in [(1, vec![unique], "3|1"), (2, Vec::new(), "2|1")] {
        let mut definition = TableDefinition::default();
        definition.indexes = wanted;
        let event = TableEvent::schema_change_with(&notes_schema(), Vec::new(), Some(definition));
        let message = Message::of_table(format!("event-{seq}"), event).with_table("t");

        let result = sink.write(&batch(seq, [message])).await.unwrap();

        assert_eq!(result, SinkWriteResult::All);
        assert_eq!(select(&indexes), expected);
    }
}

#[tokio::test]
async fn truncate_is_applied_in_order_within_batch() {
    let schema = create_schema();
    let row_schema = notes_schema();
    shared().psql(&format!(
        "CREATE TABLE {schema}.parent (id bigint PRIMARY KEY, note text); \
         CREATE TABLE {schema}.child (id bigint PRIMARY KEY REFERENCES {schema}.parent, note text)"
    ));
    let config = minimal_config(&schema, json!({}));
    assert_eq!(factory(&config).terms().events.len(), 2);
    let mut sink = open(&config).await;
    let row = |table, id| {
        change(
            &schema,
            table,
            Operation::Create,
            &row_schema,
            &json!({"id": id, "note": ""}),
        )
    };
    let truncate = |table: &'static str| truncate_event(&schema, table);
    let changes = [
        // Child rows arrive before their parents, as they may in an initial snapshot.
        row("child", 1),
        row("parent", 1),
        truncate("parent"),
        truncate("child"),
        truncate("never_seen"),
        row("parent", 2),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, changes)).await),
        "wwwwww"
    );
    assert_eq!(select(&format!("SELECT * FROM {schema}.parent")), "2|");
    assert_eq!(select(&format!("SELECT * FROM {schema}.child")), "");
}

#[tokio::test]
async fn truncates_target_only_if_it_has_single_source_table() {
    let schema = create_schema();
    let table = format!("{schema}.all");
    let config = config(shared(), &table, json!({"mapping": "auto"}));
    let row = |schema, id| note_change(schema, "t", Operation::Create, id, "");
    let mut sink = open(&config).await;
    let single_source = [row("a", 1), truncate_event("a", "t"), row("a", 2)];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, single_source)).await),
        "www"
    );
    let rows_query = format!("SELECT id FROM {table} ORDER BY id");
    assert_eq!(select(&rows_query), "2");
    let second_source = batch(4, [row("b", 3)]);
    assert_eq!(outcome_codes(&write(&mut sink, &second_source).await), "w");
    drop(sink);
    // Source tables seen before a restart still count.
    let mut sink = open(&config).await;
    let outcomes = write(&mut sink, &batch(5, [truncate_event("b", "t")])).await;
    assert_eq!(outcome_codes(&outcomes), "x");
    let reason = format!("{outcomes:?}");
    assert!(reason.contains("rows from other tables"), "{reason}");
    assert_eq!(select(&rows_query), "2 3");
}

#[tokio::test]
async fn unique_value_can_move_between_rows_but_conflict_is_rejected() {
    let schema = create_schema();
    shared().psql(&format!(
        "CREATE TABLE {schema}.users (id bigint PRIMARY KEY, note text UNIQUE)"
    ));
    let row_schema = notes_schema();
    let mut sink = open(&minimal_config(&schema, json!({}))).await;
    let row = |operation, id, note: &str| {
        change(
            &schema,
            "users",
            operation,
            &row_schema,
            &json!({"id": id, "note": note}),
        )
    };
    let first = [
        row(Operation::Create, 1, "a"),
        row(Operation::Create, 2, "b"),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, first)).await),
        "ww"
    );
    // If the batch were collapsed by key, the last two changes would swap values in one statement.
    let second = [
        row(Operation::Update, 1, "free"),
        row(Operation::Update, 2, "a"),
        row(Operation::Update, 1, "b"),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(3, second)).await),
        "www"
    );
    let rows_query = format!("SELECT id, note FROM {schema}.users ORDER BY id");
    assert_eq!(select(&rows_query), "1|b 2|a");
    let third = [
        row(Operation::Create, 44, "a"),
        row(Operation::Create, 3, "c"),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(6, third)).await),
        "xr"
    );
    assert_eq!(select(&rows_query), "1|b 2|a");
}

#[tokio::test]
async fn on_delete_marks_row_or_ignores_delete() {
    let row_schema = notes_schema();
    for (rule, expected) in [("mark", "1|a|t 2|new|f 3|c|t"), ("ignore", "1|a 2|new 3|c")] {
        let schema = create_schema();
        let mut sink = open(&minimal_config(&schema, json!({"on_delete": rule}))).await;
        let row = |operation, id, note: &str| {
            change(
                &schema,
                "t",
                operation,
                &row_schema,
                &json!({"id": id, "note": note}),
            )
        };
        let first = [
            row(Operation::Create, 1, "a"),
            row(Operation::Create, 2, "b"),
            row(Operation::Create, 3, "c"),
            row(Operation::Delete, 3, "c"),
        ];
        assert_eq!(
            outcome_codes(&write(&mut sink, &batch(1, first)).await),
            "wwww"
        );
        let second = [
            row(Operation::Delete, 1, "a"),
            row(Operation::Delete, 2, "b"),
            row(Operation::Create, 2, "new"),
            row(Operation::Delete, 77, "never there"),
        ];
        assert_eq!(
            outcome_codes(&write(&mut sink, &batch(5, second)).await),
            "wwww"
        );
        assert_eq!(
            select(&format!("SELECT * FROM {schema}.t ORDER BY id")),
            expected
        );
    }
}

#[tokio::test]
async fn schemaless_messages_fill_columns_of_existing_table() {
    let schema = create_schema();
    shared().psql(&format!(
        "CREATE TABLE {schema}.t (id bigserial PRIMARY KEY, \"Name\" text NOT NULL, at date, twice text GENERATED ALWAYS AS (\"Name\" || \"Name\") STORED)"
    ));
    let config = config(shared(), &format!("{schema}.t"), json!({"mapping": "auto"}));
    let mut sink = open(&config).await;
    let messages = [
        r#"{"Name": "a", "at": 0, "twice": "no", "other": 1}"#,
        r#"{"id": 1, "at": "2024-02-29"}"#,
        r"[1]",
        r#"{"Name": "b"}"#,
    ];
    let mut messages = messages.map(|payload| Message::new("x", payload));
    messages[1].operation = Operation::Update;
    let outcomes = write(&mut sink, &batch(1, messages.clone())).await;
    assert_eq!(outcome_codes(&outcomes), "wwxr");
    let [.., last] = messages;
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(4, [last])).await),
        "w"
    );
    assert_eq!(
        select(&format!("SELECT * FROM {schema}.t ORDER BY id")),
        "1|a|2024-02-29|aa 2|b||bb"
    );
}

#[tokio::test]
async fn i5_stale_owner_cannot_write_to_any_table() {
    let schema = create_schema();
    let config = minimal_config(&schema, json!({}));
    let mut old_owner = open(&config).await;
    let new_owner = open_as(&config, context(2)).await.unwrap();
    let row = change(
        &schema,
        "t",
        Operation::Create,
        &notes_schema(),
        &json!({"id": 1, "note": "a"}),
    );
    let error = old_owner.write(&batch(1, [row])).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Fenced);
    assert!(new_owner.committed().is_empty());
}

#[tokio::test]
async fn i12_change_that_merges_keys_by_case_marks_its_table() {
    use Operation::{Create, Delete, Update};

    let database = shared().database();
    database.sql("CREATE EXTENSION citext; CREATE TABLE t (k citext PRIMARY KEY)");
    let mut sink = open(&json!({"connection_string": database.url(), "sslmode": "disable"})).await;
    let mut text_key = column("k", ColumnKind::Text, "text");
    text_key.key = true;
    let schema = RowSchema::new(vec![text_key]);

    let cases = [
        ([(Create, "a"), (Create, "b")], false),
        ([(Create, "c"), (Create, "C")], true),
        ([(Update, "a"), (Create, "d")], false),
        ([(Delete, "b"), (Create, "B")], false),
        ([(Create, "A"), (Delete, "A")], true),
    ];
    for (first, (changes, merges)) in (1..).step_by(2).zip(cases) {
        let messages = changes
            .map(|(operation, key)| change("public", "t", operation, &schema, &json!({"k": key})));
        write(&mut sink, &batch(first, messages)).await;

        let is_marked = sink
            .take_notices()
            .iter()
            .any(|notice| notice.kind == TableNoticeKind::Diverged);
        assert_eq!(is_marked, merges, "{changes:?}");
    }
}
