//! MongoDB, and what speaks its protocol: documents that are written, and a collection whose changes are read.
//!
//! The protocol is spoken here, over `bson`. MongoDB's own driver brings a library whose licence is not allowed (`tiny-keccak`), trusts
//! its own list of authorities, and knows no proxies; of what it does a sink and a source need seven commands.
//!
//! There is no package of MongoDB to test against. FerretDB stands in for it where it can, and a script for the rest.

mod address;
mod catalog;
mod cursor;
mod failure;
mod frame;
mod link;
mod scram;
mod server;
mod sink;
mod source;
mod spelled;
mod value;

pub(crate) use address::connection_targets;
pub use server::MongodbServer;
pub use sink::{
    MongodbDocument, MongodbDocuments, MongodbIdType, MongodbOperation, MongodbSinkConfig,
};
pub use source::{
    MongodbChanges, MongodbImages, MongodbPlace, MongodbSnapshot, MongodbSourceConfig,
};
