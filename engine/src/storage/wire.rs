//! Encodes and decodes the fields of durable records: little-endian integers and length-prefixed
//! bytes.

use bytes::Bytes;
use hermod_sdk::Text;

/// A durable record cannot be decoded. The log's checksum passed, so this indicates a bug or a
/// newer format.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WireError {
    /// The record ends in the middle of a field.
    #[error("record ends at byte {at}, in the middle of a field")]
    Short {
        /// Offset at which reading stopped.
        at: usize,
    },
    /// A string field is not valid UTF-8.
    #[error("the string at byte {at} is not valid UTF-8")]
    NotText {
        /// Offset of the string.
        at: usize,
    },
    /// A tag has an unknown value.
    #[error("`{value}` at byte {at} is not a known {what}")]
    Unknown {
        /// Name of the tag.
        what: &'static str,
        /// Value of the tag.
        value: u64,
        /// Offset of the tag.
        at: usize,
    },
    /// The record was written by a newer version.
    #[error("{what} has format {found}, but this version supports only up to {supported}")]
    Newer {
        /// Kind of record.
        what: &'static str,
        /// Format of the record.
        found: u8,
        /// Highest supported format.
        supported: u8,
    },
    /// The record has trailing bytes after its last field.
    #[error("{left} unexpected trailing bytes at byte {at}")]
    LeftOver {
        /// Offset at which the record should end.
        at: usize,
        /// Number of trailing bytes.
        left: usize,
    },
}

/// Appends `bytes` with a `u32` length prefix.
pub(crate) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend_from_slice(&(bytes.len() as u32).to_le_bytes());
    out.extend_from_slice(bytes);
}

/// Reads fields sequentially from shared bytes without copying.
pub(crate) struct WireFieldReader<'a> {
    bytes: &'a Bytes,
    offset: usize,
}

impl<'a> WireFieldReader<'a> {
    pub(crate) fn new(bytes: &'a Bytes) -> Self {
        Self { bytes, offset: 0 }
    }

    pub(crate) fn offset(&self) -> usize {
        self.offset
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], WireError> {
        let slice = self
            .bytes
            .get(self.offset..)
            .and_then(|rest| rest.first_chunk::<N>());
        let array = *slice.ok_or(WireError::Short { at: self.offset })?;
        self.offset += N;
        Ok(array)
    }

    pub(crate) fn u8(&mut self) -> Result<u8, WireError> {
        Ok(self.array::<1>()?[0])
    }

    /// Reads the format of a record of the kind `what`, which must be from 1 to `supported`.
    pub(crate) fn format(&mut self, what: &'static str, supported: u8) -> Result<u8, WireError> {
        let found = self.u8()?;
        if found == 0 || found > supported {
            return Err(WireError::Newer {
                what,
                found,
                supported,
            });
        }
        Ok(found)
    }

    pub(crate) fn u16(&mut self) -> Result<u16, WireError> {
        Ok(u16::from_le_bytes(self.array()?))
    }

    pub(crate) fn u32(&mut self) -> Result<u32, WireError> {
        Ok(u32::from_le_bytes(self.array()?))
    }

    pub(crate) fn u64(&mut self) -> Result<u64, WireError> {
        Ok(u64::from_le_bytes(self.array()?))
    }

    pub(crate) fn i64(&mut self) -> Result<i64, WireError> {
        Ok(i64::from_le_bytes(self.array()?))
    }

    pub(crate) fn bytes(&mut self) -> Result<Bytes, WireError> {
        let start = self.offset;
        let length = self.u32()? as usize;
        let end = self
            .offset
            .checked_add(length)
            .filter(|end| *end <= self.bytes.len());
        let end = end.ok_or(WireError::Short { at: start })?;
        let field = self.bytes.slice(self.offset..end);
        self.offset = end;
        Ok(field)
    }

    pub(crate) fn text(&mut self) -> Result<Text, WireError> {
        let offset = self.offset;
        Text::try_from(self.bytes()?).map_err(|_| WireError::NotText { at: offset })
    }

    /// Returns the remaining bytes.
    pub(crate) fn rest(self) -> Bytes {
        self.bytes.slice(self.offset..)
    }

    /// Returns whether all bytes have been read.
    pub(crate) fn is_empty(&self) -> bool {
        self.offset >= self.bytes.len()
    }

    /// Fails if any bytes remain.
    pub(crate) fn end(self) -> Result<(), WireError> {
        match self.bytes.len() - self.offset {
            0 => Ok(()),
            trailing => Err(WireError::LeftOver {
                at: self.offset,
                left: trailing,
            }),
        }
    }
}
