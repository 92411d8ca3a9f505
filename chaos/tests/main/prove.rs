//! The crash test must pass a correct node, detect each injected fault, and give no verdict when a
//! run is inconclusive.

use std::{fs, path::Path, process::Command, time::Duration};

use hermod_chaos::prove::{CrashTestOptions, CrashTestReport, run};

use crate::fake_node::{FAULT, LIFE};

/// Runs the crash test against a fake node with `fault`. The node binary is a script that
/// re-executes this test binary.
fn prove(fault: &str) -> anyhow::Result<CrashTestReport> {
    let dir = tempfile::tempdir().unwrap();
    let program = dir.path().join("node");
    let test_binary = std::env::current_exe().unwrap();
    let script = format!(
        "#!/bin/sh\n{FAULT}={fault} {LIFE}=\"$*\" exec '{}' --exact fake_node::life --nocapture\n",
        test_binary.display()
    );
    // Another test's child could inherit a file that this process is writing, and a file that is
    // open for writing cannot be executed.
    let draft = dir.path().join("node.sh");
    fs::write(&draft, script).unwrap();
    let installed = Command::new("install").arg(draft).arg(&program).status();
    assert!(installed.unwrap().success());

    let options = CrashTestOptions {
        cycles: 3,
        seed: Some(11),
        stuck_after: Duration::from_secs(7),
        connections: 4,
        keys: 4,
        dir: Some(dir.path().join("run")),
        ..CrashTestOptions::new(program)
    };
    run(&options)
}

#[test]
fn correct_node_passes() {
    let report = prove("none").unwrap();
    assert!(report.holds(), "{report:?}");
    assert_eq!((report.cycles, report.kills, report.seed), (3, 3, 11));
    assert!(
        report.acknowledged > 0 && report.verdict.delivered >= report.acknowledged,
        "{report:?}"
    );
    assert!(report.sent >= report.verdict.delivered, "{report:?}");
}

#[test]
fn detects_acknowledgment_before_write() {
    let report = prove("forgets").unwrap();
    assert!(!report.holds());
    assert!(report.verdict.lost > 0, "{report:?}");
    assert!(!report.verdict.lost_ids.is_empty() && report.verdict.lost_ids.len() <= 20);
}

#[test]
fn detects_reordering() {
    let report = prove("swaps").unwrap();
    assert!(!report.holds());
    assert!(report.verdict.order_inversions > 0, "{report:?}");
}

#[test]
fn duplicates_are_counted_but_allowed() {
    let report = prove("repeats").unwrap();
    assert!(report.holds(), "{report:?}");
    assert!(
        report.verdict.duplicated >= report.acknowledged,
        "{report:?}"
    );
}

#[test]
fn detects_altered_message() {
    let report = prove("changes").unwrap();
    assert!(!report.holds());
    assert!(report.verdict.altered > 0, "{report:?}");
}

#[test]
fn rejecting_node_gives_no_verdict() {
    let error = prove("refuses").unwrap_err();
    assert!(format!("{error:#}").contains("422"), "{error:#}");
}

#[test]
fn startup_failure_gives_no_verdict_and_shows_node_log() {
    let error = prove("ends").unwrap_err();
    assert!(format!("{error:#}").contains("injected crash"), "{error:#}");
}

#[test]
fn node_that_never_delivers_gives_no_verdict() {
    // The buffered messages are undelivered, but not lost.
    let error = prove("holds").unwrap_err();
    assert!(
        format!("{error:#}").contains("delivery has stalled"),
        "{error:#}"
    );
}

#[test]
fn rejects_non_empty_directory() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("delivered.ndjson"), "").unwrap();
    let options = CrashTestOptions {
        dir: Some(dir.path().to_owned()),
        ..CrashTestOptions::new("/bin/true")
    };
    assert!(format!("{:#}", run(&options).unwrap_err()).contains("is not empty"));
    assert!(Path::new(dir.path()).join("delivered.ndjson").exists());
}
