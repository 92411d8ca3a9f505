//! Creates target tables, any number of them in the same few round trips.

use std::collections::HashSet;

use hermod_sdk::{Column, ConnectorError, ErrorCause, ErrorKind, Message, TableEvent};

use super::{
    catalog::{CreatedTable, TableResolveError},
    sharing::add_source,
    target::{
        TableManager, describe_missing_table, follows_earlier_rows, mark_inferred, vanished_error,
        with_target_names,
    },
};
use crate::{
    name::SqlTableName,
    sink::{
        backend::{origins::source_hash, store::SqlSinkConnection},
        model::config::SqlMapping,
        rows::{documents::is_document, inference::is_inferred},
        schema::{
            create::{create_schema_sql, create_table_sql, required_columns},
            table_state::{KnownTable, SchemaEventRecord, TableState},
        },
    },
};

/// A table that is about to be created.
pub(super) struct NewTable<'a> {
    pub(super) name: SqlTableName,
    /// The first message for it.
    pub(super) source: &'a Message,
    pub(super) source_columns: &'a [Column],
    /// The schema change that the columns already reflect.
    pub(super) event: Option<SchemaEventRecord>,
}

/// The statements that create some tables, and the first state of each.
struct CreationPlan {
    statements: Vec<String>,
    states: Vec<TableState>,
}

impl<S: SqlSinkConnection> TableManager<'_, S> {
    /// Creates a table for the source's columns, if the settings allow it.
    pub(super) async fn create(
        &mut self,
        new: NewTable<'_>,
    ) -> Result<KnownTable, TableResolveError> {
        let tables = std::slice::from_ref(&new);
        let plan = self
            .plan_creation(tables)
            .await
            .map_err(TableResolveError::Table)?;
        if !self.settings.create_table {
            let message = describe_missing_table(&mut *self.store, &new.name).await;
            let hint = format!("set `create_table`, or run: {}", plan.statements.join("; "));
            let error = ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                .with_cause(ErrorCause::MissingObject);
            return Err(error.with_remedy(hint).into());
        }

        let earlier = self.stored_state(&new.name).await?;
        // The state of a table that could not be created has no origin.
        let is_lost = self.catalog.origins.own().has_source(new.source)
            && !(earlier.columns.is_empty() && earlier.inferred.is_empty());
        self.save_first_states(tables, &plan).await?;
        self.run_creation(tables, &plan)
            .await
            .map_err(TableResolveError::Table)?;
        if is_lost && follows_earlier_rows(new.source) {
            let detail = format!(
                "table `{}` was dropped in the target, and its rows with it",
                new.name
            );
            self.notices.diverged(new.source, detail);
        }

        let mut created = self
            .load_created(tables, plan)
            .await
            .map_err(TableResolveError::Table)?;
        Ok(created.swap_remove(0))
    }

    /// Creates the first targets of several source tables. `tables` must not be empty.
    pub(super) async fn create_all(
        &mut self,
        tables: &[NewTable<'_>],
    ) -> Result<Vec<KnownTable>, ConnectorError> {
        let plan = self.plan_creation(tables).await?;
        self.save_first_states(tables, &plan).await?;
        self.run_creation(tables, &plan).await?;
        self.load_created(tables, plan).await
    }

    /// Returns whether an event only restates the columns from which this connection has created a
    /// table. That is how a snapshot ends, and it leaves nothing to follow but the definition.
    pub(super) fn completes_creation(&self, event: &Message) -> Option<&SqlTableName> {
        let created = self.catalog.created.get(&source_hash(event))?;
        match event.table_event()? {
            TableEvent::SchemaChange { shape, changes, .. }
                if changes.is_empty() && shape.layout_id() == created.layout_id =>
            {
                Some(&created.name)
            }
            _ => None,
        }
    }

    async fn plan_creation(
        &mut self,
        tables: &[NewTable<'_>],
    ) -> Result<CreationPlan, ConnectorError> {
        let settings = self.settings;
        let mut statements = Vec::new();
        let mut states = Vec::new();
        let mut schemas = HashSet::new();

        for new in tables {
            let named = with_target_names(settings, &[], new.source_columns);
            let mut columns = required_columns(&named, settings);
            let mut state = TableState::default();
            if settings.mapping == SqlMapping::Auto && is_document(new.source) {
                mark_inferred(&mut columns, &mut state, settings);
                state.follows_messages = is_inferred(new.source);
            } else {
                state.record_rounded(&named, new.source);
                state.columns = named;
            }
            state.event.clone_from(&new.event);
            add_source(&mut state.sources, new.source);
            states.push(state);

            if schemas.insert(&new.name.schema) {
                statements.extend(create_schema_sql(&mut *self.store, &new.name).await?);
            }
            statements.push(create_table_sql(&mut *self.store, &new.name, &columns).await?);
        }
        Ok(CreationPlan { statements, states })
    }

    /// This also replaces the states of earlier tables with the same names.
    async fn save_first_states(
        &mut self,
        tables: &[NewTable<'_>],
        plan: &CreationPlan,
    ) -> Result<(), ConnectorError> {
        if self.settings.mapping != SqlMapping::Auto {
            return Ok(());
        }

        let states: Vec<_> = tables
            .iter()
            .zip(&plan.states)
            .map(|(new, state)| (TableState::key(self.cx, &new.name), state.to_bytes()))
            .collect();
        self.store.save_table_states(self.cx, &states).await
    }

    async fn run_creation(
        &mut self,
        tables: &[NewTable<'_>],
        plan: &CreationPlan,
    ) -> Result<(), ConnectorError> {
        self.store
            .execute_ddl(&tables[0].name, &plan.statements)
            .await?;
        for new in tables {
            tracing::info!(table = %new.name, "created table");
        }
        Ok(())
    }

    /// Adds the tables to the catalog, as the database has made them.
    async fn load_created(
        &mut self,
        tables: &[NewTable<'_>],
        plan: CreationPlan,
    ) -> Result<Vec<KnownTable>, ConnectorError> {
        let names: Vec<_> = tables.iter().map(|new| new.name.clone()).collect();
        let described = self.store.describe_all(&names).await?;

        let mut created = Vec::with_capacity(tables.len());
        for ((new, table), mut state) in tables.iter().zip(described).zip(plan.states) {
            let table = table.ok_or_else(|| vanished_error(&new.name))?;
            if self.settings.mapping != SqlMapping::Auto {
                created.push(self.remember(&new.name, table, TableState::default())?);
                continue;
            }

            let mut known = self.remember(&new.name, table, state.clone())?;
            state.former_writers = self.former_writers(&known, new.source);
            self.save_state(&mut known, state).await?;
            self.record_created(new);
            created.push(known);
        }
        Ok(created)
    }

    fn record_created(&mut self, new: &NewTable<'_>) {
        let shape = match new.source.table_event() {
            Some(TableEvent::SchemaChange { shape, .. }) => Some(shape),
            _ => new.source.row().map(|row| &**row.shape()),
        };
        if let Some(shape) = shape
            && self.separates_tables()
            && !is_document(new.source)
            && !follows_earlier_rows(new.source)
        {
            let created = CreatedTable {
                name: new.name.clone(),
                layout_id: shape.layout_id(),
                has_had_bulk_load: false,
            };
            self.catalog
                .created
                .insert(source_hash(new.source), created);
        }
    }
}
