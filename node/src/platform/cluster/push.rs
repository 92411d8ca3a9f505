//! Forwards push requests that arrive at a node that does not own their workflow. Each is sent to
//! the owner once over the cluster channel, and the client receives the owner's response (I1).

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_api::{ForwardOutcome, ForwardedRequest, PushSourceLocation, handle_forwarded};
use hermod_sdk::PushProtocol;
use hermod_storage::channel::{RpcError, RpcHandler, RpcRequest, RpcTopic};
use serde::{Deserialize, Serialize};

use super::peers;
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
    core: Arc<PlatformContext>,
    paths: Arc<EndpointDirectory>,
}

impl PushForwarder {
    pub(crate) fn new(core: Arc<PlatformContext>, paths: Arc<EndpointDirectory>) -> Self {
        Self { core, paths }
    }

    /// Looks up whether any workflow owns the path.
    pub(crate) async fn locate(&self, protocol: PushProtocol, path: &str) -> PushSourceLocation {
        let endpoint = WorkflowEndpoint::Path(protocol, path.to_owned());
        self.paths.locate(self.core.registry(), &endpoint).await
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
        let Some(lease) = self.core.lease(&workflow).await else {
            return owner_unknown;
        };
        let owner = lease.live_owner(self.core.store().now_ms());
        let Some(owner) = owner.filter(|owner| owner.node != self.core.owner.node) else {
            // The workflow is starting on this node, or has no owner.
            return owner_unknown;
        };
        let Some(peer) = peers::find(&self.core, owner.node).await else {
            return owner_unknown;
        };
        let timeout = Duration::from_millis(request.deadline_ms);
        let envelope = ForwardedPushEnvelope {
            workflow,
            epoch: lease.epoch,
            request,
        };
        let Ok(body) = postcard::to_allocvec(&envelope) else {
            return ForwardOutcome::OwnerUnreachable;
        };
        let call = peers::call(&self.core, &peer, RpcTopic::Push, body.into());
        match self
            .core
            .metadata
            .channel
            .call(&peer.address, call, timeout)
            .await
        {
            Ok(body) => match postcard::from_bytes(&body) {
                Ok(response) => ForwardOutcome::Answer(response),
                Err(_) => ForwardOutcome::OutcomeUnknown,
            },
            Err(RpcError::Refused { .. }) => owner_unknown,
            Err(RpcError::Unreachable { .. }) => ForwardOutcome::OwnerUnreachable,
            Err(RpcError::Unknown { .. }) => ForwardOutcome::OutcomeUnknown,
        }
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
