//! Authentication, TLS verification and server selection.

use bson::doc;
use hermod_sdk::{ErrorKind, FindingSeverity, Message, RecordOutcome};
use hermod_testkit::{MongodbTestServer, free_port};
use serde_json::{Value, json};

use super::{batch, factory, open, run_command, unique_name, write};

async fn probe_error(address: &str, overrides: Value) -> (ErrorKind, String) {
    let probed = factory(address, "c", &overrides).probe().await;
    let error = probed.expect_err("probe should fail");
    (error.kind(), error.report())
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_wrong_password_without_leaking_it() {
    let server = MongodbTestServer::start_with_user("ann", "s3cret, =");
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
    let server = MongodbTestServer::start_with_tls(&certificate, &key);
    let dir = tempfile::tempdir().unwrap();
    let ca_file = dir.path().join("ca.pem");
    std::fs::write(&ca_file, &certificate).unwrap();
    let trusting = json!({"tls": {"ca_file": ca_file}});
    let with_tls = factory(&server.tls_address(), "c", &trusting.clone());
    with_tls
        .probe()
        .await
        .unwrap_or_else(|error| panic!("{}", error.report()));
    // The certificate does not name the member's own address, so the seed is used directly.
    let mut sink = open(&*with_tls).await;
    let single = batch([Message::new("a", "{}")]);
    assert_eq!(write(&mut *sink, &single).await, [RecordOutcome::Written]);
    let (kind, report) = probe_error(&server.tls_address(), json!({"tls": {}})).await;
    assert_eq!(kind, ErrorKind::Unavailable);
    assert!(report.contains("tls.ca_file"), "{report}");
    let mut short_timeout = trusting;
    short_timeout["connect_timeout_ms"] = 1000.into();
    let (_, report) = probe_error(&MongodbTestServer::shared().address(), short_timeout).await;
    assert!(report.contains("remove `tls`"), "{report}");
}

#[tokio::test]
async fn reports_closed_port_and_non_mongodb_server() {
    let (kind, report) = probe_error(&format!("127.0.0.1:{}", free_port()), json!({})).await;
    assert_eq!(kind, ErrorKind::Unavailable);
    assert!(
        report.contains("Check that the server is running"),
        "{report}"
    );
    let site = hermod_testkit::MockHttpServer::start();
    let short_timeout = json!({"connect_timeout_ms": 1000});
    let (kind, report) = probe_error(&format!("127.0.0.1:{}", site.port()), short_timeout).await;
    assert_eq!(kind, ErrorKind::Unavailable, "{report}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case on a slow server"]
async fn connects_through_a_proxy_and_checks_the_replica_set() {
    let server = MongodbTestServer::shared();
    let proxy = hermod_testkit::ForwardTestProxy::start().await;
    for scheme in ["http", "socks5"] {
        let url = format!("{scheme}://127.0.0.1:{}", proxy.port());
        let config = json!({"proxy": {"url": url, "username": "u", "password": "p"}});
        factory(&server.address(), "c", &config)
            .probe()
            .await
            .unwrap();
    }
    assert!(proxy.seen().await.contains(&server.address()));
    let uri = format!("mongodb://{}/?replicaSet=rs1", server.address());
    let (kind, report) = probe_error("", json!({"uri": uri, "host": null})).await;
    assert_eq!(kind, ErrorKind::ACTION_REQUIRED, "{report}");
    assert!(report.contains("the replica set `rs0`"), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: a rarer case on a slow server"]
async fn authenticates_with_scram_sha_1_or_a_client_certificate() {
    let certificate = |name: &str, issuer: Option<&rcgen::Issuer<'_, rcgen::KeyPair>>| {
        let key = rcgen::KeyPair::generate().unwrap();
        let mut params = rcgen::CertificateParams::new(["localhost".to_owned()]).unwrap();
        params
            .distinguished_name
            .push(rcgen::DnType::CommonName, name);
        params
            .distinguished_name
            .push(rcgen::DnType::OrganizationName, name);
        let signed = if let Some(issuer) = issuer {
            params.signed_by(&key, issuer)
        } else {
            params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
            params.self_signed(&key)
        };
        (
            signed.unwrap().pem(),
            key.serialize_pem(),
            rcgen::Issuer::new(params, key),
        )
    };
    let (ca, _, issuer) = certificate("ca", None);
    let (server_pem, server_key, _) = certificate("server", Some(&issuer));
    let (client_pem, client_key, _) = certificate("client", Some(&issuer));
    let server = MongodbTestServer::start_with_tls(&format!("{server_pem}{ca}"), &server_key);
    let dir = tempfile::tempdir().unwrap();
    let (ca_file, client_file) = (dir.path().join("ca.pem"), dir.path().join("client.pem"));
    std::fs::write(&ca_file, ca).unwrap();
    std::fs::write(&client_file, client_pem + &client_key).unwrap();
    let uri = format!(
        "mongodb://{}/?authMechanism=MONGODB-X509&tlsCAFile={}&tlsCertificateKeyFile={}",
        server.tls_address(),
        ca_file.display(),
        client_file.display()
    );
    let config = json!({"uri": uri, "host": null});
    let (kind, report) = probe_error("", config.clone()).await;
    assert_eq!(kind, ErrorKind::ACTION_REQUIRED, "{report}");
    server.run(
        "$external",
        doc! {"createUser": "O=client,CN=client", "roles": []},
    );
    factory("", "c", &config).probe().await.unwrap();
    let user = doc! {"createUser": "old", "pwd": "p", "roles": [], "mechanisms": ["SCRAM-SHA-1"]};
    server.run("admin", user);
    let config = json!({"user": "old", "password": "p"});
    factory(&server.address(), "c", &config)
        .probe()
        .await
        .unwrap();
}

#[tokio::test]
async fn discovers_collections_and_checks_id_type() {
    let (server, collection) = (MongodbTestServer::shared(), unique_name());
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
    // A new snapshot would delete the stored documents.
    let remedy = findings.last().unwrap().mend.as_deref();
    assert_eq!(remedy, Some("merge_tables: true"));
    let valid = factory(
        &server.address(),
        &collection,
        &json!({"id_type": "object_id", "merge_tables": true}),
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
        (json!({"uri": "mongodb+srv://ann:secret@a,b/d"}), "/uri"),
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

#[tokio::test]
async fn suggests_tls_if_the_server_closes_a_plaintext_connection() {
    let server = hermod_testkit::FakeMongodb::start(|_| None);
    let (_, report) = probe_error(&server.address(), json!({})).await;
    assert!(report.contains("set `tls: {}`"), "{report}");
}
