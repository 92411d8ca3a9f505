//! Decides which steps each part of a backlog gets, and stores that.
//!
//! A message keeps the version that accepted it, unless a user has asked for a *backlog update*, or
//! that version can no longer run. Versions are registers rather than stream records, because a
//! long-lived record would pin its log segment and all later ones.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use bytes::Bytes;
use hermod_wal::{Batch, Log};

use super::{StartError, compile, corrupt};
use crate::{
    delivery::dispatcher::GraphVersions,
    graph::{backlog_obstacle, stranded_lookup},
    plan::{ExecutionPlan, GraphDocument},
    storage::keys,
};

/// Maximum bytes of a graph version per register.
const PART_BYTES: usize = 60 << 10;

/// The graph versions of one buffer.
#[derive(Default)]
pub(super) struct GraphHistory {
    /// Each version by the first sequence number that it applies to.
    versions: BTreeMap<u64, GraphDocument>,
    /// The registers that they were read from.
    registers: BTreeMap<String, Bytes>,
    /// The ID of the latest backlog update that was applied, or 0.
    pub(super) backlog_update: u64,
}

impl GraphHistory {
    pub(super) fn read(log: &Log, scope: &str) -> Result<Self, StartError> {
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

        let backlog_update = log
            .register(&keys::backlog_update(scope))
            .and_then(|bytes| bytes.first_chunk().copied())
            .map_or(0, u64::from_le_bytes);
        Ok(Self {
            versions,
            registers,
            backlog_update,
        })
    }

    /// Forgets the versions before a backlog, and replaces those that must or should give way to the plan's.
    pub(super) fn update(
        &mut self,
        plan: &ExecutionPlan,
        backlog: &Range<u64>,
        requested_update: u64,
    ) {
        if let Some((&first, _)) = self.versions.range(..=backlog.start).next_back() {
            self.versions = self.versions.split_off(&first);
        }

        let is_requested = requested_update > self.backlog_update;
        self.backlog_update = self.backlog_update.max(requested_update);
        for (from, graph) in &mut self.versions {
            let stranded = stranded_lookup(graph, plan);
            if *graph == plan.graph || (!is_requested && stranded.is_none()) {
                continue;
            }

            let has_messages = backlog.start.max(*from) < backlog.end;
            if let Some(obstacle) = backlog_obstacle(graph, &plan.graph) {
                if has_messages {
                    tracing::warn!(workflow = %plan.id, from, "part of the backlog keeps its steps, because {obstacle}");
                }
                continue;
            }
            if has_messages {
                tracing::info!(workflow = %plan.id, from, removed_lookup = stranded, "the backlog gets the current steps");
            }
            graph.clone_from(&plan.graph);
        }
    }

    /// Makes a graph the version of the messages from `end` on.
    pub(super) fn continue_with(&mut self, graph: &GraphDocument, end: u64) {
        self.versions.retain(|from, _| *from < end);
        self.versions.insert(end, graph.clone());

        let mut previous: Option<GraphDocument> = None;
        self.versions
            .retain(|_, graph| previous.replace(graph.clone()).as_ref() != Some(graph));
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
        versions.ends_with_plan = self.versions.values().next_back() == Some(&plan.graph);
        for (document, end) in self.versions.values().zip(self.versions.keys().skip(1)) {
            if backlog_obstacle(document, &plan.graph).is_some() {
                versions.locked_until = *end;
            }
        }
        Ok(versions)
    }

    /// Adds the changed registers to the takeover's write.
    pub(super) fn record(&self, scope: &str, batch: &mut Batch) {
        let mut obsolete = self.registers.clone();
        for (from, graph) in &self.versions {
            let text = serde_json::to_vec(graph).expect("a graph has only JSON values");
            for (part, bytes) in text.chunks(PART_BYTES).enumerate() {
                let name = keys::graph_part(scope, *from, part);
                if obsolete.remove(&name).as_deref() != Some(bytes) {
                    batch.set(&name, bytes);
                }
            }
        }

        for name in obsolete.keys() {
            batch.unset(name);
        }
        if self.backlog_update > 0 {
            batch.set(
                &keys::backlog_update(scope),
                &self.backlog_update.to_le_bytes(),
            );
        }
    }
}

/// Returns the first sequence number of the version that a register belongs to.
fn version_of(name: &str, prefix: &str) -> Option<u64> {
    name.strip_prefix(prefix)?.split('/').next()?.parse().ok()
}
