//! Messages without a row schema: tables that follow them, tables that a user alters, and their keys.

use super::*;

fn untyped(table: &str, payload: &str) -> Message {
    Message::new("m", payload.to_owned()).with_table(table)
}

impl Target<'_> {
    async fn send(&mut self, table: &str, payload: &str) -> String {
        outcome_codes(&self.try_write(&[untyped(table, payload)]).await)
    }

    /// Changes the type of the column `v` in the table `t`.
    fn retype(&self, to: &str) {
        self.sql(&match self.kind {
            "postgres" => format!("ALTER TABLE t ALTER v TYPE {to} USING NULL"),
            "mysql" => format!("DELETE FROM t; ALTER TABLE t MODIFY v {to}"),
            _ if matches!(to, "int" | "decimal(10,1)") => {
                "ALTER TABLE t DROP v; ALTER TABLE t ADD v int".to_owned()
            }
            _ => "ALTER TABLE t DROP v; ALTER TABLE t ADD v real".to_owned(),
        });
    }
}

async fn check_altered_table(target: &mut Target<'_>) {
    assert_eq!(target.send("t", r#"{"id": 1, "v": 20}"#).await, "w");
    assert_eq!(target.send("t", r#"{"id": 1, "v": 19.99}"#).await, "x");
    target.retype("decimal(10,2)");
    assert_eq!(target.send("t", r#"{"id": 1, "v": 19.99}"#).await, "w");
    assert_eq!(target.sql("SELECT v FROM t"), "19.99");

    target.retype("float4");
    assert_eq!(target.send("t", r#"{"id": 1, "v": 1.5}"#).await, "w");
    target.retype("float8");
    assert_eq!(
        target.send("t", r#"{"id": 1, "v": 59.913868123}"#).await,
        "w"
    );
    assert_eq!(target.sql("SELECT v FROM t"), "59.913868123");

    target.retype("int");
    assert_eq!(target.send("t", r#"{"id": 1, "v": 1.5}"#).await, "x");
}

async fn check_added_and_narrowed_columns(target: &mut Target<'_>) {
    assert_eq!(target.send("t", r#"{"id": 1, "note": "a"}"#).await, "w");
    target.sql("ALTER TABLE t ADD note text");
    assert_eq!(target.send("t", r#"{"id": 1, "note": "b"}"#).await, "w");
    assert_eq!(target.sql("SELECT note FROM t"), "b");

    let mut price = Column::new("v", ColumnKind::Decimal);
    price.size = Some(10);
    price.scale = Some(3);
    let columns = [key(integer("id", 32)), price];
    // Many rows of a snapshot are streamed.
    for (operation, ids) in [(UPDATE, 1..2), (Operation::Snapshot, 10..2010)] {
        let change = |id| row("t", &columns, operation, &json!({"id": id, "v": 1.125}));
        target.write(&[change(2)]).await;
        target.retype("decimal(10,1)");
        target
            .write(&ids.clone().map(change).collect::<Vec<_>>())
            .await;
        assert_eq!(
            target.sql("SELECT count(*) FROM t WHERE v = 1.125"),
            ids.len().to_string()
        );
    }
}

async fn check_row_ids(target: &mut Target<'_>) {
    let messages = [
        r#"{"id": 1, "v": "bad"}"#,
        r#"{"v": 2, "id": "1"}"#,
        r#"{"id": 2}"#,
        "{}",
        "no JSON",
    ]
    .map(|payload| untyped("t", payload));
    let rows = target
        .sink
        .identify_rows(&messages.each_ref())
        .await
        .unwrap();
    assert_eq!(rows[0].unwrap(), rows[1].unwrap());
    assert_ne!(rows[0].unwrap(), rows[2].unwrap());
    assert_eq!(rows[3..], [None, None]);
}

async fn check_inferred_numbers_compute(target: &mut Target<'_>) {
    target.config["primary_key"] = json!([]);
    target.reopen().await;

    for payload in [r#"{"v": 9007199254740993}"#, r#"{"v": 0.5}"#] {
        assert_eq!(target.send("wide", payload).await, "w");
    }
    assert!(
        target
            .sql("SELECT max(v) FROM wide")
            .starts_with("9007199254740993")
    );

    for (table, values) in [
        ("fractions", ["9.5", "120.25", "\"\"", "30"]),
        ("integers", ["30", "\"\"", "9.5", "1.2025e2"]),
    ] {
        for value in values {
            assert_eq!(
                target.send(table, &format!(r#"{{"v": {value}}}"#)).await,
                "w"
            );
        }
        assert_eq!(
            target.sql(&format!(
                "SELECT count(*), count(v), count(CASE WHEN v > 100 THEN 1 END) FROM {table}
             HAVING sum(v) = 159.75 AND max(v) = 120.25 AND min(v * v) = 90.25"
            )),
            "4|3|1"
        );
    }
}

async fn check_inferred_table(target: &mut Target<'_>) {
    let first = untyped(
        "o",
        r#"{"id": 1, "total": 20, "zip": 501, "paid": true, "at": "2026-03-02T17:45:10Z", "note": null}"#,
    );
    let row = target.sink.identify_rows(&[&first]).await.unwrap();
    assert_eq!(target.send("o", "[]").await, "x");
    target.write(std::slice::from_ref(&first)).await;
    assert_eq!(target.sink.identify_rows(&[&first]).await.unwrap(), row);

    let lettered = untyped("o", r#"{"id": "AB-1"}"#);
    let row = target.sink.identify_rows(&[&lettered]).await.unwrap();
    target.reopen().await;
    let later = [
        r#"{"id": 2, "total": 19.99, "zip": "00501", "tags": ["a"], "at": "2026-03-02T17:45:10.123456789Z"}"#,
        r#"{"id": 1, "note": "x"}"#,
        r#"{"id": "a-3", "total": "1", "zip": 7}"#,
    ];
    target
        .write(&later.map(|payload| untyped("o", payload)))
        .await;
    assert_eq!(target.sink.identify_rows(&[&lettered]).await.unwrap(), row);
    assert_eq!(target.send("o", r#"{"total": 5}"#).await, "x");
    assert_eq!(
        target.sql("SELECT id, zip, COALESCE(note, '-') FROM o ORDER BY id"),
        "1|501|x 2|00501|- a-3|7|-"
    );
    assert_eq!(target.sql("SELECT round(sum(total), 2) FROM o"), "40.99");
    if target.kind != "sqlite" {
        assert_eq!(
            target.sql("SELECT extract(minute FROM at) FROM o WHERE paid"),
            "45"
        );
    }

    target.sql("DROP TABLE o");
    assert_eq!(target.send("o", r#"{"id": 1, "fresh": 2}"#).await, "w");
    assert_eq!(target.sql("SELECT * FROM o"), "1|2");

    for (table, key, count) in [
        ("appended", json!([]), "3"),
        ("keyed", json!(["id", "n"]), "2"),
    ] {
        target.config["primary_key"] = key;
        target.reopen().await;
        target
            .write(&[1, 1, 2].map(|n| untyped(table, &json!({"id": 1, "n": n}).to_string())))
            .await;
        assert_eq!(target.sql(&format!("SELECT count(*) FROM {table}")), count);
    }
}

async fn check(kind: &'static str, mut config: Value, client: &dyn Fn(&str) -> String) {
    config["infer_columns"] = true.into();
    let mut target = Target::new(kind, config, client).await;
    // Any other SQLite table stores a fraction in an integer column.
    let strict = if kind == "sqlite" { "STRICT" } else { "" };
    target.sql(&format!(
        "CREATE TABLE t (id int PRIMARY KEY, v int) {strict}"
    ));

    check_row_ids(&mut target).await;
    check_altered_table(&mut target).await;
    check_added_and_narrowed_columns(&mut target).await;
    check_inferred_table(&mut target).await;
    check_inferred_numbers_compute(&mut target).await;
}

#[tokio::test]
async fn i12_postgres_keeps_values_whole_while_tables_change() {
    let database = shared().database();
    check(
        "postgres",
        json!({"connection_string": database.url()}),
        &|sql| database.sql(sql),
    )
    .await;
}

#[tokio::test]
async fn i12_mysql_keeps_values_whole_while_tables_change() {
    let database = MariaDbTestServer::shared().database();
    check(
        "mysql",
        crate::mysql::config(&database.url(), json!({})),
        &|sql| database.sql(sql),
    )
    .await;
}

#[tokio::test]
async fn i12_sqlite_keeps_values_whole_while_tables_change() {
    let file = crate::sqlite::TempSqliteFile::new();
    check("sqlite", json!({"path": file.path()}), &|sql| file.sql(sql)).await;
}

#[tokio::test]
async fn i12_configured_columns_follow_their_table_and_report_another_type() {
    let database = shared().database();
    database.sql("CREATE TABLE t (id int PRIMARY KEY, v bigint)");
    let config = json!({"connection_string": database.url(), "table": "t", "columns": [
        {"source_field": "id", "target_column": "id", "is_primary_key": true, "data_type": "int4"},
        {"source_field": "v", "target_column": "v", "data_type": "numeric"},
    ]});

    let factory = hermod_connectors::sink("postgres")
        .unwrap()
        .configure(&config)
        .unwrap();
    let mut findings = factory.check().await.unwrap();
    findings.retain(|finding| finding.text.contains("`data_type`"));
    assert!(
        matches!(&findings[..], [only] if only.text.contains("`bigint`, not `numeric`")),
        "{findings:?}"
    );

    let mut target = Target {
        kind: "postgres",
        sink: open("postgres", &config).await,
        config,
        next_seq: 1,
        client: &|sql| database.sql(sql),
    };
    check_row_ids(&mut target).await;
    check_altered_table(&mut target).await;
}
