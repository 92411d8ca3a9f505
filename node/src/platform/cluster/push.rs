//! Forwards push requests that arrive at a node that does not own their workflow. Each is sent to
//! the owner over the cluster channel, and the client receives the owner's response (I1).

use std::{
    collections::HashSet,
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_api::{ForwardOutcome, ForwardedRequest, PushSourceLocation, handle_forwarded};
use hermod_sdk::PushProtocol;
use hermod_storage::channel::{RpcError, RpcHandler, RpcRequest, RpcTopic};
use serde::{Deserialize, Serialize, de::IgnoredAny};
use tokio::time::{sleep, timeout};

use super::{
    peers::{self, PeerNode},
    rpc::{NodeRuntimeRequest, call_peer},
};
use crate::{
    node::ServerBackend,
    platform::{
        context::{PlatformContext, workflow_lease_name},
        documents::paths::{EndpointDirectory, WorkflowEndpoint},
        metadata::leases::LeaseKeeper,
    },
};

/// The `Retry-After` delay while a workflow has no owner.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Interval between checks of the lease while a forwarded request is unanswered.
const LEASE_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// How long a suspect node has to show that it is responsive.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// The same for a node that has been replaced as the owner, and has yet to respond to a request.
const REPLACED_PROBE_TIMEOUT: Duration = Duration::from_millis(500);

/// A push request forwarded to another node.
#[derive(Serialize, Deserialize)]
struct ForwardedPushEnvelope {
    workflow: String,
    /// The ownership epoch that the request is addressed to (I5). A request delayed in the network
    /// must not be accepted under a later ownership, because its sender has retried meanwhile.
    epoch: u64,
    request: ForwardedRequest,
}

/// Forwards push requests to other nodes.
pub(crate) struct PushForwarder {
    context: Arc<PlatformContext>,
    paths: Arc<EndpointDirectory>,
    /// The nodes that were slow or unreachable. They are probed before they get another request,
    /// because a request that was never sent can be passed to the next owner.
    suspects: Mutex<HashSet<u64>>,
}

impl PushForwarder {
    pub(crate) fn new(context: Arc<PlatformContext>, paths: Arc<EndpointDirectory>) -> Self {
        Self {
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

    pub(crate) async fn forward(&self, request: ForwardedRequest) -> ForwardOutcome {
        let owner_unknown = ForwardOutcome::OwnerUnknown {
            retry_after: RETRY_AFTER,
        };
        let endpoint = WorkflowEndpoint::Path(request.protocol, request.path.clone());
        let Some(workflow) = self.paths.workflow(&endpoint) else {
            let is_stopped = self.paths.is_stopped(&endpoint);
            return if is_stopped {
                owner_unknown
            } else {
                ForwardOutcome::Nobody
            };
        };
        let Some(lease) = self.context.lease(&workflow).await else {
            return owner_unknown;
        };
        let owner = lease.live_owner(self.context.store().now_ms());
        let Some(owner) = owner.filter(|owner| owner.node != self.context.owner.node) else {
            // The workflow is starting on this node, or has no owner.
            return owner_unknown;
        };
        let Some(peer) = peers::find(&self.context, owner.node).await else {
            return owner_unknown;
        };
        if !self.is_responsive(&peer, &workflow).await {
            return ForwardOutcome::OwnerUnreachable;
        }
        let timeout = Duration::from_millis(request.deadline_ms);
        let envelope = ForwardedPushEnvelope {
            workflow: workflow.clone(),
            epoch: lease.epoch,
            request,
        };
        let Ok(body) = postcard::to_allocvec(&envelope) else {
            return ForwardOutcome::OwnerUnreachable;
        };
        let call = peers::call(&self.context, &peer, RpcTopic::Push, body.into());
        let response = tokio::select! {
            biased;
            response = self.context.metadata.channel.call(&peer.address, call, timeout) => response,
            () = self.wait_until_replaced(&workflow, &peer) => return ForwardOutcome::OutcomeUnknown,
        };
        if matches!(response, Ok(_) | Err(RpcError::Refused { .. })) {
            self.suspects().remove(&peer.id);
        } else {
            self.suspects().insert(peer.id);
        }
        match response {
            Ok(body) => match postcard::from_bytes(&body) {
                Ok(response) => ForwardOutcome::Answer(response),
                Err(_) => ForwardOutcome::OutcomeUnknown,
            },
            Err(RpcError::Refused { .. }) => owner_unknown,
            Err(RpcError::Unreachable { .. }) => ForwardOutcome::OwnerUnreachable,
            Err(RpcError::Unknown { .. }) => ForwardOutcome::OutcomeUnknown,
        }
    }

    /// Returns whether a node is not suspect, or responds to a probe.
    async fn is_responsive(&self, peer: &PeerNode, workflow: &str) -> bool {
        if !self.suspects().contains(&peer.id) {
            return true;
        }
        let is_responsive = self.probe(peer, workflow, PROBE_TIMEOUT).await;
        if is_responsive {
            self.suspects().remove(&peer.id);
        }
        is_responsive
    }

    async fn probe(&self, peer: &PeerNode, workflow: &str, limit: Duration) -> bool {
        let workflow = workflow.to_owned();
        let probe = NodeRuntimeRequest::Status { workflow };
        let probe = call_peer::<IgnoredAny>(&self.context, peer, probe);
        matches!(timeout(limit, probe).await, Ok(Ok(_)))
    }

    /// Waits until another node has taken a workflow from `owner`, and `owner` is frozen or
    /// unreachable. After a planned handover, its response is still on its way.
    async fn wait_until_replaced(&self, workflow: &str, owner: &PeerNode) {
        loop {
            sleep(LEASE_CHECK_INTERVAL).await;
            self.suspects().insert(owner.id);
            let lease = self.context.lease(workflow).await;
            if lease.is_some_and(|lease| lease.node != owner.id)
                && !self.probe(owner, workflow, REPLACED_PROBE_TIMEOUT).await
            {
                return;
            }
        }
    }

    fn suspects(&self) -> MutexGuard<'_, HashSet<u64>> {
        self.suspects.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Handles push requests forwarded by other nodes.
pub(crate) struct ForwardedPushHandler {
    // Weak, to avoid a reference cycle through the forwarder that the server backend holds.
    pub(crate) backend: Weak<ServerBackend>,
    pub(crate) leases: Arc<LeaseKeeper>,
}

#[async_trait]
impl RpcHandler for ForwardedPushHandler {
    async fn handle(&self, call: RpcRequest, timeout: Duration) -> Result<Bytes, String> {
        let envelope: ForwardedPushEnvelope = postcard::from_bytes(&call.body)
            .map_err(|error| format!("invalid request: {error}"))?;
        let (lease, mut request) = (workflow_lease_name(&envelope.workflow), envelope.request);
        if !self.leases.covers(&lease, envelope.epoch) {
            return Err("the workflow has moved; no part of this request was stored".to_owned());
        }
        request.deadline_ms = request.deadline_ms.min(timeout.as_millis() as u64);
        let backend = self.backend.upgrade().ok_or("the node is stopping")?;
        let response = handle_forwarded(&*backend, request).await;
        postcard::to_allocvec(&response)
            .map(Bytes::from)
            .map_err(|error| error.to_string())
    }
}
