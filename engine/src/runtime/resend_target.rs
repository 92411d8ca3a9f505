//! Decides which sinks get a retained record when it is resent.
//!
//! An ingested message passes each sink's own steps, so it may go to any of them. A replayed dead
//! letter is a second version of such a message, which was finished, edited or approved for the sinks
//! that had missed it. All other sinks get the original, which is a record of its own.

use hermod_sdk::Text;

use crate::{
    buffer::outcomes::RunRecord,
    storage::envelope::{MessageEnvelope, ReplayInfo, ReplayTarget},
};

/// The sinks that a resend has asked for.
pub(super) struct ResendTargets {
    requested: Vec<Text>,
    /// The sinks that keep one row per key.
    row_sinks: Vec<Text>,
    /// The sinks that the workflow has had, oldest first.
    runs: Vec<RunRecord>,
}

impl ResendTargets {
    pub(super) fn new(requested: Vec<Text>, row_sinks: Vec<Text>, runs: Vec<RunRecord>) -> Self {
        Self {
            requested,
            row_sinks,
            runs,
        }
    }

    /// Addresses a record to those of the sinks that may have it, at the stage where it entered the
    /// workflow before. Returns `None` if there are none.
    ///
    /// A record `is_repeat` if an earlier resend has made it of one that this resend has too. For a row,
    /// it would be an old version after the newest.
    pub(super) fn address(
        &self,
        seq: u64,
        record: &MessageEnvelope,
        is_repeat: bool,
    ) -> Option<ReplayInfo> {
        let previous = record.replay.as_ref();
        let is_replay = previous.is_some_and(|info| info.origin.is_some());
        let mut target = match previous.map(|info| &info.target) {
            // I16: this is the output of one sink's steps, and bypasses all others.
            Some(ReplayTarget::Sinks(sinks)) => {
                let mut sinks = sinks.clone();
                sinks.retain(|sink| !self.has_other_steps(sink, seq));
                ReplayTarget::Sinks(self.among(&sinks)?)
            }
            Some(ReplayTarget::Graph(sinks)) => {
                let resume_point = record.message.resume_point();
                if resume_point.is_some_and(|point| self.has_other_steps(&point.node, seq)) {
                    return None;
                }
                ReplayTarget::Graph(self.for_step(seq, sinks)?)
            }
            Some(ReplayTarget::Decoder(sinks)) if is_replay => {
                ReplayTarget::Decoder(self.for_step(seq, sinks)?)
            }
            Some(ReplayTarget::Decoder(_)) | None => ReplayTarget::Decoder(self.requested.clone()),
        };

        if is_repeat {
            target
                .sinks_mut()
                .retain(|sink| !self.row_sinks.contains(sink));
        }
        (!target.sinks().is_empty()).then_some(ReplayInfo {
            target,
            origin: None,
        })
    }

    /// A message that failed on its way to every sink was replayed for the whole workflow, so sinks
    /// that were added since get it too.
    fn for_step(&self, seq: u64, sinks: &[Text]) -> Option<Vec<Text>> {
        let run = self.runs.iter().rfind(|run| run.from <= seq);
        if run.is_some_and(|run| run.is_covered_by(sinks)) {
            Some(self.requested.clone())
        } else {
            self.among(sinks)
        }
    }

    /// Returns whether the steps before a sink or step have changed since a record was appended.
    fn has_other_steps(&self, id: &str, seq: u64) -> bool {
        let current = self.runs.last();
        current.is_none_or(|run| run.upstream.has_changed(id, seq))
    }

    fn among(&self, sinks: &[Text]) -> Option<Vec<Text>> {
        let mut common = self.requested.clone();
        common.retain(|sink| sinks.contains(sink));
        (!common.is_empty()).then_some(common)
    }
}
