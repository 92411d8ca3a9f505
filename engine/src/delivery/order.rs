//! Holds back messages that follow a dead letter with the same key.

use hermod_sdk::{ErrorKind, Text};

use super::{SinkDelivery, pending_batch::PendingBatch};
use crate::{dead_letter::WAITS, primitives::stop::StopReason};

impl SinkDelivery {
    /// Dead-letters messages whose key has an earlier open dead letter, if automatic replay is
    /// enabled. Otherwise the replay would overwrite them with an older value.
    pub(super) async fn enforce_key_order(
        &self,
        part: &mut PendingBatch,
    ) -> Result<(), StopReason> {
        let letters = self.dead_letters.as_ref();
        let Some(letters) = letters.filter(|letters| !letters.key_queues().is_idle()) else {
            return Ok(());
        };
        let mut waiting = Vec::new();
        for attempt in part.drain() {
            let seq = attempt.record.seq;
            let message = &attempt.record.message;
            let replay_of = || self.buffer.replay_of(seq);
            let Some(blocker) = letters
                .key_queues()
                .find_blocker(&self.id, seq, message, replay_of)
            else {
                part.push(attempt);
                continue;
            };
            let reason = format!(
                "waiting for dead letter {}, which has the same key",
                blocker.seq
            );
            let mut entry = self.dead_letter_entry(attempt, ErrorKind::Rejected, &reason);
            entry.kind = Text::from_static(WAITS);
            entry.time_ms = entry.time_ms.max(blocker.since_ms);
            waiting.push(entry);
        }
        self.dead_letter(waiting).await
    }
}
