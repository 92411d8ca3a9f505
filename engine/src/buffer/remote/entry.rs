//! Encoding of remote buffer entries, format 1. See `docs/formats/journal.md`.

use bytes::{BufMut as _, Bytes, BytesMut};
use hermod_sdk::{ConnectorError, ErrorKind};

const FORMAT: u8 = 1;
const BEGIN: u8 = 1;
const WRITE: u8 = 2;

/// Size of the header that precedes the data.
pub(super) const HEADER_BYTES: usize = 18;

/// An operation on a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RemoteBufferEntry {
    /// Creates a zero-filled segment of the given capacity.
    Begin { segment: u64, capacity: u64 },
    /// Writes bytes at an offset.
    Write {
        segment: u64,
        offset: u64,
        bytes: Bytes,
    },
}

/// Reason why an entry cannot be decoded.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum EntryDecodeError {
    #[error("a remote buffer entry has format {0}, but this version supports only format {FORMAT}")]
    UnsupportedFormat(u8),
    #[error("the remote buffer contains an entry that Hermod did not write")]
    Foreign,
}

impl RemoteBufferEntry {
    pub(super) fn encode(&self) -> Bytes {
        let (kind, segment, argument, bytes) = match self {
            Self::Begin { segment, capacity } => (BEGIN, *segment, *capacity, &[][..]),
            Self::Write {
                segment,
                offset,
                bytes,
            } => (WRITE, *segment, *offset, &bytes[..]),
        };
        let mut out = BytesMut::with_capacity(HEADER_BYTES + bytes.len());
        out.put_u8(FORMAT);
        out.put_u8(kind);
        out.put_u64_le(segment);
        out.put_u64_le(argument);
        out.put_slice(bytes);
        out.freeze()
    }

    /// Returns the segment that the entry belongs to.
    pub(super) fn segment(&self) -> u64 {
        match self {
            Self::Begin { segment, .. } | Self::Write { segment, .. } => *segment,
        }
    }

    /// Decodes an entry. I6: an unreadable entry is reported as corruption, and later entries are
    /// not applied.
    pub(super) fn read(entry: &Bytes) -> Result<Self, ConnectorError> {
        Self::decode(entry)
            .map_err(|error| ConnectorError::new(ErrorKind::Corrupt, error.to_string()))
    }

    fn decode(entry: &Bytes) -> Result<Self, EntryDecodeError> {
        let header = entry
            .first_chunk::<HEADER_BYTES>()
            .ok_or(EntryDecodeError::Foreign)?;
        if header[0] > FORMAT {
            return Err(EntryDecodeError::UnsupportedFormat(header[0]));
        }
        let read_u64 = |offset: usize| {
            let bytes = header[offset..offset + 8].first_chunk::<8>().copied();
            u64::from_le_bytes(bytes.unwrap_or_default())
        };
        let (segment, argument) = (read_u64(2), read_u64(10));
        match header[1] {
            BEGIN => Ok(Self::Begin {
                segment,
                capacity: argument,
            }),
            WRITE => Ok(Self::Write {
                segment,
                offset: argument,
                bytes: entry.slice(HEADER_BYTES..),
            }),
            _ => Err(EntryDecodeError::Foreign),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_round_trip_and_newer_format_is_rejected() {
        let begin = RemoteBufferEntry::Begin {
            segment: 3,
            capacity: 1 << 40,
        };
        let write = RemoteBufferEntry::Write {
            segment: 7,
            offset: 4096,
            bytes: Bytes::from_static(b"frames"),
        };
        for entry in [begin, write] {
            assert_eq!(RemoteBufferEntry::decode(&entry.encode()), Ok(entry));
        }
        let newer_format = Bytes::from(vec![2; HEADER_BYTES]);
        assert_eq!(
            RemoteBufferEntry::decode(&newer_format),
            Err(EntryDecodeError::UnsupportedFormat(2))
        );
        let short = Bytes::from_static(b"\x01\x01");
        assert_eq!(
            RemoteBufferEntry::decode(&short),
            Err(EntryDecodeError::Foreign)
        );
    }
}
