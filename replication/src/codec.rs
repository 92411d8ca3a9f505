//! Binary encoding of entries, checkpoints and RPCs: a format byte followed by postcard.

use std::io;

use serde::{Deserialize, Deserializer, Serialize, de::DeserializeOwned};

/// Set in every format byte of this crate, and in none of the metadata store's. It tells their RPCs
/// apart.
const GROUP_FLAG: u8 = 0x80;

/// The format version that is written, and the only one that can be read.
const VERSION: u8 = 1;

/// Returns whether this crate encoded the bytes, in any version.
pub(crate) fn is_group_format(bytes: &[u8]) -> bool {
    bytes.first().is_some_and(|format| format & GROUP_FLAG != 0)
}

/// Returns the size of a value's encoding, without reading its byte strings.
pub(crate) fn encoded_len<T: Serialize>(value: &T) -> io::Result<usize> {
    let bytes = postcard::serialize_with_flavor(value, postcard::ser_flavors::Size::default());
    Ok(1 + bytes.map_err(io::Error::other)?)
}

pub(crate) fn encode_into<T: Serialize>(value: &T, buffer: &mut Vec<u8>) -> io::Result<()> {
    buffer.push(GROUP_FLAG | VERSION);
    postcard::to_io(value, buffer).map_err(io::Error::other)?;
    Ok(())
}

pub(crate) fn encode<T: Serialize>(value: &T) -> io::Result<Vec<u8>> {
    // Growing the buffer would copy the payload again.
    let mut buffer = Vec::with_capacity(encoded_len(value)?);
    encode_into(value, &mut buffer)?;
    Ok(buffer)
}

pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    let invalid = |reason: String| io::Error::new(io::ErrorKind::InvalidData, reason);
    match bytes.split_first() {
        Some((format, body)) if *format == GROUP_FLAG | VERSION => {
            postcard::from_bytes(body).map_err(|error| invalid(format!("malformed data: {error}")))
        }
        Some((format, _)) => Err(invalid(format!(
            "cluster buffer format {} is not supported by this version, which reads format \
             {VERSION}; upgrade Hermod",
            format & !GROUP_FLAG
        ))),
        None => Err(invalid("the data is empty".to_owned())),
    }
}

/// Decodes a field that was added to the end of an RPC. Earlier versions do not send it, and
/// ignore it when they receive it.
#[expect(clippy::unnecessary_wraps, reason = "serde requires this signature")]
pub(crate) fn trailing<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    deserializer: D,
) -> Result<T, D::Error> {
    Ok(T::deserialize(deserializer).unwrap_or_default())
}
