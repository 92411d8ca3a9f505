//! Evaluates the backlog left by a crashed process, and quarantines any message that crashes it
//! repeatedly (I13).

use super::{ChunkOutput, GraphEvaluator};
use crate::{
    buffer::BufferEntry,
    dead_letter::crash_guard::{CrashEvidence, CrashWatch},
    delivery::dispatcher::GraphVersion,
    graph::{GraphInput, SinkSet},
    primitives::stop::StopReason,
};

impl GraphEvaluator {
    /// Returns the watch that covers an entry, if any, and the entry's key in it.
    pub(super) fn watch_of(&self, entry: &BufferEntry) -> Option<(&CrashWatch, u64)> {
        let watch = self.cx.crash_watch.as_ref()?;
        let is_watched = watch.covers(entry.seq);
        is_watched.then(|| (watch, watch.key(None, entry.seq, &entry.message)))
    }

    /// Evaluates an entry, under the crash guard if it is being watched.
    pub(super) async fn evaluate_entry(
        &mut self,
        entry: BufferEntry,
        following: &[BufferEntry],
        version: &GraphVersion,
        enabled_sinks: SinkSet,
        output: &mut ChunkOutput<'_>,
    ) -> Result<(), StopReason> {
        let mut attempt = None;
        if let Some((watch, key)) = self.watch_of(&entry) {
            let Some((is_raw, sinks)) = self.cx.route(&entry, enabled_sinks) else {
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
                let replay_of = entry.replay.and_then(|replay| replay.origin);
                self.take_failures(entry.seq, replay_of, output);
                return Ok(());
            }
            attempt = Some(watch.attempt(CrashEvidence::none(key)).await);
        }

        let attempt = attempt.as_ref();
        if version.has_lookups {
            self.evaluate_with_lookups(entry, attempt, following, version, enabled_sinks, output)
                .await?;
        } else if let Some(attempt) = attempt {
            attempt.execute(|| self.evaluate_one(entry, version, enabled_sinks, output));
        } else {
            self.evaluate_one(entry, version, enabled_sinks, output);
        }
        Ok(())
    }
}
