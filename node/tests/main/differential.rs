//! The differential test of CDC (I12): random tables are written to and altered while the node and
//! the servers are killed. Each table must then equal its copy, or be marked as diverged for a
//! reason that the manual gives. `hermod verify` must agree.
//!
//! A seed determines the tables, the statements and the faults, but not their timing relative to
//! the node's work. `make sweep-differential` runs many seeds; the default is two for each pair.

mod blocks;
mod column_types;
mod comparison;
mod going_back;
mod live_readers;
mod many_tables;
mod related_tables;
mod same_schema;
mod scenario;
mod server;
mod table;
mod target;

use std::{
    fs,
    path::Path,
    time::{Duration, Instant},
};

use hermod_testkit::{is_long_run, sweep_seeds};
use serde_json::{Value, json};

use self::{
    scenario::{MARKER_TABLE, Scenario, ScenarioStep},
    server::{Dialect, TestDatabaseServer},
    table::TableModel,
    target::{RequestFault, TargetKind, TargetServer},
};
use crate::{
    platform::TestPlatform,
    process::{NodeProcess, wait_for},
};

/// Timeout for the copies to settle. It is not a performance bound.
const SETTLE_TIMEOUT: Duration = hermod_testkit::WAIT_TIMEOUT;

/// Number of seeds that share a node's data directory.
const SEEDS_PER_NODE: usize = 25;

/// Number of failed seeds at which a sweep stops.
const FAILURES_MAX: usize = 5;

/// One seed's workflow, with the node and the servers that it shares with other seeds.
struct SeedRun<'a> {
    /// The name of the workflow and of both databases.
    name: String,
    source: &'a mut TestDatabaseServer,
    target: &'a mut TargetServer,
    platform: &'a mut TestPlatform,
    directory: &'a Path,
}

impl SeedRun<'_> {
    /// Runs a seed, and leaves the node and the servers ready for the next one.
    fn run(&mut self, scenario: &Scenario) -> Result<(), String> {
        self.source.server().create(&self.name);
        self.target.create(&self.name);
        self.execute(&scenario.setup)?;
        self.run_workflow(&self.bundle(), |run| {
            run.play(scenario)
                .map_err(|problem| format!("{problem}\n{scenario}"))
        })
    }

    /// Runs a workflow while `play` does, and then removes both databases.
    fn run_workflow(
        &mut self,
        bundle: &Value,
        play: impl FnOnce(&mut Self) -> Result<(), String>,
    ) -> Result<(), String> {
        let canary = self.source.canary(&self.name);
        self.platform.run(bundle);
        let result = play(self).map_err(|problem| {
            let (tables, status, log) = (self.get("tables"), self.get("status"), self.log());
            let verification = self.get("verification");
            format!(
                "{problem}\ntables: {tables}\nstatus: {status}\nverification: {verification}\n{log}"
            )
        });
        drop(canary);
        self.stop();
        self.source.server().remove(&self.name);
        self.target.remove(&self.name);
        result
    }

    fn stop(&self) {
        // In a stopped workflow, changes that have yet to be copied count as differences.
        self.post("verification/cancel", &json!({}));
        self.post("stop", &json!({}));
        wait_for("the workflow to stop", || {
            (self.get("status")["state"] == "stopped").then_some(())
        });
    }

    fn play(&mut self, scenario: &Scenario) -> Result<(), String> {
        for step in &scenario.steps {
            self.perform(step)?;
        }
        self.execute(&format!("INSERT INTO {MARKER_TABLE} VALUES (1)"))?;
        settle(|| self.check(&scenario.tables))?;

        let is_delay =
            |step: &ScenarioStep| matches!(step, ScenarioStep::Fault(RequestFault::Delay(_)));
        if scenario.steps.iter().any(is_delay) {
            self.target.inject(RequestFault::Release);
            settle(|| self.check(&scenario.tables))
                .map_err(|problem| format!("after a late request, {problem}"))?;
        }

        let copied = self.copied_tables(&scenario.tables);
        self.verify(&copied, false)?;
        if scenario.has_repair {
            for TableModel { name, .. } in &copied {
                match self.target.damage(&self.name, name) {
                    Err(error) if !comparison::is_missing_table(&error) => return Err(error),
                    _ => {}
                }
            }
            self.verify(&copied, true)?;
            let result = self.check(&scenario.tables);
            result.map_err(|problem| format!("after a repair, {problem}"))?;
        }
        Ok(())
    }

    /// Returns the node's log lines about the workflow, from all of its starts.
    fn log(&self) -> String {
        let read = |start| fs::read_to_string(self.directory.join(format!("stderr-{start}"))).ok();
        let (log, name): (String, _) = ((0..).map_while(read).collect(), json!(self.name));
        let name = name.to_string();
        let lines = log.split_inclusive('\n');
        lines.filter(|line| line.contains(&name)).collect()
    }

    fn bundle(&self) -> Value {
        let name = &self.name;
        let (source, sink) = (format!("{name}-in"), format!("{name}-out"));
        json!({
            "workflow": {
                "id": name,
                "nodes": [
                    {"id": "in", "type": "source", "ref_id": source},
                    {"id": "out", "type": "sink", "ref_id": sink},
                ],
                "edges": [{"id": "e", "source_id": "in", "target_id": "out"}],
            },
            "sources": [self.source.source_document(&source, name)],
            "sinks": [self.target.sink_document(&sink, name)],
        })
    }

    fn perform(&mut self, step: &ScenarioStep) -> Result<(), String> {
        match step {
            ScenarioStep::Execute(sql) => self.execute(sql)?,
            ScenarioStep::KillNode { meanwhile } => {
                self.platform.node.kill();
                let result = meanwhile.iter().try_for_each(|sql| self.execute(sql));
                let arguments = ["--mode=standalone", "--grpc-port=off"];
                self.platform.node = NodeProcess::start(self.directory, &arguments);
                result?;
            }
            ScenarioStep::StopWorkflow { meanwhile } => {
                self.stop();
                meanwhile.iter().try_for_each(|sql| self.execute(sql))?;
                self.post("start", &json!({}));
            }
            ScenarioStep::KillSource => self.source.restart(),
            ScenarioStep::KillTarget => self.target.restart(),
            ScenarioStep::Fault(fault) => self.target.inject(*fault),
            // The request fails while the source is reconnecting, and then nothing happens.
            ScenarioStep::Snapshot => self.post("snapshot", &json!({"tables": []})),
            // A false alarm marks a table as diverged.
            ScenarioStep::Verify => self.post("verification", &json!({})),
            ScenarioStep::Pause(duration) => std::thread::sleep(*duration),
        }
        Ok(())
    }

    fn execute(&self, sql: &str) -> Result<(), String> {
        match self.source.run(&self.name, sql) {
            Ok(_) => Ok(()),
            Err(error) => Err(format!("the source rejected `{sql}`: {error}")),
        }
    }

    fn post(&self, action: &str, body: &Value) {
        let path = format!("/api/workflows/{}/{action}", self.name);
        self.platform.call("POST", &path, body);
    }

    fn get(&self, resource: &str) -> Value {
        let path = format!("/api/workflows/{}/{resource}", self.name);
        self.platform.call("GET", &path, &Value::Null).json()
    }

    /// Describes what keeps the run from being over.
    fn check(&self, tables: &[TableModel]) -> Result<(), String> {
        // Until the last change has arrived, a copy could be equal by coincidence.
        if self.target.select(&self.name, MARKER_TABLE, "count(*)")? != "1" {
            return Err("the last change has not arrived".to_owned());
        }
        // An empty table that has replaced another equals its copy before the source has noticed it.
        let unpublished = "SELECT count(*) FROM pg_class c WHERE relname ~ '^t[0-9]+$' AND relkind IN ('r', 'p') \
             AND NOT EXISTS (SELECT FROM pg_publication_rel WHERE prrelid = c.oid)";
        if self.source.dialect() == Dialect::Postgres
            && self.source.run(&self.name, unpublished)? != "0"
        {
            return Err("a table has not been published".to_owned());
        }
        if self.get("verification")["state"] == "running" {
            return Err("a verification has not ended".to_owned());
        }
        let page = self.get("tables");
        let statuses = page["data"].as_array().filter(|_| page["live"] == true);
        let statuses = statuses.ok_or("the workflow is not running")?;
        if self.get("status")["buffered"] != 0 {
            return Err("the workflow has a backlog".to_owned());
        }
        for table in tables {
            let name = self.source.qualified_name(&self.name, &table.name);
            let status = statuses.iter().find(|status| status["name"] == name);
            let status = status.ok_or_else(|| format!("`{name}` is not listed"))?;
            let result = self.check_table(table, status);
            result.map_err(|problem| format!("`{name}` {problem}"))?;
        }
        Ok(())
    }

    fn check_table(&self, table: &TableModel, status: &Value) -> Result<(), String> {
        let divergences = status["divergences"].as_array().into_iter().flatten();
        let causes: Vec<_> = divergences.map(|one| &one["cause"]).collect();
        // A value that the target cannot hold becomes a dead letter, whose row then differs.
        let is_documented = |cause: &&Value| {
            table.has_unportable_value && (*cause == "dead_letters" || *cause == "verification")
        };
        if !causes.iter().all(is_documented) {
            return Err("has diverged without a documented reason".to_owned());
        }
        if status["phase"] != "streaming" {
            return Err("has not finished its snapshot".to_owned());
        }
        if !causes.is_empty() {
            return Ok(());
        }
        let result = comparison::compare(self.source, self.target, &self.name, table);
        result.map_err(|difference| format!("is not marked as diverged, but {difference}"))
    }

    /// Returns the tables that are not marked as diverged.
    fn copied_tables<'a>(&self, tables: &'a [TableModel]) -> Vec<&'a TableModel> {
        let page = self.get("tables");
        let is_copied = |table: &&TableModel| {
            let name = self.source.qualified_name(&self.name, &table.name);
            let mut statuses = page["data"].as_array().into_iter().flatten();
            statuses.any(|status| status["name"] == name && status["divergences"][0].is_null())
        };
        tables.iter().filter(is_copied).collect()
    }

    /// Checks that `hermod verify` finds every column of the tables equal.
    fn verify(&self, tables: &[&TableModel], repair: bool) -> Result<(), String> {
        let names = tables.iter().map(|table| table.name.as_str());
        let names: Vec<_> = names.chain([MARKER_TABLE]).collect();
        self.post("verification", &json!({"tables": names, "repair": repair}));
        let report = wait_for("the verification", || {
            std::thread::sleep(Duration::from_millis(250));
            Some(self.get("verification")).filter(|report| report["state"] != "running")
        });
        let tables = report["tables"]
            .as_array()
            .filter(|all| all.len() == names.len());
        let tables = tables.ok_or_else(|| format!("tables were not verified: {report}"))?;
        for table in tables {
            let mut unchecked = table["unchecked_columns"].as_array().into_iter().flatten();
            let is_dropped = |column: &Value| column["reason"] == "only the target table has it";
            if table["outcome"] != "equal" || !unchecked.all(is_dropped) {
                return Err(format!("the verification is wrong: {table}"));
            }
        }
        Ok(())
    }
}

/// Waits until a check passes.
fn settle(check: impl Fn() -> Result<(), String>) -> Result<(), String> {
    let started = Instant::now();
    while let Err(problem) = check() {
        if started.elapsed() > SETTLE_TIMEOUT {
            return Err(problem);
        }
        std::thread::sleep(Duration::from_millis(250) + started.elapsed() / 4);
    }
    Ok(())
}

fn sweep(source: Dialect, target: TargetKind) {
    sweep_with(source, target, |run, seed| {
        run.run(&Scenario::generate(seed, source, target))
    });
}

fn sweep_with(
    source_dialect: Dialect,
    target_kind: TargetKind,
    run_seed: impl Fn(&mut SeedRun<'_>, u64) -> Result<(), String>,
) {
    let mut source = TestDatabaseServer::start(source_dialect);
    let mut target = TargetServer::start(target_kind);
    let seeds: Vec<u64> = sweep_seeds(if is_long_run() { 2 } else { 1 }).collect();
    let (pair, mut failed) = (format!("{source_dialect:?} to {target_kind:?}"), Vec::new());
    for seeds in seeds.chunks(SEEDS_PER_NODE) {
        let directory = tempfile::tempdir().unwrap();
        let mut platform = TestPlatform::start(directory.path(), &[]);
        for seed in seeds {
            let started = Instant::now();
            let mut run = SeedRun {
                name: format!("seed_{seed}"),
                source: &mut source,
                target: &mut target,
                platform: &mut platform,
                directory: directory.path(),
            };
            match run_seed(&mut run, *seed) {
                Ok(()) => eprintln!("{pair}: seed {seed} passed in {:.1?}", started.elapsed()),
                Err(problem) => {
                    eprintln!("{pair}: seed {seed} failed: {problem}");
                    failed.push(seed);
                }
            }
            assert!(failed.len() < FAILURES_MAX, "seeds {failed:?} failed");
        }
    }
    assert!(failed.is_empty(), "seeds {failed:?} failed");
}

#[test]
#[ignore = "long: the other pairs cover this source and this sink"]
fn i12_postgres_to_postgres_is_equal_or_marked() {
    sweep(Dialect::Postgres, TargetKind::Sql(Dialect::Postgres));
}

#[test]
fn i12_snapshot_in_blocks_is_equal_after_kills() {
    sweep_with(
        Dialect::Postgres,
        TargetKind::Sql(Dialect::Postgres),
        blocks::run,
    );
}

#[test]
fn i12_going_back_is_equal_or_marked() {
    sweep_with(
        Dialect::Postgres,
        TargetKind::Sql(Dialect::Postgres),
        going_back::run,
    );
}

#[test]
fn i12_mysql_to_postgres_is_equal_or_marked() {
    sweep(Dialect::Mysql, TargetKind::Sql(Dialect::Postgres));
}

#[test]
#[ignore = "long: the other pairs cover this source and this sink"]
fn i12_mysql_to_mysql_is_equal_or_marked() {
    sweep(Dialect::Mysql, TargetKind::Sql(Dialect::Mysql));
}

#[test]
fn i12_postgres_to_mysql_is_equal_or_marked() {
    sweep(Dialect::Postgres, TargetKind::Sql(Dialect::Mysql));
}

#[test]
#[ignore = "long: another pair of databases"]
fn i12_postgres_to_clickhouse_is_equal_or_marked() {
    sweep(Dialect::Postgres, TargetKind::ClickHouse);
}

#[test]
#[ignore = "long: the other pairs cover this source and this sink"]
fn i12_mysql_to_clickhouse_is_equal_or_marked() {
    sweep(Dialect::Mysql, TargetKind::ClickHouse);
}

#[test]
fn i12_readers_of_a_postgres_copy_in_clickhouse_miss_no_row() {
    sweep_with(Dialect::Postgres, TargetKind::ClickHouse, live_readers::run);
}

#[test]
#[ignore = "long: repeats the scenario with another source"]
fn i12_readers_of_a_mysql_copy_in_clickhouse_miss_no_row() {
    sweep_with(Dialect::Mysql, TargetKind::ClickHouse, live_readers::run);
}

#[test]
fn i12_same_schema_in_postgres_is_equal() {
    sweep_with(
        Dialect::Postgres,
        TargetKind::Sql(Dialect::Postgres),
        same_schema::run,
    );
}

#[test]
#[ignore = "long: repeats the scenario with another server"]
fn i12_same_schema_in_mysql_is_equal() {
    sweep_with(
        Dialect::Mysql,
        TargetKind::Sql(Dialect::Mysql),
        same_schema::run,
    );
}
