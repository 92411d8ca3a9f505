//! What a run counts: the messages that come to each node and take each edge.
//!
//! The shared pass and the sinks that lag evaluate the same messages, each the part that leads to its sinks. A message
//! is counted at a place by whoever brings it there first, so that it counts once.

use std::{
    collections::HashMap,
    ops::Range,
    sync::{
        Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use hermod_sdk::{Message, Text};

use crate::{
    clock,
    graph::{Graph, SinkSet, Witness},
};

/// Longest reason that is kept, in bytes.
const REASON_BYTES_MAX: usize = 1_000;

/// Counts of all nodes and edges since a run began.
#[derive(Clone, Debug, Default)]
pub struct Counts {
    /// By node, in the order of the document.
    pub nodes: Vec<NodeCount>,
    /// By edge, in the order of the document.
    pub edges: Vec<EdgeCount>,
}

/// What a node has done since the run began.
#[derive(Clone, Debug, Default)]
pub struct NodeCount {
    /// Id of the node.
    pub id: Text,
    /// Messages that came to it.
    pub processed: u64,
    /// Messages that it could not handle; for a sink those that became dead letters.
    pub errors: u64,
    /// The latest of them.
    pub last_error: Option<LastError>,
}

/// Why a message could not be handled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LastError {
    /// The reason; no payload.
    pub reason: String,
    /// When, in milliseconds since 1970.
    pub time_ms: i64,
}

impl LastError {
    /// Remembers a reason as of now.
    pub(crate) fn now(reason: &str) -> Self {
        let end = reason.floor_char_boundary(REASON_BYTES_MAX);
        Self {
            reason: reason[..end].to_owned(),
            time_ms: clock::now_ms(),
        }
    }
}

/// What has taken an edge since the run began.
#[derive(Clone, Debug, Default)]
pub struct EdgeCount {
    /// Id of the edge.
    pub id: Text,
    /// Messages that took it.
    pub passed: u64,
}

/// The counts of one graph.
pub(crate) struct Tally {
    nodes: Vec<Node>,
    edges: Vec<AtomicU64>,
}

#[derive(Default)]
struct Node {
    processed: AtomicU64,
    errors: AtomicU64,
    last_error: Mutex<Option<LastError>>,
    /// Messages below this number are counted here, or being counted.
    claimed: AtomicU64,
}

impl Tally {
    pub(crate) fn of(graph: &Graph) -> Self {
        Self {
            nodes: graph.nodes().iter().map(|_| Node::default()).collect(),
            edges: graph.edges().iter().map(|_| AtomicU64::new(0)).collect(),
        }
    }

    /// Adds the counts to those of another version of the graph, where a node or an edge has the same id.
    pub(crate) fn add_to(&self, graph: &Graph, counts: &mut Counts) {
        let mut nodes: HashMap<Text, &mut NodeCount> = HashMap::new();
        nodes.extend(counts.nodes.iter_mut().map(|one| (one.id.clone(), one)));
        for (node, info) in self.nodes.iter().zip(graph.nodes()) {
            let Some(count) = nodes.get_mut(&info.id) else {
                continue;
            };
            count.processed += node.processed.load(Relaxed);
            count.errors += node.errors.load(Relaxed);
            let last = lock(&node.last_error).clone();
            let time = |last: &Option<LastError>| last.as_ref().map(|last| last.time_ms);
            if time(&last) > time(&count.last_error) {
                count.last_error = last;
            }
        }
        let mut edges: HashMap<Text, &mut EdgeCount> = HashMap::new();
        edges.extend(counts.edges.iter_mut().map(|one| (one.id.clone(), one)));
        for (passed, id) in self.edges.iter().zip(graph.edges()) {
            if let Some(count) = edges.get_mut(id) {
                count.passed += passed.load(Relaxed);
            }
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Counts one evaluator's messages without sharing anything, and hands the sums over after each chunk.
#[derive(Default)]
pub(crate) struct Counting {
    /// Number of the message that is evaluated.
    pub(crate) seq: u64,
    /// By node: from which number on messages are ours to count.
    ours: Vec<u64>,
    processed: Vec<u64>,
    errors: Vec<u64>,
    passed: Vec<u64>,
    last_errors: Vec<(usize, LastError)>,
}

impl Counting {
    /// Begins with messages below `end`, for the nodes that lead to one of these sinks.
    pub(crate) fn begin(&mut self, (graph, tally): (&Graph, &Tally), only: SinkSet, end: u64) {
        let nodes = tally.nodes.len();
        self.ours.clear();
        self.processed.resize(nodes, 0);
        self.errors.resize(nodes, 0);
        self.passed.resize(tally.edges.len(), 0);
        for (at, node) in tally.nodes.iter().enumerate() {
            let comes_here = graph.is_source(at) || graph.sinks_below(at).intersects(only);
            self.ours.push(if comes_here {
                node.claimed.fetch_max(end, Relaxed)
            } else {
                end
            });
        }
    }

    /// Gives up the claim on the last messages, which were not evaluated after all.
    pub(crate) fn release(&self, tally: &Tally, rest: Range<u64>) {
        for (node, ours) in tally.nodes.iter().zip(&self.ours) {
            if *ours < rest.end {
                let claimed = rest.start.max(*ours);
                // If another evaluator has claimed more since, they stay uncounted.
                let released = (node.claimed).compare_exchange(rest.end, claimed, Relaxed, Relaxed);
                released.ok();
            }
        }
    }

    /// Returns whether this message was not at a node before.
    pub(crate) fn is_first(&self, node: usize) -> bool {
        self.seq >= self.ours[node]
    }

    /// Hands everything over; `each` is told what a node has processed, and what it could not.
    pub(crate) fn end(&mut self, tally: &Tally, mut each: impl FnMut(usize, u64, u64)) {
        for (at, node) in tally.nodes.iter().enumerate() {
            let processed = std::mem::take(&mut self.processed[at]);
            let errors = std::mem::take(&mut self.errors[at]);
            if processed > 0 {
                node.processed.fetch_add(processed, Relaxed);
                node.errors.fetch_add(errors, Relaxed);
                each(at, processed, errors);
            }
        }
        for (passed, edge) in self.passed.iter_mut().zip(&tally.edges) {
            match std::mem::take(passed) {
                0 => {}
                passed => {
                    edge.fetch_add(passed, Relaxed);
                }
            }
        }
        for (at, last) in self.last_errors.drain(..) {
            *lock(&tally.nodes[at].last_error) = Some(last);
        }
    }
}

impl Witness for Counting {
    fn comes(&mut self, node: usize, _: &Message) {
        self.processed[node] += u64::from(self.is_first(node));
    }

    fn fails(&mut self, node: usize, reason: &str) {
        if !self.is_first(node) {
            return;
        }
        self.errors[node] += 1;
        // Only the latest of a node is shown.
        self.last_errors.retain(|(at, _)| *at != node);
        self.last_errors.push((node, LastError::now(reason)));
    }

    fn takes(&mut self, edge: usize, to: usize, _: &Message) {
        self.passed[edge] += u64::from(self.is_first(to));
    }
}
