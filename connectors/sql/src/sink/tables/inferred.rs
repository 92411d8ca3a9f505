//! Decides which messages without a row schema may create and alter their table.
//!
//! With `infer_columns`, they create a missing table, and that table keeps following them. They never
//! alter any other, because their sender chooses the names and types of their fields.

use hermod_sdk::{Batch, Column, ConnectorError, Message};

use super::{
    catalog::TableResolveError,
    target::{TableManager, is_permanent, with_target_names},
};
use crate::{
    name::SqlTableName,
    sink::{
        backend::store::SqlSinkConnection,
        model::config::{SqlMapping, SqlNewColumn},
        rows::{
            inference::{INFERRED_COLUMNS_MAX, SchemaInference, is_inferred},
            unmatched::refusal_reason,
        },
        schema::table_state::KnownTable,
    },
};

impl<S: SqlSinkConnection> TableManager<'_, S> {
    fn infers_columns(&self) -> bool {
        self.settings.infers_columns && self.settings.mapping == SqlMapping::Auto
    }

    /// Like [`Self::find`], but returns `None` for a problem that writing the message will report.
    pub(crate) async fn try_find(
        &mut self,
        message: &Message,
    ) -> Result<Option<(SqlTableName, Option<KnownTable>)>, ConnectorError> {
        match self.find(message).await {
            Ok(found) => Ok(Some(found)),
            Err(TableResolveError::Target(error)) => Err(error),
            Err(TableResolveError::Table(error)) if !is_permanent(&error) => Err(error),
            Err(_) => Ok(None),
        }
    }

    /// Like [`Self::find`], but describes a table again before it gets a column for an inferred
    /// field. A user may have added that column, or dropped the table to start over.
    pub(super) async fn find_for_fields(
        &mut self,
        message: &Message,
    ) -> Result<(SqlTableName, Option<KnownTable>), TableResolveError> {
        let (name, known) = self.find(message).await?;
        if let (Some(known), Some(row)) = (&known, message.row())
            && is_inferred(message)
            && self.settings.new_column != SqlNewColumn::Ignore
            && !self.settings.ignores_schema_changes()
            && !self.catalog.current.contains(&name)
            && !self
                .new_columns(&known.table.column_names(), row.shape().columns())
                .is_empty()
        {
            self.catalog.forget(&name);
            self.catalog.version += 1;
            return self.find(message).await;
        }
        Ok((name, known))
    }

    fn new_columns(&self, existing: &[&str], columns: &[Column]) -> Vec<Column> {
        let mut added = with_target_names(self.settings, existing, columns);
        added.retain(|column| !existing.contains(&&*column.name));
        added
    }

    /// Returns the batch with a row schema for each message whose table follows it, if there is one.
    pub(crate) async fn with_inferred_schemas(&mut self) -> Result<Option<Batch>, ConnectorError> {
        if !self.infers_columns() {
            return Ok(None);
        }

        let batch = self.batch;
        let key = self.settings.inferred_key();
        let mut inference = SchemaInference::for_dialect(self.settings.dialect);
        let mut typed = None;
        let mut previous: Option<&Message> = None;
        let mut follows = false;
        for (index, record) in batch.records.iter().enumerate() {
            let message = &record.message;
            if message.row().is_some() || message.table_event().is_some() {
                continue;
            }

            if !previous
                .replace(message)
                .is_some_and(|other| other.has_same_table(message))
            {
                follows = self.try_find(message).await?.is_some_and(|(_, known)| {
                    known.is_none_or(|known| known.state.follows_messages)
                });
            }
            if follows {
                let typed = typed.get_or_insert_with(|| batch.clone());
                inference.apply(&mut typed.records[index].message, &key);
            }
        }
        Ok(typed)
    }

    /// I13: rejects a message that cannot create or extend its table, so that no sender can pause the sink.
    pub(super) fn check_inferred(
        &self,
        name: &SqlTableName,
        known: Option<&KnownTable>,
        message: &Message,
    ) -> Result<(), TableResolveError> {
        let reject = |reason| Err(TableResolveError::Message(reason));
        let columns = match message.row() {
            Some(row) if is_inferred(message) => row.shape().columns(),
            None if self.infers_columns() && known.is_none() => {
                return reject(format!(
                    "table `{name}` does not exist, and the payload is not a JSON object with 1 to \
                     {INFERRED_COLUMNS_MAX} values to create it from"
                ));
            }
            _ => return Ok(()),
        };

        // SQLite would invent a missing integer key, and a later message could then overwrite the row.
        let is_required = |field: &&str| match known {
            Some(KnownTable { table, .. }) => table
                .column_index(field)
                .is_some_and(|index| table.key.contains(&index)),
            None => self.settings.primary_key.is_some(),
        };
        for field in self.settings.inferred_key().into_iter().filter(is_required) {
            if !columns
                .iter()
                .any(|column| column.name.eq_ignore_ascii_case(field))
            {
                return reject(format!(
                    "the message has no value for `{field}`, the key of table `{name}`"
                ));
            }
        }

        let existing = known.map_or_default(|known| known.table.column_names());
        let added = self.new_columns(&existing, columns);
        match (known, self.settings.new_column) {
            _ if added.is_empty() => Ok(()),
            (Some(known), SqlNewColumn::Refuse) => reject(refusal_reason(
                &known.table,
                added.iter().map(|column| &*column.name),
            )),
            (_, SqlNewColumn::Add) if existing.len() + added.len() > INFERRED_COLUMNS_MAX => {
                reject(format!(
                    "table `{name}` would have more than {INFERRED_COLUMNS_MAX} columns. Nest or remove fields in a step"
                ))
            }
            _ => Ok(()),
        }
    }
}
