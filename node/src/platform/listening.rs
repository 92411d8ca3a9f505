//! Readers of a stream whose workflow another node runs: that node is asked over the cluster's channel, again and again, for what
//! is behind their last event.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_api::{Heard, Listen, Whereabouts, answer_listener};
use hermod_engine::Engine;
use hermod_storage::channel::{Call, Handler, Topic};
use tokio::sync::Semaphore;

use super::{
    core::Core,
    paths::{Endpoint, Paths},
    peers,
};

/// Questions of readers that are open at a time (I9). All that nodes ask each other goes over one connection that is not for
/// the cluster itself, and it takes a thousand.
const QUESTIONS_MAX: usize = 256;

/// How much longer the other node may take than a reader waits for an event.
const GRACE: Duration = Duration::from_secs(5);

/// Asks other nodes for what their streams say.
pub(super) struct Listener {
    core: Arc<Core>,
    paths: Arc<Paths>,
    questions: Semaphore,
}

impl Listener {
    pub(super) fn new(core: Arc<Core>, paths: Arc<Paths>) -> Self {
        Self {
            core,
            paths,
            questions: Semaphore::new(QUESTIONS_MAX),
        }
    }

    /// Answers a reader of a stream that no sink of this node offers at the moment.
    pub(super) async fn listen(&self, ask: Listen) -> Heard {
        let endpoint = Endpoint::Stream(ask.stream.clone());
        match self
            .paths
            .whereabouts(self.core.registry(), &endpoint)
            .await
        {
            Whereabouts::Elsewhere => {}
            Whereabouts::Nowhere if self.paths.is_stopped(&endpoint) => return Heard::Stopped,
            Whereabouts::Nowhere => return Heard::Nowhere,
            Whereabouts::Unknown => return Heard::Unknown,
        }
        self.ask_owner(&endpoint, ask)
            .await
            .unwrap_or(Heard::Unknown)
    }

    /// Asks the node that has the workflow; `None` where nobody is known to have it, or that node does not answer.
    async fn ask_owner(&self, endpoint: &Endpoint, ask: Listen) -> Option<Heard> {
        let workflow = self.paths.workflow(endpoint)?;
        let lease = self.core.lease(&workflow).await?;
        let owner = lease.live_owner(self.core.store().now_ms())?.node;
        if owner == self.core.owner.node {
            return offered(&self.core.engine, &ask).await;
        }
        let peer = peers::find(&self.core, owner).await?;
        let Ok(_question) = self.questions.try_acquire() else {
            return Some(Heard::TooMany);
        };
        let body = postcard::to_allocvec(&ask).ok()?;
        let call = peers::call(&self.core, &peer, Topic::Listen, body.into());
        let timeout = Duration::from_millis(ask.wait_ms) + GRACE;
        let channel = &self.core.metadata.channel;
        match channel.call(&peer.address, call, timeout).await {
            Ok(answer) => postcard::from_bytes(&answer).ok(),
            Err(error) => {
                // An earlier version refuses it, too.
                tracing::debug!(%error, node = peer.name, "a reader has no answer");
                None
            }
        }
    }
}

/// Answers from what a sink here offers, or has offered last: it may be about to open again.
async fn offered(engine: &Engine, ask: &Listen) -> Option<Heard> {
    let reception = engine.host().broadcasts.find_last(&ask.stream)?;
    Some(answer_listener(&reception, ask).await)
}

/// Answers what other nodes ask for their readers.
pub(super) struct Answerer(pub(super) Engine);

#[async_trait]
impl Handler for Answerer {
    async fn handle(&self, call: Call, _: Duration) -> Result<Bytes, String> {
        let ask: Listen = postcard::from_bytes(&call.body)
            .map_err(|error| format!("the question is not readable: {error}"))?;
        let heard = offered(&self.0, &ask).await;
        let heard = heard.ok_or("the stream is not offered here")?;
        postcard::to_allocvec(&heard)
            .map(Bytes::from)
            .map_err(|error| error.to_string())
    }
}
