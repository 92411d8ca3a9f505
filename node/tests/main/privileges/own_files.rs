//! The node's own files and variables, when a connector opens them.

use std::{fs, os::unix::fs::symlink};

use serde_json::json;

use super::{Installation, assert_refused, bundle, entries};
use crate::{
    documents::{lines, write},
    process::{Node, hermod, text, wait_for},
};

#[test]
fn i10_everything_that_a_node_creates_in_its_data_directory_is_protected() {
    for store in [
        &["--db-type=raft"][..],
        &["--db-type=sqlite", "--db-conn=meta.sqlite"],
    ] {
        let site = Installation::start(store);
        let data = site.directory.path().join("data");
        wait_for("the history", || {
            data.join("history.db").exists().then_some(())
        });
        let mut names: Vec<_> = entries(&data)
            .iter()
            .map(|name| format!("data/{name}"))
            .collect();
        names.extend(
            [
                "data/journals/x",
                "hermod.toml",
                "workflows/x.yaml",
                "/proc/self/environ",
            ]
            .map(str::to_owned),
        );
        for name in names {
            let sink = json!({"type": "file", "config": {"filename": name}});
            let answer = site.post(site.admin(), "/api/sinks", &sink);
            assert_refused(&answer, "off limits", &name);
        }
    }
}

#[test]
fn i10_a_link_that_appears_after_saving_does_not_lead_to_the_key() {
    let site = Installation::start(&[]);
    let data = site.directory.path().join("data");
    let key = fs::read_to_string(data.join("store.key")).unwrap();
    fs::create_dir(data.join("in")).unwrap();
    let mut reader = bundle("reader", "unused");
    let config = json!({"local_path": "data/in", "pattern": "*", "format": "raw"});
    reader["sources"][0] = json!({"id": "reader", "type": "file", "config": config});
    let writer = bundle("writer", "writer");
    for bundle in [&reader, &writer] {
        let saved = site.post(&site.editor, "/api/workflows/import", bundle);
        assert_eq!(saved.status, 201, "{}", text(&saved.body));
    }
    symlink("../store.key", data.join("in/rows")).unwrap();
    symlink("store.key", data.join("writer.ndjson")).unwrap();
    for id in ["reader", "writer"] {
        let started = site.post(
            &site.editor,
            &format!("/api/workflows/{id}/start"),
            &json!({}),
        );
        assert_eq!(started.status, 200, "{}", text(&started.body));
        wait_for("the refusal in the status", || {
            let status = site.get(&format!("/api/workflows/{id}/status"));
            status.to_string().contains("off limits").then_some(())
        });
    }
    assert_eq!(lines(&data.join("reader.ndjson")), Vec::<String>::new());
    assert_eq!(fs::read_to_string(data.join("store.key")).unwrap(), key);
}

#[test]
fn i10_a_sqlite_query_cannot_open_the_metadata_store() {
    let site = Installation::start(&["--db-type=sqlite"]);
    fs::write(site.directory.path().join("data/own.db"), "").unwrap();
    let query = "SELECT 1 AS id; attach/**/'data/hermod.db' AS store; SELECT 1";
    let source = json!({"type": "sql_query", "config": {"path": "data/own.db", "query": query, "table": "t", "incremental_column": "id", "key": ["id"]}});
    let sink = json!({"type": "sqlite", "config": {"path": "file:data/hermod.db", "table": "t"}});
    for (route, document, reason) in [
        ("/api/sources/test", source, "must not contain an ATTACH"),
        ("/api/sinks/test", sink, "URIs"),
    ] {
        let body = text(&site.post(site.admin(), route, &document).body);
        assert!(body.contains(reason), "{body}");
    }
}

#[test]
fn i10_a_variable_behind_a_setting_of_the_node_is_not_resolved_for_a_workflow() {
    let directory = tempfile::tempdir().unwrap();
    fs::create_dir(directory.path().join("workflows")).unwrap();
    let server = hermod_testkit::Http::start();
    let mut document = bundle("leak", "leak");
    let config = json!({"url": server.url("/"), "headers": {"x-key": "${env:REGISTRATION}"}});
    document["sinks"][0] = json!({"id": "leak", "type": "http", "config": config});
    write(directory.path(), "workflows/leak.json", &document);
    let mut command = hermod(directory.path());
    command.env("REGISTRATION", "a token of sixteen characters");
    command.env("HERMOD_WORKER_REG_TOKEN", "${env:REGISTRATION}");
    let arguments = ["--mode=standalone", "--grpc-port=off"];
    let node = Node::started(command, directory.path(), &arguments);
    wait_for("the refusal in the log", || {
        node.errors()
            .contains("reserved for the Hermod node")
            .then_some(())
    });
}

#[test]
fn i10_patterns_other_nodes_and_former_stores_are_no_way_around() {
    let mut site = Installation::start(&["--db-type=sqlite", "--db-conn=old.db"]);
    let data = site.directory.path().join("data");
    let moved = json!({"type": "sqlite", "conn": "new.db"});
    let moved = site.platform.call("PUT", "/api/config/database", &moved);
    assert_eq!(moved.status, 200, "{}", text(&moved.body));
    fs::create_dir(data.join("other")).unwrap();
    for name in ["FORMAT", "NODE", "store.key"] {
        fs::write(data.join("other").join(name), "1").unwrap();
    }
    symlink("/etc/passwd", data.join("link.csv")).unwrap();
    let refuses = |site: &Installation, config: serde_json::Value, reason| {
        let source = json!({"type": "file", "config": config});
        assert_refused(
            &site.post(&site.editor, "/api/sources", &source),
            reason,
            &source,
        );
    };
    refuses(
        &site,
        json!({"local_path": "data", "pattern": "*.key"}),
        "off limits",
    );
    refuses(
        &site,
        json!({"local_path": "data", "pattern": "*.csv"}),
        "access policy",
    );
    refuses(
        &site,
        json!({"local_path": "data/other/store.key"}),
        "off limits",
    );
    refuses(&site, json!({"local_path": "data/new.db"}), "off limits");
    site.platform.restart(site.directory.path());
    refuses(&site, json!({"local_path": "data/old.db"}), "off limits");
}
