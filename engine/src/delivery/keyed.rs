//! Delivery per key: many requests at once, in log order for each key (I4).
//!
//! One loop owns four parts, each with its own state:
//!
//! - The [`scheduler`] keeps [`record`]s in the [`queues`] of their keys, and takes them out as the
//!   request pool allows. A request that fails backs off with its keys, and holds no slot (I14).
//! - The [`tasks`] make one [`attempt`] each, after they [`fetch`] the messages that have left memory.
//! - The [`window`] moves the cursor behind the oldest unsettled message, and records what is settled
//!   ahead of it.
//! - [`parking`] moves a key out of the buffer, so that the cursor can pass it.
//!
//! A key that fails first loses its messages from memory, so that the sink can read on. It is parked
//! once it fills the queues or keeps delivered messages in the buffer.
//!
//! Later messages wait for it only where order demands that: all behind a barrier, and after an edit or
//! a [`handover`] those that have its key, which a [`comparison`] finds. The scheduler ends a wait of all by
//! giving up a blamed key.
//!
//! In a queue, [`consumers`] take the place of the requests.

mod attempt;
mod comparison;
mod consumers;
mod edits;
mod feed;
mod fetch;
mod handover;
mod parking;
mod passing;
mod queues;
mod record;
mod request;
mod scheduler;
mod status;
mod tasks;
mod tickets;
mod window;

use std::{collections::BTreeSet, mem, sync::Arc, time::Duration};

use hermod_sdk::{MessageMetadata, RequestUnit, Sink};
use tokio::{
    sync::{mpsc, watch},
    task::JoinError,
    time::{Instant, sleep_until},
};

use super::{
    SinkDelivery,
    dispatcher::{SINK_QUEUE_CAPACITY, SinkFeed, SinkWork},
    judgment::AttemptVerdict,
    stop_conditions::cut_at_stop,
    unconfirmed::UnconfirmedWrites,
};
use crate::{
    buffer::{
        LostRange, attempts::StoredAttempts, checkpoint::Checkpointer, key_history::KeyHistory,
        parking::ParkingLot, progress::ProgressMark,
    },
    plan::SinkOptions,
    primitives::{
        gates::FormatGates,
        limits::EngineLimits,
        request_pool::{FailureClass, PoolOptions},
        stop::StopReason,
    },
};
use attempt::TaskOutput;
use feed::FeedRequests;
use fetch::MessageFetch;
use parking::{KeyParking, ParkingSubjects};
use passing::KeyPassing;
use queues::{QueueBlockage, ReadAhead};
use record::{QueuedRecord, Reload};
use request::AttemptEnd;
use scheduler::{KeyScheduler, SchedulerOptions, SchedulerStep, SinkWait};
use status::KeyedStatus;
use tasks::RequestTasks;
use tickets::TicketIssuer;
use window::{DeliveryWindow, UnsettledRecord};

pub(super) use record::{BARRIERS, KEYLESS, own_queue};

/// How many records are skipped at a time. Their messages are loaded for that.
const SKIP_RECORDS: usize = 256;

/// How often per `dead_letter_after` a checkpoint is prompted for the times of failing messages.
const CLOCK_SAVES_PER_PERIOD: u32 = 20;

/// The records of a message with more parts stay in memory, because each would run the steps on all.
const RELOAD_PARTS_MAX: usize = 64;

/// By then, the dispatcher has stopped feeding a sink that takes nothing.
const ABSORB_DELAY: Duration = Duration::from_secs(2);

/// A drain that may take longer than this is meant to deliver everything.
const STOP_TIME_MAX: Duration = Duration::from_hours(24);

/// What delivery per key needs besides the sink.
pub(crate) struct KeyedSetup {
    pub(crate) requests_max: usize,
    pub(crate) key_history: KeyHistory,
    pub(crate) lot: Option<ParkingLot>,
    pub(crate) attempts: StoredAttempts,
    pub(crate) access: BufferAccess,
    pub(crate) gates: FormatGates,
    pub(crate) limits: EngineLimits,
    pub(crate) isolates_keys: bool,
    pub(crate) checkpoint: Arc<Checkpointer>,
    /// Where a queue reports what fails the workflow, so that it can go on answering.
    pub(crate) failures: mpsc::Sender<(&'static str, StopReason)>,
    /// Whether the source stops sending while too many of its messages are undelivered.
    pub(crate) source_awaits_delivery: bool,
}

/// What a sink can do with the messages that wait in its buffer.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum BufferAccess {
    /// A ring has them in memory anyway.
    ReadOnce,
    /// A remote buffer is freed only from its start, so parking would free none of it.
    Reread,
    /// They can be loaded again, and parked.
    Park,
}

/// Writes one sink per key.
pub(super) struct KeyedDelivery {
    delivery: Arc<SinkDelivery>,
    setup: KeyedSetup,
    issuer: Arc<TicketIssuer>,
    scheduler: KeyScheduler,
    tasks: RequestTasks,
    window: DeliveryWindow,
    parking: KeyParking,
    status: KeyedStatus,
    input: FeedState,
    earlier_keys: watch::Receiver<Option<BTreeSet<u64>>>,
    idle_writers: Vec<Box<dyn Sink>>,
    /// Whether any record of this run had a key.
    has_seen_keys: bool,
    /// How many units of work were taken since the queues last had room.
    absorbed: usize,
    /// Keys whose next messages are about to be needed.
    served: Vec<u64>,
    clocks_saved_at: Instant,
}

/// What follows the records that have been read. It takes effect once they are settled.
enum FeedState {
    Open,
    Lost(LostRange),
    Ended(Result<(), StopReason>),
}

impl KeyedDelivery {
    /// Opens the writers that a sink starts with. Returns `None` if the workflow stops first.
    pub(super) async fn open_writers(
        delivery: &SinkDelivery,
        requests_max: usize,
    ) -> Result<Option<Vec<Box<dyn Sink>>>, StopReason> {
        let is_adaptive = delivery.target.factory.terms().requests.is_some();
        let count = if is_adaptive { 1 } else { requests_max };

        let mut writers = Vec::with_capacity(count);
        for _ in 0..count {
            let Some(writer) = delivery.open().await? else {
                return Ok(None);
            };
            writers.push(writer);
        }
        Ok(Some(writers))
    }

    pub(super) fn new(
        delivery: Arc<SinkDelivery>,
        mut setup: KeyedSetup,
        options: &SinkOptions,
        idle_writers: Vec<Box<dyn Sink>>,
    ) -> Self {
        let requests = delivery.target.factory.terms().requests;
        let scheduling = SchedulerOptions {
            plan: delivery.plan.clone(),
            limits: setup.limits,
            pool: PoolOptions {
                requests_max: setup.requests_max,
                is_adaptive: requests.is_some(),
                rate_limit: options.rate_limit,
                pause_max: delivery.plan.retry.interval_max(),
            },
            sends_each: requests == Some(RequestUnit::Message),
            isolates_keys: setup.isolates_keys,
            dead_letter_after: options
                .dead_letter_after_ms
                .filter(|_| delivery.dead_letters.has_queue())
                .map(Duration::from_millis),
        };

        let clocks = delivery.progress.failure_clocks(delivery.index);
        let issuer = Arc::new(TicketIssuer::new(
            delivery.clone(),
            mem::take(&mut setup.key_history),
            setup.isolates_keys,
        ));
        let gates = (setup.access == BufferAccess::Park).then(|| setup.gates.clone());

        Self {
            scheduler: KeyScheduler::new(scheduling, delivery.flow.clone(), clocks, Instant::now()),
            tasks: RequestTasks::new(delivery.clone(), setup.limits.window_bytes),
            window: DeliveryWindow::new(delivery.index, delivery.progress.clone()),
            parking: KeyParking::new(
                delivery.clone(),
                issuer.clone(),
                setup.lot.take(),
                gates,
                setup.limits.parked_keys,
            ),
            status: KeyedStatus::new(delivery.clone(), options.rate_limit.is_some()),
            input: FeedState::Open,
            earlier_keys: delivery.progress.earlier_keys(delivery.index),
            idle_writers,
            has_seen_keys: false,
            absorbed: 0,
            served: Vec::new(),
            clocks_saved_at: Instant::now(),
            issuer,
            setup,
            delivery,
        }
    }

    /// Writes until the feed ends, then flushes and closes the writers.
    pub(super) async fn run(mut self, feed: SinkFeed) -> Result<(), StopReason> {
        self.hold_earlier_keys();
        Box::pin(self.parking.restore(self.scheduler.queues_mut())).await?;

        let (feed, read) = FeedRequests::new(feed);
        match self.delivery.target.factory.queue() {
            Some(settings) => {
                let queue = consumers::ConsumerQueue::new(self, settings)?;
                tokio::try_join!(read, Box::pin(queue.serve(feed))).map(drop)
            }
            None => tokio::try_join!(read, Box::pin(self.write(feed))).map(drop),
        }
    }

    async fn write(&mut self, mut feed: FeedRequests) -> Result<(), StopReason> {
        let mut controls = self.delivery.flow.watch_controls();
        let mut retry_requests = *controls.borrow();
        let mut passing = KeyPassing::default();
        loop {
            let read_ahead = self.read_ahead(Instant::now());
            self.scheduler.queues_mut().resize(read_ahead);
            self.load().await?;
            self.skip_requested().await?;
            passing.advance(self).await?;
            let mut send_at = self.dispatch(Instant::now());
            let is_reviewed = self.review(false, Instant::now()).await?;
            if is_reviewed {
                send_at = self.dispatch(Instant::now());
            }
            let has_new_blame = self.scheduler.take_blame_change();
            if is_reviewed || has_new_blame {
                self.save_clocks(has_new_blame, Instant::now());
            }

            let now = Instant::now();
            let wake_at = send_at.into_iter().chain(self.next_review()).min();
            self.delivery
                .reporter
                .set_oldest_in_flight(self.window.oldest_ms());
            let comparison = &mut passing.comparison;
            let is_comparing = comparison.is_running() || self.parking.has_tasks();
            self.status
                .publish(&self.scheduler, &self.parking, is_comparing, now);

            if self.end_input().await? {
                return Ok(());
            }

            let wants_work = self.expects_more() || self.absorbs_work(now);
            tokio::select! {
                Some(first) = self.tasks.next() => {
                    self.apply(first?);
                    while let Some(output) = self.tasks.try_next() {
                        self.apply(output?);
                    }
                }
                work = feed.next(wants_work) => {
                    self.absorbed = if self.expects_more() { 0 } else { self.absorbed + 1 };
                    self.accept(work).await?;
                }
                Ok(()) = self.earlier_keys.changed(), if self.parking.has_earlier_keys() => self.hold_earlier_keys(),
                Some(event) = self.parking.next_event() => self.parking.follow(event?, &mut self.scheduler),
                Some(chunk) = comparison.next() => comparison.compare(chunk?, &self.delivery),
                Ok(()) = controls.changed() => {
                    let requests = *controls.borrow_and_update();
                    if mem::replace(&mut retry_requests, requests) != requests {
                        self.scheduler.retry_now(Instant::now());
                    }
                }
                () = sleep_until(wake_at.unwrap_or(now)), if wake_at.is_some() => {}
            }
        }
    }

    fn has_read_all(&self) -> bool {
        matches!(self.input, FeedState::Ended(Ok(()))) && !self.scheduler.queues().is_holding()
    }

    /// Returns whether a next owner may be waiting to learn which keys are left.
    fn is_handing_over(&self, now: Instant) -> bool {
        matches!(self.input, FeedState::Ended(_))
            && (self.setup.isolates_keys
                || self.scheduler.is_overdue(now)
                || self.parking.has_earlier_keys())
    }

    /// Handles what follows the records that were read, once they are settled. Returns whether the sink is closed.
    async fn end_input(&mut self) -> Result<bool, StopReason> {
        if !self.scheduler.queues().is_empty() {
            return Ok(false);
        }

        match mem::replace(&mut self.input, FeedState::Open) {
            FeedState::Open => {}
            FeedState::Lost(lost) => {
                // I3, I6: record the loss durably before advancing.
                self.delivery.dead_letters.record_lost(&lost).await?;
                self.window
                    .extend(Vec::new(), &ProgressMark::at(lost.to), |_, _| KEYLESS);
            }
            FeedState::Ended(result) => return self.close().await.and(result).map(|()| true),
        }
        Ok(false)
    }

    /// Returns how far it is worth reading. Without parking, only a full read reaches the keys behind a failing one.
    fn read_ahead(&self, now: Instant) -> ReadAhead {
        let pool = self.scheduler.pool();
        let last_failure = self.scheduler.last_failure();
        let is_stalled = match last_failure {
            // Such a failure parks nothing, and may concern only the keys that were tried.
            Some(FailureClass::Unreachable) => {
                !self.has_seen_keys || self.scheduler.queues().ready_keys().next().is_some()
            }
            Some(_) => self.parking.has_room(),
            None => pool.successes() == 0 && pool.in_flight() > 0 && self.parking.has_room(),
        };
        let may_hide_keys = self.has_seen_keys
            && last_failure != Some(FailureClass::Unreachable)
            && self.scheduler.keeps_failing(now);

        match (is_stalled, may_hide_keys) {
            (false, _) => ReadAhead::Full,
            (true, false) => ReadAhead::Stalled,
            (true, true) => ReadAhead::Search,
        }
    }

    fn expects_more(&self) -> bool {
        matches!(self.input, FeedState::Open) && !self.scheduler.queues().is_holding()
    }

    /// I9: in an outage, the work that the dispatcher has queued is taken too, and becomes references.
    fn absorbs_work(&self, now: Instant) -> bool {
        self.scheduler.failing_for(now) >= ABSORB_DELAY
            && self.setup.access != BufferAccess::ReadOnce
            && matches!(self.input, FeedState::Open)
            && self.absorbed <= SINK_QUEUE_CAPACITY
    }

    fn hold_earlier_keys(&mut self) {
        let keys = self.earlier_keys.borrow_and_update().clone();
        let keys = keys.expect("a sink starts only once the keys are known");
        self.parking.hold_earlier(keys, self.scheduler.queues_mut());
    }

    fn wait(&self) -> SinkWait {
        let is_starved = self.setup.source_awaits_delivery
            || self.parking.is_full()
            || !matches!(self.input, FeedState::Open)
            || self.scheduler.queues().blockage() == Some(QueueBlockage::Order);
        match *self.delivery.shutdown.drain.borrow() {
            None if is_starved => SinkWait::Starved,
            Some(deadline) if !is_stop(deadline) => SinkWait::Drain,
            _ => SinkWait::Nothing,
        }
    }

    fn next_review(&self) -> Option<Instant> {
        self.parking.next_review(self.scheduler.queues())
    }

    /// Frees memory and parks keys if that is due, and returns whether it was.
    async fn review(&mut self, is_patient: bool, now: Instant) -> Result<bool, StopReason> {
        if self.next_review().is_none_or(|due| due > now) {
            return Ok(false);
        }

        let is_handing_over = self.is_handing_over(now);
        let subjects = ParkingSubjects {
            scheduler: &mut self.scheduler,
            window: &mut self.window,
            tasks: &mut self.tasks,
            has_seen_keys: self.has_seen_keys,
            is_patient,
            is_handing_over,
        };
        self.parking.review(subjects, now).await.map(|()| true)
    }

    /// Hands the times of the failing messages to the next checkpoint, and prompts one now and then.
    fn save_clocks(&mut self, is_urgent: bool, now: Instant) {
        let Some(limit) = self.scheduler.dead_letter_after() else {
            return;
        };
        let progress = &self.delivery.progress;
        let index = self.delivery.index;
        let clocks = self.scheduler.clocks(progress.mark_of(index).next);
        let is_due =
            !clocks.is_empty() && now - self.clocks_saved_at >= limit / CLOCK_SAVES_PER_PERIOD;

        progress.set_failure_clocks(index, clocks);
        if is_urgent || is_due {
            self.clocks_saved_at = now;
            progress.notify_moved();
        }
    }

    /// Queues the records of a unit of work. There is none at the end of the feed.
    async fn accept(&mut self, work: Option<SinkWork>) -> Result<(), StopReason> {
        let Some(work) = work else {
            self.input = FeedState::Ended(Ok(()));
            return Ok(());
        };
        if let Some(lost) = work.lost {
            self.input = FeedState::Lost(lost);
            return Ok(());
        }

        let mut records = work.records;
        self.delivery.drop_skipped_records(&mut records).await?;
        let mut until = ProgressMark {
            next: work.next,
            position: work.position,
        };
        if let Some(reason) = cut_at_stop(&self.delivery, &mut records) {
            self.input = FeedState::Ended(Err(reason));
            until = ProgressMark::default();
        }
        self.delivery.tables.screen(&mut records).await?;

        let arrived = Instant::now();
        self.window.defer_gaps(self.delivery.flow.is_paused());
        let records = self.window.extend(records, &until, |id, message| {
            self.delivery.queue_of(id, message)
        });
        for record in records {
            self.has_seen_keys |= ![KEYLESS, BARRIERS].contains(&record.key);
            let record = self.scheduler.recall(self.issue(record, arrived));
            self.scheduler.queues_mut().push(record);
        }
        self.parking.check_new_records(self.scheduler.queues_mut());
        Ok(())
    }

    fn issue(&self, record: UnsettledRecord, arrived: Instant) -> QueuedRecord {
        let UnsettledRecord {
            id,
            mut key,
            message,
            parts,
        } = record;
        let is_reproducible = self.delivery.is_reproducible(id.seq);
        if self
            .parking
            .lot()
            .is_some_and(|lot| lot.has_passed(key, id))
        {
            // An edit or a lookup has given it a key that has parked later messages.
            key = if is_reproducible {
                BARRIERS
            } else {
                own_queue(id)
            };
        }

        // Only the first look at a message adapts a table event, or marks a late replay.
        let is_adapted = message.table_event().is_some()
            || message.metadata.get(MessageMetadata::OVERTAKEN).is_some();
        let reload = if self.setup.access != BufferAccess::ReadOnce
            && is_reproducible
            && parts <= RELOAD_PARTS_MAX
            && !is_adapted
        {
            Reload::Always
        } else {
            Reload::OnceParked
        };
        self.issuer.issue(id, key, message, reload, arrived)
    }

    /// Starts all tasks that may start. Returns when the next one may, if that is only a matter of
    /// time.
    fn dispatch(&mut self, now: Instant) -> Option<Instant> {
        for abandoned in self.scheduler.take_abandoned() {
            self.tasks.abandon(abandoned, self.parking.lot());
        }
        if self.delivery.flow.is_paused() {
            return None;
        }

        let expects_more = self.expects_more();
        loop {
            match self.scheduler.next(expects_more, now) {
                SchedulerStep::Send(request, share) => {
                    self.status.record_start(share, now);
                    self.tasks
                        .send(*request, self.idle_writers.pop(), self.parking.lot(), now);
                }
                SchedulerStep::Wait(until) => {
                    if until.is_some() && until == self.scheduler.pool().next_slot() {
                        self.status.record_pacing(now);
                    }
                    return until;
                }
            }
        }
    }

    fn apply(&mut self, output: TaskOutput) {
        let end = output.attempt.as_ref().map(|attempt| attempt.verdict);
        let is_delivered = matches!(end, Some(AttemptEnd::Judged(AttemptVerdict::Accepted(_))));
        let now = Instant::now();
        let mut ids = Vec::with_capacity(output.settled.len());
        for ticket in &output.settled {
            let was_parked = self.parking.release(ticket);
            self.scheduler.settle(ticket, was_parked, is_delivered, now);
            self.status.record_settled(ticket.id);
            if !was_parked {
                ids.push(ticket.id);
            }
        }
        if is_delivered {
            let has_key = |key: u64| output.settled.iter().any(|ticket| ticket.key == key);
            self.delivery.flow.eviction.record_delivered(has_key);
        }
        self.served
            .extend(output.settled.last().map(|ticket| ticket.key));
        self.parking.publish();
        self.window.settle(&ids);

        if let Some(mut attempt) = output.attempt {
            self.idle_writers.push(attempt.writer);
            self.status
                .report_failure(&attempt.request, attempt.verdict, self.scheduler.pool());
            self.parking.unload(&mut attempt.request.records);
            let wait = self.wait();
            self.scheduler
                .finish(attempt.request, attempt.verdict, wait, attempt.started, now);
        }
    }

    /// Loads what follows the records that have been settled.
    async fn load(&mut self) -> Result<(), StopReason> {
        self.parking.load(&mut self.scheduler).await?;
        for key in mem::take(&mut self.served) {
            let records = self.scheduler.queues_mut().unloaded_run(key);
            if !records.is_empty() {
                let fetch = MessageFetch::new(self.parking.lot(), records);
                Box::pin(fetch.fill(&self.delivery, records)).await?;
            }
        }
        Ok(())
    }

    /// Loads the messages of some records in log order.
    async fn fill(&mut self, records: &mut [QueuedRecord]) -> Result<(), StopReason> {
        let fetch = MessageFetch::new(self.parking.lot(), records);
        Box::pin(fetch.fill(&self.delivery, records)).await
    }

    async fn skip_requested(&mut self) -> Result<(), StopReason> {
        let until = self.delivery.flow.skip_until();
        while until > 0 && self.delivery.progress.mark_of(self.delivery.index).next < until {
            let mut records = self.scheduler.take_below(until).into_iter().peekable();
            if records.peek().is_none() {
                break;
            }

            while records.peek().is_some() {
                let mut chunk: Vec<_> = records.by_ref().take(SKIP_RECORDS).collect();
                self.fill(&mut chunk).await?;
                let output = attempt::skip(&self.delivery, chunk).await?;
                self.apply(output);
            }
            self.parking.load(&mut self.scheduler).await?;
        }
        Ok(())
    }

    async fn close(&mut self) -> Result<(), StopReason> {
        for mut writer in mem::take(&mut self.idle_writers) {
            UnconfirmedWrites::new(&self.delivery)
                .finish(&mut *writer)
                .await?;
        }
        Ok(())
    }
}

/// Returns whether a drain with this deadline leaves behind what it cannot deliver soon.
fn is_stop(deadline: Instant) -> bool {
    deadline < Instant::now() + STOP_TIME_MAX
}

fn task_died(error: &JoinError) -> StopReason {
    StopReason::failed(format!("a task of a sink died: {error}"))
}
