//! Named connections in files and in the CLI.

use serde_json::{Value, json};

use super::ClientFixture;
use crate::{
    documents::write,
    process::{NodeProcess, run, text, wait_for},
};

fn workflow(path: &str) -> Value {
    json!({
        "connections": {"shop": {"type": "sqlite", "path": path}},
        "source": {"type": "generator", "rate": 20},
        "sink": {"type": "sqlite", "connection": "shop", "table": "events"},
    })
}

#[test]
fn change_of_a_connection_reaches_a_running_workflow() {
    let fixture = ClientFixture::signed_in();
    fixture.write("load.json", &workflow("first.db"));
    fixture.ok(&["apply", "-f", "load.json", "--start"]);
    wait_for("the first database", || {
        fixture.path().join("node/first.db").exists().then_some(())
    });
    assert!(
        fixture
            .ok(&["apply", "-f", "load.json"])
            .contains("4 unchanged")
    );

    let mut connection = fixture.json(&["connection", "show", "shop"]);
    connection["config"]["path"] = json!("second.db");
    fixture.write("shop.json", &connection);
    fixture.ok(&["connection", "update", "-f", "shop.json"]);
    wait_for("the second database", || {
        fixture.path().join("node/second.db").exists().then_some(())
    });
}

#[test]
fn provisioned_file_cannot_redirect_the_connection_of_another() {
    let directory = tempfile::tempdir().unwrap();
    let workflows = directory.path().join("workflows");
    std::fs::create_dir(&workflows).unwrap();
    write(&workflows, "a.json", &workflow("first.db"));
    write(&workflows, "b.json", &workflow("second.db"));

    let node = NodeProcess::start(
        directory.path(),
        &[
            "--mode=standalone",
            "--grpc-port=off",
            "--workflows=workflows",
        ],
    );
    wait_for("the rejection", || {
        node.stderr()
            .contains("connection `shop` already exists")
            .then_some(())
    });
    wait_for("the first database", || {
        directory.path().join("first.db").exists().then_some(())
    });
}

#[test]
fn file_runs_with_its_connection_and_reports_a_misspelled_one() {
    let directory = tempfile::tempdir().unwrap();
    let mut document = workflow("shop.db");
    document["source"]["count"] = json!(1);
    write(directory.path(), "load.json", &document);
    assert!(
        NodeProcess::run(directory.path(), "load.json")
            .wait()
            .success()
    );
    assert!(directory.path().join("shop.db").exists());

    document["sink"]["connection"] = json!("shops");
    write(directory.path(), "load.json", &document);
    let output = run(directory.path(), &["validate", "load.json"]);
    let printed = text(&output.stdout) + &text(&output.stderr);
    assert!(
        printed.contains("/sink/connection: there is no connection `shops`. Did you mean `shop`?"),
        "{printed}"
    );
}

#[test]
fn file_with_only_a_map_of_connections_is_applied() {
    let fixture = ClientFixture::signed_in();
    let document = json!({"connections": {"shop": {"type": "sqlite", "path": "shop.db"}}});
    fixture.write("shop.json", &document);

    fixture.ok(&["apply", "-f", "shop.json"]);

    let connection = fixture.json(&["connection", "show", "shop"]);
    assert_eq!(connection["config"]["path"], "shop.db");
}
