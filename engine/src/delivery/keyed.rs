//! Delivery per key: many requests at once, in log order for each key (I4).
//!
//! Records wait in the [`queues`] of their keys. The [`scheduler`] takes them out as the request
//! pool allows, and each [`attempt`] runs in a task of its own. A request that fails backs off with
//! its keys, and holds no slot meanwhile (I14). The [`window`] moves the cursor behind the oldest
//! unsettled message, and records what is settled ahead of it. [`parking`] moves a key that holds up
//! others to disk. In a queue, [`consumers`] take the place of the requests.

mod attempt;
mod consumers;
mod parking;
mod queues;
mod request;
mod scheduler;
mod status;
mod tickets;
mod window;

use std::{collections::BTreeMap, mem, sync::Arc, time::Duration};

use hermod_sdk::{RequestUnit, Sink};
use prometheus::Counter;
use tokio::{
    sync::mpsc,
    task::JoinSet,
    time::{Instant, sleep_until},
};

use super::{
    SinkDelivery,
    dispatcher::{SinkFeed, SinkWork},
    unconfirmed::UnconfirmedWrites,
};
use crate::{
    buffer::{LostRange, checkpoint::Checkpointer, progress::ProgressMark},
    plan::SinkOptions,
    primitives::{
        panics,
        request_pool::{FailureClass, PoolOptions},
        stop::StopReason,
    },
    storage::settled::RecordId,
};
use attempt::TaskOutput;
use parking::InFlightRecords;
use queues::{BARRIERS, KEYLESS, QueueBlockage};
use scheduler::{KeyScheduler, SchedulerOptions, SchedulerStep};
use status::FailingRequest;
use window::DeliveryWindow;

pub(crate) use parking::KeyParking;
pub(crate) use tickets::TicketIssuer;

/// How many records are skipped at a time. Parked ones are read for that.
const SKIP_RECORDS: usize = 256;

/// How often per `dead_letter_after` a checkpoint is prompted for the times of failing messages.
const CLOCK_SAVES_PER_PERIOD: u32 = 20;

/// The share of the quota from which a source's next batch may not fit.
const FULL_QUOTA_SHARE: f64 = 0.9;

/// What delivery per key needs besides the sink.
pub(crate) struct KeyedSetup {
    pub(crate) requests_max: usize,
    pub(crate) issuer: TicketIssuer,
    pub(crate) parking: KeyParking,
    pub(crate) checkpoint: Arc<Checkpointer>,
    /// Whether the source stops sending while too many of its messages are undelivered.
    pub(crate) source_awaits_delivery: bool,
}

/// Writes one sink per key.
pub(crate) struct KeyedDelivery {
    pub(super) delivery: Arc<SinkDelivery>,
    checkpoint: Arc<Checkpointer>,
    issuer: TicketIssuer,
    parking: KeyParking,
    source_awaits_delivery: bool,
    scheduler: KeyScheduler,
    window: DeliveryWindow,
    input: FeedState,
    idle_writers: Vec<Box<dyn Sink>>,
    tasks: JoinSet<Result<TaskOutput, StopReason>>,
    failing: BTreeMap<RecordId, FailingRequest>,
    /// Whether any record of this run had a key.
    has_seen_keys: bool,
    clocks_saved_at: Instant,
    rate_limit_waits: Option<Counter>,
    /// When the rate limit or a pause last held back a record.
    paced_at: Option<Instant>,
    bottleneck_logged_at: Option<Instant>,
}

/// What follows the records that have been read. It takes effect once they are settled.
enum FeedState {
    Open,
    Lost(LostRange),
    Ended(Result<(), StopReason>),
}

impl KeyedDelivery {
    pub(crate) fn new(
        delivery: Arc<SinkDelivery>,
        setup: KeyedSetup,
        options: &SinkOptions,
    ) -> Self {
        let requests = delivery.target.factory.terms().requests;
        let scheduling = SchedulerOptions {
            plan: delivery.plan.clone(),
            limits: setup.parking.limits,
            pool: PoolOptions {
                requests_max: setup.requests_max,
                is_adaptive: requests.is_some(),
                rate_limit: options.rate_limit,
                pause_max: delivery.plan.retry.interval_max(),
            },
            sends_each: requests == Some(RequestUnit::Message),
            dead_letter_after: options
                .dead_letter_after_ms
                .filter(|_| delivery.dead_letters.has_queue())
                .map(Duration::from_millis),
        };

        let mut scheduler = KeyScheduler::new(scheduling, delivery.flow.clone(), Instant::now());
        scheduler.clocks = delivery.progress.failure_clocks(delivery.index);

        Self {
            checkpoint: setup.checkpoint,
            issuer: setup.issuer,
            parking: setup.parking,
            source_awaits_delivery: setup.source_awaits_delivery,
            scheduler,
            window: DeliveryWindow::new(delivery.index, delivery.progress.clone()),
            input: FeedState::Open,
            idle_writers: Vec::new(),
            tasks: JoinSet::new(),
            failing: BTreeMap::new(),
            has_seen_keys: false,
            clocks_saved_at: Instant::now(),
            rate_limit_waits: options
                .rate_limit
                .map(|_| delivery.reporter.rate_limit_waits()),
            paced_at: None,
            bottleneck_logged_at: None,
            delivery,
        }
    }

    /// Writes until the feed ends, then flushes and closes the writers.
    pub(super) async fn run(mut self, mut feed: SinkFeed) -> Result<(), StopReason> {
        if let Some(lot) = &mut self.parking.lot {
            Box::pin(super::backlog_update::update_parked(&self.delivery, lot)).await?;
        }

        let writers = if self.is_adaptive() {
            1
        } else {
            self.scheduler.pool.limit()
        };
        for _ in 0..writers {
            let Some(writer) = self.delivery.open().await? else {
                return Ok(());
            };
            self.idle_writers.push(writer);
        }

        // Reading the feed is not cancel-safe, and receiving from a channel is.
        let (sender, receiver) = mpsc::channel(1);
        let read = async move {
            while let Ok(permit) = sender.reserve().await
                && let Some(work) = feed.next().await?
            {
                permit.send(work);
            }
            Ok::<(), StopReason>(())
        };
        match self.delivery.target.factory.queue() {
            Some(settings) => {
                let queue = consumers::ConsumerQueue::new(self, settings)?;
                tokio::try_join!(Box::pin(read), Box::pin(queue.serve(receiver))).map(drop)
            }
            None => tokio::try_join!(Box::pin(read), Box::pin(self.write(receiver))).map(drop),
        }
    }

    fn is_adaptive(&self) -> bool {
        self.delivery.target.factory.terms().requests.is_some()
    }

    async fn write(&mut self, mut feed: mpsc::Receiver<SinkWork>) -> Result<(), StopReason> {
        let mut controls = self.delivery.flow.watch_controls();
        let mut retry_requests = *controls.borrow();
        self.restore_parked();
        loop {
            self.scheduler.queues.resize(self.is_stalled());
            self.load_parked().await?;
            self.skip_requested().await?;
            let mut send_at = self.dispatch(Instant::now());
            if self.next_review().is_some_and(|due| due <= Instant::now()) {
                self.review(Instant::now()).await?;
                self.save_clocks(Instant::now());
                send_at = self.dispatch(Instant::now());
            }

            let now = Instant::now();
            let wake_at = send_at.into_iter().chain(self.next_review()).min();
            self.publish_status(now);

            if self.end_input().await? {
                return Ok(());
            }

            let expects_more = self.expects_more();
            tokio::select! {
                Some(first) = self.tasks.join_next_with_id() => {
                    let mut joined = Some(first);
                    while let Some(output) = joined {
                        let (task, output) = output.map_err(|_| StopReason::Cancelled)?;
                        self.parking.in_flight.remove(&task);
                        self.apply(output?);
                        joined = self.tasks.try_join_next_with_id();
                    }
                }
                work = feed.recv(), if expects_more => match work {
                    Some(work) => self.accept(work).await?,
                    None => self.input = FeedState::Ended(Ok(())),
                },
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

    /// Handles what follows the records that were read, once they are settled. Returns whether the sink is closed.
    async fn end_input(&mut self) -> Result<bool, StopReason> {
        if !self.scheduler.queues.is_empty() {
            return Ok(false);
        }

        match mem::replace(&mut self.input, FeedState::Open) {
            FeedState::Open => {}
            FeedState::Lost(lost) => {
                // I3, I6: record the loss durably before advancing.
                self.delivery.dead_letters.record_lost(&lost).await?;
                self.window.extend(
                    Vec::new(),
                    &ProgressMark {
                        next: lost.to,
                        position: None,
                    },
                );
            }
            FeedState::Ended(result) => return self.close().await.and(result).map(|()| true),
        }
        Ok(false)
    }

    /// Returns whether reading far ahead would gain nothing. Without parking, only that reaches the keys
    /// behind a failing one.
    fn is_stalled(&self) -> bool {
        let pool = &self.scheduler.pool;
        match self.scheduler.last_failure {
            // Such a failure parks nothing, and may concern only the keys that were tried.
            Some(FailureClass::Unreachable) => {
                !self.has_seen_keys || self.scheduler.queues.ready_keys().next().is_some()
            }
            Some(_) => self.parking.has_room(),
            None => pool.successes() == 0 && pool.in_flight() > 0 && self.parking.has_room(),
        }
    }

    fn expects_more(&self) -> bool {
        matches!(self.input, FeedState::Open) && !self.scheduler.queues.is_holding()
    }

    /// Returns whether no new message can be counted on until a failing one is settled.
    fn is_starved(&self) -> bool {
        let is_stopping = self.delivery.shutdown.drain.borrow().is_some();
        !is_stopping
            && (self.source_awaits_delivery
                || self.parking.refusal.is_some()
                || self.parking.quota_share >= FULL_QUOTA_SHARE
                || !matches!(self.input, FeedState::Open)
                || self.scheduler.queues.blockage() == Some(QueueBlockage::Order))
    }

    /// Hands the times of the failing messages to the next checkpoint, and prompts one now and then.
    fn save_clocks(&mut self, now: Instant) {
        let Some(limit) = self.scheduler.dead_letter_after() else {
            return;
        };
        let progress = &self.delivery.progress;
        let index = self.delivery.index;
        let clocks = &mut self.scheduler.clocks;
        *clocks = clocks.split_off(&RecordId {
            seq: progress.mark_of(index).next,
            part: 0,
        });
        progress.set_failure_clocks(index, clocks.clone());

        if !clocks.is_empty() && now - self.clocks_saved_at >= limit / CLOCK_SAVES_PER_PERIOD {
            self.clocks_saved_at = now;
            progress.notify_moved();
        }
    }

    /// Queues the records of a unit of work.
    async fn accept(&mut self, work: SinkWork) -> Result<(), StopReason> {
        if let Some(lost) = work.lost {
            self.input = FeedState::Lost(lost);
            return Ok(());
        }

        let mut records = work.records;
        let mut until = ProgressMark {
            next: work.next,
            position: work.position,
        };
        if let Some(reason) = self.delivery.stops.cut(&mut records) {
            self.input = FeedState::Ended(Err(reason));
            until = ProgressMark::default();
        }
        self.delivery.tables.screen(&mut records).await?;

        let arrived = Instant::now();
        self.window.defers_gaps = self.delivery.flow.is_paused();
        for (id, record) in self.window.extend(records, &until) {
            let key = self.issuer.queue_of(id, &record);
            self.has_seen_keys |= ![KEYLESS, BARRIERS].contains(&key);
            let mut queued = self
                .issuer
                .issue(id, key, record, &self.scheduler.clocks, arrived);

            // A lookup has given it another key than before a restart, so it has no place in that order.
            let definition = queued.ticket.era.definition;
            if self
                .parking
                .lot
                .as_ref()
                .is_some_and(|lot| lot.has_passed(key, definition, id))
            {
                queued.ticket.key = tickets::own_queue(id);
            }
            self.scheduler.queues.push(queued);
        }
        Ok(())
    }

    /// Starts all tasks that may start. Returns when the next one may, if that is only a matter of
    /// time.
    fn dispatch(&mut self, now: Instant) -> Option<Instant> {
        for mut abandoned in mem::take(&mut self.scheduler.abandoned) {
            let delivery = self.delivery.clone();
            let fetch = self.parking.fetch(&abandoned.records);
            self.spawn(
                self.parking.copy(&abandoned.records, now, false),
                async move {
                    let _memory = fetch.fill(&mut abandoned.records).await?;
                    attempt::abandon(&delivery, abandoned).await
                },
            );
        }
        if self.delivery.flow.is_paused() {
            return None;
        }

        let expects_more = self.expects_more();
        loop {
            let (mut request, share) = match self.scheduler.next(expects_more, now) {
                SchedulerStep::Send(request, share) => (request, share),
                SchedulerStep::Wait(until) => {
                    if until.is_some() && until == self.scheduler.pool.next_slot() {
                        self.paced_at = Some(now);
                    }
                    return until;
                }
            };
            if let Some((waits, since)) = self.rate_limit_waits.as_ref().zip(self.paced_at)
                && now - since <= 2 * share
            {
                waits.inc_by(share.as_secs_f64());
            }

            let delivery = self.delivery.clone();
            let writer = self.idle_writers.pop();
            let fetch = self.parking.fetch(&request.records);
            let copy =
                self.parking
                    .copy(&request.records, request.created, request.error.is_some());
            self.spawn(copy, async move {
                let memory = fetch.fill(&mut request.records).await?;
                let started = if memory.is_some() {
                    Instant::now()
                } else {
                    now
                };
                attempt::send(&delivery, writer, *request, started).await
            });
        }
    }

    fn spawn(
        &mut self,
        records: InFlightRecords,
        task: impl Future<Output = Result<TaskOutput, StopReason>> + Send + 'static,
    ) {
        let sink = self.delivery.id.clone();
        let task = Box::pin(task);
        let handle = self.tasks.spawn(async move {
            // I13: a task that dies fails its workflow.
            let caught = panics::catch_async(task).await;
            caught.unwrap_or_else(|panic| Err(panic.stop(&format!("sink `{sink}`"))))
        });
        self.parking.in_flight.insert(handle.id(), records);
    }

    fn apply(&mut self, output: TaskOutput) {
        let was_failing = !self.failing.is_empty();
        let mut ids = Vec::with_capacity(output.settled.len());
        for ticket in &output.settled {
            let was_parked = self.parking.release(ticket.key, ticket.id);
            self.scheduler.queues.settle(ticket, was_parked);
            self.scheduler.clocks.remove(&ticket.id);
            self.failing.remove(&ticket.id);
            if !was_parked {
                ids.push(ticket.id);
            }
        }
        if let Some(lot) = &mut self.parking.lot {
            lot.publish(&self.delivery.progress, self.delivery.index);
        }
        if was_failing && self.failing.is_empty() {
            self.delivery.reporter.set_error(None);
        }
        self.window.settle(&ids);

        if let Some(mut attempt) = output.attempt {
            self.idle_writers.push(attempt.writer);
            self.report_failure(&attempt.request, attempt.verdict);
            self.parking.unload(&mut attempt.request.records);
            self.scheduler.is_starved = self.is_starved();
            self.scheduler.finish(
                attempt.request,
                attempt.verdict,
                attempt.started,
                Instant::now(),
            );
        }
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
                let _memory = self.parking.fetch(&chunk).fill(&mut chunk).await?;
                let output = attempt::skip(&self.delivery, chunk).await?;
                self.apply(output);
            }
            self.load_parked().await?;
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
