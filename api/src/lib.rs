//! Hermod's servers: push ingress over HTTP and gRPC, API, probes, metrics.
//!
//! The path of a pushed message is plain hyper: one task per connection, no task and no layer per request.
//! Everything else is an axum router. What the server needs to know of its node (which push source has which
//! ingress, whether the data log works) it asks through the trait [`Node`], so that it can be tested without an
//! engine. A request whose source lives on another node is handed to it ([`Node::forward`]) and answered there
//! ([`answer_forwarded`]).
//!
//! `GET /streams/sse` is what sinks offer to readers; where such a stream is the node knows ([`Node::listen`]).
//!
//! With [`Options::grpc`] there is a second port that speaks gRPC: `SourceService`, health and reflection.
//!
//! With [`Entrances`] its ports speak TLS, ingress and probes have addresses of their own, and there is a Unix socket.
//!
//! Over a metadata store there is the REST API too ([`Api`]): one table of routes from which come the router, the check
//! of roles and the [`openapi`] document. What it needs of its node it asks through the trait [`Platform`].
//!
//! What this crate is not: it knows no connector and no configuration file, and it starts no workflow.
//!
//! Limits: [`Options`] and [`Limits`] name them all; each has a default, none is off.

mod access;
mod access_policy;
mod address;
mod clock;
mod code;
mod coding;
mod connection;
mod intake;
mod listening;
mod log_ring;
mod mask;
mod node;
pub mod platform;
mod problem;
mod proxies;
mod purpose;
mod push;
mod rest;
mod router;
mod schemas;
mod secret;
mod server;
mod tls;
mod ui;
mod worker;

pub use access::{
    FirstError, PasswordError, SetupOffer, hash_password, make_first_administrator, offer_setup,
};
pub use access_policy::AccessPolicy;
pub use clock::{rfc3339, rfc3339_ms};
pub use code::Code;
pub use intake::Intake;
pub use listening::{Heard, Listen, News, answer_listener};
pub use log_ring::{LogLevel, LogLine, LogRing};
pub use node::{Engines, LeaseState, LogState, Node, StoreState, Whereabouts, Workers};
pub use platform::Platform;
pub use proxies::{NoNetwork, Proxies};
pub use push::forward::{Forward, Forwarded, ForwardedAnswer, answer_anywhere, answer_forwarded};
pub use rest::{Api, ApiError, ApiOptions, Hsts, openapi};
pub use schemas::{
    NewSchema, Registered, SchemaError, bring_schemas, check_schema, register_schema,
};
pub use secret::pointers as secret_pointers;
pub use server::{BindError, Entrances, Limits, Options, Server};
pub use tls::{Tls, TlsError, TlsFiles};
pub use ui::Ui;
pub use worker::{Calls, WORKER_PATH, WorkerDock, ask_token_file, begin_worker_connection};
