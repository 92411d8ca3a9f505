//! Bootstrapping a Raft group and joining an existing one. A mistake here causes a split brain.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use openraft::errors::{InitializeError, RaftError as CoreError};
use tokio::time::{Instant, sleep, timeout_at};

use super::{
    RaftError, handler,
    identity::{self, FoundingMember},
    membership,
    node::{KnownLeader, RaftNode},
    rpc::{RaftHello, RaftMembershipRequest, RaftMembershipResponse},
    type_config::RaftPeer,
};
use crate::channel::RpcTopic;

/// Timeout for one request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay between rounds of requests.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// How long a learner waits for the log entry that adds it before it repeats its join request. A
/// repeated request from an existing member would promote it to voter.
const LEARNER_JOIN_WAIT: Duration = Duration::from_secs(10);

/// Bootstraps or joins the group, as needed.
pub(crate) async fn run(node: Arc<RaftNode>) {
    let mut list_mismatch = node.peer_list_mismatch.subscribe();
    let formed = tokio::select! {
        formed = bootstrap_or_join(&node) => formed,
        Ok(Some(RaftPeer { name, address })) = async {
            list_mismatch.wait_for(Option::is_some).await.map(|peer| peer.clone())
        } => Err(RaftError::ListsDiffer { name, address }),
        () = node.cancel.cancelled() => return,
    };
    if let Err(error) = &formed {
        node.fail(&error.to_string());
    } else {
        node.cancel.run_until_cancelled(node.wait_for_clock()).await;
    }
    node.formed.send_replace(Some(formed.map_err(Arc::new)));
}

async fn bootstrap_or_join(node: &RaftNode) -> Result<(), RaftError> {
    let identity_record = node.identity.record();
    if identity_record.cluster != 0 {
        // The node may have crashed after storing the peer list but before initializing the log.
        if node.log.is_pristine() && !identity_record.founders.is_empty() {
            initialize(node, &identity_record.founders).await?;
        }
        return await_membership(node).await;
    }
    if !node.log.is_pristine() {
        return Err(RaftError::Malformed {
            what: node.options.dir.display().to_string(),
            reason: "the directory contains a log but no matching cluster identity".into(),
        });
    }
    if let Some(address) = &node.options.join {
        return join(node, address).await;
    }
    if node.options.founders.is_empty() {
        return bootstrap_cluster(node, vec![(node.id, node.peer())]).await;
    }
    discover_founders(node).await
}

/// Bootstraps a cluster from a peer list. Every member on the list does the same.
async fn bootstrap_cluster(
    node: &RaftNode,
    founders: Vec<FoundingMember>,
) -> Result<(), RaftError> {
    let cluster = identity::cluster_id(&founders);
    node.identity.set_cluster(cluster, founders.clone())?;
    node.cluster.store(cluster, Ordering::Release);
    initialize(node, &founders).await?;
    await_membership(node).await
}

async fn initialize(node: &RaftNode, founders: &[FoundingMember]) -> Result<(), RaftError> {
    let members: BTreeMap<_, _> = founders.iter().cloned().collect();
    match node.raft.initialize(members).await {
        // Another founding member has already initialized the group with the same list.
        Ok(()) | Err(CoreError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
        Err(error) => Err(RaftError::core(error)),
    }
}

/// Exchanges hellos with the founding members until all of them have responded.
async fn discover_founders(node: &RaftNode) -> Result<(), RaftError> {
    let own_hello = handler::hello(node);
    let peers = node.options.founder_peers();
    if !peers.contains(&node.peer()) {
        return Err(RaftError::NotListed {
            name: node.options.name.clone(),
        });
    }
    loop {
        let mut founders = vec![(node.id, node.peer())];
        let mut clusters = Vec::new();
        for peer in peers.iter().filter(|peer| **peer != own_hello.peer) {
            let response = node.request::<_, RaftHello>(
                0,
                &peer.address,
                RpcTopic::Hello,
                &own_hello,
                REQUEST_TIMEOUT,
            );
            let hello = match response.await {
                Ok(hello) => hello,
                Err(error) => {
                    tracing::info!(peer = peer.name, %error, "waiting for a founding member");
                    continue;
                }
            };
            if hello.founders.contains(&(node.id, node.peer()))
                && identity::cluster_id(&hello.founders) == hello.cluster
            {
                // The peer has already bootstrapped the cluster, with this node as a member.
                return bootstrap_cluster(node, hello.founders).await;
            }
            if hello.cluster != 0 {
                clusters.push((hello.cluster, peer.address.clone()));
            } else if hello.peer_list_hash != own_hello.peer_list_hash {
                // Differing lists could produce two separate clusters.
                return Err(RaftError::ListsDiffer {
                    name: peer.name.clone(),
                    address: peer.address.clone(),
                });
            }
            if hello.peer != *peer {
                return Err(RaftError::Impostor {
                    address: peer.address.clone(),
                    name: peer.name.clone(),
                    found: hello.peer.name,
                });
            }
            founders.push((hello.id, hello.peer));
        }
        if founders.len() == peers.len() {
            let cluster = identity::cluster_id(&founders);
            match clusters.iter().find(|(other, _)| *other != cluster) {
                // Every peer is pristine or has bootstrapped with this same list.
                None => return bootstrap_cluster(node, founders).await,
                Some((_, address)) => return join(node, address).await,
            }
        }
        if let Some((_, address)) = clusters.first()
            && try_join(node, address).await?
        {
            return Ok(());
        }
        sleep(RETRY_INTERVAL).await;
    }
}

/// Joins a cluster through any of its members. Never bootstraps a new one.
async fn join(node: &RaftNode, seed_address: &str) -> Result<(), RaftError> {
    let mut address = seed_address.to_string();
    loop {
        match request_join(node, &address).await? {
            JoinOutcome::Joined => return await_membership(node).await,
            JoinOutcome::Redirect(leader) => address = leader,
            // The leader may be gone; any member knows its successor.
            JoinOutcome::RetryLater => seed_address.clone_into(&mut address),
        }
        sleep(RETRY_INTERVAL).await;
    }
}

/// Makes a single attempt to join, while it is not yet certain that a cluster exists.
async fn try_join(node: &RaftNode, address: &str) -> Result<bool, RaftError> {
    match request_join(node, address).await? {
        JoinOutcome::Joined => await_membership(node).await?,
        JoinOutcome::Redirect(leader) => join(node, &leader).await?,
        JoinOutcome::RetryLater => return Ok(false),
    }
    Ok(true)
}

enum JoinOutcome {
    /// The node is a member, with the role it requested.
    Joined,
    Redirect(String),
    RetryLater,
}

async fn request_join(node: &RaftNode, address: &str) -> Result<JoinOutcome, RaftError> {
    let request = RaftMembershipRequest::Join((node.id, node.peer()));
    let response = node.request::<_, RaftMembershipResponse>(
        0,
        address,
        RpcTopic::Membership,
        &request,
        REQUEST_TIMEOUT,
    );
    match response.await {
        Ok(RaftMembershipResponse::Joined { cluster, voter }) => {
            node.identity.set_cluster(cluster, Vec::new())?;
            node.cluster.store(cluster, Ordering::Release);
            Ok(if voter || !node.wants_vote {
                JoinOutcome::Joined
            } else {
                JoinOutcome::RetryLater
            })
        }
        Ok(RaftMembershipResponse::NotLeader {
            address: Some(leader),
        }) => Ok(JoinOutcome::Redirect(leader)),
        Ok(RaftMembershipResponse::NameTaken) => Err(RaftError::NameTaken {
            name: node.options.name.clone(),
        }),
        Ok(RaftMembershipResponse::Refused { reason }) => Err(RaftError::Refused { reason }),
        Ok(RaftMembershipResponse::Busy { reason }) => {
            tracing::info!(address, reason, "waiting to join");
            Ok(JoinOutcome::RetryLater)
        }
        Ok(RaftMembershipResponse::Done | RaftMembershipResponse::NotLeader { address: None }) => {
            Ok(JoinOutcome::RetryLater)
        }
        Err(error) => {
            tracing::info!(address, %error, "waiting to join");
            Ok(JoinOutcome::RetryLater)
        }
    }
}

/// Waits for a leader, and ensures that the membership has this node's current name and address.
async fn await_membership(node: &RaftNode) -> Result<(), RaftError> {
    let join_wait = if node.wants_vote {
        Duration::ZERO
    } else {
        LEARNER_JOIN_WAIT
    };
    let mut retry_at = Instant::now() + join_wait;
    loop {
        let metrics = node.metrics();
        let members = metrics.membership_config.membership();
        let recorded = members.get_node(&node.id);
        let is_only_member = members.nodes().count() == 1;
        match recorded {
            Some(recorded) if *recorded == node.peer() => {
                if node.leader() != KnownLeader::Unknown {
                    return Ok(());
                }
            }
            Some(_) if is_only_member => {
                if node.leader() == KnownLeader::Local {
                    let deadline = Instant::now() + node.options.write_timeout;
                    let updated = membership::update_sole_member(&node.raft, node.id, node.peer());
                    if let Ok(Err(error)) = timeout_at(deadline, updated).await {
                        tracing::warn!(%error, "could not update the address yet");
                    }
                }
            }
            Some(recorded) => {
                return Err(RaftError::AddressChanged {
                    name: recorded.name.clone(),
                    address: recorded.address.clone(),
                });
            }
            // The node may have crashed after requesting to join but before becoming a voter.
            None => {
                if let Some(address) = &node.options.join
                    && Instant::now() >= retry_at
                {
                    request_join(node, address).await?;
                    retry_at = Instant::now() + join_wait;
                }
            }
        }
        let is_voter = members.voter_ids().any(|id| id == node.id);
        if recorded.is_some()
            && node.wants_vote
            && !is_voter
            && let Some(address) = &node.options.join
        {
            request_join(node, address).await?;
        }
        sleep(RETRY_INTERVAL / 4).await;
    }
}
