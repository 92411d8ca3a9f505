//! RPC listener statistics.

use std::sync::atomic::{AtomicU64, Ordering};

/// Monotonic counters of a listener's activity since it was bound. They can be read at any time.
#[derive(Debug, Default)]
pub struct RpcListenerCounters {
    connections: AtomicU64,
    rejected_connections: AtomicU64,
    calls: AtomicU64,
    rejected_calls: AtomicU64,
    panics: AtomicU64,
}

impl RpcListenerCounters {
    /// Returns the number of connections accepted from members.
    pub fn connections(&self) -> u64 {
        self.connections.load(Ordering::Relaxed)
    }

    /// Returns the number of connections closed before any HTTP was read, because they lacked a
    /// cluster certificate, did not use TLS, were too slow, or exceeded the connection limit.
    pub fn refused_connections(&self) -> u64 {
        self.rejected_connections.load(Ordering::Relaxed)
    }

    /// Returns the number of calls passed to the handler.
    pub fn calls(&self) -> u64 {
        self.calls.load(Ordering::Relaxed)
    }

    /// Returns the number of calls rejected by a limit or by the handler.
    pub fn refused_calls(&self) -> u64 {
        self.rejected_calls.load(Ordering::Relaxed)
    }

    /// Returns the number of calls in which the handler panicked.
    pub fn panics(&self) -> u64 {
        self.panics.load(Ordering::Relaxed)
    }

    pub(super) fn record_connection(&self) {
        self.connections.fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a rejected connection and returns the new total.
    pub(super) fn record_rejected_connection(&self) -> u64 {
        self.rejected_connections.fetch_add(1, Ordering::Relaxed) + 1
    }

    pub(super) fn record_call(&self) {
        self.calls.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn record_rejected_call(&self) {
        self.rejected_calls.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn record_panic(&self) {
        self.panics.fetch_add(1, Ordering::Relaxed);
    }
}
