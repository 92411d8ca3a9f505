//! Serves subscribers of a stream whose workflow runs on another node, by long-polling that node
//! over the cluster channel for events after their last one.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_api::{PushSourceLocation, SsePollRequest, SsePollResponse, poll_local_stream};
use hermod_engine::Engine;
use hermod_storage::channel::{RpcHandler, RpcRequest, RpcTopic};
use tokio::sync::Semaphore;

use super::peers;
use crate::{
    context::PlatformContext,
    documents::paths::{EndpointDirectory, WorkflowEndpoint},
};

/// Maximum number of concurrent subscriber polls (I9). All application requests between two nodes
/// share one connection, separate from cluster traffic, which allows a thousand.
const POLLS_MAX: usize = 256;

/// Extra time allowed for the other node, beyond the subscriber's own wait.
const GRACE: Duration = Duration::from_secs(5);

/// Polls other nodes for stream events.
pub(crate) struct StreamProxy {
    context: Arc<PlatformContext>,
    paths: Arc<EndpointDirectory>,
    permits: Semaphore,
}

impl StreamProxy {
    pub(crate) fn new(context: Arc<PlatformContext>, paths: Arc<EndpointDirectory>) -> Self {
        Self {
            context,
            paths,
            permits: Semaphore::new(POLLS_MAX),
        }
    }

    /// Serves a subscriber of a stream that no local sink currently publishes.
    pub(crate) async fn listen(&self, request: SsePollRequest) -> SsePollResponse {
        let endpoint = WorkflowEndpoint::Stream(request.stream.clone());
        match self.paths.locate(self.context.registry(), &endpoint).await {
            PushSourceLocation::Elsewhere => {}
            PushSourceLocation::Nowhere if self.paths.is_stopped(&endpoint) => {
                return SsePollResponse::Stopped;
            }
            PushSourceLocation::Nowhere => return SsePollResponse::Nowhere,
            PushSourceLocation::Unknown => return SsePollResponse::Unknown,
        }
        self.poll_owner(&endpoint, request)
            .await
            .unwrap_or(SsePollResponse::Unknown)
    }

    /// Polls the node that owns the workflow. Returns `None` if the owner is unknown or does not
    /// respond.
    async fn poll_owner(
        &self,
        endpoint: &WorkflowEndpoint,
        request: SsePollRequest,
    ) -> Option<SsePollResponse> {
        let workflow = self.paths.workflow(endpoint)?;
        let owner = self.context.owner_node(&workflow).await?;
        if owner == self.context.owner.node {
            return poll_local(&self.context.engine, &request).await;
        }
        let peer = peers::find(&self.context, owner).await?;
        let Ok(_permit) = self.permits.try_acquire() else {
            return Some(SsePollResponse::TooMany);
        };
        let body = postcard::to_vec(&request).ok()?;
        let call = peers::call(&self.context, &peer, RpcTopic::Listen, body.into());
        let timeout = Duration::from_millis(request.wait_ms) + GRACE;
        let channel = &self.context.metadata.channel;
        match channel.call(&peer.address, call, timeout).await {
            Ok(response) => postcard::from_bytes(&response).ok(),
            Err(error) => {
                // Older versions also reject this request.
                tracing::debug!(%error, node = peer.name, "cannot poll stream on its owner");
                None
            }
        }
    }
}

/// Polls the stream that a local sink publishes, or last published, since the sink may be about to
/// reopen.
async fn poll_local(engine: &Engine, request: &SsePollRequest) -> Option<SsePollResponse> {
    let reception = engine.host().broadcasts.find_last(&request.stream)?;
    Some(poll_local_stream(&reception, request).await)
}

/// Handles stream polls that other nodes make for their subscribers.
pub(crate) struct StreamPollHandler(pub Engine);

#[async_trait]
impl RpcHandler for StreamPollHandler {
    async fn handle(&self, call: RpcRequest, _: Duration) -> Result<Bytes, String> {
        let request: SsePollRequest = postcard::from_bytes(&call.body)
            .map_err(|error| format!("invalid request: {error}"))?;
        let response = poll_local(&self.0, &request).await;
        let response = response.ok_or("the stream is not published on this node")?;
        postcard::to_vec(&response)
            .map(Bytes::from)
            .map_err(|error| error.to_string())
    }
}
