//! The source and sink for MQTT 3.1.1 and 5.
//!
//! The client is implemented here, with one set of packet types for both versions. Existing client
//! libraries reconnect on their own and keep a store of in-flight messages that competes with our
//! log. They also release a QoS 2 packet ID before we have recorded that it is free.

mod client;
mod config;
mod error;
mod feedback;
mod headers;
mod packet;
mod preflight;
mod sink;
mod source;
mod subscription;
mod topic;

pub use config::MqttAccess;
pub use packet::MqttVersion;
pub use sink::{MqttSink, MqttSinkConfig};
pub use source::{MqttPosition, MqttSource, MqttSourceConfig};
