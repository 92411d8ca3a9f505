//! A capture of PostgreSQL while everything around it is killed and rows change: at the end the copy is what the source is.
//!
//! A seed is one run. `make sweep-postgres` tries many of them; without it a short one is tried.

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

use hermod_testkit::{Databases as _, Postgres};
use serde_json::{Value, json};

use crate::{
    platform::Platform,
    process::{text, wait_for},
};

/// How long the copy may take to catch up; nothing is measured against it.
const PATIENCE: Duration = Duration::from_mins(4);

/// Large values lie beside their rows, so that changes which leave them alone do not have them.
const TABLES: &str = "CREATE TABLE item (id int PRIMARY KEY, n int, large text); ALTER TABLE item ALTER large SET STORAGE EXTERNAL; \
    CREATE TABLE pair (a text, b int, v numeric(12,2), PRIMARY KEY (a, b)); \
    INSERT INTO item SELECT i, 0, repeat(i::text, CASE WHEN i % 5 = 0 THEN 800 ELSE 1 END) FROM generate_series(1, 12000) i; \
    INSERT INTO pair SELECT 'p' || i % 50, i, i / 7.0 FROM generate_series(1, 3000) i";

/// Numbers that are the same for the same seed.
struct Dice(u64);

impl Dice {
    fn new(seed: u64) -> Self {
        let mut dice = Self(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1);
        dice.roll(2);
        dice
    }

    /// Source: Marsaglia, "Xorshift RNGs", 2003.
    fn roll(&mut self, sides: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 11) % sides
    }
}

/// Runs SQL as one transaction. What the server refuses, or does not answer, is an error.
fn sql(url: &str, statements: &str) -> Result<String, String> {
    let output = Command::new("psql")
        .args(["-X", "-A", "-t", "-q", "-v", "ON_ERROR_STOP=1", "-c"])
        .args([statements, url])
        .stdin(Stdio::null())
        .output()
        .expect("`psql` can be run");
    if output.status.success() {
        Ok(text(&output.stdout).trim_end().to_owned())
    } else {
        Err(text(&output.stderr))
    }
}

/// One transaction of a writer.
fn change(dice: &mut Dice) -> String {
    let (id, other) = (dice.roll(12_000), dice.roll(15_000));
    match dice.roll(12) {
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

/// Sessions that change rows until they are dropped, also while the server is away.
struct Writers {
    stops: Arc<AtomicBool>,
    changes: Arc<AtomicU64>,
    threads: Vec<JoinHandle<()>>,
}

impl Writers {
    fn start(url: &str, dice: &mut Dice) -> Self {
        let (stops, changes) = (
            Arc::new(AtomicBool::new(false)),
            Arc::new(AtomicU64::new(0)),
        );
        let threads = (0..2).map(|_| {
            let (stops, changes, url) = (stops.clone(), changes.clone(), url.to_owned());
            let mut dice = Dice::new(dice.roll(u64::MAX));
            thread::spawn(move || {
                while !stops.load(Ordering::Relaxed) {
                    // Two of them may want the same rows, and then one is refused.
                    if sql(&url, &change(&mut dice)).is_ok() {
                        changes.fetch_add(1, Ordering::Relaxed);
                    }
                }
            })
        });
        let threads = threads.collect();
        Self {
            stops,
            changes,
            threads,
        }
    }

    fn wait_for(&self, more: u64) {
        let wanted = self.changes.load(Ordering::Relaxed) + more;
        wait_for("changes", || {
            (self.changes.load(Ordering::Relaxed) >= wanted).then_some(())
        });
    }
}

impl Drop for Writers {
    fn drop(&mut self) {
        self.stops.store(true, Ordering::Relaxed);
        for thread in self.threads.drain(..) {
            thread.join().ok();
        }
    }
}

/// What is done in one round.
fn harm(
    number: u64,
    dice: &mut Dice,
    server: &mut Postgres,
    platform: &mut Platform,
    (directory, url): (&Path, &str),
) {
    let ends = "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE application_name LIKE 'hermod%'";
    // Where a statement or a request fails, something else is away at that time.
    match dice.roll(12) {
        0..=3 => platform.restart(directory),
        4 | 5 => server.restart(),
        6 | 7 => drop(sql(url, ends)),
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
            sql(url, rewrite[dice.roll(3) as usize]).ok();
        }
        _ => {
            platform.call("POST", "/api/workflows/shop/stop", &json!({}));
            server.restart();
            platform.call("POST", "/api/workflows/shop/start", &json!({}));
        }
    }
}

/// Returns the rows of a table in a database, with the columns that the source has.
fn rows(url: &str, table: &str, columns: &str) -> Result<BTreeSet<String>, String> {
    let rows = sql(url, &format!("SELECT {columns} FROM {table}"))?;
    Ok(rows.lines().map(str::to_owned).collect())
}

/// Says how the copy differs from the source; nothing if it does not.
fn difference(source: &str, target: &str) -> Option<String> {
    for table in ["item", "pair"] {
        let columns = format!(
            "SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) FROM pg_attribute \
             WHERE attrelid = '{table}'::regclass AND attnum > 0 AND NOT attisdropped"
        );
        let both = sql(source, &columns).and_then(|columns| {
            let columns = columns.replace("large", "length(large), md5(large)");
            Ok((
                rows(source, table, &columns)?,
                rows(target, table, &columns)?,
            ))
        });
        let (wanted, found) = match both {
            Ok(both) => both,
            Err(error) => return Some(error),
        };
        if wanted != found {
            let some = |from: &BTreeSet<String>, other| {
                let lines: Vec<_> = from.difference(other).take(5).cloned().collect();
                lines.join("\n  ")
            };
            return Some(format!(
                "{table}: {} rows in place of {}\n missing:\n  {}\n too many:\n  {}",
                found.len(),
                wanted.len(),
                some(&wanted, &found),
                some(&found, &wanted)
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

fn sweep(server: &mut Postgres, seed: u64, rounds: u64) {
    let mut dice = Dice::new(seed);
    let (here, there) = (format!("source_{seed}"), format!("target_{seed}"));
    let [source, target] = [&here, &there].map(|name| {
        server.create(name);
        server.address(name)
    });
    sql(&source, TABLES).unwrap();
    let canary = server.canary(&here, "public");
    let directory = tempfile::tempdir().unwrap();
    let mut platform = Platform::start(directory.path(), &[]);
    platform.run(&bundle(&source, &target));
    {
        let writers = Writers::start(&source, &mut dice);
        // In the middle of the first copy, once or twice.
        for _ in 0..=dice.roll(2) {
            let wanted = dice.roll(12_000);
            wait_for("copied rows", || {
                let count = sql(&target, "SELECT count(*) FROM item").ok()?;
                (count.parse::<u64>().ok()? >= wanted).then_some(())
            });
            match dice.roll(3) {
                0 => server.restart(),
                _ => platform.restart(directory.path()),
            }
        }
        for number in 0..rounds {
            writers.wait_for(dice.roll(40));
            let place = (directory.path(), &*source);
            harm(number, &mut dice, server, &mut platform, place);
        }
    }
    let deadline = Instant::now() + PATIENCE;
    while let Some(difference) = difference(&source, &target) {
        if Instant::now() > deadline {
            let status = platform.call("GET", "/api/workflows/shop/status", &Value::Null);
            let errors = platform.node.errors();
            let errors: Vec<_> = errors.lines().rev().take(20).collect();
            panic!(
                "seed {seed}: the copy is not what the source is\n{difference}\n{}\n{}",
                text(&status.body),
                errors.join("\n")
            );
        }
        thread::sleep(Duration::from_millis(200));
    }
    drop(canary);
    platform.node.kill();
    server.remove(&there);
    server.remove(&here);
}

#[test]
fn whatever_is_killed_the_copy_is_what_the_source_is() {
    let number = |name: &str| std::env::var(name).ok()?.parse::<u64>().ok();
    let runs = number("HERMOD_SWEEP_RUNS");
    let first = number("HERMOD_SWEEP_FIRST").unwrap_or(1);
    let mut server = Postgres::start_with(&[("wal_level", "logical")]);
    for seed in first..first + runs.unwrap_or(1) {
        let begun = Instant::now();
        sweep(&mut server, seed, if runs.is_some() { 12 } else { 2 });
        eprintln!(
            "seed {seed}: the same after {} s",
            begun.elapsed().as_secs()
        );
    }
}
