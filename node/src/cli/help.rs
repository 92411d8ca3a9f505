//! The overview that `hermod --help` prints. `--help-all` prints every option instead.

use std::fmt::Write as _;

use clap::{Command, builder::StyledStr};

/// A heading, and its lines: what to type, and what that does.
type Section = (&'static str, &'static [(&'static str, &'static str)]);

/// Width of the first column.
const NAMES_WIDTH: usize = 26;

const USAGE: &str =
    "hermod COMMAND [--help], or hermod [OPTIONS] to start a server with the web UI";

#[rustfmt::skip]
const COMMANDS: &[Section] = &[
    ("Move data", &[
        ("copy", "Copy a database or a file to a database or a file"),
        ("migrate", "Move a database with its schema, and verify the result"),
        ("run", "Run one workflow from a file"),
        ("verify", "Compare a workflow's tables with their copies, and repair them"),
    ]),
    ("Write workflows", &[
        ("init, connectors", "Start from a template; look up sources, sinks and their options"),
        ("validate, test", "Report every error in a workflow; run its tests"),
        ("convert, import", "Switch between the short and long form; convert from the Go version"),
    ]),
    ("Manage a server", &[
        ("login, logout", "Save or revoke an API token"),
        ("status, logs", "Show the health and lag of workflows; print their log lines"),
        ("apply", "Create or update everything that a set of files defines"),
        ("workflow, tap", "List, change, start and stop workflows; follow their live messages"),
        ("source, sink, connection", "List, change and test sources, sinks and their shared connections"),
        ("dlq, queue", "List, replay or discard dead letters; pull messages from a queue"),
        ("schema, alert, audit", "Manage schemas and alerts, and read the audit log"),
        ("user, token, worker", "Manage users, API tokens and workers"),
    ]),
    ("Operate a node", &[
        ("serve, setup", "Start a server; create the first administrator, or reset a password"),
        ("health, cluster, config", "Show the node's health or settings, or manage its cluster"),
        ("backup, restore", "Back up a running node; restore a data directory"),
        ("store, wal, backlog", "Move the metadata store; inspect the write-ahead log and backlogs"),
        ("prove", "Run a crash test to verify that no acknowledged message is lost"),
    ]),
    ("Get help", &[
        ("explain, version", "Explain an error code, such as HMD-0020; print the version"),
        ("man, completions", "Print the man page or a shell's completion script"),
    ]),
];

#[rustfmt::skip]
const OPTIONS: Section = ("Options", &[
    ("--mode <MODE>", "`api` (default) manages workflows, `worker` runs them, `standalone` both"),
    ("--port <PORT>", "Port of the API and the web UI [default: 8080]"),
    ("--data-dir <DIR>", "Directory for the node's data [default: data]"),
    ("--help-all", "List all options, such as --config, --db-type and --build-ui"),
    ("-V, --version", "Print the version"),
]);

const EXAMPLES: [&str; 2] = ["hermod copy orders.csv shop.db", "hermod --mode=standalone"];

const EXIT_CODES: &str = "0 success, 1 runtime failure, 2 invalid input or configuration";

/// Replaces the top-level help, which lists every option, with the overview.
pub(super) fn with_overview(command: Command) -> Command {
    let overview = overview(&command).unwrap_or_default();
    command.override_help(overview)
}

fn overview(command: &Command) -> Result<StyledStr, std::fmt::Error> {
    let heading = command.get_styles().get_header();
    let literal = command.get_styles().get_literal();
    let mut text = StyledStr::new();

    writeln!(text, "{}\n", super::ABOUT)?;
    writeln!(text, "{heading}Usage:{heading:#} {USAGE}")?;
    for (title, lines) in COMMANDS.iter().chain([&OPTIONS]) {
        writeln!(text, "\n{heading}{title}:{heading:#}")?;
        for (names, summary) in *lines {
            writeln!(text, "  {literal}{names:NAMES_WIDTH$}{literal:#}{summary}")?;
        }
    }

    writeln!(text, "\n{heading}Examples:{heading:#}")?;
    for example in EXAMPLES {
        writeln!(text, "  {example}")?;
    }
    writeln!(text, "\n{heading}Exit codes:{heading:#} {EXIT_CODES}")?;
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::command;

    #[test]
    fn overview_names_each_command_once() {
        let mut listed: Vec<_> = COMMANDS
            .iter()
            .flat_map(|(_, lines)| *lines)
            .flat_map(|(names, _)| names.split(", "))
            .collect();
        listed.sort_unstable();

        let command = command();
        let mut defined: Vec<_> = command.get_subcommands().map(Command::get_name).collect();
        defined.sort_unstable();

        assert_eq!(listed, defined);
    }

    #[test]
    fn overview_fits_two_screens() {
        let text = with_overview(command()).render_long_help().to_string();

        assert!(text.lines().count() <= 48, "{text}");
        assert!(text.lines().all(|line| line.len() <= 100), "{text}");
    }
}
