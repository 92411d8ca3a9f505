//! Authentication and TLS.

use hermod_sdk::ErrorKind;
use serde_json::{Value, json};

use super::{SourceServer, factory};

async fn probe(server: &SourceServer, overrides: Value) -> Result<(), hermod_sdk::ConnectorError> {
    factory(server, "test", &overrides).probe().await
}

#[tokio::test]
async fn logs_in_over_tcp_and_unix_socket() {
    let server = SourceServer::shared();
    server.sql(server.dialect(
        "INSTALL SONAME 'auth_ed25519'; CREATE USER 'new'@'%' IDENTIFIED VIA ed25519 USING PASSWORD('se:cret')",
        "CREATE USER 'new'@'%' IDENTIFIED WITH caching_sha2_password BY 'se:cret'",
    ));
    server.sql(
        "CREATE USER 'old'@'%' IDENTIFIED BY 'se:cret'; CREATE USER 'old'@'localhost' IDENTIFIED BY 'se:cret'; \
         GRANT SUPER, SELECT, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO 'new'@'%', 'old'@'%', 'old'@'localhost'",
    );
    let credentials = |user: &str, password: &str| json!({"user": user, "password": password});
    probe(server, credentials("new", "se:cret")).await.unwrap();
    probe(server, credentials("old", "se:cret")).await.unwrap();
    let socket = json!({"host": server.socket(), "user": "old", "password": "se:cret"});
    probe(server, socket).await.unwrap();
    let error = probe(server, credentials("old", "wrong"))
        .await
        .unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
    assert!(!error.report().contains("wrong"), "{}", error.report());
}

#[tokio::test]
async fn sslmode_require_rejects_server_without_tls() {
    let error = probe(
        SourceServer::shared_mariadb(),
        json!({"sslmode": "require"}),
    )
    .await;
    assert_eq!(error.unwrap_err().kind(), ErrorKind::ACTION_REQUIRED);
}

#[tokio::test]
async fn tls_encrypts_connection_and_verifies_server() {
    let directory = tempfile::tempdir().unwrap();
    let certified = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let (certificate, key) = (
        directory.path().join("cert.pem"),
        directory.path().join("key.pem"),
    );
    std::fs::write(&certificate, certified.cert.pem()).unwrap();
    std::fs::write(&key, certified.signing_key.serialize_pem()).unwrap();
    let chmod = std::process::Command::new("chmod")
        .args(["-R", "a+rX"])
        .arg(directory.path())
        .status();
    assert!(chmod.unwrap().success());
    let (cert, key) = (certificate.display().to_string(), key.display().to_string());
    let server = SourceServer::start_with(&[("ssl-cert", &cert), ("ssl-key", &key)]);
    server.sql("CREATE USER 'tls'@'%' REQUIRE SSL; GRANT ALL ON *.* TO 'tls'@'%'");
    let tls_overrides = |mode: &str, host: &str| {
        json!({"connection_string": format!("mysql://tls@{host}:{}/", server.port()),
               "sslmode": mode, "sslrootcert": cert})
    };
    probe(&server, tls_overrides("verify-full", "localhost"))
        .await
        .unwrap();
    probe(&server, tls_overrides("verify-ca", "127.0.0.1"))
        .await
        .unwrap();
    probe(&server, json!({"user": "tls"})).await.unwrap();
    probe(&server, tls_overrides("verify-full", "127.0.0.1"))
        .await
        .unwrap_err();
    probe(&server, json!({"user": "tls", "sslmode": "disable"}))
        .await
        .unwrap_err();
}
