//! Tests of tracing a message through a graph, which may be incomplete.

use hermod_engine::{DryRunStep, DryRunTrace, trace};
use hermod_sdk::Message;
use serde_json::{Value, json};

use crate::kit::{MemorySink, MemorySource, RING, engine, plan, pull_source, sink_plan};

/// Builds a workflow that marks large orders, drops small ones, and archives all of them.
fn orders() -> Value {
    let large = json!({"field": "total", "operator": ">", "value": 100});
    let marked = json!({"fields": {"size": "large"}});
    json!({
        "name": "not even an id", "whatever": true,
        "nodes": [
            {"id": "remark", "type": "note"},
            {"id": "in", "type": "source"},
            {"id": "large", "type": "condition", "config": large},
            {"id": "mark", "type": "mapping", "config": marked, "x": 1, "y": 2},
            {"id": "never", "type": "filter", "config": {"field": "none", "operator": "exists"}},
            {"id": "out", "type": "sink", "ref_id": "orders"},
            {"id": "archive", "type": "sink", "ref_id": "files"},
        ],
        "edges": [
            {"id": "e1", "source_id": "in", "target_id": "large"},
            {"id": "e2", "source_id": "in", "target_id": "archive"},
            {"id": "e3", "source_id": "large", "target_id": "mark", "config": {"label": "true"}},
            {"source_id": "large", "target_id": "never", "config": {"label": "false"}},
            {"id": "e5", "source_id": "mark", "target_id": "out"},
        ],
    })
}

fn trace_payload(workflow: &Value, payload: &'static str) -> DryRunTrace {
    trace(workflow, Message::new("m", payload)).unwrap_or_else(|problems| panic!("{problems}"))
}

/// Formats a step as `NODE: BRANCH EDGE PAYLOAD, …`.
fn format_step(step: &DryRunStep) -> String {
    let outputs = step.outputs.iter().map(|output| {
        let (branch, edge) = (output.branch, output.edge.as_deref());
        let payload = output.message.message.payload.bytes();
        let payload = String::from_utf8_lossy(&payload).into_owned();
        format!(
            "{} {} {payload}",
            branch.unwrap_or("-"),
            edge.unwrap_or("-")
        )
    });
    format!("{}: {}", step.node, outputs.collect::<Vec<_>>().join(", "))
}

fn format_trace(trace: &DryRunTrace) -> Vec<String> {
    trace.steps.iter().map(format_step).collect()
}

#[test]
fn trace_lists_every_step_edge_and_branch() {
    let trace = trace_payload(&orders(), r#"{ "total": 1E3 }"#);
    let original = r#"{ "total": 1E3 }"#;
    let marked = r#"{"total":1E3,"size":"large"}"#;
    assert_eq!(
        format_trace(&trace),
        [
            format!("in: - e1 {original}, - e2 {original}"),
            "archive: ".to_owned(),
            format!("large: true e3 {original}"),
            format!("mark: - e5 {marked}"),
            "out: ".to_owned(),
        ]
    );
    assert_eq!(trace.sinks, ["files", "orders"]);
    assert!(!trace.more);
}

#[test]
fn distinguishes_dropped_from_failed_messages() {
    let trace = trace_payload(&orders(), r#"{"total":1}"#);
    let last = trace.steps.last().unwrap();
    assert_eq!(
        (format_step(last), &last.failure),
        ("never: ".to_owned(), &None)
    );
    assert_eq!(trace.sinks, ["files"]);

    let trace = trace_payload(&orders(), "no JSON");
    let last = trace.steps.last().unwrap();
    assert_eq!(
        (&*last.node, &*last.pointer),
        ("large", "/workflow/nodes/2")
    );
    assert_eq!(
        last.failure.as_deref(),
        Some("payload is not JSON (line 1, column 2)")
    );
}

#[test]
fn traces_step_without_outgoing_edges() {
    let mut workflow = orders();
    workflow["edges"].as_array_mut().unwrap().truncate(3);
    let trace = trace_payload(&workflow, r#"{"total":101}"#);
    let last = r#"mark: - - {"total":101,"size":"large"}"#;
    assert_eq!(format_trace(&trace).last().unwrap(), last);
    // The branch is reported even though no edge is connected to it.
    let trace = trace_payload(&workflow, r#"{"total":1}"#);
    assert_eq!(
        format_trace(&trace).last().unwrap(),
        r#"large: false - {"total":1}"#
    );
}

#[test]
fn reports_all_graph_errors_with_pointers() {
    let mut workflow = orders();
    workflow["nodes"][3]["config"] = json!({"fields": {"a": "upper(b)"}});
    workflow["edges"][4]["target_id"] = json!("gone");
    let problems = trace(&workflow, Message::new("m", "{}")).unwrap_err();
    let pointers: Vec<_> = problems.iter().map(|problem| &*problem.pointer).collect();
    assert_eq!(
        pointers,
        [
            "/workflow/nodes/3/config/fields/a",
            "/workflow/edges/4/target_id"
        ]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn trace_matches_running_workflow() {
    let payloads = [r#"{"total":7.0}"#, r#"{"total":1000,"a":0.10}"#, "text"];
    for payload in payloads {
        let source = MemorySource::new([Message::new("m", payload)]).finite();
        let sinks = ["orders", "files"].map(|id| (id, MemorySink::new()));
        let plans = sinks.iter().map(|(id, sink)| sink_plan(id, sink));
        let mut plan = plan("w", pull_source(&source), plans.collect());
        let mut graph = orders();
        graph["nodes"].as_array_mut().unwrap().remove(0);
        plan.graph = serde_json::from_value(graph).unwrap();
        let dir = tempfile::tempdir().unwrap();
        let log = crate::kit::open_log(dir.path());
        plan.buffer = RING;
        engine(Some(&log)).start(plan).await.unwrap().ended().await;
        let trace = trace_payload(&orders(), payload);
        for ((_, sink), node) in sinks.iter().zip(["out", "archive"]) {
            let written = sink.state.written.lock().unwrap().clone();
            let written: Vec<_> = written
                .iter()
                .map(|message| message.payload.bytes())
                .collect();
            let steps = trace.steps.iter().filter(|step| &*step.node == node);
            let traced: Vec<_> = steps.map(|s| s.input.message.payload.bytes()).collect();
            assert_eq!(written, traced, "{payload} at {node}");
        }
    }
}

#[test]
fn i9_trace_size_is_bounded() {
    let pass_all = json!({"field": "@id", "operator": "exists"});
    let mut nodes = vec![json!({"id": "0", "type": "source"})];
    let mut edges = Vec::new();
    for index in 1..900 {
        nodes.push(json!({"id": index.to_string(), "type": "filter", "config": pass_all}));
        edges.push(json!({"source_id": (index - 1).to_string(), "target_id": index.to_string()}));
    }
    let chain = json!({"nodes": nodes, "edges": edges});
    let short = trace(&chain, Message::new("m", "x")).unwrap();
    assert_eq!((short.steps.len(), short.more), (900, false));
    let long = trace(&chain, Message::new("m", vec![b'x'; 1 << 20])).unwrap();
    assert!(long.more && long.steps.len() < 100);

    // Each diamond doubles the number of copies.
    let mut edges = Vec::new();
    for index in (0..60).step_by(3) {
        for (from, to) in [
            (index, index + 1),
            (index, index + 2),
            (index + 1, index + 3),
            (index + 2, index + 3),
        ] {
            edges.push(json!({"source_id": from.to_string(), "target_id": to.to_string()}));
        }
    }
    let doubling = json!({"nodes": chain["nodes"].as_array().unwrap()[..61], "edges": edges});
    let problems = trace(&doubling, Message::new("m", "x")).unwrap_err();
    assert_eq!(problems.iter().next().unwrap().pointer, "/workflow/edges");
}
