//! Bulk replay and discard jobs, which run on the server.

use std::time::{Duration, Instant};

use hermod_api::{
    ErrorCode,
    platform::{
        JobAction, JobState,
        extended::{ExtendedDeadLetterJob, ExtendedDeadLetterPage},
    },
};
use reqwest::Method;
use serde_json::Value;

use super::remote::{LIMIT_MAX, invalid_response};
use crate::{
    client::ApiClient,
    console::output::{self, CliOutputFormat},
    error::CommandError,
};

/// Interval between job status polls.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Interval between progress lines.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// How long to wait for replayed messages, so that the user learns whether they failed again.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(5);

fn parse_job(response: Value) -> Result<ExtendedDeadLetterJob, CommandError> {
    serde_json::from_value(response).map_err(|error| invalid_response(&error))
}

/// Starts a job and polls it until it finishes.
pub(super) fn start(
    client: &ApiClient,
    workflow: &str,
    body: &Value,
    format: CliOutputFormat,
) -> Result<(), CommandError> {
    let path = ["workflows", workflow, "dead-letters", "jobs"];
    let response = client.request(Method::POST, &path).body(body).send()?.body;
    let mut job = parse_job(response)?;
    let mut last_report = Instant::now();
    while job.state == JobState::Running {
        std::thread::sleep(POLL_INTERVAL);
        job = parse_job(client.get(&["jobs", &job.id])?.body)?;
        if last_report.elapsed() >= PROGRESS_INTERVAL {
            last_report = Instant::now();
            output::error_line(format!(
                "{} of {} processed; the job keeps running if you exit, and `hermod dlq cancel {}` cancels it",
                job.changed, job.matched, job.id
            ));
        }
    }
    print(&job, format);
    if format == CliOutputFormat::Table && job.action == JobAction::Replay && job.changed > 0 {
        let failed_again = count_failed_again(client, &job)?;
        if failed_again > 0 {
            output::line(format!(
                "{failed_again} of them failed again; run `hermod dlq groups` to see why"
            ));
        }
    }
    match job.state {
        JobState::Running | JobState::Done => Ok(()),
        JobState::Cancelled | JobState::Failed | JobState::Interrupted => {
            let message = format!("the job did not complete: {}", state_label(job.state));
            Err(CommandError::new(ErrorCode::DeadLetter, message))
        }
    }
}

/// Waits briefly for replayed messages to be processed, then counts those that failed again.
fn count_failed_again(
    client: &ApiClient,
    job: &ExtendedDeadLetterJob,
) -> Result<usize, CommandError> {
    let started = Instant::now();
    while started.elapsed() < SETTLE_TIMEOUT {
        let status = client.get(&["workflows", &job.workflow, "status"])?.body;
        if status["buffered"].as_u64().unwrap_or(0) == 0 {
            break;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    let mut count = 0;
    for node_job in &job.nodes {
        let Some(end) = node_job.more.end else {
            continue;
        };
        let path = ["workflows", &job.workflow, "dead-letters"];
        let request = client
            .request(Method::GET, &path)
            .query("node", &node_job.node);
        let request = request.query("from", end).query("limit", LIMIT_MAX);
        let page: ExtendedDeadLetterPage =
            serde_json::from_value(request.query("closed", true).send()?.body)
                .map_err(|error| invalid_response(&error))?;
        let failed_again = page.data.iter().filter(|dead_letter| {
            let original = dead_letter.replay_of.as_ref();
            original.is_some_and(|original| original.seq < end)
        });
        count += failed_again.count();
    }
    Ok(count)
}

/// Lists recent jobs.
pub(super) fn list(
    client: &ApiClient,
    workflow: Option<&str>,
    format: CliOutputFormat,
) -> Result<(), CommandError> {
    let request = client.request(Method::GET, &["jobs"]);
    let response = request.query_if("workflow", workflow).send()?.body;
    if format == CliOutputFormat::Json {
        output::json(&response);
        return Ok(());
    }
    let jobs = response["data"].as_array().cloned().unwrap_or_default();
    let jobs: Vec<_> = jobs.into_iter().map(parse_job).collect::<Result<_, _>>()?;
    let rows: Vec<_> = jobs
        .iter()
        .map(|job| {
            [
                job.id.clone(),
                hermod_api::rfc3339_ms(job.started_ms as i64),
                job.workflow.clone(),
                format!(
                    "{}{}",
                    verb(job.action),
                    if job.dry_run { " (dry run)" } else { "" }
                ),
                state_label(job.state).to_owned(),
                format!("{} of {}", job.changed, job.matched),
                job.by.clone(),
            ]
        })
        .collect();
    output::table(
        [
            "JOB", "STARTED", "WORKFLOW", "ACTION", "STATE", "CHANGED", "BY",
        ],
        &rows,
    );
    Ok(())
}

/// Cancels a job.
pub(super) fn cancel(
    client: &ApiClient,
    id: &str,
    format: CliOutputFormat,
) -> Result<(), CommandError> {
    let job = parse_job(client.post(&["jobs", id, "cancel"])?.body)?;
    print(&job, format);
    Ok(())
}

fn print(job: &ExtendedDeadLetterJob, format: CliOutputFormat) {
    if format == CliOutputFormat::Json {
        return output::json(job);
    }
    if job.dry_run {
        output::line(format!(
            "{} would be {} in workflow `{}`",
            job.matched,
            past_tense(job.action),
            job.workflow
        ));
        for sink_count in job.sinks.iter().filter(|_| job.action == JobAction::Replay) {
            output::line(format!(
                "{} of them for sink `{}`",
                sink_count.count, sink_count.sink
            ));
        }
    } else {
        output::line(format!(
            "{} {}, {} skipped (not open or not found), {} failed in workflow `{}`",
            job.changed,
            past_tense(job.action),
            job.skipped,
            job.failed,
            job.workflow
        ));
    }
    if let Some(message) = &job.message {
        output::error_line(format!("warning: {message}"));
    }
}

fn verb(action: JobAction) -> &'static str {
    match action {
        JobAction::Replay => "replay",
        JobAction::Discard => "discard",
    }
}

fn past_tense(action: JobAction) -> &'static str {
    match action {
        JobAction::Replay => "replayed",
        JobAction::Discard => "discarded",
    }
}

fn state_label(state: JobState) -> &'static str {
    match state {
        JobState::Running => "running",
        JobState::Done => "done",
        JobState::Cancelled => "cancelled",
        JobState::Failed => "failed",
        JobState::Interrupted => "interrupted",
    }
}
