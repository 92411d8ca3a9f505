//! The connections that apply the [queued definitions](super::definition_queue), each to other tables.

use std::{collections::VecDeque, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use hermod_sdk::ConnectorError;
use tokio::{sync::mpsc, time::sleep};

use super::{
    job_connections::IDLE_MAX,
    setup::{SqlSinkSetup, timed_out},
};
use crate::sink::{
    backend::store::{SqlSinkConnection, SqlSinkDatabase},
    tables::{
        deadline::WriteDeadline,
        pending_definitions::{DefinitionApplier, PendingDefinition},
    },
};

/// The most tables that one connection takes at a time. It describes them together.
const JOB_TABLES_MAX: usize = 32;

/// Applies definitions until their sender is dropped.
pub(super) async fn work<D: SqlSinkDatabase>(
    setup: &SqlSinkSetup<D>,
    mut jobs: mpsc::UnboundedReceiver<Vec<PendingDefinition>>,
) -> Result<(), ConnectorError> {
    let applier = DefinitionApplier::new(&setup.settings, &setup.cx);
    let mut waiting = VecDeque::new();
    let mut running = FuturesUnordered::new();
    let mut is_open = true;

    loop {
        while running.len() < setup.database.job_connections()
            && let Some(job) = waiting.pop_front()
        {
            running.push(run_job(setup, applier.sibling(), job));
        }
        if !is_open && running.is_empty() {
            return Ok(());
        }

        tokio::select! {
            received = jobs.recv(), if is_open => match received {
                Some(definitions) => waiting.extend(definitions.chunks(JOB_TABLES_MAX).map(<[_]>::to_vec)),
                None => is_open = false,
            },
            Some(result) = running.next() => if result.is_err() {
                // I14: the other builds are not wasted.
                while running.next().await.is_some() {}
                return result;
            },
            () = sleep(IDLE_MAX) => setup.jobs.close_idle().await,
        }
    }
}

async fn run_job<D: SqlSinkDatabase>(
    setup: &SqlSinkSetup<D>,
    mut applier: DefinitionApplier<'_>,
    job: Vec<PendingDefinition>,
) -> Result<(), ConnectorError> {
    let mut connection = setup.jobs.take(&setup.database).await?;
    apply_within(setup.limit, &mut applier, &mut connection.store, &job).await?;
    setup.jobs.put(connection);
    Ok(())
}

pub(super) async fn apply_within(
    limit: Duration,
    applier: &mut DefinitionApplier<'_>,
    store: &mut impl SqlSinkConnection,
    definitions: &[PendingDefinition],
) -> Result<(), ConnectorError> {
    let deadline = WriteDeadline::default();
    let work = Box::pin(applier.apply(store, definitions, &deadline));
    deadline
        .run(limit, work)
        .await
        .ok_or_else(|| timed_out("adding indexes and defaults", limit))?
}
