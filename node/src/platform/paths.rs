//! Which workflows are reached from outside, and under what: the paths that are pushed to, and the streams that are read.

mod claims;
mod index;

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    sync::{Arc, PoisonError, RwLock},
    time::Duration,
};

use hermod_api::{
    Whereabouts,
    platform::{EndpointClaim, ProblemAt},
};
use hermod_storage::{
    Event, Key, Kind, Read,
    registry::{self, Registry},
};
use serde_json::Value;
use tokio::{
    sync::Mutex,
    time::{Instant, sleep_until, timeout},
};
use tokio_util::sync::CancellationToken;

use claims::Proposal;
pub(super) use index::Endpoint;
use index::EndpointIndex;

/// Before what has changed is read: several changes come together.
const GATHER: Duration = Duration::from_millis(20);

/// Between two looks where nothing says that something has changed.
const LOOK_EVERY: Duration = Duration::from_secs(5);

/// Between two times of asking where everything is known for a path that is not.
const CATCH_UP_EVERY: Duration = Duration::from_millis(100);

/// How long that may take.
const CATCH_UP_WITHIN: Duration = Duration::from_secs(2);

/// By endpoint.
#[derive(Default)]
struct Known {
    /// The workflows that are to run.
    active: HashMap<Endpoint, BTreeSet<String>>,
    /// Those of which nobody runs any.
    stopped: HashSet<Endpoint>,
    /// By workflow: why it cannot have its endpoint.
    conflicts: HashMap<String, String>,
}

impl Known {
    /// Releases before the check at publish could store two claims; the first workflow by id has the endpoint then.
    fn settle(&mut self) {
        let Self {
            active,
            stopped,
            conflicts,
        } = self;
        stopped.retain(|endpoint| !active.contains_key(endpoint));
        for (endpoint, ids) in active {
            let mut ids = ids.iter();
            let Some(first) = ids.next() else { continue };
            let why = |id: &String| {
                let why = format!("workflow `{first}` has the {endpoint} already");
                (id.clone(), why)
            };
            conflicts.extend(ids.map(why));
        }
    }
}

/// Which workflows are reached from outside, and where.
#[derive(Default)]
pub(crate) struct Paths {
    known: RwLock<Known>,
    index: Mutex<EndpointIndex>,
    /// Held from the check of a claim until it is saved.
    claiming: Arc<Mutex<()>>,
    /// When reading it anew has begun that was asked for.
    caught_up: Mutex<Option<Instant>>,
}

impl Paths {
    /// Returns the workflow that has an endpoint.
    pub(super) fn workflow(&self, endpoint: &Endpoint) -> Option<String> {
        let known = self.known.read().unwrap_or_else(PoisonError::into_inner);
        known.active.get(endpoint)?.first().cloned()
    }

    /// Returns whether an endpoint belongs to a workflow that somebody has stopped.
    pub(super) fn is_stopped(&self, endpoint: &Endpoint) -> bool {
        let known = self.known.read().unwrap_or_else(PoisonError::into_inner);
        known.stopped.contains(endpoint)
    }

    /// Says why a workflow cannot have its endpoint: the first by id has it.
    pub(super) fn conflict(&self, workflow: &str) -> Option<String> {
        let known = self.known.read().unwrap_or_else(PoisonError::into_inner);
        known.conflicts.get(workflow).cloned()
    }

    /// Says whether a workflow has the endpoint. A node that knows of none asks again where everything is known: somebody
    /// may just have made it elsewhere, or this node has just started.
    pub(super) async fn whereabouts(
        &self,
        registry: &Registry,
        endpoint: &Endpoint,
    ) -> Whereabouts {
        let known = || self.workflow(endpoint).is_some();
        if known() {
            return Whereabouts::Elsewhere;
        }
        match timeout(CATCH_UP_WITHIN, self.catch_up(registry)).await {
            Ok(Ok(())) if known() => Whereabouts::Elsewhere,
            Ok(Ok(())) => Whereabouts::Nowhere,
            Ok(Err(_)) | Err(_) => Whereabouts::Unknown,
        }
    }

    /// Checks that saving a bundle gives no workflow an endpoint that another one holds, and keeps further claims on this node
    /// waiting until the result is dropped.
    pub(super) async fn claim(
        &self,
        registry: &Registry,
        bundle: &Value,
    ) -> Result<EndpointClaim, Vec<ProblemAt>> {
        let proposal = Proposal::of(bundle);
        if !proposal.may_have_endpoints() {
            return Ok(None);
        }
        let claim = self.claiming.clone().lock_owned().await;
        // Without a quorum the save fails too, and a validation can go by what is known here.
        if !matches!(
            timeout(CATCH_UP_WITHIN, wait_for_latest(registry)).await,
            Ok(Ok(()))
        ) {
            tracing::debug!("endpoints are checked against this node's copy of the store");
        }
        if let Err(error) = self.read(registry).await {
            tracing::warn!(%error, "where workflows are reached cannot be read");
        }
        let conflicts = proposal.conflicts(&*self.index.lock().await);
        if conflicts.is_empty() {
            Ok(Some(claim))
        } else {
            Err(conflicts)
        }
    }

    /// Reads it anew.
    async fn read(&self, registry: &Registry) -> Result<(), registry::Error> {
        let mut index = self.index.lock().await;
        index.refresh(registry).await?;
        let mut known = Known::default();
        for (id, workflow) in &index.workflows {
            for (_, endpoint) in workflow.endpoints(|key| index.part(key)) {
                if workflow.is_active {
                    let ids = known.active.entry(endpoint.clone()).or_default();
                    ids.insert(id.clone());
                } else {
                    known.stopped.insert(endpoint.clone());
                }
            }
        }
        known.settle();
        *self.known.write().unwrap_or_else(PoisonError::into_inner) = known;
        Ok(())
    }

    /// Reads it as it is at the time of the call or later. Whoever asks meanwhile waits for the next turn.
    async fn catch_up(&self, registry: &Registry) -> Result<(), registry::Error> {
        let asked = Instant::now();
        let mut begun = self.caught_up.lock().await;
        if begun.is_some_and(|begun| begun >= asked) {
            return Ok(());
        }
        // I9: paths that nobody has keep the leader no busier than this.
        if let Some(begun) = *begun {
            sleep_until(begun + CATCH_UP_EVERY).await;
        }
        let now = Instant::now();
        wait_for_latest(registry).await?;
        self.read(registry).await?;
        *begun = Some(now);
        Ok(())
    }

    /// Keeps in step with the store until `stop`.
    pub(super) async fn follow(self: Arc<Self>, registry: Registry, stop: CancellationToken) {
        let mut watch = registry.store().watch();
        loop {
            if let Err(error) = self.read(&registry).await {
                tracing::warn!(%error, "where workflows are reached cannot be read");
            }
            loop {
                let events = tokio::select! {
                    () = stop.cancelled() => return,
                    events = watch.changed() => events,
                    () = tokio::time::sleep(LOOK_EVERY) => break,
                };
                let matters = |event: &Event| match event {
                    Event::Object { key, .. } => {
                        matches!(key.kind, Kind::Workflow | Kind::Source | Kind::Sink)
                    }
                    Event::Lease { .. } => false,
                    Event::Lagged => true,
                };
                if events.iter().any(matters) {
                    tokio::time::sleep(GATHER).await;
                    break;
                }
            }
        }
    }
}

/// Waits until this node's copy of the store has everything that is committed.
async fn wait_for_latest(registry: &Registry) -> Result<(), registry::Error> {
    let any = Key::new(Kind::Setting, "");
    registry.store().get(&any, Read::Latest).await?;
    Ok(())
}
