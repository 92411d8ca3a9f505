//! Evaluates one message through a graph.

use std::collections::VecDeque;

use hermod_formats::DecoderOutput;
use hermod_sdk::{
    Message, MessageMetadata, StepOutput, Text, Transform, TransformError, TransformOutputs,
};

use super::{
    CompiledGraph, SinkSet,
    branch::ERROR,
    lookups::LookupResults,
    schema_gate::SchemaVerdict,
    step::{MISS, StepAction, StepErrorPolicy, StepProgress},
    topology::CompiledEdge,
};
use crate::primitives::panics;

/// Metadata key for the ID of the step that failed on a message that continues anyway. The reason
/// is stored under the branch name, [`ERROR`].
const ERROR_STEP: &str = "error_node";

/// Maximum bytes that all steps together may expand one message to (I9).
const EXPANSION_BYTES_MAX: usize = 128 << 20;

/// Observes messages as they move through the graph. Steps and edges are identified by their index
/// in the definition.
pub(crate) trait GraphObserver {
    /// Called when a message arrives at a step.
    fn on_input(&mut self, node: usize, message: &Message);

    /// Called when the step fails on the message.
    fn on_error(&mut self, node: usize, reason: &str);

    /// Called when the step emits a message on a branch, whether or not an edge is connected.
    fn on_output(&mut self, _branch: &'static str, _message: &Message) {}

    /// Called when that message takes an edge to a step.
    fn on_edge(&mut self, edge: usize, to: usize, message: &Message);

    /// Returns whether evaluation should continue.
    fn should_continue(&self) -> bool {
        true
    }
}

/// A message that enters the graph.
pub(crate) struct GraphInput {
    pub(crate) message: Message,
    /// Whether the message is as ingested, and must be decoded first.
    pub(crate) is_raw: bool,
}

impl GraphInput {
    /// A message as it was ingested.
    pub(crate) fn raw(message: Message) -> Self {
        Self {
            message,
            is_raw: true,
        }
    }

    /// A message that bypasses the source's decoder.
    pub(crate) fn decoded(message: Message) -> Self {
        Self {
            message,
            is_raw: false,
        }
    }
}

/// Why a message failed at its entry step.
struct EntryFailure {
    reason: String,
    /// Whether the message is as ingested.
    is_raw: bool,
    cause: FailureCause,
}

/// The output of graph evaluation. Reused across messages.
#[derive(Debug, Default)]
pub(crate) struct EvaluationOutput {
    /// Messages per sink, in plan order.
    pub(crate) by_sink: Vec<Vec<Message>>,
    /// Step failures.
    pub(crate) failures: Vec<StepFailure>,
    /// Number of messages that were intentionally filtered out.
    pub(crate) filtered: u64,
    /// Lookups requested by steps. If a result is missing, all other output for the message must be
    /// [undone](Self::undo).
    pub(crate) lookups: LookupResults,
    // Kept between messages only to reuse the allocations.
    outputs: TransformOutputs,
    pending: VecDeque<(usize, Message)>,
}

/// A step's failure on a message.
#[derive(Debug)]
pub(crate) struct StepFailure {
    /// Step ID.
    pub(crate) step: Text,
    /// The reason. Never includes the payload.
    pub(crate) reason: String,
    /// Sinks that do not receive the message as a result. No two failures of one message list the
    /// same sink.
    pub(crate) sinks: SinkSet,
    /// The message as it entered the graph.
    pub(crate) message: Message,
    /// Whether decoding failed, so that the message is as ingested.
    pub(crate) is_raw: bool,
    /// Whether the message is valid and only waiting for approval.
    pub(crate) awaits_approval: bool,
    pub(crate) cause: FailureCause,
}

/// The cause of a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FailureCause {
    /// A step, a decoder or an encoder.
    Step,
    /// Validation against a schema.
    Schema,
    /// The message crashed the process this many times.
    Crashes(u8),
}

/// Calls a step, decoder or encoder. I13: a panic fails only this message.
fn catch_panic<T>(
    component: &str,
    work: impl FnOnce() -> Result<T, TransformError>,
) -> Result<T, TransformError> {
    let caught = panics::catch(work);
    caught.unwrap_or_else(|panic| Err(TransformError::new(format!("the {component} {panic}"))))
}

impl EvaluationOutput {
    /// Clears the output, keeping the allocations.
    pub(crate) fn clear(&mut self) {
        self.by_sink.iter_mut().for_each(Vec::clear);
        self.failures.clear();
        self.filtered = 0;
    }

    /// Discards the output of a message that must be re-evaluated, and restores the previous
    /// `filtered` count.
    pub(crate) fn undo(&mut self, filtered: u64) {
        self.clear();
        self.pending.clear();
        self.filtered = filtered;
    }

    fn ensure_capacity(&mut self, only: SinkSet) {
        if self.by_sink.len() < only.capacity() {
            self.by_sink.resize_with(only.capacity(), Vec::new);
        }
    }

    /// Returns whether the observer stopped evaluation before the message was finished.
    pub(crate) fn is_unfinished(&self) -> bool {
        !self.pending.is_empty()
    }
}

impl CompiledGraph {
    /// Evaluates one message. A raw message is decoded first, and each decoded message is evaluated
    /// separately. A message enters at its source, or resumes after the step that emitted it.
    pub(crate) fn enter(
        &self,
        GraphInput { message, is_raw }: GraphInput,
        only: SinkSet,
        out: &mut EvaluationOutput,
        observer: &mut impl GraphObserver,
    ) {
        let at = match self.entry_point(&message) {
            Some((at, None)) => at,
            Some((at, Some(branch))) => {
                return self.evaluate_from(at, Some(branch), message, only, out, observer);
            }
            // That step or branch no longer exists.
            None => {
                out.filtered += 1;
                return;
            }
        };
        // I13: a message that the source could not read becomes a dead letter. Its replay is
        // evaluated normally unless it has no content.
        if let Some(reason) = message.unreadable().map(ToString::to_string) {
            let mut message = message;
            if !message.payload.is_absent() {
                message.metadata.remove(MessageMetadata::UNREADABLE);
            }
            let failure = EntryFailure {
                reason,
                is_raw,
                cause: FailureCause::Step,
            };
            return self.reject(at, message, failure, only, out, observer);
        }
        let decoder = self.decoder_at(at);
        let decoder =
            decoder.filter(|decoder| is_raw && (has_payload(&message) || decoder.takes_changes()));
        let Some(decoder) = decoder else {
            return self.admit(at, message, only, out, observer);
        };
        let mut output = DecoderOutput::default();
        if let Err(error) = catch_panic("decoder", || decoder.decode(&message, &mut output)) {
            let failure = EntryFailure {
                reason: error.reason,
                is_raw: true,
                cause: FailureCause::Step,
            };
            return self.reject(at, message, failure, only, out, observer);
        }
        let parts = output.take();
        if parts.is_empty() {
            observer.on_input(at, &message);
            out.filtered += 1;
        }
        for part in parts {
            match part.broken {
                None => self.admit(at, part.message, only, out, observer),
                Some(reason) => {
                    let failure = EntryFailure {
                        reason,
                        is_raw: false,
                        cause: FailureCause::Step,
                    };
                    self.reject(at, part.message, failure, only, out, observer);
                }
            }
        }
    }

    /// Validates a message against the workflow's schema, then evaluates it.
    fn admit(
        &self,
        at: usize,
        mut message: Message,
        only: SinkSet,
        out: &mut EvaluationOutput,
        observer: &mut impl GraphObserver,
    ) {
        let admission = self.gate.as_ref().map(|gate| {
            let caught = panics::catch(|| gate.admit(&mut message));
            caught.unwrap_or_else(|panic| {
                SchemaVerdict::Rejected(format!("schema validation {panic}"))
            })
        });
        match admission {
            None | Some(SchemaVerdict::Accepted) => {
                self.evaluate_from(at, None, message, only, out, observer);
            }
            Some(SchemaVerdict::Rejected(reason)) => {
                let failure = EntryFailure {
                    reason,
                    is_raw: false,
                    cause: FailureCause::Schema,
                };
                self.reject(at, message, failure, only, out, observer);
            }
            // Forward it to every sink, whose writer delivers the earlier messages and stops at
            // this one.
            Some(SchemaVerdict::Stop) => {
                observer.on_input(at, &message);
                let downstream = self.topology[at].downstream.intersection(only);
                out.ensure_capacity(only);
                for (sink, to) in out.by_sink.iter_mut().enumerate() {
                    if downstream.contains(sink) {
                        to.push(message.clone());
                    }
                }
            }
        }
    }

    /// Fails a message that keeps crashing the process, without evaluating it.
    pub(crate) fn quarantine(
        &self,
        GraphInput { message, is_raw }: GraphInput,
        crashes: u8,
        reason: String,
        only: SinkSet,
        out: &mut EvaluationOutput,
        observer: &mut impl GraphObserver,
    ) {
        let at = self
            .entry_point(&message)
            .map_or(self.sources[0], |(at, _)| at);
        let failure = EntryFailure {
            reason,
            is_raw,
            cause: FailureCause::Crashes(crashes),
        };
        self.reject(at, message, failure, only, out, observer);
    }

    /// Records that a message, or a part of it, failed at its entry step.
    fn reject(
        &self,
        at: usize,
        message: Message,
        EntryFailure {
            reason,
            is_raw,
            cause,
        }: EntryFailure,
        only: SinkSet,
        out: &mut EvaluationOutput,
        observer: &mut impl GraphObserver,
    ) {
        observer.on_input(at, &message);
        observer.on_error(at, &reason);
        let sinks = self.topology[at].downstream.intersection(only);
        if !sinks.is_empty() {
            out.failures.push(StepFailure {
                step: self.infos[at].id.clone(),
                reason,
                sinks,
                message,
                is_raw,
                awaits_approval: false,
                cause,
            });
        }
    }

    /// Returns where a message enters: at its source step, or on a branch of another step.
    pub(super) fn entry_point(&self, message: &Message) -> Option<(usize, Option<&'static str>)> {
        let Some(outlet) = message.outlet() else {
            return Some((self.sources[0], None));
        };
        let at = self.infos.iter().position(|info| info.id == outlet.node)?;
        let node = &self.steps[at];
        if let StepAction::Source(_) = node.action {
            return Some((at, None));
        }
        Some((at, Some(node.branches.find(&outlet.branch)?)))
    }

    /// Evaluates one message from its source for the sinks in `only`. Steps that lead to none of
    /// them are skipped.
    #[cfg(test)]
    pub(crate) fn evaluate(
        &self,
        message: Message,
        only: SinkSet,
        out: &mut EvaluationOutput,
        observer: &mut impl GraphObserver,
    ) {
        self.evaluate_from(self.sources[0], None, message, only, out, observer);
    }

    /// Evaluates a message starting at a step or at one of its branches. Steps that lead to no sink
    /// in `only` are skipped.
    fn evaluate_from(
        &self,
        at: usize,
        branch: Option<&'static str>,
        message: Message,
        only: SinkSet,
        out: &mut EvaluationOutput,
        observer: &mut impl GraphObserver,
    ) {
        out.ensure_capacity(only);
        let mut outputs = std::mem::take(&mut out.outputs);
        // Cheap: strings and bytes are shared, and nothing has been parsed yet.
        let original = self.fallible.intersects(only).then(|| Message {
            payload: message.payload.unread(),
            ..message.clone()
        });
        let failed = out.failures.len();
        let mut walk = GraphWalk {
            graph: self,
            only,
            original,
            first_failure: failed,
            out,
            observer,
            reached: false,
            expanded_bytes: 0,
        };
        match branch {
            None => walk.visit(at, message, &mut outputs),
            Some(branch) => walk.follow(at, branch, message),
        }
        while walk.observer.should_continue()
            && let Some((at, message)) = walk.out.pending.pop_front()
        {
            walk.visit(at, message, &mut outputs);
        }
        let filtered = !walk.reached;
        out.filtered += u64::from(filtered);
        out.outputs = outputs;
    }
}

/// Returns whether there is a payload to decode or encode. Table-level events and tombstones have
/// none.
fn has_payload(message: &Message) -> bool {
    message.table_event().is_none() && !message.payload.is_absent()
}

struct GraphWalk<'a, W> {
    graph: &'a CompiledGraph,
    only: SinkSet,
    original: Option<Message>,
    /// Index of this message's first failure.
    first_failure: usize,
    out: &'a mut EvaluationOutput,
    observer: &'a mut W,
    /// Whether a step failed or a sink was reached, including a sink outside `only`.
    reached: bool,
    /// Bytes that steps have added by expanding the message.
    expanded_bytes: usize,
}

impl<W: GraphObserver> GraphWalk<'_, W> {
    fn visit(&mut self, at: usize, message: Message, outputs: &mut TransformOutputs) {
        self.observer.on_input(at, &message);
        match &self.graph.steps[at].action {
            StepAction::Source(_) => self.follow(at, TransformOutputs::DEFAULT, message),
            StepAction::Sink(..) => self.deliver(at, message),
            StepAction::Stateful(_) => self.send_to_operator(at, message),
            StepAction::Approve(question) => self.hold_for_approval(at, question, message),
            StepAction::Transform(_) | StepAction::Lookup(_)
                if message.table_event().is_some() && self.graph.steps[at].reads_payload =>
            {
                self.broadcast(at, message);
            }
            action @ (StepAction::Transform(_) | StepAction::Lookup(_)) => {
                let continues = self.graph.topology[at].has_error_edge
                    || self.graph.steps[at].on_error != StepErrorPolicy::Fail;
                let original = continues.then(|| message.clone());
                match catch_panic("step", || self.apply(at, action, message, outputs)) {
                    Ok(StepProgress::Pending) => self.reached = true,
                    Ok(StepProgress::Done) => {
                        for (branch, message) in outputs.drain() {
                            self.follow(at, branch, message);
                        }
                    }
                    Err(error) => {
                        // Discard partial output, which would otherwise be delivered in addition to
                        // the dead letter.
                        drop(outputs.drain());
                        match original {
                            Some(original) => self.handle_error(at, original, error.reason),
                            None => self.fail(at, error.reason),
                        }
                    }
                }
            }
        }
    }

    /// Runs a step on a message.
    fn apply(
        &mut self,
        at: usize,
        action: &StepAction,
        message: Message,
        outputs: &mut TransformOutputs,
    ) -> Result<StepProgress, TransformError> {
        match action {
            StepAction::Lookup(lookup) => {
                let mut edges = self.graph.topology[at].edges.iter();
                let has_miss_edge = edges.any(|edge| edge.is_on_branch(MISS));
                let lookups = &mut self.out.lookups;
                lookup.apply(at, message, has_miss_edge, outputs, lookups)
            }
            StepAction::Transform(transform) => self.transform(&**transform, message, outputs),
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
            self.expanded_bytes += outputs.multiplied_bytes();
        }
        if self.expanded_bytes > EXPANSION_BYTES_MAX {
            let mib = EXPANSION_BYTES_MAX >> 20;
            return Err(TransformError::new(format!(
                "the steps expand the message to more than {mib} MiB; split it into smaller messages"
            )));
        }
        Ok(StepProgress::Done)
    }

    /// Handles a step failure as configured: routes the message to the `error` branch, continues
    /// with error metadata, or drops it.
    fn handle_error(&mut self, at: usize, mut message: Message, reason: String) {
        self.observer.on_error(at, &reason);
        message.metadata.set(ERROR, reason);
        message
            .metadata
            .set(ERROR_STEP, self.graph.infos[at].id.clone());
        if self.graph.topology[at].has_error_edge {
            self.follow(at, ERROR, message);
        } else if self.graph.steps[at].on_error == StepErrorPolicy::Continue {
            self.follow(at, TransformOutputs::DEFAULT, message);
        }
    }

    /// Forwards a table-level event past a row-level step on all of its branches, because it
    /// affects the rows of each.
    fn broadcast(&mut self, at: usize, message: Message) {
        let branches = &self.graph.steps[at].branches;
        let Some((last, others)) = branches.keys().split_last() else {
            return;
        };
        let edges = &self.graph.topology[at].edges;
        let optional = branches.optional().iter();
        let optional = optional.filter(|branch| edges.iter().any(|edge| edge.is_on_branch(branch)));
        let others = others.iter().chain(optional);
        for branch in others {
            self.follow(at, branch, message.clone());
        }
        self.follow(at, last, message);
    }

    /// Encodes a message and outputs it to the sink that a step refers to.
    fn deliver(&mut self, at: usize, mut message: Message) {
        self.reached = true;
        let StepAction::Sink(sink, encoder) = &self.graph.steps[at].action else {
            return;
        };
        let encoder = encoder.as_ref();
        if let Some(encoder) =
            encoder.filter(|encoder| has_payload(&message) || encoder.takes_changes())
        {
            message = match catch_panic("encoder", || encoder.encode(message)) {
                Ok(message) => message,
                Err(error) => return self.fail(at, error.reason),
            };
        }
        if let Some(to) = sink.and_then(|sink| self.out.by_sink.get_mut(sink)) {
            to.push(message);
        }
    }

    /// Stores a message as a dead letter awaiting approval. When replayed, it resumes after the
    /// step.
    fn hold_for_approval(&mut self, at: usize, question: &str, mut message: Message) {
        self.reached = true;
        self.observer.on_error(at, question);
        let (id, sinks) = (&self.graph.infos[at].id, self.graph.topology[at].downstream);
        let sinks = sinks.intersection(self.only);
        if !sinks.is_empty() {
            message.set_outlet(Some(StepOutput::new(id.clone(), TransformOutputs::DEFAULT)));
            self.out.failures.push(StepFailure {
                step: id.clone(),
                reason: question.to_owned(),
                sinks,
                message,
                is_raw: false,
                awaits_approval: true,
                cause: FailureCause::Step,
            });
        }
    }

    /// Outputs a message to a stateful operator.
    fn send_to_operator(&mut self, at: usize, message: Message) {
        self.reached = true;
        if let StepAction::Stateful(memory) = &self.graph.steps[at].action
            && let Some(to) = memory.sink.and_then(|sink| self.out.by_sink.get_mut(sink))
        {
            to.push(message);
        }
    }

    /// Sends a message along every edge of a branch, cloning it only if there are several.
    fn follow(&mut self, at: usize, branch: &'static str, mut message: Message) {
        self.observer.on_output(branch, &message);
        let graph = self.graph;
        let edges = &graph.topology[at].edges;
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
                self.enter(at, edge, message.clone());
            }
        }
        self.enter(at, last, message);
    }

    fn enter(&mut self, from: usize, edge: &CompiledEdge, mut message: Message) {
        let at = edge.to;
        self.observer.on_edge(edge.index, at, &message);
        match &self.graph.steps[at].action {
            StepAction::Sink(..) => {
                self.observer.on_input(at, &message);
                self.deliver(at, message);
            }
            StepAction::Stateful(memory) => {
                self.observer.on_input(at, &message);
                if memory.distinguishes_inputs {
                    let from = self.graph.infos[from].id.clone();
                    message.set_outlet(Some(StepOutput::new(from, "")));
                }
                self.send_to_operator(at, message);
            }
            _ => self.out.pending.push_back((at, message)),
        }
    }

    fn fail(&mut self, at: usize, reason: String) {
        self.reached = true;
        self.observer.on_error(at, &reason);
        let Some(original) = &self.original else {
            return;
        };
        let earlier = self.out.failures[self.first_failure..].iter();
        let earlier = earlier.filter(|failure| !failure.awaits_approval);
        let covered = earlier.fold(SinkSet::default(), |all, failure| all.union(failure.sinks));
        // A sink listed in an earlier failure gets the message when that dead letter is replayed.
        let sinks = self.graph.topology[at]
            .downstream
            .intersection(self.only)
            .without(covered);
        if !sinks.is_empty() {
            self.out.failures.push(StepFailure {
                step: self.graph.infos[at].id.clone(),
                reason,
                sinks,
                message: original.clone(),
                is_raw: false,
                awaits_approval: false,
                cause: match self.graph.infos[at].kind {
                    "validate" => FailureCause::Schema,
                    _ => FailureCause::Step,
                },
            });
        }
    }
}
