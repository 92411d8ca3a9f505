//! Trace propagation from the incoming request to the service that receives the message.

use hermod_testkit::MockHttpServer;
use serde_json::json;

use crate::{
    documents::directory_with,
    http::TestHttpClient,
    process::{NodeProcess, wait_for},
};

/// A trace ID, as raw bytes and in the hex form used in headers.
const TRACE_ID: (&[u8], &str) = (b"the trace of one", "746865207472616365206f66206f6e65");

#[test]
fn trace_is_propagated_and_exported_to_collector() {
    let (trace, trace_hex) = TRACE_ID;
    let (collector, service) = (MockHttpServer::start(), MockHttpServer::start());
    let directory = directory_with(&json!({
        "workflow": {
            "id": "orders",
            "nodes": [{"id": "in", "type": "source", "ref_id": "hook"}, {"id": "out", "type": "sink", "ref_id": "shop"}],
            "edges": [{"source_id": "in", "target_id": "out"}]},
        "sources": [{"id": "hook", "type": "webhook", "config": {"path": "in"}}],
        "sinks": [{"id": "shop", "type": "http", "config": {"url": service.url("/orders")}}]
    }));
    let endpoint = collector.url("");
    let arguments = [
        "run",
        "w.json",
        "--otlp-endpoint",
        &endpoint,
        "--otlp-headers=x-key=k",
    ];
    let node = NodeProcess::start(directory.path(), &arguments);
    let mut client = TestHttpClient::connect(node.address).unwrap();
    let headers = format!("traceparent: 00-{trace_hex}-00f067aa0ba902b7-01\r\ntracestate: a=b\r\n");
    assert_eq!(client.post("in", &headers, b"{}").unwrap().status, 200);
    let request = wait_for("the service is called", || {
        service.seen().into_iter().next()
    });
    let traceparent = request.header("traceparent").unwrap();
    assert!(
        traceparent.starts_with(&format!("00-{trace_hex}-"))
            && !traceparent.contains("00f067aa0ba902b7")
    );
    assert_eq!(request.header("tracestate"), Some("a=b"));
    let wait_for_export = |target: &str, needle: &[u8]| {
        wait_for(target, || {
            let recorded = collector.seen();
            let mut recorded = recorded.iter().filter(|request| request.target == target);
            recorded
                .find(|recorded| {
                    recorded
                        .body
                        .windows(needle.len())
                        .any(|window| window == needle)
                })
                .cloned()
        })
    };
    let traces = wait_for_export("/v1/traces", b"send shop");
    assert_eq!(traces.header("x-key"), Some("k"));

    // The two spans may be exported separately.
    wait_for_export("/v1/traces", b"receive orders");
    let count = collector
        .seen()
        .iter()
        .flat_map(|request| request.body.windows(trace.len()))
        .filter(|window| *window == trace)
        .count();
    assert_eq!(count, 2, "ingested and sent");
    drop(client);
    node.stop();
    wait_for_export("/v1/metrics", b"hermod_engine_sink_writes_total");
}
