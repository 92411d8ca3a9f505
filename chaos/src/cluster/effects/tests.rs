use super::*;

fn row(seq: u64, xact: u64, key: &str, n: u64) -> SinkRow {
    SinkRow {
        seq,
        xact,
        key: key.to_owned(),
        n,
    }
}

fn change(xact: u64, stream: &str, epoch: u64) -> OffsetUpdate {
    OffsetUpdate {
        xact,
        stream: stream.to_owned(),
        epoch,
    }
}

fn push(n: u64, attempts: u32, acknowledged: bool) -> PushRecord {
    PushRecord {
        key: 0,
        n,
        attempts,
        started_at: 0,
        acknowledged_at: acknowledged.then_some(1),
    }
}

#[test]
fn clean_takeover_has_no_violations() {
    let effects = SinkEffects {
        rows: vec![
            row(1, 11, "k0", 1),
            row(2, 13, "k0", 3),
            row(3, 14, "k0", 2),
        ],
        offset_updates: vec![
            change(10, "a", 5),
            change(11, "a", 5),
            // The new owner raises the old stream's epoch and starts its own stream. A drainer of
            // the old stream has a later epoch.
            change(12, "a", 6),
            change(12, "b", 6),
            change(13, "b", 6),
            change(14, "a", 7),
        ],
    };
    let pushes = [
        push(1, 1, true),
        push(2, 1, true),
        push(3, 1, true),
        push(4, 1, false),
    ];
    let verdict = effects.verify_pushed(&pushes, &HashSet::new());
    assert_eq!(
        verdict,
        DeliveryVerdict {
            delivered: 3,
            ..DeliveryVerdict::default()
        }
    );
}

#[test]
fn i5_detects_injected_stale_write() {
    let effects = SinkEffects {
        rows: vec![row(1, 13, "k0", 1), row(2, 99, "k0", 2)],
        offset_updates: vec![change(11, "a", 5), change(12, "a", 6), change(13, "a", 5)],
    };
    let verdict = effects.verify_pushed(&[push(1, 1, true), push(2, 1, true)], &HashSet::new());
    assert_eq!(
        verdict.stale, 2,
        "one row has an old epoch, the other has no offset update"
    );
}

#[test]
fn detects_injected_loss_unless_message_is_dead_lettered() {
    let pushes = [push(1, 1, true), push(2, 1, true), push(3, 2, false)];
    let dead_letters = HashSet::from(["k0-2".to_owned()]);
    let verdict = SinkEffects::default().verify_pushed(&pushes, &dead_letters);
    assert_eq!(verdict.lost, ["k0-1"]);
}

#[test]
fn duplicates_are_attributed_to_sender_up_to_its_attempt_count() {
    let effects = SinkEffects {
        rows: vec![
            row(1, 1, "k0", 1),
            row(2, 1, "k0", 1),
            row(3, 1, "k0", 2),
            row(4, 1, "k0", 2),
            row(5, 1, "k1", 7),
        ],
        offset_updates: vec![change(1, "a", 1)],
    };
    let verdict = effects.verify_pushed(&[push(1, 2, true), push(2, 1, true)], &HashSet::new());
    assert_eq!(verdict.duplicated, 2);
    assert_eq!(verdict.unexplained_duplicates, ["k0-2"]);
    assert_eq!(verdict.unexpected, ["k1-7"]);
}

#[test]
fn inversions_count_reordering_within_a_stream_only() {
    let rows = vec![row(1, 1, "k0", 2), row(2, 2, "k0", 1)];
    let pushes = [push(1, 1, true), push(2, 1, true)];
    let one_stream = SinkEffects {
        rows: rows.clone(),
        offset_updates: vec![change(1, "a", 1), change(2, "a", 1)],
    };
    assert_eq!(
        one_stream
            .verify_pushed(&pushes, &HashSet::new())
            .inversions,
        ["k0-1"]
    );
    let two_streams = SinkEffects {
        rows,
        offset_updates: vec![change(1, "a", 1), change(2, "b", 1)],
    };
    assert!(
        two_streams
            .verify_pushed(&pushes, &HashSet::new())
            .inversions
            .is_empty()
    );
}

#[test]
fn detects_gap_and_duplicate_in_generated_messages() {
    let effects = SinkEffects {
        rows: vec![row(1, 1, "", 0), row(2, 1, "", 2), row(3, 1, "", 2)],
        offset_updates: vec![change(1, "a", 1)],
    };
    let verdict = effects.verify_generated(&HashSet::new());
    assert_eq!(
        (verdict.lost.len(), verdict.unexplained_duplicates.len()),
        (1, 1)
    );
}
