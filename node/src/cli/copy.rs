//! `hermod copy` and `hermod migrate`: their arguments and their output.

mod arguments;
mod file_plan;
mod migrate_arguments;
mod outcome;
mod progress;

use clap::Arg;
use hermod_copy::{
    CopyJob, CopyRequest, MigrationFlags, MigrationOptions, clean_up, plan_files, plan_migration,
    workflow_document,
};
use hermod_host::{
    bundle,
    config::NodeConfig,
    console::output::{self, CliOutputFormat},
    error::{CommandError, ProcessExit},
    node,
};

pub(super) use arguments::CopyArgs;
pub(super) use migrate_arguments::{MigrateArgs, describe as describe_migrate};

/// Warnings, except for the one that each dead letter gets. The copy ends with their number.
pub(super) const DEFAULT_LOG: &str = "warn,hermod_engine::delivery::dead_letters=error,\
    hermod_engine::delivery::dispatcher::failures=error";

pub(super) fn run(config: NodeConfig, arguments: &CopyArgs) -> Result<ProcessExit, CommandError> {
    let request = arguments.request(None)?;
    node::block_on(Box::pin(carry_out(config, arguments, request)))
}

pub(super) fn migrate(
    config: NodeConfig,
    arguments: MigrateArgs,
) -> Result<ProcessExit, CommandError> {
    let options = MigrationOptions {
        casts: arguments.cast,
        pg_dump: arguments.pg_dump,
        flags: MigrationFlags {
            data_only: arguments.data_only,
            grants: arguments.grants,
            strict: arguments.strict,
            ignore_case: arguments.ignore_case,
            lowercase: arguments.lowercase,
        },
    };
    let request = arguments.copy.request(Some(options))?;
    if !arguments.copy.dry_run {
        return node::block_on(Box::pin(carry_out(config, &arguments.copy, request)));
    }

    node::block_on(async {
        let plan = Box::pin(plan_migration(request)).await?;
        outcome::print_plan(arguments.copy.output.output, &plan);
        Ok(ProcessExit::Success)
    })
}

async fn carry_out(
    config: NodeConfig,
    arguments: &CopyArgs,
    mut request: CopyRequest,
) -> Result<ProcessExit, CommandError> {
    let format = arguments.output.output;
    if arguments.clean_up {
        clean_up(&config, &mut request).await?;
        return Ok(ProcessExit::Success);
    }

    if arguments.dry_run {
        file_plan::print(format, &Box::pin(plan_files(&config, request)).await?);
        return Ok(ProcessExit::Success);
    }
    if arguments.print {
        let document = workflow_document(&request)?;
        match format {
            CliOutputFormat::Json => output::json(&document),
            CliOutputFormat::Table => output::line(bundle::yaml(&document).trim_end()),
        }
        return Ok(ProcessExit::Success);
    }

    let job = CopyJob::prepare(config, request).await?;
    outcome::finish(format, job.run().await?)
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
