//! Brings the target of `--follow` up to the present, or says how far behind it is.

use std::time::{Duration, Instant};

use hermod_engine::{
    Workflow,
    internal::{CutoverError, wait_for_cutover, wait_for_sources},
};
use hermod_host::{
    console::progress::{REFRESH_INTERVAL, count},
    error::CommandError,
    single_workflow::{RunSummary, is_being_copied},
};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

use super::{
    document::{self, source_of},
    error::{ConnectorResult, details, failed},
    guard::TargetGuard,
    observer::CopyEvent,
    readable::read_to_end,
    report::{self, CopyCheck},
    request::CopyRequest,
    stall::OUTAGE_MAX,
};

/// How long a copy that has to stop may take to confirm that nothing is left at the source.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(5);

/// After this long without progress, a cutover says what it waits for.
const EXPLAIN_AFTER: Duration = Duration::from_secs(5);

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Returns once the target has all that the source has now, and its sequences are advanced.
pub(crate) async fn run(
    workflow: &Workflow,
    check: &CopyCheck<'_>,
    guard: Option<&TargetGuard>,
) -> Result<(), CommandError> {
    let activity = watch::Sender::new("the source to respond".to_owned());
    let cut_over = async {
        // The sequences of somebody else's table must not be advanced.
        if let Some(guard) = guard {
            activity.send_replace("the target to respond".to_owned());
            while let Err(error) = guard.check_all().await {
                if let Some(refusal) = guard.refusal() {
                    return Err(refusal);
                }
                activity.send_replace(format!("the target: {}", error.message));
                sleep(RETRY_INTERVAL).await;
            }
            activity.send_replace("the source to respond".to_owned());
        }

        if !check.request.from.is_database() {
            activity.send_replace(
                "the file's last record, which must end with a line break".to_owned(),
            );
            return wait_for_file(workflow, check).await;
        }
        match wait_for_cutover(workflow, &activity).await {
            Ok(sequences) => {
                check
                    .request
                    .report(CopyEvent::SequencesAdvanced(sequences));
                Ok(())
            }
            Err(CutoverError::Incomplete(problems)) => {
                let dead_letters = workflow.status().dead_letters.unwrap_or(0);
                Err(report::incomplete(problems, dead_letters, check.directory))
            }
            Err(error) => Err(failed(format!("cannot cut over: {error}"))),
        }
    };

    tokio::select! {
        result = Box::pin(cut_over) => result,
        error = until_stalled(check.request, workflow, &activity) => Err(error),
    }
}

/// Returns whether the target is known, within a moment, to have all that the source has.
pub(crate) async fn is_caught_up(workflow: &Workflow, check: &CopyCheck<'_>) -> bool {
    let confirmation = async {
        if check.request.from.is_database() {
            wait_for_sources(workflow).await.is_ok()
        } else {
            wait_for_file(workflow, check).await.is_ok()
        }
    };
    timeout(CONFIRMATION_TIMEOUT, confirmation).await == Ok(true)
}

/// Says how far behind the target of a copy is that has not caught up.
pub(crate) fn describe_lag(summary: &RunSummary) -> String {
    let mut text = format!(
        "the target is behind the source by {}",
        count(summary.undelivered, "buffered change")
    );
    let lag_ms = summary
        .tables
        .iter()
        .map(|table| table.lag_ms)
        .fold(0, u64::max);
    if lag_ms > 0 {
        text += &format!(" ({:.1} s)", Duration::from_millis(lag_ms).as_secs_f64());
    }
    let unfinished = summary
        .tables
        .iter()
        .filter(|table| is_being_copied(table))
        .count();
    if unfinished > 0 {
        text += &format!(", {}", count(unfinished as u64, "unfinished table"));
    }
    text + " and any changes that were not read yet"
}

/// Only deliveries count as progress, because a source is also read while its target is down.
async fn until_stalled(
    request: &CopyRequest,
    workflow: &Workflow,
    activity: &watch::Sender<String>,
) -> CommandError {
    let mut cursor = 0;
    let mut moved_at = Instant::now();
    let mut explained = String::new();
    loop {
        sleep(REFRESH_INTERVAL).await;
        let sink = workflow.status().sinks.swap_remove(0);
        if sink.next > cursor {
            cursor = sink.next;
            moved_at = Instant::now();
        }

        let waiting = activity.borrow().clone();
        if moved_at.elapsed() >= OUTAGE_MAX {
            let causes = [format!("waiting for {waiting}")]
                .into_iter()
                .chain(sink.trouble.map(|error| error.reason));
            return failed("the cutover made no progress for a minute")
                .with_details(details(causes));
        }
        if moved_at.elapsed() >= EXPLAIN_AFTER && waiting != explained {
            request.report(CopyEvent::WaitingFor(waiting.clone()));
            explained = waiting;
        }
    }
}

/// Waits until the records that a file has now are delivered. A second reader finds their end.
async fn wait_for_file(workflow: &Workflow, check: &CopyCheck<'_>) -> Result<(), CommandError> {
    let (file, cx) = source_of(&document::plan(
        check.request,
        &check.record.workflow,
        false,
    )?);
    let delivered = || workflow.delivered_position(&check.plan.sinks[0].id);

    loop {
        let start = delivered();
        let Some(end) = read_to_end(&*file, start.clone(), cx.clone())
            .await
            .at_source()?
        else {
            return Ok(());
        };

        // Two readers' positions are comparable only if they have a common start, and may still
        // differ by blank lines. The rest of the file is then read again.
        loop {
            sleep(REFRESH_INTERVAL).await;
            let Some(position) = delivered() else {
                continue;
            };
            if file.covers(&position, &end).unwrap_or(false) {
                return Ok(());
            }
            if start
                .as_ref()
                .is_none_or(|start| *start != position && workflow.status().buffered == 0)
            {
                break;
            }
        }
    }
}
