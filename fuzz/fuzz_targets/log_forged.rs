//! Reads a segment with valid checksums but an arbitrary table and arbitrary, possibly compressed
//! batches, as a buggy writer could produce. No data on disk may make the log panic.
//!
//! The input is a recipe for the segment, because random bytes would fail the first checksum.
#![no_main]

use hermod_fuzz::{private_dir, read_everything};
use libfuzzer_sys::fuzz_target;

const SEGMENT_BYTES: usize = 64 << 10;
const SALT: u32 = 7;
const PAGE: usize = 4096;

fuzz_target!(|data: &[u8]| {
    let dir = private_dir();
    let segment = segment(&mut Recipe(data));
    std::fs::write(dir.path().join("segment-0000000000000001.wal"), segment).unwrap();
    read_everything(dir.path(), |_, _| {});
});

/// The unconsumed input bytes. Yields zeros once they run out.
struct Recipe<'a>(&'a [u8]);

impl<'a> Recipe<'a> {
    fn bytes(&mut self, count: usize) -> &'a [u8] {
        let (bytes, rest) = self.0.split_at(count.min(self.0.len()));
        self.0 = rest;
        bytes
    }

    fn byte(&mut self) -> u8 {
        self.bytes(1).first().copied().unwrap_or(0)
    }

    /// Returns either a small number or an arbitrary one.
    fn number(&mut self) -> u64 {
        match self.byte() {
            255 => self
                .bytes(8)
                .iter()
                .fold(0, |number, byte| number << 8 | u64::from(*byte)),
            254 => u64::MAX - u64::from(self.byte()),
            small => u64::from(small),
        }
    }
}

/// Computes the salted checksum that is used everywhere except in the segment header.
fn check(bytes: &[u8]) -> [u8; 4] {
    let mut hasher = crc32fast::Hasher::new_with_initial(SALT);
    hasher.update(bytes);
    hasher.finalize().to_le_bytes()
}

fn segment(recipe: &mut Recipe<'_>) -> Vec<u8> {
    let table = table(recipe);
    let mut header = b"HRMDSEG\0\x02\0\0\0\0\0\0\0".to_vec();
    header.extend([1, u64::from(SALT)].map(u64::to_le_bytes).concat());
    header.extend(
        [SEGMENT_BYTES, table.len()]
            .map(|size| (size as u32).to_le_bytes())
            .concat(),
    );
    header.extend(check(&table));
    header.extend([0; 12]);
    header.extend(1_u64.to_le_bytes());
    let whole = crc32fast::hash(&header);
    header[12..16].copy_from_slice(&whole.to_le_bytes());

    let mut segment = header.clone();
    segment.resize(PAGE, 0);
    segment.extend(header);
    segment.resize(2 * PAGE, 0);
    segment.extend(table);
    pad(&mut segment);
    let mut number = 1_u64;
    while !recipe.0.is_empty() && segment.len() < SEGMENT_BYTES {
        let how = recipe.byte();
        if how & 1 > 0 {
            segment.resize(segment.len().next_multiple_of(PAGE), 0);
        }
        if how & 2 > 0 {
            number = number.wrapping_add(recipe.number());
        }
        segment.extend(frame(recipe, how & 4 > 0, number));
        number = number.wrapping_add(1);
    }
    segment.resize(SEGMENT_BYTES, 0);
    segment
}

fn pad(bytes: &mut Vec<u8>) {
    bytes.resize(bytes.len().next_multiple_of(8), 0);
}

/// Builds a table of streams and registers. Its declared counts may not match its contents.
fn table(recipe: &mut Recipe<'_>) -> Vec<u8> {
    let (streams, registers) = (recipe.byte() % 5, recipe.byte() % 3);
    let mut table = [
        streams.into(),
        registers.into(),
        u32::from(recipe.byte()),
        0,
    ]
    .map(u32::to_le_bytes)
    .concat();
    for id in 1..=u32::from(streams) {
        let parts = recipe.byte() % 3;
        table.extend(id.to_le_bytes());
        table.extend([1, 0, parts, 0]);
        (0..5).for_each(|_| table.extend(recipe.number().to_le_bytes()));
        table.push(b'a' + id as u8);
        (0..3 * parts).for_each(|_| table.extend(recipe.number().to_le_bytes()));
    }
    for _ in 0..registers {
        table.extend([1, 0, 0, 0, 2, 0, 0, 0]);
        table.extend([b'r', recipe.byte(), recipe.byte()]);
    }
    table.extend(if recipe.byte() == 255 {
        recipe.bytes(16)
    } else {
        &[]
    });
    table
}

/// Builds a batch with valid checksums.
fn frame(recipe: &mut Recipe<'_>, packed: bool, number: u64) -> Vec<u8> {
    let (count, durable) = (recipe.byte() % 8, recipe.number());
    let (mut body, mut payloads, mut checks) = (Vec::new(), Vec::new(), Vec::new());
    for _ in 0..count {
        let mut head = [0; 24];
        head[0] = recipe.byte() % 13;
        head[16] = recipe.byte() % 6;
        head[8..16].copy_from_slice(&recipe.number().to_le_bytes());
        let payload = {
            let bytes = recipe.byte();
            recipe.bytes(bytes.into())
        };
        head[4..8].copy_from_slice(&(payload.len() as u32).to_le_bytes());
        head[20..].copy_from_slice(&crc32fast::hash(payload).to_le_bytes());
        let sealed = check(&[&head[20..], &head[..20]].concat());
        head[20..].copy_from_slice(&sealed);
        checks.extend(sealed);
        body.extend(head);
        payloads.extend(payload);
        if !packed {
            body.extend(payload);
            pad(&mut body);
        }
    }
    let (mut unpacked_bytes, mut sealed) = (0, check(&checks));
    if packed {
        // Use either a block taken from the input or one that holds the payloads as literals.
        let given = recipe.byte();
        unpacked_bytes = if given > 0 {
            recipe.number() as u32
        } else {
            payloads.len() as u32
        };
        let block = if given > 0 {
            recipe.bytes(given.into()).to_vec()
        } else {
            literals(&payloads)
        };
        body.extend((block.len() as u32).to_le_bytes());
        body.extend(block);
        sealed = check(&body);
        pad(&mut body);
    }
    let mut frame = b"HFRM".to_vec();
    frame.extend((40 + body.len() as u32).to_le_bytes());
    frame.extend([number, durable].map(u64::to_le_bytes).concat());
    frame.extend(
        [u32::from(count), unpacked_bytes]
            .map(u32::to_le_bytes)
            .concat(),
    );
    frame.extend(sealed);
    frame.extend(check(&frame));
    frame.extend(body);
    frame
}

/// Builds an LZ4 block that consists of a single run of literals.
fn literals(bytes: &[u8]) -> Vec<u8> {
    let mut block = vec![(bytes.len().min(15) as u8) << 4];
    if let Some(mut more) = bytes.len().checked_sub(15) {
        while more >= 255 {
            block.push(255);
            more -= 255;
        }
        block.push(more as u8);
    }
    block.extend(bytes);
    block
}
