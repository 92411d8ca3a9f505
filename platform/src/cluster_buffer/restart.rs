//! Keeps a rolling restart from costing a buffer group its quorum.
//!
//! A node that has started is not ready until its replicas are in sync. It can forward requests
//! meanwhile, so that lasts only for a short time. A node that is stopping therefore also waits
//! while a group depends on it and another replica is about to catch up.

use std::{sync::atomic::Ordering, time::Duration};

use futures_util::future::join_all;
use hermod_replication::{GroupMember, GroupStatus, ReplicaStatus};
use hermod_storage::ReadConsistency;
use tokio::time::{sleep, timeout};

use super::{ClusterBuffer, Topology, records};

/// How long a node that has started stays unready for the sake of its replicas.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(20);

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A voter that is at most this many entries behind can complete a quorum without a pause.
const LAG_MAX: u64 = 100;

impl ClusterBuffer {
    /// Returns whether the node has just started, and its replicas are not in sync yet.
    pub(crate) fn is_catching_up(&self) -> bool {
        self.is_catching_up.load(Ordering::Relaxed)
    }

    /// Waits, up to a timeout, until this node's replicas are voters and in sync.
    pub(crate) async fn catch_up(&self) {
        let in_sync = async {
            while !self.is_in_sync().await {
                sleep(POLL_INTERVAL).await;
            }
        };
        if self.is_catching_up() && timeout(CATCH_UP_TIMEOUT, in_sync).await.is_err() {
            tracing::warn!(
                "reporting ready although this node's replicas have not caught up; check \
                 `hermod cluster status` before you stop another node"
            );
        }
        self.is_catching_up.store(false, Ordering::Relaxed);
    }

    async fn is_in_sync(&self) -> bool {
        // A node that has just joined may not know the groups yet.
        let latest = self
            .registry
            .store()
            .lease("", ReadConsistency::Latest)
            .await;
        let (Ok(_), Ok(groups)) = (latest, records::groups(&self.registry).await) else {
            return false;
        };
        let Some(local) = self.host.get().map(|host| host.member()) else {
            return true;
        };
        let topology = self.topology().await;
        let hosted = groups.into_keys();
        let hosted = hosted.filter(|number| topology.desired_replicas(*number).contains(&local));
        let statuses: Vec<_> = hosted.map(|number| self.group_status(number)).collect();
        let has_local = |status: &GroupStatus| {
            let mut replicas = status.replicas.iter();
            replicas.any(|replica| replica.member == local && is_in_sync(replica))
        };
        let statuses = join_all(statuses).await;
        (statuses.iter()).all(|status| status.as_ref().is_some_and(has_local))
    }

    async fn group_status(&self, number: usize) -> Option<GroupStatus> {
        let group = self.state().groups.get(&number).cloned()?;
        group.status().await.ok()
    }

    /// Waits, for `limit` at most, until no group needs this node to stay.
    pub(crate) async fn wait_until_dispensable(&self, limit: Duration) {
        let dispensable = async {
            let mut is_logged = false;
            while let Some(group) = self.dependent_group().await {
                if !std::mem::replace(&mut is_logged, true) {
                    tracing::info!(
                        group,
                        "delaying the shutdown until another replica has caught up, because a \
                         buffer group would lose its quorum"
                    );
                }
                sleep(POLL_INTERVAL).await;
            }
        };
        if timeout(limit, dispensable).await.is_err() {
            tracing::warn!(
                name: "stopping",
                "stopping although other replicas have not caught up; their buffer groups may be \
                 unavailable until they have, or this node is back"
            );
        }
    }

    async fn dependent_group(&self) -> Option<usize> {
        let local = self.host.get()?.member();
        let numbers: Vec<_> = self.state().groups.keys().copied().collect();
        if numbers.is_empty() {
            return None;
        }
        let topology = self.topology().await;
        let statuses: Vec<_> = numbers
            .iter()
            .map(|number| self.group_status(*number))
            .collect();
        let mut statuses = numbers.iter().zip(join_all(statuses).await);
        statuses.find_map(|(number, status)| {
            is_worth_staying(&status?, local, &topology, *number).then_some(*number)
        })
    }
}

fn is_in_sync(replica: &ReplicaStatus) -> bool {
    replica.is_voter && replica.lag.is_some_and(|lag| lag <= LAG_MAX)
}

/// Returns whether a group has no quorum without `local` now, but will once the replicas that are
/// running have caught up. Waiting for one that is down would delay the shutdown of a whole cluster.
fn is_worth_staying(
    status: &GroupStatus,
    local: GroupMember,
    topology: &Topology,
    number: usize,
) -> bool {
    let voters = || status.replicas.iter().filter(|replica| replica.is_voter);
    let in_sync = voters().filter(|replica| replica.member != local && is_in_sync(replica));
    let desired = topology.desired_replicas(number);
    let running = desired.iter().filter(|member| {
        let mut replicas = status.replicas.iter();
        let replica = replicas.find(|replica| replica.member == **member);
        // The leader adds a new node's replica within a moment.
        let is_running = replica.map_or_else(
            || topology.accepts_workflows(**member),
            |replica| replica.lag.is_some(),
        );
        **member != local && is_running
    });
    status.has_quorum
        && voters().any(|replica| replica.member == local)
        && in_sync.count() <= voters().count() / 2
        && running.count() > desired.len() / 2
}
