//! Evaluates the backlog that a crashed process has left, and quarantines a message that keeps crashing it (I13).

use super::{GraphEvaluator, Into};
use crate::{buffer::Entry, crash_guard::Evidence, graph::SinkSet, pass::Version, stop::Stop};

impl GraphEvaluator {
    /// Returns the key under which the crash guard knows an entry, if it watches that entry.
    pub(super) fn crash_key(&self, entry: &Entry) -> Option<u64> {
        let watch = self.crash_watch.as_ref()?;
        let is_watched = watch.covers(entry.seq);
        is_watched.then(|| watch.key(None, entry.seq, &entry.message))
    }

    pub(super) async fn evaluate_guarded(
        &mut self,
        (entry, key): (Entry, u64),
        behind: &[Entry],
        (version, only): (&Version, SinkSet),
        into: &mut Into<'_>,
    ) -> Result<(), Stop> {
        let (Some(watch), Some((is_raw, sinks))) = (&self.crash_watch, self.way(&entry, only))
        else {
            // No step sees it.
            self.evaluate_one(entry, version, only, into);
            return Ok(());
        };
        let evidence = watch.evidence(key);
        if let Some(evidence) = evidence.filter(|evidence| evidence.is_conclusive()) {
            let (message, why) = (
                (entry.message, is_raw),
                (evidence.deaths(), evidence.reason()),
            );
            let (out, counting) = (&mut self.out, &mut self.counting);
            counting.seq = entry.seq;
            version.graph.quarantine(message, why, sinks, out, counting);
            self.take_failures(entry.seq, entry.replay.and_then(|replay| replay.of), into);
            return Ok(());
        }
        let attempt = watch.attempt(Evidence::none(key)).await;
        if version.asks {
            let (entry, way) = ((entry, Some(&attempt)), (version, only));
            return self.evaluate_asking(entry, behind, way, into).await;
        }
        attempt.execute(|| self.evaluate_one(entry, version, only, into));
        Ok(())
    }
}
