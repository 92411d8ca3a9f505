//! Rotating the store encryption key of a running cluster.

use std::{fs, io::BufReader};

use hermod_storage::{ObjectKey, ObjectKind, StoreArchive, StoreKey};
use serde_json::{Value, json};

use super::{MockHttpService, NodeProcessCluster};
use crate::{
    documents::webhook_to_file,
    platform::post,
    process::{run, text, wait_for},
};

fn key_of(cluster: &NodeProcessCluster, node: usize) -> StoreKey {
    let path = cluster.node_dir(node).join("data/store.key");
    StoreKey::load(&path).unwrap().unwrap()
}

fn deliver(cluster: &NodeProcessCluster, service: &MockHttpService, body: &str) {
    let (_, node) = cluster.running_nodes().next().unwrap();
    wait_for("the webhook", || {
        (post(node.address, "in", body.as_bytes()) == 200).then_some(())
    });
    wait_for(body, || service.received().contains(body).then_some(()));
}

#[test]
fn i10_running_cluster_moves_all_members_and_secrets_to_a_new_key() {
    let (mut cluster, service) = (NodeProcessCluster::start(), MockHttpService::default());
    cluster.wait_for_fault_tolerance(1);
    let mut bundle = webhook_to_file();
    let url = format!("http://127.0.0.1:{}/", service.start());
    let config = json!({"url": url, "headers": {"authorization": "Bearer hunter2"}});
    bundle["sinks"][0] = json!({"id": "file", "type": "http", "config": config});
    cluster.post("/api/workflows/import", &bundle);
    cluster.post("/api/workflows/orders/start", &json!({}));
    deliver(&cluster, &service, "before");

    let mut old_keys = Vec::new();
    for node in [1, 2] {
        old_keys.push(key_of(&cluster, node));
        let rotated = run(&cluster.node_dir(node), &["store", "rekey"]);
        assert!(rotated.status.success(), "{}", text(&rotated.stderr));
        let key = key_of(&cluster, node);
        assert!(!old_keys.contains(&key));
        assert!((0..3).all(|member| key_of(&cluster, member) == key));
        deliver(&cluster, &service, &format!("rotated by {node}"));
    }

    let directory = cluster.node_dir(0);
    assert!(
        run(&directory, &["store", "export", "export"])
            .status
            .success()
    );
    let export = BufReader::new(fs::File::open(directory.join("export")).unwrap());
    let (archive, sink) = (
        StoreArchive::read(export).unwrap(),
        ObjectKey::new(ObjectKind::Sink, "file"),
    );
    let decrypt = |key: &StoreKey| {
        let document = &archive.state.get(&sink).unwrap().document;
        let mut document: Value = serde_json::from_slice(document).unwrap();
        key.decrypt_all(&mut document, &sink.to_string())
    };
    assert!(decrypt(&key_of(&cluster, 0)).unwrap() > 0);
    assert!(old_keys.iter().all(|key| decrypt(key).is_err()));

    // A member that still has the previous key fetches the current one when it starts.
    cluster.nodes[0].take().unwrap().kill();
    let path = directory.join("data/store.key");
    fs::remove_file(&path).unwrap();
    old_keys[1].save(&path).unwrap();
    cluster.nodes[0] = Some(cluster.start_node(0));
    assert_eq!(key_of(&cluster, 0), key_of(&cluster, 1));
    deliver(&cluster, &service, "after a restart");
}
