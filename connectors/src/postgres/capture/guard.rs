//! I11: checks the publication while the source runs. New partitions enter it by themselves, and tables lose their keys.
//! It also notices tables that are replaced, and partitions that come and go with their rows.

use std::{collections::BTreeMap, time::Duration};

use hermod_sdk::ConnectorError;
use tokio::{
    sync::watch::Sender,
    time::{Instant, sleep},
};

use super::{
    catalog::Catalog,
    identity::{self, IdentityProblem},
    layout::{self, Layout},
    publication::{self, Need, PublicationState},
};

/// Shortest pause between two checks. Where there are very many tables, it is a multiple of the time that a check takes.
const PAUSE: Duration = Duration::from_secs(2);
const PAUSE_PER_CHECK_TIME: u32 = 5;
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// How many tables a warning names.
const NAMED_MAX: usize = 10;

/// What the checks have found.
#[derive(Clone, Debug, Default)]
pub(super) struct GuardStatus {
    /// Whether the set of captured tables has changed, so that the source must be opened again.
    pub(super) must_reopen: bool,
    /// Problems that Hermod cannot repair: tables that it may not remove, unlogged partitions, tables that are gone.
    pub(super) warning: Option<String>,
    /// Why the last check failed.
    failure: Option<String>,
    /// Tables whose copies may differ from the source until their next snapshot, with the latest reason.
    pub(super) diverged: BTreeMap<u32, String>,
}

impl GuardStatus {
    pub(super) fn warnings(&self) -> impl Iterator<Item = &str> {
        let diverged = self.diverged.values().take(NAMED_MAX);
        let own = self.failure.iter().chain(&self.warning);
        own.chain(diverged).map(String::as_str)
    }
}

/// Watches the replica identities and definitions of a publication's tables.
pub(super) struct PublicationGuard {
    catalog: Catalog,
    publication: String,
    /// Whether Hermod created the publication, and may change it.
    is_managed: bool,
    /// Wanted tables that are kept out until their replica identity is fixed.
    excluded: Vec<u32>,
    pub(super) status: Sender<GuardStatus>,
    /// Whether opening the source again publishes the tables that the configuration names by then.
    follows_names: bool,
    /// The tables as of the last check.
    layout: Layout,
    /// The captured tables by name, as of the start.
    names: BTreeMap<String, u32>,
}

impl PublicationGuard {
    pub(super) async fn new(
        mut catalog: Catalog,
        need: &Need<'_>,
        state: &PublicationState,
    ) -> Result<Self, ConnectorError> {
        let layout = Layout::read(&mut catalog, need.publication).await?;
        Ok(Self {
            catalog,
            publication: need.publication.to_owned(),
            is_managed: state.is_managed,
            excluded: state.excluded.clone(),
            status: Sender::default(),
            follows_names: state.is_managed && !need.tables.is_empty(),
            names: layout.published().collect(),
            layout,
        })
    }

    pub(super) async fn run(mut self) {
        let mut pause = PAUSE;
        loop {
            sleep(pause).await;
            let begun = Instant::now();
            let checked = self.check().await;
            pause = (begun.elapsed() * PAUSE_PER_CHECK_TIME).clamp(PAUSE, PAUSE_MAX);
            if checked.is_err() {
                pause = PAUSE;
            }
            self.report_failure(checked.err());
        }
    }

    /// Shows why the last check failed, until one succeeds: meanwhile nothing protects the application's writes.
    fn report_failure(&self, error: Option<ConnectorError>) {
        let failure = error.map(|error| {
            let (publication, reason) = (&self.publication, error.report());
            format!("the tables of the publication `{publication}` cannot be checked: {reason}")
        });
        if failure == self.status.borrow().failure {
            return;
        }
        if let Some(failure) = &failure {
            tracing::warn!("{failure}");
        }
        self.status.send_modify(|status| status.failure = failure);
    }

    async fn check(&mut self) -> Result<(), ConnectorError> {
        let problems = identity::audit(&mut self.catalog, &self.publication).await?;
        if self.is_managed && problems.iter().any(|problem| problem.is_named) {
            // Said first, so that nothing is passed on that a snapshot reads of a table after it has left.
            self.status.send_modify(|status| status.must_reopen = true);
            // Not left to the next start: nobody reads a source whose sinks are stalled.
            publication::evict(&mut self.catalog, &self.publication).await?;
            return Ok(());
        }
        let mut warnings = Vec::from_iter(published_warning(&self.publication, &problems));
        self.check_layout().await?;
        warnings.extend(self.layout.unlogged().take(NAMED_MAX));
        warnings.extend(self.check_names().await?.into_iter().take(NAMED_MAX));
        let warning = (!warnings.is_empty()).then(|| warnings.join("; "));
        if warning != self.status.borrow().warning {
            if let Some(warning) = &warning {
                tracing::warn!("{warning}");
            }
            self.status.send_modify(|status| status.warning = warning);
        }
        let still = identity::assess(&mut self.catalog, &self.publication, &self.excluded).await?;
        let is_fixed = |id: &u32| !still.problems.iter().any(|problem| problem.member == *id);
        if self.excluded.iter().any(is_fixed) {
            self.status.send_modify(|status| status.must_reopen = true);
        }
        Ok(())
    }

    async fn check_layout(&mut self) -> Result<(), ConnectorError> {
        let layout = Layout::read(&mut self.catalog, &self.publication).await?;
        for change in layout.changes_since(&self.layout) {
            if change.needs_publishing && self.follows_names {
                self.status.send_modify(|status| status.must_reopen = true);
                continue;
            }
            let remedy = if change.needs_publishing {
                "add it to the publication, and request a snapshot"
            } else {
                "if its copy is to follow, make sure that the target has the same columns and key, and request a snapshot"
            };
            let what = change.text;
            let warning = format!("{what}, and PostgreSQL sends no changes for that; {remedy}");
            tracing::warn!("{warning}");
            self.status.send_modify(|status| {
                status.diverged.insert(change.table, warning);
            });
        }
        self.layout = layout;
        Ok(())
    }

    /// Returns warnings for the captured tables that no longer have their names.
    async fn check_names(&mut self) -> Result<Vec<String>, ConnectorError> {
        let mut warnings = Vec::new();
        for (name, successor) in layout::reassigned(&mut self.catalog, &self.names).await? {
            match successor {
                Some(_) if self.follows_names => {
                    self.status.send_modify(|status| status.must_reopen = true);
                }
                Some(_) => warnings.push(format!(
                    "{name} was replaced by another table; make sure that the publication has it, and request a snapshot"
                )),
                None => warnings.push(format!(
                    "{name} was dropped or renamed; its rows stay in the sinks"
                )),
            }
        }
        Ok(warnings)
    }
}

/// Describes the problems of tables that stay in a publication.
fn published_warning(publication: &str, problems: &[IdentityProblem]) -> Option<String> {
    (!problems.is_empty()).then(|| {
        let problems = identity::describe(problems);
        format!("the publication `{publication}` breaks writes to its tables: {problems}")
    })
}
