//! Hermod's servers: push ingress over HTTP and gRPC, the REST API, probes and metrics.
//!
//! Pushed messages are served by plain hyper, with one task per connection and no per-request task
//! or middleware. Everything else goes through an axum router. The server queries its node (the
//! ingress of each push source, the health of the write-ahead log) through the [`Node`] trait, so
//! it can be tested without an engine. A request for a source that runs on another node is
//! forwarded ([`Node::forward`]) and handled there ([`handle_forwarded`]).
//!
//! `GET /streams/sse` serves the streams that sinks publish. The node locates each stream
//! ([`Node::listen`]).
//!
//! [`Options::grpc`] enables a second port for gRPC, with `SourceService`, health checks and
//! reflection.
//!
//! [`ListenerOptions`] configures TLS, separate addresses for ingress and probes, and a Unix
//! socket.
//!
//! Nodes with a metadata store also serve the REST API ([`RestApi`]). The router, the role checks
//! and the [`openapi`] document are all derived from one route table. The API accesses its node
//! through the traits in [`PlatformServices`].
//!
//! This crate knows nothing about connectors or the configuration file, and does not start
//! workflows.
//!
//! All limits are in [`Options`] and [`ServerLimits`]. Each has a default, and none is disabled.

mod access;
mod assets;
mod clock;
mod code;
mod compat;
mod http;
mod ingress;
mod log_ring;
mod node;
pub mod platform;
mod rest;
mod schemas;
mod server;
mod ui;

use hermod_model::{diagnostic, mask};

pub use access::{
    AccessPolicy, FirstAdministratorError, PasswordError, SetupOffer, create_first_administrator,
    hash_password, offer_setup,
};
pub use clock::{rfc3339, rfc3339_ms};
pub use code::ErrorCode;
#[doc(hidden)]
pub use compat::*;
pub use hermod_model::operations::{LogLevel, LogLine};
pub use http::accept::BindError;
pub use http::options::{Options, ServerLimits};
pub use http::proxies::{InvalidNetworkError, TrustedProxies};
pub use http::tls::{Tls, TlsError, TlsFiles};
pub use ingress::push::forward::{handle_forwarded, handle_or_forward};
pub use log_ring::LogRing;
pub use node::{
    EngineCounts, LeaseState, LogState, Node, PushSourceLocation, StoreState, WorkerCounts,
    forwarded::{ForwardOutcome, ForwardedRequest, ForwardedResponse},
    hold_queue::HoldQueue,
    push_ingress::PushIngress,
    sse_poll::{SseEventBatch, SsePollRequest, SsePollResponse, poll_local_stream},
};
pub use platform::secret_pointers::pointers as secret_pointers;
pub use platform::{Platform, PlatformServices};
pub use rest::{ApiError, ApiOptions, HstsOptions, RestApi, openapi};
pub use schemas::{
    NewSchema, SchemaError, SchemaRegistration, check_schema, import_schemas, register_schema,
};
pub use server::worker::{
    CallDirection, WORKER_PATH, WorkerGateway, begin_worker_connection, request_token_file,
};
pub use server::{ListenerOptions, Server};
pub use ui::Ui;

/// Items for Hermod's own crates, without a compatibility promise.
#[doc(hidden)]
pub mod internal {
    pub mod assets {
        pub use crate::assets::{Assets, EmbeddedFile};
    }
    pub use crate::node::queues::{QueueSecrets, QueueService};
    pub use crate::node::readiness::is_ready;
    pub use crate::platform::file_preview::FilePreview;
    pub use crate::platform::outcome::{OutcomePage, OutcomeQuery, ResendCommand, ResendStatus};
    pub use crate::rest::secret::{expand_pairs, plain_secrets};
    pub use crate::rest::upload_store::{UPLOAD_DIRECTORY, remove_abandoned_uploads};
    pub use crate::server::worker::begin_worker_websocket;
}
