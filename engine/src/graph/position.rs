//! Where an evaluator is at present, for another thread to sample.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

#[derive(Debug, Default)]
pub(crate) struct EvaluationPosition {
    seq: AtomicU64,
    step: AtomicUsize,
}

impl EvaluationPosition {
    pub(crate) fn set_seq(&self, seq: u64) {
        self.seq.store(seq, Relaxed);
    }

    pub(crate) fn set_step(&self, step: usize) {
        self.step.store(step, Relaxed);
    }

    /// Returns the sequence number of the message, and the index of the step.
    pub(crate) fn get(&self) -> (u64, usize) {
        (self.seq.load(Relaxed), self.step.load(Relaxed))
    }
}
