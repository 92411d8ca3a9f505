//! Elasticsearch and OpenSearch sink, based on the Bulk API.
//!
//! Each item of a bulk request has its own result, and only that determines the outcome of its
//! message. Documents are versioned by message sequence number, so a delayed or repeated write
//! never replaces a newer one.

mod change;
mod client;
mod coalesce;
mod config;
mod field_mappings;
mod index_name;
mod inspect;
mod origins;
mod payload_id;
mod request;
mod response;
mod scan;
mod sink;
mod unchanged;
mod version;

pub use config::{ElasticsearchOperation, ElasticsearchOptions};
pub use sink::ElasticsearchSink;
