//! Database replication: the initial snapshot and changes from PostgreSQL CDC into each SQL sink.

use std::{sync::Arc, time::Duration};

use hermod_connectors::{PostgresCdcConfig, PostgresCdcSource};
use hermod_sdk::{
    Batch, BatchToken, ReadLimit, ReadOutcome, Secret, Sink, SinkFactory, SinkRecord,
    SinkWriteResult, Source as _, SourceConnector as _, SourceContext, TableEventKind,
};
use hermod_testkit::{MariaDbTestServer, PostgresTestServer};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::postgres::context;

/// Maximum time to wait for changes.
const TIMEOUT: Duration = hermod_testkit::WAIT_TIMEOUT;

fn factory(kind: &str, config: &Value) -> Arc<dyn SinkFactory> {
    let sink = hermod_connectors::sink(kind).expect("the connector is registered");
    sink.configure(config)
        .unwrap_or_else(|problems| panic!("{problems}"))
}

/// Forwards `count` messages to all sinks, as the engine would.
async fn replicate(
    cdc: &mut PostgresCdcSource,
    sinks: &mut [Box<dyn Sink>],
    seq: &mut u64,
    count: u64,
) {
    let end = *seq + count;
    while *seq < end {
        let limit = ReadLimit {
            messages: 7,
            bytes: 1 << 20,
        };
        let read = timeout(TIMEOUT, cdc.read(limit))
            .await
            .expect("changes arrive in time");
        let ReadOutcome::Batch(batch) = read.unwrap_or_else(|error| panic!("{}", error.report()))
        else {
            panic!("a CDC stream never ends");
        };
        if batch.messages.is_empty() {
            continue;
        }
        let first = *seq + 1;
        let records: Vec<_> = (first..)
            .zip(batch.messages)
            .map(|(seq, message)| SinkRecord { seq, message })
            .collect();
        *seq += records.len() as u64;
        let token = BatchToken {
            stream: "n1/1".into(),
            epoch: 1,
            first,
            last: *seq,
            position: Some(batch.position),
        };
        let batch = Batch { records, token };
        for sink in &mut *sinks {
            let written = sink.write(&batch).await;
            let written = written.unwrap_or_else(|error| panic!("{}", error.report()));
            assert_eq!(written, SinkWriteResult::All);
        }
    }
}

#[tokio::test]
async fn replicates_database_to_each_sql_sink_with_minimal_config() {
    let server = PostgresTestServer::shared();
    let (source, target) = (server.database(), server.database());
    let maria = MariaDbTestServer::shared().database();
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("copy.db");
    source.sql(
        "CREATE TABLE customers (id serial PRIMARY KEY, name varchar(40) UNIQUE, notes text); \
         CREATE TABLE orders (customer int REFERENCES customers, no int, total numeric(12,2), at timestamptz, data jsonb, \
         raw bytea, PRIMARY KEY (customer, no)); \
         INSERT INTO customers (name, notes) SELECT 'c' || n, repeat(md5(n::text), 200) FROM generate_series(1, 20) n; \
         ALTER TABLE customers ALTER notes SET STORAGE EXTERNAL; UPDATE customers SET notes = notes || 'x'; \
         INSERT INTO orders SELECT n, 1, n / 7.0, 'epoch'::timestamptz + n * interval '1 day', jsonb_build_object('n', n), \
         decode(md5(n::text), 'hex') FROM generate_series(1, 20) n",
    );
    let _canary = server.canary(source.name(), "public");
    let mut config = PostgresCdcConfig::new(["public.customers", "public.orders"]);
    config.connection_string = Some(Secret::new(source.url()));
    config.slot_name = Some(format!("{}_replication", source.name()));
    let cx = SourceContext {
        workflow: "w".into(),
        source: "s".into(),
        generation: 1,
    };
    let cdc = PostgresCdcSource::open(config, None, cx.clone()).await;
    let mut cdc = cdc.unwrap_or_else(|error| panic!("{}", error.report()));
    let mut sinks = Vec::new();
    for (kind, config) in [
        ("postgres", json!({"connection_string": target.url()})),
        ("mysql", json!({"connection_string": maria.url()})),
        ("sqlite", json!({"path": file.to_str().unwrap()})),
    ] {
        let sink = factory(kind, &config).open(context(1)).await;
        sinks.push(sink.unwrap_or_else(|error| panic!("{kind}: {}", error.report())));
    }
    let mut seq = 0;
    replicate(&mut cdc, &mut sinks, &mut seq, 40).await;
    // Covers unchanged TOAST values (which are not sent), unique values moving between rows, and
    // key changes.
    source.sql(
        "UPDATE customers SET name = 'free' WHERE id = 1; UPDATE customers SET name = 'c1' WHERE id = 2; \
         UPDATE customers SET name = 'c2' WHERE id = 1; DELETE FROM orders WHERE customer = 3; DELETE FROM customers WHERE id = 3; \
         INSERT INTO customers VALUES (3, 'again', 'short'); UPDATE orders SET no = 2, total = 0.10 WHERE customer = 4",
    );
    replicate(&mut cdc, &mut sinks, &mut seq, 8).await;
    let customers = "SELECT id, name, md5(notes) FROM customers ORDER BY id";
    let orders = "SELECT customer, no, total, at, data, raw FROM orders ORDER BY customer, no";
    for query in [customers, orders] {
        assert_eq!(target.sql(query), source.sql(query));
    }
    assert_eq!(
        maria.sql(customers).replace('\t', "|"),
        source.sql(customers)
    );
    let portable_query = "SELECT customer, no, total FROM orders ORDER BY customer, no";
    assert_eq!(
        maria.sql(portable_query).replace('\t', "|"),
        source.sql(portable_query)
    );
    let output = crate::sqlite::run_sqlite(&file, portable_query);
    let output = String::from_utf8(output.stdout).unwrap();
    assert_eq!(output.trim_end(), source.sql(portable_query));
    drop(cdc);
    for sink in &mut sinks {
        sink.close().await.unwrap();
    }
}

#[test]
fn shared_document_table_ignores_truncate() {
    for (kind, location_key) in [
        ("postgres", "host"),
        ("yugabyte", "host"),
        ("mysql", "host"),
        ("sqlite", "path"),
    ] {
        for (table, mapping, expected) in [
            ("{table}", "auto", true),
            ("{table}", "document", true),
            ("all", "auto", true),
            ("all", "document", false),
        ] {
            let mut config = json!({"table": table, "mapping": mapping});
            config[location_key] = "x".into();
            let events = factory(kind, &config).terms().events;
            let applies_truncate = events.contains(&TableEventKind::Truncate);
            assert_eq!(applies_truncate, expected, "{kind} {config}");
        }
    }
}
