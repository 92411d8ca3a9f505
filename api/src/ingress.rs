//! The data plane: [`push`] accepts messages over HTTP and gRPC, and [`sse`] serves the streams that
//! sinks publish. Both share one [`state`], which includes the memory limits for arriving requests
//! ([`receive_budget`]) and forwarded ones ([`forward_budget`]).

pub(crate) mod sqs;
pub(crate) mod state;

mod forward_budget;
pub(crate) mod push;
mod receive_budget;
pub(crate) mod sse;
