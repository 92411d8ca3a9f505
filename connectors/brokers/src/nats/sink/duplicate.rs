//! Verifies publishes that the server reported as duplicates.

use std::borrow::Cow;

use async_nats::{
    HeaderValue, Subject,
    header::NATS_MESSAGE_ID,
    jetstream::{
        Context,
        message::StreamMessage,
        stream::{RawMessageError, RawMessageErrorKind},
    },
};
use futures_util::{FutureExt as _, StreamExt as _, future::BoxFuture, stream};
use hermod_sdk::RecordOutcome;

/// Maximum number of concurrent lookups.
const MAX_CONCURRENT_LOOKUPS: usize = 64;

/// A message that the server reported as a duplicate.
pub(crate) struct NatsDuplicate<'a> {
    /// Index in the batch.
    pub(crate) index: usize,
    pub(crate) id: Cow<'a, str>,
    pub(crate) subject: Subject,
    pub(crate) stream: String,
    /// Sequence of the original message, according to the server.
    pub(crate) sequence: u64,
}

/// Fetches the stored originals and checks that each one is really the same message.
pub(crate) async fn verify_all(
    context: &Context,
    duplicates: Vec<NatsDuplicate<'_>>,
) -> Vec<(usize, RecordOutcome)> {
    // Boxed because the compiler cannot otherwise prove that the futures are `Send`.
    let lookups = duplicates.into_iter();
    let lookups: Vec<BoxFuture<'_, _>> = lookups
        .map(|duplicate| duplicate.verify(context).boxed())
        .collect();
    stream::iter(lookups)
        .buffer_unordered(MAX_CONCURRENT_LOOKUPS)
        .collect()
        .await
}

impl NatsDuplicate<'_> {
    async fn verify(self, context: &Context) -> (usize, RecordOutcome) {
        let Ok(stream) = context.get_stream_no_info(&self.stream).await else {
            return (self.index, RecordOutcome::Written);
        };
        let original = stream.get_raw_message(self.sequence).await;
        (self.index, self.outcome(original))
    }

    fn outcome(&self, original: Result<StreamMessage, RawMessageError>) -> RecordOutcome {
        let original = match original {
            Ok(original) => original,
            Err(error) => {
                // The original may legitimately have been consumed or have expired.
                if error.kind() != RawMessageErrorKind::NoMessageFound {
                    tracing::warn!(
                        stream = %self.stream, %error,
                        "cannot verify a message that the server reported as a duplicate"
                    );
                }
                return RecordOutcome::Written;
            }
        };
        let id = original
            .headers
            .get(NATS_MESSAGE_ID)
            .map(HeaderValue::as_str);
        if id != Some(&*self.id) {
            let reason = format!(
                "stream `{}` reported the message as a duplicate but does not contain it",
                self.stream
            );
            return RecordOutcome::Retry {
                reason,
                after: None,
            };
        }
        if original.subject == self.subject {
            return RecordOutcome::Written;
        }
        // If two sinks publish a message to different subjects of one stream, the second would
        // otherwise be lost silently.
        RecordOutcome::Rejected {
            reason: format!(
                "stream `{}` already has a message with this ID on subject `{}` and discards \
                 duplicates; include the subject in `message_id`: `{{subject}}:{{id}}`",
                self.stream, original.subject
            ),
        }
    }
}
