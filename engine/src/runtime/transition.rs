//! Plans what a version of a workflow does to the messages that earlier ones have accepted (I16).
//!
//! [`Transition::plan`] is pure. It runs twice for an edit: on the owner before the save, where
//! [`summary`] puts it in words, and in the takeover, which commits it. The backlog moves in between,
//! so the second plan may refuse what the first has accepted. The running version then goes on.

mod key_effects;
mod renaming;
mod state;
mod summary;

use std::collections::{BTreeMap, BTreeSet};

use hermod_model::resources::SavedSinkOrder;
use hermod_sdk::Text;

use super::takeover::{StartError, graph_versions::GraphHistory};
use crate::{
    buffer::former_steps::{StoredGraph, has_steps_of},
    graph::{BacklogObstacle, backlog_obstacle, stateful_kind, step_moved_before, stranded_lookup},
    plan::{BufferPlan, ExecutionPlan},
    storage::keys,
};
pub(crate) use state::{BacklogState, SinkBacklog};
pub(crate) use summary::EditCircumstances;

/// What users have asked to become of a backlog.
#[derive(Clone, Debug, Default)]
pub(crate) struct EditOrders {
    /// The ID of the latest request to give it the new steps, or 0.
    pub(crate) backlog_update: u64,
    /// Oldest first.
    pub(crate) sinks: Vec<SavedSinkOrder>,
    /// The sinks whose backlogs the node discards whenever they are removed.
    pub(crate) droppable: Vec<Text>,
    pub(crate) fallback: Option<Fallback>,
    pub(crate) source: Option<hermod_model::operations::SourceOrder>,
}

/// The return of a version whose successor has failed to start.
#[derive(Clone, Debug)]
pub(crate) struct Fallback {
    pub(crate) version: u64,
    /// The only sinks that it may deliver to, if its steps are to be replaced in the backlog.
    pub(crate) unhalted: Option<BTreeSet<String>>,
}

impl EditOrders {
    /// Returns the ID of the latest order for a sink that counts as followed after a start. A fallback undoes
    /// what its successor has followed, so that one follows it again.
    fn followed_after(&self, followed: u64) -> u64 {
        let orders = self.sinks.iter();
        match &self.fallback {
            None => orders.map(|saved| saved.id).fold(followed, u64::max),
            Some(fallback) => orders
                .filter(|saved| saved.version > fallback.version)
                .map(|saved| saved.id - 1)
                .fold(followed, u64::min),
        }
    }
}

/// The effects of starting a version.
pub(crate) struct Transition {
    pub(crate) removals: Vec<SinkRemoval>,
    /// The sinks that start at the end of the buffer.
    pub(crate) added: Vec<Text>,
    /// The parts of the backlog that were accepted with other steps, oldest first.
    pub(crate) parts: Vec<BacklogPart>,
    /// The steps that the backlog has afterward.
    pub(crate) graphs: GraphHistory,
    /// Those that it had before, if any of its messages get others.
    pub(crate) replaced: Vec<(u64, StoredGraph)>,
    /// The ID of the latest order that has been followed.
    pub(crate) followed_order: u64,
    /// A former ID that the version uses again, with the sink that still has records parked under it.
    pub(crate) taken_id: Option<(Text, Text)>,
    /// What is left in a buffer that the version no longer uses.
    pub(crate) abandoned: Option<SinkBacklog>,
    /// Why messages that a stateful step takes would miss another step.
    pub(crate) bypassed: Option<String>,
}

/// A sink or stateful step that the version lacks.
#[derive(Debug)]
pub(crate) struct SinkRemoval {
    pub(crate) sink: Text,
    pub(crate) messages: u64,
    pub(crate) fate: BacklogFate,
    /// Whether a step with its ID remains, which cannot release what it holds.
    pub(crate) is_replaced: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum BacklogFate {
    /// There is none, or the running version is about to deliver it.
    Delivered,
    Discarded,
    HandedTo(Text),
    /// No order covers it, so the version cannot start.
    Stranded,
}

/// The messages that one version has accepted.
#[derive(Debug)]
pub(crate) struct BacklogPart {
    pub(crate) from: u64,
    pub(crate) until: u64,
    /// Why they must keep their steps.
    pub(crate) obstacle: Option<BacklogObstacle>,
    /// One of those steps whose source the new version lacks.
    pub(crate) stranded_lookup: Option<String>,
    pub(crate) gets_new_steps: bool,
}

impl Transition {
    pub(crate) fn plan(state: &BacklogState, plan: &ExecutionPlan, orders: &EditOrders) -> Self {
        let removals = plan_removals(state, plan, orders);
        let mut transition = Self {
            added: Vec::new(),
            parts: Vec::new(),
            graphs: GraphHistory::default(),
            replaced: Vec::new(),
            followed_order: orders.followed_after(state.followed_order),
            bypassed: None,
            taken_id: None,
            abandoned: None,
            removals,
        };

        let successors: BTreeSet<Text> = transition.renames().map(|(_, to)| to.clone()).collect();
        transition.added = plan
            .sinks
            .iter()
            .filter(|sink| stateful_kind(sink.kind).is_none())
            .map(|sink| sink.id.clone())
            .filter(|id| !state.sinks.contains_key(id) && !successors.contains(id))
            .collect();
        transition.taken_id = transition.find_taken_id(state, plan);
        transition.abandoned = transition.find_abandoned(state, plan);
        let requested = orders.backlog_update;
        transition.continue_graphs(state);
        match &orders.fallback {
            None => transition.plan_steps(state, plan, requested),
            Some(fallback) => {
                if fallback.unhalted.is_some() && state.graphs.backlog_update >= requested {
                    transition.take_back_update(state, plan, requested);
                }
                transition.plan_steps(state, plan, 0);
            }
        }
        transition.bypassed = transition.find_bypassed(state, plan);
        transition
    }

    /// Returns each sink whose backlog is handed over, with its successor.
    pub(crate) fn renames(&self) -> impl Iterator<Item = (&Text, &Text)> {
        self.removals
            .iter()
            .filter_map(|removal| match &removal.fate {
                BacklogFate::HandedTo(successor) => Some((&removal.sink, successor)),
                _ => None,
            })
    }

    pub(crate) fn stranded(&self) -> impl Iterator<Item = &SinkRemoval> {
        let removals = self.removals.iter();
        removals.filter(|removal| removal.fate == BacklogFate::Stranded)
    }

    /// Fails if the version cannot start without losing messages (I3).
    pub(crate) fn ensure_possible(&self, workflow: &str, scope: &str) -> Result<(), StartError> {
        if let Some(left) = &self.abandoned {
            return Err(StartError::Corrupt {
                name: keys::buffer(workflow),
                reason: format!(
                    "has {} undelivered messages. Run the workflow with `buffer: {{ type: file }}` \
                     until they are delivered",
                    left.messages()
                ),
            });
        }
        if let Some(removal) = self.stranded().next() {
            return Err(StartError::RemovedSink {
                sink: removal.sink.to_string(),
                backlog: removal.messages,
            });
        }
        // The steps of an orphaned buffer hold nothing, and its messages have no other way out.
        if let Some(reason) = self.bypassed.clone().filter(|_| scope == workflow) {
            return Err(StartError::Corrupt {
                name: keys::buffer(workflow),
                reason: format!("has messages that need the earlier steps, because {reason}"),
            });
        }
        match &self.taken_id {
            None => Ok(()),
            Some((id, owner)) => Err(StartError::Corrupt {
                name: keys::sink_renames(workflow),
                reason: format!(
                    "reserves the ID `{id}` until sink `{owner}` has delivered what it parked"
                ),
            }),
        }
    }

    /// Returns the backlogs that the version takes over.
    fn kept<'a>(&self, state: &'a BacklogState) -> impl Iterator<Item = &'a SinkBacklog> {
        state.sinks.iter().filter_map(|(id, backlog)| {
            let removal = self.removals.iter().find(|removal| removal.sink == *id);
            let is_kept = removal.is_none_or(|removal| {
                removal.is_replaced || matches!(removal.fate, BacklogFate::HandedTo(_))
            });
            is_kept.then_some(backlog)
        })
    }

    fn find_taken_id(&self, state: &BacklogState, plan: &ExecutionPlan) -> Option<(Text, Text)> {
        let (id, owner) = state.renames.vacant().find(|(id, owner)| {
            plan.has_sink(id)
                && state.parked_ids.contains(*id)
                && !self.renames().any(|rename| rename == (*owner, *id))
        })?;
        Some((id.clone(), owner.clone()))
    }

    /// What a stateful step has taken continues with the new steps after it, so it would miss one that has moved.
    fn find_bypassed(&self, state: &BacklogState, plan: &ExecutionPlan) -> Option<String> {
        let (_, StoredGraph(running)) = state.graphs.stored_versions().pop()?;
        state
            .sinks
            .iter()
            .filter(|(id, _)| state.graphs.has_stateful_step(id))
            .filter(|(_, step)| step.is_left_behind() || !self.replaced.is_empty())
            .find_map(|(id, _)| {
                let kind = step_moved_before(&running, &plan.graph, id)?;
                Some(format!(
                    "a `{kind}` step moves in front of `{id}`, whose messages would then miss it. Add it there \
                     first, and remove the one after `{id}` once they have passed"
                ))
            })
    }

    fn find_abandoned(&self, state: &BacklogState, plan: &ExecutionPlan) -> Option<SinkBacklog> {
        let is_left = match plan.buffer {
            // An earlier release may already have run it with a ring, so that must keep starting.
            BufferPlan::Ring { .. } => state.is_in_use,
            BufferPlan::File { .. } => state.is_moved_by(plan),
        };
        let largest = self
            .kept(state)
            .filter(|backlog| is_left && backlog.is_left_behind())
            .max_by_key(|backlog| backlog.messages());
        largest.cloned()
    }

    /// Returns the sequence number of the oldest message that the version takes over.
    fn oldest(&self, state: &BacklogState) -> u64 {
        let kept = self.kept(state).map(|backlog| backlog.oldest);
        kept.fold(state.end, u64::min)
    }

    fn continue_graphs(&mut self, state: &BacklogState) {
        let mut graphs = state.graphs.clone();
        graphs.forget_before(self.oldest(state));
        for (from, to) in self.renames() {
            graphs.rename_sink(from, to);
        }
        self.graphs = graphs;
    }

    /// Gives each message the steps that it had before a successor failed. That one follows its request
    /// again, which then also reaches what is accepted from now on.
    fn take_back_update(&mut self, state: &BacklogState, plan: &ExecutionPlan, requested: u64) {
        self.graphs.backlog_update = requested.saturating_sub(1);
        let updated = self.graphs.stored_versions();
        if has_steps_of(&updated, &plan.graph) {
            return;
        }

        let mut former = state.former.clone();
        for (from, to) in self.renames() {
            former.rename_sink(from, to);
        }
        if let Some(versions) = former.versions_with(&plan.graph) {
            self.graphs.restore(versions);
            self.graphs.forget_before(self.oldest(state));
            self.replaced = updated;
        }
    }

    /// A message keeps the version that accepted it, unless a user asks for the new one or that version
    /// can no longer run.
    fn plan_steps(&mut self, state: &BacklogState, plan: &ExecutionPlan, requested_update: u64) {
        let oldest = self.oldest(state);
        let mut graphs = std::mem::take(&mut self.graphs);

        let is_requested = requested_update > graphs.backlog_update;
        graphs.backlog_update = graphs.backlog_update.max(requested_update);
        let former = graphs.stored_versions();
        for (index, (from, StoredGraph(graph))) in former.iter().enumerate() {
            if graph.has_same_steps(&plan.graph) {
                graphs.replace(*from, &plan.graph);
                continue;
            }
            let obstacle = backlog_obstacle(graph, &plan.graph);
            let stranded = stranded_lookup(graph, plan);
            let gets_new_steps = obstacle.is_none() && (is_requested || stranded.is_some());
            if gets_new_steps {
                graphs.replace(*from, &plan.graph);
            }
            self.parts.push(BacklogPart {
                from: oldest.max(*from),
                until: former.get(index + 1).map_or(state.end, |(next, _)| *next),
                obstacle,
                stranded_lookup: stranded.map(str::to_owned),
                gets_new_steps,
            });
        }

        let mut parts = self.parts.iter();
        if self.replaced.is_empty() && parts.any(|part| part.gets_new_steps && part.has_messages())
        {
            self.replaced = former;
        }
        self.graphs = graphs;
    }
}

impl BacklogPart {
    pub(crate) fn has_messages(&self) -> bool {
        self.from < self.until
    }
}

fn plan_removals(
    state: &BacklogState,
    plan: &ExecutionPlan,
    orders: &EditOrders,
) -> Vec<SinkRemoval> {
    let mut fates = follow_orders(state, plan, orders);
    let mut removals = Vec::new();
    for (id, backlog) in &state.sinks {
        // A buffer may see a rename only after a new sink has taken the former ID.
        let is_replaced =
            plan.has_sink(id) && !matches!(fates.get(id), Some(BacklogFate::HandedTo(_)));
        if is_replaced && !backlog.holds_without_outlet(id, plan) {
            continue;
        }

        // A fallback takes back the update that has routed messages to the sink.
        let backlog = &SinkBacklog {
            rerouted: if orders.fallback.is_some() {
                0
            } else {
                backlog.rerouted
            },
            ..backlog.clone()
        };
        let ordered = fates.remove(id);
        let fate = match ordered {
            Some(fate) => fate,
            None if backlog.messages() > 0 && orders.droppable.contains(id) => {
                BacklogFate::Discarded
            }
            None if backlog.is_left_behind() => BacklogFate::Stranded,
            None => BacklogFate::Delivered,
        };
        removals.push(SinkRemoval {
            sink: id.clone(),
            messages: if is_replaced {
                backlog.held
            } else {
                backlog.messages()
            },
            fate,
            is_replaced,
        });
    }

    // A sink that has never used this buffer may still have dead letters here.
    fates.retain(|id, fate| !state.sinks.contains_key(id) && *fate != BacklogFate::Discarded);
    removals.extend(fates.into_iter().map(|(sink, fate)| SinkRemoval {
        sink,
        messages: 0,
        fate,
        is_replaced: false,
    }));
    removals
}

/// Returns what the orders that are new to a buffer make of its sinks. A successor may have been
/// renamed or discarded in turn before any version has started.
fn follow_orders(
    state: &BacklogState,
    plan: &ExecutionPlan,
    orders: &EditOrders,
) -> BTreeMap<Text, BacklogFate> {
    let mut fates = BTreeMap::new();
    if orders.fallback.is_some() {
        for (former, latest) in state.renames.vacant() {
            if !state.sinks.contains_key(former) && plan.has_sink(former) && !plan.has_sink(latest)
            {
                fates.insert(latest.clone(), BacklogFate::HandedTo(former.clone()));
            }
        }
    }

    let saved = orders.sinks.iter();
    for SavedSinkOrder { order, .. } in
        saved.filter(|saved| orders.fallback.is_none() && saved.id > state.followed_order)
    {
        let named = BacklogFate::HandedTo(order.sink.clone().into());
        let holder = fates.iter().find(|(_, fate)| **fate == named);
        let sink: Text = holder.map_or_else(|| order.sink.clone().into(), |(id, _)| id.clone());
        let fate = match &order.successor {
            None if state.has_only_replays => continue,
            None => BacklogFate::Discarded,
            Some(successor) => BacklogFate::HandedTo(successor.clone().into()),
        };
        fates.insert(sink, fate);
    }

    let mut successors = BTreeSet::new();
    fates.retain(|id, fate| match fate {
        BacklogFate::HandedTo(successor) => {
            let is_new = plan.sinks.iter().any(|sink| {
                sink.id == *successor
                    && stateful_kind(sink.kind).is_none()
                    && !state.sinks.contains_key(successor)
            });
            let is_sink = !state.graphs.has_stateful_step(id);
            is_new && is_sink && successors.insert(successor.clone())
        }
        _ => true,
    });
    fates
}
