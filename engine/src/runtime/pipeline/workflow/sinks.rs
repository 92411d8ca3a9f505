//! The lag and flow of a running workflow's sinks, and their manual controls.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::Ordering,
    time::Duration,
};

use hermod_sdk::{Text, internal::QueueSettings};
use hermod_wal::Log;

use super::Workflow;
use crate::{
    buffer::{WorkflowBuffer, ownership::BacklogKeys},
    delivery::{
        FlowControl, ServiceEvidence,
        queue_calls::{QueueError, QueueRequest, QueueResponse},
    },
    graph::{sinks_after, stateful_kind},
    observe::{
        flow::SinkFlow,
        lag::{BottleneckKind, WorkflowLag},
    },
    runtime::transition::BacklogState,
    storage::log::LogError,
};

/// A sink whose oldest message is younger than this delivers its backlog while the workflow stops.
const KEEPS_UP_MS: u64 = 2_500;

impl Workflow {
    /// Returns the keys that are left of the backlog, once the workflow accepts no more messages. No
    /// release promises this.
    #[doc(hidden)]
    pub async fn backlog_keys(&self) -> Option<BacklogKeys> {
        self.shared.checkpoint.get()?.backlog_keys().await
    }

    /// Returns what each sink has seen of its service. No release promises this.
    #[doc(hidden)]
    pub fn service_evidence(&self) -> BTreeMap<String, ServiceEvidence> {
        let sinks = self.shared.plan.sinks.iter().zip(&self.shared.flows);
        sinks
            .map(|(sink, flow)| (sink.id.to_string(), flow.evidence()))
            .collect()
    }

    /// Tells that to the drain of an orphaned backlog. No release promises this.
    #[doc(hidden)]
    pub fn add_owners_evidence(&self, sink: &str, evidence: ServiceEvidence) {
        if let Some(flow) = self.find_flow(sink) {
            flow.add_owners_evidence(evidence);
        }
    }

    /// Returns the workflow's lag, or `None` if it keeps up. It is behind if that exceeds `limit`.
    pub fn lag(&self, limit: Duration) -> Option<WorkflowLag> {
        self.shared.lag(limit)
    }

    /// Returns how many messages of the slowest sink keep the steps of an earlier version.
    pub fn backlog_with_old_steps(&self) -> u64 {
        let from = self
            .shared
            .versions
            .current()
            .map_or(0, |current| current.from);
        (0..self.shared.plan.sinks.len())
            .map(|sink| self.progress().backlog(sink, from))
            .max()
            .unwrap_or(0)
    }

    /// Returns whether some messages wait under a version whose steps the current ones cannot replace.
    pub fn has_locked_backlog(&self) -> bool {
        self.progress().low().next < self.shared.versions.locked_until
    }

    /// Returns whether the run has yet to end.
    pub(in crate::runtime) fn is_live(&self) -> bool {
        !self.shared.stopped.is_cancelled()
    }

    pub(in crate::runtime) fn buffer_log(&self) -> Option<Log> {
        match &self.shared.buffer {
            WorkflowBuffer::File(file) => Some(file.log().clone()),
            WorkflowBuffer::Ring(_) => None,
        }
    }

    /// Returns the step that messages are waiting for.
    pub(in crate::runtime) fn slow_step(&self) -> Option<String> {
        let bottleneck = self.lag(Duration::MAX)?.bottleneck;
        (bottleneck.kind == BottleneckKind::Step).then_some(bottleneck.id)
    }

    /// Adds to the stored state of the buffer what only the run knows.
    pub(in crate::runtime) fn describe_backlog(&self, state: &mut BacklogState) {
        let location = &self.shared.plan.options.buffer_location;
        state.remote_sink = location.remote_sink().map(|id| id.to_owned().into());

        for (index, sink) in self.status().sinks.into_iter().enumerate() {
            if let Some(backlog) = state.sinks.get_mut(&sink.id) {
                backlog.keeps_up = sink.trouble.is_none()
                    && !self.shared.flows[index].is_paused()
                    && !self.progress().is_blocked()
                    && self.progress().parked_records(index) == 0
                    && self
                        .shared
                        .sink_lag(index)
                        .is_none_or(|lag| lag.age_ms() < KEEPS_UP_MS);
            }
        }
    }

    /// Returns each sink's current flow control state, in status order.
    pub fn flows(&self) -> Vec<SinkFlow> {
        let flows = self.shared.flows.iter().enumerate();
        flows
            .map(|(index, flow)| {
                let mut snapshot = flow.snapshot(self.progress().parked_records(index));
                if let Some(depth) = &mut snapshot.queue {
                    depth.waiting = self
                        .progress()
                        .unsettled(index, self.next_seq())
                        .saturating_sub(depth.in_flight);
                }
                if let Some(lag) = self.shared.sink_lag(index) {
                    snapshot.lag_ms = lag.age_ms();
                    snapshot.catch_up_ms = lag.catch_up_ms;
                }
                snapshot
            })
            .collect()
    }

    /// Pauses the given sinks and resumes all others. Messages for a paused sink stay in the
    /// buffer.
    pub fn pause_sinks(&self, paused: &BTreeSet<String>) {
        for (sink, flow) in self.shared.plan.sinks.iter().zip(&self.shared.flows) {
            flow.set_paused(paused.contains(&*sink.id));
        }
    }

    pub(in crate::runtime) fn halt_sinks(&self, except: &BTreeSet<String>) {
        for (sink, flow) in self.shared.plan.sinks.iter().zip(&self.shared.flows) {
            if !except.contains(&*sink.id) {
                flow.halt();
            }
        }
    }

    /// Passes a consumer's request to one of the workflow's queues.
    #[doc(hidden)]
    pub async fn call_queue(
        &self,
        name: &str,
        request: QueueRequest,
    ) -> Result<QueueResponse, QueueError> {
        let (index, settings) = self.find_queue(name).ok_or(QueueError::Unavailable)?;
        if matches!(request, QueueRequest::Purge) {
            if !settings.allows_purge {
                return Err(QueueError::PurgeNotAllowed);
            }
            let sink = &self.shared.plan.sinks[index].id;
            let skipped = self.skip_sink_durably(sink, self.next_seq()).await;
            skipped.map_err(|_| QueueError::Unavailable)?;
            tracing::info!(workflow = %self.id(), %sink, "a consumer has purged a queue");
            return Ok(QueueResponse::Purge);
        }
        self.shared.flows[index].call_queue(request).await
    }

    /// Returns whether the run has failed, and its queues went on for a while or still do.
    #[doc(hidden)]
    pub fn has_lingered(&self) -> bool {
        self.shared.has_lingered.load(Ordering::Relaxed)
    }

    /// Returns whether the run has failed, and its queues still go on.
    #[doc(hidden)]
    pub fn is_lingering(&self) -> bool {
        self.has_lingered() && self.is_live()
    }

    fn find_queue(&self, name: &str) -> Option<(usize, QueueSettings)> {
        let mut sinks = self.shared.plan.sinks.iter().enumerate();
        sinks.find_map(|(index, sink)| {
            Some((index, sink.factory.queue().filter(|it| it.name == name)?))
        })
    }

    fn find_flow(&self, sink: &str) -> Option<&FlowControl> {
        let mut sinks = self.shared.plan.sinks.iter().zip(&self.shared.flows);
        let (_, flow) = sinks.find(|(plan, _)| *plan.id == *sink)?;
        Some(flow)
    }

    /// Retries an unreachable sink immediately. Returns whether the sink exists.
    pub fn retry_sink(&self, sink: &str) -> bool {
        let flow = self.find_flow(sink);
        flow.inspect(|flow| flow.retry_now()).is_some()
    }

    /// Skips a sink's messages below `until` without delivering them, also in front of the stateful
    /// steps that lead to no other sink. Returns whether the sink exists.
    pub fn skip_sink(&self, sink: &str, until: u64) -> bool {
        let until = until.min(self.next_seq());
        for id in self.skipped_with(sink) {
            self.find_flow(id).inspect(|flow| flow.skip(until));
        }
        self.find_flow(sink).is_some()
    }

    /// Returns a sink, and the stateful steps whose output only it gets.
    fn skipped_with(&self, sink: &str) -> impl Iterator<Item = &Text> {
        let plan = &self.shared.plan;
        plan.sinks
            .iter()
            .filter(move |it| {
                *it.id == *sink
                    || (stateful_kind(it.kind).is_some()
                        && sinks_after(&plan.graph, &it.id).into_iter().eq([sink]))
            })
            .map(|it| &it.id)
    }

    /// Like [`Self::skip_sink`], but the skip also holds after a restart, unless the buffer is a ring.
    ///
    /// # Errors
    /// Fails if the log cannot store the skip.
    pub async fn skip_sink_durably(&self, sink: &str, until: u64) -> Result<bool, LogError> {
        let until = until.min(self.next_seq());
        // The skip takes effect first, so that a canceled call leaves none that only a restart would apply.
        if !self.skip_sink(sink, until) {
            return Ok(false);
        }

        for id in self.skipped_with(sink).collect::<Vec<_>>() {
            self.progress().outcomes().begin_skip(id, until).await?;
        }
        Ok(true)
    }

    /// Sends the message that blocks a sink to the dead-letter queue, unless it succeeds first. A
    /// failing batch is bisected to find it.
    ///
    /// Returns `false` if no message blocks the sink, or if `seq` is given and is not the sink's
    /// [`blocking_seq`](SinkFlow::blocking_seq).
    pub fn dead_letter_blocking(&self, sink: &str, seq: Option<u64>) -> bool {
        self.shared.dead_letters.is_some()
            && self.find_flow(sink).is_some_and(|flow| flow.evict(seq))
    }

    /// Sends the messages that a failing key has now to the dead-letter queue, unless it recovers first.
    ///
    /// Returns `false` if no message with that key is failing, or the sink does not deliver per key.
    pub fn dead_letter_key(&self, sink: &str, key: &str) -> bool {
        self.shared.dead_letters.is_some()
            && self
                .find_flow(sink)
                .is_some_and(|flow| flow.evict_key(key, self.next_seq()))
    }
}
