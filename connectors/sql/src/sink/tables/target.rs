//! Loads, creates and alters target tables, and keeps the catalog in step with them.

use std::sync::Arc;

use hermod_sdk::{
    Batch, Column, ColumnKind, ConnectorError, ErrorCause, ErrorKind, Message, Operation,
    SchemaChangePolicy, TableEvent, internal::TableNotices,
};

use super::{
    catalog::{SqlTableCatalog, TableResolveError},
    deadline::WriteDeadline,
};
use crate::sink::backend::stream_offset::WatchedContext;
use crate::{
    name::SqlTableName,
    sink::{
        backend::{origins::COPY_SINK_ID, store::SqlSinkConnection},
        model::{
            alteration::TableAlteration,
            config::{SqlMapping, SqlNewColumn, SqlWriteSettings},
            error::SqlTransactionError,
            table::SqlTargetTable,
        },
        schema::{
            create::{is_bookkeeping, required_columns},
            naming::column_names,
            table_state::{KnownTable, TableState, has_name, insert_name},
        },
    },
};

/// Prepares the tables of one batch. It works outside the batch's transaction, because not every
/// database supports DDL inside one.
pub(crate) struct TableManager<'a, S> {
    pub(crate) store: &'a mut S,
    pub(crate) catalog: &'a mut SqlTableCatalog,
    pub(crate) notices: &'a mut TableNotices,
    pub(crate) settings: &'a SqlWriteSettings,
    pub(crate) cx: &'a WatchedContext,
    pub(crate) batch: &'a Batch,
    pub(crate) deadline: &'a WriteDeadline,
}

/// Returns whether repeating the operation that caused an error would not help.
pub(crate) fn is_permanent(error: &ConnectorError) -> bool {
    matches!(error.kind(), ErrorKind::Rejected | ErrorKind::Auth)
}

/// Ends the open transaction with `COMMIT` or `ROLLBACK`.
pub(crate) async fn end_transaction<S: SqlSinkConnection>(
    store: &mut S,
    statement: &str,
) -> Result<(), ConnectorError> {
    match store.execute(statement).await {
        Ok(()) => Ok(()),
        Err(SqlTransactionError::Other(error)) => Err(error),
        Err(_) => {
            let message = format!("cannot end the transaction with {statement}");
            Err(ConnectorError::new(ErrorKind::Unavailable, message))
        }
    }
}

/// Returns the last sequence number that is committed. I5: fails if this writer is fenced.
pub(crate) async fn read_committed<S: SqlSinkConnection>(
    store: &mut S,
    cx: &WatchedContext,
    batch: &Batch,
) -> Result<Option<u64>, ConnectorError> {
    let offset = cx.begin(store, batch).await?;
    end_transaction(store, "ROLLBACK").await?;
    Ok(offset.last)
}

/// Returns the columns under the names that they have, or would get, in a table.
pub(crate) fn with_target_names(
    settings: &SqlWriteSettings,
    existing: &[&str],
    columns: &[Column],
) -> Vec<Column> {
    let names = column_names(settings.dialect, existing, columns);
    let rename = |(column, name): (&Column, String)| {
        let mut column = column.clone();
        column.name = name.into();
        column
    };
    columns.iter().zip(names).map(rename).collect()
}

/// Records that the types of new columns come from single values, and makes room for larger ones.
pub(super) fn mark_inferred(
    columns: &mut [Column],
    state: &mut TableState,
    settings: &SqlWriteSettings,
) {
    for column in columns {
        if !is_bookkeeping(&column.name, settings) {
            insert_name(&mut state.inferred, &column.name);
            if column.kind == ColumnKind::Integer {
                column.size = None;
            }
        }
    }
}

/// Returns whether a message changes a table that was copied before, unlike the start of a snapshot
/// or an entry of a log.
pub(crate) fn follows_earlier_rows(message: &Message) -> bool {
    match message.table_event() {
        Some(TableEvent::SchemaChange { changes, .. }) => !changes.is_empty(),
        Some(_) => false,
        None => matches!(
            message.operation,
            Operation::Create | Operation::Update | Operation::Delete
        ),
    }
}

/// Returns the error that pauses the sink under `on_schema_change: stop`.
pub(crate) fn stop_error(table: &SqlTableName, change: &str, manual_fix: &str) -> ConnectorError {
    let message = format!(
        "`on_schema_change` is `stop`, and the source's schema requires a change to table \
         `{table}`: {change}"
    );
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
        .with_remedy(format!("set `on_schema_change: follow`, or {manual_fix}"))
}

impl<S: SqlSinkConnection> TableManager<'_, S> {
    /// Adds a table that was just described to the catalog.
    pub(crate) async fn load(
        &mut self,
        name: &SqlTableName,
        table: SqlTargetTable,
    ) -> Result<KnownTable, ConnectorError> {
        let state = self.stored_state(name).await?;
        self.remember(name, table, state)
    }

    /// Like [`load`](Self::load), for a table whose state is known.
    pub(super) fn remember(
        &mut self,
        name: &SqlTableName,
        mut table: SqlTargetTable,
        state: TableState,
    ) -> Result<KnownTable, ConnectorError> {
        if let Some(history) = &self.settings.history {
            table = history.adapt_table(table)?;
        }
        for column in &mut table.columns {
            column.has_copied_sequence = has_name(&state.sequences, &column.spec.name);
        }
        let known = KnownTable {
            name: name.clone(),
            table: Arc::new(table),
            state,
            failures: Vec::new(),
        };
        self.catalog.update(&known);
        self.catalog.current.insert(name.clone());
        Ok(known)
    }

    /// Like [`load`](Self::load) for several tables, whose states are read together.
    pub(super) async fn load_all(
        &mut self,
        tables: Vec<(SqlTableName, SqlTargetTable)>,
    ) -> Result<Vec<Result<KnownTable, ConnectorError>>, ConnectorError> {
        if tables.is_empty() {
            return Ok(Vec::new());
        }

        let keys: Vec<_> = tables
            .iter()
            .map(|(name, _)| TableState::key(self.cx, name))
            .collect();
        let states = self.store.load_table_states(self.cx, &keys).await?;

        let mut loaded = Vec::with_capacity(tables.len());
        for ((name, table), (key, stored)) in tables.into_iter().zip(keys.iter().zip(states)) {
            let state = TableState::from_bytes(&stored, key);
            loaded.push(state.and_then(|state| self.remember(&name, table, state)));
        }
        Ok(loaded)
    }

    pub(super) async fn stored_state(
        &mut self,
        name: &SqlTableName,
    ) -> Result<TableState, ConnectorError> {
        if self.settings.mapping != SqlMapping::Auto {
            return Ok(TableState::default());
        }
        let key = TableState::key(self.cx, name);
        let stored = self.store.load_table_state(self.cx, &key).await?;
        TableState::from_bytes(&stored, &key)
    }

    /// Forgets the state of a table that no longer exists.
    pub(crate) async fn clear_state(&mut self, name: &SqlTableName) -> Result<(), ConnectorError> {
        if self.stored_state(name).await? != TableState::default() {
            let key = TableState::key(self.cx, name);
            self.store.save_table_state(self.cx, &key, &[]).await?;
        }
        Ok(())
    }

    /// Reads a table's definition and state again.
    pub(crate) async fn reload(&mut self, known: &mut KnownTable) -> Result<(), ConnectorError> {
        let table = self.store.describe(&known.name).await?;
        let table = table.ok_or_else(|| vanished_error(&known.name))?;
        let current = self.load(&known.name, table).await?;

        known.table = current.table;
        known.state = current.state;
        self.catalog.update(known);
        Ok(())
    }

    /// Replaces a table's state.
    pub(crate) async fn save_state(
        &mut self,
        known: &mut KnownTable,
        state: TableState,
    ) -> Result<(), ConnectorError> {
        if state != known.state {
            let (key, bytes) = (TableState::key(self.cx, &known.name), state.to_bytes());
            self.store.save_table_state(self.cx, &key, &bytes).await?;
            known.state = state;
            self.catalog.update(known);
        }
        Ok(())
    }

    /// Changes a table regardless of `on_schema_change`. Returns whether that had any effect.
    pub(crate) async fn execute_alteration(
        &mut self,
        known: &mut KnownTable,
        alteration: &TableAlteration,
    ) -> Result<bool, ConnectorError> {
        let statements = self.store.alter_table_sql(&known.table, alteration).await?;
        if statements.is_empty() {
            return Ok(false);
        }
        let ddl = self.store.execute_ddl(&known.name, &statements);
        self.deadline.suspend(ddl).await?;
        self.reload(known).await?;
        Ok(true)
    }

    /// Reports a change that only `hermod copy` shows. In a workflow, the user has configured it.
    pub(crate) fn report_to_copy(&mut self, known: &KnownTable, source: &Message, change: &str) {
        if self.cx.sink == COPY_SINK_ID {
            let detail = format!("table `{}` was altered to {change}", known.name);
            self.notices.changed(source, detail);
        }
    }

    /// Changes a table to follow its source. `change` describes this as an instruction, such as
    /// "widen column `id`".
    pub(crate) async fn alter(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        alteration: &TableAlteration,
        change: &str,
    ) -> Result<(), TableResolveError> {
        let name = known.name.clone();
        if self.settings.on_schema_change == SchemaChangePolicy::Stop {
            let statements = self.store.alter_table_sql(&known.table, alteration).await;
            let statements = statements.map_err(TableResolveError::Table)?;
            if statements.is_empty() {
                return Ok(());
            }
            let manual_fix = format!("run: {}", statements.join("; "));
            return Err(stop_error(&name, change, &manual_fix).into());
        }
        let columns = match alteration {
            TableAlteration::AddColumns(added) => {
                added.iter().map(|column| column.name.to_string()).collect()
            }
            TableAlteration::ChangeType { to, .. } => vec![to.name.to_string()],
            _ => Vec::new(),
        };
        match self.execute_alteration(known, alteration).await {
            Ok(true) => {
                let detail = format!("table `{name}` was altered to {change}");
                self.notices.changed_columns(source, detail, columns);
                Ok(())
            }
            Ok(false) => Ok(()),
            Err(error) if error.kind() == ErrorKind::Rejected => {
                let message = format!("cannot {change}: {}", error.report());
                Err(TableResolveError::Table(error.reworded(message)))
            }
            Err(error) => Err(TableResolveError::Table(error)),
        }
    }

    /// Returns the source's columns that a table with rows once had, and that a user has dropped.
    pub(crate) async fn lost_columns(
        &mut self,
        known: &KnownTable,
        source: &Message,
        source_columns: &[Column],
        is_first: bool,
    ) -> Result<Vec<Column>, TableResolveError> {
        let names = known.table.column_names();
        let mut columns = with_target_names(self.settings, &names, source_columns);
        columns.retain(|column| {
            let mut earlier = known.state.columns.iter();
            !names.contains(&&*column.name) && earlier.any(|other| other.name == column.name)
        });
        let is_added =
            self.settings.new_column != SqlNewColumn::Ignore && follows_earlier_rows(source);
        if columns.is_empty() || !is_added {
            return Ok(Vec::new());
        }
        if !is_first {
            // An earlier message may truncate the table.
            return Err(TableResolveError::Deferred);
        }
        let is_empty = self.store.is_empty(&known.table).await;
        if is_empty.map_err(TableResolveError::Table)? {
            columns.clear();
        }
        Ok(columns)
    }

    /// I12: reports the lost columns that were added again, without their values.
    pub(crate) fn report_lost_columns(
        &mut self,
        known: &KnownTable,
        source: &Message,
        mut lost: Vec<Column>,
    ) {
        lost.retain(|column| known.table.position(&column.name).is_some());
        if !lost.is_empty() {
            let (name, columns) = (&known.name, list_names(&lost));
            let detail =
                format!("table `{name}` lacked column {columns}, so its rows have no values there");
            self.notices.diverged(source, detail);
        }
    }

    /// Adds the source's columns that a table lacks, as far as the settings allow.
    pub(crate) async fn add_missing_columns(
        &mut self,
        known: &mut KnownTable,
        source: &Message,
        source_columns: &[Column],
        are_inferred: bool,
    ) -> Result<(), TableResolveError> {
        let (settings, name) = (self.settings, known.name.clone());
        let required = required_columns(source_columns, settings);
        let mut columns = with_target_names(settings, &known.table.column_names(), &required);
        columns.retain(|column| known.table.position(&column.name).is_none());
        // The soft-delete and history columns are always required: without them, a deleted row
        // would either be removed or look live.
        let (bookkeeping, mut columns): (Vec<_>, Vec<_>) = columns
            .into_iter()
            .partition(|column| is_bookkeeping(&column.name, settings));
        if settings.mapping == SqlMapping::Document && !columns.is_empty() {
            let hint = "set `mapping: auto` to write to the existing columns";
            return Err(missing_columns_error(&name, &columns, hint).into());
        }
        if settings.new_column == SqlNewColumn::Ignore {
            columns.clear();
        } else if settings.ignores_schema_changes() && !columns.is_empty() {
            let detail = format!(
                "table `{name}` has no column {}, and `on_schema_change` is `ignore`",
                list_names(&columns)
            );
            self.notices.diverged(source, detail);
            columns.clear();
        }
        let follows_source = !columns.is_empty();
        columns.extend(bookkeeping);
        if columns.is_empty() {
            return Ok(());
        }
        let mut state = known.state.clone();
        if are_inferred {
            mark_inferred(&mut columns, &mut state, settings);
        }
        state.record_rounded(&columns, source);
        let alteration = TableAlteration::AddColumns(columns.clone());
        if settings.new_column == SqlNewColumn::Refuse {
            let statements = self.store.alter_table_sql(&known.table, &alteration).await;
            let hint = statements.map_err(TableResolveError::Table)?.join("; ");
            return Err(missing_columns_error(&name, &columns, &hint).into());
        }
        self.save_state(known, state).await?;
        let change = format!("add column {}", list_names(&columns));
        if follows_source {
            self.alter(known, source, &alteration, &change).await?;
        } else {
            let added = self.execute_alteration(known, &alteration).await;
            added.map_err(TableResolveError::Table)?;
            self.report_to_copy(known, source, &change);
        }
        columns.retain(|column| known.table.column_index(&column.name).is_none());
        if columns.is_empty() {
            return Ok(());
        }
        // Some servers treat `é` as equal to `e` and report that the column already exists.
        let hint = "the database considers the name equal to that of another column. Rename one of \
                    the two, or set `on_new_column: ignore`";
        let error = missing_columns_error(&name, &columns, hint);
        Err(TableResolveError::Table(error))
    }
}

pub(super) fn vanished_error(name: &SqlTableName) -> ConnectorError {
    let message = format!("table `{name}` no longer exists");
    ConnectorError::new(ErrorKind::Unavailable, message)
}

/// Formats the names of columns as a list.
pub(crate) fn list_names<'a>(columns: impl IntoIterator<Item = &'a Column>) -> String {
    let names = columns.into_iter().map(|column| &*column.name);
    format!("`{}`", names.collect::<Vec<_>>().join("`, `"))
}

fn missing_columns_error(table: &SqlTableName, columns: &[Column], hint: &str) -> ConnectorError {
    let message = format!("table `{table}` has no column {}", list_names(columns));
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(hint)
}

/// States that a table does not exist, and suggests a similar one.
pub(super) async fn describe_missing_table(
    store: &mut impl SqlSinkConnection,
    name: &SqlTableName,
) -> String {
    match store.similar_table(name).await {
        Some(similar) => format!("table `{name}` does not exist (did you mean `{similar}`?)"),
        None => format!("table `{name}` does not exist"),
    }
}

/// Returns the error for a missing table that cannot be created from the messages.
pub(crate) async fn no_row_schema_error(
    store: &mut impl SqlSinkConnection,
    settings: &SqlWriteSettings,
    name: &SqlTableName,
) -> ConnectorError {
    let missing = describe_missing_table(store, name).await;
    let message = format!("{missing}, and the messages have no row schema to create it from");
    let remedy = if settings.route.has_table() {
        "set `table` to an existing table (this name comes from the message's source), create \
         this one with a column for each field, or set `infer_columns: true`"
            .to_owned()
    } else {
        format!(
            "correct `table`, set `infer_columns: true`, or create the table with a column for each field: CREATE TABLE {} (...)",
            name.quoted(|name| store.quoted(name))
        )
    };
    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
        .with_cause(ErrorCause::MissingObject)
        .with_remedy(remedy)
}
