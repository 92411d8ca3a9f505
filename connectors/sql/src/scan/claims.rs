//! Keeps the claims of `hermod copy` in the offset table. See `docs/formats/copy.md`.

use async_trait::async_trait;
use futures_util::future::join_all;
use hermod_sdk::{
    ConnectorError, ErrorKind, Message, SinkHost, fingerprint,
    internal::{BrokenForeignKey, ClaimStore, TableSample},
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
        WatchedContext,
        config::{SqlDialect, SqlWriteSettings},
        naming::{TargetChoice, find_targets},
        origins::{TableOriginSet, origin},
        store::{ReplicaWrite, SqlSinkConnection, SqlSinkDatabase},
        table::SqlTargetTable,
        tables::{
            deadline::WriteDeadline,
            pending_definitions::{self, DefinitionApplier},
        },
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
        cx: WatchedContext::new(context_without_lease(workflow, sink), &SinkHost::default()),
    }))
}

struct SqlClaimStore<S> {
    store: S,
    /// Lent to the scan of one table at a time.
    reader: Option<Box<dyn SqlScanReader>>,
    settings: SqlWriteSettings,
    cx: WatchedContext,
}

impl<S: SqlSinkConnection> SqlClaimStore<S> {
    /// Finds the tables that the sink writes, or would choose for a first snapshot.
    async fn locate(&mut self, sources: &[&Message]) -> Result<Vec<TargetChoice>, ConnectorError> {
        let own = read_origins(&mut self.store, &self.cx.workflow, &self.cx.sink).await?;
        let mut all = own.clone();
        if self.settings.route.has_table() && !sources.iter().all(|it| own.has_source(it)) {
            for writer in self.store.other_writers(&self.cx).await? {
                all.merge(&writer.origins);
            }
        }

        let sources: Vec<_> = sources
            .iter()
            .map(|source| (*source, if own.has_source(source) { &own } else { &all }))
            .collect();
        find_targets(&mut self.store, &self.settings, &sources).await
    }

    /// Returns the source tables whose target exists, each with that table.
    async fn existing<'a>(
        &mut self,
        sources: &'a [Message],
    ) -> Result<Vec<(&'a Message, SqlTargetTable)>, ConnectorError> {
        let sources: Vec<_> = sources.iter().collect();
        let choices = within_limit(self.locate(&sources)).await?;
        Ok(sources
            .into_iter()
            .zip(choices)
            .filter_map(|(source, choice)| Some((source, choice.table?)))
            .collect())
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
        Ok(self.sample_all(&[source], rows).await?.swap_remove(0))
    }

    async fn sample_all(
        &mut self,
        sources: &[&Message],
        rows: usize,
    ) -> Result<Vec<TableSample>, ConnectorError> {
        let choices = within_limit(self.locate(sources)).await?;
        let settings = &self.settings;
        let mut reader = self.reader.take().ok_or_else(|| {
            ConnectorError::new(ErrorKind::Unavailable, "an earlier read has failed")
        })?;

        let shared: Option<Vec<_>> = choices.iter().map(|_| reader.share()).collect();
        let mut samples = Vec::with_capacity(choices.len());
        if let Some(shared) = shared {
            let reads = shared
                .into_iter()
                .zip(choices)
                .map(|(reader, choice)| sample_table(reader, choice, settings, rows));
            for result in join_all(reads).await {
                samples.push(result?.0);
            }
        } else {
            for choice in choices {
                let sample;
                (sample, reader) = sample_table(reader, choice, settings, rows).await?;
                samples.push(sample);
            }
        }

        self.reader = Some(reader);
        Ok(samples)
    }

    async fn finish_tables(&mut self) -> Result<(), ConnectorError> {
        let pending = within_limit(pending_definitions::load(&mut self.store, &self.cx)).await?;
        if pending.is_empty() {
            return Ok(());
        }

        DefinitionApplier::new(&self.settings, &self.cx)
            .apply(&mut self.store, &pending, &WriteDeadline::default())
            .await?;
        within_limit(pending_definitions::save(&mut self.store, &self.cx, &[])).await
    }

    async fn admit(&mut self, sources: &[Message]) -> Result<(), ConnectorError> {
        if !self.settings.forbids_triggers() {
            return Ok(());
        }

        // A key between two tables is found at the later one.
        let mut origins = TableOriginSet::default();
        for (source, table) in self.existing(sources).await? {
            if table.has_triggers_or_foreign_keys() {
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

    async fn broken_foreign_keys(
        &mut self,
        sources: &[Message],
    ) -> Result<Vec<BrokenForeignKey>, ConnectorError> {
        if !self.settings.is_replica() {
            return Ok(Vec::new());
        }

        let tables: Vec<_> = self
            .existing(sources)
            .await?
            .into_iter()
            .map(|(_, table)| table)
            .collect();
        // I14: no time limit, because this reads whole tables.
        self.store.broken_foreign_keys(&tables).await
    }

    async fn truncate(&mut self, sources: &[Message]) -> Result<(), ConnectorError> {
        if !self.settings.applies_truncate() {
            let message = "the sink is configured to keep deleted rows";
            return Err(ConnectorError::new(ErrorKind::Invalid, message));
        }

        let mut tables = Vec::new();
        for (source, table) in self.existing(sources).await? {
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
        self.save_all(&[(source, claim.to_owned())]).await
    }

    async fn save_all(&mut self, claims: &[(&Message, String)]) -> Result<(), ConnectorError> {
        let states: Vec<_> = claims
            .iter()
            .map(|(source, claim)| (key(source), claim.clone().into_bytes()))
            .collect();
        within_limit(self.store.save_table_states(&self.cx, &states)).await
    }
}

/// Reads at most `rows` rows of a table, and gives the reader back.
async fn sample_table(
    reader: Box<dyn SqlScanReader>,
    choice: TargetChoice,
    settings: &SqlWriteSettings,
    rows: usize,
) -> Result<(TableSample, Box<dyn SqlScanReader>), ConnectorError> {
    let name = choice.name.to_string();
    let Some(mut table) = choice.table else {
        let sample = TableSample {
            name,
            ..TableSample::default()
        };
        return Ok((sample, reader));
    };
    if let Some(history) = &settings.history {
        table = history.adapt_table(table)?;
    }

    let mut scan = SqlTableScan::open(reader, &SqlQueryOrigin::Table(table.name.clone()))
        .await?
        .ok_or_else(|| {
            let message = format!("cannot open table `{name}`");
            ConnectorError::new(ErrorKind::Unavailable, message)
        })?;
    restrict_to_current_rows(&mut scan, &table, settings);

    let sample = TableSample {
        name,
        rows: scan.sample(rows).await?,
        columns: Some(scan.description().columns.clone()),
        is_ordered: !scan.description().key.is_empty(),
        cascades: !table.effects.cascading_columns.is_empty()
            || (table.effects.is_referenced
                && (settings.dialect == SqlDialect::Sqlite || !settings.is_replica())),
        has_parents: !table.parents.is_empty(),
        belongs_to_extension: table.extension.is_some(),
    };
    Ok((sample, scan.into_reader()))
}

/// The prefix `table:` keeps every version from taking the row for a sink's.
fn key(source: &Message) -> String {
    format!(
        "table:claim:{:016x}",
        fingerprint(source.qualified_table().as_bytes())
    )
}
