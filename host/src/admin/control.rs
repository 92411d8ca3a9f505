//! The control socket, through which CLI commands reach a running node.
//!
//! The socket is `DATA/control.sock`, with mode 0600: access to the data directory grants access to
//! it. Each connection carries one request as a line of JSON, and one response as a line of JSON:
//! `{"ok": …}` or `{"error": {"code": …, "message": …}}`.

mod client;
mod listener;
mod pending_recovery;
mod protocol;
mod socket_path;

pub use client::{request_node, runtime, send_request};
pub use listener::{ControlHandler, ControlListener};
pub use pending_recovery::PendingRecovery;
pub use protocol::{
    ControlRequest, HeldFile, HeldLog, HeldRaftLog, MissingReplica, ReplicaFileList, ReplicaListing,
};
