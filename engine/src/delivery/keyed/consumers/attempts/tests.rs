use super::*;

const KEY: u64 = 7;
const SECOND: Duration = Duration::from_secs(1);

fn id(seq: u64) -> RecordId {
    RecordId { seq, part: 0 }
}

/// Returns a table in which a consumer holds records 0 to 2 of one key, for 1, 2 and 3 seconds.
fn with_run(now: Instant) -> AttemptTable {
    let mut table = AttemptTable::default();
    for seq in 0..3 {
        let mut attempt = Attempt::first(KEY, 0, now);
        attempt.state.receives = 1;
        attempt.state.request = 9;
        attempt.hide_for(SECOND * (seq as u32 + 1), now);
        table.put(id(seq), attempt);
        table.add_to_receive(9, id(seq), now);
    }
    table
}

fn delete(table: &mut AttemptTable, seq: u64) {
    table.modify(id(seq), |attempt| {
        attempt.state.is_deleted = true;
        attempt.deadline = None;
    });
}

#[test]
fn i4_a_key_is_free_once_its_whole_run_is_visible_or_deleted() {
    let now = Instant::now();
    let mut table = with_run(now);
    delete(&mut table, 1);
    table.expire(now + 2 * SECOND);
    assert_eq!(table.review(None).deleted, []);
    assert!(table.next_repeat(None).is_none());

    table.expire(now + 3 * SECOND);
    table.review(None);
    assert!(table.next_repeat(None).is_some());
    assert_eq!(table.take_repeat(10, now), [id(0), id(2)]);

    delete(&mut table, 0);
    assert_eq!(table.review(None).deleted, [id(0), id(1)]);
}

#[test]
fn i13_only_the_first_record_of_a_run_fails() {
    let now = Instant::now();
    let mut table = with_run(now);
    table.expire(now + 3 * SECOND);
    assert_eq!(table.review(Some(1)).exhausted, [id(0)]);

    table.remove(id(0));
    assert_eq!(table.review(Some(1)).exhausted, []);
    assert_eq!(table.next_repeat(Some(1)).unwrap().counted_receives(), 0);
}

#[test]
fn a_receive_can_be_repeated_until_one_of_its_records_changes() {
    let now = Instant::now();
    let mut table = with_run(now);
    let restored = AttemptTable::restore(table.states().collect(), now);
    assert_eq!(restored.receive(9, now).unwrap(), [id(0), id(1), id(2)]);
    assert_eq!(table.receive(9, now + REPEAT_PERIOD), None);

    delete(&mut table, 2);
    assert_eq!(table.receive(9, now), None);
    let restored = AttemptTable::restore(table.states().collect(), now);
    assert_eq!(restored.receive(9, now), None);
}

#[test]
fn i14_an_attempt_whose_record_is_never_read_does_not_hold_up_its_key() {
    let now = Instant::now();
    let mut table = AttemptTable::restore(with_run(now).states().collect(), now);

    table.detach_unread_before(KEY, id(5));
    table.put(id(5), Attempt::first(KEY, 0, now));
    delete(&mut table, 5);

    assert_eq!(table.review(None).deleted, [id(5)]);
}
