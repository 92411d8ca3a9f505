//! Buffers observer events until an evaluation is known to be final.

use hermod_sdk::Message;

use crate::graph::GraphObserver;

/// Records the events for a message, in order.
#[derive(Default)]
pub(super) struct DeferredObserver {
    events: Vec<DeferredEvent>,
    /// Whether the observer needs the messages that traverse each edge.
    pub(super) keeps_messages: bool,
}

enum DeferredEvent {
    Entered(usize),
    Failed(usize, String),
    Traversed(usize, usize, Option<Box<Message>>),
}

impl DeferredObserver {
    /// Discards all events, because the message will be evaluated again.
    pub(super) fn clear(&mut self) {
        self.events.clear();
    }

    /// Replays all events to an observer. `original` substitutes for messages that were not
    /// recorded.
    pub(super) fn replay(&mut self, original: &Message, observer: &mut impl GraphObserver) {
        for event in self.events.drain(..) {
            match event {
                DeferredEvent::Entered(step) => observer.on_input(step, original),
                DeferredEvent::Failed(step, reason) => observer.on_error(step, &reason),
                DeferredEvent::Traversed(edge, to, message) => {
                    observer.on_edge(edge, to, message.as_deref().unwrap_or(original));
                }
            }
        }
    }
}

impl GraphObserver for DeferredObserver {
    fn on_input(&mut self, step: usize, _: &Message) {
        self.events.push(DeferredEvent::Entered(step));
    }

    fn on_error(&mut self, step: usize, reason: &str) {
        self.events
            .push(DeferredEvent::Failed(step, reason.to_owned()));
    }

    fn on_edge(&mut self, edge: usize, to: usize, message: &Message) {
        let message = self.keeps_messages.then(|| Box::new(message.clone()));
        self.events
            .push(DeferredEvent::Traversed(edge, to, message));
    }
}
