//! Authentication and TLS verification.

use std::fs;

use async_nats::jetstream::stream;
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use hermod_sdk::{ErrorKind, ErrorPolicy, Message, RecordOutcome};
use hermod_testkit::{NatsTestServer, wait_for_async};
use nkeys::KeyPair;
use serde_json::{Value, json};

use super::{NatsTestClient, batch, open_sink, sink, write};

/// Probes the server and returns the error kind and message on failure.
async fn probe(server: &NatsTestServer, mut config: Value) -> Result<(), (ErrorKind, String)> {
    if config.get("url").is_none() {
        config["url"] = server.url().into();
    }
    config["subject"] = "x".into();
    let result = sink("nats_core", &config).probe().await;
    result.map_err(|error| (error.kind(), error.report()))
}

#[tokio::test]
async fn authenticates_with_password_token_or_nkey_and_reports_wrong_ones() {
    let key = KeyPair::new_user();
    let users = format!(
        "authorization {{ users: [ {{user: ann, password: secret}}, {{nkey: {}}} ] }}",
        key.public_key()
    );
    let server = NatsTestServer::start_with(&users);
    probe(&server, json!({"username": "ann", "password": "secret"}))
        .await
        .unwrap();
    probe(&server, json!({"nkey": key.seed().unwrap()}))
        .await
        .unwrap();
    let other_seed = KeyPair::new_user().seed().unwrap();
    for invalid_credentials in [
        json!({}),
        json!({"username": "ann", "password": "guessed"}),
        json!({"nkey": other_seed}),
        json!({"nkey": "guessed"}),
    ] {
        let (kind, report) = probe(&server, invalid_credentials).await.unwrap_err();
        assert_eq!(kind, ErrorKind::ACTION_REQUIRED, "{report}");
        assert!(report.contains("authentication with"), "{report}");
        assert!(!report.contains("guessed"), "{report}");
    }
    let server = NatsTestServer::start_with("authorization { token: \"s3cret\" }");
    probe(&server, json!({"token": "s3cret"})).await.unwrap();
    assert!(probe(&server, json!({"token": "guessed"})).await.is_err());
}

/// Returns a JWT signed the way `nsc` signs it. Source: the "JWT" page of the NATS documentation.
fn sign_jwt(issuer: &KeyPair, subject: &KeyPair, nats_claims: &Value) -> String {
    let encode = |value: Value| BASE64_URL_SAFE_NO_PAD.encode(value.to_string());
    let header = encode(json!({"typ": "JWT", "alg": "ed25519-nkey"}));
    let body = encode(json!({
        "jti": "1", "iat": 1_700_000_000, "iss": issuer.public_key(), "sub": subject.public_key(),
        "name": "test", "nats": nats_claims,
    }));
    let signature = issuer.sign(format!("{header}.{body}").as_bytes()).unwrap();
    format!(
        "{header}.{body}.{}",
        BASE64_URL_SAFE_NO_PAD.encode(signature)
    )
}

#[tokio::test]
async fn authenticates_with_credentials_file() {
    let (operator, system) = (KeyPair::new_operator(), KeyPair::new_account());
    let (account, user) = (KeyPair::new_account(), KeyPair::new_user());
    let limits = json!({
        "subs": -1, "data": -1, "payload": -1, "imports": -1, "exports": -1, "wildcards": true, "conn": -1, "leaf": -1,
    });
    let account_jwt = |account| {
        let nats_claims = json!({"type": "account", "version": 2, "limits": limits});
        sign_jwt(&operator, account, &nats_claims)
    };
    let settings = format!(
        "operator: {}\nsystem_account: {system}\nresolver: MEMORY\nresolver_preload: {{ {system}: {}, {}: {} }}",
        sign_jwt(
            &operator,
            &operator,
            &json!({"type": "operator", "version": 2})
        ),
        account_jwt(&system),
        account.public_key(),
        account_jwt(&account),
        system = system.public_key(),
    );
    let server = NatsTestServer::start_with(&settings);
    let nats_claims = json!({"type": "user", "version": 2, "subs": -1, "data": -1, "payload": -1});
    let text = format!(
        "-----BEGIN NATS USER JWT-----\n{}\n------END NATS USER JWT------\n\n\
         -----BEGIN USER NKEY SEED-----\n{}\n------END USER NKEY SEED------\n",
        sign_jwt(&account, &user, &nats_claims),
        user.seed().unwrap()
    );
    let file = server.folder().join("hermod.creds");
    fs::write(&file, &text).unwrap();
    let reference = format!("${{file:{}}}", file.display());
    probe(&server, json!({"credentials": reference}))
        .await
        .unwrap();
    probe(&server, json!({"credentials": text})).await.unwrap();
    let (kind, report) = probe(&server, json!({"credentials": "guessed"}))
        .await
        .unwrap_err();
    assert_eq!(kind, ErrorKind::ACTION_REQUIRED);
    assert!(
        report.contains("`credentials` is not a valid NATS credentials file"),
        "{report}"
    );
}

#[tokio::test]
async fn accepts_certificate_from_trusted_ca() {
    let self_signed = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let server = NatsTestServer::start_prepared(|dir| {
        fs::write(dir.join("cert.pem"), self_signed.cert.pem()).unwrap();
        fs::write(dir.join("key.pem"), self_signed.signing_key.serialize_pem()).unwrap();
        "tls { cert_file: \"FOLDER/cert.pem\", key_file: \"FOLDER/key.pem\" }".to_owned()
    });
    let trusted = json!({"ca_file": server.folder().join("cert.pem")});
    let tls_url = server.url().replace("nats://", "tls://");
    for url in [server.url(), tls_url.clone()] {
        probe(&server, json!({"url": url, "tls": trusted}))
            .await
            .unwrap();
        let (kind, report) = probe(&server, json!({"url": url})).await.unwrap_err();
        assert_eq!(kind.policy(), ErrorPolicy::Pause);
        assert!(report.contains("`tls.ca_file`"), "{report}");
    }
    // A client that requires TLS never falls back to plaintext.
    let plaintext_server = NatsTestServer::shared();
    let url = plaintext_server.url().replace("nats://", "tls://");
    let (_, report) = probe(plaintext_server, json!({"url": url}))
        .await
        .unwrap_err();
    assert!(report.contains("does not offer it"), "{report}");
}

#[tokio::test]
async fn publish_only_user_can_write_and_forbidden_subject_is_reported() {
    let server = NatsTestServer::start_with(
        "authorization { users: [ {user: root, password: r}, {user: ann, password: a, permissions: \
         {publish: [\"allowed.>\"], subscribe: [\"_INBOX.>\"]}} ] }",
    );
    let url = server.url();
    let root = async_nats::ConnectOptions::with_user_and_password("root".into(), "r".into());
    let client = NatsTestClient {
        context: async_nats::jetstream::new(root.connect(&url).await.unwrap()),
        url: url.clone(),
    };
    client
        .create_named_stream("allowed", stream::Config::default())
        .await;
    client
        .create_named_stream("other", stream::Config::default())
        .await;
    let config =
        |subject: &str| json!({"url": url, "subject": subject, "username": "ann", "password": "a"});
    let mut writer = open_sink(&*sink("nats", &config("allowed.x"))).await;
    let single = batch([Message::new("1", "x")]);
    assert_eq!(write(&mut *writer, &single).await, [RecordOutcome::Written]);
    assert_eq!(client.stored_messages("allowed").await.len(), 1);
    let mut writer = open_sink(&*sink("nats", &config("other.x"))).await;
    let error = writer.write(&single).await.unwrap_err();
    let report = error.report();
    assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED, "{report}");
    assert!(
        report.contains("Permissions Violation for Publish to \"other.x\""),
        "{report}"
    );
}

#[test]
fn rejects_invalid_config_before_connecting() {
    let entry = hermod_connectors::sink("nats").unwrap();
    for (config, pointer) in [
        (json!({"url": "http://a:4222", "subject": "x"}), "/url"),
        (
            json!({"url": "nats://ann:secret@a:4222", "subject": "x"}),
            "/url",
        ),
        (
            json!({"url": "nats://a", "subject": "a.{column}"}),
            "/subject",
        ),
        (
            json!({"url": "nats://a", "subject": "x", "username": "a", "token": "b"}),
            "/token",
        ),
        (
            json!({"url": "nats://a", "subject": "x", "message_id": "{subject}"}),
            "/message_id",
        ),
        (
            json!({"url": "nats://a", "subject": "x", "streem": "b"}),
            "/streem",
        ),
    ] {
        let problems = entry.configure(&config).err().expect("config should fail");
        let pointers: Vec<_> = problems.iter().map(|problem| &problem.pointer).collect();
        assert_eq!(pointers, [pointer], "{problems}");
        assert!(!problems.to_string().contains("secret"));
    }
    let multiple_servers = json!({"url": "nats://a:4222, tls://b", "subject": "x"});
    assert!(entry.configure(&multiple_servers).is_ok());
}

#[tokio::test]
async fn connection_limit_is_an_outage_and_is_named() {
    let server = NatsTestServer::start_with("max_connections: 1");
    // The server may still count the connection that checked whether it had started.
    let _only_client = wait_for_async("the only connection", async || {
        async_nats::connect(server.url()).await.ok()
    })
    .await;
    let (kind, report) = probe(&server, json!({})).await.unwrap_err();
    assert_eq!(kind, ErrorKind::Unavailable, "{report}");
    assert!(report.contains("`max_connections`"), "{report}");
}

#[tokio::test]
async fn i3_different_payload_with_a_known_id_is_rejected_and_a_repeat_is_counted() {
    let client = NatsTestClient::connect(NatsTestServer::shared()).await;
    let name = client.create_stream(stream::Config::default()).await;
    let factory = client.sink(&format!("{name}.orders"), json!({}));
    let mut sink = open_sink(&*factory).await;
    for (payload, is_written, duplicates) in
        [("placed", true, 0), ("placed", true, 1), ("paid", false, 0)]
    {
        let outcomes = write(&mut *sink, &batch([Message::new("order-7", payload)])).await;
        assert_eq!(
            outcomes == [RecordOutcome::Written],
            is_written,
            "{outcomes:?}"
        );
        assert_eq!(sink.take_duplicates().len(), duplicates, "{payload}");
    }
    assert_eq!(client.stored_messages(&name).await.len(), 1);
}
