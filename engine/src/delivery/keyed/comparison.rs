//! Lets the messages after an edit pass those before it, except for the keys that it moves (I4).
//!
//! Otherwise the earlier ones must first be settled or parked, and far more keys can fail or be postponed
//! than a sink can park. So the new steps are rehearsed on them, in a task, because lookups can hang.

use std::{
    collections::{BTreeMap, HashSet, VecDeque},
    time::Duration,
};

use tokio::{
    task::JoinSet,
    time::{Instant, timeout},
};

use crate::{
    buffer::BufferEntry,
    delivery::{
        SinkDelivery,
        keyed::{
            KeyedDelivery, edits::EditRehearsal, parking::BufferedMove, record::BARRIERS, task_died,
        },
        reload::read_inputs,
    },
    primitives::stop::StopReason,
    storage::settled::RecordId,
};

/// How much is compared at once.
const CHUNK_MESSAGES: usize = 64;
const CHUNK_BYTES: usize = 1 << 20;

/// After this long, half as many are compared again, without those that were deleted meanwhile (I14).
const CHUNK_TIMEOUT: Duration = Duration::from_mins(1);

#[derive(Default)]
pub(super) struct EditComparison {
    /// Where the version begins that is or was last compared.
    version: Option<u64>,
    /// The earlier messages that are yet to be compared, with the keys of their records. It is `None`
    /// once the result is known.
    remaining: Option<VecDeque<(u64, Vec<u64>)>>,
    moves: Vec<BufferedMove>,
    /// The messages that must now precede those of all keys, with the keys of their records.
    barriers: Vec<(u64, Vec<u64>)>,
    /// How often the size of a chunk is halved, because the steps are slow.
    halvings: u32,
    /// Whether the versions after the last message are compared too, for a next owner.
    includes_later: bool,
    /// Has at most one task, which returns nothing if it times out.
    rehearsal: JoinSet<Result<Option<RehearsedChunk>, StopReason>>,
}

pub(super) struct RehearsedChunk {
    last_seq: u64,
    rehearsal: EditRehearsal,
    elapsed: Duration,
}

impl EditComparison {
    /// Returns whether the new steps are being tried, rather than some deletes awaited.
    pub(super) fn is_running(&self) -> bool {
        !self.rehearsal.is_empty()
    }

    /// Returns whether it has begun with a version, or is to go on to later ones.
    pub(super) fn is_active(&self) -> bool {
        self.version.is_some() || self.includes_later
    }

    /// Returns the keys of the messages that must now precede those of all keys.
    pub(super) fn barrier_keys(&self) -> HashSet<u64> {
        let keys = self.barriers.iter().flat_map(|(_, keys)| keys);
        keys.copied().collect()
    }

    /// Goes on to the versions that a next owner may run. Returns whether all have been compared.
    pub(super) fn include_later_versions(&mut self, keyed: &KeyedDelivery) -> bool {
        self.includes_later = true;
        next_version(keyed).is_none()
    }

    /// Starts to compare some more messages, or ends the wait if none is left.
    pub(super) async fn advance(&mut self, keyed: &mut KeyedDelivery) -> Result<(), StopReason> {
        loop {
            let later = || next_version(keyed).filter(|_| self.includes_later);
            let waiting = keyed.scheduler.queues().waiting_version().or_else(later);
            if waiting != self.version {
                *self = Self {
                    version: waiting,
                    remaining: waiting.and_then(|from| earlier_messages(keyed, from)),
                    includes_later: self.includes_later,
                    ..Self::default()
                };
            }
            keyed.parking.suspend(self.remaining.is_some());
            let Some((from, remaining)) = waiting.zip(self.remaining.as_mut()) else {
                return Ok(());
            };

            let is_unsettled = |seq: &u64| keyed.window.digest(*seq).is_some();
            self.barriers.retain(|(seq, _)| is_unsettled(seq));
            if !self.rehearsal.is_empty() || !self.barriers.is_empty() {
                return Ok(());
            }

            let seqs = remaining.iter().map(|(seq, _)| *seq).filter(is_unsettled);
            let count = CHUNK_MESSAGES >> self.halvings;
            let chunk: Vec<u64> = seqs.take(count).collect();
            if !chunk.is_empty() {
                return Box::pin(self.start(keyed, from, &chunk)).await;
            }

            if keyed.parking.is_searching() {
                return Ok(());
            }

            self.remaining = None;
            let queues = keyed.scheduler.queues_mut();
            keyed.parking.hold_behind(self.moves.drain(..), queues);
            queues.continue_with(from);
        }
    }

    /// Waits for the rehearsal of a chunk. Returns `None` if there is none.
    ///
    /// # Cancel safety
    /// No result is lost if the future is dropped.
    pub(super) async fn next(&mut self) -> Option<Result<Option<RehearsedChunk>, StopReason>> {
        let joined = self.rehearsal.join_next().await?;
        Some(joined.unwrap_or_else(|error| Err(task_died(&error))))
    }

    /// Notes which messages of a chunk the new steps give other keys.
    pub(super) fn compare(&mut self, chunk: Option<RehearsedChunk>, delivery: &SinkDelivery) {
        let Some(chunk) = chunk else {
            self.halvings = (self.halvings + 1).min(CHUNK_MESSAGES.ilog2());
            return;
        };
        if chunk.elapsed < CHUNK_TIMEOUT / 4 {
            self.halvings = self.halvings.saturating_sub(1);
        }

        while let Some((from, remaining)) = self.version.zip(self.remaining.as_mut())
            && let Some((seq, old_keys)) = remaining.pop_front_if(|(seq, _)| *seq <= chunk.last_seq)
        {
            let mut new_keys: Vec<u64> = Vec::new();
            let mut holds_all = chunk.rehearsal.unknown.contains(&seq);
            for outputs in chunk.rehearsal.outputs_of(seq) {
                let keys: Vec<u64> = (outputs.iter().enumerate())
                    .map(|(part, output)| delivery.queue_of(RecordId { seq, part }, output))
                    .collect();
                holds_all |= keys != old_keys && keys.contains(&BARRIERS);
                holds_all |= outputs.iter().any(|it| delivery.ordering.is_missing(it));
                new_keys.extend(keys);
            }
            // It is ahead in the queues of its own keys anyway.
            let own_keys: HashSet<u64> = old_keys.iter().copied().collect();
            new_keys.retain(|key| !own_keys.contains(key));

            if holds_all {
                self.barriers.push((seq, old_keys));
            } else if !new_keys.is_empty() {
                self.moves.push(BufferedMove {
                    seq,
                    version: from,
                    old_keys,
                    new_keys,
                });
            }
        }
    }

    async fn start(
        &mut self,
        keyed: &mut KeyedDelivery,
        from: u64,
        mut seqs: &[u64],
    ) -> Result<(), StopReason> {
        // They are read here, because the buffer frees a message once it is deleted.
        let mut inputs: Vec<BufferEntry> = Vec::new();
        let mut bytes: usize = 0;
        while !seqs.is_empty() && bytes < CHUNK_BYTES {
            let run = read_inputs(&keyed.delivery.buffer, seqs).await?;
            let Some(last) = run.last() else { break };
            seqs = &seqs[seqs.partition_point(|seq| *seq <= last.seq)..];
            bytes += run.iter().map(|it| it.message.size()).sum::<usize>();
            inputs.extend(run);
        }

        let Some(last) = inputs.last() else {
            self.remaining = None;
            return Ok(());
        };

        let last_seq = last.seq;
        let started = Instant::now();
        let edits = keyed.issuer.edits().clone();
        self.rehearsal.spawn(async move {
            let rehearsal = timeout(CHUNK_TIMEOUT, edits.rehearse(from, inputs)).await;
            Ok(rehearsal.ok().transpose()?.map(|rehearsal| RehearsedChunk {
                last_seq,
                rehearsal,
                elapsed: started.elapsed(),
            }))
        });
        Ok(())
    }
}

fn next_version(keyed: &KeyedDelivery) -> Option<u64> {
    let compared = keyed.scheduler.queues().version();
    keyed.issuer.edits().since(compared).nth(1)
}

/// Returns the unsettled messages before a version, or `None` if they cannot be compared.
fn earlier_messages(keyed: &mut KeyedDelivery, from: u64) -> Option<VecDeque<(u64, Vec<u64>)>> {
    let in_flight = keyed.tasks.in_flight().flat_map(|task| &task.records);
    let tickets = (keyed.scheduler.tickets()).chain(in_flight.map(|record| &record.ticket));
    let keys: BTreeMap<RecordId, u64> = tickets.map(|ticket| (ticket.id, ticket.key)).collect();

    (keyed.window.messages())
        .take_while(|(seq, _)| *seq < from)
        .map(|(seq, parts)| match parts {
            Some(parts) => Some((seq, parts.iter().map(|part| part.key).collect())),
            None => Some((seq, vec![*keys.get(&RecordId { seq, part: 0 })?])),
        })
        .collect()
}
