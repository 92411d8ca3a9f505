//! Every suggested repair command works as printed and preserves all intact data.

use std::{fs, path::Path, process::Command};

use serde_json::{Value, json};

use crate::{
    documents::{directory_with, lines, lock_sink_file, webhook_to_file},
    http::post,
    platform::{TestPlatform, call},
    process::{NodeProcess, hermod, run, text},
};

/// Runs a printed line in a shell, as a user would, and returns its stdout.
fn run_in_shell(directory: &Path, line: &str) -> String {
    let binary = Path::new(env!("CARGO_BIN_EXE_hermod"));
    let path = format!(
        "{}:{}",
        binary.parent().unwrap().display(),
        std::env::var("PATH").unwrap()
    );
    let mut shell = Command::new("sh");
    for (name, value) in hermod(directory).get_envs() {
        match value {
            Some(value) => shell.env(name, value),
            None => shell.env_remove(name),
        };
    }
    let output = shell
        .args(["-c", line])
        .current_dir(directory)
        .env("PATH", path)
        .output()
        .unwrap();
    assert!(output.status.success(), "{line}: {}", text(&output.stderr));
    text(&output.stdout)
}

/// Flips one bit in the first occurrence of a string in a log's segments.
fn corrupt_log(log: &Path, needle: &str) {
    for file in fs::read_dir(log).unwrap() {
        let path = file.unwrap().path();
        let mut bytes = fs::read(&path).unwrap();
        let mut windows = bytes.windows(needle.len());
        if let Some(offset) = windows.position(|window| window == needle.as_bytes()) {
            bytes[offset] ^= 1;
            return fs::write(&path, bytes).unwrap();
        }
    }
    panic!("{needle} not in any segment");
}

#[test]
fn i6_command_printed_by_wal_repair_activates_repaired_log() {
    let root = directory_with(&webhook_to_file());
    let directory = root.path();
    let data_dir_args = ["--data-dir", "it's my data"];
    let lock = lock_sink_file(&directory.join("out.ndjson"));
    let start_args = [
        &["run", "w.json", "--drain-timeout", "100ms"][..],
        &data_dir_args,
    ]
    .concat();
    let node = NodeProcess::start(directory, &start_args);
    for number in 0..5 {
        let payload = format!("payload-{number}");
        assert_eq!(post(node.address, "in", payload.as_bytes()).status, 200);
    }
    node.stop();
    drop(lock);
    let log = directory.join("it's my data/log");
    corrupt_log(&log, "payload-2");

    let repair = [&["wal", "repair", "the copy"][..], &data_dir_args].concat();
    let repaired = run(directory, &repair);
    assert!(repaired.status.success(), "{}", text(&repaired.stderr));
    let printed = text(&repaired.stdout);
    assert!(printed.contains("lost: "), "{printed}");
    // The command must work from any working directory.
    run_in_shell(&std::env::temp_dir(), printed.lines().last().unwrap());
    assert!(
        log.with_extension("damaged").is_dir(),
        "the old log is kept"
    );

    let node = NodeProcess::start(
        directory,
        &[&["run", "w.json"][..], &data_dir_args].concat(),
    );
    node.stop();
    let expected = [0, 1, 3, 4].map(|number| format!("payload-{number}"));
    assert_eq!(lines(&directory.join("out.ndjson")), expected);
}

#[test]
fn i6_damaged_store_prints_repair_steps_that_preserve_intact_data() {
    let root = tempfile::tempdir().unwrap();
    let directory = root.path();
    let platform = TestPlatform::start(directory, &[]);
    let mut document = webhook_to_file();
    document["workflow"]["description"] = json!("an early version");
    platform.run(&document);
    document["workflow"]["id"] = json!("later");
    document["workflow"]["description"] = json!("a later workflow");
    document["sources"][0]["config"]["path"] = json!("later");
    for side in ["sources", "sinks"] {
        document[side][0]["id"] = json!(format!("later-{side}"));
    }
    document["workflow"]["nodes"][0]["ref_id"] = json!("later-sources");
    document["workflow"]["nodes"][1]["ref_id"] = json!("later-sinks");
    platform.run(&document);
    let TestPlatform { node, token } = platform;
    node.stop();

    let verify_args = ["wal", "--store", "verify", "--output", "json"];
    let healthy = run(directory, &verify_args);
    assert_eq!(healthy.status.code(), Some(0));
    let healthy: Value = serde_json::from_slice(&healthy.stdout).unwrap();
    assert!(healthy["records"].as_u64() > Some(0), "{healthy}");

    corrupt_log(&directory.join("data/store/log"), "an early version");
    assert_eq!(run(directory, &verify_args).status.code(), Some(1));
    let start_args = [
        "--mode=standalone",
        "--port=0",
        "--grpc-port=off",
        "--log-format=text",
    ];
    let failed = run(directory, &start_args);
    let stderr = text(&failed.stderr);
    assert!(stderr.contains("HMD-0019"), "{stderr}");
    let hint = stderr.lines().find(|line| line.contains("hint: ")).unwrap();
    let command = hint.split('`').nth(1).unwrap();

    let printed = run_in_shell(directory, command);
    assert!(printed.contains("lost: "), "{printed}");
    run_in_shell(directory, printed.lines().last().unwrap());
    let node = NodeProcess::start(directory, &["--mode=standalone", "--grpc-port=off"]);
    // The administrator, the API token and the other workflow survived.
    let later = call(
        node.address,
        &token,
        "GET",
        "/api/workflows/later",
        &Value::Null,
    );
    assert_eq!(
        later.json()["description"],
        "a later workflow",
        "{}",
        text(&later.body)
    );
    node.stop();
}

#[test]
fn wal_commands_fail_and_create_nothing_without_log() {
    let root = tempfile::tempdir().unwrap();
    let directory = root.path();
    fs::create_dir_all(directory.join("data/other")).unwrap();
    for arguments in [
        &["wal", "inspect", "--dir", "data/other"][..],
        &["wal", "repair", "copy", "--dir", "data/other"],
        &["wal", "--store", "inspect"],
        &["wal", "--store", "repair", "copy"],
    ] {
        let output = run(directory, arguments);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}");
        assert!(
            text(&output.stderr).contains("HMD-0005"),
            "{}",
            text(&output.stderr)
        );
    }
    assert!(!directory.join("copy").exists());
    assert_eq!(
        fs::read_dir(directory.join("data/other")).unwrap().count(),
        0
    );
}
