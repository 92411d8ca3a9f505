//! Servers that are down, killed or misconfigured.

use std::time::{Duration, Instant};

use hermod_sdk::{Batch, ConnectorError, ErrorKind, Sink, SinkWriteResult};
use hermod_testkit::PostgresTestServer;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::{batch, config, context, create_schema, factory, message, open, open_as, shared};

async fn open_error(config: &Value) -> ConnectorError {
    open_as(config, context(1))
        .await
        .err()
        .expect("open should fail")
}

/// Retries a batch until it is written, as the engine does. Returns the number of failed attempts.
async fn write_with_retries(sink: &mut Box<dyn Sink>, batch: &Batch) -> u32 {
    let deadline = Instant::now() + Duration::from_mins(2);
    for failures in 0.. {
        assert!(Instant::now() < deadline, "the batch was never written");
        match sink.write(batch).await {
            Ok(written) => {
                assert_eq!(written, SinkWriteResult::All);
                return failures;
            }
            Err(error) => assert_eq!(error.kind(), ErrorKind::Unavailable, "{}", error.report()),
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    unreachable!("the deadline comes first")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn i3_no_rows_are_lost_or_duplicated_when_server_is_killed() {
    let mut server = PostgresTestServer::start();
    // The table has no key, so a duplicate write would show up as a second row.
    let config = config(
        &server,
        "log",
        json!({
            "operation_mode": "insert",
            "columns": [{"source_field": "n", "target_column": "n", "data_type": "int"}],
        }),
    );
    let mut sink = open(&config).await;
    let (last_written, mut progress) = tokio::sync::watch::channel(0_u64);
    let mut writer = JoinSet::new();
    writer.spawn(async move {
        let mut failures = 0;
        for start in (1..).step_by(200) {
            let messages = (start..start + 200).map(|n| message("x", &format!("{{\"n\": {n}}}")));
            failures += write_with_retries(&mut sink, &batch(start, messages)).await;
            if last_written.send(start + 199).is_err() {
                return (start + 199, failures);
            }
        }
        unreachable!("the loop range is never exhausted")
    });
    for _ in 0..3 {
        let reached = *progress.borrow();
        progress
            .wait_for(|last_written| *last_written > reached + 1000)
            .await
            .unwrap();
        // Kill the server at an arbitrary point while a batch is in flight.
        server = tokio::task::spawn_blocking(move || {
            server.kill();
            server.restart();
            server
        })
        .await
        .unwrap();
    }
    let reached = *progress.borrow();
    progress
        .wait_for(|last_written| *last_written > reached + 1000)
        .await
        .unwrap();
    drop(progress);
    let (last, failures) = writer.join_next().await.unwrap().unwrap();
    assert!(failures > 0, "no kill was noticed");
    let actual = server.psql("SELECT count(*), count(DISTINCT n), min(n), max(n) FROM log");
    assert_eq!(actual, format!("{last}|{last}|1|{last}"));
    let offset = server.psql("SELECT sequence FROM hermod_tokens WHERE stream = 'n1/1'");
    assert_eq!(offset, last.to_string());
}

#[tokio::test]
async fn reports_outage_as_unavailable_and_recovers() {
    let mut server = PostgresTestServer::start();
    let config = config(&server, "t", json!({}));
    let mut sink = open(&config).await;
    assert_eq!(
        sink.write(&batch(1, [message("a", "1")])).await.unwrap(),
        SinkWriteResult::All
    );
    server.kill();
    let error = sink
        .write(&batch(2, [message("b", "1")]))
        .await
        .unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert_eq!(open_error(&config).await.kind(), ErrorKind::Unavailable);
    let error = factory(&config).probe().await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    server.restart();
    write_with_retries(&mut sink, &batch(2, [message("b", "1")])).await;
    assert_eq!(server.psql("SELECT count(*) FROM t"), "2");
    assert_eq!(open(&config).await.committed()[0].last, 2);
}

#[tokio::test]
async fn canceled_write_is_rolled_back_or_covered_by_committed_offset() {
    let schema = create_schema();
    let table = format!("{schema}.t");
    let config = config(
        shared(),
        &table,
        json!({
            "operation_mode": "insert",
            "columns": [{"source_field": "n", "target_column": "n", "data_type": "int"}],
        }),
    );
    let mut sink = open(&config).await;
    let messages: Vec<_> = (0..2000)
        .map(|n| message("x", &format!("{{\"n\": {n}}}")))
        .collect();
    let full_batch = batch(1, messages);
    for polls in [1, 2, 3, 5, 8, 13, 21] {
        let mut write = sink.write(&full_batch);
        let mut polls_left = polls;
        std::future::poll_fn(|cx| {
            polls_left -= 1;
            match write.as_mut().poll(cx) {
                std::task::Poll::Pending if polls_left > 0 => std::task::Poll::Pending,
                _ => std::task::Poll::Ready(()),
            }
        })
        .await;
    }
    write_with_retries(&mut sink, &full_batch).await;
    let actual = shared().psql(&format!("SELECT count(*), count(DISTINCT n) FROM {table}"));
    assert_eq!(actual, "2000|2000");
}

#[tokio::test]
async fn unusable_target_pauses_with_reason() {
    let schema = create_schema();
    shared().psql(&format!(
        "CREATE TABLE {schema}.keyless (id text, data jsonb); CREATE TABLE {schema}.other (key text PRIMARY KEY); \
         CREATE UNLOGGED TABLE {schema}.brittle (id text PRIMARY KEY, data jsonb); \
         CREATE VIEW {schema}.seen AS SELECT * FROM {schema}.keyless; \
         CREATE ROLE {schema}_reader LOGIN; GRANT USAGE ON SCHEMA {schema} TO {schema}_reader; \
         GRANT SELECT ON ALL TABLES IN SCHEMA {schema} TO {schema}_reader"
    ));
    let cases = [
        ("missing", json!({"create_table": false}), "does not exist"),
        (
            "Keyless",
            json!({"create_table": false}),
            "but names are case-sensitive",
        ),
        ("keyless", json!({}), "42P10"),
        ("other", json!({}), "no column `id`"),
        ("brittle", json!({}), "UNLOGGED"),
        ("seen", json!({}), "not a table"),
    ];
    for (table, overrides, expected) in cases {
        let error = open_error(&config(shared(), &format!("{schema}.{table}"), overrides)).await;
        assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED, "{table}");
        assert_eq!(error.kind_name(), "misconfigured", "{table}");
        assert!(
            error.report().contains(expected),
            "{table}: {}",
            error.report()
        );
    }
    let url = shared().url();
    for (connection, expected) in [
        (
            format!("{}nowhere", url.strip_suffix("postgres").unwrap()),
            "3D000",
        ),
        (
            url.replace("postgres@", &format!("{schema}_reader@")),
            "42501",
        ),
    ] {
        let config =
            json!({"connection_string": connection, "table": format!("{schema}.keyless2")});
        let error = open_error(&config).await;
        assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
        assert!(error.report().contains(expected), "{}", error.report());
        assert_eq!(error.is_denied(), expected == "42501");
    }
}

#[tokio::test]
async fn missing_column_pauses_without_dead_letters() {
    let schema = create_schema();
    let table = format!("{schema}.t");
    let mut sink = open(&config(shared(), &table, json!({"create_table": true}))).await;
    shared().psql(&format!("ALTER TABLE {table} RENAME COLUMN data TO info"));
    for _ in 0..2 {
        let error = sink
            .write(&batch(1, [message("a", "1")]))
            .await
            .unwrap_err();
        assert_eq!(
            error.kind(),
            ErrorKind::ACTION_REQUIRED,
            "{}",
            error.report()
        );
    }
    shared().psql(&format!("ALTER TABLE {table} RENAME COLUMN info TO data"));
    assert_eq!(
        sink.write(&batch(1, [message("a", "1")])).await.unwrap(),
        SinkWriteResult::All
    );
}

#[tokio::test]
async fn writes_without_copy_under_row_level_security() {
    let schema = create_schema();
    let table = format!("{schema}.t");
    shared().psql(&format!(
        "CREATE ROLE {schema}_tenant LOGIN; GRANT ALL ON SCHEMA {schema} TO {schema}_tenant; \
         CREATE TABLE {table} (id text PRIMARY KEY, data jsonb); GRANT ALL ON {table} TO {schema}_tenant; \
         ALTER TABLE {table} ENABLE ROW LEVEL SECURITY; \
         CREATE POLICY all_rows ON {table} USING (true) WITH CHECK (true)"
    ));
    let connection = shared()
        .url()
        .replace("postgres@", &format!("{schema}_tenant@"));
    for mode in ["auto", "insert"] {
        let config = json!({
            "connection_string": connection, "table": table, "operation_mode": mode,
        });
        let mut sink = open_as(
            &config,
            super::SinkContext {
                sink: mode.into(),
                ..context(1)
            },
        )
        .await
        .unwrap();
        let messages = [
            message(&format!("{mode}1"), "1"),
            message(&format!("{mode}2"), "2"),
        ];
        assert_eq!(
            sink.write(&batch(1, messages)).await.unwrap(),
            SinkWriteResult::All
        );
    }
    assert_eq!(super::rows(&table), "auto1=1 auto2=2 insert1=1 insert2=2");
}

#[tokio::test]
async fn overrides_unsafe_synchronous_commit_default() {
    let schema = create_schema();
    shared().psql(&format!(
        "CREATE ROLE {schema}_hasty LOGIN; ALTER ROLE {schema}_hasty SET synchronous_commit = off; \
         GRANT ALL ON SCHEMA {schema} TO {schema}_hasty"
    ));
    let connection = shared()
        .url()
        .replace("postgres@", &format!("{schema}_hasty@"));
    // The column default captures the session's setting.
    shared().psql(&format!(
        "CREATE TABLE {schema}.t (id text PRIMARY KEY, data jsonb, \
         how text DEFAULT current_setting('synchronous_commit')); GRANT ALL ON {schema}.t TO {schema}_hasty"
    ));
    let config = json!({"connection_string": connection, "table": format!("{schema}.t")});
    let mut sink = open(&config).await;
    assert_eq!(
        sink.write(&batch(1, [message("a", "1")])).await.unwrap(),
        SinkWriteResult::All
    );
    assert_eq!(shared().psql(&format!("SELECT how FROM {schema}.t")), "on");
}

#[test]
fn reports_every_config_error() {
    let problems = hermod_connectors::sink("postgres")
        .unwrap()
        .configure(&json!({
            "connection_string": "postgres://u:hunter2@h/d", "host": "h", "table": "a.b.c", "sslrootcert": "/x",
            "sslmode": "disable", "columns": [
                {"source_field": "$nope", "target_column": "a", "data_type": "text); DROP TABLE x; --"},
                {"source_field": "b", "target_column": "a"},
            ],
        }))
        .err()
        .expect("the config is invalid");
    let text = problems.to_string();
    for pointer in [
        "/host",
        "/table",
        "/sslrootcert",
        "/columns/0/source_field",
        "/columns/0/data_type",
        "/columns/1/target_column",
        "/columns:",
    ] {
        assert!(text.contains(pointer), "{pointer} in {text}");
    }
    assert!(!text.contains("hunter2"), "{text}");
}
