//! Warns about workflows in which a failover could leave a sink with an older value for a key (I4).

use hermod_api::platform::DocumentDiagnostic;
use hermod_engine::{AcknowledgmentLevel, SinkPlan};
use hermod_model::document::{BundleRef, ConnectorRef, WorkflowRef};
use hermod_sdk::{DeliveryGuarantee, SinkOrdering};
use hermod_storage::{ObjectKind, registry::RegistryError};
use serde_json::{Map, Value};

use super::{
    buffer_choice::{self, BufferCandidate, BufferChooser},
    handover,
};
use crate::{
    base::assignment::{self, ShardingStrategy},
    cluster_buffer::placement::RequestedBuffer,
    context::PlatformContext,
    documents::catalog,
};

/// Returns a warning for each sink of a valid bundle that a failover could overwrite with older
/// values. Blocks on reads of the metadata store.
pub(crate) fn warnings(context: &PlatformContext, bundle: &Value) -> Vec<DocumentDiagnostic> {
    let can_fail_over = context.metadata.has_peers()
        && context.sharding == ShardingStrategy::Live
        && assignment::bundle_pin(bundle) == Ok(None);
    let Some(workflow) = BundleRef::from(bundle)
        .workflow()
        .members()
        .filter(|_| can_fail_over)
    else {
        return Vec::new();
    };
    let mut without_secrets = bundle.clone();
    catalog::replace_secrets(&mut without_secrets);
    let Ok(validated) = catalog::check(&without_secrets) else {
        return Vec::new();
    };
    let plan = &validated.plan;
    // The dead-letter sink and the server of a remote buffer are not in the graph.
    let is_in_graph =
        |sink: &&SinkPlan| plan.graph.nodes.iter().any(|step| step.ref_id == *sink.id);
    let keyed = plan.written().filter(is_in_graph);
    let keyed: Vec<_> = keyed.filter(|sink| is_keyed(sink)).collect();
    if keyed.is_empty() {
        return Vec::new();
    }
    let sources: Vec<_> = BundleRef::from(bundle).sources().collect();
    let prefers_cluster = buffer_choice::prefers_cluster(workflow, &sources);
    let is_shared = has_shared_buffer(context, workflow, &plan.id, prefers_cluster);
    let runtime = tokio::runtime::Handle::current();
    let is_shared = tokio::task::block_in_place(|| runtime.block_on(is_shared)).unwrap_or(false);
    let can_be_orphaned =
        plan.acknowledge == AcknowledgmentLevel::Durable && !handover::waits_after_crash(workflow);

    let warnings = keyed.into_iter().filter_map(|sink| {
        let id = &*sink.id;
        let (index, document) = BundleRef::from(bundle)
            .sinks()
            .enumerate()
            .find(|(_, document)| document.id() == Some(id))?;
        if is_shared {
            (!rejects_stale_writes(sink, document)).then(|| late_write_warning(id, index))
        } else {
            can_be_orphaned.then(|| orphaned_backlog_warning(id))
        }
    });
    warnings.collect()
}

/// Returns whether a sink replaces the value that it has for a key.
fn is_keyed(sink: &SinkPlan) -> bool {
    let capabilities = sink.factory.terms();
    !capabilities.appends
        && capabilities.order == SinkOrdering::Key
        && sink.factory.repeats() >= DeliveryGuarantee::Idempotent
}

/// Returns whether a sink fences former owners or versions its writes.
fn rejects_stale_writes(sink: &SinkPlan, document: ConnectorRef<'_>) -> bool {
    let versions = &document.config()["versions"];
    sink.factory.repeats() == DeliveryGuarantee::Transactional
        || (sink.kind == "elasticsearch" && *versions != false && *versions != "false")
}

/// Returns whether a workflow's next owner would continue with the same buffer.
async fn has_shared_buffer(
    context: &PlatformContext,
    workflow: &Map<String, Value>,
    id: &str,
    prefers_cluster: bool,
) -> Result<bool, RegistryError> {
    if WorkflowRef::from(workflow).buffer().sink_id().is_some() {
        return Ok(true);
    }
    let has_run = context
        .registry()
        .find(ObjectKind::Status, id)
        .await?
        .is_some();
    let candidate = BufferCandidate {
        id,
        requested: RequestedBuffer::of(workflow),
        is_pinned: false,
        wants_default: prefers_cluster && !has_run,
    };
    let chooser = BufferChooser::read(context).await?;
    // No warning is better than one about a buffer that the workflow may not get.
    Ok(chooser.chooses_cluster(&candidate).unwrap_or(true))
}

fn orphaned_backlog_warning(sink: &str) -> DocumentDiagnostic {
    DocumentDiagnostic {
        pointer: "/workflow/buffer".to_owned(),
        message: format!(
            "sink `{sink}` can end up with older values: if a node crashes, the backlog in its \
             file buffer is delivered out of order, after newer messages with the same keys. Use \
             `buffer: {{type: cluster}}`, or `buffer: {{type: file, failover: wait}}`"
        ),
        warning: true,
    }
}

fn late_write_warning(sink: &str, index: usize) -> DocumentDiagnostic {
    DocumentDiagnostic {
        pointer: format!("/sinks/{index}"),
        message: format!(
            "sink `{sink}` can end up with older values: it neither fences former owners nor \
             versions its writes, so a write that is in flight during a failover can arrive out \
             of order. Use a transactional sink, or Elasticsearch with `versions: true`"
        ),
        warning: true,
    }
}
