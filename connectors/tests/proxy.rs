//! Every outbound connection uses the configured proxy.

use hermod_connectors::{sink, source};
use hermod_sdk::{ConfigProblems, ConnectorError, SourceOpener};
use hermod_testkit::{ForwardTestProxy, MariaDbTestServer, MockHttpServer, PostgresTestServer};
use serde_json::{Value, json};

use super::http::tls::TlsProxy;

async fn probe_sink(kind: &str, config: &Value) -> Result<(), ConnectorError> {
    let entry = sink(kind).expect("the connector is registered");
    let factory = entry.configure(config);
    let factory = factory.unwrap_or_else(|problems| panic!("{problems}"));
    factory.probe().await
}

async fn probe_source(kind: &str, config: &Value) -> Result<(), ConnectorError> {
    let entry = source(kind).expect("the connector is registered");
    match entry.configure(config) {
        Ok(SourceOpener::Pull(factory)) => factory.probe().await,
        Ok(SourceOpener::Push { .. }) => panic!("not a pull source"),
        Err(problems) => panic!("{problems}"),
    }
}

fn with_proxy(mut config: Value, proxy: &Value) -> Value {
    config["proxy"] = proxy.clone();
    config
}

#[tokio::test]
async fn every_connector_connects_through_proxy() {
    let proxy = ForwardTestProxy::start().await;
    let (postgres, mariadb) = (
        PostgresTestServer::shared(),
        MariaDbTestServer::shared().database(),
    );
    let server = MockHttpServer::start();
    let tls_proxy = TlsProxy::in_front_of(&server).await;
    for scheme in ["http", "socks5"] {
        let url = format!("{scheme}://127.0.0.1:{}", proxy.port());
        let valid = json!({"url": url, "username": "u", "password": "p"});
        let invalid = json!({"url": url, "username": "u", "password": "swordfish"});
        let http_config = json!({"url": format!("http://127.0.0.1:{}/", server.port())});
        let tls_config = json!({"url": format!("https://{}/", tls_proxy.address), "tls": {"ca_file": tls_proxy.ca_file}});
        let mut elasticsearch_config = tls_config.clone();
        elasticsearch_config["index"] = "i".into();
        let postgres_config = json!({"connection_string": postgres.url(), "sslmode": "disable"});
        let mysql_config = json!({"connection_string": mariadb.url(), "sslmode": "disable"});
        for (kind, config) in [
            ("http", http_config),
            ("http", tls_config),
            ("elasticsearch", elasticsearch_config),
            ("postgres", postgres_config.clone()),
            ("mysql", mysql_config.clone()),
        ] {
            let before = proxy.seen().await.len();
            let result = probe_sink(kind, &with_proxy(config.clone(), &valid)).await;
            result.unwrap_or_else(|error| panic!("{scheme} {kind}: {}", error.report()));
            assert!(proxy.seen().await.len() > before, "{scheme} {kind}");
            let error = probe_sink(kind, &with_proxy(config, &invalid))
                .await
                .unwrap_err();
            let text = error.report();
            assert!(
                text.contains("through proxy `127.0.0.1:"),
                "{scheme} {kind}: {text}"
            );
            assert_eq!(
                error.kind(),
                hermod_sdk::ErrorKind::ACTION_REQUIRED,
                "{scheme} {kind}: {text}"
            );
            assert!(!text.contains("swordfish"), "{text}");
        }
        for (kind, mut config) in [
            ("postgres_cdc", postgres_config),
            ("mysql_cdc", mysql_config),
        ] {
            config["tables"] = json!(["t"]);
            let before = proxy.seen().await.len();
            // The probe may fail if the server is not set up for CDC, which is irrelevant here.
            drop(probe_source(kind, &with_proxy(config, &valid)).await);
            assert!(proxy.seen().await.len() > before, "{scheme} {kind}");
        }
    }
}

#[tokio::test]
async fn http_requests_and_responses_go_through_proxy() {
    let proxy = ForwardTestProxy::start().await;
    let server = MockHttpServer::start();
    let tls_proxy = TlsProxy::in_front_of(&server).await;
    for scheme in ["http", "socks5"] {
        let config = json!({
            "url": format!("https://{}/in", tls_proxy.address),
            "tls": {"ca_file": tls_proxy.ca_file},
            "auth": {"type": "Basic", "username": "me", "password": "secret"},
            "proxy": {
                "url": format!("{scheme}://127.0.0.1:{}", proxy.port()),
                "username": "u",
                "password": "p",
            },
        });
        let mut sink = super::http::open(config).await;
        let written = sink.write(&super::http::texts(&["1"])).await;
        written.unwrap_or_else(|error| panic!("{scheme}: {}", error.report()));
        let received = server.seen();
        assert_eq!(
            received.last().unwrap().header("authorization"),
            Some("Basic bWU6c2VjcmV0")
        );
    }
    assert_eq!(proxy.seen().await.len(), 2);
}

#[test]
fn reports_invalid_connection_settings() {
    let problems = |config: Value| -> ConfigProblems {
        sink("http")
            .unwrap()
            .configure(&config)
            .err()
            .expect("the config should be rejected")
    };
    let url = "https://example.com/";
    let pointers = |config: Value| -> Vec<String> {
        let problems = problems(config);
        problems
            .iter()
            .map(|problem| problem.pointer.clone())
            .collect()
    };
    for (config, pointer) in [
        (
            json!({"url": url, "proxy": {"url": "ftp://p"}}),
            "/proxy/url",
        ),
        (
            json!({"url": url, "proxy": {"url": "proxy.example.com"}}),
            "/proxy/url",
        ),
        (
            json!({"url": url, "proxy": {"url": "http://u:p@h:1"}}),
            "/proxy/url",
        ),
        (
            json!({"url": url, "proxy": {"url": "environment", "username": "u"}}),
            "/proxy/url",
        ),
        (json!({"url": url, "tls": {"key_file": "k"}}), "/tls"),
        (
            json!({"url": url, "tls_ca_file": "a", "tls": {"ca_file": "b"}}),
            "/tls/ca_file",
        ),
        (json!({"url": url, "colour": 1}), "/colour"),
        (
            json!({"url": url, "headers": {"AUTHORIZATION": "x"}, "auth": {"type": "bearer", "token": "t"}}),
            "/auth",
        ),
    ] {
        assert_eq!(pointers(config), [pointer]);
    }
}
