//! Tests of graph validation errors and their JSON pointers.

use super::*;

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn reports_each_graph_error_with_its_pointer() {
    let set = |id| node(id, "mapping", json!({"fields": {"a": 1}}));
    let direct_edge = || vec![edge("in", "o")];
    let cases: Vec<(Vec<Value>, Vec<Value>, &str)> = vec![
        (
            vec![sink("o")],
            vec![],
            "/nodes: the workflow has no step of type `source`",
        ),
        (
            vec![source(), sink("o"), sink("o")],
            direct_edge(),
            "/nodes/2/id: step `o` is defined more than once",
        ),
        (
            vec![source(), sink("o")],
            vec![edge("in", "gone")],
            "/edges/0/target_id: step `gone` does not exist",
        ),
        (
            vec![source(), sink("o")],
            vec![edge("gone", "o")],
            "/edges/0/source_id: step `gone` does not exist",
        ),
        (
            vec![source(), sink("o"), set("m")],
            vec![edge("in", "o"), edge("m", "in")],
            "/edges/1/target_id: a source cannot have incoming edges",
        ),
        (
            vec![source(), sink("o"), set("m")],
            vec![edge("in", "o"), edge("o", "m")],
            "/edges/1/source_id: step `o` is a sink and cannot have outgoing edges",
        ),
        (
            vec![source(), sink("o")],
            vec![edge("in", "o"), edge("in", "o")],
            "/edges/1: duplicate edge from `in` to `o`; each message would be written twice",
        ),
        (
            vec![source(), sink("o")],
            vec![
                json!({"id": "e", "source_id": "in", "target_id": "o"}),
                json!({"id": "e", "source_id": "in", "target_id": "o"}),
            ],
            "/edges/1/id: edge `e` is defined more than once",
        ),
        (
            vec![source(), sink("o")],
            vec![labeled("in", "o", "true")],
            "/edges/0/config/label: a `source` step has no branches, so `true` is invalid. Remove the label, or branch with a `condition` step",
        ),
        (
            vec![
                source(),
                node("f", "filter", json!({"field": "a", "operator": "exists"})),
                sink("o"),
            ],
            vec![
                edge("in", "f"),
                json!({"source_id": "f", "target_id": "o", "source_handle": "false"}),
            ],
            "/edges/1/config/label: a `filter` step has no branches, so `false` is invalid",
        ),
        (
            vec![
                source(),
                node(
                    "c",
                    "condition",
                    json!({"field": "a", "operator": "exists"}),
                ),
                sink("o"),
            ],
            vec![edge("in", "c"), labeled("c", "o", "yes")],
            "/edges/1/config/label: step `c` has the branches `true`, `false`, not `yes`",
        ),
        (
            vec![
                source(),
                node(
                    "c",
                    "condition",
                    json!({"field": "a", "operator": "exists"}),
                ),
                sink("o"),
            ],
            vec![edge("in", "c"), edge("c", "o")],
            "/edges/1/config/label: the label is missing; step `c` has the branches `true`, `false`",
        ),
        (
            vec![source(), set("a"), set("b"), set("c"), sink("o")],
            vec![
                edge("in", "a"),
                edge("a", "b"),
                edge("b", "c"),
                edge("c", "a"),
                edge("b", "o"),
            ],
            "/nodes/2: steps form a cycle: `b` → `c` → `a` → `b`",
        ),
        (
            vec![source(), set("a"), sink("o")],
            vec![edge("in", "a"), edge("a", "a"), edge("a", "o")],
            "/nodes/1: steps form a cycle: `a` → `a`",
        ),
    ];
    for (nodes, edges, expected) in cases {
        let problems = compile(&nodes, &edges, &["o"])
            .err()
            .map_or_else(String::new, |p| p.to_string());
        assert!(
            problems.starts_with(expected),
            "{problems}\ninstead of\n{expected}"
        );
    }
    let handle = json!({"source_id": "in", "target_id": "o", "source_handle": "right-middle"});
    assert!(compile(&[source(), sink("o")], &[handle], &["o"]).is_ok());
    let sink_ids: Vec<String> = (0..65).map(|index| format!("s{index}")).collect();
    let sink_ids: Vec<&str> = sink_ids.iter().map(String::as_str).collect();
    let problems = compile(&[source()], &[], &sink_ids)
        .err()
        .unwrap()
        .to_string();
    assert_eq!(
        problems,
        "/nodes: the workflow has 65 sinks, but the maximum is 64"
    );
}

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn reports_each_step_error_with_its_pointer() {
    for (kind, config, expected) in [
        (
            "stateful",
            json!({}),
            "/nodes/1/type: step type `stateful` is not supported yet; available types are `source`, `sink`, `aggregate`, `approve`",
        ),
        (
            "filtre",
            json!({}),
            "/nodes/1/type: unknown step type `filtre` (did you mean `filter`?); available types are ",
        ),
        (
            "transformation",
            json!({}),
            "/nodes/1/config: `transType` is missing",
        ),
        (
            "transformation",
            json!({"transType": "wasm", "field": "email"}),
            "/nodes/1/config/transType: transformation `wasm` is not supported yet; available transformations are `aggregate`, `approval`, `data_conversion`",
        ),
        (
            "mapping",
            json!({}),
            "/nodes/1/config/fields: at least one field is required: `fields: {PATH: VALUE}`",
        ),
        (
            "mapping",
            json!({"fields": [1]}),
            "/nodes/1/config/fields: must be an object that maps paths to values",
        ),
        (
            "mapping",
            json!({"fields": {"a..b": 1}}),
            "/nodes/1/config/fields/a..b: `a..b` is not a valid path",
        ),
        (
            "mapping",
            json!({"column.": 1}),
            "/nodes/1/config/column.: `` is not a valid path",
        ),
        (
            "mapping",
            json!({"column.a": "upper(source.b)"}),
            "/nodes/1/config/column.a: function `upper` requires a `vrl` program",
        ),
        (
            "mapping",
            json!({"fields": {"a/b": "now()"}}),
            "/nodes/1/config/fields/a~1b: function `now` requires a `vrl` program",
        ),
        (
            "mapping",
            json!({"fields": {"a": 1, "a.b": 2}}),
            "/nodes/1/config/fields/a.b: `a.b` is also set by `a`",
        ),
        (
            "mapping",
            json!({"fields": {"a.b.c": 1, "/a.b": 2}}),
            "/nodes/1/config/fields/a.b.c: `a.b.c` is also set by `/a.b`",
        ),
        (
            "mapping",
            json!({"fields": {"a": 1}, "column.a": 2}),
            "/nodes/1/config/column.a: `a` is also set by `a`",
        ),
        (
            "mapping",
            json!({"feilds": {"a": 1}}),
            "/nodes/1/config/fields: at least one field is required: `fields: {PATH: VALUE}`\n/nodes/1/config/feilds: unknown key `feilds`. Did you mean `fields`?",
        ),
        (
            "mapping",
            json!({"fields": {"a": 1}, "onError": "later"}),
            "/nodes/1/config/onError: `later` is not one of `fail`, `continue`, `drop`",
        ),
        (
            "condition",
            json!({"field": "a", "operator": "exists", "on_error": "continue"}),
            "/nodes/1/config/on_error: a step with several branches cannot continue after an error",
        ),
        (
            "mapping",
            json!({"vrl": ".a = 1\n.b = nothing()"}),
            "/nodes/1/config/vrl: line 2, column 6: ",
        ),
        (
            "filter",
            json!({"vrl": ".a == 1", "field": "a"}),
            "/nodes/1/config/field: cannot be combined with `vrl`",
        ),
        (
            "switch",
            json!({"field": "a", "cases": [{"label": "x", "value": 1}, {"label": "x", "value": 2}]}),
            "/nodes/1/config/cases/1/label: the label `x` is reserved or already in use",
        ),
        (
            "mapping",
            json!({"fields": {"a": 1}, "statusField": "s"}),
            "/nodes/1/config/statusField: marking messages instead of failing them is not supported yet",
        ),
        (
            "filter",
            json!({"field": "a", "operator": "exists", "asField": true}),
            "/nodes/1/config/asField: marking messages instead of dropping them is not supported yet",
        ),
        (
            "filter",
            json!({"field": "a", "operator": "="}),
            "/nodes/1/config/value: `value` is missing; operator `=` requires one",
        ),
        (
            "sink",
            json!({"sequential": true}),
            "/nodes/1/config/sequential: writing to a sink in the middle of a graph is not supported yet",
        ),
        (
            "sink",
            json!({"colour": "red"}),
            "/nodes/1/config/colour: unknown key `colour`",
        ),
    ] {
        let nodes = [source(), node("n", kind, config.clone()), sink("o")];
        let problems = compile(&nodes, &[edge("in", "o")], &["o"])
            .err()
            .map_or_else(String::new, |p| p.to_string());
        assert!(
            problems.starts_with(expected),
            "{config}:\n{problems}\ninstead of\n{expected}"
        );
    }
    for config in [
        json!({"sequential": false, "label": "Out"}),
        json!({"description": "x"}),
    ] {
        let nodes = [
            source(),
            json!({"id": "o", "type": "sink", "ref_id": "o", "config": config}),
        ];
        assert!(compile(&nodes, &[edge("in", "o")], &["o"]).is_ok());
    }
    let original =
        json!({"transType": "filter_data", "field": "a", "operator": "exists", "onError": "fail"});
    assert_eq!(
        single_step_graph("transformation", original).steps()[1].kind,
        "filter"
    );
}
