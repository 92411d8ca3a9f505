//! Authentication, TLS verification and server selection.

use std::sync::Mutex;

use bson::{Document, RawDocumentBuf, doc};
use hermod_sdk::{ErrorKind, FindingSeverity, Message, RecordOutcome};
use hermod_testkit::{FakeMongodb, FerretDbTestServer, free_port};
use serde_json::{Value, json};

use super::{batch, factory, open, run_command, stored_documents, unique_name, write};

async fn probe_error(address: &str, overrides: Value) -> (ErrorKind, String) {
    let probed = factory(address, "c", &overrides).probe().await;
    let error = probed.expect_err("probe should fail");
    (error.kind(), error.report())
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_wrong_password_without_leaking_it() {
    let server = FerretDbTestServer::start_with_user("ann", "s3cret, =");
    let user = |name: &str, password: &str| json!({"user": name, "password": password});
    let valid = factory(&server.address(), "c", &user("ann", "s3cret, ="));
    valid.probe().await.unwrap();
    let uri = format!("mongodb://ann:s3cret%2C%20%3D@{}", server.address());
    let uri = json!({"uri": uri, "host": null});
    factory("", "c", &uri).probe().await.unwrap();
    for invalid_credentials in [
        user("ann", "guessed"),
        user("bob", "guessed"),
        json!({"user": "ann", "password": "s3cret, =", "auth_source": "tests"}),
    ] {
        let (kind, report) = probe_error(&server.address(), invalid_credentials).await;
        assert_eq!(kind, ErrorKind::ACTION_REQUIRED, "{report}");
        assert!(report.contains("auth_source"), "{report}");
        assert!(!report.contains("guessed"), "{report}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn verifies_certificate_and_reports_tls_mismatch() {
    let self_signed = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let (certificate, key) = (
        self_signed.cert.pem(),
        self_signed.signing_key.serialize_pem(),
    );
    let server = FerretDbTestServer::start_with_tls(&certificate, &key);
    let dir = tempfile::tempdir().unwrap();
    let ca_file = dir.path().join("ca.pem");
    std::fs::write(&ca_file, &certificate).unwrap();
    let trusting = json!({"tls": {"ca_file": ca_file}});
    let with_tls = factory(&server.tls_address(), "c", &trusting.clone());
    with_tls
        .probe()
        .await
        .unwrap_or_else(|error| panic!("{}", error.report()));
    let (kind, report) = probe_error(&server.tls_address(), json!({"tls": {}})).await;
    assert_eq!(kind, ErrorKind::Unavailable);
    assert!(report.contains("tls.ca_file"), "{report}");
    let (_, report) = probe_error(&server.tls_address(), json!({})).await;
    assert!(report.contains("set `tls: {}`"), "{report}");
    let mut short_timeout = trusting;
    short_timeout["connect_timeout_ms"] = 1000.into();
    let (_, report) = probe_error(&server.address(), short_timeout).await;
    assert!(report.contains("remove `tls`"), "{report}");
}

#[tokio::test]
async fn reports_closed_port_and_non_mongodb_server() {
    let (kind, report) = probe_error(&format!("127.0.0.1:{}", free_port()), json!({})).await;
    assert_eq!(kind, ErrorKind::Unavailable);
    assert!(
        report.contains("check that the server is running"),
        "{report}"
    );
    let site = hermod_testkit::MockHttpServer::start();
    let (kind, report) = probe_error(&format!("127.0.0.1:{}", site.port()), json!({})).await;
    assert_eq!(kind, ErrorKind::Unavailable, "{report}");
}

/// Starts a mock server that replies to `hello` with the given document and to every other command
/// with success.
fn mock_with_hello(hello: Document) -> FakeMongodb {
    let hello = Mutex::new(hello);
    FakeMongodb::start(move |command| {
        let body = RawDocumentBuf::from_bytes(command.body.clone()).unwrap();
        let is_hello = body.get("hello").unwrap().is_some();
        let response = if is_hello {
            hello.lock().unwrap().clone()
        } else {
            doc! {"ok": 1.0}
        };
        Some(RawDocumentBuf::try_from(response).unwrap().into_bytes())
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn discovers_primary_from_any_member() {
    let (server, collection) = (FerretDbTestServer::shared(), unique_name());
    let secondary = mock_with_hello(doc! {
        "isWritablePrimary": false,
        "secondary": true,
        "setName": "rs0",
        "primary": server.address(),
        "hosts": [server.address()],
        "ok": 1.0,
    });
    let closed_port = free_port();
    let hosts = format!("127.0.0.1:{closed_port}, {}", secondary.address());
    let mut sink = open(&*factory(&hosts, &collection, &json!({}))).await;
    let single = batch([Message::new("a", "{}")]);
    assert_eq!(write(&mut *sink, &single).await, [RecordOutcome::Written]);
    assert_eq!(stored_documents(server, &collection).len(), 1);
    // During an election, nothing is written and nothing is lost.
    let without_primary =
        mock_with_hello(doc! {"isWritablePrimary": false, "setName": "rs0", "ok": 1.0});
    let (kind, report) = probe_error(&without_primary.address(), json!({})).await;
    assert_eq!(kind, ErrorKind::Unavailable);
    assert!(report.contains("currently has no primary"), "{report}");
    let uri = format!("mongodb://{}/?replicaSet=rs1", without_primary.address());
    let (kind, report) = probe_error("", json!({"uri": uri, "host": null})).await;
    assert_eq!(kind, ErrorKind::ACTION_REQUIRED);
    assert!(
        report.contains("belongs to the replica set `rs0`"),
        "{report}"
    );
}

#[tokio::test]
async fn discovers_collections_and_checks_id_type() {
    let (server, collection) = (FerretDbTestServer::shared(), unique_name());
    let object_id = bson::oid::ObjectId::new();
    run_command(
        server,
        doc! {"insert": &collection, "documents": [{"_id": object_id}, {"_id": bson::oid::ObjectId::new()}]},
    );
    let default_factory = factory(&server.address(), &collection, &json!({}));
    let datasets = default_factory.discover().await.unwrap();
    let found = datasets.iter().find(|dataset| dataset.name == collection);
    assert_eq!(found.unwrap().rows, Some(2));
    // The stored IDs are ObjectIds, but message IDs are strings.
    let findings = default_factory.check().await.unwrap();
    let warning = findings
        .iter()
        .find(|finding| finding.weight == FindingSeverity::Warning)
        .unwrap();
    assert!(warning.text.contains("are ObjectId"), "{}", warning.text);
    assert_eq!(warning.mend.as_deref(), Some("id_type: object_id"));
    let valid = factory(
        &server.address(),
        &collection,
        &json!({"id_type": "object_id"}),
    );
    let findings = valid.check().await.unwrap();
    assert!(
        findings
            .iter()
            .all(|finding| finding.weight == FindingSeverity::Note),
        "{findings:?}"
    );
}

#[test]
fn rejects_invalid_config_before_connecting() {
    let entry = hermod_connectors::sink("mongodb").unwrap();
    for (overrides, pointer) in [
        (json!({"uri": "http://ann:secret@a"}), "/uri"),
        (json!({"uri": "mongodb+srv://ann:secret@a/d"}), "/uri"),
        (json!({"host": "a b"}), "/host"),
        (json!({"database": "a.b"}), "/database"),
        (json!({"collection": "a$b"}), "/collection"),
        (json!({"collection": "{column}"}), "/collection"),
        (json!({"id": "one"}), "/id"),
        (json!({"id": "{key}-{yyyy}"}), "/id"),
        (json!({"id": "{key}", "operation": "insert"}), "/id"),
        (
            json!({"id_type": "number", "operation": "insert"}),
            "/id_type",
        ),
        (
            json!({"document": "text", "extended_json": true}),
            "/extended_json",
        ),
        (json!({"password": "secret"}), "/password"),
        (json!({"colection": "a"}), "/colection"),
    ] {
        let mut config = json!({"database": "d", "collection": "c"});
        for (name, value) in overrides.as_object().unwrap() {
            config[name] = value.clone();
        }
        let problems = entry.configure(&config).err();
        let problems = problems.unwrap_or_else(|| panic!("{overrides} should fail"));
        let pointers: Vec<_> = problems.iter().map(|problem| &problem.pointer).collect();
        assert_eq!(pointers, [pointer], "{problems}");
        assert!(!problems.to_string().contains("secret"));
    }
}
