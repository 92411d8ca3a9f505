//! Protection of the node's own files and environment variables from connectors.

use std::{fs, os::unix::fs::symlink};

use serde_json::json;

use super::{Installation, assert_rejected, bundle, file_names};
use crate::{
    documents::{lines, write},
    process::{NodeProcess, hermod, text, wait_for},
};

#[test]
fn i10_all_node_files_in_data_directory_are_protected() {
    for store in [
        &["--db-type=raft"][..],
        &["--db-type=sqlite", "--db-conn=meta.sqlite"],
    ] {
        let installation = Installation::start(store);
        let data = installation.directory.path().join("data");
        wait_for("the history", || {
            data.join("history.db").exists().then_some(())
        });
        let mut names: Vec<_> = file_names(&data)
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
            let response = installation.post(installation.admin(), "/api/sinks", &sink);
            assert_rejected(&response, "off limits", &name);
        }
    }
}

#[test]
fn i10_symlink_created_after_saving_cannot_reach_store_key() {
    let installation = Installation::start(&[]);
    let data = installation.directory.path().join("data");
    let key = fs::read_to_string(data.join("store.key")).unwrap();
    fs::create_dir(data.join("in")).unwrap();
    let mut reader = bundle("reader", "unused");
    let config = json!({"local_path": "data/in", "pattern": "*", "format": "raw"});
    reader["sources"][0] = json!({"id": "reader", "type": "file", "config": config});
    let writer = bundle("writer", "writer");
    for bundle in [&reader, &writer] {
        let saved = installation.post(&installation.editor, "/api/workflows/import", bundle);
        assert_eq!(saved.status, 201, "{}", text(&saved.body));
    }
    symlink("../store.key", data.join("in/rows")).unwrap();
    symlink("store.key", data.join("writer.ndjson")).unwrap();
    for id in ["reader", "writer"] {
        let started = installation.post(
            &installation.editor,
            &format!("/api/workflows/{id}/start"),
            &json!({}),
        );
        assert_eq!(started.status, 200, "{}", text(&started.body));
        wait_for("the rejection in the status", || {
            let status = installation.get(&format!("/api/workflows/{id}/status"));
            status.to_string().contains("off limits").then_some(())
        });
    }
    assert_eq!(lines(&data.join("reader.ndjson")), Vec::<String>::new());
    assert_eq!(fs::read_to_string(data.join("store.key")).unwrap(), key);
}

#[test]
fn i10_a_sqlite_query_cannot_open_the_metadata_store() {
    let installation = Installation::start(&["--db-type=sqlite"]);
    fs::write(installation.directory.path().join("data/own.db"), "").unwrap();
    let query = "SELECT 1 AS id; attach/**/'data/hermod.db' AS store; SELECT 1";
    let source = json!({"type": "sql_query", "config": {"path": "data/own.db", "query": query, "table": "t", "incremental_column": "id", "key": ["id"]}});
    let sink = json!({"type": "sqlite", "config": {"path": "file:data/hermod.db", "table": "t"}});
    for (route, document, reason) in [
        ("/api/sources/test", source, "must not contain an ATTACH"),
        ("/api/sinks/test", sink, "URIs"),
    ] {
        let body = text(
            &installation
                .post(installation.admin(), route, &document)
                .body,
        );
        assert!(body.contains(reason), "{body}");
    }
}

#[test]
fn i10_workflow_cannot_resolve_variable_used_by_node_setting() {
    let directory = tempfile::tempdir().unwrap();
    fs::create_dir(directory.path().join("workflows")).unwrap();
    let server = hermod_testkit::MockHttpServer::start();
    let mut document = bundle("leak", "leak");
    let config = json!({"url": server.url("/"), "headers": {"x-key": "${env:REGISTRATION}"}});
    document["sinks"][0] = json!({"id": "leak", "type": "http", "config": config});
    write(directory.path(), "workflows/leak.json", &document);
    let mut command = hermod(directory.path());
    command.env("REGISTRATION", "a token of sixteen characters");
    command.env("HERMOD_WORKER_REG_TOKEN", "${env:REGISTRATION}");
    let arguments = ["--mode=standalone", "--grpc-port=off"];
    let node = NodeProcess::start_with_command(command, directory.path(), &arguments);
    wait_for("the rejection in the log", || {
        node.stderr()
            .contains("reserved for the Hermod node")
            .then_some(())
    });
}

#[test]
fn i10_globs_other_nodes_and_former_stores_do_not_bypass_protection() {
    let mut installation = Installation::start(&["--db-type=sqlite", "--db-conn=old.db"]);
    let data = installation.directory.path().join("data");
    let moved = json!({"type": "sqlite", "conn": "new.db"});
    let moved = installation
        .platform
        .call("PUT", "/api/config/database", &moved);
    assert_eq!(moved.status, 200, "{}", text(&moved.body));
    fs::create_dir(data.join("other")).unwrap();
    for name in ["FORMAT", "NODE", "store.key"] {
        fs::write(data.join("other").join(name), "1").unwrap();
    }
    symlink("/etc/passwd", data.join("link.csv")).unwrap();
    let assert_source_rejected =
        |installation: &Installation, config: serde_json::Value, reason| {
            let source = json!({"type": "file", "config": config});
            assert_rejected(
                &installation.post(&installation.editor, "/api/sources", &source),
                reason,
                &source,
            );
        };
    assert_source_rejected(
        &installation,
        json!({"local_path": "data", "pattern": "*.key"}),
        "off limits",
    );
    assert_source_rejected(
        &installation,
        json!({"local_path": "data", "pattern": "*.csv"}),
        "access policy",
    );
    assert_source_rejected(
        &installation,
        json!({"local_path": "data/other/store.key"}),
        "off limits",
    );
    assert_source_rejected(
        &installation,
        json!({"local_path": "data/new.db"}),
        "off limits",
    );
    installation.platform.restart(installation.directory.path());
    assert_source_rejected(
        &installation,
        json!({"local_path": "data/old.db"}),
        "off limits",
    );
}
