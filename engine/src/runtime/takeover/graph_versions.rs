//! Stores which steps each part of a backlog gets.
//!
//! Versions are registers rather than stream records, because a
//! long-lived record would pin its log segment and all later ones.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use hermod_wal::{Batch, Log};

use super::{StartError, compile, corrupt};
use crate::{
    buffer::former_steps::StoredGraph,
    delivery::dispatcher::GraphVersions,
    graph::{backlog_obstacle, stateful_kind},
    plan::{ExecutionPlan, GraphDocument},
    storage::{keys, log::stored_number},
};

/// Maximum bytes of a graph version per register.
const PART_BYTES: usize = 60 << 10;

/// The graph versions of one buffer.
#[derive(Clone, Default)]
pub(crate) struct GraphHistory {
    /// Each version by the first sequence number that it applies to.
    versions: BTreeMap<u64, GraphDocument>,
    /// The ID of the latest backlog update that was applied, or 0.
    pub(crate) backlog_update: u64,
}

impl GraphHistory {
    pub(crate) fn read(log: &Log, scope: &str) -> Result<Self, StartError> {
        let prefix = keys::graphs(scope);
        let registers: BTreeMap<String, Bytes> = log.registers(&prefix).into_iter().collect();

        let mut texts: BTreeMap<u64, Vec<u8>> = BTreeMap::new();
        for (name, part) in &registers {
            let from = version_of(name, &prefix)
                .ok_or_else(|| corrupt(name, &"invalid graph version key"))?;
            texts.entry(from).or_default().extend_from_slice(part);
        }
        let mut versions = BTreeMap::new();
        for (from, text) in texts {
            versions.insert(
                from,
                GraphDocument::from_stored(&text).map_err(|error| corrupt(&prefix, &error))?,
            );
        }

        let backlog_update = stored_number(log, &keys::backlog_update(scope)).unwrap_or(0);
        Ok(Self {
            versions,
            backlog_update,
        })
    }

    /// Forgets the versions that end before a message.
    pub(crate) fn forget_before(&mut self, seq: u64) {
        if let Some((&first, _)) = self.versions.range(..=seq).next_back() {
            self.versions = self.versions.split_off(&first);
        }
    }

    pub(super) fn forget_all(&mut self) {
        self.versions.clear();
    }

    pub(crate) fn rename_sink(&mut self, from: &str, to: &str) {
        for graph in self.versions.values_mut() {
            graph.rename_sink(from, to);
        }
    }

    pub(crate) fn has_stateful_step(&self, id: &str) -> bool {
        let mut steps = self.versions.values().flat_map(|graph| &graph.nodes);
        steps.any(|step| step.id == id && stateful_kind(&step.kind).is_some())
    }

    pub(crate) fn stored_versions(&self) -> Vec<(u64, StoredGraph)> {
        let versions = self.versions.iter();
        versions
            .map(|(from, graph)| (*from, StoredGraph(graph.clone())))
            .collect()
    }

    /// Gives other steps to the version that starts at `from`.
    pub(crate) fn replace(&mut self, from: u64, graph: &GraphDocument) {
        self.versions.insert(from, graph.clone());
    }

    pub(crate) fn restore(&mut self, versions: &[(u64, StoredGraph)]) {
        let versions = versions.iter();
        self.versions = versions
            .map(|(from, StoredGraph(graph))| (*from, graph.clone()))
            .collect();
    }

    /// Makes a graph the version of the messages from `end` on.
    pub(super) fn continue_with(&mut self, graph: &GraphDocument, end: u64) {
        self.versions.retain(|from, _| *from < end);
        self.versions.insert(end, graph.clone());

        let mut previous: Option<GraphDocument> = None;
        self.versions
            .retain(|_, graph| previous.replace(graph.clone()).as_ref() != Some(graph));
    }

    /// Returns the steps that a message gets.
    pub(super) fn steps_at(&self, seq: u64) -> Option<&GraphDocument> {
        let own = self.versions.range(..=seq).next_back();
        own.or(self.versions.first_key_value())
            .map(|(_, graph)| graph)
    }

    /// Returns the first sequence number of each version.
    pub(crate) fn changes(&self) -> impl Iterator<Item = u64> {
        self.versions.keys().copied()
    }

    pub(super) fn into_latest(self) -> Option<GraphDocument> {
        self.versions.into_values().next_back()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.versions.is_empty()
    }

    pub(super) fn compile(
        &self,
        plan: &ExecutionPlan,
        scope: &str,
    ) -> Result<GraphVersions, StartError> {
        let current = compile(&plan.graph, plan).map_err(StartError::Graph)?;
        let mut compiled = Vec::new();
        for (from, document) in &self.versions {
            let mut graph =
                compile(document, plan).map_err(|error| corrupt(&keys::graphs(scope), &error))?;
            graph.adopt_settings(&current);
            compiled.push((*from, Arc::new(graph)));
        }

        let mut versions = GraphVersions::new(compiled);
        for (document, end) in self.versions.values().zip(self.versions.keys().skip(1)) {
            if backlog_obstacle(document, &plan.graph).is_some() {
                versions.locked_until = *end;
            }
        }
        Ok(versions)
    }

    /// Adds the registers to the takeover's write.
    pub(crate) fn record(&self, log: &Log, scope: &str, batch: &mut Batch) {
        let mut obsolete: BTreeMap<String, Bytes> =
            log.registers(&keys::graphs(scope)).into_iter().collect();
        for (from, graph) in &self.versions {
            let text = serde_json::to_vec(graph).expect("a graph has only JSON values");
            for (part, bytes) in text.chunks(PART_BYTES).enumerate() {
                let name = keys::graph_part(scope, *from, part);
                // The same write may have removed a fenced buffer's register of that name.
                obsolete.remove(&name);
                batch.set(&name, bytes);
            }
        }

        for name in obsolete.keys() {
            batch.unset(name);
        }
        let name = keys::backlog_update(scope);
        if self.backlog_update > 0 || log.register(&name).is_some() {
            batch.set(&name, &self.backlog_update.to_le_bytes());
        }
    }
}

/// Returns the first sequence number of the version that a register belongs to.
fn version_of(name: &str, prefix: &str) -> Option<u64> {
    name.strip_prefix(prefix)?.split('/').next()?.parse().ok()
}
