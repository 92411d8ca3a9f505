//! Sets up the source reader of a workflow.

use std::sync::Arc;

use hermod_sdk::{
    DeliveryGuarantee, SourceContext, SourceFactory, TableEventKind,
    internal::{MessageSizeLimit, SnapshotEnds},
};
use tokio::sync::{mpsc, oneshot};

use super::{Pipeline, PipelineShared};
use crate::{
    buffer::WorkflowBuffer,
    delivery::probes::StartupProbes,
    graph::stateful_kind,
    ingest::{
        block_pacer::BlockPacer,
        oversized::{self, DEAD_LETTER_ROOM, OversizedMessageHandler},
        source_reader::{self, GapRecovery, SourceReader, SourceReportTimer},
        stamp::IngestStamper,
    },
    plan::BufferLocation,
    primitives::{
        gates::GatedFormat, panics, retry_log::RetryLog, stop::StopReason, tasks::TaskGroup,
    },
    storage::keys,
};

impl Pipeline {
    /// Creates the handler for messages that are too large for the log.
    fn oversized(&self) -> OversizedMessageHandler {
        let PipelineShared {
            plan,
            status,
            dead_letters,
            ..
        } = &*self.shared;
        OversizedMessageHandler {
            dead_letters: dead_letters
                .clone()
                .filter(|_| !plan.options.stops_at_oversized),
            sinks: plan.sinks.iter().map(|sink| sink.id.clone()).collect(),
            status: status.clone(),
            metrics: self.options.metrics.clone(),
            workflow: plan.id.clone(),
            source: plan.source.id.clone(),
            file_buffer_max: (self.options.log.as_ref())
                .filter(|_| plan.options.buffer_location == BufferLocation::Cluster)
                .map(hermod_wal::Log::batch_bytes_max),
            headroom: if plan.options.replicates_source {
                DEAD_LETTER_ROOM
            } else {
                0
            },
            latest_warning: None,
        }
    }

    /// Has the source mark the ends of snapshots if a sink uses them. A stateful step only passes
    /// them on.
    fn snapshot_ends(&self) -> SnapshotEnds {
        let are_used = self.shared.plan.sinks.iter().any(|sink| {
            let events = sink.factory.terms().events;
            events.contains(&TableEventKind::SnapshotEnd) && stateful_kind(sink.kind).is_none()
        });
        if are_used {
            SnapshotEnds::marked(self.gates.flag(GatedFormat::DeferredTruncates))
        } else {
            SnapshotEnds::default()
        }
    }

    #[expect(clippy::too_many_lines, reason = "mostly the fields of the reader")]
    pub(super) fn start_source_reader(
        &self,
        tasks: &TaskGroup,
        failure_tx: &mpsc::Sender<(&'static str, StopReason)>,
        probes: StartupProbes,
        factory: Arc<dyn SourceFactory>,
    ) -> oneshot::Receiver<source_reader::SourceReaderOutcome> {
        let PipelineShared {
            plan,
            status,
            buffer,
            ..
        } = &*self.shared;
        let generation = self
            .position
            .as_ref()
            .map_or(self.generation, hermod_sdk::Position::generation);
        let transactions = factory.terms().transactions;
        let mut guarantees = plan.sinks.iter().map(|sink| sink.factory.repeats());
        let has_transactional_sink =
            guarantees.any(|guarantee| guarantee == DeliveryGuarantee::Transactional);
        let (id, probe_target) = (plan.source.id.clone(), factory.clone());
        let reader = SourceReader {
            partition_observer: self.partition_observer(&*factory),
            factory,
            context: SourceContext {
                workflow: plan.id.clone(),
                source: plan.source.id.clone(),
                generation,
            },
            level: plan.acknowledge,
            retry_log: RetryLog::default(),
            gaps: GapRecovery::default(),
            // Transactions are written whole, up to a position that the source marks.
            marks_each: plan.compares_positions() && !transactions && has_transactional_sink,
            block_gate: self
                .stores_blocks()
                .then(|| self.gates.flag(GatedFormat::Blocks)),
            page_gate: self.gates.flag(GatedFormat::PositionPages),
            block_pacer: BlockPacer::new(self.shared.progress.clone(), &plan.sinks),
            buffer: buffer.clone(),
            log: self.log.clone(),
            position_key: keys::position(&plan.id, &plan.source.id),
            position: self.position.clone(),
            checkpoint: self.checkpoint.clone(),
            safe_position: self.checkpoint.safe_position.subscribe(),
            commands: self.shared.source_mailbox.take_receiver(),
            mailbox: self.shared.source_mailbox.clone(),
            tables: self.shared.tables.clone(),
            oversized: self.oversized(),
            status: status.clone(),
            metrics: self.options.metrics.clone(),
            stamper: IngestStamper::new(
                &plan.id,
                &self.options.metrics,
                self.options.idempotency_required,
            ),
            stop: self.stop_reading.clone(),
            transactions,
            is_in_transaction: transactions,
            report_timer: SourceReportTimer::new(),
            position_tracker: self.position_tracker.clone(),
            sink_compares_positions: has_transactional_sink,
        };
        let (outcome_tx, outcome_rx) = oneshot::channel();
        let replay_coordinator = self.shared.replay_coordinator.clone();
        let stop = self.stop_reading.clone();
        let snapshot_ends = self.snapshot_ends();
        let size_limit = size_limit(buffer);
        self.spawn_component(tasks, "source reader", failure_tx, async move {
            let is_ready = tokio::select! {
                () = replay_coordinator.wait_for_startup_replay() => true,
                () = stop.cancelled() => false,
            };
            let outcome = if is_ready && probes.wait_for_source(&id, &*probe_target).await {
                let reading = size_limit.scope(snapshot_ends.scope(Box::pin(reader.run())));
                panics::supervise(&format!("source `{id}`"), reading).await?
            } else {
                source_reader::SourceReaderOutcome::default()
            };
            // The receiver is dropped only if the workflow has failed.
            drop(outcome_tx.send(outcome));
            Ok(())
        });
        outcome_rx
    }
}

/// Returns the size above which a buffer takes no message. A ring takes any.
fn size_limit(buffer: &WorkflowBuffer) -> MessageSizeLimit {
    match buffer {
        WorkflowBuffer::File(file) => oversized::size_limit(file.log().batch_bytes_max()),
        WorkflowBuffer::Ring(_) => MessageSizeLimit::default(),
    }
}
