//! Shows a workflow's tables, and snapshots them again.

use std::time::Duration;

use clap::Args;
use hermod_alerts::CompactDuration;
use hermod_host::{
    client::ApiClient,
    console::output::{self, cell, truncate},
    error::CommandError,
};
use reqwest::Method;
use serde_json::{Value, json};

use super::{
    ClientArgs, WorkflowIdArg,
    preview::{PreviewArgs, WorkflowAction},
};

/// Number of tables per request.
const PAGE_SIZE: usize = 250;

/// Number of tables that `workflow status` shows.
const STATUS_TABLES_MAX: usize = 20;

/// The fields that say why a table's rows do not flow, each with its label.
const OBSTACLES: [(&str, &str); 2] = [("not_captured", "not captured"), ("paused", "paused")];

const HEADERS: [&str; 8] = [
    "TABLE",
    "PHASE",
    "ROWS",
    "CHANGES",
    "LAG",
    "SCHEMA CHANGED",
    "VERIFIED",
    "DIVERGED",
];

#[derive(Args)]
pub(super) struct WorkflowTablesArgs {
    #[command(flatten)]
    named: WorkflowIdArg,
    /// Only tables whose name contains this text
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// Only tables that have diverged
    #[arg(long)]
    diverged: bool,
    /// First clear the divergence of a table that you have repaired yourself (repeatable)
    #[arg(long, value_name = "TABLE")]
    mark_repaired: Vec<String>,
}

impl WorkflowTablesArgs {
    pub(super) fn run(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
    ) -> Result<(), CommandError> {
        let id = self.named.id.as_str();
        if !self.mark_repaired.is_empty() {
            client
                .request(Method::POST, &["workflows", id, "tables", "mark-repaired"])
                .body(&json!({"tables": self.mark_repaired}))
                .send()?;
        }
        let (mut response, mut tables) = (Value::Null, Vec::new());
        for page in 1_usize.. {
            response = client
                .request(Method::GET, &["workflows", id, "tables"])
                .query("page", page)
                .query("limit", PAGE_SIZE)
                .query_if("search", self.search.as_deref())
                .query_if("diverged", self.diverged.then_some("true"))
                .send()?
                .body;
            tables.extend_from_slice(data(&response));
            if data(&response).len() < PAGE_SIZE {
                break;
            }
        }
        response["data"] = tables.into();
        client_args.print(&response, |response| print(id, response));
        Ok(())
    }
}

#[derive(Args)]
pub(super) struct WorkflowSnapshotArgs {
    #[command(flatten)]
    named: WorkflowIdArg,
    /// Tables, as `schema.table` [default: all tables]
    #[arg(value_name = "TABLE")]
    tables: Vec<String>,
    #[command(flatten)]
    preview: PreviewArgs,
}

impl WorkflowSnapshotArgs {
    pub(super) fn run(
        &self,
        client_args: &ClientArgs,
        client: &ApiClient,
    ) -> Result<(), CommandError> {
        let id = self.named.id.as_str();
        if !self.preview.show(
            client_args,
            client,
            &WorkflowAction {
                workflow: id,
                name: "snapshot",
                sinks: &[],
            },
        )? {
            return Ok(());
        }

        client
            .request(Method::POST, &["workflows", id, "snapshot"])
            .body(&json!({"tables": self.tables}))
            .send()?;
        client_args.print(&json!({"id": id, "tables": self.tables}), |_| {
            let tables = if self.tables.is_empty() {
                "all tables".to_owned()
            } else {
                format!("`{}`", self.tables.join("`, `"))
            };
            output::line(format!(
                "started a snapshot of {tables}; follow it with `hermod workflow tables {id}`"
            ));
        });
        Ok(())
    }
}

/// Returns the first tables of a workflow whose status says that it has any.
pub(super) fn first_page(
    client: &ApiClient,
    id: &str,
    status: &Value,
) -> Result<Option<Value>, CommandError> {
    if status["source"]["tables"].is_null() {
        return Ok(None);
    }
    let request = client.request(Method::GET, &["workflows", id, "tables"]);
    Ok(Some(request.query("limit", STATUS_TABLES_MAX).send()?.body))
}

fn data(page: &Value) -> &[Value] {
    page["data"].as_array().map_or(&[], Vec::as_slice)
}

/// Prints a page of tables, followed by the reason for each divergence.
pub(super) fn print(id: &str, page: &Value) {
    let (tables, is_live) = (data(page), page["live"] == true);
    let rows: Vec<_> = tables.iter().map(|table| row(table, is_live)).collect();
    output::table(HEADERS, &rows);
    let total = page["total"].as_u64().unwrap_or(0);
    if total > tables.len() as u64 {
        output::line(format!(
            "{} of {total} tables; run `hermod workflow tables {id}` to see all",
            tables.len()
        ));
    }
    if !is_live {
        output::line("\nno node answered for the workflow; this is its last stored status");
    }
    let obstacles: Vec<_> = tables.iter().flat_map(obstacle_lines).collect();
    if !obstacles.is_empty() {
        output::line(format!("\n{}", obstacles.join("\n")));
    }
    let reasons: Vec<_> = tables.iter().flat_map(divergence_lines).collect();
    if !reasons.is_empty() {
        output::line(format!("\n{}", reasons.join("\n")));
        output::line(format!(
            "\nhint: fix the cause, then run `hermod verify {id} --repair` or \
             `hermod workflow snapshot {id} TABLE`"
        ));
    }
}

fn row(table: &Value, is_live: bool) -> [String; 8] {
    let live = |text: String| if is_live { text } else { cell(&Value::Null) };
    let lag = Duration::from_secs(table["lag_ms"].as_u64().unwrap_or(0) / 1_000);
    let verification = &table["last_verification"];
    let verified = match verification["outcome"].as_str() {
        Some(outcome) => format!("{} {outcome}", time(&verification["finished_ms"])),
        None => cell(&Value::Null),
    };
    let divergences = table["divergences"].as_array();
    let diverged = match divergences.filter(|divergences| !divergences.is_empty()) {
        None => "no",
        Some(divergences) if divergences.iter().all(|one| one["repairing"] == true) => "repairing",
        Some(divergences) if divergences.iter().all(|one| one["cause"] == "unverified") => {
            "unverified"
        }
        Some(_) => "yes",
    };
    [
        name(table),
        phase(table),
        rows(table),
        live(cell(&table["changes"])),
        live(CompactDuration(lag).to_string()),
        time(&table["last_schema_change"]["at_ms"]),
        verified,
        diverged.to_owned(),
    ]
}

fn phase(table: &Value) -> String {
    OBSTACLES
        .iter()
        .find(|(key, _)| table[key].is_string())
        .map_or_else(|| cell(&table["phase"]), |(_, label)| (*label).to_owned())
}

/// Describes the snapshot's progress while it runs, and otherwise the best known number of rows.
fn rows(table: &Value) -> String {
    let copied = &table["rows_copied"];
    let is_copying = table["phase"] == "pending" || table["phase"] == "snapshotting";
    match table["rows_estimated"].as_u64() {
        Some(estimate) if is_copying => format!("{copied} of about {estimate}{}", progress(table)),
        // The table had no snapshot, or an earlier version took it.
        Some(estimate) if *copied == 0 && estimate > 0 => format!("about {estimate} at the source"),
        _ => cell(copied),
    }
}

fn progress(table: &Value) -> String {
    match (table["percent"].as_u64(), table["time_left_ms"].as_u64()) {
        (Some(percent), Some(left_ms)) => {
            let left = CompactDuration(Duration::from_secs(left_ms.div_ceil(1_000)));
            format!(" ({percent}%, {left} left)")
        }
        (Some(percent), None) => format!(" ({percent}%)"),
        (None, _) => String::new(),
    }
}

fn obstacle_lines(table: &Value) -> impl Iterator<Item = String> {
    OBSTACLES.iter().filter_map(move |(key, label)| {
        let line = format!("`{}` is {label}: {}", name(table), table[key].as_str()?);
        Some(truncate(&line, usize::MAX))
    })
}

/// Returns a table's whole name, which other commands take as an argument.
fn name(table: &Value) -> String {
    truncate(table["name"].as_str().unwrap_or_default(), usize::MAX)
}

fn time(ms: &Value) -> String {
    ms.as_i64()
        .map_or_else(|| cell(&Value::Null), hermod_api::rfc3339_ms)
}

fn divergence_lines(table: &Value) -> Vec<String> {
    let divergences = table["divergences"].as_array().into_iter().flatten();
    let lines = divergences.map(|divergence| {
        let sink = divergence["sink"].as_str();
        let place = sink.map_or_else(String::new, |sink| format!(" in sink `{sink}`"));
        let reason = divergence["reason"].as_str().unwrap_or_default();
        let state = if divergence["cause"] == "unverified" {
            "is unverified"
        } else {
            "has diverged"
        };
        let line = format!("`{}` {state}{place}: {reason}", name(table));
        truncate(&line, usize::MAX)
    });
    lines.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn i12_row_and_reason_show_a_divergence() {
        let table = json!({
            "name": "public.orders", "phase": "snapshotting", "rows_copied": 5, "rows_estimated": 9,
            "changes": 2, "lag_ms": 0, "percent": 55,
            "divergences": [{"sink": "copy", "reason": "column `a`\ncannot be added", "repairing": false}],
        });
        let cells = row(&table, true);
        assert_eq!(
            cells[..4],
            ["public.orders", "snapshotting", "5 of about 9 (55%)", "2"]
        );
        assert_eq!(cells[7], "yes");
        assert_eq!(row(&table, false)[3..5], ["–"; 2]);
        assert_eq!(
            divergence_lines(&table),
            ["`public.orders` has diverged in sink `copy`: column `a` cannot be added"]
        );
    }
}
