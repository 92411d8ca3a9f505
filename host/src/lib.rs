//! What the platform, the copy job and the commands share: configuration, the data directory, the
//! log, the console, and the parts that every node has.
//!
//! This crate is internal, and promises no API.

#![expect(missing_docs, reason = "items are public only for Hermod's own crates")]

pub mod admin;
pub mod bundle;
pub mod client;
pub mod config;
pub mod console;
pub mod data_dir;
pub mod data_log;
pub mod error;
pub mod node;
pub mod process;
pub mod single_workflow;
