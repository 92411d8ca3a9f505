//! Clears what the store says about a backlog that was migrated to the cluster buffer.
//!
//! The node that had the backlog does this itself, unless it fails first. Its messages would then
//! be shown as stranded, and a later file buffer would wait for them.

use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, StoreTransaction, registry::RegistryError,
};
use serde_json::json;

use crate::cluster::disk_reports::ReportedDisk;
use crate::{context::PlatformContext, scheduler::handover};

/// Removes other nodes' claims to `stream`, which is now in use on this node.
pub(super) async fn forget(
    context: &PlatformContext,
    workflow: &str,
    stream: &str,
) -> Result<(), RegistryError> {
    for (object, record) in handover::read(context, Some(workflow)).await? {
        if record.stream != stream || record.node == context.node_hex() {
            continue;
        }
        let unchanged = ObjectPrecondition::Version(object.version);
        let mut transaction = StoreTransaction::new().delete(object.key, unchanged);
        let report_key = ObjectKey::new(ObjectKind::Backlog, record.node);
        let report = context.local_object(&report_key);
        if let Some(report) = report.await?
            && let Ok(mut disk) = serde_json::from_slice::<ReportedDisk>(&report.document)
        {
            disk.streams.retain(|backlog| backlog.stream != stream);
            let unchanged = ObjectPrecondition::Version(report.version);
            transaction = transaction.put(report_key, unchanged, json!(disk).to_string());
        }
        context.registry().commit(transaction).await?;
    }
    Ok(())
}
