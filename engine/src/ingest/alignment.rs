//! Connects the sources of a workflow to its event-time operators.
//!
//! Operators learn which partitions exist and which sources have ended. In return they ask for
//! sources that run ahead to be paused, because those only add state until the others catch up.
//! Flink calls this watermark alignment.

use std::collections::{BTreeMap, BTreeSet};

use hermod_sdk::{Position, SourceBoundedness, Text};
use tokio::sync::watch;

use crate::{
    graph::operator::OutputProgress,
    primitives::{clock, mutex::Mutex},
};

/// What the sources and operators of one run know about each other. Sources are named by their step.
#[derive(Default)]
pub(crate) struct SourceAlignment {
    state: Mutex<AlignmentState>,
    paused: watch::Sender<BTreeSet<Text>>,
}

/// What is known about a source.
#[derive(Clone, Default)]
pub(crate) struct SourceActivity {
    /// The partitions seen so far, if the source has partitions.
    pub(crate) partitions: Option<BTreeSet<Text>>,
    pub(crate) boundedness: SourceBoundedness,
    /// Whether all of its messages are in the buffer.
    pub(crate) has_ended: bool,
    /// The last time at which it was paused.
    pub(crate) paused_at_ms: Option<i64>,
}

/// An operator's request for backpressure.
#[derive(Default)]
pub(crate) struct AlignmentRequest {
    /// The sources to pause.
    pub(crate) ahead: Vec<Text>,
    /// The sources that the operator waits for. No operator can pause these, or two of them could
    /// wait for each other forever.
    pub(crate) awaited: Vec<Text>,
}

/// An operator's progress, which holds for a reader that has reached `seq` in the buffer.
#[derive(Clone)]
pub(crate) struct OutputReport {
    pub(crate) seq: u64,
    pub(crate) progress: OutputProgress,
}

#[derive(Default)]
struct AlignmentState {
    /// The latest report of each operator, by its step.
    outputs: BTreeMap<Text, OutputReport>,
    sources: BTreeMap<Text, SourceActivity>,
    /// The latest request of each operator.
    requests: BTreeMap<usize, AlignmentRequest>,
}

impl SourceAlignment {
    /// Records that a source has partitions, including those in a position.
    pub(crate) fn add_partitions(&self, source: &Text, position: Option<&Position>) {
        self.state
            .lock()
            .sources
            .entry(source.clone())
            .or_default()
            .partitions
            .get_or_insert_default()
            .extend(position.into_iter().flat_map(Position::parts).cloned());
    }

    pub(crate) fn set_boundedness(&self, source: &Text, boundedness: SourceBoundedness) {
        self.state
            .lock()
            .sources
            .entry(source.clone())
            .or_default()
            .boundedness = boundedness;
    }

    pub(crate) fn set_ended(&self, source: &Text, has_ended: bool) {
        self.state
            .lock()
            .sources
            .entry(source.clone())
            .or_default()
            .has_ended = has_ended;
    }

    pub(crate) fn activity(&self, source: &Text) -> SourceActivity {
        let state = self.state.lock();
        let mut activity = state.sources.get(source).cloned().unwrap_or_default();
        if self.paused.borrow().contains(source) {
            activity.paused_at_ms = Some(clock::now_ms());
        }
        activity
    }

    pub(crate) fn report_output(&self, step: &Text, report: OutputReport) {
        self.state.lock().outputs.insert(step.clone(), report);
    }

    pub(crate) fn output_of(&self, step: &Text) -> Option<OutputReport> {
        self.state.lock().outputs.get(step).cloned()
    }

    /// Replaces an operator's request.
    pub(crate) fn request(&self, operator: usize, request: AlignmentRequest) {
        let mut state = self.state.lock();
        state.requests.insert(operator, request);

        let requests = state.requests.values();
        let paused: BTreeSet<Text> = requests
            .clone()
            .flat_map(|request| &request.ahead)
            .filter(|source| {
                requests
                    .clone()
                    .all(|request| !request.awaited.contains(source))
            })
            .cloned()
            .collect();
        if paused == *self.paused.borrow() {
            return;
        }

        for source in self.paused.send_replace(paused) {
            state.sources.entry(source).or_default().paused_at_ms = Some(clock::now_ms());
        }
    }

    /// Waits until a source may be read.
    ///
    /// # Cancel safety
    /// Has no side effects.
    pub(crate) async fn wait_until_readable(&self, source: &Text) {
        let mut paused = self.paused.subscribe();
        // The sender lives as long as `self`, so the wait cannot fail.
        drop(paused.wait_for(|paused| !paused.contains(source)).await);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operators_cannot_pause_the_sources_that_another_waits_for() {
        let request = |ahead: &str, awaited: &str| AlignmentRequest {
            ahead: vec![ahead.into()],
            awaited: vec![awaited.into()],
        };
        let alignment = SourceAlignment::default();

        alignment.request(0, request("a", "b"));
        assert_eq!(alignment.paused.borrow().len(), 1);

        alignment.request(1, request("b", "a"));
        assert!(alignment.paused.borrow().is_empty());
    }
}
