//! Tracks which sinks are attached to the dispatcher, and how far it has claimed messages.

use super::SinkWork;
use crate::{graph::SinkSet, primitives::mutex::Mutex};

/// How a sink gets its work.
enum SinkAttachment {
    /// The dispatcher feeds the sink.
    Attached,
    /// The sink reads the buffer on its own. If it has just started to lag, this holds the work
    /// that did not fit into its queue.
    Lagging(Option<Box<SinkWork>>),
}

/// State shared by the dispatcher and all sink feeds.
pub(crate) struct DispatcherMembership {
    state: Mutex<MembershipState>,
}

struct MembershipState {
    sinks: Vec<SinkAttachment>,
    // The dispatcher has claimed everything below this sequence number.
    claimed: u64,
    // Whether the dispatcher has reached the end of the buffer, as opposed to being canceled.
    is_complete: bool,
}

impl DispatcherMembership {
    /// Starts at `claimed`. A sink whose cursor is behind that starts as lagging.
    pub(crate) fn new(cursors: &[u64], claimed: u64) -> Self {
        let attachment = |cursor: &u64| {
            if *cursor < claimed {
                SinkAttachment::Lagging(None)
            } else {
                SinkAttachment::Attached
            }
        };
        let sinks = cursors.iter().map(attachment).collect();
        Self {
            state: Mutex::new(MembershipState {
                sinks,
                claimed,
                is_complete: false,
            }),
        }
    }

    pub(crate) fn claimed(&self) -> u64 {
        self.state.lock().claimed
    }

    /// Records that the dispatcher has handed out all work.
    pub(crate) fn mark_complete(&self) {
        self.state.lock().is_complete = true;
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.state.lock().is_complete
    }

    /// Claims everything below `next` and returns the sinks that are currently attached.
    pub(crate) fn claim(&self, next: u64) -> SinkSet {
        let mut state = self.state.lock();
        state.claimed = next;
        SinkSet::all(state.sinks.len())
            .filter(|sink| matches!(state.sinks[sink], SinkAttachment::Attached))
    }

    /// Marks a sink as lagging, keeping the work that did not fit into its queue.
    pub(crate) fn detach(&self, sink: usize, work: SinkWork) {
        if let Some(attachment) = self.state.lock().sinks.get_mut(sink) {
            *attachment = SinkAttachment::Lagging(Some(Box::new(work)));
        }
    }

    /// Marks a sink as lagging, so that it reads the buffer on its own.
    pub(crate) fn mark_lagging(&self, sink: usize) {
        if let Some(attachment) = self.state.lock().sinks.get_mut(sink) {
            *attachment = SinkAttachment::Lagging(None);
        }
    }

    /// Takes the work that a lagging sink left behind, if any.
    pub(crate) fn take_overflow(&self, sink: usize) -> Option<SinkWork> {
        match self.state.lock().sinks.get_mut(sink)? {
            SinkAttachment::Lagging(overflow) => overflow.take().map(|work| *work),
            SinkAttachment::Attached => None,
        }
    }

    /// Reattaches a sink that has caught up to `next`, unless the dispatcher has claimed more.
    /// Returns whether the sink is now attached.
    pub(crate) fn try_attach(&self, sink: usize, next: u64) -> bool {
        let mut state = self.state.lock();
        let caught_up = next == state.claimed;
        if let (true, Some(attachment)) = (caught_up, state.sinks.get_mut(sink)) {
            *attachment = SinkAttachment::Attached;
        }
        caught_up
    }
}
