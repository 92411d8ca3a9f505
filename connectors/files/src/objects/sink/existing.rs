//! Checks whether buffered lines are already stored as the start of a longer object.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use futures_util::StreamExt as _;
use hermod_formats::records::{detected::Compression, unpack::StreamDecompressor};
use hermod_sdk::ConnectorError;
use object_store::{Error, ObjectStoreExt as _};
use sha2::{Digest as _, Sha256};

use super::{
    config::{ObjectCompression, ObjectFormat, ObjectSinkSettings},
    pending::PartialObjectContent,
};
use crate::objects::client::{ObjectBucket, is_forbidden};

/// Returns whether the existing object starts with the given lines, reading only as much as
/// necessary.
pub(super) async fn starts_with(
    bucket: &ObjectBucket,
    settings: &ObjectSinkSettings,
    partial: &PartialObjectContent,
) -> Result<bool, ConnectorError> {
    let compression = match settings.compression {
        // Parquet does not store rows sequentially.
        _ if settings.format == ObjectFormat::Parquet => return Ok(false),
        ObjectCompression::None => Compression::None,
        ObjectCompression::Gzip => Compression::Gzip,
        ObjectCompression::Zstd => Compression::Zstd,
    };
    let name = format!("{}{}", partial.name, settings.suffix);
    let to_error = |error: &Error| bucket.error(&format!("reading `{name}`"), error);
    let mut chunks = match bucket.store.get(&ObjectBucket::path(&name)?).await {
        Ok(result) => result.into_stream(),
        // The object was deleted, or the credentials permit only reading its metadata.
        Err(Error::NotFound { .. }) => return Ok(false),
        Err(error) if is_forbidden(&error) => return Ok(false),
        Err(error) => return Err(to_error(&error)),
    };
    let Ok(mut decompressor) = StreamDecompressor::new(compression) else {
        return Ok(false);
    };
    let (mut digest, mut remaining) = (Sha256::new(), partial.length);
    while remaining > 0 {
        let Some(chunk) = chunks.next().await else {
            return Ok(false);
        };
        let chunk = chunk.map_err(|error| to_error(&error))?;
        let (mut text, mut used) = (Vec::new(), 0);
        loop {
            let before = text.len();
            let consumed = if let Some(decompressor) = &mut decompressor {
                decompressor.decompress_chunk(&chunk[used..], &mut text)
            } else {
                text.extend_from_slice(&chunk[used..]);
                Ok(chunk.len() - used)
            };
            let Ok(consumed) = consumed else {
                return Ok(false);
            };
            used += consumed;
            if consumed == 0 && text.len() == before {
                break;
            }
        }
        let length = remaining.min(text.len() as u64);
        digest.update(&text[..length as usize]);
        remaining -= length;
    }
    Ok(BASE64_STANDARD.encode(digest.finalize()) == partial.digest)
}
