use std::sync::Mutex;

use super::*;
use crate::StreamId;
use crate::batch::Batch;
use crate::format::VERSION;
use crate::format::frame::{FrameOp, seal};
use crate::format::salvage::salvage;
use crate::seq::Seq;

#[derive(Debug)]
struct InMemoryFile(Mutex<Vec<u8>>);

impl DiskFile for InMemoryFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let bytes = self.0.lock().unwrap();
        let from = (offset as usize).min(bytes.len());
        let read = buffer.len().min(bytes.len() - from);
        buffer[..read].copy_from_slice(&bytes[from..from + read]);
        Ok(read)
    }

    fn write_at(&self, _bytes: &[u8], _offset: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn sync_data(&self) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn bytes(&self) -> io::Result<u64> {
        Ok(self.0.lock().unwrap().len() as u64)
    }
}

/// Returns three single-record frames followed by zeros, and the offset of each frame.
fn frames(seed: ChecksumSeed) -> (Vec<u8>, Vec<usize>) {
    let (mut bytes, mut offsets) = (Vec::new(), Vec::new());
    for number in 1..=3_u64 {
        let mut batch = Batch::new();
        batch.append(StreamId(1), &[number as u8; 33]);
        offsets.push(bytes.len());
        bytes.extend_from_slice(&batch.buffer);
        let start = offsets[offsets.len() - 1];
        seal(
            seed,
            &mut bytes[start..],
            (number, number - 1),
            &mut Vec::new(),
            |_| Seq(number),
        );
    }
    bytes.resize(4096, 0);
    (bytes, offsets)
}

fn events(bytes: Vec<u8>, seed: ChecksumSeed) -> Vec<SegmentScanEvent> {
    let capacity = bytes.len() as u32;
    let file = InMemoryFile(Mutex::new(bytes));
    let mut scan = SegmentScanner::new(&file, seed, 0, 1, (capacity, None));
    let mut events = Vec::new();
    loop {
        let event = scan.next().unwrap();
        events.push(event);
        if matches!(event, SegmentScanEvent::End { .. }) {
            return events;
        }
    }
}

#[test]
fn scans_intact_frames_to_the_end() {
    let seed = ChecksumSeed::new(VERSION, 77);
    let (bytes, offsets) = frames(seed);
    let scanned = events(bytes, seed);
    assert_eq!(scanned.len(), 4);
    for (event, offset) in scanned.iter().zip(&offsets) {
        assert!(
            matches!(event, SegmentScanEvent::Intact { offset: at, .. } if *at as usize == *offset)
        );
    }
}

#[test]
fn ignores_frames_from_previous_use_of_file() {
    let (bytes, _) = frames(ChecksumSeed::new(VERSION, 77));
    assert_eq!(
        events(bytes, ChecksumSeed::new(VERSION, 78)),
        [SegmentScanEvent::End {
            offset: 0,
            dirty_end: 0
        }]
    );
}

#[test]
fn detects_every_bit_flip_and_resumes_at_next_frame() {
    let seed = ChecksumSeed::new(VERSION, 0xABCD_0123_4567);
    let (bytes, offsets) = frames(seed);
    let padding = 40 + 24 + 33..offsets[1];
    for offset in (offsets[0]..offsets[1]).filter(|offset| !padding.contains(offset)) {
        for bit in 0..8 {
            let mut bytes = bytes.clone();
            bytes[offset] ^= 1 << bit;
            let scanned = events(bytes, seed);
            let expected = SegmentScanEvent::Invalid {
                offset: 0,
                end: offsets[1] as u32,
                unreadable: false,
            };
            assert_eq!(scanned[0], expected, "byte {offset} bit {bit}");
            assert!(
                matches!(scanned[1], SegmentScanEvent::Intact { frame, .. } if frame.number == 2)
            );
        }
    }
}

#[test]
fn salvages_intact_records_from_damaged_frame() {
    let seed = ChecksumSeed::new(VERSION, 5);
    let mut batch = Batch::new();
    for n in 0..3_u8 {
        batch.append(StreamId(9), &[n; 50]);
    }
    let mut bytes = batch.buffer;
    let mut next = 0;
    seal(seed, &mut bytes, (1, 1), &mut Vec::new(), |_| {
        next += 1;
        Seq(next)
    });
    // Corrupt the payload of the second record.
    bytes[FRAME_BYTES + 24 + 56 + 24 + 10] ^= 1;
    let salvaged: Vec<_> = salvage(seed, &bytes)
        .iter()
        .map(|record| (record.op.seq.0, record.valid))
        .collect();
    assert_eq!(salvaged, [(1, true), (2, false), (3, true)]);
    // Without the frame header, operations are located one by one. Flip two bits, because a single
    // flipped bit would be corrected.
    bytes[0] ^= 3;
    let salvaged: Vec<_> = salvage(seed, &bytes)
        .iter()
        .map(|record| record.op.seq.0)
        .collect();
    assert_eq!(salvaged, [1, 3]);
}

#[test]
fn bit_flips_in_record_header_and_payload_do_not_cancel_out() {
    let seed = ChecksumSeed::new(VERSION, 3);
    let (mut bytes, _) = frames(seed);
    let op = FrameOp::decode(&bytes, FRAME_BYTES).unwrap();
    assert!(op.is_valid(seed, &bytes));
    let mut flip = |bit: usize| {
        bytes[op.offset + bit / 8] ^= 1 << (bit % 8);
        op.is_valid(seed, &bytes)
    };
    for header in 0..20 * 8 {
        flip(header);
        for payload in 24 * 8..(24 + op.payload_bytes) * 8 {
            assert!(!flip(payload), "bits {header} and {payload}");
            flip(payload);
        }
        flip(header);
    }
}
