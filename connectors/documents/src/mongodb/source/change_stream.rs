//! Opens change streams and reads whole events from them.
//!
//! The driver's own change stream resumes silently, and fails on an event that is not valid UTF-8,
//! so the events are read from a raw cursor. Source: the MongoDB driver specification "Change
//! Streams".

use std::{borrow::Cow, time::Duration};

use bson::{RawArrayBuf, RawDocument, RawDocumentBuf, raw::cstr, rawdoc};
use hermod_sdk::ConnectorError;

use super::{
    config::MongodbImages,
    position::{StreamStart, token_time},
    scope::CollectionScope,
};
use crate::mongodb::{
    client::{
        MongodbClient,
        cursor::{MongodbCursor, MongodbCursorBatch, MongodbFetchOptions},
    },
    error::{MongodbCommandError, get_number},
};

/// How long the server waits for a change before it returns an empty batch.
const AWAIT_TIME: Duration = Duration::from_secs(1);

/// The same for a probe.
const PROBE_AWAIT_TIME: Duration = Duration::from_millis(50);

/// I9: maximum number of events per batch.
const BATCH_SIZE: u32 = 5000;

/// The error of servers before 6.0.9 for `$changeStreamSplitLargeEvent`.
const UNKNOWN_STAGE: i32 = 40_324;

/// An open change stream.
pub(super) struct MongodbChangeStream {
    cursor: MongodbCursor,
    /// Number of batches so far. The first one is always empty.
    batches: u64,
    /// Whether the latest batch showed that the server has no further event.
    pub(super) is_drained: bool,
    /// Whether the stream has reached the present since it was opened.
    has_caught_up: bool,
    /// The fragments so far of an event that is too large for one response.
    fragments: Vec<RawDocumentBuf>,
}

impl MongodbChangeStream {
    pub(super) async fn open(
        client: &MongodbClient,
        scope: &CollectionScope,
        images: MongodbImages,
        start: &StreamStart,
    ) -> Result<Self, MongodbCommandError> {
        let fetch = MongodbFetchOptions {
            batch_size: Some(BATCH_SIZE),
            await_time: Some(AWAIT_TIME),
        };
        Self::open_with(client, scope, images, start, fetch).await
    }

    /// Opens a stream that returns one event at a time, and hardly waits for it.
    pub(super) async fn probe(
        client: &MongodbClient,
        scope: &CollectionScope,
        start: &StreamStart,
    ) -> Result<Self, MongodbCommandError> {
        let fetch = MongodbFetchOptions {
            batch_size: Some(1),
            await_time: Some(PROBE_AWAIT_TIME),
        };
        Self::open_with(client, scope, MongodbImages::Lookup, start, fetch).await
    }

    async fn open_with(
        client: &MongodbClient,
        scope: &CollectionScope,
        images: MongodbImages,
        start: &StreamStart,
        fetch: MongodbFetchOptions,
    ) -> Result<Self, MongodbCommandError> {
        let open = |splits_events| {
            let command = command(client, scope, images, start, splits_events);
            client.open_cursor(command, fetch)
        };
        let cursor = match open(true).await {
            Err(MongodbCommandError::Server(error)) if error.code == UNKNOWN_STAGE => {
                open(false).await
            }
            cursor => cursor,
        };
        Ok(Self {
            cursor: cursor?,
            batches: 0,
            is_drained: false,
            has_caught_up: matches!(start, StreamStart::Now),
            fragments: Vec::new(),
        })
    }

    /// Returns the next batch, or `None` after the server has invalidated the stream.
    ///
    /// The server scans the oplog until a batch is full, however long that takes. If the usual time
    /// limit applied to a backlog, each attempt would start the same scan again.
    pub(super) async fn next(&mut self) -> Result<Option<MongodbCursorBatch>, MongodbCommandError> {
        let batch = if self.has_caught_up {
            self.cursor.next().await?
        } else {
            self.cursor.next_slow().await?
        };

        self.batches += 1;
        if let Some(batch) = batch.as_ref().filter(|_| self.batches > 1) {
            self.is_drained = batch.documents()?.is_empty();
            let reached = batch.resume_token().and_then(token_time);
            self.has_caught_up |= reached
                .zip(batch.cluster_time())
                .is_none_or(|(reached, now)| reached.time + 1 >= now.time);
        }
        Ok(batch)
    }

    /// Returns the events that a batch completes, and the token after the batch if none is pending.
    pub(super) fn events<'a>(
        &mut self,
        batch: &'a MongodbCursorBatch,
    ) -> Result<(Vec<Cow<'a, RawDocument>>, Option<&'a RawDocument>), ConnectorError> {
        let events = batch.documents()?.into_iter();
        let events = events.filter_map(|event| self.reassemble(event)).collect();
        let token = batch.resume_token().filter(|_| self.fragments.is_empty());
        Ok((events, token))
    }

    /// Returns an event once its last fragment has arrived.
    fn reassemble<'a>(&mut self, event: &'a RawDocument) -> Option<Cow<'a, RawDocument>> {
        let Ok(split) = event.get_document("splitEvent") else {
            return Some(Cow::Borrowed(event));
        };
        self.fragments.push(event.to_owned());
        if get_number(split, "fragment") < get_number(split, "of") {
            return None;
        }
        let mut merged = RawDocumentBuf::new();
        // The last fragment has the resume token that follows the whole event.
        for part in std::mem::take(&mut self.fragments).iter().rev() {
            for (name, value) in part.iter().filter_map(Result::ok) {
                if merged.get(name).ok().flatten().is_none() {
                    merged.append(name, value);
                }
            }
        }
        Some(Cow::Owned(merged))
    }
}

fn command(
    client: &MongodbClient,
    scope: &CollectionScope,
    images: MongodbImages,
    start: &StreamStart,
    splits_events: bool,
) -> RawDocumentBuf {
    let mut options = match images {
        MongodbImages::Lookup => rawdoc! {"fullDocument": "updateLookup"},
        MongodbImages::Recorded => {
            rawdoc! {"fullDocument": "required", "fullDocumentBeforeChange": "required"}
        }
    };
    if client.server_info.has_expanded_events {
        options.append(cstr!("showExpandedEvents"), true);
    }
    match start {
        StreamStart::Now => {}
        // Unlike `resumeAfter`, this also works after the collection was dropped or renamed.
        StreamStart::After(token) => options.append(cstr!("startAfter"), token),
        StreamStart::At(time) => options.append(cstr!("startAtOperationTime"), *time),
    }
    let mut pipeline = RawArrayBuf::new();
    pipeline.push(rawdoc! {"$changeStream": options});
    let mut command = if let Some(collection) = scope.single() {
        rawdoc! {"aggregate": collection}
    } else {
        let is_captured = rawdoc! {
            "$regex": scope.include.as_str(),
            "$not": {"$regex": scope.exclude.as_str()},
        };
        pipeline.push(rawdoc! {"$match": {"$or": [
            {"ns.coll": is_captured.clone()},
            {"to.coll": is_captured},
            {"operationType": "invalidate"},
        ]}});
        rawdoc! {"aggregate": 1}
    };
    if splits_events {
        pipeline.push(rawdoc! {"$changeStreamSplitLargeEvent": {}});
    }
    command.append(cstr!("pipeline"), pipeline);
    // The first token must precede every event, and opening the stream must not scan a backlog.
    command.append(cstr!("cursor"), rawdoc! {"batchSize": 0});
    command.append(cstr!("readConcern"), rawdoc! {"level": "majority"});
    command
}
