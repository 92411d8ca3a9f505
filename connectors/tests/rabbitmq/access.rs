//! Authentication, permissions, TLS and proxies.

use std::fs;

use hermod_sdk::ErrorKind;
use hermod_testkit::{ForwardTestProxy, RabbitMqTestBroker, free_port};
use rcgen::generate_simple_self_signed;
use serde_json::{Value, json};

use super::{config, open_sink, sink_factory, text_batch, unique_name, write};

async fn probe(port: u16, overrides: Value) -> Result<(), (ErrorKind, String)> {
    let mut config = config(port, &overrides);
    config["queue_name"] = "orders".into();
    let result = sink_factory("rabbitmq_queue", &config).probe().await;
    result.map_err(|error| (error.kind(), error.report()))
}

#[tokio::test]
async fn requires_valid_password_and_permissions() {
    let server = RabbitMqTestBroker::shared().read().await;
    let port = server.port();
    server.eval(
        "rabbit_auth_backend_internal:add_user(<<\"joe\">>, <<\"swordfish\">>, <<\"t\">>), \
         rabbit_auth_backend_internal:set_permissions(<<\"joe\">>, <<\"/\">>, <<\"^$\">>, <<\"^mine\">>, <<\"^mine\">>, <<\"t\">>).",
    );
    let (kind, report) = probe(port, json!({"username": "joe", "password": "salmon"}))
        .await
        .unwrap_err();
    assert_eq!(kind, ErrorKind::ACTION_REQUIRED, "{report}");
    assert!(report.contains("`username` and `password`"), "{report}");
    assert!(!report.contains("salmon"), "{report}");
    let joe = json!({"username": "joe", "password": "swordfish"});
    probe(port, joe.clone()).await.unwrap();
    let mut create_config = config(port, &joe);
    create_config["queue_name"] = unique_name("mine").into();
    create_config["create"] = "classic".into();
    let factory = sink_factory("rabbitmq_queue", &create_config);
    let opened = factory.open(super::sink_context()).await;
    let error = opened.map(drop).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ACTION_REQUIRED);
    let report = error.report();
    assert!(report.contains("rabbitmqctl set_permissions"), "{report}");
}

#[tokio::test]
async fn reports_missing_virtual_host() {
    let server = RabbitMqTestBroker::shared().read().await;
    let (kind, report) = probe(server.port(), json!({"vhost": "shop"}))
        .await
        .unwrap_err();
    assert_eq!(kind, ErrorKind::ACTION_REQUIRED, "{report}");
    assert!(report.contains("vhost shop not found"), "{report}");
    let (_, report) = probe(free_port(), json!({})).await.unwrap_err();
    assert!(
        report.contains("Check that the server is running"),
        "{report}"
    );
}

#[tokio::test]
async fn accepts_certificate_from_configured_ca() {
    let server = RabbitMqTestBroker::shared().read().await;
    let self_signed = generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let (cert_file, key_file) = (dir.path().join("cert.pem"), dir.path().join("key.pem"));
    fs::write(&cert_file, self_signed.cert.pem()).unwrap();
    fs::write(&key_file, self_signed.signing_key.serialize_pem()).unwrap();
    let port = free_port();
    server.eval(&format!(
        "{{ok, _}} = application:ensure_all_started(ssl), rabbit_networking:start_ssl_listener({{\"127.0.0.1\", {port}}}, [{{certfile, {cert_file:?}}}, {{keyfile, {key_file:?}}}], 1).",
    ));
    let url = format!("amqps://127.0.0.1:{port}");
    let tls = json!({"ca_file": cert_file});
    probe(0, json!({"url": url, "tls": tls})).await.unwrap();
    let (_, report) = probe(0, json!({"url": url})).await.unwrap_err();
    assert!(report.contains("certificate is not trusted"), "{report}");
    let (_, report) = probe(port, json!({"timeout_ms": 1000})).await.unwrap_err();
    assert!(report.contains("use `amqps://`"), "{report}");
    let plaintext_port_url = format!("amqps://127.0.0.1:{}", server.port());
    let (_, report) = probe(0, json!({"url": plaintext_port_url, "tls": tls}))
        .await
        .unwrap_err();
    assert!(report.contains("use `amqp://`"), "{report}");
}

#[tokio::test]
async fn connects_through_proxy() {
    let server = RabbitMqTestBroker::shared().read().await;
    let proxy = ForwardTestProxy::start().await;
    let url = format!("socks5://127.0.0.1:{}", proxy.port());
    let overrides = json!({
        "queue_name": unique_name("proxied"), "create": "classic",
        "proxy": {"url": url, "username": "u", "password": "p"},
    });
    let mut sink = open_sink("rabbitmq_queue", &config(server.port(), &overrides)).await;
    write(&mut *sink, &text_batch(&["1"])).await;
    assert_eq!(proxy.seen().await, [format!("127.0.0.1:{}", server.port())]);
}

#[tokio::test]
async fn connection_limit_is_an_outage_and_not_a_permission_problem() {
    let server = RabbitMqTestBroker::shared().read().await;
    server.eval(
        "rabbit_vhost:add(<<\"full\">>, <<\"t\">>), \
         rabbit_auth_backend_internal:set_permissions(<<\"guest\">>, <<\"full\">>, <<\".*\">>, <<\".*\">>, <<\".*\">>, <<\"t\">>), \
         rabbit_vhost_limit:set(<<\"full\">>, [{<<\"max-connections\">>, 0}], <<\"t\">>).",
    );
    let refused = probe(server.port(), json!({"vhost": "full"})).await;
    let (kind, report) = refused.unwrap_err();
    assert_eq!(kind, ErrorKind::Unavailable, "{report}");
    assert!(report.contains("raise the limit"), "{report}");
}

#[tokio::test]
async fn reserved_name_is_not_a_permission_problem() {
    let server = RabbitMqTestBroker::shared().read().await;
    let overrides = json!({"queue_name": "amq.orders", "create": "classic"});
    let factory = sink_factory("rabbitmq_queue", &config(server.port(), &overrides));
    let opened = factory.open(super::sink_context()).await;
    let error = opened.map(drop).unwrap_err();
    assert!(!error.is_denied(), "{}", error.report());
    assert!(error.report().contains("`amq.`"), "{}", error.report());
}
