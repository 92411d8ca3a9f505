//! The further connections on which `hermod copy` loads tables and builds indexes.

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use hermod_sdk::ConnectorError;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore},
    time::Instant,
};

use crate::sink::backend::store::{SqlSinkConnection, SqlSinkDatabase};

/// A connection that has been idle for this long is not used again.
pub(super) const IDLE_MAX: Duration = Duration::from_secs(5);

/// I14: how long a refused connection lowers the limit. The cause may have passed by then.
const REFUSAL_TIME: Duration = Duration::from_secs(10);

/// I9: opens a connection only while all others are busy. Each that the server refuses lowers the limit.
pub(super) struct JobConnections<S> {
    permits: Arc<Semaphore>,
    state: Mutex<PoolState<S>>,
}

struct PoolState<S> {
    limit: usize,
    idle: Vec<(S, Instant)>,
    /// By how much refusals have lowered the limit.
    withheld: usize,
    refused_at: Option<Instant>,
}

/// A connection that is in use. Dropping it closes it.
pub(super) struct JobConnection<S> {
    pub(super) store: S,
    _permit: OwnedSemaphorePermit,
}

impl<S: SqlSinkConnection> JobConnections<S> {
    pub(super) fn new(limit: usize) -> Self {
        Self {
            permits: Arc::new(Semaphore::new(limit)),
            state: Mutex::new(PoolState {
                limit,
                idle: Vec::new(),
                withheld: 0,
                refused_at: None,
            }),
        }
    }

    /// Waits for a connection. Fails if the server allows none at all.
    pub(super) async fn take(
        &self,
        database: &impl SqlSinkDatabase<Store = S>,
    ) -> Result<JobConnection<S>, ConnectorError> {
        self.restore_limit();
        loop {
            let permit = self
                .permits
                .clone()
                .acquire_owned()
                .await
                .expect("the semaphore is never closed");
            if let Some(connection) = self.connect(database, permit).await? {
                return Ok(connection);
            }
        }
    }

    /// Returns a connection, unless all are busy or the server refuses another.
    pub(super) async fn try_take(
        &self,
        database: &impl SqlSinkDatabase<Store = S>,
    ) -> Option<JobConnection<S>> {
        self.restore_limit();
        if self.would_be_refused() {
            return None;
        }

        let permit = self.permits.clone().try_acquire_owned().ok()?;
        self.connect(database, permit).await.ok()?
    }

    /// Takes back a connection that is outside any transaction.
    pub(super) fn put(&self, connection: JobConnection<S>) {
        self.state().idle.push((connection.store, Instant::now()));
    }

    /// Frees the server's slots for other clients.
    pub(super) async fn close_idle(&self) {
        let idle = std::mem::take(&mut self.state().idle);
        for (store, _) in idle {
            store.close().await;
        }
    }

    /// Returns `None` if the limit was lowered.
    async fn connect(
        &self,
        database: &impl SqlSinkDatabase<Store = S>,
        permit: OwnedSemaphorePermit,
    ) -> Result<Option<JobConnection<S>>, ConnectorError> {
        let connected = match self.take_idle().await {
            Some(store) => Ok(store),
            None => database.connect().await,
        };

        let mut state = self.state();
        if connected.is_err() {
            state.refused_at = Some(Instant::now());
        }
        match connected {
            Ok(store) => Ok(Some(JobConnection {
                store,
                _permit: permit,
            })),
            // I14: while no other connection is in use, this may as well be an outage.
            Err(error) if self.permits.available_permits() + 1 >= state.limit => Err(error),
            Err(error) => {
                permit.forget();
                state.limit -= 1;
                state.withheld += 1;
                tracing::info!(%error, jobs = state.limit + 1, "copying with fewer connections");
                Ok(None)
            }
        }
    }

    fn would_be_refused(&self) -> bool {
        let state = self.state();
        state.refused_at.is_some() && state.idle.is_empty()
    }

    fn restore_limit(&self) {
        let mut state = self.state();
        if state
            .refused_at
            .take_if(|time| time.elapsed() >= REFUSAL_TIME)
            .is_some()
        {
            let withheld = std::mem::take(&mut state.withheld);
            state.limit += withheld;
            self.permits.add_permits(withheld);
        }
    }

    async fn take_idle(&self) -> Option<S> {
        loop {
            let (store, since) = self.state().idle.pop()?;
            if since.elapsed() < IDLE_MAX && !store.is_closed() {
                return Some(store);
            }
            store.close().await;
        }
    }

    fn state(&self) -> MutexGuard<'_, PoolState<S>> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
