//! Resolves the target table for each message, creating or altering it as needed.

use std::{collections::HashMap, sync::Arc};

use hermod_connectors_kit::offset::OFFSET_TABLE;
use hermod_sdk::{Column, ConnectorError, ErrorKind, Message, RowSchema, Text};

use super::{
    config::{SqlDelete, SqlMapping, SqlNewColumn, SqlWriteSettings},
    create::{add_columns_sql, create_table_sql, required_columns},
    mapping::{SOFT_DELETE_COLUMN, SqlTableMapping},
    origins::{TableOriginSet, origin},
    store::SqlSinkConnection,
    table::SqlTargetTable,
};
use crate::name::SqlTableName;

/// Cache limit, well above what any target needs. Evicted mappings are looked up again.
const MAPPINGS_MAX: usize = 10_000;

/// Per-connection cache of the target's tables.
#[derive(Default)]
pub(crate) struct SqlTableCatalog {
    tables: HashMap<SqlTableName, Arc<SqlTargetTable>>,
    /// Incremented whenever a table changes, which invalidates its mappings.
    pub(crate) version: u64,
    mappings: HashMap<(Text, Text, Text, u64), ResolvedTableMapping>,
    /// Source-to-target table pairs resolved since this field was last drained.
    pub(crate) origins: TableOriginSet,
}

/// The mapping for messages with one row schema. `None` if they refer to a table that does not
/// exist and need not be created.
pub(crate) type ResolvedTableMapping = Option<Arc<SqlTableMapping>>;

/// The reason a message's table could not be resolved.
#[derive(Debug)]
pub(crate) enum TableResolveError {
    /// The message is at fault.
    Message(String),
    /// The target is at fault, which affects all messages.
    Target(ConnectorError),
}

impl From<ConnectorError> for TableResolveError {
    fn from(error: ConnectorError) -> Self {
        Self::Target(error)
    }
}

impl SqlTableCatalog {
    /// Resolves the table for a message, creating the table or its missing columns.
    pub(crate) async fn resolve(
        &mut self,
        store: &mut impl SqlSinkConnection,
        settings: &SqlWriteSettings,
        message: &Message,
    ) -> Result<ResolvedTableMapping, TableResolveError> {
        let row_schema = message.row().map(|row| &**row.shape());
        let key = (
            message.database.clone(),
            message.schema.clone(),
            message.table.clone(),
            row_schema.map_or(0, RowSchema::id),
        );
        if let Some(cached) = self.mappings.get(&key) {
            return Ok(cached.clone());
        }
        let name = settings
            .route
            .render(message)
            .map_err(TableResolveError::Message)?;
        // The source may be another sink's target. Replicating its offset table would overwrite
        // this sink's offsets and hide unwritten data.
        if name.table.eq_ignore_ascii_case(OFFSET_TABLE) {
            return Err(TableResolveError::Message(format!(
                "the sink stores its committed offsets in `{name}`; exclude that table at the source"
            )));
        }
        if message.table_event().is_some() && row_schema.is_none() {
            // A missing table is already empty. Do not cache the result, since later rows may
            // create the table.
            let cached = self.table(store, settings, &name).await?;
            return Ok(cached.map(|table| Arc::new(SqlTableMapping::new(table, None, settings))));
        }
        let table = self
            .ensure_table(store, settings, &name, row_schema)
            .await?;
        if message.table_event().is_none() {
            self.origins.insert(origin(&table.sql, message));
        }
        let mapping = Some(Arc::new(SqlTableMapping::new(table, row_schema, settings)));
        if self.mappings.len() >= MAPPINGS_MAX {
            self.mappings.clear();
        }
        self.mappings.insert(key, mapping.clone());
        Ok(mapping)
    }

    async fn table(
        &mut self,
        store: &mut impl SqlSinkConnection,
        settings: &SqlWriteSettings,
        name: &SqlTableName,
    ) -> Result<Option<Arc<SqlTargetTable>>, ConnectorError> {
        if let Some(table) = self.tables.get(name) {
            return Ok(Some(table.clone()));
        }
        let mut described = store.describe(name).await?;
        if let Some(history) = &settings.history {
            described = described
                .map(|table| history.adapt_table(table))
                .transpose()?;
        }
        let described = described.map(Arc::new);
        if let Some(table) = &described {
            self.tables.insert(name.clone(), table.clone());
        }
        Ok(described)
    }

    /// Returns a table that has the columns of the row schema, creating or altering it if allowed.
    async fn ensure_table(
        &mut self,
        store: &mut impl SqlSinkConnection,
        settings: &SqlWriteSettings,
        name: &SqlTableName,
        row_schema: Option<&RowSchema>,
    ) -> Result<Arc<SqlTargetTable>, ConnectorError> {
        let columns = match (settings.mapping, row_schema) {
            (SqlMapping::Document, _) => Some(&settings.document_columns[..]),
            (SqlMapping::Auto, row_schema) => row_schema.map(RowSchema::columns),
        };
        let Some(table) = self.table(store, settings, name).await? else {
            let Some(columns) = columns else {
                return Err(no_row_schema_error(store, settings, name).await);
            };
            let columns = required_columns(columns, settings);
            let statements = create_table_sql(store, name, &columns).await?;
            if !settings.create_table {
                let message = describe_missing_table(store, name).await;
                let hint = format!("set `create_table`, or run: {}", statements.join("; "));
                return Err(
                    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(hint)
                );
            }
            store.execute_ddl(name, &statements).await?;
            tracing::info!(table = %name, "created table");
            return self.table(store, settings, name).await?.ok_or_else(|| {
                let message = format!("table `{name}` was created but no longer exists");
                ConnectorError::new(ErrorKind::Unavailable, message)
            });
        };
        let columns = required_columns(columns.unwrap_or_default(), settings);
        self.add_missing_columns(store, settings, name, table, columns)
            .await
    }

    /// Adds missing columns to a table, as far as the settings allow, and returns the updated
    /// table.
    pub(crate) async fn add_missing_columns(
        &mut self,
        store: &mut impl SqlSinkConnection,
        settings: &SqlWriteSettings,
        name: &SqlTableName,
        table: Arc<SqlTargetTable>,
        mut columns: Vec<Column>,
    ) -> Result<Arc<SqlTargetTable>, ConnectorError> {
        let lacks =
            |table: &SqlTargetTable, column: &Column| table.column_index(&column.name).is_none();
        columns.retain(|column| lacks(&table, column));
        // The soft-delete and history columns are always required: without them, a deleted row
        // would either be removed or look live.
        let is_bookkeeping = |column: &Column| {
            let is_history_column = settings.history.as_ref().is_some_and(|history| {
                let mut history_column = history.columns().into_iter();
                history_column.any(|history_column| history_column.name == column.name)
            });
            is_history_column
                || (settings.on_delete == SqlDelete::Mark && column.name == SOFT_DELETE_COLUMN)
        };
        let is_document = settings.mapping == SqlMapping::Document
            && columns.iter().any(|column| !is_bookkeeping(column));
        if settings.new_column == SqlNewColumn::Ignore && !is_document {
            columns.retain(is_bookkeeping);
        }
        if columns.is_empty() {
            return Ok(table);
        }
        let statements = add_columns_sql(store, &table, &columns).await?;
        if settings.new_column == SqlNewColumn::Refuse || is_document {
            let names: Vec<_> = columns.iter().map(|column| &*column.name).collect();
            let message = format!("table `{name}` has no column `{}`", names.join("`, `"));
            let hint = if is_document {
                "set `mapping: auto` to write to the existing columns".to_owned()
            } else {
                statements.join("; ")
            };
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(hint));
        }
        store.execute_ddl(name, &statements).await?;
        tracing::info!(table = %name, columns = columns.len(), "added columns to table");
        self.tables.retain(|_, cached| cached.sql != table.sql);
        // Cached mappings do not include the new columns.
        self.mappings.clear();
        self.version += 1;
        let Some(table) = self.table(store, settings, name).await? else {
            let message = format!("table `{name}` no longer exists");
            return Err(ConnectorError::new(ErrorKind::Unavailable, message));
        };
        // Some databases treat `é` as equal to `e` and report that the column already exists.
        if let Some(column) = columns.iter().find(|column| lacks(&table, column)) {
            let message = format!(
                "table `{name}` has a column whose name the database considers equal to `{}`",
                column.name
            );
            return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                .with_remedy("rename one of the two columns, or set `on_new_column: ignore`"));
        }
        Ok(table)
    }
}

/// States that a table does not exist, and suggests a similar one.
async fn describe_missing_table(store: &mut impl SqlSinkConnection, name: &SqlTableName) -> String {
    match store.similar_table(name).await {
        Some(similar) => format!("table `{name}` does not exist (did you mean `{similar}`?)"),
        None => format!("table `{name}` does not exist"),
    }
}

/// Returns the error for a missing table that cannot be created from the messages.
async fn no_row_schema_error(
    store: &mut impl SqlSinkConnection,
    settings: &SqlWriteSettings,
    name: &SqlTableName,
) -> ConnectorError {
    let missing = describe_missing_table(store, name).await;
    let message = format!("{missing}, and the messages have no row schema to create it from");
    let remedy = if settings.route.has_table() {
        "set `table` to an existing table (this name comes from the message's source), or create \
         this one with a column for each field"
            .to_owned()
    } else {
        format!(
            "correct `table`, or create the table with a column for each field: CREATE TABLE {} (...)",
            name.quoted(|name| store.quoted(name))
        )
    };
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(remedy)
}
