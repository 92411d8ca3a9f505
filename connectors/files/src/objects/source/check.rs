//! The connection test and message previews.

use std::sync::Arc;

use futures_util::TryStreamExt as _;
use hermod_sdk::{
    ConnectorError, Dataset, FindingSeverity, Message, PreflightFinding, ReadLimit, ReadOutcome,
};

use super::{
    config::ObjectSourceSettings,
    listing::list,
    position::ObjectProgressTracker,
    reader::{ObjectSourceReader, invalid_names_warning},
};
use crate::{file::ReadMode, objects::client::ObjectBucket};

/// Maximum size of a sample in bytes.
const SAMPLE_BYTES: usize = 1 << 20;

/// Checks that objects can be listed.
pub(crate) async fn probe(
    bucket: &ObjectBucket,
    settings: &ObjectSourceSettings,
) -> Result<(), ConnectorError> {
    let first = bucket.list(&settings.prefix, None)?.try_next().await;
    let first = first.map_err(|error| bucket.error("listing objects", &error));
    first.map(drop)
}

/// Reports which objects would be read.
pub(crate) async fn check_bucket(
    bucket: &ObjectBucket,
    settings: &ObjectSourceSettings,
) -> Result<Vec<PreflightFinding>, ConnectorError> {
    let progress = Arc::new(ObjectProgressTracker::restore(None)?);
    let listing = list(bucket.clone(), Arc::new(settings.clone()), progress).await?;
    let mut findings = Vec::new();
    let summary = match (&listing.entries[..], listing.count) {
        ([first, ..], _) => {
            let (count, more) = (
                listing.entries.len(),
                if listing.is_truncated { " or more" } else { "" },
            );
            format!(
                "found {count}{more} objects to read, starting with `{}`",
                first.key
            )
        }
        ([], 0) => format!("no objects found with prefix `{}`", settings.prefix),
        ([], count) => format!(
            "found {count} objects, but none with suffix `{}`",
            settings.suffix
        ),
    };
    findings.push(PreflightFinding::new(FindingSeverity::Note, summary));
    if let Some(warning) = invalid_names_warning(&bucket.invalid_names.names()) {
        findings.push(
            PreflightFinding::new(FindingSeverity::Warning, warning)
                .with_remedy("rename these objects"),
        );
    }
    Ok(findings)
}

/// Reads a few messages from an object, or from the objects in a directory.
pub(crate) async fn sample(
    bucket: ObjectBucket,
    mut settings: ObjectSourceSettings,
    dataset: &Dataset,
    count: usize,
) -> Result<Vec<Message>, ConnectorError> {
    settings.prefix = dataset.name.to_string();
    settings.mode = ReadMode::Once;
    // A preview shows the error instead of a dead letter.
    settings.on_error = super::config::ObjectErrorPolicy::Stop;
    let mut reader = ObjectSourceReader::new(bucket, settings, None, 0)?;
    let mut sample = Vec::new();
    while sample.len() < count {
        let limit = ReadLimit {
            messages: count - sample.len(),
            bytes: SAMPLE_BYTES,
        };
        match reader.read(limit).await? {
            ReadOutcome::Batch(batch) => sample.extend(batch.messages),
            ReadOutcome::End => break,
        }
    }
    Ok(sample)
}
