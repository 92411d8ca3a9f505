//! Workflow documents of a directory, brought into the store at the start and at each SIGHUP.
//!
//! What files declare and what people edit live together. A file counts where it says something new: it becomes the next
//! version of its workflow, which then runs or rests as the file says. What somebody had edited meanwhile is said, and stays in
//! the list of versions; of a source or sink the journal keeps it. As long as a file says what it said, its workflow is left as
//! people have it: edited, stopped or deleted. A workflow whose file is gone stays as it is.

mod connection;
mod history;
mod record;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use hermod_api::{Code, SchemaError, bring_schemas, platform::EndpointClaim};
use hermod_storage::{
    Expect, Key, Kind, StoreErrorKind, StoreKey,
    registry::{self, Audit, CHANGE, Draft, Part, References, members_of},
};
use serde_json::{Map, Value, json};

use super::{core::Core, directory::Directory};
use crate::failure::Failure;
use connection::Connection;
use history::History;
use record::{Marks, News, Record, mark};

/// How often a write is tried that somebody else comes before.
const ATTEMPTS_MAX: usize = 8;

/// Before a store that is away is asked again.
const PAUSE: Duration = Duration::from_millis(500);

/// The part of a document that is no source and no sink.
const WORKFLOW: &str = "workflow";

/// Why a document is not brought in.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Registry(#[from] registry::Error),
    #[error("a schema {0}")]
    Schema(String),
    #[error("{0}")]
    Secret(String),
    #[error("this node has not got the store's key yet")]
    NoKey,
    #[error("{0}")]
    NotReadByAll(String),
    #[error("{0}")]
    EndpointTaken(String),
}

impl From<SchemaError> for Error {
    fn from(error: SchemaError) -> Self {
        match error {
            SchemaError::Registry(error) => Self::Registry(error),
            error => Self::Schema(error.to_string()),
        }
    }
}

impl Error {
    /// Whether the store is away, and worth another try.
    fn is_away(&self) -> bool {
        let Self::Registry(registry::Error::Store(error)) = self else {
            return false;
        };
        matches!(
            error.kind(),
            StoreErrorKind::Unavailable | StoreErrorKind::Unknown
        )
    }
}

/// Brings the documents of a directory into the store, and returns the ids of their workflows. A store that is away is waited
/// for: what is done already is not done again.
pub(super) async fn provision(core: &Core, directory: &Directory) -> Result<Vec<String>, Failure> {
    if directory.documents.is_empty() && !directory.is_whole {
        return Ok(Vec::new());
    }
    loop {
        match bring(core, directory).await {
            Ok(ids) => return Ok(ids),
            Err(error) if error.is_away() => {
                tracing::warn!(%error, "the documents of the directory wait for the metadata store");
                tokio::time::sleep(PAUSE).await;
            }
            Err(error) => return Err(Failure::new(Code::Store, error)),
        }
    }
}

async fn bring(core: &Core, directory: &Directory) -> Result<Vec<String>, Error> {
    let listed = history::listed(core.registry()).await?;
    let mut ids = Vec::new();
    // A document may claim a path that a later one gives up, so a refused one is tried once more at the end.
    let mut queue: VecDeque<_> = directory.documents.iter().map(|one| (one, true)).collect();
    while let Some((document, may_retry)) = queue.pop_front() {
        let (file, valid) = document;
        let id = valid.checked.plan.id.to_string();
        let arrival = Arrival {
            core,
            key: core.key.get().ok_or(Error::NoKey)?,
            id: &id,
            file: file.display().to_string(),
            bundle: &valid.bundle,
            listed: &listed,
        };
        match arrival.settle().await {
            Ok(()) => {}
            Err(Error::EndpointTaken(_)) if may_retry => {
                queue.push_back((document, false));
                continue;
            }
            Err(Error::NotReadByAll(problems)) => {
                tracing::error!(
                    code = Code::Document.text(),
                    workflow = id,
                    file = arrival.file,
                    problems,
                    "a document is left out until every member reads it; send this node SIGHUP then"
                );
            }
            // Nothing goes on without the store.
            Err(error @ Error::Registry(registry::Error::Store(_))) => return Err(error),
            Err(error) => {
                tracing::error!(code = Code::Document.text(), workflow = id, file = arrival.file, %error, "a document cannot be brought into the store; the others are");
            }
        }
        ids.push(id);
    }
    if directory.is_whole {
        tell_gone(core, &ids, listed).await?;
    }
    Ok(ids)
}

/// Says of which workflows the file is gone, once.
async fn tell_gone(
    core: &Core,
    ids: &[String],
    listed: BTreeSet<String>,
) -> Result<(), registry::Error> {
    let registry = core.registry();
    let records = Record::all(registry).await?;
    let is_gone = |id: &String| !ids.contains(id);
    // Listed before there were records.
    let listed = listed.into_iter().filter(is_gone);
    let listed = listed.filter(|id| !records.contains_key(id));
    let listed = listed.map(|id| (id, Record::default(), Expect::Absent));
    let mut gone: Vec<_> = listed.collect();
    for (id, (mut record, version)) in records {
        if is_gone(&id) && record.lose(&core.guid) {
            gone.push((id, record, Expect::Version(version)));
        }
    }
    for (id, record, expect) in gone {
        match registry.commit(record.write(&id, expect)).await {
            // Whoever was faster says it.
            Ok(_) | Err(registry::Error::Conflict { .. }) => {}
            Err(error) => return Err(error),
        }
        if let Some(entity) = registry.latest(Kind::Workflow, &id).await? {
            let (active, file) = (entity.is("active"), record.file);
            tracing::warn!(
                workflow = id,
                file,
                active,
                "its file is gone from the directory; the workflow stays as it is: `hermod workflow stop` and `hermod workflow delete` end it"
            );
        }
    }
    Ok(())
}

/// A document on its way into the store.
struct Arrival<'a> {
    core: &'a Core,
    key: &'a StoreKey,
    id: &'a str,
    file: String,
    bundle: &'a Value,
    /// Workflows that directories have declared before there were records.
    listed: &'a BTreeSet<String>,
}

/// By what it is judged whether a part of a document is news.
enum Before {
    Record,
    History(History),
}

/// What is to be written.
#[derive(Default)]
struct Changes {
    workflow: Map<String, Value>,
    parts: Vec<Part>,
    marks: BTreeMap<String, Marks>,
    /// Parts that the file says anew.
    news: usize,
    /// Parts that somebody had edited since, and that the file replaces.
    replaced: Vec<String>,
}

impl Arrival<'_> {
    async fn settle(&self) -> Result<(), Error> {
        for _ in 0..ATTEMPTS_MAX {
            match self.attempt().await {
                // Another node does the same at the same time, or a person has just saved.
                Err(Error::Registry(registry::Error::Conflict { .. })) => {}
                done => return done,
            }
        }
        let key = Key::new(Kind::Workflow, self.id);
        Err(registry::Error::Contended(key).into())
    }

    /// Refuses what a member would trip over that is still to be upgraded.
    fn is_read_by_all(&self) -> Result<(), Error> {
        let problems = self.core.reads.refuse(self.bundle);
        if problems.is_empty() {
            return Ok(());
        }
        let lines = problems.iter();
        let lines = lines.map(|problem| format!("{}: {}", problem.pointer, problem.message));
        Err(Error::NotReadByAll(lines.collect::<Vec<_>>().join("; ")))
    }

    async fn claim_endpoints(&self, changes: &Changes) -> Result<EndpointClaim, Error> {
        let parts = |kind: Kind| -> Vec<Value> {
            let parts = changes.parts.iter().filter(|part| part.key.kind == kind);
            let with_id = |part: &Part| {
                let mut document = Value::Object(part.document.clone());
                document["id"] = (*part.key.id).into();
                document
            };
            parts.map(with_id).collect()
        };
        let mut bundle = json!({"workflow": changes.workflow, "sources": parts(Kind::Source), "sinks": parts(Kind::Sink)});
        bundle["workflow"]["id"] = self.id.into();
        let claim = self.core.paths.claim(self.core.registry(), &bundle).await;
        claim.map_err(|conflicts| {
            let messages: Vec<_> = conflicts.into_iter().map(|one| one.message).collect();
            Error::EndpointTaken(messages.join("; "))
        })
    }

    async fn attempt(&self) -> Result<(), Error> {
        let registry = self.core.registry();
        let (mut record, expect) = Record::read(registry, self.id).await?;
        let form = mark(self.key, self.bundle);
        let before = match record.news(&self.core.guid, &form) {
            News::None => return self.tell_left(&record).await,
            News::Elsewhere { outdated } => {
                if outdated {
                    tracing::warn!(
                        workflow = self.id,
                        file = self.file,
                        newer = record.file,
                        "the file says what another node's file has said before a newer form; the newer one stays"
                    );
                }
                record.see(&self.core.guid, &form);
                registry.commit(record.write(self.id, expect)).await?;
                return Ok(());
            }
            News::Changed => Before::Record,
            News::Unknown => Before::History(History::read(registry, self.id, self.listed).await?),
        };
        self.is_read_by_all()?;
        let present = registry.latest(Kind::Workflow, self.id).await?;
        let deleted = present.is_none()
            && matches!(&before, Before::History(history) if history.was_declared);
        let present = present.map(|present| (present.version, present.document));
        let document = present.as_ref().map(|(_, document)| document);
        let changes = self.changes(&record, &before, document).await?;
        record.bring(&self.file, &form, changes.marks.clone());
        record.see(&self.core.guid, &form);
        let beside = record.write(self.id, expect);
        if deleted || is_done(&changes, document) {
            registry.commit(beside).await?;
            return self.tell_left(&record).await;
        }
        let mut changes = changes;
        let _claim = self.claim_endpoints(&changes).await?;
        if let Some(Value::Array(schemas)) = self.bundle.get("schemas") {
            let audit = Audit::of_node("schema.provision").with("file", self.file.as_str());
            bring_schemas(registry, &mut changes.workflow, schemas, &audit).await?;
        }
        let message = self.message(&changes).await?;
        let draft = Draft {
            expect: present.map_or(Expect::Absent, |(version, _)| Expect::Version(version)),
            document: changes.workflow,
            message,
            ends_draft: false,
            audit: Audit::of_node("workflow.provision").with("file", self.file.as_str()),
        };
        let saved = registry.declare_bundle(self.id, draft, changes.parts, beside);
        let version = saved.await?.version;
        tracing::info!(
            workflow = self.id,
            file = self.file,
            version,
            "workflow is in the store"
        );
        Ok(())
    }

    /// Finds what of the document is news, and keeps of the rest what the store has.
    async fn changes(
        &self,
        record: &Record,
        before: &Before,
        present: Option<&Map<String, Value>>,
    ) -> Result<Changes, Error> {
        let declared = object(self.bundle.get(WORKFLOW));
        let mut workflow = declared.clone();
        let connections = connection::read(self.core, self.bundle, &mut workflow, present).await?;
        let marks = Marks {
            declared: mark(self.key, &bare(&declared).into()),
            stored: mark(self.key, &bare(&workflow).into()),
        };
        let known = record.part(WORKFLOW);
        let found = present.map(|present| mark(self.key, &bare(present).into()));
        let (is_news, is_edited) = match before {
            Before::Record => (marks.is_news(known), marks.is_edited(known, found.as_ref())),
            Before::History(history) => (history.is_news(&workflow), history.is_edited),
        };
        let mut changes = Changes {
            news: usize::from(is_news),
            ..Changes::default()
        };
        if is_news && is_edited {
            changes.replaced.push(WORKFLOW.to_owned());
        }
        let marks = marks.kept(known, found.as_ref(), is_news);
        changes.marks.insert(WORKFLOW.to_owned(), marks);
        changes.workflow = match present {
            Some(present) if !is_news => bare(present),
            _ => workflow,
        };
        let named = References::of(&changes.workflow);
        let members = connections.iter().filter(|one| named.names(&one.key));
        let members: Vec<_> = members.flat_map(|one| members_of(&one.document)).collect();
        let is_used = |key: &Key| named.names(key) || members.contains(key);
        for connection in connections.iter().filter(|one| is_used(&one.key)) {
            self.connection(connection, record, before, &mut changes)
                .await?;
        }
        // A file that is news says anew whether the workflow is to run.
        let is_news = matches!(before, Before::Record) || changes.news > 0;
        let was_active = present.map(|present| present.get("active") == Some(&Value::Bool(true)));
        let active = was_active.filter(|_| !is_news);
        let active = active.unwrap_or(declared.get("active") != Some(&Value::Bool(false)));
        changes.workflow.insert("active".to_owned(), active.into());
        Ok(changes)
    }

    async fn connection(
        &self,
        connection: &Connection,
        record: &Record,
        before: &Before,
        changes: &mut Changes,
    ) -> Result<(), Error> {
        let key = &connection.key;
        let document = Value::Object(connection.document.clone());
        let marks = Marks {
            declared: mark(self.key, &connection.declared),
            stored: mark(self.key, &document),
        };
        let known = record.part(&connection.part);
        let stored = connection::stored(self.core, key).await?;
        let found = stored.as_ref().map(|(_, stored)| mark(self.key, stored));
        let (is_news, is_edited) = match before {
            _ if found.is_none() => (true, false),
            _ if found.as_ref() == Some(&marks.stored) => (false, false),
            Before::Record => (marks.is_news(known), marks.is_edited(known, found.as_ref())),
            Before::History(history) => {
                let is_news = history.is_connection_news(self.core.registry(), key);
                (is_news.await?, !history.was_declared)
            }
        };
        let marks = marks.kept(known, found.as_ref(), is_news);
        changes.marks.insert(connection.part.clone(), marks);
        if !is_news {
            return Ok(());
        }
        changes.news += 1;
        if is_edited {
            changes.replaced.push(format!("{} `{}`", key.kind, key.id));
        }
        let after = connection.shown(&document);
        let mut audit = Audit::of_node("connection.provision").with("after", after);
        let mut expect = Expect::Absent;
        if let Some((version, stored)) = &stored {
            audit = audit.with("before", connection.shown(stored));
            expect = Expect::Version(*version);
        }
        changes.parts.push(Part {
            key: key.clone(),
            document: connection.sealed(self.core)?,
            expect,
            audit,
        });
        Ok(())
    }

    /// Returns what the list of versions says, and says it in the log where an edit is replaced.
    async fn message(&self, changes: &Changes) -> Result<String, Error> {
        let from = format!("{}{}", history::FROM, self.file);
        if changes.replaced.is_empty() {
            return Ok(from);
        }
        let versions = self.core.registry().versions(self.id).await?;
        let version = |part: &String| match versions.first() {
            Some(last) if part == WORKFLOW => {
                format!("version {} by `{}`", last.version, last.author)
            }
            _ => part.clone(),
        };
        let replaced: Vec<_> = changes.replaced.iter().map(version).collect();
        let replaced = replaced.join(", ");
        tracing::warn!(
            workflow = self.id,
            file = self.file,
            replaced,
            "the file has changed, and somebody has edited the workflow since: the file wins; versions are in the workflow's list, sources and sinks in the journal"
        );
        Ok(format!("{from}; replaces {replaced}"))
    }

    /// Says how a workflow differs from its file, which has not changed.
    async fn tell_left(&self, record: &Record) -> Result<(), Error> {
        let present = self.core.registry().find(Kind::Workflow, self.id).await?;
        let declared = self.bundle.pointer("/workflow/active") != Some(&Value::Bool(false));
        let left = match &present {
            None => "deleted",
            Some(present) if declared && !present.is("active") => "stopped",
            Some(present) => {
                let stored = mark(self.key, &bare(&present.document).into());
                let known = record.part(WORKFLOW);
                if known.is_none_or(|known| known.stored == stored) {
                    return Ok(());
                }
                "edited"
            }
        };
        tracing::info!(
            workflow = self.id,
            file = self.file,
            left,
            "the workflow is left as people have it, until its file changes"
        );
        Ok(())
    }
}

/// Whether the store has it all already.
fn is_done(changes: &Changes, present: Option<&Map<String, Value>>) -> bool {
    let Some(present) = present else {
        return false;
    };
    let is_same = bare(present) == bare(&changes.workflow);
    is_same && changes.parts.is_empty() && present.get("active") == changes.workflow.get("active")
}

/// Returns what a workflow says, without what the store adds and whether it runs.
fn bare(document: &Map<String, Value>) -> Map<String, Value> {
    let mut document = document.clone();
    document.remove("active");
    for name in CHANGE {
        document.remove(name);
    }
    document
}

fn object(value: Option<&Value>) -> Map<String, Value> {
    value
        .and_then(Value::as_object)
        .cloned()
        .unwrap_or_default()
}
