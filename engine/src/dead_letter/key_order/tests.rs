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
    }
}

fn dead_letter(seq: u64, entry: DeadLetterEntry) -> DeadLetter {
    entry.into_letter(seq, super::super::DeadLetterState::Open)
}

fn key_ordered_queues() -> KeyQueues {
    let lines = KeyQueues::default();
    lines.start(1, [(SINK, SinkOrdering::Key)]);
    lines
}

fn blocked_by(
    lines: &KeyQueues,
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
    let blocker = lines.find_blocker(&SINK, buffer_seq, &message(key), replay_of);
    blocker.map(|blocker| blocker.seq)
}

#[test]
fn i4_dead_letter_blocks_only_its_own_key() {
    let lines = key_ordered_queues();
    lines.on_opened(5, &[entry("a", "rejected", 10, None)]);
    assert_eq!(blocked_by(&lines, 100, "a", None), Some(5));
    assert_eq!(blocked_by(&lines, 100, "b", None), None);
    lines.on_closed(&[dead_letter(5, entry("a", "rejected", 10, None))]);
    assert_eq!(blocked_by(&lines, 100, "a", None), None);
}

#[test]
fn i4_blocked_messages_are_released_once_first_is_settled() {
    let lines = key_ordered_queues();
    let first = entry("a", "rejected", 10, None);
    lines.on_opened(5, std::slice::from_ref(&first));
    lines.on_opened(
        6,
        &[entry("a", WAITS, 10, None), entry("a", WAITS, 10, None)],
    );
    assert!(lines.release(|_| 100).is_empty());
    // It is replayed as message 50, and is not blocked by the dead letters queued behind it.
    lines.on_replayed(&dead_letter(5, first), 50);
    assert_eq!(blocked_by(&lines, 40, "a", None), Some(5));
    assert_eq!(blocked_by(&lines, 50, "a", Some(5)), None);
    assert!(lines.release(|_| 50).is_empty());
    assert_eq!(lines.release(|_| 51), [6, 7]);
    // New messages stay blocked until those two have been replayed ahead of them.
    assert_eq!(blocked_by(&lines, 60, "a", None), Some(6));
    let both = [6, 7].map(|seq| dead_letter(seq, entry("a", WAITS, 10, None)));
    let _first = lines
        .append_replays(&both, || Ok::<_, ()>((70, ())))
        .unwrap();
    assert_eq!(blocked_by(&lines, 71, "a", Some(7)), None);
    assert_eq!(blocked_by(&lines, 72, "a", None), None);
    assert!(lines.release(|_| 72).is_empty());
    assert!(lines.is_idle());
}

#[test]
fn i4_dead_letter_that_fails_again_keeps_its_position() {
    let lines = key_ordered_queues();
    let first = entry("a", "rejected", 10, None);
    lines.on_opened(5, std::slice::from_ref(&first));
    lines.on_opened(6, &[entry("a", WAITS, 10, None)]);
    lines.on_replayed(&dead_letter(5, first), 50);
    lines.on_opened(7, &[entry("a", "rejected", 10, Some(5))]);
    // The second was replayed manually, so it waits for the first under the first's new sequence
    // number.
    assert_eq!(blocked_by(&lines, 60, "a", Some(6)), Some(7));
    assert!(lines.release(|_| 100).is_empty());
}

#[test]
fn ordering_is_tracked_only_during_automatic_replay() {
    let lines = key_ordered_queues();
    lines.stop(0);
    assert!(lines.lock().is_some());
    lines.stop(1);
    lines.on_opened(5, &[entry("a", "rejected", 10, None)]);
    assert!(lines.is_idle());
    assert_eq!(blocked_by(&lines, 100, "a", None), None);
}
