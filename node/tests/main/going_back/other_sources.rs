//! MySQL, MongoDB and Redis sources that have a gap, and the ways out.

use bson::doc;
use hermod_testkit::{
    DatabaseServer as _, MariaDbTestServer, MongodbTestServer, PostgresTestServer, RedisTestServer,
};
use serde_json::{Value, json};

use super::{Site, bundle, wait_for_rows};
use crate::process::wait_for;

/// Copies `orders` from a source, and follows each remedy after `lose` has made it miss a row.
fn follow_remedies(source: &(&str, Value), insert: impl Fn(i32), lose: impl Fn(&Site, i32)) {
    let server = PostgresTestServer::shared();
    let target = server.database();
    let sink = json!({"connection_string": target.url(), "table": "{table}"});
    let copied = || server.run(target.name(), "SELECT count(*) FROM orders");
    insert(1);
    let site = Site::start(&bundle(source, &("postgres", sink)));
    wait_for_rows("1", copied);
    let fail = |id: i32| {
        site.platform.stop_workflow("copy");
        lose(&site, id);
        site.platform
            .call("POST", "/api/workflows/copy/start", &json!({}));
        site.wait_for_status("/source/remedies", &json!(["snapshot", "accept_gap"]));
    };

    fail(2);
    site.follow("snapshot");
    wait_for_rows("2", copied);
    insert(3);
    wait_for_rows("3", copied);
    site.wait_for_status("/health", &"running".into());

    fail(4);
    site.follow("accept-gap");
    site.wait_for_status("/health", &"diverged".into());
    // Nothing shows when the source has found the present.
    let id = std::cell::Cell::new(4);
    wait_for("a later row", || {
        id.set(id.get() + 1);
        insert(id.get());
        copied().is_ok_and(|count| count != "3")
    });
    assert_eq!(site.get("status")["health"], "diverged");
}

#[test]
fn i17_mysql_source_gets_past_purged_binary_logs() {
    let server = MariaDbTestServer::start_with(&[
        ("log-bin", "binlog"),
        ("server-id", "1"),
        ("binlog-format", "ROW"),
        ("binlog-row-metadata", "FULL"),
    ]);
    server.sql("CREATE DATABASE shop; CREATE TABLE shop.orders (id int PRIMARY KEY)");
    let insert = |id: i32| drop(server.sql(&format!("INSERT INTO shop.orders VALUES ({id})")));
    let config = json!({"connection_string": server.url(), "tables": ["shop.orders"]});

    follow_remedies(&("mysql_cdc", config), insert, |_, id| {
        insert(id);
        // The server keeps a log until its transactions are checkpointed, and its last reader has gone.
        server.sql("FLUSH BINARY LOGS");
        wait_for("the purge", || {
            let logs =
                server.sql("PURGE BINARY LOGS BEFORE NOW() + INTERVAL 1 DAY; SHOW BINARY LOGS");
            logs.lines().count() == 1
        });
    });
}

#[test]
#[ignore = "long: repeats a scenario with another server"]
fn i17_mongodb_source_gets_past_a_rebuilt_deployment() {
    let server = std::cell::RefCell::new(MongodbTestServer::start());
    let insert = |id: i32| {
        let command = doc! {"insert": "orders", "documents": [{"_id": id}]};
        server.borrow().run("shop", command);
    };
    let config =
        json!({"host": server.borrow().address(), "database": "shop", "collection": "orders"});

    follow_remedies(&("mongodb", config), insert, |site, id| {
        server.replace(MongodbTestServer::start());
        (1..=id).for_each(insert);
        site.save("sources/in", |source| {
            source["config"]["host"] = server.borrow().address().into();
        });
    });
}

#[test]
fn i17_brokers_gap_is_accepted_once() {
    let server = RedisTestServer::start();
    let service = hermod_testkit::MockHttpServer::start();
    let add = |entry: &str| server.cli(&["XADD", "orders", "MAXLEN", "1", "*", "data", entry]);
    let expect = |entries: &[&str]| {
        wait_for("delivery", || {
            let requests = service.seen().into_iter();
            requests
                .map(|request| request.text())
                .eq(entries.iter().copied())
        });
    };
    add("1");
    let source = json!({"addr": server.address(), "stream": "orders", "payload_field": "data"});
    let sink = json!({"url": service.url("/")});
    let mut site = Site::start(&bundle(&("redis", source), &("http", sink)));
    expect(&["1"]);

    site.platform.stop_workflow("copy");
    add("2");
    server.cli(&["XTRIM", "orders", "MAXLEN", "0"]);
    site.platform
        .call("POST", "/api/workflows/copy/start", &json!({}));
    site.wait_for_status("/source/remedies", &json!(["accept_gap"]));
    assert!(!site.run("workflow snapshot copy").status.success());

    // The decision lasts although no message has followed it.
    let preview = site.follow("accept-gap");
    assert!(preview.contains("oldest message"), "{preview}");
    site.wait_for_status("/health", &"running".into());
    site.platform.stop_workflow("copy");
    site.restart();
    site.platform
        .call("POST", "/api/workflows/copy/start", &json!({}));
    add("3");
    expect(&["1", "3"]);

    site.platform.stop_workflow("copy");
    add("4");
    add("5");
    site.platform
        .call("POST", "/api/workflows/copy/start", &json!({}));
    site.wait_for_status("/source/remedies", &json!(["accept_gap"]));
    site.follow("accept-gap");
    expect(&["1", "3", "5"]);
}
