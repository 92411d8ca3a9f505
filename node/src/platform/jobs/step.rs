//! Pieces of jobs that this node does on its own disk. Whoever asks again for the same piece gets the same answer: an
//! answer that was lost on its way makes nothing be done or counted twice.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use hermod_api::platform::{Error, JobAction, JobMore, Selection};
use serde::{Deserialize, Serialize};
use tokio::{sync::watch, time::Instant};

use crate::{
    dead_letters::{Change, Piece, Span, piece},
    platform::core::Core,
};

/// How long an answer waits for a piece; one that takes longer is asked for again.
const WAIT: Duration = Duration::from_secs(1);

/// How long the last piece of a job is remembered.
const KEPT: Duration = Duration::from_mins(10);

/// A piece of a job.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(in crate::platform) struct Step {
    pub(super) job: String,
    /// Its number in the job: 1, 2, 3, …
    pub(super) number: u64,
    pub(super) workflow: String,
    /// What is done; without, they are counted.
    pub(super) action: Option<JobAction>,
    pub(super) which: Selection,
    pub(super) span: Span,
}

/// The outcome of a piece, once there is one.
type Outcome = Option<Result<Piece, Error>>;

struct Taken {
    number: u64,
    outcome: watch::Receiver<Outcome>,
    at: Instant,
}

/// The latest piece of each job.
pub(super) struct Steps {
    core: Arc<Core>,
    taken: Mutex<HashMap<String, Taken>>,
}

impl Steps {
    pub(super) fn new(core: Arc<Core>) -> Self {
        Self {
            core,
            taken: Mutex::default(),
        }
    }

    /// Does a piece, unless it was done or is being done; `None` while it lasts.
    pub(super) async fn take(&self, step: (Step, JobMore)) -> Result<Option<Piece>, Error> {
        let mut outcome = self.outcome(step);
        let ready = outcome.wait_for(Option::is_some);
        match tokio::time::timeout(WAIT, ready).await {
            Ok(Ok(outcome)) => outcome.clone().transpose(),
            // The node is ending.
            Ok(Err(_)) | Err(_) => Ok(None),
        }
    }

    fn outcome(&self, (step, more): (Step, JobMore)) -> watch::Receiver<Outcome> {
        let mut taken = self.lock();
        // I9: what nobody asks for any more is forgotten.
        taken.retain(|_, one| one.at.elapsed() < KEPT || one.outcome.borrow().is_none());
        // What has failed has changed nothing, and is tried anew.
        let has_failed = |one: &Taken| matches!(&*one.outcome.borrow(), Some(Err(_)));
        if let Some(one) = taken.get_mut(&step.job)
            && one.number == step.number
            && !has_failed(one)
        {
            one.at = Instant::now();
            return one.outcome.clone();
        }
        let (done, outcome) = watch::channel(None);
        let one = Taken {
            number: step.number,
            outcome: outcome.clone(),
            at: Instant::now(),
        };
        taken.insert(step.job.clone(), one);
        let (core, ending) = (self.core.clone(), self.core.tasks.cancelled().clone());
        // It is not the asker's: a piece is done to its end though nobody waits for it.
        self.core.tasks.spawn("piece of a job", async move {
            tokio::select! {
                result = work(&core, &step, &more) => drop(done.send(Some(result))),
                () = ending.cancelled() => {}
            }
        });
        outcome
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, Taken>> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn work(core: &Core, step: &Step, more: &JobMore) -> Result<Piece, Error> {
    let change = step.action.map(|action| match action {
        JobAction::Replay => Change::Replay,
        JobAction::Discard => Change::Discard,
    });
    let is_elsewhere = core.runs_elsewhere(&step.workflow).await;
    let place = core.letters.place_to_change(&step.workflow, is_elsewhere);
    piece(place, &step.which, (change, more), step.span).await
}
