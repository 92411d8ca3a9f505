//! Reopens a sink after an authentication failure, so that `${file:…}` secrets are read again.

use async_trait::async_trait;
use hermod_sdk::{
    Batch, BlockStream, BlockWriteResult, CommittedOffset, ConnectorError, ErrorKind, ErrorPolicy,
    Message, Sink, SinkWriteResult, TableNotice, TargetRowId, internal::BlockPreload,
};

use super::open::SinkTarget;

/// Kind of a sink that an embedding application passes as an object. Such a sink cannot be
/// reopened.
pub const OBJECT_SINK_KIND: &str = "embedded";

/// A sink that is closed and opened again before the first call that follows an [`ErrorKind::ACTION_REQUIRED`] error. If opening fails, that
/// call fails, so backoff, the circuit breaker and `on_outage` apply as for any write.
pub(super) struct ReauthenticatingSink {
    sink: Option<Box<dyn Sink>>,
    target: SinkTarget,
    has_auth_failed: bool,
    /// I3: a sink with unconfirmed messages is not replaced here. The sink writer reopens it and
    /// resends them.
    has_unconfirmed: bool,
}

impl ReauthenticatingSink {
    pub(super) fn wrap(sink: Box<dyn Sink>, target: &SinkTarget) -> Box<dyn Sink> {
        if target.factory.spec().kind == OBJECT_SINK_KIND {
            return sink;
        }
        Box::new(Self {
            sink: Some(sink),
            target: target.clone(),
            has_auth_failed: false,
            has_unconfirmed: false,
        })
    }

    async fn current(&mut self) -> Result<&mut Box<dyn Sink>, ConnectorError> {
        if std::mem::take(&mut self.has_auth_failed)
            && !self.has_unconfirmed
            && let Some(mut stale) = self.sink.take()
        {
            // Closing may fail authentication too, which is harmless.
            drop(stale.close().await);
        }
        let sink = if let Some(sink) = self.sink.take() {
            sink
        } else {
            let opened = self.target.open().await;
            opened.map_err(|error| match error.kind().policy() {
                // A malformed secret, for example, is not the fault of the messages.
                ErrorPolicy::DeadLetter => {
                    ConnectorError::new(ErrorKind::Unavailable, error.report())
                        .with_cause(hermod_sdk::ErrorCause::Misconfigured)
                }
                ErrorPolicy::Pause | ErrorPolicy::Stop => error,
            })?
        };
        Ok(self.sink.insert(sink))
    }

    fn observe<T>(&mut self, result: Result<T, ConnectorError>) -> Result<T, ConnectorError> {
        result
            .inspect_err(|error| self.has_auth_failed = error.kind() == ErrorKind::ACTION_REQUIRED)
    }
}

#[async_trait]
impl Sink for ReauthenticatingSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let result = self.current().await?.write(batch).await;
        self.has_unconfirmed |=
            result.is_ok() && self.target.factory.terms().confirms_later.is_some();
        self.observe(result)
    }

    async fn write_blocks(
        &mut self,
        batch: &Batch,
        more: &mut dyn BlockStream,
    ) -> Result<BlockWriteResult, ConnectorError> {
        let result = self.current().await?.write_blocks(batch, more).await;
        self.observe(result)
    }

    async fn preload_blocks(
        &mut self,
        batch: &Batch,
        more: Box<dyn BlockStream>,
    ) -> Result<Option<BlockPreload>, ConnectorError> {
        self.current().await?.preload_blocks(batch, more).await
    }

    async fn identify_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<Option<TargetRowId>>, ConnectorError> {
        let result = self.current().await?.identify_rows(messages).await;
        self.observe(result)
    }

    async fn find_missing_rows(
        &mut self,
        messages: &[&Message],
    ) -> Result<Vec<bool>, ConnectorError> {
        let result = self.current().await?.find_missing_rows(messages).await;
        self.observe(result)
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        let result = self.current().await?.flush().await;
        self.has_unconfirmed &= result.is_err();
        self.observe(result)
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        match &mut self.sink {
            Some(sink) => sink.close().await,
            None => Ok(()),
        }
    }

    fn take_duplicates(&mut self) -> Vec<hermod_sdk::Text> {
        let sink = self.sink.as_mut();
        sink.map_or_else(Vec::new, |sink| sink.take_duplicates())
    }

    fn take_notices(&mut self) -> Vec<TableNotice> {
        let sink = self.sink.as_mut();
        sink.map_or_else(Vec::new, |sink| sink.take_notices())
    }

    fn committed(&self) -> &[CommittedOffset] {
        match &self.sink {
            Some(sink) => sink.committed(),
            None => &[],
        }
    }

    async fn rewind(&mut self, last: Option<u64>) -> Result<(), ConnectorError> {
        let result = self.current().await?.rewind(last).await;
        self.observe(result)
    }
}
