//! Process-wide defaults for how sinks deduplicate messages, used if a workflow does not configure
//! it.

use std::{sync::OnceLock, time::Duration};

static INSTALLED: OnceLock<IdempotencyKeys> = OnceLock::new();

/// Settings for the per-message keys that a sink stores next to its data to detect duplicates. Used
/// by the `redis` sink.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct IdempotencyKeys {
    /// How long a key is retained.
    pub ttl: Duration,
    /// The prefix of all key names.
    pub namespace: String,
}

impl Default for IdempotencyKeys {
    fn default() -> Self {
        Self::new(Duration::from_hours(24), "hermod:idemp")
    }
}

impl IdempotencyKeys {
    /// Creates settings with the given TTL and namespace.
    pub fn new(ttl: Duration, namespace: impl Into<String>) -> Self {
        Self {
            ttl,
            namespace: namespace.into(),
        }
    }

    /// Makes these the defaults for all sinks in this process that do not configure their own. Only
    /// the first call has an effect.
    pub fn install(self) {
        INSTALLED.set(self).ok();
    }

    /// Returns the defaults for sinks that do not configure their own.
    pub fn installed() -> Self {
        INSTALLED.get().cloned().unwrap_or_default()
    }
}
