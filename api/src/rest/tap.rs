//! Live tap: streams a sample of the messages that pass along an edge.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use bytes::Bytes;
use hermod_storage::{ObjectKind, registry::AccessRole};
use tokio::time::Instant;

use super::{
    ApiContext,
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
    first: Option<TapPollResponse>,
    shown: u64,
    last_count: Option<TapCount>,
    deadline: Instant,
    last_response: Instant,
}

pub(crate) async fn open(
    shared: Arc<ApiContext>,
    call: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let workflow = call.id().to_owned();
    shared.registry.get(ObjectKind::Workflow, &workflow).await?;
    let mut query = TapQuery {
        viewer: uuid::Uuid::new_v4().simple().to_string(),
        edge: call.query_param("edge").unwrap_or_default().to_owned(),
        contains: call
            .query_param("contains")
            .filter(|text| !text.is_empty())
            .map(str::to_owned),
        epoch: None,
    };
    // Poll once before the stream starts, so that errors are returned as HTTP errors.
    let first = shared.platform.workflows.tap(&workflow, &query).await?;
    query.epoch = Some(first.epoch);
    let user = call.caller()?.user.as_str();
    tracing::info!(workflow, edge = query.edge, user, "live tap opened");
    let now = Instant::now();
    let viewer = TapEventProducer {
        workflow,
        query,
        first: Some(first),
        shown: 0,
        last_count: None,
        deadline: now + shared.options.tap_duration_max,
        last_response: now,
    };
    stream::open(shared, call, AccessRole::Editor, viewer)
}

impl EventProducer for TapEventProducer {
    async fn poll_events(
        &mut self,
        shared: &ApiContext,
        events: &mut VecDeque<Bytes>,
    ) -> StreamControl {
        let now = Instant::now();
        if now >= self.deadline {
            return end("the live tap reached its maximum duration", events);
        }
        let tapped = match self.first.take() {
            Some(first) => Ok(first),
            None => {
                shared
                    .platform
                    .workflows
                    .tap(&self.workflow, &self.query)
                    .await
            }
        };
        match tapped {
            Ok(tapped) => {
                self.last_response = now;
                self.enqueue(&tapped, events);
                StreamControl::Continue
            }
            Err(error) => match error.kind {
                PlatformErrorKind::Unavailable | PlatformErrorKind::Unknown
                    if self.last_response.elapsed() < OWNER_TIMEOUT =>
                {
                    StreamControl::Continue
                }
                _ => end(&error.message, events),
            },
        }
    }
}

impl TapEventProducer {
    fn enqueue(&mut self, tapped: &TapPollResponse, events: &mut VecDeque<Bytes>) {
        self.shown += tapped.messages.len() as u64;
        if !tapped.messages.is_empty() {
            events.push_back(event("messages", &tapped.messages));
        }
        let count = TapCount {
            seen: tapped.seen,
            shown: self.shown,
            dropped: tapped.dropped,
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
