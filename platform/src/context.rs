//! State shared by all components of a node with a metadata store.

pub(crate) mod history_store;

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use hermod_api::platform::{ConnectorDirection, DocumentDiagnostic};
use hermod_engine::internal::apply_connection;
use hermod_engine::{Engine, TaskGroup};
use hermod_host::admin::dead_letters::{self, LocalDeadLetters};
use hermod_model::document::{BundleRef, ConnectorRef};
use hermod_sdk::internal::Opaque;
use hermod_storage::{
    Lease, LeaseOwner, ObjectKey, ObjectKind, ReadConsistency, Store, StoreError, StoreKey,
    StoreObject,
    internal::{connection_key, connection_of, object_name},
    registry::{MetadataRegistry, RegistryError},
};
use hermod_wal::Log;
use serde_json::{Map, Value};
use tokio::time::Instant;

use super::{
    base::{assignment::ShardingStrategy, node_id::hex},
    cluster_buffer::{ClusterBuffer, placement},
    documents::{catalog, compatibility::ClusterCompatibility, paths::EndpointDirectory},
    metadata::{NodeMetadata, leases::LeaseKeeper},
};
use crate::base::vacancy::NodeVacancy;

pub(crate) use hermod_storage::registry::workflow_lease_name;

/// The shared state of a node with a metadata store.
pub(crate) struct PlatformContext(Opaque<PlatformState>);

/// The contents of a [`PlatformContext`].
pub(crate) struct PlatformState {
    /// The node's name in the cluster.
    pub(crate) name: String,
    /// The ID of the node's worker.
    pub(crate) guid: String,
    /// Descriptive labels of the worker.
    pub(crate) labels: Map<String, Value>,
    pub(crate) mode: NodeMode,
    /// How workflows are distributed across workers.
    pub(crate) sharding: ShardingStrategy,
    pub(crate) owner: LeaseOwner,
    /// The compatibility levels of the cluster's members.
    pub(crate) compatibility: ClusterCompatibility,
    pub(crate) metadata: NodeMetadata,
    pub(crate) engine: Engine,
    pub(crate) log: Log,
    pub(crate) cluster_buffer: Arc<ClusterBuffer>,
    pub(crate) dead_letters: LocalDeadLetters,
    pub(crate) history: history_store::NodeHistoryService,
    pub(crate) leases: Arc<LeaseKeeper>,
    pub(crate) key: OnceLock<StoreKey>,
    /// Set before `key`, unless a token is configured or required.
    pub(crate) generated_worker_token: OnceLock<String>,
    pub(crate) ttl: Duration,
    pub(crate) drain_timeout: Duration,
    /// When the node began to shut down.
    pub(crate) stopping_since: OnceLock<Instant>,
    pub(crate) vacancy: NodeVacancy,
    pub(crate) tasks: TaskGroup,
    pub(crate) paths: Arc<EndpointDirectory>,
}

/// The role of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeMode {
    /// Serves the API but runs no workflows.
    Api,
    /// Serves the API and runs a worker.
    Standalone,
    /// Runs only a worker.
    Worker,
}

impl NodeMode {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        match text {
            "api" => Some(Self::Api),
            "standalone" => Some(Self::Standalone),
            "worker" => Some(Self::Worker),
            _ => None,
        }
    }

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Api => "api",
            Self::Standalone => "standalone",
            Self::Worker => "worker",
        }
    }

    pub(crate) fn has_worker(self) -> bool {
        self != Self::Api
    }

    pub(crate) fn has_api(self) -> bool {
        self != Self::Worker
    }
}

impl std::ops::Deref for PlatformContext {
    type Target = PlatformState;

    fn deref(&self) -> &PlatformState {
        &self.0
    }
}

impl PlatformContext {
    pub(crate) fn new(state: PlatformState) -> Self {
        Self(Opaque::new(state))
    }

    pub(crate) fn registry(&self) -> &MetadataRegistry {
        &self.metadata.registry
    }

    pub(crate) fn store(&self) -> &Arc<dyn Store> {
        &self.metadata.store
    }

    /// Reads an object from the local replica, which may be out of date.
    pub(crate) async fn local_object(
        &self,
        key: &ObjectKey,
    ) -> Result<Option<StoreObject>, StoreError> {
        self.store().get(key, ReadConsistency::Local).await
    }

    /// Lists the settings whose IDs start with `prefix`, from the local replica.
    pub(crate) async fn local_settings(
        &self,
        prefix: &str,
    ) -> Result<Vec<StoreObject>, RegistryError> {
        self.registry()
            .list_by_prefix(ObjectKind::Setting, prefix, ReadConsistency::Local)
            .await
    }

    /// Returns the time by which a node that is shutting down must have stopped delivering. The
    /// first call starts the clock.
    pub(crate) fn drain_deadline(&self) -> Instant {
        *self.stopping_since.get_or_init(Instant::now) + self.drain_timeout
    }

    /// Returns a workflow's lease from a local, possibly stale, read.
    pub(crate) async fn lease(&self, workflow: &str) -> Option<Lease> {
        let lease = self
            .store()
            .lease(&workflow_lease_name(workflow), ReadConsistency::Local)
            .await;
        lease.ok().flatten()
    }

    /// Returns the node that holds a workflow's unexpired lease, according to the local replica.
    pub(crate) async fn owner_node(&self, workflow: &str) -> Option<u64> {
        let lease = self.lease(workflow).await?;
        Some(lease.live_owner(self.store().now_ms())?.node)
    }

    /// Returns whether another node owns the workflow, or did when it last ran. If so, this node's
    /// data for it is superseded.
    pub(crate) async fn runs_elsewhere(&self, workflow: &str) -> bool {
        let lease = self.lease(workflow).await;
        // The leader of a buffer group has the current data, whoever ran the workflow last.
        self.engine.cluster_log(workflow).is_none()
            && lease.is_some_and(|lease| lease.node != self.owner.node)
    }

    /// Returns whether a workflow is known to have its data in the cluster buffer.
    pub(crate) async fn is_placed(&self, workflow: &str) -> bool {
        placement::is_placed(self.registry(), workflow)
            .await
            .unwrap_or(false)
    }

    /// Returns the log in which this node has a workflow's data.
    pub(crate) fn log_of(&self, workflow: &str) -> Log {
        let cluster_log = self.engine.cluster_log(workflow);
        cluster_log.map_or_else(|| self.log.clone(), |cluster_log| cluster_log.log().clone())
    }

    /// Returns the errors that a bundle has only because of what this cluster supports.
    pub(crate) fn check_cluster_support(&self, bundle: &Value) -> Vec<DocumentDiagnostic> {
        let mut problems = self.compatibility.check_bundle(bundle);
        problems.extend(placement::check_bundle(
            bundle,
            self.metadata.has_raft_store(),
        ));
        problems
    }

    /// Returns whether a request modifies the dead letters of a workflow that another node owns.
    pub(crate) async fn modifies_foreign_workflow(
        &self,
        request: &dead_letters::LocalDeadLetterRequest,
    ) -> bool {
        match request.modified_workflow() {
            Some(workflow) => self.runs_elsewhere(workflow).await,
            None => false,
        }
    }

    /// Returns this node's ID in the format used in documents.
    pub(crate) fn node_hex(&self) -> String {
        hex(self.owner.node)
    }

    /// Decrypts the secrets in a source or sink document.
    pub(crate) fn decrypt_document(
        &self,
        owner: &ObjectKey,
        mut document: Value,
    ) -> Result<Value, String> {
        let Some(key) = self.key.get() else {
            return Err("this node does not have the store encryption key yet".to_owned());
        };
        key.decrypt_all(&mut document, &owner.to_string())
            .map_err(|error| format!("a secret of {owner} {error}"))?;
        Ok(document)
    }

    /// Returns a source or sink with the decrypted options of its named connection, if it has one.
    pub(crate) async fn with_connection(&self, mut document: Value) -> Result<Value, String> {
        if let Value::Object(connector) = &mut document
            && let Some(key) = connection_of(connector)
        {
            let stored = self
                .registry()
                .get(key.kind, &key.id)
                .await
                .map_err(|error| error.to_string())?;
            let connection = self.decrypt_document(&key, Value::Object(stored.document))?;
            let roles = catalog::option_roles(connector);
            apply_connection(connector, &roles, &connection)
                .map_err(|problems| problems.to_string())?;
        }
        Ok(document)
    }

    /// Returns a source of an encrypted bundle in a form that outlives its named connection: with
    /// the connection's options, encrypted as the source's own.
    pub(crate) fn self_contained_source(
        &self,
        bundle: &Value,
        mut source: Value,
    ) -> Result<Value, String> {
        let owner = ObjectKey::new(
            ObjectKind::Source,
            ConnectorRef::from(&source).id().unwrap_or_default(),
        );
        if let Value::Object(connector) = &mut source
            && let Some(key) = connection_of(connector)
            && let Some(store_key) = self.key.get()
        {
            let stored = BundleRef::from(bundle).connection(object_name(&key).1);
            let mut connection =
                self.decrypt_document(&key, stored.cloned().unwrap_or_default())?;
            store_key
                .encrypt_at(&mut connection, ["/config/*"], &owner.to_string())
                .map_err(|error| format!("a secret of {owner} {error}"))?;
            let roles = catalog::option_roles(connector);
            apply_connection(connector, &roles, &connection)
                .map_err(|problems| problems.to_string())?;
        }
        Ok(source)
    }

    /// Returns the member sinks that a sink writes through, with secrets decrypted.
    pub(crate) async fn member_documents(
        &self,
        direction: ConnectorDirection,
        document: &Value,
    ) -> Result<Vec<Value>, String> {
        let mut members = Vec::new();
        for key in catalog::member_keys(direction, document) {
            let member = self.registry().get(key.kind, &key.id).await;
            let member = member.map_err(|error| error.to_string())?;
            let decrypted = self.decrypt_document(&key, Value::Object(member.document))?;
            members.push(self.with_connection(decrypted).await?);
        }
        Ok(members)
    }

    /// Adds the default keys for new documents to a source or sink, once every member supports
    /// them.
    pub(crate) fn complete_new(
        &self,
        direction: ConnectorDirection,
        document: &mut Map<String, Value>,
        previous: Option<&Map<String, Value>>,
    ) {
        let version = self.compatibility.defaults_version();
        catalog::complete_new(version, direction, document, previous);
    }

    /// Decrypts the secrets in a bundle.
    pub(crate) fn decrypt_bundle(&self, mut bundle: Value) -> Result<Value, String> {
        for (section, kind) in [("sources", ObjectKind::Source), ("sinks", ObjectKind::Sink)] {
            let connectors = bundle.get_mut(section).and_then(Value::as_array_mut);
            for connector in connectors.into_iter().flatten() {
                let id = ConnectorRef::from(&*connector).id().unwrap_or_default();
                let owner = ObjectKey::new(kind, id);
                *connector = self.decrypt_document(&owner, connector.take())?;
            }
        }

        let connections = BundleRef::connections_mut(&mut bundle);
        for connection in connections.into_iter().flatten() {
            let owner = connection_key(ConnectorRef::from(&*connection).id().unwrap_or_default());
            *connection = self.decrypt_document(&owner, connection.take())?;
        }
        Ok(bundle)
    }
}
