//! The evaluations that are in progress. Sampling them shows which step takes the time.

use std::sync::Arc;

use crate::{
    graph::{EvaluationPosition, SinkSet},
    primitives::mutex::Mutex,
};

type RunningEvaluation = (SinkSet, Arc<EvaluationPosition>);

#[derive(Clone, Default)]
pub(crate) struct StepActivity(Arc<Mutex<Vec<RunningEvaluation>>>);

/// Lists an evaluation until it is dropped.
pub(crate) struct ActivityGuard {
    activity: StepActivity,
    position: Arc<EvaluationPosition>,
}

impl StepActivity {
    pub(crate) fn begin(&self, sinks: SinkSet, position: Arc<EvaluationPosition>) -> ActivityGuard {
        self.0.lock().push((sinks, position.clone()));
        ActivityGuard {
            activity: self.clone(),
            position,
        }
    }

    /// Returns the sequence number and the step of the oldest message that is being evaluated for a sink.
    pub(crate) fn oldest_for(&self, sink: usize) -> Option<(u64, usize)> {
        self.0
            .lock()
            .iter()
            .filter(|(sinks, _)| sinks.contains(sink))
            .map(|(_, position)| position.get())
            .min()
    }
}

impl Drop for ActivityGuard {
    fn drop(&mut self) {
        self.activity
            .0
            .lock()
            .retain(|(_, position)| !Arc::ptr_eq(position, &self.position));
    }
}
