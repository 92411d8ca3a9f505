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
    let mut workflows = Vec::new();
    collect_workflows(input, "", (&[], &[], None), DEPTH_MAX, &mut workflows);
    workflows
}

/// The sources, sinks and name inherited from enclosing objects.
type EnclosingScope<'a, 'b> = (
    &'b [LocatedValue<'a>],
    &'b [LocatedValue<'a>],
    Option<&'a str>,
);

fn collect_workflows<'a>(
    value: &'a Value,
    pointer: &str,
    scope: EnclosingScope<'a, '_>,
    depth: usize,
    workflows: &mut Vec<LegacyWorkflow<'a>>,
) {
    if depth == 0 {
        return;
    }
    let object = match value {
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                collect_workflows(
                    item,
                    &format!("{pointer}/{index}"),
                    scope,
                    depth - 1,
                    workflows,
                );
            }
            return;
        }
        Value::Object(object) => object,
        _ => return,
    };
    let locate = |key: &str, outer: &[LocatedValue<'a>]| -> Vec<LocatedValue<'a>> {
        let local = object
            .get(key)
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
            .enumerate();
        let local = local.map(|(index, item)| (item, format!("{pointer}/{key}/{index}")));
        local.chain(outer.iter().cloned()).collect()
    };
    let (sources, sinks) = (locate("sources", scope.0), locate("sinks", scope.1));
    let name = object.get("name").and_then(Value::as_str).or(scope.2);
    if object.contains_key("nodes") {
        workflows.push(LegacyWorkflow {
            workflow: object,
            pointer: pointer.to_owned(),
            name,
            sources,
            sinks,
        });
        return;
    }
    let wrapper_keys = ["workflow"].into_iter().chain(WRAPPERS);
    for key in wrapper_keys {
        if let Some(inner) = object.get(key) {
            collect_workflows(
                inner,
                &format!("{pointer}/{key}"),
                (&sources, &sinks, name),
                depth - 1,
                workflows,
            );
        }
    }
}
