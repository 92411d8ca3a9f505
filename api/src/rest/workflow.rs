//! Workflows: documents, versions, whether they run, and how they are.

mod checks;
pub(super) mod redact;

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use hermod_sdk::SourceCommand;
use hermod_storage::{
    Expect, Kind, Lease, Read,
    registry::{DRAINING, Draft, Entity, Version, WORKER_TTL_MS, Worker, lease_of, workflow_of},
};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value};

use self::redact::for_caller;
use super::{
    Shared,
    call::{Call, Reply},
    connection::{add_times, new_id, same_id},
    endpoints,
    failure::{conflict, missing, stale},
    found::found,
    resources,
    shape::{Findings, VersionView, Whole},
};
use crate::{
    clock::rfc3339_ms,
    platform::{ProblemAt, extended::WorkflowStatus},
    problem::Problem,
    secret::mask_sealed,
};
use checks::{
    claim_endpoints, endpoint_conflicts, findings, reject_errors, stored_findings, valid,
};

/// Members that the API adds and takes back.
const ADDED: [&str; 11] = [
    "etag",
    "created_at",
    "changed_at",
    "changed_by",
    "owner_id",
    "owner",
    "lease_until",
    "epoch",
    "status",
    "version",
    DRAINING,
];

/// How long whoever removes a workflow waits for it to stop, and between two looks.
const STOPPING_MAX: Duration = Duration::from_secs(3);
const STOPPING_PAUSE: Duration = Duration::from_millis(50);

/// What is shown beside the documents of workflows.
pub(crate) struct Around {
    leases: HashMap<String, Lease>,
    names: HashMap<String, String>,
    statuses: HashMap<String, WorkflowStatus>,
    now_ms: u64,
}

impl Around {
    /// Reads who has which workflow, of all of them, and not how they are.
    pub(crate) async fn owners(shared: &Shared) -> Result<Self, Problem> {
        let leases = shared.registry.store().leases(Read::Local).await?;
        Self::new(shared, leases, Vec::new()).await
    }

    /// Reads it for some: what a page costs does not grow with what is not on it.
    async fn of(shared: &Shared, workflows: &[&str]) -> Result<Self, Problem> {
        let names: Vec<_> = workflows.iter().map(|id| lease_of(id).into()).collect();
        let store = shared.registry.store();
        let leases = store.leases_named(&names, Read::Local).await?;
        let statuses = shared.platform.statuses_of(workflows).await;
        Self::new(shared, leases, statuses).await
    }

    async fn new(
        shared: &Shared,
        leases: Vec<Lease>,
        statuses: Vec<WorkflowStatus>,
    ) -> Result<Self, Problem> {
        let ours = leases.into_iter().filter_map(|lease| {
            let id = workflow_of(&lease.name)?.to_owned();
            Some((id, lease))
        });
        let workers = shared.registry.workers().await?.into_iter();
        let named = workers.filter_map(|(_, worker)| {
            let name = if worker.name.is_empty() {
                worker.id
            } else {
                worker.name
            };
            Some((worker.node?, name))
        });
        Ok(Self {
            leases: ours.collect(),
            names: named.collect(),
            statuses: statuses
                .into_iter()
                .map(|status| (status.workflow.clone(), status))
                .collect(),
            now_ms: shared.registry.store().now_ms(),
        })
    }

    /// Removes from the statuses what the caller may not see.
    fn redact_for(&mut self, call: &Call) {
        if !redact::may_see_payloads(call) {
            self.statuses.values_mut().for_each(redact::Redact::redact);
        }
    }

    /// Returns a workflow as it is shown.
    pub(crate) fn view(&self, entity: &Entity) -> Map<String, Value> {
        let mut document = entity.document.clone();
        document.values_mut().for_each(mask_sealed);
        document.insert("id".to_owned(), (*entity.id).into());
        for name in ["owner_id", "owner", "lease_until", "epoch", "status"] {
            document.remove(name);
        }
        if let Some(lease) = self.leases.get(&*entity.id) {
            document.insert("epoch".to_owned(), lease.epoch.into());
            if let Some(owner) = lease.live_owner(self.now_ms) {
                let until = rfc3339_ms(lease.until_ms as i64);
                document.insert("owner_id".to_owned(), owner.to_string().into());
                document.insert("lease_until".to_owned(), until.into());
                if let Some(name) = self.names.get(&format!("{:016x}", owner.node)) {
                    document.insert("owner".to_owned(), name.as_str().into());
                }
            }
        }
        if let Some(Ok(status)) = self.statuses.get(&*entity.id).map(serde_json::to_value) {
            document.insert("status".to_owned(), status);
        }
        add_times(&mut document, entity);
        document
    }

    /// Returns how many leases a node holds.
    pub(crate) fn held_by(&self, node: &str) -> usize {
        let Ok(node) = u64::from_str_radix(node, 16) else {
            return 0;
        };
        let held = self.leases.values().filter(|lease| {
            let owner = lease.live_owner(self.now_ms);
            owner.is_some_and(|owner| owner.node == node)
        });
        held.count()
    }
}

pub(crate) async fn list(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let page = found(&shared, Kind::Workflow, &call).await?;
    let ids: Vec<_> = page.data.iter().map(|entity| &*entity.id).collect();
    let mut around = Around::of(&shared, &ids).await?;
    around.redact_for(&call);
    Ok(Reply::json(&page.map(|entity| around.view(&entity))))
}

async fn shown(
    shared: &Shared,
    call: &Call,
    id: &str,
) -> Result<(Map<String, Value>, Entity), Problem> {
    let entity = shared.registry.get(Kind::Workflow, id).await?;
    let mut around = Around::of(shared, &[id]).await?;
    around.redact_for(call);
    Ok((around.view(&entity), entity))
}

pub(crate) async fn read(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let (view, entity) = shown(&shared, &call, call.id()).await?;
    Ok(Reply::json(&view).etag(entity.version))
}

/// Leaves out what the API adds by itself.
pub(crate) fn stripped(mut document: Map<String, Value>) -> Map<String, Value> {
    for name in ADDED {
        document.remove(name);
    }
    document
}

fn draft(call: &Call, document: Map<String, Value>, expect: Expect, action: &'static str) -> Draft {
    Draft {
        document,
        expect,
        message: call.text("message").unwrap_or_default().to_owned(),
        ends_draft: true,
        audit: call.audit(action),
    }
}

pub(crate) async fn create(shared: Arc<Shared>, mut call: Call) -> Result<Reply, Problem> {
    let mut document = stripped(call.members());
    let id = new_id(&document)?;
    document.insert("id".to_owned(), id.as_str().into());
    let _claim = valid(&shared, &call, &document).await?;
    if document.get("active") == Some(&Value::Bool(true)) {
        somebody_runs_it(&shared).await?;
    }
    let draft = draft(&call, document, Expect::Absent, "workflow.create");
    shared.registry.save_workflow(&id, draft).await?;
    let (view, entity) = shown(&shared, &call, &id).await?;
    Ok(Reply::made(&view).etag(entity.version))
}

pub(crate) async fn update(shared: Arc<Shared>, mut call: Call) -> Result<Reply, Problem> {
    let id = call.id().to_owned();
    shared.registry.get(Kind::Workflow, &id).await?;
    let mut document = stripped(call.members());
    same_id(&document, &id)?;
    document.insert("id".to_owned(), id.as_str().into());
    let _claim = valid(&shared, &call, &document).await?;
    let draft = draft(&call, document, call.expect(), "workflow.update");
    shared
        .registry
        .save_workflow(&id, draft)
        .await
        .map_err(stale)?;
    let (view, entity) = shown(&shared, &call, &id).await?;
    Ok(Reply::json(&view).etag(entity.version))
}

pub(crate) async fn delete(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let id = call.id();
    let entity = shared.registry.get(Kind::Workflow, id).await?;
    if !entity.is("active") {
        if !has_stopped(&shared, id).await? {
            return Err(conflict(format!(
                "workflow `{id}` is still stopping; try again in a moment"
            )));
        }
        if !call.flag("discard") {
            nothing_waits(&shared, id).await?;
        }
    }
    let audit = call
        .audit("workflow.delete")
        .with("discard", call.flag("discard"));
    let gone = shared
        .registry
        .delete_workflow(id, call.expect(), &audit)
        .await;
    gone.map_err(stale)?;
    // Another one of this id is not to find its sinks paused.
    super::hands::forget(&shared, id, &audit).await;
    Ok(Reply::done())
}

/// Returns whether nobody runs a workflow; one that was told to stop just now is waited for.
async fn has_stopped(shared: &Shared, id: &str) -> Result<bool, Problem> {
    let store = shared.registry.store();
    let (name, since) = (lease_of(id), Instant::now());
    loop {
        let lease = store.lease(&name, Read::Local).await?;
        let is_held = lease.is_some_and(|lease| lease.live_owner(store.now_ms()).is_some());
        if !is_held || since.elapsed() >= STOPPING_MAX {
            return Ok(!is_held);
        }
        tokio::time::sleep(STOPPING_PAUSE).await;
    }
}

/// Refuses to remove what still holds messages, and says how many.
async fn nothing_waits(shared: &Shared, id: &str) -> Result<(), Problem> {
    let Some(status) = shared.platform.status(id).await? else {
        return Ok(());
    };
    let (buffered, dead) = (
        status.buffered.unwrap_or(0),
        status.dead_letters.unwrap_or(0),
    );
    if buffered == 0 && dead == 0 {
        return Ok(());
    }
    Err(conflict(format!(
        "workflow `{id}` holds {buffered} messages and {dead} dead letters; `discard=true` gives them up"
    )))
}

/// Refuses a start that nobody would hear.
async fn somebody_runs_it(shared: &Shared) -> Result<(), Problem> {
    if shared.platform.node().runs_workflows {
        return Ok(());
    }
    let now_ms = shared.registry.store().now_ms();
    let workers = shared.registry.workers().await?;
    let lives = |worker: &Worker| worker.takes_workflows(now_ms, WORKER_TTL_MS);
    if workers.iter().any(|(_, worker)| lives(worker)) {
        return Ok(());
    }
    Err(conflict(
        "no worker is alive; start one with `--mode=worker`, or this node with `--mode=standalone`",
    ))
}

pub(crate) async fn start(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let id = call.id();
    let mut document = shared.registry.get(Kind::Workflow, id).await?.document;
    document.insert("active".to_owned(), true.into());
    reject_errors(stored_findings(&shared, &document).await?)?;
    let _claim = claim_endpoints(&shared, &document).await?;
    somebody_runs_it(&shared).await?;
    let audit = call.audit("workflow.start");
    shared.registry.set_active(id, true, &audit).await?;
    let (view, entity) = shown(&shared, &call, id).await?;
    Ok(Reply::json(&view).etag(entity.version))
}

pub(crate) async fn stop(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let id = call.id();
    if call.flag("drain") {
        let audit = call.audit("workflow.drain");
        shared.registry.drain_workflow(id, &audit).await?;
    } else {
        let audit = call.audit("workflow.stop");
        shared.registry.set_active(id, false, &audit).await?;
    }
    let (view, entity) = shown(&shared, &call, id).await?;
    Ok(Reply::json(&view).etag(entity.version))
}

fn answer_findings(problems: Vec<ProblemAt>) -> Reply {
    Reply::json(&Findings {
        valid: problems.iter().all(|problem| problem.warning),
        problems,
    })
}

pub(crate) async fn validate_saved(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let entity = shared.registry.get(Kind::Workflow, call.id()).await?;
    let mut problems = stored_findings(&shared, &entity.document).await?;
    problems.extend(endpoint_conflicts(&shared, &entity.document).await?);
    Ok(answer_findings(problems))
}

/// Checks a bundle. One that is a workflow alone is checked with the sources and sinks that are saved.
pub(crate) async fn validate(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    // Validation resolves the keys of steps, so it comes second.
    let violations = resources::bundle_violations(&shared, &call, &call.body).await?;
    if !violations.is_empty() {
        return Ok(answer_findings(violations));
    }
    let alone = call.body.get("sources").is_none() && call.body.get("sinks").is_none();
    let Some(Value::Object(workflow)) = call.body.get("workflow").filter(|_| alone) else {
        let mut bundle = call.body;
        if let Some(Value::Object(workflow)) = bundle.get("workflow")
            && bundle.get("schemas").is_none()
        {
            let schemas = shared.registry.schemas_of(workflow).await?;
            bundle["schemas"] = schemas.into();
        }
        let mut problems = shared.platform.validate(&bundle);
        problems.extend(endpoints::conflicts(&shared, &bundle).await);
        return Ok(answer_findings(problems));
    };
    let workflow = stripped(workflow.clone());
    let mut problems = findings(&shared, &workflow).await?;
    problems.extend(endpoint_conflicts(&shared, &workflow).await?);
    for problem in &mut problems {
        problem.pointer.insert_str(0, "/workflow");
    }
    Ok(answer_findings(problems))
}

pub(crate) async fn status(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    shared.registry.get(Kind::Workflow, call.id()).await?;
    match shared.platform.status_extended(call.id()).await? {
        Some(status) => Ok(Reply::json(&for_caller(&call, status))),
        None => Err(missing("the workflow has not run yet")),
    }
}

/// Which tables are to be copied once more.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SnapshotRequest {
    /// The tables, as `schema.table`; none stands for all of the source.
    #[serde(default)]
    tables: Vec<String>,
}

pub(crate) async fn snapshot(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let SnapshotRequest { tables } = call.body()?;
    shared.registry.get(Kind::Workflow, call.id()).await?;
    let audit = call
        .audit("workflow.snapshot")
        .with("tables", tables.join(", "));
    let command = SourceCommand::snapshot(tables.into_iter().map(Into::into).collect());
    shared
        .registry
        .record(audit.draft_of("workflow", call.id()))
        .await?;
    shared.platform.ask_source(call.id(), command).await?;
    Ok(Reply::done())
}

fn version_view(version: Version, whole: bool) -> VersionView {
    let mut document = version.document;
    document.values_mut().for_each(mask_sealed);
    VersionView {
        version: version.version,
        author: version.author,
        message: version.message,
        saved_at: rfc3339_ms(version.time_ms as i64),
        document: whole.then_some(document),
    }
}

pub(crate) async fn versions(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    shared.registry.get(Kind::Workflow, call.id()).await?;
    let versions = shared.registry.versions(call.id()).await?.into_iter();
    let data = versions
        .map(|version| version_view(version, false))
        .collect();
    Ok(Reply::json(&Whole { data }))
}

pub(crate) async fn version(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let number = call.number_named("version")?;
    let version = shared.registry.version(call.id(), number).await?;
    Ok(Reply::json(&version_view(version, true)))
}

pub(crate) async fn rollback(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let (id, number) = (call.id(), call.number_named("version")?);
    let version = shared.registry.version(id, number).await?;
    let _claim = valid(&shared, &call, &version.document).await?;
    let draft = Draft {
        document: version.document,
        expect: call.expect(),
        message: format!("back to version {number}"),
        // What its author is making is not in the old version.
        ends_draft: false,
        audit: call.audit("workflow.rollback").with("to", number),
    };
    shared
        .registry
        .save_workflow(id, draft)
        .await
        .map_err(stale)?;
    let (view, entity) = shown(&shared, &call, id).await?;
    Ok(Reply::json(&view).etag(entity.version))
}
