//! Generates changes to keys, partitions and whole tables, and applies them to the models.

use super::Generator;
use crate::differential::{
    column_types::key_types,
    server::Dialect,
    table::{KeyKind, PARTITION_BOUND, TableModel},
};

impl Generator {
    /// Creates, drops or replaces a table, or lets two tables trade their names.
    pub(super) fn change_tables(&mut self, tables: &mut Vec<TableModel>) -> String {
        let index = self.index(tables.len());
        match self.roll(6) {
            0 if tables.len() > 2 => format!("DROP TABLE {}", tables.remove(index).name),
            1 => {
                let name = tables.remove(index).name;
                format!(
                    "DROP TABLE {name}; {}",
                    self.create_table(name.clone(), tables)
                )
            }
            2 if index > 0 => {
                let (one, other) = (tables[0].name.clone(), tables[index].name.clone());
                let renames = self.renames(&[(&one, "_old"), (&other, &one), ("_old", &other)]);
                (tables[0].name, tables[index].name) = (other, one);
                renames
            }
            _ => {
                let name = self.name("t");
                self.create_table(name, tables)
            }
        }
    }

    /// Returns `None` if the change that was drawn does not apply to the table.
    pub(super) fn change_table(&mut self, table: &mut TableModel) -> Option<String> {
        match self.roll(9) {
            0 => Some(format!("TRUNCATE TABLE {}", table.name)),
            1 => Some(self.rename_table(table)),
            2 => Some(self.index_or_rebuild(table)),
            _ if table.key_kind == KeyKind::Partitioned => Some(self.change_partition(table)),
            3 | 4 => Some(self.swap_table(table)),
            5 => widen_key_column(table),
            _ => self.change_key(table),
        }
    }

    /// Renames tables atomically.
    fn renames(&self, names: &[(&str, &str)]) -> String {
        let each = |prefix: &str, infix: &str, separator: &str| {
            let renames = names
                .iter()
                .map(|(from, to)| format!("{prefix}{from} {infix} {to}"));
            renames.collect::<Vec<_>>().join(separator)
        };
        match self.dialect {
            Dialect::Postgres => each("ALTER TABLE ", "RENAME TO", "; "),
            Dialect::Mysql => format!("RENAME TABLE {}", each("", "TO", ", ")),
        }
    }

    /// Changes how the rows are stored, but not the rows.
    fn index_or_rebuild(&mut self, table: &TableModel) -> String {
        let (name, index) = (&table.name, self.name("index_"));
        let is_rebuilt = self.roll(2) == 0;
        let rebuild = match self.dialect {
            _ if !is_rebuilt => String::new(),
            Dialect::Postgres if table.key_kind == KeyKind::Partitioned => String::new(),
            Dialect::Postgres => format!("; CLUSTER {name} USING {index}"),
            Dialect::Mysql => format!("; ALTER TABLE {name} FORCE"),
        };
        format!("CREATE INDEX {index} ON {name} (n){rebuild}")
    }

    /// Extends, replaces, drops or adds a primary key.
    fn change_key(&mut self, table: &mut TableModel) -> Option<String> {
        use KeyKind::{Keyless, Primary, Replaced, Widened};
        let old = table.key_kind;
        table.key_kind = match old {
            Primary => *self.pick(&[Widened, Widened, Replaced, Keyless]),
            Widened => *self.pick(&[Replaced, Keyless]),
            Replaced | Keyless => Widened,
            _ => return None,
        };
        let (name, constraint) = (&table.name, &table.constraint);
        let (drop, identity) = match self.dialect {
            Dialect::Postgres => (
                format!("DROP CONSTRAINT {constraint}"),
                ", REPLICA IDENTITY FULL",
            ),
            Dialect::Mysql => ("DROP PRIMARY KEY".to_owned(), ""),
        };
        let add = format!(
            "ADD CONSTRAINT {constraint} PRIMARY KEY ({})",
            table.key_list()
        );
        Some(match (old, table.key_kind) {
            (Keyless, _) => format!(
                "DELETE FROM {name} WHERE n IN (SELECT n FROM (SELECT n FROM {name} \
                 GROUP BY n HAVING count(*) > 1) duplicates); ALTER TABLE {name} {add}"
            ),
            (_, Keyless) => format!("ALTER TABLE {name} {drop}{identity}"),
            _ => format!("ALTER TABLE {name} {drop}, {add}"),
        })
    }

    fn rename_table(&mut self, table: &mut TableModel) -> String {
        let from = std::mem::replace(&mut table.name, self.name("t"));
        format!("ALTER TABLE {from} RENAME TO {}", table.name)
    }

    /// Replaces the table with a copy that lacks some rows, as an online migration tool would.
    fn swap_table(&mut self, table: &mut TableModel) -> String {
        table.constraint = self.name("key_");
        let name = &table.name;
        let columns = table.quoted(table.key.iter().chain(table.writable_columns()));
        let columns = format!("n, {}", columns.join(", "));
        let swap = self.renames(&[(name, "_old"), ("_new", name)]);
        format!(
            "{}; INSERT INTO _new ({columns}) SELECT {columns} FROM {name} WHERE n % 4 > 0; \
             {swap}; DROP TABLE _old",
            table.create("_new")
        )
    }

    /// Truncates, detaches or attaches the first partition.
    fn change_partition(&mut self, table: &mut TableModel) -> String {
        let (name, key) = (&table.name, table.key_list());
        let partition = format!("{}_0", table.constraint);
        if self.dialect == Dialect::Mysql {
            return format!("ALTER TABLE {name} TRUNCATE PARTITION p0");
        }
        if table.has_first_partition && self.roll(2) == 0 {
            return format!("TRUNCATE TABLE {partition}");
        }
        table.has_first_partition = !table.has_first_partition;
        if table.has_first_partition {
            format!(
                "CREATE TABLE {partition} (LIKE {name} INCLUDING DEFAULTS); \
                 INSERT INTO {partition} (n, {key}) VALUES (1, 1), (2, 2); \
                 ALTER TABLE {name} ATTACH PARTITION {partition} FOR VALUES FROM (0) TO ({PARTITION_BOUND})"
            )
        } else {
            format!("ALTER TABLE {name} DETACH PARTITION {partition}; DROP TABLE {partition}")
        }
    }
}

fn widen_key_column(table: &mut TableModel) -> Option<String> {
    let mut columns = table.key.iter_mut();
    let column = columns.find(|column| column.kind.wider.is_some())?;
    let mut types = key_types(table.dialect).iter();
    column.kind = types.find(|kind| Some(kind.sql) == column.kind.wider)?;
    let (name, kind) = (table.dialect.quote(&column.name), column.kind.sql);
    Some(match table.dialect {
        Dialect::Postgres => format!("ALTER TABLE {} ALTER COLUMN {name} TYPE {kind}", table.name),
        Dialect::Mysql => format!("ALTER TABLE {} MODIFY {name} {kind} NOT NULL", table.name),
    })
}
