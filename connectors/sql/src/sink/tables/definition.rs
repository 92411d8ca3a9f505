//! Copies a source table's indexes, defaults and sequences.
//!
//! None of them affects whether the rows are equal, so what cannot be copied is only logged.

use hermod_sdk::{
    ColumnDefault, ConnectorError, IndexDefinition, Message, RowSchema, TableDefinition, Text,
    fingerprint,
};

use super::target::{TableManager, is_permanent, list_names, with_target_names};
use crate::sink::{
    backend::store::SqlSinkConnection,
    model::{alteration::TableAlteration, config::SqlDelete, table::SqlTargetTable},
    schema::{
        naming::{name_with_hash, valid_object_name},
        table_state::{KnownTable, has_name, insert_name},
    },
};

/// Returns whether an index has the given columns, and is unique if that is required.
fn serves(index: &IndexDefinition, table: &SqlTargetTable, wanted: &WantedIndex) -> bool {
    let columns = index.columns.iter().map(|name| table.position(name));
    (index.unique || !wanted.is_unique) && columns.eq(wanted.columns.iter().copied().map(Some))
}

/// An index of the source, with the indexes of its columns in the target table.
struct WantedIndex {
    name: Text,
    columns: Vec<usize>,
    is_unique: bool,
}

impl<S: SqlSinkConnection> TableManager<'_, S> {
    /// Applies a definition. Applying it again changes nothing.
    pub(crate) async fn copy_definition(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        shape: &RowSchema,
        definition: &TableDefinition,
    ) -> Result<(), ConnectorError> {
        let settings = self.settings;
        let columns = with_target_names(settings, &known.table.column_names(), shape.columns());
        let table = known.table.clone();
        let find = |name: &Text| {
            let position = shape
                .columns()
                .iter()
                .position(|column| column.name == *name)?;
            Some((
                table.position(&columns[position].name)?,
                columns[position].kind,
            ))
        };
        // Deleted rows and past versions may repeat a unique value.
        let mirrors_rows = settings.on_delete == SqlDelete::Delete
            && settings.history.is_none()
            && !settings.insert_only;
        let mut indexes = Vec::new();
        for index in &definition.indexes {
            let columns = index.columns.iter().map(|name| Some(find(name)?.0));
            if let Some(columns) = columns.collect::<Option<Vec<_>>>() {
                indexes.push(WantedIndex {
                    name: index.name.clone(),
                    columns,
                    is_unique: index.unique && mirrors_rows,
                });
            }
        }
        let mut defaults = Vec::new();
        for (name, default) in &definition.defaults {
            defaults.extend(find(name).map(|(index, kind)| (index, kind, default.clone())));
        }
        // MySQL requires an index on an auto-increment column.
        self.copy_indexes(known, source, &indexes).await?;
        for (index, kind, default) in defaults {
            let name = table.columns[index].spec.name.clone();
            let is_sequence = matches!(default, ColumnDefault::Sequence { .. });
            let alteration = TableAlteration::SetDefault {
                index,
                default,
                kind,
            };
            let part = if is_sequence { "sequence" } else { "default" };
            let change = format!("give column `{name}` the source's {part}");
            if let Some(error) = self
                .try_alteration(known, source, &alteration, &change)
                .await?
            {
                let part = format!("the default of column `{name}`");
                self.warn_not_copied(source, &part, &error);
            } else if is_sequence && !has_name(&known.state.sequences, &name) {
                let mut state = known.state.clone();
                insert_name(&mut state.sequences, &name);
                self.save_state(known, state).await?;
                self.reload(known).await?;
            }
        }
        Ok(())
    }

    async fn copy_indexes(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        wanted: &[WantedIndex],
    ) -> Result<(), ConnectorError> {
        let mut existing = self.store.indexes(&known.table).await?;
        let mut state = known.state.clone();
        // A copied unique index that the source no longer has would reject its rows.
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
        for index in wanted {
            if existing
                .iter()
                .any(|other| serves(other, &known.table, index))
            {
                continue;
            }
            if let Some(name) = self.add_index(known, source, index).await?
                && index.is_unique
            {
                insert_name(&mut state.indexes, &name);
            }
        }
        self.save_state(known, state).await
    }

    /// Creates an index, and returns its name if that succeeds.
    async fn add_index(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        index: &WantedIndex,
    ) -> Result<Option<String>, ConnectorError> {
        // In MySQL, index names are unique only within their table.
        let qualified = format!("{}_{}", known.name.table, index.name);
        let names = [
            valid_object_name(self.settings.dialect, &index.name),
            name_with_hash(&qualified, fingerprint(qualified.as_bytes())),
        ];
        let mut failure = None;
        for name in names {
            let alteration = TableAlteration::AddIndex {
                name: name.clone(),
                columns: index.columns.clone(),
                is_unique: index.is_unique,
            };
            let kind = if index.is_unique {
                "unique index"
            } else {
                "index"
            };
            let columns = list_names(
                index
                    .columns
                    .iter()
                    .map(|at| &known.table.columns[*at].spec),
            );
            let change = format!("add {kind} `{name}` on {columns}");
            failure = self
                .try_alteration(known, source, &alteration, &change)
                .await?;
            if failure.is_none() {
                return Ok(Some(name));
            }
        }
        if let Some(error) = failure {
            self.warn_not_copied(source, &format!("index `{}`", index.name), &error);
        }
        Ok(None)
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

    fn warn_not_copied(&mut self, source: &Message, part: &str, error: &ConnectorError) {
        let warning = format!("cannot copy {part}: {}", error.report());
        self.notices.warn(source, &warning);
    }
}
