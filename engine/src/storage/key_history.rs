//! Where in a buffer the source's settings for its messages' keys have changed (I4). Unlike steps,
//! they cannot be applied to a message again.
//!
//! The register has two u64 for each change: its first sequence number, and the fingerprint of the
//! settings. Before the first change, the fingerprint is 0, which stands for no settings.
//! One more byte ends it. Without that, release 0.5.0 wrote it, whose fingerprints could also cover steps.

use std::ops::Range;

use hermod_wal::{Batch, Log};

use super::keys;

#[derive(Clone, Debug, Default)]
pub(crate) struct KeyHistory {
    changes: Vec<[u64; 2]>,
    may_cover_steps: bool,
}

impl KeyHistory {
    pub(crate) fn read(log: &Log, scope: &str) -> Self {
        let bytes = log.register(&keys::key_history(scope)).unwrap_or_default();
        let (words, end) = bytes.as_chunks::<8>();
        let (changes, _) = words.as_chunks::<2>();
        Self {
            changes: changes
                .iter()
                .map(|change| change.map(u64::from_le_bytes))
                .collect(),
            may_cover_steps: end.is_empty(),
        }
    }

    /// Returns the fingerprint of the settings with which a message was ingested.
    pub(crate) fn settings_at(&self, seq: u64) -> u64 {
        self.changes
            .iter()
            .rfind(|[from, _]| *from <= seq)
            .map_or(0, |[_, settings]| *settings)
    }

    /// Translates the latest fingerprint that 0.5.0 stored, if that release would have stored the same for
    /// the current settings. An upgrade by itself changes no key, and must not hold all of them.
    pub(crate) fn adopt_released(&mut self, released: u64, settings: u64) {
        if let Some([_, latest]) = self.changes.last_mut()
            && self.may_cover_steps
            && *latest == released
        {
            *latest = settings;
        }
    }

    /// Applies new settings after a backlog, and forgets those that ended before it.
    pub(crate) fn continue_with(&mut self, settings: u64, backlog: &Range<u64>) {
        let begun = self
            .changes
            .partition_point(|[from, _]| *from <= backlog.start);
        self.changes.drain(..begun.saturating_sub(1));
        self.changes.retain(|[from, _]| *from < backlog.end);

        if self.settings_at(backlog.end) != settings {
            self.changes.push([backlog.end, settings]);
        }
    }

    pub(crate) fn record(&self, scope: &str, batch: &mut Batch) {
        let name = keys::key_history(scope);
        let bytes: Vec<u8> = self
            .changes
            .iter()
            .flatten()
            .flat_map(|word| word.to_le_bytes())
            .chain([0])
            .collect();
        if self.changes.is_empty() {
            batch.unset(&name);
        } else {
            batch.set(&name, &bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i4_only_the_released_fingerprint_of_the_same_settings_is_no_change() {
        for (may_cover_steps, released, before) in [(true, 99, 7), (true, 98, 99), (false, 99, 99)]
        {
            let mut history = KeyHistory {
                changes: vec![[0, 99]],
                may_cover_steps,
            };
            history.adopt_released(released, 7);
            history.continue_with(7, &(3..10));
            assert_eq!([3, 10].map(|seq| history.settings_at(seq)), [before, 7]);
        }
    }
}
