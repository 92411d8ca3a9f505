//! Keeps the local cache in sync with another node's store.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::{
    RemoteFeedPosition, RemoteStoreClient, TIMEOUT,
    protocol::{RemoteChangeBatch, RemoteStoreRequest, RemoteStoreResponse},
    unexpected_response,
};
use crate::{
    MetadataState, ObjectRange, ReadConsistency, Revision, StoreError, StoreErrorKind, StoreObject,
    limits::PAGE_MAX, state::rows::StoreRows as _,
};

/// How long the server holds a long poll before it responds with no changes. The empty response
/// acts as a heartbeat.
const LONG_POLL_DURATION: Duration = Duration::from_secs(2);

/// Delay between attempts while the server is unreachable.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// How long to wait for another node of the platform to catch up with what the previous node
/// reported.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct RemoteStoreFollower {
    client: Arc<RemoteStoreClient>,
    position: RemoteFeedPosition,
}

impl RemoteStoreFollower {
    pub(super) fn new(client: Arc<RemoteStoreClient>) -> Self {
        let position = RemoteFeedPosition::default();
        Self { client, position }
    }

    /// Performs the initial load.
    pub(super) async fn initial_load(&mut self) -> Result<(), StoreError> {
        self.poll_once().await
    }

    pub(super) async fn run(mut self, closing: CancellationToken) {
        let mut is_unreachable = false;
        loop {
            let result = tokio::select! {
                result = self.poll_once() => result,
                () = closing.cancelled() => return,
            };
            match result {
                Ok(()) if is_unreachable => {
                    is_unreachable = false;
                    tracing::info!("the platform is reachable again");
                }
                Ok(()) => {}
                Err(error) => {
                    if !std::mem::replace(&mut is_unreachable, true) {
                        tracing::warn!(%error, "the platform is unreachable");
                    }
                    tokio::select! {
                        () = sleep(RETRY_DELAY) => {}
                        () = closing.cancelled() => return,
                    }
                }
            }
        }
    }

    /// Fetches and applies the next batch of changes.
    async fn poll_once(&mut self) -> Result<(), StoreError> {
        let request = RemoteStoreRequest::Follow {
            session: self.position.session,
            offset: self.position.offset,
            wait_ms: LONG_POLL_DURATION.as_millis() as u64,
        };
        let RemoteStoreResponse::News(batch) = self
            .client
            .request(request, LONG_POLL_DURATION + TIMEOUT)
            .await?
        else {
            return Err(unexpected_response());
        };
        let position = RemoteFeedPosition {
            session: batch.session,
            offset: batch.offset,
        };
        if batch.lagged {
            self.reload(&batch).await?;
            self.client.feed.reset();
        } else {
            let mut cache = self.client.cache();
            for (key, object) in batch.objects {
                match object {
                    Some(object) => cache.objects.put_object(object),
                    None => cache.objects.remove_object(&key),
                }
            }
            drop(cache);
            self.client.feed.publish(batch.events);
        }
        self.position = position;
        self.client.feed_position.send_replace(position);
        Ok(())
    }

    /// Reloads all objects, as of the feed position of `batch` or later.
    async fn reload(&self, batch: &RemoteChangeBatch) -> Result<(), StoreError> {
        self.wait_for_catch_up().await?;
        let mut objects = BTreeMap::new();
        for kind in &batch.kinds {
            let mut range = ObjectRange {
                limit: PAGE_MAX,
                ..ObjectRange::all(*kind)
            };
            loop {
                let response = self
                    .client
                    .request(
                        RemoteStoreRequest::List(range.clone(), ReadConsistency::Local),
                        TIMEOUT,
                    )
                    .await?;
                let RemoteStoreResponse::Objects {
                    objects: page,
                    has_more,
                } = response
                else {
                    return Err(unexpected_response());
                };
                let is_last = !has_more && page.len() < PAGE_MAX;
                range.after = page
                    .last()
                    .map(|object: &StoreObject| object.key.id.clone());
                objects.extend(page.into_iter().map(|object| (object.key.clone(), object)));
                if is_last || range.after.is_none() {
                    break;
                }
            }
        }
        let mut state = MetadataState::new();
        for object in objects.into_values() {
            state.put_object(object);
        }
        self.client.cache().objects = state;
        Ok(())
    }

    /// Waits until the server has reached every revision seen so far. Behind a load balancer, it
    /// may be a different node.
    async fn wait_for_catch_up(&self) -> Result<(), StoreError> {
        let required = self.client.cache().status.revision;
        let deadline = Instant::now() + CATCH_UP_TIMEOUT;
        while self.revision().await? < required {
            if Instant::now() >= deadline {
                let message = "the responding node has not caught up with data that this worker has already read";
                return Err(StoreError::new(StoreErrorKind::Unavailable, message));
            }
            sleep(RETRY_DELAY).await;
        }
        Ok(())
    }

    /// Queries the server's current revision.
    async fn revision(&self) -> Result<Revision, StoreError> {
        let request = RemoteStoreRequest::Follow {
            session: 0,
            offset: 0,
            wait_ms: 0,
        };
        Ok(self
            .client
            .exchange(request, TIMEOUT)
            .await?
            .status
            .revision)
    }
}
