//! Fetches a part of an object, and tells a fault of that object from an outage (I13).

use std::ops::Range;

use bytes::Bytes;
use hermod_sdk::{ConnectorError, ErrorKind, Text};
use object_store::{Error, GetOptions};

use super::{listing::Entry, rules::ObjectTrouble};
use crate::objects::{
    bucket::Bucket,
    failure::{is_archived, may_concern_one_object},
};

/// What a request for a part of an object returned.
pub(super) enum FetchOutcome {
    Bytes(Bytes),
    /// A newer object has its name.
    Replaced,
    /// The object cannot be read, though the bucket can.
    Unreadable(ConnectorError),
}

/// A request for a part of one version of an object.
pub(super) struct FetchRequest {
    pub(super) bucket: Bucket,
    pub(super) entry: Entry,
    pub(super) range: Range<u64>,
    pub(super) on_trouble: ObjectTrouble,
    /// Other objects, which show whether a refusal concerns all of them.
    pub(super) neighbours: Vec<Text>,
}

impl FetchRequest {
    pub(super) async fn send(self) -> Result<FetchOutcome, ConnectorError> {
        let key = &self.entry.key;
        let error = match self.get().await? {
            Ok(bytes) => return Ok(FetchOutcome::Bytes(bytes)),
            Err(Error::Precondition { .. }) => return Ok(FetchOutcome::Replaced),
            Err(Error::NotFound { .. }) => {
                let message = format!("object `{key}` was deleted after it was listed");
                return Ok(FetchOutcome::Unreadable(ConnectorError::gap(message)));
            }
            Err(error) => error,
        };
        let failure = self.bucket.failure(&format!("reading `{key}`"), &error);
        if self.on_trouble == ObjectTrouble::Stop {
            return Err(failure);
        }
        let message = if is_archived(&error) {
            format!("object `{key}` is archived and has to be restored before it can be read")
        } else if may_concern_one_object(&error) && self.can_read_a_neighbour().await {
            // The refusal may have ended just before the neighbour was read.
            match self.get().await? {
                Ok(bytes) => return Ok(FetchOutcome::Bytes(bytes)),
                Err(again) if may_concern_one_object(&again) => failure.to_string(),
                Err(_) => return Err(failure),
            }
        } else {
            // Wrong credentials must not turn a whole bucket into dead letters.
            return Err(failure);
        };
        Ok(FetchOutcome::Unreadable(ConnectorError::new(
            ErrorKind::Corrupt,
            message,
        )))
    }

    async fn get(&self) -> Result<Result<Bytes, Error>, ConnectorError> {
        let options = GetOptions::new()
            .with_if_match(self.entry.tag.clone())
            .with_range(Some(self.range.clone()));
        let path = Bucket::path(&self.entry.key)?;
        Ok(match self.bucket.store.get_opts(&path, options).await {
            Ok(found) => found.bytes().await,
            Err(error) => Err(error),
        })
    }

    async fn can_read_a_neighbour(&self) -> bool {
        for key in &self.neighbours {
            // Only the response headers are awaited.
            if let Ok(path) = Bucket::path(key)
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
