use std::{fs, net::TcpListener};

use rustix::process::Signal;
use serde_json::{Value, json};

use crate::{
    delivery::WebhookLoad,
    documents::{directory_with, lines, lock_sink_file, missing, webhook_to_file, write},
    http::{get, post},
    process::{NodeProcess, wait_for},
};

#[test]
fn signal_under_load_shuts_down_gracefully_and_delivers_everything() {
    for signal in [Signal::TERM, Signal::INT] {
        let directory = directory_with(&webhook_to_file());
        let out = directory.path().join("out.ndjson");
        let mut node = NodeProcess::run(directory.path(), "w.json");
        let load = WebhookLoad::start(node.address, 0);
        load.wait_for(500);
        node.signal(signal);
        assert_eq!(node.wait().code(), Some(0), "{}", node.stderr());
        let acknowledged = load.finish();
        assert_eq!(missing(&out, &acknowledged), Vec::<String>::new());
        assert_eq!(
            node.wait_for_log("no messages are pending")["undelivered"],
            0
        );
    }
}

#[test]
fn second_signal_forces_exit_and_acknowledged_messages_survive() {
    for (signal, code) in [(Signal::TERM, 143), (Signal::INT, 130)] {
        let directory = directory_with(&webhook_to_file());
        let out = directory.path().join("out.ndjson");
        let lock = lock_sink_file(&out);
        let mut node = NodeProcess::run(directory.path(), "w.json");
        for body in ["one", "two", "three"] {
            assert_eq!(post(node.address, "in", body.as_bytes()).status, 200);
        }
        node.signal(signal);
        node.wait_for_log("stopping");
        // While draining, the node rejects pushed messages but still responds to probes.
        let rejected = wait_for("a rejection", || {
            let response = post(node.address, "in", b"late");
            (response.status == 503).then_some(response)
        });
        assert_eq!(rejected.code(), "HMD-0108");
        assert!(rejected.header("retry-after").is_some());
        assert_eq!(get(node.address, "/livez").status, 200);
        let ready = get(node.address, "/readyz");
        assert_eq!(ready.status, 503, "must no longer report ready");
        assert_eq!(ready.json()["checks"]["registry"]["draining"], true);

        node.signal(signal);
        assert_eq!(node.wait().code(), Some(code), "{}", node.stderr());
        let forced = node.wait_for_log("shutdown forced by a second signal");
        assert_eq!(forced["code"], "HMD-0017");
        drop(lock);
        NodeProcess::run(directory.path(), "w.json").stop();
        let delivered = lines(&out);
        assert_eq!(delivered[..3], ["one", "two", "three"], "{delivered:?}");
    }
}

#[test]
fn signals_that_arrive_together_count_as_one() {
    let directory = directory_with(&webhook_to_file());
    let _lock = lock_sink_file(&directory.path().join("out.ndjson"));
    let arguments = ["run", "w.json", "--drain-timeout", "500ms"];
    let mut node = NodeProcess::start(directory.path(), &arguments);
    assert_eq!(post(node.address, "in", b"pending").status, 200);
    // Different signals, because the kernel merges pending signals of the same kind. Suspending the
    // node makes them arrive together however this thread is scheduled.
    for signal in [Signal::STOP, Signal::TERM, Signal::INT, Signal::CONT] {
        node.signal(signal);
    }
    assert_eq!(node.wait().code(), Some(0), "{}", node.stderr());
}

#[test]
fn messages_undelivered_at_drain_timeout_are_counted_and_retained() {
    let directory = directory_with(&webhook_to_file());
    let out = directory.path().join("out.ndjson");
    let lock = lock_sink_file(&out);
    let arguments = ["run", "w.json", "--drain-timeout", "200ms"];
    let mut node = NodeProcess::start(directory.path(), &arguments);
    for body in ["one", "two"] {
        assert_eq!(post(node.address, "in", body.as_bytes()).status, 200);
    }
    node.terminate();
    assert_eq!(node.wait().code(), Some(0), "{}", node.stderr());
    let log_message =
        "timed out delivering messages; the remaining messages are kept for the next start";
    assert_eq!(node.wait_for_log(log_message)["undelivered"], 2);
    drop(lock);
    NodeProcess::run(directory.path(), "w.json").stop();
    assert_eq!(lines(&out), ["one", "two"]);
}

/// Runs a workflow into `sink`, under both `hermod run` and a standalone node: starts it, posts a
/// message unless `is_idle`, and stops it.
fn start_and_stop(sink: &Value, drain_timeout: &str, is_idle: bool) {
    let mut document = webhook_to_file();
    document["sinks"][0] = sink.clone();
    let directory = directory_with(&document);
    let workflows = directory.path().join("workflows");
    fs::create_dir(&workflows).unwrap();
    write(&workflows, "w.json", &document);
    for start in [
        &["run", "w.json"][..],
        &["--mode=standalone", "--grpc-port=off"],
    ] {
        let arguments = [start, &["--drain-timeout", drain_timeout]].concat();
        let node = NodeProcess::start(directory.path(), &arguments);
        if !is_idle {
            wait_for("a message is stored", || {
                (post(node.address, "in", b"kept").status == 200).then_some(())
            });
        }
        node.stop();
    }
}

#[test]
#[ignore = "long: waits for a timeout"]
fn shutdown_does_not_wait_for_sink_that_cannot_open() {
    // Longer than any test timeout, so the test fails if shutdown waits for it.
    const LONG_DRAIN_TIMEOUT: &str = "1h";
    let unwritable = json!({"id": "file", "type": "file", "config": {"filename": "/proc/none/x"}});
    let unresolvable =
        json!({"id": "file", "type": "http", "config": {"url": "http://no-such-host.invalid/"}});
    for sink in [unwritable, unresolvable] {
        start_and_stop(&sink, LONG_DRAIN_TIMEOUT, true);
        // With a pending message, shutdown waits for the drain timeout in case the sink recovers.
        start_and_stop(&sink, "1s", false);
    }
    // A server that accepts the connection but never responds.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("postgres://u:p@{}/x", silent.local_addr().unwrap());
    let config = json!({"connection_string": url, "table": "t"});
    let silent = json!({"id": "file", "type": "postgres", "config": config});
    start_and_stop(&silent, LONG_DRAIN_TIMEOUT, true);
    start_and_stop(&silent, "1s", false);
}

#[test]
fn shutdown_delay_keeps_an_unready_node_serving_until_another_signal() {
    let directory = directory_with(&webhook_to_file());
    let arguments = ["run", "w.json", "--shutdown-delay=1h"];
    let mut node = NodeProcess::start(directory.path(), &arguments);

    node.terminate();
    wait_for("the node to be unready", || {
        get(node.address, "/readyz").status == 503
    });
    assert_eq!(crate::platform::post(node.address, "in", b"late"), 200);

    wait_for("the signals not to count as one", {
        let first = std::time::Instant::now();
        move || first.elapsed().as_millis() > 100
    });
    node.terminate();
    assert_eq!(node.wait().code(), Some(0), "{}", node.stderr());
    assert_eq!(lines(&directory.path().join("out.ndjson")).len(), 1);
}
