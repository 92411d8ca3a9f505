//! Lets nodes on one host that share a SQLite file reach each other without configuration.
//!
//! Any node that can decrypt the file's secrets has the store key, from which the connection secret
//! is derived. Connections use the same mutual TLS as a multi-host cluster. Each worker's record in
//! the store holds its address.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_engine::TaskGroup;
use hermod_storage::{
    StoreKey,
    channel::{
        NodeTlsIdentity, RpcChannel, RpcConnectionPool, RpcError, RpcListener, RpcRequest,
        RpcRouter,
    },
};

/// Any free port on the loopback interface.
const ADDRESS: &str = "127.0.0.1:0";

/// Domain separator that distinguishes this secret from other values derived from the store key.
const PURPOSE: &[u8] = b"hermod nodes of one machine v1";

/// The channel to other nodes on this host, usable once the store key is known.
#[derive(Default)]
pub(super) struct LoopbackChannel {
    connections: OnceLock<RpcConnectionPool>,
}

impl LoopbackChannel {
    /// Sets up outbound connections and starts the listener. Returns the listening address.
    pub(super) async fn open(
        &self,
        key: &StoreKey,
        name: &str,
        router: Arc<RpcRouter>,
        tasks: &TaskGroup,
    ) -> anyhow::Result<String> {
        let identity = NodeTlsIdentity::from_secret(key.mark(PURPOSE).as_bytes(), name)?;
        // Set only once per process, at startup.
        drop(self.connections.set(RpcConnectionPool::new(&identity)));
        let listener = RpcListener::bind(ADDRESS, &identity, router).await?;
        let address = listener.local_addr().to_string();
        let stop = tasks.cancelled().clone();
        tasks.spawn("loopback listener", listener.run(stop));
        Ok(address)
    }
}

#[async_trait]
impl RpcChannel for LoopbackChannel {
    async fn call(
        &self,
        address: &str,
        call: RpcRequest,
        timeout: Duration,
    ) -> Result<Bytes, RpcError> {
        match self.connections.get() {
            Some(connections) => connections.call(address, call, timeout).await,
            None => Err(RpcError::Unreachable {
                address: address.to_owned(),
                reason: "this node is starting".to_owned(),
            }),
        }
    }
}
