//! The read loop, which turns listed objects into messages with positions.

use std::{collections::VecDeque, ops::Range, sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use hermod_connectors_kit::unreadable::placeholder;
use hermod_sdk::{
    ConnectorError, ErrorKind, Message, Position, ReadLimit, ReadOutcome, SourceBatch,
    SourceReport, Text,
};
use tokio::time::{Instant, sleep_until};

use super::{
    config::{ObjectErrorPolicy, ObjectOrder, ObjectSourceSettings},
    current::{CurrentObject, ObjectReadStep},
    fetch::{FetchOutcome, FetchRequest},
    listing::{ListedObject, ObjectListing, list},
    position::{ObjectProgressTracker, ObjectReadExtent, ObjectReadProgress},
};
use crate::{file::ReadMode, objects::client::ObjectBucket};

/// Number of object keys shown in a warning.
const NAMES_SHOWN: usize = 3;

/// Number of objects from each end of the queue that are tried to see whether an error affects only
/// one object.
const NEIGHBORS: usize = 4;

/// Reads objects one at a time.
pub(crate) struct ObjectSourceReader {
    bucket: ObjectBucket,
    settings: Arc<ObjectSourceSettings>,
    generation: u64,
    progress: Arc<ObjectProgressTracker>,
    /// The object that was being read when the position was stored.
    interrupted: Option<ObjectReadProgress>,
    /// The most recent object that was fetched successfully.
    last_readable: Option<Text>,
    queue: VecDeque<ListedObject>,
    current: Option<CurrentObject>,
    /// The request in flight. It survives a canceled read.
    request: Option<BoxFuture<'static, Result<ObjectRequestResult, ConnectorError>>>,
    /// Time of the next poll for new objects.
    next_poll: Instant,
    /// Whether the last listing included all unread objects.
    is_listing_complete: bool,
    pub(crate) position_every_message: bool,
    warning: Option<String>,
}

/// The result of a request to the service.
enum ObjectRequestResult {
    Listing(ObjectListing),
    Part(FetchOutcome),
}

impl ObjectSourceReader {
    pub(crate) fn new(
        bucket: ObjectBucket,
        settings: ObjectSourceSettings,
        position: Option<&Position>,
        generation: u64,
    ) -> Result<Self, ConnectorError> {
        let progress = ObjectProgressTracker::restore(position)?;
        let previous = progress.position.object.clone();
        Ok(Self {
            bucket,
            settings: Arc::new(settings),
            generation,
            last_readable: previous
                .as_ref()
                .map(|previous| Text::from(previous.key.to_string())),
            interrupted: previous.filter(|previous| !previous.is_read),
            progress: Arc::new(progress),
            queue: VecDeque::new(),
            current: None,
            request: None,
            next_poll: Instant::now(),
            is_listing_complete: false,
            position_every_message: true,
            warning: None,
        })
    }

    /// # Cancel safety
    /// A request in flight continues, and received data is kept.
    pub(crate) async fn read(&mut self, limit: ReadLimit) -> Result<ReadOutcome, ConnectorError> {
        loop {
            if self.request.is_none() {
                match self.collect(limit)? {
                    ObjectCollectResult::Batch(batch) => return Ok(ReadOutcome::Batch(batch)),
                    ObjectCollectResult::NeedsBytes(range) => self.fetch(range),
                    ObjectCollectResult::Nothing => {
                        if self.is_finished() {
                            return Ok(ReadOutcome::End);
                        }
                        self.schedule_poll();
                    }
                }
            }
            let Some(request) = &mut self.request else {
                continue;
            };
            let response = request.await;
            self.request = None;
            match response? {
                ObjectRequestResult::Listing(listing) => self.apply_listing(listing),
                ObjectRequestResult::Part(FetchOutcome::Unreadable(error)) => {
                    if let Some(current) = &mut self.current {
                        current.defer_error(error);
                    }
                }
                ObjectRequestResult::Part(FetchOutcome::Bytes(bytes, encoding)) => {
                    if let Some(current) = &mut self.current {
                        self.last_readable = Some(current.entry.key.clone());
                        current.push(&bytes, encoding.as_deref())?;
                    }
                }
                ObjectRequestResult::Part(FetchOutcome::Replaced) => {
                    if let Some(current) = self.current.take() {
                        // I6: the rest of the old version can no longer be read by anyone.
                        tracing::warn!(
                            object = %current.entry.key,
                            records = current.records_emitted,
                            "object was replaced while it was being read; the new version will \
                             be read from the start"
                        );
                    }
                    self.next_poll = Instant::now();
                }
            }
        }
    }

    /// Returns whether the source has ended.
    fn is_finished(&self) -> bool {
        self.settings.mode == ReadMode::Once && self.is_listing_complete && self.queue.is_empty()
    }

    /// Returns the next available messages of the current object.
    fn collect(&mut self, limit: ReadLimit) -> Result<ObjectCollectResult, ConnectorError> {
        if self.current.is_none() {
            let Some(entry) = self.queue.pop_front() else {
                return Ok(ObjectCollectResult::Nothing);
            };
            let version = entry.fingerprint();
            let resumed = self
                .interrupted
                .take_if(|previous| previous.fingerprint == version);
            let skip = resumed.map_or(0, |previous| previous.records);
            self.current = Some(CurrentObject::new(entry, skip, &self.settings));
        }
        let (mut messages, mut bytes) = (Vec::new(), 0);
        loop {
            let Some(current) = &mut self.current else {
                return Ok(ObjectCollectResult::Nothing);
            };
            let fits = messages.len() < limit.messages.max(1)
                && (messages.is_empty() || bytes + current.next_size() <= limit.bytes);
            if !fits {
                return self.finish_batch(messages, false);
            }
            match current.advance(&self.settings) {
                Ok(ObjectReadStep::Message(mut message, is_last)) => {
                    bytes += message.size();
                    if self.position_every_message && !is_last {
                        message.position = Some(self.advance_position(false)?);
                    }
                    messages.push(*message);
                    if is_last {
                        return self.finish_batch(messages, true);
                    }
                }
                Ok(ObjectReadStep::NeedsBytes(range)) if messages.is_empty() => {
                    return Ok(ObjectCollectResult::NeedsBytes(range));
                }
                Ok(ObjectReadStep::NeedsBytes(_)) => return self.finish_batch(messages, false),
                Ok(ObjectReadStep::End) => return self.finish_batch(messages, true),
                Err(error) if !messages.is_empty() => {
                    // Emit the records that precede the error first.
                    current.defer_error(error);
                    return self.finish_batch(messages, false);
                }
                // Stopping would not bring a deleted object back.
                Err(error)
                    if self.settings.on_error == ObjectErrorPolicy::Skip || error.is_gap() =>
                {
                    // I6, I13: record the object in a dead letter and continue with the next one.
                    let (entry, records) = (&current.entry, current.records_emitted);
                    let reason = format!("{}; skipped after {records} records", error.report());
                    tracing::warn!(error = reason, "cannot read object");
                    self.warning = Some(reason.clone());
                    let id = format!("{:016x}-unreadable", entry.fingerprint());
                    messages.push(placeholder(id, entry.key.clone(), reason));
                    return self.finish_batch(messages, true);
                }
                Err(error) => {
                    let hint = "fix or remove the object, or set `on_trouble: skip`";
                    return Err(error.with_remedy(hint));
                }
            }
        }
    }

    /// Builds a batch, which may be the last one of the object.
    fn finish_batch(
        &mut self,
        mut messages: Vec<Message>,
        is_end: bool,
    ) -> Result<ObjectCollectResult, ConnectorError> {
        let position = self.advance_position(is_end)?;
        if let Some(last) = messages.last_mut() {
            last.position = Some(position.clone());
        }
        if is_end {
            self.current = None;
        }
        Ok(ObjectCollectResult::Batch(SourceBatch {
            messages,
            position,
        }))
    }

    fn advance_position(&mut self, is_end: bool) -> Result<Position, ConnectorError> {
        let Some(current) = &self.current else {
            let message = "cannot create a position without a current object";
            return Err(ConnectorError::new(ErrorKind::Internal, message));
        };
        let by_name = self.settings.order == ObjectOrder::Name;
        Arc::make_mut(&mut self.progress).advance(
            &current.entry,
            ObjectReadExtent {
                records: current.records_emitted,
                is_read: is_end,
            },
            self.generation,
            by_name,
        )
    }

    /// Requests a byte range of the current object, provided that it has not been replaced.
    fn fetch(&mut self, range: Range<u64>) {
        let Some(current) = &self.current else { return };
        let tail = self.queue.iter().skip(NEIGHBORS).rev().take(NEIGHBORS);
        let queued = self.queue.iter().take(NEIGHBORS).chain(tail);
        let neighbors = self
            .last_readable
            .iter()
            .chain(queued.map(|entry| &entry.key));
        let request = FetchRequest {
            bucket: self.bucket.clone(),
            entry: current.entry.clone(),
            range,
            on_error: self.settings.on_error,
            neighbors: neighbors
                .filter(|key| **key != current.entry.key)
                .cloned()
                .collect(),
        };
        self.request = Some(Box::pin(async move {
            request.send().await.map(ObjectRequestResult::Part)
        }));
    }

    /// Schedules the next poll for new objects.
    fn schedule_poll(&mut self) {
        let (bucket, settings) = (self.bucket.clone(), self.settings.clone());
        let (progress, poll_at) = (self.progress.clone(), self.next_poll);
        self.next_poll =
            poll_at.max(Instant::now()) + Duration::from_millis(self.settings.poll_interval_ms);
        self.request = Some(Box::pin(async move {
            sleep_until(poll_at).await;
            list(bucket, settings, progress)
                .await
                .map(ObjectRequestResult::Listing)
        }));
    }

    fn apply_listing(&mut self, listing: ObjectListing) {
        self.is_listing_complete = !listing.is_truncated;
        if listing.is_truncated {
            // List the rest as soon as these have been read.
            self.next_poll = Instant::now();
        }
        self.queue = listing.entries.into();
        if let Some(previous) = &self.interrupted {
            let index = self
                .queue
                .iter()
                .position(|entry| entry.fingerprint() == previous.fingerprint);
            match index.and_then(|at| self.queue.remove(at)) {
                // It was started before the others, so resume it first.
                Some(entry) => self.queue.push_front(entry),
                None if self.is_listing_complete => {
                    tracing::warn!(
                        object = %previous.key,
                        records = previous.records,
                        "the partly read object was deleted or replaced; any new version will \
                         be read from the start"
                    );
                    self.interrupted = None;
                }
                None => {}
            }
        }
        let invalid_names = self.bucket.invalid_names.names();
        if let Some(warning) = invalid_names_warning(&invalid_names)
            && self.warning.as_ref() != Some(&warning)
        {
            tracing::warn!("{warning}");
            self.warning = Some(warning);
        }
    }

    pub(crate) fn report(&self) -> SourceReport {
        let mut report = SourceReport::default();
        report.warning.clone_from(&self.warning);
        report
    }
}

/// The result of collecting messages.
enum ObjectCollectResult {
    Batch(SourceBatch),
    /// This byte range must be fetched first.
    NeedsBytes(Range<u64>),
    Nothing,
}

/// Returns a warning about objects that cannot be read because of their keys.
pub(super) fn invalid_names_warning(names: &[String]) -> Option<String> {
    let shown: Vec<_> = names
        .iter()
        .take(NAMES_SHOWN)
        .map(|name| format!("`{name}`"))
        .collect();
    (!names.is_empty()).then(|| {
        format!(
            "{} objects are skipped because their keys start with `/` or contain empty path segments: {}",
            names.len(),
            shown.join(", ")
        )
    })
}
