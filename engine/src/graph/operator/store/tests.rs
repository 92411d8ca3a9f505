use proptest::prelude::*;

use super::*;

const BUDGET: usize = 8 << 20;

fn contents(store: &OperatorStateStore) -> Vec<(Vec<u8>, Vec<u8>)> {
    let entries = store.with_prefix(&[]);
    entries
        .map(|(key, value)| (key.to_vec(), value.to_vec()))
        .collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    #[test]
    fn trimmed_stream_restores_the_state(
        steps in proptest::collection::vec(proptest::collection::vec((0_u16..400, 0_usize..3000), 1..30), 1..60)
    ) {
        let mut store = OperatorStateStore::new(0);
        let mut stream = VecDeque::new();
        let mut first = 0;
        for (seq, changes) in steps.iter().enumerate() {
            for (key, size) in changes {
                let key = key.to_be_bytes();
                if *size < 300 {
                    store.remove(&key);
                } else {
                    store.put(&key, &vec![*size as u8; *size]);
                }
            }
            let step = store.take_delta(BUDGET);
            stream.push_back(Bytes::from(step.record.clone()));
            store.mark_written(step, seq as u64);
            let needed = store.first_needed();
            while first < needed {
                stream.pop_front();
                first += 1;
            }
            let mut again = OperatorStateStore::new(first);
            for (record, seq) in stream.iter().zip(first..) {
                again.apply(record, seq).unwrap();
            }
            prop_assert_eq!(contents(&again), contents(&store));
            prop_assert_eq!(again.bytes(), store.bytes());
            prop_assert!(!again.is_changed());
            prop_assert_eq!(&again.next_range_start, &store.next_range_start);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]
    #[test]
    fn rollback_reverts_all_changes(
        changes in proptest::collection::vec((0_u8..12, 0_usize..90), 0..60), at in 0_usize..60, step_at in 0_usize..60
    ) {
        let mut store = OperatorStateStore::new(0);
        let mut copy = OperatorStateStore::new(0);
        for (nth, (key, size)) in changes.iter().enumerate() {
            if nth == at {
                store.begin_transaction();
            }
            let all = if nth < at { vec![&mut store, &mut copy] } else { vec![&mut store] };
            for one in all {
                if *size < 30 {
                    one.remove(&[*key]);
                } else {
                    one.put(&[*key], &vec![nth as u8; *size]);
                }
                if nth == step_at && nth < at {
                    one.take_delta(BUDGET);
                }
            }
        }
        if changes.len() > at {
            store.rollback();
        }
        prop_assert_eq!(contents(&store), contents(&copy));
        for kind in 0..12 {
            prop_assert_eq!(store.count_of(kind), store.with_prefix(&[kind]).count() as u64);
        }
        prop_assert_eq!((store.bytes(), store.changed_bytes()), (copy.bytes(), copy.changed_bytes()));
        prop_assert_eq!(store.take_delta(BUDGET).record, copy.take_delta(BUDGET).record);
    }
}

#[test]
fn range_snapshot_size_is_bounded() {
    let mut store = OperatorStateStore::new(0);
    for key in 0..4000_u32 {
        store.put(&key.to_be_bytes(), &[7; 1000]);
    }
    assert!(store.take_delta(BUDGET).record.len() < (4 << 20) + (1 << 20) + (100 << 10));
    store.put(&[1], &[]);
    let next = store.take_delta(BUDGET).record.len();
    assert!(((1 << 20)..(1 << 20) + 2000).contains(&next), "{next}");
}

#[test]
fn stream_size_is_proportional_to_state_size() {
    let mut store = OperatorStateStore::new(0);
    let (mut stream, mut first) = (VecDeque::new(), 0);
    for round in 0..4000_u64 {
        for key in 0..50_u64 {
            let key = (round * 7919 + key * 104_729) % 20_000;
            store.put(&key.to_be_bytes(), &[round as u8; 50]);
        }
        let delta = store.take_delta(BUDGET);
        stream.push_back(delta.record.len());
        store.mark_written(delta, round);
        let needed = store.first_needed();
        while first < needed {
            stream.pop_front();
            first += 1;
        }
    }
    let written: usize = stream.iter().sum();
    let state_bytes: usize = contents(&store)
        .iter()
        .map(|(key, value)| key.len() + value.len() + 8)
        .sum();
    assert!(
        written < 3 * state_bytes,
        "{written} bytes for {state_bytes}"
    );
}

#[test]
fn changed_bytes_predicts_delta_size() {
    let mut store = OperatorStateStore::new(0);
    for (key, size) in [(1_u8, 20_000), (2, 5), (1, 10_000), (3, 7000)] {
        store.put(&[key], &vec![0; size]);
    }
    store.remove(&[3]);
    let expected = store.changed_bytes();
    let written = store.take_delta(BUDGET).record.len();
    assert!(
        (written..written + 10).contains(&expected),
        "{expected} for {written}"
    );
    assert_eq!(store.changed_bytes(), 0);
}

#[test]
fn rejects_newer_format() {
    let error = OperatorStateStore::new(0).apply(&Bytes::from_static(&[3]), 0);
    assert!(matches!(error, Err(WireError::Newer { found: 3, .. })));
}
