//! Looks up all tables that a batch is the first to use, and creates those that its snapshots need.
//!
//! This only saves round trips. A table with anything unusual about it, and any error that a retry
//! would not fix, is left to [`resolve`](TableManager::resolve), which takes one table at a time.

use std::collections::HashSet;

use hermod_connectors_kit::offset::OFFSET_TABLE;
use hermod_sdk::{Column, ConnectorError, Message, SinkRecord, TableEvent};

use super::{
    creation::NewTable,
    target::{TableManager, follows_earlier_rows, is_permanent},
};
use crate::{
    name::SqlTableName,
    sink::{
        backend::{
            origins::{origin, source_hash},
            store::SqlSinkConnection,
        },
        model::{config::SqlMapping, table::SqlTargetTable},
        rows::documents::is_document,
        schema::naming::table_candidates,
    },
};

/// Maximum number of tables that are looked up together. PostgreSQL takes several locks to create
/// one, and has room for about 6,400 with its default settings.
const GROUP_TABLES_MAX: usize = 128;

/// I9: maximum number of source tables that are remembered as surveyed.
const SURVEYED_MAX: usize = 65_536;

/// The first message of a source table, and the name that its target most likely has.
struct FirstUse<'a> {
    source: &'a Message,
    name: SqlTableName,
}

impl<S: SqlSinkConnection> TableManager<'_, S> {
    /// Fills the catalog for the records' tables.
    pub(crate) async fn survey(&mut self, records: &[SinkRecord]) -> Result<(), ConnectorError> {
        if self.settings.mapping != SqlMapping::Auto || !self.separates_tables() {
            return Ok(());
        }

        for group in self.first_uses(records).chunks(GROUP_TABLES_MAX) {
            self.sync_origins().await?;
            match self.survey_group(group).await {
                Ok(true) => {}
                Err(error) if !is_permanent(&error) => return Err(error),
                Ok(false) | Err(_) => break,
            }
        }
        Ok(())
    }

    /// Returns the source tables that this connection has not seen, up to the first that may have to
    /// take another name.
    fn first_uses<'r>(&mut self, records: &'r [SinkRecord]) -> Vec<FirstUse<'r>> {
        if self.catalog.surveyed.len() >= SURVEYED_MAX {
            self.catalog.surveyed.clear();
            self.catalog.created.clear();
        }

        let mut uses = Vec::new();
        let mut names = HashSet::new();
        for run in records.chunk_by(|one, next| one.message.has_same_table(&next.message)) {
            let source = &run[0].message;
            if !self.catalog.surveyed.insert(source_hash(source)) {
                continue;
            }

            let Ok(mut candidates) = table_candidates(self.settings, source) else {
                break;
            };
            let name = candidates.swap_remove(0);
            // Some databases ignore the case of a table's name.
            let is_distinct = names.insert(name.to_string().to_lowercase());
            if !is_distinct || name.table.eq_ignore_ascii_case(OFFSET_TABLE) {
                break;
            }
            uses.push(FirstUse { source, name });
        }
        uses
    }

    /// Returns whether each table can have its first choice of name.
    async fn survey_group(&mut self, group: &[FirstUse<'_>]) -> Result<bool, ConnectorError> {
        let names: Vec<_> = group.iter().map(|it| it.name.clone()).collect();
        let described = self.store.describe_all(&names).await?;

        let mut existing = Vec::new();
        let mut missing = Vec::new();
        let mut has_conflict = false;
        for (first, table) in group.iter().zip(described) {
            match table {
                Some(table) if self.may_take(first, &table) => {
                    if !self.catalog.tables.contains_key(&first.name) {
                        existing.push((first.name.clone(), table));
                    }
                }
                Some(_) => {
                    has_conflict = true;
                    break;
                }
                None => missing.extend(self.as_new_table(first)),
            }
        }

        self.load_all(existing).await?;
        if !missing.is_empty() {
            let created = self.create_all(&missing).await?;
            let sources = missing.iter().map(|new| new.source);
            self.claim_created(created.iter().zip(sources).collect())
                .await?;
        }
        Ok(!has_conflict)
    }

    /// Returns whether an existing table is a source table's target, or is free to become that.
    fn may_take(&mut self, first: &FirstUse<'_>, table: &SqlTargetTable) -> bool {
        let pair = origin(&table.sql, first.source);
        let origins = self.catalog.origins.for_naming(first.source);
        if self.catalog.origins.own().contains(pair) {
            return true;
        }

        let is_free = !origins.has_source(first.source) && origins.other_sources(pair) == 0;
        if is_free {
            self.catalog.unclaimed.insert(pair);
        }
        is_free
    }

    /// Returns the table to create, if the message begins the first snapshot of a typed table.
    fn as_new_table<'r>(&self, first: &FirstUse<'r>) -> Option<NewTable<'r>> {
        let source = first.source;
        let source_columns: &[Column] = match source.table_event() {
            Some(TableEvent::SchemaChange { shape, .. }) => shape.columns(),
            Some(_) => return None,
            None => source.row()?.shape().columns(),
        };

        let is_new = self.settings.create_table
            && !source_columns.is_empty()
            && !is_document(source)
            && !follows_earlier_rows(source)
            && !self.catalog.origins.for_naming(source).has_source(source)
            && self.catalog.unwritable.reason(&first.name).is_none();
        is_new.then(|| NewTable {
            name: first.name.clone(),
            source,
            source_columns,
            event: None,
        })
    }
}
