mod copies;

use hermod_model::operations::{DivergenceCause, TableVerification, VerificationVerdict};
use hermod_sdk::TablePhase::{self, Snapshotting, Streaming};

use hermod_sdk::TableNoticeKind;

use super::{timeline::TableTimelineKind, *};

const ORDERS: &str = "public.orders";

fn tracker() -> TableTracker {
    TableTracker::new("w", "buf/w/1", None)
}

fn restart(tracker: &TableTracker, stream: &str) -> TableTracker {
    let (stored, _) = tracker.encode().unwrap();
    TableTracker::new("w", stream, Some(&stored))
}

fn notify(tracker: &TableTracker, sink: Option<&str>, kind: TableNoticeKind) {
    tracker.apply_notices(sink, &[TableNotice::new(ORDERS, kind, "column `a`")]);
}

fn list(tracker: &TableTracker, phase: TablePhase, is_diverged: bool) {
    let mut report = TableReport::new(ORDERS, phase);
    report.diverged = is_diverged.then(|| "column `a`".to_owned());
    tracker.apply_listing(&[report]);
}

fn causes(tracker: &TableTracker) -> Vec<DivergenceCause> {
    let tables = tracker.statuses(None).into_iter();
    let divergences = tables.flat_map(|table| table.divergences);
    divergences.map(|divergence| divergence.cause).collect()
}

fn verify(tracker: &TableTracker, sink: &str, outcome: VerificationVerdict, started_ms: u64) {
    let verification = TableVerification::new(sink, outcome, started_ms, started_ms);
    tracker.record_verification(ORDERS, verification);
}

#[test]
fn i12_reset_repairs_only_once_the_snapshot_is_read_and_delivered() {
    let first = tracker();
    list(&first, Streaming, false);
    notify(&first, Some("copy"), TableNoticeKind::Diverged);
    notify(&first, Some("other"), TableNoticeKind::Reset);
    notify(&first, Some("copy"), TableNoticeKind::Reset);
    first.advance(|| (10, 10));
    assert_eq!(causes(&first).len(), 1, "the listing predates the reset");

    let second = restart(&first, "buf/w/1");
    second.advance(|| (10, 10));
    list(&second, Snapshotting, false);
    second.advance(|| (20, 20));
    list(&second, Streaming, false);
    second.advance(|| (25, 30));
    assert_eq!(causes(&second), [DivergenceCause::Sink]);
    second.advance(|| (30, 99));
    assert_eq!(causes(&second), []);
    assert_eq!(second.take_timeline()[0].kind, TableTimelineKind::Repaired);
}

#[test]
fn i12_divergence_during_a_repair_outlasts_it() {
    let tracker = tracker();
    for kind in [
        TableNoticeKind::Diverged,
        TableNoticeKind::Reset,
        TableNoticeKind::Diverged,
    ] {
        notify(&tracker, Some("copy"), kind);
    }
    tracker.advance(|| (1, 1));
    assert_eq!(causes(&tracker), [DivergenceCause::Sink]);
}

#[test]
fn i12_verification_clears_only_its_sink_and_only_what_preceded_it() {
    let tracker = tracker();
    notify(&tracker, Some("copy"), TableNoticeKind::Diverged);
    verify(&tracker, "copy", VerificationVerdict::Equal, 1);
    verify(&tracker, "other", VerificationVerdict::Equal, u64::MAX);
    verify(
        &tracker,
        "copy",
        VerificationVerdict::Inconclusive,
        u64::MAX,
    );
    assert_eq!(causes(&tracker), [DivergenceCause::Sink]);
    verify(&tracker, "copy", VerificationVerdict::Equal, u64::MAX);
    assert_eq!(causes(&tracker), []);
    verify(&tracker, "copy", VerificationVerdict::Different, 1);
    assert_eq!(causes(&tracker), [DivergenceCause::Verification]);
}

#[test]
fn i12_divergence_that_the_source_reports_ends_only_at_the_source() {
    let tracker = tracker();
    list(&tracker, Streaming, true);
    verify(&tracker, "copy", VerificationVerdict::Equal, u64::MAX);
    assert!(tracker.mark_repaired(ORDERS));
    assert_eq!(causes(&tracker), [DivergenceCause::Source]);
    list(&tracker, Streaming, false);
    list(&tracker, Streaming, false);
    tracker.advance(|| (1, 1));
    assert_eq!(causes(&tracker), []);
}

#[test]
fn i9_source_waits_only_for_its_own_marks() {
    let tracker = tracker();
    tracker.mark_saved(tracker.encode().unwrap().1);

    notify(&tracker, Some("copy"), TableNoticeKind::Diverged);
    assert!(!tracker.has_unsaved(SaveUrgency::BeforeAppend));

    notify(&tracker, None, TableNoticeKind::Diverged);
    assert!(tracker.has_unsaved(SaveUrgency::BeforeAppend));
}

#[test]
fn repeated_divergence_is_one_timeline_entry_and_one_urgent_save() {
    let tracker = tracker();
    notify(&tracker, Some("copy"), TableNoticeKind::Diverged);
    assert!(tracker.has_unsaved(SaveUrgency::Now));
    tracker.mark_saved(tracker.encode().unwrap().1);
    notify(&tracker, Some("copy"), TableNoticeKind::Diverged);
    assert!(!tracker.has_unsaved(SaveUrgency::Now));
    notify(&tracker, None, TableNoticeKind::SchemaChanged);
    let timeline = tracker.take_timeline();
    assert_eq!(timeline.len(), 2);
    assert!(timeline[0].at_ms < timeline[1].at_ms);
}

#[test]
fn table_that_left_the_workflow_is_hidden_until_it_returns() {
    let first = tracker();
    list(&first, Streaming, false);
    notify(&first, Some("copy"), TableNoticeKind::Diverged);
    let second = restart(&first, "buf/w/1");
    assert_eq!(second.summary().diverged, 1);
    second.apply_listing(&[TableReport::new("public.other", Streaming)]);
    assert_eq!((second.summary().count, second.summary().diverged), (1, 0));
    let entry = second.take_timeline().pop().unwrap();
    assert!(entry.table == ORDERS && entry.detail.contains("no longer lists"));
    let third = restart(&second, "buf/w/1");
    list(&third, Streaming, false);
    assert_eq!(causes(&third), [DivergenceCause::Sink]);
}

#[test]
fn i12_dead_letters_left_on_another_node_keep_the_table_diverged() {
    let first = tracker();
    first.set_dead_letters(&[(ORDERS.into(), 2)].into());
    assert_eq!(causes(&first), [DivergenceCause::DeadLetters]);
    let (same_buffer, other_buffer) = (restart(&first, "buf/w/1"), restart(&first, "buf/w/2"));
    same_buffer.set_dead_letters(&BTreeMap::new());
    other_buffer.set_dead_letters(&BTreeMap::new());
    assert_eq!(causes(&same_buffer), []);
    assert_eq!(causes(&other_buffer), [DivergenceCause::Skipped]);
}

#[test]
fn counts_changes_and_lags_only_tables_that_wait() {
    let tracker = tracker();
    let row = |table: &str, operation, ingest_time_ms| {
        let mut row = Message::new("", "{}").with_table(table);
        row.ingest_time_ms = ingest_time_ms;
        row.with_operation(operation)
    };
    tracker.count_ingested(&[
        row("a", Operation::Snapshot, 10),
        row("a", Operation::Create, 10),
        row("b", Operation::Update, 20),
        row("a", Operation::Delete, 10),
        row("topic", Operation::Event, 20),
    ]);
    let tables = tracker.statuses(Some(15));
    let tables = tables.iter();
    let tables: Vec<_> = tables
        .map(|table| (&*table.name, table.changes, table.lag_ms > 0))
        .collect();
    assert_eq!(tables, [("a", 2, false), ("b", 1, true)]);
}

#[test]
fn i9_stored_status_is_bounded_and_keeps_every_divergence() {
    let tracker = tracker();
    for number in 0..5_000 {
        let reason: String = (0..8).map(|_| uuid::Uuid::now_v7().to_string()).collect();
        let table = format!("public.table_{number}");
        tracker.diverge(&table, DivergenceCause::Sink, "copy", &reason);
    }
    let (stored, _) = tracker.encode().unwrap();
    assert!(stored.len() <= 512 << 10);
    let tables = decode_table_statuses(&stored).unwrap();
    assert_eq!(tables.len(), 5_000);
    assert!(tables.iter().all(|table| table.divergences.len() == 1));
}

const RESUMED: RunStart = RunStart {
    is_resumed: true,
    may_strand_changes: false,
    node: None,
    may_leave_buffer: false,
};

/// Returns a definition in which the source `db` reaches every sink, and all but `log` keep copies.
fn definition(sinks: &[&str]) -> CopyDefinition {
    let routes = sinks
        .iter()
        .filter(|sink| **sink != "log")
        .map(|sink| basis::CopyRoute {
            source: "db".into(),
            sink: (*sink).into(),
            ..basis::CopyRoute::default()
        });
    CopyDefinition {
        default_source: "db".into(),
        sinks: sinks.iter().map(|sink| Text::from(*sink)).collect(),
        routes: routes.collect(),
        ..CopyDefinition::default()
    }
}

/// Returns a tracker that continues from an earlier one, with a table that the source lists.
fn restarted(earlier: Option<&TableTracker>, sinks: &[&str]) -> TableTracker {
    let tracker = earlier.map_or_else(tracker, |earlier| restart(earlier, "buf/w/1"));
    tracker.start(definition(sinks), RESUMED);
    list(&tracker, Streaming, false);
    tracker
}

fn diverged_sinks(tracker: &TableTracker) -> Vec<String> {
    let divergences = tracker.statuses(None).remove(0).divergences;
    divergences.into_iter().filter_map(|one| one.sink).collect()
}

#[test]
fn i12_target_that_lacks_its_last_commit_has_diverged() {
    let offset = |stream: &str, last| hermod_sdk::CommittedOffset {
        stream: stream.into(),
        epoch: 1,
        last,
        position: None,
    };
    for (found, is_diverged) in [
        (vec![offset("other", 1), offset("s", 7)], false),
        (vec![offset("s", 9)], false),
        (vec![offset("s", 6), offset("other", 9)], true),
        (Vec::new(), true),
    ] {
        let first = restarted(None, &["a"]);
        first.check_committed("a", &[]);
        first.record_committed("a", "s", 7);
        let second = restarted(Some(&first), &["a"]);
        second.check_committed("a", &found);
        assert_eq!(
            !diverged_sinks(&second).is_empty(),
            is_diverged,
            "{found:?}"
        );
    }
}

#[test]
fn i9_max_tables_limits_the_tables_with_a_status() {
    let tables: Vec<_> = (0..TABLES_MAX + 2)
        .map(|n| TableReport::new(format!("t{n}"), TablePhase::Streaming))
        .collect();
    let tracker = tracker();
    tracker.apply_listing(&tables);
    assert_eq!(tracker.state.lock().tables.len(), TABLES_MAX);

    tracker.set_tables_max(TABLES_MAX + 1);
    tracker.apply_listing(&tables);
    assert_eq!(tracker.state.lock().tables.len(), TABLES_MAX + 1);
}

#[test]
fn i17_only_an_owner_that_is_removed_before_it_has_finished_marks_a_target() {
    use losses::NodeFate::{Finished, Missing, Removed};

    let run_on = |node| RunStart {
        may_strand_changes: true,
        may_leave_buffer: true,
        node: Some(node),
        ..RESUMED
    };
    // Whether an orderly end leaves a backlog, or `None` for a crash.
    for (has_backlog, fates, is_marked) in [
        (None, [Missing, Removed], true),
        (None, [Missing, Missing], false),
        (None, [Finished, Removed], false),
        (Some(false), [Removed, Removed], false),
        (Some(true), [Missing, Removed], true),
        (Some(true), [Finished, Removed], false),
    ] {
        let mut latest = tracker();
        latest.start(definition(&["a"]), run_on(1));
        let commits = losses::TargetCommits {
            target: 7,
            stream: "buf/w/1".to_owned(),
            own: 0,
            others: 0,
            has_moved: false,
        };
        latest.compare_commits("a", commits, false);
        if let Some(has_backlog) = has_backlog {
            latest.stop(has_backlog);
        }

        for fate in fates {
            latest = restart(&latest, "buf/w/2");
            latest.start(definition(&["a"]), run_on(2));
            for owner in latest.awaited_owners() {
                assert_eq!((owner.node, &*owner.stream), (1, "buf/w/1"));
                latest.record_fate(&owner, fate);
            }
        }
        let marked = latest.state.lock().losses["a"].marked;
        assert_eq!(marked.is_some(), is_marked, "{fates:?}");
    }
}
