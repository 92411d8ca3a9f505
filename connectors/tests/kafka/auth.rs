//! SASL authentication and TLS certificate verification.

use std::fs;

use hermod_sdk::ErrorKind;
use serde_json::{Value, json};

use super::{config, factory, shared, shared_with_certificate};

/// Generates a self-signed certificate and its key, in PEM.
pub(super) fn certificate() -> (String, String) {
    let generated = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()])
        .expect("generate a certificate");
    (generated.cert.pem(), generated.signing_key.serialize_pem())
}

fn sasl_auth(mechanism: &str, password: &str) -> Value {
    json!({"mechanism": mechanism, "username": "hermod", "password": password})
}

#[tokio::test]
async fn each_sasl_mechanism_accepts_valid_password_and_reports_invalid_one() {
    let server = shared();
    server.create("login", 1, &[]);
    for mechanism in ["plain", "scram_sha_256", "scram_sha_512"] {
        let factory_with = |password| {
            let auth = sasl_auth(mechanism, password);
            let brokers = [server.sasl_address()];
            factory(&config(
                server,
                "login",
                json!({"brokers": brokers, "auth": auth}),
            ))
        };
        let result = factory_with("pass word").probe().await;
        result.unwrap_or_else(|error| panic!("{mechanism}: {}", error.report()));
        let error = factory_with("wrong")
            .probe()
            .await
            .expect_err("wrong password");
        let report = error.report();
        assert_eq!(
            error.kind(),
            ErrorKind::ACTION_REQUIRED,
            "{mechanism}: {report}"
        );
        assert!(
            report.contains("check `auth`") && !report.contains("wrong"),
            "{report}"
        );
    }
}

#[tokio::test]
async fn accepts_only_certificates_from_trusted_ca() {
    let (server, certificate) = shared_with_certificate();
    server.create("tls", 1, &[]);
    let dir = tempfile::tempdir().unwrap();
    let (trusted, untrusted) = (dir.path().join("right.pem"), dir.path().join("wrong.pem"));
    fs::write(&trusted, certificate).unwrap();
    fs::write(&untrusted, self::certificate().0).unwrap();
    let factory_with = |tls: Value| {
        let brokers = [server.tls_address()];
        factory(&config(
            server,
            "tls",
            json!({"brokers": brokers, "tls": tls}),
        ))
    };
    let result = factory_with(json!({"ca_file": trusted})).probe().await;
    result.unwrap_or_else(|error| panic!("{}", error.report()));
    for tls in [json!({"ca_file": untrusted}), json!({})] {
        let error = factory_with(tls.clone())
            .probe()
            .await
            .expect_err("untrusted certificate");
        assert!(
            error.report().contains("certificate"),
            "{tls}: {}",
            error.report()
        );
    }
    let error = factory_with(Value::Null)
        .probe()
        .await
        .expect_err("TLS is required");
    assert!(
        error.report().contains("set `tls: {}`"),
        "{}",
        error.report()
    );
}
