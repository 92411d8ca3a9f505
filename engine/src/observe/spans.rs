//! Tracing spans for a message's ingest and its delivery to each sink.
//!
//! No spans are created until a collector is attached. A message is traced if its sender sampled
//! it, or by random sampling.

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use hermod_sdk::{Message, Text, TraceContext};
use tokio::sync::mpsc;

/// The operation that a span describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SpanKind {
    /// A message was ingested.
    Receive,
    /// A message was written to a sink.
    Deliver,
}

/// A span in a message's trace.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct MessageSpan {
    /// The operation that the span describes.
    pub kind: SpanKind,
    /// Trace and span IDs.
    pub context: TraceContext,
    /// ID of the parent span.
    pub parent: Option<[u8; 8]>,
    /// ID of the workflow.
    pub workflow: Text,
    /// The sink that the message was written to.
    pub sink: Option<Text>,
    /// ID of the message.
    pub message: Text,
    /// Start time.
    pub began: SystemTime,
    /// End time.
    pub ended: SystemTime,
    /// Why the sink rejected the message.
    pub error: Option<String>,
}

/// Records spans for a collector. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub struct SpanRecorder(Arc<SpanRecorderInner>);

#[derive(Debug, Default)]
struct SpanRecorderInner {
    collector: OnceLock<SpanCollector>,
    dropped: AtomicU64,
}

#[derive(Debug)]
struct SpanCollector {
    spans: mpsc::Sender<MessageSpan>,
    /// Fraction of messages without a trace context that are traced.
    sample_rate: f64,
}

impl SpanRecorder {
    /// Attaches a collector, at most once per engine. Spans that do not fit into its queue are
    /// dropped.
    pub fn collect(
        &self,
        sample_rate: f64,
        capacity: usize,
    ) -> Option<mpsc::Receiver<MessageSpan>> {
        let (spans, receiver) = mpsc::channel(capacity);
        let collector = SpanCollector { spans, sample_rate };
        self.0.collector.set(collector).ok()?;
        Some(receiver)
    }

    /// Returns the number of spans dropped because the queue was full.
    pub fn dropped(&self) -> u64 {
        self.0.dropped.load(Ordering::Relaxed)
    }

    fn collector(&self) -> Option<&SpanCollector> {
        self.0.collector.get()
    }

    /// Records the ingest of a message, and propagates the new trace context in its headers.
    pub(crate) fn received(&self, workflow: &Text, message: &mut Message) {
        let Some(collector) = self.collector() else {
            return;
        };
        let parent_context = TraceContext::of(message);
        let trace = match parent_context {
            Some(parent_context) if parent_context.is_sampled() => parent_context.trace,
            None if rand::random::<f64>() < collector.sample_rate => rand::random(),
            Some(_) | None => return,
        };
        let context = TraceContext::new(trace, rand::random(), 1);
        message.set_header(TraceContext::HEADER, context.to_string());
        let now = SystemTime::now();
        self.emit(MessageSpan {
            kind: SpanKind::Receive,
            context,
            parent: parent_context.map(|parent_context| parent_context.span),
            workflow: workflow.clone(),
            sink: None,
            message: message.id.clone(),
            began: now,
            ended: now,
            error: None,
        });
    }

    /// Records the outcome and duration of writing a message to a sink.
    pub(crate) fn delivered(
        &self,
        workflow: &Text,
        sink: &Text,
        message: &Message,
        duration: Duration,
        error: Option<&str>,
    ) {
        if self.collector().is_none() {
            return;
        }
        let Some(parent_context) = TraceContext::of(message).filter(TraceContext::is_sampled)
        else {
            return;
        };
        let ended = SystemTime::now();
        self.emit(MessageSpan {
            kind: SpanKind::Deliver,
            context: TraceContext::new(parent_context.trace, rand::random(), 1),
            parent: Some(parent_context.span),
            workflow: workflow.clone(),
            sink: Some(sink.clone()),
            message: message.id.clone(),
            began: ended.checked_sub(duration).unwrap_or(UNIX_EPOCH),
            ended,
            error: error.map(str::to_owned),
        });
    }

    /// Returns whether a collector is attached.
    pub(crate) fn is_enabled(&self) -> bool {
        self.collector().is_some()
    }

    /// Never blocks, so that a slow collector cannot delay messages.
    fn emit(&self, span: MessageSpan) {
        let collector = self.collector();
        if collector.is_some_and(|collector| collector.spans.try_send(span).is_err()) {
            self.0.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TRACEPARENT_PREFIX: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-0";

    #[test]
    fn trace_propagates_from_sender_to_sink() {
        let (spans, workflow) = (SpanRecorder::default(), Text::from_static("w"));
        let mut message =
            Message::new("m", "").with_header("traceparent", format!("{TRACEPARENT_PREFIX}1"));
        let original = message.clone();
        spans.received(&workflow, &mut message);
        assert_eq!(message, original, "tracing is disabled");
        let mut receiver = spans.collect(0.0, 8).unwrap();
        spans.received(&workflow, &mut message);
        let duration = Duration::from_millis(5);
        spans.delivered(&workflow, &"s".into(), &message, duration, Some("no"));
        let ingested = receiver.try_recv().unwrap();
        let delivered = receiver.try_recv().unwrap();
        assert_eq!(
            ingested.parent,
            TraceContext::parse(&format!("{TRACEPARENT_PREFIX}1"))
                .map(|parent_context| parent_context.span)
        );
        assert_eq!(delivered.parent, Some(ingested.context.span));
        assert_eq!(delivered.context.trace, ingested.context.trace);
        assert_eq!(TraceContext::of(&message), Some(ingested.context));
        assert_eq!(message.headers().len(), 1);
    }

    #[test]
    fn i9_skips_unsampled_messages_and_drops_overflow() {
        let (spans, workflow) = (SpanRecorder::default(), Text::from_static("w"));
        let mut receiver = spans.collect(1.0, 1).unwrap();
        let mut unsampled =
            Message::new("m", "").with_header("traceparent", format!("{TRACEPARENT_PREFIX}0"));
        spans.received(&workflow, &mut unsampled);
        assert!(receiver.try_recv().is_err());
        for _ in 0..3 {
            spans.received(&workflow, &mut Message::new("m", ""));
        }
        assert_eq!(spans.dropped(), 2);
    }
}
