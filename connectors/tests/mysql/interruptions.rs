//! Failures in the middle of the statements that a batch sends together.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    process::{Command, Stdio},
};

use hermod_connectors_sql::sink::offset_table::hex_literal;
use hermod_sdk::{ColumnKind, Message, Operation, RowSchema, SinkWriteResult};
use hermod_testkit::{MariaDbTestServer, wait_for};
use serde_json::json;

use super::{
    batch, change, column, key, note_change, notes_schema, open, outcome_codes, rows, write,
};

const CREATE: Operation = Operation::Create;
const OFFSET: &str = "SELECT sequence FROM hermod_tokens WHERE stream <> ''";

fn captured(mut message: Message) -> Message {
    message.database = "shop".into();
    message.event_time_ms = Some(1);
    message
}

#[tokio::test]
async fn i3_rejection_commits_only_the_tables_before_it_and_restores_foreign_keys() {
    let database = MariaDbTestServer::shared().database();
    database.sql(
        "CREATE TABLE a (id bigint PRIMARY KEY, note varchar(9) UNIQUE); \
         CREATE TABLE b (id bigint PRIMARY KEY, note varchar(9) CHECK (note <> 'bad')); \
         CREATE TABLE c (id bigint PRIMARY KEY, note varchar(9) UNIQUE); \
         CREATE TABLE d (id bigint PRIMARY KEY, note text, FOREIGN KEY (id) REFERENCES a (id))",
    );
    let mut sink = open(&database, json!({"apply_as": "replica"})).await;
    let changes = [("a", "good"), ("b", "bad"), ("c", "good")]
        .map(|(table, note)| captured(note_change(table, Operation::Snapshot, 1, note)));
    let counts =
        "SELECT (SELECT count(*) FROM a), (SELECT count(*) FROM b), (SELECT count(*) FROM c)";

    let outcomes = write(&mut sink, &batch(1, changes.clone())).await;
    assert_eq!(outcome_codes(&outcomes), "wxr");
    assert_eq!(rows(&database, counts), "1|0|0");
    assert_eq!(rows(&database, OFFSET), "1");

    let orphan = note_change("d", CREATE, 9, "");
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(3, [orphan])).await),
        "x"
    );
    let [.., last] = changes;
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(4, [last])).await),
        "w"
    );
    assert_eq!(rows(&database, counts), "1|0|1");
}

#[tokio::test]
async fn i12_delete_that_finds_no_row_undoes_the_statements_after_it() {
    let database = MariaDbTestServer::shared().database();
    let mut sink = open(&database, json!({})).await;
    let keyless = RowSchema::new(vec![column("note", ColumnKind::Text, "text", None)]);
    let log = |operation, note: &str| change("log", operation, &keyless, &json!({"note": note}));
    let first = [
        log(CREATE, "a"),
        log(CREATE, "b"),
        note_change("t", CREATE, 1, ""),
    ];
    write(&mut sink, &batch(1, first)).await;

    let changes = [
        log(Operation::Delete, "a"),
        log(Operation::Delete, "missing"),
        log(Operation::Delete, "b"),
        note_change("t", CREATE, 2, ""),
    ];
    let outcomes = write(&mut sink, &batch(4, changes)).await;

    assert_eq!(outcome_codes(&outcomes), "wxrr");
    assert_eq!(
        rows(&database, "SELECT * FROM log; SELECT id FROM t"),
        "b 1"
    );
}

#[tokio::test]
async fn i3_partial_update_of_a_missing_row_is_not_skipped() {
    let database = MariaDbTestServer::shared().database();
    database.sql(
        "CREATE TABLE t (id bigint PRIMARY KEY, note text NOT NULL); INSERT INTO t VALUES (1, 'a'); \
         CREATE TABLE log (id bigint PRIMARY KEY, note text)",
    );
    let mut sink = open(&database, json!({"on_schema_change": "ignore"})).await;
    let update = |id: u64| change("t", Operation::Update, &notes_schema(), &json!({"id": id}));
    let changes = [
        note_change("log", CREATE, 1, ""),
        update(1),
        update(2),
        note_change("log", CREATE, 2, ""),
    ];

    let outcomes = write(&mut sink, &batch(1, changes)).await;

    assert_eq!(outcome_codes(&outcomes), "wwxr");
    assert_eq!(
        rows(&database, "SELECT * FROM t; SELECT id FROM log"),
        "1|a 1"
    );
}

#[tokio::test]
async fn cascade_that_the_target_forbids_does_not_keep_the_others_from_running() {
    let database = MariaDbTestServer::shared().database();
    database.sql(
        "CREATE TABLE parents (id bigint PRIMARY KEY, note text); INSERT INTO parents (id) VALUES (1), (2), (3); \
         CREATE TABLE children (id bigint PRIMARY KEY, FOREIGN KEY (id) REFERENCES parents (id) ON DELETE CASCADE); \
         CREATE TABLE holders (id bigint PRIMARY KEY, FOREIGN KEY (id) REFERENCES parents (id)); \
         INSERT INTO children VALUES (1), (2), (3); INSERT INTO holders VALUES (2); CREATE TABLE log (note text)",
    );
    let mut sink = open(&database, json!({"apply_as": "replica"})).await;
    let keyless = RowSchema::new(vec![column("note", ColumnKind::Text, "text", None)]);
    let delete = |id| note_change("parents", Operation::Delete, id, "");
    let log = change("log", CREATE, &keyless, &json!({"note": "once"}));
    let changes = [delete(1), log, delete(2), delete(3)].map(captured);

    let outcomes = write(&mut sink, &batch(1, changes)).await;

    assert_eq!(outcome_codes(&outcomes), "wwww");
    let state = "SELECT count(*) FROM parents; SELECT * FROM children; SELECT * FROM log";
    assert_eq!(rows(&database, state), "0 2 once");
}

#[tokio::test]
async fn i3_failed_update_of_the_offset_commits_nothing() {
    let database = MariaDbTestServer::shared().database();
    let mut sink = open(&database, json!({})).await;
    write(&mut sink, &batch(1, [note_change("t", CREATE, 1, "")])).await;
    database.sql("ALTER TABLE hermod_tokens ADD CHECK (sequence < 2)");

    let second = batch(2, [note_change("t", CREATE, 2, "")]);
    let result = sink.write(&second).await;

    assert!(!matches!(result, Ok(SinkWriteResult::All)));
    assert_eq!(rows(&database, "SELECT id FROM t"), "1");
}

#[tokio::test(flavor = "multi_thread")]
async fn i4_no_statement_commits_on_its_own_after_a_deadlock() {
    let server = MariaDbTestServer::start();
    let database = server.database();
    database.sql(
        "CREATE TABLE a (id bigint PRIMARY KEY, note text); CREATE TABLE b LIKE a; \
         CREATE TABLE ballast LIKE a; CREATE TABLE log (note text); \
         INSERT INTO a VALUES (1, ''); INSERT INTO b VALUES (1, '')",
    );
    let mut sink = open(&database, json!({})).await;
    let keyless = RowSchema::new(vec![column("note", ColumnKind::Text, "text", None)]);
    let changes = batch(
        1,
        [
            note_change("a", Operation::Update, 1, "sink"),
            note_change("b", Operation::Update, 1, "sink"),
            change("log", CREATE, &keyless, &json!({"note": "once"})),
        ],
    );

    // The server rolls back the smaller transaction, which is the sink's.
    let mut rival = Command::new("mariadb")
        .args(["--no-defaults", "--protocol=tcp", "--host=127.0.0.1"])
        .args(["--user=root", "--unbuffered", "--skip-column-names"])
        .arg(format!("--port={}", server.port()))
        .arg(database.name())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = rival.stdin.take().unwrap();
    let ballast: Vec<_> = (0..100).map(|id| format!("({id}, '')")).collect();
    writeln!(
        input,
        "BEGIN; INSERT INTO ballast VALUES {}; UPDATE b SET note = 'rival'; SELECT 1;",
        ballast.join(",")
    )
    .unwrap();
    let mut output = BufReader::new(rival.stdout.take().unwrap());
    output.read_line(&mut String::new()).unwrap();

    let waiting = "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'";
    std::thread::scope(|threads| {
        threads.spawn(|| {
            wait_for("the sink to wait for the lock", || {
                server.sql(waiting).ends_with("\t1")
            });
            writeln!(input, "UPDATE a SET note = 'rival'; COMMIT;").unwrap();
            drop(input);
        });
        let written = tokio::task::block_in_place(|| {
            tokio::runtime::Handle::current().block_on(sink.write(&changes))
        });
        assert_eq!(written.unwrap(), SinkWriteResult::All);
    });

    assert!(rival.wait().unwrap().success());
    let notes = "SELECT note FROM a; SELECT note FROM b; SELECT note FROM log";
    assert_eq!(rows(&database, notes), "sink sink once");
}

#[tokio::test]
async fn i12_values_and_names_that_look_like_statements_stay_what_they_are() {
    let server = MariaDbTestServer::start_with(&[
        ("sql-mode", "NO_BACKSLASH_ESCAPES,ANSI_QUOTES"),
        ("character-set-server", "gbk"),
        ("collation-server", "gbk_chinese_ci"),
    ]);
    let database = server.database();
    let mut sink = open(&database, json!({})).await;
    let name = "n`; -- '";
    let schema = RowSchema::new(vec![
        key("id"),
        column(name, ColumnKind::Text, "text", None),
    ]);
    let notes = [
        "'); DELETE FROM a; #",
        "\\'); DELETE FROM a; /*",
        "縗\\",
        "\0;\"`",
    ];
    let changes = ["a", "b"].into_iter().flat_map(|table| {
        (1..)
            .zip(notes)
            .map(|(id, note)| change(table, CREATE, &schema, &json!({"id": id, name: note})))
            .collect::<Vec<_>>()
    });

    let outcomes = write(&mut sink, &batch(1, changes)).await;

    assert_eq!(outcome_codes(&outcomes), "wwwwwwww");
    let stored = notes
        .map(|note| hex_literal(note.as_bytes()).to_uppercase())
        .join(" ");
    for table in ["a", "b"] {
        let query =
            format!("SELECT concat('X''', hex(`n``; -- '`), '''') FROM {table} ORDER BY id");
        assert_eq!(rows(&database, &query), stored);
    }
}
