//! Starts the dispatcher and the writers of a workflow's sinks.

use std::{mem, sync::Arc};

use hermod_sdk::{
    ResumeMode, SinkContext, SinkOwnership,
    internal::{with_intent_log, with_target_observer},
};
use tokio::sync::{mpsc, watch};

use super::{Pipeline, PipelineShared};
use crate::{
    delivery::{
        self, BufferAccess, FeedConsumer, FeedReadAhead, HealingSetup, KeyedSetup, SinkDelivery,
        SinkShutdown,
        dispatcher::{
            ChunkEvaluator, ChunkPrefetcher, Dispatcher, DispatcherMembership, ParallelEvaluator,
            SINK_QUEUE_CAPACITY, SinkFeed,
        },
        probes::StartupProbes,
    },
    plan::AcknowledgmentLevel,
    primitives::{panics, stop::StopReason, tasks::TaskGroup},
    state::OperatorRunner,
};

impl Pipeline {
    pub(super) fn start_deliveries(
        &self,
        tasks: &TaskGroup,
        failure_tx: &mpsc::Sender<(&'static str, StopReason)>,
        probes: &StartupProbes,
        end: watch::Receiver<Option<u64>>,
    ) {
        let PipelineShared {
            plan,
            progress,
            status,
            buffer,
            ..
        } = &*self.shared;
        let cursors = progress.cursors();
        let claimed = cursors.iter().copied().max().unwrap_or(0);
        let membership = Arc::new(DispatcherMembership::new(&cursors, claimed));
        let mut queues = Vec::new();
        for (index, sink) in plan.sinks.iter().enumerate() {
            let (queue, receiver) = mpsc::channel(SINK_QUEUE_CAPACITY);
            queues.push((queue, sink.delivery.on_slow_sink));
            let catch_up_evaluator = ChunkEvaluator::new(self.evaluator.clone());
            let mut feed = SinkFeed::new(
                index,
                receiver,
                membership.clone(),
                catch_up_evaluator,
                buffer.clone(),
                status.clone(),
            )
            .with_blocks(self.block_filter());
            if cursors[index] < claimed {
                feed.start_detached(cursors[index]);
            }
            let shutdown = SinkShutdown {
                sink: index,
                progress: progress.clone(),
                drain: self.shared.drain.subscribe(),
                end: end.clone(),
            };
            let writer = self.writer(tasks, failure_tx, index, shutdown);
            let (probes, sink) = (probes.clone(), sink.clone());
            let replay_coordinator = self.shared.replay_coordinator.clone();
            self.spawn_component(tasks, "delivery", failure_tx, async move {
                let responds = async {
                    let responds = probes.wait_for_sink(index, &sink.id, &*sink.factory).await;
                    if responds {
                        replay_coordinator.wait_until_indexed().await;
                    }
                    responds
                };
                let description = format!("sink `{}`", sink.id);
                panics::supervise(&description, writer.run(feed, responds)).await
            });
        }
        let dispatcher = Dispatcher {
            reader: ChunkPrefetcher::new(
                buffer.backlog_reader(claimed, self.block_filter()),
                self.shared.versions.clone(),
                self.evaluator.crash_watch.clone(),
            ),
            evaluator: ChunkEvaluator::new(self.evaluator.clone()),
            parallel: ParallelEvaluator::new(self.evaluator.clone()),
            membership,
            queues,
            status: status.clone(),
        };
        self.spawn_component(tasks, "dispatcher", failure_tx, dispatcher.run(end));
    }

    /// Returns the consumer of a sink's feed, and starts its writer if that has a task of its own.
    fn writer(
        &self,
        tasks: &TaskGroup,
        failure_tx: &mpsc::Sender<(&'static str, StopReason)>,
        index: usize,
        shutdown: SinkShutdown,
    ) -> FeedConsumer {
        let delivery = Arc::new(self.delivery(index, shutdown));
        let plan = &self.shared.plan;
        let sink = &plan.sinks[index];
        if let Some(lanes) = plan.lanes_of(sink) {
            let setup = Box::new(self.keyed_setup(index, lanes.count, failure_tx));
            return FeedConsumer::Keyed(delivery, setup, plan.options_of(&sink.id));
        }
        if self.operator_at(index).is_none() {
            let lot = self.parked.get(index).filter(|lot| lot.keys() > 0);
            return FeedConsumer::Single(delivery, lot.cloned().map(Box::new));
        }

        let description = format!("sink `{}`", sink.id);
        let (reader, writer) = FeedReadAhead::new(delivery);
        self.spawn_component(tasks, "writer", failure_tx, async move {
            panics::supervise(&description, writer.run()).await
        });
        FeedConsumer::ReadAhead(Box::new(reader))
    }

    fn keyed_setup(
        &self,
        index: usize,
        requests_max: usize,
        failure_tx: &mpsc::Sender<(&'static str, StopReason)>,
    ) -> KeyedSetup {
        let plan = &self.shared.plan;
        let access = if self.shared.buffer.ring().is_some() {
            BufferAccess::ReadOnce
        } else if plan.options.buffer_location.is_remote() {
            BufferAccess::Reread
        } else {
            BufferAccess::Park
        };
        let redelivers = self
            .source
            .as_ref()
            .is_some_and(|source| source.terms().resumes == ResumeMode::Redelivers);

        KeyedSetup {
            requests_max,
            failures: failure_tx.clone(),
            checkpoint: self.checkpoint.clone(),
            key_history: self.key_history.clone(),
            lot: self.parked.get(index).cloned(),
            attempts: self
                .attempts
                .lock()
                .get_mut(index)
                .map_or_default(mem::take),
            access,
            gates: self.gates.clone(),
            limits: self.shared.limits,
            isolates_keys: plan.options.isolates_keys,
            source_awaits_delivery: redelivers
                && plan.acknowledge == AcknowledgmentLevel::Delivered,
        }
    }

    /// Returns the stateful operator that has this index among the sinks.
    fn operator_at(&self, index: usize) -> Option<&OperatorRunner> {
        self.operators
            .iter()
            .find(|operator| operator.index() == index)
    }

    /// Creates the delivery for a sink.
    fn delivery(&self, index: usize, shutdown: SinkShutdown) -> SinkDelivery {
        let PipelineShared {
            plan,
            progress,
            status,
            buffer,
            ..
        } = &*self.shared;
        let mut sink = plan.sinks[index].clone();
        if let Some(operator) = self.operator_at(index) {
            sink.factory = Arc::new(operator.clone());
        }
        let mut host = self.host.clone();
        if let Some(log) = self.intents.of_sink(index) {
            host = with_intent_log(&host, log);
        }
        if let Some(target) = progress.target(index) {
            host = with_target_observer(&host, sink.id.clone(), target.clone());
        }

        SinkDelivery::new(delivery::DeliverySetup {
            healing: HealingSetup {
                // An orphaned buffer has no status in which a loss could wait for a decision.
                within_ms: (plan.options_of(&sink.id).heal_within_ms)
                    .filter(|_| !self.is_draining_orphan()),
                steps: self.healing_steps.get(index).cloned().flatten(),
                check_interval_ms: self.shared.limits.offset_check_ms,
                is_orphan: self.is_draining_orphan(),
                acknowledges_at_once: !plan.source.rereadable,
            },
            index,
            is_keyed: plan.lanes_of(&plan.sinks[index]).is_some(),
            scope: self.shared.scope.clone(),
            ignores_table_events: plan.options_of(&sink.id).ignores_table_events,
            rate_limit: plan.options_of(&sink.id).rate_limit,
            context: SinkContext {
                workflow: plan.id.clone(),
                sink: sink.id.clone(),
                stream: buffer.stream().clone(),
                epoch: self.shared.epoch,
                tenure: if self.is_draining_orphan() {
                    SinkOwnership::Drain
                } else {
                    SinkOwnership::Owner
                },
            },
            ordering: plan.ordering_key(&sink),
            plan: sink,
            replica: self.shared.replica.clone(),
            host,
            source: plan.source.id.clone(),
            progress: progress.clone(),
            buffer: buffer.clone(),
            dead_letters: self.shared.dead_letters.clone(),
            replay_coordinator: self.shared.replay_coordinator.clone(),
            status: status.clone(),
            metrics: self.options.metrics.clone(),
            position_comparer: self.source.clone().filter(|_| plan.compares_positions()),
            shutdown,
            flow: self.shared.flows[index].clone(),
            crash_watch: self.evaluator.crash_watch.clone(),
            tables: self.shared.tables.clone(),
            limits: self.shared.limits,
            steps: Arc::new(self.evaluator.clone()),
        })
    }
}
