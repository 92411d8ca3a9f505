//! Moves whole files to and from an S3 bucket.

use std::{fs::File, io::Write as _, path::Path, sync::Arc};

use futures_util::TryStreamExt as _;
use hermod_connectors_kit::{connection::offload::blocking, disk};
use hermod_sdk::{ConnectorError, schema_of, validate};
use object_store::ObjectStoreExt as _;
use serde_json::Value;

use super::{
    ObjectService as _, ObjectSinkConfig, S3,
    client::{ObjectBody, ObjectBucket, ObjectContentMarker, ObjectUpload},
    invalid,
};

/// A bucket whose objects are read and written as files.
pub struct BucketFiles(ObjectBucket);

impl BucketFiles {
    /// Creates the client from the connection options of the `s3` sink.
    ///
    /// # Errors
    /// Fails if an option is invalid.
    pub fn open(options: &Value) -> Result<Self, ConnectorError> {
        let config: ObjectSinkConfig<S3> = validate(&schema_of::<ObjectSinkConfig<S3>>(), options)
            .map_err(|problems| invalid(problems.to_string()))?;
        config.service.open(&config.road).map(Self)
    }

    /// Returns the names of the objects in a folder, and the number of folders in it. `folder` is
    /// empty or ends in a slash.
    ///
    /// # Errors
    /// Fails if the bucket cannot be listed.
    pub async fn list(&self, folder: &str) -> Result<(Vec<String>, usize), ConnectorError> {
        let prefix = folder
            .strip_suffix('/')
            .map(ObjectBucket::path)
            .transpose()?;
        let listing = self
            .0
            .store
            .list_with_delimiter(prefix.as_ref())
            .await
            .map_err(|error| self.0.error("listing objects", &error))?;

        let names = listing
            .objects
            .iter()
            .filter_map(|object| object.location.as_ref().strip_prefix(folder))
            .map(str::to_owned);
        Ok((names.collect(), listing.common_prefixes.len()))
    }

    /// Returns the paths of the objects in and below a folder.
    ///
    /// # Errors
    /// Fails if the bucket cannot be listed, or if there are more than `count_max`.
    pub async fn list_below(
        &self,
        folder: &str,
        count_max: usize,
    ) -> Result<Vec<String>, ConnectorError> {
        let prefix = folder
            .strip_suffix('/')
            .map(ObjectBucket::path)
            .transpose()?;
        let mut objects = self.0.store.list(prefix.as_ref());
        let mut paths = Vec::new();

        while let Some(object) = objects
            .try_next()
            .await
            .map_err(|error| self.0.error("listing objects", &error))?
        {
            if paths.len() == count_max {
                return Err(invalid(format!(
                    "the folder has more than {count_max} objects. Raise `max_files`, or copy its subfolders one by one"
                )));
            }
            paths.extend(
                object
                    .location
                    .as_ref()
                    .strip_prefix(folder)
                    .map(str::to_owned),
            );
        }
        Ok(paths)
    }

    /// Saves an object as a file with the object's modification time.
    ///
    /// # Errors
    /// Fails if the object cannot be read, or the file cannot be written.
    pub async fn download(&self, key: &str, path: &Path) -> Result<(), ConnectorError> {
        let read_error = |error| self.0.error(&format!("reading `{key}`"), &error);
        let write_error = |source| disk::error("write", path, source);

        let location = ObjectBucket::path(key)?;
        let object = self.0.store.head(&location).await.map_err(read_error)?;
        let file = Arc::new(File::create(path).map_err(write_error)?);

        // Each range has its own timeout, and must be of the same version.
        for start in (0..object.size).step_by(RANGE_BYTES) {
            let options = object_store::GetOptions {
                range: Some((start..object.size.min(start + RANGE_BYTES as u64)).into()),
                if_match: object.e_tag.clone(),
                ..object_store::GetOptions::default()
            };
            let response = self
                .0
                .store
                .get_opts(&location, options)
                .await
                .map_err(read_error)?;
            let chunks: Vec<_> = response
                .into_stream()
                .try_collect()
                .await
                .map_err(read_error)?;

            let file = Arc::clone(&file);
            blocking(move || {
                chunks
                    .iter()
                    .try_for_each(|chunk| (&*file).write_all(chunk))
            })
            .await?
            .map_err(write_error)?;
        }
        file.set_modified(object.last_modified.into())
            .map_err(write_error)
    }

    /// Stores a file as an object, which replaces any with its key.
    ///
    /// # Errors
    /// Fails if the file cannot be read, or the object cannot be written.
    pub async fn upload(&self, path: &Path, key: &str) -> Result<(), ConnectorError> {
        let read_error = |source| disk::error("read", path, source);
        let file = File::open(path).map_err(read_error)?;
        let length = file.metadata().map_err(read_error)?.len();

        let object = ObjectUpload {
            name: key,
            content: &ObjectBody::File(Arc::new(file), length),
            marker: &ObjectContentMarker {
                last_seq: 0,
                digest: "copy".to_owned(),
            },
            content_type: "application/octet-stream",
        };
        self.0.replace(&object).await
    }
}

/// The size of one request of a download, which is held in memory (I9).
const RANGE_BYTES: usize = 8 << 20;
