//! Integration tests for the store implementations, using only their public API.
#![allow(clippy::unwrap_used, reason = "test setup may panic on failure")]

mod conformance;
mod hung_connections;
mod memory;
mod migration;
#[cfg(feature = "mongodb")]
mod mongodb;
mod raft;
mod remote;
mod sql;
mod sqlite;
