//! Forwards push requests that arrive at a node that does not own their workflow. Each is sent to
//! the owner over the cluster channel, and the client receives the owner's response (I1).

mod batch;
mod wire;

use std::{
    collections::HashSet,
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::future::join_all;
use hermod_api::{
    ForwardOutcome, ForwardedRequest, ForwardedResponse, PushSourceLocation, handle_forwarded,
};
use hermod_host::node::ServerBackend;
use hermod_sdk::PushProtocol;
use hermod_storage::channel::{RpcError, RpcHandler, RpcRequest, RpcTopic};
use serde::de::IgnoredAny;
use tokio::time::{sleep, timeout};

use super::{
    peers::{self, PeerNode},
    rpc::{NodeRuntimeRequest, call_peer},
};
use crate::{
    base::mutex::lock,
    context::{PlatformContext, workflow_lease_name},
    documents::{
        compatibility::CLUSTER_BUFFER,
        paths::{EndpointDirectory, WorkflowEndpoint},
    },
    metadata::leases::LeaseKeeper,
};
use batch::PushBatcher;
use wire::PushEnvelope;

/// The outcome while a workflow has no owner.
const OWNER_UNKNOWN: ForwardOutcome = ForwardOutcome::OwnerUnknown {
    retry_after: Duration::from_secs(1),
};

/// Interval between checks of the lease while a forwarded request is unanswered.
const LEASE_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// How long a suspect node has to show that it is responsive.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// The same for a node that has been replaced as the owner, and has yet to respond to a request.
const REPLACED_PROBE_TIMEOUT: Duration = Duration::from_millis(500);

/// Forwards push requests to other nodes.
pub(crate) struct PushForwarder {
    context: Arc<PlatformContext>,
    paths: Arc<EndpointDirectory>,
    /// The nodes that were slow or unreachable. They are probed before they get another request,
    /// because a request that was never sent can be passed to the next owner.
    suspects: Mutex<HashSet<u64>>,
    batcher: PushBatcher,
}

impl PushForwarder {
    pub(crate) fn new(context: Arc<PlatformContext>, paths: Arc<EndpointDirectory>) -> Self {
        Self {
            batcher: PushBatcher::new(context.tasks.clone()),
            context,
            paths,
            suspects: Mutex::default(),
        }
    }

    /// Looks up whether any workflow owns the path.
    pub(crate) async fn locate(&self, protocol: PushProtocol, path: &str) -> PushSourceLocation {
        let endpoint = WorkflowEndpoint::Path(protocol, path.to_owned());
        self.paths.locate(self.context.registry(), &endpoint).await
    }

    /// Returns whether the path belongs to a stopped workflow, according to this node's replica.
    pub(crate) fn is_stopped(&self, protocol: PushProtocol, path: &str) -> bool {
        let endpoint = WorkflowEndpoint::Path(protocol, path.to_owned());
        self.paths.is_stopped(&endpoint)
    }

    pub(crate) async fn forward(self: &Arc<Self>, request: ForwardedRequest) -> ForwardOutcome {
        let endpoint = WorkflowEndpoint::Path(request.protocol, request.path.clone());
        let Some(workflow) = self.paths.workflow(&endpoint) else {
            let is_stopped = self.paths.is_stopped(&endpoint);
            return if is_stopped {
                OWNER_UNKNOWN
            } else {
                ForwardOutcome::Nobody
            };
        };
        let (forwarder, id) = (self.clone(), workflow.clone());
        let send = move |requests: Vec<ForwardedRequest>| async move {
            let count = requests.len();
            match forwarder.send(&id, requests).await {
                Ok(responses) => responses.into_iter().map(ForwardOutcome::Answer).collect(),
                Err(failure) => vec![failure; count],
            }
        };
        // I13: a batch is answered as a whole, so a request that waits for a sink would delay the
        // others. Earlier releases cannot read a batch.
        if request.body.len() <= batch::BODY_BYTES_MAX
            && !self.paths.awaits_delivery(&workflow)
            && self.context.compatibility.all_support(CLUSTER_BUFFER)
        {
            return self.batcher.forward(&workflow, request, send).await;
        }
        let outcome = send(vec![request]).await.pop();
        outcome.unwrap_or(ForwardOutcome::OutcomeUnknown)
    }

    /// Sends requests to their workflow's owner in one call. An error applies to all of them.
    async fn send(
        &self,
        workflow: &str,
        requests: Vec<ForwardedRequest>,
    ) -> Result<Vec<ForwardedResponse>, ForwardOutcome> {
        let lease = self.context.lease(workflow).await.ok_or(OWNER_UNKNOWN)?;
        let owner = lease.live_owner(self.context.store().now_ms());
        // Otherwise the workflow is starting on this node, or has no owner.
        let owner = owner.filter(|owner| owner.node != self.context.owner.node);
        let peer = peers::find(&self.context, owner.ok_or(OWNER_UNKNOWN)?.node).await;
        let peer = peer.ok_or(OWNER_UNKNOWN)?;
        if !self.is_responsive(&peer, workflow).await {
            return Err(ForwardOutcome::OwnerUnreachable);
        }
        let deadlines_ms = requests.iter().map(|request| request.deadline_ms);
        let timeout = Duration::from_millis(deadlines_ms.max().unwrap_or_default());
        let envelope = PushEnvelope {
            workflow: workflow.to_owned(),
            epoch: lease.epoch,
            requests,
        };
        let body = envelope
            .encode()
            .or(Err(ForwardOutcome::OwnerUnreachable))?;
        let count = envelope.requests.len();
        drop(envelope);
        let call = peers::call(&self.context, &peer, RpcTopic::Push, body);
        let response = tokio::select! {
            biased;
            response = self.context.metadata.channel.call(&peer.address, call, timeout) => response,
            () = self.wait_until_replaced(workflow, &peer) => return Err(ForwardOutcome::OutcomeUnknown),
        };
        if matches!(response, Ok(_) | Err(RpcError::Refused { .. })) {
            lock(&self.suspects).remove(&peer.id);
        } else {
            lock(&self.suspects).insert(peer.id);
        }
        match response {
            Ok(body) => {
                wire::decode_responses(&body, count).or(Err(ForwardOutcome::OutcomeUnknown))
            }
            Err(RpcError::Refused { .. }) => Err(OWNER_UNKNOWN),
            Err(RpcError::Unreachable { .. }) => Err(ForwardOutcome::OwnerUnreachable),
            Err(RpcError::Unknown { .. }) => Err(ForwardOutcome::OutcomeUnknown),
        }
    }

    /// Returns whether a node is not suspect, or responds to a probe.
    async fn is_responsive(&self, peer: &PeerNode, workflow: &str) -> bool {
        if self.context.metadata.links.is_isolated(peer.id) {
            return false;
        }
        if !lock(&self.suspects).contains(&peer.id) {
            return true;
        }
        let is_responsive = self.probe(peer, workflow, PROBE_TIMEOUT).await;
        if is_responsive {
            lock(&self.suspects).remove(&peer.id);
        }
        is_responsive
    }

    async fn probe(&self, peer: &PeerNode, workflow: &str, limit: Duration) -> bool {
        let workflow = workflow.to_owned();
        let probe = NodeRuntimeRequest::Status { workflow };
        let probe = call_peer::<IgnoredAny>(&self.context, peer, probe);
        let limit = limit + self.context.metadata.strain().allowance();
        matches!(timeout(limit, probe).await, Ok(Ok(_)))
    }

    /// Waits until another node has taken a workflow from `owner`, and `owner` is frozen or
    /// unreachable. After a planned handover, its response is still on its way.
    async fn wait_until_replaced(&self, workflow: &str, owner: &PeerNode) {
        loop {
            sleep(LEASE_CHECK_INTERVAL + self.context.metadata.strain().allowance()).await;
            lock(&self.suspects).insert(owner.id);
            let lease = self.context.lease(workflow).await;
            if lease.is_some_and(|lease| lease.node != owner.id)
                && !self.probe(owner, workflow, REPLACED_PROBE_TIMEOUT).await
            {
                return;
            }
        }
    }
}

/// Handles push requests forwarded by other nodes.
pub(crate) struct ForwardedPushHandler {
    // Weak, to avoid a reference cycle through the forwarder that the server backend holds.
    pub backend: Weak<ServerBackend>,
    pub leases: Arc<LeaseKeeper>,
}

#[async_trait]
impl RpcHandler for ForwardedPushHandler {
    async fn handle(&self, call: RpcRequest, timeout: Duration) -> Result<Bytes, String> {
        let envelope = PushEnvelope::decode(&call.body)
            .map_err(|error| format!("invalid request: {error}"))?;
        let lease = workflow_lease_name(&envelope.workflow);
        if !self.leases.covers(&lease, envelope.epoch) {
            return Err("the workflow has moved; no part of this request was stored".to_owned());
        }
        let backend = self.backend.upgrade().ok_or("the node is stopping")?;
        let responses = envelope.requests.into_iter().map(|mut request| {
            request.deadline_ms = request.deadline_ms.min(timeout.as_millis() as u64);
            handle_forwarded(&*backend, request)
        });
        wire::encode_responses(&join_all(responses).await).map_err(|error| error.to_string())
    }
}
