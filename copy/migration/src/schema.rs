//! The model of a schema. PostgreSQL's catalog query returns it as JSON.

use std::fmt;

use serde::Deserialize;

use crate::token::quote_name;

/// A family of databases.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DatabaseEngine {
    /// PostgreSQL.
    #[default]
    Postgres,
    /// MySQL or MariaDB.
    Mysql,
    /// SQLite.
    Sqlite,
}

/// What a database defines, apart from Hermod's own objects and those of extensions.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct DatabaseSchema {
    #[serde(skip)]
    pub(crate) engine: DatabaseEngine,
    /// PostgreSQL's major version.
    pub(crate) version: u32,
    /// The schema in which PostgreSQL creates tables, or MySQL's database.
    pub(crate) default_schema: Option<String>,
    pub(crate) is_mariadb: bool,
    pub(crate) database: DatabaseProperties,
    /// The schemas in which PostgreSQL looks for a name, as a quoted list.
    pub(crate) search_path: String,
    /// The extension and the qualified name of each object that belongs to one.
    pub(crate) extension_members: Vec<(String, String)>,
    pub(crate) tables: Vec<SchemaTable>,
    pub(crate) sequences: Vec<SchemaSequence>,
    pub(crate) objects: Vec<SchemaObject>,
    /// PostgreSQL's routines, each with the types of its arguments.
    pub(crate) routines: Vec<ObjectDefinition>,
    /// PostgreSQL's enums with their labels, and its domains with their types and constraints.
    pub(crate) types: Vec<ObjectDefinition>,
    /// The PostgreSQL tablespaces that the user may create objects in.
    pub(crate) tablespaces: Vec<String>,
    /// The kind and name of each PostgreSQL object that runs as its owner, who may see less than the tables' owner.
    pub(crate) owner_dependent: Vec<(String, TableName)>,
    /// The kinds of object that MySQL does not show to the user, each with the missing privilege.
    #[serde(skip)]
    pub(crate) hidden: Vec<(&'static str, &'static str)>,
    /// The PostgreSQL sequences that the user may not read, also those of identity columns.
    pub(crate) unreadable_sequences: Vec<TableName>,
    /// The tables that [`select`](Self::select) has removed.
    #[serde(skip)]
    pub(crate) unselected: Vec<TableName>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct DatabaseProperties {
    pub(crate) name: String,
    pub(crate) collation: String,
    /// PostgreSQL's `NAME=VALUE` defaults for sessions.
    pub(crate) settings: Vec<String>,
    /// Each privilege on a PostgreSQL database, with its quoted grantee. The owner's are left out.
    pub(crate) privileges: Vec<(String, String)>,
}

/// Where the rows of a partition go while it does not exist.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct DefaultPartition {
    pub(crate) table: TableName,
    /// Selects those rows.
    pub(crate) condition: String,
}

/// The name of a table. Only PostgreSQL has a schema.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(from = "(String, String)")]
pub struct TableName {
    /// The schema, or an empty string.
    pub schema: String,
    /// The name within the schema.
    pub name: String,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct SchemaTable {
    pub(crate) name: TableName,
    pub(crate) columns: Vec<SchemaColumn>,
    pub(crate) indexes: Vec<SchemaIndex>,
    pub(crate) foreign_keys: Vec<ForeignKey>,
    pub(crate) checks: Vec<CheckConstraint>,
    pub(crate) comment: Option<String>,
    /// Properties such as partitioning and inheritance, in words.
    pub(crate) traits: Vec<String>,
    /// The tables that this one is a partition of, at any depth.
    pub(crate) partition_of: Vec<TableName>,
    pub(crate) default_partition: Option<DefaultPartition>,
    /// Whether its rows are on another server, or in other tables of MySQL.
    pub(crate) is_foreign: bool,
    /// Whether PostgreSQL keeps its changes out of the WAL.
    pub(crate) is_unlogged: bool,
    /// The columns in whose default or labels a `?` may stand for a character that MySQL does not show.
    pub(crate) garbled_columns: Vec<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct SchemaColumn {
    pub(crate) name: String,
    /// The type as the engine spells it.
    pub(crate) data_type: String,
    pub(crate) is_not_null: bool,
    pub(crate) default: Option<ColumnDefault>,
    pub(crate) counter: Option<ColumnCounter>,
    /// The expression of a generated column.
    pub(crate) generated: Option<String>,
    /// Whether it has MySQL's `ON UPDATE CURRENT_TIMESTAMP`.
    pub(crate) tracks_updates: bool,
    pub(crate) collation: Option<String>,
    pub(crate) comment: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ColumnDefault {
    Constant(String),
    /// Bytes or bits, in hexadecimal.
    Hex(String),
    /// The clock, in UTC or in the session's time zone.
    Now {
        part: ClockPart,
        is_utc: bool,
    },
    RandomUuid,
    /// Anything else, as the engine spells it. Every default of PostgreSQL is one.
    Expression(String),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub(crate) enum ClockPart {
    Timestamp,
    Date,
    Time,
}

/// An identity, auto-increment or `rowid` column.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct ColumnCounter {
    /// Whether it refuses explicit values.
    pub(crate) is_always: bool,
    /// The value that it assigns next, if known.
    pub(crate) next: Option<i128>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct SchemaIndex {
    pub(crate) name: String,
    pub(crate) role: IndexRole,
    pub(crate) method: IndexMethod,
    pub(crate) parts: Vec<IndexPart>,
    /// The condition of a partial index.
    pub(crate) predicate: Option<String>,
    /// Clauses that the other fields do not cover, such as `INCLUDE`.
    pub(crate) clauses: Vec<String>,
    /// Whether PostgreSQL identifies the rows of changes by it.
    pub(crate) is_replica_identity: bool,
    /// PostgreSQL's own text for it.
    pub(crate) definition: Option<String>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum IndexRole {
    PrimaryKey,
    UniqueConstraint,
    UniqueIndex,
    Exclusion,
    #[default]
    Plain,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum IndexMethod {
    #[default]
    Btree,
    FullText,
    Other(String),
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct IndexPart {
    /// A column's name, or an expression.
    pub(crate) text: String,
    pub(crate) is_expression: bool,
    pub(crate) is_descending: bool,
    /// How many leading characters MySQL indexes.
    pub(crate) prefix: Option<u32>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct ForeignKey {
    pub(crate) name: String,
    pub(crate) columns: Vec<String>,
    pub(crate) parent: TableName,
    pub(crate) parent_columns: Vec<String>,
    /// An action such as `SET NULL`.
    pub(crate) on_delete: String,
    pub(crate) on_update: String,
    pub(crate) is_deferrable: bool,
    pub(crate) is_deferred: bool,
    pub(crate) is_not_valid: bool,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct CheckConstraint {
    pub(crate) name: String,
    pub(crate) expression: String,
    pub(crate) is_not_valid: bool,
}

/// A PostgreSQL sequence, other than that of an identity column.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct SchemaSequence {
    pub(crate) name: TableName,
    /// Its type, bounds and the like.
    pub(crate) options: String,
    pub(crate) increment: i64,
    /// `None` if the user may not read it.
    pub(crate) next: Option<i128>,
    pub(crate) owner: Option<TableName>,
    /// The number of column defaults that use it.
    pub(crate) uses: u32,
}

/// Anything else that a database defines, such as a view or a trigger.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct SchemaObject {
    /// What it is, in lower case.
    pub(crate) kind: String,
    pub(crate) name: TableName,
    /// The table that it belongs to.
    pub(crate) table: Option<TableName>,
    /// The tables and views that a PostgreSQL view reads.
    pub(crate) reads: Vec<TableName>,
}

/// What tells an object from another of the same name.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(crate) struct ObjectDefinition {
    pub(crate) kind: String,
    pub(crate) name: TableName,
    pub(crate) definition: String,
}

impl DatabaseSchema {
    /// Keeps only the wanted tables, their partitions, and what belongs to them.
    pub fn select(&mut self, is_wanted: impl Fn(&TableName) -> bool) {
        let (tables, others): (Vec<_>, Vec<_>) = std::mem::take(&mut self.tables)
            .into_iter()
            .partition(|table| is_wanted(&table.name) || table.partition_of.iter().any(&is_wanted));
        self.tables = tables;
        self.unselected
            .extend(others.into_iter().map(|table| table.name));

        let is_kept =
            |table: Option<&TableName>| table.is_none_or(|it| !self.unselected.contains(it));
        self.objects.retain(|object| is_kept(object.table.as_ref()));
        self.sequences
            .retain(|sequence| is_kept(sequence.owner.as_ref()));
    }

    /// Returns the tables whose rows are on another server.
    pub fn foreign_tables(&self) -> impl Iterator<Item = &TableName> {
        self.tables
            .iter()
            .filter(|table| table.is_foreign)
            .map(|table| &table.name)
    }

    /// Returns whether a table that the target has lacks one of its partitions there.
    pub fn has_partitions_missing_in(&self, target: &Self) -> bool {
        self.tables.iter().any(|table| {
            table
                .partition_of
                .iter()
                .any(|parent| target.table(parent).is_some())
                && target
                    .table(&table.name)
                    .is_none_or(|copy| copy.partition_of.is_empty())
        })
    }

    pub(crate) fn table(&self, name: &TableName) -> Option<&SchemaTable> {
        self.tables.iter().find(|table| table.name == *name)
    }
}

impl TableName {
    pub(crate) fn bare(name: &str) -> Self {
        Self {
            schema: String::new(),
            name: name.to_owned(),
        }
    }

    /// Returns the name as PostgreSQL reads it.
    pub fn quoted(&self) -> String {
        format!("{}.{}", quote_name(&self.schema), quote_name(&self.name))
    }
}

impl From<(String, String)> for TableName {
    fn from((schema, name): (String, String)) -> Self {
        Self { schema, name }
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.schema {
            "" => f.write_str(&self.name),
            schema => write!(f, "{schema}.{}", self.name),
        }
    }
}

impl SchemaTable {
    /// Finds a column as MySQL and SQLite do, whatever its case.
    pub(crate) fn column(&self, name: &str) -> Option<&SchemaColumn> {
        self.columns
            .iter()
            .find(|column| column.name.eq_ignore_ascii_case(name))
    }

    pub(crate) fn primary_key(&self) -> Option<&SchemaIndex> {
        self.indexes
            .iter()
            .find(|index| index.role == IndexRole::PrimaryKey)
    }
}

impl SchemaIndex {
    /// Returns whether it can identify a row: it is unique, and covers whole columns of all rows.
    pub(crate) fn is_candidate_key(&self) -> bool {
        !matches!(self.role, IndexRole::Plain | IndexRole::Exclusion)
            && self.predicate.is_none()
            && self
                .parts
                .iter()
                .all(|part| !part.is_expression && part.prefix.is_none())
    }
}

impl IndexRole {
    pub(crate) fn noun(self) -> &'static str {
        match self {
            Self::PrimaryKey => "primary key",
            Self::UniqueConstraint => "unique key",
            Self::UniqueIndex => "unique index",
            Self::Exclusion => "exclusion constraint",
            Self::Plain => "index",
        }
    }
}

impl IndexPart {
    pub(crate) fn column(name: &str) -> Self {
        Self {
            text: name.to_owned(),
            ..Self::default()
        }
    }

    pub(crate) fn expression(text: String) -> Self {
        Self {
            text,
            is_expression: true,
            ..Self::default()
        }
    }
}

impl fmt::Display for ColumnDefault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Constant(text) => write!(f, "'{text}'"),
            Self::Hex(digits) => write!(f, "x'{digits}'"),
            Self::Now { part, is_utc } => {
                let name = match part {
                    ClockPart::Timestamp => "CURRENT_TIMESTAMP",
                    ClockPart::Date => "CURRENT_DATE",
                    ClockPart::Time => "CURRENT_TIME",
                };
                write!(f, "{name}{}", if *is_utc { " in UTC" } else { "" })
            }
            Self::RandomUuid => f.write_str("uuid()"),
            Self::Expression(text) => f.write_str(text),
        }
    }
}
