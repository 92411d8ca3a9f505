//! Format settings that sit next to a connector's `config`.

use super::*;

#[test]
fn formats_are_stored_in_graph_steps() {
    let mut bundle = bundle("fake");
    bundle["sources"][0]["decode"] = json!({"format": "csv", "has_header": "false"});
    bundle["sinks"][0]["encode"] = json!({"format": "json_lines"});
    let graph = check(&bundle, &CATALOG).ok().unwrap().plan.graph;
    let configs: Vec<_> = graph.nodes.iter().map(|node| &node.config).collect();
    let source = json!({"decode": {"format": "csv", "has_header": "false"}});
    let sink = json!({"encode": {"format": "json_lines"}});
    assert_eq!(
        configs,
        [source.as_object().unwrap(), sink.as_object().unwrap()]
    );
    let text = serde_json::to_vec(&graph).unwrap();
    assert_eq!(GraphDocument::from_stored(&text).unwrap(), graph);
}

#[test]
fn reports_all_format_errors_with_pointers() {
    let mut bundle = bundle("fake");
    bundle["sources"][0]["decode"] =
        json!({"format": "csv", "delimeter": ";", "header_line": 0, "encoding": 7});
    bundle["sinks"][0]["encode"] = json!({"format": "xml"});
    bundle["workflow"]["nodes"][0]["config"] = json!({"decode": {"format": "csv"}});
    bundle["workflow"]["nodes"][1]["config"] = json!({"encode": {"format": "csv"}});
    let errors = problems(&bundle);
    let mut pointers: Vec<_> = errors.iter().map(|problem| &*problem.pointer).collect();
    pointers.sort_unstable();
    assert_eq!(
        pointers,
        [
            "/sinks/0/encode/format",
            "/sources/0/decode/delimeter",
            "/sources/0/decode/encoding",
            "/sources/0/decode/header_line",
            "/workflow/nodes/0/config/decode",
            "/workflow/nodes/1/config/encode",
        ],
        "{errors}"
    );
    bundle["workflow"]["nodes"][0]["config"] = json!({});
    bundle["workflow"]["nodes"][1]["config"] = json!({});
    bundle["sources"][0]["decode"] = json!("csv");
    bundle["sinks"][0]["encode"] = json!({"columns": ["a"]});
    let errors = problems(&bundle).to_string();
    let expected = "/sources/0/decode: must be an object of the form `{format: …}`\n\
                    /sinks/0/encode: `format` is missing; expected one of `avro`, `cloudevents`, `csv`, `debezium`, `json`, `json_lines`, `messagepack`, `protobuf`, `registry`, `syslog`, `text`";
    assert_eq!(errors, expected);
}

#[test]
fn plan_includes_on_oversized_and_on_table_event() {
    let mut bundle = bundle("fake");
    let plan = |bundle: &Value| ExecutionPlan::from(check(bundle, &CATALOG).ok().unwrap().plan);
    let defaults = plan(&bundle);
    let sink = defaults.sinks[0].id.clone();
    assert!(
        !defaults.options.stops_at_oversized && !defaults.options_of(&sink).ignores_table_events
    );
    bundle["sources"][0]["on_oversized"] = "Stop".into();
    bundle["sinks"][0]["on_table_event"] = "ignore".into();
    let configured = plan(&bundle);
    assert!(
        configured.options.stops_at_oversized && configured.options_of(&sink).ignores_table_events
    );
    bundle["sources"][0]["on_oversized"] = "skip".into();
    let problems = check(&bundle, &CATALOG).err().unwrap();
    assert_eq!(
        problems.to_string(),
        "/sources/0/on_oversized: `skip` is not one of `dead_letter`, `stop`"
    );
}
