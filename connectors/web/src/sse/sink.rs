//! The `sse` sink, which serves an event stream from Hermod to browsers and other clients.

mod encoder;

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use hermod_connectors_kit::outcome::write_result;
use hermod_sdk::{
    Batch, BroadcastEvent, BroadcastOptions, BroadcastPublisher, ConfigProblems, ConnectorConfig,
    ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, DeliveryGuarantee,
    ErrorKind, EventId, FindingSeverity, OutputFormat, PreflightFinding, RecordOutcome, Secret,
    Sink, SinkConnector, SinkContext, SinkDurability, SinkHost, SinkWriteResult,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::timeout;
use url::Url;

use crate::push::api_key::ApiKey;

/// How long a write waits for a client before reporting again that there is none.
const READER_WAIT: Duration = Duration::from_mins(1);

/// Configuration for the `sse` sink.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct SseSinkConfig {
    /// The name of the stream, which every node serves at `GET /streams/sse?stream=NAME`. It must
    /// be unique among sinks.
    #[schemars(length(min = 1, max = 200), example = &"orders")]
    pub stream: String,
    /// The token that clients must present, either as `token=TOKEN` in the URL or as
    /// `Authorization: Bearer TOKEN`. If unset, anyone who can reach a node can read the stream.
    #[serde(default)]
    pub auth_token: Option<Secret>,
    /// The origins allowed to read the stream, as browsers send them (`https://shop.example.com`),
    /// or `*` for any origin. By default, only pages served from Hermod's own origin are allowed.
    #[serde(default)]
    #[schemars(inner(length(min = 1)))]
    pub allowed_origins: Vec<String>,
    /// The encoding of the event data: `payload` sends the payload unchanged, and `json` sends the
    /// whole message as a JSON object.
    #[serde(default)]
    pub format: OutputFormat,
    /// The maximum number of events retained in memory for clients that reconnect.
    #[serde(default = "default_keep_messages")]
    #[schemars(range(min = 1, max = 1_000_000), extend("x-advanced" = true))]
    pub keep_messages: usize,
    /// The maximum total size of retained events, in bytes. The latest event is retained regardless
    /// of its size.
    #[serde(default = "default_keep_bytes")]
    #[schemars(range(min = 1024, max = 1_073_741_824), extend("x-advanced" = true, "x-unit" = "bytes"))]
    pub keep_bytes: usize,
    /// Whether to pause the sink while no client is connected, so that messages wait in the log.
    /// Otherwise, messages count as delivered even if no client received them.
    #[serde(default)]
    pub wait_for_reader: bool,
}

fn default_keep_messages() -> usize {
    1000
}

fn default_keep_bytes() -> usize {
    16 << 20
}

impl SseSinkConfig {
    /// Creates a configuration for the given stream, with defaults for everything else.
    pub fn new(stream: impl Into<String>) -> Self {
        Self {
            stream: stream.into(),
            auth_token: None,
            allowed_origins: Vec::new(),
            format: OutputFormat::default(),
            keep_messages: default_keep_messages(),
            keep_bytes: default_keep_bytes(),
            wait_for_reader: false,
        }
    }

    /// Returns the settings under which the stream is served.
    fn broadcast_options(&self) -> Result<BroadcastOptions, ConnectorError> {
        let mut options = BroadcastOptions::new(self.stream.as_str());
        options.messages_max = self.keep_messages;
        options.bytes_max = self.keep_bytes;
        options.origins.clone_from(&self.allowed_origins);
        if let Some(token) = &self.auth_token {
            let expected = ApiKey::open_with_name(
                token,
                &format!("`auth_token` of stream `{}`", self.stream),
            )?;
            options.admits = Arc::new(move |presented| {
                presented.is_some_and(|presented| expected.matches(presented.as_bytes()))
            });
        }
        Ok(options)
    }
}

/// Returns whether a string is an origin in the form that browsers send.
fn is_origin(text: &str) -> bool {
    let is_bare_origin = |url: Url| url.origin().ascii_serialization() == text;
    text == "*" || (!text.contains('*') && Url::parse(text).is_ok_and(is_bare_origin))
}

impl ConnectorConfig for SseSinkConfig {
    fn check(&self, problems: &mut ConfigProblems) {
        if self.auth_token.as_ref().is_some_and(Secret::is_empty) {
            problems.add(
                "/auth_token",
                "is empty. Remove it to allow unauthenticated access",
            );
        }
        for (index, origin) in self.allowed_origins.iter().enumerate() {
            if !is_origin(origin) {
                problems.add(
                    format!("/allowed_origins/{index}"),
                    "is not a valid origin. Specify only the scheme, host and port, as in \
                     `https://shop.example.com`",
                );
            }
        }
    }

    fn example() -> Value {
        json!({"stream": "orders", "auth_token": "${env:ORDERS_TOKEN}"})
    }
}

/// Serves messages as events to connected clients.
///
/// # Durability
/// Confirms at the `accepted` level: the message is in the node's memory. Clients that reconnect
/// too late, and all clients after a restart, are notified that they missed events.
pub struct SseSink {
    config: SseSinkConfig,
    broadcast: BroadcastPublisher,
    /// Whether the lack of clients has already been reported.
    reported_no_reader: bool,
}

impl SseSink {
    /// Waits for a client if `wait_for_reader` is set.
    async fn wait_for_client(&mut self) -> Result<(), ConnectorError> {
        if !self.config.wait_for_reader || self.broadcast.has_reader() {
            self.reported_no_reader = false;
            return Ok(());
        }
        // Fail immediately the first time, so that users can see why the sink is stalled.
        let already_reported = std::mem::replace(&mut self.reported_no_reader, true);
        if already_reported && timeout(READER_WAIT, self.broadcast.reader()).await.is_ok() {
            self.reported_no_reader = false;
            return Ok(());
        }
        let message = format!("no client is reading stream `{}`", self.config.stream);
        Err(ConnectorError::new(ErrorKind::Unavailable, message)
            .with_remedy("connect a client, or remove `wait_for_reader`"))
    }
}

#[async_trait]
impl Sink for SseSink {
    async fn write(&mut self, batch: &Batch) -> Result<SinkWriteResult, ConnectorError> {
        self.wait_for_client().await?;
        let mut events = Vec::with_capacity(batch.records.len());
        let mut outcomes = Vec::with_capacity(batch.records.len());
        for record in &batch.records {
            let data = self.config.format.body(&record.message);
            outcomes.push(if let Some(text) = encoder::encode_event(&data) {
                let id = EventId::new(&batch.token.stream, record);
                events.push(BroadcastEvent::new(id, text));
                RecordOutcome::Written
            } else {
                let reason = format!(
                    "the message exceeds {} bytes when encoded as an event",
                    encoder::EVENT_BYTES_MAX
                );
                RecordOutcome::Rejected { reason }
            });
        }
        self.broadcast.publish(&batch.token, events)?;
        Ok(write_result(outcomes))
    }

    async fn flush(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        Ok(())
    }
}

#[async_trait]
impl SinkConnector for SseSink {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "sse",
        title: "Server-sent events",
        summary: "Serves messages from Hermod as server-sent events, for browsers and other clients.",
        stability: ConnectorStability::Experimental,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Accepted,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    type Config = SseSinkConfig;

    async fn open(config: Self::Config, _cx: SinkContext) -> Result<Self, ConnectorError> {
        let message = format!(
            "cannot serve stream `{}` without a running engine",
            config.stream
        );
        Err(ConnectorError::new(ErrorKind::Internal, message))
    }

    async fn open_in(
        config: Self::Config,
        cx: SinkContext,
        host: &SinkHost,
    ) -> Result<Self, ConnectorError> {
        Ok(Self {
            broadcast: host.broadcasts.offer(config.broadcast_options()?, &cx)?,
            config,
            reported_no_reader: false,
        })
    }

    /// There is no server to probe. A name conflict is detected when the stream is registered.
    async fn probe(_config: &Self::Config) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        let is_unauthenticated = config.auth_token.is_none();
        let text = "anyone who can reach a node can read the stream. Set `auth_token`";
        Ok(is_unauthenticated
            .then(|| PreflightFinding::new(FindingSeverity::Warning, text))
            .into_iter()
            .collect())
    }
}
