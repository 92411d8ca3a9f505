//! Creates a store from an archive, and rotates the store encryption key.

use std::path::{Path, PathBuf};

use hermod_api::ErrorCode;
use hermod_host::config::StoreKind;
use hermod_host::{
    config::{NodeConfig, database},
    console::shell,
    data_dir::{self, DataDir, file_failure, store_dir},
    error::CommandError,
};
use hermod_storage::{
    EncryptionError, MetadataState, ObjectKey, ObjectKind, RaftRepairError, RaftStore, SqliteStore,
    Store as _, StoreArchive, StoreKey, StoreObject,
};
use serde_json::json;

use super::{STORE_FILE, key, redacted_conn, server, sqlite, store_error};
use crate::base::{buffer_records, error::store_failure, identity};

/// Creates the configured store from an archive, and records its location in the data directory.
/// The target must be empty.
pub async fn create_store(
    config: &NodeConfig,
    directory: &DataDir,
    archive: &StoreArchive,
) -> Result<(), CommandError> {
    let directory = directory.path();
    let recorded = std::fs::read_to_string(directory.join(STORE_FILE));
    if let Ok(recorded) = recorded
        && recorded.trim() != archive.identity
    {
        let message = format!(
            "data directory `{}` belongs to store `{}`, but the file was exported from `{}`",
            directory.display(),
            recorded.trim(),
            archive.identity
        );
        return Err(CommandError::new(ErrorCode::StoreMismatch, message));
    }
    if config.db_type != StoreKind::Raft
        && let Some(reason) = buffer_records::database_blocker(&archive.state)
    {
        let hint = format!(
            "{}, after `hermod store release` if changes are on hold",
            buffer_records::LEAVE_HINT
        );
        return Err(CommandError::new(ErrorCode::Configuration, reason).with_hint(hint));
    }
    match server::ServerKind::of(&config.db_type) {
        Some(server_kind) => {
            let created = server_kind
                .import(&config.db_conn, &archive.state, None)
                .await;
            created.map_err(store_failure)?;
        }
        None if config.db_type == StoreKind::Sqlite => {
            let options = sqlite::options(config, directory)?;
            let created = SqliteStore::found(options, &archive.state, None).await;
            created.map_err(store_failure)?;
        }
        None => {
            let location = store_dir(directory);
            let (name, node) = (config.node_name(), identity::node_id(directory));
            let created = RaftStore::bootstrap(&location, (&name, node), &archive.state).await;
            created.map_err(|error| match error {
                RaftRepairError::Exists { .. } => {
                    let backup = shell::quote(&shell::unused_path(&location, "before"));
                    let hint = format!(
                        "move it out of the way: `mv {} {backup}`",
                        shell::quote(&location)
                    );
                    store_error(error).with_hint(hint)
                }
                error => store_error(error),
            })?;
        }
    }
    let location = database::render(&config.db_type, config.store_conn());
    database::remember(directory, &location)
        .map_err(|error| file_failure(&directory.join(database::FILE), &error))
}

/// Returns the location of the store for display.
pub fn store_location(config: &NodeConfig) -> String {
    match (config.db_type.kind(), redacted_conn(config)) {
        (Some(StoreKind::Raft), _) => format!("`{}`", store_dir(&config.data_dir).display()),
        (_, location) if location.is_empty() => "`hermod.db`".to_owned(),
        (_, location) => format!("`{location}`"),
    }
}

/// Returns the store encryption key from the configuration or the data directory.
pub fn store_key(config: &NodeConfig) -> Result<StoreKey, CommandError> {
    key::load_local(config, &config.data_dir)?.ok_or_else(|| {
        let message = "the store encryption key is required: set `store_key`, or copy `store.key` into the data directory";
        CommandError::new(ErrorCode::Configuration, message)
    })
}

/// Re-encrypts all secrets with a new key. Returns how many were re-encrypted, and how many could
/// not be decrypted.
pub fn rekey(
    archive: &mut StoreArchive,
    old_key: &StoreKey,
    new_key: &StoreKey,
) -> Result<(usize, usize), EncryptionError> {
    // An interrupted rotation may have left secrets under an earlier key.
    let setting = archive.state.get(&key::rotation::setting_key());
    let record = setting.and_then(|setting| key::rotation::KeyRecord::read(setting).ok());
    let old_keys = record.and_then(|record| record.with_previous_keys(old_key).ok());
    let counts = archive.rekey(old_keys.as_ref().unwrap_or(old_key), new_key)?;
    let (now_ms, version) = (archive.state.now_ms(), archive.state.revision());
    archive.replace(StoreObject {
        key: ObjectKey::new(ObjectKind::Setting, key::SETTING),
        version,
        created_ms: now_ms,
        changed_ms: now_ms,
        document: json!({"fingerprint": new_key.fingerprint()})
            .to_string()
            .into(),
    });
    Ok(counts)
}

/// Re-encrypts all secrets of a store that is not in use. Returns the counts from [`rekey`].
///
/// # Errors
/// Fails if the store has several members, which would all have to rotate at once. Export and
/// import such a store instead.
pub async fn rekey_store(
    config: &NodeConfig,
    directory: &DataDir,
    new_key: &StoreKey,
) -> Result<(usize, usize), CommandError> {
    let directory = directory.path();
    let old_key = store_key(config)?;
    let mut counts = (0, 0);
    let mut edit = |state: MetadataState| {
        let mut archive = StoreArchive::new("", state);
        counts = rekey(&mut archive, &old_key, new_key)?;
        Ok::<_, EncryptionError>(archive.state)
    };
    if let Some(server_kind) = server::ServerKind::of(&config.db_type) {
        let store = server_kind
            .open(&config.db_conn, false)
            .await
            .map_err(store_error)?;
        let state = store.copy().await.map_err(store_failure)?;
        store.close().await;
        let revision = Some(state.revision());
        let state = edit(state).map_err(store_failure)?;
        let created = server_kind.import(&config.db_conn, &state, revision).await;
        created.map_err(store_failure)?;
    } else if config.db_type == StoreKind::Sqlite {
        let options = sqlite::options(config, directory)?;
        let store = SqliteStore::open(options.clone())
            .await
            .map_err(store_error)?;
        let state = store.copy().await.map_err(store_failure)?;
        store.close().await;
        let revision = Some(state.revision());
        let state = edit(state).map_err(store_failure)?;
        let created = SqliteStore::found(options, &state, revision).await;
        created.map_err(store_failure)?;
    } else {
        let store = store_dir(directory);
        let created = shell::unused_path(&store, "new-key");
        let rewritten = RaftStore::rewrite(&store, &created, edit).await;
        rewritten.map_err(|error| {
            let hint = "to rotate the key of a store with several members, run this command while \
             all of them are running";
            store_error(error).with_hint(hint)
        })?;
        replace_directory(&store, &created)?;
    }
    Ok(counts)
}

/// Replaces the directory `old` with `new`, and returns the path where the old one is kept.
pub fn replace_directory(old: &Path, new: &Path) -> Result<PathBuf, CommandError> {
    let backup = shell::unused_path(old, "before");
    data_dir::chown_like(new, old)
        .and_then(|()| std::fs::rename(old, &backup))
        .and_then(|()| std::fs::rename(new, old))
        .and_then(|()| data_dir::sync_parent(old))
        .map_err(|error| CommandError::new(ErrorCode::DirectoryUnusable, error))?;
    Ok(backup)
}

/// A replacement store key. It is saved next to the current key before anything is encrypted with
/// it, so a crash never leaves data that cannot be decrypted.
pub struct PendingStoreKey {
    key: StoreKey,
    path: PathBuf,
    destination: PathBuf,
}

impl PendingStoreKey {
    pub fn generate(directory: &Path) -> Result<Self, CommandError> {
        let key = StoreKey::generate().map_err(store_failure)?;
        let destination = directory.join(key::FILE);
        let path = shell::unused_path(&destination, "new");
        key.save(&path).map_err(store_error)?;
        Ok(Self {
            key,
            path,
            destination,
        })
    }

    pub fn key(&self) -> &StoreKey {
        &self.key
    }

    /// Returns the temporary path of the key until it is activated.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Replaces the current key file, keeping a backup next to it, and returns its path.
    pub fn activate(self) -> Result<PathBuf, CommandError> {
        let Self {
            path, destination, ..
        } = self;
        let backed_up = if destination.exists() {
            std::fs::hard_link(&destination, shell::unused_path(&destination, "before"))
        } else {
            Ok(())
        };
        backed_up
            .and_then(|()| std::fs::rename(&path, &destination))
            .and_then(|()| data_dir::sync_parent(&destination))
            .map_err(|error| {
                let message = format!("`{}`: {error}", path.display());
                CommandError::new(ErrorCode::DirectoryUnusable, message)
            })?;
        Ok(destination)
    }
}
