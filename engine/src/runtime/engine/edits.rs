//! Plans edits before they are saved, and passes users' orders to the next start.

use std::collections::BTreeSet;

use hermod_model::{
    operations::{Remedy, SourceOrder},
    resources::{EditPlan, EditRequest, SavedSinkOrder},
};
use hermod_wal::Log;

use super::Engine;
use crate::{
    plan::{ExecutionPlan, WorkflowPlan},
    runtime::{
        pipeline::Workflow,
        takeover::StartError,
        transition::{BacklogState, EditCircumstances, EditOrders, Fallback, Transition},
    },
    state::OperatorPlaceholder,
};

/// What users have ordered along with the versions that are saved so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SavedOrders {
    /// The ID of the latest request to give the backlog the new steps.
    pub backlog_update: Option<u64>,
    /// Oldest first.
    pub sinks: Vec<SavedSinkOrder>,
}

/// A version that is about to be saved or started.
pub struct ProposedEdit<'a> {
    /// The version.
    pub plan: WorkflowPlan,
    /// The orders that come with it.
    pub request: &'a EditRequest,
    /// Earlier ones, which a buffer may have yet to follow.
    pub saved: SavedOrders,
    /// How many messages wait in the buffers of former owners.
    pub orphaned: u64,
    /// Whether it moves the workflow out of the cluster buffer.
    pub leaves_cluster: bool,
}

/// Has the next start of a workflow or orphaned buffer follow those of the orders that are new to it.
pub fn give_orders(engine: &Engine, scope: &str, saved: SavedOrders) {
    engine.orders().insert(scope.into(), saved.into());
}

/// Has the source of a workflow follow an order at its next start.
pub fn give_source_order(engine: &Engine, workflow: &str, order: SourceOrder) {
    engine.orders().entry(workflow.into()).or_default().source = Some(order);
}

/// Returns whether a run's source has produced a position since it followed its order, once it has or the run has ended.
pub async fn source_order_followed(workflow: &Workflow) -> bool {
    tokio::select! {
        biased;
        () = workflow.source_mailbox().order_followed.cancelled() => true,
        _ = workflow.ended() => false,
    }
}

/// Returns the ID and the remedies of the source whose gap has failed a workflow, if it has any.
pub fn gap_in(workflow: &Workflow) -> Option<(String, Vec<Remedy>)> {
    let (source, remedies) = workflow.source_mailbox().gap_in.get()?;
    let remedies = remedies.iter().copied().map(Remedy::from);
    Some((source.to_string(), remedies.collect()))
}

/// Has the next start of a workflow leave its orders for later, because it runs an earlier `version`.
/// If `unhalted` is given, all other sinks get nothing in that run.
pub fn defer_orders(
    engine: &Engine,
    workflow: &str,
    version: u64,
    unhalted: Option<BTreeSet<String>>,
) {
    engine.orders().entry(workflow.into()).or_default().fallback =
        Some(Fallback { version, unhalted });
}

/// Pauses a run's sinks for good if it has started without this backlog update, so that its old
/// steps deliver only what is in flight. The caller must restart the workflow.
pub fn halt_if_superseded(engine: &Engine, workflow: &str, update: u64) {
    // The run is looked up first, because a successor's request precedes the successor.
    if let Some(running) = engine.workflow(workflow)
        && engine
            .orders()
            .get(workflow)
            .is_none_or(|orders| orders.backlog_update < update)
    {
        running.halt_sinks(&BTreeSet::new());
    }
}

/// Returns what starting a version would do to the workflow's buffer on this node.
///
/// # Errors
/// Fails if the log's entries cannot be read.
pub fn plan_edit(engine: &Engine, edit: ProposedEdit<'_>) -> Result<EditPlan, StartError> {
    let mut plan = ExecutionPlan::from(edit.plan);
    plan.sinks
        .extend(OperatorPlaceholder::sink_plans(&plan.graph));
    let running = engine.workflow(&plan.id).filter(Workflow::is_live);
    let mut state = match engine.log_of(&plan.id, running.as_ref()) {
        Some(log) => BacklogState::read(&log, &plan.id)?,
        None => BacklogState::default(),
    };
    if let Some(running) = &running {
        running.describe_backlog(&mut state);
    }
    state.leaves_cluster = edit.leaves_cluster;
    if edit.orphaned > 0 {
        // This buffer does not know which headers a former owner has stored.
        state.keys.forget_headers();
    }
    (state.keys).adopt_released(plan.released_key_fingerprint(), &plan.options.key_settings);
    for backlog in state.sinks.values_mut() {
        backlog.waiting += edit.orphaned;
        backlog.keeps_up &= edit.orphaned == 0 && !edit.leaves_cluster;
    }

    let mut orders = EditOrders::from(edit.saved);
    orders
        .droppable
        .clone_from(&engine.inner.options.drop_removed_sinks);
    if edit.request.applies_to_backlog {
        orders.backlog_update = u64::MAX;
    }
    orders
        .sinks
        .extend(edit.request.sink_orders.iter().map(|order| SavedSinkOrder {
            id: u64::MAX,
            version: u64::MAX,
            order: order.clone(),
        }));

    let abandons_remote = state
        .remote_sink
        .as_ref()
        .is_some_and(|sink| orders.droppable.contains(sink));
    if abandons_remote {
        state.remote_sink = plan
            .options
            .buffer_location
            .remote_sink()
            .map(|id| id.to_owned().into());
    }
    let remote = running
        .as_ref()
        .filter(|_| state.remote_sink.is_some() || state.leaves_cluster);
    let circumstances = EditCircumstances {
        state: &state,
        plan: &plan,
        request: edit.request,
        wants_new_steps: orders.backlog_update > state.graphs.backlog_update,
        is_running: running.is_some(),
        slow_step: running.as_ref().and_then(Workflow::slow_step),
        remote_dead_letters: remote
            .and_then(Workflow::dead_letters)
            .map_or(0, |queue| queue.count()),
    };
    Ok(Transition::plan(&state, &plan, &orders).summarize(&circumstances))
}

impl From<SavedOrders> for EditOrders {
    fn from(saved: SavedOrders) -> Self {
        Self {
            backlog_update: saved.backlog_update.unwrap_or(0),
            sinks: saved.sinks,
            ..Self::default()
        }
    }
}

impl Engine {
    /// Returns the orders for the next start of a scope.
    pub(super) fn orders_for(&self, scope: &str) -> EditOrders {
        let mut orders = self.orders().get(scope).cloned().unwrap_or_default();
        orders
            .droppable
            .clone_from(&self.inner.options.drop_removed_sinks);
        orders
    }

    fn log_of(&self, workflow: &str, running: Option<&Workflow>) -> Option<Log> {
        running
            .and_then(Workflow::buffer_log)
            .or_else(|| Some(self.cluster_log(workflow)?.log.log().clone()))
            .or_else(|| self.inner.options.log.clone())
    }
}
