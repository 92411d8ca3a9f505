//! Delivery per key to consumers that pull.
//!
//! [`receiving`] hides a key's first record for a while, and [`settling`] ends that attempt. Both are
//! answered after a checkpoint, which stores the attempts together with the cursor (I1).

mod receipt;
mod receiving;
mod settling;

use std::{
    collections::{BTreeMap, VecDeque},
    mem,
    time::Duration,
};

use hermod_sdk::internal::QueueSettings;
use tokio::{
    sync::mpsc,
    task::{JoinError, JoinSet},
    time::{Instant, sleep_until},
};

use self::{receipt::ReceiptIssuer, receiving::WaitingPoll};
use super::{KeyedDelivery, feed::FeedRequests, is_stop, queues::QueueBlockage, record::KEYLESS};
use crate::{
    delivery::{
        flow::KeyedFlow,
        queue_calls::{
            QueueCall, QueueReply, QueueRequest, QueueResponse, ReceivedMessage, VISIBILITY_MAX,
        },
    },
    observe::flow::QueueDepth,
    primitives::{clock, stop::StopReason},
    storage::{
        receipts::{self, RECEIVED_MAX, ReceiveState},
        settled::RecordId,
    },
};

/// How many calls are handled in one turn. Further callers wait.
const CALLS_MAX: usize = 256;

/// A workflow that is stopping waits this long for the next delete.
const STOP_PATIENCE: Duration = Duration::from_millis(500);

pub(super) struct ConsumerQueue {
    keyed: KeyedDelivery,
    settings: QueueSettings,
    issuer: ReceiptIssuer,
    attempts: BTreeMap<RecordId, ConsumerAttempt>,
    attempts_max: usize,
    polls: VecDeque<WaitingPoll>,
    /// Repeats take turns with first attempts, so that neither can starve the other.
    prefers_repeat: bool,
    /// The answers that wait for the next checkpoint.
    unsynced: Vec<(QueueReply, QueueResponse)>,
    /// Whether attempts have ended since the last one.
    has_settled: bool,
    /// The checkpoint in progress, if any. It returns the messages that it could not hand over.
    commit: JoinSet<Result<Vec<ReceivedMessage>, StopReason>>,
    deleted_at: Instant,
}

/// The latest attempt at an unsettled record.
#[derive(Clone, Copy)]
struct ConsumerAttempt {
    state: ReceiveState,
    visible_at: Instant,
    /// Whether the scheduler has the record. After a restart, it must first be read again.
    is_loaded: bool,
}

impl ConsumerAttempt {
    fn new(state: ReceiveState, is_loaded: bool) -> Self {
        let left =
            Duration::from_millis(state.visible_ms.saturating_sub(clock::now_ms()).max(0) as u64);
        Self {
            state,
            visible_at: Instant::now() + left.min(VISIBILITY_MAX),
            is_loaded,
        }
    }

    fn hide_for(&mut self, time: Duration) {
        self.visible_at = Instant::now() + time;
        self.state.visible_ms = clock::now_ms() + time.as_millis() as i64;
    }

    fn is_failing(&self, now: Instant) -> bool {
        self.is_loaded && self.state.receives > u32::from(self.is_in_flight(now))
    }

    fn is_in_flight(&self, now: Instant) -> bool {
        !self.state.is_deleted && now < self.visible_at
    }
}

impl ConsumerQueue {
    pub(super) fn new(keyed: KeyedDelivery, settings: QueueSettings) -> Result<Self, StopReason> {
        let delivery = &keyed.delivery;
        let stored = match delivery.progress.receipts(delivery.index) {
            Some(bytes) => receipts::decode(&bytes).ok_or_else(|| {
                StopReason::failed(format!(
                    "the receipts of sink `{}` have an unknown format",
                    delivery.id
                ))
            })?,
            None => BTreeMap::new(),
        };

        Ok(Self {
            settings,
            issuer: ReceiptIssuer::new(&delivery.target.context),
            attempts: stored
                .into_iter()
                .map(|(id, state)| (id, ConsumerAttempt::new(state, false)))
                .collect(),
            attempts_max: keyed.setup.limits.received_messages.min(RECEIVED_MAX),
            polls: VecDeque::new(),
            prefers_repeat: true,
            unsynced: Vec::new(),
            has_settled: false,
            commit: JoinSet::new(),
            deleted_at: Instant::now(),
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
            self.publish_status(now);

            self.begin_commit();
            let stop_at = self.stop_at(*drain.borrow_and_update());
            if stop_at.is_some_and(|at| at <= now) || self.keyed.end_input().await? {
                return self.finish().await;
            }

            let expiry = self
                .keyed
                .scheduler
                .hidden()
                .map(|(until, _)| until)
                .find(|until| *until > now);
            let wake_at = self
                .polls
                .iter()
                .map(|poll| poll.deadline)
                .chain(expiry)
                .chain(stop_at)
                .chain(self.keyed.next_review())
                .min();
            let expects_more = self.keyed.expects_more();
            tokio::select! {
                1.. = inbox.recv_many(&mut calls, CALLS_MAX) => self.accept(mem::take(&mut calls)).await?,
                Some(result) = self.commit.join_next() => {
                    self.take_back(&result.map_err(|error| task_died(&error))??);
                }
                Some(output) = self.keyed.tasks.next() => self.settle(output?).await?,
                work = feed.next(expects_more) => self.keyed.accept(work).await?,
                Ok(()) = self.keyed.earlier_keys.changed(), if self.keyed.parking.has_earlier_keys() => self.keyed.hold_earlier_keys(),
                Ok(()) = controls.changed() => {}
                Ok(()) = drain.changed() => {}
                () = sleep_until(wake_at.unwrap_or(now)), if wake_at.is_some() => {}
            }
        }
    }

    /// Does everything that is due.
    async fn advance(&mut self, now: Instant) -> Result<(), StopReason> {
        self.keyed.scheduler.queues_mut().resize(false);
        self.keyed.load().await?;
        self.skip_requested().await?;
        self.keyed.review(now).await?;

        self.load_attempts().await?;
        self.give_up_on_exhausted(now);
        self.answer_polls(now).await
    }

    async fn accept(&mut self, calls: Vec<QueueCall>) -> Result<(), StopReason> {
        for (request, reply) in calls {
            match request {
                QueueRequest::Receive(options) => self.add_poll(options, reply),
                QueueRequest::Update(updates) => self.update(&updates, reply).await?,
                QueueRequest::Describe => {
                    let delivery = &self.keyed.delivery;
                    let in_flight = self.in_flight(Instant::now());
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
        Ok(())
    }

    /// Starts a checkpoint for all changes so far, unless one is in progress.
    fn begin_commit(&mut self) {
        if !self.commit.is_empty() || (self.unsynced.is_empty() && !self.has_settled) {
            return;
        }

        let delivery = &self.keyed.delivery;
        let states = self
            .attempts
            .iter()
            .map(|(id, attempt)| (*id, attempt.state));
        delivery
            .progress
            .set_receipts(delivery.index, receipts::encode(states));
        self.has_settled = false;

        let answers = mem::take(&mut self.unsynced);
        let checkpoint = self.keyed.setup.checkpoint.clone();
        self.commit.spawn(async move {
            let is_durable = match checkpoint.write().await {
                // I8: the consumers try again.
                Err(StopReason::Full { .. }) => false,
                result => result.map(|()| true)?,
            };

            let mut unseen = Vec::new();
            for (reply, response) in answers {
                let unsent = if is_durable {
                    reply.send(Ok(response)).err()
                } else {
                    Some(Ok(response))
                };
                if let Some(Ok(QueueResponse::Receive(messages))) = unsent {
                    unseen.extend(messages);
                }
            }
            Ok(unseen)
        });
    }

    async fn finish(&mut self) -> Result<(), StopReason> {
        while let Some(result) = self.commit.join_next().await {
            self.take_back(&result.map_err(|error| task_died(&error))??);
            self.begin_commit();
        }
        Ok(())
    }

    /// The messages and receipts outlive a stop, so it does not wait for consumers that are away or slow.
    fn stop_at(&self, deadline: Option<Instant>) -> Option<Instant> {
        deadline
            .filter(|deadline| is_stop(*deadline))
            .map(|_| self.deleted_at + STOP_PATIENCE)
    }

    fn in_flight(&self, now: Instant) -> u64 {
        self.attempts
            .values()
            .filter(|attempt| attempt.is_in_flight(now))
            .count() as u64
    }

    fn publish_status(&self, now: Instant) {
        let delivery = &self.keyed.delivery;
        delivery
            .reporter
            .set_oldest_in_flight(self.keyed.window.oldest_ms());

        let failing = self
            .attempts
            .iter()
            .find(|(_, attempt)| attempt.is_failing(now));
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
            queue: Some(QueueDepth::new(0, self.in_flight(now))),
            bottleneck: self.describe_limit().or(repeats),
            ..KeyedFlow::default()
        };
    }

    /// Says why consumers get nothing although messages wait (I14).
    fn describe_limit(&self) -> Option<String> {
        let queues = self.keyed.scheduler.queues();
        if self.attempts.len() >= self.attempts_max {
            return Some(format!(
                "{} messages are received and not deleted, which is the limit; no others are handed out",
                self.attempts.len()
            ));
        }
        if let Some(refusal) = self.keyed.parking.refusal() {
            return Some(format!(
                "reading may pause until more messages are deleted ({refusal})"
            ));
        }
        if queues.ready().next().is_some() {
            return None;
        }

        if queues.blockage() == Some(QueueBlockage::Order) {
            return Some(
                "the next message must follow all earlier ones, and waits until they are deleted"
                    .to_owned(),
            );
        }
        queues.waiting(KEYLESS).filter(|records| !records.is_empty()).map(|_| "messages without a key are handed out one at a time; set `shard_key`, or `ordered: false` to give up all order".to_owned())
    }
}

fn task_died(error: &JoinError) -> StopReason {
    StopReason::failed(format!("a task of a queue died: {error}"))
}
