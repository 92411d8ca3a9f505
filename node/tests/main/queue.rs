//! The `queue` sink, with AWS's own clients and with `hermod queue receive`.

mod operation;

use std::{net::SocketAddr, path::Path, process::Command};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    documents::write,
    http,
    process::{NodeProcess, hermod, run, text},
};

pub(crate) use operation::call_at;

pub(crate) const SECRET: &str = "the secret of the queue";

pub(crate) fn workflow() -> Value {
    json!({
        "id": "orders",
        "source": {"type": "webhook", "path": "in", "key_field": "customer"},
        "sink": {"type": "queue", "name": "orders", "secret": SECRET},
    })
}

pub(crate) fn send(address: SocketAddr, version: u32) -> String {
    let body = json!({"customer": "a", "version": version}).to_string();
    assert_eq!(http::post(address, "in", body.as_bytes()).status, 200);
    body
}

/// Receives and deletes messages, and returns their bodies.
pub(crate) fn consume(directory: &Path, address: SocketAddr) -> String {
    output_of(
        hermod(directory)
            .args(["queue", "receive", "orders", "--delete", "--wait=20"])
            .arg(format!("--server=http://{address}"))
            .env("QUEUE_SECRET", SECRET),
    )
}

fn start(workflow: &Value) -> (TempDir, NodeProcess) {
    let directory = tempfile::tempdir().unwrap();
    write(directory.path(), "orders.json", workflow);
    let node = NodeProcess::run(directory.path(), "orders.json");
    (directory, node)
}

pub(crate) fn output_of(command: &mut Command) -> String {
    let output = command
        .env("AWS_EC2_METADATA_DISABLED", "true")
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}{}",
        text(&output.stdout),
        text(&output.stderr)
    );
    text(&output.stdout).trim().to_owned()
}

#[test]
fn boto3_receives_deletes_and_gets_the_errors_of_sqs() {
    let python = output_of(Command::new("../scripts/pypi").arg("boto3"));
    let (_directory, node) = start(&workflow());

    output_of(Command::new(python).args([
        "tests/main/queue/consumer.py",
        &format!("http://{}", node.address),
        SECRET,
    ]));

    let metrics = text(&http::get(node.address, "/metrics").body);
    assert!(metrics.lines().any(
        |line| line.starts_with("hermod_engine_queue_in_flight_messages") && line.ends_with(" 1")
    ));
    node.stop();
}

#[test]
fn kombu_finds_the_queue_from_a_broker_url() {
    let python = output_of(Command::new("../scripts/pypi").arg("kombu"));
    let (_directory, node) = start(&workflow());
    let body = send(node.address, 1);

    let printed = output_of(Command::new(python).env("no_proxy", "*").args([
        "tests/main/queue/kombu_worker.py",
        &node.address.to_string(),
        SECRET,
    ]));

    assert_eq!(printed, body);
}

#[test]
fn i1_validation_warns_of_what_puts_a_queue_at_risk() {
    let directory = tempfile::tempdir().unwrap();
    let mut document = workflow();
    document["source"] = json!({"type": "generator"});

    for (edition, secret, warnings) in [
        (3, SECRET, &[][..]),
        (2, SECRET, &["the source waits for the workers"]),
        (3, "secret", &["can be guessed"]),
    ] {
        document["edition"] = edition.into();
        document["sink"]["secret"] = secret.into();
        write(directory.path(), "orders.json", &document);
        let output = run(directory.path(), &["validate", "orders.json"]);
        let printed = text(&output.stdout) + &text(&output.stderr);

        assert_eq!(
            printed.matches("queue `orders`").count(),
            warnings.len(),
            "{printed}"
        );
        assert!(warnings.iter().all(|it| printed.contains(it)), "{printed}");
    }
}

#[test]
#[ignore = "long: fetches the Java SDK"]
fn java_sdk_accepts_the_digests() {
    let (directory, node) = start(&workflow());
    let jars = directory.path().join("jars").display().to_string();
    output_of(
        Command::new("mvn")
            .args([
                "-q",
                "-B",
                "-f",
                "tests/main/queue/pom.xml",
                "dependency:copy-dependencies",
            ])
            .arg(format!("-DoutputDirectory={jars}")),
    );
    let body = send(node.address, 1);

    let printed = output_of(
        Command::new("java")
            .args([
                "-cp",
                &format!("{jars}/*"),
                "tests/main/queue/Consumer.java",
            ])
            .args([&format!("http://{}", node.address), SECRET]),
    );

    assert_eq!(printed, format!("3 {body}"));
}

#[test]
fn i3_bodies_that_a_queue_cannot_carry_become_dead_letters() {
    let mut workflow = workflow();
    workflow["source"] = json!({"type": "webhook", "path": "in", "body_bytes_max": 5 << 20});
    let (directory, node) = start(&workflow);
    for body in [vec![0xff], vec![b'x'; (4 << 20) + 1]] {
        assert_eq!(http::post(node.address, "in", &body).status, 200);
    }
    let body = send(node.address, 1);

    assert_eq!(consume(directory.path(), node.address), body);
    for reason in ["not UTF-8", "a queue allows 4194304"] {
        crate::process::wait_for(reason, || node.stderr().contains(reason));
    }
}

#[test]
fn i3_queue_is_refused_where_no_consumer_would_get_its_messages() {
    let directory = tempfile::tempdir().unwrap();
    let queue = workflow()["sink"].take();

    for (mut document, error) in [
        (
            json!({"sink": queue, "buffer": {"type": "ring"}}),
            "`ring` is in memory",
        ),
        (
            json!({"sinks": {"a": queue, "b": queue}}),
            "two sinks have the queue name",
        ),
        (
            json!({"sinks": {"a": {"type": "stdout"}, "b": queue}, "dead_letter_sink_id": "b"}),
            "neither dead letters",
        ),
        (
            json!({"sinks": {"a": {"type": "round_robin", "sink_ids": ["b", "c"]}, "b": queue, "c": {"type": "stdout"}}}),
            "cannot be in a group",
        ),
    ] {
        document["source"] = workflow()["source"].take();
        write(directory.path(), "orders.json", &document);
        let output = run(directory.path(), &["validate", "orders.json"]);
        let printed = text(&output.stdout) + &text(&output.stderr);
        assert!(printed.contains(error), "{printed}");
    }
}
