//! Reads a collection: first a copy of its documents by their ids, then its changes from before the copy on. So nothing is missing
//! between the two, and what changed meanwhile comes once more.

use std::{future::Future, pin::Pin, time::Instant};

use bson::{
    Bson, RawArrayBuf, RawDocumentBuf,
    raw::{RawBson, cstr},
    rawdoc,
};
use hermod_sdk::{ConnectorError, ErrorKind, SnapshotProgress};

use super::{
    config::{MongodbImages, MongodbSnapshot, MongodbSourceConfig},
    event::{Event, Maker, fragment},
    place::{Copied, MongodbPlace, read, stored, stored_id},
};
use crate::{
    connection::steps::Steps,
    mongodb::{
        cursor::Part,
        failure::{Refusal, Trouble, number},
        link::Link,
    },
};

/// How long the server waits for a change before it says that there is none, in milliseconds.
const WAIT_MS: i64 = 1000;

/// Documents of a copy that are asked for at a time; the server keeps each part below 16 MiB.
const COPIED_MAX: i32 = 1000;

/// A question that is on its way; it stays with the source when a read is dropped.
pub(super) type Fetching =
    Pin<Box<dyn Future<Output = Result<(Reader, Fetched), ConnectorError>> + Send>>;

/// What the server had.
#[derive(Default)]
pub(super) struct Fetched {
    pub(super) steps: Steps<MongodbPlace>,
    /// A place to be stored though nothing came before it.
    pub(super) alone: Option<MongodbPlace>,
}

/// What is read, with the number by which the server knows it; zero where it has to be asked anew.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Copy(i64),
    Changes(i64),
}

/// Reads a collection.
pub(super) struct Reader {
    link: Link,
    config: MongodbSourceConfig,
    maker: Maker,
    stage: Stage,
    /// Where the changes go on, as the server spells it.
    token: RawDocumentBuf,
    place: MongodbPlace,
    /// Whether the server can give out an event in parts that is too large for one answer.
    splits: bool,
    parts: Vec<RawDocumentBuf>,
    /// When a place was stored last.
    noted: Instant,
    pub(super) progress: Option<SnapshotProgress>,
    pub(super) warning: Option<String>,
}

impl Reader {
    /// Begins, or goes on behind a place.
    pub(super) async fn open(
        config: MongodbSourceConfig,
        place: Option<MongodbPlace>,
        now_ms: i64,
    ) -> Result<(Self, Fetched), ConnectorError> {
        let is_new = place.is_none();
        let copied = (config.snapshot == MongodbSnapshot::Initial).then_some(Copied {
            id: None,
            opened: now_ms,
        });
        let place = place.unwrap_or_else(|| MongodbPlace {
            token: serde_json::Map::new(),
            since: now_ms,
            number: 0,
            copied,
        });
        let token = match read(&place.token.clone().into())? {
            Bson::Document(token) => RawDocumentBuf::try_from(token).unwrap_or_default(),
            _ => RawDocumentBuf::new(),
        };
        let link = Link::open(&config.server.way()?).await?;
        let mut reader = Self {
            link,
            maker: Maker::new(config.extended_json),
            stage: match place.copied {
                Some(_) => Stage::Copy(0),
                None => Stage::Changes(0),
            },
            config,
            token,
            place,
            splits: true,
            parts: Vec::new(),
            noted: Instant::now(),
            progress: None,
            warning: None,
        };
        let mut fetched = Fetched::default();
        let is_copy = reader.place.copied.is_some();
        if is_new || is_copy {
            // Where the changes since the beginning of a copy are gone, it is of no use to finish it.
            let part = reader.changes().await?;
            if is_new {
                reader.token = part.token.ok_or_else(|| {
                    let message = "the server does not say where its history stands; it must be MongoDB 4.2 or newer";
                    ConnectorError::new(ErrorKind::Auth, message)
                })?;
                reader.place.token = stored(&reader.token)?;
                fetched.alone = Some(reader.place.clone());
            }
            if is_copy {
                reader.forget(part.cursor).await?;
            } else {
                reader.stage = Stage::Changes(part.cursor);
            }
        }
        if let Some(copied) = &mut reader.place.copied {
            copied.opened = now_ms;
            let after = copied.id.clone();
            reader.place.number = 0;
            let part = reader.copy(after.as_ref()).await?;
            reader.take_documents(&part, &mut fetched.steps);
        }
        Ok((reader, fetched))
    }

    /// Waits for what the server has next, perhaps for nothing.
    pub(super) async fn fetch(mut self) -> Result<(Self, Fetched), ConnectorError> {
        let mut fetched = Fetched::default();
        let collection = self.config.collection.clone();
        if let Stage::Copy(cursor) = self.stage
            && cursor != 0
        {
            let part = self.link.next(cursor, &collection, None).await;
            let part = part.map_err(|trouble| self.trouble(trouble))?;
            self.take_documents(&part, &mut fetched.steps);
            return Ok((self, fetched));
        }
        let part = match self.stage {
            Stage::Changes(cursor) if cursor != 0 => {
                let part = self.link.next(cursor, &collection, Some(WAIT_MS)).await;
                part.map_err(|trouble| self.trouble(trouble))?
            }
            _ => self.changes().await?,
        };
        if self.place.copied.take().is_some() {
            self.place.number = 0;
            self.progress = None;
        }
        self.stage = Stage::Changes(part.cursor);
        self.take_changes(part, &mut fetched)?;
        Ok((self, fetched))
    }

    /// Says what is being done.
    pub(super) fn phase(&self) -> &'static str {
        match self.stage {
            Stage::Copy(_) => "copies documents",
            Stage::Changes(_) => "reads changes",
        }
    }

    /// Asks for documents behind an id, in the order of ids.
    async fn copy(&mut self, after: Option<&serde_json::Value>) -> Result<Part, ConnectorError> {
        let mut question = rawdoc! {
            "find": &*self.config.collection,
            "sort": {"_id": 1},
            "hint": {"_id": 1},
            "batchSize": COPIED_MAX,
            // What is copied is not taken back.
            "readConcern": {"level": "majority"},
        };
        let after = after.map(read).transpose()?;
        let after = after.and_then(|id| RawBson::try_from(id).ok());
        if let Some(id) = &after {
            // A comparison would only find ids of the same type.
            question.append(cstr!("min"), rawdoc! {"_id": id.clone()});
        }
        let count = rawdoc! {"count": &*self.config.collection};
        let count = self.link.ask(count, None).await.ok();
        let count = count.and_then(|answer| number(&answer, "n"));
        let mut progress = SnapshotProgress::default();
        (progress.tables, progress.began_ms) = (1, self.place.since);
        progress.rows = count
            .and_then(|count| u64::try_from(count).ok())
            .unwrap_or_default();
        self.progress = Some(progress);
        let part = self.link.first(question).await;
        let mut part = part.map_err(|trouble| self.trouble(trouble))?;
        let first = part.documents.first().and_then(|one| one.get("_id").ok()?);
        if first.is_some() && first == after.as_ref().map(RawBson::as_raw_bson_ref) {
            part.documents.remove(0);
        }
        Ok(part)
    }

    fn take_documents(&mut self, part: &Part, steps: &mut Steps<MongodbPlace>) {
        self.stage = Stage::Copy(part.cursor);
        let origin = (self.link.database.clone(), self.config.collection.clone());
        for document in &part.documents {
            let message = self.maker.copied((&origin.0, &origin.1), document);
            self.place.number += 1;
            // An unreadable `_id` cannot be stored: a restart resumes after the document before it.
            if let (Some(copied), Ok(Some(id))) = (&mut self.place.copied, document.get("_id"))
                && let Ok(id) = stored_id(id)
            {
                copied.id = Some(id);
            }
            steps.push(message, self.place.clone());
        }
        if let Some(progress) = &mut self.progress {
            progress.rows_done = self.place.number;
        }
    }

    /// Asks for the changes behind the token, or for those from now on.
    async fn changes(&mut self) -> Result<Part, ConnectorError> {
        loop {
            let mut stream = match self.config.images {
                MongodbImages::Lookup => rawdoc! {"fullDocument": "updateLookup"},
                MongodbImages::Recorded => {
                    rawdoc! {"fullDocument": "required", "fullDocumentBeforeChange": "required"}
                }
            };
            if !self.token.is_empty() {
                // Unlike `resumeAfter` it also goes on behind the end of a collection.
                stream.append(cstr!("startAfter"), self.token.clone());
            }
            let mut pipeline = RawArrayBuf::new();
            pipeline.push(rawdoc! {"$changeStream": stream});
            if self.splits {
                pipeline.push(rawdoc! {"$changeStreamSplitLargeEvent": {}});
            }
            let question = rawdoc! {
                "aggregate": &*self.config.collection,
                "pipeline": pipeline,
                "cursor": {},
                "readConcern": {"level": "majority"},
            };
            match self.link.first(question).await {
                // Servers before 6.0.9 do not know it.
                Err(Trouble::Refused(refusal)) if refusal.code == 40_324 && self.splits => {
                    self.splits = false;
                }
                part => return part.map_err(|trouble| self.trouble(trouble)),
            }
        }
    }

    async fn forget(&mut self, cursor: i64) -> Result<(), ConnectorError> {
        let collection = &*self.config.collection;
        let question = rawdoc! {"killCursors": collection, "cursors": [cursor]};
        match self.link.ask(question, None).await {
            Err(Trouble::Broken(error)) => Err(error),
            // It ends by itself.
            _ => Ok(()),
        }
    }

    fn take_changes(&mut self, part: Part, fetched: &mut Fetched) -> Result<(), ConnectorError> {
        let is_idle = part.documents.is_empty();
        for event in part.documents {
            let Some(event) = self.whole(event) else {
                continue;
            };
            let token = event.get_document("_id").map(ToOwned::to_owned);
            self.token = token.map_err(|error| {
                let message = "a change has no place in the server's history";
                ConnectorError::new(ErrorKind::Unavailable, message).with_source(error)
            })?;
            self.place.token = stored(&self.token)?;
            self.place.number += 1;
            match self.maker.changed(&self.config.collection, &event) {
                Event::Message(message) => fetched.steps.push(*message, self.place.clone()),
                Event::Vanished(how) => {
                    let collection = &self.config.collection;
                    let text = format!(
                        "the collection `{collection}` is gone ({how}); what has come of it stays where it went, and a new one of this name is read"
                    );
                    tracing::warn!("{text}");
                    self.warning = Some(text);
                }
                Event::Other => {}
            }
        }
        if !fetched.steps.is_empty() {
            self.noted = Instant::now();
        } else if self.noted.elapsed().as_millis() >= u128::from(self.config.heartbeat_ms) {
            if let Some(token) = part.token.filter(|_| is_idle && self.parts.is_empty()) {
                self.place.token = stored(&token)?;
                self.token = token;
            }
            self.noted = Instant::now();
            fetched.alone = Some(self.place.clone());
        }
        Ok(())
    }

    /// Puts an event together that came in parts; returns it with its last one.
    fn whole(&mut self, event: RawDocumentBuf) -> Option<RawDocumentBuf> {
        let Some((at, of)) = fragment(&event) else {
            return Some(event);
        };
        self.parts.push(event);
        if at < of {
            return None;
        }
        let mut whole = RawDocumentBuf::new();
        let parts = std::mem::take(&mut self.parts);
        // The last one has the place behind all of them.
        for part in parts.iter().rev() {
            for (name, value) in part.iter().filter_map(Result::ok) {
                if whole.get(name).ok().flatten().is_none() {
                    whole.append(name, value);
                }
            }
        }
        Some(whole)
    }

    /// Says what a failure means for whoever reads a history.
    fn trouble(&self, trouble: Trouble) -> ConnectorError {
        let refusal = match trouble {
            Trouble::Broken(error) => return error,
            Trouble::Refused(refusal) => refusal,
        };
        let collection = &self.config.collection;
        match refusal.code {
            // ChangeStreamFatalError, ChangeStreamHistoryLost, and what came before it.
            280 | 286 | 40_576 => ConnectorError::gap(self.lost(&refusal)),
            40_573 => {
                let message = format!("reading changes of `{collection}`: {refusal}");
                ConnectorError::new(ErrorKind::Auth, message).with_mend(
                    "only replica sets have a history; one server becomes one with `replSetName` in its settings and rs.initiate()",
                )
            }
            10_334 => {
                let message = format!(
                    "a change of `{collection}` is larger than the server can give out: {refusal}"
                );
                ConnectorError::new(ErrorKind::Corrupt, message)
                    .with_mend("MongoDB gives it out in parts from 6.0.9 and 7.0 on")
            }
            _ => {
                let error = refusal.error(&format!("reading `{collection}`"));
                if error.kind() != ErrorKind::Rejected {
                    return error;
                }
                ConnectorError::new(ErrorKind::Unavailable, error.report())
            }
        }
    }

    fn lost(&self, refusal: &Refusal) -> String {
        let collection = &self.config.collection;
        let from = self.place.time();
        let from = from.map_or_else(|| "the stored place".to_owned(), |time| time.to_string());
        format!(
            "the history of `{collection}` from {from} on is gone, for the server keeps it for a limited time only: {refusal}; copy the collection anew"
        )
    }
}
