//! Ends attempts: by a delete, a skip or a dead letter.

use std::{mem, time::Duration};

use hermod_sdk::ErrorKind;
use tokio::time::Instant;

use super::{ConsumerQueue, receipt::Receipt};
use crate::{
    delivery::{
        judgment::WriteFailure,
        keyed::{
            attempt::{self, TaskOutput},
            record::QueuedRecord,
            request::{AbandonedRecords, KeyedRequest},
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

impl ConsumerQueue {
    pub(super) async fn update(
        &mut self,
        updates: &[ReceiptUpdate],
        reply: QueueReply,
    ) -> Result<(), StopReason> {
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
            return Ok(());
        }

        let mut deleted = Vec::new();
        let mut results = Vec::with_capacity(updates.len());
        for (receipt, update) in receipts.into_iter().zip(updates) {
            results.push(self.check(receipt).and_then(|id| {
                if let Some(time) = update.visibility {
                    return self.change_visibility(id, time);
                }
                deleted.extend(self.delete(id));
                Ok(())
            }));
        }

        self.confirm(deleted).await?;
        self.unsynced.push((reply, QueueResponse::Update(results)));
        Ok(())
    }

    fn check(&self, receipt: Option<Receipt>) -> Result<RecordId, ReceiptError> {
        let receipt = receipt.ok_or(ReceiptError::Foreign)?;
        match self.attempts.get(&receipt.id) {
            Some(attempt) if attempt.state.receives != receipt.receives => {
                Err(ReceiptError::Superseded)
            }
            _ => Ok(receipt.id),
        }
    }

    /// Returns the record to confirm, unless it is already settled or has yet to be read.
    fn delete(&mut self, id: RecordId) -> Option<QueuedRecord> {
        let attempt = self.attempts.get_mut(&id)?;
        attempt.state.is_deleted = true;
        self.deleted_at = Instant::now();
        self.keyed
            .scheduler
            .take_hidden(id, attempt.visible_at)?
            .records
            .pop()
    }

    fn change_visibility(&mut self, id: RecordId, time: Duration) -> Result<(), ReceiptError> {
        let attempt = self
            .attempts
            .get_mut(&id)
            .filter(|attempt| attempt.is_in_flight(Instant::now()))
            .ok_or(ReceiptError::NotInFlight)?;

        let request = self.keyed.scheduler.take_hidden(id, attempt.visible_at);
        attempt.hide_for(time.min(VISIBILITY_MAX));
        if let Some(request) = request {
            self.keyed.scheduler.hide(request, attempt.visible_at);
        }
        Ok(())
    }

    /// Continues the attempts of earlier runs whose records have been read again.
    pub(super) async fn load_attempts(&mut self) -> Result<(), StopReason> {
        let unloaded: Vec<RecordId> = self
            .attempts
            .iter()
            .filter(|(_, attempt)| !attempt.is_loaded)
            .map(|(id, _)| *id)
            .collect();

        for id in unloaded {
            let delivery = &self.keyed.delivery;
            if let Some(request) = self.keyed.scheduler.take_ready(id, Instant::now()) {
                self.resume(request).await?;
            } else if delivery.progress.has_finished(delivery.index, id.seq) == Some(true) {
                self.attempts.remove(&id);
                self.has_settled = true;
            }
        }
        Ok(())
    }

    /// Joins a record with the attempt that an earlier run has begun.
    pub(super) async fn resume(&mut self, request: KeyedRequest) -> Result<(), StopReason> {
        let attempt = self
            .attempts
            .get_mut(&request.first().id)
            .expect("the record has an attempt");
        attempt.is_loaded = true;

        // I3: if the steps have split the message differently, the receipt is for another record.
        if let Some(digest) = self.keyed.window.digest(request.first().id.seq)
            && digest as u32 != attempt.state.digest
        {
            attempt.state.digest = digest as u32;
            attempt.state.is_deleted = false;
            attempt.state.receives = attempt.state.receives.saturating_add(1);
        }

        if attempt.state.is_deleted {
            return self.confirm(request.records).await;
        }
        self.keyed.scheduler.hide(request, attempt.visible_at);
        Ok(())
    }

    pub(super) async fn skip_requested(&mut self) -> Result<(), StopReason> {
        let until = self.keyed.delivery.flow.skip_until();
        self.keyed.skip_requested().await?;

        while let Some(attempt) = self.attempts.first_entry()
            && attempt.key().seq < until
        {
            attempt.remove();
            self.has_settled = true;
        }
        Ok(())
    }

    /// Makes dead letters of the records that have had their last attempt, or that an operator has chosen.
    pub(super) fn give_up_on_exhausted(&mut self, now: Instant) {
        let flow = self.keyed.delivery.flow.clone();
        if let Some(seq) = flow.eviction.requested_seq() {
            let reason = flow.eviction.complete("no consumer has deleted it");
            let chosen = self
                .attempts
                .iter()
                .filter(|(id, attempt)| id.seq == seq && attempt.is_failing(now))
                .map(|(id, _)| *id)
                .take(1)
                .collect();
            let records = self.take_attempts(chosen);
            self.give_up(records, &reason);
        }

        let Some(limit) = self.settings.max_receives else {
            return;
        };
        let exhausted = self
            .keyed
            .scheduler
            .hidden()
            .take_while(|(until, _)| *until <= now)
            .map(|(_, id)| id)
            .filter(|id| {
                self.attempts
                    .get(id)
                    .is_some_and(|attempt| attempt.state.receives >= limit)
            })
            .collect();
        let records = self.take_attempts(exhausted);
        self.give_up(
            records,
            &format!("no consumer has deleted it within `max_receives` ({limit})"),
        );
    }

    fn take_attempts(&mut self, ids: Vec<RecordId>) -> Vec<QueuedRecord> {
        ids.into_iter()
            .filter_map(|id| {
                let attempt = self.attempts.get(&id)?;
                let record = self
                    .keyed
                    .scheduler
                    .take_hidden(id, attempt.visible_at)?
                    .records
                    .pop()?;
                Some(QueuedRecord {
                    rejections: attempt.state.receives,
                    ..record
                })
            })
            .collect()
    }

    /// I9: the dead letters may have to wait for space, which only deletes can free. So tasks write them.
    pub(super) fn give_up(&mut self, records: Vec<QueuedRecord>, reason: &str) {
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
        for message in messages {
            if let Ok(id) = self.check(self.issuer.parse(&message.receipt))
                && self.change_visibility(id, Duration::ZERO).is_ok()
            {
                self.attempts
                    .entry(id)
                    .and_modify(|attempt| attempt.state.receives -= 1);
                self.has_settled = true;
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
            self.settle(output).await?;
        }
        Ok(())
    }

    pub(super) async fn settle(&mut self, output: TaskOutput) -> Result<(), StopReason> {
        for ticket in &output.settled {
            self.attempts.remove(&ticket.id);
        }
        self.has_settled = true;

        self.keyed.apply(output);
        self.keyed.load().await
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
