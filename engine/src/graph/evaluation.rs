//! One message's way through a graph.

use std::collections::VecDeque;

use hermod_formats::Decoded;
use hermod_sdk::{Message, Metadata, Outlet, Outputs, Text, Transform, TransformError};

use super::{
    Graph, SinkSet,
    branch::ERROR,
    facts::Facts,
    gate::Admission,
    node::{Action, Came, MISS, OnError},
    structure::Edge,
};
use crate::panics;

/// Metadata of a message that goes on though a node has failed on it: the node. Why stands under the name of the branch, [`ERROR`].
const ERROR_NODE: &str = "error_node";

/// Most bytes that all steps together may multiply one message to (I9).
const MULTIPLIED_BYTES_MAX: usize = 128 << 20;

/// Looks on while messages go their way. Nodes and edges are named by their place in the document.
pub(crate) trait Witness {
    /// A message has come to a node.
    fn comes(&mut self, node: usize, message: &Message);

    /// The node could not handle it.
    fn fails(&mut self, node: usize, reason: &str);

    /// The node lets a message out on a branch; an edge may lead on or not.
    fn leaves(&mut self, _branch: &'static str, _message: &Message) {}

    /// That message takes an edge to a node.
    fn takes(&mut self, edge: usize, to: usize, message: &Message);

    /// Whether anybody wants to know how it goes on.
    fn goes_on(&self) -> bool {
        true
    }
}

/// What a graph made of messages; reused from message to message.
#[derive(Debug, Default)]
pub(crate) struct Evaluated {
    /// Messages by sink, in the order of the plan's sinks.
    pub(crate) to: Vec<Vec<Message>>,
    /// Nodes that failed.
    pub(crate) failures: Vec<Failure>,
    /// Messages that reached no sink on purpose.
    pub(crate) filtered: u64,
    /// What nodes have asked for. Where an answer is missing, all else that was made of the message must be [undone](Self::undo).
    pub(crate) facts: Facts,
    // Kept between messages for their memory only.
    outputs: Outputs,
    open: VecDeque<(usize, Message)>,
}

/// A node that failed on a message.
#[derive(Debug)]
pub(crate) struct Failure {
    /// Id of the node.
    pub(crate) node: Text,
    /// Why; no payload.
    pub(crate) reason: String,
    /// Sinks that do not get the message because of this. No two failures of one message name the same sink.
    pub(crate) sinks: SinkSet,
    /// The message as it entered the graph.
    pub(crate) message: Message,
    /// Whether it could not be decoded, so that it is as it came.
    pub(crate) is_raw: bool,
    /// Whether nothing is wrong with it, and a person is to decide.
    pub(crate) is_held: bool,
    pub(crate) cause: FailureCause,
}

/// What made a message fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FailureCause {
    /// A step, a decoder or an encoder.
    Step,
    /// Validation against a schema.
    Schema,
    /// It has crashed the process so many times.
    Crashes(u8),
}

/// Calls a step, decoder or encoder. I13: its panic fails this message only.
fn contained<T>(
    component: &str,
    work: impl FnOnce() -> Result<T, TransformError>,
) -> Result<T, TransformError> {
    let caught = panics::catch(work);
    caught.unwrap_or_else(|panic| Err(TransformError::new(format!("the {component} {panic}"))))
}

impl Evaluated {
    /// Empties everything and keeps the memory.
    pub(crate) fn clear(&mut self) {
        self.to.iter_mut().for_each(Vec::clear);
        self.failures.clear();
        self.filtered = 0;
    }

    /// Takes back what was made of a message that must come again; `filtered` is what it was before.
    pub(crate) fn undo(&mut self, filtered: u64) {
        self.clear();
        self.open.clear();
        self.filtered = filtered;
    }

    fn make_room(&mut self, only: SinkSet) {
        if self.to.len() < only.capacity() {
            self.to.resize_with(only.capacity(), Vec::new);
        }
    }

    /// Returns whether a message was let go of on its way, since nobody wanted to know more.
    pub(crate) fn is_unfinished(&self) -> bool {
        !self.open.is_empty()
    }
}

impl Graph {
    /// Evaluates one message, decoded before if it is as it came: what that makes goes through the graph, each by itself. It enters at its
    /// source, or goes on behind the node that has let it out by itself.
    pub(crate) fn enter(
        &self,
        (message, is_raw): (Message, bool),
        only: SinkSet,
        out: &mut Evaluated,
        witness: &mut impl Witness,
    ) {
        let at = match self.way_in(&message) {
            Some((at, None)) => at,
            Some((at, Some(branch))) => {
                return self.evaluate_from((at, Some(branch)), message, only, out, witness);
            }
            // The graph has no such way any more.
            None => {
                out.filtered += 1;
                return;
            }
        };
        // I13: what the source could not read is a dead letter. Its replay goes through, unless it has no content.
        if let Some(reason) = message.unreadable().map(ToString::to_string) {
            let mut message = message;
            if !message.payload.is_absent() {
                message.metadata.remove(Metadata::UNREADABLE);
            }
            let how = (is_raw, FailureCause::Step);
            return self.refuse((at, message, reason), how, only, out, witness);
        }
        let decoder = self.decoder_at(at);
        let decoder =
            decoder.filter(|decoder| is_raw && (has_payload(&message) || decoder.takes_changes()));
        let Some(decoder) = decoder else {
            return self.admit((at, message), only, out, witness);
        };
        let mut made = Decoded::default();
        if let Err(error) = contained("decoder", || decoder.decode(&message, &mut made)) {
            let how = (true, FailureCause::Step);
            return self.refuse((at, message, error.reason), how, only, out, witness);
        }
        let parts = made.take();
        if parts.is_empty() {
            witness.comes(at, &message);
            out.filtered += 1;
        }
        for part in parts {
            match part.broken {
                None => self.admit((at, part.message), only, out, witness),
                Some(reason) => {
                    let how = (false, FailureCause::Step);
                    self.refuse((at, part.message, reason), how, only, out, witness);
                }
            }
        }
    }

    /// Holds a message against the workflow's schema, and lets it in.
    fn admit(
        &self,
        (at, mut message): (usize, Message),
        only: SinkSet,
        out: &mut Evaluated,
        witness: &mut impl Witness,
    ) {
        let admission = self.gate.as_ref().map(|gate| {
            let caught = panics::catch(|| gate.admit(&mut message));
            caught.unwrap_or_else(|panic| Admission::Refused(format!("schema validation {panic}")))
        });
        match admission {
            None | Some(Admission::Enters) => {
                self.evaluate_from((at, None), message, only, out, witness);
            }
            Some(Admission::Refused(reason)) => {
                let how = (false, FailureCause::Schema);
                self.refuse((at, message, reason), how, only, out, witness);
            }
            // Each sink is written up to there: what delivers to it stops in front of this message.
            Some(Admission::Stops) => {
                witness.comes(at, &message);
                let below = self.places[at].below.and(only);
                out.make_room(only);
                for (sink, to) in out.to.iter_mut().enumerate() {
                    if below.contains(sink) {
                        to.push(message.clone());
                    }
                }
            }
        }
    }

    /// Fails a message that keeps crashing the process, without evaluating it.
    pub(crate) fn quarantine(
        &self,
        (message, is_raw): (Message, bool),
        (deaths, reason): (u8, String),
        only: SinkSet,
        out: &mut Evaluated,
        witness: &mut impl Witness,
    ) {
        let at = self.way_in(&message).map_or(self.sources[0], |(at, _)| at);
        let how = (is_raw, FailureCause::Crashes(deaths));
        self.refuse((at, message, reason), how, only, out, witness);
    }

    /// Notes that a message, or a part of it, does not get beyond the node at which it enters.
    fn refuse(
        &self,
        (at, message, reason): (usize, Message, String),
        (is_raw, cause): (bool, FailureCause),
        only: SinkSet,
        out: &mut Evaluated,
        witness: &mut impl Witness,
    ) {
        witness.comes(at, &message);
        witness.fails(at, &reason);
        let sinks = self.places[at].below.and(only);
        if !sinks.is_empty() {
            out.failures.push(Failure {
                node: self.infos[at].id.clone(),
                reason,
                sinks,
                message,
                is_raw,
                is_held: false,
                cause,
            });
        }
    }

    /// Returns where a message goes on: at the node of its source, or behind a branch of another node.
    pub(super) fn way_in(&self, message: &Message) -> Option<(usize, Option<&'static str>)> {
        let Some(outlet) = message.outlet() else {
            return Some((self.sources[0], None));
        };
        let at = self.infos.iter().position(|info| info.id == outlet.node)?;
        let node = &self.nodes[at];
        if let Action::Source(_) = node.action {
            return Some((at, None));
        }
        Some((at, Some(node.branches.find(&outlet.branch)?)))
    }

    /// Evaluates one message from its source on for the sinks of `only`; nodes that lead to none of them are not visited.
    #[cfg(test)]
    pub(crate) fn evaluate(
        &self,
        message: Message,
        only: SinkSet,
        out: &mut Evaluated,
        witness: &mut impl Witness,
    ) {
        self.evaluate_from((self.sources[0], None), message, only, out, witness);
    }

    /// Evaluates a message from a node on, or from its branch. Nodes that lead to no sink of `only` are not visited.
    fn evaluate_from(
        &self,
        (at, branch): (usize, Option<&'static str>),
        message: Message,
        only: SinkSet,
        out: &mut Evaluated,
        witness: &mut impl Witness,
    ) {
        out.make_room(only);
        let mut outputs = std::mem::take(&mut out.outputs);
        // Cheap: text and bytes are shared, and nothing is parsed yet.
        let original = self.fallible.intersects(only).then(|| Message {
            payload: message.payload.unread(),
            ..message.clone()
        });
        let failed = out.failures.len();
        let mut walk = Walk {
            graph: self,
            only,
            original,
            failed,
            out,
            witness,
            reached: false,
            multiplied: 0,
        };
        match branch {
            None => walk.visit(at, message, &mut outputs),
            Some(branch) => walk.follow(at, branch, message),
        }
        while walk.witness.goes_on()
            && let Some((at, message)) = walk.out.open.pop_front()
        {
            walk.visit(at, message, &mut outputs);
        }
        let filtered = !walk.reached;
        out.filtered += u64::from(filtered);
        out.outputs = outputs;
    }
}

/// Whether there is anything to decode or encode: events of whole tables, and what stands for a deletion, say all in
/// other ways.
fn has_payload(message: &Message) -> bool {
    message.table_event().is_none() && !message.payload.is_absent()
}

struct Walk<'a, W> {
    graph: &'a Graph,
    only: SinkSet,
    original: Option<Message>,
    /// Where this message's failures begin.
    failed: usize,
    out: &'a mut Evaluated,
    witness: &'a mut W,
    /// Whether a sink was reached, or would have been had it been asked for, or a node failed.
    reached: bool,
    /// Bytes that steps have added by multiplying the message.
    multiplied: usize,
}

impl<W: Witness> Walk<'_, W> {
    fn visit(&mut self, at: usize, message: Message, outputs: &mut Outputs) {
        self.witness.comes(at, &message);
        match &self.graph.nodes[at].action {
            Action::Source(_) => self.follow(at, Outputs::DEFAULT, message),
            Action::Sink(..) => self.deliver(at, message),
            Action::Memory(_) => self.remember(at, message),
            Action::Approve(question) => self.hold(at, question, message),
            Action::Transform(_) | Action::Lookup(_)
                if message.table_event().is_some() && self.graph.nodes[at].reads_payload =>
            {
                self.pass_on(at, message);
            }
            action @ (Action::Transform(_) | Action::Lookup(_)) => {
                let goes_on = self.graph.places[at].takes_failures
                    || self.graph.nodes[at].on_error != OnError::Fail;
                let came = goes_on.then(|| message.clone());
                match contained("step", || self.apply(at, action, message, outputs)) {
                    Ok(Came::Early) => self.reached = true,
                    Ok(Came::Out) => {
                        for (branch, message) in outputs.drain() {
                            self.follow(at, branch, message);
                        }
                    }
                    Err(error) => {
                        // What it put out before it failed would go on beside the dead letter.
                        drop(outputs.drain());
                        match came {
                            Some(came) => self.go_on(at, came, error.reason),
                            None => self.fail(at, error.reason),
                        }
                    }
                }
            }
        }
    }

    /// Has a node work on a message.
    fn apply(
        &mut self,
        at: usize,
        action: &Action,
        message: Message,
        outputs: &mut Outputs,
    ) -> Result<Came, TransformError> {
        match action {
            Action::Lookup(lookup) => {
                let mut edges = self.graph.places[at].edges.iter();
                let leads_misses_on = edges.any(|edge| edge.is_along(MISS));
                let facts = &mut self.out.facts;
                lookup.apply(at, message, leads_misses_on, (outputs, facts))
            }
            Action::Transform(transform) => self.transform(&**transform, message, outputs),
            _ => Ok(Came::Out),
        }
    }

    /// Applies a step, within the limit on what all steps together make of one message (I9).
    fn transform(
        &mut self,
        step: &dyn Transform,
        message: Message,
        outputs: &mut Outputs,
    ) -> Result<Came, TransformError> {
        if self.multiplied <= MULTIPLIED_BYTES_MAX {
            step.apply(message, outputs)?;
            self.multiplied += outputs.multiplied_bytes();
        }
        if self.multiplied > MULTIPLIED_BYTES_MAX {
            let mib = MULTIPLIED_BYTES_MAX >> 20;
            return Err(TransformError::new(format!(
                "the steps multiply the message to more than {mib} MiB; send it in smaller messages"
            )));
        }
        Ok(Came::Out)
    }

    /// Does with a message on which a node has failed what the graph says: along the branch `error`, on with a mark, or nowhere.
    fn go_on(&mut self, at: usize, mut message: Message, reason: String) {
        self.witness.fails(at, &reason);
        message.metadata.set(ERROR, reason);
        message
            .metadata
            .set(ERROR_NODE, self.graph.infos[at].id.clone());
        if self.graph.places[at].takes_failures {
            self.follow(at, ERROR, message);
        } else if self.graph.nodes[at].on_error == OnError::Continue {
            self.follow(at, Outputs::DEFAULT, message);
        }
    }

    /// Sends an event of a whole table past a node that looks at rows, along all of its branches: it concerns the rows of each.
    fn pass_on(&mut self, at: usize, message: Message) {
        let branches = &self.graph.nodes[at].branches;
        let Some((last, others)) = branches.keys().split_last() else {
            return;
        };
        let edges = &self.graph.places[at].edges;
        let beside = branches.beside().iter();
        let beside = beside.filter(|branch| edges.iter().any(|edge| edge.is_along(branch)));
        let others = others.iter().chain(beside);
        for branch in others {
            self.follow(at, branch, message.clone());
        }
        self.follow(at, last, message);
    }

    /// Hands a message to the sink that a node stands for, in the format that it gets.
    fn deliver(&mut self, at: usize, mut message: Message) {
        self.reached = true;
        let Action::Sink(sink, encoder) = &self.graph.nodes[at].action else {
            return;
        };
        let encoder = encoder.as_ref();
        if let Some(encoder) =
            encoder.filter(|encoder| has_payload(&message) || encoder.takes_changes())
        {
            message = match contained("encoder", || encoder.encode(message)) {
                Ok(message) => message,
                Err(error) => return self.fail(at, error.reason),
            };
        }
        if let Some(to) = sink.and_then(|sink| self.out.to.get_mut(sink)) {
            to.push(message);
        }
    }

    /// Keeps a message as a dead letter, which goes on behind the node when it is put back.
    fn hold(&mut self, at: usize, question: &str, mut message: Message) {
        self.reached = true;
        self.witness.fails(at, question);
        let (id, sinks) = (&self.graph.infos[at].id, self.graph.places[at].below);
        let sinks = sinks.and(self.only);
        if !sinks.is_empty() {
            message.set_outlet(Some(Outlet::new(id.clone(), Outputs::DEFAULT)));
            self.out.failures.push(Failure {
                node: id.clone(),
                reason: question.to_owned(),
                sinks,
                message,
                is_raw: false,
                is_held: true,
                cause: FailureCause::Step,
            });
        }
    }

    /// Hands a message to a node that remembers.
    fn remember(&mut self, at: usize, message: Message) {
        self.reached = true;
        if let Action::Memory(memory) = &self.graph.nodes[at].action
            && let Some(to) = memory.sink.and_then(|sink| self.out.to.get_mut(sink))
        {
            to.push(message);
        }
    }

    /// Sends a message on along every edge of a branch; it is cloned only where there are several.
    fn follow(&mut self, at: usize, branch: &'static str, mut message: Message) {
        self.witness.leaves(branch, &message);
        let graph = self.graph;
        let edges = &graph.places[at].edges;
        let along = edges.iter().filter(|edge| edge.is_along(branch));
        let (mut last, mut readers) = (None, 0);
        for edge in along.clone() {
            let place = &graph.places[edge.to];
            if place.below.intersects(self.only) {
                last = Some(edge);
                readers += usize::from(place.reads_payload);
            } else if !place.below.is_empty() {
                // It goes on to a sink that is not asked for; that is no filtering.
                self.reached = true;
            }
        }
        let Some(last) = last else { return };
        if readers > 1 {
            // Parsed once for all copies; what is not JSON is told by the node that needs it.
            drop(message.payload.value());
        }
        for edge in along {
            if edge.at != last.at && graph.places[edge.to].below.intersects(self.only) {
                self.enter(at, edge, message.clone());
            }
        }
        self.enter(at, last, message);
    }

    fn enter(&mut self, from: usize, edge: &Edge, mut message: Message) {
        let at = edge.to;
        self.witness.takes(edge.at, at, &message);
        match &self.graph.nodes[at].action {
            Action::Sink(..) => {
                self.witness.comes(at, &message);
                self.deliver(at, message);
            }
            Action::Memory(memory) => {
                self.witness.comes(at, &message);
                if memory.tells_apart {
                    let from = self.graph.infos[from].id.clone();
                    message.set_outlet(Some(Outlet::new(from, "")));
                }
                self.remember(at, message);
            }
            _ => self.out.open.push_back((at, message)),
        }
    }

    fn fail(&mut self, at: usize, reason: String) {
        self.reached = true;
        self.witness.fails(at, &reason);
        let Some(original) = &self.original else {
            return;
        };
        let earlier = self.out.failures[self.failed..].iter();
        let earlier = earlier.filter(|failure| !failure.is_held);
        let known = earlier.fold(SinkSet::default(), |all, failure| all.or(failure.sinks));
        // A sink that an earlier failure names gets the message again by that dead letter.
        let sinks = self.graph.places[at].below.and(self.only).without(known);
        if !sinks.is_empty() {
            self.out.failures.push(Failure {
                node: self.graph.infos[at].id.clone(),
                reason,
                sinks,
                message: original.clone(),
                is_raw: false,
                is_held: false,
                cause: match self.graph.infos[at].kind {
                    "validate" => FailureCause::Schema,
                    _ => FailureCause::Step,
                },
            });
        }
    }
}
