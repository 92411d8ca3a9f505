//! Checks for workflows with a `grpc` source on a node that has no gRPC listener.

use hermod_api::platform::DocumentDiagnostic;
use hermod_host::node::{GrpcIngress, ServerBackend};
use hermod_model::document::BundleRef;
use serde_json::{Map, Value};

use crate::context::PlatformContext;

/// Returns why gRPC clients cannot reach this node, if they cannot.
fn unreachable_reason(ingress: GrpcIngress) -> Option<String> {
    let cause = match ingress {
        GrpcIngress::Listening(_) => return None,
        GrpcIngress::Off => "`grpc_port` is `off`".to_owned(),
        GrpcIngress::PortTaken(address) => format!("another process is listening on {address}"),
    };
    Some(format!(
        "gRPC clients cannot reach the `grpc` source on this node because {cause}. Restart the node with `grpc_port` set to a free port"
    ))
}

fn grpc_source_index(bundle: &Value) -> Option<usize> {
    BundleRef::from(bundle)
        .sources()
        .position(|source| source.kind() == "grpc")
}

/// Returns a warning if the bundle has a source that this node cannot serve.
pub(crate) fn warning(server: &ServerBackend, bundle: &Value) -> Option<DocumentDiagnostic> {
    Some(DocumentDiagnostic {
        pointer: format!("/sources/{}/type", grpc_source_index(bundle)?),
        message: unreachable_reason(server.grpc_ingress())?,
        warning: true,
    })
}

/// Checks a workflow before it starts on this node.
///
/// # Errors
/// Fails if this is the only node and it could not bind its gRPC port. Only logs a warning if other
/// nodes can forward gRPC calls, or if gRPC is deliberately off and messages arrive over the REST
/// API.
pub(crate) async fn check(
    context: &PlatformContext,
    server: &ServerBackend,
    id: &str,
    workflow: &Map<String, Value>,
) -> Result<(), String> {
    let ingress = server.grpc_ingress();
    let Some(reason) = unreachable_reason(ingress) else {
        return Ok(());
    };
    // An unreadable bundle is reported when the workflow starts.
    let bundle = context.registry().bundle_of(workflow).await;
    if !bundle.is_ok_and(|bundle| grpc_source_index(&bundle).is_some()) {
        return Ok(());
    }
    if ingress != GrpcIngress::Off && server.is_alone().await {
        return Err(reason);
    }
    tracing::warn!(workflow = id, "{reason}");
    Ok(())
}
