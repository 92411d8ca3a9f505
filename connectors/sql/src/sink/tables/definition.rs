//! Copies a source table's indexes, defaults and sequences.
//!
//! None of them affects whether the rows are equal, so what cannot be copied is only logged.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, PoisonError},
};

use hermod_sdk::{
    Column, ColumnDefault, ConnectorError, IndexDefinition, Message, TableDefinition, Text,
    fingerprint,
};

use super::target::{TableManager, is_permanent, list_names, with_target_names};
use crate::{
    name::SqlTableName,
    sink::{
        backend::store::SqlSinkConnection,
        model::{
            alteration::TableAlteration,
            config::{SqlDelete, SqlDialect},
            table::SqlTargetTable,
        },
        schema::{
            naming::{name_with_hash, valid_object_name},
            table_state::{KnownTable, TableState, insert_name},
        },
    },
};

/// The table that has each index name of a schema. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct IndexNames(Arc<Mutex<HashMap<SqlTableName, SqlTableName>>>);

impl IndexNames {
    /// Reserves a name for a table. Returns `false` if another one has it.
    fn reserve(&self, name: &str, known: &KnownTable) -> bool {
        let index = SqlTableName {
            schema: known.table.name.schema.clone(),
            table: name.to_owned(),
        };
        let mut owners = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *owners.entry(index).or_insert_with(|| known.name.clone()) == known.name
    }
}

/// Returns whether an index has the given columns, and is unique if that is required.
fn serves(index: &IndexDefinition, table: &SqlTargetTable, wanted: &WantedIndex) -> bool {
    let columns = index.columns.iter().map(|name| table.position(name));
    (index.unique || !wanted.is_unique) && columns.eq(wanted.columns.iter().copied().map(Some))
}

fn is_served(existing: &[IndexDefinition], table: &SqlTargetTable, wanted: &WantedIndex) -> bool {
    existing.iter().any(|index| serves(index, table, wanted))
}

/// An index of the source, with the indexes of its columns in the target table.
struct WantedIndex {
    name: Text,
    columns: Vec<usize>,
    is_unique: bool,
}

/// An index or a default to add.
struct DefinitionPart {
    alteration: TableAlteration,
    /// The change as an instruction, such as "add index `a` on `b`".
    change: String,
    /// What is missing if it fails, such as "index `a`".
    subject: String,
}

impl DefinitionPart {
    fn index(table: &SqlTargetTable, index: &WantedIndex, name: String) -> Self {
        let kind = if index.is_unique {
            "unique index"
        } else {
            "index"
        };
        let columns = list_names(index.columns.iter().map(|at| &table.columns[*at].spec));
        Self {
            change: format!("add {kind} `{name}` on {columns}"),
            subject: format!("index `{}`", index.name),
            alteration: TableAlteration::AddIndex {
                name,
                columns: index.columns.clone(),
                is_unique: index.is_unique,
            },
        }
    }

    fn default(
        table: &SqlTargetTable,
        index: usize,
        source: &Column,
        default: &ColumnDefault,
    ) -> Self {
        let name = &table.columns[index].spec.name;
        let kind = match default {
            ColumnDefault::Sequence { .. } => "sequence",
            _ => "default",
        };
        Self {
            change: format!("give column `{name}` the source's {kind}"),
            subject: format!("the default of column `{name}`"),
            alteration: TableAlteration::SetDefault {
                index,
                default: default.clone(),
                kind: source.kind,
            },
        }
    }

    /// Notes a unique index or a sequence, which the sink must look after from now on.
    fn record(&self, table: &SqlTargetTable, state: &mut TableState) {
        match &self.alteration {
            TableAlteration::AddIndex {
                name,
                is_unique: true,
                ..
            } => insert_name(&mut state.indexes, name),
            TableAlteration::SetDefault {
                index,
                default: ColumnDefault::Sequence { .. },
                ..
            } => insert_name(&mut state.sequences, &table.columns[*index].spec.name),
            _ => {}
        }
    }
}

impl<S: SqlSinkConnection> TableManager<'_, S> {
    /// Applies a definition. Applying it again changes nothing. The table must be
    /// [reloaded](Self::reload) before it is written to. `is_new` says that the sink has just created
    /// it, so that nobody else is writing to it.
    pub(crate) async fn copy_definition(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        source_columns: &[Column],
        definition: &TableDefinition,
        is_new: bool,
    ) -> Result<(), ConnectorError> {
        let (mut indexes, defaults) = self.translate(&known.table, source_columns, definition);
        let existing = self.drop_obsolete_indexes(known, source, &indexes).await?;
        indexes.retain(|index| !is_served(&existing, &known.table, index));

        // SQLite is never far away, and rebuilds a table for each default.
        if self.settings.dialect != SqlDialect::Sqlite {
            let index_parts = self.name_indexes(known, &indexes, &existing);
            let parts: Vec<_> = index_parts.iter().chain(&defaults).collect();
            let requests = self.divide_into_requests(&parts, index_parts.len(), is_new);
            if self.add_in_requests(known, source, &requests).await? {
                return Ok(());
            }

            self.reload(known).await?;
        }

        // MySQL requires an index on an auto-increment column, so these come first.
        for index in &indexes {
            self.add_index(known, source, index).await?;
        }
        for default in &defaults {
            if let Some(error) = self.add_part(known, source, default).await? {
                self.warn_not_copied(source, default, &error);
            }
        }
        Ok(())
    }

    /// Restates a definition for the target's columns, without the parts whose columns it lacks.
    fn translate(
        &self,
        table: &SqlTargetTable,
        source_columns: &[Column],
        definition: &TableDefinition,
    ) -> (Vec<WantedIndex>, Vec<DefinitionPart>) {
        let settings = self.settings;
        let columns = with_target_names(settings, &table.column_names(), source_columns);
        let find = |name: &Text| {
            let position = source_columns.iter().position(|it| it.name == *name)?;
            let column = &columns[position];
            Some((table.position(&column.name)?, column))
        };

        // Deleted rows and past versions may repeat a unique value.
        let mirrors_rows = settings.on_delete == SqlDelete::Delete
            && settings.history.is_none()
            && !settings.insert_only;
        let indexes = definition.indexes.iter().filter_map(|index| {
            let columns = index.columns.iter().map(|name| Some(find(name)?.0));
            Some(WantedIndex {
                name: index.name.clone(),
                columns: columns.collect::<Option<_>>()?,
                is_unique: index.unique && mirrors_rows,
            })
        });
        let defaults = definition.defaults.iter().filter_map(|(name, default)| {
            let (index, column) = find(name)?;
            Some(DefinitionPart::default(table, index, column, default))
        });
        (indexes.collect(), defaults.collect())
    }

    /// Drops the copied unique indexes that the source no longer has, because they would reject its
    /// rows. Returns the table's remaining indexes.
    async fn drop_obsolete_indexes(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        wanted: &[WantedIndex],
    ) -> Result<Vec<IndexDefinition>, ConnectorError> {
        let mut existing = self.store.indexes(&known.table).await?;
        let mut state = known.state.clone();
        for name in std::mem::take(&mut state.indexes) {
            let Some(position) = existing.iter().position(|index| index.name == name) else {
                continue;
            };
            let is_wanted = wanted
                .iter()
                .any(|index| index.is_unique && serves(&existing[position], &known.table, index));
            let removal = TableAlteration::DropIndex(name.clone());
            let change = format!("drop index `{name}`");
            if is_wanted
                || self
                    .try_alteration(known, source, &removal, &change)
                    .await?
                    .is_some()
            {
                state.indexes.push(name);
            } else {
                existing.remove(position);
            }
        }

        self.save_state(known, state).await?;
        Ok(existing)
    }

    /// Returns the names to try for an index. In MySQL, they are unique only within their table, so a
    /// copy from there often needs the second.
    fn index_names(&self, known: &KnownTable, index: &WantedIndex) -> [String; 2] {
        let qualified = format!("{}_{}", known.name.table, index.name);
        [
            valid_object_name(self.settings.dialect, &index.name),
            name_with_hash(&qualified, fingerprint(qualified.as_bytes())),
        ]
    }

    /// Gives each index its own name, unless that is known to be taken.
    fn name_indexes(
        &self,
        known: &KnownTable,
        indexes: &[WantedIndex],
        existing: &[IndexDefinition],
    ) -> Vec<DefinitionPart> {
        let mut parts = Vec::with_capacity(indexes.len());
        for index in indexes {
            let [own, qualified] = self.index_names(known, index);
            // The name is recorded in advance, and must not make a user's index look like a copy.
            let is_in_table = existing.iter().any(|it| it.name.eq_ignore_ascii_case(&own));
            let is_in_schema = self.settings.dialect == SqlDialect::Postgres
                && !self.catalog.index_names.reserve(&own, known);

            let name = if is_in_table || is_in_schema {
                qualified
            } else {
                own
            };
            parts.push(DefinitionPart::index(&known.table, index, name));
        }
        parts
    }

    /// Divides parts, of which the first are indexes, into those that can be sent together.
    ///
    /// In PostgreSQL, a request is a transaction. An index keeps writers out until it ends. A default
    /// needs a stronger lock, and an upgrade could deadlock with the table's other users.
    fn divide_into_requests<'p>(
        &self,
        parts: &'p [&'p DefinitionPart],
        index_count: usize,
        is_new: bool,
    ) -> Vec<&'p [&'p DefinitionPart]> {
        if self.settings.dialect != SqlDialect::Postgres {
            return vec![parts];
        }

        let (indexes, defaults) = parts.split_at(index_count);
        let indexes_per_request = if is_new { usize::MAX } else { 1 };
        indexes
            .chunks(indexes_per_request)
            .chain([defaults])
            .collect()
    }

    /// Adds parts in one round trip per request. Returns `false` once the database refuses one.
    async fn add_in_requests(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        requests: &[&[&DefinitionPart]],
    ) -> Result<bool, ConnectorError> {
        let mut state = known.state.clone();
        let mut scripts = Vec::new();
        for parts in requests {
            let mut statements = Vec::new();
            let mut changes = Vec::new();
            for part in *parts {
                let of_part = self.store.alter_table_sql(&known.table, &part.alteration);
                let of_part = match of_part.await {
                    Err(error) if is_permanent(&error) => return Ok(false),
                    result => result?,
                };
                changes.extend((!of_part.is_empty()).then_some(&part.change));
                statements.extend(of_part);
                part.record(&known.table, &mut state);
            }
            scripts.extend((!statements.is_empty()).then_some((statements, changes)));
        }

        // Beforehand, because a name without an index or a sequence does no harm, unlike the reverse.
        let sequences = known.state.sequences.clone();
        self.save_state(known, state.clone()).await?;

        for (statements, changes) in scripts {
            let ddl = self.store.execute_ddl(&known.name, &statements);
            match self.deadline.suspend(ddl).await {
                Ok(()) => {}
                Err(error) if is_permanent(&error) => {
                    state.sequences = sequences;
                    return self.save_state(known, state).await.map(|()| false);
                }
                Err(error) => return Err(error),
            }
            for change in changes {
                self.report_to_copy(known, source, change);
            }
        }
        Ok(true)
    }

    /// Adds an index under the first name that the database accepts, or else warns.
    async fn add_index(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        index: &WantedIndex,
    ) -> Result<(), ConnectorError> {
        let mut failure = None;
        for name in self.index_names(known, index) {
            // It may have been built after all, also by a session that has lost its client.
            let existing = self.store.indexes(&known.table).await?;
            if is_served(&existing, &known.table, index) {
                return Ok(());
            }

            let part = DefinitionPart::index(&known.table, index, name);
            let Some(error) = self.add_part(known, source, &part).await? else {
                return Ok(());
            };
            failure = Some((part, error));
        }

        if let Some((part, error)) = failure {
            self.warn_not_copied(source, &part, &error);
        }
        Ok(())
    }

    /// Adds one part, or returns the reason that is not possible.
    async fn add_part(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        part: &DefinitionPart,
    ) -> Result<Option<ConnectorError>, ConnectorError> {
        let failure = self
            .try_alteration(known, source, &part.alteration, &part.change)
            .await?;
        if failure.is_none() {
            let mut state = known.state.clone();
            part.record(&known.table, &mut state);
            self.save_state(known, state).await?;
        }
        Ok(failure)
    }

    fn warn_not_copied(&mut self, source: &Message, part: &DefinitionPart, error: &ConnectorError) {
        let warning = format!("cannot copy {}: {}", part.subject, error.report());
        self.notices.warn(source, &warning);
    }

    /// Changes a table, or returns the reason that is not possible.
    async fn try_alteration(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        alteration: &TableAlteration,
        change: &str,
    ) -> Result<Option<ConnectorError>, ConnectorError> {
        match self.execute_alteration(known, alteration).await {
            Ok(true) => {
                self.report_to_copy(known, source, change);
                Ok(None)
            }
            Ok(false) => Ok(None),
            Err(error) if is_permanent(&error) => Ok(Some(error)),
            Err(error) => Err(error),
        }
    }
}
