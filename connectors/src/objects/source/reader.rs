//! All of it put together: messages with the position behind them, out of the objects that there are.

use std::{collections::VecDeque, ops::Range, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use hermod_sdk::{
    ConnectorError, ErrorKind, Message, Position, Read, ReadLimit, SourceBatch, SourceReport, Text,
};
use tokio::time::{Instant, sleep_until};

use super::{
    current::{Current, Next},
    fetch::{FetchOutcome, FetchRequest},
    listing::{Entry, Listing, list},
    position::{Finished, Reached},
    rules::{ObjectOrder, ObjectTrouble, Rules},
};
use crate::{file::ReadMode, objects::bucket::Bucket, unreadable::placeholder};

/// How many names a warning shows.
const NAMES_SHOWN: usize = 3;

/// How many of the next and of the last waiting objects are tried to see whether a refusal concerns only one object.
const NEIGHBOURS: usize = 4;

/// Reads objects, one after the other.
pub(in crate::objects) struct Reader {
    bucket: Bucket,
    rules: Arc<Rules>,
    generation: u64,
    finished: Arc<Finished>,
    /// The object that was read when the position was stored.
    resumes: Option<Reached>,
    /// The latest object that the service has let the source read.
    last_readable: Option<Text>,
    todo: VecDeque<Entry>,
    current: Option<Current>,
    /// What the service was asked for. It outlives a read that is dropped.
    work: Option<BoxFuture<'static, Result<Brought, ConnectorError>>>,
    /// When there is to be another look for new objects.
    look_at: Instant,
    /// Whether the last look has found all that there is.
    has_all: bool,
    pub(in crate::objects) marks_each: bool,
    warning: Option<String>,
}

/// What the service has answered.
enum Brought {
    Listing(Listing),
    Part(FetchOutcome),
}

impl Reader {
    pub(in crate::objects) fn new(
        bucket: Bucket,
        rules: Rules,
        position: Option<&Position>,
        generation: u64,
    ) -> Result<Self, ConnectorError> {
        let finished = Finished::of(position)?;
        let reached = finished.place.object.clone();
        Ok(Self {
            bucket,
            rules: Arc::new(rules),
            generation,
            last_readable: reached
                .as_ref()
                .map(|reached| Text::from(reached.key.to_string())),
            resumes: reached.filter(|reached| !reached.is_read),
            finished: Arc::new(finished),
            todo: VecDeque::new(),
            current: None,
            work: None,
            look_at: Instant::now(),
            has_all: false,
            marks_each: true,
            warning: None,
        })
    }

    /// # Cancel safety
    /// What is asked for stays asked for, and what has come is kept.
    pub(in crate::objects) async fn read(
        &mut self,
        limit: ReadLimit,
    ) -> Result<Read, ConnectorError> {
        loop {
            if self.work.is_none() {
                match self.gather(limit)? {
                    Gathered::Batch(batch) => return Ok(Read::Batch(batch)),
                    Gathered::Wants(range) => self.fetch(range),
                    Gathered::Nothing => {
                        if self.is_over() {
                            return Ok(Read::End);
                        }
                        self.look();
                    }
                }
            }
            let Some(work) = &mut self.work else { continue };
            let brought = work.await;
            self.work = None;
            match brought? {
                Brought::Listing(listing) => self.take(listing),
                Brought::Part(FetchOutcome::Unreadable(error)) => {
                    if let Some(current) = &mut self.current {
                        current.fail(error);
                    }
                }
                Brought::Part(FetchOutcome::Bytes(bytes)) => {
                    if let Some(current) = &mut self.current {
                        self.last_readable = Some(current.entry.key.clone());
                        current.push(&bytes)?;
                    }
                }
                Brought::Part(FetchOutcome::Replaced) => {
                    if let Some(current) = self.current.take() {
                        // I6: what is left of it cannot be read any more, by nobody.
                        tracing::warn!(
                            object = %current.entry.key,
                            records = current.behind,
                            "the object was replaced while it was read; a new one of its name is read from its beginning"
                        );
                    }
                    self.look_at = Instant::now();
                }
            }
        }
    }

    /// Whether nothing more is to come.
    fn is_over(&self) -> bool {
        self.rules.mode == ReadMode::Once && self.has_all && self.todo.is_empty()
    }

    /// Returns the next messages of one object, as far as they are there.
    fn gather(&mut self, limit: ReadLimit) -> Result<Gathered, ConnectorError> {
        if self.current.is_none() {
            let Some(entry) = self.todo.pop_front() else {
                return Ok(Gathered::Nothing);
            };
            let print = entry.print();
            let resumes = self.resumes.take_if(|reached| reached.print == print);
            let known = resumes.map_or(0, |reached| reached.records);
            self.current = Some(Current::begin(entry, known, &self.rules));
        }
        let (mut messages, mut bytes) = (Vec::new(), 0);
        loop {
            let Some(current) = &mut self.current else {
                return Ok(Gathered::Nothing);
            };
            let has_room = messages.len() < limit.messages.max(1)
                && (messages.is_empty() || bytes + current.next_size() <= limit.bytes);
            if !has_room {
                return self.batch(messages, false);
            }
            match current.next(&self.rules) {
                Ok(Next::Message(mut message, is_last)) => {
                    bytes += message.size();
                    if self.marks_each && !is_last {
                        message.position = Some(self.position(false)?);
                    }
                    messages.push(*message);
                    if is_last {
                        return self.batch(messages, true);
                    }
                }
                Ok(Next::Bytes(range)) if messages.is_empty() => return Ok(Gathered::Wants(range)),
                Ok(Next::Bytes(_)) => return self.batch(messages, false),
                Ok(Next::End) => return self.batch(messages, true),
                Err(error) if !messages.is_empty() => {
                    // What came before it goes first.
                    current.fail(error);
                    return self.batch(messages, false);
                }
                // Stopping would not bring a deleted object back.
                Err(error) if self.rules.on_trouble == ObjectTrouble::Skip || error.is_gap() => {
                    // I6, I13: a dead letter names the object, and the next one is read.
                    let (entry, records) = (&current.entry, current.behind);
                    let reason = format!("{}; skipped after {records} records", error.report());
                    tracing::warn!(error = reason, "an object cannot be read");
                    self.warning = Some(reason.clone());
                    let id = format!("{:016x}-unreadable", entry.print());
                    messages.push(placeholder(id, entry.key.clone(), reason));
                    return self.batch(messages, true);
                }
                Err(error) => {
                    let mend = "mend the object or take it away, or set `on_trouble: skip`";
                    return Err(error.with_mend(mend));
                }
            }
        }
    }

    /// Puts a batch together, perhaps one that ends the object.
    fn batch(
        &mut self,
        mut messages: Vec<Message>,
        is_end: bool,
    ) -> Result<Gathered, ConnectorError> {
        let position = self.position(is_end)?;
        if let Some(last) = messages.last_mut() {
            last.position = Some(position.clone());
        }
        if is_end {
            self.current = None;
        }
        Ok(Gathered::Batch(SourceBatch { messages, position }))
    }

    fn position(&mut self, is_end: bool) -> Result<Position, ConnectorError> {
        let Some(current) = &self.current else {
            let message = "no object is read that a position could be in";
            return Err(ConnectorError::new(ErrorKind::Internal, message));
        };
        let by_name = self.rules.order == ObjectOrder::Name;
        Arc::make_mut(&mut self.finished).reach(
            &current.entry,
            (current.behind, is_end),
            (self.generation, by_name),
        )
    }

    /// Asks for bytes of the object that is read, as long as it is the same.
    fn fetch(&mut self, range: Range<u64>) {
        let Some(current) = &self.current else { return };
        let last = self.todo.iter().skip(NEIGHBOURS).rev().take(NEIGHBOURS);
        let waiting = self.todo.iter().take(NEIGHBOURS).chain(last);
        let neighbours = self
            .last_readable
            .iter()
            .chain(waiting.map(|entry| &entry.key));
        let request = FetchRequest {
            bucket: self.bucket.clone(),
            entry: current.entry.clone(),
            range,
            on_trouble: self.rules.on_trouble,
            neighbours: neighbours
                .filter(|key| **key != current.entry.key)
                .cloned()
                .collect(),
        };
        self.work = Some(Box::pin(
            async move { request.send().await.map(Brought::Part) },
        ));
    }

    /// Looks for new objects, once it is time.
    fn look(&mut self) {
        let (bucket, rules) = (self.bucket.clone(), self.rules.clone());
        let (finished, at) = (self.finished.clone(), self.look_at);
        self.look_at = at.max(Instant::now()) + Duration::from_millis(self.rules.poll_interval_ms);
        self.work = Some(Box::pin(async move {
            sleep_until(at).await;
            list(bucket, rules, finished).await.map(Brought::Listing)
        }));
    }

    fn take(&mut self, listing: Listing) {
        self.has_all = !listing.is_cut;
        if listing.is_cut {
            // The others come as soon as these are read.
            self.look_at = Instant::now();
        }
        self.todo = listing.entries.into();
        if let Some(reached) = &self.resumes {
            let found = self
                .todo
                .iter()
                .position(|entry| entry.print() == reached.print);
            match found.and_then(|at| self.todo.remove(at)) {
                // It was read before all others, and is read on before them.
                Some(entry) => self.todo.push_front(entry),
                None if self.has_all => {
                    tracing::warn!(
                        object = %reached.key,
                        records = reached.records,
                        "the object that was read last is gone or was replaced; a new one is read from its beginning"
                    );
                    self.resumes = None;
                }
                None => {}
            }
        }
        let odd = self.bucket.odd.known();
        if let Some(warning) = odd_names(&odd)
            && self.warning.as_ref() != Some(&warning)
        {
            tracing::warn!("{warning}");
            self.warning = Some(warning);
        }
    }

    pub(in crate::objects) fn report(&self) -> SourceReport {
        let mut report = SourceReport::default();
        report.warning.clone_from(&self.warning);
        report
    }
}

/// What there is to give out.
enum Gathered {
    Batch(SourceBatch),
    /// Bytes of the object have to come first.
    Wants(Range<u64>),
    Nothing,
}

/// Says which objects cannot be read for their names.
pub(super) fn odd_names(names: &[String]) -> Option<String> {
    let shown: Vec<_> = names
        .iter()
        .take(NAMES_SHOWN)
        .map(|name| format!("`{name}`"))
        .collect();
    (!names.is_empty()).then(|| {
        format!(
            "{} objects are not read, for their names have empty folders or begin with `/`: {}",
            names.len(),
            shown.join(", ")
        )
    })
}
