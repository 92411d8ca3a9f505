//! Sources and sinks for local files, object storage and standard output.
//!
//! This crate is internal; programs use `hermod-connectors`.

#![allow(
    rustdoc::private_intra_doc_links,
    reason = "the docs of this internal crate are read with its source"
)]

pub mod compat;
pub mod file;
mod file_name;
#[cfg(feature = "objects")]
pub mod objects;
pub mod stdout;
mod uneven_row;
