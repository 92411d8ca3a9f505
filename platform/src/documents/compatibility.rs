//! Compatibility levels for rolling upgrades: nothing is written that a member that is not yet
//! upgraded cannot read.
//!
//! Each member publishes the level of its [`Release`] in the store, and the lowest applies to the
//! whole cluster. A member that publishes none runs the first release. Builds between releases have
//! reported the levels in between.
//!
//! Workflows, sources and sinks are compared with the [`recorded`] schema of the oldest member. All
//! other shared data has a constant here, with the first level that reads it.

mod checks;
mod comparison;
mod constraints;
mod recorded;

use std::{
    collections::HashMap,
    sync::{Mutex, PoisonError, RwLock},
    time::Duration,
};

use hermod_sdk::internal::Release;
use tokio::time::{Instant, sleep};

use crate::base::mutex::lock;

pub(crate) use checks::required_level;

/// How long a new member may take to report its level before it counts as outdated.
const REPORT_TIMEOUT: Duration = Duration::from_secs(10);

/// Interval between checks of whether a new member has reported.
pub(crate) const REPORT_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The level of this build.
pub(crate) const NEWEST: u32 = Release::CURRENT.level();

/// First level that counts the data that only its node has.
pub(crate) const UNREPLICATED_DATA: u32 = 11;

/// First level that evaluates the input of a parked record when it loads it.
pub(crate) const PARKED_INPUTS: u32 = 11;

/// First level that reads the journal of a queue, and has the alert `queue_dropping`.
pub(crate) const QUEUE_JOURNAL: u32 = 11;

/// First level that discards or hands over the backlog of a removed sink.
pub(crate) const SINK_ORDERS: u32 = 11;

/// First level at which a group's leader keeps a workflow until it has left the cluster buffer.
pub(crate) const LEADER_MOVES_OUT: u32 = 11;

/// First level that has the alert and the events about a target's loss.
pub(crate) const TARGET_LOSSES: u32 = 11;

/// First level that delivers parked messages.
pub(crate) const PARKING: u32 = 10;

/// First level that reads a source position with pages.
pub(crate) const POSITION_PAGES: u32 = 10;

/// First level that applies new steps to a backlog.
pub(crate) const BACKLOG_UPDATES: u32 = 10;

/// First level that reads the packed keys of `deduplicate`.
pub(crate) const PACKED_KEYS: u32 = 10;

/// First level that has the audit log's reserve.
pub(crate) const AUDIT_RESERVE: u32 = 10;

/// The alerts `audit_log` and `store_clock`.
pub(crate) const STORE_ALERTS: u32 = 10;

/// First level that has version 1 of the defaults, and reads a position for each file of a pattern.
pub(crate) const CONNECTORS: u32 = 2;

/// First level that supports version 2 of the defaults, which adds the SQL sinks' `apply_as`.
const REPLICA_DEFAULTS: u32 = 8;

/// First level that supports schemas.
const SCHEMAS: u32 = 3;

/// First level that supports the OpenID Connect email restrictions.
const OIDC_EMAIL_RULES: u32 = 6;

/// First level that hosts replicas of the cluster buffer.
pub(crate) const CLUSTER_BUFFER: u32 = 7;

/// First level that knows the alert and the timeline events about tables.
pub(crate) const TABLE_STATUS: u32 = 7;

/// First level that continues a resend job after a failover.
pub(crate) const RESEND_JOBS: u32 = 8;

/// The alerts `clock_skew` and `replica_conflict`.
pub(crate) const INTEGRITY_ALERTS: u32 = 8;

/// The level that added named connections.
const NAMED_CONNECTIONS: u32 = 8;

/// First level that reads all blocks in a buffer. Level 8 reads only those of PostgreSQL.
pub(crate) const BLOCKS: u32 = 10;

/// First level that finds the open dead letters of a compacted queue.
pub(crate) const KEPT_DEAD_LETTERS: u32 = 9;

/// First level that marks the end of a snapshot, and then applies the truncate that preceded it.
pub(crate) const SNAPSHOT_ENDS: u32 = 9;

/// First level that applies the tombstones of deleted workflows.
pub(crate) const TOMBSTONES: u32 = 9;

/// First level that has the alert `slow_disk`, and takes over the workflows of a straggler.
pub(crate) const SLOW_DISKS: u32 = 9;

/// First level that knows the timeline event about dead letters.
pub(crate) const DEAD_LETTER_EVENTS: u32 = 9;

/// The level of a member that publishes none.
pub(crate) const FIRST: u32 = 1;

/// A member that cannot read everything this build writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OutdatedMember {
    pub name: String,
    pub level: u32,
    pub version: Option<String>,
}

/// The compatibility levels of all members, as known to this node.
#[derive(Debug, Default)]
pub(crate) struct ClusterCompatibility {
    /// `None` until the first refresh.
    outdated: RwLock<Option<Vec<OutdatedMember>>>,
    /// When each member whose version is unknown was first seen, by name.
    unreported: Mutex<HashMap<String, Instant>>,
    /// The outdated members that were last logged.
    logged: Mutex<Vec<OutdatedMember>>,
}

impl ClusterCompatibility {
    /// Returns whether a member has just joined or started, and is about to report its level.
    /// Decisions that depend on the level should wait.
    pub(crate) fn is_awaiting_report(&self) -> bool {
        let unreported = lock(&self.unreported);
        (unreported.values()).any(|since| since.elapsed() < REPORT_TIMEOUT)
    }

    /// Waits until no member is about to report its level.
    pub(crate) async fn wait_for_reports(&self) {
        let deadline = Instant::now() + REPORT_TIMEOUT;
        while self.is_awaiting_report() && Instant::now() < deadline {
            sleep(REPORT_POLL_INTERVAL).await;
        }
    }

    /// Returns whether all members are known to support a level.
    pub(crate) fn all_support(&self, level: u32) -> bool {
        let outdated = self.outdated.read().unwrap_or_else(PoisonError::into_inner);
        let outdated = outdated.as_ref().map(|outdated| outdated.iter());
        outdated.is_some_and(|mut outdated| outdated.all(|member| member.level >= level))
    }

    /// Returns the newest version of the defaults for new sources and sinks that all members support.
    pub(crate) fn defaults_version(&self) -> u8 {
        if self.all_support(REPLICA_DEFAULTS) {
            2
        } else {
            u8::from(self.all_support(CONNECTORS))
        }
    }

    /// Returns whether a member is known not to support a level.
    pub(crate) fn is_below(&self, name: &str, level: u32) -> bool {
        self.outdated_member(name)
            .is_some_and(|member| member.level < level)
    }

    /// Returns a member, if it is known to be outdated.
    pub(crate) fn outdated_member(&self, name: &str) -> Option<OutdatedMember> {
        let outdated = self.outdated.read().unwrap_or_else(PoisonError::into_inner);
        let mut members = outdated.iter().flatten();
        members.find(|member| member.name == name).cloned()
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
        // Held throughout, so that nobody sees an unreported member without waiting for it.
        let mut unreported = lock(&self.unreported);
        let unknown = found
            .iter()
            .filter(|member| member.level == FIRST && member.version.is_none());
        let unknown = unknown.map(|member| {
            let since = unreported.get(&member.name).copied();
            (member.name.clone(), since.unwrap_or_else(Instant::now))
        });
        *unreported = unknown.collect();
        let is_settled = |member: &&OutdatedMember| {
            let since = unreported.get(&member.name);
            since.is_none_or(|since| since.elapsed() >= REPORT_TIMEOUT)
        };
        self.log_change(found.iter().filter(is_settled).cloned().collect());
        let outdated = self.outdated.write();
        *outdated.unwrap_or_else(PoisonError::into_inner) = Some(found);
    }

    fn log_change(&self, outdated: Vec<OutdatedMember>) {
        let mut logged = lock(&self.logged);
        if *logged == outdated {
            return;
        }
        if let Some(first) = outdated.first() {
            tracing::info!(
                member = first.name,
                version = first.version,
                members = outdated.len(),
                "a member runs an older version; features that it does not support are disabled \
                 until it is upgraded"
            );
        } else {
            tracing::info!("all members support the features of this version");
        }
        *logged = outdated;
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

    #[test]
    fn waits_for_an_unreported_member_once_and_never_for_an_old_one() {
        let member = |version: Option<&str>| OutdatedMember {
            name: "n3".to_owned(),
            level: FIRST,
            version: version.map(str::to_owned),
        };
        let compatibility = ClusterCompatibility::default();
        compatibility.update(vec![member(Some("0.1.0"))]);
        assert!(!compatibility.is_awaiting_report());
        compatibility.update(vec![member(None)]);
        assert!(compatibility.is_awaiting_report() && !compatibility.all_support(NEWEST));
        for since in lock(&compatibility.unreported).values_mut() {
            *since -= REPORT_TIMEOUT;
        }
        compatibility.update(vec![member(None)]);
        assert!(!compatibility.is_awaiting_report());
    }
}
