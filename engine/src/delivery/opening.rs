//! How a sink is opened, and goes on where it stands.

use hermod_sdk::Sink;
use tokio::time::Instant;

use super::{Delivery, reauthenticating::ReauthenticatingSink};
use crate::{buffer::Buffer, closed, keys, log::LogError, stop::Stop};

impl Delivery {
    /// Lets a transactional sink take numbers that it holds already from a later state of the log (I3).
    pub(super) async fn go_on(&self, sink: &mut dyn Sink) -> Result<(), Stop> {
        let Buffer::File(buffer) = &self.buffer else {
            return Ok(());
        };
        let stream = &self.context.stream;
        let Some(end) = closed::end_of(buffer.log(), &self.workflow, &self.id, stream) else {
            return Ok(());
        };
        let mut committed = sink.committed().iter();
        let held = committed.find(|row| row.stream == *stream);
        if let Some(last) = held.map(|row| row.last).filter(|last| *last >= end) {
            tracing::warn!(
                workflow = %self.workflow, sink = %self.id, last, end,
                "the sink holds messages that are not in the log: the data directory was put back to an earlier state, or its \
                 last writes were lost; what comes from here on is written all the same"
            );
            let mut backoff = self.backoff();
            let mut began = Instant::now();
            while let Err(error) = sink.rewind(end.checked_sub(1)).await {
                self.pause(&error, "rewind", (began, &mut backoff)).await?;
                began = Instant::now();
            }
        }
        // Before the first write: from then on the sink may hold such numbers rightly.
        let mut backoff = self.backoff();
        loop {
            match buffer.forget(&keys::closed(&self.workflow, &self.id)).await {
                Ok(()) => return Ok(()),
                Err(error @ LogError::Full(_)) => {
                    // I8: the messages wait in the buffer until there is room.
                    tracing::warn!(workflow = %self.workflow, sink = %self.id, %error, "the sink begins later");
                    tokio::time::sleep(backoff.next_delay()).await;
                }
                Err(error) => return Err(Stop::failed(error.to_string())),
            }
        }
    }

    /// Opens the sink, for as long as it takes; `None` where a stop comes first and nothing is left for it.
    pub(super) async fn open(&self) -> Result<Option<Box<dyn Sink>>, Stop> {
        let mut backoff = self.backoff();
        loop {
            let attempt = async {
                let began = Instant::now();
                let opening = self.factory.open_in(self.context.clone(), &self.host);
                match opening.await {
                    Ok(sink) => {
                        let (factory, context) = (&self.factory, &self.context);
                        let sink = ReauthenticatingSink::wrap(sink, factory, context, &self.host);
                        Ok(Some(sink))
                    }
                    Err(error) => self
                        .pause(&error, "open", (began, &mut backoff))
                        .await
                        .map(|()| None),
                }
            };
            let opened = tokio::select! {
                biased;
                opened = attempt => opened?,
                () = self.halt.idle() => return Ok(None),
            };
            if opened.is_some() {
                self.board.block_lane((self.index, self.lane), None);
                return Ok(opened);
            }
        }
    }
}
