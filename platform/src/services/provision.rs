//! Provisions the workflow documents of a directory into the store, at startup and on every SIGHUP.
//!
//! File-based provisioning and manual edits coexist. A file takes effect only when it changes: it
//! becomes the next version of its workflow, which is then started or stopped as the file
//! specifies. Edits that it overwrites are logged and remain in the version history. While a
//! file is unchanged, its workflow stays as users left it: edited, stopped or deleted.
//! Removing a file does not affect its workflow.

mod connection;
pub(crate) mod directory;
mod history;
mod record;
pub(crate) mod reload;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use hermod_api::{ErrorCode, SchemaError, import_schemas, platform::EndpointClaim};
use hermod_engine::internal::Edition;
use hermod_host::error::CommandError;
use hermod_model::document::{BundleRef, WorkflowRef};
use hermod_storage::internal::AuditKind;
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, StoreErrorKind, StoreKey,
    internal::object_name,
    registry::{
        self, ConnectorReferences, ConnectorWrite, MANAGED_FIELDS, WorkflowWrite, members_of,
    },
};
use serde_json::{Map, Value, json};

use crate::{base::error::store_failure, context::PlatformContext, documents::catalog};
use connection::ProvisionedConnection;
use directory::WorkflowDirectory;
use history::InferredProvisionState;
use record::{FileChange, PartFingerprints, ProvisionRecord, fingerprint_document};

/// Maximum attempts for a write that conflicts with concurrent ones.
const ATTEMPTS_MAX: usize = 8;

/// Delay before retrying an unreachable store.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Name of the workflow part of a document, as opposed to its sources and sinks.
const WORKFLOW: &str = "workflow";

/// An error provisioning a document.
#[derive(Debug, thiserror::Error)]
enum ProvisionError {
    #[error(transparent)]
    Registry(#[from] registry::RegistryError),
    #[error("a schema {0}")]
    Schema(String),
    #[error("{0}")]
    Secret(String),
    #[error("this node does not have the store encryption key yet")]
    NoKey,
    #[error("{0}")]
    UnsupportedByMember(String),
    #[error("{0}")]
    EndpointTaken(String),
    #[error(
        "connection `{0}` already exists with other settings. Use the same ones, or another ID"
    )]
    ConnectionTaken(String),
}

impl From<SchemaError> for ProvisionError {
    fn from(error: SchemaError) -> Self {
        match error {
            SchemaError::Registry(error) => Self::Registry(error),
            error => Self::Schema(error.to_string()),
        }
    }
}

impl ProvisionError {
    /// Returns whether the store is unreachable, so that a retry may succeed.
    fn is_store_unavailable(&self) -> bool {
        let Self::Registry(registry::RegistryError::Store(error)) = self else {
            return false;
        };
        matches!(
            error.kind(),
            StoreErrorKind::Unavailable | StoreErrorKind::Unknown
        )
    }
}

/// Provisions a directory's documents, and returns their workflow IDs. Retries while the store is
/// unreachable, without repeating completed work.
pub(crate) async fn provision(
    context: &PlatformContext,
    directory: &WorkflowDirectory,
) -> Result<Vec<String>, CommandError> {
    if directory.documents.is_empty() && !directory.is_complete {
        return Ok(Vec::new());
    }
    loop {
        match provision_once(context, directory).await {
            Ok(ids) => return Ok(ids),
            Err(error) if error.is_store_unavailable() => {
                tracing::warn!(%error, "waiting for the metadata store to provision the workflows directory");
                tokio::time::sleep(RETRY_DELAY).await;
            }
            Err(error) => return Err(store_failure(error)),
        }
    }
}

async fn provision_once(
    context: &PlatformContext,
    directory: &WorkflowDirectory,
) -> Result<Vec<String>, ProvisionError> {
    let legacy_ids = history::legacy_workflow_ids(context.registry()).await?;
    let mut ids = Vec::new();
    // A document may claim a path that a later one releases, so retry a rejected document once at
    // the end.
    let mut queue: VecDeque<_> = directory
        .documents
        .iter()
        .map(|entry| (entry, true))
        .collect();
    while let Some((document, may_retry)) = queue.pop_front() {
        let (file, valid) = document;
        let id = valid.checked.plan.id.to_string();
        let provisioner = DocumentProvisioner {
            context,
            key: context.key.get().ok_or(ProvisionError::NoKey)?,
            id: &id,
            file: file.display().to_string(),
            bundle: &valid.bundle,
            legacy_ids: &legacy_ids,
        };
        match provisioner.apply().await {
            Ok(()) => {}
            Err(ProvisionError::EndpointTaken(_) | ProvisionError::ConnectionTaken(_))
                if may_retry =>
            {
                queue.push_back((document, false));
                continue;
            }
            Err(ProvisionError::UnsupportedByMember(problems)) => {
                tracing::error!(
                    code = ErrorCode::Document.text(),
                    workflow = id,
                    file = provisioner.file,
                    problems,
                    "skipping a document that not all members support; after upgrading them, \
                     send this node SIGHUP"
                );
            }
            // Nothing can proceed without the store.
            Err(error @ ProvisionError::Registry(registry::RegistryError::Store(_))) => {
                return Err(error);
            }
            Err(error) => {
                tracing::error!(code = ErrorCode::Document.text(), workflow = id, file = provisioner.file, %error, "cannot provision document; continuing with the others");
            }
        }
        ids.push(id);
    }
    if directory.is_complete {
        report_removed_files(context, &ids, legacy_ids).await?;
    }
    Ok(ids)
}

/// Logs, once each, the workflows whose file has been removed.
async fn report_removed_files(
    context: &PlatformContext,
    ids: &[String],
    legacy_ids: BTreeSet<String>,
) -> Result<(), registry::RegistryError> {
    let registry = context.registry();
    let records = ProvisionRecord::all(registry).await?;
    let is_removed = |id: &String| !ids.contains(id);
    // Workflows provisioned before provisioning records existed.
    let legacy_ids = legacy_ids.into_iter().filter(is_removed);
    let legacy_ids = legacy_ids.filter(|id| !records.contains_key(id));
    let legacy_ids =
        legacy_ids.map(|id| (id, ProvisionRecord::default(), ObjectPrecondition::Absent));
    let mut removed: Vec<_> = legacy_ids.collect();
    for (id, (mut record, version)) in records {
        if is_removed(&id) && record.forget_worker(&context.guid) {
            removed.push((id, record, ObjectPrecondition::Version(version)));
        }
    }
    for (id, record, precondition) in removed {
        match registry
            .commit(record.save_transaction(&id, precondition))
            .await
        {
            // On a conflict, the node that won logs it.
            Ok(_) | Err(registry::RegistryError::Conflict { .. }) => {}
            Err(error) => return Err(error),
        }
        if let Some(entity) = registry.latest(ObjectKind::Workflow, &id).await? {
            let (active, file) = (entity.is("active"), record.file);
            tracing::warn!(
                workflow = id,
                file,
                active,
                "the workflow's file was removed from the directory, but the workflow is \
                 unchanged; use `hermod workflow stop` and `hermod workflow delete` to remove it"
            );
        }
    }
    Ok(())
}

/// Provisions one document.
struct DocumentProvisioner<'a> {
    context: &'a PlatformContext,
    key: &'a StoreKey,
    id: &'a str,
    file: String,
    bundle: &'a Value,
    /// Workflows provisioned before provisioning records existed.
    legacy_ids: &'a BTreeSet<String>,
}

/// The baseline for deciding whether a part of a document has changed.
enum ProvisionBaseline {
    Record,
    History(InferredProvisionState),
}

/// The changes to write.
#[derive(Default)]
struct ProvisionChanges {
    workflow: Map<String, Value>,
    parts: Vec<ConnectorWrite>,
    fingerprints: BTreeMap<String, PartFingerprints>,
    /// Number of parts that changed in the file.
    changed_parts: usize,
    /// Manually edited parts that the file overwrites.
    replaced: Vec<String>,
}

impl DocumentProvisioner<'_> {
    async fn apply(&self) -> Result<(), ProvisionError> {
        for _ in 0..ATTEMPTS_MAX {
            match self.attempt().await {
                // Another node is provisioning concurrently, or a user has just saved.
                Err(ProvisionError::Registry(registry::RegistryError::Conflict { .. })) => {}
                result => return result,
            }
        }
        let key = ObjectKey::new(ObjectKind::Workflow, self.id);
        Err(registry::RegistryError::Contended(key).into())
    }

    /// Rejects a document that uses features unknown to a member that is not yet upgraded.
    fn ensure_compatible(&self) -> Result<(), ProvisionError> {
        let problems = self.context.check_cluster_support(self.bundle);
        if problems.is_empty() {
            return Ok(());
        }
        Err(ProvisionError::UnsupportedByMember(
            catalog::describe_errors(&problems),
        ))
    }

    async fn claim_endpoints(
        &self,
        changes: &ProvisionChanges,
    ) -> Result<EndpointClaim, ProvisionError> {
        let parts = |kind: ObjectKind| -> Vec<Value> {
            let parts = changes.parts.iter().filter(|part| part.key.kind == kind);
            let with_id = |part: &ConnectorWrite| {
                let mut document = Value::Object(part.document.clone());
                document["id"] = (*part.key.id).into();
                document
            };
            parts.map(with_id).collect()
        };
        let mut bundle = json!({"workflow": changes.workflow, "sources": parts(ObjectKind::Source), "sinks": parts(ObjectKind::Sink)});
        bundle["workflow"]["id"] = self.id.into();
        let claim = self
            .context
            .paths
            .claim(self.context.registry(), &bundle)
            .await;
        claim.map_err(|conflicts| {
            let messages: Vec<_> = conflicts
                .into_iter()
                .map(|conflict| conflict.message)
                .collect();
            ProvisionError::EndpointTaken(messages.join("; "))
        })
    }

    async fn attempt(&self) -> Result<(), ProvisionError> {
        let registry = self.context.registry();
        let (mut record, precondition) = ProvisionRecord::read(registry, self.id).await?;
        let fingerprint = fingerprint_document(self.key, self.bundle);
        let baseline = match record.classify(&self.context.guid, &fingerprint) {
            FileChange::Unchanged => return self.log_drift(&record).await,
            FileChange::SeenElsewhere { outdated } => {
                if outdated {
                    tracing::warn!(
                        workflow = self.id,
                        file = self.file,
                        newer = record.file,
                        "this file matches an older version already provisioned from another \
                         node; keeping the newer version"
                    );
                }
                record.record_seen(&self.context.guid, &fingerprint);
                registry
                    .commit(record.save_transaction(self.id, precondition))
                    .await?;
                return Ok(());
            }
            FileChange::Changed => ProvisionBaseline::Record,
            FileChange::Unknown => ProvisionBaseline::History(
                InferredProvisionState::read(registry, self.id, self.legacy_ids).await?,
            ),
        };
        self.context.compatibility.wait_for_reports().await;
        self.ensure_compatible()?;
        let current = registry.latest(ObjectKind::Workflow, self.id).await?;
        let deleted = current.is_none()
            && matches!(&baseline, ProvisionBaseline::History(history) if history.was_declared);
        let current = current.map(|current| (current.version, current.document));
        let document = current.as_ref().map(|(_, document)| document);
        let changes = self.changes(&record, &baseline, document).await?;
        record.record_provisioned(&self.file, &fingerprint, changes.fingerprints.clone());
        record.record_seen(&self.context.guid, &fingerprint);
        let record_update = record.save_transaction(self.id, precondition);
        if deleted || is_up_to_date(&changes, document) {
            registry.commit(record_update).await?;
            return self.log_drift(&record).await;
        }
        let mut changes = changes;
        let _claim = self.claim_endpoints(&changes).await?;
        if let Some(Value::Array(schemas)) = BundleRef::from(self.bundle).schemas_section() {
            let audit = self.audit(AuditKind::SchemaProvision);
            import_schemas(registry, &mut changes.workflow, schemas, &audit).await?;
        }
        let message = self.version_message(&changes).await?;
        let draft = WorkflowWrite {
            expect: current.map_or(ObjectPrecondition::Absent, |(version, _)| {
                ObjectPrecondition::Version(version)
            }),
            document: changes.workflow,
            message,
            ends_draft: false,
            audit: self.audit(AuditKind::WorkflowProvision),
        };
        let saved = registry.declare_bundle(self.id, draft, changes.parts, record_update);
        let version = saved.await?.version;
        tracing::info!(
            name: "workflow provisioned",
            workflow = self.id,
            file = self.file,
            version,
            "workflow provisioned"
        );
        Ok(())
    }

    fn audit(&self, kind: AuditKind) -> registry::AuditAction {
        kind.of_node().with("file", self.file.as_str())
    }

    /// Determines which parts of the document changed, and keeps the stored version of the rest.
    async fn changes(
        &self,
        record: &ProvisionRecord,
        baseline: &ProvisionBaseline,
        current: Option<&Map<String, Value>>,
    ) -> Result<ProvisionChanges, ProvisionError> {
        let declared = object(self.bundle.get(WORKFLOW));
        let mut workflow = declared.clone();
        if let Some(current) = current {
            Edition::inherit(&mut workflow, current);
        }
        let connections =
            connection::read(self.context, self.bundle, &mut workflow, current).await?;
        let fingerprints = PartFingerprints {
            declared: fingerprint_document(self.key, &normalized(&declared).into()),
            stored: fingerprint_document(self.key, &normalized(&workflow).into()),
        };
        let recorded = record.part(WORKFLOW);
        let current_fingerprint =
            current.map(|current| fingerprint_document(self.key, &normalized(current).into()));
        let (is_changed, is_edited) = match baseline {
            ProvisionBaseline::Record => (
                fingerprints.is_changed(recorded),
                fingerprints.is_edited(recorded, current_fingerprint.as_ref()),
            ),
            ProvisionBaseline::History(history) => {
                (history.is_changed(&workflow), history.is_edited)
            }
        };
        let mut changes = ProvisionChanges {
            changed_parts: usize::from(is_changed),
            ..ProvisionChanges::default()
        };
        if is_changed && is_edited {
            changes.replaced.push(WORKFLOW.to_owned());
        }
        let fingerprints = fingerprints.updated(recorded, current_fingerprint.as_ref(), is_changed);
        changes
            .fingerprints
            .insert(WORKFLOW.to_owned(), fingerprints);
        changes.workflow = match current {
            Some(current) if !is_changed => normalized(current),
            _ => workflow,
        };
        let referenced = ConnectorReferences::of(&changes.workflow);
        let members = connections
            .iter()
            .filter(|item| referenced.names(&item.key));
        let members: Vec<_> = members
            .flat_map(|item| members_of(&item.document))
            .collect();
        let is_used = |key: &ObjectKey| {
            referenced.names(key) || members.contains(key) || key.kind == ObjectKind::Setting
        };
        for connection in connections.iter().filter(|item| is_used(&item.key)) {
            self.add_connection_change(connection, record, baseline, &mut changes)
                .await?;
        }
        // A changed file also resets whether the workflow is active.
        let is_changed = matches!(baseline, ProvisionBaseline::Record) || changes.changed_parts > 0;
        let was_active = current.map(|current| WorkflowRef::from(current).is_active());
        let active = was_active.filter(|_| !is_changed);
        let active = active.unwrap_or(declared.get("active") != Some(&Value::Bool(false)));
        changes.workflow.insert("active".to_owned(), active.into());
        Ok(changes)
    }

    async fn add_connection_change(
        &self,
        connection: &ProvisionedConnection,
        record: &ProvisionRecord,
        baseline: &ProvisionBaseline,
        changes: &mut ProvisionChanges,
    ) -> Result<(), ProvisionError> {
        let key = &connection.key;
        let (kind, id) = object_name(key);
        let document = Value::Object(connection.document.clone());
        let fingerprints = PartFingerprints {
            declared: fingerprint_document(self.key, &connection.declared),
            stored: fingerprint_document(self.key, &document),
        };
        let recorded = record.part(&connection.part);
        let stored = connection::read_stored(self.context, key).await?;
        let current_fingerprint = stored
            .as_ref()
            .map(|(_, stored)| fingerprint_document(self.key, stored));
        let (is_changed, is_edited) = match baseline {
            _ if current_fingerprint.is_none() => (true, false),
            _ if current_fingerprint.as_ref() == Some(&fingerprints.stored) => (false, false),
            // A file that happens to reuse an ID must not redirect other workflows.
            _ if key.kind == ObjectKind::Setting && recorded.is_none() => {
                return Err(ProvisionError::ConnectionTaken(id.to_owned()));
            }
            ProvisionBaseline::Record => (
                fingerprints.is_changed(recorded),
                fingerprints.is_edited(recorded, current_fingerprint.as_ref()),
            ),
            ProvisionBaseline::History(history) => {
                let is_changed = history.is_connection_changed(self.context.registry(), key);
                (is_changed.await?, !history.was_declared)
            }
        };
        let fingerprints = fingerprints.updated(recorded, current_fingerprint.as_ref(), is_changed);
        changes
            .fingerprints
            .insert(connection.part.clone(), fingerprints);
        if !is_changed {
            return Ok(());
        }
        changes.changed_parts += 1;
        if is_edited {
            changes.replaced.push(format!("{kind} `{id}`"));
        }
        let after = connection.redacted(&document);
        let mut audit = AuditKind::ConnectionProvision
            .of_node()
            .with("after", after);
        let mut precondition = ObjectPrecondition::Absent;
        if let Some((version, stored)) = &stored {
            audit = audit.with("before", connection.redacted(stored));
            precondition = ObjectPrecondition::Version(*version);
        }
        changes.parts.push(ConnectorWrite {
            key: key.clone(),
            document: connection.encrypted(self.context).await?,
            expect: precondition,
            audit,
        });
        Ok(())
    }

    /// Returns the version message, and logs a warning if manual edits are overwritten.
    async fn version_message(&self, changes: &ProvisionChanges) -> Result<String, ProvisionError> {
        let origin = format!("{}{}", history::FROM_FILE_PREFIX, self.file);
        if changes.replaced.is_empty() {
            return Ok(origin);
        }
        let versions = self.context.registry().versions(self.id).await?;
        let version = |part: &String| match versions.first() {
            Some(latest) if part == WORKFLOW => {
                format!("version {} by `{}`", latest.version, latest.author)
            }
            _ => part.clone(),
        };
        let replaced: Vec<_> = changes.replaced.iter().map(version).collect();
        let replaced = replaced.join(", ");
        tracing::warn!(
            workflow = self.id,
            file = self.file,
            replaced,
            "the file has changed and overwrites manual edits; earlier versions remain in the \
             workflow's version history"
        );
        Ok(format!("{origin}; replaces {replaced}"))
    }

    /// Logs how a workflow has drifted from its unchanged file.
    async fn log_drift(&self, record: &ProvisionRecord) -> Result<(), ProvisionError> {
        let current = self
            .context
            .registry()
            .find(ObjectKind::Workflow, self.id)
            .await?;
        let declared_active = self.bundle.pointer("/workflow/active") != Some(&Value::Bool(false));
        let left = match &current {
            None => "deleted",
            Some(current) if declared_active && !current.is("active") => "stopped",
            Some(current) => {
                let stored = fingerprint_document(self.key, &normalized(&current.document).into());
                let recorded = record.part(WORKFLOW);
                if recorded.is_none_or(|recorded| recorded.stored == stored) {
                    return Ok(());
                }
                "edited"
            }
        };
        tracing::info!(
            workflow = self.id,
            file = self.file,
            left,
            "keeping manual changes to the workflow until its file changes"
        );
        Ok(())
    }
}

/// Returns whether the store is already up to date.
fn is_up_to_date(changes: &ProvisionChanges, current: Option<&Map<String, Value>>) -> bool {
    let Some(current) = current else {
        return false;
    };
    let is_same = normalized(current) == normalized(&changes.workflow);
    is_same
        && changes.parts.is_empty()
        && WorkflowRef::from(current).is_active()
            == WorkflowRef::from(&changes.workflow).is_active()
}

/// Returns a workflow document without the store's change metadata and the `active` flag.
fn normalized(document: &Map<String, Value>) -> Map<String, Value> {
    let mut document = document.clone();
    document.remove("active");
    for name in MANAGED_FIELDS {
        document.remove(name);
    }
    document
}

fn object(value: Option<&Value>) -> Map<String, Value> {
    value
        .and_then(Value::as_object)
        .cloned()
        .unwrap_or_default()
}
