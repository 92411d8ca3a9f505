//! The `stdout` sink, which writes one line per message to the process's standard output.

use std::io::{self, Write};

use async_trait::async_trait;
use hermod_connectors_kit::{connection::offload::BlockingState, text::lines::EncodedLines};
use hermod_sdk::{
    Batch, ConnectorConfig, ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability,
    DeliveryGuarantee, ErrorKind, OutputFormat, Sink, SinkConnector, SinkContext, SinkDurability,
    SinkWriteResult,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// Configuration for the `stdout` sink.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StdoutSinkConfig {
    /// The encoding of each line: `payload` writes the payload unchanged, or as compact JSON if it
    /// contains line breaks, and `json` writes the whole message as a JSON object.
    #[serde(default)]
    pub format: OutputFormat,
}

impl ConnectorConfig for StdoutSinkConfig {
    fn example() -> Value {
        json!({"format": "json"})
    }
}

type StdoutWriter = Box<dyn Write + Send>;

/// Writes messages to standard output, with one write per batch.
///
/// # Durability
/// Confirms at the `accepted` level: the lines are in the pipe, and there is no way to know whether
/// its reader stores them. A closed pipe is `Unavailable`.
pub struct StdoutSink {
    format: OutputFormat,
    output: BlockingState<StdoutWriter, io::Result<()>>,
}

impl StdoutSink {
    fn with_writer(format: OutputFormat, output: StdoutWriter) -> Self {
        Self {
            format,
            output: BlockingState::new(output),
        }
    }

    async fn emit(&mut self, text: Vec<u8>) -> Result<(), ConnectorError> {
        let write = move |output: &mut StdoutWriter| {
            output.write_all(&text)?;
            output.flush()
        };
        self.output.run(write).await?.map_err(|error| {
            ConnectorError::new(ErrorKind::Unavailable, "cannot write to standard output")
                .with_source(error)
        })
    }
}

#[async_trait]
impl Sink for StdoutSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        let lines = EncodedLines::encode(self.format, batch);
        self.emit(lines.text).await?;
        Ok(lines.written)
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        self.emit(Vec::new()).await
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.flush().await
    }
}

#[async_trait]
impl SinkConnector for StdoutSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "stdout",
        title: "Standard output",
        summary: "Writes one line per message to the process's standard output.",
        stability: ConnectorStability::Stable,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    type Config = StdoutSinkConfig;

    async fn open(config: Self::Config, _cx: SinkContext) -> Result<Self, ConnectorError> {
        Ok(Self::with_writer(config.format, Box::new(io::stdout())))
    }

    async fn probe(_config: &Self::Config) -> Result<(), ConnectorError> {
        Ok(())
    }
}

#[cfg(test)]
mod tests;
