//! The ways in which a sink consumes its feed.

use std::{collections::BTreeSet, sync::Arc};

use super::{
    SinkDelivery, dispatcher::SinkFeed, keyed::KeyedDelivery, read_ahead::FeedReadAhead,
    sequential::SequentialWriter,
};
use crate::{buffer::parking::ParkingLot, primitives::stop::StopReason};

pub(crate) enum FeedConsumer {
    /// A single writer, with what earlier runs have parked.
    Single(Arc<SinkDelivery>, Option<Box<ParkingLot>>),
    /// A queue per key, and a pool of writers.
    Keyed(Box<KeyedDelivery>),
    /// A single writer in a task of its own.
    ReadAhead(Box<FeedReadAhead>),
}

impl FeedConsumer {
    /// Runs until the feed ends.
    pub(crate) async fn run(self, feed: SinkFeed) -> Result<(), StopReason> {
        let delivery = match &self {
            Self::Single(delivery, _) => &**delivery,
            Self::Keyed(keyed) => &*keyed.delivery,
            Self::ReadAhead(reader) => &*reader.delivery,
        };
        let is_keyed = matches!(self, Self::Keyed(_));
        let mut earlier_keys = delivery.progress.earlier_keys(delivery.index);
        let may_start = |keys: &Option<BTreeSet<u64>>| {
            keys.as_ref()
                .is_some_and(|keys| is_keyed || keys.is_empty())
        };
        tokio::select! {
            biased;
            // I4: the backlogs of previous owners go first.
            _ = earlier_keys.wait_for(may_start) => {}
            () = delivery.shutdown.wait_until_drained() => return Ok(()),
        }

        match self {
            Self::Single(delivery, lot) => {
                SequentialWriter::new(&delivery)
                    .run(feed.into(), lot.map(|lot| *lot))
                    .await
            }
            Self::Keyed(keyed) => keyed.run(feed).await,
            Self::ReadAhead(reader) => reader.run(feed).await,
        }
    }
}
