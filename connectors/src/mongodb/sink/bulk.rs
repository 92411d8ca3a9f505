//! Changes as commands, as many as fit into one. Each is one that can be repeated: a write whose answer is lost is written again.

use std::collections::{HashMap, VecDeque};

use bson::{RawArrayBuf, RawDocument, RawDocumentBuf, raw::cstr, rawdoc};
use hermod_sdk::{ConnectorError, ErrorKind, Outcome};

use super::{
    change::{Act, Change},
    fold::sameness,
    rest::find,
};
use crate::mongodb::{
    failure::{Refusal, Trouble, number},
    frame::List,
    link::Link,
};

/// What a message has beside its documents takes less.
const HEAD_BYTES_MAX: usize = 16 << 10;

/// Most ids that are looked for at once.
const IDS_MAX: usize = 10_000;

/// Another document has what this one must have alone.
const DUPLICATE: i32 = 11_000;

/// What is done to documents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Doing {
    // What goes may have what another one is to have alone, so it goes first.
    Delete,
    Replace,
    Insert,
}

impl Doing {
    fn of(change: &Change<'_>, only_adds: bool) -> Self {
        match change.act {
            Act::Delete => Self::Delete,
            Act::Put(_) if only_adds => Self::Insert,
            Act::Put(_) => Self::Replace,
        }
    }

    fn document(self, change: &Change<'_>) -> RawDocumentBuf {
        let wanted = || rawdoc! {"_id": change.id.clone()};
        match (self, &change.act) {
            (Self::Insert, Act::Put(document)) => document.clone(),
            (_, Act::Put(document)) => {
                rawdoc! {"q": wanted(), "u": document.clone(), "upsert": true}
            }
            (_, Act::Delete) => rawdoc! {"q": wanted(), "limit": 1},
        }
    }
}

/// Changes of one collection to which the same is done.
struct Work<'a, 'm> {
    link: &'a mut Link,
    collection: &'a str,
    doing: Doing,
    changes: &'a [Change<'m>],
    /// Places of those that are to be written.
    ahead: VecDeque<usize>,
    /// Places of those that were refused among others.
    refused: Vec<usize>,
    outcomes: &'a mut [Outcome],
}

/// Writes changes, and returns what became of each.
///
/// # Errors
/// Where it is not known what became of some; all of them may be written again.
pub(super) async fn write(
    link: &mut Link,
    changes: &[Change<'_>],
    only_adds: bool,
) -> Result<Vec<Outcome>, ConnectorError> {
    let mut outcomes = vec![Outcome::Written; changes.len()];
    let group = |at: &usize| {
        let change = &changes[*at];
        (&change.collection, Doing::of(change, only_adds))
    };
    let mut order: Vec<usize> = (0..changes.len()).collect();
    order.sort_by(|one, other| group(one).cmp(&group(other)));
    for places in order.chunk_by(|one, other| group(one) == group(other)) {
        let (collection, doing) = group(&places[0]);
        let work = Work {
            link: &mut *link,
            collection,
            doing,
            changes,
            ahead: places.iter().copied().collect(),
            refused: Vec::new(),
            outcomes: &mut outcomes,
        };
        work.run().await?;
    }
    Ok(outcomes)
}

impl Work<'_, '_> {
    async fn run(mut self) -> Result<(), ConnectorError> {
        while !self.ahead.is_empty() {
            self.step().await?;
        }
        // What stood in the way may have been written meanwhile. One that is refused alone is at fault itself, whatever place the
        // server has named among others.
        for at in std::mem::take(&mut self.refused) {
            self.ahead.push_back(at);
            let (count, documents) = self.fill();
            if count == 0 {
                continue;
            }
            self.ahead.clear();
            if let Some((_, refusal)) = self.send(&documents).await? {
                self.outcomes[at] = self.outcome(at, &refusal).await?;
            }
        }
        Ok(())
    }

    /// Writes as many as fit, up to the first that is refused.
    async fn step(&mut self) -> Result<(), ConnectorError> {
        let (count, documents) = self.fill();
        if count == 0 {
            return Ok(());
        }
        let Some((written, refusal)) = self.send(&documents).await? else {
            self.ahead.drain(..count);
            return Ok(());
        };
        self.ahead.drain(..written.min(count - 1));
        if self.doing == Doing::Insert && refusal.code == DUPLICATE {
            // They may be there of an earlier try, all that are left.
            let known = self.known().await?;
            let changes = self.changes;
            let is_new =
                |at: &usize| !known.contains_key(&sameness(changes[*at].id.as_raw_bson_ref()));
            let first = self.ahead.front().copied();
            self.ahead.retain(is_new);
            if self.ahead.front().copied() != first {
                return Ok(());
            }
        }
        self.refused.extend(self.ahead.pop_front());
        Ok(())
    }

    /// Returns which of the documents that are ahead are there, as far as one question goes.
    async fn known(&mut self) -> Result<HashMap<Vec<u8>, RawDocumentBuf>, ConnectorError> {
        let mut ids = RawArrayBuf::new();
        for at in self.ahead.iter().take(IDS_MAX) {
            ids.push(self.changes[*at].id.clone());
        }
        find(self.link, self.collection, ids, rawdoc! {"_id": 1}).await
    }

    /// Writes the next changes into one message, and refuses those that no server takes. Returns how many there are.
    fn fill(&mut self) -> (usize, Vec<u8>) {
        let about = &self.link.about;
        let room = about.message_bytes_max.saturating_sub(HEAD_BYTES_MAX);
        let (mut count, mut documents) = (0, Vec::new());
        while let Some(&at) = self.ahead.get(count).filter(|_| count < about.writes_max) {
            let change = &self.changes[at];
            let length = match &change.act {
                Act::Put(document) => document.as_bytes().len(),
                Act::Delete => 0,
            };
            if length > about.document_bytes_max {
                let most = about.document_bytes_max;
                self.outcomes[at] = Outcome::Rejected {
                    reason: format!(
                        "the document has {length} bytes, and {most} is the most that the server takes"
                    ),
                };
                self.ahead.remove(count);
                continue;
            }
            let document = self.doing.document(change);
            if count > 0 && documents.len() + document.as_bytes().len() > room {
                break;
            }
            documents.extend_from_slice(document.as_bytes());
            count += 1;
        }
        (count, documents)
    }

    /// Sends documents. Returns the first refusal, with how many were written before it.
    async fn send(&mut self, documents: &[u8]) -> Result<Option<(usize, Refusal)>, ConnectorError> {
        let collection = self.collection;
        let doing = format!("writing to `{collection}`");
        let (mut question, name) = match self.doing {
            Doing::Delete => (rawdoc! {"delete": collection}, "deletes"),
            Doing::Replace => (rawdoc! {"update": collection}, "updates"),
            Doing::Insert => (rawdoc! {"insert": collection}, "documents"),
        };
        let limit = self.link.limit_ms();
        question.append(cstr!("ordered"), true);
        // A confirmation that a crash may take back is none.
        let concern = rawdoc! {"w": "majority", "j": true, "wtimeout": limit};
        question.append(cstr!("writeConcern"), concern);
        // What is not done by then is not done later either, when the document may be another.
        question.append(cstr!("maxTimeMS"), limit);
        let list = List { name, documents };
        let answer = match self.link.ask(question, Some(list)).await {
            Ok(answer) => answer,
            Err(Trouble::Refused(refusal)) => {
                let error = refusal.error(&doing);
                // The command as a whole is refused for what one of its documents is.
                if error.kind() == ErrorKind::Rejected {
                    return Ok(Some((0, refusal)));
                }
                return Err(error);
            }
            Err(trouble) => return Err(trouble.error(&doing)),
        };
        if let Ok(concern) = answer.get_document("writeConcernError") {
            // It is written, and may be lost with the primary: only another try says more.
            let message = format!(
                "{doing}: the replica set has not confirmed it: {}",
                Refusal::read(concern)
            );
            return Err(ConnectorError::new(ErrorKind::Unavailable, message));
        }
        let errors = answer.get_array("writeErrors").ok();
        let mut errors = errors.into_iter().flatten().filter_map(Result::ok);
        let first: Option<&RawDocument> = errors.find_map(bson::RawBsonRef::as_document);
        Ok(first.map(|error| {
            let written = number(error, "index").and_then(|at| usize::try_from(at).ok());
            (written.unwrap_or_default(), Refusal::read(error))
        }))
    }

    /// Says what becomes of a change that was refused alone.
    async fn outcome(&mut self, at: usize, refusal: &Refusal) -> Result<Outcome, ConnectorError> {
        let collection = self.collection;
        if refusal.code == DUPLICATE {
            self.ahead.push_back(at);
            let is_there = !self.known().await?.is_empty();
            self.ahead.clear();
            if is_there && self.doing == Doing::Insert {
                return Ok(Outcome::Written);
            }
            if refusal.words.contains("index: _id_") {
                // Somebody else has just made it.
                return Ok(retry(collection, refusal));
            }
            return Ok(Outcome::Rejected {
                reason: format!(
                    "another document of `{collection}` has a value that only one may have: {refusal}"
                ),
            });
        }
        if refusal.is_passing() {
            return Ok(retry(collection, refusal));
        }
        // Missing rights concern every document.
        if matches!(refusal.code, 13 | 18 | 391 | 8000) {
            return Err(refusal.error(&format!("writing to `{collection}`")));
        }
        let mend = match refusal.code {
            // DocumentValidationFailure, ShardKeyNotFound.
            121 => "; the collection's `validator` says what documents must have",
            61 => {
                "; the collection is divided by another field than `_id`, which this sink does not write to"
            }
            _ => "",
        };
        Ok(Outcome::Rejected {
            reason: format!("`{collection}` refuses the document: {refusal}{mend}"),
        })
    }
}

fn retry(collection: &str, refusal: &Refusal) -> Outcome {
    Outcome::Retry {
        reason: format!("`{collection}` does not take the document at the moment: {refusal}"),
        after: None,
    }
}
