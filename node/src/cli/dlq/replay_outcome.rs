//! Finds out from a server whether replayed dead letters failed again, and tells the user.

use std::time::{Duration, Instant};

use hermod_api::platform::{
    WorkflowState,
    extended::{ExtendedDeadLetter, ExtendedDeadLetterPage, ExtendedWorkflowStatus},
};
use hermod_host::{
    admin::dead_letters::{RepeatedFailures, ReplayOutcome, ReplayProgress, SETTLE_TIMEOUT},
    client::ApiClient,
    console::output,
    error::CommandError,
};
use reqwest::Method;
use serde_json::{Value, json};

use super::remote::LIMIT_MAX;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Longest reason that is printed, in characters.
const REASON_CHARS_MAX: usize = 300;

/// A workflow on a server.
pub(super) struct ReplayWatch<'a> {
    pub(super) client: &'a ApiClient,
    pub(super) workflow: &'a str,
}

impl ReplayWatch<'_> {
    /// Returns the sequence number after a node's last dead letter. The API lists them only in
    /// ascending order, so this probes with growing steps.
    pub(super) fn end(&self, node: &str) -> Result<u64, CommandError> {
        let mut last = 0_u64;
        let mut step = 1_u64;
        loop {
            match self.list(node, last.saturating_add(step), 1)?.first() {
                Some(found) => {
                    last = found.seq;
                    step = step.saturating_mul(2);
                }
                None if step == 1 => return Ok(last.saturating_add(1)),
                None => step /= 2,
            }
        }
    }

    /// Waits briefly for replayed messages, and returns what became of them. `ends` has the
    /// [end](Self::end) of each node before the replay. A failure to find out is only a warning,
    /// because the replay has happened.
    pub(super) fn outcome(&self, ends: &[(&str, u64)]) -> Option<ReplayOutcome> {
        self.try_outcome(ends)
            .inspect_err(|error| {
                output::error_line(format!(
                    "warning: cannot tell whether the messages failed again: {}",
                    error.message
                ));
            })
            .ok()
    }

    fn try_outcome(&self, ends: &[(&str, u64)]) -> Result<ReplayOutcome, CommandError> {
        let mut outcome = ReplayOutcome {
            progress: self.wait_until_processed()?,
            ..ReplayOutcome::default()
        };

        for (node, end) in ends {
            let mut failures = RepeatedFailures::after(*end);
            let mut from = *end;
            loop {
                let page = self.list(node, from, LIMIT_MAX)?;
                for dead_letter in &page {
                    let original = dead_letter.replay_of.as_ref().map(|original| original.seq);
                    failures.add(original, &dead_letter.reason);
                    from = dead_letter.seq + 1;
                }
                if (page.len() as u64) < LIMIT_MAX {
                    break;
                }
            }
            outcome.add_failures(failures);
        }
        Ok(outcome)
    }

    /// Waits for the messages that are buffered now, but not for later ones.
    fn wait_until_processed(&self) -> Result<ReplayProgress, CommandError> {
        let started = Instant::now();
        let mut first_end = None;
        loop {
            let path = ["workflows", self.workflow, "status"];
            let status: ExtendedWorkflowStatus = self.client.get(&path)?.parse()?;
            let has_ended = [
                WorkflowState::Stopped,
                WorkflowState::Completed,
                WorkflowState::Failed,
            ]
            .contains(&status.state);

            if let Some(next) = status.next.filter(|_| !has_ended) {
                let behind = status.sinks.iter().filter(|sink| sink.backlog > 0);
                let processed = behind.map(|sink| sink.next).min().unwrap_or(next);
                if processed >= *first_end.get_or_insert(next) {
                    return Ok(ReplayProgress::Processed);
                }
            }
            if has_ended {
                return Ok(ReplayProgress::NotRunning);
            }
            if started.elapsed() >= SETTLE_TIMEOUT {
                return Ok(ReplayProgress::Pending);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    fn list(
        &self,
        node: &str,
        from: u64,
        limit: u64,
    ) -> Result<Vec<ExtendedDeadLetter>, CommandError> {
        let response = self
            .client
            .request(Method::GET, &["workflows", self.workflow, "dead-letters"])
            .query("node", node)
            .query("from", from)
            .query("limit", limit)
            .query("closed", true)
            .send()?;
        let page: ExtendedDeadLetterPage = response.parse()?;
        Ok(page.data)
    }
}

/// Adds the fields of an outcome to a server's response.
pub(super) fn add_to(mut response: Value, outcome: Option<&ReplayOutcome>) -> Value {
    if let (Value::Object(fields), Value::Object(added)) = (&mut response, json!(outcome)) {
        fields.extend(added);
    }
    response
}

/// Says what became of `replayed` dead letters, unless all of them went through.
pub(super) fn print(outcome: &ReplayOutcome, replayed: u64, workflow: &str) {
    for line in describe(outcome, replayed, workflow) {
        output::line(line);
    }
}

fn describe(outcome: &ReplayOutcome, replayed: u64, workflow: &str) -> Vec<String> {
    let reason = outcome.reason.as_deref().unwrap_or_default();
    let reason = output::truncate(reason, REASON_CHARS_MAX);
    let groups = format!("`hermod dlq groups {workflow}`");

    let mut lines = Vec::new();
    match outcome.failed_again {
        0 => {}
        count if count >= replayed => {
            return vec![
                format!("all of them failed again ({replayed} of {replayed}): {reason}"),
                format!("fix the cause before you replay them again; {groups} lists all causes"),
            ];
        }
        count => {
            lines.push(format!("{count} of them failed again: {reason}"));
            lines.push(format!("{groups} lists all causes"));
        }
    }

    lines.extend(match outcome.progress {
        ReplayProgress::Processed => None,
        ReplayProgress::Pending => Some(format!(
            "some are not delivered yet; any that fail later appear in {groups}"
        )),
        ReplayProgress::NotRunning => Some(
            "the workflow is not running, so they wait in its buffer until it starts".to_owned(),
        ),
    });
    lines
}
