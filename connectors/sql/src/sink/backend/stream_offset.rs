//! Every transaction of a sink locks and moves its offset here, and so checks the one that it continues (I17).

use std::{ops::Deref, sync::Arc};

use hermod_connectors_kit::offset::LockedSqlOffset;
use hermod_sdk::{
    Batch, BatchToken, CommittedOffset, ConnectorError, Position, SinkContext, SinkHost,
    internal::{OffsetWatch, TargetObserver, target_observer},
};

use super::store::SqlSinkConnection;
use crate::sink::model::error::SqlTransactionError;

/// The way in which a commit was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WritePath {
    /// One statement has the rows and the offset.
    SingleStatement,
    /// A whole transaction is sent at once.
    Pipelined,
    /// A transaction with several round trips.
    Transaction,
    /// New rows are sent while later ones are decoded.
    Streamed,
    /// Blocks are loaded as the source has encoded them.
    Blocks,
    /// The batch is searched for a rejected row.
    Search,
}

impl WritePath {
    fn name(self) -> &'static str {
        match self {
            Self::SingleStatement => "single_statement",
            Self::Pipelined => "pipelined",
            Self::Transaction => "transaction",
            Self::Streamed => "streamed",
            Self::Blocks => "blocks",
            Self::Search => "search",
        }
    }
}

/// A sink's context, with what its target is known to have committed.
pub(crate) struct WatchedContext {
    cx: SinkContext,
    observer: Option<Arc<dyn TargetObserver>>,
    /// Used without an observer: by `hermod copy`, in a group, and outside an engine.
    own_watch: OffsetWatch,
}

impl WatchedContext {
    pub(crate) fn new(cx: SinkContext, host: &SinkHost) -> Self {
        Self {
            observer: target_observer(host, &cx.sink),
            own_watch: OffsetWatch::default(),
            cx,
        }
    }

    pub(crate) fn watch(&self) -> &OffsetWatch {
        self.observer
            .as_ref()
            .map_or(&self.own_watch, |observer| observer.watch())
    }

    /// Returns a batch for work that involves no records and no offset, such as looking up a table.
    pub(crate) fn empty_batch(&self) -> Batch {
        Batch {
            records: Vec::new(),
            token: BatchToken {
                stream: self.cx.stream.clone(),
                epoch: self.cx.epoch,
                first: 0,
                last: 0,
                position: None,
            },
        }
    }

    /// Acquires the sink's offsets in the database at `location`, and shows the watch that of its stream.
    pub(crate) async fn acquire(
        &self,
        store: &mut impl SqlSinkConnection,
        location: &str,
    ) -> Result<Vec<CommittedOffset>, ConnectorError> {
        let mut committed = store.acquire_offsets(&self.cx).await?;
        if let Some(last) = self.inherited(store, self.last_in(&committed)).await? {
            store.rewind(&self.cx, Some(last)).await?;
            committed = store.acquire_offsets(&self.cx).await?;
        }

        if let Some(observer) = &self.observer {
            observer.locate(location);
        }
        self.watch().observe_on_open(self.last_in(&committed));
        Ok(committed)
    }

    /// Returns how far a renamed sink has come under a former ID, if its own offset lacks that.
    async fn inherited(
        &self,
        store: &mut impl SqlSinkConnection,
        own: Option<u64>,
    ) -> Result<Option<u64>, ConnectorError> {
        let confirmed = self.watch().confirmed();
        let Some(observer) = self.observer.as_ref().filter(|_| own < confirmed) else {
            return Ok(None);
        };

        let mut inherited = None;
        for id in observer.former_ids() {
            let mut former = self.cx.clone();
            former.sink = id.clone();
            let offsets = store.acquire_offsets(&former).await?;
            // I3: only what is confirmed is known to be of this log, and not of one that a restore has replaced.
            inherited = inherited.max(self.last_in(&offsets).min(confirmed));
        }
        Ok(inherited.filter(|_| inherited > own))
    }

    fn last_in(&self, offsets: &[CommittedOffset]) -> Option<u64> {
        let own = offsets
            .iter()
            .find(|offset| offset.stream == self.cx.stream);
        own.map(|offset| offset.last)
    }

    /// Returns whether the target has gone back, and nobody else deals with that.
    pub(crate) fn has_own_loss(&self) -> bool {
        self.own_watch.loss().is_some()
    }

    /// Continues from the target's offset after [such a loss](Self::has_own_loss), and returns whether there was one.
    pub(crate) fn pass_over_loss(&self) -> bool {
        let loss = self.own_watch.loss();
        loss.inspect(|loss| self.own_watch.reset(loss.found))
            .is_some()
    }

    /// Starts a transaction and locks the offset row.
    pub(crate) async fn begin(
        &self,
        store: &mut impl SqlSinkConnection,
        batch: &Batch,
    ) -> Result<LockedSqlOffset, ConnectorError> {
        let offset = store.begin(&self.cx, batch).await?;
        self.watch().observe(offset.last)?;
        Ok(offset)
    }

    /// Stores the offset, and commits.
    pub(crate) async fn commit(
        &self,
        store: &mut impl SqlSinkConnection,
        batch: &Batch,
        (last, position): (u64, Option<&Position>),
        path: WritePath,
    ) -> Result<(), SqlTransactionError> {
        store.commit(&self.cx, batch, last, position).await?;
        self.record_commit(last, path);
        Ok(())
    }

    pub(crate) fn record_commit(&self, last: u64, path: WritePath) {
        self.watch().confirm(last);
        if let Some(observer) = &self.observer {
            observer.count_commit(path.name());
        }
    }
}

impl Deref for WatchedContext {
    type Target = SinkContext;

    fn deref(&self) -> &SinkContext {
        &self.cx
    }
}
