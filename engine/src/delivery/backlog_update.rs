//! Applies the steps of a backlog update to a sink's parked messages, before the sink starts.

use hermod_sdk::SinkRecord;

use super::{SinkDelivery, dispatcher::ChunkEvaluator};
use crate::{
    buffer::{
        BufferEntry,
        parking::{ParkedRead, ParkedReadError, ParkingLot, input_of},
    },
    graph::SinkSet,
    primitives::stop::StopReason,
    storage::{
        log::LogError,
        parked::{ParkedInput, ParkedRecord},
        settled::RecordId,
    },
};

/// What became of the messages of one key, other than new records.
#[derive(Default)]
struct RewriteTally {
    finished_replays: Vec<u64>,
    kept_records: u64,
}

pub(super) async fn update_parked(
    delivery: &SinkDelivery,
    lot: &mut ParkingLot,
) -> Result<(), StopReason> {
    let mut kept_records = 0;
    for mut rewrite in lot.due_rewrites() {
        let mut evaluator = ChunkEvaluator::new(delivery.steps.out_of_turn());
        let mut tally = RewriteTally::default();

        while let Some(read) = rewrite.read().await? {
            let mut old = match read {
                ParkedRead::Records(records) => records,
                ParkedRead::Lost(damage) => {
                    delivery.dead_letters.report_lost(&damage).await?;
                    continue;
                }
            };
            for record in &mut old {
                record.backlog_update = lot.backlog_update();
            }
            while !old.is_empty() {
                let new = evaluate_leading(delivery, &mut old, &mut evaluator, &mut tally).await?;
                match lot.rewrite(&mut rewrite, new).await {
                    // I8: only delivery frees the space.
                    Err(LogError::Full(error)) => {
                        tracing::warn!(workflow = %delivery.workflow, sink = %delivery.id, %error, "parked messages keep their old steps until the next start");
                        return lot
                            .cancel_rewrite(rewrite)
                            .await
                            .map_err(|error| cannot_store(&error));
                    }
                    result => result.map_err(|error| cannot_store(&error))?,
                }
            }
        }

        kept_records += tally.kept_records;
        lot.finish_rewrite(rewrite, tally.finished_replays)
            .await
            .map_err(|error| cannot_store(&error))?;
        lot.publish(&delivery.progress, delivery.index);
    }

    if kept_records > 0 {
        tracing::warn!(workflow = %delivery.workflow, sink = %delivery.id, records = kept_records, "some parked records keep their old steps, because they are parts of split messages, or too large");
    }
    Ok(())
}

/// Removes as many old records as make one chunk of output, and returns their replacements.
async fn evaluate_leading(
    delivery: &SinkDelivery,
    old: &mut Vec<ParkedRecord>,
    evaluator: &mut ChunkEvaluator,
    tally: &mut RewriteTally,
) -> Result<Vec<ParkedRecord>, StopReason> {
    let mut entries: Vec<BufferEntry> = Vec::new();
    for record in &*old {
        // I3: a message that enters at a step which no longer exists would be dropped.
        let entry = record
            .entry()
            .map_err(ParkedReadError::from)?
            .filter(|entry| {
                delivery
                    .steps
                    .versions
                    .for_seq(entry.seq)
                    .is_some_and(|version| version.graph.has_entry_for(&entry.message))
            });
        let Some(entry) = entry else { break };
        entries.push(entry);
    }
    if entries.is_empty() {
        let count = old
            .iter()
            .take_while(|record| record.input == ParkedInput::Unavailable)
            .count()
            .max(1);
        tally.kept_records += count as u64;
        return Ok(old.drain(..count).collect());
    }

    entries.truncate(evaluator.chunk_len(&entries));
    let mut chunk = evaluator
        .evaluate(entries.clone(), SinkSet::of(delivery.index))
        .await?;
    entries.truncate(entries.len() - chunk.rest.len());
    let mut records = chunk.records.swap_remove(delivery.index);
    if let Some(reason) = delivery.stops.cut(&mut records) {
        return Err(reason);
    }
    delivery.tables.screen(&mut records).await?;

    let mut rest = records.as_slice();
    let mut new = Vec::new();
    for (template, entry) in old.drain(..entries.len()).zip(entries) {
        let seq = entry.seq;
        let (outputs, later) = rest.split_at(rest.partition_point(|record| record.seq == seq));
        rest = later;
        if outputs.is_empty() {
            delivery
                .progress
                .outcomes()
                .record_uncertain(&delivery.id, seq);
            tally
                .finished_replays
                .extend(template.replay_of.map(|_| seq));
        }
        new.extend(replacements(&template, entry, outputs));
    }
    Ok(new)
}

/// The new records stay in the queue of the old one, and so keep their place in its order (I4).
fn replacements(
    old: &ParkedRecord,
    entry: BufferEntry,
    outputs: &[SinkRecord],
) -> Vec<ParkedRecord> {
    let input = match outputs {
        [only] => input_of(entry, &only.message),
        _ => ParkedInput::Unavailable,
    };
    outputs
        .iter()
        .enumerate()
        .map(|(part, output)| ParkedRecord {
            id: RecordId {
                seq: output.seq,
                part,
            },
            message: output.message.clone(),
            input: input.clone(),
            ..*old
        })
        .collect()
}

fn cannot_store(error: &LogError) -> StopReason {
    StopReason::failed(format!(
        "cannot apply the new steps to parked messages: {error}"
    ))
}
