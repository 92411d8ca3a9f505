//! NATS connectors for JetStream, which persists acknowledged messages, and for Core NATS, which
//! does not.
//!
//! Hermod's source position is authoritative. It is stored with the messages, and the server-side
//! consumer is recreated from it. Neither sources nor sinks reconnect transparently, because
//! messages in flight when the connection was lost would leave a gap.

mod client;
mod config;
mod error;
mod feedback;
mod headers;
mod position;
mod preflight;
mod sink;
mod source;
mod subject;

pub use config::NatsConnectionConfig;
pub use position::NatsStreamPosition;
pub use sink::core_nats::{NatsCoreOptions, NatsCoreSink};
pub use sink::{NatsJetStreamSink, NatsOptions};
pub use source::core_nats::{NatsCoreConfig, NatsCoreSequence, NatsCoreSource};
pub use source::{NatsConfig, NatsJetStreamSource, NatsLossPolicy, NatsStart};
