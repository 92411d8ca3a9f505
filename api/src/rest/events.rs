//! The event stream of workflow statuses and log lines.

use std::{collections::VecDeque, sync::Arc};

use bytes::Bytes;
use hermod_storage::registry::AccessRole;
use serde::Serialize;
use tokio::time::Instant;

use super::{
    connectors::{level, log_view},
    context::ApiContext,
    request::{ApiRequest, ApiResponse},
    status_cache::{SentStatusTracker, StatusCacheEntry},
    stream::{self, EventProducer, StreamControl, event},
    workflow::redact::Redact,
};
use crate::{
    LogLevel, LogRing,
    http::problem::HttpProblem,
    log_ring::{LogPage, LogView},
};

/// Maximum number of log lines sent at once. The rest are reported as missed.
const MAX_LOG_LINES: usize = 200;

struct StatusEventProducer {
    ring: LogRing,
    level: LogLevel,
    /// The workflow that the stream is restricted to, and its status cache.
    workflow: Option<(String, Arc<StatusCacheEntry>)>,
    with_logs: bool,
    view: LogView,
    next_line: u64,
    tracker: SentStatusTracker,
}

pub(crate) async fn open(
    context: Arc<ApiContext>,
    request: ApiRequest,
) -> Result<ApiResponse, HttpProblem> {
    let ring = context.platform.cluster.logs();
    let workflow = request.query_param("workflow");
    let producer = StatusEventProducer {
        level: level(&request),
        workflow: workflow.map(|id| (id.to_owned(), context.status_cache.entry(id))),
        with_logs: request.query_flag("logs"),
        view: log_view(&request),
        next_line: ring.next(),
        ring,
        tracker: SentStatusTracker::default(),
    };
    // I10: a stream with error details is closed if its client is demoted to Viewer.
    let role = if producer.view.may_see_payloads {
        AccessRole::Editor
    } else {
        AccessRole::Viewer
    };
    stream::open(context, request, role, producer)
}

impl EventProducer for StatusEventProducer {
    async fn poll_events(
        &mut self,
        context: &ApiContext,
        events: &mut VecDeque<Bytes>,
    ) -> StreamControl {
        let statuses = match &self.workflow {
            Some((id, cache)) => {
                context
                    .status_cache
                    .for_workflow(&context.platform, id, cache)
                    .await
            }
            None => context.status_cache.all(&context.platform).await,
        };
        let delta = self.tracker.delta(&statuses, Instant::now());
        if delta.is_first || !delta.statuses.is_empty() {
            events.push_back(self.event("status", &delta.statuses));
        }
        if !delta.removed.is_empty() {
            events.push_back(event("gone", &delta.removed));
        }
        if self.with_logs {
            if self.view.has_all_nodes {
                context.platform.cluster.collect_logs().await;
            }
            self.poll_logs(events);
        }
        StreamControl::Continue
    }
}

impl StatusEventProducer {
    /// Builds an event from `items`, redacted according to the client's role.
    fn event<T: Clone + Redact + Serialize>(&self, name: &str, items: &[&T]) -> Bytes {
        if self.view.may_see_payloads {
            return event(name, &items);
        }
        let mut items: Vec<T> = items.iter().copied().cloned().collect();
        items.redact();
        event(name, &items)
    }

    fn poll_logs(&mut self, events: &mut VecDeque<Bytes>) {
        let LogPage {
            lines,
            next,
            missed,
        } = self.ring.read(self.next_line, MAX_LOG_LINES, self.view);
        self.next_line = next;
        if missed > 0 {
            events.push_back(event("missed", &missed));
        }
        let workflow_filter = self.workflow.as_ref().map(|(id, _)| id);
        let is_selected = |line: &&crate::LogLine| {
            let workflow_matches =
                workflow_filter.is_none() || line.workflow.as_ref() == workflow_filter;
            line.level >= self.level && workflow_matches
        };
        let lines: Vec<_> = lines.iter().filter(is_selected).collect();
        if !lines.is_empty() {
            events.push_back(event("logs", &lines));
        }
    }
}
