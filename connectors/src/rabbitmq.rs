//! RabbitMQ connectors for queues and streams, over AMQP 0.9.1.
//!
//! The client library runs over a connection that Hermod opens, and never reconnects by itself,
//! because in-flight messages would be lost or reordered. A broken connection is an error, and the
//! connector resumes from the right position when it is reopened.

mod access;
mod connection;
mod consumer;
mod erased;
mod error;
mod preflight;
mod properties;
mod publisher;
mod queue_sink;
mod queue_source;
mod read_back;
mod runtime;
mod sanitizer;
mod stream_sink;
mod stream_source;
mod target;

pub use access::RabbitmqAccess;
pub use queue_sink::{RabbitmqQueueOptions, RabbitmqQueueSink};
pub use queue_source::{
    RabbitmqQueueConfig, RabbitmqQueuePosition, RabbitmqQueueSource, RabbitmqQueueType,
};
pub use stream_sink::{RabbitmqStreamOptions, RabbitmqStreamSink};
pub use stream_source::{
    RabbitmqLossPolicy, RabbitmqStartFrom, RabbitmqStreamConfig, RabbitmqStreamPosition,
    RabbitmqStreamSource,
};
