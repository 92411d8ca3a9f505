//! Formats a workflow's health and lag.

use std::time::Duration;

use hermod_alerts::CompactDuration;
use hermod_host::console::output::{self, cell};
use serde_json::Value;

/// The health values that say less than "behind" does.
const MILDER: [&str; 3] = ["running", "degraded", "starting"];

pub(super) fn health_cell(status: &Value) -> String {
    let health = cell(&status["health"]);
    match (status["behind"] == true, MILDER.contains(&health.as_str())) {
        (true, true) => "behind".to_owned(),
        (true, false) => format!("{health}, behind"),
        (false, _) => health,
    }
}

pub(super) fn duration_cell(ms: &Value) -> String {
    ms.as_u64().map_or_else(
        || cell(ms),
        |ms| CompactDuration(Duration::from_secs(ms.div_ceil(1_000))).to_string(),
    )
}

/// Says what takes the time, and whether the workflow is catching up.
pub(super) fn describe(status: &Value) -> Option<String> {
    let lag = status["source"].get("lag")?;
    let trend = lag.get("catch_up_ms").map_or_else(
        || "not catching up".to_owned(),
        |left| format!("catching up, about {} left", duration_cell(left)),
    );
    let bottleneck = &lag["bottleneck"];
    let place = format!(
        "{} `{}`",
        cell(&bottleneck["kind"]),
        cell(&bottleneck["id"])
    );
    Some(if bottleneck["kind"] == "source" {
        format!("messages wait at {place}")
    } else {
        format!("{place} is the bottleneck; {trend}")
    })
}

/// Prints what the tables of a single workflow's status have no room for.
pub(super) fn print_notes(id: &str, status: &Value) {
    let source = &status["source"];
    if let Some(description) = describe(status) {
        output::line(format!(
            "\nlag of {}: {description}",
            duration_cell(&source["lag"]["age_ms"])
        ));
    }

    for sink in status["sinks"].as_array().into_iter().flatten() {
        if sink["paused"] == true {
            output::line(format!("\nsink `{}` is paused", cell(&sink["id"])));
        }
        if let Some(queue) = sink.get("queue") {
            output::line(format!(
                "\nqueue of sink `{}`: {} waiting, {} in flight",
                cell(&sink["id"]),
                queue["waiting"],
                queue["in_flight"]
            ));
        }
    }

    if let Some(messages) = source.get("old_steps") {
        output::line(format!(
            "\nmessages that keep the steps of an earlier version: {messages}"
        ));
        if source["old_steps_locked"] != true {
            output::line(format!(
                "to apply the current ones: hermod workflow apply-to-backlog {id}"
            ));
        }
    }

    if let Some(objects) = source["not_copied"].as_array() {
        output::line("\nnot copied:");
        for object in objects.iter().filter_map(Value::as_str) {
            output::line(format!("  {}", output::truncate(object, usize::MAX)));
        }
    }
}
