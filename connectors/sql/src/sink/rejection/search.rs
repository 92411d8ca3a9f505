//! Keeps the search for a batch's rejected rows proportional to the batch.
//!
//! Nothing after a rejected row is committed until its dead letter is durable, so each rejection
//! ends a write, and the rest of the batch comes back. Sending all of the rest every time would cost
//! its size times the number of rejections.

use hermod_sdk::{RecordOutcome, SinkWriteResult};

/// Number of rejections from which on the rest of a batch is expected to have more.
const DENSE_FROM: u32 = 2;

/// How many writes of the current batch have ended at a rejected row.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RejectionSearch(u32);

impl RejectionSearch {
    /// Records the result of a write.
    pub(crate) fn record(&mut self, result: &SinkWriteResult) {
        let outcomes = match result {
            SinkWriteResult::All => &[][..],
            SinkWriteResult::Each(outcomes) => &outcomes[..],
        };
        let has_rejection = outcomes
            .iter()
            .any(|outcome| matches!(outcome, RecordOutcome::Rejected { .. }));
        let has_rest = outcomes
            .iter()
            .any(|outcome| matches!(outcome, RecordOutcome::Retry { .. }));

        self.0 = if has_rejection && has_rest {
            self.0.saturating_add(1)
        } else {
            0
        };
    }

    /// Returns whether to start with one row and double from there, instead of sending all rows.
    pub(crate) fn is_dense(self) -> bool {
        self.0 >= DENSE_FROM
    }
}
