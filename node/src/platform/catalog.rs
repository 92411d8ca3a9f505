//! The connectors of this program, and documents checked against them.

use std::{collections::BTreeSet, sync::OnceLock};

use hermod_api::platform::{Connector, Direction, ProblemAt};
use hermod_connectors::{SINKS, SOURCES};
use hermod_engine::{Catalog, Checked};
use hermod_sdk::{Problem, PushProtocol, SourceOpener, Spec};
use hermod_storage::{Key, registry};
use serde_json::{Map, Value, json};

/// Stands for a secret that is not opened where a document is only checked: a reference, since nobody judges what is behind one.
const PLACEHOLDER: &str = "${env:HERMOD_SEALED}";

const CATALOG: Catalog = Catalog {
    sources: SOURCES,
    sinks: SINKS,
};

/// Returns every connector as an API shows it while a member of an earlier version is there: without the keys that new
/// documents are given, which that one would refuse.
pub(super) fn plain_connectors() -> &'static [Connector] {
    static PLAIN: OnceLock<Vec<Connector>> = OnceLock::new();
    PLAIN.get_or_init(|| {
        let mut plain = connectors().to_vec();
        for connector in &mut plain {
            hermod_sdk::give_nothing_new(&mut connector.schema);
        }
        plain
    })
}

/// Returns the schema of a connector's configuration.
pub(super) fn schema(direction: Direction, kind: &str) -> Option<&'static Value> {
    let mut known = connectors().iter();
    let known = known.find(|known| known.direction == direction && known.kind == kind);
    known.map(|connector| &connector.schema)
}

/// Returns every connector, sources first.
pub(super) fn connectors() -> &'static [Connector] {
    static ALL: OnceLock<Vec<Connector>> = OnceLock::new();
    ALL.get_or_init(|| {
        let sources = SOURCES.iter().map(|entry| {
            let promises = json!({
                "rereadable": entry.spec.rereadable,
                "push": entry.push.is_some(),
                "locality": entry.spec.locality,
                "verified_with": entry.verified(),
            });
            connector(
                Direction::Source,
                &entry.spec,
                (entry.schema(), entry.example()),
                promises,
            )
        });
        let sinks = SINKS.iter().map(|entry| {
            let promises = json!({
                "confirms": entry.spec.confirms,
                "repeats": entry.spec.repeats,
                "locality": entry.spec.locality,
                "verified_with": entry.verified(),
                "batch": entry.batch().map(|batch| {
                    json!({"messages": batch.messages, "bytes": batch.bytes})
                }),
            });
            connector(
                Direction::Sink,
                &entry.spec,
                (entry.schema(), entry.example()),
                promises,
            )
        });
        sources.chain(sinks).collect()
    })
}

fn connector(
    direction: Direction,
    spec: &Spec,
    (schema, example): (Value, Value),
    promises: Value,
) -> Connector {
    Connector {
        direction,
        kind: spec.kind.to_owned(),
        title: spec.title.to_owned(),
        summary: spec.summary.to_owned(),
        stability: json!(spec.stability)
            .as_str()
            .unwrap_or_default()
            .to_owned(),
        schema,
        example,
        promises,
    }
}

/// Checks a stored bundle with its secrets open, and turns it into a plan. Unknown keys of steps are ignored.
pub(super) fn check(bundle: &Value) -> Result<Checked, Vec<ProblemAt>> {
    check_with_unknown_keys(bundle).0
}

/// The same, and returns the keys that were ignored.
pub(super) fn check_with_unknown_keys(
    bundle: &Value,
) -> (Result<Checked, Vec<ProblemAt>>, Vec<Problem>) {
    let (checked, unknown_keys) = Checked::ignoring_unknown_keys(bundle, &CATALOG);
    let checked =
        checked.map_err(|problems| problems.iter().map(|problem| at(problem, false)).collect());
    (checked, unknown_keys)
}

/// Reports everything that is wrong with a bundle, or that people should know of it; secrets may be sealed.
pub(super) fn validate(bundle: &Value) -> Vec<ProblemAt> {
    let mut bundle = bundle.clone();
    fill_in(&mut bundle);
    let (checked, unknown_keys) = check_with_unknown_keys(&bundle);
    let mut found = match checked {
        Ok(checked) => {
            let warnings = checked.warnings.iter();
            let mut found: Vec<ProblemAt> = warnings.map(|warning| at(warning, true)).collect();
            found.extend(tested(&bundle, &checked));
            found
        }
        Err(problems) => problems,
    };
    found.extend(unknown_keys.iter().map(|key| at(key, false)));
    if let Some(message) = super::assignment::pin_problem(&bundle) {
        found.push(ProblemAt {
            pointer: "/workflow".to_owned(),
            message,
            warning: false,
        });
    }
    found
}

/// Runs the tests that stand in a workflow. That one fails is only said, unless the workflow wants all to pass.
fn tested(bundle: &Value, checked: &Checked) -> Vec<ProblemAt> {
    let Some(workflow) = bundle["workflow"].as_object() else {
        return Vec::new();
    };
    // They may take seconds, and others have to be answered meanwhile.
    match tokio::task::block_in_place(|| hermod_engine::run_tests(workflow, &checked.plan)) {
        Ok(tests) => {
            let problems = tests.problems();
            problems
                .map(|problem| at(&problem, !tests.must_pass))
                .collect()
        }
        Err(problems) => problems.iter().map(|problem| at(problem, false)).collect(),
    }
}

/// Checks one source or sink as part of the smallest workflow around it. Whether the sinks are there that it writes through is
/// looked at where it is saved.
pub(super) fn validate_connection(direction: Direction, document: &Value) -> Vec<ProblemAt> {
    let mut document = document.clone();
    fill_in(&mut document);
    let members = members_of(direction, &document);
    let members: Vec<Value> = members
        .iter()
        .map(|key| json!({"id": &*key.id, "type": "stdout", "config": {}}))
        .collect();
    let (side, pointer) = match direction {
        Direction::Source => ("sources", "/sources/0"),
        Direction::Sink => ("sinks", "/sinks/0"),
    };
    let found = validate(&around(side, &document, &members));
    found
        .into_iter()
        .filter_map(|problem| {
            let rest = problem.pointer.strip_prefix(pointer)?.to_owned();
            Some(ProblemAt {
                pointer: rest,
                ..problem
            })
        })
        .collect()
}

/// Returns the sinks that one writes through.
pub(super) fn members_of(direction: Direction, document: &Value) -> BTreeSet<Key> {
    match document.as_object() {
        Some(sink) if direction == Direction::Sink => registry::members_of(sink),
        _ => BTreeSet::new(),
    }
}

/// Makes a workflow of a source or sink and something that fits to it; `members` are the sinks that a sink writes through.
fn around(side: &str, document: &Value, members: &[Value]) -> Value {
    let id = document.get("id").cloned().unwrap_or_else(|| "one".into());
    let other = if side == "sources" {
        json!({"id": "other", "type": "stdout", "config": {}})
    } else {
        json!({"id": "other", "type": "generator", "config": {"count": 1}})
    };
    let (source, sink) = if side == "sources" {
        (document.clone(), other)
    } else {
        (other, document.clone())
    };
    let (source_id, sink_id) = if side == "sources" {
        (id, json!("other"))
    } else {
        (json!("other"), id)
    };
    let mut sinks = vec![sink];
    sinks.extend_from_slice(members);
    json!({
        "workflow": {
            "id": "probe", "name": "probe",
            "nodes": [
                {"id": "n1", "type": "source", "ref_id": source_id},
                {"id": "n2", "type": "sink", "ref_id": sink_id},
            ],
            "edges": [{"id": "e1", "source_id": "n1", "target_id": "n2"}],
        },
        "sources": [source],
        "sinks": sinks,
    })
}

/// What came of configuring a source or sink for a test.
pub(super) enum Probed {
    Source(SourceOpener),
    Sink(std::sync::Arc<dyn hermod_sdk::SinkFactory>),
}

/// Configures one source or sink, its secrets open, with the sinks that it writes through.
pub(super) fn configure(
    direction: Direction,
    document: &Value,
    members: &[Value],
) -> Result<Probed, String> {
    let side = match direction {
        Direction::Source => "sources",
        Direction::Sink => "sinks",
    };
    let checked = check(&around(side, document, members)).map_err(|problems| {
        let lines: Vec<_> = problems
            .iter()
            .map(|problem| format!("{}: {}", problem.pointer, problem.message))
            .collect();
        lines.join("; ")
    })?;
    let plan = checked.plan;
    Ok(match direction {
        Direction::Source => Probed::Source(plan.source.opener),
        Direction::Sink => {
            let sink = plan.sinks.into_iter().next();
            Probed::Sink(sink.ok_or("the sink is not usable")?.factory)
        }
    })
}

/// Returns where a source is pushed to, if it is.
pub(super) fn push_path(source: &Map<String, Value>) -> Option<(PushProtocol, String)> {
    let kind = source.get("type")?.as_str()?;
    let entry = SOURCES.iter().find(|entry| entry.spec.kind == kind)?;
    // The source is not opened: its path is reserved even if its secret is missing or another key is invalid.
    let protocol = entry.push?;
    let path = source.get("config").and_then(|config| config.get("path"));
    let default = &schema(Direction::Source, kind)?["properties"]["path"]["default"];
    let path = path.unwrap_or(default).as_str()?;
    Some((protocol, protocol.clean_path(path).to_owned()))
}

/// Returns the stream that a sink offers to readers, if it does.
pub(super) fn stream(sink: &Map<String, Value>) -> Option<String> {
    let is_read = sink.get("type")?.as_str()? == "sse";
    let name = sink.get("config").filter(|_| is_read)?.get("stream")?;
    name.as_str().map(str::to_owned)
}

/// Gives a source or sink the keys that new ones have; see [`hermod_sdk::complete_new`].
pub(super) fn complete_new(
    direction: Direction,
    document: &mut Map<String, Value>,
    before: Option<&Map<String, Value>>,
) {
    let kind = document.get("type").and_then(Value::as_str);
    if let Some(schema) = kind.and_then(|kind| schema(direction, kind)) {
        hermod_sdk::complete_new(document, schema, before);
    }
}

/// Puts a reference in the place of every secret that is sealed or not shown.
pub(super) fn fill_in(value: &mut Value) {
    match value {
        Value::Object(members) => {
            let hidden = members.len() == 1
                && members
                    .keys()
                    .all(|name| name == "$sealed" || name == "$secret");
            if hidden {
                *value = PLACEHOLDER.into();
                return;
            }
            for member in members.values_mut() {
                fill_in(member);
            }
        }
        Value::Array(items) => items.iter_mut().for_each(fill_in),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

pub(super) fn at(problem: &Problem, warning: bool) -> ProblemAt {
    ProblemAt {
        pointer: problem.pointer.clone(),
        message: problem.message.clone(),
        warning,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_example_is_valid_by_itself() {
        for connector in connectors() {
            let document = json!({"id": "x", "type": connector.kind, "config": connector.example});
            let problems: Vec<_> = validate_connection(connector.direction, &document)
                .into_iter()
                .filter(|problem| !problem.warning)
                .collect();
            assert_eq!(problems, [], "{}", connector.kind);
        }
    }

    #[test]
    fn a_problem_of_a_source_points_into_its_document() {
        let document = json!({"id": "x", "type": "file", "config": {"path": 7}});
        let problems = validate_connection(Direction::Source, &document);
        assert!(
            problems
                .iter()
                .any(|problem| problem.pointer == "/config/path"),
            "{problems:?}"
        );
    }

    #[test]
    fn i10_a_sealed_secret_stands_for_a_text() {
        let source = json!({
            "id": "in", "type": "webhook",
            "config": {"path": "orders", "secret": {"$sealed": "v1:x"}},
        });
        let problems = validate_connection(Direction::Source, &source);
        assert!(
            problems.iter().all(|problem| problem.warning),
            "{problems:?}"
        );
        let Value::Object(source) = source else {
            unreachable!()
        };
        assert_eq!(
            push_path(&source),
            Some((PushProtocol::Webhook, "orders".to_owned()))
        );
    }
}
