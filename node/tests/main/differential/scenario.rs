//! Generates a seed's tables, statements and faults.

mod column_changes;
mod table_changes;
mod writes;

use std::{fmt, time::Duration};

use hermod_testkit::SweepRng;

use super::{
    column_types::{ColumnType, POSTGRES_TYPES, column_types, key_types},
    server::Dialect,
    table::{ColumnModel, KeyKind, PARTITION_BOUND, TableModel},
    target::{RequestFault, TargetKind},
};

/// The table whose only row is the last change of a run.
pub(super) const MARKER_TABLE: &str = "the_end";

const STEPS: u64 = 30;

/// A statement costs ClickHouse far more than it costs the other targets.
const CLICKHOUSE_STEPS: u64 = 15;

/// Parts of the statements whose responses get lost. The first matches writes of rows.
const LOST_STATEMENTS: &[&str] = &[
    "_hermod_deleted",
    "INSERT INTO",
    "ALTER TABLE",
    "RENAME",
    "CREATE ",
    "EXCHANGE",
];

#[derive(Debug)]
pub(super) enum ScenarioStep {
    Execute(String),
    /// Kills the node, and runs statements before it starts again.
    KillNode {
        meanwhile: Vec<String>,
    },
    /// Stops the workflow, and runs statements before it starts again.
    StopWorkflow {
        meanwhile: Vec<String>,
    },
    KillSource,
    KillTarget,
    Fault(RequestFault),
    /// Requests a snapshot of all tables.
    Snapshot,
    /// Starts a verification, which runs alongside the following steps.
    Verify,
    /// Lets the node get further, so that later steps meet it in other phases.
    Pause(Duration),
}

pub(super) struct Scenario {
    /// Creates and fills the tables that exist before the workflow.
    pub(super) setup: String,
    pub(super) steps: Vec<ScenarioStep>,
    /// The tables after the last step.
    pub(super) tables: Vec<TableModel>,
    /// Whether the copies are damaged and repaired at the end.
    pub(super) has_repair: bool,
}

impl Scenario {
    pub(super) fn generate(seed: u64, source: Dialect, target: TargetKind) -> Self {
        let is_same_dialect = target == TargetKind::Sql(source);
        let mut rng = SweepRng::of(seed);
        let mut generator = Generator {
            // Such a value excuses its table from the comparison, so few seeds have any.
            writes_unportable_values: is_same_dialect || rng.roll(8) == 0,
            rng,
            dialect: source,
            is_same_dialect,
            names: 0,
        };
        let mut setup = vec![format!("CREATE TABLE {MARKER_TABLE} (id int PRIMARY KEY)")];
        setup.extend((source == Dialect::Postgres).then(|| POSTGRES_TYPES.to_owned()));
        let mut tables = Vec::new();
        for _ in 0..2 + generator.roll(2) {
            let name = generator.name("t");
            setup.push(generator.create_table(name, &mut tables));
        }

        let steps = match target {
            TargetKind::Sql(_) => (0..STEPS).map(|_| generator.step(&mut tables)).collect(),
            TargetKind::ClickHouse => generator.clickhouse_steps(&mut tables),
        };
        Self {
            setup: setup.join("; "),
            steps,
            tables,
            has_repair: seed % 3 == 1,
        }
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{};\n-- the workflow starts", self.setup)?;
        self.steps.iter().try_for_each(|step| match step {
            ScenarioStep::Execute(sql) => writeln!(f, "{sql};"),
            other => writeln!(f, "-- {other:?}"),
        })
    }
}

struct Generator {
    rng: SweepRng,
    dialect: Dialect,
    is_same_dialect: bool,
    writes_unportable_values: bool,
    /// Number of names given out.
    names: u64,
}

impl Generator {
    fn roll(&mut self, sides: u64) -> u64 {
        self.rng.roll(sides)
    }

    fn index(&mut self, len: usize) -> usize {
        self.roll(len as u64) as usize
    }

    fn pick<'a, T>(&mut self, items: &'a [T]) -> &'a T {
        &items[self.index(items.len())]
    }

    fn name(&mut self, prefix: &str) -> String {
        self.names += 1;
        format!("{prefix}{}", self.names)
    }

    fn column_name(&mut self) -> String {
        let prefix = *self.pick(&["c", "c", "Order ", "größe_"]);
        self.name(prefix)
    }

    fn column(&mut self) -> ColumnModel {
        let types = column_types(self.dialect).iter();
        let types: Vec<&'static ColumnType> = types
            .filter(|kind| self.is_same_dialect || !kind.is_native_only)
            .collect();
        let kind = types[self.index(types.len())];
        ColumnModel::new(self.column_name(), kind)
    }

    /// Adds a table, and returns the statements that create and fill it.
    fn create_table(&mut self, name: String, tables: &mut Vec<TableModel>) -> String {
        use KeyKind::{Deferrable, Including, Keyless, Partitioned, Primary, Unique};
        let key_kind = *match self.dialect {
            Dialect::Postgres => self.pick(&[
                Primary,
                Primary,
                Primary,
                Unique,
                Keyless,
                Partitioned,
                Including,
                Deferrable,
            ]),
            Dialect::Mysql => self.pick(&[Primary, Primary, Primary, Unique, Keyless, Partitioned]),
        };
        let types = key_types(self.dialect);
        let (types, key_columns) = match key_kind {
            Partitioned => (&types[..1], 1),
            _ => (types, 1 + self.roll(3) / 2),
        };
        let key = (0..key_columns).map(|_| ColumnModel::new(self.name("k"), self.pick(types)));
        let key = key.collect();
        let columns = (0..3 + self.roll(6)).map(|_| self.column()).collect();
        let mut table = TableModel {
            dialect: self.dialect,
            name,
            key_kind,
            key,
            columns,
            dropped_columns: Vec::new(),
            constraint: self.name("key_"),
            has_first_partition: true,
            next_row: 1,
            has_unportable_value: false,
        };
        let mut statements = vec![table.create(&table.name)];
        statements.extend((0..self.roll(4)).map(|_| self.insert(&mut table)));
        table.next_row = table.next_row.max(PARTITION_BOUND);
        if self.roll(5) == 0 {
            statements.push(writes::insert_thousand(&mut table));
        }
        tables.push(table);
        statements.join("; ")
    }

    fn statement(&mut self, tables: &mut Vec<TableModel>) -> String {
        let index = self.index(tables.len());
        match self.roll(20) {
            0 | 1 => self.change_tables(tables),
            2..=6 => self.schema_change(&mut tables[index]),
            7 | 8 => self.migration(&mut tables[index]),
            _ => self.transaction(tables),
        }
    }

    fn schema_change(&mut self, table: &mut TableModel) -> String {
        let change = (self.roll(5) < 2).then(|| self.change_table(table));
        change
            .flatten()
            .unwrap_or_else(|| self.change_column(table))
    }

    /// Mixes schema changes and writes. PostgreSQL runs them as one transaction.
    fn migration(&mut self, table: &mut TableModel) -> String {
        let statements = (0..2 + self.roll(4)).map(|_| match self.roll(2) {
            0 => self.schema_change(table),
            _ => self.write(table),
        });
        statements.collect::<Vec<_>>().join("; ")
    }

    fn statements(&mut self, tables: &mut Vec<TableModel>) -> Vec<String> {
        (0..self.roll(4)).map(|_| self.statement(tables)).collect()
    }

    fn clickhouse_steps(&mut self, tables: &mut Vec<TableModel>) -> Vec<ScenarioStep> {
        let mut steps = Vec::new();
        for _ in 0..CLICKHOUSE_STEPS {
            match self.roll(50) {
                0 => steps.push(ScenarioStep::KillTarget),
                1 | 2 => steps.push(ScenarioStep::Fault(RequestFault::Delay("INSERT INTO"))),
                3 => steps.push(ScenarioStep::Fault(RequestFault::Release)),
                4..=11 => {
                    let pattern = LOST_STATEMENTS[self.index(LOST_STATEMENTS.len())];
                    steps.push(ScenarioStep::Fault(RequestFault::LoseResponse(pattern)));
                }
                12..=14 => steps.push(ScenarioStep::Fault(RequestFault::Delay("DROP CONSTRAINT"))),
                _ => {}
            }
            steps.push(self.step(tables));
        }
        steps
    }

    /// A server takes much longer to restart than the node, so about one seed in two kills one.
    fn step(&mut self, tables: &mut Vec<TableModel>) -> ScenarioStep {
        match self.roll(100) {
            0 => ScenarioStep::KillSource,
            1 => ScenarioStep::KillTarget,
            2 => ScenarioStep::Snapshot,
            3..=7 => ScenarioStep::KillNode {
                meanwhile: self.statements(tables),
            },
            8 | 9 => ScenarioStep::StopWorkflow {
                meanwhile: self.statements(tables),
            },
            10..=12 => ScenarioStep::Verify,
            13..=26 => ScenarioStep::Pause(Duration::from_millis(self.roll(400))),
            _ => ScenarioStep::Execute(self.statement(tables)),
        }
    }
}

#[test]
fn seeds_are_repeatable_and_cover_every_type() {
    for dialect in [Dialect::Postgres, Dialect::Mysql] {
        let script = |seed| Scenario::generate(seed, dialect, TargetKind::Sql(dialect)).to_string();
        assert_eq!(script(7), script(7));
        let scripts: String = (0..200).map(script).collect();
        for kind in column_types(dialect) {
            let mut texts = kind.values.iter().chain(kind.unportable).chain([&kind.sql]);
            assert!(texts.all(|text| scripts.contains(text)), "{kind:?}");
        }
    }
}
