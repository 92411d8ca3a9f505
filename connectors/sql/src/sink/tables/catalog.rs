//! Resolves the target table for each message, and caches the results.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use hermod_connectors_kit::offset::OFFSET_TABLE;
use hermod_sdk::{ConnectorError, ErrorKind, Message, RowSchema, TableEvent};
use tokio::time::Instant;

use super::{
    creation::NewTable,
    definition::IndexNames,
    isolation::UnwritableTables,
    mapping_cache::MappingCache,
    origin_ledger::OriginLedger,
    target::{TableManager, no_row_schema_error},
};
use crate::{
    name::SqlTableName,
    sink::{
        backend::{
            origins::{TableOrigin, origin, source_hash},
            store::SqlSinkConnection,
        },
        model::config::{SqlMapping, SqlWriteSettings},
        rows::{documents::is_document, mapping::SqlTableMapping},
        schema::{
            naming::{find_target, table_candidates},
            table_state::KnownTable,
        },
    },
};

/// Minimum time after a failure before tables are looked up again, in case a user has fixed one.
const RECHECK_AFTER: Duration = Duration::from_secs(10);

/// Per-connection cache of the target's tables.
#[derive(Default)]
pub(crate) struct SqlTableCatalog {
    /// The mapping of all messages, if the sink has a configured table.
    pub(crate) configured: Option<Arc<SqlTableMapping>>,
    pub(crate) tables: HashMap<SqlTableName, KnownTable>,
    /// The tables that were described during the current write.
    pub(crate) current: HashSet<SqlTableName>,
    /// The source tables that have been [surveyed](super::survey), by the hash of their name.
    pub(crate) surveyed: HashSet<u64>,
    /// The origins that the survey of the current write has found free to claim.
    pub(super) unclaimed: HashSet<TableOrigin>,
    /// The tables that this connection has created and that still await their definition, by the hash
    /// of their source table.
    pub(crate) created: HashMap<u64, CreatedTable>,
    /// The sequence numbers of the current write's events whose definition is applied later.
    pub(crate) deferred_events: HashSet<u64>,
    /// The table of each index that this connection has created, by the index's schema and name.
    pub(super) index_names: IndexNames,
    pub(crate) unwritable: UnwritableTables,
    /// Incremented whenever a table changes, which invalidates its mappings.
    pub(crate) version: u64,
    mappings: MappingCache,
    pub(super) narrowed: super::wider_key::NarrowedTables,
    pub(crate) origins: OriginLedger,
    /// Whether the cache may hold a problem that a user can fix.
    pub(crate) has_failure: bool,
    expires_at: Option<Instant>,
}

/// A table that was created for a snapshot.
pub(crate) struct CreatedTable {
    pub(super) name: SqlTableName,
    /// The layout of the source's columns at that time.
    pub(super) layout_id: u64,
    pub(super) has_had_bulk_load: bool,
}

/// The mapping for a message, `None` if it has no effect, or the reason it is rejected.
pub(crate) type ResolvedTableMapping = Result<Option<Arc<SqlTableMapping>>, String>;

/// The reason a message's table could not be resolved.
#[derive(Debug)]
pub(crate) enum TableResolveError {
    /// The message is at fault.
    Message(String),
    /// An operation on the table failed, which need not affect other tables.
    Table(ConnectorError),
    /// The target is at fault, or the settings demand a pause. This affects all messages.
    Target(ConnectorError),
    /// All earlier messages must be committed first.
    Deferred,
}

impl From<ConnectorError> for TableResolveError {
    fn from(error: ConnectorError) -> Self {
        Self::Target(error)
    }
}

impl SqlTableCatalog {
    pub(crate) fn new(store: &impl SqlSinkConnection, settings: &SqlWriteSettings) -> Self {
        Self {
            configured: store
                .configured_table()
                .map(|table| Arc::new(SqlTableMapping::for_configured(table, settings))),
            ..Self::default()
        }
    }

    /// Stores a table, and invalidates the mappings to its earlier version.
    pub(crate) fn update(&mut self, known: &KnownTable) {
        if self.forget(&known.name) {
            self.version += 1;
        }
        if known.state.follows_messages {
            // Messages that could not create the table may fit it.
            self.mappings.forget_rejections();
        }
        self.tables.insert(known.name.clone(), known.clone());
    }

    /// Removes a table and its mappings. Returns whether it was cached.
    pub(crate) fn forget(&mut self, name: &SqlTableName) -> bool {
        let was_cached = self.tables.remove(name).is_some();
        if was_cached {
            self.mappings
                .forget_if(|mapping| mapping.target_name == *name);
        }
        was_cached
    }

    /// Returns whether this is the first bulk load into a table that this connection has created.
    pub(crate) fn begin_bulk_load(&mut self, source: &Message) -> bool {
        self.created
            .get_mut(&source_hash(source))
            .is_some_and(|table| !std::mem::replace(&mut table.has_had_bulk_load, true))
    }

    /// Removes the mappings and rejections of a message's source table.
    pub(crate) fn forget_source(&mut self, source: &Message) {
        self.mappings.forget_source(source);
    }

    /// Removes the mappings that rely on a referenced table not being a copy.
    fn forget_checked_mappings(&mut self) {
        self.mappings.forget_if(|mapping| mapping.checks_references);
    }

    /// Adds an origin, and returns whether it is new.
    pub(crate) fn add_origin(&mut self, pair: TableOrigin) -> bool {
        let is_new = self.origins.add(pair);
        if is_new {
            self.forget_checked_mappings();
        }
        is_new
    }

    /// Starts a write. Empties the cache if it is time to look at tables again that had a problem.
    pub(crate) fn expire(&mut self) {
        self.current.clear();
        self.unclaimed.clear();
        self.deferred_events.clear();
        if self.expires_at.is_some_and(|time| time <= Instant::now()) {
            self.tables.clear();
            self.surveyed.clear();
            self.mappings = MappingCache::default();
            self.unwritable = UnwritableTables::default();
            (self.has_failure, self.expires_at) = (false, None);
        }
    }

    /// Schedules the expiry after a failure. I13: repeating a slow statement that fails must leave
    /// most of the time to other tables.
    pub(crate) fn schedule_expiry(&mut self, write_duration: Duration) {
        if self.has_failure && self.expires_at.is_none() {
            self.expires_at = Some(Instant::now() + RECHECK_AFTER + 10 * write_duration);
        }
    }
}

impl<S: SqlSinkConnection> TableManager<'_, S> {
    /// Resolves the table for a message, and creates or alters it as needed. `is_first` says that
    /// all earlier messages are committed. Returns `None` if the message has to wait for that.
    pub(crate) async fn resolve(
        &mut self,
        message: &Message,
        is_first: bool,
    ) -> Result<Option<ResolvedTableMapping>, ConnectorError> {
        match message.table_event() {
            None => {}
            Some(TableEvent::Truncate {
                before_snapshot, ..
            }) => {
                let resolved = self.resolve_truncate(message, *before_snapshot).await;
                return self.isolate(resolved, message);
            }
            // A schema change is applied before the messages that follow it are resolved.
            Some(_) => return Ok(is_first.then_some(Ok(None))),
        }
        if let Some(cached) = self.catalog.mappings.get(message) {
            return Ok(Some(cached.clone()));
        }
        let resolved = self.resolve_row(message, is_first).await;
        let resolved = self.isolate(resolved, message)?;
        if let Some(resolved) = &resolved {
            self.catalog.mappings.insert(message, resolved.clone());
        }
        Ok(resolved)
    }

    /// I13: turns a problem with one table into a reason for rejecting its messages. One that a
    /// user must fix pauses the sink instead, as long as that holds up no other table.
    pub(crate) fn isolate<T>(
        &mut self,
        result: Result<T, TableResolveError>,
        source: &Message,
    ) -> Result<Option<Result<T, String>>, ConnectorError> {
        let error = match result {
            Ok(value) => return Ok(Some(Ok(value))),
            Err(TableResolveError::Deferred) => return Ok(None),
            Err(TableResolveError::Message(reason)) => return Ok(Some(Err(reason))),
            Err(TableResolveError::Target(error)) => return Err(error),
            Err(TableResolveError::Table(error)) => error,
        };
        let has_other_tables =
            !self.settings.route.is_fixed() && self.catalog.origins.own().has_other_source(source);
        match error.kind() {
            ErrorKind::Rejected => {}
            ErrorKind::Auth if has_other_tables => {}
            _ => return Err(error),
        }
        self.catalog.has_failure = true;
        self.notices.diverged(source, error.report());
        Ok(Some(Err(error.report())))
    }

    /// Records new origins, and reads those that other nodes and other sinks have recorded.
    pub(crate) async fn sync_origins(&mut self) -> Result<(), ConnectorError> {
        self.catalog
            .origins
            .sync(self.store, self.cx, self.settings)
            .await
    }

    /// Records new origins. This must precede the first row that depends on one.
    pub(crate) async fn record_origins(&mut self) -> Result<(), ConnectorError> {
        if self.catalog.origins.is_recorded() {
            return Ok(());
        }
        self.sync_origins().await
    }

    /// Returns the name of the target for a message's source table, and the table if it exists.
    pub(crate) async fn find(
        &mut self,
        source: &Message,
    ) -> Result<(SqlTableName, Option<KnownTable>), TableResolveError> {
        let candidates =
            table_candidates(self.settings, source).map_err(TableResolveError::Message)?;
        // The source may be another sink's target. Replicating its offset table would overwrite
        // this sink's offsets and hide unwritten data.
        if candidates[0].table.eq_ignore_ascii_case(OFFSET_TABLE) {
            return Err(TableResolveError::Message(format!(
                "the sink stores its committed offsets in `{}`. Exclude that table at the source",
                candidates[0]
            )));
        }
        if !self.catalog.origins.is_read() {
            self.sync_origins().await?;
        }
        for name in &candidates {
            let Some(known) = self.catalog.tables.get(name) else {
                continue;
            };
            let pair = origin(&known.table.sql, source);
            let is_free = self.catalog.unclaimed.contains(&pair)
                && self.catalog.origins.own().other_sources(pair) == 0;
            if candidates.len() == 1 || is_free || self.catalog.origins.own().contains(pair) {
                return Ok((name.clone(), Some(known.clone())));
            }
        }
        if !self.catalog.origins.own().has_source(source) && self.settings.route.has_table() {
            // Another sink may have taken the name in the meantime.
            self.sync_origins().await?;
        }
        let origins = self.catalog.origins.for_naming(source);
        let choice = find_target(&mut *self.store, self.settings, &origins, source);
        let choice = choice.await.map_err(TableResolveError::Table)?;
        if let Some(taken) = &choice.instead_of {
            let warning = format!(
                "table `{taken}` belongs to another source table, so the rows of `{}` are written \
                 to `{}`. Use `{{database}}` or `{{schema}}` in `table` to choose the names, or set \
                 `merge_tables` to combine the tables",
                source.qualified_table(),
                choice.name
            );
            self.notices.warn(source, &warning);
        }
        let cached = self.catalog.tables.get(&choice.name).cloned();
        let known = match (cached, choice.table) {
            (_, None) => None,
            (Some(known), Some(_)) => Some(known),
            (None, Some(table)) => {
                let loaded = self.load(&choice.name, table).await;
                Some(loaded.map_err(TableResolveError::Table)?)
            }
        };
        Ok((choice.name, known))
    }

    async fn resolve_row(
        &mut self,
        message: &Message,
        is_first: bool,
    ) -> Result<Option<Arc<SqlTableMapping>>, TableResolveError> {
        let settings = self.settings;
        let is_auto = settings.mapping == SqlMapping::Auto;
        let row_schema = message.row().map(|row| &**row.shape()).filter(|_| is_auto);
        let columns = if is_auto {
            row_schema.map(RowSchema::columns)
        } else {
            Some(&settings.document_columns[..])
        };
        let are_inferred = is_auto && is_document(message);
        let (name, known) = self.find_for_fields(message).await?;
        if let Some(reason) = self.catalog.unwritable.reason(&name) {
            return Err(TableResolveError::Message(reason.clone()));
        }
        self.check_inferred(&name, known.as_ref(), message)?;
        let mut known = match (known, columns) {
            (Some(known), _) => known,
            (None, Some(source_columns)) => {
                self.create(NewTable {
                    name,
                    source: message,
                    source_columns,
                    event: None,
                })
                .await?
            }
            (None, None) => {
                let error = no_row_schema_error(&mut *self.store, settings, &name).await;
                return Err(error.into());
            }
        };
        self.claim(&mut known, message).await?;
        let columns = columns.unwrap_or_default();
        let lost = self
            .lost_columns(&known, message, columns, is_first)
            .await?;
        self.add_missing_columns(&mut known, message, columns, are_inferred)
            .await?;
        self.report_lost_columns(&known, message, lost);
        if row_schema.is_some() && !are_inferred {
            self.follow_schema(&mut known, message, columns, is_first)
                .await?;
            known = self.admit_wider_key(known, message)?;
        }

        let mut mapping = SqlTableMapping::new(&known, message, settings);
        mapping.checks_references =
            mapping.is_replica && self.checks_references(&known.table, message).await?;
        Ok(Some(Arc::new(mapping)))
    }

    async fn resolve_truncate(
        &mut self,
        message: &Message,
        is_before_snapshot: bool,
    ) -> Result<Option<Arc<SqlTableMapping>>, TableResolveError> {
        // A change that the table's rows prevented may be possible afterward.
        self.catalog.forget_source(message);
        self.catalog.forget_checked_mappings();
        self.notices.forget(message);
        // Other nodes may have recorded more origins in the meantime.
        self.sync_origins().await?;
        let (name, known) = self.find(message).await?;
        self.catalog.unwritable.remove(&name);
        let Some(mut known) = known else {
            // A missing table is already empty, and has thus lost no rows.
            self.clear_state(&name).await?;
            return Ok(None);
        };
        self.admit(&known.table, message).await?;
        self.record_source(&mut known, message).await?;
        let obstacle = if !self.settings.applies_truncate() {
            "`on_delete` is not `delete`"
        } else if !self.is_shared(&known, message) {
            if let Some(child) = self.nested_copy(&known, message).await? {
                let detail = format!(
                    "table `{name}` was not truncated, because that would also empty {child}, the \
                     copy of another table. Detach it in the target and request a snapshot or, if \
                     it is attached at the source too, run `hermod verify --repair`"
                );
                self.notices.diverged(message, detail);
                return Ok(None);
            }

            let mapping = SqlTableMapping::new(&known, message, self.settings);
            return Ok(Some(Arc::new(mapping)));
        } else if is_before_snapshot {
            "it may also hold rows from other tables"
        } else {
            return Err(TableResolveError::Message(format!(
                "`{}` was truncated at the source, but table `{name}` may also hold rows from other \
                 tables. Delete the affected rows manually, or use `{{schema}}` and `{{table}}` in \
                 the sink's `table` to give each source table its own target",
                message.table
            )));
        };
        let detail = format!("table `{name}` was not truncated, because {obstacle}");
        self.notices.diverged(message, detail);
        Ok(None)
    }
}
