//! Session windows, which grow and merge as events arrive.
//!
//! The sessions of a group never overlap, so an index by group and end finds an event's neighbors
//! with one seek. An emitted session stays in the index for one more gap: an event that belongs to
//! it is then late, instead of starting a second session that overlaps it.

use super::window::{Aggregations, GroupWindow, WINDOW, WindowContents};
use crate::graph::{
    operator::{EventTimeClock, OperatorContext, StateDecoder, StateEncoder},
    step::group::MessageGroup,
};

/// State key prefix of a list of all sessions of a group, as stored by versions before 0.3.0.
const SESSION_LIST: u8 = 17;

/// State key prefixes: the index, and the emitted sessions by their end.
const INDEX: u8 = 18;
const EMITTED: u8 = 19;

/// The session windows of a step.
pub(super) struct SessionWindows<'a> {
    pub(super) gap: i64,
    pub(super) aggregations: &'a Aggregations,
    pub(super) clock: &'a EventTimeClock,
}

impl SessionWindows<'_> {
    /// Adds a message to its group's session, merging any sessions that it bridges. Returns `false`
    /// if it is late.
    pub(super) fn add(
        &self,
        time_ms: i64,
        group: &MessageGroup,
        contents: &WindowContents,
        watermark: i64,
        cx: &mut OperatorContext<'_>,
    ) -> bool {
        self.adopt_listed(group, cx);
        let window = GroupWindow {
            start: time_ms,
            end: time_ms.saturating_add(self.gap),
            group: &group.key.0,
        };
        let neighbors = overlapping(window, cx);

        let is_inside = neighbors
            .first()
            .is_some_and(|session| session.start <= time_ms);
        if !is_inside && self.clock.deadline(window.end) <= watermark {
            return false;
        }
        for session in &neighbors {
            // Sessions are emitted between batches, but where a batch ends must not affect results.
            let deadline = self.clock.deadline(session.end);
            let is_due = deadline < watermark && deadline < self.clock.advance(cx);
            if is_due || cx.get(&session.key(WINDOW)).is_none() {
                return false;
            }
        }

        self.merge(window, &neighbors, contents, cx);
        true
    }

    fn merge(
        &self,
        mut window: GroupWindow<'_>,
        neighbors: &[GroupWindow<'_>],
        contents: &WindowContents,
        cx: &mut OperatorContext<'_>,
    ) {
        for session in neighbors {
            window.start = window.start.min(session.start);
            window.end = window.end.max(session.end);
        }
        for session in neighbors {
            cx.remove(&index_key(*session));
            self.aggregations.transfer(*session, window, cx);
        }

        self.aggregations.add(window, contents, cx);
        cx.put(&index_key(window), &[]);
    }

    /// Moves the open sessions in a group's [`SESSION_LIST`] into the index.
    fn adopt_listed(&self, group: &MessageGroup, cx: &mut OperatorContext<'_>) {
        for key in group.stored_keys() {
            for session in listed(&key.0, cx) {
                if let Some(contents) = self.aggregations.take(session, cx) {
                    let window = GroupWindow {
                        group: &group.key.0,
                        ..session
                    };
                    self.merge(window, &overlapping(window, cx), &contents, cx);
                }
            }
            cx.remove(&list_key(&key.0));
        }
    }
}

/// Records that a window was emitted, if it is a session.
pub(super) fn mark_emitted(window: GroupWindow<'_>, cx: &mut OperatorContext<'_>) {
    if cx.get(&index_key(window)).is_some() {
        cx.put(&window.key(EMITTED), &[]);
    } else if listed(window.group, cx)
        .iter()
        .all(|session| session.end <= window.end)
    {
        cx.remove(&list_key(window.group));
    }
}

/// Forgets the oldest emitted session if it ended before `time_ms`. Returns whether it did.
pub(super) fn forget_one_before(time_ms: i64, cx: &mut OperatorContext<'_>) -> bool {
    let Some(key) = cx.first_of(EMITTED).map(|(key, _)| key.to_vec()) else {
        return false;
    };
    let session = GroupWindow::from_key(&key);
    if session.end >= time_ms {
        return false;
    }

    cx.remove(&index_key(session));
    cx.remove(&key);
    true
}

/// Forgets the oldest emitted session if the wall clock allows it. Whatever would touch it is then late.
pub(super) fn forget_overdue(clock: &EventTimeClock, cx: &mut OperatorContext<'_>) -> bool {
    let Some(end) = cx
        .first_of(EMITTED)
        .map(|(key, _)| GroupWindow::from_key(key).end)
    else {
        return false;
    };

    let is_forgotten = forget_one_before(cx.now_ms() - clock.span_ms(), cx);
    if is_forgotten {
        EventTimeClock::close_until(end + clock.span_ms() + 1, cx);
    }
    is_forgotten
}

/// Returns the sessions that overlap or touch a window, in order.
fn overlapping<'a>(window: GroupWindow<'a>, cx: &OperatorContext<'_>) -> Vec<GroupWindow<'a>> {
    let prefix = StateEncoder::key(INDEX).text(window.group).into_bytes();
    cx.store
        .since(&prefix, window.start)
        .map(|(key, _)| {
            let mut reader = StateDecoder::new(&key[prefix.len()..]);
            GroupWindow {
                end: reader.time(),
                start: reader.time(),
                group: window.group,
            }
        })
        .take_while(|session| session.start <= window.end)
        .collect()
}

fn listed<'a>(group: &'a [u8], cx: &OperatorContext<'_>) -> Vec<GroupWindow<'a>> {
    let mut reader = StateDecoder::new(cx.get(&list_key(group)).unwrap_or_default());
    let mut sessions = Vec::new();
    while !reader.is_empty() {
        sessions.push(GroupWindow {
            start: reader.time(),
            end: reader.time(),
            group,
        });
    }
    sessions
}

fn index_key(session: GroupWindow<'_>) -> Vec<u8> {
    StateEncoder::key(INDEX)
        .text(session.group)
        .time(session.end)
        .time(session.start)
        .into_bytes()
}

fn list_key(group: &[u8]) -> Vec<u8> {
    StateEncoder::key(SESSION_LIST).text(group).into_bytes()
}
