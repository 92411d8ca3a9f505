//! Injects every kind of interruption while rows change, and checks that the sink ends up matching
//! the table.

use std::sync::atomic::AtomicBool;

use hermod_testkit::is_long_run;

use super::*;

/// A deterministic random number generator.
struct XorshiftRng(u64);

impl XorshiftRng {
    /// Source: Marsaglia, "Xorshift RNGs", 2003.
    fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % bound
    }
}

/// Stops the writer when dropped.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Returns a random transaction for the writer.
fn random_transaction(rng: &mut XorshiftRng) -> String {
    let (id, other_id) = (rng.below(3000), rng.below(3000));
    match rng.below(8) {
        0 | 1 => format!(
            "INSERT INTO t SELECT i, 0, repeat(i::text, 800) FROM generate_series({id}, {id} + 40) i ON CONFLICT DO NOTHING"
        ),
        2 | 3 => format!("UPDATE t SET n = n + 1 WHERE id BETWEEN {id} AND {id} + 60"),
        4 => format!("DELETE FROM t WHERE id BETWEEN {id} AND {id} + 20"),
        5 => format!(
            "UPDATE t SET id = {other_id} WHERE id = {id} AND NOT EXISTS (SELECT 1 FROM t WHERE id = {other_id})"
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
    let mut rng = XorshiftRng(seed);
    let config = {
        let fixture = CdcFixture::new(
            &server,
            &["t"],
            "CREATE TABLE t (id int PRIMARY KEY, n int, large text); ALTER TABLE t ALTER large SET STORAGE EXTERNAL; \
             INSERT INTO t SELECT i, 0, repeat(i::text, 800) FROM generate_series(1, 3000) i",
        );
        (fixture.name, fixture.config)
    };
    let (name, config) = config;
    let (mut replica, mut position) = (UpsertReplica::default(), None);
    let rounds = if is_long_run() { 14 } else { 7 };
    for _ in 0..rounds {
        {
            let fixture = CdcFixture::attach(&server, &name, &config);
            let stop_flag = AtomicBool::new(false);
            let mut writer = XorshiftRng(rng.below(u64::MAX) | 1);
            let target_count = 200 + rng.below(1500) as usize;
            let interruption = rng.below(3);
            let resnapshot = rng.below(4) == 0;
            std::thread::scope(|scope| {
                scope.spawn(|| {
                    while !stop_flag.load(Ordering::Relaxed) {
                        fixture.run(&random_transaction(&mut writer));
                    }
                });
                // Stops the writer even if the reader panics.
                let _stop = StopOnDrop(&stop_flag);
                let run = read_and_interrupt(
                    &fixture,
                    &mut replica,
                    &mut position,
                    target_count,
                    interruption,
                    resnapshot,
                );
                tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(run));
            });
        }
        if rng.below(3) == 0 {
            server.restart();
        }
    }
    let fixture = CdcFixture::attach(&server, &name, &config);
    fixture.run("INSERT INTO t VALUES (-1, 0, 'last')");
    let mut source = open_with_retry(&fixture, position.as_ref()).await;
    let mut saw_last_row = false;
    while !saw_last_row
        || !position
            .as_ref()
            .is_some_and(|position| decode_position(position).again.is_empty())
    {
        match timeout(TIMEOUT, source.read(LIMIT))
            .await
            .expect("timed out reading the rest")
        {
            Ok(ReadOutcome::Batch(batch)) => {
                saw_last_row |= batch.messages.iter().any(|row| is_insert_of(row, "-1"));
                replica.apply_all(&batch.messages);
                position = Some(batch.position);
            }
            Ok(ReadOutcome::End) => panic!("CDC ended unexpectedly"),
            Err(error) => panic!("seed {seed}: {}", error.report()),
        }
    }
    source.close().await.unwrap();
    assert_matches_table(&replica, &fixture);
}

/// Opens the source, retrying as the engine does.
async fn open_with_retry(
    fixture: &CdcFixture<'_>,
    position: Option<&Position>,
) -> PostgresCdcSource {
    let deadline = tokio::time::Instant::now() + TIMEOUT;
    loop {
        match fixture.open(position.cloned()).await {
            Ok(source) => return source,
            Err(error) => {
                assert_eq!(
                    error.kind().policy(),
                    hermod_sdk::ErrorPolicy::Pause,
                    "{}",
                    error.report()
                );
                assert!(tokio::time::Instant::now() < deadline, "{}", error.report());
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        }
    }
}

/// Reads the given number of messages, then interrupts the source.
async fn read_and_interrupt(
    fixture: &CdcFixture<'_>,
    replica: &mut UpsertReplica,
    position: &mut Option<Position>,
    target_count: usize,
    interruption: u64,
    resnapshot: bool,
) {
    let mut source = open_with_retry(fixture, position.as_ref()).await;
    if resnapshot {
        let id = fixture.run("SELECT 't'::regclass::oid").parse().unwrap();
        source.request_snapshot([(id, false)].into()).unwrap();
    }
    let mut count = 0;
    while count < target_count {
        let limit = ReadLimit {
            messages: 100,
            ..LIMIT
        };
        match timeout(TIMEOUT, source.read(limit))
            .await
            .expect("read timed out")
        {
            Ok(ReadOutcome::Batch(batch)) => {
                count += batch.messages.len();
                replica.apply_all(&batch.messages);
                // Some batches are stored but not yet acknowledged.
                if count % 3 != 0 {
                    source.acknowledge(&batch.position).await.unwrap();
                }
                *position = Some(batch.position);
            }
            Ok(ReadOutcome::End) => panic!("CDC ended unexpectedly"),
            Err(error) => {
                assert_eq!(
                    error.kind().policy(),
                    hermod_sdk::ErrorPolicy::Pause,
                    "{}",
                    error.report()
                );
                return;
            }
        }
        if interruption == 0 && count > target_count / 2 {
            // Terminates all of the source's sessions at once.
            let terminate = "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE application_name = 'hermod'";
            fixture.server.psql(terminate);
        }
    }
    if interruption == 1 {
        source.close().await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sink_matches_table_after_any_interruption() {
    // `make sweep-postgres` runs many seeds against the whole pipeline.
    sweep(0x5eed_0001).await;
}
