//! The case of names, and keys that ignore the case of their values.

use std::collections::HashSet;

use super::{Translation, column_type::TargetType, constraint::constraint_name};
use crate::{
    plan::{MigrationStage, ObjectName, StepNeed},
    schema::{
        CheckConstraint, DatabaseEngine, DatabaseSchema, IndexMethod, IndexRole, SchemaColumn,
        SchemaTable,
    },
    session::{MigrationError, SchemaSession, first_text},
    token::quote_name,
};

/// Folds the names within tables as PostgreSQL does. Both source engines ignore their case.
pub(super) fn fold_names(source: &mut DatabaseSchema) {
    for table in &mut source.tables {
        let mut names: Vec<&mut String> = table
            .columns
            .iter_mut()
            .map(|column| &mut column.name)
            .collect();
        names.extend(table.checks.iter_mut().map(|check| &mut check.name));
        names.extend(table.foreign_keys.iter_mut().map(|key| &mut key.name));
        for index in &mut table.indexes {
            names.push(&mut index.name);
            names.extend(
                index
                    .parts
                    .iter_mut()
                    .filter(|part| !part.is_expression)
                    .map(|part| &mut part.text),
            );
        }

        for name in names {
            name.make_ascii_lowercase();
        }
    }
}

pub(super) fn is_citext(data_type: &str) -> bool {
    data_type.ends_with(".citext")
}

fn ignores_case(column: &SchemaColumn) -> bool {
    let has_labels = column.data_type.starts_with("enum(") || column.data_type.starts_with("set(");
    !has_labels
        && column
            .collation
            .as_ref()
            .is_some_and(|it| it.ends_with("_ci") || it.eq_ignore_ascii_case("NOCASE"))
}

impl Translation<'_> {
    /// Gives the type `citext` to each column of a key or an index that ignores case. Returns the
    /// table, the column and the length of those that had a limit.
    pub(super) async fn use_citext(
        &mut self,
        target: &mut dyn SchemaSession,
        types: &mut [Vec<TargetType>],
    ) -> Result<Vec<(usize, String, String)>, MigrationError> {
        let installed = target
            .run("SELECT extnamespace::regnamespace FROM pg_extension WHERE extname = 'citext'")
            .await?;
        let schema = match first_text(&installed, 0) {
            "" => quote_name(self.default_schema.ok_or(MigrationError::NoTargetSchema)?),
            schema => schema.to_owned(),
        };

        let mut lengths = Vec::new();
        for (index, (table, types)) in self.source.tables.iter().zip(types).enumerate() {
            let columns = self.caseless_key_columns(table);
            for (column, target_type) in table.columns.iter().zip(types) {
                let TargetType::Named(name) = target_type else {
                    continue;
                };
                let length = name.strip_prefix("character varying");
                if columns.contains(&column.name) && (name == "text" || length.is_some()) {
                    lengths.extend(
                        length.map(|length| (index, column.name.clone(), length.to_owned())),
                    );
                    *name = format!("{schema}.citext");
                }
            }
        }

        let sql = format!("CREATE EXTENSION IF NOT EXISTS citext SCHEMA {schema}");
        self.plan.push(
            MigrationStage::Tables,
            ObjectName::new("extension", "citext"),
            StepNeed::Essential,
            sql,
        );
        Ok(lengths)
    }

    fn caseless_key_columns(&self, table: &SchemaTable) -> HashSet<String> {
        let mut columns: Vec<_> = table
            .indexes
            .iter()
            .filter(|index| index.method == IndexMethod::Btree)
            .flat_map(|index| &index.parts)
            .filter_map(|part| table.column(&part.text))
            .filter(|column| ignores_case(column))
            .collect();

        for key in &table.foreign_keys {
            for (own, referenced) in key.columns.iter().zip(&key.parent_columns) {
                let parent = self
                    .source
                    .table(&key.parent)
                    .and_then(|parent| parent.column(referenced));
                columns.extend(
                    table
                        .column(own)
                        .filter(|_| parent.is_some_and(ignores_case)),
                );
            }
        }
        columns
            .into_iter()
            .map(|column| column.name.clone())
            .collect()
    }

    /// `citext` has no length. SQLite never enforced one.
    pub(super) fn limit_length(&mut self, table: &mut SchemaTable, column: &str, length: &str) {
        if self.source.engine == DatabaseEngine::Mysql {
            let check = CheckConstraint {
                name: constraint_name(table, &format!("{column}_length")),
                expression: format!("char_length({}) <= {length}", quote_name(column)),
                is_not_valid: false,
            };
            self.create_check(table, check);
        }
    }

    /// Names the keys that now tell upper from lower case.
    pub(super) fn list_case_sensitive_keys(&mut self, original: &SchemaTable, table: &SchemaTable) {
        let has_changed = |name: &str| {
            original.column(name).is_some_and(ignores_case)
                && table.column(name).is_some_and(|column| {
                    column.data_type == "text" || column.data_type.starts_with("character")
                })
        };

        let unique = original
            .indexes
            .iter()
            .filter(|index| {
                index.role != IndexRole::Plain
                    && index.parts.iter().any(|part| has_changed(&part.text))
            })
            .map(|index| (index.role.noun(), &index.name));
        let foreign = original
            .foreign_keys
            .iter()
            .filter(|key| key.columns.iter().any(|name| has_changed(name)))
            .map(|key| ("foreign key", &key.name));
        for (kind, name) in unique.chain(foreign) {
            self.note_change(
                ObjectName::within(&original.name, kind, name),
                "it now tells upper from lower case, unless you add `--ignore-case`",
            );
        }
    }
}
