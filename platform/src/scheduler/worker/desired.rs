//! Computes this worker's desired state from the store: the workflows it should run.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    sync::{Arc, OnceLock},
};

use hermod_engine::{DeadLetterQueue, internal::SavedOrders};
use hermod_model::document::{ConnectorRef, WorkflowRef};
use hermod_storage::{
    Lease, LeaseOwner, ObjectKey, ObjectKind, ReadConsistency, Revision, StoreObject,
    internal::{connection_of, leases_of, list_connections},
    registry::{self, ConnectorReferences, RegistryEntity},
};
use serde_json::{Map, Value};

use super::{
    completion::{CompletionTracker, RunKind},
    live_workers::LiveWorkers,
    presentation::strip_presentation,
    report::{InactiveStatus, WorkflowRevision},
};
use crate::{
    base::assignment::{self, ShardingStrategy},
    cluster::{checkpoint::has_saved_state, tombstones},
    cluster_buffer::{
        LedGroup,
        placement::{self, RequestedBuffer},
    },
    context::{PlatformContext, workflow_lease_name},
    documents::{compatibility::required_level, paths::EndpointDirectory},
    scheduler::{
        buffer_choice::{self, BufferCandidate, BufferChooser},
        edits::saved_orders,
    },
};

/// The revision of a missing object.
const MISSING_REVISION: Revision = Revision(0);

/// A workflow that should run on this node.
#[derive(Clone, Debug)]
pub(super) struct DesiredWorkflow {
    /// The revision of the workflow.
    pub(super) revision: WorkflowRevision,
    /// The revisions of its sources and sinks.
    dependencies: BTreeMap<ObjectKey, Revision>,
    /// The document, without fields that do not affect the engine.
    document: Arc<Map<String, Value>>,
    lease: Option<Lease>,
    /// What users have ordered for its backlog.
    pub(super) orders: Arc<SavedOrders>,
    /// Whether it should stop ingesting, and end once everything is delivered.
    pub(super) should_drain: bool,
    /// The reason it cannot run, if any.
    pub(super) problem: Option<String>,
    /// Its buffer group, if it runs on the cluster buffer.
    pub(super) group: Option<LedGroup>,
    /// Whether its definition rules out the cluster buffer, rather than leaving the choice open.
    pub(super) may_leave_cluster_buffer: bool,
    /// Whether any live worker can take it over.
    pub(super) is_movable: bool,
}

impl DesiredWorkflow {
    /// Returns whether both are functionally identical to the engine.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        let session = |workflow: &Self| workflow.group.as_ref().map(|group| group.session);
        self.has_same_definition(other)
            && self.revision.kind == other.revision.kind
            && self.problem == other.problem
            && session(self) == session(other)
    }

    /// Returns whether no user has changed anything that takes effect.
    pub(super) fn has_same_definition(&self, other: &Self) -> bool {
        self.dependencies == other.dependencies
            && (self.revision == other.revision || self.document == other.document)
            && self.orders == other.orders
    }

    /// Returns whether the workflow has to wait for another node's lease.
    pub(super) fn is_held_elsewhere(&self, this_node: &LeaseOwner, now_ms: u64) -> bool {
        let owner = self
            .lease
            .as_ref()
            .and_then(|lease| lease.live_owner(now_ms));
        // The leader of a buffer group does not wait for the lease to expire.
        self.group.is_none() && owner.is_some_and(|owner| owner.node != this_node.node)
    }

    /// Returns the node that last owned the workflow.
    pub(super) fn last_owner(&self) -> Option<u64> {
        self.lease.as_ref().map(|lease| lease.node)
    }

    pub(super) fn document(&self) -> &Map<String, Value> {
        &self.document
    }
}

/// A workflow object, parsed once per revision.
struct CachedWorkflowObject {
    revision: WorkflowRevision,
    document: Arc<Map<String, Value>>,
    references: ConnectorReferences,
    orders: Arc<SavedOrders>,
    active: bool,
    should_drain: bool,
    /// Whether its stateful operators keep state on the owner's disk.
    has_local_state: bool,
    required_level: OnceLock<u32>,
}

/// A source, sink or schema, parsed once per revision.
struct CachedDependency {
    revision: Revision,
    /// The revision of its last functional change.
    last_changed: Revision,
    document: Arc<Map<String, Value>>,
    required_level: OnceLock<u32>,
}

/// The state of the cluster that all assignments of one reconciliation are based on.
struct ClusterView {
    live: LiveWorkers,
    /// The stateful workflows that another node can resume from a savepoint.
    resumable: HashSet<String>,
    buffers: BufferChooser,
    now_ms: u64,
}

/// Reads the desired state from the store, caching parsed objects.
pub(super) struct DesiredStateReader {
    context: Arc<PlatformContext>,
    paths: Arc<EndpointDirectory>,
    workflows: HashMap<String, CachedWorkflowObject>,
    dependencies: HashMap<ObjectKey, CachedDependency>,
    completions: CompletionTracker,
    /// Whether the worker has started accepting workflows and, if not, whether the reason was
    /// logged.
    has_started: bool,
    has_warned: bool,
}

impl DesiredStateReader {
    pub(super) fn new(context: Arc<PlatformContext>, paths: Arc<EndpointDirectory>) -> Self {
        Self {
            context,
            paths,
            workflows: HashMap::new(),
            dependencies: HashMap::new(),
            completions: CompletionTracker::default(),
            has_started: false,
            has_warned: false,
        }
    }

    /// Returns whether a workflow exists in the store.
    pub(super) fn exists(&self, id: &str) -> bool {
        self.workflows.contains_key(id)
    }

    /// Returns whether a workflow should be running on some worker.
    pub(super) fn is_active(&self, id: &str) -> bool {
        self.workflows.get(id).is_some_and(|cached| cached.active)
    }

    /// Remembers how a workflow ended, until the store reflects it.
    pub(super) fn record_end(&mut self, id: &str, status: &InactiveStatus) {
        self.completions.record_end(id, status);
    }

    /// Returns the workflows that should run on this node.
    pub(super) async fn load(
        &mut self,
    ) -> Result<HashMap<String, DesiredWorkflow>, registry::RegistryError> {
        self.read_workflows().await?;
        self.read_dependencies().await?;
        self.read_completed().await?;
        let now_ms = self.context.store().now_ms();
        let workers = self.context.registry().workers().await?;
        let draining = workers
            .iter()
            .any(|(_, worker)| worker.id == self.context.guid && worker.draining);
        if draining || self.waits_for_move().await? {
            return Ok(HashMap::new());
        }
        let workers = workers.into_iter().map(|(_, worker)| worker);
        let live = LiveWorkers::new(workers.collect(), &self.context, now_ms);
        let ids: Vec<&str> = self
            .workflows
            .keys()
            .map(String::as_str)
            .filter(|id| self.is_active(id))
            .collect();
        let leases: HashMap<_, _> = leases_of(self.context.registry(), &ids)
            .await?
            .into_iter()
            .map(|lease| (lease.name.to_string(), lease))
            .collect();
        let resumable = self.resumable_workflows(&leases, now_ms).await;
        let view = ClusterView {
            live,
            resumable,
            buffers: BufferChooser::read(&self.context).await?,
            now_ms,
        };
        let mut desired = HashMap::new();
        for (id, cached) in &self.workflows {
            if !cached.active {
                continue;
            }
            let lease = leases.get(&workflow_lease_name(id));
            let owned_queue = || owned_dead_letters(&self.context, id, lease);
            let revision = cached.revision.revision;
            let Some(kind) = self.completions.next_run(id, revision, owned_queue) else {
                continue;
            };
            if let Some(mut entry) = self.desired_workflow(id, cached, &view, lease, kind) {
                entry.lease = lease.cloned();
                desired.insert(id.clone(), entry);
            }
        }
        Ok(desired)
    }

    /// Returns whether this node started while a store move was in progress. Other nodes may
    /// already be using the new store.
    async fn waits_for_move(&mut self) -> Result<bool, registry::RegistryError> {
        if self.has_started {
            return Ok(false);
        }
        let is_held = registry::is_held(&**self.context.store()).await?;
        self.has_started = !is_held;
        if is_held && !std::mem::replace(&mut self.has_warned, true) {
            tracing::warn!(
                "the metadata store is being moved, so this node runs no workflows on the old \
                 one; restart it with the new `db_type` and `db_conn`, or cancel the move with \
                 `hermod store release`"
            );
        }
        Ok(is_held)
    }

    /// Returns the unowned stateful workflows that last ran on another node and whose operator
    /// state is also in the store, or that have none because the lease is a deleted workflow's.
    async fn resumable_workflows(
        &self,
        leases: &HashMap<String, Lease>,
        now_ms: u64,
    ) -> HashSet<String> {
        let mut resumable = HashSet::new();
        let workflows = self.workflows.iter();
        for (id, cached) in workflows.filter(|(_, cached)| cached.active && cached.has_local_state)
        {
            let Some(lease) = leases.get(&workflow_lease_name(id)).filter(|lease| {
                lease.node != self.context.owner.node && lease.live_owner(now_ms).is_none()
            }) else {
                continue;
            };
            let is_new = tombstones::read(&self.context, id, ReadConsistency::Local)
                .await
                .is_ok_and(|tombstone| lease.epoch <= tombstone.discarded_epoch);
            if is_new || has_saved_state(&self.context, id, &cached.document).await {
                resumable.insert(id.clone());
            }
        }
        resumable
    }

    /// Returns the revisions of a workflow's sources, sinks and schema, and the documents of the
    /// workflow, its sources and its sinks.
    fn dependencies_of<'a>(
        &'a self,
        cached: &'a CachedWorkflowObject,
    ) -> (BTreeMap<ObjectKey, Revision>, Vec<&'a Map<String, Value>>) {
        let mut dependencies = BTreeMap::new();
        let mut documents = vec![&*cached.document];
        let mut keys = cached.references.keys();
        let sinks = keys.iter().filter_map(|key| self.dependencies.get(key));
        let members: BTreeSet<_> = sinks
            .flat_map(|sink| registry::members_of(&sink.document))
            .collect();
        keys.extend(members);
        let connections: BTreeSet<_> = keys
            .iter()
            .filter_map(|key| connection_of(&self.dependencies.get(key)?.document))
            .collect();
        keys.extend(connections);
        for key in keys {
            let dependency = self.dependencies.get(&key);
            dependencies.insert(
                key,
                dependency.map_or(MISSING_REVISION, |dependency| dependency.last_changed),
            );
            documents.extend(dependency.map(|dependency| &*dependency.document));
        }
        // A new schema version takes effect immediately if the workflow references the latest.
        if let Some((name, None)) = registry::referenced_schema(&cached.document) {
            let key = ObjectKey::new(ObjectKind::Schema, name);
            let last_changed = self
                .dependencies
                .get(&key)
                .map_or(MISSING_REVISION, |dependency| dependency.last_changed);
            dependencies.insert(key, last_changed);
        }
        (dependencies, documents)
    }

    /// Returns the compatibility level that a worker needs for a workflow and its dependencies.
    fn required_level<'a>(
        &self,
        cached: &CachedWorkflowObject,
        dependencies: impl Iterator<Item = &'a ObjectKey>,
    ) -> u32 {
        let own_level = cached
            .required_level
            .get_or_init(|| required_level(ObjectKind::Workflow, &cached.document));
        dependencies
            .filter_map(|key| {
                let dependency = self.dependencies.get(key)?;
                let level = || required_level(key.kind, &dependency.document);
                Some(*dependency.required_level.get_or_init(level))
            })
            .fold(*own_level, u32::max)
    }

    fn prefers_cluster(&self, cached: &CachedWorkflowObject) -> bool {
        let sources: Vec<_> = cached
            .references
            .keys()
            .into_iter()
            .filter(|key| key.kind == ObjectKind::Source)
            .filter_map(|key| self.dependencies.get(&key))
            .map(|source| ConnectorRef::from(&*source.document))
            .collect();
        buffer_choice::prefers_cluster(&cached.document, &sources)
    }

    fn desired_workflow(
        &self,
        id: &str,
        cached: &CachedWorkflowObject,
        view: &ClusterView,
        lease: Option<&Lease>,
        kind: RunKind,
    ) -> Option<DesiredWorkflow> {
        let (dependencies, documents) = self.dependencies_of(cached);
        let pin = assignment::pin(documents);
        let mut problem = match &pin {
            Err(conflict) => Some(conflict.to_string()),
            Ok(_) => self.paths.conflict(id),
        };
        let pin = pin.unwrap_or_default();
        let owner = lease.and_then(|lease| lease.live_owner(view.now_ms));
        let has_run = owner.is_some() || self.completions.has_status(id);
        let requested = RequestedBuffer::of(&cached.document);
        let may_leave_cluster_buffer = requested == RequestedBuffer::Other || pin.is_some();
        let mut is_replicated = view.buffers.chooses_cluster(&BufferCandidate {
            id,
            requested,
            is_pinned: pin.is_some(),
            wants_default: !has_run && self.prefers_cluster(cached),
        })?;
        let has_raft_store = self.context.metadata.has_raft_store();
        let unsupported = placement::unsupported_reason(has_raft_store, pin.is_some());
        if let Some(reason) = unsupported.filter(|_| is_replicated) {
            // The worker that would otherwise run it reports the problem.
            (problem, is_replicated) = (Some(reason.to_owned()), false);
        }
        is_replicated |= has_raft_store && problem.is_none() && view.buffers.is_yet_to_leave(id);
        let buffer = &self.context.cluster_buffer;
        let group = is_replicated.then(|| {
            buffer.require_group(id);
            buffer.led_group(id)
        });
        let is_movable = pin.is_none()
            && self.context.sharding == ShardingStrategy::Live
            && !cached.has_local_state;
        let is_assigned_here = match (&group, pin) {
            (Some(group), _) => group.is_some(),
            // The replays are on this node's disk.
            (None, _) if kind == RunKind::FollowUp => true,
            (None, Some(worker)) => worker == self.context.guid,
            (None, None) => match (self.context.sharding, lease) {
                // The last owner has the operator state, so the workflow stays there unless the
                // store has a copy.
                (_, Some(lease)) if cached.has_local_state && !view.resumable.contains(id) => {
                    lease.node == self.context.owner.node
                }
                (ShardingStrategy::Static(shard), _) => shard.contains(id),
                (ShardingStrategy::Live, _) => {
                    let level = || self.required_level(cached, dependencies.keys());
                    view.live.assign(id, owner, level).as_ref() == Some(&self.context.guid)
                }
            },
        };
        is_assigned_here.then(|| DesiredWorkflow {
            revision: WorkflowRevision {
                kind,
                ..cached.revision
            },
            dependencies,
            document: cached.document.clone(),
            lease: None,
            orders: cached.orders.clone(),
            should_drain: cached.should_drain,
            problem,
            group: group.flatten(),
            may_leave_cluster_buffer,
            is_movable,
        })
    }

    async fn read_workflows(&mut self) -> Result<(), registry::RegistryError> {
        let objects = self.context.registry().all(ObjectKind::Workflow).await?;
        let ids: HashSet<&str> = objects.iter().map(|object| &*object.key.id).collect();
        self.workflows.retain(|id, _| ids.contains(id.as_str()));
        self.completions.retain(&ids);
        for object in &objects {
            let cached = self.workflows.get(&*object.key.id);
            if cached.is_some_and(|cached| cached.revision.revision == object.version) {
                continue;
            }
            // A corrupt object must not block the others. It reads as empty, and therefore as
            // inactive.
            let mut document = read_document(object);
            let active = WorkflowRef::from(&document).is_active();
            let should_drain = document.get(registry::DRAINING) == Some(&Value::Bool(true));
            document.remove("active");
            let version = WorkflowRef::from(&document).version();
            for name in registry::MANAGED_FIELDS {
                document.remove(name);
            }
            let cached = CachedWorkflowObject {
                revision: WorkflowRevision {
                    revision: object.version,
                    version: version.unwrap_or_default(),
                    kind: RunKind::Regular,
                },
                references: ConnectorReferences::of(&document),
                orders: Arc::new(
                    saved_orders(&self.context, &object.key.id, version.unwrap_or_default())
                        .await?,
                ),
                has_local_state: hermod_engine::has_local_state(&document),
                document: Arc::new(strip_presentation(document)),
                active,
                should_drain,
                required_level: OnceLock::new(),
            };
            self.workflows.insert(object.key.id.to_string(), cached);
        }
        Ok(())
    }

    async fn read_dependencies(&mut self) -> Result<(), registry::RegistryError> {
        let mut seen = HashSet::new();
        let mut objects = list_connections(self.context.registry()).await?;
        for kind in [ObjectKind::Source, ObjectKind::Sink, ObjectKind::Schema] {
            objects.extend(self.context.registry().all(kind).await?);
        }

        for object in objects {
            let cached = self.dependencies.get(&object.key);
            if cached.is_none_or(|dependency| dependency.revision != object.version) {
                let document = strip_presentation(read_document(&object));
                let unchanged = cached.filter(|dependency| *dependency.document == document);
                let dependency = CachedDependency {
                    revision: object.version,
                    last_changed: unchanged
                        .map_or(object.version, |dependency| dependency.last_changed),
                    document: Arc::new(document),
                    required_level: OnceLock::new(),
                };
                self.dependencies.insert(object.key.clone(), dependency);
            }
            seen.insert(object.key);
        }
        self.dependencies.retain(|key, _| seen.contains(key));
        Ok(())
    }

    /// Reads which workflows have completed, on any node.
    async fn read_completed(&mut self) -> Result<(), registry::RegistryError> {
        for object in self.context.registry().all(ObjectKind::Status).await? {
            self.completions.record_status(&object);
        }
        Ok(())
    }
}

/// Returns an object's document. A corrupt one is logged and reads as empty.
fn read_document(object: &StoreObject) -> Map<String, Value> {
    RegistryEntity::read(object).map_or_else(
        |error| {
            tracing::error!(key = %object.key, %error, "skipping corrupt object in the metadata store");
            Map::new()
        },
        |entity| entity.document,
    )
}

/// Returns a workflow's dead letters if this node has its current buffer.
fn owned_dead_letters(
    context: &PlatformContext,
    id: &str,
    lease: Option<&Lease>,
) -> Option<DeadLetterQueue> {
    let is_owned = context.engine.cluster_log(id).is_some()
        || lease.is_some_and(|lease| lease.node == context.owner.node);
    is_owned.then(|| context.engine.dead_letters(id))?
}
