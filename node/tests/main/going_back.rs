//! I17: sources and targets that go back in time, and the remedies of failures.

mod other_sources;
mod sources;
mod targets;

use std::process::Output;

use hermod_testkit::PostgresTestServer;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    platform::TestPlatform,
    process::{hermod, text, wait_for},
};

pub(crate) const BACK_UP: &str = "DROP TABLE IF EXISTS old_events; DROP TABLE IF EXISTS old_tokens; \
     CREATE TABLE old_events AS SELECT * FROM events; CREATE TABLE old_tokens AS SELECT * FROM hermod_tokens";

pub(crate) const RESTORE: &str = "BEGIN; DELETE FROM hermod_tokens; INSERT INTO hermod_tokens SELECT * FROM old_tokens; \
     DELETE FROM events; INSERT INTO events SELECT * FROM old_events; COMMIT";

/// A node with the workflow `copy`, whose sink is `out`.
pub(crate) struct Site {
    pub(crate) platform: TestPlatform,
    directory: TempDir,
}

pub(crate) fn bundle(source: &(&str, Value), sink: &(&str, Value)) -> Value {
    json!({
        "workflow": {
            "edition": 3, "id": "copy", "keep": {"for": "1h"},
            "nodes": [{"id": "in", "type": "source", "ref_id": "in"}, {"id": "out", "type": "sink", "ref_id": "out"}],
            "edges": [{"source_id": "in", "target_id": "out"}],
        },
        "sources": [{"id": "in", "type": source.0, "config": source.1}],
        "sinks": [{"id": "out", "type": sink.0, "config": sink.1}],
    })
}

/// Copies `public.orders` to a table of that name.
pub(crate) fn copy_of_orders(source: &str, target: &str) -> Value {
    bundle(
        &(
            "postgres_cdc",
            json!({"connection_string": source, "tables": ["public.orders"], "heartbeat_ms": 500}),
        ),
        &(
            "postgres",
            json!({"connection_string": target, "table": "{table}"}),
        ),
    )
}

pub(crate) fn logical_server() -> PostgresTestServer {
    PostgresTestServer::start_with(&[("wal_level", "logical")])
}

impl Site {
    pub(crate) fn start(bundle: &Value) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let platform = TestPlatform::start(directory.path(), &[]);
        platform.start_bundle(bundle);
        Self {
            platform,
            directory,
        }
    }

    pub(crate) fn get(&self, resource: &str) -> Value {
        self.platform
            .call(
                "GET",
                &format!("/api/workflows/copy/{resource}"),
                &Value::Null,
            )
            .json()
    }

    /// Waits until a part of the status has a value, and returns the status.
    #[track_caller]
    pub(crate) fn wait_for_status(&self, pointer: &str, value: &Value) -> Value {
        wait_for(&format!("`{pointer}` to be {value}"), || {
            let status = self.get("status");
            if status.pointer(pointer) == Some(value) {
                Ok(status)
            } else {
                Err(status)
            }
        })
    }

    fn save(&self, resource: &str, change: impl FnOnce(&mut Value)) {
        let path = format!("/api/{resource}");
        let mut document = self
            .platform
            .call("GET", path.split('?').next().unwrap(), &Value::Null)
            .json();
        let header = format!("if-match: {}\r\n", document["etag"].as_str().unwrap());
        change(&mut document);

        let saved = self.platform.call_with("PUT", &path, &header, &document);
        assert_eq!(saved.status, 200, "{}", text(&saved.body));
    }

    /// Changes a document, and waits until the workflow runs with it.
    fn edit(&self, resource: &str, change: impl FnOnce(&mut Value)) {
        let epoch = self.get("status")["epoch"].clone();
        self.save(resource, change);
        wait_for("the next run", || {
            let status = self.get("status");
            status["state"] == "running" && status["epoch"] != epoch
        });
    }

    fn restart(&mut self) {
        self.platform.restart(self.directory.path());
    }

    fn run(&self, arguments: &str) -> Output {
        hermod(self.directory.path())
            .env(
                "HERMOD_SERVER",
                format!("http://{}", self.platform.node.address),
            )
            .env("HERMOD_TOKEN", &self.platform.token)
            .args(arguments.split(' '))
            .output()
            .unwrap()
    }

    /// Runs the command that `workflow status` suggests for an action, and returns its preview.
    #[track_caller]
    fn follow(&self, action: &str) -> String {
        let command = wait_for("the remedy", || {
            let status = text(&self.run("workflow status copy").stdout);
            let mut commands = status
                .lines()
                .filter_map(|line| line.split_once(": hermod "));
            let command =
                commands.find(|(_, command)| command.starts_with(&format!("workflow {action} ")));
            command
                .map(|(_, command)| command.to_owned())
                .ok_or(status.clone())
        });

        let output = self.run(&command);
        assert!(output.status.success(), "{}", text(&output.stderr));
        text(&output.stderr)
    }
}

#[track_caller]
pub(crate) fn wait_for_rows(expected: &str, query: impl Fn() -> Result<String, String>) {
    wait_for(&format!("the rows `{expected}`"), || {
        let rows = query();
        (rows.as_deref() == Ok(expected))
            .then_some(())
            .ok_or(format!("{rows:?}"))
    });
}
