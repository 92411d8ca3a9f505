//! The outcomes of messages, previews of stateful steps, and resend jobs.

use serde_json::{Value, json};

use crate::{
    cluster::MockHttpService,
    documents::{lines, webhook_to_file},
    platform::{TestPlatform, post},
    process::{text, wait_for},
};

pub(crate) const WORKFLOW: &str = "/api/workflows/orders";

/// More messages than a job queues for a paused sink, also in two runs.
pub(crate) const RESENT: u64 = 4_500;

/// Sends a GET request if `body` is null, and otherwise a POST request.
fn request(platform: &TestPlatform, path: &str, body: &Value) -> Value {
    let method = if body.is_null() { "GET" } else { "POST" };
    let response = platform.call(method, &format!("{WORKFLOW}{path}"), body);
    assert!(response.status < 300, "{path}: {}", text(&response.body));
    serde_json::from_slice(&response.body).unwrap_or_default()
}

fn with_step(kind: &str, config: &Value) -> Value {
    let mut bundle = webhook_to_file();
    let workflow = &mut bundle["workflow"];
    workflow["keep"] = json!({"for": "1h"});
    workflow["nodes"]
        .as_array_mut()
        .unwrap()
        .push(json!({"id": "step", "type": kind, "config": config}));
    workflow["edges"] = json!([
        {"source_id": "in", "target_id": "step"},
        {"source_id": "step", "target_id": "out"},
    ]);
    bundle
}

/// Waits until the first messages have these outcomes at the only sink, and returns the response.
fn wait_for_outcomes(platform: &TestPlatform, expected: &[&str]) -> Value {
    wait_for("the outcomes", || {
        let listed = request(platform, "/messages", &Value::Null);
        let query = json!({
            "epoch": listed["data"][0]["epoch"],
            "seqs": (0..expected.len()).collect::<Vec<_>>(),
        });
        let data = request(platform, "/messages/outcomes", &query)["data"].take();
        let matches = expected
            .iter()
            .enumerate()
            .all(|(seq, outcome)| data[seq]["sinks"][0]["outcome"] == *outcome);
        matches.then(|| data.clone()).ok_or(data)
    })
}

#[test]
fn outcomes_match_the_target_also_while_stopped() {
    let directory = tempfile::tempdir().unwrap();
    let mut platform = TestPlatform::start(directory.path(), &[]);
    platform.run(&with_step(
        "filter",
        &json!({"vrl": "mod(int!(.n), 3) == 0"}),
    ));
    let bodies: Vec<_> = (0..70).map(|n| json!({"n": n}).to_string()).collect();
    for body in &bodies {
        assert_eq!(post(platform.node.address, "in", body.as_bytes()), 200);
    }
    let sink = wait_for("the backlog to be delivered", || {
        let sink = request(&platform, "/status", &Value::Null)["sinks"][0].take();
        (sink["next"] == bodies.len()).then_some(sink)
    });
    assert!(sink["delivered_since_ms"].is_u64());

    let written = lines(&directory.path().join("out.ndjson"));
    let expected: Vec<_> = bodies
        .iter()
        .map(|body| {
            if written.contains(body) {
                "delivered"
            } else {
                "filtered"
            }
        })
        .collect();
    wait_for_outcomes(&platform, &expected);
    platform.stop_workflow("orders");
    platform.restart(directory.path());
    assert_eq!(wait_for_outcomes(&platform, &expected)[0]["version"], 1);
    platform.node.stop();
}

#[test]
fn input_of_a_stateful_step_is_neither_filtered_nor_delivered() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    platform.run(&with_step(
        "deduplicate",
        &json!({"by": ["n"], "within": "1h"}),
    ));
    assert_eq!(post(platform.node.address, "in", br#"{"n":1}"#), 200);

    let outcomes = wait_for_outcomes(&platform, &["unknown", "delivered"]);
    assert_eq!(
        outcomes[0]["sinks"],
        json!([{"sink": "file", "outcome": "unknown", "step": "step"}])
    );
    platform.node.stop();
}

/// Returns the payload that a traced message has at the sink.
fn preview(bundle: &Value) -> Value {
    let message = hermod_sdk::Message::new("m", r#"{"id":7,"total":5}"#);
    let trace = hermod_engine::trace(&bundle["workflow"], message).unwrap();
    let step = trace
        .steps
        .iter()
        .find(|step| &*step.node == "step")
        .unwrap();
    assert_eq!(step.outputs.len(), 1, "{trace:?}");
    assert_eq!(trace.sinks.len(), 1);
    serde_json::from_slice(&trace.steps.last().unwrap().input.message.payload.bytes()).unwrap()
}

#[test]
fn previews_show_the_output_of_stateful_steps() {
    let aggregate = with_step(
        "aggregate",
        &json!({"size": "1m", "compute": [{"function": "sum", "field": "total", "to": "revenue"}]}),
    );
    assert_eq!(preview(&aggregate)["revenue"], 5);

    let mut join = with_step(
        "join",
        &json!({
            "left": "in", "right": "other", "on": ["id"], "right_on": ["order"], "to": "payment", "within": "1h",
        }),
    );
    add_source(&mut join, "step");
    assert_eq!(preview(&join)["payment"]["order"], 7);
}

fn add_source(bundle: &mut Value, target: &str) {
    let workflow = &mut bundle["workflow"];
    workflow["nodes"]
        .as_array_mut()
        .unwrap()
        .push(json!({"id": "other", "type": "source", "ref_id": "other"}));
    workflow["edges"]
        .as_array_mut()
        .unwrap()
        .push(json!({"source_id": "other", "target_id": target}));
}

/// Returns a workflow that delivers and retains [`RESENT`] messages, and keeps running.
pub(crate) fn resend_bundle(service: &MockHttpService) -> Value {
    let mut bundle = webhook_to_file();
    bundle["workflow"]["keep"] = json!({"for": "1h"});
    add_source(&mut bundle, "out");
    bundle["sources"]
        .as_array_mut()
        .unwrap()
        .push(json!({"id": "other", "type": "generator", "config": {"count": RESENT, "rate": 0}}));
    let url = format!("http://127.0.0.1:{}/", service.start_on(0));
    bundle["sinks"][0] =
        json!({"id": "file", "type": "http", "config": {"url": url, "mode": "ndjson"}});
    bundle
}

/// Starts a job that a paused sink stops part of the way, and returns its request.
pub(crate) fn start_stalled_resend(request: impl Fn(&str, &Value) -> Value) -> Value {
    let status = || request("/status", &Value::Null);
    wait_for("the first delivery", || {
        let status = status();
        (status["sinks"][0]["next"] == RESENT)
            .then_some(())
            .ok_or(status)
    });
    request("/sinks/file/pause", &json!({}));
    wait_for("the pause", || status()["sinks"][0]["paused"] == true);

    let job = json!({"id": "a", "epoch": status()["epoch"], "from": 0, "until": 10 * RESENT});
    request("/resend-job", &job);
    wait_for("two slices", || {
        request("/resend-job", &Value::Null)["job"]["sent"] == 2_000
    });
    job
}

/// Resumes the sink, and checks that the job has resent each message once and in order.
pub(crate) fn finish_resend(
    request: impl Fn(&str, &Value) -> Value,
    job: &Value,
    service: &MockHttpService,
) {
    request("/sinks/file/resume", &json!({}));
    wait_for("the job to end", || {
        request("/resend-job", &Value::Null)["job"]["state"] == "done"
    });
    request("/resend-job", job);
    assert_eq!(request("/resend-job", &Value::Null)["job"]["sent"], RESENT);
    wait_for("the second delivery", || {
        let status = request("/status", &Value::Null);
        (status["next"] == 2 * RESENT && status["buffered"] == 0)
            .then_some(())
            .ok_or(status)
    });

    let bodies = service.received.lock().unwrap().clone();
    let received: Vec<_> = bodies.iter().flat_map(|body| body.lines()).collect();
    assert!(received.ends_with(&received[..RESENT as usize]));
    let query = json!({"epoch": job["epoch"], "seqs": [0]});
    let outcomes = request("/messages/outcomes", &query);
    assert_eq!(outcomes["data"][0]["sinks"][0]["outcome"], "delivered");
}

#[test]
fn resend_job_continues_after_a_kill_and_repeats_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let mut platform = TestPlatform::start(directory.path(), &[]);
    let service = MockHttpService::default();
    platform.run(&resend_bundle(&service));
    let job = start_stalled_resend(|path, body| request(&platform, path, body));

    let mut second = job.clone();
    second["id"] = json!("b");
    let refused = platform.call("POST", &format!("{WORKFLOW}/resend-job"), &second);
    assert_eq!(refused.status, 409);

    platform.restart(directory.path());
    finish_resend(|path, body| request(&platform, path, body), &job, &service);
    platform.node.stop();
}
