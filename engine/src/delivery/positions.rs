//! The source positions that a sink commits together with its messages.

use std::sync::Arc;

use hermod_sdk::{BatchToken, Position, Sink, SinkFactory, SourceFactory};

use super::committed::CommittedFilter;
use crate::{primitives::mutex::Mutex, storage::source_position};

/// How far a sink has come in its source.
pub(super) struct SinkPositions {
    comparer: Option<Arc<dyn SourceFactory>>,
    /// The sink's last position in each partition, if the source is partitioned.
    partitions: Mutex<Option<Position>>,
}

impl SinkPositions {
    pub(super) fn new(comparer: Option<Arc<dyn SourceFactory>>) -> Self {
        Self {
            comparer,
            partitions: Mutex::default(),
        }
    }

    /// Adopts what a newly opened sink has committed, and returns the filter for those messages.
    pub(super) fn resume(&self, sink: &dyn Sink, factory: &dyn SinkFactory) -> CommittedFilter {
        for offset in sink.committed() {
            self.record(offset.position.as_ref());
        }
        CommittedFilter::new(sink.committed(), factory, self.comparer.clone())
    }

    /// Returns the filter for the messages that a sink got from earlier buffers.
    pub(super) fn of_other_streams(
        &self,
        sink: &dyn Sink,
        factory: &dyn SinkFactory,
        stream: &str,
    ) -> CommittedFilter {
        let mut committed = sink.committed().to_vec();
        committed.retain(|offset| *offset.stream != *stream);
        CommittedFilter::new(&committed, factory, self.comparer.clone())
    }

    /// Records a position that the sink has reached.
    pub(super) fn record(&self, position: Option<&Position>) {
        if let Some(position) = position.filter(|position| !position.is_unpartitioned()) {
            source_position::merge(&mut self.partitions.lock(), position);
        }
    }

    /// Extends the offset's source position to all partitions: a sink stores one position, but each
    /// batch advances only some partitions.
    pub(super) fn fill_partitions(&self, token: &mut BatchToken) {
        if let Some(position) = &token.position
            && !position.is_unpartitioned()
        {
            let mut merged = self.partitions.lock().clone();
            source_position::merge(&mut merged, position);
            token.position = merged;
        }
        if let Some(position) = &mut token.position {
            position.remove_details();
        }
    }
}
