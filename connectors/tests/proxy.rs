//! All that goes out takes the proxy that its configuration names.

use hermod_connectors::{sink, source};
use hermod_sdk::{ConnectorError, Problems, SourceOpener};
use hermod_testkit::{Http, MariaDb, Postgres, Proxy};
use serde_json::{Value, json};

use super::http::tls::Shield;

async fn probe_sink(kind: &str, config: &Value) -> Result<(), ConnectorError> {
    let entry = sink(kind).expect("it is registered");
    let factory = entry.configure(config);
    let factory = factory.unwrap_or_else(|problems| panic!("{problems}"));
    factory.probe().await
}

async fn probe_source(kind: &str, config: &Value) -> Result<(), ConnectorError> {
    let entry = source(kind).expect("it is registered");
    match entry.configure(config) {
        Ok(SourceOpener::Pull(factory)) => factory.probe().await,
        Ok(SourceOpener::Push { .. }) => panic!("it goes nowhere"),
        Err(problems) => panic!("{problems}"),
    }
}

fn with(mut config: Value, proxy: &Value) -> Value {
    config["proxy"] = proxy.clone();
    config
}

#[tokio::test]
async fn every_kind_of_connection_is_led_through_the_proxy() {
    let proxy = Proxy::start().await;
    let (postgres, mariadb) = (Postgres::shared(), MariaDb::shared().database());
    let site = Http::start();
    let shield = Shield::before(&site).await;
    for scheme in ["http", "socks5"] {
        let url = format!("{scheme}://127.0.0.1:{}", proxy.port());
        let right = json!({"url": url, "username": "u", "password": "p"});
        let wrong = json!({"url": url, "username": "u", "password": "swordfish"});
        let plain = json!({"url": format!("http://127.0.0.1:{}/", site.port())});
        let sealed = json!({"url": format!("https://{}/", shield.address), "tls": {"ca_file": shield.authority}});
        let mut cluster = sealed.clone();
        cluster["index"] = "i".into();
        let store = json!({"connection_string": postgres.url(), "sslmode": "disable"});
        let tables = json!({"connection_string": mariadb.url(), "sslmode": "disable"});
        for (kind, config) in [
            ("http", plain),
            ("http", sealed),
            ("elasticsearch", cluster),
            ("postgres", store.clone()),
            ("mysql", tables.clone()),
        ] {
            let before = proxy.seen().await.len();
            let reached = probe_sink(kind, &with(config.clone(), &right)).await;
            reached.unwrap_or_else(|error| panic!("{scheme} {kind}: {}", error.report()));
            assert!(proxy.seen().await.len() > before, "{scheme} {kind}");
            let error = probe_sink(kind, &with(config, &wrong)).await.unwrap_err();
            let text = error.report();
            assert!(
                text.contains("the proxy `127.0.0.1:"),
                "{scheme} {kind}: {text}"
            );
            assert_eq!(
                error.kind(),
                hermod_sdk::ErrorKind::Auth,
                "{scheme} {kind}: {text}"
            );
            assert!(!text.contains("swordfish"), "{text}");
        }
        for (kind, mut config) in [("postgres_cdc", store), ("mysql_cdc", tables)] {
            config["tables"] = json!(["t"]);
            let before = proxy.seen().await.len();
            // Whether the server suits a capture is another matter.
            drop(probe_source(kind, &with(config, &right)).await);
            assert!(proxy.seen().await.len() > before, "{scheme} {kind}");
        }
    }
}

#[tokio::test]
async fn requests_and_their_answers_go_through_it_too() {
    let proxy = Proxy::start().await;
    let site = Http::start();
    let shield = Shield::before(&site).await;
    for scheme in ["http", "socks5"] {
        let config = json!({
            "url": format!("https://{}/in", shield.address),
            "tls": {"ca_file": shield.authority},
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
        let seen = site.seen();
        assert_eq!(
            seen.last().unwrap().header("authorization"),
            Some("Basic bWU6c2VjcmV0")
        );
    }
    assert_eq!(proxy.seen().await.len(), 2);
}

#[test]
fn what_is_wrong_with_a_way_is_named() {
    let problems = |config: Value| -> Problems {
        sink("http")
            .unwrap()
            .configure(&config)
            .err()
            .expect("it is refused")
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
