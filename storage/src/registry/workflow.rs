//! Workflows, and the bundles that nodes run.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};

use super::{
    AuditAction, MetadataRegistry, REFERENCES_MAX, RegistryEntity, RegistryError,
    backlog_orders::{self, VersionOrders},
    connection::usage_marker,
    decode,
    definer::{PartAdoption, with_adoptions},
    draft::draft_key,
    encode, group,
    named_connection::{attach_connections, connection_of, object_name},
    schema::schema_key,
    snapshot::{changes_snapshot, snapshot_connectors},
    version::{
        VersionExtension, WorkflowVersionRecord, record_changes, version_number, with_version,
    },
};
use crate::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, Revision, StoreTransaction,
};

/// A request to save a workflow.
#[derive(Clone, Debug)]
pub struct WorkflowWrite {
    /// The document, in the format of the `workflow` object in the Go version of Hermod.
    pub document: Map<String, Value>,
    /// Precondition on the stored workflow.
    pub expect: ObjectPrecondition,
    /// Change description, shown in the version history.
    pub message: String,
    /// Whether the document comes from the author's draft, which the save then deletes.
    pub ends_draft: bool,
    /// Who makes the change.
    pub audit: AuditAction,
}

/// A source or sink that is saved together with a workflow.
#[derive(Clone, Debug)]
pub struct ConnectorWrite {
    /// Key of the source or sink.
    pub key: ObjectKey,
    /// Its document.
    pub document: Map<String, Value>,
    /// Precondition on the stored object.
    pub expect: ObjectPrecondition,
    /// Who makes the change.
    pub audit: AuditAction,
}

/// The result of saving a workflow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SavedWorkflow {
    /// The object's version.
    pub revision: Revision,
    /// The workflow's version: 1, 2, 3, …
    pub version: u64,
}

/// The sources and sinks that a workflow references.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConnectorReferences {
    /// Source IDs.
    pub sources: BTreeSet<String>,
    /// Sink IDs.
    pub sinks: BTreeSet<String>,
}

/// Paths at which a workflow document references sinks outside its graph.
const AUXILIARY_SINK_PATHS: [&[&str]; 2] = [&["dead_letter_sink_id"], &["buffer", "sink_id"]];

/// Returns the sinks that a workflow references outside its graph, each with its path in the
/// document.
pub fn auxiliary_sinks(
    document: &Map<String, Value>,
) -> impl Iterator<Item = (&'static [&'static str], &str)> {
    AUXILIARY_SINK_PATHS.into_iter().filter_map(|keys| {
        let (first, rest) = keys.split_first()?;
        let value = rest
            .iter()
            .try_fold(document.get(*first)?, |value, key| value.get(key));
        let id = value?.as_str().filter(|id| !id.is_empty())?;
        Some((keys, id))
    })
}

/// Returns the sources that a workflow's lookup steps query, each with the step's index in the
/// document.
pub fn lookup_sources(document: &Map<String, Value>) -> impl Iterator<Item = (usize, &str)> {
    let nodes = document.get("nodes").and_then(Value::as_array);
    let nodes = nodes.into_iter().flatten().enumerate();
    let nodes = nodes.filter(|(_, node)| node["type"] == "lookup");
    nodes.filter_map(|(index, node)| {
        let id = node.pointer("/config/source")?.as_str();
        Some((index, id.filter(|id| !id.is_empty())?))
    })
}

impl ConnectorReferences {
    /// Collects the references in a workflow document: each step's `ref_id`, [`auxiliary_sinks`]
    /// and [`lookup_sources`].
    pub fn of(document: &Map<String, Value>) -> Self {
        let mut references = Self::default();
        let nodes = document.get("nodes").and_then(Value::as_array);
        for node in nodes.into_iter().flatten() {
            let Some(id) = node.get("ref_id").and_then(Value::as_str) else {
                continue;
            };
            match node.get("type").and_then(Value::as_str) {
                Some("source") => references.sources.insert(id.to_owned()),
                Some("sink") => references.sinks.insert(id.to_owned()),
                _ => false,
            };
        }
        let auxiliary = auxiliary_sinks(document).map(|(_, id)| id.to_owned());
        references.sinks.extend(auxiliary);
        let lookups = lookup_sources(document).map(|(_, id)| id.to_owned());
        references.sources.extend(lookups);
        references
    }

    /// Returns whether the source or sink with this key is referenced.
    pub fn names(&self, key: &ObjectKey) -> bool {
        match key.kind {
            ObjectKind::Source => self.sources.contains(&*key.id),
            ObjectKind::Sink => self.sinks.contains(&*key.id),
            _ => false,
        }
    }

    /// Returns the references as keys.
    pub fn keys(&self) -> Vec<ObjectKey> {
        let sources = self.sources.iter().map(|id| (ObjectKind::Source, id));
        let sinks = self.sinks.iter().map(|id| (ObjectKind::Sink, id));
        sources
            .chain(sinks)
            .map(|(kind, id)| ObjectKey::new(kind, id.as_str()))
            .collect()
    }
}

impl MetadataRegistry {
    /// Saves a workflow as its next version.
    ///
    /// An existing workflow keeps its active flag. A new workflow takes the flag from its document.
    pub async fn save_workflow(
        &self,
        id: &str,
        write: WorkflowWrite,
    ) -> Result<SavedWorkflow, RegistryError> {
        self.save_bundle(id, write, Vec::new()).await
    }

    /// Atomically saves a workflow as its next version, together with sources and sinks.
    pub async fn save_bundle(
        &self,
        id: &str,
        write: WorkflowWrite,
        connectors: Vec<ConnectorWrite>,
    ) -> Result<SavedWorkflow, RegistryError> {
        self.save(
            id,
            write,
            connectors,
            SaveKind::Edit(VersionOrders::default(), Vec::new()),
        )
        .await
    }

    /// Atomically saves a workflow that is declared in a file, together with sources and sinks.
    ///
    /// The document's active flag overrides the stored one. `extra_changes` is applied in the same
    /// transaction.
    pub async fn declare_bundle(
        &self,
        id: &str,
        write: WorkflowWrite,
        connectors: Vec<ConnectorWrite>,
        extra_changes: StoreTransaction,
    ) -> Result<SavedWorkflow, RegistryError> {
        self.save(id, write, connectors, SaveKind::Declared(extra_changes))
            .await
    }

    pub(super) async fn save(
        &self,
        id: &str,
        write: WorkflowWrite,
        connectors: Vec<ConnectorWrite>,
        kind: SaveKind,
    ) -> Result<SavedWorkflow, RegistryError> {
        let key = ObjectKey::new(ObjectKind::Workflow, id);
        let current = self.latest(ObjectKind::Workflow, id).await?;
        let current_version = current.as_ref().map(|entity| entity.version);
        // The new version number is derived from the object just read, so the write must expect
        // exactly that object.
        let precondition = exact_precondition(&key, write.expect, current_version)?;
        let previous = current.map_or_default(|entity| entity.document);
        let version = version_number(&previous) + 1;
        let is_edit = current_version.is_some() && !matches!(kind, SaveKind::Declared(_));
        let flag_source = if is_edit { &previous } else { &write.document };
        let active = flag_source.get("active") == Some(&Value::Bool(true));
        let mut document = write.document;
        document.insert("id".to_owned(), id.into());
        document.insert("active".to_owned(), active.into());
        for name in MANAGED_FIELDS {
            document.remove(name);
        }
        let is_unchanged = has_definition(&previous, &document);
        let record = WorkflowVersionRecord {
            version,
            author: write.audit.user.to_string(),
            message: write.message,
            time_ms: self.store.now_ms(),
            document: document.clone(),
        };
        document.insert("version".to_owned(), version.into());
        document.insert("changed_by".to_owned(), (*write.audit.user).into());
        if active && previous.get(DRAINING) == Some(&Value::Bool(true)) {
            document.insert(DRAINING.to_owned(), true.into());
        }
        let audit = write.audit.with("version", version);
        let mut transaction = StoreTransaction::new()
            .put(key.clone(), precondition, encode(&document))
            .record(audit.draft_of_save(&key, is_unchanged));
        if write.ends_draft {
            transaction = transaction.delete(draft_key(&audit.user, id), ObjectPrecondition::Any);
        }
        let transaction = self.with_connectors(transaction, &connectors).await?;
        let transaction = with_references(transaction, &document, &previous, &connectors)?;
        let transaction = match kind {
            SaveKind::Edit(request, adoptions) => {
                let orders = backlog_orders::record(self, id, version, request).await?;
                with_adoptions(self, transaction.and(orders), id, adoptions).await?
            }
            SaveKind::Declared(extra_changes) => transaction.and(extra_changes),
        };
        let revision = self
            .commit_version(transaction, id, &record, &connectors)
            .await?;
        Ok(SavedWorkflow { revision, version })
    }

    /// Commits a save together with its version, and then adds versions to the other workflows that
    /// use what it has changed.
    async fn commit_version(
        &self,
        transaction: StoreTransaction,
        id: &str,
        record: &WorkflowVersionRecord,
        connectors: &[ConnectorWrite],
    ) -> Result<Revision, RegistryError> {
        let mut changed = Vec::new();
        for connector in connectors {
            if changes_snapshot(self, connector).await? {
                changed.push(connector.key.clone());
            }
        }

        let extension = VersionExtension {
            connectors: Some(snapshot_connectors(self, &record.document, connectors).await?),
            unchanged_since: None,
        };
        let transaction = with_version(transaction, id, record, &extension);
        let revision = self.commit_bundle(transaction, connectors).await?;

        Box::pin(record_changes(self, &changed, &record.author, &[id])).await;
        Ok(revision)
    }

    /// Commits a bundle. A conflict on an object that it only references means that the object is gone.
    async fn commit_bundle(
        &self,
        transaction: StoreTransaction,
        connectors: &[ConnectorWrite],
    ) -> Result<Revision, RegistryError> {
        match self.commit(transaction).await {
            Err(RegistryError::Conflict {
                key: conflicting, ..
            }) if matches!(
                conflicting.kind,
                ObjectKind::Source | ObjectKind::Sink | ObjectKind::Schema
            ) && connectors
                .iter()
                .all(|connector| connector.key != conflicting) =>
            {
                Err(RegistryError::Dangling(conflicting))
            }
            result => result,
        }
    }

    async fn with_connectors(
        &self,
        mut transaction: StoreTransaction,
        connectors: &[ConnectorWrite],
    ) -> Result<StoreTransaction, RegistryError> {
        for connector in connectors {
            let key = &connector.key;
            let mut document = connector.document.clone();
            document.insert("id".to_owned(), object_name(key).1.into());
            let is_unchanged = self.is_stored(key, connector.expect, &document).await?;
            transaction = transaction
                .put(key.clone(), connector.expect, encode(&document))
                .record(connector.audit.draft_of_save(key, is_unchanged));
        }
        Ok(transaction)
    }

    /// Sets whether a workflow should run. Does not create a new version.
    pub async fn set_active(
        &self,
        id: &str,
        active: bool,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        self.change(ObjectKind::Workflow, id, audit, |document| {
            let previous = document.insert("active".to_owned(), active.into());
            document.insert("changed_by".to_owned(), (*audit.user).into());
            let was_draining = document.remove(DRAINING).is_some();
            Ok(was_draining || previous != Some(Value::Bool(active)))
        })
        .await
    }

    /// Marks a workflow as draining: it stops ingesting, and stops once everything is delivered. A
    /// stopped workflow is left unchanged.
    pub async fn drain_workflow(
        &self,
        id: &str,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        self.change(ObjectKind::Workflow, id, audit, |document| {
            if document.get("active") != Some(&Value::Bool(true)) {
                return Ok(false);
            }
            document.insert("changed_by".to_owned(), (*audit.user).into());
            let previous = document.insert(DRAINING.to_owned(), true.into());
            Ok(previous != Some(Value::Bool(true)))
        })
        .await
    }

    /// Records that a workflow has delivered everything, and stops it unless the drain was canceled
    /// in the meantime.
    pub async fn end_drain(
        &self,
        id: &str,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        self.change(ObjectKind::Workflow, id, audit, |document| {
            let was_draining = document.remove(DRAINING).is_some();
            if was_draining {
                document.insert("active".to_owned(), false.into());
            }
            Ok(was_draining)
        })
        .await
    }

    /// Deletes an inactive workflow with its versions, checkpoint and last status, and the deleting
    /// user's draft.
    ///
    /// # Errors
    /// [`RegistryError::Active`] if the workflow is active.
    pub async fn delete_workflow(
        &self,
        id: &str,
        precondition: ObjectPrecondition,
        audit: &AuditAction,
    ) -> Result<Revision, RegistryError> {
        self.delete_workflow_with(id, precondition, audit, StoreTransaction::new())
            .await
    }

    /// Like [`delete_workflow`](Self::delete_workflow), and applies `extra_changes` in the same
    /// transaction.
    pub async fn delete_workflow_with(
        &self,
        id: &str,
        precondition: ObjectPrecondition,
        audit: &AuditAction,
        extra_changes: StoreTransaction,
    ) -> Result<Revision, RegistryError> {
        let key = ObjectKey::new(ObjectKind::Workflow, id);
        let Some(entity) = self.latest(ObjectKind::Workflow, id).await? else {
            return Err(RegistryError::Missing(key));
        };
        if let ObjectPrecondition::Version(version) = precondition
            && version != entity.version
        {
            let found = Some(entity.version);
            return Err(RegistryError::Conflict { key, found });
        }
        if entity.is("active") {
            return Err(RegistryError::Active { id: id.to_owned() });
        }
        // Starting the workflow after the `active` check changes its version, which makes this
        // delete fail.
        let precondition = ObjectPrecondition::Version(entity.version);
        let mut transaction = StoreTransaction::new()
            .delete(key.clone(), precondition)
            .delete(draft_key(&audit.user, id), ObjectPrecondition::Any)
            .record(audit.draft(&key));
        let prefix = format!("{id}/");
        for kind in [
            ObjectKind::WorkflowVersion,
            ObjectKind::Status,
            ObjectKind::Checkpoint,
        ] {
            for object in self
                .list_by_prefix(kind, &prefix, ReadConsistency::Latest)
                .await?
            {
                transaction = transaction.delete(object.key, ObjectPrecondition::Any);
            }
        }
        for kind in [ObjectKind::Status, ObjectKind::Checkpoint] {
            transaction = transaction.delete(ObjectKey::new(kind, id), ObjectPrecondition::Any);
        }
        self.commit(transaction.and(extra_changes)).await
    }

    /// Builds the bundle `{workflow, sources, sinks}` from a workflow document and the sources and
    /// sinks it references, including the members of sink groups. The referenced schema is added
    /// under `schemas`.
    ///
    /// Dangling references are omitted. Secrets are returned as stored.
    pub async fn bundle_of(&self, workflow: &Map<String, Value>) -> Result<Value, RegistryError> {
        let mut workflow = workflow.clone();
        let references = ConnectorReferences::of(&workflow);
        for name in MANAGED_FIELDS {
            workflow.remove(name);
        }
        let mut connectors = [Vec::new(), Vec::new()];
        let mut keys = references.keys();
        let mut index = 0;
        while let Some(key) = keys.get(index).cloned() {
            index += 1;
            if let Some(object) = self.object(&key).await? {
                let document = decode::<Map<_, _>>(&object)?;
                for member in group::members_of(&document) {
                    if !keys.contains(&member) {
                        keys.push(member);
                    }
                }
                let slot = usize::from(key.kind == ObjectKind::Sink);
                connectors[slot].push(Value::Object(document));
            }
        }
        let [sources, sinks] = connectors;
        let schemas = self.schemas_of(&workflow).await?;
        let mut bundle = json!({"workflow": workflow, "sources": sources, "sinks": sinks});
        if !schemas.is_empty() {
            bundle["schemas"] = schemas.into();
        }
        attach_connections(self, &mut bundle).await?;
        Ok(bundle)
    }

    /// Returns a workflow's bundle; see [`bundle_of`](Self::bundle_of).
    pub async fn bundle(&self, id: &str) -> Result<Value, RegistryError> {
        let entity: RegistryEntity = self.get(ObjectKind::Workflow, id).await?;
        self.bundle_of(&entity.document).await
    }
}

/// Document field that marks an active workflow as draining: it stops ingesting, and stops once
/// everything is delivered.
pub const DRAINING: &str = "draining";

/// Fields that the registry manages in a workflow document: last-change metadata and the drain
/// flag.
pub const MANAGED_FIELDS: [&str; 3] = ["version", "changed_by", DRAINING];

pub(super) enum SaveKind {
    Edit(VersionOrders, Vec<PartAdoption>),
    /// A workflow from a file, with further changes for the same transaction.
    Declared(StoreTransaction),
}

/// Narrows `expected` to exactly the current version. Fails if it does not hold.
pub(super) fn exact_precondition(
    key: &ObjectKey,
    expected: ObjectPrecondition,
    current: Option<Revision>,
) -> Result<ObjectPrecondition, RegistryError> {
    match (expected, current) {
        (ObjectPrecondition::Version(version), Some(current)) if version == current => Ok(expected),
        (ObjectPrecondition::Any | ObjectPrecondition::Present, Some(current)) => {
            Ok(ObjectPrecondition::Version(current))
        }
        (ObjectPrecondition::Any | ObjectPrecondition::Absent, None) => {
            Ok(ObjectPrecondition::Absent)
        }
        _ => Err(RegistryError::Conflict {
            key: key.clone(),
            found: current,
        }),
    }
}

/// Returns whether a stored workflow equals `definition`, apart from the fields that the registry
/// manages.
fn has_definition(stored: &Map<String, Value>, definition: &Map<String, Value>) -> bool {
    let mut stored = stored.clone();
    stored.retain(|name, _| !MANAGED_FIELDS.contains(&name.as_str()));
    stored == *definition
}

/// Adds checks that every referenced object exists and is not deleted concurrently.
fn with_references(
    mut transaction: StoreTransaction,
    document: &Map<String, Value>,
    previous_document: &Map<String, Value>,
    connectors: &[ConnectorWrite],
) -> Result<StoreTransaction, RegistryError> {
    let (referenced, previous) = (
        ConnectorReferences::of(document),
        ConnectorReferences::of(previous_document),
    );
    let keys = referenced.keys();
    if keys.len() > REFERENCES_MAX {
        return Err(RegistryError::Limit {
            what: "sources and sinks per workflow",
            limit: REFERENCES_MAX,
        });
    }
    for key in keys {
        if !previous.names(&key) {
            transaction = transaction.put(usage_marker(&key), ObjectPrecondition::Any, "{}");
        }
        if connectors.iter().all(|connector| connector.key != key) {
            transaction = transaction.check(key, ObjectPrecondition::Present);
        }
    }
    // Skip members that this transaction writes or that the workflow references directly; they are
    // already covered.
    let mut members: BTreeSet<ObjectKey> = connectors
        .iter()
        .flat_map(|connector| group::members_of(&connector.document))
        .collect();
    members.extend(
        connectors
            .iter()
            .filter_map(|connector| connection_of(&connector.document)),
    );
    members.retain(|key| {
        !referenced.names(key) && connectors.iter().all(|connector| connector.key != *key)
    });
    // Only the workflow itself can reference a schema.
    if let Some(key) = schema_key(document) {
        if schema_key(previous_document).as_ref() != Some(&key) {
            transaction = transaction.put(usage_marker(&key), ObjectPrecondition::Any, "{}");
        }
        transaction = transaction.check(key, ObjectPrecondition::Present);
    }
    Ok(group::with_members(transaction, members))
}
