//! What the API asks of the node beyond the store: its connectors, its engine, its cluster, its key, its log.

mod cluster;
mod connector;
mod database;
mod dead_letter;
mod discovery;
pub mod extended;
mod hands;
mod history;
mod job;
mod kept;
mod message;
mod payload;
mod status;
mod tap;
mod trace;

use async_trait::async_trait;
use bytes::Bytes;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::{path::Path, time::Duration};

pub use cluster::{Backlog, Cluster, DiskSpace, Member};
pub use connector::{Connector, Direction, Probe};
pub use database::{DatabaseChange, DatabaseEffect};
pub use dead_letter::{
    Changed, DeadLetter, DeadLetterPage, DeadLetterQuery, LetterGroup, LetterGroups, LetterOrigin,
    NodeAnswer, Replay, ReplayOf, Selection,
};
pub use discovery::{Dataset, Discovery, Finding, SampleOf};
pub use hands::{PAUSED, SinkOrder, Skip};
pub use history::{CourseQuery, EventQuery, History, Timeline};
pub use job::{Job, JobAction, JobDraft, JobMore, JobPart, JobShare, JobState};
pub use kept::{KeptMessage, KeptPage, KeptPart, MessageQuery, SendAgain, SentAgain};
pub use message::{MessageView, Sample};
pub use payload::{Encoding, Payload};
pub use status::{
    EdgeCount, LastError, NodeCount, SinkState, SourceState, Trouble, WorkflowState, WorkflowStatus,
};
pub use tap::{TapCount, TapEnd, TapQuery, Tapped, TappedMessage};
pub use trace::{Trace, TraceError, TraceOutcome, TraceOutput, TraceStep};

use hermod_sdk::{Message, SourceCommand, access::ResourceUse};
use hermod_storage::{EntryDraft, Key};

use crate::{Forwarded, ForwardedAnswer, LogRing};

/// This node, as it says itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NodeInfo {
    /// Its name in the cluster.
    pub name: String,
    /// Version of the program.
    pub version: String,
    /// `api`, `standalone` or `worker`.
    pub mode: String,
    /// Whether it runs workflows itself.
    pub runs_workflows: bool,
}

/// The metadata store, as `--db-type` and `--db-conn` name it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Database {
    /// `raft`, `sqlite`, …
    #[serde(rename = "type")]
    pub kind: String,
    /// The connection, the password in it masked (I10).
    pub conn: String,
}

/// Something that is wrong with a document, or that people should know of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ProblemAt {
    /// JSON pointer to the value; empty for the document as a whole.
    pub pointer: String,
    /// What is wrong and what to do. It quotes no secret (I10).
    pub message: String,
    /// Whether the document can be used nevertheless.
    #[serde(default)]
    pub warning: bool,
}

/// What a caller does about an error of the platform.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ErrorKind {
    /// There is no such thing. Answered 404.
    Missing,
    /// It does not fit to how things are. Answered 409.
    Conflict,
    /// It is malformed. Answered 422.
    Invalid,
    /// Nothing was done; again after a moment. Answered 503.
    Unavailable,
    /// Nobody can say whether it was done. Answered 504.
    Unknown,
}

/// The platform cannot do what it was asked.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    /// What to do about it.
    pub kind: ErrorKind,
    /// What is wrong. The caller reads it; it names no payload and no secret (I10).
    pub message: String,
    /// When to try again.
    pub retry_after: Option<Duration>,
}

impl Error {
    /// Makes an error.
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            retry_after: None,
        }
    }
}

/// Reserves push paths and stream names from the check until the save. Dropping it ends the reservation.
pub type EndpointClaim = Option<tokio::sync::OwnedMutexGuard<()>>;

/// A node and its cluster as the API sees them.
///
/// Calls that need other nodes are `async`; each ends by itself within some seconds. Who may call what was decided
/// before; what is journaled is done by the caller, but for [`declare_lost`](Self::declare_lost) and
/// [`begin_job`](Self::begin_job).
#[async_trait]
pub trait Platform: Send + Sync + 'static {
    /// Describes this node.
    fn node(&self) -> NodeInfo;

    /// Describes the metadata store.
    fn database(&self) -> Database;

    /// Returns the saved database configuration, if it waits for a restart.
    fn pending_database(&self) -> Option<DatabaseChange> {
        None
    }

    /// Connects to a database, and says what [saving](Self::save_database) its configuration would do.
    ///
    /// # Errors
    /// [`ErrorKind::Invalid`] if it cannot be reached or used, [`ErrorKind::Conflict`] if the existing state cannot move there.
    async fn test_database(&self, _wanted: &Database) -> Result<DatabaseChange, Error> {
        let message = "the database of this node cannot be changed over the API";
        Err(Error::new(ErrorKind::Invalid, message))
    }

    /// Tests a database configuration and saves it for the next start.
    ///
    /// # Errors
    /// As [`test_database`](Self::test_database).
    async fn save_database(&self, _wanted: &Database) -> Result<DatabaseChange, Error> {
        let message = "the database of this node cannot be changed over the API";
        Err(Error::new(ErrorKind::Invalid, message))
    }

    /// Returns every connector, sources first. It is asked with every source and sink that is read or written.
    fn connectors(&self) -> &[Connector];

    /// Checks a bundle `{workflow, sources, sinks}` and reports everything at once, pointers into the bundle.
    ///
    /// Secrets in it may be sealed: where a connector's schema has `writeOnly`, an object `{"$sealed": …}` or
    /// `{"$secret": "set"}` stands for a text.
    fn validate(&self, bundle: &Value) -> Vec<ProblemAt>;

    /// Checks one source or sink, its whole document `{id, type, config, …}`, pointers into it. Secrets as in
    /// [`validate`](Self::validate).
    fn validate_connection(&self, direction: Direction, document: &Value) -> Vec<ProblemAt>;

    /// Lists the files, variables and servers of a source or sink, its whole document with secrets unsealed.
    fn resources(&self, _direction: Direction, document: &Value) -> Vec<ResourceUse> {
        hermod_sdk::access::embedded_resources(document, "")
    }

    /// Returns the node's data directory.
    fn data_dir(&self) -> Option<&Path> {
        None
    }

    /// Checks that saving a bundle gives no workflow a push path or stream name that another one holds. The bundle may lack its
    /// workflow.
    ///
    /// # Errors
    /// The conflicts, with pointers into the bundle.
    async fn claim_endpoints(&self, _bundle: &Value) -> Result<EndpointClaim, Vec<ProblemAt>> {
        Ok(None)
    }

    /// Says which member of an earlier release would refuse a setting's value; nothing where all accept it.
    fn setting_refusal(&self, _name: &str, _value: &Value) -> Option<String> {
        None
    }

    /// Says which member does not read schemas yet, so that none can be registered; nothing where all do.
    fn schemas_unread(&self) -> Option<String> {
        None
    }

    /// Returns JSON pointers into a configuration: the values in it that are secrets.
    ///
    /// By default those that the connector's schema declares `writeOnly`.
    fn secret_pointers(&self, direction: Direction, kind: &str, config: &Value) -> Vec<String> {
        let found = self
            .connectors()
            .iter()
            .find(|connector| connector.direction == direction && connector.kind == kind);
        found.map_or_else(Vec::new, |connector| {
            crate::secret::pointers(&connector.schema, config)
        })
    }

    /// Follows a message through the graph of `workflow`, its `nodes` and `edges`, without sources and sinks; it may take
    /// a second. Secrets as in [`validate`](Self::validate).
    ///
    /// # Errors
    /// Everything that is wrong with the graph, with pointers `/workflow/…`.
    fn trace(&self, workflow: &Value, message: Message) -> Result<Trace, Vec<ProblemAt>>;

    /// Tries a source or sink, its whole document with secrets unsealed, without moving a message and without touching
    /// one that runs.
    async fn test(&self, direction: Direction, document: Value) -> Probe;

    /// Does what [`test`](Self::test) does, and says more.
    async fn test_extended(&self, direction: Direction, document: Value) -> extended::Probe {
        self.test(direction, document).await.into()
    }

    /// Lists what a source or sink sees on its other side, its whole document with secrets unsealed, with a sample where one is
    /// asked for.
    ///
    /// # Errors
    /// Why it cannot, for people.
    async fn discover(
        &self,
        _direction: Direction,
        _document: Value,
        _sample: Option<SampleOf>,
    ) -> Result<Discovery, String> {
        Err("this node cannot look there".to_owned())
    }

    /// Returns what this node knows of every workflow, fast and without asking other nodes. Counts of nodes and edges are
    /// left out.
    async fn statuses(&self) -> Vec<WorkflowStatus>;

    /// Returns what [`statuses`](Self::statuses) does, and more.
    async fn statuses_extended(&self) -> Vec<extended::WorkflowStatus> {
        let released = self.statuses().await.into_iter();
        released.map(Into::into).collect()
    }

    /// Returns what [`statuses_extended`](Self::statuses_extended) does, of some workflows only.
    async fn statuses_of(&self, workflows: &[&str]) -> Vec<extended::WorkflowStatus> {
        let mut all = self.statuses_extended().await;
        all.retain(|status| workflows.contains(&&*status.workflow));
        all
    }

    /// Returns a workflow's status from the node that runs it; `None` where it never ran.
    async fn status(&self, workflow: &str) -> Result<Option<WorkflowStatus>, Error>;

    /// Returns what [`status`](Self::status) does, and more.
    async fn status_extended(
        &self,
        workflow: &str,
    ) -> Result<Option<extended::WorkflowStatus>, Error> {
        Ok(self.status(workflow).await?.map(Into::into))
    }

    /// Returns what has taken an edge, from the node that runs the workflow; the first question begins it.
    ///
    /// # Errors
    /// [`ErrorKind::Missing`] if there is no such edge, [`ErrorKind::Conflict`] if the workflow does not run, or not any
    /// more the one that is looked at.
    async fn tap(&self, workflow: &str, query: &TapQuery) -> Result<Tapped, Error>;

    /// Returns figures of the past, of all nodes that answer.
    ///
    /// # Errors
    /// [`ErrorKind::Missing`] if there is no such node.
    async fn history(&self, _query: &CourseQuery) -> Result<History, Error> {
        Err(Error::new(ErrorKind::Invalid, "this node keeps no history"))
    }

    /// Returns what nodes have seen happen, the newest first.
    async fn events(&self, _query: &EventQuery) -> Result<Timeline, Error> {
        Ok(Timeline::default())
    }

    /// Does something to a sink of a workflow, on the node that runs it.
    ///
    /// # Errors
    /// [`ErrorKind::Conflict`] if the workflow does not run, [`ErrorKind::Missing`] if it has no such sink.
    async fn order_sink(
        &self,
        _workflow: &str,
        _sink: &str,
        _order: &SinkOrder,
    ) -> Result<(), Error> {
        let message = "sinks of this node take no orders";
        Err(Error::new(ErrorKind::Invalid, message))
    }

    /// Returns messages that the buffers of a workflow have, those that wait and those that are kept.
    async fn messages(&self, _workflow: &str, _query: &MessageQuery) -> Result<KeptPage, Error> {
        Ok(KeptPage::default())
    }

    /// Sends messages that the buffer of a running workflow has once more, some thousand at most.
    ///
    /// # Errors
    /// [`ErrorKind::Conflict`] if the workflow does not run, or has its messages elsewhere, [`ErrorKind::Invalid`] if it has no such sink.
    async fn send_again(&self, _workflow: &str, _which: &SendAgain) -> Result<SentAgain, Error> {
        let message = "this node cannot send messages again";
        Err(Error::new(ErrorKind::Invalid, message))
    }

    /// Hands a request to a source that is pushed to, on whichever node that is, and returns what its sender would be told.
    ///
    /// # Errors
    /// [`ErrorKind::Invalid`] if this node reaches no sources.
    async fn push(&self, _request: Forwarded) -> Result<ForwardedAnswer, Error> {
        let message = "this node cannot hand messages to sources";
        Err(Error::new(ErrorKind::Invalid, message))
    }

    /// Asks the source of a workflow for something, on the node that runs it, and returns once it has begun with it.
    ///
    /// # Errors
    /// [`ErrorKind::Conflict`] if the workflow does not run, [`ErrorKind::Invalid`] if the source does no such thing.
    async fn ask_source(&self, _workflow: &str, _command: SourceCommand) -> Result<(), Error> {
        let message = "sources of this node cannot be asked for anything";
        Err(Error::new(ErrorKind::Invalid, message))
    }

    /// Lists dead letters of all nodes.
    async fn dead_letters(
        &self,
        workflow: &str,
        query: &DeadLetterQuery,
    ) -> Result<DeadLetterPage, Error>;

    /// Lists what [`dead_letters`](Self::dead_letters) does, and says more.
    async fn dead_letters_extended(
        &self,
        workflow: &str,
        query: &DeadLetterQuery,
    ) -> Result<extended::DeadLetterPage, Error> {
        Ok(self.dead_letters(workflow, query).await?.into())
    }

    /// Lists what [`dead_letters_extended`](Self::dead_letters_extended) does, but only those in whose id, key or payload a text stands.
    async fn dead_letters_with(
        &self,
        workflow: &str,
        query: &DeadLetterQuery,
        _contains: &str,
    ) -> Result<extended::DeadLetterPage, Error> {
        self.dead_letters_extended(workflow, query).await
    }

    /// Returns one dead letter with its message; `None` where there is none (any more).
    async fn dead_letter(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
    ) -> Result<Option<DeadLetter>, Error>;

    /// Returns what [`dead_letter`](Self::dead_letter) does, and more.
    async fn dead_letter_extended(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
    ) -> Result<Option<extended::DeadLetter>, Error> {
        let released = self.dead_letter(workflow, node, seq).await?;
        Ok(released.map(Into::into))
    }

    /// Puts dead letters back into their workflow as new messages.
    async fn replay(&self, workflow: &str, which: &Selection) -> Result<Changed, Error>;

    /// Drops dead letters.
    async fn discard(&self, workflow: &str, which: &Selection) -> Result<Changed, Error>;

    /// Returns the open dead letters of all nodes by their cause: of one workflow, or of all.
    async fn dead_letter_groups(&self, workflow: Option<&str>) -> Result<LetterGroups, Error>;

    /// Returns what [`dead_letter_groups`](Self::dead_letter_groups) does, and more.
    async fn dead_letter_groups_extended(
        &self,
        workflow: Option<&str>,
    ) -> Result<extended::LetterGroups, Error> {
        Ok(self.dead_letter_groups(workflow).await?.into())
    }

    /// Puts one dead letter back, with another payload where one is given.
    ///
    /// # Errors
    /// [`ErrorKind::Missing`] if there is none, [`ErrorKind::Conflict`] if it is not open any more.
    async fn replay_one(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
        payload: Option<Bytes>,
    ) -> Result<(), Error>;

    /// Keeps a job in the store, `entry` in the same transaction, and begins it on this node. Its end it journals itself.
    ///
    /// # Errors
    /// [`ErrorKind::Conflict`] if this node has too many in hand.
    async fn begin_job(&self, job: &Job, entry: EntryDraft) -> Result<(), Error>;

    /// Begins a job as [`begin_job`](Self::begin_job) does, of which more is said.
    ///
    /// # Errors
    /// [`ErrorKind::Invalid`] if the program cannot be used.
    async fn begin_job_with(
        &self,
        job: &Job,
        more: &JobMore,
        entry: EntryDraft,
    ) -> Result<(), Error> {
        if *more == JobMore::default() {
            return self.begin_job(job, entry).await;
        }
        let message = "this node cannot correct dead letters, or search them";
        Err(Error::new(ErrorKind::Invalid, message))
    }

    /// Ends a job between two writes, and returns when it has said in the store what is done, or after some seconds.
    async fn cancel_job(&self, job: &Job) -> Result<(), Error>;

    /// Describes the cluster as this node knows it.
    async fn cluster(&self) -> Result<Cluster, Error>;

    /// Removes a node from the cluster.
    async fn cluster_remove(&self, node: &str) -> Result<(), Error>;

    /// Hands leadership to a node.
    async fn transfer_leader(&self, node: &str) -> Result<(), Error>;

    /// Lists the streams of level `durable` that wait on disks, those of nodes that are away above all.
    async fn backlogs(&self) -> Result<Vec<Backlog>, Error>;

    /// Bars a stranded stream: its node keeps it aside when it is back. `entry` goes into the same transaction.
    async fn declare_lost(
        &self,
        workflow: &str,
        stream: &str,
        entry: EntryDraft,
    ) -> Result<(), Error>;

    /// Seals a value of an object with the store's key. The result is an object with the one member `$sealed`, which opens
    /// for that object only.
    fn seal(&self, owner: &Key, plain: &Value) -> Result<Value, Error>;

    /// Opens a sealed value of an object.
    fn unseal(&self, owner: &Key, sealed: &Value) -> Result<Value, Error>;

    /// Returns the latest lines of this node's log.
    fn logs(&self) -> LogRing;
}
