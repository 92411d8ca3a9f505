//! The metadata store of a node: opened as the configuration says, with the key that seals its secrets.

mod afar;
mod change;
mod founding;
mod key;
mod near;
mod raft;
mod server;
mod shared;
mod sqlite;

use std::{
    path::Path,
    sync::{Arc, OnceLock},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_api::Code;
use hermod_storage::{
    IDENTITY, Key, Kind, Raft, RaftError, Read, Sql, Sqlite, Store, StoreError, StoreKey,
    channel::{Call, CallError, Channel, Connections, Router},
    masked_address,
    registry::{Entity, Registry},
};
use tokio_util::sync::CancellationToken;

use super::lines::Lines;
use crate::journal::STORE as STORE_FILE;
use crate::{
    config::{Config, database},
    data_dir::{DataDir, file_failure, store_of, write_line},
    failure::Failure,
    shell,
};
use afar::Afar;
pub(super) use afar::{Greeting, Platform};
pub(super) use change::{DatabaseSettings, apply_pending_move};
pub(crate) use founding::{
    NewKey, found_store, place_of_store, rekey, rekey_store, store_key, swap,
};
use hermod_engine::Tasks;
use near::Near;

/// Longest time for a store to close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(8);

/// The metadata store, and how other nodes are reached.
pub(super) struct Metadata {
    pub(super) registry: Registry,
    pub(super) store: Arc<dyn Store>,
    /// Where the store is a Raft group.
    pub(super) raft: Option<Arc<Raft>>,
    database: Option<Database>,
    /// Answers other nodes.
    pub(super) router: Arc<Router>,
    /// Reaches other nodes.
    pub(super) channel: Arc<dyn Channel>,
    /// Those that hang on this one.
    pub(super) lines: Arc<Lines>,
    /// Where other nodes reach this one.
    address: OnceLock<String>,
    /// The port of this node's HTTP server, once it listens.
    pub(super) http_port: OnceLock<u16>,
    /// How the store calls itself, where its place says something else.
    name: OnceLock<String>,
    /// Where nobody has said how nodes that share the database reach each other.
    near: Option<Arc<Near>>,
    /// What answers other nodes: up to the very end, so that leadership can be handed over.
    wire: Tasks,
}

/// A store that nodes share without a group of their own.
#[derive(Clone)]
enum Database {
    Sqlite(Arc<Sqlite>),
    Server(Arc<Sql>),
    /// Another node has it.
    Afar(Arc<Afar>),
}

impl Database {
    fn store(&self) -> Arc<dyn Store> {
        match self {
            Self::Sqlite(store) => store.clone(),
            Self::Server(store) => store.clone(),
            Self::Afar(afar) => afar.store.clone(),
        }
    }

    fn id(&self) -> &str {
        match self {
            Self::Sqlite(store) => store.id(),
            Self::Server(store) => store.id(),
            Self::Afar(afar) => &afar.platform.store,
        }
    }

    fn is_new(&self) -> bool {
        match self {
            Self::Sqlite(store) => store.is_new(),
            Self::Server(store) => store.is_new(),
            Self::Afar(_) => false,
        }
    }

    async fn failed(&self) -> StoreError {
        match self {
            Self::Sqlite(store) => store.failed().await,
            Self::Server(store) => store.failed().await,
            // It is only ever away.
            Self::Afar(_) => std::future::pending().await,
        }
    }

    fn cluster(&self) -> u64 {
        match self {
            Self::Afar(afar) => afar.platform.cluster,
            Self::Sqlite(_) | Self::Server(_) => shared::cluster_of(self.id()),
        }
    }
}

/// Where there are no other nodes.
struct Alone;

#[async_trait]
impl Channel for Alone {
    async fn call(&self, address: &str, _: Call, _: Duration) -> Result<Bytes, CallError> {
        Err(CallError::Unreachable {
            address: address.to_owned(),
            reason: "this node was started without `--cluster-listen`".to_owned(),
        })
    }
}

impl Metadata {
    /// Opens the store. With Raft it may still have to find its group: see [`Metadata::ready`].
    pub(super) async fn open(
        config: &Config,
        directory: &DataDir,
        name: &str,
    ) -> Result<Self, Failure> {
        let tasks = Tasks::new();
        if !config.platform_url.is_empty() {
            let afar = Arc::new(Afar::open(config, name).await?);
            let (channel, database) = (afar.connections.clone(), Database::Afar(afar));
            return Ok(Self::over(database, channel, Arc::default(), tasks));
        }
        let wire = raft::Wire::open(config, name, &tasks).await?;
        let is_shared = config.db_type != "raft";
        let near = (wire.is_none() && is_shared).then(Arc::<Near>::default);
        let channel: Arc<dyn Channel> = match (&wire, &near) {
            (Some(wire), _) => Arc::new(Connections::new(&wire.identity)),
            (None, Some(near)) => near.clone(),
            (None, None) => Arc::new(Alone),
        };
        let address = wire.as_ref().map(|wire| wire.address.clone());
        // Without others it answers workers that hang on this node.
        let router = wire.map_or_else(Arc::<Router>::default, |wire| wire.router);
        let (store, raft, database): (Arc<dyn Store>, _, _) = match config.db_type.as_str() {
            "raft" => {
                let options = raft::options(config, directory, name, (&channel, &address))?;
                // A worker that comes and goes must cost the others no majority.
                let raft = match config.mode.as_str() {
                    "worker" => Raft::open_without_vote(options).await,
                    _ => Raft::open(options).await,
                };
                let raft = raft.map_err(|error| unsound(directory.path(), error))?;
                raft::answer(&router, &raft);
                (raft.clone(), Some(raft), None)
            }
            other => {
                let database = if other == "sqlite" {
                    Database::Sqlite(Arc::new(sqlite::open(config, directory.path()).await?))
                } else if let Some(dialect) = server::dialect(other) {
                    let store = server::open(config, dialect, directory.path()).await?;
                    Database::Server(Arc::new(store))
                } else {
                    let message = format!(
                        "`db_type` = `{other}`: there are `raft`, `sqlite`, `postgres` and `mysql`"
                    );
                    return Err(Failure::new(Code::Configuration, message));
                };
                router.admit_by(Arc::new(shared::Gate::of(database.id())));
                (database.store(), None, Some(database))
            }
        };
        let lines = Arc::new(Lines::beside(channel));
        router.relay_by(lines.clone());
        Ok(Self {
            registry: Registry::new(store.clone()),
            store,
            raft,
            database,
            router,
            channel: lines.clone(),
            lines,
            address: address.map_or_else(OnceLock::new, OnceLock::from),
            http_port: OnceLock::new(),
            name: OnceLock::new(),
            near,
            wire: tasks,
        })
    }

    /// Makes what needs neither a group nor an address of its own.
    fn over(
        database: Database,
        channel: Arc<dyn Channel>,
        router: Arc<Router>,
        wire: Tasks,
    ) -> Self {
        let store = database.store();
        let lines = Arc::new(Lines::beside(channel));
        Self {
            registry: Registry::new(store.clone()),
            store,
            raft: None,
            database: Some(database),
            router,
            channel: lines.clone(),
            lines,
            address: OnceLock::new(),
            http_port: OnceLock::new(),
            name: OnceLock::new(),
            near: None,
            wire,
        }
    }

    /// Returns where other nodes reach this one.
    pub(super) fn address(&self) -> Option<String> {
        match self.afar() {
            Some(afar) => afar.address(),
            None => self.address.get().cloned(),
        }
    }

    /// Returns the platform, where another node has the store.
    fn afar(&self) -> Option<&Afar> {
        match &self.database {
            Some(Database::Afar(afar)) => Some(afar),
            _ => None,
        }
    }

    /// Fetches the key of the store from the platform.
    async fn platform_key(&self) -> Result<StoreKey, String> {
        match self.afar() {
            Some(afar) => afar.key().await,
            None => Err("this node hangs on no platform".to_owned()),
        }
    }

    /// Returns whether this node hangs on another one that has the store.
    pub(super) fn is_afar(&self) -> bool {
        self.afar().is_some()
    }

    /// Lets the platform call this node, where that cannot reach it by itself.
    pub(super) fn answer_platform(&self, node: u64) {
        if let Some(afar) = self.afar() {
            afar.answer(node, self.router.clone(), &self.wire);
        }
    }

    /// Returns whether this node was told how others reach it: there are some, or there will be.
    pub(super) fn has_others(&self) -> bool {
        self.is_afar() || (self.near.is_none() && self.address().is_some())
    }

    /// Opens the way between nodes of one machine that share a database, where nobody has said how they reach each other.
    pub(super) async fn meet(&self, key: &StoreKey, name: &str) {
        let Some(near) = &self.near else { return };
        match near.open(key, name, self.router.clone(), &self.wire).await {
            // Once, by the one start of this process.
            Ok(address) => drop(self.address.set(address)),
            Err(error) => tracing::warn!(
                error = format!("{error:#}"),
                "other nodes over the same database cannot reach this one: what is pushed to them for its workflows is refused"
            ),
        }
    }

    /// Closes the store, its leadership handed over, and answers other nodes no more.
    pub(super) async fn close(&self) {
        if tokio::time::timeout(CLOSE_TIMEOUT, self.store.close())
            .await
            .is_err()
        {
            tracing::warn!("the metadata store did not close in time");
        }
        self.wire.cancel();
        self.wire.ended().await;
    }

    /// Returns what ends early only if what answers other nodes has panicked.
    pub(super) fn wire_failed(&self) -> &CancellationToken {
        self.wire.cancelled()
    }

    /// Waits until the node belongs to its group; then checks that the data directory belongs to this store.
    pub(super) async fn ready(&self, config: &Config, directory: &Path) -> Result<(), Failure> {
        if let Some(raft) = &self.raft {
            raft.ready().await.map_err(unusable)?;
        }
        // It was moved here, or began anew: to the node's log it is the same store.
        let key = Key::new(Kind::Setting, IDENTITY);
        let moved = self.store.get(&key, Read::Local).await.map_err(unusable)?;
        if let Some(moved) = moved {
            let entity = Entity::read(&moved).map_err(unusable)?;
            let name = entity.text("store").unwrap_or_default();
            // Once, by the one start of this process.
            drop(self.name.set(name.to_owned()));
        }
        let is_new = self.database.as_ref().is_some_and(Database::is_new);
        belongs(config, directory, &self.id(), is_new)
    }

    /// Returns which store it is.
    pub(super) fn id(&self) -> String {
        if let Some(name) = self.name.get() {
            return name.clone();
        }
        match (&self.raft, &self.database) {
            (Some(raft), _) => format!("raft {:016x}", raft.cluster()),
            (_, Some(Database::Sqlite(store))) => format!("sqlite {}", store.id()),
            (_, Some(Database::Server(store))) => format!("database {}", store.id()),
            (_, Some(Database::Afar(afar))) => afar.platform.store.clone(),
            _ => String::new(),
        }
    }

    /// Returns the cluster's id, as calls between nodes carry it.
    pub(super) fn cluster(&self) -> u64 {
        match (&self.raft, &self.database) {
            (Some(raft), _) => raft.cluster(),
            (_, Some(database)) => database.cluster(),
            _ => 0,
        }
    }

    /// Waits until the store is not to be trusted any more; the node ends then.
    pub(super) async fn failed(&self) -> String {
        match (&self.raft, &self.database) {
            (Some(raft), _) => raft.failed().await.to_string(),
            (_, Some(database)) => database.failed().await.to_string(),
            _ => std::future::pending().await,
        }
    }

    /// Returns the key of the store, making or fetching it if this node has none; waits while the store is away.
    pub(super) async fn key(
        &self,
        config: &Config,
        directory: &DataDir,
        stop: &CancellationToken,
    ) -> Result<StoreKey, Failure> {
        key::obtain(self, config, directory.path(), stop).await
    }
}

/// Returns where the database is, for people: without a password (I10).
pub(super) fn shown(config: &Config) -> String {
    match server::dialect(&config.db_type) {
        Some(dialect) => masked_address(dialect, &config.db_conn),
        None => config.db_conn.clone(),
    }
}

/// Refuses a store that is not the one that the data directory has worked with: its leases and epochs mean nothing here.
fn belongs(config: &Config, directory: &Path, id: &str, is_new: bool) -> Result<(), Failure> {
    let path = directory.join(STORE_FILE);
    let failed = |error: std::io::Error| file_failure(&path, &error);
    match std::fs::read_to_string(&path) {
        Ok(known) if known.trim() == id && !config.platform_url.is_empty() => Ok(()),
        Ok(known) if known.trim() == id => {
            // The same store may be kept elsewhere by now.
            let place = database::text(&config.db_type, config.store_conn());
            let source = database::previous(directory);
            if source.is_some_and(|(kind, conn)| database::text(&kind, &conn) == place) {
                // `db_config.yaml` names where a pending move is to go.
                return Ok(());
            }
            database::remember(directory, &place).map_err(failed)
        }
        Ok(known) => {
            let known = known.trim();
            let what = if is_new {
                "an empty store"
            } else {
                "another store"
            };
            Err(Failure::new(
                Code::StoreMismatch,
                format!(
                    "data directory `{}` belongs to the store `{known}`, and this is {what}, `{id}`",
                    directory.display()
                ),
            ))
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            if config.platform_url.is_empty() {
                let remembered = database::text(&config.db_type, config.store_conn());
                write_line(directory, database::FILE, &remembered).map_err(failed)?;
            }
            write_line(directory, STORE_FILE, id).map_err(failed)
        }
        Err(error) => Err(failed(error)),
    }
}

fn unusable(error: impl std::error::Error + Send + Sync + 'static) -> Failure {
    Failure::new(Code::Store, chain(error))
}

/// Says how a damaged member is made whole.
fn unsound(directory: &Path, error: RaftError) -> Failure {
    let is_damage = matches!(
        error,
        RaftError::Damaged { .. } | RaftError::Incomplete | RaftError::SnapshotMissing { .. }
    );
    let failure = unusable(error);
    if !is_damage {
        return failure;
    }
    let copy = shell::word(&shell::free(&store_of(directory), "repaired"));
    let directory = shell::word(directory);
    failure.with_hint(format!(
        "run `hermod wal --store repair {copy} --data-dir {directory}`: it copies what is whole, and says how the copy is put to use"
    ))
}

fn wrong(error: impl std::error::Error + Send + Sync + 'static) -> Failure {
    Failure::new(Code::Configuration, chain(error))
}

/// Returns an error with everything that caused it.
fn chain(error: impl std::error::Error + Send + Sync + 'static) -> String {
    format!("{:#}", anyhow::Error::new(error))
}
