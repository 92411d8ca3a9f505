//! Sends boundary values from each typed source to each database, and reads them back with the
//! database's own client.

use hermod_formats::{DecoderOutput, decoder, encoder};
use hermod_sdk::{Message, SourceContext, SourceOpener};
use hermod_testkit::{MariaDbTestServer, PostgresTestServer};
use serde_json::{Value, json};

use super::{
    config, open, payloads, read,
    values::{sink, write},
};
use crate::sqlite::TempSqliteFile;

/// The lowest and the highest value of each column, with `{bytes}` for the literal of 00 FF.
const ROWS: &str = "(1, -9223372036854775808, -9999999999999999999999999999999999.9999, \
    '1000-01-01', '1000-01-01 00:00:00.000001', '00:00:00.000001', {bytes}, 'a\"é東', 2.5e-300), \
    (2, 9223372036854775807, 0.0001, '9999-12-31', '9999-12-31 23:59:59.999999', \
    '23:59:59.999999', {bytes}, '2026-01-05', 1.7976931348623157e308)";

const EXPECTED: [&str; 2] = [
    "-9223372036854775808 -9999999999999999999999999999999999.9999 1000-01-01 \
     1000-01-01 00:00:00.000001 00:00:00.000001 00ff a\"é東",
    "9223372036854775807 0.0001 9999-12-31 9999-12-31 23:59:59.999999 23:59:59.999999 00ff 2026-01-05",
];

fn create_table(timestamp: &str, binary: &str, bytes: &str) -> String {
    format!(
        "CREATE TABLE bounds (id int PRIMARY KEY, big bigint, amount decimal(38,4), born date, \
         seen {timestamp}(6), clock time(6), raw {binary}, note text, ratio double precision); \
         INSERT INTO bounds VALUES {}",
        ROWS.replace("{bytes}", bytes)
    )
}

async fn read_table(url: &str) -> Vec<Message> {
    read(&mut open(&config(url, json!({"table": "bounds"}))).await, 2).await
}

/// Reads the table's snapshot through a CDC source.
async fn capture_table(kind: &str, config: &Value) -> Vec<Message> {
    let opener = hermod_connectors::source(kind).unwrap().configure(config);
    let Ok(SourceOpener::Pull(factory)) = opener else {
        panic!("`{kind}` cannot be configured");
    };
    let cx = SourceContext {
        workflow: "matrix".into(),
        source: "s".into(),
        generation: 1,
    };
    let started = factory.open(None, cx).await;
    let mut source = started.unwrap_or_else(|error| panic!("{}", error.report()));
    let mut messages = Vec::new();
    let is_row = |message: &&Message| message.table_event().is_none();
    while messages.iter().filter(is_row).count() < 2 {
        messages.extend(read(&mut source, 1).await);
    }
    source.close().await.unwrap();
    messages
}

/// Encodes rows in a format and decodes them again, so that their types come from the format.
fn through_format(rows: &[Message], encode: &Value, decode: &Value) -> Vec<Message> {
    let encoder = encoder(encode.as_object().unwrap()).unwrap();
    let decoder = decoder(decode.as_object().unwrap()).unwrap();
    let convert = |row: &Message| {
        let bytes = encoder.encode(row.clone()).unwrap().payload.bytes();
        let received = Message::new(row.id.clone(), bytes).with_table("bounds");
        let mut out = DecoderOutput::default();
        decoder.decode(&received, &mut out).unwrap();
        out.take().remove(0).message
    };
    rows.iter().map(convert).collect()
}

fn avro() -> Value {
    let logical = |base: &str, name: &str| json!({"type": base, "logicalType": name});
    let amount = json!({"type": "bytes", "logicalType": "decimal", "precision": 38, "scale": 4});
    let schema = json!({"type": "record", "name": "Bounds", "fields": [
        {"name": "id", "type": "int"},
        {"name": "big", "type": "long"},
        {"name": "amount", "type": amount},
        {"name": "born", "type": logical("int", "date")},
        {"name": "seen", "type": logical("long", "local-timestamp-micros")},
        {"name": "clock", "type": logical("long", "time-micros")},
        {"name": "raw", "type": "bytes"},
        {"name": "note", "type": "string"},
        {"name": "ratio", "type": "double"},
    ]});
    json!({"format": "avro", "schema": schema.to_string()})
}

/// Writes rows to a new table in each database. Returns what `select` finds in PostgreSQL, MySQL
/// and SQLite, for which it has one query each.
async fn copy_to_each(rows: &[Message], select: [&str; 3]) -> [String; 3] {
    let postgres = PostgresTestServer::shared().database();
    let mysql = MariaDbTestServer::shared().database();
    let file = TempSqliteFile::new();
    for (kind, mut config) in [
        ("postgres", json!({"connection_string": postgres.url()})),
        ("mysql", json!({"connection_string": mysql.url()})),
        ("sqlite", json!({"path": file.path()})),
    ] {
        (config["table"], config["mapping"]) = ("bounds".into(), "auto".into());
        write(&mut sink(kind, config).await, rows.to_vec()).await;
    }
    let found = [
        postgres.sql(select[0]),
        mysql.sql(select[1]),
        file.sql(select[2]),
    ];
    found.map(|rows| rows.replace(['\n', '\t', '|'], " "))
}

#[tokio::test]
#[ignore = "long: tries every combination"]
async fn i12_boundary_values_arrive_from_every_source_in_every_database() {
    let postgres = PostgresTestServer::shared().database();
    postgres.sql(&create_table("timestamp", "bytea", "'\\x00ff'"));
    let mysql = MariaDbTestServer::shared().database();
    mysql.sql("ALTER DATABASE CHARACTER SET utf8mb4");
    mysql.sql(&create_table("datetime", "blob", "x'00ff'"));
    let rows = read_table(&postgres.url()).await;
    let with_schema = json!({"format": "debezium", "include_schema": true});
    let debezium = through_format(&rows, &with_schema, &json!({"format": "debezium"}));
    let cdc = |url: String| json!({"connection_string": url, "tables": ["bounds"]});
    let sources = [
        ("debezium", debezium),
        ("avro", through_format(&rows, &avro(), &avro())),
        #[cfg(feature = "parquet")]
        ("parquet", crate::s3::parquet::through_parquet(&rows).await),
        (
            "postgres_cdc",
            capture_table("postgres_cdc", &cdc(postgres.url())).await,
        ),
        (
            "mysql_cdc",
            capture_table("mysql_cdc", &cdc(mysql.url())).await,
        ),
        ("mysql", read_table(&mysql.url()).await),
        ("postgres", rows),
    ];
    let select = |seen: &str, hex: &str, has_types: &str| {
        format!(
            "SELECT big, amount, born, {seen}, clock, {hex}, note FROM bounds \
             WHERE ratio IN (2.5e-300, 1.7976931348623157e308) AND {has_types} ORDER BY id"
        )
    };
    // The date function fails on a column that was created as text.
    let has_dates = "extract(year FROM born) = extract(year FROM seen)";
    let queries = [
        select("seen", "encode(raw, 'hex')", has_dates),
        select("seen", "lower(hex(raw))", has_dates),
        select(
            "replace(seen, 'T', ' ')",
            "lower(hex(raw))",
            "typeof(big) = 'integer'",
        ),
    ];
    for (source, rows) in sources {
        let found = copy_to_each(&rows, queries.each_ref().map(String::as_str)).await;
        assert_eq!(found, [(); 3].map(|()| EXPECTED.join(" ")), "{source}");
    }
}

#[tokio::test]
async fn i12_protobuf_boundary_values_arrive_in_every_database() {
    let schema = r#"syntax = "proto3"; import "google/protobuf/timestamp.proto";
        message Bounds { sint64 low = 1; uint64 high = 2; google.protobuf.Timestamp seen = 3;
        bytes raw = 4; string note = 5; int32 zero = 6; }"#;
    let format = json!({"format": "protobuf", "schema": schema});
    let row = json!({"low": i64::MIN, "high": u64::MAX, "seen": "9999-12-31T23:59:59.999999Z",
        "raw": "AP8=", "note": "2026-01-05"});
    let rows = through_format(&[Message::new("1", row)], &format, &format);
    let select =
        |seen: &str, hex: &str| format!("SELECT low, high, {seen}, {hex}, note, zero FROM bounds");
    let queries = [
        select("seen AT TIME ZONE 'UTC'", "encode(raw, 'hex')"),
        select("seen", "lower(hex(raw))"),
        select("rtrim(replace(seen, 'T', ' '), 'Z')", "lower(hex(raw))"),
    ];
    let found = copy_to_each(&rows, queries.each_ref().map(String::as_str)).await;
    let expected =
        "-9223372036854775808 18446744073709551615 9999-12-31 23:59:59.999999 00ff 2026-01-05 0";
    assert_eq!(found, [expected; 3]);
}

#[tokio::test]
async fn i12_invisible_and_generated_columns_are_read() {
    let source = MariaDbTestServer::shared().database();
    source.sql(
        "CREATE TABLE items (id int PRIMARY KEY, net int INVISIBLE, gross int AS (net * 2) VIRTUAL); \
         INSERT INTO items (id, net) VALUES (1, 5)",
    );
    let config = config(&source.url(), json!({"table": "items"}));
    let rows = read(&mut open(&config).await, 1).await;
    assert_eq!(payloads(&rows), [r#"{"id":1,"net":5,"gross":10}"#]);
}
