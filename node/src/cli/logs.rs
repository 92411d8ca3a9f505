//! `hermod logs`: prints the recent log lines of a workflow, or of all nodes.

use std::time::Duration;

use clap::Args;
use hermod_host::{
    client::parse,
    console::output::{self, CliOutputFormat, truncate},
    error::{CommandError, ProcessExit},
};
use hermod_model::{operations::LogLine, resources::LogLinesResponse};
use reqwest::Method;
use serde_json::Value;

use super::{ClientArgs, audit::moment};

const FOLLOW_INTERVAL: Duration = Duration::from_secs(1);

/// The most lines that the server returns at once.
const LINES_MAX: u16 = 1000;

const AFTER_HELP: &str = "Nodes keep only their recent lines, and only until they restart.\n\n\
    Examples:\n  hermod logs orders --follow\n  hermod logs --level warn --since 1h";

/// Print the recent log lines of a workflow, or of all nodes
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct LogsArgs {
    #[command(flatten)]
    client: ClientArgs,
    /// Workflow ID [default: all lines]
    #[arg(value_name = "ID")]
    workflow: Option<String>,
    /// Keep printing new lines until Ctrl-C
    #[arg(short, long)]
    follow: bool,
    /// Lowest level to print
    #[arg(long, value_parser = ["debug", "info", "warn", "error"])]
    level: Option<String>,
    /// Only lines after this date, timestamp or age
    #[arg(long, value_name = "WHEN", value_parser = moment)]
    since: Option<u64>,
    /// Number of recent lines
    #[arg(short = 'n', long, value_name = "N", default_value_t = 200, value_parser = clap::value_parser!(u16).range(1..=i64::from(LINES_MAX)))]
    limit: u16,
}

pub(super) fn run(arguments: &LogsArgs) -> Result<ProcessExit, CommandError> {
    let client = arguments.client.client()?;
    if let Some(id) = &arguments.workflow {
        client.get(&["workflows", id])?;
    }

    let mut from = 0;
    let mut limit = arguments.limit;
    loop {
        let page: LogLinesResponse<Value> = client
            .request(Method::GET, &["logs"])
            .query("all_nodes", true)
            .query("from", from)
            .query("limit", limit)
            .query_if("workflow", arguments.workflow.as_deref())
            .query_if("level", arguments.level.as_deref())
            .query_if("from_ms", arguments.since.as_ref())
            .send()?
            .parse()?;

        let mut lines: Vec<(LogLine, &Value)> = Vec::new();
        for sent in &page.data {
            lines.push((parse(sent)?, sent));
        }
        lines.sort_by_key(|(line, _)| line.at_ms);
        if from > 0 && lines.len() == usize::from(LINES_MAX) {
            output::error_line(
                "some lines were missed, because the nodes log faster than they are read",
            );
        }
        let is_stdout_open = lines.into_iter().all(|(line, sent)| {
            output::try_line(match arguments.client.output {
                CliOutputFormat::Json => sent.to_string(),
                CliOutputFormat::Table => format_line(&line),
            })
        });
        if !arguments.follow || !is_stdout_open {
            return Ok(ProcessExit::Success);
        }

        // A server that has restarted numbers its lines from 0.
        from = if page.next >= from { page.next } else { 0 };
        limit = LINES_MAX;
        std::thread::sleep(FOLLOW_INTERVAL);
    }
}

fn format_line(line: &LogLine) -> String {
    let time = hermod_api::rfc3339_ms(line.at_ms as i64);
    let level = output::cell(&line.level);
    let workflow = truncate(line.workflow.as_deref().unwrap_or("-"), usize::MAX);
    let message = truncate(&line.message, usize::MAX);
    format!("{time}  {level:<5}  {workflow}  {message}")
}
