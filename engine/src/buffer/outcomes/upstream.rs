//! Tracks since when the steps before a sink have been the same.
//!
//! A sink's dead letter has passed those steps already, so its replay skips them. So does a replay that
//! resumes after an `approve` or a stateful step. Once they change, it is no longer what they would let
//! through.

use std::collections::BTreeMap;

use hermod_sdk::Text;
use serde::{Deserialize, Serialize};

use crate::{graph::routes::upstream_digests, plan::GraphDocument};

/// The steps before each sink, stateful step and `approve` step, by its ID.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct UpstreamSteps(BTreeMap<Text, UpstreamVersion>);

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct UpstreamVersion {
    digest: u64,
    /// Sequence number of the first message since the digest last changed.
    since: u64,
}

impl UpstreamSteps {
    /// Returns the successor for a run whose first message is `from`.
    pub(super) fn followed_by(&self, graph: &GraphDocument, from: u64) -> Self {
        let versions = upstream_digests(graph).into_iter().map(|(id, digest)| {
            let since = self
                .0
                .get(&id)
                .filter(|earlier| earlier.digest == digest)
                .map_or(from, |earlier| earlier.since.min(from));
            (id, UpstreamVersion { digest, since })
        });
        Self(versions.collect())
    }

    /// Returns whether the steps before a sink or step may have changed since message `seq`.
    pub(crate) fn has_changed(&self, id: &str, seq: u64) -> bool {
        self.0.get(id).is_some_and(|version| seq < version.since)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
