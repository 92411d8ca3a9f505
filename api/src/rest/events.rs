//! Events: the status of workflows, and lines of the log.

use std::{collections::VecDeque, sync::Arc};

use bytes::Bytes;
use hermod_storage::registry::AccessRole;
use serde::Serialize;
use tokio::time::Instant;

use super::{
    Shared,
    call::{Call, Reply},
    connectors::level,
    latest::{Kept, Told},
    stream::{self, Next, Teller, event},
    workflow::redact::{Redact, may_see_payloads},
};
use crate::{LogLevel, LogRing, problem::Problem};

/// Lines of the log that are sent at once; more are counted as missed.
const LINES_MAX: usize = 200;

struct News {
    ring: LogRing,
    level: LogLevel,
    /// The only workflow that is told of, and what is known of it.
    workflow: Option<(String, Arc<Kept>)>,
    with_logs: bool,
    may_see_payloads: bool,
    next_line: u64,
    told: Told,
}

pub(crate) async fn open(shared: Arc<Shared>, call: Call) -> Result<Reply, Problem> {
    let ring = shared.platform.logs();
    let workflow = call.text("workflow");
    let news = News {
        level: level(&call),
        workflow: workflow.map(|id| (id.to_owned(), shared.latest.of(id))),
        with_logs: call.flag("logs"),
        may_see_payloads: may_see_payloads(&call),
        next_line: ring.next(),
        ring,
        told: Told::default(),
    };
    // I10: a stream with error details ends when its reader is demoted to Viewer.
    let role = if news.may_see_payloads {
        AccessRole::Editor
    } else {
        AccessRole::Viewer
    };
    stream::open(shared, call, role, news)
}

impl Teller for News {
    async fn look(&mut self, shared: &Shared, news: &mut VecDeque<Bytes>) -> Next {
        let statuses = match &self.workflow {
            Some((id, kept)) => shared.latest.one(shared, id, kept).await,
            None => shared.latest.all(shared).await,
        };
        let fresh = self.told.fresh(&statuses, Instant::now());
        if fresh.is_first || !fresh.statuses.is_empty() {
            news.push_back(self.event("status", &fresh.statuses));
        }
        if !fresh.gone.is_empty() {
            news.push_back(event("gone", &fresh.gone));
        }
        if self.with_logs {
            self.look_at_logs(news);
        }
        Next::More
    }
}

impl News {
    /// Makes an event of what this reader may see of the items.
    fn event<T: Clone + Redact + Serialize>(&self, name: &str, items: &[&T]) -> Bytes {
        if self.may_see_payloads {
            return event(name, &items);
        }
        let mut items: Vec<T> = items.iter().copied().cloned().collect();
        items.redact();
        event(name, &items)
    }

    fn look_at_logs(&mut self, news: &mut VecDeque<Bytes>) {
        let (lines, next) = self.ring.since(self.next_line, LINES_MAX);
        let missed = next - self.next_line - lines.len() as u64;
        self.next_line = next;
        if missed > 0 {
            news.push_back(event("missed", &missed));
        }
        let only = self.workflow.as_ref().map(|(id, _)| id);
        let fits = |line: &&crate::LogLine| {
            let ours = only.is_none() || line.workflow.as_ref() == only;
            line.level >= self.level && ours
        };
        let lines: Vec<_> = lines.iter().filter(fits).collect();
        if !lines.is_empty() {
            news.push_back(self.event("logs", &lines));
        }
    }
}
