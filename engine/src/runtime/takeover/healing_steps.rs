//! Carries over the steps that delivered messages had, so that healing repeats them exactly (I17).

use std::sync::Arc;

use super::{compile, graph_versions::GraphHistory};
use crate::{
    buffer::{
        WorkflowBuffer,
        former_steps::{StoredGraph, WrittenSteps},
    },
    delivery::dispatcher::GraphVersions,
    graph::stranded_lookup,
    plan::ExecutionPlan,
};

/// I9: the most versions that are kept for a sink. A loss that reaches back further is only marked.
const VERSIONS_MAX: usize = 16;

/// Joins what each sink has had up to its cursor with what the backlog gets from now on.
pub(super) fn continued(
    plan: &ExecutionPlan,
    buffer: &WorkflowBuffer,
    cursors: &[u64],
    graphs: &GraphHistory,
    is_fresh: bool,
) -> WrittenSteps {
    let mut steps = WrittenSteps::default();
    let WorkflowBuffer::File(file) = buffer else {
        return steps;
    };
    let mut earlier = WrittenSteps::read(file.log(), &plan.id).unwrap_or_default();

    for (sink, &cursor) in plan.sinks.iter().zip(cursors) {
        if plan.options_of(&sink.id).heal_within_ms.is_none() || plan.options.retention.is_none() {
            continue;
        }
        let mut versions = earlier.0.remove(&sink.id).unwrap_or_default();
        versions.retain(|(from, _)| !is_fresh && *from < cursor);

        let mut backlog = graphs.clone();
        backlog.forget_before(cursor);
        versions.extend(
            backlog
                .stored_versions()
                .into_iter()
                .map(|(from, graph)| (from.max(cursor), graph)),
        );
        versions.dedup_by(|(_, later), (_, earlier)| later.0 == earlier.0);

        let begun = versions.partition_point(|(from, _)| *from <= file.bounds().0);
        versions.drain(
            ..begun
                .saturating_sub(1)
                .max(versions.len().saturating_sub(VERSIONS_MAX)),
        );
        steps.0.insert(sink.id.clone(), versions);
    }
    steps
}

/// Returns for each sink the latest of its versions that can still run.
pub(super) fn compiled(steps: &WrittenSteps, plan: &ExecutionPlan) -> Vec<Option<GraphVersions>> {
    let compile_one = |(from, StoredGraph(graph)): &(u64, StoredGraph)| {
        let compiled = compile(graph, plan)
            .ok()
            .filter(|_| stranded_lookup(graph, plan).is_none());
        Some((*from, Arc::new(compiled?)))
    };
    let sinks = plan.sinks.iter().map(|sink| {
        let mut runnable: Vec<_> = steps
            .0
            .get(&sink.id)?
            .iter()
            .rev()
            .map_while(compile_one)
            .collect();
        runnable.reverse();
        let versions = GraphVersions::new(runnable);
        versions.connect(&plan.lookup_sources);
        Some(versions)
    });
    sinks.collect()
}
