//! Tests programs that embed the library: the current example, and one written against each
//! release.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use hermod::{
    Config, Engine, WorkflowOutcome,
    connectors::{GeneratorConfig, GeneratorSource, HttpSink},
};
use hermod_sdk::testkit::server::{MockHttpServer, RecordedHttpRequest};
use serde_json::json;

/// Returns the path of a compiled example. Examples are in the profile's directory, above the test binaries.
fn example(name: &str) -> PathBuf {
    let built = std::env::current_exe().unwrap();
    let mut directories = built.ancestors().map(|parent| parent.join("examples"));
    directories.find(|path| path.is_dir()).unwrap().join(name)
}

/// Runs an example, asserts that it succeeds and returns its standard output.
fn run(name: &str, argument: &Path) -> String {
    let output = Command::new(example(name)).arg(argument).output().unwrap();
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{name}: {stderr}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn embedding_example_delivers_and_resumes_from_its_position() {
    let directory = tempfile::tempdir().unwrap();
    let buffer = directory.path().join("buffer");
    let expected = [
        r#"greeting-1 {"hello": "Ada"}"#,
        r#"greeting-2 {"hello": "Grace"}"#,
        r#"greeting-3 {"hello": "Radia"}"#,
    ];
    let first = run("embed", &buffer);
    assert_eq!(first.lines().collect::<Vec<_>>(), expected);
    assert_eq!(
        run("embed", &buffer),
        "",
        "the position was saved, so nothing is reread"
    );
}

#[test]
fn programs_for_every_release_compile_and_run() {
    let releases_dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released");
    let entries = fs::read_dir(releases_dir).unwrap();
    let releases = entries.map(|entry| entry.unwrap().path());
    let releases: Vec<_> = releases
        .filter(|path| path.join("program.rs").exists())
        .collect();
    assert!(!releases.is_empty());
    for release in releases {
        let directory = tempfile::tempdir().unwrap();
        let name = release.file_name().unwrap().to_str().unwrap();
        run(&format!("released-{name}"), directory.path());
    }
}

#[tokio::test]
async fn embedded_sink_capabilities_follow_its_configuration() {
    let server = MockHttpServer::start();
    // With one request per batch there are no per-message results, so messages can share a request
    // without having keys.
    let config = json!({"url": server.url("/"), "mode": "ndjson"});
    let messages = GeneratorConfig {
        rate: 0,
        size: 0,
        count: 3,
        keys: 0,
        seed: 0,
    };
    let running = Engine::new("lines")
        .source_of::<GeneratorSource>(messages)
        .sink_of::<HttpSink>("out", serde_json::from_value(config).unwrap())
        // Wait for all three messages, however loaded the machine is.
        .config(Config {
            batch_messages: 3,
            batch_wait: Duration::from_mins(1),
            ..Config::default()
        })
        .start()
        .await
        .unwrap();
    assert_eq!(running.ended().await, WorkflowOutcome::Completed);
    assert_eq!(running.stop(Duration::from_mins(1)).await.undelivered, 0);
    let bodies: Vec<_> = server
        .seen()
        .iter()
        .map(RecordedHttpRequest::text)
        .collect();
    assert_eq!(bodies, ["{\"index\":0}\n{\"index\":1}\n{\"index\":2}\n"]);
}
