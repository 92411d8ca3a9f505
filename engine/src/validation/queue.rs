//! What a workflow with a `queue` sink must satisfy.

use std::collections::HashSet;

use hermod_sdk::internal::QueueSettings;

use super::edition::Edition;
use crate::plan::{AcknowledgmentLevel, BufferPlan, ExecutionPlan, ValidationReport};

/// A signed request lets an eavesdropper try secrets offline, so a shorter one may be guessed.
const SECRET_CHARS_MIN: usize = 16;

/// A secret with fewer different characters is a pattern.
const SECRET_SYMBOLS_MIN: usize = 6;

pub(super) fn check(plan: &ExecutionPlan, edition: Edition, report: &mut ValidationReport) {
    // I3: no consumer would ever see what is written to it.
    for sink in plan
        .auxiliary_sinks
        .iter()
        .filter(|sink| sink.factory.queue().is_some())
    {
        report.error(
            "/workflow",
            format!(
                "sink `{}` is a queue, which can hold neither dead letters nor a buffer",
                sink.id
            ),
        );
    }

    let mut names = HashSet::new();
    for sink in &plan.sinks {
        let Some(queue) = sink.factory.queue() else {
            continue;
        };
        warn_of_risks(plan, &queue, edition, report);
        let name = queue.name;

        if matches!(plan.buffer, BufferPlan::Ring { .. }) {
            report.error("/workflow/buffer/type", format!("queue `{name}` keeps its messages in the buffer, but a `ring` is in memory. Use `file`"));
        }
        if plan.options_of(&sink.id).rate_limit.is_some() {
            report.error(
                "/sinks",
                format!(
                    "queue `{name}` cannot have a `rate_limit`, because its consumers set the pace"
                ),
            );
        }
        if !names.insert(name.clone()) {
            report.error("/sinks", format!("two sinks have the queue name `{name}`"));
        }
    }
}

fn warn_of_risks(
    plan: &ExecutionPlan,
    queue: &QueueSettings,
    edition: Edition,
    report: &mut ValidationReport,
) {
    let name = &queue.name;
    if plan.acknowledge == AcknowledgmentLevel::Delivered {
        let level = if plan.options.buffer_location.is_remote() {
            "replicated"
        } else {
            "durable"
        };
        let or_edition = if edition.acknowledges_queues_from_log() {
            ""
        } else {
            ", or `edition: 3`"
        };
        report.warn(
            "/workflow",
            format!(
                "with `acknowledge: delivered`, the source waits for the workers of queue `{name}`. \
                 One failing message makes it keep all later ones, and a failover from a file buffer \
                 repeats deleted messages. Set `acknowledge: {level}`{or_edition}"
            ),
        );
    }

    if let BufferPlan::File {
        bytes_max: Some(quota),
    } = plan.buffer
        && queue.max_backlog_bytes.is_some_and(|limit| limit >= quota)
    {
        let message = format!(
            "is not above `max_backlog_bytes` of queue `{name}`, so senders are refused before that drops anything"
        );
        report.warn("/workflow/buffer/bytes", message);
    }

    if queue.secret.literal().is_some_and(is_weak_secret) {
        report.warn("/sinks", format!("queue `{name}` {WEAK_SECRET}"));
    }
}

/// What to say of a queue whose secret [is weak](is_weak_secret).
pub const WEAK_SECRET: &str = "has a secret that can be guessed. Use 16 or more random characters, as from `openssl rand -hex 16`";

/// Returns whether a queue's secret is too short or too regular.
pub fn is_weak_secret(secret: &str) -> bool {
    let symbols: HashSet<char> = secret.chars().collect();
    secret.chars().count() < SECRET_CHARS_MIN || symbols.len() < SECRET_SYMBOLS_MIN
}
