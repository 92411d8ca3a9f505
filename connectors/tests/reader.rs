//! Drives sources the way the engine does.

use std::sync::Arc;

use hermod_sdk::{
    ConnectorError, Message, Position, ReadLimit, ReadOutcome, Source, SourceContext,
    SourceFactory, SourceOpener,
};
use serde_json::Value;

const LIMIT: ReadLimit = ReadLimit {
    messages: 1000,
    bytes: 16 << 20,
};

pub(crate) fn source(kind: &str, config: &Value) -> Arc<dyn SourceFactory> {
    let entry = hermod_connectors::source(kind).expect("the connector is registered");
    let opener = entry.configure(config);
    match opener.unwrap_or_else(|problems| panic!("{problems}")) {
        SourceOpener::Pull(factory) => factory,
        SourceOpener::Push { .. } => panic!("not a pull source"),
    }
}

/// An open source and the position the engine would have stored.
pub(crate) struct TestSourceReader {
    pub(crate) source: Box<dyn Source>,
    pub(crate) position: Option<Position>,
}

impl TestSourceReader {
    pub(crate) async fn open(factory: &dyn SourceFactory, position: Option<Position>) -> Self {
        let opened = Self::try_open(factory, position).await;
        opened.unwrap_or_else(|error| panic!("{}", error.report()))
    }

    pub(crate) async fn try_open(
        factory: &dyn SourceFactory,
        position: Option<Position>,
    ) -> Result<Self, ConnectorError> {
        let context = SourceContext {
            workflow: "test".into(),
            source: "in".into(),
            generation: 1,
        };
        let source = factory.open(position.clone(), context).await?;
        Ok(Self { source, position })
    }

    /// Reads one batch. Returns `None` at the end of the source.
    pub(crate) async fn read_with_limit(
        &mut self,
        limit: ReadLimit,
    ) -> Result<Option<Vec<Message>>, ConnectorError> {
        Ok(match self.source.read(limit).await? {
            ReadOutcome::Batch(batch) => {
                self.position = Some(batch.position);
                Some(batch.messages)
            }
            ReadOutcome::End => None,
        })
    }

    pub(crate) async fn read_batch(&mut self) -> Result<Vec<Message>, ConnectorError> {
        let batch = self.read_with_limit(LIMIT).await?;
        Ok(batch.expect("the source has not ended"))
    }

    /// Reads until at least `count` messages have arrived and returns their payloads.
    pub(crate) async fn payloads(&mut self, count: usize) -> Vec<String> {
        let mut payloads = Vec::new();
        while payloads.len() < count {
            let batch = self.read_batch().await;
            let batch = batch.unwrap_or_else(|error| panic!("{}", error.report()));
            payloads.extend(batch.iter().map(payload_text));
        }
        payloads
    }

    /// Reads until the source fails and returns the error.
    pub(crate) async fn read_error(&mut self) -> ConnectorError {
        loop {
            if let Err(error) = self.read_batch().await {
                return error;
            }
        }
    }
}

pub(crate) fn payload_text(message: &Message) -> String {
    String::from_utf8_lossy(&message.payload.bytes()).into_owned()
}
