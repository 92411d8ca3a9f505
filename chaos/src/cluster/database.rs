//! The transactional target of the sinks, and the history it records for each write.
//!
//! The output tables have no unique key, so duplicates stay visible. A trigger logs every change to
//! the sink's committed offset. This shows under which stream and epoch each row was written,
//! regardless of later offsets.

use std::{fs, net::Ipv4Addr, path::Path, sync::Arc, time::Duration};

use serde_json::Value;

use super::TestServers;

mod postgres;
mod sqlite;

/// The tables that the sinks write to, each named after its workflow.
pub(super) const OUTPUT_TABLES: [&str; 2] = ["pushed", "generated"];

const RESTORE_OFFSET: &str = "UPDATE hermod_tokens SET sequence = backup.sequence FROM backup \
    WHERE workflow = 'pushed' AND sink = 'pushed' AND hermod_tokens.stream = backup.stream";

/// A database with a view `TABLE_in_commit_order (seq, xact, key, n)` for each output table, and a
/// table `token_history (serial, xact, workflow, stream, epoch)`. `xact` identifies a transaction.
pub(super) trait SinkDatabase: Send + Sync {
    /// Returns an insert-only sink for an output table.
    fn sink(&self, table: &str) -> Value;

    /// Installs the trigger that logs offset changes. Returns `false` if the offset table does not
    /// exist yet.
    fn install_offset_trigger(&self) -> anyhow::Result<bool>;

    /// Locks `pushed` against writes, and returns after `duration`.
    fn block_writes(&self, duration: Duration) -> anyhow::Result<()>;

    /// Notes how far `pushed` and its offset have come. Rows are only ever added, so that is a backup.
    fn back_up(&self) -> anyhow::Result<()> {
        self.sql(
            "DROP TABLE IF EXISTS backup; CREATE TABLE backup AS SELECT stream, sequence, \
             (SELECT max(seq) FROM pushed_in_commit_order) AS last_row \
             FROM hermod_tokens WHERE workflow = 'pushed' AND sink = 'pushed'",
        )
        .map(drop)
    }

    /// Takes both back to the backup, without closing the sink's connection.
    fn restore(&self) -> anyhow::Result<()>;

    /// Runs SQL statements and returns the rows with tab-separated columns.
    fn sql(&self, statements: &str) -> anyhow::Result<String>;

    /// Dumps the history to files in `dir` for debugging.
    fn dump(&self, dir: &Path) -> anyhow::Result<()> {
        let views = OUTPUT_TABLES.map(|table| format!("{table}_in_commit_order"));
        let views = views.iter().map(String::as_str);
        for table in views.chain(["token_history", "hermod_tokens"]) {
            let rows = self.sql(&format!("SELECT * FROM {table}"))?;
            fs::write(dir.join(format!("{table}.tsv")), rows)?;
        }
        Ok(())
    }
}

/// Creates a database that nodes reach at `host` or through a file in `dir`.
pub(super) fn start(
    servers: TestServers,
    host: Ipv4Addr,
    dir: &Path,
) -> anyhow::Result<Arc<dyn SinkDatabase>> {
    Ok(match servers {
        TestServers::External => {
            let log = dir.join("postgres.log");
            Arc::new(postgres::PostgresDatabase::start(host, &log)?)
        }
        TestServers::Embedded => Arc::new(sqlite::SqliteDatabase::create(dir.join("sink.db"))?),
    })
}
