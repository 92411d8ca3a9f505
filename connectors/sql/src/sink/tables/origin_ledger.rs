//! Which source tables write to which target tables, through this sink and through others.

use std::borrow::Cow;

use hermod_sdk::{ConnectorError, Message, SinkContext};

use super::target::follows_earlier_rows;
use crate::sink::{
    backend::{
        origins::{OtherWriter, TableOrigin, TableOriginSet},
        store::SqlSinkConnection,
    },
    model::config::SqlWriteSettings,
};

/// One connection's copy of the origins in the offset table, and those that it has yet to record there.
#[derive(Default)]
pub(crate) struct OriginLedger {
    own: TableOriginSet,
    /// The part of `own` that the offset table lacks.
    unrecorded: TableOriginSet,
    other_writers: Vec<OtherWriter>,
    is_read: bool,
}

impl OriginLedger {
    /// Returns this sink's origins, including those that are yet to be recorded.
    pub(crate) fn own(&self) -> &TableOriginSet {
        &self.own
    }

    pub(super) fn other_writers(&self) -> &[OtherWriter] {
        &self.other_writers
    }

    pub(super) fn is_read(&self) -> bool {
        self.is_read
    }

    pub(super) fn is_recorded(&self) -> bool {
        self.unrecorded.is_empty()
    }

    /// Adds an origin, and returns whether it is new.
    pub(super) fn add(&mut self, pair: TableOrigin) -> bool {
        let is_new = !self.own.contains(pair);
        if is_new {
            self.own.insert(pair);
            self.unrecorded.insert(pair);
        }
        is_new
    }

    /// Records the new origins, and reads all others.
    pub(super) async fn sync(
        &mut self,
        store: &mut impl SqlSinkConnection,
        cx: &SinkContext,
        settings: &SqlWriteSettings,
    ) -> Result<(), ConnectorError> {
        let new = std::mem::take(&mut self.unrecorded);
        self.own = store.record_origins(cx, &new).await?;
        if settings.route.has_table() {
            self.other_writers = store.other_writers(cx).await?;
        }
        self.is_read = true;
        Ok(())
    }

    /// Returns the origins that decide which table a message's source table gets. One that starts
    /// with a snapshot also avoids the tables of other sinks. Any other may have been writing to its
    /// table since before origins were recorded.
    pub(super) fn for_naming(&self, source: &Message) -> Cow<'_, TableOriginSet> {
        let mut origins = Cow::Borrowed(&self.own);
        if !origins.has_source(source) && !follows_earlier_rows(source) {
            for writer in &self.other_writers {
                origins.to_mut().merge(&writer.origins);
            }
        }
        origins
    }
}
