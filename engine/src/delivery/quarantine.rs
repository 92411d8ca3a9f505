//! Isolates and quarantines a record that crashes the process while a sink writes it (I13).

use hermod_sdk::{ErrorKind, SinkRecord, Text};

use super::{dead_letters::SinkDeadLetters, pending_batch::PendingBatch};
use crate::{
    dead_letter::{
        QUARANTINED,
        crash_guard::{CrashEvidence, CrashWatch, GuardedAttempt},
    },
    primitives::stop::StopReason,
};

pub(super) struct CrashIsolation {
    sink: Text,
    /// Set if the previous process crashed.
    watch: Option<CrashWatch>,
}

impl CrashIsolation {
    pub(super) fn new(sink: Text, watch: Option<CrashWatch>) -> Self {
        Self { sink, watch }
    }

    /// Returns whether a record from `first` on may have to be isolated.
    pub(super) fn has_suspects(&self, first: u64) -> bool {
        self.watch
            .as_ref()
            .is_some_and(|watch| watch.covers(first) && watch.has_suspects())
    }

    fn crash_watch_for(&self, records: &[SinkRecord]) -> Option<&CrashWatch> {
        let first = records.first()?;
        self.watch.as_ref().filter(|watch| watch.covers(first.seq))
    }

    fn crash_key(&self, watch: &CrashWatch, record: &SinkRecord) -> u64 {
        watch.key(Some(&self.sink), record.seq, &record.message)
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
    pub(super) async fn quarantine(
        &self,
        batch: &mut PendingBatch,
        dead_letters: &SinkDeadLetters,
    ) -> Result<(), StopReason> {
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
            let mut entry = dead_letters.entry(pending, ErrorKind::Internal, &reason);
            entry.kind = Text::from_static(QUARANTINED);
            entry.attempts = evidence.crashes().into();
            entry
        });
        dead_letters.store(entries.collect()).await
    }

    /// After a crash, returns the attempt in which a further crash counts against the batch.
    pub(super) async fn begin_write(
        &self,
        records: &[SinkRecord],
        is_isolated: bool,
    ) -> Option<GuardedAttempt> {
        let watch = self.crash_watch_for(records)?;
        let key = self.batch_key(watch, records);
        let prior = if is_isolated {
            CrashEvidence::from_batch(key)
        } else {
            CrashEvidence::none(key)
        };
        Some(watch.attempt(prior).await)
    }

    /// The same for blocks. A crash leaves a suspect, so that the next run writes rows.
    pub(super) async fn begin_blocks(&self, records: &[SinkRecord]) -> Option<GuardedAttempt> {
        let watch = self.crash_watch_for(records)?;
        // The key of a batch, because the evidence must not count against the first row.
        let key = !self.crash_key(watch, &records[0]);
        Some(watch.attempt(CrashEvidence::none(key)).await)
    }
}
