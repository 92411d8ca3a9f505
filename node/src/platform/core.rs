//! What every part of a node over a metadata store shares.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use hermod_api::platform::Direction;
use hermod_engine::{Engine, Tasks};
use hermod_storage::{Key, Kind, Lease, Owner, Read, Store, StoreKey, registry::Registry};
use hermod_wal::Log;
use serde_json::{Map, Value};

use super::{
    assignment::Division,
    catalog, history,
    leases::Leases,
    metadata::Metadata,
    paths::Paths,
    reads::{CONNECTORS, Reads},
};
use crate::dead_letters::{self, Disk};
pub(super) use hermod_storage::registry::lease_of;

/// A node over a metadata store.
pub(super) struct Core {
    /// Its name in the cluster.
    pub(super) name: String,
    /// The id of its worker.
    pub(super) guid: String,
    /// What people are told of its worker beside that.
    pub(super) labels: Map<String, Value>,
    pub(super) mode: Mode,
    /// How its worker divides workflows with others.
    pub(super) division: Division,
    pub(super) owner: Owner,
    /// What the members of the cluster read.
    pub(super) reads: Reads,
    pub(super) metadata: Metadata,
    pub(super) engine: Engine,
    pub(super) log: Log,
    pub(super) letters: Disk,
    pub(super) history: history::Keeper,
    pub(super) leases: Arc<Leases>,
    pub(super) key: OnceLock<StoreKey>,
    pub(super) ttl: Duration,
    pub(super) drain_timeout: Duration,
    pub(super) tasks: Tasks,
    pub(super) paths: Arc<Paths>,
}

/// What a node is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    /// The API, and no workflow.
    Api,
    /// The API and a worker.
    Standalone,
    /// A worker.
    Worker,
}

impl Mode {
    pub(super) fn parse(text: &str) -> Option<Self> {
        match text {
            "api" => Some(Self::Api),
            "standalone" => Some(Self::Standalone),
            "worker" => Some(Self::Worker),
            _ => None,
        }
    }

    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Api => "api",
            Self::Standalone => "standalone",
            Self::Worker => "worker",
        }
    }

    pub(super) fn has_worker(self) -> bool {
        self != Self::Api
    }

    pub(super) fn has_api(self) -> bool {
        self != Self::Worker
    }
}

impl Core {
    pub(super) fn registry(&self) -> &Registry {
        &self.metadata.registry
    }

    pub(super) fn store(&self) -> &Arc<dyn Store> {
        &self.metadata.store
    }

    /// Returns a workflow's lease as this node knows it.
    pub(super) async fn lease(&self, workflow: &str) -> Option<Lease> {
        let lease = self.store().lease(&lease_of(workflow), Read::Local).await;
        lease.ok().flatten()
    }

    /// Returns whether a workflow is another node's, or was when it last ran: what this node has of it is overtaken.
    pub(super) async fn runs_elsewhere(&self, workflow: &str) -> bool {
        let lease = self.lease(workflow).await;
        lease.is_some_and(|lease| lease.node != self.owner.node)
    }

    /// Returns whether a question is to change dead letters of a workflow that is another node's.
    pub(super) async fn is_elsewhere(&self, question: &dead_letters::Question) -> bool {
        match question.changes() {
            Some(workflow) => self.runs_elsewhere(workflow).await,
            None => false,
        }
    }

    /// Returns this node's id, as documents have it.
    pub(super) fn node_hex(&self) -> String {
        hex(self.owner.node)
    }

    /// Opens the secrets of a source's or sink's document.
    pub(super) fn unsealed(&self, owner: &Key, mut document: Value) -> Result<Value, String> {
        let Some(key) = self.key.get() else {
            return Err("this node has not got the store's key yet".to_owned());
        };
        key.unseal_all(&mut document, &owner.to_string())
            .map_err(|error| format!("a secret of {owner} {error}"))?;
        Ok(document)
    }

    /// Returns the sinks that one writes through, their secrets open.
    pub(super) async fn members_of(
        &self,
        direction: Direction,
        document: &Value,
    ) -> Result<Vec<Value>, String> {
        let mut members = Vec::new();
        for key in catalog::members_of(direction, document) {
            let found = self.registry().get(key.kind, &key.id).await;
            let found = found.map_err(|error| error.to_string())?;
            members.push(self.unsealed(&key, Value::Object(found.document))?);
        }
        Ok(members)
    }

    /// Gives a source or sink the keys that new ones have, once every member knows them.
    pub(super) fn complete_new(
        &self,
        direction: Direction,
        document: &mut Map<String, Value>,
        before: Option<&Map<String, Value>>,
    ) {
        if self.reads.all_read(CONNECTORS) {
            catalog::complete_new(direction, document, before);
        }
    }

    /// Opens the secrets of a bundle.
    pub(super) fn unsealed_bundle(&self, mut bundle: Value) -> Result<Value, String> {
        for (side, kind) in [("sources", Kind::Source), ("sinks", Kind::Sink)] {
            let parts = bundle.get_mut(side).and_then(Value::as_array_mut);
            for part in parts.into_iter().flatten() {
                let id = part.get("id").and_then(Value::as_str).unwrap_or_default();
                let owner = Key::new(kind, id);
                *part = self.unsealed(&owner, part.take())?;
            }
        }
        Ok(bundle)
    }
}

/// Returns a node's id as documents have it.
pub(super) fn hex(node: u64) -> String {
    format!("{node:016x}")
}

/// Reads a node's id as documents have it.
pub(super) fn of_hex(text: &str) -> Option<u64> {
    u64::from_str_radix(text, 16).ok()
}
