//! Shows a workflow's tables, and snapshots them again.

use std::time::Duration;

use clap::Args;
use hermod_alerts::CompactDuration;
use hermod_host::{
    client::{ApiClient, parse},
    console::output::{self, cell, truncate},
    error::CommandError,
};
use hermod_model::{
    operations::{
        DivergenceCause, MarkRepairedRequest, SnapshotRequest, TablePage, TableStatus,
        extended::ExtendedWorkflowStatus,
    },
    resources::{UnpagedList, WithDocument},
};
use hermod_sdk::TablePhase;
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
    /// First clear the diverged status of a table you repaired yourself (repeatable)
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
            client.post_json(
                &["workflows", id, "tables", "mark-repaired"],
                &MarkRepairedRequest {
                    tables: self.mark_repaired.clone(),
                },
            )?;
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
            let UnpagedList::<Value> { data } = parse(&response)?;
            let is_last = data.len() < PAGE_SIZE;
            tables.extend(data);
            if is_last {
                break;
            }
        }
        let all = WithDocument::new(response, UnpagedList { data: tables });
        client_args.print_as(&json!(all), |page| print(id, page))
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
        let action = WorkflowAction::new(id, "snapshot", &[]);
        if !self.preview.show(client_args, client, &action)? {
            return Ok(());
        }

        client.post_json(
            &["workflows", id, "snapshot"],
            &SnapshotRequest {
                tables: self.tables.clone(),
            },
        )?;
        client_args.print(&json!({"id": id, "tables": self.tables}), |_| {
            let tables = if self.tables.is_empty() {
                "all tables".to_owned()
            } else {
                format!("`{}`", self.tables.join("`, `"))
            };
            output::line(format!(
                "started a snapshot of {tables}. Follow it with `hermod workflow tables {id}`"
            ));
        });
        Ok(())
    }
}

/// Returns the first tables of a workflow whose status says that it has any.
pub(super) fn first_page(
    client: &ApiClient,
    id: &str,
    status: &ExtendedWorkflowStatus,
) -> Result<Option<TablePage>, CommandError> {
    if status
        .source
        .as_ref()
        .is_none_or(|source| source.more.tables.is_none())
    {
        return Ok(None);
    }
    let request = client.request(Method::GET, &["workflows", id, "tables"]);
    Ok(Some(
        request.query("limit", STATUS_TABLES_MAX).send()?.parse()?,
    ))
}

/// Prints a page of tables, followed by the reason for each divergence.
pub(super) fn print(id: &str, page: &TablePage) {
    let TablePage {
        data: tables,
        total,
        live: is_live,
        ..
    } = page;
    let rows = tables.iter().map(|table| row(table, *is_live));
    output::table(HEADERS, rows);
    if *total > tables.len() {
        output::line(format!(
            "{} of {total} tables. Run `hermod workflow tables {id}` to see all",
            tables.len()
        ));
    }
    if !is_live {
        output::line(
            "\nthe workflow is not running, or its node did not answer; this is its last stored status",
        );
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

fn row(table: &TableStatus, is_live: bool) -> [String; 8] {
    let lag = CompactDuration(Duration::from_secs(table.lag_ms / 1_000));
    let phase = obstacles(table)
        .next()
        .map_or_else(|| cell(&table.phase), |(label, _)| label.to_owned());
    let verified = table.last_verification.as_ref().map(|verification| {
        format!(
            "{} {}",
            time(verification.finished_ms),
            cell(&verification.outcome)
        )
    });
    let diverged = match &table.divergences[..] {
        [] => "no",
        all if all.iter().all(|one| one.repairing) => "repairing",
        all if all
            .iter()
            .all(|one| one.cause == DivergenceCause::Unverified) =>
        {
            "unverified"
        }
        _ => "yes",
    };
    [
        name(table),
        phase,
        rows(table),
        cell(&is_live.then_some(table.changes)),
        cell(&is_live.then(|| lag.to_string())),
        cell(
            &table
                .last_schema_change
                .as_ref()
                .map(|change| time(change.at_ms)),
        ),
        cell(&verified),
        diverged.to_owned(),
    ]
}

/// Returns why a table's rows do not flow, each reason with its label.
fn obstacles(table: &TableStatus) -> impl Iterator<Item = (&'static str, &String)> {
    [
        ("not captured", &table.not_captured),
        ("paused", &table.paused),
    ]
    .into_iter()
    .filter_map(|(label, reason)| Some((label, reason.as_ref()?)))
}

/// Describes the snapshot's progress while it runs, and otherwise the best known number of rows.
fn rows(table: &TableStatus) -> String {
    let copied = table.rows_copied;
    let is_copying = matches!(
        table.phase,
        Some(TablePhase::Pending | TablePhase::Snapshotting)
    );
    match table.rows_estimated {
        Some(estimate) if is_copying => format!("{copied} of about {estimate}{}", progress(table)),
        // The table had no snapshot, or an earlier version took it.
        Some(estimate) if copied == 0 && estimate > 0 => format!("about {estimate} at the source"),
        _ => copied.to_string(),
    }
}

fn progress(table: &TableStatus) -> String {
    match (table.percent, table.time_left_ms) {
        (Some(percent), Some(left_ms)) => {
            format!(" ({percent}%, {} left)", super::lag::duration(left_ms))
        }
        (Some(percent), None) => format!(" ({percent}%)"),
        (None, _) => String::new(),
    }
}

fn obstacle_lines(table: &TableStatus) -> impl Iterator<Item = String> {
    obstacles(table).map(move |(label, reason)| {
        truncate(
            &format!("`{}` is {label}: {reason}", table.name),
            usize::MAX,
        )
    })
}

/// Returns a table's whole name, which other commands take as an argument.
fn name(table: &TableStatus) -> String {
    truncate(&table.name, usize::MAX)
}

fn time(ms: u64) -> String {
    hermod_api::rfc3339_ms(ms as i64)
}

fn divergence_lines(table: &TableStatus) -> Vec<String> {
    let lines = table.divergences.iter().map(|divergence| {
        let place = divergence
            .sink
            .as_ref()
            .map_or_else(String::new, |sink| format!(" in sink `{sink}`"));
        let state = if divergence.cause == DivergenceCause::Unverified {
            "is unverified"
        } else {
            "has diverged"
        };
        let line = format!("`{}` {state}{place}: {}", table.name, divergence.reason);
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
        let table = parse(&table).unwrap();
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
