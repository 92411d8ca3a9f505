//! The effect of a power loss during a page write on acknowledged data.

use crate::basics::small_options;
use crate::basics::{append, read_all, wait_until_written};
use hermod_wal::disk::SimDisk;
use hermod_wal::{Batch, LogOptions, Seq};

const PAGE: usize = 4096;

/// Some devices lose the whole page they are writing when power fails.
#[test]
fn i1_page_lost_during_group_write_loses_no_acknowledged_records() {
    let disk = SimDisk::new(1);
    // Keep everything in one segment.
    let options = LogOptions {
        segment_bytes: 1 << 20,
        ..small_options()
    };
    let log = disk.open_log(options).unwrap();
    let a = log.stream("a").unwrap();
    for n in 0..50_u8 {
        append(&log, a, &[&[n; 100]]);
    }
    let segment = disk.segments().pop().unwrap();
    let before = disk.content(&segment);
    disk.hold_syncs(true);
    let mut batch = Batch::new();
    batch.append(a, b"in flight");
    let ticket = log.append(batch).unwrap();
    wait_until_written(&disk, b"in flight");
    let after = disk.content(&segment);
    let first = before.iter().zip(&after).position(|(old, new)| old != new);
    let page = first.unwrap() / PAGE * PAGE;
    let image = disk.copy();
    image.change(&segment, |bytes| bytes[page..page + PAGE].fill(0x5a));
    disk.hold_syncs(false);
    ticket.wait().unwrap();
    let log = image.open_log(small_options()).unwrap();
    let a = log.find_stream("a").unwrap();
    assert_eq!(
        read_all(&log, a, Seq::ZERO).len(),
        50,
        "{:?}",
        log.recovery()
    );
}
