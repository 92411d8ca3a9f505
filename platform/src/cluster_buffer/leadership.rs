//! What this node does while it leads a buffer group: it lends the group's log to the worker,
//! adjusts the replicas, and hands over when another node should lead.

use std::{fmt, sync::Arc, time::Duration};

use hermod_engine::ClusterLog;
use hermod_replication::{BufferGroup, GroupMember, GroupSession, internal::abdicate};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::{
    sync::CancellationToken,
    task::{TaskTracker, task_tracker::TaskTrackerToken},
};

use super::ClusterBuffer;

/// Interval between checks of the replicas and of the preferred leader.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// How long the preferred leader must have kept up before it takes the group back. Each handover
/// pauses the group's workflows briefly, so a node that keeps restarting must not cause them.
const STABLE_TIME: Duration = Duration::from_secs(30);

/// How long this node's worker may be unable to run workflows before another node gets the group.
/// It covers a start, and the recovery of the metadata store.
const IDLE_LEADER_TIME: Duration = Duration::from_secs(3);

/// How long a straggler's workflows get to stop by themselves, which takes several of its syncs.
const STRAGGLER_STOP_TIME: Duration = Duration::from_secs(1);

/// While nodes need this much more time for everything, groups are not moved just for balance.
const STARVED_ALLOWANCE: Duration = Duration::from_secs(2);

/// How this node stops leading a group.
enum Succession {
    HandOver(GroupMember),
    /// It falls silent, and the others elect a leader.
    Abdicate,
}

/// A group that this node leads.
#[derive(Clone)]
pub(crate) struct LedGroup {
    /// Identifies the session. A workflow must be restarted under a new one.
    pub session: u64,
    pub log: ClusterLog,
    /// Canceled when this node no longer leads the group (I5).
    pub ended: CancellationToken,
    /// Counts the workflows that use the session. It is closed when a handover begins.
    users: TaskTracker,
    pub handle: BufferGroup,
}

impl fmt::Debug for LedGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LedGroup {{ session: {} }}", self.session)
    }
}

/// Delays a handover for as long as it exists.
pub(crate) type GroupLease = TaskTrackerToken;

impl LedGroup {
    /// Registers a workflow, unless the session has ended or is being handed over.
    pub(crate) fn enter(&self) -> Option<GroupLease> {
        // Take the token first, so that either this sees the handover or the handover waits for it.
        let token = self.users.token();
        (!self.users.is_closed() && !self.ended.is_cancelled()).then_some(token)
    }
}

/// Serves each session of a group.
pub(super) async fn run(
    buffer: Arc<ClusterBuffer>,
    number: usize,
    group: BufferGroup,
    local: GroupMember,
) {
    let mut sessions = group.sessions();
    loop {
        let Some(session) = next_session(&mut sessions).await else {
            return;
        };
        let led = LedGroup {
            session: session.id,
            log: buffer
                .engine
                .attach_cluster_log(session.log, session.ended.clone()),
            ended: session.ended,
            users: TaskTracker::new(),
            handle: group.clone(),
        };
        let leading = serve(&buffer, number, &group, local, &led);
        // A handover ends the session, and must then still transfer the leadership.
        match led.ended.run_until_cancelled(leading).await.flatten() {
            Some(Succession::HandOver(successor)) => {
                hand_over(&buffer, number, &group, successor).await;
            }
            Some(Succession::Abdicate) => {
                withdraw(&buffer, number);
                timeout(STRAGGLER_STOP_TIME, led.users.wait())
                    .await
                    .unwrap_or_default();
                abdicate(&group).await;
            }
            None => {}
        }
        led.ended.cancel();
        buffer
            .led
            .send_if_modified(|all| all.remove(&number).is_some());
        buffer.engine.detach_cluster_log(&led.log);
    }
}

async fn next_session(
    sessions: &mut tokio::sync::watch::Receiver<Option<GroupSession>>,
) -> Option<GroupSession> {
    let is_open = |session: &Option<GroupSession>| {
        session
            .as_ref()
            .is_some_and(|session| !session.ended.is_cancelled())
    };
    sessions.wait_for(is_open).await.ok()?.clone()
}

/// Lends the group to the worker while its replicas do not conflict. Returns how another node
/// should take over, or `None` if this one should open a new session.
async fn serve(
    buffer: &ClusterBuffer,
    number: usize,
    group: &BufferGroup,
    local: GroupMember,
    led: &LedGroup,
) -> Option<Succession> {
    // I6: a group that has lost acknowledged messages accepts no more until an administrator acts.
    buffer.wait_for_conflict(number, group, false).await;
    buffer
        .led
        .send_modify(|all| drop(all.insert(number, led.clone())));

    tokio::select! {
        succession = lead(buffer, number, group, local) => Some(succession),
        () = buffer.wait_for_conflict(number, group, true) => None,
    }
}

/// Adjusts the replicas until another node should lead.
async fn lead(
    buffer: &ClusterBuffer,
    number: usize,
    group: &BufferGroup,
    local: GroupMember,
) -> Succession {
    let mut idle_since = None;
    let mut preferred_ready_since = None;
    loop {
        sleep(buffer.strain.pace(CHECK_INTERVAL)).await;
        let topology = buffer.topology().await;
        let desired = topology.desired_replicas(number);
        if desired.is_empty() {
            continue;
        }
        if let Err(error) = group.reconfigure(&desired).await {
            tracing::warn!(group = number, %error, "cannot change the replicas of a buffer group; retrying");
        }

        let candidates = group.successors();
        let Some(successor) = topology.best_successor(number, &candidates) else {
            preferred_ready_since = None;
            idle_since = None;
            continue;
        };

        // I14: leaving helps only if the others form a quorum without this node's disk.
        let fitness = buffer.fitness.own();
        let theirs = topology.fitness(successor);
        if fitness.should_yield_to(theirs) && candidates.len() > group.voters().len() / 2 {
            return Succession::Abdicate;
        }

        let is_idle = !fitness.runs_workflows && theirs.runs_workflows;
        let is_preferred = desired.first() == Some(&successor)
            && !theirs.is_straggler
            && theirs.slow_sync_ms().is_none()
            && buffer.strain.allowance() < STARVED_ALLOWANCE;
        if !topology.may_lead(number, local)
            || has_lasted(is_idle, &mut idle_since, IDLE_LEADER_TIME)
            || has_lasted(is_preferred, &mut preferred_ready_since, STABLE_TIME)
        {
            return Succession::HandOver(successor);
        }
    }
}

/// Tracks since when a condition has held, and returns whether that is at least `time` ago.
fn has_lasted(holds: bool, since: &mut Option<Instant>, time: Duration) -> bool {
    *since = holds.then(|| since.unwrap_or_else(Instant::now));
    since.is_some_and(|since| since.elapsed() >= time)
}

/// Takes a group from the worker, which then stops its workflows.
fn withdraw(buffer: &ClusterBuffer, number: usize) -> Option<LedGroup> {
    let mut withdrawn = None;
    buffer
        .led
        .send_modify(|all| withdrawn = all.remove(&number));
    let led = withdrawn?;

    tracing::info!(
        group = number,
        "handing a buffer group over to another node"
    );
    led.users.close();
    Some(led)
}

/// Withdraws a group from the worker, waits for its workflows to stop, and transfers the
/// leadership. If that fails, this node opens a new session.
pub(super) async fn hand_over(
    buffer: &ClusterBuffer,
    number: usize,
    group: &BufferGroup,
    to: GroupMember,
) {
    let Some(led) = withdraw(buffer, number) else {
        return;
    };

    // I5: the successor starts at once, so nothing may still be running here.
    if led
        .ended
        .run_until_cancelled(led.users.wait())
        .await
        .is_some()
        && let Err(error) = group.hand_over(to).await
    {
        tracing::warn!(group = number, %error, "cannot hand over a buffer group");
    }
}
