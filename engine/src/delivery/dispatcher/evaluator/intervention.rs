//! Lets an operator's skip or unblock get past a message that waits for a lookup.

use hermod_sdk::Message;

use super::{ChunkOutput, GraphEvaluator};
use crate::{
    buffer::BufferEntry,
    delivery::{FlowControl, dispatcher::GraphVersion},
    graph::{GraphInput, SinkSet},
};

impl GraphEvaluator {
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
        let Some((is_raw, sinks)) = self.route(entry, enabled_sinks) else {
            return SinkSet::default();
        };
        let waiting = version.graph.downstream_sinks(step).intersection(sinks);

        let mut released = SinkSet::default();
        for (sink, _) in self
            .flows_of(waiting)
            .filter(|(_, flow)| seq < flow.skip_until())
        {
            released.insert(sink);
        }
        if !released.is_empty() {
            // The writer counts and drops it. The payload is left out, because no step has masked it.
            let stand_in = Message {
                payload: bytes::Bytes::new().into(),
                before: None,
                ..entry.message.clone()
            };
            output.push_to(released, seq, &stand_in);
        }

        let reason = self
            .flows_of(enabled_sinks)
            .find(|(_, flow)| flow.step_eviction.is_requested(seq))
            .map(|(_, flow)| flow.step_eviction.complete("its lookup had no result yet"));
        if let Some(reason) = reason {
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
            self.take_failures(
                seq,
                entry.replay.as_ref().and_then(|replay| replay.origin),
                output,
            );
            released = waiting;
        }

        // Requests for the messages that are passed over would use up the rate limit.
        if !released.is_empty() && released == waiting {
            self.fetches.cancel();
        }
        released
    }

    /// Sets or clears the message that an operator can unblock. It holds up all of these sinks.
    pub(super) fn offer_eviction(&self, seq: Option<u64>, sinks: SinkSet) {
        for (_, flow) in self.flows_of(sinks) {
            flow.step_eviction.offer(seq.map(|seq| seq..=seq));
        }
    }

    fn flows_of(&self, sinks: SinkSet) -> impl Iterator<Item = (usize, &FlowControl)> {
        self.flows
            .iter()
            .map(|flow| &**flow)
            .enumerate()
            .filter(move |(sink, _)| sinks.contains(*sink))
    }
}
