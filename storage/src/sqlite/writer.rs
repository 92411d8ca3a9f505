//! The one task that writes: everything that waits goes into one transaction, and so shares its sync.

use std::{sync::Arc, time::Duration};

use rand::RngExt;
use sqlx::{Connection, SqliteConnection};

use super::{
    fault,
    file::Place,
    rows::{self, Touched},
};
use crate::{
    Answer, Event, StoreErrorKind,
    database::{Alive, Head, Job, Jobs, Shared, refuse},
    memory::wall_ms,
    state::apply,
};

/// Pauses between two tries while another process writes.
const PAUSE_MIN: Duration = Duration::from_millis(1);
const PAUSE_MAX: Duration = Duration::from_millis(50);

/// How often a store that takes no writes is tried again.
const PROBE: Duration = Duration::from_secs(1);

/// What a transaction has done.
struct Done {
    answers: Vec<Vec<Answer>>,
    head: Head,
    /// Whether it changed anything.
    changed: bool,
    /// What has changed since this process last told, by whomever.
    news: Vec<(u64, Event)>,
}

/// Why a transaction was not done.
enum Undone {
    /// Nothing of it stays.
    Before(sqlx::Error),
    /// The commit failed: what a restart finds is not known.
    AtCommit(sqlx::Error),
}

impl From<sqlx::Error> for Undone {
    fn from(error: sqlx::Error) -> Self {
        Self::Before(error)
    }
}

pub(super) struct Writer {
    connection: SqliteConnection,
    jobs: Jobs,
    shared: Arc<Shared>,
    place: Place,
    busy_timeout: Duration,
}

impl Writer {
    pub(super) fn new(
        connection: SqliteConnection,
        jobs: Jobs,
        (shared, place): (Arc<Shared>, Place),
        busy_timeout: Duration,
    ) -> Self {
        Self {
            connection,
            jobs,
            shared,
            place,
            busy_timeout,
        }
    }

    /// Writes until the store is closed and everything that was taken is answered.
    pub(super) async fn run(mut self) {
        let _alive = Alive(self.shared.clone());
        loop {
            // An empty batch asks whether writes are taken again.
            let wait = self.shared.is_blocked().then_some(PROBE);
            let Some(batch) = self.jobs.next(wait).await else {
                break;
            };
            self.serve(batch).await;
        }
        if let Err(error) = self.connection.close().await {
            tracing::warn!(%error, "the database was not closed in order");
        }
    }

    async fn serve(&mut self, mut batch: Vec<Job>) {
        if let Err(error) = self.shared.is_sound() {
            refuse(batch, error.kind(), &error.to_string());
            return;
        }
        if let Err(error) = self.begin(&mut batch).await {
            let error = fault::explain(error, "written");
            if error.kind() == StoreErrorKind::Stopped {
                self.shared.stop(&error);
            } else {
                self.shared.set_blocked(Some(error.to_string()));
            }
            refuse(batch, error.kind(), &error.to_string());
            return;
        }
        let undone = match self.transact(&batch).await {
            Ok(done) => return self.finish(batch, done).await,
            Err(undone) => undone,
        };
        // Where SQLite has rolled it back by itself, this fails, and that is well.
        if let Err(error) = sqlx::query("ROLLBACK").execute(&mut self.connection).await {
            tracing::debug!(%error, "there was nothing to roll back");
        }
        let (error, at_commit) = match undone {
            Undone::Before(error) => (error, false),
            Undone::AtCommit(error) => (error, true),
        };
        if fault::is_disk_full(&error) {
            self.recycle_log().await;
        }
        let error = fault::explain(error, "written");
        if error.kind() != StoreErrorKind::Stopped {
            self.shared.set_blocked(Some(error.to_string()));
            refuse(batch, error.kind(), &error.to_string());
            return;
        }
        // I7: after a write or a sync has failed, nobody is answered well, and the file is not written again.
        self.shared.stop(&error);
        let kind = if at_commit {
            StoreErrorKind::Unknown
        } else {
            StoreErrorKind::Stopped
        };
        refuse(batch, kind, &error.to_string());
    }

    /// I8: after a checkpoint the next transaction reuses the write-ahead log from its start, so leases are renewed without new
    /// disk space. SQLite by itself checkpoints only once the log has grown to 1,000 pages.
    async fn recycle_log(&mut self) {
        let checkpoint = sqlx::query("PRAGMA wal_checkpoint(PASSIVE)");
        if let Err(error) = checkpoint.execute(&mut self.connection).await {
            let error = fault::explain(error, "written");
            // I7: as after any other failed write or sync.
            if error.kind() == StoreErrorKind::Stopped {
                self.shared.stop(&error);
            }
        }
    }

    /// Takes the database's one right to write. Who has waited too long for it is told so.
    async fn begin(&mut self, batch: &mut Vec<Job>) -> sqlx::Result<()> {
        let mut pause = PAUSE_MIN;
        loop {
            let begun = sqlx::query("BEGIN IMMEDIATE").execute(&mut self.connection);
            let Err(error) = begun.await else {
                return Ok(());
            };
            if !fault::is_busy(&error) {
                return Err(error);
            }
            let (waiting, late) = std::mem::take(batch)
                .into_iter()
                .partition(|job| job.since.elapsed() < self.busy_timeout);
            *batch = waiting;
            let message = "the database is busy with another process";
            refuse(late, StoreErrorKind::Unavailable, message);
            if batch.is_empty() {
                return Err(error);
            }
            let jittered = pause.mul_f64(rand::rng().random_range(0.5..=1.0));
            tokio::time::sleep(jittered).await;
            pause = (pause * 2).min(PAUSE_MAX);
        }
    }

    async fn transact(&mut self, batch: &[Job]) -> Result<Done, Undone> {
        let connection = &mut self.connection;
        let head = rows::head(connection).await?;
        let known = self.shared.seen().next_change;
        let mut news = if head.next_change > known {
            rows::changes(connection, known).await?
        } else {
            Vec::new()
        };
        // Store time is the highest that anybody has written, this process has seen, or the clock says.
        let now_ms = wall_ms().max(self.shared.now_ms());
        let mut touched = Touched::new(head);
        let mut answers = Vec::with_capacity(batch.len());
        for job in batch {
            let mut answered = Vec::with_capacity(job.operations.len());
            for operation in &job.operations {
                touched.fetch(connection, operation).await?;
                let at = touched.head().next_change;
                let (answer, events) = apply(&mut touched, now_ms, operation);
                touched.flush(connection, &events).await?;
                news.extend((at..).zip(events));
                answered.push(answer);
            }
            answers.push(answered);
        }
        let changed = touched.finish(connection).await?;
        // I1: with `synchronous` at full, the log is synced when this returns.
        let committed = sqlx::query("COMMIT").execute(&mut *connection).await;
        committed.map_err(Undone::AtCommit)?;
        Ok(Done {
            answers,
            head: touched.head(),
            changed,
            news,
        })
    }

    async fn finish(&mut self, batch: Vec<Job>, done: Done) {
        if done.changed
            && let Err(error) = self.place.is_in_place().await
        {
            // I1: it is in a file that nobody will find again.
            self.shared.stop(&error);
            refuse(batch, StoreErrorKind::Unknown, &error.to_string());
            return;
        }
        self.shared.set_blocked(None);
        self.shared.announce(done.head, done.news);
        for (job, answers) in batch.into_iter().zip(done.answers) {
            job.answer(Ok(answers));
        }
    }
}
