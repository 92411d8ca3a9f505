//! Reloading configuration and certificates on SIGHUP.

use std::{
    fs,
    io::Write as _,
    path::Path,
    process::{Command, Stdio},
};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

use super::{post_until_accepted, standalone};
use crate::{
    documents::{directory_with, webhook_to_file, write},
    process::{NodeProcess, hermod, text},
};

#[test]
fn sighup_reloads_the_log_level_and_the_workflows_and_survives_invalid_files() {
    let directory = tempfile::tempdir().unwrap();
    let (directory, config) = (directory.path(), directory.path().join("hermod.toml"));
    fs::create_dir(directory.join("workflows")).unwrap();
    write(directory, "workflows/a.json", &webhook_to_file());
    let node = standalone(directory, &[]);

    let mut changed = webhook_to_file();
    changed["sources"][0]["config"]["path"] = json!("other");
    write(directory, "workflows/a.json", &changed);
    fs::write(directory.join("workflows/broken.json"), "{").unwrap();
    fs::write(&config, "no_such_key = 1").unwrap();
    node.signal(Signal::HUP);
    node.wait_for_log(
        "the configuration is invalid and was not reloaded; the previous settings stay in effect",
    );
    post_until_accepted(node.address, "other", "{}");

    fs::write(&config, "lease_ttl = \"20s\"\nlog = \"warn\"").unwrap();
    node.signal(Signal::HUP);
    let warning = node.wait_for_log("changed settings take effect only after a restart");
    assert_eq!(warning["keys"], "lease_ttl");
    let mut node = node;
    node.terminate();
    assert_eq!(node.wait().code(), Some(0));
    assert!(
        !node.stderr().contains(r#""message":"stopping""#),
        "`info` is off"
    );
}

fn issue_certificate(directory: &Path, name: &str) {
    let generated = rcgen::generate_simple_self_signed([name.to_owned()]).unwrap();
    fs::write(directory.join("tls.pem"), generated.cert.pem()).unwrap();
    fs::write(
        directory.join("tls.key"),
        generated.signing_key.serialize_pem(),
    )
    .unwrap();
}

fn serves_current_certificate(node: &NodeProcess, directory: &Path) -> bool {
    let output = Command::new("openssl")
        .args(["s_client", "-connect", &node.address.to_string()])
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let pem = fs::read_to_string(directory.join("tls.pem")).unwrap();
    text(&output.stdout).contains(pem.trim())
}

#[test]
fn sighup_reloads_the_certificate_of_hermod_run() {
    let directory = directory_with(&webhook_to_file());
    let directory = directory.path();
    issue_certificate(directory, "first.example");
    let arguments = ["run", "w.json", "--tls-cert=tls.pem", "--tls-key=tls.key"];
    let node = NodeProcess::start(directory, &arguments);
    issue_certificate(directory, "second.example");
    node.signal(Signal::HUP);
    node.wait_for_log("TLS certificate reloaded");
    assert!(serves_current_certificate(&node, directory));

    fs::write(directory.join("tls.key"), "not a key").unwrap();
    node.signal(Signal::HUP);
    node.wait_for_log("cannot reload the TLS files; the previous certificate remains in use");
    assert!(serves_current_certificate(&node, directory));
    node.stop();
}

#[test]
fn sighup_during_config_load_does_not_kill_node() {
    let directory = tempfile::tempdir().unwrap();
    let config = directory.path().join("hermod.toml");
    assert!(
        Command::new("mkfifo")
            .arg(&config)
            .status()
            .unwrap()
            .success()
    );
    let node = hermod(directory.path())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    // Opening a FIFO returns once the node has opened it too.
    let mut fifo = fs::File::options().write(true).open(&config).unwrap();
    kill_process(Pid::from_child(&node), Signal::HUP).unwrap();
    fifo.write_all(b"no_such_key = 1").unwrap();
    drop(fifo);
    let output = node.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(2));
    assert!(text(&output.stderr).contains("no_such_key"));
}
