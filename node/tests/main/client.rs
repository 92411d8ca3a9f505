//! Tests the `hermod` CLI as an API client, against a real node with real users and files.

mod apply;
mod connection;
mod dead_letter;
mod document;
mod edits;
mod login;
mod remedies;
mod role;
mod rollback;
mod server;
mod tap;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Output,
};

use serde_json::{Value, json};

use crate::{
    documents::{webhook_to_file, write},
    process::{NodeProcess, hermod, text},
};

const PASSWORD: &str = "correct horse battery staple";
const ANN_PASSWORD: &str = "ann's long password";

/// A node with an administrator account, plus a working directory for CLI commands.
struct ClientFixture {
    node: NodeProcess,
    directory: tempfile::TempDir,
    url: String,
}

impl ClientFixture {
    fn start() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let node_dir = directory.path().join("node");
        fs::create_dir(&node_dir).unwrap();
        fs::write(directory.path().join("password"), format!("{PASSWORD}\n")).unwrap();
        fs::write(directory.path().join("ann"), format!("{ANN_PASSWORD}\n")).unwrap();
        let running_node = NodeProcess::start(
            &node_dir,
            &[
                "--mode=standalone",
                "--grpc-port",
                "off",
                "--data-dir",
                "data",
            ],
        );
        let setup = [
            "setup",
            "--password-file",
            "../password",
            "--data-dir",
            "data",
        ];
        let output = hermod(&node_dir).args(setup).output().unwrap();
        assert!(output.status.success(), "{}", text(&output.stderr));
        Self {
            url: format!("http://{}", running_node.address),
            node: running_node,
            directory,
        }
    }

    /// Starts a node and logs in as the administrator.
    fn signed_in() -> Self {
        let fixture = Self::start();
        let url = fixture.url.clone();
        let login = [
            "login",
            "--server",
            &url,
            "--user",
            "admin",
            "--password-file",
            "password",
        ];
        fixture.ok(&login);
        fixture
    }

    fn path(&self) -> &Path {
        self.directory.path()
    }

    fn run(&self, arguments: &[&str]) -> Output {
        hermod(self.path()).args(arguments).output().unwrap()
    }

    /// Runs a command, asserts that it succeeds, and returns its stdout.
    fn ok(&self, arguments: &[&str]) -> String {
        let output = self.run(arguments);
        assert_eq!(
            output.status.code(),
            Some(0),
            "{arguments:?}: {}{}",
            text(&output.stdout),
            text(&output.stderr)
        );
        text(&output.stdout)
    }

    fn json(&self, arguments: &[&str]) -> Value {
        let arguments = [arguments, &["--output", "json"]].concat();
        serde_json::from_str(&self.ok(&arguments)).unwrap()
    }

    /// Runs a command, asserts that it exits with code `exit`, and returns its stderr.
    fn fails(&self, exit: i32, arguments: &[&str]) -> String {
        let output = self.run(arguments);
        let stderr = text(&output.stderr);
        assert_eq!(output.status.code(), Some(exit), "{arguments:?}: {stderr}");
        stderr
    }

    fn write(&self, name: &str, document: &Value) {
        write(self.path(), name, document);
    }

    fn config_path(&self) -> PathBuf {
        self.path().join("config/hermod/client.toml")
    }

    /// Creates the viewer `ann` and returns an API token for that user, leaving the saved login
    /// unchanged.
    fn create_viewer(&self) -> String {
        self.ok(&[
            "user",
            "create",
            "ann",
            "--role",
            "viewer",
            "--password-file",
            "ann",
        ]);
        let create = [
            "token",
            "create",
            "hers",
            "--user",
            "ann",
            "--password-file",
            "ann",
            "--output",
            "json",
        ];
        let created: Value = serde_json::from_str(&self.ok(&create)).unwrap();
        created["token"].as_str().unwrap().to_owned()
    }

    fn run_as(&self, token: &str, arguments: &[&str]) -> Output {
        let mut command = hermod(self.path());
        command
            .env("HERMOD_SERVER", &self.url)
            .env("HERMOD_TOKEN", token);
        command.args(arguments).output().unwrap()
    }
}

fn bundle() -> Value {
    let mut bundle = webhook_to_file();
    bundle["sinks"][0]["config"]["filename"] = json!("out.ndjson");
    bundle
}
