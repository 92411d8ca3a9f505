//! Code shared by the SQL database connectors, and the SQLite connector.
//!
//! This crate is internal; programs use `hermod-connectors`.
//!
//! - [`sink`]: the generic SQL sink; [`query`]: the interface through which the `sql_query` source
//!   reads a database. Each database implements both.
//! - [`scan`]: reads tables for `hermod verify`. Each database implements it too.
//! - [`sqlite`]: their implementation for SQLite.
//! - [`filter`]: the tables and columns that a CDC source captures; [`snapshot_only`]: a CDC
//!   source that copies them once.
//! - [`cascade`]: which captured changes a target's foreign keys must act on.
//! - [`name`]: table names; [`tls_mode`]: libpq's TLS modes; [`hex`]: hex decoding.

#![allow(
    rustdoc::private_intra_doc_links,
    reason = "the docs of this internal crate are read with its source"
)]

pub mod cascade;
pub mod feedback;
pub mod filter;
mod hex;
pub mod managed;
pub mod name;
pub mod position_pages;
pub mod query;
pub mod scan;
pub mod sink;
pub mod snapshot_only;
pub mod sqlite;
pub mod tls_mode;
