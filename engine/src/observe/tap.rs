//! Live taps, which sample the messages that traverse an edge.
//!
//! Evaluators hand over only as many messages as a subscriber has capacity for and never wait.
//! Without subscribers, a chunk costs one atomic load. A subscriber drains its whole queue at once,
//! so the capacity also limits the rate: polling twice a second yields ten messages a second.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering::Relaxed},
};

use hermod_model::operations::MessagePreview;
use hermod_sdk::{Message, Text};
use memchr::memmem::Finder;

use super::counters::EvaluatorCounters;
use crate::{
    graph::{CompiledGraph, GraphObserver},
    primitives::{clock, mutex::Mutex},
};

/// Maximum number of messages queued per subscriber (I9).
const MESSAGES_MAX: usize = 5;

/// Maximum bytes queued per subscriber. The last message can exceed it (I9).
const BYTES_MAX: usize = 256 << 10;

/// Maximum bytes of a chunk to search per subscriber, which limits the overhead to about 1% of the
/// dispatcher's work.
const SEARCH_BYTES_MAX: usize = 64 << 10;

/// Maximum number of subscribers per workflow (I9).
const SUBSCRIBERS_MAX: usize = 8;

/// Reason why a tap cannot be opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TapError {
    /// The graph has no such edge.
    #[error("the running workflow has no such edge")]
    NoEdge,
    /// The workflow has stopped.
    #[error("the workflow has stopped")]
    Ended,
    /// The workflow has too many open taps.
    #[error("the workflow already has {SUBSCRIBERS_MAX} open taps. Close one and try again")]
    TooMany,
}

/// A subscription to the messages on an edge, which ends when dropped.
pub struct LiveTap {
    subscriber: Arc<TapSubscriber>,
    taps: Arc<TapRegistry>,
}

/// A sample of the messages that traversed the edge.
#[derive(Clone, Debug, Default)]
pub struct TapSample {
    /// Messages sampled since the last poll.
    pub messages: Vec<SampledEdgeMessage>,
    /// Number of messages since the tap was opened.
    pub seen: u64,
    /// Number of those messages that were not inspected or did not fit into the queue.
    pub dropped: u64,
}

/// A message that traversed the edge.
#[derive(Clone, Debug)]
pub struct SampledEdgeMessage {
    /// One-based index among the messages since the tap was opened.
    pub number: u64,
    /// Sequence number in the buffer, comparable with sink cursors.
    pub seq: u64,
    /// Time of sampling, in milliseconds since the Unix epoch.
    pub time_ms: i64,
    /// The message.
    pub message: MessagePreview,
    /// The message as it entered the graph, if a step has changed it since.
    pub entered: Option<MessagePreview>,
}

impl SampledEdgeMessage {
    /// Returns the size in bytes.
    fn size(&self) -> usize {
        let previews = std::iter::once(&self.message).chain(&self.entered);
        previews.map(|preview| preview.message.size()).sum()
    }
}

impl LiveTap {
    /// Takes the messages sampled since the last poll.
    pub fn take(&self) -> TapSample {
        let mut queue = self.subscriber.queue.lock();
        queue.bytes = 0;
        TapSample {
            messages: std::mem::take(&mut queue.messages),
            seen: queue.seen,
            dropped: queue.dropped,
        }
    }
}

impl Drop for LiveTap {
    fn drop(&mut self) {
        let mut subscribers = self.taps.subscribers.lock();
        subscribers.retain(|subscriber| !Arc::ptr_eq(subscriber, &self.subscriber));
        self.taps.count.store(subscribers.len(), Relaxed);
    }
}

struct TapSubscriber {
    edge: Text,
    contains: Option<Finder<'static>>,
    queue: Mutex<TapQueue>,
}

#[derive(Default)]
struct TapQueue {
    messages: Vec<SampledEdgeMessage>,
    bytes: usize,
    seen: u64,
    dropped: u64,
}

impl TapQueue {
    fn is_full(&self) -> bool {
        self.messages.len() >= MESSAGES_MAX || self.bytes >= BYTES_MAX
    }
}

impl TapSubscriber {
    /// Returns whether a message matches the filter, and the number of bytes searched.
    fn matches(&self, message: &Message) -> (bool, usize) {
        let Some(finder) = &self.contains else {
            return (true, 0);
        };
        let key = message.key.as_deref().unwrap_or_default();
        let head = message.payload.head(MessagePreview::BYTES_MAX);
        let is_match = [message.id.as_bytes(), key, &head]
            .iter()
            .any(|part| finder.find(part).is_some());
        (is_match, head.len())
    }
}

/// The tap subscribers of one workflow.
#[derive(Default)]
pub(crate) struct TapRegistry {
    /// Number of subscribers, readable without the lock.
    count: AtomicUsize,
    subscribers: Mutex<Vec<Arc<TapSubscriber>>>,
}

impl TapRegistry {
    /// Opens a tap on an edge, which must exist.
    pub(crate) fn open(
        self: &Arc<Self>,
        edge: &str,
        contains: Option<&str>,
    ) -> Result<LiveTap, TapError> {
        let subscriber = Arc::new(TapSubscriber {
            edge: edge.into(),
            contains: contains.map(|text| Finder::new(text).into_owned()),
            queue: Mutex::default(),
        });
        let mut subscribers = self.subscribers.lock();
        if subscribers.len() >= SUBSCRIBERS_MAX {
            return Err(TapError::TooMany);
        }
        subscribers.push(subscriber.clone());
        self.count.store(subscribers.len(), Relaxed);
        Ok(LiveTap {
            subscriber,
            taps: self.clone(),
        })
    }

    pub(crate) fn count(&self) -> usize {
        self.count.load(Relaxed)
    }

    /// Starts a session per subscriber for the next chunk. Costs nothing without subscribers.
    pub(crate) fn begin_chunk(&self, graph: &CompiledGraph) -> Vec<TapChunkSession> {
        if self.count() == 0 {
            return Vec::new();
        }
        let subscribers = self.subscribers.lock().clone();
        let sessions = subscribers.into_iter().filter_map(|subscriber| {
            let edge = graph.edges().iter().position(|id| *id == subscriber.edge)?;
            let queue = subscriber.queue.lock();
            let (messages, bytes) = (queue.messages.len(), queue.bytes);
            drop(queue);
            Some(TapChunkSession {
                subscriber,
                edge,
                samples: TapQueue {
                    bytes,
                    ..TapQueue::default()
                },
                already_queued: messages,
                searched: 0,
            })
        });
        sessions.collect()
    }
}

/// Collects a subscriber's samples for one chunk without locking.
pub(crate) struct TapChunkSession {
    subscriber: Arc<TapSubscriber>,
    edge: usize,
    samples: TapQueue,
    /// Number of messages already queued before this chunk.
    already_queued: usize,
    searched: usize,
}

impl TapChunkSession {
    fn observe(&mut self, seq: u64, original: &Message, message: &Message) {
        self.samples.seen += 1;
        let is_full = self.already_queued + self.samples.messages.len() >= MESSAGES_MAX
            || self.samples.bytes >= BYTES_MAX;
        if is_full || self.searched >= SEARCH_BYTES_MAX {
            self.samples.dropped += 1;
            return;
        }
        let (is_match, searched) = self.subscriber.matches(message);
        self.searched += searched;
        if is_match {
            let message = MessagePreview::of(message, MessagePreview::BYTES_MAX);
            let original = MessagePreview::of(original, MessagePreview::BYTES_MAX);
            let sample = SampledEdgeMessage {
                number: self.samples.seen,
                seq,
                time_ms: clock::now_ms(),
                entered: (original.message != message.message).then_some(original),
                message,
            };
            self.samples.bytes += sample.size();
            self.samples.messages.push(sample);
        }
    }

    /// Moves the samples to the subscriber's queue. Capacity is checked again, because another
    /// evaluator may have filled it.
    pub(crate) fn end(self) {
        let mut queue = self.subscriber.queue.lock();
        for mut sample in self.samples.messages {
            if queue.is_full() {
                queue.dropped += 1;
            } else {
                sample.number += queue.seen;
                queue.bytes += sample.size();
                queue.messages.push(sample);
            }
        }
        queue.seen += self.samples.seen;
        queue.dropped += self.samples.dropped;
    }
}

/// An observer that counts messages and feeds the taps on their edges.
pub(crate) struct TapObserver<'a> {
    pub(crate) counters: &'a mut EvaluatorCounters,
    pub(crate) sessions: &'a mut [TapChunkSession],
    /// The message as it entered the graph.
    pub(crate) original: &'a Message,
}

impl GraphObserver for TapObserver<'_> {
    fn on_input(&mut self, step: usize, message: &Message) {
        self.counters.on_input(step, message);
    }

    fn on_error(&mut self, step: usize, reason: &str) {
        self.counters.on_error(step, reason);
    }

    fn on_edge(&mut self, edge: usize, to: usize, message: &Message) {
        self.counters.on_edge(edge, to, message);
        if self.counters.is_first(to) {
            let sessions = self
                .sessions
                .iter_mut()
                .filter(|session| session.edge == edge);
            sessions.for_each(|session| session.observe(self.counters.seq, self.original, message));
        }
    }
}
