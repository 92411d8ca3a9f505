//! I11: checks the publication while the source runs, because new partitions join it automatically
//! and tables can lose their keys. Also detects new and replaced tables, and reads the schemas for
//! the decoder.

use std::{collections::HashMap, sync::Arc, time::Duration};

use hermod_sdk::{ConnectorError, ErrorKind, Text};
use tokio::{
    sync::watch::Sender,
    time::{Instant, sleep, sleep_until},
};

use super::{PgCatalogTable, PublicationSpec, PublicationState, coverage::Coverage};
use crate::quote::{literal, name, table};
use crate::source::{
    catalog::{
        PgCatalog,
        definition::{self, PgDefinitions},
        identity::{self, IdentityProblem},
        layout::PublicationLayout,
    },
    client::session_mark::ACTIVITY_INTERVAL,
    publication,
    schema::{
        SchemaTracker,
        channel::{CatalogObservation, LayoutChannel},
        status::TableStatuses,
    },
    snapshot::window::PREFIX,
};

/// Minimum interval between checks. With very many tables, the interval is a multiple of the time
/// that a check takes.
const CHECK_INTERVAL_MIN: Duration = Duration::from_secs(2);
const CHECK_INTERVAL_FACTOR: u32 = 5;
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(10);
/// Maximum number of tables listed in a warning.
pub(crate) const LISTED_TABLES_MAX: usize = 10;
/// Minimum interval between checks that the decoder asks for.
const REQUEST_DELAY: Duration = Duration::from_millis(200);
/// Interval between reads of the defaults, which change with every value a sequence assigns.
const DEFAULTS_INTERVAL: Duration = Duration::from_secs(10);

/// Results of the checks.
#[derive(Clone, Debug, Default)]
pub(crate) struct GuardStatus {
    /// Whether the set of captured tables has changed, so that the source must be reopened.
    pub(crate) must_reopen: bool,
    /// Problems that Hermod cannot repair: tables that it may not remove, and excluded key columns.
    pub(crate) warning: Option<String>,
    /// What the settings leave out or let through.
    coverage: Vec<String>,
    /// The error of the last check, if it failed.
    check_error: Option<String>,
}

impl GuardStatus {
    pub(crate) fn warnings(&self) -> impl Iterator<Item = &str> {
        let guard_warnings = self
            .check_error
            .iter()
            .chain(&self.coverage)
            .chain(&self.warning);
        guard_warnings.map(String::as_str)
    }
}

/// The published and the selected tables.
struct TableSurvey {
    layout: PublicationLayout,
    coverage: Coverage,
    /// The tables to add to the publication.
    added: Vec<PgCatalogTable>,
}

/// Watches the replica identities and definitions of a publication's tables.
pub(crate) struct PublicationGuard {
    catalog: PgCatalog,
    publication: String,
    /// Whether Hermod created the publication, and may change it.
    is_managed: bool,
    /// Configured tables that are excluded until their replica identity is fixed.
    excluded: Vec<u32>,
    pub(crate) status: Sender<GuardStatus>,
    /// The configured names and patterns, and the tables that they selected at startup.
    tables: Vec<String>,
    selected: HashMap<u32, Text>,
    channel: Arc<LayoutChannel>,
    statuses: Arc<TableStatuses>,
    /// The tables' quoted names and OIDs, as last recorded in the publication.
    names: Vec<(String, u32)>,
    /// The defaults as of their last read, and when to read them again.
    defaults: PgDefinitions,
    defaults_due: Instant,
}

impl PublicationGuard {
    pub(crate) fn new(
        catalog: PgCatalog,
        spec: &PublicationSpec<'_>,
        state: &PublicationState,
        schemas: &SchemaTracker,
    ) -> Self {
        Self {
            catalog,
            publication: spec.publication.to_owned(),
            is_managed: state.is_managed,
            excluded: state.excluded.clone(),
            status: Sender::default(),
            tables: spec.tables.to_vec(),
            selected: state
                .selected
                .iter()
                .map(|it| (it.id, it.display_name()))
                .collect(),
            channel: Arc::clone(&schemas.channel),
            statuses: Arc::clone(&schemas.statuses),
            names: Vec::new(),
            defaults: PgDefinitions::new(),
            defaults_due: Instant::now(),
        }
    }

    /// Reports what the settings leave out, before the source emits anything. Fails if the first
    /// snapshot would include a table with a misspelled exclusion, because it is published already.
    pub(crate) async fn check_at_start(&mut self, is_first: bool) -> Result<(), ConnectorError> {
        let TableSurvey {
            layout, coverage, ..
        } = self.survey().await?;
        match coverage
            .misspelled
            .iter()
            .find(|(table, _)| layout.tables.contains_key(&table.id))
        {
            Some((_, reason)) if is_first => {
                Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, reason))
            }
            _ => Ok(()),
        }
    }

    pub(crate) async fn run(mut self) {
        let mut interval = CHECK_INTERVAL_MIN;
        loop {
            self.wait_for_next_check(interval).await;
            let started_at = Instant::now();
            let result = self.check().await;
            interval = (started_at.elapsed() * CHECK_INTERVAL_FACTOR)
                .clamp(CHECK_INTERVAL_MIN, CHECK_INTERVAL_MAX);
            if result.is_err() {
                interval = CHECK_INTERVAL_MIN;
            }
            self.report_failure(result.err());
        }
    }

    /// Waits for `interval` or a request, without letting the source look hung to another owner.
    async fn wait_for_next_check(&mut self, interval: Duration) {
        let due = Instant::now() + interval;
        loop {
            tokio::select! {
                biased;
                () = sleep_until(due) => return,
                () = self.channel.requested() => return sleep(REQUEST_DELAY).await,
                () = sleep(ACTIVITY_INTERVAL) => {}
            }
            // The next check reports a broken connection.
            drop(self.catalog.query("SELECT 1").await);
        }
    }

    /// Reports the error of a failed check until a check succeeds. In the meantime, the
    /// application's writes are unprotected.
    fn report_failure(&self, error: Option<ConnectorError>) {
        let failure = error.map(|error| {
            let (publication, reason) = (&self.publication, error.report());
            format!("cannot check the tables of the publication `{publication}`: {reason}")
        });
        if failure == self.status.borrow().check_error {
            return;
        }
        if let Some(failure) = &failure {
            tracing::warn!("{failure}");
        }
        self.status
            .send_modify(|status| status.check_error = failure);
    }

    async fn check(&mut self) -> Result<(), ConnectorError> {
        let lsn = self.catalog.current_lsn().await?;
        let problems = identity::audit(&mut self.catalog, &self.publication).await?;
        if self.is_managed && problems.iter().any(|problem| problem.is_named) {
            // Signal first, so that no snapshot rows of the table are emitted after it has left the
            // publication.
            self.status.send_modify(|status| status.must_reopen = true);
            // Evict now rather than on reopen: the source is not polled while its sinks are
            // stalled.
            while publication::evict(&mut self.catalog, &self.publication).await? {}
            return Ok(());
        }
        let mut warnings = Vec::from_iter(published_warning(&self.publication, &problems));
        let TableSurvey { layout, added, .. } = self.survey().await?;
        // The decoder would take a table that was replaced for one that was dropped.
        if added.iter().any(|table| self.is_replacement(table)) {
            self.status.send_modify(|status| status.must_reopen = true);
            return Ok(());
        }
        let scope = &self.catalog.scope;
        let errors = layout
            .tables
            .values()
            .filter_map(|it| it.check_key(scope).err());
        let keys = errors.map(|error| format!("{error}; until then it is captured"));
        warnings.extend(keys.take(LISTED_TABLES_MAX));
        self.record_names(&layout).await?;
        let observation = CatalogObservation {
            definitions: self.read_definitions(&layout).await?,
            has_new_tables: !added.is_empty() || self.has_fixed_identity().await?,
            layout,
            lsn,
        };
        self.publish(observation).await?;
        let warning = (!warnings.is_empty()).then(|| warnings.join("; "));
        if warning != self.status.borrow().warning {
            if let Some(warning) = &warning {
                tracing::warn!("{warning}");
            }
            self.status.send_modify(|status| status.warning = warning);
        }
        Ok(())
    }

    /// Reads the tables, and reports what the settings leave out or let through.
    async fn survey(&mut self) -> Result<TableSurvey, ConnectorError> {
        // In this order, the layout has all the DDL that was committed along with a new table. A
        // replacement counts even if it came later, since the layout may lack its predecessor.
        let (mut tables, _) = publication::selected_tables(&mut self.catalog, &self.tables).await?;
        let layout = PublicationLayout::read(&mut self.catalog, &self.publication, None).await?;
        let (later, _) = publication::selected_tables(&mut self.catalog, &self.tables).await?;
        if later.iter().any(|table| self.is_replacement(table)) {
            tables = later;
        }

        let mut coverage = if self.tables.is_empty() {
            Coverage::of_columns(&mut self.catalog, &published_tables(&layout)).await?
        } else {
            Coverage::survey(&mut self.catalog, &self.tables, &tables).await?
        };
        coverage.hold_back(|id| layout.tables.contains_key(&id));

        tables.retain(|it| !self.selected.contains_key(&it.id) && !coverage.is_misspelled(it.id));
        if !self.is_managed {
            self.list_unpublished(std::mem::take(&mut tables), &layout, &mut coverage)
                .await?;
        }

        let warnings = coverage.describe();
        self.statuses.set_omitted(coverage.omitted.clone());
        self.status.send_modify(|status| {
            for warning in warnings.iter().filter(|it| !status.coverage.contains(it)) {
                tracing::warn!("{warning}");
            }
            status.coverage = warnings;
        });
        Ok(TableSurvey {
            layout,
            coverage,
            added: tables,
        })
    }

    /// Returns whether a table has taken the name of one that was selected at startup.
    fn is_replacement(&self, table: &PgCatalogTable) -> bool {
        let name = table.display_name();
        !self.selected.contains_key(&table.id) && self.selected.values().any(|other| *other == name)
    }

    /// Lists the new tables that only the publication's owner can add to it.
    async fn list_unpublished(
        &mut self,
        mut tables: Vec<PgCatalogTable>,
        layout: &PublicationLayout,
        coverage: &mut Coverage,
    ) -> Result<(), ConnectorError> {
        tables.retain(|it| !layout.tables.contains_key(&it.id));
        if tables.is_empty() {
            return Ok(());
        }

        // A partitioned table may be published under the names of its partitions.
        let members = publication::members(&mut self.catalog, &self.publication, false).await?;
        tables.retain(|it| !members.iter().any(|member| member.root == it.root));
        for unpublished in tables {
            let reason = format!(
                "it is not in the publication. Run `ALTER PUBLICATION {} ADD TABLE {}`, or list it in `exclude_tables`",
                name(&self.publication),
                table(&unpublished.schema, &unpublished.name)
            );
            coverage.omitted.insert(unpublished.display_name(), reason);
        }
        Ok(())
    }

    /// Returns whether a table that was excluded now has a usable replica identity.
    async fn has_fixed_identity(&mut self) -> Result<bool, ConnectorError> {
        let assessment =
            identity::assess(&mut self.catalog, &self.publication, &self.excluded).await?;
        let is_fixed = |id: &u32| {
            !assessment
                .problems
                .iter()
                .any(|problem| problem.member == *id)
        };
        Ok(self.excluded.iter().any(is_fixed))
    }

    /// Hands an observation to the decoder, if it has news.
    async fn publish(&mut self, observation: CatalogObservation) -> Result<(), ConnectorError> {
        self.statuses.set_estimates(&observation.layout.estimates);
        if let Some(marker) = self.channel.offer(observation) {
            let marker = literal(&marker);
            let sql = format!("SELECT pg_logical_emit_message(true, '{PREFIX}', {marker})");
            let result = self.catalog.query(&sql).await;
            result.inspect_err(|_| self.channel.withdraw())?;
        }
        Ok(())
    }

    async fn read_definitions(
        &mut self,
        layout: &PublicationLayout,
    ) -> Result<PgDefinitions, ConnectorError> {
        if self.catalog.scope.copy.is_empty() {
            return Ok(PgDefinitions::new());
        }
        let tables: Vec<_> = layout.tables.keys().copied().collect();
        if Instant::now() >= self.defaults_due {
            self.defaults_due = Instant::now() + DEFAULTS_INTERVAL;
            self.defaults = definition::read_defaults(&mut self.catalog, &tables).await?;
        }
        let mut definitions = definition::read_indexes(&mut self.catalog, &tables).await?;
        for (id, definition) in &mut definitions {
            if let Some(defaults) = self.defaults.get(id) {
                definition.set_defaults_of(defaults);
            }
        }
        Ok(definitions)
    }

    /// I12: records the new names of renamed tables, so that a table that takes one of them later is
    /// known to replace rows in the targets.
    async fn record_names(&mut self, layout: &PublicationLayout) -> Result<(), ConnectorError> {
        let tables = layout.tables.values();
        let names: Vec<_> = tables
            .map(|it| (table(&it.schema, &it.name), it.id))
            .collect();
        if self.is_managed
            && !self.tables.is_empty()
            && names != self.names
            && publication::record_names(&mut self.catalog, &self.publication, &names).await?
        {
            self.names = names;
        }
        Ok(())
    }
}

/// Describes the problems of tables that remain in a publication.
fn published_warning(publication: &str, problems: &[IdentityProblem]) -> Option<String> {
    (!problems.is_empty()).then(|| {
        let problems = identity::describe(problems);
        format!("the publication `{publication}` breaks writes to its tables: {problems}")
    })
}

fn published_tables(layout: &PublicationLayout) -> Vec<PgCatalogTable> {
    layout
        .tables
        .values()
        .map(|table| PgCatalogTable {
            schema: table.schema.clone(),
            name: table.name.clone(),
            id: table.id,
            root: table.id,
        })
        .collect()
}
