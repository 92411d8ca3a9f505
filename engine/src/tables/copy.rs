//! The state machine of one table's copy in one sink (I12).
//!
//! A copy is trusted only while nothing that it was built from has changed, and it cannot have
//! missed a change. Nothing has to detect that its rows differ.
//!
//! ```text
//!           Doubted                Emptied
//! Trusted ----------> Unverified ----------> Rebuilding
//!    ^                   |    ^                |    |
//!    +---- Confirmed ----+    +--- Doubted ----+    |
//!    +------------ Refilled or Confirmed -----------+
//! ```

use hermod_model::operations::{DivergenceCause, DivergenceRemedy, TableDivergence};
use serde::{Deserialize, Serialize};

use super::basis::CopyBasis;

/// One table's copy in one sink.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TableCopy {
    /// What its latest rows were built from.
    pub(super) basis: CopyBasis,
    pub(super) state: CopyState,
}

/// Whether a copy is known to follow from its basis. Every state is stored, and `Unverified` is
/// durable before a position or a cursor passes its cause.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum CopyState {
    /// Set when the source first lists the table, and by a snapshot, a verification or a user.
    #[default]
    Trusted,
    /// Set by a run that starts with another basis, and by a connector's notice.
    Unverified(CopyDoubt),
    /// Set by the sink's writer once it has emptied the copy for a snapshot.
    Rebuilding(CopyDoubt),
}

/// Why a copy is not trusted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct CopyDoubt {
    pub(super) reason: String,
    since_ms: u64,
    latest_ms: u64,
    #[serde(default)]
    remedy: Option<DivergenceRemedy>,
}

/// What can happen to a copy.
#[derive(Clone, Copy, Debug)]
pub(super) enum CopyEvent<'a> {
    /// Its basis has changed, or it may have missed or merged changes.
    Doubted {
        reason: &'a str,
        remedy: DivergenceRemedy,
        at_ms: u64,
    },
    /// The sink has applied a truncate that was read from the source at this time.
    Emptied { read_ms: u64 },
    /// The snapshot that followed the truncate has been delivered.
    Refilled,
    /// A verification that started at this time found it equal, or a user vouches for it.
    Confirmed { as_of_ms: u64 },
}

impl CopyState {
    /// Returns the state after an event.
    pub(super) fn after(&self, event: CopyEvent<'_>) -> Self {
        match (self, event) {
            (
                _,
                CopyEvent::Doubted {
                    reason,
                    remedy,
                    at_ms,
                },
            ) => Self::Unverified(CopyDoubt {
                reason: reason.to_owned(),
                since_ms: self.doubt().map_or(at_ms, |doubt| doubt.since_ms),
                latest_ms: at_ms,
                remedy: Some(remedy),
            }),
            // I12: a snapshot that was already in the buffer may lack the missed change, and passes
            // the steps under which it was accepted.
            (Self::Unverified(doubt), CopyEvent::Emptied { read_ms })
                if read_ms > doubt.latest_ms =>
            {
                Self::Rebuilding(doubt.clone())
            }
            (Self::Rebuilding(_), CopyEvent::Refilled) => Self::Trusted,
            // I12: a comparison says nothing about what happened after it started.
            (
                Self::Unverified(doubt) | Self::Rebuilding(doubt),
                CopyEvent::Confirmed { as_of_ms },
            ) if as_of_ms >= doubt.latest_ms => Self::Trusted,
            _ => self.clone(),
        }
    }

    pub(super) fn doubt(&self) -> Option<&CopyDoubt> {
        match self {
            Self::Trusted => None,
            Self::Unverified(doubt) | Self::Rebuilding(doubt) => Some(doubt),
        }
    }

    /// Returns the state as users see it, unless the copy is trusted.
    pub(super) fn to_divergence(&self, sink: &str) -> Option<TableDivergence> {
        self.doubt().map(|doubt| {
            let mut divergence = TableDivergence::new(
                DivergenceCause::Unverified,
                Some(sink),
                &doubt.reason,
                doubt.since_ms,
            );
            divergence.latest_ms = doubt.latest_ms;
            divergence.repairing = matches!(self, Self::Rebuilding(_));
            divergence.remedy = doubt.remedy;
            divergence
        })
    }
}
