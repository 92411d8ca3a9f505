//! Ends attempts: by a delete, a skip or a dead letter.

use std::{mem, time::Duration};

use hermod_sdk::ErrorKind;
use tokio::time::Instant;

use super::{ConsumerQueue, attempts::Custody, receipt::Receipt};
use crate::{
    delivery::{
        judgment::WriteFailure,
        keyed::{
            attempt::{self, TaskOutput},
            record::QueuedRecord,
            request::AbandonedRecords,
        },
        queue_calls::{
            QueueReply, QueueResponse, ReceiptError, ReceiptUpdate, ReceivedMessage, VISIBILITY_MAX,
        },
    },
    primitives::stop::StopReason,
    storage::settled::RecordId,
};

/// Messages are loaded to be settled, so that is done in groups of this size (I9).
const GROUP_BYTES: usize = 1 << 20;

/// A message that is hidden for this long leaves memory.
const POSTPONED: Duration = Duration::from_secs(5);

const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

impl ConsumerQueue {
    pub(super) fn update(&mut self, updates: &[ReceiptUpdate], reply: QueueReply) {
        let receipts: Vec<Option<Receipt>> = updates
            .iter()
            .map(|update| self.issuer.parse(&update.receipt))
            .collect();
        // I5: a newer owner has the attempt. Here, its message would seem to be deleted.
        if receipts
            .iter()
            .flatten()
            .any(|receipt| receipt.epoch > self.issuer.epoch)
        {
            return;
        }

        let now = Instant::now();
        let mut results = Vec::with_capacity(updates.len());
        for (receipt, update) in receipts.into_iter().zip(updates) {
            results.push(self.check(receipt).and_then(|id| {
                if let Some(time) = update.visibility {
                    return self.change_visibility(id, time, now);
                }
                self.delete(id, now);
                Ok(())
            }));
        }
        self.journal.answer(reply, QueueResponse::Update(results));
    }

    fn check(&self, receipt: Option<Receipt>) -> Result<RecordId, ReceiptError> {
        let receipt = receipt.ok_or(ReceiptError::Foreign)?;
        match self.attempts.get(receipt.id) {
            Some(attempt) if attempt.state.receives != receipt.receives => {
                Err(ReceiptError::Superseded)
            }
            _ => Ok(receipt.id),
        }
    }

    fn delete(&mut self, id: RecordId, now: Instant) {
        self.attempts.modify(id, |attempt| {
            attempt.state.is_deleted = true;
            attempt.deadline = None;
            self.deleted_at = now;
        });
    }

    fn change_visibility(
        &mut self,
        id: RecordId,
        time: Duration,
        now: Instant,
    ) -> Result<(), ReceiptError> {
        let deadline = self.attempts.get(id).and_then(|attempt| attempt.deadline);
        if deadline.is_none_or(|deadline| deadline <= now) {
            return Err(ReceiptError::NotInFlight);
        }

        (self.attempts).modify(id, |attempt| {
            attempt.hide_for(time.min(VISIBILITY_MAX), now);
        });
        if time >= POSTPONED {
            self.keyed.scheduler.unload_hidden(id);
        }
        Ok(())
    }

    /// Settles the records that are deleted or have had their last attempt, and continues the attempts
    /// of earlier runs whose records have been read again.
    pub(super) async fn resolve_runs(&mut self) -> Result<(), StopReason> {
        loop {
            self.keyed.load().await?;
            self.resume_ready();
            if !self.attempts.needs_review() {
                return Ok(());
            }

            let finished = self.attempts.review(self.settings.max_receives);
            if let Some(limit) = self.settings.max_receives
                && !finished.exhausted.is_empty()
            {
                let records = self.take_held(&finished.exhausted);
                let reason = format!("no consumer has deleted it within `max_receives` ({limit})");
                self.give_up(records, &reason);
            }
            let deleted = self.take_held(&finished.deleted);
            self.confirm(deleted).await?;
        }
    }

    /// Resumes each ready key whose first record has an attempt.
    fn resume_ready(&mut self) {
        let mut from = RecordId::default();
        while let Some(&unread) = self.attempts.unread().range(from..).next()
            && let Some((ready, key)) = self.keyed.scheduler.queues().ready_from(unread)
        {
            if ready == unread {
                self.resume_run(key);
            }
            from = ready;
        }
    }

    /// Joins a key's next records with the attempts that an earlier run has begun.
    pub(super) fn resume_run(&mut self, key: u64) {
        let mut records = Vec::new();
        let queues = self.keyed.scheduler.queues_mut();
        queues.take_while(key, &mut records, |_, record| {
            self.attempts.unread().contains(&record.ticket.id)
        });

        for record in records {
            let id = record.ticket.id;
            // I3: if the steps have split the message differently, the receipt is for another record.
            if let Some(digest) = self.keyed.window.digest(id.seq).map(|digest| digest as u32)
                && (self.attempts.get(id)).is_some_and(|attempt| attempt.state.digest != digest)
            {
                self.attempts.modify(id, |attempt| {
                    attempt.state.digest = digest;
                    attempt.state.is_deleted = false;
                    attempt.state.receives = attempt.state.receives.saturating_add(1);
                });
            }

            let mut attempt = *self.attempts.get(id).expect("the record has an attempt");
            attempt.custody = Custody::Scheduler;
            attempt.state.key = key;
            self.hold(record, attempt);
            if attempt.deadline > Some(Instant::now() + POSTPONED) {
                self.keyed.scheduler.unload_hidden(id);
            }
        }
    }

    /// Forgets the attempts of earlier runs whose records a checkpoint has settled, or the steps now drop.
    pub(super) fn sweep_unread(&mut self, now: Instant) {
        if self.attempts.unread().is_empty() || now < self.sweep_at {
            return;
        }
        self.sweep_at = now + SWEEP_INTERVAL;

        let delivery = &self.keyed.delivery;
        let finished: Vec<RecordId> = (self.attempts.unread().iter().copied())
            .filter(|id| self.is_gone(*id, delivery.progress.has_finished(delivery.index, id.seq)))
            .collect();
        for id in finished {
            self.attempts.remove(id);
        }
    }

    /// Returns whether an attempt's record is settled, given whether its whole message is known to be.
    fn is_gone(&self, id: RecordId, has_finished: Option<bool>) -> bool {
        let delivery = &self.keyed.delivery;
        let key = self.attempts.get(id).map_or(0, |attempt| attempt.state.key);
        let oldest_parked = self.keyed.parking.lot().and_then(|lot| lot.oldest_seq(key));
        match has_finished {
            Some(true) => true,
            // It is settled for the cursor, and its key has left it behind.
            None => oldest_parked > Some(id.seq),
            Some(false) => {
                oldest_parked.is_none()
                    && self.keyed.window.digest(id.seq).is_some()
                    && (delivery.progress).with_settled(delivery.index, |settled| {
                        settled.contains_part(id.seq, id.part)
                    })
            }
        }
    }

    pub(super) async fn skip_requested(&mut self) -> Result<(), StopReason> {
        let delivery = &self.keyed.delivery;
        let until = delivery.flow.skip_until();
        if until > 0 && delivery.progress.mark_of(delivery.index).next < until {
            self.journal.require_checkpoint();
            self.keyed.skip_requested().await?;
        }

        while let Some((id, _)) = self.attempts.oldest().filter(|(id, _)| id.seq < until) {
            self.attempts.remove(id);
        }
        Ok(())
    }

    /// Makes a dead letter of the failing record that an operator has chosen.
    pub(super) fn evict_requested(&mut self) {
        let eviction = &self.keyed.delivery.flow.eviction;
        let Some(seq) = eviction.requested_seq() else {
            return;
        };

        let reason = eviction.complete("no consumer has deleted it");
        if let Some((id, _)) = self
            .attempts
            .failing_from(seq)
            .filter(|(id, _)| id.seq == seq)
        {
            let records = self.take_held(&[id]);
            self.give_up(records, &reason);
        }
    }

    fn take_held(&mut self, ids: &[RecordId]) -> Vec<QueuedRecord> {
        let scheduler = &mut self.keyed.scheduler;
        ids.iter()
            .filter_map(|id| scheduler.take_hidden(*id))
            .collect()
    }

    /// I9: the dead letters may have to wait for space, which only deletes can free. So tasks write them.
    pub(super) fn give_up(&mut self, mut records: Vec<QueuedRecord>, reason: &str) {
        for record in &mut records {
            self.attempts.modify(record.ticket.id, |attempt| {
                record.rejections = attempt.state.receives;
                attempt.custody = Custody::Settling;
                attempt.deadline = None;
            });
        }

        for records in into_groups(records) {
            let abandoned = AbandonedRecords {
                records,
                error: WriteFailure::new(ErrorKind::Rejected, reason.to_owned()),
                is_outage: false,
            };
            self.keyed
                .tasks
                .abandon(abandoned, self.keyed.parking.lot());
        }
    }

    /// Undoes the attempts of which no consumer has heard.
    pub(super) fn take_back(&mut self, messages: &[ReceivedMessage]) {
        let now = Instant::now();
        for message in messages {
            if let Ok(id) = self.check(self.issuer.parse(&message.receipt))
                && (self.attempts.get(id)).is_some_and(|attempt| !attempt.is_repeated)
                && self.change_visibility(id, Duration::ZERO, now).is_ok()
            {
                self.attempts
                    .update(id, |attempt| attempt.state.receives -= 1);
            }
        }
    }

    async fn confirm(&mut self, records: Vec<QueuedRecord>) -> Result<(), StopReason> {
        for mut records in into_groups(records) {
            self.keyed.fill(&mut records).await?;
            let output = attempt::confirm(
                &self.keyed.delivery,
                &mut *self.keyed.idle_writers[0],
                records,
            )
            .await?;
            self.settle(output);
        }
        Ok(())
    }

    /// Only a checkpoint stores that they were not delivered.
    pub(super) fn settle_dead_letters(&mut self, output: TaskOutput) {
        self.journal.require_checkpoint();
        self.settle(output);
    }

    fn settle(&mut self, output: TaskOutput) {
        let lot = self.keyed.parking.lot();
        for ticket in &output.settled {
            self.attempts.remove(ticket.id);
            if lot.is_some_and(|lot| lot.holds(ticket.key, ticket.id)) {
                self.journal.require_checkpoint();
            }
        }
        self.keyed.apply(output);
    }
}

fn into_groups(mut records: Vec<QueuedRecord>) -> Vec<Vec<QueuedRecord>> {
    records.sort_unstable_by_key(|record| record.ticket.id);

    let mut groups = Vec::new();
    let mut group = Vec::new();
    let mut bytes = 0;
    for record in records {
        bytes += record.ticket.bytes;
        group.push(record);
        if bytes >= GROUP_BYTES {
            groups.push(mem::take(&mut group));
            bytes = 0;
        }
    }

    groups.extend((!group.is_empty()).then_some(group));
    groups
}
