//! Compares PostgreSQL-to-PostgreSQL replication by `hermod run` with `CREATE SUBSCRIPTION`.
//!
//! | workload | input |
//! |---|---|
//! | `snapshot` | existing rows, into an existing table |
//! | `catch-up` | a backlog of pgbench transactions |
//!
//! Both write to the same target server, each into its own database.

use std::{
    fs,
    path::Path,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::ensure;
use hermod_testkit::{DatabaseServer as _, PostgresTestServer};
use serde_json::json;

use crate::{binary, case::BenchCase, options::BenchOptions, report::BenchReport, tool};

const SUBSCRIPTION: &str = "subscription";
const TIMEOUT: Duration = Duration::from_mins(15);

const ORDERS: &str = "CREATE TABLE orders (id bigint PRIMARY KEY, quantity int, \
                      amount numeric(12,2), placed timestamptz, note text, detail jsonb)";
const ACCOUNTS_SUM: &str = "SELECT sum(abalance) FROM pgbench_accounts";

/// Runs both workloads.
pub(crate) fn run(options: &BenchOptions, report: &mut BenchReport) -> anyhow::Result<()> {
    let binary = binary::build()?;
    for (workload, unit) in [("snapshot", "rows/s"), ("catch-up", "tx/s")] {
        if !options.is_selected(workload) {
            continue;
        }
        let mut case = BenchCase::new(workload, unit, SUBSCRIPTION);
        for _ in 0..options.runs {
            let dir = report.fresh_dir()?;
            let race = Race::new(&binary, dir.path());
            let [theirs, ours] = match workload {
                "snapshot" => race.snapshot(options.pick(100_000, 2_000_000))?,
                _ => race.catch_up(options.pick(4_000, 100_000))?,
            };
            case.sample(SUBSCRIPTION, theirs);
            case.sample("hermod", ours);
        }
        report.add(&case)?;
    }
    Ok(())
}

/// A `hermod run` process, killed on drop.
struct RunningHermod(Child);

impl Drop for RunningHermod {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

/// A source server, and a target server with the databases `theirs` and `ours`.
struct Race<'a> {
    source: PostgresTestServer,
    target: PostgresTestServer,
    binary: &'a Path,
    dir: &'a Path,
}

impl<'a> Race<'a> {
    fn new(binary: &'a Path, dir: &'a Path) -> Self {
        let settings = [
            ("max_wal_size", "16GB"),
            // Otherwise a subscription's worker can take 5 s to start.
            ("wal_retrieve_retry_interval", "50ms"),
            ("wal_level", "logical"),
        ];
        let target = PostgresTestServer::start_with(&settings[..2]);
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
        self.target.run(database, sql).map_err(anyhow::Error::msg)
    }

    fn wait_for(&self, database: &str, query: &str, expected: &str) -> anyhow::Result<()> {
        let started = Instant::now();
        while self.on_target(database, query)? != expected {
            ensure!(
                started.elapsed() < TIMEOUT,
                "`{query}` never returned {expected} in `{database}`"
            );
            std::thread::sleep(Duration::from_millis(100));
        }
        Ok(())
    }

    /// Subscribes, and waits until the existing rows are copied.
    fn subscribe(&self) -> anyhow::Result<()> {
        self.source.psql("CREATE PUBLICATION theirs FOR ALL TABLES");
        let url = self.source.url();
        let create = format!("CREATE SUBSCRIPTION theirs CONNECTION '{url}' PUBLICATION theirs");
        self.on_target("theirs", &create)?;
        let copying = "SELECT count(*) FROM pg_subscription_rel WHERE srsubstate IN ('i', 'd')";
        self.wait_for("theirs", copying, "0")
    }

    fn start_hermod(&self) -> anyhow::Result<RunningHermod> {
        let source = json!({"connection_string": self.source.url(), "tables": ["public.*"]});
        let sink = json!({"connection_string": self.target.address("ours")});
        let bundle = json!({
            "workflow": {
                "id": "copy",
                "nodes": [
                    {"id": "in", "type": "source", "ref_id": "from"},
                    {"id": "out", "type": "sink", "ref_id": "to"},
                ],
                "edges": [{"id": "e", "source_id": "in", "target_id": "out"}],
            },
            "sources": [{"id": "from", "type": "postgres_cdc", "config": source}],
            "sinks": [{"id": "to", "type": "postgres", "config": sink}],
        });
        fs::write(self.dir.join("copy.json"), bundle.to_string())?;
        let child = Command::new(self.binary)
            .current_dir(self.dir)
            .args(["run", "copy.json", "--port", "0", "--data-dir", "data"])
            .stdout(Stdio::null())
            .stderr(fs::File::create(self.dir.join("log"))?)
            .spawn()?;
        Ok(RunningHermod(child))
    }

    /// Returns the rows per second of the subscription and of Hermod.
    fn snapshot(&self, rows: u64) -> anyhow::Result<[f64; 2]> {
        self.source.psql(&format!(
            "{ORDERS}; INSERT INTO orders SELECT n, n % 100, n % 100000 / 100.0, \
             timestamptz '2026-01-01' + n * interval '1 s', md5(n::text) || md5((n + 1)::text), \
             jsonb_build_object('lot', n % 1000) FROM generate_series(1, {rows}) n"
        ));
        self.source.psql("VACUUM ANALYZE orders");
        self.on_target("theirs", ORDERS)?;
        self.on_target("ours", ORDERS)?;
        let started = Instant::now();
        self.subscribe()?;
        let theirs = started.elapsed();
        let started = Instant::now();
        let _hermod = self.start_hermod()?;
        // Counting would slow the copy down, so it starts once a row in every percent has arrived.
        let step = rows / 100;
        let samples = format!(
            "SELECT count(*) FROM orders WHERE id = ANY (ARRAY(SELECT generate_series({step}::bigint, {rows}, {step})))"
        );
        self.wait_for("ours", &samples, "100")?;
        let mut ours = started.elapsed();
        while self.on_target("ours", "SELECT count(*) FROM orders")? != rows.to_string() {
            ours = started.elapsed();
            ensure!(ours < TIMEOUT, "the copy lacks rows");
        }
        Ok([theirs, ours].map(|elapsed| rows as f64 / elapsed.as_secs_f64()))
    }

    /// Returns the transactions per second of the subscription and of Hermod.
    fn catch_up(&self, transactions: u64) -> anyhow::Result<[f64; 2]> {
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
        self.wait_for("ours", "SELECT count(*) FROM pgbench_accounts", "100000")?;
        self.source.psql("INSERT INTO marker VALUES (1)");
        self.wait_for("theirs", markers, "1")?;
        self.wait_for("ours", markers, "1")?;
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
        self.wait_for("theirs", markers, "2")?;
        let theirs = started.elapsed();
        let started = Instant::now();
        let _hermod = self.start_hermod()?;
        self.wait_for("ours", markers, "2")?;
        let ours = started.elapsed();
        let is_equal = self.on_target("ours", ACCOUNTS_SUM)? == self.source.psql(ACCOUNTS_SUM);
        ensure!(is_equal, "the copy differs from the source");
        Ok([theirs, ours].map(|elapsed| transactions as f64 / elapsed.as_secs_f64()))
    }
}
