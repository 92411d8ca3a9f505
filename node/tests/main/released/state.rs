//! `state.tar.gz`: a killed node and its backup after 30 events, with the state of `deduplicate`, `count` and an open daily window.

use std::{fs, path::Path};

use serde_json::{Value, json};

use super::{clock::FixtureClock, extract_archive, releases};
use crate::{
    documents::lines,
    platform::{call, post},
    process::{text, wait_for},
};

fn rows(file: &Path) -> Vec<Value> {
    let lines = lines(file).into_iter();
    lines.map(|line| line.parse().unwrap()).collect()
}

fn assert_state_intact(directory: &Path, data_dir: &str) {
    let expected = fs::read_to_string(directory.join("expected.json")).unwrap();
    let expected: Value = expected.parse().unwrap();
    let arguments = [
        "--mode=standalone",
        "--grpc-port=off",
        "--node-name=golden",
        "--data-dir",
        data_dir,
    ];
    let node = FixtureClock::of(&directory.join("data")).start_node(directory, &arguments);
    let token = expected["token"].as_str().unwrap();
    let workflow = call(
        node.address,
        token,
        "GET",
        "/api/workflows/stateful",
        &Value::Null,
    );
    assert_eq!(workflow.status, 200, "{data_dir}: the API token");

    // A duplicate, one more event for the open window, and one that closes it.
    for (n, day) in [(0, 1), (30, 1), (31, 3)] {
        let event =
            format!(r#"{{"n":{n},"shop":"a","total":0.10,"at":"2026-01-0{day}T12:00:00Z"}}"#);
        wait_for("the webhook", || {
            (post(node.address, "events", event.as_bytes()) == 200).then_some(())
        });
    }
    let [counted, sums] = ["counted.ndjson", "sums.ndjson"].map(|name| directory.join(name));
    wait_for("both outputs", || {
        (rows(&counted).len() >= 2 && !rows(&sums).is_empty()).then_some(())
    });
    node.stop();
    let counts: Value = rows(&counted)
        .iter()
        .map(|row| json!([row["n"], row["nth"]]))
        .collect();
    assert_eq!(counts, json!([[30, 31], [31, 32]]), "{data_dir}");
    let totals: Vec<_> = rows(&sums)
        .iter()
        .map(|row| row["total"].to_string())
        .collect();
    assert_eq!(totals, ["3.10"], "{data_dir}");
}

#[test]
fn operator_state_tokens_and_backups_of_every_release_open_intact() {
    let mut releases = releases();
    releases.retain(|release| release.join("state.tar.gz").exists());
    assert!(!releases.is_empty());
    for release in releases {
        assert_state_intact(extract_archive(&release, "state").path(), "data");
        let directory = extract_archive(&release, "state");
        let restored = FixtureClock::of(&directory.path().join("data"))
            .hermod(directory.path())
            .args(["restore", "backup", "--data-dir", "restored"])
            .output()
            .unwrap();
        assert!(restored.status.success(), "{}", text(&restored.stderr));
        assert_state_intact(directory.path(), "restored");
    }
}
