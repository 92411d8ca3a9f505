//! I16: an edit is planned before it is saved, and a file changes no other workflow unasked.

use std::fs;

use serde_json::{Value, json};

use super::ClientFixture;
use crate::{documents::lines, http, process::wait_for};

fn workflow(id: &str, sinks: &Value) -> Value {
    json!({"edition": 3, "id": id, "source": {"type": "webhook", "path": id}, "sinks": sinks})
}

fn file(name: &str) -> Value {
    json!({"type": "file", "filename": format!("{name}.ndjson")})
}

fn down() -> Value {
    json!({"type": "http", "url": "http://127.0.0.1:1"})
}

impl ClientFixture {
    fn push(&self, workflow: &str, body: &str) {
        wait_for("the webhook to accept", || {
            http::post(self.node.address, workflow, body.as_bytes()).status == 200
        });
    }

    fn expect_lines(&self, name: &str, expected: &[&str]) {
        let path = self.path().join(format!("node/{name}.ndjson"));
        wait_for("delivery", || lines(&path) == expected);
    }
}

#[test]
fn i16_removed_sinks_backlog_is_handed_over_or_discarded_only_on_request() {
    let fixture = ClientFixture::signed_in();
    let before = json!({"all": file("all"), "crm": down(), "legacy": down()});
    fixture.write("w.json", &workflow("orders", &before));
    fixture.ok(&["apply", "-f", "w.json", "--start"]);
    fixture.push("orders", "1");
    fixture.push("orders", "2");
    wait_for("the outage to show", || {
        let status = fixture.json(&["workflow", "status", "orders"]).to_string();
        status.matches("\"blocked\"").count() == 2
    });

    fixture.write(
        "w.json",
        &workflow("orders", &json!({"all": file("all"), "new": file("new")})),
    );
    let refused = fixture.fails(1, &["apply", "-f", "w.json"]);
    assert!(refused.contains("--rename-sink crm=new"), "{refused}");
    assert!(!fixture.run(&["sink", "show", "new"]).status.success());

    let apply = [
        "apply",
        "-f",
        "w.json",
        "--rename-sink=crm=new",
        "--discard-backlog=legacy",
    ];
    let dry_run = fixture.json(&[&apply[..], &["--dry-run"]].concat());
    let plan = &dry_run["objects"].as_array().unwrap().last().unwrap()["plan"];
    assert_eq!(
        plan["removed_sinks"],
        json!([{"id": "crm", "messages": 2}, {"id": "legacy", "messages": 2}])
    );
    assert_eq!(plan["effects"][1]["destructive"], true, "{plan}");

    fixture.ok(&apply);
    fixture.ok(&["workflow", "wait", "orders"]);
    fixture.push("orders", "3");
    fixture.expect_lines("new", &["1", "2", "3"]);
    fixture.expect_lines("all", &["1", "2", "3"]);
}

#[test]
fn i16_step_does_not_move_in_front_of_the_messages_that_it_has_yet_to_mask() {
    let fixture = ClientFixture::signed_in();
    let (wait, mask) = (
        json!({"wait": {"for": "1h"}}),
        json!({"mapping": "del(.salary)"}),
    );
    let write = |steps: Value| {
        let mut document = workflow("orders", &json!({"out": file("out")}));
        document["steps"] = steps;
        fixture.write("w.json", &document);
    };
    write(json!([wait, mask]));
    fixture.ok(&["apply", "-f", "w.json", "--start"]);
    fixture.push("orders", r#"{"salary":1}"#);
    wait_for("the step to take the message", || {
        fixture
            .json(&["workflow", "status", "orders"])
            .to_string()
            .contains("\"held\":1")
    });

    write(json!([mask, wait]));
    let refused = fixture.fails(1, &["apply", "-f", "w.json"]);
    assert!(refused.contains("moves in front of `wait`"), "{refused}");

    write(json!([mask, wait, mask]));
    fixture.ok(&["apply", "-f", "w.json"]);
}

#[test]
fn i16_inline_sink_belongs_to_its_workflow_and_is_shared_by_reference() {
    let fixture = ClientFixture::signed_in();
    let null = |description: &str| json!({"out": {"type": "stdout", "description": description}});
    fixture.write("payroll.json", &workflow("payroll", &null("payroll")));
    fixture.write("news.json", &workflow("news", &null("payroll")));
    let refused = fixture.fails(2, &["apply", "-f", "payroll.json", "news.json"]);
    assert!(
        refused.contains("belongs to workflow `payroll`"),
        "{refused}"
    );

    fixture.ok(&["apply", "-f", "payroll.json"]);
    fixture.write("news.json", &workflow("news", &null("news")));
    for command in [&["apply"][..], &["workflow", "create"]] {
        let refused = fixture.fails(2, &[command, &["-f", "news.json"]].concat());
        assert!(
            refused.contains("belongs to workflow `payroll`"),
            "{refused}"
        );
        assert_eq!(
            fixture.json(&["sink", "show", "out"])["description"],
            "payroll"
        );
    }

    fixture.write("news.json", &workflow("news", &json!([{"ref": "out"}])));
    fixture.ok(&["workflow", "create", "-f", "news.json"]);

    fixture.write("news.json", &workflow("news", &null("news")));
    fixture.fails(2, &["apply", "-f", "news.json"]);
    fixture.ok(&["apply", "-f", "payroll.json"]);

    // Both exports can be applied to another server.
    let other = ClientFixture::signed_in();
    for id in ["payroll", "news"] {
        let exported = fixture.ok(&["workflow", "export", id, "--short"]);
        assert!(!exported.contains("nodes"), "{exported}");
        fs::write(other.path().join("w.yaml"), exported).unwrap();
        other.ok(&["apply", "-f", "w.yaml"]);
        assert!(other.ok(&["apply", "-f", "w.yaml"]).contains("0 updated"));
    }
}

#[test]
fn i16_workflow_that_uses_a_sink_without_defining_it_cannot_redefine_it() {
    let fixture = ClientFixture::signed_in();
    fixture.write(
        "payroll.json",
        &workflow("payroll", &json!({"out": file("payroll")})),
    );
    fixture.ok(&["apply", "-f", "payroll.json"]);
    let mut news = workflow("news", &json!({"own": file("own")}));
    news["dead_letter_sink_id"] = "out".into();
    fixture.write("news.json", &news);
    fixture.ok(&["apply", "-f", "news.json"]);

    fixture.write(
        "news.json",
        &workflow("news", &json!({"out": file("news")})),
    );
    let refused = fixture.fails(2, &["apply", "-f", "news.json"]);
    assert!(
        refused.contains("belongs to workflow `payroll`"),
        "{refused}"
    );

    fixture.write(
        "payroll.json",
        &workflow("payroll", &json!({"out": file("moved")})),
    );
    fixture.ok(&["apply", "-f", "payroll.json"]);
}

#[test]
fn raising_an_edition_keeps_what_is_shared_and_allows_its_limits() {
    let fixture = ClientFixture::signed_in();
    let write = |id: &str, edition: u8, sinks: &Value| {
        let mut document = workflow(id, sinks);
        document["edition"] = edition.into();
        document["shard_key"] = "customer".into();
        fixture.write(&format!("{id}.json"), &document);
    };
    let mut sinks = json!({"crm": down()});
    write("a", 1, &sinks);
    write("b", 1, &sinks);
    fixture.ok(&["apply", "-f", "a.json", "b.json"]);

    sinks["crm"]["lanes"] = 64.into();
    write("a", 3, &sinks);
    fixture.fails(2, &["apply", "-f", "a.json"]);

    write("b", 3, &sinks);
    fixture.ok(&["validate", "b.json"]);
    fixture.ok(&["apply", "-f", "a.json", "b.json"]);
    assert_eq!(fixture.json(&["sink", "show", "crm"])["lanes"], 64);
}

#[test]
fn i13_a_key_that_the_backlog_lacks_is_refused_while_the_workflow_runs() {
    let fixture = ClientFixture::signed_in();
    let write_storing = |setting: &str, name: &str, headers: &[&str]| {
        let mut document = workflow("orders", &json!({"crm": down()}));
        document["source"][setting] = name.into();
        document["source"]["include_headers"] = json!(headers);
        fixture.write("w.json", &document);
    };
    let write = |setting, name| write_storing(setting, name, &["x-shop", "x-customer"]);
    let apply = ["apply", "-f", "w.json"];
    write_storing("key_field", "id", &["x-shop"]);
    fixture.ok(&["apply", "-f", "w.json", "--start"]);
    fixture.push("orders", r#"{"id": 1}"#);
    let wait_for_outage = || {
        wait_for("the outage to show", || {
            let status = fixture.json(&["workflow", "status", "orders"]).to_string();
            status.contains("\"blocked\"")
        });
    };
    wait_for_outage();

    // The waiting message has arrived before this header was stored.
    fixture.ok(&["workflow", "stop", "orders"]);
    write("key_field", "id");
    fixture.ok(&["apply", "-f", "w.json", "--start"]);
    fixture.push("orders", r#"{"id": 2}"#);
    wait_for_outage();

    write("key_header", "x-shop");
    let preview = fixture.run(&["apply", "-f", "w.json", "--dry-run"]);
    let warnings = crate::process::text(&preview.stderr);
    assert!(preview.status.success(), "{warnings}");
    assert!(!warnings.contains("all keys"), "{warnings}");

    write("key_header", "x-customer");
    fixture.fails(1, &["apply", "-f", "w.json", "--dry-run"]);
    let refused = fixture.fails(1, &apply);
    assert!(refused.contains("all keys would wait"), "{refused}");
    assert!(!refused.contains("concurrently"), "{refused}");

    fixture.ok(&["workflow", "stop", "orders"]);
    wait_for("a dry run to accept the edit, and to show its plan", || {
        let preview = fixture.run(&["apply", "-f", "w.json", "--dry-run"]);
        let warning = "warning: workflow `orders`: The messages that wait for";
        preview.status.success() && crate::process::text(&preview.stderr).contains(warning)
    });
    fixture.ok(&apply);
}
