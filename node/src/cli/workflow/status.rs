//! Shows and watches workflow status.

use std::ops::ControlFlow;

use hermod_host::{
    client::{ApiClient, ServerSentEvent, parse},
    console::output::{self, CliOutputFormat, cell, truncate},
    error::CommandError,
};
use hermod_model::{
    operations::{
        StateName, UnreplicatedData, WorkflowState,
        extended::{ExtendedSinkState, ExtendedSourceState, ExtendedWorkflowStatus},
    },
    resources::{UnpagedList, WorkflowBufferView, WorkflowStatusView, WorkflowView},
};
use reqwest::Method;
use serde_json::{Value, json};

use super::{ClientArgs, lag, tables};
use crate::cli::{cluster_buffer::warn, unreplicated};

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

/// A status with its state as the server spells it.
struct ShownStatus {
    /// Absent if the workflow never ran.
    state: Option<String>,
    view: WorkflowStatusView,
}

impl ShownStatus {
    fn parse(status: &Value) -> Result<Self, CommandError> {
        let StateName { state } = parse(status)?;
        let view = match state {
            Some(_) => parse(status)?,
            None => hermod_host::client::parse_partial(status)?,
        };
        Ok(Self { state, view })
    }
}

/// Shows the status of one workflow or of all workflows.
pub(super) fn show(
    client_args: &ClientArgs,
    client: &ApiClient,
    id: Option<&str>,
) -> Result<(), CommandError> {
    let Some(id) = id else {
        return show_all(client_args, client);
    };
    let workflow = client.get(&["workflows", id])?.body;
    let response = match client.find(&["workflows", id, "status"])? {
        Some(response) => response.body,
        None => listed_status(&workflow)?,
    };
    if client_args.output == CliOutputFormat::Json {
        output::json(&response);
        return Ok(());
    }

    let shown = ShownStatus::parse(&response)?;
    let status = &shown.view.status;
    let first_tables = tables::first_page(client, id, status)?;
    print_all(std::slice::from_ref(&shown), heading);
    if let Some(source) = &status.source {
        print_source(source);
        super::remedy::print_for_source(id, &source.more.remedies);
    }
    print_sinks(&status.sinks);
    print_bottlenecks(id, &status.sinks);
    lag::print_notes(id, status);
    if let Some(page) = &first_tables {
        output::line("");
        tables::print(id, page);
    }
    print_warning(status);
    warn_of_former_owners(client, id, &shown.view);
    Ok(())
}

fn show_all(client_args: &ClientArgs, client: &ApiClient) -> Result<(), CommandError> {
    let data: Vec<Value> = client
        .list_all("workflows", None)?
        .iter()
        .map(listed_status)
        .collect::<Result<_, _>>()?;
    if client_args.output == CliOutputFormat::Json {
        output::json(&UnpagedList { data });
        return Ok(());
    }

    let statuses: Vec<ShownStatus> = data
        .iter()
        .map(ShownStatus::parse)
        .collect::<Result<_, _>>()?;
    print_all(&statuses, |view| cell(&summary(view)));
    Ok(())
}

/// Warns of data that the status does not count, because it stayed on an earlier owner's disk.
pub(super) fn warn_of_former_owners(client: &ApiClient, id: &str, view: &WorkflowStatusView) {
    if !view
        .buffer
        .as_ref()
        .is_some_and(|buffer| buffer.unreplicated)
    {
        return;
    }

    let left = unreplicated::on_former_owners(client, id, view.status.node.as_deref());
    if !left.is_empty() {
        let left = UnreplicatedData::describe(&left);
        warn(&format!("this does not include {left}"));
    }
}

pub(super) fn print_warning(status: &ExtendedWorkflowStatus) {
    if let Some(warning) = status.warning() {
        output::line(format!("\nwarning: {}", full_cell(Some(warning))));
    }
}

/// Returns the status of a workflow list entry. A workflow that never ran has only its name.
fn listed_status(workflow: &Value) -> Result<Value, CommandError> {
    let WorkflowView::<Value> { id, status, .. } = parse(workflow)?;
    Ok(status.unwrap_or_else(|| json!({"workflow": id, "state": null})))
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

fn format_status_line(response: &Value) -> String {
    let Ok(ShownStatus { state, view }) = ShownStatus::parse(response) else {
        return truncate(&response.to_string(), 200);
    };
    let status = view.status;

    let mut line = format!(
        "{:<24}  {:<10}  {}",
        hermod_api::rfc3339_ms(status.at_ms as i64),
        state_label(state.as_deref()),
        status.workflow
    );
    if let Some(node) = &status.node {
        line += &format!("  node {}", cell(node));
    }
    if let Some(count) = status.buffered {
        line += &format!("  buffered {count}");
    }
    if let Some(count @ 1..) = status.dead_letters {
        line += &format!("  dead letters {count}");
    }
    if let Some(lag) = status.lag() {
        let label = if lag.behind { "behind" } else { "lag" };
        line += &format!("  {label} {}", lag::duration(lag.age_ms));
    }
    let tables = status
        .source
        .as_ref()
        .and_then(|source| source.more.tables.as_ref());
    if let Some(count @ 1..) = tables.map(|tables| tables.diverged) {
        line += &format!("  diverged tables {count}");
    }
    if let Some(reason) = &status.reason {
        line += &format!("  {}", truncate(reason, 120));
    }
    line
}

/// Formats a table cell without truncating it, so that an error keeps its cause and its fix.
pub(super) fn full_cell(text: Option<&str>) -> String {
    text.map_or_else(|| cell(&text), |text| truncate(text, usize::MAX))
}

fn print_all(statuses: &[ShownStatus], format_reason: fn(&WorkflowStatusView) -> String) {
    let rows = statuses.iter().map(|ShownStatus { state, view }| {
        let status = &view.status;
        [
            cell(&status.workflow),
            state_label(state.as_deref().or(Some("never ran"))),
            cell(&status.node),
            cell(&status.version),
            cell(&view.buffer.as_ref().map(buffer_label)),
            cell(&status.buffered),
            cell(&status.dead_letters),
            lag::health_cell(view),
            cell(&status.lag().map(|lag| lag::duration(lag.age_ms))),
            format_reason(view),
        ]
    });
    output::table(HEADERS, rows);
}

fn buffer_label(buffer: &WorkflowBufferView) -> String {
    let kind = &buffer.kind;
    if buffer.unreplicated {
        format!("{kind} (one disk)")
    } else {
        kind.clone()
    }
}

/// Formats a workflow's state for a table.
pub(super) fn state_label(state: Option<&str>) -> String {
    match state {
        Some("probing") => "connecting".to_owned(),
        _ => cell(&state),
    }
}

/// Formats the kind of a source's or sink's error, if it is known.
fn error_kind_label(kind: Option<&str>) -> Option<&str> {
    kind.map(|kind| match kind {
        "auth" => "authentication failed",
        other => other,
    })
}

/// Returns the label and the error of the source or sink that explains why a workflow is not
/// running normally. A workflow at its quota is running, but its source is blocked.
fn blocking_error(status: &ExtendedWorkflowStatus) -> Option<(String, &str)> {
    if status.state == WorkflowState::Failed {
        return None;
    }

    let source = status.source.iter().map(|source| {
        (
            "source",
            &source.id,
            &source.trouble,
            &source.more.error_kind,
        )
    });
    let sinks = status
        .sinks
        .iter()
        .map(|sink| ("sink", &sink.id, &sink.trouble, &sink.more.error_kind));
    source.chain(sinks).find_map(|(side, id, trouble, kind)| {
        let error = trouble.as_ref()?.blocked.as_str();
        let kind = error_kind_label(kind.as_deref()).unwrap_or("blocked");
        let label = format!("{side} `{}`: {kind}", cell(id));
        status
            .reason
            .as_ref()
            .is_none_or(|reason| reason.contains(error))
            .then_some((label, error))
    })
}

/// Returns the reason for a list of workflows, which shows no sources or sinks.
fn summary(view: &WorkflowStatusView) -> Option<String> {
    let status = &view.status;
    match blocking_error(status) {
        Some((label, error)) => Some(format!("{label}: {error}")),
        None if status.reason.is_some() => status.reason.clone(),
        None if view.behind == Some(true) => status.lag().map(lag::describe),
        None => status.warning().map(str::to_owned),
    }
}

/// Returns the reason for a single workflow, without the errors that the following tables show.
fn heading(WorkflowStatusView { status, .. }: &WorkflowStatusView) -> String {
    blocking_error(status).map_or_else(|| full_cell(status.reason.as_deref()), |(label, _)| label)
}

/// Prints the source if it is blocked.
fn print_source(source: &ExtendedSourceState) {
    let Some(trouble) = &source.trouble else {
        return;
    };
    let row = [
        full_cell(Some(&source.id)),
        cell(&source.kind),
        cell(&error_kind_label(source.more.error_kind.as_deref())),
        full_cell(Some(&trouble.blocked)),
    ];
    output::line("");
    output::table(["SOURCE", "TYPE", "ERROR KIND", "BLOCKED"], [row]);
}

fn print_sinks(sinks: &[ExtendedSinkState]) {
    if sinks.is_empty() {
        return;
    }
    let rows = sinks.iter().map(|sink| {
        let backlog = match sink.more.held {
            Some(held @ 1..) => format!("{} ({held} held)", sink.backlog),
            _ => sink.backlog.to_string(),
        };
        [
            full_cell(Some(&sink.id)),
            cell(&sink.kind),
            backlog,
            cell(&sink.lagging),
            cell(&error_kind_label(sink.more.error_kind.as_deref())),
            full_cell(
                sink.trouble
                    .as_ref()
                    .map(|trouble| trouble.blocked.as_str()),
            ),
        ]
    });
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
        rows,
    );
    print_operators(sinks);
}

/// Says what holds each sink back, and how to get past a failing message.
fn print_bottlenecks(workflow: &str, sinks: &[ExtendedSinkState]) {
    for sink in sinks {
        let id = full_cell(Some(&sink.id));
        if let Some(bottleneck) = &sink.more.bottleneck {
            output::line(format!("\nsink `{id}`: {}", full_cell(Some(bottleneck))));
        }
        super::remedy::print_for_sink(workflow, sink);
    }
}

fn print_operators(sinks: &[ExtendedSinkState]) {
    let rows: Vec<_> = sinks
        .iter()
        .filter_map(|sink| {
            let operator = sink.more.operator.as_ref()?;
            Some([
                full_cell(Some(&sink.id)),
                cell(&operator.watermark_ms.map(hermod_api::rfc3339_ms)),
                cell(&operator.late_events),
                cell(&operator.state_bytes),
            ])
        })
        .collect();
    if !rows.is_empty() {
        output::line("");
        output::table(["STEP", "WATERMARK", "LATE EVENTS", "STATE BYTES"], rows);
    }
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
                let status =
                    parse(&json!({"state": "probing", "reason": reason, "sinks": [sink]})).unwrap();
                assert_eq!(heading(&status), label);
                assert_eq!(summary(&status).unwrap(), format!("{label}: the cause"));
            }
        }
    }

    #[test]
    fn unrelated_reason_is_kept() {
        let source = json!({"id": "in", "blocked": "an older error"});
        let status = json!({"state": "running", "reason": "the lease is lost", "source": source});
        let status = parse(&status).unwrap();
        assert_eq!(heading(&status), "the lease is lost");
        assert_eq!(summary(&status).unwrap(), "the lease is lost");
    }
}
