//! Connectors for MongoDB, on the official driver: a document sink and a change stream source.

mod catalog;
mod client;
mod config;
mod error;
mod feedback;
mod invalid_text;
mod key;
mod scan;
mod sink;
mod source;
mod to_json;
mod value;

pub use config::{
    MongodbServer, authentication::MongodbAuthMechanism, connection_string::connection_targets,
};
pub use sink::{
    MongodbDocumentLayout, MongodbIdType, MongodbOperation, MongodbSink, MongodbSinkConfig,
};
pub use source::{
    MongodbImages, MongodbPosition, MongodbReadPreference, MongodbSnapshot, MongodbSource,
    MongodbSourceConfig,
};

/// The collection in which sinks record which source tables they copy to each collection.
const ORIGINS_COLLECTION: &str = "hermod_origins";
