//! Fetches what formats need from external systems, such as schemas, before messages are decoded or
//! encoded.

use std::time::Duration;

use hermod_formats::{Decoder, FormatPrepareFuture};
use hermod_sdk::{ErrorPolicy, Message, Text};

use crate::{
    graph::{CompiledGraph, SinkSet},
    observe::fault::Fault,
    observe::status::WorkflowStatusReporter,
    primitives::{backoff::Backoff, panics, retry_log::RetryLog, stop::StopReason},
};

/// Where the outage of an external dependency is reported.
#[derive(Clone, Copy)]
pub(super) struct OutageReporter<'a> {
    pub(super) status: &'a WorkflowStatusReporter,
    pub(super) workflow: &'a Text,
}

/// Waits until a decoder is ready to decode a message.
pub(super) async fn prepare(
    decoder: &dyn Decoder,
    message: &Message,
    reporter: OutageReporter<'_>,
) -> Result<(), StopReason> {
    // I13: if this panics, decoding the message fails too, which makes it a dead letter.
    let preparation = panics::catch_async(prepare_with_retry(
        || decoder.prepare(message),
        "decoded",
        reporter,
    ));
    preparation.await.unwrap_or(Ok(()))
}

/// Waits until the encoders of the given sinks are ready.
pub(super) async fn prepare_encoders(
    graph: &CompiledGraph,
    sinks: SinkSet,
    reporter: OutageReporter<'_>,
) -> Result<(), StopReason> {
    for encoder in graph.encoders(sinks) {
        prepare_with_retry(|| encoder.prepare(), "encoded", reporter).await?;
    }
    Ok(())
}

/// Retries indefinitely, so that an outage creates no dead letters. Backs off while the dependency
/// is unreachable, and shows the outage in the workflow status.
async fn prepare_with_retry<'a>(
    prepare: impl Fn() -> Option<FormatPrepareFuture<'a>>,
    action: &str,
    reporter: OutageReporter<'_>,
) -> Result<(), StopReason> {
    let context = format!("messages cannot be {action}");
    let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(30));
    let retry_log = RetryLog::default();
    let mut is_reported = false;
    while let Some(preparing) = prepare() {
        let Err(error) = preparing.await else { break };
        match error.kind().policy() {
            // The format reports a permanent error itself when it processes the message.
            ErrorPolicy::DeadLetter => break,
            ErrorPolicy::Stop => return Err(StopReason::connector(context, &error)),
            ErrorPolicy::Pause => {}
        }

        let fault = Fault::from(&error).within(format_args!("{context} yet"));
        if let Some(attempts) = retry_log.record(&fault.text) {
            tracing::warn!(
                name: "dependency unavailable",
                workflow = %reporter.workflow, kind = error.kind_name(), attempts,
                reason = fault.text, cause = fault.cause.name(), "dependency unavailable; retrying"
            );
        }
        reporter.status.set_reason(Some(fault));
        is_reported = true;
        let retry_after = error.retry_after().unwrap_or_default();
        tokio::time::sleep(retry_after.max(backoff.next_delay())).await;
    }

    if is_reported {
        reporter.status.set_reason(None);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

    use hermod_formats::DecoderOutput;
    use hermod_sdk::{ConnectorError, ErrorKind, TransformError};

    use super::*;

    /// Fails once for each of `errors`, then succeeds.
    struct FlakyRegistry {
        errors: Vec<ErrorKind>,
        attempts: AtomicUsize,
    }

    impl Decoder for FlakyRegistry {
        fn decode(&self, _: &Message, _: &mut DecoderOutput) -> Result<(), TransformError> {
            Ok(())
        }

        fn prepare<'a>(&'a self, _: &'a Message) -> Option<FormatPrepareFuture<'a>> {
            let attempt = self.attempts.fetch_add(1, SeqCst);
            Some(Box::pin(async move {
                match self.errors.get(attempt) {
                    Some(kind) => Err(ConnectorError::new(*kind, "no schema")),
                    None => Ok(()),
                }
            }))
        }
    }

    #[tokio::test]
    async fn retries_outages_and_stops_on_fatal_errors() {
        for (errors, attempts, succeeds) in [
            (vec![], 1, true),
            (
                vec![ErrorKind::Unavailable, ErrorKind::ACTION_REQUIRED],
                3,
                true,
            ),
            (vec![ErrorKind::Rejected], 1, true),
            (vec![ErrorKind::Corrupt], 1, false),
        ] {
            let status = WorkflowStatusReporter::new(1);
            let registry = FlakyRegistry {
                errors,
                attempts: AtomicUsize::new(0),
            };
            let message = Message::new("m", "");
            let reporter = OutageReporter {
                status: &status,
                workflow: &"w".into(),
            };
            let result = prepare(&registry, &message, reporter).await;
            assert_eq!(result.is_ok(), succeeds);
            assert_eq!(registry.attempts.load(SeqCst), attempts);
            assert_eq!(status.reason(), None);
        }
    }
}
