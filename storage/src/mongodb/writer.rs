//! The node's single writer task, which commits all queued calls in one transaction.
//!
//! MongoDB keeps the transaction of a client that died open for a minute, during which no node could
//! renew its leases. Writers therefore register their sessions, and one that is blocked while nothing
//! commits ends the transactions of the others. That is always safe: an aborted transaction has no
//! effect, and a living owner runs it again.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use bson::{Bson, DateTime, doc};
use rand::RngExt as _;

use super::{
    MongodbStoreState,
    documents::{META, WRITERS, number},
    session::{MongodbSession, MongodbStoreError, within},
    write::{self, BatchOutcome},
};
use crate::{
    StoreError, StoreErrorKind,
    database::{
        DatabaseWriteJob, DatabaseWriteReceiver, StopOnPanicGuard, TRANSACTION_TIMEOUT, fail_batch,
        first_attempt_timeout,
    },
};

/// Interval at which an unreachable server is retried.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum backoff before retrying a transaction after a conflict.
const BACKOFF_MAX: Duration = Duration::from_millis(40);
/// How long another node may hold the lock without committing.
const STALLED_AFTER: Duration = Duration::from_secs(2);
/// How often a session's registration is renewed. It expires after twice that time.
const REGISTRATION_INTERVAL: Duration = Duration::from_hours(1);
const WRITE_CONFLICT: i32 = 112;

enum BatchFailure {
    /// The transaction had no effect.
    Aborted(MongodbStoreError),
    /// The commit was not acknowledged, so its outcome is unknown.
    InDoubt(MongodbStoreError),
}

pub(super) struct MongodbWriter {
    state: Arc<MongodbStoreState>,
    /// Dropped when a command is abandoned, because its transaction is then in an unknown state.
    session: Option<MongodbSession>,
    registered_at: Option<Instant>,
    /// The number of commits seen at the last conflict, and since when it has been the same.
    progress: Option<(u64, Instant)>,
    /// How long the last batch took.
    last_write_time: Duration,
}

impl MongodbWriter {
    pub(super) fn new(state: Arc<MongodbStoreState>, session: MongodbSession) -> Self {
        Self {
            state,
            session: Some(session),
            registered_at: None,
            progress: None,
            last_write_time: Duration::ZERO,
        }
    }

    /// Runs until the store is closed and every accepted call has been answered.
    pub(super) async fn run(mut self, mut jobs: DatabaseWriteReceiver) {
        let shared = self.state.shared.clone();
        let _panic_guard = StopOnPanicGuard(shared.clone());
        while let Some(batch) = jobs.next_batch(Some(PROBE_INTERVAL)).await {
            // While the database is silent, an empty transaction tests whether it takes writes.
            if !batch.is_empty() || shared.is_blocked() || shared.health().age > 2 * PROBE_INTERVAL
            {
                self.write_batch(batch).await;
            }
        }
    }

    async fn write_batch(&mut self, batch: Vec<DatabaseWriteJob>) {
        let shared = self.state.shared.clone();
        if let Err(error) = shared.check_running() {
            return fail_batch(batch, error.kind(), &error.to_string());
        }

        let started = Instant::now();
        let limit = first_attempt_timeout(self.last_write_time);
        let mut attempt = self.transact(&batch, limit).await;
        if limit < TRANSACTION_TIMEOUT
            && matches!(
                attempt,
                Err(BatchFailure::Aborted(MongodbStoreError::Timeout))
            )
        {
            attempt = self.transact(&batch, TRANSACTION_TIMEOUT).await;
        }
        self.last_write_time = started.elapsed();

        let (error, is_in_doubt) = match attempt {
            Ok(outcome) => {
                shared.set_blocked(None);
                shared.set_clock(outcome.meta.clock_ms);
                // If there is a gap, the poller reloads everything.
                self.state.cache.apply(outcome.objects);
                shared.publish_changes(outcome.meta.head, outcome.changes);
                for (job, results) in batch.into_iter().zip(outcome.results) {
                    job.respond(Ok(results));
                }
                return;
            }
            Err(BatchFailure::Aborted(error)) => (StoreError::from(error), false),
            Err(BatchFailure::InDoubt(error)) => (StoreError::from(error), true),
        };
        shared.record_write_failure(&error);
        let kind = if is_in_doubt {
            StoreErrorKind::Unknown
        } else {
            error.kind()
        };
        fail_batch(batch, kind, &error.to_string());
    }

    async fn transact(
        &mut self,
        batch: &[DatabaseWriteJob],
        limit: Duration,
    ) -> Result<BatchOutcome, BatchFailure> {
        let started = Instant::now();
        loop {
            let mut session = within(TRANSACTION_TIMEOUT, self.registered_session())
                .await
                .map_err(BatchFailure::Aborted)?;
            let prepared = within(
                limit,
                write::prepare(&mut session, self.state.shared.head(), batch),
            )
            .await;
            let error = match prepared {
                Ok(outcome) => match commit(&mut session, limit).await {
                    Ok(()) => {
                        (self.session, self.progress) = (Some(session), None);
                        return Ok(outcome);
                    }
                    Err(BatchFailure::Aborted(error)) => error,
                    Err(in_doubt) => return Err(in_doubt),
                },
                Err(error) => error,
            };
            if !error.is_transient() || started.elapsed() > TRANSACTION_TIMEOUT {
                // Dropping the session aborts its transaction.
                return Err(BatchFailure::Aborted(error));
            }
            let recovery = async {
                session.abort().await;
                if error.code() == Some(WRITE_CONFLICT) {
                    self.end_stalled_transactions(&mut session).await?;
                }
                Ok(())
            };
            within(TRANSACTION_TIMEOUT, recovery)
                .await
                .map_err(BatchFailure::Aborted)?;
            if error.code() != Some(WRITE_CONFLICT) {
                self.registered_at = None;
            }
            self.session = Some(session);
            let pause = BACKOFF_MAX.mul_f64(rand::rng().random_range(0.05..=1.0));
            tokio::time::sleep(pause).await;
        }
    }

    /// Takes the session, after making sure that other nodes can find it.
    ///
    /// The registration does not wait for a majority, which can take seconds after a failover. The
    /// next commit makes it durable, and a failover before that makes the session register again.
    async fn registered_session(&mut self) -> Result<MongodbSession, MongodbStoreError> {
        let mut session = if let Some(session) = self.session.take() {
            session
        } else {
            self.registered_at = None;
            MongodbSession::start(&self.state.database).await?
        };
        if self
            .registered_at
            .is_none_or(|time| time.elapsed() > REGISTRATION_INTERVAL)
        {
            let update = doc! {"q": {"_id": session.id()}, "u": {"$currentDate": {"at": true}}, "upsert": true};
            session
                .run(doc! {"update": WRITERS, "updates": [update], "writeConcern": {"w": 1}})
                .await?;
            let expiry_ms = self
                .state
                .shared
                .now_ms()
                .saturating_sub(2 * REGISTRATION_INTERVAL.as_millis() as u64);
            let expired = doc! {"q": {"at": {"$lt": DateTime::from_millis(expiry_ms.cast_signed())}}, "limit": 0};
            session
                .run(doc! {"delete": WRITERS, "deletes": [expired], "writeConcern": {"w": 1}})
                .await?;
            self.registered_at = Some(Instant::now());
        }
        Ok(session)
    }

    async fn end_stalled_transactions(
        &mut self,
        session: &mut MongodbSession,
    ) -> Result<(), MongodbStoreError> {
        let meta = session.query(doc! {"find": META}).await?.pop();
        let commits = meta
            .and_then(|meta| number(&meta, "transactions").ok())
            .unwrap_or(0);
        let (seen, since) = *self.progress.get_or_insert((commits, Instant::now()));
        if seen == commits && since.elapsed() < STALLED_AFTER {
            return Ok(());
        }
        self.progress = Some((commits, Instant::now()));
        if seen == commits {
            tracing::warn!(
                "another node has stalled while writing to the metadata database; ending its transaction"
            );
            let others = session
                .query(doc! {"find": WRITERS, "filter": {"_id": {"$ne": session.id()}}})
                .await?;
            let ids: Vec<Bson> = others
                .into_iter()
                .filter_map(|mut writer| writer.remove("_id"))
                .collect();
            // An empty list would mean all of the user's sessions.
            if !ids.is_empty() {
                session.run(doc! {"killSessions": ids}).await?;
            }
        }
        Ok(())
    }
}

/// Commits, asking again while the result is unknown.
async fn commit(session: &mut MongodbSession, mut limit: Duration) -> Result<(), BatchFailure> {
    let started = Instant::now();
    loop {
        match within(limit, session.commit()).await {
            Ok(()) => return Ok(()),
            Err(MongodbStoreError::Timeout) if limit < TRANSACTION_TIMEOUT => {
                limit = TRANSACTION_TIMEOUT;
            }
            Err(error)
                if (error.is_commit_unknown() || error.code() == Some(11_601))
                    && started.elapsed() < TRANSACTION_TIMEOUT =>
            {
                tokio::time::sleep(BACKOFF_MAX).await;
            }
            // I1: only `NoSuchTransaction` proves that nothing was committed.
            Err(error) if error.is_transient() && error.code() == Some(251) => {
                return Err(BatchFailure::Aborted(error));
            }
            Err(error) => return Err(BatchFailure::InDoubt(error)),
        }
    }
}
