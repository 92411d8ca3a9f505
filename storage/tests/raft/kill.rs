//! Repeatedly kills a process that runs a store with SIGKILL at random times, reusing one
//! directory.

use std::{
    io::{BufRead, BufReader},
    path::Path,
    process::{Command, Stdio},
    sync::Arc,
    thread,
    time::Duration,
};

use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, ObjectRange, RaftOptions, RaftStore,
    ReadConsistency, Store, StoreOperation, StoreTransaction,
};

use super::{network::SimulatedNetwork, open_unlocked};

const CHILD: &str = "HERMOD_RAFT_TEST_CHILD";
const KILLS: &str = "HERMOD_KILLS";

async fn open(dir: &Path) -> Arc<RaftStore> {
    let network = Arc::new(SimulatedNetwork::default());
    let options = RaftOptions {
        // Force frequent snapshots and log purges.
        snapshot_bytes: 32 << 10,
        log_bytes: 0,
        ..RaftOptions::new(dir, "one", network.endpoint("one:1"))
    };
    open_unlocked(&options).await.unwrap()
}

fn key(number: u64) -> ObjectKey {
    ObjectKey::new(ObjectKind::Setting, format!("{:02}", number % 50))
}

/// The child process: writes increasing numbers and prints each one that is acknowledged.
#[tokio::test]
async fn child_of_the_kill_test() {
    let Ok(dir) = std::env::var(CHILD) else {
        return;
    };
    let store = open(Path::new(&dir)).await;
    let mut number = highest_number(&store).await;
    loop {
        number += 1;
        let document = format!("{number:>2000}");
        let put = StoreTransaction::new().put(key(number), ObjectPrecondition::Any, document);
        store
            .submit(vec![StoreOperation::Commit(put)])
            .await
            .unwrap();
        println!("@ answered {number} .");
        if number % 20 == 0 {
            store.snapshot().await.unwrap();
        }
    }
}

async fn highest_number(store: &Arc<RaftStore>) -> u64 {
    let objects = store
        .list(
            &ObjectRange::all(ObjectKind::Setting),
            ReadConsistency::Latest,
        )
        .await;
    let numbers = objects.unwrap().into_iter().map(|object| {
        let text = String::from_utf8(object.document.to_vec()).unwrap();
        text.trim().parse().unwrap()
    });
    numbers.max().unwrap_or(0)
}

#[tokio::test]
async fn i1_acknowledged_writes_survive_sigkill_at_random_times() {
    let dir = tempfile::tempdir().unwrap();
    let kills: u64 = std::env::var(KILLS).map_or(8, |kills| kills.parse().unwrap());
    let (mut acknowledged, mut first) = (0, 0);
    for round in 0..kills {
        let mut child = Command::new(std::env::current_exe().unwrap())
            .args(["raft::kill::child_of_the_kill_test", "--exact"])
            .args(["--nocapture", "--test-threads=1"])
            .env(CHILD, dir.path())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let (ack_tx, ack_rx) = std::sync::mpsc::channel();
        let reader = thread::spawn(move || {
            for line in lines.map_while(Result::ok) {
                let Some(line) = line.strip_suffix(" .") else {
                    continue;
                };
                let number = line.rsplit("@ answered ").next();
                if let Some(Ok(number)) = number.map(str::parse::<u64>) {
                    acknowledged = acknowledged.max(number);
                    // The receiver only waits for the first acknowledgment.
                    ack_tx.send(()).unwrap_or_default();
                }
            }
            acknowledged
        });
        // Some rounds kill the child during startup.
        if round % 4 != 3 {
            ack_rx.recv().unwrap();
        }
        thread::sleep(Duration::from_micros(rand::random::<u64>() % 200_000));
        child.kill().unwrap();
        child.wait().unwrap();
        acknowledged = reader.join().unwrap();

        let store = open(dir.path()).await;
        let highest = highest_number(&store).await;
        // One more write may have been committed without being acknowledged.
        assert!(
            (acknowledged..=acknowledged + 1).contains(&highest),
            "round {round}: {highest} {acknowledged}"
        );
        if first == 0 {
            first = highest;
        }
        // A value that has been read must also survive, so the next round starts after it.
        acknowledged = highest;
        store.close().await;
    }
    assert!(acknowledged > first);
}
