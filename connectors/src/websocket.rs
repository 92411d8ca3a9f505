//! WebSocket client source and sink. The peer is not expected to retain messages.
//!
//! - [`access`]: connection settings; [`connection`]: a connection with heartbeats.
//! - [`source`]: receives messages while connected; [`sink`]: sends messages and interprets the
//!   replies.

mod access;
mod connection;
mod sink;
mod source;

pub use access::WebSocketAccess;
pub use sink::{WebSocketOptions, WebSocketSink};
pub use source::{WebSocketConfig, WebSocketPosition, WebSocketSource};
