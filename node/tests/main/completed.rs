//! Dead letters that are replayed or discarded after their workflow has completed.

use std::{fs, path::Path};

use serde_json::{Value, json};

use crate::{
    documents::{lines, webhook_to_file},
    platform::TestPlatform,
    process::{text, wait_for},
};

const WORKFLOW: &str = "/api/workflows/orders";

fn start_import(directory: &Path, buffer: &str, mut config: Value) -> TestPlatform {
    config["local_path"] = json!("in.csv");
    config["format"] = json!("csv");
    config["mode"] = json!("once");

    let mut bundle = webhook_to_file();
    bundle["workflow"]["buffer"] = json!({"type": buffer});
    bundle["sources"][0]["type"] = json!("file");
    bundle["sources"][0]["config"] = config;

    let platform = TestPlatform::start(directory, &[]);
    platform.start_bundle(&bundle);
    platform
}

fn wait_until_completed(platform: &TestPlatform, dead_letters: u64) -> Value {
    wait_for("the workflow to complete", || {
        let workflow = platform.call("GET", WORKFLOW, &Value::Null).json();
        let status = workflow["status"].clone();
        let is_done = status["state"] == "completed" && workflow["owner_id"].is_null();
        if is_done && status["dead_letters"] == dead_letters {
            Ok(status)
        } else {
            Err(status)
        }
    })
}

fn change_dead_letters(platform: &TestPlatform, action: &str, body: &Value) {
    let response = platform.call("POST", &format!("{WORKFLOW}/dead-letters/{action}"), body);
    assert!(response.status < 300, "{}", text(&response.body));
}

#[test]
fn i3_replays_are_delivered_without_reading_the_source_again() {
    for buffer in ["file", "cluster"] {
        let directory = tempfile::tempdir().unwrap();
        let input = directory.path().join("in.csv");
        let rows = "n\n1\n2,x\n3,x\n4,x\n";
        fs::write(&input, rows).unwrap();
        let mut platform = start_import(directory.path(), buffer, json!({"delimiter": ","}));
        let status = wait_until_completed(&platform, 3);
        let node = status["node"].as_str().unwrap();

        fs::write(&input, format!("{rows}5\n")).unwrap();
        let corrected = json!({"message": {"payload": r#"{"n":"2"}"#}});
        change_dead_letters(&platform, &format!("{node}/0/replay"), &corrected);
        wait_until_completed(&platform, 2);

        fs::remove_file(&input).unwrap();
        platform.restart(directory.path());
        wait_for("the dead letters to be listed", || {
            let path = format!("{WORKFLOW}/dead-letters");
            platform.call("GET", &path, &Value::Null).json()["total"] == 2
        });
        let corrected = json!({"message": {"payload": r#"{"n":"3"}"#}});
        change_dead_letters(&platform, &format!("{node}/1/replay"), &corrected);
        wait_until_completed(&platform, 1);

        change_dead_letters(&platform, "discard", &json!({"all": true}));
        wait_until_completed(&platform, 0);
        assert_eq!(
            lines(&directory.path().join("out.ndjson")),
            [r#"{"n":"1"}"#, r#"{"n":"2"}"#, r#"{"n":"3"}"#],
            "{buffer}"
        );
    }
}

#[test]
#[ignore = "long: a rarer case"]
fn restart_during_a_replay_does_not_open_the_source() {
    for buffer in ["file", "cluster"] {
        let directory = tempfile::tempdir().unwrap();
        let input = directory.path().join("in.csv");
        fs::write(&input, "n\n1\n2,x\n").unwrap();
        let mut platform = start_import(directory.path(), buffer, json!({"delimiter": ","}));
        let status = wait_until_completed(&platform, 1);
        let node = status["node"].as_str().unwrap();

        // A directory in place of the sink's file keeps the replay pending.
        let output = directory.path().join("out.ndjson");
        fs::remove_file(&output).unwrap();
        fs::create_dir_all(&output).unwrap();
        fs::write(&input, "n\n1\n2,x\n3\n").unwrap();
        let corrected = json!({"message": {"payload": r#"{"n":"2"}"#}});
        change_dead_letters(&platform, &format!("{node}/0/replay"), &corrected);
        wait_for("the replay to stall", || {
            let workflow = platform.call("GET", WORKFLOW, &Value::Null).json();
            workflow["status"]["reason"].is_string()
        });

        platform.node.kill();
        fs::remove_dir(&output).unwrap();
        platform.restart(directory.path());
        wait_until_completed(&platform, 0);
        assert_eq!(lines(&output), [r#"{"n":"2"}"#], "{buffer}");
    }
}

#[test]
fn i12_correction_in_the_notation_of_the_file_is_not_delivered_as_text() {
    let directory = tempfile::tempdir().unwrap();
    fs::write(
        directory.path().join("in.csv"),
        "id;day\n1;13.02.2026\n2;soon\n",
    )
    .unwrap();
    let config = json!({"delimiter": ";", "infer_types": true, "date_order": "day_first", "column_types": {"day": "date"}});
    let platform = start_import(directory.path(), "file", config);
    let status = wait_until_completed(&platform, 1);
    let node = status["node"].as_str().unwrap();
    let replay = |seq: u64, day: &str| {
        let corrected = json!({"message": {"payload": json!({"id": 2, "day": day}).to_string()}});
        change_dead_letters(&platform, &format!("{node}/{seq}/replay"), &corrected);
    };

    replay(0, "01.02.2026");
    wait_for("the replay to be rejected", || {
        let list = platform.call("GET", &format!("{WORKFLOW}/dead-letters"), &Value::Null);
        text(&list.body).contains("`day` is ambiguous")
    });
    wait_until_completed(&platform, 1);

    replay(1, "2026-02-01");
    wait_until_completed(&platform, 0);
    let written = lines(&directory.path().join("out.ndjson"));
    assert_eq!(written.len(), 2, "{written:?}");
    assert!(written[1].contains("2026-02-01"), "{written:?}");
}
