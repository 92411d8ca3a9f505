//! Which headers the sources have stored with the messages of a buffer.
//!
//! A header can become the key of waiting messages only if they have it (I13). The register is JSON: the
//! patterns of each source, by the first sequence number that they applied to. It reaches back before
//! the backlog, because a resent message has the headers of its first arrival.

use std::collections::BTreeMap;

use hermod_wal::{Batch, Log};

use crate::{plan::StoredHeaders, storage::keys};

/// A register holds 64 KiB. With a longer history, no header counts as stored.
const BYTES_MAX: usize = 60 << 10;

#[derive(Clone, Debug, Default)]
pub(super) struct HeaderHistory {
    changes: BTreeMap<u64, StoredHeaders>,
}

impl HeaderHistory {
    pub(super) fn read(log: &Log, scope: &str) -> Self {
        let register = log.register(&keys::stored_headers(scope));
        let changes = register.and_then(|json| serde_json::from_slice(&json).ok());
        Self {
            changes: changes.unwrap_or_default(),
        }
    }

    /// Returns the headers that were stored with a message.
    pub(super) fn headers_at(&self, seq: u64) -> &StoredHeaders {
        static NONE: StoredHeaders = StoredHeaders(BTreeMap::new());
        let latest = self.changes.range(..=seq).next_back();
        latest.map_or(&NONE, |(_, headers)| headers)
    }

    /// Returns the first sequence number of each change.
    pub(super) fn changes(&self) -> impl Iterator<Item = u64> {
        self.changes.keys().copied()
    }

    /// Applies settings from a sequence number on.
    pub(super) fn change_at(&mut self, seq: u64, headers: &StoredHeaders) {
        self.changes.retain(|from, _| *from < seq);
        if self.headers_at(seq) != headers {
            self.changes.insert(seq, headers.clone());
        }
    }

    pub(super) fn record(&self, scope: &str, batch: &mut Batch) {
        let json = serde_json::to_vec(&self.changes).expect("the patterns are text");
        if self.changes.is_empty() || json.len() > BYTES_MAX {
            batch.unset(&keys::stored_headers(scope));
        } else {
            batch.set(&keys::stored_headers(scope), &json);
        }
    }
}
