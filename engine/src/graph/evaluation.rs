//! Evaluates one message through a graph.

mod row_changes;
mod walk;

use std::{collections::VecDeque, sync::Arc};

use hermod_formats::DecoderOutput;
use hermod_sdk::{Message, MessageMetadata, Operation, Text, TransformError, TransformOutputs};

use self::walk::GraphWalk;
use super::{
    CompiledGraph, EvaluationPosition, SinkSet, lookups::LookupResults, operator::branch_name,
    schema_gate::SchemaVerdict, step::StepAction,
};
use crate::primitives::panics;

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

/// An observer that ignores all events.
pub(crate) struct Unobserved;

impl GraphObserver for Unobserved {
    fn on_input(&mut self, _: usize, _: &Message) {}
    fn on_error(&mut self, _: usize, _: &str) {}
    fn on_edge(&mut self, _: usize, _: usize, _: &Message) {}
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
    pub(crate) position: Arc<EvaluationPosition>,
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
    /// Nothing has failed: this is the output for a sink that had already passed the message.
    Rerouted,
}

/// Calls a step, decoder or encoder. I13: a panic fails only this message.
fn catch_panic<T>(
    component: &str,
    work: impl FnOnce() -> Result<T, TransformError>,
) -> Result<T, TransformError> {
    let result = panics::catch(work);
    result.unwrap_or_else(|panic| Err(TransformError::new(format!("the {component} {panic}"))))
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
        let step = match self.entry_point(&message) {
            Some((step, None)) => step,
            Some((step, Some(branch))) => {
                return self.evaluate_from(step, Some(branch), message, only, out, observer);
            }
            // That step or branch no longer exists.
            None => {
                out.filtered += 1;
                return;
            }
        };
        out.position.set_step(step);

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
            return self.reject(step, message, failure, only, out, observer);
        }
        let decoder = self.decoder_at(step);
        let decoder =
            decoder.filter(|decoder| is_raw && (has_payload(&message) || decoder.takes_changes()));
        let Some(decoder) = decoder else {
            return self.admit(step, message, only, out, observer);
        };
        let mut output = DecoderOutput::default();
        if let Err(error) = catch_panic("decoder", || decoder.decode(&message, &mut output)) {
            let failure = EntryFailure {
                reason: error.reason,
                is_raw: true,
                cause: FailureCause::Step,
            };
            return self.reject(step, message, failure, only, out, observer);
        }
        let parts = output.take();
        if parts.is_empty() {
            observer.on_input(step, &message);
            out.filtered += 1;
        }
        for part in parts {
            match part.broken {
                None => self.admit(step, part.message, only, out, observer),
                Some(reason) => {
                    let failure = EntryFailure {
                        reason,
                        is_raw: false,
                        cause: FailureCause::Step,
                    };
                    self.reject(step, part.message, failure, only, out, observer);
                }
            }
        }
    }

    /// Validates a message against the workflow's schema, then evaluates it.
    fn admit(
        &self,
        step: usize,
        mut message: Message,
        only: SinkSet,
        out: &mut EvaluationOutput,
        observer: &mut impl GraphObserver,
    ) {
        let admission = self.schema_gate.as_ref().map(|gate| {
            let result = panics::catch(|| gate.admit(&mut message));
            result.unwrap_or_else(|panic| {
                SchemaVerdict::Rejected(format!("schema validation {panic}"))
            })
        });
        match admission {
            None | Some(SchemaVerdict::Accepted) => {
                self.evaluate_from(step, None, message, only, out, observer);
            }
            Some(SchemaVerdict::Rejected(reason)) => {
                let failure = EntryFailure {
                    reason,
                    is_raw: false,
                    cause: FailureCause::Schema,
                };
                self.reject(step, message, failure, only, out, observer);
            }
            // Forward it to every sink, whose writer delivers the earlier messages and stops at
            // this one.
            Some(SchemaVerdict::Stop) => {
                observer.on_input(step, &message);
                let downstream = self.topology[step].downstream.intersection(only);
                out.ensure_capacity(only);
                for (sink, messages) in out.by_sink.iter_mut().enumerate() {
                    if downstream.contains(sink) {
                        messages.push(message.clone());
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
        let step = self
            .entry_point(&message)
            .map_or(self.sources[0], |(step, _)| step);
        let failure = EntryFailure {
            reason,
            is_raw,
            cause: FailureCause::Crashes(crashes),
        };
        self.reject(step, message, failure, only, out, observer);
    }

    /// Fails a message that an operator no longer wants to wait for at a step.
    pub(crate) fn abandon(
        &self,
        input: GraphInput,
        step: usize,
        reason: String,
        only: SinkSet,
        out: &mut EvaluationOutput,
        observer: &mut impl GraphObserver,
    ) {
        let failure = EntryFailure {
            reason,
            is_raw: input.is_raw && self.decoder_of(&input.message).is_some(),
            cause: FailureCause::Step,
        };
        self.reject(step, input.message, failure, only, out, observer);
    }

    /// Records that a message, or a part of it, failed at its entry step.
    fn reject(
        &self,
        step: usize,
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
        observer.on_input(step, &message);
        observer.on_error(step, &reason);
        let sinks = self.topology[step].downstream.intersection(only);
        if !sinks.is_empty() {
            out.failures.push(StepFailure {
                step: self.step_infos[step].id.clone(),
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
        let Some(resume_point) = message.resume_point() else {
            return Some((self.sources[0], None));
        };
        let index = self
            .step_infos
            .iter()
            .position(|info| info.id == resume_point.node)?;
        let step = &self.steps[index];
        if let StepAction::Source(_) = step.action {
            return Some((index, None));
        }
        Some((index, Some(step.branches.find(branch_name(resume_point))?)))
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
        step: usize,
        branch: Option<&'static str>,
        message: Message,
        only: SinkSet,
        out: &mut EvaluationOutput,
        observer: &mut impl GraphObserver,
    ) {
        out.ensure_capacity(only);
        let mut outputs = std::mem::take(&mut out.outputs);
        // Cheap: strings and bytes are shared, and nothing has been parsed yet.
        let original = self.fallible_sinks.intersects(only).then(|| Message {
            payload: message.payload.unread(),
            ..message.clone()
        });
        let first_failure = out.failures.len();
        let may_exit = self.row_sinks.intersects(only)
            && matches!(message.operation, Operation::Update | Operation::Delete);
        let starts = out
            .by_sink
            .iter()
            .take(if may_exit { usize::MAX } else { 0 });
        let starts: Vec<usize> = starts.map(Vec::len).collect();
        let mut walk = GraphWalk {
            graph: self,
            only,
            original,
            first_failure,
            out,
            observer,
            reached: false,
            expanded_bytes: 0,
            exits: Vec::new(),
        };
        match branch {
            None => walk.visit(step, message, &mut outputs),
            Some(branch) => walk.follow(step, branch, message),
        }
        while walk.observer.should_continue()
            && let Some((step, message)) = walk.out.pending.pop_front()
        {
            walk.visit(step, message, &mut outputs);
        }
        let (filtered, exits) = (!walk.reached, walk.exits);
        out.filtered += u64::from(filtered);
        out.outputs = outputs;
        if may_exit && !exits.is_empty() && !out.is_unfinished() {
            self.follow_exits(exits, &starts, only, out, observer);
        }
    }
}

/// Returns whether there is a payload to decode or encode. Table-level events and tombstones have
/// none.
fn has_payload(message: &Message) -> bool {
    message.table_event().is_none() && !message.payload.is_absent()
}
