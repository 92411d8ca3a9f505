//! Handles RPCs from other replicas.

use std::{
    io,
    sync::{Arc, Weak},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_storage::{
    channel::{RpcHandler, RpcRequest, RpcTopic},
    internal::{AppendReply, VoteCall},
};
use openraft::raft::{AppendEntriesRequest, SnapshotResponse, VoteResponse};
use tokio::time::timeout;

use crate::{
    codec,
    files::SegmentChunk,
    host::ReplicaHost,
    repair,
    replica::Replica,
    rpc::{
        AppendResponse, Elect, GroupMessage, GroupRequest, GroupRpc, Install, Keepalive,
        KeepaliveResponse, LatestCheckpoint, MissingSegments, PipelinedAppend, Probe,
        ProbeResponse, Recipient, SegmentRange, Survey,
    },
    survey,
    sync::{blocking, lock},
    timing::{APPEND_TIMEOUT, VOTER_LEASE},
    type_config::{GroupTypes, next_index},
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
    if request.recipient != Recipient::Replica(host.member().replica) {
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
        let request: GroupRequest =
            codec::decode_shared(&call.body).map_err(|error| error.to_string())?;
        let host = self.host.upgrade().ok_or("the node is stopping")?;
        // A removed node that is still running must not lead a group, or keep it from recovering.
        if !host.is_cluster_member(call.from) {
            return Err("the caller is not a member of the cluster".to_owned());
        }
        let response = if let GroupMessage::Survey(Survey) = request.message {
            let replicas = host.groups().into_iter().flat_map(|group| group.replica());
            let reports = replicas.map(|replica| survey::report(&replica, call.from));
            reply::<Survey>(&reports.collect())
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
        GroupMessage::Probe(Probe) => reply::<Probe>(&ProbeResponse {
            is_conflicting: true,
            ..replica.probe().await?
        }),
        _ => Err(io::Error::other("the replicas' histories conflict")),
    }
}

/// Encodes the response to a request of type `R`.
fn reply<R: GroupRpc>(response: &R::Response) -> io::Result<Vec<u8>> {
    codec::encode(response)
}

async fn respond(replica: &Replica, message: GroupMessage) -> io::Result<Vec<u8>> {
    let files = Arc::clone(&replica.files);
    match message {
        GroupMessage::Append(request) => {
            reply::<AppendEntriesRequest<_>>(&append(replica, request).await?)
        }
        GroupMessage::Pipelined(PipelinedAppend(request)) => {
            reply::<PipelinedAppend>(&append_in_order(replica, request).await?)
        }
        GroupMessage::Vote(call) => reply::<VoteCall>(&vote(replica, call).await?),
        GroupMessage::Keepalive(Keepalive(vote)) => {
            let extension = replica.confirm(vote);
            reply::<Keepalive>(&KeepaliveResponse {
                is_confirmed: extension.is_some(),
                extension: extension.unwrap_or_default(),
            })
        }
        GroupMessage::Probe(Probe) => reply::<Probe>(&replica.probe().await?),
        GroupMessage::Elect(Elect) => reply::<Elect>(&elect(replica).await?),
        GroupMessage::MissingSegments(MissingSegments(state)) => {
            reply::<MissingSegments>(&blocking(move || files.prepare_transfer(&state)).await?)
        }
        GroupMessage::Chunk(chunk) => {
            reply::<SegmentChunk>(&blocking(move || files.receive(&chunk)).await?)
        }
        GroupMessage::Install(request) => reply::<Install>(&install(replica, request).await?),
        GroupMessage::Read(range) => {
            reply::<SegmentRange>(&repair::read_range(replica, range).await?)
        }
        GroupMessage::Checkpoint(LatestCheckpoint) => {
            let checkpoint = files.checkpoints().borrow().clone();
            reply::<LatestCheckpoint>(&(checkpoint, replica.metrics().vote))
        }
        GroupMessage::Survey(Survey) => Err(io::Error::other("a survey is answered by the host")),
    }
}

async fn append(
    replica: &Replica,
    request: AppendEntriesRequest<GroupTypes>,
) -> io::Result<AppendResponse> {
    let leader = request.vote;
    let result = replica.append_entries(request).await?;
    // I5: the leader would count the answer toward its lease.
    if result.accepts_leader() && !replica.liveness.try_confirm(leader, Duration::ZERO) {
        return Err(io::Error::other("the replica has voted for a successor"));
    }

    Ok(AppendResponse {
        result,
        available_bytes: replica.available_bytes(),
        sync_time: replica.log.sync_times().typical(),
        extension: replica.confirm(leader).unwrap_or_default(),
        restores_order: true,
    })
}

async fn append_in_order(
    replica: &Replica,
    request: AppendEntriesRequest<GroupTypes>,
) -> io::Result<AppendResponse> {
    let preceding = replica
        .log
        .wait_until_it_reaches(next_index(request.prev_log_id));
    timeout(APPEND_TIMEOUT, preceding).await?;

    let response = append(replica, request).await?;
    if response.result == AppendReply::Conflict {
        // The preceding request may yet succeed, and openraft would then find the two at odds.
        return Err(io::Error::other("the preceding entries have not arrived"));
    }
    Ok(response)
}

async fn vote(replica: &Replica, request: VoteCall) -> io::Result<VoteResponse<GroupTypes>> {
    let bound = || io::Error::other("the replica has recently heard from a leader");
    if replica.liveness.is_bound_to_leader() {
        return Err(bound());
    }
    if request.last_log_id < replica.log.vote_floor()? {
        return Err(io::Error::other("the candidate's log is outdated"));
    }

    let response = request.put_to(&replica.raft, VOTER_LEASE).await;
    let response = response.map_err(io::Error::other)?;
    if response.vote_granted && !replica.liveness.try_grant(response.vote) {
        return Err(bound());
    }
    Ok(response)
}

async fn elect(replica: &Replica) -> io::Result<()> {
    if !replica.may_campaign().await? {
        return Err(io::Error::other("the replica has not caught up"));
    }
    replica
        .raft
        .trigger()
        .elect(false)
        .await
        .map_err(io::Error::other)
}

async fn install(replica: &Replica, request: Install) -> io::Result<SnapshotResponse<GroupTypes>> {
    let Install { vote, state } = request;
    let snapshot = state.clone().into_snapshot();

    // On a slow disk, earlier entries may still be queued. Applying them would spoil the received
    // segments after this check, and that stops the replica.
    let committed = replica
        .raft
        .with_raft_state(|state| state.local_committed().copied())
        .await
        .map_err(io::Error::other)?;
    let mut applied = replica.raft.watch_apply_progress();
    let applied = applied.wait_until_ge(&committed).await;
    applied.map_err(io::Error::other)?;

    let files = Arc::clone(&replica.files);
    if !blocking(move || Ok(files.missing_segments(&state).is_empty())).await? {
        return Err(io::Error::other("a segment of the snapshot is incomplete"));
    }

    replica
        .raft
        .install_full_snapshot(vote, snapshot)
        .await
        .map_err(io::Error::other)
}
