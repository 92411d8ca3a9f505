//! RabbitMQ: queues, and its streams, over AMQP 0.9.1.
//!
//! The client library speaks the protocol over a connection that is opened here, and never connects again by itself: what was on
//! its way then would be missing, or come out of turn. A broken connection is an error, and the next opening knows where to go on.

mod access;
mod advice;
mod failure;
mod feed;
mod held;
mod link;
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
    RabbitmqQueueConfig, RabbitmqQueuePlace, RabbitmqQueueSource, RabbitmqQueueType,
};
pub use stream_sink::{RabbitmqStreamOptions, RabbitmqStreamSink};
pub use stream_source::{
    RabbitmqLoss, RabbitmqStart, RabbitmqStreamConfig, RabbitmqStreamPlace, RabbitmqStreamSource,
};
