//! The node's side of its listeners: the HTTP and gRPC server, the API backend and the control
//! socket handler.

pub(crate) mod api_backend;
pub(crate) mod cluster_context;
pub(crate) mod control_handler;
pub(crate) mod http_server;
