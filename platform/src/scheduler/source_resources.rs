//! Tracks resources that sources create on their server, such as a replication slot that retains
//! WAL. Each is recorded in the store before the source runs, and removed once no workflow needs
//! it, however long the server is down.

use std::{collections::HashMap, time::Duration};

use hermod_engine::{SourcePlan, WorkflowPlan};
use hermod_host::node::pull_sources::pull_sources;
use hermod_model::document::{BundleRef, ConnectorRef, WorkflowRef};
use hermod_sdk::{SourceContext, SourceFactory, SourceOpener, Text};
use hermod_storage::{ObjectKey, ObjectKind, ObjectPrecondition, StoreObject, StoreTransaction};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::{
    context::PlatformContext,
    documents::catalog::{self, ProbeTarget},
};

/// Key prefix of the records. The workflow ID, the source ID and a hash of the resource follow.
const PREFIX: &str = ".traces/";

/// Interval between checks for unused resources.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(5);

/// Timeout of one removal.
const REMOVE_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum backoff after failed removals.
const BACKOFF_MAX: Duration = Duration::from_mins(10);

/// A resource that a source has created on its server.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct SourceResourceRecord {
    workflow: String,
    source: String,
    /// The source's description of the resource.
    #[serde(rename = "what")]
    description: String,
    generation: u64,
    /// The source's document, with secrets encrypted.
    document: Value,
}

impl SourceResourceRecord {
    fn context(&self) -> SourceContext {
        SourceContext {
            workflow: self.workflow.as_str().into(),
            source: self.source.as_str().into(),
            generation: self.generation,
        }
    }

    fn key(&self) -> ObjectKey {
        // The hash only disambiguates names that are too long or contain a `/`. The name itself is
        // read from the record.
        let digest = Sha256::digest(self.description.as_bytes());
        let hash = digest
            .first_chunk::<8>()
            .copied()
            .map_or(0, u64::from_be_bytes);
        let (workflow, source) = (&self.workflow, &self.source);
        ObjectKey::new(
            ObjectKind::Setting,
            format!("{PREFIX}{workflow}/{source}/{hash:016x}"),
        )
    }
}

/// Records the resources that a workflow's sources are about to create. Secrets in `bundle` are
/// encrypted.
///
/// # Errors
/// Fails if the store does not accept the record. The resources must not be created in that case.
pub(crate) async fn record(
    context: &PlatformContext,
    plan: &WorkflowPlan,
    bundle: &Value,
    generation: u64,
) -> Result<(), String> {
    let sources = BundleRef::from(bundle).sources().values();
    for (source, description) in resources_of(&plan.source, &plan.id, generation) {
        let document = ConnectorRef::find(sources, &source);
        let resource = SourceResourceRecord {
            workflow: plan.id.to_string(),
            source: source.to_string(),
            description: description.to_string(),
            generation,
            document: context
                .self_contained_source(bundle, document.cloned().unwrap_or_default())?,
        };
        record_one(context, &resource).await?;
    }
    Ok(())
}

async fn record_one(
    context: &PlatformContext,
    resource: &SourceResourceRecord,
) -> Result<(), String> {
    let existing = context.local_object(&resource.key()).await;
    let is_recorded = |object: StoreObject| {
        serde_json::from_slice(&object.document).ok() == Some(resource.clone())
    };
    if existing.ok().flatten().is_some_and(is_recorded) {
        return Ok(());
    }
    let transaction = StoreTransaction::new().put(
        resource.key(),
        ObjectPrecondition::Any,
        json!(resource).to_string(),
    );
    let committed = context.registry().commit(transaction).await;
    committed.map(drop).map_err(|error| error.to_string())
}

/// Returns the resources that a workflow's sources create, each with the ID of its source.
fn resources_of(source: &SourcePlan, workflow: &str, generation: u64) -> Vec<(Text, Text)> {
    pull_sources(source, workflow, generation)
        .into_iter()
        .filter_map(|source| {
            let resource = source.factory.traces(&source.context)?;
            Some((source.context.source, resource))
        })
        .collect()
}

/// Removes resources that no workflow needs, until the node stops.
pub(crate) async fn run_cleanup(context: &PlatformContext, stop: CancellationToken) {
    let mut backoffs: HashMap<ObjectKey, (Instant, Duration)> = HashMap::new();
    loop {
        tokio::select! {
            () = sleep(CLEANUP_INTERVAL) => {}
            () = stop.cancelled() => return,
        }
        let records = context.local_settings(PREFIX).await;
        let records = records.unwrap_or_default();
        for object in &records {
            let is_backing_off = |(until, _): &(Instant, Duration)| *until > Instant::now();
            if backoffs.get(&object.key).is_some_and(is_backing_off) {
                continue;
            }
            let Ok(resource) = serde_json::from_slice::<SourceResourceRecord>(&object.document)
            else {
                tracing::error!(key = %object.key, "cannot parse source resource record");
                continue;
            };
            if is_needed(context, &resource).await {
                continue;
            }
            if is_used_by_another_workflow(&records, &resource) {
                tracing::warn!(
                    workflow = resource.workflow,
                    resource = resource.description,
                    "keeping source resource because another workflow uses the same name"
                );
                delete_record(context, object, &resource).await;
                continue;
            }
            match remove(context, &resource).await {
                Ok(()) => {
                    backoffs.remove(&object.key);
                    delete_record(context, object, &resource).await;
                }
                Err(error) => {
                    let previous = backoffs
                        .get(&object.key)
                        .map_or(CLEANUP_INTERVAL, |(_, delay)| *delay);
                    let delay = (previous * 2).min(BACKOFF_MAX);
                    backoffs.insert(object.key.clone(), (Instant::now() + delay, delay));
                    tracing::warn!(
                        workflow = resource.workflow,
                        resource = resource.description,
                        error,
                        "cannot remove source resource; retrying"
                    );
                }
            }
        }
    }
}

/// Returns whether the workflow still has a source that uses the resource. Assumes so if that
/// cannot be determined.
async fn is_needed(context: &PlatformContext, resource: &SourceResourceRecord) -> bool {
    let registry = context.registry();
    let workflow = match registry
        .find(ObjectKind::Workflow, &resource.workflow)
        .await
    {
        Ok(Some(workflow)) => workflow,
        Ok(None) => return false,
        Err(_) => return true,
    };
    // An earlier version runs for as long as the latest cannot start.
    let status = registry.find(ObjectKind::Status, &resource.workflow).await;
    let running = status
        .ok()
        .flatten()
        .and_then(|status| status.document.get("version")?.as_u64());
    if workflow.is("active")
        && running.is_some()
        && running < WorkflowRef::from(&workflow.document).version()
    {
        return true;
    }

    let Ok(bundle) = registry.bundle_of(&workflow.document).await else {
        return true;
    };
    let Ok(bundle) = context.decrypt_bundle(bundle) else {
        return true;
    };
    let Ok(validated) = catalog::check(&bundle) else {
        return true;
    };
    let created = resources_of(
        &validated.plan.source,
        &resource.workflow,
        resource.generation,
    );
    created
        .iter()
        .any(|(_, description)| **description == *resource.description)
}

/// Returns whether another workflow uses a resource of the same name. A slot that was handed over
/// must be kept.
fn is_used_by_another_workflow(records: &[StoreObject], resource: &SourceResourceRecord) -> bool {
    let mut resources = records
        .iter()
        .filter_map(|object| serde_json::from_slice::<SourceResourceRecord>(&object.document).ok());
    resources.any(|other| {
        other.description == resource.description && other.workflow != resource.workflow
    })
}

async fn remove(context: &PlatformContext, resource: &SourceResourceRecord) -> Result<(), String> {
    let owner = ObjectKey::new(ObjectKind::Source, resource.source.as_str());
    let document = context.decrypt_document(&owner, resource.document.clone())?;
    let configured = catalog::configure(
        hermod_api::platform::ConnectorDirection::Source,
        &document,
        &[],
    )?;
    let ProbeTarget::Source(SourceOpener::Pull(source)) = configured else {
        return Ok(());
    };
    let source: &dyn SourceFactory = &*source;
    let cx = resource.context();
    let removed = tokio::time::timeout(REMOVE_TIMEOUT, source.remove(&cx)).await;
    let removed = removed.map_err(|_| format!("timed out after {} s", REMOVE_TIMEOUT.as_secs()))?;
    removed.map_err(|error| error.report())
}

async fn delete_record(
    context: &PlatformContext,
    object: &StoreObject,
    resource: &SourceResourceRecord,
) {
    let transaction = StoreTransaction::new().delete(
        object.key.clone(),
        ObjectPrecondition::Version(object.version),
    );
    match context.registry().commit(transaction).await {
        Ok(_) => tracing::info!(
            workflow = resource.workflow,
            resource = resource.description,
            "stopped tracking source resource"
        ),
        // Either the resource was re-created meanwhile, or the next pass deletes the record.
        Err(error) => tracing::debug!(%error, "cannot delete source resource record"),
    }
}
