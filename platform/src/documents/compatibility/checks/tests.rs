use serde_json::json;

use super::*;

fn with_old_member() -> ClusterCompatibility {
    with_member_at_level(1)
}

fn with_member_at_level(level: u32) -> ClusterCompatibility {
    let compatibility = ClusterCompatibility::default();
    compatibility.update(vec![OutdatedMember {
        name: "n2".to_owned(),
        level,
        version: Some("0.1.0".to_owned()),
    }]);
    compatibility
}

fn pointers(problems: &[DocumentDiagnostic]) -> Vec<&str> {
    problems.iter().map(|problem| &*problem.pointer).collect()
}

#[test]
fn window_time_zone_requires_level_8() {
    let step = |kind| json!({"type": kind, "config": {"time_zone": "Europe/Berlin"}});
    let bundle = json!({"workflow": {"nodes": [step("convert"), step("aggregate")]}});
    assert_eq!(
        pointers(&with_member_at_level(7).check_bundle(&bundle)),
        ["/workflow/nodes/1/config/time_zone"]
    );
    assert!(with_member_at_level(8).check_bundle(&bundle).is_empty());
}

#[test]
fn steps_with_different_results_require_level_8() {
    let bundle = json!({"workflow": {"nodes": [
        {"type": "mapping", "config": {"vrl": ". = unnest!(.items)"}},
        {"type": "aggregate", "config": {"offset": "4d"}},
        {"type": "convert", "config": {"format": "excel"}},
        {"type": "mapping", "config": {"vrl": ".unnested = true"}},
    ]}});
    assert_eq!(with_member_at_level(7).check_bundle(&bundle).len(), 3);
    assert!(with_member_at_level(8).check_bundle(&bundle).is_empty());
}

#[test]
fn rejects_unsupported_keys_and_names_the_member() {
    let bundle = json!({
        "workflow": {"nodes": [
            {"id": "big", "type": "filter", "config": {"conditions": [
                {"field": "total", "operator": ">", "value": 7, "decimal": "comma"},
            ]}},
            {"id": "map", "type": "mapping", "config": {"decimal": "a field of somebody"}},
        ]},
        "sources": [{"type": "file", "config": {"local_path": "/a", "format": "csv", "encoding": "utf-8"}}],
        "sinks": [{"type": "file", "config": {"filename": "/b", "guard_formulas": true, "rotate_keep": null}}],
    });
    let problems = with_old_member().check_bundle(&bundle);
    assert_eq!(
        pointers(&problems),
        [
            "/sources/0/config/encoding",
            "/sinks/0/config/guard_formulas",
            "/workflow/nodes/0/config/conditions/0/decimal",
        ]
    );
    assert_eq!(
        problems[0].message,
        "member `n2` (version 0.1.0) does not support `encoding`; upgrade it first"
    );
    let compatibility = ClusterCompatibility::default();
    compatibility.update(Vec::new());
    assert_eq!(pointers(&compatibility.check_bundle(&bundle)), [""; 0]);
}

#[test]
fn programs_and_new_steps_require_all_members_upgraded() {
    let bundle = json!({
        "workflow": {
            "tests": [{"name": "one"}],
            "tests_must_pass": false,
            "shard_key": "key",
            "nodes": [
                {"id": "a", "type": "filter", "config": {"vrl": ".total > 7"}},
                {"id": "b", "type": "mask", "config": {"on_error": "drop"}},
                {"id": "c", "type": "transformation", "config": {"transType": "sampling"}},
                {"id": "d", "type": "mapping", "config": {"on_error": "drop"}},
                {"id": "e", "type": "mapping", "config": {"onError": "fail"}},
            ],
            "edges": [{"from": "a", "to": "b", "label": "error"}, {"from": "b", "to": "c"}],
        },
        "sinks": [{"type": "file", "config": {"filename": "/b"}, "rate_limit": 10, "lanes": 1}],
    });
    let expected = [
        "/workflow/tests",
        "/workflow/shard_key",
        "/workflow/nodes/0/config/vrl",
        "/workflow/nodes/1/type",
        "/workflow/nodes/2/config/transType",
        "/workflow/nodes/3/config/on_error",
        "/workflow/edges/0/label",
        "/sinks/0/rate_limit",
        "/sinks/0/lanes",
    ];
    for level in [1, 3] {
        assert_eq!(
            pointers(&with_member_at_level(level).check_bundle(&bundle)),
            expected
        );
    }
    assert_eq!(
        pointers(&with_member_at_level(4).check_bundle(&bundle)),
        [""; 0]
    );
}

#[test]
fn table_copy_settings_require_level_7() {
    let tables = ["shop.*", "*", "shop.order_*", "*.orders", "shop.\"a*\""];
    let bundle = json!({
        "workflow": {"verify": {"schedule": "0 3 * * *"}, "nodes": [{"type": "outbox"}]},
        "sources": [
            {"type": "postgres_cdc", "config": {"tables": tables, "copy": ["indexes"]}},
            {"type": "mysql_cdc", "config": {"exclude_tables": ["a"], "snapshot": "when_needed"}},
            {"type": "kafka", "decode": {"envelope": "debezium"}},
        ],
        "sinks": [{"type": "sqlite", "config": {"merge_tables": true}}],
    });
    assert_eq!(
        pointers(&with_member_at_level(6).check_bundle(&bundle)),
        [
            "/workflow/verify",
            "/workflow/nodes/0/type",
            "/sources/0/config/copy",
            "/sources/0/config/tables/2",
            "/sources/0/config/tables/3",
            "/sources/1/config/exclude_tables",
            "/sources/1/config/snapshot",
            "/sources/2/decode/envelope",
            "/sinks/0/config/merge_tables",
        ]
    );
    assert_eq!(
        pointers(&with_member_at_level(7).check_bundle(&bundle)),
        [""; 0]
    );
}

#[test]
fn rejects_dynamic_table_name_at_level_1() {
    let compatibility = with_old_member();
    for (config, expected) in [
        (json!({"table": "orders"}), &[][..]),
        (json!({"table": "copy.{table}"}), &["/config/table"]),
        (json!({"host": "db"}), &["/config/table"]),
    ] {
        let document = json!({"type": "postgres", "config": config});
        let problems = compatibility.check_connection(ConnectorDirection::Sink, &document);
        assert_eq!(pointers(&problems), expected);
    }
}

#[test]
fn accepts_documents_of_first_release() {
    let compatibility = with_old_member();
    for (direction, kind, config) in [
        (
            ConnectorDirection::Source,
            "webhook",
            json!({"path": "orders"}),
        ),
        (
            ConnectorDirection::Source,
            "file",
            json!({"local_path": "/a", "format": "ndjson"}),
        ),
        (
            ConnectorDirection::Sink,
            "http",
            json!({"url": "http://a/", "method": "PUT"}),
        ),
    ] {
        let document = json!({"type": kind, "config": config});
        assert_eq!(
            pointers(&compatibility.check_connection(direction, &document)),
            [""; 0]
        );
    }
}

#[test]
fn managed_service_settings_require_level_8() {
    let bundle = json!({
        "sources": [
            {"type": "kafka", "config": {"topic_pattern": "a.*"}, "decode": {"format": "registry", "keys": true}},
            {"type": "webhook", "config": {"path": "a", "provider": "github"}},
            {"type": "redis", "config": {"stream": "a", "sentinel_master": "main"}},
            {"type": "mongodb", "config": {"database": "shop"}},
        ],
        "sinks": [
            {"type": "kafka", "config": {"topic": "cdc.{table}"}},
            {"type": "kafka", "config": {"topic": "cdc", "compression": "zstd"}},
            {"type": "http", "config": {"url": "http://a/", "identity": {"type": "aws"}}},
        ],
    });
    assert_eq!(
        pointers(&with_member_at_level(5).check_bundle(&bundle)),
        [
            "/sources/0/decode/keys",
            "/sources/0/config/topic_pattern",
            "/sources/1/config/provider",
            "/sources/2/config/sentinel_master",
            "/sources/3/config/database",
            "/sinks/0/config/topic",
            "/sinks/2/config/identity",
        ]
    );
    assert_eq!(
        pointers(&with_member_at_level(7).check_bundle(&bundle)),
        [
            "/sources/0/decode/keys",
            "/sources/0/config/topic_pattern",
            "/sources/1/config/provider",
            "/sources/2/config/sentinel_master",
            "/sinks/0/config/topic",
            "/sinks/2/config/identity"
        ]
    );
    assert_eq!(
        pointers(&with_member_at_level(8).check_bundle(&bundle)),
        [""; 0]
    );
}

#[test]
fn edition_and_its_keys_require_level_9() {
    let source =
        json!({"type": "webhook", "config": {"path": "in", "authentication": "signature"}});
    let bundle = json!({"workflow": {"edition": 2}, "sources": [source]});
    assert_eq!(
        pointers(&with_member_at_level(8).check_bundle(&bundle)),
        ["/workflow/edition", "/sources/0/config/authentication"]
    );
    assert!(with_member_at_level(9).check_bundle(&bundle).is_empty());
}
