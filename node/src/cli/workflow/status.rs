//! Shows and watches workflow status.

use std::{iter::once, ops::ControlFlow};

use hermod_api::platform::WorkflowStatus;
use hermod_host::{
    client::{ApiClient, ServerSentEvent},
    console::output::{self, CliOutputFormat, cell, truncate},
    error::CommandError,
};
use reqwest::Method;
use serde_json::{Value, json};

use super::{ClientArgs, lag, tables};

const HEADERS: [&str; 10] = [
    "WORKFLOW",
    "STATE",
    "NODE",
    "VERSION",
    "BUFFER",
    "BUFFERED",
    "DEAD LETTERS",
    "HEALTH",
    "LAG",
    "REASON",
];

/// Shows the status of one workflow or of all workflows.
pub(super) fn show(
    client_args: &ClientArgs,
    client: &ApiClient,
    id: Option<&str>,
) -> Result<(), CommandError> {
    let Some(id) = id else {
        let statuses: Vec<_> = client
            .list_all("workflows", None)?
            .iter()
            .map(listed_status)
            .collect();
        client_args.print(&json!({"data": statuses}), |response| {
            print_all(&response["data"], |status| cell(&summary(status)));
        });
        return Ok(());
    };
    let workflow = client.get(&["workflows", id])?.body;
    let status = match client.find(&["workflows", id, "status"])? {
        Some(response) => response.body,
        None => listed_status(&workflow),
    };
    let first_tables = match client_args.output {
        CliOutputFormat::Table => tables::first_page(client, id, &status)?,
        CliOutputFormat::Json => None,
    };
    client_args.print(&status, |status| {
        print_all(&Value::Array(vec![status.clone()]), heading);
        print_source(&status["source"]);
        print_sinks(&status["sinks"]);
        print_bottlenecks(id, &status["sinks"]);
        lag::print_notes(id, status);
        if let Some(page) = &first_tables {
            output::line("");
            tables::print(id, page);
        }
        print_warning(status);
    });
    Ok(())
}

/// Returns a running workflow's warning, such as that messages are stranded on another node.
fn warning(status: &Value) -> Option<&str> {
    status["source"]["report"]["warning"].as_str()
}

pub(super) fn print_warning(status: &Value) {
    if let Some(warning) = warning(status) {
        output::line(format!("\nwarning: {}", full_cell(&warning.into())));
    }
}

/// Returns the status of a workflow list entry. A workflow that never ran has only its name.
fn listed_status(workflow: &Value) -> Value {
    match &workflow["status"] {
        Value::Null => json!({"workflow": workflow["id"], "state": Value::Null}),
        status => status.clone(),
    }
}

/// Streams status changes.
pub(super) fn watch(
    client_args: &ClientArgs,
    client: &ApiClient,
    id: Option<&str>,
) -> Result<(), CommandError> {
    if let Some(id) = id {
        // Fail early, since a nonexistent workflow would never produce events.
        client.get(&["workflows", id])?;
    }
    if client_args.output == CliOutputFormat::Table {
        output::line(format!("{:<24}  {:<10}  {}", "TIME", "STATE", "WORKFLOW"));
    }
    let format = client_args.output;
    client
        .request(Method::GET, &["events"])
        .query_if("workflow", id)
        .events(|event| print_event(&event, format, id))
}

fn print_event(
    event: &ServerSentEvent,
    format: CliOutputFormat,
    only: Option<&str>,
) -> ControlFlow<()> {
    let mut items = event.data.as_array().into_iter().flatten();
    let is_deleted = event.name == "gone";
    let is_stdout_open = match event.name.as_str() {
        "status" => items.all(|status| {
            output::try_line(match format {
                CliOutputFormat::Json => status.to_string(),
                CliOutputFormat::Table => format_status_line(status),
            })
        }),
        "gone" => items.all(|id| {
            output::try_line(match format {
                CliOutputFormat::Json => json!({"workflow": id, "gone": true}).to_string(),
                CliOutputFormat::Table => format!("workflow `{}` was deleted", cell(id)),
            })
        }),
        _ => true,
    };
    // A deleted workflow produces no further events.
    if !is_stdout_open || is_deleted && only.is_some() {
        return ControlFlow::Break(());
    }
    ControlFlow::Continue(())
}

fn format_status_line(status: &Value) -> String {
    let Ok(parsed) = serde_json::from_value::<WorkflowStatus>(status.clone()) else {
        return truncate(&status.to_string(), 200);
    };
    let mut line = format!(
        "{:<24}  {:<10}  {}",
        hermod_api::rfc3339_ms(parsed.at_ms as i64),
        state_label(&status["state"]),
        parsed.workflow,
    );
    for (name, value) in [("node", &status["node"]), ("buffered", &status["buffered"])] {
        if !value.is_null() {
            line += &format!("  {name} {}", cell(value));
        }
    }
    if let Some(count) = parsed.dead_letters.filter(|count| *count > 0) {
        line += &format!("  dead letters {count}");
    }
    if let Some(lag) = status["source"].get("lag") {
        let label = if lag["behind"] == true {
            "behind"
        } else {
            "lag"
        };
        line += &format!("  {label} {}", lag::duration_cell(&lag["age_ms"]));
    }
    let diverged = status["source"]["tables"]["diverged"].as_u64();
    if let Some(count) = diverged.filter(|count| *count > 0) {
        line += &format!("  diverged tables {count}");
    }
    if let Some(reason) = &parsed.reason {
        line += &format!("  {}", truncate(reason, 120));
    }
    line
}

/// Formats a table cell without truncating it, so that an error keeps its cause and its fix.
fn full_cell(value: &Value) -> String {
    match value {
        Value::String(text) => truncate(text, usize::MAX),
        other => cell(other),
    }
}

fn print_all(statuses: &Value, format_reason: fn(&Value) -> String) {
    let statuses = statuses.as_array().into_iter().flatten();
    let rows: Vec<_> = statuses
        .map(|status| {
            let state = match &status["state"] {
                Value::Null => "never ran".to_owned(),
                state => state_label(state),
            };
            [
                cell(&status["workflow"]),
                state,
                cell(&status["node"]),
                cell(&status["version"]),
                buffer_label(&status["buffer"]),
                cell(&status["buffered"]),
                cell(&status["dead_letters"]),
                lag::health_cell(status),
                lag::duration_cell(&status["source"]["lag"]["age_ms"]),
                format_reason(status),
            ]
        })
        .collect();
    output::table(HEADERS, &rows);
}

fn buffer_label(buffer: &Value) -> String {
    let kind = cell(&buffer["type"]);
    if buffer["unreplicated"] == true {
        format!("{kind} (one disk)")
    } else {
        kind
    }
}

/// Formats a workflow's state for a table.
pub(super) fn state_label(state: &Value) -> String {
    match state.as_str() {
        Some("probing") => "connecting".to_owned(),
        _ => cell(state),
    }
}

/// Formats the kind of a source's or sink's error, if it is known.
fn error_kind_label(connector: &Value) -> Option<&str> {
    connector["error_kind"].as_str().map(|kind| match kind {
        "auth" => "authentication failed",
        other => other,
    })
}

/// Returns the label and the error of the source or sink that explains why a workflow is not
/// running normally. A workflow at its quota is running, but its source is blocked.
fn blocking_error(status: &Value) -> Option<(String, &str)> {
    if status["state"] == "failed" {
        return None;
    }
    let sinks = status["sinks"].as_array().into_iter().flatten();
    let mut connectors =
        once(("source", &status["source"])).chain(sinks.map(|sink| ("sink", sink)));
    connectors.find_map(|(side, connector)| {
        let error = connector["blocked"].as_str()?;
        let kind = error_kind_label(connector).unwrap_or("blocked");
        let label = format!("{side} `{}`: {kind}", cell(&connector["id"]));
        let reason = status["reason"].as_str();
        reason
            .is_none_or(|reason| reason.contains(error))
            .then_some((label, error))
    })
}

/// Returns the reason for a list of workflows, which shows no sources or sinks.
fn summary(status: &Value) -> Value {
    match blocking_error(status) {
        Some((label, error)) => format!("{label}: {error}").into(),
        None if status["reason"].is_null() && status["behind"] == true => {
            lag::describe(status).into()
        }
        None if status["reason"].is_null() => warning(status).into(),
        None => status["reason"].clone(),
    }
}

/// Returns the reason for a single workflow, without the errors that the following tables show.
fn heading(status: &Value) -> String {
    blocking_error(status).map_or_else(|| full_cell(&status["reason"]), |(label, _)| label)
}

/// Prints the source if it is blocked.
fn print_source(source: &Value) {
    if source["blocked"].is_null() {
        return;
    }
    let [id, kind, error] = ["id", "type", "blocked"].map(|name| full_cell(&source[name]));
    let row = [id, kind, error_kind_cell(source), error];
    output::line("");
    output::table(["SOURCE", "TYPE", "ERROR KIND", "BLOCKED"], &[row]);
}

fn print_sinks(sinks: &Value) {
    let Some(sinks) = sinks.as_array().filter(|sinks| !sinks.is_empty()) else {
        return;
    };
    let rows: Vec<_> = sinks
        .iter()
        .map(|sink| {
            let [id, kind, backlog, lagging, error] =
                ["id", "type", "backlog", "lagging", "blocked"].map(|name| full_cell(&sink[name]));
            let backlog = match sink["held"].as_u64() {
                Some(held @ 1..) => format!("{backlog} ({held} held)"),
                _ => backlog,
            };
            [id, kind, backlog, lagging, error_kind_cell(sink), error]
        })
        .collect();
    output::line("");
    output::table(
        [
            "SINK",
            "TYPE",
            "BACKLOG",
            "LAGGING",
            "ERROR KIND",
            "BLOCKED",
        ],
        &rows,
    );
    print_operators(sinks);
}

/// Says what holds each sink back, and how to get past a failing message.
fn print_bottlenecks(workflow: &str, sinks: &Value) {
    for sink in sinks.as_array().into_iter().flatten() {
        let id = full_cell(&sink["id"]);
        if let Some(bottleneck) = sink.get("bottleneck") {
            output::line(format!("\nsink `{id}`: {}", full_cell(bottleneck)));
        }
        if let Some(seq) = sink["blocking_seq"].as_u64()
            && sink["operator"].is_null()
        {
            output::line(format!(
                "\nif one message is the cause, send it to the dead-letter queue: hermod workflow unblock {workflow} {id} --seq {seq}"
            ));
        }
    }
}

fn print_operators(sinks: &[Value]) {
    let rows: Vec<_> = sinks
        .iter()
        .filter_map(|sink| {
            let operator = sink.get("operator")?;
            let watermark = operator["watermark_ms"]
                .as_i64()
                .map(hermod_api::rfc3339_ms);
            Some(
                [
                    &sink["id"],
                    &json!(watermark),
                    &operator["late_events"],
                    &operator["state_bytes"],
                ]
                .map(full_cell),
            )
        })
        .collect();
    if !rows.is_empty() {
        output::line("");
        output::table(["STEP", "WATERMARK", "LATE EVENTS", "STATE BYTES"], &rows);
    }
}

fn error_kind_cell(connector: &Value) -> String {
    cell(&json!(error_kind_label(connector)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reason_tells_misconfiguration_from_failed_authentication() {
        for (kind, label) in [
            (json!("auth"), "sink `db`: authentication failed"),
            (json!("misconfigured"), "sink `db`: misconfigured"),
            (Value::Null, "sink `db`: blocked"),
        ] {
            for reason in [Value::Null, json!("sink `db`: the cause")] {
                let sink = json!({"id": "db", "blocked": "the cause", "error_kind": kind});
                let status = json!({"state": "probing", "reason": reason, "sinks": [sink]});
                assert_eq!(heading(&status), label);
                assert_eq!(summary(&status), format!("{label}: the cause"));
            }
        }
    }

    #[test]
    fn unrelated_reason_is_kept() {
        let source = json!({"id": "in", "blocked": "an older error"});
        let status = json!({"state": "running", "reason": "the lease is lost", "source": source});
        assert_eq!(heading(&status), "the lease is lost");
        assert_eq!(summary(&status), "the lease is lost");
    }
}
