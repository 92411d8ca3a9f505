//! `hermod wal repair`: copies the intact part of a log.

use std::path::{Path, PathBuf};

use clap::Args;
use hermod_api::ErrorCode;
use hermod_host::{
    console::{
        output::{self, CliOutputFormat},
        shell,
    },
    data_dir,
    error::CommandError,
};
use hermod_wal::{LogOpenError, LogRepairError, LogRepairReport};
use serde_json::json;

use crate::cli::OutputArgs;

#[derive(Args)]
pub(super) struct WalRepairArgs {
    /// Destination directory, which must not exist
    pub(super) to: PathBuf,
    /// With `--store`: continue as a single-node cluster because the other members are permanently
    /// lost
    #[arg(long)]
    pub(super) alone: bool,
    #[command(flatten)]
    pub(super) output: OutputArgs,
}

/// Copies all readable records, then reports what was lost and how to use the copy.
pub(super) fn run(directory: &Path, arguments: &WalRepairArgs) -> Result<(), CommandError> {
    if arguments.alone {
        let message = "`--alone` applies only to the metadata store";
        return Err(CommandError::new(ErrorCode::Configuration, message)
            .with_hint("omit it, or add `--store`"));
    }
    let repaired =
        hermod_wal::repair(directory, &arguments.to).map_err(|error| failure(directory, &error))?;
    match_owner(&arguments.to, directory)?;
    match arguments.output.output {
        CliOutputFormat::Json => print_json(directory, &repaired),
        CliOutputFormat::Table => print_text(directory, &repaired),
    }
    Ok(())
}

/// Changes the owner of a copy to that of the original.
pub(super) fn match_owner(copy: &Path, original: &Path) -> Result<(), CommandError> {
    data_dir::chown_like(copy, original).map_err(|error| {
        let message = format!(
            "`{}` is complete, but its owner cannot be changed to match the original: {error}",
            copy.display()
        );
        CommandError::new(ErrorCode::DirectoryUnusable, message)
    })
}

fn failure(directory: &Path, error: &LogRepairError) -> CommandError {
    match error {
        LogRepairError::Open(LogOpenError::Locked { .. }) => {
            CommandError::new(ErrorCode::DirectoryLocked, error)
                .with_hint("stop the node first; otherwise the copy would miss new writes")
        }
        LogRepairError::Open(error) => super::open_failure(directory, error),
        LogRepairError::Exists { .. } => CommandError::new(ErrorCode::DirectoryUnusable, error)
            .with_hint("specify a directory that does not exist yet; nothing was changed"),
        _ => CommandError::new(ErrorCode::Log, error).with_hint(
            "the original log is unchanged. Delete the incomplete copy and try another disk",
        ),
    }
}

fn print_json(directory: &Path, repaired: &LogRepairReport) {
    let lost = repaired.lost.iter().map(|lost| {
        let (from, until) = (lost.from.0, lost.to.0);
        json!({"stream": lost.name, "from": from, "until": until})
    });
    output::json(&json!({
        "dir": repaired.dir.display().to_string(),
        "streams": repaired.streams,
        "records": repaired.records,
        "registers": repaired.registers,
        "lost": lost.collect::<Vec<_>>(),
        "use": shell::replace_command(directory, &repaired.dir),
    }));
}

fn print_text(directory: &Path, repaired: &LogRepairReport) {
    let copy_dir = repaired.dir.display();
    output::line(format!(
        "copied {} records from {} streams and {} registers to {copy_dir}, and verified the copy",
        repaired.records, repaired.streams, repaired.registers
    ));
    for lost in &repaired.lost {
        output::line(format!("lost: {lost}"));
    }
    print_swap_command(directory, &repaired.dir);
}

/// Prints the command that replaces the original with the copy.
pub(super) fn print_swap_command(original: &Path, copy: &Path) {
    output::line(format!(
        "{} is unchanged. To use the copy:\n  {}",
        original.display(),
        shell::replace_command(original, copy)
    ));
}
