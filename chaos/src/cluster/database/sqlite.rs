//! A SQLite file that the sinks of all nodes share.
//!
//! SQLite has one writer at a time, so row IDs follow commit order. It has no transaction IDs, but
//! the sink updates its offset last, so a row belongs to the first offset update after it.

use std::{path::PathBuf, time::Duration};

use serde_json::{Value, json};
use sqlx::{
    AssertSqlSafe, Connection as _, Executor as _, Row as _, SqliteConnection,
    sqlite::{SqliteConnectOptions, SqliteJournalMode, SqliteRow},
};

use super::{OUTPUT_TABLES, RESTORE_OFFSET, SinkDatabase};
use crate::cluster::OPERATION_TIMEOUT;

const TABLES: &str = r#"
CREATE TABLE pushed ("key" TEXT NOT NULL, n INTEGER NOT NULL) STRICT;
CREATE TABLE generated ("index" INTEGER NOT NULL) STRICT;
CREATE TABLE token_history (serial INTEGER PRIMARY KEY, xact INTEGER AS (serial + 0),
    workflow TEXT NOT NULL, stream TEXT NOT NULL, epoch INTEGER NOT NULL, last_row INTEGER);
CREATE INDEX token_history_by_row ON token_history (workflow, last_row, serial);
"#;

const NOTE_TOKEN: &str = "\
INSERT INTO token_history (workflow, stream, epoch, last_row) VALUES (NEW.workflow, NEW.stream, NEW.epoch,
    CASE NEW.workflow WHEN 'pushed' THEN (SELECT max(rowid) FROM pushed) ELSE (SELECT max(rowid) FROM generated) END)";

pub(super) struct SqliteDatabase {
    path: PathBuf,
}

impl SqliteDatabase {
    /// Creates the file and its tables.
    pub(super) fn create(path: PathBuf) -> anyhow::Result<Self> {
        let database = Self { path };
        database.sql(TABLES)?;
        for (table, columns) in OUTPUT_TABLES
            .iter()
            .zip(["key, n", "'g' AS key, \"index\" AS n"])
        {
            database.sql(&format!(
                "CREATE VIEW {table}_in_commit_order AS SELECT rowid AS seq, coalesce((
                    SELECT serial FROM token_history WHERE workflow = '{table}' AND last_row >= {table}.rowid
                    ORDER BY last_row, serial LIMIT 1), 0) AS xact, {columns} FROM {table} ORDER BY rowid"
            ))?;
        }
        Ok(database)
    }

    /// Runs statements on a new connection, which stays open for `linger` afterward.
    fn execute(&self, statements: &str, linger: Duration) -> anyhow::Result<Vec<SqliteRow>> {
        let options = SqliteConnectOptions::new()
            .filename(&self.path)
            .create_if_missing(true)
            .journal_mode(SqliteJournalMode::Wal)
            .busy_timeout(OPERATION_TIMEOUT);
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .build()?;
        runtime.block_on(async {
            let mut connection = SqliteConnection::connect_with(&options).await?;
            let statements = sqlx::raw_sql(AssertSqlSafe(statements.to_owned()));
            let rows = connection.fetch_all(statements).await?;
            tokio::time::sleep(linger).await;
            connection.close().await?;
            Ok(rows)
        })
    }
}

impl SinkDatabase for SqliteDatabase {
    fn sink(&self, table: &str) -> Value {
        json!({
            "id": table,
            "type": "sqlite",
            "config": {"path": self.path, "table": table, "mapping": "auto", "on_new_column": "ignore"},
        })
    }

    fn install_offset_trigger(&self) -> anyhow::Result<bool> {
        let lookup = "SELECT name FROM sqlite_schema WHERE name = 'hermod_tokens'";
        if self.sql(lookup)?.is_empty() {
            return Ok(false);
        }
        for event in ["INSERT", "UPDATE"] {
            self.sql(&format!(
                "CREATE TRIGGER note_token_{event} AFTER {event} ON hermod_tokens BEGIN {NOTE_TOKEN}; END"
            ))?;
        }
        Ok(true)
    }

    fn block_writes(&self, duration: Duration) -> anyhow::Result<()> {
        self.execute("BEGIN IMMEDIATE", duration).map(drop)
    }

    fn restore(&self) -> anyhow::Result<()> {
        self.sql(&format!(
            "BEGIN IMMEDIATE; {RESTORE_OFFSET}; DELETE FROM pushed WHERE rowid > (SELECT max(last_row) FROM backup);
            DELETE FROM token_history WHERE workflow = 'pushed' AND last_row > (SELECT max(last_row) FROM backup); COMMIT"
        ))
        .map(drop)
    }

    fn sql(&self, statements: &str) -> anyhow::Result<String> {
        let mut text = String::new();
        for row in self.execute(statements, Duration::ZERO)? {
            for index in 0..row.len() {
                let value: Option<&[u8]> = row.try_get_unchecked(index)?;
                text += &String::from_utf8_lossy(value.unwrap_or_default());
                text.push(if index + 1 < row.len() { '\t' } else { '\n' });
            }
        }
        Ok(text)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;
    use crate::cluster::effects::SinkEffects;

    #[test]
    fn i5_attributes_each_row_to_the_epoch_that_committed_it() {
        let dir = tempfile::tempdir().unwrap();
        let database = SqliteDatabase::create(dir.path().join("sink.db")).unwrap();
        assert!(!database.install_offset_trigger().unwrap());
        let offsets = "CREATE TABLE hermod_tokens (workflow, stream, epoch)";
        database.sql(offsets).unwrap();
        assert!(database.install_offset_trigger().unwrap());
        let writes = "
            INSERT INTO hermod_tokens VALUES ('generated', 'a', 5);
            INSERT INTO generated VALUES (0), (1); UPDATE hermod_tokens SET epoch = 5;
            INSERT INTO generated VALUES (2); UPDATE hermod_tokens SET epoch = 6;
            INSERT INTO generated VALUES (3), (4); UPDATE hermod_tokens SET epoch = 5;
            INSERT INTO generated VALUES (5);";
        database.sql(writes).unwrap();
        let effects = SinkEffects::read(&database, "generated").unwrap();
        let verdict = effects.verify_generated(&HashSet::new());
        assert_eq!((verdict.delivered, verdict.stale), (6, 3));
    }
}
