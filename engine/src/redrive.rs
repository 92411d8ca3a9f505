//! Dead letters that are put back by themselves: at the start of a workflow, after an outage, and behind others of their key.

mod queue;

use std::{
    collections::BTreeSet,
    mem,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use hermod_sdk::{ErrorKind, Policy, Text};
use hermod_wal::AppendError;
use tokio::{sync::Notify, time::Instant};
use tokio_util::sync::CancellationToken;

use crate::{
    backoff::Backoff,
    dead_letter::{
        APPROVAL, DeadLetter, DeadLetterError, DeadLetters, Fate, QUARANTINED, QUARANTINED_REPLAY,
    },
    document::WorkflowPlan,
    engine::Workflow,
    log::LogError,
    stop::Stop,
};

pub(crate) use queue::Queue;

/// Dead letters that are put back in one write, and read at once.
const CHUNK: usize = 256;

/// So long after its start a workflow lets pushed messages wait for letters that go first.
const PUSH_WAIT: Duration = Duration::from_secs(5);

/// How often is looked for letters that wait no longer.
const LOOK: Duration = Duration::from_millis(200);

/// First and longest wait between two questions to a sink that was given up.
const ASK: Duration = Duration::from_secs(1);
const ASK_MAX: Duration = Duration::from_mins(1);

/// After this time an outage is a reason to try letters again that a sink has refused.
const REFUSED_AGAIN: Duration = Duration::from_mins(1);

/// What the other parts of a workflow know of it.
pub(crate) struct Recovery {
    is_on: bool,
    since: Instant,
    /// Cancelled once it is known which keys have open dead letters: sinks begin then.
    known: CancellationToken,
    /// Cancelled once what goes first is in the buffer: the source begins then.
    begun: CancellationToken,
    outages: Mutex<Outages>,
    notify: Notify,
}

/// Sinks that were away.
#[derive(Default)]
struct Outages {
    /// Those that have dead letters for that reason, until it is over.
    given_up: BTreeSet<Text>,
    /// Those that answer again.
    over: BTreeSet<Text>,
}

impl Recovery {
    /// Makes one for a workflow, which without such settings has nothing to wait for.
    pub(crate) fn new(is_on: bool) -> Self {
        let recovery = Self {
            is_on,
            since: Instant::now(),
            known: CancellationToken::new(),
            begun: CancellationToken::new(),
            outages: Mutex::default(),
            notify: Notify::new(),
        };
        if !is_on {
            recovery.known.cancel();
            recovery.begun.cancel();
        }
        recovery
    }

    /// Waits until a sink may begin.
    pub(crate) async fn known(&self) {
        self.known.cancelled().await;
    }

    /// Waits until the source may begin.
    pub(crate) async fn begun(&self) {
        self.begun.cancelled().await;
    }

    /// Waits until pushed messages may come in: behind the letters that go first, but never for long.
    pub(crate) async fn went_first(&self) {
        if !self.begun.is_cancelled() {
            let until = self.since + PUSH_WAIT;
            drop(tokio::time::timeout_at(until, self.begun()).await);
        }
    }

    /// Notes that messages became dead letters because their sink was away.
    pub(crate) fn gave_up(&self, sink: &Text) {
        if self.is_on {
            self.lock().given_up.insert(sink.clone());
        }
    }

    /// Notes that an outage of a sink is over.
    pub(crate) fn is_over(&self, sink: &Text) {
        if self.is_on {
            self.lock().over.insert(sink.clone());
            self.notify.notify_one();
        }
    }

    fn lock(&self) -> MutexGuard<'_, Outages> {
        self.outages.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The part of a workflow that puts dead letters back.
pub(crate) struct Redrive {
    workflow: Workflow,
    letters: DeadLetters,
    queue: Option<Arc<Queue>>,
}

impl Redrive {
    /// Makes the part, if the workflow has it.
    pub(crate) fn new(workflow: Workflow, queue: Option<Arc<Queue>>) -> Option<Self> {
        let letters = workflow.dead_letters()?;
        workflow.recovery().is_on.then_some(Self {
            workflow,
            letters,
            queue,
        })
    }

    fn plan(&self) -> &WorkflowPlan {
        self.workflow.plan()
    }

    /// Runs until it is dropped.
    pub(crate) async fn run(self) -> Result<(), Stop> {
        let recovery = self.workflow.recovery();
        let sinks = self.plan().sinks.iter();
        let orders = sinks.map(|sink| (sink.id.clone(), sink.factory.terms().order));
        self.letters.lines().begin(self.workflow.epoch(), orders);
        let goes_first = self.plan().prioritizes_dead_letters();
        if let Some(queue) = self.queue.as_ref().filter(|_| goes_first) {
            queue.take_over().await?;
        }
        let (mut from, end) = self.letters.bounds();
        while let Some(letters) = self.next(&mut from, end)? {
            self.letters.lines().know(&letters);
            tokio::task::yield_now().await;
        }
        recovery.known.cancel();
        // An outage may have ended while nothing ran.
        let count = self
            .put_back(end, |letter| goes_first || is_of_outage(letter))
            .await?;
        if goes_first || count > 0 {
            tracing::info!(workflow = %self.plan().id, count, "dead letters go first");
        }
        recovery.begun.cancel();
        let mut refused_at = Instant::now();
        let mut backoff = Backoff::new(ASK, ASK_MAX);
        let mut ask_at = Instant::now() + backoff.next_delay();
        loop {
            tokio::select! {
                () = recovery.notify.notified() => {
                    let all = goes_first && refused_at.elapsed() >= REFUSED_AGAIN;
                    if all {
                        refused_at = Instant::now();
                    }
                    self.after_outages(all).await?;
                }
                () = tokio::time::sleep(LOOK) => self.release().await?,
            }
            if recovery.lock().given_up.is_empty() {
                backoff.reset();
                ask_at = Instant::now() + backoff.next_delay();
            } else if Instant::now() >= ask_at {
                self.ask_sinks().await;
                ask_at = Instant::now() + backoff.next_delay();
            }
        }
    }

    /// Puts letters back whose sinks answer again: those of the outage, or `all`.
    async fn after_outages(&self, all: bool) -> Result<(), Stop> {
        let sinks = {
            let mut outages = self.workflow.recovery().lock();
            let over = mem::take(&mut outages.over);
            let has_letters = over.iter().any(|sink| outages.given_up.contains(sink));
            outages.given_up.retain(|sink| !over.contains(sink));
            if !all && !has_letters {
                return Ok(());
            }
            over
        };
        let (_, end) = self.letters.bounds();
        let count = self.put_back(end, |letter| {
            let is_back = letter.sinks.iter().any(|sink| sinks.contains(sink));
            is_back && (all || is_of_outage(letter))
        });
        let count = count.await?;
        if count > 0 {
            tracing::info!(workflow = %self.plan().id, count, "an outage is over; its dead letters are put back");
        }
        Ok(())
    }

    /// Asks sinks that were given up whether they are back: where all that comes waits for dead letters, nothing is written that
    /// would tell.
    async fn ask_sinks(&self) {
        let recovery = self.workflow.recovery();
        let away = recovery.lock().given_up.clone();
        for sink in self
            .plan()
            .sinks
            .iter()
            .filter(|sink| away.contains(&sink.id))
        {
            let answer = tokio::time::timeout(ASK_MAX, sink.factory.probe()).await;
            if matches!(answer, Ok(Ok(()))) {
                recovery.is_over(&sink.id);
            }
        }
    }

    /// Puts letters back that waited for others of their key.
    async fn release(&self) -> Result<(), Stop> {
        if self.letters.lines().is_idle() {
            return Ok(());
        }
        let status = self.workflow.status();
        let passed = |id: &str| {
            let mut sinks = status.sinks.iter();
            sinks
                .find(|sink| *sink.id == *id)
                .map_or(0, |sink| sink.next)
        };
        let released = self.letters.lines().released(passed);
        for seqs in released.chunks(CHUNK) {
            self.again(seqs.to_vec()).await?;
        }
        Ok(())
    }

    /// Puts the open letters below `end` back that are wanted, and returns how many. What fails again lies behind `end`.
    async fn put_back(&self, end: u64, wanted: impl Fn(&DeadLetter) -> bool) -> Result<u64, Stop> {
        let (mut from, _) = self.letters.bounds();
        let mut count = 0;
        while let Some(mut letters) = self.next(&mut from, end)? {
            letters.retain(&wanted);
            letters.sort_by_key(|letter| (letter.first_ms(), letter.seq));
            let seqs = letters.iter().map(|letter| letter.seq).collect();
            count += self.again(seqs).await?;
        }
        Ok(count)
    }

    /// Returns the next open letters from `from` on and below `end` that have something to put back, and a sink to go to;
    /// `None` behind the last.
    fn next(&self, from: &mut u64, end: u64) -> Result<Option<Vec<DeadLetter>>, Stop> {
        let has_sink = |letter: &DeadLetter| {
            let mut sinks = self.plan().sinks.iter();
            sinks.any(|sink| letter.sinks.contains(&sink.id))
        };
        while *from < end {
            let mut letters = match self.letters.list(*from, CHUNK) {
                Ok(letters) => letters,
                Err(DeadLetterError::Damaged { seq, reason }) => {
                    tracing::error!(workflow = %self.plan().id, seq, reason, "a dead letter cannot be read");
                    *from = seq.max(*from) + 1;
                    continue;
                }
                Err(error) => return Err(Stop::failed(error.to_string())),
            };
            let Some(last) = letters.last() else { break };
            *from = last.seq + 1;
            letters.retain(|letter| {
                let is_open = letter.seq < end && letter.state == Fate::Open;
                // I13: a quarantined message would crash the process again.
                let is_held = [APPROVAL, QUARANTINED, QUARANTINED_REPLAY].contains(&&*letter.kind);
                is_open && !is_held && !letter.is_lost() && has_sink(letter)
            });
            if !letters.is_empty() {
                return Ok(Some(letters));
            }
        }
        Ok(None)
    }

    /// Puts letters back, in parts where they are too many for one write.
    async fn again(&self, seqs: Vec<u64>) -> Result<u64, Stop> {
        let (mut count, mut parts) = (0, vec![seqs]);
        while let Some(mut part) = parts.pop() {
            match self.put_back_whole(&mut part).await? {
                Some(some) => count += some,
                None if part.len() > 1 => {
                    let second = part.split_off(part.len() / 2);
                    parts.push(second);
                    parts.push(part);
                }
                None => tracing::error!(
                    workflow = %self.plan().id, letters = ?part,
                    "a dead letter is too large to be put back; correct or discard it"
                ),
            }
        }
        Ok(count)
    }

    /// Puts letters back in one write, without those that people have closed meanwhile; waits while the log is full (I8). Returns
    /// `None` where they are too large for that.
    async fn put_back_whole(&self, seqs: &mut Vec<u64>) -> Result<Option<u64>, Stop> {
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(10));
        while !seqs.is_empty() {
            match self.workflow.replay(seqs).await {
                Ok(count) => return Ok(Some(count)),
                Err(DeadLetterError::Log(LogError::Failed(AppendError::TooLarge { .. }))) => {
                    return Ok(None);
                }
                Err(
                    DeadLetterError::Closed { seq }
                    | DeadLetterError::Missing { seq, .. }
                    | DeadLetterError::Lost { seq }
                    | DeadLetterError::NoSink { seq, .. }
                    | DeadLetterError::Damaged { seq, .. },
                ) => seqs.retain(|other| *other != seq),
                Err(DeadLetterError::Log(LogError::Full(error))) => {
                    tracing::warn!(workflow = %self.plan().id, %error, "dead letters wait for room");
                    tokio::time::sleep(backoff.next_delay()).await;
                }
                Err(DeadLetterError::NeedsRunning { .. }) => break,
                Err(error @ DeadLetterError::Log(_)) => {
                    return Err(Stop::failed(error.to_string()));
                }
            }
        }
        Ok(Some(0))
    }
}

/// Whether a letter is one only because its sink was away.
fn is_of_outage(letter: &DeadLetter) -> bool {
    let mut pauses = ErrorKind::ALL
        .iter()
        .filter(|kind| kind.policy() == Policy::Pause);
    pauses.any(|kind| *letter.kind == *kind.name())
}
