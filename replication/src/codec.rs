//! Binary encoding of entries, checkpoints and RPCs: a format byte followed by postcard.

use std::{cell::RefCell, io};

use bytes::Bytes;
use serde::{Deserialize, Deserializer, Serialize, de::DeserializeOwned};

/// Set in every format byte of this crate, and in none of the metadata store's. It tells their RPCs
/// apart.
const GROUP_FLAG: u8 = 0x80;

/// The format version that is written, and the only one that can be read.
const VERSION: u8 = 1;

/// Smaller payloads are copied, because they would keep a much larger buffer alive (I9).
const SHARED_BYTES_MIN: usize = 16 << 10;

thread_local! {
    /// What [`decode_shared`] is reading. serde cannot pass it down through openraft's types.
    static INPUT: RefCell<Option<Bytes>> = const { RefCell::new(None) };
}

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

/// Like [`decode`], but large payloads refer to the input instead of being copied.
pub(crate) fn decode_shared<T: DeserializeOwned>(bytes: &Bytes) -> io::Result<T> {
    INPUT.set(Some(bytes.clone()));
    let decoded = decode(bytes);
    INPUT.set(None);
    decoded
}

/// Decodes a field that may refer to the input.
pub(crate) fn payload<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Bytes, D::Error> {
    let payload = <&[u8]>::deserialize(deserializer)?;
    Ok(INPUT.with_borrow(|input| match input {
        Some(input) if payload.len() >= SHARED_BYTES_MIN => input.slice_ref(payload),
        _ => Bytes::copy_from_slice(payload),
    }))
}

/// Decodes a field that was added to the end of an RPC. Earlier versions do not send it, and
/// ignore it when they receive it.
#[expect(clippy::unnecessary_wraps, reason = "serde requires this signature")]
pub(crate) fn trailing<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    deserializer: D,
) -> Result<T, D::Error> {
    Ok(T::deserialize(deserializer).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::type_config::PaddedBytes;

    #[test]
    fn only_large_payloads_refer_to_their_input() {
        for (length, is_shared) in [(100, false), (SHARED_BYTES_MIN, true)] {
            let data = PaddedBytes::new(&vec![1; length]);
            let input = Bytes::from(encode(&data).unwrap());

            let decoded: PaddedBytes = decode_shared(&input).unwrap();
            assert_eq!(decoded, data);
            assert_eq!(
                input.as_ptr_range().contains(&decoded.bytes.as_ptr()),
                is_shared
            );
        }
    }
}
