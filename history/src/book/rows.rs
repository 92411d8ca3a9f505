//! Rows of figures and events.

use sqlx::{AssertSqlSafe, QueryBuilder, Row as _, Sqlite, SqlitePool, Transaction};

use super::{figures_of, unsigned};
use crate::{Course, Event, Figures, Grain, Scope};

/// Rows in one statement.
const ROWS: usize = 200;

/// Each figure, as two steps become one.
const TOGETHER: &str = "SUM(taken) AS taken, SUM(delivered) AS delivered, MAX(waiting) AS waiting, \
    MAX(lag_ms) AS lag_ms, SUM(errors) AS errors, SUM(dead_letters) AS dead_letters, \
    SUM(latency_us * delivered) / MAX(SUM(delivered), 1) AS latency_us, \
    COALESCE(MIN(NULLIF(free_bytes, 0)), 0) AS free_bytes, MAX(total_bytes) AS total_bytes";

/// Adds to the finest figures: each by the beginning of its step, in seconds since 1970, and the number of its subject.
pub(super) async fn add_figures(
    transaction: &mut Transaction<'_, Sqlite>,
    figures: &[(u64, i64, Figures)],
) -> sqlx::Result<()> {
    for some in figures.chunks(ROWS) {
        let mut insert = QueryBuilder::<Sqlite>::new("INSERT INTO figures ");
        insert.push_values(some, |mut row, (at, subject, figures)| {
            let Figures {
                taken,
                delivered,
                waiting,
                lag_ms,
                errors,
                dead_letters,
                latency_us,
                free_bytes,
                total_bytes,
            } = figures;
            row.push_bind(Grain::TenSeconds.number())
                .push_bind(at.cast_signed())
                .push_bind(*subject);
            for value in [
                taken,
                delivered,
                waiting,
                lag_ms,
                errors,
                dead_letters,
                latency_us,
                free_bytes,
                total_bytes,
            ] {
                row.push_bind(value.cast_signed());
            }
        });
        // Every right side sees the row as it was.
        insert.push(
            " ON CONFLICT (grain, at, subject) DO UPDATE SET taken = taken + excluded.taken, \
             delivered = delivered + excluded.delivered, waiting = MAX(waiting, excluded.waiting), \
             lag_ms = MAX(lag_ms, excluded.lag_ms), errors = errors + excluded.errors, \
             dead_letters = dead_letters + excluded.dead_letters, \
             latency_us = (latency_us * delivered + excluded.latency_us * excluded.delivered) \
             / MAX(delivered + excluded.delivered, 1), \
             free_bytes = MIN(free_bytes, excluded.free_bytes), total_bytes = excluded.total_bytes",
        );
        insert.build().execute(&mut **transaction).await?;
    }
    Ok(())
}

/// Puts events, each in the place of what is kept of it.
pub(super) async fn put_events(
    transaction: &mut Transaction<'_, Sqlite>,
    events: &[Event],
) -> sqlx::Result<()> {
    const SQL: &str = "INSERT OR REPLACE INTO events VALUES (?1, ?2, ?3, ?4, ?5, ?6)";
    for event in events {
        let encoded = |error: serde_json::Error| sqlx::Error::Encode(error.into());
        let document = serde_json::to_string(event).map_err(encoded)?;
        let kind = serde_json::to_value(event.kind).map_err(encoded)?;
        sqlx::query(SQL)
            .bind(event.at_ms.cast_signed())
            .bind(kind.as_str().unwrap_or_default())
            .bind(&event.workflow)
            .bind(&event.part)
            .bind(event.until_ms.map(u64::cast_signed))
            .bind(document)
            .execute(&mut **transaction)
            .await?;
    }
    Ok(())
}

/// Makes coarse figures of fine ones, from the last coarse step on.
pub(super) async fn coarsen(pool: &SqlitePool, fine: Grain, coarse: Grain) -> sqlx::Result<()> {
    const LAST: &str = "SELECT COALESCE(MAX(at), 0) FROM figures WHERE grain = ?1";
    let last: i64 = sqlx::query_scalar(LAST)
        .bind(coarse.number())
        .fetch_one(pool)
        .await?;
    let sql = format!(
        "INSERT OR REPLACE INTO figures SELECT ?2, at / ?3 * ?3, subject, {TOGETHER} \
         FROM figures WHERE grain = ?1 AND at >= ?4 GROUP BY at / ?3, subject"
    );
    sqlx::query(AssertSqlSafe(sql))
        .bind(fine.number())
        .bind(coarse.number())
        .bind(coarse.seconds().cast_signed())
        .bind(last)
        .execute(pool)
        .await
        .map(drop)
}

/// Removes figures from before a time, in seconds since 1970.
pub(super) async fn forget(pool: &SqlitePool, grain: Grain, first: i64) -> sqlx::Result<()> {
    const SQL: &str = "DELETE FROM figures WHERE grain = ?1 AND at < ?2";
    let forget = sqlx::query(SQL).bind(grain.number()).bind(first);
    forget.execute(pool).await.map(drop)
}

/// Reads the figures of a course: whose they are, when the step began in milliseconds since 1970, and what they are.
pub(super) async fn figures(
    pool: &SqlitePool,
    scope: &Scope,
    course: &Course,
    grain: Grain,
) -> sqlx::Result<Vec<(String, u64, Figures)>> {
    let (which, id) = match scope {
        Scope::All => ("workflow = ?4", ""),
        Scope::Workflow(id) => ("workflow = ?4 AND ?4 <> ''", id.as_str()),
        Scope::Source(id) => ("source = ?4 AND ?4 <> ''", id.as_str()),
        Scope::Sink(id) => ("sink = ?4 AND ?4 <> ''", id.as_str()),
    };
    // What waits in several workflows waits together.
    let together = TOGETHER.replace("MAX(waiting)", "SUM(waiting)");
    // Each row is looked up by its key, so that those of other subjects are not read.
    let sql = format!(
        "WITH RECURSIVE steps (step) AS \
         (SELECT ?2 WHERE ?2 < ?3 UNION ALL SELECT step + ?5 FROM steps WHERE step + ?5 < ?3), \
         meant AS MATERIALIZED (SELECT id, sink FROM subjects WHERE {which}) \
         SELECT sink, at, {together} FROM steps CROSS JOIN meant CROSS JOIN figures \
         ON grain = ?1 AND at = step AND subject = meant.id GROUP BY sink, at"
    );
    let from = course.from_ms / 1_000;
    let until = from + course.steps() as u64 * grain.seconds();
    let rows = sqlx::query(AssertSqlSafe(sql))
        .bind(grain.number())
        .bind(from.cast_signed())
        .bind(until.cast_signed())
        .bind(id)
        .bind(grain.seconds().cast_signed())
        .fetch_all(pool)
        .await?;
    let read = rows.iter().map(|row| {
        let at_ms = unsigned(row, "at")? * 1_000;
        Ok((row.try_get("sink")?, at_ms, figures_of(row)?))
    });
    read.collect()
}
