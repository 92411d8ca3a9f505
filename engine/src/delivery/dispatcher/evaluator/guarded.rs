//! Evaluates the backlog left by a crashed process, and quarantines any message that crashes it
//! repeatedly (I13).

use super::{ChunkOutput, GraphEvaluator};
use crate::{
    buffer::BufferEntry,
    dead_letter::crash_guard::CrashEvidence,
    delivery::dispatcher::GraphVersion,
    graph::{GraphInput, SinkSet},
    primitives::stop::StopReason,
};

impl GraphEvaluator {
    /// Returns the crash guard's key for an entry, if the entry is being watched.
    pub(super) fn crash_key(&self, entry: &BufferEntry) -> Option<u64> {
        let watch = self.crash_watch.as_ref()?;
        let is_watched = watch.covers(entry.seq);
        is_watched.then(|| watch.key(None, entry.seq, &entry.message))
    }

    pub(super) async fn evaluate_guarded(
        &mut self,
        entry: BufferEntry,
        key: u64,
        following: &[BufferEntry],
        version: &GraphVersion,
        enabled_sinks: SinkSet,
        output: &mut ChunkOutput<'_>,
    ) -> Result<(), StopReason> {
        let (Some(watch), Some((is_raw, sinks))) =
            (&self.crash_watch, self.route(&entry, enabled_sinks))
        else {
            // The entry bypasses all steps.
            self.evaluate_one(entry, version, enabled_sinks, output);
            return Ok(());
        };
        let evidence = watch.evidence(key);
        if let Some(evidence) = evidence.filter(|evidence| evidence.is_conclusive()) {
            let input = GraphInput {
                message: entry.message,
                is_raw,
            };
            let (crashes, reason) = (evidence.crashes(), evidence.reason());
            let (out, counters) = (&mut self.out, &mut self.counters);
            counters.seq = entry.seq;
            version
                .graph
                .quarantine(input, crashes, reason, sinks, out, counters);
            self.take_failures(
                entry.seq,
                entry.replay.and_then(|replay| replay.origin),
                output,
            );
            return Ok(());
        }
        let attempt = watch.attempt(CrashEvidence::none(key)).await;
        if version.has_lookups {
            return self
                .evaluate_with_lookups(
                    entry,
                    Some(&attempt),
                    following,
                    version,
                    enabled_sinks,
                    output,
                )
                .await;
        }
        attempt.execute(|| self.evaluate_one(entry, version, enabled_sinks, output));
        Ok(())
    }
}
