//! Power losses and torn tails.

use std::path::PathBuf;

use crate::basics::{append, commit_batch, payloads, read_all, small_options, wait_until_written};
use hermod_wal::disk::{SimDisk, SimDiskSnapshot};
use hermod_wal::{AppendTicket, Batch, Log, Seq, StreamId, verify};

/// Returns the start and end offsets of the last frame in a segment.
fn last_frame(bytes: &[u8]) -> (usize, usize) {
    let is_frame_start = |offset: &usize| &bytes[*offset..*offset + 4] == b"HFRM";
    let offset = (8192..bytes.len() - 4)
        .step_by(8)
        .rfind(is_frame_start)
        .unwrap();
    let length = u32::from_le_bytes(bytes[offset + 4..offset + 8].try_into().unwrap());
    (offset, offset + length as usize)
}

#[test]
fn batch_is_atomic_wherever_it_is_torn() {
    let disk = SimDisk::new(1);
    let log = disk.open_log(small_options()).unwrap();
    let a = log.stream("a").unwrap();
    let b = log.stream("b").unwrap();
    commit_batch(&log, |batch| {
        batch.append(a, b"0");
        batch.set("position", b"0");
    })
    .unwrap();
    disk.hold_syncs(true);
    let mut batch = Batch::new();
    batch.append(a, b"one");
    batch.append(b, b"two");
    batch.append(a, &[3; 100]);
    batch.trim(a, Seq(1));
    batch.set("position", b"3");
    let ticket = log.append(batch).unwrap();
    wait_until_written(&disk, &[3; 100]);
    let image = disk.copy();
    let segment = image.segments().pop().unwrap();
    let (start, end) = last_frame(&image.content(&segment));
    for cut in start..=end {
        let disk = image.copy();
        disk.change(&segment, |bytes| bytes[cut..end].fill(0));
        // Trailing zeros are padding or a checksum that happens to end in zeros, so zeroing them
        // leaves the frame intact.
        let is_intact = disk.content(&segment) == image.content(&segment);
        let log = disk.open_log(small_options()).unwrap();
        let [a, b] = ["a", "b"].map(|name| log.find_stream(name).unwrap());
        let position = log.register("position").unwrap();
        assert!(log.recovery().damage.is_empty());
        if position == "0" {
            assert!(!is_intact);
            assert_eq!(payloads(&read_all(&log, a, Seq::ZERO)), [b"0"]);
            assert_eq!(log.bounds(b).unwrap().next, Seq::ZERO);
        } else {
            assert_eq!(position, "3");
            assert_eq!(log.bounds(a).unwrap().first, Seq(1));
            assert_eq!(
                payloads(&read_all(&log, a, Seq(1))),
                [&b"one"[..], &[3; 100]]
            );
            assert_eq!(payloads(&read_all(&log, b, Seq::ZERO)), [b"two"]);
        }
        // A subsequent append is recovered, and nothing else is.
        append(&log, a, &[b"next"]);
        let before = log.bounds(a).unwrap();
        drop(log);
        let log = disk.open_log(small_options()).unwrap();
        assert!(log.recovery().clean);
        assert_eq!(log.bounds(log.find_stream("a").unwrap()).unwrap(), before);
    }
    disk.hold_syncs(false);
    ticket.wait().unwrap();
}

/// Returns a disk image in which a group of three batches is written but not synced, and the path
/// of its segment.
fn unsynced_group(payloads: [&[u8]; 3]) -> (SimDisk, PathBuf) {
    let disk = SimDisk::new(2);
    let log = disk.open_log(small_options()).unwrap();
    let a = log.stream("a").unwrap();
    append(&log, a, &[b"0"]);
    disk.hold_syncs(true);
    let blocking = start_append(&log, a, b"blocks");
    wait_until_written(&disk, b"blocks");
    disk.record();
    let group = payloads.map(|payload| start_append(&log, a, payload));
    disk.hold_syncs(false);
    for ticket in group.into_iter().chain([blocking]) {
        ticket.wait().unwrap();
    }
    let segment = disk.segments().pop().unwrap();
    let moments = disk.recorded();
    let images = moments.iter().map(SimDiskSnapshot::copy);
    let is_written = |image: &SimDisk| find(&image.content(&segment), payloads[2]).is_some();
    let image = images.into_iter().find(is_written).unwrap();
    for payload in payloads {
        assert!(
            find(&image.content(&segment), payload).is_some(),
            "same commit group"
        );
    }
    (image, segment)
}

fn start_append(log: &Log, stream: StreamId, payload: &[u8]) -> AppendTicket {
    let mut batch = Batch::new();
    batch.append(stream, payload);
    log.append(batch).unwrap()
}

fn find(bytes: &[u8], payload: &[u8]) -> Option<usize> {
    bytes
        .windows(payload.len())
        .position(|window| window == payload)
}

/// The first batch of a torn group is lost and the others are intact. The next writer reuses the
/// first batch's number, so the stale batches could appear to follow it.
#[test]
fn remainder_of_torn_group_never_follows_later_writes() {
    // The second batch starts either right after the first, or on the next page, where the next
    // group also starts.
    for torn_bytes in [6, 4096 - 40 - 24] {
        let torn = [1, 2, 3].map(|n| vec![n; torn_bytes]);
        let (image, segment) = unsynced_group([&torn[0], &torn[1], &torn[2]]);
        let offset = find(&image.content(&segment), &torn[0]).unwrap();
        image.change(&segment, |bytes| bytes[offset] ^= 1);
        for next_bytes in [6, 7, 100, 4096 - 40 - 24, 5000] {
            let disk = image.copy();
            let log = disk.open_log(small_options()).unwrap();
            assert!(log.recovery().damage.is_empty(), "{:?}", log.recovery());
            assert!(log.recovery().torn_bytes > 0);
            let a = log.find_stream("a").unwrap();
            append(&log, a, &[&vec![9; next_bytes]]);
            // The process dies before writing anything after it.
            let log = disk.copy().open_log(small_options()).unwrap();
            let records = read_all(&log, a, Seq::ZERO);
            assert_eq!(
                payloads(&records),
                [&b"0"[..], b"blocks", &vec![9; next_bytes]]
            );
        }
    }
}

#[test]
fn rewound_records_never_reappear_even_from_recycled_file() {
    let disk = SimDisk::new(9);
    let log = disk.open_log(small_options()).unwrap();
    let a = log.stream("a").unwrap();
    // Each generation reuses the same sequence numbers, in repeatedly recycled files.
    for generation in 0..12_u8 {
        for n in 0..40_u8 {
            append(&log, a, &[&[generation, n].repeat(700)]);
        }
        let crashed = disk.crash(u64::from(generation));
        let recovered = crashed.open_log(small_options()).unwrap();
        let id = recovered.find_stream("a").unwrap();
        let first = recovered.bounds(id).unwrap().first;
        for record in read_all(&recovered, id, first) {
            assert_eq!(record.payload[0], generation, "{}", record.seq);
        }
        commit_batch(&log, |batch| batch.rewind(a, Seq::ZERO)).unwrap();
        assert!(read_all(&log, a, Seq::ZERO).is_empty());
    }
    append(&log, a, &[b"only"]);
    let log = disk.crash(99).open_log(small_options()).unwrap();
    let a = log.find_stream("a").unwrap();
    assert_eq!(payloads(&read_all(&log, a, Seq::ZERO)), [b"only"]);
    // Check that files were actually recycled.
    assert!(disk.segments().len() < 12, "{}", disk.segments().len());
}

#[test]
fn verify_reports_missing_directory() {
    let error = verify("/nowhere/at/all").unwrap_err();
    assert!(matches!(error, hermod_wal::LogOpenError::Missing { .. }));
}
