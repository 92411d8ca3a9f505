//! `hermod copy FROM TO`: copies a database or a file, as a workflow that it builds and runs.
//!
//! - [`endpoint`] and [`url`] parse the two sides, and [`request`] holds what the user asked for.
//! - [`input`] and [`export`] are the files that take an extra step, such as those in a [`bucket`].
//! - [`document`] turns that into a workflow, and [`preflight`] connects to both sides.
//! - [`target`] finds, counts and deletes the rows that the target has.
//! - [`state`] is what a copy keeps between runs, and [`attempt`] decides from it what to do.
//! - [`transfer`] runs the workflow, and [`report`] verifies and prints the result.
//! - [`stall`] ends a copy that makes no progress, and [`cutover`] one that follows changes.
//! - [`guard`] asks [`ownership`] before each [`table_write`], which judges a table by its [`claim`].
//! - [`readable`] tries the source before `--replace` deletes anything.
//! - [`extensions`] leaves out their tables, and [`foreign_keys`] checks those that a load bypassed.
//! - [`caveats`] says what is left out or altered, from the source's [`catalog`].
//! - [`migration`] adds the schema, which makes the copy a `hermod migrate`.

mod attempt;
mod bucket;
mod catalog;
mod caveats;
mod claim;
mod cutover;
mod document;
mod endpoint;
mod error;
mod export;
mod extensions;
mod foreign_keys;
mod guard;
mod input;
mod migration;
mod ownership;
mod preflight;
mod readable;
mod report;
mod request;
mod stall;
mod state;
mod table_write;
mod target;
mod transfer;
mod url;
mod witness_keys;

use clap::Arg;
use hermod_host::{
    bundle,
    config::NodeConfig,
    console::output::{self, CliOutputFormat},
    error::{CommandError, ProcessExit},
    node,
};

use attempt::CopyAttempt;
pub(super) use migration::{MigrateArgs, describe as describe_migrate};
pub(super) use request::CopyArgs;
use request::CopyRequest;
pub(super) use state::default_data_dir;

/// Warnings, except for the one that each dead letter gets. The copy ends with their number.
pub(super) const DEFAULT_LOG: &str = "warn,hermod_engine::delivery::dead_letters=error,\
    hermod_engine::delivery::dispatcher::failures=error";

pub(super) fn run(config: NodeConfig, arguments: CopyArgs) -> Result<ProcessExit, CommandError> {
    let request = CopyRequest::parse(arguments)?;
    request.check()?;
    carry_out(config, request)
}

pub(super) fn migrate(
    config: NodeConfig,
    arguments: MigrateArgs,
) -> Result<ProcessExit, CommandError> {
    carry_out(config, arguments.into_request()?)
}

fn carry_out(config: NodeConfig, mut request: CopyRequest) -> Result<ProcessExit, CommandError> {
    node::block_on(Box::pin(async {
        if request
            .schema
            .as_ref()
            .is_some_and(|schema| schema.is_dry_run)
        {
            Box::pin(migration::dry_run(request)).await?;
            return Ok(ProcessExit::Success);
        }

        if request.arguments.clean_up {
            attempt::clean_up(&config, &mut request).await?;
            return Ok(ProcessExit::Success);
        }

        if request.arguments.print {
            let document = document::printable(&request)?;
            match request.arguments.output.output {
                CliOutputFormat::Json => output::json(&document),
                CliOutputFormat::Table => output::line(bundle::yaml(&document).trim_end()),
            }
            return Ok(ProcessExit::Success);
        }

        let _saved_input = Box::pin(input::fetch(&mut request, &config.data_dir)).await?;
        let attempt = Box::pin(CopyAttempt::prepare(config, request)).await?;
        Box::pin(attempt.run()).await
    }))
}

/// Describes the node settings that have other defaults in this command.
pub(super) fn describe_flag(flag: Arg) -> Arg {
    let help = match flag.get_long() {
        Some("data-dir") => {
            "Where progress and dead letters are kept [default: ~/.local/state/hermod]"
        }
        Some("log") => "Log level or filter [default: warn]",
        Some("log-format") => "Format of standard error: `text` or `json` [default: as --output]",
        _ => return flag,
    };
    flag.help(help)
}
