//! The `sse` source, which reads an event stream and resumes after the last event ID.

pub(crate) mod config;
pub(crate) mod parser;

use std::time::Duration;

use async_trait::async_trait;
use hermod_connectors_kit::connection::{
    identity::RequestAuthenticator,
    message_queue::PositionedMessages,
    relay::{RelaySender, SourceRelay},
    web::{LimitedBody, SecretRedactor, default_table, display_url, request_source},
};
use hermod_sdk::{
    ConnectorError, ConnectorLocality, ConnectorSpec, ConnectorStability, DeliveryGuarantee,
    ErrorKind, FindingSeverity, Message, Position, PreflightFinding, ReadLimit, ReadOutcome,
    SinkDurability, Source, SourceConnector, SourceContext, SourceReport, Text, TypedPosition,
};
use jiff::Timestamp;
use reqwest::{
    Client, Response, StatusCode,
    header::{ACCEPT, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue},
};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};
use url::Url;

use super::SseSourceConfig;
use crate::http::response_error;
use parser::{ParsedSseEvent, SseEventParser};

const LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");
/// Reconnection delay, unless the server specifies one.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Maximum reconnection delay that the server can request.
const RETRY_DELAY_MAX: Duration = Duration::from_hours(1);
/// Maximum number of bytes read from an error response.
const ERROR_BODY_BYTES_MAX: usize = 64 << 10;
/// How long the response headers may take, beyond connecting, unless `idle_timeout_ms` is set.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a check or sample waits for events.
const SAMPLE_TIMEOUT: Duration = Duration::from_secs(3);
/// Warning for a stream that cannot be resumed.
const NO_IDS_WARNING: &str = "the events have no IDs, so events sent while the connection is down or the workflow is stopped are lost";

/// The position of an `sse` source.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SsePosition {
    /// Number of events read.
    pub(crate) number: u64,
    /// ID of the last event that had one, from which the stream resumes.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) last_id: String,
}

impl TypedPosition for SsePosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        self.number >= other.number
    }
}

/// Reads a stream of server-sent events.
pub struct SseSource(SourceRelay<SsePosition>);

/// How a connection ended.
enum SseConnectionEnd {
    /// The connection closed and should be reopened.
    Closed,
    /// The server indicated that there will be no more events.
    Finished,
    /// The source was dropped.
    ReceiverDropped,
}

struct SseListener {
    config: SseSourceConfig,
    client: Client,
    authenticator: RequestAuthenticator,
    url: Url,
    credentials: SecretRedactor,
    table: Text,
    /// ID prefix for events that have no ID, unique to this session.
    session_id: String,
    position: SsePosition,
    retry_delay: Duration,
}

impl SseListener {
    fn open(
        config: &SseSourceConfig,
        stream_position: SsePosition,
        source: &str,
    ) -> Result<Self, ConnectorError> {
        let (url, mut headers) = config.access.open(&config.url)?;
        let authenticator = config.access.authenticator(&url, &mut headers);
        let accept = HeaderValue::from_static("text/event-stream");
        headers.all.insert(ACCEPT, accept);
        Ok(Self {
            client: config.access.client(&url, headers.all, None)?,
            authenticator,
            credentials: headers.credentials,
            table: default_table(&config.url, &url).into(),
            session_id: format!("{source}:{}", Timestamp::now().as_microsecond()),
            url,
            config: config.clone(),
            position: stream_position,
            retry_delay: RETRY_DELAY,
        })
    }

    /// Opens the stream after the last event. Returns `None` if the server indicates that the
    /// stream has ended.
    async fn connect(&self) -> Result<Option<Response>, ConnectorError> {
        // Some services send their response headers only with the first event or keep-alive.
        let limit = self
            .config
            .idle_timeout_ms
            .map_or(RESPONSE_TIMEOUT, Duration::from_millis)
            + Duration::from_millis(self.config.access.connect_timeout_ms);
        timeout(limit, self.request()).await.unwrap_or_else(|_| {
            let message = format!("`{}` did not respond within {} ms", display_url(&self.url), limit.as_millis());
            Err(ConnectorError::new(ErrorKind::Unavailable, message)
                .with_remedy("if the service responds only with its first event, set `idle_timeout_ms` above the longest gap between events"))
        })
    }

    async fn request(&self) -> Result<Option<Response>, ConnectorError> {
        let mut request = self.client.get(self.url.clone());
        if !self.position.last_id.is_empty() {
            let id = HeaderValue::from_bytes(self.position.last_id.as_bytes());
            let id = id.map_err(|error| {
                let message = format!("cannot send the last event ID `{}`", self.position.last_id);
                ConnectorError::new(ErrorKind::Corrupt, message).with_source(error)
            })?;
            request = request.header(LAST_EVENT_ID, id);
        }
        let mut response = self
            .authenticator
            .send(request)
            .await?
            .map_err(|error| self.request_error(error))?;
        let status = response.status();
        if status == StatusCode::NO_CONTENT {
            return Ok(None);
        }
        if !status.is_success() {
            let body = LimitedBody::read(&mut response, ERROR_BODY_BYTES_MAX).await;
            let body = body.map_err(|error| self.request_error(error))?;
            let request = format!("`GET {}`", display_url(&self.url));
            let status_error = response_error(
                &request,
                status,
                response.headers(),
                body,
                &self.credentials,
            );
            return Err(status_error);
        }
        let media_type = media_type(response.headers());
        if media_type != "text/event-stream" {
            let message = format!(
                "`{}` responded with `{media_type}`, which is not an event stream",
                display_url(&self.url)
            );
            return Err(
                ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(
                    "set `url` to an event stream, or use the `http` source for other responses",
                ),
            );
        }
        Ok(Some(response))
    }

    fn request_error(&self, error: reqwest::Error) -> ConnectorError {
        let message = format!(
            "cannot open the event stream at `{}`",
            display_url(&self.url)
        );
        ConnectorError::new(
            hermod_connectors_kit::connection::proxy::connect_error_kind(&error),
            message,
        )
        .denied()
        .with_source(request_source(error))
    }

    async fn run(mut self, sender: RelaySender<SsePosition>) {
        let end = loop {
            match self.listen(&sender).await {
                Ok(SseConnectionEnd::Closed) => {
                    sender.set_phase("waiting to reconnect");
                    sleep(self.retry_delay).await;
                }
                Ok(SseConnectionEnd::Finished) => break Ok(()),
                Ok(SseConnectionEnd::ReceiverDropped) => return,
                Err(error) => {
                    let wait = error.retry_after().unwrap_or(self.retry_delay);
                    break Err(error.with_retry_after(wait));
                }
            }
        };
        sender.finish(end).await;
    }

    async fn listen(
        &mut self,
        sender: &RelaySender<SsePosition>,
    ) -> Result<SseConnectionEnd, ConnectorError> {
        sender.set_phase("connecting");
        let Some(mut response) = self.connect().await? else {
            return Ok(SseConnectionEnd::Finished);
        };
        sender.set_phase("listening");
        let mut parser =
            SseEventParser::new(self.position.last_id.clone(), self.config.event_bytes_max);
        let idle_timeout = self.config.idle_timeout_ms.map(Duration::from_millis);
        loop {
            let chunk = response.chunk();
            let chunk = match idle_timeout {
                Some(idle_timeout) => timeout(idle_timeout, chunk).await.unwrap_or(Ok(None)),
                None => chunk.await,
            };
            // Servers close streams routinely. It is an outage only if reconnecting fails.
            let Ok(Some(bytes)) = chunk else {
                return Ok(SseConnectionEnd::Closed);
            };
            let events = parser.feed(&bytes);
            if let Some(retry) = parser.retry {
                self.retry_delay = retry.min(RETRY_DELAY_MAX);
            }
            let mut messages = PositionedMessages::with_capacity(events.len());
            for event in events {
                self.position.number += 1;
                self.position.last_id.clone_from(&event.last_id);
                if self.matches_filter(&event) {
                    messages.push(self.message(event), self.position.clone());
                }
            }
            if !messages.is_empty() {
                let has_ids = !self.position.last_id.is_empty();
                sender.set_warning((!has_ids).then(|| NO_IDS_WARNING.to_owned()));
            }
            if !sender.send(messages).await {
                return Ok(SseConnectionEnd::ReceiverDropped);
            }
        }
    }

    fn matches_filter(&self, event: &ParsedSseEvent) -> bool {
        let names = &self.config.events;
        names.is_empty() || names.contains(&event.name)
    }

    fn message(&self, event: ParsedSseEvent) -> Message {
        let id = if event.has_id && !event.last_id.is_empty() {
            format!("{}:{}", self.table, event.last_id)
        } else {
            format!("{}:{}", self.session_id, self.position.number)
        };
        let mut message = if event.is_too_long {
            let limit = self.config.event_bytes_max;
            let reason = format!(
                "event `{id}` is longer than {limit} bytes and was discarded. Raise `event_bytes_max`"
            );
            hermod_connectors_kit::unreadable::placeholder(id, self.table.clone(), reason)
        } else {
            Message::new(id, event.data).with_table(self.table.clone())
        };
        message.metadata.set("sse_event", event.name);
        if event.has_id {
            message.metadata.set("sse_id", event.last_id);
        }
        message
    }
}

fn media_type(headers: &HeaderMap) -> String {
    let text = headers
        .get(CONTENT_TYPE)
        .and_then(|text| text.to_str().ok());
    let text = text.unwrap_or_default().split(';').next();
    text.unwrap_or_default().trim().to_ascii_lowercase()
}

#[async_trait]
impl Source for SseSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        self.0.read(limit).await
    }

    fn mark_each(&mut self, enabled: bool) {
        self.0.mark_each(enabled);
    }

    /// Does nothing: the protocol has no acknowledgments.
    async fn acknowledge(&mut self, _position: &Position) -> Result<(), ConnectorError> {
        Ok(())
    }

    async fn close(&mut self) -> Result<(), ConnectorError> {
        self.0.close().await;
        Ok(())
    }

    fn report(&self) -> SourceReport {
        self.0.report()
    }
}

#[async_trait]
impl SourceConnector for SseSource {
    const SPEC: ConnectorSpec = ConnectorSpec {
        kind: "sse",
        title: "Server-sent events",
        summary: "Reads server-sent events over HTTP and resumes after the last event if the events have IDs.",
        stability: ConnectorStability::Experimental,
        locality: ConnectorLocality::Any,
        confirms: SinkDurability::Durable,
        repeats: DeliveryGuarantee::AtLeastOnce,
        rereadable: true,
        partial: false,
    };
    type Config = SseSourceConfig;
    type At = SsePosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let stream_position = position.map(|position| position.decode()).transpose()?;
        let name = format!("{}/{}", cx.workflow, cx.source);
        let listener = SseListener::open(&config, stream_position.unwrap_or_default(), &name)?;
        let run = |sender| listener.run(sender);
        Ok(Self(SourceRelay::start(cx.generation, |_| true, run)))
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        let listener = SseListener::open(config, SsePosition::default(), "")?;
        listener.connect().await.map(drop)
    }

    async fn check(config: &Self::Config) -> Result<Vec<PreflightFinding>, ConnectorError> {
        let events = sample_events(config, 1).await?;
        let Some(event) = events.first() else {
            let text = "no events arrived during the check";
            return Ok(vec![PreflightFinding::new(FindingSeverity::Note, text)]);
        };
        let name = event.metadata.get("sse_event").map_or("", |name| &**name);
        let mut findings = vec![PreflightFinding::new(
            FindingSeverity::Note,
            format!(
                "received an event of type `{name}` with {} bytes",
                event.payload.size()
            ),
        )];
        if event
            .metadata
            .get("sse_id")
            .is_none_or(hermod_sdk::Text::is_empty)
        {
            findings.push(PreflightFinding::new(
                FindingSeverity::Warning,
                NO_IDS_WARNING,
            ));
        }
        Ok(findings)
    }

    async fn discover(config: &Self::Config) -> Result<Vec<hermod_sdk::Dataset>, ConnectorError> {
        let listener = SseListener::open(config, SsePosition::default(), "")?;
        Ok(vec![hermod_sdk::Dataset::new("stream", "", listener.table)])
    }

    async fn sample(
        config: &Self::Config,
        _dataset: &hermod_sdk::Dataset,
        messages: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        sample_events(config, messages).await
    }
}

/// Returns up to `count` events that arrive within a short time.
async fn sample_events(
    config: &SseSourceConfig,
    count: usize,
) -> Result<Vec<Message>, ConnectorError> {
    let listener = SseListener::open(config, SsePosition::default(), "sample")?;
    let mut relay = SourceRelay::start(0, |_| false, |sender| listener.run(sender));
    let mut events = Vec::new();
    let collect = async {
        while events.len() < count {
            let limit = ReadLimit {
                messages: count - events.len(),
                bytes: usize::MAX,
            };
            match relay.read(limit).await? {
                ReadOutcome::Batch(batch) => events.extend(batch.messages),
                ReadOutcome::End => break,
            }
        }
        Ok::<_, ConnectorError>(())
    };
    timeout(SAMPLE_TIMEOUT, collect).await.unwrap_or(Ok(()))?;
    relay.close().await;
    Ok(events)
}
