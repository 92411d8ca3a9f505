use hermod_sdk::SinkOrdering;

use super::*;
use crate::dead_letter::DeadLetterOrigin;

const SINK: Text = Text::from_static("lake");

fn message(key: &'static str) -> Message {
    Message::new("id", "x").with_key(key)
}

fn entry(
    key: &'static str,
    kind: &'static str,
    time_ms: i64,
    replayed_seq: Option<u64>,
) -> DeadLetterEntry {
    let replay_of = replayed_seq.map(|seq| ReplayOf {
        seq,
        attempts: 1,
        first_ms: Some(time_ms),
    });
    DeadLetterEntry {
        message: message(key),
        origin: DeadLetterOrigin::Sink(SINK),
        sinks: vec![SINK],
        kind: kind.into(),
        reason: String::new(),
        attempts: 1,
        time_ms,
        replay_of,
        buffer_seq: None,
    }
}

fn dead_letter(seq: u64, entry: DeadLetterEntry) -> DeadLetter {
    entry.into_dead_letter(seq, super::super::DeadLetterState::Open)
}

fn key_ordered_queues() -> KeyQueues {
    let queues = KeyQueues::default();
    queues.start(
        ("orders".into(), 1),
        [(SINK, OrderingKey::of_store(SinkOrdering::Key))],
    );
    queues
}

fn blocked_by(
    queues: &KeyQueues,
    buffer_seq: u64,
    key: &'static str,
    replayed_seq: Option<u64>,
) -> Option<u64> {
    let replay_of = || {
        replayed_seq.map(|seq| ReplayOf {
            seq,
            attempts: 1,
            first_ms: Some(10),
        })
    };
    let blocker = queues.find_blocker(&SINK, buffer_seq, &message(key), replay_of);
    blocker.map(|blocker| blocker.seq)
}

#[test]
fn i4_dead_letter_blocks_only_its_own_key() {
    let queues = key_ordered_queues();
    queues.on_opened(5, &[entry("a", "rejected", 10, None)]);
    assert_eq!(blocked_by(&queues, 100, "a", None), Some(5));
    assert_eq!(blocked_by(&queues, 100, "b", None), None);
    queues.on_closed(&[dead_letter(5, entry("a", "rejected", 10, None))]);
    assert_eq!(blocked_by(&queues, 100, "a", None), None);
}

#[test]
fn i4_blocked_messages_are_released_once_first_is_settled() {
    let queues = key_ordered_queues();
    let first = entry("a", "rejected", 10, None);
    queues.on_opened(5, std::slice::from_ref(&first));
    queues.on_opened(
        6,
        &[entry("a", WAITS, 10, None), entry("a", WAITS, 10, None)],
    );
    assert!(queues.release(|_, seq| seq < 100).is_empty());
    // The first dead letter is replayed as message 50, and is not blocked by the dead letters
    // queued behind it.
    queues.on_replayed(&dead_letter(5, first), 50);
    assert_eq!(blocked_by(&queues, 40, "a", None), Some(5));
    assert_eq!(blocked_by(&queues, 50, "a", Some(5)), None);
    assert!(queues.release(|_, seq| seq < 50).is_empty());
    assert_eq!(queues.release(|_, seq| seq < 51), [6, 7]);
    // New messages stay blocked until those two have been replayed ahead of them.
    assert_eq!(blocked_by(&queues, 60, "a", None), Some(6));
    let blocked = [6, 7].map(|seq| dead_letter(seq, entry("a", WAITS, 10, None)));
    let _first = queues
        .append_replays(&blocked, || Ok::<_, ()>((70, ())))
        .unwrap();
    assert_eq!(blocked_by(&queues, 71, "a", Some(7)), None);
    assert_eq!(blocked_by(&queues, 72, "a", None), None);
    assert!(queues.release(|_, seq| seq < 72).is_empty());
    assert!(queues.is_idle());
}

#[test]
fn i4_dead_letter_that_fails_again_keeps_its_position() {
    let queues = key_ordered_queues();
    let first = entry("a", "rejected", 10, None);
    queues.on_opened(5, std::slice::from_ref(&first));
    queues.on_opened(6, &[entry("a", WAITS, 10, None)]);
    queues.on_replayed(&dead_letter(5, first), 50);
    queues.on_opened(7, &[entry("a", "rejected", 10, Some(5))]);
    // The second was replayed manually, so it waits for the first under the first's new sequence
    // number.
    assert_eq!(blocked_by(&queues, 60, "a", Some(6)), Some(7));
    assert!(queues.release(|_, seq| seq < 100).is_empty());
}

#[test]
fn ordering_is_tracked_only_during_automatic_replay() {
    let queues = key_ordered_queues();
    queues.stop(&("orders".into(), 0));
    queues.stop(&("orders~a".into(), 1));
    assert!(queues.state.lock().is_some());
    queues.stop(&("orders".into(), 1));
    queues.on_opened(5, &[entry("a", "rejected", 10, None)]);
    assert!(queues.is_idle());
    assert_eq!(blocked_by(&queues, 100, "a", None), None);
}
