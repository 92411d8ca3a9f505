//! Finds new objects.

use std::{collections::BinaryHeap, sync::Arc};

use futures_util::TryStreamExt as _;
use hermod_sdk::{ConnectorError, Text, fingerprint, internal::DatasetName};
use object_store::ObjectMeta;

use super::{
    config::{ObjectOrder, ObjectSourceSettings},
    position::ObjectProgressTracker,
};
use crate::objects::client::ObjectBucket;

/// Maximum number of new objects kept from one listing (I9). The next listing picks up the rest.
const MAX_ENTRIES: usize = 10_000;

/// An object as it appears in a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ListedObject {
    pub(super) key: Text,
    /// Last modification time, in milliseconds since the Unix epoch.
    pub(super) modified_ms: i64,
    /// The ETag of this version.
    pub(super) etag: Option<String>,
    pub(super) bytes: u64,
}

impl ListedObject {
    fn from_meta(meta: ObjectMeta) -> Self {
        Self {
            key: String::from(meta.location).into(),
            modified_ms: meta.last_modified.timestamp_millis(),
            etag: meta.e_tag,
            bytes: meta.size,
        }
    }

    /// Returns a fingerprint that identifies this version of the object.
    pub(super) fn fingerprint(&self) -> u64 {
        let text = match &self.etag {
            Some(tag) => format!("{}\n{tag}", self.key),
            None => format!("{}\n{}\n{}", self.key, self.modified_ms, self.bytes),
        };
        fingerprint(text.as_bytes())
    }
}

/// The objects that have not been read yet.
pub(super) struct ObjectListing {
    /// The objects, in read order.
    pub(super) entries: Vec<ListedObject>,
    /// Whether more unread objects exist.
    pub(super) is_truncated: bool,
    /// Total number of objects listed.
    pub(super) count: u64,
}

/// Lists the unread objects.
pub(super) async fn list(
    bucket: ObjectBucket,
    settings: Arc<ObjectSourceSettings>,
    progress: Arc<ObjectProgressTracker>,
) -> Result<ObjectListing, ConnectorError> {
    let by_name = settings.order == ObjectOrder::Name;
    let start_after = progress.position.read_through.as_deref();
    let mut objects = bucket.list(&settings.prefix, start_after)?;
    let (mut earliest, mut is_truncated, mut count) = (BinaryHeap::new(), false, 0);
    loop {
        let next = objects.try_next().await;
        let next = next.map_err(|error| bucket.error("listing objects", &error))?;
        let Some(next) = next else { break };
        count += 1;
        let entry = ListedObject::from_meta(next);
        let is_wanted = crate::file_name::strip_extension(&entry.key, &settings.suffix).is_some()
            && !is_job_artifact(
                entry
                    .key
                    .strip_prefix(&*settings.prefix)
                    .unwrap_or(&entry.key),
            );
        if !is_wanted || progress.is_read(&entry) {
            continue;
        }
        if let Some(own_output) = &settings.own_output
            && own_output.skips(&DatasetName::new(entry.key.clone()))
        {
            continue;
        }
        let time = if by_name { 0 } else { entry.modified_ms };
        earliest.push(RankedObject(time, entry));
        if earliest.len() > MAX_ENTRIES {
            earliest.pop();
            is_truncated = true;
        }
    }
    let entries = earliest.into_sorted_vec().into_iter();
    Ok(ObjectListing {
        entries: entries.map(|RankedObject(_, entry)| entry).collect(),
        is_truncated,
        count,
    })
}

/// An object ordered by time, with ties broken by key.
struct RankedObject(i64, ListedObject);

impl RankedObject {
    fn rank(&self) -> (i64, &str) {
        (self.0, &self.1.key)
    }
}

impl PartialEq for RankedObject {
    fn eq(&self, other: &Self) -> bool {
        self.rank() == other.rank()
    }
}

impl Eq for RankedObject {}

impl PartialOrd for RankedObject {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for RankedObject {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.rank().cmp(&other.rank())
    }
}

/// Returns whether a key belongs to the uncommitted output or the bookkeeping of a Hadoop, Hive or
/// Spark job. Uncommitted files appear again under their final names.
fn is_job_artifact(key: &str) -> bool {
    let (folders, name) = key.rsplit_once('/').unwrap_or(("", key));
    let is_staging = |folder: &str| {
        folder == "_temporary"
            || [".spark-staging", ".hive-staging", "__magic"]
                .iter()
                .any(|start| folder.starts_with(start))
    };
    let is_checksum = name.starts_with('.') && name.rsplit('.').next() == Some("crc");
    name == "_SUCCESS" || is_checksum || folders.split('/').any(is_staging)
}
