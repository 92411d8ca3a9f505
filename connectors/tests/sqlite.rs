//! Tests the `sqlite` sink, reading its files with the `sqlite3` CLI.

mod rejections;

use std::{
    io::{Read as _, Write as _},
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    sync::Arc,
};

use async_trait::async_trait;
use hermod_sdk::{
    Column, ColumnKind, ErrorKind, Message, Operation, RowMetadata, RowSchema, Sink, SinkFactory,
    SinkWriteResult, SourceOpener, TableEvent,
    testkit::{SinkDriver, TargetEffect, check_sink},
};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::postgres::{batch, context, outcome_codes, write};

const CREATE: Operation = Operation::Create;
const UPDATE: Operation = Operation::Update;
const DELETE: Operation = Operation::Delete;

fn factory(path: &Path, mut overrides: Value) -> Arc<dyn SinkFactory> {
    overrides["path"] = path.to_str().unwrap().into();
    hermod_connectors::sink("sqlite")
        .expect("`sqlite` is registered")
        .configure(&overrides)
        .unwrap_or_else(|problems| panic!("{problems}"))
}

/// Runs SQL with the CLI. Like any client of a file that others use, it waits for their locks.
pub(super) fn run_sqlite(file: &Path, sql: &str) -> Output {
    let mut command = Command::new("sqlite3");
    command.args(["-cmd", ".timeout 30000"]).arg(file).arg(sql);
    command.output().expect("`sqlite3` can be run")
}

/// A database file in a temporary directory.
pub(super) struct TempSqliteFile(TempDir);

impl TempSqliteFile {
    pub(super) fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    pub(super) fn path(&self) -> PathBuf {
        self.0.path().join("shop.db")
    }

    async fn open(&self, overrides: Value) -> Box<dyn Sink> {
        let sink = factory(&self.path(), overrides).open(context(1)).await;
        sink.unwrap_or_else(|error| panic!("{}", error.report()))
    }

    /// Runs SQL on the file and returns the rows on one line.
    pub(super) fn sql(&self, sql: &str) -> String {
        let output = run_sqlite(&self.path(), sql);
        assert!(output.status.success(), "{output:?}");
        let rows = String::from_utf8(output.stdout).unwrap();
        rows.trim_end().replace('\n', " ")
    }
}

fn column(name: &str, kind: ColumnKind, size: Option<u32>) -> Column {
    let mut column = Column::new(name.to_owned(), kind);
    column.size = size;
    column
}

fn key(name: &str) -> Column {
    let mut key = column(name, ColumnKind::Integer, Some(64));
    (key.key, key.nullable) = (true, false);
    key
}

fn notes_schema() -> Arc<RowSchema> {
    RowSchema::new(vec![key("id"), column("note", ColumnKind::Text, None)])
}

fn change(table: &str, operation: Operation, row_schema: &Arc<RowSchema>, row: &Value) -> Message {
    Message::new(table.to_owned(), row.to_string())
        .with_operation(operation)
        .with_table(table.to_owned())
        .with_row(RowMetadata::new(row_schema.clone()))
}

fn note_change(table: &str, operation: Operation, id: u64, note: &str) -> Message {
    change(
        table,
        operation,
        &notes_schema(),
        &json!({"id": id, "note": note}),
    )
}

#[tokio::test]
async fn mirrors_source_table_names_by_default() {
    let file = TempSqliteFile::new();
    let mut sink = file.open(json!({})).await;
    let first = batch(
        1,
        [
            note_change("orders", Operation::Snapshot, 1, "a"),
            note_change("lines", CREATE, 1, "x"),
            note_change("orders", CREATE, 2, "b"),
            note_change("orders", UPDATE, 1, "c"),
            note_change("lines", DELETE, 1, "x"),
        ],
    );
    for _ in 0..2 {
        // A replayed batch is not applied twice.
        assert_eq!(sink.write(&first).await.unwrap(), SinkWriteResult::All);
        assert_eq!(file.sql("SELECT * FROM orders ORDER BY id"), "1|c 2|b");
        assert_eq!(file.sql("SELECT count(*) FROM lines"), "0");
    }
    sink.close().await.unwrap();
    let sink = factory(&file.path(), json!({}))
        .open(context(2))
        .await
        .unwrap();
    assert_eq!(sink.committed()[0].last, 5);
    assert_eq!(file.sql("PRAGMA journal_mode"), "wal");
    assert_eq!(file.sql("PRAGMA integrity_check"), "ok");
}

#[tokio::test]
async fn i1_no_data_is_lost_when_others_open_and_close_file() {
    let file = TempSqliteFile::new();
    let mut sink = file.open(json!({})).await;
    let factory = factory(&file.path(), json!({}));
    let spec = hermod_connectors::source("sql_query").unwrap();
    let config =
        json!({"driver": "sqlite", "connection_string": file.path(), "table": "t", "key": ["id"]});
    for id in 1..=5 {
        let message = note_change("t", CREATE, id, "x");
        assert_eq!(
            sink.write(&batch(id, [message])).await.unwrap(),
            SinkWriteResult::All
        );
        // From this process, where closing the file could release the sink's POSIX locks.
        factory.check().await.unwrap();
        factory.probe().await.unwrap();
        let Ok(SourceOpener::Pull(source)) = spec.configure(&config) else {
            panic!("not a pull source");
        };
        source.probe().await.unwrap();
        // From another process, which removes the WAL file if it appears to be the last connection.
        assert_eq!(file.sql("SELECT count(*) FROM t"), id.to_string());
    }
    assert_eq!(file.sql("PRAGMA integrity_check"), "ok");
}

#[tokio::test]
async fn values_are_stored_exactly_or_rejected() {
    let file = TempSqliteFile::new();
    let row_schema = RowSchema::new(vec![
        key("id"),
        column("big", ColumnKind::Unsigned, Some(64)),
        column("price", ColumnKind::Decimal, None),
        column("raw", ColumnKind::Bytes, None),
        column("doc", ColumnKind::Json, None),
        column("flag", ColumnKind::Boolean, None),
        column("ratio", ColumnKind::Float, Some(64)),
    ]);
    let row = r#"{"id":9007199254740993,"big":18446744073709551615,"price":12.50,"raw":"AP8=","doc":"5","flag":true,"ratio":0.1}"#;
    let mut message = change("t", CREATE, &row_schema, &json!({}));
    message.payload = row.to_owned().into();
    let mut sink = file.open(json!({})).await;
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, [message])).await),
        "w"
    );
    assert_eq!(
        file.sql("SELECT id, big, price, hex(raw), doc, flag, ratio FROM t"),
        r#"9007199254740993|18446744073709551615|12.50|00FF|"5"|1|0.1"#
    );
    // A table that was created outside Hermod.
    file.sql("CREATE TABLE old (id INTEGER PRIMARY KEY, code STRING, n INTEGER)");
    let config = json!({"table": "old", "mapping": "auto"});
    let findings = factory(&file.path(), config.clone()).check().await.unwrap();
    assert!(findings[0].text.contains("`code`"), "{findings:?}");
    let mut old_context = context(1);
    old_context.sink = "old".into();
    let mut sink = factory(&file.path(), config)
        .open(old_context)
        .await
        .unwrap();
    let messages = [
        r#"{"id": 1, "code": "a7", "n": "5"}"#,
        r#"{"id": 2, "code": "007"}"#,
        r#"{"id": 3, "n": 18446744073709551615}"#,
    ];
    let messages = messages.map(|payload| Message::new("x", payload));
    let outcomes = write(&mut sink, &batch(1, messages.clone())).await;
    assert_eq!(outcome_codes(&outcomes), "wxr");
    assert!(
        format!("{:?}", outcomes[1]).contains("of type `STRING`"),
        "{outcomes:?}"
    );
    let [.., last] = messages;
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(3, [last])).await),
        "x"
    );
    assert_eq!(file.sql("SELECT * FROM old"), "1|a7|5");
}

#[tokio::test]
async fn writes_batch_larger_than_bind_parameter_limit() {
    let file = TempSqliteFile::new();
    let mut sink = file.open(json!({})).await;
    let columns = vec![
        key("id"),
        column("a", ColumnKind::Text, None),
        column("b", ColumnKind::Text, None),
    ];
    let row_schema = RowSchema::new(columns);
    let row = |id| {
        change(
            "t",
            UPDATE,
            &row_schema,
            &json!({"id": id, "a": "x", "b": "y"}),
        )
    };
    let written = sink.write(&batch(1, (0..12_000).map(row))).await;
    assert_eq!(written.unwrap(), SinkWriteResult::All);
    assert_eq!(
        file.sql("SELECT count(*), sum(id) FROM t"),
        "12000|71994000"
    );
}

#[tokio::test]
async fn parent_upsert_keeps_child_rows_and_unchanged_columns() {
    let file = TempSqliteFile::new();
    file.sql(
        "CREATE TABLE parent (id INTEGER PRIMARY KEY, note TEXT NOT NULL, mail TEXT UNIQUE); \
         CREATE TABLE child (id INTEGER PRIMARY KEY REFERENCES parent ON DELETE CASCADE, note TEXT)",
    );
    let mut sink = file.open(json!({})).await;
    let unchanged = change("parent", UPDATE, &notes_schema(), &json!({"id": 1}));
    let unchanged = unchanged.with_row(RowMetadata::new(notes_schema()).with_unchanged([1]));
    let first = [
        note_change("child", CREATE, 1, "c"),
        note_change("parent", CREATE, 1, "p"),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, first)).await),
        "ww"
    );
    let second = [note_change("parent", Operation::Snapshot, 1, "q")];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(3, second)).await),
        "w"
    );
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(4, [unchanged])).await),
        "w"
    );
    assert_eq!(
        file.sql("SELECT * FROM parent JOIN child USING (id)"),
        "1|q||c"
    );
    let truncate = |table: &'static str| {
        Message::of_table("t", TableEvent::truncate(false, false)).with_table(table)
    };
    let third = [
        note_change("child", CREATE, 7, "nobody's"),
        truncate("parent"),
        note_change("parent", CREATE, 2, "r"),
    ];
    let outcomes = write(&mut sink, &batch(5, third.clone())).await;
    assert_eq!(outcome_codes(&outcomes), "xrr");
    assert!(format!("{:?}", outcomes[0]).contains("violates a foreign key constraint"));
    let [_, rest @ ..] = third;
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(6, rest)).await),
        "ww"
    );
    assert_eq!(
        file.sql("SELECT id, note FROM parent; SELECT count(*) FROM child"),
        "2|r 0"
    );
}

#[tokio::test]
async fn truncates_child_tables_before_their_parents() {
    let file = TempSqliteFile::new();
    file.sql(
        "CREATE TABLE parent (id INTEGER PRIMARY KEY, note TEXT); \
         CREATE TABLE child (id INTEGER PRIMARY KEY REFERENCES parent, note TEXT)",
    );
    let mut sink = file.open(json!({})).await;
    let first = [
        note_change("parent", CREATE, 1, "p"),
        note_change("child", CREATE, 1, "c"),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, first)).await),
        "ww"
    );
    let truncate = |table: &'static str| {
        Message::of_table("t", TableEvent::truncate(false, false)).with_table(table)
    };
    // A rejected row splits the batch, and no split may fall between the two truncates.
    let second = [
        truncate("parent"),
        truncate("child"),
        note_change("child", CREATE, 7, "nobody's"),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(3, second)).await),
        "wwx"
    );
    assert_eq!(
        file.sql("SELECT count(*) FROM parent; SELECT count(*) FROM child"),
        "0 0"
    );
}

#[tokio::test]
async fn truncate_removes_only_documents_of_that_table() {
    let file = TempSqliteFile::new();
    let config = json!({"table": "{table}", "mapping": "document"});
    let mut sink = file.open(config).await;
    let document = |table: &'static str, id: &str| Message::new(id, "{}").with_table(table);
    let truncate = || Message::of_table("t", TableEvent::truncate(false, false)).with_table("a");
    let first = [document("a", "1"), document("b", "2")];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, first)).await),
        "ww"
    );
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(3, [truncate()])).await),
        "w"
    );
    assert_eq!(file.sql("SELECT count(*) FROM a"), "0");
    let around_truncate = [document("a", "4"), truncate(), document("a", "6")];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(4, around_truncate)).await),
        "www"
    );
    assert_eq!(file.sql("SELECT id FROM a; SELECT id FROM b"), "6 2");
}

#[tokio::test]
async fn soft_delete_works_when_new_columns_are_ignored() {
    let file = TempSqliteFile::new();
    file.sql("CREATE TABLE t (id INTEGER PRIMARY KEY, note TEXT)");
    let config = json!({"on_delete": "mark", "on_new_column": "ignore"});
    let mut sink = file.open(config).await;
    let row_schema = RowSchema::new(
        [
            notes_schema().columns(),
            &[column("more", ColumnKind::Text, None)],
        ]
        .concat(),
    );
    let messages = [
        change(
            "t",
            CREATE,
            &row_schema,
            &json!({"id": 1, "note": "a", "more": "x"}),
        ),
        note_change("t", CREATE, 2, "b"),
        note_change("t", DELETE, 1, "a"),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, messages)).await),
        "www"
    );
    assert_eq!(file.sql("SELECT * FROM t ORDER BY id"), "1|a|1 2|b|0");
}

#[tokio::test]
async fn waits_for_concurrent_writer() {
    let file = TempSqliteFile::new();
    let mut sink = file.open(json!({})).await;
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, [note_change("t", CREATE, 1, "a")])).await),
        "w"
    );
    // A separate process holds the lock until its stdin is closed.
    let mut lock_holder = Command::new("sqlite3")
        .arg(file.path())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = lock_holder.stdin.take().unwrap();
    writeln!(
        input,
        "BEGIN IMMEDIATE; INSERT INTO t VALUES (2, 'theirs'); SELECT 'x';"
    )
    .unwrap();
    input.flush().unwrap();
    let mut reply = [0];
    lock_holder
        .stdout
        .as_mut()
        .unwrap()
        .read_exact(&mut reply)
        .unwrap();
    let second = batch(2, [note_change("t", UPDATE, 1, "b")]);
    let written = sink.write(&second);
    let release_lock = async {
        // The write is either waiting by now or will find the lock released. It must succeed either
        // way.
        tokio::task::yield_now().await;
        writeln!(input, "COMMIT;").unwrap();
        drop(input);
    };
    let (written, ()) = tokio::join!(written, release_lock);
    assert_eq!(written.unwrap(), SinkWriteResult::All);
    lock_holder.wait().unwrap();
    assert_eq!(file.sql("SELECT * FROM t ORDER BY id"), "1|b 2|theirs");
}

#[tokio::test]
async fn each_file_problem_has_its_own_error_message() {
    let file = TempSqliteFile::new();
    let missing = file.0.path().join("nowhere/shop.db");
    std::fs::write(file.0.path().join("text.db"), "x".repeat(4096)).unwrap();
    for (path, expected) in [
        (missing, "directory `"),
        (file.0.path().to_owned(), "is a directory"),
        (file.0.path().join("text.db"), "is not a database"),
    ] {
        let error = factory(&path, json!({}))
            .open(context(1))
            .await
            .err()
            .unwrap();
        assert!(error.report().contains(expected), "{}", error.report());
    }
    let without_create = factory(&file.path(), json!({"create_table": false}));
    let error = without_create.probe().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
    assert!(
        error.report().contains("does not exist"),
        "{}",
        error.report()
    );
    assert!(!file.path().exists());
}

/// Gives the contract suite a new database file on each reset.
struct SqliteSinkDriver {
    file: TempSqliteFile,
    resets: usize,
}

#[async_trait]
impl SinkDriver for SqliteSinkDriver {
    async fn reset(&mut self) -> Arc<dyn SinkFactory> {
        self.resets += 1;
        self.file = TempSqliteFile::new();
        factory(&self.file.path(), json!({"table": "suite"}))
    }

    async fn effects(&mut self) -> Vec<TargetEffect> {
        let rows = self.file.sql("SELECT id, hex(data) FROM suite ORDER BY id");
        let effect = |row: &str| {
            let (id, hex) = row.split_once('|').unwrap();
            let offsets = (0..hex.len()).step_by(2);
            let byte = |offset: usize| u8::from_str_radix(&hex[offset..offset + 2], 16).unwrap();
            TargetEffect {
                id: id.to_owned().into(),
                payload: offsets.map(byte).collect(),
            }
        };
        rows.split_whitespace().map(effect).collect()
    }

    fn form(&self, payload: &[u8]) -> Option<Vec<u8>> {
        std::str::from_utf8(payload).ok()?;
        Some(payload.to_vec())
    }

    fn keeps_order(&self) -> bool {
        false
    }
}

#[tokio::test]
async fn sink_sqlite() {
    let mut driver = SqliteSinkDriver {
        file: TempSqliteFile::new(),
        resets: 0,
    };
    check_sink(&mut driver).await;
}
