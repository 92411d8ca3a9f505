//! Offers blocks to a sink.
//!
//! There is one attempt, which writes all rows or none. Retries, rejections, skipping and dead
//! letters exist only for rows, so a block that needs any of them is expanded.

use hermod_sdk::{
    Batch, BlockStream, BlockWriteResult, ConnectorError, ErrorPolicy, Sink, SinkRecord,
};
use tokio::time::Instant;

use super::{
    SinkDelivery,
    batcher::SinkBatcher,
    block_preloads::BlockPreloads,
    block_stream::{BlockWindow, BufferedBlockStream},
    committed::CommittedFilter,
};
use crate::{
    buffer::progress::ProgressMark, dead_letter::crash_guard::CrashEvidence,
    primitives::stop::StopReason,
};

impl SinkDelivery {
    /// Writes blocks from `first` on and advances the cursor, or has the batcher expand `first`.
    pub(super) async fn offer_blocks(
        &self,
        sink: &mut dyn Sink,
        first: SinkRecord,
        batcher: &mut SinkBatcher,
        committed: &CommittedFilter,
        window: &mut BlockWindow,
        preloads: &mut BlockPreloads,
    ) -> Result<(), StopReason> {
        let oldest_ms = Some(first.message.ingest_time_ms);
        self.reporter
            .status
            .set_oldest_in_flight(self.index, oldest_ms);

        let is_probe = self.flow.admit().await.is_some();
        if is_probe || committed.is_active() || self.needs_rows(first.seq) {
            preloads.cancel().await;
            window.reset();
            return batcher.expand_block();
        }

        let preloaded = preloads.load(self, sink, &first, window).await;
        self.await_lease().await;
        let started = Instant::now();
        let mut stream = BufferedBlockStream::new(self, batcher, window, preloads.next_seq());
        if let Some(run) = &preloaded {
            stream.cover(run);
        }
        let batch = stream.add(first);
        let written = self.write_blocks_guarded(sink, &batch, &mut stream).await;
        let elapsed = preloaded.map_or(started.elapsed(), |run| run.elapsed);
        let BufferedBlockStream {
            blocks,
            boundary,
            is_interrupted,
            failure,
            ..
        } = stream;

        if matches!(written, Ok(BlockWriteResult::Written)) {
            let rows = (boundary.next - batch.token.first) as usize;
            tracing::debug!(workflow = %self.workflow, sink = %self.id, rows, "loaded blocks");
            self.reporter.record_confirmed(rows, oldest_ms);
            self.reporter.status.set_oldest_in_flight(self.index, None);
            window.record(blocks, elapsed);

            // I3: the sink has confirmed every row.
            self.advance(ProgressMark {
                next: boundary.next,
                position: boundary.position.clone(),
            });
            if is_interrupted {
                batcher.reread_from(boundary.next);
            }
            batcher.confirm_blocks(boundary);
        } else {
            // I3: the blocks after the first have left the queue, but were not written.
            if blocks > 1 || is_interrupted {
                batcher.reread_from(batch.token.last + 1);
            }
            preloads.cancel().await;
            window.reset();
            batcher.expand_block()?;
        }

        if let Some(reason) = failure {
            return Err(reason);
        }
        match written {
            Err(error) if error.kind().policy() != ErrorPolicy::DeadLetter => {
                self.back_off(&error, "write", started, &mut self.backoff())
                    .await
            }
            _ => Ok(()),
        }
    }

    /// Returns whether some rows from `first` on may have to be skipped, held back or isolated.
    pub(super) fn needs_rows(&self, first: u64) -> bool {
        first < self.flow.skip_until()
            || self.reporter.is_unreachable()
            || self
                .dead_letters
                .waiting
                .as_ref()
                .is_some_and(|waiting| waiting.has_earlier())
            || self
                .dead_letters
                .queue
                .as_ref()
                .is_some_and(|queue| !queue.key_queues().is_idle())
            || self
                .dead_letters
                .crash_watch
                .as_ref()
                .is_some_and(|watch| watch.covers(first) && watch.has_suspects())
    }

    /// I13: a crash during the write leaves a suspect, so that the next run writes rows.
    async fn write_blocks_guarded(
        &self,
        sink: &mut dyn Sink,
        batch: &Batch,
        more: &mut dyn BlockStream,
    ) -> Result<BlockWriteResult, ConnectorError> {
        let Some(watch) = self.crash_watch_for(&batch.records) else {
            return sink.write_blocks(batch, more).await;
        };
        // The key of a batch, because the evidence must not count against the first row.
        let key = !self.crash_key(watch, &batch.records[0]);
        let attempt = watch.attempt(CrashEvidence::none(key)).await;
        attempt.execute_async(sink.write_blocks(batch, more)).await
    }
}
