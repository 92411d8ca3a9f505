//! Finds the inputs of a stateful operator in the graph.

use std::collections::BTreeSet;

use super::{
    CompiledGraph,
    operator::{OperatorInput, StatefulOperator},
    step::StepAction,
};

impl CompiledGraph {
    /// Returns one input for each origin of an operator's messages and, with `has_sides`, for each
    /// incoming edge that they arrive on.
    pub(super) fn operator_inputs(&self, operator: usize, has_sides: bool) -> Vec<OperatorInput> {
        let mut predecessors = vec![Vec::new(); self.steps.len()];
        for (step, topology) in self.topology.iter().enumerate() {
            for edge in &topology.edges {
                predecessors[edge.to].push(step);
            }
        }

        let is_sender = |step: usize| {
            matches!(
                self.steps[step].action,
                StepAction::Source(_) | StepAction::Stateful(_) | StepAction::Approve(_)
            )
        };
        let is_relay = |step| {
            self.operator_logic(step)
                .is_some_and(StatefulOperator::is_relay)
        };

        let mut routes = BTreeSet::new();
        for &side in &predecessors[operator] {
            for sender in nearest_upstream(&predecessors, side, is_sender) {
                let origins = nearest_upstream(&predecessors, sender, |step| {
                    is_sender(step) && !is_relay(step)
                });
                for origin in origins {
                    routes.insert((has_sides.then_some(side), sender, origin));
                }
            }
        }

        let is_relayed_onward = is_relay(operator)
            && (0..self.steps.len())
                .filter(|&step| {
                    self.operator_logic(step)
                        .is_some_and(|logic| logic.clock().is_some())
                })
                .any(|later| {
                    !nearest_upstream(&predecessors, later, |step| step == operator).is_empty()
                });

        let id = |step: usize| self.step_infos[step].id.clone();
        routes
            .into_iter()
            .map(|(side, sender, origin)| OperatorInput {
                side: side.map(id),
                origin: id(origin),
                upstream: self.operator_logic(sender).map(|_| id(sender)),
                upstream_delay_ms: self
                    .operator_logic(sender)
                    .map_or(0, StatefulOperator::delay_ms),
                upstream_progress: None,
                is_relayed_onward,
                is_default_origin: origin == self.sources[0],
                sources: nearest_upstream(&predecessors, origin, |step| self.is_source(step))
                    .into_iter()
                    .map(id)
                    .collect(),
                partitions: None,
                boundedness: hermod_sdk::SourceBoundedness::Unbounded,
                is_finished: false,
                paused_at_ms: i64::MIN,
            })
            .collect()
    }

    fn operator_logic(&self, step: usize) -> Option<&dyn StatefulOperator> {
        match &self.steps[step].action {
            StepAction::Stateful(stateful) => Some(&*stateful.operator),
            _ => None,
        }
    }
}

/// Walks upstream from `start`, inclusive, and returns the first matching step on each path.
fn nearest_upstream(
    predecessors: &[Vec<usize>],
    start: usize,
    is_match: impl Fn(usize) -> bool,
) -> Vec<usize> {
    let mut found = Vec::new();
    let mut visited = BTreeSet::new();
    let mut pending = vec![start];
    while let Some(step) = pending.pop() {
        if !visited.insert(step) {
            continue;
        }
        if is_match(step) {
            found.push(step);
        } else {
            pending.extend(&predecessors[step]);
        }
    }
    found
}
