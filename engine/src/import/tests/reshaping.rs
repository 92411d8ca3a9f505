//! Tests of importing transformations that change strings, structure and numbers.

use serde_json::json;

use super::{assert_drops, assert_output, assert_unfinished, export, run, step};

#[test]
fn char_map_and_mask_transform_strings() {
    let char_map =
        json!({"field": "a", "operations": ["trim_left", "uppercase"], "targetField": "b"});
    assert_output(
        &step("char_map", &char_map),
        &json!({"a": " x "}),
        &json!({"a": " x ", "b": "X "}),
    );
    assert_output(
        &step("char_map", &json!({"field": "a", "operation": "trim"})),
        &json!({"a": " x "}),
        &json!({"a": "x"}),
    );
    assert_output(
        &step("mask", &json!({"field": "mail", "maskType": "email"})),
        &json!({"mail": "ann@a.org"}),
        &json!({"mail": "a***@a.org"}),
    );
    assert_output(
        &step("mask", &json!({"field": "*", "maskType": "all"})),
        &json!({"a": "x", "n": 5}),
        &json!({"a": "****", "n": 5}),
    );
    assert_output(
        &step("mask", &json!({"maskType": "partial"})),
        &json!({"a": {"b": "secret"}}),
        &json!({"a": {"b": "se****et"}}),
    );
    assert_output(
        &step("mask", &json!({"maskType": "pii"})),
        &json!({"text": "to ann@a.org", "n": 5, "ok": true}),
        &json!({"text": "to a***@a.org", "n": 5, "ok": true}),
    );
}

#[test]
fn fan_out_transformations_build_arrays_in_message() {
    let list = json!({"a": 1, "items": [{"sku": {"no": 7}}, {"sku": {"no": 8}}, 5]});
    let mut expected = list.clone();
    expected["_fanout"] = json!([{"sku": {"no": 7}, "i": 0}, {"sku": {"no": 8}, "i": 1}]);
    assert_output(
        &step(
            "foreach",
            &json!({"arrayPath": "items", "indexField": "i", "limit": "2"}),
        ),
        &list,
        &expected,
    );
    let mut expected = list.clone();
    expected["x"] = json!([7, 8, 5]);
    assert_output(
        &step(
            "fanout",
            &json!({"arrayPath": "items", "itemPath": "sku.no", "resultField": "x"}),
        ),
        &list,
        &expected,
    );
    assert_drops(
        &step("foreach", &json!({"arrayPath": "none", "dropEmpty": true})),
        &list,
    );
    assert_output(
        &step(
            "multicast",
            &json!({"branches": [{"select": ["a"], "prefix": "x_"}, {}], "targetField": "c"}),
        ),
        &json!({"a": 1, "b": 2}),
        &json!({"a": 1, "b": 2, "c": [{"x_a": 1}, {"a": 1, "b": 2}]}),
    );
    assert_output(
        &step(
            "unpivot",
            &json!({"pivotColumns": ["jan", "feb", "mar"], "attributeField": "month"}),
        ),
        &json!({"id": 1, "jan": 5, "feb": 6}),
        &json!({"id": 1, "jan": 5, "feb": 6, "_fanout": [{"id": 1, "month": "jan", "value": 5}, {"id": 1, "month": "feb", "value": 6}]}),
    );
}

#[test]
fn pivot_turns_attribute_into_field() {
    let row = json!({"id": 1, "attribute": "color", "value": "red"});
    assert_output(
        &step("pivot", &json!({"indexKeys": ["id"]})),
        &row,
        &json!({"id": 1, "attribute": "color", "value": "red", "color": "red"}),
    );
    assert_output(
        &step(
            "pivot",
            &json!({"indexKeys": ["id"], "targetField": "p", "strategy": "concat"}),
        ),
        &json!({"id": 1, "attribute": "color", "value": "red", "p": {"color": "dark"}}),
        &json!({"id": 1, "attribute": "color", "value": "red", "p": {"color": "darkred"}}),
    );
}

#[test]
fn scores_data_quality_and_validates_types() {
    assert_output(
        &step("dq_scorer", &json!({"required_fields": ["a", "b"]})),
        &json!({"a": 1}),
        &json!({"a": 1, "_dq_score": 75}),
    );
    let schema =
        json!({"schema": "{\"customer.name\": \"string\", \"total\": \"float\", \"any\": \"\"}"});
    let valid = json!({"customer": {"name": "Ann"}, "total": 5, "any": 0});
    assert_output(&step("validator", &schema), &valid, &valid);
    let mut export = export(&[step("validator", &schema)]);
    export["workflow"]["nodes"]
        .as_array_mut()
        .unwrap()
        .push(json!({"id": "bad", "type": "sink", "ref_id": "bad"}));
    export["workflow"]["edges"]
        .as_array_mut()
        .unwrap()
        .push(json!({"source_id": "n", "target_id": "bad", "config": {"label": "error"}}));
    export["sinks"]
        .as_array_mut()
        .unwrap()
        .push(json!({"id": "bad", "type": "file", "config": {"path": "c"}}));
    let invalid = json!({"customer": {}, "total": 5, "any": 0});
    run(
        &export,
        std::slice::from_ref(&invalid),
        &json!({"bad": [invalid]}),
    );
}

#[test]
fn counters_and_aggregates_accumulate() {
    let rows = [
        json!({"k": "a", "n": 2}),
        json!({"k": "b", "n": 3}),
        json!({"k": "a", "n": 4}),
    ];
    let rows_with = |name: &str, values: [i64; 3]| {
        let rows = rows.iter().zip(values).map(|(row, value)| {
            let mut row = row.clone();
            row[name] = value.into();
            row
        });
        json!({"out": rows.collect::<Vec<_>>()})
    };
    let sum = step(
        "aggregate",
        &json!({"type": "sum", "field": "n", "groupBy": "k"}),
    );
    run(&export(&[sum]), &rows, &rows_with("n_sum", [2, 3, 6]));
    let count = step(
        "aggregate",
        &json!({"type": "count", "field": "n", "window": "1h", "windowType": "session", "targetField": "c"}),
    );
    run(&export(&[count]), &rows, &rows_with("c", [1, 2, 3]));
    run(
        &export(&[step("row_count", &json!({"asField": true}))]),
        &rows,
        &rows_with("row_count", [1, 2, 3]),
    );
    run(
        &export(&[step("row_count", &json!({}))]),
        &rows,
        &json!({"out": rows}),
    );
    run(
        &export(&[step("sampling", &json!({"type": "row", "n": "2"}))]),
        &rows,
        &json!({"out": [rows[1]]}),
    );
    let remark = assert_unfinished(&step(
        "aggregate",
        &json!({"type": "avg", "field": "n", "window": "1m", "windowType": "tumbling"}),
    ));
    assert!(remark.contains(r#""size":"1m""#), "{remark}");
}

#[test]
fn sampling_honors_percentage() {
    assert_output(
        &step("sampling", &json!({"percentage": "100"})),
        &json!({}),
        &json!({}),
    );
    assert_drops(&step("sampling", &json!({"percentage": 0})), &json!({}));
}
