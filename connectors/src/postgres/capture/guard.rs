//! I11: checks the publication while the source runs. New partitions enter it by themselves, and tables lose their keys.

use std::time::Duration;

use hermod_sdk::ConnectorError;
use tokio::{
    sync::watch::Sender,
    time::{Instant, sleep},
};

use super::{
    catalog::Catalog,
    identity::{self, IdentityProblem},
    publication,
};

/// Shortest pause between two checks. Where there are very many tables, it is a multiple of the time that a check takes.
const PAUSE: Duration = Duration::from_secs(2);
const PAUSE_PER_CHECK_TIME: u32 = 50;
const PAUSE_MAX: Duration = Duration::from_mins(1);

/// What the checks have found.
#[derive(Clone, Debug, Default)]
pub(super) struct GuardStatus {
    /// Whether the set of captured tables has changed, so that the source must be opened again.
    pub(super) must_reopen: bool,
    /// Problems of tables that Hermod cannot take out of the publication.
    pub(super) warning: Option<String>,
}

/// Watches the replica identities of a publication's tables.
pub(super) struct PublicationGuard {
    pub(super) catalog: Catalog,
    pub(super) publication: String,
    /// Whether Hermod created the publication, and may change it.
    pub(super) is_managed: bool,
    /// Wanted tables that are kept out until their replica identity is fixed.
    pub(super) excluded: Vec<u32>,
    pub(super) status: Sender<GuardStatus>,
}

impl PublicationGuard {
    pub(super) async fn run(mut self) {
        let mut pause = PAUSE;
        loop {
            sleep(pause).await;
            let begun = Instant::now();
            let checked = self.check().await;
            pause = (begun.elapsed() * PAUSE_PER_CHECK_TIME).clamp(PAUSE, PAUSE_MAX);
            if let Err(error) = checked {
                pause = PAUSE;
                tracing::debug!(
                    error = error.report(),
                    publication = self.publication,
                    "cannot check the publication's tables"
                );
            }
        }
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
        let warning = published_warning(&self.publication, &problems);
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
}

/// Describes the problems of tables that stay in a publication.
fn published_warning(publication: &str, problems: &[IdentityProblem]) -> Option<String> {
    (!problems.is_empty()).then(|| {
        let problems = identity::describe(problems);
        format!("the publication `{publication}` breaks writes to its tables: {problems}")
    })
}
