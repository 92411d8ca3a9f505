//! Starts one workflow: acquires its lease, builds its plan, loads its checkpoint and starts the
//! engine.

use std::{sync::Arc, time::Duration};

use hermod_engine::{
    Workflow, WorkflowOwnership, WorkflowPlan,
    internal::{defer_orders, give_orders},
};
use hermod_history::WorkflowStartRecord;
use hermod_host::node::ServerBackend;
use hermod_model::{document::BundleRef, resources::PendingVersion};
use hermod_sdk::ConfigProblem;
use hermod_storage::{
    ObjectKey, ObjectKind, ObjectPrecondition, ReadConsistency, StoreError, StoreErrorKind,
    StoreOperation, StoreTransaction,
};
use serde_json::{Value, json};
use tokio::sync::mpsc;

use super::{
    completion::RunKind,
    desired::DesiredWorkflow,
    fallback::{self, FallbackStart, StartedVersion},
    limiter::LifecycleLimiter,
    report::WorkerReporter,
    state::{OwnedWorkflow, WorkerTaskOutcome, WorkflowExit},
};
use crate::{
    cluster::{
        buffer_migration::{self, BufferMoveError},
        checkpoint::{StoredSourceCheckpoint, checkpoint_key},
        key_transfer, peers,
        tombstones::{self, TombstoneError},
    },
    cluster_buffer::{GroupLease, LedGroup, placement},
    context::{PlatformContext, workflow_lease_name},
    documents::catalog,
    metadata::leases::AcquiredLease,
    scheduler::{
        discarded_buffers, grpc_sources, handover, remote_buffers, resend_job, source_orders,
        source_resources, stored_tables,
    },
};

/// Delay before checking again whether a workflow's data can be moved.
const PENDING_DELAY: Duration = Duration::from_millis(100);

/// The dependencies needed to start a workflow.
pub(super) struct WorkflowStarter {
    pub(super) context: Arc<PlatformContext>,
    pub(super) reporter: Arc<WorkerReporter>,
    pub(super) backend: Arc<ServerBackend>,
    pub(super) exits: mpsc::Sender<WorkflowExit>,
    pub(super) limiter: LifecycleLimiter,
}

impl WorkflowStarter {
    /// Starts the latest version, unless it has a known `failure`. If it cannot start, the one that was
    /// running goes on.
    pub(super) async fn run(
        self,
        id: String,
        desired: DesiredWorkflow,
        former: Option<StartedVersion>,
        failure: Option<String>,
    ) -> WorkerTaskOutcome {
        let former = match former {
            Some(former) => Some(former),
            None => fallback::stored_former(&self.context, &id, &desired).await,
        };
        let mut outcome = self
            .start_either(id, desired, former.clone(), failure)
            .await;

        if let WorkerTaskOutcome::Started(id, running) = &mut outcome {
            if running.pending.is_some() || former.is_none() {
                fallback::store_copy(&self.context, id, former.as_ref()).await;
            }
            running.former = former;
        }
        outcome
    }

    async fn start_either(
        &self,
        id: String,
        desired: DesiredWorkflow,
        former: Option<StartedVersion>,
        failure: Option<String>,
    ) -> WorkerTaskOutcome {
        let checked = match failure {
            Some(reason) => Err(reason),
            None => {
                grpc_sources::check(&self.context, &self.backend, &id, desired.document()).await
            }
        };
        let reason = match checked {
            Err(reason) => reason,
            Ok(()) => match Box::pin(self.attempt(id.clone(), desired.clone(), None)).await {
                WorkerTaskOutcome::NotStarted(_, _, reason) => reason,
                outcome => return outcome,
            },
        };

        let Some(former) = former else {
            return WorkerTaskOutcome::NotStarted(id, Box::new(desired), reason);
        };
        if fallback::has_lost_endpoint(&self.context, &former).await {
            return WorkerTaskOutcome::NotStarted(id, Box::new(desired), reason);
        }

        let pending = PendingVersion {
            version: desired.revision.version,
            reason: reason.clone(),
        };
        match Box::pin(self.attempt(id, desired, Some(FallbackStart { former, pending }))).await {
            WorkerTaskOutcome::NotStarted(id, desired, _) => {
                WorkerTaskOutcome::NotStarted(id, desired, reason)
            }
            outcome => outcome,
        }
    }

    async fn attempt(
        &self,
        id: String,
        desired: DesiredWorkflow,
        fallback: Option<FallbackStart>,
    ) -> WorkerTaskOutcome {
        let lease = workflow_lease_name(&id);
        let group_lease = match desired.group.as_ref().map(LedGroup::enter) {
            Some(None) => return WorkerTaskOutcome::LeaseUnavailable(id),
            entered => entered.flatten(),
        };
        let permit = self.limiter.lease().await;
        match self.move_data(&id, &desired, fallback.is_some()).await {
            Ok(()) => {}
            Err(BufferMoveError::Pending) => {
                drop(permit);
                tokio::time::sleep(PENDING_DELAY).await;
                return WorkerTaskOutcome::LeaseUnavailable(id);
            }
            Err(BufferMoveError::Failed(reason)) => {
                return WorkerTaskOutcome::NotStarted(id, Box::new(desired), reason);
            }
        }
        let acquired = self.acquire(&lease, desired.group.as_ref()).await;
        drop(permit);
        let acquired = match acquired {
            Ok(Some(acquired)) => acquired,
            Ok(None) => return WorkerTaskOutcome::LeaseUnavailable(id),
            // Lease renewal and the reporter already log that the store is unreachable.
            Err(error) if error.kind() != StoreErrorKind::Invalid => {
                tracing::debug!(workflow = id, %error, "cannot acquire lease; retrying");
                return WorkerTaskOutcome::LeaseUnavailable(id);
            }
            Err(error) => {
                return WorkerTaskOutcome::NotStarted(id, Box::new(desired), error.to_string());
            }
        };
        // A deletion covers only the epochs before it, so the deleted workflow must not run in this one.
        if !self.is_current(&id, &desired).await {
            self.context.leases.release(&lease).await;
            return WorkerTaskOutcome::LeaseUnavailable(id);
        }
        discarded_buffers::purge(&self.context, &id, acquired.grant.epoch).await;

        let _permit = self.limiter.start().await;
        if acquired.lost.is_cancelled() {
            return WorkerTaskOutcome::LeaseUnavailable(id);
        }
        match self
            .start(&id, &desired, fallback, &acquired, group_lease)
            .await
        {
            Ok(running) => WorkerTaskOutcome::Started(id, Box::new(running)),
            Err(reason) => {
                // I14: a backoff would keep the workflow waiting after the cluster has recovered.
                let is_interrupted =
                    acquired.lost.is_cancelled() || !self.context.store().health().writable;
                self.context.leases.release(&lease).await;
                if is_interrupted
                    || desired
                        .group
                        .as_ref()
                        .is_some_and(|group| group.ended.is_cancelled())
                {
                    tracing::debug!(workflow = id, reason, "the start was interrupted; retrying");
                    return WorkerTaskOutcome::LeaseUnavailable(id);
                }
                WorkerTaskOutcome::NotStarted(id, Box::new(desired), reason)
            }
        }
    }

    /// Returns whether the store still has the revision of the workflow that is being started.
    async fn is_current(&self, id: &str, desired: &DesiredWorkflow) -> bool {
        let key = ObjectKey::new(ObjectKind::Workflow, id);
        let stored = self.context.local_object(&key).await;
        matches!(stored, Ok(Some(stored)) if stored.version == desired.revision.revision)
    }

    /// Removes the data of a deleted workflow with the same ID. Then moves this one's data into or
    /// out of the cluster buffer if its buffer type has changed. A fallback never moves out.
    async fn move_data(
        &self,
        id: &str,
        desired: &DesiredWorkflow,
        is_fallback: bool,
    ) -> Result<(), BufferMoveError> {
        let context = &self.context;
        if !self.is_current(id, desired).await {
            return Err(BufferMoveError::Pending);
        }
        tombstones::apply_before_use(context, id)
            .await
            .map_err(|error| match error {
                TombstoneError::Store(_) => BufferMoveError::Pending,
                TombstoneError::Log(_) => BufferMoveError::Failed(error.to_string()),
            })?;

        match &desired.group {
            Some(_) if desired.may_leave_cluster_buffer && !is_fallback => {
                buffer_migration::move_out(context, id).await?;
                // The next assignment gives it an owner outside the group.
                Err(BufferMoveError::Pending)
            }
            Some(group) if group.log.holds(id) => Ok(()),
            Some(group) => buffer_migration::move_in(context, id, &group.log).await,
            None => match placement::is_placed(context.registry(), id).await {
                Ok(false) => Ok(()),
                Ok(true) if desired.may_leave_cluster_buffer => {
                    buffer_migration::move_out(context, id).await
                }
                Ok(true) | Err(_) => Err(BufferMoveError::Pending),
            },
        }
    }

    /// Acquires the workflow's lease. The leader of its buffer group takes it from its holder, whose
    /// session has ended before this one began (I5).
    async fn acquire(
        &self,
        name: &str,
        group: Option<&LedGroup>,
    ) -> Result<Option<AcquiredLease>, StoreError> {
        let leases = &self.context.leases;
        let Some(group) = group else {
            return leases.acquire(name).await;
        };
        let current = self
            .context
            .store()
            .lease(name, ReadConsistency::Local)
            .await?;
        if group.ended.is_cancelled() {
            return Ok(None);
        }
        let acquired = match current {
            Some(current) => leases.preempt(&current).await?,
            None => leases.acquire(name).await?,
        };
        Ok(acquired.map(|acquired| {
            // The workflow must stop as soon as either the session or the lease ends.
            let lost = group.ended.child_token();
            let (lease_lost, either_lost) = (acquired.lost, lost.clone());
            self.context
                .metadata
                .runtime
                .spawn(&self.context.tasks, "lease watcher", async move {
                    either_lost
                        .run_until_cancelled(lease_lost.cancelled())
                        .await;
                    either_lost.cancel();
                });
            AcquiredLease { lost, ..acquired }
        }))
    }

    async fn start(
        &self,
        id: &str,
        desired: &DesiredWorkflow,
        fallback: Option<FallbackStart>,
        acquired: &AcquiredLease,
        group_lease: Option<GroupLease>,
    ) -> Result<OwnedWorkflow, String> {
        let context = &self.context;
        let (started, encrypted) = self.load_version(desired, fallback.as_ref()).await?;
        let mut bundle = context.decrypt_bundle(encrypted.clone())?;
        if desired.group.is_some() {
            BundleRef::default_to_cluster_buffer(&mut bundle);
        }
        let (validated, unknown_keys) = catalog::check_with_unknown_keys(&bundle);
        let plan = validated
            .map_err(|problems| catalog::describe_errors(&problems))?
            .plan;
        let epoch = acquired.grant.epoch;
        let checkpoint = self.checkpoint(id, &plan.source.id, epoch).await?;
        source_resources::record(context, &plan, &encrypted, checkpoint.generation).await?;
        let source = &plan.source.id;
        let unreadable = |why| format!("cannot read the position of source `{source}`: {why}");
        let operator_state = checkpoint.operator_state().map_err(unreadable)?;
        let tables = stored_tables::load(context, id).await;
        let tables = tables.map_err(|reason| format!("cannot read its table status: {reason}"))?;
        let generation = checkpoint.generation;
        let mut replica =
            (self.reporter).replica(id, &plan.source, operator_state, tables, generation, epoch);
        replica.has_source_ended = desired.revision.kind == RunKind::FollowUp;
        replica.group = desired.group.as_ref().map(|group| group.handle.clone());
        let ownership = WorkflowOwnership {
            store: context.metadata.id().into(),
            epoch,
            since: acquired.grant.since,
            position: checkpoint.position().map_err(unreadable)?,
            generation,
            replica: Arc::new(replica),
        };
        self.give_orders(&plan, desired, fallback.as_ref()).await;
        let starting = self.start_engine(id, plan, ownership, desired);
        let workflow = source_orders::with_order(context, id, starting).await?;
        let first_seq = workflow.status().next;
        let version = started.revision.version;
        hermod_engine::internal::set_run_version(&workflow, version);
        self.warn_of_unknown_keys(id, &unknown_keys);
        self.watch(&workflow, acquired, group_lease);
        self.record_buffer(&workflow, version, &encrypted, acquired)
            .await?;
        let previous_owner = desired
            .last_owner()
            .filter(|node| *node != context.owner.node);
        if let Some(node) = previous_owner.filter(|_| acquired.grant.stolen_from.is_none()) {
            key_transfer::fetch(context, &workflow, node, acquired.grant.since).await;
        }
        self.backend.add(&workflow);
        resend_job::resume(context, &workflow);
        super::omissions::report(context, &self.reporter, &workflow, &bundle);
        // This queries the store, so it comes after the task that aborts the workflow on lease loss
        // (I5).
        let start_record = self.start_event(id, desired, &started, acquired).await;
        context.history.record_start(start_record, &workflow);
        let mut running = OwnedWorkflow {
            workflow,
            desired: desired.clone(),
            started,
            first_seq,
            former: None,
            pending: fallback.map(|fallback| fallback.pending),
            epoch,
            lost: acquired.lost.clone(),
            is_draining: false,
        };
        // A workflow that was draining before a restart resumes draining.
        if desired.should_drain {
            running.drain(context);
        }
        Ok(running)
    }

    /// Returns the version to start, and its bundle with encrypted secrets.
    async fn load_version(
        &self,
        desired: &DesiredWorkflow,
        fallback: Option<&FallbackStart>,
    ) -> Result<(StartedVersion, Value), String> {
        if let Some(FallbackStart { former, .. }) = fallback {
            let mut bundle =
                serde_json::from_str(&former.bundle).map_err(|error| error.to_string())?;
            fallback::follow_move(&mut bundle, desired.group.is_some());
            return Ok((former.clone(), bundle));
        }

        let bundle = self.context.registry().bundle_of(desired.document()).await;
        let bundle = bundle.map_err(|error| error.to_string())?;
        let started = StartedVersion {
            revision: desired.revision,
            bundle: bundle.to_string().into(),
        };
        Ok((started, bundle))
    }

    async fn give_orders(
        &self,
        plan: &WorkflowPlan,
        desired: &DesiredWorkflow,
        fallback: Option<&FallbackStart>,
    ) {
        let context = &self.context;
        give_orders(&context.engine, &plan.id, (*desired.orders).clone());
        if let Some(FallbackStart { former, .. }) = fallback {
            let sinks = plan.sinks.iter().map(|sink| sink.id.to_string()).collect();
            let unhalted =
                fallback::unhalted_sinks(context, &plan.id, desired, former, sinks).await;
            defer_orders(&context.engine, &plan.id, former.revision.version, unhalted);
        }
    }

    /// Records in the store where a workflow keeps its messages, and stops it if that fails.
    async fn record_buffer(
        &self,
        workflow: &Workflow,
        version: u64,
        bundle: &Value,
        acquired: &AcquiredLease,
    ) -> Result<(), String> {
        let context = &self.context;
        let document = BundleRef::from(bundle)
            .workflow()
            .members()
            .cloned()
            .unwrap_or_default();
        let recorded = async {
            handover::record_start(context, workflow, version, &document, &acquired.lost).await?;
            remote_buffers::record_start(context, workflow).await
        };
        let Err(reason) = recorded.await else {
            return Ok(());
        };
        workflow.abort();
        workflow.ended().await;
        context.engine.forget(workflow.id());
        Err(format!(
            "cannot record its buffer in the metadata store: {reason}"
        ))
    }

    async fn start_engine(
        &self,
        id: &str,
        plan: WorkflowPlan,
        ownership: WorkflowOwnership,
        desired: &DesiredWorkflow,
    ) -> Result<Workflow, String> {
        let (context, engine, epoch) = (&self.context, &self.context.engine, ownership.epoch);
        let previous = remote_buffers::previous(context, id).await;
        let previous = previous.map_err(|error| error.to_string())?;
        let after = previous.as_ref();
        let started = match &desired.group {
            Some(group) => {
                engine
                    .start_replicated(plan, ownership, &group.log, after)
                    .await
            }
            None => engine.start_owned_after(plan, ownership, after).await,
        };
        if let Err(error) = &started {
            remote_buffers::record_refusal(context, id, epoch, previous, error).await;
        }
        started.map_err(|error| error.to_string())
    }

    /// Spawns the tasks that report the workflow's end and abort it if its lease is lost.
    fn watch(
        &self,
        workflow: &Workflow,
        acquired: &AcquiredLease,
        group_lease: Option<GroupLease>,
    ) {
        let (context, epoch) = (&self.context, acquired.grant.epoch);
        let (handle, exits, workflow_id) = (
            workflow.clone(),
            self.exits.clone(),
            workflow.id().to_string(),
        );
        let lost = acquired.lost.clone();
        context.tasks.spawn("workflow exit watcher", async move {
            let outcome = handle.ended().await;
            drop(group_lease);
            // The receiver is only gone at shutdown.
            drop(exits.send((workflow_id, epoch, outcome)).await);
        });
        // I5: aborting a workflow that lost its lease does not depend on the worker loop.
        let handle = workflow.clone();
        context
            .metadata
            .runtime
            .spawn(&context.tasks, "lost lease", async move {
                tokio::select! {
                    () = lost.cancelled() => handle.abort(),
                    _ = handle.ended() => {}
                }
            });
    }

    /// Warns, in the log and in the status, about keys that an earlier release stored and that have
    /// no effect.
    fn warn_of_unknown_keys(&self, id: &str, unknown_keys: &[ConfigProblem]) {
        const SHOWN_MAX: usize = 10;
        let keys = unknown_keys
            .iter()
            .take(SHOWN_MAX)
            .map(ConfigProblem::to_string);
        let keys = keys.collect::<Vec<_>>().join(". ");
        let warning = (!keys.is_empty()).then(|| {
            tracing::warn!(
                name: "the workflow has unknown keys",
                workflow = id,
                keys,
                "the workflow has unknown keys, which are ignored; correct or remove them"
            );
            format!(
                "The workflow has unknown keys, which are ignored. Correct or remove them. {keys}"
            )
        });
        self.reporter.set_warning(id, warning);
    }

    /// Returns the history entry for the start, including the previous owner and whether it
    /// released the lease.
    async fn start_event(
        &self,
        id: &str,
        desired: &DesiredWorkflow,
        started: &StartedVersion,
        acquired: &AcquiredLease,
    ) -> WorkflowStartRecord {
        let context = &self.context;
        let is_other = |node: &u64| *node != context.owner.node;
        let stolen_from = acquired.grant.stolen_from.filter(is_other);
        let previous_owner = stolen_from.or(desired.last_owner().filter(is_other));
        let from = match previous_owner {
            Some(node) => Some((peers::node_name(context, node).await, stolen_from.is_none())),
            None => None,
        };
        WorkflowStartRecord {
            workflow: id.to_owned(),
            at_ms: context.store().now_ms(),
            version: started.revision.version,
            from,
        }
    }

    /// Loads the source's checkpoint. The first owner creates it, which sets the generation of its
    /// positions.
    async fn checkpoint(
        &self,
        id: &str,
        source: &str,
        epoch: u64,
    ) -> Result<StoredSourceCheckpoint, String> {
        let key = checkpoint_key(id, source);
        let store = self.context.store();
        let object = store.get(&key, ReadConsistency::Latest).await;
        if let Some(object) = object.map_err(|error| error.to_string())? {
            return serde_json::from_slice(&object.document).map_err(|error| {
                format!("cannot read the position of source `{source}`: {error}")
            });
        }
        let initial = StoredSourceCheckpoint {
            generation: epoch,
            epoch,
            ..StoredSourceCheckpoint::default()
        };
        self.save_initial(id, key, &initial).await?;
        Ok(initial)
    }

    async fn save_initial(
        &self,
        id: &str,
        key: ObjectKey,
        initial: &StoredSourceCheckpoint,
    ) -> Result<(), String> {
        let transaction = StoreTransaction::new()
            .guard(workflow_lease_name(id), initial.epoch)
            .put(key, ObjectPrecondition::Absent, json!(initial).to_string());
        let results = self
            .context
            .store()
            .submit(vec![StoreOperation::Commit(transaction)])
            .await;
        match results.map_err(|error| error.to_string())?.pop() {
            Some(hermod_storage::OperationOutcome::Committed { .. }) => Ok(()),
            other => Err(format!(
                "cannot save the initial source position: {other:?}"
            )),
        }
    }
}
