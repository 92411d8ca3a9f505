//! `hermod backup` and `hermod restore`: online backup and restore of one node.

mod replicas;
mod sqlite_target;

use std::{
    fs::{self, DirBuilder, File},
    io::{self, BufReader, Read as _},
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
};

use clap::Args;
use hermod_api::ErrorCode;
use hermod_host::config::{StoreKind, StoreType};
use hermod_host::{
    admin::control::{self, ControlRequest, HeldFile, HeldLog},
    config::{NodeConfig, database},
    console::{output, shell},
    data_dir::{self, DataDir, log_dir},
    error::{CommandError, ProcessExit},
};
use hermod_model::operations::UnreplicatedData;
use hermod_storage::StoreArchive;
use serde::de::DeserializeOwned;

use sqlite_target::SqliteTarget;

use super::{
    cluster_buffer::{ReplicaSourceArgs, warn},
    unreplicated,
};

/// File name of the metadata store export in a backup.
const STORE: &str = super::stored_metadata::BACKUP_ARCHIVE;

/// Files in a data directory that hold its identity and its store encryption key. During a
/// rotation, the next key is renamed to the current one, so it is copied first.
const FILES: [&str; 6] = [
    "FORMAT",
    "NODE",
    "STORE",
    "db_config.yaml",
    "store.key.next",
    "store.key",
];

const BACKUP_HELP: &str = "The backup contains everything acknowledged before it started: messages, dead letters, source \
 positions, results,\n\
 workflows, users, and the encryption key for secrets. Protect it like a password.\n\
 In a cluster, it has this node's replicas of the cluster buffer, but not other nodes' file buffers. \
 It needs no quorum.\n\n\
 Example:\n  \
 hermod backup /backup/hermod-$(date +%F) --data-dir /var/lib/hermod";

/// Back up a running node to a directory
#[derive(Args)]
#[command(after_help = BACKUP_HELP)]
pub(super) struct BackupArgs {
    /// Destination directory, which must not exist
    to: PathBuf,
    /// Continue if this node has no replica of some groups of the cluster buffer
    #[arg(long)]
    partial: bool,
}

const RESTORE_HELP: &str = "The node resumes from the time of the backup as a single-node cluster. Other cluster members \
 must rejoin with empty\n\
 data directories.\n\n\
 Example:\n  \
 hermod restore /backup/hermod-2026-12-22 --data-dir /var/lib/hermod";

/// Restore a data directory from a backup created by `hermod backup`
#[derive(Args)]
#[command(after_help = RESTORE_HELP)]
pub(super) struct RestoreArgs {
    /// Backup directory
    from: PathBuf,
    #[command(flatten)]
    replicas: ReplicaSourceArgs,
}

fn io_failure(path: &Path) -> impl FnOnce(io::Error) -> CommandError + use<'_> {
    move |error| data_dir::file_failure(path, &error)
}

fn create_directory(path: &Path) -> Result<(), CommandError> {
    DirBuilder::new()
        .mode(0o700)
        .create(path)
        .map_err(io_failure(path))
}

fn sync_directory(path: &Path) -> Result<(), CommandError> {
    let synced = File::open(path).and_then(|directory| directory.sync_all());
    synced.map_err(io_failure(path))
}

/// Renames a completed directory to its final name and returns once it is durable.
fn commit_directory(partial: &Path, to: &Path) -> Result<(), CommandError> {
    // The files were synced individually, but their directory entries were not.
    let entries = [partial.join(STORE), log_dir(partial).join("any")];
    entries
        .iter()
        .try_for_each(|path| data_dir::sync_parent(path))
        .and_then(|()| fs::rename(partial, to))
        .and_then(|()| data_dir::sync_parent(to))
        .map_err(io_failure(to))
}

pub(super) fn run(
    config: &NodeConfig,
    arguments: &BackupArgs,
) -> Result<ProcessExit, CommandError> {
    // Drop any trailing slash so that the partial copy is a sibling of the destination.
    let to = &arguments.to.components().collect::<PathBuf>();
    if to.exists() {
        let message = format!("`{}` already exists", to.display());
        return Err(CommandError::new(ErrorCode::DirectoryUnusable, message));
    }
    let partial = shell::unused_path(to, "partial");
    create_directory(&partial)?;
    let held = request_hold(&config.data_dir, &ControlRequest::HoldLog);
    let result = held.and_then(|held: HeldLog| {
        let copied = copy_held_files(&held, &config.data_dir, &partial, arguments);
        // The files are consistent only if the hold lasted until now.
        let release = ControlRequest::ReleaseLog { hold: held.hold };
        let released = control::request_node(&config.data_dir, &release);
        // Copy the store after the log, so that it covers the leases and positions in the log.
        let has_current_replicas = copied?;
        released?;
        Ok(copy_metadata(config, &partial)? && has_current_replicas)
    });
    let is_current = match result {
        Ok(is_current) => is_current,
        Err(failure) => {
            fs::remove_dir_all(&partial).map_err(io_failure(&partial))?;
            return Err(failure);
        }
    };
    commit_directory(&partial, to)?;
    if !is_current {
        warn(
            "there is no quorum, so the backup has only what had reached this node; the latest \
             messages and changes may be missing",
        );
    }
    let lacking = unreplicated::elsewhere(&config.data_dir);
    if !lacking.is_empty() {
        warn(&format!(
            "the backup lacks {}. Back up the other nodes too; {}",
            UnreplicatedData::describe(&lacking),
            UnreplicatedData::REMEDY
        ));
    }
    output::line(format!("backup written to {}", to.display()));
    Ok(ProcessExit::Success)
}

/// Requests a list of files. A field that is missing is an error, because an empty one would lose data.
fn request_hold<T: DeserializeOwned>(
    data_dir: &Path,
    request: &ControlRequest,
) -> Result<T, CommandError> {
    serde_json::from_value(control::request_node(data_dir, request)?)
        .map_err(|error| CommandError::new(ErrorCode::Control, error))
}

/// Copies the replicas and the log. Returns whether a quorum confirmed all replicas as current.
fn copy_held_files(
    held: &HeldLog,
    data_dir: &Path,
    to: &Path,
    arguments: &BackupArgs,
) -> Result<bool, CommandError> {
    let listing = &held.cluster_buffer;
    replicas::ensure_complete(listing, arguments.partial)?;
    replicas::copy_replicas(listing, held.hold, data_dir, to)?;
    copy_log(&held.files, &log_dir(data_dir), &log_dir(to))?;
    Ok(listing.replicas.iter().all(|replica| replica.is_current))
}

/// Copies the files of a log that the node has listed.
fn copy_log(files: &[HeldFile], from: &Path, to: &Path) -> Result<(), CommandError> {
    create_directory(to)?;
    for file in files {
        let path = from.join(&file.name);
        let source = File::open(&path).map_err(io_failure(&path))?;
        copy(
            source.take(file.bytes),
            &to.join(&file.name),
            Some(file.length),
        )?;
    }
    Ok(())
}

/// Copies a file with owner-only permissions, and sets its length if one is given.
fn copy(mut from: impl io::Read, to: &Path, length: Option<u64>) -> Result<(), CommandError> {
    let copied = data_dir::create_private(to).and_then(|mut file| {
        io::copy(&mut from, &mut file)?;
        if let Some(length) = length {
            file.set_len(length)?;
        }
        file.sync_all()
    });
    copied.map_err(io_failure(to))
}

/// Copies the store and the node's identity. Returns whether a quorum confirmed the copy as current.
fn copy_metadata(config: &NodeConfig, to: &Path) -> Result<bool, CommandError> {
    let request = ControlRequest::CopyStore {
        hold: false,
        allow_stale: true,
    };
    let export = super::store::write_copy(config, &to.join(STORE), &request)?;
    copy_files(&config.data_dir, to)?;
    Ok(!export.stale)
}

fn copy_files(from: &Path, to: &Path) -> Result<(), CommandError> {
    for name in FILES {
        // While a store migration is pending, back up the store that is still in use.
        let is_pending = name == database::FILE && database::previous(from).is_some();
        let path = from.join(if is_pending {
            database::PREVIOUS_FILE
        } else {
            name
        });
        match File::open(&path) {
            Ok(file) => copy(file, &to.join(name), None)?,
            // The key may be configured elsewhere.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(io_failure(&path)(error)),
        }
    }
    Ok(())
}

pub(super) fn restore(
    config: &NodeConfig,
    arguments: &RestoreArgs,
) -> Result<ProcessExit, CommandError> {
    let from = &arguments.from;
    let to = &sqlite_target::resolve(&config.data_dir).map_err(io_failure(&config.data_dir))?;
    let store = from.join(STORE);
    let file = File::open(&store).map_err(io_failure(&store))?;
    let invalid = |error| {
        CommandError::new(
            ErrorCode::Configuration,
            format!("`{}`: {error}", store.display()),
        )
    };
    let mut archive = StoreArchive::read(BufReader::new(file)).map_err(invalid)?;
    if fs::read_dir(to).is_ok_and(|mut entries| entries.next().is_some()) {
        let backup_path = shell::quote(&shell::unused_path(to, "before"));
        let message = format!("`{}` is not empty", to.display());
        let hint = format!(
            "move it out of the way: `mv {} {backup_path}`",
            shell::quote(to)
        );
        return Err(CommandError::new(ErrorCode::DirectoryUnusable, message).with_hint(hint));
    }
    let mut config = config.clone();
    let is_explicit = config
        .db_overrides
        .iter()
        .any(|setting| setting.key.name == "db_conn");
    if let Some((kind, conn)) = database::recorded(from).filter(|_| config.db_conn.is_empty()) {
        config.db_type = StoreType::new(kind);
        config.db_conn = conn;
    }
    let sqlite = (config.db_type == StoreKind::Sqlite)
        .then(|| SqliteTarget::choose(&config, to, is_explicit));
    let sqlite = sqlite.transpose()?;
    if let Some(parent) = to.parent() {
        fs::create_dir_all(parent).map_err(io_failure(parent))?;
    }
    let partial = shell::unused_path(to, "partial");
    create_directory(&partial)?;
    config.data_dir.clone_from(&partial);
    let result = copy_log_and_files(from, &partial)
        .and_then(|()| restore_metadata(config, arguments, sqlite.as_ref(), &mut archive));
    if let Err(failure) = result {
        fs::remove_dir_all(&partial).map_err(io_failure(&partial))?;
        return Err(failure);
    }
    if to.exists() {
        data_dir::chown_like(&partial, to).map_err(io_failure(to))?;
        if let Some(sqlite) = &sqlite {
            sqlite.chown_like(to)?;
        }
        fs::remove_dir(to).map_err(io_failure(to))?;
    }
    commit_directory(&partial, to)?;
    if let Some(notice) = sqlite.and_then(SqliteTarget::notice) {
        output::line(notice);
    }
    if !to.join("store.key").exists() {
        output::line(
            "the backup has no `store.key`: start the node with the same `store_key` as before",
        );
    }
    output::line(
        "a broker does not send again what was acknowledged after the backup: if it still has \
         those messages, move its consumer group back before you start the node",
    );
    output::line(format!(
        "restored the backup to {}; you can now start the node. Other cluster members must \
         rejoin with empty data directories",
        to.display()
    ));
    Ok(ProcessExit::Success)
}

fn copy_log_and_files(from: &Path, to: &Path) -> Result<(), CommandError> {
    copy_files(from, to)?;
    let (source_dir, target_dir) = (log_dir(from), log_dir(to));
    create_directory(&target_dir)?;
    for entry in fs::read_dir(&source_dir).map_err(io_failure(&source_dir))? {
        let entry = entry.map_err(io_failure(&source_dir))?;
        let path = entry.path();
        copy(
            File::open(&path).map_err(io_failure(&path))?,
            &target_dir.join(entry.file_name()),
            None,
        )?;
    }
    Ok(())
}

/// Creates the metadata store and the cluster buffer for `config.data_dir`, which is the partial directory.
fn restore_metadata(
    mut config: NodeConfig,
    arguments: &RestoreArgs,
    sqlite: Option<&SqliteTarget>,
    archive: &mut StoreArchive,
) -> Result<(), CommandError> {
    if !matches!(
        config.db_type.kind(),
        Some(StoreKind::Raft | StoreKind::Sqlite)
    ) {
        if let Some(reason) = hermod_platform::buffer_records::database_blocker(&archive.state) {
            return Err(CommandError::new(ErrorCode::Configuration, reason)
                .with_hint("restore without `db_type` and `db_conn`"));
        }
        output::line("the metadata store is in an external database and was not changed");
        return Ok(());
    }
    archive.settle();
    let directory = DataDir::open(&config.data_dir)?;
    if let Some(sqlite) = sqlite {
        config.db_conn = sqlite.staged_in(directory.path()).display().to_string();
    }
    let create_store = |archive: &mut StoreArchive| {
        control::runtime()?.block_on(hermod_platform::create_store(&config, &directory, archive))
    };
    let directories = (&*arguments.from, directory.path());
    (arguments.replicas).carry_over(directories, &config.db_type, archive, create_store)?;
    let Some(sqlite) = sqlite else { return Ok(()) };
    let saved = database::remember(directory.path(), &database::render("sqlite", sqlite.conn()));
    saved.map_err(io_failure(directory.path()))
}
