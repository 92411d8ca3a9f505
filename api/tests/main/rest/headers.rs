//! Security, CORS and compression headers.

use std::{io::Read as _, sync::Arc};

use hermod_api::{ApiOptions, RestApi};
use hermod_storage::{MemoryStore, registry::MetadataRegistry};
use serde_json::json;

use super::{
    harness::{TestApi, TestCaller, api_options},
    platform::MockPlatform,
};

#[tokio::test]
async fn every_response_has_security_headers() {
    let (api, ann) = TestApi::start_with_admin().await;
    for (caller, path) in [
        (&ann, "/api/me"),
        (&TestCaller::anonymous(), "/api/me"),
        (&ann, "/api/nothing"),
        (&ann, "/livez"),
        (&ann, "/elsewhere"),
    ] {
        let response = api.get(caller, path).await;
        assert_eq!(response.header("x-frame-options"), Some("DENY"));
        assert_eq!(response.header("referrer-policy"), Some("no-referrer"));
        assert_eq!(response.header("x-content-type-options"), Some("nosniff"));
        let policy = response.header("content-security-policy").unwrap();
        assert!(policy.contains("frame-ancestors 'none'") && policy.contains("default-src 'self'"));
        assert!(!policy.contains("unsafe-eval"));
        assert_eq!(response.header("strict-transport-security"), None);
        assert_eq!(response.header("access-control-allow-origin"), None);
    }
    assert_eq!(
        api.get(&ann, "/api/me").await.header("cache-control"),
        Some("no-store")
    );
    let https = TestCaller::anonymous().with("x-forwarded-proto", "https");
    let response = api.get(&https, "/api/setup").await;
    assert_eq!(
        response.header("strict-transport-security"),
        Some("max-age=63072000"),
        "HSTS must not cover other hosts"
    );
}

#[tokio::test]
async fn if_match_accepts_etag_rewritten_by_compressing_proxy() {
    let (api, ann) = TestApi::start_with_admin().await;
    let source = json!({"id": "hook", "type": "webhook", "config": {"path": "in"}}).to_string();
    let created = api.send(&ann, "POST", "/api/sources", &source).await;
    let mut tag = created.header("etag").unwrap().trim_matches('"').to_owned();
    for (prefix, suffix) in [("W/\"", "\""), ("\"", "-gzip\"")] {
        let caller = ann
            .clone()
            .with("if-match", &format!("{prefix}{tag}{suffix}"));
        let changed = api
            .send(&caller, "PUT", "/api/sources/hook/", &source)
            .await;
        assert_eq!(changed.status, 200, "{prefix}{tag}{suffix}");
        changed
            .header("etag")
            .unwrap()
            .trim_matches('"')
            .clone_into(&mut tag);
    }
}

#[tokio::test]
async fn push_responses_have_security_headers() {
    let (api, _) = TestApi::start_with_admin().await;
    for path in ["/api/webhooks/none", "/api/graphql/none"] {
        let https = TestCaller::anonymous().with("x-forwarded-proto", "https");
        let response = api.send(&https, "POST", path, "{}").await;
        assert_eq!(response.status, 404);
        assert_eq!(response.header("x-frame-options"), Some("DENY"), "{path}");
        assert!(
            response.header("content-security-policy").is_some(),
            "{path}"
        );
        assert!(
            response.header("strict-transport-security").is_some(),
            "{path}"
        );
    }
}

#[tokio::test]
async fn cors_allows_only_configured_origins() {
    let options = ApiOptions {
        allow_origins: vec!["https://ui.example".to_owned()],
        hsts: true,
        ..api_options()
    };
    let api = TestApi::with_store(options, Arc::new(MemoryStore::new())).await;
    let from_origin = |origin: &str| TestCaller::anonymous().with("origin", origin);
    let allowed = api
        .get(&from_origin("https://ui.example"), "/api/setup")
        .await;
    assert_eq!(
        allowed.header("access-control-allow-origin"),
        Some("https://ui.example")
    );
    assert_eq!(allowed.header("vary"), Some("origin"));
    assert!(allowed.header("strict-transport-security").is_some());
    for disallowed in [
        "https://ui.example.evil",
        "https://evil",
        "null",
        "http://ui.example",
    ] {
        let response = api.get(&from_origin(disallowed), "/api/setup").await;
        assert_eq!(
            response.header("access-control-allow-origin"),
            None,
            "{disallowed}"
        );
    }
    let preflight = from_origin("https://ui.example").with("access-control-request-method", "PUT");
    let preflight_response = api.send(&preflight, "OPTIONS", "/api/users/x", "").await;
    assert_eq!(preflight_response.status, 204);
    assert!(
        preflight_response
            .header("access-control-allow-headers")
            .unwrap()
            .contains("x-csrf-token")
    );
    let preflight = from_origin("https://evil").with("access-control-request-method", "PUT");
    let preflight_response = api.send(&preflight, "OPTIONS", "/api/users/x", "").await;
    assert_eq!(
        preflight_response.header("access-control-allow-methods"),
        None
    );
}

#[tokio::test]
async fn rejects_insecure_api_options() {
    let registry = MetadataRegistry::new(Arc::new(MemoryStore::new()));
    for origin in [
        "*",
        "https://*.example",
        "https://a.example/",
        "ui.example",
        "file:///x",
    ] {
        let options = ApiOptions {
            allow_origins: vec![origin.to_owned()],
            ..ApiOptions::default()
        };
        let api = RestApi::new(
            options,
            registry.clone(),
            MockPlatform::new(registry.clone()),
        );
        assert!(api.is_err(), "{origin}");
    }
    let options = ApiOptions {
        worker_registration_token: Some(hermod_sdk::Secret::new("short")),
        ..ApiOptions::default()
    };
    let debug_output = format!("{options:?}");
    assert!(!debug_output.contains("short"), "i10: {debug_output}");
    let api = RestApi::new(
        options,
        registry.clone(),
        MockPlatform::new(registry.clone()),
    );
    assert!(api.is_err());
}

#[tokio::test]
async fn large_response_is_compressed_when_client_accepts_gzip() {
    let (api, ann) = TestApi::start_with_admin().await;
    let path = "/api/openapi.json";
    let uncompressed = api.get(&ann, path).await;
    assert_eq!(uncompressed.header("content-encoding"), None);
    let compressed = api
        .get(&ann.with("accept-encoding", "br, gzip;q=0.5"), path)
        .await;
    assert_eq!(compressed.header("content-encoding"), Some("gzip"));
    assert_eq!(compressed.header("vary"), Some("accept-encoding"));
    assert!(compressed.body.len() < uncompressed.body.len() / 4);
    let mut text = Vec::new();
    flate2::read::GzDecoder::new(&compressed.body[..])
        .read_to_end(&mut text)
        .unwrap();
    assert_eq!(text, uncompressed.body);
}
