//! A test node that serves calls on a real socket.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_testkit::{free_port, wait_for_async};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::channel::{
    NodeTlsIdentity, RpcChannel as _, RpcConnectionPool, RpcError, RpcHandler, RpcListenerCounters,
    RpcRequest,
};
use crate::channel::{RpcListener, RpcTopic};

pub(super) const SECRET: &[u8] = b"correct horse battery staple";

/// Timeout that is long enough for any call that gets a response.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) fn identity() -> NodeTlsIdentity {
    NodeTlsIdentity::from_secret(SECRET, "a").unwrap()
}

pub(super) fn foreign_identity() -> NodeTlsIdentity {
    NodeTlsIdentity::from_secret(b"another secret of another cluster", "b").unwrap()
}

pub(super) fn call(topic: RpcTopic, body: impl Into<Bytes>) -> RpcRequest {
    RpcRequest {
        cluster: u64::MAX,
        from: 1,
        to: 2,
        topic,
        body: body.into(),
    }
}

/// A handler with a fixed behavior for each topic.
#[derive(Default)]
pub(super) struct ScriptedHandler {
    /// Number of calls that are blocked in the handler.
    pub(super) waiting: Arc<AtomicUsize>,
    /// Releases the blocked calls.
    pub(super) release: CancellationToken,
}

struct PendingCallGuard<'a>(&'a AtomicUsize);

impl Drop for PendingCallGuard<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

#[async_trait]
impl RpcHandler for ScriptedHandler {
    async fn handle(&self, call: RpcRequest, timeout: Duration) -> Result<Bytes, String> {
        match call.topic {
            RpcTopic::Hello => {
                let description = format!(
                    "{call:?}, {}",
                    timeout <= CALL_TIMEOUT && !timeout.is_zero()
                );
                Ok(description.into())
            }
            RpcTopic::Submit | RpcTopic::Push => {
                self.waiting.fetch_add(1, Ordering::SeqCst);
                let _waiting = PendingCallGuard(&self.waiting);
                self.release.cancelled().await;
                Ok(call.body)
            }
            RpcTopic::Membership => Err("not the leader".to_owned()),
            RpcTopic::StoreKey => panic!("unexpected key request"),
            RpcTopic::Question => {
                let bytes: usize = String::from_utf8_lossy(&call.body).parse().unwrap();
                Ok(vec![7; bytes].into())
            }
            _ => Ok(call.body),
        }
    }
}

pub(super) struct ChannelTestNode {
    pub(super) address: String,
    pub(super) counters: Arc<RpcListenerCounters>,
    pub(super) waiting: Arc<AtomicUsize>,
    pub(super) release: CancellationToken,
    cancel: CancellationToken,
    task: JoinSet<()>,
}

impl ChannelTestNode {
    pub(super) async fn start() -> Self {
        Self::start_at(&format!("127.0.0.1:{}", free_port())).await
    }

    pub(super) async fn start_at(address: &str) -> Self {
        Self::start_as(address, &identity()).await
    }

    pub(super) async fn start_as(address: &str, identity: &NodeTlsIdentity) -> Self {
        let script = ScriptedHandler::default();
        let waiting = Arc::clone(&script.waiting);
        let release = script.release.clone();
        let listener = RpcListener::bind(address, identity, Arc::new(script))
            .await
            .unwrap();
        let cancel = CancellationToken::new();
        let address = listener.local_addr().to_string();
        let counters = listener.counters();
        let mut task = JoinSet::new();
        task.spawn(listener.run(cancel.clone()));
        Self {
            address,
            counters,
            waiting,
            release,
            cancel,
            task,
        }
    }

    pub(super) fn begin_shutdown(&self) {
        self.cancel.cancel();
    }

    pub(super) async fn stop(mut self) {
        self.cancel.cancel();
        while let Some(result) = self.task.join_next().await {
            result.unwrap();
        }
    }

    /// Simulates a crash by aborting the node without draining.
    pub(super) async fn crash(mut self) {
        self.task.shutdown().await;
    }

    pub(super) async fn wait_for_pending_calls(&self, calls: usize) {
        wait_for_async("the pending calls", async || {
            self.waiting.load(Ordering::SeqCst) == calls
        })
        .await;
    }

    pub(super) async fn echo(
        &self,
        pool: &RpcConnectionPool,
        body: &str,
    ) -> Result<Bytes, RpcError> {
        let call = call(RpcTopic::RaftAppend, body.to_owned());
        pool.call(&self.address, call, CALL_TIMEOUT).await
    }
}
