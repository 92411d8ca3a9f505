//! Changing the database configuration through the API.

use std::{fs, path::Path};

use hermod_sdk::testkit::server::free_port;
use hermod_testkit::PostgresTestServer;
use serde_json::{Value, json};

use super::{post_until_accepted, standalone};
use crate::{
    documents::{lines, webhook_to_file},
    http::TestHttpResponse,
    platform::TestPlatform,
    process::{run, text},
};

const DATABASE: &str = "/api/config/database";

fn save(platform: &TestPlatform, kind: &str, conn: &str) -> TestHttpResponse {
    platform.call("PUT", DATABASE, &json!({"type": kind, "conn": conn}))
}

fn get(platform: &TestPlatform, path: &str) -> Value {
    platform.call("GET", path, &Value::Null).json()
}

fn restart(platform: TestPlatform, directory: &Path, arguments: &[&str]) -> TestPlatform {
    let TestPlatform { node, token } = platform;
    node.stop();
    let node = standalone(directory, arguments);
    TestPlatform { node, token }
}

/// Returns the test database's URL with a password added, and the `:password@` part of that URL.
fn with_password(url: &str) -> (String, String) {
    let (login, host_and_path) = url.split_once("://").unwrap().1.rsplit_once('@').unwrap();
    let (user, password) = login.split_once(':').unwrap_or((login, "unused-by-trust"));
    (
        format!("postgres://{user}:{password}@{host_and_path}"),
        format!(":{password}@"),
    )
}

#[test]
fn restart_migrates_state_to_saved_database() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let database = PostgresTestServer::shared().database();
    let mut platform = TestPlatform::start(directory, &[]);
    platform.run(&webhook_to_file());
    for (kind, conn) in [
        ("sqlite", "meta.db"),
        ("postgres", &database.url()),
        ("raft", ""),
    ] {
        let saved = save(&platform, kind, conn);
        assert_eq!(saved.json()["effect"], "copy", "{}", text(&saved.body));
        let file = fs::read_to_string(directory.join("data/db_config.yaml")).unwrap();
        assert!(file.starts_with(&format!("type: {kind}")), "{file}");
        assert_eq!(
            get(&platform, "/api/config/database/pending")["pending"]["type"],
            kind
        );
        // Changes made between saving and restarting are migrated too.
        let sink = json!({"id": kind, "type": "stdout", "config": {}});
        assert_eq!(platform.call("POST", "/api/sinks", &sink).status, 201);
        platform = restart(platform, directory, &[]);
        assert_eq!(get(&platform, DATABASE)["type"], kind);
        assert_eq!(get(&platform, "/api/config/database/pending"), json!({}));
        assert_eq!(get(&platform, &format!("/api/sinks/{kind}"))["id"], kind);
        post_until_accepted(platform.node.address, "in", kind);
    }
    let outdated = save(&platform, "sqlite", "meta.db");
    assert_eq!(outdated.status, 409, "{}", text(&outdated.body));
    platform.node.stop();
    assert_eq!(
        lines(&directory.join("out.ndjson")),
        ["sqlite", "postgres", "raft"]
    );
}

#[test]
fn overridden_failed_or_cancelled_change_keeps_current_store() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let mut platform = TestPlatform::start(directory, &["--db-type=raft"]);
    let saved = save(&platform, "sqlite", "meta.db").json();
    assert!(
        saved["warnings"][0].as_str().unwrap().contains("--db-type"),
        "{saved}"
    );
    assert!(run(directory, &["backup", "copy"]).status.success());
    let backed_up = fs::read_to_string(directory.join("copy/db_config.yaml")).unwrap();
    assert_eq!(backed_up, "type: raft\n");

    platform = restart(platform, directory, &["--db-type=raft"]);
    assert_eq!(get(&platform, DATABASE)["type"], "raft");
    fs::write(directory.join("data/meta.db"), "not a database").unwrap();
    platform = restart(platform, directory, &[]);
    assert!(platform.node.stderr().contains("cannot copy the metadata"));
    assert_eq!(get(&platform, DATABASE)["type"], "raft");
    assert_eq!(
        get(&platform, "/api/config/database/pending")["pending"]["effect"],
        "copy"
    );

    assert_eq!(save(&platform, "raft", "").json()["effect"], "unchanged");
    assert_eq!(get(&platform, "/api/config/database/pending"), json!({}));
    assert!(!directory.join("data/db_config.previous.yaml").exists());
}

#[test]
fn i10_password_is_redacted_and_sent_only_to_its_saved_address() {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    let database = PostgresTestServer::shared().database();
    let (url, password) = with_password(&database.url());
    let platform = TestPlatform::start(directory, &["--db-type=postgres", "--db-conn", &url]);
    let masked = get(&platform, DATABASE)["conn"]
        .as_str()
        .unwrap()
        .to_owned();
    assert_eq!(
        save(&platform, "postgres", &masked).json()["effect"],
        "unchanged"
    );
    let before = fs::read_to_string(directory.join("data/db_config.yaml")).unwrap();
    assert!(before.contains(&password));

    let other_address = format!("postgres://hermod:***@127.0.0.1:{}/hermod", free_port());
    let rejected = save(&platform, "postgres", &other_address);
    assert!(
        text(&rejected.body).contains("Enter the password again"),
        "{rejected:?}"
    );
    let unreachable = save(
        &platform,
        "postgres",
        &other_address.replace(":***@", &password),
    );
    assert_eq!(unreachable.status, 422);
    assert_eq!(
        fs::read_to_string(directory.join("data/db_config.yaml")).unwrap(),
        before
    );

    assert_eq!(save(&platform, "sqlite", &url).status, 422);

    let alias = url.replace("postgres://", "postgresql://");
    let saved = save(&platform, "postgres", &alias);
    assert_eq!(saved.json()["effect"], "reconnect", "{}", text(&saved.body));
    let audit = get(&platform, "/api/audit").to_string();
    assert!(audit.contains("database.update") && audit.contains("database.test"));
    let config = text(&run(directory, &["config"]).stdout);
    let log = platform.node.stderr();
    for exposed in [
        masked,
        text(&unreachable.body),
        text(&saved.body),
        audit,
        config,
        log,
    ] {
        assert!(!exposed.contains(&password), "{exposed}");
    }
}
