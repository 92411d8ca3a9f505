//! The endpoints of all stored sources and sinks, and the workflows that use them.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    fmt,
};

use hermod_sdk::PushProtocol;
use hermod_storage::{
    Key, Kind, Revision,
    registry::{self, Entity, References, Registry},
};
use serde_json::{Map, Value};

use crate::platform::catalog;

/// Where a workflow is reached. One workflow holds it at a time.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(in crate::platform) enum Endpoint {
    /// The path of a push source.
    Path(PushProtocol, String),
    /// The stream of a sink that clients read.
    Stream(String),
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Path(_, path) => write!(f, "path `{path}`"),
            Self::Stream(name) => write!(f, "stream `{name}`"),
        }
    }
}

/// What a source or sink contributes.
pub(super) struct IndexedPart {
    pub(super) endpoint: Option<Endpoint>,
    /// The sinks that a sink writes through.
    pub(super) members: BTreeSet<Key>,
}

impl IndexedPart {
    pub(super) fn of(kind: Kind, document: &Map<String, Value>) -> Self {
        if kind == Kind::Sink {
            return Self {
                endpoint: catalog::stream(document).map(Endpoint::Stream),
                members: registry::members_of(document),
            };
        }
        let path = catalog::push_path(document);
        Self {
            endpoint: path.map(|(protocol, path)| Endpoint::Path(protocol, path)),
            members: BTreeSet::new(),
        }
    }
}

/// The sources and sinks that a workflow names.
pub(super) struct IndexedWorkflow {
    pub(super) is_active: bool,
    pub(super) keys: Vec<Key>,
}

impl IndexedWorkflow {
    pub(super) fn of(document: &Map<String, Value>) -> Self {
        Self {
            is_active: document.get("active") == Some(&Value::Bool(true)),
            keys: References::of(document).keys(),
        }
    }

    /// Returns its endpoints, each with the source or sink that has it.
    pub(super) fn endpoints<'a>(
        &'a self,
        part: impl Fn(&Key) -> Option<&'a IndexedPart>,
    ) -> Vec<(&'a Key, &'a Endpoint)> {
        let parts = self.keys.iter().filter_map(&part);
        let keys = self.keys.iter().chain(parts.flat_map(|part| &part.members));
        keys.filter_map(|key| Some((key, part(key)?.endpoint.as_ref()?)))
            .collect()
    }
}

/// Each object is parsed once per revision.
#[derive(Default)]
pub(super) struct EndpointIndex {
    revisions: HashMap<Key, Revision>,
    parts: HashMap<Key, IndexedPart>,
    pub(super) workflows: HashMap<String, IndexedWorkflow>,
}

impl EndpointIndex {
    pub(super) fn part(&self, key: &Key) -> Option<&IndexedPart> {
        self.parts.get(key)
    }

    /// Brings the index up to date with this node's copy of the store.
    pub(super) async fn refresh(&mut self, registry: &Registry) -> Result<(), registry::Error> {
        let mut present = HashSet::with_capacity(self.revisions.len());
        // Workflows come first, so that every source of theirs is seen.
        for kind in [Kind::Workflow, Kind::Source, Kind::Sink] {
            for object in registry.all(kind).await? {
                if self.revisions.get(&object.key) != Some(&object.version) {
                    // Parsing many documents in a row would keep the store's tasks waiting.
                    tokio::task::yield_now().await;
                    // The worker reports a damaged object; it must not hide the others' endpoints.
                    let entity = Entity::read(&object);
                    let document = entity.map(|entity| entity.document).unwrap_or_default();
                    self.insert(&object.key, &document);
                    self.revisions.insert(object.key.clone(), object.version);
                }
                present.insert(object.key);
            }
        }
        let removed = self.revisions.extract_if(|key, _| !present.contains(key));
        for (key, _) in removed {
            if key.kind == Kind::Workflow {
                self.workflows.remove(&*key.id);
            } else {
                self.parts.remove(&key);
            }
        }
        Ok(())
    }

    pub(super) fn insert(&mut self, key: &Key, document: &Map<String, Value>) {
        if key.kind == Kind::Workflow {
            let workflow = IndexedWorkflow::of(document);
            self.workflows.insert(key.id.to_string(), workflow);
        } else {
            let part = IndexedPart::of(key.kind, document);
            self.parts.insert(key.clone(), part);
        }
    }
}
