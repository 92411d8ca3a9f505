//! A queue with a file buffer moves to another node while messages are postponed.

use std::sync::Arc;

use hermod_engine::AcknowledgmentLevel;
use hermod_sdk::Message;
use serde_json::json;

use super::{HIDDEN, SECOND, receive, receive_exactly, scenario, seqs, update};
use crate::{
    kit::{MemorySource, open_log, pull_source},
    model::{
        edits::set_steps,
        handover::{FormerOwner, drain_orphan},
        limits,
        run::{runtime, with_ticking_clock},
    },
    ownership::MemoryCheckpointStore,
};

#[test]
fn i13_the_next_owner_holds_only_the_keys_of_postponed_messages() {
    let moves = "if .n == 2 { .n = 7 }";
    for (edition, parked_keys, step) in [
        (3, 0, None),
        (3, 8, None),
        (3, 0, Some(moves)),
        (3, 2, Some(moves)),
        (2, 0, None),
    ] {
        let mut scenario = scenario(4, 4, |_| ());
        scenario.plan.acknowledge = AcknowledgmentLevel::Durable;
        scenario.limits.parked_keys = parked_keys;
        scenario.set_edition(edition);
        scenario.set("shard_key", "n");

        let next_dir = tempfile::tempdir().unwrap();
        let logs = [scenario.dir.path(), next_dir.path()].map(open_log);
        runtime().block_on(with_ticking_clock(async {
            let engines = (logs.each_ref()).map(|log| limits::engine(log, scenario.limits));
            let ownership = MemoryCheckpointStore::default().ownership(1, 1);
            let first = engines[0].start_owned(scenario.plan.clone(), ownership);
            let first = first.await.unwrap();
            let held = receive_exactly(&first, 4).await;
            update(&first, &held[3], None).await.unwrap();
            first.drain(5 * SECOND).await;

            if let Some(step) = step {
                set_steps(&mut scenario, &[step]);
            }
            let orphan = drain_orphan(&engines[0], &scenario, &[]).await;
            let numbers = [1, 3, 7, 8];
            let later = numbers.map(|n| Message::new("later", json!({"n": n}).to_string()));
            scenario.plan.source = pull_source(&MemorySource::new(later));
            let mut ownership = MemoryCheckpointStore::default().ownership(2, 2);
            ownership.replica = Arc::new(FormerOwner::new(orphan.clone()));
            let next = engines[1].start_owned(scenario.plan.clone(), ownership);
            let next = next.await.unwrap();
            if edition == 2 {
                tokio::time::sleep(3000 * SECOND).await;
                assert!(next.flows()[0].queue.is_none());
                tokio::time::sleep(600 * SECOND).await;
            }

            let free: &[u64] = if step.is_some() { &[1, 3] } else { &[1, 2, 3] };
            assert_eq!(seqs(&receive_exactly(&next, free.len()).await), free);
            assert!(receive(&next, 9, HIDDEN, 20 * SECOND).await.is_empty());

            update(&orphan, &held[1], None).await.unwrap();
            assert_eq!(seqs(&receive_exactly(&next, 1).await), [0]);
            if step.is_some() {
                update(&orphan, &held[2], None).await.unwrap();
                assert_eq!(seqs(&receive_exactly(&next, 1).await), [2]);
            }
        }));
    }
}
