//! Binary encoding of entries, checkpoints and RPCs: a format byte followed by postcard.

use std::{cell::RefCell, io, ptr};

use bytes::Bytes;
use postcard::ser_flavors::{Flavor, Size};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::DeserializeOwned};

/// Set in every format byte of this crate, and in none of the metadata store's. It tells their RPCs
/// apart.
const GROUP_FLAG: u8 = 0x80;

/// The format version that is written, and the only one that can be read.
const VERSION: u8 = 1;

/// Smaller payloads are copied, because they would keep a much larger buffer alive (I9).
pub(crate) const SHARED_BYTES_MIN: usize = 16 << 10;

thread_local! {
    /// What [`decode_shared`] is reading. serde cannot pass it down through openraft's types.
    static INPUT: RefCell<Option<Bytes>> = const { RefCell::new(None) };
    /// The large payload that is being encoded. serde passes on only a slice of it.
    static LENT: RefCell<Option<Bytes>> = const { RefCell::new(None) };
}

/// Returns whether this crate encoded the bytes, in any version.
pub(crate) fn is_group_format(bytes: &[u8]) -> bool {
    bytes.first().is_some_and(|format| format & GROUP_FLAG != 0)
}

/// Returns the size of a value's encoding, without reading its byte strings.
pub(crate) fn encoded_len<T: Serialize>(value: &T) -> io::Result<usize> {
    let bytes = postcard::serialized_size(value);
    Ok(1 + bytes.map_err(io::Error::other)?)
}

pub(crate) fn encode_into<T: Serialize>(value: &T, buffer: &mut Vec<u8>) -> io::Result<()> {
    buffer.push(GROUP_FLAG | VERSION);
    postcard::to_extend(value, buffer).map_err(io::Error::other)
}

pub(crate) fn encode<T: Serialize>(value: &T) -> io::Result<Vec<u8>> {
    // Growing the buffer would copy the payload again.
    let mut buffer = Vec::with_capacity(encoded_len(value)?);
    encode_into(value, &mut buffer)?;
    Ok(buffer)
}

/// Like [`encode`], in parts, so that payloads of at least `shared_min` bytes need no copy.
pub(crate) fn encode_parts<T: Serialize>(value: &T, shared_min: usize) -> io::Result<Vec<Bytes>> {
    // I9: the parts are kept, and only their length is counted.
    let copied_bytes =
        postcard::serialize_with_flavor(value, Lending::new(Size::default(), shared_min));
    let (copied_bytes, _) = copied_bytes.map_err(io::Error::other)?;
    let mut buffer = Vec::with_capacity(1 + copied_bytes);
    buffer.push(GROUP_FLAG | VERSION);
    let output = Lending::new(buffer, shared_min);
    let (buffer, lent) =
        postcard::serialize_with_flavor(value, output).map_err(io::Error::other)?;

    let mut rest = Bytes::from(buffer);
    let mut parts = Vec::with_capacity(2 * lent.len() + 1);
    for (offset, payload) in lent {
        let before = rest.len() - (copied_bytes - offset);
        parts.extend([rest.split_to(before), payload]);
    }
    parts.push(rest);
    Ok(parts)
}

/// Keeps large payloads out of an output.
struct Lending<F> {
    output: F,
    shared_min: usize,
    output_bytes: usize,
    /// Each with its offset in the output.
    lent: Vec<(usize, Bytes)>,
}

impl<F> Lending<F> {
    fn new(output: F, shared_min: usize) -> Self {
        Self {
            output,
            shared_min,
            output_bytes: 0,
            lent: Vec::new(),
        }
    }
}

impl<F: Flavor> Flavor for Lending<F> {
    type Output = (F::Output, Vec<(usize, Bytes)>);
    type PushError = F::PushError;
    type FinalizeError = F::FinalizeError;

    fn try_push(&mut self, byte: u8) -> Result<(), F::PushError> {
        self.try_extend(&[byte])
    }

    fn try_extend(&mut self, data: &[u8]) -> Result<(), F::PushError> {
        if data.len() >= self.shared_min
            && let Some(payload) = LENT.take().filter(|lent| ptr::eq(&raw const **lent, data))
        {
            self.lent.push((self.output_bytes, payload));
            return Ok(());
        }

        self.output_bytes += data.len();
        self.output.try_extend(data)
    }

    fn finalize(self) -> Result<Self::Output, F::FinalizeError> {
        Ok((self.output.finalize()?, self.lent))
    }
}

/// Encodes a field that [`encode_parts`] may refer to.
pub(crate) fn lend<S: Serializer>(payload: &Bytes, serializer: S) -> Result<S::Ok, S::Error> {
    LENT.set((payload.len() >= SHARED_BYTES_MIN).then(|| payload.clone()));
    let encoded = serializer.serialize_bytes(payload);
    LENT.set(None);
    encoded
}

pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    let invalid = |reason: String| io::Error::new(io::ErrorKind::InvalidData, reason);
    match bytes.split_first() {
        Some((format, body)) if *format == GROUP_FLAG | VERSION => {
            postcard::from_bytes(body).map_err(|error| invalid(format!("malformed data: {error}")))
        }
        Some((format, _)) => Err(invalid(format!(
            "cluster buffer format {} is not supported by this version, which reads format \
             {VERSION}. Upgrade Hermod",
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

            let parts = encode_parts(&data, SHARED_BYTES_MIN).unwrap();
            assert_eq!(parts.concat(), input);
            let mut starts = parts.iter().map(|part| part.as_ptr());
            assert_eq!(starts.any(|start| start == data.bytes.as_ptr()), is_shared);
        }
    }
}
