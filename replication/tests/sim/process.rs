//! The runtime of one node, which runs only when the simulation drives it.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_replication::{BufferGroup, GroupMember, ReplicaHost, ReplicationRpcHandler};
use hermod_storage::channel::{RpcHandler, RpcRequest};
use tokio::{
    runtime::{Builder, Runtime},
    sync::Notify,
    time::sleep,
};

use super::{
    clock::{TICK, millis, now},
    network::{Reply, SimNetwork},
};

/// The voters that every group should have.
pub(super) type DesiredVoters = Arc<Mutex<Vec<GroupMember>>>;

/// A running node. Dropping it kills it.
pub(super) struct Process {
    pub(super) runtime: Runtime,
    idle: Arc<Notify>,
    /// The time up to which the runtime's clock has been advanced.
    time: Duration,
    span: tracing::Span,
    pub(super) host: Option<Arc<ReplicaHost>>,
    pub(super) is_paused: bool,
    /// Whether it runs only during one tick in ten, as under a CPU quota of a tenth of a core.
    pub(super) is_throttled: bool,
    /// Which of the ten ticks that is. The nodes' quota periods are not aligned.
    turn: u128,
}

impl Process {
    pub(super) fn new(node: usize) -> Self {
        let idle = Arc::new(Notify::new());
        let on_idle = Arc::clone(&idle);
        let runtime = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .on_thread_park(move || on_idle.notify_waiters())
            .build();
        Self {
            runtime: runtime.unwrap(),
            idle,
            time: now(),
            span: tracing::error_span!(target: "hermod", "node", node),
            host: None,
            is_paused: false,
            is_throttled: false,
            turn: node as u128 * 3 % 10,
        }
    }

    /// Returns whether the process gets no CPU during this tick.
    pub(super) fn is_frozen(&self) -> bool {
        let tick = now().as_millis() / TICK.as_millis();
        self.is_paused || (self.is_throttled && tick % 10 != self.turn)
    }

    /// Runs tasks until all are waiting. Returns `false` if there was nothing to do.
    pub(super) fn drive(&mut self) -> bool {
        let elapsed = now().saturating_sub(self.time);
        if self.is_frozen() || elapsed.is_zero() && self.runtime.metrics().global_queue_depth() == 0
        {
            return false;
        }
        self.time += elapsed;
        let _span = self.span.enter();
        self.runtime.block_on(async {
            if !elapsed.is_zero() {
                tokio::time::advance(elapsed).await;
            }
            self.idle.notified().await;
        });
        true
    }

    /// Handles a request, and sends the response.
    pub(super) fn serve(&self, network: &SimNetwork, request: RpcRequest, reply: Reply) {
        let handler = (self.host.as_ref())
            .map(|host| ReplicationRpcHandler::new(host, Arc::new(NoMetadataStore)));
        let (network, link) = (
            network.clone(),
            (request.to as usize, request.from as usize),
        );
        self.runtime.spawn(async move {
            let result = match handler {
                Some(handler) => handler.handle(request, Duration::MAX).await,
                None => Err("the node is starting".to_owned()),
            };
            network.respond(link, result, reply);
        });
    }
}

struct NoMetadataStore;

#[async_trait]
impl RpcHandler for NoMetadataStore {
    async fn handle(&self, _call: RpcRequest, _timeout: Duration) -> Result<Bytes, String> {
        panic!("a buffer group's request was passed to the metadata store")
    }
}

/// Does what a node does for a group that it leads: adjusts the replicas, and hands over if it
/// should not be one of them.
pub(super) async fn reconcile(group: BufferGroup, local: GroupMember, desired: DesiredVoters) {
    loop {
        sleep(millis(250)).await;
        if group.sessions().borrow().is_none() {
            continue;
        }
        let desired = desired.lock().unwrap().clone();
        // Both operations are retried in the next iteration.
        drop(group.reconfigure(&desired).await);
        let mut successors = group.successors().into_iter();
        if !desired.contains(&local)
            && let Some(successor) = successors.find(|member| desired.contains(member))
        {
            drop(group.hand_over(successor).await);
        }
    }
}
