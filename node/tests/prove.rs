//! Short runs of `hermod prove`, which kills the built binary under load.

use std::process::Command;

use hermod_chaos::cluster::{ClusterTestOptions, FaultKind, TestedBuffer, run_test};
use serde_json::Value;

fn prove(arguments: &[&str]) -> std::process::Output {
    // A cluster holds an election after 350 ms without a heartbeat, so its nodes must not queue behind
    // the servers of other tests. Only root can raise their priority.
    rustix::process::setpriority_process(None, -5).ok();

    Command::new(env!("CARGO_BIN_EXE_hermod"))
        .arg("prove")
        .args(arguments)
        .output()
        .expect("the binary was built for this test")
}

#[test]
fn i1_acknowledged_messages_survive_repeated_kills() {
    let dir = tempfile::tempdir().expect("failed to create a temp directory");
    let run_dir = dir.path().join("run");
    let output = prove(&[
        "--cycles",
        "5",
        "--seed",
        "7",
        "--data-dir",
        run_dir.to_str().expect("non-UTF-8 path"),
    ]);
    let stderr = String::from_utf8_lossy(&output.stderr);
    let report: Value = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("no report ({error}): {stderr}"));
    assert!(output.status.success(), "{report:#} {stderr}");
    for (field, expected) in [
        ("cycles", 5),
        ("kills", 5),
        ("seed", 7),
        ("lost", 0),
        ("order_inversions", 0),
        ("altered", 0),
    ] {
        assert_eq!(report[field], expected, "{field} in {report:#}");
    }
    let acknowledged = report["acknowledged"].as_u64().expect("a count");
    let delivered = report["delivered"].as_u64().expect("a count");
    assert!(acknowledged > 0 && delivered >= acknowledged, "{report:#}");
    // Check the report's counts against the output file.
    let file = std::fs::read_to_string(run_dir.join("delivered.ndjson")).expect("the sink's file");
    let duplicated = report["duplicated"].as_u64().expect("a count");
    assert_eq!(file.lines().count() as u64, delivered + duplicated);
}

#[test]
fn i1_i4_cluster_buffer_keeps_every_message_once_and_in_order_when_the_owner_is_lost() {
    let output = prove(&["--cluster", "--faults", "kill,wipe", "--seed", "7"]);
    let stderr = String::from_utf8_lossy(&output.stderr);
    let report: Value = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("no report ({error}): {stderr}"));
    assert!(output.status.success(), "{report:#} {stderr}");
    for field in ["lost", "duplicated", "regressions", "stale_keys"] {
        assert_eq!(report[field], 0, "{field} in {report:#}");
    }
    assert_eq!(report["delivered"], report["acknowledged"]);
    for fault in ["kill", "wipe"] {
        assert_eq!(report["faults"][fault]["gap_ms"]["n"], 1, "{report:#}");
    }
}

#[test]
#[ignore = "long: repeats the cluster run with another fault"]
fn i1_every_node_serves_across_a_cut_link_and_the_owner_can_still_be_lost() {
    // Network namespaces require root.
    if !rustix::process::geteuid().is_root() {
        return;
    }
    let output = prove(&["--cluster", "--faults", "cut-link", "--seed", "7"]);
    let report = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{report} {stderr}");
}

#[test]
#[ignore = "long: a full cluster run that tests only the checker"]
fn i4_cluster_checker_detects_that_a_file_buffer_takeover_restores_older_values() {
    let mut options = ClusterTestOptions::new(env!("CARGO_BIN_EXE_hermod"));
    let dir = tempfile::tempdir().expect("failed to create a temp directory");
    options.dir = Some(dir.path().to_owned());
    options.buffer = TestedBuffer::File;
    options.strict = true;
    options.faults = vec![FaultKind::Kill];
    options.rounds = 1;
    options.seed = Some(7);
    let report = run_test(&options).expect("a verdict");
    for check in ["regressions", "stale_keys"] {
        assert!(report.violations.contains(&check), "{check}: {report:#?}");
    }
    assert!(
        report.totals.holds(),
        "the file buffer's own guarantees: {report:#?}"
    );
}

#[test]
fn prove_exits_with_error_code_and_no_report_when_it_cannot_run() {
    let dir = tempfile::tempdir().expect("failed to create a temp directory");
    std::fs::write(dir.path().join("something"), "").expect("failed to create a file");
    let output = prove(&["--data-dir", dir.path().to_str().expect("non-UTF-8 path")]);
    assert_eq!(output.status.code(), Some(1));
    assert!(output.stdout.is_empty());
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(
        stderr.contains("HMD-0018") && stderr.contains("is not empty"),
        "{stderr}"
    );
}
