//! Serves remote store requests on the node that has the store.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use tokio::time::timeout;

use super::protocol::{
    RemoteChangeBatch, RemoteStoreReply, RemoteStoreRequest, RemoteStoreResponse, RemoteStoreStatus,
};
use crate::{
    ObjectChange, ObjectKey, ObjectKind, ObjectRange, ReadConsistency, Store, StoreError,
    StoreErrorKind, StoreEvent, StoreObject, StoreOperation, StoreWatch,
    channel::{RpcHandler, RpcRequest},
    limits::PAGE_MAX,
    raft::codec,
};

/// Maximum bytes of objects or entries per response, unless a single item is larger. The call size
/// limit is a little over twice this.
const RESPONSE_BYTES_MAX: usize = 8 << 20;

/// Maximum duration of a long poll for changes.
const WAIT_MAX: Duration = Duration::from_secs(30);

/// Serves this node's store to [`RemoteStore`](super::RemoteStore) clients.
pub struct RemoteStoreServer {
    store: Arc<dyn Store>,
    hidden_kinds: &'static [ObjectKind],
    /// Identifies this process. Change feed positions are only valid in the process that issued
    /// them.
    session: u64,
    changes: StoreWatch,
}

impl RemoteStoreServer {
    /// Creates a server for `store` that hides objects of the given kinds.
    pub fn new(store: Arc<dyn Store>, hidden_kinds: &'static [ObjectKind]) -> Self {
        Self {
            changes: store.watch(),
            store,
            hidden_kinds,
            session: rand::random::<u64>().max(1),
        }
    }

    async fn handle_request(
        &self,
        request: RemoteStoreRequest,
    ) -> Result<RemoteStoreResponse, StoreError> {
        match request {
            RemoteStoreRequest::Submit(operations) => {
                self.authorize_writes(&operations)?;
                let outcomes = self.store.submit(operations).await?;
                Ok(RemoteStoreResponse::Done {
                    outcomes,
                    session: self.session,
                    offset: self.changes.end(),
                })
            }
            RemoteStoreRequest::Get(key) => {
                self.ensure_visible(key.kind)?;
                Ok(RemoteStoreResponse::Object(
                    self.store.get(&key, ReadConsistency::Latest).await?,
                ))
            }
            RemoteStoreRequest::List(range, consistency) => self.list(&range, consistency).await,
            RemoteStoreRequest::Lease(name, consistency) => Ok(RemoteStoreResponse::Lease(
                self.store.lease(&name, consistency).await?,
            )),
            RemoteStoreRequest::Leases(consistency) => Ok(RemoteStoreResponse::Leases(
                self.store.leases(consistency).await?,
            )),
            RemoteStoreRequest::Entries(query, consistency) => {
                let mut entries = self.store.entries(&query, consistency).await?;
                let size = |entry: &crate::AuditEntry| entry.draft.document.len() + 256;
                let has_more = truncate_to_fit(&mut entries, size) || entries.len() >= PAGE_MAX;
                Ok(RemoteStoreResponse::Entries { entries, has_more })
            }
            RemoteStoreRequest::Follow {
                session,
                offset,
                wait_ms,
            } => {
                let wait = Duration::from_millis(wait_ms).min(WAIT_MAX);
                Ok(RemoteStoreResponse::News(
                    self.poll_changes(session, offset, wait).await?,
                ))
            }
        }
    }

    async fn list(
        &self,
        range: &ObjectRange,
        consistency: ReadConsistency,
    ) -> Result<RemoteStoreResponse, StoreError> {
        self.ensure_visible(range.kind)?;
        let mut objects = self.store.list(range, consistency).await?;
        let has_more = truncate_to_fit(&mut objects, estimated_size);
        Ok(RemoteStoreResponse::Objects { objects, has_more })
    }

    async fn poll_changes(
        &self,
        session: u64,
        offset: u64,
        wait: Duration,
    ) -> Result<RemoteChangeBatch, StoreError> {
        let kinds = ObjectKind::ALL
            .iter()
            .filter(|kind| !self.hidden_kinds.contains(kind));
        let mut batch = RemoteChangeBatch {
            session: self.session,
            offset: self.changes.end(),
            lagged: true,
            events: Vec::new(),
            objects: Vec::new(),
            kinds: kinds.copied().collect(),
        };
        if session != self.session || offset > batch.offset {
            return Ok(batch);
        }
        let mut watch = self.changes.starting_at(offset);
        let events = timeout(wait, watch.changed()).await.unwrap_or_default();
        if events.contains(&StoreEvent::Lagged) {
            batch.offset = self.changes.end();
            return Ok(batch);
        }
        (batch.offset, batch.lagged) = (offset, false);
        let (mut seen, mut bytes) = (BTreeSet::new(), 0);
        for event in events {
            if let StoreEvent::Object { key, .. } = &event {
                if self.hidden_kinds.contains(&key.kind) {
                    batch.offset += 1;
                    continue;
                }
                if seen.insert(key.clone()) {
                    let object = self.store.get(key, ReadConsistency::Local).await?;
                    bytes += object.as_ref().map_or(0, estimated_size);
                    if bytes > RESPONSE_BYTES_MAX && !batch.events.is_empty() {
                        break;
                    }
                    batch.objects.push((key.clone(), object));
                }
            }
            batch.events.push(event);
            batch.offset += 1;
        }
        Ok(batch)
    }

    fn ensure_visible(&self, kind: ObjectKind) -> Result<(), StoreError> {
        if self.hidden_kinds.contains(&kind) {
            let message = format!("workers cannot access objects of kind `{kind}`");
            return Err(StoreError::new(StoreErrorKind::Invalid, message));
        }
        Ok(())
    }

    /// Rejects writes to objects of a hidden kind.
    fn authorize_writes(&self, operations: &[StoreOperation]) -> Result<(), StoreError> {
        let transactions = operations.iter().filter_map(|operation| match operation {
            StoreOperation::Commit(transaction) => Some(transaction),
            _ => None,
        });
        let mut keys = transactions
            .flat_map(|transaction| transaction.changes.iter().map(ObjectChange::subject));
        keys.try_for_each(|(key, _): (&ObjectKey, _)| self.ensure_visible(key.kind))
    }

    fn status(&self) -> RemoteStoreStatus {
        let health = self.store.health();
        RemoteStoreStatus {
            now_ms: self.store.now_ms(),
            revision: health.revision,
            entries: health.entries,
            writable: health.writable,
            reason: health.reason,
            age_ms: health.age.as_millis() as u64,
        }
    }
}

fn estimated_size(object: &StoreObject) -> usize {
    object.document.len() + object.key.id.len() + 64
}

/// Truncates `items` to fit into one response. Returns whether the size limit was exceeded.
fn truncate_to_fit<T>(items: &mut Vec<T>, size: impl Fn(&T) -> usize) -> bool {
    let mut bytes = 0;
    let overflow_index = items.iter().position(|item| {
        bytes += size(item);
        bytes > RESPONSE_BYTES_MAX
    });
    if let Some(overflow_index) = overflow_index {
        items.truncate(overflow_index.max(1));
    }
    overflow_index.is_some()
}

#[async_trait]
impl RpcHandler for RemoteStoreServer {
    async fn handle(&self, call: RpcRequest, _: Duration) -> Result<Bytes, String> {
        let request = codec::decode(&call.body)
            .map_err(|error| format!("cannot decode the request: {error}"))?;
        let response = self.handle_request(request).await.map_err(Into::into);
        // Read the status last, so that its time and revision reflect the request.
        let status = self.status();
        let reply = codec::encode(&RemoteStoreReply {
            status,
            result: response,
        });
        reply.map(Into::into).map_err(|error| error.to_string())
    }
}
