//! Carries over what tells which messages a fix or a replay routes to a sink that has passed them.

use std::{collections::BTreeMap, sync::Arc};

use hermod_wal::{Batch, Log};

use super::{StartError, compile, corrupt, graph_versions::GraphHistory};
use crate::{
    buffer::former_steps::{FormerSteps, ReplacedSteps, RouteAges, StoredGraph},
    delivery::dispatcher::{BacklogUpdate, GraphVersions, Rerouting},
    graph::{SinkSet, routes::routes, stateful_kind, stranded_lookup},
    plan::{ExecutionPlan, follows_row_exits, stores_rows},
    primitives::clock,
    storage::{keys, parked, settled::SettledRanges},
};

pub(super) struct PassedMessages {
    former: FormerSteps,
    routes: RouteAges,
}

/// How far the sinks of a buffer have come.
pub(super) struct SinkProgress<'a> {
    pub(super) log: &'a Log,
    pub(super) scope: &'a str,
    pub(super) cursors: &'a [u64],
    pub(super) settled: &'a [SettledRanges],
    /// The sequence number of the buffer's next message.
    pub(super) end: u64,
}

pub(crate) fn read_former_steps(log: &Log, scope: &str) -> Result<FormerSteps, StartError> {
    FormerSteps::read(log, scope).map_err(|error| corrupt(&keys::former_steps(scope), &error))
}

impl PassedMessages {
    /// Continues what a buffer has stored. `oldest` is its oldest undelivered message.
    pub(super) fn new(
        log: &Log,
        plan: &ExecutionPlan,
        mut former: FormerSteps,
        oldest: u64,
    ) -> Self {
        former.forget_before(oldest);
        Self {
            former,
            routes: RouteAges::continued(log, &plan.id, &plan.graph, clock::now_ms()),
        }
    }

    /// Notes how far the sinks have come under the versions that this start replaces.
    pub(super) fn add_update(
        &mut self,
        plan: &ExecutionPlan,
        versions: Vec<(u64, StoredGraph)>,
        progress: &SinkProgress<'_>,
    ) {
        if versions.is_empty() {
            return;
        }

        let mut update = ReplacedSteps {
            versions,
            passed: BTreeMap::new(),
            parked_from: BTreeMap::new(),
            end: progress.end,
        };
        for (index, sink) in plan.sinks.iter().enumerate() {
            let ranges =
                std::iter::once(0..progress.cursors[index]).chain(progress.settled[index].ranges());
            update.passed.insert(sink.id.clone(), ranges.collect());
            if let Some(seq) = parked::oldest(progress.log, progress.scope, &sink.id) {
                update.parked_from.insert(sink.id.clone(), seq);
            }
        }
        self.former.add(update);
    }

    pub(super) fn record(&self, log: &Log, plan: &ExecutionPlan, scope: &str, batch: &mut Batch) {
        self.former.record(log, scope, batch);
        if *plan.id == *scope {
            self.routes.record(scope, batch);
        }
    }

    pub(super) fn compile(&self, plan: &ExecutionPlan, graphs: &GraphHistory) -> Rerouting {
        // The backlog need not have the steps of the version that runs.
        let current = graphs.stored_versions();
        let row_sinks = SinkSet::all(plan.sinks.len()).filter(|index| {
            let sink = &plan.sinks[index];
            let terms = sink.factory.terms();
            let keeps_rows =
                stores_rows(&*sink.factory) || terms.overwrites_rows || follows_row_exits(&terms);
            keeps_rows && terms.requests.is_none() && stateful_kind(sink.kind).is_none()
        });

        let mut updates: Vec<BacklogUpdate> = (self.former.0.iter())
            .map(|update| compile_update(update, plan, &current))
            .collect();
        // A sink may have dropped a parked message under steps that have come and gone since.
        let mut changed_later = SinkSet::default();
        for update in updates.iter_mut().rev() {
            let has_parked = changed_later.filter(|sink| update.parked_from[sink].is_some());
            changed_later = changed_later.union(update.changed);
            update.changed = update.changed.union(has_parked);
        }

        Rerouting::new(
            updates,
            plan.sinks
                .iter()
                .map(|sink| self.routes.of(&sink.id))
                .collect(),
            row_sinks,
        )
    }
}

fn compile_update(
    update: &ReplacedSteps,
    plan: &ExecutionPlan,
    current: &[(u64, StoredGraph)],
) -> BacklogUpdate {
    let current: Vec<_> = current
        .iter()
        .map(|(_, StoredGraph(graph))| routes(graph))
        .collect();
    let all = SinkSet::all(plan.sinks.len());
    let mut changed = SinkSet::default();
    let mut compiled = Vec::new();
    for (from, StoredGraph(graph)) in &update.versions {
        let former = routes(graph);
        changed = changed.union(all.filter(|index| {
            let id = &plan.sinks[index].id;
            current
                .iter()
                .any(|routes| former.get(id) != routes.get(id))
        }));
        let runnable = compile(graph, plan)
            .ok()
            .filter(|_| stranded_lookup(graph, plan).is_none());
        compiled.push(runnable.map(|graph| (*from, Arc::new(graph))));
    }

    let former = compiled
        .into_iter()
        .collect::<Option<Vec<_>>>()
        .map(GraphVersions::new);
    if let Some(former) = &former {
        former.connect(&plan.lookup_sources);
    }
    let sinks = plan.sinks.iter();
    BacklogUpdate {
        former,
        has_timed_out: false.into(),
        parked_from: sinks
            .clone()
            .map(|sink| update.parked_from.get(&sink.id).copied())
            .collect(),
        passed: sinks
            .map(|sink| update.passed.get(&sink.id).cloned().unwrap_or_default())
            .collect(),
        changed,
    }
}
