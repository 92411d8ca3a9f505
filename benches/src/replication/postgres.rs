//! PostgreSQL to PostgreSQL, beside `CREATE SUBSCRIPTION`.

use std::{
    path::Path,
    process::{Command, Stdio},
    time::Instant,
};

use anyhow::{Context as _, ensure};
use hermod_testkit::{DatabaseServer as _, PostgresTestServer};
use serde_json::json;

use super::{
    copy::{RunningHermod, SnapshotResult, check_copies, query},
    polling::{PolledServer as _, wait_for},
};
use crate::tool;

/// Sums a hash of each row.
pub(crate) const CHECKSUM: &str = "SELECT sum(('x' || left(md5(concat_ws('|', id, quantity, amount, \
    extract(epoch FROM placed)::bigint, note, detail)), 8))::bit(32)::bigint) FROM orders";

pub(crate) const ORDERS: &str = "CREATE TABLE orders (id bigint PRIMARY KEY, quantity int, \
                      amount numeric(12,2), placed timestamptz, note text, detail jsonb)";

/// Keeps the reference's finished copy from being vacuumed in Hermod's time.
pub(super) const STOP_AUTOVACUUM: &str = "ALTER TABLE orders SET (autovacuum_enabled = off)";

const ACCOUNTS_SUM: &str = "SELECT sum(abalance) FROM pgbench_accounts";

/// Returns a query that generates rows for [`ORDERS`].
pub(crate) fn order_rows(rows: u64) -> String {
    format!(
        "SELECT n, n % 100, n % 100000 / 100.0, timestamptz '2026-01-01' + n * interval '1 s', \
         md5(n::text) || md5((n + 1)::text), jsonb_build_object('lot', n % 1000) \
         FROM generate_series(1, {rows}) n"
    )
}

/// A source server, and a target server with the databases `theirs` and `ours`.
pub(super) struct SubscriptionRace<'a> {
    source: PostgresTestServer,
    target: PostgresTestServer,
    binary: &'a Path,
    dir: &'a Path,
}

impl<'a> SubscriptionRace<'a> {
    pub(super) fn new(binary: &'a Path, dir: &'a Path) -> Self {
        let settings = [
            ("max_wal_size", "16GB"),
            // Otherwise a subscription's worker can take 5 s to start.
            ("wal_retrieve_retry_interval", "50ms"),
            // Otherwise the second copy would reuse the WAL files that the first had to create.
            ("wal_recycle", "off"),
            ("wal_level", "logical"),
        ];
        let target = PostgresTestServer::start_with(&settings[..3]);
        target.create("theirs");
        target.create("ours");
        Self {
            source: PostgresTestServer::start_with(&settings),
            target,
            binary,
            dir,
        }
    }

    fn on_target(&self, database: &str, sql: &str) -> anyhow::Result<String> {
        query(&self.target, database, sql)
    }

    /// Subscribes, and waits until the existing rows are copied.
    pub(super) fn subscribe(&self) -> anyhow::Result<()> {
        self.source.psql("CREATE PUBLICATION theirs FOR ALL TABLES");
        let url = self.source.url();
        let create = format!("CREATE SUBSCRIPTION theirs CONNECTION '{url}' PUBLICATION theirs");
        self.on_target("theirs", &create)?;
        let copying = "SELECT count(*) FROM pg_subscription_rel WHERE srsubstate IN ('i', 'd')";
        wait_for(&self.target, "theirs", copying, "0")
    }

    /// Pipes binary COPY data from one server to the other, which stores nothing on the way.
    pub(super) fn pipe(&self) -> anyhow::Result<()> {
        let mut reader = self
            .source
            .client("postgres")
            .args(["-c", "COPY orders TO STDOUT (FORMAT binary)"])
            .stdout(Stdio::piped())
            .spawn()?;
        let loaded = self
            .target
            .client("theirs")
            .args(["-c", "COPY orders FROM STDIN (FORMAT binary)"])
            .stdin(reader.stdout.take().context("`psql` has no output")?)
            .status();
        ensure!(
            reader.wait()?.success() && loaded?.success(),
            "the piped COPY failed"
        );
        Ok(())
    }

    /// Writes out what the servers have changed so far, so that the next copy does not pay for it.
    fn checkpoint(&self) {
        self.source.psql("CHECKPOINT");
        self.target.psql("CHECKPOINT");
    }

    fn start_hermod(&self) -> anyhow::Result<RunningHermod> {
        let source = json!({"connection_string": self.source.url(), "tables": ["public.*"]});
        let sink = json!({"connection_string": self.target.address("ours")});
        RunningHermod::start(
            self.binary,
            self.dir,
            ("postgres_cdc", &source),
            ("postgres", &sink),
        )
    }

    /// Copies a table with `reference`, and then with Hermod.
    pub(super) fn snapshot(
        &self,
        rows: u64,
        reference: fn(&Self) -> anyhow::Result<()>,
    ) -> anyhow::Result<SnapshotResult> {
        self.source.psql(&format!(
            "{ORDERS}; INSERT INTO orders {}",
            order_rows(rows)
        ));
        self.source.psql("VACUUM ANALYZE orders");
        self.on_target("theirs", ORDERS)?;
        self.on_target("ours", ORDERS)?;

        self.checkpoint();
        let started = Instant::now();
        reference(self)?;
        let theirs = started.elapsed();
        self.on_target("theirs", STOP_AUTOVACUUM)?;

        self.checkpoint();
        let result = self
            .start_hermod()?
            .finish_snapshot(&self.target, rows, theirs)?;
        check_copies(&self.target, CHECKSUM, &self.source.psql(CHECKSUM))?;
        Ok(result)
    }

    /// Returns the transactions per second of the subscription and of Hermod.
    pub(super) fn catch_up(&self, transactions: u64) -> anyhow::Result<[f64; 2]> {
        let pgbench = |arguments: &[&str], url: String| {
            tool::run(Command::new("pgbench").args(arguments).arg(url))
        };
        let marker = "CREATE TABLE marker (id int PRIMARY KEY)";
        pgbench(&["-i", "-q"], self.source.url())?;
        self.source.psql(&format!(
            "{marker}; ALTER TABLE pgbench_history REPLICA IDENTITY FULL"
        ));
        for database in ["theirs", "ours"] {
            pgbench(&["-i", "-I", "dtp"], self.target.address(database))?;
            self.on_target(database, marker)?;
        }
        let markers = "SELECT count(*) FROM marker";
        self.subscribe()?;
        let hermod = self.start_hermod()?;
        wait_for(
            &self.target,
            "ours",
            "SELECT count(*) FROM pgbench_accounts",
            "100000",
        )?;
        self.source.psql("INSERT INTO marker VALUES (1)");
        wait_for(&self.target, "theirs", markers, "1")?;
        wait_for(&self.target, "ours", markers, "1")?;
        self.on_target("theirs", "ALTER SUBSCRIPTION theirs DISABLE")?;
        drop(hermod);
        self.source
            .psql("ALTER DATABASE postgres SET synchronous_commit = off");
        pgbench(&["-n", "-t", &transactions.to_string()], self.source.url())?;
        self.source
            .psql("ALTER DATABASE postgres RESET synchronous_commit");
        self.source.psql("INSERT INTO marker VALUES (2)");
        let started = Instant::now();
        self.on_target("theirs", "ALTER SUBSCRIPTION theirs ENABLE")?;
        wait_for(&self.target, "theirs", markers, "2")?;
        let theirs = started.elapsed();
        let started = Instant::now();
        let _hermod = self.start_hermod()?;
        wait_for(&self.target, "ours", markers, "2")?;
        let ours = started.elapsed();
        let is_equal = self.on_target("ours", ACCOUNTS_SUM)? == self.source.psql(ACCOUNTS_SUM);
        ensure!(is_equal, "the copy differs from the source");
        Ok([theirs, ours].map(|elapsed| transactions as f64 / elapsed.as_secs_f64()))
    }
}
