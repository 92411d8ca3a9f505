//! Copies tables that are large enough to travel in blocks, and kills the node while the target is
//! in the middle of loading one. No row may be missing or repeated, even without a key.

use hermod_testkit::SweepRng;

use super::{
    SeedRun,
    column_types::{POSTGRES_TYPES, column_types},
    scenario::ScenarioStep,
    server::Dialect,
    settle,
};

const ROWS: u64 = 20_000;

/// Returns each table's name, the query for its rows, and its key.
fn tables() -> [(&'static str, String, &'static str); 3] {
    let mut every_type = "SELECT n".to_owned();
    for (index, kind) in column_types(Dialect::Postgres).iter().enumerate() {
        let cases: Vec<_> = kind
            .values
            .iter()
            .chain(kind.unportable)
            .enumerate()
            .map(|(number, value)| format!("WHEN {number} THEN ({value})::{}", kind.sql))
            .collect();
        if !cases.is_empty() {
            every_type.push_str(&format!(
                ", (CASE n % 50 {} END)::{} AS c{index}",
                cases.join(" "),
                kind.sql
            ));
        }
    }
    every_type.push_str(" FROM generate_series(1, 2000) n");

    let binary = format!(
        "SELECT n, n / 8.0 AS share, to_timestamp(n) AS at FROM generate_series(1, {ROWS}) n"
    );
    [
        ("t_every_type", every_type, "ADD PRIMARY KEY (n)"),
        ("t_keyless", binary.clone(), "REPLICA IDENTITY FULL"),
        ("t_keyed", binary, "ADD PRIMARY KEY (n)"),
    ]
}

/// Makes the load of a table wait at the row that `gates` names. The sequence shows that it does.
const GATE: &str = "CREATE TABLE gates (name text, n int); CREATE SEQUENCE waiting; \
    CREATE FUNCTION pass(gate text, number int) RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN \
    WHILE EXISTS (SELECT FROM public.gates WHERE name = gate AND n = number) LOOP \
    PERFORM setval('public.waiting', number), pg_sleep(0.02); END LOOP; RETURN true; END $$";

pub(super) fn run(run: &mut SeedRun<'_>, seed: u64) -> Result<(), String> {
    for (server, data) in [(&*run.source, "DATA"), (run.target.sql_server(), "NO DATA")] {
        server.server().create(&run.name);
        server.run(&run.name, POSTGRES_TYPES)?;
        for (name, query, key) in tables() {
            server.run(
                &run.name,
                &format!("CREATE TABLE {name} AS {query} WITH {data}; ALTER TABLE {name} {key}"),
            )?;
        }
    }

    let row = 2 + SweepRng::of(seed).roll(ROWS / 2);
    let gates = [("t_keyless", row), ("t_keyed", row + 1)];
    run.target.run(&run.name, GATE)?;
    for (name, row) in gates {
        let add_gate = format!(
            "INSERT INTO gates VALUES ('{name}', {row}); ALTER TABLE {name} ADD CHECK (n <> {row} OR pass('{name}', n))"
        );
        run.target.run(&run.name, &add_gate)?;
    }

    run.run_workflow(&run.bundle(), |run| {
        for (name, row) in gates {
            settle(|| expect(run, "SELECT last_value FROM waiting", &row.to_string()))?;
            let loading = "SELECT count(*) > 0 FROM pg_stat_activity WHERE state = 'active' AND query ~* '^COPY.*binary'";
            expect(run, loading, "t")?;

            run.perform(&ScenarioStep::KillNode {
                meanwhile: vec![format!("UPDATE {name} SET share = -share WHERE n % 4000 = 0")],
            })?;
            run.target.run(&run.name, &format!("DELETE FROM gates WHERE name = '{name}'"))?;
        }

        for (name, ..) in tables() {
            let digest = format!("SELECT count(*), md5(string_agg(t::text, '' ORDER BY n)) FROM {name} t");
            let expected = run.source.run(&run.name, &digest)?;
            settle(|| expect(run, &digest, &expected))?;
        }
        Ok(())
    })
}

fn expect(run: &SeedRun<'_>, query: &str, expected: &str) -> Result<(), String> {
    let actual = run.target.run(&run.name, query)?;
    if actual == expected {
        return Ok(());
    }
    Err(format!(
        "`{query}` returns `{actual}` in the target, not `{expected}`"
    ))
}
