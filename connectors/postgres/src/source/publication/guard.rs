//! I11: checks the publication while the source runs, because new partitions join it automatically
//! and tables can lose their keys. Also detects replaced tables, and partitions that are attached
//! or detached along with their rows.

use std::{collections::BTreeMap, time::Duration};

use hermod_sdk::ConnectorError;
use tokio::{
    sync::watch::Sender,
    time::{Instant, sleep},
};

use super::{PublicationSpec, PublicationState};
use crate::source::{
    catalog::{
        PgCatalog,
        identity::{self, IdentityProblem},
        layout::{self, PublicationLayout},
    },
    publication,
};

/// Minimum interval between checks. With very many tables, the interval is a multiple of the time
/// that a check takes.
const CHECK_INTERVAL_MIN: Duration = Duration::from_secs(2);
const CHECK_INTERVAL_FACTOR: u32 = 5;
const CHECK_INTERVAL_MAX: Duration = Duration::from_secs(10);
/// Maximum number of tables listed in a warning.
const LISTED_TABLES_MAX: usize = 10;

/// Results of the checks.
#[derive(Clone, Debug, Default)]
pub(crate) struct GuardStatus {
    /// Whether the set of captured tables has changed, so that the source must be reopened.
    pub(crate) must_reopen: bool,
    /// Problems that Hermod cannot repair: tables that it may not remove, unlogged partitions and
    /// dropped tables.
    pub(crate) warning: Option<String>,
    /// The error of the last check, if it failed.
    check_error: Option<String>,
    /// Tables whose copies may differ from the source until their next snapshot, with the latest reason.
    pub(crate) diverged: BTreeMap<u32, String>,
}

impl GuardStatus {
    pub(crate) fn warnings(&self) -> impl Iterator<Item = &str> {
        let diverged = self.diverged.values().take(LISTED_TABLES_MAX);
        let guard_warnings = self.check_error.iter().chain(&self.warning);
        guard_warnings.chain(diverged).map(String::as_str)
    }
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
    /// Whether reopening the source publishes the tables that the configured names then resolve to.
    follows_names: bool,
    /// The tables as of the last check.
    layout: PublicationLayout,
    /// The captured tables by name, as of startup.
    names: BTreeMap<String, u32>,
}

impl PublicationGuard {
    pub(crate) async fn new(
        mut catalog: PgCatalog,
        spec: &PublicationSpec<'_>,
        state: &PublicationState,
    ) -> Result<Self, ConnectorError> {
        let layout = PublicationLayout::read(&mut catalog, spec.publication).await?;
        Ok(Self {
            catalog,
            publication: spec.publication.to_owned(),
            is_managed: state.is_managed,
            excluded: state.excluded.clone(),
            status: Sender::default(),
            follows_names: state.is_managed && !spec.tables.is_empty(),
            names: layout.published().collect(),
            layout,
        })
    }

    pub(crate) async fn run(mut self) {
        let mut interval = CHECK_INTERVAL_MIN;
        loop {
            sleep(interval).await;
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
        let problems = identity::audit(&mut self.catalog, &self.publication).await?;
        if self.is_managed && problems.iter().any(|problem| problem.is_named) {
            // Signal first, so that no snapshot rows of the table are emitted after it has left the
            // publication.
            self.status.send_modify(|status| status.must_reopen = true);
            // Evict now rather than on reopen: the source is not polled while its sinks are
            // stalled.
            publication::evict(&mut self.catalog, &self.publication).await?;
            return Ok(());
        }
        let mut warnings = Vec::from_iter(published_warning(&self.publication, &problems));
        self.check_layout().await?;
        warnings.extend(self.layout.unlogged().take(LISTED_TABLES_MAX));
        warnings.extend(
            self.check_names()
                .await?
                .into_iter()
                .take(LISTED_TABLES_MAX),
        );
        let warning = (!warnings.is_empty()).then(|| warnings.join("; "));
        if warning != self.status.borrow().warning {
            if let Some(warning) = &warning {
                tracing::warn!("{warning}");
            }
            self.status.send_modify(|status| status.warning = warning);
        }
        let assessment =
            identity::assess(&mut self.catalog, &self.publication, &self.excluded).await?;
        let is_fixed = |id: &u32| {
            !assessment
                .problems
                .iter()
                .any(|problem| problem.member == *id)
        };
        if self.excluded.iter().any(is_fixed) {
            self.status.send_modify(|status| status.must_reopen = true);
        }
        Ok(())
    }

    async fn check_layout(&mut self) -> Result<(), ConnectorError> {
        let layout = PublicationLayout::read(&mut self.catalog, &self.publication).await?;
        for change in layout.changes_since(&self.layout) {
            if change.needs_publishing && self.follows_names {
                self.status.send_modify(|status| status.must_reopen = true);
                continue;
            }
            let hint = if change.needs_publishing {
                "add it to the publication, and request a snapshot"
            } else {
                "to bring the target up to date, make sure that it has the same columns and \
                 key, and request a snapshot"
            };
            let description = change.text;
            let warning = format!("{description}, which produces no change events; {hint}");
            tracing::warn!("{warning}");
            self.status.send_modify(|status| {
                status.diverged.insert(change.table, warning);
            });
        }
        self.layout = layout;
        Ok(())
    }

    /// Returns warnings for the captured tables that were replaced, dropped or renamed.
    async fn check_names(&mut self) -> Result<Vec<String>, ConnectorError> {
        let mut warnings = Vec::new();
        for (name, successor) in layout::reassigned(&mut self.catalog, &self.names).await? {
            match successor {
                Some(_) if self.follows_names => {
                    self.status.send_modify(|status| status.must_reopen = true);
                }
                Some(_) => warnings.push(format!(
                    "{name} was replaced by another table; make sure that the new table is in \
                     the publication, and request a snapshot"
                )),
                None => warnings.push(format!(
                    "{name} was dropped or renamed; its rows stay in the sinks"
                )),
            }
        }
        Ok(warnings)
    }
}

/// Describes the problems of tables that remain in a publication.
fn published_warning(publication: &str, problems: &[IdentityProblem]) -> Option<String> {
    (!problems.is_empty()).then(|| {
        let problems = identity::describe(problems);
        format!("the publication `{publication}` breaks writes to its tables: {problems}")
    })
}
