//! Remote workers, which connect to the platform's HTTP port and have no database access.

use std::{
    collections::BTreeSet,
    io::{BufRead as _, BufReader, Write as _},
    net::{SocketAddr, TcpStream},
    path::Path,
};

use hermod_testkit::{MockHttpAction, MockHttpServer, PostgresTestServer};
use serde_json::{Value, json};

use super::{TestPlatform, call, post};
use crate::{
    documents::{lines, webhook_to_file},
    process::{NodeProcess, hermod, text, wait_for},
    queue,
};

const TOKEN: &str = "a token that nobody guesses";

/// Starts a worker in its own directory.
fn start_worker(directory: &Path, name: &str, url: &str, extra_args: &[&str]) -> NodeProcess {
    let node_dir = directory.join(name);
    std::fs::create_dir_all(&node_dir).unwrap();
    let arguments = [
        "--mode=worker",
        "--platform-url",
        url,
        "--worker-guid",
        name,
        "--lease-ttl=8s",
        "--worker-port=0",
        "--grpc-port=off",
    ];
    NodeProcess::start(&node_dir, &[&arguments, extra_args].concat())
}

fn url(address: SocketAddr) -> String {
    format!("http://{address}")
}

/// Returns the worker that is running the workflow, if any.
fn owner(platform: &TestPlatform) -> Option<String> {
    let status = platform.call("GET", "/api/workflows/orders/status", &Value::Null);
    let status = status.json();
    let is_running = status["state"] == "running";
    is_running.then(|| status["node"].as_str().map(str::to_owned))?
}

fn post_until_accepted(address: SocketAddr, body: &str) {
    wait_for(body, || {
        (post(address, "in", body.as_bytes()) == 200).then_some(())
    });
}

#[test]
fn local_worker_needs_only_platform_url() {
    let directory = tempfile::tempdir().unwrap();
    // Use a Unix socket, because the TCP port changes on every start.
    let arguments = ["--mode=api", "--listen-socket=api.sock"];
    let mut platform = TestPlatform::start(directory.path(), &arguments);
    let extra_args = ["--worker-host=here", "--worker-description=the spare one"];
    let url = format!("unix:{}", directory.path().join("api.sock").display());
    let mut node = start_worker(directory.path(), "w1", &url, &extra_args);
    platform.run(&webhook_to_file());
    post_until_accepted(platform.node.address, "through the platform");
    let out = directory.path().join("w1/out.ndjson");
    wait_for("the message is delivered", || {
        (lines(&out).len() == 1).then_some(())
    });
    let workers = platform.call("GET", "/api/workers", &Value::Null).json();
    let entry = &workers["data"][0];
    assert_eq!(
        (
            &entry["id"],
            &entry["details"]["host"],
            &entry["details"]["description"]
        ),
        (&json!("w1"), &json!("here"), &json!("the spare one"))
    );
    assert_eq!(
        (&entry["alive"], &entry["workflows"]),
        (&json!(true), &json!(1))
    );

    wait_for("the API node has the worker's log lines", || {
        let logs = platform.call("GET", "/api/logs?workflow=orders", &Value::Null);
        text(&logs.body).contains("[w1] ")
    });

    // The worker has its own log and holds a lease, so it can run without the platform for a while.
    platform.node.kill();
    post_until_accepted(node.address, "without the platform");
    wait_for("the second message is delivered", || {
        (lines(&out).len() == 2).then_some(())
    });
    platform.node = TestPlatform::start_node(directory.path(), &arguments);
    post_until_accepted(platform.node.address, "through the platform again");
    assert_eq!(wait_for("an owner", || owner(&platform)), "w1");

    node.kill();
    let node = start_worker(directory.path(), "w1", &url, &[]);
    post_until_accepted(platform.node.address, "after a restart of the worker");
    // A killed worker may redeliver messages that it had not yet checkpointed.
    wait_for("everything is delivered", || {
        let written: BTreeSet<_> = lines(&out).into_iter().collect();
        (written.len() == 4).then_some(())
    });
    drop(node);
}

#[test]
fn workflow_fails_over_between_workers_and_is_reachable_from_any_api_node() {
    let directory = tempfile::tempdir().unwrap();
    let database = PostgresTestServer::shared().database();
    let node_dir = |name: &str| {
        let node_dir = directory.path().join(name);
        std::fs::create_dir_all(&node_dir).unwrap();
        node_dir
    };
    let key = "07".repeat(32);
    let database = database.url();
    let arguments = [
        "--mode=api",
        "--db-type=postgres",
        "--db-conn",
        &database,
        "--store-key",
        &key,
    ];
    let args_for = |name: &'static str| {
        [
            &arguments[..],
            &["--worker-reg-token", TOKEN, "--node-name", name],
        ]
        .concat()
    };
    let first = TestPlatform::start(&node_dir("one"), &args_for("one"));
    let second = TestPlatform::start_node(&node_dir("two"), &args_for("two"));
    let token = ["--worker-reg-token", TOKEN];
    let api_urls = format!("{},{}", url(first.node.address), url(second.address));
    let mut workers =
        ["w1", "w2"].map(|name| Some(start_worker(directory.path(), name, &api_urls, &token)));
    first.run(&webhook_to_file());
    post_until_accepted(first.node.address, "at the first node");
    post_until_accepted(second.address, "at the second node");
    let before = wait_for("the workflow has an owner", || owner(&first));
    let index = usize::from(before == "w2");
    workers[index].take().unwrap().kill();
    let after = wait_for("the other worker takes over", || {
        owner(&first).filter(|owner| *owner != before)
    });
    for (address, body) in [(first.node.address, "one"), (second.address, "two")] {
        post_until_accepted(address, body);
    }
    let out = directory.path().join(after).join("out.ndjson");
    wait_for("both messages are delivered", || {
        (lines(&out).len() == 2).then_some(())
    });
    // Queries against the worker's log are forwarded too.
    let path = "/api/workflows/orders/dead-letters";
    let dead_letters = call(second.address, &first.token, "GET", path, &Value::Null).json();
    let nodes = dead_letters["nodes"].as_array().unwrap();
    assert!(
        nodes.iter().any(|node| node["answered"] == true),
        "{dead_letters}"
    );
}

#[test]
fn i10_worker_without_valid_token_is_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let arguments = ["--mode=api", "--worker-reg-token", TOKEN];
    let platform = TestPlatform::start(directory.path(), &arguments);
    let url = url(platform.node.address);
    let run_rejected = |extra_args: &[&str]| {
        let arguments = ["--mode=worker", "--platform-url", &url, "--data-dir=other"];
        let mut command = hermod(directory.path());
        command.args(arguments).args(extra_args);
        let output = command.output().unwrap();
        assert!(!output.status.success());
        text(&output.stderr)
    };
    let stderr = run_rejected(&[]);
    assert!(stderr.contains("HERMOD_WORKER_REG_TOKEN"), "{stderr}");
    let stderr = run_rejected(&["--worker-reg-token=hunter2 hunter2 hunter2"]);
    assert!(stderr.contains("registration token"), "{stderr}");
    assert!(!stderr.contains("hunter2"), "{stderr}");
}

#[test]
fn i4_queue_of_remote_workers_serves_the_previous_owner_first() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &["--mode=api"]);
    let address = platform.node.address;
    let _first = start_worker(directory.path(), "w1", &url(address), &[]);
    platform.call("POST", "/api/workflows/import", &queue::workflow());
    platform.call("POST", "/api/workflows/orders/start", &json!({}));
    wait_for("an owner", || owner(&platform));
    let mut bodies = vec![queue::send(address, 1), queue::send(address, 2)];

    let _second = start_worker(directory.path(), "w2", &url(address), &[]);
    assert!(
        platform
            .call("POST", "/api/workers/w1/drain", &json!({}))
            .status
            < 300
    );
    wait_for("the next owner", || {
        owner(&platform).filter(|owner| owner == "w2")
    });
    bodies.push(queue::send(address, 3));

    for body in bodies {
        assert_eq!(queue::consume(directory.path(), address), body);
    }
}

#[test]
#[ignore = "long: a rarer case on three nodes"]
fn i13_a_next_owner_asks_for_more_keys_than_the_store_takes() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &["--mode=api"]);
    let address = platform.node.address;
    let _first = start_worker(directory.path(), "w1", &url(address), &[]);
    let mut workflow = queue::workflow();
    workflow["edition"] = 3.into();
    workflow["buffer"] = json!({"type": "file"});
    platform.call("POST", "/api/workflows/import", &workflow);
    platform.call("POST", "/api/workflows/orders/start", &json!({}));
    wait_for("an owner", || owner(&platform));
    std::thread::scope(|scope| {
        for first in 0..20 {
            scope.spawn(move || {
                for n in (first..4200).step_by(20) {
                    post_until_accepted(address, &json!({"customer": n}).to_string());
                }
            });
        }
    });
    let receive = || {
        let options =
            json!({"MaxNumberOfMessages": 500, "VisibilityTimeout": 3600, "WaitTimeSeconds": 1});
        let response = queue::call_at(address, "/", queue::SECRET, "ReceiveMessage", options);
        response.json()["Messages"]
            .as_array()
            .cloned()
            .unwrap_or_default()
    };
    let postponed = std::cell::Cell::new(0);
    wait_for("all to be postponed", || {
        postponed.set(postponed.get() + receive().len());
        postponed.get() == 4200
    });

    let _second = start_worker(directory.path(), "w2", &url(address), &[]);
    platform.call("POST", "/api/workers/w1/drain", &json!({}));
    wait_for("the next owner", || {
        owner(&platform).filter(|owner| owner == "w2")
    });
    post_until_accepted(address, r#"{"customer":4199}"#);
    post_until_accepted(address, r#"{"customer":"new"}"#);
    let passed = wait_for("a new key", || Some(receive()).filter(|it| !it.is_empty()));
    assert_eq!(passed.len(), 1, "{passed:?}");
    assert_eq!(passed[0]["Body"], r#"{"customer":"new"}"#);
}

#[test]
fn i13_a_failing_key_is_given_up_after_a_handover_between_remote_workers() {
    let service = MockHttpServer::start_with(|request| {
        let is_bad = request.text().contains("bad");
        MockHttpAction::status(if is_bad { 500 } else { 200 })
    });
    let mut bundle = webhook_to_file();
    bundle["workflow"]["edition"] = 3.into();
    bundle["workflow"]["buffer"] = json!({"type": "file"});
    bundle["sources"][0]["config"]["key_field"] = "customer".into();
    bundle["sinks"][0] = json!({
        "id": "file", "type": "http", "config": {"url": service.url("/")},
        "retry": {"interval_max": "200ms"}, "dead_letter_after": "1s",
    });

    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &["--mode=api"]);
    let address = platform.node.address;
    let _first = start_worker(directory.path(), "w1", &url(address), &[]);
    platform.start_bundle(&bundle);
    post_until_accepted(address, r#"{"customer": "a", "note": "bad"}"#);

    let _second = start_worker(directory.path(), "w2", &url(address), &[]);
    platform.call("POST", "/api/workers/w1/drain", &json!({}));
    wait_for("the next owner", || {
        owner(&platform).filter(|owner| owner == "w2")
    });
    post_until_accepted(address, r#"{"customer": "a", "note": "later"}"#);

    wait_for("the key's later message", || {
        post_until_accepted(address, r#"{"customer": "b"}"#);
        let mut requests = service.seen().into_iter();
        requests.any(|request| request.text().contains("later"))
    });
}

#[test]
fn gateway_accepts_a_websocket_and_the_upgrade_of_released_workers() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &["--mode=api"]);
    let upgrade = |headers: &str| {
        let mut stream = TcpStream::connect(platform.node.address).unwrap();
        let head = "GET /api/worker-connection HTTP/1.1\r\nhost: h\r\nconnection: upgrade\r\n";
        write!(stream, "{head}{headers}\r\n").unwrap();
        let lines = BufReader::new(stream).lines().map(Result::unwrap);
        lines
            .take_while(|line| !line.is_empty())
            .collect::<Vec<_>>()
    };

    // The key and its answer are the example of RFC 6455.
    let response = upgrade(
        "upgrade: websocket\r\nsec-websocket-version: 13\r\n\
         sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n\
         sec-websocket-protocol: hermod-worker-calls\r\n",
    );
    let accept = "sec-websocket-accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=".to_owned();
    assert!(response.contains(&accept), "{response:?}");

    let response = upgrade("upgrade: hermod-worker-calls\r\n");
    assert_eq!(response[0], "HTTP/1.1 101 Switching Protocols");
}
