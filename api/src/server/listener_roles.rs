//! Controls which endpoints each listener serves.

use super::probes;
use crate::ingress::{push, sqs, sse};

/// The endpoints that a listener serves. Endpoints with a dedicated listener are not served on any
/// other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ListenerRoles {
    /// Push sources and the streams that sinks publish.
    pub(crate) ingress: bool,
    /// Probes and metrics.
    pub(crate) probes: bool,
    /// The API, the web UI and the fallback for unknown paths.
    pub(crate) platform: bool,
}

impl ListenerRoles {
    pub(crate) const INGRESS: Self = Self {
        ingress: true,
        probes: false,
        platform: false,
    };
    pub(crate) const PROBES: Self = Self {
        ingress: false,
        probes: true,
        platform: false,
    };

    /// Returns the error detail if `path` is not served on this listener.
    pub(crate) fn rejection_reason(self, path: &str) -> Option<&'static str> {
        if push::path::protocol(path).is_some() || path == sse::PATH || sqs::has_path(path) {
            return (!self.ingress).then_some(
                "sources and streams are served on the `ingress_listen` address, not this one",
            );
        }
        if probes::PROBE_PATHS.contains(&path) {
            return (!self.probes).then_some(
                "probes and metrics are served on the `metrics_listen` address, not this one",
            );
        }
        (!self.platform).then_some(
            "this path is not served on this address, which is dedicated to other endpoints",
        )
    }
}
