//! Credentials, permissions and connection errors.

use hermod_sdk::{ErrorKind, FindingSeverity};
use hermod_testkit::{ForwardTestProxy, MockHttpAction, MockHttpServer, S3TestServer};
use serde_json::json;

use super::{
    all_lines, config, create_bucket, flush, numbered_batch, open, shared_config, sink_factory,
    source_factory, write,
};

/// Probes a mock service that returns the given S3 error, and returns the resulting error kind and
/// message.
async fn probe_error(status: u16, code: &str, region: Option<&str>) -> (ErrorKind, String) {
    let body = format!("<Error><Code>{code}</Code><Message>No.</Message></Error>");
    let mut response = MockHttpAction::status(status).with_body(body);
    if let Some(region) = region {
        response = response.with_header("x-amz-bucket-region", region);
    }
    let service = MockHttpServer::start_with(move |_| response.clone());
    let error = sink_factory(&config(&service.url(""), "shop", &json!({})))
        .probe()
        .await
        .unwrap_err();
    let report = error.report();
    assert!(!report.contains(S3TestServer::KEY.1), "{report}");
    (error.kind(), report)
}

#[tokio::test]
async fn service_errors_report_cause_and_fix() {
    for (status, code, region, kind, expected) in [
        (
            403,
            "InvalidAccessKeyId",
            None,
            ErrorKind::ACTION_REQUIRED,
            "check `access_key`",
        ),
        (
            403,
            "SignatureDoesNotMatch",
            None,
            ErrorKind::ACTION_REQUIRED,
            "check the secret key",
        ),
        (
            403,
            "RequestTimeTooSkewed",
            None,
            ErrorKind::Unavailable,
            "this host's clock",
        ),
        (
            404,
            "NoSuchBucket",
            None,
            ErrorKind::Unavailable,
            "bucket `shop` at",
        ),
        (
            301,
            "PermanentRedirect",
            Some("eu-west-1"),
            ErrorKind::ACTION_REQUIRED,
            "`region: eu-west-1`",
        ),
    ] {
        let (actual_kind, report) = probe_error(status, code, region).await;
        assert!(report.contains(expected), "{report}");
        assert_eq!(actual_kind, kind, "{report}");
    }
}

#[tokio::test]
async fn write_only_account_passes_probe_and_writes() {
    // The account may only write.
    let service = MockHttpServer::start_with(|received| match &*received.method {
        "PUT" => MockHttpAction::status(200).with_header("etag", "\"1\""),
        "HEAD" => MockHttpAction::status(403),
        _ => MockHttpAction::status(403).with_body("<Error><Code>AccessDenied</Code></Error>"),
    });
    let config = config(&service.url(""), "b", &json!({}));
    let factory = sink_factory(&config);
    factory.probe().await.unwrap();
    let findings = factory.check().await.unwrap();
    let severities: Vec<_> = findings.iter().map(|finding| finding.weight).collect();
    assert_eq!(
        severities,
        [FindingSeverity::Warning, FindingSeverity::Note],
        "{findings:?}"
    );
    let mut sink = open(&config).await;
    write(&mut *sink, &numbered_batch(0..3)).await;
    flush(&mut *sink).await;
}

#[tokio::test]
async fn probe_and_check_leave_no_objects() {
    let bucket = create_bucket();
    let factory = sink_factory(&shared_config(
        &bucket,
        &json!({"key_prefix": "a/dt={yyyy-MM-dd}/"}),
    ));
    factory.probe().await.unwrap();
    assert_eq!(factory.check().await.unwrap(), []);
    assert!(S3TestServer::shared().list(&bucket).is_empty());
}

#[tokio::test]
async fn unreachable_service_is_unavailable() {
    let mut stopped = MockHttpServer::start();
    stopped.kill();
    let config = config(&stopped.url(""), "b", &json!({"connect_timeout_ms": 500}));
    for error in [
        sink_factory(&config).probe().await.unwrap_err(),
        source_factory(&config).probe().await.unwrap_err(),
    ] {
        let report = error.report();
        assert_eq!(error.kind(), ErrorKind::Unavailable, "{report}");
        assert!(report.contains("cannot connect to"), "{report}");
    }
}

#[tokio::test]
async fn connects_through_proxy() {
    let (proxy, bucket) = (ForwardTestProxy::start().await, create_bucket());
    let proxy_url = format!("socks5://127.0.0.1:{}", proxy.port());
    let overrides = json!({"proxy": {"url": proxy_url, "username": "u", "password": "p"}});
    let mut sink = open(&shared_config(&bucket, &overrides)).await;
    write(&mut *sink, &numbered_batch(0..1)).await;
    flush(&mut *sink).await;
    assert_eq!(all_lines(&bucket).len(), 1);
    assert!(
        proxy
            .seen()
            .await
            .iter()
            .all(|target| target.ends_with(&S3TestServer::shared().port().to_string()))
    );
}

/// By default, the client library would query the instance metadata service when no credentials are
/// configured.
#[tokio::test]
async fn requests_are_unsigned_and_no_credentials_are_fetched_without_keys() {
    for kind in ["s3", "gcs", "azure_blob"] {
        let service = MockHttpServer::start_with(|_| MockHttpAction::status(404));
        let mut config = json!({"bucket": "b", "endpoint": service.url("")});
        if kind == "azure_blob" {
            config = json!({"account": "a", "container": "b", "endpoint": service.url("")});
        }
        let factory = hermod_connectors::sink(kind).unwrap().configure(&config);
        factory.unwrap().probe().await.unwrap();
        let received = service.seen();
        assert_eq!(received.len(), 1, "{kind}");
        assert_eq!(received[0].header("authorization"), None, "{kind}");
    }
    let config = json!({"bucket": "b", "instance_credentials": true, "access_key": "x"});
    let problems = hermod_connectors::sink("s3")
        .unwrap()
        .configure(&config)
        .map(drop);
    let problems = problems.unwrap_err();
    let pointers: Vec<_> = problems.iter().map(|problem| &*problem.pointer).collect();
    assert_eq!(pointers, ["/access_key", "/secret_key"]);
}

/// The protocols differ slightly, but the sink sends the same content.
#[tokio::test]
async fn gcs_and_azure_use_conditional_writes() {
    let key = json!({
        "type": "service_account", "disable_oauth": true, "client_email": "a@b", "private_key_id": "", "private_key": "",
    });
    let configs = [
        (
            "gcs",
            json!({"bucket": "b", "credentials_json": key.to_string()}),
        ),
        (
            "azure_blob",
            json!({"account": "a", "container": "b", "access_key": "c2VjcmV0"}),
        ),
    ];
    for (kind, mut config) in configs {
        let service = MockHttpServer::start_with(|received| match &*received.method {
            "PUT" => MockHttpAction::status(201)
                .with_header("etag", "\"1\"")
                .with_header("x-goog-generation", "1"),
            _ => MockHttpAction::status(404),
        });
        config["endpoint"] = service.url("").into();
        let factory = hermod_connectors::sink(kind)
            .unwrap()
            .configure(&config)
            .unwrap();
        let context = hermod_sdk::SinkContext {
            workflow: "w".into(),
            sink: "s".into(),
            stream: "n".into(),
            epoch: 1,
            tenure: hermod_sdk::SinkOwnership::Owner,
        };
        let opened = factory.open(context).await;
        let mut sink = opened.unwrap_or_else(|error| panic!("{kind}: {}", error.report()));
        write(&mut *sink, &numbered_batch(0..2)).await;
        flush(&mut *sink).await;
        let received = service.seen();
        let put = received
            .iter()
            .find(|received| received.method == "PUT")
            .unwrap();
        assert_eq!(put.text(), "{\"n\":0}\n{\"n\":1}\n", "{kind}");
        let is_conditional = put.header("if-none-match") == Some("*")
            || put.header("x-goog-if-generation-match") == Some("0");
        assert!(is_conditional, "{kind}: {:?}", put.headers);
    }
}
