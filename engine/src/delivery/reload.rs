//! Makes a sink's records again, from inputs in the buffer or from parked ones.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashSet};

use hermod_sdk::{Message, SinkRecord, fingerprint};
use hermod_wal::LogReadLimit;

use super::{
    SinkDelivery,
    dispatcher::{ChunkEvaluator, EvaluatorContext},
    stop_conditions::cut_at_stop,
};
use crate::{
    buffer::{
        BufferEntry, BufferRead, ChunkLimit, WorkflowBuffer,
        parking::{ParkedRead, ParkingLot},
    },
    graph::SinkSet,
    primitives::stop::StopReason,
    storage::{
        parked::{ParkedRecord, SplitPart},
        settled::RecordId,
    },
};

/// Messages that are at most this far apart are read together.
const READ_GAP_MAX: u64 = 16;

/// An output that new steps have made of a split message has its index in these bits of its part, and
/// its parked record in the others. Several records may get the same output.
const INDEX_BITS: u32 = 32;

pub(super) const EMPTY_DIGEST: u64 = 1;

/// What the steps have made of some messages for one sink, by sequence number.
pub(super) type StepOutputs = BTreeMap<u64, Vec<Message>>;

/// An output of a parked record.
pub(super) struct ParkedOutput {
    pub(super) id: RecordId,
    pub(super) message: Message,
    /// Whether its record gives the same output again.
    pub(super) is_reproducible: bool,
}

/// Consecutive records of a parked key.
pub(super) struct ParkedRun {
    pub(super) key: u64,
    /// Each with whether it is to be delivered.
    records: Vec<(bool, ParkedRecord)>,
    evaluated: StepOutputs,
}

impl ParkedRun {
    fn wanted(&self) -> impl Iterator<Item = &ParkedRecord> {
        (self.records.iter()).filter_map(|(is_wanted, record)| is_wanted.then_some(record))
    }
}

/// Identifies the outputs of a message, which may differ when it is evaluated again.
pub(super) fn digest_of<'a>(outputs: impl IntoIterator<Item = &'a Message>) -> u64 {
    outputs.into_iter().fold(EMPTY_DIGEST, |digest, message| {
        add_to_digest(digest, message, payload_hash(message))
    })
}

pub(super) fn add_to_digest(digest: u64, message: &Message, payload_hash: u64) -> u64 {
    let hashes = [
        digest,
        fingerprint(message.id.as_bytes()),
        fingerprint(message.key.as_deref().unwrap_or_default()),
        payload_hash,
    ];
    fingerprint(hashes.map(u64::to_le_bytes).as_flattened())
}

pub(super) fn payload_hash(message: &Message) -> u64 {
    fingerprint(&message.payload.bytes())
}

/// Returns the output with a digest. Where several have it, the record's part decides.
pub(super) fn find_output(outputs: &[Message], id: RecordId, digest: u64) -> Option<&Message> {
    let usual = outputs.get(id.part % (1 << INDEX_BITS));
    usual
        .into_iter()
        .chain(outputs)
        .find(|output| digest_of([*output]) == digest)
}

/// Reads the first of some ascending sequence numbers, and maybe more. None is returned if it is damaged.
pub(super) async fn read_inputs(
    buffer: &WorkflowBuffer,
    seqs: &[u64],
) -> Result<Vec<BufferEntry>, StopReason> {
    let run = seqs
        .chunk_by(|a, b| b - a <= READ_GAP_MAX)
        .next()
        .unwrap_or(seqs);
    let limit = ChunkLimit {
        messages: (run[run.len() - 1] - run[0]) as usize + 1,
        bytes: 1 << 20,
    };
    let BufferRead::Entries(mut entries) = buffer.backlog_reader(run[0], None).read(limit).await?
    else {
        return Ok(Vec::new());
    };

    entries.retain(|entry| run.binary_search(&entry.seq).is_ok());
    Ok(entries)
}

/// Runs the steps on entries without recording anything.
pub(super) async fn rehearse(
    context: EvaluatorContext,
    sink: usize,
    entries: Vec<BufferEntry>,
) -> Result<StepOutputs, StopReason> {
    run_steps(context, sink, entries, false)
        .await
        .map(by_message)
}

/// The same for messages in the buffer, by their ascending sequence numbers. It ends at a damaged one.
pub(super) async fn rehearse_buffered(
    context: EvaluatorContext,
    delivery: &SinkDelivery,
    mut seqs: &[u64],
) -> Result<StepOutputs, StopReason> {
    let mut outputs = StepOutputs::new();
    while !seqs.is_empty() {
        let entries = read_inputs(&delivery.buffer, seqs).await?;
        let Some(last) = entries.last() else { break };
        seqs = &seqs[seqs.partition_point(|seq| *seq <= last.seq)..];
        outputs.extend(rehearse(context.clone(), delivery.index, entries).await?);
    }
    Ok(outputs)
}

async fn run_steps(
    context: EvaluatorContext,
    sink: usize,
    mut entries: Vec<BufferEntry>,
    records_failures: bool,
) -> Result<Vec<SinkRecord>, StopReason> {
    entries.sort_by_key(|entry| entry.seq);
    entries.dedup_by_key(|entry| entry.seq);

    let mut evaluator = ChunkEvaluator::new(context);
    let mut records = Vec::new();
    while !entries.is_empty() {
        let later = entries.split_off(evaluator.chunk_len(&entries));
        let mut chunk = if records_failures {
            evaluator.evaluate(entries, SinkSet::of(sink)).await?
        } else {
            evaluator.rehearse(entries, SinkSet::of(sink)).await?
        };
        records.append(&mut chunk.records[sink]);
        entries = chunk.rest;
        entries.extend(later);
    }
    Ok(records)
}

fn by_message(records: Vec<SinkRecord>) -> StepOutputs {
    let mut outputs = StepOutputs::new();
    for SinkRecord { seq, mut message } in records {
        message.position = None;
        message.payload.freeze();
        outputs.entry(seq).or_default().push(message);
    }
    outputs
}

/// Evaluates the records of a lot.
#[derive(Clone, Copy)]
pub(super) struct ParkedEvaluator<'a> {
    pub(super) delivery: &'a SinkDelivery,
    /// The latest update of the backlog's steps.
    pub(super) backlog_update: u64,
}

impl<'a> ParkedEvaluator<'a> {
    pub(super) fn new(delivery: &'a SinkDelivery, lot: &ParkingLot) -> Self {
        Self {
            delivery,
            backlog_update: lot.backlog_update(),
        }
    }

    /// Reads a key's next records, to be [evaluated](Self::evaluate) and then [loaded](Self::load). Returns
    /// `None` at the end of its stream.
    pub(super) async fn read(
        self,
        lot: &mut ParkingLot,
        key: u64,
        limit: LogReadLimit,
    ) -> Result<Option<ParkedRun>, StopReason> {
        let records = match lot.read(key, limit).await? {
            None => return Ok(None),
            Some(ParkedRead::Records(records)) => records,
            Some(ParkedRead::Lost(damage)) => {
                self.delivery.dead_letters.report_lost(&damage).await?;
                Vec::new()
            }
        };

        let records = records.into_iter().map(|it| (lot.wants(&it), it));
        Ok(Some(ParkedRun {
            key,
            records: records.collect(),
            evaluated: StepOutputs::new(),
        }))
    }

    /// Returns whether the evaluation can wait for a service.
    pub(super) fn may_wait(self, run: &ParkedRun) -> bool {
        run.wanted()
            .any(|record| self.needs_steps(record) && !self.delivery.is_reproducible(record.seq))
    }

    pub(super) async fn evaluate(self, mut run: ParkedRun) -> Result<ParkedRun, StopReason> {
        let delivery = self.delivery;
        let wanted: Vec<&ParkedRecord> = run.wanted().collect();
        if wanted
            .iter()
            .any(|record| record.input.is_none() && record.backlog_update < self.backlog_update)
        {
            tracing::warn!(
                name: "parked messages keep their old steps",
                workflow = %delivery.workflow, sink = %delivery.id,
                "some parked messages keep their old steps, because their originals are not stored"
            );
        }

        let mut evaluated = self.rehearse(&wanted).await?;
        let changed: Vec<BufferEntry> = wanted
            .iter()
            .filter(|record| {
                evaluated
                    .get(&record.seq)
                    .is_none_or(|all| digest_of(all) != record.digest)
            })
            .filter_map(|record| self.due_input(record))
            .collect();
        if !changed.is_empty() {
            evaluated.retain(|seq, _| {
                changed
                    .binary_search_by_key(seq, |entry| entry.seq)
                    .is_err()
            });
            evaluated.extend(self.evaluate_anew(changed).await?);
        }
        run.evaluated = evaluated;
        Ok(run)
    }

    /// Moves the lot past the records, and returns their outputs.
    pub(super) fn load(self, lot: &mut ParkingLot, run: &ParkedRun) -> Vec<ParkedOutput> {
        let SinkDelivery { id, progress, .. } = self.delivery;
        let mut loaded = Vec::new();
        for (is_wanted, record) in &run.records {
            let mut outputs = self.outputs_of(record, &run.evaluated);
            outputs.retain(|_| *is_wanted);
            if outputs.is_empty() && *is_wanted {
                progress.outcomes().record_uncertain(id, record.seq);
            }
            lot.load(run.key, record, outputs.iter().map(|output| output.id));
            loaded.append(&mut outputs);
        }
        loaded
    }

    /// Runs the steps on the records that need them.
    pub(super) async fn rehearse(
        self,
        records: &[&ParkedRecord],
    ) -> Result<StepOutputs, StopReason> {
        let inputs: Vec<BufferEntry> = records
            .iter()
            .filter_map(|record| self.due_input(record))
            .collect();
        if inputs.is_empty() {
            return Ok(StepOutputs::new());
        }
        rehearse(
            self.delivery.steps.out_of_turn(),
            self.delivery.index,
            inputs,
        )
        .await
    }

    /// Treats inputs whose outputs have changed like new messages. One that fails becomes a dead letter.
    async fn evaluate_anew(self, inputs: Vec<BufferEntry>) -> Result<StepOutputs, StopReason> {
        let delivery = self.delivery;
        let mut records =
            run_steps(delivery.steps.out_of_turn(), delivery.index, inputs, true).await?;
        if let Some(reason) = cut_at_stop(delivery, &mut records) {
            return Err(reason);
        }

        delivery.tables.screen(&mut records).await?;
        Ok(by_message(records))
    }

    /// Returns a record's outputs: the stored ones, or its share of what the steps have made of its input.
    pub(super) fn outputs_of(
        self,
        record: &ParkedRecord,
        evaluated: &StepOutputs,
    ) -> Vec<ParkedOutput> {
        let seq = record.seq;
        if !self.needs_steps(record) {
            let stored = record.parts.iter().zip(record.outputs.iter().cloned());
            return stored
                .map(|(&part, message)| ParkedOutput {
                    id: RecordId { seq, part },
                    message,
                    is_reproducible: true,
                })
                .collect();
        }

        let all = evaluated.get(&seq).map_or(&[][..], Vec::as_slice);
        let is_changed = !record.split.is_empty() && digest_of(all) != record.digest;
        let first = if is_changed {
            (record.parts[0] + 1) << INDEX_BITS
        } else {
            0
        };
        let is_reproducible = self.delivery.is_reproducible(seq);
        let share = self
            .share(record, all)
            .into_iter()
            .map(|index| ParkedOutput {
                id: RecordId {
                    seq,
                    part: first + index,
                },
                message: all[index].clone(),
                is_reproducible,
            });
        share.collect()
    }

    /// Returns the indexes of those of its message's outputs that a record stands for.
    pub(super) fn share(self, record: &ParkedRecord, outputs: &[Message]) -> Vec<usize> {
        if record.split.is_empty() {
            return (0..outputs.len()).collect();
        }

        if digest_of(outputs) == record.digest {
            return record.parts.clone();
        }

        let new: Vec<SplitPart> = (0..)
            .zip(outputs)
            .map(|(part, output)| SplitPart {
                key: self.delivery.queue_of(
                    RecordId {
                        seq: record.seq,
                        part,
                    },
                    output,
                ),
                payload: payload_hash(output),
            })
            .collect();
        share_of_changed(&record.parts, &record.split, &new)
    }

    fn needs_steps(self, record: &ParkedRecord) -> bool {
        let Some(input) = &record.input else {
            return false;
        };
        // I3: a message that enters at a step which no longer exists would be dropped.
        let version = self.delivery.steps.versions.for_seq(record.seq);
        record.outputs.is_empty()
            || (record.backlog_update < self.backlog_update
                && version.is_some_and(|version| version.graph.has_entry_for(&input.message)))
    }

    fn due_input(self, record: &ParkedRecord) -> Option<BufferEntry> {
        let mut entry = BufferEntry::of_parked(record).filter(|_| self.needs_steps(record))?;
        if let WorkflowBuffer::File(file) = &self.delivery.buffer {
            entry.follow_renames(file.renames(), file.name());
        }
        Some(entry)
    }
}

/// Chooses among the new outputs of a split message, of which `parts` are parked here.
///
/// I3: an output is left out only if it is evidently another part, which is delivered or parked elsewhere.
/// It then has that part's payload, or its key and its position among as many outputs.
fn share_of_changed(parts: &[usize], old: &[SplitPart], new: &[SplitPart]) -> Vec<usize> {
    let own: HashSet<u64> = parts.iter().map(|part| old[*part].payload).collect();
    let all: HashSet<u64> = old.iter().map(|part| part.payload).collect();

    let is_own = |index: &usize| {
        let output = new[*index];
        let counterpart = old.get(*index).filter(|_| new.len() == old.len());
        if counterpart.is_some() && parts.binary_search(index).is_ok() {
            return true;
        }
        if own.contains(&output.payload) {
            return counterpart != Some(&output);
        }
        !all.contains(&output.payload) && counterpart.is_none_or(|part| part.key != output.key)
    };
    (0..new.len()).filter(is_own).collect()
}
