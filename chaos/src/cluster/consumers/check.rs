//! Checks the consumers' history against the guarantees of a queue.

use std::collections::{BTreeMap, HashMap};

use serde::Serialize;

use crate::cluster::history::Micros;

/// One attempt, as its consumer saw it.
#[derive(Clone, Copy)]
pub(super) struct HeldMessage {
    pub(super) key: u32,
    pub(super) n: u64,
    /// Identifies the response, which may have several messages of a key.
    pub(super) response: u64,
    pub(super) requested_at: Micros,
    pub(super) received_at: Micros,
    /// The earliest that its visibility timeout can end.
    pub(super) hidden_until: Micros,
    /// When the consumer began to delete it.
    pub(super) finished_at: Option<Micros>,
    /// When the delete was confirmed.
    pub(super) deleted_at: Option<Micros>,
}

/// What the consumers of a queue have seen.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct QueueReport {
    /// Attempts at messages.
    pub received: u64,
    /// Acknowledged messages that no consumer has finished.
    pub lost: u64,
    /// Messages that were received after their delete was confirmed.
    pub returned: u64,
    /// Attempts that began while another consumer held their key.
    pub shared_keys: u64,
    /// Attempts that began before the previous message of their key was finished.
    pub inversions: u64,
}

impl QueueReport {
    pub(super) fn of(
        mut history: Vec<HeldMessage>,
        acknowledged: impl Iterator<Item = (u32, u64)>,
    ) -> Self {
        history.sort_by_key(|held| (held.received_at, held.response));
        let finished = earliest(&history, |held| held.finished_at);
        let deleted = earliest(&history, |held| held.deleted_at);
        let mut report = Self {
            received: history.len() as u64,
            lost: acknowledged.filter(|id| !finished.contains_key(id)).count() as u64,
            ..Self::default()
        };

        let mut busy_until: HashMap<u32, Micros> = HashMap::new();
        let mut latest: HashMap<u32, HeldMessage> = HashMap::new();
        for held in history {
            let id = (held.key, held.n);
            report.returned +=
                u64::from(deleted.get(&id).is_some_and(|at| *at < held.requested_at));

            let in_run = (latest.insert(held.key, held)).filter(|it| it.response == held.response);
            let previous = finished.range((held.key, 0)..id).next_back();
            let is_early = previous.is_some_and(|((_, n), at)| {
                held.received_at < *at && in_run.is_none_or(|before| before.n != *n)
            });
            report.inversions += u64::from(is_early);

            // A response that arrives after its timeout gives no claim to the key.
            if held.received_at < held.hidden_until {
                let until = held
                    .hidden_until
                    .min(held.finished_at.unwrap_or(Micros::MAX));
                let was_busy = busy_until.insert(held.key, until) > Some(held.received_at);
                report.shared_keys += u64::from(was_busy && in_run.is_none());
            }
        }
        report
    }

    pub(in crate::cluster) fn violations(&self) -> impl Iterator<Item = &'static str> + use<> {
        [
            ("queue.lost", self.lost),
            ("queue.returned", self.returned),
            ("queue.shared_keys", self.shared_keys),
            ("queue.inversions", self.inversions),
        ]
        .into_iter()
        .filter_map(|(name, count)| (count > 0).then_some(name))
    }
}

fn earliest(
    history: &[HeldMessage],
    time_of: impl Fn(&HeldMessage) -> Option<Micros>,
) -> BTreeMap<(u32, u64), Micros> {
    let mut times = BTreeMap::new();
    for held in history {
        if let Some(time) = time_of(held) {
            let first = times.entry((held.key, held.n)).or_insert(time);
            *first = time.min(*first);
        }
    }
    times
}

#[cfg(test)]
mod tests {
    use super::*;

    fn deleted(n: u64, at: Micros) -> HeldMessage {
        HeldMessage {
            key: 0,
            n,
            response: at,
            requested_at: at,
            received_at: at + 1,
            hidden_until: at + 50,
            finished_at: Some(at + 2),
            deleted_at: Some(at + 3),
        }
    }

    #[test]
    fn finds_each_violation() {
        let dropped = HeldMessage {
            finished_at: None,
            deleted_at: None,
            ..deleted(1, 0)
        };

        for (history, expected) in [
            (vec![dropped, deleted(1, 60), deleted(2, 70)], ""),
            (vec![dropped, deleted(2, 60)], "queue.lost"),
            (
                vec![deleted(1, 0), deleted(1, 10), deleted(2, 20)],
                "queue.returned",
            ),
            (
                vec![dropped, deleted(1, 10), deleted(2, 20)],
                "queue.shared_keys",
            ),
            (vec![deleted(2, 0), deleted(1, 10)], "queue.inversions"),
            (vec![deleted(1, 0), deleted(2, 0)], ""),
            (vec![deleted(2, 0), deleted(1, 0)], "queue.inversions"),
        ] {
            assert_eq!(
                QueueReport::of(history, [(0, 1), (0, 2)].into_iter())
                    .violations()
                    .collect::<String>(),
                expected
            );
        }
    }
}
