//! Reads a collection: first a snapshot in ID order, then the change stream from before the
//! snapshot began. This leaves no gap; documents that changed during the snapshot are delivered
//! again.

use std::{future::Future, pin::Pin, time::Instant};

use bson::{
    Bson, RawArrayBuf, RawDocumentBuf,
    raw::{RawBson, cstr},
    rawdoc,
};
use hermod_connectors_kit::connection::message_queue::PositionedMessages;
use hermod_sdk::{ConnectorError, ErrorKind, SnapshotProgress};

use super::{
    config::{MongodbImages, MongodbSnapshot, MongodbSourceConfig},
    event::{MongodbChangeEvent, MongodbMessageConverter, fragment},
    position::{MongodbPosition, MongodbSnapshotCursor, decode_value, encode_id, encode_token},
};
use crate::mongodb::{
    client::{MongodbConnection, cursor::MongodbCursorBatch},
    error::{MongodbCommandError, MongodbServerError, get_number},
};

/// How long the server waits for a change before it returns an empty batch, in milliseconds.
const AWAIT_TIME_MS: i64 = 1000;

/// Number of snapshot documents per batch. The server also limits each batch to 16 MiB.
const SNAPSHOT_BATCH_SIZE: i32 = 1000;

/// An in-flight fetch. The source keeps it if a read is canceled.
pub(crate) type MongodbFetchFuture = Pin<
    Box<
        dyn Future<Output = Result<(MongodbCollectionReader, MongodbFetchResult), ConnectorError>>
            + Send,
    >,
>;

/// The result of one fetch.
#[derive(Default)]
pub(crate) struct MongodbFetchResult {
    pub(crate) messages: PositionedMessages<MongodbPosition>,
    /// A position to store although no message precedes it.
    pub(crate) bare_position: Option<MongodbPosition>,
}

/// The current stage and its server cursor ID; zero if a new cursor is needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MongodbReadStage {
    Snapshot(i64),
    Changes(i64),
}

/// Reads a collection's snapshot and change stream.
pub(crate) struct MongodbCollectionReader {
    connection: MongodbConnection,
    config: MongodbSourceConfig,
    converter: MongodbMessageConverter,
    stage: MongodbReadStage,
    /// The change stream's resume token, as raw BSON.
    resume_token: RawDocumentBuf,
    position: MongodbPosition,
    /// Whether the server supports splitting events that are too large for one response.
    supports_split_events: bool,
    fragments: Vec<RawDocumentBuf>,
    /// When a position was last emitted.
    position_emitted_at: Instant,
    pub(crate) progress: Option<SnapshotProgress>,
    pub(crate) warning: Option<String>,
}

impl MongodbCollectionReader {
    /// Starts from scratch, or resumes after a position.
    pub(crate) async fn open(
        config: MongodbSourceConfig,
        position: Option<MongodbPosition>,
        now_ms: i64,
    ) -> Result<(Self, MongodbFetchResult), ConnectorError> {
        let is_new = position.is_none();
        let snapshot =
            (config.snapshot == MongodbSnapshot::Initial).then_some(MongodbSnapshotCursor {
                id: None,
                opened_ms: now_ms,
            });
        let position = position.unwrap_or_else(|| MongodbPosition {
            token: serde_json::Map::new(),
            started_ms: now_ms,
            number: 0,
            snapshot,
        });
        let token = match decode_value(&position.token.clone().into())? {
            Bson::Document(token) => RawDocumentBuf::try_from(token).unwrap_or_default(),
            _ => RawDocumentBuf::new(),
        };
        let connection = MongodbConnection::open(&config.server.connect_options()?).await?;
        let mut reader = Self {
            connection,
            converter: MongodbMessageConverter::new(config.extended_json),
            stage: match position.snapshot {
                Some(_) => MongodbReadStage::Snapshot(0),
                None => MongodbReadStage::Changes(0),
            },
            config,
            resume_token: token,
            position,
            supports_split_events: true,
            fragments: Vec::new(),
            position_emitted_at: Instant::now(),
            progress: None,
            warning: None,
        };
        let mut fetched = MongodbFetchResult::default();
        let is_snapshot = reader.position.snapshot.is_some();
        if is_new || is_snapshot {
            // Open the change stream first: finishing a snapshot is pointless if the changes since
            // its start are gone.
            let batch = reader.open_change_stream().await?;
            if is_new {
                reader.resume_token = batch.resume_token.ok_or_else(|| {
                    let message = "the server did not return a resume token; MongoDB 4.2 or newer is required";
                    ConnectorError::new(ErrorKind::ACTION_REQUIRED, message)
                })?;
                reader.position.token = encode_token(&reader.resume_token)?;
                fetched.bare_position = Some(reader.position.clone());
            }
            if is_snapshot {
                reader.kill_cursor(batch.cursor).await?;
            } else {
                reader.stage = MongodbReadStage::Changes(batch.cursor);
            }
        }
        if let Some(snapshot) = &mut reader.position.snapshot {
            snapshot.opened_ms = now_ms;
            let after = snapshot.id.clone();
            reader.position.number = 0;
            let batch = reader.start_snapshot(after.as_ref()).await?;
            reader.emit_documents(&batch, &mut fetched.messages);
        }
        Ok((reader, fetched))
    }

    /// Waits for the next batch from the server, which may be empty.
    pub(crate) async fn fetch(mut self) -> Result<(Self, MongodbFetchResult), ConnectorError> {
        let mut fetched = MongodbFetchResult::default();
        let collection = self.config.collection.clone();
        if let MongodbReadStage::Snapshot(cursor) = self.stage
            && cursor != 0
        {
            let batch = self.connection.next_batch(cursor, &collection, None).await;
            let batch = batch.map_err(|failure| self.classify_error(failure))?;
            self.emit_documents(&batch, &mut fetched.messages);
            return Ok((self, fetched));
        }
        let batch = match self.stage {
            MongodbReadStage::Changes(cursor) if cursor != 0 => {
                let batch = self
                    .connection
                    .next_batch(cursor, &collection, Some(AWAIT_TIME_MS))
                    .await;
                batch.map_err(|failure| self.classify_error(failure))?
            }
            _ => self.open_change_stream().await?,
        };
        if self.position.snapshot.take().is_some() {
            self.position.number = 0;
            self.progress = None;
        }
        self.stage = MongodbReadStage::Changes(batch.cursor);
        self.emit_changes(batch, &mut fetched)?;
        Ok((self, fetched))
    }

    /// Returns the current phase for status reports.
    pub(crate) fn phase(&self) -> &'static str {
        match self.stage {
            MongodbReadStage::Snapshot(_) => "snapshotting",
            MongodbReadStage::Changes(_) => "streaming changes",
        }
    }

    /// Queries the documents after an ID, in ID order.
    async fn start_snapshot(
        &mut self,
        after: Option<&serde_json::Value>,
    ) -> Result<MongodbCursorBatch, ConnectorError> {
        let mut command = rawdoc! {
            "find": &*self.config.collection,
            "sort": {"_id": 1},
            "hint": {"_id": 1},
            "batchSize": SNAPSHOT_BATCH_SIZE,
            // Read only data that cannot be rolled back.
            "readConcern": {"level": "majority"},
        };
        let after = after.map(decode_value).transpose()?;
        let after = after.and_then(|id| RawBson::try_from(id).ok());
        if let Some(id) = &after {
            // Use an index bound, because a comparison would only match IDs of the same type.
            command.append(cstr!("min"), rawdoc! {"_id": id.clone()});
        }
        let count = rawdoc! {"count": &*self.config.collection};
        let count = self.connection.run_command(count, None).await.ok();
        let count = count.and_then(|response| get_number(&response, "n"));
        let mut progress = SnapshotProgress::default();
        (progress.tables, progress.began_ms) = (1, self.position.started_ms);
        progress.rows = count
            .and_then(|count| u64::try_from(count).ok())
            .unwrap_or_default();
        self.progress = Some(progress);
        let batch = self.connection.first_batch(command).await;
        let mut batch = batch.map_err(|failure| self.classify_error(failure))?;
        let first = batch
            .documents
            .first()
            .and_then(|document| document.get("_id").ok()?);
        if first.is_some() && first == after.as_ref().map(RawBson::as_raw_bson_ref) {
            batch.documents.remove(0);
        }
        Ok(batch)
    }

    fn emit_documents(
        &mut self,
        batch: &MongodbCursorBatch,
        messages: &mut PositionedMessages<MongodbPosition>,
    ) {
        self.stage = MongodbReadStage::Snapshot(batch.cursor);
        let origin = (
            self.connection.database.clone(),
            self.config.collection.clone(),
        );
        for document in &batch.documents {
            let message = self
                .converter
                .convert_document(&origin.0, &origin.1, document);
            self.position.number += 1;
            // An unreadable `_id` cannot be stored, so a restart resumes after the previous
            // document.
            if let (Some(snapshot), Ok(Some(id))) =
                (&mut self.position.snapshot, document.get("_id"))
                && let Ok(id) = encode_id(id)
            {
                snapshot.id = Some(id);
            }
            messages.push(message, self.position.clone());
        }
        if let Some(progress) = &mut self.progress {
            progress.rows_done = self.position.number;
        }
    }

    /// Opens the change stream after the resume token, or from now if there is none.
    async fn open_change_stream(&mut self) -> Result<MongodbCursorBatch, ConnectorError> {
        loop {
            let mut options = match self.config.images {
                MongodbImages::Lookup => rawdoc! {"fullDocument": "updateLookup"},
                MongodbImages::Recorded => {
                    rawdoc! {"fullDocument": "required", "fullDocumentBeforeChange": "required"}
                }
            };
            if !self.resume_token.is_empty() {
                // Unlike `resumeAfter`, this also works after the collection was dropped or
                // renamed.
                options.append(cstr!("startAfter"), self.resume_token.clone());
            }
            let mut pipeline = RawArrayBuf::new();
            pipeline.push(rawdoc! {"$changeStream": options});
            if self.supports_split_events {
                pipeline.push(rawdoc! {"$changeStreamSplitLargeEvent": {}});
            }
            let command = rawdoc! {
                "aggregate": &*self.config.collection,
                "pipeline": pipeline,
                "cursor": {},
                "readConcern": {"level": "majority"},
            };
            match self.connection.first_batch(command).await {
                // Servers before 6.0.9 do not support this stage.
                Err(MongodbCommandError::Server(server_error))
                    if server_error.code == 40_324 && self.supports_split_events =>
                {
                    self.supports_split_events = false;
                }
                batch => return batch.map_err(|failure| self.classify_error(failure)),
            }
        }
    }

    async fn kill_cursor(&mut self, cursor: i64) -> Result<(), ConnectorError> {
        let collection = &*self.config.collection;
        let command = rawdoc! {"killCursors": collection, "cursors": [cursor]};
        match self.connection.run_command(command, None).await {
            Err(MongodbCommandError::Connection(error)) => Err(error),
            // The cursor eventually times out on its own.
            _ => Ok(()),
        }
    }

    fn emit_changes(
        &mut self,
        batch: MongodbCursorBatch,
        fetched: &mut MongodbFetchResult,
    ) -> Result<(), ConnectorError> {
        let is_idle = batch.documents.is_empty();
        for event in batch.documents {
            let Some(event) = self.reassemble(event) else {
                continue;
            };
            let token = event.get_document("_id").map(ToOwned::to_owned);
            self.resume_token = token.map_err(|error| {
                let message = "a change event has no resume token";
                ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
            })?;
            self.position.token = encode_token(&self.resume_token)?;
            self.position.number += 1;
            match self
                .converter
                .convert_event(&self.config.collection, &event)
            {
                MongodbChangeEvent::Message(message) => {
                    fetched.messages.push(*message, self.position.clone());
                }
                MongodbChangeEvent::CollectionGone(event_type) => {
                    let collection = &self.config.collection;
                    let text = format!(
                        "the collection `{collection}` no longer exists ({event_type}); data \
                         already delivered is kept, and a new collection with this name will be \
                         read"
                    );
                    tracing::warn!("{text}");
                    self.warning = Some(text);
                }
                MongodbChangeEvent::Other => {}
            }
        }
        if !fetched.messages.is_empty() {
            self.position_emitted_at = Instant::now();
        } else if self.position_emitted_at.elapsed().as_millis()
            >= u128::from(self.config.heartbeat_ms)
        {
            if let Some(token) = batch
                .resume_token
                .filter(|_| is_idle && self.fragments.is_empty())
            {
                self.position.token = encode_token(&token)?;
                self.resume_token = token;
            }
            self.position_emitted_at = Instant::now();
            fetched.bare_position = Some(self.position.clone());
        }
        Ok(())
    }

    /// Reassembles a split event, returning it once its last fragment has arrived.
    fn reassemble(&mut self, event: RawDocumentBuf) -> Option<RawDocumentBuf> {
        let Some((number, total)) = fragment(&event) else {
            return Some(event);
        };
        self.fragments.push(event);
        if number < total {
            return None;
        }
        let mut merged = RawDocumentBuf::new();
        let fragments = std::mem::take(&mut self.fragments);
        // The last fragment has the resume token that follows the whole event.
        for part in fragments.iter().rev() {
            for (name, value) in part.iter().filter_map(Result::ok) {
                if merged.get(name).ok().flatten().is_none() {
                    merged.append(name, value);
                }
            }
        }
        Some(merged)
    }

    /// Classifies a command error for a change stream reader.
    fn classify_error(&self, failure: MongodbCommandError) -> ConnectorError {
        let server_error = match failure {
            MongodbCommandError::Connection(error) => return error,
            MongodbCommandError::Server(server_error) => server_error,
        };
        let collection = &self.config.collection;
        match server_error.code {
            // ChangeStreamFatalError, ChangeStreamHistoryLost, and the latter's predecessor.
            280 | 286 | 40_576 => ConnectorError::gap(self.history_lost_message(&server_error)),
            40_573 => {
                let message = format!("cannot read changes from `{collection}`: {server_error}");
                ConnectorError::new(ErrorKind::ACTION_REQUIRED, message).with_remedy(
                    "change streams require a replica set; to convert a standalone server, set \
                     `replSetName` in its configuration and run rs.initiate()",
                )
            }
            10_334 => {
                let message = format!(
                    "a change event in `{collection}` exceeds the server's size limit: {server_error}"
                );
                ConnectorError::new(ErrorKind::Corrupt, message)
                    .with_remedy("upgrade to MongoDB 6.0.9, 7.0 or newer, which split large events")
            }
            _ => {
                let error = server_error.to_connector_error(&format!("reading `{collection}`"));
                if error.kind() != ErrorKind::Rejected {
                    return error;
                }
                ConnectorError::new(ErrorKind::Unavailable, error.report())
            }
        }
    }

    fn history_lost_message(&self, server_error: &MongodbServerError) -> String {
        let collection = &self.config.collection;
        let since = self.position.time();
        let since = since.map_or_else(|| "the stored position".to_owned(), |time| time.to_string());
        format!(
            "changes to `{collection}` since {since} are no longer in the oplog, which has \
             limited retention: {server_error}; take a new snapshot of the collection"
        )
    }
}
