//! Sources and sinks for message brokers: Kafka, MQTT, NATS, RabbitMQ and Redis Streams.
//!
//! This crate is internal; programs use `hermod-connectors`. The modules are independent of each
//! other. In each, `config` holds the connection settings, `client` the connection, `error` the
//! error classification, and `preflight` the checks that `source` and `sink` share.

#![allow(
    rustdoc::private_intra_doc_links,
    reason = "the docs of this internal crate are read with its source"
)]

#[cfg(feature = "kafka")]
pub mod kafka;
pub mod mqtt;
#[cfg(feature = "nats")]
pub mod nats;
#[cfg(feature = "rabbitmq")]
pub mod rabbitmq;
#[cfg(feature = "redis")]
pub mod redis;
mod topic_output;
