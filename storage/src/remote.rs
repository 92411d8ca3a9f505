//! Remote access to another node's store, for workers that can reach the platform but not its
//! database.
//!
//! [`RemoteStoreServer`] serves requests on the node that has the store, and [`RemoteStore`] is the
//! client. The client caches all objects in memory, so they stay readable while the server is
//! unreachable. It receives changes by long polling.

mod follow;
mod protocol;
mod server;

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use async_trait::async_trait;
use tokio::{
    sync::{RwLock, watch},
    time::{Instant, timeout},
};
use tokio_util::{
    sync::{CancellationToken, DropGuard},
    task::TaskTracker,
};

pub use self::server::RemoteStoreServer;
use self::{
    follow::RemoteStoreFollower,
    protocol::{RemoteStoreReply, RemoteStoreRequest, RemoteStoreResponse, RemoteStoreStatus},
};
use crate::{
    AuditEntry, AuditQuery, Lease, MetadataState, ObjectKey, ObjectRange, OperationOutcome,
    ReadConsistency, Store, StoreChangeFeed, StoreError, StoreErrorKind, StoreHealth, StoreObject,
    StoreOperation, StoreRole, StoreWatch,
    channel::{RpcChannel, RpcError, RpcRequest, RpcTopic},
    limits::PAGE_MAX,
    memory::{check_submission, wall_ms},
    raft::codec,
    steady_clock::SteadyClock,
};

/// Retry delay suggested to callers while the server is unreachable.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Timeout for a single call.
const TIMEOUT: Duration = Duration::from_secs(10);

/// How long a write waits for its changes to become visible in the local cache.
const READ_YOUR_WRITES_TIMEOUT: Duration = Duration::from_secs(5);

/// A client for the store of another node.
pub struct RemoteStore {
    client: Arc<RemoteStoreClient>,
    tasks: TaskTracker,
    /// Writes hold this for reading, so that `close` can wait for them. They need the follower
    /// until their changes are in the cache.
    writes: RwLock<()>,
    closing: CancellationToken,
    /// Cancels the background tasks if the store is dropped without being closed.
    _cancel_on_drop: DropGuard,
}

/// The connection to the server, and the state cached from its responses.
struct RemoteStoreClient {
    channel: Arc<dyn RpcChannel>,
    address: String,
    /// Template for every call.
    call: RpcRequest,
    feed: StoreChangeFeed,
    cache: Mutex<RemoteStoreCache>,
    /// The position up to which the server's change feed has been applied.
    feed_position: watch::Sender<RemoteFeedPosition>,
}

#[derive(Debug)]
struct RemoteStoreCache {
    objects: MetadataState,
    status: RemoteStoreStatus,
    last_response: Instant,
    /// The server's clock, as of its last response.
    server_clock: SteadyClock,
    /// Latest store time observed so far.
    now_ms: u64,
    /// Why the last call got no response.
    last_error: Option<String>,
}

/// A position in the change feed of one server process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct RemoteFeedPosition {
    session: u64,
    offset: u64,
}

impl RemoteStore {
    /// Opens the store of the node at `address` and waits until all objects are cached. `call` is
    /// the template that supplies the identifiers of every call.
    ///
    /// # Errors
    /// `Unavailable` if the node or its store does not respond.
    pub async fn open(
        channel: Arc<dyn RpcChannel>,
        address: &str,
        call: RpcRequest,
    ) -> Result<Self, StoreError> {
        let client = Arc::new(RemoteStoreClient {
            channel,
            address: address.to_owned(),
            call,
            feed: StoreChangeFeed::new(),
            cache: Mutex::new(RemoteStoreCache {
                objects: MetadataState::new(),
                status: RemoteStoreStatus::default(),
                last_response: Instant::now(),
                server_clock: SteadyClock::starting_at(wall_ms()),
                now_ms: 0,
                last_error: None,
            }),
            feed_position: watch::Sender::new(RemoteFeedPosition::default()),
        });
        let mut follower = RemoteStoreFollower::new(client.clone());
        follower.initial_load().await?;
        let (tasks, closing) = (TaskTracker::new(), CancellationToken::new());
        tasks.spawn(follower.run(closing.clone()));
        Ok(Self {
            client,
            tasks,
            writes: RwLock::new(()),
            _cancel_on_drop: closing.clone().drop_guard(),
            closing,
        })
    }

    fn ensure_open(&self) -> Result<(), StoreError> {
        if self.closing.is_cancelled() {
            return Err(StoreError::closed());
        }
        Ok(())
    }

    async fn request(
        &self,
        request: RemoteStoreRequest,
    ) -> Result<RemoteStoreResponse, StoreError> {
        self.ensure_open()?;
        tokio::select! {
            response = self.client.request(request, TIMEOUT) => response,
            () = self.closing.cancelled() => Err(self.ensure_open().err().unwrap_or_else(unexpected_response)),
        }
    }
}

/// Returns the error for a response that does not match the request.
fn unexpected_response() -> StoreError {
    let message = "the node that hosts the store sent a response that does not match the request";
    StoreError::new(StoreErrorKind::Unknown, message)
}

impl RemoteStoreClient {
    fn cache(&self) -> MutexGuard<'_, RemoteStoreCache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn request(
        &self,
        request: RemoteStoreRequest,
        call_timeout: Duration,
    ) -> Result<RemoteStoreResponse, StoreError> {
        self.exchange(request, call_timeout)
            .await?
            .result
            .map_err(Into::into)
    }

    async fn exchange(
        &self,
        request: RemoteStoreRequest,
        call_timeout: Duration,
    ) -> Result<RemoteStoreReply, StoreError> {
        let body = codec::encode(&request)
            .map_err(|error| StoreError::new(StoreErrorKind::Invalid, error.to_string()))?;
        let call = RpcRequest {
            topic: RpcTopic::Store,
            body: body.into(),
            ..self.call.clone()
        };
        let result = self.channel.call(&self.address, call, call_timeout).await;
        let body = result.map_err(|error| self.record_failure(&error))?;
        let reply: RemoteStoreReply = codec::decode(&body).map_err(|error| {
            let message = "cannot decode the response from the node that hosts the store";
            StoreError::new(StoreErrorKind::Unknown, message).with_source(error)
        })?;
        self.record_response(reply.status.clone());
        Ok(reply)
    }

    fn record_response(&self, status: RemoteStoreStatus) {
        let mut cache = self.cache();
        cache.last_response = Instant::now();
        cache.server_clock = SteadyClock::starting_at(status.now_ms);
        cache.now_ms = cache.now_ms.max(status.now_ms);
        cache.last_error = None;
        // Responses may arrive out of order.
        if status.revision >= cache.status.revision {
            cache.status = status;
        }
    }

    fn record_failure(&self, error: &RpcError) -> StoreError {
        self.cache().last_error = Some(error.to_string());
        match error {
            RpcError::Unknown { .. } => StoreError::new(StoreErrorKind::Unknown, error.to_string()),
            RpcError::Unreachable { .. } | RpcError::Refused { .. } => {
                StoreError::unavailable(error.to_string(), RETRY_AFTER)
            }
        }
    }

    fn objects(&self) -> MetadataState {
        self.cache().objects.clone()
    }
}

#[async_trait]
impl Store for RemoteStore {
    async fn submit(
        &self,
        operations: Vec<StoreOperation>,
    ) -> Result<Vec<OperationOutcome>, StoreError> {
        check_submission(&operations)?;
        let _in_progress = self.writes.read().await;
        let response = self.request(RemoteStoreRequest::Submit(operations)).await?;
        let RemoteStoreResponse::Done {
            outcomes,
            session,
            offset,
        } = response
        else {
            return Err(unexpected_response());
        };
        // A new session starts with a full reload, which includes all earlier writes.
        let mut feed_position = self.client.feed_position.subscribe();
        let caught_up = feed_position
            .wait_for(|position| position.session != session || position.offset >= offset);
        if timeout(READ_YOUR_WRITES_TIMEOUT, caught_up).await.is_err() {
            let message = "the write was committed, but is not yet visible on this worker";
            return Err(StoreError::new(StoreErrorKind::Unknown, message));
        }
        Ok(outcomes)
    }

    async fn get(
        &self,
        key: &ObjectKey,
        consistency: ReadConsistency,
    ) -> Result<Option<StoreObject>, StoreError> {
        if consistency == ReadConsistency::Local {
            self.ensure_open()?;
            return Ok(self.client.objects().get(key).cloned());
        }
        match self.request(RemoteStoreRequest::Get(key.clone())).await? {
            RemoteStoreResponse::Object(object) => Ok(object),
            _ => Err(unexpected_response()),
        }
    }

    async fn list(
        &self,
        range: &ObjectRange,
        consistency: ReadConsistency,
    ) -> Result<Vec<StoreObject>, StoreError> {
        if consistency == ReadConsistency::Local {
            self.ensure_open()?;
            return Ok(self.client.objects().list(range));
        }
        let mut range = range.clone();
        range.limit = range.limit.min(PAGE_MAX);
        let mut listed = Vec::new();
        loop {
            let RemoteStoreResponse::Objects { objects, has_more } = self
                .request(RemoteStoreRequest::List(range.clone(), consistency))
                .await?
            else {
                return Err(unexpected_response());
            };
            range.limit = range.limit.saturating_sub(objects.len());
            range.after = objects.last().map(|object| object.key.id.clone());
            listed.extend(objects);
            if !has_more || range.limit == 0 || range.after.is_none() {
                return Ok(listed);
            }
        }
    }

    // Renewals do not produce events, so leases are always fetched from the server.

    async fn lease(
        &self,
        name: &str,
        consistency: ReadConsistency,
    ) -> Result<Option<Lease>, StoreError> {
        match self
            .request(RemoteStoreRequest::Lease(name.into(), consistency))
            .await?
        {
            RemoteStoreResponse::Lease(lease) => Ok(lease),
            _ => Err(unexpected_response()),
        }
    }

    /// Takes one request, however many names there are.
    async fn leases_named(
        &self,
        names: &[bytestring::ByteString],
        consistency: ReadConsistency,
    ) -> Result<Vec<Lease>, StoreError> {
        if let [name] = names {
            return Ok(self.lease(name, consistency).await?.into_iter().collect());
        }

        let all = self.leases(consistency).await?;
        let by_name: HashMap<_, _> = all.iter().map(|lease| (&*lease.name, lease)).collect();
        Ok(names
            .iter()
            .filter_map(|name| by_name.get(&**name).copied())
            .cloned()
            .collect())
    }

    async fn leases(&self, consistency: ReadConsistency) -> Result<Vec<Lease>, StoreError> {
        match self
            .request(RemoteStoreRequest::Leases(consistency))
            .await?
        {
            RemoteStoreResponse::Leases(leases) => Ok(leases),
            _ => Err(unexpected_response()),
        }
    }

    async fn entries(
        &self,
        query: &AuditQuery,
        consistency: ReadConsistency,
    ) -> Result<Vec<AuditEntry>, StoreError> {
        let mut query = query.clone();
        query.limit = query.limit.min(PAGE_MAX);
        let mut collected = Vec::new();
        loop {
            let response = self
                .request(RemoteStoreRequest::Entries(query.clone(), consistency))
                .await?;
            let RemoteStoreResponse::Entries { entries, has_more } = response else {
                return Err(unexpected_response());
            };
            query.limit = query.limit.saturating_sub(entries.len());
            let last = entries.last().map(|entry| entry.sequence);
            collected.extend(entries);
            match last {
                Some(last) if has_more && query.limit > 0 => query.before = last,
                _ => return Ok(collected),
            }
        }
    }

    fn watch(&self) -> StoreWatch {
        self.client.feed.watch()
    }

    fn now_ms(&self) -> u64 {
        let cache = self.client.cache();
        cache.now_ms.max(cache.server_clock.now_ms())
    }

    fn health(&self) -> StoreHealth {
        let cache = self.client.cache();
        let closed = self.closing.is_cancelled();
        let closed = closed.then(|| "the store is closed".to_owned());
        let status = &cache.status;
        let reason = closed
            .or_else(|| cache.last_error.clone())
            .or_else(|| status.reason.clone());
        StoreHealth {
            writable: reason.is_none() && status.writable,
            role: StoreRole::Client,
            age: cache.last_response.elapsed() + Duration::from_millis(status.age_ms),
            revision: status.revision,
            entries: status.entries,
            reason,
        }
    }

    async fn close(&self) {
        let writes_finished = self.writes.write().await;
        self.closing.cancel();
        drop(writes_finished);
        self.tasks.close();
        self.tasks.wait().await;
    }
}
