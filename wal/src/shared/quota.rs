//! Quotas shared by several streams, so that one owner cannot starve the others of log space (I13).

use std::sync::Arc;

use super::SharedLogState;
use super::state::LogMemoryState;
use crate::{AppendError, StreamId};

/// Streams that share one quota.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct QuotaGroup {
    /// Streams that count in full.
    pub streams: Vec<StreamId>,
    /// Streams that can sometimes shrink only while `streams` accept records. Together they count
    /// for at most half of the limit, so they cannot block the group on their own.
    pub dependent_streams: Vec<StreamId>,
    /// The limit in bytes. By default, the group gets two fifths of the log's capacity minus what
    /// other streams use, but at least an eighth of those two fifths.
    pub limit_bytes: Option<u64>,
}

/// How much of its quota a [`QuotaGroup`] uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct QuotaUsage {
    /// Bytes that count against the quota.
    pub used_bytes: u64,
    /// The current limit.
    pub limit_bytes: u64,
}

/// The quota for groups without an explicit limit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DefaultGroupQuota {
    /// Shared with all other streams.
    pool_bytes: u64,
    /// Guaranteed to each group.
    floor_bytes: u64,
}

impl DefaultGroupQuota {
    /// Segments are compacted once half of them is garbage, so live records must stay below half of the capacity. Two and a half
    /// segments are set aside for the active segment, the next one and the reserve.
    fn from_capacity(capacity: u64, segment_bytes: u64) -> Self {
        let pool_bytes = capacity.saturating_sub(segment_bytes * 5 / 2) / 5 * 2;
        Self {
            pool_bytes,
            floor_bytes: (pool_bytes / 8).max(segment_bytes / 4),
        }
    }
}

/// Places streams under a shared quota.
pub(crate) fn set_group(shared: &SharedLogState, group: QuotaGroup) {
    let default = default_quota(shared, capacity(shared));
    let group = Arc::new(group);
    let mut state = shared.state();
    let is_first = state.default_quota.replace(default).is_none();
    for id in group.streams.iter().chain(&group.dependent_streams) {
        if let Some(stream) = state.streams.get_mut(id) {
            stream.quota_group = Some(Arc::clone(&group));
        }
    }
    drop(state);
    if is_first {
        grant_write_credit(shared, false);
    }
}

impl LogMemoryState {
    fn total_bytes(&self, streams: &[StreamId]) -> u64 {
        let streams = streams.iter().filter_map(|id| self.stream(*id));
        streams.map(|stream| stream.appended.bytes).sum()
    }

    pub(crate) fn usage(&self, group: &QuotaGroup) -> QuotaUsage {
        let counted_bytes = self.total_bytes(&group.streams);
        let dependent_bytes = self.total_bytes(&group.dependent_streams);
        let limit_bytes = group.limit_bytes.unwrap_or_else(|| {
            self.default_quota.map_or(u64::MAX, |default| {
                let streams = self.streams.values().filter(|stream| stream.exists);
                let total: u64 = streams.map(|stream| stream.appended.bytes).sum();
                let other_bytes = total.saturating_sub(counted_bytes + dependent_bytes);
                let remaining = default.pool_bytes.saturating_sub(other_bytes);
                remaining.max(default.floor_bytes)
            })
        });
        QuotaUsage {
            used_bytes: counted_bytes + dependent_bytes.min(limit_bytes / 2),
            limit_bytes,
        }
    }

    /// Checks whether a stream of a group may grow. An empty group accepts a batch of any size, or that batch could never be written.
    pub(crate) fn check_group(
        &self,
        group: &QuotaGroup,
        stream: StreamId,
        growth: u64,
    ) -> Result<(), AppendError> {
        let counted = self.total_bytes(&group.streams);
        let floor = self.default_quota.map(|default| default.floor_bytes);
        let guaranteed = group.limit_bytes.or(floor).unwrap_or(u64::MAX);
        // Fast path that avoids summing the other streams.
        if counted == 0 || counted + growth <= guaranteed / 2 {
            return Ok(());
        }
        let usage = self.usage(group);
        if usage.used_bytes + growth <= usage.limit_bytes {
            return Ok(());
        }
        let max = usage.limit_bytes;
        Err(AppendError::StreamFull { stream, max })
    }
}

/// Returns how large the log's files can become: up to its quota, or until the disk is full.
fn capacity(shared: &SharedLogState) -> u64 {
    let space = shared.disk.space(&shared.dir);
    let available = space.map_or(u64::MAX, |space| space.available_bytes);
    let disk_limit = available.saturating_add(shared.disk_bytes());
    disk_limit.min(shared.pool.quota_bytes.unwrap_or(u64::MAX))
}

fn default_quota(shared: &SharedLogState, capacity: u64) -> DefaultGroupQuota {
    DefaultGroupQuota::from_capacity(capacity, u64::from(shared.pool.sizes.segment_bytes))
}

/// Adjusts the default quota to the disk's free space. Does nothing in a log without quota groups.
pub(crate) fn refresh(shared: &SharedLogState) {
    if shared.state().default_quota.is_some() {
        let default = default_quota(shared, capacity(shared));
        shared.state().default_quota = Some(default);
    }
}

/// Sets how much writers may append until the next call, and returns whether they must wait.
///
/// Compaction needs the last free segments. If a fast writer took them while the capacity thread
/// was busy, a group at its quota would permanently pin all garbage behind it. So those segments are
/// handed out in small portions, and not at all during compaction.
pub(crate) fn grant_write_credit(shared: &SharedLogState, is_compacting: bool) -> bool {
    if shared.state().default_quota.is_none() {
        return false;
    }
    let capacity = capacity(shared);
    let sizes = shared.pool.sizes;
    let reserve_bytes = u64::from(sizes.reserve_bytes) * sizes.reserve_max as u64;
    let segment_bytes = u64::from(sizes.segment_bytes);
    let mut state = shared.state();
    let live_bytes: u64 = state.live.values().map(|pin| pin.bytes).sum();
    let unused =
        capacity.saturating_sub(live_bytes + reserve_bytes) / segment_bytes * segment_bytes;
    let active = state.active.as_ref();
    let free = unused.saturating_add(active.map_or(0, |active| active.remaining_bytes() as u64));
    let surplus = free.saturating_sub(state.pending_bytes() as u64 + segment_bytes * 5 / 2);
    let portion = if is_compacting { 0 } else { segment_bytes / 8 };
    state.write_credit = surplus.max(portion);
    state.write_credit == 0
}
