//! Formats a workflow's health and lag.

use std::time::Duration;

use hermod_alerts::CompactDuration;
use hermod_host::console::output::{self, cell};
use hermod_model::{
    operations::{BottleneckKind, WorkflowLag, extended::ExtendedWorkflowStatus},
    resources::WorkflowStatusView,
};

/// The health values that say less than "behind" does.
const MILDER: [&str; 3] = ["running", "degraded", "starting"];

pub(super) fn health_cell(view: &WorkflowStatusView) -> String {
    let health = cell(&view.health);
    match (view.behind == Some(true), MILDER.contains(&health.as_str())) {
        (true, true) => "behind".to_owned(),
        (true, false) => format!("{health}, behind"),
        (false, _) => health,
    }
}

pub(super) fn duration(ms: u64) -> String {
    CompactDuration(Duration::from_secs(ms.div_ceil(1_000))).to_string()
}

/// Says what takes the time, and whether the workflow is catching up.
pub(super) fn describe(lag: &WorkflowLag) -> String {
    let trend = lag.catch_up_ms.map_or_else(
        || "not catching up".to_owned(),
        |left| format!("catching up, about {} left", duration(left)),
    );
    let place = format!(
        "{} `{}`",
        cell(&lag.bottleneck.kind),
        cell(&lag.bottleneck.id)
    );
    if lag.bottleneck.kind == BottleneckKind::Source {
        format!("messages wait at {place}")
    } else {
        format!("{place} is the bottleneck; {trend}")
    }
}

/// Prints what the tables of a single workflow's status have no room for.
pub(super) fn print_notes(id: &str, status: &ExtendedWorkflowStatus) {
    if let Some(lag) = status.lag() {
        output::line(format!(
            "\nlag of {}: {}",
            duration(lag.age_ms),
            describe(lag)
        ));
    }

    for sink in &status.sinks {
        if sink.more.paused {
            output::line(format!("\nsink `{}` is paused", cell(&sink.id)));
        }
        if let Some(queue) = sink.more.queue {
            output::line(format!(
                "\nqueue of sink `{}`: {} waiting, {} in flight",
                cell(&sink.id),
                queue.waiting,
                queue.in_flight
            ));
            if queue.dropped > 0 {
                output::line(format!(
                    "{} dropped for their age or the backlog's size",
                    queue.dropped
                ));
            }
        }
    }

    let Some(source) = &status.source else { return };
    if let Some(messages) = source.more.old_steps {
        output::line(format!(
            "\nmessages that keep the steps of an earlier version: {messages}"
        ));
        if !source.more.old_steps_locked {
            output::line(format!(
                "to apply the current ones: hermod workflow apply-to-backlog {id}"
            ));
        }
    }

    if !source.more.not_copied.is_empty() {
        output::line("\nnot copied:");
        for object in &source.more.not_copied {
            output::line(format!("  {}", output::truncate(object, usize::MAX)));
        }
    }
}
