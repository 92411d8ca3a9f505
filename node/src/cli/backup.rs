//! `hermod backup` and `hermod restore`: everything of one node, copied while it works.

mod sqlite_target;

use std::{
    fs::{self, DirBuilder, File},
    io::{self, BufReader, Read as _},
    os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
};

use clap::Args;
use hermod_api::Code;
use hermod_storage::Archive;
use serde_json::Value;

use crate::{
    config::{Config, database},
    control::{self, Request},
    data_dir::{self, DataDir, log_of},
    failure::{Exit, Failure},
    output, platform, shell,
};
use sqlite_target::SqliteTarget;

/// The copy of the metadata store in a backup.
const STORE: &str = "store.ndjson";

/// Files of a data directory that say whose it is, and what unseals its secrets.
const FILES: [&str; 5] = ["FORMAT", "NODE", "STORE", "db_config.yaml", "store.key"];

const BACKUP_HELP: &str = "\
What was acknowledged before is in the copy: messages, dead letters, positions, results, workflows, people, and the key of their secrets. Treat it like a password.

Example:
  hermod backup /backup/hermod-$(date +%F) --data-dir /var/lib/hermod";

/// Copy everything of a running node into a directory
#[derive(Args)]
#[command(after_help = BACKUP_HELP)]
pub(super) struct Arguments {
    /// The directory; it must not exist
    to: PathBuf,
}

const RESTORE_HELP: &str = "\
The node goes on from the moment of the copy, alone: nodes of its cluster join it anew, with empty data directories.

Example:
  hermod restore /backup/hermod-2026-12-22 --data-dir /var/lib/hermod";

/// Make a data directory out of a copy that `hermod backup` has made
#[derive(Args)]
#[command(after_help = RESTORE_HELP)]
pub(super) struct RestoreArguments {
    /// The copy
    from: PathBuf,
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> Failure + use<'_> {
    move |error| data_dir::file_failure(path, &error)
}

fn make_directory(path: &Path) -> Result<(), Failure> {
    DirBuilder::new().mode(0o700).create(path).map_err(at(path))
}

/// Gives a directory that is filled its name, and returns once all of it is on disk.
fn put_in_place(partial: &Path, to: &Path) -> Result<(), Failure> {
    // Files were synced one by one; what they are called was not.
    let within = [partial.join(STORE), log_of(partial).join("any")];
    within
        .iter()
        .try_for_each(|path| data_dir::sync_name(path))
        .and_then(|()| fs::rename(partial, to))
        .and_then(|()| data_dir::sync_name(to))
        .map_err(at(to))
}

pub(super) fn run(config: &Config, arguments: &Arguments) -> Result<Exit, Failure> {
    // Without a trailing slash, so that the partial copy lies next to it.
    let to = &arguments.to.components().collect::<PathBuf>();
    if to.exists() {
        let message = format!("`{}` exists already", to.display());
        return Err(Failure::new(Code::DirectoryUnusable, message));
    }
    let partial = shell::free(to, "partial");
    make_directory(&partial)?;
    let held = control::ask_node(&config.data_dir, &Request::HoldLog);
    let made = held.and_then(|held| {
        let copied = copy_log(&held, &config.data_dir, &partial);
        let number = held["hold"].as_u64().unwrap_or_default();
        // The files were of one moment only if they were held until here.
        let release = Request::ReleaseLog { hold: number };
        let released = control::ask_node(&config.data_dir, &release);
        // Behind the log: leases and positions in it are known to the store.
        copied
            .and(released)
            .and_then(|_| copy_rest(config, &partial))
    });
    if let Err(failure) = made {
        fs::remove_dir_all(&partial).map_err(at(&partial))?;
        return Err(failure);
    }
    put_in_place(&partial, to)?;
    output::line(format!("{} has everything of this node", to.display()));
    Ok(Exit::Done)
}

fn copy_log(held: &Value, directory: &Path, to: &Path) -> Result<(), Failure> {
    let (from, to) = (log_of(directory), log_of(to));
    make_directory(&to)?;
    for file in held["files"].as_array().into_iter().flatten() {
        let name = file["name"].as_str().unwrap_or_default();
        let (bytes, length) = (file["bytes"].as_u64(), file["length"].as_u64());
        let path = from.join(name);
        let source = File::open(&path).map_err(at(&path))?;
        copy(
            source.take(bytes.unwrap_or(u64::MAX)),
            &to.join(name),
            length,
        )?;
    }
    Ok(())
}

/// Copies a file for its owner alone, and makes it so long.
fn copy(mut from: impl io::Read, to: &Path, length: Option<u64>) -> Result<(), Failure> {
    let made = File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(to);
    let copied = made.and_then(|mut file| {
        io::copy(&mut from, &mut file)?;
        if let Some(length) = length {
            file.set_len(length)?;
        }
        file.sync_all()
    });
    copied.map_err(at(to))
}

fn copy_rest(config: &Config, to: &Path) -> Result<(), Failure> {
    super::store::write_copy(config, &to.join(STORE), false)?;
    copy_files(&config.data_dir, to)
}

fn copy_files(from: &Path, to: &Path) -> Result<(), Failure> {
    for name in FILES {
        // While a move is pending, the backup is of the store that is still in use.
        let is_pending = name == database::FILE && database::previous(from).is_some();
        let path = from.join(if is_pending {
            database::PREVIOUS_FILE
        } else {
            name
        });
        match File::open(&path) {
            Ok(file) => copy(file, &to.join(name), None)?,
            // A key may be given elsewhere.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(at(&path)(error)),
        }
    }
    Ok(())
}

pub(super) fn restore(config: &Config, arguments: &RestoreArguments) -> Result<Exit, Failure> {
    let from = &arguments.from;
    let to = &sqlite_target::resolve(&config.data_dir).map_err(at(&config.data_dir))?;
    let store = from.join(STORE);
    let file = File::open(&store).map_err(at(&store))?;
    let wrong = |error| {
        Failure::new(
            Code::Configuration,
            format!("`{}`: {error}", store.display()),
        )
    };
    let mut archive = Archive::read(BufReader::new(file)).map_err(wrong)?;
    if fs::read_dir(to).is_ok_and(|mut entries| entries.next().is_some()) {
        let aside = shell::word(&shell::free(to, "before"));
        let message = format!("`{}` is not empty", to.display());
        let hint = format!("put it aside: `mv {} {aside}`", shell::word(to));
        return Err(Failure::new(Code::DirectoryUnusable, message).with_hint(hint));
    }
    let mut config = config.clone();
    let is_named = config
        .db_overrides
        .iter()
        .any(|setting| setting.key.name == "db_conn");
    if let Some((kind, conn)) = database::known(from).filter(|_| config.db_conn.is_empty()) {
        (config.db_type, config.db_conn) = (kind, conn);
    }
    let sqlite = (config.db_type == "sqlite").then(|| SqliteTarget::choose(&config, to, is_named));
    let sqlite = sqlite.transpose()?;
    if let Some(parent) = to.parent() {
        fs::create_dir_all(parent).map_err(at(parent))?;
    }
    let partial = shell::free(to, "partial");
    make_directory(&partial)?;
    config.data_dir.clone_from(&partial);
    let made = copy_log_and_files(from, &partial)
        .and_then(|()| restore_metadata(config, sqlite.as_ref(), &mut archive));
    if let Err(failure) = made {
        fs::remove_dir_all(&partial).map_err(at(&partial))?;
        return Err(failure);
    }
    if to.exists() {
        data_dir::hand_over(&partial, to).map_err(at(to))?;
        if let Some(sqlite) = &sqlite {
            sqlite.hand_over(to)?;
        }
        fs::remove_dir(to).map_err(at(to))?;
    }
    put_in_place(&partial, to)?;
    if let Some(notice) = sqlite.and_then(SqliteTarget::notice) {
        output::line(notice);
    }
    if !to.join("store.key").exists() {
        output::line(
            "the backup has no `store.key`: start the node with the same `store_key` as before",
        );
    }
    output::line(format!(
        "{} is as the node was at the moment of the copy: start it. Nodes of its cluster join it anew, with empty data directories",
        to.display()
    ));
    Ok(Exit::Done)
}

fn copy_log_and_files(from: &Path, to: &Path) -> Result<(), Failure> {
    copy_files(from, to)?;
    let (logs, log) = (log_of(from), log_of(to));
    make_directory(&log)?;
    for entry in fs::read_dir(&logs).map_err(at(&logs))? {
        let entry = entry.map_err(at(&logs))?;
        let path = entry.path();
        copy(
            File::open(&path).map_err(at(&path))?,
            &log.join(entry.file_name()),
            None,
        )?;
    }
    Ok(())
}

/// Creates the metadata store for `config.data_dir`, which is the partial directory.
fn restore_metadata(
    mut config: Config,
    sqlite: Option<&SqliteTarget>,
    archive: &mut Archive,
) -> Result<(), Failure> {
    if !["raft", "sqlite"].contains(&&*config.db_type) {
        output::line("the metadata stays where it is: in the database");
        return Ok(());
    }
    archive.settle();
    let directory = DataDir::open(&config.data_dir)?;
    if let Some(sqlite) = sqlite {
        config.db_conn = sqlite.staged_in(directory.path()).display().to_string();
    }
    control::runtime()?.block_on(platform::found_store(&config, &directory, archive))?;
    let Some(sqlite) = sqlite else { return Ok(()) };
    let remembered = database::remember(directory.path(), &database::text("sqlite", sqlite.conn()));
    remembered.map_err(at(directory.path()))
}
