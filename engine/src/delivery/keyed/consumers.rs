//! Delivery per key to consumers that pull.
//!
//! [`receiving`] hides a key's first records for a while, and [`settling`] ends those [`attempts`]. Both
//! are answered once the [`journal`] has them (I1).
//!
//! The scheduler keeps the records that consumers hold, mostly without their messages. They do not
//! count toward its look-ahead. After a restart, each attempt waits until its record is read again.

mod attempts;
mod journal;
mod receipt;
mod receiving;
mod settling;

use std::{collections::VecDeque, mem, time::Duration};

use hermod_sdk::internal::{MemoryBudget, QueueSettings};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep_until},
};

use self::{
    attempts::AttemptTable, journal::QueueJournal, receipt::ReceiptIssuer, receiving::WaitingPoll,
};
use super::{
    KeyedDelivery, comparison::EditComparison, feed::FeedRequests, handover::HandoverKeys, is_stop,
    queues::QueueBlockage, record::KEYLESS, scheduler::HANDOVER_PATIENCE, status::EDIT_WAIT,
};
use crate::{
    buffer::WorkflowBuffer,
    delivery::{
        flow::KeyedFlow,
        queue_calls::{QueueCall, QueueRequest, QueueResponse},
    },
    observe::flow::QueueDepth,
    primitives::stop::StopReason,
    storage::receipts::RECEIVED_MAX,
};

/// How many calls are handled in one turn. Further callers wait.
const CALLS_MAX: usize = 256;

/// A workflow that is stopping waits this long for the next delete.
const STOP_PATIENCE: Duration = Duration::from_millis(500);

/// How long a job may keep deleted messages in the buffer before its key is parked.
const JOB_PATIENCE: Duration = Duration::from_mins(1);

pub(super) struct ConsumerQueue {
    keyed: KeyedDelivery,
    settings: QueueSettings,
    issuer: ReceiptIssuer,
    attempts: AttemptTable,
    journal: QueueJournal,
    polls: VecDeque<WaitingPoll>,
    /// Repeats take turns with first attempts, so that neither can starve the other.
    prefers_repeat: bool,
    edit: EditComparison,
    handover: HandoverKeys,
    /// When to look for attempts whose records will never be read.
    sweep_at: Instant,
    deleted_at: Instant,
    /// Whether it has come to a message that fails the workflow.
    has_failed: bool,
}

impl ConsumerQueue {
    pub(super) fn new(
        mut keyed: KeyedDelivery,
        settings: QueueSettings,
    ) -> Result<Self, StopReason> {
        let now = Instant::now();
        let journal = QueueJournal::new(&keyed.delivery, &keyed.setup)?;
        let states = mem::take(&mut keyed.setup.attempts.states);
        let finished = mem::take(&mut keyed.setup.attempts.finished);
        keyed.window.begin_journal(finished);

        Ok(Self {
            settings,
            issuer: ReceiptIssuer::new(&keyed.delivery.target.context),
            attempts: AttemptTable::restore(states, now),
            journal,
            polls: VecDeque::new(),
            prefers_repeat: true,
            edit: EditComparison::default(),
            handover: HandoverKeys::default(),
            sweep_at: now,
            deleted_at: now,
            has_failed: false,
            keyed,
        })
    }

    /// Answers consumers until the feed ends or the workflow stops.
    pub(super) async fn serve(mut self, mut feed: FeedRequests) -> Result<(), StopReason> {
        let delivery = self.keyed.delivery.clone();
        let (sender, mut inbox) = mpsc::channel(CALLS_MAX);
        delivery.flow.queue.get_or_init(|| sender);

        let mut controls = delivery.flow.watch_controls();
        let mut drain = delivery.shutdown.drain.clone();
        let mut calls = Vec::new();

        loop {
            let now = Instant::now();
            self.advance(now).await?;
            self.commit().await?;
            self.publish_keys(now);
            self.publish_status();

            let stop_at = self.stop_at(*drain.borrow_and_update());
            if stop_at.is_some_and(|at| at <= now) || self.end_input().await? {
                self.finish_commits().await?;
                self.journal.close(&self.attempts);
                return Ok(());
            }

            let wake_at = (self.polls.iter().map(|poll| poll.deadline))
                .chain(self.attempts.next_deadline())
                .chain((!self.attempts.unread().is_empty()).then_some(self.sweep_at))
                .chain(self.journal.retry_at())
                .chain(self.handover.due())
                .chain(stop_at)
                .chain(self.keyed.next_review())
                .min();
            let expects_more = self.keyed.expects_more() && !self.has_failed;
            tokio::select! {
                1.. = inbox.recv_many(&mut calls, CALLS_MAX) => self.accept(mem::take(&mut calls)),
                Some(unseen) = self.journal.next_outcome() => self.take_back(&unseen?),
                Some(output) = self.keyed.tasks.next() => self.settle_dead_letters(output?),
                work = feed.next(expects_more) => self.keyed.accept(work).await?,
                Ok(()) = self.keyed.earlier_keys.changed(), if self.keyed.parking.has_earlier_keys() => self.keyed.hold_earlier_keys(),
                Ok(()) = controls.changed() => {}
                Ok(()) = drain.changed() => {}
                Some(event) = self.keyed.parking.next_event() => self.keyed.parking.follow(event?, &mut self.keyed.scheduler),
                Some(chunk) = self.edit.next() => self.edit.compare(chunk?, &delivery),
                () = sleep_until(wake_at.unwrap_or(now)), if wake_at.is_some() => {}
            }
        }
    }

    /// Does everything that is due.
    async fn advance(&mut self, now: Instant) -> Result<(), StopReason> {
        let may_park = self.keyed.parking.has_room();
        let queues = self.keyed.scheduler.queues_mut();
        queues.resize_beyond(self.attempts.len(), may_park);
        self.keyed.load().await?;
        self.skip_requested().await?;
        self.edit.advance(&mut self.keyed).await?;
        self.keyed.review(self.is_patient(now), now).await?;

        self.attempts.expire(now);
        self.sweep_unread(now);
        self.evict_requested();
        loop {
            self.resolve_runs().await?;
            self.edit.advance(&mut self.keyed).await?;
            self.answer_polls(now).await?;
            if !self.attempts.needs_review() {
                return Ok(());
            }
        }
    }

    fn accept(&mut self, calls: Vec<QueueCall>) {
        for (request, reply) in calls {
            match request {
                QueueRequest::Receive(options) => self.add_poll(options, reply),
                QueueRequest::Update(updates) => self.update(&updates, reply),
                // The workflow answers it, because a skip needs no running queue.
                QueueRequest::Purge => {}
                QueueRequest::Describe => {
                    let delivery = &self.keyed.delivery;
                    let in_flight = self.attempts.in_flight() as u64;
                    let unsettled = delivery
                        .progress
                        .unsettled(delivery.index, delivery.buffer.bounds().1);
                    let depth = QueueDepth::new(unsettled.saturating_sub(in_flight), in_flight);
                    drop(reply.send(Ok(QueueResponse::Describe(
                        depth,
                        self.settings.visibility_timeout,
                    ))));
                }
            }
        }
    }

    fn publish_keys(&mut self, now: Instant) {
        // Editions 1 and 2 first wait with all keys.
        let patience = if self.keyed.setup.isolates_keys {
            Duration::ZERO
        } else {
            HANDOVER_PATIENCE
        };
        let keys = self
            .handover
            .find(&self.keyed, &mut self.edit, patience, now);

        let is_stored = self.journal.has_stored_all() && !self.keyed.window.has_changes();
        if let Some(keys) = keys.filter(|_| is_stored) {
            let delivery = &self.keyed.delivery;
            delivery.progress.set_buffered_keys(delivery.index, keys);
        }
    }

    async fn commit(&mut self) -> Result<(), StopReason> {
        (self.journal)
            .commit(&mut self.attempts, &mut self.keyed.window)
            .await
    }

    /// Returns whether all messages are deleted and no more will come. If the next one fails the
    /// workflow, the queue stays, and is empty.
    async fn end_input(&mut self) -> Result<bool, StopReason> {
        match self.keyed.end_input().await {
            Ok(has_ended) => return Ok(has_ended),
            Err(reason) => {
                self.has_failed = true;
                self.finish_commits().await?;
                // One failure is enough: if the channel is full, the workflow is already stopping.
                drop(self.keyed.setup.failures.try_send(("delivery", reason)));
            }
        }
        Ok(false)
    }

    async fn finish_commits(&mut self) -> Result<(), StopReason> {
        while let Some(unseen) = self.journal.next_outcome().await {
            self.take_back(&unseen?);
            self.commit().await?;
        }
        Ok(())
    }

    /// Returns whether parking can wait. Jobs take their time, and parking only some keys frees nothing.
    fn is_patient(&self, now: Instant) -> bool {
        let is_too_large = match (&self.keyed.delivery.buffer, self.settings.max_backlog_bytes) {
            (WorkflowBuffer::File(file), Some(limit)) => {
                file.log().stream_bytes(file.stream_id()) > Some(limit / 2)
            }
            _ => false,
        };
        let is_recent =
            (self.attempts.oldest()).is_none_or(|(_, oldest)| now < oldest.since + JOB_PATIENCE);
        (is_recent && !is_too_large) || self.attempts.len() > self.keyed.setup.limits.parked_keys
    }

    /// Returns how many messages may be received and not deleted (I9).
    fn attempts_max(&self) -> usize {
        let usual = self.keyed.setup.limits.received_messages;
        let least = usual.min(RECEIVED_MAX);
        if self.journal.uses_register() {
            least
        } else {
            MemoryBudget::share(usual).max(least)
        }
    }

    /// The messages and receipts outlive a stop, so it does not wait for consumers that are away or slow.
    fn stop_at(&self, deadline: Option<Instant>) -> Option<Instant> {
        deadline
            .filter(|deadline| is_stop(*deadline))
            .map(|_| self.deleted_at + STOP_PATIENCE)
    }

    fn publish_status(&self) {
        let delivery = &self.keyed.delivery;
        delivery
            .reporter
            .set_oldest_in_flight(self.keyed.window.oldest_ms());

        let failing = self.attempts.failing_from(0);
        delivery
            .flow
            .eviction
            .offer(failing.map(|(id, _)| id.seq..=id.seq));

        let repeats = failing
            .filter(|(_, attempt)| attempt.state.receives > 1)
            .map(|(id, attempt)| {
                format!(
                    "message {} was received {} times, and its key waits until it is deleted",
                    id.seq, attempt.state.receives
                )
            });
        *delivery.flow.keyed() = KeyedFlow {
            queue: Some(QueueDepth::new(0, self.attempts.in_flight() as u64)),
            bottleneck: self.describe_limit().or(repeats),
            ..KeyedFlow::default()
        };
    }

    /// Says why consumers get nothing although messages wait (I14).
    fn describe_limit(&self) -> Option<String> {
        let queues = self.keyed.scheduler.queues();
        if self.journal.is_refused() {
            return Some(
                "the disk or `data_quota` is full, so no receive or delete can be stored"
                    .to_owned(),
            );
        }
        if self.attempts.len() >= self.attempts_max() {
            return Some(format!(
                "{} messages are received and not deleted, which is the limit; no others are handed out",
                self.attempts.len()
            ));
        }
        if queues.is_out_of_spare_memory() {
            return Some(
                "messages that cannot be loaded again have used up their share of the memory, so later keys wait \
                 until some are deleted"
                    .to_owned(),
            );
        }
        // Compaction frees the buffer without parking, but only parking frees the look-ahead.
        let refusal = self.keyed.parking.refusal();
        if let Some(refusal) =
            refusal.filter(|_| queues.is_holding() || self.journal.uses_register())
        {
            return Some(format!(
                "reading may pause until more messages are deleted ({refusal})"
            ));
        }
        let waits_for_former = self.keyed.parking.has_earlier_keys() && queues.has_held_key();
        if queues.ready().next().is_some() && !waits_for_former {
            return None;
        }

        if self.edit.is_running() || self.keyed.parking.has_tasks() {
            return Some(EDIT_WAIT.to_owned());
        }
        if queues.has_held_key() {
            return Some(
                "some keys wait until messages from before an edit or a handover are deleted"
                    .to_owned(),
            );
        }
        if queues
            .blockage()
            .is_some_and(|it| it != QueueBlockage::Capacity)
        {
            return Some(
                "the next message must follow all earlier ones, and waits until they are deleted"
                    .to_owned(),
            );
        }
        queues.waiting(KEYLESS).filter(|records| !records.is_empty()).map(|_| "messages without a key are handed out one at a time. Set `shard_key`, or `ordered: false` to give up all order".to_owned())
    }
}
