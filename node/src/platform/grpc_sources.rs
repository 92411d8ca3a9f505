//! Workflows with a `grpc` source on a node that has no gRPC listener.

use hermod_api::platform::ProblemAt;
use serde_json::{Map, Value};

use super::core::Core;
use crate::node::{GrpcIngress, ServerView};

/// Returns why no gRPC client can reach this node.
fn obstacle(ingress: GrpcIngress) -> Option<String> {
    let cause = match ingress {
        GrpcIngress::At(_) => return None,
        GrpcIngress::Off => "`grpc_port` is `off`".to_owned(),
        GrpcIngress::PortTaken(address) => format!("another process listens on {address}"),
    };
    Some(format!(
        "gRPC clients cannot reach the `grpc` source on this node because {cause}; restart the node with `grpc_port` set to a free port"
    ))
}

fn position_in(bundle: &Value) -> Option<usize> {
    let mut sources = bundle["sources"].as_array()?.iter();
    sources.position(|source| source["type"] == "grpc")
}

/// Warns the author of a bundle whose source this node cannot offer.
pub(super) fn warning(server: &ServerView, bundle: &Value) -> Option<ProblemAt> {
    Some(ProblemAt {
        pointer: format!("/sources/{}/type", position_in(bundle)?),
        message: obstacle(server.grpc_ingress())?,
        warning: true,
    })
}

/// Checks a workflow before it starts on this node.
///
/// # Errors
/// The only node was meant to listen and does not. With other nodes, which forward gRPC calls, or with gRPC turned off on
/// purpose, where messages come over the REST API, it is a warning.
pub(super) async fn check(
    core: &Core,
    server: &ServerView,
    id: &str,
    workflow: &Map<String, Value>,
) -> Result<(), String> {
    let ingress = server.grpc_ingress();
    let Some(obstacle) = obstacle(ingress) else {
        return Ok(());
    };
    // The start reports a bundle that cannot be read.
    let bundle = core.registry().bundle_of(workflow).await;
    if !bundle.is_ok_and(|bundle| position_in(&bundle).is_some()) {
        return Ok(());
    }
    if ingress != GrpcIngress::Off && server.is_alone().await {
        return Err(obstacle);
    }
    tracing::warn!(workflow = id, "{obstacle}");
    Ok(())
}
