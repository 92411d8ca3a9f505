//! The ways in which a sink consumes its feed.

use std::{collections::BTreeSet, sync::Arc};

use super::{
    SinkDelivery,
    dispatcher::SinkFeed,
    keyed::{KeyedDelivery, KeyedSetup},
    read_ahead::FeedReadAhead,
    sequential::SequentialWriter,
};
use crate::{buffer::parking::ParkingLot, plan::SinkOptions, primitives::stop::StopReason};

pub(crate) enum FeedConsumer {
    /// A single writer, with what earlier runs have parked.
    Single(Arc<SinkDelivery>, Option<Box<ParkingLot>>),
    /// A queue per key, and a pool of writers.
    Keyed(Arc<SinkDelivery>, Box<KeyedSetup>, SinkOptions),
    /// A single writer in a task of its own.
    ReadAhead(Box<FeedReadAhead>),
}

impl FeedConsumer {
    /// Starts once `responds` returns true, and runs until the feed ends. If the workflow stops first,
    /// the messages stay in the buffer.
    pub(crate) async fn run(
        self,
        mut feed: SinkFeed,
        responds: impl Future<Output = bool>,
    ) -> Result<(), StopReason> {
        match self {
            Self::Single(delivery, mut lot) => {
                let start = async {
                    if !may_start(&delivery, false, responds).await {
                        return Ok(None);
                    }
                    delivery.open().await
                };
                let opened = delivery
                    .skip_during(&mut feed, lot.as_deref_mut(), start)
                    .await?;
                let Some(sink) = opened else {
                    return Ok(());
                };
                SequentialWriter::new(&delivery)
                    .run(sink, feed.into(), lot.map(|lot| *lot))
                    .await
            }
            Self::Keyed(delivery, mut setup, options) => {
                let requests_max = setup.requests_max;
                let start = async {
                    if !may_start(&delivery, true, responds).await {
                        return Ok(None);
                    }
                    KeyedDelivery::open_writers(&delivery, requests_max).await
                };
                let opened = delivery
                    .skip_during(&mut feed, setup.lot.as_mut(), start)
                    .await?;
                let Some(writers) = opened else {
                    return Ok(());
                };
                Box::pin(KeyedDelivery::new(delivery, *setup, &options, writers).run(feed)).await
            }
            Self::ReadAhead(reader) => {
                if !may_start(&reader.delivery, false, responds).await {
                    return Ok(());
                }
                reader.run(feed).await
            }
        }
    }
}

/// Returns false if the workflow stops first.
async fn may_start(
    delivery: &SinkDelivery,
    is_keyed: bool,
    responds: impl Future<Output = bool>,
) -> bool {
    let mut earlier_keys = delivery.progress.earlier_keys(delivery.index);
    let has_turn = |keys: &Option<BTreeSet<u64>>| {
        keys.as_ref()
            .is_some_and(|keys| is_keyed || keys.is_empty())
    };
    let is_ready = async {
        // I4: the backlogs of previous owners go first.
        responds.await && earlier_keys.wait_for(has_turn).await.is_ok()
    };

    tokio::select! {
        biased;
        is_ready = is_ready => is_ready,
        () = delivery.shutdown.wait_until_drained() => false,
    }
}
