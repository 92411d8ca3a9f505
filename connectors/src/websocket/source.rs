//! The source `websocket`: what the other side sends while we listen.

use async_trait::async_trait;
use hermod_sdk::{
    Confirms, ConnectorConfig, ConnectorError, Finding, Locality, Message, Position, Problems,
    Read, ReadLimit, Repeats, Resumes, Source, SourceConnector, SourceContext, SourceReport,
    SourceTerms, Spec, Stability, Text, TypedPosition, Weight,
};
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite;

use super::{access::WebSocketAccess, link::Link};
use crate::connection::{
    relay::{Outlet, Relay},
    steps::Steps,
};

/// Most bytes of messages that wait for the workflow while the connection is kept alive; beyond that the other side has to wait.
const WAITING_BYTES_MAX: usize = 8 << 20;

/// Configuration of the source `websocket`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(extend("additionalProperties" = false))]
#[non_exhaustive]
pub struct WebSocketConfig {
    /// How the other side is reached. Not durable: what it sends while the workflow does not run, or the connection is away, is gone.
    #[serde(flatten)]
    pub access: WebSocketAccess,
    /// Messages that are sent once the connection is there, such as a subscription: text as it is, anything else as JSON.
    #[serde(default)]
    pub subscribe: Vec<Value>,
}

impl WebSocketConfig {
    /// Returns the defaults for an address.
    pub fn new(url: impl Into<String>) -> Self {
        Self {
            access: WebSocketAccess::new(url),
            subscribe: Vec::new(),
        }
    }

    async fn connect(&self) -> Result<Link, ConnectorError> {
        let mut link = Link::open(&self.access).await?;
        for message in &self.subscribe {
            let text = match message {
                Value::String(text) => text.clone(),
                document => document.to_string(),
            };
            link.send(tungstenite::Message::text(text)).await?;
        }
        Ok(link)
    }
}

impl ConnectorConfig for WebSocketConfig {
    fn check(&self, problems: &mut Problems) {
        self.access.check(problems);
    }

    fn example() -> Value {
        json!({
            "url": "wss://stream.example.com/prices",
            "subscribe": [{"op": "subscribe", "channel": "eur"}],
        })
    }
}

/// How many messages had come since the source began to listen. Nothing can be read again from there; it only tells later
/// messages from earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct WebSocketPosition {
    /// When the source began to listen, in microseconds since 1970.
    pub since_us: i64,
    /// Number of the message since then.
    pub number: u64,
}

impl TypedPosition for WebSocketPosition {
    const VERSION: u16 = 1;

    fn covers(&self, other: &Self) -> bool {
        self >= other
    }
}

/// Listens to the other side.
pub struct WebSocketSource(Relay<WebSocketPosition>);

struct Listener {
    link: Link,
    place: WebSocketPosition,
    name: String,
    table: Text,
}

impl Listener {
    async fn run(mut self, outlet: Outlet<WebSocketPosition>) {
        outlet.tell("listens");
        let mut waiting = Steps::default();
        let error = loop {
            tokio::select! {
                biased;
                room = outlet.room(), if !waiting.is_empty() => match room {
                    Some(room) => room.fill(std::mem::take(&mut waiting)),
                    // Nobody wants messages.
                    None => return self.link.close().await,
                },
                next = self.link.next(), if waiting.bytes() < WAITING_BYTES_MAX => match next {
                    Ok(message) => {
                        let message = self.take(message);
                        waiting.push(message, self.place);
                    }
                    Err(error) => break error,
                },
            }
        };
        // I13: the protocol ends the connection at such a message. A dead letter records that it was lost.
        if let Some(what) = self.link.unreadable.take() {
            let id = self.next_id();
            let reason = format!("message `{id}` cannot be read: {what}");
            waiting.push(
                crate::unreadable::placeholder(id, self.table.clone(), reason),
                self.place,
            );
        }
        outlet.give(waiting).await;
        outlet.end(Err(error)).await;
    }

    fn take(&mut self, message: tungstenite::Message) -> Message {
        Message::new(self.next_id(), message.into_data()).with_table(self.table.clone())
    }

    fn next_id(&mut self) -> String {
        self.place.number += 1;
        let WebSocketPosition { since_us, number } = self.place;
        format!("{}:{since_us}.{number}", self.name)
    }
}

#[async_trait]
impl Source for WebSocketSource {
    async fn read(&mut self, limit: ReadLimit) -> Result<Read, ConnectorError> {
        self.0.read(limit).await
    }

    fn mark_each(&mut self, each: bool) {
        self.0.mark_each(each);
    }

    async fn acknowledge(&mut self, _position: &Position) -> Result<(), ConnectorError> {
        // Nobody waits for it.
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
impl SourceConnector for WebSocketSource {
    const SPEC: Spec = Spec {
        kind: "websocket",
        title: "WebSocket (not durable)",
        summary: "Listens to a WebSocket as a client. Not durable: what is sent while nobody listens is gone.",
        stability: Stability::Experimental,
        locality: Locality::Any,
        confirms: Confirms::Accepted,
        repeats: Repeats::AtLeastOnce,
        rereadable: false,
        partial: false,
    };
    type Config = WebSocketConfig;
    type At = WebSocketPosition;

    async fn open(
        config: Self::Config,
        position: Option<Position>,
        cx: SourceContext,
    ) -> Result<Self, ConnectorError> {
        let earlier = position.map(|position| position.decode::<WebSocketPosition>());
        let earlier = earlier.transpose()?.map_or(0, |place| place.since_us);
        let listener = Listener {
            link: config.connect().await?,
            place: WebSocketPosition {
                // A clock may be put back.
                since_us: Timestamp::now().as_microsecond().max(earlier + 1),
                number: 0,
            },
            name: format!("{}/{}", cx.workflow, cx.source),
            table: config.access.table(),
        };
        let run = |outlet| listener.run(outlet);
        Ok(Self(Relay::start(cx.generation, |_| true, run)))
    }

    async fn probe(config: &Self::Config) -> Result<(), ConnectorError> {
        let link = Link::open(&config.access).await?;
        link.close().await;
        Ok(())
    }

    fn terms(_config: &Self::Config) -> SourceTerms {
        SourceTerms::of(&Self::SPEC).resumes(Resumes::Never)
    }

    async fn check(config: &Self::Config) -> Result<Vec<Finding>, ConnectorError> {
        Self::probe(config).await?;
        let text = "what is sent while the workflow does not listen is gone";
        Ok(vec![Finding::new(Weight::Warning, text)])
    }
}
