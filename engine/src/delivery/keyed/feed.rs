//! Reads a sink's feed on demand, in a future of its own, because reading is not cancel-safe.

use std::time::Duration;

use tokio::{sync::mpsc, time::timeout};

use crate::{
    delivery::dispatcher::{SinkFeed, SinkWork},
    primitives::stop::StopReason,
};

/// For how long a sink may want no work before its reader gives up its memory.
const READER_PATIENCE: Duration = Duration::from_secs(1);

pub(super) struct FeedRequests {
    demand: mpsc::Sender<()>,
    work: mpsc::Receiver<SinkWork>,
    is_requested: bool,
}

impl FeedRequests {
    /// Returns the future that serves the requests too.
    pub(super) fn new(mut feed: SinkFeed) -> (Self, impl Future<Output = Result<(), StopReason>>) {
        let (demand, mut requests) = mpsc::channel(1);
        let (sender, work) = mpsc::channel(1);
        let read = async move {
            while next_request(&mut requests, &mut feed).await.is_some()
                && let Some(work) = feed.next().await?
                && sender.send(work).await.is_ok()
            {}
            Ok(())
        };
        (
            Self {
                demand,
                work,
                is_requested: false,
            },
            Box::pin(read),
        )
    }

    /// Waits for work if it is wanted, or was at an earlier call. Returns `None` at the end.
    ///
    /// # Cancel safety
    /// No work is lost if the future is dropped.
    pub(super) async fn next(&mut self, is_wanted: bool) -> Option<SinkWork> {
        if !self.is_requested && !is_wanted {
            return std::future::pending().await;
        }
        if !std::mem::replace(&mut self.is_requested, true) {
            self.demand.try_send(()).ok()?;
        }

        let work = self.work.recv().await;
        self.is_requested = false;
        work
    }
}

async fn next_request(requests: &mut mpsc::Receiver<()>, feed: &mut SinkFeed) -> Option<()> {
    if let Ok(request) = timeout(READER_PATIENCE, requests.recv()).await {
        return request;
    }

    feed.release_reader();
    requests.recv().await
}
