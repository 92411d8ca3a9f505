//! The destination of pushed messages.

use std::future::Future;

use hermod_engine::{Ingress, SubmitError};
use hermod_sdk::{Message, PushSource};

/// Accepts messages for one push source. Cheap to clone.
pub trait PushIngress: Clone + Send + Sync + 'static {
    /// Returns the open source, which authenticates and parses requests.
    fn source(&self) -> &dyn PushSource;

    /// Sets each message's timestamp, and generates an ID if the sender did not provide one.
    fn stamp(&self, _messages: &mut [Message]) {}

    /// Submits messages, returning `Ok` only once all of them have reached the workflow's
    /// acknowledgment level (I1).
    fn submit(
        &self,
        messages: Vec<Message>,
    ) -> impl Future<Output = Result<(), SubmitError>> + Send;
}

impl PushIngress for Ingress {
    fn source(&self) -> &dyn PushSource {
        &**Ingress::source(self)
    }

    fn stamp(&self, messages: &mut [Message]) {
        Ingress::stamp(self, messages);
    }

    async fn submit(&self, messages: Vec<Message>) -> Result<(), SubmitError> {
        Ingress::submit(self, messages).await
    }
}
