//! The memory budget (I9).

use std::{
    fs,
    ops::RangeInclusive,
    sync::{
        Arc,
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
use crate::{documents::lines, process::wait_for};

fn used_mebibytes(platform: &TestPlatform) -> u64 {
    let status = platform.call("GET", "/api/cluster", &Value::Null).json();
    status["memory_used_bytes"].as_u64().unwrap() >> 20
}

/// Takes workflows through an outage, next to a healthy one. Returns the most memory seen, in MiB.
fn outlast_outage(budget: &str, workflows: usize, messages: usize) -> u64 {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let platform = TestPlatform::start(directory, &["--memory-budget", budget]);
    let is_down = Arc::new(AtomicBool::new(true));
    let service = MockHttpServer::start_with({
        let is_down = is_down.clone();
        move |request| {
            MockHttpAction::status(if is_down.load(SeqCst) && !request.body.is_empty() {
                503
            } else {
                200
            })
        }
    });

    let line = format!("{{\"text\":\"{}\"}}\n", "x".repeat(20_000));
    fs::write(directory.join("in.ndjson"), line.repeat(messages)).unwrap();
    let mut peak = 0;
    let mut wait_for_backlog = |number, expected: RangeInclusive<usize>| {
        wait_for("the backlog", || {
            peak = peak.max(used_mebibytes(&platform));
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
            ("http", json!({"url": service.url("/")})),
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

    is_down.store(false, SeqCst);
    for number in 0..workflows {
        // All workflows drain at once, so the timeout applies to each part of a backlog.
        for remaining in (0..messages).step_by(250).rev() {
            wait_for_backlog(number, 0..=remaining);
        }
    }
    peak
}

#[test]
fn i9_smallest_budget_stalls_nothing() {
    outlast_outage("64MiB", 2, 100);
}

#[test]
#[ignore = "long: buffers and delivers 2 GB"]
fn i9_hundred_stalled_workflows_stay_within_the_budget() {
    let peak = outlast_outage("512MiB", 100, 1_000);
    eprintln!("{peak} MiB at most");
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
