//! On-disk layout of a segment file, format version 2. All integers are little-endian.
//!
//! ```text
//! 0        header (64 bytes)            4096     copy of the header
//! 8192     table of streams and registers, as of the start of the segment
//! then     frames, 8-byte aligned, followed by zeros or stale data
//! ```
//! Frames that are written together form a group and are contiguous. Each group starts on a new 4
//! KiB page, preceded by zero padding, so that a page with acknowledged frames is never rewritten.
//!
//! **Header**
//! ```text
//! 0   8  magic "HRMDSEG\0"              32  4  capacity (file size)
//! 8   2  format version                 36  4  table length
//! 10  2  zero                           40  4  table checksum
//! 12  4  crc32 of these 64 bytes,       44  4  end of the previous segment; later bytes are void
//!        with this field zeroed         48  8  previous segment number (0: none)
//! 16  8  segment number, from 1         56  8  first frame number
//! 24  8  salt, new for each use
//! ```
//! All other checksums are seeded with the salt, so that stale bytes from an earlier use of the
//! file cannot validate: the CRC's initial state is the XOR of the salt's two halves instead of 0.
//!
//! **Table**: `u32` stream count, `u32` register count, `u32` ID for the next new stream, `u32`
//! zero; then
//! ```text
//! stream    u32 number, u16 name length, u16 part count, u64 first, u64 next,
//!           u64 lowest `next` in the previous segment, u64 last segment in which `next`
//!           was rewound (0: none), u64 total record bytes, name, parts
//! part      u64 first, u64 next, u64 segment to which these records were moved; if the
//!           top bit is set, they were lost to damage in that segment (0: unknown)
//! register  u16 name length, u16 zero, u32 value length, name, value
//! ```
//!
//! **Frame**: one atomic batch.
//! ```text
//! 0   4  magic "HFRM"                   24  4  operation count
//! 4   4  length, a multiple of 8        28  4  uncompressed payload length (0: not compressed)
//! 8   8  frame number, consecutive      32  4  body checksum: crc32 of the operation checksums
//!        across segments                36  4  header checksum: crc32 of bytes 0 to 36
//! 16  8  durable: every frame with a    40     operations
//!        lower number was synced
//!        when this one was written
//! ```
//! A compressed frame starts with the uncompressed headers of all its operations, so that records
//! lost to later damage can be identified. They are followed by the `u32` length of an LZ4 block,
//! the block itself, which holds all payloads without padding, and zero padding to a multiple of 8.
//! The body checksum then covers the headers, the length and the block.
//!
//! **Operation** (24 bytes, then the payload, then zero padding to a multiple of 8)
//! ```text
//! 0   1  kind                           16  4  stream (0: none)
//! 1   3  zero                           20  4  checksum: crc32 of the payload's
//! 4   4  payload length                        unseeded crc32 and of bytes 0 to 20
//! 8   8  sequence number (0: none)
//! ```
//! | kind | | stream | sequence | payload |
//! |---|---|---|---|---|
//! | 1 | append | yes | of the record | the record |
//! | 2 | declare | ID of the new stream | – | its name |
//! | 3 | remove | yes | – | – |
//! | 4 | trim | yes | first retained record | – |
//! | 5 | rewind | yes | new `next` | – |
//! | 6 | start | yes (empty) | new `first` and `next` | – |
//! | 7 | set | – | – | `u16` length of the register name, name, value |
//! | 8 | unset | – | – | register name |
//! | 9 | close | – | – | – (alone in its frame; marks a clean close) |
//! | 10 | move | yes | of the record | a previously appended record whose segment is about to be reclaimed |
//! | 11 | lose | yes | first lost record | `u64` first record after the loss, `u64` damaged segment (0: unknown) |
//!
//! # Version 1
//! Version 1 is still read but never written: a log whose newest segment has version 1 continues in
//! a new segment. It has no byte counts or parts in the table's streams, no compressed frames, and
//! no operation kinds above 9. In an operation's checksum, the payload's CRC-32 comes last.
//!
//! # Checksum coverage
//! A record's checksum covers its header and payload. The body checksum ties the operations of a
//! batch together. Padding is not covered and has no meaning. A frame is valid if its checksums
//! match and it has the expected number.
//!
//! # Torn writes versus damage
//! With `SyncPolicy::Always`, a group is written only after the previous one was synced, and every
//! frame records how far the log was synced (`durable`). Invalid bytes in the newest segment are
//! therefore
//! - *damage*, if a later valid frame has a `durable` above the frame number expected at their
//!   position (a close marker is such a frame for everything before it);
//! - a *torn tail* otherwise. A torn tail was never acknowledged as synced and is truncated: any
//!   frames found in it are zeroed, so that they cannot be mistaken for later ones.
//!
//! In an older segment, all bytes up to the end recorded in the next segment's header were synced,
//! so invalid bytes are always damage. One case remains undetectable: damage to the very last group
//! after an unclean shutdown looks like a torn write. A marker written once the log goes idle
//! limits this to groups written since then.

pub(crate) mod compression;
pub(crate) mod contents;
pub(crate) mod detached;
pub(crate) mod file_name;
pub(crate) mod frame;
pub(crate) mod relocation;
pub(crate) mod salvage;
pub(crate) mod span;
pub(crate) mod table;

use crate::seq::Seq;

/// Page size, to which headers and the ends of writes are aligned.
pub(crate) const PAGE_BYTES: u32 = 4096;
/// Size of the header.
pub(crate) const HEADER_BYTES: usize = 64;
/// Offset of the header's backup copy. It is on a different page, so that one bad sector cannot
/// destroy both.
pub(crate) const BACKUP_HEADER_OFFSET: usize = 4096;
/// Offset of the table.
pub(crate) const TABLE_OFFSET: usize = 8192;
/// Maximum size of a register value.
pub(crate) const REGISTER_BYTES_MAX: usize = 64 << 10;
/// Maximum length of a stream or register name.
pub(crate) const NAME_BYTES_MAX: usize = 512;

const MAGIC: [u8; 8] = *b"HRMDSEG\0";

/// All versions of the segment format.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u16)]
pub(crate) enum SegmentFormatVersion {
    V1 = 1,
    V2 = 2,
}

impl SegmentFormatVersion {
    fn from_u16(number: u16) -> Option<Self> {
        match number {
            1 => Some(Self::V1),
            2 => Some(Self::V2),
            _ => None,
        }
    }
}

/// The version that new segments are written in.
pub(crate) const VERSION: SegmentFormatVersion = SegmentFormatVersion::V2;

/// The initial state of every checksum in a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ChecksumSeed {
    state: u32,
    version: SegmentFormatVersion,
}

impl ChecksumSeed {
    pub(crate) fn new(version: SegmentFormatVersion, salt: u64) -> Self {
        let state = (salt ^ (salt >> 32)) as u32;
        Self { state, version }
    }

    pub(crate) fn checksum(self, bytes: &[u8]) -> u32 {
        let mut hasher = crc32fast::Hasher::new_with_initial(self.state);
        hasher.update(bytes);
        hasher.finalize()
    }

    /// Computes an operation's checksum from the first 20 bytes of its header and the CRC-32 of its
    /// payload.
    ///
    /// The payload's CRC comes first. When it follows the header, as in version 1, each header bit
    /// has a counterpart in the last 20 payload bytes whose flip cancels its effect on the
    /// checksum.
    pub(crate) fn operation_checksum(self, header: [u8; 20], payload_crc: u32) -> u32 {
        let mut bytes = [0; 24];
        let (payload_offset, header_offset) = match self.version {
            SegmentFormatVersion::V1 => (20, 0),
            SegmentFormatVersion::V2 => (0, 4),
        };
        put_u32(&mut bytes, payload_offset, payload_crc);
        bytes[header_offset..header_offset + 20].copy_from_slice(&header);
        self.checksum(&bytes)
    }
}

/// Rounds up to a multiple of 8.
pub(crate) const fn align8(bytes: usize) -> usize {
    bytes.div_ceil(8) * 8
}

pub(crate) fn u16_at(bytes: &[u8], offset: usize) -> u16 {
    u16::from_le_bytes([bytes[offset], bytes[offset + 1]])
}

pub(crate) fn u32_at(bytes: &[u8], offset: usize) -> u32 {
    let mut field = [0; 4];
    field.copy_from_slice(&bytes[offset..offset + 4]);
    u32::from_le_bytes(field)
}

pub(crate) fn u64_at(bytes: &[u8], offset: usize) -> u64 {
    let mut field = [0; 8];
    field.copy_from_slice(&bytes[offset..offset + 8]);
    u64::from_le_bytes(field)
}

pub(crate) fn seq_at(bytes: &[u8], offset: usize) -> Seq {
    Seq(u64_at(bytes, offset))
}

pub(crate) fn put_u32(bytes: &mut [u8], offset: usize, value: u32) {
    bytes[offset..offset + 4].copy_from_slice(&value.to_le_bytes());
}

pub(crate) fn put_u64(bytes: &mut [u8], offset: usize, value: u64) {
    bytes[offset..offset + 8].copy_from_slice(&value.to_le_bytes());
}

/// Header of a segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SegmentHeader {
    pub(crate) version: SegmentFormatVersion,
    pub(crate) number: u64,
    pub(crate) salt: u64,
    pub(crate) capacity: u32,
    pub(crate) table_bytes: u32,
    pub(crate) table_checksum: u32,
    pub(crate) previous_end: u32,
    pub(crate) previous: u64,
    pub(crate) first_frame: u64,
}

/// The result of decoding a segment's header.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SegmentHeaderStatus {
    Valid(SegmentHeader),
    NewerVersion(u16),
    Damaged,
}

impl SegmentHeader {
    pub(crate) fn seed(&self) -> ChecksumSeed {
        ChecksumSeed::new(self.version, self.salt)
    }

    /// Returns the offset of the first frame.
    pub(crate) fn frames_offset(&self) -> u32 {
        align8(TABLE_OFFSET + self.table_bytes as usize) as u32
    }

    pub(crate) fn encode(&self) -> [u8; HEADER_BYTES] {
        let mut bytes = [0; HEADER_BYTES];
        bytes[..8].copy_from_slice(&MAGIC);
        bytes[8..10].copy_from_slice(&(self.version as u16).to_le_bytes());
        put_u64(&mut bytes, 16, self.number);
        put_u64(&mut bytes, 24, self.salt);
        put_u32(&mut bytes, 32, self.capacity);
        put_u32(&mut bytes, 36, self.table_bytes);
        put_u32(&mut bytes, 40, self.table_checksum);
        put_u32(&mut bytes, 44, self.previous_end);
        put_u64(&mut bytes, 48, self.previous);
        put_u64(&mut bytes, 56, self.first_frame);
        let checksum = crc32fast::hash(&bytes);
        put_u32(&mut bytes, 12, checksum);
        bytes
    }

    /// Decodes the header from the start of a file, falling back to the backup copy if the primary
    /// is damaged.
    pub(crate) fn find(file_start: &[u8]) -> SegmentHeaderStatus {
        let decode_at = |offset: usize| {
            file_start
                .get(offset..offset + HEADER_BYTES)
                .map(Self::decode)
        };
        match (decode_at(0), decode_at(BACKUP_HEADER_OFFSET)) {
            (Some(SegmentHeaderStatus::Valid(header)), _)
            | (_, Some(SegmentHeaderStatus::Valid(header))) => SegmentHeaderStatus::Valid(header),
            // A bit flip in one version field leaves the other copy valid, whereas a newer release
            // writes the same version to both.
            (
                Some(SegmentHeaderStatus::NewerVersion(version)),
                Some(SegmentHeaderStatus::NewerVersion(_)) | None,
            )
            | (None, Some(SegmentHeaderStatus::NewerVersion(version))) => {
                SegmentHeaderStatus::NewerVersion(version)
            }
            _ => SegmentHeaderStatus::Damaged,
        }
    }

    /// Returns the offset and length of the bytes in which the primary or the backup differs from
    /// this header, which was read from the other copy.
    pub(crate) fn mismatched_range(&self, file_start: &[u8]) -> Option<(u64, u64)> {
        let encoded = self.encode();
        [0, BACKUP_HEADER_OFFSET].into_iter().find_map(|offset| {
            let differs = |index: &usize| file_start.get(offset + index) != encoded.get(*index);
            let first = (0..HEADER_BYTES).find(differs)?;
            let last = (first..HEADER_BYTES).rfind(differs)?;
            Some(((offset + first) as u64, (last - first + 1) as u64))
        })
    }

    fn decode(bytes: &[u8]) -> SegmentHeaderStatus {
        if bytes[..8] != MAGIC {
            return SegmentHeaderStatus::Damaged;
        }
        let mut zeroed = [0; HEADER_BYTES];
        zeroed.copy_from_slice(bytes);
        put_u32(&mut zeroed, 12, 0);
        let version_number = u16_at(bytes, 8);
        let is_intact = crc32fast::hash(&zeroed) == u32_at(bytes, 12);
        let Some(version) = SegmentFormatVersion::from_u16(version_number).filter(|_| is_intact)
        else {
            return if version_number > VERSION as u16 {
                SegmentHeaderStatus::NewerVersion(version_number)
            } else {
                SegmentHeaderStatus::Damaged
            };
        };
        let header = Self {
            version,
            number: u64_at(bytes, 16),
            salt: u64_at(bytes, 24),
            capacity: u32_at(bytes, 32),
            table_bytes: u32_at(bytes, 36),
            table_checksum: u32_at(bytes, 40),
            previous_end: u32_at(bytes, 44),
            previous: u64_at(bytes, 48),
            first_frame: u64_at(bytes, 56),
        };
        let is_plausible =
            u64::from(header.table_bytes) + TABLE_OFFSET as u64 <= u64::from(header.capacity);
        if is_plausible {
            SegmentHeaderStatus::Valid(header)
        } else {
            SegmentHeaderStatus::Damaged
        }
    }
}
