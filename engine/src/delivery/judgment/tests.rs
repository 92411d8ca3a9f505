use AttemptVerdict::{Accepted, Deferred, Failed, Fatal, Rejected, RejectedWhole};
use RecordFate::{Kept, Overtaken, Written};

use super::*;

const NOW: Duration = Duration::ZERO;
const LATER: Duration = Duration::from_secs(3);

const RULES: RetryRules = RetryRules {
    rejection_retries: 1,
    is_divisible: true,
    gives_up: false,
};

fn rejected_before(rejections: u32) -> RecordHistory {
    RecordHistory {
        rejections,
        is_overtaken: false,
    }
}

fn dead(kind: ErrorKind, rejections: u32) -> RecordFate {
    RecordFate::DeadLetter {
        kind,
        reason: "no".to_owned(),
        rejections,
    }
}

#[test]
fn outcomes_decide_the_fate_of_each_record() {
    let written = || RecordOutcome::Written;
    let rejected = || RecordOutcome::Rejected {
        reason: "no".to_owned(),
    };
    let retry = || RecordOutcome::Retry {
        reason: "no".to_owned(),
        after: Some(LATER),
    };
    let giving_up = RetryRules {
        gives_up: true,
        ..RULES
    };
    let table = [
        (
            [written(), written()],
            RULES,
            Accepted(NOW),
            [Written, Written],
            false,
        ),
        (
            [written(), retry()],
            RULES,
            Accepted(LATER),
            [Written, Kept(1)],
            true,
        ),
        (
            [retry(), retry()],
            RULES,
            Deferred(LATER),
            [Kept(0), Kept(1)],
            true,
        ),
        (
            [rejected(), retry()],
            RULES,
            Rejected(LATER),
            [Kept(1), Kept(1)],
            false,
        ),
        (
            [rejected(), rejected()],
            RULES,
            Rejected(NOW),
            [Kept(1), dead(ErrorKind::Rejected, 2)],
            false,
        ),
        (
            [written(), retry()],
            giving_up,
            Accepted(NOW),
            [Written, dead(ErrorKind::Unavailable, 1)],
            false,
        ),
    ];

    for (outcomes, rules, verdict, fates, is_outage) in table {
        let result = Ok(SinkWriteResult::Each(outcomes.into()));
        let judgment = judge(&result, &[0, 1].map(rejected_before), rules);
        assert_eq!(judgment.verdict, verdict);
        assert_eq!(judgment.fates, fates);
        assert_eq!(judgment.is_outage, is_outage, "{fates:?}");
    }
}

#[test]
fn i3_an_error_makes_a_dead_letter_only_of_a_record_that_is_rejected_alone() {
    let alone = RetryRules {
        is_divisible: false,
        ..RULES
    };
    let judged = |kind, rules| {
        judge(
            &Err(ConnectorError::new(kind, "no")),
            &[rejected_before(1)],
            rules,
        )
    };

    assert_eq!(judged(ErrorKind::Rejected, RULES).verdict, RejectedWhole);
    assert_eq!(judged(ErrorKind::Rejected, RULES).fates, []);
    assert!(matches!(
        judged(ErrorKind::Rejected, alone).fates[..],
        [RecordFate::DeadLetter { rejections: 2, .. }]
    ));
    assert!(matches!(
        judged(ErrorKind::Unavailable, alone).verdict,
        Failed(_)
    ));
    assert_eq!(judged(ErrorKind::Unavailable, alone).fates, []);
    assert_eq!(judged(ErrorKind::Internal, alone).verdict, Fatal);
}

#[test]
fn i12_an_overtaken_replay_is_not_retried() {
    let history = RecordHistory {
        rejections: 0,
        is_overtaken: true,
    };
    let outcome = RecordOutcome::Rejected {
        reason: "no".to_owned(),
    };

    let judgment = judge(&Ok(SinkWriteResult::Each(vec![outcome])), &[history], RULES);
    assert_eq!(judgment.fates, [Overtaken("no".to_owned())]);
    assert_eq!(judgment.errors, 0);
}
