//! Redis Streams source and sink.

mod check;
mod connection;
mod entry;
mod error;
mod protocol;
mod server;
mod sink;
mod source;

pub use server::RedisServer;
pub use sink::{RedisFields, RedisSinkConfig, RedisStreamSink};
pub use source::{
    RedisLossPolicy, RedisSourceConfig, RedisStartFrom, RedisStreamPosition, RedisStreamSource,
};
