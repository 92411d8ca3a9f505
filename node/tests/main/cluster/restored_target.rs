//! A target loses the messages of a file buffer that its workflow has left on another node.

use std::{fs, process::Command, thread::sleep, time::Duration};

use hermod_testkit::{DatabaseServer as _, PostgresTestServer};
use serde_json::json;

use super::{NAMES, NodeProcessCluster, handover::send, next_owner::drain};
use crate::{
    documents::webhook_to_file,
    going_back::{BACK_UP, RESTORE, wait_for_rows},
    process::wait_for,
};

const STATUS: &str = "/api/workflows/orders/status";

/// A little more than the time between two checks of the offsets.
const CHECK_INTERVAL: Duration = Duration::from_secs(62);

/// Twice the time between two looks at what has become of a former owner.
const FATE_INTERVAL: Duration = Duration::from_secs(6);

fn with_cluster(
    acknowledge: &str,
    test: impl FnOnce(&mut NodeProcessCluster, &dyn Fn(&str), &dyn Fn(&str)),
) {
    let server = PostgresTestServer::shared();
    let database = server.database();
    let sql = |sql: &str| drop(server.run(database.name(), sql).unwrap());
    let expect = |rows: &str| {
        wait_for_rows(rows, || {
            let found = server.run(database.name(), "SELECT n FROM events ORDER BY n")?;
            Ok(found.replace('\n', " "))
        });
    };
    sql("CREATE TABLE events (n int)");

    let mut cluster = NodeProcessCluster::start();
    let mut bundle = webhook_to_file();
    bundle["workflow"]["buffer"] = json!({"type": "file"});
    bundle["workflow"]["acknowledge"] = acknowledge.into();
    let config = json!({"connection_string": database.url(), "table": "events", "mapping": "auto"});
    bundle["sinks"][0] = json!({"id": "file", "type": "postgres", "config": config});
    cluster.post("/api/workflows/import", &bundle);
    cluster.post("/api/workflows/orders/start", &json!({}));
    cluster.wait_for_owner();
    send(&cluster, r#"{"n":1}"#);
    expect("1");

    test(&mut cluster, &sql, &expect);
    cluster.finish();
}

fn loss_on(cluster: &NodeProcessCluster, node: usize) -> serde_json::Value {
    cluster.get(cluster.running_node(node), STATUS)["sinks"][0]["target_loss"]["state"].clone()
}

#[test]
fn i17_next_owner_marks_the_loss_of_a_former_owners_messages() {
    with_cluster("durable", |cluster, sql, expect| {
        let second = drain(cluster, cluster.wait_for_owner());
        send(cluster, r#"{"n":2}"#);
        expect("1 2");
        assert!(loss_on(cluster, second).is_null());

        sql(BACK_UP);
        send(cluster, r#"{"n":3}"#);
        expect("1 2 3");
        sql(RESTORE);
        let third = drain(cluster, second);
        wait_for("the mark", || loss_on(cluster, third) == "marked");
    });
}

#[test]
fn i17_loss_of_the_last_commit_of_a_node_that_never_returns_is_marked() {
    with_cluster("delivered", |cluster, sql, _| {
        let first = cluster.wait_for_owner();
        sql(BACK_UP);
        send(cluster, r#"{"n":2}"#);
        cluster.nodes[first].take().unwrap().kill();
        sql(RESTORE);

        let second = cluster.wait_for_owner();
        wait_for("the mark", || loss_on(cluster, second) == "marked");
    });
}

#[test]
fn i17_target_is_marked_once_a_crashed_owner_is_removed() {
    with_cluster("durable", |cluster, _, expect| {
        let first = cluster.wait_for_owner();
        cluster.nodes[first].take().unwrap().kill();
        let second = cluster.wait_for_owner();
        send(cluster, r#"{"n":2}"#);
        expect("1 2");
        assert!(loss_on(cluster, second).is_null());

        let removal = format!("/api/cluster/nodes/{}/remove", NAMES[first]);
        cluster.post(&removal, &json!({}));
        wait_for("the mark", || loss_on(cluster, second) == "marked");
        let status = cluster.get(cluster.running_node(second), STATUS);
        let obstacle = &status["sinks"][0]["target_loss"]["obstacle"];
        assert_eq!(obstacle, "node_removed");
    });
}

/// Leaves the message `n` in the owner's buffer.
fn send_to_paused_sink(cluster: &NodeProcessCluster, owner: usize, n: u32) {
    cluster.post("/api/workflows/orders/sinks/file/pause", &json!({}));
    wait_for("the sink to be paused", || {
        cluster.get(cluster.running_node(owner), STATUS)["sinks"][0]["paused"] == true
    });
    send(cluster, &json!({"n": n}).to_string());
}

#[test]
fn i17_target_is_marked_once_a_backlog_that_was_handed_over_is_declared_lost() {
    with_cluster("durable", |cluster, _, expect| {
        let first = cluster.wait_for_owner();
        send_to_paused_sink(cluster, first, 2);
        let second = drain(cluster, first);
        cluster.nodes[first].take().unwrap().kill();
        cluster.post("/api/workflows/orders/sinks/file/resume", &json!({}));
        send(cluster, r#"{"n":3}"#);

        let backlogs = cluster.get(cluster.running_node(second), "/api/backlogs");
        let mut backlogs = backlogs["data"].as_array().unwrap().iter();
        let backlog = backlogs.find(|it| it["node"] == NAMES[first]).unwrap();
        let loss = json!({"workflow": "orders", "stream": backlog["stream"], "reason": "gone"});
        cluster.post("/api/backlogs/declare-lost", &loss);
        expect("1 3");
        wait_for("the mark", || loss_on(cluster, second) == "marked");
    });
}

#[test]
fn i17_removing_a_running_owner_with_a_backlog_marks_nothing() {
    with_cluster("durable", |cluster, sql, expect| {
        sql("CREATE FUNCTION slowly() RETURNS trigger LANGUAGE plpgsql \
             AS 'BEGIN PERFORM pg_sleep(3); RETURN NEW; END'; \
             CREATE TRIGGER slowly BEFORE INSERT ON events FOR EACH ROW EXECUTE FUNCTION slowly()");
        let first = cluster.wait_for_owner();
        send(cluster, r#"{"n":2}"#);

        let removal = format!("/api/cluster/nodes/{}/remove", NAMES[first]);
        cluster.post(&removal, &json!({}));
        cluster.nodes[first].take().unwrap().kill();
        expect("1 2");
        let second = cluster.wait_for_owner();
        sleep(FATE_INTERVAL);
        assert!(loss_on(cluster, second).is_null());
    });
}

#[test]
#[ignore = "long: waits for marks that must not come"]
fn i17_removing_a_node_that_has_delivered_its_backlog_marks_nothing() {
    for has_crashed in [false, true] {
        with_cluster("durable", |cluster, _, expect| {
            let first = cluster.wait_for_owner();
            send_to_paused_sink(cluster, first, 2);
            if has_crashed {
                cluster.nodes[first].take().unwrap().kill();
                cluster.wait_for_owner();
                cluster.nodes[first] = Some(cluster.start_node(first));
            }
            let second = drain(cluster, first);
            cluster.post("/api/workflows/orders/sinks/file/resume", &json!({}));
            expect("1 2");

            sleep(FATE_INTERVAL);
            cluster.nodes[first].take().unwrap().kill();
            let removal = format!("/api/cluster/nodes/{}/remove", NAMES[first]);
            cluster.post(&removal, &json!({}));
            sleep(FATE_INTERVAL);
            assert!(loss_on(cluster, second).is_null(), "{has_crashed}");
        });
    }
}

#[test]
fn i17_former_owner_reports_a_loss_that_its_backlog_would_hide() {
    with_cluster("durable", |cluster, sql, expect| {
        let first = cluster.wait_for_owner();
        sql(BACK_UP);
        send(cluster, r#"{"n":2}"#);
        expect("1 2");
        send_to_paused_sink(cluster, first, 3);

        // The next owner opens its sink only after the offset has passed the lost message.
        let second = drain(cluster, first);
        sql(RESTORE);
        cluster.post("/api/workflows/orders/sinks/file/resume", &json!({}));
        expect("1 3");
        wait_for("the mark", || loss_on(cluster, second) == "marked");
    });
}

#[test]
fn i17_loss_of_a_nodes_own_sqlite_file_is_marked_when_the_workflow_returns() {
    let cluster = NodeProcessCluster::start();
    let mut bundle = webhook_to_file();
    bundle["workflow"]["buffer"] = json!({"type": "file"});
    let config = json!({"path": "out.db", "table": "events"});
    bundle["sinks"][0] = json!({"id": "file", "type": "sqlite", "config": config});
    cluster.post("/api/workflows/import", &bundle);
    cluster.post("/api/workflows/orders/start", &json!({}));

    let write_on = |node: usize| {
        send(&cluster, "{}");
        wait_for("the row", || {
            let mut count = Command::new("sqlite3");
            count.current_dir(cluster.node_dir(node));
            count.args(["-readonly", "out.db", "SELECT count(*) FROM events"]);
            count.output().unwrap().stdout == b"1\n"
        });
    };
    let first = cluster.wait_for_owner();
    write_on(first);
    let second = drain(&cluster, first);
    write_on(second);
    assert!(loss_on(&cluster, second).is_null());

    for suffix in ["", "-wal", "-shm"] {
        drop(fs::remove_file(
            cluster.node_dir(first).join(format!("out.db{suffix}")),
        ));
    }
    let third = drain(&cluster, second);
    cluster.post(&format!("/api/workers/{}/resume", NAMES[first]), &json!({}));
    drain(&cluster, third);
    wait_for("the mark", || loss_on(&cluster, first) == "marked");
    cluster.finish();
}

#[test]
#[ignore = "long: the offsets are checked once a minute"]
fn i17_loss_of_a_backlog_that_was_delivered_late_is_marked() {
    with_cluster("durable", |cluster, sql, expect| {
        let first = cluster.wait_for_owner();
        send_to_paused_sink(cluster, first, 2);
        cluster.nodes[first].take().unwrap().kill();
        let second = cluster.wait_for_owner();
        cluster.post("/api/workflows/orders/sinks/file/resume", &json!({}));
        send(cluster, r#"{"n":3}"#);
        expect("1 3");

        sql(BACK_UP);
        cluster.nodes[first] = Some(cluster.start_node(first));
        expect("1 2 3");
        sleep(CHECK_INTERVAL);
        assert!(loss_on(cluster, second).is_null());

        // The workflow has returned to its node by now, and its own offset stays as it is.
        sql(
            "UPDATE hermod_tokens t SET sequence = o.sequence FROM old_tokens o WHERE o.stream = t.stream",
        );
        sleep(CHECK_INTERVAL);
        wait_for("the mark", || loss_on(cluster, second) == "marked");
    });
}
