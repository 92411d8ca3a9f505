//! Connection building blocks shared by connectors: common settings, proxies, TLS, HTTP clients,
//! transports for client libraries, decompression, offloading of blocking calls, message queues,
//! background reader tasks and TCP keepalive.

pub(crate) mod access;
pub(crate) mod content_encoding;
pub(crate) mod handshake;
pub(crate) mod keepalive;
pub(crate) mod message_queue;
pub(crate) mod offload;
pub(crate) mod proxy;
pub(crate) mod relay;
mod resolver;
pub(crate) mod rotating;
pub(crate) mod service;
pub(crate) mod tls;
#[cfg(any(feature = "rabbitmq", feature = "redis"))]
pub(crate) mod transport;
pub(crate) mod web;

/// The host and port pairs and the TLS files that a connection string refers to.
pub(crate) type ConnectionTargets = (Vec<(String, u16)>, Vec<std::path::PathBuf>);
