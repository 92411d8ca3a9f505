//! How the SQL sinks map messages without a row schema, such as webhook payloads, to columns.

use hermod_sdk::{Message, RecordOutcome, Sink};
use hermod_testkit::MariaDbTestServer;
use serde_json::{Value, json};

use super::postgres::{batch, context, write};

const TABLE: &str = "CREATE TABLE orders (id bigint PRIMARY KEY, item text, total int)";

/// Each payload, with a part of the reason if it is always rejected.
const PAYLOADS: [(&str, Option<&str>); 8] = [
    (r#"{"id": 1, "item": "a", "Total": 5}"#, None),
    (
        r#"{"zen": "ping"}"#,
        Some("no field of the message (`zen`) matches a column of"),
    ),
    ("{}", Some("the message has no fields")),
    (r#"{"ID": 2, "Item": "b", "TOTAL": 6, "none": null}"#, None),
    (r#"{"id": 3, "item": "c", "totl": 7}"#, None),
    (r#"{"id": 4, "Total": 0, "item": "d", "total": 8}"#, None),
    (
        r#"{"order": {"id": 9}}"#,
        Some("orders` (`id`, `item`, `total`)"),
    ),
    (r#"{"id": 5, "item": "e", "total": 9}"#, None),
];

/// Checks a sink under each `on_new_column` policy. `sql` runs a statement in an independent client.
async fn check(kind: &str, mut config: Value, sql: impl Fn(&str) -> String) {
    sql(TABLE);
    (config["table"], config["mapping"]) = (json!("orders"), json!("auto"));
    let mut seq = 0;
    for policy in ["add", "ignore", "refuse"] {
        config["on_new_column"] = json!(policy);
        let factory = hermod_connectors::sink(kind).unwrap().configure(&config);
        let factory = factory.unwrap_or_else(|problems| panic!("{problems}"));
        let mut sink: Box<dyn Sink> = factory.open(context(1)).await.unwrap();
        for (index, (payload, rejection)) in PAYLOADS.into_iter().enumerate() {
            let rejection = match (policy, index) {
                ("refuse", 4) => Some("has no column for `totl`"),
                ("refuse", 5) => Some("has no column for `Total`"),
                _ => rejection,
            };
            seq += 1;
            let outcomes = write(&mut sink, &batch(seq, [Message::new("x", payload)])).await;
            match (&outcomes[0], rejection) {
                (RecordOutcome::Written, None) => {}
                (outcome @ RecordOutcome::Rejected { .. }, Some(reason))
                    if format!("{outcome:?}").contains(reason) => {}
                (outcome, _) => panic!("{policy}: {payload}: {outcome:?}"),
            }
        }
        sink.close().await.unwrap();
        let rows = sql("SELECT id, item, coalesce(total, -1) FROM orders ORDER BY id");
        let expected = match policy {
            "refuse" => "1|a|5 2|b|6 5|e|9",
            _ => "1|a|5 2|b|6 3|c|-1 4|d|8 5|e|9",
        };
        assert_eq!(rows.replace('\t', "|").replace('\n', " "), expected);
        sql("DELETE FROM orders");
    }
}

#[tokio::test]
async fn i13_unmatched_fields_do_not_block_postgres() {
    let database = super::postgres::shared().database();
    let config = json!({"connection_string": database.url(), "sslmode": "disable"});
    check("postgres", config, |sql| database.sql(sql)).await;
}

#[tokio::test]
async fn missing_table_suggests_a_similar_one_or_setting_table() {
    let postgres = super::postgres::shared().database();
    let mysql = MariaDbTestServer::shared().database();
    postgres.sql(TABLE);
    mysql.sql(TABLE);
    for (kind, mut config) in [
        ("postgres", json!({"connection_string": postgres.url()})),
        ("mysql", super::mysql::config(&mysql.url(), json!({}))),
    ] {
        for (table, expected) in [
            ("Orders", "does not exist (did you mean `orders`?)"),
            ("{table}", "To fix it: set `table` to an existing table"),
        ] {
            (config["table"], config["mapping"]) = (json!(table), json!("auto"));
            let factory = hermod_connectors::sink(kind).unwrap().configure(&config);
            let factory = factory.unwrap_or_else(|problems| panic!("{problems}"));
            let mut sink: Box<dyn Sink> = factory.open(context(1)).await.unwrap();
            let mut message = Message::new("x", r#"{"id": 1}"#);
            message.table = "in.json".into();
            let report = sink.write(&batch(1, [message])).await.unwrap_err().report();
            assert!(report.contains(expected), "{kind}: {report}");
        }
    }
}

#[tokio::test]
async fn i13_unmatched_fields_do_not_block_mysql() {
    let database = MariaDbTestServer::shared().database();
    let config = super::mysql::config(&database.url(), json!({}));
    check("mysql", config, |sql| database.sql(sql)).await;
}

#[tokio::test]
async fn i13_unmatched_fields_do_not_block_sqlite() {
    let file = super::sqlite::TempSqliteFile::new();
    check("sqlite", json!({"path": file.path()}), |sql| file.sql(sql)).await;
}
