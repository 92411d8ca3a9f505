//! Routing messages to tables and mapping fields to columns by name.

use hermod_sdk::{
    ColumnKind, Message, Operation, RowMetadata, RowSchema, SinkWriteResult, TableEvent,
};
use hermod_testkit::MariaDbTestServer;
use serde_json::json;

use super::{
    batch, change, column, config, context, factory, key, note_change, open, outcome_codes, rows,
    write,
};

const CREATE: Operation = Operation::Create;
const UPDATE: Operation = Operation::Update;
const DELETE: Operation = Operation::Delete;

#[tokio::test]
async fn mirrors_source_table_names_by_default() {
    let database = MariaDbTestServer::shared().database();
    let mut sink = open(&database, json!({})).await;
    let first = batch(
        1,
        [
            note_change("Orders", Operation::Snapshot, 1, "a"),
            note_change("lines", CREATE, 1, "x"),
            note_change("Orders", CREATE, 2, "b"),
            note_change("Orders", UPDATE, 1, "c"),
            note_change("lines", DELETE, 1, "x"),
        ],
    );
    assert_eq!(sink.write(&first).await.unwrap(), SinkWriteResult::All);
    assert_eq!(
        rows(&database, "SELECT * FROM Orders ORDER BY id"),
        "1|c 2|b"
    );
    assert_eq!(rows(&database, "SELECT count(*) FROM `lines`"), "0");
    // Replayed changes are not applied twice, and new ones are applied on top.
    let second = batch(
        4,
        [
            note_change("Orders", UPDATE, 1, "c"),
            note_change("lines", DELETE, 1, "x"),
            note_change("Orders", DELETE, 2, "b"),
            note_change("Orders", CREATE, 2, "new"),
            note_change("Orders", DELETE, 1, "c"),
        ],
    );
    assert_eq!(sink.write(&second).await.unwrap(), SinkWriteResult::All);
    assert_eq!(rows(&database, "SELECT * FROM Orders"), "2|new");
    let offset_query = "SELECT epoch, sequence FROM hermod_tokens WHERE stream <> ''";
    assert_eq!(rows(&database, offset_query), "1|8");
    sink.close().await.unwrap();
    let sink = factory(&config(&database.url(), json!({})))
        .open(context(2))
        .await;
    assert_eq!(sink.unwrap().committed()[0].last, 8);
}

#[tokio::test]
async fn creates_tables_with_source_types_and_preserves_values() {
    let database = MariaDbTestServer::shared().database();
    let mut price = column("price", ColumnKind::Decimal, "numeric(12,2)", Some(12));
    price.scale = Some(2);
    let schema = RowSchema::new(vec![
        key("id"),
        column("big", ColumnKind::Unsigned, "bigint unsigned", Some(64)),
        price,
        column("ratio", ColumnKind::Float, "double", Some(64)),
        column("code", ColumnKind::Text, "varchar(9)", Some(9)),
        column("raw", ColumnKind::Bytes, "bytea", None),
        column(
            "at",
            ColumnKind::Instant,
            "timestamp with time zone",
            Some(6),
        ),
        column("stamp", ColumnKind::Instant, "timestamp", Some(0)),
        column("day", ColumnKind::Date, "date", None),
        column("span", ColumnKind::Time, "time", Some(0)),
        column("doc", ColumnKind::Json, "jsonb", None),
        column("flag", ColumnKind::Boolean, "boolean", None),
    ]);
    let row = r#"{"id":9007199254740993,"big":18446744073709551615,"price":12.50,"ratio":0.1,"code":"a'\"\\\n😀","raw":"AP8=",
        "at":"2126-12-20T10:00:00.25Z","stamp":"2026-12-20T10:00:00Z","day":"0000-00-00","span":"-838:59:59",
        "doc":{"a":[0.10,"é"]},"flag":true}"#;
    let mut sink = open(&database, json!({})).await;
    // MariaDB keeps the text of a JSON value, and shows display widths.
    let (document, json, bigint) = if MariaDbTestServer::shared().is_mariadb() {
        (r#"{"a":[0.10,"é"]}"#, "longtext", "bigint(20)")
    } else {
        (r#"{"a": [0.1, "é"]}"#, "json", "bigint")
    };
    for (first, operation) in [(1, Operation::Snapshot), (2, UPDATE)] {
        let mut message = change("all", operation, &schema, &json!({}));
        message.payload = row.to_owned().into();
        assert_eq!(
            sink.write(&batch(first, [message])).await.unwrap(),
            SinkWriteResult::All
        );
        let select = "SELECT id, big, price, ratio, code = 'a\\'\"\\\\\\n😀', HEX(raw), at, stamp, day, span, doc, flag FROM `all`";
        assert_eq!(
            rows(&database, select),
            format!(
                "9007199254740993|18446744073709551615|12.50|0.1|1|00FF|2126-12-20 10:00:00.250000|2026-12-20 10:00:00|0000-00-00|-838:59:59|{document}|1"
            )
        );
    }
    let types = "SELECT GROUP_CONCAT(COLUMN_TYPE ORDER BY ORDINAL_POSITION SEPARATOR ' ') FROM information_schema.COLUMNS \
                 WHERE TABLE_SCHEMA = DATABASE() AND TABLE_NAME = 'all'";
    assert_eq!(
        rows(&database, types),
        format!(
            "{bigint} {bigint} unsigned decimal(12,2) double varchar(9) longblob datetime(6) timestamp date time {json} tinyint(1)"
        )
    );
}

#[tokio::test]
async fn unchanged_column_keeps_its_value() {
    let database = MariaDbTestServer::shared().database();
    let mut sink = open(&database, json!({})).await;
    let schema = super::notes_schema();
    let unchanged = |id| {
        let row = RowMetadata::new(schema.clone()).with_unchanged([1]);
        change("t", UPDATE, &schema, &json!({"id": id})).with_row(row)
    };
    let first = [
        note_change("t", CREATE, 1, "one"),
        note_change("t", CREATE, 2, "two"),
        unchanged(2),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, first)).await),
        "www"
    );
    database.sql("ALTER TABLE t MODIFY note longtext NOT NULL");
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(4, [unchanged(1)])).await),
        "w"
    );
    assert_eq!(
        rows(&database, "SELECT * FROM t ORDER BY id"),
        "1|one 2|two"
    );
}

#[tokio::test]
async fn parent_upsert_keeps_child_rows_and_truncate_is_applied() {
    let database = MariaDbTestServer::shared().database();
    database.sql(
        "CREATE TABLE parent (id bigint PRIMARY KEY, note text); \
         CREATE TABLE child (id bigint PRIMARY KEY, note text, FOREIGN KEY (id) REFERENCES parent (id) ON DELETE CASCADE)",
    );
    let mut sink = open(&database, json!({})).await;
    let first = [
        note_change("child", CREATE, 1, "c"),
        note_change("parent", CREATE, 1, "p"),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, first)).await),
        "ww"
    );
    // Neither rewriting the same row nor updating it deletes it first.
    let second = [
        note_change("parent", Operation::Snapshot, 1, "p"),
        note_change("parent", UPDATE, 1, "q"),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(3, second)).await),
        "ww"
    );
    assert_eq!(rows(&database, "SELECT * FROM child"), "1|c");
    database.sql(
        "CREATE TABLE grandchild (id bigint PRIMARY KEY, FOREIGN KEY (id) REFERENCES child (id)); \
         INSERT INTO grandchild VALUES (1)",
    );
    let truncate = |table: &'static str| {
        Message::of_table("t", TableEvent::truncate(false, false)).with_table(table)
    };
    // A source database also reports the parent first.
    let third = [
        truncate("parent"),
        truncate("child"),
        truncate("grandchild"),
        truncate("never_seen"),
        note_change("parent", CREATE, 2, "r"),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(5, third)).await),
        "wwwww"
    );
    assert_eq!(rows(&database, "SELECT * FROM parent"), "2|r");
}

#[tokio::test]
async fn truncates_target_only_if_it_has_single_source_table() {
    let database = MariaDbTestServer::shared().database();
    let config = json!({"table": "everything", "mapping": "auto"});
    let truncate = || Message::of_table("t", TableEvent::truncate(false, false)).with_table("a");
    let mut sink = open(&database, config.clone()).await;
    let single_source = [
        note_change("a", CREATE, 1, ""),
        truncate(),
        note_change("a", CREATE, 2, ""),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, single_source)).await),
        "www"
    );
    assert_eq!(rows(&database, "SELECT id FROM everything"), "2");
    let second_source = batch(4, [note_change("b", CREATE, 3, "")]);
    assert_eq!(outcome_codes(&write(&mut sink, &second_source).await), "w");
    drop(sink);
    // Source tables seen before a restart still count.
    let mut sink = open(&database, config).await;
    let outcomes = write(&mut sink, &batch(5, [truncate()])).await;
    assert_eq!(outcome_codes(&outcomes), "x");
    assert_eq!(
        rows(&database, "SELECT id FROM everything ORDER BY id"),
        "2 3"
    );
}

#[tokio::test]
async fn soft_deletes_rows_and_adds_new_column() {
    let database = MariaDbTestServer::shared().database();
    let mut sink = open(&database, json!({"on_delete": "mark"})).await;
    let first = [
        note_change("t", CREATE, 1, "a"),
        note_change("t", CREATE, 2, "b"),
        note_change("t", DELETE, 2, "b"),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, first)).await),
        "www"
    );
    let columns = super::notes_schema().columns().to_vec();
    let extra = column("more", ColumnKind::Integer, "int", Some(32));
    let schema = RowSchema::new([columns, vec![extra]].concat());
    let second = [
        note_change("t", DELETE, 1, "a"),
        change(
            "t",
            CREATE,
            &schema,
            &json!({"id": 3, "note": "c", "more": 5}),
        ),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(4, second)).await),
        "ww"
    );
    assert_eq!(
        rows(
            &database,
            "SELECT id, note, _deleted, more FROM t ORDER BY id"
        ),
        "1|a|1|NULL 2|b|1|NULL 3|c|0|5"
    );
}

#[tokio::test]
async fn writes_new_column_through_staging_table() {
    let database = MariaDbTestServer::shared().database();
    database.sql("CREATE TABLE users (id bigint PRIMARY KEY, note varchar(50) UNIQUE)");
    let mut sink = open(&database, json!({})).await;
    let first = batch(1, [note_change("users", UPDATE, 1, "a")]);
    assert_eq!(outcome_codes(&write(&mut sink, &first).await), "w");
    let extra = column("more", ColumnKind::Integer, "int", Some(32));
    let schema = RowSchema::new([super::notes_schema().columns(), &[extra]].concat());
    let row = json!({"id": 2, "note": "b", "more": 5});
    let second = batch(2, [change("users", UPDATE, &schema, &row)]);
    assert_eq!(outcome_codes(&write(&mut sink, &second).await), "w");
    assert_eq!(
        rows(&database, "SELECT * FROM users ORDER BY id"),
        "1|a|NULL 2|b|5"
    );
}

#[tokio::test]
async fn rejects_replicated_rows_for_own_offset_table() {
    let database = MariaDbTestServer::shared().database();
    let mut sink = open(&database, json!({})).await;
    let text = |name| {
        let mut text = column(name, ColumnKind::Text, "varchar(255)", Some(255));
        (text.key, text.nullable) = (true, false);
        text
    };
    let number = |name| column(name, ColumnKind::Integer, "bigint", Some(64));
    let schema = RowSchema::new(vec![
        text("workflow"),
        text("sink"),
        text("stream"),
        number("epoch"),
        number("sequence"),
    ]);
    let offset_row =
        json!({"workflow": "w", "sink": "s", "stream": "n1/1", "epoch": 1, "sequence": 900});
    let foreign = change("hermod_tokens", CREATE, &schema, &offset_row);
    let changes = [note_change("t", CREATE, 1, "a"), foreign];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, changes)).await),
        "wx"
    );
    let last = batch(3, [note_change("t", CREATE, 2, "b")]);
    assert_eq!(outcome_codes(&write(&mut sink, &last).await), "w");
    assert_eq!(rows(&database, "SELECT * FROM t ORDER BY id"), "1|a 2|b");
}

#[tokio::test]
async fn converts_timestamps_with_offset_to_utc() {
    let database = MariaDbTestServer::shared().database();
    database.sql("CREATE TABLE t (id int PRIMARY KEY, at datetime(3))");
    let mut sink = open(&database, json!({"table": "t", "mapping": "auto"})).await;
    let payloads = [
        r#"{"id": 1, "at": "2024-03-01T01:30:00.5+05:30"}"#,
        r#"{"id": 2, "at": 1709200800123}"#,
    ];
    let messages = payloads.map(|payload| Message::new("x", payload));
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, messages)).await),
        "ww"
    );
    assert_eq!(
        rows(&database, "SELECT * FROM t"),
        "1|2024-02-29 20:00:00.500 2|2024-02-29 10:00:00.123"
    );
}

#[tokio::test]
async fn last_change_wins_for_keys_that_compare_equal() {
    let database = MariaDbTestServer::shared().database();
    database.sql(
        "CREATE TABLE words (k varchar(9) COLLATE utf8mb4_general_ci PRIMARY KEY, note text); \
         CREATE TABLE numbers (k int PRIMARY KEY, note text); \
         CREATE TABLE exact (k varchar(9) COLLATE utf8mb4_bin PRIMARY KEY, note text)",
    );
    let mut sink = open(&database, json!({"mapping": "auto"})).await;
    let row = |table: &'static str, operation, row: &'static str| {
        Message::new("x", row)
            .with_operation(operation)
            .with_table(table)
    };
    let changes = [
        row("words", UPDATE, r#"{"k": "anna", "note": "old"}"#),
        row("words", UPDATE, r#"{"k": "Anna", "note": "new"}"#),
        row("words", UPDATE, r#"{"k": "Émil", "note": "gone"}"#),
        row("words", DELETE, r#"{"k": "emil"}"#),
        row("words", DELETE, r#"{"k": "zoe"}"#),
        row("words", CREATE, r#"{"k": "Zoé", "note": "there"}"#),
        row("numbers", UPDATE, r#"{"k": 5.0, "note": "old"}"#),
        row("numbers", UPDATE, r#"{"k": 5, "note": "new"}"#),
        row("numbers", UPDATE, r#"{"k": "5"}"#),
        row("exact", UPDATE, r#"{"k": "a", "note": "lower"}"#),
        row("exact", UPDATE, r#"{"k": "A", "note": "upper"}"#),
        row("exact", UPDATE, r#"{"k": "a", "note": "lowest"}"#),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, changes)).await),
        "wwwwwwwwwwww"
    );
    assert_eq!(
        rows(&database, "SELECT note FROM words ORDER BY k"),
        "new there"
    );
    assert_eq!(rows(&database, "SELECT * FROM numbers"), "5|new");
    assert_eq!(
        rows(&database, "SELECT * FROM exact ORDER BY k"),
        "A|upper a|lowest"
    );
}

#[tokio::test]
async fn i12_mariadb_json_stays_a_document_in_a_json_column() {
    let database = MariaDbTestServer::shared().database();
    database.sql("CREATE TABLE t (id bigint PRIMARY KEY, doc json)");
    let mut sink = open(&database, json!({})).await;

    let schema = RowSchema::new(vec![
        key("id"),
        column("doc", ColumnKind::Text, "longtext", None),
    ]);
    let messages = [(1, r#"{"a": 1}"#), (2, r#""a""#), (3, "null"), (4, "plain")]
        .map(|(id, doc)| change("t", CREATE, &schema, &json!({"id": id, "doc": doc})));
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, messages)).await),
        "wwww"
    );
    assert_eq!(
        rows(&database, "SELECT doc FROM t ORDER BY id"),
        r#"{"a": 1} "a" null "plain""#
    );
}

#[tokio::test]
async fn finds_tables_on_a_server_that_ignores_the_case_of_their_names() {
    let server = MariaDbTestServer::start_mariadb(&[("lower-case-table-names", "1")]);
    let database = server.database();
    database.sql("CREATE TABLE users (id bigint PRIMARY KEY, note text)");
    let mut sink = open(&database, json!({})).await;

    for seq in [1, 3] {
        let changes = ["Users", "Orders"].map(|table| note_change(table, CREATE, seq, ""));
        assert_eq!(
            outcome_codes(&write(&mut sink, &batch(seq, changes)).await),
            "ww"
        );
    }

    let ids = "SELECT id FROM users; SELECT id FROM orders";
    assert_eq!(rows(&database, ids), "1 3 1 3");
}
