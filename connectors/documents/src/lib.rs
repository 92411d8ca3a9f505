//! Connectors for document stores: Elasticsearch, OpenSearch and MongoDB.
//!
//! This crate is internal; programs use `hermod-connectors`.

pub mod elasticsearch;
#[cfg(feature = "mongodb")]
pub mod mongodb;
