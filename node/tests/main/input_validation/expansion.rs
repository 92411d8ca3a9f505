//! A small message that expands to gigabytes becomes a single dead letter, and the next message is
//! delivered.

use serde_json::{Value, json};

use super::workflow_with_steps;
use crate::{
    documents::lines,
    platform::{TestPlatform, post},
    process::wait_for,
};

#[test]
fn i9_message_that_expands_beyond_limits_becomes_one_dead_letter() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    let fields: Vec<_> = (1..=40)
        .map(|n| format!("string field_{n} = {n};"))
        .collect();
    let proto = format!(
        "syntax = \"proto3\"; message List {{ repeated Item items = 1; }} message Item {{ {} }}",
        fields.join(" ")
    );
    let avro = json!({"type": "array", "items": "null"}).to_string();
    let cases = [
        (
            "protobuf",
            proto,
            b"\x0a\x00".repeat(500_000),
            &b"\x0a\x00"[..],
        ),
        (
            "avro",
            avro,
            b"\xfe\xff\xff\xff\xff\x7f\x00".to_vec(),
            b"\x02\x00",
        ),
    ];
    for (format, schema, large, small) in cases {
        let mut bundle = workflow_with_steps(format, &[]);
        bundle["sources"][0]["decode"] = json!({"format": format, "schema": schema});
        platform.run(&bundle);
        assert_eq!(post(platform.node.address, format, &large), 200);
        assert_eq!(post(platform.node.address, format, small), 200);
        let file = directory.path().join(format!("{format}.ndjson"));
        wait_for("the next message is delivered", || lines(&file).pop());
        let path = format!("/api/workflows/{format}/dead-letters");
        let dead_letters = wait_for("the dead letter", || {
            let page = platform.call("GET", &path, &Value::Null).json();
            page["data"][0].is_object().then_some(page)
        });
        assert_eq!(dead_letters["total"], 1, "{dead_letters}");
        let reason = dead_letters["data"][0]["reason"].as_str().unwrap();
        assert!(reason.contains("is too large"), "{format}: {reason}");
    }
}
