//! A node with a metadata store: the API, state after a restart, and access control.

mod adoption;
pub(crate) mod alert_rules;
mod alerting;
mod audit_log;
mod backups;
mod cdc_cleanup;
pub(crate) mod erasure;
mod fallback;
mod memory;
mod server_database;
mod shared_sqlite;
mod store_migration;
mod unassigned;
mod workers;
mod workflow_files;

use std::{fs, net::SocketAddr, path::Path};

use hermod_testkit::{MariaDbTestServer, PostgresTestServer};
use serde_json::{Value, json};

use crate::{
    documents::{directory_with, lines, webhook_to_file, write},
    http::{TestHttpClient, TestHttpResponse},
    process::{NodeProcess, run, text, wait_for},
};

pub(crate) const PASSWORD: &str = "correct horse battery";

/// A running node with an administrator account and its API token.
pub(crate) struct TestPlatform {
    pub(crate) node: NodeProcess,
    pub(crate) token: String,
}

impl TestPlatform {
    pub(crate) fn start(directory: &Path, extra_args: &[&str]) -> Self {
        let node = Self::start_node(directory, extra_args);
        fs::write(directory.join("password"), PASSWORD).unwrap();
        let created = run(directory, &["setup", "--password-file", "password"]);
        assert!(created.status.success(), "{}", text(&created.stderr));
        let token = create_token(node.address, "admin", "Administrator");
        Self { node, token }
    }

    fn start_node(directory: &Path, extra_args: &[&str]) -> NodeProcess {
        let has_mode = extra_args
            .iter()
            .any(|argument| argument.starts_with("--mode"));
        let role = if has_mode {
            &[][..]
        } else {
            &["--mode=standalone"]
        };
        let arguments = [role, &["--grpc-port=off"], extra_args].concat();
        NodeProcess::start(directory, &arguments)
    }

    /// Kills the node, starts it again, and waits until it has started its active workflows.
    pub(crate) fn restart(&mut self, directory: &Path) {
        self.restart_with(directory, &[]);
    }

    pub(crate) fn restart_with(&mut self, directory: &Path, extra_args: &[&str]) {
        self.node.kill();
        self.node = Self::start_node(directory, extra_args);

        let workflows = self.call("GET", "/api/workflows", &Value::Null).json();
        for workflow in workflows["data"].as_array().unwrap() {
            if workflow["active"] == true {
                self.wait_for_new_run(workflow["id"].as_str().unwrap());
            }
        }
    }

    /// Waits until the current process runs a workflow, or the workflow has ended.
    ///
    /// The state `running` does not prove that, because it may be the last report of a killed
    /// process. Step counters are never stored, so only a live run has them.
    fn wait_for_new_run(&self, id: &str) {
        let path = format!("/api/workflows/{id}/status");
        wait_for("the workflow to start again", || {
            let status = self.call("GET", &path, &Value::Null).json();
            let has_ended = status["state"] == "failed" || status["state"] == "completed";
            (has_ended || status["nodes"][0].is_object())
                .then_some(())
                .ok_or(status)
        });
    }

    /// Stops a workflow and waits until its owner has released it.
    pub(crate) fn stop_workflow(&self, id: &str) {
        let path = format!("/api/workflows/{id}");
        let stopped = self.call("POST", &format!("{path}/stop"), &json!({}));
        assert_eq!(stopped.status, 200, "{}", text(&stopped.body));

        wait_for("the workflow to be released", || {
            self.call("GET", &path, &Value::Null).json()["owner_id"].is_null()
        });
    }

    pub(crate) fn call(&self, method: &str, path: &str, body: &Value) -> TestHttpResponse {
        call(self.node.address, &self.token, method, path, body)
    }

    /// Stops a workflow, and deletes it with its messages.
    fn discard_workflow(&self, id: &str) {
        self.stop_workflow(id);
        let path = format!("/api/workflows/{id}");
        wait_for("the deletion", || {
            let workflow = self.call("GET", &path, &Value::Null).json();
            let header = format!("if-match: {}\r\n", workflow["etag"].as_str().unwrap());
            self.call_with(
                "DELETE",
                &format!("{path}?discard=true"),
                &header,
                &Value::Null,
            )
            .status
                < 300
        });
    }

    /// Like `call`, with additional headers. Each header must end in CRLF.
    pub(crate) fn call_with(
        &self,
        method: &str,
        path: &str,
        headers: &str,
        body: &Value,
    ) -> TestHttpResponse {
        let mut client = TestHttpClient::connect(self.node.address).unwrap();
        let token = &self.token;
        let headers =
            format!("authorization: Bearer {token}\r\ncontent-type: application/json\r\n{headers}");
        let body = body.to_string();
        client
            .request(method, path, &headers, body.as_bytes())
            .unwrap()
    }

    /// Stores a setting that has no value yet.
    pub(crate) fn set(&self, name: &str, value: &Value) {
        create_setting(self.node.address, &self.token, name, value);
    }

    /// Imports a bundle, starts its workflow and waits until it is running.
    pub(crate) fn run(&self, bundle: &Value) {
        self.start_bundle(bundle);
        let id = bundle["workflow"]["id"].as_str().unwrap();
        wait_for("the workflow runs", || {
            let status = self.call("GET", &format!("/api/workflows/{id}"), &Value::Null);
            (status.json()["status"]["state"] == "running").then_some(())
        });
    }

    /// Imports a bundle and starts its workflow without waiting.
    pub(crate) fn start_bundle(&self, bundle: &Value) {
        let created = self.call("POST", "/api/workflows/import", bundle);
        assert_eq!(created.status, 201, "{}", text(&created.body));
        let id = bundle["workflow"]["id"].as_str().unwrap();

        // A separate worker reports that it is ready before its first heartbeat is stored.
        let started = wait_for("a worker", || {
            let response = self.call("POST", &format!("/api/workflows/{id}/start"), &json!({}));
            (!text(&response.body).contains("no worker is available")).then_some(response)
        });
        assert_eq!(started.status, 200, "{}", text(&started.body));
    }
}

pub(crate) fn call(
    address: SocketAddr,
    token: &str,
    method: &str,
    path: &str,
    body: &Value,
) -> TestHttpResponse {
    let mut client = TestHttpClient::connect(address).unwrap();
    let headers = format!("authorization: Bearer {token}\r\ncontent-type: application/json\r\n");
    let body = if body.is_null() {
        String::new()
    } else {
        body.to_string()
    };
    client
        .request(method, path, &headers, body.as_bytes())
        .unwrap()
}

pub(crate) fn create_setting(address: SocketAddr, token: &str, name: &str, value: &Value) {
    let path = format!("/api/settings/{name}");
    let headers = format!(
        "authorization: Bearer {token}\r\ncontent-type: application/json\r\nif-match: \"0\"\r\n"
    );
    let body = json!({"value": value}).to_string();
    let response = when_store_is_available(|| {
        TestHttpClient::connect(address)
            .unwrap()
            .request("PUT", &path, &headers, body.as_bytes())
            .unwrap()
    });
    assert_eq!(response.status, 200, "{}", text(&response.body));
}

/// Sends a request once the metadata store has a leader, and returns the response.
///
/// An election can start at any time on a loaded machine, so checking for a leader beforehand
/// proves nothing. `HMD-0127` means that the request had no effect; any other response is final.
pub(crate) fn when_store_is_available(
    mut send: impl FnMut() -> TestHttpResponse,
) -> TestHttpResponse {
    wait_for("the metadata store to have a leader", || {
        Some(send()).filter(|response| response.status != 503 || response.code() != "HMD-0127")
    })
}

/// Logs in and creates an API token.
pub(crate) fn create_token(address: SocketAddr, user: &str, role: &str) -> String {
    let body = json!({"username": user, "password": PASSWORD}).to_string();
    let headers = "content-type: application/json\r\n";
    let login = when_store_is_available(|| {
        TestHttpClient::connect(address)
            .unwrap()
            .request("POST", "/api/login", headers, body.as_bytes())
            .unwrap()
    });
    assert_eq!(login.status, 200, "{}", text(&login.body));
    let cookie = login
        .header("set-cookie")
        .unwrap()
        .split(';')
        .next()
        .unwrap();
    let csrf = login.json()["csrf_token"].as_str().unwrap().to_owned();
    let headers =
        format!("cookie: {cookie}\r\nx-csrf-token: {csrf}\r\ncontent-type: application/json\r\n");
    let body = json!({"name": "test", "role": role}).to_string();
    let created = when_store_is_available(|| {
        TestHttpClient::connect(address)
            .unwrap()
            .request("POST", "/api/tokens", &headers, body.as_bytes())
            .unwrap()
    });
    assert_eq!(created.status, 201, "{}", text(&created.body));
    created.json()["token"].as_str().unwrap().to_owned()
}

pub(crate) fn post(address: SocketAddr, path: &str, body: &[u8]) -> u16 {
    let mut client = TestHttpClient::connect(address).unwrap();
    client.post(path, "", body).unwrap().status
}

#[test]
fn workflow_created_via_api_runs_and_survives_restart() {
    let (postgres, mariadb) = (
        PostgresTestServer::shared().database(),
        MariaDbTestServer::shared().database(),
    );
    for store in [
        &["--db-type=raft"][..],
        &["--db-type=sqlite", "--db-conn=meta.db"],
        &["--db-type=postgres", "--db-conn", &postgres.url()],
        &["--db-type=mysql", "--db-conn", &mariadb.url()],
    ] {
        let directory = tempfile::tempdir().unwrap();
        let platform = TestPlatform::start(directory.path(), store);
        platform.run(&webhook_to_file());
        assert_eq!(post(platform.node.address, "in", b"one"), 200);
        let TestPlatform { mut node, token } = platform;
        node.kill();
        drop(node);
        let node = TestPlatform::start_node(directory.path(), store);
        wait_for("the workflow runs again", || {
            (post(node.address, "in", b"two") == 200).then_some(())
        });
        wait_for("both are in the file", || {
            let written = lines(&directory.path().join("out.ndjson"));
            (written.contains(&"one".to_owned()) && written.contains(&"two".to_owned()))
                .then_some(())
        });
        let epoch = |response: TestHttpResponse| response.json()["epoch"].as_u64().unwrap();
        let fetched = call(
            node.address,
            &token,
            "GET",
            "/api/workflows/orders",
            &Value::Null,
        );
        assert!(
            epoch(fetched) > 1_700_000_000_000,
            "an epoch is at least a timestamp"
        );
        node.stop();
    }
}

#[test]
fn accepts_message_immediately_after_workflow_start() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    platform.start_bundle(&webhook_to_file());
    assert_eq!(post(platform.node.address, "in", b"at once"), 200);
}

#[test]
fn edited_workflow_runs_new_version_and_stopped_workflow_rejects_messages() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    platform.run(&webhook_to_file());
    let address = platform.node.address;
    assert_eq!(post(address, "in", b"before"), 200);
    let sink = platform.call("GET", "/api/sinks/file", &Value::Null);
    let mut document = sink.json();
    let etag = document["etag"].as_str().unwrap().to_owned();
    document["config"]["filename"] = json!("other.ndjson");
    let headers = format!(
        "authorization: Bearer {}\r\ncontent-type: application/json\r\nif-match: {etag}\r\n",
        platform.token
    );
    for name in ["etag", "created_at", "changed_at"] {
        document.as_object_mut().unwrap().remove(name);
    }
    let put = |headers: &str| {
        let mut client = TestHttpClient::connect(address).unwrap();
        let body = document.to_string();
        client
            .request("PUT", "/api/sinks/file", headers, body.as_bytes())
            .unwrap()
    };
    let saved = put(&headers);
    assert_eq!(saved.status, 200, "{}", text(&saved.body));
    assert_eq!(put(&headers).status, 412, "a stale edit is rejected");
    wait_for("the change has reached the engine", || {
        post(address, "in", b"after") == 200
            && !lines(&directory.path().join("other.ndjson")).is_empty()
    });
    let stopped = platform.call("POST", "/api/workflows/orders/stop", &json!({}));
    assert_eq!(stopped.status, 200, "{}", text(&stopped.body));
    // Senders must be told to retry, because many give up on a path that returns 404.
    wait_for("clients are told to retry later", || {
        let response = TestHttpClient::connect(address)
            .unwrap()
            .post("in", "", b"late");
        let response = response.unwrap();
        assert!(matches!(response.status, 200 | 503), "{response:?}");
        (response.header("retry-after") == Some("30")).then_some(())
    });
    assert_eq!(post(address, "never", b"x"), 404);
    platform.node.stop();
    // Messages that arrived while the change was propagating were processed by the old version.
    let (old, new) = ("out.ndjson", "other.ndjson");
    let old = lines(&directory.path().join(old));
    assert_eq!(old[0], "before");
    assert!(old[1..].iter().all(|line| line == "after"), "{old:?}");
    let new = lines(&directory.path().join(new));
    // Stopping is not instant either: messages that arrived before it took effect were acknowledged
    // and delivered.
    assert_eq!(new.first().map(String::as_str), Some("after"), "{new:?}");
}

#[test]
fn status_reports_sink_failure_times_and_backlog_after_stop() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    let mut bundle = webhook_to_file();
    let parts = [
        (
            "/workflow/nodes",
            json!({"id": "away", "type": "sink", "ref_id": "away"}),
        ),
        (
            "/workflow/edges",
            json!({"id": "f", "source_id": "in", "target_id": "away"}),
        ),
        (
            "/sinks",
            json!({"id": "away", "type": "http", "config": {"url": "http://127.0.0.1:9/"}}),
        ),
    ];
    for (pointer, part) in parts {
        let list = bundle.pointer_mut(pointer).unwrap();
        list.as_array_mut().unwrap().push(part);
    }
    platform.run(&bundle);
    assert_eq!(post(platform.node.address, "in", b"one"), 200);
    let status = |state: &str| {
        wait_for(state, || {
            let status = platform.call("GET", "/api/workflows/orders/status", &Value::Null);
            let status = status.json();
            let sinks = status["sinks"].as_array()?;
            let failing_sink = sinks.iter().find(|sink| sink["id"] == "away")?.clone();
            (status["state"] == state && failing_sink["failures"].as_u64() > Some(1))
                .then_some((status, failing_sink))
        })
    };
    let (running, failing_sink) = status("running");
    assert!(
        running["source"]["newest_ms"].as_u64().is_some(),
        "{running}"
    );
    assert!(failing_sink["blocked"].as_str().is_some(), "{failing_sink}");
    let times = [
        &failing_sink["blocked_since_ms"],
        &failing_sink["blocked_latest_ms"],
    ]
    .map(Value::as_u64);
    assert!(times[0].is_some() && times[0] <= times[1], "{failing_sink}");
    platform.call("POST", "/api/workflows/orders/stop", &json!({}));
    let (stopped, failing_sink) = status("stopped");
    assert_eq!(
        (&stopped["buffered"], &failing_sink["backlog"]),
        (&json!(1), &json!(1))
    );
    platform.node.stop();
}

#[test]
fn i10_secrets_are_encrypted_in_store_and_never_exposed() {
    let directory = tempfile::tempdir().unwrap();
    let platform = TestPlatform::start(directory.path(), &[]);
    let mut bundle = webhook_to_file();
    bundle["sources"][0]["config"]["secret"] = json!("hunter2-hunter2");
    platform.run(&bundle);
    let fetched = platform.call("GET", "/api/sources/hook", &Value::Null);
    assert!(
        !text(&fetched.body).contains("hunter2"),
        "{}",
        text(&fetched.body)
    );
    let exported = platform.call("GET", "/api/workflows/orders/export", &Value::Null);
    assert!(!text(&exported.body).contains("hunter2"));
    assert_eq!(post(platform.node.address, "in", b"unsigned"), 401);
    let stderr = platform.node.stderr();
    platform.node.stop();
    assert!(!stderr.contains("hunter2"), "{stderr}");
    for path in list_files(directory.path()) {
        let bytes = fs::read(&path).unwrap();
        let has_secret = bytes.windows(7).any(|window| window == b"hunter2");
        assert!(!has_secret, "secret found in {}", path.display());
    }
}

pub(crate) fn list_files(directory: &Path) -> Vec<std::path::PathBuf> {
    let entries = match fs::read_dir(directory) {
        // A running node may have removed it since its parent was listed.
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Vec::new(),
        entries => entries.unwrap(),
    };

    let mut files = Vec::new();
    for entry in entries {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(list_files(&path));
        } else if path.is_file() {
            files.push(path);
        }
    }
    files
}

#[test]
fn data_directory_takes_another_store_only_while_its_own_is_unused() {
    let directory = tempfile::tempdir().unwrap();
    NodeProcess::start(directory.path(), &["--grpc-port=off"]).stop();

    let node = TestPlatform::start(directory.path(), &["--db-type=sqlite", "--db-conn=a.db"]).node;
    assert!(directory.path().join("data/a.db").exists());
    assert!(node.stderr().contains("/setup#"), "{}", node.stderr());
    node.stop();

    // The store now has an administrator.
    let arguments = [
        "--mode=standalone",
        "--db-type=sqlite",
        "--db-conn=b.db",
        "--port=0",
        "--grpc-port=off",
    ];
    let output = run(directory.path(), &arguments);
    assert_eq!(output.status.code(), Some(2));
    let stderr = text(&output.stderr);
    assert!(
        stderr.contains("HMD-0020") && stderr.contains("is missing or empty"),
        "{stderr}"
    );

    let back = ["--db-type=raft", "--port=0", "--grpc-port=off"];
    let output = run(directory.path(), &back);
    assert!(text(&output.stderr).contains("HMD-0020"), "{output:?}");
}

#[test]
fn changed_document_in_workflows_directory_creates_new_version() {
    let directory = directory_with(&json!({}));
    let workflows = directory.path().join("workflows");
    fs::create_dir(&workflows).unwrap();
    let mut document = webhook_to_file();
    write(&workflows, "a.json", &document);
    let mut platform = TestPlatform::start(directory.path(), &[]);
    assert_eq!(post(platform.node.address, "in", b"one"), 200);
    let versions = |platform: &TestPlatform| {
        let response = platform.call("GET", "/api/workflows/orders/versions", &Value::Null);
        response.json()["data"].as_array().unwrap().len()
    };
    platform.restart(directory.path());
    assert_eq!(versions(&platform), 1);
    document["workflow"]["name"] = json!("Renamed");
    write(&workflows, "a.json", &document);
    platform.restart(directory.path());
    assert_eq!(versions(&platform), 2);
    assert_eq!(post(platform.node.address, "in", b"two"), 200);
    platform.node.stop();
    // A killed node may deliver duplicates.
    let mut written = lines(&directory.path().join("out.ndjson"));
    written.dedup();
    assert_eq!(written, ["one", "two"]);
}

#[test]
fn relative_sqlite_path_resolves_against_data_directory_with_legacy_fallback() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let store = ["--db-type=sqlite", "--db-conn=meta.db"];
    TestPlatform::start(directory, &store).node.stop();
    assert!(directory.join("data/meta.db").is_file() && !directory.join("meta.db").exists());
    // Move the files to where earlier versions created them: the working directory.
    for suffix in ["", "-wal", "-shm"] {
        let name = format!("meta.db{suffix}");
        if directory.join("data").join(&name).exists() {
            fs::rename(directory.join("data").join(&name), directory.join(&name)).unwrap();
        }
    }
    let node = TestPlatform::start_node(directory, &store);
    let stderr = node.stderr();
    assert!(
        stderr.contains(directory.join("meta.db").to_str().unwrap()),
        "{stderr}"
    );
    node.stop();
    assert!(!directory.join("data/meta.db").exists());
}

#[test]
fn node_reuses_previous_store_without_flags() {
    let directory = tempfile::tempdir().unwrap();
    let first = TestPlatform::start(directory.path(), &["--db-type=sqlite", "--db-conn=meta.db"]);
    first.run(&webhook_to_file());
    first.node.stop();
    let node = TestPlatform::start_node(directory.path(), &[]);
    wait_for("the workflow is running", || {
        (post(node.address, "in", b"again") == 200).then_some(())
    });
    node.stop();
}
