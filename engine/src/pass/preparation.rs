//! What formats need from elsewhere, such as a schema, before messages can be decoded or encoded.

use std::time::Duration;

use hermod_formats::{Decoder, Preparing};
use hermod_sdk::{ConnectorError, Message, Policy, Text};

use crate::{
    backoff::Backoff,
    graph::{Graph, SinkSet},
    panics,
    status::Board,
    stop::Stop,
};

/// Waits until a decoder has what it needs for a message.
pub(super) async fn prepare(
    decoder: &dyn Decoder,
    message: &Message,
    shown: (&Board, &Text),
) -> Result<(), Stop> {
    // I13: after a panic on this message, decoding it fails as well and makes it a dead letter.
    let prepared = panics::catch_async(settle(|| decoder.prepare(message), "decoded", shown));
    prepared.await.unwrap_or(Ok(()))
}

/// Waits until the encoders of some sinks have what they need.
pub(super) async fn prepare_encoders(
    graph: &Graph,
    only: SinkSet,
    shown: (&Board, &Text),
) -> Result<(), Stop> {
    for encoder in graph.encoders(only) {
        settle(|| encoder.prepare(), "encoded", shown).await?;
    }
    Ok(())
}

/// Asks for as long as it takes: an outage makes no dead letters.
async fn settle<'a>(
    prepare: impl Fn() -> Option<Preparing<'a>>,
    done: &str,
    shown: (&Board, &Text),
) -> Result<(), Stop> {
    let what = format!("messages cannot be {done}");
    let mut outage = Outage::new(&what, shown);
    while let Some(preparing) = prepare() {
        let Err(error) = preparing.await else { break };
        // What cannot be had for this message, the format says when it is given it.
        if error.kind().policy() == Policy::DeadLetter {
            break;
        }
        outage.wait(&error).await?;
    }
    outage.end();
    Ok(())
}

/// A wait for something elsewhere that is away, shown to people while it lasts.
pub(super) struct Outage<'a> {
    what: &'a str,
    board: &'a Board,
    workflow: &'a Text,
    backoff: Backoff,
    is_explained: bool,
}

impl<'a> Outage<'a> {
    /// `what` says what cannot be done meanwhile.
    pub(super) fn new(what: &'a str, (board, workflow): (&'a Board, &'a Text)) -> Self {
        Self {
            what,
            board,
            workflow,
            backoff: Backoff::new(Duration::from_millis(100), Duration::from_secs(30)),
            is_explained: false,
        }
    }

    /// Waits before the next try.
    ///
    /// # Errors
    /// [`Stop`] where waiting does not help.
    pub(super) async fn wait(&mut self, error: &ConnectorError) -> Result<(), Stop> {
        let (what, report) = (self.what, error.report());
        if error.kind().policy() == Policy::Stop {
            return Err(Stop::failed(format!("{what}: {report}")));
        }
        let reason = format!("{what} yet: {report}");
        tracing::warn!(workflow = %self.workflow, reason, "trying again");
        self.board.explain(Some(reason));
        self.is_explained = true;
        let least = error.retry_after().unwrap_or_default();
        tokio::time::sleep(least.max(self.backoff.next_delay())).await;
        Ok(())
    }

    /// It is over.
    pub(super) fn end(&self) {
        if self.is_explained {
            self.board.explain(None);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

    use hermod_formats::Decoded;
    use hermod_sdk::{ConnectorError, ErrorKind, TransformError};

    use super::*;

    /// Fails as often as there are errors, and then has what it needs.
    struct Registry {
        errors: Vec<ErrorKind>,
        asked: AtomicUsize,
    }

    impl Decoder for Registry {
        fn decode(&self, _: &Message, _: &mut Decoded) -> Result<(), TransformError> {
            Ok(())
        }

        fn prepare<'a>(&'a self, _: &'a Message) -> Option<Preparing<'a>> {
            let at = self.asked.fetch_add(1, SeqCst);
            Some(Box::pin(async move {
                match self.errors.get(at) {
                    Some(kind) => Err(ConnectorError::new(*kind, "no schema")),
                    None => Ok(()),
                }
            }))
        }
    }

    #[tokio::test]
    async fn an_outage_is_waited_for_and_shown_and_what_waiting_cannot_mend_ends_it() {
        for (errors, asked, goes_on) in [
            (vec![], 1, true),
            (vec![ErrorKind::Unavailable, ErrorKind::Auth], 3, true),
            (vec![ErrorKind::Rejected], 1, true),
            (vec![ErrorKind::Corrupt], 1, false),
        ] {
            let board = Board::new(1);
            let registry = Registry {
                errors,
                asked: AtomicUsize::new(0),
            };
            let message = Message::new("m", "");
            let prepared = prepare(&registry, &message, (&board, &"w".into())).await;
            assert_eq!(prepared.is_ok(), goes_on);
            assert_eq!(registry.asked.load(SeqCst), asked);
            assert_eq!(board.reason(), None);
        }
    }
}
