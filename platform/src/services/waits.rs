//! Waits until a workflow's sinks have caught up with its source.
//!
//! A wait runs on the workflow's owner, and lasts for as long as its client keeps asking. If the
//! workflow restarts or moves, a new wait begins. That one covers more changes, never fewer.

use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use hermod_api::platform::{
    PlatformError, PlatformErrorKind, WaitProgress, WaitState, WorkflowState,
    extended::ExtendedWorkflowStatus,
};
use hermod_engine::{
    Workflow,
    internal::{CutoverError, EndedTables, copies_alike, finish_copy, wait_for_cutover},
};
use hermod_model::document::WorkflowRef;
use hermod_storage::ObjectKind;
use tokio::{
    sync::{Notify, watch},
    time::timeout,
};

use super::tables::unavailable;
use crate::{
    base::{
        error::{conflict, from_registry_error},
        mutex::lock,
    },
    cluster::rpc::{self, NodeRuntimeRequest},
    context::PlatformContext,
    scheduler::{
        cluster_status::{self, WorkflowOwner},
        plans::stored_plan,
        stored_tables,
    },
};

/// How long a request is held. Requests between nodes time out after five seconds.
const HOLD_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a wait continues without a request.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum number of waits on one node (I9).
const WAITS_MAX: usize = 64;

const NOT_STARTED: &str = "the workflow to start";
const NOT_LATEST: &str = "the workflow's latest version to start";

/// The waits on this node, by ID.
#[derive(Default)]
pub(crate) struct WaitRegistry {
    waits: Mutex<HashMap<String, Arc<RunningWait>>>,
    started: AtomicU64,
}

struct RunningWait {
    workflow: Workflow,
    activity: watch::Sender<String>,
    outcome: watch::Sender<Option<WaitProgress>>,
    requested: Notify,
}

impl WaitRegistry {
    /// Handles a client's request on any node, given the workflow's current status.
    pub(crate) async fn handle(
        self: &Arc<Self>,
        context: &PlatformContext,
        workflow: &str,
        status: Option<ExtendedWorkflowStatus>,
        wait_id: Option<String>,
    ) -> Result<WaitProgress, PlatformError> {
        let stored = context
            .registry()
            .get(ObjectKind::Workflow, workflow)
            .await
            .map_err(|error| from_registry_error(&error))?;
        if !stored.is("active") {
            return Ok(blocked("the workflow is stopped"));
        }
        let Some(status) = status else {
            return Ok(waiting(NOT_STARTED));
        };

        let latest = WorkflowRef::from(&stored.document).version();
        let source = status.source.as_ref();
        let pending = source.and_then(|source| source.more.pending_version.as_ref());
        if let Some(pending) = pending.filter(|pending| Some(pending.version) >= latest) {
            return Ok(blocked(&format!(
                "version {} cannot start: {}",
                pending.version, pending.reason
            )));
        }

        let reason = status.reason.as_deref().unwrap_or_default();
        match status.state {
            WorkflowState::Waiting if !reason.is_empty() => {
                return Ok(waiting(&format!("{NOT_STARTED}: {reason}")));
            }
            _ if status.version.is_some() && status.version < latest => {
                return Ok(waiting(NOT_LATEST));
            }
            WorkflowState::Failed => {
                return Ok(blocked(&format!("the workflow has failed: {reason}")));
            }
            WorkflowState::Completed => {
                return finish_completed(context, workflow, status.dead_letters.unwrap_or(0)).await;
            }
            _ => {}
        }

        match cluster_status::owner(context, workflow).await {
            WorkflowOwner::Local => self.poll(context, workflow, wait_id).await,
            WorkflowOwner::Peer(peer) => {
                let request = NodeRuntimeRequest::Wait {
                    workflow: workflow.to_owned(),
                    wait_id,
                };
                match rpc::call_peer(context, &peer, request).await {
                    Err(error)
                        if matches!(
                            error.kind,
                            PlatformErrorKind::Unavailable | PlatformErrorKind::Unknown
                        ) =>
                    {
                        Ok(waiting(&format!("the workflow's node: {}", error.message)))
                    }
                    result => result,
                }
            }
            WorkflowOwner::Unknown | WorkflowOwner::Unowned => Ok(waiting(NOT_STARTED)),
        }
    }

    /// Starts or continues a wait for a workflow that runs on this node.
    pub(crate) async fn poll(
        self: &Arc<Self>,
        context: &PlatformContext,
        workflow: &str,
        wait_id: Option<String>,
    ) -> Result<WaitProgress, PlatformError> {
        let Some(running) = context.engine.workflow(workflow) else {
            return Ok(waiting(NOT_STARTED));
        };
        let known = wait_id
            .and_then(|id| {
                lock(&self.waits)
                    .get(&id)
                    .map(|wait| (id.clone(), wait.clone()))
            })
            .filter(|(_, wait)| {
                wait.workflow.id() == running.id() && wait.workflow.epoch() == running.epoch()
            });
        let (id, wait) = match known {
            Some(known) => known,
            // I12: a run that is about to be replaced says nothing about a table or sink just added.
            None if !copies_alike(running.plan(), &stored_plan(context, workflow).await?) => {
                return Ok(waiting(NOT_LATEST));
            }
            None => self.start(context, running)?,
        };

        wait.requested.notify_one();
        let mut outcomes = wait.outcome.subscribe();
        let outcome = timeout(HOLD_TIMEOUT, outcomes.wait_for(Option::is_some))
            .await
            .ok()
            .and_then(|outcome| outcome.ok()?.clone());
        if let Some(outcome) = outcome {
            lock(&self.waits).remove(&id);
            return Ok(outcome);
        }

        let mut progress = waiting(&wait.activity.borrow());
        progress.wait_id = Some(id);
        Ok(progress)
    }

    fn start(
        self: &Arc<Self>,
        context: &PlatformContext,
        workflow: Workflow,
    ) -> Result<(String, Arc<RunningWait>), PlatformError> {
        let mut waits = lock(&self.waits);
        if waits.len() >= WAITS_MAX {
            let message = format!("{WAITS_MAX} waits are already running on this node");
            return Err(conflict(message));
        }
        // With the epoch, an ID from an earlier run never continues another client's older wait.
        let id = format!(
            "{}-{}",
            workflow.epoch(),
            self.started.fetch_add(1, Ordering::Relaxed)
        );
        let wait = Arc::new(RunningWait {
            workflow,
            activity: watch::Sender::new("the source's current position".to_owned()),
            outcome: watch::Sender::new(None),
            requested: Notify::new(),
        });
        waits.insert(id.clone(), wait.clone());
        drop(waits);

        let started = (id.clone(), wait.clone());
        let registry = self.clone();
        let cancelled = context.tasks.cancelled().clone();
        context.tasks.spawn("workflow wait", async move {
            tokio::select! {
                () = Box::pin(wait.run()) => {}
                () = wait.abandoned() => {}
                () = cancelled.cancelled() => {}
            }
            lock(&registry.waits).remove(&id);
        });
        Ok(started)
    }
}

impl RunningWait {
    /// Publishes the outcome, and keeps it available for as long as the run lasts.
    async fn run(&self) {
        let result = wait_for_cutover(&self.workflow, &self.activity).await;
        self.outcome.send_replace(Some(to_progress(result)));
        self.workflow.ended().await;
    }

    async fn abandoned(&self) {
        while timeout(IDLE_TIMEOUT, self.requested.notified())
            .await
            .is_ok()
        {}
    }
}

async fn finish_completed(
    context: &PlatformContext,
    workflow: &str,
    dead_letters: u64,
) -> Result<WaitProgress, PlatformError> {
    let plan = stored_plan(context, workflow).await?;
    let stored = stored_tables::load(context, workflow)
        .await
        .map_err(|reason| unavailable(&reason))?;
    let Some(stored) = stored else {
        return Ok(blocked("the workflow has ended without copying a table"));
    };
    let tables = EndedTables::decode(&plan, &stored).map_err(|error| unavailable(&error))?;

    Ok(
        match finish_copy(&plan, &tables.statuses(), dead_letters).await {
            Err(CutoverError::Interrupted) => {
                blocked("the workflow has ended, and reads no more changes")
            }
            result => to_progress(result),
        },
    )
}

fn to_progress(result: Result<u64, CutoverError>) -> WaitProgress {
    match result {
        Ok(sequences) => {
            let mut progress = WaitProgress::new(WaitState::CaughtUp, Vec::new());
            progress.sequences = sequences;
            progress
        }
        Err(CutoverError::Interrupted) => waiting(NOT_STARTED),
        Err(CutoverError::Incomplete(problems)) => WaitProgress::new(WaitState::Blocked, problems),
        Err(error @ (CutoverError::Unsupported(_) | CutoverError::Connector(_))) => {
            blocked(&error.to_string())
        }
    }
}

fn waiting(subject: &str) -> WaitProgress {
    WaitProgress::new(WaitState::Waiting, vec![format!("waiting for {subject}")])
}

fn blocked(reason: &str) -> WaitProgress {
    WaitProgress::new(WaitState::Blocked, vec![reason.to_owned()])
}
