//! A PostgreSQL source that has gone back or must wait, and the ways out.

use hermod_testkit::{DatabaseServer as _, PostgresTestServer};
use serde_json::{Value, json};

use super::{Site, copy_of_orders, logical_server, wait_for_rows};
use crate::process::{text, wait_for};

const IDS: &str = "SELECT count(*), sum(id) FROM orders";

/// Copies a table, and then restores the source to before its last changes. Its WAL passes the old position
/// while the node is down.
fn with_restored_source(
    snapshot: &str,
    test: impl FnOnce(&mut Site, &mut PostgresTestServer, &dyn Fn(&str)),
) {
    let mut source = logical_server();
    source.psql("CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1)");
    let server = PostgresTestServer::shared();
    let target = server.database();
    let expect = |rows: &str| wait_for_rows(rows, || server.run(target.name(), IDS));
    let mut bundle = copy_of_orders(&source.url(), &target.url());
    bundle["sources"][0]["config"]["snapshot"] = snapshot.into();
    let mut site = Site::start(&bundle);
    expect("1|1");

    // The slot is older than the position after this, as after any crash.
    source.back_up();
    source.psql("INSERT INTO orders VALUES (2)");
    expect("2|3");
    site.platform.node.kill();
    source.restore();
    source.psql(
        "CREATE TABLE other AS SELECT generate_series(1, 50000); INSERT INTO orders VALUES (10)",
    );
    site.restart();
    test(&mut site, &mut source, &expect);
}

#[test]
fn i17_restored_source_stays_failed_until_a_snapshot_is_requested() {
    with_restored_source("initial", |site, _, expect| {
        let status = site.wait_for_status("/state", &"failed".into());
        assert!(
            status["reason"]
                .as_str()
                .unwrap()
                .contains("restored from a backup"),
            "{status}"
        );
        site.restart();
        site.wait_for_status("/source/remedies", &json!(["snapshot", "accept_gap"]));
        expect("2|3");

        let verified = site.run("verify copy --stall-timeout 3600");
        let report = text(&verified.stdout) + &text(&verified.stderr);
        assert!(
            !verified.status.success() && report.contains("has failed"),
            "{report}"
        );

        assert!(site.follow("snapshot").contains("drops its slot"));
        expect("2|11");
        site.wait_for_status("/health", &"running".into());
    });
}

#[test]
fn i17_accepted_gap_leaves_a_running_workflow_with_marked_tables() {
    with_restored_source("initial", |site, source, expect| {
        assert!(site.follow("accept-gap").contains("marked as diverged"));
        wait_for("a new slot", || {
            source.psql("SELECT active AND confirmed_flush_lsn > pg_current_wal_lsn() - 1e5 FROM pg_replication_slots") == "t"
        });
        source.psql("INSERT INTO orders VALUES (100)");
        expect("3|103");

        site.restart();
        site.wait_for_status("/health", &"diverged".into());
        assert_eq!(
            site.platform
                .call("POST", "/api/workflows/copy/accept-gap", &Value::Null)
                .status,
            409
        );
    });
}

#[test]
fn i17_when_needed_copies_a_restored_source_again_each_time() {
    with_restored_source("when_needed", |site, source, expect| {
        expect("2|11");
        site.wait_for_status("/health", &"running".into());

        // The backup has the former slot, and the new one has seen no transaction.
        site.platform.node.kill();
        source.restore();
        source.psql("CREATE TABLE other AS SELECT generate_series(1, 200000)");
        site.restart();
        expect("1|1");
    });
}

#[test]
fn i17_source_that_is_restored_from_a_dump_fails_with_remedies() {
    let mut source = logical_server();
    source.psql("CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1); CREATE SCHEMA copy");
    let mut bundle = copy_of_orders(&source.url(), &source.url());
    bundle["sinks"][0]["config"]["table"] = "copy.{table}".into();
    let site = Site::start(&bundle);
    wait_for_rows("1", || source.run("postgres", "TABLE copy.orders"));

    source.psql("DROP PUBLICATION hermod_copy_in; INSERT INTO orders VALUES (2)");
    source.psql("CREATE PUBLICATION hermod_copy_in FOR TABLE orders");
    site.wait_for_status("/state", &"failed".into());
    source.restart();
    site.follow("snapshot");
    wait_for_rows("3", || {
        source.run("postgres", "SELECT sum(id) FROM copy.orders")
    });
}

#[test]
fn i17_each_of_two_sources_gets_past_its_gap() {
    let server = logical_server();
    server.psql("CREATE TABLE orders (id int PRIMARY KEY); CREATE TABLE items (LIKE orders INCLUDING ALL); CREATE SCHEMA copy");
    let mut bundle = copy_of_orders(&server.url(), &server.url());
    bundle["sinks"][0]["config"]["table"] = "copy.{table}".into();
    let mut second = bundle["sources"][0].clone();
    second["id"] = "more".into();
    second["config"]["tables"] = json!(["public.items"]);
    for (list, item) in [
        ("/sources", second),
        (
            "/workflow/nodes",
            json!({"id": "more", "type": "source", "ref_id": "more"}),
        ),
        (
            "/workflow/edges",
            json!({"source_id": "more", "target_id": "out"}),
        ),
    ] {
        bundle
            .pointer_mut(list)
            .unwrap()
            .as_array_mut()
            .unwrap()
            .push(item);
    }
    let insert = |id: u32| {
        server.psql(&format!(
            "INSERT INTO orders VALUES ({id}); INSERT INTO items VALUES ({id})"
        ))
    };
    let copied = || {
        server.run(
            "postgres",
            "SELECT (SELECT sum(id) FROM copy.orders) + (SELECT sum(id) FROM copy.items)",
        )
    };
    insert(1);
    let site = Site::start(&bundle);
    wait_for_rows("2", copied);

    site.platform.stop_workflow("copy");
    wait_for("the slots", || {
        server
            .run(
                "postgres",
                "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots",
            )
            .is_ok()
    });
    insert(2);
    site.platform
        .call("POST", "/api/workflows/copy/start", &json!({}));
    let first = site.wait_for_status("/state", &"failed".into())["source"]["gap_in"].clone();
    let other = if first == "in" { "more" } else { "in" };
    site.follow("snapshot");
    site.wait_for_status("/source/gap_in", &other.into());
    site.follow("snapshot");
    wait_for_rows("6", copied);
}

#[test]
fn snapshot_that_is_requested_during_another_failure_begins_after_it() {
    let server = logical_server();
    server.psql("CREATE TABLE orders (id int PRIMARY KEY); INSERT INTO orders VALUES (1); CREATE SCHEMA copy");
    let mut bundle = copy_of_orders(&server.url(), &server.url());
    bundle["sinks"][0]["config"]["table"] = "copy.{table}".into();
    bundle["workflow"]["schema_type"] = "json".into();
    bundle["workflow"]["schema"] = json!({"properties": {"id": {"maximum": 1}}})
        .to_string()
        .into();
    bundle["workflow"]["schema_drift"] = "halt".into();
    let site = Site::start(&bundle);
    let copied = || server.run("postgres", "SELECT sum(id) FROM copy.orders");
    wait_for_rows("1", copied);

    server.psql("TRUNCATE copy.orders; INSERT INTO orders VALUES (2)");
    let epoch = site.wait_for_status("/state", &"failed".into())["epoch"].clone();
    assert!(site.run("workflow snapshot copy").status.success());
    wait_for("another failure", || {
        let status = site.get("status");
        status["state"] == "failed" && status["epoch"] != epoch
    });

    site.edit("workflows/copy?apply_to_backlog=true", |workflow| {
        workflow["schema_drift"] = "accept".into();
    });
    wait_for_rows("3", copied);
}

#[test]
fn i11_source_names_the_transaction_that_it_waits_for_and_stops_waiting() {
    let server = logical_server();
    server.psql("CREATE TABLE orders (id int PRIMARY KEY); CREATE TABLE other (n int)");
    let _nightly = server.freeze("BEGIN; INSERT INTO other VALUES (1); COPY other FROM STDIN;");
    let site = Site::start(&copy_of_orders(&server.url(), &server.url()));

    wait_for("the warning", || {
        site.get("status")["source"]["report"]["warning"]
            .to_string()
            .contains("'frozen'")
    });
    site.platform.stop_workflow("copy");
    wait_for_rows("0", || {
        server.run(
            "postgres",
            "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'walsender'",
        )
    });
    assert_eq!(
        server.psql("SELECT count(*) FROM pg_replication_slots"),
        "0"
    );
}
