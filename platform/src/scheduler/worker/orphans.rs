//! Orphaned backlogs: buffers on this disk whose workflow has since had another owner. They are
//! detached and drained under their own leases.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use futures_util::future::join_all;
use hermod_engine::{
    BufferBacklog, Workflow, WorkflowOutcome,
    internal::{OtherOwners, give_orders},
};
use hermod_model::document::{BundleRef, WorkflowRef};
use hermod_storage::{
    ObjectKind, ReadConsistency,
    registry::{RegistryEntity, RegistryError, workflow_id_from_lease, workflow_lease_name},
};
use serde_json::Value;
use tokio::{task::JoinSet, time::Instant};
use tokio_util::sync::CancellationToken;

use crate::{
    cluster::tombstones,
    context::PlatformContext,
    documents::catalog,
    scheduler::{
        former_offsets,
        handover::{self, drain_lease, lost_marker_key},
        rotation,
    },
};

/// Interval between checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Time budget of one check, which blocks the worker loop. The next check continues where it left
/// off.
const CHECK_TIME_MAX: Duration = Duration::from_millis(250);

/// Number of buffers orphaned at a time, so that they share one disk write.
const ORPHAN_BATCH_LEN: usize = 32;

/// Delay before retrying after a failure.
const RETRY_DELAY: Duration = Duration::from_secs(3);

/// Maximum number of concurrent drains, not counting those that a next owner is waiting for (I13).
const DRAINS_MAX: usize = 4;

/// Maximum time for a drain to finish when the worker stops.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a stopping worker waits for the next drain to start. The workflow must get a new owner
/// first.
const STOP_IDLE_TIMEOUT: Duration = Duration::from_secs(4);

/// A running drain.
struct OrphanDrain {
    workflow: Workflow,
    stream: String,
    /// The documents that it was started with.
    bundle: Value,
    version: Option<u64>,
    /// Whether it has known which keys are left, so that the next owner delivers the others.
    has_known_keys: bool,
}

impl OrphanDrain {
    /// Returns whether it must start again with these documents. After any edit, the next owner needs to
    /// know which keys the new steps give the messages that are left.
    fn is_outdated_by(&self, bundle: &Value, version: Option<u64>) -> bool {
        let is_edited = version != self.version || *bundle != self.bundle;
        BundleRef::from(bundle).sinks_section() != BundleRef::from(&self.bundle).sinks_section()
            || (self.has_known_keys && is_edited)
    }
}

/// Drains this node's orphaned backlogs.
pub(super) struct OrphanDrainer {
    context: Arc<PlatformContext>,
    last_check: Option<Instant>,
    drains: HashMap<String, OrphanDrain>,
    retry_at: HashMap<String, Instant>,
    tasks: JoinSet<(String, WorkflowOutcome)>,
}

impl OrphanDrainer {
    pub(super) fn new(context: Arc<PlatformContext>) -> Self {
        Self {
            context,
            last_check: None,
            drains: HashMap::new(),
            retry_at: HashMap::new(),
            tasks: JoinSet::new(),
        }
    }

    /// Orphans superseded buffers and drains the orphaned ones. `active` are the workflows that are
    /// running or starting on this node.
    pub(super) async fn tick(&mut self, active: &HashSet<String>) {
        while let Some(outcome) = self.tasks.try_join_next() {
            self.on_drain_ended(outcome).await;
        }
        let now = Instant::now();
        if self
            .last_check
            .is_some_and(|last_check| now - last_check < CHECK_INTERVAL)
        {
            return;
        }
        // Every step queries the store. While it is unreachable, they would time out one after
        // another.
        if !self.context.store().health().writable {
            return;
        }
        self.last_check = Some(now);
        self.retry_at.retain(|_, deadline| now < *deadline);
        let (orphaned, in_use): (Vec<_>, Vec<_>) = self
            .context
            .engine
            .backlogs()
            .into_iter()
            .filter(|backlog| !self.retry_at.contains_key(&backlog.scope))
            .partition(BufferBacklog::is_orphaned);
        let idle = in_use.into_iter().map(|backlog| backlog.workflow);
        let idle = idle.filter(|workflow| !active.contains(workflow));
        self.orphan_superseded(idle.collect(), now + CHECK_TIME_MAX)
            .await;
        former_offsets::report_all(&self.context).await;
        self.refresh_drains().await;
        let Ok(awaited) = handover::release_delivered(&self.context, active).await else {
            return;
        };
        for backlog in orphaned {
            if Instant::now() > now + CHECK_TIME_MAX {
                return;
            }
            if self.drains.len() < DRAINS_MAX || awaited.contains(&backlog.stream) {
                self.drain(backlog).await;
            }
        }
    }

    /// Applies changes to the running drains, so that fixing or resuming a sink unblocks them too.
    async fn refresh_drains(&mut self) {
        let (context, registry) = (&self.context, self.context.registry());
        for drain in self.drains.values_mut() {
            context.engine.sync_paused_sinks(&drain.workflow);
            drain.has_known_keys |= drain.workflow.backlog_keys().await.is_some();
            handover::record_keys(context, &drain.workflow, &drain.stream).await;
            let id = drain.workflow.id();
            let Ok(Some(entity)) = registry.find(ObjectKind::Workflow, id).await else {
                continue;
            };
            let bundle = registry.bundle_of(&entity.document).await;
            let version = WorkflowRef::from(&entity.document).version();
            let lost_marker = lost_marker_key(id, &drain.stream);
            let lost_marker = context.local_object(&lost_marker).await;
            if bundle.is_ok_and(|bundle| drain.is_outdated_by(&bundle, version))
                || matches!(lost_marker, Ok(Some(_)))
            {
                drain.workflow.abort();
            }
        }
    }

    /// Orphans the buffers of workflows that do not run here, if another node has owned them since.
    async fn orphan_superseded(&mut self, idle: Vec<String>, deadline: Instant) {
        let names: Vec<_> = idle
            .iter()
            .map(|id| workflow_lease_name(id).into())
            .collect();
        let leases = self
            .context
            .store()
            .leases_named(&names, ReadConsistency::Local)
            .await;
        let mut superseded = leases.unwrap_or_default();
        superseded.retain(|lease| lease.node != self.context.owner.node);
        let store = self.context.metadata.id();
        for leases in superseded.chunks(ORPHAN_BATCH_LEN) {
            if Instant::now() > deadline {
                return;
            }
            let result = leases.iter().filter_map(|lease| {
                let workflow = workflow_id_from_lease(&lease.name)?;
                let result = self
                    .context
                    .engine
                    .retire_if_fenced(workflow, &store, lease.since);
                Some(async move { (workflow, result.await) })
            });
            for (workflow, result) in join_all(result).await {
                if let Err(error) = result {
                    tracing::warn!(workflow, %error, "cannot mark superseded buffer as orphaned; retrying");
                    self.retry_at
                        .insert(workflow.to_owned(), Instant::now() + RETRY_DELAY);
                }
            }
        }
    }

    async fn drain(&mut self, backlog: BufferBacklog) {
        if self.drains.contains_key(&backlog.scope) {
            return;
        }
        let Ok(Some(others)) = handover::other_owners(&self.context, &backlog).await else {
            return;
        };
        if let Err(reason) = self.start_drain(&backlog, others).await {
            tracing::debug!(
                workflow = backlog.workflow,
                stream = backlog.stream,
                reason,
                "cannot drain orphaned backlog yet"
            );
            self.retry_at
                .insert(backlog.scope, Instant::now() + RETRY_DELAY);
        }
    }

    async fn start_drain(
        &mut self,
        backlog: &BufferBacklog,
        mut others: OtherOwners,
    ) -> Result<(), String> {
        let context = &self.context;
        let key = lost_marker_key(&backlog.workflow, &backlog.stream);
        let lost_marker = context.store().get(&key, ReadConsistency::Latest).await;
        if lost_marker.map_err(|error| error.to_string())?.is_some() {
            return Err(
                "it was declared lost, and is kept until it is discarded or released".to_owned(),
            );
        }
        let entity = context
            .registry()
            .find(ObjectKind::Workflow, &backlog.workflow)
            .await
            .map_err(|error| error.to_string())?
            .ok_or("its workflow no longer exists")?;
        if !RegistryEntity::is(&entity, "active") {
            return Err("its workflow is stopped".to_owned());
        }
        // If this discards the backlog, the drain below fails to find it.
        tombstones::apply_before_use(context, &backlog.workflow)
            .await
            .map_err(|error| error.to_string())?;
        let bundle = context.registry().bundle_of(&entity.document).await;
        let bundle = bundle.map_err(|error| error.to_string())?;
        let validated = catalog::check(&context.decrypt_bundle(bundle.clone())?)
            .map_err(|_| "its workflow is invalid".to_owned())?;
        pass_on_orders(context, &entity, backlog)
            .await
            .map_err(|error| error.to_string())?;

        let lease = drain_lease(&backlog.stream);
        let acquired = context
            .leases
            .acquire(&lease)
            .await
            .map_err(|error| error.to_string())?;
        let acquired = acquired.ok_or("another process is draining it")?;
        others.versions = handover::later_versions(context, backlog).await;
        let drain = context
            .engine
            .drain_beside(others, validated.plan, &backlog.scope, acquired.grant.epoch)
            .await;
        let workflow = match drain {
            Ok(workflow) => workflow,
            Err(error) => {
                context.leases.release(&lease).await;
                return Err(error.to_string());
            }
        };
        tracing::info!(
            workflow = backlog.workflow,
            stream = backlog.stream,
            messages = backlog.messages(),
            "draining orphaned backlog"
        );
        let drain = OrphanDrain {
            workflow: workflow.clone(),
            stream: backlog.stream.clone(),
            bundle,
            version: WorkflowRef::from(&entity.document).version(),
            has_known_keys: false,
        };
        self.drains.insert(backlog.scope.clone(), drain);
        let scope = backlog.scope.clone();
        self.tasks
            .spawn(async move { (scope, run_while_leased(&workflow, &acquired.lost).await) });
        Ok(())
    }

    async fn on_drain_ended(
        &mut self,
        ended: Result<(String, WorkflowOutcome), tokio::task::JoinError>,
    ) {
        let (scope, ended) = match ended {
            Ok(ended) => ended,
            Err(error) => return tracing::error!(%error, "backlog drain task failed"),
        };
        let drain = self.drains.remove(&scope);
        self.context.engine.forget(&scope);
        let backlog = self
            .context
            .engine
            .backlogs()
            .into_iter()
            .find(|backlog| backlog.scope == scope);
        if let (WorkflowOutcome::Completed, Some(backlog)) = (&ended, &backlog) {
            match self.context.engine.discard_drained(&scope).await {
                Ok(true) => tracing::info!(
                    workflow = backlog.workflow,
                    stream = backlog.stream,
                    "orphaned backlog was delivered and removed"
                ),
                // Dead letters were replayed into it meanwhile; the next check drains those.
                Ok(false) => {}
                Err(error) => tracing::warn!(scope, %error, "cannot remove drained backlog"),
            }
        } else if backlog.is_some() {
            tracing::warn!(scope, ended = %describe_end(&ended), "orphaned backlog was not fully drained; retrying");
            self.retry_at
                .insert(scope.clone(), Instant::now() + RETRY_DELAY);
        }
        if let Some(drain) = drain {
            self.context
                .leases
                .release(&drain_lease(&drain.stream))
                .await;
        }
    }

    /// Delivers the backlogs that next owners are waiting for, until `deadline`, and then stops all
    /// drains. Remaining messages are kept for the next start.
    pub(super) async fn stop(&mut self, deadline: Instant) {
        let idle = HashSet::new();
        if !self.drains.is_empty() || rotation::has_other_workers(&self.context).await {
            let mut last_drain = Instant::now();
            while Instant::now() + STOP_TIMEOUT < deadline
                && last_drain.elapsed() < STOP_IDLE_TIMEOUT
                && let Ok(awaited) = handover::release_delivered(&self.context, &idle).await
                && !awaited.is_empty()
            {
                self.tick(&idle).await;
                if self
                    .drains
                    .values()
                    .any(|drain| awaited.contains(&drain.stream))
                {
                    last_drain = Instant::now();
                }
                tokio::time::sleep(CHECK_TIME_MAX).await;
            }
        }
        if self.drains.is_empty() {
            return;
        }
        let drains = self.drains.values();
        join_all(drains.map(|drain| drain.workflow.drain(STOP_TIMEOUT))).await;
        while let Some(outcome) = self.tasks.join_next().await {
            self.on_drain_ended(outcome).await;
        }
        former_offsets::report_all(&self.context).await;
        if let Err(error) = handover::release_delivered(&self.context, &idle).await {
            tracing::warn!(%error, "cannot record which backlogs were delivered");
        }
    }
}

fn describe_end(outcome: &WorkflowOutcome) -> String {
    match outcome {
        WorkflowOutcome::Completed => "completed".to_owned(),
        WorkflowOutcome::Stopped => "stopped".to_owned(),
        WorkflowOutcome::Failed { error } => error.clone(),
    }
}

async fn run_while_leased(workflow: &Workflow, lost: &CancellationToken) -> WorkflowOutcome {
    if lost.run_until_cancelled(workflow.ended()).await.is_none() {
        // I5: the lease was lost.
        workflow.abort();
    }
    workflow.ended().await
}

async fn pass_on_orders(
    context: &PlatformContext,
    workflow: &RegistryEntity,
    backlog: &BufferBacklog,
) -> Result<(), RegistryError> {
    let version = WorkflowRef::from(&workflow.document)
        .version()
        .unwrap_or_default();

    let orders = crate::scheduler::edits::saved_orders(context, &backlog.workflow, version).await?;
    give_orders(&context.engine, &backlog.scope, orders);
    Ok(())
}
