//! What a test of the connection finds, and a few messages as they would come.

use std::sync::Arc;

use futures_util::TryStreamExt as _;
use hermod_sdk::{ConnectorError, Dataset, Finding, Message, Read, ReadLimit, Weight};

use super::{
    listing::list,
    position::Finished,
    reader::{Reader, odd_names},
    rules::Rules,
};
use crate::{file::ReadMode, objects::bucket::Bucket};

/// Most bytes of a sample.
const SAMPLE_BYTES: usize = 1 << 20;

/// Makes sure that objects can be listed.
pub(in crate::objects) async fn probe(
    bucket: &Bucket,
    rules: &Rules,
) -> Result<(), ConnectorError> {
    let first = bucket.list(&rules.prefix, None)?.try_next().await;
    let first = first.map_err(|error| bucket.failure("listing objects", &error));
    first.map(drop)
}

/// Says what would be read.
pub(in crate::objects) async fn of(
    bucket: &Bucket,
    rules: &Rules,
) -> Result<Vec<Finding>, ConnectorError> {
    let finished = Arc::new(Finished::of(None)?);
    let listing = list(bucket.clone(), Arc::new(rules.clone()), finished).await?;
    let mut findings = Vec::new();
    let found = match (&listing.entries[..], listing.count) {
        ([first, ..], _) => {
            let (count, more) = (
                listing.entries.len(),
                if listing.is_cut { " and more" } else { "" },
            );
            format!(
                "{count} objects{more} are there to be read, `{}` first",
                first.key
            )
        }
        ([], 0) => format!(
            "no object is there whose name begins with `{}`",
            rules.prefix
        ),
        ([], count) => format!(
            "{count} objects are there, and no name of them ends with `{}`",
            rules.suffix
        ),
    };
    findings.push(Finding::new(Weight::Note, found));
    if let Some(warning) = odd_names(&bucket.odd.known()) {
        findings.push(Finding::new(Weight::Warning, warning).with_mend("give them other names"));
    }
    Ok(findings)
}

/// Reads a few messages of an object, or of those in a folder.
pub(in crate::objects) async fn sample(
    bucket: Bucket,
    mut rules: Rules,
    dataset: &Dataset,
    messages: usize,
) -> Result<Vec<Message>, ConnectorError> {
    rules.prefix = dataset.name.to_string();
    rules.mode = ReadMode::Once;
    // A preview shows the error instead of a dead letter.
    rules.on_trouble = super::rules::ObjectTrouble::Stop;
    let mut reader = Reader::new(bucket, rules, None, 0)?;
    let mut sample = Vec::new();
    while sample.len() < messages {
        let limit = ReadLimit {
            messages: messages - sample.len(),
            bytes: SAMPLE_BYTES,
        };
        match reader.read(limit).await? {
            Read::Batch(batch) => sample.extend(batch.messages),
            Read::End => break,
        }
    }
    Ok(sample)
}
