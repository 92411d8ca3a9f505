//! Sources and sinks for web protocols.
//!
//! This crate is internal; programs use `hermod-connectors`.
//!
//! - [`http`](mod@http): the polling source and the request sink.
//! - [`push`]: the webhook, gRPC and GraphQL sources, which receive requests.
//! - [`queue`]: the sink that applications pull from.
//! - [`sse`] and [`websocket`]: streaming sources and sinks.

#![allow(
    rustdoc::private_intra_doc_links,
    reason = "the docs of this internal crate are read with its source"
)]

pub mod compat;
pub mod http;
pub mod push;
pub mod queue;
pub mod sse;
pub mod websocket;
