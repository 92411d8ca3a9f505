//! What members of an earlier level know of documents, as their release promised it.

use std::{collections::HashMap, sync::LazyLock};

use hermod_api::platform::{Direction, ProblemAt};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    Behind, CONNECTORS, FILE_BUFFER_ALIAS, KEEPS, NODES, OIDC_EMAIL_RULES, Reads, SCHEMAS,
};
use crate::platform::catalog;

/// The promises of the release with level 1.
const FIRST: &str = include_str!("../../../../tests/released/8c10f7e/promises.json");

/// Where a bundle names the type of its buffer.
const BUFFER_TYPE: &str = "/workflow/buffer/type";

/// Keys of conditions that level 1 does not know.
const NEW_IN_CONDITIONS: &[&str] = &["decimal"];

/// Keys beside the `config` of sources and sinks that level 1 does not know.
const NEW_BESIDE_CONFIG: &[&str] = &["on_table_event", "on_oversized", "decode", "encode"];

/// What a workflow says of its schema.
const OF_SCHEMAS: &[&str] = &["schema", "schema_type", "schema_message", "schema_drift"];

/// Types of nodes that level 3 does not know.
const NEW_NODES: &[&str] = &[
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

/// The same, as a `transformation` names them.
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

/// Keys of a workflow that level 3 does not know.
const NEW_IN_WORKFLOWS: &[&str] = &[
    "tests",
    "tests_must_pass",
    "shard_key",
    "shard_key_meta",
    "lanes",
];

/// What a sink says of its pace and its writers, beside its `config`; level 3 does not know it.
const NEW_BESIDE_SINKS: &[&str] = &["rate_limit", "lanes"];

#[derive(Deserialize)]
struct Promises {
    /// By side and kind: the keys of each connector, with the words that it takes.
    connectors: HashMap<String, HashMap<String, Vec<Value>>>,
}

static KNOWN: LazyLock<Promises> = LazyLock::new(|| {
    // A test reads it.
    serde_json::from_str(FIRST).unwrap_or(Promises {
        connectors: HashMap::new(),
    })
});

impl Reads {
    /// Says what of a source or sink a member of an earlier version would refuse.
    pub(in crate::platform) fn refuse_connection(
        &self,
        direction: Direction,
        document: &Value,
    ) -> Vec<ProblemAt> {
        let mut found = Vec::new();
        let least = self.short_of(NODES);
        if let Some(least) = least.filter(|_| direction == Direction::Sink) {
            let said = NEW_BESIDE_SINKS.iter();
            let said =
                said.filter(|name| document.get(**name).is_some_and(|value| !value.is_null()));
            found.extend(said.map(|name| problem(&least, &format!("/{name}"), name)));
        }
        if let Some(least) = self.short_of(KEEPS)
            && document.get("tags").is_some_and(|tags| !tags.is_null())
        {
            found.push(problem(&least, "/tags", "tags"));
        }
        if let Some(least) = self.short_of(CONNECTORS) {
            found.extend(beyond_first(&least, direction, document));
        }
        found
    }

    /// The same for a whole bundle.
    pub(in crate::platform) fn refuse(&self, bundle: &Value) -> Vec<ProblemAt> {
        let mut found = Vec::new();
        if let Some(least) = self.short_of(SCHEMAS) {
            let workflow = bundle.get("workflow");
            let said = OF_SCHEMAS.iter().filter(|name| {
                let value = workflow.and_then(|workflow| workflow.get(**name));
                value.is_some_and(|value| !value.is_null() && value != "")
            });
            found.extend(said.map(|name| problem(&least, &format!("/workflow/{name}"), name)));
        }
        if let Some((least, workflow)) = self.short_of(NODES).zip(bundle.get("workflow")) {
            found.extend(nodes(&least, workflow));
        }
        if let Some((least, workflow)) = self.short_of(KEEPS).zip(bundle.get("workflow")) {
            let said = ["keep", "notes"].into_iter();
            let said = said.filter(|name| workflow.get(name).is_some_and(|value| !value.is_null()));
            found.extend(said.map(|name| problem(&least, &format!("/workflow/{name}"), name)));
        }
        let buffer = bundle.pointer(BUFFER_TYPE).and_then(Value::as_str);
        let alias = buffer.filter(|kind| kind.trim().eq_ignore_ascii_case("file_buffer"));
        if let Some((least, alias)) = self.short_of(FILE_BUFFER_ALIAS).zip(alias) {
            found.push(problem(&least, BUFFER_TYPE, alias));
        }
        for (side, direction) in [("sources", Direction::Source), ("sinks", Direction::Sink)] {
            let parts = bundle.get(side).and_then(Value::as_array);
            for (at, part) in parts.into_iter().flatten().enumerate() {
                let problems = self.refuse_connection(direction, part).into_iter();
                found.extend(problems.map(|problem| ProblemAt {
                    pointer: format!("/{side}/{at}{}", problem.pointer),
                    ..problem
                }));
            }
        }
        let least = self.short_of(CONNECTORS);
        if let Some((least, nodes)) = least.zip(bundle.pointer("/workflow/nodes")) {
            conditions(&least, "/workflow/nodes", nodes, &mut found);
        }
        found
    }
}

impl Reads {
    /// Says which member does not know schemas.
    pub(in crate::platform) fn refuse_schemas(&self) -> Option<String> {
        let least = self.short_of(SCHEMAS)?;
        Some(problem(&least, "", "schemas").message)
    }

    /// Says which member would refuse a setting's value.
    pub(in crate::platform) fn refuse_setting(&self, name: &str, value: &Value) -> Option<String> {
        let least = self.short_of(OIDC_EMAIL_RULES).filter(|_| name == "oidc")?;
        let mut keys = ["allowed_domains", "ignore_unverified_email"].into_iter();
        let key = keys.find(|key| value.get(key).is_some())?;
        Some(problem(&least, "", key).message)
    }
}

/// Finds what level 1 does not know of a source or sink.
fn beyond_first(least: &Behind, direction: Direction, document: &Value) -> Vec<ProblemAt> {
    let kind = document.get("type").and_then(Value::as_str);
    let kind = kind.unwrap_or_default();
    let side = match direction {
        Direction::Source => "source",
        Direction::Sink => "sink",
    };
    // What no version knows, others have said.
    let Some(schema) = catalog::schema(direction, kind) else {
        return Vec::new();
    };
    let Some(known) = KNOWN.connectors.get(&format!("{side} {kind}")) else {
        return vec![problem(least, "/type", kind)];
    };
    let beside = NEW_BESIDE_CONFIG.iter();
    let beside = beside.filter(|name| document.get(**name).is_some_and(|value| !value.is_null()));
    let beside = beside.map(|name| problem(least, &format!("/{name}"), name));
    let properties = schema.get("properties").and_then(Value::as_object);
    let config = document.get("config").and_then(Value::as_object);
    let members = config.into_iter().flatten();
    let members = members.filter(|(name, value)| {
        !value.is_null() && properties.is_some_and(|keys| keys.contains_key(*name))
    });
    let found = members.filter_map(|(name, value)| {
        let pointer = format!("/config/{name}");
        match known.get(name) {
            None => Some(problem(least, &pointer, name)),
            Some(words) if words.is_empty() || words.contains(value) => None,
            Some(_) => Some(problem(least, &pointer, value.as_str().unwrap_or(name))),
        }
    });
    let is_postgres = (direction, kind) == (Direction::Sink, "postgres");
    let chosen = is_postgres.then(|| chosen_tables(least, document));
    beside.chain(found).chain(chosen.flatten()).collect()
}

/// Finds what level 3 does not know of a workflow.
fn nodes(least: &Behind, workflow: &Value) -> Vec<ProblemAt> {
    let mut found = Vec::new();
    let mut add = |pointer: String, word: &str| found.push(problem(least, &pointer, word));
    for name in NEW_IN_WORKFLOWS {
        let value = workflow.get(*name).unwrap_or(&Value::Null);
        let says_nothing = [json!(null), json!(false), json!([])].contains(value);
        if !says_nothing {
            add(format!("/workflow/{name}"), name);
        }
    }
    let nodes = workflow.get("nodes").and_then(Value::as_array);
    for (at, node) in nodes.into_iter().flatten().enumerate() {
        let pointer = format!("/workflow/nodes/{at}");
        let text = |path: &str| node.pointer(path).and_then(Value::as_str);
        let kind = text("/type").unwrap_or_default();
        if NEW_NODES.contains(&kind) {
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
    for (at, edge) in edges.into_iter().flatten().enumerate() {
        for path in ["/label", "/config/label"] {
            if edge.pointer(path).and_then(Value::as_str) == Some("error") {
                add(format!("/workflow/edges/{at}{path}"), "error");
            }
        }
    }
    found
}

/// Finds a table that each message chooses: level 1 wants one name, and takes places in it for the name itself.
fn chosen_tables(least: &Behind, document: &Value) -> Option<ProblemAt> {
    let table = document.pointer("/config/table").and_then(Value::as_str);
    let is_chosen = table.is_none_or(|table| table.contains('{'));
    is_chosen.then(|| problem(least, "/config/table", "{table}"))
}

/// Finds keys of conditions, wherever nodes have some.
fn conditions(least: &Behind, pointer: &str, value: &Value, found: &mut Vec<ProblemAt>) {
    match value {
        Value::Object(members) => {
            let is_condition = members.contains_key("operator") && members.contains_key("field");
            for (name, value) in members {
                let pointer = format!("{pointer}/{name}");
                if is_condition && NEW_IN_CONDITIONS.contains(&&**name) {
                    found.push(problem(least, &pointer, name));
                }
                conditions(least, &pointer, value, found);
            }
        }
        Value::Array(items) => {
            for (at, item) in items.iter().enumerate() {
                conditions(least, &format!("{pointer}/{at}"), item, found);
            }
        }
        _ => {}
    }
}

fn problem(least: &Behind, pointer: &str, word: &str) -> ProblemAt {
    let name = &least.name;
    let message = match &least.version {
        Some(version) => {
            format!("member `{name}` (version {version}) does not know `{word}`: upgrade it first")
        }
        None => format!(
            "member `{name}` has not said whether it knows `{word}`: start it, upgrade it, or remove it from the cluster"
        ),
    };
    ProblemAt {
        pointer: pointer.to_owned(),
        message,
        warning: false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_an_old_member() -> Reads {
        with_a_member_of(1)
    }

    fn with_a_member_of(level: u32) -> Reads {
        let reads = Reads::default();
        reads.note(vec![Behind {
            name: "n2".to_owned(),
            level,
            version: Some("0.1.0".to_owned()),
        }]);
        reads
    }

    fn pointers(problems: &[ProblemAt]) -> Vec<&str> {
        problems.iter().map(|problem| &*problem.pointer).collect()
    }

    #[test]
    fn what_an_earlier_member_does_not_know_is_refused_and_it_is_named() {
        assert!(!KNOWN.connectors.is_empty());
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
        let found = with_an_old_member().refuse(&bundle);
        assert_eq!(
            pointers(&found),
            [
                "/sources/0/config/encoding",
                "/sinks/0/config/guard_formulas",
                "/workflow/nodes/0/config/conditions/0/decimal",
            ]
        );
        assert_eq!(
            found[0].message,
            "member `n2` (version 0.1.0) does not know `encoding`: upgrade it first"
        );
        let reads = Reads::default();
        reads.note(Vec::new());
        assert_eq!(pointers(&reads.refuse(&bundle)), [""; 0]);
    }

    #[test]
    fn programs_and_newer_nodes_wait_for_every_member() {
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
            assert_eq!(pointers(&with_a_member_of(level).refuse(&bundle)), expected);
        }
        assert_eq!(pointers(&with_a_member_of(4).refuse(&bundle)), [""; 0]);
    }

    #[test]
    fn a_table_that_messages_choose_is_refused_where_it_would_be_taken_for_a_name() {
        let reads = with_an_old_member();
        for (config, expected) in [
            (json!({"table": "orders"}), &[][..]),
            (json!({"table": "copy.{table}"}), &["/config/table"]),
            (json!({"host": "db"}), &["/config/table"]),
        ] {
            let document = json!({"type": "postgres", "config": config});
            let found = reads.refuse_connection(Direction::Sink, &document);
            assert_eq!(pointers(&found), expected);
        }
    }

    #[test]
    fn every_example_of_the_first_release_is_taken() {
        let reads = with_an_old_member();
        for (direction, kind, config) in [
            (Direction::Source, "webhook", json!({"path": "orders"})),
            (
                Direction::Source,
                "file",
                json!({"local_path": "/a", "format": "ndjson"}),
            ),
            (
                Direction::Sink,
                "http",
                json!({"url": "http://a/", "method": "PUT"}),
            ),
        ] {
            let document = json!({"type": kind, "config": config});
            assert_eq!(
                pointers(&reads.refuse_connection(direction, &document)),
                [""; 0]
            );
        }
    }
}
