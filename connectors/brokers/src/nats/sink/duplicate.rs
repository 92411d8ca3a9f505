//! Verifies that a message whose ID is already in a stream is really a duplicate.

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
use hermod_connectors_kit::outcome::retry_outcome;
use hermod_sdk::{Message, OutputFormat, RecordOutcome};

use super::NatsOptions;

/// Maximum number of concurrent lookups.
const MAX_CONCURRENT_LOOKUPS: usize = 64;

/// A message whose ID is already in a stream.
pub(crate) struct NatsDuplicate<'a> {
    /// Index in the batch.
    pub(crate) index: usize,
    pub(crate) id: Cow<'a, str>,
    pub(crate) subject: Subject,
    pub(crate) stream: String,
    /// Sequence of the original message, according to the server.
    pub(crate) sequence: u64,
    /// The payload, if it is sent unchanged and can therefore be compared with the original.
    pub(crate) payload: Option<bytes::Bytes>,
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

impl<'a> NatsDuplicate<'a> {
    pub(crate) fn new(
        options: &NatsOptions,
        (index, message): (usize, &'a Message),
        subject: Subject,
        (stream, sequence): (String, u64),
    ) -> Self {
        Self {
            index,
            id: options.dedup_id(message, &subject),
            subject,
            stream,
            sequence,
            payload: (options.format == OutputFormat::Payload).then(|| message.payload.bytes()),
        }
    }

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
            return retry_outcome(reason);
        }
        let has_other_payload = self
            .payload
            .as_ref()
            .is_some_and(|payload| *payload != original.payload);
        if original.subject == self.subject && has_other_payload {
            // I3: the source gave one ID to different messages.
            let reason = format!(
                "stream `{}` already has another message with the ID `{}` and discards duplicates. Give each \
                 message its own ID, or replay this one after the stream's duplicate window",
                self.stream, self.id
            );
            return RecordOutcome::Rejected { reason };
        }
        if original.subject == self.subject {
            return RecordOutcome::Written;
        }
        // If two sinks publish a message to different subjects of one stream, the second would
        // otherwise be lost silently.
        RecordOutcome::Rejected {
            reason: format!(
                "stream `{}` already has a message with this ID on subject `{}` and discards \
                 duplicates. Include the subject in `message_id`: `{{subject}}:{{id}}`",
                self.stream, original.subject
            ),
        }
    }
}
