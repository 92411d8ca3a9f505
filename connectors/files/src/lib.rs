//! Sources and sinks for local files, object storage and standard output.
//!
//! This crate is internal; programs use `hermod-connectors`.

pub mod file;
#[cfg(feature = "objects")]
pub mod objects;
pub mod stdout;
