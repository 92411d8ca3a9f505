//! The task that polls for records.

use std::{collections::HashMap, sync::Arc, time::Duration};

use hermod_connectors_kit::{
    connection::{message_queue::PositionedMessages, relay::RelaySender},
    schedule::CronSchedule,
};
use hermod_sdk::{ConnectorError, ErrorKind, Message, Operation, ReadLimit, Text};
use jiff::Timestamp;
use reqwest::header::{CONTENT_TYPE, HeaderMap};
use tokio::time::{Instant, sleep};

use super::{
    config::{HttpChangeTracking, HttpFormat, HttpSourceConfig},
    pagination::HttpPaginator,
    position::{CacheValidators, HttpPosition, SeenRecords, chain_fingerprint},
    records::{self, PolledRecord, RecordPage},
    request::{PageClient, PageRequest, PageResponse},
    watermark::ChangeWatermark,
};

/// Attempts per page before the poll is abandoned, to be restarted after a backoff.
const PAGE_ATTEMPTS_MAX: u32 = 5;
/// Delay before the first retry; it doubles with each further one.
const RETRY_DELAY_INITIAL: Duration = Duration::from_millis(500);
/// Maximum retry delay.
const RETRY_DELAY_MAX: Duration = Duration::from_mins(1);
/// Maximum time between clock checks while waiting, because the system clock may be adjusted.
const CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(20);

/// Messages, each paired with the position after it.
type PendingMessages = PositionedMessages<HttpPosition>;

/// How a poll ended.
enum HttpPollEnd {
    /// All records were emitted.
    Complete,
    /// The records emitted before an interruption are no longer a prefix of what the service
    /// returns.
    Changed,
    /// A page is no longer available; page tokens expire within minutes.
    Expired,
    /// The receiver was dropped.
    Closed,
}

/// Polls for records and tracks which ones it has emitted.
pub(crate) struct HttpPoller {
    pub(crate) config: HttpSourceConfig,
    pub(crate) client: PageClient,
    base_request: PageRequest,
    schedule: Option<CronSchedule>,
    pub(crate) table: Text,
    /// The state committed by earlier polls, and the progress of an interrupted one.
    position: HttpPosition,
}

impl HttpPoller {
    /// Creates the poller, resolving secrets.
    pub(crate) fn open(
        config: &HttpSourceConfig,
        position: HttpPosition,
    ) -> Result<Self, ConnectorError> {
        let (client, base_request) = PageClient::open(config)?;
        let schedule = config.schedule.as_ref();
        let schedule = schedule.map(|schedule| CronSchedule::new(schedule, &config.timezone));
        let invalid = |message| ConnectorError::new(ErrorKind::Invalid, message);
        let poller = Self {
            table: config.table(&base_request.url).into(),
            config: config.clone(),
            client,
            base_request,
            schedule: schedule.transpose().map_err(invalid)?,
            position,
        };
        poller.watermark()?;
        Ok(poller)
    }

    /// Returns the request for the first page, including the lower bound for change tracking.
    pub(crate) fn first_request(&self) -> Result<PageRequest, ConnectorError> {
        let mut request = self.base_request.clone();
        if let Some(changes) = &self.config.changes
            && let Some((watermark, lag)) = self.lower_bound()?
            && let Some(parameter) = &changes.parameter
        {
            let time = watermark.format_minus_lag(lag, changes.spelling);
            let template = changes.template.as_deref().unwrap_or("{}");
            request.set(parameter, &template.replace("{}", &time));
        }
        Ok(request)
    }

    /// Converts the records of a page to the messages the source would emit.
    pub(crate) fn sample(
        &self,
        page: RecordPage,
        headers: &HeaderMap,
        messages: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        let mut poll = HttpPollState::new(self)?;
        for record in page.records {
            poll.push_record(record, headers)?;
        }
        let limit = ReadLimit {
            messages,
            bytes: usize::MAX,
        };
        Ok(if messages == 0 {
            Vec::new()
        } else {
            poll.ready.take(limit).0
        })
    }

    /// Returns the highest value read so far.
    fn watermark(&self) -> Result<Option<ChangeWatermark>, ConnectorError> {
        let Some((changes, text)) = self
            .config
            .changes
            .as_ref()
            .zip(self.position.watermark.as_ref())
        else {
            return Ok(None);
        };
        let watermark = ChangeWatermark::parse(text, changes.unit);
        watermark.map(Some).ok_or_else(|| {
            let message = format!(
                "the source position is corrupt: `{text}` is neither a timestamp nor a number"
            );
            ConnectorError::new(ErrorKind::Corrupt, message)
                .with_remedy("reset the position to reread all records")
        })
    }

    /// Returns the lower bound for records, as a value and a lookback.
    fn lower_bound(&self) -> Result<Option<(ChangeWatermark, Duration)>, ConnectorError> {
        let Some(changes) = &self.config.changes else {
            return Ok(None);
        };
        let lag = Duration::from_millis(changes.lag_ms);
        let start = changes.start.as_ref();
        // `check` has verified that it parses.
        let start = start.and_then(|text| ChangeWatermark::parse(text, changes.unit));
        let highest = self.watermark()?;
        Ok(match (highest, start) {
            // Never go back before the configured start.
            (Some(highest), Some(start)) if highest.minus_lag(lag) < start.value => {
                Some((start, Duration::ZERO))
            }
            (None, Some(start)) => Some((start, Duration::ZERO)),
            (highest, _) => highest.map(|highest| (highest, lag)),
        })
    }

    pub(crate) async fn run(mut self, sender: RelaySender<HttpPosition>) {
        if let Err(error) = self.poll_loop(&sender).await {
            sender.finish(Err(error)).await;
        }
    }

    async fn poll_loop(
        &mut self,
        sender: &RelaySender<HttpPosition>,
    ) -> Result<(), ConnectorError> {
        self.wait_for_schedule().await;
        let mut last_expired_at = None;
        loop {
            sender.set_phase("reading");
            match self.poll_once(sender).await? {
                HttpPollEnd::Closed => return Ok(()),
                HttpPollEnd::Changed => {
                    self.position = self.position.restarted();
                    continue;
                }
                HttpPollEnd::Expired => {
                    let position = (self.position.poll_number, self.position.emitted);
                    if last_expired_at.replace(position) == Some(position) {
                        let message = "the service rejected the request for the next page twice, even after \
                         the poll was restarted";
                        let error = ConnectorError::new(ErrorKind::ACTION_REQUIRED, message);
                        return Err(error.with_remedy("check `pages`"));
                    }
                    continue;
                }
                HttpPollEnd::Complete => last_expired_at = None,
            }
            sender.set_phase("waiting for new records");
            if self.schedule.is_some() {
                self.wait_for_schedule().await;
            } else {
                sleep(Duration::from_millis(self.config.poll_interval_ms)).await;
            }
        }
    }

    /// Waits for the next scheduled time after the last poll. The first poll is due immediately.
    async fn wait_for_schedule(&self) {
        let last_poll = Timestamp::from_millisecond(self.position.last_poll_ms).unwrap_or_default();
        while let Some(schedule) = &self.schedule
            && self.position.last_poll_ms > 0
            && let Some(due) = schedule.next(last_poll)
        {
            let delay = Duration::try_from(due.duration_since(Timestamp::now()));
            let delay = delay.unwrap_or_default();
            if delay.is_zero() {
                break;
            }
            sleep(delay.min(CLOCK_CHECK_INTERVAL)).await;
        }
    }

    /// Runs one poll.
    async fn poll_once(
        &mut self,
        sender: &RelaySender<HttpPosition>,
    ) -> Result<HttpPollEnd, ConnectorError> {
        let mut poll = HttpPollState::new(self)?;
        let end = self.read_pages(&mut poll, sender).await;
        if matches!(end, Err(_) | Ok(HttpPollEnd::Expired)) {
            // Emit the records received so far without further delay.
            if !poll.emit_ready(sender, true).await {
                return Ok(HttpPollEnd::Closed);
            }
            if !poll.is_catching_up() {
                self.position = poll.position;
            }
        }
        end
    }

    async fn read_pages(
        &mut self,
        poll: &mut HttpPollState,
        sender: &RelaySender<HttpPosition>,
    ) -> Result<HttpPollEnd, ConnectorError> {
        let started = Instant::now();
        let pagination = self.config.pages.clone();
        let mut paginator = HttpPaginator::new(pagination.as_ref(), self.first_request()?);
        let mut request = paginator.initial_request();
        let mut page_count = 0;
        loop {
            page_count += 1;
            let (response, mut page) = if page_count == 1 {
                // Cache validators apply to a single page: an unchanged page says nothing about the
                // next one.
                let validators = self
                    .position
                    .validators
                    .clone()
                    .filter(|_| pagination.is_none());
                let Some(response) = self.client.send(&request, validators.as_ref()).await? else {
                    self.position.last_poll_ms = poll.started_ms;
                    return Ok(HttpPollEnd::Complete);
                };
                let page = records::parse_page(&self.config, &response.body)?;
                (response, page)
            } else {
                let Some(response) = self.fetch_next_page(&request, poll, sender).await? else {
                    return Ok(HttpPollEnd::Expired);
                };
                response
            };
            let next = paginator.next_request(&request, &response.headers, &mut page)?;
            let service_time = Timestamp::try_from(response.time()).unwrap_or(Timestamp::MAX);
            for record in page.records {
                if !poll.push_record(record, &response.headers)? {
                    return Ok(HttpPollEnd::Changed);
                }
            }
            let should_commit = next.is_none() || poll.is_ascending() && !poll.is_catching_up();
            if should_commit {
                if poll.is_catching_up() {
                    return Ok(HttpPollEnd::Changed);
                }
                let validators = (pagination.is_none())
                    .then(|| response.validators(&request))
                    .flatten();
                let warning = poll.commit(service_time, validators, next.is_none());
                self.position = poll.position.clone();
                sender.set_warning(paginator.warning().or(warning));
            }
            if !poll.emit_ready(sender, should_commit).await {
                return Ok(HttpPollEnd::Closed);
            }
            let Some(next) = next else {
                return Ok(HttpPollEnd::Complete);
            };
            request = next;
            self.check_limits(page_count, started)?;
        }
    }

    /// Requests a page after the first. Transient errors are retried here, so that the poll keeps
    /// its progress.
    async fn fetch_next_page(
        &self,
        request: &PageRequest,
        poll: &mut HttpPollState,
        sender: &RelaySender<HttpPosition>,
    ) -> Result<Option<(PageResponse, RecordPage)>, ConnectorError> {
        let (mut attempts, mut delay) = (1, RETRY_DELAY_INITIAL);
        loop {
            let result = self.client.send(request, None).await.and_then(|response| {
                let not_modified =
                    "the service returned 304 Not Modified for an unconditional request";
                let not_modified = || ConnectorError::new(ErrorKind::ACTION_REQUIRED, not_modified);
                let response = response.ok_or_else(not_modified)?;
                let page = records::parse_page(&self.config, &response.body)?;
                Ok((response, page))
            });
            let error = match result {
                Ok(fetched) => return Ok(Some(fetched)),
                Err(failure) if failure.is_rejection => return Ok(None),
                Err(failure) => failure.error,
            };
            let retry_after = error.retry_after();
            match error.kind() {
                // The service specified the delay, so this does not count as an attempt.
                ErrorKind::Throttled if retry_after.is_some() => {}
                ErrorKind::Throttled | ErrorKind::Unavailable if attempts < PAGE_ATTEMPTS_MAX => {
                    attempts += 1;
                }
                _ => return Err(error),
            }
            // Emit the records received so far without further delay.
            if !poll.emit_ready(sender, true).await {
                return Err(error);
            }
            sender.set_phase("waiting to retry the next page");
            sleep(
                retry_after
                    .filter(|retry_after| !retry_after.is_zero())
                    .unwrap_or(delay),
            )
            .await;
            delay = (2 * delay).min(RETRY_DELAY_MAX);
            sender.set_phase("reading");
        }
    }

    fn check_limits(&self, count: u64, started: Instant) -> Result<(), ConnectorError> {
        let limit = Duration::from_millis(self.config.look_timeout_ms);
        let (message, key) = if count >= self.config.pages_max {
            (format!("the poll exceeded {count} pages"), "pages_max")
        } else if started.elapsed() > limit {
            (
                format!("the poll took longer than {} ms", limit.as_millis()),
                "look_timeout_ms",
            )
        } else {
            return Ok(());
        };
        Err(
            ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(format!(
                "check that `pages` reaches a last page, narrow the request with `parameters` or `changes`, or raise `{key}`"
            )),
        )
    }
}

/// The state of one poll: the messages it emits and the records it remembers.
struct HttpPollState {
    changes: Option<HttpChangeTracking>,
    format: HttpFormat,
    has_id: bool,
    table: Text,
    started_ms: i64,
    /// The position after the last emitted record.
    position: HttpPosition,
    /// The count and fingerprint of the records that the interrupted poll had emitted.
    resumed: (u64, u64),
    /// Records to skip, each with its change-tracking value.
    seen: HashMap<u64, i128>,
    /// All records below this value have been read.
    floor: Option<i128>,
    /// IDs encountered in this poll, if IDs alone determine which records are new.
    current_ids: HashMap<u64, i128>,
    /// Number of seen records at which those below the floor are pruned.
    prune_threshold: usize,
    highest: Option<ChangeWatermark>,
    has_new: bool,
    ready: PendingMessages,
}

impl HttpPollState {
    fn new(poller: &HttpPoller) -> Result<Self, ConnectorError> {
        let changes = poller.config.changes.clone();
        let highest = poller.watermark()?;
        let lower_bound = poller.lower_bound()?;
        let floor = lower_bound.map(|(watermark, lag)| watermark.minus_lag(lag));
        let highest_value = highest.as_ref().map_or(0, |watermark| watermark.value);
        let position = &poller.position;
        Ok(Self {
            floor,
            seen: position
                .seen
                .iter()
                .map(|record| (record, highest_value))
                .collect(),
            current_ids: HashMap::new(),
            prune_threshold: 2 * SeenRecords::CAPACITY,
            has_new: false,
            format: poller.config.format,
            has_id: poller.config.id.is_some(),
            table: poller.table.clone(),
            started_ms: Timestamp::now().as_millisecond(),
            resumed: (position.emitted, position.emitted_fingerprint),
            position: HttpPosition {
                emitted: 0,
                emitted_fingerprint: 0,
                ..position.clone()
            },
            highest,
            changes,
            ready: PendingMessages::default(),
        })
    }

    fn is_ascending(&self) -> bool {
        self.changes
            .as_ref()
            .is_some_and(|changes| changes.ascending)
    }

    /// Returns whether this poll has yet to catch up with the interrupted one.
    fn is_catching_up(&self) -> bool {
        self.position.emitted < self.resumed.0
    }

    /// Processes a record. Returns `false` if the poll must restart because its records differ from
    /// those of the interrupted poll.
    fn push_record(
        &mut self,
        record: PolledRecord,
        headers: &HeaderMap,
    ) -> Result<bool, ConnectorError> {
        if !self.is_new(&record)? {
            return Ok(true);
        }
        let emitted = self.position.emitted;
        if emitted < self.resumed.0 {
            self.position.emitted += 1;
            self.position.emitted_fingerprint =
                chain_fingerprint(self.position.emitted_fingerprint, record.fingerprint);
            return Ok(
                emitted + 1 < self.resumed.0 || self.position.emitted_fingerprint == self.resumed.1
            );
        }
        self.position = self.position.after_record(record.fingerprint);
        let message = self.message(record, headers);
        self.ready.push(message, self.position.clone());
        Ok(true)
    }

    fn is_new(&mut self, record: &PolledRecord) -> Result<bool, ConnectorError> {
        let Some(watermark) = &record.watermark else {
            if !self.has_id {
                return Ok(true);
            }
            let is_repeat = self.current_ids.insert(record.fingerprint, 0).is_some();
            return Ok(!is_repeat && !self.seen.contains_key(&record.fingerprint));
        };
        if self.floor.is_some_and(|floor| watermark.value < floor) {
            if self.is_ascending() && self.has_new {
                let message = format!(
                    "records are out of order: the one with the value `{}` came after newer ones",
                    watermark.text
                );
                return Err(ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(
                    "have the service sort by the `changes.field` field, or remove `changes.ascending`",
                ));
            }
            return Ok(false);
        }
        if self
            .highest
            .as_ref()
            .is_none_or(|highest| watermark.value > highest.value)
        {
            self.highest = Some(watermark.clone());
        }
        let is_new = self
            .seen
            .insert(record.fingerprint, watermark.value)
            .is_none();
        self.has_new |= is_new;
        if self.seen.len() > self.prune_threshold {
            self.prune_seen();
            self.prune_threshold = 2 * self.seen.len().max(SeenRecords::CAPACITY);
        }
        Ok(is_new)
    }

    /// Returns the value below which records are no longer requested, given the highest one seen so
    /// far.
    fn next_floor(&self, highest: Option<&ChangeWatermark>) -> Option<i128> {
        let (changes, watermark) = self.changes.as_ref().zip(highest)?;
        let floor = watermark.minus_lag(Duration::from_millis(changes.lag_ms));
        Some(floor.max(self.floor.unwrap_or(floor)))
    }

    fn prune_seen(&mut self) {
        if let Some(floor) = self.next_floor(self.highest.as_ref()) {
            self.seen.retain(|_, value| *value >= floor);
        }
    }

    fn message(&self, record: PolledRecord, headers: &HeaderMap) -> Message {
        let PolledRecord {
            id,
            watermark,
            fingerprint,
            payload,
            unreadable,
        } = record;
        let table = &self.table;
        let message_id = match (&id, &watermark) {
            (Some(id), None) => format!("{table}:{id}"),
            (Some(id), Some(watermark)) => format!("{table}:{id}:{}", watermark.text),
            (None, Some(_)) => format!("{table}:{fingerprint:016x}"),
            // The same content in a later poll is a new message.
            (None, None) => {
                let position = &self.position;
                format!(
                    "{table}:{}.{}:{fingerprint:016x}",
                    position.poll_number, position.emitted
                )
            }
        };
        let mut message = Message::new(message_id, payload).with_table(table.clone());
        if let Some(reason) = unreadable {
            message = message.with_unreadable(reason);
        }
        if let Some(id) = id {
            message = message
                .with_operation(Operation::Snapshot)
                .with_key(id.into_bytes());
        }
        message.event_time_ms = watermark.and_then(|watermark| watermark.time_ms());
        let media_type = headers
            .get(CONTENT_TYPE)
            .and_then(|message_id| message_id.to_str().ok());
        if let Some(media_type) = media_type.filter(|_| self.format == HttpFormat::Raw) {
            let name = hermod_sdk::MessageMetadata::CONTENT_TYPE;
            message.metadata.set(name, media_type.to_owned());
        }
        message
    }

    /// Commits everything emitted so far, so that the next poll starts from here. Returns a warning
    /// for the user, if any.
    fn commit(
        &mut self,
        service_time: Timestamp,
        validators: Option<CacheValidators>,
        is_last_page: bool,
    ) -> Option<String> {
        let highest = self
            .highest
            .clone()
            .map(|watermark| watermark.at_most(service_time));
        if let Some(floor) = self.next_floor(highest.as_ref()) {
            self.seen.retain(|_, value| *value >= floor);
            self.floor = Some(floor);
        } else if self.has_id && self.changes.is_none() {
            self.seen = std::mem::take(&mut self.current_ids);
        }
        let (seen, is_truncated) = SeenRecords::from_latest(&self.seen);
        self.position = HttpPosition {
            poll_number: self.position.poll_number + 1,
            emitted: 0,
            emitted_fingerprint: 0,
            last_poll_ms: if is_last_page {
                self.started_ms
            } else {
                self.position.last_poll_ms
            },
            watermark: highest
                .map(|watermark| watermark.text)
                .or(self.position.watermark.take()),
            seen: Arc::new(seen),
            validators,
        };
        self.resumed = (0, 0);
        if let Some((_, position)) = self.ready.last_mut() {
            *position = self.position.clone();
        }
        is_truncated.then(|| {
            format!(
                "more than {} records need to be tracked for deduplication, so some will be \
                 delivered more than once; lower `changes.lag_ms`, or configure `changes`",
                SeenRecords::CAPACITY
            )
        })
    }

    /// Emits the ready messages. Unless `flush` is set, the last one is held back, because its
    /// position changes if it ends the poll. Returns `false` if the receiver was dropped.
    async fn emit_ready(&mut self, sender: &RelaySender<HttpPosition>, flush: bool) -> bool {
        let held_back = if flush {
            PendingMessages::default()
        } else {
            self.ready.split_last()
        };
        sender
            .send(std::mem::replace(&mut self.ready, held_back))
            .await
    }
}
