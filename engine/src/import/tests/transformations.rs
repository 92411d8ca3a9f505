//! Tests of importing the Go Hermod's transformations.

use serde_json::json;

use super::{assert_drops, assert_output, assert_unfinished, step};

#[test]
fn set_writes_literals_copies_and_function_results() {
    let literals = step(
        "set",
        &json!({"column.size": "large", "column.city": "source.address.city", "column.code": "007", "column.$.ok": true, "column.none": "source.missing"}),
    );
    let imported = assert_output(
        &literals,
        &json!({"id": 1, "address": {"city": "Ulm"}}),
        &json!({"id": 1, "address": {"city": "Ulm"}, "size": "large", "city": "Ulm", "code": 7, "ok": true, "none": null}),
    );
    assert_eq!(
        imported.documents[0]["workflow"]["nodes"][1]["config"]["fields"]["city"],
        "source.address.city"
    );
    let computed = step(
        "set",
        &json!({
            "column.a": "upper(trim(source.name))",
            "column.b": "concat(source.name, '-', 5, source.none)",
            "column.c": "mul(source.price, 2)",
            "column.d": "round(div(source.price, 3), 2)",
            "column.e": "if(gt(source.price, 2), 'dear', 'cheap')",
            "column.f": "coalesce(source.none, '', source.name)",
            "column.g": "substring(source.name, 1, 3)",
            "column.h": "date_format(source.day, '02.01.2006')",
            "column.i": "and(eq(source.price, '2.5'), not(contains(source.name, 'x')))",
            "column.j": "replace(lower(source.name), 'n', 'm')",
            "column.k": "toInt(source.price)",
            "column.l": "div(1, source.none)",
            "column.name": "tostring(source.price)",
        }),
    );
    assert_output(
        &computed,
        &json!({"name": " Ann", "price": 2.5, "day": "2024-01-05"}),
        &json!({
            "a": "ANN", "b": " Ann-5", "c": 5, "d": 0.83, "e": "dear", "f": " Ann", "g": "An", "h": "05.01.2024", "i": true,
            "j": " amm", "k": 2, "l": null, "name": "2.5", "price": 2.5, "day": "2024-01-05"}),
    );
}

#[test]
fn set_expands_templates_and_keeps_call_like_text_literal() {
    let config = json!({"column.greeting": "Dear {{.name}}, {{upper(source.city)}}!", "column.maker": "Smith (London)", "column.quoted": "'upper(x)'"});
    assert_output(
        &step("set", &config),
        &json!({"name": "Ann", "city": "Ulm"}),
        &json!({"name": "Ann", "city": "Ulm", "greeting": "Dear Ann, ULM!", "maker": "Smith (London)", "quoted": "upper(x)"}),
    );
    assert!(
        assert_unfinished(&step("set", &json!({"column.key": "env('HOME')"})))
            .contains("environment")
    );
    assert!(
        assert_unfinished(&step("set", &json!({"column.a#b": "1"})))
            .contains("may match more than one field")
    );
}

#[test]
fn advanced_keeps_only_named_fields() {
    assert_output(
        &step(
            "advanced",
            &json!({"column.customer.id": "source.id", "column.none": "source.missing"}),
        ),
        &json!({"id": 9_007_199_254_740_993_i64, "secret": 1}),
        &json!({"customer": {"id": 9_007_199_254_740_993_i64}}),
    );
    assert!(
        assert_unfinished(&step("advanced", &json!({}))).contains("every message would be empty")
    );
}

#[test]
fn mapping_translates_values() {
    let exact = json!({"field": "status", "mapping": "{\"1\": \"PENDING\", \"2\": \"PAID\"}"});
    assert_output(
        &step("mapping", &exact),
        &json!({"status": 2}),
        &json!({"status": "PAID"}),
    );
    assert_output(
        &step("mapping", &exact),
        &json!({"status": 9}),
        &json!({"status": 9}),
    );
    let range = json!({"field": "age", "mappingType": "range", "targetField": "group", "mapping": {"0-17": "child", "18+": {"is": "adult"}}});
    assert_output(
        &step("mapping", &range),
        &json!({"age": "40"}),
        &json!({"age": "40", "group": {"is": "adult"}}),
    );
    assert_output(
        &step("mapping", &range),
        &json!({"age": "old"}),
        &json!({"age": "old"}),
    );
    assert_output(&step("mapping", &range), &json!({}), &json!({}));
    let regex = json!({"field": "sku", "mappingType": "regex", "targetField": "kind", "mapping": "{\"^A'?\\\\d+$\": \"article\"}"});
    assert_output(
        &step("mapping", &regex),
        &json!({"sku": "A12"}),
        &json!({"sku": "A12", "kind": "article"}),
    );
    // Without a `mapping`, the step is a no-op.
    assert_output(
        &step("mapping", &json!({"field": "*"})),
        &json!({"a": 1}),
        &json!({"a": 1}),
    );
}

#[test]
fn filter_drops_and_validate_annotates() {
    let conditions = json!({"conditions": "[{\"field\":\"total\",\"operator\":\">=\",\"value\":\"100\"},{\"field\":\"state\",\"operator\":\"neq\",\"value\":\"new\"}]"});
    assert_output(
        &step("filter_data", &conditions),
        &json!({"total": 100, "state": "old"}),
        &json!({"total": 100, "state": "old"}),
    );
    assert_drops(
        &step("filter_data", &conditions),
        &json!({"total": 99, "state": "old"}),
    );
    assert_output(
        &step("validate", &conditions),
        &json!({"total": 99}),
        &json!({"total": 99, "is_valid": false}),
    );
    let as_field = json!({"field": "name", "operator": "!=", "value": "", "asField": true, "targetField": "has.name"});
    assert_output(
        &step("filter_data", &as_field),
        &json!({"a": 1}),
        &json!({"a": 1, "has": {"name": false}}),
    );
    assert_output(
        &step("filter_data", &as_field),
        &json!({"name": "x"}),
        &json!({"name": "x", "has": {"name": true}}),
    );
    // The Go Hermod treats a missing field as an empty string.
    let empty = json!({"field": "name", "operator": "=", "value": ""});
    assert_output(
        &step("filter_data", &empty),
        &json!({"a": 1}),
        &json!({"a": 1}),
    );
    assert_drops(&step("filter_data", &empty), &json!({"name": "x"}));
    assert_output(
        &step("filter_data", &json!({})),
        &json!({"a": 1}),
        &json!({"a": 1}),
    );
}

#[test]
fn conditions_can_reference_envelope_and_other_fields() {
    for (condition, should_match) in [
        (
            json!({"field": "operation", "operator": "=", "value": "event"}),
            true,
        ),
        (
            json!({"field": "op", "operator": "=", "value": "delete"}),
            false,
        ),
        (
            json!({"field": "after.total", "operator": ">", "value": "100"}),
            true,
        ),
        (
            json!({"field": "total", "operator": "gt", "value": "{{.limit}}"}),
            true,
        ),
        (
            json!({"field": "total", "operator": "lt", "value": "{{.limit}}"}),
            false,
        ),
        (
            json!({"field": "upper(source.name)", "operator": "=", "value": "ANN"}),
            true,
        ),
        (
            json!({"field": "lower(name)", "operator": "regex", "value": "^n"}),
            true,
        ),
        (
            json!({"field": "name", "operator": "contains", "value": "{{.part}}"}),
            true,
        ),
        (
            json!({"field": "name", "operator": "not_regex", "value": "^A"}),
            false,
        ),
        (
            json!({"field": "toFloat(source.total)", "operator": ">=", "value": "120"}),
            true,
        ),
        (json!({"field": "op", "operator": "<", "value": "f"}), true),
        (
            json!({"field": "op", "operator": ">", "value": "{{.name}}"}),
            true,
        ),
        (
            json!({"field": "table", "operator": "=", "value": ""}),
            true,
        ),
        (
            json!({"field": "metadata.from", "operator": "=", "value": "x"}),
            false,
        ),
    ] {
        let payload = json!({"total": 120, "limit": "99.5", "name": "Ann", "part": "nn"});
        let node = step("filter_data", &condition);
        if should_match {
            assert_output(&node, &payload, &payload);
        } else {
            assert_drops(&node, &payload);
        }
    }
}

#[test]
fn data_conversion_changes_field_type() {
    assert_output(
        &step(
            "data_conversion",
            &json!({"field": "a", "targetType": "int"}),
        ),
        &json!({"a": "5"}),
        &json!({"a": 5}),
    );
    let to_other_field = json!({"field": "a", "targetType": "double", "targetField": "b"});
    assert_output(
        &step("data_conversion", &to_other_field),
        &json!({"a": "5.5"}),
        &json!({"a": "5.5", "b": 5.5}),
    );
    assert_output(
        &step("data_conversion", &to_other_field),
        &json!({"c": 1}),
        &json!({"c": 1}),
    );
    let date = json!({"field": "at", "targetType": "date", "format": "02.01.2006"});
    assert_output(
        &step("data_conversion", &date),
        &json!({"at": "05.01.2024"}),
        &json!({"at": "2024-01-05T00:00:00Z"}),
    );
    let keep_on_error = json!({"field": "a", "targetType": "float", "errorBehavior": "keep"});
    assert_output(
        &step("data_conversion", &keep_on_error),
        &json!({"a": "x"}),
        &json!({"a": "x"}),
    );
    assert!(
        assert_unfinished(&step(
            "data_conversion",
            &json!({"field": "a", "targetType": "uuid"})
        ))
        .contains("`uuid`")
    );
}

#[test]
fn pipeline_becomes_chain_of_steps() {
    let steps = r#"[{"transType": "set", "column.a": "source.b"}, {"transType": "filter_data", "field": "a", "operator": "=", "value": "x"}, {"transType": "set", "column.b": "upper(source.a)"}]"#;
    let imported = assert_output(
        &step("pipeline", &json!({"steps": steps})),
        &json!({"b": "x"}),
        &json!({"b": "X", "a": "x"}),
    );
    let ids: Vec<_> = imported.documents[0]["workflow"]["nodes"]
        .as_array()
        .unwrap()
        .iter()
        .map(|node| node["id"].clone())
        .collect();
    assert_eq!(json!(ids), json!(["in", "n", "n-2", "n-3", "out"]));
    assert!(
        assert_unfinished(&step("parallel_pipeline", &json!({"steps": steps})))
            .contains("only its own copy")
    );
    let independent = json!({"steps": [{"transType": "set", "column.a": 1}, {"transType": "mask", "field": "b"}]});
    assert_output(
        &step("parallel_pipeline", &independent),
        &json!({"b": "x"}),
        &json!({"b": "***", "a": 1}),
    );
    assert_output(
        &step("pipeline", &json!({})),
        &json!({"b": "x"}),
        &json!({"b": "x"}),
    );
    let with_wasm = json!({"steps": [{"transType": "set", "column.a": 1}, {"transType": "wasm", "function": "x"}]});
    assert!(
        assert_unfinished(&step("pipeline", &with_wasm))
            .starts_with("/workflow/nodes/1/config/steps/1: `wasm`")
    );
}

#[test]
fn on_error_setting_annotates_passes_or_drops() {
    let failing_step = |overrides: &serde_json::Value| {
        let mut config = json!({"field": "a", "targetType": "int"});
        config
            .as_object_mut()
            .unwrap()
            .extend(overrides.as_object().unwrap().clone());
        step("data_conversion", &config)
    };
    let invalid = json!({"a": "x"});
    assert_output(
        &failing_step(&json!({"onError": "continue"})),
        &invalid,
        &invalid,
    );
    assert_drops(&failing_step(&json!({"onError": "drop"})), &invalid);
    let with_status_field = failing_step(&json!({"onError": "continue", "statusField": "s"}));
    assert_output(
        &with_status_field,
        &json!({"a": "5"}),
        &json!({"a": 5, "s": "success"}),
    );
    assert_output(
        &with_status_field,
        &invalid,
        &json!({"a": "x", "s": "error", "s_error": "`a` is a string that cannot be converted to integer"}),
    );
}

#[test]
fn lua_script_is_imported_when_feature_is_enabled() {
    let script = step("lua", &json!({"script": "msg.total = msg.a + 1"}));
    if cfg!(feature = "lua") {
        assert_output(&script, &json!({"a": 1}), &json!({"a": 1, "total": 2}));
    } else {
        assert!(assert_unfinished(&script).contains("`lua` feature"));
    }
}

#[test]
fn unsupported_transformations_need_manual_migration() {
    for kind in [
        "ai_enrichment",
        "ai_mapper",
        "execute_sql",
        "fuzzy_lookup",
        "join",
        "scd",
        "stat_validator",
        "term_extraction",
        "wasm",
    ] {
        let remark = assert_unfinished(&step(
            kind,
            &json!({"script": "return 1", "apiKey": "hunter2"}),
        ));
        assert!(remark.contains("has no equivalent"), "{remark}");
        assert!(!remark.contains("hunter2"));
    }
    assert!(assert_unfinished(&step("frobnicate", &json!({}))).contains("unknown transformation"));
}
