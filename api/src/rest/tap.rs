//! Live tap: streams a sample of the messages that pass along an edge.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use bytes::Bytes;
use hermod_storage::registry::AccessRole;
use tokio::time::Instant;

use super::{
    context::ApiContext,
    request::{ApiRequest, ApiResponse},
    stream::{self, EventProducer, StreamControl, event},
};
use crate::{
    http::problem::HttpProblem,
    platform::{PlatformErrorKind, TapCount, TapEnd, TapPollResponse, TapQuery},
};

/// How long the workflow's node may be unresponsive before the tap ends.
const OWNER_TIMEOUT: Duration = Duration::from_secs(10);

struct TapEventProducer {
    workflow: String,
    query: TapQuery,
    /// The response to the first poll, until it has been sent.
    first_response: Option<TapPollResponse>,
    shown: u64,
    last_count: Option<TapCount>,
    deadline: Instant,
    last_response_at: Instant,
}

pub(crate) async fn open(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let workflow = request.id().to_owned();
    context.workflow(&workflow).await?;
    let mut query = TapQuery {
        viewer: uuid::Uuid::new_v4().simple().to_string(),
        edge: request.query_param("edge").unwrap_or_default().to_owned(),
        contains: request
            .query_param("contains")
            .filter(|text| !text.is_empty())
            .map(str::to_owned),
        epoch: None,
    };
    // Poll once before the stream starts, so that errors are returned as HTTP errors.
    let first_response = context.platform.workflows.tap(&workflow, &query).await?;
    query.epoch = Some(first_response.epoch);
    let user = request.caller()?.user.as_str();
    tracing::info!(workflow, edge = query.edge, user, "live tap opened");
    let now = Instant::now();
    let producer = TapEventProducer {
        workflow,
        query,
        first_response: Some(first_response),
        shown: 0,
        last_count: None,
        deadline: now + context.options.tap_duration_max,
        last_response_at: now,
    };
    stream::open(context, request, AccessRole::Editor, producer)
}

impl EventProducer for TapEventProducer {
    async fn poll_events(
        &mut self,
        context: &ApiContext,
        events: &mut VecDeque<Bytes>,
    ) -> StreamControl {
        let now = Instant::now();
        if now >= self.deadline {
            return end("the live tap reached its maximum duration", events);
        }
        let response = match self.first_response.take() {
            Some(first_response) => Ok(first_response),
            None => {
                context
                    .platform
                    .workflows
                    .tap(&self.workflow, &self.query)
                    .await
            }
        };
        match response {
            Ok(response) => {
                self.last_response_at = now;
                self.enqueue(&response, events);
                StreamControl::Continue
            }
            Err(error) => match error.kind {
                PlatformErrorKind::Unavailable | PlatformErrorKind::Unknown
                    if self.last_response_at.elapsed() < OWNER_TIMEOUT =>
                {
                    StreamControl::Continue
                }
                _ => end(&error.message, events),
            },
        }
    }
}

impl TapEventProducer {
    fn enqueue(&mut self, response: &TapPollResponse, events: &mut VecDeque<Bytes>) {
        self.shown += response.messages.len() as u64;
        if !response.messages.is_empty() {
            events.push_back(event("messages", &response.messages));
        }
        let count = TapCount {
            seen: response.seen,
            shown: self.shown,
            dropped: response.dropped,
        };
        if self.last_count != Some(count) {
            self.last_count = Some(count);
            events.push_back(event("count", &count));
        }
    }
}

fn end(reason: &str, events: &mut VecDeque<Bytes>) -> StreamControl {
    let reason = reason.to_owned();
    events.push_back(event("end", &TapEnd { reason }));
    StreamControl::End
}
