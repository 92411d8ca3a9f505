//! I16: of two authors who have both found a sink unused, only one gets it.

use serde_json::{Value, json};

use super::TestPlatform;

#[test]
fn i16_concurrent_applies_never_share_a_sink() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    let etag = || {
        let sink = platform.call("GET", "/api/sinks/out", &Value::Null).json();
        sink["etag"].as_str().unwrap().to_owned()
    };
    let sink = |name: &str| json!({"id": "out", "type": "file", "config": {"filename": name}});
    let redefine = |name: &str, etag: &str| {
        let headers = format!("if-match: {etag}\r\n");
        platform
            .call_with("PUT", "/api/sinks/out", &headers, &sink(name))
            .status
    };
    let adopt = |id: &str, etag: &str| {
        let source = json!({"id": id, "type": "webhook", "config": {"path": id}});
        platform.call("POST", "/api/sources", &source);
        let workflow = json!({
            "edition": 3, "id": id,
            "nodes": [
                {"id": "in", "type": "source", "ref_id": id},
                {"id": "out", "type": "sink", "ref_id": "out"},
            ],
            "edges": [{"source_id": "in", "target_id": "out"}],
        });
        let headers = format!("x-defined-parts: sink/out={}\r\n", etag.trim_matches('"'));
        platform
            .call_with("POST", "/api/workflows", &headers, &workflow)
            .status
    };

    // The second author redefines the sink before the first has saved a workflow.
    assert_eq!(
        platform.call("POST", "/api/sinks", &sink("payroll")).status,
        201
    );
    let first = etag();
    assert_eq!(redefine("news", &first), 200);
    assert_eq!(adopt("payroll", &first), 409);

    // The first author tries again, and is now the slower one.
    let second = etag();
    assert_eq!(adopt("news", &second), 201);
    assert_eq!(redefine("payroll", &second), 412);
    assert_eq!(adopt("payroll", &second), 409);
}
