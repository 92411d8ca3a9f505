//! Validation errors and their pointers.

use super::*;

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn rejects_out_of_range_and_misplaced_settings_with_pointer() {
    for (pointer, value, error_pointer, expected) in [
        (
            "/workflow/buffer",
            json!({"type": "disk"}),
            "/workflow/buffer/type",
            "`disk` is not one of `file`, `cluster`, `ring`",
        ),
        (
            "/workflow/buffer",
            json!({}),
            "/workflow/buffer",
            "`type` is missing. Use `file`, `cluster`, `ring`, `nats` or `kafka`",
        ),
        (
            "/workflow/buffer",
            json!({"type": "file", "messages": 5}),
            "/workflow/buffer/messages",
            "unknown key `messages`",
        ),
        (
            "/workflow/buffer",
            json!({"type": "ring", "bytes": "5 GB"}),
            "/workflow/buffer/bytes",
            "must be an integer",
        ),
        (
            "/workflow/acknowledge",
            json!("replicated"),
            "/workflow/acknowledge",
            "`replicated` requires a buffer of type `cluster`, `nats` or `kafka`. Use `durable`",
        ),
        (
            "/workflow/acknowledge",
            json!("asap"),
            "/workflow/acknowledge",
            "`asap` is not one of `delivered`, `durable`",
        ),
        (
            "/workflow/retry_interval",
            json!("soon"),
            "/workflow/retry_interval",
            "must be a duration such as `250ms`",
        ),
        (
            "/workflow/max_retries",
            json!(-1),
            "/workflow/max_retries",
            "must be an integer",
        ),
        (
            "/workflow/active",
            json!("perhaps"),
            "/workflow/active",
            "must be `true` or `false`",
        ),
        (
            "/workflow/steps",
            json!([]),
            "/workflow/steps",
            "unknown key `steps`. Did you mean `nodes`?",
        ),
        (
            "/workflow/something",
            json!(1),
            "/workflow/something",
            "`tags`, `tests`, `tests_must_pass`, `verify`, `worker_id`",
        ),
        (
            "/workflow/require",
            json!({"confirm": "durable"}),
            "/workflow/require/confirm",
            "unknown key `confirm`. Did you mean `confirms`?",
        ),
        (
            "/workflow/id",
            json!("x".repeat(101)),
            "/workflow/id",
            "is invalid. Use up to 100 letters",
        ),
        ("/workflow/id", json!(5), "/workflow/id", "must be a string"),
        (
            "/workflow/nodes",
            json!({}),
            "/workflow/nodes",
            "must be an array",
        ),
        (
            "/workflow/nodes",
            json!(vec![json!({}); 10_001]),
            "/workflow/nodes",
            "has 10001 entries, but the maximum is 10000",
        ),
        (
            "/workflow/nodes/1/type",
            Value::Null,
            "/workflow/nodes/1",
            "`type` is missing",
        ),
        (
            "/workflow/nodes/1/id",
            json!("a\nb"),
            "/workflow/nodes/1/id",
            "is not a valid ID",
        ),
        (
            "/workflow/nodes/1/config",
            json!([]),
            "/workflow/nodes/1/config",
            "must be an object",
        ),
        (
            "/workflow/edges/0/label",
            json!("x"),
            "/workflow/edges/0/config/label",
            "a `source` step has no branches",
        ),
        (
            "/workflow/edges",
            json!([]),
            "/workflow/nodes/1",
            "sink step `n2` is unreachable",
        ),
        (
            "/workflow/edges",
            json!([]),
            "/workflow/nodes/0",
            "no sink can be reached from this step, so nothing is delivered",
        ),
        (
            "/sources/0/type",
            json!("fike"),
            "/sources/0/type",
            "unknown source type `fike` (did you mean `fake`?)",
        ),
        (
            "/sources/0/config",
            json!("x"),
            "/sources/0/config",
            "must be an object",
        ),
        (
            "/sources/0/state",
            json!({"id": 5}),
            "/sources/0/state",
            "importing a Go Hermod position is not supported yet",
        ),
        (
            "/sinks/0/cron",
            json!("x"),
            "/sinks/0/cron",
            "unknown key `cron`",
        ),
        (
            "/sinks/0/batch",
            json!({"vhost": "x"}),
            "/sinks/0/batch/vhost",
            "unknown key `vhost`",
        ),
        (
            "/sinks/0/batch",
            json!({"messages": 0}),
            "/sinks/0/batch/messages",
            "must be between 1 and 100000",
        ),
        (
            "/sinks/0/batch",
            json!({"wait": "1h"}),
            "/sinks/0/batch/wait",
            "must be between 0ms and 600000ms",
        ),
        (
            "/sinks/0/retry",
            json!({"interval": "2d"}),
            "/sinks/0/retry/interval",
            "must be between 0ms and 86400000ms",
        ),
        (
            "/sinks/0/on_outage",
            json!("drop"),
            "/sinks/0/on_outage",
            "`drop` is not one of `wait`, `dead_letter`",
        ),
        (
            "/sinks/0/config/batch_size",
            json!(5),
            "/sinks/0/config/batch_size",
            "belongs next to `config`: `batch: {messages: …}`",
        ),
        (
            "/sinks/0/config/shard_count",
            json!(4),
            "/sinks/0/config/shard_count",
            "belongs next to `config`: `lanes: …`",
        ),
    ] {
        let mut bundle = bundle("fake");
        let (parent, key) = pointer.rsplit_once('/').unwrap();
        bundle.pointer_mut(parent).unwrap()[key] = value;
        let problems = problems(&bundle);
        let is_reported = problems
            .iter()
            .any(|problem| problem.pointer == error_pointer && problem.message.contains(expected));
        assert!(
            is_reported,
            "{error_pointer}: {expected} is not in\n{problems}"
        );
    }
}

#[test]
fn rejects_too_many_sinks() {
    let mut bundle = bundle("fake");
    for index in 0..64 {
        let id = format!("more{index}");
        let push = |pointer: &str, value: Value, bundle: &mut Value| {
            bundle
                .pointer_mut(pointer)
                .unwrap()
                .as_array_mut()
                .unwrap()
                .push(value);
        };
        push(
            "/workflow/nodes",
            json!({"id": id, "type": "sink", "ref_id": id}),
            &mut bundle,
        );
        push(
            "/workflow/edges",
            json!({"source_id": "n1", "target_id": id}),
            &mut bundle,
        );
        push(
            "/sinks",
            json!({"id": id, "type": "fake", "config": {"path": "x"}}),
            &mut bundle,
        );
    }
    assert_eq!(
        problems(&bundle).to_string(),
        "/sinks: the workflow has 65 sinks, but the maximum is 64"
    );
}

#[test]
fn i9_rejects_oversized_document() {
    let mut bundle = bundle("fake");
    let set = json!({"fields": {"a": 1}});
    let node = json!({"id": "m", "type": "mapping", "config": set});
    bundle["workflow"]["nodes"] = Value::Array(vec![node; 20_000]);
    assert!(
        problems(&bundle)
            .to_string()
            .contains("/workflow/nodes: has 20000 entries, but the maximum is 10000")
    );
}

/// Collects the JSON pointer of every value in a document.
fn collect_pointers(value: &Value, prefix: &str, pointers: &mut Vec<String>) {
    pointers.push(prefix.to_owned());
    match value {
        Value::Object(fields) => {
            for (key, value) in fields {
                collect_pointers(value, &format!("{prefix}/{}", escape(key)), pointers);
            }
        }
        Value::Array(items) => {
            for (index, value) in items.iter().enumerate() {
                collect_pointers(value, &format!("{prefix}/{index}"), pointers);
            }
        }
        _ => {}
    }
}

#[test]
fn any_corrupted_value_yields_plan_or_error() {
    let replacements = [
        json!(null),
        json!(true),
        json!(-1),
        json!(1e300),
        json!(""),
        json!("false"),
        json!("a/b"),
        json!("sink"),
        json!("source"),
        json!("transformation"),
        json!("n1"),
        json!([]),
        json!([[]]),
        json!([{}]),
        json!({}),
        json!({"": {}}),
        json!({"label": "true"}),
        json!({"conditions": [{}]}),
    ];
    let mut checked_count = 0;
    for name in ["exported", "original_keys", "misdrawn"] {
        let path = format!(
            "{}/testdata/bundles/{name}.json",
            env!("CARGO_MANIFEST_DIR")
        );
        let original: Value = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
        let mut all_pointers = Vec::new();
        collect_pointers(&original, "", &mut all_pointers);
        for pointer in all_pointers {
            // Use one replacement per pointer. Trying all of them everywhere would take almost a
            // minute.
            for value in replacements.iter().cycle().skip(checked_count).take(1) {
                let mut corrupted = original.clone();
                *corrupted.pointer_mut(&pointer).unwrap() = value.clone();
                match check(&corrupted, &CATALOG) {
                    Ok(checked) => assert!(!checked.plan.sinks.is_empty(), "{pointer} = {value}"),
                    Err(problems) => assert!(!problems.is_empty(), "{pointer} = {value}"),
                }
                checked_count += 1;
            }
        }
    }
    assert!(checked_count > 200, "{checked_count}");
}

#[test]
fn distinguishes_unbuilt_kind_from_unknown_kind() {
    const SOURCES: &[SourceEntry] = &[
        SourceEntry::of::<FakePullSource<0>>(),
        SourceEntry::unbuilt("absent"),
    ];
    const SINKS: &[SinkEntry] = &[SinkEntry::of::<FakeSink<0>>(), SinkEntry::unbuilt("absent")];
    let catalog = ConnectorCatalog {
        sources: SOURCES,
        sinks: SINKS,
    };
    let mut bundle = bundle("absent");
    bundle["sinks"][0]["type"] = json!("absent");
    let errors = check(&bundle, &catalog).err().unwrap().to_string();
    let expected = "`absent` is a known type, but it is not built into this binary";
    assert_eq!(
        errors,
        format!("/sources/0/type: {expected}\n/sinks/0/type: {expected}")
    );

    bundle["sources"][0]["type"] = json!("absend");
    let errors = check(&bundle, &catalog).err().unwrap().to_string();
    let expected =
        "unknown source type `absend` (did you mean `absent`?); available types are `fake`";
    assert!(
        errors.starts_with(&format!("/sources/0/type: {expected}\n")),
        "{errors}"
    );
}
