//! Serves and changes the status of a workflow's tables, on the node that runs the workflow.

use hermod_api::platform::{PlatformError, PlatformErrorKind, TablePage, TableQuery};
use hermod_engine::{TableStatus, TableVerification, decode_table_statuses, internal::EndedTables};
use hermod_host::admin::dead_letters::to_json;
use hermod_storage::{ObjectPrecondition, ReadConsistency, StoreTransaction};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::{
    base::error::{from_registry_error, not_running},
    cluster::rpc::{self, NodeRuntimeRequest, NodeTableRequest},
    context::PlatformContext,
    scheduler::{
        cluster_status::{self, WorkflowOwner},
        plans::stored_plan,
        stored_tables,
    },
};

/// The outcome of a request to change the status of tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StatusChange {
    Applied,
    /// The workflow is neither running nor a completed copy.
    NotRunning,
}

/// Handles a request about a workflow that runs on this node.
pub(crate) fn handle(
    context: &PlatformContext,
    workflow: &str,
    request: NodeTableRequest,
) -> Result<Value, PlatformError> {
    let running = context.engine.workflow(workflow).filter(|running| {
        use hermod_engine::WorkflowRunState::{Draining, Probing, Running};
        matches!(running.state(), Probing | Running | Draining)
    });
    let running = running.ok_or_else(not_running)?;
    match request {
        NodeTableRequest::List(query) => {
            return to_json(&TablePage::select(running.tables(), &query, true));
        }
        NodeTableRequest::RecordVerifications(results) => {
            for (table, verification) in results {
                running.record_verification(&table, verification);
            }
        }
        NodeTableRequest::MarkRepaired(tables) => {
            ensure_known(&running.tables(), &tables)?;
            for table in &tables {
                running.mark_table_repaired(table);
            }
        }
    }
    Ok(Value::Null)
}

async fn call_owner<T: DeserializeOwned>(
    context: &PlatformContext,
    workflow: &str,
    request: NodeTableRequest,
) -> Result<T, PlatformError> {
    if let WorkflowOwner::Peer(peer) = cluster_status::owner(context, workflow).await {
        let workflow = workflow.to_owned();
        let request = NodeRuntimeRequest::Tables { workflow, request };
        return rpc::call_peer(context, &peer, request).await;
    }
    serde_json::from_value(handle(context, workflow, request)?).map_err(|error| unavailable(&error))
}

/// Returns a page of the tables from the workflow's owner, or else from what it last stored.
pub(crate) async fn list(
    context: &PlatformContext,
    workflow: &str,
    query: &TableQuery,
) -> Result<TablePage, PlatformError> {
    let request = NodeTableRequest::List(query.clone());
    if let Ok(page) = call_owner(context, workflow, request).await {
        return Ok(page);
    }
    let stored = stored_tables::load(context, workflow).await;
    let tables = match stored.map_err(|reason| unavailable(&reason))? {
        Some(stored) => decode_table_statuses(&stored).map_err(|error| unavailable(&error))?,
        None => Vec::new(),
    };
    Ok(TablePage::select(tables, query, false))
}

/// Clears the divergence of tables that a user has repaired by other means.
pub(crate) async fn mark_repaired(
    context: &PlatformContext,
    workflow: &str,
    tables: Vec<String>,
) -> Result<(), PlatformError> {
    match change(context, workflow, NodeTableRequest::MarkRepaired(tables)).await? {
        StatusChange::Applied => Ok(()),
        StatusChange::NotRunning => Err(not_running()),
    }
}

/// Records the results of verifying tables, each named as at the source.
pub(crate) async fn record_verifications(
    context: &PlatformContext,
    workflow: &str,
    results: Vec<(String, TableVerification)>,
) -> Result<StatusChange, PlatformError> {
    let request = NodeTableRequest::RecordVerifications(results);
    change(context, workflow, request).await
}

async fn change(
    context: &PlatformContext,
    workflow: &str,
    request: NodeTableRequest,
) -> Result<StatusChange, PlatformError> {
    match call_owner(context, workflow, request.clone()).await {
        Err(error) if error.kind == PlatformErrorKind::Conflict => {
            change_completed(context, workflow, request).await
        }
        result => result.map(|()| StatusChange::Applied),
    }
}

/// Changes the stored status of a one-off copy that has completed. Any other workflow may have
/// changes on their way, so only its run can judge its tables.
async fn change_completed(
    context: &PlatformContext,
    workflow: &str,
    request: NodeTableRequest,
) -> Result<StatusChange, PlatformError> {
    let Some(object) = context
        .store()
        .get(&stored_tables::key(workflow), ReadConsistency::Latest)
        .await
        .map_err(|error| unavailable(&error))?
    else {
        return Ok(StatusChange::NotRunning);
    };
    let plan = stored_plan(context, workflow).await?;
    let mut tables = stored_tables::decode(&object.document)
        .and_then(|status| EndedTables::decode(&plan, &status))
        .map_err(|error| unavailable(&error))?;
    if !tables.is_final() {
        return Ok(StatusChange::NotRunning);
    }

    match request {
        NodeTableRequest::List(_) => return Ok(StatusChange::Applied),
        NodeTableRequest::RecordVerifications(results) => {
            for (table, verification) in results {
                tables.record_verification(&table, verification);
            }
        }
        NodeTableRequest::MarkRepaired(names) => {
            ensure_known(&tables.statuses(), &names)?;
            for name in &names {
                tables.mark_repaired(name);
            }
        }
    }

    let status = tables.encode().map_err(|error| unavailable(&error))?;
    let unchanged = ObjectPrecondition::Version(object.version);
    let transaction = StoreTransaction::new().put(
        object.key.clone(),
        unchanged,
        stored_tables::encode(&status),
    );
    context
        .registry()
        .commit(transaction)
        .await
        .map_err(|error| from_registry_error(&error))?;
    Ok(StatusChange::Applied)
}

fn ensure_known(tables: &[TableStatus], names: &[String]) -> Result<(), PlatformError> {
    for name in names {
        if !tables.iter().any(|table| table.name == *name) {
            let message = format!("the workflow has no table `{name}`");
            return Err(PlatformError::new(PlatformErrorKind::Invalid, message));
        }
    }
    Ok(())
}

pub(super) fn unavailable(error: &dyn std::fmt::Display) -> PlatformError {
    let message = format!("cannot read the status of the tables: {error}");
    PlatformError::new(PlatformErrorKind::Unavailable, message)
}
