//! Lets an operator's skip or unblock get past the steps (I16).

use hermod_sdk::Message;

use super::{ChunkOutput, GraphEvaluator};
use crate::{
    buffer::BufferEntry,
    delivery::{FlowControl, dispatcher::GraphVersion, eviction::Eviction},
    graph::{GraphInput, SinkSet},
    primitives::stop::StopReason,
    tables::is_table_change,
};

impl GraphEvaluator {
    /// Passes an entry around the steps for the sinks that skip it, and returns the other sinks.
    pub(super) fn bypass_for_skips(
        &self,
        entry: &BufferEntry,
        version: &GraphVersion,
        enabled_sinks: SinkSet,
        output: &mut ChunkOutput<'_>,
    ) -> SinkSet {
        let skipping = self.skipping(entry.seq, enabled_sinks);
        // I12: steps that wait for nothing still run on a change, so that only the tables that reach
        // the sink are marked.
        if skipping.is_empty()
            || !self.cx.is_in_turn
            || (version.is_reproducible && is_table_change(&entry.message))
        {
            return enabled_sinks;
        }
        let Some((_, addressed)) = self.cx.route(entry, skipping) else {
            return enabled_sinks;
        };

        let reached = version.graph.sinks_ahead_of(&entry.message);
        push_stand_in(entry, addressed.intersection(reached), output);
        enabled_sinks.without(skipping)
    }

    /// Waits for a decoder or the encoders to become ready. Returns false if all of the sinks skip the
    /// message first.
    pub(super) async fn unless_skipped(
        &self,
        seq: u64,
        sinks: SinkSet,
        preparation: impl Future<Output = Result<(), StopReason>>,
    ) -> Result<bool, StopReason> {
        let skipped = async {
            for sink in sinks.iter() {
                self.cx.flows[sink].wait_until_skipped(seq).await;
            }
        };
        tokio::select! {
            biased;
            prepared = preparation => prepared.map(|()| true),
            () = skipped, if self.cx.is_in_turn && !sinks.is_empty() => {
                self.cx.status.set_reason(None);
                Ok(false)
            }
        }
    }

    fn skipping(&self, seq: u64, sinks: SinkSet) -> SinkSet {
        sinks.filter(|sink| seq < self.cx.flows[sink].skip_until())
    }

    /// Settles an entry that waits at a step for those of the sinks that an operator has released
    /// from it, and returns them.
    pub(super) fn intervene(
        &mut self,
        entry: &BufferEntry,
        version: &GraphVersion,
        step: usize,
        enabled_sinks: SinkSet,
        output: &mut ChunkOutput<'_>,
    ) -> SinkSet {
        let seq = entry.seq;
        let Some((is_raw, sinks)) = self.cx.route(entry, enabled_sinks) else {
            return SinkSet::default();
        };
        let waiting = version.graph.downstream_sinks(step).intersection(sinks);

        let mut released = self.skipping(seq, waiting);
        push_stand_in(entry, released, output);

        if let Some(reason) = self.take_eviction(seq, step, enabled_sinks) {
            let input = GraphInput {
                message: entry.message.clone(),
                is_raw,
            };
            version.graph.abandon(
                input,
                step,
                reason,
                waiting.without(released),
                &mut self.out,
                &mut self.counters,
            );
            let replay_of = entry.replay.as_ref().and_then(|replay| replay.origin);
            self.take_failures(seq, replay_of, output);
            released = waiting;
        }

        // Requests for the messages that are passed over would use up the rate limit.
        if !released.is_empty() && released == waiting {
            self.fetches.cancel();
        }
        released
    }

    /// Returns the dead letter's reason, if an operator has given up on a message.
    fn take_eviction(&self, seq: u64, step: usize, sinks: SinkSet) -> Option<String> {
        const ERROR: &str = "its lookup had no result yet";
        self.evictable_flows(sinks).find_map(|flow| {
            let eviction = &flow.step_eviction;
            if eviction.is_requested(seq) {
                return Some(eviction.complete_at(seq, step, ERROR));
            }
            // The steps run several times on a parked message, and one request is for all of those.
            (!self.cx.is_in_turn && eviction.has_evicted(seq, step))
                .then(|| Eviction::reason(ERROR))
        })
    }

    /// Sets or clears the message that an operator can unblock. It holds up all of these sinks.
    pub(super) fn offer_eviction(&self, seq: Option<u64>, sinks: SinkSet) {
        for flow in self.evictable_flows(sinks) {
            flow.step_eviction.offer(seq.map(|seq| seq..=seq));
        }
    }

    fn evictable_flows(&self, sinks: SinkSet) -> impl Iterator<Item = &FlowControl> {
        let evictable = sinks.iter().filter(|_| self.cx.may_evict);
        evictable.map(|sink| &*self.cx.flows[sink])
    }
}

/// The writer counts and drops it. The payload is left out, because no step has masked it.
pub(super) fn push_stand_in(entry: &BufferEntry, sinks: SinkSet, output: &mut ChunkOutput<'_>) {
    if !sinks.is_empty() {
        let stand_in = Message {
            payload: bytes::Bytes::new().into(),
            before: None,
            ..entry.message.clone()
        };
        output.push_to(sinks, entry.seq, &stand_in);
    }
}
