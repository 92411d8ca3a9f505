//! What connections to several systems need alike: their keys, proxies, TLS, web clients, wires for client libraries, packed bodies, a place
//! for calls that block, messages on their way to the reader, tasks that bring them, and notice of a side that is gone.

pub(crate) mod access;
pub(crate) mod coding;
pub(crate) mod encrypted;
pub(crate) mod offload;
pub(crate) mod proxy;
pub(crate) mod relay;
mod resolver;
pub(crate) mod rotating;
pub(crate) mod service;
pub(crate) mod steps;
pub(crate) mod tls;
pub(crate) mod watch;
pub(crate) mod web;
#[cfg(any(feature = "rabbitmq", feature = "redis"))]
pub(crate) mod wire;

/// The hosts with their ports, and the TLS files, that a connection string names.
pub(crate) type ConnectionTargets = (Vec<(String, u16)>, Vec<std::path::PathBuf>);
