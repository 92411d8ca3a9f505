//! A node's metadata store, opened according to the configuration, and the key that encrypts its
//! secrets.

mod bootstrap;
mod change;
mod key;
pub(crate) mod leases;
pub(crate) mod links;
mod loopback;
pub(crate) mod mesh;
mod raft;
mod relay;
mod remote;
mod secret;
mod server;
mod shared;
mod sqlite;

use std::{
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use hermod_api::{ErrorCode, internal::plain_secrets, platform::SecretMismatch};
use hermod_engine::TaskGroup;
use hermod_host::config::{StoreKind, StoreType};
use hermod_host::{
    admin::audit_log::STORE as STORE_FILE,
    config::{NodeConfig, database},
    console::shell,
    data_dir::{CLUSTER_BUFFER_DIRECTORY, DataDir, file_failure, store_dir, write_line},
    error::CommandError,
};
use hermod_storage::{
    IDENTITY, ObjectKey, ObjectKind, RaftError, RaftOptions, RaftStore, ReadConsistency,
    SqliteStore, Store, StoreError, StoreKey,
    channel::{RpcChannel, RpcConnectionPool, RpcError, RpcRequest, RpcRouter},
    internal::{Strain, strain, with_plain_secrets},
    registry::{MetadataRegistry, RegistryEntity},
};
use tokio_util::sync::CancellationToken;

use super::{
    base::{cluster_runtime::ClusterRuntime, fitness::FitnessTable},
    documents::catalog,
};
use links::LinkTable;
use loopback::LoopbackChannel;
use mesh::{MeshChannel, MeshRelay};
use relay::RelayChannel;
use remote::RemotePlatform;
use secret::SecretMonitor;

pub use bootstrap::{
    PendingStoreKey, create_store, rekey, rekey_store, replace_directory, store_key, store_location,
};
pub(crate) use change::{DatabaseSettings, apply_pending_move};
pub(crate) use key::rotation::rotate as rotate_key;
pub(crate) use remote::{PlatformIdentity, WorkerHandshake};

/// Timeout for closing the store.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(8);

/// What to do if the configured store is empty, but the data directory's own store is in use.
const EMPTY_STORE_HINT: &str = "start the node with its original store, which `db_config.yaml` in the data directory \
 names; then move that store under Settings → Database in the web UI, or with `hermod store export` \
 and `hermod store import`";

/// Returns where this node keeps the store that is in use, and the replicas that belong to it.
pub(crate) fn local_paths(
    config: &NodeConfig,
    data_dir: &Path,
) -> Result<Vec<PathBuf>, CommandError> {
    if !config.platform_url.is_empty() {
        return Ok(Vec::new());
    }
    Ok(match config.db_type.kind() {
        Some(StoreKind::Raft) => vec![store_dir(data_dir), data_dir.join(CLUSTER_BUFFER_DIRECTORY)],
        Some(StoreKind::Sqlite) => vec![sqlite::options(config, data_dir)?.path],
        _ => Vec::new(),
    })
}

/// The metadata store, and the transport to other nodes.
pub(crate) struct NodeMetadata {
    pub(crate) registry: MetadataRegistry,
    pub(crate) store: Arc<dyn Store>,
    pub(crate) runtime: ClusterRuntime,
    pub(crate) fitness: Arc<FitnessTable>,
    /// Set if the store is a Raft group.
    pub(crate) raft: Option<Arc<RaftStore>>,
    database: Option<SharedStoreBackend>,
    /// Routes calls from other nodes.
    pub(crate) router: Arc<RpcRouter>,
    /// Sends calls to other nodes.
    pub(crate) channel: Arc<dyn RpcChannel>,
    /// Carries the cluster buffer on separate connections, so that it cannot delay the store.
    pub(crate) replication_channel: Arc<dyn RpcChannel>,
    /// Connections of the remote workers attached to this node.
    pub(crate) relay: Arc<RelayChannel>,
    /// Which peers this node reaches, directly or through another.
    pub(crate) links: Arc<LinkTable>,
    /// Set if the node has a cluster secret.
    secret_monitor: Option<SecretMonitor>,
    /// The address advertised to other nodes.
    address: OnceLock<String>,
    /// The port of this node's HTTP server, once it is bound.
    pub(crate) http_port: OnceLock<u16>,
    /// The identity that the store has recorded, if it differs from the backend's own ID.
    recorded_id: OnceLock<String>,
    /// The loopback channel, for nodes that share a database and have no cluster address
    /// configured.
    loopback: Option<Arc<LoopbackChannel>>,
    /// Tasks that serve other nodes. They run until the very end, so that leadership can be
    /// transferred.
    transport_tasks: TaskGroup,
}

/// A store that nodes share without forming a Raft group.
#[derive(Clone)]
enum SharedStoreBackend {
    Sqlite(Arc<SqliteStore>),
    Server(Arc<dyn server::ServerStore>),
    /// The store is accessed through a platform node.
    Remote(Arc<RemotePlatform>),
}

impl SharedStoreBackend {
    /// Opens the database that `db_type` names.
    async fn open(
        config: &NodeConfig,
        db_type: &StoreType,
        data_dir: &Path,
    ) -> Result<Self, CommandError> {
        if *db_type == StoreKind::Sqlite {
            let store = sqlite::open(config, data_dir).await?;
            return Ok(Self::Sqlite(Arc::new(store)));
        }
        let Some(server_kind) = server::ServerKind::of(db_type) else {
            let message = format!(
                "`db_type` = `{db_type}`: expected `raft`, `sqlite`, `postgres`, `mysql` or `mongodb`"
            );
            return Err(CommandError::new(ErrorCode::Configuration, message));
        };
        let store = server::open(config, server_kind, data_dir).await?;
        Ok(Self::Server(store))
    }

    fn store(&self) -> Arc<dyn Store> {
        match self {
            Self::Sqlite(store) => store.clone(),
            Self::Server(store) => store.clone(),
            Self::Remote(remote) => remote.store.clone(),
        }
    }

    fn id(&self) -> &str {
        match self {
            Self::Sqlite(store) => store.id(),
            Self::Server(store) => store.id(),
            Self::Remote(remote) => &remote.platform.store,
        }
    }

    fn is_new(&self) -> bool {
        match self {
            Self::Sqlite(store) => store.is_new(),
            Self::Server(store) => store.is_new(),
            Self::Remote(_) => false,
        }
    }

    async fn failed(&self) -> StoreError {
        match self {
            Self::Sqlite(store) => store.failed().await,
            Self::Server(store) => store.failed().await,
            // A remote store is only ever unreachable; it never fails permanently.
            Self::Remote(_) => std::future::pending().await,
        }
    }

    fn cluster(&self) -> u64 {
        match self {
            Self::Remote(remote) => remote.platform.cluster,
            Self::Sqlite(_) | Self::Server(_) => shared::cluster_id(self.id()),
        }
    }
}

fn registry_of(store: Arc<dyn Store>) -> MetadataRegistry {
    with_plain_secrets(MetadataRegistry::new(store), |key, document| {
        plain_secrets(catalog::connectors(), key, document)
    })
}

/// The channel of a node that has no peers.
struct NoPeersChannel;

#[async_trait]
impl RpcChannel for NoPeersChannel {
    async fn call(&self, address: &str, _: RpcRequest, _: Duration) -> Result<Bytes, RpcError> {
        Err(RpcError::Unreachable {
            address: address.to_owned(),
            reason: "this node was started without `--cluster-listen`".to_owned(),
        })
    }
}

impl NodeMetadata {
    /// Opens the store. A Raft store may still have to join its group; see [`NodeMetadata::ready`].
    pub(crate) async fn open(
        config: &NodeConfig,
        directory: &DataDir,
        name: &str,
        runtime: ClusterRuntime,
    ) -> Result<Self, CommandError> {
        let tasks = TaskGroup::new();
        if !config.platform_url.is_empty() {
            let remote = Arc::new(RemotePlatform::open(config, name).await?);
            let channel = remote.connections.clone();
            let database = SharedStoreBackend::Remote(remote);
            return Ok(Self::from_backend(database, channel, tasks, runtime));
        }
        let transport = raft::ClusterTransport::open(config, name, &tasks).await?;
        let is_shared = config.db_type != StoreKind::Raft;
        let loopback = (transport.is_none() && is_shared).then(Arc::<LoopbackChannel>::default);
        let channel: Arc<dyn RpcChannel> = match (&transport, &loopback) {
            (Some(transport), _) => Arc::new(RpcConnectionPool::new(&transport.identity)),
            (None, Some(loopback)) => loopback.clone(),
            (None, None) => Arc::new(NoPeersChannel),
        };
        let links = Arc::<LinkTable>::default();
        let channel = MeshChannel::over(channel, &links, &runtime);
        let replication_channel =
            MeshChannel::over(dedicated_channel(transport.as_ref()), &links, &runtime);
        let relay = Arc::new(RelayChannel::new(channel.clone()));
        let mesh_relay = MeshRelay {
            remote_workers: relay.clone(),
            direct: dedicated_channel(transport.as_ref()),
            links: links.clone(),
        };

        let secret_monitor = transport
            .as_ref()
            .map(|transport| SecretMonitor::start(&transport.identity, &links, &tasks));
        let address = transport
            .as_ref()
            .map(|transport| transport.address.clone());
        // Without peers, the router still serves this node's remote workers.
        let router = transport.map_or_else(Arc::<RpcRouter>::default, |transport| transport.router);
        let (store, raft, database): (Arc<dyn Store>, _, _) =
            if let Some(StoreKind::Raft) = config.db_type.kind() {
                let options = raft::options(config, directory, name, &channel, address.as_deref())?;
                let raft = open_raft(config, directory, options).await?;
                raft::register_routes(&router, &raft);
                (raft.clone(), Some(raft), None)
            } else {
                let database =
                    SharedStoreBackend::open(config, &config.db_type, directory.path()).await?;
                router.set_authorizer(Arc::new(shared::SharedDatabaseGate::new(database.id())));
                (database.store(), None, Some(database))
            };
        router.set_relay(Arc::new(mesh_relay));
        Ok(Self {
            registry: registry_of(store.clone()),
            store,
            runtime,
            fitness: Arc::default(),
            raft,
            database,
            router,
            channel: relay.clone(),
            relay,
            links,
            secret_monitor,
            replication_channel,
            address: address.map_or_else(OnceLock::new, OnceLock::from),
            http_port: OnceLock::new(),
            recorded_id: OnceLock::new(),
            loopback,
            transport_tasks: tasks,
        })
    }

    /// Creates an instance that needs neither a Raft group nor its own address.
    fn from_backend(
        database: SharedStoreBackend,
        channel: Arc<dyn RpcChannel>,
        transport_tasks: TaskGroup,
        runtime: ClusterRuntime,
    ) -> Self {
        let store = database.store();
        let relay = Arc::new(RelayChannel::new(channel));
        Self {
            registry: registry_of(store.clone()),
            store,
            runtime,
            fitness: Arc::default(),
            raft: None,
            database: Some(database),
            router: Arc::default(),
            channel: relay.clone(),
            relay,
            links: Arc::default(),
            secret_monitor: None,
            replication_channel: Arc::new(NoPeersChannel),
            address: OnceLock::new(),
            http_port: OnceLock::new(),
            recorded_id: OnceLock::new(),
            loopback: None,
            transport_tasks,
        }
    }

    /// Returns this node's ID in the Raft store, if that is in use.
    pub(crate) fn raft_id(&self) -> Option<u64> {
        self.raft.as_ref().map(|raft| raft.id())
    }

    /// Returns how starved of CPU the voters are. It is not measured with other stores.
    pub(crate) fn strain(&self) -> Arc<Strain> {
        self.raft.as_deref().map_or_default(strain)
    }

    pub(crate) fn lease_store(&self) -> leases::LeaseStore {
        leases::LeaseStore {
            store: self.store.clone(),
            raft: self.raft.clone(),
            fitness: self.fitness.clone(),
        }
    }

    /// Returns the address at which other nodes reach this one.
    pub(crate) fn address(&self) -> Option<String> {
        match self.remote() {
            Some(remote) => remote.address(),
            None => self.address.get().cloned(),
        }
    }

    /// Returns the nodes whose cluster secret differs from this one's.
    pub(crate) fn secret_mismatches(&self) -> Vec<SecretMismatch> {
        self.secret_monitor
            .as_ref()
            .map_or_else(Vec::new, SecretMonitor::mismatches)
    }

    /// Returns the platform connection, if this is a remote worker.
    fn remote(&self) -> Option<&RemotePlatform> {
        match &self.database {
            Some(SharedStoreBackend::Remote(remote)) => Some(remote),
            _ => None,
        }
    }

    /// Fetches the store encryption key from the platform.
    async fn platform_key(&self) -> Result<StoreKey, String> {
        match self.remote() {
            Some(remote) => remote.key().await,
            None => Err("this node is not a remote worker".to_owned()),
        }
    }

    /// Returns whether the store is a Raft group, even if this node accesses it through another.
    pub(crate) fn has_raft_store(&self) -> bool {
        self.raft.is_some() || (self.is_remote() && self.id().starts_with("raft "))
    }

    /// Returns whether this node is a remote worker that accesses the store through another node.
    pub(crate) fn is_remote(&self) -> bool {
        self.remote().is_some()
    }

    /// Starts serving calls from the platform, which cannot connect to a remote worker itself.
    pub(crate) fn serve_platform(&self, node: u64) {
        if let Some(remote) = self.remote() {
            remote.serve(node, self.router.clone(), &self.transport_tasks);
        }
    }

    /// Returns whether this node is configured to be reachable by others, which means it has or
    /// will have peers.
    pub(crate) fn has_peers(&self) -> bool {
        self.is_remote() || (self.loopback.is_none() && self.address().is_some())
    }

    /// Opens the loopback channel between nodes on one host that share a database and have no
    /// cluster address configured.
    pub(crate) async fn open_loopback(&self, key: &StoreKey, name: &str) {
        let Some(loopback) = &self.loopback else {
            return;
        };
        match loopback
            .open(key, name, self.router.clone(), &self.transport_tasks)
            .await
        {
            // Set only once per process, at startup.
            Ok(address) => drop(self.address.set(address)),
            Err(error) => tracing::warn!(
                error = format!("{error:#}"),
                "other nodes that share the database cannot reach this one, so they will reject \
                 messages pushed to its workflows"
            ),
        }
    }

    /// Transfers leadership, closes the store and stops serving other nodes.
    pub(crate) async fn close(&self) {
        if tokio::time::timeout(CLOSE_TIMEOUT, self.store.close())
            .await
            .is_err()
        {
            tracing::warn!("timed out closing the metadata store");
        }
        self.transport_tasks.cancel();
        self.transport_tasks.ended().await;
    }

    /// Returns a token that is cancelled early only if a task serving other nodes panics.
    pub(crate) fn transport_failed(&self) -> &CancellationToken {
        self.transport_tasks.cancelled()
    }

    /// Waits until the node has joined its group, then checks that the data directory belongs to
    /// this store.
    pub(crate) async fn ready(
        &self,
        config: &NodeConfig,
        directory: &Path,
    ) -> Result<(), CommandError> {
        if let Some(raft) = &self.raft {
            raft.ready().await.map_err(store_error)?;
        }
        // A store that was moved or re-created keeps its identity, so that the node's log still
        // matches it.
        let key = ObjectKey::new(ObjectKind::Setting, IDENTITY);
        let identity = self
            .store
            .get(&key, ReadConsistency::Local)
            .await
            .map_err(store_error)?;
        if let Some(identity) = identity {
            let entity = RegistryEntity::read(&identity).map_err(store_error)?;
            let recorded_id = entity.text("store").unwrap_or_default();
            // Set only once per process, at startup.
            drop(self.recorded_id.set(recorded_id.to_owned()));
        }
        let is_new = self
            .database
            .as_ref()
            .is_some_and(SharedStoreBackend::is_new);
        ensure_same_store(config, directory, &self.id(), is_new)
    }

    /// Returns the identity of the store.
    pub(crate) fn id(&self) -> String {
        if let Some(recorded_id) = self.recorded_id.get() {
            return recorded_id.clone();
        }
        match (&self.raft, &self.database) {
            (Some(raft), _) => format!("raft {:016x}", raft.cluster()),
            (_, Some(SharedStoreBackend::Sqlite(store))) => format!("sqlite {}", store.id()),
            (_, Some(SharedStoreBackend::Server(store))) => format!("database {}", store.id()),
            (_, Some(SharedStoreBackend::Remote(remote))) => remote.platform.store.clone(),
            _ => String::new(),
        }
    }

    /// Returns the cluster ID that calls between nodes carry.
    pub(crate) fn cluster(&self) -> u64 {
        match (&self.raft, &self.database) {
            (Some(raft), _) => raft.cluster(),
            (_, Some(database)) => database.cluster(),
            _ => 0,
        }
    }

    /// Waits until the store fails permanently, which shuts the node down.
    pub(crate) async fn failed(&self) -> String {
        match (&self.raft, &self.database) {
            (Some(raft), _) => raft.failed().await.to_string(),
            (_, Some(database)) => database.failed().await.to_string(),
            _ => std::future::pending().await,
        }
    }

    /// Returns the store encryption key, generating or fetching it if this node has none. Waits
    /// while the store is unreachable.
    pub(crate) async fn key(
        &self,
        config: &NodeConfig,
        directory: &DataDir,
        stop: &CancellationToken,
    ) -> Result<StoreKey, CommandError> {
        key::obtain(self, config, directory.path(), stop).await
    }
}

async fn open_raft(
    config: &NodeConfig,
    directory: &DataDir,
    options: RaftOptions,
) -> Result<Arc<RaftStore>, CommandError> {
    // Workers come and go, so they must not count toward the quorum.
    let raft = match config.mode.as_str() {
        "worker" => RaftStore::open_without_vote(options).await,
        _ => RaftStore::open(options).await,
    };
    raft.map_err(|error| raft_open_error(directory.path(), error))
}

/// Returns a channel to the other nodes that has its own connections.
fn dedicated_channel(transport: Option<&raft::ClusterTransport>) -> Arc<dyn RpcChannel> {
    match transport {
        Some(transport) => Arc::new(RpcConnectionPool::new(&transport.identity)),
        None => Arc::new(NoPeersChannel),
    }
}

/// Returns the connection string for display, with the password masked (I10).
pub(crate) fn redacted_conn(config: &NodeConfig) -> String {
    match server::ServerKind::of(&config.db_type) {
        Some(server_kind) => server_kind.mask(&config.db_conn),
        None => config.db_conn.clone(),
    }
}

/// Rejects a store other than the one that the data directory has used, because its leases and
/// epochs are meaningless here.
fn ensure_same_store(
    config: &NodeConfig,
    directory: &Path,
    id: &str,
    is_new: bool,
) -> Result<(), CommandError> {
    let path = directory.join(STORE_FILE);
    let write_failed = |error: std::io::Error| file_failure(&path, &error);
    match std::fs::read_to_string(&path) {
        Ok(recorded) if recorded.trim() == id && !config.platform_url.is_empty() => Ok(()),
        Ok(recorded) if recorded.trim() == id => {
            // The same store may have moved to a new location.
            let location = database::render(&config.db_type, config.store_conn());
            let move_source = database::previous(directory);
            if move_source.is_some_and(|(kind, conn)| database::render(&kind, &conn) == location) {
                // `db_config.yaml` already points to the target of a pending move.
                return Ok(());
            }
            database::remember(directory, &location).map_err(write_failed)
        }
        Ok(recorded) => {
            let recorded = recorded.trim();
            let description = if is_new {
                "an empty store"
            } else {
                "a different store"
            };
            let message = format!(
                "data directory `{}` belongs to store `{recorded}`, but the configuration points \
                 to {description}, `{id}`",
                directory.display()
            );
            let error = CommandError::new(ErrorCode::StoreMismatch, message);
            Err(if is_new {
                error.with_hint(EMPTY_STORE_HINT)
            } else {
                error
            })
        }
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            if config.platform_url.is_empty() {
                let remembered = database::render(&config.db_type, config.store_conn());
                write_line(directory, database::FILE, &remembered).map_err(write_failed)?;
            }
            write_line(directory, STORE_FILE, id).map_err(write_failed)
        }
        Err(error) => Err(write_failed(error)),
    }
}

fn store_error(error: impl std::error::Error + Send + Sync + 'static) -> CommandError {
    CommandError::new(ErrorCode::Store, format_chain(error))
}

/// Converts a Raft error, adding repair instructions if the member's data is corrupt.
fn raft_open_error(directory: &Path, error: RaftError) -> CommandError {
    let is_corrupt = matches!(
        error,
        RaftError::Damaged { .. } | RaftError::Incomplete | RaftError::SnapshotMissing { .. }
    );
    let failure = store_error(error);
    if !is_corrupt {
        return failure;
    }
    let copy = shell::quote(&shell::unused_path(&store_dir(directory), "repaired"));
    let directory = shell::quote(directory);
    failure.with_hint(format!(
        "run `hermod wal --store repair {copy} --data-dir {directory}`; it copies the intact \
         data and explains how to use the copy"
    ))
}

fn config_error(error: impl std::error::Error + Send + Sync + 'static) -> CommandError {
    CommandError::new(ErrorCode::Configuration, format_chain(error))
}

/// Formats an error with its chain of causes.
fn format_chain(error: impl std::error::Error + Send + Sync + 'static) -> String {
    format!("{:#}", anyhow::Error::new(error))
}
