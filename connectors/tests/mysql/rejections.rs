//! Writes that the server rejects, and their effect on the rest of the batch.

use std::{
    io::{Read as _, Write as _},
    process::{Command, Stdio},
};

use hermod_sdk::{ColumnKind, ErrorKind, Operation, RowSchema, SinkWriteResult};
use hermod_testkit::{MariaDbTestServer, wait_for};
use serde_json::json;

use super::{
    batch, change, column, config, factory, key, note_change, open, outcome_codes, rows, write,
};

const CREATE: Operation = Operation::Create;

#[tokio::test]
async fn upsert_does_not_touch_rows_with_other_keys() {
    let database = MariaDbTestServer::shared().database();
    database.sql("CREATE TABLE users (id bigint PRIMARY KEY, note varchar(50) UNIQUE)");
    let mut sink = open(&database, json!({})).await;
    let first = [
        note_change("users", CREATE, 1, "a"),
        note_change("users", CREATE, 2, "b"),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, first)).await),
        "ww"
    );
    let conflicting = [
        note_change("users", CREATE, 44, "b"),
        note_change("users", CREATE, 3, "c"),
    ];
    let outcomes = write(&mut sink, &batch(3, conflicting)).await;
    assert_eq!(outcome_codes(&outcomes), "xr");
    assert!(
        format!("{:?}", outcomes[0]).contains("note`, error 1062"),
        "{outcomes:?}"
    );
    // A unique value may move between rows, as it did in the source.
    let moved = [
        note_change("users", Operation::Update, 1, "free"),
        note_change("users", Operation::Update, 2, "a"),
        note_change("users", Operation::Update, 1, "b"),
        note_change("users", CREATE, 3, "c"),
    ];
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(5, moved)).await),
        "wwww"
    );
    assert_eq!(
        rows(&database, "SELECT * FROM users ORDER BY id"),
        "1|b 2|a 3|c"
    );
}

#[tokio::test]
async fn narrow_column_error_includes_alter_statement() {
    let database = MariaDbTestServer::shared().database();
    database.sql("CREATE TABLE t (id bigint PRIMARY KEY, note varchar(3) CHARACTER SET utf8mb3)");
    let mut sink = open(&database, json!({"on_schema_change": "ignore"})).await;
    let changes = [
        note_change("t", CREATE, 1, "abc"),
        note_change("t", CREATE, 2, "abcd"),
        note_change("t", CREATE, 3, "😀"),
    ];
    let outcomes = write(&mut sink, &batch(1, changes.clone())).await;
    assert_eq!(outcome_codes(&outcomes), "wxr");
    let reason = format!("{:?}", outcomes[1]);
    assert!(reason.contains("`note` of type `varchar(3)`"), "{reason}");
    assert!(reason.contains("MODIFY `note` longtext"), "{reason}");
    let [.., last] = changes;
    let outcomes = write(&mut sink, &batch(3, [last.clone()])).await;
    let reason = format!("{outcomes:?}");
    assert!(
        reason.contains(
            "`note` uses utf8mb3, but the value contains a character that requires utf8mb4"
        ),
        "{reason}"
    );
    database.sql("ALTER TABLE t MODIFY note varchar(3) CHARACTER SET utf8mb4");
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(3, [last])).await),
        "w"
    );
    assert_eq!(rows(&database, "SELECT * FROM t ORDER BY id"), "1|abc 3|😀");
}

#[tokio::test]
async fn i12_digits_are_not_taken_for_the_position_of_a_label() {
    for labels in ["enum('a','b','7')", "set('a','b','7')"] {
        let database = MariaDbTestServer::shared().database();
        database.sql(&format!(
            "CREATE TABLE t (id bigint PRIMARY KEY, note {labels})"
        ));
        let mut sink = open(&database, json!({"on_schema_change": "ignore"})).await;
        let changes = [
            note_change("t", CREATE, 1, "7"),
            note_change("t", CREATE, 2, "2"),
        ];

        let outcomes = write(&mut sink, &batch(1, changes)).await;

        assert_eq!(outcome_codes(&outcomes), "wx", "{labels}");
        assert_eq!(rows(&database, "SELECT * FROM t"), "1|7");
    }
}

#[tokio::test]
async fn i12_null_does_not_become_the_current_time() {
    let database = MariaDbTestServer::shared().database();
    database.sql("CREATE TABLE t (id bigint PRIMARY KEY, at timestamp NOT NULL DEFAULT now())");
    let mut sink = open(&database, json!({"on_schema_change": "ignore"})).await;
    let at = column("at", ColumnKind::DateTime, "datetime", Some(0));
    let schema = RowSchema::new(vec![key("id"), at]);
    let changes = [
        change(
            "t",
            CREATE,
            &schema,
            &json!({"id": 1, "at": "2026-01-31 12:00:00"}),
        ),
        change("t", CREATE, &schema, &json!({"id": 2, "at": null})),
    ];

    let outcomes = write(&mut sink, &batch(1, changes)).await;

    assert_eq!(outcome_codes(&outcomes), "wx");
    assert!(
        format!("{outcomes:?}").contains("cannot hold NULL"),
        "{outcomes:?}"
    );
    assert_eq!(rows(&database, "SELECT id FROM t"), "1");
}

#[tokio::test]
async fn retries_locked_row_and_writes_each_row_once() {
    let server = MariaDbTestServer::start_with(&[("innodb-lock-wait-timeout", "1")]);
    let database = server.database();
    let mut sink = open(&database, json!({})).await;
    let rows_of = |note: &str| [1, 2, 3].map(|id| note_change("t", Operation::Update, id, note));
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, rows_of("a"))).await),
        "www"
    );
    // A separate client holds the lock until its stdin is closed.
    let mut lock_holder = Command::new("mariadb")
        .args(["--no-defaults", "--protocol=tcp", "--host=127.0.0.1"])
        .args(["--user=root", "--unbuffered", "--skip-column-names"])
        .arg(format!("--port={}", server.port()))
        .arg(database.name())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = lock_holder.stdin.take().unwrap();
    writeln!(input, "BEGIN; SELECT id FROM t WHERE id = 2 FOR UPDATE;").unwrap();
    let mut reply = [0];
    lock_holder
        .stdout
        .as_mut()
        .unwrap()
        .read_exact(&mut reply)
        .unwrap();
    assert_eq!(&reply, b"2");
    let second = batch(4, rows_of("b"));
    let error = sink.write(&second).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable, "{}", error.report());
    drop(input);
    lock_holder.wait().unwrap();
    assert_eq!(sink.write(&second).await.unwrap(), SinkWriteResult::All);
    assert_eq!(
        rows(&database, "SELECT * FROM t ORDER BY id"),
        "1|b 2|b 3|b"
    );
    let offset_query = "SELECT sequence FROM hermod_tokens WHERE stream <> ''";
    assert_eq!(rows(&database, offset_query), "6");
}

#[tokio::test]
async fn splits_batch_over_max_allowed_packet_and_rejects_oversized_row() {
    let server = MariaDbTestServer::start_with(&[("max-allowed-packet", "1M")]);
    let database = server.database();
    let mut sink = open(&database, json!({})).await;
    let long = "x".repeat(300 << 10);
    let mut changes: Vec<_> = (1..=8)
        .map(|id| note_change("t", CREATE, id, &long))
        .collect();
    changes.push(note_change("t", CREATE, 9, &"x".repeat(2 << 20)));
    let outcomes = write(&mut sink, &batch(1, changes)).await;
    assert_eq!(outcome_codes(&outcomes), "wwwwwwwwx");
    assert!(format!("{:?}", outcomes[8]).contains("SET GLOBAL max_allowed_packet = 4194304"));
    let totals_query = "SELECT count(*), sum(length(note)) FROM t";
    assert_eq!(
        rows(&database, totals_query),
        format!("8|{}", 8 * long.len())
    );
}

#[tokio::test]
async fn check_reports_unsafe_settings_and_missing_privileges_with_fixes() {
    let server = MariaDbTestServer::start();
    let database = server.database();
    database.sql(
        "CREATE TABLE t (k varchar(9) PRIMARY KEY, mail varchar(9) UNIQUE) COLLATE utf8mb4_general_ci; \
         CREATE TABLE old (k int PRIMARY KEY) ENGINE = MyISAM; \
         CREATE USER 'poor'@'%'",
    );
    database.sql(&format!(
        "GRANT SELECT, INSERT ON {}.* TO 'poor'@'%'",
        database.name()
    ));
    let url = database.url().replace("root@", "poor@");
    let findings = factory(&config(&url, json!({"table": "t", "mapping": "auto"})));
    let findings = findings.check().await.unwrap();
    let fixes: Vec<_> = findings
        .iter()
        .filter_map(|finding| finding.mend.as_deref())
        .collect();
    let assert_has_fix =
        |part: &str| assert!(fixes.iter().any(|fix| fix.contains(part)), "{fixes:?}");
    // With MariaDB's default setting, a crash can lose committed transactions.
    let has_sync_fix = fixes.contains(&"SET GLOBAL sync_binlog = 1");
    assert_eq!(has_sync_fix, server.is_mariadb(), "{fixes:?}");
    assert_has_fix("GRANT UPDATE, DELETE, CREATE, ALTER, CREATE TEMPORARY TABLES ON");
    assert_has_fix("COLLATE utf8mb4_bin");
    let myisam = factory(&config(
        &database.url(),
        json!({"table": "old", "mapping": "auto"}),
    ));
    let error = myisam.probe().await.unwrap_err();
    assert!(
        error.report().contains("ENGINE = InnoDB"),
        "{}",
        error.report()
    );
    let datasets = myisam.discover().await.unwrap();
    assert_eq!(datasets.len(), 1);
    assert_eq!(datasets[0].name, "t");
}

#[tokio::test]
async fn distinguishes_wrong_credentials_from_missing_database() {
    let server = MariaDbTestServer::shared();
    for (url, part) in [
        (server.url().replace("root@", "nobody:wrong@"), "`password`"),
        (
            server.url().replace("/test", "/nowhere"),
            "create the database",
        ),
        (server.url().replace("/test", "/"), "`dbname`"),
    ] {
        let error = factory(&config(&url, json!({}))).probe().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
        assert!(error.report().contains(part), "{}", error.report());
        assert!(!error.report().contains("wrong"), "{}", error.report());
    }
}

#[tokio::test]
async fn reports_missing_required_column_and_succeeds_once_it_has_default() {
    let database = MariaDbTestServer::shared().database();
    database.sql("CREATE TABLE t (id bigint PRIMARY KEY, note text, must int NOT NULL)");
    let mut sink = open(&database, json!({})).await;
    let row = batch(1, [note_change("t", CREATE, 1, "a")]);
    let error = sink.write(&row).await.unwrap_err();
    assert!(error.report().contains("`must`"), "{}", error.report());
    database.sql("ALTER TABLE t ALTER must SET DEFAULT 7");
    assert_eq!(outcome_codes(&write(&mut sink, &row).await), "w");
    assert_eq!(rows(&database, "SELECT * FROM t"), "1|a|7");
}

#[tokio::test]
async fn isolates_row_rejected_by_trigger_for_any_sqlstate() {
    let database = MariaDbTestServer::shared().database();
    let mut sink = open(&database, json!({})).await;
    for (index, signal) in [
        "SIGNAL SQLSTATE '45000'",
        "SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 30001",
        "SIGNAL SQLSTATE '45ABC' SET MYSQL_ERRNO = 30002",
        "SIGNAL SQLSTATE '22012' SET MYSQL_ERRNO = 1365",
        "SIGNAL SQLSTATE '23000' SET MYSQL_ERRNO = 1022",
    ]
    .into_iter()
    .enumerate()
    {
        let table = format!("t{index}");
        database.sql(&format!(
            "CREATE TABLE {table} (id bigint PRIMARY KEY, note text)"
        ));
        database.sql(&format!(
            "DELIMITER //\nCREATE TRIGGER {table}_judge BEFORE INSERT ON {table} FOR EACH ROW IF NEW.id = 2 THEN {signal}; END IF//"
        ));
        let changes = [1, 2, 3].map(|id| note_change(&table, CREATE, id, "a"));
        let start = 1 + 3 * index as u64;
        let outcomes = write(&mut sink, &batch(start, changes)).await;
        assert_eq!(outcome_codes(&outcomes), "wxr", "{signal}: {outcomes:?}");
    }
}

#[tokio::test]
async fn revoked_privilege_pauses_sink_with_grant_hint_and_rejects_no_rows() {
    let server = MariaDbTestServer::start();
    let database = server.database();
    let name = database.name();
    database.sql("CREATE TABLE t (id bigint PRIMARY KEY, note text)");
    // By default, a new server lets every user write to databases named like this one.
    database.sql("DELETE FROM mysql.db; FLUSH PRIVILEGES");
    database.sql(&format!(
        "CREATE USER 'sink'@'%'; GRANT CREATE TEMPORARY TABLES ON {name}.* TO 'sink'@'%'; \
         GRANT ALL ON {name}.hermod_tokens TO 'sink'@'%'; GRANT ALL ON {name}.t TO 'sink'@'%'"
    ));
    let url = database.url().replace("root@", "sink@");
    let factory = factory(&config(&url, json!({})));
    let mut sink = factory.open(super::context(1)).await.unwrap();
    let first = batch(1, [note_change("t", CREATE, 1, "a")]);
    assert_eq!(outcome_codes(&write(&mut sink, &first).await), "w");
    database.sql(&format!("REVOKE INSERT ON {name}.t FROM 'sink'@'%'"));
    let second = batch(2, [2, 3].map(|id| note_change("t", CREATE, id, "b")));
    let error = sink.write(&second).await.unwrap_err();
    assert_eq!(
        error.kind(),
        ErrorKind::ACTION_REQUIRED,
        "{}",
        error.report()
    );
    assert!(error.report().contains("INSERT command denied"));
    assert!(error.report().contains("GRANT "), "{}", error.report());
    database.sql(&format!("GRANT INSERT ON {name}.t TO 'sink'@'%'"));
    assert_eq!(outcome_codes(&write(&mut sink, &second).await), "ww");
}

#[tokio::test]
async fn integer_column_rejects_fractions_instead_of_rounding() {
    let database = MariaDbTestServer::shared().database();
    database.sql("CREATE TABLE t (id bigint PRIMARY KEY, n int, yes tinyint(1), at year)");
    let mut sink = open(&database, json!({"table": "t", "mapping": "auto"})).await;
    for (index, (value, expected)) in [
        (r#""n": 5.0"#, "w"),
        (r#""n": 2e1"#, "w"),
        (r#""n": 1.7"#, "x"),
        (r#""n": "1.7""#, "x"),
        (r#""yes": 0.7"#, "x"),
        (r#""at": 2024.7"#, "x"),
    ]
    .into_iter()
    .enumerate()
    {
        let payload = format!(r#"{{"id": {index}, {value}}}"#);
        let message = hermod_sdk::Message::new("x", payload);
        let outcomes = write(&mut sink, &batch(1 + index as u64, [message])).await;
        assert_eq!(outcome_codes(&outcomes), expected, "{value}");
        let is_reported = format!("{outcomes:?}").contains("without rounding");
        assert_eq!(is_reported, expected == "x", "{value}: {outcomes:?}");
    }
    assert_eq!(rows(&database, "SELECT id, n FROM t"), "0|5 1|20");
}

#[tokio::test(flavor = "multi_thread")]
async fn reinserts_row_deleted_concurrently_while_batch_waits_for_lock() {
    let server = MariaDbTestServer::start();
    let database = server.database();
    // A second unique column forces the rows through a staging table.
    for table in ["first", "second"] {
        database.sql(&format!(
            "CREATE TABLE {table} (id bigint PRIMARY KEY, note varchar(9) UNIQUE)"
        ));
    }
    let mut sink = open(&database, json!({})).await;
    let changes_for =
        |note| ["first", "second"].map(|table| note_change(table, Operation::Update, 1, note));
    assert_eq!(
        outcome_codes(&write(&mut sink, &batch(1, changes_for("a"))).await),
        "ww"
    );
    let mut lock_holder = Command::new("mariadb")
        .args(["--no-defaults", "--protocol=tcp", "--host=127.0.0.1"])
        .args(["--user=root", "--unbuffered", "--skip-column-names"])
        .arg(format!("--port={}", server.port()))
        .arg(database.name())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = lock_holder.stdin.take().unwrap();
    writeln!(input, "BEGIN; DELETE FROM second; SELECT 'x';").unwrap();
    let mut reply = [0];
    let output = lock_holder.stdout.as_mut().unwrap();
    output.read_exact(&mut reply).unwrap();
    let second = batch(3, changes_for("b"));
    // `INNODB_TRX` would not do: the server never refreshes it while it is being polled.
    let waiting_query = "SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_current_waits'";
    std::thread::scope(|threads| {
        threads.spawn(|| {
            wait_for("the sink to wait for the lock", || {
                server.sql(waiting_query).ends_with("\t1")
            });
            writeln!(input, "COMMIT;").unwrap();
            drop(input);
        });
        let written = tokio::task::block_in_place(|| {
            tokio::runtime::Handle::current().block_on(sink.write(&second))
        });
        assert_eq!(written.unwrap(), SinkWriteResult::All);
    });
    lock_holder.wait().unwrap();
    let query = "SELECT * FROM first; SELECT * FROM second";
    assert_eq!(rows(&database, query), "1|b 1|b");
}

#[tokio::test]
async fn i3_rejection_in_any_part_of_a_large_snapshot_batch_stops_at_its_row() {
    // The server finds the first two, in an early and in the last part. The sink finds the third.
    for (bad_id, bad_note) in [(7, "bad"), (2_100, "bad"), (1_500, "too long")] {
        let database = MariaDbTestServer::shared().database();
        database
            .sql("CREATE TABLE t (id bigint PRIMARY KEY, note varchar(3) CHECK (note <> 'bad'))");
        let mut sink = open(&database, json!({"on_schema_change": "ignore"})).await;
        let row = |id| {
            note_change(
                "t",
                Operation::Snapshot,
                id,
                if id == bad_id { bad_note } else { "'\\" },
            )
        };

        let outcomes = write(&mut sink, &batch(1, (1..=2_200).map(row))).await;
        assert_eq!(
            outcome_codes(&outcomes).find('x'),
            Some(bad_id as usize - 1)
        );
        assert_eq!(
            rows(&database, "SELECT count(*) + 1 FROM t"),
            bad_id.to_string()
        );

        let rest = batch(bad_id + 1, (bad_id + 1..=2_200).map(row));
        assert_eq!(sink.write(&rest).await.unwrap(), SinkWriteResult::All);
        assert_eq!(
            rows(&database, "SELECT count(*) FROM t WHERE hex(note) = '275C'"),
            "2199"
        );
    }
}
