//! The cluster, as the one who knows best sees it: the leader hears every member, a follower only the leader.

use std::time::Duration;

use futures_util::future::join_all;
use hermod_api::platform::{Cluster, Member};
use hermod_storage::{Raft, Role, registry::Worker};
use serde_json::Value;
use tokio::time::timeout;

use super::{
    core::{Core, hex, of_hex},
    life, peers,
    question::{self, Work},
};

/// A voter that was not heard for so long is not counted on; the pages count the same.
const HEARD_MAX: Duration = Cluster::HEARD_MAX;

/// How long a member may take to answer before it counts as unreachable.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// Describes the cluster, as the leader sees it if it answers, and else as this node does.
pub(super) async fn cluster(core: &Core) -> Cluster {
    let Some(raft) = &core.metadata.raft else {
        return as_seen_here(core).await;
    };
    let leader = raft.status().leader;
    let mut cluster = if leader == Some(raft.id()) {
        as_seen_here(core).await
    } else if let Some(leader) = leader
        && let Some(cluster) = ask(core, leader).await
        && is_led_by(&cluster, leader)
    {
        Cluster {
            node: core.name.clone(),
            ..cluster
        }
    } else {
        poll_members(core).await
    };
    // Raft notices a lost majority only after its election timeout.
    if !cluster.hears_majority() {
        (cluster.writable, cluster.survives) = (false, 0);
    }
    cluster
}

fn is_led_by(cluster: &Cluster, node: u64) -> bool {
    let is_leader = |member: &Member| member.role == "leader" && member.id == hex(node);
    cluster.members.iter().any(is_leader)
}

async fn ask(core: &Core, node: u64) -> Option<Cluster> {
    let peer = peers::find(core, node).await?;
    let answer = timeout(ANSWER_TIMEOUT, question::ask(core, &peer, Work::Cluster));
    answer.await.ok()?.ok()
}

/// Asks every member. Followers do not hear each other, so without a leader that is the only way to tell an election from a
/// lost quorum.
async fn poll_members(core: &Core) -> Cluster {
    let mut cluster = as_seen_here(core).await;
    let polls = cluster.members.iter_mut().map(|member| async move {
        let Some(node) = of_hex(&member.id).filter(|node| *node != core.owner.node) else {
            return;
        };
        member.heard_ms_ago = match ask(core, node).await {
            Some(_) => Some(0),
            None => member
                .heard_ms_ago
                .filter(|ago| Duration::from_millis(*ago) >= HEARD_MAX),
        };
    });
    join_all(polls.collect::<Vec<_>>()).await;
    cluster
}

/// Describes the cluster as this node sees it.
pub(super) async fn as_seen_here(core: &Core) -> Cluster {
    let writable = core.store().health().writable;
    let workers = core.registry().workers().await.unwrap_or_default();
    let workers: Vec<Worker> = workers.into_iter().map(|(_, worker)| worker).collect();
    let (leader, term, survives, members) = match &core.metadata.raft {
        Some(raft) => of_group(raft, &workers),
        None => (None, None, 0, of_database(core, &workers)),
    };
    Cluster {
        node: core.name.clone(),
        leader,
        term,
        writable,
        survives,
        members,
    }
}

type Seen = (Option<String>, Option<u64>, u32, Vec<Member>);

fn of_group(raft: &Raft, workers: &[Worker]) -> Seen {
    let status = raft.status();
    let leader = status.members.iter().find(|member| member.leader);
    let leader = leader.map(|leader| leader.name.clone());
    let voters = status.members.iter().filter(|member| member.voter);
    let is_heard =
        |member: &&hermod_storage::Member| member.silent.is_some_and(|silent| silent < HEARD_MAX);
    // Only who is heard is counted on: what nobody knows is no reserve.
    let heard = voters.clone().filter(is_heard).count();
    let survives = heard.saturating_sub(voters.count() / 2 + 1);
    let members = status.members.iter().map(|member| {
        let id = hex(member.id);
        let worker = workers
            .iter()
            .find(|worker| worker.node.as_deref() == Some(&*id));
        Member {
            version: worker.and_then(|worker| text(worker, "version")),
            disk: worker.and_then(life::disk),
            role: role(member, status.id, status.role).to_owned(),
            name: member.name.clone(),
            address: member.address.clone(),
            voter: member.voter,
            heard_ms_ago: member.silent.map(|silent| silent.as_millis() as u64),
            id,
        }
    });
    let survives = u32::try_from(survives).unwrap_or(0);
    (leader, Some(status.term), survives, members.collect())
}

/// Nodes that share a database: how many may be lost is the database's affair.
fn of_database(core: &Core, workers: &[Worker]) -> Vec<Member> {
    let now_ms = core.store().now_ms();
    let members = workers.iter().filter_map(|worker| {
        Some(Member {
            name: worker.name.clone(),
            id: worker.node.clone()?,
            address: text(worker, "address").unwrap_or_default(),
            role: "client".to_owned(),
            voter: false,
            heard_ms_ago: worker.seen_ms.map(|seen| now_ms.saturating_sub(seen)),
            version: text(worker, "version"),
            disk: life::disk(worker),
        })
    });
    members.collect()
}

fn text(worker: &Worker, name: &str) -> Option<String> {
    let value = worker.more.get(name).and_then(Value::as_str);
    value.map(str::to_owned)
}

fn role(member: &hermod_storage::Member, me: u64, mine: Role) -> &'static str {
    match (member.leader, member.voter) {
        (true, _) => "leader",
        (_, false) => "learner",
        _ if member.id == me && mine == Role::Candidate => "candidate",
        _ => "follower",
    }
}
