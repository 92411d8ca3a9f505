//! Checks documents against the features that members at older compatibility levels support.

use std::{collections::HashMap, sync::LazyLock};

use hermod_api::platform::{ConnectorDirection, DocumentDiagnostic};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    CLUSTER_BUFFER, CONNECTORS, ClusterCompatibility, FILE_BUFFER_ALIAS, OIDC_EMAIL_RULES,
    OutdatedMember, RETENTION, SCHEMAS, STEPS,
};
use crate::platform::documents::catalog;

/// The compatibility promises of the level 1 release.
const LEVEL_1_PROMISES_JSON: &str =
    include_str!("../../../../../tests/released/8c10f7e/promises.json");

/// JSON pointer to a bundle's buffer type.
const BUFFER_TYPE: &str = "/workflow/buffer/type";

/// JSON pointer to a file buffer's failover mode.
const BUFFER_FAILOVER: &str = "/workflow/buffer/failover";

/// Condition keys that level 1 does not support.
const NEW_IN_CONDITIONS: &[&str] = &["decimal"];

/// Top-level source and sink keys that level 1 does not support.
const NEW_CONNECTOR_KEYS: &[&str] = &["on_table_event", "on_oversized", "decode", "encode"];

/// Workflow keys that configure its schema.
const SCHEMA_KEYS: &[&str] = &["schema", "schema_type", "schema_message", "schema_drift"];

/// Step types that level 3 does not support.
const NEW_STEP_TYPES: &[&str] = &[
    "aggregate",
    "approve",
    "collect",
    "convert",
    "count",
    "deduplicate",
    "drop_fields",
    "foreach",
    "join",
    "log",
    "lookup",
    "lua",
    "mask",
    "pivot",
    "rename",
    "router",
    "sample",
    "switch",
    "unpivot",
    "validate",
    "wait",
];

/// The same types, by their `transformation` names.
const NEW_TRANSFORMATIONS: &[&str] = &[
    "aggregate",
    "approval",
    "data_conversion",
    "deduplicate",
    "fanout",
    "foreach",
    "lookup",
    "lua",
    "mask",
    "sampling",
    "stateful",
    "wait",
];

/// Workflow keys that level 3 does not support.
const NEW_IN_WORKFLOWS: &[&str] = &[
    "tests",
    "tests_must_pass",
    "shard_key",
    "shard_key_meta",
    "lanes",
];

/// Top-level sink keys for rate limiting and parallelism, which level 3 does not support.
const NEW_SINK_KEYS: &[&str] = &["rate_limit", "lanes"];

/// The SQL sinks, and their configuration keys that level 6 does not support.
const SQL_SINKS: &[&str] = &["mysql", "postgres", "sqlite", "yugabyte"];
const NEW_IN_SQL_SINKS: &[&str] = &["on_schema_change", "on_unsupported_value", "merge_tables"];

/// The CDC sources, and their configuration keys that level 6 does not support.
const CDC_SOURCES: &[&str] = &["mysql_cdc", "postgres_cdc"];
const NEW_IN_CDC_SOURCES: &[&str] = &[
    "exclude_tables",
    "columns",
    "exclude_columns",
    "copy",
    "on_schema_change",
];

/// The configuration keys of the MongoDB connectors that level 6 does not support.
const NEW_IN_MONGODB: &[&str] = &[
    "auth_mechanism",
    "collections",
    "exclude_collections",
    "filter",
    "merge_tables",
    "read_preference",
];

#[derive(Deserialize)]
struct ReleasePromises {
    /// The keys of each connector and their allowed values, by direction and connector type.
    connectors: HashMap<String, HashMap<String, Vec<Value>>>,
}

static LEVEL_1_PROMISES: LazyLock<ReleasePromises> = LazyLock::new(|| {
    // A test verifies that the file parses.
    serde_json::from_str(LEVEL_1_PROMISES_JSON).unwrap_or(ReleasePromises {
        connectors: HashMap::new(),
    })
});

impl ClusterCompatibility {
    /// Returns the parts of a source or sink that an older member would reject.
    pub(crate) fn check_connection(
        &self,
        direction: ConnectorDirection,
        document: &Value,
    ) -> Vec<DocumentDiagnostic> {
        let mut problems = Vec::new();
        let member = self.member_below(STEPS);
        if let Some(member) = member.filter(|_| direction == ConnectorDirection::Sink) {
            let used = NEW_SINK_KEYS.iter();
            let used =
                used.filter(|name| document.get(**name).is_some_and(|value| !value.is_null()));
            problems.extend(used.map(|name| problem(&member, &format!("/{name}"), name)));
        }
        if let Some(member) = self.member_below(RETENTION)
            && document.get("tags").is_some_and(|tags| !tags.is_null())
        {
            problems.push(problem(&member, "/tags", "tags"));
        }
        if let Some(member) = self.member_below(CLUSTER_BUFFER) {
            for (side, name) in [("decode", "envelope"), ("encode", "include_schema")] {
                if document[side].get(name).is_some() {
                    problems.push(problem(&member, &format!("/{side}/{name}"), name));
                }
            }
        }
        if let Some(member) = self.member_below(CONNECTORS) {
            problems.extend(unsupported_at_level_1(&member, direction, document));
        } else if let Some(member) = self.member_below(CLUSTER_BUFFER) {
            problems.extend(config_unsupported_at_level_6(&member, direction, document));
        }
        problems
    }

    /// Returns the parts of a bundle that an older member would reject.
    pub(crate) fn check_bundle(&self, bundle: &Value) -> Vec<DocumentDiagnostic> {
        let mut found = Vec::new();
        if let Some(member) = self.member_below(SCHEMAS) {
            let workflow = bundle.get("workflow");
            let used = SCHEMA_KEYS.iter().filter(|name| {
                let value = workflow.and_then(|workflow| workflow.get(**name));
                value.is_some_and(|value| !value.is_null() && value != "")
            });
            found.extend(used.map(|name| problem(&member, &format!("/workflow/{name}"), name)));
        }
        if let Some((member, workflow)) = self.member_below(STEPS).zip(bundle.get("workflow")) {
            found.extend(unsupported_at_level_3(&member, workflow));
        }
        if let Some((member, workflow)) = self.member_below(RETENTION).zip(bundle.get("workflow")) {
            let used = ["keep", "notes"].into_iter();
            let used = used.filter(|name| workflow.get(name).is_some_and(|value| !value.is_null()));
            found.extend(used.map(|name| problem(&member, &format!("/workflow/{name}"), name)));
        }
        if let Some(member) = self.member_below(CLUSTER_BUFFER) {
            found.extend(workflow_unsupported_at_level_6(
                &member,
                &bundle["workflow"],
            ));
        }
        let buffer = bundle.pointer(BUFFER_TYPE).and_then(Value::as_str);
        for (name, level) in [
            ("file_buffer", FILE_BUFFER_ALIAS),
            ("cluster", CLUSTER_BUFFER),
        ] {
            let used = buffer.filter(|kind| kind.trim().eq_ignore_ascii_case(name));
            if let Some((member, used)) = self.member_below(level).zip(used) {
                found.push(problem(&member, BUFFER_TYPE, used));
            }
        }
        if let Some(member) = self.member_below(CLUSTER_BUFFER)
            && bundle.pointer(BUFFER_FAILOVER).is_some()
        {
            found.push(problem(&member, BUFFER_FAILOVER, "failover"));
        }
        for (side, direction) in [
            ("sources", ConnectorDirection::Source),
            ("sinks", ConnectorDirection::Sink),
        ] {
            let parts = bundle.get(side).and_then(Value::as_array);
            for (index, part) in parts.into_iter().flatten().enumerate() {
                let problems = self.check_connection(direction, part).into_iter();
                found.extend(problems.map(|problem| DocumentDiagnostic {
                    pointer: format!("/{side}/{index}{}", problem.pointer),
                    ..problem
                }));
            }
        }
        let member = self.member_below(CONNECTORS);
        if let Some((member, nodes)) = member.zip(bundle.pointer("/workflow/nodes")) {
            check_conditions(&member, "/workflow/nodes", nodes, &mut found);
        }
        found
    }
}

impl ClusterCompatibility {
    /// Returns an error message if a member does not support schemas.
    pub(crate) fn check_schemas(&self) -> Option<String> {
        let member = self.member_below(SCHEMAS)?;
        Some(problem(&member, "", "schemas").message)
    }

    /// Returns an error message if a member would reject a setting's value.
    pub(crate) fn check_setting(&self, name: &str, value: &Value) -> Option<String> {
        if name == hermod_alerts::RULES_SETTING {
            let member = self.member_below(CLUSTER_BUFFER)?;
            let mut rules = [
                "buffer_unavailable",
                "buffer_under_replicated",
                "orphaned_backlog",
                "table_diverged",
            ]
            .into_iter();
            let rule = rules.find(|rule| value.get(rule).is_some())?;
            return Some(problem(&member, "", rule).message);
        }
        let member = self
            .member_below(OIDC_EMAIL_RULES)
            .filter(|_| name == "oidc")?;
        let mut keys = ["allowed_domains", "ignore_unverified_email"].into_iter();
        let key = keys.find(|key| value.get(key).is_some())?;
        Some(problem(&member, "", key).message)
    }
}

/// Returns the parts of a source or sink that level 1 does not support.
fn unsupported_at_level_1(
    member: &OutdatedMember,
    direction: ConnectorDirection,
    document: &Value,
) -> Vec<DocumentDiagnostic> {
    let kind = document.get("type").and_then(Value::as_str);
    let kind = kind.unwrap_or_default();
    let side = match direction {
        ConnectorDirection::Source => "source",
        ConnectorDirection::Sink => "sink",
    };
    // Types unknown to every version are reported by regular validation.
    let Some(schema) = catalog::schema(direction, kind) else {
        return Vec::new();
    };
    let Some(supported) = LEVEL_1_PROMISES.connectors.get(&format!("{side} {kind}")) else {
        return vec![problem(member, "/type", kind)];
    };
    let top_level = NEW_CONNECTOR_KEYS.iter();
    let top_level =
        top_level.filter(|name| document.get(**name).is_some_and(|value| !value.is_null()));
    let top_level = top_level.map(|name| problem(member, &format!("/{name}"), name));
    let properties = schema.get("properties").and_then(Value::as_object);
    let config = document.get("config").and_then(Value::as_object);
    let members = config.into_iter().flatten();
    let members = members.filter(|(name, value)| {
        !value.is_null() && properties.is_some_and(|keys| keys.contains_key(*name))
    });
    let problems = members.filter_map(|(name, value)| {
        let pointer = format!("/config/{name}");
        match supported.get(name) {
            None => Some(problem(member, &pointer, name)),
            Some(values) if values.is_empty() || values.contains(value) => None,
            Some(_) => Some(problem(member, &pointer, value.as_str().unwrap_or(name))),
        }
    });
    let is_postgres = (direction, kind) == (ConnectorDirection::Sink, "postgres");
    let dynamic = is_postgres.then(|| dynamic_table_problem(member, document));
    top_level.chain(problems).chain(dynamic.flatten()).collect()
}

/// Returns the parts of a workflow that level 3 does not support.
fn unsupported_at_level_3(member: &OutdatedMember, workflow: &Value) -> Vec<DocumentDiagnostic> {
    let mut problems = Vec::new();
    let mut add =
        |pointer: String, feature: &str| problems.push(problem(member, &pointer, feature));
    for name in NEW_IN_WORKFLOWS {
        let value = workflow.get(*name).unwrap_or(&Value::Null);
        let is_unset = [json!(null), json!(false), json!([])].contains(value);
        if !is_unset {
            add(format!("/workflow/{name}"), name);
        }
    }
    let nodes = workflow.get("nodes").and_then(Value::as_array);
    for (index, node) in nodes.into_iter().flatten().enumerate() {
        let pointer = format!("/workflow/nodes/{index}");
        let text = |path: &str| node.pointer(path).and_then(Value::as_str);
        let kind = text("/type").unwrap_or_default();
        if NEW_STEP_TYPES.contains(&kind) {
            add(format!("{pointer}/type"), kind);
            continue;
        }
        let transformation = text("/config/transType").filter(|_| kind == "transformation");
        if let Some(name) = transformation.filter(|name| NEW_TRANSFORMATIONS.contains(name)) {
            add(format!("{pointer}/config/transType"), name);
        }
        if node.pointer("/config/vrl").is_some() {
            add(format!("{pointer}/config/vrl"), "vrl");
        }
        for name in ["on_error", "onError"] {
            let path = format!("/config/{name}");
            if text(&path).is_some_and(|value| value != "fail") {
                add(format!("{pointer}{path}"), name);
            }
        }
    }
    let edges = workflow.get("edges").and_then(Value::as_array);
    for (index, edge) in edges.into_iter().flatten().enumerate() {
        for path in ["/label", "/config/label"] {
            if edge.pointer(path).and_then(Value::as_str) == Some("error") {
                add(format!("/workflow/edges/{index}{path}"), "error");
            }
        }
    }
    problems
}

/// Returns the parts of a workflow, other than its buffer, that level 6 does not support.
fn workflow_unsupported_at_level_6(
    member: &OutdatedMember,
    workflow: &Value,
) -> Vec<DocumentDiagnostic> {
    let keys = ["idempotency", "verify"].into_iter();
    let keys = keys.filter(|name| !workflow[*name].is_null());
    let keys = keys.map(|name| problem(member, &format!("/workflow/{name}"), name));
    let steps = workflow["nodes"]
        .as_array()
        .into_iter()
        .flatten()
        .enumerate();
    let steps = steps
        .filter(|(_, step)| step["type"] == "outbox")
        .map(|(index, _)| problem(member, &format!("/workflow/nodes/{index}/type"), "outbox"));
    keys.chain(steps).collect()
}

/// Returns the parts of a source's or sink's `config` that level 6 does not support.
fn config_unsupported_at_level_6(
    member: &OutdatedMember,
    direction: ConnectorDirection,
    document: &Value,
) -> Vec<DocumentDiagnostic> {
    let kind = document["type"].as_str().unwrap_or_default();
    let config = &document["config"];
    let new_keys = match direction {
        ConnectorDirection::Source if CDC_SOURCES.contains(&kind) => NEW_IN_CDC_SOURCES,
        ConnectorDirection::Sink if SQL_SINKS.contains(&kind) => NEW_IN_SQL_SINKS,
        _ if kind == "mongodb" => NEW_IN_MONGODB,
        _ => return Vec::new(),
    };
    let used = new_keys.iter().filter(|name| !config[**name].is_null());
    let mut problems: Vec<_> = used
        .map(|name| problem(member, &format!("/config/{name}"), name))
        .collect();
    let is_mongodb_source = (direction, kind) == (ConnectorDirection::Source, "mongodb");
    if is_mongodb_source && problems.is_empty() && config["collection"].is_null() {
        problems.push(problem(member, "/config/database", "database"));
    }
    if (kind == "mysql_cdc" || is_mongodb_source) && config["snapshot"] == "when_needed" {
        problems.push(problem(member, "/config/snapshot", "when_needed"));
    }
    let tables = config["tables"].as_array().into_iter().flatten();
    for (index, table) in tables.enumerate() {
        if let Some(pattern) = table.as_str().filter(|table| is_name_pattern(table)) {
            problems.push(problem(member, &format!("/config/tables/{index}"), pattern));
        }
    }
    problems
}

/// Returns whether an entry of `tables` has a `*` that level 6 would read as part of a name. It
/// knows `*` only in place of the whole table name.
fn is_name_pattern(table: &str) -> bool {
    let names = table.strip_suffix(".*").unwrap_or(table);
    let mut unquoted = names.split(['"', '`']).step_by(2);
    table != "*" && unquoted.any(|text| text.contains('*'))
}

/// Detects per-message table routing. Level 1 requires a fixed name, and would treat placeholders
/// as part of it.
fn dynamic_table_problem(member: &OutdatedMember, document: &Value) -> Option<DocumentDiagnostic> {
    let table = document.pointer("/config/table").and_then(Value::as_str);
    let is_dynamic = table.is_none_or(|table| table.contains('{'));
    is_dynamic.then(|| problem(member, "/config/table", "{table}"))
}

/// Finds unsupported condition keys anywhere in the steps.
fn check_conditions(
    member: &OutdatedMember,
    pointer: &str,
    value: &Value,
    problems: &mut Vec<DocumentDiagnostic>,
) {
    match value {
        Value::Object(members) => {
            let is_condition = members.contains_key("operator") && members.contains_key("field");
            for (name, value) in members {
                let pointer = format!("{pointer}/{name}");
                if is_condition && NEW_IN_CONDITIONS.contains(&&**name) {
                    problems.push(problem(member, &pointer, name));
                }
                check_conditions(member, &pointer, value, problems);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                check_conditions(member, &format!("{pointer}/{index}"), item, problems);
            }
        }
        _ => {}
    }
}

fn problem(member: &OutdatedMember, pointer: &str, feature: &str) -> DocumentDiagnostic {
    let name = &member.name;
    let message = match &member.version {
        Some(version) => {
            format!(
                "member `{name}` (version {version}) does not support `{feature}`; upgrade it first"
            )
        }
        None => format!(
            "member `{name}` has not reported whether it supports `{feature}`; start it, \
             upgrade it, or remove it from the cluster"
        ),
    };
    DocumentDiagnostic {
        pointer: pointer.to_owned(),
        message,
        warning: false,
    }
}

#[cfg(test)]
mod tests {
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
    fn rejects_unsupported_keys_and_names_the_member() {
        assert!(!LEVEL_1_PROMISES.connectors.is_empty());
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
}
