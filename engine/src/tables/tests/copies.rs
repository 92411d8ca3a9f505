//! Tests of the state of copies, and of the progress of their snapshots.

use hermod_sdk::TableEvent;
use serde_json::json;

use super::*;
use crate::tables::basis::CopyRoute;

const FIRST_RUN: RunStart = RunStart {
    is_resumed: false,
    ..RESUMED
};

fn edited(earlier: &TableTracker, edit: fn(&mut CopyRoute)) -> TableTracker {
    let mut definition = definition(&["a", "b"]);
    edit(&mut definition.routes[0]);
    let tracker = restart(earlier, "buf/w/1");
    tracker.start(definition, RESUMED);
    tracker
}

fn rows(count: usize) -> Vec<Message> {
    vec![
        Message::new("", "{}")
            .with_table(ORDERS)
            .with_operation(Operation::Snapshot);
        count
    ]
}

fn progress(tracker: &TableTracker, delivered: u64) -> (Option<TablePhase>, u64) {
    tracker.advance(|| (delivered, 100));
    let table = tracker.statuses(None).remove(0);
    (table.phase, table.rows_copied)
}

#[test]
fn i12_any_change_of_its_basis_makes_a_copy_unverified_even_if_reverted() {
    let first = restarted(None, &["a", "b"]);
    assert_eq!(causes(&edited(&first, |_| {})), []);

    let edits: [fn(&mut CopyRoute); 3] = [
        |route| route.steps = 1,
        |route| route.target = 1,
        |route| {
            route
                .source_settings
                .insert("columns".into(), json!(["orders.a"]));
        },
    ];
    for edit in edits {
        let reverted = edited(&edited(&first, edit), |_| {});
        assert_eq!(causes(&reverted), [DivergenceCause::Unverified]);
        assert_eq!(diverged_sinks(&reverted), ["a"]);
        assert!(reverted.mark_repaired(ORDERS));
        assert_eq!(causes(&edited(&reverted, |_| {})), []);
    }
}

#[test]
fn i12_sink_that_is_added_or_connected_later_is_unverified() {
    let first = restarted(None, &["a"]);
    assert_eq!(
        diverged_sinks(&restarted(Some(&first), &["a", "b", "log"])),
        ["b"]
    );
    let without_a = restarted(Some(&first), &["log"]);
    assert_eq!(diverged_sinks(&restarted(Some(&without_a), &["a"])), ["a"]);

    let disconnected = edited(&restarted(None, &["a", "b"]), |route| {
        route.source = "other".into();
    });
    assert_eq!(causes(&disconnected), []);
    assert_eq!(diverged_sinks(&edited(&disconnected, |_| {})), ["a"]);
}

#[test]
fn correcting_a_sink_before_its_first_row_marks_nothing() {
    let first = tracker();
    first.start(definition(&["a", "b"]), FIRST_RUN);
    list(&first, Streaming, false);
    assert_eq!(causes(&edited(&first, |route| route.target = 1)), []);

    first.count_written("a", rows(1).iter());
    assert_eq!(
        diverged_sinks(&edited(&first, |route| route.target = 1)),
        ["a"]
    );
}

#[test]
fn upgrade_adopts_the_definition_and_keeps_the_marks_of_events() {
    let mark = json!({"cause": "replay", "sink": "b", "reason": "", "since_ms": 1, "latest_ms": 1, "repairing": false});
    let released = json!({
        "stream": "buf/w/1", "is_listed": true, "sinks": {"a": null, "b": null}, "steps": {"a": 5, "b": 5},
        "tables": [[ORDERS, {"is_captured": true, "divergences": [mark]}]],
    });
    let stored = zstd::bulk::compress(released.to_string().as_bytes(), 1).unwrap();
    let upgraded = TableTracker::new("w", "buf/w/1", Some(&stored));
    upgraded.start(definition(&["a", "b"]), RESUMED);
    list(&upgraded, Streaming, false);
    assert_eq!(causes(&upgraded), [DivergenceCause::Replay]);
    assert_eq!(progress(&upgraded, 0).0, Some(Streaming));

    let (stored, _) = edited(&upgraded, |route| route.target = 1)
        .encode()
        .unwrap();
    let stored: serde_json::Value =
        serde_json::from_slice(&zstd::decode_all(&*stored).unwrap()).unwrap();
    assert_eq!(stored["tables"][0][1]["divergences"][1]["cause"], "skipped");
}

#[test]
fn i12_missed_change_is_settled_for_each_sink_and_only_by_what_started_later() {
    let tracker = restarted(None, &["a", "b", "log"]);
    notify(&tracker, None, TableNoticeKind::Unverified);
    verify(&tracker, "a", VerificationVerdict::Equal, 1);
    verify(&tracker, "a", VerificationVerdict::Inconclusive, u64::MAX);
    assert_eq!(diverged_sinks(&tracker), ["a", "b"]);
    verify(&tracker, "a", VerificationVerdict::Equal, u64::MAX);

    let mut truncate =
        Message::of_table("", TableEvent::truncate_before_snapshot()).with_table(ORDERS);
    for (read_ms, misses_another, marks) in
        [(1, false, 1), (i64::MAX, true, 1), (i64::MAX, false, 0)]
    {
        truncate.ingest_time_ms = read_ms;
        tracker.record_emptied(&truncate, "b");
        if misses_another {
            notify(&tracker, Some("b"), TableNoticeKind::Unverified);
        }
        assert_eq!(diverged_sinks(&tracker), ["b"]);
        list(&tracker, Streaming, false);
        tracker.advance(|| (1, 1));
        assert_eq!(causes(&tracker).len(), marks);
    }
}

#[test]
fn i12_changes_that_a_crashed_node_may_hold_make_the_copies_unverified() {
    for (is_stopped, stream, marks) in [
        (false, "buf/w/1", 0),
        (false, "buf/w/2", 1),
        (true, "buf/w/2", 0),
    ] {
        let first = tracker();
        first.start(
            definition(&["a"]),
            RunStart {
                may_strand_changes: true,
                ..RESUMED
            },
        );
        list(&first, Streaming, false);
        if is_stopped {
            first.stop(false);
        }
        let second = restart(&first, stream);
        second.start(definition(&["a"]), RESUMED);
        assert_eq!(causes(&second).len(), marks);
    }
}

#[test]
fn i12_a_backlog_that_is_lost_after_a_handover_makes_the_copies_unverified() {
    use crate::tables::losses::NodeFate::{Finished, Missing, Removed};

    for (fate, marks) in [(Missing, 0), (Finished, 0), (Removed, 1)] {
        let first = tracker();
        let run = RunStart {
            may_strand_changes: true,
            node: Some(1),
            ..RESUMED
        };
        first.start(definition(&["a"]), run);
        list(&first, Streaming, false);
        first.stop(true);

        let second = restart(&first, "buf/w/2");
        second.start(definition(&["a"]), RESUMED);
        second.record_fate(&second.awaited_owners()[0], fate);
        assert_eq!(causes(&second).len(), marks, "{fate:?}");
    }
}

#[test]
fn phase_and_rows_say_what_the_slowest_sink_has_across_a_restart() {
    let first = restarted(None, &["a", "log"]);
    first.record_appended(first.count_ingested(&rows(10)), || 30);
    first.count_written("log", rows(10).iter());
    assert_eq!(progress(&first, 20), (Some(TablePhase::Pending), 0));
    first.count_written("a", rows(4).iter());
    assert_eq!(progress(&first, 24), (Some(Snapshotting), 4));

    let second = restarted(Some(&first), &["a", "log"]);
    assert_eq!(progress(&second, 24), (Some(Snapshotting), 4));
    second.count_written("a", rows(6).iter());
    assert_eq!(progress(&second, 30), (Some(Streaming), 10));

    // A repair reads rows again that the copy has.
    second.record_appended(second.count_ingested(&rows(2)), || 40);
    assert_eq!(progress(&second, 30), (Some(Streaming), 10));
    second.end_source();
    assert_eq!(progress(&second, 40), (Some(TablePhase::Copied), 10));

    let without_position = restart(&second, "buf/w/1");
    without_position.start(definition(&["a"]), FIRST_RUN);
    assert_eq!(causes(&without_position), [DivergenceCause::Unverified]);
}

#[test]
fn i12_tables_of_a_source_that_has_yet_to_connect_keep_their_marks() {
    let first = restarted(None, &["a"]);
    first.record_unordered_replay(&rows(1).remove(0).with_table("renamed"), "a");

    let mut merged = definition(&["a"]);
    merged.members = vec!["db".into(), "other".into()];
    let mut report = TableReport::new("public.other", Streaming);
    report.members = vec!["other".into()];
    let second = restart(&first, "buf/w/1");
    second.start(merged, RESUMED);
    second.apply_listing(&[report]);
    assert_eq!(second.summary().diverged_names, [ORDERS]);
}
