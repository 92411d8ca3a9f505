//! Fetches part of an object, and distinguishes a problem with that object from an outage (I13).

use std::ops::Range;

use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, Text};
use object_store::{Attribute, Error, GetOptions};

use super::{config::ObjectErrorPolicy, listing::ListedObject};
use crate::objects::{
    client::ObjectBucket,
    error::{is_archived, may_concern_one_object},
};

/// The result of fetching part of an object.
pub(super) enum FetchOutcome {
    /// The bytes, and the object's `Content-Encoding`.
    Bytes(Bytes, Option<String>),
    /// The object was replaced by a newer version.
    Replaced,
    /// The object cannot be read, although the bucket can.
    Unreadable(ConnectorError),
}

/// A request for part of a specific version of an object.
pub(super) struct FetchRequest {
    pub(super) bucket: ObjectBucket,
    pub(super) entry: ListedObject,
    pub(super) range: Range<u64>,
    pub(super) on_error: ObjectErrorPolicy,
    /// Other objects, used to test whether an error affects all of them.
    pub(super) neighbors: Vec<Text>,
}

impl FetchRequest {
    pub(super) async fn send(self) -> Result<FetchOutcome, ConnectorError> {
        let key = &self.entry.key;
        let error = match self.get().await? {
            Ok(fetched) => return Ok(fetched),
            Err(Error::Precondition { .. }) => return Ok(FetchOutcome::Replaced),
            Err(Error::NotFound { .. }) => {
                let message = format!("object `{key}` was deleted after it was listed");
                return Ok(FetchOutcome::Unreadable(ConnectorError::gap(message)));
            }
            Err(error) => error,
        };
        let reported = self.bucket.error(&format!("reading `{key}`"), &error);
        if self.on_error == ObjectErrorPolicy::Stop {
            return Err(reported);
        }
        let message = if is_archived(&error) {
            format!("object `{key}` is archived and must be restored before it can be read")
        } else if may_concern_one_object(&error) && self.can_read_neighbor().await {
            // The error may have cleared just before the neighbor was read.
            match self.get().await? {
                Ok(fetched) => return Ok(fetched),
                Err(retry_error) if may_concern_one_object(&retry_error) => reported.to_string(),
                Err(_) => return Err(reported),
            }
        } else {
            // Invalid credentials must not turn a whole bucket into dead letters.
            return Err(reported);
        };
        Ok(FetchOutcome::Unreadable(ConnectorError::new(
            ErrorKind::Corrupt,
            message,
        )))
    }

    async fn get(&self) -> Result<Result<FetchOutcome, Error>, ConnectorError> {
        let options = GetOptions::new()
            .with_if_match(self.entry.etag.clone())
            .with_range(Some(self.range.clone()));
        let path = ObjectBucket::path(&self.entry.key)?;
        Ok(match self.bucket.store.get_opts(&path, options).await {
            Ok(result) => {
                let encoding = result
                    .attributes
                    .get(&Attribute::ContentEncoding)
                    .map(|value| value.as_ref().to_owned());
                result
                    .bytes()
                    .await
                    .map(|bytes| FetchOutcome::Bytes(bytes, encoding))
            }
            Err(error) => Err(error),
        })
    }

    async fn can_read_neighbor(&self) -> bool {
        for key in &self.neighbors {
            // Only the response headers are awaited.
            if let Ok(path) = ObjectBucket::path(key)
                && self
                    .bucket
                    .store
                    .get_opts(&path, GetOptions::new())
                    .await
                    .is_ok()
            {
                return true;
            }
        }
        false
    }
}
