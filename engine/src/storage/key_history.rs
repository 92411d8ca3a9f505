//! Where in a buffer the source's settings for its messages' keys have changed (I4). Unlike steps,
//! they cannot be applied to a message again.
//!
//! The register has two u64 for each change: its first sequence number, and the fingerprint of the
//! settings. Before the first change, the fingerprint is 0, which stands for no settings.

use std::ops::Range;

use hermod_wal::{Batch, Log};

use super::keys;

#[derive(Clone, Debug, Default)]
pub(crate) struct KeyHistory(Vec<[u64; 2]>);

impl KeyHistory {
    pub(crate) fn read(log: &Log, scope: &str) -> Self {
        let bytes = log.register(&keys::key_history(scope)).unwrap_or_default();
        let (words, _) = bytes.as_chunks::<8>();
        let (changes, _) = words.as_chunks::<2>();
        Self(
            changes
                .iter()
                .map(|change| change.map(u64::from_le_bytes))
                .collect(),
        )
    }

    /// Returns the fingerprint of the settings with which a message was ingested.
    pub(crate) fn settings_at(&self, seq: u64) -> u64 {
        self.0
            .iter()
            .rfind(|[from, _]| *from <= seq)
            .map_or(0, |[_, settings]| *settings)
    }

    /// Applies new settings after a backlog, and forgets those that ended before it.
    pub(crate) fn continue_with(&mut self, settings: u64, backlog: &Range<u64>) {
        let begun = self.0.partition_point(|[from, _]| *from <= backlog.start);
        self.0.drain(..begun.saturating_sub(1));
        self.0.retain(|[from, _]| *from < backlog.end);

        if self.settings_at(backlog.end) != settings {
            self.0.push([backlog.end, settings]);
        }
    }

    pub(crate) fn record(&self, scope: &str, batch: &mut Batch) {
        let name = keys::key_history(scope);
        let bytes: Vec<u8> = self
            .0
            .iter()
            .flatten()
            .flat_map(|word| word.to_le_bytes())
            .collect();
        if bytes.is_empty() {
            batch.unset(&name);
        } else {
            batch.set(&name, &bytes);
        }
    }
}
