//! What a sink does not get: dead letters, each on disk before the cursor passes it (I3).

use hermod_sdk::{ErrorKind, Message, Text};

use super::{Delivery, part::Attempt};
use crate::{
    buffer::Hole,
    clock,
    dead_letter::{self, Origin, store_dead_letters},
    progress::Mark,
    stop::Stop,
};

impl Delivery {
    /// Lets the cursor pass messages that damage took, once a dead letter on disk names them.
    pub(super) async fn pass_lost(&self, hole: &Hole) -> Result<(), Stop> {
        self.name_lost(hole).await?;
        // I3, I6: named on disk, and only then passed.
        self.advance(Mark {
            next: hole.to,
            position: None,
        });
        Ok(())
    }

    /// Names messages that damage took in a dead letter.
    pub(super) async fn name_lost(&self, hole: &Hole) -> Result<(), Stop> {
        let entry = self.lost(hole);
        self.progress.exclude(hole.from..hole.to);
        tracing::error!(
            code = "HMD-0012", workflow = %self.workflow, sink = %self.id, stream = %hole.stream,
            from = hole.from, until = hole.to, segment = hole.segment, offset = hole.offset,
            "messages are lost to damage of the data log; a dead letter names them, and delivery goes on behind them"
        );
        self.dead_letter(vec![entry]).await?;
        self.metrics
            .lost
            .with_label_values(&[&*self.workflow, &*self.id])
            .inc_by(hole.to.saturating_sub(hole.from));
        Ok(())
    }

    pub(super) fn entry(
        &self,
        attempt: Attempt,
        kind: ErrorKind,
        reason: &str,
    ) -> dead_letter::Entry {
        let seq = attempt.record.seq;
        self.progress.exclude(seq..seq + 1);
        dead_letter::Entry {
            replay_of: self.buffer.replay_of(seq),
            message: attempt.record.message,
            origin: Origin::Sink(self.id.clone()),
            sinks: vec![self.id.clone()],
            kind: Text::from_static(kind.name()),
            reason: reason.to_owned(),
            attempts: attempt.refusals.max(1),
            time_ms: clock::now_ms(),
        }
    }

    /// The dead letter that stands for messages that cannot be read.
    fn lost(&self, hole: &Hole) -> dead_letter::Entry {
        let Hole {
            stream,
            from,
            to,
            segment,
            offset,
        } = hole;
        let last = to.saturating_sub(1);
        dead_letter::Entry {
            message: Message::new(format!("{stream}/{from}-{last}"), Vec::new()),
            origin: Origin::Log(format!("segment {segment}, offset {offset}").into()),
            sinks: vec![self.id.clone()],
            kind: Text::from_static("damaged"),
            reason: format!(
                "messages {from} to {last} of `{stream}` are lost to damage of the data log (segment {segment}, offset {offset})"
            ),
            attempts: 1,
            time_ms: clock::now_ms(),
            replay_of: None,
        }
    }

    pub(super) async fn dead_letter(&self, entries: Vec<dead_letter::Entry>) -> Result<(), Stop> {
        let Some(first) = entries.first() else {
            return Ok(());
        };
        let Some(dead_letters) = &self.dead_letters else {
            return Err(Stop::failed(format!(
                "sink `{}` refuses a message and there is no log for dead letters: {}",
                self.id, first.reason
            )));
        };
        for entry in &entries {
            tracing::warn!(
                workflow = %self.workflow, sink = %self.id, message_id = %entry.message.id,
                kind = %entry.kind, reason = %entry.reason, "message became a dead letter"
            );
        }
        // I3: the cursor passes these only after they are on disk.
        store_dead_letters(
            dead_letters,
            &entries,
            &self.board,
            &self.metrics,
            &self.workflow,
        )
        .await?;
        self.board
            .count_errors(self.index, entries.len() as u64, &first.reason);
        let labels = [&*self.workflow, &*self.id];
        self.metrics
            .dead_letters
            .with_label_values(&labels)
            .inc_by(entries.len() as u64);
        Ok(())
    }
}
