//! WebSocket client source and sink. The peer is not expected to retain messages.
//!
//! - [`config`]: connection settings; [`client`]: a connection with heartbeats.
//! - [`source`]: receives messages while connected; [`sink`]: sends messages and interprets the
//!   replies.

mod client;
mod config;
mod sink;
mod source;

pub use config::WebSocketAccess;
pub use sink::{WebSocketOptions, WebSocketSink};
pub use source::{WebSocketConfig, WebSocketPosition, WebSocketSource};
