//! A job's progress on one node.

use hermod_api::platform::DeadLetterSelection;
use hermod_host::admin::dead_letters::{SliceBounds, SliceOutcome};

/// Maximum explicitly listed sequence numbers per slice, because a job can only stop between
/// slices.
const EXPLICIT_SEQS_MAX: usize = 100;

/// Tracks which of a node's dead letters remain to be processed.
pub(super) struct JobCursor {
    selection: DeadLetterSelection,
    /// The remaining explicitly listed sequence numbers, in order.
    explicit_seqs: Option<Vec<u64>>,
    /// Number of listed sequence numbers in the current slice.
    in_flight: usize,
    from: u64,
    until: Option<u64>,
    done: bool,
}

impl JobCursor {
    pub(super) fn new(selection: &DeadLetterSelection, until: Option<u64>) -> Self {
        let explicit_seqs = selection.seqs.clone().map(|mut seqs| {
            seqs.sort_unstable();
            seqs.dedup();
            seqs
        });
        Self {
            done: explicit_seqs.as_ref().is_some_and(Vec::is_empty),
            selection: DeadLetterSelection {
                seqs: None,
                ..selection.clone()
            },
            explicit_seqs,
            in_flight: 0,
            from: 0,
            until,
        }
    }

    pub(super) fn is_done(&self) -> bool {
        self.done
    }

    /// Returns the end of the node's dead letters as of the first slice.
    pub(super) fn end(&self) -> u64 {
        self.until.unwrap_or_default()
    }

    /// Returns the next slice.
    pub(super) fn next_slice(&mut self, limit: u64) -> (DeadLetterSelection, SliceBounds) {
        let bounds = SliceBounds {
            from: self.from,
            until: self.until,
            limit,
            brief: true,
        };
        let mut selection = self.selection.clone();
        if let Some(explicit_seqs) = &self.explicit_seqs {
            let limit = usize::try_from(limit)
                .unwrap_or(usize::MAX)
                .min(EXPLICIT_SEQS_MAX);
            self.in_flight = explicit_seqs.len().min(limit);
            selection.seqs = Some(explicit_seqs[..self.in_flight].to_vec());
        }
        (selection, bounds)
    }

    /// Advances past a completed slice.
    pub(super) fn advance(&mut self, outcome: &SliceOutcome) {
        if let Some(explicit_seqs) = &mut self.explicit_seqs {
            explicit_seqs.drain(..self.in_flight);
            self.done = explicit_seqs.is_empty();
            self.until.get_or_insert(outcome.until);
            return;
        }
        // Ignore dead letters added later, in particular replayed ones that fail again.
        self.until = Some(outcome.until);
        match outcome.next {
            Some(next) => self.from = next,
            None => self.done = true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_listed_numbers_once_and_in_order() {
        let selection = DeadLetterSelection {
            seqs: Some(vec![9, 3, 3, 7]),
            ..DeadLetterSelection::default()
        };
        let mut cursor = JobCursor::new(&selection, None);
        let mut requested = Vec::new();
        while !cursor.is_done() {
            let (selection, _) = cursor.next_slice(2);
            requested.push(selection.seqs.unwrap());
            let until = 10 + requested.len() as u64;
            cursor.advance(&SliceOutcome {
                until,
                ..SliceOutcome::default()
            });
        }
        assert_eq!(requested, [vec![3, 7], vec![9]]);
        assert_eq!(cursor.end(), 11);
    }

    #[test]
    fn end_is_fixed_by_first_slice() {
        let mut cursor = JobCursor::new(&DeadLetterSelection::default(), None);
        assert_eq!(cursor.next_slice(5).1.until, None);
        cursor.advance(&SliceOutcome {
            next: Some(40),
            until: 100,
            ..SliceOutcome::default()
        });
        let (_, bounds) = cursor.next_slice(5);
        assert_eq!(
            (bounds.from, bounds.until, cursor.is_done()),
            (40, Some(100), false)
        );
        cursor.advance(&SliceOutcome {
            until: 100,
            ..SliceOutcome::default()
        });
        assert!(cursor.is_done());
        assert_eq!(cursor.end(), 100);
    }
}
