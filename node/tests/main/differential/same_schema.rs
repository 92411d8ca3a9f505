//! Copies into a target that was created from the source's schema, with its foreign keys, cascades,
//! triggers and identity columns. Every table must end up equal; no mark excuses a difference.

use std::collections::BTreeSet;

use serde_json::json;

use super::{
    SeedRun,
    related_tables::{RelatedTables, table_names},
    scenario::{MARKER_TABLE, ScenarioStep},
    server::Dialect,
    settle,
};

/// Changes the source during the first snapshot, while streaming, and during another snapshot.
pub(super) fn run(run: &mut SeedRun<'_>, seed: u64) -> Result<(), String> {
    let dialect = run.source.dialect();
    let mut tables = RelatedTables::new(seed, dialect);
    let schema = tables.schema();
    run.source.server().create(&run.name);
    run.target.create(&run.name);
    run.execute(&schema)?;
    run.target.run(&run.name, &schema)?;
    run.execute(&tables.initial_rows())?;

    // A MySQL target cannot repeat a cascade through rows that a snapshot has yet to bring.
    let logs_cascades = dialect == Dialect::Postgres;
    let mut phases = [
        tables.steps(8, logs_cascades),
        tables.steps(40, true),
        tables.steps(8, logs_cascades),
    ];
    phases[2].insert(0, ScenarioStep::Snapshot);

    let mut bundle = run.bundle();
    if dialect == Dialect::Mysql {
        bundle["sinks"][0]["config"]["apply_as"] = json!("replica_with_triggers");
    }
    run.run_workflow(&bundle, |run| {
        for (phase, steps) in phases.iter().enumerate() {
            play(run, phase, steps)
                .map_err(|problem| format!("in phase {phase}, {problem}\n{schema}\n{steps:#?}"))?;
        }
        Ok(())
    })
}

fn play(run: &mut SeedRun<'_>, phase: usize, steps: &[ScenarioStep]) -> Result<(), String> {
    for step in steps {
        match run.perform(step) {
            Err(error) if !error.to_lowercase().contains("foreign key") => return Err(error),
            _ => {}
        }
    }

    run.execute(&format!("INSERT INTO {MARKER_TABLE} VALUES ({phase})"))?;
    settle(|| table_names().try_for_each(|table| check(run, table)))
}

fn check(run: &SeedRun<'_>, table: &str) -> Result<(), String> {
    let name = run.source.qualified_name(&run.name, table);
    let page = run.get("tables");
    let status = page["data"]
        .as_array()
        .into_iter()
        .flatten()
        .find(|status| status["name"] == name && status["phase"] == "streaming")
        .ok_or_else(|| format!("`{name}` is not streaming"))?;

    // Hermod cannot know that the target's cascades are those of the source.
    let may_be_unverified = run.source.dialect() == Dialect::Mysql;
    let mut marks = status["divergences"].as_array().into_iter().flatten();
    if !marks.all(|mark| may_be_unverified && mark["cause"] == "unverified") {
        return Err(format!("`{name}` is marked as diverged"));
    }

    let order = if table == "t_notes" { "n, a" } else { "id" };
    let query = format!("SELECT * FROM {table} ORDER BY {order}");
    let expected = run.source.run(&run.name, &query)?;
    let actual = run.target.run(&run.name, &query)?;
    if expected == actual {
        return Ok(());
    }

    let expected: BTreeSet<_> = expected.lines().collect();
    let actual: BTreeSet<_> = actual.lines().collect();
    Err(format!(
        "the copy of `{name}` has {:?} instead of {:?}",
        &actual - &expected,
        &expected - &actual
    ))
}
