//! Derives the committed offset and per-message outcomes from a transaction's progress.

use hermod_sdk::{Batch, Position, RecordOutcome, SinkRecord, SinkWriteResult};

/// How much of a batch a transaction wrote.
pub struct TransactionProgress {
    /// Number of new records written: all of them, or those before the rejected record's sequence
    /// number.
    pub count: usize,
    /// The rejected record, if there is one.
    pub rejected: Option<RejectedSqlRecord>,
}

/// The record at which a transaction stopped.
pub struct RejectedSqlRecord {
    /// Index among the new records.
    pub index: usize,
    /// Why the record was rejected.
    pub reason: String,
}

/// Returns the sequence number and position to commit with this transaction. Returns `None` if they
/// are already committed, or if no record precedes the rejected one.
pub fn offset_to_commit<'a>(
    batch: &'a Batch,
    committed: Option<u64>,
    new_records: &[&'a SinkRecord],
    progress: &TransactionProgress,
) -> Option<(u64, Option<&'a Position>)> {
    let Some(rejected) = &progress.rejected else {
        let is_new = committed.is_none_or(|committed| batch.token.last > committed);
        return is_new.then_some((batch.token.last, batch.token.position.as_ref()));
    };
    // Nothing after a rejected message is written until its dead letter is durable, so the offset
    // stops just before it. Sequence numbers with no record were filtered out on purpose.
    let written = &new_records[..progress.count];
    let rejected = new_records.get(rejected.index)?;
    let mut newest_first = written.iter().rev();
    let position = newest_first.find_map(|record| record.message.position.as_ref());
    (!written.is_empty()).then(|| (rejected.seq - 1, position))
}

/// Returns the outcome of each message.
pub fn batch_outcome(
    batch: &Batch,
    committed: Option<u64>,
    progress: &TransactionProgress,
) -> SinkWriteResult {
    let Some(rejected) = &progress.rejected else {
        return SinkWriteResult::All;
    };
    let mut new_indexes = 0..;
    let outcomes = batch.records.iter().map(|record| {
        if committed.is_some_and(|last| record.seq <= last) {
            return RecordOutcome::Written;
        }
        match new_indexes.next() {
            Some(index) if index < progress.count => RecordOutcome::Written,
            Some(index) if index == rejected.index => RecordOutcome::Rejected {
                reason: rejected.reason.clone(),
            },
            _ => retry_outcome(
                "an earlier message, or one with the same sequence number, was rejected",
            ),
        }
    });
    SinkWriteResult::Each(outcomes.collect())
}

/// Returns the result of a batch with these outcomes, which is `All` if every message was written.
pub fn write_result(outcomes: Vec<RecordOutcome>) -> SinkWriteResult {
    if outcomes
        .iter()
        .all(|outcome| *outcome == RecordOutcome::Written)
    {
        SinkWriteResult::All
    } else {
        SinkWriteResult::Each(outcomes)
    }
}

/// Returns the outcome of a message to retry, for which the target has requested no delay.
pub fn retry_outcome(reason: impl Into<String>) -> RecordOutcome {
    RecordOutcome::Retry {
        reason: reason.into(),
        after: None,
    }
}

/// Returns the index of the first record with the same sequence number. A workflow may turn one
/// message into several. The offset counts them as one, so they are written together or not at all.
pub fn seq_group_start(records: &[&SinkRecord], mut index: usize) -> usize {
    while index > 0 && records[index - 1].seq == records[index].seq {
        index -= 1;
    }
    index
}

/// Returns the index just past the last record with the same sequence number.
pub fn seq_group_end(records: &[&SinkRecord], index: usize) -> usize {
    let seq = records[index].seq;
    let group = records[index..]
        .iter()
        .take_while(|record| record.seq == seq);
    index + group.count()
}
