//! The detached records of a group, which the file gets without a copy in the group's buffer.

use std::io::IoSlice;

use bytes::Bytes;

use crate::format::detached::DetachedRecord;

#[derive(Debug, Default)]
pub(super) struct GroupSplices {
    /// Each with the offset in the buffer that it precedes.
    parts: Vec<(usize, Bytes)>,
    bytes: usize,
}

impl GroupSplices {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Inserts a record with its sealed header, after all earlier ones.
    pub(super) fn insert(&mut self, offset: usize, header: &[u8], record: &DetachedRecord) {
        let parts = [Bytes::copy_from_slice(header)].into_iter();
        for part in parts.chain(record.padded_parts()) {
            self.bytes += part.len();
            self.parts.push((offset, part));
        }
    }

    /// Returns the whole group, in order.
    pub(super) fn interleave<'a>(&'a self, buffer: &'a [u8]) -> Vec<IoSlice<'a>> {
        let mut slices = Vec::with_capacity(2 * self.parts.len() + 1);
        let mut start = 0;
        for (offset, part) in &self.parts {
            slices.extend([&buffer[start..*offset], part].map(IoSlice::new));
            start = *offset;
        }
        slices.push(IoSlice::new(&buffer[start..]));
        slices.retain(|slice| !slice.is_empty());
        slices
    }
}
