//! Writes one batch until each of its messages is written or dead-lettered.

use std::time::Duration;

use hermod_sdk::Sink;
use tokio::time::sleep;

use super::{
    SinkDelivery,
    judgment::{AttemptVerdict, RecordFate, WriteFailure},
    pending_batch::PendingBatch,
    write::JudgedWrite,
};
use crate::{
    buffer::progress::ProgressMark,
    plan::OnOutage,
    primitives::{
        backoff::Backoff,
        request_pool::{FailureClass, TransientFailure},
        stop::StopReason,
    },
};

/// The outcome of writing a batch.
pub(super) enum BatchWriteEnd {
    /// Every message is settled, so the cursor may advance.
    Done(ProgressMark),
    /// The sink rejected the whole batch and wrote none of it.
    Rejected(PendingBatch),
    /// The first batch must be written before the second, for example to probe a sink that was
    /// unreachable.
    Split(PendingBatch, PendingBatch),
    /// The sink failed and lost the messages it had accepted but not confirmed.
    Lost,
    /// The target lacks messages from before the batch, and has taken none of it.
    WentBack(PendingBatch),
}

/// Retries a batch, and the first part of one that it has split.
pub(super) struct BatchWriter<'a> {
    delivery: &'a SinkDelivery,
    backoff: Backoff,
    /// Number of consecutive attempts that failed with an outage.
    outages: u32,
    /// Whether a request with this batch may have reached the service. Its members are then fixed,
    /// because its idempotency key is made from them.
    may_have_arrived: bool,
    /// Whether the service may also have processed it.
    is_uncertain: bool,
    /// Why the latest attempt settled nothing.
    last_error: Option<WriteFailure>,
    /// Set if the batch heals a target: where the skips end that its records have already survived.
    survived_skips: Option<u64>,
}

impl<'a> BatchWriter<'a> {
    pub(super) fn new(delivery: &'a SinkDelivery) -> Self {
        Self {
            delivery,
            backoff: delivery.backoff(),
            outages: 0,
            may_have_arrived: false,
            is_uncertain: false,
            last_error: None,
            survived_skips: None,
        }
    }

    /// Creates a writer for records that were delivered before. Only a skip beyond `survived_skips` drops them.
    pub(super) fn for_healing(delivery: &'a SinkDelivery, survived_skips: u64) -> Self {
        Self {
            survived_skips: Some(survived_skips),
            ..Self::new(delivery)
        }
    }

    /// Returns the sequence number that a skip must pass in order to reach a batch.
    fn skip_seq(&self, batch: &PendingBatch) -> u64 {
        batch.records()[0].seq.max(self.survived_skips.unwrap_or(0))
    }

    async fn drop_skipped(&self, batch: &mut PendingBatch) -> Result<usize, StopReason> {
        if self.survived_skips >= Some(self.delivery.flow.skip_until()) {
            return Ok(0);
        }
        self.delivery.drop_skipped(batch).await
    }

    pub(super) async fn write(
        &mut self,
        sink: &mut dyn Sink,
        mut batch: PendingBatch,
        has_unconfirmed: bool,
    ) -> Result<BatchWriteEnd, StopReason> {
        let delivery = self.delivery;
        let initial_len = batch.len();
        let confirms_later = delivery.target.factory.terms().confirms_later.is_some();
        delivery.reporter.set_oldest_in_flight(batch.oldest_ms());
        delivery
            .crashes
            .quarantine(&mut batch, &delivery.dead_letters)
            .await?;

        loop {
            if let Some(error) = self.last_error.take()
                && self.offer_eviction(&batch)
            {
                return self.evict(batch, &error).await;
            }
            match delivery.tables.split_after_truncate(batch) {
                (first, Some(rest)) => return Ok(BatchWriteEnd::Split(first, rest)),
                (unsplit, None) => batch = unsplit,
            }
            self.drop_skipped(&mut batch).await?;
            if self.survived_skips.is_none() {
                delivery.dead_letters.enforce_key_order(&mut batch).await?;
            }
            if batch.is_empty() {
                return Ok(self.end(&batch));
            }

            let probe = delivery.flow.admit(self.skip_seq(&batch)).await;
            // Check again, because the sink may have been paused for a long time.
            if self.drop_skipped(&mut batch).await? > 0 {
                continue;
            }
            if let Some((_, probe_size)) = &probe
                && !self.may_have_arrived
            {
                match batch.split_leading(*probe_size) {
                    (first, Some(rest)) => return Ok(BatchWriteEnd::Split(first, rest)),
                    (unsplit, None) => batch = unsplit,
                }
            }

            let is_divisible = batch.is_divisible();
            let gives_up = self.should_give_up(&batch);
            let write = delivery
                .write_once(sink, &mut batch, is_divisible, gives_up)
                .await?;
            match write.judgment.verdict {
                AttemptVerdict::Failed(_) if delivery.has_target_loss() => {
                    return Ok(BatchWriteEnd::WentBack(batch));
                }
                AttemptVerdict::RejectedWhole => {
                    delivery.flow.record_data_error();
                    return Ok(BatchWriteEnd::Rejected(batch));
                }
                AttemptVerdict::Failed(failure) if gives_up => {
                    return self.give_up(batch, write, failure.class).await;
                }
                AttemptVerdict::Failed(failure) => {
                    self.await_retry(&batch, write, failure).await;
                    // I3: the failure may also have lost accepted but unconfirmed messages of this
                    // batch.
                    if has_unconfirmed || (confirms_later && batch.len() < initial_len) {
                        return Ok(BatchWriteEnd::Lost);
                    }
                }
                _ => self.settle(&mut batch, write, gives_up).await?,
            }
        }
    }

    fn end(&self, batch: &PendingBatch) -> BatchWriteEnd {
        self.delivery.flow.eviction.offer(None);
        self.delivery.reporter.set_error(None);
        self.delivery.reporter.set_oldest_in_flight(None);
        BatchWriteEnd::Done(batch.mark())
    }

    /// Backs off after the failure of a whole batch, unless an operator wants it evicted.
    async fn await_retry(
        &mut self,
        batch: &PendingBatch,
        write: JudgedWrite,
        failure: TransientFailure,
    ) {
        self.outages += 1;
        self.is_uncertain |= failure.class.is_uncertain();
        self.may_have_arrived |= write.may_have_arrived;
        self.last_error = write.judgment.failure;

        if let Some(error) = &self.last_error
            && !self.offer_eviction(batch)
        {
            let wait = failure.retry_after.max(self.backoff.next_delay());
            let delivery = self.delivery;
            tokio::select! {
                biased;
                () = delivery.wait_after(&error.fault, "write", write.started, wait) => {}
                () = delivery.flow.wait_until_skipped(self.skip_seq(batch)) => {}
            }
        }
    }

    /// Carries out the judgment of a write that the sink has answered, and waits before the rest.
    async fn settle(
        &mut self,
        batch: &mut PendingBatch,
        write: JudgedWrite,
        gives_up: bool,
    ) -> Result<(), StopReason> {
        let JudgedWrite {
            judgment,
            started,
            may_have_arrived,
        } = write;
        let reporter = &self.delivery.reporter;
        if judgment.is_outage {
            reporter.mark_unreachable();
        }
        if !judgment.fates.is_empty() {
            if judgment.fates.iter().any(RecordFate::is_given_up) {
                reporter.record_retries_exhausted();
            }
            reporter.set_error(judgment.failure.clone().map(|failure| failure.fault));
        }

        let messages = batch.len();
        self.delivery.carry_out(batch, &judgment).await?;
        let has_progressed = batch.len() < messages;
        self.may_have_arrived |= may_have_arrived;
        self.last_error = judgment.failure.filter(|_| !has_progressed);
        if has_progressed {
            self.outages = 0;
        } else if let Some(error) = self.last_error.as_ref().filter(|_| judgment.is_outage) {
            self.outages += 1;
            reporter.log_refusal(&error.fault.text);
        }
        if self.last_error.is_some() && self.offer_eviction(batch) {
            return Ok(());
        }

        let flow = &self.delivery.flow;
        let pause = match judgment.verdict {
            AttemptVerdict::Accepted(Duration::ZERO) => {
                flow.record_success(messages, started);
                None
            }
            AttemptVerdict::Accepted(pause) => {
                flow.record_throttling(started);
                Some(pause)
            }
            AttemptVerdict::Rejected(pause) => {
                flow.record_data_error();
                Some(pause).filter(|pause| !has_progressed || !pause.is_zero())
            }
            AttemptVerdict::Deferred(pause) if !gives_up => {
                flow.back_off(started, pause.max(self.backoff.next_delay()))
                    .await;
                return Ok(());
            }
            _ => {
                flow.back_off(started, Duration::ZERO).await;
                None
            }
        };
        match pause.filter(|_| !batch.is_empty()) {
            Some(pause) => sleep(pause.max(self.backoff.next_delay())).await,
            None => self.backoff.reset(),
        }
        Ok(())
    }

    /// I4: an outage never turns a table event into a dead letter, because later rows would overtake
    /// it.
    fn should_give_up(&self, batch: &PendingBatch) -> bool {
        let plan = &self.delivery.plan;
        plan.on_outage == OnOutage::DeadLetter
            && self.outages >= plan.retry.outage_retries()
            && batch
                .messages()
                .all(|message| message.table_event().is_none())
    }

    /// Dead-letters a batch that has no retries left. If the service has refused it, one message may
    /// be the cause, so it is bisected instead until that looks like an outage.
    async fn give_up(
        &self,
        mut batch: PendingBatch,
        write: JudgedWrite,
        class: FailureClass,
    ) -> Result<BatchWriteEnd, StopReason> {
        let delivery = self.delivery;
        let is_refused = !self.is_uncertain && class == FailureClass::Refused;
        if is_refused && batch.is_divisible() && !delivery.flow.keeps_giving_up() {
            let (first, second) = batch.bisect();
            return Ok(BatchWriteEnd::Split(first, second));
        }

        delivery.flow.record_giving_up();
        delivery.reporter.mark_unreachable();
        delivery.reporter.record_retries_exhausted();
        let error = write.judgment.failure.expect("a failed write has an error");
        delivery
            .dead_letters
            .store_all(&mut batch, error.kind, &error.fault.text)
            .await?;
        delivery.flow.back_off(write.started, Duration::ZERO).await;
        Ok(self.end(&batch))
    }

    /// Offers a batch that has just failed. Returns whether an operator has asked for its eviction.
    fn offer_eviction(&self, batch: &PendingBatch) -> bool {
        let records = batch.records();
        let Some((first, last)) = records.first().zip(records.last()) else {
            return false;
        };

        // I4: later rows must not overtake a table event. With deferred confirmation, a failure is
        // not that of one batch.
        let is_evictable = first.message.table_event().is_none()
            && self
                .delivery
                .target
                .factory
                .terms()
                .confirms_later
                .is_none();
        let eviction = &self.delivery.flow.eviction;
        eviction.offer(is_evictable.then_some(first.seq..=last.seq));
        is_evictable && eviction.is_requested(first.seq)
    }

    /// Bisects a failing batch, or dead-letters its only message.
    async fn evict(
        &self,
        mut batch: PendingBatch,
        error: &WriteFailure,
    ) -> Result<BatchWriteEnd, StopReason> {
        if batch.is_divisible() {
            let (first, second) = batch.bisect();
            return Ok(BatchWriteEnd::Split(first, second));
        }

        let reason = self.delivery.flow.eviction.complete(&error.fault.text);
        self.delivery
            .dead_letters
            .store_all(&mut batch, error.kind, &reason)
            .await?;
        Ok(self.end(&batch))
    }
}
