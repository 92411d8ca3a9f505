//! Changing the metadata store from the web UI or the API.
//!
//! Saving writes the new store to `db_config.yaml`. If it is an empty database, the store in use is recorded in
//! `db_config.previous.yaml`, and the next start copies everything over before it accepts any change.

mod unused;

use std::{collections::BTreeSet, path::Path, sync::Arc, time::Duration};

use hermod_api::{
    ErrorCode,
    platform::{DatabaseChange, DatabaseEffect, PlatformError, StoreConnectionSettings},
};
use hermod_host::config::{StoreKind, StoreType};
use hermod_host::{
    config::{NodeConfig, database},
    console::shell,
    data_dir::{DataDir, store_dir, write_line},
    error::CommandError,
};
use hermod_storage::{
    SqlOpenError, SqliteOpenError, SqliteStore, SqliteStoreOptions, Store, StoreArchive, registry,
};
use tokio::{sync::Mutex, time::timeout};

use super::{NodeMetadata, create_store, format_chain, redacted_conn, server, sqlite, store_error};
use crate::base::{
    buffer_records,
    cluster_runtime::ClusterRuntime,
    error::{conflict, invalid, store_failure, unavailable},
    identity,
    node_id::parse_hex,
    worker_record,
};

/// Timeout of the connection test.
const TEST_TIMEOUT: Duration = Duration::from_secs(15);

/// Replaces the password in a displayed connection string.
const MASK: &str = "***";

const SHARED_STORE_ERROR: &str = "other nodes use this metadata store and would stay on the old one. Move it with `hermod store export FILE --hold` and `hermod store import FILE`, then restart every node with the new settings";

/// The database settings of a running node.
pub(crate) struct DatabaseSettings {
    /// The configuration of the store in use.
    config: NodeConfig,
    save_lock: Mutex<()>,
}

/// An existing store found in a database.
struct ExistingStore {
    id: String,
    revision: u64,
}

fn with_store(config: &NodeConfig, (db_type, db_conn): (String, String)) -> NodeConfig {
    NodeConfig {
        db_type: StoreType::new(db_type),
        db_conn,
        ..config.clone()
    }
}

fn render_settings(config: &NodeConfig) -> String {
    database::render(&config.db_type, config.store_conn())
}

impl DatabaseSettings {
    pub(crate) fn new(config: &NodeConfig) -> Self {
        Self {
            config: config.clone(),
            save_lock: Mutex::new(()),
        }
    }

    /// Returns the store in use, without its password.
    pub(crate) fn current(&self) -> StoreConnectionSettings {
        StoreConnectionSettings {
            kind: self.config.db_type.to_string(),
            conn: redacted_conn(&self.config),
        }
    }

    fn saved(&self) -> Option<NodeConfig> {
        database::recorded(&self.config.data_dir).map(|store| with_store(&self.config, store))
    }

    /// Returns the saved change that takes effect at the next restart.
    pub(crate) fn pending(&self) -> Option<DatabaseChange> {
        let saved = self.saved()?;
        if render_settings(&saved) == render_settings(&self.config) {
            return None;
        }
        let effect = match database::previous(&self.config.data_dir) {
            Some(_) => DatabaseEffect::Copy,
            None => DatabaseEffect::Reconnect,
        };
        Some(self.describe(&saved, effect))
    }

    /// Tests the connection and reports what saving would do. Creates nothing.
    pub(crate) async fn test(
        &self,
        metadata: &NodeMetadata,
        requested: &StoreConnectionSettings,
    ) -> Result<DatabaseChange, PlatformError> {
        let target = self.resolve(requested)?;
        let effect = self.effect(metadata, &target, false).await?;
        Ok(self.describe(&target, effect))
    }

    /// Tests the connection, creates the tables in an empty database to verify its permissions, and
    /// saves the settings.
    pub(crate) async fn save(
        &self,
        metadata: &NodeMetadata,
        requested: &StoreConnectionSettings,
    ) -> Result<DatabaseChange, PlatformError> {
        let _one_at_a_time = self.save_lock.lock().await;
        let target = self.resolve(requested)?;
        let effect = self.effect(metadata, &target, true).await?;
        let directory = &self.config.data_dir;
        if target.db_type == StoreKind::Sqlite
            && let Ok(options) = sqlite_options(&target, true)
        {
            hermod_host::process::protection::remember_sqlite_store(directory, &options.path);
        }
        // In this order, a crash in between never leaves `db_config.yaml` pointing to an empty
        // store without its source.
        let written = if effect == DatabaseEffect::Copy {
            write_line(
                directory,
                database::PREVIOUS_FILE,
                &render_settings(&self.config),
            )
            .and_then(|()| write_line(directory, database::FILE, &render_settings(&target)))
        } else {
            database::remember(directory, &render_settings(&target))
        };
        written.map_err(|error| {
            let message = format!("cannot write `{}`: {error}", database::FILE);
            unavailable(message)
        })?;
        Ok(self.describe(&target, effect))
    }

    /// Resolves a request to a full configuration.
    fn resolve(&self, requested: &StoreConnectionSettings) -> Result<NodeConfig, PlatformError> {
        let (kind, requested_conn) = (requested.kind.trim(), requested.conn.trim());
        let target = |conn: &str| with_store(&self.config, (kind.to_owned(), conn.to_owned()));
        let store_type = StoreType::new(kind);
        let Some(server_kind) = server::ServerKind::of(&store_type) else {
            return match store_type.kind() {
                Some(StoreKind::Raft) => Ok(target("")),
                Some(StoreKind::Sqlite)
                    if requested_conn.is_empty()
                        || SqliteStoreOptions::parse(requested_conn).is_ok() =>
                {
                    Ok(target(requested_conn))
                }
                // I10: the parser's own error quotes the string, which may be a URL with a password.
                Some(StoreKind::Sqlite) => {
                    Err(invalid("for `sqlite`, `conn` must be the path of a file"))
                }
                _ => Err(invalid(
                    "`type` must be `raft`, `sqlite`, `postgres`, `mysql` or `mongodb`",
                )),
            };
        };
        if !requested_conn.contains(MASK) || server_kind.mask(requested_conn) != requested_conn {
            return Ok(target(requested_conn));
        }
        // I10: a stored password is reused only with the exact connection string that it was saved
        // with.
        let mut stored = self.saved().into_iter().chain([self.config.clone()]);
        let is_match = |candidate: &NodeConfig| {
            server::ServerKind::of(&candidate.db_type) == Some(server_kind)
                && redacted_conn(candidate) == requested_conn
        };
        match stored.find(is_match) {
            Some(candidate) => Ok(target(&candidate.db_conn)),
            None => Err(invalid(
                "the connection string has changed, so the stored password is not used. Enter the password again",
            )),
        }
    }

    async fn effect(
        &self,
        metadata: &NodeMetadata,
        target: &NodeConfig,
        create: bool,
    ) -> Result<DatabaseEffect, PlatformError> {
        let revision_in_use = metadata.store.health().revision.0;
        let existing = timeout(TEST_TIMEOUT, inspect(target, false)).await;
        let existing = existing.map_err(|_| invalid("the connection test timed out"))??;
        if render_settings(target) == render_settings(&self.config) {
            return Ok(DatabaseEffect::Unchanged);
        }
        if let Some(existing) = existing.filter(|existing| existing.revision > 0) {
            let in_use = metadata.database.as_ref();
            let is_in_use = in_use.is_some_and(|database| database.id() == existing.id);
            if is_in_use && existing.revision >= revision_in_use {
                return Ok(DatabaseEffect::Reconnect);
            }
            let message = "this database already holds another Hermod store, or an outdated copy of this one. Choose an empty database";
            return Err(conflict(message));
        }
        if is_shared(metadata, &self.config.data_dir).await? {
            return Err(conflict(SHARED_STORE_ERROR));
        }
        ensure_no_cluster_buffer(metadata).await?;
        if create {
            let created = timeout(TEST_TIMEOUT, inspect(target, true)).await;
            created.map_err(|_| invalid("creating the tables timed out"))??;
        }
        Ok(DatabaseEffect::Copy)
    }

    fn describe(&self, target: &NodeConfig, effect: DatabaseEffect) -> DatabaseChange {
        let database = StoreConnectionSettings {
            kind: target.db_type.to_string(),
            conn: redacted_conn(target),
        };
        let mut change = DatabaseChange::new(database, effect);
        let overrides = self.config.db_overrides.iter();
        let overrides: Vec<_> = overrides
            .filter(|setting| {
                setting.key.name != "db_type" || setting.text != target.db_type.to_string()
            })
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
async fn inspect(
    target: &NodeConfig,
    create: bool,
) -> Result<Option<ExistingStore>, PlatformError> {
    let failed = |reason: String| invalid(format!("cannot use the database: {reason}"));
    let (id, store): (String, Arc<dyn Store>) = match server::ServerKind::of(&target.db_type) {
        Some(server_kind) => match server_kind.open(&target.db_conn, create).await {
            Ok(store) => (store.id().to_owned(), store),
            Err(SqlOpenError::Missing) => return Ok(None),
            Err(error) => return Err(invalid(error)),
        },
        None if target.db_type == StoreKind::Sqlite => {
            let options = sqlite_options(target, create).map_err(failed)?;
            match SqliteStore::open(options).await {
                Ok(store) => (store.id().to_owned(), Arc::new(store)),
                Err(SqliteOpenError::Missing { .. }) => return Ok(None),
                Err(error) => return Err(failed(error.to_string())),
            }
        }
        None => return Ok(None),
    };
    let revision = store.health().revision.0;
    store.close().await;
    Ok(Some(ExistingStore { id, revision }))
}

fn sqlite_options(target: &NodeConfig, create: bool) -> Result<SqliteStoreOptions, String> {
    if create {
        return sqlite::options(target, &target.data_dir).map_err(|failure| failure.message);
    }
    let mut options = SqliteStoreOptions::parse(target.store_conn()).map_err(format_chain)?;
    options.path = sqlite::resolve_path(&target.data_dir, &options.path);
    options.create = false;
    let mut parents = options.path.ancestors().skip(1);
    if let Some(parent) = parents.find(|parent| parent.exists()) {
        rustix::fs::access(parent, rustix::fs::Access::WRITE_OK)
            .map_err(|error| format!("`{}` is not writable: {error}", parent.display()))?;
    }
    Ok(options)
}

/// Fails if workflows have data in the cluster buffer, which cannot follow the store to a database.
async fn ensure_no_cluster_buffer(metadata: &NodeMetadata) -> Result<(), PlatformError> {
    let Some(raft) = &metadata.raft else {
        return Ok(());
    };
    let state = raft.copy_local().await;
    let state = state.map_err(unavailable)?;
    buffer_records::database_blocker(&state).map_or(Ok(()), |reason| {
        let message = format!("{reason}; {}", buffer_records::LEAVE_HINT);
        Err(conflict(message))
    })
}

/// Returns whether other nodes open the store themselves. Workers that connect through this node's API do not.
async fn is_shared(metadata: &NodeMetadata, directory: &Path) -> Result<bool, PlatformError> {
    if let Some(raft) = &metadata.raft {
        return Ok(raft.status().members.len() > 1);
    }
    let workers = metadata.registry.workers().await;
    let workers = workers.map_err(unavailable)?;
    let now_ms = metadata.store.now_ms();
    let mut nodes: BTreeSet<u64> = workers
        .iter()
        .filter(|(_, worker)| worker.is_alive(now_ms) && !worker_record::is_remote(worker))
        .filter_map(|(_, worker)| parse_hex(worker.node.as_deref()?))
        .collect();
    if let Some(this_node) = identity::node_id(directory) {
        nodes.remove(&this_node);
    }
    Ok(!nodes.is_empty())
}

/// Applies a pending move to another store, and returns the configuration to run with. If the copy
/// fails, returns the previous configuration, and the next start retries.
pub(crate) async fn apply_pending_move(
    config: &NodeConfig,
    directory: &DataDir,
    runtime: &ClusterRuntime,
) -> Result<NodeConfig, CommandError> {
    let path = directory.path();
    let (Some(previous), Some(saved)) = (database::previous(path), database::recorded(path)) else {
        Box::pin(unused::replace(config, directory, runtime)).await;
        return Ok(config.clone());
    };
    let (previous, saved) = (with_store(config, previous), with_store(config, saved));
    if render_settings(config) != render_settings(&saved) {
        tracing::warn!(
            "the database change saved in `db_config.yaml` is not applied because `db_type` or `db_conn` is set by a flag, a variable or `hermod.toml`; remove that setting and restart"
        );
        return Ok(config.clone());
    }
    let source =
        NodeMetadata::open(&previous, directory, &config.node_name(), runtime.clone()).await;
    let source = source.map_err(|failure| {
        failure.with_hint(format!(
            "the saved database change needs the previous store to copy from. Make it reachable, or correct its address in `{}`",
            database::PREVIOUS_FILE
        ))
    })?;
    let copied = copy(&source, &previous, config, directory).await;
    source.close().await;
    let from = previous.db_type.to_string();
    let to = config.db_type.to_string();
    match copied {
        Ok(()) => {
            tracing::info!(from, to, "metadata copied to the new store");
            Ok(config.clone())
        }
        // The copy is complete once the record of the source has been removed.
        Err(failure) if database::previous(path).is_none() => Err(failure),
        Err(failure) => {
            tracing::error!(
                from,
                to,
                error = failure.message,
                "cannot copy the metadata to the new store; the node keeps using the previous \
                 one and retries at its next start"
            );
            Ok(previous)
        }
    }
}

async fn copy(
    source: &NodeMetadata,
    previous: &NodeConfig,
    target: &NodeConfig,
    directory: &DataDir,
) -> Result<(), CommandError> {
    let archive = export(source, previous, directory).await?;
    install(source, &archive, target, directory).await
}

/// Reads everything from a store that no other node uses.
async fn export(
    source: &NodeMetadata,
    previous: &NodeConfig,
    directory: &DataDir,
) -> Result<StoreArchive, CommandError> {
    let path = directory.path();
    let ensure_not_shared = async || match is_shared(source, path).await {
        Ok(false) => Ok(()),
        Ok(true) => Err(CommandError::new(ErrorCode::Store, SHARED_STORE_ERROR)),
        Err(error) => Err(store_failure(error)),
    };
    // Check before, because a group with other members might never become ready, and after, because
    // only then is its membership certain.
    ensure_not_shared().await?;
    source.ready(previous, path).await?;
    ensure_not_shared().await?;
    let state = source.store.copy().await.map_err(store_error)?;
    let mut archive = StoreArchive::new(source.id(), state);
    archive.settle();
    Ok(archive)
}

/// Creates the target store from an export of `source`, and makes it the data directory's store.
async fn install(
    source: &NodeMetadata,
    archive: &StoreArchive,
    target: &NodeConfig,
    directory: &DataDir,
) -> Result<(), CommandError> {
    let raft_dir = store_dir(directory.path());
    if target.db_type == StoreKind::Raft && raft_dir.exists() {
        // Left over from an earlier move away from Raft.
        std::fs::rename(&raft_dir, shell::unused_path(&raft_dir, "before")).map_err(store_error)?;
    }
    create_store(target, directory, archive).await?;
    // A node accidentally started on the old store then rejects changes, instead of saving them
    // where nobody will see them.
    if let Err(error) = registry::hold(&*source.store).await {
        tracing::warn!(%error, "cannot make the previous metadata store read-only");
    }
    Ok(())
}
