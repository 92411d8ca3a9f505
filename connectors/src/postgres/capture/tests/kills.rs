//! Interruptions of every kind while rows change. What a sink holds at the end is what the table has.

use std::sync::atomic::AtomicBool;

use super::*;

/// Numbers that are the same for the same seed.
struct Dice(u64);

impl Dice {
    /// Source: Marsaglia, "Xorshift RNGs", 2003.
    fn roll(&mut self, sides: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % sides
    }
}

/// Stops the writer when it is dropped.
struct Stop<'a>(&'a AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// One transaction of the writer.
fn statement(dice: &mut Dice) -> String {
    let (id, other) = (dice.roll(3000), dice.roll(3000));
    match dice.roll(8) {
        0 | 1 => format!(
            "INSERT INTO t SELECT i, 0, repeat(i::text, 800) FROM generate_series({id}, {id} + 40) i ON CONFLICT DO NOTHING"
        ),
        2 | 3 => format!("UPDATE t SET n = n + 1 WHERE id BETWEEN {id} AND {id} + 60"),
        4 => format!("DELETE FROM t WHERE id BETWEEN {id} AND {id} + 20"),
        5 => format!(
            "UPDATE t SET id = {other} WHERE id = {id} AND NOT EXISTS (SELECT 1 FROM t WHERE id = {other})"
        ),
        6 => format!("UPDATE t SET large = n::text, n = -n WHERE id = {id}"),
        _ => format!(
            "CREATE TEMP TABLE more AS SELECT i AS id, 1 AS n, 'x' AS large FROM generate_series(5000 + {id}, 5030 + {id}) i; \
             DELETE FROM t USING more WHERE t.id = more.id; INSERT INTO t SELECT * FROM more; DROP TABLE more"
        ),
    }
}

async fn sweep(seed: u64) {
    let mut server = start();
    let mut dice = Dice(seed);
    let config = {
        let site = Site::new(
            &server,
            &["t"],
            "CREATE TABLE t (id int PRIMARY KEY, n int, large text); ALTER TABLE t ALTER large SET STORAGE EXTERNAL; \
             INSERT INTO t SELECT i, 0, repeat(i::text, 800) FROM generate_series(1, 3000) i",
        );
        (site.name, site.config)
    };
    let (name, config) = config;
    let (mut folded, mut position) = (Folded::default(), None);
    for _ in 0..14 {
        {
            let site = Site::on(&server, &name, &config);
            let stops = AtomicBool::new(false);
            let mut writer = Dice(dice.roll(u64::MAX) | 1);
            let wanted = 200 + dice.roll(1500) as usize;
            let kind = dice.roll(3);
            let again = dice.roll(4) == 0;
            std::thread::scope(|scope| {
                scope.spawn(|| {
                    while !stops.load(Ordering::Relaxed) {
                        site.run(&statement(&mut writer));
                    }
                });
                // Also where the reader panics.
                let _stop = Stop(&stops);
                let run = run(&site, &mut folded, &mut position, wanted, kind, again);
                tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(run));
            });
        }
        if dice.roll(3) == 0 {
            server.restart();
        }
    }
    let site = Site::on(&server, &name, &config);
    site.run("INSERT INTO t VALUES (-1, 0, 'last')");
    let mut capture = open(&site, position.as_ref()).await;
    let mut is_last = false;
    while !is_last
        || !position
            .as_ref()
            .is_some_and(|position| place(position).again.is_empty())
    {
        match timeout(PATIENCE, capture.read(LIMIT))
            .await
            .expect("the rest comes in time")
        {
            Ok(Read::Batch(batch)) => {
                is_last |= batch.messages.iter().any(|row| inserts(row, "-1"));
                folded.take(&batch.messages);
                position = Some(batch.position);
            }
            Ok(Read::End) => panic!("a capture has no end"),
            Err(error) => panic!("seed {seed}: {}", error.report()),
        }
    }
    capture.close().await.unwrap();
    assert_same(&folded, &site);
}

/// Opens as the engine does it: again and again.
async fn open(site: &Site<'_>, position: Option<&Position>) -> PostgresCapture {
    let deadline = tokio::time::Instant::now() + PATIENCE;
    loop {
        match site.open(position.cloned()).await {
            Ok(capture) => return capture,
            Err(error) => {
                assert_eq!(
                    error.kind().policy(),
                    hermod_sdk::Policy::Pause,
                    "{}",
                    error.report()
                );
                assert!(tokio::time::Instant::now() < deadline, "{}", error.report());
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
    }
}

/// Reads so many messages, and is cut off.
async fn run(
    site: &Site<'_>,
    folded: &mut Folded,
    position: &mut Option<Position>,
    wanted: usize,
    kind: u64,
    again: bool,
) {
    let mut capture = open(site, position.as_ref()).await;
    if again {
        let id = site.run("SELECT 't'::regclass::oid").parse().unwrap();
        capture.take_again([(id, false)].into()).unwrap();
    }
    let mut count = 0;
    while count < wanted {
        let limit = ReadLimit {
            messages: 100,
            ..LIMIT
        };
        match timeout(PATIENCE, capture.read(limit))
            .await
            .expect("more comes in time")
        {
            Ok(Read::Batch(batch)) => {
                count += batch.messages.len();
                folded.take(&batch.messages);
                // Some is stored and not yet confirmed.
                if count % 3 != 0 {
                    capture.acknowledge(&batch.position).await.unwrap();
                }
                *position = Some(batch.position);
            }
            Ok(Read::End) => panic!("a capture has no end"),
            Err(error) => {
                assert_eq!(
                    error.kind().policy(),
                    hermod_sdk::Policy::Pause,
                    "{}",
                    error.report()
                );
                return;
            }
        }
        if kind == 0 && count > wanted / 2 {
            // All of its sessions are cut at once.
            let ends = "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE application_name = 'hermod'";
            site.server.psql(ends);
        }
    }
    if kind == 1 {
        capture.close().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn whatever_is_killed_the_sink_ends_with_what_the_table_has() {
    // `make sweep-postgres` tries many, with all that stands around a capture.
    sweep(0x5eed_0001).await;
}
