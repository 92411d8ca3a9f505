//! Tests the connectors through their public API.

// `cfg(test)` tells clippy that these are tests, helpers included.
#[cfg(test)]
mod clickhouse;
#[cfg(test)]
mod contract;
#[cfg(test)]
mod deadlines;
#[cfg(test)]
mod elasticsearch;
#[cfg(test)]
mod group;
#[cfg(test)]
mod history;
#[cfg(test)]
mod http;
#[cfg(test)]
mod http_source;
#[cfg(test)]
#[cfg(feature = "kafka")]
mod kafka;
#[cfg(test)]
mod lookups;
#[cfg(test)]
mod managed;
#[cfg(test)]
#[cfg(feature = "mongodb")]
mod mongodb;
#[cfg(test)]
mod mqtt;
#[cfg(test)]
mod mysql;
#[cfg(test)]
#[cfg(feature = "nats")]
mod nats;
#[cfg(test)]
mod postgres;
#[cfg(test)]
mod proxy;
#[cfg(test)]
#[cfg(feature = "rabbitmq")]
mod rabbitmq;
#[cfg(test)]
mod reader;
#[cfg(test)]
#[cfg(feature = "redis")]
mod redis;
mod registry;
#[cfg(test)]
mod released;
#[cfg(test)]
#[cfg(any(feature = "kafka", feature = "nats"))]
mod remote_buffer;
#[cfg(test)]
mod replication;
#[cfg(test)]
#[cfg(feature = "objects")]
mod s3;
#[cfg(test)]
mod schema_evolution;
#[cfg(test)]
mod schemaless;
#[cfg(test)]
mod secrets;
#[cfg(test)]
mod sql_query;
#[cfg(test)]
mod sqlite;
#[cfg(test)]
mod sse;
#[cfg(test)]
mod websocket;
