//! Dead-letters the messages that a sink does not receive. Each dead letter is durable before the
//! cursor passes it (I3).

use std::{ops::Range, sync::Arc};

use hermod_sdk::{ErrorKind, Message, Text};
use hermod_wal::Batch;

use super::{
    DeliverySetup, SinkDelivery, order::load_waiting, pending_batch::PendingRecord,
    waiting::WaitingRecords,
};
use crate::{
    buffer::{LostRange, progress::ProgressMark},
    dead_letter::{
        self, DeadLetterOrigin, DeadLetterQueue, crash_guard::CrashWatch, store_dead_letters_with,
    },
    primitives::{clock, stop::StopReason},
    storage::resend_mark::ResendMark,
};

/// Where a sink's dead letters go, and which messages must go there without being written.
#[derive(Clone)]
pub(super) struct SinkDeadLetters {
    /// `None` if the engine has no log.
    pub(super) queue: Option<DeadLetterQueue>,
    /// `None` with a ring buffer.
    pub(super) waiting: Option<Arc<WaitingRecords>>,
    /// Set if the previous process crashed.
    pub(super) crash_watch: Option<CrashWatch>,
}

impl SinkDeadLetters {
    pub(super) fn new(setup: &DeliverySetup) -> Self {
        Self {
            queue: setup.dead_letters.clone(),
            waiting: load_waiting(&setup.buffer, &setup.scope, &setup.plan.id),
            crash_watch: setup.crash_watch.clone(),
        }
    }
}

impl SinkDelivery {
    /// Advances the cursor past messages lost to log corruption, once a durable dead letter records
    /// them.
    pub(super) async fn skip_lost(&self, range: &LostRange) -> Result<(), StopReason> {
        self.record_lost(range).await?;
        // I3, I6: record the loss durably before advancing.
        self.advance(ProgressMark {
            next: range.to,
            position: None,
        });
        Ok(())
    }

    /// Writes a dead letter for messages lost to log corruption.
    pub(super) async fn record_lost(&self, range: &LostRange) -> Result<(), StopReason> {
        self.progress.exclude(range.from..range.to);
        self.report_lost(range).await
    }

    /// Like [`Self::record_lost`], for a range of any stream.
    pub(super) async fn report_lost(&self, range: &LostRange) -> Result<(), StopReason> {
        let entry = self.lost_range_entry(range);
        tracing::error!(
            name: "messages were lost to write-ahead log damage",
            code = "HMD-0012", workflow = %self.workflow, sink = %self.id, stream = %range.stream,
            from = range.from, until = range.to, segment = range.segment, offset = range.offset,
            "messages were lost to write-ahead log damage; recording a dead letter and continuing after them"
        );
        self.tables.record_lost().await?;
        self.dead_letter(vec![entry]).await?;
        self.reporter
            .metrics
            .lost
            .with_label_values(&[&*self.workflow, &*self.id])
            .inc_by(range.to.saturating_sub(range.from));
        Ok(())
    }

    pub(super) fn dead_letter_entry(
        &self,
        mut pending: PendingRecord,
        kind: ErrorKind,
        reason: &str,
    ) -> dead_letter::DeadLetterEntry {
        ResendMark::take(&mut pending.record.message);
        let seq = pending.record.seq;
        self.progress.exclude(seq..seq + 1);
        dead_letter::DeadLetterEntry {
            replay_of: self.buffer.replay_of(seq),
            message: pending.record.message,
            origin: DeadLetterOrigin::Sink(self.id.clone()),
            sinks: vec![self.id.clone()],
            kind: Text::from_static(kind.name()),
            reason: reason.to_owned(),
            attempts: pending.rejections.max(1),
            time_ms: clock::now_ms(),
            buffer_seq: Some(seq),
        }
    }

    /// Builds the placeholder dead letter for unreadable messages.
    fn lost_range_entry(&self, range: &LostRange) -> dead_letter::DeadLetterEntry {
        let LostRange {
            stream,
            from,
            to,
            segment,
            offset,
        } = range;
        let last = to.saturating_sub(1);
        dead_letter::DeadLetterEntry {
            message: Message::new(format!("{stream}/{from}-{last}"), Vec::new()),
            origin: DeadLetterOrigin::Log(format!("segment {segment}, offset {offset}").into()),
            sinks: vec![self.id.clone()],
            kind: Text::from_static("damaged"),
            reason: format!(
                "messages {from} to {last} of `{stream}` were lost to write-ahead log damage \
                 (segment {segment}, offset {offset})"
            ),
            attempts: 1,
            time_ms: clock::now_ms(),
            replay_of: None,
            buffer_seq: None,
        }
    }

    pub(super) async fn dead_letter(
        &self,
        entries: Vec<dead_letter::DeadLetterEntry>,
    ) -> Result<(), StopReason> {
        self.dead_letter_with(entries, |_, _| {}).await
    }

    /// Like [`Self::dead_letter`], but adds operations to the write of each range of the entries.
    pub(super) async fn dead_letter_with(
        &self,
        entries: Vec<dead_letter::DeadLetterEntry>,
        add_operations: impl Fn(Range<usize>, &mut Batch),
    ) -> Result<(), StopReason> {
        let Some(first) = entries.first() else {
            return Ok(());
        };
        let Some(dead_letters) = &self.dead_letters.queue else {
            return Err(StopReason::failed(format!(
                "sink `{}` rejected a message, and there is no log to store dead letters in: {}",
                self.id, first.reason
            )));
        };
        for entry in &entries {
            tracing::warn!(
                name: "message sent to the dead-letter queue",
                workflow = %self.workflow, sink = %self.id, message_id = %entry.message.id,
                kind = %entry.kind, reason = %entry.reason, "message sent to the dead-letter queue"
            );
        }
        self.tables.track_dead_letters(&entries);
        // I3: the cursor passes these only after they are durable.
        store_dead_letters_with(
            dead_letters,
            &entries,
            &self.reporter.status,
            &self.reporter.metrics,
            &self.workflow,
            Some(self.progress.outcomes()),
            add_operations,
        )
        .await?;
        self.reporter
            .status
            .count_errors(self.index, entries.len() as u64, &first.reason);
        let labels = [&*self.workflow, &*self.id];
        self.reporter
            .metrics
            .dead_letters
            .with_label_values(&labels)
            .inc_by(entries.len() as u64);
        self.tables.index_failed_rows(&entries).await
    }
}
