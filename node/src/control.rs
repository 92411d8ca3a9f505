//! The control socket: how commands reach a running node.
//!
//! `DATA/control.sock`, mode 0600: who may open the data directory may ask. One request a connection: a
//! line of JSON, answered by a line of JSON, `{"ok": …}` or `{"error": {"code": …, "message": …}}`.

mod client;
mod listener;
mod pending_recovery;
mod place;
mod protocol;

pub(crate) use client::{ask_node, runtime};
pub(crate) use listener::{Control, Respondent};
pub(crate) use pending_recovery::PendingRecovery;
pub(crate) use protocol::Request;
