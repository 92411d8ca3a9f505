//! A rotated secret file is picked up after the other side has refused the old secret.

use std::fs;

use hermod_connectors::sink;
use hermod_sdk::{ErrorKind, Fact, Member, Question, Written};
use hermod_testkit::{Answer, Http};
use serde_json::json;
use tempfile::NamedTempFile;

use crate::{http::texts, postgres::context, reader::source};

/// Returns a file that holds `old`, and the reference to it.
fn secret_file() -> (NamedTempFile, String) {
    let file = NamedTempFile::new().unwrap();
    fs::write(file.path(), "old").unwrap();
    let reference = format!("${{file:{}}}", file.path().display());
    (file, reference)
}

/// Starts a service that accepts only the token `new`.
fn service() -> Http {
    Http::start_with(|seen| match seen.header("authorization") {
        Some("Bearer new") => Answer::status(200).with_body(r#"{"id":1}"#),
        _ => Answer::status(401),
    })
}

#[tokio::test]
async fn a_lookup_reads_the_file_again() {
    let (server, (file, token)) = (service(), secret_file());
    let config = json!({"url": server.url("/"), "auth": {"type": "bearer", "token": token}});
    let lookup = source("http", &config)
        .lookup(&Question::by(["id"]))
        .unwrap();
    let keys = [vec![json!(1)]];
    assert_eq!(
        lookup.find(&keys).await.unwrap_err().kind(),
        ErrorKind::Auth
    );
    fs::write(file.path(), "new").unwrap();
    assert_eq!(
        lookup.find(&keys).await.unwrap(),
        [Fact::Found(json!({"id": 1}))]
    );
}

#[tokio::test]
async fn a_member_of_a_group_reads_the_file_again() {
    let (server, (file, token)) = (service(), secret_file());
    let config = json!({"url": server.url("/"), "auth": {"type": "bearer", "token": token}});
    let member =
        |id: &'static str| Member::new(id, sink("http").unwrap().configure(&config).unwrap());
    let group = sink("failover")
        .unwrap()
        .configure(&json!({"primary_id": "a", "fallback_ids": ["b"]}))
        .unwrap();
    let group = group.over(vec![member("a"), member("b")]).unwrap();
    let mut group = group.open(context(1)).await.unwrap();
    group.write(&texts(&["1"])).await.unwrap_err();
    fs::write(file.path(), "new").unwrap();
    assert_eq!(group.write(&texts(&["1"])).await.unwrap(), Written::All);
}

#[cfg(feature = "redis")]
#[tokio::test]
async fn a_sink_that_reconnects_by_itself_reads_the_file_again() {
    let (server, (file, password)) = (hermod_testkit::Redis::start(), secret_file());
    server.cli(&["ACL", "SETUSER", "app", "on", ">old", "~*", "+@all"]);
    let config =
        json!({"addr": server.address(), "stream": "s", "username": "app", "password": password});
    let factory = sink("redis").unwrap().configure(&config).unwrap();
    let mut out = factory.open(context(1)).await.unwrap();
    server.cli(&["ACL", "SETUSER", "app", "resetpass", ">new"]);
    server.cli(&["CLIENT", "KILL", "USER", "app"]);
    // The first write may only find that the connection is gone.
    out.write(&texts(&["1"])).await.unwrap_err();
    assert_eq!(
        out.write(&texts(&["1"])).await.unwrap_err().kind(),
        ErrorKind::Auth
    );
    fs::write(file.path(), "new").unwrap();
    out.write(&texts(&["1"])).await.unwrap();
    assert_eq!(server.cli(&["XLEN", "s"]), "1");
}
