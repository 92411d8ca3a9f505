//! Applies the source's schema change events to the rows that a table already has (I12).
//!
//! An event is applied after all earlier messages are committed and before any later one is, so a
//! crash can only repeat the event itself. Adding and filling a column may be repeated, but a swap of
//! names may not. All renames therefore happen atomically, after the table's column names have been
//! recorded: if those have changed, the renames have been applied. A source that is read again, as
//! with a ring buffer, may also repeat older events, which are recognized by their IDs.

mod plan;

use hermod_sdk::{
    ColumnChange, ConnectorError, ErrorKind, Message, RowSchema, SchemaChangePolicy, SinkRecord,
    TableDefinition, TableEvent, fingerprint,
};

use self::plan::{added_columns, plan_renames};
use super::{
    catalog::TableResolveError,
    creation::NewTable,
    target::{TableManager, end_transaction, stop_error, with_target_names},
};
use crate::sink::{
    backend::{
        origins::{origin, source_hash},
        store::SqlSinkConnection,
    },
    model::{
        config::SqlMapping,
        error::SqlTransactionError,
        step::{SqlStatementKind, SqlWriteStep},
        table::{ColumnWritability, SqlTargetTable},
        value::{RawCell, SqlRowCell},
    },
    rows::coalesce::present_columns,
    schema::{
        fit::ColumnCheck,
        table_state::{KnownTable, SchemaEventRecord},
    },
};

/// A schema change event.
#[derive(Clone, Copy)]
struct SchemaEvent<'a> {
    seq: u64,
    message: &'a Message,
    shape: &'a RowSchema,
    changes: &'a [ColumnChange],
    definition: Option<&'a TableDefinition>,
}

impl SchemaEvent<'_> {
    fn id(&self) -> u64 {
        let identity = (&*self.message.id, self.shape.layout_id(), self.changes);
        // Payload values and names always serialize.
        fingerprint(&serde_json::to_vec(&identity).unwrap_or_default())
    }

    fn record(&self, stream: &str, layout: u64, renames: &[(String, String)]) -> SchemaEventRecord {
        SchemaEventRecord {
            id: self.id(),
            stream: stream.to_owned(),
            seq: self.seq,
            layout,
            renames: renames.to_vec(),
        }
    }

    /// Describes the first change that affects existing rows.
    fn change_to_rows(&self) -> Option<String> {
        self.changes.iter().find_map(|change| match change {
            ColumnChange::Renamed { from, to } => {
                Some(format!("column `{from}` was renamed to `{to}`"))
            }
            ColumnChange::Added { column, value } if !value.is_null() => {
                Some(format!("column `{column}` was added with a default"))
            }
            _ => None,
        })
    }
}

/// Returns a hash of a table's column names, which any renaming changes.
fn layout(table: &SqlTargetTable) -> u64 {
    fingerprint(table.column_names().join("\0").as_bytes())
}

fn describe_renames(renames: &[(String, String)]) -> String {
    let renames = renames
        .iter()
        .map(|(from, to)| format!("`{from}` to `{to}`"));
    format!("rename column {}", renames.collect::<Vec<_>>().join(", "))
}

impl<S: SqlSinkConnection> TableManager<'_, S> {
    /// Applies a record if it is a schema change. One that cannot be applied marks its table as
    /// diverged. It never becomes a dead letter, because replaying it would overwrite later rows.
    pub(crate) async fn apply_schema_event(
        &mut self,
        record: &SinkRecord,
    ) -> Result<(), ConnectorError> {
        let message = &record.message;
        let Some(TableEvent::SchemaChange {
            shape,
            changes,
            definition,
            ..
        }) = message.table_event()
        else {
            return Ok(());
        };
        if self.settings.mapping != SqlMapping::Auto
            || self.catalog.deferred_events.contains(&record.seq)
        {
            return Ok(());
        }
        self.catalog.forget_source(message);
        let event = SchemaEvent {
            seq: record.seq,
            message,
            shape,
            changes,
            definition: definition.as_ref(),
        };
        let completes_creation = self.completes_creation(message).is_some();
        let result = self.follow_event(event, completes_creation).await;
        if definition.is_some() || !completes_creation {
            self.catalog.created.remove(&source_hash(message));
        }
        self.isolate(result, message).map(drop)
    }

    async fn follow_event(
        &mut self,
        event: SchemaEvent<'_>,
        completes_creation: bool,
    ) -> Result<(), TableResolveError> {
        let (settings, source) = (self.settings, event.message);
        // Events bypass filters, so a table that is not named after its source may be meant for the
        // rows of another.
        let is_intended = settings.route.has_table() || event.definition.is_some();
        let (name, known) = self.find(source).await?;
        let mut known = match known {
            Some(known) => known,
            None if is_intended && settings.create_table && !event.shape.columns().is_empty() => {
                let new = NewTable {
                    name,
                    source,
                    source_columns: event.shape.columns(),
                    event: Some(event.record(&self.batch.token.stream, 0, &[])),
                };
                let mut known = self.create(new).await?;
                self.claim(&mut known, source).await?;
                return self.finish_event(&mut known, event).await;
            }
            None => return Ok(()),
        };
        let is_origin = self
            .catalog
            .origins
            .own()
            .contains(origin(&known.table.sql, source));
        if !is_origin && (!is_intended || self.is_shared(&known, source)) {
            return Ok(());
        }
        self.claim(&mut known, source).await?;
        let is_shared = self.is_shared(&known, source);
        if completes_creation && !is_shared {
            return self.finish_event(&mut known, event).await;
        }
        if (is_shared || settings.ignores_schema_changes())
            && let Some(change) = event.change_to_rows()
        {
            let obstacle = if is_shared {
                "it also holds rows of other tables"
            } else {
                "`on_schema_change` is `ignore`"
            };
            let detail =
                format!("{change}, which table `{name}` does not follow because {obstacle}");
            self.notices.diverged(source, detail);
        }
        if is_shared || !self.record_and_rename(&mut known, event).await? {
            return Ok(());
        }
        let before = known.table.clone();
        self.add_missing_columns(&mut known, source, event.shape.columns(), false)
            .await?;
        if !settings.ignores_schema_changes() {
            self.fill_added_columns(&known.table, &before, event)
                .await?;
        }
        self.finish_event(&mut known, event).await
    }

    /// Applies an event's definition, and then records that its changes must never be repeated.
    async fn finish_event(
        &mut self,
        known: &mut KnownTable,
        event: SchemaEvent<'_>,
    ) -> Result<(), TableResolveError> {
        if let Some(definition) = event.definition {
            let is_new = self.completes_creation(event.message).is_some();
            self.copy_definition(
                known,
                event.message,
                event.shape.columns(),
                definition,
                is_new,
            )
            .await?;
            self.reload(known).await?;
        }
        if !event.changes.is_empty() {
            let mut state = known.state.clone();
            state.record_applied(event.id());
            self.save_state(known, state).await?;
        }
        Ok(())
    }

    /// Records an event and applies its renames. Returns `false` if it has already been committed.
    async fn record_and_rename(
        &mut self,
        known: &mut KnownTable,
        event: SchemaEvent<'_>,
    ) -> Result<bool, TableResolveError> {
        self.store.set_schema_lock(self.cx, true).await?;
        // I5: this fails if the writer is fenced.
        let committed = self.cx.begin(&mut *self.store, self.batch).await?.last;
        let result = self.rename_in_transaction(known, event, committed).await;
        let statement = match &result {
            Ok(_) => "COMMIT",
            // The connection is closed, which releases its locks.
            Err(TableResolveError::Target(_)) => return result,
            Err(_) => {
                self.catalog.forget(&known.name);
                "ROLLBACK"
            }
        };
        end_transaction(&mut *self.store, statement).await?;
        self.store.set_schema_lock(self.cx, false).await?;
        result
    }

    async fn rename_in_transaction(
        &mut self,
        known: &mut KnownTable,
        event: SchemaEvent<'_>,
        committed: Option<u64>,
    ) -> Result<bool, TableResolveError> {
        // An earlier connection may have changed the table while this one waited for the lock.
        self.reload(known).await.map_err(TableResolveError::Table)?;
        let (settings, stream) = (self.settings, &*self.batch.token.stream);
        let mut state = known.state.clone();
        let previous = state.event.take().filter(|record| record.id == event.id());
        let is_repeat = previous
            .as_ref()
            .is_some_and(|record| record.stream == stream && Some(record.seq) <= committed);
        if is_repeat || state.applied.contains(&event.id()) || Some(event.seq) <= committed {
            return Ok(false);
        }
        let (recorded_layout, renames) = match previous {
            Some(record) => (record.layout, record.renames),
            None if settings.ignores_schema_changes() => (layout(&known.table), Vec::new()),
            None => {
                let names = known.table.column_names();
                let renames = plan_renames(
                    settings.dialect,
                    &names,
                    &mut state,
                    event.shape,
                    event.changes,
                );
                (layout(&known.table), renames)
            }
        };
        let is_due = !renames.is_empty() && recorded_layout == layout(&known.table);
        let change = describe_renames(&renames);
        if is_due && settings.on_schema_change == SchemaChangePolicy::Stop {
            return Err(stop_error(&known.name, &change, "rename it manually").into());
        }
        // A source may introduce a table with an event, which is then no change.
        state.expects_change |= !state.columns.is_empty() || !event.changes.is_empty();
        state.announced = event.shape.columns().to_vec();
        if state.columns.is_empty() {
            let names = known.table.column_names();
            state.columns = with_target_names(settings, &names, event.shape.columns());
        }
        state.event = Some(event.record(stream, recorded_layout, &renames));
        self.save_state(known, state).await?;
        if is_due {
            if let Err(error) = self.store.rename_columns(&known.table, &renames).await {
                let message = format!("cannot {change}: {}", error.report());
                return Err(TableResolveError::Table(error.reworded(message)));
            }
            self.reload(known).await.map_err(TableResolveError::Table)?;
            let detail = format!("table `{}` was altered to {change}", known.name);
            self.notices.changed(event.message, detail);
        }
        Ok(true)
    }

    /// Gives the existing rows the values that they have in the added columns at the source. `before`
    /// is the table without the columns that were just added.
    async fn fill_added_columns(
        &mut self,
        table: &SqlTargetTable,
        before: &SqlTargetTable,
        event: SchemaEvent<'_>,
    ) -> Result<(), TableResolveError> {
        let columns =
            with_target_names(self.settings, &table.column_names(), event.shape.columns());
        let mut values = Vec::new();
        for (name, value) in added_columns(event.changes) {
            let position = event
                .shape
                .columns()
                .iter()
                .position(|column| column.name == name);
            let Some(column) = position.map(|position| &columns[position]) else {
                continue;
            };
            // A column that already existed may hold the values of one that was dropped.
            if let Some(index) = table.position(&column.name)
                && table.columns[index].writability == ColumnWritability::Always
                && (!value.is_null() || before.position(&column.name).is_some())
            {
                values.push((index, column, value.to_string()));
            }
        }
        if values.is_empty() || self.store.is_empty(table).await? {
            return Ok(());
        }
        let mut cells = vec![SqlRowCell::Absent; table.columns.len()];
        for (index, column, text) in &values {
            let target = &table.columns[*index];
            let check = ColumnCheck::new(Some(*column), false, self.settings.dialect);
            cells[*index] = check.admit(RawCell::from_json(text), target).unwrap_or_else(|misfit| {
                let detail = format!(
                    "existing rows lack the default of column `{}`, which in table `{}` cannot hold {misfit}",
                    target.spec.name, table.name
                );
                self.notices.diverged(event.message, detail);
                SqlRowCell::Null
            });
        }
        let step = SqlWriteStep {
            table,
            action: SqlStatementKind::Fill,
            as_replica: self.settings.is_replica(),
            columns: present_columns(&cells),
            inherited: Vec::new(),
            rows: vec![cells.into()],
        };
        self.fill(step, event.seq).await
    }

    async fn fill(&mut self, step: SqlWriteStep<'_>, seq: u64) -> Result<(), TableResolveError> {
        // I5: the lock on the offset keeps any other writer from committing later rows.
        let committed = self.cx.begin(&mut *self.store, self.batch).await?.last;
        let steps = [step];
        let mut result = Ok(());
        if committed < Some(seq) {
            result = self.deadline.suspend(self.store.apply(&steps)).await;
        }
        let error = match result {
            Ok(()) => return Ok(end_transaction(&mut *self.store, "COMMIT").await?),
            Err(SqlTransactionError::Other(error)) => return Err(error.into()),
            Err(SqlTransactionError::NeedsFallback) => {
                ConnectorError::new(ErrorKind::Unavailable, "filling a new column deadlocked")
            }
            Err(SqlTransactionError::Rejected(rejection)) => {
                let message = format!(
                    "cannot set the added columns in the existing rows of table `{}`: {}",
                    steps[0].table.name, rejection.reason
                );
                ConnectorError::new(ErrorKind::Rejected, message)
            }
        };
        end_transaction(&mut *self.store, "ROLLBACK").await?;
        Err(TableResolveError::Table(error))
    }
}
