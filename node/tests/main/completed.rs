//! Dead letters that are replayed or discarded after their workflow has completed.

use std::fs;

use serde_json::{Value, json};

use crate::{
    documents::{lines, webhook_to_file},
    platform::TestPlatform,
    process::{text, wait_for},
};

const WORKFLOW: &str = "/api/workflows/orders";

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
        let mut bundle = webhook_to_file();
        bundle["workflow"]["buffer"] = json!({"type": buffer});
        bundle["sources"][0]["type"] = json!("file");
        bundle["sources"][0]["config"] =
            json!({"local_path": "in.csv", "format": "csv", "delimiter": ",", "mode": "once"});
        let mut platform = TestPlatform::start(directory.path(), &[]);
        platform.start_bundle(&bundle);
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
