//! The node as its API sees it.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use bytes::Bytes;
use hermod_api::{
    Forwarded, ForwardedAnswer, LogRing, Platform, answer_anywhere,
    platform::{
        Backlog, Changed, Cluster, Connector, CourseQuery, Database, DatabaseChange, DeadLetter,
        DeadLetterPage, DeadLetterQuery, Direction, Discovery, EndpointClaim, Error, ErrorKind,
        EventQuery, History, Job, JobMore, KeptPage, LetterGroups, MessageQuery, NodeInfo, Probe,
        ProblemAt, SampleOf, Selection, SendAgain, SentAgain, SinkOrder, TapQuery, Tapped,
        Timeline, Trace, WorkflowStatus, extended,
    },
};
use hermod_sdk::{Message, SourceCommand, access::ResourceUse};
use hermod_storage::{EntryDraft, Key, Kind, Raft};
use serde_json::{Value, json};

use super::{
    answerer::{Answerer, ask_source},
    backlogs,
    catalog::{self, Probed},
    core::Core,
    error::store,
    grpc_sources, hands, history, jobs, kept, members,
    metadata::DatabaseSettings,
    probe,
    question::{self, Work},
    reads::CONNECTORS,
    standing::{self, Owner},
    trace,
};
use crate::{
    dead_letters::{self, Causes, Page, Question},
    discovery::{self, Configured},
    node::ServerView,
};

/// The node, to its API.
pub(super) struct ApiView {
    pub(super) core: Arc<Core>,
    pub(super) answerer: Arc<Answerer>,
    pub(super) server: Arc<ServerView>,
    pub(super) database: DatabaseSettings,
    pub(super) logs: LogRing,
    pub(super) data_dir: PathBuf,
}

impl ApiView {
    async fn change(&self, which: &Selection, question: Question) -> Result<Changed, Error> {
        if which.seqs.is_some() && which.node.is_none() {
            let message = "numbers of dead letters mean something only with the node that has them";
            return Err(Error::new(ErrorKind::Invalid, message));
        }
        let (answers, nodes) = self
            .answerer
            .everywhere::<Changed>(which.node.as_deref(), question)
            .await?;
        let mut total = Changed {
            nodes,
            ..Changed::default()
        };
        for (_, part) in &answers {
            question::add(&mut total, part);
        }
        Ok(total)
    }

    /// Lists dead letters of all nodes.
    async fn letters(
        &self,
        workflow: &str,
        query: &DeadLetterQuery,
        contains: Option<&str>,
    ) -> Result<extended::DeadLetterPage, Error> {
        let question = Question::DeadLetters {
            workflow: workflow.to_owned(),
            query: query.clone(),
            contains: contains.map(str::to_owned),
        };
        let (answers, nodes) = self
            .answerer
            .everywhere::<Page>(query.node.as_deref(), question)
            .await?;
        let mut page = extended::DeadLetterPage {
            nodes,
            ..extended::DeadLetterPage::default()
        };
        for (_, part) in answers {
            page.total += part.total;
            page.data.extend(part.data);
        }
        Ok(page)
    }

    /// Returns what is known here of workflows: of all, or of some.
    async fn known(&self, only: Option<&[&str]>) -> Vec<extended::WorkflowStatus> {
        let mut all = standing::reported(&self.core, only).await;
        standing::explain(&self.core, &mut all, only).await;
        // What runs here, or has failed here, this node knows best.
        let here = match (&self.answerer.worker, only) {
            (None, _) => Vec::new(),
            (Some(worker), None) => worker.statuses(),
            (Some(worker), Some(ids)) => ids.iter().filter_map(|id| worker.status(id)).collect(),
        };
        for mut status in here {
            status.nodes.clear();
            status.edges.clear();
            all.insert(status.workflow.clone(), status.into());
        }
        all.into_values().map(|reported| reported.status).collect()
    }

    fn raft(&self) -> Result<&Arc<Raft>, Error> {
        self.core.metadata.raft.as_ref().ok_or_else(|| {
            let message =
                "nodes that share a database are no members of a group: start and stop them";
            Error::new(ErrorKind::Conflict, message)
        })
    }
}

#[async_trait]
impl Platform for ApiView {
    fn node(&self) -> NodeInfo {
        NodeInfo {
            name: self.core.name.clone(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            mode: self.core.mode.as_str().to_owned(),
            runs_workflows: self.core.mode.has_worker(),
        }
    }

    fn database(&self) -> Database {
        self.database.current()
    }

    fn pending_database(&self) -> Option<DatabaseChange> {
        self.database.pending()
    }

    async fn test_database(&self, wanted: &Database) -> Result<DatabaseChange, Error> {
        self.database.test(&self.core.metadata, wanted).await
    }

    async fn save_database(&self, wanted: &Database) -> Result<DatabaseChange, Error> {
        self.database.save(&self.core.metadata, wanted).await
    }

    fn connectors(&self) -> &[Connector] {
        if self.core.reads.all_read(CONNECTORS) {
            catalog::connectors()
        } else {
            catalog::plain_connectors()
        }
    }

    fn validate(&self, bundle: &Value) -> Vec<ProblemAt> {
        // Encrypted values are validated too: what can be saved can run.
        let decrypted = self.core.unsealed_bundle(bundle.clone());
        let mut found = catalog::validate(decrypted.as_ref().unwrap_or(bundle));
        found.extend(self.core.reads.refuse(bundle));
        found.extend(grpc_sources::warning(&self.server, bundle));
        found
    }

    fn validate_connection(&self, direction: Direction, document: &Value) -> Vec<ProblemAt> {
        let kind = match direction {
            Direction::Source => Kind::Source,
            Direction::Sink => Kind::Sink,
        };
        let owner = Key::new(kind, document["id"].as_str().unwrap_or_default());
        let decrypted = self.core.unsealed(&owner, document.clone());
        let decrypted = decrypted.as_ref().unwrap_or(document);
        let mut found = catalog::validate_connection(direction, decrypted);
        found.extend(self.core.reads.refuse_connection(direction, document));
        found
    }

    fn resources(&self, direction: Direction, document: &Value) -> Vec<ResourceUse> {
        match direction {
            Direction::Source => hermod_connectors::source_resources(document),
            Direction::Sink => hermod_connectors::sink_resources(document),
        }
    }

    fn data_dir(&self) -> Option<&Path> {
        Some(&self.data_dir)
    }

    async fn claim_endpoints(&self, bundle: &Value) -> Result<EndpointClaim, Vec<ProblemAt>> {
        self.core.paths.claim(self.core.registry(), bundle).await
    }

    fn setting_refusal(&self, name: &str, value: &Value) -> Option<String> {
        self.core.reads.refuse_setting(name, value)
    }

    fn schemas_unread(&self) -> Option<String> {
        self.core.reads.refuse_schemas()
    }

    fn trace(&self, workflow: &Value, message: Message) -> Result<Trace, Vec<ProblemAt>> {
        trace::follow(workflow, message)
    }

    async fn test(&self, direction: Direction, document: Value) -> Probe {
        self.test_extended(direction, document).await.released
    }

    async fn test_extended(&self, direction: Direction, document: Value) -> extended::Probe {
        match self.core.members_of(direction, &document).await {
            Ok(members) => probe::probe(direction, &document, &members).await,
            Err(problem) => probe::refused(problem),
        }
    }

    async fn discover(
        &self,
        direction: Direction,
        document: Value,
        sample: Option<SampleOf>,
    ) -> Result<Discovery, String> {
        let members = self.core.members_of(direction, &document).await?;
        let configured = match catalog::configure(direction, &document, &members)? {
            Probed::Source(source) => Configured::Source(source),
            Probed::Sink(sink) => Configured::Sink(sink),
        };
        discovery::discover(configured, sample).await
    }

    async fn statuses(&self) -> Vec<WorkflowStatus> {
        let whole = self.statuses_extended().await.into_iter();
        whole.map(Into::into).collect()
    }

    async fn statuses_extended(&self) -> Vec<extended::WorkflowStatus> {
        self.known(None).await
    }

    async fn statuses_of(&self, workflows: &[&str]) -> Vec<extended::WorkflowStatus> {
        self.known(Some(workflows)).await
    }

    async fn status(&self, workflow: &str) -> Result<Option<WorkflowStatus>, Error> {
        Ok(self.status_extended(workflow).await?.map(Into::into))
    }

    async fn status_extended(
        &self,
        workflow: &str,
    ) -> Result<Option<extended::WorkflowStatus>, Error> {
        if let Some(status) = self.answerer.status(workflow) {
            return Ok(Some(status));
        }
        if let Owner::Other(peer) = standing::owner(&self.core, workflow).await {
            let question = Work::Status {
                workflow: workflow.to_owned(),
            };
            let asked = question::ask(&self.core, &peer, question).await;
            if let Ok(Some(status)) = asked {
                return Ok(Some(status));
            }
        }
        let only = Some(&[workflow][..]);
        let mut found = standing::reported(&self.core, only).await;
        standing::explain(&self.core, &mut found, only).await;
        Ok(found.remove(workflow).map(|reported| reported.status))
    }

    async fn tap(&self, workflow: &str, query: &TapQuery) -> Result<Tapped, Error> {
        match standing::owner(&self.core, workflow).await {
            Owner::Other(peer) => {
                let question = Work::Tap {
                    workflow: workflow.to_owned(),
                    query: query.clone(),
                };
                question::ask(&self.core, &peer, question).await
            }
            // It says by itself that the workflow does not run.
            Owner::Here | Owner::Unknown | Owner::Nobody => {
                self.answerer.taps.look(&self.core, workflow, query)
            }
        }
    }

    async fn history(&self, query: &CourseQuery) -> Result<History, Error> {
        history::course(&self.answerer, query).await
    }

    async fn events(&self, query: &EventQuery) -> Result<Timeline, Error> {
        history::events(&self.answerer, query).await
    }

    async fn order_sink(&self, workflow: &str, sink: &str, order: &SinkOrder) -> Result<(), Error> {
        match standing::owner(&self.core, workflow).await {
            Owner::Other(peer) => {
                let question = Work::Sink {
                    workflow: workflow.to_owned(),
                    sink: sink.to_owned(),
                    order: order.clone(),
                };
                question::ask(&self.core, &peer, question).await
            }
            Owner::Here | Owner::Unknown | Owner::Nobody => {
                hands::order(&self.core, workflow, sink, order)
            }
        }
    }

    async fn messages(&self, workflow: &str, query: &MessageQuery) -> Result<KeptPage, Error> {
        kept::everywhere(&self.answerer, workflow, query).await
    }

    async fn push(&self, request: Forwarded) -> Result<ForwardedAnswer, Error> {
        Ok(answer_anywhere(&*self.server, request).await)
    }

    async fn send_again(&self, workflow: &str, which: &SendAgain) -> Result<SentAgain, Error> {
        match standing::owner(&self.core, workflow).await {
            Owner::Other(peer) => {
                let question = Work::SendAgain {
                    workflow: workflow.to_owned(),
                    which: which.clone(),
                };
                question::ask(&self.core, &peer, question).await
            }
            Owner::Here | Owner::Unknown | Owner::Nobody => {
                kept::send_again(&self.core, workflow, which).await
            }
        }
    }

    async fn ask_source(&self, workflow: &str, command: SourceCommand) -> Result<(), Error> {
        match standing::owner(&self.core, workflow).await {
            Owner::Other(peer) => {
                let question = Work::Source {
                    workflow: workflow.to_owned(),
                    command,
                };
                question::ask(&self.core, &peer, question).await
            }
            Owner::Here | Owner::Unknown | Owner::Nobody => {
                ask_source(&self.core, workflow, command).await
            }
        }
    }

    async fn dead_letters(
        &self,
        workflow: &str,
        query: &DeadLetterQuery,
    ) -> Result<DeadLetterPage, Error> {
        Ok(self.dead_letters_extended(workflow, query).await?.into())
    }

    async fn dead_letters_extended(
        &self,
        workflow: &str,
        query: &DeadLetterQuery,
    ) -> Result<extended::DeadLetterPage, Error> {
        self.letters(workflow, query, None).await
    }

    async fn dead_letters_with(
        &self,
        workflow: &str,
        query: &DeadLetterQuery,
        contains: &str,
    ) -> Result<extended::DeadLetterPage, Error> {
        self.letters(workflow, query, Some(contains)).await
    }

    async fn dead_letter(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
    ) -> Result<Option<DeadLetter>, Error> {
        let whole = self.dead_letter_extended(workflow, node, seq).await?;
        Ok(whole.map(Into::into))
    }

    async fn dead_letter_extended(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
    ) -> Result<Option<extended::DeadLetter>, Error> {
        let question = Question::DeadLetter {
            workflow: workflow.to_owned(),
            seq,
        };
        let asked = self
            .answerer
            .everywhere::<Option<extended::DeadLetter>>(Some(node), question)
            .await;
        match asked {
            Ok((answers, _)) => Ok(answers.into_iter().find_map(|(_, letter)| letter)),
            Err(error) if error.kind == ErrorKind::Missing => Ok(None),
            Err(error) => Err(error),
        }
    }

    async fn replay(&self, workflow: &str, which: &Selection) -> Result<Changed, Error> {
        let question = Question::Replay {
            workflow: workflow.to_owned(),
            which: which.clone(),
        };
        self.change(which, question).await
    }

    async fn discard(&self, workflow: &str, which: &Selection) -> Result<Changed, Error> {
        let question = Question::Discard {
            workflow: workflow.to_owned(),
            which: which.clone(),
        };
        self.change(which, question).await
    }

    async fn dead_letter_groups(&self, workflow: Option<&str>) -> Result<LetterGroups, Error> {
        Ok(self.dead_letter_groups_extended(workflow).await?.into())
    }

    async fn dead_letter_groups_extended(
        &self,
        workflow: Option<&str>,
    ) -> Result<extended::LetterGroups, Error> {
        let question = Question::Groups {
            workflow: workflow.map(str::to_owned),
        };
        let (answers, nodes) = self.answerer.everywhere::<Causes>(None, question).await?;
        let parts = answers.into_iter().map(|(_, groups)| groups);
        Ok(dead_letters::together(parts, nodes))
    }

    async fn replay_one(
        &self,
        workflow: &str,
        node: &str,
        seq: u64,
        payload: Option<Bytes>,
    ) -> Result<(), Error> {
        let question = Question::ReplayOne {
            workflow: workflow.to_owned(),
            seq,
            payload: payload.map(|payload| BASE64.encode(payload)),
        };
        self.answerer.everywhere::<()>(Some(node), question).await?;
        Ok(())
    }

    async fn begin_job(&self, job: &Job, entry: EntryDraft) -> Result<(), Error> {
        let more = JobMore::default();
        self.answerer.jobs.begin(job, &more, entry).await
    }

    async fn begin_job_with(
        &self,
        job: &Job,
        more: &JobMore,
        entry: EntryDraft,
    ) -> Result<(), Error> {
        if let Some(program) = &more.correct {
            let compiled = hermod_engine::Correction::compile(program);
            compiled.map_err(|flaw| Error::new(ErrorKind::Invalid, flaw))?;
        }
        self.answerer.jobs.begin(job, more, entry).await
    }

    async fn cancel_job(&self, job: &Job) -> Result<(), Error> {
        let question = Work::Job(jobs::Question::Cancel {
            job: job.id.clone(),
        });
        self.answerer
            .everywhere::<()>(Some(&job.node), question)
            .await?;
        Ok(())
    }

    async fn cluster(&self) -> Result<Cluster, Error> {
        Ok(members::cluster(&self.core).await)
    }

    async fn cluster_remove(&self, node: &str) -> Result<(), Error> {
        self.raft()?
            .remove(node)
            .await
            .map_err(|error| store(&error))
    }

    async fn transfer_leader(&self, node: &str) -> Result<(), Error> {
        self.raft()?
            .transfer_leader(Some(node))
            .await
            .map_err(|error| store(&error))
    }

    async fn backlogs(&self) -> Result<Vec<Backlog>, Error> {
        backlogs::all(&self.core).await
    }

    async fn declare_lost(
        &self,
        workflow: &str,
        stream: &str,
        entry: EntryDraft,
    ) -> Result<(), Error> {
        backlogs::declare_lost(&self.core, workflow, stream, entry).await
    }

    fn seal(&self, owner: &Key, plain: &Value) -> Result<Value, Error> {
        let key = self.core.key.get().ok_or_else(no_key)?;
        let text = key
            .seal(&owner.to_string(), plain.to_string().as_bytes())
            .map_err(|error| Error::new(ErrorKind::Unavailable, error.to_string()))?;
        Ok(json!({"$sealed": text}))
    }

    fn unseal(&self, owner: &Key, sealed: &Value) -> Result<Value, Error> {
        let key = self.core.key.get().ok_or_else(no_key)?;
        let mut value = sealed.clone();
        key.unseal_all(&mut value, &owner.to_string())
            .map_err(|error| Error::new(ErrorKind::Conflict, format!("a secret {error}")))?;
        Ok(value)
    }

    fn logs(&self) -> LogRing {
        self.logs.clone()
    }
}

fn no_key() -> Error {
    let mut error = Error::new(
        ErrorKind::Unavailable,
        "this node has not got the store's key yet",
    );
    error.retry_after = Some(Duration::from_secs(1));
    error
}
