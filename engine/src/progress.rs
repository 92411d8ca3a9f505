//! How far each sink has come, and how far all of them have: the contiguous mark behind every
//! acknowledgement.

mod successes;

use std::{
    ops::Range,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use hermod_sdk::Position;
use prometheus::IntCounter;
use tokio::sync::{Notify, watch};

use crate::{buffer::Ring, source_position};
use successes::SuccessCounter;

/// Everything below `next` is confirmed, dead-lettered or filtered on purpose (I3).
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Mark {
    pub(crate) next: u64,
    /// Source position that this covers, where one is known.
    pub(crate) position: Option<Position>,
}

impl Mark {
    /// Takes a later mark in.
    pub(crate) fn follow(&mut self, later: Self) {
        self.next = later.next;
        match (&mut self.position, later.position) {
            (Some(known), Some(later)) => known.merge(&later),
            (known @ None, later) => *known = later,
            (Some(_), None) => {}
        }
    }
}

/// Cursors of all sinks of a workflow.
pub(crate) struct Progress {
    marks: Mutex<Marks>,
    low: watch::Sender<Mark>,
    moved: Notify,
    // Freed at once, without a detour over a task: intake waits for the room.
    ring: Option<Arc<Ring>>,
}

#[derive(Default)]
struct Marks {
    sinks: Vec<Passed>,
    /// A position that came without messages: it stands behind everything below its number.
    alone: Mark,
    successes: Option<SuccessCounter>,
}

/// How far one sink has come.
#[derive(Clone, Debug, Default)]
struct Passed {
    mark: Mark,
    /// Behind the messages that the mark's position is from.
    known: u64,
}

impl Marks {
    /// I3, I4: the mark of all is the lowest, so an acknowledgement never implies a later message.
    fn low(&self) -> Mark {
        let lowest = self.sinks.iter().min_by_key(|passed| passed.mark.next);
        let Passed { mut mark, known } = lowest.cloned().unwrap_or_default();
        if let Some(position) = &self.alone.position
            && (known..=mark.next).contains(&self.alone.next)
        {
            source_position::take(&mut mark.position, position);
        }
        mark
    }
}

impl Progress {
    /// Begins with each sink's cursor.
    pub(crate) fn new(cursors: &[u64], ring: Option<Arc<Ring>>) -> Self {
        let passed = |next: &u64| Passed {
            mark: Mark {
                next: *next,
                position: None,
            },
            known: 0,
        };
        let marks = Marks {
            sinks: cursors.iter().map(passed).collect(),
            alone: Mark::default(),
            successes: None,
        };
        let low = watch::Sender::new(marks.low());
        Self {
            marks: Mutex::new(marks),
            low,
            moved: Notify::new(),
            ring,
        }
    }

    /// Counts the messages that all sinks pass from now on, except those that are [excluded](Self::exclude).
    pub(crate) fn count_successes(&self, counter: IntCounter) {
        let mut marks = self.lock();
        let from = marks.low().next;
        marks.successes = Some(SuccessCounter::new(counter, from));
    }

    /// Notes that messages were not processed successfully. Call it before a cursor passes them.
    pub(crate) fn exclude(&self, messages: Range<u64>) {
        if let Some(successes) = &mut self.lock().successes {
            successes.exclude(messages);
        }
    }

    /// Moves a sink's cursor forward; what it passed must be safe already.
    pub(crate) fn advance(&self, sink: usize, mark: Mark) {
        let mut marks = self.lock();
        let Some(own) = marks.sinks.get_mut(sink) else {
            return;
        };
        debug_assert!(mark.next >= own.mark.next, "a cursor never moves back");
        if mark.position.is_some() {
            own.known = mark.next;
        }
        own.mark.follow(mark);
        let low = marks.low();
        if let Some(successes) = &mut marks.successes {
            successes.pass(low.next);
        }
        drop(marks);
        self.publish(low);
    }

    /// Takes a position that came without messages, behind everything below `next`: it holds once that is passed.
    pub(crate) fn follow(&self, next: u64, position: &Position) {
        let mut marks = self.lock();
        if marks.alone.next != next {
            // Messages stand between: for their parts the earlier one is old.
            marks.alone = Mark {
                next,
                position: None,
            };
        }
        source_position::take(&mut marks.alone.position, position);
        let low = marks.low();
        drop(marks);
        self.publish(low);
    }

    fn publish(&self, low: Mark) {
        let freed = low.next;
        self.low.send_if_modified(|current| {
            // Two sinks may come here out of turn; the mark of all only grows.
            let moved = low.next >= current.next && *current != low;
            if moved {
                *current = low;
            }
            moved
        });
        if let Some(ring) = &self.ring {
            ring.trim(freed);
        }
        self.moved.notify_one();
    }

    /// Waits until a cursor has moved since the last call.
    pub(crate) async fn moved(&self) {
        self.moved.notified().await;
    }

    /// Makes [`Progress::moved`] return once more.
    pub(crate) fn nudge(&self) {
        self.moved.notify_one();
    }

    /// Returns every sink's cursor.
    pub(crate) fn cursors(&self) -> Vec<u64> {
        let passed = |passed: &Passed| passed.mark.next;
        self.lock().sinks.iter().map(passed).collect()
    }

    /// Returns how far all sinks have come.
    pub(crate) fn low(&self) -> Mark {
        self.low.borrow().clone()
    }

    /// Waits until all sinks have passed everything below `next`.
    pub(crate) async fn passed(&self, next: u64) {
        let mut low = self.low.subscribe();
        // The sender lives as long as `self`, so the wait cannot fail.
        let _closed = low.wait_for(|mark| mark.next >= next).await.is_err();
    }

    fn lock(&self) -> MutexGuard<'_, Marks> {
        self.marks.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use hermod_sdk::TypedPosition;
    use serde::{Deserialize, Serialize};

    use super::*;

    #[test]
    fn i3_head_of_line_gap_holds_back_the_mark_of_all() {
        let progress = Progress::new(&[0, 0], None);
        progress.advance(
            0,
            Mark {
                next: 50,
                position: None,
            },
        );
        assert_eq!(progress.low().next, 0);
        progress.advance(
            1,
            Mark {
                next: 5,
                position: None,
            },
        );
        assert_eq!(progress.low().next, 5);
    }

    #[derive(Serialize, Deserialize)]
    struct At(u64);

    impl TypedPosition for At {
        const VERSION: u16 = 1;
        fn covers(&self, other: &Self) -> bool {
            self.0 >= other.0
        }
    }

    fn mark(next: u64, at: u64) -> Mark {
        Mark {
            next,
            position: Some(Position::encode(1, &At(at))),
        }
    }

    #[test]
    fn i2_a_position_without_messages_holds_once_what_came_before_it_is_passed() {
        let progress = Progress::new(&[0], None);
        progress.advance(0, mark(3, 30));
        progress.follow(5, &Position::encode(1, &At(60)));
        assert_eq!(progress.low(), mark(3, 30));
        progress.advance(0, mark(5, 50));
        assert_eq!(progress.low(), mark(5, 60));
        progress.advance(0, mark(6, 70));
        assert_eq!(progress.low(), mark(6, 70));
    }
}
