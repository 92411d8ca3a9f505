//! Tracks transaction boundaries, so that the messages of one database transaction are written in
//! one batch.

use std::{collections::VecDeque, ops::Range};

use hermod_sdk::{Message, Text};

use crate::plan::ExecutionPlan;

/// End offset of a transaction that is still open.
const OPEN: u64 = u64::MAX;

/// The sources whose messages form transactions. A transaction extends up to the next message that
/// has a position.
#[derive(Clone, Debug, Default)]
pub(crate) struct TransactionalSources {
    /// IDs of their source steps. `None` matches messages from a workflow with a single source.
    steps: Vec<Option<Text>>,
}

impl TransactionalSources {
    pub(crate) fn from_plan(plan: &ExecutionPlan) -> Self {
        let hermod_sdk::SourceOpener::Pull(source) = &plan.source.opener else {
            return Self::default();
        };
        let members = source.members();
        if members.is_empty() {
            let step_ids = source.terms().transactions.then_some(None);
            return Self {
                steps: step_ids.into_iter().collect(),
            };
        }
        let mut step_ids = Vec::new();
        for (id, _) in members
            .iter()
            .filter(|(_, member)| member.terms().transactions)
        {
            let mut graph_steps = plan.graph.nodes.iter();
            let step = graph_steps.find(|step| step.kind == "source" && *step.ref_id == **id);
            step_ids.extend(step.map(|step| Some(Text::from(step.id.as_str()))));
            // Messages that it produced before other sources were added carry no step ID.
            step_ids.extend((*id == plan.source.id).then_some(None));
        }
        Self { steps: step_ids }
    }

    /// Returns whether any source is transactional.
    pub(crate) fn has_any(&self) -> bool {
        !self.steps.is_empty()
    }

    /// Returns whether a read or pushed message belongs to a transaction.
    pub(crate) fn includes(&self, message: &Message) -> bool {
        let step_id = message.resume_point().map(|output| &output.node);
        self.steps.iter().any(|step| step.as_ref() == step_id)
    }
}

/// Transaction boundaries within consecutive log messages, by sequence number. Other messages can
/// be interleaved with a transaction: pushed messages, operator output, and replayed dead letters.
#[derive(Clone, Debug, Default)]
pub(crate) struct TransactionBoundaries {
    /// Sequence range of each transaction. Single-message transactions are not recorded.
    ranges: VecDeque<Range<u64>>,
    /// Sequence number after the first message that ends a transaction, which may have started
    /// earlier.
    first_end: Option<u64>,
    /// The last message that is not part of a transaction.
    last_standalone: Option<u64>,
}

impl TransactionBoundaries {
    /// Returns boundaries in which no transaction extends past `next`.
    pub(crate) fn ended(next: u64) -> Self {
        Self {
            first_end: Some(next),
            ..Self::default()
        }
    }

    /// Records a transactional message, and whether it ends its transaction.
    pub(crate) fn record(&mut self, seq: u64, is_last: bool) {
        if is_last {
            self.first_end.get_or_insert(seq + 1);
        }
        match self.ranges.back_mut().filter(|range| range.end == OPEN) {
            Some(range) if is_last => range.end = seq + 1,
            None if !is_last => self.ranges.push_back(seq..OPEN),
            _ => {}
        }
    }

    /// Records a message that is not part of a transaction.
    pub(crate) fn record_standalone(&mut self, seq: u64) {
        self.last_standalone = Some(seq);
    }

    /// Appends the boundaries of the messages that follow.
    pub(crate) fn append(&mut self, later: Self) {
        self.last_standalone = later.last_standalone.or(self.last_standalone);
        let Some(open) = self.ranges.back_mut().filter(|range| range.end == OPEN) else {
            self.ranges.extend(later.ranges);
            return;
        };
        if let Some(end) = later.first_end {
            open.end = end;
            let ranges = later.ranges.into_iter();
            self.ranges
                .extend(ranges.filter(|range| range.start >= end));
        }
    }

    /// Removes the transactions that end at or before `before`.
    pub(crate) fn remove_before(&mut self, before: u64) {
        while self.ranges.front().is_some_and(|range| range.end <= before) {
            self.ranges.pop_front();
        }
    }

    /// Returns the transactions that start before `next`.
    pub(crate) fn before(&self, next: u64) -> Self {
        let ranges = self.ranges.iter().take_while(|range| range.start < next);
        Self {
            ranges: ranges.cloned().collect(),
            ..Self::default()
        }
    }

    /// Returns whether any transactional message was recorded.
    pub(crate) fn has_transactions(&self) -> bool {
        self.first_end.is_some() || !self.ranges.is_empty()
    }

    /// Returns whether no transaction spans several messages.
    pub(crate) fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    /// Returns the first sequence number of the open transaction, if any.
    pub(crate) fn open_start(&self) -> Option<u64> {
        let last = self.ranges.back().filter(|range| range.end == OPEN);
        last.map(|range| range.start)
    }

    /// Returns whether unrelated messages are waiting for the open transaction to end.
    pub(crate) fn blocks_standalone_messages(&self) -> bool {
        self.open_start().is_some_and(|first| {
            self.last_standalone
                .is_some_and(|standalone| standalone > first)
        })
    }

    /// Returns whether a transaction spans the boundary just before `next`.
    pub(crate) fn spans(&self, next: u64) -> bool {
        let index = self.ranges.partition_point(|range| range.end <= next);
        self.ranges
            .get(index)
            .is_some_and(|range| range.start < next)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn boundaries_for(messages: impl IntoIterator<Item = (u64, char)>) -> TransactionBoundaries {
        let mut boundaries = TransactionBoundaries::default();
        for (seq, kind) in messages {
            match kind {
                'o' => boundaries.record_standalone(seq),
                kind => boundaries.record(seq, kind == 'e'),
            }
        }
        boundaries
    }

    /// Returns the sequence numbers at which a new batch can start.
    fn split_points(boundaries: &TransactionBoundaries, count: u64) -> Vec<u64> {
        (1..count).filter(|next| !boundaries.spans(*next)).collect()
    }

    #[test]
    fn boundaries_do_not_depend_on_chunking() {
        // `o` is a standalone message, `t` is part of a transaction, and `e` ends one.
        let log: Vec<_> = (0..).zip("oottoetteeoto".chars()).collect();
        let unchunked = boundaries_for(log.clone());
        assert_eq!(split_points(&unchunked, 13), [1, 2, 6, 9, 10, 11]);
        assert_eq!(
            (
                unchunked.open_start(),
                unchunked.blocks_standalone_messages()
            ),
            (Some(11), true)
        );
        for split in 0..log.len() {
            let (first, rest) = log.split_at(split);
            let mut boundaries = boundaries_for(first.to_vec());
            boundaries.append(boundaries_for(rest.to_vec()));
            assert_eq!(
                split_points(&boundaries, 13),
                split_points(&unchunked, 13),
                "{split}"
            );
            assert_eq!(boundaries.open_start(), Some(11), "{split}");
            boundaries.remove_before(9);
            assert_eq!(split_points(&boundaries, 13)[8..], [9, 10, 11], "{split}");
        }
    }
}
