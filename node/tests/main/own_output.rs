//! A workflow never reads its own output through a pattern.

use std::{fs, io::Write as _, net::TcpStream};

use bson::doc;
use hermod_testkit::{
    KafkaTestBroker, KafkaTestRecord, MariaDbTestServer, MongodbTestServer, MosquittoTestBroker,
    NatsTestServer, PostgresTestServer, S3TestServer,
};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    documents::{directory_with, lines, webhook_to_file},
    process::{NodeProcess, wait_for},
};

const SKIPPED: &str = "own output, which is skipped";
const REFUSED: &str = "would read its own output";

/// A workflow that also writes everything that it reads to a file.
struct ObservedWorkflow {
    node: NodeProcess,
    directory: TempDir,
}

impl ObservedWorkflow {
    fn start(source_type: &str, source: &Value, sink_type: &str, sink: &Value) -> Self {
        let mut bundle = webhook_to_file();
        bundle["sources"][0] = json!({"id": "hook", "type": source_type, "config": source});
        for (list, item) in [
            (
                "/sinks",
                json!({"id": "target", "type": sink_type, "config": sink}),
            ),
            (
                "/workflow/nodes",
                json!({"id": "back", "type": "sink", "ref_id": "target"}),
            ),
            (
                "/workflow/edges",
                json!({"id": "f", "source_id": "in", "target_id": "back"}),
            ),
        ] {
            bundle
                .pointer_mut(list)
                .unwrap()
                .as_array_mut()
                .unwrap()
                .push(item);
        }
        let directory = directory_with(&bundle);
        Self {
            node: NodeProcess::run(directory.path(), "w.json"),
            directory,
        }
    }

    fn count(&self, word: &str) -> usize {
        let read = lines(&self.directory.path().join("out.ndjson"));
        read.iter().filter(|line| line.contains(word)).count()
    }

    fn wait_for_log(&self, words: &str) {
        wait_for(words, || self.node.stderr().contains(words));
    }

    /// Sends a message, and another once the source has met the output.
    fn expect_skip(&self, send: impl Fn(&str)) {
        send("first");
        wait_for("the first message", || self.count("first") > 0);
        self.wait_for_log(SKIPPED);
        send("last");
        wait_for("the last message", || self.count("last") > 0);
        assert_eq!(self.count("first"), 1, "{}", self.node.stderr());
    }

    /// Sends messages until one arrives, for a source that misses what precedes its subscription.
    fn wait_for_subscription(&self, send: impl Fn(&str)) {
        wait_for("the subscription", || {
            send("probe");
            self.count("probe") > 0
        });
    }
}

fn with_other_host_name(address: &str) -> String {
    address.replace("127.0.0.1", "localhost")
}

#[test]
fn file_glob_skips_the_sink_file_under_another_path() {
    let files = tempfile::tempdir().unwrap();
    let files = files.path();
    std::os::unix::fs::symlink(files, files.join("link")).unwrap();
    let source = json!({"local_path": files, "pattern": "*.log", "poll_interval_ms": 20});
    let sink = json!({"filename": files.join("link/all.log")});
    ObservedWorkflow::start("file", &source, "file", &sink).expect_skip(|word| {
        fs::write(files.join(format!("{word}.log")), format!("\"{word}\"\n")).unwrap();
    });
}

#[test]
fn nats_wildcard_skips_or_refuses_the_output_only_on_the_same_server() {
    let server = NatsTestServer::start();
    let publisher = TcpStream::connect(("127.0.0.1", server.port())).unwrap();
    write!(&publisher, "CONNECT {{\"verbose\":false}}\r\n").unwrap();
    let send =
        |word: &str| write!(&publisher, "PUB orders.eu {}\r\n{word}\r\n", word.len()).unwrap();
    let start = |url: &str, subject: &str| {
        let source = json!({"url": server.url(), "subject": "orders.>"});
        let sink = json!({"url": with_other_host_name(url), "subject": subject});
        let workflow = ObservedWorkflow::start("nats_core", &source, "nats_core", &sink);
        workflow.wait_for_subscription(send);
        workflow
    };

    start(&server.url(), "orders.all").expect_skip(send);
    start(&server.url(), "{table}.copy").expect_skip(send);
    start(&server.url(), "{table}").wait_for_log(REFUSED);
    let mirror = start(&NatsTestServer::shared().url(), "orders.eu");
    assert!(!mirror.node.stderr().contains("own output"));
}

#[test]
fn mqtt_wildcard_skips_the_output() {
    let broker = MosquittoTestBroker::start();
    let source = json!({"url": broker.url(), "topics": ["$share/all/sensors/#"]});
    let sink = json!({"url": with_other_host_name(&broker.url()), "topic": "sensors/all"});
    let send = |word: &str| broker.publish(&["-t", "sensors/1", "-q", "1"], &format!("{word}\n"));
    let workflow = ObservedWorkflow::start("mqtt", &source, "mqtt", &sink);
    workflow.wait_for_subscription(send);
    workflow.expect_skip(send);
}

#[test]
fn postgres_table_pattern_skips_a_fixed_target_and_stops_a_loop_through_a_template() {
    let server = PostgresTestServer::start_with(&[("wal_level", "logical")]);
    server.psql(
        "CREATE TABLE orders (id text PRIMARY KEY); CREATE TABLE merged (id text PRIMARY KEY)",
    );
    let start = |slot: &str, table: &str| {
        let source =
            json!({"connection_string": server.url(), "tables": ["public.*"], "slot_name": slot});
        let sink = json!({"connection_string": with_other_host_name(&server.url()), "table": table, "mapping": "auto"});
        ObservedWorkflow::start("postgres_cdc", &source, "postgres", &sink)
    };

    start("fixed", "merged").expect_skip(|word| {
        server.psql(&format!("INSERT INTO orders VALUES ('{word}')"));
        wait_for("the copy", || {
            server.psql("SELECT id FROM merged").contains(word)
        });
    });
    start("template", "{table}_copy").wait_for_log(REFUSED);
    assert_eq!(server.psql("SELECT to_regclass('orders_copy_copy')"), "");
}

/// Copies `public.*` to `table` in the same database, where `orders` has one row.
fn copy_in_place(edition: u8, steps: &Value, table: &str) -> (PostgresTestServer, TempDir) {
    let server = PostgresTestServer::start_with(&[("wal_level", "logical")]);
    server.psql(
        "CREATE TABLE orders (id int PRIMARY KEY, total int); INSERT INTO orders VALUES (1, 1)",
    );
    let directory = directory_with(&json!({
        "edition": edition,
        "source": {"type": "postgres_cdc", "connection_string": server.url(), "tables": ["public.*"]},
        "steps": steps,
        "sink": {"type": "postgres", "connection_string": server.url(), "table": table, "mapping": "auto"},
    }));
    (server, directory)
}

const TABLES: &str = "SELECT string_agg(tablename, ' ' ORDER BY tablename) FROM pg_tables WHERE tablename ~ 'orders'";

#[test]
fn edition_2_refuses_the_first_write_that_might_loop() {
    let (server, directory) = copy_in_place(2, &json!([]), "{table}_copy");
    let node = NodeProcess::run(directory.path(), "w.json");
    wait_for(REFUSED, || node.stderr().contains(REFUSED));
    assert_eq!(server.psql(TABLES), "orders");
}

#[test]
fn edition_1_keeps_running_if_a_step_prevents_the_loop() {
    let steps = json!([
        {"filter": "%table == \"orders\" && .total != 0"},
        {"mapping": "%table = %table + \"_copy\""},
    ]);
    let (server, directory) = copy_in_place(1, &steps, "{table}");
    let node = NodeProcess::run(directory.path(), "w.json");
    wait_for("the copy to be captured", || {
        server
            .psql("SELECT tablename FROM pg_publication_tables")
            .contains("orders_copy")
    });

    for id in ["2", "3", "4"] {
        server.psql(&format!(
            "ALTER TABLE orders ADD c{id} int; INSERT INTO orders VALUES ({id}, 1)"
        ));
        wait_for("the row", || {
            server.psql("SELECT max(id) FROM orders_copy") == id
        });
    }

    // I11: the truncate is not renamed like the rows, and must not come back to `orders`.
    server.psql("TRUNCATE orders; INSERT INTO orders VALUES (5, 1)");
    wait_for("the row", || {
        server.psql("SELECT max(id) FROM orders_copy") == "5"
    });
    assert_eq!(server.psql("SELECT id FROM orders"), "5");
    wait_for("the divergence", || {
        node.stderr().contains("a truncate was not applied")
    });
    assert_eq!(server.psql(TABLES), "orders orders_copy");
    assert!(node.stderr().contains("might loop"));
    assert!(!node.stderr().contains(REFUSED));
}

#[test]
#[ignore = "long: repeats a scenario with another server"]
fn mysql_database_capture_skips_the_target() {
    let server = MariaDbTestServer::start_with(&[
        ("log-bin", "binlog"),
        ("binlog-format", "ROW"),
        ("binlog-row-metadata", "FULL"),
    ]);
    server.sql("CREATE DATABASE shop; CREATE TABLE shop.orders (id varchar(9) PRIMARY KEY); CREATE TABLE shop.merged LIKE shop.orders");
    let source = json!({"connection_string": server.url(), "tables": ["shop.*"]});
    let sink = json!({"connection_string": with_other_host_name(&server.url()), "dbname": "shop", "table": "merged", "mapping": "auto"});
    ObservedWorkflow::start("mysql_cdc", &source, "mysql", &sink).expect_skip(|word| {
        server.sql(&format!("INSERT INTO shop.orders VALUES ('{word}')"));
        wait_for("the copy", || {
            server.sql("SELECT id FROM shop.merged").contains(word)
        });
    });
}

#[test]
#[ignore = "long: repeats a scenario with another server"]
fn mongodb_database_capture_skips_the_target() {
    let server = MongodbTestServer::shared();
    let source = json!({"host": server.address(), "database": "own_output", "snapshot": "never"});
    let sink = json!({"host": with_other_host_name(&server.address()), "database": "own_output", "collection": "merged"});
    let send = |word: &str| {
        server.run(
            "own_output",
            doc! {"insert": "orders", "documents": [{"word": word}]},
        );
    };
    let workflow = ObservedWorkflow::start("mongodb", &source, "mongodb", &sink);
    workflow.wait_for_subscription(send);
    workflow.expect_skip(send);
}

#[test]
#[ignore = "long: repeats a scenario with another server"]
fn s3_prefix_skips_the_output() {
    let server = S3TestServer::shared();
    server.make("own-output");
    let (key, secret) = S3TestServer::KEY;
    let mut source = json!({"endpoint": server.url(), "bucket": "own-output", "access_key": key, "secret_key": secret});
    let mut sink = source.clone();
    source["poll_interval_ms"] = 1000.into();
    sink["key_prefix"] = "out/{yyyy-MM}/".into();
    sink["object_age_ms"] = 1000.into();
    ObservedWorkflow::start("s3", &source, "s3", &sink).expect_skip(|word| {
        let line = format!("{}\n", json!({"word": word}));
        server.put("own-output", &format!("{word}.ndjson"), line.as_bytes());
    });
}

#[test]
#[ignore = "long: repeats a scenario with another server"]
fn kafka_topic_pattern_skips_the_topics_of_a_template() {
    let broker = KafkaTestBroker::start();
    broker.create("orders", 1, &[]);
    let source = json!({"brokers": [broker.address()], "topic_pattern": "orders.*"});
    let sink = json!({"brokers": [with_other_host_name(&broker.address())], "topic": "{table}-copy", "create_topics": true});
    ObservedWorkflow::start("kafka", &source, "kafka", &sink).expect_skip(|word| {
        broker.produce("orders", &[KafkaTestRecord::new("key", word)]);
    });
}
