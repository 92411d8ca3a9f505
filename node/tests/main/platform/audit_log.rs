//! A metadata store after long use: a full audit log, many tombstones, and a clock that is ahead.

use std::{fs, path::Path};

use serde_json::{Value, json};

use super::{
    TestPlatform,
    alert_rules::{AlertState, STORE_ALERTS, wait_for_alerts},
};
use crate::{
    documents::{lines, webhook_to_file},
    process::{hermod, run, text, wait_for},
};

/// Restarts the node with such a store.
fn age(platform: &mut TestPlatform, directory: &Path) {
    assert!(
        run(directory, &["store", "export", "now.ndjson"])
            .status
            .success()
    );
    platform.node.kill();

    let mut rows: Vec<Value> = lines(&directory.join("now.ndjson"))
        .iter()
        .map(|line| line.parse().unwrap())
        .collect();
    let mut head = rows.remove(0);
    rows.pop();
    let entry = rows.last().unwrap().clone();
    for sequence in head["next_entry"].as_u64().unwrap()..100_000 {
        rows.push(entry.clone());
        rows.last_mut().unwrap()["entry"]["sequence"] = sequence.into();
    }
    rows.splice(
        0..0,
        (0..50_001).map(|n| {
            json!({"object": {
                "kind": "setting", "id": format!(".deleted-workflows/old{n}"), "version": 1,
                "created_ms": 1, "changed_ms": 1, "text": r#"{"epoch":5,"discarded_epoch":5}"#,
            }})
        }),
    );
    head["next_entry"] = 100_000.into();
    head["now_ms"] = (head["now_ms"].as_u64().unwrap() + 3_600_000).into();
    rows.push(json!({"end": {"lines": rows.len()}}));
    rows.insert(0, head);

    let archive: String = rows.iter().map(|row| row.to_string() + "\n").collect();
    fs::write(directory.join("old.ndjson"), archive).unwrap();
    fs::remove_dir_all(directory.join("data/store")).unwrap();
    let imported = run(directory, &["store", "import", "old.ndjson"]);
    assert!(imported.status.success(), "{}", text(&imported.stderr));
    platform.node = TestPlatform::start_node(directory, &[]);
}

fn audit(platform: &TestPlatform, directory: &Path, arguments: &[&str]) -> String {
    let output = hermod(directory)
        .env("HERMOD_SERVER", format!("http://{}", platform.node.address))
        .env("HERMOD_TOKEN", &platform.token)
        .arg("audit")
        .args(arguments)
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
    text(&output.stdout)
}

#[test]
#[ignore = "long: imports a store of 150,000 rows"]
fn i9_aged_store_raises_alerts_and_stops_no_operator() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let mut platform = TestPlatform::start(directory, &[]);
    platform.run(&webhook_to_file());
    age(&mut platform, directory);

    let act = |action| {
        platform
            .call(
                "POST",
                &format!("/api/workflows/orders/{action}"),
                &json!({}),
            )
            .status
    };
    wait_for_alerts(&STORE_ALERTS, AlertState::Firing, || {
        platform.call("GET", "/api/alerts", &Value::Null).json()
    });
    assert_eq!(
        platform.call("GET", "/api/settings", &Value::Null).status,
        200
    );
    assert_eq!(
        ["sinks/file/pause", "stop", "start"].map(act),
        [204, 200, 507]
    );

    assert!(audit(&platform, directory, &["export"]).lines().count() >= 100_002);
    audit(&platform, directory, &["trim", "--before=2999-01-01"]);
    assert_eq!(act("start"), 200);
}

#[test]
fn entries_are_removed_only_on_request_or_after_their_retention() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let platform = TestPlatform::start(directory, &[]);
    let export = || audit(&platform, directory, &["export"]);

    audit(&platform, directory, &["trim", "--before=2000-01-01"]);
    assert!(export().contains("platform.setup"));
    audit(&platform, directory, &["trim", "--before=2999-01-01"]);
    assert!(!export().contains("platform.setup"));

    platform.set("audit_retention", &json!("1s"));
    wait_for("the entry to expire", || {
        !export().contains("setting.update")
    });
    assert!(export().contains("audit.trim"));
}
