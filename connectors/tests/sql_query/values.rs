//! Rows carry their database types, and values arrive unchanged in the tables that sinks create.

use hermod_sdk::{Message, Sink, SinkWriteResult};
use hermod_testkit::{MariaDbTestServer, PostgresTestServer};
use serde_json::{Value, json};

use super::{config, open, payloads, read, sqlite, sqlite_url};
use crate::postgres::{batch, context};

pub(super) async fn sink(kind: &str, config: Value) -> Box<dyn Sink> {
    let entry = hermod_connectors::sink(kind).expect("the connector is registered");
    let factory = entry.configure(&config);
    let factory = factory.unwrap_or_else(|problems| panic!("{problems}"));
    let sink = factory.open(context(1)).await;
    sink.unwrap_or_else(|error| panic!("{}", error.report()))
}

pub(super) async fn write(sink: &mut Box<dyn Sink>, rows: Vec<Message>) {
    let written = sink.write(&batch(1, rows)).await;
    let written = written.unwrap_or_else(|error| panic!("{}", error.report()));
    assert_eq!(written, SinkWriteResult::All);
}

#[tokio::test]
async fn postgres_rows_round_trip_through_sink() {
    let (source, target) = (
        PostgresTestServer::shared().database(),
        PostgresTestServer::shared().database(),
    );
    source.sql(
        "CREATE TYPE mood AS ENUM ('glad', 'sad'); CREATE DOMAIN money2 AS numeric(12,2); \
         CREATE TABLE \"All\" (id bigint PRIMARY KEY, price numeric(12,2), cost money2, ratio real, code varchar(9), raw bytea, \
         at timestamptz(3), day date, span interval, doc jsonb, mood mood, numbers int[], flag boolean, guid uuid); \
         INSERT INTO \"All\" VALUES (9007199254740993, 12.50, 3.10, 0.1, E'a\"\\\\\\n', '\\x00ff', '2026-12-20 10:00:00.25+00', \
         '0044-03-15 BC', '1 day 02:00', 'null', 'sad', '{1,NULL}', true, '00112233-4455-6677-8899-aabbccddeeff'); \
         INSERT INTO \"All\" (id) VALUES (2)",
    );
    target.sql("CREATE TYPE mood AS ENUM ('glad', 'sad')");
    let config = config(&source.url(), json!({"table": "All"}));
    let rows = read(&mut open(&config).await, 2).await;
    let expected = r#"{"id":9007199254740993,"price":12.50,"cost":3.10,"ratio":0.1,"code":"a\"\\\n","raw":"AP8=","at":"2026-12-20T10:00:00.25Z","day":"0044-03-15 BC","span":"1 day 02:00:00","doc":null,"mood":"sad","numbers":[1,null],"flag":true,"guid":"00112233-4455-6677-8899-aabbccddeeff"}"#;
    assert_eq!(payloads(&rows)[1], expected);
    assert_eq!(rows[1].key.as_deref(), Some(&b"9007199254740993"[..]));
    let mut sink = sink("postgres", json!({"connection_string": target.url()})).await;
    write(&mut sink, rows).await;
    let select_all = "SELECT * FROM \"All\" ORDER BY id";
    assert_eq!(target.sql(select_all), source.sql(select_all));
    let types = "SELECT string_agg(format_type(atttypid, atttypmod), ' ' ORDER BY attnum) FROM pg_attribute \
                 WHERE attrelid = '\"All\"'::regclass AND attnum > 0";
    assert_eq!(
        target.sql(types),
        "bigint numeric(12,2) numeric(12,2) double precision character varying(9) bytea timestamp(3) with time zone date interval jsonb mood \
         integer[] boolean uuid"
    );
}

#[tokio::test]
async fn mariadb_rows_round_trip_through_sink() {
    let (source, target) = (
        MariaDbTestServer::shared().database(),
        MariaDbTestServer::shared().database(),
    );
    source.sql(
        "CREATE TABLE t (id bigint unsigned PRIMARY KEY, price decimal(12,2), ratio float, code varchar(9), raw blob, at datetime(3), \
         stamp timestamp NULL, day date, span time, mood enum('glad','sad'), bits bit(9)) CHARACTER SET latin1; \
         INSERT INTO t VALUES (18446744073709551615, 12.50, 0.123456789, 'é\"', x'00ff', '2026-12-20 10:00:00.25', \
         '2026-12-20 10:00:00', '2026-02-28', '-838:59:59', 'sad', 257)",
    );
    let rows = read(
        &mut open(&config(&source.url(), json!({"table": "t"}))).await,
        1,
    )
    .await;
    let mut sink = sink("mysql", json!({"connection_string": target.url()})).await;
    write(&mut sink, rows).await;
    let select_all = "SELECT id, price, ratio * 1e0, code, HEX(raw), at, stamp, day, span, mood, bits + 0 FROM t";
    assert_eq!(target.sql(select_all), source.sql(select_all));
    // Computed columns have types too.
    let query = json!({
        "table": "computed",
        "query": "SELECT id, price * 2 AS twice, count(*) AS n, concat(code, 'x') AS code, max(at) AS at FROM t GROUP BY id",
        "key": ["id"],
    });
    let rows = read(&mut open(&config(&source.url(), query)).await, 1).await;
    let expected = r#"{"id":18446744073709551615,"twice":25.00,"n":1,"code":"é\"x","at":"2026-12-20T10:00:00.25"}"#;
    assert_eq!(payloads(&rows), [expected]);
}

#[tokio::test]
async fn sqlite_rows_keep_their_stored_values() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("shop.db");
    sqlite(
        &file,
        "CREATE TABLE t (id INTEGER PRIMARY KEY, price DECIMAL(12,2), ratio REAL, note TEXT, raw BLOB, at DATETIME, paid BOOLEAN, free); \
         INSERT INTO t VALUES (9007199254740993, 12.5, 0.1, 'é\"', x'00ff', '2026-12-20 10:00:00', 1, 7)",
    );
    let target = PostgresTestServer::shared().database();
    let rows = read(
        &mut open(&config(&sqlite_url(&file), json!({"table": "t"}))).await,
        1,
    )
    .await;
    let expected = r#"{"id":9007199254740993,"price":12.5,"ratio":0.1,"note":"é\"","raw":"AP8=","at":"2026-12-20 10:00:00","paid":true,"free":7}"#;
    assert_eq!(payloads(&rows), [expected]);
    let mut sink = sink("postgres", json!({"connection_string": target.url()})).await;
    write(&mut sink, rows).await;
    assert_eq!(
        target.sql("SELECT * FROM t"),
        r#"9007199254740993|12.5|0.1|é"|\x00ff|2026-12-20 10:00:00|t|7"#
    );
}

#[tokio::test]
async fn i13_non_utf8_sqlite_text_produces_one_dead_letter() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("people.db");
    sqlite(
        &file,
        "CREATE TABLE t (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO t VALUES (1, 'a'), (2, CAST(x'52e9' AS TEXT)), (3, 'c')",
    );
    let mut source = open(&config(&sqlite_url(&file), json!({"table": "t"}))).await;
    let messages = read(&mut source, 3).await;
    let reasons: Vec<_> = messages[..3].iter().map(Message::unreadable).collect();
    let [None, Some(reason), None] = reasons[..] else {
        panic!("{reasons:?}");
    };
    assert!(
        reason.contains("`t:2") && reason.contains("`name`"),
        "{reason}"
    );
}
