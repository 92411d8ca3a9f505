//! RPC between nodes, over connections that only cluster members can establish.

mod budget;
mod connections;
mod counters;
mod identity;
mod link;
mod listener;
mod mismatches;
mod parts;
mod router;
mod service;
mod tasks;
#[cfg(test)]
mod tests;
mod transport;
mod tunnel;

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;

#[doc(hidden)]
pub use crate::compat::channel::*;
pub use connections::RpcConnectionPool;
pub use counters::RpcListenerCounters;
pub use identity::{IdentityError, NodeTlsIdentity, SECRET_BYTES_MIN};
pub use listener::{ListenError, RpcListener};
pub use router::{RpcAuthorizer, RpcRelay, RpcRouter};
pub use transport::{BoxedIo, ConnectionSide, DuplexIo, PeerDialer};
pub use tunnel::{RpcTunnelClient, RpcTunnelServer};

/// Maximum size of a request or response body, in bytes (I9). Snapshot chunks and push requests are
/// far smaller.
pub const BODY_BYTES_MAX: usize = 20 << 20;

/// The type of an RPC. The numbers are part of the wire protocol and must never be reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u16)]
pub enum RpcTopic {
    /// Requests a node's ID, name, cluster, clock, and whether it is pristine.
    Hello = 1,
    /// Raft: log entries or a heartbeat.
    RaftAppend = 2,
    /// Raft: a vote request.
    RaftVote = 3,
    /// Raft: a snapshot chunk.
    RaftSnapshot = 4,
    /// Operations forwarded to the leader.
    Submit = 5,
    /// The leader's read index.
    ReadIndex = 6,
    /// Membership changes forwarded to the leader.
    Membership = 7,
    /// The store encryption key, for a member that does not have it.
    StoreKey = 8,
    /// A liveness check.
    Ping = 9,
    /// A metadata store request from a remote worker, which has no direct access to the store.
    Store = 10,
    /// The handshake between a remote worker and its gateway node.
    Meet = 11,
    /// A client's push request, forwarded to the node that owns the workflow.
    Push = 32,
    /// A query about a node's local data.
    Question = 33,
    /// Events of a sink's broadcast stream, after the subscriber's last one.
    Listen = 34,
}

impl RpcTopic {
    /// All topics, ordered by number.
    pub const ALL: &[Self] = &[
        Self::Hello,
        Self::RaftAppend,
        Self::RaftVote,
        Self::RaftSnapshot,
        Self::Submit,
        Self::ReadIndex,
        Self::Membership,
        Self::StoreKey,
        Self::Ping,
        Self::Store,
        Self::Meet,
        Self::Push,
        Self::Question,
        Self::Listen,
    ];

    /// The topics that the store handles, which members use among themselves.
    pub const STORE: &[Self] = &[
        Self::Hello,
        Self::RaftAppend,
        Self::RaftVote,
        Self::RaftSnapshot,
        Self::Submit,
        Self::ReadIndex,
        Self::Membership,
        Self::Ping,
    ];

    /// Returns the topic for a number from the wire.
    pub fn from_number(number: u32) -> Option<Self> {
        Self::ALL
            .iter()
            .copied()
            .find(|topic| *topic as u32 == number)
    }

    /// Returns whether calls of this topic can be large or slow, and so must not block the calls
    /// that keep the cluster alive.
    fn is_bulk(self) -> bool {
        match self {
            Self::Hello
            | Self::RaftAppend
            | Self::RaftVote
            | Self::Submit
            | Self::ReadIndex
            | Self::Membership
            | Self::StoreKey
            | Self::Ping
            | Self::Store
            | Self::Meet => false,
            Self::RaftSnapshot | Self::Push | Self::Question | Self::Listen => true,
        }
    }
}

/// An RPC request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RpcRequest {
    /// The sender's cluster ID; 0 if it has not joined a cluster yet.
    pub cluster: u64,
    /// The sender's node ID.
    pub from: u64,
    /// The recipient's node ID; 0 if the sender knows only its address.
    pub to: u64,
    /// The type of call.
    pub topic: RpcTopic,
    /// The request body.
    pub body: Bytes,
}

/// Error returned when an RPC gets no successful response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RpcError {
    /// The call did not reach the node, so it had no effect.
    #[error("node at `{address}` cannot be reached: {reason}")]
    Unreachable {
        /// The node's address.
        address: String,
        /// The cause.
        reason: String,
    },
    /// The call may have reached the node, but no response arrived in time.
    #[error("node at `{address}` did not respond: {reason}")]
    Unknown {
        /// The node's address.
        address: String,
        /// The cause.
        reason: String,
    },
    /// The node rejected the call, so it had no effect.
    #[error("node at `{address}` rejected the call: {reason}")]
    Refused {
        /// The node's address.
        address: String,
        /// The reason for the rejection.
        reason: String,
    },
}

/// Sends RPCs. Connections are pooled, with at most two per address, one of which is for large or
/// slow calls.
#[async_trait]
pub trait RpcChannel: Send + Sync + 'static {
    /// Sends a call to the node at an address (`host:port`) and returns its response.
    async fn call(
        &self,
        address: &str,
        call: RpcRequest,
        timeout: Duration,
    ) -> Result<Bytes, RpcError>;

    /// The same for a body that goes on with `more`, which a connection sends without joining it.
    /// No release promises this.
    #[doc(hidden)]
    async fn call_in_parts(
        &self,
        address: &str,
        mut call: RpcRequest,
        more: &[Bytes],
        timeout: Duration,
    ) -> Result<Bytes, RpcError> {
        if !more.is_empty() {
            call.body = [&[call.body], more].concat().concat().into();
        }
        self.call(address, call, timeout).await
    }
}

/// Handles incoming RPCs.
#[async_trait]
pub trait RpcHandler: Send + Sync + 'static {
    /// Handles a call, or rejects it with a reason that is safe to show to the sender.
    ///
    /// `timeout` is the time left until the sender's deadline.
    async fn handle(&self, call: RpcRequest, timeout: Duration) -> Result<Bytes, String>;
}
