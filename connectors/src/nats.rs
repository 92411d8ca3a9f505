//! NATS connectors for JetStream, which persists acknowledged messages, and for Core NATS, which
//! does not.
//!
//! Hermod's source position is authoritative. It is stored with the messages, and the server-side
//! consumer is recreated from it. Neither sources nor sinks reconnect transparently, because
//! messages in flight when the connection was lost would leave a gap.

mod access;
mod connection;
mod consumer;
mod core_sink;
mod core_source;
mod duplicate;
mod error;
mod headers;
mod hints;
mod journal;
mod position;
mod recent_ids;
mod scan;
mod sink;
mod source;
mod subject;

pub use access::NatsConnectionConfig;
pub use core_sink::{NatsCoreOptions, NatsCoreSink};
pub use core_source::{NatsCoreConfig, NatsCoreSequence, NatsCoreSource};
pub use position::NatsStreamPosition;
pub use sink::{NatsJetStreamSink, NatsOptions};
pub use source::{NatsConfig, NatsJetStreamSource, NatsLossPolicy, NatsStart};
