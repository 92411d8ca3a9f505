//! Common mistakes get an error that says what failed, why and what to do, once.

use std::{fs, path::Path};

use hermod_testkit::PostgresTestServer;
use serde_json::{Value, json};

use crate::{
    documents::{directory_with, lines, webhook_to_file, write},
    http::{get, post},
    process::{NodeProcess, run, text, wait_for},
};

/// Returns a workflow with the given source and sink, each as a type and a configuration.
fn workflow(source: &(&str, Value), sink: &(&str, Value)) -> Value {
    let mut document = webhook_to_file();
    document["sources"][0] = json!({"id": "hook", "type": source.0, "config": source.1});
    document["sinks"][0] = json!({"id": "file", "type": sink.0, "config": sink.1});
    document
}

fn webhook() -> (&'static str, Value) {
    ("webhook", json!({"path": "in"}))
}

/// Runs a command, checks its exit code and a part of its output, and returns all of the output.
fn expect_output(directory: &Path, command: &str, code: i32, part: &str) -> String {
    let output = run(directory, &command.split(' ').collect::<Vec<_>>());
    let printed = text(&output.stdout) + &text(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{command}: {printed}");
    assert!(printed.contains(part), "{command}: {printed}");
    printed
}

fn wait_for_stderr(node: &NodeProcess, part: &str) {
    wait_for(part, || node.stderr().contains(part).then_some(()));
}

#[test]
fn command_line_mistakes_name_the_fix() {
    let directory = directory_with(&webhook_to_file());
    fs::write(directory.path().join("n.yaml"), "port: 1\nlog: info\n").unwrap();
    for (command, code, part) in [
        ("--config w.json", 2, "Use `hermod run w.json`"),
        ("--config n.yaml", 2, "node settings must be in TOML"),
        ("w.json", 2, "use `hermod run w.json`"),
        ("dlq list --data-dir none", 2, "`none` does not exist"),
        ("dlq list --data-dir none", 2, "or its URL with `--server`"),
        ("test w.json", 0, "no tests in `w.json`"),
        ("test w.json --output json", 0, "no tests in `w.json`"),
    ] {
        let printed = expect_output(directory.path(), command, code, part);
        assert!(!printed.contains("invalid TOML"), "{printed}");
    }
}

#[test]
fn validation_names_the_fix_for_misplaced_values() {
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str| ("file", json!({"filename": name}));
    let host = |kind, host: &str| (kind, json!({"host": host, "table": "t"}));
    let url = json!({"connection_string": "postgres://u:hunter2/a@h/d", "table": "t"});
    for (sink, code, part) in [
        (file("out/"), 2, "names a directory. Add a file name"),
        (file("${env:OUT}/a"), 0, "`filename` is used literally"),
        (host("postgres", "${env:H}"), 0, "`host` is used literally"),
        (host("postgres", "127.0.0.1:5433"), 2, "Move the port"),
        (host("postgres", "a, [::1]:5433"), 2, "Move the port"),
        (host("mysql", "db:3306"), 2, "Move the port"),
        (host("postgres", "postgres://u:hunter2@h"), 2, "is a URL"),
        (host("postgres", "::1,/run/a:1,db"), 0, ""),
        (("postgres", url), 0, ""),
    ] {
        write(directory.path(), "w.json", &workflow(&webhook(), &sink));
        let printed = expect_output(directory.path(), "validate w.json", code, part);
        assert!(!printed.contains("hunter2"), "{printed}");
    }
    let glob = ("file", json!({"local_path": "*.csv", "mode": "once"}));
    write(directory.path(), "w.json", &workflow(&glob, &file("out")));
    expect_output(
        directory.path(),
        "validate w.json",
        0,
        "does not expand wildcards",
    );
    expect_output(directory.path(), "run w.json --port 0", 1, "add `pattern: ");
}

#[test]
fn unchanged_error_is_logged_once_while_it_is_retried() {
    let server = PostgresTestServer::start();
    server.psql("CREATE TABLE orders (id int PRIMARY KEY, total numeric(10,2))");
    let sink = json!({"connection_string": server.url(), "table": "Orders", "mapping": "auto"});
    let directory = directory_with(&workflow(&webhook(), &("postgres", sink)));
    let node = NodeProcess::run(directory.path(), "w.json");
    let body = br#"{"id": 1, "total": "12,50 hunter2"}"#;
    assert_eq!(post(node.address, "in", body).status, 200);
    wait_for("three failed attempts", || {
        let metrics = text(&get(node.address, "/metrics").body);
        let mut lines = metrics.lines();
        let errors =
            lines.find(|line| line.starts_with("hermod_engine_sink_write_errors_total"))?;
        (errors.rsplit(' ').next()?.parse::<u32>().ok()? >= 3).then_some(())
    });
    assert_eq!(
        node.wait_for_log("sink request failed; retrying")["attempts"],
        1
    );
    let log = node.stderr();
    assert_eq!(log.matches("(did you mean `orders`?)").count(), 1, "{log}");

    // I10: the dead letter names the column, but not the value.
    server.psql(r#"ALTER TABLE orders RENAME TO "Orders""#);
    let dead_letter = node.wait_for_log("message sent to the dead-letter queue");
    assert_eq!(
        dead_letter["reason"],
        "column `total` of type `numeric(10,2)` in table `public.Orders` cannot hold a value of this \
         type or notation. Change the column's type, convert the value in a step, or set \
         `on_unsupported_value`"
    );
    assert!(!node.stderr().contains("hunter2"));
}

#[test]
fn i11_cdc_reports_row_security_before_creating_a_slot_and_logs_its_progress() {
    let server = PostgresTestServer::start_with(&[("wal_level", "logical")]);
    server.psql(
        "CREATE ROLE rep LOGIN REPLICATION; GRANT CREATE ON DATABASE postgres TO rep; \
         CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); ALTER TABLE t OWNER TO rep; \
         ALTER TABLE t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY",
    );
    let url = server.url().replace("postgres@", "rep@");
    let source = (
        "postgres_cdc",
        json!({"connection_string": url, "tables": ["t"]}),
    );
    let sink = ("file", json!({"filename": "out.csv", "format": "csv"}));
    let directory = directory_with(&workflow(&source, &sink));
    let mut node = NodeProcess::run(directory.path(), "w.json");
    assert_eq!(
        node.wait_for_log("source error; retrying")["error"],
        "cannot take a snapshot of \"public\".\"t\", because row-level security could hide rows \
         from the user `rep`. To fix it: ALTER ROLE \"rep\" BYPASSRLS"
    );
    assert_eq!(
        server.psql("SELECT count(*) FROM pg_replication_slots"),
        "0"
    );

    server.psql("ALTER ROLE rep BYPASSRLS");
    for part in [
        "created publication",
        "created replication slot",
        "starting the initial snapshot",
        "streaming changes",
    ] {
        wait_for_stderr(&node, part);
    }
    server.psql("DELETE FROM t");
    wait_for_stderr(&node, "a delete has no row to write as CSV");
    wait_for("the row", || {
        lines(&directory.path().join("out.csv")) == ["id", "1"]
    });

    // A file cannot apply a TRUNCATE, so the workflow fails without any timeout.
    server.psql("TRUNCATE t");
    assert_eq!(node.wait().code(), Some(1), "{}", node.stderr());
    assert!(!node.stderr().contains("timed out"), "{}", node.stderr());

    let clean_up = "run w.json --clean-up";
    server.psql("ALTER ROLE rep NOLOGIN");
    expect_output(directory.path(), clean_up, 1, "run this command again");
    server.psql("ALTER ROLE rep LOGIN");
    expect_output(directory.path(), clean_up, 0, "dropped publication");
}
