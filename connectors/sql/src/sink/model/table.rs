//! Table metadata, as reported by the database.

use std::sync::Arc;

use hermod_connectors_kit::value::Domain;
use hermod_sdk::{ColumnKind, Dataset, Message, RowSchema};

use super::history::HistoryColumns;
use crate::name::SqlTableName;

/// A column of a table.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct SqlTableColumn {
    /// Name, kind, size, native type and key membership.
    pub spec: hermod_sdk::Column,
    /// The values that it stores unchanged.
    pub domain: Domain,
    /// The type name used in the sink's statements.
    pub type_name: String,
    /// Whether its values are composite, so that an array of them is not an array of scalars.
    pub is_nested: bool,
    /// Whether the database supplies a value when a row omits the column.
    pub has_default: bool,
    /// The expression for that value. It is read only for a configured table.
    pub default_sql: Option<String>,
    /// Whether the sink may write to the column.
    pub writability: ColumnWritability,
    /// The quoted name of the sequence that its default uses, or else of the one that it owns. Only
    /// PostgreSQL has such.
    pub sequence: Option<String>,
    /// Whether the column has a sequence that the sink keeps ahead of the values it writes.
    pub has_copied_sequence: bool,
    /// Whether its type or collation may treat strings that differ in case as equal.
    pub ignores_case: bool,
    /// Whether the sink may have created it as text for dates or decimals, as it does in SQLite.
    pub may_be_typed: bool,
}

/// When a column can be written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColumnWritability {
    /// The column can always be written.
    Always,
    /// On insert only; it is never updated.
    Once,
    /// Never, because it is a generated column.
    Never,
}

impl SqlTableColumn {
    /// Creates a plain, writable column.
    pub fn new(spec: hermod_sdk::Column, domain: Domain, type_name: String) -> Self {
        Self {
            spec,
            domain,
            type_name,
            is_nested: false,
            has_default: false,
            default_sql: None,
            writability: ColumnWritability::Always,
            sequence: None,
            has_copied_sequence: false,
            ignores_case: false,
            may_be_typed: false,
        }
    }

    /// Returns whether an insert must supply a value.
    pub fn is_required(&self) -> bool {
        !self.spec.nullable && !self.has_default && self.writability != ColumnWritability::Never
    }

    /// Returns whether it takes two values of a source's key column for one, because of their case.
    pub(crate) fn merges_keys_of(&self, source: &hermod_sdk::Column, message: &Message) -> bool {
        use ColumnKind::{Bytes, Json, Other, Text};
        self.ignores_case
            && source.key
            && matches!(source.kind, Text | Bytes | Json | Other)
            && !message.key_ignores_case(source)
    }
}

/// A table in the target database.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct SqlTargetTable {
    /// The table's name.
    pub name: SqlTableName,
    /// The quoted name, for use in SQL.
    pub sql: String,
    /// A hash of its name, columns and keys, as [`definition_hashes`] returned it before they were read.
    ///
    /// [`definition_hashes`]: crate::sink::store::SqlSinkConnection::definition_hashes
    pub definition_hash: u64,
    /// The columns, in table order.
    pub columns: Vec<SqlTableColumn>,
    /// Indexes of the columns that identify a row: the primary key, or else a unique index on
    /// non-nullable columns.
    pub key: Vec<usize>,
    /// The name of the index that enforces the key, if the database reports one.
    pub key_index: Option<String>,
    /// Names of any other unique indexes.
    pub unique_indexes: Vec<String>,
    /// Names of those that are deferrable, which PostgreSQL does not check on a replica.
    pub deferrable_indexes: Vec<String>,
    /// Quoted names of the tables that it references.
    pub parents: Vec<String>,
    /// The validity columns, if this is a history table. `key` then identifies an entity across its
    /// versions.
    pub versions: Option<HistoryColumns>,
    /// Whether rows may be bulk loaded, which bypasses rules that apply to statements.
    pub allows_bulk_load: bool,
    /// Whether the key's constraint is deferrable, so that an upsert cannot use it.
    pub has_deferrable_key: bool,
    /// Whether `key` is only a part of the table's, so that no index enforces it.
    pub has_narrowed_key: bool,
    /// Which of the sink's rows its row security lets the sink see. Only PostgreSQL has such.
    pub row_security: Option<RowVisibility>,
    /// Whether other tables, which are not its partitions, inherit from it.
    pub has_inheritors: bool,
    /// What its row security is sure to keep the sink from doing. Only PostgreSQL has such.
    pub commands_without_policy: Vec<String>,
    /// Names of the triggers and rules that a replica skips with a warning. Only PostgreSQL has such.
    pub skippable_triggers: Vec<String>,
    /// The extension that it belongs to. Only PostgreSQL has such.
    pub extension: Option<String>,
    /// What else happens when its rows change.
    pub effects: TableSideEffects,
}

/// Whether the policies of a table show a user the rows that they let that user write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowVisibility {
    /// A row that is not found does not exist.
    All,
    /// Such a row may be hidden.
    Unknown,
}

/// The triggers of a table, and the foreign keys that reference it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TableSideEffects {
    /// Whether it has triggers or rules that the database's own replication would skip.
    pub has_triggers: bool,
    /// Whether a foreign key references it.
    pub is_referenced: bool,
    /// Indexes of the referenced columns, if a foreign key has an action that a replica can run.
    pub cascading_columns: Vec<usize>,
}

impl SqlTargetTable {
    /// Returns a query that has a result if the row with a key exists.
    #[doc(hidden)]
    pub fn row_query(
        &self,
        key: &[(hermod_sdk::Text, String)],
        quoted: impl Fn(&str) -> String,
        literal: impl Fn(&str) -> String,
    ) -> String {
        let conditions: Vec<String> = key
            .iter()
            .map(|(column, value)| format!("{} = {}", quoted(column), literal(value)))
            .collect();
        format!(
            "SELECT '' FROM {} WHERE {} LIMIT 1",
            self.sql,
            conditions.join(" AND ")
        )
    }

    /// Creates a table without a key.
    pub fn new(name: SqlTableName, sql: String, columns: Vec<SqlTableColumn>) -> Self {
        Self {
            name,
            sql,
            definition_hash: 0,
            columns,
            key: Vec::new(),
            key_index: None,
            unique_indexes: Vec::new(),
            deferrable_indexes: Vec::new(),
            parents: Vec::new(),
            versions: None,
            allows_bulk_load: true,
            has_deferrable_key: false,
            has_narrowed_key: false,
            row_security: None,
            has_inheritors: false,
            commands_without_policy: Vec::new(),
            skippable_triggers: Vec::new(),
            extension: None,
            effects: TableSideEffects::default(),
        }
    }

    /// Sets the key columns, in table order.
    #[must_use]
    pub fn with_key(mut self, names: &[String]) -> Self {
        for (index, column) in self.columns.iter_mut().enumerate() {
            column.spec.key = names.iter().any(|name| *name == *column.spec.name);
            if column.spec.key {
                self.key.push(index);
            }
        }
        self
    }

    /// Returns the table with its rows found by some of its key's columns.
    pub(crate) fn with_narrowed_key(&self, key: &[usize]) -> Self {
        let names: Vec<_> = key
            .iter()
            .map(|index| self.columns[*index].spec.name.to_string())
            .collect();
        let table = Self {
            key: Vec::new(),
            has_narrowed_key: true,
            allows_bulk_load: false,
            ..self.clone()
        };
        table.with_key(&names)
    }

    /// Returns whether the table has a trigger, or is on either side of a foreign key.
    pub fn has_triggers_or_foreign_keys(&self) -> bool {
        self.effects.has_triggers || self.effects.is_referenced || !self.parents.is_empty()
    }

    /// Returns whether statements must leave out the tables that inherit from it. Their rows are
    /// its own only if a trigger or rule may have redirected them there.
    pub fn excludes_inheritors(&self, as_replica: bool) -> bool {
        self.has_inheritors && (as_replica || !self.effects.has_triggers)
    }

    /// Returns the names of the columns, in table order.
    pub fn column_names(&self) -> Vec<&str> {
        let columns = self.columns.iter();
        columns.map(|column| &*column.spec.name).collect()
    }

    /// Returns the index of the column with exactly this name.
    pub fn position(&self, name: &str) -> Option<usize> {
        let mut columns = self.columns.iter();
        columns.position(|column| column.spec.name == name)
    }

    /// Returns the index of the column with this exact name or, failing that, of the only
    /// case-insensitive match.
    pub fn column_index(&self, name: &str) -> Option<usize> {
        let columns = || self.columns.iter().enumerate();
        if let Some((index, _)) = columns().find(|(_, column)| column.spec.name == name) {
            return Some(index);
        }
        // This runs for every field that has no column, so avoid allocating in the common case.
        let is_equal = |other: &str| {
            if name.is_ascii() && other.is_ascii() {
                name.eq_ignore_ascii_case(other)
            } else {
                name.to_lowercase() == other.to_lowercase()
            }
        };
        let mut candidates = columns().filter(|(_, column)| is_equal(&column.spec.name));
        match (candidates.next(), candidates.next()) {
            (Some((index, _)), None) => Some(index),
            _ => None,
        }
    }

    /// Returns the table as a dataset for discovery.
    pub fn dataset(&self) -> Dataset {
        let schema = self.name.schema.clone().unwrap_or_default();
        let mut dataset = Dataset::new("table", schema, self.name.table.clone());
        let columns = self.columns.iter().map(|column| column.spec.clone());
        dataset.shape = Some(RowSchema::new(columns.collect()) as Arc<RowSchema>);
        dataset
    }
}
