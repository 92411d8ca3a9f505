//! Keeps the claims of `hermod copy` in the offset table. See `docs/formats/copy.md`.

use async_trait::async_trait;
use hermod_sdk::{
    ConnectorError, ErrorKind, Message, SinkContext, fingerprint,
    internal::{ClaimStore, TableSample},
    scan::TableScan as _,
};

use super::{
    reader::SqlScanReader,
    table::{SqlTableScan, within_limit},
    target::{context_without_lease, read_origins, restrict_to_current_rows},
};
use crate::{
    query::reader::SqlQueryOrigin,
    sink::{
        config::{SqlDialect, SqlWriteSettings},
        naming::{TargetChoice, find_target},
        origins::{TableOriginSet, origin},
        store::{ReplicaWrite, SqlSinkConnection, SqlSinkDatabase},
        table::SqlTargetTable,
        truncate_tables,
    },
};

/// Implements [`hermod_sdk::scan::TableTarget::claim_store`].
pub async fn open_claim_store(
    database: &impl SqlSinkDatabase,
    settings: SqlWriteSettings,
    reader: Box<dyn SqlScanReader>,
    workflow: &str,
    sink: &str,
) -> Result<Box<dyn ClaimStore>, ConnectorError> {
    Ok(Box::new(SqlClaimStore {
        store: database.connect().await?,
        reader: Some(reader),
        settings,
        cx: context_without_lease(workflow, sink),
    }))
}

struct SqlClaimStore<S> {
    store: S,
    /// Lent to the scan of one table at a time.
    reader: Option<Box<dyn SqlScanReader>>,
    settings: SqlWriteSettings,
    cx: SinkContext,
}

impl<S: SqlSinkConnection> SqlClaimStore<S> {
    /// Finds the table that the sink writes, or would choose for a first snapshot.
    async fn locate(&mut self, source: &Message) -> Result<TargetChoice, ConnectorError> {
        let mut origins = read_origins(&mut self.store, &self.cx.workflow, &self.cx.sink).await?;
        if !origins.has_source(source) && self.settings.route.has_table() {
            for writer in self.store.other_writers(&self.cx).await? {
                origins.merge(&writer.origins);
            }
        }
        find_target(&mut self.store, &self.settings, &origins, source).await
    }

    /// Fails if emptying a table would fire triggers, or delete the rows of another sink (I12).
    async fn admit_truncate(
        &mut self,
        table: &SqlTargetTable,
        source: &Message,
    ) -> Result<(), ConnectorError> {
        let settings = &self.settings;
        let mut emptied = Vec::from_iter(settings.route.has_table().then(|| table.sql.clone()));
        if !table.excludes_inheritors(settings.is_replica()) {
            emptied.extend(self.store.descendants(table).await?);
        }
        for other in self.store.other_writers(&self.cx).await? {
            if let Some(name) = emptied.iter().find(|name| {
                other.origins.is_shared(origin(name, source))
                    || (settings.merge_tables && other.origins.has_table(name))
            }) {
                let message = format!("{name} also has rows of workflow `{}`", other.workflow);
                return Err(ConnectorError::new(ErrorKind::Rejected, message));
            }
        }

        if settings.forbids_triggers() && table.has_triggers_or_foreign_keys() {
            let write = ReplicaWrite {
                table,
                is_truncate: true,
                route: &settings.route,
                origins: &TableOriginSet::default(),
            };
            self.store.admit_replica(&write).await?;
        }
        Ok(())
    }
}

#[async_trait]
impl<S: SqlSinkConnection> ClaimStore for SqlClaimStore<S> {
    async fn sample(
        &mut self,
        source: &Message,
        rows: usize,
    ) -> Result<TableSample, ConnectorError> {
        let choice = within_limit(self.locate(source)).await?;
        let name = choice.name.to_string();
        let Some(mut table) = choice.table else {
            return Ok(TableSample {
                name,
                ..TableSample::default()
            });
        };
        if let Some(history) = &self.settings.history {
            table = history.adapt_table(table)?;
        }

        let unavailable = || {
            ConnectorError::new(
                ErrorKind::Unavailable,
                format!("cannot open table `{name}`"),
            )
        };
        let reader = self.reader.take().ok_or_else(unavailable)?;
        let mut scan = SqlTableScan::open(reader, &SqlQueryOrigin::Table(table.name.clone()))
            .await?
            .ok_or_else(unavailable)?;
        restrict_to_current_rows(&mut scan, &table, &self.settings);

        let sample = TableSample {
            name,
            rows: scan.sample(rows).await?,
            columns: Some(scan.description().columns.clone()),
            is_ordered: !scan.description().key.is_empty(),
            cascades: !table.effects.cascading_columns.is_empty()
                || (table.effects.is_referenced
                    && (self.settings.dialect == SqlDialect::Sqlite
                        || !self.settings.is_replica())),
            has_parents: !table.parents.is_empty(),
        };
        self.reader = Some(scan.into_reader());
        Ok(sample)
    }

    async fn admit(&mut self, sources: &[Message]) -> Result<(), ConnectorError> {
        if !self.settings.forbids_triggers() {
            return Ok(());
        }

        // A key between two tables is found at the later one.
        let mut origins = TableOriginSet::default();
        for source in sources {
            let table = within_limit(self.locate(source)).await?.table;
            if let Some(table) = table
                && table.has_triggers_or_foreign_keys()
            {
                let write = ReplicaWrite {
                    table: &table,
                    is_truncate: false,
                    route: &self.settings.route,
                    origins: &origins,
                };
                within_limit(self.store.admit_replica(&write)).await?;
                origins.insert(origin(&table.sql, source));
            }
        }
        Ok(())
    }

    async fn truncate(&mut self, sources: &[Message]) -> Result<(), ConnectorError> {
        if !self.settings.applies_truncate() {
            let message = "the sink is configured to keep deleted rows";
            return Err(ConnectorError::new(ErrorKind::Invalid, message));
        }

        let mut tables = Vec::new();
        for source in sources {
            let Some(table) = within_limit(self.locate(source)).await?.table else {
                continue;
            };
            within_limit(self.admit_truncate(&table, source)).await?;
            tables.push(match &self.settings.history {
                Some(history) => history.adapt_table(table)?,
                None => table,
            });
        }
        truncate_tables(&mut self.store, &tables, self.settings.is_replica()).await
    }

    async fn has_origin(&mut self, source: &Message) -> Result<bool, ConnectorError> {
        let origins = read_origins(&mut self.store, &self.cx.workflow, &self.cx.sink);
        Ok(within_limit(origins).await?.has_source(source))
    }

    async fn load(&mut self, source: &Message) -> Result<String, ConnectorError> {
        let claim = within_limit(self.store.load_table_state(&self.cx, &key(source))).await?;
        Ok(String::from_utf8_lossy(&claim).into_owned())
    }

    async fn save(&mut self, source: &Message, claim: &str) -> Result<(), ConnectorError> {
        within_limit(
            self.store
                .save_table_state(&self.cx, &key(source), claim.as_bytes()),
        )
        .await
    }
}

/// The prefix `table:` keeps every version from taking the row for a sink's.
fn key(source: &Message) -> String {
    format!(
        "table:claim:{:016x}",
        fingerprint(source.qualified_table().as_bytes())
    )
}
