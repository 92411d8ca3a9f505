//! The model of one source table, and the SQL that follows from it.

use super::{
    column_types::{ColumnType, ValueClass},
    server::Dialect,
};

/// Rows of a partitioned table below this number are in its first partition.
pub(super) const PARTITION_BOUND: u64 = 4;

/// What identifies a table's rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KeyKind {
    Primary,
    /// A primary key to which a schema change has added `n`.
    Widened,
    /// A primary key that a schema change has replaced with `n`.
    Replaced,
    /// A unique NOT NULL key instead of a primary key.
    Unique,
    /// Full row images, and duplicate rows.
    Keyless,
    /// An integer primary key by which the table is partitioned.
    Partitioned,
    /// A primary key with an INCLUDE column. PostgreSQL only.
    Including,
    /// A deferrable primary key. PostgreSQL only.
    Deferrable,
}

#[derive(Clone, Debug)]
pub(super) struct ColumnModel {
    pub(super) name: String,
    pub(super) kind: &'static ColumnType,
    /// Whether it was added as NOT NULL.
    pub(super) is_required: bool,
}

impl ColumnModel {
    pub(super) fn new(name: String, kind: &'static ColumnType) -> Self {
        Self {
            name,
            kind,
            is_required: false,
        }
    }
}

/// A table. Its column `n` numbers the rows, and the key's values are derived from that number.
#[derive(Debug)]
pub(super) struct TableModel {
    pub(super) dialect: Dialect,
    pub(super) name: String,
    pub(super) key_kind: KeyKind,
    pub(super) key: Vec<ColumnModel>,
    pub(super) columns: Vec<ColumnModel>,
    pub(super) dropped_columns: Vec<ColumnModel>,
    /// The name of the key's constraint, which is also the prefix of the partitions' names.
    pub(super) constraint: String,
    pub(super) has_first_partition: bool,
    pub(super) next_row: u64,
    /// Whether a value was written that the target may be unable to hold.
    pub(super) has_unportable_value: bool,
}

impl TableModel {
    pub(super) fn quoted<'a>(
        &self,
        columns: impl IntoIterator<Item = &'a ColumnModel>,
    ) -> Vec<String> {
        let columns = columns.into_iter();
        columns
            .map(|column| self.dialect.quote(&column.name))
            .collect()
    }

    /// Returns the columns outside the key that are not generated.
    pub(super) fn writable_columns(&self) -> impl Iterator<Item = &ColumnModel> {
        let columns = self.columns.iter();
        columns.filter(|column| !column.kind.values.is_empty())
    }

    /// Returns the name and class of every column.
    pub(super) fn compared_columns(&self) -> Vec<(&str, ValueClass)> {
        let columns = self.key.iter().chain(&self.columns);
        let columns = columns.map(|column| (column.name.as_str(), column.kind.class));
        [("n", ValueClass::Number)]
            .into_iter()
            .chain(columns)
            .collect()
    }

    /// Returns the key's values for the row with a number, which may be an SQL expression.
    pub(super) fn key_values(&self, number: &str) -> Vec<String> {
        let number = format!("({number})");
        let columns = self.key.iter();
        columns
            .map(|column| column.kind.values[0].replace("{n}", &number))
            .collect()
    }

    /// Returns the columns of the key's constraint.
    pub(super) fn key_list(&self) -> String {
        if self.key_kind == KeyKind::Replaced {
            return "n".to_owned();
        }
        let mut names = self.quoted(&self.key);
        names.extend((self.key_kind == KeyKind::Widened).then(|| "n".to_owned()));
        names.join(", ")
    }

    /// Returns the statements that create a table with this one's definition.
    pub(super) fn create(&self, name: &str) -> String {
        let define = |column: &ColumnModel| {
            format!("{} {}", self.dialect.quote(&column.name), column.kind.sql)
        };
        let mut parts = vec!["n bigint NOT NULL".to_owned()];
        parts.extend(self.key.iter().map(|key| define(key) + " NOT NULL"));
        parts.extend(self.columns.iter().map(define));
        let (constraint, key) = (&self.constraint, self.key_list());
        let clause = match self.key_kind {
            KeyKind::Keyless => None,
            KeyKind::Unique => Some(format!("UNIQUE ({key})")),
            KeyKind::Including => Some(format!("PRIMARY KEY ({key}) INCLUDE (n)")),
            KeyKind::Deferrable => Some(format!("PRIMARY KEY ({key}) DEFERRABLE")),
            _ => Some(format!("PRIMARY KEY ({key})")),
        };
        parts.extend(clause.map(|clause| format!("CONSTRAINT {constraint} {clause}")));
        let rest = match (self.dialect, self.key_kind) {
            (Dialect::Postgres, KeyKind::Keyless | KeyKind::Deferrable) => {
                format!("; ALTER TABLE {name} REPLICA IDENTITY FULL")
            }
            (Dialect::Postgres, KeyKind::Unique) => {
                format!("; ALTER TABLE {name} REPLICA IDENTITY USING INDEX {constraint}")
            }
            (Dialect::Postgres, KeyKind::Partitioned) => format!(
                " PARTITION BY RANGE ({key}); \
                 CREATE TABLE {constraint}_0 PARTITION OF {name} FOR VALUES FROM (0) TO ({PARTITION_BOUND}); \
                 CREATE TABLE {constraint}_1 PARTITION OF {name} FOR VALUES FROM ({PARTITION_BOUND}) TO (MAXVALUE)"
            ),
            (Dialect::Mysql, KeyKind::Partitioned) => format!(
                " CHARACTER SET utf8mb4 PARTITION BY RANGE ({key}) \
                 (PARTITION p0 VALUES LESS THAN ({PARTITION_BOUND}), PARTITION p1 VALUES LESS THAN MAXVALUE)"
            ),
            (Dialect::Mysql, _) => " CHARACTER SET utf8mb4".to_owned(),
            (Dialect::Postgres, _) => String::new(),
        };
        format!("CREATE TABLE {name} ({}){rest}", parts.join(", "))
    }
}
