//! Sources and sinks for local files, object storage and the standard streams.
//!
//! This crate is internal; programs use `hermod-connectors`.

#![allow(
    rustdoc::private_intra_doc_links,
    reason = "the docs of this internal crate are read with its source"
)]

pub mod compat;
pub mod exchange;
mod feedback;
pub mod file;
mod file_name;
mod inference;
#[cfg(feature = "objects")]
pub mod objects;
mod partitions;
pub mod stdin;
pub mod stdout;
mod uneven_row;
