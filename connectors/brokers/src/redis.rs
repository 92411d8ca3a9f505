//! Redis Streams source and sink, and a sink for plain keys.

mod client;
mod config;
mod entry;
mod error;
mod key_sink;
mod nodes;
mod preflight;
mod protocol;
mod replication;
mod sink;
mod slot;
mod source;
mod stream_info;
mod topology;

pub use config::RedisServer;
pub use key_sink::{RedisKeySink, RedisKeySinkConfig};
pub use sink::{RedisFields, RedisSinkConfig, RedisStreamSink};
pub use source::{
    RedisLossPolicy, RedisSourceConfig, RedisStartFrom, RedisStreamPosition, RedisStreamSource,
};
