use std::path::Path;

use hermod_sdk::Message;
use hermod_wal::{Log, LogOptions, QuotaGroup, SyncPolicy};

use super::*;
use crate::{
    dead_letter::{DeadLetter, DeadLetterEntry, DeadLetterOrigin},
    storage::log::DataLog,
};

/// Opens a queue that is over its quota, so that every closed dead letter is worth compacting.
fn open_queue(dir: &Path) -> DeadLetterQueue {
    let options = LogOptions {
        segment_bytes: 256 << 10,
        reserve_bytes: 256 << 10,
        sync: SyncPolicy::Os,
        ..LogOptions::new(dir)
    };
    let log = Log::open(options).unwrap();
    let queue = DeadLetterQueue::create(&DataLog::new(log.clone()), &"w".into()).unwrap();

    let mut group = QuotaGroup::default();
    group.streams = queue.streams();
    group.limit_bytes = Some(1);
    log.set_quota_group(group);
    queue
}

fn reopen(queue: &DeadLetterQueue) -> DeadLetterQueue {
    queue.log.log().close().unwrap();
    open_queue(queue.log.log().dir())
}

/// Adds dead letters whose message IDs are their numbers.
async fn add(queue: &DeadLetterQueue, count: u64, bytes: usize) {
    let next = queue.bounds().1;
    let entries: Vec<_> = (next..next + count)
        .map(|number| DeadLetterEntry {
            message: Message::new(number.to_string(), vec![b'x'; bytes]),
            origin: DeadLetterOrigin::Sink("out".into()),
            sinks: vec!["out".into()],
            kind: "rejected".into(),
            reason: format!("reason {number};"),
            attempts: 1,
            time_ms: 0,
            replay_of: None,
            buffer_seq: None,
        })
        .collect();
    for chunk in entries.chunks(100_000 / (bytes + 200)) {
        queue.write_with(chunk, |_| {}).await.unwrap();
    }
}

fn list_open(queue: &DeadLetterQueue) -> Vec<DeadLetter> {
    let mut found: Vec<DeadLetter> = Vec::new();
    loop {
        let from = found.last().map_or(0, |last| last.seq + 1);
        let page = queue.list(from, 700).unwrap();
        if page.is_empty() {
            found.retain(|dead_letter| dead_letter.state == DeadLetterState::Open);
            return found;
        }
        found.extend(page);
    }
}

fn assert_open(queue: &DeadLetterQueue, expected: &[DeadLetter]) {
    assert_eq!(list_open(queue), expected);
    assert_eq!(queue.count(), expected.len() as u64);
    let (first, next) = queue.bounds();
    assert_eq!(first, expected.first().map_or(next, |first| first.seq));
}

async fn compact(queue: &DeadLetterQueue) {
    while queue.compact_step().await.unwrap() {}
}

fn used_bytes(queue: &DeadLetterQueue) -> u64 {
    queue
        .log
        .log()
        .quota_usage(queue.stream)
        .unwrap()
        .used_bytes
}

#[tokio::test]
async fn i13_only_open_dead_letters_count_whatever_their_sizes() {
    let dir = tempfile::tempdir().unwrap();
    let queue = open_queue(dir.path());
    add(&queue, 100, 10).await;
    let small_bytes = used_bytes(&queue);
    add(&queue, 2, 90_000).await;

    // The second one is closed after it has been moved.
    for seq in [100, 101] {
        queue.discard(&[seq]).await.unwrap();
        compact(&queue).await;
        assert!(matches!(
            queue.get(seq),
            Err(DeadLetterError::Closed { .. })
        ));
    }

    assert_eq!(used_bytes(&queue), small_bytes + 100 * 8);
    assert_eq!(queue.state_of(7), Some(DeadLetterState::Open));
    assert_eq!(queue.state_of(100), Some(DeadLetterState::Discarded));
}

#[tokio::test]
async fn i3_open_dead_letters_keep_their_numbers_across_a_restart_after_every_write() {
    let dir = tempfile::tempdir().unwrap();
    let mut queue = open_queue(dir.path());

    for (added, kept_one_in) in [(9000, 5), (0, 2), (9000, 7), (10, 9000), (0, u64::MAX)] {
        add(&queue, added, 10).await;
        let (mut open, closed): (Vec<_>, Vec<_>) = list_open(&queue)
            .into_iter()
            .partition(|dead_letter| (dead_letter.seq + 1).is_multiple_of(kept_one_in));
        queue
            .mark(&closed, DeadLetterState::Replayed)
            .await
            .unwrap();

        while let Some(step) = queue.plan_step().unwrap() {
            queue.write_copies(&step).await.unwrap();
            queue = reopen(&queue);
            assert_open(&queue, &open);

            // The step that is repeated differs from the interrupted one.
            if step.is_from_queue && !open.is_empty() {
                let seq = open.remove(open.len() / 2).seq;
                queue.discard(&[seq]).await.unwrap();
            }
            queue.compact_step().await.unwrap();
            queue = reopen(&queue);
            assert_open(&queue, &open);
        }
    }

    assert_eq!(used_bytes(&queue), 0);
    assert_eq!(queue.log.log().registers("marks/").len(), 1);
}

/// Damages the first dead letter, or repairs it again.
fn flip_bit(queue: &DeadLetterQueue) -> DeadLetterQueue {
    let log = queue.log.log();
    log.close().unwrap();

    let path = log.dir().join("segment-0000000000000001.wal");
    let mut bytes = std::fs::read(&path).unwrap();
    let offset = memchr::memmem::find(&bytes, b"eason 0;").unwrap();
    bytes[offset - 1] ^= 1;
    std::fs::write(path, bytes).unwrap();
    open_queue(log.dir())
}

#[tokio::test]
async fn i6_compaction_waits_until_a_damaged_dead_letter_is_repaired() {
    let dir = tempfile::tempdir().unwrap();
    let mut queue = open_queue(dir.path());
    add(&queue, 20, 40_000).await;
    let closed: Vec<_> = (1..19).collect();
    queue.discard(&closed).await.unwrap();
    let open = list_open(&queue);

    queue = flip_bit(&queue);
    assert!(matches!(
        queue.compact_step().await,
        Err(DeadLetterError::Damaged { seq: 0, .. })
    ));

    queue = flip_bit(&queue);
    compact(&queue).await;
    assert_open(&queue, &open);
    assert!(used_bytes(&queue) < 200_000);
}
