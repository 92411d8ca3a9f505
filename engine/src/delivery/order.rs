//! Holds back messages that follow a dead letter with the same key.

use hermod_sdk::{ErrorKind, Text};

use super::{SinkDelivery, pending_batch::PendingBatch};
use crate::{dead_letter::WAITS, primitives::stop::StopReason};

impl SinkDelivery {
    /// Dead-letters messages whose key has an earlier open dead letter, if automatic replay is
    /// enabled. Otherwise the replay would overwrite them with an older value.
    pub(super) async fn enforce_key_order(
        &self,
        batch: &mut PendingBatch,
    ) -> Result<(), StopReason> {
        let queue = self.dead_letters.as_ref();
        let Some(queue) = queue.filter(|queue| !queue.key_queues().is_idle()) else {
            return Ok(());
        };
        let mut waiting = Vec::new();
        for pending in batch.drain() {
            let seq = pending.record.seq;
            let message = &pending.record.message;
            let replay_of = || self.buffer.replay_of(seq);
            let Some(blocker) = queue
                .key_queues()
                .find_blocker(&self.id, seq, message, replay_of)
            else {
                batch.push(pending);
                continue;
            };
            let reason = format!(
                "waiting for dead letter {}, which has the same key",
                blocker.seq
            );
            let mut entry = self.dead_letter_entry(pending, ErrorKind::Rejected, &reason);
            entry.kind = Text::from_static(WAITS);
            entry.time_ms = entry.time_ms.max(blocker.since_ms);
            waiting.push(entry);
        }
        self.dead_letter(waiting).await
    }
}
