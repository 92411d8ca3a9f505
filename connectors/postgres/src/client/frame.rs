//! The framing of protocol messages: a tag, a length and a body.

use bytes::{BufMut as _, Bytes, BytesMut};

/// Size of the tag and the length.
pub(super) const HEADER_BYTES: usize = 5;

/// Returns the length of a frame, including its tag.
#[inline]
pub(crate) fn frame_len(header: [u8; HEADER_BYTES]) -> usize {
    // The length field includes itself. A smaller value is caught later, by tag 0 or by the next
    // frame.
    let [_, a, b, c, d] = header;
    1 + (u32::from_be_bytes([a, b, c, d]) as usize).max(4)
}

/// Removes the first frame from a buffer, if it is complete.
pub(super) fn take_frame(buffer: &mut BytesMut) -> Option<Bytes> {
    let length = frame_len(*buffer.first_chunk()?);
    (buffer.len() >= length).then(|| buffer.split_to(length).freeze())
}

/// Appends a frame whose body consists of `parts`.
pub(super) fn put_frame(buffer: &mut BytesMut, tag: u8, parts: &[&[u8]]) {
    let length: usize = parts.iter().map(|part| part.len()).sum();
    buffer.put_u8(tag);
    buffer.put_u32(length as u32 + 4);
    for part in parts {
        buffer.put_slice(part);
    }
}
