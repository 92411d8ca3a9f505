//! Maps each byte of a segment to the structure it belongs to.

const PAGE: usize = 4096;

/// Ranges of consecutive records as `(stream number, first, next)`.
pub(crate) type RecordRanges = Vec<(u32, u64, u64)>;

/// The structure that a byte belongs to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum SegmentRegion {
    /// Padding, zeros between groups, or leftovers from a previous use of the file.
    Unused,
    HeaderCopy,
    Table,
    /// Part of a batch. Corrupting it loses these records.
    Frame(RecordRanges),
    /// A relocated record. Its loss is only detected when it is looked up.
    Moved(RecordRanges),
    /// An operation other than a record, such as a trim. Corrupting it undoes the operation.
    ControlOperation,
    /// The clean-close marker at the very end.
    CloseMarker,
}

fn u32_at(bytes: &[u8], offset: usize) -> usize {
    u32::from_le_bytes(bytes[offset..offset + 4].try_into().unwrap()) as usize
}

fn u64_at(bytes: &[u8], offset: usize) -> u64 {
    u64::from_le_bytes(bytes[offset..offset + 8].try_into().unwrap())
}

/// Classifies each byte of a segment, following the specification in `docs/formats/log.md`.
pub(crate) fn classify_bytes(bytes: &[u8]) -> Vec<SegmentRegion> {
    let mut regions = vec![SegmentRegion::Unused; bytes.len()];
    regions[..64].fill(SegmentRegion::HeaderCopy);
    regions[PAGE..PAGE + 64].fill(SegmentRegion::HeaderCopy);
    let table_end = 2 * PAGE + u32_at(bytes, 36);
    regions[2 * PAGE..table_end].fill(SegmentRegion::Table);
    let mut last = 0..0;
    let (mut offset, mut frame) = (table_end.next_multiple_of(8), u64_at(bytes, 56));
    while offset + 40 <= bytes.len() {
        // A frame with a different number is left over from a previous use of the file.
        if &bytes[offset..offset + 4] != b"HFRM" || u64_at(bytes, offset + 8) != frame {
            offset = (offset + 1).next_multiple_of(PAGE);
            continue;
        }
        regions[offset..offset + 40].fill(SegmentRegion::Frame(Vec::new()));
        if u32_at(bytes, offset + 28) > 0 {
            mark_compressed(bytes, offset, &mut regions);
        } else {
            mark_operations(bytes, offset, &mut regions);
        }
        last = offset..offset + u32_at(bytes, offset + 4);
        offset = last.end;
        frame += 1;
    }
    if bytes.get(last.start + 40) == Some(&9) {
        regions[last].fill(SegmentRegion::CloseMarker);
    }
    regions
}

/// Returns the record range of the operation at `offset`, if it is a record.
fn record(bytes: &[u8], offset: usize) -> Option<(u32, u64, u64)> {
    let seq = u64_at(bytes, offset + 8);
    let record = (u32_at(bytes, offset + 16) as u32, seq, seq + 1);
    matches!(bytes[offset], 1 | 10).then_some(record)
}

fn mark_operations(bytes: &[u8], frame: usize, regions: &mut [SegmentRegion]) {
    let mut offset = frame + 40;
    for _ in 0..u32_at(bytes, frame + 24) {
        let records = Vec::from_iter(record(bytes, offset));
        let region = match bytes[offset] {
            1 => SegmentRegion::Frame(records),
            10 => SegmentRegion::Moved(records),
            9 => SegmentRegion::Frame(Vec::new()),
            _ => SegmentRegion::ControlOperation,
        };
        let end = offset + 24 + u32_at(bytes, offset + 4);
        regions[offset..end].fill(region);
        offset = end.next_multiple_of(8);
    }
}

/// Marks a compressed batch as a single region, because no part of it can be salvaged.
fn mark_compressed(bytes: &[u8], frame: usize, regions: &mut [SegmentRegion]) {
    let count = u32_at(bytes, frame + 24);
    let headers = (0..count).map(|n| frame + 40 + 24 * n);
    let records = merge_ranges(headers.filter_map(|offset| record(bytes, offset)));
    let block = frame + 40 + 24 * count;
    let end = block + 4 + u32_at(bytes, block);
    regions[frame..end].fill(SegmentRegion::Frame(records));
}

/// Merges consecutive record ranges of the same stream.
pub(crate) fn merge_ranges(records: impl Iterator<Item = (u32, u64, u64)>) -> RecordRanges {
    let mut records: Vec<_> = records.collect();
    records.sort_unstable();
    let mut merged: RecordRanges = Vec::new();
    for (stream, from, to) in records {
        match merged.last_mut() {
            Some((last_stream, _, until)) if *last_stream == stream && *until == from => {
                *until = to;
            }
            _ => merged.push((stream, from, to)),
        }
    }
    merged
}
