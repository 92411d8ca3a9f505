//! I12: follows schema changes, or shows that a table's copy can differ.
//!
//! PostgreSQL does not replicate DDL. A change is noticed when the stream describes a table
//! differently, or when a periodic read of the catalog does, which [`channel`] places in stream
//! order. [`plan`] decides what the targets must do. The catalog is newer than the stream, so
//! whatever cannot be proven from the two is resolved by a new snapshot of the table.
//!
//! [`baseline`] detects the changes made while the source was stopped, and [`status`] reports on
//! each table.

pub(crate) mod baseline;
pub(crate) mod channel;
pub(crate) mod plan;
pub(crate) mod status;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use hermod_sdk::{ConnectorError, SchemaChangePolicy, TableNoticeKind};
use tokio::time::Instant;

use super::{
    PostgresCdcPosition,
    catalog::{
        PgCatalog,
        definition::{PgDefinition, PgDefinitions},
        layout::{PublicationLayout, TableLayout},
    },
    codec::relation::PgTableSchema,
    position::pending,
    publication::PublicationState,
};
use baseline::SchemaBaseline;
use channel::{CatalogObservation, LayoutChannel};
use plan::SchemaPlan;
use status::TableStatuses;

/// How long a streamed transaction may remain invisible. After that, its ID may have wrapped around.
const INVISIBILITY_MAX: Duration = Duration::from_hours(6);

/// A table as the targets know it at the current position of the stream.
#[derive(Debug)]
pub(crate) struct KnownTable {
    pub(crate) layout: TableLayout,
    /// When the layout had been read from the catalog.
    pub(crate) read_at: Instant,
    /// The last transaction in which the stream described the table, and when it was decoded.
    pub(crate) described_by: Option<(u32, Instant)>,
    /// The last transaction that truncated the whole table.
    pub(crate) truncated_by: Option<u32>,
    /// Partitions from which rows were streamed before any layout listed them.
    pub(crate) unlisted_partitions: Vec<u32>,
    /// The definition that was sent last.
    pub(crate) definition: Option<PgDefinition>,
}

impl KnownTable {
    pub(crate) fn new(layout: TableLayout, read_at: Instant) -> Self {
        Self {
            layout,
            read_at,
            described_by: None,
            truncated_by: None,
            unlisted_partitions: Vec::new(),
            definition: None,
        }
    }

    /// Returns whether a read of the catalog may have missed something that is already known.
    pub(crate) fn is_newer_than(&self, layout: &PublicationLayout) -> bool {
        layout.started_at < self.read_at
            || self.described_by.is_some_and(|(transaction, decoded_at)| {
                layout.invisible.contains(transaction) && decoded_at.elapsed() < INVISIBILITY_MAX
            })
    }
}

/// The schemas of the captured tables, and the means to watch and report on them.
pub(crate) struct SchemaTracker {
    pub(crate) publication: String,
    pub(crate) policy: SchemaChangePolicy,
    /// Whether a change may be followed with a snapshot.
    pub(crate) may_snapshot: bool,
    pub(crate) known: BTreeMap<u32, KnownTable>,
    pub(crate) channel: Arc<LayoutChannel>,
    pub(crate) statuses: Arc<TableStatuses>,
}

impl SchemaTracker {
    /// Reads the schemas, and adds the consequences of changes since `position` to it.
    pub(crate) async fn resume(
        &mut self,
        catalog: &mut PgCatalog,
        publication: &PublicationState,
        position: &mut PostgresCdcPosition,
        is_stored: bool,
    ) -> Result<(), ConnectorError> {
        let is_upgrade = is_stored && position.schemas.is_empty();
        if !is_stored {
            position.schemas.clone_from(&publication.baseline);
        }
        let layout = PublicationLayout::read(catalog, &self.publication, None).await?;
        let baseline = SchemaBaseline::decode(&position.schemas);
        // A resumed initial snapshot reads the added columns before the stream could announce them.
        let before_additions = baseline
            .as_ref()
            .filter(|_| position.copy.is_none())
            .and_then(|baseline| baseline.before_additions(&layout));
        let tables = before_additions.as_ref().unwrap_or(&layout.tables);
        let plans = baseline.map(|baseline| baseline.plans(tables, &layout.invisible));
        let mut plans = plans.unwrap_or_default();
        let unfinished = position.unfinished();
        for added in &publication.backfills {
            // If an earlier run has sent some of the table, the targets must learn of its changes.
            let is_new = plans.get(&added.table).is_none_or(|plan| plan.is_new);
            if added.replaces || is_new && !unfinished.contains_key(&added.table) {
                plans.remove(&added.table);
            }
            let mut detail = "the table was added; it is snapshotted";
            if added.replaces {
                position.reload(added.table, |_| false);
                detail =
                    "the table was replaced, or not captured for a while; it is snapshotted again";
            }
            if let Some(table) = tables.get(&added.table) {
                let name = table.display_name();
                self.statuses
                    .notify(name, TableNoticeKind::SchemaChanged, detail);
            }
        }
        for (id, table) in tables {
            self.statuses.track(table);
            if let Some(plan) = plans.get_mut(id) {
                plan.apply(table, self, position)?;
            }
            let known = KnownTable::new(table.clone(), layout.finished_at);
            self.known.insert(*id, known);
        }
        self.check_publication(&layout, position);
        // I12: any table may have been waiting for a snapshot.
        if position.pages.take().is_some() {
            self.diverge_all(
                "the stored position lacks its list of pending tables",
                position,
            );
        }
        if is_upgrade {
            self.diverge_if_generated(position);
        }
        if before_additions.is_none() {
            position.schemas = SchemaBaseline::of(&layout).encode();
            position.catalog = publication.listed_at;
        }
        self.statuses.set_estimates(&layout.estimates);
        self.channel.open(CatalogObservation {
            layout,
            definitions: PgDefinitions::new(),
            lsn: publication.listed_at,
            has_new_tables: false,
        });
        if before_additions.is_some() || !catalog.scope.copy.is_empty() {
            self.channel.request();
        }
        Ok(())
    }

    /// Marks a table as diverged until its next snapshot.
    pub(crate) fn diverge(&self, table: u32, reason: String, position: &mut PostgresCdcPosition) {
        position.diverged = pending::with(&position.diverged, table);
        self.statuses.mark_diverged(table, reason);
    }

    /// Marks all tables if the publication itself was altered. Its `publish` option may have been
    /// changed and restored, which leaves no other trace of the changes that it omitted.
    pub(crate) fn check_publication(
        &self,
        layout: &PublicationLayout,
        position: &mut PostgresCdcPosition,
    ) {
        let previous = std::mem::replace(&mut position.publication, layout.version);
        if previous == 0 || layout.version == 0 || previous == layout.version {
            return;
        }

        let reason = format!(
            "the publication `{}` was altered, so it may have omitted changes (check its \
                 `publish` option)",
            self.publication
        );
        self.diverge_all(&reason, position);
    }

    fn diverge_all(&self, reason: &str, position: &mut PostgresCdcPosition) {
        let mut diverged = pending::decode(&position.diverged);
        for table in self.known.keys() {
            diverged.entry(*table).or_default();
            self.statuses.mark_diverged(*table, reason.to_owned());
        }
        position.diverged = pending::encode(&diverged);
    }

    /// Marks the tables whose earlier rows lack generated columns, which the release that wrote the
    /// position did not capture.
    fn diverge_if_generated(&self, position: &mut PostgresCdcPosition) {
        for (id, known) in self.known.iter().filter(|_| self.may_snapshot) {
            if let Some(column) = known.layout.captured().find(|it| it.is_generated) {
                let name = &column.name;
                let reason = format!(
                    "rows captured before the upgrade may lack the generated column `{name}`"
                );
                self.diverge(*id, reason, position);
            }
        }
    }

    /// Returns the table through which a partition is published, or else the given table.
    pub(crate) fn root_of(&self, id: u32) -> u32 {
        let mut layouts = self.known.values().map(|known| &known.layout);
        let root = layouts.find(|layout| layout.id == id || layout.partition(id).is_some());
        root.map_or(id, |layout| layout.id)
    }

    /// Returns the known layout of a table if rows read from it now would not fit that layout.
    pub(crate) fn outdated(&self, table: &PgTableSchema) -> Option<&TableLayout> {
        let layout = &self.known.get(&table.id)?.layout;
        (!layout.describes(table)).then_some(layout)
    }

    /// Handles a table that was altered before the initial snapshot reached it.
    pub(crate) fn check_snapshot(
        &self,
        table: &PgTableSchema,
        position: &mut PostgresCdcPosition,
    ) -> Result<(), ConnectorError> {
        let Some(layout) = self.outdated(table) else {
            return Ok(());
        };
        let mut plan = SchemaPlan::unexplained(layout, table);
        plan.apply(layout, self, position)
    }
}
