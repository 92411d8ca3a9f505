//! RabbitMQ connectors for queues and streams, over AMQP 0.9.1.
//!
//! The client library runs over a connection that Hermod opens, and never reconnects by itself,
//! because in-flight messages would be lost or reordered. A broken connection is an error, and the
//! connector resumes from the right position when it is reopened.

mod client;
mod config;
mod consumer;
mod error;
mod preflight;
mod properties;
pub(crate) mod sink;
pub(crate) mod source;
mod target;

pub use config::RabbitmqAccess;
pub use sink::queue::{RabbitmqQueueOptions, RabbitmqQueueSink};
pub use sink::stream::{RabbitmqStreamOptions, RabbitmqStreamSink};
pub use source::queue::{RabbitmqQueueConfig, RabbitmqQueuePosition, RabbitmqQueueSource};
pub use source::stream::{
    RabbitmqLossPolicy, RabbitmqStartFrom, RabbitmqStreamConfig, RabbitmqStreamPosition,
    RabbitmqStreamSource,
};
pub use target::RabbitmqQueueType;
