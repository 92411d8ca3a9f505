//! Background jobs that process many dead letters, slice by slice, on the nodes that hold them.
//!
//! One node *coordinates* a job: it requests the next slice from each node in turn, enforces the
//! rate limit, and saves progress to the store. Each node processes its own slices, because a dead
//! letter is closed in the same write that replays it (I3). Jobs do not fail over: if the
//! coordinator stops, the job reports what was done, and a new job can do the rest.

mod coordinator;
mod cursor;
mod executor;

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use hermod_api::platform::{
    self, DeadLetterJobOptions, JobState, PlatformError, PlatformErrorKind,
    extended::ExtendedDeadLetterJob,
};
use hermod_host::admin::dead_letters::{SliceOutcome, to_json};
use hermod_storage::internal::AuditKind;
use hermod_storage::{AuditEntryDraft, ObjectKind, registry::AuditAction};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::{
    base::{
        error::{conflict, from_registry_error, unavailable},
        mutex::lock,
    },
    cluster::{
        peers,
        rpc::{
            self,
            job::{JobSliceRequest, NodeJobRequest},
        },
    },
    context::PlatformContext,
};
use coordinator::JobCoordinator;
use executor::SliceExecutor;

/// Maximum number of jobs that one node coordinates at a time (I9).
const JOBS_MAX: usize = 16;

/// How long a cancel request waits for the job to record its final state.
const CANCEL_TIMEOUT: Duration = Duration::from_secs(4);

/// Handle to a job that this node coordinates.
#[derive(Clone, Default)]
struct JobHandle {
    cancel: CancellationToken,
    /// Cancelled once the job has recorded its final state.
    finished: CancellationToken,
}

/// Runs the jobs that this node coordinates, and slices of jobs coordinated elsewhere.
pub(crate) struct JobService {
    context: Arc<PlatformContext>,
    slices: SliceExecutor,
    active: Mutex<HashMap<String, JobHandle>>,
}

impl JobService {
    pub(crate) fn new(context: Arc<PlatformContext>) -> Arc<Self> {
        Arc::new(Self {
            slices: SliceExecutor::new(context.clone()),
            context,
            active: Mutex::default(),
        })
    }

    /// Handles a job request.
    pub(crate) async fn handle(&self, request: NodeJobRequest) -> Result<Value, PlatformError> {
        match request {
            NodeJobRequest::Step(slice) => to_json(
                &self
                    .slices
                    .execute(*slice, DeadLetterJobOptions::default())
                    .await?,
            ),
            NodeJobRequest::StepWith { slice, options } => {
                to_json(&self.slices.execute(*slice, options).await?)
            }
            NodeJobRequest::Cancel { job } => {
                self.cancel(&job).await;
                Ok(Value::Null)
            }
        }
    }

    /// Saves a new job to the store and starts it.
    pub(crate) async fn start(
        self: &Arc<Self>,
        job: &platform::DeadLetterJob,
        options: &DeadLetterJobOptions,
        entry: AuditEntryDraft,
    ) -> Result<(), PlatformError> {
        let nodes = self.nodes(job.which.node.as_deref()).await?;
        let handle = JobHandle::default();
        {
            let mut active = lock(&self.active);
            if active.len() >= JOBS_MAX {
                let message =
                    format!("this node is already running {JOBS_MAX} jobs. Wait for one to finish");
                return Err(conflict(message));
            }
            active.insert(job.id.clone(), handle.clone());
        }
        let record = job.record();
        let saved = self.context.registry().add_job(&job.id, &record, entry);
        if let Err(error) = saved.await {
            lock(&self.active).remove(&job.id);
            return Err(from_registry_error(&error));
        }
        let (jobs, coordinator) = (
            self.clone(),
            JobCoordinator::new(
                self.clone(),
                job.clone().into(),
                options.clone(),
                nodes,
                &handle,
            ),
        );
        self.context.tasks.spawn("job", async move {
            let id = coordinator.id().to_owned();
            coordinator.run().await;
            lock(&jobs.active).remove(&id);
            handle.finished.cancel();
        });
        Ok(())
    }

    /// Returns the sorted names of the nodes that a job covers.
    async fn nodes(&self, only_node: Option<&str>) -> Result<Vec<String>, PlatformError> {
        let peers = peers::all(&self.context).await.into_iter();
        let mut names: Vec<_> = peers.map(|peer| peer.name).collect();
        names.push(self.context.name.clone());
        names.retain(|name| only_node.is_none_or(|only_node| only_node == name));
        names.sort();
        match only_node {
            Some(only_node) if names.is_empty() => {
                let message = format!("node `{only_node}` does not exist");
                Err(PlatformError::new(PlatformErrorKind::Missing, message))
            }
            _ => Ok(names),
        }
    }

    /// Requests a slice from a node. Returns `None` while it is still in progress.
    async fn request_slice(
        &self,
        node: &str,
        slice: &JobSliceRequest,
        options: &DeadLetterJobOptions,
    ) -> Result<Option<SliceOutcome>, PlatformError> {
        if node == self.context.name {
            return self.slices.execute(slice.clone(), options.clone()).await;
        }
        let peers = peers::all(&self.context).await;
        let Some(peer) = peers.iter().find(|peer| peer.name == node) else {
            let message = format!("node `{node}` is no longer in the cluster");
            return Err(unavailable(message));
        };
        let slice = Box::new(slice.clone());
        let request = if *options == DeadLetterJobOptions::default() {
            NodeJobRequest::Step(slice)
        } else {
            let options = options.clone();
            NodeJobRequest::StepWith { slice, options }
        };
        let request = rpc::NodeRuntimeRequest::Job(request);
        rpc::call_peer(&self.context, peer, request).await
    }

    async fn cancel(&self, job: &str) {
        let Some(handle) = lock(&self.active).get(job).cloned() else {
            return;
        };
        handle.cancel.cancel();
        // A slice that is waiting for a sink may take longer; the job's final message reports that.
        drop(tokio::time::timeout(CANCEL_TIMEOUT, handle.finished.cancelled()).await);
    }

    /// Marks the jobs that this node was coordinating before it restarted as interrupted.
    pub(crate) async fn mark_interrupted(&self) {
        let registry = self.context.registry();
        let objects = match registry.all(ObjectKind::Job).await {
            Ok(objects) => objects,
            Err(error) => return tracing::warn!(%error, "cannot read jobs from the previous run"),
        };
        for object in objects {
            let Ok(mut job) = serde_json::from_slice::<ExtendedDeadLetterJob>(&object.document)
            else {
                continue;
            };
            let is_ours = job.node == self.context.name && job.state == JobState::Running;
            if !is_ours || lock(&self.active).contains_key(&job.id) {
                continue;
            }
            job.state = JobState::Interrupted;
            job.ended_ms = Some(object.changed_ms);
            job.message = Some(
                "the node stopped; more dead letters may have been processed than the counts show"
                    .to_owned(),
            );
            let saved = registry
                .save_job(&job.id, &job, Some(final_audit_entry(&job)))
                .await;
            if let Err(error) = saved {
                tracing::warn!(job = job.id, %error, "cannot mark job as interrupted");
            }
        }
    }
}

/// Returns the audit entry for the end of a job: the user, the job and its counts.
fn final_audit_entry(job: &ExtendedDeadLetterJob) -> AuditEntryDraft {
    let audit = AuditAction {
        user: job.by.as_str().into(),
        ..AuditKind::DeadLetterJobEnd.of_node()
    };
    let audit = audit
        .with("job", job.id.as_str())
        .with("action", json!(job.action))
        .with("dry_run", job.dry_run)
        .with("state", json!(job.state))
        .with("matched", job.matched)
        .with("changed", job.changed)
        .with("skipped", job.skipped)
        .with("failed", job.failed);
    audit.draft_of("workflow", &job.workflow)
}
