//! A script that behaves as a replica set does towards a source, as far as MongoDB's manual tells. It is no MongoDB, and what passes
//! here may still fail there.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use bson::{Bson, Document, RawDocumentBuf, Timestamp, doc};
use hermod_testkit::{FakeMongodb, MongodbCommand};

/// Events that are given out at a time.
const PART: usize = 3;

/// Text that is sent with the byte 0xE9, which is not valid UTF-8, in place of its last character.
pub(super) const NOT_UTF8: &str = "Latin1-X";

enum Cursor {
    Documents(Vec<Document>),
    /// Changes from this number on.
    Changes(usize),
}

#[derive(Default)]
struct State {
    documents: BTreeMap<i64, Document>,
    /// Every change, in the form in which the server gives it out.
    log: Vec<Vec<Document>>,
    /// How many changes are forgotten.
    forgotten: usize,
    cursors: HashMap<i64, Cursor>,
    count: i64,
    /// Answers to stages of a pipeline and to commands, by name, in place of the usual ones.
    errors: HashMap<String, Document>,
    /// Every command that came.
    seen: Vec<Document>,
}

type Shared = Arc<(Mutex<State>, Condvar)>;

/// The script with its server.
pub(super) struct ReplicaSet {
    server: FakeMongodb,
    state: Shared,
}

fn lock(shared: &Shared) -> MutexGuard<'_, State> {
    shared.0.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns what the server calls the place behind so many changes.
pub(super) fn token(count: usize) -> Document {
    doc! {"_data": format!("8265A1B2C3{count:08X}")}
}

fn place(token: &Document) -> usize {
    let text = &token.get_str("_data").unwrap()[10..];
    usize::from_str_radix(text, 16).unwrap()
}

impl ReplicaSet {
    pub(super) fn start() -> Self {
        let state = Shared::default();
        let shared = Arc::clone(&state);
        let server = FakeMongodb::start(move |command| {
            let answer = answer(&shared, command)?;
            let mut bytes = RawDocumentBuf::try_from(answer).unwrap().into_bytes();
            while let Some(at) = memchr::memmem::find(&bytes, NOT_UTF8.as_bytes()) {
                bytes[at + NOT_UTF8.len() - 1] = 0xe9;
            }
            Some(bytes)
        });
        Self { server, state }
    }

    pub(super) fn address(&self) -> String {
        self.server.address()
    }

    /// Ends all connections, and what the server knows of them.
    pub(super) fn cut(&self) {
        lock(&self.state).cursors.clear();
        self.server.cut();
    }

    /// Forgets all changes so far.
    pub(super) fn forget(&self) {
        let mut state = lock(&self.state);
        state.forgotten = state.log.len();
        state.cursors.clear();
        drop(state);
        self.server.cut();
    }

    /// Answers a command, or a stage of a pipeline, with an error from now on.
    pub(super) fn refuse(&self, name: &str, code: i32, words: &str) {
        let error = doc! {"ok": 0.0, "code": code, "errmsg": words};
        lock(&self.state).errors.insert(name.to_owned(), error);
    }

    /// Returns the commands of a name that came.
    pub(super) fn seen(&self, name: &str) -> Vec<Document> {
        let state = lock(&self.state);
        let seen = state.seen.iter();
        seen.filter(|command| command.contains_key(name))
            .cloned()
            .collect()
    }

    /// Returns the documents that are there.
    pub(super) fn documents(&self) -> BTreeMap<i64, Document> {
        lock(&self.state).documents.clone()
    }

    /// Adds documents.
    pub(super) fn insert(&self, count: usize) {
        for _ in 0..count {
            let state = lock(&self.state);
            let id = state.documents.last_key_value().map_or(0, |(id, _)| id + 1);
            drop(state);
            self.put(doc! {"_id": id, "n": format!("document {id}")});
        }
    }

    /// Puts a document, and tells of it.
    pub(super) fn put(&self, document: Document) {
        let id = document.get_i64("_id").unwrap();
        let mut state = lock(&self.state);
        let before = state.documents.insert(id, document.clone());
        let kind = if before.is_some() {
            "replace"
        } else {
            "insert"
        };
        drop(state);
        self.tell(doc! {
            "operationType": kind,
            "documentKey": {"_id": id},
            "fullDocument": document,
        });
    }

    /// Removes a document, and tells of it.
    pub(super) fn remove(&self, id: i64) {
        lock(&self.state).documents.remove(&id);
        self.tell(doc! {"operationType": "delete", "documentKey": {"_id": id}});
    }

    /// Tells of a change.
    pub(super) fn tell(&self, event: Document) {
        self.tell_in_parts(vec![event]);
    }

    /// Tells of a change that is too large for one answer.
    pub(super) fn tell_in_parts(&self, mut parts: Vec<Document>) {
        let mut state = lock(&self.state);
        let count = state.log.len() + 1;
        let of = parts.len() as i32;
        for (part, at) in parts.iter_mut().zip(1..) {
            part.insert("_id", token(count));
            part.insert(
                "clusterTime",
                Timestamp {
                    time: 1_700_000_000,
                    increment: count as u32,
                },
            );
            part.insert("ns", doc! {"db": "shop", "coll": "orders"});
            if of > 1 {
                part.insert("splitEvent", doc! {"fragment": at, "of": of});
            }
        }
        state.log.push(parts);
        drop(state);
        self.state.1.notify_all();
    }
}

fn answer(shared: &Shared, command: &MongodbCommand) -> Option<Document> {
    let body = RawDocumentBuf::from_bytes(command.body.clone()).unwrap();
    let body = Document::try_from(body).unwrap();
    let name = body.keys().next()?.clone();
    let mut state = lock(shared);
    state.seen.push(body.clone());
    if let Some(error) = state.errors.get(&name) {
        return Some(error.clone());
    }
    Some(match &*name {
        "hello" => doc! {"isWritablePrimary": true, "setName": "rs0", "ok": 1.0},
        "count" => doc! {"n": state.documents.len() as i32, "ok": 1.0},
        "find" => {
            let least = body
                .get_document("min")
                .map(|min| min.get_i64("_id").unwrap());
            let range = least.unwrap_or(i64::MIN)..;
            let found: Vec<Document> = state
                .documents
                .range(range)
                .map(|(_, one)| one.clone())
                .collect();
            let size = body.get_i32("batchSize").unwrap_or(101) as usize;
            state.documents(found, "firstBatch", size)
        }
        "aggregate" => state.aggregate(&body),
        "killCursors" => doc! {"ok": 1.0},
        "getMore" => {
            let id = body.get_i64("getMore").unwrap();
            match state.cursors.remove(&id) {
                None => {
                    doc! {"ok": 0.0, "code": 43, "codeName": "CursorNotFound", "errmsg": "cursor not found"}
                }
                Some(Cursor::Documents(rest)) => state.documents(rest, "nextBatch", 1000),
                Some(Cursor::Changes(at)) => {
                    let wait = body.get_i64("maxTimeMS").unwrap_or(1000) as u64;
                    let is_idle = |state: &mut State| state.log.len() <= at;
                    let waited =
                        shared
                            .1
                            .wait_timeout_while(state, Duration::from_millis(wait), is_idle);
                    state = waited.unwrap_or_else(PoisonError::into_inner).0;
                    state.changes(at, "nextBatch")
                }
            }
        }
        other => {
            doc! {"ok": 0.0, "code": 59, "codeName": "CommandNotFound", "errmsg": format!("no such command: '{other}'")}
        }
    })
}

impl State {
    fn cursor(&mut self, cursor: Cursor) -> i64 {
        self.count += 1;
        self.cursors.insert(self.count, cursor);
        self.count
    }

    fn documents(&mut self, mut found: Vec<Document>, part: &str, size: usize) -> Document {
        let rest = found.split_off(found.len().min(size));
        let id = if rest.is_empty() {
            0
        } else {
            self.cursor(Cursor::Documents(rest))
        };
        let mut cursor = doc! {"id": id, "ns": "shop.orders"};
        cursor.insert(part, found);
        doc! {"cursor": cursor, "ok": 1.0}
    }

    fn aggregate(&mut self, body: &Document) -> Document {
        let stages = body.get_array("pipeline").unwrap().iter();
        for stage in stages.filter_map(Bson::as_document) {
            let name = stage.keys().next().unwrap();
            if let Some(error) = self.errors.get(name) {
                return error.clone();
            }
            if let Ok(stream) = stage.get_document("$changeStream") {
                let after = stream.get_document("startAfter").map(place);
                let at = after.unwrap_or(self.log.len());
                if at < self.forgotten {
                    return doc! {"ok": 0.0, "code": 286, "codeName": "ChangeStreamHistoryLost", "errmsg": "the resume point may no longer be in the oplog"};
                }
                return self.changes(at, "firstBatch");
            }
        }
        doc! {"ok": 0.0, "code": 9, "errmsg": "no change stream"}
    }

    fn changes(&mut self, at: usize, part: &str) -> Document {
        let is_end = |event: &Document| {
            event
                .get_str("operationType")
                .is_ok_and(|kind| kind == "invalidate")
        };
        let part_of_log = &self.log[at..(at + PART).min(self.log.len())];
        // The stream ends with its collection.
        let over = part_of_log
            .iter()
            .position(|parts| parts.iter().any(is_end));
        let end = at + over.map_or(part_of_log.len(), |over| over + 1);
        let events: Vec<Document> = self.log[at..end].concat();
        let id = if over.is_some() {
            0
        } else {
            self.cursor(Cursor::Changes(end))
        };
        let mut cursor = doc! {"id": id, "ns": "shop.orders", "postBatchResumeToken": token(end)};
        cursor.insert(part, events);
        doc! {"cursor": cursor, "ok": 1.0}
    }
}
