//! TLS connections in each `sslmode`.

use std::{fs, os::unix::fs::PermissionsExt};

use hermod_sdk::{ErrorKind, SinkFactory, SinkWriteResult};
use hermod_testkit::{PostgresTestServer, wait_for};
use serde_json::{Value, json};

use super::{batch, config, create_schema, factory, message, open, open_as, shared};

fn certificate() -> (String, String) {
    let generated = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()])
        .expect("generate a certificate");
    (generated.cert.pem(), generated.signing_key.serialize_pem())
}

/// Starts a server with TLS enabled and returns it with its certificate.
fn start_with_tls() -> (PostgresTestServer, String) {
    let mut server = PostgresTestServer::start();
    let (certificate, key) = certificate();
    server.psql("ALTER SYSTEM SET ssl = on");
    for (name, text) in [("server.crt", &certificate), ("server.key", &key)] {
        let path = server.data_dir().join(name);
        fs::write(&path, text).expect("write the file");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).expect("set permissions");
        server.give(&path);
    }
    server.restart();
    (server, certificate)
}

fn tls_config(server: &PostgresTestServer, sslmode: &str, overrides: &Value) -> Value {
    let mut config = config(server, "t", overrides.clone());
    config["sslmode"] = sslmode.into();
    config
}

#[tokio::test]
async fn each_sslmode_encrypts_and_verifies_as_documented() {
    let (server, certificate) = start_with_tls();
    let directory = tempfile::tempdir().unwrap();
    let (trusted, untrusted) = (
        directory.path().join("right.pem"),
        directory.path().join("wrong.pem"),
    );
    fs::write(&trusted, certificate).unwrap();
    fs::write(&untrusted, self::certificate().0).unwrap();

    let verified = json!({"sslrootcert": trusted});
    let ssl_query = "SELECT ssl FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE application_name = 'hermod'";
    for (mode, overrides, ssl) in [
        ("disable", json!({}), "f"),
        ("prefer", json!({}), "t"),
        ("require", json!({}), "t"),
        ("verify-full", verified.clone(), "t"),
    ] {
        let mut sink = open(&tls_config(&server, mode, &overrides)).await;
        assert_eq!(server.psql(ssl_query), ssl, "{mode}");
        sink.close().await.unwrap();
        wait_for("the session to end", || server.psql(ssl_query).is_empty());
    }

    let impostor = tls_config(&server, "verify-full", &json!({"sslrootcert": untrusted}));
    let error = open_as(&impostor, super::context(1)).await.err().unwrap();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert!(error.report().contains("`tls.ca_file`"), "{error}");
    let weaker = tls_config(&server, "require", &json!({"sslrootcert": untrusted}));
    assert!(factory(&weaker).probe().await.is_err());
    // Connecting as `localhost` gets the same certificate, which was issued for another host name.
    let mut ca_only = tls_config(&server, "verify-ca", &verified);
    ca_only["connection_string"] = server.url().replace("127.0.0.1", "localhost").into();
    factory(&ca_only).probe().await.unwrap();
    let mut wrong_host = tls_config(&server, "verify-full", &verified);
    wrong_host["connection_string"] = server.url().replace("127.0.0.1", "localhost").into();
    let error = factory(&wrong_host).probe().await.unwrap_err();
    assert!(error.report().contains("with a host name that"), "{error}");
    assert_eq!(error.kind(), ErrorKind::Unavailable);
}

#[tokio::test]
async fn prefer_falls_back_to_plaintext_and_require_does_not() {
    let schema = create_schema();
    let mut config = config(shared(), &format!("{schema}.t"), json!({}));
    config["sslmode"] = "prefer".into();
    let mut sink = open(&config).await;
    assert_eq!(
        sink.write(&batch(1, [message("a", "1")])).await.unwrap(),
        SinkWriteResult::All
    );
    config["sslmode"] = "require".into();
    let error = factory(&config).probe().await.unwrap_err();
    assert_eq!(error.kind_name(), "misconfigured");
    assert!(error.report().contains("Set `ssl = on`"), "{error}");
}

#[tokio::test]
async fn reads_sslmode_from_connection_string() {
    let mut config = config(shared(), "t", json!({}));
    config["connection_string"] = format!("{}?sslmode=require", shared().url()).into();
    let factory: std::sync::Arc<dyn SinkFactory> = {
        config.as_object_mut().unwrap().remove("sslmode");
        factory(&config)
    };
    assert!(factory.probe().await.is_err());
}

#[tokio::test]
async fn presents_client_certificate_and_ignores_byte_order_mark() {
    let (mut server, _) = start_with_tls();
    let (client_pem, key) = certificate();
    let directory = tempfile::tempdir().unwrap();
    let file = |name: &str, text: &str| {
        let path = directory.path().join(name);
        fs::write(&path, format!("\u{feff}{text}")).unwrap();
        path.display().to_string()
    };
    let (certificate, key) = (file("client.crt", &client_pem), file("client.key", &key));
    let client_ca = server.data_dir().join("clients.crt");
    fs::write(&client_ca, client_pem).unwrap();
    server.give(&client_ca);
    let rules = server.data_dir().join("pg_hba.conf");
    let existing_rules = fs::read_to_string(&rules).unwrap();
    let rule = "hostssl all all all trust clientcert=verify-ca";
    fs::write(&rules, format!("{rule}\n{existing_rules}")).unwrap();
    server.psql("ALTER SYSTEM SET ssl_ca_file = 'clients.crt'");
    server.restart();

    let connection = format!("{}?sslmode=require", server.url());
    let probe = async |connection: String| {
        let config = json!({"connection_string": connection, "table": "t"});
        factory(&config).probe().await
    };
    assert!(probe(connection.clone()).await.is_err());
    let with_certificate = format!("{connection}&sslcert={certificate}&sslkey={key}");
    probe(with_certificate).await.unwrap();
    // Without an explicit `sslmode`, the server also accepts a plaintext connection.
    probe(server.url()).await.unwrap();
}
