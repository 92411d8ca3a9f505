//! Passes over the messages that a user chose to skip (I3: deliberate and counted).
//!
//! A skip needs no sink (I16). A writer that runs drops the messages itself. Until it has started,
//! [`SinkDelivery::skip_during`] moves the cursor in its place.

use std::time::Duration;

use hermod_sdk::{ConnectorError, ErrorKind, SinkRecord};
use hermod_wal::LogReadLimit;
use tokio_util::sync::CancellationToken;

use super::{SinkDelivery, dispatcher::SinkFeed, pending_batch::PendingBatch};
use crate::{
    buffer::{
        parking::{ParkedRead, ParkingLot},
        progress::ProgressMark,
    },
    primitives::stop::StopReason,
    storage::parked::ParkedRecord,
};

/// How long a request may still take once its messages are skipped.
const REQUEST_GRACE: Duration = Duration::from_secs(1);

const PARKED_READ_LIMIT: LogReadLimit = LogReadLimit {
    records: 4096,
    bytes: 1 << 20,
};

impl SinkDelivery {
    /// Removes the skipped messages from a batch, and returns their count.
    pub(super) async fn drop_skipped(&self, batch: &mut PendingBatch) -> Result<usize, StopReason> {
        let until = self.flow.skip_until();
        let count = batch.records().partition_point(|record| record.seq < until);
        self.record_skipped(&batch.records()[..count]).await?;
        Ok(batch.remove_below(until))
    }

    /// The same for records that have just been read.
    pub(super) async fn drop_skipped_records(
        &self,
        records: &mut Vec<SinkRecord>,
    ) -> Result<(), StopReason> {
        let until = self.flow.skip_until();
        let count = records.partition_point(|record| record.seq < until);
        if count == 0 {
            return Ok(());
        }

        let mut skipped: Vec<SinkRecord> = records.drain(..count).collect();
        self.progress.with_settled(self.index, |settled| {
            skipped.retain(|record| !settled.contains(record.seq));
        });
        self.record_skipped(&skipped).await
    }

    /// Ends a request that hangs although its messages are skipped. Other writes cannot be canceled.
    pub(super) async fn unless_skipped<T>(
        &self,
        records: &[SinkRecord],
        write: impl Future<Output = Result<T, ConnectorError>>,
    ) -> Result<T, ConnectorError> {
        let is_request = self.target.factory.terms().requests.is_some();
        let Some(last) = records.last().filter(|_| is_request) else {
            return write.await;
        };

        let canceled = async {
            self.flow.wait_until_skipped(last.seq).await;
            tokio::time::sleep(REQUEST_GRACE).await;
            let reason = "no response before the messages were skipped";
            Err(ConnectorError::new(ErrorKind::Unavailable, reason))
        };
        tokio::select! {
            biased;
            result = write => result,
            result = canceled => result,
        }
    }

    /// # Durability
    /// When this returns, the cursor may pass the records.
    async fn record_skipped(&self, records: &[SinkRecord]) -> Result<(), StopReason> {
        if records.is_empty() {
            return Ok(());
        }

        let outcomes = self.progress.outcomes();
        outcomes
            .begin_skip(&self.id, self.flow.skip_until())
            .await
            .map_err(|error| StopReason::failed(error.to_string()))?;
        let mut messages = 0;
        for SinkRecord { seq, message } in records {
            // A block has the sequence number of its last row.
            let rows = message.row_count() as u64;
            let seqs = seq + 1 - rows..seq + 1;
            self.progress.exclude(seqs.clone());
            seqs.for_each(|seq| outcomes.record_skipped(&self.id, seq));
            messages += rows;
        }
        self.tables.record_skipped(records).await?;

        self.reporter.skipped.inc_by(messages);
        tracing::info!(
            name: "skipped messages as requested",
            workflow = %self.workflow, sink = %self.id, messages,
            "skipped messages as requested"
        );
        Ok(())
    }

    /// Carries out skips for a sink that has no writer. Runs for as long as `wait` does, and then
    /// finishes the skip that it has begun.
    pub(super) async fn skip_during<T>(
        &self,
        feed: &mut SinkFeed,
        mut lot: Option<&mut ParkingLot>,
        wait: impl Future<Output = Result<T, StopReason>>,
    ) -> Result<T, StopReason> {
        let ended = CancellationToken::new();
        let wait = async {
            let _ends = ended.drop_guard_ref();
            wait.await
        };
        let skip = async {
            let flow = &self.flow;
            let mut until = 0;
            loop {
                tokio::select! {
                    biased;
                    () = flow.wait_until_skipped(until) => until = flow.skip_until(),
                    () = ended.cancelled() => return Ok(()),
                }
                if let Some(lot) = &mut lot {
                    self.skip_parked(lot, until).await?;
                }
                self.skip_buffered(feed, until).await?;
            }
        };
        tokio::try_join!(wait, Box::pin(skip)).map(|(value, ())| value)
    }

    async fn skip_parked(&self, lot: &mut ParkingLot, until: u64) -> Result<(), StopReason> {
        let keys: Vec<u64> = lot.definitions().map(|(key, _)| key).collect();
        for key in keys {
            while let Some(read) = lot.read(key, PARKED_READ_LIMIT).await? {
                match read {
                    ParkedRead::Lost(damage) => self.dead_letters.report_lost(&damage).await?,
                    ParkedRead::Records(mut records) => {
                        records.retain(|record| record.seq < until);
                        if records.is_empty() {
                            break;
                        }
                        let parts: Vec<SinkRecord> = records.iter().flat_map(parts_of).collect();
                        self.record_skipped(&parts).await?;
                        for record in &records {
                            lot.load(key, record, std::iter::empty());
                        }
                    }
                }
                lot.publish(&self.progress, self.index);
            }
        }
        Ok(())
    }

    async fn skip_buffered(&self, feed: &mut SinkFeed, until: u64) -> Result<(), StopReason> {
        while self.progress.cursors()[self.index] < until
            && let Some(mut work) = feed.next().await?
        {
            if let Some(lost) = &work.lost {
                // I3, I6: the loss is durable before the cursor passes it.
                self.dead_letters.record_lost(lost).await?;
            }
            self.drop_skipped_records(&mut work.records).await?;

            if let Some(first) = work.records.first() {
                let next = first.seq + 1 - first.message.row_count() as u64;
                feed.put_back(work);
                self.progress.advance(self.index, ProgressMark::at(next));
                break;
            }
            let mark = ProgressMark {
                next: work.next,
                position: work.position,
            };
            self.positions.record(mark.position.as_ref());
            self.progress.advance(self.index, mark);
        }
        Ok(())
    }
}

/// Returns a record for each part of a parked one. Its input stands for outputs that are not stored.
fn parts_of(parked: &ParkedRecord) -> impl Iterator<Item = SinkRecord> {
    let input = parked.input.as_ref().map(|input| &input.message);
    (0..parked.parts.len()).filter_map(move |part| {
        Some(SinkRecord {
            seq: parked.seq,
            message: parked.outputs.get(part).or(input)?.clone(),
        })
    })
}
