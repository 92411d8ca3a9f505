//! Whether one version's steps can take over the backlog of another.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use super::{lookup_query, stateful_kind};
use crate::plan::{ExecutionPlan, GraphDocument};

/// Why a backlog must keep its steps.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum BacklogObstacle {
    /// The backlog holds the step's output as well as its input.
    #[error("the stateful step `{0}` differs")]
    StatefulStep(String),
    /// Such messages would have no place in the new graph.
    #[error("messages may enter the workflow at step `{0}`, which is removed or replaced")]
    EntryPoint(String),
}

pub(crate) fn backlog_obstacle(
    old: &GraphDocument,
    new: &GraphDocument,
) -> Option<BacklogObstacle> {
    let old_steps = stateful_steps(old);
    let new_steps = stateful_steps(new);
    if let Some(id) = old_steps
        .keys()
        .chain(new_steps.keys())
        .find(|id| old_steps.get(*id) != new_steps.get(*id))
    {
        return Some(BacklogObstacle::StatefulStep((*id).to_owned()));
    }

    // I3: the messages of an only source enter at the first one. All others name their step.
    let old_sources = steps_of(old, "source");
    let new_sources = steps_of(new, "source");
    let lost_source = match old_sources.as_slice() {
        [only] => (new_sources.len() > 1 && new_sources[0] != *only).then_some(*only),
        several => several.iter().copied().find(|id| !new_sources.contains(id)),
    };
    let approvals = steps_of(new, "approve");
    lost_source
        .or_else(|| {
            steps_of(old, "approve")
                .into_iter()
                .find(|id| !approvals.contains(id))
        })
        .map(|id| BacklogObstacle::EntryPoint(id.to_owned()))
}

/// Returns a lookup step of an earlier version that can no longer run, because the plan lacks its source.
pub(crate) fn stranded_lookup<'a>(old: &'a GraphDocument, plan: &ExecutionPlan) -> Option<&'a str> {
    old.nodes.iter().find_map(|step| {
        let (source, _) = lookup_query(step)?;
        plan.lookup_sources
            .iter()
            .all(|kept| *kept.id != *source)
            .then_some(step.id.as_str())
    })
}

#[derive(PartialEq)]
struct StatefulDefinition<'a> {
    kind: &'a str,
    config: &'a Map<String, Value>,
    /// The sinks that follow it. Each has its own cursor, so one that is moved behind the step would
    /// miss the messages that the step has already passed.
    followers: BTreeSet<&'a str>,
}

fn stateful_steps(graph: &GraphDocument) -> BTreeMap<&str, StatefulDefinition<'_>> {
    graph
        .nodes
        .iter()
        .filter(|step| stateful_kind(&step.kind).is_some())
        .map(|step| {
            (
                step.id.as_str(),
                StatefulDefinition {
                    kind: &step.kind,
                    config: &step.config,
                    followers: sinks_after(graph, &step.id),
                },
            )
        })
        .collect()
}

/// Returns a type of step of which there are fewer after a stateful step than there were, and more before it.
pub(crate) fn step_moved_before<'a>(
    old: &'a GraphDocument,
    new: &GraphDocument,
    stateful: &str,
) -> Option<&'a str> {
    let count_around = |graph: &GraphDocument, kind: &str| {
        let steps = steps_of(graph, kind);
        let followers = steps_after(graph, stateful);
        let before = steps
            .iter()
            .filter(|id| steps_after(graph, id).contains(stateful));
        (
            before.count(),
            steps.iter().filter(|id| followers.contains(*id)).count(),
        )
    };

    let kinds: BTreeSet<&str> = old.nodes.iter().map(|step| step.kind.as_str()).collect();
    kinds.into_iter().find(|kind| {
        let (was_before, was_after) = count_around(old, kind);
        let (before, after) = count_around(new, kind);
        before > was_before && after < was_after
    })
}

fn steps_after<'a>(graph: &'a GraphDocument, id: &'a str) -> BTreeSet<&'a str> {
    let mut reached = BTreeSet::new();
    let mut pending = vec![id];
    while let Some(from) = pending.pop() {
        for edge in graph.edges.iter().filter(|edge| edge.source_id == from) {
            if reached.insert(edge.target_id.as_str()) {
                pending.push(&edge.target_id);
            }
        }
    }
    reached
}

/// Returns the sinks that the output of a step can reach.
pub(crate) fn sinks_after<'a>(graph: &'a GraphDocument, id: &'a str) -> BTreeSet<&'a str> {
    let reached = steps_after(graph, id);
    graph
        .nodes
        .iter()
        .filter(|step| step.kind == "sink" && reached.contains(step.id.as_str()))
        .map(|step| step.ref_id.as_str())
        .collect()
}

fn steps_of<'a>(graph: &'a GraphDocument, kind: &str) -> Vec<&'a str> {
    graph
        .nodes
        .iter()
        .filter(|step| step.kind == kind)
        .map(|step| step.id.as_str())
        .collect()
}
