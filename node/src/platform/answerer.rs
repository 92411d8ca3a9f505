//! Answers about this node's own data, and about that of all nodes: a silent one is named, never counted as nothing.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::future::join_all;
use hermod_api::platform::{Error, ErrorKind, NodeAnswer, extended::WorkflowStatus};
use hermod_sdk::SourceCommand;
use hermod_storage::channel::{Call, Handler};
use serde::de::DeserializeOwned;

use super::{
    core::Core,
    hands,
    jobs::Jobs,
    kept, members,
    peers::{self, Peer},
    question::{Question, Refusal, Work, ask},
    taps::Taps,
    worker,
};
use crate::dead_letters::json;

/// Answers questions about this node.
pub(super) struct Answerer {
    pub(super) core: Arc<Core>,
    pub(super) worker: Option<worker::Handle>,
    pub(super) jobs: Arc<Jobs>,
    pub(super) taps: Arc<Taps>,
}

/// How long a source may take to begin with what it is asked for; clients wait for half a minute.
const SOURCE_WAIT: Duration = Duration::from_secs(20);

/// Asks the source of a workflow that runs here for something.
pub(super) async fn ask_source(
    core: &Core,
    workflow: &str,
    command: SourceCommand,
) -> Result<(), Error> {
    let conflict = || Error::new(ErrorKind::Conflict, "the workflow does not run");
    let running = core.engine.workflow(workflow).ok_or_else(conflict)?;
    let asked = tokio::time::timeout(SOURCE_WAIT, running.ask_source(command));
    let asked = asked.await.map_err(|_| {
        let message = "the source has not begun with it; it may yet, once it can be read";
        Error::new(ErrorKind::Unknown, message)
    })?;
    asked.map_err(|error| {
        let kind = match error.kind() {
            hermod_sdk::ErrorKind::Unavailable => ErrorKind::Conflict,
            _ => ErrorKind::Invalid,
        };
        Error::new(kind, error.report())
    })
}

impl Answerer {
    /// Answers a question.
    pub(super) async fn answer(&self, question: Question) -> Result<serde_json::Value, Error> {
        let core = &self.core;
        let work = match question {
            Question::DeadLetters(question) => {
                let is_elsewhere = core.is_elsewhere(&question).await;
                return core.letters.answer(question, is_elsewhere).await;
            }
            Question::Work(work) => work,
        };
        match work {
            Work::Cluster => json(&members::as_seen_here(core).await),
            Work::Metrics => json(&core.engine.metrics_text()),
            Work::Status { workflow } => json(&self.status(&workflow)),
            Work::Tap { workflow, query } => json(&self.taps.look(core, &workflow, &query)?),
            Work::Source { workflow, command } => {
                json(&ask_source(core, &workflow, command).await?)
            }
            Work::Sink {
                workflow,
                sink,
                order,
            } => json(&hands::order(core, &workflow, &sink, &order)?),
            Work::Messages { workflow, query } => json(&kept::here(core, &workflow, &query).await?),
            Work::SendAgain { workflow, which } => {
                json(&kept::send_again(core, &workflow, &which).await?)
            }
            Work::Job(question) => self.jobs.answer(question).await,
            Work::History(question) => core.history.answer(question).await,
        }
    }

    /// Asks every node, this one included; a silent one is named.
    pub(super) async fn everywhere<T: DeserializeOwned>(
        &self,
        only: Option<&str>,
        question: impl Into<Question>,
    ) -> Result<(Vec<(String, T)>, Vec<NodeAnswer>), Error> {
        let question = question.into();
        let mut answers = Vec::new();
        let mut nodes = Vec::new();
        let peers = peers::all(&self.core).await;
        let is_wanted = |name: &str| only.is_none_or(|only| only == name);
        let known = is_wanted(&self.core.name) || peers.iter().any(|peer| is_wanted(&peer.name));
        if !known {
            let message = format!("there is no node `{}`", only.unwrap_or_default());
            return Err(Error::new(ErrorKind::Missing, message));
        }
        if is_wanted(&self.core.name) {
            let own = self.answer(question.clone()).await?;
            let own = serde_json::from_value(own)
                .map_err(|error| Error::new(ErrorKind::Unavailable, error.to_string()))?;
            answers.push((self.core.name.clone(), own));
            nodes.push(answered(&self.core.name, true));
        }
        let asked: Vec<&Peer> = peers.iter().filter(|peer| is_wanted(&peer.name)).collect();
        let results = join_all(
            asked
                .iter()
                .map(|peer| ask(&self.core, peer, question.clone())),
        );
        for (peer, result) in asked.iter().zip(results.await) {
            nodes.push(answered(&peer.name, result.is_ok()));
            match result {
                Ok(answer) => answers.push((peer.name.clone(), answer)),
                Err(error) if only.is_some() => return Err(error),
                Err(error) => tracing::debug!(node = peer.name, %error, "a node has not answered"),
            }
        }
        nodes.sort_by(|a, b| a.node.cmp(&b.node));
        Ok((answers, nodes))
    }

    /// Returns a workflow's status with the counts of its nodes and edges, if it runs here.
    pub(super) fn status(&self, workflow: &str) -> Option<WorkflowStatus> {
        self.worker.as_ref()?.status(workflow)
    }
}

#[async_trait]
impl Handler for Answerer {
    async fn handle(&self, call: Call, _: Duration) -> Result<Bytes, String> {
        let question = Question::read(&call.body)
            .map_err(|error| format!("the question is not readable: {error}"))?;
        let answer = self.answer(question).await.map_err(Refusal::from);
        serde_json::to_vec(&answer)
            .map(Bytes::from)
            .map_err(|error| error.to_string())
    }
}

fn answered(node: &str, answered: bool) -> NodeAnswer {
    NodeAnswer {
        node: node.to_owned(),
        answered,
    }
}
