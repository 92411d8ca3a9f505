//! I12: after a schema change, a copy is exact or marked as diverged.

use hermod_sdk::{
    ColumnDefault, ErrorKind, IndexDefinition, Message, SourceCommand, TableDefinition, TableEvent,
    TableNoticeKind,
};
use serde_json::json;

use super::{
    MySql, SourceServer,
    mirror::{Mirror, has_truncate},
    payload,
};

const KEYED: &str = "CREATE TABLE t (id int PRIMARY KEY, a int, b varchar(9)); \
    INSERT INTO t VALUES (1, 10, 'one'), (2, NULL, 'two'), (3, 30, 'three')";
const KEYLESS: &str = "CREATE TABLE t (id int, a int, b varchar(9)); \
    INSERT INTO t VALUES (1, 10, 'one'), (2, NULL, 'two'), (3, 30, 'three')";

/// Successive changes, each with whether it needs a snapshot.
const CHANGES: [(&str, bool); 17] = [
    ("ADD c int", false),
    ("ADD d int NOT NULL DEFAULT -5 FIRST", false),
    (
        "ADD e varchar(9) DEFAULT 'it''s', ADD f enum('x','y') NOT NULL",
        false,
    ),
    ("ADD g decimal(30,2) DEFAULT 12345678901234567890.5", false),
    ("RENAME COLUMN a TO a2", false),
    ("CHANGE a2 a bigint", false),
    ("MODIFY b varchar(300)", false),
    ("DROP d", false),
    ("ADD d int DEFAULT 6", false),
    ("ADD INDEX (a), ALTER d SET DEFAULT 7", false),
    ("ADD h date DEFAULT '2026-01-02'", true),
    ("ADD i int AS (id * 2) STORED", true),
    ("RENAME COLUMN a TO d, RENAME COLUMN d TO a", true),
    ("DROP e, ADD e int DEFAULT 8", true),
    ("MODIFY g decimal(30,0)", true),
    ("MODIFY b varchar(3)", true),
    ("MODIFY d bigint NOT NULL", true),
];

#[tokio::test(flavor = "multi_thread")]
async fn i12_column_changes_are_followed_and_snapshot_only_if_needed() {
    let server = SourceServer::shared();
    // A change is announced at the table's next row, or from the catalog if there is none.
    for (table, row) in [
        (KEYED, "DO 1"),
        (KEYED, "UPDATE t SET id = id + 10 LIMIT 1"),
        (KEYLESS, "UPDATE t SET id = id + 10 LIMIT 1"),
    ] {
        let mut mirror = Mirror::start(server, table).await;
        for (change, needs_snapshot) in CHANGES {
            let sql = format!("SET sql_mode = ''; ALTER TABLE t {change}; {row}");
            let messages = mirror.change(&sql).await;
            mirror.assert_exact("t", &sql);
            assert_eq!(has_truncate(&messages), needs_snapshot, "{sql}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_generated_column_is_read_again_when_an_input_is_redefined() {
    let table = "CREATE TABLE t (id int PRIMARY KEY, net decimal(8,2), size enum('s','m'), \
        word varchar(9) CHARSET latin1, other int, \
        label varchar(40) AS (concat(net, ' ', size + 0, ' ', length(word)))); \
        INSERT INTO t (id, net, size, word) VALUES (1, 1.5, 's', x'e4'), (2, 2.5, 'm', 'b')";
    let mut mirror = Mirror::start(SourceServer::shared(), table).await;

    for (change, needs_snapshot) in [
        ("MODIFY other bigint", false),
        ("MODIFY NET decimal(12,4)", true),
        ("MODIFY size enum('xs','s','m')", true),
        ("CONVERT TO CHARACTER SET utf8mb4", true),
    ] {
        let sql = format!("ALTER TABLE t {change}; UPDATE t SET net = net + 1 WHERE id = 2");
        let messages = mirror.change(&sql).await;
        mirror.assert_exact("t", &sql);
        assert_eq!(has_truncate(&messages), needs_snapshot, "{sql}");
    }

    let sql = "CREATE TABLE u (id int PRIMARY KEY, n decimal(4,1), s varchar(9) AS (concat(n)) STORED); \
        INSERT INTO u (id, n) VALUES (1, 1); ALTER TABLE u MODIFY n decimal(6,3); \
        INSERT INTO u (id, n) VALUES (2, 2)";
    mirror.change(sql).await;
    mirror.assert_exact("u", sql);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case"]
async fn i12_changes_made_while_the_source_is_stopped_are_followed() {
    let mut mirror = Mirror::start(SourceServer::shared(), KEYED).await;
    for (sql, needs_snapshot) in [
        (
            "ALTER TABLE t ADD c int DEFAULT 1; ALTER TABLE t ALTER c SET DEFAULT 2",
            false,
        ),
        (
            "DELETE FROM t WHERE id = 1; ALTER TABLE t RENAME COLUMN a TO a2; \
             UPDATE t SET a2 = 5 WHERE id = 2; ALTER TABLE t ADD a int DEFAULT 9",
            false,
        ),
        ("ALTER TABLE t DROP a2", true),
        ("ALTER TABLE t RENAME COLUMN b TO b2", true),
    ] {
        let messages = mirror.change_while_stopped(sql).await;
        mirror.assert_exact("t", sql);
        assert_eq!(has_truncate(&messages), needs_snapshot, "{sql}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_changed_keys_and_replaced_tables_are_followed() {
    let mut mirror = Mirror::start(SourceServer::shared(), KEYED).await;
    for sql in [
        "ALTER TABLE t DROP PRIMARY KEY, ADD PRIMARY KEY (id, b); INSERT INTO t VALUES (1, 0, 'uno')",
        "ALTER TABLE t DROP PRIMARY KEY; DELETE FROM t WHERE b = 'one'",
        // The server uses this index as the key.
        "CREATE UNIQUE INDEX u ON t (b); UPDATE t SET a = 4",
        "CREATE TABLE new LIKE t; INSERT INTO new SELECT * FROM t WHERE id > 1; \
         RENAME TABLE t TO old, new TO t; DROP TABLE old",
        "DROP TABLE t; CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id) \
         (PARTITION a VALUES LESS THAN (10), PARTITION b VALUES LESS THAN (20), PARTITION c VALUES LESS THAN (30)); \
         INSERT INTO t VALUES (5), (15), (25)",
        "ALTER TABLE t TRUNCATE PARTITION b",
        "CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (26); ALTER TABLE t EXCHANGE PARTITION c WITH TABLE u",
        "ALTER TABLE t DROP PARTITION a",
        "SET sql_log_bin = 0; ALTER TABLE t ADD v int DEFAULT 3; SET sql_log_bin = 1; INSERT INTO t VALUES (11, 4)",
    ] {
        assert!(has_truncate(&mirror.change(sql).await), "{sql}");
        mirror.assert_exact("t", sql);
    }
    mirror.assert_exact("u", "the other table of the exchange");
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_table_is_emptied_when_its_name_returns_after_many_drops() {
    let mut mirror = Mirror::start(SourceServer::shared(), KEYED).await;
    let others: Vec<_> = (0..100).map(|index| format!("other{index}")).collect();
    mirror
        .change(&format!("DROP TABLE IF EXISTS t, {}", others.join(", ")))
        .await;
    for create in ["CREATE TABLE", "CREATE TABLE IF NOT EXISTS"] {
        let sql = format!(
            "{create} t (id int PRIMARY KEY); INSERT INTO t SELECT count(*) + 10 FROM marker"
        );
        mirror.change(&sql).await;
        mirror.assert_exact("t", create);
        mirror
            .change(&format!(
                "DROP TABLE t; DROP TABLE IF EXISTS {}",
                others.join(", ")
            ))
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_default_set_by_a_later_clause_reaches_existing_rows() {
    let mut mirror = Mirror::start(SourceServer::shared_mariadb(), KEYED).await;
    let sql = "ALTER TABLE t ADD c int, ALTER c SET DEFAULT 5";
    mirror.change(sql).await;
    mirror.assert_exact("t", sql);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case, with many snapshots"]
async fn i12_hidden_columns_are_the_same_in_binlog_and_snapshot_on_mysql_8_4() {
    let mut mirror = Mirror::start(
        MySql::shared(),
        "SET sql_generate_invisible_primary_key = ON; \
         CREATE TABLE t (a int, b int INVISIBLE DEFAULT 2, c int AS (a + 1), INDEX ((a * 2))); \
         INSERT INTO t (a) VALUES (1), (1)",
    )
    .await;
    let messages = mirror.change("UPDATE t SET a = 5 LIMIT 1").await;
    let rows: Vec<_> = messages.iter().map(payload).collect();
    assert_eq!(rows, [r#"{"my_row_id":1,"a":5,"b":2,"c":6}"#]);
    mirror.assert_exact("t", "");
}

#[tokio::test(flavor = "multi_thread")]
async fn stop_policy_stops_before_the_change_until_it_is_lifted() {
    let config = json!({"on_schema_change": "stop"});
    let mut mirror = Mirror::open(SourceServer::shared(), KEYED, config).await;
    mirror.sync().await;
    mirror
        .change("CREATE INDEX i ON t (a); CREATE TABLE u (id int PRIMARY KEY)")
        .await;
    mirror.run("ALTER TABLE t ADD c int DEFAULT 5; INSERT INTO t VALUES (4, 0, '', 6)");
    for _ in 0..2 {
        let error = mirror.reader.read_until_error().await;
        assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
        assert!(error.report().contains("column `c` was added"), "{error}");
        mirror.reopen().await;
    }
    mirror.config = json!({});
    mirror.reopen().await;
    mirror.sync().await;
    mirror.assert_exact("t", "");
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_table_diverges_until_it_is_snapshotted_if_change_is_not_followed() {
    for config in [
        json!({"on_schema_change": "ignore"}),
        json!({"snapshot": "never"}),
    ] {
        let tables = "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE u LIKE t";
        let mut mirror = Mirror::open(SourceServer::shared(), tables, config).await;
        mirror.sync().await;
        mirror
            .change("INSERT INTO t VALUES (1); ALTER TABLE t ADD harmless int")
            .await;
        mirror.assert_exact("t", "");
        let sql = "ALTER TABLE t ADD c date DEFAULT '2026-01-02'; INSERT INTO u VALUES (1)";
        assert!(!has_truncate(&mirror.change(sql).await));
        let notices = mirror.reader.source.take_notices();
        assert_eq!(notices.last().unwrap().kind, TableNoticeKind::Diverged);
        mirror
            .change_while_stopped("INSERT INTO u VALUES (2)")
            .await;
        mirror.assert_exact("u", "other tables keep flowing");
        assert!(mirror.divergence("t").unwrap().contains("column `c`"));

        let command = SourceCommand::snapshot(vec![format!("{}.t", mirror.db).into()]);
        mirror.reader.source.command(command).await.unwrap();
        while !has_truncate(&mirror.step().await) {}
        mirror.sync().await;
        mirror.assert_exact("t", "");
        let notices = mirror.reader.source.take_notices();
        assert_eq!(notices.last().unwrap().kind, TableNoticeKind::Reset);
    }
}

fn last_definition(messages: &[Message]) -> TableDefinition {
    let mut definitions = messages
        .iter()
        .filter_map(|message| match message.table_event()? {
            TableEvent::SchemaChange { definition, .. } => definition.clone(),
            _ => None,
        });
    definitions.next_back().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn copied_definition_follows_the_snapshot_and_later_ddl() {
    let table = "CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY, a varchar(9) DEFAULT 'it''s', \
        n decimal(4,2) DEFAULT 1.5, at datetime(3) DEFAULT now(3), none int, \
        UNIQUE both_columns (n, a), INDEX prefix (a(2))); INSERT INTO t (id) VALUES (41)";
    let config = json!({"copy": ["indexes", "defaults", "sequences"]});
    let mut mirror = Mirror::open(SourceServer::shared(), table, config).await;
    let messages = mirror.sync().await;
    assert!(messages[0].table_event().is_none(), "rows are loaded first");
    let definition = last_definition(&messages);
    let index = IndexDefinition::new("both_columns", vec!["n".into(), "a".into()], true);
    assert_eq!(definition.indexes, [index]);
    let defaults = [
        ("id".into(), ColumnDefault::Sequence { next: 42 }),
        ("a".into(), ColumnDefault::Constant(json!("it's"))),
        ("n".into(), ColumnDefault::Constant("1.50".parse().unwrap())),
        ("at".into(), ColumnDefault::Now),
    ];
    assert_eq!(definition.defaults, defaults);
    let messages = mirror.change("CREATE INDEX added ON t (at)").await;
    assert_eq!(last_definition(&messages).indexes[0].name, "added");
    assert!(!has_truncate(&messages));
}

#[tokio::test(flavor = "multi_thread")]
async fn excluded_columns_and_tables_are_snapshotted_once_they_are_included() {
    let tables =
        format!("{KEYED}; CREATE TABLE t_old (id int PRIMARY KEY); INSERT INTO t_old VALUES (7)");
    let config = json!({"exclude_tables": ["*_old"], "exclude_columns": ["t.B"]});
    let mut mirror = Mirror::open(SourceServer::shared(), &tables, config).await;
    let snapshot = mirror.sync().await;
    let rows: Vec<_> = snapshot.iter().map(payload).collect();
    assert_eq!(
        rows,
        [
            r#"{"id":1,"a":10}"#,
            r#"{"id":2,"a":null}"#,
            r#"{"id":3,"a":30}"#
        ]
    );
    let changes = mirror.change("UPDATE t SET a = 5, b = '' WHERE id = 1; DELETE FROM t_old; INSERT INTO t_old VALUES (8)").await;
    assert_eq!(
        changes.iter().map(payload).collect::<Vec<_>>(),
        [r#"{"id":1,"a":5}"#]
    );
    assert_eq!(changes[0].before.as_deref(), Some(rows[0].as_bytes()));
    mirror.config = json!({});
    mirror.change_while_stopped("DO 1").await;
    mirror.assert_exact("t", "");
    mirror.assert_exact("t_old", "");
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_table_that_is_included_again_loses_the_rows_deleted_in_between() {
    let mut mirror = Mirror::start(SourceServer::shared(), KEYED).await;
    mirror.config = json!({"exclude_tables": ["t"]});
    mirror.change_while_stopped("DO 1").await;
    mirror.change("DELETE FROM t WHERE id = 1").await;
    mirror.config = json!({});
    assert!(has_truncate(&mirror.change_while_stopped("DO 1").await));
    mirror.assert_exact("t", "");
}

#[tokio::test(flavor = "multi_thread")]
async fn i12_char_padding_of_the_writing_session_is_removed() {
    let table = "CREATE TABLE t (id char(4) PRIMARY KEY, c char(6) CHARSET utf16, v varchar(6))";
    let mut mirror = Mirror::start(SourceServer::shared(), table).await;
    let sql = "SET sql_mode = 'PAD_CHAR_TO_FULL_LENGTH'; INSERT INTO t VALUES ('a', ' é', 'b ')";
    let inserted = mirror.change(sql).await;
    let row = inserted.last().unwrap();
    assert_eq!(payload(row), r#"{"id":"a","c":" é","v":"b "}"#);
}
