//! What is known against one record, and how a death of the process changes it.
//!
//! | field | type |
//! |---|---|
//! | key | u64, little-endian |
//! | activity | u8: 0 idle, 1 waiting, 2 executing, 3 executing for long |
//! | deaths, prompt deaths in a row, starts since the last death | u8 each |
//! | unused | 4 bytes |

use std::time::Duration;

pub(super) const SLOT_BYTES: usize = 16;

/// Prompt deaths in a row that convict a record.
const PROMPT_DEATHS: u8 = 3;

/// Deaths of any kind that convict a record.
const DEATHS: u8 = 6;

/// Starts after which a suspect that has not come up again is forgotten. A convicted record is kept for longer: it must still be
/// known when the records after it have been convicted too and the cursor can finally pass.
const SUSPECT_STARTS: u8 = 16;

/// What was being done with a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Activity {
    Idle = 0,
    /// It is being tested, but no code is running for it.
    Waiting = 1,
    /// Code has just begun to run for it, or has grown the process a lot.
    Executing = 2,
    ExecutingLong = 3,
}

/// The deaths of the process that a record was present at.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Evidence {
    pub(super) key: u64,
    pub(super) activity: Activity,
    deaths: u8,
    prompt_deaths: u8,
    starts: u8,
}

impl Evidence {
    /// Nothing is known against the record.
    pub(crate) const fn none(key: u64) -> Self {
        Self {
            key,
            activity: Activity::Idle,
            deaths: 0,
            prompt_deaths: 0,
            starts: 0,
        }
    }

    /// The record was in a batch that keeps crashing the process, which counts as one death.
    pub(crate) const fn from_batch(key: u64) -> Self {
        Self {
            deaths: 1,
            prompt_deaths: 1,
            ..Self::none(key)
        }
    }

    pub(crate) const fn deaths(self) -> u8 {
        self.deaths
    }

    /// Whether the record is to be quarantined. Kills from outside would have to hit its execution every time, although each
    /// attempt begins at a different time after the start.
    pub(crate) const fn is_conclusive(self) -> bool {
        self.prompt_deaths >= PROMPT_DEATHS || self.deaths >= DEATHS
    }

    /// Whether this batch, or a batch with this record, is to be written one record at a time: one more death would convict.
    pub(crate) const fn calls_for_isolation(self) -> bool {
        self.prompt_deaths >= PROMPT_DEATHS - 1 || self.deaths >= DEATHS - 1
    }

    /// Returns how long the next attempt is delayed.
    pub(super) fn delay(self) -> Duration {
        match self.deaths {
            0 | 1 => Duration::from_millis(250),
            deaths => Duration::from_millis(1500 << (deaths.min(DEATHS) - 2)),
        }
    }

    /// Returns the reason of the record's dead letter.
    pub(crate) fn reason(self) -> String {
        format!(
            "quarantined: the process crashed {} times while handling this message (abort, stack overflow or out of memory); \
             fix the cause before you replay it, or discard it",
            self.deaths
        )
    }

    const fn is_executing(self) -> bool {
        matches!(self.activity, Activity::Executing | Activity::ExecutingLong)
    }

    pub(super) fn encode(self) -> [u8; SLOT_BYTES] {
        let mut bytes = [0; SLOT_BYTES];
        bytes[..8].copy_from_slice(&self.key.to_le_bytes());
        let activity = self.activity as u8;
        bytes[8..12].copy_from_slice(&[activity, self.deaths, self.prompt_deaths, self.starts]);
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (key, rest) = bytes.split_first_chunk::<8>()?;
        let [activity, deaths, prompt_deaths, starts] = *rest.first_chunk::<4>()?;
        let activity = match activity {
            0 => Activity::Idle,
            1 => Activity::Waiting,
            2 => Activity::Executing,
            3 => Activity::ExecutingLong,
            _ => return None,
        };
        Some(Self {
            key: u64::from_le_bytes(*key),
            activity,
            deaths,
            prompt_deaths,
            starts,
        })
    }
}

/// Reads the file that a dead process has left, and returns the suspects.
pub(super) fn after_death(file: &[u8]) -> Vec<Evidence> {
    let slots = || file.chunks_exact(SLOT_BYTES).filter_map(Evidence::decode);
    let is_explained = slots().any(Evidence::is_executing);
    let updated = slots().filter_map(|mut evidence| {
        if evidence.is_executing() {
            evidence.deaths = evidence.deaths.saturating_add(1);
            evidence.prompt_deaths = match evidence.activity {
                Activity::Executing => evidence.prompt_deaths.saturating_add(1),
                _ => 0,
            };
            evidence.starts = 0;
        } else if evidence.activity == Activity::Waiting && !is_explained {
            // The process dies without this record, too.
            return None;
        } else {
            evidence.starts = evidence.starts.checked_add(1)?;
        }
        evidence.activity = Activity::Idle;
        let is_current = evidence.starts <= SUSPECT_STARTS || evidence.is_conclusive();
        (evidence.deaths > 0 && is_current).then_some(evidence)
    });
    updated.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::crash_guard::PROMPT;

    fn dies(evidence: Option<Evidence>, activity: Activity) -> Option<Evidence> {
        let mut evidence = evidence.unwrap_or(Evidence::none(7));
        evidence.activity = activity;
        after_death(&evidence.encode()).pop()
    }

    #[test]
    fn three_prompt_deaths_or_six_slow_ones_convict() {
        for (activity, needed) in [(Activity::Executing, 3), (Activity::ExecutingLong, 6)] {
            let mut evidence = None;
            for death in 1..=needed {
                evidence = dies(evidence, activity);
                assert_eq!(evidence.unwrap().is_conclusive(), death == needed);
            }
        }
    }

    #[test]
    fn i13_kills_at_any_fixed_interval_never_convict_a_slow_record() {
        let execution = Duration::from_secs(10);
        for interval in (1..15_000).map(Duration::from_millis) {
            let mut evidence: Option<Evidence> = None;
            for _ in 0..20 {
                let delay = evidence.map_or(Duration::ZERO, Evidence::delay);
                evidence = match interval.checked_sub(delay) {
                    None => dies(evidence, Activity::Waiting),
                    Some(ran) if ran < PROMPT => dies(evidence, Activity::Executing),
                    Some(ran) if ran < execution => dies(evidence, Activity::ExecutingLong),
                    Some(_) => None,
                };
                assert!(
                    !evidence.is_some_and(Evidence::is_conclusive),
                    "{interval:?}"
                );
            }
        }
    }

    #[test]
    fn a_waiting_suspect_is_not_cleared_by_a_death_that_another_record_explains() {
        let (mut waiting, mut executing) = (Evidence::from_batch(1), Evidence::none(2));
        waiting.activity = Activity::Waiting;
        executing.activity = Activity::Executing;
        let file = [waiting.encode(), executing.encode()].concat();
        let deaths: Vec<_> = after_death(&file).iter().map(|one| one.deaths).collect();
        assert_eq!(deaths, [1, 1]);
        assert_eq!(after_death(&waiting.encode()), []);
    }
}
