//! `hermod completions` and `hermod man`: generate shell completions and man pages from the
//! definition of the command line.

use std::{fs, io, path::PathBuf};

use clap::{Args, Command};
use clap_complete::Shell;
use hermod_api::ErrorCode;
use hermod_host::{
    console::output,
    error::{CommandError, ProcessExit},
};

const COMPLETIONS_HELP: &str = "Examples:\n  \
 hermod completions bash > ~/.local/share/bash-completion/completions/hermod\n  \
 hermod completions zsh > ~/.zfunc/_hermod\n  \
 hermod completions fish > ~/.config/fish/completions/hermod.fish";

const MAN_HELP: &str = "Examples:\n  \
 hermod man | man -l -\n  \
 hermod man --dir ~/.local/share/man/man1";

/// Print the completion script for a shell
#[derive(Args)]
#[command(after_help = COMPLETIONS_HELP)]
pub(super) struct CompletionsArgs {
    /// The shell
    #[arg(value_name = "SHELL")]
    shell: Shell,
}

/// Print the man page, or write one for every command
#[derive(Args)]
#[command(after_help = MAN_HELP)]
pub(super) struct ManArgs {
    /// Write all pages to this directory
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
}

pub(super) fn run(mut command: Command, arguments: &CompletionsArgs) -> ProcessExit {
    // The generator would panic on a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(arguments.shell, &mut command, "hermod", &mut script);
    output::line(String::from_utf8_lossy(&script).trim_end());
    ProcessExit::Success
}

pub(super) fn man(command: Command, arguments: &ManArgs) -> Result<ProcessExit, CommandError> {
    write_pages(command, arguments).map_err(|error| {
        CommandError::new(
            ErrorCode::Configuration,
            format!("cannot write the man pages: {error}"),
        )
        .with_hint("pass a writable directory as `--dir`")
    })?;
    Ok(ProcessExit::Success)
}

fn write_pages(command: Command, arguments: &ManArgs) -> io::Result<()> {
    if let Some(directory) = &arguments.dir {
        fs::create_dir_all(directory)?;
        return clap_mangen::generate_to(command, directory);
    }

    let mut page = Vec::new();
    clap_mangen::Man::new(command).render(&mut page)?;
    output::line(String::from_utf8_lossy(&page).trim_end());
    Ok(())
}
