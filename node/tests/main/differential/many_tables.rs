//! Takes thousands of tables through a snapshot, changes, a new snapshot and a restart (I9).

use std::{
    collections::BTreeSet,
    fs,
    path::Path,
    thread,
    time::{Duration, Instant},
};

use hermod_testkit::{MongodbTestServer, WAIT_TIMEOUT};
use serde_json::{Value, json};

use super::server::{Dialect, TestDatabaseServer};
use crate::platform::TestPlatform;

const TABLES: usize = 5_000;

fn table_name(number: usize) -> String {
    format!("tenant_{number:04}_subscription_invoices")
}

/// Waits until this many tables have sent a row, for as long as their number grows.
#[track_caller]
fn wait_for_rows(
    platform: &TestPlatform,
    output: &Path,
    operation: &str,
    word: &str,
    tables: usize,
) {
    let started = Instant::now();
    let mut progress = (0, started);
    while progress.0 < tables {
        thread::sleep(Duration::from_secs(1));
        let text = fs::read_to_string(output).unwrap_or_default();
        let seen: BTreeSet<String> = text
            .lines()
            .filter(|line| line.contains(word))
            .filter_map(|line| serde_json::from_str::<Value>(line).ok())
            .filter(|message| message["operation"] == operation)
            .map(|message| message["table"].to_string())
            .collect();

        if seen.len() > progress.0 {
            progress = (seen.len(), Instant::now());
        }
        let status = platform
            .call("GET", "/api/workflows/w/status", &Value::Null)
            .json();
        assert!(
            status["state"] != "failed" && progress.1.elapsed() < WAIT_TIMEOUT,
            "{} tables: {status}",
            seen.len()
        );
    }
    eprintln!("{operation} of {tables} tables: {:?}", started.elapsed());
}

/// Each table has one row with the word `first`. `update` gives them all another word.
fn follow(source: &Value, update: impl Fn(&str)) {
    let directory = tempfile::tempdir().unwrap();
    let output = directory.path().join("out.ndjson");
    let mut platform = TestPlatform::start(directory.path(), &[]);
    platform.start_bundle(&json!({
        "workflow": {
            "id": "w",
            "nodes": [{"id": "in", "type": "source", "ref_id": "db"}, {"id": "to", "type": "sink", "ref_id": "out"}],
            "edges": [{"source_id": "in", "target_id": "to"}],
        },
        "sources": [source],
        "sinks": [{"id": "out", "type": "file", "on_table_event": "ignore", "config": {"filename": output, "format": "json"}}],
    }));
    wait_for_rows(&platform, &output, "snapshot", "first", TABLES);
    update("second");
    wait_for_rows(&platform, &output, "update", "second", TABLES);

    let requested = platform.call("POST", "/api/workflows/w/snapshot", &json!({}));
    assert!(requested.status < 300, "{}", requested.json());
    wait_for_rows(&platform, &output, "snapshot", "second", TABLES / 10);
    platform.restart(directory.path());
    wait_for_rows(&platform, &output, "snapshot", "second", TABLES);

    update("third");
    wait_for_rows(&platform, &output, "update", "third", TABLES);
}

fn follow_sql(dialect: Dialect) {
    let server = TestDatabaseServer::start(dialect);
    let system = if dialect == Dialect::Postgres {
        "postgres"
    } else {
        "mysql"
    };
    server.run(system, "CREATE DATABASE shop").unwrap();
    let for_each_table = |sql: &str| {
        let statements: Vec<_> = (0..TABLES)
            .map(|number| sql.replace('%', &table_name(number)))
            .collect();
        for group in statements.chunks(250) {
            server.run("shop", &group.join("; ")).unwrap();
        }
    };

    for_each_table(
        "CREATE TABLE % (id int PRIMARY KEY, word varchar(9)); INSERT INTO % VALUES (1, 'first')",
    );
    follow(&server.source_document("db", "shop"), |word| {
        for_each_table(&format!("UPDATE % SET word = '{word}'"));
    });
}

#[test]
#[ignore = "long: 5,000 tables"]
fn i9_postgres_with_many_tables() {
    follow_sql(Dialect::Postgres);
}

#[test]
#[ignore = "long: 5,000 tables"]
fn i9_mysql_with_many_tables() {
    follow_sql(Dialect::Mysql);
}

#[test]
#[ignore = "long: 5,000 collections"]
fn i9_mongodb_with_many_collections() {
    let server = MongodbTestServer::start();
    // The usual small cache cannot hold the metadata of this many collections.
    server.run(
        "admin",
        bson::doc! {"setParameter": 1, "wiredTigerEngineRuntimeConfig": "cache_size=4G"},
    );
    let update = |word: &str| {
        let change = bson::doc! {"q": {"_id": 1}, "u": {"$set": {"word": word}}, "upsert": true};
        let commands: Vec<_> = (0..TABLES)
            .map(|number| bson::doc! {"update": table_name(number), "updates": [change.clone()]})
            .collect();
        // Creating a collection mostly waits.
        thread::scope(|scope| {
            for group in commands.chunks(TABLES / 20) {
                let server = &server;
                scope.spawn(move || {
                    for command in group {
                        server.run("shop", command.clone());
                    }
                });
            }
        });
    };

    update("first");
    let config = json!({"host": server.address(), "database": "shop"});
    follow(
        &json!({"id": "db", "type": "mongodb", "config": config}),
        update,
    );
}
