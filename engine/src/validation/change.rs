//! What a new version of a workflow means for the messages that the previous one has accepted.

use crate::{
    graph::{BacklogObstacle, backlog_obstacle, stateful_kind, stranded_lookup},
    plan::{ExecutionPlan, WorkflowPlan},
};

/// How the steps of two versions differ.
#[derive(Debug, Default)]
pub struct StepChange {
    /// Whether they differ at all.
    pub is_changed: bool,
    /// Whether the new steps could move a message from one sink to another.
    pub has_several_sinks: bool,
    /// Whether some of the backlog may be past a stateful step.
    pub has_stateful_steps: bool,
    /// Why the new steps cannot be applied to the backlog.
    pub obstacle: Option<BacklogObstacle>,
    /// An old lookup step whose source is removed. The backlog then gets the new steps unasked.
    pub stranded_lookup: Option<String>,
}

impl StepChange {
    /// Compares two versions.
    pub fn between(old: WorkflowPlan, new: WorkflowPlan) -> Self {
        let old = ExecutionPlan::from(old);
        let new = ExecutionPlan::from(new);
        let stateful_steps = new
            .sinks
            .iter()
            .filter(|sink| stateful_kind(sink.kind).is_some())
            .count();
        Self {
            is_changed: old.graph != new.graph,
            has_several_sinks: new.sinks.len() > 1 + stateful_steps,
            has_stateful_steps: stateful_steps > 0,
            obstacle: backlog_obstacle(&old.graph, &new.graph),
            stranded_lookup: stranded_lookup(&old.graph, &new).map(str::to_owned),
        }
    }
}
