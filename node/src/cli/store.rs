//! `hermod store`: exports the metadata store and imports it into a store of any type.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, BufReader},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
};

use clap::{Args, Subcommand};
use hermod_api::ErrorCode;
use hermod_storage::{StoreArchive, StoreKey};

use crate::{
    admin::control::{self, ControlRequest},
    config::{NodeConfig, database},
    console::output,
    data_dir::{self, DataDir},
    error::{CommandError, ProcessExit},
    platform::{self, PendingStoreKey},
};

const AFTER_HELP: &str = "To migrate a store:\n  \
 hermod store export metadata.ndjson --hold          blocks metadata changes; workflows keep \
 running\n  \
 hermod store import metadata.ndjson --data-dir /var/lib/hermod \\\n    \
 --db-type postgres --db-conn 'postgres://hermod@db/hermod'      on a stopped node\n  \
 then start all nodes with the new `db_type` and `db_conn`";

/// Export, import or rekey the metadata store
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct StoreArgs {
    #[command(subcommand)]
    action: StoreCommand,
}

#[derive(Subcommand)]
enum StoreCommand {
    /// Export the metadata store of a running node to a file
    Export {
        /// Output file, which must not exist
        file: PathBuf,
        /// Block metadata changes after the export, for a migration; workflows keep running
        #[arg(long)]
        hold: bool,
    },
    /// Allow metadata changes again after `export --hold`
    Release,
    /// Re-encrypt all secrets with a new key; all nodes that use the store must be stopped
    Rekey,
    /// Create a store from an export; the node on the data directory must be stopped
    Import {
        /// Export file
        file: PathBuf,
        /// Re-encrypt all secrets with a new key, which is written to the data directory
        #[arg(long)]
        new_key: bool,
    },
}

pub(super) fn run(config: &NodeConfig, arguments: &StoreArgs) -> Result<ProcessExit, CommandError> {
    match &arguments.action {
        StoreCommand::Export { file, hold } => export(config, file, *hold)?,
        StoreCommand::Release => {
            control::request_node(&config.data_dir, &ControlRequest::ReleaseStore)?;
            output::line("metadata changes are no longer blocked");
        }
        StoreCommand::Rekey => rekey_store(config)?,
        StoreCommand::Import { file, new_key } => import(config, file, *new_key)?,
    }
    Ok(ProcessExit::Success)
}

fn export(config: &NodeConfig, to: &Path, hold: bool) -> Result<(), CommandError> {
    let revision = write_copy(config, to, hold)?;
    output::line(format!(
        "exported revision {revision} to {}; its secrets are encrypted",
        to.display()
    ));
    if hold {
        output::line(
            "metadata changes are blocked until the nodes run on the new store or you run \
             `hermod store release`",
        );
    }
    Ok(())
}

fn io_failure(path: &Path) -> impl FnOnce(io::Error) -> CommandError + use<'_> {
    move |error| CommandError::new(ErrorCode::Control, format!("`{}`: {error}", path.display()))
}

/// Exports the store to a new file and returns its revision.
pub(super) fn write_copy(config: &NodeConfig, to: &Path, hold: bool) -> Result<u64, CommandError> {
    let mut file = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(to)
        .map_err(io_failure(to))?;
    let copied = copy(config, hold, &mut file, to);
    if copied.is_err() {
        // Remove the incomplete file.
        fs::remove_file(to).map_err(io_failure(to))?;
    }
    copied
}

/// Has the node write an export, copies it to `to`, and returns its revision.
fn copy(config: &NodeConfig, hold: bool, to: &mut File, path: &Path) -> Result<u64, CommandError> {
    let response = control::request_node(&config.data_dir, &ControlRequest::CopyStore { hold })?;
    let name = response["file"].as_str().unwrap_or_default();
    let from = config.data_dir.join(name);
    let mut source = File::open(&from).map_err(io_failure(&from))?;
    // Unlink the file now: the open handle stays readable, and nothing is left behind on failure.
    fs::remove_file(&from).map_err(io_failure(&from))?;
    io::copy(&mut source, to)
        .and_then(|_| to.sync_all())
        .and_then(|()| data_dir::sync_parent(path))
        .map_err(io_failure(path))?;
    Ok(response["revision"].as_u64().unwrap_or_default())
}

fn import(config: &NodeConfig, from: &Path, new_key: bool) -> Result<(), CommandError> {
    let invalid = |error: &dyn std::fmt::Display| {
        CommandError::new(
            ErrorCode::Configuration,
            format!("`{}`: {error}", from.display()),
        )
    };
    let file = File::open(from).map_err(|error| invalid(&error))?;
    let mut archive = StoreArchive::read(BufReader::new(file)).map_err(|error| invalid(&error))?;
    let directory = DataDir::create(&config.data_dir)?;
    let create_store = |archive: &mut StoreArchive| {
        archive.settle();
        control::runtime()?.block_on(platform::create_store(config, &directory, archive))
    };
    if new_key {
        let old_key = platform::store_key(config)?;
        with_new_key(directory.path(), |replacement_key| {
            let counts = platform::rekey(&mut archive, &old_key, replacement_key);
            let counts = counts.map_err(|error| CommandError::new(ErrorCode::Store, error))?;
            create_store(&mut archive).map(|()| counts)
        })?;
    } else {
        create_store(&mut archive)?;
    }
    output::line(format!(
        "imported the store into {}; start the nodes with `db_type = {}`",
        platform::store_location(config),
        config.db_type
    ));
    Ok(())
}

fn rekey_store(config: &NodeConfig) -> Result<(), CommandError> {
    let directory = DataDir::open(&config.data_dir)?;
    if database::previous(directory.path()).is_some() {
        let message = "a migration of the metadata store to another database is pending";
        let hint =
            "start the node once to complete the migration, stop it, and run this command again";
        return Err(CommandError::new(ErrorCode::Configuration, message).with_hint(hint));
    }
    with_new_key(directory.path(), |new_key| {
        control::runtime()?.block_on(platform::rekey_store(config, &directory, new_key))
    })
}

/// Creates and persists a new key, calls `encrypt` to re-encrypt all secrets with it, and prints
/// the next steps.
fn with_new_key(
    directory: &Path,
    encrypt: impl FnOnce(&StoreKey) -> Result<(usize, usize), CommandError>,
) -> Result<(), CommandError> {
    let new_key = PendingStoreKey::generate(directory)?;
    let (encrypted, orphaned) = encrypt(new_key.key()).inspect_err(|_| {
        output::error_line(format!(
            "the new key was kept in {}; it is only needed if the store was re-encrypted despite the error",
            new_key.path().display()
        ));
    })?;
    output::line(format!("re-encrypted {encrypted} secrets"));
    if orphaned > 0 {
        output::line(format!(
            "{orphaned} secrets belonged to deleted objects and can no longer be decrypted"
        ));
    }
    output::line(format!(
        "copy the new key {} to the data directory of each node, or set `store_key`",
        new_key.activate()?.display()
    ));
    Ok(())
}
