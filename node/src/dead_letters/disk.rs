//! The dead letters of all workflows on this node's disk.

use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use bytes::Bytes;
use hermod_api::platform::{Changed, Error, ErrorKind, JobMore, Selection};
use hermod_engine::{DeadLetters, Engine};
use hermod_wal::Log;
use serde_json::Value;

use super::{
    census::Census,
    group::groups,
    list::{list, show},
    piece::{Span, piece},
    place::{Change, Place},
    question::{Question, json},
    walk::refused,
};

/// Where dead letters are. A clone is the same place.
#[derive(Clone)]
pub(crate) struct Disk {
    log: Log,
    engine: Option<Engine>,
    node: String,
    pub(super) census: Census,
}

impl Disk {
    /// Returns that of a node; without an engine nothing else uses the log.
    pub(crate) fn new(log: Log, engine: Option<Engine>, node: &str) -> Self {
        Self {
            log,
            engine,
            node: node.to_owned(),
            census: Census::default(),
        }
    }

    /// Finds those of a workflow.
    pub(super) fn place(&self, workflow: &str) -> Option<Place> {
        Place::of(&self.log, self.engine.as_ref(), workflow)
    }

    /// Finds them to change them: what is put back has to be delivered by the node that has the workflow.
    pub(crate) fn place_to_change(&self, workflow: &str, is_elsewhere: bool) -> Option<Place> {
        let place = self.place(workflow)?;
        Some(if is_elsewhere {
            place.elsewhere()
        } else {
            place
        })
    }

    /// Returns the ids of all workflows that have some, open or not.
    pub(super) fn workflows(&self) -> Vec<String> {
        DeadLetters::workflows(&self.log)
    }

    /// Does what may read many of them on a thread where that holds up nothing else.
    async fn reading<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Self) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let disk = self.clone();
        let read = tokio::task::spawn_blocking(move || read(&disk)).await;
        read.map_err(|error| Error::new(ErrorKind::Unavailable, error.to_string()))?
    }

    /// Answers a question; `is_elsewhere` says whether the workflow that it changes is another node's.
    pub(crate) async fn answer(
        &self,
        question: Question,
        is_elsewhere: bool,
    ) -> Result<Value, Error> {
        let to_change = |workflow: &str| self.place_to_change(workflow, is_elsewhere);
        match question {
            Question::Workflows => json(&self.workflows()),
            Question::DeadLetters {
                workflow,
                query,
                contains,
            } => {
                let place = self.place(&workflow);
                let page = self.reading(move |disk| {
                    list(
                        place,
                        (&disk.node, &disk.census),
                        (&query, contains.as_deref()),
                    )
                });
                let page = page.await?;
                // I6: what is damaged is named, in a node's log too.
                for damage in page.damaged.iter().filter(|_| self.engine.is_some()) {
                    tracing::error!(
                        workflow,
                        damage,
                        "a dead letter is damaged and is not shown"
                    );
                }
                json(&page)
            }
            Question::DeadLetter { workflow, seq } => {
                json(&show(self.place(&workflow), &self.node, seq)?)
            }
            Question::Replay { workflow, which } => {
                json(&change(to_change(&workflow), &which, Change::Replay).await?)
            }
            Question::Discard { workflow, which } => {
                json(&change(to_change(&workflow), &which, Change::Discard).await?)
            }
            Question::Groups { workflow } => {
                let counted = self.reading(move |disk| groups(disk, workflow.as_deref()));
                json(&counted.await?)
            }
            Question::ReplayOne {
                workflow,
                seq,
                payload,
            } => {
                let payload = payload.map(|text| BASE64.decode(text)).transpose();
                let payload =
                    payload.map_err(|error| Error::new(ErrorKind::Invalid, error.to_string()))?;
                let place = to_change(&workflow).ok_or_else(|| {
                    let message = format!("there is no dead letter {seq} of workflow `{workflow}`");
                    Error::new(ErrorKind::Missing, message)
                })?;
                let done = place.replay_one(seq, payload.map(Bytes::from)).await;
                json(&done.map_err(|error| refused(&error))?)
            }
        }
    }
}

/// Changes all that are meant and open.
async fn change(place: Option<Place>, which: &Selection, change: Change) -> Result<Changed, Error> {
    let piece = piece(place, which, (Some(change), &JobMore::default()), Span::ALL).await?;
    Ok(Changed {
        changed: piece.changed,
        skipped: piece.skipped,
        failed: piece.failed,
        nodes: Vec::new(),
    })
}
