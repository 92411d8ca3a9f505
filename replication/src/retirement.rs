//! Deletes the data of a replica that has been removed from its group (I9).
//!
//! A leader tells a removed replica nothing, so one that hears from no leader asks all nodes. It
//! keeps its vote and the position at which its log ended, and can be added again like a new one.

use std::{io, time::Duration};

use tokio::time::sleep;

use crate::{replica::Replica, survey, type_config::GroupVote};

/// How long a replica goes without a leader before it asks. It exceeds an extended lease, so the
/// answer cannot come from the predecessor of a leader that has added this replica again.
const SILENCE: Duration = Duration::from_secs(5);

/// Waits until the replica has data, and its group has a leader and a quorum without it.
pub(crate) async fn wait_until_removed(replica: &Replica) {
    let is_abandoned = || {
        let (metrics, liveness) = (replica.metrics(), &replica.liveness);
        let silence = liveness.leader_silence();
        silence.unwrap_or_else(|| liveness.uptime()) >= SILENCE
            && !metrics.state.is_leader()
            && (metrics.last_log_index.is_some() || metrics.last_applied.is_some())
            && !replica.files.is_being_backed_up()
    };
    loop {
        sleep(SILENCE / 2).await;
        if is_abandoned() && confirm_removal(replica).await.is_some() && is_abandoned() {
            return;
        }
    }
}

/// Returns the vote of a leader that has committed more than this replica has, without it.
async fn confirm_removal(replica: &Replica) -> Option<GroupVote> {
    let last_log = replica.log.last_log_id().await.ok()?;
    let reports = survey::own_group(&replica.client).await;
    let leader = reports.into_iter().find(|report| {
        report.leads_without_caller && !report.members.contains(&replica.client.local)
    })?;

    if replica
        .client
        .probe(leader.member)
        .await
        .ok()?
        .is_conflicting
    {
        // I6: this may be the only copy of acknowledged messages.
        replica.suspects.insert(leader.member);
        return None;
    }
    (leader.applied >= last_log).then_some(leader.vote)
}

/// Deletes a stopped replica's entries and segments, if it is still not a member.
pub(crate) async fn delete_data(replica: &Replica) -> io::Result<()> {
    // I1: it may have been added, and have acknowledged entries, just before it stopped.
    let Some(vote) = confirm_removal(replica).await else {
        return Ok(());
    };
    let mut log = replica.log.clone();
    log.raise_vote(vote).await?;
    if let Some(floor) = log.last_log_id().await?.max(log.vote_floor()?) {
        log.discard(floor).await?;
    }
    tracing::info!(group = %replica.client.group, "this node is no longer a replica of a buffer group; deleted its copy");
    Ok(())
}
