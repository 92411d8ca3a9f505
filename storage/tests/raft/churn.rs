//! Concurrent writers on all nodes under network partitions, lost responses and crashes.

use std::{
    collections::BTreeSet,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use hermod_storage::{
    ObjectKind, ObjectPrecondition, ObjectRange, OperationOutcome, RaftStore, ReadConsistency,
    Store, channel::RpcTopic,
};
use tokio::task::JoinSet;

use super::{
    cluster::{TestCluster, put},
    open,
};

/// Write outcomes reported to the writers.
#[derive(Default)]
struct WriteOutcomes {
    acknowledged: BTreeSet<String>,
    /// Writes rejected before they reached any log.
    rejected: BTreeSet<String>,
}

/// Holds a node, which is replaced after a crash.
type NodeSlot = Arc<Mutex<Option<Arc<RaftStore>>>>;

async fn writer(
    index: usize,
    slot: NodeSlot,
    outcomes: Arc<Mutex<WriteOutcomes>>,
    stop: Arc<AtomicBool>,
) {
    let mut round = 0;
    while !stop.load(Ordering::Relaxed) {
        round += 1;
        let id = format!("{index}-{round}");
        let Some(node) = slot.lock().unwrap().clone() else {
            tokio::time::sleep(Duration::from_millis(10)).await;
            continue;
        };
        match node.submit(put(&id, ObjectPrecondition::Absent)).await {
            Ok(responses) => {
                // No other writer uses this key, so a conflict would mean the write was applied
                // twice.
                assert!(
                    matches!(responses[0], OperationOutcome::Committed { .. }),
                    "`{id}` was applied twice: {responses:?}"
                );
                // A writer reads its own writes.
                let read_back = node
                    .get(&super::cluster::key(&id), ReadConsistency::Local)
                    .await;
                assert!(!matches!(read_back, Ok(None)), "cannot read back `{id}`");
                outcomes.lock().unwrap().acknowledged.insert(id);
            }
            Err(error) if error.kind() == hermod_storage::StoreErrorKind::Unavailable => {
                outcomes.lock().unwrap().rejected.insert(id);
            }
            Err(_) => {}
        }
        drop(node);
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_writes_are_applied_exactly_once() {
    let mut cluster = TestCluster::start_with(|options| {
        options.write_timeout = Duration::from_secs(3);
        options.snapshot_bytes = 64 << 10;
        options.log_bytes = 16 << 10;
    })
    .await;
    let slots: Vec<NodeSlot> = cluster
        .nodes
        .drain(..)
        .map(|node| Arc::new(Mutex::new(Some(node))))
        .collect();
    let (outcomes, stop) = (
        Arc::<Mutex<WriteOutcomes>>::default(),
        Arc::new(AtomicBool::new(false)),
    );
    let mut writers = JoinSet::new();
    for index in 0..12 {
        let slot = Arc::clone(&slots[index % 3]);
        writers.spawn(writer(
            index,
            slot,
            Arc::clone(&outcomes),
            Arc::clone(&stop),
        ));
    }
    for round in 0..6_usize {
        let node_index = rand_below(3);
        let address = cluster.options[node_index].address.clone().unwrap();
        match round % 3 {
            0 => cluster.network.isolate(&address),
            1 => cluster.network.drop_responses(&address, RpcTopic::Submit),
            _ => {
                cluster.network.disconnect(&address);
                let fresh = restart(&cluster, &slots[node_index], node_index).await;
                *slots[node_index].lock().unwrap() = Some(fresh);
            }
        }
        tokio::time::sleep(Duration::from_millis(1_200)).await;
        cluster.network.heal();
        tokio::time::sleep(Duration::from_millis(400)).await;
    }
    super::wait_until("enough writes are acknowledged", || {
        outcomes.lock().unwrap().acknowledged.len() > 100
    })
    .await;
    stop.store(true, Ordering::Relaxed);
    while let Some(result) = writers.join_next().await {
        result.unwrap();
    }
    cluster.nodes = slots
        .iter()
        .filter_map(|node_slot| node_slot.lock().unwrap().clone())
        .collect();
    cluster.leader().await;
    let outcomes = outcomes.lock().unwrap().take();

    for node in &cluster.nodes {
        let stored = all_ids(node).await;
        let lost: Vec<_> = outcomes.acknowledged.difference(&stored).collect();
        assert!(lost.is_empty(), "acknowledged but lost: {lost:?}");
        let phantoms: Vec<_> = outcomes.rejected.intersection(&stored).collect();
        assert!(phantoms.is_empty(), "rejected but applied: {phantoms:?}");
    }
    cluster.close().await;
}

async fn all_ids(node: &Arc<RaftStore>) -> BTreeSet<String> {
    let mut ids = BTreeSet::new();
    let mut range = ObjectRange::all(ObjectKind::Setting);
    loop {
        let page = node.list(&range, ReadConsistency::Latest).await.unwrap();
        let Some(last) = page.last() else {
            return ids;
        };
        range.after = Some(last.key.id.clone());
        ids.extend(page.into_iter().map(|object| object.key.id.to_string()));
    }
}

impl WriteOutcomes {
    fn take(&mut self) -> Self {
        std::mem::take(self)
    }
}

/// Drops a node to simulate a crash, then reopens it.
async fn restart(cluster: &TestCluster, slot: &NodeSlot, index: usize) -> Arc<RaftStore> {
    let crashed = slot.lock().unwrap().take();
    drop(crashed);
    open(&cluster.network, &cluster.options[index])
        .await
        .unwrap()
}

fn rand_below(end: usize) -> usize {
    (rand::random::<u64>() % end as u64) as usize
}
