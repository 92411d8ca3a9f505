//! Binary encoding of entries, snapshots and RPCs: a format version followed by postcard.

use std::convert::Infallible;

use postcard::{DeserializerError, SerializerError, UnexpectedEnd};
use serde::{Serialize, de::DeserializeOwned};

/// The format version that is written, and the newest that can be read.
const FORMAT: u8 = 1;

/// Error returned when a value cannot be encoded or decoded.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RaftCodecError {
    #[error("format version {found} is newer than the supported version {FORMAT}. Upgrade Hermod")]
    Newer { found: u8 },
    #[error("the input is empty")]
    Empty,
    #[error("{bytes} trailing bytes")]
    Trailing { bytes: usize },
    #[error("malformed")]
    Malformed(#[from] DeserializerError<UnexpectedEnd, Infallible>),
    #[error("cannot be encoded")]
    Unencodable(#[from] SerializerError<Infallible, Infallible>),
}

/// Encodes a value.
pub(crate) fn encode<T: Serialize>(value: &T) -> Result<Vec<u8>, RaftCodecError> {
    Ok(postcard::serialize_with_flavor(value, vec![FORMAT])?)
}

/// Decodes the output of [`encode`].
pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, RaftCodecError> {
    let (value, rest) = decode_start(bytes)?;
    if rest.is_empty() {
        Ok(value)
    } else {
        Err(RaftCodecError::Trailing { bytes: rest.len() })
    }
}

/// Decodes the first part of an encoded tuple, and returns it with the remaining bytes.
pub(crate) fn decode_start<T: DeserializeOwned>(
    bytes: &[u8],
) -> Result<(T, &[u8]), RaftCodecError> {
    let (&format, body) = bytes.split_first().ok_or(RaftCodecError::Empty)?;
    if format != FORMAT {
        return Err(RaftCodecError::Newer { found: format });
    }
    Ok(postcard::take_from_bytes(body)?)
}
