//! The `kafka` source and sink for Apache Kafka topics.
//!
//! [`access`] holds the connection settings, [`record`] maps messages to records, [`client`] wraps
//! the client library, [`error`] classifies its errors, and [`topic`] knows a topic's constraints.
//! [`sink`] produces, [`source`] consumes, and [`check`] runs the preflight checks.

mod access;
mod check;
mod client;
mod error;
mod record;
mod remote_buffer;
mod scanner;
mod sink;
mod source;
mod topic;

pub use access::{KafkaAuth, KafkaMechanism};
pub use sink::{KafkaCompression, KafkaSink, KafkaSinkConfig};
pub use source::{KafkaLossPolicy, KafkaOffset, KafkaSource, KafkaSourceConfig, KafkaStart};
