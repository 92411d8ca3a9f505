//! Packs changes into as few bulk commands as possible. Every command is idempotent, because a
//! write whose response is lost is sent again.

use std::collections::{HashMap, VecDeque};

use bson::{RawArrayBuf, RawDocumentBuf, raw::cstr, rawdoc};
use hermod_connectors_kit::outcome::retry_outcome;
use hermod_sdk::{ConnectorError, ErrorKind, RecordOutcome};

use super::{
    change::{DocumentAction, MongodbChange},
    exchange::write_together,
    unchanged::find_by_ids,
};
use crate::mongodb::{
    client::MongodbClient,
    error::{MongodbCommandError, MongodbServerError, first_write_error},
    key::canonical_id,
};

/// Maximum number of IDs per lookup.
const IDS_MAX: usize = 10_000;

/// The error code for a unique index violation.
const DUPLICATE_KEY: i32 = 11_000;

/// The kind of bulk write command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum BulkWriteKind {
    // Deletes go first, because they may free a unique value that another document needs.
    Delete,
    Replace,
    Insert,
}

impl BulkWriteKind {
    fn for_change(change: &MongodbChange<'_>, insert_only: bool) -> Self {
        match change.action {
            DocumentAction::Delete => Self::Delete,
            DocumentAction::Put(_) if insert_only => Self::Insert,
            DocumentAction::Put(_) => Self::Replace,
        }
    }

    fn statement(self, change: &MongodbChange<'_>) -> RawDocumentBuf {
        let filter = || rawdoc! {"_id": change.id.clone()};
        match (self, &change.action) {
            (Self::Insert, DocumentAction::Put(document)) => document.clone(),
            (_, DocumentAction::Put(document)) => {
                rawdoc! {"q": filter(), "u": document.clone(), "upsert": true}
            }
            (_, DocumentAction::Delete) => rawdoc! {"q": filter(), "limit": 1},
        }
    }
}

/// Changes of the same kind to one collection.
struct MongodbBulkWrite<'a, 'm> {
    client: &'a MongodbClient,
    collection: &'a str,
    kind: BulkWriteKind,
    changes: &'a [MongodbChange<'m>],
    /// Indices of the changes that remain to be written.
    pending: VecDeque<usize>,
    /// Indices of the changes that failed as part of a larger command.
    failed: Vec<usize>,
    /// Maximum number of changes in the next command. It shrinks after a failure, because the server
    /// discards the rest of a command.
    window: usize,
    outcomes: &'a mut [RecordOutcome],
}

/// Writes changes and returns the outcome of each.
///
/// # Errors
/// Fails if the outcome of some changes is unknown; all of them can safely be written again.
pub(crate) async fn write(
    client: &MongodbClient,
    changes: &[MongodbChange<'_>],
    insert_only: bool,
) -> Result<Vec<RecordOutcome>, ConnectorError> {
    let mut outcomes = vec![RecordOutcome::Written; changes.len()];
    let group_key = |index: &usize| {
        let change = &changes[*index];
        (
            &change.collection,
            BulkWriteKind::for_change(change, insert_only),
        )
    };
    let mut order: Vec<usize> = (0..changes.len()).collect();
    order.sort_by(|a, b| group_key(a).cmp(&group_key(b)));
    for indices in order.chunk_by(|a, b| group_key(a) == group_key(b)) {
        let (collection, kind) = group_key(&indices[0]);
        let write = MongodbBulkWrite {
            client,
            collection,
            kind,
            changes,
            pending: indices.iter().copied().collect(),
            failed: Vec::new(),
            window: usize::MAX,
            outcomes: &mut outcomes,
        };
        write.run().await?;
    }
    Ok(outcomes)
}

impl MongodbBulkWrite<'_, '_> {
    async fn run(mut self) -> Result<(), ConnectorError> {
        while !self.pending.is_empty() {
            self.write_next().await?;
        }
        // Retry each failed change on its own, since a later write may have resolved the conflict.
        // A change that fails alone is definitely at fault, whatever index the server reported for
        // the larger command.
        let mut conflicting = Vec::new();
        for index in std::mem::take(&mut self.failed) {
            self.pending.push_back(index);
            let (count, documents) = self.encode_next();
            if count == 0 {
                continue;
            }
            self.pending.clear();
            if let Some((_, server_error)) = self.send(documents).await? {
                self.outcomes[index] = self.outcome(index, &server_error).await?;
                if server_error.code == DUPLICATE_KEY && self.kind == BulkWriteKind::Replace {
                    conflicting.push(index);
                }
            }
        }

        let exchange = write_together(self.client, self.collection, self.changes, conflicting);
        for index in Box::pin(exchange).await? {
            self.outcomes[index] = RecordOutcome::Written;
        }
        Ok(())
    }

    /// Writes as many changes as fit in one command, stopping at the first error.
    async fn write_next(&mut self) -> Result<(), ConnectorError> {
        let (count, documents) = self.encode_next();
        if count == 0 {
            return Ok(());
        }
        let Some((written, server_error)) = self.send(documents).await? else {
            self.pending.drain(..count);
            self.window = self.window.saturating_mul(2);
            return Ok(());
        };
        self.pending.drain(..written.min(count - 1));
        if self.kind == BulkWriteKind::Insert && server_error.code == DUPLICATE_KEY {
            // An earlier attempt may have inserted any of the remaining documents.
            let existing = self.find_existing().await?;
            let changes = self.changes;
            let is_new = |index: &usize| {
                !existing.contains_key(&canonical_id(changes[*index].id.as_raw_bson_ref()))
            };
            let first = self.pending.front().copied();
            self.pending.retain(is_new);
            if self.pending.front().copied() != first {
                return Ok(());
            }
        }
        self.window = 2 * written + 1;
        self.failed.extend(self.pending.pop_front());
        Ok(())
    }

    /// Returns which of the pending documents already exist, up to the limit for one query.
    async fn find_existing(&mut self) -> Result<HashMap<Vec<u8>, RawDocumentBuf>, ConnectorError> {
        let mut ids = RawArrayBuf::new();
        for index in self.pending.iter().take(IDS_MAX) {
            ids.push(self.changes[*index].id.clone());
        }
        find_by_ids(self.client, self.collection, ids, rawdoc! {"_id": 1}).await
    }

    /// Encodes the next changes for one command and rejects oversized documents. Returns their
    /// count and their statements.
    fn encode_next(&mut self) -> (usize, RawArrayBuf) {
        let server_info = &self.client.server_info;
        // The server allows a command 16 KiB more than a document, which covers the other fields.
        let capacity = server_info.document_bytes_max;
        let (mut count, mut documents) = (0, RawArrayBuf::new());
        while let Some(&index) = self
            .pending
            .get(count)
            .filter(|_| count < server_info.writes_max.min(self.window))
        {
            let change = &self.changes[index];
            let length = match &change.action {
                DocumentAction::Put(document) => document.as_bytes().len(),
                DocumentAction::Delete => 0,
            };
            if length > server_info.document_bytes_max {
                let limit = server_info.document_bytes_max;
                self.outcomes[index] = RecordOutcome::Rejected {
                    reason: format!(
                        "the document is {length} bytes, but the server accepts at most {limit}"
                    ),
                };
                self.pending.remove(count);
                continue;
            }
            let document = self.kind.statement(change);
            if count > 0 && documents.as_bytes().len() + document.as_bytes().len() > capacity {
                break;
            }
            documents.push(document);
            count += 1;
        }
        (count, documents)
    }

    /// Sends a command. Returns the first write error, if any, with the number of documents written
    /// before it.
    async fn send(
        &mut self,
        documents: RawArrayBuf,
    ) -> Result<Option<(usize, MongodbServerError)>, ConnectorError> {
        let collection = self.collection;
        let action = format!("writing to `{collection}`");
        let (mut command, name) = match self.kind {
            BulkWriteKind::Delete => (rawdoc! {"delete": collection}, cstr!("deletes")),
            BulkWriteKind::Replace => (rawdoc! {"update": collection}, cstr!("updates")),
            BulkWriteKind::Insert => (rawdoc! {"insert": collection}, cstr!("documents")),
        };
        command.append(name, documents);
        command.append(cstr!("ordered"), true);
        command.append(cstr!("writeConcern"), self.client.write_concern());
        // Prevent a timed-out write from being applied later, when the document may have changed.
        command.append(cstr!("maxTimeMS"), self.client.timeout_ms());
        let response = match self.client.run_command(command).await {
            Ok(response) => response,
            Err(MongodbCommandError::Server(server_error)) => {
                let error = server_error.to_connector_error(&action);
                // One of the documents caused the whole command to be rejected.
                if error.kind() == ErrorKind::Rejected {
                    return Ok(Some((0, server_error)));
                }
                return Err(error);
            }
            Err(failure) => return Err(failure.into_connector_error(&action)),
        };
        first_write_error(&response, &action)
    }

    /// Returns the outcome of a change that failed on its own.
    async fn outcome(
        &mut self,
        index: usize,
        server_error: &MongodbServerError,
    ) -> Result<RecordOutcome, ConnectorError> {
        let collection = self.collection;
        if server_error.code == DUPLICATE_KEY {
            self.pending.push_back(index);
            let exists = !self.find_existing().await?.is_empty();
            self.pending.clear();
            if exists && self.kind == BulkWriteKind::Insert {
                return Ok(RecordOutcome::Written);
            }
            if server_error.message.contains("index: _id_") {
                // Another client has just created the document.
                return Ok(retry(collection, server_error));
            }
            return Ok(RecordOutcome::Rejected {
                reason: format!(
                    "the document violates a unique index of `{collection}`: {server_error}"
                ),
            });
        }
        if server_error.is_transient() {
            return Ok(retry(collection, server_error));
        }
        // Missing permissions affect every document.
        if matches!(server_error.code, 13 | 18 | 391 | 8000) {
            return Err(server_error.to_connector_error(&format!("writing to `{collection}`")));
        }
        let hint = match server_error.code {
            // DocumentValidationFailure, ShardKeyNotFound.
            121 => ". See the collection's `validator` for its requirements",
            61 => {
                "; the collection is sharded by a field other than `_id`, which this sink does not support"
            }
            _ => "",
        };
        Ok(RecordOutcome::Rejected {
            reason: format!("`{collection}` rejected the document: {server_error}{hint}"),
        })
    }
}

fn retry(collection: &str, server_error: &MongodbServerError) -> RecordOutcome {
    retry_outcome(format!(
        "`{collection}` temporarily cannot accept the document: {server_error}"
    ))
}
