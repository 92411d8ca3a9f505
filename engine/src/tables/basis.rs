//! What a copy is built from: the rows that a source selects, the steps and edges that they pass,
//! and the target that they are written to.
//!
//! The fingerprints are stored. A version that computes them differently must store them under
//! another name, so that an upgrade adopts them instead of marking every table.

use std::{collections::HashMap, sync::Arc};

use hermod_sdk::{OptionRole, OptionRoles, SourceFactory, SourceOpener, Text, fingerprint};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::{
    graph::{ENCODE, ON_ROW_EXIT, stateful_kind},
    plan::{DECODE, GraphDocument, SinkPlan, StepDocument, WorkflowPlan, stores_rows},
};

/// Step settings that do not affect the rows that have passed.
const OPERATIONAL_STEP_KEYS: [&str; 4] = ["label", "description", "on_error", ON_ROW_EXIT];

/// Fingerprints of what one table's copy in one sink is built from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct CopyBasis {
    pub(super) selection: u64,
    pub(super) steps: u64,
    pub(super) target: u64,
}

/// All paths from one source to one sink that keeps copies of tables.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct CopyRoute {
    pub(crate) source: Text,
    pub(crate) sink: Text,
    pub(super) source_settings: Map<String, Value>,
    pub(super) source_roles: OptionRoles,
    pub(super) steps: u64,
    pub(super) target: u64,
}

/// What a workflow's current definition builds copies from.
#[derive(Clone, Debug, Default)]
pub(crate) struct CopyDefinition {
    /// The source of the tables whose report names none.
    pub(super) default_source: Text,
    /// The sources that are merged into one, if any.
    pub(super) members: Vec<Text>,
    /// All sinks, whether they keep copies or not.
    pub(super) sinks: Vec<Text>,
    pub(crate) routes: Vec<CopyRoute>,
    /// Whether a step holds changes as dead letters on purpose, so that replays are routine.
    pub(super) awaits_approvals: bool,
}

impl CopyDefinition {
    pub(crate) fn of(plan: &WorkflowPlan) -> Self {
        let sinks: Vec<_> = plan
            .written()
            .filter(|sink| stateful_kind(sink.kind).is_none())
            .collect();

        let mut routes = Vec::new();
        for (source, factory) in pull_sources(plan) {
            for sink in sinks.iter().filter(|sink| stores_rows(&*sink.factory)) {
                let Some(steps) = fingerprint_paths(&plan.graph, &source, &sink.id) else {
                    continue;
                };
                routes.push(CopyRoute {
                    source: source.clone(),
                    sink: sink.id.clone(),
                    source_settings: factory.settings(),
                    source_roles: factory.option_roles(),
                    steps,
                    target: fingerprint_target(sink),
                });
            }
        }

        Self {
            default_source: plan.source.id.clone(),
            members: match &plan.source.opener {
                SourceOpener::Pull(factory) => {
                    factory.members().into_iter().map(|(id, _)| id).collect()
                }
                SourceOpener::Push { .. } => Vec::new(),
            },
            sinks: sinks.iter().map(|sink| sink.id.clone()).collect(),
            routes,
            awaits_approvals: plan.graph.nodes.iter().any(|step| step.kind == "approve"),
        }
    }

    /// Returns the basis of a table's copy in each sink that one of its sources reaches.
    pub(super) fn bases(&self, table: &str, sources: &[Text]) -> HashMap<String, CopyBasis> {
        let mut by_sink: HashMap<String, CopyBasis> = HashMap::new();
        for route in self
            .routes
            .iter()
            .filter(|route| sources.contains(&route.source))
        {
            let selection = fingerprint_selection(route, table);
            let basis = by_sink.entry(route.sink.to_string()).or_default();
            basis.selection = basis.selection.wrapping_add(selection);
            basis.steps = basis.steps.wrapping_add(route.steps);
            basis.target = route.target;
        }
        by_sink
    }
}

/// Returns the sources that a workflow reads, by ID.
pub(crate) fn pull_sources(plan: &WorkflowPlan) -> Vec<(Text, Arc<dyn SourceFactory>)> {
    let SourceOpener::Pull(factory) = &plan.source.opener else {
        return Vec::new();
    };
    let members = factory.members();
    if members.is_empty() && factory.pushed().is_empty() {
        return vec![(plan.source.id.clone(), factory.clone())];
    }
    members
}

fn fingerprint_settings(kind: &str, settings: Map<String, Value>) -> u64 {
    let mut settings = Value::Object(settings);
    settings.sort_all_objects();
    fingerprint(format!("{kind}{settings}").as_bytes())
}

pub(crate) fn fingerprint_target(sink: &SinkPlan) -> u64 {
    let roles = sink.factory.option_roles();
    let mut settings = sink.factory.settings();
    settings.retain(|key, _| !roles.has(key, OptionRole::Operational));

    // A connection string counts as operational because it holds credentials, so the target's
    // address stands in for it.
    if let Some(address) = sink
        .factory
        .table_target()
        .and_then(|target| target.address())
    {
        settings.insert("address".to_owned(), address.into());
    }
    fingerprint_settings(sink.kind, settings)
}

/// The source's server is left out: a source itself refuses to continue on another one.
fn fingerprint_selection(route: &CopyRoute, table: &str) -> u64 {
    let mut selection = Map::new();
    for (key, value) in &route.source_settings {
        if route.source_roles.has(key, OptionRole::RowSelection) {
            selection.insert(key.clone(), value.clone());
        } else if route.source_roles.has(key, OptionRole::ColumnSelection) {
            let mut patterns: Vec<_> = value
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(Value::as_str)
                .filter(|pattern| may_name_column_of(pattern, table))
                .collect();
            patterns.sort_unstable();
            if !patterns.is_empty() {
                selection.insert(key.clone(), patterns.into());
            }
        }
    }
    fingerprint_settings("", selection)
}

/// Returns false only if a column pattern plainly names another table.
fn may_name_column_of(pattern: &str, table: &str) -> bool {
    pattern.rsplit_once('.').is_none_or(|(named, _)| {
        pattern.contains(['"', '`'])
            || named.contains('*')
            || format!(".{table}")
                .to_lowercase()
                .ends_with(&format!(".{}", named.trim()).to_lowercase())
    })
}

/// Returns a fingerprint of the steps and edges from a source to a sink, or `None` if no path
/// connects them. It does not depend on their IDs, or on their order in the document.
fn fingerprint_paths(graph: &GraphDocument, source: &str, sink: &str) -> Option<u64> {
    let mut paths = PathFingerprints {
        graph,
        source,
        outputs: HashMap::new(),
    };
    graph
        .nodes
        .iter()
        .filter(|step| step.kind == "sink" && step.ref_id == sink)
        .filter_map(|step| paths.output_of(step))
        .reduce(u64::wrapping_add)
}

/// Fingerprints what each step outputs for the rows of one source.
struct PathFingerprints<'a> {
    graph: &'a GraphDocument,
    source: &'a str,
    outputs: HashMap<&'a str, Option<u64>>,
}

impl<'a> PathFingerprints<'a> {
    fn output_of(&mut self, step: &'a StepDocument) -> Option<u64> {
        if let Some(known) = self.outputs.get(step.id.as_str()) {
            return *known;
        }
        self.outputs.insert(&step.id, None);

        let input = self.input_of(step)?;
        let mut settings = step.config.clone();
        settings.retain(|key, _| match step.kind.as_str() {
            "source" | "sink" => key == DECODE || key == ENCODE,
            _ => !OPERATIONAL_STEP_KEYS.contains(&key.as_str()),
        });
        let output = match step.kind.as_str() {
            "log" | "approve" => input,
            kind => fingerprint_settings(&format!("{input}{kind}"), settings),
        };

        self.outputs.insert(&step.id, Some(output));
        Some(output)
    }

    fn input_of(&mut self, step: &StepDocument) -> Option<u64> {
        if step.kind == "source" {
            return (step.ref_id == self.source).then_some(0);
        }
        let graph = self.graph;
        graph
            .edges
            .iter()
            .filter(|edge| edge.target_id == step.id)
            .filter_map(|edge| {
                let upstream = graph.nodes.iter().find(|step| step.id == edge.source_id)?;
                let output = self.output_of(upstream)?;
                Some(match edge.branch() {
                    "" => output,
                    branch => fingerprint(format!("{output}/{branch}").as_bytes()),
                })
            })
            .reduce(u64::wrapping_add)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Fingerprints edges given as `from>to` or `from>to>branch`. A step's ID starts with its type.
    fn paths(edges: &str) -> Option<u64> {
        let nodes = [
            "source",
            "source2",
            "mask",
            "mask2",
            "condition",
            "log",
            "sink",
            "sink2",
        ]
        .map(|id| json!({"id": id, "type": id.trim_end_matches('2'), "ref_id": id}));
        let edges: Vec<_> = edges
            .split(' ')
            .map(|edge| {
                let parts: Vec<_> = edge.split('>').chain([""]).collect();
                json!({"source_id": parts[0], "target_id": parts[1], "label": parts[2]})
            })
            .collect();
        let graph = serde_json::from_value(json!({"nodes": nodes, "edges": edges})).unwrap();
        fingerprint_paths(&graph, "source", "sink")
    }

    #[test]
    fn i12_fingerprint_changes_only_with_the_paths_to_the_sink() {
        let original = paths("source>mask mask>condition condition>sink>true");
        for same in [
            "condition>sink>true mask2>condition source>mask2",
            "source>mask mask>condition condition>log>true log>sink",
            "source>mask mask>condition condition>sink>true condition>sink2>false source2>sink",
        ] {
            assert_eq!(paths(same), original, "{same}");
        }
        for other in [
            "source>mask mask>condition condition>sink>false",
            "source>condition condition>mask>true mask>sink",
            "source>mask mask>condition condition>sink>true source>sink",
        ] {
            assert_ne!(paths(other), original, "{other}");
        }
        assert_eq!(paths("source>sink2 source2>sink"), None);
    }

    #[test]
    fn column_selection_concerns_only_the_tables_that_it_may_name() {
        assert!(may_name_column_of("orders.note", "public.orders"));
        assert!(may_name_column_of("*.note", "public.orders"));
        assert!(!may_name_column_of("orders.*", "public.old_orders"));
    }
}
