//! The part of a position that proves which history it belongs to (I17).

use std::fmt;

use hermod_sdk::fingerprint;
use serde::{Deserialize, Serialize};

use super::lsn::Lsn;

/// The last transaction with a row change that the stream had up to a position.
///
/// A server that has gone back reuses its LSNs and transaction IDs, but not its commit times.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub(crate) struct HistoryMark {
    /// Where it has committed. Without a transaction, there was none from here on.
    pub(crate) commit: Lsn,
    /// A hash of its ID and commit time, or 0 if there was none.
    transaction: u32,
    /// A hash of the publication's name, because another publication has other transactions.
    publication: u32,
}

impl HistoryMark {
    /// Returns the mark to continue from. A position without a usable one starts a history of its own.
    pub(super) fn resume(stored: Option<Self>, lsn: Lsn, publication: &str) -> Self {
        let publication = fingerprint(publication.as_bytes()) as u32;
        stored
            .filter(|stored| stored.publication == publication)
            .unwrap_or(Self {
                commit: lsn,
                transaction: 0,
                publication,
            })
    }

    /// Returns the mark of a later transaction.
    pub(crate) fn of_transaction(self, commit: Lsn, id: u32, time_us: i64) -> Self {
        let identity = u128::from(id) << 64 | u128::from(time_us.cast_unsigned());
        Self {
            commit,
            transaction: (fingerprint(&identity.to_le_bytes()) as u32).max(1),
            ..self
        }
    }

    /// Converts to and from the stored form. That is void once a program has moved the position's `lsn`.
    pub(super) fn bound_to(mut self, lsn: Lsn) -> Self {
        self.publication ^= lsn.0 as u32;
        self
    }

    pub(crate) fn has_transaction(self) -> bool {
        self.transaction != 0
    }
}

impl fmt::Display for HistoryMark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} {:x} {:x}",
            self.commit, self.transaction, self.publication
        )
    }
}

impl From<HistoryMark> for String {
    fn from(mark: HistoryMark) -> Self {
        mark.to_string()
    }
}

impl TryFrom<String> for HistoryMark {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let parse = || {
            let mut words = text.split(' ');
            Some(Self {
                commit: words.next()?.parse().ok()?,
                transaction: u32::from_str_radix(words.next()?, 16).ok()?,
                publication: u32::from_str_radix(words.next()?, 16).ok()?,
            })
        };
        parse().ok_or("invalid mark of the last transaction")
    }
}
