//! Decides what a sink's answer means for a batch and for each of its records. It does no I/O.

#[cfg(test)]
mod tests;

use std::time::Duration;

use hermod_sdk::{ConnectorError, ErrorKind, ErrorPolicy, RecordOutcome, SinkWriteResult};

use crate::{observe::fault::Fault, primitives::request_pool::TransientFailure};

/// How an attempt ended. A duration is the pause that the sink has asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AttemptVerdict {
    /// The sink wrote some or all records.
    Accepted(Duration),
    /// It wrote none, and rejected particular ones.
    Rejected(Duration),
    /// It rejected a divisible batch without naming a record.
    RejectedWhole,
    /// It asked to retry each record.
    Deferred(Duration),
    /// The whole write failed.
    Failed(TransientFailure),
    /// The workflow must stop.
    Fatal,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RecordFate {
    Written,
    /// It is tried again, and has been rejected this often.
    Kept(u32),
    DeadLetter {
        kind: ErrorKind,
        reason: String,
        rejections: u32,
    },
    /// It is a replay that must not overwrite a newer row, and becomes a dead letter again.
    Overtaken(String),
}

/// An error, as the status and dead letters show it.
#[derive(Clone, Debug)]
pub(super) struct WriteFailure {
    pub(super) kind: ErrorKind,
    pub(super) fault: Fault,
}

/// What is known about a record besides the sink's answer.
#[derive(Clone, Copy, Default)]
pub(super) struct RecordHistory {
    pub(super) rejections: u32,
    pub(super) is_overtaken: bool,
}

#[derive(Clone, Copy)]
pub(super) struct RetryRules {
    pub(super) rejection_retries: u32,
    /// Whether the caller can search the batch for a bad record.
    pub(super) is_divisible: bool,
    /// Whether an outage has used up the retries.
    pub(super) gives_up: bool,
}

pub(super) struct Judgment {
    pub(super) verdict: AttemptVerdict,
    /// Empty if the verdict applies to the whole batch, which is then either written or kept.
    pub(super) fates: Vec<RecordFate>,
    /// The error of the write, or of the first record that is kept.
    pub(super) failure: Option<WriteFailure>,
    /// Whether records are kept although none was rejected.
    pub(super) is_outage: bool,
    /// How many failures the metrics count.
    pub(super) errors: u64,
}

/// Judges a write. Unless all records were written, there must be a history for each.
pub(super) fn judge(
    result: &Result<SinkWriteResult, ConnectorError>,
    history: &[RecordHistory],
    rules: RetryRules,
) -> Judgment {
    match result {
        Ok(SinkWriteResult::All) => Judgment::of(AttemptVerdict::Accepted(Duration::ZERO)),
        Ok(SinkWriteResult::Each(outcomes)) => judge_outcomes(outcomes, history, rules),
        Err(error) => judge_error(error, history, rules),
    }
}

fn judge_error(error: &ConnectorError, history: &[RecordHistory], rules: RetryRules) -> Judgment {
    let verdict = match error.kind().policy() {
        ErrorPolicy::DeadLetter if rules.is_divisible => AttemptVerdict::RejectedWhole,
        ErrorPolicy::DeadLetter => {
            AttemptVerdict::Rejected(error.retry_after().unwrap_or_default())
        }
        ErrorPolicy::Pause => AttemptVerdict::Failed(error.into()),
        ErrorPolicy::Stop => AttemptVerdict::Fatal,
    };
    let fates = history
        .iter()
        .filter(|_| matches!(verdict, AttemptVerdict::Rejected(_)))
        .map(|record| rules.reject(*record, error.kind(), &error.report()));

    Judgment {
        fates: fates.collect(),
        failure: Some(error.into()),
        errors: u64::from(verdict != AttemptVerdict::RejectedWhole),
        ..Judgment::of(verdict)
    }
}

fn judge_outcomes(
    outcomes: &[RecordOutcome],
    history: &[RecordHistory],
    rules: RetryRules,
) -> Judgment {
    let mut fates = Vec::with_capacity(outcomes.len());
    let mut pause = Duration::ZERO;
    let mut errors = 0;
    let mut is_rejected = false;
    let mut first_reason = None;

    for (outcome, record) in outcomes.iter().zip(history) {
        let (fate, reason) = match outcome {
            RecordOutcome::Written => (RecordFate::Written, None),
            RecordOutcome::Rejected { reason } => {
                is_rejected = true;
                errors += u64::from(!record.is_overtaken);
                (
                    rules.reject(*record, ErrorKind::Rejected, reason),
                    Some(reason),
                )
            }
            RecordOutcome::Retry { reason, .. } if rules.gives_up => {
                let fate = RecordFate::DeadLetter {
                    kind: ErrorKind::Unavailable,
                    reason: reason.clone(),
                    rejections: record.rejections,
                };
                (fate, None)
            }
            RecordOutcome::Retry { reason, after } => {
                // The records after a rejected one were not attempted.
                errors += u64::from(!is_rejected);
                pause = pause.max(after.unwrap_or_default());
                (RecordFate::Kept(record.rejections), Some(reason))
            }
        };
        if matches!(fate, RecordFate::Kept(_)) {
            first_reason = first_reason.or(reason);
        }
        fates.push(fate);
    }

    let verdict = if fates.contains(&RecordFate::Written) {
        AttemptVerdict::Accepted(pause)
    } else if is_rejected {
        AttemptVerdict::Rejected(pause)
    } else {
        AttemptVerdict::Deferred(pause)
    };
    let kind = if is_rejected {
        ErrorKind::Rejected
    } else {
        ErrorKind::Unavailable
    };
    Judgment {
        verdict,
        fates,
        failure: first_reason.map(|reason| WriteFailure::new(kind, reason.clone())),
        is_outage: first_reason.is_some() && !is_rejected,
        errors,
    }
}

impl RecordFate {
    /// Returns whether an outage makes the record a dead letter.
    pub(super) fn is_given_up(&self) -> bool {
        matches!(
            self,
            Self::DeadLetter {
                kind: ErrorKind::Unavailable,
                ..
            }
        )
    }
}

impl Judgment {
    fn of(verdict: AttemptVerdict) -> Self {
        Self {
            verdict,
            fates: Vec::new(),
            failure: None,
            is_outage: false,
            errors: 0,
        }
    }
}

impl RetryRules {
    fn reject(self, record: RecordHistory, kind: ErrorKind, reason: &str) -> RecordFate {
        let rejections = record.rejections + 1;
        if record.is_overtaken {
            RecordFate::Overtaken(reason.to_owned())
        } else if rejections > self.rejection_retries {
            RecordFate::DeadLetter {
                kind,
                reason: reason.to_owned(),
                rejections,
            }
        } else {
            RecordFate::Kept(rejections)
        }
    }
}

impl WriteFailure {
    pub(super) fn new(kind: ErrorKind, report: String) -> Self {
        Self {
            kind,
            fault: Fault::of_record(kind, report),
        }
    }
}

impl From<&ConnectorError> for WriteFailure {
    fn from(error: &ConnectorError) -> Self {
        Self {
            kind: error.kind(),
            fault: error.into(),
        }
    }
}
