//! The RPC client and its connection pool.

use std::{
    collections::HashMap,
    error::Error,
    fmt,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_proto::cluster::v1::{CallRequest, call_reply::Answer, node_client::NodeClient};
use http::Uri;
use tokio::time::{Instant, timeout_at};
use tonic::Status;

use super::{
    BODY_BYTES_MAX, NodeTlsIdentity, RpcChannel, RpcError, RpcRequest,
    budget::OVERHEAD_BYTES,
    link::{PeerConnection, PeerLink, RequestNotSent},
    parts::RequestParts,
    service::REJECTED_METADATA_KEY,
    tasks::RpcTaskGroup,
    transport::{PeerDialer, TcpDialer},
};

/// Maximum number of pooled links (I9), far more than any cluster needs.
const LINKS_MAX: usize = 512;

/// A call that was not sent because its connection had just closed is retried once on a new
/// connection.
const ATTEMPTS: usize = 2;

/// A pool of connections to other nodes. Dropping it closes them.
pub struct RpcConnectionPool {
    identity: NodeTlsIdentity,
    dialer: Arc<dyn PeerDialer>,
    /// Keyed by address and by whether the link carries bulk traffic.
    links: Mutex<HashMap<(String, bool), Arc<PeerLink>>>,
    tasks: RpcTaskGroup,
}

impl RpcConnectionPool {
    /// Creates a pool for a cluster member. Connections are established on first use.
    pub fn new(identity: &NodeTlsIdentity) -> Self {
        Self::with_dialer(identity, Arc::new(TcpDialer))
    }

    /// Creates a pool that connects through a custom dialer.
    pub fn with_dialer(identity: &NodeTlsIdentity, dialer: Arc<dyn PeerDialer>) -> Self {
        Self {
            identity: identity.clone(),
            dialer,
            links: Mutex::default(),
            tasks: RpcTaskGroup::default(),
        }
    }

    fn link(&self, address: &str, is_bulk: bool) -> Option<Arc<PeerLink>> {
        let mut links = self.links.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (address.to_owned(), is_bulk);
        if let Some(link) = links.get(&key) {
            return Some(Arc::clone(link));
        }
        if links.len() >= LINKS_MAX {
            links.retain(|_, link| !link.is_closed() || Arc::strong_count(link) > 1);
        }
        if links.len() >= LINKS_MAX {
            return None;
        }
        let link = Arc::new(PeerLink::new(address, &self.identity, self.dialer.clone()));
        links.insert(key, Arc::clone(&link));
        Some(link)
    }
}

impl fmt::Debug for RpcConnectionPool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connections")
            .field("identity", &self.identity)
            .finish_non_exhaustive()
    }
}

impl Drop for RpcConnectionPool {
    fn drop(&mut self) {
        self.tasks.abort();
    }
}

#[async_trait]
impl RpcChannel for RpcConnectionPool {
    async fn call(
        &self,
        address: &str,
        call: RpcRequest,
        timeout: Duration,
    ) -> Result<Bytes, RpcError> {
        self.call_in_parts(address, call, &[], timeout).await
    }

    async fn call_in_parts(
        &self,
        address: &str,
        call: RpcRequest,
        more: &[Bytes],
        timeout: Duration,
    ) -> Result<Bytes, RpcError> {
        let deadline = Instant::now() + timeout;
        let bytes = call.body.len() + more.iter().map(Bytes::len).sum::<usize>();
        if bytes > BODY_BYTES_MAX {
            let reason = format!(
                "a call of {bytes} bytes exceeds the limit of {BODY_BYTES_MAX} and was not sent"
            );
            return Err(rejected(address, reason));
        }
        let Some(link) = self.link(address, call.topic.is_bulk()) else {
            return Err(unreachable(address, "too many nodes are connected"));
        };
        // Any failure before the request is sent has no effect on the peer.
        let Ok(Ok(_permit)) = timeout_at(deadline, link.calls.acquire()).await else {
            return Err(unreachable(address, "too many calls are queued"));
        };
        let mut reason = String::new();
        for _ in 0..ATTEMPTS {
            let connection = match timeout_at(deadline, link.get_or_connect(&self.tasks)).await {
                Ok(Ok(connection)) => connection,
                Ok(Err(reason)) => return Err(unreachable(address, &*reason)),
                Err(_) => return Err(unreachable(address, "timed out while connecting")),
            };
            match exchange(connection, address, &call, more, deadline).await {
                Err(ExchangeError::NotSent(text)) => reason = text,
                Err(ExchangeError::Call(error)) => return Err(error),
                Ok(body) => return Ok(body),
            }
        }
        Err(unreachable(address, reason))
    }
}

pub(super) enum ExchangeError {
    NotSent(String),
    Call(RpcError),
}

pub(super) async fn exchange(
    mut connection: PeerConnection,
    address: &str,
    call: &RpcRequest,
    more: &[Bytes],
    deadline: Instant,
) -> Result<Bytes, ExchangeError> {
    let remaining = deadline.saturating_duration_since(Instant::now());
    let mut request = CallRequest {
        cluster: call.cluster,
        from: call.from,
        to: call.to,
        topic: call.topic as u32,
        body: call.body.clone(),
        timeout_ms: u64::try_from(remaining.as_millis())
            .unwrap_or(u64::MAX)
            .max(1),
    };
    connection.next_body = (!more.is_empty()).then(|| RequestParts::take_from(&mut request, more));
    let mut client =
        NodeClient::with_origin(connection, Uri::from_static("https://node.hermod.internal"))
            .max_encoding_message_size(BODY_BYTES_MAX + OVERHEAD_BYTES)
            .max_decoding_message_size(BODY_BYTES_MAX + OVERHEAD_BYTES);
    let outcome_unknown = |reason: String| {
        ExchangeError::Call(RpcError::Unknown {
            address: address.to_owned(),
            reason,
        })
    };
    let reply = match timeout_at(deadline, client.call(request)).await {
        Err(_) => return Err(outcome_unknown("timed out".to_owned())),
        Ok(Err(status)) if is_unsent(&status) => {
            return Err(ExchangeError::NotSent(status.message().to_owned()));
        }
        Ok(Err(status)) if status.metadata().contains_key(REJECTED_METADATA_KEY) => {
            return Err(ExchangeError::Call(rejected(address, status.message())));
        }
        Ok(Err(status)) => return Err(outcome_unknown(status.message().to_owned())),
        Ok(Ok(reply)) => reply.into_inner(),
    };
    match reply.answer {
        Some(Answer::Body(body)) => Ok(body),
        Some(Answer::Refusal(reason)) => Err(ExchangeError::Call(rejected(address, reason))),
        None => Err(outcome_unknown("the response is empty".to_owned())),
    }
}

fn is_unsent(status: &Status) -> bool {
    let mut source = status.source();
    while let Some(error) = source {
        let inner = error
            .downcast_ref::<std::io::Error>()
            .and_then(std::io::Error::get_ref);
        if inner.is_some_and(<dyn Error + Send + Sync>::is::<RequestNotSent>) {
            return true;
        }
        source = error.source();
    }
    false
}

pub(super) fn unreachable(address: &str, reason: impl Into<String>) -> RpcError {
    RpcError::Unreachable {
        address: address.to_owned(),
        reason: reason.into(),
    }
}

fn rejected(address: &str, reason: impl Into<String>) -> RpcError {
    RpcError::Refused {
        address: address.to_owned(),
        reason: reason.into(),
    }
}
