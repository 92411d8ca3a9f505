//! Builds the indexes of `hermod copy`'s new tables on further connections, while the next table loads.
//!
//! A flush waits for them. A workflow is never flushed while it runs, and its users take a delivered
//! event for a finished index, so its sink builds them at once.

use std::{collections::HashSet, sync::Arc};

use hermod_sdk::{ConnectorError, Message, SinkContext};
use tokio::{sync::mpsc, task::JoinSet, time::timeout};

use super::{
    index_builders::{apply_within, work},
    setup::{SqlSinkSetup, timed_out},
};
use crate::sink::{
    backend::{
        origins::source_hash,
        store::{SqlSinkConnection, SqlSinkDatabase},
    },
    tables::{
        catalog::SqlTableCatalog,
        pending_definitions::{self, DefinitionApplier, PendingDefinition},
    },
};

/// I9: number of stored definitions from which the next write waits for all of them.
const STORED_MAX: usize = 256;

/// The definitions that are stored in the target, whether or not they have been applied since.
#[derive(Default)]
pub(crate) struct DefinitionQueue {
    stored: Vec<PendingDefinition>,
    /// The hashes of their source tables.
    sources: HashSet<u64>,
    /// The definitions whose events the current write has yet to commit, by sequence number.
    uncommitted: Vec<(u64, PendingDefinition)>,
    /// The number of definitions that the worker has been given.
    submitted: usize,
    /// Bounded by the number of stored definitions.
    jobs: Option<mpsc::UnboundedSender<Vec<PendingDefinition>>>,
    /// Returns whether it has applied all its jobs.
    worker: JoinSet<bool>,
}

impl DefinitionQueue {
    pub(super) fn is_empty(&self) -> bool {
        self.stored.is_empty()
    }

    /// Continues with the definitions that an earlier run has left.
    pub(super) fn inherit<D: SqlSinkDatabase>(
        &mut self,
        definitions: Vec<PendingDefinition>,
        setup: &Arc<SqlSinkSetup<D>>,
    ) {
        self.remember(definitions.iter());
        self.submit(definitions, setup);
    }

    /// Stores definitions. This must precede the commit of their events.
    pub(super) async fn store(
        &mut self,
        store: &mut impl SqlSinkConnection,
        cx: &SinkContext,
        definitions: Vec<(u64, PendingDefinition)>,
    ) -> Result<(), ConnectorError> {
        self.remember(definitions.iter().map(|(_, pending)| pending));
        self.uncommitted = definitions;
        if self.uncommitted.is_empty() {
            return Ok(());
        }
        pending_definitions::save(store, cx, &self.stored).await
    }

    /// Starts on the definitions of the last write, up to the event `committed`. Any others are
    /// left to [`finish`](Self::finish).
    pub(super) fn start<D: SqlSinkDatabase>(
        &mut self,
        committed: Option<u64>,
        catalog: &mut SqlTableCatalog,
        setup: &Arc<SqlSinkSetup<D>>,
    ) {
        let definitions: Vec<_> = std::mem::take(&mut self.uncommitted)
            .into_iter()
            .filter_map(|(seq, pending)| (Some(seq) <= committed).then_some(pending))
            .collect();
        forget_tables(catalog, &definitions);
        self.submit(definitions, setup);
    }

    /// Returns whether these messages can be written only after [`finish`](Self::finish).
    pub(super) fn blocks<'a>(&self, messages: impl Iterator<Item = &'a Message>) -> bool {
        if self.stored.is_empty() {
            return false;
        }

        let mut previous: Option<&Message> = None;
        self.stored.len() >= STORED_MAX
            || messages
                .filter(|it| {
                    !previous
                        .replace(it)
                        .is_some_and(|last| last.has_same_table(it))
                })
                .any(|message| self.sources.contains(&source_hash(message)))
    }

    /// Waits until the worker has ended.
    ///
    /// # Cancel safety
    /// The worker continues, and the next call waits for it.
    pub(super) async fn wait(&mut self) {
        self.jobs = None;
        while let Some(result) = self.worker.join_next().await {
            if !matches!(result, Ok(true)) {
                self.submitted = 0;
            }
        }
    }

    /// Applies what the worker, which must have [ended](Self::wait), has not. Then empties the queue,
    /// so that no definition is repeated after a later one.
    pub(super) async fn finish<D: SqlSinkDatabase>(
        &mut self,
        store: &mut D::Store,
        catalog: &mut SqlTableCatalog,
        setup: &SqlSinkSetup<D>,
    ) -> Result<(), ConnectorError> {
        if self.stored.is_empty() {
            return Ok(());
        }

        forget_tables(catalog, &self.stored);
        if self.submitted < self.stored.len() {
            let mut applier = DefinitionApplier::new(&setup.settings, &setup.cx);
            apply_within(setup.limit, &mut applier, store, &self.stored).await?;
        }
        timeout(
            setup.limit,
            pending_definitions::save(store, &setup.cx, &[]),
        )
        .await
        .map_err(|_| timed_out("recording the finished indexes", setup.limit))??;

        *self = Self::default();
        Ok(())
    }

    fn remember<'a>(&mut self, definitions: impl Iterator<Item = &'a PendingDefinition>) {
        for pending in definitions {
            self.sources.insert(source_hash(&pending.source()));
            self.stored.push(pending.clone());
        }
    }

    fn submit<D: SqlSinkDatabase>(
        &mut self,
        definitions: Vec<PendingDefinition>,
        setup: &Arc<SqlSinkSetup<D>>,
    ) {
        if definitions.is_empty() || setup.database.job_connections() == 0 {
            return;
        }

        let jobs = self.jobs.get_or_insert_with(|| {
            let (sender, receiver) = mpsc::unbounded_channel();
            let setup = setup.clone();
            self.worker.spawn(async move {
                let result = Box::pin(work(&setup, receiver)).await;
                setup.jobs.close_idle().await;
                if let Err(error) = &result {
                    tracing::warn!(
                        "cannot build indexes alongside the copy, so they are built later: {}",
                        error.report()
                    );
                }
                result.is_ok()
            });
            sender
        });

        let count = definitions.len();
        if jobs.send(definitions).is_ok() {
            self.submitted += count;
        }
    }
}

/// Has a connection look up the tables again before it writes to them.
fn forget_tables(catalog: &mut SqlTableCatalog, definitions: &[PendingDefinition]) {
    for pending in definitions {
        let source = source_hash(&pending.source());
        catalog.forget(&pending.target_name());
        catalog.surveyed.remove(&source);
        catalog.created.remove(&source);
    }
}
