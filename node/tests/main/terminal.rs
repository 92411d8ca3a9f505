//! What commands tell the user, and how they work in a pipeline.

use std::{fs, io::Write, process::Stdio};

use hermod_testkit::free_port;
use serde_json::Value;
use tempfile::TempDir;

use crate::process::{NodeProcess, hermod, run, text, wait_for};

fn directory_with(workflow: &str) -> TempDir {
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("flow.yaml"), workflow).unwrap();
    directory
}

#[test]
fn run_ends_with_totals_and_a_rerun_says_why_it_moves_nothing() {
    let directory = directory_with(
        "source: {type: file, local_path: in.ndjson, mode: once}\nsteps: [{filter: .n == 1}]\nsink: stdout",
    );
    fs::write(
        directory.path().join("in.ndjson"),
        "{\"n\":1}\n{\"n\":2}\n{\"n\":3}\nbroken\n",
    )
    .unwrap();

    for expected in [
        "4 read, 1 delivered, 2 filtered, 1 dead-lettered",
        "an earlier run",
    ] {
        let output = run(
            directory.path(),
            &["run", "flow.yaml", "--port=0", "--log-format=text"],
        );
        assert!(text(&output.stderr).contains(expected), "{output:?}");
    }
}

#[test]
fn run_that_never_started_fails_when_it_is_stopped() {
    let directory = directory_with(&format!(
        "source: {{type: postgres_cdc, host: 127.0.0.1, port: {}, user: ann, tables: [a]}}\nsink: stdout",
        free_port()
    ));
    let mut node = NodeProcess::run(directory.path(), "flow.yaml");
    wait_for("the source to fail", || node.stderr().contains("refused"));

    node.terminate();

    assert_eq!(node.wait().code(), Some(1));
    assert!(node.stderr().contains("never started"), "{}", node.stderr());
}

#[test]
fn stdin_records_are_delivered_while_the_pipe_is_open() {
    let directory =
        directory_with("source: {type: stdin, format: csv}\nsink: {type: file, filename: out}");
    let delivered = || fs::read_to_string(directory.path().join("out")).unwrap_or_default();

    for runs in 1..=2 {
        let mut child = hermod(directory.path())
            .args(["run", "flow.yaml", "--port=0", "--log=warn"])
            .stdin(Stdio::piped())
            .spawn()
            .unwrap();
        let mut input = child.stdin.take().unwrap();
        input.write_all(b"a;b\n1;2\n3;").unwrap();
        wait_for("the first record", || {
            delivered().lines().count() == 2 * runs - 1
        });
        input.write_all(b"4").unwrap();
        drop(input);

        assert!(child.wait().unwrap().success());
        assert_eq!(
            delivered(),
            "{\"a\":\"1\",\"b\":\"2\"}\n{\"a\":\"3\",\"b\":\"4\"}\n".repeat(runs)
        );
    }
}

#[test]
fn errors_are_json_with_output_json() {
    let directory = directory_with("");
    for arguments in [
        &["verify", "absent.yaml", "--output", "json"][..],
        &["copy", "absent.csv", "shop.db", "--output=json"],
        &["workflow", "status", "--unknown", "--output", "json"],
    ] {
        let output = run(directory.path(), arguments);
        let error: Value = serde_json::from_slice(&output.stderr).unwrap();
        assert!(
            !output.status.success() && error["code"].is_string(),
            "{output:?}"
        );
    }
}

#[test]
fn completions_and_man_pages_cover_subcommands() {
    let directory = directory_with("");
    for shell in ["bash", "zsh", "fish"] {
        let script = run(directory.path(), &["completions", shell]).stdout;
        assert!(text(&script).contains("from-option"), "{shell}");
    }

    assert!(
        run(directory.path(), &["man", "--dir", "man"])
            .status
            .success()
    );
    assert!(directory.path().join("man/hermod-dlq-list.1").exists());
}
