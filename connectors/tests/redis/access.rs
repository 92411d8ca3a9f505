//! Authentication, ACLs, TLS and proxies.

use std::{fs, path::PathBuf};

use hermod_sdk::ErrorKind;
use hermod_testkit::{ForwardTestProxy, RedisTestServer, free_port};
use rcgen::{CertifiedKey, generate_simple_self_signed};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{config, open_sink, sink_factory, text_batch, unique_key, write};

#[tokio::test]
async fn requires_valid_password_and_permissions() {
    let server = RedisTestServer::start();
    let acl = "ACL SETUSER hermod on >swordfish ~orders ~hermod:idemp:* +eval +xadd +multi +exec +time +hmget +hset +pexpire +xinfo +ping";
    server.cli(&acl.split(' ').collect::<Vec<_>>());
    server.cli(&["ACL", "SETUSER", "default", "off"]);
    let config_with = |overrides: Value| config(&server, "orders", &overrides);
    for overrides in [
        json!({}),
        json!({"username": "hermod", "password": "salmon"}),
    ] {
        let error = sink_factory(&config_with(overrides))
            .probe()
            .await
            .unwrap_err();
        let report = error.report();
        assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED, "{report}");
        assert!(report.contains("`username` and `password`"), "{report}");
        assert!(!report.contains("salmon"), "{report}");
    }
    let user = json!({"username": "hermod", "password": "swordfish"});
    sink_factory(&config_with(user.clone()))
        .probe()
        .await
        .unwrap();
    write(
        &mut *open_sink(&config_with(user.clone())).await,
        &text_batch(&["1"]),
    )
    .await;
    let mut forbidden = config(&server, "secrets", &user);
    forbidden["deduplicate"] = json!(false);
    let error = open_sink(&forbidden)
        .await
        .write(&text_batch(&["1"]))
        .await
        .unwrap_err();
    assert_eq!(
        error.kind(),
        ErrorKind::ACTION_REQUIRED,
        "{}",
        error.report()
    );
    assert!(error.report().contains("ACL SETUSER"), "{}", error.report());
}

#[tokio::test]
async fn deduplicates_without_permission_to_inspect_streams() {
    let server = RedisTestServer::start();
    let acl = "ACL SETUSER shy on >swordfish ~* +eval +xadd +multi +exec +time +hmget +hset +pexpire +ping";
    server.cli(&acl.split(' ').collect::<Vec<_>>());
    let user = json!({"username": "shy", "password": "swordfish"});
    let mut sink = open_sink(&config(&server, "orders", &user)).await;
    for _ in 0..2 {
        write(&mut *sink, &text_batch(&["1", "2"])).await;
    }
    assert_eq!(server.cli(&["XLEN", "orders"]), "2");
}

/// Starts a server that accepts TLS on a second port, with a self-signed certificate.
fn start_with_tls() -> (RedisTestServer, u16, PathBuf, TempDir) {
    let CertifiedKey { cert, signing_key } =
        generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let (certificate, key_file) = (dir.path().join("cert.pem"), dir.path().join("key.pem"));
    fs::write(&certificate, cert.pem()).unwrap();
    fs::write(&key_file, signing_key.serialize_pem()).unwrap();
    let port = free_port();
    let server = RedisTestServer::start_with(&[
        ("tls-port", &port.to_string()),
        ("tls-cert-file", &certificate.display().to_string()),
        ("tls-key-file", &key_file.display().to_string()),
        ("tls-auth-clients", "no"),
    ]);
    (server, port, certificate, dir)
}

#[tokio::test]
async fn accepts_certificate_from_configured_ca() {
    let (server, port, ca_file, _dir) = start_with_tls();
    let config_for = |scheme: &str, overrides: &Value| {
        let mut config = config(&server, &unique_key("tls"), overrides);
        config["addr"] = json!(format!("{scheme}127.0.0.1:{port}"));
        config
    };
    let trusted = json!({"tls": {"ca_file": ca_file}});
    for scheme in ["rediss://", ""] {
        let mut sink = open_sink(&config_for(scheme, &trusted)).await;
        write(&mut *sink, &text_batch(&["1"])).await;
    }
    let error = sink_factory(&config_for("rediss://", &json!({})))
        .probe()
        .await
        .unwrap_err();
    assert!(
        error.report().contains("`tls.ca_file`"),
        "{}",
        error.report()
    );
    let error = sink_factory(&config_for("redis://", &json!({})))
        .probe()
        .await
        .unwrap_err();
    assert!(
        error.report().contains("use `rediss://`"),
        "{}",
        error.report()
    );
    let plaintext_url = format!("rediss://{}", server.address());
    let mut mismatched = config_for("rediss://", &trusted);
    mismatched["addr"] = json!(plaintext_url);
    mismatched["timeout_ms"] = json!(3000);
    let error = sink_factory(&mismatched).probe().await.unwrap_err();
    assert!(
        error.report().contains("use `redis://`"),
        "{}",
        error.report()
    );
}

#[tokio::test]
async fn connects_through_proxy() {
    let (server, stream) = (RedisTestServer::shared(), unique_key("proxy"));
    let proxy = ForwardTestProxy::start().await;
    for scheme in ["http", "socks5"] {
        let url = format!("{scheme}://127.0.0.1:{}", proxy.port());
        let overrides = json!({"proxy": {"url": url, "username": "u", "password": "p"}});
        let mut sink = open_sink(&config(server, &stream, &overrides)).await;
        write(&mut *sink, &text_batch(&[scheme])).await;
    }
    assert_eq!(proxy.seen().await, [server.address(), server.address()]);
    assert_eq!(server.cli(&["XLEN", &stream]), "2");
}

#[tokio::test]
async fn reports_unreachable_server_with_hint() {
    let mut server = RedisTestServer::start();
    server.kill();
    let error = sink_factory(&config(&server, "x", &json!({})))
        .probe()
        .await
        .unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Unavailable);
    assert!(
        error.report().contains("the server is running"),
        "{}",
        error.report()
    );
}
