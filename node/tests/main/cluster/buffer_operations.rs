//! Operating the cluster buffer: its status, backups, recovery and the migration of workflows.

use std::{
    fs,
    net::SocketAddr,
    ops::Range,
    path::Path,
    process::Output,
    sync::atomic::{AtomicBool, AtomicU32, Ordering},
};

use hermod_sdk::testkit::server::PostgresTestServer;
use serde_json::{Value, json};

use super::{MockHttpService, NAMES, NodeProcessCluster};
use crate::{
    documents::webhook_to_file,
    http::get,
    platform::{TestPlatform, post},
    process::{NodeProcess, hermod, run, text, wait_for},
};

fn replicated_workflow(sink: &Value) -> Value {
    let mut bundle = webhook_to_file();
    bundle["workflow"]["buffer"] = json!({"type": "cluster"});
    bundle["sinks"][0]["type"] = sink["type"].clone();
    bundle["sinks"][0]["config"] = sink["config"].clone();
    bundle
}

fn http_sink(service: &MockHttpService) -> Value {
    json!({"type": "http", "config": {"url": format!("http://127.0.0.1:{}/", service.start())}})
}

fn start_cluster(bundle: &Value) -> NodeProcessCluster {
    let cluster = NodeProcessCluster::start();
    cluster.wait_for_fault_tolerance(1);
    cluster.post("/api/workflows/import", bundle);
    cluster.post("/api/workflows/orders/start", &json!({}));
    cluster
}

fn send(address: SocketAddr, numbers: Range<u32>) {
    for number in numbers {
        wait_for("the webhook", || {
            (post(address, "in", number.to_string().as_bytes()) == 200).then_some(())
        });
    }
}

/// Waits for the numbers below `end`, and checks that they first arrived in order.
fn expect_in_order(service: &MockHttpService, end: u32) {
    let last = (end - 1).to_string();
    wait_for("the last message", || {
        service.received().contains(&last).then_some(())
    });
    let mut arrived: Vec<u32> = Vec::new();
    for body in service.received.lock().unwrap().iter() {
        let number = body.parse().unwrap();
        if !arrived.contains(&number) {
            arrived.push(number);
        }
    }
    assert_eq!(arrived, (0..end).collect::<Vec<_>>());
}

/// Returns a successful command's standard output and standard error.
fn succeed(output: &Output) -> String {
    let printed = text(&output.stdout) + &text(&output.stderr);
    assert!(output.status.success(), "{printed}");
    printed
}

fn fail(output: &Output) -> String {
    assert!(!output.status.success(), "{}", text(&output.stdout));
    text(&output.stderr)
}

fn wait_for_group(cluster: &NodeProcessCluster, node: usize, state: &str, voters: usize) -> Value {
    wait_for(&format!("a {state} group of {voters}"), || {
        let mut groups = cluster.get(cluster.running_node(node), "/api/cluster/buffer-groups");
        let group = groups["data"].get_mut(0)?.take();
        let replicas = group["replicas"].as_array()?.iter();
        let found = replicas.filter(|replica| replica["voter"] == true).count();
        (group["state"] == state && found == voters).then_some(group)
    })
}

fn leader_of(group: &Value) -> usize {
    let leader = NAMES.iter().position(|name| group["leader"] == *name);
    leader.unwrap()
}

fn wait_for_metric(node: &NodeProcess, line: &str) {
    wait_for(line, || {
        let metrics = text(&get(node.address, "/metrics").body);
        metrics.lines().any(|found| found == line).then_some(())
    });
}

fn kill_all(cluster: &mut NodeProcessCluster) {
    for mut node in cluster.nodes.iter_mut().filter_map(Option::take) {
        node.kill();
    }
}

fn wipe(cluster: &NodeProcessCluster, node: usize) {
    fs::remove_dir_all(cluster.node_dir(node).join("data")).unwrap();
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn i1_backup_of_a_follower_restores_the_backlog_for_a_transactional_sink_that_is_ahead() {
    let server = PostgresTestServer::start();
    server.psql("CREATE TABLE orders (id text PRIMARY KEY, data jsonb)");
    let rows = |count: u32| {
        wait_for(&format!("{count} rows"), || {
            let rows = server.psql("SELECT data FROM orders ORDER BY data::text::int");
            let rows: Vec<u32> = rows.lines().map(|row| row.parse().unwrap()).collect();
            (rows.last() == Some(&(count - 1))).then_some(rows)
        })
    };
    let config = json!({"connection_string": server.url(), "table": "orders"});
    let mut cluster = start_cluster(&replicated_workflow(
        &json!({"type": "postgres", "config": config}),
    ));
    let follower = (leader_of(&wait_for_group(&cluster, 0, "healthy", 3)) + 1) % 3;
    let (address, directory) = (
        cluster.running_node(follower).address,
        cluster.node_dir(follower),
    );
    send(address, 0..3);
    rows(3);
    cluster.post("/api/workflows/orders/sinks/file/pause", &json!({}));
    send(address, 3..10);
    let printed = succeed(&run(&directory, &["backup", "../backup"]));
    assert!(!printed.contains("warning"), "{printed}");
    cluster.post("/api/workflows/orders/sinks/file/resume", &json!({}));
    send(address, 10..20);
    rows(20);

    kill_all(&mut cluster);
    wipe(&cluster, follower);
    let printed = succeed(&run(&directory, &["restore", "../backup"]));
    assert!(printed.contains("data of workflow `orders`"), "{printed}");
    cluster.nodes[follower] = Some(cluster.start_node(follower));
    // These reuse sequence numbers that the database has already committed.
    send(cluster.running_node(follower).address, 20..25);
    wait_for("the restored backlog", || {
        let status = cluster.get(
            cluster.running_node(follower),
            "/api/workflows/orders/status",
        );
        (status["next"] == 15).then_some(())
    });
    cluster.post("/api/workflows/orders/sinks/file/resume", &json!({}));
    assert_eq!(rows(25), (0..25).collect::<Vec<_>>());
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn i1_backup_under_load_has_everything_acknowledged_before_it() {
    let (directory, service) = (tempfile::tempdir().unwrap(), MockHttpService::default());
    let directory = directory.path();
    service.unavailable.store(true, Ordering::SeqCst);
    let mut platform = TestPlatform::start(directory, &[]);
    platform.start_bundle(&replicated_workflow(&http_sink(&service)));
    let address = platform.node.address;
    let (sent, is_done) = (AtomicU32::new(0), AtomicBool::new(false));
    let acknowledged = std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::SeqCst) {
                let number = sent.load(Ordering::SeqCst);
                send(address, number..number + 1);
                sent.store(number + 1, Ordering::SeqCst);
            }
        });
        let acknowledged = wait_for("a backlog and a checkpoint", || {
            let files = fs::read_dir(directory.join("data/cluster-buffer")).ok()?;
            let mut files = files.flatten().map(|entry| entry.path().join("checkpoint"));
            let sent = sent.load(Ordering::SeqCst);
            (sent > 20 && files.any(|file| file.exists())).then_some(sent)
        });
        let backup = run(directory, &["backup", "backup"]);
        is_done.store(true, Ordering::SeqCst);
        succeed(&backup);
        acknowledged
    });
    platform.node.kill();
    fs::remove_dir_all(directory.join("data")).unwrap();
    succeed(&run(directory, &["restore", "backup"]));
    let verified = succeed(&run(directory, &["wal", "verify"]));
    assert!(verified.contains("cluster-buffer/group-"), "{verified}");
    platform.node = NodeProcess::start(directory, &["--mode=standalone", "--grpc-port=off"]);
    wait_for("the restored backlog", || {
        let status = platform.call("GET", "/api/workflows/orders/status", &Value::Null);
        let status = status.json();
        let is_restarted = status["state"] != "waiting" && status["version"] == 1;
        (is_restarted && status["next"].as_u64()? >= u64::from(acknowledged)).then_some(())
    });
    service.unavailable.store(false, Ordering::SeqCst);
    wait_for("the first messages", || {
        (service.received().len() > 20).then_some(())
    });
    let received = service.received.lock().unwrap().clone();
    let expected: Vec<_> = (0..20).map(|number| number.to_string()).collect();
    assert_eq!(received[..20], expected);
}

#[test]
fn i1_status_backup_and_recovery_after_losing_the_quorum() {
    let service = MockHttpService::default();
    service.unavailable.store(true, Ordering::SeqCst);
    let mut cluster = start_cluster(&replicated_workflow(&http_sink(&service)));
    send(cluster.running_node(0).address, 0..5);
    let group = wait_for_group(&cluster, 0, "healthy", 3);
    assert_eq!(group["workflows"], json!(["orders"]));
    let [leader, stale, survivor] = [0, 1, 2].map(|offset| (leader_of(&group) + offset) % 3);
    let status = cluster.get(cluster.running_node(stale), "/api/workflows/orders/status");
    let buffer = json!({"type": "cluster", "group": group["group"]});
    assert_eq!(status["buffer"], buffer);
    let (stale_dir, survivor_dir) = (cluster.node_dir(stale), cluster.node_dir(survivor));
    let refused = fail(&run(&stale_dir, &["dlq", "list", "--workflow", "orders"]));
    assert!(refused.contains("does not lead"), "{refused}");

    cluster.nodes[stale].take().unwrap().kill();
    wait_for_group(&cluster, survivor, "under_replicated", 3);
    let metric = "hermod_cluster_buffer_under_replicated_groups 1";
    wait_for_metric(cluster.running_node(survivor), metric);
    send(cluster.running_node(leader).address, 5..10);

    cluster.nodes[leader].take().unwrap().kill();
    wait_for_group(&cluster, survivor, "no_quorum", 3);
    let metric = "hermod_cluster_buffer_unavailable_groups 1";
    wait_for_metric(cluster.running_node(survivor), metric);
    let status = run(&survivor_dir, &["cluster", "status"]);
    let table = text(&status.stdout);
    assert_eq!(status.status.code(), Some(1), "{table}");
    assert!(
        table.contains(&format!("{} (down)", NAMES[leader])),
        "{table}"
    );
    let printed = succeed(&run(&survivor_dir, &["backup", "../backup"]));
    assert!(printed.contains("there is no quorum"), "{printed}");
    wait_for("the workflow's status to name its group", || {
        let status = cluster.get(
            cluster.running_node(survivor),
            "/api/workflows/orders/status",
        );
        status["reason"]
            .as_str()?
            .contains("buffer group")
            .then_some(())
    });

    // The node that failed first lacks five messages, which the backup has.
    kill_all(&mut cluster);
    let recover = ["cluster", "recover", "--replicas-from", "../backup"];
    succeed(&run(&stale_dir, &recover));
    cluster.nodes[stale] = Some(cluster.start_node(stale));
    send(cluster.running_node(stale).address, 10..12);
    wipe(&cluster, leader);
    let address = cluster.peers[stale].1.clone();
    cluster.nodes[leader] = Some(cluster.start_node_with(leader, ["--join", &address]));
    wait_for_group(&cluster, stale, "healthy", 2);
    service.unavailable.store(false, Ordering::SeqCst);
    expect_in_order(&service, 12);
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn i3_recovery_refuses_a_survivor_that_does_not_know_a_workflow() {
    let mut cluster = NodeProcessCluster::start();
    cluster.wait_for_workers();
    cluster.nodes[2].take().unwrap().kill();
    let service = MockHttpService::default();
    service.unavailable.store(true, Ordering::SeqCst);
    let bundle = replicated_workflow(&http_sink(&service));

    cluster.post("/api/workflows/import", &bundle);
    cluster.post("/api/workflows/orders/start", &json!({}));
    send(cluster.running_node(0).address, 0..5);
    kill_all(&mut cluster);

    let recover = |node: usize, other: &str| {
        let arguments = ["cluster", "recover", "--replicas-from", other];
        run(&cluster.node_dir(node), &arguments)
    };
    let refused = fail(&recover(2, "../n1/data"));
    assert!(refused.contains("workflow `orders`"), "{refused}");
    succeed(&recover(0, "../n3/data"));
    cluster.nodes[0] = Some(cluster.start_node(0));
    service.unavailable.store(false, Ordering::SeqCst);
    expect_in_order(&service, 5);
}

fn migrate(directory: &Path, platform: &TestPlatform, buffer: &str) -> Output {
    let mut command = hermod(directory);
    command
        .env("HERMOD_SERVER", format!("http://{}", platform.node.address))
        .env("HERMOD_TOKEN", &platform.token)
        .args(["workflow", "migrate", "orders", "--buffer", buffer]);
    command.output().unwrap()
}

#[test]
fn i3_workflow_cannot_leave_the_cluster_buffer_while_a_step_holds_messages() {
    let (directory, service) = (tempfile::tempdir().unwrap(), MockHttpService::default());
    let mut bundle = replicated_workflow(&http_sink(&service));
    let workflow = &mut bundle["workflow"];
    let edge = workflow["edges"][0].clone();
    let hold = json!({"id": "hold", "type": "wait", "config": {"for": "1h"}});
    workflow["nodes"].as_array_mut().unwrap().push(hold);
    workflow["edges"] = json!([
        {"source_id": edge["source_id"], "target_id": "hold"},
        {"source_id": "hold", "target_id": edge["target_id"]},
    ]);
    let platform = TestPlatform::start(directory.path(), &["--mode=standalone"]);
    platform.run(&bundle);
    send(platform.node.address, 0..3);
    let status = || platform.call("GET", "/api/workflows/orders/status", &Value::Null);
    wait_for("the step to take the messages", || {
        let status = status().json();
        (status["next"] == 3 && status["buffered"] == 0).then_some(())
    });
    let refused = fail(&migrate(directory.path(), &platform, "file"));
    assert!(refused.contains("stateful steps"), "{refused}");

    bundle["workflow"]["buffer"] = json!({"type": "file"});
    let import = || platform.call("POST", "/api/workflows/import?replace=true", &bundle);
    assert_eq!(import().status, 409);
    platform.call("POST", "/api/workflows/orders/stop", &json!({}));
    wait_for("the workflow to stop", || {
        status().json()["state"] == "stopped"
    });
    assert_eq!(import().status, 201);
    platform.call("POST", "/api/workflows/orders/start", &json!({}));
    wait_for("the refusal to start", || {
        (text(&status().body).contains("step `hold` has state")).then_some(())
    });
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn i3_migrated_workflow_is_never_left_behind_by_its_store() {
    let (directory, service) = (tempfile::tempdir().unwrap(), MockHttpService::default());
    let directory = directory.path();
    let mut bundle = replicated_workflow(&http_sink(&service));
    bundle["workflow"]["buffer"] = json!({"type": "file", "bytes": 1 << 27});
    let arguments = ["--mode=standalone", "--drain-timeout=1s"];
    let mut platform = TestPlatform::start(directory, &arguments);
    platform.run(&bundle);
    service.unavailable.store(true, Ordering::SeqCst);
    send(platform.node.address, 0..5);
    for _ in 0..2 {
        succeed(&migrate(directory, &platform, "cluster"));
        let workflow = platform.call("GET", "/api/workflows/orders", &Value::Null);
        let workflow = workflow.json();
        assert_eq!(
            workflow["buffer"],
            json!({"type": "cluster", "bytes": 1 << 27})
        );
        assert_eq!(workflow["status"]["buffer"]["type"], "cluster");
        assert_eq!(workflow["status"]["version"], 2);
    }
    send(platform.node.address, 5..8);
    let refused = fail(&migrate(directory, &platform, "file"));
    assert!(refused.contains("8 undelivered messages"), "{refused}");
    let sqlite = json!({"type": "sqlite", "conn": "other.db"});
    let refused = platform.call("PUT", "/api/config/database", &sqlite);
    assert_eq!(refused.status, 409, "{}", text(&refused.body));
    let printed = succeed(&run(directory, &["store", "export", "store.ndjson"]));
    assert!(printed.contains("workflow `orders`"), "{printed}");
    let printed = succeed(&run(directory, &["backlog", "list"]));
    assert!(printed.contains("workflow `orders`"), "{printed}");
    platform.node.kill();

    let printed = succeed(&run(directory, &["dlq", "list"]));
    assert!(printed.contains("cluster buffer"), "{printed}");
    let import = |extra: &[&str]| {
        run(
            directory,
            &[&["store", "import", "store.ndjson"], extra].concat(),
        )
    };
    let refused = fail(&import(&["--db-type", "sqlite"]));
    assert!(refused.contains("--buffer file"), "{refused}");
    let refused = fail(&import(&["--data-dir", "empty"]));
    assert!(refused.contains("--replicas-from"), "{refused}");
    // The existing store is in the way, and its replicas must stay as they are.
    fail(&import(&[]));
    fs::rename(directory.join("data/store"), directory.join("old")).unwrap();
    succeed(&import(&["--new-key"]));
    platform.node = NodeProcess::start(directory, &[&arguments[..], &["--grpc-port=off"]].concat());
    service.unavailable.store(false, Ordering::SeqCst);
    send(platform.node.address, 8..9);
    expect_in_order(&service, 9);

    wait_for("an empty backlog", || {
        let status = platform.call("GET", "/api/workflows/orders/status", &Value::Null);
        (status.json()["sinks"][0]["backlog"] == 0).then_some(())
    });
    succeed(&migrate(directory, &platform, "file"));
    let saved = platform.call("PUT", "/api/config/database", &sqlite);
    assert_eq!(saved.status, 200, "{}", text(&saved.body));
}
