//! Starting one workflow: lease, plan, checkpoint, engine.

use std::sync::Arc;

use hermod_engine::Ownership;
use hermod_history::Arrival;
use hermod_sdk::Problem;
use hermod_storage::{Expect, Key, Operation, Read, StoreErrorKind, Transaction};
use serde_json::json;
use tokio::sync::mpsc;

use super::{
    positions::{Checkpoint, checkpoint_key},
    report::Reporter,
    tenant::{Done, End, Tenant},
    turns::Turns,
    wanted::Wanted,
};
use crate::{
    node::ServerView,
    platform::{
        catalog,
        core::{Core, lease_of},
        history,
        leases::Taken,
        traces,
    },
};

/// What a start needs.
pub(super) struct Start {
    pub(super) core: Arc<Core>,
    pub(super) reporter: Arc<Reporter>,
    pub(super) view: Arc<ServerView>,
    pub(super) ended: mpsc::Sender<End>,
    pub(super) turns: Turns,
}

impl Start {
    pub(super) async fn run(self, id: String, wanted: Wanted) -> Done {
        let lease = lease_of(&id);
        let asked = self.turns.lease().await;
        let taken = self.core.leases.take(&lease).await;
        drop(asked);
        let taken = match taken {
            Ok(Some(taken)) => taken,
            Ok(None) => return Done::Held(id),
            // Leases and reports say already, once a second, that the store is away.
            Err(error) if error.kind() != StoreErrorKind::Invalid => {
                tracing::debug!(workflow = id, %error, "a lease cannot be taken; trying again");
                return Done::Held(id);
            }
            Err(error) => return Done::NotStarted(id, wanted, error.to_string()),
        };
        let _turn = self.turns.start().await;
        if taken.lost.is_cancelled() {
            return Done::Held(id);
        }
        match self.start(&id, &wanted, &taken).await {
            Ok(tenant) => Done::Started(id, Box::new(tenant)),
            Err(reason) => {
                self.core.leases.release(&lease).await;
                Done::NotStarted(id, wanted, reason)
            }
        }
    }

    async fn start(&self, id: &str, wanted: &Wanted, taken: &Taken) -> Result<Tenant, String> {
        let core = &self.core;
        let bundle = core.registry().bundle_of(wanted.document()).await;
        let sealed = bundle.map_err(|error| error.to_string())?;
        let bundle = core.unsealed_bundle(sealed.clone())?;
        let (checked, unknown_keys) = catalog::check_with_unknown_keys(&bundle);
        let plan = checked.map_err(|problems| said(&problems))?.plan;
        let epoch = taken.grant.epoch;
        let checkpoint = self.checkpoint(id, &plan.source.id, epoch).await?;
        traces::note(core, &plan, &sealed, checkpoint.generation).await?;
        let unreadable = |reason: String| {
            let source = &plan.source.id;
            format!("the position of source `{source}` cannot be read: {reason}")
        };
        let remembered = checkpoint.remembered().map_err(unreadable)?;
        let ownership = Ownership {
            store: core.metadata.id().into(),
            epoch,
            since: taken.grant.since,
            position: checkpoint.position().map_err(unreadable)?,
            generation: checkpoint.generation,
            replica: self.reporter.replica(
                id,
                &plan.source,
                remembered,
                (checkpoint.generation, epoch),
            ),
        };
        let started = core.engine.start_owned(plan, ownership).await;
        let workflow = started.map_err(|error| error.to_string())?;
        self.view.add(&workflow);
        self.warn_of_unknown_keys(id, &unknown_keys);
        let (handle, ended, name) = (workflow.clone(), self.ended.clone(), id.to_owned());
        let lost = taken.lost.clone();
        core.tasks.spawn("end of a workflow", async move {
            let end = handle.ended().await;
            // The worker is gone only at the very end.
            drop(ended.send((name, epoch, end)).await);
        });
        // I5: nothing of the worker is needed to end what has lost its lease.
        let handle = workflow.clone();
        core.tasks.spawn("lost lease", async move {
            tokio::select! {
                () = lost.cancelled() => handle.abort(),
                _ = handle.ended() => {}
            }
        });
        // It asks the store: by then the workflow is ended as soon as its lease is lost (I5).
        let arrival = self.arrival(id, wanted, taken).await;
        core.history.arrived(arrival, &workflow);
        let mut tenant = Tenant {
            workflow,
            wanted: wanted.clone(),
            epoch,
            lost: taken.lost.clone(),
            drains: false,
        };
        // After a restart it has only to deliver.
        if wanted.drains {
            tenant.drain(core);
        }
        Ok(tenant)
    }

    /// Warns, in the log and in the status, of keys that an earlier release stored and that have no effect.
    fn warn_of_unknown_keys(&self, id: &str, unknown_keys: &[Problem]) {
        const SHOWN_MAX: usize = 10;
        let keys = unknown_keys.iter().take(SHOWN_MAX).map(Problem::to_string);
        let keys = keys.collect::<Vec<_>>().join(". ");
        let warning = (!keys.is_empty()).then(|| {
            tracing::warn!(
                workflow = id,
                keys,
                "the workflow has unknown keys, which are ignored; correct or remove them"
            );
            format!(
                "The workflow has unknown keys, which are ignored; correct or remove them. {keys}"
            )
        });
        self.reporter.set_warning(id, warning);
    }

    /// Returns what is remembered of the start: also who had the workflow before, and whether that node had given it back.
    async fn arrival(&self, id: &str, wanted: &Wanted, taken: &Taken) -> Arrival {
        let core = &self.core;
        let others = |node: &u64| *node != core.owner.node;
        let stolen = taken.grant.stolen_from.filter(others);
        let before = stolen.or(wanted.had_by().filter(others));
        let from = match before {
            Some(node) => Some((history::name_of(core, node).await, stolen.is_none())),
            None => None,
        };
        Arrival {
            workflow: id.to_owned(),
            at_ms: core.store().now_ms(),
            version: wanted.told.version,
            from,
        }
    }

    /// Returns where the source is; the first owner gives its positions their generation.
    async fn checkpoint(&self, id: &str, source: &str, epoch: u64) -> Result<Checkpoint, String> {
        let key = checkpoint_key(id, source);
        let store = self.core.store();
        let object = store.get(&key, Read::Latest).await;
        if let Some(object) = object.map_err(|error| error.to_string())? {
            return serde_json::from_slice(&object.document).map_err(|error| {
                format!("the position of source `{source}` cannot be read: {error}")
            });
        }
        let first = Checkpoint {
            generation: epoch,
            position: None,
            newest: None,
            remembered: None,
            epoch,
        };
        self.keep_first(id, key, &first).await?;
        Ok(first)
    }

    async fn keep_first(&self, id: &str, key: Key, first: &Checkpoint) -> Result<(), String> {
        let transaction = Transaction::new().guard(lease_of(id), first.epoch).put(
            key,
            Expect::Absent,
            json!(first).to_string(),
        );
        let answers = self
            .core
            .store()
            .submit(vec![Operation::Commit(transaction)])
            .await;
        match answers.map_err(|error| error.to_string())?.pop() {
            Some(hermod_storage::Answer::Committed { .. }) => Ok(()),
            other => Err(format!("the first position was not kept: {other:?}")),
        }
    }
}

fn said(problems: &[hermod_api::platform::ProblemAt]) -> String {
    let problems = problems.iter().filter(|problem| !problem.warning);
    let lines: Vec<_> = problems
        .map(|problem| format!("{}: {}", problem.pointer, problem.message))
        .collect();
    lines.join("; ")
}
