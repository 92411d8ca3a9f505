//! Counts the messages that reach each step and traverse each edge during a run.
//!
//! The dispatcher and lagging sinks evaluate the same messages, each along the paths to its own
//! sinks. At each step, only the first evaluator to get there counts a message, so it is counted
//! once.

use std::{
    collections::HashMap,
    ops::Range,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

use hermod_sdk::{Message, Text};

use crate::{
    graph::{CompiledGraph, GraphObserver, SinkSet},
    primitives::{clock, mutex::Mutex},
};

/// Maximum length of a stored error reason, in bytes.
const REASON_BYTES_MAX: usize = 1_000;

/// Counts for all steps and edges since the start of the run.
#[derive(Clone, Debug, Default)]
pub struct GraphCounts {
    /// Counts by step, in document order.
    pub nodes: Vec<StepCount>,
    /// Counts by edge, in document order.
    pub edges: Vec<EdgeCount>,
}

/// Counts for a step since the start of the run.
#[derive(Clone, Debug, Default)]
pub struct StepCount {
    /// ID of the step.
    pub id: Text,
    /// Number of messages received.
    pub processed: u64,
    /// Number of messages that failed. For a sink, those that became dead letters.
    pub errors: u64,
    /// The most recent error.
    pub last_error: Option<LastError>,
}

/// The most recent failure to process a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LastError {
    /// The reason, which never includes a payload.
    pub reason: String,
    /// Time of the failure, in milliseconds since the Unix epoch.
    pub time_ms: i64,
}

impl LastError {
    /// Creates an error with the current time.
    pub(crate) fn now(reason: &str) -> Self {
        let end = reason.floor_char_boundary(REASON_BYTES_MAX);
        Self {
            reason: reason[..end].to_owned(),
            time_ms: clock::now_ms(),
        }
    }
}

/// Count for an edge since the start of the run.
#[derive(Clone, Debug, Default)]
pub struct EdgeCount {
    /// ID of the edge.
    pub id: Text,
    /// Number of messages that traversed the edge.
    pub passed: u64,
}

/// Shared counters of one graph.
pub(crate) struct GraphCounters {
    steps: Vec<StepCounters>,
    edges: Vec<AtomicU64>,
    /// The sequence number after the last message that was counted as filtered.
    filtered_until: AtomicU64,
}

#[derive(Default)]
struct StepCounters {
    processed: AtomicU64,
    errors: AtomicU64,
    last_error: Mutex<Option<LastError>>,
    /// Messages below this sequence number have been, or are being, counted at this step.
    claimed: AtomicU64,
}

impl GraphCounters {
    pub(crate) fn new(graph: &CompiledGraph) -> Self {
        Self {
            steps: graph
                .steps()
                .iter()
                .map(|_| StepCounters::default())
                .collect(),
            edges: graph.edges().iter().map(|_| AtomicU64::new(0)).collect(),
            filtered_until: AtomicU64::new(0),
        }
    }

    /// Adds these counts to those of another graph version, matching steps and edges by ID.
    pub(crate) fn add_to(&self, graph: &CompiledGraph, counts: &mut GraphCounts) {
        let mut steps: HashMap<Text, &mut StepCount> = HashMap::new();
        steps.extend(
            counts
                .nodes
                .iter_mut()
                .map(|entry| (entry.id.clone(), entry)),
        );
        for (step, info) in self.steps.iter().zip(graph.steps()) {
            let Some(count) = steps.get_mut(&info.id) else {
                continue;
            };
            count.processed += step.processed.load(Relaxed);
            count.errors += step.errors.load(Relaxed);
            let last_error = step.last_error.lock().clone();
            let time_ms = |last_error: &Option<LastError>| {
                last_error.as_ref().map(|last_error| last_error.time_ms)
            };
            if time_ms(&last_error) > time_ms(&count.last_error) {
                count.last_error = last_error;
            }
        }
        let mut edges: HashMap<Text, &mut EdgeCount> = HashMap::new();
        edges.extend(
            counts
                .edges
                .iter_mut()
                .map(|entry| (entry.id.clone(), entry)),
        );
        for (passed, id) in self.edges.iter().zip(graph.edges()) {
            if let Some(count) = edges.get_mut(id) {
                count.passed += passed.load(Relaxed);
            }
        }
    }
}

/// Counts one evaluator's messages locally, and publishes the sums after each chunk.
#[derive(Default)]
pub(crate) struct EvaluatorCounters {
    /// Sequence number of the message being evaluated.
    pub(crate) seq: u64,
    /// For each step, the first sequence number that this evaluator counts.
    count_from: Vec<u64>,
    processed: Vec<u64>,
    errors: Vec<u64>,
    passed: Vec<u64>,
    last_errors: Vec<(usize, LastError)>,
    /// After [`reserve`](Self::reserve), the first sequence number that is counted as filtered.
    reserved_from: Option<u64>,
}

impl EvaluatorCounters {
    /// Claims the messages below `end` for good, so that later ones can be evaluated before them.
    pub(crate) fn reserve(
        &mut self,
        graph: &CompiledGraph,
        counters: &GraphCounters,
        sinks: SinkSet,
        end: u64,
    ) {
        self.begin(graph, counters, sinks, end);
        self.reserved_from = Some(counters.filtered_until.fetch_max(end, Relaxed));
    }

    /// Returns whether this is the first evaluator to find the current message filtered.
    pub(crate) fn claim_filtered(&self, counters: &GraphCounters) -> bool {
        let count_from = self
            .reserved_from
            .unwrap_or_else(|| counters.filtered_until.fetch_max(self.seq + 1, Relaxed));
        count_from <= self.seq
    }

    /// Claims the messages below `end` at the steps that lead to any of the given sinks.
    pub(crate) fn begin(
        &mut self,
        graph: &CompiledGraph,
        counters: &GraphCounters,
        sinks: SinkSet,
        end: u64,
    ) {
        if self.reserved_from.is_some() {
            return;
        }
        let step_count = counters.steps.len();
        self.count_from.clear();
        self.processed.resize(step_count, 0);
        self.errors.resize(step_count, 0);
        self.passed.resize(counters.edges.len(), 0);
        for (index, step) in counters.steps.iter().enumerate() {
            let is_reached =
                graph.is_source(index) || graph.downstream_sinks(index).intersects(sinks);
            self.count_from.push(if is_reached {
                step.claimed.fetch_max(end, Relaxed)
            } else {
                end
            });
        }
    }

    /// Releases the claim on trailing messages that were not evaluated after all.
    pub(crate) fn release(&self, counters: &GraphCounters, unevaluated: Range<u64>) {
        if self.reserved_from.is_some() {
            return;
        }
        for (step, count_from) in counters.steps.iter().zip(&self.count_from) {
            if *count_from < unevaluated.end {
                let claimed = unevaluated.start.max(*count_from);
                // If another evaluator has claimed more since, they stay uncounted.
                let released =
                    (step.claimed).compare_exchange(unevaluated.end, claimed, Relaxed, Relaxed);
                released.ok();
            }
        }
    }

    /// Returns whether the current message reaches this step for the first time.
    pub(crate) fn is_first(&self, step: usize) -> bool {
        self.seq >= self.count_from[step]
    }

    /// Returns how many rows of the current message reach this step for the first time. A block has
    /// the sequence number of its last row.
    fn new_rows(&self, step: usize, message: &Message) -> u64 {
        let uncounted = (self.seq + 1).saturating_sub(self.count_from[step]);
        uncounted.min(message.row_count() as u64)
    }

    /// Publishes the counts, and calls the callback with each step's processed and failed counts.
    pub(crate) fn end(
        &mut self,
        counters: &GraphCounters,
        mut on_step: impl FnMut(usize, u64, u64),
    ) {
        for (index, step) in counters.steps.iter().enumerate() {
            let processed = std::mem::take(&mut self.processed[index]);
            let errors = std::mem::take(&mut self.errors[index]);
            if processed > 0 {
                step.processed.fetch_add(processed, Relaxed);
                step.errors.fetch_add(errors, Relaxed);
                on_step(index, processed, errors);
            }
        }
        for (passed, edge) in self.passed.iter_mut().zip(&counters.edges) {
            match std::mem::take(passed) {
                0 => {}
                passed => {
                    edge.fetch_add(passed, Relaxed);
                }
            }
        }
        for (index, last_error) in self.last_errors.drain(..) {
            *counters.steps[index].last_error.lock() = Some(last_error);
        }
    }
}

impl GraphObserver for EvaluatorCounters {
    fn on_input(&mut self, step: usize, message: &Message) {
        self.processed[step] += self.new_rows(step, message);
    }

    fn on_error(&mut self, step: usize, reason: &str) {
        if !self.is_first(step) {
            return;
        }
        self.errors[step] += 1;
        // Only the latest error of each step is kept.
        self.last_errors.retain(|(index, _)| *index != step);
        self.last_errors.push((step, LastError::now(reason)));
    }

    fn on_edge(&mut self, edge: usize, to: usize, message: &Message) {
        self.passed[edge] += self.new_rows(to, message);
    }
}
