use std::collections::BTreeMap;

use super::*;

fn ledger() -> OutcomeLedger {
    OutcomeLedger {
        sinks: vec!["a".into(), "b".into()],
        ..OutcomeLedger::default()
    }
}

fn seq_set(seqs: impl Iterator<Item = u64>) -> Vec<SeqBits> {
    let mut set = Vec::new();
    for seq in seqs {
        insert_seq(&mut set, seq);
    }
    set
}

#[test]
fn consecutive_deliveries_take_one_entry_per_sink() {
    let ledger = ledger();
    for seq in 0..10_000 {
        ledger.record_routed(0, seq..seq + 1, &[]);
        ledger.record_routed(1, seq..seq + 1, &[]);
    }
    assert_eq!(ledger.state.lock().entries.pages[0].entries.len(), 2);
    assert_eq!(ledger.evidence("b", 9_999), SinkEvidence::Routed);
    assert_eq!(ledger.evidence("b", 10_000), SinkEvidence::Missing);
}

#[test]
fn filtered_messages_are_exact_across_pages() {
    let ledger = ledger();
    ledger.record_routed(0, 3..20_000, &seq_set((3..20_000).step_by(3)));
    for seq in 3..20_000_u64 {
        let expected = match seq % 3 {
            0 => SinkEvidence::Filtered,
            _ => SinkEvidence::Routed,
        };
        assert_eq!(ledger.evidence("a", seq), expected, "{seq}");
    }
}

#[test]
fn i9_forgotten_dead_letter_is_unknown_and_never_delivered() {
    let ledger = ledger();
    for number in 0..10_000 {
        ledger.record_dead_letter(&["a".into()], Some(number * 2), number);
    }
    ledger.record_routed(0, 0..20_000, &[]);

    assert_eq!(ledger.evidence("a", 0), SinkEvidence::Missing);
    assert_eq!(
        ledger.evidence("a", 19_998),
        SinkEvidence::DeadLettered(vec![9_999])
    );
    assert_eq!(ledger.evidence("a", 19_999), SinkEvidence::Routed);
}

#[test]
fn restart_forgets_routes_ahead_of_the_cursor_but_not_dead_letters() {
    let ledger = ledger();
    ledger.record_routed(0, 0..10, &seq_set([1, 6].into_iter()));
    ledger.record_dead_letter(&["a".into()], Some(7), 0);
    ledger
        .state
        .lock()
        .entries
        .rewind(&BTreeMap::from([("a".into(), 5)]));
    assert_eq!(ledger.evidence("a", 5), SinkEvidence::Missing);

    ledger.record_routed(0, 5..10, &[]);
    assert_eq!(ledger.evidence("a", 1), SinkEvidence::Filtered);
    assert_eq!(ledger.evidence("a", 6), SinkEvidence::Routed);
    assert_eq!(ledger.evidence("a", 7), SinkEvidence::DeadLettered(vec![0]));
}
