//! `hermod store`: moves everything that the metadata store holds into a store of any other kind.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, BufReader},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
};

use clap::{Args, Subcommand};
use hermod_api::Code;
use hermod_storage::{Archive, StoreKey};

use crate::{
    config::{Config, database},
    control::{self, Request},
    data_dir::{self, DataDir},
    failure::{Exit, Failure},
    output,
    platform::{self, NewKey},
};

const AFTER_HELP: &str = "\
To move a store:
  hermod store export metadata.ndjson --hold          changes wait from here on, workflows go on
  hermod store import metadata.ndjson --data-dir /var/lib/hermod \\
    --db-type postgres --db-conn 'postgres://hermod@db/hermod'      on a node that was stopped
  then start all nodes with the new `db_type` and `db_conn`";

/// Copy the metadata store into a file, and make a store of such a file
#[derive(Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand)]
enum Action {
    /// Write everything that the store of a running node holds into a file
    Export {
        /// The file; it must not exist
        file: PathBuf,
        /// Let changes wait from then on, for the store is to be moved; workflows go on
        #[arg(long)]
        hold: bool,
    },
    /// Let changes go on that wait since an export with `--hold`
    Release,
    /// Seal all secrets with a new key; every node that works with the store must be stopped
    Rekey,
    /// Make a store that holds what a file has; the node of the data directory must be stopped
    Import {
        /// The file
        file: PathBuf,
        /// Seal all secrets with a new key, which is written into the data directory
        #[arg(long)]
        new_key: bool,
    },
}

pub(super) fn run(config: &Config, arguments: &Arguments) -> Result<Exit, Failure> {
    match &arguments.action {
        Action::Export { file, hold } => export(config, file, *hold)?,
        Action::Release => {
            control::ask_node(&config.data_dir, &Request::ReleaseStore)?;
            output::line("changes go on");
        }
        Action::Rekey => rekey_store(config)?,
        Action::Import { file, new_key } => import(config, file, *new_key)?,
    }
    Ok(Exit::Done)
}

fn export(config: &Config, to: &Path, hold: bool) -> Result<(), Failure> {
    let revision = write_copy(config, to, hold)?;
    output::line(format!(
        "revision {revision} is in {}; secrets in it are sealed",
        to.display()
    ));
    if hold {
        output::line(
            "changes wait until the nodes run on the new store, or `hermod store release`",
        );
    }
    Ok(())
}

fn at(path: &Path) -> impl FnOnce(io::Error) -> Failure + use<'_> {
    move |error| Failure::new(Code::Control, format!("`{}`: {error}", path.display()))
}

/// Writes a copy of the store into a new file, and returns its revision.
pub(super) fn write_copy(config: &Config, to: &Path, hold: bool) -> Result<u64, Failure> {
    let mut file = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(to)
        .map_err(at(to))?;
    let copied = copy(config, hold, (&mut file, to));
    if copied.is_err() {
        // What is there is no copy.
        fs::remove_file(to).map_err(at(to))?;
    }
    copied
}

/// Has the node write a copy, takes it over, and returns its revision.
fn copy(config: &Config, hold: bool, (to, path): (&mut File, &Path)) -> Result<u64, Failure> {
    let answer = control::ask_node(&config.data_dir, &Request::CopyStore { hold })?;
    let name = answer["file"].as_str().unwrap_or_default();
    let from = config.data_dir.join(name);
    let mut source = File::open(&from).map_err(at(&from))?;
    // Open, it can be read all the same, and nothing stays behind whatever happens.
    fs::remove_file(&from).map_err(at(&from))?;
    io::copy(&mut source, to)
        .and_then(|_| to.sync_all())
        .and_then(|()| data_dir::sync_name(path))
        .map_err(at(path))?;
    Ok(answer["revision"].as_u64().unwrap_or_default())
}

fn import(config: &Config, from: &Path, new_key: bool) -> Result<(), Failure> {
    let wrong = |error: &dyn std::fmt::Display| {
        Failure::new(
            Code::Configuration,
            format!("`{}`: {error}", from.display()),
        )
    };
    let file = File::open(from).map_err(|error| wrong(&error))?;
    let mut archive = Archive::read(BufReader::new(file)).map_err(|error| wrong(&error))?;
    let directory = DataDir::create(&config.data_dir)?;
    let made = |archive: &mut Archive| {
        archive.settle();
        control::runtime()?.block_on(platform::found_store(config, &directory, archive))
    };
    if new_key {
        let old = platform::store_key(config)?;
        with_new_key(directory.path(), |new| {
            let counts = platform::rekey(&mut archive, &old, new);
            let counts = counts.map_err(|error| Failure::new(Code::Store, error))?;
            made(&mut archive).map(|()| counts)
        })?;
    } else {
        made(&mut archive)?;
    }
    output::line(format!(
        "{} holds everything; start the nodes with `db_type = {}`",
        platform::place_of_store(config),
        config.db_type
    ));
    Ok(())
}

fn rekey_store(config: &Config) -> Result<(), Failure> {
    let directory = DataDir::open(&config.data_dir)?;
    if database::previous(directory.path()).is_some() {
        let message = "a move of the metadata store to another database is pending";
        let hint = "start the node once to complete the move, stop it, and run this command again";
        return Err(Failure::new(Code::Configuration, message).with_hint(hint));
    }
    with_new_key(directory.path(), |new| {
        control::runtime()?.block_on(platform::rekey_store(config, &directory, new))
    })
}

/// Has all secrets of a store sealed with a new key, which is on disk before that, and says what is to be done with it.
fn with_new_key(
    directory: &Path,
    seal: impl FnOnce(&StoreKey) -> Result<(usize, usize), Failure>,
) -> Result<(), Failure> {
    let new = NewKey::make(directory)?;
    let (sealed, left) = seal(new.key()).inspect_err(|_| {
        output::error_line(format!(
            "the new key stays in {}: it is needed only if the store has taken it after all",
            new.path().display()
        ));
    })?;
    output::line(format!("{sealed} secrets were sealed anew"));
    if left > 0 {
        output::line(format!(
            "{left} belonged to something that was deleted since, and cannot be opened any more"
        ));
    }
    output::line(format!(
        "copy the new key {} to the data directory of each node, or set `store_key`",
        new.take_up()?.display()
    ));
    Ok(())
}
