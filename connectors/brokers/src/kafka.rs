//! The `kafka` source and sink for Apache Kafka topics.
//!
//! [`config`] holds the connection settings, [`record`] maps messages to records, [`client`] wraps
//! the client library, [`error`] classifies its errors, and [`topic`] knows a topic's constraints.
//! [`sink`] produces, [`source`] consumes, and [`preflight`] holds the checks that both run.

mod client;
mod config;
mod error;
mod preflight;
mod record;
mod sasl;
mod scanner;
mod sink;
mod source;
mod topic;

pub use config::{KafkaAuth, KafkaMechanism};
pub use sink::{KafkaCompression, KafkaSink, KafkaSinkConfig};
pub use source::{KafkaLossPolicy, KafkaOffset, KafkaSource, KafkaSourceConfig, KafkaStart};
