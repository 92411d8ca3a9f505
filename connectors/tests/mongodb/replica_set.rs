//! A mock replica set for source tests, modeled on the MongoDB manual. It is not MongoDB, so a test
//! that passes here may still fail against a real server.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use bson::{Bson, Document, RawDocumentBuf, Timestamp, doc};
use hermod_testkit::{FakeMongodb, RawMongodbCommand};

/// Number of change events per response.
const EVENTS_PER_BATCH: usize = 3;

/// Text that is sent with the byte 0xE9, which is not valid UTF-8, in place of its last character.
pub(super) const NOT_UTF8: &str = "Latin1-X";

enum MockCursor {
    Documents(Vec<Document>),
    /// A change stream positioned at this oplog index.
    Changes(usize),
}

#[derive(Default)]
struct ReplicaSetState {
    documents: BTreeMap<i64, Document>,
    /// Every change, in the format the server sends.
    oplog: Vec<Vec<Document>>,
    /// Number of changes truncated from the oplog.
    truncated: usize,
    cursors: HashMap<i64, MockCursor>,
    last_cursor_id: i64,
    /// Errors to return instead of the normal response, keyed by command or pipeline stage name.
    errors: HashMap<String, Document>,
    /// Every command received.
    commands: Vec<Document>,
}

type SharedReplicaSetState = Arc<(Mutex<ReplicaSetState>, Condvar)>;

/// A mock replica set: the server and its scripted state.
pub(super) struct MockReplicaSet {
    server: FakeMongodb,
    state: SharedReplicaSetState,
}

fn lock(shared: &SharedReplicaSetState) -> MutexGuard<'_, ReplicaSetState> {
    shared.0.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the resume token for the position after `count` changes.
pub(super) fn resume_token(count: usize) -> Document {
    doc! {"_data": format!("8265A1B2C3{count:08X}")}
}

fn oplog_index(token: &Document) -> usize {
    let text = &token.get_str("_data").unwrap()[10..];
    usize::from_str_radix(text, 16).unwrap()
}

impl MockReplicaSet {
    pub(super) fn start() -> Self {
        let state = SharedReplicaSetState::default();
        let shared = Arc::clone(&state);
        let server = FakeMongodb::start(move |command| {
            let response = handle_command(&shared, command)?;
            let mut bytes = RawDocumentBuf::try_from(response).unwrap().into_bytes();
            while let Some(offset) = memchr::memmem::find(&bytes, NOT_UTF8.as_bytes()) {
                bytes[offset + NOT_UTF8.len() - 1] = 0xe9;
            }
            Some(bytes)
        });
        Self { server, state }
    }

    pub(super) fn address(&self) -> String {
        self.server.address()
    }

    /// Closes all connections and drops their cursors.
    pub(super) fn disconnect_all(&self) {
        lock(&self.state).cursors.clear();
        self.server.cut();
    }

    /// Truncates all changes so far from the oplog.
    pub(super) fn truncate_oplog(&self) {
        let mut state = lock(&self.state);
        state.truncated = state.oplog.len();
        state.cursors.clear();
        drop(state);
        self.server.cut();
    }

    /// Makes a command or pipeline stage fail from now on.
    pub(super) fn inject_error(&self, name: &str, code: i32, message: &str) {
        let error = doc! {"ok": 0.0, "code": code, "errmsg": message};
        lock(&self.state).errors.insert(name.to_owned(), error);
    }

    /// Returns the received commands with the given name.
    pub(super) fn received(&self, name: &str) -> Vec<Document> {
        let state = lock(&self.state);
        let commands = state.commands.iter();
        commands
            .filter(|command| command.contains_key(name))
            .cloned()
            .collect()
    }

    /// Returns the current documents.
    pub(super) fn documents(&self) -> BTreeMap<i64, Document> {
        lock(&self.state).documents.clone()
    }

    /// Inserts `count` new documents.
    pub(super) fn insert(&self, count: usize) {
        for _ in 0..count {
            let state = lock(&self.state);
            let id = state.documents.last_key_value().map_or(0, |(id, _)| id + 1);
            drop(state);
            self.put(doc! {"_id": id, "n": format!("document {id}")});
        }
    }

    /// Upserts a document and emits the change event.
    pub(super) fn put(&self, document: Document) {
        let id = document.get_i64("_id").unwrap();
        let mut state = lock(&self.state);
        let previous = state.documents.insert(id, document.clone());
        let kind = if previous.is_some() {
            "replace"
        } else {
            "insert"
        };
        drop(state);
        self.emit(doc! {
            "operationType": kind,
            "documentKey": {"_id": id},
            "fullDocument": document,
        });
    }

    /// Deletes a document and emits the change event.
    pub(super) fn remove(&self, id: i64) {
        lock(&self.state).documents.remove(&id);
        self.emit(doc! {"operationType": "delete", "documentKey": {"_id": id}});
    }

    /// Emits a change event.
    pub(super) fn emit(&self, event: Document) {
        self.emit_fragments(vec![event]);
    }

    /// Emits a change event that is split into fragments because it is too large for one response.
    pub(super) fn emit_fragments(&self, mut fragments: Vec<Document>) {
        let mut state = lock(&self.state);
        let count = state.oplog.len() + 1;
        let total = fragments.len() as i32;
        for (fragment, fragment_number) in fragments.iter_mut().zip(1..) {
            fragment.insert("_id", resume_token(count));
            fragment.insert(
                "clusterTime",
                Timestamp {
                    time: 1_700_000_000,
                    increment: count as u32,
                },
            );
            fragment.insert("ns", doc! {"db": "shop", "coll": "orders"});
            if total > 1 {
                fragment.insert(
                    "splitEvent",
                    doc! {"fragment": fragment_number, "of": total},
                );
            }
        }
        state.oplog.push(fragments);
        drop(state);
        self.state.1.notify_all();
    }
}

fn handle_command(shared: &SharedReplicaSetState, command: &RawMongodbCommand) -> Option<Document> {
    let body = RawDocumentBuf::from_bytes(command.body.clone()).unwrap();
    let body = Document::try_from(body).unwrap();
    let name = body.keys().next()?.clone();
    let mut state = lock(shared);
    state.commands.push(body.clone());
    if let Some(error) = state.errors.get(&name) {
        return Some(error.clone());
    }
    Some(match &*name {
        "hello" => doc! {"isWritablePrimary": true, "setName": "rs0", "ok": 1.0},
        "count" => doc! {"n": state.documents.len() as i32, "ok": 1.0},
        "find" => {
            let min_id = body
                .get_document("min")
                .map(|min| min.get_i64("_id").unwrap());
            let range = min_id.unwrap_or(i64::MIN)..;
            let documents: Vec<Document> = state
                .documents
                .range(range)
                .map(|(_, document)| document.clone())
                .collect();
            let size = body.get_i32("batchSize").unwrap_or(101) as usize;
            state.document_batch(documents, "firstBatch", size)
        }
        "aggregate" => state.aggregate(&body),
        "killCursors" => doc! {"ok": 1.0},
        "getMore" => {
            let id = body.get_i64("getMore").unwrap();
            match state.cursors.remove(&id) {
                None => {
                    doc! {"ok": 0.0, "code": 43, "codeName": "CursorNotFound", "errmsg": "cursor not found"}
                }
                Some(MockCursor::Documents(rest)) => state.document_batch(rest, "nextBatch", 1000),
                Some(MockCursor::Changes(oplog_position)) => {
                    let wait = body.get_i64("maxTimeMS").unwrap_or(1000) as u64;
                    let is_idle = |state: &mut ReplicaSetState| state.oplog.len() <= oplog_position;
                    let wait_result =
                        shared
                            .1
                            .wait_timeout_while(state, Duration::from_millis(wait), is_idle);
                    state = wait_result.unwrap_or_else(PoisonError::into_inner).0;
                    state.change_batch(oplog_position, "nextBatch")
                }
            }
        }
        other => {
            doc! {"ok": 0.0, "code": 59, "codeName": "CommandNotFound", "errmsg": format!("no such command: '{other}'")}
        }
    })
}

impl ReplicaSetState {
    fn open_cursor(&mut self, cursor: MockCursor) -> i64 {
        self.last_cursor_id += 1;
        self.cursors.insert(self.last_cursor_id, cursor);
        self.last_cursor_id
    }

    fn document_batch(
        &mut self,
        mut documents: Vec<Document>,
        field: &str,
        size: usize,
    ) -> Document {
        let rest = documents.split_off(documents.len().min(size));
        let id = if rest.is_empty() {
            0
        } else {
            self.open_cursor(MockCursor::Documents(rest))
        };
        let mut cursor = doc! {"id": id, "ns": "shop.orders"};
        cursor.insert(field, documents);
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
                let after = stream.get_document("startAfter").map(oplog_index);
                let start = after.unwrap_or(self.oplog.len());
                if start < self.truncated {
                    return doc! {"ok": 0.0, "code": 286, "codeName": "ChangeStreamHistoryLost", "errmsg": "the resume point may no longer be in the oplog"};
                }
                return self.change_batch(start, "firstBatch");
            }
        }
        doc! {"ok": 0.0, "code": 9, "errmsg": "no change stream"}
    }

    fn change_batch(&mut self, start: usize, field: &str) -> Document {
        let is_invalidate = |event: &Document| {
            event
                .get_str("operationType")
                .is_ok_and(|kind| kind == "invalidate")
        };
        let pending = &self.oplog[start..(start + EVENTS_PER_BATCH).min(self.oplog.len())];
        // The stream ends with its collection.
        let invalidated_at = pending
            .iter()
            .position(|parts| parts.iter().any(is_invalidate));
        let end = start + invalidated_at.map_or(pending.len(), |invalidated_at| invalidated_at + 1);
        let events: Vec<Document> = self.oplog[start..end].concat();
        let id = if invalidated_at.is_some() {
            0
        } else {
            self.open_cursor(MockCursor::Changes(end))
        };
        let mut cursor =
            doc! {"id": id, "ns": "shop.orders", "postBatchResumeToken": resume_token(end)};
        cursor.insert(field, events);
        doc! {"cursor": cursor, "ok": 1.0}
    }
}
