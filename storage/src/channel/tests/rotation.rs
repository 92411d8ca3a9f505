//! Nodes at different steps of a rotation of the secret.

use hermod_testkit::free_port;

use super::node::{ChannelTestNode, SECRET as OLD};
use crate::channel::{NodeTlsIdentity, RpcConnectionPool, RpcError};

const NEW: &[u8] = b"the next secret of the cluster";

/// The secret that a node uses, and those that it also accepts.
const STEPS: [(&[u8], &[&[u8]]); 4] = [(OLD, &[]), (OLD, &[NEW]), (NEW, &[OLD]), (NEW, &[])];

fn identity_at(step: usize) -> NodeTlsIdentity {
    let (secret, accepted) = STEPS[step];
    NodeTlsIdentity::from_secrets(secret, accepted, "a").unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn adjacent_steps_connect_and_all_others_report_a_mismatch() {
    for server_step in 0..STEPS.len() {
        let node = ChannelTestNode::start_as("127.0.0.1:0", &identity_at(server_step)).await;

        for client_step in 0..STEPS.len() {
            let client = identity_at(client_step);
            let response = node.echo(&RpcConnectionPool::new(&client), "hello").await;

            let context = format!("step {client_step} to {server_step}: {response:?}");
            if client_step.abs_diff(server_step) <= 1 {
                assert!(response.is_ok(), "{context}");
                assert!(client.secret_mismatches().is_empty(), "{context}");
            } else {
                assert!(
                    matches!(response, Err(RpcError::Unreachable { .. })),
                    "{context}"
                );
                assert_eq!(client.secret_mismatches(), [&*node.address], "{context}");
            }
        }
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mismatch_ends_when_the_peer_returns_with_the_right_secret() {
    let address = format!("127.0.0.1:{}", free_port());
    let client = identity_at(0);
    let connections = RpcConnectionPool::new(&client);

    for (step, mismatches) in [(3, 1), (0, 0)] {
        let node = ChannelTestNode::start_as(&address, &identity_at(step)).await;
        node.echo(&connections, "hello").await.ok();
        assert_eq!(client.secret_mismatches().len(), mismatches);
        node.stop().await;
    }
}

#[test]
fn an_accepted_secret_must_be_as_long_as_any_other() {
    NodeTlsIdentity::from_secrets(OLD, &[b""], "a").unwrap_err();
}
