//! Server-sent events (SSE): an HTTP event stream that resumes after the last event ID.
//!
//! - [`source`]: listens to a stream and parses its events.
//! - [`sink`]: a stream served by Hermod itself.

mod sink;
mod source;

pub use sink::{SseSink, SseSinkConfig};
pub use source::config::SseSourceConfig;
pub use source::{SsePosition, SseSource};
