//! Generates the statements that change an existing table. Each change is one statement, which the
//! server applies atomically.

use hermod_connectors_sql::sink::{
    alteration::TableAlteration,
    table::{SqlTableColumn, SqlTargetTable},
    value::default_cell,
};
use hermod_sdk::{Column, ColumnDefault, ColumnKind, ConnectorError, ErrorKind};

use super::{column_type::mysql_types, value::literal};
use crate::client::quote_identifier;

/// The primary key that a keyless table gets if the server requires one.
pub(crate) const SURROGATE_KEY: &str = "_hermod_row_id";
/// The definition of that column, without its name.
pub(crate) const SURROGATE_KEY_TYPE: &str = "bigint unsigned NOT NULL AUTO_INCREMENT INVISIBLE";

/// Length of the indexed prefix of a `text` or `blob` column.
const INDEX_PREFIX: u32 = 191;

/// Builds the statement for a change to one table.
pub(crate) struct MysqlAlterBuilder<'a> {
    pub(crate) table: &'a SqlTargetTable,
    /// The result of `SHOW CREATE TABLE`, if the change [needs it](needs_create_sql).
    pub(crate) create_sql: &'a str,
    pub(crate) binary_collation: &'a str,
    pub(crate) requires_primary_key: bool,
}

/// Returns whether a change may have to repeat a column's attributes, which `MODIFY` otherwise resets.
pub(crate) fn needs_create_sql(table: &SqlTargetTable, alteration: &TableAlteration) -> bool {
    match alteration {
        TableAlteration::AddColumns(_) | TableAlteration::DropIndex(_) => false,
        TableAlteration::AddIndex {
            columns, is_unique, ..
        } => {
            *is_unique
                && columns
                    .iter()
                    .any(|index| merges_strings(&table.columns[*index]))
        }
        TableAlteration::SetDefault { default, .. } => {
            matches!(default, ColumnDefault::Sequence { .. })
        }
        TableAlteration::ChangeType { .. }
        | TableAlteration::AllowNull(_)
        | TableAlteration::SetKey(_) => true,
    }
}

/// Returns whether a column is a `varchar` whose collation may treat different strings as equal.
fn merges_strings(column: &SqlTableColumn) -> bool {
    column.spec.native.starts_with("varchar") && !column.type_name.ends_with("_bin")
}

fn rejected(reason: impl Into<String>) -> ConnectorError {
    ConnectorError::new(ErrorKind::Rejected, reason)
}

fn is_large_object(column: &Column) -> bool {
    column.native.ends_with("text") || column.native.ends_with("blob") || column.native == "json"
}

/// Splits a column's attributes into its character set and collation, and the others.
fn split_collation(attributes: &str) -> (&str, &str) {
    let mut rest = attributes;
    for keyword in [" CHARACTER SET ", " COLLATE "] {
        if let Some(value) = rest.strip_prefix(keyword) {
            rest = &value[value.find(' ').unwrap_or(value.len())..];
        }
    }
    attributes.split_at(attributes.len() - rest.len())
}

impl MysqlAlterBuilder<'_> {
    /// Returns the statement, or `None` if it would have no effect.
    pub(crate) fn statement(
        &self,
        alteration: &TableAlteration,
    ) -> Result<Option<String>, ConnectorError> {
        let clauses = match alteration {
            TableAlteration::AddColumns(columns) => {
                // The current key is about to be replaced, so it takes no room from new key columns.
                let mut kept: Vec<Column> = self
                    .table
                    .columns
                    .iter()
                    .map(|it| it.spec.clone())
                    .collect();
                for column in &mut kept {
                    column.key = false;
                }
                let types = mysql_types(
                    &kept.iter().collect::<Vec<_>>(),
                    columns,
                    self.binary_collation,
                );
                let add = |(column, type_name): (&Column, String)| {
                    format!("ADD COLUMN {} {type_name}", quote_identifier(&column.name))
                };
                columns.iter().zip(types).map(add).collect()
            }
            TableAlteration::ChangeType {
                index,
                to,
                is_empty,
            } => self.change_type(*index, to, *is_empty)?,
            TableAlteration::AllowNull(index) => {
                let attributes = self.attributes(*index)?.replacen(" NOT NULL", " NULL", 1);
                vec![self.modify(*index, &self.spec(*index).native, &attributes)]
            }
            TableAlteration::SetKey(key) => self.set_key(key)?,
            TableAlteration::AddIndex {
                name,
                columns,
                is_unique,
            } => self.add_index(name, columns, *is_unique)?,
            TableAlteration::DropIndex(name) => {
                vec![format!("DROP INDEX {}", quote_identifier(name))]
            }
            TableAlteration::SetDefault {
                index,
                default,
                kind,
            } => self.set_default(*index, default, *kind)?,
        };
        let sql = format!("ALTER TABLE {} {}", self.table.sql, clauses.join(", "));
        Ok((!clauses.is_empty()).then_some(sql))
    }

    fn spec(&self, index: usize) -> &Column {
        &self.table.columns[index].spec
    }

    fn name(&self, index: usize) -> String {
        quote_identifier(&self.spec(index).name)
    }

    /// Returns the types of columns that replace those with their names.
    fn types(&self, columns: &[Column]) -> Vec<String> {
        let kept = self.table.columns.iter().map(|column| &column.spec);
        let kept = kept.filter(|column| columns.iter().all(|new| new.name != column.name));
        mysql_types(&kept.collect::<Vec<_>>(), columns, self.binary_collation)
    }

    /// Returns what follows the type in a column's definition.
    fn attributes(&self, index: usize) -> Result<&str, ConnectorError> {
        let start = format!("\n  {} {}", self.name(index), self.spec(index).native);
        let (_, rest) = self.create_sql.split_once(&start).ok_or_else(|| {
            rejected(format!(
                "cannot read the definition of column `{}`",
                self.spec(index).name
            ))
        })?;
        let line = rest.lines().next().unwrap_or_default();
        Ok(line.strip_suffix(',').unwrap_or(line))
    }

    fn modify(&self, index: usize, type_name: &str, attributes: &str) -> String {
        format!("MODIFY {} {type_name}{attributes}", self.name(index))
    }

    fn change_type(
        &self,
        index: usize,
        to: &Column,
        is_empty: bool,
    ) -> Result<Vec<String>, ConnectorError> {
        let type_name = self.types(std::slice::from_ref(to)).concat();
        let old = self.spec(index);
        let base = type_name
            .split(" CHARACTER SET ")
            .next()
            .unwrap_or_default();
        let base = base.trim_end_matches(" NULL");
        if old.native == base && (old.kind == ColumnKind::Json) == (base == "json") {
            return Ok(Vec::new());
        }
        let (collation, others) = split_collation(self.attributes(index)?);
        let is_text = |name: &str| name.contains("char") || name.ends_with("text");
        let keeps_attributes = old.kind == to.kind || (!is_empty && !is_text(base));
        let clause = if !keeps_attributes {
            let null = if old.nullable { "" } else { " NOT NULL" };
            self.modify(index, &type_name, null)
        } else if old.kind != ColumnKind::Text || !is_text(base) {
            self.modify(index, base, others)
        } else if base.ends_with("text") {
            // A `text` column cannot have a literal default.
            let null = if old.nullable { "" } else { " NOT NULL" };
            self.modify(index, base, &format!("{collation}{null}"))
        } else {
            self.modify(index, base, &format!("{collation}{others}"))
        };
        Ok(vec![clause])
    }

    /// Returns the clauses that let columns be part of a unique key, in which all different strings
    /// must be distinct (I12).
    fn prepare_key_columns(
        &self,
        key: &[usize],
        is_primary: bool,
    ) -> Result<Vec<String>, ConnectorError> {
        let as_key = |index: &usize| {
            let mut column = self.spec(*index).clone();
            column.key = true;
            column
        };
        let columns: Vec<Column> = key.iter().map(as_key).collect();
        let mut clauses = Vec::new();
        for (index, type_name) in key
            .iter()
            .zip(mysql_types(&[], &columns, self.binary_collation))
        {
            let column = &self.table.columns[*index];
            let is_varchar = column.spec.native.starts_with("varchar");
            // The columns of a key share its maximum size. A value that no longer fits is an error.
            let is_resized = is_primary
                && (is_varchar || column.spec.native.starts_with("varbinary"))
                && !type_name.starts_with(&*column.spec.native);
            if is_large_object(&column.spec) {
                let null = if column.spec.nullable {
                    ""
                } else {
                    " NOT NULL"
                };
                clauses.push(self.modify(*index, &type_name, null));
            } else if is_resized || merges_strings(column) {
                let (_, others) = split_collation(self.attributes(*index)?);
                clauses.push(self.modify(*index, &type_name, others));
            }
        }
        Ok(clauses)
    }

    fn set_key(&self, key: &[usize]) -> Result<Vec<String>, ConnectorError> {
        let mut clauses = self.prepare_key_columns(key, true)?;
        // A primary key makes its columns NOT NULL, but not against an explicit NULL default.
        for clause in &mut clauses {
            *clause = clause.replacen(" DEFAULT NULL", "", 1);
        }
        match self.table.key_index.as_deref() {
            Some("PRIMARY") => clauses.push("DROP PRIMARY KEY".to_owned()),
            Some(index) => clauses.push(format!("DROP INDEX {}", quote_identifier(index))),
            None => {}
        }
        let mut names: Vec<String> = key.iter().map(|index| self.name(*index)).collect();
        if key.is_empty() && self.requires_primary_key {
            let surrogate = quote_identifier(SURROGATE_KEY);
            if self.table.position(SURROGATE_KEY).is_none() {
                clauses.push(format!("ADD COLUMN {surrogate} {SURROGATE_KEY_TYPE}"));
            }
            names.push(surrogate);
        }
        if !names.is_empty() {
            clauses.push(format!("ADD PRIMARY KEY ({})", names.join(", ")));
        }
        // An auto-increment column must stay the first column of some index.
        for index in &self.table.key {
            if key.first() != Some(index) && self.attributes(*index)?.contains(" AUTO_INCREMENT") {
                clauses.push(format!("ADD KEY ({})", self.name(*index)));
            }
        }
        Ok(clauses)
    }

    fn add_index(
        &self,
        name: &str,
        columns: &[usize],
        is_unique: bool,
    ) -> Result<Vec<String>, ConnectorError> {
        let mut parts = Vec::new();
        for index in columns {
            if !is_large_object(self.spec(*index)) {
                parts.push(self.name(*index));
            } else if is_unique {
                return Err(rejected(format!(
                    "column `{}` has no length limit, which a unique index requires",
                    self.spec(*index).name
                )));
            } else {
                parts.push(format!("{}({INDEX_PREFIX})", self.name(*index)));
            }
        }
        let (mut clauses, mut unique) = (Vec::new(), "");
        if is_unique {
            (clauses, unique) = (self.prepare_key_columns(columns, false)?, "UNIQUE ");
        }
        let name = quote_identifier(name);
        clauses.push(format!("ADD {unique}INDEX {name} ({})", parts.join(", ")));
        Ok(clauses)
    }

    fn set_default(
        &self,
        index: usize,
        default: &ColumnDefault,
        kind: ColumnKind,
    ) -> Result<Vec<String>, ConnectorError> {
        let column = &self.table.columns[index];
        let digits = column.spec.size.filter(|digits| *digits <= 6).unwrap_or(0);
        let value = match default {
            ColumnDefault::Sequence { next } => {
                // The server keeps the counter ahead of the values that are written.
                let mut clauses = Vec::new();
                if !self.attributes(index)?.contains(" AUTO_INCREMENT") {
                    clauses.push(self.modify(
                        index,
                        &column.spec.native,
                        " NOT NULL AUTO_INCREMENT",
                    ));
                }
                clauses.push(format!("AUTO_INCREMENT = {next}"));
                return Ok(clauses);
            }
            ColumnDefault::Constant(value) => {
                let text = value.to_string();
                literal(&default_cell(&text, kind, column)?)
            }
            ColumnDefault::Now if kind == ColumnKind::Date => "(CURRENT_DATE)".to_owned(),
            ColumnDefault::Now if kind == ColumnKind::Time => format!("(CURRENT_TIME({digits}))"),
            ColumnDefault::Now => format!("(CURRENT_TIMESTAMP({digits}))"),
            ColumnDefault::RandomUuid => "(UUID())".to_owned(),
            _ => return Err(rejected("this kind of default is not supported")),
        };
        if !is_large_object(&column.spec) {
            return Ok(vec![format!(
                "ALTER COLUMN {} SET DEFAULT {value}",
                self.name(index)
            )]);
        }
        // MySQL accepts a default for these types only as an expression in a column definition.
        let is_json = column.spec.kind == ColumnKind::Json;
        let type_name = if is_json { "json" } else { &*column.type_name };
        let null = if column.spec.nullable {
            ""
        } else {
            " NOT NULL"
        };
        Ok(vec![self.modify(
            index,
            type_name,
            &format!("{null} DEFAULT ({value})"),
        )])
    }
}
