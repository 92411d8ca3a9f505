//! Delivers buffered messages to sinks.
//!
//! The [`dispatcher`] evaluates the graph and feeds each sink, after [`probes`] has tested the
//! connections. A sink is written either [`sequential`]ly, one batch after the other, or [`keyed`],
//! with many requests at once. Both share the dead letters, the reporting and the sink cursor.
//! [`tables`] wraps them for database tables.

mod backlog_update;
mod batch_size;
mod batcher;
mod block_preloads;
mod block_queue;
mod block_stream;
mod block_writer;
mod breaker;
mod committed;
mod consumer;
mod controls;
mod dead_letters;
pub(crate) mod dispatcher;
mod duplicates;
mod eviction;
mod flow;
mod input;
mod keyed;
mod open;
mod order;
mod outcomes;
mod parked;
mod pending_batch;
mod positions;
pub(crate) mod probes;
mod quarantine;
pub(crate) mod queue_calls;
mod rate_limit;
mod read_ahead;
mod reauthenticating;
mod reporter;
mod sequential;
mod shutdown;
mod stop_conditions;
mod tables;
mod unconfirmed;
mod waiting;
mod writer;

use std::{sync::Arc, time::Duration};

use hermod_sdk::{ConnectorError, ErrorPolicy, SinkContext, SinkHost, SourceFactory, Text};
use tokio::time::Instant;

use crate::{
    buffer::{
        WorkflowBuffer,
        ownership::PositionReplica,
        progress::{DeliveryProgress, ProgressMark},
        table_store::TableStore,
    },
    dead_letter::{DeadLetterQueue, coordinator::ReplayCoordinator, crash_guard::CrashWatch},
    observe::{fault::Fault, metrics::EngineMetrics, status::WorkflowStatusReporter},
    plan::{DeliveryPlan, SinkPlan},
    primitives::{backoff::Backoff, limits::EngineLimits, stop::StopReason},
};
use dead_letters::SinkDeadLetters;
use open::SinkTarget;
use positions::SinkPositions;
use rate_limit::SinkRateLimiter;
use reporter::SinkReporter;
use tables::SinkTables;

pub(crate) use consumer::FeedConsumer;
pub(crate) use flow::FlowControl;
pub(crate) use keyed::{KeyParking, KeyedSetup, TicketIssuer};
pub use reauthenticating::OBJECT_SINK_KIND;
pub(crate) use shutdown::SinkShutdown;

const LEASE_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Everything a sink writer needs besides its feed.
pub(crate) struct DeliverySetup {
    pub(crate) index: usize,
    /// The workflow ID, or the scope of the orphaned buffer being drained.
    pub(crate) scope: Text,
    pub(crate) plan: SinkPlan,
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
    pub(crate) steps: Arc<dispatcher::EvaluatorContext>,
}

/// Everything that writes to one sink. Clones share the sink's state.
#[derive(Clone)]
pub(crate) struct SinkDelivery {
    index: usize,
    workflow: Text,
    id: Text,
    plan: DeliveryPlan,
    target: SinkTarget,
    replica: Option<Arc<dyn PositionReplica>>,
    reporter: Arc<SinkReporter>,
    dead_letters: SinkDeadLetters,
    positions: SinkPositions,
    tables: SinkTables,
    steps: Arc<dispatcher::EvaluatorContext>,
    flow: Arc<FlowControl>,
    rate_limiter: Option<Arc<SinkRateLimiter>>,
    progress: Arc<DeliveryProgress>,
    buffer: WorkflowBuffer,
    shutdown: SinkShutdown,
    /// Whether this copy writes parked records, which the cursor has passed.
    is_behind_cursor: bool,
}

impl SinkDelivery {
    pub(crate) fn new(setup: DeliverySetup) -> Self {
        let rate_limiter = setup.rate_limit.map(|limit| {
            let labels = [&*setup.context.workflow, &*setup.plan.id];
            let wait_counter = setup.metrics.rate_limit_waits.with_label_values(&labels);
            Arc::new(SinkRateLimiter::new(limit, wait_counter))
        });

        Self {
            tables: SinkTables::new(&setup),
            reporter: Arc::new(SinkReporter::new(&setup)),
            dead_letters: SinkDeadLetters::new(&setup),
            index: setup.index,
            steps: setup.steps,
            workflow: setup.context.workflow.clone(),
            id: setup.plan.id,
            plan: setup.plan.delivery,
            target: SinkTarget {
                factory: setup.plan.factory,
                context: setup.context,
                host: setup.host,
                ignores_table_events: setup.ignores_table_events,
            },
            positions: SinkPositions::new(setup.position_comparer),
            replica: setup.replica,
            flow: setup.flow,
            rate_limiter,
            progress: setup.progress,
            buffer: setup.buffer,
            shutdown: setup.shutdown,
            is_behind_cursor: false,
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(self.plan.retry.interval(), self.plan.retry.interval_max())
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

    /// Advances the cursor past messages that are written or durably dead-lettered (I3).
    fn advance(&self, mark: ProgressMark) {
        if !self.is_behind_cursor {
            self.progress.advance(self.index, mark);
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
        self.reporter.count_failure();
        self.reporter.mark_unreachable();
        let fault = Fault::from(error);
        self.reporter
            .status
            .set_sink_error(self.index, Some(fault.clone()));
        if error.kind().policy() == ErrorPolicy::Stop {
            let context = format!("sink `{}` cannot {action}", self.id);
            return Err(StopReason::connector(context, error));
        }

        self.reporter.log_failure(action, &fault);
        let wait = error
            .retry_after()
            .unwrap_or_default()
            .max(backoff.next_delay());
        self.flow.back_off(started, wait).await;
        Ok(())
    }
}
