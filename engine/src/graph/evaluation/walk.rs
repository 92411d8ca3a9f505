//! Takes one message from step to step.

use hermod_sdk::{Message, StepOutput, Transform, TransformError, TransformOutputs};

use super::{
    EvaluationOutput, FailureCause, GraphObserver, StepFailure, catch_panic, has_payload,
    row_changes,
};
use crate::graph::{
    CompiledGraph, SinkSet,
    branch::ERROR,
    lineage::forward_event,
    operator::label_side,
    step::{MISS, StepAction, StepErrorPolicy, StepProgress},
    topology::CompiledEdge,
};

/// Metadata key for the ID of the step that failed on a message that continues anyway. The reason
/// is stored under the branch name, [`ERROR`].
const ERROR_STEP: &str = "error_node";

/// Maximum bytes that all steps together may expand one message to (I9).
const EXPANSION_BYTES_MAX: usize = 128 << 20;

pub(super) struct GraphWalk<'a, W> {
    pub(super) graph: &'a CompiledGraph,
    pub(super) only: SinkSet,
    pub(super) original: Option<Message>,
    /// Index of this message's first failure.
    pub(super) first_failure: usize,
    pub(super) out: &'a mut EvaluationOutput,
    pub(super) observer: &'a mut W,
    /// Whether a step failed or a sink was reached, including a sink outside `only`.
    pub(super) reached: bool,
    /// Bytes that steps have added by expanding the message.
    pub(super) expanded_bytes: usize,
    pub(super) exits: Vec<row_changes::RowExit>,
}

impl<W: GraphObserver> GraphWalk<'_, W> {
    pub(super) fn visit(&mut self, step: usize, message: Message, outputs: &mut TransformOutputs) {
        self.out.position.set_step(step);
        self.observer.on_input(step, &message);
        match &self.graph.steps[step].action {
            StepAction::Source(_) => self.follow(step, TransformOutputs::DEFAULT, message),
            StepAction::Sink(..) => self.deliver(step, message),
            StepAction::Stateful(_) => self.send_to_operator(step, message),
            StepAction::Approve(question) => self.hold_for_approval(step, question, message),
            StepAction::Transform(_) | StepAction::Lookup(_)
                if message.table_event().is_some() && self.graph.steps[step].reads_payload =>
            {
                self.broadcast(step, message);
            }
            action @ (StepAction::Transform(_)
            | StepAction::Reshape(..)
            | StepAction::Lookup(_)) => {
                let continues = self.graph.topology[step].has_error_edge
                    || self.graph.steps[step].on_error != StepErrorPolicy::Fail;
                let original = continues.then(|| message.clone());
                let watched = self.watch(step, &message);
                match catch_panic("step", || self.apply(step, action, message, outputs)) {
                    Ok(StepProgress::Pending) => self.reached = true,
                    Ok(StepProgress::Done) => {
                        let Some(change) = watched else {
                            for (branch, message) in outputs.drain() {
                                self.follow(step, branch, message);
                            }
                            return;
                        };
                        let mut outputs: Vec<_> = outputs.drain().collect();
                        self.find_exits(step, change, &mut outputs);
                        for (branch, message) in outputs {
                            self.follow(step, branch, message);
                        }
                    }
                    Err(error) => {
                        // Discard partial output, which would otherwise be delivered in addition to
                        // the dead letter.
                        drop(outputs.drain());
                        match original {
                            Some(original) => self.handle_error(step, original, error.reason),
                            None => self.fail(step, error.reason),
                        }
                    }
                }
            }
        }
    }

    /// Runs a step on a message.
    fn apply(
        &mut self,
        step: usize,
        action: &StepAction,
        message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<StepProgress, TransformError> {
        match action {
            StepAction::Lookup(lookup) => {
                let mut edges = self.graph.topology[step].edges.iter();
                let has_miss_edge = edges.any(|edge| edge.is_on_branch(MISS));
                let lookups = &mut self.out.lookups;
                lookup.apply(step, message, has_miss_edge, outputs, lookups)
            }
            StepAction::Transform(transform) | StepAction::Reshape(transform, _) => {
                self.transform(&**transform, message, outputs)
            }
            _ => Ok(StepProgress::Done),
        }
    }

    /// Applies a transform, enforcing the limit on the total expansion of one message (I9).
    fn transform(
        &mut self,
        step: &dyn Transform,
        message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<StepProgress, TransformError> {
        if self.expanded_bytes <= EXPANSION_BYTES_MAX {
            step.apply(message, outputs)?;
            self.expanded_bytes += outputs.fan_out_bytes();
        }
        if self.expanded_bytes > EXPANSION_BYTES_MAX {
            let mib = EXPANSION_BYTES_MAX >> 20;
            return Err(TransformError::new(format!(
                "the steps expand the message to more than {mib} MiB. Split it into smaller messages"
            )));
        }
        Ok(StepProgress::Done)
    }

    /// Handles a step failure as configured: routes the message to the `error` branch, continues
    /// with error metadata, or drops it.
    fn handle_error(&mut self, step: usize, mut message: Message, reason: String) {
        self.observer.on_error(step, &reason);
        message.metadata.set(ERROR, reason);
        message
            .metadata
            .set(ERROR_STEP, self.graph.step_infos[step].id.clone());
        if self.graph.topology[step].has_error_edge {
            self.follow(step, ERROR, message);
        } else if self.graph.steps[step].on_error == StepErrorPolicy::Continue {
            self.follow(step, TransformOutputs::DEFAULT, message);
        }
    }

    /// Forwards a table-level event past a row-level step on all of its branches, because it
    /// affects the rows of each.
    fn broadcast(&mut self, step: usize, mut message: Message) {
        if let Some(selection) = &self.graph.steps[step].selection {
            selection.check_event(&mut message);
        }
        let branches = &self.graph.steps[step].branches;
        let Some((last, others)) = branches.keys().split_last() else {
            return;
        };
        let edges = &self.graph.topology[step].edges;
        let optional = branches.optional().iter();
        let optional = optional.filter(|branch| edges.iter().any(|edge| edge.is_on_branch(branch)));
        let others = others.iter().chain(optional);
        for branch in others {
            self.follow(step, branch, message.clone());
        }
        let message = match &self.graph.steps[step].action {
            StepAction::Lookup(lookup) => forward_event(&**lookup, None, message),
            _ => Some(message),
        };
        if let Some(message) = message {
            self.follow(step, last, message);
        }
    }

    /// Encodes a message and outputs it to the sink that a step refers to.
    fn deliver(&mut self, step: usize, mut message: Message) {
        self.reached = true;
        let StepAction::Sink(sink, encoder) = &self.graph.steps[step].action else {
            return;
        };
        let encoder = encoder.as_ref();
        if let Some(encoder) =
            encoder.filter(|encoder| has_payload(&message) || encoder.takes_changes())
        {
            self.out.position.set_step(step);
            message = match catch_panic("encoder", || encoder.encode(message)) {
                Ok(message) => message,
                Err(error) => return self.fail(step, error.reason),
            };
        }
        if let Some(messages) = sink.and_then(|sink| self.out.by_sink.get_mut(sink)) {
            messages.push(message);
        }
    }

    /// Stores a message as a dead letter awaiting approval. When replayed, it resumes after the
    /// step.
    fn hold_for_approval(&mut self, step: usize, prompt: &str, mut message: Message) {
        self.reached = true;
        self.observer.on_error(step, prompt);
        let (id, sinks) = (
            &self.graph.step_infos[step].id,
            self.graph.topology[step].downstream,
        );
        let sinks = sinks.intersection(self.only);
        if !sinks.is_empty() {
            message.set_resume_point(Some(StepOutput::new(id.clone(), TransformOutputs::DEFAULT)));
            self.out.failures.push(StepFailure {
                step: id.clone(),
                reason: prompt.to_owned(),
                sinks,
                message,
                is_raw: false,
                awaits_approval: true,
                cause: FailureCause::Step,
            });
        }
    }

    /// Outputs a message to a stateful operator.
    fn send_to_operator(&mut self, step: usize, message: Message) {
        self.reached = true;
        if let StepAction::Stateful(stateful) = &self.graph.steps[step].action
            && let Some(messages) = stateful
                .sink
                .and_then(|sink| self.out.by_sink.get_mut(sink))
        {
            messages.push(message);
        }
    }

    /// Sends a message along every edge of a branch, cloning it only if there are several.
    pub(super) fn follow(&mut self, step: usize, branch: &'static str, mut message: Message) {
        self.observer.on_output(branch, &message);
        let graph = self.graph;
        let edges = &graph.topology[step].edges;
        let branch_edges = edges.iter().filter(|edge| edge.is_on_branch(branch));
        let (mut last, mut readers) = (None, 0);
        for edge in branch_edges.clone() {
            let target = &graph.topology[edge.to];
            if target.downstream.intersects(self.only) {
                last = Some(edge);
                readers += usize::from(target.reads_payload);
            } else if !target.downstream.is_empty() {
                // The edge leads to a sink outside `only`, which does not count as filtering.
                self.reached = true;
            }
        }
        let Some(last) = last else { return };
        if readers > 1 {
            // Parse once for all copies. Invalid JSON is reported by the step that needs it.
            drop(message.payload.value());
        }
        for edge in branch_edges {
            if edge.index != last.index && graph.topology[edge.to].downstream.intersects(self.only)
            {
                self.enter(step, edge, message.clone());
            }
        }
        self.enter(step, last, message);
    }

    fn enter(&mut self, from: usize, edge: &CompiledEdge, mut message: Message) {
        let step = edge.to;
        self.observer.on_edge(edge.index, step, &message);
        match &self.graph.steps[step].action {
            StepAction::Sink(..) => {
                self.observer.on_input(step, &message);
                self.deliver(step, message);
            }
            StepAction::Stateful(stateful) => {
                self.observer.on_input(step, &message);
                if stateful.distinguishes_inputs {
                    let from = self.graph.step_infos[from].id.clone();
                    label_side(&mut message, from);
                }
                self.send_to_operator(step, message);
            }
            _ => self.out.pending.push_back((step, message)),
        }
    }

    fn fail(&mut self, step: usize, reason: String) {
        self.reached = true;
        self.observer.on_error(step, &reason);
        let Some(original) = &self.original else {
            return;
        };
        let earlier = self.out.failures[self.first_failure..].iter();
        let earlier = earlier.filter(|failure| !failure.awaits_approval);
        let covered = earlier.fold(SinkSet::default(), |acc, failure| acc.union(failure.sinks));
        // A sink listed in an earlier failure gets the message when that dead letter is replayed.
        let sinks = self.graph.topology[step]
            .downstream
            .intersection(self.only)
            .without(covered);
        if !sinks.is_empty() {
            self.out.failures.push(StepFailure {
                step: self.graph.step_infos[step].id.clone(),
                reason,
                sinks,
                message: original.clone(),
                is_raw: false,
                awaits_approval: false,
                cause: match self.graph.step_infos[step].kind {
                    "validate" => FailureCause::Schema,
                    _ => FailureCause::Step,
                },
            });
        }
    }
}
