//! `hermod store`: exports the metadata store and imports it into a store of any type.

use std::{
    fs::{self, File},
    io::{self, BufReader},
    path::{Path, PathBuf},
};

use clap::{Args, Subcommand};
use hermod_api::ErrorCode;
use hermod_host::{
    admin::control::{self, ControlRequest},
    client::parse,
    config::{NodeConfig, database},
    console::output,
    data_dir::{self, DataDir, DataDirError},
    error::{CommandError, ProcessExit},
};
use hermod_model::control::KeyRotation;
use hermod_platform::{PendingStoreKey, buffer_records};
use hermod_storage::{StoreArchive, StoreKey};
use serde::Deserialize;

use super::cluster_buffer::{ReplicaSourceArgs, warn};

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
    /// Re-encrypt all secrets with a new key. With a multi-node Raft store, all members must be
    /// running. With a shared database, all nodes must be stopped
    Rekey,
    /// Create a store from an export; the node on the data directory must be stopped
    Import {
        /// Export file
        file: PathBuf,
        /// Re-encrypt all secrets with a new key, which is written to the data directory
        #[arg(long)]
        new_key: bool,
        #[command(flatten)]
        replicas: ReplicaSourceArgs,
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
        StoreCommand::Import {
            file,
            new_key,
            replicas,
        } => import(config, file, *new_key, replicas)?,
    }
    Ok(ProcessExit::Success)
}

/// The node's description of an export. Older versions report only the revision.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct StoreExport {
    file: String,
    revision: u64,
    /// Whether it is the node's own copy, because the store has no quorum.
    pub(super) stale: bool,
    /// The workflows that have data in the cluster buffer.
    replicated: Vec<String>,
}

fn export(config: &NodeConfig, to: &Path, hold: bool) -> Result<(), CommandError> {
    let request = ControlRequest::CopyStore {
        hold,
        allow_stale: false,
    };
    let StoreExport {
        revision,
        replicated,
        ..
    } = write_copy(config, to, &request)?;
    if !replicated.is_empty() {
        warn(&format!(
            "the export lacks the data of {} in the cluster buffer. It can be imported only into a \
             Raft store, on a node that has those replicas; before moving to a database, {}",
            buffer_records::name_workflows(&replicated),
            buffer_records::LEAVE_HINT
        ));
    }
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

/// Exports the store to a new file.
pub(super) fn write_copy(
    config: &NodeConfig,
    to: &Path,
    request: &ControlRequest,
) -> Result<StoreExport, CommandError> {
    let mut file = data_dir::create_private(to).map_err(io_failure(to))?;
    let copied = copy(config, request, &mut file, to);
    if copied.is_err() {
        // Remove the incomplete file.
        fs::remove_file(to).map_err(io_failure(to))?;
    }
    copied
}

/// Has the node write an export, and copies it to `to`.
fn copy(
    config: &NodeConfig,
    request: &ControlRequest,
    to: &mut File,
    path: &Path,
) -> Result<StoreExport, CommandError> {
    let response = control::request_node(&config.data_dir, request)?;
    let export: StoreExport = serde_json::from_value(response)
        .map_err(|error| CommandError::new(ErrorCode::Control, error))?;
    let from = config.data_dir.join(&export.file);
    let mut source = File::open(&from).map_err(io_failure(&from))?;
    // Unlink the file now: the open handle stays readable, and nothing is left behind on failure.
    fs::remove_file(&from).map_err(io_failure(&from))?;
    io::copy(&mut source, to)
        .and_then(|_| to.sync_all())
        .and_then(|()| data_dir::sync_parent(path))
        .map_err(io_failure(path))?;
    Ok(export)
}

fn import(
    config: &NodeConfig,
    from: &Path,
    new_key: bool,
    replicas: &ReplicaSourceArgs,
) -> Result<(), CommandError> {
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
        let directories = (directory.path(), directory.path());
        replicas.carry_over(directories, &config.db_type, archive, |archive| {
            control::runtime()?.block_on(hermod_platform::create_store(config, &directory, archive))
        })
    };
    if new_key {
        let old_key = hermod_platform::store_key(config)?;
        with_new_key(directory.path(), |replacement_key| {
            let counts = hermod_platform::rekey(&mut archive, &old_key, replacement_key);
            let counts = counts.map_err(|error| CommandError::new(ErrorCode::Store, error))?;
            create_store(&mut archive).map(|()| counts)
        })?;
    } else {
        create_store(&mut archive)?;
    }
    output::line(format!(
        "imported the store into {}. Start the nodes with `db_type = {}`",
        hermod_platform::store_location(config),
        config.db_type
    ));
    Ok(())
}

fn rekey_store(config: &NodeConfig) -> Result<(), CommandError> {
    let directory = match DataDir::open(&config.data_dir) {
        Err(DataDirError::Locked { .. }) => {
            let response = control::request_node(&config.data_dir, &ControlRequest::RotateKey)?;
            output::line(format!(
                "re-encrypted {} secrets; every member has saved the new key as `store.key`\n\
                 the generated worker registration token changes when each node next restarts",
                parse::<KeyRotation>(&response)?.secrets
            ));
            return Ok(());
        }
        opened => opened?,
    };
    if database::previous(directory.path()).is_some() {
        let message = "a migration of the metadata store to another database is pending";
        let hint =
            "start the node once to complete the migration, stop it, and run this command again";
        return Err(CommandError::new(ErrorCode::Configuration, message).with_hint(hint));
    }
    with_new_key(directory.path(), |new_key| {
        control::runtime()?.block_on(hermod_platform::rekey_store(config, &directory, new_key))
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
