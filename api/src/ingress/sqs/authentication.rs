//! Decides which queues a request may use, and reports the requests that may use none.

use std::{
    net::IpAddr,
    sync::{Mutex, PoisonError},
    time::Duration,
};

use tokio::time::Instant;

use super::{credentials::SqsCredentials, error::SqsError};
use crate::node::queues::{QueueSecrets, QueueService};

/// A worker with the wrong secret keeps trying, so at most one refusal is logged in this time.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Counts refusals, and logs some.
#[derive(Default)]
pub(crate) struct RefusalLog(Mutex<RecentRefusals>);

#[derive(Default)]
struct RecentRefusals {
    logged_at: Option<Instant>,
    unlogged: u64,
}

/// I10: the answer does not depend on whether the queue exists, unless the caller has its secret.
pub(super) async fn authenticate(
    queues: &dyn QueueService,
    queue: &str,
    credentials: &SqsCredentials,
) -> Result<(), SqsError> {
    let opens = |secrets: &QueueSecrets| {
        secrets
            .get(queue)
            .is_some_and(|it| credentials.prove_any(it))
    };
    if opens(&queues.secrets().await) {
        return Ok(());
    }

    let secrets = queues.latest_secrets().await?;
    if opens(&secrets) {
        Ok(())
    } else if secrets.values().any(|it| credentials.prove_any(it)) {
        Err(SqsError::QueueDoesNotExist)
    } else {
        Err(SqsError::SignatureDoesNotMatch)
    }
}

/// Returns the names of the queues that the credentials open, in order. There is at least one.
pub(super) async fn open_queues(
    queues: &dyn QueueService,
    credentials: &SqsCredentials,
) -> Result<Vec<String>, SqsError> {
    let mut names: Vec<String> = (queues.latest_secrets().await?.iter())
        .filter(|(_, secrets)| credentials.prove_any(secrets))
        .map(|(name, _)| name.clone())
        .collect();
    if names.is_empty() {
        return Err(SqsError::SignatureDoesNotMatch);
    }

    names.sort_unstable();
    Ok(names)
}

impl RefusalLog {
    /// Records an error, if it means that the caller is not allowed to do what it asked for.
    pub(super) fn record(&self, queues: &dyn QueueService, error: &SqsError, client: IpAddr) {
        if !error.is_refusal() {
            return;
        }
        let code = error.code().name;
        queues.metrics().count_queue_refusal(code);

        let now = Instant::now();
        let mut recent = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        recent.unlogged += 1;
        if recent.logged_at.is_none_or(|at| now >= at + LOG_INTERVAL) {
            recent.logged_at = Some(now);
            let requests = std::mem::take(&mut recent.unlogged);
            tracing::warn!(name: "queue request refused", %client, code, requests, "refused a request to a queue: {error}");
        }
    }
}
