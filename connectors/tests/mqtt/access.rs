//! Authentication and TLS verification.

use std::{fs, process::Command};

use hermod_sdk::{ErrorKind, ErrorPolicy};
use hermod_testkit::MosquittoTestBroker;
use serde_json::{Value, json};

use super::{VERSIONS, broker_config, sink};

/// Probes the broker and returns the error kind and message on failure.
async fn probe(server: &MosquittoTestBroker, overrides: &Value) -> Result<(), (ErrorKind, String)> {
    let mut config = broker_config(server, overrides);
    config["topic"] = "x".into();
    let result = sink(&config).probe().await;
    result.map_err(|error| (error.kind(), error.report()))
}

#[tokio::test]
async fn accepts_valid_user_and_reports_wrong_password() {
    let server = MosquittoTestBroker::start_prepared(|dir| {
        let status = Command::new("mosquitto_passwd")
            .args(["-b", "-c"])
            .arg(dir.join("users"))
            .args(["ann", "swordfish"])
            .status();
        assert!(status.unwrap().success());
        "allow_anonymous false\npassword_file FOLDER/users".to_owned()
    });
    for version in VERSIONS {
        let user = json!({"version": version, "username": "ann", "password": "swordfish"});
        probe(&server, &user).await.unwrap();
        for invalid_credentials in [
            json!({"version": version}),
            json!({"version": version, "username": "ann", "password": "guessed"}),
        ] {
            let (kind, report) = probe(&server, &invalid_credentials).await.unwrap_err();
            assert_eq!(kind, ErrorKind::ACTION_REQUIRED, "{report}");
            assert!(report.contains("authentication with"), "{report}");
            assert!(!report.contains("guessed"), "{report}");
        }
    }
}

#[tokio::test]
async fn accepts_certificate_from_trusted_ca() {
    let self_signed = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let server = MosquittoTestBroker::start_prepared(|dir| {
        fs::write(dir.join("cert.pem"), self_signed.cert.pem()).unwrap();
        fs::write(dir.join("key.pem"), self_signed.signing_key.serialize_pem()).unwrap();
        "certfile FOLDER/cert.pem\nkeyfile FOLDER/key.pem".to_owned()
    });
    let tls_url = format!("mqtts://127.0.0.1:{}", server.port());
    let trusted = json!({"ca_file": server.folder().join("cert.pem")});
    probe(&server, &json!({"url": tls_url, "tls": trusted}))
        .await
        .unwrap();
    let (kind, report) = probe(&server, &json!({"url": tls_url})).await.unwrap_err();
    assert_eq!(kind.policy(), ErrorPolicy::Pause);
    assert!(report.contains("`tls.ca_file`"), "{report}");
    let (_, report) = probe(&server, &json!({})).await.unwrap_err();
    assert!(report.contains("use `mqtts://`"), "{report}");
    let plaintext_broker = MosquittoTestBroker::shared();
    let tls_url = format!("mqtts://127.0.0.1:{}", plaintext_broker.port());
    let (_, report) = probe(plaintext_broker, &json!({"url": tls_url, "tls": trusted}))
        .await
        .unwrap_err();
    assert!(report.contains("use `mqtt://`"), "{report}");
}

#[test]
fn rejects_invalid_config_before_connecting() {
    let error_pointers = |problems: hermod_sdk::ConfigProblems| {
        assert!(!problems.to_string().contains("swordfish"), "{problems}");
        let pointers = problems.iter().map(|problem| problem.pointer.clone());
        pointers.collect::<Vec<_>>()
    };
    let entry = hermod_connectors::sink("mqtt").unwrap();
    for (config, pointer) in [
        (json!({"url": "http://a", "topic": "x"}), "/url"),
        (
            json!({"url": "mqtt://ann:swordfish@a", "topic": "x"}),
            "/url",
        ),
        (json!({"url": "mqtt://a", "topic": "a/{column}"}), "/topic"),
        (json!({"url": "mqtt://a", "topic": "a/#"}), "/topic"),
        (
            json!({"url": "mqtt://a", "topic": "x", "password": "a"}),
            "/password",
        ),
        (json!({"url": "mqtt://a", "topic": "x", "qos": 3}), "/qos"),
        (
            json!({"url": "mqtt://a", "topic": "x", "version": "5"}),
            "/version",
        ),
    ] {
        let problems = entry.configure(&config).err().expect("config should fail");
        assert_eq!(error_pointers(problems), [pointer]);
    }
    let entry = hermod_connectors::source("mqtt").unwrap();
    for (topics, pointer) in [(json!([]), "/topics"), (json!(["a/#", "a#"]), "/topics/1")] {
        let config = json!({"url": "mqtt://a", "topics": topics});
        let problems = entry.configure(&config).err().expect("config should fail");
        assert_eq!(error_pointers(problems), [pointer]);
    }
}
