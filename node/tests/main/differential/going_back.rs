//! Restores the source and the target from disk snapshots at random moments, between writes and kills (I17).
//!
//! The seed decides whether each end repairs itself, and whether the sink writes through a pooler. If every
//! end that went back does, the copy must end equal. Otherwise it must be equal or marked.

use std::time::Duration;

use hermod_testkit::{PgBouncerTestServer, PostgresTestServer, SweepRng};
use serde_json::json;

use super::{
    SeedRun, scenario::ScenarioStep, server::TestDatabaseServer, settle, target::TargetServer,
};

const STEPS: u64 = 14;

const TABLES: &str = "CREATE TABLE t_keyed (n int PRIMARY KEY, v int); \
    CREATE TABLE t_keyless (n int, v int); ALTER TABLE t_keyless REPLICA IDENTITY FULL; \
    INSERT INTO t_keyed VALUES (0, 0); INSERT INTO t_keyless VALUES (0, 0)";

fn postgres(server: &mut TestDatabaseServer) -> &mut PostgresTestServer {
    match server {
        TestDatabaseServer::Postgres(server) => server,
        TestDatabaseServer::Mysql(_) => panic!("this test needs PostgreSQL"),
    }
}

fn target<'a>(run: &'a mut SeedRun<'_>) -> &'a mut PostgresTestServer {
    match run.target {
        TargetServer::Sql(server) => postgres(server),
        TargetServer::ClickHouse(_) => panic!("this test needs PostgreSQL"),
    }
}

fn write(step: u64, rng: &mut SweepRng) -> String {
    let first = step * 100 + 1;
    let last = first + rng.roll(60);
    let changed = rng.roll(5);
    let statements = ["t_keyed", "t_keyless"].map(|table| {
        format!(
            "INSERT INTO {table} SELECT n, 0 FROM generate_series({first}, {last}) n; \
             UPDATE {table} SET v = v + 1 WHERE n % 5 = {changed}; DELETE FROM {table} WHERE n % 17 = {step} + 1"
        )
    });
    statements.join("; ")
}

pub(super) fn run(run: &mut SeedRun<'_>, seed: u64) -> Result<(), String> {
    let mut rng = SweepRng::of(seed);
    let resyncs = rng.roll(3) > 0;
    let heals = rng.roll(3) > 0;
    let pooler = seed
        .is_multiple_of(2)
        .then(|| PgBouncerTestServer::start(target(run), &["server_login_retry = 1"]));

    run.source.server().create(&run.name);
    run.target.create(&run.name);
    run.execute(TABLES)?;
    let mut bundle = run.bundle();
    bundle["workflow"]["keep"] = json!({"for": "1h"});
    bundle["sources"][0]["config"]["snapshot"] =
        if resyncs { "when_needed" } else { "initial" }.into();
    bundle["sinks"][0]["on_target_loss"] = if heals { "heal" } else { "mark" }.into();
    if let Some(pooler) = &pooler {
        bundle["sinks"][0]["config"]["connection_string"] = pooler.url(&run.name).into();
    }

    run.platform.run(&bundle);
    let result = play(run, &mut rng).and_then(|[source_went_back, target_went_back]| {
        let may_be_marked = (source_went_back && !resyncs) || (target_went_back && !heals);
        settle(|| check(run, may_be_marked))
    });
    let result = result.map_err(|problem| {
        format!(
            "{problem}\n{}\n{}\n{}",
            run.get("status"),
            run.get("tables"),
            run.log()
        )
    });
    run.post("stop", &json!({}));
    run.source.server().remove(&run.name);
    run.target.remove(&run.name);
    result
}

/// Returns whether the source and the target went back.
fn play(run: &mut SeedRun<'_>, rng: &mut SweepRng) -> Result<[bool; 2], String> {
    // Without its offset, a target can only be marked.
    settle(|| check(run, false))?;
    postgres(run.source).back_up();
    target(run).back_up();

    let mut went_back = [false; 2];
    for step in 0..STEPS {
        run.execute(&write(step, rng))?;
        std::thread::sleep(Duration::from_millis(rng.roll(500)));
        match rng.roll(12) {
            0 => postgres(run.source).back_up(),
            1 => target(run).back_up(),
            2 => run.perform(&ScenarioStep::KillNode {
                meanwhile: Vec::new(),
            })?,
            3 | 4 => {
                let is_unseen = rng.roll(2) == 0;
                if is_unseen {
                    run.platform.node.kill();
                }
                postgres(run.source).restore();
                run.execute("DROP TABLE IF EXISTS filler; CREATE TABLE filler AS SELECT generate_series(1, 20000)")?;
                if is_unseen {
                    run.platform.restart(run.directory);
                }
                went_back[0] = true;
            }
            5 | 6 => {
                target(run).restore();
                went_back[1] = true;
            }
            _ => {}
        }
    }
    run.execute(&write(STEPS, rng))?;
    Ok(went_back)
}

fn check(run: &SeedRun<'_>, may_be_marked: bool) -> Result<(), String> {
    let page = run.get("tables");
    for table in ["t_keyed", "t_keyless"] {
        let mut statuses = page["data"].as_array().into_iter().flatten();
        let status = statuses.find(|status| status["name"] == format!("public.{table}"));
        let is_marked = status.is_some_and(|status| !status["divergences"][0].is_null());
        let digest = format!(
            "SELECT count(*), md5(string_agg(n || ':' || v, ' ' ORDER BY n, v)) FROM {table}"
        );
        let is_equal = run.source.run(&run.name, &digest)? == run.target.run(&run.name, &digest)?;

        if is_marked && !may_be_marked {
            return Err(format!("`{table}` is marked"));
        }
        if !is_marked && !is_equal {
            return Err(format!("`{table}` differs"));
        }
    }
    Ok(())
}
