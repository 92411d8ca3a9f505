use hermod_sdk::internal::Release;

use super::*;
use crate::documents::catalog;

fn with_member(release: Release) -> ClusterCompatibility {
    with_member_at(release.level())
}

fn with_member_at(level: u32) -> ClusterCompatibility {
    let compatibility = ClusterCompatibility::default();
    compatibility.update(vec![OutdatedMember {
        name: "n2".to_owned(),
        level,
        version: Some("0.1.0".to_owned()),
    }]);
    compatibility
}

/// Asserts that the release before `since` lacks exactly these parts, and that `since` has all.
#[track_caller]
fn assert_added_in(since: Release, bundle: &Value, expected: &[&str]) {
    let problems = with_member(since).check_bundle(bundle);
    assert!(problems.is_empty(), "{problems:#?}");

    let problems = with_member_at(since.level() - 1).check_bundle(bundle);
    let pointers: Vec<_> = problems.iter().map(|problem| &*problem.pointer).collect();
    assert_eq!(pointers, expected);
}

#[test]
fn edition_3_needs_0_6() {
    for edition in [json!(3), json!("3")] {
        let bundle = json!({"workflow": {"edition": edition}});
        assert_added_in(Release::V0_6, &bundle, &["/workflow/edition"]);
    }

    let editions = [Release::V0_3, Release::V0_4, Release::V0_5, Release::V0_6]
        .map(|release| with_member(release).common_edition().number());
    assert_eq!(editions, [1, 2, 2, 3]);
}

#[test]
fn a_stored_document_requires_the_level_of_its_newest_part() {
    let level = |kind, document: Value| required_level(kind, document.as_object().unwrap());
    let queue = json!({"type": "queue", "config": {"name": "jobs"}});

    assert_eq!(level(ObjectKind::Workflow, json!({"id": "w"})), FIRST);
    assert_eq!(
        level(ObjectKind::Workflow, json!({"edition": 3})),
        Release::V0_6.level()
    );
    assert_eq!(level(ObjectKind::Sink, queue), Release::V0_5.level());
}

#[test]
fn keys_values_and_syntax_of_0_5() {
    let bundle = json!({
        "workflow": {"edition": 2, "max_tables": 20_000},
        "sources": [
            {"type": "file", "config": {"quote": "backslash", "create_empty": true, "max_files": null}},
            {"type": "file", "config": {"pattern": "**/*.csv", "quote": "single"}},
            {"type": "kafka", "decode": {"format": "csv", "quote": "backslash"}},
        ],
        "sinks": [
            {"type": "sqlite", "config": {"table": "{table:lower}", "on_unsupported_value": "drop_nul"}},
            {"type": "clickhouse", "config": {"table": "a.{table:lower}", "on_unsupported_value": "coerce"}},
            {"type": "postgres", "config": {"table": "{table}", "jobs": "4"}},
            {"type": "queue", "config": {"name": "jobs"}},
        ],
    });
    let expected = [
        "/workflow/max_tables",
        "/sources/0/config/quote",
        "/sources/0/config/create_empty",
        "/sources/0/config/max_files",
        "/sources/1/config/pattern",
        "/sources/2/decode/quote",
        "/sinks/0/config/table",
        "/sinks/0/config/on_unsupported_value",
        "/sinks/1/config/table",
        "/sinks/2/config/jobs",
        "/sinks/3/type",
    ];
    assert_added_in(Release::V0_5, &bundle, &expected);
}

#[test]
fn keys_values_and_syntax_of_0_4() {
    let bundle = json!({
        "workflow": {"edition": 2, "nodes": [
            {"id": "a", "type": "lookup", "config": {"keys": ["id"], "path": "/{1}", "method": "POST"}},
            {"id": "b", "type": "lookup", "config": {"keys": ["id"], "path": "/{payload.id}"}},
            {"id": "c", "type": "lookup", "config": {"path": "/all"}},
        ]},
        "sources": [{"type": "webhook", "config": {"path": "in", "authentication": "signature"}}],
        "sinks": [
            {"type": "http", "config": {"url": "${env:URL}", "headers": {"x-key": "{key}"}}},
            {"type": "http", "config": {"url": "http://a/{other}"}, "dead_letter_after": "1h"},
        ],
    });
    let expected = [
        "/workflow/edition",
        "/workflow/nodes/0/config/method",
        "/workflow/nodes/1/config/path",
        "/workflow/nodes/2/config/keys",
        "/sources/0/config/authentication",
        "/sinks/0/config/url",
        "/sinks/0/config/headers/x-key",
        "/sinks/1/dead_letter_after",
    ];
    assert_added_in(Release::V0_4, &bundle, &expected);
}

#[test]
fn keys_values_and_syntax_of_0_3() {
    let bundle = json!({
        "workflow": {"nodes": [
            {"type": "mapping", "config": {"vrl": ". = unnest!(.items)"}},
            {"type": "filter", "config": {"vrl": "if true { log(.) }; true"}},
            {"type": "mapping", "config": {"vrl": ".unnested = parse_syslog!(.log)"}},
            {"type": "aggregate", "config": {"offset": "4d", "time_zone": "Europe/Berlin"}},
            {"type": "convert", "config": {"format": "excel", "time_zone": "Europe/Berlin"}},
        ]},
        "sources": [
            {"type": "kafka", "config": {"topic_pattern": "a.*"}, "decode": {"format": "registry", "keys": true}},
            {"type": "kafka", "decode": {"format": "avro"}, "connection": "main"},
            {"type": "kafka", "config": {"topics": ["a"]}, "decode": {"format": "avro", "schema": ["int"]}},
            {"type": "kafka", "config": {"topics": ["a"]}, "decode": {"format": "avro", "schema": "\"int\""}},
        ],
        "sinks": [
            {"type": "kafka", "config": {"topic": "cdc.{table}"}},
            {"type": "kafka", "config": {"topic": "cdc", "compression": "zstd"}},
        ],
    });
    let expected = [
        "/workflow/nodes/0/config/vrl",
        "/workflow/nodes/1/config/vrl",
        "/workflow/nodes/3/config/offset",
        "/workflow/nodes/3/config/time_zone",
        "/workflow/nodes/4/config/format",
        "/sources/0/config/topic_pattern",
        "/sources/0/config/topics",
        "/sources/0/decode/keys",
        "/sources/1/decode/schema",
        "/sources/1/connection",
        "/sources/2/decode/schema",
        "/sinks/0/config/topic",
    ];
    assert_added_in(Release::V0_3, &bundle, &expected);
}

#[test]
fn keys_values_and_syntax_of_the_second_0_2() {
    let tables = ["shop.*", "*", "shop.order_*", "*.orders", "shop.\"a*\""];
    let bundle = json!({
        "workflow": {"verify": {"schedule": "0 3 * * *"}, "buffer": {"type": "Cluster"}, "nodes": [{"type": "outbox"}]},
        "sources": [
            {"type": "postgres_cdc", "config": {"tables": tables, "copy": ["indexes"]}},
            {"type": "mysql_cdc", "config": {"tables": "a.b, a.c*", "snapshot": "when_needed"}},
            {"type": "mongodb", "config": {"database": "shop"}},
        ],
    });
    let expected = [
        "/workflow/verify",
        "/workflow/buffer/type",
        "/workflow/nodes/0/type",
        "/sources/0/config/tables/2",
        "/sources/0/config/tables/3",
        "/sources/0/config/copy",
        "/sources/1/config/tables",
        "/sources/1/config/snapshot",
        "/sources/2/config/collection",
    ];
    assert_added_in(Release::V0_2Second, &bundle, &expected);
}

#[test]
fn keys_values_and_syntax_of_the_first_0_2() {
    let condition = json!({"field": "total", "operator": ">", "value": 7, "decimal": "comma"});
    let bundle = json!({
        "workflow": {
            "shard_key": "key",
            "nodes": [
                {"type": "filter", "config": {"conditions": [condition]}},
                {"type": "mapping", "config": {"fields": {"decimal": 1}, "on_error": "drop"}},
                {"type": "transformation", "config": {"transType": "sampling"}},
                {"type": "mapping", "config": {"vrl": ".a = 1", "onError": "fail"}},
            ],
            "edges": [{"label": "error"}, {"label": "true"}],
        },
        "sinks": [
            {"type": "postgres", "config": {"table": "copy.{table}"}, "rate_limit": 10},
            {"type": "postgres", "config": {"host": "db"}},
            {"type": "postgres", "config": {"table": "orders"}},
        ],
    });
    let expected = [
        "/workflow/shard_key",
        "/workflow/nodes/0/config/conditions/0/decimal",
        "/workflow/nodes/1/config/on_error",
        "/workflow/nodes/2/type",
        "/workflow/nodes/3/config/vrl",
        "/workflow/edges/0/label",
        "/sinks/0/config/table",
        "/sinks/0/rate_limit",
        "/sinks/1/config/table",
    ];
    assert_added_in(Release::V0_2, &bundle, &expected);
}

#[test]
fn refusal_names_the_member_and_the_feature() {
    let sink = json!({"type": "sqlite", "config": {"table": "{table:lower}", "on_unsupported_value": "drop_nul"}});
    let problems = with_member(Release::V0_4).check_connection(ConnectorDirection::Sink, &sink);
    let messages: Vec<_> = problems.iter().map(|problem| &*problem.message).collect();
    assert_eq!(
        messages,
        [
            "member `n2` (version 0.1.0) does not support `{table:lower}`. Upgrade it first",
            "member `n2` (version 0.1.0) does not support `on_unsupported_value: drop_nul`. Upgrade it first",
        ]
    );
}

#[test]
fn the_last_release_supports_the_example_of_every_connector() {
    let compatibility = with_member(Release::V0_5);
    for connector in catalog::connectors() {
        let document = json!({"type": connector.kind, "config": connector.example});
        let problems = compatibility.check_connection(connector.direction, &document);
        assert!(problems.is_empty(), "{}: {problems:#?}", connector.kind);
    }
}

#[test]
fn an_alert_rule_needs_the_release_that_added_it() {
    let rules = json!({"lag": {}, "audit_log": {}});
    let check = |release| with_member(release).check_setting(hermod_alerts::RULES_SETTING, &rules);
    assert!(check(Release::V0_4).unwrap().contains("`audit_log`"));
    assert_eq!(check(Release::V0_5), None);
}
