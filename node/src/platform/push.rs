//! Pushed requests that arrive at a node which does not own their workflow: handed to the owner over the cluster channel,
//! once, and answered with what the owner answers (I1).

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_api::{Forward, Forwarded, Whereabouts, answer_forwarded};
use hermod_sdk::PushProtocol;
use hermod_storage::channel::{Call, CallError, Handler, Topic};
use serde::{Deserialize, Serialize};

use super::{
    core::{Core, lease_of},
    leases::Leases,
    paths::{Endpoint, Paths},
    peers,
};
use crate::node::ServerView;

/// When to come back while nobody owns the workflow.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// A request on its way to another node.
#[derive(Serialize, Deserialize)]
struct Addressed {
    workflow: String,
    /// The tenure that it is meant for (I5). A request that the network has held for long must not be taken in a later one:
    /// its sender has tried again meanwhile.
    epoch: u64,
    request: Forwarded,
}

/// Hands requests to other nodes.
pub(crate) struct Forwarder {
    core: Arc<Core>,
    paths: Arc<Paths>,
}

impl Forwarder {
    pub(super) fn new(core: Arc<Core>, paths: Arc<Paths>) -> Self {
        Self { core, paths }
    }

    /// Says whether a workflow has the path.
    pub(crate) async fn whereabouts(&self, protocol: PushProtocol, path: &str) -> Whereabouts {
        let endpoint = Endpoint::Path(protocol, path.to_owned());
        self.paths
            .whereabouts(self.core.registry(), &endpoint)
            .await
    }

    /// Returns whether the path belongs to a workflow that is stopped, as far as is known here.
    pub(crate) fn is_stopped(&self, protocol: PushProtocol, path: &str) -> bool {
        let endpoint = Endpoint::Path(protocol, path.to_owned());
        self.paths.is_stopped(&endpoint)
    }

    pub(crate) async fn forward(&self, request: Forwarded) -> Forward {
        let unknown = Forward::OwnerUnknown {
            retry_after: RETRY_AFTER,
        };
        let endpoint = Endpoint::Path(request.protocol, request.path.clone());
        let Some(workflow) = self.paths.workflow(&endpoint) else {
            let is_stopped = self.paths.is_stopped(&endpoint);
            return if is_stopped { unknown } else { Forward::Nobody };
        };
        let Some(lease) = self.core.lease(&workflow).await else {
            return unknown;
        };
        let owner = lease.live_owner(self.core.store().now_ms());
        let Some(owner) = owner.filter(|owner| owner.node != self.core.owner.node) else {
            // It is starting here, or nobody has it.
            return unknown;
        };
        let Some(peer) = peers::find(&self.core, owner.node).await else {
            return unknown;
        };
        let timeout = Duration::from_millis(request.deadline_ms);
        let addressed = Addressed {
            workflow,
            epoch: lease.epoch,
            request,
        };
        let Ok(body) = postcard::to_allocvec(&addressed) else {
            return Forward::OwnerUnreachable;
        };
        let call = peers::call(&self.core, &peer, Topic::Push, body.into());
        match self
            .core
            .metadata
            .channel
            .call(&peer.address, call, timeout)
            .await
        {
            Ok(body) => match postcard::from_bytes(&body) {
                Ok(answer) => Forward::Answer(answer),
                Err(_) => Forward::OutcomeUnknown,
            },
            Err(CallError::Refused { .. }) => unknown,
            Err(CallError::Unreachable { .. }) => Forward::OwnerUnreachable,
            Err(CallError::Unknown { .. }) => Forward::OutcomeUnknown,
        }
    }
}

/// Answers requests that other nodes hand on.
pub(super) struct Answerer {
    // The view holds the forwarder, which must not hold it in turn.
    pub(super) view: Weak<ServerView>,
    pub(super) leases: Arc<Leases>,
}

#[async_trait]
impl Handler for Answerer {
    async fn handle(&self, call: Call, timeout: Duration) -> Result<Bytes, String> {
        let addressed: Addressed = postcard::from_bytes(&call.body)
            .map_err(|error| format!("the request is not readable: {error}"))?;
        let (lease, mut request) = (lease_of(&addressed.workflow), addressed.request);
        if !self.leases.covers(&lease, addressed.epoch) {
            return Err("the workflow has moved; nothing of this request was kept".to_owned());
        }
        request.deadline_ms = request.deadline_ms.min(timeout.as_millis() as u64);
        let view = self.view.upgrade().ok_or("the node is stopping")?;
        let answer = answer_forwarded(&*view, request).await;
        postcard::to_allocvec(&answer)
            .map(Bytes::from)
            .map_err(|error| error.to_string())
    }
}
