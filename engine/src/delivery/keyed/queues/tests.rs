use super::*;

const ALL: RequestSize = RequestSize {
    messages: usize::MAX,
    bytes: usize::MAX,
    keys: 99,
};

/// Returns queues that cache four records and look eight ahead, with one record for each key.
fn queues_of(keys: &[u64]) -> KeyedQueues {
    let batch = BatchPlan {
        messages: 1,
        bytes: 1,
        wait_ms: 0,
    };
    let limits = EngineLimits {
        window_records: 4,
        lookahead_records: 8,
        ..EngineLimits::default()
    };
    let mut queues = KeyedQueues::new(&batch, &limits);
    for (seq, key) in (0..).zip(keys) {
        queues.push(QueuedRecord::for_test(seq, *key));
    }
    queues
}

fn take(queues: &mut KeyedQueues, size: RequestSize) -> Vec<u64> {
    let records = queues.take(size, KeyChoice::After(0.0), |_| false);
    records.iter().map(|record| record.ticket.id.seq).collect()
}

#[test]
fn i9_a_cold_key_frees_the_cache_up_to_the_lookahead() {
    for (behind, found) in [(7, vec![7]), (8, vec![])] {
        let mut queues = queues_of(&[vec![5; behind], vec![6]].concat());
        assert_eq!(take(&mut queues, RequestSize { messages: 1, ..ALL }), [0]);
        assert_eq!(queues.blockage(), Some(QueueBlockage::Capacity));

        queues.cool(Instant::now());
        assert!(
            queues
                .waiting(5)
                .unwrap()
                .iter()
                .all(|record| record.message().is_none())
        );
        assert_eq!(take(&mut queues, ALL), found);
    }
}

#[test]
fn i4_a_held_key_is_sent_only_up_to_its_hold() {
    let mut queues = queues_of(&[5, 6, 5, 7]);
    queues.hold([(5, 1), (6, 0)].into());
    assert_eq!(take(&mut queues, ALL), [0, 3]);

    queues.hold([(5, 1)].into());
    assert_eq!(take(&mut queues, ALL), [1]);
}

#[test]
fn i9_searching_sinks_share_their_memory_and_return_it() {
    let batch = BatchPlan {
        messages: 1,
        bytes: 1,
        wait_ms: 0,
    };
    let search = || {
        let mut queues = KeyedQueues::new(&batch, &EngineLimits::default());
        queues.resize(ReadAhead::Search);
        for seq in 0..15_000 {
            queues.push(QueuedRecord::for_test(seq, seq + 2));
        }
        assert!(queues.ready().all(|record| record.message().is_none()));
        queues
    };

    let mut first = search();
    assert_eq!(first.keys() / 1_000, 10);
    assert_eq!(search().keys() / 1_000, 5);
    first.resize(ReadAhead::Stalled);
    assert_eq!(search().keys() / 1_000, 5);
    drop(first);
    assert_eq!(search().keys() / 1_000, 10);
}
