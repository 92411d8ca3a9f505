//! One poll: reads the pages of the list, and commits what they justify.

mod attempts;

use std::{ops::ControlFlow, sync::Arc, time::Duration};

use hermod_connectors_kit::connection::{relay::RelaySender, web::display_url};
use hermod_sdk::{ConnectorError, ErrorKind, fingerprint};
use jiff::Timestamp;
use tokio::time::Instant;

use super::{
    fetcher::{FetchedPage, PagePlace},
    history::{RECORDS_MAX, RecordNovelty},
    output::PollOutput,
    pagination::HttpPaginator,
    poller::HttpPoller,
    position::HttpPosition,
    records::PolledRecord,
    request::PageRequest,
    tracker::ChangeTracker,
};

/// How a poll ended.
pub(super) enum PollEnd {
    /// All records were emitted.
    Complete,
    /// The records emitted before an interruption are no longer a prefix of what the service
    /// returns.
    Changed,
    /// A page keeps failing while the first one works; page tokens expire within minutes.
    PageLost { number: u64, error: ConnectorError },
    /// The service no longer accepts the sync token.
    SyncTokenLost,
    /// The receiver was dropped.
    Closed,
}

/// A poll in progress.
pub(super) struct HttpPoll<'a> {
    poller: &'a mut HttpPoller,
    sender: &'a RelaySender<HttpPosition>,
    output: PollOutput,
    paginator: HttpPaginator,
    place: PagePlace,
    list: ListProgress,
    pages: u64,
    started: Instant,
    started_ms: i64,
    has_suspect_page: bool,
    /// The first reason why this poll may have missed records.
    warning: Option<String>,
}

/// The pages since the last first page. A sorted list with counted pages is requested anew from the
/// last value of each page, because a first page cannot shift.
#[derive(Default)]
struct ListProgress {
    /// The value from which the list was requested, unless this is the poll's first list.
    from: Option<i128>,
    /// Number of pages that did not get past that value.
    repeated_pages: u64,
    new_pages: u64,
}

impl<'a> HttpPoll<'a> {
    pub(super) fn start(
        poller: &'a mut HttpPoller,
        sender: &'a RelaySender<HttpPosition>,
        notice: Option<String>,
    ) -> Result<Self, ConnectorError> {
        let (request, place) = match poller.changes_request()? {
            Some(request) => (request, PagePlace::FirstOfChanges),
            None => (poller.list_request(), PagePlace::First),
        };
        poller.shifts.start_poll();
        if let Some(tracker) = &mut poller.tracker {
            tracker.start_poll();
        }

        let mut poll = Self {
            output: PollOutput::new(&poller.config, poller.table.clone(), &poller.position),
            paginator: HttpPaginator::new(&poller.config, request),
            poller,
            sender,
            place,
            list: ListProgress::default(),
            pages: 0,
            started: Instant::now(),
            started_ms: Timestamp::now().as_millisecond(),
            has_suspect_page: false,
            warning: None,
        };
        poll.warn(notice);
        Ok(poll)
    }

    pub(super) async fn run(mut self) -> Result<PollEnd, ConnectorError> {
        let end = self.read_pages().await;
        if matches!(end, Err(_) | Ok(PollEnd::PageLost { .. })) {
            if !self.output.flush(self.sender).await {
                return Ok(PollEnd::Closed);
            }
            if !self.output.is_catching_up() {
                self.poller.position = self.output.position().clone();
            }
        }
        end
    }

    async fn read_pages(&mut self) -> Result<PollEnd, ConnectorError> {
        let mut request = self.paginator.initial_request();
        loop {
            let mut fetched = match self.fetch(&request).await? {
                ControlFlow::Continue(fetched) => fetched,
                ControlFlow::Break(end) => return Ok(end),
            };
            self.note_page(&request, &mut fetched);

            let next = self.next_request(&request, &mut fetched)?;
            let fresh_list = next.as_ref().and_then(|_| self.fresh_list(&fetched));
            if !self.push_records(&mut fetched)? || next.is_none() && self.output.is_catching_up() {
                return Ok(PollEnd::Changed);
            }
            let Some(next) = next else {
                self.finish(&request, &fetched);
                let is_open = self.output.flush(self.sender).await;
                return Ok(if is_open {
                    PollEnd::Complete
                } else {
                    PollEnd::Closed
                });
            };

            request = self.turn_page(next, fresh_list);
            let is_open = if self.save_progress(&fetched) {
                self.output.flush(self.sender).await
            } else {
                self.output.send_all_but_last(self.sender).await
            };
            if !is_open {
                return Ok(PollEnd::Closed);
            }
            self.check_limits()?;
        }
    }

    fn note_page(&mut self, request: &PageRequest, fetched: &mut FetchedPage) {
        self.pages += 1;
        self.place = PagePlace::After(fetched.page.records.len());
        if let Some(tracker) = &mut self.poller.tracker {
            let records = &fetched.page.records;
            tracker.start_page(records, fetched.requested_at, fetched.service_time);
        }

        if fetched.is_suspect {
            self.has_suspect_page = true;
            self.poller.shifts.note_incomplete_page();
        }
        self.warn(fetched.reported_failure.take().map(|failure| {
            format!(
                "a page of `{}` may be incomplete, because {failure}. If records are missing, \
                 reset the position",
                display_url(&request.url)
            )
        }));
    }

    fn next_request(
        &mut self,
        request: &PageRequest,
        fetched: &mut FetchedPage,
    ) -> Result<Option<PageRequest>, ConnectorError> {
        let headers = &fetched.response.headers;
        let next = (self.paginator).next_request(request, headers, &mut fetched.page)?;
        self.warn(self.paginator.warning());
        Ok(next)
    }

    /// Returns whether the pages shift unnoticed if the list changes.
    fn is_counting(&self) -> bool {
        // An offset's overlap shows a shift.
        let has_tokens =
            (self.poller.config.pages.as_ref()).is_some_and(|pages| !pages.is_counted());
        self.paginator.is_counting() || has_tokens && self.poller.shifts.has_found_skip()
    }

    /// Returns the value and the request that continue a sorted list without a counted page.
    fn fresh_list(&mut self, fetched: &FetchedPage) -> Option<(i128, PageRequest)> {
        let tracker = self.poller.tracker.as_ref();
        let tracker = tracker.filter(|_| self.is_counting())?;
        let (from, name, value) = tracker.parameter_after(&fetched.page.records)?;
        if Some(from) <= self.list.from {
            self.list.repeated_pages += 1;
            return None;
        }

        // If the service reads the value coarsely, each list repeats many pages. Reading as many
        // new ones keeps the number of requests proportional to the number of records.
        self.list.new_pages += 1;
        let mut request = self.poller.list_request();
        request.set(name, &value);
        (self.list.new_pages >= self.list.repeated_pages).then_some((from, request))
    }

    /// Returns the request for the page after the current one.
    fn turn_page(
        &mut self,
        next: PageRequest,
        fresh_list: Option<(i128, PageRequest)>,
    ) -> PageRequest {
        if let Some((from, request)) = fresh_list {
            let paginator = HttpPaginator::new(&self.poller.config, request);
            if paginator.initial_request() != self.paginator.initial_request() {
                self.paginator = paginator;
                self.list = ListProgress {
                    from: Some(from),
                    ..ListProgress::default()
                };
                self.poller.shifts.start_list();
                self.poller
                    .tracker
                    .iter_mut()
                    .for_each(ChangeTracker::start_list);
                return self.paginator.initial_request();
            }
        }

        if self.is_counting() {
            self.poller.shifts.cross_counted_boundary();
        } else if self.list.from.is_none() {
            self.poller.shifts.trust_boundaries();
        }
        next
    }

    /// Emits the new records of a page. Returns `false` if the poll must restart.
    fn push_records(&mut self, fetched: &mut FetchedPage) -> Result<bool, ConnectorError> {
        for record in std::mem::take(&mut fetched.page.records) {
            let novelty = self.novelty(&record, fetched.requested_at)?;
            let headers = &fetched.response.headers;
            if novelty != RecordNovelty::Known && !self.output.push(record, novelty, headers) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn novelty(
        &mut self,
        record: &PolledRecord,
        requested_at: Instant,
    ) -> Result<RecordNovelty, ConnectorError> {
        let poller = &mut *self.poller;
        let Some((tracker, watermark)) = poller.tracker.as_mut().zip(record.watermark.as_ref())
        else {
            let compares_ids = poller.config.id.is_some() && poller.config.sync_token.is_none();
            return Ok(if compares_ids {
                poller.history.observe(record, requested_at, Duration::ZERO)
            } else {
                RecordNovelty::New
            });
        };

        let id = record.id.as_ref();
        let identity = id.map_or(record.fingerprint, |id| fingerprint(id.as_bytes()));
        // In a sorted list, a record moves with every change.
        let is_sorted = poller
            .config
            .changes
            .iter()
            .any(|changes| changes.ascending);
        let place = if is_sorted {
            record.fingerprint
        } else {
            identity
        };
        let is_repeat = poller.shifts.observe(identity, place);

        if !tracker.admit(watermark, is_repeat)? {
            return Ok(RecordNovelty::Known);
        }
        let novelty = (poller.history).observe(record, requested_at, tracker.settle_time());
        if novelty == RecordNovelty::New {
            (poller.shifts).note_new_record(watermark.value, tracker.lag());
        }
        Ok(novelty)
    }

    /// Commits after a page that is not the last, if the next poll could continue from there.
    fn save_progress(&mut self, fetched: &FetchedPage) -> bool {
        if self.output.is_catching_up() {
            return false;
        }

        let mut position = self.output.position().restarted();
        if let Some(tracker) = &mut self.poller.tracker {
            if !tracker.is_ascending() || self.poller.shifts.is_holding() {
                return false;
            }
            if let Some(watermark) = tracker.justified_watermark() {
                tracker.advance(watermark);
            }
        } else if self.poller.config.pages_by_sync_token() {
            position.sync_token = self.sync_token(fetched).or(position.sync_token);
        } else {
            return false;
        }
        self.commit(position);
        true
    }

    /// Commits after the last page.
    fn finish(&mut self, request: &PageRequest, fetched: &FetchedPage) {
        let mut position = self.output.position().restarted();
        position.last_poll_ms = self.started_ms;
        // Cache validators apply to a single page: an unchanged page says nothing about the next.
        let is_cacheable = self.poller.config.pages.is_none() && !self.has_suspect_page;
        position.validators = fetched
            .response
            .validators(request)
            .filter(|_| is_cacheable);

        if self.poller.config.sync_token.is_some() {
            let token = self.sync_token(fetched);
            let is_missing = token.is_none() && !fetched.response.body.is_empty();
            self.warn(is_missing.then(|| {
                "the last page has no token at `sync_token.path`, so the next poll reads the same \
                 records again"
                    .to_owned()
            }));
            position.sync_token = token.or(position.sync_token);
        }

        let poller = &mut *self.poller;
        if let Some(tracker) = &mut poller.tracker {
            if poller.shifts.doubts_saved_progress() {
                tracker.roll_back();
            }
            let justified = tracker.justified_watermark();
            let confirmed = justified.and_then(|watermark| poller.shifts.finish_poll(watermark));
            if confirmed.is_some_and(|watermark| tracker.advance(watermark)) {
                poller.history.forget_restored();
            }
            let warning = poller.shifts.warning().or_else(|| tracker.warning());
            self.warn(warning);
        } else if !self.has_suspect_page {
            poller.history.forget_absent();
        }

        self.commit(position);
        self.poller.show_warning(self.sender, self.warning.clone());
    }

    /// Makes `position`, with the current watermark and history, the start of the next poll.
    fn commit(&mut self, mut position: HttpPosition) {
        let poller = &mut *self.poller;
        if let Some(tracker) = &poller.tracker {
            position.watermark = tracker.watermark().map(|watermark| watermark.text.clone());
            // The rest stays in memory, in case this poll's progress is rolled back.
            if let Some(floor) = tracker.initial_floor() {
                poller.history.forget_below(floor);
            }
        }

        let floor = poller.tracker.as_ref().and_then(ChangeTracker::floor);
        let (seen, is_truncated) = poller.history.to_seen(floor);
        position.seen = Arc::new(seen);
        poller.position = position.clone();
        self.output.commit(position);
        self.warn(is_truncated.then(|| {
            format!(
                "more than {RECORDS_MAX} records need to be tracked for deduplication, so some will \
                 be delivered more than once. Lower `changes.lag_ms`, or configure `changes`"
            )
        }));
    }

    fn sync_token(&self, fetched: &FetchedPage) -> Option<String> {
        let sync = self.poller.config.sync_token.as_ref()?;
        sync.token_in(&fetched.page.document)
    }

    /// Shows a warning until a poll completes without one, unless this poll has one already.
    fn warn(&mut self, warning: Option<String>) {
        if self.warning.is_none() && warning.is_some() {
            self.warning.clone_from(&warning);
            self.poller.show_warning(self.sender, warning);
        }
    }

    fn check_limits(&self) -> Result<(), ConnectorError> {
        let config = &self.poller.config;
        let (message, key) = if self.pages >= config.pages_max {
            let message = format!("the poll exceeded {} pages", self.pages);
            (message, "pages_max")
        } else if self.is_overdue() {
            let message = format!("the poll took longer than {} ms", config.look_timeout_ms);
            (message, "look_timeout_ms")
        } else {
            return Ok(());
        };

        let remedy = format!(
            "check that `pages` reaches a last page, narrow the request with `parameters` or \
             `changes`, or raise `{key}`"
        );
        Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(remedy))
    }

    fn is_overdue(&self) -> bool {
        self.started.elapsed() > Duration::from_millis(self.poller.config.look_timeout_ms)
    }
}
