//! Keeps the running version of a workflow in place while its successor cannot start (I16).

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use hermod_api::platform::WorkflowState;
use hermod_engine::WorkflowRunState;
use hermod_model::resources::{EditRequest, PendingVersion};
use hermod_storage::{
    ObjectKind, Revision,
    internal::{backlog_update, snapshot_connectors, version_connectors},
    registry::ConnectorReferences,
};
use serde::Deserialize;
use serde_json::Value;
use tokio::time::Instant;

use super::{
    completion::RunKind, desired::DesiredWorkflow, report::WorkflowRevision, restart_delay,
    state::OwnedWorkflow,
};
use crate::{
    context::PlatformContext,
    scheduler::{edits::plan_local, plans::build_plan},
};

/// A version as it has run.
#[derive(Clone)]
pub(super) struct StartedVersion {
    pub(super) revision: WorkflowRevision,
    /// With encrypted secrets. As text, it takes a fraction of the memory.
    pub(super) bundle: Arc<str>,
}

/// A start of the version before the latest.
pub(super) struct FallbackStart {
    pub(super) former: StartedVersion,
    pub(super) pending: PendingVersion,
}

/// The versions that have been replaced by one that has yet to run, by workflow.
#[derive(Default)]
pub(super) struct Fallbacks(HashMap<String, Fallback>);

struct Fallback {
    former: StartedVersion,
    /// Why the latest version has just ended, before it was running.
    failure: Option<String>,
    attempts: u32,
    retry_at: Instant,
}

/// The parts of a stored status that say which version was running.
#[derive(Deserialize)]
struct LastRun {
    state: WorkflowState,
    version: u64,
    revision: u64,
    /// Whether it has stopped only so that the next run can start.
    #[serde(default)]
    interrupted: bool,
}

impl Fallback {
    fn to(former: StartedVersion) -> Self {
        Self {
            former,
            failure: None,
            attempts: 0,
            retry_at: Instant::now(),
        }
    }
}

impl Fallbacks {
    /// Notes that a run is stopped for a new version. One that has never been running is no fallback.
    pub(super) fn replace(&mut self, id: &str, running: &OwnedWorkflow) {
        let former = self.0.remove(id).map(|fallback| fallback.former);
        let former = former.unwrap_or_else(|| running.started.clone());
        self.0.insert(id.to_owned(), Fallback::to(former));
    }

    /// Forgets the workflows that are stopped or elsewhere, and those whose latest version is running.
    pub(super) fn retain(
        &mut self,
        desired: &HashMap<String, DesiredWorkflow>,
        running: &HashMap<String, OwnedWorkflow>,
    ) {
        self.0.retain(|id, _| {
            let has_succeeded = running.get(id).is_some_and(|run| {
                run.pending.is_none() && run.workflow.state() == WorkflowRunState::Running
            });
            desired.contains_key(id) && !has_succeeded
        });
    }

    pub(super) fn note_start(&mut self, id: &str, running: &OwnedWorkflow) {
        if running.pending.is_some() {
            let entry = self.0.entry(id.to_owned());
            let fallback = entry.or_insert_with(|| Fallback::to(running.started.clone()));
            fallback.attempts += 1;
            fallback.retry_at = Instant::now() + restart_delay(fallback.attempts);
        }
    }

    /// Notes that a run has failed, and returns whether its predecessor takes over.
    pub(super) fn note_failure(&mut self, id: &str, running: &OwnedWorkflow, error: &str) -> bool {
        let Some(fallback) = self.0.get_mut(id).filter(|_| running.pending.is_none()) else {
            return false;
        };
        fallback.failure = Some(error.to_owned());
        true
    }

    /// Returns the version to fall back to, and why the latest need not be tried first.
    pub(super) fn for_start(&mut self, id: &str) -> (Option<StartedVersion>, Option<String>) {
        match self.0.get_mut(id) {
            Some(fallback) => (Some(fallback.former.clone()), fallback.failure.take()),
            None => (None, None),
        }
    }

    /// Returns whether to interrupt a fallback, because the latest version may start by now.
    pub(super) async fn should_retry(
        &mut self,
        context: &PlatformContext,
        id: &str,
        running: &OwnedWorkflow,
    ) -> bool {
        let now = Instant::now();
        let Some(fallback) = self.0.get_mut(id).filter(|it| it.retry_at <= now) else {
            return false;
        };
        fallback.retry_at = now + restart_delay(1);

        let Ok(bundle) = context
            .registry()
            .bundle_of(running.desired.document())
            .await
        else {
            return false;
        };
        if build_plan(context, bundle.clone()).is_none() {
            return false;
        }
        let plan = plan_local(context, id, bundle, &EditRequest::default(), 0).await;
        plan.refusal.is_none()
    }
}

/// Returns the earlier version that was running on another node, or before this one restarted. Its
/// sources and sinks must be as they were, or its steps would feed a target that they never had.
pub(super) async fn stored_former(
    context: &PlatformContext,
    id: &str,
    desired: &DesiredWorkflow,
) -> Option<StartedVersion> {
    let registry = context.registry();
    let status = registry.latest(ObjectKind::Status, id).await.ok()??;
    let last: LastRun = serde_json::from_str(&Value::Object(status.document).to_string()).ok()?;
    let was_running =
        last.interrupted || matches!(last.state, WorkflowState::Probing | WorkflowState::Running);
    if !was_running || last.version >= desired.revision.version {
        return None;
    }

    let document = registry.version(id, last.version).await.ok()?.document;
    let then = version_connectors(registry, id, last.version)
        .await
        .ok()??;
    if then != snapshot_connectors(registry, &document, &[]).await.ok()? {
        return None;
    }
    Some(StartedVersion {
        revision: WorkflowRevision {
            revision: Revision(last.revision),
            version: last.version,
            kind: RunKind::Regular,
        },
        bundle: registry.bundle_of(&document).await.ok()?.to_string().into(),
    })
}

/// Returns the only sinks that a former version may deliver to, if a user has since asked for other steps
/// in the backlog. Those are the ones that the latest version lacks, for which it waits.
pub(super) async fn unhalted_sinks(
    context: &PlatformContext,
    id: &str,
    desired: &DesiredWorkflow,
    former: &StartedVersion,
    mut sinks: BTreeSet<String>,
) -> Option<BTreeSet<String>> {
    let requested = desired.orders.backlog_update?;
    let applied = backlog_update(context.registry(), id, former.revision.version).await;
    if applied.is_ok_and(|applied| applied == Some(requested)) {
        return None;
    }

    let kept = ConnectorReferences::of(desired.document()).sinks;
    sinks.retain(|sink| {
        let mut orders = desired.orders.sinks.iter();
        !kept.contains(sink)
            && !orders
                .any(|saved| saved.order.sink == *sink && saved.version > former.revision.version)
    });
    Some(sinks)
}
