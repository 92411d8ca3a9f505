//! A rotated secret file is reloaded after the server rejects the old secret.

use std::fs;

use hermod_connectors::sink;
use hermod_sdk::{ErrorKind, LookupQuery, LookupResult, SinkGroupMember, SinkWriteResult};
use hermod_testkit::{MockHttpAction, MockHttpServer};
use serde_json::json;
use tempfile::NamedTempFile;

use crate::{http::texts, postgres::context, reader::source};

/// Creates a file containing `old`, and returns it with a secret reference to it.
fn secret_file() -> (NamedTempFile, String) {
    let file = NamedTempFile::new().unwrap();
    fs::write(file.path(), "old").unwrap();
    let reference = format!("${{file:{}}}", file.path().display());
    (file, reference)
}

/// Starts a service that accepts only the token `new`.
fn service() -> MockHttpServer {
    MockHttpServer::start_with(|received| match received.header("authorization") {
        Some("Bearer new") => MockHttpAction::status(200).with_body(r#"{"id":1}"#),
        _ => MockHttpAction::status(401),
    })
}

#[tokio::test]
async fn lookup_reloads_secret_file() {
    let (server, (file, token)) = (service(), secret_file());
    let config = json!({"url": server.url("/"), "auth": {"type": "bearer", "token": token}});
    let lookup = source("http", &config)
        .lookup(&LookupQuery::by(["id"]))
        .unwrap();
    let keys = [vec![json!(1)]];
    assert_eq!(
        lookup.find(&keys).await.unwrap_err().kind(),
        ErrorKind::ACTION_REQUIRED
    );
    fs::write(file.path(), "new").unwrap();
    assert_eq!(
        lookup.find(&keys).await.unwrap(),
        [LookupResult::Found(json!({"id": 1}))]
    );
}

#[tokio::test]
async fn sink_group_member_reloads_secret_file() {
    let (server, (file, token)) = (service(), secret_file());
    let config = json!({"url": server.url("/"), "auth": {"type": "bearer", "token": token}});
    let member = |id: &'static str| {
        SinkGroupMember::new(id, sink("http").unwrap().configure(&config).unwrap())
    };
    let group = sink("failover")
        .unwrap()
        .configure(&json!({"primary_id": "a", "fallback_ids": ["b"]}))
        .unwrap();
    let group = group.over(vec![member("a"), member("b")]).unwrap();
    let mut group = group.open(context(1)).await.unwrap();
    group.write(&texts(&["1"])).await.unwrap_err();
    fs::write(file.path(), "new").unwrap();
    assert_eq!(
        group.write(&texts(&["1"])).await.unwrap(),
        SinkWriteResult::All
    );
}

#[cfg(feature = "redis")]
#[tokio::test]
async fn reconnecting_sink_reloads_secret_file() {
    let (server, (file, password)) = (hermod_testkit::RedisTestServer::start(), secret_file());
    server.cli(&["ACL", "SETUSER", "app", "on", ">old", "~*", "+@all"]);
    let config =
        json!({"addr": server.address(), "stream": "s", "username": "app", "password": password});
    let factory = sink("redis").unwrap().configure(&config).unwrap();
    let mut writer = factory.open(context(1)).await.unwrap();
    server.cli(&["ACL", "SETUSER", "app", "resetpass", ">new"]);
    server.cli(&["CLIENT", "KILL", "USER", "app"]);
    // The first write may only discover that the connection was closed.
    writer.write(&texts(&["1"])).await.unwrap_err();
    assert_eq!(
        writer.write(&texts(&["1"])).await.unwrap_err().kind(),
        ErrorKind::ACTION_REQUIRED
    );
    fs::write(file.path(), "new").unwrap();
    writer.write(&texts(&["1"])).await.unwrap();
    assert_eq!(server.cli(&["XLEN", "s"]), "1");
}
