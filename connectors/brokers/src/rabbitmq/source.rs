//! The RabbitMQ sources: [`queue`] consumes a queue, and [`stream`] reads a stream by offset.

pub(crate) mod queue;
pub(crate) mod stream;
