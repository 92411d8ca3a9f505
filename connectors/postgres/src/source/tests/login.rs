//! Every supported authentication method.

use std::{fs, os::unix::fs::PermissionsExt as _};

use hermod_sdk::{ErrorKind, Secret};

use super::*;
use crate::source::client::{auth::PgSessionMode, connect::PgCdcEndpoint};

/// Starts a server with TLS and a different authentication method for each user.
fn start_with_auth() -> (PostgresTestServer, tempfile::TempDir) {
    let mut server = start();
    server.psql(
        "SET password_encryption = 'md5'; CREATE ROLE hashed LOGIN REPLICATION PASSWORD 'secret'; \
         SET password_encryption = 'scram-sha-256'; CREATE ROLE proved LOGIN REPLICATION PASSWORD 'secret'; \
         CREATE ROLE plain LOGIN REPLICATION PASSWORD 'secret'; CREATE ROLE certified LOGIN REPLICATION",
    );
    server.psql("ALTER SYSTEM SET ssl = on");
    server.psql("ALTER SYSTEM SET ssl_ca_file = 'client.crt'");
    let generate = |name: &str| {
        let mut params = rcgen::CertificateParams::new(vec!["127.0.0.1".to_owned()]).unwrap();
        params.distinguished_name = rcgen::DistinguishedName::new();
        params
            .distinguished_name
            .push(rcgen::DnType::CommonName, name);
        let key = rcgen::KeyPair::generate().unwrap();
        (params.self_signed(&key).unwrap().pem(), key.serialize_pem())
    };
    let (client_cert, server_cert) = (generate("certified"), generate("server"));
    let directory = tempfile::tempdir().unwrap();
    fs::write(directory.path().join("client.crt"), &client_cert.0).unwrap();
    fs::write(directory.path().join("client.key"), &client_cert.1).unwrap();
    for (name, text) in [
        ("server.crt", &server_cert.0),
        ("server.key", &server_cert.1),
        ("client.crt", &client_cert.0),
    ] {
        let path = server.data_dir().join(name);
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
        server.give(&path);
    }
    let rules = "host all postgres 127.0.0.1/32 trust\nhost all hashed 127.0.0.1/32 md5\n\
        host all proved 127.0.0.1/32 scram-sha-256\nhost all plain 127.0.0.1/32 password\n\
        hostssl all certified 127.0.0.1/32 cert\n";
    fs::write(server.data_dir().join("pg_hba.conf"), rules).unwrap();
    server.restart();
    (server, directory)
}

async fn connect(
    server: &PostgresTestServer,
    user: &str,
    params: &str,
) -> Result<String, ConnectorError> {
    let mut config = PostgresCdcConfig::new(["t"]);
    let url = server.url().replace("postgres@", &format!("{user}@"));
    config.connection_string = Some(Secret::new(format!("{url}?{params}")));
    let mut connection = PgCdcEndpoint::from_config(&config)?
        .connect(PgSessionMode::Replication)
        .await?;
    let rows = connection
        .query("SELECT current_user, ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()")
        .await?;
    let cells: Vec<_> = rows.into_iter().flatten().flatten().collect();
    Ok(cells.join(" "))
}

#[tokio::test(flavor = "multi_thread")]
async fn every_auth_method_works_with_and_without_tls() {
    let (server, directory) = start_with_auth();
    for user in ["hashed", "proved", "plain"] {
        for (mode, ssl) in [("disable", "f"), ("require", "t")] {
            let result = connect(
                &server,
                &format!("{user}:secret"),
                &format!("sslmode={mode}"),
            )
            .await;
            assert_eq!(result.unwrap(), format!("{user} {ssl}"));
        }
        let error = connect(&server, &format!("{user}:wrong"), "")
            .await
            .unwrap_err();
        assert_eq!(
            error.kind(),
            ErrorKind::ACTION_REQUIRED,
            "{}",
            error.report()
        );
        assert!(!error.report().contains("wrong"));
        assert_eq!(error.kind_name(), "auth");
    }
    // Required channel binding works with SCRAM, and fails with a method that does not support it.
    let channel_binding = "sslmode=require&channel_binding=require";
    assert_eq!(
        connect(&server, "proved:secret", channel_binding)
            .await
            .unwrap(),
        "proved t"
    );
    let error = connect(&server, "plain:secret", channel_binding)
        .await
        .unwrap_err();
    assert!(
        error.report().contains("channel_binding"),
        "{}",
        error.report()
    );
    let file = |name: &str| directory.path().join(name).display().to_string();
    let cert_params = format!(
        "sslmode=require&sslcert={}&sslkey={}",
        file("client.crt"),
        file("client.key")
    );
    assert_eq!(
        connect(&server, "certified", &cert_params).await.unwrap(),
        "certified t"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn required_channel_binding_fails_before_the_password_is_sent() {
    let (server, _directory) = start_with_auth();
    // If the server received the wrong password, it would reject the login first.
    for user in ["plain:wrong", "hashed:wrong"] {
        let params = "sslmode=require&channel_binding=require";
        let error = connect(&server, user, params).await.unwrap_err();
        let report = error.report();
        assert!(report.contains("channel_binding"), "{report}");
        assert_eq!(error.kind_name(), "misconfigured");
    }
}

#[test]
fn check_rejects_only_settings_that_cannot_connect() {
    let entry = hermod_sdk::SourceEntry::of::<crate::source::PostgresCdcSource>();
    let url = "postgres://u:hunter2@h/d";
    for (mut config, expected) in [
        (
            serde_json::json!({"connection_string": "hunter2"}),
            Some("neither a URL"),
        ),
        (
            serde_json::json!({"host": "h", "sslmode": "verify-ca"}),
            Some("requires `sslrootcert`"),
        ),
        (
            serde_json::json!({"connection_string": url, "user": "ignored"}),
            None,
        ),
        (
            serde_json::json!({"host": "h", "sslrootcert": "/ca.pem"}),
            None,
        ),
    ] {
        config["tables"] = serde_json::json!(["t"]);
        let problems = entry
            .configure(&config)
            .err()
            .map(|problem_list| problem_list.to_string());
        assert_eq!(problems.is_some(), expected.is_some(), "{problems:?}");
        let problems = problems.unwrap_or_default();
        assert!(
            problems.contains(expected.unwrap_or_default()),
            "{problems}"
        );
        assert!(!problems.contains("hunter2"), "{problems}");
    }
}
