//! Making a store that holds what another one held, and changing its key.

use std::path::{Path, PathBuf};

use hermod_api::Code;
use hermod_storage::{
    Archive, Key, Kind, Object, Raft, RaftRepairError, SealError, Sql, Sqlite, State, Store as _,
    StoreError, StoreKey,
};
use serde_json::json;

use super::{STORE_FILE, key, server, shown, sqlite, unusable};
use crate::{
    config::{Config, database},
    data_dir::{self, DataDir, file_failure, store_of},
    failure::Failure,
    platform::identity,
    shell,
};

/// Makes the store that the configuration names, which must be empty, and has the data directory know where it is.
pub(crate) async fn found_store(
    config: &Config,
    directory: &DataDir,
    archive: &Archive,
) -> Result<(), Failure> {
    let directory = directory.path();
    let known = std::fs::read_to_string(directory.join(STORE_FILE));
    if let Ok(known) = known
        && known.trim() != archive.identity
    {
        let message = format!(
            "data directory `{}` belongs to the store `{}`, and the file is of `{}`",
            directory.display(),
            known.trim(),
            archive.identity
        );
        return Err(Failure::new(Code::StoreMismatch, message));
    }
    let refused = |error: StoreError| Failure::new(Code::Store, error);
    match server::dialect(&config.db_type) {
        Some(dialect) => {
            let made = Sql::found(dialect, &config.db_conn, &archive.state, None).await;
            made.map_err(refused)?;
        }
        None if config.db_type == "sqlite" => {
            let options = sqlite::options(config, directory)?;
            let made = Sqlite::found(options, &archive.state, None).await;
            made.map_err(refused)?;
        }
        None => {
            let place = store_of(directory);
            let (name, node) = (config.node_name(), identity::node_of(directory));
            let made = Raft::found(&place, (&name, node), &archive.state).await;
            made.map_err(|error| match error {
                RaftRepairError::Exists { .. } => {
                    let aside = shell::word(&shell::free(&place, "before"));
                    let hint = format!("put it aside: `mv {} {aside}`", shell::word(&place));
                    unusable(error).with_hint(hint)
                }
                error => unusable(error),
            })?;
        }
    }
    let place = database::text(&config.db_type, config.store_conn());
    database::remember(directory, &place)
        .map_err(|error| file_failure(&directory.join(database::FILE), &error))
}

/// Returns where the store is, for people.
pub(crate) fn place_of_store(config: &Config) -> String {
    match (&*config.db_type, shown(config)) {
        ("raft", _) => format!("`{}`", store_of(&config.data_dir).display()),
        (_, place) if place.is_empty() => "`hermod.db`".to_owned(),
        (_, place) => format!("`{place}`"),
    }
}

/// Returns the key that the node's configuration or its data directory has.
pub(crate) fn store_key(config: &Config) -> Result<StoreKey, Failure> {
    key::own(config, &config.data_dir)?.ok_or_else(|| {
        let message = "the key that the secrets are sealed with is needed: set `store_key`, or copy `store.key` into the data directory";
        Failure::new(Code::Configuration, message)
    })
}

/// Seals all secrets with another key. Returns how many those are, and how many cannot be opened any more.
pub(crate) fn rekey(
    archive: &mut Archive,
    old: &StoreKey,
    new: &StoreKey,
) -> Result<(usize, usize), SealError> {
    let counts = archive.rekey(old, new)?;
    let (now_ms, version) = (archive.state.now_ms(), archive.state.revision());
    archive.replace(Object {
        key: Key::new(Kind::Setting, key::SETTING),
        version,
        created_ms: now_ms,
        changed_ms: now_ms,
        document: json!({"fingerprint": new.fingerprint()}).to_string().into(),
    });
    Ok(counts)
}

/// Seals all secrets of a store that nobody works with anew. Returns the counts of [`rekey`].
///
/// # Errors
/// Where the store has several members, each would have to do the same at once: it is moved instead.
pub(crate) async fn rekey_store(
    config: &Config,
    directory: &DataDir,
    new: &StoreKey,
) -> Result<(usize, usize), Failure> {
    let directory = directory.path();
    let old = store_key(config)?;
    let unsealed = |error: SealError| Failure::new(Code::Store, error);
    let refused = |error: StoreError| Failure::new(Code::Store, error);
    let mut counts = (0, 0);
    let mut edit = |state: State| {
        let mut archive = Archive::new("", state);
        counts = rekey(&mut archive, &old, new)?;
        Ok(archive.state)
    };
    if let Some(dialect) = server::dialect(&config.db_type) {
        let store = Sql::open(dialect, &config.db_conn, false)
            .await
            .map_err(unusable)?;
        let state = store.copy().await.map_err(refused)?;
        store.close().await;
        let revision = Some(state.revision());
        let state = edit(state).map_err(unsealed)?;
        let made = Sql::found(dialect, &config.db_conn, &state, revision).await;
        made.map_err(refused)?;
    } else if config.db_type == "sqlite" {
        let options = sqlite::options(config, directory)?;
        let store = Sqlite::open(options.clone()).await.map_err(unusable)?;
        let state = store.copy().await.map_err(refused)?;
        store.close().await;
        let revision = Some(state.revision());
        let state = edit(state).map_err(unsealed)?;
        let made = Sqlite::found(options, &state, revision).await;
        made.map_err(refused)?;
    } else {
        let store = store_of(directory);
        let made = shell::free(&store, "new-key");
        let rewritten = Raft::rewrite(&store, &made, edit).await;
        rewritten.map_err(|error| {
            let hint = "a store of several members gets a new key when it is moved: `hermod store export FILE --hold`, then `hermod store import FILE --new-key`";
            unusable(error).with_hint(hint)
        })?;
        swap(&store, &made)?;
    }
    Ok(counts)
}

/// Puts a directory in the place of another, which is kept beside it under the name that is returned.
pub(crate) fn swap(old: &Path, new: &Path) -> Result<PathBuf, Failure> {
    let aside = shell::free(old, "before");
    data_dir::hand_over(new, old)
        .and_then(|()| std::fs::rename(old, &aside))
        .and_then(|()| std::fs::rename(new, old))
        .and_then(|()| data_dir::sync_name(old))
        .map_err(|error| Failure::new(Code::DirectoryUnusable, error))?;
    Ok(aside)
}

/// A key for a store that has another. It is on disk beside that one before anything is sealed with it: whatever happens meanwhile, what it has
/// sealed can be opened.
pub(crate) struct NewKey {
    key: StoreKey,
    path: PathBuf,
    place: PathBuf,
}

impl NewKey {
    pub(crate) fn make(directory: &Path) -> Result<Self, Failure> {
        let key = StoreKey::generate().map_err(|error| Failure::new(Code::Store, error))?;
        let place = directory.join(key::FILE);
        let path = shell::free(&place, "new");
        key.save(&path).map_err(unusable)?;
        Ok(Self { key, path, place })
    }

    pub(crate) fn key(&self) -> &StoreKey {
        &self.key
    }

    /// Returns where it is until the data directory takes it up.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Puts it in the place of the one from before, which is kept beside it; returns that place.
    pub(crate) fn take_up(self) -> Result<PathBuf, Failure> {
        let Self { path, place, .. } = self;
        let kept = if place.exists() {
            std::fs::hard_link(&place, shell::free(&place, "before"))
        } else {
            Ok(())
        };
        kept.and_then(|()| std::fs::rename(&path, &place))
            .and_then(|()| data_dir::sync_name(&place))
            .map_err(|error| {
                let message = format!("`{}`: {error}", path.display());
                Failure::new(Code::DirectoryUnusable, message)
            })?;
        Ok(place)
    }
}
