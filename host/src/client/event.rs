//! Reads the server-sent event stream.

use std::ops::ControlFlow;

use hermod_api::ErrorCode;
use serde_json::Value;

use super::{ApiRequestBuilder, problem::ServerErrorResponse};
use crate::error::CommandError;

/// Maximum size of an event.
const EVENT_BYTES_MAX: usize = 16 << 20;

/// A server-sent event.
#[derive(Debug, PartialEq)]
pub struct ServerSentEvent {
    /// `status`, `gone`, …
    pub name: String,
    /// The event's JSON data.
    pub data: Value,
}

impl ApiRequestBuilder<'_> {
    /// Passes events to `on_event` until it breaks.
    ///
    /// # Errors
    /// Fails if the stream cannot be opened or the server closes it.
    pub fn events(
        self,
        mut on_event: impl FnMut(ServerSentEvent) -> ControlFlow<()>,
    ) -> Result<(), CommandError> {
        self.client.runtime.block_on(self.listen(&mut on_event))
    }

    async fn listen(
        &self,
        on_event: &mut dyn FnMut(ServerSentEvent) -> ControlFlow<()>,
    ) -> Result<(), CommandError> {
        let mut response = self.open().await?;
        let (status, headers) = (response.status(), response.headers().clone());
        if !status.is_success() {
            let mut bytes = Vec::new();
            while let Ok(Some(chunk)) = response.chunk().await {
                bytes.extend_from_slice(&chunk);
                if bytes.len() > EVENT_BYTES_MAX {
                    break;
                }
            }
            let error_response = ServerErrorResponse {
                server: &self.client.server,
                status,
                headers: &headers,
                body: serde_json::from_slice(&bytes).unwrap_or(Value::Null),
            };
            return Err(error_response.into_failure(None));
        }
        let mut parser = EventStreamParser::default();
        while let Some(chunk) = response
            .chunk()
            .await
            .map_err(|error| self.transport_failure(&error))?
        {
            parser.bytes.extend_from_slice(&chunk);
            while let Some(event) = parser.next_event() {
                if on_event(event).is_break() {
                    return Ok(());
                }
            }
            if parser.bytes.len() > EVENT_BYTES_MAX {
                break;
            }
        }
        let message = format!("`{}` closed the event stream", self.client.server);
        Err(CommandError::new(ErrorCode::Control, message)
            .with_hint("try again; the node was stopped, or you no longer have access"))
    }
}

/// Buffers received bytes until they form a complete event.
#[derive(Default)]
struct EventStreamParser {
    bytes: Vec<u8>,
}

impl EventStreamParser {
    /// Returns the next complete event, skipping keep-alives and unrecognized blocks.
    fn next_event(&mut self) -> Option<ServerSentEvent> {
        loop {
            let end = self.bytes.windows(2).position(|pair| pair == b"\n\n")?;
            let block: Vec<u8> = self.bytes.drain(..end + 2).collect();
            let text = String::from_utf8_lossy(&block);
            let field = |name: &str| text.lines().find_map(|line| line.strip_prefix(name));
            let (Some(name), Some(data)) = (field("event: "), field("data: ")) else {
                continue;
            };
            if let Ok(data) = serde_json::from_str(data) {
                let name = name.to_owned();
                return Some(ServerSentEvent { name, data });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn parses_events_across_any_chunk_boundary() {
        let text = "event: status\ndata: [1]\n\n: alive\n\nevent: gone\ndata: [\"a\"]\n\n";
        for split_at in 0..text.len() {
            let mut parser = EventStreamParser::default();
            let mut events = Vec::new();
            for part in [&text[..split_at], &text[split_at..]] {
                parser.bytes.extend_from_slice(part.as_bytes());
                events.extend(std::iter::from_fn(|| parser.next_event()));
            }
            let names: Vec<_> = events.iter().map(|event| event.name.as_str()).collect();
            assert_eq!(names, ["status", "gone"], "{split_at}");
            assert_eq!(events[1].data, json!(["a"]));
        }
    }
}
