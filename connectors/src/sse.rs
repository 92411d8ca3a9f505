//! Server-sent events (SSE): an HTTP event stream that resumes after the last event ID.
//!
//! - [`config`]: source configuration; [`source`]: the source trait implementation and its listener
//!   task.
//! - [`parser`]: parses events from the byte stream.
//! - [`sink`]: a stream served by Hermod itself; [`encoder`]: encodes messages as events.

mod config;
mod encoder;
mod parser;
mod sink;
mod source;

pub use config::SseSourceConfig;
pub use sink::{SseSink, SseSinkConfig};
pub use source::{SsePosition, SseSource};
