//! Delivers a range of retained messages again, exactly as the outcome ledger says that they were delivered.
//!
//! The steps are rehearsed, so nothing is counted or dead-lettered a second time. What was filtered out,
//! skipped or a dead letter stays out. The replay of a dead letter is a message of its own, and comes in its turn.

use std::{
    mem,
    ops::Range,
    sync::atomic::{AtomicBool, Ordering},
};

use hermod_model::operations::{HealingObstacle, TargetLoss};
use hermod_sdk::{Sink, SinkRecord, internal::OffsetLoss};
use tokio::sync::mpsc;

use crate::{
    buffer::{
        BufferEntry, BufferRead, ChunkLimit, outcomes::SinkEvidence, target_offset::TargetOffset,
    },
    dead_letter::{DeadLetter, DeadLetterOrigin, QUARANTINED, QUARANTINED_REPLAY},
    delivery::{
        SinkDelivery,
        batcher::{DeliveryAction, SinkBatcher},
        dispatcher::{CHUNK_LIMIT, ChunkEvaluator, SinkWork},
        input::WriterInput,
        pending_batch::PendingBatch,
        reload::digest_of,
        stop_conditions::cut_at_stop,
        writer::{BatchWriteEnd, BatchWriter},
    },
    graph::SinkSet,
    primitives::stop::StopReason,
};

/// What a loss amounts to, and whether the log has all that healing needs.
pub(super) struct LossSurvey {
    /// From the first lost message on.
    pub(super) seqs: Range<u64>,
    pub(super) messages: Option<u64>,
    pub(super) oldest_ms: Option<i64>,
    pub(super) obstacle: Option<HealingObstacle>,
}

impl LossSurvey {
    pub(super) async fn of(
        delivery: &SinkDelivery,
        target: &TargetOffset,
        found: OffsetLoss,
        seqs: Range<u64>,
    ) -> Result<Self, StopReason> {
        let mut survey = Self {
            seqs,
            messages: None,
            oldest_ms: None,
            obstacle: None,
        };
        let has_offset = found.has_row && target.is_own(survey.seqs.start);
        if has_offset {
            survey.count(delivery).await;
        }
        if survey.messages.is_some() && !survey.seqs.is_empty() {
            let first = read(delivery, survey.seqs.start..survey.seqs.start + 1).await?;
            survey.oldest_ms = first.first().map(|entry| entry.message.ingest_time_ms);
        }

        let steps = delivery.healing.steps.as_ref();
        let first_version = steps.and_then(|steps| steps.since(0).first());
        survey.obstacle = if delivery.healing.within_ms.is_none() {
            Some(HealingObstacle::Disabled)
        } else if !has_offset {
            Some(HealingObstacle::NoOffset)
        } else if survey.oldest_ms.is_none() || steps.is_none() {
            Some(HealingObstacle::NotRetained)
        } else if first_version.is_none_or(|version| version.from > survey.seqs.start) {
            Some(HealingObstacle::NoSteps)
        } else {
            None
        };
        Ok(survey)
    }

    /// Returns whether the target's offset has gone back only over messages that it never got.
    pub(super) fn is_harmless(&self) -> bool {
        self.messages.is_some() && self.seqs.is_empty()
    }

    /// Counts the delivered messages, unless an outcome is unknown.
    async fn count(&mut self, delivery: &SinkDelivery) {
        let mut messages = 0;
        let mut first = self.seqs.end;
        for from in self.seqs.clone().step_by(CHUNK_LIMIT.messages) {
            let chunk = from..self.seqs.end.min(from + CHUNK_LIMIT.messages as u64);
            for (seq, evidence) in chunk.clone().zip(
                delivery
                    .progress
                    .outcomes()
                    .evidence_of(&delivery.id, chunk),
            ) {
                match evidence {
                    SinkEvidence::Missing => return,
                    SinkEvidence::Filtered | SinkEvidence::Skipped => continue,
                    SinkEvidence::Routed => messages += 1,
                    // Other parts of it may have been written.
                    SinkEvidence::DeadLettered(_) => {}
                }
                first = first.min(seq);
            }
            tokio::task::yield_now().await;
        }
        self.seqs.start = first;
        self.messages = Some(messages);
    }
}

pub(super) enum RepeatEnd {
    Complete,
    Incomplete(HealingObstacle),
    /// A user has skipped the rest.
    Skipped,
    WentBackAgain,
}

pub(super) struct Repetition<'a> {
    delivery: &'a SinkDelivery,
    loss: TargetLoss,
    survived_skips: u64,
    has_skipped: AtomicBool,
}

impl<'a> Repetition<'a> {
    pub(super) fn new(delivery: &'a SinkDelivery, loss: TargetLoss) -> Self {
        Self {
            delivery,
            loss,
            survived_skips: delivery.flow.skip_until(),
            has_skipped: AtomicBool::new(false),
        }
    }

    pub(super) async fn run(
        &self,
        sink: &mut dyn Sink,
        seqs: Range<u64>,
    ) -> Result<RepeatEnd, StopReason> {
        let (sender, receiver) = mpsc::channel(1);
        let (end, is_written) =
            tokio::try_join!(self.produce(seqs, sender), self.write_all(sink, receiver))?;
        Ok(match end {
            _ if !is_written => RepeatEnd::WentBackAgain,
            RepeatEnd::Complete if self.has_skipped.load(Ordering::Relaxed) => RepeatEnd::Skipped,
            end => end,
        })
    }

    async fn produce(
        &self,
        mut seqs: Range<u64>,
        writer: mpsc::Sender<SinkWork>,
    ) -> Result<RepeatEnd, StopReason> {
        let delivery = self.delivery;
        let steps = delivery
            .healing
            .steps
            .as_ref()
            .expect("the survey has found the steps");
        let mut evaluator = ChunkEvaluator::new(delivery.steps.with_versions(steps));
        let mut is_marked = false;

        while !seqs.is_empty() {
            let mut entries = read(delivery, seqs.clone()).await?;
            entries.truncate(evaluator.chunk_len(&entries));
            let Some(last) = entries.last().map(|last| last.seq) else {
                return Ok(RepeatEnd::Incomplete(HealingObstacle::NotRetained));
            };
            let evidence = delivery
                .progress
                .outcomes()
                .evidence_of(&delivery.id, seqs.start..last + 1);
            if evidence.contains(&SinkEvidence::Missing) {
                return Ok(RepeatEnd::Incomplete(HealingObstacle::NotRetained));
            }

            entries.retain(|entry| self.may_evaluate(&evidence[(entry.seq - seqs.start) as usize]));
            let (mut work, failed) = self.evaluate(&mut evaluator, entries, last + 1).await?;
            let is_exact = self.keep_delivered(&mut work, seqs.start, &evidence, &failed);
            if cut_at_stop(delivery, &mut work.records).is_some() {
                return Ok(RepeatEnd::Incomplete(HealingObstacle::OtherOutput));
            }
            // The other messages are still worth having. The mark is durable before the offset passes the gap.
            if !is_exact && !mem::replace(&mut is_marked, true) {
                let mut loss = TargetLoss::new(self.loss.state, self.loss.since_ms);
                loss.obstacle = Some(HealingObstacle::OtherOutput);
                delivery.tables.tracker().mark_loss(&delivery.id, loss);
                delivery.tables.save_marks().await?;
            }

            seqs.start = work.next;
            if writer.send(work).await.is_err() {
                break;
            }
        }
        Ok(RepeatEnd::Complete)
    }

    /// A message that was skipped or quarantined may hang or crash its steps.
    fn may_evaluate(&self, evidence: &SinkEvidence) -> bool {
        match evidence {
            SinkEvidence::Skipped => false,
            SinkEvidence::DeadLettered(numbers) => !self
                .dead_letters(numbers)
                .any(|letter| [QUARANTINED, QUARANTINED_REPLAY].contains(&&*letter.kind)),
            _ => true,
        }
    }

    /// Returns the sink's work for the first of the entries below `end`, and the sequence numbers of the failures.
    async fn evaluate(
        &self,
        evaluator: &mut ChunkEvaluator,
        entries: Vec<BufferEntry>,
        end: u64,
    ) -> Result<(SinkWork, Vec<u64>), StopReason> {
        if entries.is_empty() {
            return Ok((
                SinkWork {
                    next: end,
                    ..SinkWork::default()
                },
                Vec::new(),
            ));
        }

        let index = self.delivery.index;
        let (chunk, failed) = evaluator
            .rehearse_with_failures(entries, SinkSet::of(index))
            .await?;
        let next = chunk.rest.first().map_or(end, |entry| entry.seq);
        let work = chunk.into_work().swap_remove(index);
        Ok((SinkWork { next, ..work }, failed))
    }

    /// Removes the records that were not delivered. Returns whether exactly the delivered ones remain.
    fn keep_delivered(
        &self,
        work: &mut SinkWork,
        first: u64,
        evidence: &[SinkEvidence],
        failed: &[u64],
    ) -> bool {
        let mut records = mem::take(&mut work.records).into_iter().peekable();
        let mut is_exact = true;
        for (seq, evidence) in (first..work.next).zip(evidence) {
            let mut outputs: Vec<SinkRecord> =
                std::iter::from_fn(|| records.next_if(|it| it.seq == seq)).collect();
            let failures = failed.iter().filter(|failure| **failure == seq).count();
            match evidence {
                SinkEvidence::Routed => is_exact &= !outputs.is_empty() && failures == 0,
                SinkEvidence::DeadLettered(numbers) if outputs.len() + failures > numbers.len() => {
                    let written = outputs.len() + failures - numbers.len();
                    self.remove_rejected(&mut outputs, numbers);
                    if outputs.len() != written {
                        is_exact = false;
                        continue;
                    }
                }
                _ => continue,
            }
            work.records.append(&mut outputs);
        }
        is_exact
    }

    /// Removes the parts of a split message that the sink has rejected.
    fn remove_rejected(&self, outputs: &mut Vec<SinkRecord>, numbers: &[u64]) {
        for letter in self.dead_letters(numbers) {
            let digest = digest_of([&letter.message]);
            let part = outputs
                .iter()
                .position(|output| digest_of([&output.message]) == digest);
            if let (DeadLetterOrigin::Sink(_), Some(part)) = (letter.origin, part) {
                outputs.remove(part);
            }
        }
    }

    /// Returns those of some dead letters that the log still has.
    fn dead_letters(&self, numbers: &[u64]) -> impl Iterator<Item = DeadLetter> {
        let queue = self.delivery.steps.dead_letters.as_ref();
        numbers
            .iter()
            .filter_map(move |number| queue?.get(*number).ok())
    }

    /// Returns false if the target has gone back once more.
    async fn write_all(
        &self,
        sink: &mut dyn Sink,
        work: mpsc::Receiver<SinkWork>,
    ) -> Result<bool, StopReason> {
        let delivery = self.delivery;
        let factory = &*delivery.target.factory;
        let mut earlier =
            delivery
                .positions
                .of_other_streams(sink, factory, delivery.buffer.stream());
        let mut batcher = SinkBatcher::for_sink(delivery, WriterInput::ReadAhead(work));
        let labels = [&*delivery.workflow, &*delivery.id];
        let healed = delivery
            .reporter
            .metrics
            .target_healed
            .with_label_values(&labels);

        while let Some(DeliveryAction::Write(records, boundary, transactions)) =
            batcher.next(None).await?
        {
            let batch =
                PendingBatch::new(earlier.skip(records), boundary).with_transactions(transactions);
            let messages = batch.len() as u64;
            if !self.write(sink, batch).await? {
                return Ok(false);
            }
            if delivery.flow.skip_until() > self.survived_skips {
                self.has_skipped.store(true, Ordering::Relaxed);
            } else {
                healed.inc_by(messages);
            }
            batcher.resize(delivery.flow.batch_messages());
        }
        Ok(true)
    }

    async fn write(&self, sink: &mut dyn Sink, batch: PendingBatch) -> Result<bool, StopReason> {
        let mut stack = vec![batch];
        while let Some(batch) = stack.pop() {
            let mut writer = BatchWriter::for_healing(self.delivery, self.survived_skips);
            match writer.write(sink, batch, false).await? {
                BatchWriteEnd::Done(_) => {}
                BatchWriteEnd::WentBack(_) | BatchWriteEnd::Lost => return Ok(false),
                BatchWriteEnd::Split(first, rest) => stack.extend([rest, first]),
                BatchWriteEnd::Rejected(batch) => {
                    let (first, second) = batch.bisect();
                    stack.extend([second, first]);
                }
            }
        }
        Ok(true)
    }
}

/// Reads the first messages of a range. None are returned if those are gone or damaged.
async fn read(delivery: &SinkDelivery, seqs: Range<u64>) -> Result<Vec<BufferEntry>, StopReason> {
    let is_gone = || delivery.buffer.bounds().0 > seqs.start;
    if is_gone() {
        return Ok(Vec::new());
    }

    let limit = ChunkLimit {
        messages: CHUNK_LIMIT.messages.min((seqs.end - seqs.start) as usize),
        ..CHUNK_LIMIT
    };
    match delivery.buffer.reader(seqs.start, None).read(limit).await {
        Ok(BufferRead::Entries(mut entries))
            if entries.first().is_some_and(|first| first.seq == seqs.start) =>
        {
            entries.retain(|entry| entry.seq < seqs.end);
            Ok(entries)
        }
        Err(error) if !is_gone() => Err(error.into()),
        _ => Ok(Vec::new()),
    }
}
