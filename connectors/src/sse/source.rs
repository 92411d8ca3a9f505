//! The source `sse`: events of a stream, from behind the last one on.

use std::time::Duration;

use async_trait::async_trait;
use hermod_sdk::{
    Confirms, ConnectorError, ErrorKind, Finding, Locality, Message, Position, Read, ReadLimit,
    Repeats, Source, SourceConnector, SourceContext, SourceReport, Spec, Stability, Text,
    TypedPosition, Weight,
};
use jiff::Timestamp;
use reqwest::{
    Client, Response, StatusCode,
    header::{ACCEPT, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue},
};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};
use url::Url;

use super::{
    SseSourceConfig,
    parser::{Event, Parser},
};
use crate::{
    connection::{
        relay::{Outlet, Relay},
        steps::Steps,
        web::{Body, Credentials, last_part, shown, why},
    },
    http::refusal,
};

const LAST_EVENT_ID: HeaderName = HeaderName::from_static("last-event-id");
/// Wait before connecting again, unless the service says another one.
const RETRY: Duration = Duration::from_secs(1);
/// Longest wait that the service can ask for.
const RETRY_MAX: Duration = Duration::from_hours(1);
/// How much of a refusal is read.
const REFUSAL_BYTES_MAX: usize = 64 << 10;
/// How long the response headers may take, beyond connecting, unless `idle_timeout_ms` is set.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a check waits for an event to look at.
const LOOK: Duration = Duration::from_secs(3);
/// What people are told where nothing can be asked for again.
const NO_IDS: &str = "the events have no ids: what is sent while the connection is away, or the workflow does not run, is gone";

/// Where a source `sse` stands.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SsePosition {
    /// How many events were read.
    pub(super) number: u64,
    /// Id of the last event that had one. Behind it the stream begins again.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(super) last_id: String,
}

impl TypedPosition for SsePosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        self.number >= other.number
    }
}

/// Listens to a stream of events.
pub struct SseSource(Relay<SsePosition>);

/// How a stream ended.
enum End {
    /// It is to be opened again.
    Closed,
    /// The service says that there will be no more.
    Over,
    /// Nobody wants events.
    Unwanted,
}

struct Listener {
    config: SseSourceConfig,
    client: Client,
    url: Url,
    credentials: Credentials,
    table: Text,
    /// Makes ids for events that have none, which no other opening gives.
    opening: String,
    place: SsePosition,
    retry: Duration,
}

impl Listener {
    fn open(
        config: &SseSourceConfig,
        place: SsePosition,
        source: &str,
    ) -> Result<Self, ConnectorError> {
        let (url, mut headers) = config.access.open(&config.url)?;
        let accept = HeaderValue::from_static("text/event-stream");
        headers.all.insert(ACCEPT, accept);
        Ok(Self {
            client: config.access.client(&url, headers.all, None)?,
            credentials: headers.credentials,
            table: last_part(&url).into(),
            opening: format!("{source}:{}", Timestamp::now().as_microsecond()),
            url,
            config: config.clone(),
            place,
            retry: RETRY,
        })
    }

    /// Opens the stream behind the last event; nothing where the service says that there is none any more.
    async fn connect(&self) -> Result<Option<Response>, ConnectorError> {
        // Some services send their response headers only with the first event or keep-alive.
        let limit = self
            .config
            .idle_timeout_ms
            .map_or(RESPONSE_TIMEOUT, Duration::from_millis)
            + Duration::from_millis(self.config.access.connect_timeout_ms);
        timeout(limit, self.request()).await.unwrap_or_else(|_| {
            let message = format!("`{}` did not respond within {} ms", shown(&self.url), limit.as_millis());
            Err(ConnectorError::new(ErrorKind::Unavailable, message)
                .with_mend("if the service responds only with its first event, set `idle_timeout_ms` above the longest gap between events"))
        })
    }

    async fn request(&self) -> Result<Option<Response>, ConnectorError> {
        let mut request = self.client.get(self.url.clone());
        if !self.place.last_id.is_empty() {
            let id = HeaderValue::from_bytes(self.place.last_id.as_bytes());
            let id = id.map_err(|error| {
                let message = format!("the last id `{}` cannot be sent", self.place.last_id);
                ConnectorError::new(ErrorKind::Corrupt, message).with_source(error)
            })?;
            request = request.header(LAST_EVENT_ID, id);
        }
        let mut response = request.send().await.map_err(|error| self.lost(error))?;
        let status = response.status();
        if status == StatusCode::NO_CONTENT {
            return Ok(None);
        }
        if !status.is_success() {
            let body = Body::read(&mut response, REFUSAL_BYTES_MAX).await;
            let body = body.map_err(|error| self.lost(error))?;
            let request = format!("`GET {}`", shown(&self.url));
            let told = refusal(
                &request,
                status,
                response.headers(),
                body,
                &self.credentials,
            );
            return Err(told);
        }
        let media_type = media_type(response.headers());
        if media_type != "text/event-stream" {
            let message = format!(
                "`{}` answers with `{media_type}`, which is no stream of events",
                shown(&self.url)
            );
            return Err(ConnectorError::new(ErrorKind::Auth, message)
                .with_mend("set `url` to the stream; the source `http` reads other answers"));
        }
        Ok(Some(response))
    }

    fn lost(&self, error: reqwest::Error) -> ConnectorError {
        let message = format!("no stream from `{}`", shown(&self.url));
        ConnectorError::new(crate::connection::proxy::failure_kind(&error), message)
            .with_source(why(error))
    }

    async fn run(mut self, outlet: Outlet<SsePosition>) {
        let end = loop {
            match self.listen(&outlet).await {
                Ok(End::Closed) => {
                    outlet.tell("waits to connect again");
                    sleep(self.retry).await;
                }
                Ok(End::Over) => break Ok(()),
                Ok(End::Unwanted) => return,
                Err(error) => {
                    let wait = error.retry_after().unwrap_or(self.retry);
                    break Err(error.with_retry_after(wait));
                }
            }
        };
        outlet.end(end).await;
    }

    async fn listen(&mut self, outlet: &Outlet<SsePosition>) -> Result<End, ConnectorError> {
        outlet.tell("connects");
        let Some(mut response) = self.connect().await? else {
            return Ok(End::Over);
        };
        outlet.tell("listens");
        let mut parser = Parser::new(self.place.last_id.clone(), self.config.event_bytes_max);
        let idle = self.config.idle_timeout_ms.map(Duration::from_millis);
        loop {
            let next = response.chunk();
            let next = match idle {
                Some(idle) => timeout(idle, next).await.unwrap_or(Ok(None)),
                None => next.await,
            };
            // A service ends its streams now and then; that is no outage unless it cannot be reached again.
            let Ok(Some(bytes)) = next else {
                return Ok(End::Closed);
            };
            let events = parser.feed(&bytes);
            if let Some(retry) = parser.retry {
                self.retry = retry.min(RETRY_MAX);
            }
            let mut steps = Steps::with_capacity(events.len());
            for event in events {
                self.place.number += 1;
                self.place.last_id.clone_from(&event.last_id);
                if self.is_wanted(&event) {
                    steps.push(self.message(event), self.place.clone());
                }
            }
            if !steps.is_empty() {
                let has_ids = !self.place.last_id.is_empty();
                outlet.warn((!has_ids).then(|| NO_IDS.to_owned()));
            }
            if !outlet.give(steps).await {
                return Ok(End::Unwanted);
            }
        }
    }

    fn is_wanted(&self, event: &Event) -> bool {
        let names = &self.config.events;
        names.is_empty() || names.contains(&event.name)
    }

    fn message(&self, event: Event) -> Message {
        let id = if event.has_id && !event.last_id.is_empty() {
            format!("{}:{}", self.table, event.last_id)
        } else {
            format!("{}:{}", self.opening, self.place.number)
        };
        let mut message = if event.is_too_long {
            let limit = self.config.event_bytes_max;
            let reason = format!(
                "event `{id}` is longer than {limit} bytes and was discarded; raise `event_bytes_max`"
            );
            crate::unreadable::placeholder(id, self.table.clone(), reason)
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
    async fn read(&mut self, limit: ReadLimit) -> Result<Read, ConnectorError> {
        self.0.read(limit).await
    }

    fn mark_each(&mut self, each: bool) {
        self.0.mark_each(each);
    }

    /// The service is not told what was read.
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
    const SPEC: Spec = Spec {
        kind: "sse",
        title: "Server-sent events",
        summary: "Listens to a stream of events over HTTP, and goes on behind the last one if they have ids.",
        stability: Stability::Experimental,
        locality: Locality::Any,
        confirms: Confirms::Durable,
        repeats: Repeats::AtLeastOnce,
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
        let place = position.map(|position| position.decode()).transpose()?;
        let name = format!("{}/{}", cx.workflow, cx.source);
        let listener = Listener::open(&config, place.unwrap_or_default(), &name)?;
        let run = |outlet| listener.run(outlet);
        Ok(Self(Relay::start(cx.generation, |_| true, run)))
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        let listener = Listener::open(config, SsePosition::default(), "")?;
        listener.connect().await.map(drop)
    }

    async fn check(config: &Self::Config) -> Result<Vec<Finding>, ConnectorError> {
        let found = first(config, 1).await?;
        let Some(event) = found.first() else {
            let text = "no event came while the check was listening";
            return Ok(vec![Finding::new(Weight::Note, text)]);
        };
        let name = event.metadata.get("sse_event").map_or("", |name| &**name);
        let mut findings = vec![Finding::new(
            Weight::Note,
            format!("an event `{name}` came with {} bytes", event.payload.size()),
        )];
        if event.metadata.get("sse_id").is_none_or(|id| id.is_empty()) {
            findings.push(Finding::new(Weight::Warning, NO_IDS));
        }
        Ok(findings)
    }

    async fn discover(config: &Self::Config) -> Result<Vec<hermod_sdk::Dataset>, ConnectorError> {
        let listener = Listener::open(config, SsePosition::default(), "")?;
        Ok(vec![hermod_sdk::Dataset::new("stream", "", listener.table)])
    }

    async fn sample(
        config: &Self::Config,
        _dataset: &hermod_sdk::Dataset,
        messages: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        first(config, messages).await
    }
}

/// Returns the next events, as many as come in a short time.
async fn first(config: &SseSourceConfig, count: usize) -> Result<Vec<Message>, ConnectorError> {
    let listener = Listener::open(config, SsePosition::default(), "sample")?;
    let mut relay = Relay::start(0, |_| false, |outlet| listener.run(outlet));
    let mut found = Vec::new();
    let listening = async {
        while found.len() < count {
            let limit = ReadLimit {
                messages: count - found.len(),
                bytes: usize::MAX,
            };
            match relay.read(limit).await? {
                Read::Batch(batch) => found.extend(batch.messages),
                Read::End => break,
            }
        }
        Ok::<_, ConnectorError>(())
    };
    timeout(LOOK, listening).await.unwrap_or(Ok(()))?;
    relay.close().await;
    Ok(found)
}
