//! Starts the tasks of a workflow, each of which fails the workflow if it dies (I13).

use tokio::sync::{mpsc, watch};

use super::{
    Pipeline, PipelineComponents, Workflow, auto_replay::AutoReplayer, lag, queue_limits, tables,
};
use crate::{
    buffer::{WorkflowBuffer, compaction::BufferCompactor},
    delivery::probes::StartupProbes,
    plan::AcknowledgmentLevel,
    primitives::{panics, stop::StopReason, tasks::TaskGroup},
};

pub(super) const CHECKPOINT_TASK: &str = "checkpoint";
pub(super) const REPLICA_TASK: &str = "replica";

impl Pipeline {
    pub(super) fn start_components(&self) -> PipelineComponents {
        if self.checkpoint.has_source_ended() {
            self.shared.tables.tracker.count_late_rows();
        }

        let source = self.aligned_source();
        let (failure_tx, failures) = mpsc::channel(16);
        let tasks = TaskGroup::new();
        let delivery_tasks = TaskGroup::new();
        let end = watch::Sender::new(None);
        let probes = StartupProbes::new(
            self.shared.plan.id.clone(),
            self.shared.status.clone(),
            self.shared.drain.subscribe(),
        );
        self.spawn_component(&tasks, "startup", &failure_tx, self.startup(probes.clone()));
        self.start_deliveries(&delivery_tasks, &failure_tx, &probes, end.subscribe());
        if let Some(dead_letter_sink) = self.dead_letter_sink.clone() {
            self.spawn_component(&tasks, "dead-letter sink", &failure_tx, async move {
                dead_letter_sink.run().await
            });
        }
        let workflow = Workflow::new(self.shared.clone());
        let tally = self.replay_tally.clone();
        if let Some(replayer) = AutoReplayer::new(workflow, self.dead_letter_sink.clone(), tally) {
            self.spawn_component(&tasks, "dead-letter replay", &failure_tx, replayer.run());
        }
        let checkpoint = self.checkpoint.clone();
        self.spawn_component(&tasks, CHECKPOINT_TASK, &failure_tx, async move {
            checkpoint.run().await
        });
        let checkpoint = self.checkpoint.clone();
        self.spawn_component(&tasks, REPLICA_TASK, &failure_tx, async move {
            checkpoint.replicate().await
        });
        if !self.is_draining_orphan() {
            let maintenance = tables::maintain(self.shared.clone());
            self.spawn_component(&tasks, "table status", &failure_tx, maintenance);
            self.spawn_component(
                &tasks,
                "lag",
                &failure_tx,
                lag::monitor(self.shared.clone()),
            );
        }
        self.start_queue_tasks(&tasks, &failure_tx);
        if let Some(store) = self.shared.idempotency().cloned() {
            self.spawn_component(&tasks, "idempotency", &failure_tx, store.run());
        }
        for operator in &self.operators {
            let timer = operator.clone().supervise_timer();
            self.spawn_component(&tasks, "timer", &failure_tx, timer);
        }
        if let Some(savepoint_writer) = self.savepoint_writer() {
            self.spawn_component(&tasks, "savepoints", &failure_tx, async move {
                savepoint_writer.run().await;
                Ok(())
            });
        }
        let source_reader =
            source.map(|factory| self.start_source_reader(&tasks, &failure_tx, probes, factory));
        if source_reader.is_none() {
            // There is no source reader, so no command would ever be answered.
            drop(self.shared.source_mailbox.take_receiver());
        }
        PipelineComponents {
            tasks,
            failures,
            delivery_tasks,
            source_reader,
            end,
        }
    }

    /// Only a queue leaves many messages unsettled for long. Kept ones may also be left from an earlier one.
    fn compactor(&self) -> Option<BufferCompactor> {
        let shared = &self.shared;
        let WorkflowBuffer::File(buffer) = &shared.buffer else {
            return None;
        };
        let sinks = &shared.plan.sinks;
        let queues = || sinks.iter().filter_map(|sink| sink.factory.queue());
        let is_needed = queues().next().is_some() || buffer.kept().moves() > 0;

        is_needed.then(|| BufferCompactor {
            buffer: buffer.clone(),
            scope: shared.scope.clone(),
            sinks: sinks.iter().map(|sink| sink.id.clone()).collect(),
            bytes_max: queues().filter_map(|queue| queue.max_backlog_bytes).min(),
            progress: shared.progress.clone(),
            checkpoint: self.checkpoint.clone(),
            gates: self.gates.clone(),
        })
    }

    fn start_queue_tasks(
        &self,
        tasks: &TaskGroup,
        failure_tx: &mpsc::Sender<(&'static str, StopReason)>,
    ) {
        if let Some(compactor) = self.compactor() {
            self.spawn_component(tasks, "compaction", failure_tx, compactor.run());
        }

        for (index, sink) in self.shared.plan.sinks.iter().enumerate() {
            if let Some(queue) = sink.factory.queue()
                && (queue.max_age.is_some() || queue.max_backlog_bytes.is_some())
            {
                let metrics = self.options.metrics.clone();
                let limits = queue_limits::enforce(
                    self.shared.clone(),
                    index,
                    queue,
                    self.checkpoint.clone(),
                    metrics,
                    self.gates.clone(),
                );
                self.spawn_component(tasks, "queue limits", failure_tx, limits);
            }
        }
    }

    /// Opens the ingress and marks the workflow as running once enough connectors are reachable.
    fn startup(
        &self,
        probes: StartupProbes,
    ) -> impl Future<Output = Result<(), StopReason>> + Send + 'static {
        let shared = self.shared.clone();
        let has_pull_source = self.source.is_some();
        // At level `delivered`, pushing waits for every sink; at `durable`, the ingress is open
        // from the start.
        let needs_all_sinks = !shared.ingresses.is_empty()
            && shared.plan.acknowledge == AcknowledgmentLevel::Delivered;
        let required_sinks = if needs_all_sinks {
            shared.plan.sinks.len()
        } else {
            1
        };
        async move {
            shared.replay_coordinator.wait_for_startup_replay().await;
            if !probes
                .wait_until_ready(has_pull_source, required_sinks)
                .await
            {
                return Ok(());
            }
            for ingress in &shared.ingresses {
                ingress.gate().open();
            }
            shared.status.mark_running();
            tracing::info!(
                name: "workflow running",
                workflow = %shared.plan.id, epoch = shared.epoch,
                acknowledge = shared.plan.acknowledge.as_str(), "workflow running"
            );
            Ok(())
        }
    }

    /// Spawns a component and reports its failure or panic.
    pub(super) fn spawn_component(
        &self,
        tasks: &TaskGroup,
        name: &'static str,
        failure_tx: &mpsc::Sender<(&'static str, StopReason)>,
        component: impl Future<Output = Result<(), StopReason>> + Send + 'static,
    ) {
        let failure_tx = failure_tx.clone();
        let abort = self.shared.abort.clone();
        let cancelled = tasks.cancelled().clone();
        let component = Box::pin(component);
        tasks.spawn(name, async move {
            let description = format!("the {name} task");
            let result = tokio::select! {
                // I13: a task that dies fails its workflow.
                result = panics::supervise(&description, component) => result,
                () = abort.cancelled() => Ok(()),
                () = cancelled.cancelled() => Ok(()),
            };
            if let Err(reason) = result {
                // One failure is enough: if the channel is full or closed, the workflow is already
                // stopping.
                drop(failure_tx.try_send((name, reason)));
            }
        });
    }
}
