//! Connectors for document stores: Elasticsearch, OpenSearch and MongoDB.
//!
//! This crate is internal; programs use `hermod-connectors`.

#![allow(
    rustdoc::private_intra_doc_links,
    reason = "the docs of this internal crate are read with its source"
)]

mod document_changes;
pub mod elasticsearch;
#[cfg(feature = "mongodb")]
pub mod mongodb;
mod truncates;

/// The metadata key of an update whose document was deleted before it could be looked up.
const DOCUMENT_GONE_KEY: &str = "document_gone";
