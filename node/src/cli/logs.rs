//! `hermod logs`: prints the recent log lines of a workflow, or of all nodes.

use std::time::Duration;

use clap::Args;
use hermod_host::{
    console::output::{self, CliOutputFormat, truncate},
    error::{CommandError, ProcessExit},
};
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
        let page = client
            .request(Method::GET, &["logs"])
            .query("all_nodes", true)
            .query("from", from)
            .query("limit", limit)
            .query_if("workflow", arguments.workflow.as_deref())
            .query_if("level", arguments.level.as_deref())
            .query_if("from_ms", arguments.since.as_ref())
            .send()?
            .body;

        let mut lines: Vec<&Value> = page["data"].as_array().into_iter().flatten().collect();
        lines.sort_by_key(|line| line["at_ms"].as_u64());
        if from > 0 && lines.len() == usize::from(LINES_MAX) {
            output::error_line(
                "some lines were missed, because the nodes log faster than they are read",
            );
        }
        let is_stdout_open = lines
            .into_iter()
            .all(|line| output::try_line(format_line(line, arguments.client.output)));
        if !arguments.follow || !is_stdout_open {
            return Ok(ProcessExit::Success);
        }

        // A server that has restarted numbers its lines from 0.
        from = page["next"]
            .as_u64()
            .filter(|next| *next >= from)
            .unwrap_or(0);
        limit = LINES_MAX;
        std::thread::sleep(FOLLOW_INTERVAL);
    }
}

fn format_line(line: &Value, format: CliOutputFormat) -> String {
    if format == CliOutputFormat::Json {
        return line.to_string();
    }

    let time = hermod_api::rfc3339_ms(line["at_ms"].as_i64().unwrap_or(0));
    let [level, workflow, message] = ["level", "workflow", "message"]
        .map(|name| truncate(line[name].as_str().unwrap_or("-"), usize::MAX));
    format!("{time}  {level:<5}  {workflow}  {message}")
}
