//! Isolates and quarantines a record that crashes the process while a sink writes it (I13).

use hermod_sdk::{Batch, ConnectorError, ErrorKind, Record, Sink, Text, Written};

use super::{Delivery, part::Part};
use crate::{
    crash_guard::{CrashWatch, Evidence},
    dead_letter::QUARANTINED,
    stop::Stop,
};

impl Delivery {
    fn watch_of(&self, records: &[Record]) -> Option<&CrashWatch> {
        let first = records.first()?;
        let watch = self.crash_watch.as_ref();
        watch.filter(|watch| watch.covers(first.seq))
    }

    fn crash_key(&self, watch: &CrashWatch, record: &Record) -> u64 {
        watch.key(Some(&self.id), record.seq, &record.message)
    }

    /// Identifies a batch by its first record. Evidence against a batch of several never counts against that record.
    fn batch_key(&self, watch: &CrashWatch, records: &[Record]) -> u64 {
        let key = self.crash_key(watch, &records[0]);
        let is_single = records[0].seq == records[records.len() - 1].seq;
        if is_single { key } else { !key }
    }

    /// Returns the parts to write, the last one first: single records if the batch keeps crashing the process.
    pub(super) fn isolate(&self, part: Part) -> Vec<Part> {
        let watch = self.watch_of(part.records());
        let Some(watch) = watch.filter(|watch| watch.has_suspects()) else {
            return vec![part];
        };
        // A source transaction is split only on evidence that would convict a record.
        let suffices = if part.has_transactions() {
            Evidence::is_conclusive
        } else {
            Evidence::calls_for_isolation
        };
        let of_batch = watch.evidence(self.batch_key(watch, part.records()));
        let evidence = |record| watch.evidence(self.crash_key(watch, record));
        let mut of_records = part.records().iter().filter_map(evidence);
        if of_batch.is_some_and(suffices) || of_records.any(Evidence::calls_for_isolation) {
            return part.into_isolated();
        }
        vec![part]
    }

    /// Makes dead letters of a part whose record has been found to crash the process.
    pub(super) async fn quarantine(&self, part: &mut Part) -> Result<(), Stop> {
        let Some(watch) = self.watch_of(part.records()).filter(|_| !part.divisible()) else {
            return Ok(());
        };
        let evidence = watch.evidence(self.crash_key(watch, &part.records()[0]));
        let Some(evidence) = evidence.filter(|evidence| evidence.is_conclusive()) else {
            return Ok(());
        };
        let reason = evidence.reason();
        let letters = part.drain().map(|attempt| {
            let mut entry = self.entry(attempt, ErrorKind::Internal, &reason);
            entry.kind = Text::from_static(QUARANTINED);
            entry.attempts = evidence.deaths().into();
            entry
        });
        self.dead_letter(letters.collect()).await
    }

    /// Writes a batch. After a crash, another one during the write counts against it.
    pub(super) async fn write_guarded(
        &self,
        sink: &mut dyn Sink,
        batch: &Batch,
        is_isolated: bool,
    ) -> Result<Written, ConnectorError> {
        let Some(watch) = self.watch_of(&batch.records) else {
            return sink.write(batch).await;
        };
        let key = self.batch_key(watch, &batch.records);
        let prior = if is_isolated {
            Evidence::from_batch(key)
        } else {
            Evidence::none(key)
        };
        let attempt = watch.attempt(prior).await;
        attempt.execute_async(sink.write(batch)).await
    }
}
