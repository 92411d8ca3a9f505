//! Lets the messages after an edit of the steps pass those before it, if it changes no key (I4).
//!
//! Otherwise the earlier ones must first be settled or parked, and consumers can hold far more keys
//! than a sink can park.

use std::collections::{BTreeMap, VecDeque};

use crate::{
    delivery::{SinkDelivery, keyed::KeyedDelivery, reload::rehearse_buffered},
    primitives::stop::StopReason,
    storage::settled::RecordId,
};

/// How many messages are compared between two turns of the queue.
const CHUNK_MESSAGES: usize = 64;

#[derive(Default)]
pub(super) struct EditComparison {
    /// Where the version begins that is or was last compared.
    version: Option<u64>,
    /// The earlier messages that are yet to be compared, with the keys of their records. It is `None`
    /// once the result is known.
    remaining: Option<VecDeque<(u64, Vec<u64>)>>,
}

impl EditComparison {
    pub(super) fn is_due(&self, keyed: &KeyedDelivery) -> bool {
        let waiting = keyed.scheduler.queues().waiting_version();
        waiting.is_some() && (waiting != self.version || self.remaining.is_some())
    }

    /// Compares some more messages, and ends the wait once all have kept their keys or are dropped.
    pub(super) async fn advance(&mut self, keyed: &mut KeyedDelivery) -> Result<(), StopReason> {
        let waiting = keyed.scheduler.queues().waiting_version();
        if waiting.is_some() && waiting != self.version {
            self.version = waiting;
            self.remaining = waiting.and_then(|from| earlier_messages(keyed, from));
        }
        let Some((from, mut remaining)) = waiting.zip(self.remaining.take()) else {
            self.version = waiting;
            return Ok(());
        };

        let mut chunk: Vec<_> = remaining
            .drain(..CHUNK_MESSAGES.min(remaining.len()))
            .collect();
        chunk.retain(|(seq, _)| keyed.window.digest(*seq).is_some());
        if !Box::pin(keeps_keys(&keyed.delivery, from, &chunk)).await? {
            return Ok(());
        }

        if remaining.is_empty() {
            keyed.scheduler.queues_mut().continue_with(from);
        } else {
            self.remaining = Some(remaining);
        }
        Ok(())
    }
}

/// Returns the unsettled messages before a version, or `None` if they cannot be compared.
fn earlier_messages(keyed: &mut KeyedDelivery, from: u64) -> Option<VecDeque<(u64, Vec<u64>)>> {
    if keyed.delivery.steps.versions.for_seq(from)?.has_lookups || !keyed.setup.may_reread {
        return None;
    }

    let held = keyed.scheduler.retries().flat_map(|it| &it.records);
    let mut keys: BTreeMap<RecordId, u64> = held.map(|it| (it.ticket.id, it.ticket.key)).collect();
    let abandoned = keyed.tasks.in_flight().flat_map(|task| &task.records);
    let others = (keyed.scheduler.queues().tickets()).chain(abandoned.map(|it| &it.ticket));
    keys.extend(others.map(|ticket| (ticket.id, ticket.key)));

    (keyed.window.messages())
        .take_while(|(seq, _)| *seq < from)
        .map(|(seq, parts)| match parts {
            Some(parts) => Some((seq, parts.iter().map(|part| part.key).collect())),
            None => Some((seq, vec![*keys.get(&RecordId { seq, part: 0 })?])),
        })
        .collect()
}

async fn keeps_keys(
    delivery: &SinkDelivery,
    from: u64,
    messages: &[(u64, Vec<u64>)],
) -> Result<bool, StopReason> {
    let Some(version) = delivery.steps.versions.for_seq(from) else {
        return Ok(false);
    };
    let seqs: Vec<u64> = messages.iter().map(|(seq, _)| *seq).collect();
    let outputs = rehearse_buffered(delivery.steps.as_if(version), delivery, &seqs).await?;

    Ok(messages.iter().all(|(seq, old_keys)| {
        outputs.get(seq).is_none_or(|outputs| {
            let new_keys = (0..)
                .zip(outputs)
                .map(|(part, output)| delivery.queue_of(RecordId { seq: *seq, part }, output));
            new_keys.eq(old_keys.iter().copied())
                && !outputs
                    .iter()
                    .any(|output| delivery.ordering.is_missing(output))
        })
    }))
}
