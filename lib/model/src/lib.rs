//! The types that the engine, the API, the platform and the CLI share.
//!
//! A stored document stays JSON, so that its unknown fields, the text of its numbers and the
//! pointers of its errors survive. The views in [`document`] read it in place.
//!
//! Everything else is a struct that the server serializes, the OpenAPI description is derived from,
//! and a client [decodes](decode).
//!
//! This crate promises no API. Released types are those that `hermod_api` and `hermod_engine` re-export.

mod compat;
pub mod control;
pub mod decode;
pub mod diagnostic;
pub mod document;
pub mod mask;
pub mod operations;
pub mod resources;
