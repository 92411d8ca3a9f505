//! Work on many dead letters that goes on after it was asked for.

use std::sync::Arc;

use hermod_storage::{Key, Kind, Object, Read};
use schemars::JsonSchema;
use serde::Deserialize;
use uuid::Uuid;

use super::{
    Shared,
    call::{Call, Reply},
    dead_letter::{is_one_choice, with_choice},
    failure::{invalid_at, missing},
    shape::Whole,
    workflow::redact::for_caller,
};
use crate::{
    platform::{self, JobAction, JobDraft, JobMore, JobState, Selection, extended::Job},
    problem::Problem,
};

/// Returns a job as it is shown; one of a newer version that cannot be read is left out.
fn seen(shared: &Shared, object: &Object) -> Option<Job> {
    let now_ms = shared.registry.store().now_ms();
    let job: Job = serde_json::from_slice(&object.document).ok()?;
    Some(job.seen(object.changed_ms, now_ms))
}

async fn one(shared: &Shared, id: &str, read: Read) -> Result<Job, Problem> {
    let key = Key::new(Kind::Job, id);
    let object = match read {
        Read::Local => shared.registry.object(&key).await?,
        Read::Latest => shared.registry.store().get(&key, read).await?,
    };
    let job = object.and_then(|object| seen(shared, &object));
    job.ok_or_else(|| missing(format!("there is no job `{id}` (any more)")))
}

/// A job to be begun.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "JobDraft")]
pub(crate) struct JobRequest {
    /// What is to be done.
    action: JobAction,
    /// With which.
    which: Selection,
    /// Of these only those in whose id, key or payload this stands.
    #[serde(default)]
    #[schemars(length(min = 1, max = 200))]
    contains: Option<String>,
    /// A program in the language of mappings that corrects the payload of each before it is replayed. One that it fails on stays as it is.
    #[serde(default)]
    #[schemars(length(min = 1, max = 65_536))]
    correct: Option<String>,
    /// So many a second at most; without, as fast as the nodes can.
    #[serde(default)]
    #[schemars(range(min = 1, max = 100_000))]
    rate_per_second: Option<u32>,
    /// Whether they are only counted.
    #[serde(default)]
    dry_run: bool,
}

pub(crate) async fn begin(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    shared.registry.get(Kind::Workflow, call.id()).await?;
    let asked: JobRequest = call.body()?;
    is_one_choice(&asked.which)?;
    if asked.correct.is_some() && asked.action == JobAction::Discard {
        let message = "has no effect on what is discarded";
        return Err(invalid_at("/correct", message));
    }
    let more = JobMore::new(asked.correct, asked.contains);
    let draft = JobDraft {
        action: asked.action,
        which: asked.which,
        rate_per_second: asked.rate_per_second,
        dry_run: asked.dry_run,
    };
    let (by, node) = (&call.caller()?.user, shared.platform.node().name);
    let now_ms = shared.registry.store().now_ms();
    let job = platform::Job::new(
        Uuid::now_v7().to_string(),
        call.id(),
        draft,
        by,
        &node,
        now_ms,
    );
    let audit = call
        .audit("dead_letter.job_begin")
        .with("job", job.id.as_str())
        .with("action", serde_json::json!(job.action))
        .with("dry_run", job.dry_run)
        .with("rate_per_second", job.rate_per_second)
        .with("contains", more.contains.clone())
        .with("correct", more.correct.clone());
    let entry = with_choice(audit, &job.which).draft_of("workflow", call.id());
    shared.platform.begin_job_with(&job, &more, entry).await?;
    Ok(Reply::begun(&job.record()))
}

pub(crate) async fn list(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let objects = shared.registry.all(Kind::Job).await?;
    let workflow = call.text("workflow");
    let jobs = objects.iter().filter_map(|object| seen(&shared, object));
    let mut data: Vec<_> = jobs
        .filter(|job| workflow.is_none_or(|workflow| job.workflow == workflow))
        .collect();
    data.sort_by(|a, b| b.id.cmp(&a.id));
    let data = for_caller(&call, data);
    Ok(Reply::json(&Whole { data }))
}

pub(crate) async fn read(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let job = one(&shared, call.id(), Read::Local).await?;
    Ok(Reply::json(&for_caller(&call, job)))
}

pub(crate) async fn cancel(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let job = one(&shared, call.id(), Read::Latest).await?;
    if job.state != JobState::Running {
        return Ok(Reply::json(&job));
    }
    shared.platform.cancel_job(&job.into()).await?;
    // Its end stands in the store, written by the node that saw to it.
    Ok(Reply::json(&one(&shared, call.id(), Read::Latest).await?))
}
