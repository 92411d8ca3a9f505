use std::ops::Range;

use super::{ProgressGoal::*, *};

const SECOND: Micros = 1_000_000;
const CONTINUITY: ProgressGoal<'_> = Continuity { wait_ms_max: 5000 };
const HANDOVER: ProgressGoal<'_> = Handover { from: "n1" };

/// A fault from second 0 to 60, observed until second 100. In each of `runs`, the workflow accepts
/// and delivers one message a second. In between, senders get 503.
fn history(runs: &[(Range<u64>, &str)]) -> ProgressHistory {
    let mut history = ProgressHistory {
        cleared_at: 60 * SECOND,
        ..ProgressHistory::default()
    };
    let samples = history.workflows.entry("pushed").or_default();
    let mut rows = 0;
    for second in 0..100 {
        let at = second * SECOND;
        let run = runs
            .iter()
            .find(|(seconds, _)| seconds.contains(&second))
            .map(|(seconds, node)| WorkflowRun {
                node: (*node).to_owned(),
                epoch: 1,
                since_ms: seconds.start,
            });
        rows += u64::from(run.is_some());

        history.attempts.push(PushAttempt {
            started_at: at,
            ended_at: at + SECOND / 2,
            status: if run.is_some() { 200 } else { 503 },
        });
        samples.push(WorkflowSample { at, run, rows });
    }
    history
}

#[test]
fn i14_one_long_wait_breaks_continuity() {
    let mut history = history(&[(0..100, "n1")]);
    history.attempts[10].ended_at += 5 * SECOND;

    assert_eq!(
        history.judge("", CONTINUITY).violations,
        ["longest_wait_ms"]
    );
}

#[test]
fn i14_an_uninterrupted_run_is_continuous_but_no_handover() {
    let mut history = history(&[(0..100, "n1")]);
    // A status that could not be read is no restart.
    history.workflows.get_mut("pushed").unwrap()[30].run = None;

    assert!(history.judge("", CONTINUITY).violations.is_empty());
    assert_eq!(history.judge("", HANDOVER).violations, ["handover_ms"]);
}

#[test]
fn i14_a_restart_breaks_continuity_even_on_the_same_node_and_epoch() {
    let history = history(&[(0..20, "n1"), (23..100, "n1")]);
    let report = history.judge("", CONTINUITY);

    assert_eq!(report.violations, ["restarts", "failed_requests"]);
    assert_eq!(report.restarts, 1);
    assert_eq!(report.failed_requests, [(503, 3)].into());
    assert_eq!(report.longest_wait_ms, 4000);
    assert!(history.judge("", Service).violations.is_empty());
}

#[test]
fn i14_a_handover_must_be_timely_and_last_until_the_node_recovers() {
    let timely = history(&[(0..5, "n1"), (9..65, "n2"), (65..100, "n1")]).judge("", HANDOVER);
    assert_eq!(timely.handover_ms, Some(9500));
    assert!(timely.violations.is_empty());

    let late = history(&[(0..16, "n1"), (16..100, "n2")]);
    let undone = history(&[(0..5, "n1"), (5..30, "n2"), (30..35, "n1"), (35..100, "n2")]);
    for history in [late, undone] {
        assert_eq!(history.judge("", HANDOVER).violations, ["handover_ms"]);
    }
}

#[test]
fn i14_a_stall_until_the_end_of_the_fault_is_a_recovery_but_no_service() {
    let history = history(&[(0..5, "n1"), (70..100, "n1")]);
    assert!(history.judge("", Recovery).violations.is_empty());

    let report = history.judge("", Service);
    assert_eq!(report.violations, ["longest_wait_ms", "delivery_gap_ms"]);
    assert_eq!(report.recovery_ms, Some(11_000));
}

#[test]
fn i14_a_recovery_must_be_timely_and_last() {
    let never = history(&[(0..5, "n1")]);
    let relapsed = history(&[(0..65, "n1"), (80..100, "n1")]);
    for history in [never, relapsed] {
        assert_eq!(history.judge("", Recovery).violations, ["recovery_ms"]);
    }
}

#[test]
fn i14_a_workflow_that_claims_to_run_must_also_deliver() {
    let mut history = history(&[(0..100, "n1")]);
    let mut stalled = history.workflows["pushed"].clone();
    for sample in &mut stalled {
        sample.rows = 7;
    }
    history.workflows.insert("generated", stalled);

    let report = history.judge("", CONTINUITY);
    assert_eq!(report.violations, ["delivery_gap_ms", "recovery_ms"]);
}
