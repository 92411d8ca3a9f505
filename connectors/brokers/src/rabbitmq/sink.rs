//! The RabbitMQ sinks, [`queue`] and [`stream`]. Both send messages through [`publisher`].

mod publisher;
pub(crate) mod queue;
pub(crate) mod stream;
