//! Offers blocks to a sink.
//!
//! There is one attempt, which writes all rows or none. Retries, rejections, skipping and dead
//! letters exist only for rows, so a block that needs any of them is expanded.

use hermod_sdk::{BlockWriteResult, ErrorPolicy, Sink, SinkRecord};
use tokio::time::Instant;

use super::{
    SinkDelivery,
    batcher::SinkBatcher,
    block_preloads::BlockPreloads,
    block_stream::{BlockWindow, BufferedBlockStream},
    committed::CommittedFilter,
};
use crate::primitives::stop::StopReason;

#[derive(Default)]
pub(super) struct BlockWriter {
    window: BlockWindow,
    preloads: BlockPreloads,
}

impl BlockWriter {
    /// Writes blocks from `first` on and advances the cursor, or has the batcher expand `first`.
    pub(super) async fn offer(
        &mut self,
        delivery: &SinkDelivery,
        sink: &mut dyn Sink,
        first: SinkRecord,
        batcher: &mut SinkBatcher,
        committed: &CommittedFilter,
    ) -> Result<(), StopReason> {
        let Self { window, preloads } = self;
        let oldest_ms = Some(first.message.ingest_time_ms);
        delivery.reporter.set_oldest_in_flight(oldest_ms);

        let is_probe = delivery.flow.admit(first.seq).await.is_some();
        if is_probe || committed.is_active() || needs_rows(delivery, first.seq) {
            preloads.cancel().await;
            window.reset();
            return batcher.expand_block();
        }

        let preloaded = preloads.load(delivery, sink, &first, window).await;
        delivery.await_lease().await;
        let started = Instant::now();
        let mut stream = BufferedBlockStream::new(delivery, batcher, window, preloads.next_seq());
        if let Some(run) = &preloaded {
            stream.cover(run);
        }
        let batch = stream.add(first);
        let written = match delivery.crashes.begin_blocks(&batch.records).await {
            Some(attempt) => {
                attempt
                    .execute_async(sink.write_blocks(&batch, &mut stream))
                    .await
            }
            None => sink.write_blocks(&batch, &mut stream).await,
        };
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
            tracing::debug!(workflow = %delivery.workflow, sink = %delivery.id, rows, "loaded blocks");
            delivery.reporter.record_confirmed(rows, oldest_ms);
            delivery.reporter.set_oldest_in_flight(None);
            window.record(blocks, elapsed);

            // I3: the sink has confirmed every row.
            delivery.record_commits().await?;
            delivery.progress.advance(delivery.index, boundary.clone());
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
            // The write of the rows deals with that.
            Err(_) if delivery.has_target_loss() => Ok(()),
            Err(error) if error.kind().policy() != ErrorPolicy::DeadLetter => {
                delivery
                    .back_off(&error, "write", started, &mut delivery.backoff())
                    .await
            }
            _ => Ok(()),
        }
    }
}

/// Returns whether some rows from `first` on may have to be skipped, held back or isolated.
pub(super) fn needs_rows(delivery: &SinkDelivery, first: u64) -> bool {
    first < delivery.flow.skip_until()
        || delivery.reporter.is_unreachable()
        || delivery.dead_letters.may_hold_back()
        || delivery.crashes.has_suspects(first)
}
