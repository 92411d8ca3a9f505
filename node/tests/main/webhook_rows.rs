//! Rows from a webhook in PostgreSQL: typed columns, and replays that keep newer rows.

use hermod_testkit::PostgresTestServer;
use serde_json::{Value, json};

use crate::{
    documents::{directory_with, webhook_to_file},
    http::get,
    platform::{TestPlatform, post},
    process::{NodeProcess, run_json, text, wait_for},
};

const DEAD_LETTERS: &str = "/api/workflows/orders/dead-letters";

fn webhook_to_postgres(config: Value) -> Value {
    let mut bundle = webhook_to_file();
    bundle["edition"] = 2.into();
    bundle["sinks"][0]["type"] = "postgres".into();
    bundle["sinks"][0]["config"] = config;
    bundle
}

/// Leaves a dead letter with the total 0, whose row has since become 55.
fn reject_and_correct(node: &NodeProcess, sql: impl Fn(&str) -> String) {
    let send = |total: u32| {
        let body = json!({"id": 1, "total": total, "coupon": "x"}).to_string();
        assert_eq!(post(node.address, "in", body.as_bytes()), 200);
    };
    send(9);
    wait_for("the table", || {
        sql("SELECT to_regclass('orders')") == "orders"
    });

    sql("ALTER TABLE orders ADD CONSTRAINT positive CHECK (total > 0)");
    send(0);
    send(55);
    wait_for("the correction", || sql("SELECT total FROM orders") == "55");
    sql("ALTER TABLE orders DROP CONSTRAINT positive");
}

#[test]
fn i12_command_overwrites_a_newer_row_only_on_request_even_after_a_crash() {
    let database = PostgresTestServer::shared().database();
    let directory = directory_with(&webhook_to_postgres(json!({
        "connection_string": database.url(), "table": "orders", "columns": [
            {"source_field": "id", "target_column": "number", "is_primary_key": true},
            {"source_field": "total", "target_column": "total", "data_type": "int"},
        ],
    })));
    let directory = directory.path();
    let mut node = NodeProcess::run(directory, "w.json");
    reject_and_correct(&node, |sql| database.sql(sql));
    node.kill();
    assert_eq!(
        node.stderr()
            .matches("field `coupon` is not written")
            .count(),
        1
    );

    run_json(directory, &["dlq", "replay", "--all", "--output=json"]);
    let node = NodeProcess::run(directory, "w.json");
    wait_for("the refusal", || {
        run_json(directory, &["dlq", "list", "--output=json"])["letters"][0]["kind"] == "overtaken"
    });
    assert_eq!(database.sql("SELECT total FROM orders"), "55");

    run_json(
        directory,
        &["dlq", "replay", "--all", "--overwrite", "--output=json"],
    );
    wait_for("the older row", || {
        database.sql("SELECT total FROM orders") == "0"
    });
    node.stop();
}

#[test]
#[ignore = "long: a rarer case"]
fn i12_job_overwrites_a_newer_row_of_an_inferred_table_only_on_request() {
    let database = PostgresTestServer::shared().database();
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    platform.run(&webhook_to_postgres(
        json!({"connection_string": database.url(), "table": "orders", "mapping": "auto"}),
    ));
    reject_and_correct(&platform.node, |sql| database.sql(sql));

    let replay = |overwrite: bool| {
        let job = json!({"action": "replay", "which": {"all": true}, "overwrite": overwrite});
        assert_eq!(
            platform
                .call("POST", &format!("{DEAD_LETTERS}/jobs"), &job)
                .status,
            202
        );
    };
    replay(false);
    wait_for("the refusal", || {
        platform.call("GET", DEAD_LETTERS, &Value::Null).json()["data"][0]["kind"] == "overtaken"
    });
    assert_eq!(database.sql("SELECT total FROM orders"), "55");

    replay(true);
    wait_for("the older row", || {
        database.sql("SELECT total FROM orders") == "0"
    });
}

#[test]
fn i12_replaced_values_of_a_webhook_are_counted() {
    let database = PostgresTestServer::shared().database();
    database.sql("CREATE TABLE orders (fits numeric(3,2), rounded numeric(3,2), nulled int)");
    let directory = directory_with(&webhook_to_postgres(json!({
        "connection_string": database.url(), "table": "orders", "mapping": "auto",
        "on_unsupported_value": "coerce",
    })));
    let node = NodeProcess::run(directory.path(), "w.json");

    let body = br#"{"fits": 1.5, "rounded": 1.235, "nulled": "many"}"#;
    assert_eq!(post(node.address, "in", body), 200);

    let series = wait_for("the count", || {
        text(&get(node.address, "/metrics").body)
            .lines()
            .find(|line| {
                line.starts_with("hermod_engine_values_replaced_total") && !line.ends_with(" 0")
            })
            .map(str::to_owned)
    });
    assert!(series.ends_with(" 2"), "{series}");
    assert_eq!(database.sql("TABLE orders"), "1.50|1.24|");
    node.stop();
}
