//! The data plane: [`push`] accepts messages over HTTP and gRPC, and [`sse`] serves the streams that
//! sinks publish. Both share one [`state`], which includes the memory limit for forwarded requests ([`forward_budget`]).

pub(crate) mod state;

mod forward_budget;
pub(crate) mod push;
pub(crate) mod sse;
