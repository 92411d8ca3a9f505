//! Skips messages from a re-readable source that a transactional sink has already committed.

use std::sync::Arc;

use hermod_sdk::{
    CommittedOffset, DeliveryGuarantee, Position, SinkFactory, SinkRecord, SourceFactory,
};

/// Number of consecutive new messages after which no more committed ones are expected.
const CONSECUTIVE_NEW_MAX: usize = 100_000;

/// Skips messages covered by the sink's committed offsets. After a crash, the source is re-read
/// from a checkpoint that may predate the sink's last transaction, possibly in a different order.
pub(super) struct CommittedFilter {
    comparer: Option<Arc<dyn SourceFactory>>,
    // No position covers another. Each is removed once the source has moved past it.
    positions: Vec<Position>,
    // Number of consecutive new messages.
    consecutive_new: usize,
}

impl CommittedFilter {
    pub(super) fn new(
        committed: &[CommittedOffset],
        factory: &dyn SinkFactory,
        comparer: Option<Arc<dyn SourceFactory>>,
    ) -> Self {
        let mut positions: Vec<Position> = Vec::new();
        if let Some(comparer) = &comparer
            && factory.repeats() == DeliveryGuarantee::Transactional
        {
            for position in committed
                .iter()
                .filter_map(|offset| offset.position.as_ref())
            {
                if !positions
                    .iter()
                    .any(|stored| is_covered(&**comparer, stored, position))
                {
                    positions.retain(|stored| !is_covered(&**comparer, position, stored));
                    positions.push(position.clone());
                }
            }
        }
        Self {
            comparer,
            positions,
            consecutive_new: 0,
        }
    }

    /// Returns whether any further record may have to be skipped.
    pub(super) fn is_active(&self) -> bool {
        !self.positions.is_empty()
    }

    /// Removes the records that the sink has already committed.
    pub(super) fn skip(&mut self, records: Vec<SinkRecord>) -> Vec<SinkRecord> {
        let Some(comparer) = self
            .comparer
            .as_deref()
            .filter(|_| !self.positions.is_empty())
        else {
            return records;
        };
        let (count, mut uncommitted, mut last_position) = (records.len(), Vec::new(), None);
        // A record without a position is skipped if everything up to the next record with a
        // position is committed.
        let mut is_prefix_committed = false;
        for record in records.into_iter().rev() {
            let mut is_committed = is_prefix_committed;
            if let Some(record_position) = &record.message.position {
                let mut stored = self.positions.iter();
                is_prefix_committed = stored
                    .clone()
                    .any(|stored| is_covered(comparer, stored, record_position));
                is_committed = is_prefix_committed
                    || stored
                        .any(|stored| comparer.holds(stored, record_position).unwrap_or(false));
                last_position.get_or_insert_with(|| record_position.clone());
            }
            if !is_committed {
                uncommitted.push(record);
            }
        }
        uncommitted.reverse();
        self.consecutive_new = if uncommitted.len() == count {
            self.consecutive_new + count
        } else {
            0
        };
        if self.consecutive_new > CONSECUTIVE_NEW_MAX {
            self.positions.clear();
        } else if let Some(last_position) = last_position {
            self.positions
                .retain(|stored| !is_covered(comparer, &last_position, stored));
        }
        uncommitted
    }
}

/// A position that cannot be compared covers nothing: the message is written again, never skipped.
fn is_covered(comparer: &dyn SourceFactory, position: &Position, other: &Position) -> bool {
    comparer.covers(position, other).unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use std::{future::Future, pin::Pin};

    use hermod_sdk::{
        ConnectorError, ErrorKind, Message, Payload, PositionError, Source, SourceContext,
        TypedPosition,
    };
    use serde::{Deserialize, Serialize};

    use super::*;

    /// Read offsets in two files, and the file that the last message came from.
    #[derive(Clone, Serialize, Deserialize)]
    struct TwoFileOffsets {
        read: [u64; 2],
        last: usize,
    }

    impl TypedPosition for TwoFileOffsets {
        const VERSION: u16 = 1;

        fn covers(&self, other: &Self) -> bool {
            self.read[0] >= other.read[0] && self.read[1] >= other.read[1]
        }

        fn holds(&self, other: &Self) -> bool {
            self.read[other.last] >= other.read[other.last]
        }
    }

    type OpenFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, ConnectorError>> + Send + 'a>>;

    struct TwoFileFactory;

    impl SourceFactory for TwoFileFactory {
        fn open(&self, _: Option<Position>, _: SourceContext) -> OpenFuture<'_, Box<dyn Source>> {
            Box::pin(async { Err(ConnectorError::new(ErrorKind::Internal, "is not read")) })
        }

        fn probe(&self) -> OpenFuture<'_, ()> {
            Box::pin(async { Ok(()) })
        }

        fn covers(&self, position: &Position, other: &Position) -> Result<bool, PositionError> {
            position.covers::<TwoFileOffsets>(other)
        }

        fn holds(&self, position: &Position, other: &Position) -> Result<bool, PositionError> {
            position.holds::<TwoFileOffsets>(other)
        }
    }

    fn position_at(read: [u64; 2], last: usize) -> Position {
        Position::encode(1, &TwoFileOffsets { read, last })
    }

    #[test]
    fn skips_committed_messages_when_files_are_read_in_different_order() {
        let mut filter = CommittedFilter {
            comparer: Some(Arc::new(TwoFileFactory)),
            positions: vec![position_at([2, 2], 1)],
            consecutive_new: 0,
        };
        // The first file has grown in the meantime and is read to the end before the second.
        let order = [
            ([1, 0], 0),
            ([2, 0], 0),
            ([3, 0], 0),
            ([3, 1], 1),
            ([3, 2], 1),
            ([3, 3], 1),
        ];
        let records = order.into_iter().zip(0..).map(|((read, last), seq)| {
            let mut message = Message::new(format!("{read:?}"), Payload::from(Vec::new()));
            message.position = Some(position_at(read, last));
            SinkRecord { seq, message }
        });
        let uncommitted = filter.skip(records.collect());
        let uncommitted: Vec<u64> = uncommitted.iter().map(|record| record.seq).collect();
        assert_eq!(uncommitted, [2, 5]);
        assert!(filter.positions.is_empty());
    }
}
