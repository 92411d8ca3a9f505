//! Bulk dead-letter jobs on a real node: grouping by cause, rate-limited replay, cancellation, dry
//! runs and corrections.

use std::path::Path;

use serde_json::{Value, json};

use crate::{
    documents::{lines, webhook_to_file},
    platform::{TestPlatform, post},
    process::{text, wait_for},
};

const DEAD_LETTERS_PATH: &str = "/api/workflows/orders/dead-letters";

/// Starts a node and posts `count` two-line messages, which its sink rejects.
fn platform_with_dead_letters(directory: &Path, count: usize) -> TestPlatform {
    let platform = TestPlatform::start(directory, &[]);
    platform.run(&webhook_to_file());
    for number in 0..count {
        let body = format!("{number}\nx");
        assert_eq!(post(platform.node.address, "in", body.as_bytes()), 200);
    }
    wait_for("dead letters", || {
        (groups(&platform)["total"] == count).then_some(())
    });
    platform
}

fn get(platform: &TestPlatform, path: &str) -> Value {
    let response = platform.call("GET", path, &Value::Null);
    assert_eq!(response.status, 200, "{path}: {}", text(&response.body));
    response.json()
}

fn groups(platform: &TestPlatform) -> Value {
    get(platform, &format!("{DEAD_LETTERS_PATH}/groups"))
}

/// Reconfigures the sink so that it accepts the messages it rejected.
fn fix_sink(platform: &TestPlatform) {
    let path = "/api/workflows/import?replace=true";
    let mut bundle = webhook_to_file();
    bundle["sinks"][0]["config"]["format"] = json!("json");
    let saved = platform.call("POST", path, &bundle);
    assert_eq!(saved.status, 201, "{}", text(&saved.body));
    let started = platform.call("POST", "/api/workflows/orders/start", &json!({}));
    assert_eq!(started.status, 200);
    wait_for("the fixed workflow is running", || {
        let workflow = get(platform, "/api/workflows/orders");
        let status = &workflow["status"];
        status["state"] == "running" && status["version"] == workflow["version"]
    });
}

fn start_job(platform: &TestPlatform, request: &Value) -> String {
    let created = platform.call("POST", &format!("{DEAD_LETTERS_PATH}/jobs"), request);
    assert_eq!(created.status, 202, "{}", text(&created.body));
    created.json()["id"].as_str().unwrap().to_owned()
}

fn wait_for_job(platform: &TestPlatform, id: &str) -> Value {
    wait_for("the job to end", || {
        let job = get(platform, &format!("/api/jobs/{id}"));
        (job["state"] != "running").then_some(job)
    })
}

fn delivered_numbers(directory: &Path) -> Vec<u64> {
    let lines = lines(&directory.join("out.ndjson"));
    let number = |line: &String| {
        let message: Value = serde_json::from_str(line).unwrap();
        let text = message["payload_text"].as_str().unwrap();
        text.split('\n').next().unwrap().parse().unwrap()
    };
    lines.iter().map(number).collect()
}

#[test]
fn i3_group_is_counted_then_replayed_once_in_order() {
    let directory = tempfile::tempdir().unwrap();
    let platform = platform_with_dead_letters(directory.path(), 40);
    let summary = groups(&platform);
    assert_eq!(summary["complete"], true);
    assert_eq!(summary["groups"].as_array().unwrap().len(), 1, "{summary}");
    let group = &summary["groups"][0];
    let global_groups = get(&platform, "/api/dead-letters/groups");
    assert_eq!(
        (&global_groups["groups"][0], &global_groups["total"]),
        (group, &summary["total"])
    );
    assert_eq!(group["workflow"], "orders");
    assert_eq!(group["count"], 40);
    assert_eq!(group["origin"], json!({"at": "sink", "id": "file"}));
    let selection = json!({
        "all": true, "origin": group["origin"]["id"], "kind": group["kind"],
        "reason": group["reason"],
    });

    let request = json!({"action": "replay", "which": selection, "dry_run": true});
    let job = wait_for_job(&platform, &start_job(&platform, &request));
    assert_eq!((&job["matched"], &job["changed"]), (&json!(40), &json!(0)));
    assert_eq!(job["sinks"], json!([{"sink": "file", "count": 40}]));
    assert_eq!(groups(&platform)["total"], 40);
    let no_match = json!({"all": true, "reason": "something else"});
    let request = json!({"action": "discard", "which": no_match});
    let job = wait_for_job(&platform, &start_job(&platform, &request));
    assert_eq!(
        (&job["state"], &job["matched"]),
        (&json!("done"), &json!(0))
    );

    fix_sink(&platform);
    let request = json!({"action": "replay", "which": selection});
    let job = wait_for_job(&platform, &start_job(&platform, &request));
    assert_eq!(
        (&job["state"], &job["changed"]),
        (&json!("done"), &json!(40))
    );
    wait_for("all are delivered", || {
        (delivered_numbers(directory.path()).len() >= 40).then_some(())
    });
    assert_eq!(
        delivered_numbers(directory.path()),
        (0..40).collect::<Vec<_>>()
    );
    assert_eq!(groups(&platform)["total"], 0);

    let entries = |action: &str| {
        let path = format!("/api/audit?action={action}");
        get(&platform, &path)["data"].as_array().unwrap().clone()
    };
    let (created, finished) = (
        entries("dead_letter.job_begin"),
        entries("dead_letter.job_end"),
    );
    assert_eq!((created.len(), finished.len()), (3, 3));
    assert_eq!(
        (&finished[0]["user"], &finished[0]["details"]["changed"]),
        (&json!("admin"), &json!(40))
    );
    platform.node.stop();
}

#[test]
fn cancelled_job_reports_progress_and_new_job_replays_remainder() {
    let directory = tempfile::tempdir().unwrap();
    let platform = platform_with_dead_letters(directory.path(), 200);
    fix_sink(&platform);
    let request = json!({"action": "replay", "which": {"all": true}, "rate_per_second": 1});
    let id = start_job(&platform, &request);
    wait_for("the first messages", || {
        (!delivered_numbers(directory.path()).is_empty()).then_some(())
    });
    let cancelled = platform.call("POST", &format!("/api/jobs/{id}/cancel"), &Value::Null);
    let job = cancelled.json();
    assert_eq!(job["state"], "cancelled", "{job}");
    let (matched, changed) = (
        job["matched"].as_u64().unwrap(),
        job["changed"].as_u64().unwrap(),
    );
    assert!(matched == 200 && (1..200).contains(&changed), "{job}");
    assert_eq!(groups(&platform)["total"], 200 - changed);

    let request = json!({"action": "replay", "which": {"all": true}});
    let job = wait_for_job(&platform, &start_job(&platform, &request));
    assert_eq!(job["changed"], 200 - changed);
    wait_for("all are delivered", || {
        (delivered_numbers(directory.path()).len() >= 200).then_some(())
    });
    assert_eq!(
        delivered_numbers(directory.path()),
        (0..200).collect::<Vec<_>>()
    );
    platform.node.stop();
}

#[test]
fn job_is_interrupted_by_node_kill_and_keeps_its_counts() {
    let directory = tempfile::tempdir().unwrap();
    let mut platform = platform_with_dead_letters(directory.path(), 50);
    let request = json!({"action": "discard", "which": {"all": true}, "rate_per_second": 1});
    let id = start_job(&platform, &request);
    let counted = wait_for("counts in the store", || {
        let job = get(&platform, &format!("/api/jobs/{id}"));
        job["changed"].as_u64().filter(|changed| *changed > 0)
    });
    platform.restart(directory.path());
    let job = wait_for_job(&platform, &id);
    assert_eq!(job["state"], "interrupted");
    assert!(job["changed"].as_u64().unwrap() >= counted, "{job}");
    let open = groups(&platform)["total"].as_u64().unwrap();
    assert!(open > 0 && open <= 50 - counted, "{open} are open");
    platform.node.stop();
}

#[test]
fn replay_uses_edited_payload_and_repeat_failure_links_to_original() {
    let directory = tempfile::tempdir().unwrap();
    let platform = platform_with_dead_letters(directory.path(), 2);
    let page = get(&platform, DEAD_LETTERS_PATH);
    let (node, seqs) = (page["data"][0]["node"].clone(), [0, 1]);
    let node = node.as_str().unwrap();
    let path = |seq: u64| format!("{DEAD_LETTERS_PATH}/{node}/{seq}");
    let first = get(&platform, &path(seqs[0]));
    assert_eq!(first["content"], json!({"payload": "0\nx"}));

    let replay = |seq: u64, payload: &str| {
        let body = json!({"message": {"payload": payload}});
        platform.call("POST", &format!("{}/replay", path(seq)), &body)
    };
    let exact = r#"{"total": 9007199254740993.10, "a": 1, "a": 2}"#;
    assert_eq!(replay(seqs[0], exact).status, 204);
    let out = directory.path().join("out.ndjson");
    wait_for("the payload is delivered unchanged", || {
        (lines(&out) == [exact]).then_some(())
    });
    assert_eq!(
        replay(seqs[0], exact).status / 100,
        4,
        "the dead letter is no longer open"
    );

    assert_eq!(replay(seqs[1], "still\ntwo").status, 204);
    let successor = wait_for("the replay to fail again", || {
        let page = get(&platform, DEAD_LETTERS_PATH);
        Some(page["data"][0].clone()).filter(|entry| entry["seq"].as_u64() > Some(seqs[1]))
    });
    let first = &page["data"][1];
    let expected_origin = json!({
        "node": node, "seq": seqs[1], "attempts": first["attempts"], "first_ms": first["at_ms"],
    });
    assert_eq!(successor["replay_of"], expected_origin);
    assert_eq!(successor["message_id"], page["data"][1]["message_id"]);
    let entry = get(&platform, &path(successor["seq"].as_u64().unwrap()));
    assert_eq!(entry["content"]["payload"], "still\ntwo");
    platform.node.stop();
}

#[test]
fn i3_correction_transforms_each_message_and_leaves_failures_open() {
    let directory = tempfile::tempdir().unwrap();
    let platform = platform_with_dead_letters(directory.path(), 6);
    assert_eq!(post(platform.node.address, "in", b"no\nnumber"), 200);
    wait_for("the seventh entry", || {
        (groups(&platform)["total"] == 7).then_some(())
    });
    fix_sink(&platform);
    let program = r#"parts = split!(%payload, "\n"); . = {"n": to_int!(parts[0]) + 100}"#;
    let request = json!({
        "action": "replay", "which": {"all": true}, "correct": program,
    });
    let job = wait_for_job(&platform, &start_job(&platform, &request));
    assert_eq!(
        (&job["changed"], &job["failed"]),
        (&json!(6), &json!(1)),
        "{job}"
    );
    let numbers = || -> Vec<Value> {
        let lines = lines(&directory.path().join("out.ndjson"));
        let messages = lines
            .iter()
            .map(|line| serde_json::from_str::<Value>(line).unwrap());
        messages
            .map(|message| message["payload"]["n"].clone())
            .collect()
    };
    wait_for("the corrected messages", || {
        (numbers().len() == 6).then_some(())
    });
    assert_eq!(numbers(), [100, 101, 102, 103, 104, 105]);
    assert_eq!(groups(&platform)["total"], 1);

    let selection = json!({"all": true});
    for (contains, changed) in [("nowhere", 0), ("no\nnumber", 1)] {
        let request = json!({"action": "discard", "which": selection, "contains": contains});
        let job = wait_for_job(&platform, &start_job(&platform, &request));
        assert_eq!(job["changed"], changed, "{contains:?}");
    }
    assert_eq!(groups(&platform)["total"], 0);
}
