//! Tests the `postgres` sink against a real server.

mod columns;
mod connections;
mod contract;
mod failures;
mod fencing;
mod rejections;
mod tables;
mod tls;
mod values;

use std::sync::{
    Arc,
    atomic::{AtomicU32, Ordering},
};

use hermod_sdk::{
    Batch, BatchToken, ConnectorError, Message, Operation, RecordOutcome, Sink, SinkContext,
    SinkFactory, SinkOwnership, SinkRecord, SinkWriteResult,
};
use hermod_testkit::PostgresTestServer;
use serde_json::{Value, json};

/// Returns the server shared by all non-destructive tests. Each test uses its own schema.
pub(super) fn shared() -> &'static PostgresTestServer {
    PostgresTestServer::shared()
}

/// Creates a schema for one test, so that it has its own offset table.
fn create_schema() -> String {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let name = format!("s{}", COUNT.fetch_add(1, Ordering::Relaxed));
    shared().psql(&format!("CREATE SCHEMA {name}"));
    name
}

fn config(server: &PostgresTestServer, table: &str, mut overrides: Value) -> Value {
    overrides["connection_string"] = server.url().into();
    overrides["sslmode"] = "disable".into();
    overrides["table"] = table.into();
    overrides
}

fn factory(config: &Value) -> Arc<dyn SinkFactory> {
    hermod_connectors::sink("postgres")
        .expect("`postgres` is registered")
        .configure(config)
        .unwrap_or_else(|problems| panic!("{problems}"))
}

pub(super) fn context(epoch: u64) -> SinkContext {
    SinkContext {
        workflow: "w".into(),
        sink: "s".into(),
        stream: "n1/1".into(),
        epoch,
        tenure: SinkOwnership::Owner,
    }
}

async fn open(config: &Value) -> Box<dyn Sink> {
    open_as(config, context(1))
        .await
        .expect("the sink can be opened")
}

async fn open_as(config: &Value, cx: SinkContext) -> Result<Box<dyn Sink>, ConnectorError> {
    factory(config).open(cx).await
}

/// Builds a batch for stream `n1/1` at epoch 1.
pub(super) fn batch(first: u64, messages: impl IntoIterator<Item = Message>) -> Batch {
    let records: Vec<_> = messages
        .into_iter()
        .zip(first..)
        .map(|(message, seq)| SinkRecord { seq, message })
        .collect();
    let token = BatchToken {
        stream: "n1/1".into(),
        epoch: 1,
        first,
        last: first + records.len() as u64 - 1,
        position: None,
    };
    Batch { records, token }
}

fn message(id: &str, payload: &str) -> Message {
    Message::new(id, payload.to_owned())
}

fn delete(id: &str) -> Message {
    message(id, "").with_operation(Operation::Delete)
}

pub(super) async fn write(sink: &mut Box<dyn Sink>, batch: &Batch) -> Vec<RecordOutcome> {
    match sink.write(batch).await.expect("the write should succeed") {
        SinkWriteResult::All => vec![RecordOutcome::Written; batch.records.len()],
        SinkWriteResult::Each(outcomes) => outcomes,
    }
}

/// Encodes outcomes as one character each: `w` for written, `x` for rejected, `r` for retry.
pub(super) fn outcome_codes(outcomes: &[RecordOutcome]) -> String {
    outcomes
        .iter()
        .map(|outcome| match outcome {
            RecordOutcome::Written => 'w',
            RecordOutcome::Rejected { .. } => 'x',
            RecordOutcome::Retry { .. } => 'r',
        })
        .collect()
}

fn rows(table: &str) -> String {
    let sql = format!("SELECT id || '=' || COALESCE(data::text, 'NULL') FROM {table} ORDER BY id");
    shared().psql(&sql).replace('\n', " ")
}

fn committed_offsets(schema: &str) -> String {
    shared().psql(&format!(
        "SELECT stream, epoch, sequence FROM {schema}.hermod_tokens WHERE stream <> ''"
    ))
}

#[tokio::test]
async fn creates_table_and_last_message_per_id_wins() {
    let schema = create_schema();
    let table = format!("{schema}.Orders");
    let mut sink = open(&config(shared(), &table, json!({}))).await;
    let first = batch(1, [message("a", "{\"n\": 1}"), message("b", "{\"n\": 2}")]);
    assert_eq!(sink.write(&first).await.unwrap(), SinkWriteResult::All);
    let second = batch(
        3,
        [
            message("a", "{\"n\": 3}"),
            message("c", "{\"n\": 4}"),
            message("c", "{\"n\": 5}"),
        ],
    );
    assert_eq!(sink.write(&second).await.unwrap(), SinkWriteResult::All);
    let quoted = format!("{schema}.\"Orders\"");
    assert_eq!(rows(&quoted), r#"a={"n": 3} b={"n": 2} c={"n": 5}"#);
    assert_eq!(committed_offsets(&schema), "n1/1|1|5");
    sink.close().await.unwrap();
}

#[tokio::test]
async fn applies_deletes_and_last_operation_per_id_wins() {
    let schema = create_schema();
    let table = format!("{schema}.t");
    let mut sink = open(&config(shared(), &table, json!({}))).await;
    write(
        &mut sink,
        &batch(1, ["a", "b", "c"].map(|id| message(id, "1"))),
    )
    .await;
    let second = batch(
        4,
        [
            delete("a"),
            delete("b"),
            message("b", "2"),
            message("d", "3"),
            delete("d"),
            delete("never"),
        ],
    );
    assert_eq!(sink.write(&second).await.unwrap(), SinkWriteResult::All);
    assert_eq!(rows(&table), "b=2 c=1");
}

#[tokio::test]
async fn redelivered_batch_is_not_applied_twice() {
    let schema = create_schema();
    let table = format!("{schema}.log");
    // With no key and no upsert, only the committed offset prevents duplicates.
    let config = config(
        shared(),
        &table,
        json!({
            "operation_mode": "insert",
            "columns": [{"source_field": "$payload", "target_column": "data", "data_type": "jsonb"}],
        }),
    );
    let count_query = format!("SELECT count(*) FROM {table}");
    let mut sink = open(&config).await;
    let first = batch(1, ["1", "2", "3"].map(|n| message(n, n)));
    for _ in 0..3 {
        assert_eq!(sink.write(&first).await.unwrap(), SinkWriteResult::All);
    }
    assert_eq!(shared().psql(&count_query), "3");
    // The redelivery overlaps new messages, as it does when batch boundaries change after a crash.
    let overlapping = batch(2, ["2", "3", "4", "5"].map(|n| message(n, n)));
    assert_eq!(
        sink.write(&overlapping).await.unwrap(),
        SinkWriteResult::All
    );
    assert_eq!(shared().psql(&count_query), "5");

    let mut sink = open_as(&config, context(2)).await.unwrap();
    assert_eq!(sink.committed()[0].last, 5);
    let mut redelivered = overlapping.clone();
    redelivered.token.epoch = 2;
    assert_eq!(
        sink.write(&redelivered).await.unwrap(),
        SinkWriteResult::All
    );
    assert_eq!(shared().psql(&count_query), "5");
}

#[tokio::test]
async fn two_sinks_on_one_table_have_separate_offsets_and_do_not_deadlock() {
    let schema = create_schema();
    let config = config(shared(), &format!("{schema}.t"), json!({}));
    let mut second_context = context(1);
    second_context.sink = "s2".into();
    let (mut first_sink, mut second_sink) = (
        open(&config).await,
        open_as(&config, second_context).await.unwrap(),
    );
    let (mut first, mut second) = (Vec::new(), Vec::new());
    for n in 0..200 {
        first.push(message(&format!("a{n}"), "1"));
        second.push(message(&format!("b{n}"), "2"));
    }
    // Both sinks write these keys in opposite order, which must not deadlock.
    for n in 0..50 {
        first.push(message(&format!("k{n}"), "1"));
        second.push(message(&format!("k{}", 49 - n), "2"));
    }
    for (round, start) in (0..5).zip((1..).step_by(250)) {
        let (a, b) = (batch(start, first.clone()), batch(start, second.clone()));
        let (a, b) = tokio::join!(first_sink.write(&a), second_sink.write(&b));
        assert_eq!(
            (a.unwrap(), b.unwrap()),
            (SinkWriteResult::All, SinkWriteResult::All),
            "{round}"
        );
    }
    let count = shared().psql(&format!("SELECT count(*) FROM {schema}.t"));
    assert_eq!(count, "450");
    assert_eq!(committed_offsets(&schema), "n1/1|1|1250\nn1/1|1|1250");
}

#[tokio::test]
async fn maps_payload_fields_to_typed_columns() {
    let schema = create_schema();
    let table = format!("{schema}.orders");
    let config = config(
        shared(),
        &table,
        json!({"columns": [
            {"source_field": "customer.id", "target_column": "customer", "is_primary_key": true, "data_type": "bigint"},
            {"source_field": "no", "target_column": "no", "is_primary_key": true, "data_type": "int"},
            {"source_field": "total", "target_column": "total", "data_type": "numeric"},
            {"source_field": "at", "target_column": "at", "data_type": "timestamptz"},
            {"source_field": "lines", "target_column": "lines", "data_type": "jsonb"},
            {"source_field": "$operation", "target_column": "op"},
        ]}),
    );
    let mut sink = open(&config).await;
    let insert = message(
        "x",
        r#"{"customer": {"id": 9007199254740993}, "no": 1, "total": 0.10, "at": "2024-02-29T12:00:00+02:00", "lines": [{"sku": "é"}]}"#,
    );
    let update = message(
        "y",
        r#"{"customer": {"id": "9007199254740993"}, "no": "1.0", "total": null}"#,
    )
    .with_operation(Operation::Update);
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, [insert.clone()])).await),
        "w"
    );
    let select = format!("SELECT * FROM {table}");
    assert_eq!(
        shared().psql(&select),
        r#"9007199254740993|1|0.10|2024-02-29 10:00:00+00|[{"sku": "é"}]|event"#
    );
    // `1.0` parses as 1, so it matches both the other message in the batch and the existing row.
    let updates = batch(
        2,
        [insert.clone().with_operation(Operation::Update), update],
    );
    assert_eq!(outcome_codes(&write(&mut sink, &updates).await), "ww");
    assert_eq!(shared().psql(&select), "9007199254740993|1||||update");
    let micros = r#"{"customer": {"id": 1}, "no": 1, "at": 1709200800000000}"#;
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(4, [message("z", micros)])).await),
        "w"
    );
    let deletion = batch(5, [insert.with_operation(Operation::Delete)]);
    assert_eq!(outcome_codes(&write(&mut sink, &deletion).await), "w");
    assert_eq!(shared().psql(&select), "1|1||2024-02-29 10:00:00+00||event");
}

#[tokio::test]
async fn upserts_into_table_with_only_key_columns() {
    let schema = create_schema();
    let table = format!("{schema}.pairs");
    let config = config(
        shared(),
        &table,
        json!({"columns": [
            {"source_field": "a", "target_column": "a", "is_primary_key": true},
            {"source_field": "b", "target_column": "b", "is_primary_key": true},
        ]}),
    );
    let mut sink = open(&config).await;
    for start in [1, 3] {
        let pairs = [r#"{"a": 1, "b": 2}"#, r#"{"a": 1, "b": 3}"#].map(|pair| message("x", pair));
        assert_eq!(
            outcome_codes(&write(&mut sink, &batch(start, pairs)).await),
            "ww"
        );
    }
    assert_eq!(
        shared().psql(&format!("SELECT * FROM {table} ORDER BY b")),
        "1|2\n1|3"
    );
}

#[tokio::test]
async fn committed_offset_covers_filtered_messages() {
    let schema = create_schema();
    let mut sink = open(&config(shared(), &format!("{schema}.t"), json!({}))).await;
    let mut with_gaps = batch(10, [message("a", "1")]);
    (with_gaps.token.first, with_gaps.token.last) = (3, 90);
    assert_eq!(sink.write(&with_gaps).await.unwrap(), SinkWriteResult::All);
    assert_eq!(committed_offsets(&schema), "n1/1|1|90");
}

#[tokio::test]
async fn probe_creates_nothing() {
    let schema = create_schema();
    let config = config(shared(), &format!("{schema}.t"), json!({}));
    factory(&config).probe().await.unwrap();
    let table_count = shared().psql(&format!(
        "SELECT count(*) FROM pg_tables WHERE schemaname = '{schema}'"
    ));
    assert_eq!(table_count, "0");
}
