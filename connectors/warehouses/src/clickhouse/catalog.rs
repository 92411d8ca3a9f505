//! Finds, creates and remembers the target tables.

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

use hermod_connectors_sql::sink::{SchemaInference, SqlMapping};
use hermod_sdk::{
    ConnectorError, ErrorKind, Message, Operation, TableEvent, TableNoticeKind,
    internal::TableNotices,
};

use super::{
    advice,
    client::ClickHouseClient,
    completeness::CompleteCopies,
    config::ClickHouseSinkConfig,
    definition::TableDefinition,
    design::TableDesign,
    emptied::FilledTables,
    error::{RequestError, TableError},
    evolution::TableEditor,
    layout::check_layout,
    ledger::Ledger,
    mapping::RowMapping,
    origins::{self, Claim, Origin, TargetClaims},
    syntax::{TableName, list, literal},
    table::{FINGERPRINT, TargetTable, captured_schema, source_schema},
};

/// I9: the caches are cleared when one has this many entries.
const CACHE_ENTRIES_MAX: usize = 20_000;

/// Keeps a query below the default `max_query_size` of 256 KiB.
const TABLES_PER_QUERY: usize = 300;

/// What the messages that share a [`RowMapping`] have in common.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct MappingKey(Origin, Option<u64>);

impl MappingKey {
    pub(super) fn of(message: &Message) -> Self {
        Self(
            Origin::of(message),
            message.row().map(|row| row.shape().id()),
        )
    }
}

#[derive(Default)]
struct CatalogCache {
    names: HashMap<Origin, TableName>,
    tables: HashMap<TableName, Arc<TargetTable>>,
    claimed: HashSet<(TableName, Origin)>,
    mappings: HashMap<MappingKey, Arc<RowMapping>>,
    complete: CompleteCopies,
}

pub(super) struct Catalog {
    pub(super) client: ClickHouseClient,
    pub(super) config: Arc<ClickHouseSinkConfig>,
    pub(super) notices: TableNotices,
    pub(super) filled: FilledTables,
    cache: CatalogCache,
}

impl Catalog {
    pub(super) fn new(client: ClickHouseClient, config: Arc<ClickHouseSinkConfig>) -> Self {
        Self {
            client,
            config,
            notices: TableNotices::default(),
            filled: FilledTables::default(),
            cache: CatalogCache::default(),
        }
    }

    /// Forgets all tables. Their outdated mappings still tell which columns they had.
    pub(super) fn clear(&mut self) {
        self.cache = CatalogCache {
            mappings: std::mem::take(&mut self.cache.mappings),
            ..CatalogCache::default()
        };
    }

    pub(super) fn trim(&mut self) {
        let lens = [
            self.cache.mappings.len(),
            self.cache.names.len(),
            self.cache.complete.len(),
        ];
        if lens.iter().any(|len| *len > CACHE_ENTRIES_MAX) {
            self.cache = CatalogCache::default();
            self.filled = FilledTables::default();
        }
    }

    /// Prepares a message's table. Those in `occupied` are about to get rows, so they do not count
    /// as empty.
    pub(super) async fn mapping(
        &mut self,
        ledger: &mut Ledger,
        message: &Message,
        occupied: &HashSet<TableName>,
    ) -> Result<Arc<RowMapping>, TableError> {
        let key = MappingKey::of(message);
        if let Some(mapping) = self.cache.mappings.get(&key)
            && self.is_current(&mapping.table)
        {
            return Ok(Arc::clone(mapping));
        }

        ledger.begin().await?;

        // The occupied tables are revalidated before anything is written to them.
        let name = self.locate(ledger, message).await?;
        if !occupied.contains(&name) {
            let changes = self.check(&[name.clone()].into()).run().await?;
            self.forget_all(&changes.outdated);
        }

        let table = self.open(ledger, message, name).await?;
        let is_document = self.is_document(message, Some(&table));
        if !table.is_own {
            check_layout(&table, message, is_document)?;
        }

        let mut editor = self.editor(ledger, message, table);
        if let Some(schema) = source_schema(message).filter(|_| !is_document) {
            editor
                .conform(schema, !occupied.contains(&editor.table.name))
                .await?;
        }
        check_layout(&editor.table, message, is_document)?;
        if editor.table.versioning.is_none() {
            editor.enable_deduplication().await?;
        }
        editor.refresh_view().await?;
        for warning in
            advice::warnings(editor.client, &editor.table, editor.design, message).await?
        {
            editor.notices.warn(message, &warning);
        }

        let edited = editor.table;
        let table = self.remember(edited);
        let mapping = Arc::new(RowMapping::new(
            Arc::clone(&self.config),
            table,
            message,
            is_document,
        ));
        self.cache.mappings.insert(key, Arc::clone(&mapping));
        Ok(mapping)
    }

    pub(super) fn editor<'a>(
        &'a mut self,
        ledger: &Ledger,
        source: &'a Message,
        table: TargetTable,
    ) -> TableEditor<'a> {
        TableEditor {
            client: &self.client,
            fence: ledger.fence(),
            config: &self.config,
            notices: &mut self.notices,
            source,
            design: TableDesign::find(&self.config, &table.name, source),
            table,
        }
    }

    /// Caches a description. If the table has changed, its mappings are no longer current.
    pub(super) fn remember(&mut self, table: TargetTable) -> Arc<TargetTable> {
        if let Some(known) = self.cache.tables.get(&table.name)
            && known.fingerprint == table.fingerprint
        {
            return Arc::clone(known);
        }

        let table = Arc::new(table);
        self.cache
            .tables
            .insert(table.name.clone(), Arc::clone(&table));
        table
    }

    /// Returns a message's table if it exists, without creating, claiming or caching anything.
    pub(super) async fn peek(
        &self,
        message: &Message,
    ) -> Result<Option<Arc<TargetTable>>, RequestError> {
        let located = self.cache.names.get(&Origin::of(message)).cloned();
        let Some(name) = located.or_else(|| origins::render(&self.config, message).ok()) else {
            return Ok(None);
        };

        match self.cache.tables.get(&name) {
            Some(known) => Ok(Some(Arc::clone(known))),
            None => Ok(TargetTable::describe(&self.client, &name)
                .await?
                .map(Arc::new)),
        }
    }

    /// Makes the next message examine a table again.
    pub(super) fn forget(&mut self, name: &TableName) {
        self.cache.tables.remove(name);
    }

    pub(super) fn is_current(&self, table: &Arc<TargetTable>) -> bool {
        self.cache
            .tables
            .get(&table.name)
            .is_some_and(|known| Arc::ptr_eq(known, table))
    }

    pub(super) fn forget_all(&mut self, names: &[TableName]) {
        for name in names {
            self.forget(name);
        }
    }

    /// Prepares a check of those of the tables that are cached.
    pub(super) fn check(&self, names: &HashSet<TableName>) -> TableCheck {
        TableCheck {
            client: self.client.clone(),
            tables: names
                .iter()
                .filter_map(|name| self.cache.tables.get(name).cloned())
                .collect(),
        }
    }

    /// Records that rows were inserted into these tables.
    pub(super) fn record_filled(&mut self, names: &[TableName]) {
        for table in names.iter().filter_map(|name| self.cache.tables.get(name)) {
            self.filled.record(table);
        }
    }

    /// See [`CompleteCopies::record`].
    pub(super) async fn record_complete(
        &mut self,
        ledger: &Ledger,
        table: &TableName,
        message: &Message,
    ) -> Result<(), RequestError> {
        self.cache
            .complete
            .record(ledger, &mut self.notices, table, message)
            .await
    }

    /// See [`CompleteCopies::report_missing`].
    pub(super) async fn report_missing(
        &mut self,
        ledger: &Ledger,
        table: &TableName,
        message: &Message,
        column: &str,
    ) -> Result<(), RequestError> {
        self.cache
            .complete
            .report_missing(ledger, &mut self.notices, table, message, column)
            .await
    }

    /// I12: reports a column that has vanished since a mapping was made, with its values.
    fn check_columns(&mut self, message: &Message, table: &TargetTable) {
        let Some(earlier) = self.cache.mappings.get(&MappingKey::of(message)) else {
            return;
        };

        for index in earlier.declared_columns() {
            let name = &earlier.table.columns[index].name;
            if table.column(name).is_none() {
                self.notices.diverged(
                    message,
                    format!("column `{name}` was dropped from table `{}`", table.name),
                );
            }
        }
    }

    pub(super) async fn locate(
        &mut self,
        ledger: &Ledger,
        message: &Message,
    ) -> Result<TableName, TableError> {
        let origin = Origin::of(message);
        if let Some(name) = self.cache.names.get(&origin) {
            return Ok(name.clone());
        }

        let rendered =
            origins::render(&self.config, message).map_err(|error| TableError::Unsuitable {
                reason: error.to_string(),
            })?;
        let name = origins::locate(&ledger.tokens, &self.config, message).await?;
        if name != rendered {
            self.notices.warn(
                message,
                &format!("table `{rendered}` belongs to another source table, so `{name}` is used"),
            );
        }
        Ok(name)
    }

    /// Returns a message's table, which is created and claimed if necessary.
    pub(super) async fn open(
        &mut self,
        ledger: &mut Ledger,
        message: &Message,
        name: TableName,
    ) -> Result<TargetTable, TableError> {
        let table = if let Some(known) = self.cache.tables.get(&name) {
            TargetTable::clone(known)
        } else if let Some(table) = ledger.fence().describe(&name).await? {
            self.check_columns(message, &table);
            ledger.pass_fence(&table).await?;
            table
        } else {
            self.create(ledger, message, &name).await?
        };

        let claim = (name.clone(), origins::claimed_origin(message));
        let needs_claim = table.versioning.is_some() || captured_schema(message).is_some();
        if needs_claim && !self.cache.claimed.contains(&claim) {
            self.claim(ledger, message, &table).await?;
            self.cache.claimed.insert(claim);
        }
        self.cache.names.insert(Origin::of(message), name);
        Ok(table)
    }

    fn is_document(&self, message: &Message, table: Option<&TargetTable>) -> bool {
        match self.config.mapping {
            Some(mapping) => mapping == SqlMapping::Document,
            None => {
                source_schema(message).is_none()
                    && table
                        .is_none_or(|table| table.versioning.is_none() && table.is_document_table())
            }
        }
    }

    async fn create(
        &mut self,
        ledger: &Ledger,
        message: &Message,
        name: &TableName,
    ) -> Result<TargetTable, TableError> {
        let missing = |cause| TableError::Unsuitable {
            reason: format!("table `{name}` does not exist, and {cause}"),
        };
        let design = TableDesign::find(&self.config, name, message);
        let definition = match source_schema(message) {
            _ if !self.config.create_table => return Err(missing("`create_table` is false")),
            _ if self.is_document(message, None) => TableDefinition::for_documents(design)?,
            Some(schema) => {
                TableDefinition::for_rows(schema, captured_schema(message).is_some(), design)?
            }
            None => return Err(missing("the message has no column types to create it from")),
        };

        let mut claims = TargetClaims::read(&ledger.tokens, name).await?;
        if claims.claims.iter().any(|claim| {
            *claim.workflow == *ledger.cx.workflow && *claim.stream == *ledger.cx.stream
        }) {
            self.notices.diverged(
                message,
                format!("table `{name}` was dropped, and was created again without its rows"),
            );
        }
        claims.release(&ledger.tokens).await?;
        self.cache.claimed.retain(|(claimed, _)| claimed != name);

        definition.create(&self.client, name).await?;
        Ok(TargetTable::describe(&self.client, name)
            .await?
            .ok_or(RequestError::Malformed)?)
    }

    async fn claim(
        &mut self,
        ledger: &mut Ledger,
        message: &Message,
        table: &TargetTable,
    ) -> Result<(), ConnectorError> {
        let own = Claim {
            is_copy: ledger.tokens.copy_workflow.is_some(),
            workflow: ledger.cx.workflow.to_string(),
            origin: origins::claimed_origin(message),
            stream: ledger.cx.stream.to_string(),
        };
        let mut claims = TargetClaims::read(&ledger.tokens, &table.name).await?;
        let earlier = claims
            .claims
            .iter()
            .find(|claim| claim.workflow == own.workflow && claim.origin == own.origin);
        if earlier.is_some_and(|claim| claim.stream == own.stream) {
            return Ok(());
        }

        if earlier.is_none() && self.config.separates_tables() && captured_schema(message).is_some()
        {
            let name = &table.name;
            if claims.is_shared(&own.workflow, &own.origin, false) {
                let detail = format!(
                    "table `{name}` also has the rows of another source. Set `merge_tables` if that is intended"
                );
                self.notices.diverged(message, detail);
            } else if !claims.claims.is_empty() && table.has_rows(&self.client).await? {
                let detail = format!("table `{name}` already has rows from another workflow");
                self.notices
                    .report(message, TableNoticeKind::Unverified, detail);
            }
        }

        // I12: a first snapshot removes nothing. `hermod copy` is meant to add to a table.
        if claims.claims.is_empty()
            && !own.is_copy
            && !self.config.merge_tables
            && !self.is_document(message, Some(table))
            && starts_snapshot(message)
            && table.has_rows(&self.client).await?
        {
            let detail = format!("table `{}` had rows before its first snapshot", table.name);
            self.notices
                .report(message, TableNoticeKind::Unverified, detail);
        }

        ledger.outrank(table).await?;
        Ok(claims.store(&ledger.tokens, &own).await?)
    }

    /// Returns the reason for which a table's rows are rejected, or the error that pauses the sink.
    pub(super) fn refuse(
        &mut self,
        message: &Message,
        error: TableError,
    ) -> Result<String, ConnectorError> {
        match error {
            TableError::Sink(error) => Err(error),
            // I13: the next message may have the fields to create the table from.
            TableError::Unsuitable { reason }
                if self.config.infers_columns()
                    && source_schema(message).is_none()
                    && !SchemaInference::default().apply(&mut message.clone(), &[]) =>
            {
                Ok(reason)
            }
            // No other table is held up, so waiting for a fix loses nothing.
            TableError::Unsuitable { reason } if self.config.route()?.is_fixed() => {
                Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, reason))
            }
            TableError::Unsuitable { reason } => {
                self.notices.diverged(message, reason.clone());
                Ok(reason)
            }
        }
    }
}

/// Compares cached descriptions with the server's, without borrowing the catalog.
pub(super) struct TableCheck {
    client: ClickHouseClient,
    tables: Vec<Arc<TargetTable>>,
}

/// The result of a [`TableCheck`].
#[derive(Default)]
pub(super) struct TableChanges {
    /// The tables that somebody else has altered or dropped.
    pub(super) outdated: Vec<TableName>,
    /// Those of the others that store no row, not even a tombstone.
    pub(super) empty: Vec<TableName>,
}

impl TableCheck {
    pub(super) async fn run(self) -> Result<TableChanges, ConnectorError> {
        let mut changes = TableChanges::default();
        for chunk in self.tables.chunks(TABLES_PER_QUERY) {
            let sql = format!(
                "SELECT {FINGERPRINT}, total_rows FROM system.tables WHERE database IN ({}) AND name IN ({})",
                list(chunk.iter().map(|table| literal(&table.name.database))),
                list(chunk.iter().map(|table| literal(&table.name.table)))
            );
            let found = self.client.rows::<2>(&sql).await?;

            for table in chunk {
                match found
                    .iter()
                    .find(|[fingerprint, _]| *fingerprint == table.fingerprint)
                {
                    None => changes.outdated.push(table.name.clone()),
                    Some([_, rows]) if rows == "0" => changes.empty.push(table.name.clone()),
                    Some(_) => {}
                }
            }
        }
        Ok(changes)
    }
}

/// Returns whether a message can be the first of a database table's snapshot.
fn starts_snapshot(message: &Message) -> bool {
    message.is_from_database_server()
        && match message.table_event() {
            Some(TableEvent::SchemaChange { changes, .. }) => changes.is_empty(),
            _ => message.operation == Operation::Snapshot,
        }
}
