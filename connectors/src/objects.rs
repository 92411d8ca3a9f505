//! Object storage connectors for S3 and compatible services, Google Cloud Storage, and Azure Blob
//! Storage.
//!
//! All three share one implementation and differ only in how they connect.
//!
//! - [`service`]: per-service connection settings. [`transport`]: the HTTP client under the client
//!   library. [`error`]: error classification.
//! - [`bucket`]: the bucket operations that the sink and source use.
//! - [`sink`]: buffers messages and writes them as objects. [`source`]: lists and reads objects.

mod bucket;
mod error;
mod service;
mod sink;
mod source;
mod transport;

use hermod_sdk::{ConnectorError, ErrorKind};

pub use service::{AzureBlob, Gcs, ObjectService, S3};
pub use sink::{
    connector::{ObjectSink, ObjectSinkConfig},
    settings::{ObjectCompression, ObjectFormat},
};
pub use source::{
    connector::{ObjectSource, ObjectSourceConfig},
    position::ObjectSourceProgress,
    settings::{ObjectErrorPolicy, ObjectInputFormat, ObjectOrder},
};

/// Builds the error for a configuration that `check` would have rejected.
fn invalid(message: String) -> ConnectorError {
    ConnectorError::new(ErrorKind::Invalid, message)
}
