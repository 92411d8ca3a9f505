//! The building blocks that the server, the ingress and the REST API share: accepting connections,
//! TLS, limits, trusted proxies and error responses. Nothing here knows a route or a node.

pub(crate) mod accept;
pub(crate) mod busy_guard;
pub(crate) mod compression;
pub(crate) mod options;
pub(crate) mod problem;
pub(crate) mod proxies;
pub(crate) mod tls;
pub(crate) mod transport;
pub(crate) mod url_path;
