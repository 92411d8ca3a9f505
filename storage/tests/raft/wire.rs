//! Three nodes communicating over the real channel: mutual TLS on loopback.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_storage::{
    RaftError, RaftOptions, RaftStore, ReadConsistency, Store, StoreRole,
    channel::{
        NodeTlsIdentity, RpcChannel, RpcConnectionPool, RpcError, RpcHandler, RpcListener,
        RpcListenerCounters, RpcRequest, RpcRouter, RpcTopic,
    },
};
use hermod_testkit::{free_port, wait_for_async};
use tempfile::TempDir;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::{
    cluster::{NAMES, TIMINGS, read, write},
    open_unlocked, wait_until,
};

const SECRET: &[u8] = b"the secret of the cluster";
const TIMEOUT: Duration = Duration::from_secs(5);

/// Handles the calls that a node serves in addition to its store's.
struct PushHandler(&'static str);

#[async_trait]
impl RpcHandler for PushHandler {
    async fn handle(&self, call: RpcRequest, _: Duration) -> Result<Bytes, String> {
        Ok([self.0.as_bytes(), b" took ", &call.body].concat().into())
    }
}

/// A node as it runs in a process. Dropping it simulates a crash: its tasks, port and connections
/// all go away.
struct TlsNode {
    raft: Arc<RaftStore>,
    counters: Arc<RpcListenerCounters>,
    _tasks: JoinSet<()>,
}

impl TlsNode {
    async fn start(options: &RaftOptions, name: &'static str) -> Self {
        let (identity, address) = (identity(SECRET, name), options.address.as_ref().unwrap());
        let router = Arc::new(RpcRouter::new());
        let listener = bind(address, &identity, Arc::clone(&router) as _).await;
        let counters = listener.counters();
        let mut tasks = JoinSet::new();
        tasks.spawn(listener.run(CancellationToken::new()));
        let options = RaftOptions {
            channel: Arc::new(RpcConnectionPool::new(&identity)),
            ..options.clone()
        };
        let raft = open_unlocked(&options).await.unwrap();
        router.route(RpcTopic::STORE, Arc::clone(&raft) as _);
        router.route(&[RpcTopic::Push], Arc::new(PushHandler(name)));
        router.set_authorizer(Arc::clone(&raft) as _);
        Self {
            raft,
            counters,
            _tasks: tasks,
        }
    }

    fn is_leader(&self) -> bool {
        let health = self.raft.health();
        health.role == StoreRole::Leader && health.writable
    }
}

fn identity(secret: &[u8], name: &str) -> NodeTlsIdentity {
    NodeTlsIdentity::from_secret(secret, name).unwrap()
}

/// Binds a listener with retries, because a node that was just killed may briefly keep its port.
async fn bind(
    address: &str,
    identity: &NodeTlsIdentity,
    handler: Arc<dyn RpcHandler>,
) -> RpcListener {
    wait_for_async("the port to be released", async || {
        RpcListener::bind(address, identity, Arc::clone(&handler)).await
    })
    .await
}

/// Returns options for three nodes that bootstrap together.
fn settings(dir: &TempDir) -> Vec<RaftOptions> {
    let founders: Vec<_> = NAMES
        .iter()
        .map(|name| ((*name).to_owned(), format!("127.0.0.1:{}", free_port())))
        .collect();
    let options_for = |(name, address): &(String, String)| RaftOptions {
        address: Some(address.clone()),
        founders: founders.clone(),
        timings: TIMINGS,
        write_timeout: Duration::from_secs(10),
        read_timeout: Duration::from_secs(10),
        ..RaftOptions::new(
            dir.path().join(name),
            name,
            // Placeholder: each start creates its own channel.
            Arc::new(RpcConnectionPool::new(&identity(SECRET, name))),
        )
    };
    founders.iter().map(options_for).collect()
}

async fn start(settings: &[RaftOptions]) -> Vec<TlsNode> {
    let mut nodes = Vec::new();
    for (options, name) in settings.iter().zip(NAMES) {
        nodes.push(TlsNode::start(options, name).await);
    }
    for node in &nodes {
        node.raft.ready().await.unwrap();
    }
    nodes
}

async fn assert_readable_on_all(nodes: &[TlsNode], id: &str) {
    for node in nodes {
        assert!(
            read(&node.raft, id, ReadConsistency::Latest)
                .await
                .is_some(),
            "{id}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tls_cluster_survives_node_crash_restart_removal_and_rejoin() {
    let dir = tempfile::tempdir().unwrap();
    let settings = settings(&dir);
    let mut nodes = start(&settings).await;
    for (node, name) in nodes.iter().zip(NAMES) {
        write(&node.raft, &format!("on-{name}")).await;
    }
    for name in NAMES {
        assert_readable_on_all(&nodes, &format!("on-{name}")).await;
    }

    // Kill the leader. The others continue, and it catches up after a restart.
    let killed = wait_for_async("a leader", async || {
        nodes.iter().position(TlsNode::is_leader)
    })
    .await;
    drop(nodes.remove(killed));
    write(&nodes[0].raft, "without-one").await;
    write(&nodes[1].raft, "without-one-either").await;
    let restarted = TlsNode::start(&settings[killed], NAMES[killed]).await;
    nodes.insert(killed, restarted);
    nodes[killed].raft.ready().await.unwrap();
    assert_readable_on_all(&nodes, "without-one").await;

    // Remove the node permanently, so that it is no longer a member.
    let removed = nodes.remove(killed);
    nodes[0].raft.remove(NAMES[killed]).await.unwrap();
    write(&nodes[1].raft, "of-two").await;
    removed.raft.close().await;
    drop(removed);
    std::fs::remove_dir_all(&settings[killed].dir).unwrap();

    // It rejoins under its old name as a new member, through any existing member's address.
    let join_options = RaftOptions {
        founders: Vec::new(),
        join: nodes[0].raft.status().members[0].address.clone().into(),
        ..settings[killed].clone()
    };
    nodes.push(TlsNode::start(&join_options, NAMES[killed]).await);
    nodes[2].raft.ready().await.unwrap();
    write(&nodes[2].raft, "joined").await;
    assert_readable_on_all(&nodes, "joined").await;
    assert_readable_on_all(&nodes, "of-two").await;
    let members = nodes[2].raft.status().members;
    assert!(members.len() == 3 && members.iter().all(|member| member.voter));
    assert!(nodes.iter().all(|node| node.counters.panics() == 0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_without_cluster_secret_is_rejected_and_cannot_join() {
    let dir = tempfile::tempdir().unwrap();
    let nodes = start(&settings(&dir)).await;
    let member_address = nodes[0].raft.status().members[0].address.clone();
    let rejections = || -> u64 {
        let rejected = nodes.iter().map(|node| node.counters.refused_connections());
        rejected.sum()
    };
    assert_eq!(rejections(), 0);
    let untrusted = Arc::new(RpcConnectionPool::new(&identity(
        b"another secret, as long",
        "d",
    )));
    let call = RpcRequest {
        cluster: nodes[0].raft.cluster(),
        from: nodes[0].raft.id(),
        to: 0,
        topic: RpcTopic::Hello,
        body: Bytes::new(),
    };
    let rejected = untrusted
        .call(&member_address, call, TIMEOUT)
        .await
        .unwrap_err();
    assert!(
        matches!(rejected, RpcError::Unreachable { .. }),
        "{rejected}"
    );
    wait_until("the rejection is counted", || rejections() > 0).await;

    let options = RaftOptions {
        address: Some("127.0.0.1:1".into()),
        join: Some(member_address),
        timings: TIMINGS,
        ..RaftOptions::new(dir.path().join("d"), "d", untrusted)
    };
    let outsider = open_unlocked(&options).await.unwrap();
    let before = rejections();
    wait_until("the outsider has retried", || rejections() > before).await;
    assert_eq!(outsider.cluster(), 0);
    outsider.close().await;
    let closed = outsider.ready().await.unwrap_err();
    assert!(matches!(closed, RaftError::Closed), "{closed}");
    write(&nodes[0].raft, "undisturbed").await;
    assert_eq!(nodes[0].raft.status().members.len(), 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn non_store_topics_pass_the_same_admission_checks() {
    let dir = tempfile::tempdir().unwrap();
    let nodes = start(&settings(&dir)).await;
    let members = nodes[1].raft.status().members;
    let owner = members.iter().find(|m| m.name == "b").unwrap();
    let connections = RpcConnectionPool::new(&identity(SECRET, "a"));
    let call = RpcRequest {
        cluster: nodes[0].raft.cluster(),
        from: nodes[0].raft.id(),
        to: owner.id,
        topic: RpcTopic::Push,
        body: "a message".into(),
    };
    let send = async |call| connections.call(&owner.address, call, TIMEOUT).await;
    assert_eq!(send(call.clone()).await.unwrap(), "b took a message");
    let others = [
        RpcRequest {
            cluster: call.cluster ^ 1,
            ..call.clone()
        },
        RpcRequest {
            cluster: 0,
            ..call.clone()
        },
        RpcRequest {
            to: nodes[0].raft.id(),
            ..call.clone()
        },
        RpcRequest {
            topic: RpcTopic::Question,
            ..call
        },
    ];
    for call in others {
        let rejected = send(call).await.unwrap_err();
        assert!(matches!(rejected, RpcError::Refused { .. }), "{rejected}");
    }
}
