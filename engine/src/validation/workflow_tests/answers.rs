//! Mocked lookup results. Tests never query external systems.

use hermod_sdk::LookupResult;
use serde_json::{Map, Value};

use crate::{
    graph::{CompiledGraph, LookupResults},
    plan::{ValidationReport, escape},
};

/// Validates a test's `responses`: an array of `{key, answer}` objects per step.
pub(super) fn check(
    responses: &Map<String, Value>,
    at: &str,
    graph: &CompiledGraph,
    report: &mut ValidationReport,
) {
    for (id, entries) in responses {
        let at = format!("{at}/{}", escape(id));
        if lookup_step_index(graph, id).is_none() {
            report.error(at, format!("there is no lookup step `{id}`"));
            continue;
        }
        let Some(entries) = entries.as_array() else {
            report.error(
                at,
                "must be an array, for example `[{key: 42, answer: {…}}]`",
            );
            continue;
        };
        for (index, entry) in entries.iter().enumerate() {
            if entry.get("key").is_none() {
                report.error(format!("{at}/{index}"), "`key` is missing");
            }
        }
    }
}

/// Returns the mocked lookup results. A key without an `answer` is a miss.
pub(crate) fn lookup_results<'a>(
    responses: impl IntoIterator<Item = &'a Map<String, Value>>,
    graph: &CompiledGraph,
) -> LookupResults {
    let mut facts = LookupResults::offline();
    for (id, entries) in responses.into_iter().flatten() {
        let Some((at, lookup)) =
            lookup_step_index(graph, id).and_then(|at| Some((at, graph.lookup(at)?)))
        else {
            continue;
        };
        for entry in entries.as_array().into_iter().flatten() {
            let key = match entry.get("key") {
                Some(Value::Array(values)) => values.iter().collect(),
                Some(value) => vec![value],
                None => continue,
            };
            let fact = match entry.get("answer") {
                None | Some(Value::Null) => LookupResult::Nothing,
                Some(found) => LookupResult::Found(found.clone()),
            };
            facts.insert_stub(at, &key, lookup.project(fact));
        }
    }
    facts
}

fn lookup_step_index(graph: &CompiledGraph, id: &str) -> Option<usize> {
    let at = graph.steps().iter().position(|node| *node.id == *id)?;
    graph.lookup(at).map(|_| at)
}
