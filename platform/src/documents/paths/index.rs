//! The endpoints of all stored sources and sinks, and the workflows that use them.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    fmt,
};

use hermod_model::document::{BundleRef, WorkflowRef};
use hermod_sdk::PushProtocol;
use hermod_storage::{
    ObjectKey, ObjectKind, ReadConsistency, Revision, StoreObject,
    registry::{self, ConnectorReferences, MetadataRegistry, RegistryEntity},
};
use serde_json::{Map, Value};

use crate::documents::{
    catalog,
    running_version::{self, RunningVersion},
};

/// An external endpoint of a workflow. At most one workflow holds it at a time.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum WorkflowEndpoint {
    /// The path of a push source.
    Path(PushProtocol, String),
    /// A stream that a sink publishes to subscribers.
    Stream(String),
    /// A queue that consumers pull from.
    Queue(String),
}

impl fmt::Display for WorkflowEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Path(_, path) => write!(f, "path `{path}`"),
            Self::Queue(name) => write!(f, "queue `{name}`"),
            Self::Stream(name) => write!(f, "stream `{name}`"),
        }
    }
}

/// The index entry of a source or sink.
pub(super) struct IndexedConnector {
    pub(super) endpoint: Option<WorkflowEndpoint>,
    /// The member sinks that a sink writes through.
    pub(super) members: BTreeSet<ObjectKey>,
    /// Whether it is a source that cannot provide its messages again.
    is_read_once: bool,
}

impl IndexedConnector {
    pub(super) fn from_document(kind: ObjectKind, document: &Map<String, Value>) -> Self {
        if kind == ObjectKind::Sink {
            return Self {
                endpoint: catalog::stream(document)
                    .map(WorkflowEndpoint::Stream)
                    .or_else(|| catalog::queue(document).map(WorkflowEndpoint::Queue)),
                members: registry::members_of(document),
                is_read_once: false,
            };
        }
        let path = catalog::push_path(document);
        Self {
            endpoint: path.map(|(protocol, path)| WorkflowEndpoint::Path(protocol, path)),
            members: BTreeSet::new(),
            is_read_once: !catalog::is_rereadable(document),
        }
    }
}

/// The index entry of a workflow: the sources and sinks that it references.
pub(super) struct IndexedWorkflow {
    pub(super) is_active: bool,
    /// Whether it acknowledges pushed messages only once its sinks have them.
    pub(super) awaits_delivery: bool,
    /// Whether it acknowledges from a file or cluster buffer; `None` if its sources decide.
    is_durable: Option<bool>,
    pub(super) keys: Vec<ObjectKey>,
}

impl IndexedWorkflow {
    pub(super) fn from_document(document: &Map<String, Value>) -> Self {
        let workflow = WorkflowRef::from(document);
        let is =
            |text: Option<&str>, name| text.is_some_and(|text| text.eq_ignore_ascii_case(name));
        let buffer_type = workflow.buffer().kind();
        let level = workflow.acknowledge();
        let awaits_delivery = is(level, "delivered") || is(buffer_type, "ring");
        let is_elsewhere = ["ring_buffer", "nats", "kafka"]
            .into_iter()
            .any(|name| is(buffer_type, name));
        let is_durable = if awaits_delivery || is_elsewhere {
            Some(false)
        } else {
            (is(level, "durable") || is(level, "replicated")).then_some(true)
        };

        Self {
            is_active: workflow.is_active(),
            awaits_delivery,
            is_durable,
            keys: ConnectorReferences::of(document).keys(),
        }
    }

    /// Returns the workflow's endpoints, each with the key of its source or sink.
    pub(super) fn endpoints<'a>(
        &'a self,
        part: impl Fn(&ObjectKey) -> Option<&'a IndexedConnector>,
    ) -> Vec<(&'a ObjectKey, &'a WorkflowEndpoint)> {
        let connectors = self.keys.iter().filter_map(&part);
        let keys = self
            .keys
            .iter()
            .chain(connectors.flat_map(|part| &part.members));
        keys.filter_map(|key| Some((key, part(key)?.endpoint.as_ref()?)))
            .collect()
    }
}

/// An incremental index of endpoints. Each object is parsed once per revision.
#[derive(Default)]
pub(super) struct EndpointIndex {
    revisions: HashMap<ObjectKey, Revision>,
    connectors: HashMap<ObjectKey, IndexedConnector>,
    pub(super) workflows: HashMap<String, IndexedWorkflow>,
    /// The endpoints of the versions that run because their successors cannot start, by workflow.
    fallbacks: HashMap<String, Vec<(ObjectKey, WorkflowEndpoint)>>,
}

impl EndpointIndex {
    pub(super) fn connector(&self, key: &ObjectKey) -> Option<&IndexedConnector> {
        self.connectors.get(key)
    }

    /// Returns the endpoints that an earlier version of a workflow still serves (I16).
    pub(super) fn fallback_endpoints(
        &self,
        workflow: &str,
    ) -> impl Iterator<Item = (&ObjectKey, &WorkflowEndpoint)> {
        let endpoints = self.fallbacks.get(workflow).into_iter().flatten();
        endpoints.map(|(key, endpoint)| (key, endpoint))
    }

    /// Returns whether a workflow acknowledges messages once a file or cluster buffer has them.
    pub(super) fn is_durable(&self, workflow: &IndexedWorkflow) -> bool {
        workflow.is_durable.unwrap_or_else(|| {
            workflow
                .keys
                .iter()
                .filter_map(|key| self.connector(key))
                .any(|connector| connector.is_read_once)
        })
    }

    /// Updates the index from this node's replica of the store.
    pub(super) async fn refresh(
        &mut self,
        registry: &MetadataRegistry,
    ) -> Result<(), registry::RegistryError> {
        let mut present = HashSet::with_capacity(self.revisions.len());
        // Read workflows first, so that all of their sources are visible afterward.
        for kind in [ObjectKind::Workflow, ObjectKind::Source, ObjectKind::Sink] {
            for object in registry.all(kind).await? {
                if self.revisions.get(&object.key) != Some(&object.version) {
                    // Parsing many documents without yielding would starve the store's tasks.
                    tokio::task::yield_now().await;
                    // The worker reports corrupt objects; one must not hide the endpoints of the
                    // others.
                    let entity = RegistryEntity::read(&object);
                    let document = entity.map_or_default(|entity| entity.document);
                    self.insert(&object.key, &document);
                    self.revisions.insert(object.key.clone(), object.version);
                }
                present.insert(object.key);
            }
        }
        let removed = self.revisions.extract_if(|key, _| !present.contains(key));
        for (key, _) in removed {
            if key.kind == ObjectKind::Workflow {
                self.workflows.remove(&*key.id);
            } else {
                self.connectors.remove(&key);
            }
        }

        let prefix = running_version::PREFIX;
        self.fallbacks = registry
            .list_by_prefix(ObjectKind::Setting, prefix, ReadConsistency::Local)
            .await?
            .iter()
            .filter_map(|copy| {
                let workflow = copy.key.id.strip_prefix(prefix)?;
                Some((workflow.to_owned(), endpoints_of_copy(copy)?))
            })
            .collect();
        Ok(())
    }

    pub(super) fn insert(&mut self, key: &ObjectKey, document: &Map<String, Value>) {
        if key.kind == ObjectKind::Workflow {
            let workflow = IndexedWorkflow::from_document(document);
            self.workflows.insert(key.id.to_string(), workflow);
        } else {
            let connector = IndexedConnector::from_document(key.kind, document);
            self.connectors.insert(key.clone(), connector);
        }
    }
}

fn endpoints_of_copy(copy: &StoreObject) -> Option<Vec<(ObjectKey, WorkflowEndpoint)>> {
    let running: RunningVersion = serde_json::from_slice(&copy.document).ok()?;
    let bundle: Value = serde_json::from_str(&running.bundle).ok()?;
    let sources = BundleRef::from(&bundle)
        .sources()
        .map(|part| (ObjectKind::Source, part));
    let sinks = BundleRef::from(&bundle)
        .sinks()
        .map(|part| (ObjectKind::Sink, part));

    let endpoints = sources.chain(sinks).filter_map(|(kind, part)| {
        let endpoint = IndexedConnector::from_document(kind, part.members()?).endpoint?;
        Some((ObjectKey::new(kind, part.id()?), endpoint))
    });
    Some(endpoints.collect())
}
