//! Questions that nodes ask each other about their own data.

use hermod_api::platform::{
    Changed, Error, ErrorKind, MessageQuery, SendAgain, SinkOrder, TapQuery,
};
use hermod_sdk::SourceCommand;
use hermod_storage::channel::{CallError, Topic};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{
    core::Core,
    history, jobs,
    peers::{self, Peer, QUESTION_TIMEOUT},
};
use crate::dead_letters;

/// What a node is asked about its own data.
#[derive(Clone, Debug, Serialize)]
#[serde(untagged)]
pub(super) enum Question {
    /// About dead letters on its disk, which commands ask as well.
    DeadLetters(dead_letters::Question),
    /// About what it does.
    Work(Work),
}

/// What a node is asked about its work.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Work {
    /// The cluster, as the node sees it.
    Cluster,
    /// Its metrics, in Prometheus' text format.
    Metrics,
    /// How a workflow is that runs there.
    Status { workflow: String },
    /// What has taken an edge of one that runs there.
    Tap { workflow: String, query: TapQuery },
    /// Something that the source of a workflow that runs there is to do.
    Source {
        workflow: String,
        command: SourceCommand,
    },
    /// Something that is done to a sink of a workflow that runs there.
    Sink {
        workflow: String,
        sink: String,
        order: SinkOrder,
    },
    /// Messages that the buffer of a workflow has there.
    Messages {
        workflow: String,
        query: MessageQuery,
    },
    /// That messages of a workflow that runs there are sent once more.
    SendAgain { workflow: String, which: SendAgain },
    /// Something about a job.
    Job(jobs::Question),
    /// Something about its past.
    History(history::Question),
}

impl Question {
    /// Reads one that another node asks.
    pub(super) fn read(body: &[u8]) -> serde_json::Result<Self> {
        // Not by serde's untagged form, which loses numbers of our JSON.
        match serde_json::from_slice(body) {
            Ok(question) => Ok(Self::DeadLetters(question)),
            Err(_) => serde_json::from_slice(body).map(Self::Work),
        }
    }
}

impl From<dead_letters::Question> for Question {
    fn from(question: dead_letters::Question) -> Self {
        Self::DeadLetters(question)
    }
}

impl From<Work> for Question {
    fn from(work: Work) -> Self {
        Self::Work(work)
    }
}

/// Why a node has no answer.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Refusal {
    kind: String,
    message: String,
}

impl From<Error> for Refusal {
    fn from(error: Error) -> Self {
        Self {
            kind: format!("{:?}", error.kind).to_lowercase(),
            message: error.message,
        }
    }
}

/// Asks another node.
pub(super) async fn ask<T: DeserializeOwned>(
    core: &Core,
    peer: &Peer,
    question: impl Into<Question>,
) -> Result<T, Error> {
    let body = serde_json::to_vec(&question.into())
        .map_err(|error| Error::new(ErrorKind::Invalid, error.to_string()))?;
    let call = peers::call(core, peer, Topic::Question, body.into());
    let channel = &core.metadata.channel;
    let answer = channel.call(&peer.address, call, QUESTION_TIMEOUT).await;
    let body = answer.map_err(|error| {
        let kind = match error {
            CallError::Unknown { .. } => ErrorKind::Unknown,
            CallError::Unreachable { .. } | CallError::Refused { .. } => ErrorKind::Unavailable,
        };
        Error::new(kind, format!("node `{}` does not answer", peer.name))
    })?;
    let unreadable = |error: serde_json::Error| {
        let message = format!(
            "the answer of node `{}` is not readable: {error}",
            peer.name
        );
        Error::new(ErrorKind::Unavailable, message)
    };
    let answer: Result<serde_json::Value, Refusal> =
        serde_json::from_slice(&body).map_err(unreadable)?;
    match answer {
        Ok(value) => serde_json::from_value(value).map_err(unreadable),
        Err(refusal) => {
            let kind = match refusal.kind.as_str() {
                "missing" => ErrorKind::Missing,
                "conflict" => ErrorKind::Conflict,
                "invalid" => ErrorKind::Invalid,
                "unknown" => ErrorKind::Unknown,
                _ => ErrorKind::Unavailable,
            };
            Err(Error::new(kind, refusal.message))
        }
    }
}

/// Adds up what several nodes have changed.
pub(super) fn add(total: &mut Changed, part: &Changed) {
    total.changed += part.changed;
    total.skipped += part.skipped;
    total.failed += part.failed;
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn members_of_earlier_versions_are_understood_and_understand() {
        let query = json!({
            "node": null, "sink": "file", "kind": null, "message": null, "origin": null, "reason": null,
            "closed": false, "from": 7, "limit": 100,
        });
        for asked in [
            json!("cluster"),
            json!({"status": {"workflow": "orders"}}),
            json!({"dead_letters": {"workflow": "orders", "query": query}}),
            json!({"dead_letter": {"workflow": "orders", "seq": 17}}),
            json!({"discard": {"workflow": "orders", "which": {"seqs": [17], "all": false}}}),
            json!({"groups": {"workflow": null}}),
            json!({"replay_one": {"workflow": "orders", "seq": 17, "payload": "eA=="}}),
            json!({"job": {"cancel": {"job": "j"}}}),
        ] {
            let question = Question::read(asked.to_string().as_bytes()).unwrap();
            assert_eq!(json!(question), asked);
        }
    }
}
