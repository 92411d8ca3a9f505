//! The task that looks for records, again and again.

use std::{collections::HashMap, sync::Arc, time::Duration};

use hermod_sdk::{ConnectorError, ErrorKind, Message, Operation, ReadLimit, Text};
use jiff::Timestamp;
use reqwest::header::{CONTENT_TYPE, HeaderMap};
use tokio::time::{Instant, sleep};

use super::{
    ask::{Answered, Ask, Asker},
    config::{HttpChanges, HttpFormat, HttpSourceConfig},
    mark::Mark,
    pages::Pager,
    position::{HttpPosition, Known, State, add},
    records::{self, Page, Record},
};
use crate::{
    connection::{relay::Outlet, steps::Steps},
    cron::schedule::Schedule,
};

/// How often a page is asked for again before the whole look is left, to be begun anew after a pause.
const TRIES: u32 = 5;
/// Wait before the second try; each further one is twice as long.
const FIRST_WAIT: Duration = Duration::from_millis(500);
/// Longest such wait.
const WAIT_MAX: Duration = Duration::from_mins(1);
/// A clock may be put right while the source waits, so it looks again at least this often.
const CLOCK_EVERY: Duration = Duration::from_secs(20);

/// Messages, each with the place behind it.
type Parcel = Steps<HttpPosition>;

/// How a look ended.
enum End {
    /// All of it was given.
    Whole,
    /// What it had given before it was interrupted is no more the beginning of what the service gives.
    Changed,
    /// A page is not given any more: tokens live for minutes.
    Expired,
    /// Nobody wants messages.
    Unwanted,
}

/// Looks for records, and remembers which ones it has given.
pub(super) struct Looker {
    pub(super) config: HttpSourceConfig,
    pub(super) asker: Asker,
    first: Ask,
    schedule: Option<Schedule>,
    pub(super) table: Text,
    /// What all looks before have settled, and how far the interrupted one was.
    place: HttpPosition,
}

impl Looker {
    /// Resolves secrets.
    pub(super) fn open(
        config: &HttpSourceConfig,
        place: HttpPosition,
    ) -> Result<Self, ConnectorError> {
        let (asker, first) = Asker::open(config)?;
        let schedule = config.schedule.as_ref();
        let schedule = schedule.map(|schedule| Schedule::new(schedule, &config.timezone));
        let invalid = |message| ConnectorError::new(ErrorKind::Invalid, message);
        let looker = Self {
            table: config.table(&first.url).into(),
            config: config.clone(),
            asker,
            first,
            schedule: schedule.transpose().map_err(invalid)?,
            place,
        };
        looker.mark()?;
        Ok(looker)
    }

    /// Returns the request for the first page, and what it asks for later records than.
    pub(super) fn first(&self) -> Result<Ask, ConnectorError> {
        let mut first = self.first.clone();
        if let Some(changes) = &self.config.changes
            && let Some((mark, lag)) = self.since()?
            && let Some(parameter) = &changes.parameter
        {
            let time = mark.spell_before(lag, changes.spelling);
            let template = changes.template.as_deref().unwrap_or("{}");
            first.set(parameter, &template.replace("{}", &time));
        }
        Ok(first)
    }

    /// Returns the messages that the records of a page would be.
    pub(super) fn sample(
        &self,
        page: Page,
        headers: &HeaderMap,
        messages: usize,
    ) -> Result<Vec<Message>, ConnectorError> {
        let mut look = Look::new(self)?;
        for record in page.records {
            look.take(record, headers)?;
        }
        let limit = ReadLimit {
            messages,
            bytes: usize::MAX,
        };
        Ok(if messages == 0 {
            Vec::new()
        } else {
            look.ready.take(limit).0
        })
    }

    /// Returns the highest value that was read.
    fn mark(&self) -> Result<Option<Mark>, ConnectorError> {
        let Some((changes, text)) = self.config.changes.as_ref().zip(self.place.mark.as_ref())
        else {
            return Ok(None);
        };
        let mark = Mark::of_text(text, changes.unit);
        mark.map(Some).ok_or_else(|| {
            let message =
                format!("the position is damaged: `{text}` is neither a time nor a number");
            ConnectorError::new(ErrorKind::Corrupt, message)
                .with_mend("reset the position to read all records anew")
        })
    }

    /// Returns from where on records are wanted: a value, and how much before it.
    fn since(&self) -> Result<Option<(Mark, Duration)>, ConnectorError> {
        let Some(changes) = &self.config.changes else {
            return Ok(None);
        };
        let lag = Duration::from_millis(changes.lag_ms);
        let start = changes.start.as_ref();
        // `check` has made sure that it is a value.
        let start = start.and_then(|text| Mark::of_text(text, changes.unit));
        let read = self.mark()?;
        Ok(match (read, start) {
            // Nothing before the beginning is wanted that a person has set.
            (Some(read), Some(start)) if read.before(lag) < start.at => {
                Some((start, Duration::ZERO))
            }
            (None, Some(start)) => Some((start, Duration::ZERO)),
            (read, _) => read.map(|read| (read, lag)),
        })
    }

    pub(super) async fn run(mut self, outlet: Outlet<HttpPosition>) {
        if let Err(error) = self.look_on(&outlet).await {
            outlet.end(Err(error)).await;
        }
    }

    async fn look_on(&mut self, outlet: &Outlet<HttpPosition>) -> Result<(), ConnectorError> {
        self.wait_for_schedule().await;
        let mut expired = None;
        loop {
            outlet.tell("reads records");
            match self.look(outlet).await? {
                End::Unwanted => return Ok(()),
                End::Changed => {
                    self.place = self.place.anew();
                    continue;
                }
                End::Expired => {
                    let place = (self.place.look, self.place.given);
                    if expired.replace(place) == Some(place) {
                        let message = "the service gives the next page neither the first time nor after a new beginning";
                        let error = ConnectorError::new(ErrorKind::Auth, message);
                        return Err(error.with_mend("check `pages`"));
                    }
                    continue;
                }
                End::Whole => expired = None,
            }
            outlet.tell("waits for new records");
            if self.schedule.is_some() {
                self.wait_for_schedule().await;
            } else {
                sleep(Duration::from_millis(self.config.poll_interval_ms)).await;
            }
        }
    }

    /// Waits until the schedule is due after the last look; the first one is due at once.
    async fn wait_for_schedule(&self) {
        let looked = Timestamp::from_millisecond(self.place.looked_ms).unwrap_or_default();
        while let Some(schedule) = &self.schedule
            && self.place.looked_ms > 0
            && let Some(due) = schedule.next(looked)
        {
            let wait = Duration::try_from(due.duration_since(Timestamp::now()));
            let wait = wait.unwrap_or_default();
            if wait.is_zero() {
                break;
            }
            sleep(wait.min(CLOCK_EVERY)).await;
        }
    }

    /// Looks once.
    async fn look(&mut self, outlet: &Outlet<HttpPosition>) -> Result<End, ConnectorError> {
        let mut look = Look::new(self)?;
        let end = self.read_pages(&mut look, outlet).await;
        if matches!(end, Err(_) | Ok(End::Expired)) {
            // What is here already waits for nobody.
            if !look.pass_on(outlet, true).await {
                return Ok(End::Unwanted);
            }
            if !look.is_behind() {
                self.place = look.place;
            }
        }
        end
    }

    async fn read_pages(
        &mut self,
        look: &mut Look,
        outlet: &Outlet<HttpPosition>,
    ) -> Result<End, ConnectorError> {
        let began = Instant::now();
        let settings = self.config.pages.clone();
        let mut pager = Pager::new(settings.as_ref(), self.first()?);
        let mut ask = pager.first();
        let mut count = 0;
        loop {
            count += 1;
            let (answered, mut page) = if count == 1 {
                // States are those of single pages: a page that is the same says nothing of the next one.
                let state = self.place.state.clone().filter(|_| settings.is_none());
                let Some(answered) = self.asker.ask(&ask, state.as_ref()).await? else {
                    self.place.looked_ms = look.began_ms;
                    return Ok(End::Whole);
                };
                let page = records::read(&self.config, &answered.body)?;
                (answered, page)
            } else {
                let Some(answered) = self.ask_on(&ask, look, outlet).await? else {
                    return Ok(End::Expired);
                };
                answered
            };
            let next = pager.next(&ask, &answered.headers, &mut page)?;
            let service_time = Timestamp::try_from(answered.time()).unwrap_or(Timestamp::MAX);
            for record in page.records {
                if !look.take(record, &answered.headers)? {
                    return Ok(End::Changed);
                }
            }
            let is_settled = next.is_none() || look.is_ascending() && !look.is_behind();
            if is_settled {
                if look.is_behind() {
                    return Ok(End::Changed);
                }
                let state = (settings.is_none()).then(|| answered.state(&ask)).flatten();
                let warning = look.settle(service_time, state, next.is_none());
                self.place = look.place.clone();
                outlet.warn(warning);
            }
            if !look.pass_on(outlet, is_settled).await {
                return Ok(End::Unwanted);
            }
            let Some(next) = next else {
                return Ok(End::Whole);
            };
            ask = next;
            self.refuse_endless(count, began)?;
        }
    }

    /// Asks for a page that is not the first. What passes by itself is waited for here: the look goes on where it was.
    async fn ask_on(
        &self,
        ask: &Ask,
        look: &mut Look,
        outlet: &Outlet<HttpPosition>,
    ) -> Result<Option<(Answered, Page)>, ConnectorError> {
        let (mut tries, mut wait) = (1, FIRST_WAIT);
        loop {
            let asked = self.asker.ask(ask, None).await.and_then(|answered| {
                let missing = "the answer is 304 to what was asked for without a condition";
                let missing = || ConnectorError::new(ErrorKind::Auth, missing);
                let answered = answered.ok_or_else(missing)?;
                let page = records::read(&self.config, &answered.body)?;
                Ok((answered, page))
            });
            let error = match asked {
                Ok(found) => return Ok(Some(found)),
                Err(trouble) if trouble.is_refusal => return Ok(None),
                Err(trouble) => trouble.error,
            };
            let told = error.retry_after();
            match error.kind() {
                // The service said how long to wait, so that is no try.
                ErrorKind::Throttled if told.is_some() => {}
                ErrorKind::Throttled | ErrorKind::Unavailable if tries < TRIES => tries += 1,
                _ => return Err(error),
            }
            // What is here already waits for nobody.
            if !look.pass_on(outlet, true).await {
                return Err(error);
            }
            outlet.tell("waits until the service gives the next page");
            sleep(told.filter(|told| !told.is_zero()).unwrap_or(wait)).await;
            wait = (2 * wait).min(WAIT_MAX);
            outlet.tell("reads records");
        }
    }

    fn refuse_endless(&self, count: u64, began: Instant) -> Result<(), ConnectorError> {
        let limit = Duration::from_millis(self.config.look_timeout_ms);
        let (message, key) = if count >= self.config.pages_max {
            (format!("a look has more than {count} pages"), "pages_max")
        } else if began.elapsed() > limit {
            (
                format!("a look takes more than {} ms", limit.as_millis()),
                "look_timeout_ms",
            )
        } else {
            return Ok(());
        };
        Err(
            ConnectorError::new(ErrorKind::Auth, message).with_mend(format!(
                "ask for less with `parameters` or `changes`, or raise `{key}`"
            )),
        )
    }
}

/// One look: what it gives, and what is remembered of it.
struct Look {
    changes: Option<HttpChanges>,
    format: HttpFormat,
    has_id: bool,
    table: Text,
    began_ms: i64,
    /// The place behind the last record that was given.
    place: HttpPosition,
    /// How many records the interrupted look had given, and the number that stands for them.
    passed: (u64, u64),
    /// Records that come no more, with the value of each.
    known: HashMap<u64, i128>,
    /// Below this value all records were read.
    floor: Option<i128>,
    /// Ids that this look has met, where they alone tell what is new.
    met: HashMap<u64, i128>,
    /// So many of them are kept before those below the floor are left out.
    known_max: usize,
    highest: Option<Mark>,
    has_new: bool,
    ready: Parcel,
}

impl Look {
    fn new(looker: &Looker) -> Result<Self, ConnectorError> {
        let changes = looker.config.changes.clone();
        let highest = looker.mark()?;
        let since = looker.since()?;
        let floor = since.map(|(mark, lag)| mark.before(lag));
        let at = highest.as_ref().map_or(0, |mark| mark.at);
        let place = &looker.place;
        Ok(Self {
            floor,
            known: place.known.iter().map(|record| (record, at)).collect(),
            met: HashMap::new(),
            known_max: 2 * Known::MOST,
            has_new: false,
            format: looker.config.format,
            has_id: looker.config.id.is_some(),
            table: looker.table.clone(),
            began_ms: Timestamp::now().as_millisecond(),
            passed: (place.given, place.sum),
            place: HttpPosition {
                given: 0,
                sum: 0,
                ..place.clone()
            },
            highest,
            changes,
            ready: Parcel::default(),
        })
    }

    fn is_ascending(&self) -> bool {
        self.changes
            .as_ref()
            .is_some_and(|changes| changes.ascending)
    }

    /// Whether the interrupted look had given more than this one.
    fn is_behind(&self) -> bool {
        self.place.given < self.passed.0
    }

    /// Takes a record in. Returns false where the look must begin anew: it does not begin as the interrupted one did.
    fn take(&mut self, record: Record, headers: &HeaderMap) -> Result<bool, ConnectorError> {
        if !self.is_new(&record)? {
            return Ok(true);
        }
        let given = self.place.given;
        if given < self.passed.0 {
            self.place.given += 1;
            self.place.sum = add(self.place.sum, record.number);
            return Ok(given + 1 < self.passed.0 || self.place.sum == self.passed.1);
        }
        self.place = self.place.behind(record.number);
        let message = self.message(record, headers);
        self.ready.push(message, self.place.clone());
        Ok(true)
    }

    fn is_new(&mut self, record: &Record) -> Result<bool, ConnectorError> {
        let Some(mark) = &record.mark else {
            if !self.has_id {
                return Ok(true);
            }
            let is_met = self.met.insert(record.number, 0).is_some();
            return Ok(!is_met && !self.known.contains_key(&record.number));
        };
        if self.floor.is_some_and(|floor| mark.at < floor) {
            if self.is_ascending() && self.has_new {
                let message = format!("a record of `{}` comes behind later ones", mark.text);
                return Err(ConnectorError::new(ErrorKind::Auth, message).with_mend(
                    "have the service sort by that field, or leave `changes.ascending` out",
                ));
            }
            return Ok(false);
        }
        if self
            .highest
            .as_ref()
            .is_none_or(|highest| mark.at > highest.at)
        {
            self.highest = Some(mark.clone());
        }
        let is_new = self.known.insert(record.number, mark.at).is_none();
        self.has_new |= is_new;
        if self.known.len() > self.known_max {
            self.forget();
            self.known_max = 2 * self.known.len().max(Known::MOST);
        }
        Ok(is_new)
    }

    /// Returns below which value no record is looked for any more, by what was met until here.
    fn next_floor(&self, highest: Option<&Mark>) -> Option<i128> {
        let (changes, mark) = self.changes.as_ref().zip(highest)?;
        let floor = mark.before(Duration::from_millis(changes.lag_ms));
        Some(floor.max(self.floor.unwrap_or(floor)))
    }

    fn forget(&mut self) {
        if let Some(floor) = self.next_floor(self.highest.as_ref()) {
            self.known.retain(|_, at| *at >= floor);
        }
    }

    fn message(&self, record: Record, headers: &HeaderMap) -> Message {
        let Record {
            id,
            mark,
            number,
            payload,
            unreadable,
        } = record;
        let table = &self.table;
        let text = match (&id, &mark) {
            (Some(id), None) => format!("{table}:{id}"),
            (Some(id), Some(mark)) => format!("{table}:{id}:{}", mark.text),
            (None, Some(_)) => format!("{table}:{number:016x}"),
            // The same reading at another time is another one.
            (None, None) => {
                let place = &self.place;
                format!("{table}:{}.{}:{number:016x}", place.look, place.given)
            }
        };
        let mut message = Message::new(text, payload).with_table(table.clone());
        if let Some(reason) = unreadable {
            message = message.with_unreadable(reason);
        }
        if let Some(id) = id {
            message = message
                .with_operation(Operation::Snapshot)
                .with_key(id.into_bytes());
        }
        message.event_time_ms = mark.and_then(|mark| mark.time_ms());
        let media_type = headers
            .get(CONTENT_TYPE)
            .and_then(|text| text.to_str().ok());
        if let Some(media_type) = media_type.filter(|_| self.format == HttpFormat::Raw) {
            let name = hermod_sdk::Metadata::CONTENT_TYPE;
            message.metadata.set(name, media_type.to_owned());
        }
        message
    }

    /// Notes that all up to here was given: the next look begins from there. Returns what people should know.
    fn settle(
        &mut self,
        service_time: Timestamp,
        state: Option<State>,
        is_end: bool,
    ) -> Option<String> {
        let highest = self.highest.clone().map(|mark| mark.at_most(service_time));
        if let Some(floor) = self.next_floor(highest.as_ref()) {
            self.known.retain(|_, at| *at >= floor);
            self.floor = Some(floor);
        } else if self.has_id && self.changes.is_none() {
            self.known = std::mem::take(&mut self.met);
        }
        let (known, is_cut) = Known::of(&self.known);
        self.place = HttpPosition {
            look: self.place.look + 1,
            given: 0,
            sum: 0,
            looked_ms: if is_end {
                self.began_ms
            } else {
                self.place.looked_ms
            },
            mark: highest.map(|mark| mark.text).or(self.place.mark.take()),
            known: Arc::new(known),
            state,
        };
        self.passed = (0, 0);
        if let Some((_, place)) = self.ready.last_mut() {
            *place = self.place.clone();
        }
        is_cut.then(|| {
            format!(
                "more than {} records may be met again, so some come more than once: shorten `changes.lag_ms`, or tell changes by `changes`",
                Known::MOST
            )
        })
    }

    /// Gives what is ready. The last message waits, unless `all` are wanted: it may be the end of the look, and then says so. Returns false
    /// if nobody wants them.
    async fn pass_on(&mut self, outlet: &Outlet<HttpPosition>, all: bool) -> bool {
        let last = if all {
            Parcel::default()
        } else {
            self.ready.split_last()
        };
        outlet.give(std::mem::replace(&mut self.ready, last)).await
    }
}
