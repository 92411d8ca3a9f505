//! Bulk replay and discard jobs, which run on the server.

use std::time::{Duration, Instant};

use hermod_api::{
    ErrorCode,
    platform::{JobAction, JobState, extended::ExtendedDeadLetterJob},
};
use hermod_host::{
    client::{ApiClient, parse},
    console::output::{self, CliOutputFormat},
    error::CommandError,
};
use hermod_model::resources::UnpagedList;
use reqwest::Method;
use serde_json::{Value, json};

use super::replay_outcome::{self, ReplayWatch};

/// Interval between job status polls.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Interval between progress lines.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// Starts a job and polls it until it finishes.
pub(super) fn start(
    client: &ApiClient,
    workflow: &str,
    body: &Value,
    format: CliOutputFormat,
) -> Result<(), CommandError> {
    let path = ["workflows", workflow, "dead-letters", "jobs"];
    let mut job: ExtendedDeadLetterJob = client.post_json(&path, body)?.parse()?;
    let mut last_report = Instant::now();
    while job.state == JobState::Running {
        std::thread::sleep(POLL_INTERVAL);
        job = client.get(&["jobs", &job.id])?.parse()?;
        if last_report.elapsed() >= PROGRESS_INTERVAL {
            last_report = Instant::now();
            output::error_line(format!(
                "{} of {} processed; the job keeps running if you exit, and `hermod dlq cancel {}` cancels it",
                job.changed, job.matched, job.id
            ));
        }
    }

    let was_replayed = job.action == JobAction::Replay && !job.dry_run && job.changed > 0;
    let ends: Vec<_> = job
        .nodes
        .iter()
        .filter_map(|part| Some((part.node.as_str(), part.more.end?)))
        .collect();
    let watch = ReplayWatch { client, workflow };
    let outcome = was_replayed.then(|| watch.outcome(&ends)).flatten();
    match format {
        CliOutputFormat::Json => {
            output::json(&replay_outcome::add_to(json!(job), outcome.as_ref()));
        }
        CliOutputFormat::Table => {
            print(&job, format);
            if let Some(outcome) = &outcome {
                replay_outcome::print(outcome, job.changed, workflow);
            }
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
    let jobs: UnpagedList<ExtendedDeadLetterJob> = parse(&response)?;
    let rows = jobs.data.iter().map(|job| {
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
    });
    output::table(
        [
            "JOB", "STARTED", "WORKFLOW", "ACTION", "STATE", "CHANGED", "BY",
        ],
        rows,
    );
    Ok(())
}

/// Cancels a job.
pub(super) fn cancel(
    client: &ApiClient,
    id: &str,
    format: CliOutputFormat,
) -> Result<(), CommandError> {
    let job = client.post(&["jobs", id, "cancel"])?.parse()?;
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
        let counts = [job.changed, job.skipped, job.failed];
        print_counts(job.action, counts, &job.workflow);
    }
    if let Some(message) = &job.message {
        output::error_line(format!("warning: {message}"));
    }
}

/// Prints how many dead letters were changed, skipped, and left unchanged by an error.
pub(super) fn print_counts(
    action: JobAction,
    [changed, skipped, failed]: [u64; 3],
    workflow: &str,
) {
    let done = past_tense(action);
    let mut parts = vec![format!("{changed} {done}")];
    if skipped > 0 {
        parts.push(format!("{skipped} skipped (not open or not found)"));
    }
    if failed > 0 {
        parts.push(format!("{failed} could not be {done}"));
    }
    output::line(format!("{} in workflow `{workflow}`", parts.join(", ")));
}

pub(super) fn verb(action: JobAction) -> &'static str {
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
