//! Delivers buffered messages to sinks.
//!
//! The [`dispatcher`] evaluates the graph and feeds each sink, after [`probes`] has tested the
//! connections. A sink is written either [`sequential`]ly, one batch after the other, or [`keyed`],
//! with many requests at once. Both share a [`SinkDelivery`], [`write`] through it, and follow the
//! same [`judgment`] of the answer. [`tables`] wraps the sink for database tables, and [`healing`] deals with a
//! target that has gone back in time.
//!
//! # The states of a message
//!
//! For each sink, a message is in one of these states:
//!
//! | State | Where it is | After a crash |
//! |---|---|---|
//! | Unread | In the buffer | The same |
//! | Waiting | In the buffer. Memory has its records, or references to them | It is read again |
//! | In a write | The same, and the target may have it | It is written again |
//! | Parked | In its key's stream, and the cursor may pass it | The same, once a checkpoint covers it |
//! | Settled | Confirmed, filtered out, skipped or a dead letter | The same, once a checkpoint covers it |
//!
//! Only a sink that is written per key has references and parks. It [`reload`]s such messages by
//! running the steps again.
//!
//! # The order of writes
//!
//! 1. The sink confirms the message, or its dead letter or parked record is synced (I3).
//! 2. The cursor passes it, or it joins the ranges that are settled ahead of the cursor.
//! 3. A checkpoint stores that, and trims the buffer and the parked streams.
//! 4. With `acknowledge: delivered`, the source is acknowledged up to the oldest unsettled message.
//!
//! So a crash repeats, for each key, a suffix of its messages in their order (I4), and loses none.

mod batch_size;
mod batcher;
mod block_preloads;
mod block_queue;
mod block_stream;
mod block_writer;
mod breaker;
mod committed;
mod consumer;
mod dead_letters;
pub(crate) mod dispatcher;
mod duplicates;
mod eviction;
mod flow;
mod healing;
mod input;
mod judgment;
mod keyed;
mod open;
mod parked;
mod pending_batch;
mod positions;
pub(crate) mod probes;
mod quarantine;
pub(crate) mod queue_calls;
mod rate_limit;
mod read_ahead;
mod reauthenticating;
mod reload;
mod reporter;
mod sequential;
mod shutdown;
mod skipping;
mod stop_conditions;
mod tables;
mod unconfirmed;
mod write;
mod writer;

use std::{sync::Arc, time::Duration};

use hermod_sdk::{
    ConnectorError, ErrorPolicy, Message, SinkContext, SinkHost, SourceFactory, Text,
    internal::TargetObserver as _,
};
use tokio::time::Instant;

use crate::{
    buffer::{
        WorkflowBuffer, ownership::PositionReplica, progress::DeliveryProgress,
        table_store::TableStore,
    },
    dead_letter::{DeadLetterQueue, coordinator::ReplayCoordinator, crash_guard::CrashWatch},
    observe::{fault::Fault, metrics::EngineMetrics, status::WorkflowStatusReporter},
    plan::{DeliveryPlan, LaneRoute, OrderingKey, SinkPlan},
    primitives::{backoff::Backoff, limits::EngineLimits, stop::StopReason},
    storage::settled::RecordId,
};
use dead_letters::SinkDeadLetters;
use open::SinkTarget;
use positions::SinkPositions;
use quarantine::CrashIsolation;
use rate_limit::SinkRateLimiter;
use reporter::SinkReporter;
use tables::SinkTables;

pub(crate) use consumer::FeedConsumer;
pub(crate) use flow::FlowControl;
pub use flow::ServiceEvidence;
pub(crate) use healing::HealingSetup;
pub(crate) use keyed::{BufferAccess, KeyedSetup};
pub(crate) use read_ahead::FeedReadAhead;
pub use reauthenticating::OBJECT_SINK_KIND;
pub(crate) use shutdown::SinkShutdown;

const LEASE_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Everything a sink writer needs besides its feed.
pub(crate) struct DeliverySetup {
    pub(crate) index: usize,
    /// Whether the sink is written per key.
    pub(crate) is_keyed: bool,
    /// The workflow ID, or the scope of the orphaned buffer being drained.
    pub(crate) scope: Text,
    pub(crate) plan: SinkPlan,
    pub(crate) ordering: OrderingKey,
    pub(crate) context: SinkContext,
    pub(crate) host: SinkHost,
    pub(crate) replica: Option<Arc<dyn PositionReplica>>,
    /// ID of the workflow's source.
    pub(crate) source: Text,
    pub(crate) progress: Arc<DeliveryProgress>,
    /// The buffer that messages are read from.
    pub(crate) buffer: WorkflowBuffer,
    pub(crate) dead_letters: Option<DeadLetterQueue>,
    pub(crate) replay_coordinator: Arc<ReplayCoordinator>,
    pub(crate) status: WorkflowStatusReporter,
    pub(crate) metrics: EngineMetrics,
    /// Compares source positions. Set if the source is re-readable and the acknowledgment level is
    /// `delivered`.
    pub(crate) position_comparer: Option<Arc<dyn SourceFactory>>,
    /// Whether the sink skips table-level events that it cannot apply.
    pub(crate) ignores_table_events: bool,
    /// Maximum number of messages per second.
    pub(crate) rate_limit: Option<u64>,
    /// Signals when to stop waiting for the sink.
    pub(crate) shutdown: SinkShutdown,
    pub(crate) flow: Arc<FlowControl>,
    pub(crate) crash_watch: Option<CrashWatch>,
    pub(crate) tables: Arc<TableStore>,
    pub(crate) limits: EngineLimits,
    pub(crate) healing: HealingSetup,
    pub(crate) steps: Arc<dispatcher::EvaluatorContext>,
}

/// What all writers of one sink share.
pub(crate) struct SinkDelivery {
    index: usize,
    workflow: Text,
    id: Text,
    plan: DeliveryPlan,
    ordering: OrderingKey,
    target: SinkTarget,
    replica: Option<Arc<dyn PositionReplica>>,
    reporter: Arc<SinkReporter>,
    dead_letters: SinkDeadLetters,
    positions: SinkPositions,
    crashes: CrashIsolation,
    /// Whether table events that the connector cannot apply are skipped.
    ignores_table_events: bool,
    tables: Arc<SinkTables>,
    steps: Arc<dispatcher::EvaluatorContext>,
    flow: Arc<FlowControl>,
    rate_limiter: Option<SinkRateLimiter>,
    progress: Arc<DeliveryProgress>,
    buffer: WorkflowBuffer,
    shutdown: SinkShutdown,
    healing: HealingSetup,
}

impl SinkDelivery {
    pub(crate) fn new(setup: DeliverySetup) -> Self {
        let reporter = Arc::new(SinkReporter::new(&setup));
        let tables = Arc::new(SinkTables::new(&setup));
        let id = &setup.plan.id;
        // Per key, the pool keeps the rate, so that no request waits while it holds a slot.
        let rate_limiter = setup
            .rate_limit
            .filter(|_| !setup.is_keyed)
            .map(|limit| SinkRateLimiter::new(limit, reporter.rate_limit_waits()));

        Self {
            dead_letters: SinkDeadLetters::new(&setup, tables.clone(), reporter.clone()),
            crashes: CrashIsolation::new(id.clone(), setup.crash_watch),
            ignores_table_events: setup.ignores_table_events,
            tables,
            reporter,
            index: setup.index,
            steps: setup.steps,
            workflow: setup.context.workflow.clone(),
            id: setup.plan.id,
            plan: setup.plan.delivery,
            ordering: setup.ordering,
            target: SinkTarget {
                factory: setup.plan.factory,
                context: setup.context,
                host: if setup.is_keyed {
                    setup.host.for_writers()
                } else {
                    setup.host
                },
            },
            positions: SinkPositions::new(setup.position_comparer),
            replica: setup.replica,
            flow: setup.flow,
            rate_limiter,
            progress: setup.progress,
            buffer: setup.buffer,
            shutdown: setup.shutdown,
            healing: setup.healing,
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(self.plan.retry.interval(), self.plan.retry.interval_max())
    }

    /// Returns the queue in which a record is ordered.
    fn queue_of(&self, id: RecordId, message: &Message) -> u64 {
        match self.ordering.route(message, &*self.target.factory) {
            LaneRoute::Key(hash) => hash,
            LaneRoute::Keyless => keyed::KEYLESS,
            LaneRoute::Barrier => keyed::BARRIERS,
            LaneRoute::Free => keyed::own_queue(id),
        }
    }

    /// Returns whether the steps make the same outputs of a message each time.
    fn is_reproducible(&self, seq: u64) -> bool {
        let version = self.steps.versions.for_seq(seq);
        version.is_some_and(|version| version.is_reproducible)
    }

    /// Returns whether the sink refuses to write, because its target has gone back (I17).
    fn has_target_loss(&self) -> bool {
        let target = self.progress.target(self.index);
        target.is_some_and(|target| target.watch().loss().is_some())
    }

    /// Notes how far the target has committed. It must precede the cursor, so that a loss shows after a crash.
    async fn record_commits(&self) -> Result<(), StopReason> {
        let Some(offset) = self.progress.target(self.index) else {
            return Ok(());
        };
        let own = offset.watch().confirmed().map_or(0, |last| last + 1);
        self.tables.tracker().record_own_commits(&self.id, own);

        if self.healing.acknowledges_at_once {
            self.tables.save_commits().await?;
        }
        Ok(())
    }

    /// I5: waits while the lease is overdue. It is then either renewed, or the workflow is aborted.
    async fn await_lease(&self) {
        while self
            .replica
            .as_ref()
            .is_some_and(|replica| !replica.is_lease_valid())
        {
            tokio::time::sleep(LEASE_POLL_INTERVAL).await;
        }
    }

    /// Reports a failure and backs off. A non-retryable failure stops the workflow.
    async fn back_off(
        &self,
        error: &ConnectorError,
        action: &'static str,
        started: Instant,
        backoff: &mut Backoff,
    ) -> Result<(), StopReason> {
        self.reporter.count_failures(1);
        if error.kind().policy() == ErrorPolicy::Stop {
            return Err(self.stop_for(error, action));
        }

        let wait = error
            .retry_after()
            .unwrap_or_default()
            .max(backoff.next_delay());
        self.wait_after(&error.into(), action, started, wait).await;
        Ok(())
    }

    async fn wait_after(&self, fault: &Fault, action: &str, started: Instant, wait: Duration) {
        self.reporter.mark_unreachable();
        self.reporter.set_error(Some(fault.clone()));
        self.reporter.log_failure(action, fault);
        self.flow.back_off(started, wait).await;
    }

    fn stop_for(&self, error: &ConnectorError, action: &str) -> StopReason {
        self.reporter.set_error(Some(error.into()));
        StopReason::connector(format!("sink `{}` cannot {action}", self.id), error)
    }
}
