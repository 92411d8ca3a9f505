//! Mocked lookup results. Tests never query external systems.

use hermod_sdk::LookupResult;
use serde_json::{Map, Value};

use crate::{
    graph::{CompiledGraph, LookupResults},
    plan::{ValidationReport, escape},
};

/// Validates a test's `answers`: an array of `{key, answer}` objects per step.
pub(super) fn check(
    answers: &Map<String, Value>,
    pointer: &str,
    graph: &CompiledGraph,
    report: &mut ValidationReport,
) {
    for (id, entries) in answers {
        let pointer = format!("{pointer}/{}", escape(id));
        if lookup_step_index(graph, id).is_none() {
            report.error(pointer, format!("there is no lookup step `{id}`"));
            continue;
        }
        let Some(entries) = entries.as_array() else {
            report.error(
                pointer,
                "must be an array, for example `[{key: 42, answer: {…}}]`",
            );
            continue;
        };
        for (index, entry) in entries.iter().enumerate() {
            if entry.get("key").is_none() {
                report.error(format!("{pointer}/{index}"), "`key` is missing");
            }
        }
    }
}

/// Returns the mocked lookup results. A key without an `answer` is a miss.
pub(crate) fn lookup_results<'a>(
    answers: impl IntoIterator<Item = &'a Map<String, Value>>,
    graph: &CompiledGraph,
) -> LookupResults {
    let mut results = LookupResults::offline();
    for (id, entries) in answers.into_iter().flatten() {
        let Some((index, lookup)) =
            lookup_step_index(graph, id).and_then(|index| Some((index, graph.lookup(index)?)))
        else {
            continue;
        };
        for entry in entries.as_array().into_iter().flatten() {
            let key = match entry.get("key") {
                Some(Value::Array(values)) => values.iter().collect(),
                Some(value) => vec![value],
                None => continue,
            };
            let result = match entry.get("answer") {
                None | Some(Value::Null) => LookupResult::Nothing,
                Some(answer) => LookupResult::Found(answer.clone()),
            };
            results.insert_stub(index, &key, lookup.project(result));
        }
    }
    results
}

fn lookup_step_index(graph: &CompiledGraph, id: &str) -> Option<usize> {
    let index = graph.steps().iter().position(|step| *step.id == *id)?;
    graph.lookup(index).map(|_| index)
}
