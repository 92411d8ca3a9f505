//! Recognizes the sessions of a former owner that hangs while it holds the replication slot.
//!
//! PostgreSQL releases such a slot only after `wal_sender_timeout`, a minute by default. So every
//! session of a running source holds a shared advisory lock, which blocks nobody and shows in
//! `pg_locks`. Its two keys identify the source and the run.
//!
//! I11: a run is terminated only if it belongs to the same source and has fallen silent. That spares
//! other clients, a running copy of the same deployment, and the successor of an owner that wakes up.

use std::{
    hash::{BuildHasher as _, RandomState},
    time::Duration,
};

use hermod_sdk::SourceContext;
use sha2::{Digest as _, Sha256};

use crate::quote::literal;

/// A running source sends a statement at least this often.
pub(crate) const ACTIVITY_INTERVAL: Duration = Duration::from_secs(2);

/// A run that has sent no statement for this long has missed two, and counts as hung.
const SILENCE_MAX: Duration = Duration::from_secs(5);

/// The keys of a run's advisory lock. They have 31 bits, so that they read the same as the `integer`
/// that takes the lock and as the `oid` that shows it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SessionMark {
    source: u32,
    run: u32,
}

impl SessionMark {
    /// Creates the mark of a new run.
    pub(crate) fn new(cx: &SourceContext) -> Self {
        // All owners share the generation. Another deployment with the same IDs has its own.
        let hash = Sha256::digest(format!("{}/{}/{}", cx.workflow, cx.source, cx.generation));
        Self {
            source: u32::from_be_bytes([hash[0], hash[1], hash[2], hash[3]]) >> 1,
            run: RandomState::new().hash_one(&cx.workflow) as u32 >> 1,
        }
    }

    /// Returns the statement that marks a session.
    pub(crate) fn lock_statement(self) -> String {
        format!(
            "SELECT pg_try_advisory_lock_shared({}, {})",
            self.source, self.run
        )
    }

    /// Returns the statement that terminates all sessions of a hung run that holds the slot. It
    /// yields one row for each.
    ///
    /// A session whose activity is hidden from this user, or not tracked, counts as active.
    pub(crate) fn eviction_statement(self, slot: &str) -> String {
        let Self { source, run } = self;
        let slot = literal(slot);
        let silence = SILENCE_MAX.as_secs();
        format!(
            "WITH marked AS MATERIALIZED ( \
               SELECT pid, objid AS run FROM pg_locks WHERE locktype = 'advisory' AND objsubid = 2 \
               AND mode = 'ShareLock' AND classid = {source} AND objid <> {run}), \
             sessions AS MATERIALIZED ( \
               SELECT a.pid, a.pid = s.active_pid OR (a.wait_event_type = 'Client' \
                 AND a.state_change < clock_timestamp() - interval '{silence} s') AS is_silent \
               FROM pg_replication_slots s JOIN marked holder ON holder.pid = s.active_pid \
               JOIN marked m ON m.run = holder.run JOIN pg_stat_activity a ON a.pid = m.pid \
               WHERE s.slot_name = {slot}) \
             SELECT pg_terminate_backend(pid) FROM sessions \
             WHERE NOT EXISTS (SELECT FROM sessions WHERE is_silent IS NOT TRUE)"
        )
    }
}
