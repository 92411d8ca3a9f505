//! Checks the sink's file against the acknowledged messages.

use serde::Serialize;

use super::message::{RunMessageKey, RunMessages};

/// Maximum number of IDs that a verdict lists per kind of violation.
const MAX_LISTED_IDS: usize = 20;

/// The sender's progress for one key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct KeyProgress {
    /// Messages 1 through this number were sent at least once.
    pub(super) sent: u64,
    /// Messages 1 through this number were acknowledged. A key's next message is sent only after
    /// the previous one is acknowledged.
    pub(super) acknowledged: u64,
}

/// Result of comparing the sink's file with the acknowledged messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct CrashTestVerdict {
    /// Number of distinct messages in the file.
    pub delivered: u64,
    /// Acknowledged messages missing from the file.
    pub lost: u64,
    /// IDs of the first lost messages.
    pub lost_ids: Vec<String>,
    /// Duplicate lines, which at-least-once delivery allows.
    pub duplicated: u64,
    /// Messages that first appear after a later message with the same key.
    pub order_inversions: u64,
    /// IDs of the first out-of-order messages.
    pub inverted_ids: Vec<String>,
    /// Lines that do not exactly match any sent message.
    pub altered: u64,
}

/// Checks a sink's output line by line.
pub(super) struct OutputChecker {
    messages: RunMessages,
    keys: Vec<KeyCheckState>,
    missing: u64,
    verdict: CrashTestVerdict,
}

struct KeyCheckState {
    progress: KeyProgress,
    seen: Vec<u64>,
    largest: u64,
}

impl KeyCheckState {
    /// Marks `n` as seen and returns whether it is new.
    fn mark_seen(&mut self, n: u64) -> bool {
        let (word, bit) = ((n / 64) as usize, 1 << (n % 64));
        if word >= self.seen.len() {
            self.seen.resize(word + 1, 0);
        }
        let is_new = self.seen[word] & bit == 0;
        self.seen[word] |= bit;
        is_new
    }

    fn has_seen(&self, n: u64) -> bool {
        self.seen
            .get((n / 64) as usize)
            .is_some_and(|word| word & (1 << (n % 64)) != 0)
    }
}

impl OutputChecker {
    pub(super) fn new(messages: RunMessages, keys: &[KeyProgress]) -> Self {
        let missing = keys
            .iter()
            .map(|initial_state| initial_state.acknowledged)
            .sum();
        let initial_state = |progress: &KeyProgress| KeyCheckState {
            progress: *progress,
            seen: Vec::new(),
            largest: 0,
        };
        let keys = keys.iter().map(initial_state).collect();
        Self {
            messages,
            keys,
            missing,
            verdict: CrashTestVerdict::default(),
        }
    }

    /// Checks the next line, given without its newline.
    pub(super) fn check_line(&mut self, line: &[u8]) {
        let matched = self.messages.identify(line).and_then(|identity| {
            let key = self.keys.get_mut(identity.key)?;
            (1..=key.progress.sent)
                .contains(&identity.n)
                .then_some((identity, key))
        });
        let Some((identity, key)) = matched else {
            self.verdict.altered += 1;
            return;
        };
        if !key.mark_seen(identity.n) {
            self.verdict.duplicated += 1;
            return;
        }
        self.verdict.delivered += 1;
        self.missing -= u64::from(identity.n <= key.progress.acknowledged);
        if identity.n < key.largest {
            self.verdict.order_inversions += 1;
            if self.verdict.inverted_ids.len() < MAX_LISTED_IDS {
                self.verdict.inverted_ids.push(self.messages.id(identity));
            }
        }
        key.largest = key.largest.max(identity.n);
    }

    /// Returns the number of acknowledged messages not seen yet.
    pub(super) fn missing(&self) -> u64 {
        self.missing
    }

    /// Returns the verdict for the lines checked so far.
    pub(super) fn verdict(mut self) -> CrashTestVerdict {
        for (index, key) in self.keys.iter().enumerate() {
            for n in (1..=key.progress.acknowledged).filter(|n| !key.has_seen(*n)) {
                self.verdict.lost += 1;
                if self.verdict.lost_ids.len() < MAX_LISTED_IDS {
                    self.verdict
                        .lost_ids
                        .push(self.messages.id(RunMessageKey { key: index, n }));
                }
            }
        }
        self.verdict
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RUN: RunMessages = RunMessages { run: 9 };

    fn check_lines(keys: &[KeyProgress], lines: &[(usize, u64)]) -> CrashTestVerdict {
        let mut checker = OutputChecker::new(RUN, keys);
        for (key, n) in lines {
            checker.check_line(RUN.text(RunMessageKey { key: *key, n: *n }).as_bytes());
        }
        let missing = checker.missing();
        let verdict = checker.verdict();
        assert_eq!(missing, verdict.lost);
        verdict
    }

    const TWO_KEYS: [KeyProgress; 2] = [
        KeyProgress {
            sent: 3,
            acknowledged: 3,
        },
        KeyProgress {
            sent: 2,
            acknowledged: 1,
        },
    ];

    #[test]
    fn in_order_output_passes() {
        let verdict = check_lines(&TWO_KEYS, &[(0, 1), (1, 1), (0, 2), (0, 3)]);
        assert_eq!(
            verdict,
            CrashTestVerdict {
                delivered: 4,
                ..CrashTestVerdict::default()
            }
        );
    }

    #[test]
    fn reports_lost_message_by_id() {
        let verdict = check_lines(&TWO_KEYS, &[(0, 1), (0, 3), (1, 1)]);
        assert_eq!((verdict.lost, verdict.delivered), (1, 3));
        assert_eq!(verdict.lost_ids, [RUN.id(RunMessageKey { key: 0, n: 2 })]);
    }

    #[test]
    fn unacknowledged_message_may_be_present_or_absent() {
        assert_eq!(
            check_lines(&TWO_KEYS, &[(0, 1), (0, 2), (0, 3), (1, 1), (1, 2)]).lost,
            0
        );
        assert_eq!(
            check_lines(&TWO_KEYS, &[(0, 1), (0, 2), (0, 3), (1, 1)]).lost,
            0
        );
    }

    #[test]
    fn counts_duplicates_without_reporting_inversions() {
        let verdict = check_lines(&TWO_KEYS, &[(0, 1), (0, 2), (0, 3), (0, 2), (0, 3), (1, 1)]);
        assert_eq!((verdict.duplicated, verdict.delivered), (2, 4));
        assert_eq!((verdict.lost, verdict.order_inversions), (0, 0));
    }

    #[test]
    fn detects_inversions_per_key() {
        let verdict = check_lines(&TWO_KEYS, &[(0, 1), (0, 3), (1, 1), (0, 2)]);
        assert_eq!((verdict.order_inversions, verdict.lost), (1, 0));
        assert_eq!(
            verdict.inverted_ids,
            [RUN.id(RunMessageKey { key: 0, n: 2 })]
        );
        assert_eq!(
            check_lines(&TWO_KEYS, &[(0, 1), (0, 2), (1, 1), (0, 3)]).order_inversions,
            0
        );
    }

    #[test]
    fn counts_unsent_or_modified_lines_as_altered() {
        let mut checker = OutputChecker::new(RUN, &TWO_KEYS);
        checker.check_line(RUN.text(RunMessageKey { key: 1, n: 3 }).as_bytes());
        checker.check_line(RUN.text(RunMessageKey { key: 2, n: 1 }).as_bytes());
        checker.check_line(RUN.text(RunMessageKey { key: 0, n: 0 }).as_bytes());
        checker.check_line(b"{\"key\":0,\"n\":1}");
        checker.check_line(b"");
        let verdict = checker.verdict();
        assert_eq!(
            (verdict.altered, verdict.delivered, verdict.lost),
            (5, 0, 4)
        );
    }

    #[test]
    fn limits_listed_ids_but_counts_all() {
        let verdict = check_lines(
            &[KeyProgress {
                sent: 100,
                acknowledged: 100,
            }],
            &[(0, 50)],
        );
        assert_eq!((verdict.lost, verdict.lost_ids.len()), (99, MAX_LISTED_IDS));
    }
}
