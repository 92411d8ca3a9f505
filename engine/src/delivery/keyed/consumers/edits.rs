//! Lets the messages after an edit of the steps pass those before it, if it changes no key (I4).
//!
//! Otherwise the earlier ones must first be settled or parked, and consumers can hold far more keys
//! than a sink can park.

use std::collections::BTreeMap;

use crate::{
    delivery::{keyed::KeyedDelivery, reload::rehearse_buffered},
    primitives::stop::StopReason,
    storage::settled::RecordId,
};

/// How many messages are loaded at a time (I9).
const CHUNK_MESSAGES: usize = 64;

/// Returns whether the version that begins at `from` gives each unsettled message before it the keys
/// that it has, or drops it.
pub(super) async fn keeps_keys(keyed: &mut KeyedDelivery, from: u64) -> Result<bool, StopReason> {
    let delivery = keyed.delivery.clone();
    let version = delivery.steps.versions.for_seq(from);
    let Some(version) = version.filter(|it| !it.has_lookups && keyed.setup.may_reread) else {
        return Ok(false);
    };

    let held = keyed.scheduler.retries().flat_map(|it| &it.records);
    let mut keys: BTreeMap<RecordId, u64> = held.map(|it| (it.ticket.id, it.ticket.key)).collect();
    keys.extend((keyed.scheduler.queues().tickets()).map(|ticket| (ticket.id, ticket.key)));
    let messages: Vec<(u64, Vec<Option<u64>>)> = (keyed.window.messages())
        .take_while(|(seq, _)| *seq < from)
        .map(|(seq, parts)| match parts {
            Some(parts) => (seq, parts.iter().map(|part| Some(part.key)).collect()),
            None => (seq, vec![keys.get(&RecordId { seq, part: 0 }).copied()]),
        })
        .collect();

    for chunk in messages.chunks(CHUNK_MESSAGES) {
        let seqs: Vec<u64> = chunk.iter().map(|(seq, _)| *seq).collect();
        let outputs = rehearse_buffered(delivery.steps.as_if(version), &delivery, &seqs).await?;
        for (seq, old_keys) in chunk {
            let Some(outputs) = outputs.get(seq) else {
                continue;
            };
            let new_keys = (0..).zip(outputs).map(|(part, output)| {
                let is_missing = delivery.ordering.is_missing(output);
                (!is_missing).then(|| delivery.queue_of(RecordId { seq: *seq, part }, output))
            });
            if old_keys.contains(&None) || !new_keys.eq(old_keys.iter().copied()) {
                return Ok(false);
            }
        }
    }
    Ok(true)
}
