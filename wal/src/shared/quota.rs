//! Quotas shared by several streams, so that one owner cannot starve the others of log space (I13).

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::SharedLogState;
use super::budget::SpaceBudget;
use super::state::LogMemoryState;
use crate::{AppendError, StreamId};

/// How long a measurement is trusted. Other logs change the free space without telling this one.
const MEASUREMENT_TTL: Duration = Duration::from_secs(1);

/// The time after which trimmed bytes count half as much towards a group's limit, in seconds.
const DRAINED_HALF_LIFE_S: u64 = 5;

/// The smallest default limit, so that a few old records never block a group.
const LIMIT_BYTES_MIN: u64 = 16 << 10;

/// Streams that share one quota.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct QuotaGroup {
    /// Streams that count in full.
    pub streams: Vec<StreamId>,
    /// Streams that can sometimes shrink only while `streams` accept records. Together they count
    /// for at most half of the limit, so they cannot block the group on their own.
    pub dependent_streams: Vec<StreamId>,
    /// The limit in bytes. By default, the group gets two fifths of the capacity minus what other
    /// streams and [other logs](crate::disk::Disk::neighbor_bytes) use. Once that is taken, it gets
    /// a fraction of the remaining space, which is larger while its records are being trimmed.
    pub limit_bytes: Option<u64>,
    /// Whether the owner drops records to stay within the limit. The default limit is then at least
    /// a twentieth of the capacity, so that the backlogs of others cannot evict everything.
    pub evicts_records: bool,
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
    pub(crate) budget: SpaceBudget,
    /// What every group may hold without an exact check.
    floor_bytes: u64,
    measured_at: Instant,
    /// When the streams' counts of trimmed bytes were last halved.
    decayed_at: Instant,
}

/// Places streams under a shared quota.
pub(crate) fn set_group(shared: &SharedLogState, group: QuotaGroup) {
    let budget = measure(shared);

    let mut state = shared.state();
    let is_first = state.default_quota.is_none();
    state.set_budget(budget);
    state.assign_group(group);
    drop(state);
    if is_first {
        grant_write_credit(shared, false);
    }
}

impl LogMemoryState {
    fn assign_group(&mut self, group: QuotaGroup) {
        let group = Arc::new(group);
        for id in group.streams.iter().chain(&group.dependent_streams) {
            if let Some(stream) = self.streams.get_mut(id) {
                stream.quota_group = Some(Arc::clone(&group));
            }
        }
    }

    pub(crate) fn extend_group(&mut self, member: StreamId, streams: &[StreamId]) {
        let current = self
            .stream(member)
            .and_then(|stream| stream.quota_group.as_deref());
        if let Some(mut group) = current.cloned() {
            group.streams.retain(|id| !streams.contains(id));
            group.streams.extend(streams);
            self.assign_group(group);
        }
    }

    fn set_budget(&mut self, budget: SpaceBudget) {
        let now = Instant::now();
        let mut decayed_at = self.default_quota.map_or(now, |old| old.decayed_at);
        let halvings = now.duration_since(decayed_at).as_secs() / DRAINED_HALF_LIFE_S;
        if halvings > 0 {
            decayed_at = now;
            for stream in self.streams.values_mut() {
                stream.drained_bytes >>= halvings.min(63);
            }
        }

        self.default_quota = Some(DefaultGroupQuota {
            budget,
            // Small enough that many groups can take it before the next measurement.
            floor_bytes: budget.limit(self.live_bytes(), 0) / 16,
            measured_at: now,
            decayed_at,
        });
    }

    fn live_bytes(&self) -> u64 {
        let streams = self.streams.values().filter(|stream| stream.exists);
        streams.map(|stream| stream.appended.bytes).sum()
    }

    fn default_limit(&self, group: &QuotaGroup, own_bytes: u64) -> u64 {
        let Some(DefaultGroupQuota { budget, .. }) = self.default_quota else {
            return u64::MAX;
        };

        let other_bytes = self.live_bytes().saturating_sub(own_bytes);
        let streams = group.streams.iter().filter_map(|id| self.stream(*id));
        let drained_bytes = streams.map(|stream| stream.drained_bytes).sum();
        let limit_min = if group.evicts_records {
            budget.protected_bytes()
        } else {
            LIMIT_BYTES_MIN
        };
        budget.limit(other_bytes, drained_bytes).max(limit_min)
    }

    fn total_bytes(&self, streams: &[StreamId]) -> u64 {
        let streams = streams.iter().filter_map(|id| self.stream(*id));
        streams.map(|stream| stream.appended.bytes).sum()
    }

    pub(crate) fn usage(&self, group: &QuotaGroup) -> QuotaUsage {
        let counted_bytes = self.total_bytes(&group.streams);
        let dependent_bytes = self.total_bytes(&group.dependent_streams);
        let limit_bytes = group
            .limit_bytes
            .unwrap_or_else(|| self.default_limit(group, counted_bytes + dependent_bytes));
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

        // Others can shrink a default limit below the size of a batch, or below what the group's
        // other streams already hold. One batch at a time still passes.
        let protected_bytes = self
            .default_quota
            .map_or(0, |default| default.budget.protected_bytes());
        let is_modest = usage.used_bytes < usage.limit_bytes.max(protected_bytes);
        if group.limit_bytes.is_none() && is_modest && self.total_bytes(&[stream]) == 0 {
            return Ok(());
        }

        let max = usage.limit_bytes;
        Err(AppendError::StreamFull { stream, max })
    }
}

/// Returns how large the log's files can become until the disk is full.
fn disk_capacity(shared: &SharedLogState) -> u64 {
    let space = shared.disk.space(&shared.dir);
    let available = space.map_or(u64::MAX, |space| space.available_bytes);
    available.saturating_add(shared.disk_bytes())
}

fn within_quota(shared: &SharedLogState, bytes: u64) -> u64 {
    bytes.min(shared.pool.quota_bytes.unwrap_or(u64::MAX))
}

fn reserve_bytes(shared: &SharedLogState) -> u64 {
    let sizes = shared.pool.sizes;
    u64::from(sizes.reserve_bytes) * sizes.reserve_max as u64
}

fn measure(shared: &SharedLogState) -> SpaceBudget {
    let disk_capacity = disk_capacity(shared);
    let capacity = within_quota(shared, disk_capacity);

    // Set aside the reserve, the next segment and the unwritten half of the active one.
    let segment_bytes = u64::from(shared.segment_bytes);
    let working_bytes = reserve_bytes(shared).max(segment_bytes) + segment_bytes * 3 / 2;

    // Neighbors do not compete with this log while they have ample space beyond its quota.
    let neighbor_bytes = shared.disk.neighbor_bytes(&shared.dir);
    SpaceBudget {
        usable_bytes: capacity.saturating_sub(working_bytes),
        neighbor_bytes: neighbor_bytes.saturating_sub((disk_capacity - capacity) / 2),
    }
}

/// Adjusts the default quota to the disk's free space. Does nothing in a log without quota groups.
pub(crate) fn refresh(shared: &SharedLogState) {
    if shared.state().default_quota.is_some() {
        let budget = measure(shared);
        shared.state().set_budget(budget);
    }
}

/// Like [`refresh`], unless the latest measurement is recent.
pub(crate) fn refresh_if_stale(shared: &SharedLogState) {
    let default = shared.state().default_quota;
    if default.is_some_and(|default| default.measured_at.elapsed() >= MEASUREMENT_TTL) {
        refresh(shared);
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
    let capacity = within_quota(shared, disk_capacity(shared));
    let reserve_bytes = reserve_bytes(shared);
    let segment_bytes = u64::from(shared.segment_bytes);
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
