//! Workflow shutdown, which stops the components in an order that loses no data.

use std::{sync::atomic::Ordering, time::Duration};

use hermod_sdk::ErrorPolicy;
use tokio::sync::{mpsc, oneshot};

use super::{
    Pipeline, PipelineComponents,
    components::{CHECKPOINT_TASK, REPLICA_TASK},
    fault_of,
};
use crate::{
    delivery::probes::drain_requested,
    ingest::source_reader,
    observe::status::WorkflowRunState,
    plan::AcknowledgmentLevel,
    primitives::{backoff::Backoff, stop::StopReason},
};

/// How long shutdown waits for the metadata store to persist the last position.
const REPLICATE_TIMEOUT: Duration = Duration::from_secs(3);

/// Backoff between checks that a stateful operator has emitted everything.
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(10);
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(250);

/// How long shutdown waits for the dead-letter sink.
const DEAD_LETTER_SYNC_TIMEOUT: Duration = Duration::from_secs(10);

impl Pipeline {
    /// Waits for the end of the source, a stop request, or a failure, and then shuts down.
    pub(super) async fn supervise_components(
        &self,
        components: &mut PipelineComponents,
    ) -> Result<WorkflowRunState, StopReason> {
        if self.is_draining_orphan() {
            return self.drain(components, None).await;
        }
        let drain = self.shared.drain.subscribe();
        let has_source_ended = self.checkpoint.has_source_ended();
        let reader_outcome = tokio::select! {
            Some((component, reason)) = components.failures.recv() => return self.fail(components, component, reason).await,
            () = self.shared.abort.cancelled() => return self.fail(components, "workflow", StopReason::Cancelled).await,
            reader_outcome = source_reader_outcome(&mut components.source_reader) => Some(reader_outcome),
            () = self.shared.replay_coordinator.wait_for_startup_replay(), if has_source_ended => None,
            () = drain_requested(drain) => None,
        };
        self.drain(components, reader_outcome).await
    }

    /// Shuts down in order: stop ingest, drain, flush, checkpoint, acknowledge, close.
    async fn drain(
        &self,
        components: &mut PipelineComponents,
        reader_outcome: Option<source_reader::SourceReaderOutcome>,
    ) -> Result<WorkflowRunState, StopReason> {
        let is_requested = self.shared.drain.borrow().is_some();
        if is_requested {
            self.shared
                .status
                .transition(WorkflowRunState::Draining, None);
        }
        self.stop_reading.cancel();
        for ingress in &self.shared.ingresses {
            ingress.gate().close().await;
        }
        let reader_outcome = match reader_outcome {
            Some(reader_outcome) => Some(reader_outcome),
            None if components.source_reader.is_some() => tokio::select! {
                reader_outcome = source_reader_outcome(&mut components.source_reader) => Some(reader_outcome),
                () = self.deadline() => None,
                Some((component, reason)) = components.failures.recv() => return self.fail(components, component, reason).await,
            },
            None => None,
        };
        let is_complete = self.is_draining_orphan()
            || self.checkpoint.has_source_ended()
            || reader_outcome
                .as_ref()
                .is_some_and(|reader_outcome| reader_outcome.complete);
        let is_complete = match self
            .finish_stateful_steps(&mut components.failures, is_complete)
            .await
        {
            Ok(finished) => finished,
            Err((component, reason)) => return self.fail(components, component, reason).await,
        };
        // Ingest has stopped, so the end of the buffer is final. Each delivery flushes and closes
        // its sink once it gets there.
        let (_, end) = self.shared.buffer.bounds();
        components.end.send_replace(Some(end));
        tokio::select! {
            () = components.delivery_tasks.ended() => {}
            () = self.deadline() => {}
            Some((component, reason)) = components.failures.recv() => return self.fail(components, component, reason).await,
            () = self.shared.abort.cancelled() => {}
        }
        if let Ok((component, reason)) = components.failures.try_recv() {
            return self.fail(components, component, reason).await;
        }
        if let Some(dead_letter_sink) = &self.dead_letter_sink {
            tokio::select! {
                () = dead_letter_sink.finish() => {}
                () = tokio::time::sleep(DEAD_LETTER_SYNC_TIMEOUT) => {}
                () = self.deadline() => {}
            }
        }
        components.tasks.cancel();
        components.delivery_tasks.cancel();
        self.checkpoint.write_last().await?;
        if let Some(savepoints) = self.savepoint_writer() {
            savepoints.finish().await;
        }
        if let Some(reader_outcome) = reader_outcome {
            self.finish_source(reader_outcome).await;
        }
        let is_delivered = self.shared.progress.low().next >= end;
        Ok(if is_complete && is_delivered {
            WorkflowRunState::Completed
        } else {
            WorkflowRunState::Stopped
        })
    }

    /// Acknowledges the last safe position to the source, and closes it.
    async fn finish_source(&self, reader_outcome: source_reader::SourceReaderOutcome) {
        self.replicate_last().await;
        let acks_from_checkpoint = self.shared.plan.acknowledge == AcknowledgmentLevel::Delivered
            || self.checkpoint.is_replicated();
        let safe = self
            .checkpoint
            .safe_position
            .borrow()
            .clone()
            .filter(|_| acks_from_checkpoint);
        reader_outcome.finish(safe, &self.shared.plan.id).await;
    }

    /// If the input is complete, makes stateful operators emit their pending state, and returns
    /// whether they emitted everything. If the source will resume later, waits instead until their
    /// latest output is delivered, so that another node can take over without duplicates.
    async fn finish_stateful_steps(
        &self,
        failures: &mut mpsc::Receiver<(&'static str, StopReason)>,
        is_complete: bool,
    ) -> Result<bool, (&'static str, StopReason)> {
        let savepoints = self.savepoint_writer().filter(|_| !self.confirms_later());
        let finished = async {
            match savepoints {
                _ if is_complete => self.flush_operators().await,
                Some(savepoints) => {
                    savepoints.wait_until_idle().await;
                    Ok(())
                }
                None => Ok(()),
            }
        };
        tokio::select! {
            finished = finished => finished.map(|()| is_complete).map_err(|reason| ("node", reason)),
            // Whatever the operators still hold is emitted after the next start.
            () = self.deadline() => Ok(false),
            Some(failure) = failures.recv() => Err(failure),
            () = self.shared.abort.cancelled() => Ok(false),
        }
    }

    /// Returns whether any sink confirms writes only when polled.
    fn confirms_later(&self) -> bool {
        let mut sinks = self.shared.plan.sinks.iter();
        sinks.any(|sink| sink.factory.terms().confirms_later.is_some())
    }

    /// Makes stateful operators emit their pending state at the end of input. Each first consumes
    /// all output of the operators upstream, including delayed messages.
    async fn flush_operators(&self) -> Result<(), StopReason> {
        for operator in &self.operators {
            let mut backoff = Backoff::new(POLL_INTERVAL_MIN, POLL_INTERVAL_MAX);
            loop {
                self.shared
                    .progress
                    .wait_until_caught_up(operator.index(), || self.shared.buffer.bounds().1)
                    .await;
                match operator.finish().await {
                    Ok(true) => break,
                    Ok(false) => {}
                    Err(error) if error.kind().policy() == ErrorPolicy::Pause => {}
                    Err(error) => return Err(StopReason::failed(error.report())),
                }
                tokio::time::sleep(backoff.next_delay()).await;
            }
        }
        Ok(())
    }

    /// Persists the last position for the next owner, if the store accepts it in time.
    async fn replicate_last(&self) {
        let result =
            tokio::time::timeout(REPLICATE_TIMEOUT, self.checkpoint.replicate_last()).await;
        let workflow = &self.shared.plan.id;
        match result {
            Ok(Ok(())) => {}
            Ok(Err(error)) => {
                tracing::warn!(%workflow, %error, "cannot store the last source position");
            }
            Err(_) => tracing::warn!(
                %workflow, "timed out storing the last source position; some messages will be redelivered"
            ),
        }
    }

    /// Waits until the drain deadline has passed, or forever if no drain is requested.
    async fn deadline(&self) {
        let mut drain = self.shared.drain.subscribe();
        loop {
            let requested = *drain.borrow_and_update();
            let expired = async {
                match requested {
                    Some(deadline) => tokio::time::sleep_until(deadline).await,
                    None => std::future::pending().await,
                }
            };
            // The deadline can change in the meantime.
            tokio::select! {
                () = expired => return,
                changed = drain.changed() => if changed.is_err() {
                    return std::future::pending().await;
                }
            }
        }
    }

    /// I13: lets the queues hand out what they have, although the workflow has failed.
    async fn linger(&self, components: &mut PipelineComponents, stop: &StopReason) {
        let shared = &self.shared;
        let has_queue = (shared.plan.sinks.iter().zip(&shared.flows))
            .any(|(sink, flow)| sink.factory.queue().is_some() && !flow.has_queue_ended());
        let is_stopping = shared.drain.borrow().is_some() || self.is_draining_orphan();
        let Some((time, fault)) = self.linger.zip(fault_of(stop)) else {
            return;
        };
        if !has_queue || is_stopping || self.log_revoked.is_cancelled() {
            return;
        }

        components.source_reader = None;
        shared.has_lingered.store(true, Ordering::Relaxed);
        shared
            .status
            .transition(WorkflowRunState::Failed, Some(fault));
        tokio::select! {
            () = tokio::time::sleep(time) => {}
            () = drain_requested(shared.drain.subscribe()) => {}
            () = shared.abort.cancelled() => {}
            () = self.log_revoked.cancelled() => {}
        }
    }

    /// Stops all components after a failure. Cursors that have advanced are still checkpointed.
    pub(super) async fn fail(
        &self,
        components: &mut PipelineComponents,
        part: &str,
        stop: StopReason,
    ) -> Result<WorkflowRunState, StopReason> {
        tracing::debug!(workflow = %self.shared.plan.id, part, %stop, "a component stopped the workflow");
        for ingress in &self.shared.ingresses {
            ingress.gate().close().await;
        }
        self.stop_reading.cancel();
        // Without these, nothing that the sinks do would be recorded.
        if ![CHECKPOINT_TASK, REPLICA_TASK].contains(&part) {
            self.linger(components, &stop).await;
        }
        components.tasks.cancel();
        components.delivery_tasks.cancel();
        components.tasks.ended().await;
        components.delivery_tasks.ended().await;
        if let Err(error) = self.checkpoint.write_last().await
            && !self.log_revoked.is_cancelled()
        {
            tracing::warn!(workflow = %self.shared.plan.id, %error, "cannot checkpoint the sink cursors");
        }
        Err(stop)
    }
}

async fn source_reader_outcome(
    reader: &mut Option<oneshot::Receiver<source_reader::SourceReaderOutcome>>,
) -> source_reader::SourceReaderOutcome {
    match reader {
        Some(receiver) => match receiver.await {
            Ok(outcome) => {
                *reader = None;
                outcome
            }
            // The reader failed, which is reported through the failure channel.
            Err(_) => std::future::pending().await,
        },
        None => std::future::pending().await,
    }
}
