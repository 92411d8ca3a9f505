//! Connectors for MongoDB and wire-compatible servers: a document sink and a change stream source.
//!
//! The wire protocol is implemented here on top of `bson`. The official driver depends on a crate
//! with a disallowed license (`tiny-keccak`), uses its own CA list and does not support proxies,
//! and the sink and source need only seven commands.
//!
//! No MongoDB package is available to test against. Tests use FerretDB where possible and a
//! scripted server for the rest.

mod catalog;
mod client;
mod config;
mod error;
mod sink;
mod source;
mod to_json;
mod value;

pub use config::MongodbServer;
pub use config::connection_string::connection_targets;
pub use sink::{
    MongodbDocumentLayout, MongodbIdType, MongodbOperation, MongodbSink, MongodbSinkConfig,
};
pub use source::{
    MongodbImages, MongodbPosition, MongodbSnapshot, MongodbSource, MongodbSourceConfig,
};
