//! Finds workflows in Go Hermod data: an export, a backup, an API response, a template, or an array
//! of these.

use serde_json::{Map, Value};

/// Maximum nesting depth at which to search for workflows.
const DEPTH_MAX: usize = 8;

/// Keys that wrap a workflow, or an array of workflows, in API responses and templates.
const WRAPPERS: [&str; 4] = ["data", "items", "workflows", "result"];

/// A value in the input and its JSON pointer.
pub(super) type LocatedValue<'a> = (&'a Value, String);

/// A workflow found in the input.
pub(super) struct LegacyWorkflow<'a> {
    pub(super) workflow: &'a Map<String, Value>,
    pub(super) pointer: String,
    /// Name of the template, used if the workflow has none.
    pub(super) name: Option<&'a str>,
    pub(super) sources: Vec<LocatedValue<'a>>,
    pub(super) sinks: Vec<LocatedValue<'a>>,
}

/// Returns every workflow in the input, each with its accompanying sources and sinks.
pub(super) fn workflows(input: &Value) -> Vec<LegacyWorkflow<'_>> {
    let mut found = Vec::new();
    collect_workflows(input, "", (&[], &[], None), DEPTH_MAX, &mut found);
    found
}

/// The sources, sinks and name inherited from enclosing objects.
type EnclosingScope<'a, 'b> = (
    &'b [LocatedValue<'a>],
    &'b [LocatedValue<'a>],
    Option<&'a str>,
);

fn collect_workflows<'a>(
    value: &'a Value,
    at: &str,
    scope: EnclosingScope<'a, '_>,
    depth: usize,
    found: &mut Vec<LegacyWorkflow<'a>>,
) {
    if depth == 0 {
        return;
    }
    let object = match value {
        Value::Array(items) => {
            for (nth, item) in items.iter().enumerate() {
                collect_workflows(item, &format!("{at}/{nth}"), scope, depth - 1, found);
            }
            return;
        }
        Value::Object(object) => object,
        _ => return,
    };
    let listed = |key: &str, outer: &[LocatedValue<'a>]| -> Vec<LocatedValue<'a>> {
        let own = object
            .get(key)
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
            .enumerate();
        let own = own.map(|(nth, item)| (item, format!("{at}/{key}/{nth}")));
        own.chain(outer.iter().cloned()).collect()
    };
    let (sources, sinks) = (listed("sources", scope.0), listed("sinks", scope.1));
    let name = object.get("name").and_then(Value::as_str).or(scope.2);
    if object.contains_key("nodes") {
        found.push(LegacyWorkflow {
            workflow: object,
            pointer: at.to_owned(),
            name,
            sources,
            sinks,
        });
        return;
    }
    let wrapped = ["workflow"].into_iter().chain(WRAPPERS);
    for key in wrapped {
        if let Some(inner) = object.get(key) {
            collect_workflows(
                inner,
                &format!("{at}/{key}"),
                (&sources, &sinks, name),
                depth - 1,
                found,
            );
        }
    }
}
