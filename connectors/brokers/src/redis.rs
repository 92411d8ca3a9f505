//! Redis Streams source and sink.

mod client;
mod config;
mod entry;
mod error;
mod preflight;
mod protocol;
mod replication;
mod sink;
mod source;
mod stream_info;
mod topology;

pub use config::RedisServer;
pub use sink::{RedisFields, RedisSinkConfig, RedisStreamSink};
pub use source::{
    RedisLossPolicy, RedisSourceConfig, RedisStartFrom, RedisStreamPosition, RedisStreamSource,
};
