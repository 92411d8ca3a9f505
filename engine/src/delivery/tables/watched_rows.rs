//! An index of a sink's dead letters by the row that each would replace in the target.

use std::collections::{BTreeMap, HashMap};

use hermod_sdk::{ConnectorError, Message, Sink, TargetRowId, fingerprint};
use tokio::{sync::mpsc, task};

use super::{SinkTables, tracked_sink::fatal};
use crate::{
    buffer::WorkflowBuffer,
    dead_letter::{DeadLetterError, DeadLetterQueue, DeadLetterState},
    primitives::stop::StopReason,
    storage::envelope::ReplayOf,
    tables::is_table_change,
};

/// Number of messages to read and identify at a time.
const SCAN_CHUNK: usize = 256;

/// I9: the index is rebuilt without the closed dead letters when it has doubled and grown by this many.
const GROWTH_MIN: usize = 4096;

/// The order in which the messages of one row arrived.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ArrivalRank {
    ingest_ms: i64,
    /// The time and number of its first failure. Messages of one millisecond fail in their order.
    failure: (i64, u64),
}

impl ArrivalRank {
    /// Ranks a message that is not a replay after the dead letters of its millisecond.
    fn of(message: &Message, replay_of: Option<ReplayOf>) -> Self {
        Self {
            ingest_ms: message.ingest_time_ms,
            failure: replay_of.map_or((i64::MAX, u64::MAX), |origin| {
                (origin.first_ms.unwrap_or_default(), origin.seq)
            }),
        }
    }
}

/// A dead letter that is open, or whose replay has yet to reach the sink.
#[derive(Clone, Copy)]
pub(super) struct WatchedDeadLetter {
    pub(super) row: TargetRowId,
    pub(super) seq: u64,
    rank: ArrivalRank,
    payload_hash: u64,
}

#[derive(Default)]
struct WatchedRow {
    /// The latest ingest time of its dead letters.
    newest_ms: i64,
    /// Those that are not overtaken, by rank and number.
    current: BTreeMap<(ArrivalRank, u64), WatchedDeadLetter>,
}

/// The rows for which one sink has dead letters.
#[derive(Default)]
pub(super) struct WatchedRows {
    rows: HashMap<TargetRowId, WatchedRow>,
    /// The rank of each dead letter, by its number.
    ranks: HashMap<u64, ArrivalRank>,
    /// The number after the dead letters that were read.
    end: u64,
    /// The number of dead letters with which the index was last built.
    built_len: usize,
}

impl WatchedRows {
    /// Returns whether no message can overtake a dead letter.
    pub(super) fn is_idle(&self, queue: &DeadLetterQueue) -> bool {
        self.rows.is_empty() && self.end == queue.bounds().1
    }

    /// Returns whether a message may be the replay of one of its row's dead letters.
    pub(super) fn may_be_replay(&self, row: TargetRowId, message: &Message) -> bool {
        self.rows
            .get(&row)
            .is_some_and(|row| message.ingest_time_ms <= row.newest_ms)
    }

    /// Watches dead letters again that turned out not to be overtaken.
    pub(super) fn restore(&mut self, dead_letters: Vec<WatchedDeadLetter>) {
        for dead_letter in dead_letters {
            self.insert(dead_letter);
        }
    }

    fn insert(&mut self, dead_letter: WatchedDeadLetter) {
        self.rows
            .entry(dead_letter.row)
            .or_default()
            .current
            .insert((dead_letter.rank, dead_letter.seq), dead_letter);
    }

    /// Removes and returns the dead letters that a message overtakes. A replay also removes its own.
    pub(super) fn take_overtaken(
        &mut self,
        row: TargetRowId,
        message: &Message,
        replay_of: Option<ReplayOf>,
    ) -> Vec<WatchedDeadLetter> {
        let Some(row) = self.rows.get_mut(&row) else {
            return Vec::new();
        };

        let mut rank = ArrivalRank::of(message, replay_of);
        if let Some(origin) = replay_of {
            rank = self.ranks.get(&origin.seq).copied().unwrap_or(rank);
            row.current.remove(&(rank, origin.seq));
        }

        // A message that was sent twice does not overtake itself.
        let payload_hash = payload_hash(message);
        row.current
            .extract_if(..(rank, 0), |_, older| older.payload_hash != payload_hash)
            .map(|(_, older)| older)
            .collect()
    }
}

/// A message that failed, before the sink has identified its row.
struct FailedMessage {
    seq: u64,
    rank: ArrivalRank,
    message: Message,
}

/// Returns whether a message may be a row whose key only the target knows. Captured changes have
/// their source's key, and are handled by [`overtaking`](super::overtaking).
pub(super) fn is_keyed_by_target(message: &Message) -> bool {
    message.table_event().is_none() && (message.row().is_none() || !is_table_change(message))
}

fn payload_hash(message: &Message) -> u64 {
    fingerprint(&message.payload.bytes()) ^ message.operation as u64
}

impl WatchedRows {
    /// Adds the dead letters that were stored since the last call, or empties the index if none is left.
    pub(super) async fn update(
        &mut self,
        tables: &SinkTables,
        queue: &DeadLetterQueue,
        sink: &mut dyn Sink,
    ) -> Result<(), ConnectorError> {
        let end = queue.bounds().1;
        if queue.is_settled(&tables.scope) {
            wait_for_replay(tables, queue).await;
            if queue.is_settled(&tables.scope) {
                *self = Self {
                    end,
                    ..Self::default()
                };
                // They are only left over if this fails.
                drop(queue.clear_overtaken(&tables.sink).await);
                return Ok(());
            }
        }

        if self.ranks.len() > 2 * self.built_len + GROWTH_MIN {
            *self = Self::default();
        }

        let mut from = self.end;
        let mut open = 0;
        while from < end {
            let mut dead_letters = match queue.list(from, SCAN_CHUNK) {
                Ok(dead_letters) => dead_letters,
                // I6: listing the queue reports the damage.
                Err(DeadLetterError::Damaged { seq, .. }) => {
                    from = seq.max(from) + 1;
                    continue;
                }
                Err(error) => return Err(fatal(StopReason::failed(error.to_string()))),
            };
            from = dead_letters.last().map_or(end, |last| last.seq + 1);
            dead_letters.retain(|one| one.seq < end && one.state == DeadLetterState::Open);
            open += dead_letters.len() as u64;

            let failed = dead_letters
                .into_iter()
                .filter(|one| one.sinks.contains(&tables.sink) && !one.is_lost())
                .map(|one| FailedMessage {
                    seq: one.seq,
                    rank: ArrivalRank {
                        ingest_ms: one.message.ingest_time_ms,
                        failure: one.queue_rank(),
                    },
                    message: one.message,
                })
                .collect();
            self.watch(tables, queue, sink, failed).await?;
            task::yield_now().await;
        }

        // The closed ones may be replays that are still in the buffer, behind newer messages.
        if self.end + open < end {
            self.watch_pending_replays(tables, queue, sink).await?;
        }
        if self.end == 0 {
            self.built_len = self.ranks.len();
        }
        self.end = end;
        Ok(())
    }

    async fn watch_pending_replays(
        &mut self,
        tables: &SinkTables,
        queue: &DeadLetterQueue,
        sink: &mut dyn Sink,
    ) -> Result<(), ConnectorError> {
        wait_for_replay(tables, queue).await;

        let (sender, mut receiver) = mpsc::channel(SCAN_CHUNK);
        let source = queue.clone();
        let scope = tables.scope.clone();
        let sink_id = tables.sink.clone();
        let reader = task::spawn_blocking(move || {
            source.visit_pending_replays(&scope, |origin, _, target, message| {
                if target.sinks().contains(&sink_id) {
                    drop(sender.blocking_send(FailedMessage {
                        seq: origin.seq,
                        rank: ArrivalRank::of(message, Some(origin)),
                        message: message.clone(),
                    }));
                }
            })
        });

        let mut failed = Vec::new();
        while receiver.recv_many(&mut failed, SCAN_CHUNK).await > 0 {
            self.watch(tables, queue, sink, std::mem::take(&mut failed))
                .await?;
        }
        reader
            .await
            .map_err(|error| fatal(StopReason::failed(error.to_string())))?
            .map_err(|error| fatal(StopReason::failed(error.to_string())))
    }

    async fn watch(
        &mut self,
        tables: &SinkTables,
        queue: &DeadLetterQueue,
        sink: &mut dyn Sink,
        mut failed: Vec<FailedMessage>,
    ) -> Result<(), ConnectorError> {
        failed.retain(|one| is_keyed_by_target(&one.message) && !self.ranks.contains_key(&one.seq));
        let messages: Vec<_> = failed.iter().map(|one| &one.message).collect();
        let rows = sink.identify_rows(&messages).await?;

        for (FailedMessage { seq, rank, message }, row) in failed.into_iter().zip(rows) {
            let Some(row) = row else { continue };

            let entry = self.rows.entry(row).or_default();
            entry.newest_ms = entry.newest_ms.max(rank.ingest_ms);
            self.ranks.insert(seq, rank);
            if !queue.is_overtaken(&tables.sink, seq) {
                self.insert(WatchedDeadLetter {
                    row,
                    seq,
                    rank,
                    payload_hash: payload_hash(&message),
                });
            }
        }
        Ok(())
    }
}

/// Until a replay is durable, it is in neither the queue nor a file buffer.
async fn wait_for_replay(tables: &SinkTables, queue: &DeadLetterQueue) {
    if matches!(tables.buffer, WorkflowBuffer::File(_)) {
        drop(queue.lock_for_sink().await);
    }
}
