//! Workflows: documents, versions, whether they run, and how they are.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use hermod_sdk::SourceCommand;
use hermod_storage::{
    Expect, Kind, Lease, Read,
    registry::{
        DRAINING, Draft, Entity, Version, WORKER_TTL_MS, Worker, lease_of, sinks_beside,
        sources_asked, workflow_of,
    },
};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value};

use super::{
    Shared,
    call::{Call, Reply},
    connection::{add_times, errors, new_id, same_id},
    endpoints,
    failure::{conflict, invalid, missing, stale},
    found::found,
    resources,
    shape::{Findings, VersionView, Whole},
};
use crate::{
    clock::rfc3339_ms,
    platform::{EndpointClaim, ProblemAt, extended::WorkflowStatus},
    problem::Problem,
    secret::{mask_sealed, step},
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
    let around = Around::of(&shared, &ids).await?;
    Ok(Reply::json(&page.map(|entity| around.view(&entity))))
}

async fn shown(shared: &Shared, id: &str) -> Result<(Map<String, Value>, Entity), Problem> {
    let entity = shared.registry.get(Kind::Workflow, id).await?;
    let around = Around::of(shared, &[id]).await?;
    Ok((around.view(&entity), entity))
}

pub(crate) async fn read(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let (view, entity) = shown(&shared, call.id()).await?;
    Ok(Reply::json(&view).etag(entity.version))
}

/// Leaves out what the API adds by itself.
pub(crate) fn stripped(mut document: Map<String, Value>) -> Map<String, Value> {
    for name in ADDED {
        document.remove(name);
    }
    document
}

/// Finds everything that is wrong with a workflow's document; pointers into the document.
async fn findings(
    shared: &Shared,
    document: &Map<String, Value>,
) -> Result<Vec<ProblemAt>, Problem> {
    let bundle = shared.registry.bundle_of(document).await?;
    let mut problems = dangling(document, &bundle);
    // Where a part is missing, what the check says of it is that it is missing.
    let missing = !problems.is_empty();
    for problem in shared.platform.validate(&bundle) {
        match problem.pointer.strip_prefix("/workflow") {
            Some(pointer)
                if missing
                    && (pointer.ends_with("/ref_id") || pointer.ends_with("/config/source")) => {}
            Some(pointer) => problems.push(ProblemAt {
                pointer: pointer.to_owned(),
                ..problem
            }),
            None => problems.push(ProblemAt {
                pointer: String::new(),
                message: format!("{}: {}", whose(&bundle, &problem.pointer), problem.message),
                ..problem
            }),
        }
    }
    Ok(problems)
}

/// Says of which source or sink of a bundle a pointer is.
fn whose(bundle: &Value, pointer: &str) -> String {
    let mut parts = pointer.split('/').skip(1);
    let (side, at) = (
        parts.next().unwrap_or_default(),
        parts.next().unwrap_or_default(),
    );
    let id = bundle
        .pointer(&format!("/{side}/{at}/id"))
        .and_then(Value::as_str);
    match id {
        Some(id) => format!("{} `{id}`", side.trim_end_matches('s')),
        None => format!("`{pointer}`"),
    }
}

/// Finds references to sources and sinks that do not exist.
fn dangling(document: &Map<String, Value>, bundle: &Value) -> Vec<ProblemAt> {
    let there = |side: &str, id: &str| {
        let all = bundle.get(side).and_then(Value::as_array);
        all.into_iter()
            .flatten()
            .any(|one| one.get("id").and_then(Value::as_str) == Some(id))
    };
    let problem = |pointer: String, side: &str, id: &str| ProblemAt {
        pointer,
        message: format!("there is no {} `{id}`", side.trim_end_matches('s')),
        warning: false,
    };
    let mut problems = Vec::new();
    let nodes = document.get("nodes").and_then(Value::as_array);
    for (at, node) in nodes.into_iter().flatten().enumerate() {
        let side = match node.get("type").and_then(Value::as_str) {
            Some("source") => "sources",
            Some("sink") => "sinks",
            _ => continue,
        };
        if let Some(id) = node.get("ref_id").and_then(Value::as_str)
            && !there(side, id)
        {
            problems.push(problem(format!("/nodes/{at}/ref_id"), side, id));
        }
    }
    let asked = sources_asked(document).filter(|(_, id)| !there("sources", id));
    problems.extend(asked.map(|(at, id)| {
        let pointer = format!("/nodes/{at}/config/source");
        problem(pointer, "sources", id)
    }));
    let beside = sinks_beside(document).filter(|(_, id)| !there("sinks", id));
    problems.extend(beside.map(|(keys, id)| {
        let pointer = keys.iter().fold(String::new(), |at, key| step(&at, key));
        problem(pointer, "sinks", id)
    }));
    problems
}

/// Refuses a document that cannot run, or that the caller may not save. Keep the claim until the document is saved.
async fn valid(
    shared: &Shared,
    call: &Call,
    document: &Map<String, Value>,
) -> Result<EndpointClaim, Problem> {
    resources::authorize_workflow(shared, call, document, "").await?;
    let problems = errors(findings(shared, document).await?);
    if !problems.is_empty() {
        return Err(invalid(problems));
    }
    let bundle = shared.registry.bundle_of(document).await?;
    let relocate = |pointer: &str| endpoints::step_pointer(&bundle, pointer);
    endpoints::claim(shared, &bundle, relocate).await
}

/// Returns [`findings`] and the endpoints that other workflows hold.
async fn findings_and_conflicts(
    shared: &Shared,
    document: &Map<String, Value>,
) -> Result<Vec<ProblemAt>, Problem> {
    let mut problems = findings(shared, document).await?;
    let bundle = shared.registry.bundle_of(document).await?;
    for mut conflict in endpoints::conflicts(shared, &bundle).await {
        conflict.pointer = endpoints::step_pointer(&bundle, &conflict.pointer);
        problems.push(conflict);
    }
    Ok(problems)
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
    let (view, entity) = shown(&shared, &id).await?;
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
    let (view, entity) = shown(&shared, &id).await?;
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
    let _claim = valid(&shared, &call, &document).await?;
    somebody_runs_it(&shared).await?;
    let audit = call.audit("workflow.start");
    shared.registry.set_active(id, true, &audit).await?;
    let (view, entity) = shown(&shared, id).await?;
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
    let (view, entity) = shown(&shared, id).await?;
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
    let problems = findings_and_conflicts(&shared, &entity.document).await?;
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
    let mut problems = findings_and_conflicts(&shared, &stripped(workflow.clone())).await?;
    for problem in &mut problems {
        problem.pointer.insert_str(0, "/workflow");
    }
    Ok(answer_findings(problems))
}

pub(crate) async fn status(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    shared.registry.get(Kind::Workflow, call.id()).await?;
    match shared.platform.status_extended(call.id()).await? {
        Some(status) => Ok(Reply::json(&status)),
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
    let (view, entity) = shown(&shared, id).await?;
    Ok(Reply::json(&view).etag(entity.version))
}
