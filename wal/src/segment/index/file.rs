//! Persists a sealed segment's index in a sidecar file, so that a lagging reader need not read the
//! segment twice.
//!
//! The file is derived data: it is written when the segment is sealed, discarded when in doubt, and
//! never required. All integers are little-endian.
//! ```text
//! 0   8  magic "HRMDIDX\0"              24  4  end of the segment
//! 8   4  version, 1                     28  4  stream count
//! 12  4  crc32 of the following bytes   32  4  length of the valid part of the file
//! 16  8  segment salt                   36     streams
//! stream  u32 number, u32 appended run count, u32 moved run count, runs
//! run     u64 first, u64 next, u32 offset, u32 end, u32 total record bytes
//! ```

use std::io;
use std::path::Path;

use super::{IndexRun, SegmentIndex, StreamIndexRuns};
use crate::StreamId;
use crate::disk::{Disk, FileAccessMode};
use crate::format::file_name::LogFileName;
use crate::format::{PAGE_BYTES, SegmentHeader, put_u32, put_u64, seq_at, u32_at, u64_at};
use crate::seq::StreamIdMap;

const MAGIC: [u8; 8] = *b"HRMDIDX\0";
const VERSION: u32 = 1;
const INDEX_HEADER_BYTES: usize = 36;
const STREAM_BYTES: usize = 12;
const RUN_BYTES: usize = 28;

impl SegmentIndex {
    /// Writes the index of a segment that ends at `end`.
    pub(crate) fn save(
        &self,
        disk: &dyn Disk,
        dir: &Path,
        header: &SegmentHeader,
        end: u32,
    ) -> io::Result<()> {
        let file = disk.open(
            &LogFileName::Index(header.number).path(dir),
            FileAccessMode::Fill,
        )?;
        file.write_at(&self.encode(header.salt, end), 0)
    }

    /// Loads the index of a segment that ends at `end`. Returns `None` if it is missing or invalid.
    pub(crate) fn load(
        disk: &dyn Disk,
        dir: &Path,
        header: &SegmentHeader,
        end: u32,
    ) -> Option<Self> {
        let file = disk
            .open(
                &LogFileName::Index(header.number).path(dir),
                FileAccessMode::Read,
            )
            .ok()?;
        let bytes_max = u64::from(header.capacity);
        let mut bytes = vec![0; file.bytes().ok()?.min(bytes_max) as usize];
        let read = file.read_at(&mut bytes, 0).ok()?;
        Self::decode(&bytes[..read], header.salt, end)
    }

    fn encode(&self, salt: u64, end: u32) -> Vec<u8> {
        let mut out = vec![0; INDEX_HEADER_BYTES];
        for (stream, runs) in &self.streams {
            for number in [
                stream.0,
                runs.appended.len() as u32,
                runs.moved.len() as u32,
            ] {
                out.extend_from_slice(&number.to_le_bytes());
            }
            for run in runs.appended.iter().chain(&runs.moved) {
                out.extend_from_slice(&run.first.0.to_le_bytes());
                out.extend_from_slice(&run.until.0.to_le_bytes());
                for number in [run.start, run.end, run.bytes] {
                    out.extend_from_slice(&number.to_le_bytes());
                }
            }
        }
        let bytes = out.len() as u32;
        out[..8].copy_from_slice(&MAGIC);
        put_u32(&mut out, 8, VERSION);
        put_u64(&mut out, 16, salt);
        put_u32(&mut out, 24, end);
        put_u32(&mut out, 28, self.streams.len() as u32);
        put_u32(&mut out, 32, bytes);
        let checksum = crc32fast::hash(&out[16..]);
        put_u32(&mut out, 12, checksum);
        out.resize(out.len().next_multiple_of(PAGE_BYTES as usize), 0);
        out
    }

    fn decode(bytes: &[u8], salt: u64, end: u32) -> Option<Self> {
        let header = bytes.get(..INDEX_HEADER_BYTES)?;
        let bytes = bytes.get(..u32_at(header, 32) as usize)?;
        let is_valid = header[..8] == MAGIC
            && u32_at(header, 8) == VERSION
            && u64_at(header, 16) == salt
            && u32_at(header, 24) == end
            && crc32fast::hash(bytes.get(16..)?) == u32_at(header, 12);
        if !is_valid {
            return None;
        }
        let (mut streams, mut run_count) = (StreamIdMap::default(), 0);
        let mut rest = bytes.get(INDEX_HEADER_BYTES..)?;
        for _ in 0..u32_at(header, 28) {
            let (fixed, remaining) = rest.split_at_checked(STREAM_BYTES)?;
            let (appended, remaining) = decode_runs(remaining, u32_at(fixed, 4), false)?;
            let (moved, remaining) = decode_runs(remaining, u32_at(fixed, 8), true)?;
            run_count += appended.len() + moved.len();
            streams.insert(
                StreamId(u32_at(fixed, 0)),
                StreamIndexRuns { appended, moved },
            );
            rest = remaining;
        }
        Some(Self {
            streams,
            run_count,
            ..Self::default()
        })
    }
}

fn decode_runs(bytes: &[u8], count: u32, moved: bool) -> Option<(Vec<IndexRun>, &[u8])> {
    let (runs, rest) = bytes.split_at_checked((count as usize).checked_mul(RUN_BYTES)?)?;
    let run = |run: &[u8; RUN_BYTES]| IndexRun {
        first: seq_at(run, 0),
        until: seq_at(run, 8),
        start: u32_at(run, 16),
        end: u32_at(run, 20),
        bytes: u32_at(run, 24),
        moved,
    };
    Some((
        runs.as_chunks::<RUN_BYTES>().0.iter().map(run).collect(),
        rest,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Seq;
    use crate::segment::index::{RecordByteRange, SeqRange};

    #[test]
    fn index_round_trips_and_matches_only_its_segment() {
        let mut index = SegmentIndex::default();
        for n in 0..50_u32 {
            let records = SeqRange {
                first: Seq(u64::from(n)),
                next: Seq(u64::from(n) + 1),
            };
            let offset = n * 10_000;
            let span = RecordByteRange {
                start: offset,
                end: offset + 100,
                bytes: 100,
            };
            index.add(StreamId(n % 3), records, span, n % 5 == 0);
        }
        let bytes = index.encode(7, 4000);
        assert_eq!(SegmentIndex::decode(&bytes, 7, 4000), Some(index));
        assert_eq!(SegmentIndex::decode(&bytes, 8, 4000), None);
        assert_eq!(SegmentIndex::decode(&bytes, 7, 4001), None);
        for offset in 0..bytes.len() {
            let mut flipped = bytes.clone();
            flipped[offset] ^= 1;
            let is_padding = offset >= u32_at(&bytes, 32) as usize;
            assert_eq!(
                SegmentIndex::decode(&flipped, 7, 4000).is_some(),
                is_padding,
                "{offset}"
            );
        }
        assert_eq!(SegmentIndex::decode(&bytes[..500], 7, 4000), None);
    }
}
