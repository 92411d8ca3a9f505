//! Fault-injection sweep for PostgreSQL CDC: the node, the server and their connections are killed
//! while rows change, and the target must end up identical to the source.
//!
//! Each seed is one run. `make sweep-postgres` runs many seeds; the default is a single short run.

use std::{
    collections::BTreeSet,
    path::Path,
    process::{Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use hermod_testkit::{DatabaseServer as _, PostgresTestServer};
use serde_json::{Value, json};

use crate::{
    platform::TestPlatform,
    process::{text, wait_for},
};

/// Timeout for the target to catch up. It is not a performance bound.
const CATCH_UP_TIMEOUT: Duration = Duration::from_mins(4);

/// Large values are stored out of line (TOAST), so change events omit them when they are unchanged.
const TABLES: &str = "CREATE TABLE item (id int PRIMARY KEY, n int, large text); ALTER TABLE item ALTER large SET STORAGE EXTERNAL; \
    CREATE TABLE pair (a text, b int, v numeric(12,2), PRIMARY KEY (a, b)); \
    INSERT INTO item SELECT i, 0, repeat(i::text, CASE WHEN i % 5 = 0 THEN 800 ELSE 1 END) FROM generate_series(1, 12000) i; \
    INSERT INTO pair SELECT 'p' || i % 50, i, i / 7.0 FROM generate_series(1, 3000) i";

/// A deterministic pseudorandom number generator.
struct XorShiftRng(u64);

impl XorShiftRng {
    fn new(seed: u64) -> Self {
        let mut rng = Self(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1);
        rng.next_below(2);
        rng
    }

    /// Source: Marsaglia, "Xorshift RNGs", 2003.
    fn next_below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) % bound
    }
}

/// Runs SQL as a single transaction. Fails if the server rejects it or is unreachable.
fn sql(url: &str, statements: &str) -> Result<String, String> {
    let output = Command::new("psql")
        .args(["-X", "-A", "-t", "-q", "-v", "ON_ERROR_STOP=1", "-c"])
        .args([statements, url])
        .stdin(Stdio::null())
        .output()
        .expect("failed to run `psql`");
    if output.status.success() {
        Ok(text(&output.stdout).trim_end().to_owned())
    } else {
        Err(text(&output.stderr))
    }
}

/// Returns the SQL of one random writer transaction.
fn random_transaction(rng: &mut XorShiftRng) -> String {
    let (id, other) = (rng.next_below(12_000), rng.next_below(15_000));
    match rng.next_below(12) {
        0 | 1 => format!(
            "INSERT INTO item SELECT i, 0, repeat(i::text, 800) FROM generate_series({other}, {other} + 40) i ON CONFLICT DO NOTHING"
        ),
        2 | 3 => format!("UPDATE item SET n = n + 1 WHERE id BETWEEN {id} AND {id} + 60"),
        4 => format!("DELETE FROM item WHERE id BETWEEN {id} AND {id} + 20"),
        5 | 6 => format!(
            "UPDATE item SET id = {other} WHERE id = {id} / 5 * 5 AND NOT EXISTS (SELECT 1 FROM item WHERE id = {other})"
        ),
        7 => format!("UPDATE item SET large = n::text, n = -n WHERE id = {id}"),
        8 => format!(
            "DELETE FROM item WHERE id = {other}; UPDATE item SET id = {other} WHERE id = {id}; \
             UPDATE item SET n = 7 WHERE id = {other}"
        ),
        9 => format!(
            "UPDATE pair SET b = b + 5000, v = v + 1 WHERE a = 'p{}' AND b < 5000",
            id % 50
        ),
        10 => format!("DELETE FROM pair WHERE a = 'p{}' AND b >= 5000", id % 50),
        _ => format!(
            "INSERT INTO pair SELECT 'p' || i % 50, i, {id} FROM generate_series({id}, {id} + 100) i \
             ON CONFLICT (a, b) DO UPDATE SET v = excluded.v"
        ),
    }
}

/// Sessions that modify rows until dropped, and keep trying while the server is down.
struct BackgroundWriters {
    stop: Arc<AtomicBool>,
    changes: Arc<AtomicU64>,
    threads: Vec<JoinHandle<()>>,
}

impl BackgroundWriters {
    fn start(url: &str, rng: &mut XorShiftRng) -> Self {
        let (stop, changes) = (
            Arc::new(AtomicBool::new(false)),
            Arc::new(AtomicU64::new(0)),
        );
        let threads = (0..2).map(|_| {
            let (stop, changes, url) = (stop.clone(), changes.clone(), url.to_owned());
            let mut rng = XorShiftRng::new(rng.next_below(u64::MAX));
            thread::spawn(move || {
                while !stop.load(Ordering::Relaxed) {
                    // Two writers can conflict on the same rows, in which case one transaction
                    // fails.
                    if sql(&url, &random_transaction(&mut rng)).is_ok() {
                        changes.fetch_add(1, Ordering::Relaxed);
                    }
                }
            })
        });
        let threads = threads.collect();
        Self {
            stop,
            changes,
            threads,
        }
    }

    fn wait_for(&self, additional: u64) {
        let expected = self.changes.load(Ordering::Relaxed) + additional;
        wait_for("changes", || {
            (self.changes.load(Ordering::Relaxed) >= expected).then_some(())
        });
    }
}

impl Drop for BackgroundWriters {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        for thread in self.threads.drain(..) {
            thread.join().ok();
        }
    }
}

/// Injects one random fault or disruptive operation.
fn inject_fault(
    number: u64,
    rng: &mut XorShiftRng,
    server: &mut PostgresTestServer,
    platform: &mut TestPlatform,
    (directory, url): (&Path, &str),
) {
    let terminate_backends = "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE application_name LIKE 'hermod%'";
    // Ignore failed statements and requests: they only mean that another component is down at the
    // time.
    match rng.next_below(12) {
        0..=3 => platform.restart(directory),
        4 | 5 => server.restart(),
        6 | 7 => drop(sql(url, terminate_backends)),
        8 => {
            platform.call(
                "POST",
                "/api/workflows/shop/snapshot",
                &json!({"tables": []}),
            );
        }
        9 => {
            let column = format!("x{number}");
            let add = format!(
                "ALTER TABLE item ADD {column} int; UPDATE item SET {column} = id WHERE id % 7 = 0"
            );
            sql(url, &add).ok();
        }
        10 => {
            let rewrite = [
                "VACUUM FULL item",
                "CLUSTER pair USING pair_pkey",
                "TRUNCATE pair",
            ];
            sql(url, rewrite[rng.next_below(3) as usize]).ok();
        }
        _ => {
            platform.call("POST", "/api/workflows/shop/stop", &json!({}));
            server.restart();
            platform.call("POST", "/api/workflows/shop/start", &json!({}));
        }
    }
}

/// Returns the given columns of every row in a table.
fn rows(url: &str, table: &str, columns: &str) -> Result<BTreeSet<String>, String> {
    let rows = sql(url, &format!("SELECT {columns} FROM {table}"))?;
    Ok(rows.lines().map(str::to_owned).collect())
}

/// Describes how the target differs from the source, or returns `None` if they match.
fn difference(source: &str, target: &str) -> Option<String> {
    for table in ["item", "pair"] {
        let columns = format!(
            "SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) FROM pg_attribute \
             WHERE attrelid = '{table}'::regclass AND attnum > 0 AND NOT attisdropped"
        );
        let row_sets = sql(source, &columns).and_then(|columns| {
            let columns = columns.replace("large", "length(large), md5(large)");
            Ok((
                rows(source, table, &columns)?,
                rows(target, table, &columns)?,
            ))
        });
        let (expected, actual) = match row_sets {
            Ok(row_sets) => row_sets,
            Err(error) => return Some(error),
        };
        if expected != actual {
            let sample_difference = |from: &BTreeSet<String>, other| {
                let lines: Vec<_> = from.difference(other).take(5).cloned().collect();
                lines.join("\n  ")
            };
            return Some(format!(
                "{table}: {} rows instead of {}\n missing:\n  {}\n unexpected:\n  {}",
                actual.len(),
                expected.len(),
                sample_difference(&expected, &actual),
                sample_difference(&actual, &expected)
            ));
        }
    }
    None
}

fn bundle(source: &str, target: &str) -> Value {
    json!({
        "workflow": {
            "id": "shop", "name": "Shop", "active": true,
            "nodes": [
                {"id": "in", "type": "source", "ref_id": "shop"},
                {"id": "out", "type": "sink", "ref_id": "copy"},
            ],
            "edges": [{"id": "e", "source_id": "in", "target_id": "out"}],
        },
        "sources": [{
            "id": "shop", "type": "postgres_cdc",
            "config": {"connection_string": source, "tables": ["item", "pair"], "heartbeat_ms": 1000},
        }],
        "sinks": [{"id": "copy", "type": "postgres", "config": {"connection_string": target}}],
    })
}

fn sweep(server: &mut PostgresTestServer, seed: u64, rounds: u64) {
    let mut rng = XorShiftRng::new(seed);
    let (source_db, target_db) = (format!("source_{seed}"), format!("target_{seed}"));
    let [source, target] = [&source_db, &target_db].map(|name| {
        server.create(name);
        server.address(name)
    });
    sql(&source, TABLES).unwrap();
    let canary = server.canary(&source_db, "public");
    let directory = tempfile::tempdir().unwrap();
    let mut platform = TestPlatform::start(directory.path(), &[]);
    platform.run(&bundle(&source, &target));
    {
        let writers = BackgroundWriters::start(&source, &mut rng);
        // Kill the node or the server once or twice during the initial snapshot.
        for _ in 0..=rng.next_below(2) {
            let expected = rng.next_below(12_000);
            wait_for("copied rows", || {
                let count = sql(&target, "SELECT count(*) FROM item").ok()?;
                (count.parse::<u64>().ok()? >= expected).then_some(())
            });
            match rng.next_below(3) {
                0 => server.restart(),
                _ => platform.restart(directory.path()),
            }
        }
        for number in 0..rounds {
            writers.wait_for(rng.next_below(40));
            let context = (directory.path(), &*source);
            inject_fault(number, &mut rng, server, &mut platform, context);
        }
    }
    let deadline = Instant::now() + CATCH_UP_TIMEOUT;
    while let Some(difference) = difference(&source, &target) {
        if Instant::now() > deadline {
            let status = platform.call("GET", "/api/workflows/shop/status", &Value::Null);
            let stderr = platform.node.stderr();
            let stderr: Vec<_> = stderr.lines().rev().take(20).collect();
            panic!(
                "seed {seed}: the target differs from the source\n{difference}\n{}\n{}",
                text(&status.body),
                stderr.join("\n")
            );
        }
        thread::sleep(Duration::from_millis(200));
    }
    drop(canary);
    platform.node.kill();
    server.remove(&target_db);
    server.remove(&source_db);
}

#[test]
#[ignore = "long: a fault sweep; the differential test covers kills"]
fn target_converges_with_source_despite_faults() {
    let number = |name: &str| std::env::var(name).ok()?.parse::<u64>().ok();
    let runs = number("HERMOD_SWEEP_RUNS");
    let first = number("HERMOD_SWEEP_FIRST").unwrap_or(1);
    let mut server = PostgresTestServer::start_with(&[("wal_level", "logical")]);
    for seed in first..first + runs.unwrap_or(1) {
        let started = Instant::now();
        sweep(&mut server, seed, if runs.is_some() { 12 } else { 2 });
        eprintln!(
            "seed {seed}: converged after {} s",
            started.elapsed().as_secs()
        );
    }
}
