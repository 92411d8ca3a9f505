//! Evaluates chunks of the buffer: graph, replay targets, and dead letters of failing nodes.

mod asking;
mod guarded;
mod notes;

use std::{sync::Arc, time::Instant};

use hermod_sdk::{Position, Record, Text};
use prometheus::IntCounter;

use super::{
    failures::{FailedMessage, FailureRecorder},
    preparation::{prepare, prepare_encoders},
};
use crate::{
    buffer::Entry,
    compute::ComputePool,
    crash_guard::CrashWatch,
    dead_letter::DeadLetters,
    envelope::{Replay, ReplayOf, Target},
    graph::{Evaluated, SinkSet},
    metrics::Metrics,
    panics,
    pass::{TURN, Together, Transactions, Version, Versions, Work},
    progress::Progress,
    source_position,
    status::Board,
    stop::Stop,
    tally::Counting,
    tap::{Look, Tapped, Taps},
};
use notes::Notes;

/// I9: output after which a chunk ends early. Steps can turn a MiB of small messages into gigabytes.
const OUTPUT_BYTES_MAX: usize = 32 << 20;

/// What a chunk of the buffer became.
pub(crate) struct Chunk {
    /// Records by sink.
    pub(crate) records: Vec<Vec<Record>>,
    pub(crate) next: u64,
    pub(crate) position: Option<Position>,
    pub(crate) together: Together,
    /// Entries that were not evaluated because the output had reached [`OUTPUT_BYTES_MAX`].
    pub(crate) rest: Vec<Entry>,
}

impl Chunk {
    /// Returns what each sink has to write.
    pub(crate) fn into_work(self) -> Vec<Work> {
        let Self {
            records,
            next,
            position,
            together,
            ..
        } = self;
        let work = records.into_iter().map(|records| Work {
            records,
            next,
            position: position.clone(),
            together: together.clone(),
            lost: None,
        });
        work.collect()
    }
}

/// One per pass and one per sink that lags.
pub(crate) struct Evaluator {
    /// Absent while it is on a compute thread.
    graph: Option<Box<GraphEvaluator>>,
    /// Absent if the graph only leads messages to sinks.
    compute: Option<Arc<ComputePool>>,
    is_busy: bool,
    failures: FailureRecorder,
}

/// The part of an evaluator that runs the steps. It writes nothing to the log, since it may outlast its workflow by one message.
struct GraphEvaluator {
    versions: Versions,
    only_replays: bool,
    transactions: Transactions,
    sinks: Arc<[Text]>,
    crash_watch: Option<CrashWatch>,
    board: Board,
    metrics: Metrics,
    workflow: Text,
    filtered: IntCounter,
    taps: Arc<Taps>,
    // Only the shared pass counts messages as such; a sink that catches up sees them a second time.
    counts: bool,
    out: Evaluated,
    counting: Counting,
    looks: Vec<Look>,
    notes: Notes,
}

/// What a chunk's messages have become so far.
struct Into<'a> {
    /// By sink.
    records: &'a mut [Vec<Record>],
    failures: &'a mut Vec<FailedMessage>,
}

/// Adds up the size of records as they are appended.
#[derive(Default)]
struct OutputMeter {
    /// By sink: how many records are counted.
    counted: Vec<usize>,
    bytes: usize,
}

impl OutputMeter {
    fn is_full(&mut self, records: &[Vec<Record>]) -> bool {
        self.counted.resize(records.len(), 0);
        for (records, counted) in records.iter().zip(&mut self.counted) {
            let sizes = records[*counted..].iter().map(|it| it.message.size());
            self.bytes += sizes.sum::<usize>();
            *counted = records.len();
        }
        self.bytes >= OUTPUT_BYTES_MAX
    }
}

/// What evaluators of one workflow share.
#[derive(Clone)]
pub(crate) struct EvaluatorContext {
    pub(crate) versions: Versions,
    /// Whether messages that are no replayed dead letters are passed over: the source has them.
    pub(crate) only_replays: bool,
    pub(crate) transactions: Transactions,
    pub(crate) sinks: Arc<[Text]>,
    pub(crate) dead_letters: Option<DeadLetters>,
    pub(crate) board: Board,
    pub(crate) metrics: Metrics,
    pub(crate) workflow: Text,
    pub(crate) source: Text,
    pub(crate) taps: Arc<Taps>,
    pub(crate) progress: Arc<Progress>,
    pub(crate) compute: Arc<ComputePool>,
    pub(crate) crash_watch: Option<CrashWatch>,
}

impl Evaluator {
    pub(crate) fn new(cx: EvaluatorContext, counts: bool) -> Self {
        Self {
            compute: cx.versions.computes().then(|| cx.compute.clone()),
            is_busy: false,
            failures: FailureRecorder::new(&cx),
            graph: Some(Box::new(GraphEvaluator::new(cx, counts))),
        }
    }

    /// Returns how many of the first entries are evaluated together.
    pub(crate) fn together(&self, entries: &[Entry]) -> usize {
        let graph = self.graph.as_ref();
        graph.map_or(entries.len(), |graph| graph.together(entries))
    }

    /// Evaluates entries for the sinks of `only`; dead letters of failing nodes are on disk on return.
    ///
    /// Not cancel-safe: a caller that gives up must stop for good.
    pub(crate) async fn evaluate(
        &mut self,
        entries: Vec<Entry>,
        only: SinkSet,
    ) -> Result<Chunk, Stop> {
        let interrupted = || Stop::failed("an earlier evaluation of the steps was interrupted");
        let mut graph = self.graph.take().ok_or_else(interrupted)?;
        let evaluation = async move {
            let evaluated = graph.evaluate(entries, only).await;
            (graph, evaluated)
        };
        let (graph, evaluated) = match &self.compute {
            // I13: nobody knows in advance what a message will cost, so no step runs on the runtime's threads.
            Some(pool) => pool.run(Box::pin(evaluation), &mut self.is_busy).await?,
            None => evaluation.await,
        };
        self.graph = Some(graph);
        let (chunk, failures) = evaluated?;
        self.failures.record(failures).await?;
        Ok(chunk)
    }
}

impl GraphEvaluator {
    fn new(cx: EvaluatorContext, counts: bool) -> Self {
        Self {
            filtered: cx.metrics.filtered.with_label_values(&[&*cx.workflow]),
            crash_watch: cx.crash_watch.filter(|_| cx.versions.computes()),
            versions: cx.versions,
            only_replays: cx.only_replays,
            transactions: cx.transactions,
            sinks: cx.sinks,
            board: cx.board,
            metrics: cx.metrics,
            workflow: cx.workflow,
            taps: cx.taps,
            counts,
            out: Evaluated::default(),
            counting: Counting::default(),
            looks: Vec::new(),
            notes: Notes::default(),
        }
    }

    /// Returns how many of the first entries are evaluated together: one that is packed may hold far more than it takes, and goes
    /// by itself (I9).
    fn together(&self, entries: &[Entry]) -> usize {
        let is_packed = |entry: &Entry| {
            let version = self.versions.of(entry.seq);
            let decoder = version.and_then(|version| version.graph.decoder_of(&entry.message));
            let decoder = decoder.filter(|_| self.is_decoded(entry));
            decoder.is_some_and(|decoder| {
                panics::catch(|| decoder.is_packed(&entry.message)).unwrap_or(true)
            })
        };
        let first = entries.iter().position(is_packed);
        first.unwrap_or(entries.len()).max(1).min(entries.len())
    }

    /// Evaluates entries for the sinks of `only`.
    async fn evaluate(
        &mut self,
        entries: Vec<Entry>,
        only: SinkSet,
    ) -> Result<(Chunk, Vec<FailedMessage>), Stop> {
        let expected = |sink| usize::from(only.contains(sink)) * entries.len();
        let sinks = 0..self.sinks.len();
        let mut records: Vec<_> = sinks.map(expected).map(Vec::with_capacity).collect();
        let end = entries.last().map_or(0, |entry| entry.seq + 1);
        let computes = self.versions.computes();
        // Without steps the chunk cannot end early, so its position is known at once.
        let positions = entries.iter().filter_map(|it| it.message.position.as_ref());
        let mut position = source_position::behind(positions.filter(|_| !computes));
        let (mut together, mut output) = (Together::default(), OutputMeter::default());
        let mut failures = Vec::new();
        let mut turn = Instant::now();
        // A chunk is mostly of one version; its counts are added up before they are published.
        let mut present: Option<Arc<Version>> = None;
        let (mut entries, mut next) = (entries.into_iter(), end);
        while !(computes && output.is_full(&records))
            && let Some(entry) = entries.next()
        {
            next = entry.seq + 1;
            self.note_together(&entry, &mut together);
            if computes && let Some(later) = &entry.message.position {
                source_position::take(&mut position, later);
            }
            let Some(version) = self.versions.of(entry.seq) else {
                continue;
            };
            let version = match present.take() {
                Some(present) if Arc::ptr_eq(&present, version) => present,
                before => self.switch((before, version.clone()), only, end).await?,
            };
            if let Some(decoder) = version.graph.decoder_of(&entry.message)
                && self.is_decoded(&entry)
            {
                let shown = (&self.board, &self.workflow);
                prepare(decoder, &entry.message, shown).await?;
            }
            let mut into = Into {
                records: &mut records,
                failures: &mut failures,
            };
            let (behind, way) = (entries.as_slice(), (&*version, only));
            if let Some(key) = self.crash_key(&entry) {
                self.evaluate_guarded((entry, key), behind, way, &mut into)
                    .await?;
            } else if version.asks {
                self.evaluate_asking((entry, None), behind, way, &mut into)
                    .await?;
            } else {
                self.evaluate_one(entry, &version, only, &mut into);
            }
            if computes && turn.elapsed() > TURN {
                // Others have their turn, however long a program works on each message.
                tokio::task::yield_now().await;
                turn = Instant::now();
            }
            present = Some(version);
        }
        if let Some(version) = present.as_deref().filter(|_| next < end) {
            self.counting.release(&version.tally, next..end);
        }
        self.end(present.as_deref());
        self.out.facts.forget();
        let chunk = Chunk {
            records,
            next,
            position,
            together,
            rest: entries.collect(),
        };
        Ok((chunk, failures))
    }

    /// Goes from one version of the graph to another, for messages below `end`.
    async fn switch(
        &mut self,
        (before, version): (Option<Arc<Version>>, Arc<Version>),
        only: SinkSet,
        end: u64,
    ) -> Result<Arc<Version>, Stop> {
        self.end(before.as_deref());
        prepare_encoders(&version.graph, only, (&self.board, &self.workflow)).await?;
        self.begin(&version, only, end);
        Ok(version)
    }

    /// Notes what belongs together in a sink, too.
    fn note_together(&self, entry: &Entry, together: &mut Together) {
        if !self.transactions.are_known() {
            return;
        }
        // A replayed dead letter stands for itself.
        if entry.replay.is_none() && self.transactions.have(&entry.message) {
            together.note(entry.seq, entry.message.position.is_some());
        } else {
            together.note_other(entry.seq);
        }
    }

    /// Whether a message enters the graph as it came.
    fn is_decoded(&self, entry: &Entry) -> bool {
        match entry.replay.as_ref().map(|replay| &replay.target) {
            None => !self.only_replays,
            Some(Target::Decoder(_)) => true,
            Some(Target::Sinks(_) | Target::Graph(_)) => false,
        }
    }

    /// Returns whether an entry enters the graph as it came, and for which sinks it does so; nothing if it goes past it.
    fn way(&self, entry: &Entry, only: SinkSet) -> Option<(bool, SinkSet)> {
        match entry.replay.as_ref().map(|replay| &replay.target) {
            Some(Target::Sinks(_)) => None,
            Some(Target::Graph(names)) => Some((false, self.named(names, only))),
            Some(Target::Decoder(names)) => Some((true, self.named(names, only))),
            None => (!self.only_replays).then_some((true, only)),
        }
    }

    /// Evaluates an entry. Returns false if answers from elsewhere are missing: nothing has happened then, and it must come again.
    fn evaluate_one(
        &mut self,
        entry: Entry,
        version: &Version,
        only: SinkSet,
        into: &mut Into<'_>,
    ) -> bool {
        let way = self.way(&entry, only);
        let Entry {
            seq,
            message,
            replay,
        } = entry;
        let (target, of) = replay.map_or((None, None), |Replay { target, of }| (Some(target), of));
        if let Some(Target::Sinks(names)) = target {
            for (sink, into) in into.records.iter_mut().enumerate() {
                if only.contains(sink) && names.contains(&self.sinks[sink]) {
                    into.push(Record {
                        seq,
                        message: message.clone(),
                    });
                }
            }
        }
        let Some((is_raw, only)) = way else {
            return true;
        };
        let (graph, out, counting) = (&version.graph, &mut self.out, &mut self.counting);
        counting.seq = seq;
        if self.looks.is_empty() && !version.asks {
            if let Some(sink) = graph.pass(&message, only, counting) {
                if let Some(into) = into.records.get_mut(sink) {
                    into.push(Record { seq, message });
                }
                return true;
            }
            graph.enter((message, is_raw), only, out, counting);
        } else {
            let entered = &message.clone();
            let tapped = &mut Tapped {
                counting,
                looks: &mut self.looks,
                entered,
            };
            if version.asks {
                let (notes, filtered) = (&mut self.notes, out.filtered);
                notes.keeps_messages = !tapped.looks.is_empty();
                graph.enter((message, is_raw), only, out, notes);
                if out.facts.are_short() {
                    notes.forget();
                    out.undo(filtered);
                    return false;
                }
                notes.tell(entered, tapped);
            } else {
                graph.enter((message, is_raw), only, out, tapped);
            }
        }
        for (messages, into) in self.out.to.iter_mut().zip(into.records.iter_mut()) {
            into.extend(messages.drain(..).map(|message| Record { seq, message }));
        }
        self.take_failures(seq, of, into);
        true
    }

    fn take_failures(&mut self, seq: u64, replay_of: Option<ReplayOf>, into: &mut Into<'_>) {
        let failures = self.out.failures.drain(..).map(|failure| FailedMessage {
            seq,
            failure,
            replay_of,
        });
        into.failures.extend(failures);
    }

    fn named(&self, names: &[Text], only: SinkSet) -> SinkSet {
        let mut set = SinkSet::default();
        for (sink, name) in self.sinks.iter().enumerate() {
            if only.contains(sink) && names.contains(name) {
                set.insert(sink);
            }
        }
        set
    }

    /// Begins with messages of a version, all below `end`.
    fn begin(&mut self, version: &Version, only: SinkSet, end: u64) {
        let Version { graph, tally, .. } = version;
        self.counting.begin((graph, tally), only, end);
        self.looks = self.taps.looks(graph);
    }

    /// Publishes what was counted and seen since the beginning.
    fn end(&mut self, version: Option<&Version>) {
        let Some(Version { graph, tally, .. }) = version else {
            return;
        };
        self.looks.drain(..).for_each(Look::end);
        if self.counts {
            self.filtered.inc_by(self.out.filtered);
        }
        self.out.clear();
        let (metrics, workflow) = (&self.metrics, &*self.workflow);
        self.counting.end(tally, |at, processed, errors| {
            let node = &graph.nodes()[at];
            let labels = [workflow, &*node.id, node.kind];
            metrics
                .node_processed
                .with_label_values(&labels)
                .inc_by(processed);
            if errors > 0 {
                metrics
                    .node_errors
                    .with_label_values(&labels)
                    .inc_by(errors);
            }
        });
    }
}
