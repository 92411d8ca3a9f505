//! Compatibility levels for rolling upgrades: nothing is written that a member that is not yet
//! upgraded cannot read.
//!
//! Every feature of shared data has a level. Each member publishes the level it supports in the
//! store, and the lowest applies to the whole cluster. A member that publishes none runs the first
//! release.
//!
//! | level | adds | first written by |
//! |---|---|---|
//! | 1 | | `8c10f7e` |
//! | 2 | source, sink and condition keys missing from level 1, message formats, per-file positions for glob patterns | 0.2.0 |
//! | 3 | schemas | 0.2.0 |
//! | 4 | VRL programs, error outputs, workflow tests, `rate_limit`, sink lanes, and all step types other than `condition`, `filter` and `mapping` | 0.2.0 |
//! | 5 | `keep` | 0.2.0 |
//! | 6 | `allowed_domains` and `ignore_unverified_email` in the `oidc` setting; the `file_buffer` buffer type | the release after `f3fb254` |
//! | 7 | the cluster buffer, `idempotency`, `buffer.failover` | the release after `f3fb254` |

mod checks;

use std::sync::{PoisonError, RwLock};

/// The level of this build.
pub(crate) const NEWEST: u32 = 7;

/// First level that supports the current source, sink and condition keys.
pub(crate) const CONNECTORS: u32 = 2;

/// First level that supports schemas.
const SCHEMAS: u32 = 3;

/// First level that supports VRL programs and step types other than `condition`, `filter` and
/// `mapping`.
const STEPS: u32 = 4;

/// First level that supports retention of delivered messages, source and sink tags, and notes.
const RETENTION: u32 = 5;

/// First level that supports the OpenID Connect email restrictions.
const OIDC_EMAIL_RULES: u32 = 6;

/// First level that accepts `file_buffer` as an alias of the `file` buffer type.
const FILE_BUFFER_ALIAS: u32 = 6;

/// First level that hosts replicas of the cluster buffer.
pub(crate) const CLUSTER_BUFFER: u32 = 7;

/// The level of a member that publishes none.
pub(crate) const FIRST: u32 = 1;

/// A member that cannot read everything this build writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OutdatedMember {
    pub(crate) name: String,
    pub(crate) level: u32,
    pub(crate) version: Option<String>,
}

/// The compatibility levels of all members, as known to this node.
#[derive(Debug, Default)]
pub(crate) struct ClusterCompatibility {
    /// `None` until the first refresh.
    outdated: RwLock<Option<Vec<OutdatedMember>>>,
}

impl ClusterCompatibility {
    /// Returns whether all members are known to support a level.
    pub(crate) fn all_support(&self, level: u32) -> bool {
        let outdated = self.outdated.read().unwrap_or_else(PoisonError::into_inner);
        let outdated = outdated.as_ref().map(|outdated| outdated.iter());
        outdated.is_some_and(|mut outdated| outdated.all(|member| member.level >= level))
    }

    /// Returns the member with the lowest level, if that is known to be below `level`.
    fn member_below(&self, level: u32) -> Option<OutdatedMember> {
        let outdated = self.outdated.read().unwrap_or_else(PoisonError::into_inner);
        let outdated = outdated.as_ref()?.iter();
        let lowest = outdated.min_by_key(|outdated| outdated.level);
        lowest.filter(|outdated| outdated.level < level).cloned()
    }

    /// Updates the outdated members, and logs any change.
    pub(crate) fn update(&self, found: Vec<OutdatedMember>) {
        let mut outdated = self
            .outdated
            .write()
            .unwrap_or_else(PoisonError::into_inner);
        if outdated.as_ref() == Some(&found) {
            return;
        }
        if let Some(first) = found.first() {
            tracing::info!(
                member = first.name,
                version = first.version,
                members = found.len(),
                "a member runs an older version; features that it does not support are disabled \
                 until it is upgraded"
            );
        } else if outdated.is_some() {
            tracing::info!("all members support the features of this version");
        }
        *outdated = Some(found);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_level_is_supported_until_members_are_known() {
        let compatibility = ClusterCompatibility::default();
        assert!(!compatibility.all_support(FIRST));
        compatibility.update(Vec::new());
        assert!(compatibility.all_support(NEWEST));
    }
}
