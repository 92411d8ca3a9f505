//! Changing the metadata store from the web UI or the API.
//!
//! Saving writes the new store to `db_config.yaml`. If it is an empty database, the store in use is recorded in
//! `db_config.previous.yaml`, and the next start copies everything over before it accepts any change.

use std::{collections::BTreeSet, path::Path, time::Duration};

use hermod_api::{
    Code,
    platform::{Database, DatabaseChange, DatabaseEffect, Error, ErrorKind},
};
use hermod_storage::{
    Archive, Sql, SqlError, Sqlite, SqliteError, SqliteOptions, Store, masked_address, registry,
};
use tokio::{sync::Mutex, time::timeout};

use super::{Metadata, chain, found_store, server, shown, sqlite, unusable};
use crate::{
    config::{Config, database},
    data_dir::{DataDir, store_of, write_line},
    failure::Failure,
    platform::{core::of_hex, identity, life},
    shell,
};

/// How long the connection test may take.
const TEST_TIMEOUT: Duration = Duration::from_secs(15);

/// What stands for the password in a connection string that is shown.
const MASK: &str = "***";

const SHARED: &str = "other nodes use this metadata store and would stay on the old one; move it with `hermod store export FILE --hold` and `hermod store import FILE`, then restart every node with the new settings";

/// The database settings of a running node.
pub(in crate::platform) struct DatabaseSettings {
    /// The configuration of the store in use.
    config: Config,
    saving: Mutex<()>,
}

/// A store that was found in a database.
struct FoundStore {
    id: String,
    revision: u64,
}

fn invalid(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::Invalid, message)
}

fn with_store(config: &Config, (db_type, db_conn): (String, String)) -> Config {
    Config {
        db_type,
        db_conn,
        ..config.clone()
    }
}

fn file_text(config: &Config) -> String {
    database::text(&config.db_type, config.store_conn())
}

impl DatabaseSettings {
    pub(in crate::platform) fn new(config: &Config) -> Self {
        Self {
            config: config.clone(),
            saving: Mutex::new(()),
        }
    }

    /// Returns the store in use, without its password.
    pub(in crate::platform) fn current(&self) -> Database {
        Database {
            kind: self.config.db_type.clone(),
            conn: shown(&self.config),
        }
    }

    fn saved(&self) -> Option<Config> {
        database::known(&self.config.data_dir).map(|store| with_store(&self.config, store))
    }

    /// Returns the saved change that waits for a restart.
    pub(in crate::platform) fn pending(&self) -> Option<DatabaseChange> {
        let saved = self.saved()?;
        if file_text(&saved) == file_text(&self.config) {
            return None;
        }
        let effect = match database::previous(&self.config.data_dir) {
            Some(_) => DatabaseEffect::Copy,
            None => DatabaseEffect::Reconnect,
        };
        Some(self.describe(&saved, effect))
    }

    /// Connects, and says what saving would do. Nothing is created.
    pub(in crate::platform) async fn test(
        &self,
        metadata: &Metadata,
        wanted: &Database,
    ) -> Result<DatabaseChange, Error> {
        let target = self.resolve(wanted)?;
        let effect = self.effect(metadata, &target, false).await?;
        Ok(self.describe(&target, effect))
    }

    /// Connects, creates the tables in an empty database to prove that it can, and saves the settings.
    pub(in crate::platform) async fn save(
        &self,
        metadata: &Metadata,
        wanted: &Database,
    ) -> Result<DatabaseChange, Error> {
        let _one_at_a_time = self.saving.lock().await;
        let target = self.resolve(wanted)?;
        let effect = self.effect(metadata, &target, true).await?;
        let directory = &self.config.data_dir;
        if target.db_type == "sqlite"
            && let Ok(options) = sqlite_options(&target, true)
        {
            crate::protection::remember_sqlite_store(directory, &options.path);
        }
        // In this order, a crash in between never leaves `db_config.yaml` naming an empty store without its source.
        let written = if effect == DatabaseEffect::Copy {
            write_line(directory, database::PREVIOUS_FILE, &file_text(&self.config))
                .and_then(|()| write_line(directory, database::FILE, &file_text(&target)))
        } else {
            database::remember(directory, &file_text(&target))
        };
        written.map_err(|error| {
            let message = format!("`{}` cannot be written: {error}", database::FILE);
            Error::new(ErrorKind::Unavailable, message)
        })?;
        Ok(self.describe(&target, effect))
    }

    /// Returns the configuration that a request asks for.
    fn resolve(&self, wanted: &Database) -> Result<Config, Error> {
        let (kind, given) = (wanted.kind.trim(), wanted.conn.trim());
        let target = |conn: &str| with_store(&self.config, (kind.to_owned(), conn.to_owned()));
        let Some(dialect) = server::dialect(kind) else {
            return match kind {
                "raft" => Ok(target("")),
                "sqlite" if given.is_empty() || SqliteOptions::parse(given).is_ok() => {
                    Ok(target(given))
                }
                // I10: the parser's own error quotes the string, which may be a URL with a password.
                "sqlite" => Err(invalid("for `sqlite`, `conn` must be the path of a file")),
                _ => Err(invalid(
                    "`type` must be `raft`, `sqlite`, `postgres` or `mysql`",
                )),
            };
        };
        if !given.contains(MASK) || masked_address(dialect, given) != given {
            return Ok(target(given));
        }
        // I10: a stored password is used only with the very connection string that it was saved with.
        let mut stored = self.saved().into_iter().chain([self.config.clone()]);
        let is_match =
            |one: &Config| server::dialect(&one.db_type) == Some(dialect) && shown(one) == given;
        match stored.find(is_match) {
            Some(one) => Ok(target(&one.db_conn)),
            None => Err(invalid(
                "the connection string has changed, so the stored password is not used; enter the password again",
            )),
        }
    }

    async fn effect(
        &self,
        metadata: &Metadata,
        target: &Config,
        create: bool,
    ) -> Result<DatabaseEffect, Error> {
        let revision_in_use = metadata.store.health().revision.0;
        let found = timeout(TEST_TIMEOUT, inspect(target, false)).await;
        let found = found.map_err(|_| invalid("the connection test timed out"))??;
        if file_text(target) == file_text(&self.config) {
            return Ok(DatabaseEffect::Unchanged);
        }
        if let Some(found) = found.filter(|found| found.revision > 0) {
            let in_use = metadata.database.as_ref();
            let is_in_use = in_use.is_some_and(|database| database.id() == found.id);
            if is_in_use && found.revision >= revision_in_use {
                return Ok(DatabaseEffect::Reconnect);
            }
            let message = "this database already holds another Hermod store, or an outdated copy of this one; choose an empty database";
            return Err(Error::new(ErrorKind::Conflict, message));
        }
        if is_shared(metadata, &self.config.data_dir).await? {
            return Err(Error::new(ErrorKind::Conflict, SHARED));
        }
        if create {
            let created = timeout(TEST_TIMEOUT, inspect(target, true)).await;
            created.map_err(|_| invalid("creating the tables timed out"))??;
        }
        Ok(DatabaseEffect::Copy)
    }

    fn describe(&self, target: &Config, effect: DatabaseEffect) -> DatabaseChange {
        let database = Database {
            kind: target.db_type.clone(),
            conn: shown(target),
        };
        let mut change = DatabaseChange::new(database, effect);
        let overrides = self.config.db_overrides.iter();
        let overrides: Vec<_> = overrides
            .filter(|setting| setting.key.name != "db_type" || setting.text != target.db_type)
            .map(|setting| format!("`{}` ({})", setting.key.name, setting.origin))
            .collect();
        if effect != DatabaseEffect::Unchanged && !overrides.is_empty() {
            change.warnings.push(format!(
                "This node was started with {}, which takes precedence over `db_config.yaml`. Remove that before the restart, or the change has no effect.",
                overrides.join(" and ")
            ));
        }
        change
    }
}

/// Connects to a database and returns the store in it, if there is one.
async fn inspect(target: &Config, create: bool) -> Result<Option<FoundStore>, Error> {
    let failed = |reason: String| invalid(format!("the database cannot be used: {reason}"));
    let (id, store): (String, Box<dyn Store>) = match server::dialect(&target.db_type) {
        Some(dialect) => match Sql::open(dialect, &target.db_conn, create).await {
            Ok(store) => (store.id().to_owned(), Box::new(store)),
            Err(SqlError::Missing) => return Ok(None),
            Err(error) => return Err(invalid(error.to_string())),
        },
        None if target.db_type == "sqlite" => {
            let options = sqlite_options(target, create).map_err(failed)?;
            match Sqlite::open(options).await {
                Ok(store) => (store.id().to_owned(), Box::new(store)),
                Err(SqliteError::Missing { .. }) => return Ok(None),
                Err(error) => return Err(failed(error.to_string())),
            }
        }
        None => return Ok(None),
    };
    let revision = store.health().revision.0;
    store.close().await;
    Ok(Some(FoundStore { id, revision }))
}

fn sqlite_options(target: &Config, create: bool) -> Result<SqliteOptions, String> {
    if create {
        return sqlite::options(target, &target.data_dir).map_err(|failure| failure.message);
    }
    let mut options = SqliteOptions::parse(target.store_conn()).map_err(chain)?;
    options.path = sqlite::place(&target.data_dir, &options.path);
    options.create = false;
    let mut parents = options.path.ancestors().skip(1);
    if let Some(parent) = parents.find(|parent| parent.exists()) {
        rustix::fs::access(parent, rustix::fs::Access::WRITE_OK)
            .map_err(|error| format!("`{}` is not writable: {error}", parent.display()))?;
    }
    Ok(options)
}

/// Returns whether other nodes open the store themselves. Workers that connect through this node's API do not.
async fn is_shared(metadata: &Metadata, directory: &Path) -> Result<bool, Error> {
    if let Some(raft) = &metadata.raft {
        return Ok(raft.status().members.len() > 1);
    }
    let workers = metadata.registry.workers().await;
    let workers = workers.map_err(|error| Error::new(ErrorKind::Unavailable, error.to_string()))?;
    let now_ms = metadata.store.now_ms();
    let mut nodes: BTreeSet<u64> = workers
        .iter()
        .filter(|(_, worker)| worker.is_alive(now_ms) && !life::is_afar(worker))
        .filter_map(|(_, worker)| of_hex(worker.node.as_deref()?))
        .collect();
    if let Some(this_node) = identity::node_of(directory) {
        nodes.remove(&this_node);
    }
    Ok(!nodes.is_empty())
}

/// Carries out a saved move to another store, and returns the configuration to run with. If the new store cannot be filled, that
/// is the previous one, and the next start tries again.
pub(in crate::platform) async fn apply_pending_move(
    config: &Config,
    directory: &DataDir,
) -> Result<Config, Failure> {
    let path = directory.path();
    let (Some(previous), Some(saved)) = (database::previous(path), database::known(path)) else {
        return Ok(config.clone());
    };
    let (previous, saved) = (with_store(config, previous), with_store(config, saved));
    if file_text(config) != file_text(&saved) {
        tracing::warn!(
            "the database change saved in `db_config.yaml` is not applied because `db_type` or `db_conn` is set by a flag, a variable or `hermod.toml`; remove that setting and restart"
        );
        return Ok(config.clone());
    }
    let source = Metadata::open(&previous, directory, &config.node_name()).await;
    let source = source.map_err(|failure| {
        failure.with_hint(format!(
            "the saved database change needs the previous store to copy from; make it reachable, or correct its address in `{}`",
            database::PREVIOUS_FILE
        ))
    })?;
    let moved = copy(&source, (&previous, config), directory).await;
    source.close().await;
    let (from, to) = (&previous.db_type, &config.db_type);
    match moved {
        Ok(()) => {
            tracing::info!(from, to, "metadata copied to the new store");
            Ok(config.clone())
        }
        // The copy is complete once the source is forgotten.
        Err(failure) if database::previous(path).is_none() => Err(failure),
        Err(failure) => {
            tracing::error!(
                from,
                to,
                error = failure.message,
                "the metadata cannot be copied to the new store; the node keeps using the previous one and tries again at its next start"
            );
            Ok(previous)
        }
    }
}

async fn copy(
    source: &Metadata,
    (previous, target): (&Config, &Config),
    directory: &DataDir,
) -> Result<(), Failure> {
    let path = directory.path();
    let refuse_shared = async || match is_shared(source, path).await {
        Ok(false) => Ok(()),
        Ok(true) => Err(Failure::new(Code::Store, SHARED)),
        Err(error) => Err(Failure::new(Code::Store, error)),
    };
    // Before: a group with other members might never get ready. After: only then is its membership certain.
    refuse_shared().await?;
    source.ready(previous, path).await?;
    refuse_shared().await?;
    let state = source.store.copy().await.map_err(unusable)?;
    let mut archive = Archive::new(source.id(), state);
    archive.settle();
    let raft = store_of(path);
    if target.db_type == "raft" && raft.exists() {
        // Left by an earlier move away from Raft.
        std::fs::rename(&raft, shell::free(&raft, "before")).map_err(unusable)?;
    }
    found_store(target, directory, &archive).await?;
    // A node that is started on the old store by mistake then rejects changes, rather than keeping them where nobody looks.
    if let Err(error) = registry::hold(&*source.store).await {
        tracing::warn!(%error, "the previous metadata store could not be made read-only");
    }
    Ok(())
}
