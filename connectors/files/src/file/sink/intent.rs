//! Describes an append before it happens. `docs/formats/intents.md` specifies the encoding.

use std::{
    fs::Metadata,
    os::unix::{ffi::OsStrExt, fs::MetadataExt},
    path::Path,
    time::{SystemTime, UNIX_EPOCH},
};

use hermod_connectors_kit::text::lines::EncodedLines;
use hermod_sdk::{Batch, RecordOutcome, SinkWriteResult};
use twox_hash::XxHash3_128;

/// Follows an intent once its write has returned.
pub(super) const CONFIRMATION: &[u8] = &[0];

const FORMAT: u8 = 1;
const HEADER_BYTES: usize = 49;
const LINE_BYTES: usize = 36;

/// The lines that a sink is about to append, and where.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct AppendIntent {
    pub(super) target: AppendTarget,
    pub(super) lines: Vec<LineLabel>,
}

/// The place and the time of an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct AppendTarget {
    /// The [digest](path_digest) of the sink's `filename`.
    pub(super) path: u64,
    pub(super) file: FileId,
    /// Where the first line begins.
    pub(super) offset: u64,
    pub(super) time_ns: u64,
}

/// Identifies a file whatever its name is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct FileId {
    device: u64,
    inode: u64,
    /// Tells a reused inode from its earlier file. 0 if the file system has no birth times.
    born_ns: u64,
}

/// Identifies a line by its origin and by its text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LineLabel {
    pub(super) record: RecordId,
    /// Includes the line break.
    pub(super) bytes: u32,
    pub(super) digest: u64,
}

/// Identifies one of the records that the steps have made of a buffered message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RecordId {
    pub(super) seq: u64,
    /// The index among the message's records.
    pub(super) part: u32,
    /// The number of those, including any that were rejected.
    pub(super) parts: u32,
    /// A digest of the ID and the ingest time, because a restored log reuses sequence numbers.
    message: u64,
}

impl AppendIntent {
    pub(super) fn encode(target: AppendTarget, lines: &[LineLabel]) -> Vec<u8> {
        let AppendTarget {
            path,
            file,
            offset,
            time_ns,
        } = target;
        let mut bytes = Vec::with_capacity(HEADER_BYTES + LINE_BYTES * lines.len());
        bytes.push(FORMAT);
        for number in [path, file.device, file.inode, file.born_ns, offset, time_ns] {
            bytes.extend_from_slice(&number.to_le_bytes());
        }

        for line in lines {
            bytes.extend_from_slice(&line.record.seq.to_le_bytes());
            bytes.extend_from_slice(&line.record.part.to_le_bytes());
            bytes.extend_from_slice(&line.record.parts.to_le_bytes());
            bytes.extend_from_slice(&line.record.message.to_le_bytes());
            bytes.extend_from_slice(&line.bytes.to_le_bytes());
            bytes.extend_from_slice(&line.digest.to_le_bytes());
        }
        bytes
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let rest = &mut bytes.strip_prefix(&[FORMAT])?;
        let target = AppendTarget {
            path: take_u64(rest)?,
            file: FileId {
                device: take_u64(rest)?,
                inode: take_u64(rest)?,
                born_ns: take_u64(rest)?,
            },
            offset: take_u64(rest)?,
            time_ns: take_u64(rest)?,
        };

        let mut lines = Vec::with_capacity(rest.len() / LINE_BYTES);
        while !rest.is_empty() {
            lines.push(LineLabel {
                record: RecordId {
                    seq: take_u64(rest)?,
                    part: take_u32(rest)?,
                    parts: take_u32(rest)?,
                    message: take_u64(rest)?,
                },
                bytes: take_u32(rest)?,
                digest: take_u64(rest)?,
            });
        }
        Some(Self { target, lines })
    }
}

impl FileId {
    pub(super) fn of(metadata: &Metadata) -> Self {
        Self {
            device: metadata.dev(),
            inode: metadata.ino(),
            born_ns: metadata.created().map_or(0, unix_ns),
        }
    }

    /// Compares without the birth time, which is enough while one of the files is open.
    pub(super) fn is_same_inode(self, other: Self) -> bool {
        (self.device, self.inode) == (other.device, other.inode)
    }
}

impl LineLabel {
    /// Labels the lines of a batch, which has all records of each of its messages.
    pub(super) fn all(batch: &Batch, lines: &EncodedLines) -> Vec<Self> {
        let is_written = |index: usize| match &lines.written {
            SinkWriteResult::All => true,
            SinkWriteResult::Each(outcomes) => outcomes[index] == RecordOutcome::Written,
        };
        let written = RecordId::all(batch)
            .enumerate()
            .filter(|(index, _)| is_written(*index));

        let mut labels = Vec::with_capacity(lines.ends.len());
        let mut start = 0;
        for ((_, record), end) in written.zip(lines.ends.iter().copied()) {
            labels.push(Self {
                record,
                bytes: (end - start) as u32,
                digest: digest(&lines.text[start..end]),
            });
            start = end;
        }
        labels
    }
}

impl RecordId {
    /// Returns the place in the order of delivery.
    pub(super) fn order(self) -> (u64, u32) {
        (self.seq, self.part)
    }

    fn all(batch: &Batch) -> impl Iterator<Item = Self> {
        let messages = batch.records.chunk_by(|a, b| a.seq == b.seq);
        messages.flat_map(|records| {
            records.iter().zip(0..).map(|(record, part)| {
                let message = &record.message;
                Self {
                    seq: record.seq,
                    part,
                    parts: records.len() as u32,
                    message: digest(message.id.as_bytes()) ^ message.ingest_time_ms as u64,
                }
            })
        })
    }
}

pub(super) fn digest(bytes: &[u8]) -> u64 {
    XxHash3_128::oneshot(bytes) as u64
}

pub(super) fn path_digest(path: &Path) -> u64 {
    digest(path.as_os_str().as_bytes())
}

pub(super) fn unix_ns(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH)
        .map_or(0, |elapsed| elapsed.as_nanos() as u64)
}

fn take_u64(bytes: &mut &[u8]) -> Option<u64> {
    let (number, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(u64::from_le_bytes(*number))
}

fn take_u32(bytes: &mut &[u8]) -> Option<u32> {
    let (number, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(u32::from_le_bytes(*number))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn format_is_stable() {
        let golden = b"\x01\
            \x02\0\0\0\0\0\0\0\x03\0\0\0\0\0\0\0\x04\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x06\0\0\0\0\0\0\0\
            \x0d\0\0\0\0\0\0\0\
            \x07\0\0\0\0\0\0\0\x08\0\0\0\x09\0\0\0\x0a\0\0\0\0\0\0\0\x0b\0\0\0\x0c\0\0\0\0\0\0\0";
        let target = AppendTarget {
            path: 2,
            file: FileId {
                device: 3,
                inode: 4,
                born_ns: 5,
            },
            offset: 6,
            time_ns: 13,
        };
        let lines = vec![LineLabel {
            record: RecordId {
                seq: 7,
                part: 8,
                parts: 9,
                message: 10,
            },
            bytes: 11,
            digest: 12,
        }];

        assert_eq!(AppendIntent::encode(target, &lines), golden);
        assert_eq!(
            AppendIntent::decode(golden),
            Some(AppendIntent { target, lines })
        );
        assert_eq!(AppendIntent::decode(&golden[..golden.len() - 1]), None);
    }
}
