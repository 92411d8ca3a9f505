//! Isolates and quarantines a record that crashes the process while a sink writes it (I13).

use hermod_sdk::{Batch, ConnectorError, ErrorKind, Sink, SinkRecord, SinkWriteResult, Text};

use super::{SinkDelivery, pending_batch::PendingBatch};
use crate::{
    dead_letter::{
        QUARANTINED,
        crash_guard::{CrashEvidence, CrashWatch},
    },
    primitives::stop::StopReason,
};

impl SinkDelivery {
    pub(super) fn crash_watch_for(&self, records: &[SinkRecord]) -> Option<&CrashWatch> {
        let first = records.first()?;
        let watch = self.dead_letters.crash_watch.as_ref();
        watch.filter(|watch| watch.covers(first.seq))
    }

    pub(super) fn crash_key(&self, watch: &CrashWatch, record: &SinkRecord) -> u64 {
        watch.key(Some(&self.id), record.seq, &record.message)
    }

    /// Identifies a batch by its first record. Evidence against a multi-record batch never counts
    /// against that record.
    fn batch_key(&self, watch: &CrashWatch, records: &[SinkRecord]) -> u64 {
        let key = self.crash_key(watch, &records[0]);
        let is_single = records[0].seq == records[records.len() - 1].seq;
        if is_single { key } else { !key }
    }

    /// Returns the batches to write, in reverse order. A batch that keeps crashing the process is
    /// split into single records.
    pub(super) fn isolate(&self, batch: PendingBatch) -> Vec<PendingBatch> {
        let watch = self.crash_watch_for(batch.records());
        let Some(watch) = watch.filter(|watch| watch.has_suspects()) else {
            return vec![batch];
        };
        // A source transaction is split only on conclusive evidence.
        let is_sufficient = if batch.has_transactions() {
            CrashEvidence::is_conclusive
        } else {
            CrashEvidence::needs_isolation
        };
        let batch_evidence = watch.evidence(self.batch_key(watch, batch.records()));
        let evidence = |record| watch.evidence(self.crash_key(watch, record));
        let mut record_evidence = batch.records().iter().filter_map(evidence);
        if batch_evidence.is_some_and(is_sufficient)
            || record_evidence.any(CrashEvidence::needs_isolation)
        {
            return batch.into_isolated();
        }
        vec![batch]
    }

    /// Dead-letters a single-record batch that is known to crash the process.
    pub(super) async fn quarantine(&self, batch: &mut PendingBatch) -> Result<(), StopReason> {
        let Some(watch) = self
            .crash_watch_for(batch.records())
            .filter(|_| !batch.is_divisible())
        else {
            return Ok(());
        };
        let evidence = watch.evidence(self.crash_key(watch, &batch.records()[0]));
        let Some(evidence) = evidence.filter(|evidence| evidence.is_conclusive()) else {
            return Ok(());
        };
        let reason = evidence.reason();
        let entries = batch.drain().map(|pending| {
            let mut entry = self.dead_letter_entry(pending, ErrorKind::Internal, &reason);
            entry.kind = Text::from_static(QUARANTINED);
            entry.attempts = evidence.crashes().into();
            entry
        });
        self.dead_letter(entries.collect()).await
    }

    /// Writes a batch. After a crash, a further crash during the write counts against the batch.
    pub(super) async fn write_guarded(
        &self,
        sink: &mut dyn Sink,
        batch: &Batch,
        is_isolated: bool,
    ) -> Result<SinkWriteResult, ConnectorError> {
        let Some(watch) = self.crash_watch_for(&batch.records) else {
            self.await_lease().await;
            return sink.write(batch).await;
        };
        let key = self.batch_key(watch, &batch.records);
        let prior = if is_isolated {
            CrashEvidence::from_batch(key)
        } else {
            CrashEvidence::none(key)
        };
        let attempt = watch.attempt(prior).await;
        self.await_lease().await;
        attempt.execute_async(sink.write(batch)).await
    }
}
