//! The file in which a node keeps what was.

mod open;
mod rows;

use std::{
    collections::HashMap,
    path::{Path, PathBuf},
};

use sqlx::{Row as _, Sqlite, SqlitePool, Transaction, sqlite::SqliteRow};
use tokio::sync::Mutex;

use crate::{Course, Event, Figures, Grain, KEPT_MS, News, Scope, Subject};

/// Events that are kept at most (I9).
const EVENTS_MAX: i64 = 50_000;

/// The history cannot be kept or read.
#[derive(Debug, thiserror::Error)]
#[error("the history in `{path}`: {source}", path = .path.display())]
pub struct BookError {
    path: PathBuf,
    source: sqlx::Error,
}

/// What was, in a SQLite file that one process has open.
#[derive(Debug)]
pub struct Book {
    path: PathBuf,
    pool: SqlitePool,
    /// The number of each, and the hour that is noted as its last.
    subjects: Mutex<HashMap<Subject, (i64, u64)>>,
    /// When the process before this one last wrote, and whether it has said that it ended.
    before: Option<(u64, bool)>,
}

fn unsigned(row: &SqliteRow, column: &str) -> sqlx::Result<u64> {
    row.try_get::<i64, _>(column).map(i64::cast_unsigned)
}

impl Book {
    /// Opens the file, or makes it. One that is damaged is set aside, and a new one begun: it is no record of messages.
    ///
    /// # Errors
    /// One that a newer version has written is left as it is.
    pub async fn open(path: &Path) -> Result<Self, BookError> {
        let opened = open::open(path).await;
        let (pool, before) = opened.map_err(|source| BookError {
            path: path.to_owned(),
            source,
        })?;
        Ok(Self {
            path: path.to_owned(),
            pool,
            subjects: Mutex::default(),
            before,
        })
    }

    fn told<T>(&self, result: sqlx::Result<T>) -> Result<T, BookError> {
        result.map_err(|source| BookError {
            path: self.path.clone(),
            source,
        })
    }

    /// Returns when the process before this one last wrote, in milliseconds since 1970, and whether it has said that it ended.
    pub fn before(&self) -> Option<(u64, bool)> {
        self.before
    }

    /// Keeps news, all or nothing, and that the node lives.
    pub async fn keep(&self, now_ms: u64, news: &News) -> Result<(), BookError> {
        let kept = self.keep_all(now_ms, news).await;
        if kept.is_err() {
            // Numbers that were taken for new subjects are not there.
            self.subjects.lock().await.clear();
        }
        self.told(kept)
    }

    async fn keep_all(&self, now_ms: u64, news: &News) -> sqlx::Result<()> {
        let mut transaction = self.pool.begin_with("BEGIN IMMEDIATE").await?;
        let mut figures = Vec::with_capacity(news.figures.len());
        for ((subject, at_ms), values) in &news.figures {
            let at = at_ms / 1_000;
            let id = self.id_of(&mut transaction, subject, at).await?;
            figures.push((at, id, *values));
        }
        figures.sort_unstable_by_key(|(at, id, _)| (*at, *id));
        rows::add_figures(&mut transaction, &figures).await?;
        rows::put_events(&mut transaction, &news.events).await?;
        let alive = "UPDATE node SET alive_ms = ?1, stopped = 0";
        let alive = sqlx::query(alive).bind(now_ms.cast_signed());
        alive.execute(&mut *transaction).await?;
        transaction.commit().await
    }

    /// Returns the number of a subject that has figures at a time, in seconds since 1970.
    async fn id_of(
        &self,
        transaction: &mut Transaction<'_, Sqlite>,
        subject: &Subject,
        at: u64,
    ) -> sqlx::Result<i64> {
        const SQL: &str = "INSERT INTO subjects (workflow, source, sink, last_hour) VALUES (?1, ?2, ?3, ?4) \
                           ON CONFLICT DO UPDATE SET last_hour = MAX(last_hour, ?4) RETURNING id";
        let hour = at - at % Grain::Hour.seconds();
        let mut known = self.subjects.lock().await;
        if let Some((id, _)) = known.get(subject).filter(|(_, noted)| *noted >= hour) {
            return Ok(*id);
        }
        let id = sqlx::query_scalar(SQL)
            .bind(&subject.workflow)
            .bind(&subject.source)
            .bind(&subject.sink)
            .bind(hour.cast_signed())
            .fetch_one(&mut **transaction)
            .await?;
        known.insert(subject.clone(), (id, hour));
        Ok(id)
    }

    /// Says that the node lives: what comes next would otherwise count it as away since it last kept something.
    pub async fn lives(&self, now_ms: u64) -> Result<(), BookError> {
        let alive = sqlx::query("UPDATE node SET alive_ms = ?1, stopped = 0");
        let alive = alive.bind(now_ms.cast_signed()).execute(&self.pool).await;
        self.told(alive).map(drop)
    }

    /// Says that the node ends, as it should.
    pub async fn close(&self, now_ms: u64) -> Result<(), BookError> {
        let stopped = sqlx::query("UPDATE node SET alive_ms = ?1, stopped = 1");
        let stopped = stopped.bind(now_ms.cast_signed()).execute(&self.pool).await;
        self.pool.close().await;
        self.told(stopped).map(drop)
    }

    /// Brings the coarser figures up to date with the finer ones.
    pub async fn coarsen(&self) -> Result<(), BookError> {
        for pair in Grain::ALL.windows(2) {
            if let [fine, coarse] = pair {
                self.told(rows::coarsen(&self.pool, *fine, *coarse).await)?;
            }
        }
        Ok(())
    }

    /// Lets go of what is too old.
    pub async fn forget(&self, now_ms: u64) -> Result<(), BookError> {
        self.told(self.forget_all(now_ms).await)
    }

    async fn forget_all(&self, now_ms: u64) -> sqlx::Result<()> {
        let subjects: i64 = sqlx::query_scalar("SELECT COUNT(*) FROM subjects")
            .fetch_one(&self.pool)
            .await?;
        let first_of = |grain: Grain| {
            (now_ms / 1_000).saturating_sub(grain.kept_among(subjects.cast_unsigned()))
        };
        for grain in Grain::ALL {
            rows::forget(&self.pool, grain, first_of(grain).cast_signed()).await?;
        }
        // Hours are kept longest: a subject whose last one is gone has no figures.
        let first_hour = first_of(Grain::Hour);
        let mut known = self.subjects.lock().await;
        known.retain(|_, (_, hour)| *hour >= first_hour);
        drop(known);
        let gone = sqlx::query("DELETE FROM subjects WHERE last_hour < ?1");
        let gone = gone.bind(first_hour.cast_signed());
        gone.execute(&self.pool).await?;
        let old = "DELETE FROM events WHERE at_ms < ?1 OR at_ms < \
                   (SELECT at_ms FROM events ORDER BY at_ms DESC LIMIT 1 OFFSET ?2)";
        let old = sqlx::query(old).bind(now_ms.saturating_sub(KEPT_MS).cast_signed());
        old.bind(EVENTS_MAX).execute(&self.pool).await?;
        Ok(())
    }

    /// Returns figures over a time.
    pub async fn course(
        &self,
        scope: &Scope,
        (from_ms, until_ms): (u64, u64),
        grain: Grain,
    ) -> Result<Course, BookError> {
        let mut course = Course::empty(from_ms, until_ms, grain);
        let found = rows::figures(&self.pool, scope, &course, grain).await;
        for (sink, at_ms, figures) in self.told(found)? {
            let is_part = matches!(scope, Scope::Workflow(_)) && !sink.is_empty();
            course.put(at_ms, is_part.then_some(sink.as_str()), &figures);
        }
        course.fill_sinks();
        Ok(course)
    }

    /// Returns what has happened in a time, the newest first: of one workflow, or of all.
    pub async fn events(
        &self,
        workflow: Option<&str>,
        (from_ms, until_ms): (u64, u64),
        limit: usize,
    ) -> Result<Vec<Event>, BookError> {
        const SQL: &str = "SELECT document FROM events WHERE at_ms < ?2 \
                           AND (until_ms IS NULL OR until_ms >= ?1) \
                           AND (?3 IS NULL OR workflow = ?3 OR workflow = '') \
                           ORDER BY at_ms DESC LIMIT ?4";
        let bound = |ms: u64| i64::try_from(ms).unwrap_or(i64::MAX);
        let found = sqlx::query_scalar::<_, String>(SQL)
            .bind(bound(from_ms))
            .bind(bound(until_ms))
            .bind(workflow)
            .bind(bound(limit as u64))
            .fetch_all(&self.pool)
            .await;
        let found = self.told(found)?.into_iter();
        // What a newer version has written may be of a kind that is not known here.
        Ok(found
            .filter_map(|document| serde_json::from_str(&document).ok())
            .collect())
    }
}

fn figures_of(row: &SqliteRow) -> sqlx::Result<Figures> {
    Ok(Figures {
        taken: unsigned(row, "taken")?,
        delivered: unsigned(row, "delivered")?,
        waiting: unsigned(row, "waiting")?,
        lag_ms: unsigned(row, "lag_ms")?,
        errors: unsigned(row, "errors")?,
        dead_letters: unsigned(row, "dead_letters")?,
        latency_us: unsigned(row, "latency_us")?,
        free_bytes: unsigned(row, "free_bytes")?,
        total_bytes: unsigned(row, "total_bytes")?,
    })
}

#[cfg(test)]
mod tests;
