//! The connections that apply the [queued definitions](super::definition_queue), each to other tables.

use std::{collections::VecDeque, time::Duration};

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use hermod_sdk::ConnectorError;
use tokio::{sync::mpsc, time::sleep};

use super::setup::{SqlSinkSetup, timed_out};
use crate::sink::{
    backend::store::{SqlSinkConnection, SqlSinkDatabase},
    tables::{
        deadline::WriteDeadline,
        pending_definitions::{DefinitionApplier, PendingDefinition},
    },
};

/// Idle connections are closed after this long.
const IDLE_MAX: Duration = Duration::from_secs(5);

/// The most tables that one connection takes at a time. It describes them together.
const JOB_TABLES_MAX: usize = 32;

enum JobEnd<S> {
    Applied(S),
    Unconnected(ConnectorError, Vec<PendingDefinition>),
    Failed(ConnectorError),
}

/// Applies definitions until their sender is dropped. A connection is opened only while all others are
/// busy, and a failed attempt lowers their limit.
pub(super) async fn work<D: SqlSinkDatabase>(
    setup: &SqlSinkSetup<D>,
    mut jobs: mpsc::UnboundedReceiver<Vec<PendingDefinition>>,
) -> Result<(), ConnectorError> {
    let applier = DefinitionApplier::new(&setup.settings, &setup.cx);
    let mut connections_max = setup.database.index_connections();
    let mut waiting = VecDeque::new();
    let mut running = FuturesUnordered::new();
    let mut idle = Vec::new();
    let mut is_open = true;

    loop {
        while running.len() < connections_max
            && let Some(job) = waiting.pop_front()
        {
            running.push(run_job(setup, applier.sibling(), idle.pop(), job));
        }
        if !is_open && running.is_empty() {
            close_all(&mut idle).await;
            return Ok(());
        }

        tokio::select! {
            received = jobs.recv(), if is_open => match received {
                Some(definitions) => waiting.extend(definitions.chunks(JOB_TABLES_MAX).map(<[_]>::to_vec)),
                None => is_open = false,
            },
            Some(end) = running.next() => match end {
                JobEnd::Applied(store) => idle.push(store),
                JobEnd::Unconnected(error, job) if running.len() + idle.len() > 0 => {
                    connections_max = running.len() + idle.len();
                    tracing::info!(%error, connections_max, "building indexes with fewer connections");
                    waiting.push_front(job);
                }
                JobEnd::Unconnected(error, _) | JobEnd::Failed(error) => {
                    // I14: the other builds are not wasted.
                    while running.next().await.is_some() {}
                    return Err(error);
                }
            },
            () = sleep(IDLE_MAX), if !idle.is_empty() => close_all(&mut idle).await,
        }
    }
}

async fn run_job<D: SqlSinkDatabase>(
    setup: &SqlSinkSetup<D>,
    mut applier: DefinitionApplier<'_>,
    idle: Option<D::Store>,
    job: Vec<PendingDefinition>,
) -> JobEnd<D::Store> {
    let connected = match idle {
        Some(store) => Ok(store),
        None => setup.database.connect().await,
    };
    let mut store = match connected {
        Ok(store) => store,
        Err(error) => return JobEnd::Unconnected(error, job),
    };

    match apply_within(setup.limit, &mut applier, &mut store, &job).await {
        Ok(()) => JobEnd::Applied(store),
        Err(error) => JobEnd::Failed(error),
    }
}

async fn close_all(idle: &mut Vec<impl SqlSinkConnection>) {
    while let Some(store) = idle.pop() {
        store.close().await;
    }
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
