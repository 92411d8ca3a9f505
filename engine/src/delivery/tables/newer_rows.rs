//! Keeps the replay of a message from a webhook or a broker from overwriting a newer row (I12).
//!
//! While a sink has dead letters, it is asked which row each message replaces. A dead letter is
//! recorded as overtaken before a newer message for its row is written, because a committed message
//! is not delivered again after a crash. That is undone if the sink does not accept the message.
//!
//! An overtaken dead letter is never discarded, as it may have fields that the newer message lacks.
//! Its replay becomes a dead letter again, unless the user has asked to overwrite the row.

use std::{borrow::Cow, collections::HashSet};

use hermod_sdk::{
    Batch, ConnectorError, ErrorKind, ErrorPolicy, RecordOutcome, Sink, SinkRecord,
    SinkWriteResult, TargetRowId, Text,
};

use super::{
    SinkTables,
    watched_rows::{WatchedDeadLetter, WatchedRows, is_keyed_by_target},
};
use crate::{
    dead_letter::{DeadLetterQueue, NewerRowPolicy},
    primitives::mutex::Mutex,
    storage::resend_mark::ResendMark,
};

const REFUSAL_REASON: &str = "not replayed, because a newer message has the same key. Discard \
                              it, or replay it with the option to overwrite newer rows (`--overwrite`)";

/// The state that all writers of one sink share.
#[derive(Default)]
pub(super) struct NewerRowGuard {
    watched: tokio::sync::Mutex<WatchedRows>,
    /// The sequence numbers and IDs of the overtaken records that are not dead letters yet.
    refused: Mutex<HashSet<(u64, Text)>>,
}

/// What a batch does to the rows that have dead letters.
#[derive(Default)]
struct BatchConflicts {
    overtaken: Vec<WatchedDeadLetter>,
    /// The indexes of the replays that must not be written.
    refused: Vec<usize>,
}

impl NewerRowGuard {
    /// Returns whether a record that was just rejected is overtaken, so that it must not be retried.
    pub(super) fn take_refusal(&self, record: &SinkRecord) -> bool {
        self.refused
            .lock()
            .remove(&(record.seq, record.message.id.clone()))
    }

    /// Writes a batch, and notes the rejected records that a later one of the batch has overtaken.
    pub(super) async fn write_keeping_newer_rows(
        &self,
        tables: &SinkTables,
        sink: &mut dyn Sink,
        batch: &Batch,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let outdated = Box::pin(tables.resends.find_outdated_resends(tables, sink, batch)).await?;
        if !outdated.is_empty() {
            return Ok(self.refuse(batch, &outdated));
        }

        let arranged = Box::pin(tables.row_versions.arrange(tables, sink, batch)).await?;
        let written = &*without_resend_marks(arranged.as_ref().map_or(batch, |it| &it.batch));
        let mut result = SinkWriteResult::All;
        if !written.records.is_empty() {
            result = self.write_unless_overtaken(tables, sink, written).await?;
        }
        if let Some(arranged) = &arranged {
            result = arranged.fold(result);
        }

        if let SinkWriteResult::Each(outcomes) = &result
            && has_write_after_rejection(outcomes)
        {
            let rows = identify(sink, &batch.records).await?;
            let mut written = HashSet::new();
            for ((record, outcome), row) in batch.records.iter().zip(outcomes).zip(rows).rev() {
                let Some(row) = row else { continue };

                if *outcome == RecordOutcome::Written {
                    written.insert(row);
                } else if matches!(outcome, RecordOutcome::Rejected { .. })
                    && written.contains(&row)
                {
                    self.refused
                        .lock()
                        .insert((record.seq, record.message.id.clone()));
                }
            }
        }
        Ok(result)
    }

    /// Writes a batch, unless it has overtaken replays. Those are then rejected first.
    async fn write_unless_overtaken(
        &self,
        tables: &SinkTables,
        sink: &mut dyn Sink,
        batch: &Batch,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let Some(queue) = tables
            .dead_letters
            .as_ref()
            .filter(|queue| queue.bounds().1 > 0)
        else {
            return sink.write(batch).await;
        };

        let marked: Vec<_> = (0..batch.records.len())
            .filter(|index| {
                NewerRowPolicy::of(&batch.records[*index].message, &tables.sink)
                    == Some(NewerRowPolicy::Keep)
            })
            .collect();
        if !marked.is_empty() {
            return Ok(self.refuse(batch, &marked));
        }

        let unmarked = without_marks(batch);
        if self.watched.lock().await.is_idle(queue) {
            return sink.write(&unmarked).await;
        }
        let rows = identify(sink, &unmarked.records).await?;
        if rows.iter().all(Option::is_none) {
            return sink.write(&unmarked).await;
        }

        let mut watched = self.watched.lock().await;
        watched.update(tables, queue, sink).await?;
        let BatchConflicts {
            mut overtaken,
            refused,
        } = Self::find_conflicts(tables, &mut watched, queue, batch, &rows);
        if !refused.is_empty() {
            watched.restore(overtaken);
            return Ok(self.refuse(batch, &refused));
        }
        if let Err(error) = queue
            .set_overtaken(&tables.sink, &numbers(&overtaken), true)
            .await
        {
            watched.restore(overtaken);
            // I8: the write is repeated until the log has space.
            let message = "cannot record which dead letters have newer rows";
            return Err(ConnectorError::new(ErrorKind::Unavailable, message).with_source(error));
        }
        drop(watched);

        let result = sink.write(&unmarked).await;
        retain_unwritten(&mut overtaken, &rows, &result);
        // Another lane may have written the same row in the meantime.
        if !overtaken.is_empty() && !tables.is_lane {
            let mut watched = self.watched.lock().await;
            if queue
                .set_overtaken(&tables.sink, &numbers(&overtaken), false)
                .await
                .is_ok()
            {
                watched.restore(overtaken);
            }
        }
        result
    }

    fn find_conflicts(
        tables: &SinkTables,
        watched: &mut WatchedRows,
        queue: &DeadLetterQueue,
        batch: &Batch,
        rows: &[Option<TargetRowId>],
    ) -> BatchConflicts {
        let mut conflicts = BatchConflicts::default();
        let mut overtaken_here = HashSet::new();
        for (index, SinkRecord { seq, message }) in batch.records.iter().enumerate() {
            let Some(row) = rows[index] else { continue };

            // Recognizing a replay reads the log.
            let replay_of = watched
                .may_be_replay(row, message)
                .then(|| tables.buffer.replay_of(*seq))
                .flatten();
            let is_refused = NewerRowPolicy::of(message, &tables.sink)
                != Some(NewerRowPolicy::Overwrite)
                && replay_of.is_some_and(|origin| {
                    overtaken_here.contains(&origin.seq)
                        || queue.is_overtaken(&tables.sink, origin.seq)
                });
            if is_refused {
                conflicts.refused.push(index);
                continue;
            }

            for older in watched.take_overtaken(row, message, replay_of) {
                overtaken_here.insert(older.seq);
                conflicts.overtaken.push(older);
            }
        }
        conflicts
    }

    /// I3: the sink's offset must not pass a replay before it is a dead letter again, so the other
    /// records wait for the next attempt.
    fn refuse(&self, batch: &Batch, indexes: &[usize]) -> SinkWriteResult {
        let retry = RecordOutcome::Retry {
            reason: "another message of the batch was rejected".to_owned(),
            after: None,
        };
        let mut outcomes = vec![retry; batch.records.len()];

        let mut refused = self.refused.lock();
        for index in indexes {
            let record = &batch.records[*index];
            refused.insert((record.seq, record.message.id.clone()));
            outcomes[*index] = RecordOutcome::Rejected {
                reason: REFUSAL_REASON.to_owned(),
            };
        }
        SinkWriteResult::Each(outcomes)
    }
}

fn has_write_after_rejection(outcomes: &[RecordOutcome]) -> bool {
    outcomes
        .iter()
        .skip_while(|outcome| !matches!(outcome, RecordOutcome::Rejected { .. }))
        .any(|outcome| *outcome == RecordOutcome::Written)
}

/// Removes the marks of overtaken messages, which are not meant for the target.
fn without_marks(batch: &Batch) -> Cow<'_, Batch> {
    let mut unmarked = Cow::Borrowed(batch);
    for (index, record) in batch.records.iter().enumerate() {
        for key in NewerRowPolicy::mark_keys(&record.message) {
            unmarked.to_mut().records[index]
                .message
                .metadata
                .remove(key);
        }
    }
    unmarked
}

/// Repeats a write for a target that has lost it. Which of its records were overtaken was decided then.
pub(super) async fn write_again(
    tables: &SinkTables,
    sink: &mut dyn Sink,
    batch: &Batch,
) -> Result<SinkWriteResult, ConnectorError> {
    let arranged = tables.row_versions.arrange(tables, sink, batch).await?;
    let written = without_resend_marks(arranged.as_ref().map_or(batch, |it| &it.batch));
    let mut result = SinkWriteResult::All;
    if !written.records.is_empty() {
        result = sink.write(&without_marks(&written)).await?;
    }
    Ok(match arranged {
        Some(arranged) => arranged.fold(result),
        None => result,
    })
}

fn without_resend_marks(batch: &Batch) -> Cow<'_, Batch> {
    let mut unmarked = Cow::Borrowed(batch);
    for (index, record) in batch.records.iter().enumerate() {
        if ResendMark::of(&record.message).is_some() {
            ResendMark::take(&mut unmarked.to_mut().records[index].message);
        }
    }
    unmarked
}

/// Returns the row of each record whose key only the target knows.
pub(super) async fn identify(
    sink: &mut dyn Sink,
    records: &[SinkRecord],
) -> Result<Vec<Option<TargetRowId>>, ConnectorError> {
    let (indexes, messages): (Vec<_>, Vec<_>) = records
        .iter()
        .map(|record| &record.message)
        .enumerate()
        .filter(|(_, message)| is_keyed_by_target(message))
        .unzip();

    let mut rows = vec![None; records.len()];
    if !messages.is_empty() {
        let identified = sink.identify_rows(&messages).await?;
        for (index, row) in indexes.into_iter().zip(identified) {
            rows[index] = row;
        }
    }
    Ok(rows)
}

/// Keeps the dead letters whose rows a write has certainly left unchanged.
fn retain_unwritten(
    overtaken: &mut Vec<WatchedDeadLetter>,
    rows: &[Option<TargetRowId>],
    result: &Result<SinkWriteResult, ConnectorError>,
) {
    match result {
        Ok(SinkWriteResult::Each(outcomes)) => {
            let written: HashSet<_> = rows
                .iter()
                .zip(outcomes)
                .filter_map(|(row, outcome)| row.filter(|_| *outcome == RecordOutcome::Written))
                .collect();
            overtaken.retain(|dead_letter| !written.contains(&dead_letter.row));
        }
        Err(error) if error.kind().policy() == ErrorPolicy::DeadLetter => {}
        // A write that timed out may still have been committed.
        Ok(SinkWriteResult::All) | Err(_) => overtaken.clear(),
    }
}

fn numbers(dead_letters: &[WatchedDeadLetter]) -> Vec<u64> {
    dead_letters
        .iter()
        .map(|dead_letter| dead_letter.seq)
        .collect()
}
