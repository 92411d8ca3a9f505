//! Handles RPCs from other replicas.

use std::{
    io,
    sync::{Arc, Weak},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_storage::channel::{RpcHandler, RpcRequest, RpcTopic};
use openraft::raft::AppendEntriesResponse;

use crate::{
    codec,
    host::ReplicaHost,
    repair,
    replica::Replica,
    rpc::{AppendResponse, GroupMessage, GroupRequest, ProbeResponse},
    survey,
    sync::{blocking, lock},
};

/// Serves the buffer groups' RPCs. They use the same topics as the metadata store's Raft group and
/// differ in their format byte, so all other calls are passed on to the store.
pub struct ReplicationRpcHandler {
    host: Weak<ReplicaHost>,
    metadata_store: Arc<dyn RpcHandler>,
}

impl ReplicationRpcHandler {
    /// The topics to route to this handler.
    pub const TOPICS: &[RpcTopic] = &[RpcTopic::RaftAppend, RpcTopic::RaftSnapshot];

    /// Creates a handler for a host's replicas.
    pub fn new(host: &Arc<ReplicaHost>, metadata_store: Arc<dyn RpcHandler>) -> Self {
        Self {
            host: Arc::downgrade(host),
            metadata_store,
        }
    }
}

fn find_replica(host: &ReplicaHost, request: &GroupRequest) -> Result<Arc<Replica>, String> {
    // A node that lost its directory must not answer for the replica that it used to be.
    if host.member().replica != request.replica {
        return Err("the replica no longer exists on this node".to_owned());
    }
    let group = host.group(request.group);
    let group = group.ok_or("this node has not started the buffer group")?;
    group.replica().map_err(|error| error.to_string())
}

#[async_trait]
impl RpcHandler for ReplicationRpcHandler {
    async fn handle(&self, call: RpcRequest, timeout: Duration) -> Result<Bytes, String> {
        if !codec::is_group_format(&call.body) {
            return self.metadata_store.handle(call, timeout).await;
        }
        let request: GroupRequest = codec::decode(&call.body).map_err(|error| error.to_string())?;
        let host = self.host.upgrade().ok_or("the node is stopping")?;
        // A removed node that is still running must not lead a group, or keep it from recovering.
        if !host.is_cluster_member(call.from) {
            return Err("the caller is not a member of the cluster".to_owned());
        }
        let response = if let GroupMessage::Survey = request.message {
            let replicas = host.groups().into_iter().flat_map(|group| group.replica());
            let reports = replicas.map(|replica| survey::report(&replica, call.from));
            codec::encode(&reports.collect::<Vec<_>>())
        } else {
            let replica = find_replica(&host, &request)?;
            drop(host);
            let is_conflicting = request
                .claim
                .is_some_and(|claim| lock(&replica.log.history).conflicts_with(&claim));
            if is_conflicting {
                refuse(&replica, &request.message).await
            } else {
                respond(&replica, request.message).await
            }
        };
        response.map(Bytes::from).map_err(|error| error.to_string())
    }
}

/// I6: a replica with a conflicting history gets no vote and no data, and may overwrite nothing.
async fn refuse(replica: &Replica, message: &GroupMessage) -> io::Result<Vec<u8>> {
    match message {
        GroupMessage::Probe => codec::encode(&ProbeResponse {
            is_conflicting: true,
            ..replica.probe().await?
        }),
        _ => Err(io::Error::other("the replicas' histories conflict")),
    }
}

async fn respond(replica: &Replica, message: GroupMessage) -> io::Result<Vec<u8>> {
    let (raft, files) = (&replica.raft, Arc::clone(&replica.files));
    match message {
        GroupMessage::Append(request) => {
            let result = replica.append_entries(request).await?;
            if !matches!(result, AppendEntriesResponse::HigherVote(_)) {
                replica.liveness.record_leader();
            }
            codec::encode(&AppendResponse {
                result,
                available_bytes: replica.available_bytes(),
                sync_time: replica.log.sync_times.sustained(),
            })
        }
        GroupMessage::Vote(request) => {
            let bound = || io::Error::other("the replica has recently heard from a leader");
            if replica.liveness.is_bound_to_leader() {
                return Err(bound());
            }
            if request.last_log_id < replica.log.vote_floor()? {
                return Err(io::Error::other("the candidate's log is outdated"));
            }
            let response = raft.vote(request).await.map_err(io::Error::other)?;
            if response.vote_granted && !replica.liveness.try_grant(response.vote) {
                return Err(bound());
            }
            codec::encode(&response)
        }
        GroupMessage::Keepalive(vote) => {
            codec::encode(&(replica.metrics().vote == vote && replica.liveness.try_confirm(vote)))
        }
        GroupMessage::Probe => codec::encode(&replica.probe().await?),
        GroupMessage::Elect if !replica.may_campaign().await? => {
            Err(io::Error::other("the replica has not caught up"))
        }
        GroupMessage::Elect => {
            codec::encode(&raft.trigger().elect().await.map_err(io::Error::other)?)
        }
        GroupMessage::MissingSegments(state) => {
            codec::encode(&blocking(move || files.prepare_transfer(&state)).await?)
        }
        GroupMessage::Chunk(chunk) => {
            codec::encode(&blocking(move || files.receive(&chunk)).await?)
        }
        GroupMessage::Install { vote, state } => {
            let snapshot = state.to_snapshot()?;
            if !blocking(move || Ok(files.missing_segments(&state).is_empty())).await? {
                return Err(io::Error::other("a segment of the snapshot is incomplete"));
            }
            let installed = raft.install_full_snapshot(vote, snapshot).await;
            codec::encode(&installed.map_err(io::Error::other)?)
        }
        GroupMessage::Read(range) => codec::encode(&repair::read_range(replica, range).await?),
        GroupMessage::Checkpoint => {
            let checkpoint = files.checkpoints().borrow().clone();
            codec::encode(&(checkpoint, replica.metrics().vote))
        }
        GroupMessage::Survey => Err(io::Error::other("a survey is answered by the host")),
    }
}
