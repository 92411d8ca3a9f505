//! The memory budget (I9).

use std::{
    cell::Cell,
    fs,
    ops::RangeInclusive,
    path::Path,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering::SeqCst},
    },
};

use hermod_testkit::{MockHttpAction, MockHttpServer};
use serde_json::{Value, json};

use super::{
    TestPlatform,
    alert_rules::{file, webhook, workflow},
    post,
};
use crate::{
    documents::{directory_with, lines, webhook_to_file},
    http::get,
    process::{HERMOD_BINARY, NodeProcess, command_for, text, wait_for},
};

fn used_mebibytes(platform: &TestPlatform) -> u64 {
    let status = platform.call("GET", "/api/cluster", &Value::Null).json();
    status["memory_used_bytes"].as_u64().unwrap() >> 20
}

/// Starts a service that counts each intact message by its path's number and its own.
fn counting_service(
    is_down: Arc<AtomicBool>,
    arrivals: Arc<Mutex<Vec<u32>>>,
    messages: usize,
) -> MockHttpServer {
    MockHttpServer::start_with(move |request| {
        if request.body.is_empty() {
            return MockHttpAction::status(200);
        }
        if is_down.load(SeqCst) {
            return MockHttpAction::status(503);
        }

        let message: Value = serde_json::from_slice(&request.body).unwrap();
        let workflow: usize = request.target[1..].parse().unwrap();
        let index = workflow * messages + message["n"].as_u64().unwrap() as usize;
        arrivals.lock().unwrap()[index] +=
            u32::from(message["text"].as_str().unwrap().len() == 20_000);
        MockHttpAction::status(200)
    })
}

/// Takes workflows through an outage, next to a healthy one. Returns the most memory seen during it
/// and overall, in MiB.
fn outlast_outage(budget: &str, workflows: usize, messages: usize) -> (u64, u64) {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let platform = TestPlatform::start(directory, &["--memory-budget", budget]);
    let is_down = Arc::new(AtomicBool::new(true));
    let arrivals = Arc::new(Mutex::new(vec![0; workflows * messages]));
    let service = counting_service(is_down.clone(), arrivals.clone(), messages);

    let text_field = "x".repeat(20_000);
    let input: Vec<String> = (0..messages)
        .map(|n| {
            format!(
                "{{\"text\":\"{text_field}\",\"n\":{n}}}
"
            )
        })
        .collect();
    fs::write(directory.join("in.ndjson"), input.concat()).unwrap();
    let peak = Cell::new(0);
    let wait_for_backlog = |number, expected: RangeInclusive<usize>| {
        wait_for("the backlog", || {
            peak.set(peak.get().max(used_mebibytes(&platform)));
            let status = platform
                .call(
                    "GET",
                    &format!("/api/workflows/w{number}/status"),
                    &Value::Null,
                )
                .json();
            status["sinks"][0]["backlog"]
                .as_u64()
                .filter(|backlog| expected.contains(&(*backlog as usize)))
                .ok_or(status)
        });
    };

    for number in 0..workflows {
        let mut bundle = workflow(
            &format!("w{number}"),
            ("file", json!({"local_path": "in.ndjson"})),
            ("http", json!({"url": service.url(&format!("/{number}"))})),
        );
        bundle["workflow"]["edition"] = 2.into();
        bundle["sinks"][0]["ordered"] = false.into();
        platform.start_bundle(&bundle);
        wait_for_backlog(number, messages..=messages);
    }

    // This message exceeds every share.
    platform.run(&workflow("healthy", webhook("healthy"), file("out.ndjson")));
    assert_eq!(
        post(platform.node.address, "healthy", &vec![b'x'; 1_000_000]),
        200
    );
    wait_for("the healthy workflow", || {
        lines(&directory.join("out.ndjson")).len() == 1
    });

    let stalled_peak = peak.get();
    is_down.store(false, SeqCst);
    for number in 0..workflows {
        // All workflows drain at once, so the timeout applies to each part of a backlog.
        for remaining in (0..messages).step_by(250).rev() {
            wait_for_backlog(number, 0..=remaining);
        }
    }
    assert!(arrivals.lock().unwrap().iter().all(|count| *count == 1));
    (stalled_peak, peak.get())
}

#[test]
fn i9_smallest_budget_stalls_nothing() {
    outlast_outage("64MiB", 2, 100);
}

#[test]
#[ignore = "long: buffers and delivers 2 GB"]
fn i9_hundred_stalled_workflows_stay_within_the_budget() {
    let (stalled_peak, peak) = outlast_outage("512MiB", 100, 1_000);
    eprintln!("{stalled_peak} MiB at most in the outage, and {peak} MiB after it");
    assert!(stalled_peak < 256);
    assert!(peak < 512);
}

#[test]
#[ignore = "long: creates, runs and deletes 2,000 workflows"]
fn i9_deleted_workflows_leave_little_memory_behind() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);

    let mut samples = Vec::new();
    for cycle in 1..=2_000 {
        let id = format!("w{cycle}");
        platform.run(&workflow(&id, webhook(&id), file("out.ndjson")));
        assert_eq!(post(platform.node.address, &id, b"{}"), 200);
        platform.discard_workflow(&id);
        for kind in ["sources", "sinks"] {
            let path = format!("/api/{kind}/{id}");
            if let Some(etag) = platform.call("GET", &path, &Value::Null).json()["etag"].as_str() {
                platform.call_with(
                    "DELETE",
                    &path,
                    &format!("if-match: {etag}\r\n"),
                    &Value::Null,
                );
            }
        }

        if cycle % 200 == 0 {
            samples.push(used_mebibytes(&platform));
        }
    }

    // Audit log entries, tombstones and epochs stay.
    eprintln!("MiB after every 200 cycles: {samples:?}");
    assert!(samples[9] < samples[0] + 32);
}

/// Starts a node after a `ulimit` command. It takes the files in `directory` for its control group's.
fn start_with_limits(directory: &Path, ulimit: &str, arguments: &[&str]) -> NodeProcess {
    let script = format!("mount --bind . /sys/fs/cgroup && ulimit {ulimit} && exec \"$@\"");
    let mut command = command_for(Path::new("unshare"), directory);
    command.args(["--map-root-user", "--mount", "sh", "-c", &script]);
    command.args(["sh", HERMOD_BINARY, "run", "w.json"]);
    NodeProcess::start_with_command(command, directory, arguments)
}

fn budget_bytes(node: &NodeProcess) -> u64 {
    let metrics = text(&get(node.address, "/metrics").body);
    let value = metrics
        .lines()
        .find_map(|line| line.strip_prefix("hermod_memory_budget_bytes "));
    value.unwrap().parse().unwrap()
}

#[test]
fn i9_budget_follows_the_lowest_limit_and_the_log_names_it() {
    let directory = directory_with(&webhook_to_file());
    let high = directory.path().join("memory.high");
    fs::write(&high, "500000000\n").unwrap();
    // The allocator's usual reservation would fit into this limit, and leave no room for threads.
    let node = start_with_limits(directory.path(), "-d 1060000", &[]);
    assert_eq!(budget_bytes(&node), 400_000_000);
    assert_eq!(
        node.wait_for_log("memory budget")["source"],
        "80% of the cgroup limit in /sys/fs/cgroup/memory.high"
    );

    fs::write(&high, "max\n").unwrap();
    wait_for("a larger budget", || budget_bytes(&node) == 848_000 * 1024);
    wait_for("its source", || node.stderr().contains("RLIMIT_DATA"));
}

#[test]
fn i9_budget_that_is_set_above_a_limit_stays_with_a_warning() {
    let directory = directory_with(&webhook_to_file());
    let node = start_with_limits(directory.path(), "-v 1000000", &["--memory-budget=1GiB"]);

    assert_eq!(budget_bytes(&node), 1 << 30);
    assert!(node.stderr().contains("`memory_budget` exceeds RLIMIT_AS"));
    assert_eq!(post(node.address, "in", b"{}"), 200);
}
