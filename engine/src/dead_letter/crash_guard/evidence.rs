//! Crash evidence against one record, and how each crash updates it.
//!
//! | field | type |
//! |---|---|
//! | key | u64, little-endian |
//! | activity | u8: 0 idle, 1 waiting, 2 executing, 3 long-running |
//! | crashes, consecutive immediate crashes, starts since the last crash | u8 each |
//! | unused | 4 bytes |

use std::time::Duration;

pub(super) const SLOT_BYTES: usize = 16;

/// Number of consecutive immediate crashes after which a record is quarantined.
const IMMEDIATE_CRASHES_MAX: u8 = 3;

/// Number of crashes of any kind after which a record is quarantined.
const CRASHES_MAX: u8 = 6;

/// Number of process starts after which a suspect that has not reappeared is forgotten. Conclusive
/// evidence is kept longer: it must survive until the following records have been quarantined too
/// and the cursor can finally advance.
const SUSPECT_STARTS: u8 = 16;

/// Processing state of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RecordActivity {
    Idle = 0,
    /// The record is being retried, but no code is running for it.
    Waiting = 1,
    /// Execution has just started, or has greatly increased memory use.
    Executing = 2,
    ExecutingLong = 3,
}

/// The crashes that occurred while a record was executing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CrashEvidence {
    pub(super) key: u64,
    pub(super) activity: RecordActivity,
    crashes: u8,
    immediate_crashes: u8,
    starts: u8,
}

impl CrashEvidence {
    /// Returns empty evidence for a record.
    pub(crate) const fn none(key: u64) -> Self {
        Self {
            key,
            activity: RecordActivity::Idle,
            crashes: 0,
            immediate_crashes: 0,
            starts: 0,
        }
    }

    /// Returns evidence for a record from a batch that keeps crashing the process, which counts as
    /// one crash.
    pub(crate) const fn from_batch(key: u64) -> Self {
        Self {
            crashes: 1,
            immediate_crashes: 1,
            ..Self::none(key)
        }
    }

    pub(crate) const fn crashes(self) -> u8 {
        self.crashes
    }

    /// Returns whether the record should be quarantined. A false positive would require external
    /// kills to hit its execution every time, even though each attempt starts after a different
    /// delay.
    pub(crate) const fn is_conclusive(self) -> bool {
        self.immediate_crashes >= IMMEDIATE_CRASHES_MAX || self.crashes >= CRASHES_MAX
    }

    /// Returns whether this batch, or a batch containing this record, must be written one record at
    /// a time because one more crash would be conclusive.
    pub(crate) const fn needs_isolation(self) -> bool {
        self.immediate_crashes >= IMMEDIATE_CRASHES_MAX - 1 || self.crashes >= CRASHES_MAX - 1
    }

    /// Returns the delay before the next attempt.
    pub(super) fn delay(self) -> Duration {
        match self.crashes {
            0 | 1 => Duration::from_millis(250),
            crashes => Duration::from_millis(1500 << (crashes.min(CRASHES_MAX) - 2)),
        }
    }

    /// Returns the reason for the record's dead letter.
    pub(crate) fn reason(self) -> String {
        format!(
            "quarantined: the process crashed {} times while handling this message (abort, stack overflow or out of memory). \
             Fix the cause before you replay it, or discard it",
            self.crashes
        )
    }

    const fn is_executing(self) -> bool {
        matches!(
            self.activity,
            RecordActivity::Executing | RecordActivity::ExecutingLong
        )
    }

    pub(super) fn encode(self) -> [u8; SLOT_BYTES] {
        let mut bytes = [0; SLOT_BYTES];
        bytes[..8].copy_from_slice(&self.key.to_le_bytes());
        let activity = self.activity as u8;
        bytes[8..12].copy_from_slice(&[
            activity,
            self.crashes,
            self.immediate_crashes,
            self.starts,
        ]);
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (key, rest) = bytes.split_first_chunk::<8>()?;
        let [activity, crashes, immediate_crashes, starts] = *rest.first_chunk::<4>()?;
        let activity = match activity {
            0 => RecordActivity::Idle,
            1 => RecordActivity::Waiting,
            2 => RecordActivity::Executing,
            3 => RecordActivity::ExecutingLong,
            _ => return None,
        };
        Some(Self {
            key: u64::from_le_bytes(*key),
            activity,
            crashes,
            immediate_crashes,
            starts,
        })
    }
}

/// Parses the file left by a crashed process and returns the suspects.
pub(super) fn suspects_after_crash(file: &[u8]) -> Vec<CrashEvidence> {
    let slots = || {
        file.as_chunks::<SLOT_BYTES>()
            .0
            .iter()
            .filter_map(|slot| CrashEvidence::decode(slot))
    };
    let is_explained = slots().any(CrashEvidence::is_executing);
    let updated = slots().filter_map(|mut evidence| {
        if evidence.is_executing() {
            evidence.crashes = evidence.crashes.saturating_add(1);
            evidence.immediate_crashes = match evidence.activity {
                RecordActivity::Executing => evidence.immediate_crashes.saturating_add(1),
                _ => 0,
            };
            evidence.starts = 0;
        } else if evidence.activity == RecordActivity::Waiting && !is_explained {
            // The process also crashes without this record.
            return None;
        } else {
            evidence.starts = evidence.starts.checked_add(1)?;
        }
        evidence.activity = RecordActivity::Idle;
        let is_current = evidence.starts <= SUSPECT_STARTS || evidence.is_conclusive();
        (evidence.crashes > 0 && is_current).then_some(evidence)
    });
    updated.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dead_letter::crash_guard::IMMEDIATE_CRASH_WINDOW;

    fn crash_during(
        evidence: Option<CrashEvidence>,
        activity: RecordActivity,
    ) -> Option<CrashEvidence> {
        let mut evidence = evidence.unwrap_or(CrashEvidence::none(7));
        evidence.activity = activity;
        suspects_after_crash(&evidence.encode()).pop()
    }

    #[test]
    fn three_immediate_or_six_slow_crashes_are_conclusive() {
        for (activity, needed) in [
            (RecordActivity::Executing, 3),
            (RecordActivity::ExecutingLong, 6),
        ] {
            let mut evidence = None;
            for crash in 1..=needed {
                evidence = crash_during(evidence, activity);
                assert_eq!(evidence.unwrap().is_conclusive(), crash == needed);
            }
        }
    }

    #[test]
    fn i13_periodic_kills_never_quarantine_slow_record() {
        let execution = Duration::from_secs(10);
        for interval in (1..15_000).map(Duration::from_millis) {
            let mut evidence: Option<CrashEvidence> = None;
            for _ in 0..20 {
                let delay = evidence.map_or(Duration::ZERO, CrashEvidence::delay);
                evidence = match interval.checked_sub(delay) {
                    None => crash_during(evidence, RecordActivity::Waiting),
                    Some(elapsed) if elapsed < IMMEDIATE_CRASH_WINDOW => {
                        crash_during(evidence, RecordActivity::Executing)
                    }
                    Some(elapsed) if elapsed < execution => {
                        crash_during(evidence, RecordActivity::ExecutingLong)
                    }
                    Some(_) => None,
                };
                assert!(
                    !evidence.is_some_and(CrashEvidence::is_conclusive),
                    "{interval:?}"
                );
            }
        }
    }

    #[test]
    fn waiting_suspect_is_not_cleared_by_crash_of_another_record() {
        let (mut waiting, mut executing) = (CrashEvidence::from_batch(1), CrashEvidence::none(2));
        waiting.activity = RecordActivity::Waiting;
        executing.activity = RecordActivity::Executing;
        let file = [waiting.encode(), executing.encode()].concat();
        let crashes: Vec<_> = suspects_after_crash(&file)
            .iter()
            .map(|evidence| evidence.crashes)
            .collect();
        assert_eq!(crashes, [1, 1]);
        assert_eq!(suspects_after_crash(&waiting.encode()), []);
    }
}
