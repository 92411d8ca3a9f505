//! Where in a buffer the sources' settings for their messages' keys have changed (I4).
//!
//! One register has two u64 for each change: its first sequence number, and the fingerprint of the
//! settings. Before the first change, the fingerprint is 0, which stands for no settings.
//! One more byte ends it. Without that, release 0.5.0 wrote it, whose fingerprints could also cover steps.
//!
//! A second register has the settings themselves, as JSON, by their fingerprints.

mod headers;

use std::{collections::BTreeMap, ops::Range};

use hermod_wal::{Batch, Log};

use self::headers::HeaderHistory;
use crate::{
    plan::{AcceptedWith, KeySettings, SourceKey, StoredHeaders},
    storage::keys,
};

/// A register holds 64 KiB. Settings that do not fit are known only by their fingerprints.
const SETTINGS_BYTES_MAX: usize = 60 << 10;

type SettingsByFingerprint = BTreeMap<u64, BTreeMap<String, SourceKey>>;

#[derive(Clone, Debug, Default)]
pub(crate) struct KeyHistory {
    /// Those before the first change.
    initial: KeySettings,
    changes: Vec<(u64, KeySettings)>,
    may_cover_steps: bool,
    headers: HeaderHistory,
}

impl KeyHistory {
    pub(crate) fn read(log: &Log, scope: &str) -> Self {
        let known: SettingsByFingerprint = log
            .register(&keys::source_keys(scope))
            .and_then(|json| serde_json::from_slice(&json).ok())
            .unwrap_or_default();

        let bytes = log.register(&keys::key_history(scope)).unwrap_or_default();
        let (words, end) = bytes.as_chunks::<8>();
        let changes = words.as_chunks::<2>().0.iter().map(|change| {
            let [from, fingerprint] = change.map(u64::from_le_bytes);
            let settings = KeySettings {
                fingerprint,
                sources: known.get(&fingerprint).cloned().unwrap_or_default(),
            };
            (from, settings)
        });
        Self {
            initial: KeySettings::default(),
            changes: changes.collect(),
            may_cover_steps: end.is_empty(),
            headers: HeaderHistory::read(log, scope),
        }
    }

    /// Returns the settings with which a message was ingested.
    pub(crate) fn settings_at(&self, seq: u64) -> &KeySettings {
        self.changes
            .iter()
            .rfind(|(from, _)| *from <= seq)
            .map_or(&self.initial, |(_, settings)| settings)
    }

    /// Returns the settings with which a message was appended, and the headers that were stored when it
    /// first arrived. The two sequence numbers differ for a resent message.
    pub(crate) fn accepted_with(&self, seq: u64, first_arrival: u64) -> AcceptedWith<'_> {
        AcceptedWith {
            keys: self.settings_at(seq),
            headers: self.headers.headers_at(first_arrival),
        }
    }

    /// Returns whether other settings can be applied to all messages of a range.
    /// Those below `resent_until` may first have arrived at any earlier time.
    pub(crate) fn can_rekey(
        &self,
        settings: &KeySettings,
        seqs: Range<u64>,
        resent_until: u64,
    ) -> bool {
        let changes = self.changes().chain(self.headers.changes());
        let mut starts = changes
            .filter(|from| seqs.contains(from))
            .chain([seqs.start]);
        starts.all(|seq| {
            let earlier = self.headers.changes().chain([0]);
            let mut arrivals =
                (earlier.filter(|from| *from < seq && seq < resent_until)).chain([seq]);
            arrivals.all(|arrival| settings.can_rekey(self.accepted_with(seq, arrival)))
        })
    }

    /// Makes no header count as stored.
    pub(crate) fn forget_headers(&mut self) {
        self.headers = HeaderHistory::default();
    }

    /// Returns the first sequence number of each change, in ascending order.
    pub(crate) fn changes(&self) -> impl Iterator<Item = u64> {
        self.changes.iter().map(|(from, _)| *from)
    }

    /// Translates the latest fingerprint that 0.5.0 stored, if that release would have stored the same for
    /// the current settings. An upgrade by itself changes no key, and must not hold all of them.
    pub(crate) fn adopt_released(&mut self, released: u64, settings: &KeySettings) {
        if let Some((_, latest)) = self.changes.last_mut()
            && self.may_cover_steps
            && latest.fingerprint == released
        {
            latest.clone_from(settings);
        }
    }

    /// Applies new settings after a backlog, and forgets those that ended before it.
    pub(crate) fn continue_with(
        &mut self,
        settings: &KeySettings,
        headers: &StoredHeaders,
        backlog: &Range<u64>,
    ) {
        self.headers.change_at(backlog.end, headers);

        let begun = self
            .changes
            .partition_point(|(from, _)| *from <= backlog.start);
        self.changes.drain(..begun.saturating_sub(1));
        self.change_at(backlog.end, settings);
    }

    /// Applies settings from a sequence number on.
    pub(crate) fn change_at(&mut self, seq: u64, settings: &KeySettings) {
        self.changes.retain(|(from, _)| *from < seq);
        if self.settings_at(seq).fingerprint != settings.fingerprint {
            self.changes.push((seq, settings.clone()));
        }
    }

    pub(crate) fn record(&self, scope: &str, batch: &mut Batch) {
        self.headers.record(scope, batch);
        if self.changes.is_empty() {
            batch.unset(&keys::key_history(scope));
            batch.unset(&keys::source_keys(scope));
            return;
        }

        let bytes: Vec<u8> = self
            .changes
            .iter()
            .flat_map(|(from, settings)| [*from, settings.fingerprint])
            .flat_map(u64::to_le_bytes)
            .chain([0])
            .collect();
        batch.set(&keys::key_history(scope), &bytes);

        let known: SettingsByFingerprint = self
            .changes
            .iter()
            .map(|(_, settings)| (settings.fingerprint, settings.sources.clone()))
            .collect();
        let json = serde_json::to_vec(&known).expect("the settings are text and numbers");
        if json.len() <= SETTINGS_BYTES_MAX {
            batch.set(&keys::source_keys(scope), &json);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(fingerprint: u64) -> KeySettings {
        KeySettings {
            fingerprint,
            ..KeySettings::default()
        }
    }

    #[test]
    fn i4_only_the_released_fingerprint_of_the_same_settings_is_no_change() {
        for (may_cover_steps, released, before) in [(true, 99, 7), (true, 98, 99), (false, 99, 99)]
        {
            let mut history = KeyHistory {
                changes: vec![(0, settings(99))],
                may_cover_steps,
                ..KeyHistory::default()
            };
            history.adopt_released(released, &settings(7));
            history.continue_with(&settings(7), &StoredHeaders::default(), &(3..10));

            let found = [3, 10].map(|seq| history.settings_at(seq).fingerprint);
            assert_eq!(found, [before, 7]);
        }
    }
}
