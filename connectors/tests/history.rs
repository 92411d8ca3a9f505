//! Row history, which the SQL sinks keep when `history` is set.

use std::sync::Arc;

use hermod_sdk::{
    Column, ColumnKind, Message, Operation, RowMetadata, RowSchema, Sink, SinkFactory, TableEvent,
};
use hermod_testkit::MariaDbTestServer;
use serde_json::{Value, json};

use super::postgres::{batch, context, outcome_codes, shared, write};

const CREATE: Operation = Operation::Create;
const UPDATE: Operation = Operation::Update;
const DELETE: Operation = Operation::Delete;

fn row_schema() -> Arc<RowSchema> {
    let column = |name: &str, kind| {
        let mut column = Column::new(name.to_owned(), kind);
        column.size = (kind == ColumnKind::Integer).then_some(64);
        column
    };
    let mut id = column("id", ColumnKind::Integer);
    (id.key, id.nullable) = (true, false);
    let (note, level) = (
        column("note", ColumnKind::Text),
        column("level", ColumnKind::Integer),
    );
    RowSchema::new(vec![id, note, level])
}

/// Builds a change whose event time is `second` seconds into 2026.
fn change_at(second: i64, operation: Operation, row: &Value) -> Message {
    let mut row_info = RowMetadata::new(row_schema());
    if row.get("note").is_none() && operation == UPDATE {
        row_info = row_info.with_unchanged([1]);
    }
    let mut message = Message::new("m", row.to_string())
        .with_operation(operation)
        .with_table("things")
        .with_row(row_info);
    message.event_time_ms = Some(1_767_225_600_000 + second * 1000);
    message
}

fn thing(id: u64, note: &str, level: u64) -> Value {
    json!({"id": id, "note": note, "level": level})
}

async fn open(kind: &str, config: &Value) -> Box<dyn Sink> {
    let sink = hermod_connectors::sink(kind).expect("registered kind");
    let factory = sink.configure(config);
    let factory: Arc<dyn SinkFactory> = factory.unwrap_or_else(|problems| panic!("{problems}"));
    let sink = factory.open(context(1)).await;
    sink.unwrap_or_else(|error| panic!("{}", error.report()))
}

/// Checks that a sink keeps row history. `rows` returns all versions, with times in seconds since
/// the start of 2026.
async fn check_row_history(sink: &mut Box<dyn Sink>, rows: impl Fn() -> String) {
    let first = [
        change_at(1, CREATE, &thing(1, "a", 1)),
        change_at(1, CREATE, &thing(2, "b", 1)),
        change_at(2, UPDATE, &thing(1, "A", 1)),
        // This update changes nothing.
        change_at(3, UPDATE, &thing(1, "A", 1)),
        change_at(3, UPDATE, &thing(2, "c", 1)),
        change_at(4, UPDATE, &thing(2, "d", 1)),
    ];
    let first = batch(1, first);
    for _ in 0..2 {
        assert_eq!(outcome_codes(&write(sink, &first).await), "wwwwww");
        assert_eq!(rows(), "1|a|1|1|2 1|A|1|2|- 2|b|1|1|3 2|c|1|3|4 2|d|1|4|-");
    }
    let second = [
        // The source omits unchanged columns.
        change_at(5, UPDATE, &json!({"id": 1, "level": 7})),
        change_at(5, DELETE, &thing(2, "d", 1)),
        change_at(6, CREATE, &thing(2, "e", 1)),
        // Two changes with the same timestamp produce one version.
        change_at(6, UPDATE, &thing(2, "f", 2)),
        change_at(6, CREATE, &thing(3, "x", 1)),
        change_at(6, DELETE, &thing(3, "x", 1)),
    ];
    assert_eq!(
        outcome_codes(&write(sink, &batch(7, second)).await),
        "wwwwww"
    );
    assert_eq!(
        rows(),
        "1|a|1|1|2 1|A|1|2|5 1|A|7|5|- 2|b|1|1|3 2|c|1|3|4 2|d|1|4|5 2|f|2|6|-"
    );
    let mut truncate =
        Message::of_table("t", TableEvent::truncate(false, false)).with_table("things");
    truncate.event_time_ms = Some(1_767_225_600_000 + 9000);
    assert_eq!(
        outcome_codes(&write(sink, &batch(13, [truncate])).await),
        "w"
    );
    assert!(rows().ends_with("1|A|7|5|9 2|b|1|1|3 2|c|1|3|4 2|d|1|4|5 2|f|2|6|9"));

    check_late_changes(sink, rows).await;
}

async fn check_late_changes(sink: &mut Box<dyn Sink>, rows: impl Fn() -> String) {
    let before = rows();
    let decoded = [
        change_at(20, CREATE, &thing(4, "a", 1)),
        change_at(40, UPDATE, &thing(4, "b", 1)),
        // Between two versions, and before the first.
        change_at(30, UPDATE, &json!({"id": 4, "level": 2})),
        change_at(10, UPDATE, &thing(4, "c", 1)),
        // A late delete leaves a gap, which the next change partly fills.
        change_at(33, DELETE, &thing(4, "a", 2)),
        change_at(36, CREATE, &thing(4, "d", 1)),
        // A late change does not bring a deleted row back.
        change_at(20, CREATE, &thing(5, "a", 1)),
        change_at(40, DELETE, &thing(5, "a", 1)),
        change_at(30, UPDATE, &thing(5, "b", 1)),
    ]
    .map(|mut change| {
        change.metadata.set("debezium_source", "{}");
        change
    });
    let expected = format!(
        "{before} 4|c|1|10|20 4|a|1|20|30 4|a|2|30|33 4|d|1|36|40 4|b|1|40|- 5|a|1|20|30 5|b|1|30|40"
    );
    for first_seq in [14, 23] {
        let outcomes = write(sink, &batch(first_seq, decoded.clone())).await;
        assert_eq!(outcome_codes(&outcomes), "wwwwwwwww");
        assert_eq!(rows(), expected);
    }

    // From a CDC source, the last change is the current one, whatever its timestamp.
    let captured = [
        change_at(20, CREATE, &thing(6, "a", 1)),
        change_at(19, UPDATE, &thing(6, "b", 1)),
    ];
    assert_eq!(
        outcome_codes(&write(sink, &batch(32, captured)).await),
        "ww"
    );
    assert_eq!(rows(), format!("{expected} 6|b|1|20|-"));

    let mut replayed = change_at(15, UPDATE, &thing(6, "c", 1));
    replayed.metadata.set("overtaken", "true");
    assert_eq!(
        outcome_codes(&write(sink, &batch(34, [replayed])).await),
        "w"
    );
    assert_eq!(rows(), format!("{expected} 6|c|1|15|20 6|b|1|20|-"));
}

/// Returns a query for all versions. `seconds` builds the SQL expression for a time column.
fn versions_query(table: &str, seconds: impl Fn(&str) -> String) -> String {
    format!(
        "SELECT id, note, level, {}, COALESCE({}, '-') FROM {table} ORDER BY id, valid_from",
        seconds("valid_from"),
        seconds("valid_to")
    )
}

#[tokio::test]
async fn sqlite_keeps_row_history() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("shop.db");
    let mut sink = open("sqlite", &json!({"path": path, "history": {}})).await;
    let sql = versions_query("things", |time| {
        format!("CAST(strftime('%s', {time}) - 1767225600 AS TEXT)")
    });
    check_row_history(&mut sink, || {
        let output = crate::sqlite::run_sqlite(&path, &sql);
        let rows = String::from_utf8(output.stdout).unwrap();
        rows.trim_end().replace('\n', " ")
    })
    .await;
}

#[tokio::test]
#[ignore = "long: repeats the scenario with another server"]
async fn mysql_keeps_row_history() {
    let database = MariaDbTestServer::shared().database();
    let config = super::mysql::config(&database.url(), json!({"history": {}}));
    let mut sink = open("mysql", &config).await;
    let sql = versions_query("things", |time| {
        format!("CAST(TIMESTAMPDIFF(SECOND, '2026-01-01', {time}) AS CHAR)")
    });
    check_row_history(&mut sink, || super::mysql::rows(&database, &sql)).await;
}

#[tokio::test]
async fn postgres_keeps_row_history() {
    let server = shared().database();
    let config = json!({"connection_string": server.url(), "sslmode": "disable", "history": {}, "table": "things", "mapping": "auto"});
    let mut sink = open("postgres", &config).await;
    let sql = versions_query("things", |time| {
        format!("(extract(epoch FROM {time})::bigint - 1767225600)::text")
    });
    check_row_history(&mut sink, || server.sql(&sql).replace('\n', " ")).await;
}

#[tokio::test]
async fn history_columns_of_existing_table_are_configurable() {
    let server = shared().database();
    server.sql(
        "CREATE TABLE dim (key serial PRIMARY KEY, id bigint NOT NULL, note text, level bigint, since timestamptz NOT NULL, until timestamptz, by_hand text)",
    );
    let config = json!({
        "connection_string": server.url(), "sslmode": "disable", "table": "dim", "mapping": "auto",
        "history": {"from": "since", "to": "until", "by": ["id"], "of": ["note"]}});
    let mut sink = open("postgres", &config).await;
    let first = [change_at(1, CREATE, &thing(1, "a", 1))];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, first)).await),
        "w"
    );
    server.sql("UPDATE dim SET by_hand = 'vip'");
    let second = [
        change_at(2, UPDATE, &thing(1, "a", 5)),
        change_at(3, UPDATE, &thing(1, "b", 6)),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(2, second)).await),
        "ww"
    );
    assert_eq!(
        server.sql("SELECT key, id, note, level, until IS NULL, by_hand FROM dim ORDER BY since"),
        "1|1|a|5|f|vip\n2|1|b|6|t|vip"
    );
}

#[tokio::test]
async fn rejects_table_whose_key_allows_only_one_version() {
    let server = shared().database();
    server.sql("CREATE TABLE things (id bigint PRIMARY KEY, note text, level bigint)");
    let config = json!({"connection_string": server.url(), "sslmode": "disable", "history": {}, "table": "things", "mapping": "auto"});
    let mut sink = open("postgres", &config).await;
    let error = sink
        .write(&batch(1, [change_at(1, CREATE, &thing(1, "a", 1))]))
        .await;
    let error = error.unwrap_err().report();
    assert!(error.contains("only one row per entity"), "{error}");
    let columns = "SELECT string_agg(attname, ' ' ORDER BY attnum) FROM pg_attribute
        WHERE attrelid = 'things'::regclass AND attnum > 0 AND NOT attisdropped";
    assert_eq!(server.sql(columns).trim(), "id note level");
}
